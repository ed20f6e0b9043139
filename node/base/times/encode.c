/*
 * The list as bytes to which more can be appended. Each span is three numbers,
 * as differences, and two bytes of a checksum over everything before:
 *
 *   revision - previous revision | from_s - previous to_s, signed |
 *   to_s - from_s | checksum
 *
 * A quiet second costs nothing, one with writes 5 bytes or a little more.
 */
#include "base/crc32c.h"
#include "base/endian.h"
#include "base/err.h"
#include "base/varint.h"
#include "times.h"

static const char magic[8] = "times 1\n";
enum { CHECK_SIZE = 2, SPAN_SIZE_MAX = 3 * VARINT_SIZE_MAX + CHECK_SIZE };

/* Zigzag encoding: small numbers of either sign become small unsigned ones. */
static uint64_t zigzag_encode(int64_t v)
{
    return ((uint64_t)v << 1) ^ (v < 0 ? UINT64_MAX : 0);
}

static int64_t zigzag_decode(uint64_t v)
{
    return (int64_t)(v >> 1) ^ -(int64_t)(v & 1);
}

static void encode_span(struct times *t, const struct times_span *before,
                        const struct times_span *s, struct buf *out)
{
    uint8_t bytes[SPAN_SIZE_MAX];
    uint8_t *end =
        varint_put(bytes, (uint64_t)(s->revision - before->revision));
    end = varint_put(end, zigzag_encode(s->from_s - before->to_s));
    end = varint_put(end, (uint64_t)(s->to_s - s->from_s));
    t->crc = crc32c(t->crc, bytes, (size_t)(end - bytes));
    put_le16(end, (uint16_t)t->crc);
    buf_append(out, bytes, (size_t)(end - bytes) + CHECK_SIZE);
}

bool times_encode(struct times *t, int64_t now_s, struct buf *out)
{
    static const struct times_span zero;
    bool is_whole = t->is_patched;
    if (is_whole) {
        t->is_patched = false;
        t->crc = crc32c(0, magic, sizeof magic);
        buf_append(out, magic, sizeof magic);
    }
    while (t->sealed < t->count && t->spans[t->sealed].to_s != now_s) {
        uint32_t i = t->sealed++;
        encode_span(t, i ? &t->spans[i - 1] : &zero, &t->spans[i], out);
    }
    return is_whole;
}

/* Limits times so that their sums do not overflow. */
static bool is_second(int64_t s)
{
    return s >= 0 && s < INT64_C(1) << 40;
}

static bool decode_span(struct times *t, struct slice *rest,
                        const struct times_span *before, struct times_span *ret)
{
    const uint8_t *start = rest->data;
    uint64_t revisions, gap, length;
    if (!varint_take(rest, &revisions) || !varint_take(rest, &gap) ||
        !varint_take(rest, &length) || rest->size < CHECK_SIZE) {
        return false;
    }
    t->crc = crc32c(t->crc, start, (size_t)(rest->data - start));
    ret->revision = (int64_t)((uint64_t)before->revision + revisions);
    ret->from_s =
        (int64_t)((uint64_t)before->to_s + (uint64_t)zigzag_decode(gap));
    ret->to_s = (int64_t)((uint64_t)ret->from_s + length);
    bool is_whole = get_le16(rest->data) == (uint16_t)t->crc;
    *rest = slice_from(*rest, CHECK_SIZE);
    return is_whole && ret->revision > before->revision &&
           is_second(ret->from_s) && is_second(ret->to_s) &&
           ret->to_s >= ret->from_s;
}

int times_decode(struct times *t, struct slice bytes)
{
    struct times_span span = {0};
    if (!slice_starts(bytes, slice_of(magic, sizeof magic))) {
        return ERR_CORRUPT;
    }
    t->crc = crc32c(0, magic, sizeof magic);
    bytes = slice_from(bytes, sizeof magic);
    while (bytes.size) {
        struct times_span before = span;
        if (t->count == TIMES_SPANS_MAX ||
            !decode_span(t, &bytes, &before, &span)) {
            return ERR_CORRUPT;
        }
        /* Prevents times_add() from merging spans of the same second. */
        t->sealed = t->count;
        times_add(t, span.revision, span.from_s, span.to_s);
    }
    t->sealed = t->count;
    t->is_patched = false;
    return 0;
}
