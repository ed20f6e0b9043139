/*
 * Drives nghttp2 for one connection: settings, limits against floods, and the
 * conversion of its callbacks to struct h2_events.
 */
#include <stdlib.h>

#include "base/err.h"
#include "h2/internal.h"

enum {
    /* Limits against floods. RST_STREAM frames are not limited: common clients
     * send one after every call. */
    RESETS_MAX = 1 << 30,
    OUTBOUND_ACKS_MAX = 10000,
    SETTINGS_MAX = 64, /* entries per frame */
    CONTINUATIONS_MAX = 64,
    SEND_HEAD_BYTES_MAX = 2 << 20,
    /* A few bytes can stand for a long header, or make nghttp2 visit all
     * streams. One read may cause this much of such work, in bytes. */
    READ_WORK_MAX = 64 << 20,
    VISIT_WORK = 64,
};

static struct h2_stream *h2_conn_find(struct h2_conn *c, int32_t id)
{
    if (!c->current || c->current->id != id) {
        c->current = nghttp2_session_get_stream_user_data(c->ng, id);
    }
    return c->current;
}

/* The step that crosses the limit is still allowed, however large it is. */
static bool h2_conn_may_work(struct h2_conn *c, uint64_t work)
{
    bool may = c->read_work <= READ_WORK_MAX;
    c->read_work += work;
    return may;
}

/* ---- events from nghttp2 ---- */

static int on_begin_headers(nghttp2_session *ng, const nghttp2_frame *f,
                            void *ctx)
{
    struct h2_conn *c = ctx;
    int32_t id = f->hd.stream_id;
    /* `head_bytes` is still the size of the previous header block. */
    if (!h2_conn_may_work(c, c->head_bytes)) {
        return NGHTTP2_ERR_CALLBACK_FAILURE;
    }
    c->head_bytes = 0;
    if (f->hd.type != NGHTTP2_HEADERS ||
        f->headers.cat != NGHTTP2_HCAT_REQUEST) {
        return 0;
    }
    if (++c->table_count > c->table_count_peak) {
        c->table_count_peak = c->table_count;
    }
    struct h2_stream *st = c->events->on_begin(c->ctx, id);
    if (!st) {
        nghttp2_submit_rst_stream(ng, 0, id, NGHTTP2_REFUSED_STREAM);
        return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
    }
    st->conn = c;
    st->id = id;
    list_append(&c->streams, &st->link);
    c->stream_count++;
    c->current = st;
    nghttp2_session_set_stream_user_data(ng, id, st);
    return 0;
}

static int h2_conn_on_header(nghttp2_session *ng, const nghttp2_frame *f,
                             const uint8_t *name, size_t name_size,
                             const uint8_t *value, size_t value_size,
                             uint8_t flags, void *ctx)
{
    struct h2_conn *c = ctx;
    struct h2_stream *st = h2_conn_find(c, f->hd.stream_id);
    if (!st || st->is_reset) {
        return 0;
    }
    c->head_bytes += (uint32_t)(name_size + value_size + 32);
    if (c->head_bytes > H2_HEAD_BYTES_MAX) {
        h2_stream_reset(st, NGHTTP2_FRAME_SIZE_ERROR);
        return 0;
    }
    c->events->on_header(st, slice_of(name, name_size),
                         slice_of(value, value_size));
    return 0;
}

static int on_data_chunk(nghttp2_session *ng, uint8_t flags, int32_t id,
                         const uint8_t *data, size_t size, void *ctx)
{
    struct h2_conn *c = ctx;
    struct h2_stream *st = h2_conn_find(c, id);
    if (st && !st->is_reset) {
        c->events->on_data(st, slice_of(data, size));
    }
    nghttp2_session_consume_connection(ng, size);
    if (st && st->is_paused) {
        st->unconsumed += size;
    } else {
        nghttp2_session_consume_stream(ng, id, size);
    }
    return 0;
}

