/* Private header of replica/: the state, and functions that its files share. */
#ifndef REPLICA_INTERNAL_H
#define REPLICA_INTERNAL_H

#include <jansson.h>

#include "base/idmap.h"
#include "replica.h"

enum {
    READ_RETRY_MS = 500, /* timeout of one request for a read index */
    /* See raft_set_witness_ticks(). The first is above the sync of a slow disk,
     * the second above the time after which witness/ reports a failure. */
    STALL_MS = 3000,
    WITNESS_ANSWER_MS = 120000,
};

/* One ready whose write is not durable yet. */
struct persist {
    struct list link;
    uint64_t sequence;
    uint64_t index; /* arguments of raft_persisted() */
    uint64_t term;
    uint32_t message_count;
    struct raft_message messages[]; /* to be sent when the write is durable */
};

/* Reads that share one read index. */
struct read_batch {
    struct list link;
    struct list reads;
    uint64_t first_request; /* the number of its first request */
    bool is_requested;      /* If not, the next tick tries again. */
    uint64_t requested_ms;  /* time of the last request */
    uint64_t index;         /* the read index; 0: no response yet */
    bool has_offered_pass;  /* The `may_pass` of each read has run. */
};

/* See window.c. */
struct replica_window {
    struct list proposals; /* in the order in which they entered */
    uint64_t count, bytes;
    uint64_t bytes_max, resized_ms;
    uint64_t entered_ms; /* when the last one entered */
    /* An entry whose commit is being timed, and since when. */
    uint64_t timed_index, timed_ms;
};

struct replica {
    struct raft *raft;
    struct health *health;
    struct replica_config config;
    struct replica_callbacks callbacks;
    struct raft_status status;  /* at the end of the last pass */
    struct raft_status current; /* result of replica_status() */
    uint64_t last_leader;       /* 0: none was known since the start */
    /* A change has waited for the removal of the witness in this tick, and for
     * so many ticks before. */
    bool waits_for_witness;
    uint32_t witness_wait_ticks;
    uint64_t now_ms;
    uint64_t leaderless_since_ms; /* 0: there is a leader */
    bool stopping;
    bool installing; /* callbacks.install is running for the ready `held` */
    struct raft_ready held;
    struct raft_snapshot_meta held_meta;

    struct idmap by_id;    /* pending proposals by request id */
    struct list proposals; /* the same, oldest first, so by deadline */
    struct replica_window window;
    /* See held.c; oldest first. */
    struct list held_proposals; /* wait for a leader */
    struct list held_changes;   /* wait for replica_change_waits() */
    uint64_t held_bytes;
    struct list promotions; /* struct replica_promotion */
    /* See replica_proposals_snapshot_installed(). */
    struct replica_read barrier_read;
    uint64_t barrier_ms;   /* start of barrier_read; 0: it is not running */
    uint64_t applied_term; /* term of the entry applied last */

    struct list batches;   /* struct read_batch, oldest first */
    struct list new_reads; /* reads that are in no batch yet */
    uint64_t next_request; /* number of the last request for a read index */

    struct replica_stats stats;
    struct list persists; /* struct persist, by sequence */
    uint64_t last_sequence;
};

/* ---- proposals ---- */
void replica_proposals_retry(struct replica *r);
void replica_proposals_expire(struct replica *r);
struct replica_proposal *replica_proposals_take(struct replica *r,
                                                const struct raft_entry *e);
/* The first entry of `term` has been applied: proposes lost entries again. */
void replica_proposals_term_applied(struct replica *r, uint64_t term);
void replica_proposals_close(struct replica *r);
void replica_proposals_snapshot_installed(struct replica *r);

/* window.c */
void replica_window_resize(struct replica *r);
void replica_window_tick(struct replica *r);
void replica_window_enter(struct replica *r, struct replica_proposal *p);
/* Does nothing if the proposal is not in the window. */
void replica_window_leave(struct replica *r, struct replica_proposal *p);
void replica_window_replace(struct replica_proposal *p,
                            struct replica_proposal *successor);
void replica_window_advance(struct replica *r,
                            const struct replica_proposal *applied);

/* change_gate.c */
/* Whether this leader cannot accept the conf change `data` yet. */
bool replica_change_waits(struct replica *r, const struct bytes *data);
bool replica_awaits_own_removal(const struct replica *r);

/* promotion.c: ends the waits whose evidence has arrived, or is overdue. */
void replica_promotions_serve(struct replica *r);

/* held.c */
/* Passes another member's MSG_PROP to Raft, now or when it can be accepted.
 * Takes over its contents. */
void replica_held_step(struct replica *r, struct raft_message *m);
/* Passes on the proposals that need not wait any more, and drops expired ones.
 */
void replica_held_release(struct replica *r);

/* ---- reads ---- */
void replica_reads_begin(struct replica *r);
void replica_reads_answered(struct replica *r,
                            const struct raft_read_state *states,
                            uint32_t count);
void replica_reads_serve(struct replica *r);
void replica_reads_expire(struct replica *r);
void replica_reads_fail(struct replica *r, int err);
/* Requests a read index again for all reads that have none: the leader lost
 * their requests when it began a new term. */
void replica_reads_repeat(struct replica *r);

/* member_json.c: reads all fields but the id. ERR_INVALID: too many URLs. The
 * caller releases the member in either case. */
int member_read_json(const json_t *from, struct member *m);
/* Appends the URLs as a JSON array. */
void member_json_put_urls(struct buf *out, char *const *urls, uint32_t count);

#endif
