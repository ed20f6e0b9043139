/* A store together with its model, and the keys and values of both. */
#ifndef TESTS_MVCC_MODEL_H
#define TESTS_MVCC_MODEL_H

#include "fixture.h"

#include "../../lib/store_model.h"
#include "base/rng.h"

enum {
    KEY_COUNT = 48,
    ENTRY_MAX = 8000,
};

struct entry {
    int64_t revision;
    int64_t compact;
    size_t changes;
};

struct model {
    struct fixture f;
    struct rng rng;
    struct slice keys[KEY_COUNT];
    struct store_model all;          /* its keys are indexes into `keys` */
    struct entry entries[ENTRY_MAX]; /* by raft index */
    int64_t revision;
    int64_t compact;
    struct mvcc_hash kept; /* the hash of the last compaction */
    int next_value;
};

static inline unsigned below(struct model *w, unsigned n)
{
    return (unsigned)rng_below(&w->rng, n);
}

static inline int compare_slices(const void *a, const void *b)
{
    return slice_cmp(*(const struct slice *)a, *(const struct slice *)b);
}

/* Generates short keys, some with a common prefix, keys around the length at
 * which they are stored as long keys, and long keys that differ only at the
 * end. */
static inline void make_keys(struct model *w)
{
    for (int i = 0; i < KEY_COUNT; i++) {
        size_t size;
        uint8_t *data = mem_alloc(1200);
        memset(data, 'a' + i % 2, 1200);
        if (i < 24) {
            size = 1 + (size_t)i / 2;
            data[size - 1] = (uint8_t)('a' + below(w, 26));
            /* not 0, because a range_end of "\0" has a special meaning */
            data[0] = (uint8_t)(i + 1);
        } else if (i < 32) {
            size = 496 + (size_t)i - 24;
        } else {
            size = 501 + below(w, 600);
            data[size - 1] = (uint8_t)i;
        }
        w->keys[i] = slice_of(data, size);
    }
    qsort(w->keys, KEY_COUNT, sizeof w->keys[0], compare_slices);
    for (int i = 1; i < KEY_COUNT; i++) {
        assert_false(slice_eq(w->keys[i - 1], w->keys[i]));
    }
}

static inline struct slice value_of(int64_t value, char text[600])
{
    size_t size = (size_t)(value % 7) * 90;
    for (size_t i = 0; i < size; i++) {
        text[i] = "0123456789"[((size_t)value / (1 + i % 5)) % 10];
    }
    return slice_of(text, size);
}

#endif
