/*
 * The public gRPC services, one file each, and the checks before every call. A
 * method validates its request in etcd's order, takes error texts from one
 * table (status.h), and uses replica (propose, read) and the store. Loop thread
 * only.
 *
 * Path of a Put: grpc -> api_kv_put() checks the request -> api_propose()
 * encodes the entry -> replica_propose() -> the entry is applied ->
 * api_respond() sends header and body.
 */
#ifndef API_API_H
#define API_API_H

#include "call.h"
#include "kvdb/kvdb.h"
#include "lease/lease.h"
#include "mvcc/mvcc.h"
#include "replica/replica.h"

/* Provided by the server, for what is outside this module. */
struct api_callbacks {
    /* LeaseKeepAlive and LeaseTimeToLive are served by the leader; on any
     * other member the server forwards them to the leader's peer URL. `done` is
     * called once: err 0 and the response, ERR_LEASE_NOT_FOUND, ERR_NO_LEADER,
     * ERR_TIMEOUT, ERR_LEADER_CHANGED if this member has become the leader, or
     * another ERR_*. */
    void (*forward_keepalive)(void *ctx, int64_t lease,
                              void (*done)(void *done_ctx, int err,
                                           int64_t ttl),
                              void *done_ctx);
    /* Asks the leader to renew all of `leases`. `done` gets their TTLs in
     * the same order, with 0 for a lease that was not renewed; NULL: the
     * request has failed, as it does at a leader that runs etcd. */
    void (*forward_keepalives)(void *ctx, const int64_t *leases, size_t count,
                               void (*done)(void *done_ctx,
                                            const int64_t *ttls_s),
                               void *done_ctx);
    void (*forward_timetolive)(void *ctx, int64_t lease,
                               void (*done)(void *done_ctx, int err,
                                            Pb__LeaseTimeToLiveResponse *r),
                               void *done_ctx);
    /* The same for the times of all of `leases`. One that does not exist has
     * the TTL 0. NULL: the request has failed. */
    void (*forward_timetolives)(void *ctx, const int64_t *leases, size_t count,
                                void (*done)(void *done_ctx,
                                             const struct lease_info *infos),
                                void *done_ctx);
    /* Asks the leader once for the mod_revision and the lease of a key. `done`
     * gets a RangeResponse without a header, or an ERR_*. May be NULL. */
    void (*forward_key_lease)(void *ctx, struct slice key,
                              void (*done)(void *done_ctx, int err,
                                           struct slice response),
                              void *done_ctx);
    /* Forwards MemberPromote to the leader, which alone knows the learner's
     * progress. The errors are those of api_promote(), and ERR_LEADER_CHANGED
     * as above. `token` is the client's auth token, or "" without one. */
    void (*forward_promote)(void *ctx, uint64_t member, const char *token,
                            void (*done)(void *done_ctx, int err),
                            void *done_ctx);
    /* Milliseconds since the connection to `member` was established; 0: not
     * connected. */
    uint64_t (*connected_ms)(void *ctx, uint64_t member);
    /* A further error for the member's status; NULL: none. May be NULL. */
    char *(*status_error)(void *ctx, struct arena *arena);
    /* 0: another member runs etcd. ERR_AGAIN: a connected member is still being
     * identified. ERR_NOT_FOUND otherwise. May be NULL. */
    int (*find_etcd)(void *ctx);
    /* Whether all members can apply entries of the Auth service. `adds`: the
     * entry adds a user or a role. ERR_AGAIN: not known yet; ERR_UNSUPPORTED:
     * *ret_why names the member. May be NULL. */
    int (*check_users)(void *ctx, bool adds, struct buf *ret_why);
    /* The same for entries of cofre.Limits. May be NULL. */
    int (*check_limits)(void *ctx, struct buf *ret_why);
    /* The same for a standby, but without ERR_AGAIN. May be NULL. */
    int (*check_standbys)(void *ctx, struct buf *ret_why);
    /* Whether this member is a standby that cannot keep up with the voters, or
     * cannot reach them. May be NULL. */
    bool (*is_cut_off)(void *ctx);
    /* Whether this member has no leader, and has found a peer whose data has
     * diverged from its own. May be NULL. */
    bool (*is_separate)(void *ctx);
    /* Passes a cut-off standby's login to api_accept_login() on the others.
     * `done` is called once they have it, or after a short time. */
    void (*share_login)(void *ctx, struct slice login,
                        void (*done)(void *done_ctx), void *done_ctx);
    /* The lowest api_entry_memory_max() that another member has reported. With
     * `refresh`, which is 0 at first, it asks for new reports, and returns 0
     * until they have arrived. May be NULL. */
    uint64_t (*peer_entry_memory)(void *ctx, uint64_t *refresh);
    /* Whether this member's quota speaks for the cluster. ERR_MISMATCH: at
     * least half of the voters have a larger one or are silent; ERR_AGAIN: not
     * known yet. May be NULL. */
    int (*check_quota)(void *ctx);
    /* grpc_server_busy_part(). May be NULL. */
    double (*busy_part)(void *ctx);
    /* A whole snapshot of at least this revision was sent to the client at this
     * address and port. May be NULL. */
    void (*backed_up)(void *ctx, const char *client, int64_t revision);
    uint64_t (*next_request_id)(void *ctx);
    /* The cluster version, such as "3.7.0"; NULL until it is decided. */
    const char *(*cluster_version)(void *ctx);
    /* True while a downgrade job is in progress. *ret_target: its target
     * version, "" without a job. */
    bool (*downgrade)(void *ctx, const char **ret_target);
    /* When the entry at `index` was written to the write-ahead log, and when it
     * was synced, on the loop's clock. Both stay unchanged if that is no longer
     * known. The callback may be NULL. */
    void (*log_times)(void *ctx, uint64_t index, uint64_t *ret_written_ms,
                      uint64_t *ret_synced_ms);
    void *ctx;
};

