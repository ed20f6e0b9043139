/*
 * A request over HTTP/1.1 and its response. The connection is suspended while
 * it has nothing to send. The response starts only after the end of the request
 * body, as in etcd, because libmicrohttpd supports nothing else.
 */
#include <poll.h>
#include <stdlib.h>
#include <sys/socket.h>

#include "base/admission/slow_reader.h"
#include "base/mem.h"
#include "base/table.h"
#include "port.h"

enum {
    /* Size of the pieces of a response. libmicrohttpd allocates a buffer for
     * each response, which it uses for a stream only with HTTP/1.0. */
    BLOCK_BYTES = 64 << 10,
    STREAM_BLOCK_BYTES = 2 << 10,
    /* A piece of a body counts toward the limit of a pass as its size plus
       this. */
    PIECE_BYTES = 4 << 10,
    /* A body needs no turn for this much, and gets TURN_BYTES with each turn.
     */
    FREE_BYTES = 16 << 10,
    TURN_BYTES = 64 << 10,
};

struct admin_exchange {
    struct admin_port *port;
    struct list link;
    struct MHD_Connection *conn;
    const struct admin_link *socket;
    const char **headers;          /* the request's; NULL: not read yet */
    struct admin_request *request; /* NULL: not begun, or ended */
    struct admin_upgrade *upgrade; /* see admin_exchange_upgrade() */
    struct MHD_Response *response; /* not yet queued; NULL: none */
    int status;
    bool is_api;
    bool is_http_1_0;
    bool is_body_over;
    bool is_suspended;
    bool is_stream;
    bool is_paused;
    bool is_held; /* The API wants no more of the body for now. */
    bool is_cut;  /* the response is incomplete, which the client must notice */
    struct buf out;
    size_t out_at;     /* bytes at the front of `out` that are sent */
    size_t sent;       /* bytes of the response that libmicrohttpd has taken */
    size_t lent_bytes; /* libmicrohttpd's copy of the response, or its buffer */
    struct output_usage output;
    struct memory_holder held_output;
    int64_t credit_bytes; /* The body may continue while this is positive. */
    /* While `turn` is in line, the connection is suspended, but `is_suspended`
     * is false, so that no response resumes it. */
    struct waiter turn;
    char target[]; /* as received */
};

static void exchange_suspend(struct admin_exchange *x)
{
    x->is_suspended = true;
    MHD_suspend_connection(x->conn);
}

static void admin_exchange_resume(struct admin_exchange *x)
{
    if (x->is_suspended) {
        x->is_suspended = false;
        MHD_resume_connection(x->conn);
        admin_daemon_wake(x->socket->daemon);
    }
}

/* ---- the response ---- */

static size_t exchange_unsent(const struct admin_exchange *x)
{
    return x->out.size - x->out_at;
}

static void exchange_count_unread(struct admin_exchange *x)
{
    x->output.bytes = x->out.capacity + x->lent_bytes;
    admin_request_hold_output(x->request, &x->held_output, x->output.bytes);
    output_usage_report(x->port->admin->config.budget, &x->output);
}

/* The sent part of a stream is removed when it is the larger one, so that each
 * byte is moved once at most. */
static void exchange_consume(struct admin_exchange *x, size_t size)
{
    x->out_at += size;
    if (x->out_at >= exchange_unsent(x)) {
        buf_consume(&x->out, x->out_at);
        x->out_at = 0;
    }
    if (x->out.size == 0) {
        buf_release(&x->out);
        exchange_count_unread(x);
    }
    if (x->is_paused && x->request && exchange_unsent(x) <= ADMIN_OUT_LOW) {
        x->is_paused = false;
        admin_request_pause(x->request, false);
    }
}

/* With HTTP/1.0, which nginx uses by default, a stream is complete when the
 * connection is closed. Only a reset tells the client that it is not. */
static void exchange_reset_connection(const struct admin_exchange *x)
{
    const struct sockaddr none = {.sa_family = AF_UNSPEC};
    if (x->is_http_1_0) {
        /* This fails on a Unix socket, which has no reset. */
        (void)!connect(x->socket->fd, &none, sizeof none);
    }
}

