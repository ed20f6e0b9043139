/*
 * Passes requests about keys and leases to fair/, and holds those that have to
 * wait. A held call keeps its stream open, so a client with a bounded number of
 * calls sends no more; a held stream of watches is stopped by flow control.
 * Renewals of leases, health checks, Status, logins and all calls of root are
 * never held. While no limit is set, no request is held, because a client's
 * small lists would wait behind its large ones.
 */
#include "internal.h"

enum {
    DISPATCH_MS = 1,
    /* With so many proposed bytes that are not applied, the log counts as
     * saturated. */
    LOG_BUSY_BYTES = 4 << 20,
    LANE_BY_RANGE_END = FAIR_LANES + 1, /* FAIR_RANGE or FAIR_READ */
    /* The method is not held, and its connection counts. */
    LANE_NONE = FAIR_LANES,
    LANE_FREE = FAIR_LANES + 2, /* its connection does not count either */
};

static const struct {
    const char *start; /* a prefix of the method's path */
    uint8_t lane;
} lanes[] = {
    {RPC_PATH(KV, RangeStream), FAIR_RANGE},
    {RPC_PATH(KV, Range), LANE_BY_RANGE_END},
    {RPC_OF_KV, FAIR_WRITE},
    {RPC_PATH(Lease, LeaseGrant), FAIR_WRITE},
    {RPC_PATH(Lease, LeaseRevoke), FAIR_WRITE},
    {RPC_PATH(Lease, LeaseTimeToLive), FAIR_READ},
    {RPC_PATH(Lease, LeaseLeases), FAIR_RANGE},
    {RPC_OF_Lock, FAIR_WRITE},
    {RPC_OF_Election, FAIR_WRITE},
    {RPC_OF_Keys, FAIR_RANGE},
    {RPC_OF_Times, FAIR_RANGE},
    {RPC_PATH(Limits, List), FAIR_READ},
    {RPC_OF_Health, LANE_FREE},
    {RPC_OF_Limits, LANE_FREE},
    {RPC_PATH(Auth, Authenticate), LANE_FREE},
    {"", LANE_NONE},
};

/* ---- calls that wait ---- */

static bool api_share_is_wanted(void *ctx, struct fair_waiter *w)
{
    struct api *a = ctx;
    struct api_delayed *d = container_of(w, struct api_delayed, waiter);
    if (d->refuse_ms == 0 ||
        (grpc_call_alive(d->call) && api_now_ms(a) < d->refuse_ms)) {
        return true;
    }
    fair_cancel(&a->tenants.fair, w);
    if (grpc_call_alive(d->call)) {
        api_fail(d->call, API_TOO_MANY_REQUESTS);
    }
    grpc_call_unref(d->call);
    return false;
}

static void api_share_run(void *ctx, struct fair_waiter *w)
{
    struct api_delayed *d = container_of(w, struct api_delayed, waiter);
    struct grpc_call *call = d->refuse_ms ? d->call : grpc_call_ref(d->call);
    grpc_call_resume(call);
    grpc_call_unref(call);
}

static void api_share_dispatch(void *ctx)
{
    struct api *a = ctx;
    fair_dispatch(&a->tenants.fair, api_now_ms(a), api_share_is_wanted,
                  api_share_run, a);
    if (a->tenants.fair.waiting_count && a->tenants.dispatch) {
        timer_start(a->tenants.dispatch, DISPATCH_MS, 0);
    }
}

/* False: too many of the tenant's requests wait, and the call is ended. */
static bool api_share_hold(struct api *a, struct api_delayed *d)
{
    struct fair *f = &a->tenants.fair;
    if (!fair_wait(f, &d->waiter, api_now_ms(a))) {
        api_fail(d->call, API_TOO_MANY_REQUESTS);
        return false;
    }
    if (f->waiting_count == 1 && a->tenants.dispatch) {
        timer_start(a->tenants.dispatch, DISPATCH_MS, 0);
    }
    grpc_call_hold(d->call);
    return true;
}

/* The call is refused early enough for its client to get the reason. */
static bool api_share_hold_call(struct api *a, struct grpc_call *call,
                                struct fair_waiter waiter)
{
    struct api_delayed *d = arena_alloc(grpc_call_arena(call), sizeof *d);
    uint64_t now_ms = api_now_ms(a), wait_ms = a->config.request_timeout_ms;
    uint64_t deadline_ms = grpc_call_deadline_ns(call) / 1000000;
    if (deadline_ms) {
        uint64_t left_ms = deadline_ms > now_ms ? deadline_ms - now_ms : 0;
        wait_ms = left_ms * 3 / 4 < wait_ms ? left_ms * 3 / 4 : wait_ms;
    }
    *d = (struct api_delayed){waiter, call, now_ms + wait_ms + 1};
    bool is_held = api_share_hold(a, d);
    if (is_held) {
        grpc_call_ref(call);
    }
    return is_held;
}