struct api_config {
    struct loop *loop;
    struct replica *replica;
    struct members *members;
    /* Indirect, because a snapshot replaces the store. */
    struct mvcc *const *mvcc;
    struct kvdb *const *db;
    struct lessor *lessor;
    struct watch_hub *watch;
    struct apply *apply;
    struct memory_budget *budget; /* NULL: no limit */
    uint64_t member_id;
    uint64_t quota_bytes; /* 0: no quota */
    uint32_t request_bytes_max;
    uint32_t txn_ops_max;
    /* The work of the writes that may be pending together, in the unit of
     * mvcc_work(). A heavier write is applied alone, or rejected if the member
     * is strict (base/admission/memory.h). */
    uint64_t write_work_max;
    bool has_write_limit; /* The operator has set `write_work_max`. */
    /* The memory of the process; 0: unknown. */
    _Atomic uint64_t memory_bytes;
    uint64_t election_timeout_ms;
    uint64_t request_timeout_ms;
    bool strict_reconfig; /* reject changes that could lose the quorum */
    int64_t learners_max;
    /* How much history automatic compaction keeps; both 0: it is off. */
    uint64_t compact_period_ms;
    int64_t compact_revisions; /* if compact_period_ms is 0 */
    bool lease_checkpoints;    /* replicate remaining TTLs */
    uint32_t bcrypt_cost;      /* for new passwords */
    /* The user of a client without a token is the common name of its
     * certificate. */
    bool knows_by_certificate;
    struct api_callbacks callbacks;
};

struct api *api_new(const struct api_config *config);
void api_free(struct api *a);
/* Replaces these two values of the configuration. */
void api_set_memory(struct api *a, uint64_t memory_bytes,
                    uint64_t write_work_max);
/* Adds a table of RPCs, before api_methods() and api_add_hooks(). */
void api_add_rpcs(struct api *a, const struct api_rpc *rpcs, void *state);
/* No hook is called afterward. */
void api_remove_hooks(struct api *a);
/* Passes a change that was not made by a call to the hooks. */
void api_report_change(struct api *a, const struct api_change *change);
/* Call it after a snapshot has replaced the store: permissions are checked
 * again, and waiting calls continue. */
void api_store_replaced(struct api *a);
/* This member has caught up with its cluster at least once, so its store may
 * serve reads by itself. Until then serializable reads wait for a read index,
 * and watches are rejected. */
void api_set_joined(struct api *a);
/* This member has applied all that was committed before it started. */
void api_set_caught_up(struct api *a);
/* Makes a login from the callback share_login() valid here. False: this member
 * is not a standby, or knows a different password for the user. */
bool api_accept_login(struct api *a, struct slice login);
/* A kind of call that was served only because the cluster version is inherited,
 * and its caller. Long names are truncated. */
struct api_tolerated {
    const char *rpc, *reason;
    char user[64], address[48];
    int64_t last_s; /* Unix time of the last such call */
};
struct api_tolerated_calls {
    struct api_tolerated *list;
    size_t count;
    bool is_incomplete; /* there were too many callers */
};
/* Those since the start of the process. */
const struct api_tolerated_calls *api_tolerated_calls(const struct api *a);
/* While this is set and authentication is disabled, all calls wait. */
void api_require_auth(struct api *a, bool is_required);
const struct grpc_method *api_methods(struct api *a, uint32_t *ret_count);
/* For grpc_server_config.intercept; ctx is the api. */
bool api_intercept(void *ctx, struct grpc_call *call);
enum api_saturation api_saturation(const struct api *a);
/* Number of calls rejected with API_TOO_MANY_REQUESTS. */
uint64_t api_refused_count(const struct api *a);

enum api_limit_kind {
    API_LIMIT_BYTES,
    API_LIMIT_KEYS,
    API_LIMIT_HISTORY,
    API_LIMIT_WATCHES,
    API_LIMIT_CONNECTIONS,
    API_LIMIT_LEASES,
    API_LIMIT_WORK,
    API_LIMIT_MEMORY,
    API_LIMIT_KINDS,
};
extern const char *const api_limit_names[API_LIMIT_KINDS];
struct api_limit_stats {
    uint32_t nearly_full_count; /* prefixes at QUOTA_WARNING_PERCENT or more */
    double fullest;             /* the highest quota_fullness() */
    uint64_t refused_counts[API_LIMIT_KINDS];
    uint64_t pass_work_max; /* the most work in a pass of the loop */
};
void api_get_limit_stats(struct api *a, struct api_limit_stats *ret);

