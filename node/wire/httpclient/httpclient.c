/*
 * Calls of the HTTP client. Each has one connection:
 *
 *   connecting -> [CONNECT to a proxy -> TLS] ->
 *   sending and receiving -> `done` was called -> freed
 *
 * A call that has ended is freed when its connection has closed.
 */
#include "httpclient/httpclient.h"

#include <inttypes.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "base/list.h"
#include "base/mem.h"
#include "http1/http1.h"
#include "httpclient/internal.h"

enum {
    CAUSE_BYTES_MAX = 1024,
    /* Certificate authorities of the system that were changed are used after
     * this time. */
    TRUST_MS_MAX = 3600 * 1000,
};

struct httpclient {
    struct loop *loop;
    struct list calls; /* those that have not ended */
    struct tls *tls;   /* shared, because loading all CAs takes long; NULL:
                          nothing has needed it yet */
    uint64_t tls_made_ms;
    char *ca_file; /* NULL: the system's */
    char *proxy;   /* HTTPS_PROXY; "": none */
    char *no_proxy;
};

struct httpclient_call {
    struct httpclient *client; /* NULL: the call has ended */
    struct list link;
    /* Without its texts. `body` is the part that was not sent yet, `tls` the
     * context of the connection. */
    struct httpclient_request request;
    struct httpclient_target target;
    struct buf head; /* the request's head */
    bool is_head_sent;
    struct net_address proxy;
    /* The request CONNECT; empty: there is no proxy, or it has connected. */
    struct buf tunnel;
    bool is_in_body;   /* the response's head is complete */
    bool is_after_cr;  /* the last byte of the head was a carriage return */
    struct dial *dial; /* while connecting */
    struct conn *conn; /* while connected */
    struct timer *timer;
    struct http1 http;
    struct buf body; /* the response's body */
    int err; /* the request itself is malformed, and `cause` has the reason */
    bool is_head_request; /* the response has no body */
    bool is_complete;     /* the parser has read a whole response */
    char denied[64];      /* the last address that `allows` has rejected */
    struct buf cause;
};

static void httpclient_free_call(struct httpclient_call *x)
{
    http1_release(&x->http);
    buf_release(&x->head);
    buf_release(&x->tunnel);
    tls_unref(x->request.tls);
    buf_release(&x->body);
    buf_release(&x->cause);
    free(x);
}

/* Ends the call, but leaves its memory, so that the response stays valid. */
static void httpclient_detach(struct httpclient_call *x)
{
    x->client = NULL;
    list_remove(&x->link);
    timer_free(x->timer);
    net_dial_cancel(x->dial);
    x->dial = NULL;
}

static void httpclient_release_call(struct httpclient_call *x)
{
    if (x->conn) {
        conn_close(x->conn, false);
    } else {
        httpclient_free_call(x);
    }
}

static void httpclient_explain(struct httpclient_call *x, int err)
{
    struct buf *out = &x->cause;
    char place[300];
    endpoint_text(&x->target.address, place, sizeof place);
    buf_printf(out, "%s: ", place);
    if (x->tunnel.size) {
        endpoint_text(&x->proxy, place, sizeof place);
        buf_printf(out, "proxy %s: ", place);
    }
    switch (err) {
    case ERR_NOT_FOUND:
        buf_append_str(out, "the host name does not exist");
        break;
    case ERR_UNAVAILABLE:
        buf_append_str(out, "no DNS server responded");
        break;
    case ERR_DENIED:
        buf_printf(out, "connections to the address %s are not allowed",
                   x->denied);
        break;
    case ERR_REFUSED:
        buf_append_str(out, "connection refused");
        if (x->is_in_body) {
            buf_printf(out, " with status %d", http1_status(&x->http));
        }
        break;
    case ERR_TIMEOUT:
        buf_printf(out, "no %s within %" PRIu64 " ms",
                   x->conn ? "complete response" : "connection",
                   x->request.timeout_ms);
        break;
    case ERR_CLOSED:
        buf_append_str(out, "the server closed the connection before its "
                            "response was complete");
        break;
    case ERR_TOO_LARGE:
        buf_printf(out, "the response is larger than %zu bytes",
                   x->http.is_head_whole ? x->request.response_bytes_max
                                         : (size_t)HTTPCLIENT_HEAD_BYTES_MAX);
        break;
    case ERR_PROTOCOL:
        buf_append_str(out, "the response is not HTTP/1.1");
        break;
    default:
        buf_append_str(out, net_err_text(err));
        break;
    }
}

