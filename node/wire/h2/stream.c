/* The output queue of a stream, from which nghttp2 makes DATA frames. */
#include <assert.h>
#include <stdlib.h>

#include "base/admission/memory.h"
#include "base/err.h"
#include "h2/internal.h"

enum {
    /* Streams with more queued bytes than this alternate frame by frame;
     * shorter output is sent in one piece, in order, which costs less. */
    INCREMENTAL_BYTES = 16 << 10,
};

struct h2_chunk *h2_chunk_new(struct arena *a, size_t size)
{
    struct h2_chunk *c =
        a ? arena_alloc(a, sizeof *c + size) : mem_alloc(sizeof *c + size);
    *c = (struct h2_chunk){.size = (uint32_t)size, .is_heap = !a};
    return c;
}

void h2_chunk_set_tail(struct h2_chunk *c, struct bytes *tail,
                       struct memory_budget *budget)
{
    c->tail = bytes_ref(tail);
    c->budget = budget;
    memory_count_shared(budget, tail);
}

void h2_chunk_free(struct h2_chunk *c)
{
    memory_uncount_shared(c->budget, c->tail);
    bytes_unref(c->tail);
    if (c->is_heap) {
        free(c);
    }
}

void h2_chunks_free(struct h2_chunk *first, const struct h2_chunk *end)
{
    while (first != end) {
        struct h2_chunk *next = first->next;
        h2_chunk_free(first);
        first = next;
    }
}

void h2_stream_init(struct h2_stream *st)
{
    *st = (struct h2_stream){.last = &st->first};
    list_init(&st->link);
    list_init(&st->drain_link);
}

static void h2_stream_count_unread(const struct h2_stream *st,
                                   const struct h2_chunk *c)
{
    struct output_usage *own = &st->conn->own_output;
    h2_chunk_count(c, own);
    if (own->bytes >= own->reported + ADMIT_OUTPUT_REPORT_BYTES) {
        output_usage_report(st->conn->budget, own);
    }
}

void h2_stream_drop_output(struct h2_stream *st)
{
    for (const struct h2_chunk *c = st->first; c && st->conn; c = c->next) {
        h2_conn_count_sent(st->conn, c);
    }
    h2_chunks_free(st->first, NULL);
    st->first = NULL;
    st->last = &st->first;
    st->taken = st->queued = 0;
}

/* ---- callbacks of nghttp2 ---- */

ssize_t h2_stream_read(nghttp2_session *ng, int32_t id, uint8_t *data,
                       size_t room, uint32_t *flags, nghttp2_data_source *src,
                       void *ctx)
{
    struct h2_conn *c = ctx;
    struct h2_stream *st = src->ptr;
    if (c->out->size >= c->limit) {
        /* nghttp2 calls again during the next h2_conn_send(). */
        return NGHTTP2_ERR_PAUSE;
    }
    size_t n = st->queued < room ? st->queued : room;
    if (n == 0 && !st->is_ended) {
        st->is_deferred = true;
        return NGHTTP2_ERR_DEFERRED;
    }
    *flags |= NGHTTP2_DATA_FLAG_NO_COPY;
    if (n == st->queued && st->is_ended) {
        *flags |= NGHTTP2_DATA_FLAG_EOF;
        if (st->trailer_count) {
            *flags |= NGHTTP2_DATA_FLAG_NO_END_STREAM;
            nghttp2_submit_trailer(st->conn->ng, st->id, st->trailers,
                                   st->trailer_count);
        }
    }
    return (ssize_t)n;
}

/* Copies up to `size` bytes of the first chunk, which is freed after its last
 * byte. */
static size_t h2_stream_take(struct h2_stream *st, struct buf *out, size_t size)
{
    struct h2_chunk *c = st->first;
    struct slice part = slice_of(c->data, c->size);
    size_t skip = st->taken;
    if (skip >= c->size) {
        part = bytes_slice(c->tail);
        skip -= c->size;
    }
    part = slice_from(part, skip);
    if (part.size > size) {
        part.size = size;
    }
    buf_append_slice(out, part);
    st->taken += part.size;
    if (st->taken == h2_chunk_bytes(c)) {
        st->first = c->next;
        st->last = st->first ? st->last : &st->first;
        st->taken = 0;
        h2_conn_count_sent(st->conn, c);
        h2_chunk_free(c);
    }
    return part.size;
}

int h2_stream_send_data(nghttp2_session *ng, nghttp2_frame *frame,
                        const uint8_t *head, size_t size,
                        nghttp2_data_source *src, void *ctx)
{
    struct h2_conn *c = ctx;
    struct h2_stream *st = src->ptr;
    buf_append(c->out, head, 9);
    st->queued -= size;
    c->output_bytes += size;
    h2_stream_count_taken(st, size);
    while (size) {
        size -= h2_stream_take(st, c->out, size);
    }
    if (st->is_above && st->queued <= st->low) {
        st->is_above = false;
        list_append(&c->drained, &st->drain_link);
    }
    return 0;
}

/* ---- public functions ---- */

static nghttp2_data_provider provider(struct h2_stream *st)
{
    return (nghttp2_data_provider){.source.ptr = st,
                                   .read_callback = h2_stream_read};
}

