/* Computes the shares of shares.h, and keeps the buckets and their queues. */
#include "shares.h"

#include <math.h>

/* Bounds of the estimated capacity, in processors. */
#define SHARES_CAPACITY_MIN 0.25
#define SHARES_CAPACITY_MAX 64.0

void shares_init(struct shares *f, uint64_t now_ms)
{
    *f = (struct shares){.tick_ms = now_ms, .capacity = 1, .level = 1};
    list_init(&f->active);
    fair_queue_init(&f->waiting, QUEUE_SHARE);
}

void shares_client_init(struct shares_client *c)
{
    *c = (struct shares_client){.weight = 1,
                                .range_ns = ADMIT_SHARE_FIRST_RANGE_NS};
    list_init(&c->in_active);
}

bool shares_client_is_idle(const struct shares_client *c)
{
    return list_empty(&c->in_active) && c->waiting_count == 0 &&
           c->open_range_count == 0;
}

/* ---- buckets ---- */

static double shares_cap_of(const struct shares *f,
                            const struct shares_client *c)
{
    return c->percent_max && !c->is_exempt ? f->capacity * c->percent_max / 100
                                           : INFINITY;
}

/* Divides the client's rate equally among the buckets that are not full. */
static void shares_refill(const struct shares *f, struct shares_client *c,
                          uint64_t now_ms)
{
    if (now_ms <= c->refilled_ms) {
        return;
    }
    double ms_ns = 1e6 * fmin(f->level * c->weight, shares_cap_of(f, c));
    double full_ns = ms_ns * ADMIT_SHARE_BURST_MS / SHARES_LANES;
    double left_ns = ms_ns * (double)(now_ms - c->refilled_ms);
    c->refilled_ms = now_ms;
    for (int i = 0; i < SHARES_LANES; i++) {
        struct shares_bucket *b = &c->buckets[i];
        b->credit_ns = fmax(b->credit_ns, -ms_ns * ADMIT_SHARE_DEBT_MS);
    }
    for (int round = 0; round < SHARES_LANES && left_ns > 0; round++) {
        int open = 0;
        for (int i = 0; i < SHARES_LANES; i++) {
            open += c->buckets[i].credit_ns < full_ns;
        }
        double each_ns = open ? left_ns / open : 0;
        left_ns = 0;
        for (int i = 0; i < SHARES_LANES; i++) {
            struct shares_bucket *b = &c->buckets[i];
            if (b->credit_ns < full_ns) {
                b->credit_ns += each_ns;
                left_ns += fmax(b->credit_ns - full_ns, 0);
            }
            b->credit_ns = fmin(b->credit_ns, full_ns);
        }
    }
}

static bool shares_has_credit(const struct shares *f,
                              const struct shares_client *c,
                              enum shares_lane lane)
{
    bool has_many_ranges = lane == SHARES_RANGE && f->active_count > 1 &&
                           c->open_range_count > 1 &&
                           c->open_range_count * c->range_ns >=
                               ADMIT_SHARE_OPEN_RANGES_MS * 1000000;
    return c->is_exempt ||
           (!has_many_ranges &&
            (!f->is_sharing || c->buckets[lane].credit_ns >= 0));
}

static void shares_charge(const struct shares *f, struct shares_client *c,
                          enum shares_lane lane, uint64_t cost_ns)
{
    c->cost_ns += cost_ns;
    c->request_count++;
    if (f->is_sharing && !c->is_exempt) {
        struct shares_bucket *b = &c->buckets[lane];
        b->credit_ns -= (double)cost_ns;
        b->reserved_ns += (double)b->mean_ns;
    }
}

bool shares_admit_shared(struct shares *f, struct shares_client *c,
                         enum shares_lane lane, uint64_t cost_ns,
                         uint64_t now_ms)
{
    if (list_empty(&c->in_active)) {
        list_append(&f->active, &c->in_active);
        f->active_count++;
        c->active_ms = now_ms;
    }
    if (f->is_sharing) {
        shares_refill(f, c, now_ms);
    }
    if (c->buckets[lane].waiting_count || !shares_has_credit(f, c, lane)) {
        return false;
    }
    shares_charge(f, c, lane, cost_ns);
    return true;
}

