/*
 * The store's revision at some applied indexes. Slot k has the last index that
 * ends in exactly k zero bits, so two members share a recent one even while one
 * of them lags.
 */
#ifndef SERVER_CHECKPOINTS_H
#define SERVER_CHECKPOINTS_H

#include <stdint.h>

enum { CHECKPOINT_SLOTS = 64 };

struct checkpoints {
    uint64_t last_index;
    uint64_t indexes[CHECKPOINT_SLOTS]; /* 0: the slot is empty */
    int64_t revisions[CHECKPOINT_SLOTS];
};

/* `index` must not be 0. */
static inline int checkpoint_slot(uint64_t index)
{
    return __builtin_ctzll(index);
}

static inline void checkpoints_add(struct checkpoints *c, uint64_t index,
                                   int64_t revision)
{
    /* After a gap, the older ones describe a store that a snapshot has
     * replaced. */
    if (index - c->last_index > 1) {
        *c = (struct checkpoints){0};
    }
    c->last_index = c->indexes[checkpoint_slot(index)] = index;
    c->revisions[checkpoint_slot(index)] = revision;
}

#endif