int h2_stream_request(struct h2_stream *st, struct h2_conn *c,
                      const nghttp2_nv *nv, size_t count)
{
    if (c->has_goaway) {
        return ERR_UNAVAILABLE;
    }
    nghttp2_data_provider body = provider(st);
    int32_t id = nghttp2_submit_request(c->ng, NULL, nv, count, &body, st);
    if (id < 0) {
        return ERR_UNAVAILABLE;
    }
    st->id = id;
    st->conn = c;
    st->is_responded = true;
    list_append(&c->streams, &st->link);
    c->stream_count++;
    h2_conn_notify(c);
    return 0;
}

/* Records that the response is complete before the request is. */
static void h2_stream_note_early(struct h2_stream *st)
{
    if (!st->is_remote_done && !st->conn->is_client && !st->is_early) {
        st->is_early = true;
        st->conn->early_count++;
    }
}

void h2_stream_continue(struct h2_stream *st)
{
    uint8_t name[] = ":status", value[] = "100";
    const nghttp2_nv nv = {name, value, sizeof name - 1, sizeof value - 1};
    if (st->conn && !st->is_reset) {
        nghttp2_submit_headers(st->conn->ng, NGHTTP2_FLAG_NONE, st->id, NULL,
                               &nv, 1, NULL);
        h2_conn_notify(st->conn);
    }
}

void h2_stream_respond(struct h2_stream *st, const nghttp2_nv *nv, size_t count,
                       bool is_end)
{
    if (!st->conn || st->is_reset) {
        return;
    }
    assert(!st->is_responded);
    st->is_responded = true;
    nghttp2_data_provider body = provider(st);
    if (is_end) {
        st->is_ended = true;
        h2_stream_note_early(st);
    }
    nghttp2_submit_response(st->conn->ng, st->id, nv, count,
                            is_end ? NULL : &body);
    h2_conn_notify(st->conn);
}

static void h2_stream_resume(struct h2_stream *st)
{
    if (!st->conn) {
        return;
    }
    if (st->is_deferred) {
        st->is_deferred = false;
        nghttp2_session_resume_data(st->conn->ng, st->id);
    }
    h2_conn_notify(st->conn);
}

static void h2_stream_make_incremental(struct h2_stream *st)
{
    st->is_incremental = true;
    if (st->conn && !st->conn->is_client) {
        nghttp2_extpri pri = {.urgency = NGHTTP2_EXTPRI_DEFAULT_URGENCY,
                              .inc = 1};
        nghttp2_session_change_extpri_stream_priority(st->conn->ng, st->id,
                                                      &pri, 1);
    }
}

void h2_stream_write(struct h2_stream *st, struct h2_chunk *c)
{
    if (st->is_reset || st->is_ended) {
        h2_chunk_free(c);
        return;
    }
    *st->last = c;
    st->last = &c->next;
    st->queued += h2_chunk_bytes(c);
    if (st->conn && st->conn->budget) {
        h2_stream_count_unread(st, c);
    }
    st->is_above = st->is_watched && st->queued > st->low;
    if (st->queued > INCREMENTAL_BYTES && !st->is_incremental) {
        h2_stream_make_incremental(st);
    }
    h2_stream_resume(st);
}

void h2_stream_end(struct h2_stream *st, const nghttp2_nv *trailers,
                   size_t count)
{
    if (st->is_reset || st->is_ended) {
        return;
    }
    st->is_ended = true;
    st->trailers = trailers;
    st->trailer_count = count;
    if (st->conn) {
        h2_stream_note_early(st);
    }
    h2_stream_resume(st);
}

void h2_stream_reset(struct h2_stream *st, uint32_t code)
{
    if (!st->conn || st->is_reset) {
        return;
    }
    st->is_reset = true;
    h2_stream_drop_output(st);
    nghttp2_submit_rst_stream(st->conn->ng, 0, st->id, code);
    h2_conn_notify(st->conn);
}

void h2_stream_watch_drain(struct h2_stream *st, size_t low)
{
    st->low = low;
    st->is_watched = true;
    st->is_above = st->queued > low;
    list_remove(&st->drain_link);
}

void h2_stream_widen(struct h2_stream *st)
{
    struct h2_conn *c = st->conn;
    if (c && c->initial_window_bytes < H2_STREAM_WINDOW_BYTES) {
        /* The size is relative, because our SETTINGS may not be in effect yet.
         */
        int32_t now = nghttp2_session_get_stream_effective_local_window_size(
            c->ng, st->id);
        nghttp2_session_set_local_window_size(
            c->ng, 0, st->id,
            now + H2_STREAM_WINDOW_BYTES - (int32_t)c->initial_window_bytes);
        h2_conn_notify(c);
    }
}

void h2_stream_pause(struct h2_stream *st, bool paused)
{
    st->is_paused = paused;
    if (!paused && st->unconsumed && st->conn) {
        nghttp2_session_consume_stream(st->conn->ng, st->id, st->unconsumed);
        h2_conn_notify(st->conn);
    }
    st->unconsumed = paused ? st->unconsumed : 0;
}
