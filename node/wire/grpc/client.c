/*
 * Calls of a client: sends requests, and converts response headers, messages
 * and the end of the stream into callbacks.
 */
#include "grpc/client.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/admission/memory.h"
#include "base/endian.h"
#include "grpc/local.h"

static struct grpc_client_call *grpc_client_call_of(struct h2_stream *st)
{
    return container_of(st, struct grpc_client_call, stream);
}

void grpc_client_trim(struct grpc_client_call *c)
{
    if (!grpc_reader_is_cut(&c->reader)) {
        buf_release(&c->reader.body);
    }
}

/* Call it after output was queued. */
static void grpc_client_flush(struct grpc_client_call *c)
{
    if (c->local) {
        grpc_local_wake(c->local);
    }
}

static void grpc_client_free_call(struct grpc_client_call *c)
{
    while (c->stream.first) { /* the stream was never opened */
        struct h2_chunk *chunk = c->stream.first;
        c->stream.first = chunk->next;
        h2_chunk_free(chunk);
    }
    buf_release(&c->reader.body);
    arena_release(&c->arena);
    free(c);
}

/* Ends the owner's use of a call: no further callbacks. */
static void grpc_client_forget(struct grpc_client_call *c)
{
    list_remove(&c->link);
    timer_free(c->deadline);
    c->deadline = NULL;
    c->channel = NULL;
    if (!c->is_open) {
        grpc_client_free_call(c);
    } else if (c->local) {
        grpc_local_wake(c->local); /* closes it */
    } else if (!c->stream.is_ended || !c->stream.is_remote_done) {
        h2_stream_reset(&c->stream, NGHTTP2_CANCEL);
    } /* else grpc_client_close() frees it */
}

void grpc_client_report(struct grpc_client_call *c, enum grpc_end end,
                        enum grpc_code code, const char *text)
{
    if (!c->channel) {
        return;
    }
    c->channel = NULL;
    list_remove(&c->link);
    c->end = end;
    c->handler->on_status(c->ctx, code, text);
    grpc_client_forget(c);
}

/* ---- events ---- */

void grpc_client_header(struct h2_stream *st, struct slice name,
                        struct slice value)
{
    struct grpc_client_call *c = grpc_client_call_of(st);
    char number[16] = "";
    snprintf(number, sizeof number, "%.*s", (int)value.size, value.data);
    if (slice_eq_str(name, ":status")) {
        c->http_status = atoi(number);
    } else if (slice_eq_str(name, "grpc-status")) {
        unsigned code = (unsigned)atoi(number);
        c->has_status = true;
        c->code =
            code <= GRPC_UNAUTHENTICATED ? (enum grpc_code)code : GRPC_UNKNOWN;
    } else if (slice_eq_str(name, "grpc-message")) {
        c->text = arena_alloc(&c->arena, value.size + 1);
        memcpy(c->text, value.data, value.size);
        c->text[grpc_status_decode(c->text, value.size)] = 0;
    }
}

void grpc_client_head(struct h2_stream *st, bool is_trailers)
{
}

/* Whether `size` more bytes of the message fit, and then a copy of it. An open
 * stream may be shared by many clients, so its owner decides about the copies.
 */
static bool grpc_client_has_memory(const struct grpc_client_call *c,
                                   size_t size)
{
    size_t all = c->reader.body.size + size;
    if (c->channel->budget == NULL || !c->reader.is_in_body ||
        all <= ADMIT_UNCHECKED_BYTES) {
        return true;
    }
    int64_t wanted = (int64_t)(size + (c->stream.is_ended ? all : 0));
    return memory_reclaim(c->channel->budget, wanted) >= wanted;
}

