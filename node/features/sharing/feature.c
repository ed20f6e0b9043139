/*
 * Passes requests that use the store or the log to shares.c, and holds those
 * that have to wait. A held call keeps its stream open, so a client with a
 * bounded number of calls sends no more; a held stream of watches is stopped by
 * flow control. Renewals of leases, health checks, Status, logins and all calls
 * of root are never held. While no limit is set, no request is held, because a
 * client's small lists would wait behind its large ones.
 */
#include <stdlib.h>

#include "base/metric.h"
#include "base/table.h"
#include "features/feature.h"
#include "shares.h"

enum {
    LANE_NONE = SHARES_LANES,             /* the call is never held */
    LANE_BY_RANGE_END = SHARES_LANES + 1, /* The request selects the lane. */
    /* This is SHARES_RANGE for a call that mostly waits for its client or for
       other members, and therefore does not count as an open range. */
    LANE_WAITING_RANGE = SHARES_LANES + 2,
};

static const struct {
    const char *start; /* a prefix of the RPC's name */
    uint8_t lane;
} lanes[] = {
    {"KV/RangeStream", LANE_WAITING_RANGE},
    {"KV/Range", LANE_BY_RANGE_END},
    {"KV/", SHARES_WRITE},
    {"Watch/", SHARES_WATCH},
    {"Lease/LeaseGrant", SHARES_WRITE},
    {"Lease/LeaseRevoke", SHARES_WRITE},
    {"Lease/LeaseTimeToLive", SHARES_READ},
    {"Lease/LeaseLeases", SHARES_RANGE},
    {"Lock/", SHARES_WRITE},
    {"Election/", SHARES_WRITE},
    {"Keys/", SHARES_RANGE},
    {"Times/", LANE_WAITING_RANGE},
    {"Limits/List", SHARES_READ},
    {"Auth/Authenticate", LANE_NONE},
    {"Auth/", SHARES_WRITE}, /* even reads go through the log */
    {"", LANE_NONE},
};

struct sharing_client {
    struct shares_client fair;
    struct api_tenant_name tenant;
    struct table_link link;
    struct list in_all;
    uint32_t range_count; /* This includes ranges that are no longer open. */
    struct list open_ranges;
    /* The work of `open_ranges` was last seen to change at `worked_ms`. */
    uint64_t work_ns, worked_ms;
};

struct sharing {
    struct node *node;
    const struct limits *limits; /* NULL: not started */
    struct shares fair;
    struct timer *dispatch;
    struct table by_name;
    struct list clients;
    /* The clients' shares are those of these revisions. */
    uint64_t limits_revision, auth_revision;
    uint64_t tick_ms, sweep_ms;
    uint8_t lanes[API_RPCS_MAX];
};

/* Attached to a call that waits, or that reads a range. */
struct sharing_call {
    struct shares_waiter waiter;
    struct grpc_call *call;
    uint64_t refuse_ms; /* when the call is rejected; 0: a stream waits */
    struct list in_open_ranges;
    bool is_range, has_begun;
};

static uint64_t sharing_now_ms(const struct sharing *s)
{
    return loop_now_ms(node_loop(s->node));
}

/* ---- clients ---- */

static struct sharing_client *sharing_find(const struct sharing *s,
                                           struct api_tenant_name tenant)
{
    for (struct table_link *l =
             table_find(&s->by_name, table_hash(tenant.name));
         l; l = table_next(l)) {
        struct sharing_client *c = container_of(l, struct sharing_client, link);
        if (c->tenant.is_user == tenant.is_user &&
            slice_eq(c->tenant.name, tenant.name)) {
            return c;
        }
    }
    return NULL;
}

static void sharing_set_share(const struct sharing *s, struct sharing_client *c)
{
    const struct auth_caller who = {.user = c->tenant.name};
    struct limit_numbers n =
        api_tenant_limits(node_api(s->node), c->tenant.name, c->tenant.is_user);
    c->fair.weight = n.share_weight ? (uint32_t)n.share_weight : 1;
    c->fair.percent_max = (uint32_t)n.share_percent;
    c->fair.is_exempt =
        c->tenant.is_user && auth_check_admin(node_auth(s->node), &who) == 0;
}

