/*
 * Shared, immutable, reference-counted bytes in one allocation with their
 * header. Counting is atomic, because the WAL and store threads release
 * references that the loop has taken.
 */
#ifndef BASE_BYTES_H
#define BASE_BYTES_H

#include <stdatomic.h>

#include "slice.h"

struct bytes {
    atomic_uint refs;
    /* Bytes; sizes from the network are limited far below 4 GiB. */
    uint32_t size;
    atomic_uint
        queues; /* references in output queues; see memory_count_shared() */
    uint8_t data[];
};

static inline struct bytes *bytes_init(void *memory, uint32_t size)
{
    struct bytes *b = memory;
    atomic_init(&b->refs, 1);
    atomic_init(&b->queues, 0);
    b->size = size;
    return b;
}

/* Returns one reference. The content is uninitialised; write it before the
 * bytes are shared. */
struct bytes *bytes_new(size_t size);
struct bytes *bytes_copy(struct slice s);
/* The same without a second allocation; `b` is empty afterwards. */
struct buf;
struct bytes *bytes_take_buf(struct buf *b);

static inline struct bytes *bytes_ref(struct bytes *b)
{
    if (b) {
        atomic_fetch_add_explicit(&b->refs, 1, memory_order_relaxed);
    }
    return b;
}

/* NULL is fine. */
void bytes_unref(struct bytes *b);

static inline struct slice bytes_slice(const struct bytes *b)
{
    return b ? slice_of(b->data, b->size) : (struct slice){NULL, 0};
}

#endif