void grpc_client_data(struct h2_stream *st, struct slice data)
{
    struct grpc_client_call *c = grpc_client_call_of(st);
    while (c->channel) {
        uint8_t flag = 0;
        struct slice message;
        if (!grpc_client_has_memory(c, data.size)) {
            memory_refuse(c->channel->budget, REFUSAL_MEMORY, slice_str(""),
                          GRPC_NO_MEMORY_TEXT);
            buf_release(&c->reader.body);
            grpc_client_report(c, GRPC_ANSWERED, GRPC_RESOURCE_EXHAUSTED,
                               GRPC_NO_MEMORY_TEXT);
            return;
        }
        int rc =
            grpc_reader_next(&c->reader, &data, INT32_MAX, &flag, &message);
        if (rc == 0) {
            return;
        }
        if (rc < 0 || flag != 0) {
            grpc_client_report(c, GRPC_ANSWERED, GRPC_INTERNAL,
                               rc < 0 ? "grpc: received message larger than "
                                        "max"
                                      : "grpc: compressed flag set with "
                                        "identity or empty encoding");
            return;
        }
        c->handler->on_message(c->ctx, message);
        if (data.size == 0) {
            return;
        }
    }
}

static enum grpc_code grpc_client_code_of_http(int status)
{
    switch (status) {
    case 400:
        return GRPC_INTERNAL;
    case 401:
        return GRPC_UNAUTHENTICATED;
    case 403:
        return GRPC_PERMISSION_DENIED;
    case 404:
        return GRPC_UNIMPLEMENTED;
    case 429:
    case 502:
    case 503:
    case 504:
        return GRPC_UNAVAILABLE;
    default:
        return GRPC_UNKNOWN;
    }
}

/* Derives enum grpc_end from a received status. A proxy forwards the status of
 * its own call to a member. Only the text shows how that call ended: the
 * proxies of etcd and of cofre use grpc-go's texts. */
static enum grpc_end grpc_client_end_of_status(enum grpc_code code,
                                               const char *text)
{
    static const struct {
        const char *begin;
        enum grpc_end end;
    } words[] = {
        {"connection error", GRPC_NEVER_SENT},
        {"stream terminated by RST_STREAM with error code: REFUSED_STREAM",
         GRPC_REFUSED},
        {"error reading from server: EOF", GRPC_LOST},
    };
    for (size_t i = 0; i < sizeof words / sizeof *words; i++) {
        if (code == GRPC_UNAVAILABLE &&
            strncmp(text, words[i].begin, strlen(words[i].begin)) == 0) {
            return words[i].end;
        }
    }
    return GRPC_ANSWERED;
}

static void grpc_client_report_answer(struct grpc_client_call *c)
{
    char text[80];
    if (c->has_status) {
        const char *text_received = c->text ? c->text : "";
        grpc_client_report(c, grpc_client_end_of_status(c->code, text_received),
                           c->code, text_received);
    } else if (c->http_status != 200) {
        snprintf(text, sizeof text,
                 "unexpected HTTP status code received from server: %d",
                 c->http_status);
        grpc_client_report(c, GRPC_ANSWERED,
                           grpc_client_code_of_http(c->http_status), text);
    } else {
        grpc_client_report(c, GRPC_ANSWERED, GRPC_INTERNAL,
                           "server closed the stream without sending trailers");
    }
}

void grpc_client_end(struct h2_stream *st)
{
    struct grpc_client_call *c = grpc_client_call_of(st);
    if (c->channel) {
        grpc_client_report_answer(c);
    }
}

static enum grpc_code grpc_client_code_of_reset(uint32_t code)
{
    switch (code) {
    case NGHTTP2_REFUSED_STREAM:
        return GRPC_UNAVAILABLE;
    case NGHTTP2_CANCEL:
        return GRPC_CANCELED;
    case NGHTTP2_ENHANCE_YOUR_CALM:
        return GRPC_RESOURCE_EXHAUSTED;
    case NGHTTP2_INADEQUATE_SECURITY:
        return GRPC_PERMISSION_DENIED;
    default:
        return GRPC_INTERNAL;
    }
}

