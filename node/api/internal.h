/* Shared by the services: struct api, unary calls, streams. */
#ifndef API_INTERNAL_H
#define API_INTERNAL_H

#include <stdatomic.h>

#include "api.h"
#include "base/admission/memory.h"
#include "base/err.h"
#include "base/idmap.h"
#include "compactor.h"
#include "parts.h"
#include "proto/health.pb-c.h"
#include "ranges.h"
#include "status.h"
#include "tenants.h"

enum {
    API_HEADER_BYTES_MAX = 48,
    /* Longest wait until a lease or token is applied. */
    API_APPLIED_WAIT_MS = 1000,
    API_REVOKES_MAX = 16,       /* expired leases revoked at a time */
    API_REVOKES_PER_TICK = 500, /* begun in each API_REVOKE_PERIOD_MS */
    API_REVOKE_PERIOD_MS = 500,
    /* Keys of a revoked lease, for the hooks. */
    API_LOST_KEYS_BYTES = 64 << 10,
    API_CHECKPOINT_PERIOD_MS = 500,
    API_CHECKPOINTS_MAX = 1000, /* in one entry */
    API_SMALL_BODY = 4096,      /* larger responses are shared, not copied */
    /* A larger buffer is handed over to the call. */
    API_SCRATCH_KEEP = 256 << 10,
    API_SLICE_BYTES = 512 << 10, /* a slice ends soon after this many bytes */
    /* No range begins later than this in a slice. */
    API_SLICE_MS = 5,
    /* Refcount header, see api_body_begin(). */
    API_BODY_ROOM = sizeof(struct bytes),
    API_STREAM_FIRST_KEYS = 10,       /* in the first RangeStreamResponse */
    API_STREAM_QUEUE_BYTES = 1 << 20, /* reading pauses while more is unsent */
    /* An I/O thread sends this much before it needs a new view of the store. */
    API_STREAM_OFFLOADED_BYTES = 16 << 20,
    /* With more unsent, the stream's watchers count as behind. */
    API_WATCH_QUEUE_BYTES = 1 << 20,
    API_WATCH_DRAINED_BYTES = 256 << 10,
    /* Watch responses to requests of a client that does not read them, at which
     * its requests are not read either. */
    API_WATCH_UNREAD_MAX = 65536,
    API_KEEPALIVE_UNREAD_BYTES = 1 << 20,
    /* Unanswered requests of one stream at which the client is stopped; it
     * continues at half of them. */
    API_KEEPALIVE_QUEUE_MAX = 4096,
    /* Requests of one stream that a follower forwards at a time. */
    API_KEEPALIVE_FORWARDS_MAX = 64,
    /* While a tenant has more unanswered renewals, each of its streams is
     * stopped at two. */
    API_KEEPALIVE_TENANT_MAX = 65536,
    API_SNAPSHOT_CHUNK = 32 << 10,
    API_SNAPSHOT_BATCH = 8, /* chunks prepared at a time */
    API_LEADERLESS_ELECTIONS = 3,
    /* The compaction of footprint.c keeps as much history as Kubernetes does.
     */
    API_HISTORY_KEPT_MS = 5 * 60 * 1000,
};

/* An expired lease whose revocation is proposed. */
struct api_revoke {
    struct replica_proposal proposal;
    struct api *api;
    bool busy;
    int64_t lease;
    uint64_t work;
    struct apply_out out; /* deleted keys, for the hooks */
};

/* The entry proposed for a client, if a hook keeps its RPC; hooks.c. */
struct api_entry {
    /* Holds a reference; NULL: it is not kept. */
    struct bytes *data;
    uint32_t field;
    struct slice message; /* in `data` */
};

enum {
    API_HOOK_KINDS = sizeof(struct api_hooks) / sizeof(void (*)(void)),
    API_HOOKED_MAX = 8, /* features with one kind of hook */
};

struct api_hooked {
    const struct api_hooks *hooks; /* NULL ends a list */
    void *state;
};

/* Each kind of hook has its own list, so that one without users costs a single
 * comparison. */
#define API_HOOKED(a, hook) \
    (a)->hooked[offsetof(struct api_hooks, hook) / sizeof(void (*)(void))]
