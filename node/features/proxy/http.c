/* The proxy's paths over HTTP/1.1: its own health and metrics, and those of a
 * member. */
#include <stdio.h>
#include <stdlib.h>

#include "internal.h"
#include "peer/peer.h"
#include "proto/proto.h"

static const char text_plain[] = "text/plain; charset=utf-8";
static const char range_path[] = RPC_PATH(KV, Range);
static const char watch_path[] = RPC_PATH(Watch, Watch);
static const char probe_key[] = "a";

enum {
    READ_MS = 1000,
    WATCH_MS = 3000,
    METRICS_MS = 5000,
    VERSION_MS = 1000,
    WHY_BYTES = 512
};

/* A pending HTTP request. */
struct page {
    struct list link; /* in proxy->http */
    struct proxy *proxy;
    struct admin_request *rq;
    struct upstream_call *read;     /* /health */
    struct grpc_client_call *rpc;   /* /proxy/health: the read, the watch */
    struct peer_exchange *exchange; /* /metrics, /version */
    uint32_t tried_count;           /* number of members tried */
    struct buf request;
    bool is_watch_created;
};

static void page_free(struct page *g)
{
    list_remove(&g->link);
    buf_release(&g->request);
    free(g);
}

static struct page *page_new(struct proxy *p, struct admin_request *rq)
{
    struct page *g = mem_zalloc(sizeof *g);
    g->proxy = p;
    g->rq = rq;
    buf_init(&g->request, 256);
    list_append(&p->http, &g->link);
    return g;
}

void proxy_http_close(struct proxy *p)
{
    while (!list_empty(&p->http)) {
        struct page *g = container_of(p->http.next, struct page, link);
        if (g->read) {
            upstream_cancel(g->read);
        }
        if (g->rpc) {
            grpc_client_cancel(g->rpc);
        }
        if (g->exchange) {
            peer_fetch_cancel(g->exchange);
        }
        page_free(g);
    }
    grpc_channel_free(p->advertised);
    p->advertised = NULL;
}

/* ---- health ---- */

/* `why` NULL: healthy. */
static void proxy_http_answer_health(struct page *g, const char *why)
{
    struct buf b = BUF_INIT(4 * WHY_BYTES);
    buf_printf(&b, "{\"health\":\"%s\",\"reason\":\"%s\"}%s",
               why ? "false" : "true", why ? why : "", why ? "\n" : "");
    admin_answer(g->rq, why ? 503 : 200, text_plain, buf_slice(&b));
    buf_release(&b);
    page_free(g);
}

static void proxy_http_try_members(struct page *g);

/* Evaluates the read of the health check. A member that denies permission is
 * healthy. One that requires a user, which the health check does not have, is
 * asked for its own /health. True: continue; false: a response has been sent,
 * or will be. */
static bool proxy_http_check_read(struct page *g, enum grpc_code code,
                                  const char *text)
{
    char why[WHY_BYTES];
    if (code == GRPC_OK || code == GRPC_PERMISSION_DENIED) {
        return true;
    }
    if (code == GRPC_INVALID_ARGUMENT &&
        strcmp(text, PROTO_USER_EMPTY_TEXT) == 0) {
        proxy_http_try_members(g);
        return false;
    }
    /* The text is inserted into a JSON string. */
    int size = snprintf(why, sizeof why, "GET ERROR:%s", text);
    for (int i = 0; i < size && i < WHY_BYTES - 1; i++) {
        if (why[i] == '"' || why[i] == '\\' || (unsigned char)why[i] < ' ') {
            why[i] = '\'';
        }
    }
    proxy_http_answer_health(g, why);
    return false;
}

static void put_read(struct page *g)
{
    proto_add_bytes(&g->request, RANGE_REQUEST_KEY, slice_str(probe_key));
}

static void proxy_http_on_message(void *ctx, struct slice message)
{
}

static void on_read(void *ctx, enum grpc_code code, const char *text)
{
    struct page *g = ctx;
    g->read = NULL;
    if (proxy_http_check_read(g, code, text)) {
        proxy_http_answer_health(g, NULL);
    }
}

static const char *const no_metadata[] = {NULL};

static void proxy_http_health(struct page *g)
{
    static const struct grpc_client_handler handler = {proxy_http_on_message,
                                                       on_read};
    put_read(g);
    struct upstream_request request = {
        .path = range_path,
        .metadata = no_metadata,
        .message = buf_slice(&g->request),
        .deadline_ns =
            loop_now_ns(g->proxy->loop) + READ_MS * UINT64_C(1000000),
        .waits_for_member = true,
        .is_idempotent = true,
    };
    g->read = upstream_start(g->proxy->upstream, &request, &handler, g);
}

/* ---- the same through the advertised address, and a watch ---- */

static void on_watch_message(void *ctx, struct slice message)
{
    struct page *g = ctx;
    if (!g->is_watch_created) {
        g->is_watch_created = true;
        grpc_client_cancel(g->rpc);
        g->rpc = NULL;
        proxy_http_answer_health(g, NULL);
    }
}

static void on_watch_status(void *ctx, enum grpc_code code, const char *text)
{
    struct page *g = ctx;
    g->rpc = NULL;
    proxy_http_answer_health(g, "WATCH TIMEOUT");
}

