/*
 * Raft as a pure core: a function from (state, event, time) to (state, things
 * to do). It does no I/O and reads no clock; its only randomness comes from the
 * seed in its configuration. On the path of a Put it stands between the
 * proposal and the commit. Its only caller is `replica`, on the loop thread.
 *
 * The contract, in the order of the loop:
 *
 *   1. feed:    raft_tick / raft_step / raft_propose / raft_read_index ...
 *   2. collect: raft_ready() hands out what is to be done, once
 *   3. do:      start persisting entries and hard state (asynchronously);
 *               send `messages` immediately, and `after_persist` only when
 *               that write is durable; apply `committed`
 *   4. report:  raft_persisted() when durable, raft_applied() when applied
 *
 * Several writes may be under way; they become durable in order. The leader
 * sends entries before its own write is durable, and counts itself towards the
 * majority once it is (dissertation 10.2.1). Committed entries are durable on a
 * majority, so they may be handed out while this member still writes them: see
 * raft_config.unstable_bytes_max.
 *
 * The rules are those of Ongaro's dissertation (3 basics, 4 membership, 6.4
 * read index, 9.6 pre-vote, 3.10 transfer). Messages and responses are those of
 * etcd v3.7 (raftpb), so that an etcd member can be on the other side.
 */
#ifndef RAFT_RAFT_H
#define RAFT_RAFT_H

#include <stdbool.h>
#include <stdint.h>

#include "base/bytes.h"
#include "lineage/lineage.h"

enum { RAFT_MEMBERS_MAX = 64 }; /* voters and learners of one cluster */

enum raft_entry_type {
    RAFT_ENTRY_NORMAL = 0,
    RAFT_ENTRY_CONF_CHANGE = 1,
    RAFT_ENTRY_CONF_CHANGE_V2 = 2,
};

struct raft_entry {
    uint64_t term;
    uint64_t index;
    enum raft_entry_type type;
    struct bytes *data; /* one reference; NULL when empty */
    /* Tag by which the proposer recognises its entry when it is committed;
     * never sent to other members. */
    uint64_t cookie;
};

/* The sum of the sizes of the entries' data. */
uint64_t raft_entries_bytes(const struct raft_entry *entries, uint64_t count);

/* The numbers are raftpb's. raft_step() rejects types that no member sends
 * (HUP, BEAT, UNREACHABLE, SNAP_STATUS, CHECK_QUORUM). */
enum raft_message_type {
    RAFT_MSG_HUP = 0,
    RAFT_MSG_BEAT = 1,
    RAFT_MSG_PROP = 2,
    RAFT_MSG_APP = 3,
    RAFT_MSG_APP_RESP = 4,
    RAFT_MSG_VOTE = 5,
    RAFT_MSG_VOTE_RESP = 6,
    RAFT_MSG_SNAP = 7,
    RAFT_MSG_HEARTBEAT = 8,
    RAFT_MSG_HEARTBEAT_RESP = 9,
    RAFT_MSG_UNREACHABLE = 10,
    RAFT_MSG_SNAP_STATUS = 11,
    RAFT_MSG_CHECK_QUORUM = 12,
    RAFT_MSG_TRANSFER_LEADER = 13,
    RAFT_MSG_TIMEOUT_NOW = 14,
    RAFT_MSG_READ_INDEX = 15,
    RAFT_MSG_READ_INDEX_RESP = 16,
    RAFT_MSG_PRE_VOTE = 17,
    RAFT_MSG_PRE_VOTE_RESP = 18,
};

struct raft_hard_state {
    uint64_t term;
    uint64_t vote;
    uint64_t commit;
};

/* Ids are ascending. There are no joint configurations: members change one at a
 * time (dissertation 4.1). */
struct raft_conf_state {
    uint32_t voter_count;
    uint32_t learner_count;
    uint64_t voters[RAFT_MEMBERS_MAX];
    uint64_t learners[RAFT_MEMBERS_MAX];
    /* Id of the witness, which is a voter beside `voters`; 0: none. */
    uint64_t witness;
};

struct raft_snapshot_meta {
    uint64_t index; /* 0: no snapshot */
    uint64_t term;
    struct raft_conf_state conf;
};

