/*
 * A request over HTTP/2 that is no gRPC call, and its response. Over TLS
 * browsers and curl choose HTTP/2. The stream may belong to an I/O thread, so
 * each side only posts notes to the loop of the other, where they run in order:
 *
 *   stream's loop                           admin's loop
 *   begin, body, end, drained, closed  -->  admin_request_*()
 *   h2_stream_*()                      <--  respond, write, end, taken
 */
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "base/clock.h"
#include "base/http_date.h"
#include "base/machine.h"
#include "base/mem.h"
#include "h2/h2.h"
#include "internal.h"

/* Bytes of a request's body after which the client is paused until admin's loop
 * has taken them. */
enum { UPLOAD_BYTES = 1 << 20 };
/* A connection may have so many streams even if others use up the limit. */
enum { FEW_STREAMS = 4 };
/* While so many bytes of heads wait for admin's loop, long ones are rejected.
 * No other limit counts the head of a request that was canceled meanwhile. */
enum { POSTED_BYTES_MAX = 32 << 20 };

struct http2_page {
    atomic_uint refs; /* the stream's, the request's, and one for each note */
    struct admin_http2 *server;
    struct loop *stream_loop;
    /* The method, the target and the client's address; then the headers. NULL:
     * the request was rejected on the stream's loop. */
    const char **texts;
    size_t head_bytes;
    bool is_head;
    /* The admin's loop sets this pointer before it posts a response. */
    struct memory_budget *budget;

    /* On the stream's loop: */
    struct h2_stream *stream; /* NULL: closed */
    size_t uploaded;          /* bytes since the last pause */
    bool is_cut;              /* reset the stream when its queue is empty */

    /* On admin's loop: */
    struct admin *admin;
    struct admin_request *request; /* NULL: not begun, or ended */
    struct list in_spares;         /* empty: the request is within the limit */
    size_t written;                /* bytes since the last pause */
    /* Under pressure, each write is followed by a wait for the drain. */
    struct memory_holder held_output;
    bool is_draining;
    bool is_held;          /* The API wants no more of the body for now. */
    bool is_upload_paused; /* The stream waits for http2_resume_upload(). */
};

struct http2_note {
    struct http2_page *page;
    void (*run)(struct http2_page *p, struct http2_note *n);
    struct h2_chunk *chunk; /* a part of a body; NULL: none */
    const char *
        *headers; /* the response's fields begin with ":status"; NULL: none */
    bool is_last; /* nothing follows the headers and the chunk */
};

enum { TEXT_METHOD, TEXT_TARGET, TEXT_REMOTE, TEXT_HEADERS };

static void http2_unref(struct http2_page *p)
{
    if (atomic_fetch_sub(&p->refs, 1) == 1) {
        account_release(&p->held_output, MEMORY_HTTP_OUTPUT);
        free(p->texts);
        free(p);
    }
}

static void http2_run_note(void *ctx)
{
    struct http2_note *n = ctx;
    n->run(n->page, n);
    if (n->chunk) {
        h2_chunk_free(n->chunk);
    }
    free(n->headers);
    http2_unref(n->page);
    free(n);
}

static void http2_post(struct loop *to, struct http2_note note)
{
    atomic_fetch_add(&note.page->refs, 1);
    loop_call(to, http2_run_note, mem_dup(&note, sizeof note));
}

/* ---- the response, on the stream's loop ---- */

static void http2_on_drain(void *page);

static nghttp2_nv http2_field(const char *name, const char *value)
{
    return (nghttp2_nv){.name = (uint8_t *)(uintptr_t)name,
                        .namelen = strlen(name),
                        .value = (uint8_t *)(uintptr_t)value,
                        .valuelen = strlen(value)};
}

/* nghttp2 copies the headers, and converts their names to lower case. */
static void http2_send(struct http2_page *p, struct http2_note *n)
{
    if (n->chunk) {
        memory_count(p->budget, MEMORY_OUTPUT, -(int64_t)n->chunk->size);
    }
    if (p->stream == NULL || p->stream->is_ended) {
        return;
    }
    if (n->headers) {
        nghttp2_nv nv[ADMIN_HEADERS_MAX + 3];
        size_t count = 0;
        for (const char **h = n->headers; *h; h += 2) {
            nv[count++] = http2_field(h[0], h[1]);
        }
        h2_stream_respond(p->stream, nv, count, false);
    }
    if (n->chunk && !p->is_head) {
        h2_stream_write(p->stream, n->chunk);
        n->chunk = NULL;
    }
    if (n->is_last || p->is_head) {
        h2_stream_end(p->stream, NULL, 0);
    }
}

