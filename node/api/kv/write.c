/*
 * Admits writes of keys by their work (apply/weigh.c), which stays reserved
 * until they are applied. So the entries that the loop applies in one pass, and
 * their responses, are bounded. A member without limits counts only memory as
 * work, and rejects a write only if that can never fit.
 *
 * While little is reserved, a write without ranges reserves its worst case, and
 * the store is not read. Any other write waits in its tenant's queue, where it
 * is weighed in slices. The later writes of the tenant wait behind it, so only
 * its earlier ones can add to the work, and these are known.
 *
 * A write that has to wait for a disk (flush_lag.c) or for memory is held
 * outside of the queue, so that lighter ones can pass.
 */
#include <inttypes.h>

#include "internal.h"

/* A write in a tenant's queue; in the call's memory. */
struct api_queued_write {
    struct waiter waiter;
    struct api_call *call;
    struct api_tenant *tenant;
    void (*proceed)(struct api_call *c);
    struct apply_write write;
    union {
        struct proto_put put;
        struct proto_delete del;
    };
    struct apply_shape shape;
    struct apply_weighing weighing; /* `spans` NULL: not begun */
    /* The tenant's `added` and `largest` when the weighing began. */
    uint64_t unseen, largest;
    /* The results of the last weighing; `memory` includes the response. */
    uint64_t work, memory, response_bytes;
    uint64_t refresh; /* see api_memory_ask_peers() */
    uint64_t refuse_ms;
};

enum write_progress { STEP_LEFT, STEP_WEIGHS, STEP_WAITS };

static struct api_queued_write *api_write_first(const struct list *writes)
{
    return container_of(writes->next, struct api_queued_write, waiter.link);
}

/* ---- reservations ---- */

/* A revocation cannot be rejected, so the keys of a lease are limited. */
static int api_write_check_lease(struct api *a, const struct api_tenant *t,
                                 const struct apply_shape *shape)
{
    uint64_t limit = a->writes->gate.limit;
    if (shape->leased == 0) {
        return 0;
    }
    if (!api_is_strict(a) ||
        shape->lease_work + t->writes.leased + shape->leased <= limit) {
        return api_memory_check_leases(a);
    }
    buf_printf(api_tenant_refusal(a, API_LIMIT_WORK),
               "too many keys are attached to the lease: revoking it could "
               "change more than %" PRIu64
               " bytes (--max-write-work-bytes); use another lease",
               limit);
    return API_OVER_LIMIT;
}

/* Copies a write that has to wait to the call's memory. */
static void api_write_keep(struct api_call *c, const struct apply_write *write,
                           void (*proceed)(struct api_call *c))
{
    struct arena *arena = grpc_call_arena(c->call);
    struct api_queued_write *q = c->kept = arena_alloc(arena, sizeof *q);
    *q = (struct api_queued_write){
        .call = c, .proceed = proceed, .write = *write};
    struct apply_write *w = &q->write;
    if (w->message.data == grpc_call_message(c->call).data) {
        w->message = grpc_call_keep_message(c->call);
    }
    if (w->put) {
        proto_decode_put(w->message, &q->put);
        w->put = &q->put;
    } else if (w->del) {
        proto_decode_delete(w->message, &q->del);
        w->del = &q->del;
    }
}

static void api_write_again(struct api_call *c)
{
    api_write(c, &c->kept->write, c->kept->proceed);
}