void grpc_client_close(struct h2_stream *st, uint32_t code)
{
    struct grpc_client_call *c = grpc_client_call_of(st);
    c->is_open = false;
    if (!c->channel) {
        grpc_client_free_call(c);
        return;
    }
    if (code == H2_LOST) {
        grpc_client_report(c, GRPC_LOST, GRPC_UNAVAILABLE,
                           "error reading from server: EOF");
        return;
    }
    /* The server resets the stream at the deadline, possibly before our timer
     * has fired. */
    if (code == NGHTTP2_CANCEL && c->deadline_ms &&
        loop_now_ns(c->channel->loop) / 1000000 >= c->deadline_ms) {
        grpc_client_report(c, GRPC_ANSWERED, GRPC_DEADLINE_EXCEEDED,
                           "context deadline exceeded");
        return;
    }
    char text[96];
    snprintf(text, sizeof text,
             "stream terminated by RST_STREAM with error code: %s",
             nghttp2_http2_strerror(code));
    grpc_client_report(
        c, code == NGHTTP2_REFUSED_STREAM ? GRPC_REFUSED : GRPC_ANSWERED,
        grpc_client_code_of_reset(code), text);
}

/* ---- public functions ---- */

enum { TIMEOUT_COUNT_MAX = 99999999 };

static void grpc_client_add_header(struct grpc_client_call *c, const char *name,
                                   const char *value)
{
    if (c->nv_count == GRPC_CLIENT_HEADERS_MAX) {
        abort(); /* a bug of the caller */
    }
    nghttp2_nv nv = GRPC_NV("", "");
    nv.name = (uint8_t *)arena_strdup(&c->arena, name);
    nv.namelen = strlen(name);
    nv.value = (uint8_t *)arena_strdup(&c->arena, value);
    nv.valuelen = strlen(value);
    c->nv[c->nv_count++] = nv;
}

/* grpc-timeout has at most eight digits, so long timeouts need a larger
 * unit. */
static const char *grpc_client_timeout_text(struct arena *arena, uint64_t ms)
{
    static const struct {
        char letter;
        uint32_t of_last;
    } units[] = {{'m', 1}, {'S', 1000}, {'M', 60}, {'H', 60}};
    uint64_t count = ms;
    size_t i = 0;
    while (count > TIMEOUT_COUNT_MAX && i + 1 < sizeof units / sizeof *units) {
        count /= units[++i].of_last;
    }
    count = count < TIMEOUT_COUNT_MAX ? count : TIMEOUT_COUNT_MAX;
    return arena_printf(arena, "%llu%c", (unsigned long long)count,
                        units[i].letter);
}

static void grpc_client_add_headers(struct grpc_client_call *c,
                                    const char *path,
                                    const char *const *metadata,
                                    uint64_t deadline_ms)
{
    grpc_client_add_header(c, ":method", "POST");
    grpc_client_add_header(c, ":scheme", c->channel->tls ? "https" : "http");
    grpc_client_add_header(c, ":path", path);
    grpc_client_add_header(c, ":authority", c->channel->authority);
    grpc_client_add_header(c, "content-type", "application/grpc");
    grpc_client_add_header(c, "te", "trailers");
    grpc_client_add_header(c, "user-agent", "cofre/" COFRE_VERSION);
    if (deadline_ms) {
        grpc_client_add_header(
            c, "grpc-timeout",
            grpc_client_timeout_text(&c->arena, deadline_ms));
    }
    for (size_t i = 0; metadata && metadata[i]; i += 2) {
        grpc_client_add_header(c, metadata[i], metadata[i + 1]);
    }
}

static void grpc_client_on_deadline(void *ctx)
{
    struct grpc_client_call *c = ctx;
    char text[128];
    if (!c->is_too_large) {
        grpc_client_report(c, GRPC_ANSWERED, GRPC_DEADLINE_EXCEEDED,
                           "context deadline exceeded");
        return;
    }
    snprintf(text, sizeof text,
             "header list size to send violates the maximum size (%u bytes) "
             "set by server",
             c->head_bytes_max);
    grpc_client_report(c, GRPC_ANSWERED, GRPC_INTERNAL, text);
}

