/* Names, values and ranges as text, and key-value pairs of responses. */
#include "base/text.h"
#include "key.h"
#include "proto/proto.h"

/* Characters that curl or a URL would interpret, besides control characters. */
static const char special[] = " \"#%<>?[\\]^`{|}";

/* Appends bytes; those in `encoded`, control characters, and those that are not
 * UTF-8 as %XX. */
static void key_put_text(struct buf *out, struct slice s, const char *encoded)
{
    static const char digits[] = "0123456789ABCDEF";
    if (s.size == 0 || buf_reserve(out, 3 * s.size) != 0) {
        return;
    }
    uint8_t *to = out->data + out->size;
    while (s.size) {
        size_t size = 1;
        int32_t c = s.data[0] < 0x80 ? s.data[0] : text_utf8_decode(s, &size);
        bool is_plain = c >= 0x20 && !(c >= 0x7f && c < 0xa0) &&
                        !(c < 0x80 && strchr(encoded, c));
        for (size_t i = 0; i < size; i++) {
            if (is_plain) {
                *to++ = s.data[i];
            } else {
                *to++ = '%';
                *to++ = (uint8_t)digits[s.data[i] >> 4];
                *to++ = (uint8_t)digits[s.data[i] & 15];
            }
        }
        s = slice_from(s, size);
    }
    out->size = (size_t)(to - out->data);
}

void key_put_name(struct buf *out, struct slice name)
{
    key_put_text(out, name, special);
}

void key_put_value(struct buf *out, struct slice value)
{
    key_put_text(out, value, "%");
}

/* Reads digits; false: none, or too many. */
static bool key_take_size(const char **text, size_t *ret)
{
    char digits[20] = "";
    uint64_t value = 0;
    size_t n = strspn(*text, "0123456789");
    if (n == 0 || n >= sizeof digits) {
        return false;
    }
    memcpy(digits, *text, n);
    *text += n;
    bool is_valid = text_parse_u64(digits, 10, &value) == 0;
    *ret = value;
    return is_valid;
}

/* Several ranges, and units other than bytes, are ignored, as HTTP allows. */
int key_find_range(const char *header, size_t size, size_t *ret_from,
                   size_t *ret_to)
{
    static const char unit[] = "bytes=";
    size_t from = 0, last = SIZE_MAX - 1;
    if (strncasecmp(header, unit, sizeof unit - 1) != 0) {
        return 0;
    }
    header += sizeof unit - 1;
    bool has_from = key_take_size(&header, &from);
    if (*header++ != '-') {
        return 0;
    }
    bool has_last = key_take_size(&header, &last);
    if (*header || (!has_from && !has_last) || (has_from && last < from)) {
        return 0;
    }
    if (!has_from) { /* the last bytes */
        from = last < size ? size - last : 0;
        last = SIZE_MAX - 1;
    }
    *ret_from = from;
    *ret_to = last + 1 < size ? last + 1 : size;
    return from < size ? 206 : 416;
}

int key_read_pair(struct slice message, struct key_pair *ret)
{
    struct proto_field f;
    int rc;
    *ret = (struct key_pair){0};
    while ((rc = proto_next(&message, &f)) == 1) {
        if (f.number == KEY_VALUE_KEY) {
            ret->key = f.bytes;
        } else if (f.number == KEY_VALUE_VALUE) {
            ret->value = f.bytes;
        } else if (f.number == KEY_VALUE_MOD_REVISION) {
            ret->revision = (int64_t)f.value;
        } else if (f.number == KEY_VALUE_LEASE) {
            ret->lease = (int64_t)f.value;
        }
    }
    return rc;
}

int64_t key_read_header(struct slice message)
{
    struct proto_field f;
    int64_t revision = 0;
    while (proto_next(&message, &f) == 1) {
        revision =
            f.number == RESPONSE_HEADER_REVISION ? (int64_t)f.value : revision;
    }
    return revision;
}