#define API_HAS_HOOK(a, hook) (API_HOOKED(a, hook)->hooks != NULL)
#define API_EACH_HOOKED(h, a, hook) \
    for (const struct api_hooked *h = API_HOOKED(a, hook); h->hooks; h++)
#define API_CALL_HOOKS(a, hook, ...)                           \
    do {                                                       \
        API_EACH_HOOKED(hooked_, a, hook) {                    \
            hooked_->hooks->hook(hooked_->state, __VA_ARGS__); \
        }                                                      \
    } while (0)

/* Holds the leases that the entries up to `searched_index` will change; see
 * unapplied.c. */
struct api_unapplied {
    struct idmap leases;
    uint64_t searched_index;
    /* The search restarts once this entry is applied. It is 0 before a search.
     */
    uint64_t restart_index;
};

/* Measures how long committed entries wait to be applied; see expire.c. */
struct api_grace {
    uint64_t index, index_ms; /* `index` was committed by `index_ms`. */
    uint64_t applied_ms; /* All entries committed by this time are applied. */
    uint64_t period_ms, tick_ms; /* `period_ms` was set at `tick_ms`. */
};

struct api {
    struct api_config config;
    struct mvcc *const *mvcc;
    struct kvdb *const *db;
    bool has_joined;       /* see api_set_joined() */
    bool requires_auth;    /* see api_require_auth() */
    bool ignores_reserved; /* api_reserved_tick() has nothing to report */
    uint64_t tick_ms;      /* time of the last tick */
    /* Encoded cluster_id and member_id, the start of each response header. */
    uint8_t ids[2 * (1 + VARINT_SIZE_MAX)];
    size_t ids_size;
    struct list streams;
    struct list waits;
    struct list calls;    /* unary calls in progress, oldest first */
    struct list detached; /* proposals without a waiting call */
    /* The jobs of api_run_in_slices(). Streams that wait to pass watchers to an
     * I/O thread are in `offloads`: there may be thousands, and writes must not
     * wait for them. */
    struct fair_queue slices, offloads;
    struct timer *room;  /* calls api_later() when reads wait for room */
    struct buf scratch;  /* body of the current response */
    struct timer *later; /* fires api_later_fire() */
    bool later_armed;
    /* While `reads` are paced, their next slice runs at this time. */
    uint64_t next_slice_ms;
    struct api_revoke revokes[API_REVOKES_MAX];
    struct idmap expiries; /* expired leases that wait for a turn, by id */
    uint32_t revoke_budget;
    uint64_t revoke_refill_ms;
    struct replica_proposal nospace; /* proposal of the NOSPACE alarm */
    bool nospace_busy;
    /* A write was admitted, but no longer fitted when it was applied. */
    bool has_exceeded_quota;
    uint64_t file_bytes; /* the store's size at the last tick */
    uint64_t growing_until_ms;
    struct replica_proposal checkpoint;
    bool checkpoint_busy;
    uint64_t checkpoint_next_ms;
    struct list resets; /* of checkpoints; renewals wait for them */
    struct idmap resets_by_lease;
    struct api_unapplied unapplied;
    struct api_grace grace;
    struct api_compactor compactor;
    struct replica_proposal compaction;
    struct apply_out compaction_out;
    bool compaction_busy;
    /* These three have the same order. */
    struct grpc_method methods[API_RPCS_MAX];
    const struct api_rpc *rpcs[API_RPCS_MAX];
    void *rpc_states[API_RPCS_MAX];
    uint32_t method_count;
    /* api_auth_revision() at the last check of the streams. */
    uint64_t auth_revision;
    struct api_hooked hooked[API_HOOK_KINDS][API_HOOKED_MAX + 1];
    uint64_t kept_rpcs; /* a bit for each index; see api_hooks.keeps */
    bool keeps_expiries;
    enum api_pressure pressure;
    int failure; /* API_* or ERR_* of the call being ended; 0: none */
    uint64_t refused_count; /* calls ended with API_TOO_MANY_REQUESTS */
    /* The call whose time this thread measures now, and since when; NULL:
     * none. */
    struct api_meter *metered;
    uint64_t metered_ns;
    /* Index and data of the entry whose proposal is being responded to. */
    uint64_t applying;
    struct slice applied_entry;
    struct api_tenants tenants;
    struct api_writes writes;
    struct api_passes passes;
    struct fair_queue queues[QUEUE_INPUT];
    uint32_t slot_counts[QUEUE_INPUT];
    struct waiter counting; /* the job of api_space_count() */
    bool is_count_long;     /* the count needs more than one slice */
};

