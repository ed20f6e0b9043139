/* Shared by the files of admin/. */
#ifndef ADMIN_INTERNAL_H
#define ADMIN_INTERNAL_H

#include "admin.h"
#include "base/arena.h"
#include "base/list.h"

enum {
    /* Longer request heads count toward limits that all clients share. */
    ADMIN_SHORT_HEAD_BYTES = 4 << 10,
    ADMIN_EXCLUDES_MAX = 16,
    /* Headers of a response, with those of CORS. */
    ADMIN_HEADERS_MAX = ADMIN_ANSWER_HEADERS_MAX + 5,
    /* A connection holds less than half of this; see admin_config. */
    ADMIN_MEMORY_PER_CONNECTION = 128 << 10,
    ADMIN_HEAD_BYTES = 32 << 10, /* every connection may fill this much */
    ADMIN_CONNECTIONS_MAX = 65536,
    ADMIN_SPARE_MAX = 128, /* connections beyond the limit, see port.c */
};

struct admin {
    struct admin_config config;
    struct admin_callbacks callbacks;
    struct admin_port *client;
    struct admin_port *metrics; /* NULL: there is none */
    struct list requests;       /* a request is listed until it ends */
    struct list exchanges;      /* exchange.c */
    /* The limit for each port. Requests over HTTP/2 count for `client`. */
    uint32_t connections_max;
    uint64_t long_head_bytes; /* the sum over all requests */
    uint32_t http2_count;     /* open requests over HTTP/2, within the limit */
    struct list http2_spares; /* those beyond the limit, oldest first */
    uint32_t http2_spare_count;
    struct admin_stats stats;
    uint64_t hangup_poll_ms;
    uint64_t unread_poll_ms;
    struct buf metrics_text; /* the last response, until the next tick */
    uint64_t metrics_ms;
    uint32_t metrics_count; /* earlier requests at that time */
    uint64_t next_page_ms;  /* while memory is short; see admin_answer() */
    bool is_stopping;
};

/* Takes the response to a request: `respond` once, `write` for each part of a
 * stream, and `end`. All arguments are borrowed. */
struct admin_transport {
    /* `body` NULL: a stream follows. */
    void (*respond)(void *ctx, int status, const char *const *headers,
                    const struct slice *body);
    void (*write)(void *ctx, struct slice data);
    /* The request has been freed. False: the response is missing or cut short,
     * which the client must notice. */
    void (*end)(void *ctx, bool is_complete);
    /* Stops or resumes reading the body; see struct admin_api_handler. */
    void (*hold)(void *ctx, bool is_held);
};

enum admin_access {
    ADMIN_ACCESS_OK,
    ADMIN_ACCESS_HOST,      /* the host is not in host_whitelist */
    ADMIN_ACCESS_ORIGIN,    /* a page of another origin may not call the API */
    ADMIN_ACCESS_OPTIONS,   /* a CORS preflight request, served for any path */
    ADMIN_ACCESS_REDIRECT,  /* redirect to the normalized path */
    ADMIN_ACCESS_TOO_MANY,  /* too many connections for this request */
    ADMIN_ACCESS_LONG_HEAD, /* too many requests have long heads */
    ADMIN_ACCESS_TOO_LARGE, /* the announced body would be rejected */
};

/* Lives from the head of a request until its response is handed over. */
struct admin_request {
    struct admin *admin;
    struct list link;
    const struct admin_transport *transport; /* NULL: the client has gone */
    void *ctx;
    struct admin_head head;
    char *path;   /* without %XX and the query, unless `is_raw` */
    char *host;   /* empty: none */
    char *origin; /* one that --cors names; NULL: none */
    enum admin_access access;
    char *location;          /* ADMIN_ACCESS_REDIRECT redirects to this URL */
    int64_t long_head_bytes; /* 0: the head is short, or not for the API */
    bool is_api;             /* its path is one of admin_config.api */
    bool is_raw;             /* the path has the API's raw_prefix */
    bool is_websocket;       /* see upgrade.c */
    bool is_routed;          /* admin_answer() will be called */

    void *call; /* NULL: not for the API, or ended */
    void *read; /* see admin_callbacks.read; NULL: none is pending */
    /* The API's head, until the body follows; NULL: none. */
    const char **answer_headers;
    int status;

    /* The query, see route.c: */
    struct arena arena;
    bool verbose;
    bool serializable;
    const char *excludes[ADMIN_EXCLUDES_MAX];
    uint32_t exclude_count;

    bool no_sniff;
    /* State of the health checks, see checks.c. */
    uint32_t next_check;
    uint32_t checks;
    bool failed;
    struct buf lines;
};

/* request.c: each function but the first may call the transport. */
/* The texts of `head` must stay valid until admin_request_end_body() returns.
 * The request exists until admin_transport.end or admin_request_cancel(). */
struct admin_request *admin_request_new(struct admin *a,
                                        const struct admin_head *head,
                                        const struct admin_transport *transport,
                                        void *ctx);
void admin_request_body(struct admin_request *rq, struct slice data);
/* May precede the real end if admin_access_refuses_body() says so. */
void admin_request_end_body(struct admin_request *rq);
/* Pauses a stream while its client reads too slowly, or resumes it. */
void admin_request_pause(struct admin_request *rq, bool paused);
/* The tenant in fair queues and memory accounts. */
uint64_t admin_request_owner(const struct admin_request *rq);
/* Charges the tenant for the unread response, which may outlive the request.
 * `rq` is NULL from then on. */
void admin_request_hold_output(const struct admin_request *rq,
                               struct memory_holder *h, size_t bytes);
/* The client has gone. The transport is not called any more. */
void admin_request_cancel(struct admin_request *rq);
/* Ends the request because the process stops. */
void admin_request_stop(struct admin_request *rq);
/* Copies a list of headers into one allocation, which the caller frees. */
const char **admin_headers_copy(const char *const *list);

/* access.c: which requests are allowed. */
/* Sets path, host, is_api, is_websocket and access. */
void admin_access_check(struct admin_request *rq);
/* Whether the client waits for 100 Continue, in place of which it should get
 * the response. */
bool admin_access_refuses_body(const struct admin_request *rq);
/* Responds to a request whose access is not ADMIN_ACCESS_OK. */
void admin_access_answer(struct admin_request *rq);
/* Writes the headers of CORS to `to`, and returns their end. */
const char **admin_access_put_cors(const struct admin_request *rq,
                                   const char **to);

/* route.c */
void admin_route(struct admin_request *rq);

/* checks.c: /health, /livez, /readyz and their sub-paths. True if the path is
 * one of them. */
bool admin_checks_route(struct admin_request *rq);

/* request.c: `bytes` is negative when the head is freed. */
void admin_count_long_head(struct admin *a, int64_t bytes);
/* admin.c */
uint32_t admin_connections_max(uint64_t memory_bytes);
/* Whether there is memory for more than `count` connections or HTTP/2 requests.
 */
static inline bool admin_allows_connections(struct memory_budget *budget,
                                            uint64_t count, bool is_in_budget)
{
    return memory_allows(budget, MEMORY_LASTING, count * ADMIN_HEAD_BYTES,
                         is_in_budget);
}
/* port.c: counts the connections within the limit; 0 if `port` is NULL. */
uint32_t admin_port_connections(const struct admin_port *port);

#endif
