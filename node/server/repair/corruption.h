/*
 * Checks that all members have the same data, by comparing their HashKV. The
 * leader does so every --corrupt-check-time. With the gate CompactHashCheck it
 * also compares the hashes that compactions store. With InitialCorruptCheck a
 * member does so before it opens its ports. A member that differs from a
 * majority gets a new store (repair.h). If no hash has a majority, or the
 * member cannot be repaired, the alarm CORRUPT is raised, which rejects all
 * writes. Loop thread only.
 */
#ifndef SERVER_CORRUPTION_H
#define SERVER_CORRUPTION_H

#include "server/member/node.h"

/* ---- peer_hash.c ---- */
struct peer_hash_answer {
    uint64_t id;
    bool is_standby;
    /* ERR_FUTURE: the revision is not applied there yet; other errors: no valid
     * response */
    int err;
    int64_t revision; /* the member's current revision */
    struct mvcc_hash hash;
};

struct peer_hashes {
    uint32_t count;
    struct peer_hash_answer list[MEMBERS_MAX];
};

struct peer_hash_round;
/* Requests the hash of a revision from every other member. Calls `done` once,
 * always from the loop, and then frees the round. */
struct peer_hash_round *
peer_hash_query(struct node *n, int64_t revision,
                void (*done)(void *ctx, const struct peer_hashes *hashes),
                void *ctx);
void peer_hash_cancel(struct peer_hash_round *r); /* NULL: no effect */
/* Serves GET /members/hashkv with the body {"revision":N}; 0: the current
 * revision. */
void peer_hash_answer(struct node *n, struct slice body,
                      struct peer_request *rq);

/* ---- corruption_compare.c: pure ---- */
/*
 * Finds the members whose data differs from the leader's. `own` is the leader's
 * hash from before the others were asked, `others` are their hashes of the same
 * revision, and `now` is the leader's hash from after they have responded.
 * Writes at most MEMBERS_MAX + 1 ids and returns how many.
 */
uint32_t corruption_compare(uint64_t self, const struct mvcc_hash *own,
                            const struct mvcc_hash *now,
                            const struct peer_hashes *others,
                            uint64_t *ret_ids);
/*
 * The same for the hashes that a compaction keeps. Here the hash of the
 * majority is right, and the other members' ids are written; when no hash has a
 * majority, the id 0. *ret_all: every member could be compared.
 */
uint32_t corruption_compare_compaction(uint64_t self,
                                       const struct mvcc_hash *own,
                                       const struct peer_hashes *others,
                                       uint64_t *ret_ids, bool *ret_all);

/* ---- corruption.c ---- */
int node_corruption_new(struct node *n);
/* Starts the leader's periodic checks. */
void node_corruption_start(struct node *n);
/* Stops the checks. A hash that is being computed ends when the store closes;
 * call node_corruption_free() after that. */
void node_corruption_stop(struct node *n);
void node_corruption_free(struct node *n);
/* Compares this member with the others before it serves. `done` may run
 * immediately; ERR_CORRUPT: another member has a different hash of the same
 * data. */
void node_corruption_first(struct node *n,
                           void (*done)(struct node *n, int err));

/* Raises CORRUPT for these members; ID 0: no majority shows which is wrong. */
void node_corruption_raise(struct node *n, const uint64_t *ids, uint32_t count);

/* Every heartbeat interval: after a restore, compares the members once. */
void node_corruption_tick(struct node *n);

#endif
