/*
 * The server's connections: reads them, acknowledges PINGs, and closes them
 * after floods, errors and grpc_server_stop().
 */
#include <stdlib.h>

#include "base/admission/memory.h"
#include "grpc/local.h"
#include "grpc/relay.h"

/* ---- events of a connection ---- */

static struct h2_stream *grpc_server_on_begin(void *ctx, int32_t id)
{
    struct grpc_conn *gc = ctx;
    const struct grpc_server *s = gc->server;
    uint64_t bytes = (uint64_t)s->call_count * GRPC_IDLE_CALL_BYTES;
    if (h2_conn_stream_count(gc->h2) >= GRPC_FEW_STREAMS &&
        !memory_allows(s->config.budget, MEMORY_SMALL_REQUEST, bytes,
                       bytes <= s->partial_bytes_max)) {
        memory_refuse(s->config.budget, REFUSAL_MEMORY,
                      slice_str(conn_remote(gc->conn)),
                      "too many calls are open");
        return NULL;
    }
    loop_count_request(s->loop, ADMIT_INPUT_CALL_BYTES);
    return &grpc_call_new(gc)->stream;
}

static void grpc_server_on_close(struct h2_stream *st, uint32_t code)
{
    struct grpc_call *c = grpc_call_of(st);
    grpc_call_settle(c, GRPC_CANCELED);
    grpc_call_end(c);
    if (c->page) {
        c->server->config.pages->on_close(c->page);
    }
    c->conn = NULL;
    grpc_call_unref(c);
}

static void grpc_server_on_drain(struct h2_stream *st)
{
    struct grpc_call *c = grpc_call_of(st);
    if (c->page) {
        c->server->config.pages->on_drain(c->page);
    } else if (c->resume && grpc_call_alive(c)) {
        c->resume(c);
    }
}

static void grpc_server_on_output(void *ctx)
{
    struct grpc_conn *gc = ctx;
    conn_want_flush(gc->conn);
    /* Behind a full socket there is no flush, which would count the frames. */
    if (conn_backlog(gc->conn)) {
        h2_conn_count_frames(gc->h2, ADMIT_UNSENT_FRAME_BYTES);
    }
    grpc_slow_readers_watch(gc->server);
}

void grpc_server_leave(struct grpc_conn *gc, uint32_t code, const char *debug)
{
    if (!gc->is_leaving) {
        gc->is_leaving = true;
        h2_conn_goaway(gc->h2, code, debug);
    }
}

static void grpc_server_answer_ping(void *ctx)
{
    struct grpc_conn *gc = ctx;
    h2_conn_answer_ping(gc->h2);
}

/* Closes the connection of a client that pings too often, as documented for the
 * API. The rule is more lenient than etcd's, since some clients ping without
 * open calls. While this side sends frames, every PING is allowed: clients
 * measure the bandwidth with them. */
static void grpc_server_on_ping(void *ctx, bool is_ack)
{
    struct grpc_conn *gc = ctx;
    const struct grpc_server_config *config = &gc->server->config;
    uint64_t now = loop_now_ms(gc->server->loop);
    if (is_ack) {
        return;
    }
    if (h2_conn_holds_ping(gc->h2)) {
        if (gc->ping_timer == NULL) {
            gc->ping_timer =
                timer_new(gc->server->loop, grpc_server_answer_ping, gc);
        }
        timer_start(gc->ping_timer, GRPC_PING_HOLD_MS, 0);
    }
    uint32_t sent = h2_conn_sent_count(gc->h2);
    if (sent != gc->sent_at_ping || !gc->ping_seen_ms) {
        gc->strikes = 0;
    } else if (now - gc->ping_seen_ms < config->keepalive_min_time_ms) {
        gc->strikes++;
    }
    gc->sent_at_ping = sent;
    gc->ping_seen_ms = now;
    if (gc->strikes > GRPC_STRIKES_MAX) {
        grpc_server_leave(gc, NGHTTP2_ENHANCE_YOUR_CALM, "too_many_pings");
        conn_close(gc->conn, true);
    }
}

