/* Private header of raft/: the state, and functions that its files share. */
#ifndef RAFT_INTERNAL_H
#define RAFT_INTERNAL_H

#include "base/bug.h"
#include "base/mem.h"
#include "base/rng.h"
#include "raft.h"

enum {
    RAFT_READS_MAX = 4096, /* pending read index requests */
    RAFT_NOTES_MAX = 64,   /* queued log messages; older ones are dropped */
};

/*
 * The log in memory. items[head .. head+count) are the entries from
 * base_index+1 on. They are contiguous, so that struct raft_ready can point to
 * them. The indexes have etcd's names:
 *
 *   applied     the state machine has applied up to this index
 *   applying    raft_ready() has returned up to this index in `committed`
 *   stable      the caller has reported up to this index as durable
 *   persisting  raft_ready() has returned up to this index in `entries`
 *
 *   base_index <= applied <= applying <= min(commit, persisting)
 *   stable <= persisting <= last
 *
 * raft_check() asserts this order. While a snapshot is being installed,
 * base_index is already the snapshot's index, and applied is lower.
 */
struct raft_log {
    struct raft_entry *items;
    uint64_t head;
    uint64_t count;
    uint64_t capacity;
    uint64_t base_index; /* last compacted entry, or the snapshot's last one */
    uint64_t base_term;
    uint64_t bytes; /* sum of the sizes of the entries' data */
    uint64_t commit;
    uint64_t applied;
    uint64_t applying;
    uint64_t persisting;
    uint64_t stable;
    uint64_t last_conf_index; /* newest conf change in memory; 0: none */
    struct lineage lineage;   /* also has the epochs that have left memory */
};

enum raft_vote { RAFT_VOTE_NONE, RAFT_VOTE_GRANTED, RAFT_VOTE_REJECTED };

/* A member of the configuration, this one included: its vote in the current
 * election and, on the leader, its replication progress. */
struct raft_peer {
    uint64_t id;
    bool is_learner;
    bool recent_active; /* has responded since the last quorum check */
    bool was_active;    /* recent_active at the last quorum check */
    bool paused;        /* RAFT_PROBE: a MSG_APP is unanswered */
    bool must_send;     /* send a MSG_APP even if it carries nothing new */
    enum raft_vote vote;
    enum raft_progress_state state;
    uint64_t match;
    uint64_t next;
    uint64_t sent_commit;
    uint64_t pending_snapshot; /* index of the snapshot being sent; 0: none */
    uint64_t read_acked;       /* newest read round that it has confirmed */
    uint32_t silent_ticks;     /* leader: ticks since its last response */
    /* Leader: ticks for which it has lacked entries without any progress. */
    uint32_t stalled_ticks;
    /* The follower is assumed to have the log up to this index, until it
     * responds; 0: no assumption. See raft_election_resume_predecessor(). */
    uint64_t assumed_match;
    /* Ring of the unanswered MSG_APP, oldest first. */
    struct raft_inflight {
        uint64_t last; /* index of the message's last entry */
        uint64_t bytes;
    } * inflight;
    uint64_t inflight_bytes;
    uint32_t inflight_head;
    uint32_t inflight_count;
};

struct raft_messages {
    struct raft_message *items;
    uint32_t count;
    uint32_t capacity;
};

/* A pending read index request on the leader, from itself or a follower. */
struct raft_read {
    uint64_t round;     /* heartbeat round that confirms it; 0: none yet */
    uint64_t index;     /* commit index when the round began */
    uint64_t from;      /* id of the member that requested it */
    uint64_t request;   /* raft_read_index()'s argument; 0 for followers */
    struct bytes *data; /* the follower's request context, sent back to it */
};

/* A ready that the caller is persisting, until raft_persisted(). */
struct raft_write {
    uint64_t index;  /* last entry; lowered when the log is truncated */
    uint64_t term;   /* term in its hard state */
    uint64_t commit; /* durable commit index once this write is done */
    uint64_t bytes;  /* memory of its entries */
};

/* The witness as this member sees it; reset with each election. See witness.c.
 */