/* ---- admission ---- */

bool api_share_admit(struct api *a, struct grpc_call *call, bool is_known)
{
    uint8_t lane = a->tenants.lanes[grpc_call_method(call) - a->methods];
    bool is_free = lane == LANE_FREE || !is_known;
    struct api_tenant *t =
        is_free ? api_tenant_of_caller(a, call) : api_tenant_of(a, call);
    if (t == NULL) {
        grpc_call_close_conn(call);
    }
    if (t == NULL || api_charge_begin(call, t) != 0) {
        api_fail(call, API_OVER_LIMIT);
        return false;
    }
    if (is_free || lane == LANE_NONE || !limits_exist(a->tenants.limits)) {
        return true;
    }
    struct slice message = grpc_call_message(call);
    if (lane == LANE_BY_RANGE_END) {
        lane = api_load_has_range_end(message) ? FAIR_RANGE : FAIR_READ;
    }
    struct fair *f = &a->tenants.fair;
    return fair_admit(f, &t->fair, lane, message.size,
                      f->is_sharing ? api_now_ms(a) : a->tick_ms) ||
           api_share_hold_call(
               a, call,
               (struct fair_waiter){.client = &t->fair,
                                    .lane = lane,
                                    .bytes = (uint32_t)message.size});
}

/* The request has been served, and is charged when the stream continues. */
void api_share_pace(struct api_stream *s)
{
    struct api *a = s->api;
    struct api_tenant *t = s->share.tenant;
    struct api_delayed *d = &s->share.delayed;
    if (t == NULL || !grpc_call_alive(s->call) ||
        !limits_exist(a->tenants.limits)) {
        return;
    }
    if (!list_empty(&d->waiter.link)) {
        grpc_call_hold(s->call); /* api_watch_drained() has resumed it */
    } else if (!fair_admit(&a->tenants.fair, &t->fair, FAIR_WATCH, 0,
                           api_now_ms(a))) {
        d->waiter.client = &t->fair;
        d->waiter.lane = FAIR_WATCH;
        d->call = s->call;
        api_share_hold(a, d);
    }
}

void api_share_measure(struct api *a, const struct grpc_call *call,
                       bool is_range, const struct load_sums *sums)
{
    const struct grpc_method *m = grpc_call_method(call);
    uint8_t lane = a->tenants.lanes[m - a->methods];
    if (lane == LANE_BY_RANGE_END) {
        lane = is_range ? FAIR_RANGE : FAIR_READ;
    } else if (m->on_end == api_watch_end) {
        lane = FAIR_WATCH;
    }
    struct api_tenant *t =
        lane < FAIR_LANES && sums->requests ? api_tenant_of(a, call) : NULL;
    if (t) {
        fair_measure(&a->tenants.fair, &t->fair, lane, sums->requests,
                     sums->busy_ns, sums->bytes_out);
    }
}

/* ---- saturation ---- */

static double api_share_busy_part(const struct api *a)
{
    const struct api_callbacks *callbacks = &a->config.callbacks;
    double threads =
        callbacks->busy_part ? callbacks->busy_part(callbacks->ctx) : 0;
    uint64_t bytes = 0;
    list_each(it, next, &a->calls)
    {
        const struct api_call *c = container_of(it, struct api_call, link);
        bytes += c->waiting == API_PROPOSED ? c->proposed_bytes : 0;
    }
    double log = bytes < LOG_BUSY_BYTES ? (double)bytes / LOG_BUSY_BYTES : 1;
    return log > threads ? log : threads;
}

bool api_is_sharing(const struct api *a)
{
    return a->tenants.fair.is_sharing;
}

void api_share_tick(struct api *a, uint64_t now_ms)
{
    struct fair *f = &a->tenants.fair;
    fair_tick(f, now_ms, f->active_count > 1 ? api_share_busy_part(a) : 0);
    api_share_dispatch(a);
}

/* ---- start and stop ---- */

void api_share_init(struct api *a)
{
    for (uint32_t i = 0; i < a->method_count; i++) {
        size_t k = 0;
        while (!slice_starts(slice_str(a->methods[i].path),
                             slice_str(lanes[k].start))) {
            k++;
        }
        a->tenants.lanes[i] = lanes[k].lane;
    }
    fair_init(&a->tenants.fair, api_now_ms(a));
    if (a->config.loop) {
        a->tenants.dispatch = timer_new(a->config.loop, api_share_dispatch, a);
    }
}

static bool api_share_drop(void *ctx, struct fair_waiter *w)
{
    struct api_delayed *d = container_of(w, struct api_delayed, waiter);
    fair_cancel(ctx, w);
    if (d->refuse_ms) {
        grpc_call_unref(d->call);
    }
    return false;
}

void api_share_release(struct api *a)
{
    fair_dispatch(&a->tenants.fair, 0, api_share_drop, NULL, &a->tenants.fair);
    timer_free(a->tenants.dispatch);
}
