/*
 * Starts, sends and ends the gateway's calls, and handles unary ones.
 */
#include <stdlib.h>
#include <strings.h>

#include "base/err.h"
#include "base/mem.h"
#include "base/text.h"
#include "key.h"
#include "proto/proto.h"

int gateway_http_status(enum grpc_code code)
{
    static const int statuses[] = {200, 499, 500, 400, 504, 404, 409, 403, 429,
                                   400, 409, 400, 501, 500, 503, 500, 401};
    return (unsigned)code <= GRPC_UNAUTHENTICATED ? statuses[code] : 500;
}

/* Writes an error's body. The text is in "message" and in "error", where
 * clients made for etcd before 3.6 look for it (Patroni, APISIX). Clients
 * compare `error`; the message may say more. A certificate logs no user in
 * here, because browsers send it with requests of any page. */
static void gateway_error_json(struct buf *out, enum grpc_code code,
                               const char *text)
{
    const char *help =
        strcmp(text, PROTO_USER_EMPTY_TEXT) == 0
            ? "; send the token from /v3/auth/authenticate in the "
              "Authorization header, even if you use a client certificate"
            : "";
    char *message = mem_printf("%s%s", text, help);
    buf_printf(out, "{\"code\":%d,\"message\":", code);
    text_json_string(out, slice_str(message));
    free(message);
    buf_append_str(out, ",\"error\":");
    text_json_string(out, slice_str(text));
    buf_append_byte(out, '}');
}

/* ---- the response ---- */

void gateway_call_head(struct gateway_call *c, enum grpc_code code,
                       const char *text, bool is_stream, bool has_content)
{
    const char *headers[9] = {NULL};
    size_t n = 0;
    if (has_content) {
        headers[n++] = "Content-Type";
        headers[n++] = "application/json";
    }
    if (has_content && code == GRPC_OK) {
        headers[n++] = "Grpc-Metadata-Content-Type";
        headers[n++] = "application/grpc";
    }
    if (is_stream) {
        headers[n++] = GATEWAY_UNBUFFERED_NAME;
        headers[n++] = GATEWAY_UNBUFFERED_VALUE;
    }
    if (code == GRPC_UNAUTHENTICATED) {
        headers[n++] = "WWW-Authenticate";
        headers[n++] = text;
    }
    c->has_head = true;
    c->handler->head(c->ctx, gateway_http_status(code), headers, is_stream);
}

void gateway_drop_body(struct gateway_call *c)
{
    buf_release(&c->body);
    free(c->scanner);
    c->scanner = NULL;
    account_release(&c->kept_body, MEMORY_WAITING);
    if (c->partial.bytes) {
        grpc_server_count_partial(c->gateway->config.server, &c->partial, 0,
                                  NULL);
    }
}

static void gateway_free_call(struct gateway_call *c)
{
    list_remove(&c->waiter.link);
    account_release(&c->queued, MEMORY_HTTP_QUEUED);
    gateway_key_free(c->key);
    if (c->rpc) {
        grpc_client_cancel(c->rpc);
    }
    grpc_channel_free(c->channel);
    gateway_metadata_release(&c->metadata);
    gateway_drop_body(c);
    buf_release(&c->answer);
    free(c);
}

void gateway_call_end(struct gateway_call *c, bool is_complete)
{
    const struct admin_api_handler *h = c->handler;
    void *ctx = c->ctx;
    gateway_free_call(c);
    h->end(ctx, is_complete);
}

void gateway_call_fail(struct gateway_call *c, enum grpc_code code,
                       const char *text)
{
    bool is_wrapped =
        c->route && c->route->method.kind != GRPC_UNARY && c->was_sent;
    gateway_call_head(c, code, text, false, true);
    c->answer.size = 0;
    if (is_wrapped) {
        gateway_stream_error_json(&c->answer, code, text);
    } else {
        gateway_error_json(&c->answer, code, text);
    }
    c->handler->body(c->ctx, buf_slice(&c->answer));
    gateway_call_end(c, true);
}

