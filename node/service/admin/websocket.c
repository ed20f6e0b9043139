/*
 * A websocket under /v3/ (RFC 6455): each message is one line of the request
 * body, and each line of the response is a message. libmicrohttpd sends the
 * response to the handshake:
 *
 *   head -> 101 -> begun: call open -> call over, or closed by the client ->
 *   closing -> closed
 *
 * libmicrohttpd owns the socket, which is used here through a duplicated
 * descriptor; libmicrohttpd closes its own after MHD_UPGRADE_ACTION_CLOSE.
 */
#include <fcntl.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

#include "base/endian.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/text.h"
#include "frame.h"
#include "port.h"

enum { MESSAGE_BYTES_MAX = 16 << 20 };

struct admin_websocket {
    struct admin *admin;
    struct admin_daemon *daemon;
    struct admin_websocket **owner; /* see admin_websocket_accept() */
    struct MHD_UpgradeResponseHandle *handle;
    struct gateway_call *call; /* NULL: finished */
    struct list link;
    struct conn *conn;
    struct frame_decoder decoder;
    struct grpc_partial partial; /* counts the decoder's message */
    struct buf line;             /* incomplete line of the response */
    struct buf out;              /* unsent frames */
    struct unread_conn unread;
    uint64_t sent_bytes;
    uint8_t pong[FRAME_CONTROL_MAX], pong_size; /* only if `owes_pong` */
    bool owes_pong;
    bool is_body_over;
    bool is_paused;
    bool is_closing;
};

static void websocket_count_unread(struct admin_websocket *ws)
{
    ws->unread.bytes = ws->out.capacity;
    unread_report(ws->admin->config.unread, &ws->unread);
}

void admin_websocket_free(struct admin_websocket *ws)
{
    if (ws == NULL) {
        return;
    }
    if (ws->call) {
        gateway_cancel(ws->call);
    }
    frame_decoder_release(&ws->decoder);
    if (ws->partial.bytes) {
        gateway_count_partial(ws->admin->config.gateway, &ws->partial, 0, NULL);
    }
    buf_release(&ws->line);
    buf_release(&ws->out);
    websocket_count_unread(ws);
    free(ws);
}

/* ---- frames ---- */

static void websocket_close(struct admin_websocket *ws)
{
    if (!ws->is_closing) {
        ws->is_closing = true;
        conn_close(ws->conn, true);
    }
}

static void send_frame(struct admin_websocket *ws, uint8_t opcode,
                       struct slice payload)
{
    if (!ws->is_closing) {
        frame_encode(&ws->out, opcode, payload);
        websocket_count_unread(ws);
        conn_want_flush(ws->conn);
    }
}

static void send_close(struct admin_websocket *ws, uint16_t reason)
{
    uint8_t code[2];
    put_be16(code, reason);
    send_frame(ws, FRAME_OPCODE_CLOSE, slice_of(code, sizeof code));
    websocket_close(ws);
}

static void websocket_evict(struct grpc_partial *p)
{
    struct admin_websocket *ws =
        container_of(p, struct admin_websocket, partial);
    buf_release(&ws->decoder.message);
    send_close(ws, FRAME_CLOSE_TRY_AGAIN);
}

/* ---- the response of the gateway ---- */

static void admin_websocket_on_head(void *ctx, int status,
                                    const char *const *headers, bool is_stream)
{
}

static void admin_websocket_on_body(void *ctx, struct slice data)
{
    struct admin_websocket *ws = ctx;
    while (data.size) {
        const uint8_t *end = memchr(data.data, '\n', data.size);
        size_t size = end ? (size_t)(end - data.data) : data.size;
        if (buf_append_slice(&ws->line, slice_of(data.data, size)) != 0) {
            websocket_close(ws);
            return;
        }
        if (end) {
            send_frame(ws, FRAME_OPCODE_TEXT, buf_slice(&ws->line));
            buf_release(&ws->line);
        }
        data = slice_from(data, end ? size + 1 : size);
    }
    if (!ws->is_paused && ws->out.size > admin_out_high(ws->admin)) {
        ws->is_paused = true;
        gateway_pause(ws->call, true);
    }
}

static void admin_websocket_on_hold(void *ctx, bool is_held)
{
    struct admin_websocket *ws = ctx;
    if (ws->conn) {
        conn_pause(ws->conn, is_held);
    }
}