static void on_stream_frame(struct h2_conn *c, const nghttp2_frame *f)
{
    struct h2_stream *st = h2_conn_find(c, f->hd.stream_id);
    if (!st || st->is_reset) {
        return;
    }
    st->is_remote_done = f->hd.flags & NGHTTP2_FLAG_END_STREAM;
    if (f->hd.type == NGHTTP2_HEADERS) {
        c->events->on_head(st, f->headers.cat == NGHTTP2_HCAT_HEADERS);
    }
    if (st->is_remote_done && !st->is_reset) {
        c->events->on_end(st);
    }
}

static int on_frame_recv(nghttp2_session *ng, const nghttp2_frame *f, void *ctx)
{
    struct h2_conn *c = ctx;
    if ((f->hd.type == NGHTTP2_SETTINGS || f->hd.type == NGHTTP2_GOAWAY) &&
        !h2_conn_may_work(c, (uint64_t)c->table_count_peak * VISIT_WORK)) {
        return NGHTTP2_ERR_CALLBACK_FAILURE;
    }
    switch (f->hd.type) {
    case NGHTTP2_HEADERS:
        on_stream_frame(c, f);
        break;
    case NGHTTP2_DATA:
        if (f->hd.flags & NGHTTP2_FLAG_END_STREAM) {
            on_stream_frame(c, f);
        }
        break;
    case NGHTTP2_PING:
        if (!(f->hd.flags & NGHTTP2_FLAG_ACK) &&
            h2_ping_receive(c, f->ping.opaque_data) != 0) {
            return NGHTTP2_ERR_CALLBACK_FAILURE;
        }
        c->events->on_ping(c->ctx, f->hd.flags & NGHTTP2_FLAG_ACK);
        break;
    case NGHTTP2_GOAWAY:
        c->has_goaway = true;
        c->events->on_goaway(
            c->ctx, f->goaway.error_code,
            slice_of(f->goaway.opaque_data, f->goaway.opaque_data_len));
        break;
    default:
        break;
    }
    return 0;
}

/* If the response ends before the peer has ended its side, RST_STREAM(NO_ERROR)
 * tells it to stop sending (RFC 9113, section 8.1). */
static int on_frame_send(nghttp2_session *ng, const nghttp2_frame *f, void *ctx)
{
    struct h2_conn *c = ctx;
    c->sent_count += f->hd.type <= NGHTTP2_HEADERS;
    if (c->early_count && f->hd.type == NGHTTP2_HEADERS &&
        (f->hd.flags & NGHTTP2_FLAG_END_STREAM)) {
        struct h2_stream *st = h2_conn_find(c, f->hd.stream_id);
        if (st && st->is_early && !st->is_remote_done) {
            nghttp2_submit_rst_stream(ng, 0, st->id, NGHTTP2_NO_ERROR);
        }
    }
    return 0;
}

/* A GOAWAY was received before the request was sent. */
static int on_frame_not_send(nghttp2_session *ng, const nghttp2_frame *f,
                             int why, void *ctx)
{
    struct h2_conn *c = ctx;
    if (f->hd.type == NGHTTP2_HEADERS &&
        f->headers.cat == NGHTTP2_HCAT_REQUEST) {
        struct h2_stream *st = h2_conn_find(c, f->hd.stream_id);
        if (st) {
            st->is_unsent = true;
        }
    }
    return 0;
}

static void h2_conn_close_stream(struct h2_conn *c, struct h2_stream *st,
                                 uint32_t code)
{
    if (c->current == st) {
        c->current = NULL;
    }
    c->early_count -= st->is_early;
    c->stream_count--;
    list_remove(&st->link);
    list_remove(&st->drain_link);
    h2_stream_drop_output(st);
    st->conn = NULL;
    c->events->on_close(st, code);
}

static int on_stream_close(nghttp2_session *ng, int32_t id, uint32_t code,
                           void *ctx)
{
    struct h2_conn *c = ctx;
    struct h2_stream *st = h2_conn_find(c, id);
    c->table_count -= c->table_count > 0;
    if (st) {
        h2_conn_close_stream(c, st,
                             st->is_unsent ? NGHTTP2_REFUSED_STREAM : code);
    }
    return 0;
}

/* ---- creation and destruction ---- */