/* ---- the gRPC call ---- */

const char *gateway_refuse(struct gateway_call *c, enum refusal_reason reason,
                           const char *text)
{
    memory_refuse(c->gateway->config.budget, reason, slice_str(""), text);
    return text;
}

/* The transport copies the text, so it may take half of the free memory. */
void gateway_limit_answer(struct gateway_call *c, size_t message_size)
{
    enum { GROWTH_MAX = 6, SMALL_BYTES = 1 << 20 };
    int64_t size = (int64_t)message_size, max = GATEWAY_JSON_BYTES_MAX;
    if (size > SMALL_BYTES) {
        int64_t left =
            memory_reclaim(c->gateway->config.budget, 2 * GROWTH_MAX * size);
        /* The message of a unary call is freed before that copy. */
        bool is_unary = c->route && c->route->method.kind == GRPC_UNARY;
        int64_t half = (left + (is_unary && size < left ? size : 0)) / 2;
        int64_t least = 2 * GROWTH_MAX * SMALL_BYTES;
        max = half < least ? least : half < max ? half : max;
    }
    c->answer.max =
        (size_t)max > c->answer.capacity ? (size_t)max : c->answer.capacity;
}

static void gateway_on_message(void *ctx, struct slice message)
{
    struct gateway_call *c = ctx;
    gateway_limit_answer(c, message.size);
    if (c->route->method.kind != GRPC_UNARY) {
        gateway_stream_message(c, message);
    } else {
        c->json_err =
            pbjson_from_proto(c->route->response, message, &c->answer);
        if (c->answer.size > GATEWAY_KEPT_BYTES) {
            /* Free the spare capacity before the response is copied again. */
            buf_trim(&c->answer);
        }
    }
}

static void gateway_on_status(void *ctx, enum grpc_code code, const char *text)
{
    struct gateway_call *c = ctx;
    c->rpc = NULL;
    if (c->route->method.kind != GRPC_UNARY) {
        gateway_stream_status(c, code, text);
        return;
    }
    if (code == GRPC_OK && c->json_err == ERR_TOO_LARGE) {
        code = GRPC_RESOURCE_EXHAUSTED;
        text = gateway_refuse(c, REFUSAL_MEMORY, GRPC_NO_MEMORY_TEXT);
        buf_release(&c->answer);
    } else if (code == GRPC_OK && c->json_err) {
        code = GRPC_INTERNAL;
        text = "the response could not be converted to JSON";
    }
    if (code != GRPC_OK) {
        gateway_call_fail(c, code, text);
        return;
    }
    gateway_call_head(c, GRPC_OK, "", false, true);
    c->handler->body(c->ctx, buf_slice(&c->answer));
    gateway_call_end(c, true);
}

void gateway_call_open(struct gateway_call *c)
{
    static const struct grpc_client_handler handler = {gateway_on_message,
                                                       gateway_on_status};
    c->was_sent = true;
    c->rpc = grpc_client_start(c->channel, c->route->method.path,
                               c->metadata.list, c->deadline_ms, &handler, c);
}

/* ---- the request ---- */

/* Converts the body to a message; an empty body is an empty message. */
static int gateway_read_body(struct gateway_call *c, struct buf *wire,
                             struct buf *why)
{
    struct slice value;
    size_t next = 0;
    int rc = c->is_too_large
                 ? ERR_TOO_LARGE
                 : pbjson_scan(buf_slice(&c->body), true, &value, &next, why);
    return rc == 1 ? pbjson_to_proto(c->route->request, value, wire, why) : rc;
}

static const char *gateway_too_large_text(struct gateway_call *c)
{
    return arena_printf(&c->metadata.arena,
                        "grpc: received message larger than max (%u)",
                        c->gateway->config.message_bytes_max);
}