struct raft_message {
    enum raft_message_type type;
    uint64_t to;
    uint64_t from;
    uint64_t term;
    uint64_t log_term;
    uint64_t index;
    uint64_t commit;
    uint64_t reject_hint;
    bool reject;
    uint32_t entry_count;
    struct raft_entry *entries; /* owned, each with its data */
    struct bytes *context;      /* one reference or NULL */
    /* A report of health/, which Raft ignores; one reference or NULL. */
    struct bytes *health;
    /* The encoded lineage of a leader's or candidate's log; one reference, or
     * NULL if the sender has no epochs. */
    struct bytes *lineage;
    /* Owned; only MSG_SNAP. The store snapshot is sent separately. */
    struct raft_snapshot_meta *snapshot;
    /* Only MSG_SNAP: the members as a v2 store, which etcd 3.5 and 3.6 require.
     * One reference or NULL. */
    struct bytes *snapshot_data;
};

/* Releases the owned fields, but not the struct itself. */
void raft_message_release(struct raft_message *m);
/* False for types that etcd's raft uses only inside one member, such as
 * MSG_HUP. */
bool raft_message_is_remote(enum raft_message_type type);

/*
 * The witness is a voter without a log and without a process: a few bytes on
 * storage that all members reach. Each member executes the witness's rules
 * itself: it reads the state, calls raft_witness_decide(), and replaces the
 * state if no other member has replaced it in the meantime. witness.c explains
 * the algorithm.
 */
enum raft_witness_kind {
    RAFT_WITNESS_PRE_VOTE, /* never changes the state */
    RAFT_WITNESS_VOTE,
    RAFT_WITNESS_RECORD,
};

struct raft_witness_request {
    enum raft_witness_kind kind;
    uint64_t witness; /* id of the witness in the configuration */
    uint64_t from;    /* the candidate or leader */
    uint64_t term;
    uint64_t log_term; /* votes: term of the candidate's last entry */
    uint64_t index;    /* last index of the candidate or leader */
    /* Votes: the members that have voted for the candidate. RECORD: the
     * replication set, which has every entry that the witness helps to commit
     * in this term. Ids are ascending. */
    uint32_t member_count;
    uint64_t members[RAFT_MEMBERS_MAX];
};

/* The stored state. */
struct raft_witness_state {
    uint64_t id;
    uint64_t term;     /* the highest term of a vote or a record */
    uint64_t vote;     /* the candidate that got the vote in `term`; 0: none */
    uint64_t set_term; /* term of the last record; 0: none */
    uint32_t set_count;
    uint64_t set[RAFT_MEMBERS_MAX]; /* its replication set */
    /* For operators: the last index of the set when it was reported last, and
     * the time of the record in seconds since 1970; 0: unknown. */
    uint64_t set_index;
    int64_t set_time_s;
    /* An entry that a leader has reported as committed; index 0: none. */
    uint64_t commit_term;
    uint64_t commit_index;
    /* Id of a witness that a forced recovery has revoked; 0: none. */
    uint64_t revoked;
    /* Raft ignores the following; 0: not set. See witness/witness.h. */
    uint64_t nonce;
    uint64_t history_id;
};

enum raft_witness_answer {
    RAFT_WITNESS_GRANTED,
    /* The witness has seen a higher term, or voted for another candidate. */
    RAFT_WITNESS_OLD_TERM,
    /* A member outside the request may have committed entries that the
     * candidate lacks. No later state of the witness grants this request. */
    RAFT_WITNESS_OLD_LOG,
    /* The storage has no state, or that of another witness. */
    RAFT_WITNESS_MISSING,
    /* The storage did not respond; the request may have taken effect. */
    RAFT_WITNESS_FAILED,
    /* Another member has continued alone by a forced recovery. */
    RAFT_WITNESS_REVOKED,
};

enum raft_conf_change_type {
    RAFT_CONF_ADD_NODE = 0,
    RAFT_CONF_REMOVE_NODE = 1,
    RAFT_CONF_UPDATE_NODE = 2,
    RAFT_CONF_ADD_LEARNER = 3,
};

enum raft_role {
    RAFT_FOLLOWER,
    RAFT_PRE_CANDIDATE,
    RAFT_CANDIDATE,
    RAFT_LEADER,
};