static void grpc_server_on_goaway(void *ctx, uint32_t code, struct slice debug)
{
    /* The client opens no new streams; the open ones continue. */
}

static const struct h2_events events = {
    .on_begin = grpc_server_on_begin,
    .on_header = grpc_head_header,
    .on_head = grpc_head_done,
    .on_data = grpc_receive_data,
    .on_end = grpc_receive_end,
    .on_close = grpc_server_on_close,
    .on_drain = grpc_server_on_drain,
    .on_output = grpc_server_on_output,
    .on_ping = grpc_server_on_ping,
    .on_goaway = grpc_server_on_goaway,
};

/* ---- events of the socket ---- */

static void grpc_server_on_data(void *ctx, struct slice data)
{
    struct grpc_conn *gc = ctx;
    gc->read_ms = loop_now_ms(gc->server->loop);
    gc->is_pinging = false;
    if (h2_conn_recv(gc->h2, data) != 0) {
        conn_close(gc->conn, true);
    } else if (conn_backlog(gc->conn)) {
        grpc_slow_readers_note_backlog(gc);
    }
    if (h2_conn_stream_count_peak(gc->h2) >= GRPC_SLOW_STREAMS) {
        conn_read_little(gc->conn);
    }
    if (gc->server->front) {
        grpc_front_check(gc->server->front);
    }
}

static bool grpc_server_on_flush(void *ctx, struct buf *out)
{
    struct grpc_conn *gc = ctx;
    if (gc->client != atomic_load(&gc->peer->client)) {
        grpc_peer_change_client(gc);
    }
    bool more = h2_conn_send(gc->h2, out, conn_flush_bytes(gc->conn));
    h2_conn_count_frames(gc->h2, ADMIT_UNSENT_FRAME_BYTES);
    if (gc->is_paused &&
        h2_conn_frame_count(gc->h2) < GRPC_UNREAD_FRAMES_MAX / 2) {
        gc->is_paused = false;
        conn_pause(gc->conn, false);
    }
    if (more) {
        return true;
    }
    bool is_done = gc->is_leaving && !h2_conn_stream_count(gc->h2);
    if (is_done || h2_conn_is_over(gc->h2)) {
        conn_close(gc->conn, true);
    }
    return false;
}

void grpc_server_report_drained(struct grpc_server *s)
{
    void (*drained)(void *) = s->drained;
    if (drained && s->is_drained && !(s->relay && s->relay->undrained)) {
        s->drained = NULL;
        timer_stop(s->stop_timer);
        drained(s->drained_ctx);
    }
}

static void grpc_server_set_drained(struct grpc_server *s)
{
    s->is_drained = true;
    grpc_server_report_drained(s);
}

static void grpc_server_free_conn(struct grpc_conn *gc)
{
    struct grpc_front *f = gc->server->front;
    if (f) {
        f->closed_count++;
        f->has_state_changed = true;
    }
    timer_free(gc->keepalive);
    timer_free(gc->ping_timer);
    h2_conn_free(gc->h2); /* ends the calls, which may need the peer */
    grpc_peer_close(gc);
    list_remove(&gc->link);
    gc->server->stats.connection_count--;
    memory_count(gc->server->config.budget, MEMORY_CONNECTIONS,
                 -GRPC_CONNECTION_BYTES);
    gc->server->stats.closed_count++;
    free(gc);
}

static void grpc_server_on_closed(void *ctx, int err)
{
    struct grpc_conn *gc = ctx;
    struct grpc_server *s = gc->server;
    grpc_server_free_conn(gc);
    if (list_empty(&s->conns)) {
        grpc_call_trim(s, 0);
        if (s->is_stopping) {
            grpc_server_set_drained(s);
        }
    }
}

static const struct conn_handler handler = {.on_data = grpc_server_on_data,
                                            .on_flush = grpc_server_on_flush,
                                            .on_closed = grpc_server_on_closed,
                                            .has_requests = true};

/* ---- keepalive ---- */

