/* Arrays on the heap that grow by doubling. The caller keeps the pointer, the
 * number of items and the capacity, all zero at first, and frees the array. */
#ifndef BASE_ARRAY_H
#define BASE_ARRAY_H

#include "mem.h"

static inline size_t array_next_capacity(size_t capacity, size_t needed,
                                         size_t first)
{
    size_t next = capacity ? 2 * capacity : first;
    return next > needed ? next : needed;
}

/* Makes room for `needed` items in all, and may move them. `first`: the least
 * capacity of the first allocation. Arguments are evaluated more than once. */
#define ARRAY_RESERVE(items, capacity, needed, first)                   \
    do {                                                                \
        if ((needed) > (capacity)) {                                    \
            (capacity) = array_next_capacity(capacity, needed, first);  \
            (items) = mem_realloc(items, (capacity) * sizeof *(items)); \
        }                                                               \
    } while (0)

#endif