struct raft_config {
    uint64_t id; /* not 0 */
    /* The election timeout is random between this and twice this, less one. */
    uint32_t election_ticks;
    uint32_t heartbeat_ticks;
    bool pre_vote;
    bool check_quorum;
    /* Entry bytes in one MSG_APP; it carries at least one entry. */
    uint32_t message_bytes_max;
    uint32_t inflight_max;          /* unanswered MSG_APP to one follower */
    uint64_t inflight_bytes_max;    /* entry bytes in them; 0: no limit */
    uint64_t uncommitted_bytes_max; /* 0: no limit; beyond: ERR_DROPPED */
    /* While less than this many bytes are being written to the log, committed
     * entries are handed out before they are durable on this member, so that
     * its disk does not delay responses. The caller must not persist their
     * effects before the log has them. 0: only durable entries. */
    uint64_t unstable_bytes_max;
    /* Entry bytes in memory. Beyond this, applied entries that no active
     * follower needs are dropped, oldest first. 0: no limit. */
    uint64_t log_bytes_max;
    /* Beyond this, entries after raft_waited_for() are dropped too, although a
     * follower needs them. At least log_bytes_max. */
    uint64_t log_bytes_waited_max;
    /* Beyond this many entry bytes in memory, a follower ignores new entries
     * until it has written and applied what it can. 0: no limit. */
    uint64_t log_bytes_accepted_max;
    /* A follower accepts this many more bytes after raft_set_needed(). */
    uint64_t log_bytes_reserve;
    /* The four limits on the log add this many bytes to each entry's data. */
    uint32_t entry_overhead_bytes;
    /* False: behaves as an etcd member, whose terms begin with an empty entry.
     */
    bool has_epochs;
    /* The member has given up its log for that of the leader of this term. It
     * has forgotten what it acknowledged, so it votes only for logs that have
     * reached the term, its own included. 0: no such limit. */
    uint64_t log_term_min;
    uint64_t seed; /* for the random election timeout, and the epoch ids */
    /* Also queue messages of level debug: each vote and each rejected message,
     * with the reason. */
    bool has_debug_notes;
};

/* The persisted state with which a member starts. */
struct raft_restore {
    struct raft_hard_state hard;
    /* The log starts after this snapshot's index. `conf` is the configuration
     * in force at `applied`. */
    struct raft_snapshot_meta snapshot;
    uint64_t applied;                 /* >= snapshot.index */
    const struct raft_entry *entries; /* contiguous from snapshot.index+1;
                                         data is referenced, not taken */
    uint64_t entry_count;
    const struct lineage *lineage; /* up to `applied`; NULL: not known */
};

struct raft_read_state {
    uint64_t index;   /* serve the read once this index is applied */
    uint64_t request; /* as given to raft_read_index() */
};

/* Work for the caller, as etcd's raft.Ready. The pointers are valid until the
 * next call into this raft. */
struct raft_ready {
    bool hard_state_changed; /* hard_state must be written */
    /* There are entries or a snapshot, term or vote changed, or a conf change
     * was committed. When false, only the commit index changed and the caller
     * may skip the write. */
    bool must_sync;
    struct raft_hard_state hard_state;
    /* To be appended to the WAL, where they replace all entries from
     * entries[0].index on. */
    const struct raft_entry *entries;
    uint64_t entry_count;
    /* To be installed before the entries are written; NULL: none. */
    const struct raft_snapshot_meta *snapshot;
    struct raft_message *messages; /* the caller owns the contents */
    uint32_t message_count;
    /* To be sent only when this ready is durable; the caller owns the contents.
     */
    struct raft_message *after_persist;
    uint32_t after_persist_count;
    /* In order. To be applied after the write of `entries` has begun. */
    const struct raft_entry *committed;
    uint64_t committed_count;
    const struct raft_read_state *reads;
    uint32_t read_count;
    /* To be sent to the witness; replaces an earlier request that is still
     * waiting. NULL: none. */
    const struct raft_witness_request *witness;
};