/* Checks the quotas, reserves, and proposes. */
static void api_write_propose(struct api_call *c, struct api_tenant *t,
                              const struct apply_write *w,
                              const struct apply_shape *shape, uint64_t work,
                              void (*proceed)(struct api_call *c))
{
    struct api *a = c->api;
    uint64_t added = shape->added;
    int err = api_write_check_lease(a, t, shape);
    if (err == 0 && added && a->book->count) {
        err = w->put ? api_space_reserve_put(c, w->put)
                     : api_space_reserve_txn(c, w->txn);
    }
    if (err) {
        c->reserved.memory = c->reserved.response_bytes = 0;
        api_write_keep(c, w, proceed);
        if (!api_tenant_confirms_refusal(c, err, api_write_again)) {
            api_call_fail(c, err);
        }
        return;
    }
    c->reserved.tenant = t;
    c->reserved.is_lease = false;
    c->reserved.work = work;
    c->reserved.added = added;
    c->reserved.leased = shape->leased;
    t->writes.load.work += work;
    t->writes.added += added;
    t->writes.leased += shape->leased;
    t->writes.largest = added > t->writes.largest ? added : t->writes.largest;
    a->writes->gate.work += work;
    if (c->reserved.memory) {
        api_memory_promise(a, (int64_t)c->reserved.memory);
    }
    api_propose(c,
                w->put   ? ENTRY_PUT
                : w->txn ? ENTRY_TXN
                : w->del ? ENTRY_DELETE_RANGE
                         : ENTRY_LEASE_REVOKE,
                w->message, proceed);
}

/* ---- the queues ---- */

static void api_write_dequeue(struct api_call *c)
{
    struct api_queued_write *q = c->kept;
    c->dequeue = NULL;
    apply_weigh_end(&q->weighing);
    fair_queue_remove(&c->api->scheduler->queues[QUEUE_WRITE], &q->waiter,
                      api_now_ms(c->api));
    api_write_wake(c->api);
}

static enum write_progress api_write_reject(struct api_queued_write *q, int err)
{
    api_write_dequeue(q->call);
    api_call_fail(q->call, err);
    return STEP_LEFT;
}

static enum write_progress api_write_wait(struct api_queued_write *q)
{
    return api_now_ms(q->call->api) < q->refuse_ms
               ? STEP_WAITS
               : api_write_reject(q, API_TOO_MANY_REQUESTS);
}

static enum write_progress api_write_hold(struct api_queued_write *q)
{
    apply_weigh_end(&q->weighing);
    list_remove(&q->waiter.link);
    list_append(&q->tenant->writes.held, &q->waiter.link);
    return STEP_LEFT;
}

static int api_write_explain_limit(struct api *a)
{
    buf_printf(api_tenant_refusal(a, API_LIMIT_WORK),
               "the write would read or change more than %" PRIu64
               " bytes, counting %d for each key (--max-write-work-bytes); "
               "split it into smaller ranges",
               a->writes->gate.limit, MVCC_ROW_WORK);
    return API_OVER_LIMIT;
}

static enum write_verdict api_write_ask_gate(struct api_queued_write *q)
{
    struct api *a = q->call->api;
    struct write_cost cost = {
        .work = q->work,
        .memory = q->memory,
        .fits = api_memory_request(a, q->memory),
        .is_late = api_now_ms(a) +
                       a->config.request_timeout_ms / ADMIT_LAG_LATE_DIVISOR >=
                   q->refuse_ms,
    };
    if (cost.fits == MEMORY_FITS) {
        cost.fits =
            api_memory_ask_peers(a, q->memory - q->response_bytes, &q->refresh);
    }
    return write_gate_check(&a->writes->gate, a->config.budget,
                            &q->tenant->writes.load, &cost);
}

/* The work that the weighing has found so far. It is above the limit only if
 * the write has to be rejected. */
static uint64_t api_write_own_work(const struct api_queued_write *q)
{
    const struct apply_weighing *g = &q->weighing;
    uint64_t limit = q->call->api->writes->gate.limit;
    uint64_t work = q->write.is_memory_only
                        ? q->shape.memory + g->memory + g->bytes
                        : q->shape.work + g->work;
    work += g->depth * q->shape.added;
    /* History never causes the rejection of a write with one range in each
     * branch, such as taking a lock. */
    bool is_exempt =
        q->write.is_memory_only || q->write.revoked_lease ||
        (q->shape.range_count <= 2 && work - g->history_work <= limit);
    return is_exempt && work > limit ? limit : work;
}

