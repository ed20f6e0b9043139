/*
 * A websocket under /v3/ (RFC 6455): each message is one line of the request
 * body, and each line of the response is a message.
 *
 *   head -> 101 -> begun: call open -> call over, or closed by the client ->
 *   closing -> closed
 */
#include <stdlib.h>

#include "base/admission/slow_reader.h"
#include "base/endian.h"
#include "base/err.h"
#include "base/mem.h"
#include "frame.h"
#include "internal.h"

enum {
    MESSAGE_BYTES_MAX = 16 << 20,
    /* With more unsent bytes than these, only the latest ping gets a response,
     * as RFC 6455, 5.5.3 allows. */
    PONG_BACKLOG_BYTES = 1 << 10,
};

struct websocket {
    struct gateway *gateway;
    struct admin_upgrade *upgrade;
    struct gateway_call *call; /* NULL: finished */
    struct list link;
    struct conn *conn;
    struct frame_decoder decoder;
    struct grpc_partial partial; /* counts the decoder's message */
    struct buf line;             /* incomplete line of the response */
    struct buf out; /* frames, of which `out_sent` bytes are sent */
    size_t out_sent;
    struct output_usage output;
    struct memory_holder held_output;
    uint64_t owner;
    uint64_t sent_bytes;
    uint8_t pong[FRAME_CONTROL_MAX], pong_size; /* only if `owes_pong` */
    bool owes_pong;
    bool is_body_over;
    bool is_paused;
    bool is_closing;
    bool closes_when_sent;
};

static size_t websocket_unsent(const struct websocket *ws)
{
    return ws->out.size - ws->out_sent;
}

static void websocket_count_unread(struct websocket *ws)
{
    ws->output.bytes = ws->out.capacity;
    account_hold(ws->gateway->config.budget, &ws->held_output, ws->owner,
                 MEMORY_HTTP_OUTPUT, ws->output.bytes);
    output_usage_report(ws->gateway->config.budget, &ws->output);
}

static void websocket_free(struct websocket *ws)
{
    if (ws->call) {
        gateway_cancel(ws->call);
    }
    frame_decoder_release(&ws->decoder);
    if (ws->partial.bytes) {
        grpc_server_count_partial(ws->gateway->config.server, &ws->partial, 0,
                                  NULL);
    }
    buf_release(&ws->line);
    buf_release(&ws->out);
    websocket_count_unread(ws);
    free(ws);
}

/* ---- frames ---- */

static void websocket_close(struct websocket *ws)
{
    if (!ws->is_closing) {
        ws->is_closing = true;
        conn_close(ws->conn, true);
    }
}

static void send_frame(struct websocket *ws, uint8_t opcode,
                       struct slice payload)
{
    if (!ws->is_closing) {
        frame_encode(&ws->out, opcode, payload);
        websocket_count_unread(ws);
        conn_want_flush(ws->conn);
    }
}

static void send_close(struct websocket *ws, uint16_t reason)
{
    uint8_t code[2];
    put_be16(code, reason);
    send_frame(ws, FRAME_OPCODE_CLOSE, slice_of(code, sizeof code));
    if (reason != FRAME_CLOSE_NORMAL) {
        websocket_close(ws);
    } else if (!ws->is_closing) {
        /* Draining gives up after seconds without progress, which is too soon
         * for a slow reader of a large response. */
        ws->is_closing = ws->closes_when_sent = true;
    }
}

static void websocket_evict(struct grpc_partial *p)
{
    struct websocket *ws = container_of(p, struct websocket, partial);
    memory_refuse(ws->gateway->config.budget, REFUSAL_MEMORY, slice_str(""),
                  GRPC_PARTIAL_TEXT);
    buf_release(&ws->decoder.message);
    send_close(ws, FRAME_CLOSE_TRY_AGAIN);
}

/* ---- the response of the gateway ---- */

static void websocket_send_line(struct websocket *ws)
{
    send_frame(ws, FRAME_OPCODE_TEXT, buf_slice(&ws->line));
    buf_release(&ws->line);
}

static void websocket_on_head(void *ctx, int status, const char *const *headers,
                              bool is_stream)
{
}

static void websocket_on_body(void *ctx, struct slice data)
{
    struct websocket *ws = ctx;
    while (data.size) {
        const uint8_t *end = memchr(data.data, '\n', data.size);
        size_t size = end ? (size_t)(end - data.data) : data.size;
        if (end && ws->line.size == 0) {
            send_frame(ws, FRAME_OPCODE_TEXT, slice_of(data.data, size));
        } else if (buf_append_slice(&ws->line, slice_of(data.data, size)) !=
                   0) {
            websocket_close(ws);
            return;
        } else if (end) {
            websocket_send_line(ws);
        }
        data = slice_from(data, end ? size + 1 : size);
    }
    if (!ws->is_paused &&
        websocket_unsent(ws) > admin_out_high(ws->gateway->config.budget)) {
        ws->is_paused = true;
        gateway_pause(ws->call, true);
    }
}