static void httpclient_finish(struct httpclient_call *x, int err)
{
    if (err && !x->err) {
        httpclient_explain(x, err);
    }
    httpclient_detach(x);
    int status = x->is_in_body && !x->tunnel.size ? http1_status(&x->http) : 0;
    const struct httpclient_response response = {
        .status = status < 200 ? 0 : status,
        .body = err ? slice_of(NULL, 0) : buf_slice(&x->body),
        .err = err,
        .cause = buf_text(&x->cause),
        .was_connected = x->is_head_sent && !x->tunnel.size,
        .http = &x->http,
    };
    x->request.done(x->request.ctx, &response);
    httpclient_release_call(x);
}

/* ---- events of the HTTP parser ---- */

static int httpclient_on_head(void *ctx)
{
    struct httpclient_call *x = ctx;
    x->is_in_body = true;
    x->http.has_no_body = x->is_head_request || x->tunnel.size;
    return 0;
}

static int httpclient_on_body(void *ctx, struct slice bytes)
{
    struct httpclient_call *x = ctx;
    return buf_append_slice(&x->body, bytes);
}

static int httpclient_on_complete(void *ctx)
{
    struct httpclient_call *x = ctx;
    x->is_complete = true;
    return 0;
}

static const struct http1_events http_events = {
    httpclient_on_head, httpclient_on_body, httpclient_on_complete};

/* ---- events of the connection ---- */

static void httpclient_on_dialled(void *ctx, struct conn *conn, int err);

static void httpclient_on_tunnel(struct httpclient_call *x)
{
    if (http1_status(&x->http) / 100 != 2) {
        httpclient_finish(x, ERR_REFUSED);
        return;
    }
    buf_release(&x->tunnel);
    http1_release(&x->http);
    http1_init(&x->http, false, &http_events, x);
    x->is_head_sent = x->is_in_body = x->is_complete = false;
    x->dial = net_dial_through(x->conn, &x->target.address, x->request.tls,
                               x->request.timeout_ms, httpclient_on_dialled, x);
    x->conn = NULL;
}

/* A line of the head may end in a bare line feed (RFC 9112, section 2.2), which
 * llhttp does not accept. So a head is parsed line by line, and the carriage
 * returns are supplied. */
static int httpclient_parse(struct httpclient_call *x, struct slice data,
                            size_t *ret_used)
{
    const uint8_t *end = memchr(data.data, '\n', data.size);
    if (x->is_in_body) {
        return http1_read(&x->http, data, ret_used);
    }
    if (end == data.data) {
        int err = http1_read(
            &x->http, slice_str(x->is_after_cr ? "\n" : "\r\n"), ret_used);
        x->is_after_cr = false;
        *ret_used = 1;
        return err;
    }
    data.size = end ? (size_t)(end - data.data) : data.size;
    x->is_after_cr = data.data[data.size - 1] == '\r';
    return http1_read(&x->http, data, ret_used);
}

static void httpclient_on_data(void *ctx, struct slice data)
{
    struct httpclient_call *x = ctx;
    while (x->client && data.size) {
        size_t used;
        int err = httpclient_parse(x, data, &used);
        if (err) {
            httpclient_finish(x, err);
            return;
        }
        data = slice_from(data, used);
        if (x->tunnel.size && x->is_in_body) {
            httpclient_on_tunnel(x);
            return;
        }
        if (!x->is_complete) {
            continue;
        }
        if (http1_status(&x->http) >= 200) {
            httpclient_finish(x, 0);
            return;
        }
        /* An interim response, such as 103 Early Hints, precedes the response
         * itself. */
        x->is_complete = x->is_in_body = false;
        http1_resume(&x->http);
    }
}