static enum write_progress api_write_step(struct api_queued_write *q)
{
    struct api_call *c = q->call;
    struct api *a = c->api;
    struct api_tenant *t = q->tenant;
    struct apply_weighing *g = &q->weighing;
    uint64_t limit = a->writes->gate.limit;
    if (g->spans == NULL) {
        apply_weigh_begin(a->config.apply, &q->write, &q->shape, g);
        q->unseen = t->writes.added;
        q->largest = t->writes.largest;
    }
    int err = apply_weigh_step(*a->mvcc, g);
    uint64_t own = api_write_own_work(q);
    if (err || own > limit) {
        return api_write_reject(q, err ? err : api_write_explain_limit(a));
    }
    if (g->at < g->count) {
        return STEP_WEIGHS;
    }
    uint64_t unseen = q->shape.needs_weighing
                          ? g->depth * q->unseen
                          : q->shape.value_count * q->largest;
    uint64_t work = own + unseen;
    if (work > limit && t->writes.load.work == 0) {
        apply_weigh_end(
            g); /* All earlier writes are applied, so weigh again. */
        return STEP_WEIGHS;
    }
    q->work = work;
    q->response_bytes = g->bytes;
    /* The copies of the request fit into what charge.c has left free. */
    q->memory =
        (q->write.revoked_lease ? q->shape.memory : 0) + g->memory + g->bytes;
    switch (api_write_ask_gate(q)) {
    case WRITE_REJECT:
        return api_write_reject(q, API_WRITE_TOO_LARGE);
    case WRITE_HOLD:
        return api_write_hold(q);
    case WRITE_WAIT:
        return api_write_wait(q);
    case WRITE_ADMIT:
        break;
    }
    if (!api_allowance_take(c->call, g->bytes + unseen)) {
        memory_note_wait(a->config.budget);
        return api_write_wait(q);
    }
    t->writes.load.lag_work += write_gate_lags(&a->writes->gate) ? work : 0;
    c->reserved.memory = q->memory;
    c->reserved.response_bytes = g->bytes;
    api_write_dequeue(c);
    /* The leases may have gained keys while the write was queued. */
    const struct apply_shape shape = apply_shape_of(a->config.apply, &q->write);
    api_write_propose(c, t, &q->write, &shape, work, q->proceed);
    return STEP_LEFT;
}

/* Returns the held writes to the front of the tenant's queue. */
static void api_write_requeue(struct api *a, struct api_tenant *t)
{
    struct fair_queue *queue = &a->scheduler->queues[QUEUE_WRITE];
    struct list *held = &t->writes.held,
                *queued = fair_queue_of(queue, t->link.hash);
    if (queued && !list_empty(held)) {
        /* A weighing accounts only for writes that were proposed before it. */
        apply_weigh_end(&api_write_first(queued)->weighing);
    }
    while (!list_empty(held)) {
        struct waiter *w = container_of(held->prev, struct waiter, link);
        list_remove(&w->link);
        fair_queue_add(queue, w->owner, w, w->since_ms);
        fair_queue_promote(queue, w);
    }
}

/* Advances the first writes of the tenants in turn. True: all remaining writes
 * have to wait. */
bool api_write_run(struct waiter *job)
{
    struct api *a = container_of(job, struct api_writes, job)->api;
    struct fair_queue *queue = &a->scheduler->queues[QUEUE_WRITE];
    if (a->writes->has_flushed) {
        a->writes->has_flushed = false;
        list_each(it, next, &a->tenants->all)
        {
            api_write_requeue(a, container_of(it, struct api_tenant, in_all));
        }
    }
    struct waiter *w, *first_waiting = NULL;
    uint64_t end_work = mvcc_work(*a->mvcc) + API_SLICE_BYTES;
    for (int steps = 0; (w = fair_queue_peek(queue)) && w != first_waiting;
         steps++) {
        if (first_waiting == NULL &&
            (steps >= APPLY_STEP_KEYS || mvcc_work(*a->mvcc) >= end_work)) {
            return false;
        }
        fair_queue_end_turn(queue);
        struct api_queued_write *q =
            container_of(w, struct api_queued_write, waiter);
        bool is_work = api_meter_begin(a, q->call->call);
        bool waits = api_write_step(q) == STEP_WAITS;
        api_meter_end(a, is_work);
        first_waiting = !waits ? NULL : first_waiting ? first_waiting : w;
    }
    a->writes->is_running = false;
    return true;
}

