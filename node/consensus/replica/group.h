/*
 * Group commit on the leader. A round of replication wakes every member several
 * times, however few entries it has. So under a steady load the leader begins
 * rounds at a minimum interval, and the entries in between share one.
 *
 * That pays only if requests arrive regardless of the responses. Clients that
 * wait for each response would merely become slower. They are recognized by
 * their silence while a round is uncommitted, since all of them are in it.
 */
#ifndef REPLICA_GROUP_H
#define REPLICA_GROUP_H

#include <stdint.h>

/* Starts as all zeros. */
struct replica_group {
    uint32_t interval_ms; /* 0: each entry is released immediately */
    /* After an interval has failed, none is tried for this long. */
    uint32_t backoff_ms;
    uint64_t failed_ms;
    uint32_t lone_rounds; /* consecutive rounds with a single entry */

    /* The last round ended at this index, and was released at this time. */
    uint64_t released_index, released_ms;
    /* These are the arguments of the previous replica_group_step(). */
    uint64_t seen_index, seen_commit, seen_ms;
    struct replica_group_sample {
        uint64_t ms, entries, rounds;
        uint64_t busy_ms, busy_entries; /* while a round was uncommitted */
    } sample;
};

/* Call it in each pass. Returns the time for which the entries that are not
 * released yet should be held; 0: they are released now. */
uint32_t replica_group_step(struct replica_group *g, uint64_t now_ms,
                            uint64_t last_index, uint64_t commit);

#endif
