/*
 * Connections that peers have opened. Requests on a connection are handled one
 * after the other; the response to one may be sent later with peer_answer(). A
 * stream uses its connection until the end.
 */
#include "peer/server.h"

#include <stdlib.h>

#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"

enum { DISCARD_BYTES_MAX = 256 << 10, KEPT_BYTES = 1 << 10 };

/* ---- responses ---- */

static void put_answer_head(struct peer_server *s, int status,
                            const char *content_type, size_t size)
{
    struct buf *out = &s->out;
    buf_printf(out, "HTTP/1.1 %d %s\r\n", status, http1_reason(status));
    if (s->allow) {
        buf_printf(out, "Allow: %s\r\n", s->allow);
    }
    if (content_type) {
        buf_printf(out, "Content-Type: %s\r\n", content_type);
    }
    if (!s->is_plain && s->peers) {
        buf_printf(out, "X-Etcd-Cluster-Id: %s\r\n", s->peers->cluster_text);
        if (s->route == ROUTE_STREAM) {
            buf_append_str(out, "X-Server-Version: " ETCD_VERSION "\r\n");
        }
    }
    if (status == 410 && s->peers) {
        peers_put_history(s->peers, out);
    }
    http1_date(out);
    if (status != 204) {
        buf_printf(out, "Content-Length: %zu\r\n", size);
    }
    if (!s->keeps_alive) {
        buf_append_str(out, "Connection: close\r\n");
    }
    buf_append_str(out, "\r\n");
}

static void close_drained(struct peer_server *s)
{
    s->is_closing = true;
    conn_close(s->conn, true);
}

static void peer_server_next_request(struct peer_server *s);

void peer_server_answer(struct peer_server *s, int status,
                        const char *content_type, struct slice body)
{
    if (s->is_answered || s->is_closing) {
        return;
    }
    s->is_answered = true;
    put_answer_head(s, status, content_type, body.size);
    if (s->http.parser.method != HTTP_HEAD && status != 204) {
        buf_append_slice(&s->out, body);
    }
    s->progress_ms = loop_now_ms(conn_loop(s->conn));
    conn_want_flush(s->conn);
    if (!s->keeps_alive) {
        close_drained(s);
    } else if (!s->is_reading) {
        peer_server_next_request(s);
    }
}

void peer_server_text(struct peer_server *s, int status, const char *text,
                      bool then_close)
{
    struct buf line = BUF_INIT(4 << 10);
    if (status >= 400) {
        log_debug("rejected a request on the peer port",
                  LOG_SLICE("path", buf_slice(&s->http.target)),
                  LOG_INT("status", status), LOG_STR("error", text));
    }
    buf_printf(&line, "%s\n", text);
    s->keeps_alive = s->keeps_alive && !then_close;
    peer_server_answer(s, status, "text/plain; charset=utf-8",
                       buf_slice(&line));
    buf_release(&line);
}

void peer_server_stream(struct peer_server *s, struct peer_outstream *o)
{
    buf_printf(&s->out,
               "HTTP/1.1 200 OK\r\n"
               "X-Etcd-Cluster-Id: %s\r\n"
               "X-Server-Version: " ETCD_VERSION "\r\n",
               s->peers->cluster_text);
    peers_put_history(s->peers, &s->out);
    peers_put_followed(s->peers, &s->out);
    http1_date(&s->out);
    buf_append_str(&s->out, "Transfer-Encoding: chunked\r\n\r\n");
    s->is_answered = true;
    s->stream = o;
    conn_want_flush(s->conn);
}

void peer_server_forget_snapshot(struct peer_server *s)
{
    s->snapshot = NULL;
}

/* ---- requests that get their response later ---- */

struct peer_request *peer_server_defer_answer(struct peer_server *s)
{
    struct peer_request *rq = mem_zalloc(sizeof *rq);
    rq->server = s;
    rq->authorization = mem_strdup(http1_field(&s->http, "Authorization"));
    s->request = rq;
    return rq;
}

const char *peer_request_authorization(const struct peer_request *rq)
{
    return rq->authorization;
}

