/* Counts the work of each pass of the loop, and reports memory at its end. */
#include "internal.h"

static uint64_t api_total_work_with(const struct api *a,
                                    const struct watch_stats *watches)
{
    return (*a->mvcc ? mvcc_work(*a->mvcc) : 0) + watches->work_total +
           a->passes->spent;
}

uint64_t api_total_work(const struct api *a)
{
    struct watch_stats watches;
    watch_get_stats(a->config.watch, &watches);
    return api_total_work_with(a, &watches);
}

uint64_t api_work_since(const struct api *a, uint64_t before)
{
    uint64_t work = api_total_work(a);
    return work >= before ? work - before : 0; /* a new store begins at 0 */
}

void api_pass_spend(struct api *a, uint64_t work)
{
    a->passes->spent += work;
}

uint64_t api_pass_renew(struct api *a)
{
    uint64_t before = a->passes->reads_began, work = api_total_work(a);
    a->passes->reads_began = work;
    return work > before ? work - before : 0;
}

bool api_pass_has_time(const struct api *a)
{
    return a->config.loop == NULL ||
           api_work_since(a, a->passes->reads_began) < ADMIT_PASS_READ_WORK;
}

/* The store and the watch hub count their own memory. */
static void api_report_memory(struct api *a, const struct watch_stats *watches)
{
    struct memory_budget *b = a->config.budget;
    int64_t delta = *a->mvcc ? (int64_t)mvcc_delta_bytes(*a->mvcc) : 0;
    atomic_store_explicit(&b->bytes[MEMORY_STORE], delta, memory_order_relaxed);
    atomic_store_explicit(&b->bytes[MEMORY_WATCHES],
                          (int64_t)watch_memory_bytes(watches),
                          memory_order_relaxed);
    api_lag_set_own(a, delta && write_gate_store_lags(
                                    b, mvcc_flushing_bytes(*a->mvcc) > 0));
}

void api_pass_end(struct pass_hook *h)
{
    struct api *a = container_of(h, struct api_passes, hook)->api;
    struct api_passes *p = a->passes;
    struct watch_stats watches;
    watch_get_stats(a->config.watch, &watches);
    uint64_t work = api_total_work_with(a, &watches);
    if (work > p->began + p->work_max) {
        p->work_max = work - p->began;
    }
    p->began = p->reads_began = work;
    p->count++;
    watch_renew(a->config.watch);
    if (a->config.budget) {
        api_report_memory(a, &watches);
    }
    if (p->is_short && memory_admits_read(a->config.budget)) {
        p->is_short = false;
        api_write_wake(a);
    }
}