static void start_watch(struct page *g)
{
    static const struct grpc_client_handler handler = {on_watch_message,
                                                       on_watch_status};
    struct buf b = BUF_INIT(64);
    proto_add_message(&b, WATCH_REQUEST_CREATE_REQUEST, buf_slice(&g->request));
    g->rpc = grpc_client_start(g->proxy->advertised, watch_path, NULL, WATCH_MS,
                               &handler, g);
    grpc_client_send_bytes(g->rpc, buf_slice(&b));
    buf_release(&b);
}

static void on_own_read(void *ctx, enum grpc_code code, const char *text)
{
    struct page *g = ctx;
    g->rpc = NULL;
    if (proxy_http_check_read(g, code, text)) {
        start_watch(g);
    }
}

static void proxy_health(struct page *g)
{
    static const struct grpc_client_handler handler = {proxy_http_on_message,
                                                       on_own_read};
    if (g->proxy->advertised == NULL) {
        proxy_http_answer_health(g, "no connection to proxy");
        return;
    }
    put_read(g);
    g->rpc = grpc_client_start(g->proxy->advertised, range_path, NULL, READ_MS,
                               &handler, g);
    grpc_client_send_bytes(g->rpc, buf_slice(&g->request));
    grpc_client_half_close(g->rpc);
}

/* ---- a member's own pages ---- */

static void proxy_http_fetch(struct page *g, const struct url *from,
                             const char *path, uint64_t within_ms,
                             void (*done)(void *ctx, int err, int status,
                                          const char *cluster_id,
                                          struct slice body))
{
    g->exchange =
        peer_fetch(g->proxy->loop, NULL, from, g->proxy->secure.members_pages,
                   "GET", path, NULL, slice_of(NULL, 0), within_ms, done, g);
}

static void on_member_health(void *ctx, int err, int status,
                             const char *cluster_id, struct slice body)
{
    struct page *g = ctx;
    g->exchange = NULL;
    if (err || status != 200) {
        proxy_http_try_members(g);
    } else {
        proxy_http_answer_health(g, NULL);
    }
}

/* Tries the members in turn until one is healthy. */
static void proxy_http_try_members(struct page *g)
{
    struct url from;
    if (upstream_url(g->proxy->upstream, g->tried_count++, &from)) {
        proxy_http_fetch(g, &from, "/health", READ_MS, on_member_health);
    } else {
        proxy_http_answer_health(g, "GET ERROR:no member is healthy");
    }
}

static void version(struct page *g);

/* Returns the page of the first member that responds. */
static void on_version(void *ctx, int err, int status, const char *cluster_id,
                       struct slice body)
{
    struct page *g = ctx;
    g->exchange = NULL;
    if (err || status != 200) {
        version(g);
        return;
    }
    admin_answer(g->rq, 200, "application/json", body);
    page_free(g);
}

static void version(struct page *g)
{
    struct url from;
    if (upstream_url(g->proxy->upstream, g->tried_count++, &from)) {
        proxy_http_fetch(g, &from, "/version", VERSION_MS, on_version);
        return;
    }
    admin_answer(g->rq, 503, text_plain,
                 slice_str("no member is responding\n"));
    page_free(g);
}

static void on_metrics(void *ctx, int err, int status, const char *cluster_id,
                       struct slice body)
{
    struct page *g = ctx;
    g->exchange = NULL;
    if (err || status != 200) {
        admin_answer(g->rq, 500, text_plain,
                     slice_str("Internal server error\n"));
    } else {
        admin_answer(g->rq, 200, "text/plain; version=0.0.4", body);
    }
    page_free(g);
}

static void metrics(struct page *g)
{
    struct url from;
    upstream_url(g->proxy->upstream, 0, &from); /* there is always one */
    proxy_http_fetch(g, &from, "/metrics", METRICS_MS, on_metrics);
}

static void proxy_own_metrics(struct page *g)
{
    struct buf b = BUF_INIT(1 << 20);
    proxy_metrics(g->proxy, &b);
    admin_answer(g->rq, 200, "text/plain; version=0.0.4; charset=utf-8",
                 buf_slice(&b));
    buf_release(&b);
    page_free(g);
}

/* ---- interface ---- */

static const struct {
    const char *path;
    bool get_only;
    void (*serve)(struct page *g);
} paths[] = {{"/health", true, proxy_http_health},
             {"/proxy/health", true, proxy_health},
             {"/version", true, version},
             {"/metrics", false, metrics},
             {"/proxy/metrics", false, proxy_own_metrics}};

void proxy_http_route(void *ctx, struct admin_request *rq, const char *method,
                      const char *path)
{
    struct proxy *p = ctx;
    for (size_t i = 0; i < sizeof paths / sizeof *paths; i++) {
        if (strcmp(path, paths[i].path) != 0) {
            continue;
        }
        if (paths[i].get_only && strcmp(method, "GET") != 0) {
            admin_answer(rq, 405, text_plain,
                         slice_str("Method Not Allowed\n"));
        } else {
            paths[i].serve(page_new(p, rq));
        }
        return;
    }
    admin_answer(rq, 404, text_plain, slice_str("404 page not found\n"));
}