struct raft_status {
    uint64_t id;
    uint64_t leader; /* 0: none known */
    uint64_t term;
    uint64_t vote;
    uint64_t commit;
    uint64_t durable_commit; /* commit index after a restart */
    uint64_t applied;
    uint64_t durable_index; /* the entries up to it survive a restart */
    uint64_t last_index;
    uint64_t last_term;   /* term of the entry at last_index */
    uint64_t first_index; /* first entry of the log in memory */
    enum raft_role role;
    uint64_t transferee; /* target of a leadership transfer; 0: none */
    bool is_learner;
    /* This member has acknowledged entries up to this index, and its log ends
     * before: it was replaced by an older copy, or a disk has lost synced
     * writes. The member must not vote or acknowledge any more. 0: none. */
    uint64_t lost_index;
    /* The number of messages from leaders and candidates that lack entries
     * which are committed here, and the sender of the last one. */
    uint64_t conflict_count, conflict_member;
    /* Such a leader has committed other entries with a majority, in a later
     * term. This member must give up its log and its store. 0: none. */
    uint64_t superseded_by, superseded_term;
    /* This leader commits entries with the witness instead of a member that
     * does not respond. */
    bool uses_witness;
    /* The witness has denied its vote: another member may have entries that
     * this one lacks. */
    bool waits_for_newer;
};

enum raft_progress_state { RAFT_PROBE, RAFT_REPLICATE, RAFT_SNAPSHOT };

struct raft_progress {
    uint64_t id;
    uint64_t match;
    uint64_t next;
    uint64_t pending_snapshot; /* index of the snapshot being sent; 0: none */
    enum raft_progress_state state;
    bool recent_active;
    /* No response for an election timeout; with a witness also no progress of
     * `match`, see raft_set_witness_ticks(). */
    bool is_silent;
    bool is_stalled; /* no progress of `match`, with or without a witness */
    uint32_t silent_ticks; /* since the last response */
    /* The follower has lacked entries for this many ticks since `match` last
     * advanced. */
    uint32_t stalled_ticks;
    bool is_learner;
};

struct raft;

/* ERR_INVALID for a configuration or restore that contradicts itself. */
int raft_new(const struct raft_config *config,
             const struct raft_restore *restore, struct raft **ret_raft);
void raft_free(struct raft *r);

/* Advances the election and heartbeat timers; call once per heartbeat interval.
 */
void raft_tick(struct raft *r);

/* Replaces raft_config.election_ticks. `timeout_ticks`, at least as many,
 * replaces the random election timeout while this member follows its current
 * leader; 0: the timeout stays random. */
void raft_set_election_ticks(struct raft *r, uint32_t election_ticks,
                             uint32_t timeout_ticks);
/* With a witness, a follower counts as failed when it lacks entries and its
 * match index has not advanced for `stall_ticks`; 0: never. Candidates and
 * leaders wait up to `answer_ticks` for the witness's response, even if the
 * election timeout is shorter. The leader stops using the witness once the
 * members store an entry within `probe_ticks`; 0: within any time. All are 0 at
 * first. */
void raft_set_witness_ticks(struct raft *r, uint32_t stall_ticks,
                            uint32_t probe_ticks, uint32_t answer_ticks);
/* While this is set, a leader does not begin to commit with the witness. */
void raft_forbid_record(struct raft *r, bool is_forbidden);
/* A follower acts as if election_ticks had passed since the leader's last
 * message, until the next one arrives. */
void raft_suspect_leader(struct raft *r);

/* Starts an election without waiting for the timeout; used when a cluster of
 * one member starts. */
void raft_campaign(struct raft *r);

/* Handles a message from another member. Takes over the contents of `m`, also
 * on failure. Responses from unknown members are ignored: a removed member must
 * not raise the term. ERR_DROPPED: a forwarded proposal or read while no leader
 * is known, or too many uncommitted bytes; ERR_AGAIN: too many pending reads;
 * ERR_PROTOCOL: the message violates the protocol. */
int raft_step(struct raft *r, struct raft_message *m);