/* Size of the header block by the rules of SETTINGS_MAX_HEADER_LIST_SIZE. */
static size_t grpc_client_header_list_size(const struct grpc_client_call *c)
{
    size_t bytes = 0;
    for (size_t i = 0; i < c->nv_count; i++) {
        bytes += c->nv[i].namelen + c->nv[i].valuelen + 32;
    }
    return bytes;
}

void grpc_client_open(struct grpc_client_call *c)
{
    struct grpc_channel *ch = c->channel;
    c->head_bytes_max = h2_conn_head_bytes_max(ch->link->h2);
    if (grpc_client_header_list_size(c) > c->head_bytes_max) {
        c->is_too_large = true;
        c->deadline = c->deadline
                          ? c->deadline
                          : timer_new(ch->loop, grpc_client_on_deadline, c);
        /* on_status must not run inside grpc_client_start(). */
        timer_start(c->deadline, 0, 0);
        return;
    }
    int err = h2_stream_request(&c->stream, ch->link->h2, c->nv, c->nv_count);
    c->is_open = err == 0;
    /* All stream IDs are used: continue with another connection. */
    if (err != 0) {
        grpc_channel_retire(ch);
        grpc_channel_connect(ch);
    }
}

struct grpc_client_call *
grpc_client_start(struct grpc_channel *ch, const char *path,
                  const char *const *metadata, uint64_t deadline_ms,
                  const struct grpc_client_handler *h, void *ctx)
{
    struct grpc_client_call *c = mem_zalloc(
        sizeof *c + (ch->local ? 0 : GRPC_CLIENT_HEADERS_MAX * sizeof *c->nv));
    c->channel = ch;
    c->handler = h;
    c->ctx = ctx;
    h2_stream_init(&c->stream);
    list_append(&ch->calls, &c->link);
    if (deadline_ms) {
        c->deadline = timer_new(ch->loop, grpc_client_on_deadline, c);
        c->deadline_ms = loop_now_ms(ch->loop) + deadline_ms;
        timer_start(c->deadline, deadline_ms, 0);
    }
    if (ch->local) {
        grpc_local_open(c, path, metadata, deadline_ms);
        return c;
    }
    grpc_client_add_headers(c, path, metadata, deadline_ms);
    if (ch->link && ch->link->greeting) {
        return c; /* opened after the server's SETTINGS */
    }
    if (ch->link) {
        grpc_client_open(c);
    } else {
        grpc_channel_connect(ch);
    }
    return c;
}

void grpc_client_send(struct grpc_client_call *c,
                      const ProtobufCMessage *message)
{
    size_t size = protobuf_c_message_get_packed_size(message);
    struct h2_chunk *chunk = h2_chunk_new(NULL, GRPC_PREFIX_BYTES + size);
    chunk->data[0] = 0;
    put_be32(chunk->data + 1, (uint32_t)size);
    protobuf_c_message_pack(message, chunk->data + GRPC_PREFIX_BYTES);
    h2_stream_write(&c->stream, chunk);
    grpc_client_flush(c);
}

void grpc_client_send_bytes(struct grpc_client_call *c, struct slice message)
{
    struct h2_chunk *chunk =
        h2_chunk_new(NULL, GRPC_PREFIX_BYTES + message.size);
    chunk->data[0] = 0;
    put_be32(chunk->data + 1, (uint32_t)message.size);
    if (message.size) {
        memcpy(chunk->data + GRPC_PREFIX_BYTES, message.data, message.size);
    }
    h2_stream_write(&c->stream, chunk);
    grpc_client_flush(c);
}

void grpc_client_half_close(struct grpc_client_call *c)
{
    h2_stream_end(&c->stream, NULL, 0);
    grpc_client_flush(c);
}

void grpc_client_cancel(struct grpc_client_call *c)
{
    grpc_client_forget(c);
}

bool grpc_client_is_open(const struct grpc_client_call *c)
{
    return c->is_open;
}

enum grpc_end grpc_client_ended_as(const struct grpc_client_call *c)
{
    return c->end;
}