struct raft_witness {
    enum raft_vote vote; /* in the current election */
    /* Leader: the witness has recorded request.members as the replication set
     * of this term. */
    bool has_record;
    bool is_waiting; /* `request` was not granted, and is not repeated */
    /* Ticks for which a response to `request` is still expected; 0: it has
     * arrived, or is overdue. */
    uint32_t answer_ticks;
    bool is_new; /* raft_ready() has not returned `request` yet */
    struct raft_witness_request request;
    uint32_t pause_ticks; /* until the next request, after a failed one */
    /* Leader: ticks for which the members alone have had no majority. */
    uint32_t lacking_ticks;
    /* Leader: the last entry of witness_probe(), and its age. */
    uint64_t probe_index;
    uint32_t probe_ticks;
    bool is_probing; /* false once that entry is late */
};

struct raft {
    struct raft_config config;
    uint64_t log_bytes_cap; /* see raft_cap_log() */
    struct raft_log log;
    struct raft_conf_state conf;
    uint64_t term;
    uint64_t vote;
    uint64_t leader;
    enum raft_role role;
    uint32_t election_elapsed;
    uint32_t heartbeat_elapsed;
    uint32_t election_timeout; /* ticks; random, new for each election */
    struct rng rng;
    bool is_needed; /* see raft_set_needed() */

    /* All members of `conf`. This member is missing if `conf` lacks it. */
    struct raft_peer *peers;
    uint32_t peer_count;
    bool flush; /* the next raft_ready() checks which peers need a MSG_APP */

    struct raft_witness witness;
    /* The last vote request that the witness has rejected with
     * RAFT_WITNESS_OLD_LOG; term 0: none. */
    struct raft_witness_request witness_refused;
    struct raft_witness_request ready_witness; /* in the last ready */

    bool is_apply_paused;
    /* See raft_set_witness_ticks(). */
    uint32_t stall_ticks, probe_ticks, answer_ticks;
    /* Since its start this member has known a leader, or has skipped terms. */
    bool has_recent_term;

    struct rng epoch_rng;
    /* Leader: its encoded lineage, and the last epoch alone; NULL: not encoded
     * yet. */
    struct bytes *all_epochs, *own_epoch;

    /* See struct raft_status. */
    uint64_t lost_index;
    uint64_t conflict_count, conflict_member;
    uint64_t superseded_by, superseded_term;
    uint64_t transferee;
    /* This leader was removed from the configuration. It continues to lead,
     * without accepting requests, until another member takes over. */
    bool leaving;
    /* MSG_TIMEOUT_NOW arrived before a committed conf change was applied; the
     * election starts once it is. */
    bool is_campaign_deferred;
    /* The leader that has sent MSG_TIMEOUT_NOW, and the term that it led. */
    uint64_t predecessor;
    uint64_t predecessor_term;
    bool is_record_forbidden;
    uint64_t renewed_term; /* the last term that raft_election_renew() began */
    /* Until this index is applied, the leader accepts no conf change. */
    uint64_t pending_conf_index;
    uint64_t uncommitted_bytes;
    uint64_t uncommitted_bytes_cap; /* see raft_cap_uncommitted() */

    struct raft_read *reads; /* oldest first */
    uint32_t read_count;
    uint32_t read_capacity;
    uint32_t reads_without_round; /* the newest ones, at the end of `reads` */
    uint64_t read_round;          /* number of the newest round */
    uint64_t term_first_index;    /* leader: index of the term's first entry */

    /* The leader sends it to followers that need compacted entries. */
    struct raft_snapshot_meta snapshot;
    /* Received from a leader and not installed yet; index 0: none. */
    struct raft_snapshot_meta incoming;
    bool incoming_new; /* raft_ready() has not returned `incoming` yet */
    struct raft_snapshot_meta ready_snapshot; /* raft_ready.snapshot */

    /* Double buffers: [filling] collects, the other belongs to the last
     * raft_ready(). */
    struct raft_messages out[2];
    struct raft_messages out_persist[2];
    uint32_t filling;
    struct raft_read_state *states[2];
    uint32_t state_count;
    uint32_t state_capacity[2];

