/*
 * Calls that cannot go on now, because the pass of the loop has done enough
 * work, memory is short, or another limit of enum api_need is reached. Each
 * tenant has its own queues, and the tenants take turns, so a call waits for
 * one turn of each other tenant at most. A turn is one call, but a turn of
 * API_NEEDS_TIME or API_NEEDS_WINDOW may include several light calls.
 *
 * Some reads cannot be divided into slices. A write needs several passes, and
 * would wait for such a read in each of them. So after a long step, its tenant
 * rests for as many passes as the slices would have taken.
 */
#include "internal.h"

enum {
    /* The least work of a call, which bounds their number in a pass. */
    CALL_WORK = 4 << 10,
    /* A tenant keeps its turn until it has done this much work. */
    TURN_WORK = 1 << 20,
    /* The work of a slice stays below this limit, even with a large last row.
     */
    LONG_STEP_WORK = 2 * ADMIT_PASS_WORK,
    /* Reads that begin in one pass after they have waited for memory. */
    MEMORY_TURNS_MAX = 16,
    /* Slots may be held for seconds. So when all are taken, a further quarter
     * is open to the tenants that hold less than 1/32 of them. */
    SPARE_SLOTS_DIVISOR = 4,
    FEW_SLOTS_DIVISOR = 32,
};

static const uint32_t slots_max[API_NEEDS] = {
    /* This many jobs keep the hashing threads busy. The limit is low because
     * a job that has been handed to a thread cannot be canceled. */
    [API_NEEDS_HASHER] = 4,
    [API_NEEDS_FORWARD] = ADMIT_FORWARD_SLOTS,
    [API_NEEDS_QUERY] = ADMIT_QUERY_SLOTS,
};

void api_queues_init(struct api_queue queues[API_NEEDS])
{
    for (int need = 0; need < API_NEEDS; need++) {
        list_init(&queues[need].waits);
        list_init(&queues[need].link);
    }
}

bool api_queues_are_idle(const struct api_queue queues[API_NEEDS])
{
    bool are_idle = true;
    for (int need = 0; need < API_NEEDS; need++) {
        are_idle &=
            list_empty(&queues[need].link) && queues[need].slot_count == 0;
    }
    return are_idle;
}

void api_turns_init(struct api *a)
{
    for (int need = 0; need < API_NEEDS; need++) {
        list_init(&a->turns.queues[need]);
    }
}

bool api_turn_is_free(const struct api *a)
{
    return list_empty(&a->turns.queues[API_NEEDS_TIME]) && api_room_in_pass(a);
}

void api_turn_await(struct grpc_call *call, enum api_need need,
                    struct api_wait *w, bool (*begin)(struct api_wait *w))
{
    struct api_tenant *t = api_charged_tenant(call);
    api_turn_await_as(api_of(call), t, need, w, begin);
    if (need == API_NEEDS_TIME &&
        grpc_call_metadata(call, API_RENEWAL_KEY).data) {
        list_remove(&w->link);
        list_insert(&t->queues[need].waits, 0, &w->link);
    }
}

static void api_turn_join(struct api *a, enum api_need need,
                          struct api_queue *q)
{
    if (list_empty(&q->link)) {
        list_append(&a->turns.queues[need], &q->link);
    }
    api_later(a);
}

void api_turn_await_as(struct api *a, struct api_tenant *t, enum api_need need,
                       struct api_wait *w, bool (*begin)(struct api_wait *w))
{
    w->poll = begin;
    list_append(&t->queues[need].waits, &w->link);
    api_turn_join(a, need, &t->queues[need]);
}

static void api_turn_rest(struct api *a, enum api_need need,
                          struct api_queue *q, uint64_t work)
{
    if (work >= LONG_STEP_WORK) {
        q->rest_count = (uint32_t)(work / ADMIT_PASS_WORK);
        api_turn_join(a, need, q);
    }
}

static void api_turn_extend(struct api *a, enum api_need need,
                            struct api_queue *q, uint64_t work)
{
    a->turns.work[need] += work;
    if (a->turns.work[need] < TURN_WORK && !list_empty(&q->waits)) {
        list_remove(&q->link);
        list_insert(&a->turns.queues[need], 0, &q->link);
    } else {
        a->turns.work[need] = 0;
    }
}