static void gateway_send_unary(struct gateway_call *c)
{
    struct gateway *g = c->gateway;
    struct buf why = BUF_INIT(64 << 10);
    g->wire.size = 0;
    int err = gateway_read_body(c, &g->wire, &why);
    if (err == ERR_TOO_LARGE) {
        gateway_call_fail(c, GRPC_RESOURCE_EXHAUSTED,
                          gateway_too_large_text(c));
    } else if (err) {
        gateway_call_fail(c, GRPC_INVALID_ARGUMENT, buf_text(&why));
    } else {
        gateway_drop_body(c);
        gateway_call_open(c);
        grpc_client_send_bytes(c->rpc, buf_slice(&g->wire));
        grpc_client_half_close(c->rpc);
    }
    buf_release(&why);
    buf_reset(&g->wire, GATEWAY_KEPT_BYTES);
}

/* A call fails after its body has ended. A stream's body may never end, so a
 * stream fails immediately and is freed. */
static void gateway_reject(struct gateway_call *c, const char *text)
{
    gateway_drop_body(c);
    c->early = GRPC_RESOURCE_EXHAUSTED;
    c->early_text = text;
    if (gateway_takes_many(c)) {
        gateway_stream_status(c, c->early, c->early_text);
    }
}

static void gateway_refuse_body(struct grpc_partial *p)
{
    struct gateway_call *c = container_of(p, struct gateway_call, partial);
    gateway_reject(c, gateway_refuse(c, REFUSAL_MEMORY, GRPC_PARTIAL_TEXT));
}

/* White space between the messages of a stream must not count as an incomplete
 * message. */
static void gateway_skip_space(struct gateway_call *c)
{
    size_t at = 0;
    while (at < c->body.size && memchr(" \t\r\n", c->body.data[at], 4)) {
        at++;
    }
    if (at) {
        buf_consume(&c->body, at);
        free(c->scanner);
        c->scanner = NULL;
    }
}

static void gateway_count_body(struct gateway_call *c)
{
    if (gateway_takes_many(c)) {
        gateway_skip_space(c);
    }
    if (c->body.size == 0) {
        gateway_drop_body(c);
    } else if (!grpc_server_count_partial(c->gateway->config.server,
                                          &c->partial, c->body.capacity,
                                          gateway_refuse_body)) {
        gateway_refuse_body(&c->partial);
    }
}

void gateway_convert(struct gateway_call *c)
{
    if (!c->has_body_ended && !c->early) {
        gateway_stream_body(c, false);
    }
    /* The transport continues only once the stream has caught up. */
    c->handler->hold(c->ctx, !list_empty(&c->waiter.link));
    if (!c->has_body_ended) {
        gateway_count_body(c);
    } else if (c->early) {
        gateway_call_fail(c, c->early, c->early_text);
    } else if (gateway_takes_many(c)) {
        gateway_stream_body(c, true);
    } else {
        gateway_send_unary(c);
    }
}

void gateway_body(struct gateway_call *c, struct slice data)
{
    if (c->early || c->is_body_bad || c->is_too_large) {
        return;
    }
    if (buf_append_slice(&c->body, data) != 0) {
        if (gateway_takes_many(c)) {
            gateway_reject(c, gateway_too_large_text(c));
            return;
        }
        gateway_drop_body(c);
        c->is_too_large = true;
    }
    const char *error = NULL;
    if (gateway_takes_many(c) && gateway_conversion_take(c, &error)) {
        gateway_stream_body(c, false);
    } else if (error) {
        gateway_reject(c, error);
        return;
    }
    gateway_count_body(c);
}

/* A complete body only waits for the node, so it moves to its tenant's account.
 * If it does not fit there, it can still be evicted. Two kinds need no account:
 * the limit on connections bounds tiny bodies, and a large JSON body needs only
 * a turn. */
