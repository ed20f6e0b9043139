/*
 * Fair shares of a saturated member. Each request costs time of the loop, of
 * the I/O threads and of the log. While only one client is active, or the
 * member has time to spare, every request is admitted immediately. Otherwise
 * each client gets a rate, and its requests above that rate wait here.
 *
 *   capacity  the cost of the admitted requests, divided by the part of the
 *             time in which the member was busy
 *   level     the max-min fair rate for each unit of weight: clients that need
 *             less keep what they need, and the others divide the rest
 *   reserve   a busy thread delays every request, however fair the shares are.
 *             So the level is reduced, down to a quarter, the more requests
 *             come from clients that need less; but never below an equal share
 *
 * A client's rate fills a token bucket for each lane, so that its long reads
 * delay neither its writes nor the single key that its health check reads.
 *
 * An admitted range cannot be slowed down any more, and holds its response in
 * memory. So beside other clients, one has only as many open ranges as cost
 * one turn, and at least two; with that much work the member is not idle.
 *
 * Pure. feature.c passes each request, and resumes those that have waited.
 */
#ifndef SHARING_SHARES_H
#define SHARING_SHARES_H

#include <stdint.h>

#include "base/admission/fair_queue.h"
#include "base/admission/thresholds.h"

enum shares_lane {
    SHARES_READ,
    SHARES_RANGE,
    SHARES_WRITE,
    SHARES_WATCH,
    SHARES_RENEWAL,
    SHARES_LANES
};

struct shares_bucket {
    uint32_t waiting_count;
    double credit_ns;   /* below 0: the next request has to wait */
    double reserved_ns; /* estimates that were charged and are not settled */
    /* The measured cost and the number of the last requests, and their mean. */
    double measured_ns, measured_count;
    uint64_t mean_ns;
};

struct shares_client {
    /* The caller may change these at any time. */
    uint32_t weight;      /* at least 1 */
    uint32_t percent_max; /* percent of the capacity; 0: no cap */
    bool is_exempt;       /* its requests count, and never wait */

    uint32_t open_range_count;
    uint32_t waiting_count;
    uint64_t delayed_count; /* requests that have waited */
    uint64_t delayed_ms;    /* a request last waited at this time; 0: never */

    /* private to shares.c */
    struct list in_active;
    uint64_t cost_ns, request_count; /* since the last tick */
    uint64_t active_ms, refilled_ms;
    uint64_t range_ns; /* the last range's cost, but at least half of the
                          previous value */
    double usage;      /* cost for each unit of time */
    double requests;   /* requests per second */
    struct shares_bucket buckets[SHARES_LANES];
};

/* A request that waits. The caller provides the memory. */
struct shares_waiter {
    struct waiter base;
    struct shares_client *client;
    enum shares_lane lane;
    uint32_t bytes;
};

struct shares {
    bool is_sharing;
    bool is_reserving; /* the reserve is at least half of the level */
    uint32_t active_count;
    uint64_t waiting_count, delayed_count;

    /* private to shares.c */
    struct list active;        /* clients */
    struct fair_queue waiting; /* Each bucket is an owner. */
    uint64_t tick_ms, needed_ms;
    double busy, capacity, level;
};

void shares_init(struct shares *f, uint64_t now_ms);
void shares_client_init(struct shares_client *c);
/* Whether the client's memory may be freed. */
bool shares_client_is_idle(const struct shares_client *c);

/* The rest of shares_admit(). */
bool shares_admit_shared(struct shares *f, struct shares_client *c,
                         enum shares_lane lane, uint64_t cost_ns,
                         uint64_t now_ms);

static inline uint64_t shares_cost_ns(const struct shares_client *c,
                                      enum shares_lane lane, uint64_t bytes)
{
    return ADMIT_SHARE_REQUEST_NS + ADMIT_SHARE_BYTE_IN_NS * bytes +
           c->buckets[lane].mean_ns;
}

/* True: the request may run now, and is charged. False: pass it to
 * shares_wait(). `now_ms` may be that of the last tick while
 * f->is_sharing is not set. */
static inline bool shares_admit(struct shares *f, struct shares_client *c,
                                enum shares_lane lane, uint64_t bytes,
                                uint64_t now_ms)
{
    uint64_t cost_ns = shares_cost_ns(c, lane, bytes);
    if (f->is_sharing || f->waiting_count || lane == SHARES_RANGE ||
        list_empty(&c->in_active)) {
        return shares_admit_shared(f, c, lane, cost_ns, now_ms);
    }
    c->cost_ns += cost_ns;
    c->request_count++;
    return true;
}

/* Queues a request, whose client, lane and bytes are set. */
void shares_wait(struct shares *f, struct shares_waiter *w, uint64_t now_ms);
/* Removes a request without charging it. Does nothing if it does not wait. */
void shares_cancel(struct shares *f, struct shares_waiter *w);

/* Call it every millisecond while requests wait. For the first request of each
 * queue it asks `is_wanted`, which must cancel it if the result is false. If
 * the request may run, it is removed, charged and passed to `run`. Both
 * functions may call the others of this module. */
void shares_dispatch(struct shares *f, uint64_t now_ms,
                     bool (*is_wanted)(void *ctx, struct shares_waiter *w),
                     void (*run)(void *ctx, struct shares_waiter *w),
                     void *ctx);

/* Records what `count` requests have cost in addition to shares_cost_ns()'s
 * constants, and charges that instead of the mean which they had reserved. */
void shares_measure(const struct shares *f, struct shares_client *c,
                    enum shares_lane lane, uint64_t count, uint64_t busy_ns,
                    uint64_t bytes_out);

/* An admitted request of SHARES_RANGE has begun, or has stopped working. */
void shares_open_range(struct shares_client *c);
void shares_close_range(struct shares_client *c);
/* Records the cost of a range that has ended. */
void shares_measure_range(struct shares_client *c, uint64_t busy_ns,
                          uint64_t bytes_out);

/* Computes the shares; call it about ten times a second. `busy`: the part of
 * the time since the last call in which the busiest resource was in use, from 0
 * to 1. It is ignored while there are fewer than two active clients. */
void shares_tick(struct shares *f, uint64_t now_ms, double busy);

#endif