static void http2_await_drain(struct http2_page *p, size_t low)
{
    if (p->stream && p->stream->queued > low) {
        h2_stream_watch_drain(p->stream, low);
    } else if (p->stream) {
        http2_on_drain(p);
    }
}

static void http2_report_drain(struct http2_page *p, struct http2_note *n)
{
    http2_await_drain(p, ADMIN_OUT_LOW);
}

/* A reset drops the queue, whose last line has the cause. */
static void http2_cut(struct http2_page *p, struct http2_note *n)
{
    p->is_cut = true;
    http2_await_drain(p, 0);
}

static void http2_resume_upload(struct http2_page *p, struct http2_note *n)
{
    if (p->stream) {
        h2_stream_pause(p->stream, false);
    }
}

/* ---- on admin's loop ---- */

/* The data counts as unread while it is on its way to the stream's loop. */
static struct h2_chunk *http2_response_of(struct http2_page *p,
                                          struct slice data)
{
    if (data.size == 0) {
        return NULL;
    }
    struct h2_chunk *chunk = h2_chunk_new(NULL, data.size);
    memcpy(chunk->data, data.data, data.size);
    memory_count(p->budget, MEMORY_OUTPUT, (int64_t)data.size);
    admin_request_hold_output(p->request, &p->held_output,
                              data.size +
                                  (p->is_draining ? p->held_output.bytes : 0));
    return chunk;
}

static void http2_respond(void *ctx, int status, const char *const *headers,
                          const struct slice *body)
{
    struct http2_page *p = ctx;
    char code[12], date[40], length[24];
    const char *all[2 * (ADMIN_HEADERS_MAX + 3) + 1] = {":status", code, "date",
                                                        date};
    size_t count = 4;
    time_t now = clock_unix_s();
    struct tm t;
    snprintf(code, sizeof code, "%d", status);
    strftime(date, sizeof date, HTTP_DATE_FORMAT, gmtime_r(&now, &t));
    if (body && status != 204 && status != 304) {
        snprintf(length, sizeof length, "%zu", body->size);
        all[count++] = "content-length";
        all[count++] = length;
    }
    while (*headers) {
        all[count++] = *headers++;
    }
    http2_post(p->stream_loop,
               (struct http2_note){p, http2_send,
                                   body ? http2_response_of(p, *body) : NULL,
                                   admin_headers_copy(all), body != NULL});
}

static void http2_write(void *ctx, struct slice data)
{
    struct http2_page *p = ctx;
    http2_post(p->stream_loop,
               (struct http2_note){p, http2_send, http2_response_of(p, data)});
    p->written += data.size;
    if (p->written > admin_out_high(p->admin->config.budget)) {
        p->written = 0;
        p->is_draining = true;
        admin_request_pause(p->request, true);
        http2_post(p->stream_loop, (struct http2_note){p, http2_report_drain});
    } else if (!p->is_draining) {
        account_release(&p->held_output, MEMORY_HTTP_OUTPUT);
    }
}

static void http2_forget_request(struct http2_page *p)
{
    p->request = NULL;
    if (list_empty(&p->in_spares)) {
        p->admin->http2_count--;
    } else {
        list_remove(&p->in_spares);
        p->admin->http2_spare_count--;
    }
    http2_unref(p);
}

static void http2_end(void *ctx, bool is_complete)
{
    struct http2_page *p = ctx;
    http2_post(p->stream_loop,
               (struct http2_note){p, is_complete ? http2_send : http2_cut,
                                   .is_last = true});
    http2_forget_request(p);
}

static void http2_hold(void *ctx, bool is_held)
{
    struct http2_page *p = ctx;
    p->is_held = is_held;
    if (p->is_upload_paused && !is_held) {
        p->is_upload_paused = false;
        http2_post(p->stream_loop, (struct http2_note){p, http2_resume_upload});
    }
}

/* Each request counts as a connection. Without an admin the process stops, and
 * the stream's loop may not exist any more. */
