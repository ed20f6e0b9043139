/* The HTTP/1.1 client for streams, POSTs, probes, snapshots and peer_fetch().
 */
#include "peer/client.h"

#include <stdlib.h>

#include "base/err.h"
#include "base/mem.h"
#include "peer/peer.h"

enum { OUT_BYTES_MAX = 192 << 20, OUT_BYTES_KEPT = 4 << 10 };

/* `dial` is set while connecting, `conn` while connected. `events` is NULL
 * after the owner has closed the client. */
struct peer_client {
    struct loop *loop;
    struct dial *dial;
    struct conn *conn;
    struct http1 http;
    struct buf out;
    struct timer *timer;
    uint64_t limit_ms;
    uint64_t progress_ms;
    size_t last_backlog;
    struct url url;
    const struct peer_client_events *events;
    void *ctx;
};

static struct net_address peer_source; /* see peer_set_source() */

static void free_client(struct peer_client *c)
{
    timer_free(c->timer);
    http1_release(&c->http);
    buf_release(&c->out);
    free(c);
}

/* Closes the client without further events. Its memory is freed when the
 * connection has closed. */
static void peer_client_drop(struct peer_client *c)
{
    c->events = NULL;
    timer_stop(c->timer);
    if (c->conn) {
        conn_close(c->conn, false);
        return;
    }
    net_dial_cancel(c->dial);
    free_client(c);
}

static void peer_client_report_closed(struct peer_client *c, int err)
{
    const struct peer_client_events *events = c->events;
    void *ctx = c->ctx;
    peer_client_drop(c);
    events->closed(ctx, err);
}

void peer_client_close(struct peer_client *c)
{
    if (c && c->events) {
        peer_client_drop(c);
    }
}

/* ---- events of the HTTP parser, passed on to the owner ---- */

static int peer_client_on_head(void *ctx)
{
    struct peer_client *c = ctx;
    return c->events ? c->events->head(c->ctx, &c->http) : ERR_CLOSED;
}

static int peer_client_on_body(void *ctx, struct slice bytes)
{
    struct peer_client *c = ctx;
    return c->events ? c->events->body(c->ctx, bytes) : ERR_CLOSED;
}

static int peer_client_on_complete(void *ctx)
{
    struct peer_client *c = ctx;
    bool keeps_alive = http1_keeps_alive(&c->http);
    return c->events ? c->events->complete(c->ctx, keeps_alive) : ERR_CLOSED;
}

static const struct http1_events http_events = {
    peer_client_on_head, peer_client_on_body, peer_client_on_complete};

/* ---- events of the connection ---- */

static void peer_client_on_data(void *ctx, struct slice data)
{
    struct peer_client *c = ctx;
    c->progress_ms = loop_now_ms(c->loop);
    while (data.size && c->events) {
        size_t used;
        int err = http1_read(&c->http, data, &used);
        if (!c->events) {
            return;
        }
        if (err != 0) {
            peer_client_report_closed(c, err);
            return;
        }
        http1_resume(&c->http);
        data = slice_from(data, used);
    }
}

static bool peer_client_on_flush(void *ctx, struct buf *out)
{
    struct peer_client *c = ctx;
    if (!c->events) {
        return false;
    }
    c->progress_ms = loop_now_ms(c->loop);
    buf_append_slice(out, buf_slice(&c->out));
    buf_reset(&c->out, OUT_BYTES_KEPT);
    return c->events->flush ? c->events->flush(c->ctx, out) : false;
}

static void peer_client_on_closed(void *ctx, int err)
{
    struct peer_client *c = ctx;
    if (c->events && err == 0) {
        http1_finish(&c->http); /* may complete a response without a length */
    }
    c->conn = NULL;
    if (c->events) {
        peer_client_report_closed(c, err);
    } else {
        free_client(c);
    }
}

static const struct conn_handler handler = {
    .on_data = peer_client_on_data,
    .on_flush = peer_client_on_flush,
    .on_closed = peer_client_on_closed,
};

static void on_dialled(void *ctx, struct conn *conn, int err)
{
    struct peer_client *c = ctx;
    c->dial = NULL;
    if (!conn) {
        peer_client_report_closed(c, err);
        return;
    }
    c->conn = conn;
    conn_set_handler(conn, &handler, c);
    c->events->connected(c->ctx);
}

/* ---- the time limit ---- */

static void peer_client_on_timer(void *ctx)
{
    struct peer_client *c = ctx;
    if (!c->conn) { /* https without usable certificates, see below */
        peer_client_report_closed(c, ERR_UNSUPPORTED);
        return;
    }
    size_t backlog = conn_backlog(c->conn);
    uint64_t now = loop_now_ms(c->loop);
    if (backlog < c->last_backlog) {
        c->progress_ms = now;
    }
    c->last_backlog = backlog;
    uint64_t idle_ms = now - c->progress_ms;
    if (idle_ms >= c->limit_ms) {
        peer_client_report_closed(c, ERR_TIMEOUT);
        return;
    }
    uint64_t left_ms = c->limit_ms - idle_ms;
    timer_start(c->timer, left_ms < 1000 ? left_ms : 1000, 0);
}

void peer_client_limit(struct peer_client *c, uint64_t idle_ms)
{
    c->limit_ms = idle_ms;
    c->progress_ms = loop_now_ms(c->loop);
    if (idle_ms) {
        timer_start(c->timer, idle_ms < 1000 ? idle_ms : 1000, 0);
    } else {
        timer_stop(c->timer);
    }
}

/* ---- public functions ---- */

void peer_set_source(struct net_address source)
{
    peer_source = source;
}

struct peer_client *peer_client_new(struct loop *l, const struct url *url,
                                    struct tls *tls, uint64_t dial_timeout_ms,
                                    const struct peer_client_events *events,
                                    void *ctx)
{
    struct peer_client *c = mem_zalloc(sizeof *c);
    c->loop = l;
    c->url = *url;
    c->events = events;
    c->ctx = ctx;
    c->timer = timer_new(l, peer_client_on_timer, c);
    buf_init(&c->out, OUT_BYTES_MAX);
    http1_init(&c->http, false, &http_events, c);
    if (url->tls && !tls) {
        timer_start(c->timer, 0, 0);
    } else {
        c->dial = net_dial_tls(l, &c->url.address, url->tls ? tls : NULL,
                               dial_timeout_ms, on_dialled, c);
        net_dial_from(c->dial, &peer_source);
    }
    return c;
}

void peer_client_hand_over(struct peer_client *c,
                           const struct peer_client_events *events, void *ctx)
{
    c->events = events;
    c->ctx = ctx;
}

const struct url *peer_client_url(const struct peer_client *c)
{
    return &c->url;
}

struct buf *peer_client_out(struct peer_client *c)
{
    return &c->out;
}

void peer_client_flush(struct peer_client *c)
{
    if (c->conn) {
        conn_want_flush(c->conn);
    }
}

void peer_client_start_request(struct peer_client *c, const char *method,
                               const char *path)
{
    const char *host = strstr(c->url.text, "://");
    host = host && !c->url.is_unix ? host + 3 : "localhost";
    buf_printf(&c->out, "%s %s HTTP/1.1\r\nHost: %s\r\n", method, path, host);
}
