/* Shared by the files of admin/. */
#ifndef ADMIN_INTERNAL_H
#define ADMIN_INTERNAL_H

#include <microhttpd.h>
#include <pthread.h>
#include <stdatomic.h>

#include "admin.h"
#include "base/list.h"
#include "base/mailbox.h"
#include "base/unread.h"

enum {
    ADMIN_BODY_MAX = 4 << 20, /* bytes of a response, except the gateway's */
    ADMIN_EXCLUDES_MAX = 16,
    /* Request body that the loop has not taken yet. */
    ADMIN_UPLOAD_BYTES_MAX = 1 << 20,
    /* Unsent bytes of a stream at which the gateway pauses, and at which it
     * resumes. */
    ADMIN_OUT_HIGH = 256 << 10,
    ADMIN_OUT_LOW = 64 << 10,
    /* Size of the pieces of a response. libmicrohttpd allocates a buffer for
     * each response, which it uses for a stream only with HTTP/1.0. */
    ADMIN_BLOCK_BYTES = 64 << 10,
    ADMIN_STREAM_BLOCK_BYTES = 2 << 10,
    ADMIN_REMOTE_BYTES = 112, /* a client's address as text */
    ADMIN_HANGUP_POLL_MS = 500,
    ADMIN_CONNECTIONS_MAX = 65536, /* default of connections_max */
    /* Memory of a connection, most of it for request headers. Pages that are
     * not used need no memory. */
    ADMIN_MEMORY_BYTES = 1 << 20,
    ADMIN_SPARE_MAX = 128, /* connections beyond the maximum, see port.c */
};

enum admin_access {
    ADMIN_ACCESS_OK,
    ADMIN_ACCESS_HOST,     /* the host is not in host_whitelist */
    ADMIN_ACCESS_ORIGIN,   /* a page of another origin may not call the API */
    ADMIN_ACCESS_OPTIONS,  /* a CORS preflight request, answered for any path */
    ADMIN_ACCESS_REDIRECT, /* redirect to the normalized path */
    ADMIN_ACCESS_TOO_MANY, /* too many connections for this request */
    ADMIN_ACCESS_TOO_LARGE, /* the announced body would be refused */
};

/* One libmicrohttpd daemon and its connections. */
struct admin_port {
    struct admin *admin;
    struct MHD_Daemon *daemon;
    bool metrics_only;
    /* Connections within the limit, and their files; HTTP thread. */
    uint32_t connections;
    uint64_t files;
    uint64_t files_max; /* three quarters of the limit of open files */
    /* Connections that were handed over and are not within the limit: spare
     * ones, and those that the HTTP thread has not seen yet. */
    atomic_uint_fast32_t others;
    atomic_uint_fast32_t room; /* for connections within the limit */
    bool is_full;              /* loop thread */
};

struct admin {
    struct admin_config config;
    struct admin_callbacks callbacks;
    struct admin_port client;
    struct admin_port metrics;
    struct mailbox inbox;    /* HTTP threads -> loop */
    struct list waiting;     /* requests without an answer; loop thread */
    struct list exchanges;   /* requests of the gateway; loop thread */
    struct mailbox upgraded; /* HTTP thread -> loop: websockets */
    struct list websockets;  /* loop thread */
    struct admin_stats stats;
    uint64_t hangup_poll_ms;
    uint64_t unread_poll_ms;
    /* Guards `stopping` and the shared part of admin_exchange. */
    pthread_mutex_t mutex;
    bool stopping;
};

/* headers.c: copies of headers. */
struct admin_headers {
    const char **list; /* name, value ..., NULL; NULL: there are none */
    char remote[ADMIN_REMOTE_BYTES]; /* address of the client, as from
                                        conn_remote() */
};
/* Copies the request's headers, after an Authorization unless that is NULL. */
void admin_headers_read(struct admin_headers *h, struct MHD_Connection *conn,
                        const char *authorization);
/* Copies a list of headers into one allocation, which the caller frees. */
const char **admin_headers_copy(const char *const *list);

/* A request for the gateway, used by the HTTP thread and the loop at the same
 * time. The loop frees it, after the HTTP thread has posted is_completed. */
struct admin_exchange {
    /* Guarded by admin.mutex: */
    bool is_posted;      /* `letter` is in the mailbox */
    bool is_suspended;   /* we have suspended the connection */
    bool is_upload_over; /* the request body is complete */
    bool is_completed;   /* the HTTP thread no longer uses it */
    bool is_lost; /* the response cannot be completed: close the connection */
    bool is_over; /* the rest of the response is in `out` */
    bool is_cut;  /* it is incomplete, which the client must notice */
    bool has_head;
    bool is_stream;
    struct buf upload;
    struct buf out;
    size_t out_at; /* bytes at the front of `out` that are sent */
    size_t sent;   /* bytes of the response that libmicrohttpd has taken */

    /* Written before `letter` is posted for the first time: */
    struct admin_headers headers;
    int fd;

    /* Loop thread only: */
    struct list link;
    struct admin_request *owner;
    struct gateway_call *call; /* NULL: not started, or finished */
    struct unread_conn unread;
    bool is_begun;
    bool is_body_end_sent;
    bool is_paused;
    const char **answer_headers; /* written before `has_head` is set */
};

/* Lives from the head of a request to its end. The HTTP thread writes the first
 * part, the loop the second; only one of them runs at a time, because the
 * connection is suspended while the loop works. */
