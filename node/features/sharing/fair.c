/* Computes the shares of fair.h, and keeps the buckets and their queues. */
#include "fair.h"

#include <math.h>

/* Sharing begins when the member is this busy, and aims at the second value. */
#define FAIR_SATURATED 0.85
#define FAIR_TARGET 0.95
/* A member that is less busy than this counts as idle. */
#define FAIR_IDLE 0.25
/* Bounds of the estimated capacity, in processors. */
#define FAIR_CAPACITY_MIN 0.25
#define FAIR_CAPACITY_MAX 64.0

enum {
    SMOOTHING_MS = 200,
    /* At so many requests per second of clients that need less than the level,
     * the level is halved. */
    RESERVE_REQUESTS = 200,
    RESERVE_DIVISOR_MAX = 4,
    LEVEL_ROUNDS_MAX = 16,
    MEAN_REQUESTS = 256, /* the mean cost is that of about so many requests */
    MEAN_NS = 100000000, /* the mean covers at most this total cost */
};

void fair_init(struct fair *f, uint64_t now_ms)
{
    *f = (struct fair){.tick_ms = now_ms, .capacity = 1, .level = 1};
    list_init(&f->active);
    list_init(&f->waiting);
}

void fair_client_init(struct fair_client *c)
{
    *c = (struct fair_client){.weight = 1, .range_ns = FAIR_UNKNOWN_RANGE_NS};
    list_init(&c->in_active);
    list_init(&c->in_waiting);
    for (int i = 0; i < FAIR_LANES; i++) {
        list_init(&c->buckets[i].waiters);
    }
}

bool fair_client_is_idle(const struct fair_client *c)
{
    return list_empty(&c->in_active) && c->waiting_count == 0 &&
           c->open_range_count == 0;
}

/* ---- buckets ---- */

static double fair_cap_of(const struct fair *f, const struct fair_client *c)
{
    return c->percent_max && !c->is_exempt ? f->capacity * c->percent_max / 100
                                           : INFINITY;
}

/* Divides the client's rate equally among the buckets that are not full. */
static void fair_refill(const struct fair *f, struct fair_client *c,
                        uint64_t now_ms)
{
    if (now_ms <= c->refilled_ms) {
        return;
    }
    double ms_ns = 1e6 * fmin(f->level * c->weight, fair_cap_of(f, c));
    double full_ns = ms_ns * FAIR_BURST_MS / FAIR_LANES;
    double left_ns = ms_ns * (double)(now_ms - c->refilled_ms);
    c->refilled_ms = now_ms;
    for (int i = 0; i < FAIR_LANES; i++) {
        struct fair_bucket *b = &c->buckets[i];
        b->credit_ns = fmax(b->credit_ns, -ms_ns * FAIR_DEBT_MS);
    }
    for (int round = 0; round < FAIR_LANES && left_ns > 0; round++) {
        int open = 0;
        for (int i = 0; i < FAIR_LANES; i++) {
            open += c->buckets[i].credit_ns < full_ns;
        }
        double each_ns = open ? left_ns / open : 0;
        left_ns = 0;
        for (int i = 0; i < FAIR_LANES; i++) {
            struct fair_bucket *b = &c->buckets[i];
            if (b->credit_ns < full_ns) {
                b->credit_ns += each_ns;
                left_ns += fmax(b->credit_ns - full_ns, 0);
            }
            b->credit_ns = fmin(b->credit_ns, full_ns);
        }
    }
}

static bool fair_has_credit(const struct fair *f, const struct fair_client *c,
                            enum fair_lane lane)
{
    bool has_many_ranges =
        lane == FAIR_RANGE && f->active_count > 1 &&
        c->open_range_count >= FAIR_OPEN_RANGES_MIN &&
        c->open_range_count * c->range_ns >= FAIR_OPEN_RANGES_NS;
    return c->is_exempt ||
           (!has_many_ranges &&
            (!f->is_sharing || c->buckets[lane].credit_ns >= 0));
}

static void fair_charge(const struct fair *f, struct fair_client *c,
                        enum fair_lane lane, uint64_t cost_ns)
{
    c->cost_ns += cost_ns;
    c->request_count++;
    if (f->is_sharing && !c->is_exempt) {
        struct fair_bucket *b = &c->buckets[lane];
        b->credit_ns -= (double)cost_ns;
        b->reserved_ns += (double)b->mean_ns;
    }
}