static struct shares_client *sharing_client_of(struct sharing *s,
                                               const struct grpc_call *call)
{
    struct api_tenant_name tenant = api_tenant_name_of(call);
    struct sharing_client *c = sharing_find(s, tenant);
    if (c == NULL) {
        c = mem_zalloc(sizeof *c + tenant.name.size);
        proto_copy((uint8_t *)(c + 1), tenant.name);
        c->tenant = tenant;
        c->tenant.name.data = (uint8_t *)(c + 1);
        shares_client_init(&c->fair);
        list_init(&c->open_ranges);
        sharing_set_share(s, c);
        table_add(&s->by_name, &c->link, table_hash(tenant.name));
        list_append(&s->clients, &c->in_all);
    }
    return &c->fair;
}

static bool sharing_is_delayed(const struct sharing *s,
                               const struct shares_client *c)
{
    return c->delayed_ms &&
           sharing_now_ms(s) < c->delayed_ms + ADMIT_SHARE_DELAYED_MS;
}

/* Frees idle clients, and updates the shares of the others. */
static void sharing_sweep(struct sharing *s)
{
    list_each(it, next, &s->clients)
    {
        struct sharing_client *c =
            container_of(it, struct sharing_client, in_all);
        if (c->range_count == 0 && shares_client_is_idle(&c->fair) &&
            !sharing_is_delayed(s, &c->fair)) {
            table_remove(&s->by_name, &c->link);
            list_remove(it);
            free(c);
        } else {
            sharing_set_share(s, c);
        }
    }
}

/* ---- open ranges ---- */

static uint64_t sharing_work_ns(const struct grpc_call *call)
{
    const struct api_meter *m = grpc_call_meter(call);
    return m ? api_meter_ns(m) : 0;
}

static void sharing_open_range(const struct sharing *s, struct sharing_call *d)
{
    struct sharing_client *c =
        container_of(d->waiter.client, struct sharing_client, fair);
    d->has_begun = true;
    c->range_count++;
    c->worked_ms = sharing_now_ms(s);
    list_append(&c->open_ranges, &d->in_open_ranges);
    shares_open_range(&c->fair);
}

static void sharing_close_range(struct sharing_call *d)
{
    if (!list_empty(&d->in_open_ranges)) {
        list_remove(&d->in_open_ranges);
        shares_close_range(d->waiter.client);
    }
}

/* Ranges that only wait must not hold up their client's further ranges. */
static void sharing_close_idle_ranges(const struct sharing *s,
                                      struct shares_client *client)
{
    struct sharing_client *c =
        container_of(client, struct sharing_client, fair);
    uint64_t work_ns = 0;
    list_each(it, next, &c->open_ranges)
    {
        work_ns += sharing_work_ns(
            container_of(it, struct sharing_call, in_open_ranges)->call);
    }
    if (work_ns != c->work_ns) {
        c->work_ns = work_ns;
        c->worked_ms = sharing_now_ms(s);
    } else if (sharing_now_ms(s) >= c->worked_ms + ADMIT_SHARE_IDLE_RANGE_MS) {
        list_each(it, next, &c->open_ranges)
        {
            sharing_close_range(
                container_of(it, struct sharing_call, in_open_ranges));
        }
    }
}

/* ---- calls that wait ---- */

static bool sharing_is_wanted(void *ctx, struct shares_waiter *w)
{
    struct sharing *s = ctx;
    struct sharing_call *d = container_of(w, struct sharing_call, waiter);
    if (w->lane == SHARES_RANGE) {
        sharing_close_idle_ranges(s, w->client);
    }
    if (d->refuse_ms == 0 ||
        (grpc_call_alive(d->call) && sharing_now_ms(s) < d->refuse_ms)) {
        return true;
    }
    shares_cancel(&s->fair, w);
    if (grpc_call_alive(d->call)) {
        api_fail(d->call, API_TOO_MANY_REQUESTS);
    }
    grpc_call_unref(d->call);
    return false;
}

static void sharing_run(void *ctx, struct shares_waiter *w)
{
    struct sharing_call *d = container_of(w, struct sharing_call, waiter);
    struct grpc_call *call = d->refuse_ms ? d->call : grpc_call_ref(d->call);
    if (d->is_range) {
        sharing_open_range(ctx, d);
    }
    api_resume(call);
    grpc_call_unref(call);
}

static void sharing_dispatch(void *ctx)
{
    struct sharing *s = ctx;
    shares_dispatch(&s->fair, sharing_now_ms(s), sharing_is_wanted, sharing_run,
                    s);
    if (s->fair.waiting_count) {
        timer_start(s->dispatch, 1, 0);
    }
}

static struct sharing_call *sharing_attach(struct sharing *s,
                                           struct grpc_call *call)
{
    struct sharing_call *d = api_attach(call, s, sizeof *d);
    d->call = call;
    list_init(&d->waiter.base.link);
    list_init(&d->in_open_ranges);
    return d;
}

