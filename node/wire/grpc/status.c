/* Names of status codes, and status texts as encoded in grpc-message. */
#include <stdio.h>

#include "base/text.h"
#include "grpc/internal.h"

const char *grpc_code_name(enum grpc_code code)
{
    static const char *const names[] = {
        "OK",
        "Canceled",
        "Unknown",
        "InvalidArgument",
        "DeadlineExceeded",
        "NotFound",
        "AlreadyExists",
        "PermissionDenied",
        "ResourceExhausted",
        "FailedPrecondition",
        "Aborted",
        "OutOfRange",
        "Unimplemented",
        "Internal",
        "Unavailable",
        "DataLoss",
        "Unauthenticated",
    };
    return (unsigned)code <= GRPC_UNAUTHENTICATED ? names[code] : "Unknown";
}

static void put_percent(struct buf *to, struct slice bytes)
{
    static const char hex[] = "0123456789ABCDEF";
    for (size_t i = 0; i < bytes.size; i++) {
        uint8_t b = bytes.data[i];
        buf_append(to, (const char[]){'%', hex[b >> 4], hex[b & 15]}, 3);
    }
}

struct slice grpc_status_encode(struct arena *a, const char *text)
{
    struct buf encoded = BUF_INIT(SIZE_MAX);
    struct slice s = slice_str(text);
    while (s.size) {
        size_t n = 0;
        while (n < s.size && s.data[n] >= 0x20 && s.data[n] <= 0x7e &&
               s.data[n] != '%') {
            n++;
        }
        if (n) {
            buf_append(&encoded, s.data, n);
        } else if ((n = text_utf8_size(s))) {
            put_percent(&encoded, slice_of(s.data, n));
        } else {
            put_percent(&encoded, slice_str("\xef\xbf\xbd")); /* U+FFFD */
            n = 1;
        }
        s = slice_from(s, n);
    }
    struct slice copy = arena_slice(a, buf_slice(&encoded));
    buf_release(&encoded);
    return copy;
}

size_t grpc_status_decode(char *text, size_t size)
{
    size_t to = 0;
    for (size_t i = 0; i < size; i++) {
        int high = i + 2 < size ? text_digit(text[i + 1]) : 99;
        int low = i + 2 < size ? text_digit(text[i + 2]) : 99;
        if (text[i] == '%' && high < 16 && low < 16) {
            text[to++] = (char)(high << 4 | low);
            i += 2;
        } else {
            text[to++] = text[i];
        }
    }
    return to;
}

const char *grpc_status_quote(struct arena *a, struct slice s)
{
    struct buf text = BUF_INIT(UINT32_MAX);
    text_quote(&text, grpc_status_shorten(s));
    buf_append_str(&text, s.size > GRPC_ECHOED_BYTES_MAX ? "..." : "");
    buf_append_byte(&text, 0);
    const char *copy = arena_dup(a, text.data, text.size);
    buf_release(&text);
    return copy;
}
