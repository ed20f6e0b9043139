/*
 * What code outside of this module needs to add RPCs, and to observe or delay
 * the calls of clients. Loop thread only.
 */
#ifndef API_CALL_H
#define API_CALL_H

#include <stdatomic.h>

#include "apply/apply.h"
#include "auth/auth.h"
#include "grpc/grpc.h"
#include "limit/limit.h"
#include "proto/proto.h"
#include "status.h"
#include "watch/watch.h"

struct api;
struct api_call;

/* With users, only root may change the keys with this prefix. */
#define API_RESERVED_PREFIX "cofre/hooks/"
/* Declares that a feature acts on these keys. Without this call the member
 * warns that they have no effect. */
void api_use_reserved_keys(struct api *a);

/* This metadata marks a Range that finds the lease of a key in order to renew
 * it. Such a call must not wait behind its tenant's other reads, and its
 * response may have only the key's mod_revision and lease. */
#define API_RENEWAL_KEY "cofre-renewal"
/* This metadata asks a RangeStream for the names in a directory; see
 * `is_listing` in struct apply_range_job. */
#define API_LISTING_KEY "cofre-listing"

/* ---- RPCs ---- */

enum { API_RPCS_MAX = 72 };

/* A row of a table such as that of proto/rpcs.h. */
struct api_rpc {
    const char *name; /* "KV/Put"; NULL ends a table */
    struct grpc_method method;
    enum {
        RPC_NEEDS_NOTHING,
        RPC_NEEDS_KEYS,  /* the method checks the permissions on its keys */
        RPC_NEEDS_ENTRY, /* auth_apply() decides when the entry is applied */
        RPC_NEEDS_USER,  /* any authenticated user */
        RPC_NEEDS_ADMIN, /* a user with the role root */
    } needs;
    enum {
        RPC_READS,
        RPC_WRITES, /* it proposes entries */
        RPC_ACTS,   /* it has an effect, but no entry of its own */
    } does;
    bool is_for_learners;
    bool has_api_call;     /* The context of its calls is a struct api_call. */
    const char *json_path; /* "/v3/kv/put"; NULL: none, and no types */
    const ProtobufCMessageDescriptor *request, *response;
};

/* Makes a struct api_rpc from a row. In its column `node`, a feature writes
 * UNARY(function), or EVERYWHERE(function) if learners serve the RPC too. */