bool fair_admit_shared(struct fair *f, struct fair_client *c,
                       enum fair_lane lane, uint64_t cost_ns, uint64_t now_ms)
{
    if (list_empty(&c->in_active)) {
        list_append(&f->active, &c->in_active);
        f->active_count++;
        c->active_ms = now_ms;
    }
    if (f->is_sharing) {
        fair_refill(f, c, now_ms);
    }
    if (!list_empty(&c->buckets[lane].waiters) ||
        !fair_has_credit(f, c, lane)) {
        return false;
    }
    fair_charge(f, c, lane, cost_ns);
    return true;
}

void fair_measure(const struct fair *f, struct fair_client *c,
                  enum fair_lane lane, uint64_t count, uint64_t busy_ns,
                  uint64_t bytes_out)
{
    struct fair_bucket *b = &c->buckets[lane];
    double cost_ns = (double)(busy_ns + FAIR_BYTE_OUT_NS * bytes_out);
    if (f->is_sharing && !c->is_exempt) {
        double refund_ns = fmin(b->reserved_ns, (double)(count * b->mean_ns));
        b->reserved_ns -= refund_ns;
        b->credit_ns += refund_ns - cost_ns;
    }
    if (b->measured_count > MEAN_REQUESTS || b->measured_ns > MEAN_NS) {
        b->measured_count /= 2;
        b->measured_ns /= 2;
    }
    b->measured_count += (double)count;
    b->measured_ns += cost_ns;
    b->mean_ns = (uint64_t)(b->measured_ns / b->measured_count);
}

void fair_open_range(struct fair_client *c)
{
    c->open_range_count++;
}

void fair_close_range(struct fair_client *c)
{
    c->open_range_count--;
}

void fair_measure_range(struct fair_client *c, uint64_t busy_ns,
                        uint64_t bytes_out)
{
    uint64_t cost_ns = busy_ns + FAIR_BYTE_OUT_NS * bytes_out;
    c->range_ns = cost_ns > c->range_ns / 2 ? cost_ns : c->range_ns / 2;
}

/* ---- queues ---- */

bool fair_wait(struct fair *f, struct fair_waiter *w, uint64_t now_ms)
{
    struct fair_client *c = w->client;
    uint64_t bytes_max = f->waiting_bytes > FAIR_ALL_WAITING_BYTES_MAX
                             ? FAIR_WAITING_BYTES_MAX / 16
                             : FAIR_WAITING_BYTES_MAX;
    struct list *queue = &c->buckets[w->lane].waiters;
    /* The first request of a lane may always wait. */
    if (!list_empty(queue) && (c->waiting_count >= FAIR_WAITING_MAX ||
                               c->waiting_bytes + w->bytes > bytes_max)) {
        return false;
    }
    if (c->waiting_count++ == 0) {
        list_append(&f->waiting, &c->in_waiting);
    }
    list_append(queue, &w->link);
    c->waiting_bytes += w->bytes;
    c->delayed_count++;
    c->delayed_ms = now_ms;
    f->waiting_count++;
    f->waiting_bytes += w->bytes;
    f->delayed_count++;
    return true;
}

void fair_cancel(struct fair *f, struct fair_waiter *w)
{
    struct fair_client *c = w->client;
    if (list_empty(&w->link)) {
        return;
    }
    list_remove(&w->link);
    if (--c->waiting_count == 0) {
        list_remove(&c->in_waiting);
    }
    c->waiting_bytes -= w->bytes;
    f->waiting_count--;
    f->waiting_bytes -= w->bytes;
}

void fair_dispatch(struct fair *f, uint64_t now_ms,
                   bool (*is_wanted)(void *ctx, struct fair_waiter *w),
                   void (*run)(void *ctx, struct fair_waiter *w), void *ctx)
{
    struct list clients;
    list_init(&clients);
    list_move_all(&clients, &f->waiting);
    while (!list_empty(&clients)) {
        struct fair_client *c =
            container_of(clients.next, struct fair_client, in_waiting);
        list_remove(&c->in_waiting);
        list_append(&f->waiting, &c->in_waiting);
        c->delayed_ms = now_ms;
        fair_refill(f, c, now_ms);
        for (enum fair_lane lane = 0; lane < FAIR_LANES; lane++) {
            struct list *queue = &c->buckets[lane].waiters;
            while (!list_empty(queue)) {
                struct fair_waiter *w =
                    container_of(queue->next, struct fair_waiter, link);
                if (!is_wanted(ctx, w)) {
                    continue;
                }
                if (!fair_has_credit(f, c, lane)) {
                    break;
                }
                fair_cancel(f, w);
                fair_charge(f, c, lane, fair_cost_ns(c, lane, w->bytes));
                run(ctx, w);
            }
        }
    }
}