    struct raft_hard_state ready_hard_state; /* in the last ready */
    /* The hard state in the last ready with must_sync. */
    struct raft_hard_state synced_hard_state;
    uint64_t durable_commit;
    struct raft_write *writes; /* ring, oldest first */
    uint32_t write_head;
    uint32_t write_count;
    uint32_t write_capacity;
    uint64_t write_bytes; /* sum over `writes` */

    struct raft_note {
        char *text;
        bool is_debug;
    } notes[RAFT_NOTES_MAX];
    uint32_t note_head;
    uint32_t note_count;
};

/* log.c */
void raft_log_init(struct raft_log *l, uint64_t base_index, uint64_t base_term);
void raft_log_release(struct raft_log *l);
uint64_t raft_log_last(const struct raft_log *l);
uint64_t raft_log_last_term(const struct raft_log *l);
/* False when `index` is not in memory. */
bool raft_log_term(const struct raft_log *l, uint64_t index,
                   uint64_t *ret_term);
bool raft_log_matches(const struct raft_log *l, uint64_t index, uint64_t term);
const struct raft_entry *raft_log_at(const struct raft_log *l, uint64_t index);
/* Takes over the entry's data; its index is the one after the last. */
void raft_log_append(struct raft_log *l, const struct raft_entry *e);
/* Drops the entries from `index` on. */
void raft_log_truncate(struct raft_log *l, uint64_t index);
void raft_log_compact(struct raft_log *l, uint64_t index);
/* Drops all entries; the log continues after a snapshot with this last entry.
 */
void raft_log_restart(struct raft_log *l, uint64_t index, uint64_t term);
/* The largest i <= index whose entry has a term <= `term`; base_index if there
 * is none. */
uint64_t raft_log_find_term(const struct raft_log *l, uint64_t index,
                            uint64_t term);
/* True when a log that ends with this entry is at least as up-to-date as ours,
 * the condition for granting a vote (3.6.1). */
bool raft_log_up_to_date(const struct raft_log *l, uint64_t index,
                         uint64_t term);

/* epochs.c */
/* How the log of a message's sender differs from this member's. */
struct raft_conflict {
    /* Entries after this index differ, whatever their terms; UINT64_MAX: the
     * terms decide. */
    uint64_t common;
    bool is_committed_here;  /* the sender lacks a committed entry */
    bool is_committed_there; /* and has committed one of its own instead */
};
struct raft_conflict raft_epochs_compare(const struct raft *r,
                                         const struct raft_message *m);
/* The sender of `m` lacks an entry that is committed here. */
void raft_epochs_note_conflict(struct raft *r, const struct raft_message *m);
void raft_epochs_reject_leader(struct raft *r, const struct raft_message *m,
                               const struct raft_conflict *c);
/* Restarts the log after the snapshot of a MSG_SNAP. */
void raft_epochs_install(struct raft *r, const struct raft_message *m);
/* The following return a reference, or NULL without raft_config.has_epochs. */
struct bytes *raft_epochs_first_entry(struct raft *r);
struct bytes *raft_epochs_encode(const struct raft *r, bool is_last_only);
/* The lineage for a leader's message to `p`. */
struct bytes *raft_epochs_for(struct raft *r, const struct raft_peer *p);
void raft_epochs_forget_encoded(struct raft *r);

/* progress.c */
void raft_progress_init(struct raft_peer *p, uint64_t id, bool is_learner,
                        uint64_t next);
void raft_progress_release(struct raft_peer *p);
void raft_progress_reset(struct raft_peer *p, uint64_t next);
void raft_progress_to_probe(struct raft_peer *p);
void raft_progress_to_replicate(struct raft_peer *p);
void raft_progress_to_snapshot(struct raft_peer *p, uint64_t index);
bool raft_progress_blocked(const struct raft *r, const struct raft_peer *p);
/* Records that this MSG_APP is being sent. */
void raft_progress_sent(const struct raft *r, struct raft_peer *p,
                        const struct raft_message *m);
