/* Authenticates a call before its method runs, or holds it until this member
 * can do so. */
#include "internal.h"

/* Once a cluster has a user or a role, all its members have applied an entry of
 * the Auth service. */
static int api_check_users(struct api *a, const struct grpc_call *call,
                           struct buf *ret_why)
{
    const struct api_callbacks *callbacks = &a->config.callbacks;
    const char *path = grpc_call_method(call)->path;
    if (callbacks->check_users == NULL ||
        auth_revision(apply_auth(a->config.apply)) > 1) {
        return 0;
    }
    bool adds = strcmp(path, RPC_PATH(Auth, UserAdd)) == 0 ||
                strcmp(path, RPC_PATH(Auth, RoleAdd)) == 0;
    return callbacks->check_users(callbacks->ctx, adds, ret_why);
}

void api_require_auth(struct api *a, bool is_required)
{
    a->calls->requires_auth = is_required;
}

/* Whether the method returns keys from the store without a read index. Ranges
 * fall back to one, see api_can_read_locally(). */
static bool api_reveals_keys(const struct api_rpc *rpc, uint32_t index)
{
    return index == RPC_Maintenance_Snapshot ||
           (rpc->needs == RPC_NEEDS_KEYS && rpc->does == RPC_READS &&
            index != RPC_KV_Range && index != RPC_KV_RangeStream);
}

int api_admit(struct api *a, const struct grpc_call *call)
{
    const struct auth *auth = apply_auth(a->config.apply);
    const struct api_rpc *rpc = api_rpc_of(a, call);
    struct auth_caller caller;
    if (a->calls->requires_auth && !auth_is_on(auth)) {
        return ERR_AGAIN;
    }
    if (api_may_miss_auth(a) && api_reveals_keys(rpc, api_rpc_index(call))) {
        return api_cannot_catch_up(a) ? API_NOT_JOINED : ERR_AGAIN;
    }
    if (!auth_is_on(auth) && rpc->needs == RPC_NEEDS_ENTRY) {
        struct buf why = BUF_INIT(SIZE_MAX);
        int err = api_check_users(a, call, &why);
        buf_release(&why);
        return err;
    }
    if (!auth_is_on(auth) || rpc->needs == RPC_NEEDS_NOTHING) {
        return 0;
    }
    if (rpc->needs == RPC_NEEDS_KEYS || rpc->needs == RPC_NEEDS_ENTRY) {
        return api_wait_for_token(a, call);
    }
    int err = api_get_caller(a, call, &caller);
    if (err == 0) {
        err = rpc->needs == RPC_NEEDS_ADMIN ? auth_check_admin(auth, &caller)
                                            : auth_check_known(auth, &caller);
    }
    return api_tolerate(a, call, err);
}

void api_refuse(struct api *a, struct grpc_call *call, int err)
{
    struct buf why = BUF_INIT(SIZE_MAX);
    if (err == ERR_UNSUPPORTED && api_check_users(a, call, &why) == err) {
        grpc_finish(call, GRPC_FAILED_PRECONDITION, buf_text(&why));
    } else if (err == ERR_AGAIN) {
        api_fail(call, auth_is_on(apply_auth(a->config.apply)) ? ERR_BAD_TOKEN
                                                               : ERR_TIMEOUT);
    } else {
        api_fail(call, err);
    }
    buf_release(&why);
}

struct held_call {
    struct waiter wait;
    struct api *api;
    struct grpc_call *call;
    uint64_t began_ms;
};

/* A client must learn in time to log in again, or to try another member. That
 * helps if its token is from beyond the log, as after a restore, or if this
 * member's disk hangs. The log may also be short because the leader waits for
 * this member's syncs before it sends more. */
static uint64_t api_hold_limit_ms(struct api *a, const struct grpc_call *call)
{
    struct replica *r = a->config.replica;
    uint64_t timeout_ms = a->config.request_timeout_ms;
    uint64_t sync_ms = replica_sync_ms(r);
    struct slice letters;
    if (!auth_is_on(apply_auth(a->config.apply))) {
        return timeout_ms;
    }
    if (sync_ms > timeout_ms / 2) {
        return API_APPLIED_WAIT_MS;
    }
    uint64_t index = auth_token_split(api_token(call), &letters);
    return index > replica_status(r)->last_index
               ? MIN(API_APPLIED_WAIT_MS + 2 * sync_ms, timeout_ms / 2)
               : timeout_ms;
}

/* Resumes a call that was held for its token, for authentication to be enabled,
 * for this member to catch up or for the versions of the members, or ends it.
 */
static bool api_poll_held(struct waiter *w)
{
    struct held_call *q = container_of(w, struct held_call, wait);
    struct grpc_call *call = q->call;
    bool is_there = grpc_call_alive(call);
    int err = is_there ? api_admit(q->api, call) : 0;
    if (err == ERR_AGAIN &&
        api_now_ms(q->api) < q->began_ms + api_hold_limit_ms(q->api, call)) {
        return false;
    }
    if (err) {
        api_refuse(q->api, call, err);
    } else if (is_there) {
        api_resume(call);
    }
    grpc_call_unref(call);
    return true;
}

void api_hold(struct api *a, struct grpc_call *call)
{
    struct held_call *q = arena_zalloc(grpc_call_arena(call), sizeof *q);
    *q = (struct held_call){
        .api = a, .call = grpc_call_ref(call), .began_ms = api_now_ms(a)};
    grpc_call_hold(call);
    api_wait_for(a, &q->wait, api_poll_held);
}
