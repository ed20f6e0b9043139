/*
 * Drives Raft for the node: proposals, linearizable reads, their deadlines, and
 * the list of members (names, URLs, ids). Pure: all I/O goes through struct
 * replica_callbacks, and the time is an argument of replica_tick() and
 * replica_pass(). The server connects it to WAL, peers and store, the simulator
 * to its own versions of them.
 *
 * On the path of a Put: api -> replica_propose -> replica_pass:
 * callbacks.persist and callbacks.send -> replica_persisted -> callbacks.apply
 * with the proposal -> done.
 *
 * Loop thread only.
 */
#ifndef REPLICA_REPLICA_H
#define REPLICA_REPLICA_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/list.h"
#include "health/health.h"
#include "raft/raft.h"

/* ---- membership ---- */
enum {
    MEMBERS_MAX = RAFT_MEMBERS_MAX,
    MEMBER_URLS_MAX = 16,
    MEMBERS_JSON_MAX = 4 << 20, /* bytes of the list as JSON */
};

struct member {
    uint64_t id;
    char *name;       /* "" until the member has started and published it */
    char **peer_urls; /* url_count of them, sorted */
    uint32_t peer_url_count;
    char **client_urls;
    uint32_t client_url_count;
    bool is_learner;
    /* A learner at another site, which only an operator promotes. The other
     * members never wait for it. */
    bool is_standby;
};

struct members {
    uint64_t cluster_id;
    struct member *list; /* ascending ids */
    uint32_t count;
    uint64_t *removed; /* ids of removed members, which are never reused */
    uint32_t removed_count;
    uint64_t witness; /* as in struct raft_conf_state */
};

void members_release(struct members *ms);
struct member *members_find(const struct members *ms, uint64_t id);
bool members_is_removed(const struct members *ms, uint64_t id);
uint32_t members_count_standbys(const struct members *ms);
uint32_t members_count_voters(const struct members *ms); /* without a witness */
/* The smallest majority of `votes`. A witness has one; a learner has none. */
static inline uint32_t members_quorum(uint32_t votes)
{
    return votes / 2 + 1;
}
/* Adds a copy of `m`; replaces a member of the same id. */
void members_put(struct members *ms, const struct member *m);
/* Removes the member and adds its id to `removed`. */
void members_remove(struct members *ms, uint64_t id);
/* Returns a deep copy, to be released with member_release(). */
struct member member_copy(const struct member *m);
void member_release(struct member *m);
/* Sets the attributes that a member publishes about itself when it starts. Does
 * nothing if there is no member with this id. */
void members_set_attributes(struct members *ms, uint64_t id, const char *name,
                            char *const *client_urls,
                            uint32_t client_url_count);
/* True when these are exactly the member's peer URLs; `urls` must be sorted. */
bool member_has_urls(const struct member *m, char *const *urls, uint32_t count);
bool member_has_url(const struct member *m, const char *url);
/* The member with exactly these peer URLs, which are unique; NULL: none. */
const struct member *members_find_urls(const struct members *ms,
                                       char *const *urls, uint32_t count);
/* etcd's rule for ids: SHA-1 over the sorted peer URLs and `salt`. The salt is
 * the cluster token for the first members, and the time in unix seconds, in
 * decimal, for a member that is added later. */
uint64_t member_id_of(char *const *urls, uint32_t count, const char *salt);
/* SHA-1 over the ids, ascending, 8 bytes big-endian each. */
uint64_t members_cluster_id(const struct members *ms);
/* Parses "a=http://x:2380,b=http://y:2380" into members, with their ids and the
 * cluster id. ERR_INVALID: *ret_text, a static string, is the reason. */
int members_parse(const char *initial_cluster, const char *token,
                  struct members *ret_members, const char **ret_text);
/* etcd's JSON of a member, in conf changes, in the store and in /members:
 *   {"id":N,"peerURLs":[..],"isLearner":true?,"name":"..","clientURLs":[..]}
 * A standby also has "isStandby":true, which etcd ignores. `with_attributes`
 * false leaves out name and clientURLs. */
void member_to_json(const struct member *m, bool with_attributes,
                    struct buf *out);
/* Parses the above. *ret_promote, which may be NULL: the JSON has
 * "isPromote":true. ERR_INVALID: it is not the JSON of a member. */
int member_from_json(struct slice json, struct member *ret_member,
                     bool *ret_promote);

/* A JSON array of members with their attributes, the body of GET /members. */
void members_to_json(const struct members *ms, struct buf *out);
/* Parses the above. ERR_INVALID: it is not an array of at most MEMBERS_MAX
 * members. */
