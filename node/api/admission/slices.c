/* Long jobs and reads, which run in slices so that sockets are read in between.
 */
#include "internal.h"

void api_run_in_slices(struct api *a, struct waiter *w,
                       bool (*slice)(struct waiter *w))
{
    w->run = slice;
    fair_queue_add(&a->scheduler->slices, 0, w, api_now_ms(a));
    api_schedule(a);
}

void api_read_in_slices(struct grpc_call *call, struct api_long_read *r,
                        bool (*slice)(struct waiter *w),
                        bool (*ration)(struct waiter *w))
{
    r->ration = ration;
    api_queue_add(call, QUEUE_SLICE, &r->waiter, slice);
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

void api_continue_long_reads(struct api *a, bool may_grow, bool is_paced)
{
    struct fair_queue *reads = &a->scheduler->queues[QUEUE_SLICE];
    const struct memory_budget *budget = a->config.budget;
    if (may_grow &&
        (!is_paced || api_clock_ms(a) >= a->scheduler->next_slice_ms)) {
        fair_queue_run_slice(reads, !memory_admits_read(budget), api_now_ms(a));
        a->scheduler->next_slice_ms = is_paced ? api_clock_ms(a) + 1 : 0;
    }
    const struct waiter *first = fair_queue_peek(reads);
    if (first && (!memory_admits_read(budget) || memory_views_expire(budget))) {
        struct read_check c = {a, first->owner, may_grow,
                               memory_admits_read(budget)};
        fair_queue_filter(reads, api_check_long_read, &c);
    }
}
