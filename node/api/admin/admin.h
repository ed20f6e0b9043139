/*
 * HTTP on the client port: /health, /livez, /readyz, /version and /metrics for
 * users and probes, and the paths that others add. Everything runs on the loop
 * thread, but for the streams of HTTP/2 on I/O threads:
 *
 *   libmicrohttpd (HTTP/1.1) -> exchange.c --+               +-> admin_api
 *                                            +-> request.c --+
 *   h2, grpc (HTTP/2 over TLS) -> http2.c ---+               +->
 * admin_callbacks
 */
#ifndef ADMIN_ADMIN_H
#define ADMIN_ADMIN_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/socket.h>

#include "base/admission/memory.h"
#include "base/buf.h"
#include "grpc/grpc.h"

struct admin;
struct admin_request;

#define ADMIN_TEXT "text/plain; charset=utf-8"

enum {
    ADMIN_BODY_MAX = 4 << 20, /* bytes of a response, except the API's */
    ADMIN_ANSWER_HEADERS_MAX = 12,
    /* Unsent bytes of a stream at which it is paused, and at which it resumes.
     */
    ADMIN_OUT_HIGH = 256 << 10,
    ADMIN_OUT_LOW = 64 << 10,
};

/* The unsent bytes of a stream above which it is paused now. */
static inline size_t admin_out_high(struct memory_budget *budget)
{
    return memory_pressure(budget) == PRESSURE_NONE ? ADMIN_OUT_HIGH : 0;
}

/* The head of a request, as HTTP/1.1 or HTTP/2 has parsed it. */
struct admin_head {
    const char *method;
    const char *target;         /* as received */
    const char *const *headers; /* name, value ..., NULL */
    const char *remote;         /* as from conn_remote() */
    bool is_tls;
    bool is_spare;        /* beyond the limit of connections, see port.c */
    bool is_metrics_only; /* it has come to the port for metrics */
};

/* Callbacks for the response: `head` once, `body` any number of times, `end`
 * once; never from inside admin_api.start. */
struct admin_api_handler {
    /* `headers`: name, value ..., NULL, borrowed. `is_stream`: the length is
     * unknown; send each part of the body immediately. Otherwise `body` is
     * called exactly once. */
    void (*head)(void *ctx, int status, const char *const *headers,
                 bool is_stream);
    void (*body)(void *ctx, struct slice data); /* borrowed */
    /* The last callback; the call has been freed. False: the body is cut
     * short, which the HTTP client must notice. */
    void (*end)(void *ctx, bool is_complete);
    /* True: what has arrived of the body waits to be converted, so the
     * transport should stop reading. May be called at any time. */
    void (*hold)(void *ctx, bool is_held);
};

/* Serves the paths with two prefixes, whose requests have bodies and whose
 * responses may be streams. A `call` is a result of `start`. */
struct admin_api {
    const char *prefix; /* such as "/v3/" */
    /* Paths with this prefix are passed as received, with the query. */
    const char *raw_prefix;
    /* Whether a body of this size would be rejected. */
    bool (*is_too_large)(void *ctx, const char *path, uint64_t size);
    /* Whether the response may take any time, as that of a watch does. */
    bool (*may_last)(void *ctx, const struct admin_head *head,
                     const char *path);
    /* `head` and `path` are borrowed until this returns. */
    void *(*start)(void *ctx, const struct admin_head *head, const char *path,
                   const struct admin_api_handler *h, void *handler_ctx);
    /* A part of the request's body, and its end. Both may call the handler. */
    void (*body)(void *call, struct slice data);
    void (*body_end)(void *call);
    void (*pause)(void *call, bool is_paused);
    /* Returns a hash of the client whose turns the call shares. */
    uint64_t (*client_of)(void *call);
    void (*cancel)(void *call); /* no callback follows */
    /* Responds to the handshake of a websocket under `prefix`, with
     * admin_upgrade() or admin_reply(). */
    void (*upgrade)(void *ctx, struct admin_request *rq,
                    const struct admin_head *head, const char *path);
    void (*tick)(void *ctx); /* every ADMIT_READER_CHECK_MS */
    void (*stop)(void *ctx); /* must end all upgraded connections */
    void *ctx;
};