void shares_measure(const struct shares *f, struct shares_client *c,
                    enum shares_lane lane, uint64_t count, uint64_t busy_ns,
                    uint64_t bytes_out)
{
    struct shares_bucket *b = &c->buckets[lane];
    double cost_ns = (double)(busy_ns + bytes_out);
    if (f->is_sharing && !c->is_exempt) {
        double refund_ns = fmin(b->reserved_ns, (double)(count * b->mean_ns));
        b->reserved_ns -= refund_ns;
        b->credit_ns += refund_ns - cost_ns;
    }
    if (b->measured_count > ADMIT_SHARE_MEAN_REQUESTS ||
        b->measured_ns > ADMIT_SHARE_MEAN_MS * 1e6) {
        b->measured_count /= 2;
        b->measured_ns /= 2;
    }
    b->measured_count += (double)count;
    b->measured_ns += cost_ns;
    b->mean_ns = (uint64_t)(b->measured_ns / b->measured_count);
}

void shares_open_range(struct shares_client *c)
{
    c->open_range_count++;
}

void shares_close_range(struct shares_client *c)
{
    c->open_range_count--;
}

void shares_measure_range(struct shares_client *c, uint64_t busy_ns,
                          uint64_t bytes_out)
{
    uint64_t cost_ns = busy_ns + bytes_out;
    c->range_ns = cost_ns > c->range_ns / 2 ? cost_ns : c->range_ns / 2;
}

/* ---- queues ---- */

void shares_wait(struct shares *f, struct shares_waiter *w, uint64_t now_ms)
{
    struct shares_client *c = w->client;
    fair_queue_add(&f->waiting, table_hash_u64((uintptr_t)c, w->lane), &w->base,
                   now_ms);
    c->buckets[w->lane].waiting_count++;
    c->waiting_count++;
    c->delayed_count++;
    c->delayed_ms = now_ms;
    f->waiting_count++;
    f->delayed_count++;
}

static void shares_uncount(struct shares *f, struct shares_waiter *w)
{
    w->client->buckets[w->lane].waiting_count--;
    w->client->waiting_count--;
    f->waiting_count--;
}

void shares_cancel(struct shares *f, struct shares_waiter *w)
{
    if (!list_empty(&w->base.link)) {
        list_remove(&w->base.link);
        shares_uncount(f, w);
    }
}

void shares_dispatch(struct shares *f, uint64_t now_ms,
                     bool (*is_wanted)(void *ctx, struct shares_waiter *w),
                     void (*run)(void *ctx, struct shares_waiter *w), void *ctx)
{
    struct waiter *next;
    size_t empty_buckets = 0;
    while ((next = fair_queue_peek(&f->waiting)) &&
           empty_buckets < f->waiting.by_owner.count) {
        struct shares_waiter *w =
            container_of(next, struct shares_waiter, base);
        struct shares_client *c = w->client;
        c->delayed_ms = now_ms;
        shares_refill(f, c, now_ms);
        if (!is_wanted(ctx, w)) {
            continue;
        }
        if (shares_has_credit(f, c, w->lane)) {
            fair_queue_remove(&f->waiting, next, now_ms);
            shares_uncount(f, w);
            shares_charge(f, c, w->lane, shares_cost_ns(c, w->lane, w->bytes));
            run(ctx, w);
        } else {
            fair_queue_end_turn(&f->waiting);
            empty_buckets++;
        }
    }
}

/* ---- shares ---- */

/* A client that has waited since the last tick would use any rate. */
static bool shares_is_backlogged(const struct shares *f,
                                 const struct shares_client *c)
{
    return c->waiting_count || (c->delayed_ms && c->delayed_ms >= f->tick_ms);
}

/* Water-filling: each round raises the level by what the clients below it leave
 * to the others. */
static double shares_find_level(const struct shares *f, double total,
                                double weights)
{
    double level = total / weights;
    for (;;) {
        double left = total, open_weights = 0, highest = 0;
        list_each(it, next, &f->active)
        {
            const struct shares_client *c =
                container_of(it, struct shares_client, in_active);
            double demand =
                fmin(shares_is_backlogged(f, c) ? INFINITY : c->usage,
                     shares_cap_of(f, c));
            if (demand <= level * c->weight) {
                left -= demand;
                highest = fmax(highest, demand / c->weight);
            } else {
                open_weights += c->weight;
            }
        }
        if (open_weights == 0) {
            return fmax(level, highest + left);
        }
        if (left / open_weights <= level * 1.01) {
            break;
        }
        level = left / open_weights;
    }
    return level;
}

