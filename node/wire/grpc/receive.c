/* Passes the messages of a request to the method's on_message. */
#include "base/admission/memory.h"
#include "base/err.h"
#include "grpc/relay.h"

static bool grpc_receive_is_single(const struct grpc_call *c)
{
    return c->method->kind != GRPC_BIDI_STREAM;
}

void grpc_receive_give(struct grpc_call *c)
{
    if (c->is_held) {
        c->held_message = grpc_call_keep_message(c);
    } else {
        c->method->on_message(c, c->message);
    }
    if (c->charge.account && c->arena.used > c->charge.bytes) {
        c->server->config.on_grown(c->server->config.ctx, c);
    }
}

void grpc_receive_message(struct grpc_call *c, struct slice message,
                          bool is_lasting)
{
    struct grpc_server_stats *stats = &c->server->stats;
    stats->bytes_received += message.size;
    stats->messages_received++;
    c->server->method_stats[c->method - c->server->config.methods].received++;
    c->has_message = true;
    c->message = message;
    c->message_is_lasting = is_lasting;
    if (!grpc_receive_is_single(c) || grpc_call_begin(c)) {
        grpc_receive_give(c);
    }
    if (c->scratch.head) {
        arena_reset(&c->scratch);
    }
    if (!c->message_is_lasting) {
        c->message = (struct slice){NULL, 0};
    }
}

static void grpc_call_refuse(struct grpc_call *c, enum refusal_reason reason,
                             const char *text)
{
    if (grpc_call_alive(c)) {
        memory_refuse(c->server->config.budget, reason, grpc_call_address(c),
                      text);
    }
    grpc_finish(c, GRPC_RESOURCE_EXHAUSTED, text);
}

void grpc_receive_refuse(struct grpc_call *c)
{
    grpc_call_refuse(c, REFUSAL_MEMORY, GRPC_PARTIAL_TEXT);
    buf_release(&c->copy);
    buf_release(&c->reader.body);
    buf_release(&c->held);
    grpc_call_count_partial(c);
}

/* A pass reads a limited number of bytes, but these may inflate a thousandfold.
 * So what messages have beyond an ordinary ratio is limited too. */
static void grpc_receive_inflate(struct grpc_call *c, struct slice message)
{
    enum { RATIO = 16, SMALL_BYTES = 4 << 10, SWOLLEN_BYTES_MAX = 32 << 20 };
    struct grpc_server *s = c->server;
    const char *why = NULL;
    uint32_t max = s->config.message_bytes_max;
    size_t ordinary = RATIO * message.size + SMALL_BYTES;
    grpc_gzip_renew(s);
    bool is_rationed = s->swollen_bytes > SWOLLEN_BYTES_MAX && ordinary < max &&
                       memory_is_strict(s->config.budget);
    buf_release(&c->copy);
    c->copy.max = is_rationed ? ordinary : max;
    int err = grpc_gzip_unpack(message, &c->copy, &why);
    /* An open call is charged only for the size of its message. */
    buf_release(&c->reader.body);
    if (c->copy.size) {
        buf_trim(&c->copy);
    } else {
        buf_release(&c->copy);
    }
    s->swollen_bytes += c->copy.size > ordinary ? c->copy.size - ordinary : 0;
    if (err == ERR_TOO_LARGE && is_rationed) {
        grpc_call_refuse(c, REFUSAL_LIMIT,
                         "grpc: too many highly compressed messages at once");
    } else if (err == ERR_TOO_LARGE) {
        grpc_finish(c, GRPC_RESOURCE_EXHAUSTED,
                    arena_printf(&c->arena,
                                 "grpc: received message after "
                                 "decompression larger than max %u",
                                 max));
    } else if (err != 0) {
        grpc_finish(c, GRPC_INTERNAL,
                    arena_printf(&c->arena,
                                 "grpc: failed to decompress the message: %s",
                                 why));
    } else if (!grpc_call_count_partial(c)) {
        grpc_receive_refuse(c);
    } else {
        grpc_receive_message(c, buf_slice(&c->copy), grpc_receive_is_single(c));
    }
}