static bool httpclient_on_flush(void *ctx, struct buf *out)
{
    struct httpclient_call *x = ctx;
    if (!x->client) {
        return false;
    }
    if (!x->is_head_sent) {
        buf_append_slice(out,
                         buf_slice(x->tunnel.size ? &x->tunnel : &x->head));
        x->is_head_sent = true;
    }
    if (x->tunnel.size) {
        return false;
    }
    struct slice *body = &x->request.body;
    size_t size = body->size < NET_FLUSH_BYTES ? body->size : NET_FLUSH_BYTES;
    buf_append(out, body->data, size);
    *body = slice_from(*body, size);
    return body->size > 0;
}

static void httpclient_on_closed(void *ctx, int err)
{
    struct httpclient_call *x = ctx;
    if (x->client && err == 0) {
        http1_finish(&x->http); /* may complete a response without a length */
    }
    x->conn = NULL;
    if (!x->client) {
        httpclient_free_call(x);
    } else if (x->is_complete) {
        httpclient_finish(x, 0);
    } else {
        httpclient_finish(x, ERR_CLOSED);
    }
}

static const struct conn_handler handler = {
    .on_data = httpclient_on_data,
    .on_flush = httpclient_on_flush,
    .on_closed = httpclient_on_closed,
};

static void httpclient_on_dialled(void *ctx, struct conn *conn, int err)
{
    struct httpclient_call *x = ctx;
    x->dial = NULL;
    if (!conn) {
        httpclient_finish(x, err);
        return;
    }
    x->conn = conn;
    conn_set_handler(conn, &handler, x);
    conn_want_flush(conn);
}

static bool httpclient_allows(void *ctx, const struct sockaddr *address)
{
    struct httpclient_call *x = ctx;
    if (x->request.allows(x->request.ctx, address)) {
        return true;
    }
    bool is_v6 = address->sa_family == AF_INET6;
    socklen_t size =
        is_v6 ? sizeof(struct sockaddr_in6) : sizeof(struct sockaddr_in);
    struct sockaddr_storage copy = {0};
    memcpy(&copy, address, size);
    net_address_text(&copy, size, x->denied, sizeof x->denied);
    return false;
}

static void httpclient_on_timer(void *ctx)
{
    struct httpclient_call *x = ctx;
    httpclient_finish(x, x->err ? x->err : ERR_TIMEOUT);
}

/* ---- the request ---- */

static int httpclient_encode(struct httpclient_call *x,
                             const struct httpclient_request *r)
{
    struct buf *out = &x->head;
    const char *why = httpclient_parse_url(r->url, &x->target);
    if (why) {
        buf_append_str(&x->cause, why);
        return ERR_INVALID;
    }
    int err = buf_printf(out, "%s %s HTTP/1.1\r\nHost: %s\r\n", r->method,
                         x->target.path, x->target.host);
    for (const char *const *h = r->headers; h && *h; h++) {
        if (strpbrk(*h, "\r\n")) {
            buf_append_str(&x->cause, "a header contains a line break");
            return ERR_INVALID;
        }
        err = err ? err : buf_printf(out, "%s\r\n", *h);
    }
    if (r->body.size || strcmp(r->method, "POST") == 0 ||
        strcmp(r->method, "PUT") == 0) {
        err = err ? err
                  : buf_printf(out, "Content-Length: %zu\r\n", r->body.size);
    }
    err = err ? err : buf_append_str(out, "Connection: close\r\n\r\n");
    if (err) {
        buf_append_str(&x->cause, "the headers are too long");
        return ERR_INVALID;
    }
    return 0;
}

/* Returns NULL if OpenSSL cannot make a context; `why` has the reason. */
static struct tls *httpclient_trust(struct httpclient *client, struct buf *why)
{
    uint64_t now = loop_now_ms(client->loop);
    if (client->tls && now - client->tls_made_ms < TRUST_MS_MAX) {
        return client->tls;
    }
    const struct tls_config config = {.is_http1 = true,
                                      .ca_file = client->ca_file};
    struct tls *tls = NULL;
    if (tls_new(&config, &tls, why) == 0) {
        tls_unref(client->tls);
        client->tls = tls;
        client->tls_made_ms = now;
    }
    return tls;
}

