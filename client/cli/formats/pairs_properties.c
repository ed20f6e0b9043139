/*
 * Reads .properties files as java.util.Properties.load() does: "=", ":" or a
 * blank ends the key, "#" and "!" begin comment lines, and a backslash
 * continues a line or begins an escape sequence. Names keep their dots.
 */
#include "base/text.h"
#include "cli/cli.h"
#include "pairs_reader.h"

#define BLANKS " \t\f"

static struct slice pairs_properties_skip_blanks(struct slice s)
{
    while (s.size && strchr(BLANKS, s.data[0])) {
        s = slice_from(s, 1);
    }
    return s;
}

/* Moves a line and its continuations from `rest` to `out`. */
static void pairs_properties_join(struct slice *rest, struct buf *out)
{
    bool is_comment = rest->size && strchr("#!", rest->data[0]);
    out->size = 0;
    while (rest->size) {
        uint8_t c = rest->data[0];
        size_t size = c == '\\' && !is_comment && rest->size > 1 ? 2 : 1;
        const uint8_t *bytes = rest->data;
        *rest = slice_from(*rest, size);
        if (c == '\n') {
            return;
        }
        if (c == '\\' && (size == 1 || bytes[1] == '\n') && !is_comment) {
            *rest = pairs_properties_skip_blanks(*rest);
            if (out->size == 0) { /* the next line may still be a comment */
                return;
            }
        } else if (!is_comment) {
            buf_append(out, bytes, size);
        }
    }
}

/* The number of \uXXXX at the front of `s`; 0x10000: there is none. */
static uint32_t pairs_properties_unit(struct slice s)
{
    uint32_t unit = 0;
    if (s.size < 6 || !slice_starts(s, slice_str("\\u"))) {
        return 0x10000;
    }
    for (size_t i = 2; i < 6; i++) {
        int digit = text_digit((char)s.data[i]);
        if (digit > 15) {
            return 0x10000;
        }
        unit = unit * 16 + (uint32_t)digit;
    }
    return unit;
}

/* Decodes `s` up to its end or one of `ends`. Each backslash is followed by a
 * byte. Returns false after an invalid \u. *note is set where Java's rules
 * surprise people. */
static bool pairs_properties_decode(struct slice *s, const char *ends,
                                    struct buf *out, const char **note)
{
    static const char letters[] = "nrtf", bytes[] = "\n\r\t\f";
    out->size = 0;
    while (s->size && !strchr(ends, s->data[0])) {
        uint8_t c = s->data[0];
        size_t size = c == '\\' ? 2 : 1;
        if (c != '\\') {
            buf_append_byte(out, c);
            if (s->size == 1 && strchr(BLANKS, c)) {
                *note = "ends with whitespace, which is part of the value";
            }
        } else if ((c = s->data[1]) == 'u') {
            uint32_t unit = pairs_properties_unit(*s);
            if (unit > 0xffff) {
                return false;
            }
            size = 6 * cli_append_utf16(
                           out, unit, pairs_properties_unit(slice_from(*s, 6)));
            if (size == 0) {
                return false;
            }
        } else if (strchr(letters, c)) {
            buf_append_byte(out, (uint8_t)bytes[strchr(letters, c) - letters]);
        } else {
            buf_append_byte(out, c);
            if (!strchr(BLANKS "\\=:#!\"'", c)) {
                *note = "has a backslash that is dropped, as in Java; write "
                        "\\\\ for a literal backslash";
            }
        }
        *s = slice_from(*s, size);
    }
    return true;
}

int pairs_parse_properties(struct pairs_reader *r)
{
    struct buf joined = BUF_INIT(SIZE_MAX), key = BUF_INIT(SIZE_MAX),
               value = BUF_INIT(SIZE_MAX);
    struct slice rest = r->text;
    int err = 0;
    r->is_last_used = true;
    while (err == 0 && (rest = pairs_properties_skip_blanks(rest)).size) {
        size_t line = pairs_line_at(r, r->text.size - rest.size);
        const char *note = NULL;
        pairs_properties_join(&rest, &joined);
        struct slice s = buf_slice(&joined);
        if (s.size == 0) {
            continue;
        }
        if (pairs_is_fence(s)) { /* Java would make a key of it */
            err = pairs_refuse(r, line, PAIRS_FENCE);
            break;
        }
        bool is_valid = pairs_properties_decode(&s, BLANKS "=:", &key, &note);
        s = pairs_properties_skip_blanks(s);
        if (s.size && strchr("=:", s.data[0])) {
            s = pairs_properties_skip_blanks(slice_from(s, 1));
        }
        if (!is_valid || !pairs_properties_decode(&s, "", &value, &note)) {
            err = pairs_refuse(
                r, line,
                "\\u must be followed by the four hexadecimal digits of a "
                "character; write \\\\ for a literal backslash");
            break;
        }
        if (value.size > 1 && memchr("\"'", value.data[0], 2) &&
            value.data[value.size - 1] == value.data[0]) {
            note = "keeps its quotes, as in Java";
        }
        if (slice_starts(buf_slice(&value), slice_str(PAIRS_NO_BREAK_SPACE))) {
            note = "has a non-breaking space at the start of its value";
        }
        if (note) {
            pairs_note(r, line, buf_slice(&key), note);
        }
        err = pairs_add(r, line, buf_slice(&key), buf_slice(&value));
    }
    buf_release(&joined);
    buf_release(&key);
    buf_release(&value);
    return err;
}
