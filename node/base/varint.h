/*
 * Protobuf's varints: seven bits in each byte, the lowest first; the top bit is
 * set if more bytes follow.
 */
#ifndef BASE_VARINT_H
#define BASE_VARINT_H

#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"

enum { VARINT_SIZE_MAX = 10 };

static inline size_t varint_size(uint64_t v)
{
    unsigned bits = 64 - (unsigned)__builtin_clzll(v | 1);
    return (bits + 6) / 7;
}

/* Writes to memory that is large enough. Returns the end of the written
 * bytes. */
static inline uint8_t *varint_put(uint8_t *to, uint64_t v)
{
    while (v >= 0x80) {
        *to++ = (uint8_t)(v | 0x80);
        v >>= 7;
    }
    *to++ = (uint8_t)v;
    return to;
}

/* Reads the number at `at` and returns its end. Bits beyond the 64th are
 * dropped, as in protobuf-c. NULL: incomplete, or longer than
 * VARINT_SIZE_MAX. */
static inline const uint8_t *varint_get(const uint8_t *at, const uint8_t *end,
                                        uint64_t *ret)
{
    uint64_t v = 0;
    if (at < end && *at < 0x80) { /* most numbers */
        *ret = *at;
        return at + 1;
    }
    if (end - at > 1 && at[1] < 0x80) { /* most lengths of values */
        *ret = (at[0] & 0x7f) | (uint64_t)at[1] << 7;
        return at + 2;
    }
    if (end - at > 2 && at[2] < 0x80) { /* revisions up to two million */
        *ret = (at[0] & 0x7f) | (uint64_t)(at[1] & 0x7f) << 7 |
               (uint64_t)at[2] << 14;
        return at + 3;
    }
    for (int shift = 0; at < end && shift < 7 * VARINT_SIZE_MAX; shift += 7) {
        uint8_t byte = *at++;
        v |= (uint64_t)(byte & 0x7f) << shift;
        if (byte < 0x80) {
            *ret = v;
            return at;
        }
    }
    return NULL;
}

/* The same, rejecting what does not fit into 64 bits. */
static inline const uint8_t *
varint_get_strict(const uint8_t *at, const uint8_t *end, uint64_t *ret)
{
    const uint8_t *next = varint_get(at, end, ret);
    bool fits = next && (next - at < VARINT_SIZE_MAX || next[-1] <= 1);
    return fits ? next : NULL;
}

/* Takes the number off the front of `rest`, which stays when there is none. */
static inline bool varint_take(struct slice *rest, uint64_t *ret)
{
    const uint8_t *end = rest->data + rest->size;
    const uint8_t *next = rest->size ? varint_get(rest->data, end, ret) : NULL;
    if (next) {
        *rest = slice_of(next, (size_t)(end - next));
    }
    return next != NULL;
}

#endif