int members_from_json(struct slice json, struct members *ret_members);
/* Reads the members from the JSON of a v2 store, which the Raft snapshots of
 * etcd up to 3.5 contain. *ret_has_keys: the store also has keys of the v2 API.
 * ERR_INVALID: it has no valid list of members. */
int members_from_v2(struct slice json, struct members *ret_members,
                    bool *ret_has_keys);
/* Returns the JSON of a v2 store with these members and this cluster version.
 */
struct bytes *members_to_v2(const struct members *ms, const char *version);

/* ---- membership changes ---- */
struct member_change {
    enum raft_conf_change_type type;
    bool promote;         /* ADD_NODE that promotes a learner */
    struct member member; /* only the id is set for REMOVE_NODE */
    /* REMOVE_NODE by a member that continues alone: added to the revision of
     * the store, because the removed members may have acknowledged more
     * entries. UPDATE_NODE: the same for a log that has lost its end. Otherwise
     * 0. */
    int64_t raise_revision;
    /* UPDATE_NODE that also replaces the witness. Its member is the proposer,
     * unchanged: an etcd member, which ignores the witness, applies it without
     * any effect. */
    bool sets_witness;
    uint64_t witness; /* 0: none */
    /* The same for the identity of the history, as history_encode() writes it;
     * "": the change has none. */
    char history[64];
    /* ADD_LEARNER: --max-learners of the proposer, so that all members apply
     * the same limit. etcd and older versions of cofre name none. */
    bool names_limit;
    int64_t learners_max;
};
enum {
    /* A member counts as healthy when it has been connected for this
       long. */
    MEMBER_HEALTHY_MS = 5000,
};

/*
 * Checks a change when it is applied. The result depends only on the arguments,
 * so every member decides the same. ERR_NOT_FOUND: no such member, or its id
 * was removed before; ERR_EXISTS: the id is in use; ERR_REFUSED: a peer URL is
 * in use; ERR_TOO_MANY_LEARNERS; ERR_INVALID: the member to promote
 * is a voter; ERR_NO_SPACE: too many members; ERR_BUSY: it would remove the
 * last voter; ERR_UNSUPPORTED: unknown type. `learners_max` is for a change
 * that names no limit.
 */
int member_change_check(const struct members *ms,
                        const struct member_change *change,
                        int64_t learners_max);
/*
 * Checks before a change is proposed that it does not put the quorum at risk
 * (etcd's --strict-reconfig-check). `connected_ms` returns for how long this
 * member has been connected to another one; 0: not connected. ERR_BUSY: too few
 * members have started; ERR_UNAVAILABLE: too few members are healthy.
 */
int member_change_check_strict(const struct members *ms,
                               const struct member_change *change,
                               uint64_t self,
                               uint64_t (*connected_ms)(void *ctx, uint64_t id),
                               void *ctx);
/* Decodes the data of a conf change entry. ERR_CORRUPT: it is malformed, or its
 * member does not match its id. */
int member_change_decode(struct slice data, struct member_change *ret_change);
/* The JSON of an UPDATE_NODE that has a setting of the cluster; `self` proposes
 * it. `key` is one of the following; a witness is a hexadecimal id. */
#define MEMBER_CHANGE_WITNESS "witness"
#define MEMBER_CHANGE_HISTORY "history"
#define MEMBER_CHANGE_RAISE "raiseRevision"
#define MEMBER_CHANGE_LEARNERS "maxLearners"
void member_change_setting_json(const struct member *self, const char *key,
                                const char *value, struct buf *out);
/* Carries out a change that member_change_check() has accepted. */
void member_change_apply(struct members *ms,
                         const struct member_change *change);

/* ---- proposals ---- */
struct replica;

struct replica_proposal {
    uint64_t id;        /* the request id inside the entry; unique */
    struct bytes *data; /* the entry; one reference is taken over */
    enum raft_entry_type type;
    const void *request; /* the decoded request, for callbacks.apply, or NULL */
    void *out;           /* callbacks.apply stores the response here, or NULL */
    /* An idempotent conf change. It is proposed again when an etcd leader
     * may have replaced it by an empty entry. */
    bool repeats;
    /* The proposal waits for replica_propose_admit(), or for its deadline. */
    bool is_deferred;
    /* Called once, but not after replica_propose_cancel(). 0: the entry was
     * applied and `out` is filled; ERR_NO_LEADER: there was no leader until the
     * deadline, so nothing was proposed; ERR_AGAIN: the same, because it was
     * still deferred; ERR_TIMEOUT: the entry may or may not
     * take effect; ERR_CLOSED: the member stops. */
    void (*done)(struct replica_proposal *p, int err);
    /* Private to replica: */
    struct list link, in_window;
    uint64_t deadline_ms;
    uint64_t started_ms;
    /* The entry's size stays known after `data` is released. */
    uint32_t size;
    bool proposed;     /* Raft has accepted the entry */
    bool is_forwarded; /* to the leader; only set for conf changes */
    bool is_successor; /* see replica_propose_leave() */
    uint64_t term;     /* term in which it was proposed */
};

