/*
 * An HTTP/1.1 client for one connection, with one request at a time and a limit
 * on the time without progress.
 */
#ifndef PEER_CLIENT_H
#define PEER_CLIENT_H

#include "http1/http1.h"
#include "net/net.h"

struct peer_client;

/* Each callback may close the client. Those that return int may also return an
 * ERR_*, which `closed` then reports. */
struct peer_client_events {
    void (*connected)(void *ctx);
    /* Appends further output when the socket can take it; may be NULL. Returns
     * true when there is more. */
    bool (*flush)(void *ctx, struct buf *out);
    int (*head)(void *ctx, const struct http1 *http);
    int (*body)(void *ctx, struct slice bytes);
    int (*complete)(void *ctx, bool keeps_alive);
    /* Called once, unless peer_client_close() was called before; the client has
     * been freed. err 0: the other side closed the connection. */
    void (*closed)(void *ctx, int err);
};

/* Connects to `url`. No event is called from inside this function. `tls` is
 * required for https. */
struct peer_client *peer_client_new(struct loop *l, const struct url *url,
                                    struct tls *tls, uint64_t dial_timeout_ms,
                                    const struct peer_client_events *events,
                                    void *ctx);
/* Closes the client without calling any further event. `c` may be NULL. */
void peer_client_close(struct peer_client *c);
/* Passes a connected client to another owner, between two requests. */
void peer_client_hand_over(struct peer_client *c,
                           const struct peer_client_events *events, void *ctx);
const struct url *peer_client_url(const struct peer_client *c);
/* Closes the client with ERR_TIMEOUT when no byte is sent or received for this
 * time; 0: no limit. */
void peer_client_limit(struct peer_client *c, uint64_t idle_ms);
/* Output to append to; call peer_client_flush() afterwards. */
struct buf *peer_client_out(struct peer_client *c);
void peer_client_flush(struct peer_client *c);

/* Appends the request line and the field Host. The caller appends further
 * fields and the empty line. */
void peer_client_start_request(struct peer_client *c, const char *method,
                               const char *path);

#endif