/*
 * Copy committed entries between two members without a leader. Needed when a
 * member lost its store but kept its log: it cannot lead, yet it may be the
 * only one that has the newest committed entries.
 *
 * raft_give_committed() writes the committed entries that follow index `after`
 * as a MSG_APP of at most message_bytes_max bytes. If they have left memory,
 * the message begins with the oldest entry in memory. False: the entry at that
 * position is not known to be committed.
 *
 * raft_take_committed() appends these entries and advances the commit index,
 * whatever their term; takes over the contents of `m`. A leader ignores them.
 * ERR_NOT_FOUND: this member's log does not contain the entry before the first
 * one. ERR_PROTOCOL: indexes or terms are out of order, or an entry conflicts
 * with one that is committed here.
 */
bool raft_give_committed(const struct raft *r, uint64_t after,
                         struct raft_message *ret);
int raft_take_committed(struct raft *r, struct raft_message *m);

/*
 * Proposes one entry; a reference to `data` is taken. The leader appends it to
 * its log. A follower forwards it to the leader as MSG_PROP without the cookie;
 * the proposer then recognises its entry by the content. A normal entry gets
 * the current term or is lost: its message has this term, and every member,
 * even an etcd member, ignores messages of older terms. While
 * raft_conf_change_pending(), a conf change is replaced by an empty normal
 * entry. ERR_DROPPED: no leader, leadership is being transferred, or too many
 * uncommitted bytes.
 */
int raft_propose(struct raft *r, enum raft_entry_type type, struct bytes *data,
                 uint64_t cookie);

/* True when this member leads and has not yet applied the previous conf change,
 * or the first entry of its term. */
bool raft_conf_change_pending(const struct raft *r);
/* The newest conf change in the log; NULL: all have been applied. */
const struct raft_entry *raft_unapplied_change(const struct raft *r);

/*
 * Requests a read index (6.4). The result is a raft_read_state with the same
 * `request`. It never comes if a message is lost, so the caller retries after a
 * timeout. Requests made before one raft_ready() share a round of heartbeats.
 * ERR_NO_LEADER: no leader is known; ERR_AGAIN: too many pending requests.
 */
int raft_read_index(struct raft *r, uint64_t request);

/* Asks the leader, which may be this member, to hand leadership to `to`
 * (3.10). */
void raft_transfer_leader(struct raft *r, uint64_t to);

/* The transport could not deliver messages to `id`. */
void raft_report_unreachable(struct raft *r, uint64_t id);

/* Sending the snapshot to `id` succeeded (`ok`) or failed. */
void raft_report_snapshot(struct raft *r, uint64_t id, bool ok);

/* Asserts the invariants of the state. Cheap: its cost grows with the number of
 * members, not of entries. */
void raft_check(const struct raft *r);
/* Checks each entry in memory, which takes too long outside of tests. */
void raft_check_entries(const struct raft *r);

bool raft_has_ready(const struct raft *r);
void raft_ready(struct raft *r, struct raft_ready *ret_ready);

/* The oldest ready not yet reported is durable. Call once for each ready that
 * had entries, a changed hard state, a snapshot or after_persist messages, in
 * order. `index` and `term` are those of its last entry, else of its snapshot,
 * else 0 and the hard state's term. Entries that have been replaced since are
 * not counted. */
void raft_persisted(struct raft *r, uint64_t index, uint64_t term);

/* The state machine has applied up to `index`. */
void raft_applied(struct raft *r, uint64_t index);
/* While paused, raft_ready() returns no committed entries. Those that it has
 * returned and that are not applied yet are returned again afterwards. */
void raft_pause_apply(struct raft *r, bool is_paused);

/*
 * A conf change entry was applied. Call it for a rejected change too, with
 * node_id 0: nothing changes, but the next change may be proposed. Writes the
 * configuration that is now in force.
 */
void raft_apply_conf_change(struct raft *r, enum raft_conf_change_type type,
                            uint64_t node_id, struct raft_conf_state *ret_conf);

/* As raft_apply_conf_change(), for a change of the witness; 0: none. */
void raft_apply_witness(struct raft *r, uint64_t witness,
                        struct raft_conf_state *ret_conf);

/* Executes a request on the witness's state. Only when it returns
 * RAFT_WITNESS_GRANTED may it have changed `state`, which then must be stored
 * before the response counts. */
enum raft_witness_answer
raft_witness_decide(struct raft_witness_state *state,
                    const struct raft_witness_request *rq);
/* Reports the response to a request; `term` is that of the state, or 0.
 * Responses to requests of an earlier term or election are ignored. */
