/* Chooses the member to which a leader that stops transfers the leadership. */
#ifndef SERVER_SUCCESSOR_H
#define SERVER_SUCCESSOR_H

#include "replica/replica.h"

struct successors {
    uint64_t self;
    uint64_t preferred; /* returned first if it is connected; 0: none */
    /* Raft considers a stopped member active for an election timeout, but its
     * connection closes immediately. */
    bool (*is_connected)(void *ctx, uint64_t id);
    void *ctx;
    uint64_t returned[MEMBERS_MAX];
    uint32_t returned_count;
};

/* The connected voter with the highest match index, except those that an
 * earlier call has returned; 0: none is left. */
uint64_t successor_next(struct successors *s, const struct raft_progress *all,
                        uint32_t count);

#endif
