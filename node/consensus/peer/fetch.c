/* peer_fetch(): one HTTP request and its response. */
#include <stdlib.h>

#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "peer/internal.h"

struct peer_exchange {
    struct peer_client *client;
    struct peer_pool *pool; /* NULL: the connection is used once */
    bool is_sent;
    struct timer *timer;
    uint64_t timeout_ms;
    char *url; /* names the request in the log */
    char *method;
    char *path;
    struct buf fields;
    struct buf request;
    struct buf body;
    int status;
    char *cluster_id;
    void (*done)(void *ctx, int err, int status, const char *cluster_id,
                 struct slice body);
    void *ctx;
};

static void free_exchange(struct peer_exchange *x)
{
    peer_client_close(x->client);
    timer_free(x->timer);
    free(x->url);
    free(x->method);
    free(x->path);
    free(x->cluster_id);
    buf_release(&x->fields);
    buf_release(&x->request);
    buf_release(&x->body);
    free(x);
}

static void peer_fetch_finish(struct peer_exchange *x, int err)
{
    int status = err ? 0 : x->status;
    struct slice body = err ? slice_of(NULL, 0) : buf_slice(&x->body);
    const char *id = x->cluster_id ? x->cluster_id : "";
    if (err || status >= 400) {
        log_debug("request to another host failed", LOG_STR("url", x->url),
                  LOG_STR("path", x->path), LOG_INT("status", status),
                  LOG_STR("error", err ? err_text(err) : ""));
    }
    x->done(x->ctx, err, status, err ? "" : id, body);
    free_exchange(x);
}

static void peer_fetch_on_connected(void *ctx)
{
    struct peer_exchange *x = ctx;
    timer_start(x->timer, x->timeout_ms, 0);
    peer_client_start_request(x->client, x->method, x->path);
    peer_client_flush(x->client);
}

/* Sends the header fields and the body. The caller of peer_fetch() may add
 * fields until the loop runs again. */
static bool peer_fetch_on_flush(void *ctx, struct buf *out)
{
    struct peer_exchange *x = ctx;
    if (x->is_sent) {
        return false;
    }
    x->is_sent = true;
    buf_append_slice(out, buf_slice(&x->fields));
    if (x->request.size || strcmp(x->method, "GET") != 0) {
        buf_printf(out, "Content-Length: %zu\r\n", x->request.size);
    }
    buf_append_str(out, x->pool ? "\r\n" : "Connection: close\r\n\r\n");
    buf_append_slice(out, buf_slice(&x->request));
    return false;
}

static int peer_fetch_on_head(void *ctx, const struct http1 *http)
{
    struct peer_exchange *x = ctx;
    x->status = http1_status(http);
    free(x->cluster_id);
    x->cluster_id = mem_strdup(http1_field(http, "X-Etcd-Cluster-ID"));
    return 0;
}

static int peer_fetch_on_body(void *ctx, struct slice bytes)
{
    struct peer_exchange *x = ctx;
    return buf_append_slice(&x->body, bytes);
}

static int peer_fetch_on_complete(void *ctx, bool keeps_alive)
{
    struct peer_exchange *x = ctx;
    if (x->status >= 100 && x->status < 200) {
        return 0;
    }
    if (x->pool && keeps_alive && x->is_sent) {
        peer_pool_put(x->pool, x->client);
    } else {
        peer_client_close(x->client);
    }
    x->client = NULL;
    peer_fetch_finish(x, 0);
    return 0;
}

static void peer_fetch_on_closed(void *ctx, int err)
{
    struct peer_exchange *x = ctx;
    x->client = NULL;
    peer_fetch_finish(x, err ? err : ERR_CLOSED);
}

static const struct peer_client_events events = {
    .connected = peer_fetch_on_connected,
    .flush = peer_fetch_on_flush,
    .head = peer_fetch_on_head,
    .body = peer_fetch_on_body,
    .complete = peer_fetch_on_complete,
    .closed = peer_fetch_on_closed,
};

static void peer_fetch_on_timer(void *ctx)
{
    peer_fetch_finish(ctx, ERR_TIMEOUT);
}

int peer_fetch_field(struct peer_exchange *x, const char *name,
                     const char *value)
{
    if (strpbrk(name, "\r\n: ") || strpbrk(value, "\r\n") ||
        x->fields.size + strlen(name) + strlen(value) + 8 >
            HTTP1_HEAD_BYTES_MAX) {
        return ERR_INVALID;
    }
    return buf_printf(&x->fields, "%s: %s\r\n", name, value);
}

struct peer_exchange *
peer_fetch(struct loop *l, struct peer_pool *pool, const struct url *url,
           struct tls *tls, const char *method, const char *path,
           const char *content_type, struct slice body, uint64_t timeout_ms,
           void (*done)(void *ctx, int err, int status, const char *cluster_id,
                        struct slice body),
           void *ctx)
{
    struct peer_exchange *x = mem_zalloc(sizeof *x);
    x->url = mem_strdup(url->text);
    x->method = mem_strdup(method);
    x->path = mem_strdup(path);
    buf_init(&x->fields, HTTP1_HEAD_BYTES_MAX);
    if (content_type) {
        peer_fetch_field(x, "Content-Type", content_type);
    }
    buf_init(&x->request, SIZE_MAX);
    buf_append_slice(&x->request, body);
    buf_init(&x->body, PEER_FETCH_BYTES_MAX);
    x->done = done;
    x->ctx = ctx;
    x->timer = timer_new(l, peer_fetch_on_timer, x);
    x->timeout_ms = timeout_ms;
    x->pool = pool;
    x->client = pool ? peer_pool_take(pool, url) : NULL;
    if (x->client) {
        peer_client_hand_over(x->client, &events, x);
        peer_fetch_on_connected(x);
    } else {
        x->client = peer_client_new(l, url, tls, timeout_ms, &events, x);
    }
    return x;
}

const char *peer_explain_response(int status, struct slice body)
{
    if (status == 400 && slice_starts(body, slice_str(NET_NEEDS_TLS_TEXT))) {
        return "its port expects TLS; use https://";
    }
    if (status == 400 && slice_starts(body, slice_str(NET_WRONG_SOURCE_TEXT))) {
        return "it rejected this member's certificate, which does not include "
               "the address that this member connects from";
    }
    return status == 404 && slice_starts(body, slice_str("404 page not found"))
               ? "it is not a peer port; use the member's peer URL, not its "
                 "client URL"
               : NULL;
}

void peer_fetch_cancel(struct peer_exchange *x)
{
    if (x) {
        free_exchange(x);
    }
}