static void shares_compute_level(struct shares *f)
{
    double usage = 0, weights = 0, light_requests = 0;
    list_each(it, next, &f->active)
    {
        const struct shares_client *c =
            container_of(it, struct shares_client, in_active);
        usage += c->usage;
        weights += c->weight;
    }
    f->capacity = fmin(fmax(usage / fmax(f->busy, 0.01), SHARES_CAPACITY_MIN),
                       SHARES_CAPACITY_MAX);
    double total = ADMIT_SHARE_TARGET_PERCENT / 100.0 * f->capacity;
    double level = shares_find_level(f, total, weights);
    list_each(it, next, &f->active)
    {
        const struct shares_client *c =
            container_of(it, struct shares_client, in_active);
        bool is_light =
            !shares_is_backlogged(f, c) &&
            c->usage < level * c->weight / ADMIT_SHARE_LIGHT_DIVISOR;
        light_requests += is_light ? c->requests : 0;
    }
    double divisor = fmin(1 + light_requests / ADMIT_SHARE_LIGHT_REQUESTS,
                          ADMIT_SHARE_YIELD_MAX_DIVISOR);
    f->is_reserving = divisor >= ADMIT_SHARE_PACING_DIVISOR;
    f->level = fmax(level / divisor, total / weights);
}

/* Takes the requests since the last tick into the rates, and removes a client
 * that is no longer active. */
static void shares_update_client(struct shares *f, struct shares_client *c,
                                 uint64_t now_ms, double part)
{
    double span_ms = (double)(now_ms - f->tick_ms);
    c->usage += part * ((double)c->cost_ns / 1e6 / span_ms - c->usage);
    c->requests +=
        part * ((double)c->request_count * 1000 / span_ms - c->requests);
    if (c->request_count || c->waiting_count) {
        c->active_ms = now_ms;
    } else if (now_ms >= c->active_ms + ADMIT_SHARE_ACTIVE_MS) {
        list_remove(&c->in_active);
        f->active_count--;
        c->usage = c->requests = 0;
    }
    c->cost_ns = c->request_count = 0;
    /* A debt ends with the sharing. Waiting requests prolong the sharing, so a
     * debt is also dropped if the member would otherwise stay idle. */
    bool is_forgiven =
        !f->is_sharing || (f->busy < ADMIT_SHARE_IDLE_PERCENT / 100.0 &&
                           !f->is_reserving && c->percent_max == 0);
    for (int i = 0; is_forgiven && i < SHARES_LANES; i++) {
        c->buckets[i].credit_ns = fmax(c->buckets[i].credit_ns, 0);
        c->buckets[i].reserved_ns = 0;
    }
}

void shares_tick(struct shares *f, uint64_t now_ms, double busy)
{
    if (now_ms <= f->tick_ms) {
        return;
    }
    double span_ms = (double)(now_ms - f->tick_ms);
    double part = span_ms / (span_ms + ADMIT_SHARE_SMOOTHING_MS);
    bool has_backlog = false;
    list_each(it, next, &f->active)
    {
        struct shares_client *c =
            container_of(it, struct shares_client, in_active);
        has_backlog |= shares_is_backlogged(f, c);
        shares_update_client(f, c, now_ms, part);
    }
    if (f->active_count < 2) {
        f->busy = 0;
        f->is_sharing = false;
    } else {
        f->busy += part * (busy - f->busy);
        if (f->busy >= ADMIT_SHARE_SATURATED_PERCENT / 100.0 ||
            (f->is_sharing && has_backlog)) {
            f->is_sharing = true;
            f->needed_ms = now_ms;
        } else if (now_ms >= f->needed_ms + ADMIT_SHARE_LINGER_MS) {
            f->is_sharing = false;
        }
    }
    f->is_reserving = false;
    if (f->is_sharing) {
        shares_compute_level(f);
    }
    f->tick_ms = now_ms;
}