/* After an interval without a byte, sends a PING; after the timeout without any
 * byte, closes the connection. */
static void grpc_server_on_keepalive(void *ctx)
{
    struct grpc_conn *gc = ctx;
    const struct grpc_server_config *config = &gc->server->config;
    uint64_t silent = loop_now_ms(gc->server->loop) - gc->read_ms;
    if (gc->is_pinging) {
        conn_close(gc->conn, false);
        return;
    }
    uint64_t wait = config->keepalive_interval_ms;
    if (silent >= wait) {
        gc->is_pinging = true;
        h2_conn_ping(gc->h2);
        wait = config->keepalive_timeout_ms;
    } else {
        wait -= silent;
    }
    timer_start(gc->keepalive, wait, 0);
}

/* ---- public functions ---- */

struct grpc_server *grpc_server_new(struct loop *l,
                                    const struct grpc_server_config *config)
{
    struct grpc_server *s = mem_zalloc(sizeof *s);
    s->loop = l;
    s->config = *config;
    s->partial_bytes_max = ADMIT_PARTIAL_MIN_BYTES;
    if (config->budget && config->budget->unit > ADMIT_PARTIAL_MIN_BYTES) {
        s->partial_bytes_max = (size_t)config->budget->unit;
    }
    list_init(&s->conns);
    list_init(&s->peers);
    pthread_mutex_init(&s->peers_mutex, NULL);
    list_init(&s->locals);
    list_init(&s->ready_locals);
    fair_queue_init(&s->waiting_locals, QUEUE_HTTP_RESPONSE);
    list_init(&s->partials);
    list_init(&s->uploads.waiting);
    list_init(&s->uploads.reserved);
    s->uploads.timer = timer_new(l, grpc_upload_on_timer, s);
    s->eviction_timer = timer_new(l, grpc_partial_evict, s);
    s->local_timer = timer_new(l, grpc_local_on_timer, s);
    wheel_init(&s->wheel, loop_now_ms(l));
    s->wheel_timer = timer_new(l, grpc_deadline_fire, s);
    s->trim_timer = timer_new(l, grpc_call_trim_slowly, s);
    s->slow_reader_timer = timer_new(l, grpc_slow_readers_check, s);
    grpc_methods_build(s);
    s->method_stats =
        mem_zalloc(config->method_count * sizeof *s->method_stats);
    return s;
}

void grpc_server_accept(struct grpc_server *s, struct conn *c)
{
    if (s->relay && !s->is_stopping) {
        grpc_spread_accept(s, c);
    } else {
        grpc_server_accept_here(s, c);
    }
}

static bool grpc_server_admit_conn(struct grpc_server *s, const struct conn *c)
{
    uint64_t bytes =
        (uint64_t)s->stats.connection_count * GRPC_CONNECTION_BYTES;
    /* The margin is lower than that of watches, so that an operator can still
     * connect when those have filled the memory. */
    bool fits =
        memory_allows(s->config.budget, MEMORY_LARGE_REQUEST, bytes, true);
    if (!fits) {
        memory_refuse(s->config.budget, REFUSAL_CONNECTIONS,
                      slice_str(conn_remote(c)),
                      "there is no memory for another connection");
    }
    return fits;
}

void grpc_server_accept_here(struct grpc_server *s, struct conn *c)
{
    if (s->is_stopping || !grpc_server_admit_conn(s, c)) {
        /* The caller has given up the connection, so its handler must not be
         * called. */
        conn_set_handler(c, NULL, NULL);
        conn_close(c, false);
        return;
    }
    struct grpc_conn *gc = mem_zalloc(sizeof *gc);
    gc->server = s;
    gc->conn = c;
    gc->read_ms = loop_now_ms(s->loop);
    gc->has_pages = s->config.pages && conn_is_tls(c);
    grpc_peer_open(gc);
    struct h2_config config = {
        .concurrent_streams_max = s->config.concurrent_streams_max,
        .budget = s->config.budget,
        .memory = &s->h2_memory,
        .initial_window_bytes = grpc_upload_window(s),
        .events = &events,
        .ctx = gc,
    };
    gc->h2 = h2_conn_new(&config);
    list_append(&s->conns, &gc->link);
    s->stats.connection_count++;
    memory_count(s->config.budget, MEMORY_CONNECTIONS, GRPC_CONNECTION_BYTES);
    conn_set_handler(c, &handler, gc);
    if (s->config.keepalive_interval_ms) {
        gc->keepalive = timer_new(s->loop, grpc_server_on_keepalive, gc);
        timer_start(gc->keepalive, s->config.keepalive_interval_ms, 0);
    }
}