/* The tenant's budget for open calls limits how many can wait. */
static void sharing_hold(struct sharing *s, struct sharing_call *d)
{
    shares_wait(&s->fair, &d->waiter, sharing_now_ms(s));
    if (s->fair.waiting_count == 1) {
        timer_start(s->dispatch, 1, 0);
    }
    grpc_call_hold(d->call);
}

/* The call is rejected early enough for its client to get the reason. */
static uint64_t sharing_refuse_ms(const struct sharing *s,
                                  const struct grpc_call *call)
{
    uint64_t now_ms = sharing_now_ms(s);
    uint64_t wait_ms = config_request_timeout_ms(node_config(s->node));
    uint64_t deadline_ms = grpc_call_deadline_ns(call) / 1000000;
    if (deadline_ms) {
        uint64_t left_ms = deadline_ms > now_ms ? deadline_ms - now_ms : 0;
        wait_ms = left_ms * ADMIT_SHARE_WAIT_QUARTERS / 4 < wait_ms
                      ? left_ms * ADMIT_SHARE_WAIT_QUARTERS / 4
                      : wait_ms;
    }
    return now_ms + wait_ms + 1;
}

/* ---- the hooks ---- */

/* Resolves a value of the table `lanes`. Any client may send API_RENEWAL_KEY,
 * because all of a client's lanes count toward the same share. */
static enum shares_lane sharing_lane_of(const struct grpc_call *call,
                                        uint8_t kind, bool has_range_end)
{
    if (kind < SHARES_LANES) {
        return kind;
    }
    if (kind == LANE_WAITING_RANGE || has_range_end) {
        return SHARES_RANGE;
    }
    return grpc_call_metadata(call, API_RENEWAL_KEY).data ? SHARES_RENEWAL
                                                          : SHARES_READ;
}

static bool sharing_admit(void *state, struct grpc_call *call)
{
    struct sharing *s = state;
    if (!limits_exist(s->limits)) {
        return true;
    }
    uint8_t kind = s->lanes[api_rpc_index(call)];
    if (kind == LANE_NONE || kind == SHARES_WATCH) {
        return true;
    }
    struct slice message = grpc_call_message(call);
    enum shares_lane lane =
        sharing_lane_of(call, kind,
                        kind == LANE_BY_RANGE_END &&
                            api_request_keys(call, message).end.size > 0);
    bool is_range = lane == SHARES_RANGE && kind != LANE_WAITING_RANGE;
    struct shares_client *client = sharing_client_of(s, call);
    bool may_run =
        shares_admit(&s->fair, client, lane, message.size,
                     s->fair.is_sharing ? sharing_now_ms(s) : s->tick_ms);
    if (may_run && !is_range) {
        return true;
    }
    struct sharing_call *d = sharing_attach(s, call);
    d->waiter.client = client;
    d->waiter.lane = lane;
    d->waiter.bytes = (uint32_t)message.size;
    d->is_range = is_range;
    if (may_run) {
        sharing_open_range(s, d);
        return true;
    }
    d->refuse_ms = sharing_refuse_ms(s, call);
    sharing_hold(s, d);
    grpc_call_ref(call);
    return true;
}

/* The request has been served, and is charged when the stream continues. */
static void sharing_on_watch_request(void *state, struct grpc_call *call,
                                     struct slice message, int err)
{
    struct sharing *s = state;
    if (err || !grpc_call_alive(call) || !limits_exist(s->limits)) {
        return;
    }
    struct sharing_call *d = api_attached(call, s);
    if (d && !list_empty(&d->waiter.base.link)) {
        grpc_call_hold(call); /* the API has resumed it after a drain */
        return;
    }
    struct shares_client *client = sharing_client_of(s, call);
    if (!shares_admit(&s->fair, client, SHARES_WATCH, 0, sharing_now_ms(s))) {
        d = d ? d : sharing_attach(s, call);
        d->waiter.client = client;
        d->waiter.lane = SHARES_WATCH;
        sharing_hold(s, d);
    }
}

static void sharing_on_ended(void *state, struct grpc_call *call,
                             enum grpc_code code, int err)
{
    struct sharing *s = state;
    struct sharing_call *d = api_attached(call, s);
    if (d && d->has_begun) {
        sharing_close_range(d);
        shares_measure_range(d->waiter.client, sharing_work_ns(call),
                             grpc_call_sent(call));
        container_of(d->waiter.client, struct sharing_client, fair)
            ->range_count--;
    } else if (d && d->waiter.lane == SHARES_WATCH) {
        shares_cancel(&s->fair, &d->waiter);
    }
}