struct replica_read;
/* Returns true if the unapplied entries up to `index` cannot affect the read.
 */
typedef bool replica_may_pass(struct replica_read *rd, uint64_t index);

struct replica_read {
    /* 0: the store may be read now; ERR_TIMEOUT, including when there is no
     * leader; ERR_LEADER_CHANGED; ERR_CLOSED: the member stops. */
    void (*done)(struct replica_read *rd, int err);
    /* Private to replica: */
    struct list link;
    uint64_t deadline_ms;
    replica_may_pass *may_pass;
};

struct replica_promotion {
    uint64_t learner;
    /* 0: the promotion may be proposed now; ERR_AGAIN: the evidence is missing,
     * or this member does not lead; ERR_NOT_FOUND: there is no such member;
     * ERR_CLOSED: the member stops. */
    void (*done)(struct replica_promotion *p, int err);
    /* Private to replica: */
    struct list link;
    uint64_t term, deadline_ms;
    struct raft_progress before[MEMBERS_MAX];
    uint32_t before_count;
};

struct replica_callbacks {
    /* Writes the hard state and entries of `ready` to the log; returns the
     * sequence number that replica_persisted() will report. */
    uint64_t (*persist)(void *ctx, const struct raft_ready *ready);
    /* Takes over the contents of each message. */
    void (*send)(void *ctx, struct raft_message *messages, uint32_t count);
    /* Applies one committed entry, in order. For a conf change it also calls
     * replica_conf_applied(). `p` is the proposal of this entry, or NULL if no
     * proposer waits for it on this member. */
    void (*apply)(void *ctx, const struct raft_entry *entry,
                  struct replica_proposal *p);
    /* Asked at the start of a pass, and after each entry. False: the remaining
     * entries wait for a later pass. */
    bool (*may_apply)(void *ctx, bool begins_pass);
    /* Called after a batch of entries has been applied. */
    void (*applied)(void *ctx);
    /* Installs the store snapshot that belongs to `meta`, then calls
     * replica_installed(). Until then, replica_pass() does not process Raft's
     * work. */
    void (*install)(void *ctx, const struct raft_snapshot_meta *meta);
    /* Leader, term or role changed. */
    void (*changed)(void *ctx, const struct raft_status *before,
                    const struct raft_status *now);
    /* Executes a request on the witness's storage, then calls
     * replica_witness_answered(). A later request replaces one that waits. */
    void (*witness)(void *ctx, const struct raft_witness_request *rq);
    /* A log message of Raft. */
    void (*note)(void *ctx, bool is_debug, const char *text);
    /* The request id inside a normal or conf change entry; 0: none. */
    uint64_t (*request_id)(void *ctx, const struct raft_entry *entry);
    void *ctx;
};

struct replica_config {
    struct raft_config raft;
    struct health_config health;
    uint64_t tick_ms;            /* heartbeat interval at the start */
    uint64_t request_timeout_ms; /* 5 s + 2 election timeouts */
    bool is_strict;              /* --strict-reconfig-check */
};

int replica_new(const struct replica_config *config,
                const struct raft_restore *restore,
                const struct replica_callbacks *callbacks,
                struct replica **ret_replica);
void replica_free(struct replica *r);
/* Ends all waiting proposals and reads with ERR_CLOSED. */
void replica_stop(struct replica *r);

/* To be called every health_status.heartbeat_ms, which this call may change;
 * now_ms is monotonic. */
void replica_tick(struct replica *r, uint64_t now_ms);
/* To be called at the end of each pass of the event loop: persists, sends and
 * applies what raft_ready() returns, and completes proposals and reads. */
void replica_pass(struct replica *r, uint64_t now_ms);
/* A message from a peer; takes over its contents. */
void replica_step(struct replica *r, struct raft_message *m);
/* The write with this sequence number, which callbacks.persist returned, is
 * durable, and so are all before it. */
void replica_persisted(struct replica *r, uint64_t sequence);
/* Reports that callbacks.install has completed. */
void replica_installed(struct replica *r,
                       const struct raft_snapshot_meta *meta);

/* Proposes an entry, and calls `done` when it is applied here. While there is
 * no leader, the proposal is queued until its deadline. A normal entry that a
 * failed leader has lost is proposed again. */