#define API_RPC(service, rpc, kind_, needs_, does_, json, node, ...) \
    {.name = #service "/" #rpc,                                      \
     .method.path = RPC_PATH(service, rpc),                          \
     .method.kind = GRPC_##kind_,                                    \
     .needs = RPC_NEEDS_##needs_,                                    \
     .does = RPC_##does_,                                            \
     API_RPC_##json,                                                 \
     API_RPC_##node},
#define API_RPC_NO_PATH .json_path = NULL
#define API_RPC_PATH(path, prefix, name)                \
    .json_path = "/v3/" path,                           \
    .request = &prefix##__##name##_request__descriptor, \
    .response = &prefix##__##name##_response__descriptor
#define API_RPC_UNARY(function)                                   \
    .method.on_message = function, .method.on_end = api_call_end, \
    .has_api_call = true
#define API_RPC_EVERYWHERE(function) \
    API_RPC_UNARY(function), .is_for_learners = true

static inline struct api *api_of(const struct grpc_call *call)
{
    return grpc_call_user(call);
}

/* The RPC with this index; NULL: there are fewer. */
const struct api_rpc *api_rpc_at(const struct api *a, uint32_t index);
uint32_t api_rpc_index(const struct grpc_call *call);
/* The state of the feature that has added the call's RPC. */
void *api_rpc_state(const struct grpc_call *call);

/* ---- unary calls that wait ---- */

/* Begins such a call, with `bytes` of zeroed memory for its method. None of the
 * callbacks below runs after the call has ended. */
struct api_call *api_call_new_with(struct grpc_call *call, size_t bytes);
void *api_call_data(struct api_call *c);
/* For on_end of unary methods. */
void api_call_end(struct grpc_call *call);
/* Calls `proceed` now, or when it is the call's turn to read. */
void api_call_take_turn(struct api_call *c,
                        void (*proceed)(struct api_call *c));
/* The same after a read index, which makes the read linearizable. */
void api_read(struct api_call *c, void (*proceed)(struct api_call *c));
/* True: this pass of the loop has no time left, and `proceed` is called in a
 * later one. */
bool api_call_pause(struct api_call *c, void (*proceed)(struct api_call *c));
/* Whether the call may make a response of this size now, which counts as work.
 * If not, `retry` is called when there is memory for it, or the call has failed
 * because of its tenant's other calls. */
bool api_call_reserve_response(struct api_call *c, uint64_t bytes,
                               void (*retry)(struct api_call *c));
/* Calls `poll` now and at each tick, until it returns true. */
void api_call_poll(struct api_call *c, bool (*poll)(struct api_call *c));
/* Calls `proceed` when the call may send a request to every other member. It
 * must then call api_release_peers(), even if the call has ended. */
void api_call_take_peers(struct api_call *c,
                         void (*proceed)(struct api_call *c));
void api_release_peers(struct grpc_call *call);
/* Charges the tenant for memory that the call keeps. API_OVER_LIMIT. */
int api_charge(struct grpc_call *call, uint64_t bytes);
/* A response header with the current revision, in the call's memory. */
Pb__ResponseHeader *api_new_header(struct grpc_call *call);
/* grpc_call_resume() for a call that was held before its method ran. It fails
 * if the calls that were decoded since have used up its tenant's memory. */
void api_resume(struct grpc_call *call);
/* grpc_reply() for a message that was built in the call's memory, which is
 * charged until the client has read it. */
void api_reply(struct grpc_call *call, const ProtobufCMessage *message);

/* ---- callers ---- */

/* The authenticated user; the name is borrowed until the next entry is applied.
 * ERR_BAD_TOKEN, ERR_AGAIN. */
int api_get_caller(struct api *a, const struct grpc_call *call,
                   struct auth_caller *ret_who);
/* ERR_OLD_RIGHTS: the token was issued at another auth revision, possibly one
 * that this member has not reached yet. */
int api_check_auth_revision(const struct api *a, const struct auth_caller *who);
/* Whether the client may read [key, end). Errors of the two functions above,
 * and of auth_check_keys(). */
int api_authorize_read(struct api *a, const struct grpc_call *call,
                       struct slice key, struct slice end);
/* The user of an HTTP request's token, borrowed until the next entry is
 * applied. Empty: there is none, or auth is off. */
struct slice api_user_of_token(struct api *a, const char *token);

enum api_proof {
    API_PROOF_NONE,
    API_PROOF_TOKEN,
    API_PROOF_CERTIFICATE,
    API_PROOF_PASSWORD,
};

struct api_identity {
    struct slice user;    /* while auth is off, the name in a certificate */
    struct slice address; /* empty: the connection is closed */
    enum api_proof proof;
};
struct api_identity api_identity_of(const struct grpc_call *call);

/* A tenant is a user or, for a call without one, an IP address. */
struct api_tenant_name {
    struct slice name;
    bool is_user;
};
/* The name is borrowed until the next tick. */
struct api_tenant_name api_tenant_name_of(const struct grpc_call *call);
/* The tenant's limits with the defaults filled in; 0: none. */
struct limit_numbers api_tenant_limits(const struct api *a, struct slice name,
                                       bool is_user);

/* ---- requests, and what they cost ---- */

struct api_keys {
    struct slice key; /* no data: the request names no key */
    struct slice end; /* empty: a single key */
};
/* The keys of a request of the KV service, or of a Txn's first operation. */
struct api_keys api_request_keys(const struct grpc_call *call,
                                 struct slice message);
/* The request of a call that is ending; no data if it is no longer known. */
struct slice api_request_of(const struct grpc_call *call);
/* The message of the last entry that a unary call has proposed, if api_hooks
 * `keeps` its RPC, and its ENTRY_* field. No data: there is none. */
struct slice api_entry_of(const struct grpc_call *call, uint32_t *ret_field);

/* Measures the time that threads work for a call, once it is set with
 * grpc_call_set_meter(). */
struct api_meter {
    struct api_keys keys; /* in the call's memory */
    uint64_t busy_ns;     /* on the loop */
    atomic_uint_least64_t io_thread_ns;
    atomic_uint_least64_t answered_ms; /* when the response was complete */
};

static inline uint64_t api_meter_ns(const struct api_meter *m)
{
    return m->busy_ns +
           atomic_load_explicit(&m->io_thread_ns, memory_order_relaxed);
}

/* The measured cost of `requests` requests like one call. */
struct api_cost {
    bool is_range;
    uint64_t requests, busy_ns, bytes_out;
};
/* Passes it to the hooks `cost`. */
void api_report_cost(const struct grpc_call *call, const struct api_cost *cost);

/* What a call has waited for. */
struct api_slow {
    struct slice client; /* a user or an address */
    struct slice key;
    uint32_t kind; /* the index of the RPC */
    uint64_t ended_ms, took_ms;
    /* The phases of took_ms: */
    uint64_t queue_ms;    /* waiting to be handled, and for a leader */
    uint64_t log_ms;      /* sync of the write-ahead log */
    uint64_t majority_ms; /* waiting for a majority */
    uint64_t apply_ms;    /* applying earlier entries and its own */
    uint64_t store_ms;    /* reading the store */
    uint64_t client_ms;   /* until the client had read the response */
};
/* Visits the unary calls in progress, oldest first, until `visit` returns
 * false. */
void api_each_call(struct api *a,
                   bool (*visit)(void *ctx, const struct api_slow *call),
                   void *ctx);
/* `watches` is NULL unless the stream has some. */
void api_each_stream(struct api *a,
                     void (*visit)(void *ctx, const struct grpc_call *call,
                                   struct watch_stream *watches),
                     void *ctx);

/* How busy the busiest thread or the log has been since the last call, from 0
 * to 1. */
double api_busy_part(struct api *a);
enum api_saturation {
    API_RELAXED,
    API_SATURATED, /* freed memory is kept, because returning it stalls calls */
    API_CROWDED,   /* long reads also pause between slices */
};
void api_set_saturation(struct api *a, enum api_saturation saturation);

/* ---- hooks ---- */

/* The name of the change when an expired lease is revoked. */
#define API_LEASE_EXPIRED "Lease/Expired"

/* A change that was made through this member. */
struct api_change {
    const char *name; /* the RPC's name, or API_LEASE_EXPIRED */
    /* Unless is_kept is set, only `address` is valid. */
    struct api_identity who;
    const struct apply_out *out;
    bool is_own;      /* the member has proposed it, not the client */
    bool is_detached; /* no call will report the result */
    bool is_kept;     /* see api_hooks.keeps; the rest is valid only then */
    uint32_t field;   /* ENTRY_*; 0: the message is secret */
    struct slice message;
};

/* The requests of a tenant that a hook has delayed. */
struct api_delays {
    uint32_t waiting_count;
    uint64_t delayed_count;
    bool is_recent;
};

/* Each may be NULL, and gets the state that was passed to api_add_hooks(). */
struct api_hooks {
    /* Asked once for each RPC, and for API_LEASE_EXPIRED: whether `applied` and
     * `ended` need its requests. */
    bool (*keeps)(void *state, const char *name);
    /* After the checks of a new call. It may hold the call. False: it has ended
     * the call. */
    bool (*admit)(void *state, struct grpc_call *call);
    /* Runs in place of each method, and must call api_serve(). Only one feature
     * may have this hook. */
    void (*serve)(void *state, struct grpc_call *call, struct slice message);
    void (*applied)(void *state, const struct api_change *change);
    /* `err`: the API_* or ERR_* with which the call has failed; 0: none. */
    void (*ended)(void *state, struct grpc_call *call, enum grpc_code code,
                  int err);
    /* After each request on a stream of watches; it may hold the stream. If a
     * watch was rejected, it is called before that with the WatchCreateRequest
     * and the error. */
    void (*watch_request)(void *state, struct grpc_call *call,
                          struct slice message, int err);
    /* After each response on a bidirectional stream, with its encoded events.
     */
    void (*stream_response)(void *state, const struct grpc_call *call,
                            size_t bytes, struct slice events,
                            uint32_t event_count);
    /* The client has been granted the lease, or has renewed it. */
    void (*lease_used)(void *state, const struct grpc_call *call,
                       int64_t lease);
    /* A call has taken longer than --warning-unary-request-duration. */
    void (*slow)(void *state, const struct api_slow *call);
    void (*cost)(void *state, const struct grpc_call *call,
                 const struct api_cost *cost);
    /* For cofre.Limits/List. Only the feature that enforces shares has it. */
    void (*get_delays)(void *state, struct api_tenant_name tenant,
                       struct api_delays *ret);
};

/* Before the first call. The hooks must outlive the API. */
void api_add_hooks(struct api *a, const struct api_hooks *hooks, void *state);
/* Runs the call's method, and its meter if it has one. */
void api_serve(struct grpc_call *call, struct slice message);
/* Adds zeroed memory to a call, in which `owner` can keep its state. */
void *api_attach(struct grpc_call *call, const void *owner, size_t bytes);
void *api_attached(struct grpc_call *call, const void *owner); /* NULL: none */

/* ---- work without a client ---- */

/* Proposes an encoded TxnRequest with the permissions of root. The result is
 * not reported, and the entry may be lost. */
void api_propose_txn(struct api *a, struct slice txn);
/* Call when a stream of the watch hub that belongs to another module may have
 * fallen behind: its events are then read from the history. */
void api_resume_watches(struct api *a);

#endif
