/*
 * The comparison of keys in the two large tables. The order is LMDB's default,
 * so any program can read the file.
 *
 * A search bisects each page on its way, and in a large store each step of that
 * waits for memory. The first comparison in a page therefore prefetches all of
 * it, so that these waits overlap.
 */
#include "base/endian.h"
#include "internal.h"

enum { PREFETCH_BYTES = 4096, CACHE_LINE_BYTES = 64, WORD_BYTES = 8 };

static int kvdb_compare_sizes(const MDB_val *a, const MDB_val *b)
{
    return (a->mv_size > b->mv_size) - (a->mv_size < b->mv_size);
}

int kvdb_compare_keys(const MDB_val *wanted, const MDB_val *stored)
{
    static _Thread_local uintptr_t last_page;
    uintptr_t page = (uintptr_t)stored->mv_data & -(uintptr_t)PREFETCH_BYTES;
    if (page != last_page) {
        last_page = page;
#pragma GCC unroll 64
        for (size_t at = 0; at < PREFETCH_BYTES; at += CACHE_LINE_BYTES) {
            __builtin_prefetch((const void *)(page + at));
        }
    }
    const uint8_t *a = wanted->mv_data, *b = stored->mv_data;
    size_t size =
        wanted->mv_size < stored->mv_size ? wanted->mv_size : stored->mv_size;
    if (size < WORD_BYTES) {
        for (size_t at = 0; at < size; at++) {
            if (a[at] != b[at]) {
                return a[at] - b[at];
            }
        }
        return kvdb_compare_sizes(wanted, stored);
    }
    /* The last word overlaps the one before it. */
    for (size_t at = 0, last = size - WORD_BYTES;; at += WORD_BYTES) {
        at = at < last ? at : last;
        uint64_t x = get_be64(a + at), y = get_be64(b + at);
        if (x != y) {
            return x < y ? -1 : 1;
        }
        if (at == last) {
            return kvdb_compare_sizes(wanted, stored);
        }
    }
}

int kvdb_compare_revisions(const MDB_val *wanted, const MDB_val *stored)
{
    const uint8_t *a = wanted->mv_data, *b = stored->mv_data;
    if (wanted->mv_size >= WORD_BYTES && stored->mv_size >= WORD_BYTES &&
        get_be64(a) != get_be64(b)) {
        return get_be64(a) < get_be64(b) ? -1 : 1;
    }
    return slice_cmp(kvdb_slice(*wanted), kvdb_slice(*stored));
}