enum api_waiting { API_IDLE, API_PROPOSED, API_READING };

/*
 * A unary call that waits for a proposal, a read index or a condition, in the
 * call's memory. An RPC with more state has a struct of its own, which begins
 * with this one.
 */
struct api_call {
    struct api *api;
    struct grpc_call *call;
    struct list link;
    uint64_t began_ms;
    enum api_waiting waiting;
    /* proceed() is also called when apply returned an error. */
    bool handles_apply_errors;
    struct replica_proposal proposal;
    /* See api_call_propose_in_turn() and api_read_poll_renewal(). */
    struct waiter deferral;
    struct replica_read read;
    struct apply_out out;
    uint32_t proposed_bytes;
    struct api_reserved reserved;
    struct api_queued_write *queued; /* NULL: the call is not queued */
    struct api_queued_write *kept;   /* a copy of a waiting write */
    struct api_entry entry;          /* the last proposed entry */
    /* For api_explain_slow(): when the call proposed or requested a read index,
     * when it got the result, and the index of its entry. 0: not yet. */
    uint64_t requested_ms, ready_ms;
    uint64_t index;
    bool is_read;
    struct waiter wait;
    /* Called after the proposal was applied without an error, or when the read
     * index is confirmed. */
    void (*proceed)(struct api_call *c);
    /* Replaces api_fail(); may be NULL. */
    void (*failed)(struct api_call *c, int err);
    bool (*poll)(struct api_call *c);       /* see api_call_poll() */
    void (*with_peers)(struct api_call *c); /* see api_call_take_peers() */
    /* Releases what the RPC holds outside the call's memory; may be NULL. */
    void (*release)(struct api_call *c);
};

/* Context of every stream, made by the interceptor. */
struct api_stream {
    struct list link;
    struct api *api;
    struct grpc_call *call;
    bool has_leader; /* end the stream without a leader */
    /* Watch: responses sent since the queue exceeded its limit. */
    uint32_t blocked_count;
    struct api_history *history; /* Watch: see history.c; NULL until needed */
    void *state;                 /* private to the service */
    /* Only for streams that return keys: their user, and a function that ends
     * the stream or its watches if that user may no longer read the keys. */
    struct slice user;
    void (*recheck_user)(struct api_stream *s);
    struct api_tenant_stream counted; /* Watch */
};

static inline const struct api_rpc *api_rpc_of(const struct api *a,
                                               const struct grpc_call *call)
{
    return a->rpcs[grpc_call_method(call) - a->methods];
}

/* The loop's cached time. Without a loop, in tests, the time of the last
 * tick. */
static inline uint64_t api_now_ms(const struct api *a)
{
    return a->config.loop ? loop_now_ms(a->config.loop) : a->tick_ms;
}
/* The same, read from the clock at each call. */
static inline uint64_t api_clock_ms(const struct api *a)
{
    return a->config.loop ? loop_clock_ms(a->config.loop) : a->tick_ms;
}

/* ---- api.c ---- */
void api_poll_waits(struct api *a);

/* Whether a read can be served without a read index. */
static inline bool api_can_read_locally(const struct api *a,
                                        bool is_serializable)
{
    return is_serializable && a->has_joined;
}

/* ---- call.c ---- */
struct api_call *api_call_new(struct grpc_call *call);
/* The same for a struct that begins with an api_call; the rest is zeroed. */
void *api_call_new_sized(struct grpc_call *call, size_t size);
/* NULL: the method has made none. */
struct api_call *api_call_of(const struct grpc_call *call);
void api_propose(struct api_call *c, uint32_t field, struct slice message,
                 void (*proceed)(struct api_call *c));
void api_call_fail(struct api_call *c, int err);
void api_wait_for(struct api *a, struct waiter *w,
                  bool (*poll)(struct waiter *w));