/* Prepares the request CONNECT (RFC 9110, section 9.3.6). */
static int httpclient_plan_tunnel(struct httpclient_call *x)
{
    const struct net_address *a = &x->target.address;
    struct sockaddr_storage literal;
    char place[300];
    if (x->request.allows && httpclient_parse_address(a->host, &literal) &&
        !httpclient_allows(x, (struct sockaddr *)&literal)) {
        httpclient_explain(x, ERR_DENIED);
        return ERR_DENIED;
    }
    endpoint_text(a, place, sizeof place);
    buf_printf(&x->tunnel, "CONNECT %s HTTP/1.1\r\nHost: %s\r\n", place, place);
    const char *why =
        httpclient_parse_proxy(x->client->proxy, &x->proxy, &x->tunnel);
    buf_append_str(&x->tunnel, "\r\n");
    if (why) {
        buf_printf(&x->cause, "HTTPS_PROXY: %s", why);
    }
    return why ? ERR_INVALID : 0;
}

static int httpclient_connect(struct httpclient_call *x,
                              const struct httpclient_request *r)
{
    struct httpclient *client = x->client;
    bool uses_trust = x->target.is_tls && !r->address;
    struct tls *tls = uses_trust ? httpclient_trust(client, &x->cause) : r->tls;
    if (uses_trust && tls == NULL) {
        return ERR_TLS;
    }
    x->request.tls = tls ? tls_ref(tls) : NULL;
    if (r->address) {
        x->target.address = *r->address;
    }
    if (uses_trust && client->proxy[0] &&
        !httpclient_is_direct(client->no_proxy, &x->target.address)) {
        int err = httpclient_plan_tunnel(x);
        x->dial = err ? NULL
                      : net_dial(client->loop, &x->proxy, r->timeout_ms,
                                 httpclient_on_dialled, x);
        return err;
    }
    x->dial = net_dial_tls(client->loop, &x->target.address, tls, r->timeout_ms,
                           httpclient_on_dialled, x);
    if (r->allows) {
        net_dial_restrict(x->dial, httpclient_allows);
    }
    return 0;
}

struct httpclient_call *httpclient_send(struct httpclient *client,
                                        const struct httpclient_request *r)
{
    struct httpclient_call *x = mem_zalloc(sizeof *x);
    x->client = client;
    list_append(&client->calls, &x->link);
    x->request = *r;
    x->request.method = x->request.url = NULL;
    x->request.headers = NULL;
    x->request.address = NULL;
    x->request.tls = NULL;
    buf_init(&x->tunnel, SIZE_MAX);
    x->is_head_request = strcmp(r->method, "HEAD") == 0;
    buf_init(&x->head, HTTPCLIENT_HEAD_BYTES_MAX);
    buf_init(&x->body, r->response_bytes_max);
    buf_init(&x->cause, CAUSE_BYTES_MAX);
    http1_init(&x->http, false, &http_events, x);
    x->timer = timer_new(client->loop, httpclient_on_timer, x);
    x->err = httpclient_encode(x, r);
    x->err = x->err ? x->err : httpclient_connect(x, r);
    timer_start(x->timer, x->err ? 0 : r->timeout_ms, 0);
    return x;
}

void httpclient_cancel(struct httpclient_call *x)
{
    if (x) {
        httpclient_detach(x);
        httpclient_release_call(x);
    }
}

const char *httpclient_header(const struct httpclient_response *response,
                              const char *name)
{
    return http1_field(response->http, name);
}

static char *httpclient_variable(const char *name, const char *other)
{
    const char *value = getenv(name);
    value = value && *value ? value : getenv(other);
    return mem_strdup(value ? value : "");
}

struct httpclient *httpclient_new(struct loop *l)
{
    struct httpclient *client = mem_zalloc(sizeof *client);
    client->loop = l;
    client->proxy = httpclient_variable("HTTPS_PROXY", "https_proxy");
    client->no_proxy = httpclient_variable("NO_PROXY", "no_proxy");
    list_init(&client->calls);
    return client;
}

void httpclient_use_ca(struct httpclient *client, const char *ca_file)
{
    free(client->ca_file);
    client->ca_file = ca_file[0] ? mem_strdup(ca_file) : NULL;
}

void httpclient_free(struct httpclient *client)
{
    if (!client) {
        return;
    }
    while (!list_empty(&client->calls)) {
        httpclient_cancel(
            container_of(client->calls.next, struct httpclient_call, link));
    }
    tls_unref(client->tls);
    free(client->ca_file);
    free(client->proxy);
    free(client->no_proxy);
    free(client);
}
