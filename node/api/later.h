/* Long jobs in slices, between passes of the loop. */
#ifndef API_LATER_H
#define API_LATER_H

#include <stdbool.h>
#include <stdint.h>

#include "base/admission/fair_queue.h"

struct api;

/* A job of api_read_in_slices(). */
struct api_long_read {
    struct waiter waiter;
    /* Called when the read would have to wait for memory. True: it has joined
     * another queue, to continue within its tenant's allowance. */
    bool (*ration)(struct waiter *w);
    uint64_t view_ms; /* when the read took its view; 0: it has none */
};

void api_later(struct api *a);
void api_later_fire(void *ctx);
/* Calls `slice` repeatedly, in turn with other jobs, until it returns true. */
void api_run_in_slices(struct api *a, struct waiter *w,
                       bool (*slice)(struct waiter *w));

/* The same for a job that reads keys for a response. It pauses under memory
 * pressure. */
void api_read_in_slices(struct grpc_call *call, struct api_long_read *r,
                        bool (*slice)(struct waiter *w),
                        bool (*ration)(struct waiter *w));

/* If true, the read must fail in its next slice, which it then gets without
 * waiting for its turn or for memory. */
bool api_view_has_expired(const struct api *a, const struct api_long_read *r);

#endif
