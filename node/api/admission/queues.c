/* Calls that wait for time, memory, room in the log or a slot. Each need has a
 * fair queue, in which the tenants take turns. */
#include "internal.h"

static const uint32_t slots_max[QUEUE_KINDS] = {
    [QUEUE_HASHER] = ADMIT_HASHER_SLOTS,
    [QUEUE_FORWARD] = ADMIT_FORWARD_SLOTS,
    [QUEUE_QUERY] = ADMIT_QUERY_SLOTS,
};

void api_queues_init(struct api *a)
{
    fair_queue_init(&a->scheduler->slices, QUEUE_SLICE);
    fair_queue_init(&a->scheduler->offloads, QUEUE_SLICE);
    for (enum queue_kind kind = 0; kind < QUEUE_INPUT; kind++) {
        fair_queue_init(&a->scheduler->queues[kind], kind);
    }
}

void api_queues_release(struct api *a)
{
    fair_queue_release(&a->scheduler->slices);
    fair_queue_release(&a->scheduler->offloads);
    for (enum queue_kind kind = 0; kind < QUEUE_INPUT; kind++) {
        fair_queue_release(&a->scheduler->queues[kind]);
    }
}

bool api_may_read_now(const struct api *a)
{
    return fair_queue_is_idle(&a->scheduler->queues[QUEUE_READ]) &&
           api_pass_has_time(a);
}

void api_queue_add_as(struct api *a, uint64_t owner, enum queue_kind need,
                      struct waiter *w, bool (*begin)(struct waiter *w))
{
    w->run = begin;
    fair_queue_add(&a->scheduler->queues[need], owner, w, api_now_ms(a));
    api_schedule(a);
}

void api_queue_add(struct grpc_call *call, enum queue_kind need,
                   struct waiter *w, bool (*begin)(struct waiter *w))
{
    struct api *a = api_of(call);
    api_queue_add_as(a, grpc_call_charge(call)->owner, need, w, begin);
    if (need == QUEUE_READ && grpc_call_metadata(call, API_RENEWAL_KEY).data) {
        fair_queue_promote(&a->scheduler->queues[need], w);
    }
}

bool api_queue_run_next(struct api *a, enum queue_kind need)
{
    struct fair_queue *q = &a->scheduler->queues[need];
    struct waiter *w = fair_queue_take(q, api_now_ms(a));
    if (w == NULL) {
        return false;
    }
    uint64_t before = api_total_work(a);
    api_pass_spend(a, ADMIT_QUEUED_CALL_WORK);
    w->run(w);
    /* On a narrow link, a whole turn of proposals would take seconds. */
    if (need == QUEUE_READ ||
        (need == QUEUE_PROPOSAL && replica_window_is_open(a->config.replica))) {
        fair_queue_charge(q, api_work_since(a, before));
    } else {
        fair_queue_end_turn(q);
    }
    return true;
}

/* A waiting call keeps its tenant in the table. */
static const struct api_tenant *api_waiting_tenant(const struct api *a,
                                                   const struct waiter *w)
{
    struct table_link *found = table_find(&a->tenants->by_name, w->owner);
    assert(found);
    return container_of(found, struct api_tenant, link);
}

static bool api_waiter_has_allowance(void *ctx, struct waiter *w)
{
    const struct api *a = ctx;
    return memory_admits_read(a->config.budget) ||
           api_allowance_has_half(a, api_waiting_tenant(a, w));
}

/* Slots may be held for seconds, so light tenants have a reserve. */
static bool api_slot_fits(const struct api *a, const struct api_tenant *t,
                          enum queue_kind need)
{
    uint32_t limit = slots_max[need];
    bool is_light = t->slot_count < limit / ADMIT_SLOT_LIGHT_DIVISOR;
    return a->scheduler->slot_counts[need] <
           limit + (is_light ? limit / ADMIT_SLOT_RESERVE_DIVISOR : 0);
}

static bool api_waiter_may_forward(void *ctx, struct waiter *w)
{
    return api_slot_fits(ctx, api_waiting_tenant(ctx, w), QUEUE_FORWARD);
}

bool api_queues_need_memory(struct api *a)
{
    return fair_queue_peek(&a->scheduler->queues[QUEUE_MEMORY]) ||
           fair_queue_peek(&a->scheduler->queues[QUEUE_ALLOWANCE]);
}

/* Each queue gets one turn even in a full pass, so that none starves. */
static bool api_queue_has_time(const struct api *a, uint64_t work_before)
{
    return api_pass_has_time(a) ||
           api_work_since(a, work_before) < ADMIT_TURN_WORK;
}

bool api_queues_run(struct api *a)
{
    /* Reads that have waited for memory go first, before new ones take it. Only
     * a few begin, because their first slices do not show their size. */
    uint64_t before = api_total_work(a);
    for (int i = 0;
         i < ADMIT_PASS_RESUMED_READS && memory_admits_read(a->config.budget) &&
         api_queue_run_next(a, QUEUE_MEMORY) && api_queue_has_time(a, before);
         i++) {
    }
    before = api_total_work(a);
    while (api_queue_run_next(a, QUEUE_READ) && api_queue_has_time(a, before)) {
    }
    before = api_total_work(a);
    for (int i = 0; i < ADMIT_PASS_ALLOWANCE_READS &&
                    fair_queue_find(&a->scheduler->queues[QUEUE_ALLOWANCE],
                                    api_waiter_has_allowance, a) &&
                    api_queue_run_next(a, QUEUE_ALLOWANCE) &&
                    api_queue_has_time(a, before);
         i++) {
    }
    while (replica_window_is_open(a->config.replica) &&
           api_queue_run_next(a, QUEUE_PROPOSAL)) {
    }
    for (enum queue_kind need = QUEUE_HASHER; need <= QUEUE_QUERY; need++) {
        while (a->scheduler->slot_counts[need] < slots_max[need] &&
               api_queue_run_next(a, need)) {
        }
    }
    while (fair_queue_find(&a->scheduler->queues[QUEUE_FORWARD],
                           api_waiter_may_forward, a)) {
        api_queue_run_next(a, QUEUE_FORWARD);
    }
    return fair_queue_peek(&a->scheduler->queues[QUEUE_READ]);
}

/* ---- proposals ---- */

void api_wake_proposals(struct api *a)
{
    if (!fair_queue_is_idle(&a->scheduler->queues[QUEUE_PROPOSAL])) {
        api_schedule(a);
    }
}

/* ---- slots ---- */

bool api_slot_is_free(const struct api *a, const struct api_tenant *t,
                      enum queue_kind need)
{
    return api_slot_fits(a, t, need) &&
           fair_queue_is_idle(&a->scheduler->queues[need]);
}

void api_slot_take(struct api *a, struct api_tenant *t, enum queue_kind need)
{
    a->scheduler->slot_counts[need]++;
    t->slot_count++;
}

void api_slot_release(struct api *a, struct api_tenant *t, enum queue_kind need)
{
    assert(a->scheduler->slot_counts[need] && t->slot_count);
    a->scheduler->slot_counts[need]--;
    t->slot_count--;
    if (!fair_queue_is_idle(&a->scheduler->queues[need])) {
        api_schedule(a);
    }
}
