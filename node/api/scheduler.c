/* Runs the work that waits between the passes of the loop: queued calls, one
 * slice of each kind of long job, and proposals that must not be made while
 * entries are being applied. */
#include "internal.h"

void api_run_scheduler(void *ctx)
{
    struct api *a = ctx;
    a->is_scheduled = false;
    api_poll_waits(a);
    api_expire_leases(a);
    bool more = api_queues_run(a);
    fair_queue_run_slice(&a->scheduler->slices, false, api_now_ms(a));
    fair_queue_run_slice(&a->scheduler->offloads, false, api_now_ms(a));
    more |= fair_queue_peek(&a->scheduler->slices) ||
            fair_queue_peek(&a->scheduler->offloads);
    bool may_grow = memory_pressure(a->config.budget) == PRESSURE_NONE;
    /* A loop without pauses would delay the small requests of other tenants. */
    bool is_paced =
        a->scheduler->retry_timer && a->scheduler->saturation == API_CROWDED;
    api_continue_long_reads(a, may_grow, is_paced);
    bool has_reads = fair_queue_peek(&a->scheduler->queues[QUEUE_SLICE]);
    more |= has_reads && may_grow && !is_paced;
    int err;
    /* After an error of the store, watchers stay where they are until the next
     * tick; the store reports the error itself. */
    more |= watch_catch_up(a->config.watch, &err);
    bool needs_memory = api_queues_need_memory(a);
    bool waits = has_reads || needs_memory ||
                 (!may_grow && watch_wants_catch_up(a->config.watch));
    if (waits && !may_grow) {
        memory_note_wait(a->config.budget);
    }
    more |= needs_memory && !is_paced && memory_admits_read(a->config.budget);
    if (more) {
        api_schedule(a);
    } else if (a->scheduler->retry_timer && waits) {
        timer_start(a->scheduler->retry_timer,
                    is_paced ? 1 : ADMIT_MEMORY_RETRY_MS, 0);
    }
}