struct ending {
    enum grpc_code code;
    const char *text;
};

static void grpc_server_end_call(struct h2_stream *st, void *ctx)
{
    const struct ending *e = ctx;
    grpc_finish(grpc_call_of(st), e->code, e->text);
}

static void grpc_server_on_stop_timeout(void *ctx)
{
    struct grpc_server *s = ctx;
    list_each(it, safe, &s->conns)
    {
        conn_close(container_of(it, struct grpc_conn, link)->conn, false);
    }
    grpc_server_set_drained(s);
}

static void grpc_server_on_idle_stop(void *ctx)
{
    grpc_server_set_drained(ctx);
}

void grpc_server_stop(struct grpc_server *s, enum grpc_code code,
                      const char *text, void (*drained)(void *ctx), void *ctx)
{
    struct ending e = {code, text};
    if (s->is_stopping) {
        return;
    }
    s->is_stopping = true;
    s->drained = drained;
    s->drained_ctx = ctx;
    grpc_local_finish_all(s, code, text);
    bool is_idle = list_empty(&s->conns);
    s->stop_timer = timer_new(
        s->loop,
        is_idle ? grpc_server_on_idle_stop : grpc_server_on_stop_timeout, s);
    timer_start(s->stop_timer, is_idle ? 0 : GRPC_STOP_MS, 0);
    if (s->relay) {
        grpc_spread_stop(s, code, text);
    }
    list_each(it, safe, &s->conns)
    {
        struct grpc_conn *gc = container_of(it, struct grpc_conn, link);
        grpc_server_leave(gc, NGHTTP2_NO_ERROR, "graceful_stop");
        h2_conn_each(gc->h2, grpc_server_end_call, &e);
    }
}

void grpc_server_release_if_unused(struct grpc_server *s)
{
    if (s->call_count > 0 || s->is_pinned) {
        return;
    }
    struct grpc_front *f = s->front;
    pthread_mutex_destroy(&s->peers_mutex);
    fair_queue_release(&s->waiting_locals);
    free(s->slots);
    free(s->method_stats);
    free(s);
    if (f) {
        grpc_front_release(f);
    }
}

void grpc_server_free(struct grpc_server *s)
{
    if (!s) {
        return;
    }
    grpc_spread_free(s);
    list_each(it, safe, &s->conns)
    {
        struct grpc_conn *gc = container_of(it, struct grpc_conn, link);
        conn_set_handler(gc->conn, NULL, NULL);
        conn_close(gc->conn, false);
        grpc_server_free_conn(gc);
    }
    s->is_stopping = true;
    grpc_local_close_all(s);
    timer_free(s->local_timer);
    timer_free(s->eviction_timer);
    timer_free(s->uploads.timer);
    s->is_freed = true; /* from now on calls are not recycled */
    grpc_call_trim(s, 0);
    timer_free(s->wheel_timer);
    timer_free(s->trim_timer);
    timer_free(s->slow_reader_timer);
    timer_free(s->stop_timer);
    grpc_server_release_if_unused(s);
}

void grpc_server_get_method_stats(const struct grpc_server *s,
                                  const struct grpc_method *m,
                                  struct grpc_method_stats *ret)
{
    *ret = s->method_stats[m - s->config.methods];
}

void grpc_server_get_stats(const struct grpc_server *s,
                           struct grpc_server_stats *ret)
{
    *ret = s->stats;
    grpc_spread_add_stats(s, ret);
}