/* libmicrohttpd calls this for more of the response when the socket is
 * writable. A response with a length stays in memory until its end. */
static ssize_t exchange_read_response(void *cls, uint64_t position, char *to,
                                      size_t room)
{
    struct admin_exchange *x = cls;
    size_t at = x->is_stream ? x->out_at : (size_t)position;
    if (x->out.size > at) {
        size_t n = x->out.size - at < room ? x->out.size - at : room;
        n = n < BLOCK_BYTES ? n : BLOCK_BYTES;
        memcpy(to, x->out.data + at, n);
        x->sent += n;
        if (x->is_stream) {
            exchange_consume(x, n);
        }
        return (ssize_t)n;
    }
    if (x->request) {
        exchange_suspend(x);
        return 0;
    }
    if (x->is_cut) {
        exchange_reset_connection(x);
        return MHD_CONTENT_READER_END_WITH_ERROR;
    }
    return MHD_CONTENT_READER_END_OF_STREAM;
}

static void exchange_respond(void *ctx, int status, const char *const *headers,
                             const struct slice *body)
{
    struct admin_exchange *x = ctx;
    x->status = status;
    x->is_stream = body == NULL;
    if (body && body->size <= BLOCK_BYTES) { /* leaves together with its head */
        x->response =
            MHD_create_response_from_buffer_copy(body->size, body->data);
        if (status == 304 && body->size == 0 && x->response) {
            /* Content-Length would have to be that of the value. */
            MHD_set_response_options(x->response, MHD_RF_HEAD_ONLY_RESPONSE,
                                     MHD_RO_END);
        }
    } else {
        x->response = MHD_create_response_from_callback(
            body ? body->size : MHD_SIZE_UNKNOWN,
            body ? BLOCK_BYTES : STREAM_BLOCK_BYTES, exchange_read_response, x,
            NULL);
        if (body) {
            /* The limit keeps the buffer from growing beyond the body. */
            x->out.max = body->size;
            buf_append_slice(&x->out, *body);
        }
    }
    if (body) {
        x->lent_bytes = body->size < BLOCK_BYTES ? body->size : BLOCK_BYTES;
        exchange_count_unread(x);
    }
    for (; x->response && *headers; headers += 2) {
        MHD_add_response_header(x->response, headers[0], headers[1]);
    }
    if (x->response && (x->socket->is_spare || x->socket->is_lenient)) {
        MHD_add_response_header(x->response, "Connection", "close");
    }
    admin_exchange_resume(x);
}

static void exchange_write(void *ctx, struct slice data)
{
    struct admin_exchange *x = ctx;
    buf_append_slice(&x->out, data);
    exchange_count_unread(x);
    admin_exchange_resume(x);
    if (!x->is_paused &&
        exchange_unsent(x) > admin_out_high(x->port->admin->config.budget)) {
        x->is_paused = true;
        admin_request_pause(x->request, true);
    }
}

static void exchange_end(void *ctx, bool is_complete)
{
    struct admin_exchange *x = ctx;
    x->request = NULL;
    x->is_cut = !is_complete;
    admin_exchange_resume(x);
}

/* ---- turns for the body ---- */

static void exchange_add_credit(struct admin_exchange *x)
{
    x->credit_bytes = TURN_BYTES;
    loop_count_request(x->port->admin->config.loop, TURN_BYTES);
}

static bool exchange_take_turn(struct waiter *t)
{
    struct admin_exchange *x = container_of(t, struct admin_exchange, turn);
    exchange_add_credit(x);
    MHD_resume_connection(x->conn);
    admin_daemon_wake(x->socket->daemon);
    return true;
}

static void exchange_hold(void *ctx, bool is_held)
{
    struct admin_exchange *x = ctx;
    if (x->is_held && !is_held && !x->is_body_over) {
        admin_exchange_resume(x);
    }
    x->is_held = is_held;
}

/* libmicrohttpd reads all ready connections in one run, so the limit of a pass
 * is enforced here. False: the connection is suspended for a while, and
 * libmicrohttpd then offers the piece again. */