void peer_answer(struct peer_request *rq, int status, const char *content_type,
                 struct slice body)
{
    struct peer_server *s = rq->server;
    free(rq->authorization);
    free(rq);
    if (s) {
        s->request = NULL;
        peer_server_answer(s, status, content_type, body);
    }
}

/* ---- events of the HTTP parser ---- */

static void drop_body(struct peer_server *s)
{
    if (s->peers) {
        s->peers->body_bytes -= s->body.size;
    }
    buf_reset(&s->body, KEPT_BYTES);
    s->body.size = 0;
}

static int peer_server_on_head(void *ctx)
{
    struct peer_server *s = ctx;
    s->is_answered = s->is_complete = false;
    s->is_plain = false;
    s->allow = NULL;
    s->discarded = 0;
    s->keeps_alive = http1_keeps_alive(&s->http);
    peer_route_head(s);
    return s->is_closing ? ERR_CLOSED : 0;
}

static int peer_server_on_body(void *ctx, struct slice bytes)
{
    struct peer_server *s = ctx;
    if (s->is_closing || !s->peers) {
        return ERR_CLOSED;
    }
    if (s->is_answered) {
        s->discarded += bytes.size;
        if (s->discarded > DISCARD_BYTES_MAX) {
            close_drained(s);
            return ERR_CLOSED;
        }
        return 0;
    }
    if (s->snapshot) {
        peer_snapshot_in_body(s->snapshot, bytes);
        return s->is_closing ? ERR_CLOSED : 0;
    }
    if (s->body.size + bytes.size > peer_route_body_max(s) ||
        s->peers->body_bytes + bytes.size > PEER_BODIES_BYTES_MAX) {
        peer_server_text(s, 413, "request body too large", true);
        return ERR_CLOSED;
    }
    s->peers->body_bytes += bytes.size;
    buf_append_slice(&s->body, bytes);
    return 0;
}

static int peer_server_on_complete(void *ctx)
{
    struct peer_server *s = ctx;
    s->is_complete = true;
    if (!s->is_answered && !s->is_closing && s->peers) {
        peer_route_complete(s);
    }
    drop_body(s);
    return s->is_closing ? ERR_CLOSED : 0;
}

static const struct http1_events http_events = {
    peer_server_on_head, peer_server_on_body, peer_server_on_complete};

/* ---- events of the connection ---- */

/* Handles the requests in `bytes`. After a request whose response comes later,
 * the remaining bytes are kept in `rest`. */
static void read_requests(struct peer_server *s, struct slice bytes)
{
    int err = 0;
    s->is_reading = true;
    while (bytes.size && err == 0 && !s->is_closing) {
        size_t used = 0;
        err = http1_read(&s->http, bytes, &used);
        if (err != 0) {
            break;
        }
        bytes = slice_from(bytes, used);
        if (s->is_complete && !s->is_answered) {
            conn_pause(s->conn, true);
            buf_append_slice(&s->rest, bytes);
            break;
        }
        if (s->is_complete && s->stream) {
            break; /* input after the request for a stream is ignored */
        }
        if (s->is_complete) {
            s->is_complete = false;
            http1_resume(&s->http);
        }
    }
    if (err != 0 && !s->is_closing) {
        s->is_answered = s->is_complete = false;
        s->is_plain = true;
        s->allow = NULL;
        peer_server_text(s, err == ERR_TOO_LARGE ? 431 : 400,
                         err == ERR_TOO_LARGE
                             ? "Request Header Fields Too Large"
                             : "Bad Request",
                         true);
    }
    s->is_reading = false;
}

/* Continues with the next request after a complete one got its response. */
static void peer_server_next_request(struct peer_server *s)
{
    if (!s->is_complete || s->is_closing) {
        return;
    }
    s->is_complete = false;
    conn_pause(s->conn, false);
    http1_resume(&s->http);
    struct buf rest = s->rest;
    buf_init(&s->rest, SIZE_MAX);
    read_requests(s, buf_slice(&rest));
    buf_release(&rest);
}

