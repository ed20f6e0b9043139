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
 * A write that has to wait for a disk (lag.c) or for memory is held outside of
 * the queue, so that lighter ones can pass.
 */
#include <inttypes.h>

#include "internal.h"

enum {
    /* Writes that are not weighed may reserve this fraction of the limit. */
    UNWEIGHED_DIVISOR = 4,
    LIGHT_DIVISOR = 64,
    /* A write with this many ranges is never rejected for their history. Taking
       a lock has one in each branch. */
    HISTORY_RANGES_MAX = 2,
};

/* A write in a tenant's queue; in the call's memory. */
struct api_queued_write {
    struct list link;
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

enum write_progress { WRITE_LEFT, WRITE_WEIGHS, WRITE_WAITS };

static struct api_queued_write *api_write_first(const struct list *writes)
{
    return container_of(writes->next, struct api_queued_write, link);
}

uint64_t api_write_light_work(const struct api *a)
{
    return a->config.write_work_max / LIGHT_DIVISOR;
}

/* ---- reservations ---- */

static bool api_write_run(struct waiter *w);

void api_write_wake(struct api *a)
{
    struct api_writes *all = &a->writes;
    if (!list_empty(&all->tenants) && !all->is_running) {
        all->is_running = true;
        api_run_in_slices(a, &all->job, api_write_run);
    }
}

void api_write_release(struct api *a, struct api_reserved *r)
{
    struct api_tenant *t = r->tenant;
    if (r->count) {
        api_space_release(a, r);
    }
    if (t) {
        r->tenant = NULL;
        t->writes.work -= r->work;
        t->writes.added -= r->added;
        t->writes.leased -= r->leased;
        t->writes.lease_count -= r->is_lease;
        t->writes.largest = t->writes.work ? t->writes.largest : 0;
        a->writes.work -= r->work;
        if (r->memory) {
            api_memory_promise(a, -(int64_t)r->memory);
            r->memory = 0;
        }
        api_write_wake(a);
    }
}

void api_write_reserve_lease(struct api_call *c)
{
    struct api_tenant *t = api_tenant_of(c->api, c->call);
    if (t) {
        c->reserved = (struct api_reserved){.tenant = t, .is_lease = true};
        t->writes.lease_count++;
    }
}

/* A revocation cannot be rejected, so the keys of a lease are limited. */
static int api_write_check_lease(struct api *a, const struct api_tenant *t,
                                 const struct apply_shape *shape)
{
    uint64_t limit = a->config.write_work_max;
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
    if (err == 0 && added && a->tenants.book->count) {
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
    t->writes.work += work;
    t->writes.added += added;
    t->writes.leased += shape->leased;
    t->writes.largest = added > t->writes.largest ? added : t->writes.largest;
    a->writes.work += work;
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

void api_write_dequeue(struct api_call *c)
{
    struct api_queued_write *q = c->queued;
    struct api_tenant *t = q->tenant;
    c->queued = NULL;
    apply_weigh_end(&q->weighing);
    list_remove(&q->link);
    if (list_empty(&t->writes.queue)) {
        list_remove(&t->writes.in_queued);
    }
    api_write_wake(c->api);
}

static enum write_progress api_write_reject(struct api_queued_write *q, int err)
{
    api_write_dequeue(q->call);
    api_call_fail(q->call, err);
    return WRITE_LEFT;
}

static enum write_progress api_write_wait(struct api_queued_write *q)
{
    return api_now_ms(q->call->api) < q->refuse_ms
               ? WRITE_WAITS
               : api_write_reject(q, API_TOO_MANY_REQUESTS);
}

static enum write_progress api_write_hold(struct api_queued_write *q)
{
    api_write_dequeue(q->call);
    q->call->queued = q;
    list_append(&q->tenant->writes.held, &q->link);
    return WRITE_LEFT;
}

static int api_write_explain_limit(struct api *a)
{
    buf_printf(api_tenant_refusal(a, API_LIMIT_WORK),
               "the write would read or change more than %" PRIu64
               " bytes, counting %d for each key (--max-write-work-bytes); "
               "split it into smaller ranges",
               a->config.write_work_max, MVCC_ROW_WORK);
    return API_OVER_LIMIT;
}

/* Keys that are put through another member are not weighed, and each adds its
 * work once for every range that has it. So among tenants, ranges may overlap
 * only as often as they can in a Txn that is not nested. */
static int api_write_check_depth(struct api *a, uint32_t depth)
{
    uint64_t limit = 3 * (uint64_t)a->config.txn_ops_max;
    if (depth <= limit || a->config.members->count == 1 ||
        !limits_exist(a->tenants.limits)) {
        return 0;
    }
    buf_printf(api_tenant_refusal(a, API_LIMIT_WORK),
               "more than %" PRIu64 " ranges of the transaction overlap (three "
               "times --max-txn-ops); split the transaction",
               limit);
    return API_OVER_LIMIT;
}

/* A strict member also has a budget for changes and responses. Writes that
 * could pass without being weighed always get it, and the heaviest ones need no
 * more than a node has while it is otherwise idle. */
static bool api_write_is_in_budget(const struct api *a, uint64_t bytes)
{
    const struct memory_budget *u = a->config.budget;
    uint64_t all = a->writes.work + bytes;
    if (u == NULL || !api_is_strict(a) ||
        all <= a->config.write_work_max / UNWEIGHED_DIVISOR) {
        return true;
    }
    /* The total has the delta only up to the limit; see room.c. */
    int64_t uncounted = (int64_t)mvcc_delta_bytes(*a->mvcc) - u->share;
    int64_t spare = unread_spare(u) - (uncounted > 0 ? uncounted : 0);
    return spare >= (int64_t)all ||
           spare >= (UNREAD_CEILING_FACTOR - 1) * u->share;
}

/* A write that has waited half of its time for this member's disk passes if
 * that leaves a quarter of the memory free. */
static bool api_write_waits_for_disk(const struct api_queued_write *q)
{
    const struct api *a = q->call->api;
    const struct memory_budget *u = a->config.budget;
    return !api_lag_allows_work(a, q->tenant, q->work) &&
           (api_is_strict(a) || a->writes.peer_flush_lag ||
            api_now_ms(a) + a->config.request_timeout_ms / 2 < q->refuse_ms ||
            unread_spare(u) < 2 * u->share + (int64_t)q->memory);
}

static enum memory_verdict api_write_request_memory(struct api_queued_write *q)
{
    struct api *a = q->call->api;
    enum memory_verdict own = api_memory_request(a, q->memory);
    return own == MEMORY_FITS
               ? api_memory_ask_peers(a, q->memory - q->response_bytes,
                                      &q->refresh)
               : own;
}

/* The work that the weighing has found so far. It is above the limit only if
 * the write has to be rejected. */
static uint64_t api_write_own_work(const struct api_queued_write *q)
{
    const struct apply_weighing *g = &q->weighing;
    uint64_t limit = q->call->api->config.write_work_max;
    uint64_t work = q->write.is_memory_only
                        ? q->shape.memory + g->memory + g->bytes
                        : q->shape.work + g->work;
    work += g->depth * q->shape.added;
    bool is_exempt = q->write.is_memory_only || q->write.revoked_lease ||
                     (q->shape.range_count <= HISTORY_RANGES_MAX &&
                      work - g->history_work <= limit);
    return is_exempt && work > limit ? limit : work;
}

static enum write_progress api_write_step(struct api_queued_write *q)
{
    struct api_call *c = q->call;
    struct api *a = c->api;
    struct api_tenant *t = q->tenant;
    struct apply_weighing *g = &q->weighing;
    uint64_t limit = a->config.write_work_max;
    if (g->spans == NULL) {
        apply_weigh_begin(a->config.apply, &q->write, &q->shape, g);
        q->unseen = t->writes.added;
        q->largest = t->writes.largest;
    }
    int err = api_write_check_depth(a, g->depth);
    err = err ? err : apply_weigh_step(*a->mvcc, g);
    uint64_t own = api_write_own_work(q);
    if (err || own > limit) {
        return api_write_reject(q, err ? err : api_write_explain_limit(a));
    }
    if (g->at < g->count) {
        return WRITE_WEIGHS;
    }
    uint64_t unseen = q->shape.needs_weighing
                          ? g->depth * q->unseen
                          : q->shape.value_count * q->largest;
    uint64_t work = own + unseen;
    if (work > limit && t->writes.work == 0) {
        apply_weigh_end(
            g); /* All earlier writes are applied, so weigh again. */
        return WRITE_WEIGHS;
    }
    q->work = work;
    q->response_bytes = g->bytes;
    /* The copies of the request fit into what charge.c has left free. */
    q->memory =
        (q->write.revoked_lease ? q->shape.memory : 0) + g->memory + g->bytes;
    enum memory_verdict verdict = api_write_request_memory(q);
    if (verdict == MEMORY_TOO_LARGE) {
        return api_write_reject(q, API_WRITE_TOO_LARGE);
    }
    if (verdict == MEMORY_WAIT || api_write_waits_for_disk(q)) {
        return api_write_hold(q);
    }
    bool has_memory = api_write_is_in_budget(a, work + g->bytes);
    bool fits = t->writes.work + work <= api_write_light_work(a) ||
                (work <= limit &&
                 a->writes.work + work <= limit + limit / UNWEIGHED_DIVISOR &&
                 has_memory);
    if (!fits || !api_room_take(c->call, g->bytes + unseen)) {
        if (fits || !has_memory) {
            memory_note_wait(a->config.budget);
        }
        return api_write_wait(q);
    }
    api_lag_count_work(a, t, work);
    c->reserved.memory = q->memory;
    c->reserved.response_bytes = g->bytes;
    api_write_dequeue(c);
    /* The leases may have gained keys while the write was queued. */
    const struct apply_shape shape = apply_shape_of(a->config.apply, &q->write);
    api_write_propose(c, t, &q->write, &shape, work, q->proceed);
    return WRITE_LEFT;
}

/* Advances the first writes of the tenants in turn. True: all remaining
 * writes have to wait. */
static bool api_write_run(struct waiter *w)
{
    struct api *a = container_of(w, struct api, writes.job);
    struct list *tenants = &a->writes.tenants;
    const struct api_tenant *first_waiting = NULL;
    uint64_t end_work = mvcc_work(*a->mvcc) + API_SLICE_BYTES;
    for (int steps = 0; !list_empty(tenants); steps++) {
        struct api_tenant *t =
            container_of(tenants->next, struct api_tenant, writes.in_queued);
        if (t == first_waiting) {
            break;
        }
        if (first_waiting == NULL &&
            (steps >= APPLY_STEP_KEYS || mvcc_work(*a->mvcc) >= end_work)) {
            return false;
        }
        list_remove(&t->writes.in_queued);
        list_append(tenants, &t->writes.in_queued);
        struct api_queued_write *q = api_write_first(&t->writes.queue);
        bool is_work = api_work_begin(a, q->call->call);
        bool waits = api_write_step(q) == WRITE_WAITS;
        api_work_end(a, is_work);
        first_waiting = !waits ? NULL : first_waiting ? first_waiting : t;
    }
    a->writes.is_running = false;
    return true;
}

/* A write without permission is rejected when it is applied, and must not learn
 * how many keys there are. */
static bool api_write_is_denied(struct api_call *c, const struct apply_write *w)
{
    struct api *a = c->api;
    struct auth_caller who;
    if (!auth_is_on(a->tenants.auth) || !(w->txn || w->put || w->del)) {
        return false;
    }
    if (api_get_caller(a, c->call, &who) != 0) {
        return true;
    }
    if (w->txn) {
        return apply_check_txn_keys(a->config.apply, &who, w->txn) != 0;
    }
    return auth_check_keys(a->tenants.auth, &who, AUTH_WRITE,
                           w->put ? w->put->key : w->del->key,
                           w->put ? (struct slice){NULL, 0} : w->del->end) != 0;
}

static void api_write_enqueue(struct api_call *c, struct api_tenant *t,
                              const struct apply_shape *shape)
{
    struct api *a = c->api;
    struct api_queued_write *q = c->queued = c->kept;
    q->tenant = t;
    q->shape = *shape;
    q->refuse_ms = api_now_ms(a) + a->config.request_timeout_ms;
    if (list_empty(&t->writes.queue)) {
        list_append(&a->writes.tenants, &t->writes.in_queued);
    }
    list_append(&t->writes.queue, &q->link);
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
    if (!shape.needs_weighing && list_empty(&t->writes.queue) &&
        !api_lag_exists(a) &&
        a->writes.work + worst <=
            a->config.write_work_max / UNWEIGHED_DIVISOR &&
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

void api_write_requeue(struct api *a, struct api_tenant *t)
{
    struct list *held = &t->writes.held, *queue = &t->writes.queue;
    if (list_empty(held)) {
        return;
    }
    if (list_empty(queue)) {
        list_append(&a->writes.tenants, &t->writes.in_queued);
    } else {
        /* A weighing accounts only for writes that were proposed before it. */
        apply_weigh_end(&api_write_first(queue)->weighing);
    }
    list_move_all(held, queue);
    list_move_all(queue, held);
}

void api_write_tick(struct api *a)
{
    api_write_wake(a);
    list_each(it, safe, &a->tenants.all)
    {
        struct api_tenant *t = container_of(it, struct api_tenant, in_all);
        struct list *held = &t->writes.held;
        while (!list_empty(held) &&
               api_write_wait(api_write_first(held)) == WRITE_LEFT) {
        }
        struct api_queued_write *q =
            list_empty(held) ? NULL : api_write_first(held);
        if (q && api_write_request_memory(q) != MEMORY_WAIT &&
            !api_write_waits_for_disk(q)) {
            api_write_requeue(a, t);
            api_write_wake(a);
        }
    }
}