static bool exchange_admit_piece(struct admin_exchange *x, size_t size)
{
    const struct admin *a = x->port->admin;
    if (x->is_held && x->request) {
        exchange_suspend(x);
        return false;
    }
    if (x->credit_bytes <= 0) {
        if (!loop_has_room(a->config.loop) && !a->is_stopping) {
            loop_await_turn(a->config.loop, &x->turn,
                            x->request ? admin_request_owner(x->request) : 0);
            MHD_suspend_connection(x->conn);
            return false;
        }
        exchange_add_credit(x);
    }
    x->credit_bytes -= (int64_t)size + PIECE_BYTES;
    return true;
}

/* ---- the request ---- */

void *admin_on_target(void *cls, const char *target,
                      struct MHD_Connection *conn)
{
    struct admin_exchange *x = mem_zalloc(sizeof *x + strlen(target) + 1);
    x->port = cls;
    x->conn = conn;
    x->socket =
        MHD_get_connection_info(conn, MHD_CONNECTION_INFO_SOCKET_CONTEXT)
            ->socket_context;
    x->credit_bytes = FREE_BYTES;
    x->turn.run = exchange_take_turn;
    list_init(&x->turn.link);
    strcpy(x->target, target);
    buf_init(&x->out, SIZE_MAX);
    list_append(&x->port->admin->exchanges, &x->link);
    return x;
}

static enum MHD_Result exchange_on_header(void *cls, enum MHD_ValueKind kind,
                                          const char *name, const char *value)
{
    const char ***end = cls;
    *(*end)++ = name;
    *(*end)++ = value ? value : "";
    return MHD_YES;
}

/* Number and size of the headers are limited by the memory of the connection
 * alone, in which their texts stay. */
static void exchange_begin(struct admin_exchange *x, const char *method)
{
    static const struct admin_transport transport = {
        exchange_respond, exchange_write, exchange_end, exchange_hold};
    int count = MHD_get_connection_values(x->conn, MHD_HEADER_KIND, NULL, NULL);
    const char **end = mem_alloc((2 * (size_t)count + 1) * sizeof *end);
    x->headers = end;
    MHD_get_connection_values(x->conn, MHD_HEADER_KIND, exchange_on_header,
                              &end);
    *end = NULL;
    const struct admin_head head = {
        .method = method,
        .target = x->target,
        .headers = x->headers,
        .remote = x->socket->remote,
        .is_tls = x->socket->is_tls,
        .is_spare = x->socket->is_spare,
        .is_metrics_only = x->port->is_metrics_only,
    };
    x->request = admin_request_new(x->port->admin, &head, &transport, x);
    x->is_api = x->request->is_api;
}

static void exchange_cancel(struct admin_exchange *x)
{
    if (x->request) {
        admin_request_cancel(x->request);
        x->request = NULL;
    }
}

struct admin_upgrade **admin_exchange_upgrade(struct admin_request *rq,
                                              struct MHD_Response *response,
                                              struct admin_upgrade *u,
                                              struct admin_daemon **ret_daemon)
{
    struct admin_exchange *x = rq->ctx;
    x->response = response;
    x->status = 101;
    x->upgrade = u;
    exchange_cancel(x);
    *ret_daemon = x->socket->daemon;
    return &x->upgrade;
}

static void exchange_end_body(struct admin_exchange *x)
{
    struct admin_request *rq = x->request;
    x->is_body_over = true;
    if (rq && rq->is_websocket && rq->access == ADMIN_ACCESS_OK) {
        const struct admin_api *api = rq->admin->config.api;
        api->upgrade(api->ctx, rq, &rq->head, rq->path);
    } else if (rq) {
        admin_request_end_body(rq);
    }
}

/* libmicrohttpd calls this with the head, with each piece of the body, at its
 * end, and when the connection is resumed. */
