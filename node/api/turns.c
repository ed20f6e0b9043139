/* Calls that wait for time, memory, room in the log or a slot. Each need has a
 * fair queue, in which the tenants take turns. */
#include "internal.h"

static const uint32_t slots_max[QUEUE_KINDS] = {
    [QUEUE_HASHER] = ADMIT_HASHER_SLOTS,
    [QUEUE_FORWARD] = ADMIT_FORWARD_SLOTS,
    [QUEUE_QUERY] = ADMIT_QUERY_SLOTS,
};

bool api_turn_is_free(const struct api *a)
{
    return fair_queue_is_idle(&a->queues[QUEUE_READ]) && api_room_in_pass(a);
}

void api_turn_await_as(struct api *a, uint64_t owner, enum queue_kind need,
                       struct waiter *w, bool (*begin)(struct waiter *w))
{
    w->run = begin;
    fair_queue_add(&a->queues[need], owner, w, api_now_ms(a));
    api_later(a);
}

void api_turn_await(struct grpc_call *call, enum queue_kind need,
                    struct waiter *w, bool (*begin)(struct waiter *w))
{
    struct api *a = api_of(call);
    api_turn_await_as(a, grpc_call_charge(call)->owner, need, w, begin);
    if (need == QUEUE_READ && grpc_call_metadata(call, API_RENEWAL_KEY).data) {
        fair_queue_promote(&a->queues[need], w);
    }
}

bool api_turn_give(struct api *a, enum queue_kind need)
{
    struct fair_queue *q = &a->queues[need];
    struct waiter *w = fair_queue_take(q, api_now_ms(a));
    if (w == NULL) {
        return false;
    }
    uint64_t before = api_room_work(a);
    api_room_spend(a, ADMIT_CALL_BYTES);
    w->run(w);
    if (need == QUEUE_READ || need == QUEUE_PROPOSAL) {
        fair_queue_charge(q, api_room_work_since(a, before));
    } else {
        fair_queue_end_turn(q);
    }
    return true;
}

/* A waiting call keeps its tenant in the table. */
static const struct api_tenant *api_waiting_tenant(const struct api *a,
                                                   const struct waiter *w)
{
    struct table_link *found = table_find(&a->tenants.by_name, w->owner);
    assert(found);
    return container_of(found, struct api_tenant, link);
}

static bool api_waiter_has_allowance(void *ctx, struct waiter *w)
{
    const struct api *a = ctx;
    return memory_admits_read(a->config.budget) ||
           api_room_has_half(a, api_waiting_tenant(a, w));
}

/* Slots may be held for seconds, so light tenants have a reserve. */
static bool api_slot_fits(const struct api *a, const struct api_tenant *t,
                          enum queue_kind need)
{
    uint32_t limit = slots_max[need];
    bool is_light = t->slot_count < limit / ADMIT_LIGHT_DIVISOR;
    return a->slot_counts[need] <
           limit + (is_light ? limit / ADMIT_RESERVE_DIVISOR : 0);
}

static bool api_waiter_may_forward(void *ctx, struct waiter *w)
{
    return api_slot_fits(ctx, api_waiting_tenant(ctx, w), QUEUE_FORWARD);
}

bool api_turns_need_memory(struct api *a)
{
    return fair_queue_peek(&a->queues[QUEUE_MEMORY]) ||
           fair_queue_peek(&a->queues[QUEUE_ALLOWANCE]);
}

/* Each queue gets one turn even in a full pass, so that none starves. */
static bool api_queue_has_time(const struct api *a, uint64_t work_before)
{
    return api_room_in_pass(a) ||
           api_room_work_since(a, work_before) < ADMIT_TURN_WORK;
}

