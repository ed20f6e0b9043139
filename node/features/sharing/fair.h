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
 * FAIR_OPEN_RANGES_NS; with that much work the member is not idle.
 *
 * Pure. feature.c passes each request, and resumes those that have waited.
 */
#ifndef FAIR_FAIR_H
#define FAIR_FAIR_H

#include <stdint.h>

#include "base/list.h"

enum fair_lane {
    FAIR_READ,
    FAIR_RANGE,
    FAIR_WRITE,
    FAIR_WATCH,
    FAIR_RENEWAL,
    FAIR_LANES
};

enum {
    /* The cost of a request in addition to the time that is measured for it:
     * HTTP/2, TLS, and for received bytes the log and the store. */
    FAIR_REQUEST_NS = 3000,
    FAIR_BYTE_IN_NS = 4,
    FAIR_BYTE_OUT_NS = 1,
    FAIR_ACTIVE_MS = 2000, /* a client is active this long after a request */
    FAIR_LINGER_MS = 1000, /* sharing lasts this long after the last reason */
    FAIR_BURST_MS = 250,   /* a bucket holds the rate of this time */
    FAIR_DEBT_MS = 5000,   /* the largest debt is repaid in this time */
    FAIR_OPEN_RANGES_NS = 20000000,
    FAIR_OPEN_RANGES_MIN = 2,        /* open ranges allowed at any cost */
    FAIR_UNKNOWN_RANGE_NS = 5000000, /* the cost before the first has ended */
    /* Limits of the waiting requests of one client. While all clients together
     * exceed FAIR_ALL_WAITING_BYTES_MAX, that for bytes is a sixteenth. */
    FAIR_WAITING_MAX = 10000,
    FAIR_WAITING_BYTES_MAX = 16 << 20,
    FAIR_ALL_WAITING_BYTES_MAX = 48 << 20,
};

struct fair_bucket {
    struct list waiters;
    double credit_ns;   /* below 0: the next request has to wait */
    double reserved_ns; /* estimates that were charged and are not settled */
    /* The measured cost and the number of the last requests, and their mean. */
    double measured_ns, measured_count;
    uint64_t mean_ns;
};

struct fair_client {
    /* The caller may change these at any time. */
    uint32_t weight;      /* at least 1 */
    uint32_t percent_max; /* percent of the capacity; 0: no cap */
    bool is_exempt;       /* its requests count, and never wait */

    uint32_t open_range_count;
    uint32_t waiting_count;
    uint64_t waiting_bytes;
    uint64_t delayed_count; /* requests that have waited */
    uint64_t delayed_ms;    /* a request last waited at this time; 0: never */

    /* private to fair.c */
    struct list in_active, in_waiting;
    uint64_t cost_ns, request_count; /* since the last tick */
    uint64_t active_ms, refilled_ms;
    uint64_t range_ns; /* the last range's cost, but at least half of the
                          previous value */
    double usage;      /* cost for each unit of time */
    double requests;   /* requests per second */
    struct fair_bucket buckets[FAIR_LANES];
};

/* A request that waits. The caller provides the memory. */
struct fair_waiter {
    struct list link; /* empty: the request does not wait */
    struct fair_client *client;
    enum fair_lane lane;
    uint32_t bytes;
};

struct fair {
    bool is_sharing;
    bool is_reserving; /* the reserve is at least half of the level */
    uint32_t active_count;
    uint64_t waiting_count, waiting_bytes, delayed_count;

    /* private to fair.c */
    struct list active, waiting; /* clients */
    uint64_t tick_ms, needed_ms;
    double busy, capacity, level;
};

void fair_init(struct fair *f, uint64_t now_ms);
void fair_client_init(struct fair_client *c);
/* Whether the client's memory may be freed. */
bool fair_client_is_idle(const struct fair_client *c);

/* The rest of fair_admit(). */
bool fair_admit_shared(struct fair *f, struct fair_client *c,
                       enum fair_lane lane, uint64_t cost_ns, uint64_t now_ms);

static inline uint64_t fair_cost_ns(const struct fair_client *c,
                                    enum fair_lane lane, uint64_t bytes)
{
    return FAIR_REQUEST_NS + FAIR_BYTE_IN_NS * bytes + c->buckets[lane].mean_ns;
}

/* True: the request may run now, and is charged. False: pass it to
 * fair_wait(), or reject it. `now_ms` may be that of the last tick while
 * f->is_sharing is not set. */
static inline bool fair_admit(struct fair *f, struct fair_client *c,
                              enum fair_lane lane, uint64_t bytes,
                              uint64_t now_ms)
{
    uint64_t cost_ns = fair_cost_ns(c, lane, bytes);
    if (f->is_sharing || f->waiting_count || lane == FAIR_RANGE ||
        list_empty(&c->in_active)) {
        return fair_admit_shared(f, c, lane, cost_ns, now_ms);
    }
    c->cost_ns += cost_ns;
    c->request_count++;
    return true;
}

/* Queues a request, whose client, lane and bytes are set. False: the client has
 * too many waiting requests. */
bool fair_wait(struct fair *f, struct fair_waiter *w, uint64_t now_ms);
/* Removes a request without charging it. Does nothing if it does not wait. */
void fair_cancel(struct fair *f, struct fair_waiter *w);

/* Call it every millisecond while requests wait. For the first request of each
 * queue it asks `is_wanted`, which must cancel it if the result is false. If
 * the request may run, it is removed, charged and passed to `run`. Both
 * functions may call the others of this module. */
void fair_dispatch(struct fair *f, uint64_t now_ms,
                   bool (*is_wanted)(void *ctx, struct fair_waiter *w),
                   void (*run)(void *ctx, struct fair_waiter *w), void *ctx);

/* Records what `count` requests have cost in addition to fair_cost_ns()'s
 * constants, and charges that instead of the mean which they had reserved. */
void fair_measure(const struct fair *f, struct fair_client *c,
                  enum fair_lane lane, uint64_t count, uint64_t busy_ns,
                  uint64_t bytes_out);

/* An admitted request of FAIR_RANGE has begun, or has stopped working. */
void fair_open_range(struct fair_client *c);
void fair_close_range(struct fair_client *c);
/* Records the cost of a range that has ended. */
void fair_measure_range(struct fair_client *c, uint64_t busy_ns,
                        uint64_t bytes_out);

/* Computes the shares; call it about ten times a second. `busy`: the part of
 * the time since the last call in which the busiest resource was in use, from 0
 * to 1. It is ignored while there are fewer than two active clients. */
void fair_tick(struct fair *f, uint64_t now_ms, double busy);

#endif