/* Handle the follower's response. False: it is stale and must be ignored. */
bool raft_progress_accepted(const struct raft *r, struct raft_peer *p,
                            uint64_t index);
bool raft_progress_rejected(struct raft_peer *p, uint64_t index, uint64_t hint);
bool raft_progress_is_stalled(const struct raft *r, const struct raft_peer *p);
/* See raft_progress.is_silent. */
bool raft_progress_has_failed(const struct raft *r, const struct raft_peer *p);
struct raft_peer *raft_progress_find(const struct raft *r, uint64_t id);

/* Returns the size of the log, including each entry's overhead. */
static inline uint64_t raft_log_memory(const struct raft *r)
{
    return r->log.bytes + r->log.count * r->config.entry_overhead_bytes;
}

/* quorum.c */
/* The number of voters that is a majority. */
uint32_t raft_quorum_size(const struct raft *r);
/* The largest index up to which a majority of the voters has the log. */
uint64_t raft_quorum_match(const struct raft *r);
/* The largest read round that a majority of the voters has confirmed. */
uint64_t raft_quorum_read(const struct raft *r);
/* Whether this leader and that member are a majority. */
bool raft_quorum_with(const struct raft *r, uint64_t id);
enum raft_vote raft_quorum_vote(const struct raft *r, uint32_t *ret_granted,
                                uint32_t *ret_rejected);
bool raft_quorum_active(const struct raft *r);

/* election.c */
void raft_election_become_follower(struct raft *r, uint64_t term,
                                   uint64_t leader);
/* Resets the election timer because a message of this term's leader arrived. */
void raft_election_leader_active(struct raft *r, uint64_t leader);
void raft_election_start(struct raft *r, bool transfer);
/* Entries were applied: starts the election that was deferred until then. */
void raft_election_applied(struct raft *r);
void raft_election_tick(struct raft *r);
void raft_election_vote_requested(struct raft *r, const struct raft_message *m);
void raft_election_vote_answered(struct raft *r, const struct raft_message *m);
/* This member's vote for itself is durable, so it may be counted. */
void raft_election_vote_persisted(struct raft *r);
bool raft_election_in_lease(const struct raft *r);
/* Counts the votes again after the witness has voted. */
void raft_election_witness_voted(struct raft *r);
/* The leader begins a new term, which the other members grant immediately. */
void raft_election_renew(struct raft *r);

/* replication.c */
int raft_replication_propose(struct raft *r, struct raft_entry *entries,
                             uint32_t count);
/* Here and below, `common` is that of struct raft_conflict. */
int raft_replication_append(struct raft *r, struct raft_message *m,
                            uint64_t common);
void raft_replication_answered(struct raft *r, const struct raft_message *m);
/* The number of entries of from..last that fit into one message; at least one.
 */
uint32_t raft_replication_fitting(const struct raft *r, uint64_t from,
                                  uint64_t last);
/* A copy of log entries with references to their data; NULL when `count` is 0.
 */
struct raft_entry *raft_replication_copy(const struct raft *r, uint64_t from,
                                         uint32_t count);
/* True when indexes are contiguous and terms never decrease. */
bool raft_replication_is_sound(const struct raft_message *m);
/* Appends the entries of `m` that the log lacks, after truncating entries that
 * conflict with them. ERR_PROTOCOL: a conflicting entry is committed. */
int raft_replication_merge(struct raft *r, struct raft_message *m,
                           uint64_t common);
void raft_replication_heartbeat(struct raft *r, const struct raft_message *m,
                                uint64_t common);
void raft_replication_heartbeat_answered(struct raft *r,
                                         const struct raft_message *m);
void raft_replication_send_heartbeats(struct raft *r);
/* Sends a MSG_APP to every follower that needs one. */
void raft_replication_flush(struct raft *r);
void raft_replication_commit(struct raft *r);
void raft_replication_commit_to(struct raft *r, uint64_t index);
void raft_replication_tick(struct raft *r);

