/*
 * A queue in which owners take turns. Each owner's waiters keep their order,
 * and wait for at most one turn of every other owner. The cost of a waiter is
 * charged after it has run:
 *
 *     while (has_time && (w = fair_queue_take(q, now_ms))) {
 *         w->run(w);
 *         fair_queue_charge(q, work);
 *     }
 *
 * An owner is a hash, usually table_hash() of a user name or an IP address. A
 * queue belongs to one thread. A waiter that runs may add and cancel waiters,
 * but must not serve the same queue.
 */
#ifndef BASE_ADMISSION_FAIR_QUEUE_H
#define BASE_ADMISSION_FAIR_QUEUE_H

#include "base/list.h"
#include "base/table.h"

/* What the waiters of a queue need. */
enum queue_kind {
    QUEUE_READ,
    QUEUE_MEMORY,
    QUEUE_ALLOWANCE,
    QUEUE_SLICE,
    QUEUE_WRITE,
    QUEUE_PROPOSAL,
    QUEUE_REVOCATION,
    QUEUE_HASHER,
    QUEUE_FORWARD,
    QUEUE_QUERY,
    /* The remaining queues are outside the API. */
    QUEUE_INPUT,
    QUEUE_HTTP_REQUEST,
    QUEUE_HTTP_RESPONSE,
    QUEUE_SHARE,
    QUEUE_KINDS,
};

/* The caller provides the memory, and cancels with list_remove(&w->link). */
struct waiter {
    struct list link;
    /* For the code that serves the queue. False: it must be called again. */
    bool (*run)(struct waiter *w);
    uint64_t owner;
    uint32_t since_ms; /* wraps around */
    uint32_t slice_count;
};

/* The waiters of one owner. */
struct owner_queue {
    struct list link, waiters;
    struct table_link by_owner;
};

struct fair_queue {
    struct list owners; /* The first one has the turn. */
    struct table by_owner;
    uint64_t turn_work;
    enum queue_kind kind;
};

void fair_queue_init(struct fair_queue *q, enum queue_kind kind);
/* Cancels the remaining waiters. A queue that was found empty holds no memory.
 */
void fair_queue_release(struct fair_queue *q);

/* After cancellations, this may be false until the queue is served again. */
static inline bool fair_queue_is_idle(const struct fair_queue *q)
{
    return list_empty(&q->owners) ||
           (q->by_owner.count == 1 &&
            list_empty(&container_of(q->owners.next, struct owner_queue, link)
                            ->waiters));
}

void fair_queue_add(struct fair_queue *q, uint64_t owner, struct waiter *w,
                    uint64_t now_ms);
/* Moves a waiter that is in the queue ahead of its owner's others. */
void fair_queue_promote(struct fair_queue *q, struct waiter *w);
/* The owner's waiters in order, or NULL if it has none. */
struct list *fair_queue_of(const struct fair_queue *q, uint64_t owner);

/* The waiter whose turn it is, or NULL if the queue is empty. */
struct waiter *fair_queue_peek(struct fair_queue *q);
/* Passes the turn on until `is_ready` accepts an owner's first waiter. Returns
 * NULL if it accepts none. */
struct waiter *fair_queue_find(struct fair_queue *q,
                               bool (*is_ready)(void *ctx, struct waiter *w),
                               void *ctx);
/* Removes a waiter, and records how long it has waited. */
void fair_queue_remove(struct fair_queue *q, struct waiter *w, uint64_t now_ms);
/* Removes and returns the result of fair_queue_peek(). */
struct waiter *fair_queue_take(struct fair_queue *q, uint64_t now_ms);
/* Ends the turn once it has cost ADMIT_TURN_WORK. */
void fair_queue_charge(struct fair_queue *q, uint64_t work);
void fair_queue_end_turn(struct fair_queue *q);

/* Runs one slice of the next waiter, if there is one. Unless it finishes, it
 * keeps the turn for ADMIT_TURN_SLICES, and beyond that while `is_exclusive`.
 */
void fair_queue_run_slice(struct fair_queue *q, bool is_exclusive,
                          uint64_t now_ms);
/* Unlinks each waiter and passes it to `leaves`. If that returns false, the
 * waiter keeps its place. */
void fair_queue_filter(struct fair_queue *q,
                       bool (*leaves)(void *ctx, struct waiter *w), void *ctx);

/* The completed waits in all queues of this kind in the process. */
void fair_queue_get_waits(enum queue_kind kind, uint64_t *ret_count,
                          uint64_t *ret_total_ms);

#endif