void raft_witness_answered(struct raft *r,
                           const struct raft_witness_request *rq,
                           enum raft_witness_answer answer, uint64_t term);

/* Frees the entries up to `index`, but only applied ones. A follower that still
 * needs them gets a snapshot. */
void raft_compact(struct raft *r, uint64_t index);

/* The lowest index up to which some active follower has the log: it still needs
 * the entries after this index. Active means that it has responded within the
 * last one or two election timeouts. If these entries were dropped, a follower
 * that has just installed a snapshot would need another one. UINT64_MAX: there
 * is no such follower, or this member does not lead. */
uint64_t raft_waited_for(const struct raft *r);
/* On the leader, the index up to which every follower has confirmed the log in
 * this term. */
uint64_t raft_replicated_index(const struct raft *r);

/* Sets the snapshot that the leader sends when a follower needs entries that
 * have left memory. It is not sent while its index is 0 (no snapshot), while
 * entries between it and the log in memory are missing, or while its
 * configuration lacks the follower. Cheap; called often. */
void raft_set_snapshot(struct raft *r, const struct raft_snapshot_meta *meta);

void raft_get_status(const struct raft *r, struct raft_status *ret_status);
/* Whether the leader was heard within the election timeout. A member that may
 * not campaign, such as a learner, keeps its leader even if it was not. */
bool raft_hears_leader(const struct raft *r);
/* Such a member has no leader after this, until it hears from one again. */
void raft_forget_silent_leader(struct raft *r);
/* Single fields of the status, since every request needs them. */
bool raft_is_learner(const struct raft *r);
uint64_t raft_term(const struct raft *r);

/* True when raft_step() would install the snapshot of this MSG_SNAP: its term
 * is current, its index is higher than the commit index, and the log here does
 * not contain its last entry. Lets the caller verify the store snapshot before
 * Raft sees the message. */
bool raft_wants_snapshot(const struct raft *r, const struct raft_message *m);

/* Index of the snapshot that was accepted from a leader and is not installed
 * yet; 0: none. */
uint64_t raft_incoming(const struct raft *r);

/* The leader's replication progress for each member, ids ascending. Writes at
 * most `capacity` of them and returns the number of members; 0 when this member
 * does not lead. */
uint32_t raft_get_progress(const struct raft *r, struct raft_progress *ret,
                           uint32_t capacity);

const struct raft_conf_state *raft_conf(const struct raft *r);

/* Term of `index`; 0 when it is not in memory. */
uint64_t raft_term_at(const struct raft *r, uint64_t index);

/* The entry `index`; NULL when it is not in memory. */
const struct raft_entry *raft_entry_at(const struct raft *r, uint64_t index);

/* The epochs of the whole log, without revisions and history. */
const struct lineage *raft_lineage(const struct raft *r);

/* Mixes a number into the next epoch id. Without it, a process that is resumed
 * twice from one memory snapshot would draw the same id twice. */
void raft_add_entropy(struct raft *r, uint64_t random);

/* Bytes of entry data held in memory. */
uint64_t raft_log_bytes(const struct raft *r);
/* True while committed entries are not applied because a conf change, or too
 * much of the log, is not durable; see raft_config.unstable_bytes_max. */
bool raft_log_lags(const struct raft *r);
/* Whether this is a follower whose backlog exceeds
 * raft_config.log_bytes_accepted_max. */
bool raft_log_is_full(const struct raft *r);
/* Lowers the limits of the log in memory: log_bytes_waited_max to `bytes`,
 * log_bytes_max to half of that, and log_bytes_accepted_max to their sum. 0
 * restores them. */
void raft_cap_log(struct raft *r, uint64_t bytes);
/* Replaces raft_config.uncommitted_bytes_max. 0 restores it. */
void raft_cap_uncommitted(struct raft *r, uint64_t bytes);
/* Tells a follower whether the leader needs lagging members for a quorum. */
void raft_set_needed(struct raft *r, bool is_needed);

/* The next log message about elections, leaders or members, in etcd's words ("a
 * became leader at term 3"). NULL when there is none; the caller frees it with
 * free(). */
char *raft_take_note(struct raft *r, bool *ret_is_debug);

#endif