static void peer_server_on_data(void *ctx, struct slice data)
{
    struct peer_server *s = ctx;
    s->progress_ms = loop_now_ms(conn_loop(s->conn));
    if (!s->peers || s->stream || s->is_closing) {
        return;
    }
    const char *why = s->has_input ? NULL : net_explain_not_http1(data);
    s->has_input = true;
    if (why) {
        s->is_closing = true;
        conn_reject(s->conn, NET_FOR_PEERS, why);
        return;
    }
    if (s->is_complete && !s->is_answered) {
        conn_pause(s->conn, true);
        buf_append_slice(&s->rest, data);
        return;
    }
    read_requests(s, data);
}

static bool peer_server_on_flush(void *ctx, struct buf *out)
{
    struct peer_server *s = ctx;
    s->progress_ms = loop_now_ms(conn_loop(s->conn));
    buf_append_slice(out, buf_slice(&s->out));
    buf_reset(&s->out, KEPT_BYTES);
    return s->stream ? peer_outstream_flush(s->stream, out) : false;
}

static void on_connection_closed(void *ctx, int err)
{
    struct peer_server *s = ctx;
    s->is_closing = true;
    if (s->stream) {
        peer_outstream_free(s->stream, err);
    }
    if (s->snapshot) {
        peer_snapshot_in_drop(s->snapshot);
    }
    if (s->request) {
        s->request->server = NULL;
    }
    drop_body(s);
    if (s->peers) {
        s->peers->server_count--;
    }
    list_remove(&s->link);
    http1_release(&s->http);
    buf_release(&s->out);
    buf_release(&s->body);
    buf_release(&s->rest);
    free(s);
}

static const struct conn_handler handler = {
    .on_data = peer_server_on_data,
    .on_flush = peer_server_on_flush,
    .on_closed = on_connection_closed,
};

/* ---- called by peers.c ---- */

/* Closes a connection that is kept open between two requests. False: there is
 * none. */
static bool peer_server_close_an_idle_one(struct peers *peers)
{
    list_each(it, safe, &peers->servers)
    {
        struct peer_server *s = peer_server_of(it);
        if (s->is_answered && !s->stream && !s->is_closing &&
            s->out.size == 0 && conn_backlog(s->conn) == 0) {
            peer_server_close(s);
            return true;
        }
    }
    return false;
}

void peers_accept(struct peers *peers, struct conn *c)
{
    if (peers->server_count >= PEER_SERVERS_MAX &&
        !peer_server_close_an_idle_one(peers)) {
        conn_close(c, false);
        return;
    }
    struct peer_server *s = mem_zalloc(sizeof *s);
    s->peers = peers;
    s->conn = c;
    s->progress_ms = loop_now_ms(peers->loop);
    buf_init(&s->out, SIZE_MAX);
    buf_init(&s->body, PEER_MESSAGE_BYTES_MAX);
    buf_init(&s->rest, SIZE_MAX);
    http1_init(&s->http, true, &http_events, s);
    list_append(&peers->servers, &s->link);
    peers->server_count++;
    conn_set_handler(c, &handler, s);
}

struct peer_server *peer_server_of(struct list *link)
{
    return container_of(link, struct peer_server, link);
}

void peer_server_close(struct peer_server *s)
{
    if (!s->is_closing) {
        s->is_closing = true;
        conn_close(s->conn, false);
    }
}

void peer_server_orphan(struct peer_server *s)
{
    drop_body(s);
    list_remove(&s->link);
    if (s->snapshot) {
        peer_snapshot_in_drop(s->snapshot);
        s->snapshot = NULL;
    }
    s->peers = NULL;
    /* For a stream, the last chunk must still be sent. */
    s->is_closing = true;
    conn_close(s->conn, s->stream != NULL);
}

/* Closes a connection on which the peer is idle. The time does not count for
 * streams, and while the peer waits for this member's response or disk. */
void peer_server_tick(struct peer_server *s, uint64_t now_ms)
{
    bool awaits_answer = s->is_complete && !s->is_answered;
    bool is_stalled = s->snapshot && peer_snapshot_in_is_full(s->snapshot);
    if (s->stream || awaits_answer || is_stalled) {
        if (is_stalled) {
            s->progress_ms = now_ms;
        }
        return;
    }
    if (now_ms - s->progress_ms >= s->peers->config.read_timeout_ms) {
        peer_server_close(s);
    }
}