/* For grpc_server_config.on_handled, at the end of every call. */
void api_ended(struct api *a, struct grpc_call *call, enum grpc_code code);
/* These functions implement on_grown and on_released of
 * grpc_server_config. */
void api_grown(struct grpc_call *call);
void api_released(struct api *a, const struct grpc_charge *charge);
/* False: the next committed entry has to wait for memory that responses hold.
 */
bool api_can_apply(struct api *a);
/* The memory that an entry can get here once responses and unflushed changes
 * are gone; 0: unknown. */
uint64_t api_entry_memory_max(const struct api *a);
/* Call before an entry is applied and p->done runs; `e` is borrowed until then.
 * `p` NULL: no proposal on this member waits for the entry. */
void api_applying(struct api *a, const struct raft_entry *e,
                  struct replica_proposal *p);
/* Splits the duration of a slow call that has just ended into its phases, and
 * passes them to the hooks. The slices in *ret_slow are borrowed until the
 * next call ends. */
void api_explain_slow(struct api *a, const struct grpc_call *call,
                      uint64_t took_ns, struct api_slow *ret_slow);
/* Call every heartbeat interval: ends leaderless streams, polls waiting calls,
 * proposes the revocation of expired leases and other periodic entries, and
 * sends progress notifications to watchers. */
void api_tick(struct api *a, uint64_t now_ms);
/* Returns 0 unless the store's unflushed changes have reached their limit. The
 * result then has another value after each flush. */
uint64_t api_flush_lag(const struct api *a);
/* Makes writers wait for the disks of other members in the same way. `lag` is
 * the result of health_peer_flush_lag(). */
void api_set_peer_flush_lag(struct api *a, uint64_t lag);
/* Call after an entry was applied and before watch_notify(): cancels watches
 * whose users have lost the permission to read those keys. */
void api_follow_rights(struct api *a);
/* Call once after a pass has applied entries. Waiting calls are polled by a
 * timer in the next iteration of the loop, since they may propose. Watchers
 * have their events already, from watch_notify(). */
void api_applied(struct api *a);

/* Renews a lease on the leader; errors as of lease_renew(). ERR_BUSY: the
 * log holds a shorter remaining TTL, whose reset is proposed; call again when
 * entries are applied. The caller has confirmed leadership with a read index.
 */
int api_renew(struct api *a, int64_t lease, int64_t *ret_ttl_s);
/* Returns true if the leader may renew the lease without first applying the
 * committed entries up to `index`. */
bool api_lease_is_settled(struct api *a, int64_t lease, uint64_t index);

/* Raises the CORRUPT alarm for a member, unless it is raised already. `member`
 * 0: the alarm names no member. */
void api_raise_corrupt(struct api *a, uint64_t member);

/* Promotes a learner, for MemberPromote and for requests that other members
 * forward. `done` is called once, possibly before this returns, with 0, an
 * error of member_change_check(), member_change_check_strict() or a proposal,
 * ERR_AGAIN (the learner is not in sync with the leader) or ERR_NOT_LEADER
 * (forward the request to the leader). */
void api_promote(struct api *a, uint64_t member,
                 void (*done)(void *done_ctx, int err), void *done_ctx);
/* Removes a member, with the errors of MemberRemove. `done` is called once,
 * possibly before this returns. */
void api_remove(struct api *a, uint64_t member,
                void (*done)(void *done_ctx, int err), void *done_ctx);
/* Removes a member and adds `learner`, which has the same URLs and no id yet.
 * If the member has been removed already, only adds the learner. `done` is
 * called once, possibly before this returns, with 0 and the learner's id, or
 * with an error of the change or the proposal. */
void api_replace(struct api *a, uint64_t member, const struct member *learner,
                 void (*done)(void *ctx, int err, uint64_t id), void *ctx);
/* Replaces the peer URLs of a member by `urls`, which are sorted and copied.
 * `done` is called once, possibly before this returns, with 0 or an error of
 * the change or the proposal. */
void api_set_urls(struct api *a, uint64_t member, char *const *urls,
                  uint32_t count, void (*done)(void *done_ctx, int err),
                  void *done_ctx);
/* Whether a token forwarded by another member belongs to a user with the role
 * root; true while auth is off. An empty token is accepted: the other member
 * has authenticated the client by its certificate. */
bool api_is_admin_token(struct api *a, const char *token);
/* The size of the store as the quota counts it. */
uint64_t api_store_bytes(const struct api *a);
/* The same with the room that is kept for deleting the keys under quotas. */
uint64_t api_store_bytes_needed(const struct api *a);
/* Appends an encoded StatusResponse. */
void api_status_encode(const struct api *a, struct buf *ret_message);

#endif