bool api_turn_give(struct api *a, enum api_need need)
{
    struct list *queues = &a->turns.queues[need];
    while (!list_empty(queues)) {
        struct api_queue *q =
            container_of(queues->next, struct api_queue, link);
        list_remove(&q->link);
        if (q->rest_count) {
            q->rest_count--;
            api_turn_join(a, need, q);
            return false;
        }
        if (list_empty(&q->waits)) {
            continue; /* its calls have ended */
        }
        struct api_wait *w = container_of(q->waits.next, struct api_wait, link);
        list_remove(&w->link);
        if (!list_empty(&q->waits)) {
            list_append(queues, &q->link);
        }
        uint64_t before = api_room_work(a);
        api_room_spend(a, CALL_WORK);
        w->poll(w);
        uint64_t work = api_room_work_since(a, before);
        if (need == API_NEEDS_TIME || need == API_NEEDS_WINDOW) {
            api_turn_extend(a, need, q, work);
        }
        if (need <= API_NEEDS_ALLOWANCE) {
            api_turn_rest(a, need, q, work);
        }
        return true;
    }
    return false;
}

/* Gives a turn to tenants that have read enough of their responses. */
static void api_turns_give_allowances(struct api *a)
{
    struct list *queues = &a->turns.queues[API_NEEDS_ALLOWANCE];
    for (int i = 0; i < MEMORY_TURNS_MAX && !list_empty(queues) &&
                    (i == 0 || api_room_in_pass(a));
         i++) {
        struct list *first = queues->next;
        const struct api_tenant *t = container_of(
            first, struct api_tenant, queues[API_NEEDS_ALLOWANCE].link);
        const struct api_queue *q = &t->queues[API_NEEDS_ALLOWANCE];
        if (q->rest_count == 0 && list_empty(&q->waits)) {
            list_remove(first);
        } else if (q->rest_count == 0 &&
                   !memory_admits_read(a->config.budget) &&
                   !api_room_has_half(a, t)) {
            list_remove(first);
            list_append(queues, first);
        } else if (!api_turn_give(a, API_NEEDS_ALLOWANCE)) {
            return;
        }
    }
}

static bool api_slot_fits(const struct api *a, const struct api_queue *q,
                          enum api_need need)
{
    uint32_t most = slots_max[need];
    bool has_few = q->slot_count < most / FEW_SLOTS_DIVISOR;
    return a->turns.slot_counts[need] <
           most + (has_few ? most / SPARE_SLOTS_DIVISOR : 0);
}

/* Gives a turn to the first tenant that may take a slot. */
static bool api_turn_give_slot(struct api *a, enum api_need need)
{
    struct list *queues = &a->turns.queues[need];
    list_each(link, next, queues)
    {
        struct api_queue *q = container_of(link, struct api_queue, link);
        if (list_empty(&q->waits)) {
            list_remove(link);
        } else if (api_slot_fits(a, q, need)) {
            list_remove(link);
            list_insert(queues, 0, link);
            return api_turn_give(a, need);
        }
    }
    return false;
}

bool api_turns_need_memory(const struct api *a)
{
    return !list_empty(&a->turns.queues[API_NEEDS_MEMORY]) ||
           !list_empty(&a->turns.queues[API_NEEDS_ALLOWANCE]);
}

bool api_turns_give(struct api *a)
{
    /* One read of each kind begins in any case, so none of them starves. Reads
     * that wait for memory go first, before new reads take that memory. */
    for (int i = 0; i < MEMORY_TURNS_MAX && (i == 0 || api_room_in_pass(a)) &&
                    memory_admits_read(a->config.budget) &&
                    api_turn_give(a, API_NEEDS_MEMORY);
         i++) {
    }
    /* A turn of light reads must not last for many passes. */
    uint64_t before = api_room_work(a);
    while (
        api_turn_give(a, API_NEEDS_TIME) &&
        (api_room_in_pass(a) || api_room_work_since(a, before) < TURN_WORK)) {
    }
    api_turns_give_allowances(a);
    while (replica_window_is_open(a->config.replica) &&
           api_turn_give(a, API_NEEDS_WINDOW)) {
    }
    for (enum api_need need = API_NEEDS_HASHER; need < API_NEEDS; need++) {
        while (api_turn_give_slot(a, need)) {
        }
    }
    return !list_empty(&a->turns.queues[API_NEEDS_TIME]);
}

