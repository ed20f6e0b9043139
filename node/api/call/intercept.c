/*
 * Checks before every method, in this order: the call must not have waited too
 * long; before this member has joined, and on a learner, only some methods are
 * served; the client's version must be UTF-8; a client that requires a leader
 * is rejected without one; with auth on, authorize.c must admit the user;
 * tenant.c and the hooks must admit the call. Streams get their context here,
 * so that the server can end them.
 */
#include "base/err.h"
#include "base/text.h"
#include "internal.h"

/* Unlike on an etcd learner, an operator can log in, and compare the hash with
 * those of the voters. Where a login would have to wait, the error sends the
 * client to another member. Linearizable ranges are rejected in
 * api_kv_range(). */
static bool learner_serves(const struct api *a, const struct grpc_call *call)
{
    const struct api_rpc *rpc = api_rpc_of(a, call);
    switch (api_rpc_index(call)) {
    case RPC_Auth_Authenticate:
        return a->has_joined && replica_hears_leader(a->config.replica);
    case RPC_KV_Range:
    case RPC_Maintenance_HashKV:
    case RPC_Maintenance_Snapshot:
    case RPC_Maintenance_Status:
        return true;
    default:
        return rpc->is_for_learners ||
               strncmp(rpc->method.path, RPC_OF_Node, strlen(RPC_OF_Node)) == 0;
    }
}

/* Txn and Alarm reject the requests that write. A renewal would keep a lock
 * whose holder cannot write. */
static bool standby_serves(const struct grpc_call *call)
{
    uint32_t rpc = api_rpc_index(call);
    return api_rpc_of(api_of(call), call)->does == RPC_WRITES
               ? rpc == RPC_KV_Txn || rpc == RPC_Maintenance_Alarm ||
                     rpc == RPC_Auth_Authenticate
               : rpc != RPC_Lease_LeaseKeepAlive;
}

/* The entry of a membership change has no user, so only the member that gets
 * the call checks the permission. */
static bool changes_members(const struct api_rpc *rpc)
{
    return rpc->does == RPC_ACTS && strncmp(rpc->method.path, RPC_OF_Cluster,
                                            strlen(RPC_OF_Cluster)) == 0;
}

static int api_intercept_learner(const struct api *a,
                                 const struct grpc_call *call)
{
    if (api_is_standby(a)) {
        if (changes_members(api_rpc_of(a, call)) && api_is_cut_off(a)) {
            return API_STANDBY_BEHIND;
        }
        return standby_serves(call) ? 0 : API_STANDBY;
    }
    return learner_serves(a, call) ? 0 : API_LEARNER;
}

/* Before this member has joined, its store may lack what the client has seen on
 * another member. Range and Txn then use a read index (api_can_read_locally())
 * and writes go through the log, but these methods would respond from the
 * store. Clients retry them on another member. */
static bool needs_store(const struct grpc_method *m)
{
    static const char *const paths[] = {
        RPC_PATH(Watch, Watch),        RPC_PATH(Maintenance, Snapshot),
        RPC_PATH(Maintenance, HashKV), RPC_PATH(Maintenance, Hash),
        RPC_PATH(Lease, LeaseLeases),  RPC_PATH(Lock, Lock),
        RPC_PATH(Election, Campaign),  RPC_PATH(Election, Leader),
        RPC_PATH(Election, Observe),
    };
    for (size_t i = 0; i < sizeof paths / sizeof *paths; i++) {
        if (strcmp(m->path, paths[i]) == 0) {
            return true;
        }
    }
    return false;
}

/*
 * Load shedding. Under overload, requests queue up in the sockets, and each
 * would be served only after its client has given up. So requests that have
 * waited for half of their time are rejected, which costs little. Calls that
 * keep leases alive or show the state of the member are never rejected.
 */
static bool has_waited_too_long(const struct api *a,
                                const struct grpc_call *call)
{
    static const char keys[] = RPC_OF_KV;
    uint64_t waited_ms = grpc_call_waited_ms(call);
    if (!waited_ms ||
        strncmp(grpc_call_method(call)->path, keys, sizeof keys - 1) != 0) {
        return false;
    }
    uint64_t most_ms = a->config.request_timeout_ms;
    uint64_t deadline_ms = grpc_call_deadline_ns(call) / 1000000;
    if (deadline_ms) {
        uint64_t now_ms = api_clock_ms(a);
        uint64_t left_ms = deadline_ms > now_ms ? deadline_ms - now_ms : 0;
        most_ms = left_ms < most_ms ? left_ms : most_ms;
    }
    return waited_ms > most_ms / 2;
}

static int api_intercept_check(struct api *a, const struct grpc_call *call,
                               bool wants_leader)
{
    if (has_waited_too_long(a, call)) {
        return API_TOO_MANY_REQUESTS;
    }
    if (!a->has_joined && needs_store(grpc_call_method(call))) {
        return API_NOT_JOINED;
    }
    int err = replica_is_learner(a->config.replica)
                  ? api_intercept_learner(a, call)
                  : 0;
    if (err) {
        return err;
    }
    if (!text_is_utf8(grpc_call_metadata(call, "client-api-version"))) {
        return API_BAD_API_VERSION;
    }
    if (wants_leader && !replica_has_leader(a->config.replica)) {
        return API_NO_LEADER;
    }
    return 0;
}

bool api_intercept(void *ctx, struct grpc_call *call)
{
    struct api *a = ctx;
    bool wants_leader =
        slice_eq_str(grpc_call_metadata(call, "hasleader"), "true");
    /* Requests of KV may be large, and its methods keep what they need. */
    if (a->keeps_any_rpc && grpc_call_method(call)->kind == GRPC_UNARY &&
        strncmp(api_rpc_of(a, call)->name, "KV/", 3) != 0) {
        api_keep_request(a, call);
    }
    int err = api_intercept_check(a, call, wants_leader);
    err = err ? err : api_admit(a, call);
    if (err && err != ERR_AGAIN) {
        api_refuse(a, call, err);
        return false;
    }
    if (!api_tenant_admit(a, call, err == 0)) {
        return false;
    }
    API_EACH_HOOKED(h, a, admit) {
        if (err == 0 && !h->hooks->admit(h->state, call)) {
            return false;
        }
    }
    if (grpc_call_method(call)->kind != GRPC_UNARY) {
        struct api_stream *s = arena_zalloc(grpc_call_arena(call), sizeof *s);
        s->api = a;
        s->call = call;
        s->has_leader = wants_leader;
        list_append(&a->calls->streams, &s->link);
        grpc_call_set_ctx(call, s);
    }
    if (err == ERR_AGAIN) {
        api_hold(a, call);
    }
    return true;
}

void api_stream_end(struct grpc_call *call)
{
    struct api_stream *s = grpc_call_ctx(call);
    list_remove(&s->link);
}
