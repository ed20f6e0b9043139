/* The state of a LeaseKeepAlive stream. */
#ifndef API_LEASE_KEEPALIVE_H
#define API_LEASE_KEEPALIVE_H

#include "internal.h"

struct renewal {
    struct list link;
    /* NULL: it ended while the request was forwarded. */
    struct api_stream *stream;
    struct api *api;
    struct api_tenant *tenant; /* This tenant holds the forwarding slot. */
    struct waiter wait;
    bool is_forwarded; /* the leader has been asked */
    bool was_batched;
    /* The leader's response, which waits for those of earlier requests. */
    bool is_answered;
    int err;
    int64_t ttl_s;
    int64_t id;
    int64_t revision; /* for the header; read before the renewal */
    uint64_t started_ms;
};

struct keepalive {
    struct api_stream *stream;
    /* List of struct renewal; the first one is being handled. */
    struct list queue;
    uint32_t count;
    /* The first `confirmed` renewals of the queue arrived before a confirmed
     * read index. */
    uint32_t confirmed;
    uint32_t pending_confirmed; /* value of `confirmed` once `read` is done */
    bool is_reading;
    bool is_held; /* grpc_call_hold() stops the client */
    bool half_closed;
    struct replica_read read;
    /* The stream waits here for its turn to forward a renewal. */
    struct waiter turn;
    bool has_turn;
    struct list stalled_link; /* in api_leases.stalled */
};

static inline struct renewal *keepalive_first(struct keepalive *ka)
{
    return container_of(ka->queue.next, struct renewal, link);
}

/* Handles the renewals that need not wait, which may end the stream. */
void api_keepalive_run_queue(struct api_stream *s);
/* Forwards those of the first renewals in the queue that are not forwarded
 * yet. */
void api_keepalive_forward(struct keepalive *ka);

#endif