/* install.c */
void raft_install_receive(struct raft *r, const struct raft_message *m,
                          uint64_t common);
/* Sends `p` the current snapshot. False: there is none that helps it yet. */
bool raft_install_send(struct raft *r, struct raft_peer *p);

/* read.c */
int raft_read_add(struct raft *r, uint64_t from, uint64_t request,
                  struct bytes *data);
int raft_read_requested(struct raft *r, struct raft_message *m);
/* Counts a MSG_HEARTBEAT_RESP towards the read round in its context. */
void raft_read_heartbeat_answered(struct raft *r, const struct raft_message *m);
/* Handles the leader's MSG_READ_INDEX_RESP to this follower. */
void raft_read_answered(struct raft *r, const struct raft_message *m);
/* Starts a heartbeat round for the requests that have none. */
void raft_read_flush(struct raft *r);
bool raft_read_flushable(const struct raft *r);
void raft_read_confirm(struct raft *r);
void raft_read_drop_all(struct raft *r);
/* Context for heartbeats: the number of the newest round, or NULL when no read
 * waits for one. The caller owns the reference. */
struct bytes *raft_read_context(const struct raft *r);

/* witness.c */
/* Forgets votes and records of the last election or term. */
void raft_witness_reset(struct raft *r);
/* This candidate becomes the leader. Members that have not voted for it count
 * as silent if the witness had to. */
void raft_witness_elected(struct raft *r);
void raft_witness_tick(struct raft *r);
/* The least of `values`, one for each of r->peers, in the replication set that
 * the witness has recorded; 0: it has recorded none in this term. */
uint64_t raft_witness_value(const struct raft *r, const uint64_t *values);
/* Whether a leader without a majority of members may continue: the witness
 * completes it, or has not responded yet. */
bool raft_witness_is_active(const struct raft *r);

/* transfer.c */
void raft_transfer_requested(struct raft *r, uint64_t to);
/* Transfers leadership to the voter with the longest log. */
void raft_transfer_away(struct raft *r);
/* Sends MSG_TIMEOUT_NOW if `p` is the transferee and has caught up. */
void raft_transfer_check(struct raft *r, struct raft_peer *p);

/* membership.c */
int raft_membership_init(struct raft *r, const struct raft_conf_state *conf);
/* Makes `conf` the configuration in force. Members that stay keep their
 * progress. */
void raft_membership_switch(struct raft *r, const struct raft_conf_state *conf);
bool raft_membership_has(const struct raft_conf_state *conf, uint64_t id);
bool raft_membership_votes(const struct raft_conf_state *conf, uint64_t id);
bool raft_membership_learns(const struct raft_conf_state *conf, uint64_t id);
bool raft_membership_valid(const struct raft_conf_state *conf);

/* message.c */
/* Queue a message and take over its contents; `from` 0 becomes this member. The
 * second one is sent only when the next ready is durable. */
void raft_message_send(struct raft *r, const struct raft_message *m);
void raft_message_send_persisted(struct raft *r, const struct raft_message *m);
/* Forwards a follower's message to the leader; takes over its contents. */
void raft_message_forward(struct raft *r, struct raft_message *m);
void raft_message_queue_release(struct raft_messages *q);

/* ready.c */
/* The log was truncated at `index`: entries from there on that are still being
 * written do not count as stable. */
void raft_ready_truncated(struct raft *r, uint64_t index);

/* note.c: queues a log message for raft_take_note(). */
void raft_note(struct raft *r, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
void raft_note_debug(struct raft *r, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* A message of level debug. Nothing is formatted unless the configuration asks
 * for such messages. */
#define RAFT_DEBUG(r, ...)                   \
    do {                                     \
        if ((r)->config.has_debug_notes) {   \
            raft_note_debug(r, __VA_ARGS__); \
        }                                    \
    } while (0)

/* `cap` 0: none. */
static inline uint64_t raft_capped(uint64_t limit, uint64_t cap)
{
    return cap && cap < limit ? cap : limit;
}

#endif