static void grpc_receive_deliver(struct grpc_call *c, uint8_t flag,
                                 struct slice message)
{
    bool is_borrowed = message.data != c->reader.body.data;
    if (flag == 0) {
        grpc_receive_message(c, message,
                             grpc_receive_is_single(c) && !is_borrowed);
    } else if (flag > 1) {
        grpc_finish(c, GRPC_INTERNAL,
                    arena_printf(&c->arena,
                                 "grpc: received unexpected payload format "
                                 "%d",
                                 flag));
    } else if (!c->is_gzip) {
        grpc_finish(c, GRPC_INTERNAL,
                    "grpc: compressed flag set with identity or empty "
                    "encoding");
    } else {
        grpc_receive_inflate(c, message);
    }
}

void grpc_receive_drop_message(struct grpc_call *c)
{
    enum { KEPT_BYTES = 1 << 10 };
    c->message = (struct slice){NULL, 0};
    buf_release(&c->copy);
    buf_reset(&c->reader.body, KEPT_BYTES);
}

/* The only message of a call stays in its buffer, unless it was rejected. */
static void grpc_receive_end_message(struct grpc_call *c)
{
    c->is_delivered = grpc_receive_is_single(c) && c->is_begun;
    if (!c->is_delivered) {
        grpc_receive_drop_message(c);
    }
    grpc_call_count_partial(c);
}

void grpc_receive_next(struct grpc_call *c, struct slice *data)
{
    uint32_t max = c->server->config.message_bytes_max;
    uint8_t flag = 0;
    struct slice message;
    int rc = grpc_reader_next(&c->reader, data, max, &flag, &message);
    if (rc == ERR_TOO_LARGE) {
        grpc_finish(c, GRPC_RESOURCE_EXHAUSTED,
                    arena_printf(&c->arena,
                                 "grpc: received message larger than max "
                                 "(%u vs. %u)",
                                 c->reader.length, max));
    } else if (rc != 0) {
        grpc_receive_deliver(c, flag, message);
        grpc_receive_end_message(c);
    }
}

void grpc_receive_check_room(struct grpc_call *c)
{
    if (!grpc_call_count_partial(c) &&
        (grpc_reader_is_cut(&c->reader) || c->held.size)) {
        grpc_receive_refuse(c);
    }
}

void grpc_receive_data(struct h2_stream *st, struct slice data)
{
    struct grpc_call *c = grpc_call_of(st);
    enum { PAGE_FRAME_BYTES = 256 }; /* the handler's memory for each frame */
    if (c->page) {
        grpc_upload_check(c);
        c->server->config.pages->on_data(c->page, data);
        loop_count_request(c->server->loop, PAGE_FRAME_BYTES);
        if (c->server->front) {
            grpc_front_count(c->server->front, data.size);
        }
        return;
    }
    while (data.size && !c->is_finished && c->method &&
           !(c->has_message && grpc_receive_is_single(c))) {
        if (c->is_paused) {
            buf_append_slice(&c->held, data);
            break;
        }
        grpc_receive_next(c, &data);
    }
    if (!c->is_delivered) {
        grpc_upload_check(c);
    }
    /* A local call must not evict the gateway request that has made it. */
    if (grpc_reader_is_cut(&c->reader) && c->local == NULL) {
        grpc_server_make_room(c->server, &c->partial);
    }
    grpc_receive_check_room(c);
}

void grpc_receive_end(struct h2_stream *st)
{
    struct grpc_call *c = grpc_call_of(st);
    if (c->page) {
        c->server->config.pages->on_end(c->page);
        return;
    }
    if (c->is_finished || !c->method) {
        return;
    }
    if (c->is_paused) {
        c->is_half_closed = true;
        return;
    }
    if (grpc_reader_is_cut(&c->reader)) {
        grpc_finish(c, GRPC_UNKNOWN, "unexpected EOF");
    } else if (grpc_receive_is_single(c)) {
        if (!c->has_message) {
            grpc_finish(c, GRPC_UNKNOWN, "EOF");
        }
    } else if (c->is_begun && c->method->on_half_close) {
        c->method->on_half_close(c);
    }
}