/* Sends the response header and `body`, then status OK. */
void api_respond(struct api *a, struct grpc_call *call, int64_t revision,
                 struct slice body);
void api_respond_body(struct api *a, struct grpc_call *call, int64_t revision,
                      struct buf *body);
/* Sends the response that apply has encoded in c->out. */
void api_respond_applied(struct api_call *c);
/* Encodes field 1, the response header; returns its size. */
size_t api_header(const struct api *a, int64_t revision,
                  uint8_t to[API_HEADER_BYTES_MAX]);
void api_header_pb(const struct api *a, int64_t revision,
                   Pb__ResponseHeader *ret_header);
/* Proposes an entry of the member itself. `done` as in replica_proposal; p->out
 * receives the result of apply, NULL: not needed. */
int api_propose_own(struct api *a, struct replica_proposal *p, uint32_t field,
                    struct slice message,
                    void (*done)(struct replica_proposal *p, int err));
/* The same for an entry that only the leader may propose: ERR_NOT_LEADER if
 * this member has lost leadership; the entry is never forwarded to the new
 * leader. */
int api_propose_leading(struct api *a, struct replica_proposal *p,
                        uint32_t field, struct slice message,
                        void (*done)(struct replica_proposal *p, int err));
/* Like api_propose_own(), but the result is not reported. `call`: the client's
 * call that caused the entry, for the hooks; NULL: none. */
void api_propose_detached(struct api *a, const struct grpc_call *call,
                          uint32_t field, struct slice message);
void api_propose_detached_stop(struct api *a);
bool api_is_leader(const struct api *a);

/* ---- reserved.c ---- */
void api_reserved_tick(struct api *a);
/* ERR_DENIED: a request that is to become this entry changes keys that only
 * root may change. */
int api_check_reserved(struct api *a, const struct auth_caller *who,
                       uint32_t field, struct slice message);

/* ---- hooks.c ---- */
/* Keeps the message of the call if a hook needs it at its end. */
void api_keep_request(const struct api *a, struct grpc_call *call);
/* Call before `data` is proposed, which begins with the message. Holds a
 * reference until api_entry_release(). */
void api_entry_keep(const struct api *a, const struct grpc_call *call,
                    struct api_entry *entry, uint32_t field,
                    size_t message_size, struct bytes *data,
                    struct apply_out *out);
void api_entry_release(struct api_entry *entry);

/* ---- cost.c ---- */
/* Measure the time that this thread works for a call with a meter. Nested work
 * counts as part of the outer one; pass the result of begin to end. */
bool api_work_begin(struct api *a, struct grpc_call *call);
void api_work_end(struct api *a, bool has_begun);

/* ---- who.c ---- */
/* Checks authentication before the method runs. ERR_AGAIN: hold the call with
 * api_hold() until this member has applied the entry that made its token. */
int api_admit(struct api *a, const struct grpc_call *call);
void api_hold(struct api *a, struct grpc_call *call);
/* Ends a call with an error of api_admit(). */
void api_refuse(struct api *a, struct grpc_call *call, int err);
/* The client's auth token; no data without one. */
struct slice api_token(const struct grpc_call *call);
/* `user`: the authenticated one; empty: no login was needed. */
struct api_identity api_identity_as(const struct api *a,
                                    const struct grpc_call *call,
                                    struct slice user);
/* The identity for entries that the member itself proposes. */
struct auth_caller api_root_caller(const struct api *a);
/* Whether the client may access [key, end). Errors of api_get_caller() and
 * auth_check_keys(). */
int api_authorize_keys(struct api *a, const struct grpc_call *call,
                       enum auth_right right, struct slice key,
                       struct slice end);
int api_authorize_admin(struct api *a, const struct grpc_call *call);
int api_authorize_lease(struct api *a, const struct grpc_call *call,
                        int64_t lease, enum auth_right right);
/* Auth revision, which changes with any user's permissions; 0: auth is off. A
 * long read compares it at its end. */
uint64_t api_auth_revision(const struct api *a);