static void http2_take_head(struct http2_page *p, struct http2_note *n)
{
    static const struct admin_transport transport = {http2_respond, http2_write,
                                                     http2_end, http2_hold};
    struct admin *a = *p->server->admin;
    p->server->posted_bytes -= p->head_bytes;
    if (a == NULL) {
        return;
    }
    uint32_t count = a->http2_count + admin_port_connections(a->client);
    bool is_spare = !admin_allows_connections(a->config.budget, count,
                                              count < a->connections_max);
    if (is_spare && a->http2_spare_count == ADMIN_SPARE_MAX) {
        struct http2_page *oldest =
            container_of(a->http2_spares.next, struct http2_page, in_spares);
        memory_refuse(a->config.budget, REFUSAL_CONNECTIONS, slice_str(""),
                      "too many HTTP/2 requests are open");
        admin_request_cancel(oldest->request);
        http2_post(oldest->stream_loop, (struct http2_note){oldest, http2_cut});
        http2_forget_request(oldest);
    }
    list_init(&p->in_spares);
    if (is_spare) {
        list_append(&a->http2_spares, &p->in_spares);
        a->http2_spare_count++;
    } else {
        a->http2_count++;
    }
    const struct admin_head head = {.method = p->texts[TEXT_METHOD],
                                    .target = p->texts[TEXT_TARGET],
                                    .remote = p->texts[TEXT_REMOTE],
                                    .headers = p->texts + TEXT_HEADERS,
                                    .is_tls = true,
                                    .is_spare = is_spare};
    atomic_fetch_add(&p->refs, 1);
    p->admin = a;
    p->budget = a->config.budget;
    p->request = admin_request_new(a, &head, &transport, p);
}

static void http2_take_body(struct http2_page *p, struct http2_note *n)
{
    if (p->request) {
        admin_request_body(p->request,
                           slice_of(n->chunk->data, n->chunk->size));
    }
}

static void http2_confirm_upload(struct http2_page *p, struct http2_note *n)
{
    p->is_upload_paused = true;
    if (p->request) {
        http2_hold(p, p->is_held);
    }
}

static void http2_take_end(struct http2_page *p, struct http2_note *n)
{
    if (p->request) {
        admin_request_end_body(p->request);
    }
}

static void http2_take_drain(struct http2_page *p, struct http2_note *n)
{
    if (p->request) {
        p->is_draining = false;
        account_release(&p->held_output, MEMORY_HTTP_OUTPUT);
        admin_request_pause(p->request, false);
    }
}

static void http2_take_close(struct http2_page *p, struct http2_note *n)
{
    if (p->request) {
        admin_request_cancel(p->request);
        http2_forget_request(p);
    }
}

/* ---- the request, on the stream's loop ---- */

/* Appends a text to a list of them. False: it has a byte below `least` other
 * than a tab, which would end a string or a line. */
static bool http2_add_text(struct buf *list, struct arena *arena,
                           struct slice text, uint8_t least)
{
    char *copy = arena_zalloc(arena, text.size + 1);
    bool is_valid = true;
    for (size_t i = 0; i < text.size; i++) {
        uint8_t b = text.data[i];
        is_valid &= (b >= least || b == '\t') && b != 0x7f;
        copy[i] = (char)b;
    }
    buf_append(list, &copy, sizeof copy);
    return is_valid;
}

/* NULL: the head is malformed (RFC 9113, section 8.2.1). */
static const char **http2_read_head(const struct grpc_page_request *rq)
{
    struct buf list = BUF_INIT(SIZE_MAX);
    struct arena arena;
    const char *end = NULL;
    arena_init(&arena);
    bool is_valid = rq->method.size && rq->path.size;
    is_valid &= http2_add_text(&list, &arena, rq->method, '!');
    is_valid &= http2_add_text(&list, &arena, rq->path, '!');
    http2_add_text(&list, &arena, slice_str(rq->remote), 0);
    http2_add_text(&list, &arena, slice_str("host"), 0);
    is_valid &= http2_add_text(&list, &arena, rq->authority, '!');
    for (const struct grpc_header *h = rq->headers; h; h = h->next) {
        /* HTTP/2 has no upgrade, which would begin a websocket. */
        is_valid &= !slice_eq_str(h->name, "upgrade");
        is_valid &= http2_add_text(&list, &arena, h->name, '!');
        is_valid &= http2_add_text(&list, &arena, h->value, ' ');
    }
    buf_append(&list, &end, sizeof end);
    const char **texts =
        is_valid ? admin_headers_copy((const void *)list.data) : NULL;
    buf_release(&list);
    arena_release(&arena);
    return texts;
}

