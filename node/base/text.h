/* Prints and parses numbers, durations and strings. */
#ifndef BASE_TEXT_H
#define BASE_TEXT_H

#include <stdint.h>
#include <time.h>

#include "buf.h"

/* Size of the UTF-8 character at the front of `s`, which is not empty; 0:
 * invalid (RFC 3629, section 4). */
size_t text_utf8_size(struct slice s);
bool text_is_utf8(struct slice s);
/* Returns the code point at the front of `s`, which is not empty, and its size
 * in *ret_size; -1 and size 1 for a byte that starts no valid character. */
int32_t text_utf8_decode(struct slice s, size_t *ret_size);

/* For the content of a file that should be ASCII: removes a byte order mark,
 * and converts UTF-16, as `>` writes it in a Windows shell. */
void text_drop_byte_order_mark(struct buf *text);

/* Compares two strings, for qsort(). */
int text_order(const void *a, const void *b);
bool text_ends_with(const char *text, const char *end);

/* Appends `s` in double quotes as Go prints it by %q. */
void text_quote(struct buf *b, struct slice s);

/* Appends `s` as a JSON string with quotes; bytes that are not UTF-8 become
 * U+FFFD. False: there were such bytes. */
bool text_json_string(struct buf *b, struct slice s);

/* Appends a field of a JSON object: "NAME":"..." or, if the bytes are not
 * UTF-8, "NAME_base64":"...". */
void text_json_field(struct buf *b, const char *name, struct slice bytes);

/* Number of bytes at the front of `s` that need no escaping in JSON. */
static inline size_t text_json_plain(struct slice s)
{
    size_t n = 0;
    while (n < s.size && s.data[n] >= 0x20 && s.data[n] < 0x80 &&
           s.data[n] != '"' && s.data[n] != '\\') {
        n++;
    }
    return n;
}

/* Appends the number, much faster than buf_printf() does. Returns ERR_TOO_LARGE
 * if the buffer is full. */
int text_decimal(struct buf *b, uint64_t value);
/* Appends nanoseconds in Go's format for durations: 0s, 1.5ms, 2m0.25s. */
void text_duration(struct buf *b, int64_t ns);
/* Appends a size in decimal units with two or three digits: "4.2 MB". */
void text_bytes(struct buf *out, uint64_t size);

/* Parses Go's format for durations ("1h2m3.5s", "100ms", "-2us", "0").
 * ERR_INVALID. */
int text_parse_duration(const char *text, int64_t *ret_ns);

/* Value of a digit, up to 15 for 'f' and 'F'; 99: the character is none. */
int text_digit(char c);

/* Parses the whole text as a number. With base 0 the prefix 0x, 0o or 0b
 * selects the base, else it is 10, and underscores are allowed, as in Go's
 * flags. ERR_INVALID: no digits, or other characters; ERR_TOO_LARGE: out of
 * range. */
int text_parse_u64(const char *text, int base, uint64_t *ret_value);
int text_parse_i64(const char *text, int base, int64_t *ret_value);
/* strftime() format of a UTC time in a file name, as in 20261223T040222Z. */
#define TEXT_STAMP "%Y%m%dT%H%M%SZ"
enum { TEXT_STAMP_SIZE = 32 };
void text_stamp(time_t at, char ret[TEXT_STAMP_SIZE]);
/* Accepts the same words as Go's strconv.ParseBool. ERR_INVALID. */
int text_parse_bool(struct slice word, bool *ret);

/* Writes two hexadecimal digits for each byte, and a terminating zero. */
void text_hex(const uint8_t *bytes, size_t size, char *ret_text);

/* Appends a part of a URL with each %XX replaced by its byte. A "%" without two
 * digits stays. */
void text_percent_decode(struct buf *b, struct slice s);

/* "https://USER:PASSWORD@HOST/PATH" without the user and the password, for
 * logs; other texts stay as they are. The caller frees it. */
char *text_url_without_user(const char *url);

/* Standard base64 with padding. Decoding accepts both alphabets, with or
 * without padding; ERR_INVALID. */
void text_base64(struct buf *b, struct slice s);
int text_parse_base64(struct slice text, struct buf *out);

/* Frees *kept, and stores `text`, which it takes over. True: they differ. */
bool text_replace(char **kept, char *text);

#endif
