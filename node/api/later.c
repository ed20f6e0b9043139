/*
 * Work between the passes of the loop, run by a timer with no delay: long jobs
 * in slices (one slice of one range, one catch-up step of the watchers, then
 * sockets are read again), and proposals that follow from an applied entry,
 * which must not be made while entries are being applied.
 */
#include "internal.h"

void api_later(struct api *a)
{
    if (!a->later_armed && a->later) {
        a->later_armed = true;
        timer_start(a->later, 0, 0);
    }
}

void api_resume_watches(struct api *a)
{
    api_later(a);
}

void api_run_in_slices(struct api *a, struct waiter *w,
                       bool (*slice)(struct waiter *w))
{
    w->run = slice;
    fair_queue_add(&a->slices, 0, w, api_now_ms(a));
    api_later(a);
}

void api_read_in_slices(struct grpc_call *call, struct api_long_read *r,
                        bool (*slice)(struct waiter *w),
                        bool (*ration)(struct waiter *w))
{
    r->ration = ration;
    api_turn_await(call, QUEUE_SLICE, &r->waiter, slice);
}

bool api_view_has_expired(const struct api *a, const struct api_long_read *r)
{
    return r->view_ms && memory_view_has_expired(a->config.budget,
                                                 api_now_ms(a) - r->view_ms);
}

struct read_check {
    const struct api *api;
    uint64_t first_owner;
    bool may_grow, may_others_grow;
};

/* Ends a read whose view has expired, and offers an allowance to one that would
 * have to wait for memory. */
static bool api_check_long_read(void *ctx, struct waiter *w)
{
    const struct read_check *c = ctx;
    struct api_long_read *r = container_of(w, struct api_long_read, waiter);
    bool may_grow =
        w->owner == c->first_owner ? c->may_grow : c->may_others_grow;
    return api_view_has_expired(c->api, r) ? w->run(w)
                                           : !may_grow && r->ration(w);
}

/* Runs a slice of one long read, unless it is paced or waits for memory. While
 * no further read is admitted, the same one continues until it ends. */
static void api_continue_long_reads(struct api *a, bool may_grow, bool is_paced)
{
    struct fair_queue *reads = &a->queues[QUEUE_SLICE];
    const struct memory_budget *budget = a->config.budget;
    if (may_grow && (!is_paced || api_clock_ms(a) >= a->next_slice_ms)) {
        fair_queue_run_slice(reads, !memory_admits_read(budget), api_now_ms(a));
        a->next_slice_ms = is_paced ? api_clock_ms(a) + 1 : 0;
    }
    const struct waiter *first = fair_queue_peek(reads);
    if (first && (!memory_admits_read(budget) || memory_views_expire(budget))) {
        struct read_check c = {a, first->owner, may_grow,
                               memory_admits_read(budget)};
        fair_queue_filter(reads, api_check_long_read, &c);
    }
}

void api_later_fire(void *ctx)
{
    struct api *a = ctx;
    a->later_armed = false;
    api_poll_waits(a);
    api_expire_leases(a);
    bool more = api_turns_give(a);
    fair_queue_run_slice(&a->slices, false, api_now_ms(a));
    fair_queue_run_slice(&a->offloads, false, api_now_ms(a));
    more |= fair_queue_peek(&a->slices) || fair_queue_peek(&a->offloads);
    bool has_room = memory_pressure(a->config.budget) == PRESSURE_NONE;
    /* A loop without pauses would delay the small requests of other tenants. */
    bool is_paced = a->room && a->pressure == API_CROWDED;
    api_continue_long_reads(a, has_room, is_paced);
    bool has_reads = fair_queue_peek(&a->queues[QUEUE_SLICE]);
    more |= has_reads && has_room && !is_paced;
    int err;
    /* After an error of the store, watchers stay where they are until the next
     * tick; the store reports the error itself. */
    more |= watch_catch_up(a->config.watch, &err);
    bool needs_memory = api_turns_need_memory(a);
    bool waits = has_reads || needs_memory ||
                 (!has_room && watch_wants_catch_up(a->config.watch));
    if (waits && !has_room) {
        memory_note_wait(a->config.budget);
    }
    more |= needs_memory && !is_paced && memory_admits_read(a->config.budget);
    if (more) {
        api_later(a);
    } else if (a->room && waits) {
        timer_start(a->room, is_paced ? 1 : ADMIT_RETRY_MS, 0);
    }
}