static void admin_websocket_on_end(void *ctx, bool is_complete)
{
    struct admin_websocket *ws = ctx;
    admin_websocket_on_hold(ws, false);
    ws->call = NULL;
    if (ws->line.size) {
        send_frame(ws, FRAME_OPCODE_TEXT, buf_slice(&ws->line));
    }
    send_close(ws, FRAME_CLOSE_NORMAL);
}

/* ---- the request ---- */

static void websocket_end_body(struct admin_websocket *ws)
{
    if (ws->call && !ws->is_body_over) {
        ws->is_body_over = true;
        gateway_body_end(ws->call);
    }
}

/* Ends the body of a unary request after the first message, since a websocket
 * has no end of the body; etcd waits for one forever. */
static void admin_websocket_on_message(struct admin_websocket *ws,
                                       struct slice message)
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

static void on_frame(struct admin_websocket *ws, enum frame_kind kind,
                     struct slice payload)
{
    switch (kind) {
    case FRAME_MESSAGE:
        admin_websocket_on_message(ws, payload);
        break;
    case FRAME_PING:
        /* RFC 6455, 5.5.3: only the latest ping needs a response. */
        if (ws->out.size <= ADMIN_OUT_HIGH) {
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

static void admin_websocket_on_data(void *ctx, struct slice data)
{
    struct admin_websocket *ws = ctx;
    enum frame_kind kind = FRAME_MESSAGE;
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
    if (!gateway_count_partial(ws->admin->config.gateway, &ws->partial,
                               message->capacity, websocket_evict) &&
        message->size) {
        send_close(ws, FRAME_CLOSE_TRY_AGAIN);
    }
}

static bool admin_websocket_on_flush(void *ctx, struct buf *out)
{
    struct admin_websocket *ws = ctx;
    size_t size =
        ws->out.size < NET_FLUSH_BYTES ? ws->out.size : NET_FLUSH_BYTES;
    buf_append(out, ws->out.data, size);
    buf_consume(&ws->out, size);
    ws->sent_bytes += size;
    if (ws->owes_pong && ws->out.size <= ADMIN_OUT_HIGH && !ws->is_closing) {
        ws->owes_pong = false;
        frame_encode(&ws->out, FRAME_OPCODE_PONG,
                     slice_of(ws->pong, ws->pong_size));
    }
    if (ws->out.size == 0) {
        buf_release(&ws->out);
        websocket_count_unread(ws);
    }
    if (ws->is_paused && ws->out.size <= ADMIN_OUT_LOW && ws->call) {
        ws->is_paused = false;
        gateway_pause(ws->call, false);
    }
    return ws->out.size > 0;
}

static void end_websocket(struct admin_websocket *ws)
{
    MHD_upgrade_action(ws->handle, MHD_UPGRADE_ACTION_CLOSE);
    admin_daemon_wake(ws->daemon);
    list_remove(&ws->link);
    admin_websocket_free(ws);
}

static void on_websocket_closed(void *ctx, int err)
{
    end_websocket(ctx);
}

/* ---- the handshake ---- */

static void on_upgrade(void *cls, struct MHD_Connection *conn, void *state,
                       const char *early, size_t early_size, MHD_socket fd,
                       struct MHD_UpgradeResponseHandle *handle)
{
    static const struct conn_handler handler = {
        .on_data = admin_websocket_on_data,
        .on_flush = admin_websocket_on_flush,
        .on_closed = on_websocket_closed,
        .has_requests = true};
    struct admin_websocket *ws = cls;
    struct admin *a = ws->admin;
    int copy = a->is_stopping ? -1 : fcntl(fd, F_DUPFD_CLOEXEC, 0);
    *ws->owner = NULL;
    ws->handle = handle;
    list_append(&a->websockets, &ws->link);
    ws->conn = copy < 0 ? NULL : conn_adopt(a->config.loop, copy);
    if (ws->conn == NULL) {
        if (copy >= 0) {
            close(copy);
        }
        end_websocket(ws);
        return;
    }
    conn_set_handler(ws->conn, &handler, ws);
    if (!gateway_wants_body(ws->call)) {
        websocket_end_body(ws);
    }
    admin_websocket_on_data(ws, slice_of(early, early_size));
}

static const char *admin_websocket_header(const struct admin_request *rq,
                                          const char *name)
{
    const char *value = admin_header(rq, name);
    return value ? value : "";
}

/* Whether a header's list contains the token; case-insensitive. */
static bool websocket_header_has_token(const char *list, const char *token)
{
    static const char separators[] = ", \t";
    size_t size = strlen(token);
    while (*list) {
        list += strspn(list, separators);
        size_t n = strcspn(list, separators);
        if (n == size && strncasecmp(list, token, size) == 0) {
            return true;
        }
        list += n;
    }
    return false;
}

bool admin_websocket_is_wanted(const struct admin_request *rq)
{
    return websocket_header_has_token(admin_websocket_header(rq, "Connection"),
                                      "upgrade") &&
           websocket_header_has_token(admin_websocket_header(rq, "Upgrade"),
                                      "websocket");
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
static void websocket_start_call(struct admin_websocket *ws,
                                 const struct admin_request *rq,
                                 const char *protocol)
{
    static const struct gateway_handler handler = {
        admin_websocket_on_head, admin_websocket_on_body,
        admin_websocket_on_end, admin_websocket_on_hold};
    static const char bearer[] = "Bearer, ";
    bool has_token = strncmp(protocol, bearer, sizeof bearer - 1) == 0;
    size_t count = 1;
    while (rq->head.headers[count - 1]) {
        count++;
    }
    const char **headers = mem_alloc((count + 2) * sizeof *headers);
    char *token =
        mem_printf("Bearer %s", has_token ? protocol + sizeof bearer - 1 : "");
    headers[0] = "Authorization";
    headers[1] = token;
    memcpy(headers + 2, rq->head.headers, count * sizeof *headers);
    ws->call = gateway_start(rq->admin->config.gateway, "POST", rq->path,
                             rq->head.remote, headers + (has_token ? 0 : 2),
                             &handler, ws);
    free(token);
    free(headers);
}

struct MHD_Response *admin_websocket_accept(struct admin_request *rq,
                                            struct admin_daemon *daemon,
                                            struct admin_websocket **owner)
{
    const char *protocol = admin_websocket_header(rq, "Sec-WebSocket-Protocol");
    char accept[FRAME_ACCEPT_SIZE];
    if (strcmp(rq->head.method, "GET") != 0) {
        refuse_upgrade(rq, 405, "Method Not Allowed\n");
        return NULL;
    }
    if (!websocket_header_has_token(
            admin_websocket_header(rq, "Sec-WebSocket-Version"), "13") ||
        frame_accept(admin_websocket_header(rq, "Sec-WebSocket-Key"), accept) !=
            0) {
        refuse_upgrade(rq, 400, "Bad Request\n");
        return NULL;
    }
    struct admin_websocket *ws = mem_zalloc(sizeof *ws);
    ws->admin = rq->admin;
    ws->daemon = daemon;
    ws->owner = owner;
    *owner = ws;
    frame_decoder_init(&ws->decoder, MESSAGE_BYTES_MAX);
    buf_init(&ws->line, INT32_MAX);
    buf_init(&ws->out, SIZE_MAX);
    struct MHD_Response *r = MHD_create_response_for_upgrade(on_upgrade, ws);
    if (r == NULL) {
        refuse_upgrade(rq, 503, "Service Unavailable\n");
        return NULL;
    }
    websocket_start_call(ws, rq, protocol);
    MHD_add_response_header(r, "Upgrade", "websocket");
    MHD_add_response_header(r, "Sec-WebSocket-Accept", accept);
    if (strncmp(protocol, "Bearer", sizeof "Bearer" - 1) == 0) {
        MHD_add_response_header(r, "Sec-WebSocket-Protocol", "Bearer");
    }
    return r;
}

void admin_websocket_stop_all(struct admin *a)
{
    list_each(it, next, &a->websockets)
    {
        struct admin_websocket *ws =
            container_of(it, struct admin_websocket, link);
        conn_set_handler(ws->conn, NULL, NULL);
        conn_close(ws->conn, false);
        end_websocket(ws);
    }
}

void admin_websocket_check_unread(struct admin *a)
{
    struct unread *u = a->config.unread;
    if (unread_has_room(u)) {
        return;
    }
    list_each(it, next, &a->websockets)
    {
        struct admin_websocket *ws =
            container_of(it, struct admin_websocket, link);
        if (unread_is_stalled(u, &ws->unread, ws->sent_bytes)) {
            unread_log_closed(u, conn_remote(ws->conn), ws->unread.bytes);
            ws->is_closing = true;
            conn_close(ws->conn, false);
        }
    }
}