/* ---- check.c, overlap.c: API_* or 0 ---- */
int api_check_range(const struct proto_range *r);
int api_check_put(const struct proto_put *p);
int api_check_delete(const struct proto_delete *d);
int api_check_txn(const Pb__TxnRequest *txn, uint32_t ops_max);
int api_check_overlap(Pb__RequestOp **ops, size_t count);

/* ---- alarm.c ---- */
enum {
    API_ALARM_SIZE_MAX = 3 * (1 + VARINT_SIZE_MAX),
};
bool api_alarm_is_raised(const struct api *a, uint64_t member, int32_t type);
/* Encodes the AlarmRequest that raises an alarm; `to` holds
 * API_ALARM_SIZE_MAX. */
struct slice api_alarm_encode(uint64_t member, int32_t type, uint8_t *to);

/* ---- history.c ---- */
/* Schedules old events for the stream's watchers that are behind. */
void api_catch_up(struct api_stream *s);
void api_history_end(struct api_stream *s);

/* ---- watch.c ---- */
/* Whether a watcher may keep a key of this size. API_WATCH_KEYS_TOO_LARGE,
 * API_NO_MEMORY. */
int api_watch_check_size(const struct api *a, size_t size);
enum { API_WATCH_HEAD_BYTES_MAX = 256 }; /* fits the longest cancel_reason */
/* Encodes the fields between header and events. */
uint8_t *api_watch_head(uint8_t *to, const struct watch_response *r);
void api_watch_drained(struct grpc_call *call);
/* False: the client has to read first, and `drained` is called when it has. */
static inline bool
api_stream_takes_events(struct api_stream *s,
                        void (*drained)(struct grpc_call *call))
{
    bool has_room = memory_pressure(s->api->config.budget) == PRESSURE_NONE;
    if (grpc_call_queued(s->call) <=
        (has_room ? API_WATCH_QUEUE_BYTES : ADMIT_TINY_BYTES)) {
        return true;
    }
    grpc_call_on_drain(s->call,
                       has_room ? API_WATCH_DRAINED_BYTES : ADMIT_TINY_BYTES,
                       drained);
    return false;
}

/* ---- quota.c ---- */
/* api_store_bytes(), which is also passed to apply. */
uint64_t api_measure_store(struct api *a);
/* 0, or API_NO_SPACE, which may also raise the NOSPACE alarm. */
int api_check_quota(struct api *a, uint64_t cost);
/* Measures the store, and raises the alarm for has_exceeded_quota. */
void api_quota_tick(struct api *a);

/* ---- cluster.c ---- */
/* The members as protobuf messages, in the arena. */
Pb__Member **api_members(struct api *a, struct arena *arena);

/* ---- member.c ---- */
/* member_change_check_strict() if strict_reconfig is set, otherwise 0. */
int api_check_strict(struct api *a, const struct member_change *change);
/* Encodes and proposes the change. The caller sets p->out and p->done. */
void api_propose_change(struct api *a, const struct member_change *change,
                        struct replica_proposal *p);
/* The id of a member added now: a hash of its URLs and the time. */
uint64_t api_new_member_id(const struct member *m);

/* ---- expire.c ---- */
void api_expire_adjust_grace(struct api *a);
/* Call after a step that may have blocked the loop, with the work it has done.
 */
void api_expire_excuse_step(struct api *a, uint64_t work);
void api_expire_leases(struct api *a);
void api_expire_stop(struct api *a);

/* ---- checkpoint.c ---- */
void api_checkpoint_leases(struct api *a);
void api_checkpoint_stop(struct api *a);

/* ---- unapplied.c ---- */
/* Frees the set of leases if it is outdated. */
void api_unapplied_trim(struct api *a);
void api_unapplied_forget(struct api *a);

/* ---- autocompact.c ---- */
void api_auto_compact(struct api *a);
void api_auto_compact_stop(struct api *a);