static void websocket_on_hold(void *ctx, bool is_held)
{
    struct websocket *ws = ctx;
    if (ws->conn) {
        conn_pause(ws->conn, is_held);
    }
}

static void websocket_on_end(void *ctx, bool is_complete)
{
    struct websocket *ws = ctx;
    websocket_on_hold(ws, false);
    ws->call = NULL;
    if (ws->line.size) {
        websocket_send_line(ws);
    }
    send_close(ws, FRAME_CLOSE_NORMAL);
}

/* ---- the request ---- */

static void websocket_end_body(struct websocket *ws)
{
    if (ws->call && !ws->is_body_over) {
        ws->is_body_over = true;
        gateway_body_end(ws->call);
    }
}

/* Ends the body of a unary request after the first message, since a websocket
 * has no end of the body; etcd waits for one forever. */
static void websocket_on_message(struct websocket *ws, struct slice message)
{
    if (ws->call == NULL || ws->is_body_over) {
        return;
    }
    gateway_body(ws->call, message);
    if (ws->call) {
        gateway_body(ws->call, slice_str("\n"));
    }
    if (ws->call && (!gateway_wants_body(ws->call) ||
                     (message.size && !gateway_takes_many(ws->call)))) {
        websocket_end_body(ws);
    }
}

static void on_frame(struct websocket *ws, enum frame_kind kind,
                     struct slice payload)
{
    switch (kind) {
    case FRAME_MESSAGE:
        websocket_on_message(ws, payload);
        break;
    case FRAME_PING:
        if (!ws->owes_pong && websocket_unsent(ws) <= PONG_BACKLOG_BYTES) {
            send_frame(ws, FRAME_OPCODE_PONG, payload);
        } else {
            ws->owes_pong = true;
            ws->pong_size = (uint8_t)payload.size;
            if (payload.size) {
                memcpy(ws->pong, payload.data, payload.size);
            }
        }
        break;
    case FRAME_CLOSE: /* echo the close code */
        send_frame(ws, FRAME_OPCODE_CLOSE,
                   slice_of(payload.data, payload.size < 2 ? 0 : 2));
        websocket_close(ws);
        break;
    default:
        break;
    }
}

static void websocket_on_data(void *ctx, struct slice data)
{
    struct websocket *ws = ctx;
    enum frame_kind kind = FRAME_MESSAGE;
    grpc_server_make_room(ws->gateway->config.server, &ws->partial);
    while (kind != FRAME_NONE && !ws->is_closing) {
        struct slice payload;
        int err = frame_decode(&ws->decoder, &data, &kind, &payload);
        if (err) {
            send_close(ws, err == ERR_TOO_LARGE ? FRAME_CLOSE_TOO_LARGE
                                                : FRAME_CLOSE_PROTOCOL);
        } else if (kind != FRAME_NONE) {
            on_frame(ws, kind, payload);
        }
    }
    struct buf *message = &ws->decoder.message;
    if (message->size == 0) {
        buf_release(message);
    }
    if (!grpc_server_count_partial(ws->gateway->config.server, &ws->partial,
                                   message->capacity, websocket_evict) &&
        message->size) {
        send_close(ws, FRAME_CLOSE_TRY_AGAIN);
    }
}

static bool websocket_on_flush(void *ctx, struct buf *out)
{
    struct websocket *ws = ctx;
    size_t most = conn_flush_bytes(ws->conn);
    struct slice rest = slice_from(buf_slice(&ws->out), ws->out_sent);
    size_t size = rest.size < most ? rest.size : most;
    if (ws->closes_when_sent && size == 0) {
        ws->closes_when_sent = false;
        conn_close(ws->conn, true);
    }
    buf_append(out, rest.data, size);
    ws->out_sent += size;
    /* Moving the rest after each flush would take quadratic time. */
    if (ws->out_sent >= ws->out.size / 2) {
        buf_consume(&ws->out, ws->out_sent);
        ws->out_sent = 0;
    }
    ws->sent_bytes += size;
    if (ws->owes_pong && !ws->is_closing) {
        ws->owes_pong = false;
        frame_encode(&ws->out, FRAME_OPCODE_PONG,
                     slice_of(ws->pong, ws->pong_size));
    }
    if (ws->out.size == 0) {
        buf_release(&ws->out);
        websocket_count_unread(ws);
    }
    if (ws->is_paused && websocket_unsent(ws) <= ADMIN_OUT_LOW && ws->call) {
        ws->is_paused = false;
        gateway_pause(ws->call, false);
    }
    return ws->out.size > 0 || ws->closes_when_sent;
}

static void end_websocket(struct websocket *ws)
{
    admin_upgrade_end(ws->upgrade);
    list_remove(&ws->link);
    websocket_free(ws);
}

