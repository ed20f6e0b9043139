/*
 * Watches through the proxy, where many watchers share one watch at a member.
 * Pure: messages go in and out through function pointers.
 *
 *   client's stream -> watchers -> broadcast (one watch at a member, by range)
 *                                     -> link (one stream to a member)
 *
 * Clients with the same credentials (token, hasleader) share a link, and on it
 * watchers of the same key and range_end share a broadcast. Nothing is shared
 * across credentials, so that the member checks the permissions of each client
 * itself.
 *
 * Each watcher and each broadcast records its next revision, so a watcher gets
 * no event twice. It joins a broadcast that is not ahead of it. A watcher that
 * began in the past, or whose token a member has to check first, gets a
 * broadcast of its own and moves into another one of its range as soon as both
 * have reached the present.
 *
 * When a link is lost, it is opened again and every broadcast continues at its
 * next revision; the clients notice nothing. While a client reads too slowly, a
 * watcher of it leaves its broadcast at its next event, and joins one again at
 * that revision when the client has read its responses. Watchers without events
 * stay, so their watches at the member are not canceled.
 */
#ifndef PROXY_HUB_H
#define PROXY_HUB_H

#include "base/bytes.h"
#include "namespace.h"
#include "uplink.h"

struct hub;
struct hub_stream; /* a client's Watch stream */

struct hub_config {
    struct uplink_ops ops;
    const struct name_space *name_space;
    /* For clients that accept fragments: messages with several events are split
     * at this size. */
    size_t fragment_bytes;
    struct memory_budget *budget; /* NULL: memory is never short */
    /* Sends one message: `head`, then `events`. False: the client reads too
     * slowly; call hub_stream_resume() when its queue has drained. */
    bool (*emit)(void *stream_ctx, struct slice head, struct bytes *events);
    /* Ends the client's stream with this status. The caller still has
     * to call hub_stream_free(). */
    void (*end)(void *stream_ctx, enum grpc_code code, const char *text);
};

struct hub *hub_new(const struct hub_config *config);
void hub_free(struct hub *h); /* no stream may be left */

/* Credentials are borrowed until this returns. */
struct hub_stream *hub_stream_new(struct hub *h, const struct credentials *c,
                                  void *ctx);
void hub_stream_free(struct hub_stream *s);
/* Handles a WatchRequest. ERR_INVALID: malformed. */
int hub_stream_message(struct hub_stream *s, struct slice message);
void hub_stream_resume(struct hub_stream *s);

struct hub_stats {
    uint32_t watchers;
    uint32_t broadcasts; /* watches at the members */
    /* Watchers beyond the first one of each broadcast. */
    uint32_t coalesced;
    /* Responses sent to those watchers. */
    uint64_t events_coalesced;
};
void hub_get_stats(const struct hub *h, struct hub_stats *ret);

#endif