static bool http2_expects_continue(const char *const *headers)
{
    for (; *headers; headers += 2) {
        if (strcmp(headers[0], "expect") == 0 &&
            strcasecmp(headers[1], "100-continue") == 0) {
            return true;
        }
    }
    return false;
}

static void *http2_on_begin(void *ctx, struct loop *l, struct h2_stream *st,
                            const struct grpc_page_request *rq)
{
    struct http2_page *p = mem_zalloc(sizeof *p);
    atomic_init(&p->refs, 1);
    p->server = ctx;
    p->stream_loop = l;
    p->stream = st;
    p->is_head = slice_eq_str(rq->method, "HEAD");
    p->head_bytes = rq->method.size + rq->path.size + rq->authority.size;
    for (const struct grpc_header *h = rq->headers; h; h = h->next) {
        p->head_bytes += sizeof *h + h->name.size + h->value.size;
    }
    uint64_t count = p->server->stream_count++;
    bool is_crowded = !admin_allows_connections(rq->budget, count,
                                                count < p->server->streams_max);
    if ((is_crowded && h2_conn_stream_count(st->conn) > FEW_STREAMS) ||
        (p->head_bytes > ADMIN_SHORT_HEAD_BYTES &&
         p->server->posted_bytes > POSTED_BYTES_MAX)) {
        memory_refuse(rq->budget, REFUSAL_CONNECTIONS, slice_str(rq->remote),
                      "too many HTTP/2 requests are open");
        h2_stream_reset(st, NGHTTP2_REFUSED_STREAM);
        return p;
    }
    p->texts = http2_read_head(rq);
    if (p->texts) {
        if (http2_expects_continue(p->texts + TEXT_HEADERS)) {
            h2_stream_continue(st);
        }
        p->server->posted_bytes += p->head_bytes;
        http2_post(p->server->loop, (struct http2_note){p, http2_take_head});
    } else {
        nghttp2_nv nv = http2_field(":status", "400");
        h2_stream_respond(st, &nv, 1, true);
    }
    return p;
}

static void http2_on_data(void *page, struct slice data)
{
    struct http2_page *p = page;
    if (data.size == 0 || p->texts == NULL || p->stream->is_ended) {
        return;
    }
    struct h2_chunk *chunk = h2_chunk_new(NULL, data.size);
    memcpy(chunk->data, data.data, data.size);
    http2_post(p->server->loop, (struct http2_note){p, http2_take_body, chunk});
    p->uploaded += data.size;
    if (p->uploaded > UPLOAD_BYTES) {
        p->uploaded = 0;
        h2_stream_pause(p->stream, true);
        http2_post(p->server->loop,
                   (struct http2_note){p, http2_confirm_upload});
    }
}

static void http2_on_end(void *page)
{
    struct http2_page *p = page;
    if (p->texts) {
        http2_post(p->server->loop, (struct http2_note){p, http2_take_end});
    }
}

static void http2_on_drain(void *page)
{
    struct http2_page *p = page;
    if (p->is_cut) {
        h2_stream_reset(p->stream, NGHTTP2_INTERNAL_ERROR);
    } else {
        http2_post(p->server->loop, (struct http2_note){p, http2_take_drain});
    }
}

static void http2_on_close(void *page)
{
    struct http2_page *p = page;
    p->stream = NULL;
    atomic_fetch_sub(&p->server->stream_count, 1);
    if (p->texts) {
        http2_post(p->server->loop, (struct http2_note){p, http2_take_close});
    }
    http2_unref(p);
}

void admin_http2_init(struct admin_http2 *server, struct loop *l,
                      struct admin *const *admin)
{
    *server = (struct admin_http2){.handler = {.begin = http2_on_begin,
                                               .on_data = http2_on_data,
                                               .on_end = http2_on_end,
                                               .on_drain = http2_on_drain,
                                               .on_close = http2_on_close,
                                               .ctx = server},
                                   .loop = l,
                                   .admin = admin};
    server->streams_max =
        admin_connections_max(machine_memory_bytes()) + 2 * ADMIN_SPARE_MAX;
}