/* A write without permission is rejected when it is applied, and must not learn
 * how many keys there are. */
static bool api_write_is_denied(struct api_call *c, const struct apply_write *w)
{
    struct api *a = c->api;
    struct auth_caller caller;
    if (!auth_is_on(a->auth) || !(w->txn || w->put || w->del)) {
        return false;
    }
    if (api_get_caller(a, c->call, &caller) != 0) {
        return true;
    }
    if (w->txn) {
        return apply_check_txn_keys(a->config.apply, &caller, w->txn) != 0;
    }
    return auth_check_keys(a->auth, &caller, AUTH_WRITE,
                           w->put ? w->put->key : w->del->key,
                           w->put ? (struct slice){NULL, 0} : w->del->end) != 0;
}

static void api_write_enqueue(struct api_call *c, struct api_tenant *t,
                              const struct apply_shape *shape)
{
    struct api *a = c->api;
    struct api_queued_write *q = c->kept;
    c->dequeue = api_write_dequeue;
    q->tenant = t;
    q->shape = *shape;
    q->refuse_ms = api_now_ms(a) + a->config.request_timeout_ms;
    fair_queue_add(&a->scheduler->queues[QUEUE_WRITE], t->link.hash, &q->waiter,
                   api_now_ms(a));
    api_write_wake(a);
}

void api_write(struct api_call *c, const struct apply_write *write,
               void (*proceed)(struct api_call *c))
{
    struct api *a = c->api;
    struct api_tenant *t = api_tenant_of(a, c->call);
    if (t == NULL) {
        api_call_fail(c, API_OVER_LIMIT);
        return;
    }
    struct apply_write own = *write, *w = &own;
    own.is_memory_only = !api_is_strict(a);
    struct apply_shape shape = apply_shape_of(a->config.apply, w);
    uint64_t worst =
        shape.work + (uint64_t)shape.value_count * a->config.request_bytes_max;
    const struct fair_queue *queue = &a->scheduler->queues[QUEUE_WRITE];
    if (!shape.needs_weighing && write_gate_is_open(&a->writes->gate, worst) &&
        (fair_queue_is_idle(queue) || !fair_queue_of(queue, t->link.hash)) &&
        (shape.value_count == 0 || memory_admits_read(a->config.budget))) {
        api_write_propose(c, t, w, &shape, worst, proceed);
    } else if (w->message.size > a->config.request_bytes_max ||
               api_write_is_denied(c, w)) {
        api_write_propose(c, t, w, &(struct apply_shape){0}, shape.work,
                          proceed);
    } else {
        api_write_keep(c, w, proceed);
        api_write_enqueue(c, t, &shape);
    }
}

/* ---- held writes ---- */

void api_write_tick(struct api *a)
{
    api_write_wake(a);
    list_each(it, safe, &a->tenants->all)
    {
        struct api_tenant *t = container_of(it, struct api_tenant, in_all);
        struct list *held = &t->writes.held;
        while (!list_empty(held) &&
               api_write_wait(api_write_first(held)) == STEP_LEFT) {
        }
        struct api_queued_write *q =
            list_empty(held) ? NULL : api_write_first(held);
        if (q && api_write_ask_gate(q) != WRITE_HOLD) {
            api_write_requeue(a, t);
            api_write_wake(a);
        }
    }
}