enum MHD_Result admin_on_request(void *cls, struct MHD_Connection *conn,
                                 const char *path, const char *method,
                                 const char *version, const char *body,
                                 size_t *body_size, void **state)
{
    struct admin_exchange *x = *state;
    if (x->headers == NULL) {
        if (x->port->admin->is_stopping) {
            return MHD_NO;
        }
        x->is_http_1_0 = strcmp(version, MHD_HTTP_VERSION_1_0) == 0;
        exchange_begin(x, method);
        if (!admin_access_refuses_body(x->request)) {
            return MHD_YES;
        }
    } else if (*body_size) {
        if (!exchange_admit_piece(x, *body_size)) {
            return MHD_YES;
        }
        if (x->request) {
            admin_request_body(x->request, slice_of(body, *body_size));
        }
        *body_size = 0;
        return MHD_YES;
    }
    if (!x->is_body_over) {
        exchange_end_body(x);
    }
    if (x->response) {
        enum MHD_Result ok =
            MHD_queue_response(conn, (unsigned)x->status, x->response);
        MHD_destroy_response(x->response);
        x->response = NULL;
        return ok;
    }
    if (x->request == NULL || x->status) {
        return MHD_NO; /* there will be no response: close the connection */
    }
    exchange_suspend(x);
    return MHD_YES;
}

void admin_on_completed(void *cls, struct MHD_Connection *conn, void **state,
                        enum MHD_RequestTerminationCode why)
{
    struct admin_exchange *x = *state;
    if (x == NULL) {
        return;
    }
    *state = NULL;
    if (why != MHD_REQUEST_TERMINATED_COMPLETED_OK) {
        /* libmicrohttpd may free a closed connection only when it looks for
         * timeouts. Among those with the default timeout, it stops at the first
         * open connection. */
        MHD_set_connection_option(conn, MHD_CONNECTION_OPTION_TIMEOUT, 1u);
    }
    exchange_cancel(x);
    if (x->response) {
        MHD_destroy_response(x->response);
    }
    admin_upgrade_fail(x->upgrade);
    x->lent_bytes = 0;
    buf_release(&x->out);
    exchange_count_unread(x);
    list_remove(&x->link);
    free(x->headers);
    free(x);
}

/* ---- all exchanges ---- */

void admin_exchange_end_turns(struct admin *a)
{
    list_each(it, next, &a->exchanges)
    {
        struct admin_exchange *x =
            container_of(it, struct admin_exchange, link);
        if (!list_empty(&x->turn.link)) {
            list_remove(&x->turn.link);
            exchange_take_turn(&x->turn);
        }
    }
}

bool admin_exchange_is_busy(const struct admin *a)
{
    list_each(it, next, &a->exchanges)
    {
        const struct admin_exchange *x =
            container_of(it, struct admin_exchange, link);
        if (x->is_api && x->status != 101) {
            return true;
        }
    }
    return false;
}

/* libmicrohttpd does not poll suspended connections, and misses a hangup that
 * arrives together with a part of a request, so hangups are found here. Paths
 * other than the API's do not wait for long. */
void admin_exchange_find_hangups(struct admin *a)
{
    enum { BATCH = 256 };
    struct pollfd fds[BATCH];
    struct admin_exchange *owners[BATCH];
    struct list *it = a->exchanges.next;
    while (it != &a->exchanges) {
        nfds_t n = 0;
        for (; it != &a->exchanges && n < BATCH; it = it->next) {
            struct admin_exchange *x =
                container_of(it, struct admin_exchange, link);
            if (x->is_suspended ? x->is_api : !x->is_body_over) {
                owners[n] = x;
                fds[n++] = (struct pollfd){x->socket->fd, POLLRDHUP};
            }
        }
        if (n == 0 || poll(fds, n, 0) <= 0) {
            continue;
        }
        for (nfds_t i = 0; i < n; i++) {
            if (fds[i].revents && owners[i]->is_suspended) {
                exchange_cancel(owners[i]);
                exchange_end(owners[i], false);
            } else if (fds[i].revents) {
                /* This wakes libmicrohttpd, which then reads the EOF. */
                shutdown(fds[i].fd, SHUT_RD);
            }
        }
    }
}

void admin_exchange_check_unread(struct admin *a)
{
    struct memory_budget *budget = a->config.budget;
    if (memory_pressure(budget) == PRESSURE_NONE) {
        return;
    }
    list_each(it, next, &a->exchanges)
    {
        struct admin_exchange *x =
            container_of(it, struct admin_exchange, link);
        if (slow_reader_must_close(budget, &x->output, x->sent)) {
            slow_reader_log(budget, x->socket->remote, x->output.bytes);
            shutdown(x->socket->fd, SHUT_RDWR);
        }
    }
}