struct admin_request {
    struct letter letter;
    struct admin *admin;
    const struct admin_port *port;
    struct MHD_Connection *conn;
    char *target; /* the request's, as received */
    /* Without %XX and the query; under GATEWAY_KEY_PREFIX with both. */
    char *path;
    char *host; /* the request's; empty: none */
    char *method;
    enum admin_access access;
    char *location; /* for ADMIN_ACCESS_REDIRECT */
    bool is_spare;  /* see port.c */
    bool is_tls;
    bool is_http_1_0;
    bool is_posted_to_loop;
    bool verbose;
    bool serializable;
    const char *excludes[ADMIN_EXCLUDES_MAX]; /* in the connection's memory */
    uint32_t exclude_count;
    const char *member; /* in the connection's memory; NULL: none */
    const char *token;  /* in the connection's memory; NULL: none */
    struct admin_exchange *exchange; /* NULL: not for the gateway */
    bool is_websocket;
    struct admin_websocket *websocket; /* NULL after the loop has taken it */

    struct list link;
    int status;
    const char *content_type;
    bool no_sniff;
    struct buf body;
    /* State of the health checks, see checks.c. */
    uint32_t next_check;
    uint32_t checks;
    bool failed;
    struct buf lines;
};

/* admin.c: libmicrohttpd's callbacks, HTTP thread. */
/* Begins a request, before its target is decoded. */
void *admin_on_target(void *cls, const char *target,
                      struct MHD_Connection *conn);
enum MHD_Result admin_on_request(void *cls, struct MHD_Connection *conn,
                                 const char *path, const char *method,
                                 const char *version, const char *body,
                                 size_t *body_size, void **state);
void admin_on_completed(void *cls, struct MHD_Connection *conn, void **state,
                        enum MHD_RequestTerminationCode why);
enum MHD_Result admin_respond(struct admin_request *rq);
void admin_request_free(struct admin_request *rq);

/* port.c: limits of connections. ERR_IO. */
int admin_port_open(struct admin *a, struct admin_port *port);
/* Loop thread; takes ownership of the connection. */
void admin_port_take(struct admin_port *port, struct conn *c, bool is_tls);
/* HTTP thread */
bool admin_port_is_spare(struct MHD_Connection *conn);
bool admin_port_is_tls(struct MHD_Connection *conn);
/* The client's address, as from conn_remote(). */
void admin_port_remote(struct MHD_Connection *conn,
                       char ret[ADMIN_REMOTE_BYTES]);

/* route.c */
void admin_read_query(struct admin_request *rq);
void admin_route(struct admin_request *rq);

/* checks.c: /health, /livez, /readyz and their sub-paths. True if the path is
 * one of them. */
bool admin_checks_route(struct admin_request *rq);

/* access.c, HTTP thread: which requests are allowed. */
/* Takes path and host from the request line and the Host header. `path` is
 * decoded. */
void admin_access_read(struct admin_request *rq, const char *path);
/* Responds with these headers (name, value ..., NULL) and, if the origin is
 * allowed, those of CORS; takes ownership of `r`. NULL: out of memory, closes
 * the connection. */
enum MHD_Result admin_reply(struct admin_request *rq, int status,
                            const char *const *headers, struct MHD_Response *r);
enum MHD_Result admin_reply_copy(struct admin_request *rq, int status,
                                 const char *const *headers, struct slice body);
/* Requests that need nothing from the loop: recognized by their head ... */
enum admin_access admin_access_check(struct admin_request *rq);
/* Whether the client waits for 100 Continue before it sends the body. */
bool admin_access_is_expecting(struct admin_request *rq);
/* ... and answered when their body is complete, or in place of 100 Continue. */
enum MHD_Result admin_access_answer(struct admin_request *rq);

/* exchange.c: requests under /v3/ and GATEWAY_KEY_PREFIX */
bool admin_exchange_is_wanted(const struct admin_port *port, const char *path);
/* HTTP thread */
/* Replaces /v3beta/ or /v3alpha/ in the path by /v3/. */
void admin_exchange_normalize_path(struct admin_request *rq);
/* False: the request may not use its spare connection; there is no exchange. */
bool admin_exchange_begin(struct admin_request *rq);
enum MHD_Result admin_exchange_request(struct admin_request *rq,
                                       const char *body, size_t *body_size);
void admin_exchange_completed(struct admin_request *rq);
/* Loop thread */
void admin_exchange_poll(struct admin_request *rq);
void admin_exchange_find_hangups(struct admin *a);
/* Closes connections whose clients do not read, if there is no room for the
 * responses of others. */
void admin_exchange_check_unread(struct admin *a);
void admin_exchange_stop_all(struct admin *a);

/* websocket.c: the same paths, with an upgrade. HTTP thread: */
bool admin_websocket_is_wanted(const struct admin_request *rq);
enum MHD_Result admin_websocket_answer(struct admin_request *rq);
void admin_websocket_free(struct admin_websocket *ws); /* NULL is fine */
/* Loop thread */
void admin_websocket_poll(struct admin *a);
void admin_websocket_stop_all(struct admin *a);

/* Paths of the console that the loop answers: route.c */
#define ADMIN_MEMBER_PATH "/ui/status"
#define ADMIN_RECENT_PATH "/ui/recent.json"
/* page.c: HTTP thread */
bool admin_page_is_wanted(const struct admin_request *rq);
enum MHD_Result admin_page_answer(struct admin_request *rq);

#endif