void gateway_keep_body(struct gateway_call *c)
{
    const struct gateway_config *config = &c->gateway->config;
    size_t bytes = c->body.size;
    if (c->partial.bytes == 0) {
        return;
    }
    buf_trim(&c->body);
    bool stays = bytes <= ADMIT_HTTP_TINY_BODY_BYTES ||
                 (!c->key && bytes > ADMIT_PARTIAL_SMALL_BYTES);
    if (!stays) {
        const struct account_request r = {.owner = gateway_hash_client(c),
                                          .kind = MEMORY_WAITING};
        if (account_allows(config->budget, &r)) {
            account_hold(config->budget, &c->kept_body, r.owner, r.kind, bytes);
            bytes = 0;
        }
    }
    grpc_server_count_partial(config->server, &c->partial, bytes,
                              stays ? NULL : gateway_refuse_body);
}

void gateway_body_end(struct gateway_call *c)
{
    const char *error = NULL;
    gateway_keep_body(c);
    c->has_body_ended = true;
    if (c->key) {
        gateway_key_body_end(c);
    } else if (gateway_conversion_take(c, &error)) {
        gateway_convert(c);
    } else if (error) {
        gateway_call_fail(c, GRPC_RESOURCE_EXHAUSTED, error);
    }
}

/* After a body that is not JSON, a watch stays open and its body is still read;
 * other calls end. */
bool gateway_wants_body(const struct gateway_call *c)
{
    return c->is_body_bad ? strcmp(c->route->json_path, "/v3/watch") == 0
                          : !c->early;
}

bool gateway_takes_many(const struct gateway_call *c)
{
    return c->route && c->route->method.kind == GRPC_BIDI_STREAM;
}

/* The next two functions find errors in path, method and headers. The response
 * is sent after the end of the body. */
static void gateway_check_route(struct gateway_call *c, const char *method)
{
    if (c->route == NULL) {
        c->early = GRPC_NOT_FOUND;
        c->early_text = "Not Found";
    } else if (strcmp(method, "POST") != 0) {
        c->early = GRPC_UNIMPLEMENTED;
        c->early_text = "Method Not Allowed";
    }
}

static void gateway_check_timeout(struct gateway_call *c)
{
    const struct gateway_metadata *m = &c->metadata;
    c->deadline_ms = m->timeout_ns / 1000000;
    if (c->early) {
        return;
    }
    if (m->bad_timeout) {
        c->early = GRPC_INVALID_ARGUMENT;
        c->early_text = arena_printf(
            &c->metadata.arena, "invalid grpc-timeout: %s", m->bad_timeout);
    } else if (m->has_timeout && m->timeout_ns < 1000000) {
        c->early = GRPC_DEADLINE_EXCEEDED;
        c->early_text = "context deadline exceeded";
    }
}

/* As JSON a message grows by base64 and field names, but never to six times its
 * size. */
static size_t gateway_body_bytes_max(const struct gateway *g, const char *path)
{
    return (size_t)g->config.message_bytes_max *
           (gateway_is_key_path(path) ? 1 : 6);
}

static bool gateway_is_too_large(void *ctx, const char *path, uint64_t size)
{
    const struct gateway *g = ctx;
    const struct api_rpc *route = gateway_route_find(g, path);
    return size > gateway_body_bytes_max(g, path) &&
           !(route && route->method.kind == GRPC_BIDI_STREAM);
}

static bool gateway_may_last(void *g, const struct admin_head *head,
                             const char *path)
{
    if (gateway_is_key_path(path)) {
        return gateway_key_may_last(head->method, path, head->headers);
    }
    const struct api_rpc *route = gateway_route_find(g, path);
    if (route == NULL) {
        return false;
    }
    const char *rpc = route->method.path;
    if (route->method.kind != GRPC_UNARY) {
        /* Clients send one renewal per request, and lose the lease without it.
         */
        return strcmp(rpc, RPC_PATH(Lease, LeaseKeepAlive)) != 0;
    }
    return strcmp(rpc, RPC_PATH(Lock, Lock)) == 0 ||
           strcmp(rpc, RPC_PATH(Election, Campaign)) == 0;
}