bool api_turns_give(struct api *a)
{
    /* Reads that have waited for memory go first, before new ones take it. Only
     * a few begin, because their first slices do not show their size. */
    uint64_t before = api_room_work(a);
    for (int i = 0;
         i < 2 * ADMIT_TURN_SLICES && memory_admits_read(a->config.budget) &&
         api_turn_give(a, QUEUE_MEMORY) && api_queue_has_time(a, before);
         i++) {
    }
    before = api_room_work(a);
    while (api_turn_give(a, QUEUE_READ) && api_queue_has_time(a, before)) {
    }
    before = api_room_work(a);
    for (int i = 0;
         i < 2 * ADMIT_TURN_SLICES &&
         fair_queue_find(&a->queues[QUEUE_ALLOWANCE], api_waiter_has_allowance,
                         a) &&
         api_turn_give(a, QUEUE_ALLOWANCE) && api_queue_has_time(a, before);
         i++) {
    }
    while (replica_window_is_open(a->config.replica) &&
           api_turn_give(a, QUEUE_PROPOSAL)) {
    }
    for (enum queue_kind need = QUEUE_HASHER; need <= QUEUE_QUERY; need++) {
        while (a->slot_counts[need] < slots_max[need] &&
               api_turn_give(a, need)) {
        }
    }
    while (
        fair_queue_find(&a->queues[QUEUE_FORWARD], api_waiter_may_forward, a)) {
        api_turn_give(a, QUEUE_FORWARD);
    }
    return fair_queue_peek(&a->queues[QUEUE_READ]);
}

/* ---- proposals ---- */

static bool api_turn_admit(struct waiter *w)
{
    struct api_call *c = container_of(w, struct api_call, deferral);
    api_room_spend(c->api, c->proposal.data->size);
    replica_propose_admit(c->api->config.replica, &c->proposal);
    return true;
}

void api_call_propose_in_turn(struct api_call *c)
{
    struct api *a = c->api;
    c->proposal.is_deferred = !fair_queue_is_idle(&a->queues[QUEUE_PROPOSAL]) ||
                              !replica_window_is_open(a->config.replica);
    if (c->proposal.is_deferred) {
        api_turn_await(c->call, QUEUE_PROPOSAL, &c->deferral, api_turn_admit);
    }
    replica_propose(a->config.replica, &c->proposal);
}

void api_turns_wake_proposals(struct api *a)
{
    if (!fair_queue_is_idle(&a->queues[QUEUE_PROPOSAL])) {
        api_later(a);
    }
}

/* ---- slots ---- */

bool api_slot_is_free(const struct api *a, const struct api_tenant *t,
                      enum queue_kind need)
{
    return api_slot_fits(a, t, need) && fair_queue_is_idle(&a->queues[need]);
}

void api_slot_take(struct api *a, struct api_tenant *t, enum queue_kind need)
{
    a->slot_counts[need]++;
    t->slot_count++;
}

void api_slot_release(struct api *a, struct api_tenant *t, enum queue_kind need)
{
    assert(a->slot_counts[need] && t->slot_count);
    a->slot_counts[need]--;
    t->slot_count--;
    if (!fair_queue_is_idle(&a->queues[need])) {
        api_later(a);
    }
}

/* ---- unary calls ---- */

static bool api_turn_has_come(struct waiter *w)
{
    struct api_call *c = container_of(w, struct api_call, wait);
    struct api *a = c->api;
    bool is_work = api_work_begin(a, c->call);
    c->proceed(c);
    api_work_end(a, is_work);
    return true;
}

void api_call_await(struct api_call *c, enum queue_kind need,
                    void (*proceed)(struct api_call *c))
{
    c->proceed = proceed;
    api_turn_await(c->call, need, &c->wait, api_turn_has_come);
}

void api_call_take_turn(struct api_call *c, void (*proceed)(struct api_call *c))
{
    if (api_turn_is_free(c->api)) {
        proceed(c);
    } else {
        api_call_await(c, QUEUE_READ, proceed);
    }
}

void api_call_await_slot(struct api_call *c, enum queue_kind need,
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
    api_call_await(c, QUEUE_READ, proceed);
    return true;
}

static void api_turns_on_peers(struct api_call *c)
{
    api_slot_take(c->api, api_charged_tenant(c->call), QUEUE_QUERY);
    c->with_peers(c);
}

void api_call_take_peers(struct api_call *c,
                         void (*proceed)(struct api_call *c))
{
    c->with_peers = proceed;
    api_call_await_slot(c, QUEUE_QUERY, api_turns_on_peers);
}

void api_release_peers(struct grpc_call *call)
{
    api_slot_release(api_of(call), api_charged_tenant(call), QUEUE_QUERY);
}
