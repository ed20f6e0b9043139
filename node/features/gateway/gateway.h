/*
 * The JSON gateway: converts HTTP requests under /v3/ to gRPC calls to this
 * process's own server, without a socket, and the responses to JSON. So checks,
 * error texts, metrics and limits are those of gRPC. The gateway has no HTTP
 * connection: admin passes it headers and bodies and takes the responses. Loop
 * thread only.
 *
 * On the way of a PUT by curl: admin -> gateway_start(), gateway_body(),
 * gateway_body_end() -> pbjson_to_proto() -> grpc_client_* -> (a Put like any
 * other) -> pbjson_from_proto() -> admin_api_handler.
 */
#ifndef GATEWAY_GATEWAY_H
#define GATEWAY_GATEWAY_H

#include "features/feature.h"

/* Requests under it read and write single keys. */
#define GATEWAY_KEY_PREFIX "/kv/"
bool gateway_is_key_path(const char *path);

struct gateway;
struct gateway_call;

struct gateway_times {
    /* Unix time in seconds of a revision; 0: unknown. */
    int64_t (*of_revision)(void *ctx, int64_t revision);
    /* The revision of the store at a moment that at_parse() reads. Returns the
     * reason of an error, valid until the next call; NULL: none. */
    const char *(*revision_at)(void *ctx, const char *moment,
                               int64_t *ret_revision);
};

struct gateway_config {
    struct loop *loop;
    struct grpc_server *server;
    const struct api *api;        /* for its RPCs; NULL: those of the core */
    struct memory_budget *budget; /* counts websockets; NULL: no limit */
    uint32_t message_bytes_max;   /* gRPC's limit for a request */
    /* The times of revisions; NULL: this process does not record them. */
    const struct gateway_times *times;
    /* The mark distinguishes a revision from the same one after a restore; 0:
     * unknown. Both are NULL if this process has no store. */
    uint32_t (*mark)(void *ctx, int64_t revision);
    bool (*has_revision)(void *ctx, uint64_t mark, int64_t revision);
    /* The user of a token, borrowed; empty: none. NULL: this process knows no
     * users. */
    struct slice (*user_of)(void *ctx, const char *token);
    void *ctx; /* passed to these and to the functions of `times` */
};

struct gateway *gateway_new(const struct gateway_config *config);
/* Only when no call is open. */
void gateway_free(struct gateway *g);

/* For admin_config.api; valid until gateway_free(). */
const struct admin_api *gateway_api(struct gateway *g);

/* Starts a request. `path` begins with /v3/, or with /kv/; then it is the
 * request's target as received, with the query. `headers` (name, value ...,
 * NULL) are those of the HTTP request, and `remote` is the client's address, as
 * in conn_remote(). All are borrowed until this returns. */
struct gateway_call *gateway_start(struct gateway *g, const char *method,
                                   const char *path, const char *remote,
                                   const char *const *headers,
                                   const struct admin_api_handler *h,
                                   void *ctx);
/* Passes a part of the request's body, and its end. Both may call the
 * handler. */
void gateway_body(struct gateway_call *c, struct slice data);
void gateway_body_end(struct gateway_call *c);
/* False: the rest of the body is not needed; call gateway_body_end(). */
bool gateway_wants_body(const struct gateway_call *c);
/* Whether the body may hold more than one message. */
bool gateway_takes_many(const struct gateway_call *c);
/* Pauses the response while the HTTP client reads too slowly, or resumes it.
 * Little more of the response arrives while it is paused. */
void gateway_pause(struct gateway_call *c, bool paused);
/* Cancels the call because the HTTP client has disconnected. No callback
 * follows. */
void gateway_cancel(struct gateway_call *c);

int gateway_http_status(enum grpc_code code);

#endif
