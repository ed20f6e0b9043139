/*
 * Borrowed bytes. The function that returns a slice says how long it is valid.
 */
#ifndef BASE_SLICE_H
#define BASE_SLICE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

struct slice {
    const uint8_t *data; /* may be NULL when size is 0 */
    size_t size;         /* bytes */
};

static inline struct slice slice_of(const void *data, size_t size)
{
    return (struct slice){(const uint8_t *)data, size};
}

static inline struct slice slice_str(const char *text)
{
    return slice_of(text, strlen(text));
}

/* Compares bytewise: <0, 0 or >0. A prefix is less than the longer slice. */
static inline int slice_cmp(struct slice a, struct slice b)
{
    size_t n = a.size < b.size ? a.size : b.size;
    int c = n ? memcmp(a.data, b.data, n) : 0;
    if (c != 0) {
        return c;
    }
    return a.size < b.size ? -1 : a.size > b.size;
}

static inline bool slice_eq(struct slice a, struct slice b)
{
    return a.size == b.size &&
           (a.size == 0 || memcmp(a.data, b.data, a.size) == 0);
}

static inline bool slice_eq_str(struct slice a, const char *text)
{
    return slice_eq(a, slice_str(text));
}

static inline bool slice_starts(struct slice a, struct slice prefix)
{
    return a.size >= prefix.size &&
           (prefix.size == 0 || memcmp(a.data, prefix.data, prefix.size) == 0);
}

static inline bool slice_is_zero(struct slice a)
{
    return a.size == 0 ||
           (a.data[0] == 0 && memcmp(a.data, a.data + 1, a.size - 1) == 0);
}

/* The first byte after the slice. */
static inline const uint8_t *slice_end(struct slice a)
{
    return a.data + a.size;
}

static inline struct slice slice_from(struct slice a, size_t start)
{
    return slice_of(a.data + start, a.size - start);
}

static inline bool slice_ends(struct slice a, struct slice suffix)
{
    return a.size >= suffix.size &&
           slice_eq(slice_from(a, a.size - suffix.size), suffix);
}

#endif
