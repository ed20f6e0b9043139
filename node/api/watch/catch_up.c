/*
 * Watchers that are far behind get old events from the I/O thread of their
 * connection, if it has one. That thread reads events from the store's file, in
 * rounds. The loop (slices.c) sends the newest events, and those for watchers
 * that are only a little behind.
 */
#include "internal.h"
#include "proto/proto.h"

enum { BEHIND_MIN = 2000 }; /* revisions; for fewer the loop is cheaper */

struct api_history {
    struct waiter wait;
    struct api_stream *stream;
    struct watch_offload *offload; /* NULL: the I/O thread is idle */
    struct mvcc_view *view;
    struct arena arena; /* memory of `view` */
    /* For one round: */
    struct grpc_call *call; /* the I/O thread's handle of the call */
    size_t bytes;
    uint32_t event_count;
    size_t head_size;
    uint8_t head[API_HEADER_BYTES_MAX];
};

/* ---- the I/O thread ---- */
static bool api_history_emit(void *ctx, const struct watch_response *r)
{
    struct api_history *h = ctx;
    uint8_t head[API_WATCH_HEAD_BYTES_MAX];
    uint8_t *to = proto_copy(head, slice_of(h->head, h->head_size));
    struct slice all = slice_of(head, (size_t)(api_watch_head(to, r) - head));
    grpc_send_bytes(h->call, all, r->events);
    h->bytes += all.size + (r->events ? r->events->size : 0);
    h->event_count += r->event_count;
    return grpc_call_queued(h->call) <= API_WATCH_QUEUE_BYTES;
}

static bool api_history_work(struct grpc_call *call, void *ctx)
{
    struct api_history *h = ctx;
    h->call = call;
    mvcc_view_store(h->view);
    if (grpc_call_alive(call) && !grpc_call_must_yield(call) &&
        watch_offload_step(h->offload) &&
        h->bytes < API_STREAM_OFFLOADED_BYTES) {
        return false;
    }
    mvcc_view_free(h->view);
    return true;
}

/* ---- the loop ---- */
static void api_history_returned(struct grpc_call *call, void *ctx)
{
    struct api_history *h = ctx;
    struct api_stream *s = h->stream;
    watch_offload_end(h->offload);
    h->offload = NULL;
    arena_release(&h->arena);
    if (s->state == NULL) {
        return;
    }
    API_CALL_HOOKS(s->api, stream_response, call, h->bytes,
                   (struct slice){NULL, 0}, h->event_count);
    if (grpc_call_queued(call) > API_WATCH_QUEUE_BYTES) {
        watch_stream_block(s->state);
        grpc_call_on_drain(call, API_WATCH_DRAINED_BYTES, api_watch_drained);
    }
    api_catch_up(s);
}

static bool api_history_offload(struct waiter *w)
{
    struct api_history *h = container_of(w, struct api_history, wait);
    struct api_stream *s = h->stream;
    struct api *a = s->api;
    uint32_t thread = (uint32_t)grpc_call_thread(s->call);
    if (h->offload) {
        return true;
    }
    h->view =
        mvcc_view_of_history(*a->mvcc, &h->arena, thread, a->config.budget);
    if (h->view) {
        h->offload = watch_offload_new(s->state, mvcc_view_peek(h->view),
                                       BEHIND_MIN, api_history_emit, h);
    }
    if (h->offload == NULL) {
        mvcc_view_free(h->view);
        arena_release(&h->arena);
        return true;
    }
    h->bytes = h->event_count = 0;
    h->head_size = api_header(a, mvcc_revision(*a->mvcc), h->head);
    grpc_call_offload(s->call, api_history_work, api_history_returned, h);
    return true;
}

void api_catch_up(struct api_stream *s)
{
    if (grpc_call_thread(s->call) >= 0 && grpc_call_alive(s->call)) {
        if (s->history == NULL) {
            struct api_history *h =
                arena_zalloc(grpc_call_arena(s->call), sizeof *h);
            h->stream = s;
            list_init(&h->wait.link);
            arena_init(&h->arena);
            s->history = h;
        }
        list_remove(&s->history->wait.link);
        s->history->wait.run = api_history_offload;
        fair_queue_add(&s->api->scheduler->offloads,
                       grpc_call_charge(s->call)->owner, &s->history->wait,
                       api_now_ms(s->api));
    }
    api_schedule(s->api);
}

void api_history_end(struct api_stream *s)
{
    if (s->history) {
        list_remove(&s->history->wait.link);
    }
}