/* ---- proposals ---- */

static bool api_turn_admit(struct api_wait *w)
{
    struct api_call *c = container_of(w, struct api_call, deferral);
    api_room_spend(c->api, c->proposal.data->size);
    replica_propose_admit(c->api->config.replica, &c->proposal);
    return true;
}

void api_call_propose_in_turn(struct api_call *c)
{
    struct api *a = c->api;
    c->proposal.is_deferred = !list_empty(&a->turns.queues[API_NEEDS_WINDOW]) ||
                              !replica_window_is_open(a->config.replica);
    if (c->proposal.is_deferred) {
        api_turn_await(c->call, API_NEEDS_WINDOW, &c->deferral, api_turn_admit);
    }
    replica_propose(a->config.replica, &c->proposal);
}

void api_turns_wake_proposals(struct api *a)
{
    if (!list_empty(&a->turns.queues[API_NEEDS_WINDOW])) {
        api_later(a);
    }
}

/* ---- slots ---- */

bool api_slot_is_free(const struct api *a, const struct api_tenant *t,
                      enum api_need need)
{
    return api_slot_fits(a, &t->queues[need], need) &&
           list_empty(&a->turns.queues[need]);
}

void api_slot_take(struct api *a, struct api_tenant *t, enum api_need need)
{
    a->turns.slot_counts[need]++;
    t->queues[need].slot_count++;
}

void api_slot_release(struct api *a, struct api_tenant *t, enum api_need need)
{
    a->turns.slot_counts[need]--;
    t->queues[need].slot_count--;
    if (!list_empty(&a->turns.queues[need])) {
        api_later(a);
    }
}

/* ---- unary calls ---- */

static bool api_turn_has_come(struct api_wait *w)
{
    struct api_call *c = container_of(w, struct api_call, wait);
    struct api *a = c->api;
    bool is_work = api_work_begin(a, c->call);
    c->proceed(c);
    api_work_end(a, is_work);
    return true;
}

void api_call_await(struct api_call *c, enum api_need need,
                    void (*proceed)(struct api_call *c))
{
    c->proceed = proceed;
    api_turn_await(c->call, need, &c->wait, api_turn_has_come);
}

void api_call_take_turn(struct api_call *c, void (*proceed)(struct api_call *c))
{
    struct api *a = c->api;
    if (!api_turn_is_free(a)) {
        api_call_await(c, API_NEEDS_TIME, proceed);
        return;
    }
    struct api_queue *q = &api_charged_tenant(c->call)->queues[API_NEEDS_TIME];
    uint64_t before = api_room_work(a);
    proceed(c);
    api_turn_rest(a, API_NEEDS_TIME, q, api_room_work_since(a, before));
}

void api_call_await_slot(struct api_call *c, enum api_need need,
                         void (*proceed)(struct api_call *c))
{
    if (api_slot_is_free(c->api, api_charged_tenant(c->call), need)) {
        proceed(c);
    } else {
        api_call_await(c, need, proceed);
    }
}

bool api_call_take_room(struct api_call *c, uint64_t bytes,
                        void (*retry)(struct api_call *c))
{
    /* The responses of earlier calls may have grown since this one began. */
    if (api_charge(c->call, 0) != 0) {
        api_call_fail(c, API_OVER_LIMIT);
        return false;
    }
    if (!api_room_take(c->call, bytes)) {
        api_call_await(c, api_room_need(c->call), retry);
        return false;
    }
    api_room_spend(c->api, bytes);
    return true;
}

bool api_call_pause(struct api_call *c, void (*proceed)(struct api_call *c))
{
    if (api_room_in_pass(c->api)) {
        return false;
    }
    api_call_await(c, API_NEEDS_TIME, proceed);
    return true;
}

static void api_turns_on_peers(struct api_call *c)
{
    api_slot_take(c->api, api_charged_tenant(c->call), API_NEEDS_QUERY);
    c->with_peers(c);
}

void api_call_take_peers(struct api_call *c,
                         void (*proceed)(struct api_call *c))
{
    c->with_peers = proceed;
    api_call_await_slot(c, API_NEEDS_QUERY, api_turns_on_peers);
}

void api_release_peers(struct grpc_call *call)
{
    api_slot_release(api_of(call), api_charged_tenant(call), API_NEEDS_QUERY);
}
