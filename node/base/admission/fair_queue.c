/* Round robin over owners; see fair_queue.h. The queue of an owner without
 * waiters is freed at its next turn. */
#include "fair_queue.h"

#include <assert.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "thresholds.h"

static struct {
    atomic_uint_least64_t count, total_ms;
} waits[QUEUE_KINDS];

void fair_queue_init(struct fair_queue *q, enum queue_kind kind)
{
    *q = (struct fair_queue){.kind = kind};
    list_init(&q->owners);
}

void fair_queue_release(struct fair_queue *q)
{
    for (struct waiter *w; (w = fair_queue_peek(q));) {
        list_remove(&w->link);
    }
    assert(q->by_owner.count == 0);
}

static struct list *fair_queue_lookup(const struct fair_queue *q,
                                      uint64_t owner)
{
    struct table_link *found = table_find(&q->by_owner, owner);
    return found ? &container_of(found, struct owner_queue, by_owner)->waiters
                 : NULL;
}

struct list *fair_queue_of(const struct fair_queue *q, uint64_t owner)
{
    struct list *waiters = fair_queue_lookup(q, owner);
    return waiters && !list_empty(waiters) ? waiters : NULL;
}

void fair_queue_add(struct fair_queue *q, uint64_t owner, struct waiter *w,
                    uint64_t now_ms)
{
    struct list *waiters = fair_queue_lookup(q, owner);
    if (waiters == NULL) {
        struct owner_queue *o = mem_alloc(sizeof *o);
        waiters = &o->waiters;
        list_init(waiters);
        list_append(&q->owners, &o->link);
        table_add(&q->by_owner, &o->by_owner, owner);
    }
    w->owner = owner;
    w->since_ms = (uint32_t)now_ms;
    w->slice_count = 0;
    list_append(waiters, &w->link);
}

void fair_queue_promote(struct fair_queue *q, struct waiter *w)
{
    assert(!list_empty(&w->link));
    list_remove(&w->link);
    list_insert(fair_queue_lookup(q, w->owner), 0, &w->link);
}

static struct owner_queue *fair_queue_current(const struct fair_queue *q)
{
    assert(!list_empty(&q->owners));
    return container_of(q->owners.next, struct owner_queue, link);
}

void fair_queue_end_turn(struct fair_queue *q)
{
    struct owner_queue *o = fair_queue_current(q);
    q->turn_work = 0;
    list_remove(&o->link);
    if (list_empty(&o->waiters)) {
        table_remove(&q->by_owner, &o->by_owner);
        free(o);
        if (q->by_owner.count == 0) {
            table_release(&q->by_owner);
        }
    } else {
        list_append(&q->owners, &o->link);
    }
}

void fair_queue_charge(struct fair_queue *q, uint64_t work)
{
    q->turn_work += work;
    if (q->turn_work >= ADMIT_TURN_WORK) {
        fair_queue_end_turn(q);
    }
}

struct waiter *fair_queue_peek(struct fair_queue *q)
{
    for (; !list_empty(&q->owners); fair_queue_end_turn(q)) {
        struct list *waiters = &fair_queue_current(q)->waiters;
        if (!list_empty(waiters)) {
            return container_of(waiters->next, struct waiter, link);
        }
    }
    return NULL;
}

struct waiter *fair_queue_find(struct fair_queue *q,
                               bool (*is_ready)(void *ctx, struct waiter *w),
                               void *ctx)
{
    struct waiter *w;
    for (size_t skipped = 0;
         (w = fair_queue_peek(q)) && skipped < q->by_owner.count; skipped++) {
        if (is_ready(ctx, w)) {
            return w;
        }
        fair_queue_end_turn(q);
    }
    return NULL;
}

void fair_queue_remove(struct fair_queue *q, struct waiter *w, uint64_t now_ms)
{
    assert(!list_empty(&w->link));
    list_remove(&w->link);
    waits[q->kind].count++;
    waits[q->kind].total_ms += (uint32_t)now_ms - w->since_ms;
}

struct waiter *fair_queue_take(struct fair_queue *q, uint64_t now_ms)
{
    struct waiter *w = fair_queue_peek(q);
    if (w) {
        fair_queue_remove(q, w, now_ms);
    }
    return w;
}

void fair_queue_run_slice(struct fair_queue *q, bool is_exclusive,
                          uint64_t now_ms)
{
    struct waiter *w = fair_queue_take(q, now_ms);
    if (w == NULL) {
        return;
    }
    bool keeps_turn = false;
    if (!w->run(w)) {
        assert(list_empty(&w->link));
        w->since_ms = (uint32_t)now_ms;
        keeps_turn = ++w->slice_count % ADMIT_TURN_SLICES || is_exclusive;
        list_insert(&fair_queue_current(q)->waiters,
                    keeps_turn ? 0 : ADMIT_ALTERNATING_READS - 1, &w->link);
    }
    if (!keeps_turn) {
        fair_queue_end_turn(q);
    }
}

void fair_queue_filter(struct fair_queue *q,
                       bool (*leaves)(void *ctx, struct waiter *w), void *ctx)
{
    list_each(it, next, &q->owners)
    {
        struct list rest,
            *waiters = &container_of(it, struct owner_queue, link)->waiters;
        list_init(&rest);
        list_move_all(&rest, waiters);
        while (!list_empty(&rest)) {
            struct waiter *w = container_of(rest.next, struct waiter, link);
            list_remove(&w->link);
            if (!leaves(ctx, w)) {
                list_append(waiters, &w->link);
            }
        }
    }
}

void fair_queue_get_waits(enum queue_kind kind, uint64_t *ret_count,
                          uint64_t *ret_total_ms)
{
    *ret_count = waits[kind].count;
    *ret_total_ms = waits[kind].total_ms;
}