void replica_propose(struct replica *r, struct replica_proposal *p);
/* Whether the pending proposals, other than deferred ones, leave room for one
 * more. Beyond this window, it would wait behind a long backlog, or be lost
 * without notice when a queue overflows. */
bool replica_window_is_open(const struct replica *r);
/* Proposes a deferred entry, with a new deadline. */
void replica_propose_admit(struct replica *r, struct replica_proposal *p);
/* Proposes an entry that only the current leader may propose, such as revoking
 * an expired lease: if it were queued for the next leader, it could revoke a
 * lease that has been renewed there. ERR_NOT_LEADER: nothing was proposed and
 * `done` is not called. Takes over the data in either case. */
int replica_propose_leading(struct replica *r, struct replica_proposal *p);
/* Queues a forwarded proposal (MSG_PROP) again that certainly never left this
 * member. It cannot take effect twice, so it may be sent to the next leader: a
 * put through a follower survives a crash of the leader. Takes over the
 * contents. */
void replica_requeue(struct replica *r, struct raft_message *m);
/* Removes a proposal without calling `done`. Its entry may still be applied. */
void replica_propose_cancel(struct replica *r, struct replica_proposal *p);
/* As replica_propose_cancel(), but the result of the entry goes to `successor`,
 * of which the caller has set `done` and `out`. False: the entry was not
 * proposed yet, so it never takes effect, and `done` is not called. */
bool replica_propose_leave(struct replica *r, struct replica_proposal *p,
                           struct replica_proposal *successor);
/* Calls `done` when a linearizable read of the store is possible. */
void replica_read(struct replica *r, struct replica_read *rd);
/* Like replica_read(), but if the read index is not applied when it arrives,
 * `may_pass` can let the read complete right away. It may be NULL. */
void replica_read_early(struct replica *r, struct replica_read *rd,
                        replica_may_pass *may_pass);
void replica_read_cancel(struct replica *r, struct replica_read *rd);

/* Proposes an entry without any effect, which every member has to sync. All
 * versions of cofre and etcd accept it. It may be lost without notice. */
void replica_probe(struct replica *r);
/* On the leader: waits, for at most half the request timeout, until the learner
 * and a quorum of the future voters have synced a further entry. */
void replica_confirm_promotion(struct replica *r, struct replica_promotion *p);

/* Asks the leader to transfer leadership to `to`. */
void replica_transfer(struct replica *r, uint64_t to);
/* The same on the leader, for an operator: see health_operator_moves(). */
void replica_move_leader(struct replica *r, uint64_t to);
/* See raft_get_progress(). */
uint32_t replica_progress(struct replica *r, struct raft_progress *ret,
                          uint32_t capacity);
/* Called by callbacks.apply, see raft_apply_conf_change(). */
void replica_conf_applied(struct replica *r, enum raft_conf_change_type type,
                          uint64_t node_id, struct raft_conf_state *ret_conf);
/* As replica_conf_applied(), for a change of the witness. */
void replica_witness_applied(struct replica *r, uint64_t witness);
/* See raft_witness_answered(). */
void replica_witness_answered(struct replica *r,
                              const struct raft_witness_request *rq,
                              enum raft_witness_answer answer, uint64_t term);
/* Whether a change of the voters waits for the removal of the witness, and all
 * voters have responded since it began to wait. */
bool replica_removes_witness(const struct replica *r);
struct raft *replica_raft(struct replica *r);
/* Returns NULL if the entry is not in memory. */
const struct raft_entry *replica_entry_at(const struct replica *r,
                                          uint64_t index);
struct health *replica_health(struct replica *r);
const struct raft_status *replica_status(struct replica *r);
/* Single fields of the status, since every request needs them. */
bool replica_is_learner(const struct replica *r);
uint64_t replica_term(const struct replica *r);
/* True when a leader is known. */
bool replica_has_leader(struct replica *r);
bool replica_hears_leader(const struct replica *r); /* raft_hears_leader() */
/* Milliseconds (replica_tick time) since the leader was lost; 0: there is a
 * leader. */
uint64_t replica_leaderless_ms(struct replica *r);
/* The number of proposals that wait for their result. */
uint32_t replica_pending(const struct replica *r);
/* How long a sync of this member takes now, including one that still runs. */
uint32_t replica_sync_ms(const struct replica *r);

struct replica_stats {
    uint64_t proposals_failed; /* not applied here before the deadline */
    uint64_t reads_failed;     /* no read index before the deadline */
    uint64_t reads_slow;       /* repeated requests for a read index */
};
void replica_get_stats(const struct replica *r, struct replica_stats *ret);

#endif
