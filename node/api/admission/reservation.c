/* Releases what a write has reserved, which lets waiting writes continue. */
#include <stdlib.h>

#include "internal.h"

void api_write_wake(struct api *a)
{
    struct api_writes *all = a->writes;
    if ((all->has_flushed ||
         !fair_queue_is_idle(&a->scheduler->queues[QUEUE_WRITE])) &&
        !all->is_running) {
        all->is_running = true;
        api_run_in_slices(a, &all->job, all->job.run);
    }
}

static void api_space_release(struct api *a, struct api_reserved *r)
{
    a->writes->space -= r->space;
    r->space = 0;
    if (r->count) {
        quota_release(r->first.account, &r->first.claim);
    }
    if (r->count > 1) {
        for (uint32_t i = 0; i < r->count - 1; i++) {
            quota_release(r->others[i].account, &r->others[i].claim);
        }
        free(r->others);
        r->others = NULL;
    }
    r->count = 0;
}

void api_write_release(struct api *a, struct api_reserved *r)
{
    struct api_tenant *t = r->tenant;
    if (r->count) {
        api_space_release(a, r);
    }
    if (t) {
        r->tenant = NULL;
        t->writes.load.work -= r->work;
        t->writes.added -= r->added;
        t->writes.leased -= r->leased;
        t->writes.lease_count -= r->is_lease;
        t->writes.largest = t->writes.load.work ? t->writes.largest : 0;
        a->writes->gate.work -= r->work;
        if (r->memory) {
            api_memory_promise(a, -(int64_t)r->memory);
            r->memory = 0;
        }
        api_write_wake(a);
    }
}