struct admin_callbacks {
    bool (*has_leader)(void *ctx);
    bool (*is_learner)(void *ctx);
    /* True while a damaged store is being replaced; a restart would start that
     * again. May be NULL: never. */
    bool (*is_repairing)(void *ctx);
    /* Appends the lines that /readyz?verbose has after those of its checks. May
     * be NULL. */
    void (*explain_readiness)(void *ctx, struct buf *out);
    bool (*alarm_no_space)(void *ctx);
    bool (*alarm_corrupt)(void *ctx);
    /* Reads from the store; calls `done` once, with NULL or an error text that
     * is valid during the call. Until then, *ret_read is a handle for
     * cancel_read(), after which `done` is not called. */
    void (*read)(void *ctx, bool linearizable, void **ret_read,
                 void (*done)(void *done_ctx, const char *error),
                 void *done_ctx);
    void (*cancel_read)(void *ctx, void *read);
    void (*version_json)(void *ctx, struct buf *out);
    void (*metrics)(void *ctx, struct buf *out);
    void (*vars_json)(void *ctx, struct buf *out); /* /debug/vars */
    /* Further paths of the client port. True: it responds to the request once,
     * now or later, but not after admin_free(). May be NULL. */
    bool (*serve)(void *ctx, struct admin_request *rq, const char *method,
                  const char *path);
    /* For programs other than a member, which have paths of their own: called
     * for every request instead of the functions above, which may then be NULL.
     * It responds to each request once, now or later, with
     * admin_answer(). NULL: serve the paths of a member. */
    void (*route)(void *ctx, struct admin_request *rq, const char *method,
                  const char *path);
    void *ctx;
};

struct admin_config {
    struct admin_callbacks callbacks;
    struct loop *loop;
    const struct admin_api *api; /* must outlive the admin; NULL: none */
    /* Comma-separated lists; "*" allows all. They must outlive the admin.
     * `cors` NULL: send no CORS headers. */
    const char *cors;
    const char *host_whitelist; /* for requests without TLS */
    bool has_metrics_port;      /* admin_accept_metrics() will be called */
    /* The memory of the process. Each port accepts connections while memory is
     * free, up to three quarters of the open files; in a strict process, one
     * for every 128 KiB, up to 65,536. ADMIN_SPARE_MAX more are accepted for
     * one request each; on those a request that may wait gets 503. */
    uint64_t memory_bytes;
    struct memory_budget *budget; /* NULL: no limit */
};

/* ERR_IO. */
int admin_new(const struct admin_config *config, struct admin **ret_admin);
/* Replaces the configuration's `memory_bytes`. */
void admin_set_memory(struct admin *a, uint64_t bytes);
/* Responds to pending requests with 503. */
void admin_free(struct admin *a);
/* For `route` and `serve`: responds to a request and frees it. The body is
 * copied, the content type is not. */
void admin_answer(struct admin_request *rq, int status,
                  const char *content_type, struct slice body);
/* The same with any headers (name, value ..., NULL). */
void admin_reply(struct admin_request *rq, int status,
                 const char *const *headers, struct slice body);
/* False: the method does not match, and a response has been sent. */
bool admin_require_get(struct admin_request *rq);
/* The value of the first header with this name; NULL: none. */
const char *admin_header(const struct admin_request *rq, const char *name);
/* Whether the list in a header has the token; case-insensitive. */
bool admin_header_has(const struct admin_request *rq, const char *name,
                      const char *token);
/* The value of the query's last parameter with this name; NULL: none. */
const char *admin_parameter(struct admin_request *rq, const char *name);

/* Responds with 101 and frees the request. `begin` is called once: with the
 * connection and the bytes that have arrived early, or with NULL if the upgrade
 * has failed. Call admin_upgrade_end() when that connection is closed. */
struct admin_upgrade;
struct admin_upgrade *
admin_upgrade(struct admin_request *rq, const char *const *headers,
              void (*begin)(void *ctx, struct conn *c, struct slice early),
              void *ctx);
void admin_upgrade_end(struct admin_upgrade *u);

/* Takes over a connection from which nothing has been read. */
void admin_accept(struct admin *a, struct conn *c);
/* The same for a port that serves only metrics and health. */
void admin_accept_metrics(struct admin *a, struct conn *c);
/* True while a response of the API is not completely sent. */
bool admin_is_busy(const struct admin *a);
/* The results of the health paths since the start. */
enum { ADMIN_CHECKS = 4 };
struct admin_stats {
    uint64_t health_success, health_failures;
    struct admin_check_stats {
        const char *type; /* "livez", "readyz" */
        const char *name;
        uint64_t success, errors;
        bool is_ok; /* result of the last check */
    } checks[2 * ADMIN_CHECKS];
};
void admin_get_stats(const struct admin *a, struct admin_stats *ret);
/* At every heartbeat: finds clients that closed the connection
 * while they waited. */
void admin_tick(struct admin *a, uint64_t now_ms);

/* Serves the requests over HTTP/2 that are no gRPC calls. It must outlive the
 * loop. */
struct admin_http2 {
    struct grpc_pages handler; /* grpc_server_config.pages points here */
    struct loop *loop;
    struct admin *const *admin;
    atomic_uint stream_count; /* also those whose response is not read yet */
    uint32_t streams_max;
    /* The total size of the request heads that `loop` has not taken yet. */
    atomic_size_t posted_bytes;
};
/* *admin is NULL while there is none. */
void admin_http2_init(struct admin_http2 *server, struct loop *l,
                      struct admin *const *admin);

#endif