/* ---- methods ---- */
void api_kv_range(struct grpc_call *call, struct slice message);
void api_kv_range_stream(struct grpc_call *call, struct slice message);
void api_kv_range_stream_end(struct grpc_call *call);
void api_kv_put(struct grpc_call *call, struct slice message);
void api_kv_delete_range(struct grpc_call *call, struct slice message);
void api_kv_txn(struct grpc_call *call, struct slice message);
void api_kv_compact(struct grpc_call *call, struct slice message);
void api_watch(struct grpc_call *call, struct slice message);
void api_watch_end(struct grpc_call *call);
void api_lease_grant(struct grpc_call *call, struct slice message);
void api_lease_revoke(struct grpc_call *call, struct slice message);
void api_lease_time_to_live(struct grpc_call *call, struct slice message);
void api_lease_leases(struct grpc_call *call, struct slice message);
void api_keepalive(struct grpc_call *call, struct slice message);
void api_keepalive_half_close(struct grpc_call *call);
void api_keepalive_end(struct grpc_call *call);
void api_member_list(struct grpc_call *call, struct slice message);
void api_member_add(struct grpc_call *call, struct slice message);
void api_member_remove(struct grpc_call *call, struct slice message);
void api_member_update(struct grpc_call *call, struct slice message);
void api_member_promote(struct grpc_call *call, struct slice message);
void api_status_rpc(struct grpc_call *call, struct slice message);
void api_alarm_rpc(struct grpc_call *call, struct slice message);
void api_hash_kv(struct grpc_call *call, struct slice message);
void api_hash(struct grpc_call *call, struct slice message);
void api_defragment(struct grpc_call *call, struct slice message);
void api_downgrade(struct grpc_call *call, struct slice message);
void api_move_leader(struct grpc_call *call, struct slice message);
void api_snapshot(struct grpc_call *call, struct slice message);
void api_snapshot_end(struct grpc_call *call);
void api_auth_enable(struct grpc_call *call, struct slice message);
void api_auth_disable(struct grpc_call *call, struct slice message);
void api_auth_status(struct grpc_call *call, struct slice message);
void api_auth_authenticate(struct grpc_call *call, struct slice message);
void api_auth_user_add(struct grpc_call *call, struct slice message);
void api_auth_user_get(struct grpc_call *call, struct slice message);
void api_auth_user_list(struct grpc_call *call, struct slice message);
void api_auth_user_delete(struct grpc_call *call, struct slice message);
void api_auth_change_password(struct grpc_call *call, struct slice message);
void api_auth_grant_role(struct grpc_call *call, struct slice message);
void api_auth_revoke_role(struct grpc_call *call, struct slice message);
void api_auth_role_add(struct grpc_call *call, struct slice message);
void api_auth_role_get(struct grpc_call *call, struct slice message);
void api_auth_role_list(struct grpc_call *call, struct slice message);
void api_auth_role_delete(struct grpc_call *call, struct slice message);
void api_auth_grant_permission(struct grpc_call *call, struct slice message);
void api_auth_revoke_permission(struct grpc_call *call, struct slice message);
void api_lock(struct grpc_call *call, struct slice message);
void api_unlock(struct grpc_call *call, struct slice message);
void api_campaign(struct grpc_call *call, struct slice message);
void api_proclaim(struct grpc_call *call, struct slice message);
void api_resign(struct grpc_call *call, struct slice message);
void api_leader(struct grpc_call *call, struct slice message);
void api_session_end(struct grpc_call *call);
void api_observe(struct grpc_call *call, struct slice message);
void api_observe_end(struct grpc_call *call);
void api_health_check(struct grpc_call *call, struct slice message);
void api_health_watch(struct grpc_call *call, struct slice message);
void api_health_list(struct grpc_call *call, struct slice message);
void api_limits_set(struct grpc_call *call, struct slice message);
void api_limits_list(struct grpc_call *call, struct slice message);
void api_node_connections(struct grpc_call *call, struct slice message);
void api_node_log_level(struct grpc_call *call, struct slice message);

/* ---- users.c ---- */
void api_users_list(struct grpc_call *call, struct slice message);

/* ---- intercept.c ---- */
/* For on_end of streams without state of their own. */
void api_stream_end(struct grpc_call *call);

/* ---- rights.c ---- */
/* Stores the name of the stream's user. */
void api_stream_set_user(struct api_stream *s);
/* auth_check_keys() for the stream's user with current permissions. */
int api_stream_authorize(struct api_stream *s, struct slice key,
                         struct slice end);

#endif