static void on_websocket_closed(void *ctx, int err)
{
    end_websocket(ctx);
}

/* ---- the handshake ---- */

static void websocket_begin(void *ctx, struct conn *conn, struct slice early)
{
    static const struct conn_handler handler = {.on_data = websocket_on_data,
                                                .on_flush = websocket_on_flush,
                                                .on_closed =
                                                    on_websocket_closed,
                                                .has_requests = true};
    struct websocket *ws = ctx;
    if (conn == NULL) {
        websocket_free(ws);
        return;
    }
    ws->conn = conn;
    list_append(&ws->gateway->websockets, &ws->link);
    conn_set_handler(ws->conn, &handler, ws);
    ws->owner = gateway_hash_client(ws->call);
    conn_set_client(ws->conn, ws->owner);
    if (!gateway_wants_body(ws->call)) {
        websocket_end_body(ws);
    }
    websocket_on_data(ws, early);
}

static void refuse_upgrade(struct admin_request *rq, int status,
                           const char *text)
{
    static const char *const headers[] = {"Content-Type",
                                          ADMIN_TEXT,
                                          "Sec-Websocket-Version",
                                          "13",
                                          "X-Content-Type-Options",
                                          "nosniff",
                                          NULL};
    admin_reply(rq, status, headers, slice_str(text));
}

/* Browsers can set no other header for a websocket, so the token is passed as
 * the second of two protocols. */
static void websocket_start_call(struct websocket *ws,
                                 const struct admin_head *head,
                                 const char *path, const char *protocol)
{
    static const struct admin_api_handler handler = {
        websocket_on_head, websocket_on_body, websocket_on_end,
        websocket_on_hold};
    static const char bearer[] = "Bearer, ";
    bool has_token = strncmp(protocol, bearer, sizeof bearer - 1) == 0;
    size_t count = 1;
    while (head->headers[count - 1]) {
        count++;
    }
    const char **headers = mem_alloc((count + 2) * sizeof *headers);
    char *token =
        mem_printf("Bearer %s", has_token ? protocol + sizeof bearer - 1 : "");
    headers[0] = "Authorization";
    headers[1] = token;
    memcpy(headers + 2, head->headers, count * sizeof *headers);
    ws->call = gateway_start(ws->gateway, "POST", path, head->remote,
                             headers + (has_token ? 0 : 2), &handler, ws);
    free(token);
    free(headers);
}

void websocket_accept(void *ctx, struct admin_request *rq,
                      const struct admin_head *head, const char *path)
{
    const char *protocol = admin_header(rq, "Sec-WebSocket-Protocol");
    const char *key = admin_header(rq, "Sec-WebSocket-Key");
    char accept[FRAME_ACCEPT_SIZE];
    if (strcmp(head->method, "GET") != 0) {
        refuse_upgrade(rq, 405, "Method Not Allowed\n");
        return;
    }
    if (!admin_header_has(rq, "Sec-WebSocket-Version", "13") || key == NULL ||
        frame_accept(key, accept) != 0) {
        refuse_upgrade(rq, 400, "Bad Request\n");
        return;
    }
    protocol = protocol ? protocol : "";
    struct websocket *ws = mem_zalloc(sizeof *ws);
    ws->gateway = ctx;
    frame_decoder_init(&ws->decoder, MESSAGE_BYTES_MAX);
    buf_init(&ws->line, INT32_MAX);
    buf_init(&ws->out, SIZE_MAX);
    websocket_start_call(ws, head, path, protocol);
    bool is_bearer = slice_starts(slice_str(protocol), slice_str("Bearer"));
    const char *const headers[] = {"Upgrade",
                                   "websocket",
                                   "Sec-WebSocket-Accept",
                                   accept,
                                   is_bearer ? "Sec-WebSocket-Protocol" : NULL,
                                   "Bearer",
                                   NULL};
    ws->upgrade = admin_upgrade(rq, headers, websocket_begin, ws);
}

void websocket_stop_all(void *ctx)
{
    struct gateway *g = ctx;
    list_each(it, next, &g->websockets)
    {
        struct websocket *ws = container_of(it, struct websocket, link);
        conn_set_handler(ws->conn, NULL, NULL);
        conn_close(ws->conn, false);
        end_websocket(ws);
    }
}

void websocket_check_unread(void *ctx)
{
    struct gateway *g = ctx;
    struct memory_budget *budget = g->config.budget;
    if (memory_pressure(budget) == PRESSURE_NONE) {
        return;
    }
    list_each(it, next, &g->websockets)
    {
        struct websocket *ws = container_of(it, struct websocket, link);
        if (slow_reader_must_close(budget, &ws->output, ws->sent_bytes)) {
            slow_reader_log(budget, conn_remote(ws->conn), ws->output.bytes);
            ws->is_closing = true;
            conn_close(ws->conn, false);
        }
    }
}