static void sharing_on_cost(void *state, const struct grpc_call *call,
                            const struct api_cost *cost)
{
    struct sharing *s = state;
    uint8_t kind = s->lanes[api_rpc_index(call)];
    if (kind != LANE_NONE && limits_exist(s->limits)) {
        shares_measure(&s->fair, sharing_client_of(s, call),
                       sharing_lane_of(call, kind, cost->is_range),
                       cost->requests, cost->busy_ns, cost->bytes_out);
    }
}

static void sharing_get_delays(void *state, struct api_tenant_name tenant,
                               struct api_delays *ret)
{
    const struct sharing_client *c = sharing_find(state, tenant);
    if (c) {
        *ret = (struct api_delays){c->fair.waiting_count, c->fair.delayed_count,
                                   sharing_is_delayed(state, &c->fair)};
    }
}

/* ---- the life cycle ---- */

static int sharing_start(void *state)
{
    static const struct api_hooks hooks = {
        .admit = sharing_admit,
        .ended = sharing_on_ended,
        .watch_request = sharing_on_watch_request,
        .cost = sharing_on_cost,
        .get_delays = sharing_get_delays,
    };
    struct sharing *s = state;
    struct api *a = node_api(s->node);
    for (uint32_t i = 0; api_rpc_at(a, i); i++) {
        size_t k = 0;
        while (!slice_starts(slice_str(api_rpc_at(a, i)->name),
                             slice_str(lanes[k].start))) {
            k++;
        }
        s->lanes[i] = lanes[k].lane;
    }
    s->limits = node_limits(s->node);
    s->tick_ms = sharing_now_ms(s);
    list_init(&s->clients);
    shares_init(&s->fair, s->tick_ms);
    s->dispatch = timer_new(node_loop(s->node), sharing_dispatch, s);
    api_add_hooks(a, &hooks, s);
    return 0;
}

static void sharing_tick(void *state)
{
    struct sharing *s = state;
    struct api *a = node_api(s->node);
    s->tick_ms = sharing_now_ms(s);
    if (s->tick_ms >= s->sweep_ms ||
        s->limits_revision != limits_revision(s->limits) ||
        s->auth_revision != auth_revision(node_auth(s->node))) {
        s->sweep_ms = s->tick_ms + ADMIT_SHARE_SWEEP_MS;
        s->limits_revision = limits_revision(s->limits);
        s->auth_revision = auth_revision(node_auth(s->node));
        sharing_sweep(s);
    }
    shares_tick(&s->fair, s->tick_ms,
                s->fair.active_count > 1 ? api_busy_part(a) : 0);
    api_set_saturation(a, s->fair.is_reserving ? API_CROWDED
                          : s->fair.is_sharing ? API_SATURATED
                                               : API_RELAXED);
    sharing_dispatch(s);
}

static bool sharing_drop(void *ctx, struct shares_waiter *w)
{
    struct sharing_call *d = container_of(w, struct sharing_call, waiter);
    shares_cancel(ctx, w);
    if (d->refuse_ms) {
        grpc_call_unref(d->call);
    }
    return false;
}

static void sharing_close(void *state)
{
    struct sharing *s = state;
    if (s->limits == NULL) {
        return;
    }
    shares_dispatch(&s->fair, 0, sharing_drop, NULL, &s->fair);
    timer_free(s->dispatch);
    list_each(it, next, &s->clients)
    {
        free(container_of(it, struct sharing_client, in_all));
    }
    table_release(&s->by_name);
}

static void sharing_metrics(void *state, struct buf *out)
{
    const struct sharing *s = state;
    metric_gauge(out, "cofre_share_waiting_requests",
                 "Number of requests that are currently delayed because their "
                 "client exceeds its share.",
                 (double)s->fair.waiting_count);
    metric_counter(out, "cofre_share_delayed_requests_total",
                   "Total number of requests that were delayed because their "
                   "client exceeded its share.",
                   (double)s->fair.delayed_count);
}

static void sharing_report(void *state, Pbf__Report *r, struct arena *arena)
{
    struct sharing *s = state;
    list_each(it, next, &s->clients)
    {
        r->delayed_clients += sharing_is_delayed(
            s, &container_of(it, struct sharing_client, in_all)->fair);
    }
}

const struct feature sharing_feature = {
    .state_bytes = sizeof(struct sharing),
    .start = sharing_start,
    .tick = sharing_tick,
    .close = sharing_close,
    .metrics = sharing_metrics,
    .report = sharing_report,
};
