/* What all parts of the API share: callers, errors, responses and hooks. */
#ifndef API_CORE_INTERNAL_H
#define API_CORE_INTERNAL_H

#include "api/api.h"
#include "base/admission/fair_queue.h"
#include "base/admission/memory.h"
#include "base/err.h"

enum {
    API_HEADER_BYTES_MAX = 48,
    /* Keys of a revoked lease, for the hooks. */
    API_LOST_KEYS_BYTES = 64 << 10,
    API_SMALL_BODY = 4096, /* larger responses are shared, not copied */
    /* A larger buffer is handed over to the call. */
    API_SCRATCH_KEEP = 256 << 10,
    /* Refcount header, see api_body_begin(). */
    API_BODY_ROOM = sizeof(struct bytes),
};

typedef void api_method(struct grpc_call *call, struct slice message);

/* The results of api_rpc_index() for etcd's RPCs, such as RPC_KV_Put. */
#define API_RPC_INDEX(service, rpc, ...) RPC_##service##_##rpc,
enum { RPCS(API_RPC_INDEX) };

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

struct api {
    struct api_config config;
    struct mvcc *const *mvcc;
    struct kvdb *const *db;
    const struct auth *auth;
    struct limits *limits;
    struct quota_book *book;
    bool has_joined;    /* see api_set_joined() */
    bool has_caught_up; /* see api_set_caught_up() */
    uint64_t tick_ms;   /* time of the last tick */
    /* Encoded cluster_id and member_id, the start of each response header. */
    uint8_t ids[2 * (1 + VARINT_SIZE_MAX)];
    size_t ids_size;
    struct buf scratch;           /* body of the current response */
    struct list waits;            /* see api_wait_for() */
    struct timer *schedule_timer; /* calls api_run_scheduler() */
    bool is_scheduled;
    /* These three have the same order. */
    struct grpc_method methods[API_RPCS_MAX];
    const struct api_rpc *rpcs[API_RPCS_MAX];
    void *rpc_states[API_RPCS_MAX];
    uint32_t method_count;
    struct api_hooked hooked[API_HOOK_KINDS][API_HOOKED_MAX + 1];
    bool keeps_rpc[API_RPCS_MAX]; /* see api_hooks.keeps */
    bool keeps_any_rpc, keeps_expiries;
    int failure; /* API_* or ERR_* of the call being ended; 0: none */
    uint64_t refused_count; /* calls ended with API_TOO_MANY_REQUESTS */
    struct buf refusal;     /* the text of the last API_OVER_LIMIT */
    enum api_limit_kind last_refusal_kind;
    uint64_t refused_counts[API_LIMIT_KINDS];
    /* The call whose time the loop measures now, and since when; NULL: none. */
    struct api_meter *metered;
    uint64_t metered_ns;

    /* The state of the later parts, which their headers define. */
    struct api_tenants *tenants;
    struct api_writes *writes;
    struct api_passes *passes;
    struct api_scheduler *scheduler;
    struct api_calls *calls;
    struct api_quotas *quotas;
    struct api_leases *leases;
    struct api_maintenance *maintenance;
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

bool api_is_standby(const struct api *a);

/* Whether authentication may have been enabled while this member was down. A
 * standby, and a member of a separate cluster, may never catch up, and the
 * operator needs their data. */
static inline bool api_may_miss_auth(const struct api *a)
{
    const struct api_callbacks *c = &a->config.callbacks;
    return !a->has_caught_up && !auth_is_on(apply_auth(a->config.apply)) &&
           !api_is_standby(a) && !(c->is_separate && c->is_separate(c->ctx));
}

/* Whether a call that has to wait for api_may_miss_auth() to end would wait in
 * vain. It then fails with API_NOT_JOINED, so that the client tries another
 * member. */
static inline bool api_cannot_catch_up(const struct api *a)
{
    return a->has_joined && api_may_miss_auth(a) &&
           !replica_has_leader(a->config.replica);
}

/* Whether keys can be read without a read index. */
static inline bool api_can_read_locally(const struct api *a,
                                        bool is_serializable)
{
    return is_serializable && a->has_joined && !api_may_miss_auth(a);
}

/* ---- authorize.c ---- */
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
int api_wait_for_token(struct api *a, const struct grpc_call *call);

/* ---- hooks.c ---- */
/* Keeps the message of the call if a hook needs it at its end. */
void api_keep_request(const struct api *a, struct grpc_call *call);
/* Call before `data` is proposed, which begins with the message. Holds a
 * reference until api_entry_release(). */
void api_entry_keep(const struct api *a, const struct grpc_call *call,
                    struct api_entry *entry, uint32_t field,
                    size_t message_size, struct bytes *data,
                    struct apply_out *out);
void api_entry_set(struct api_entry *entry, uint32_t field, size_t message_size,
                   struct bytes *data);
void api_entry_release(struct api_entry *entry);

/* ---- meter.c ---- */
/* Measure the time that this thread works for a call with a meter. Nested work
 * counts as part of the outer one; pass the result of begin to end. */
bool api_meter_begin(struct api *a, struct grpc_call *call);
void api_meter_end(struct api *a, bool has_begun);

/* ---- response.c ---- */
/* Sends the response header and `body`, then status OK. */
void api_respond(struct api *a, struct grpc_call *call, int64_t revision,
                 struct slice body);
void api_respond_body(struct api *a, struct grpc_call *call, int64_t revision,
                      struct buf *body);
/* Encodes field 1, the response header; returns its size. */
size_t api_header(const struct api *a, int64_t revision,
                  uint8_t to[API_HEADER_BYTES_MAX]);
void api_header_pb(const struct api *a, int64_t revision,
                   Pb__ResponseHeader *ret_header);
/* Starts a response in `body`. The first API_BODY_ROOM bytes become the header
 * of a struct bytes, so that api_body_detach() need not copy. */
void api_body_begin(struct buf *body);
/* Makes such a response of a buffer's contents, without a second copy. */
void api_body_adopt(struct buf *body);
struct bytes *api_body_detach(struct buf *body);
/* The limit of a response that is made in one buffer, and then copied.
 * `promised` bytes have been set aside for it. */
size_t api_body_bytes_max(const struct memory_budget *budget,
                          uint64_t promised);
void api_encode_ids(struct api *a);

/* ---- rpc.c ---- */
bool api_is_leader(const struct api *a);
/* Whether this is a standby that is too far behind to rely on the voters. */
bool api_is_cut_off(const struct api *a);

/* ---- status.c ---- */
/* Counts a rejection, and returns the buffer for its text. */
struct buf *api_tenant_refusal(struct api *a, enum api_limit_kind kind);
/* Appends a quoted prefix or name, shortened if it is long. */
void api_tenant_quote(struct buf *out, struct slice name);
/* Explains that a tenant has reached a limit, and returns API_OVER_LIMIT. */
int api_tenant_refuse(struct api *a, enum api_limit_kind kind,
                      struct slice name, int64_t limit);

/* ---- wait.c ---- */
void api_poll_waits(struct api *a);
/* Calls `poll` at each tick and after entries are applied, until it returns
 * true. */
void api_wait_for(struct api *a, struct waiter *w,
                  bool (*poll)(struct waiter *w));
/* Runs the scheduler after this pass of the loop. */
void api_schedule(struct api *a);

#endif