static nghttp2_session_callbacks *h2_conn_make_callbacks(void)
{
    nghttp2_session_callbacks *cb = NULL;
    if (nghttp2_session_callbacks_new(&cb) != 0) {
        abort(); /* out of memory */
    }
    nghttp2_session_callbacks_set_on_begin_headers_callback(cb,
                                                            on_begin_headers);
    nghttp2_session_callbacks_set_on_header_callback(cb, h2_conn_on_header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(cb,
                                                              on_data_chunk);
    nghttp2_session_callbacks_set_on_frame_recv_callback(cb, on_frame_recv);
    nghttp2_session_callbacks_set_on_frame_send_callback(cb, on_frame_send);
    nghttp2_session_callbacks_set_on_frame_not_send_callback(cb,
                                                             on_frame_not_send);
    nghttp2_session_callbacks_set_on_stream_close_callback(cb, on_stream_close);
    nghttp2_session_callbacks_set_send_data_callback(cb, h2_stream_send_data);
    return cb;
}

static nghttp2_option *h2_conn_make_options(void)
{
    nghttp2_option *o = NULL;
    if (nghttp2_option_new(&o) != 0) {
        abort(); /* out of memory */
    }
    nghttp2_option_set_no_http_messaging(o, 1);
    nghttp2_option_set_no_closed_streams(o, 1);
    nghttp2_option_set_no_auto_ping_ack(o, 1);
    /* See h2_stream_pause(). */
    nghttp2_option_set_no_auto_window_update(o, 1);
    nghttp2_option_set_stream_reset_rate_limit(o, RESETS_MAX, RESETS_MAX);
    nghttp2_option_set_max_outbound_ack(o, OUTBOUND_ACKS_MAX);
    nghttp2_option_set_max_settings(o, SETTINGS_MAX);
    nghttp2_option_set_max_continuations(o, CONTINUATIONS_MAX);
    nghttp2_option_set_max_send_header_block_length(o, SEND_HEAD_BYTES_MAX);
    return o;
}

static void h2_conn_submit_settings(struct h2_conn *c,
                                    const struct h2_config *config)
{
    nghttp2_settings_entry entries[5];
    size_t n = 0;
    entries[n++] = (nghttp2_settings_entry){
        NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, c->initial_window_bytes};
    entries[n++] = (nghttp2_settings_entry){
        NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE, H2_HEAD_BYTES_ANNOUNCED};
    if (config->is_client) {
        entries[n++] =
            (nghttp2_settings_entry){NGHTTP2_SETTINGS_ENABLE_PUSH, 0};
    } else {
        entries[n++] =
            (nghttp2_settings_entry){NGHTTP2_SETTINGS_NO_RFC7540_PRIORITIES, 1};
    }
    if (config->concurrent_streams_max != UINT32_MAX) {
        entries[n++] =
            (nghttp2_settings_entry){NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS,
                                     config->concurrent_streams_max};
    }
    nghttp2_submit_settings(c->ng, 0, entries, n);
    nghttp2_session_set_local_window_size(c->ng, 0, 0, H2_CONN_WINDOW_BYTES);
}

struct h2_conn *h2_conn_new(const struct h2_config *config)
{
    struct h2_conn *c = mem_zalloc(sizeof *c);
    c->events = config->events;
    c->ctx = config->ctx;
    c->is_client = config->is_client;
    c->budget = config->budget;
    c->initial_window_bytes = config->initial_window_bytes
                                  ? config->initial_window_bytes
                                  : H2_STREAM_WINDOW_BYTES;
    list_init(&c->streams);
    list_init(&c->drained);
    nghttp2_session_callbacks *cb = h2_conn_make_callbacks();
    nghttp2_option *o = h2_conn_make_options();
    int err = config->is_client
                  ? nghttp2_session_client_new2(&c->ng, cb, c, o)
                  : h2_memory_new_server(c, config->memory, cb, o);
    if (err != 0) {
        abort(); /* out of memory */
    }
    nghttp2_option_del(o);
    nghttp2_session_callbacks_del(cb);
    h2_conn_submit_settings(c, config);
    h2_conn_notify(c);
    return c;
}

void h2_conn_free(struct h2_conn *c)
{
    if (!c) {
        return;
    }
    while (!list_empty(&c->streams)) {
        h2_conn_close_stream(
            c, container_of(c->streams.next, struct h2_stream, link), H2_LOST);
    }
    c->own_output.bytes -= c->frame_bytes;
    output_usage_report(c->budget, &c->own_output);
    nghttp2_session_del(c->ng);
    free(c);
}

/* ---- bytes ---- */

int h2_conn_recv(struct h2_conn *c, struct slice data)
{
    c->read_work = 0;
    ssize_t n = nghttp2_session_mem_recv(c->ng, data.data, data.size);
    h2_conn_notify(c);
    return n < 0 ? ERR_PROTOCOL : 0;
}

static bool h2_conn_report_drained(struct h2_conn *c)
{
    bool has_reported = false;
    while (!list_empty(&c->drained)) {
        struct h2_stream *st =
            container_of(c->drained.next, struct h2_stream, drain_link);
        list_remove(&st->drain_link);
        st->is_watched = false;
        c->events->on_drain(st);
        has_reported = true;
    }
    return has_reported;
}

bool h2_conn_send(struct h2_conn *c, struct buf *out, size_t room)
{
    const uint8_t *frame = NULL;
    ssize_t n = 1;
    c->out = out;
    c->limit = out->size + room;
    /* DATA frames are appended by h2_stream_send_data(); h2_stream_read() also
     * checks the limit. A negative count means out of memory. */
    while (out->size < c->limit &&
           (n = nghttp2_session_mem_send(c->ng, &frame)) > 0) {
        buf_append(out, frame, (size_t)n);
    }
    c->out = NULL;
    bool answers = h2_ping_check(c);
    output_usage_report(c->budget, &c->own_output);
    return h2_conn_report_drained(c) || answers || out->size >= c->limit;
}

bool h2_conn_is_over(struct h2_conn *c)
{
    return !nghttp2_session_want_read(c->ng) &&
           !nghttp2_session_want_write(c->ng);
}

void h2_conn_ping(struct h2_conn *c)
{
    nghttp2_submit_ping(c->ng, 0, NULL);
    h2_conn_notify(c);
}

void h2_conn_goaway(struct h2_conn *c, uint32_t code, const char *debug)
{
    c->has_goaway = true;
    nghttp2_submit_goaway(c->ng, 0,
                          nghttp2_session_get_last_proc_stream_id(c->ng), code,
                          (const uint8_t *)debug, strlen(debug));
    h2_conn_notify(c);
}

size_t h2_conn_frame_count(const struct h2_conn *c)
{
    return nghttp2_session_get_outbound_queue_size(c->ng);
}

uint32_t h2_conn_head_bytes_max(const struct h2_conn *c)
{
    return nghttp2_session_get_remote_settings(
        c->ng, NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE);
}

uint32_t h2_conn_sent_count(const struct h2_conn *c)
{
    return c->sent_count;
}

uint32_t h2_conn_stream_count(const struct h2_conn *c)
{
    return c->stream_count;
}

uint32_t h2_conn_stream_count_peak(const struct h2_conn *c)
{
    return c->table_count_peak;
}

size_t h2_conn_unread(const struct h2_conn *c)
{
    return c->own_output.bytes;
}

void h2_conn_count_frames(struct h2_conn *c, size_t bytes)
{
    size_t all = h2_conn_frame_count(c) * bytes;
    if (c->budget && all != c->frame_bytes) {
        c->own_output.bytes += all - c->frame_bytes;
        c->frame_bytes = all;
        output_usage_report(c->budget, &c->own_output);
    }
}

bool h2_conn_is_stalled(struct h2_conn *c)
{
    return slow_reader_must_close(c->budget, &c->own_output, c->output_bytes);
}

void h2_conn_each(struct h2_conn *c,
                  void (*visit)(struct h2_stream *st, void *ctx), void *ctx)
{
    list_each(it, safe, &c->streams)
    {
        visit(container_of(it, struct h2_stream, link), ctx);
    }
}