/* ---- shares ---- */

/* A client that has waited since the last tick would use any rate. */
static bool fair_is_backlogged(const struct fair *f,
                               const struct fair_client *c)
{
    return c->waiting_count || (c->delayed_ms && c->delayed_ms >= f->tick_ms);
}

/* Water-filling: each round raises the level by what the clients below it leave
 * to the others. */
static double fair_find_level(const struct fair *f, double total,
                              double weights)
{
    double level = total / weights;
    for (int round = 0; round < LEVEL_ROUNDS_MAX; round++) {
        double left = total, open_weights = 0, highest = 0;
        list_each(it, next, &f->active)
        {
            const struct fair_client *c =
                container_of(it, struct fair_client, in_active);
            double demand = fmin(fair_is_backlogged(f, c) ? INFINITY : c->usage,
                                 fair_cap_of(f, c));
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

static void fair_compute_level(struct fair *f)
{
    double usage = 0, weights = 0, light_requests = 0;
    list_each(it, next, &f->active)
    {
        const struct fair_client *c =
            container_of(it, struct fair_client, in_active);
        usage += c->usage;
        weights += c->weight;
    }
    f->capacity = fmin(fmax(usage / fmax(f->busy, 0.01), FAIR_CAPACITY_MIN),
                       FAIR_CAPACITY_MAX);
    double total = FAIR_TARGET * f->capacity;
    double level = fair_find_level(f, total, weights);
    list_each(it, next, &f->active)
    {
        const struct fair_client *c =
            container_of(it, struct fair_client, in_active);
        bool is_light = !fair_is_backlogged(f, c) &&
                        c->usage < level * c->weight / RESERVE_DIVISOR_MAX;
        light_requests += is_light ? c->requests : 0;
    }
    double divisor =
        fmin(1 + light_requests / RESERVE_REQUESTS, RESERVE_DIVISOR_MAX);
    f->is_reserving = divisor >= 2;
    f->level = fmax(level / divisor, total / weights);
}

/* Takes the requests since the last tick into the rates, and removes a client
 * that is no longer active. */
static void fair_update_client(struct fair *f, struct fair_client *c,
                               uint64_t now_ms, double part)
{
    double span_ms = (double)(now_ms - f->tick_ms);
    c->usage += part * ((double)c->cost_ns / 1e6 / span_ms - c->usage);
    c->requests +=
        part * ((double)c->request_count * 1000 / span_ms - c->requests);
    if (c->request_count || c->waiting_count) {
        c->active_ms = now_ms;
    } else if (now_ms >= c->active_ms + FAIR_ACTIVE_MS) {
        list_remove(&c->in_active);
        f->active_count--;
        c->usage = c->requests = 0;
    }
    c->cost_ns = c->request_count = 0;
    /* A debt ends with the sharing. Waiting requests prolong the sharing, so a
     * debt is also dropped if the member would otherwise stay idle. */
    bool is_forgiven =
        !f->is_sharing ||
        (f->busy < FAIR_IDLE && !f->is_reserving && c->percent_max == 0);
    for (int i = 0; is_forgiven && i < FAIR_LANES; i++) {
        c->buckets[i].credit_ns = fmax(c->buckets[i].credit_ns, 0);
        c->buckets[i].reserved_ns = 0;
    }
}

void fair_tick(struct fair *f, uint64_t now_ms, double busy)
{
    if (now_ms <= f->tick_ms) {
        return;
    }
    double span_ms = (double)(now_ms - f->tick_ms);
    double part = span_ms / (span_ms + SMOOTHING_MS);
    bool has_backlog = false;
    list_each(it, next, &f->active)
    {
        struct fair_client *c = container_of(it, struct fair_client, in_active);
        has_backlog |= fair_is_backlogged(f, c);
        fair_update_client(f, c, now_ms, part);
    }
    if (f->active_count < 2) {
        f->busy = 0;
        f->is_sharing = false;
    } else {
        f->busy += part * (busy - f->busy);
        if (f->busy >= FAIR_SATURATED || (f->is_sharing && has_backlog)) {
            f->is_sharing = true;
            f->needed_ms = now_ms;
        } else if (now_ms >= f->needed_ms + FAIR_LINGER_MS) {
            f->is_sharing = false;
        }
    }
    f->is_reserving = false;
    if (f->is_sharing) {
        fair_compute_level(f);
    }
    f->tick_ms = now_ms;
}
