/*
 * Merges lease keep-alives. Pure. Requests for a lease that is being renewed
 * share its next renewal, and all clients with the same credentials share one
 * stream to a member. A lease is renewed only when a client requests it.
 */
#ifndef PROXY_KEEPER_H
#define PROXY_KEEPER_H

#include "uplink.h"

struct keeper;
struct keeper_stream; /* a client's LeaseKeepAlive stream */

struct keeper_config {
    struct uplink_ops ops;
    void (*emit)(void *stream_ctx, struct slice message);
    /* Ends the client's stream with this status. The caller still has
     * to call keeper_stream_free(). */
    void (*end)(void *stream_ctx, enum grpc_code code, const char *text);
};

struct keeper *keeper_new(const struct keeper_config *config);
void keeper_free(struct keeper *k); /* no stream may be left */

/* Credentials are borrowed until this returns. */
struct keeper_stream *keeper_stream_new(struct keeper *k,
                                        const struct credentials *c, void *ctx);
void keeper_stream_free(struct keeper_stream *s);
/* Handles a LeaseKeepAliveRequest. ERR_INVALID: malformed. */
int keeper_stream_message(struct keeper_stream *s, struct slice message);
/* Number of requests without a response. */
uint32_t keeper_stream_waiting(const struct keeper_stream *s);
/* The client sends no more requests: the stream ends with OK when all have
 * a response. */
void keeper_stream_half_close(struct keeper_stream *s);

struct keeper_stats {
    uint64_t received; /* requests received from clients */
    uint64_t sent;     /* requests sent to members */
};
void keeper_get_stats(const struct keeper *k, struct keeper_stats *ret);

#endif
