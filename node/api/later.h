/* Long jobs in slices, between passes of the loop. */
#ifndef API_LATER_H
#define API_LATER_H

#include <stdbool.h>
#include <stdint.h>

#include "base/list.h"

struct api;

/* A condition polled at every tick and after entries were applied; also one job
 * of api_run_in_slices(). */
struct api_wait {
    struct list link;
    bool (*poll)(struct api_wait *w);   /* true: finished, remove it */
    bool (*ration)(struct api_wait *w); /* see api_read_in_slices() */
    const void *owner;    /* the tenant of a read; NULL for other jobs */
    uint64_t view_ms;     /* when the read took its view; 0: it has none */
    uint32_t slice_count; /* slices run since the job came first in the queue */
};

void api_later(struct api *a);
void api_later_fire(void *ctx);
/* Calls `slice` repeatedly, in turn with other jobs, until it returns true. */
void api_run_in_slices(struct api *a, struct api_wait *w,
                       bool (*slice)(struct api_wait *w));

/* The same for a job that reads keys for a response. It pauses while unread
 * responses exceed their limit, unless `ration` returns true: it has then moved
 * the job to the turns of its tenant. */
void api_read_in_slices(struct grpc_call *call, struct api_wait *w,
                        bool (*slice)(struct api_wait *w),
                        bool (*ration)(struct api_wait *w));

/* If true, the read must fail in its next slice, which it then gets without
 * waiting for its turn or for memory. */
bool api_view_has_expired(const struct api *a, const struct api_wait *w);

#endif