/* Keeps the buffer from growing beyond a body whose length is known. */
static void gateway_expect_body(struct gateway_call *c,
                                const char *const *headers)
{
    for (; *headers && !gateway_takes_many(c); headers += 2) {
        uint64_t size = strcasecmp(headers[0], "content-length") == 0
                            ? strtoull(headers[1], NULL, 10)
                            : 0;
        c->body.max = size && size < c->body.max ? size : c->body.max;
    }
}

struct gateway_call *gateway_start(struct gateway *g, const char *method,
                                   const char *path, const char *remote,
                                   const char *const *headers,
                                   const struct admin_api_handler *h, void *ctx)
{
    struct gateway_call *c = mem_zalloc(sizeof *c);
    c->gateway = g;
    c->handler = h;
    c->ctx = ctx;
    list_init(&c->waiter.link);
    c->channel = grpc_channel_new_local(g->config.loop, g->config.server);
    buf_init(&c->body, gateway_body_bytes_max(g, path));
    grpc_channel_limit_memory(c->channel, g->config.budget);
    buf_init(&c->answer, GATEWAY_JSON_BYTES_MAX);
    gateway_metadata_read(&c->metadata, remote, headers);
    if (gateway_is_key_path(path)) {
        gateway_key_start(c, method, path, headers);
    } else {
        c->route = gateway_route_find(g, path);
        gateway_check_route(c, method);
        gateway_expect_body(c, headers);
    }
    gateway_check_timeout(c);
    return c;
}

void gateway_update_pause(struct gateway_call *c)
{
    grpc_channel_pause(c->channel, c->is_paused && !(c->key && c->key->queue));
}

void gateway_pause(struct gateway_call *c, bool paused)
{
    c->is_paused = paused;
    gateway_update_pause(c);
}

void gateway_cancel(struct gateway_call *c)
{
    gateway_free_call(c);
}

/* ---- struct admin_api ---- */

static void *gateway_api_start(void *g, const struct admin_head *head,
                               const char *path,
                               const struct admin_api_handler *h, void *ctx)
{
    return gateway_start(g, head->method, path, head->remote, head->headers, h,
                         ctx);
}

static void gateway_api_body(void *call, struct slice data)
{
    struct gateway_call *c = call;
    grpc_server_make_room(c->gateway->config.server, &c->partial);
    gateway_body(c, data);
}

static void gateway_api_body_end(void *call)
{
    gateway_body_end(call);
}

static void gateway_api_pause(void *call, bool is_paused)
{
    gateway_pause(call, is_paused);
}

static uint64_t gateway_api_client_of(void *call)
{
    return gateway_hash_client(call);
}

static void gateway_api_cancel(void *call)
{
    gateway_cancel(call);
}

const struct admin_api *gateway_api(struct gateway *g)
{
    g->api = (struct admin_api){
        .prefix = "/v3/",
        .raw_prefix = GATEWAY_KEY_PREFIX,
        .is_too_large = gateway_is_too_large,
        .may_last = gateway_may_last,
        .start = gateway_api_start,
        .body = gateway_api_body,
        .body_end = gateway_api_body_end,
        .pause = gateway_api_pause,
        .client_of = gateway_api_client_of,
        .cancel = gateway_api_cancel,
        .upgrade = websocket_accept,
        .tick = websocket_check_unread,
        .stop = websocket_stop_all,
        .ctx = g,
    };
    return &g->api;
}

struct gateway *gateway_new(const struct gateway_config *config)
{
    struct gateway *g = mem_zalloc(sizeof *g);
    g->config = *config;
    list_init(&g->websockets);
    g->queues = gateway_queues_new(config->loop);
    /* Larger than the limit, so that the server rejects a message that is too
     * large with its own error text. */
    buf_init(&g->wire, (size_t)config->message_bytes_max * 6);
    g->logins = gateway_logins_new();
    gateway_conversion_init(g);
    return g;
}

void gateway_free(struct gateway *g)
{
    if (g) {
        timer_free(g->conversion.timer);
        fair_queue_release(&g->conversion.queue);
        gateway_queues_free(g->queues);
        buf_release(&g->wire);
        gateway_logins_free(g->logins);
        free(g);
    }
}
