/*
 * Answers made by the I/O thread of the client's connection. The loop checks
 * permissions, chooses the revision and provides a view of the store with the
 * unflushed changes (mvcc_view_new()). The I/O thread reads the store and
 * encodes the answer in slices, as the loop does for other calls.
 */
#include "base/clock.h"
#include "internal.h"
#include "proto/proto.h"

enum { FIRST_BYTES = 1000 }; /* enough for most single keys */

static int api_handover_answer(struct grpc_call *call, struct api_handover *w)
{
    struct slice head = slice_of(w->head, w->head_size);
    struct slice body = slice_from(buf_slice(&w->body), API_BODY_ROOM);
    if (w->parts.count == 0 && body.size <= API_SMALL_BODY) {
        uint8_t all[API_HEADER_BYTES_MAX + API_SMALL_BODY];
        size_t size = (size_t)(proto_copy(proto_copy(all, head), body) - all);
        grpc_send_bytes(call, slice_of(all, size), NULL);
        grpc_finish(call, GRPC_OK, NULL);
        return 0;
    }
    int err = api_parts_add(&w->parts, &w->body);
    if (err == 0) {
        api_parts_send(&w->parts, call, head);
        grpc_finish(call, GRPC_OK, NULL);
    }
    return err;
}

static bool api_handover_step(struct grpc_call *call, struct api_handover *w)
{
    if (w->body.size == 0) {
        buf_reserve(&w->body, FIRST_BYTES);
        api_body_begin(&w->body);
    }
    bool is_done = false;
    int err = grpc_call_alive(call)
                  ? w->read(w, mvcc_view_store(w->view), &is_done)
                  : ERR_CLOSED;
    if (err == 0 && !is_done) {
        api_parts_count(&w->parts, &w->body);
        return false;
    }
    err = err ? err : api_handover_answer(call, w);
    if (err) { /* not api_fail(): only the loop may access struct api */
        struct api_status status = api_status_of(err);
        grpc_finish(call, status.code, status.text);
    }
    w->release(w);
    mvcc_view_free(w->view);
    api_parts_release(&w->parts);
    buf_release(&w->body);
    return true;
}

void api_handover_worked(struct api_meter *m, uint64_t since_ns)
{
    if (m) {
        uint64_t now = clock_now_ns();
        atomic_fetch_add_explicit(&m->io_thread_ns, now - since_ns,
                                  memory_order_relaxed);
        atomic_store_explicit(&m->answered_ms, now / 1000000,
                              memory_order_relaxed);
    }
}

/* The loop ends the call once the answer is sent, so the time is recorded
 * before that. */
static bool api_handover_work(struct grpc_call *call, void *ctx)
{
    const struct api_handover *w = ctx;
    struct api_meter *m = grpc_call_alive(call) ? w->meter : NULL;
    uint64_t since_ns = m ? clock_now_ns() : 0;
    bool is_over = api_handover_step(call, ctx);
    api_handover_worked(m, since_ns);
    return is_over;
}

void api_handover_init(struct api_handover *w)
{
    w->parts = (struct api_parts){0};
    buf_init(&w->body, APPLY_BODY_BYTES_MAX);
}

void api_handover_begin(struct api *a, struct grpc_call *call,
                        struct api_handover *w, int64_t revision)
{
    w->meter = a->config.load ? grpc_call_meter(call) : NULL;
    w->parts.unread = a->config.unread;
    w->head_size = api_header(a, revision, w->head);
    grpc_call_hand_over(call, api_handover_work, w);
}

/* ---- Range ---- */
struct range_handover {
    struct api_handover base;
    struct apply_range_job job;
    bool has_begun;
};

static int api_handover_read_range(struct api_handover *w, struct mvcc *m,
                                   bool *ret_done)
{
    struct range_handover *r = container_of(w, struct range_handover, base);
    /* The first slice is short, because many ranges may have to wait after
     * it. */
    int err = r->has_begun ? api_parts_step(m, &w->parts, &r->job, &w->body)
                           : apply_range_step(m, &r->job, &w->body);
    r->has_begun = true;
    *ret_done = r->job.done;
    return err;
}

static void api_handover_release_range(struct api_handover *w)
{
    apply_range_end(&container_of(w, struct range_handover, base)->job);
}

bool api_range_handover(struct api *a, struct grpc_call *call,
                        const struct proto_range *range)
{
    int thread = grpc_call_thread(call);
    if (thread < 0) {
        return false;
    }
    int64_t newest = mvcc_revision(*a->mvcc);
    const struct mvcc_span span = {range->key, range->end};
    const struct mvcc_view_config of = {
        .spans = &span,
        .span_count = 1,
        .revision = range->revision > 0 ? range->revision : newest,
        .thread = (uint32_t)thread,
    };
    struct mvcc_view *view =
        mvcc_check_revision(*a->mvcc, of.revision) == 0
            ? mvcc_view_new(*a->mvcc, grpc_call_arena(call), &of)
            : NULL;
    if (view == NULL) {
        return false;
    }
    struct range_handover *r = arena_zalloc(grpc_call_arena(call), sizeof *r);
    api_handover_init(&r->base);
    r->base.view = view;
    r->base.read = api_handover_read_range;
    r->base.release = api_handover_release_range;
    apply_range_begin(*a->mvcc, range, &r->job);
    r->job.lasts = true;
    api_handover_begin(a, call, &r->base, newest);
    return true;
}

/* ---- sorted ranges on the loop ---- */
int api_view_on_loop(struct api *a, struct grpc_call *call,
                     const struct apply_range_job *job,
                     struct mvcc_view **ret_view)
{
    const struct mvcc_span span = {job->range.key, job->range.end};
    const struct mvcc_view_config of = {
        .spans = &span,
        .span_count = 1,
        .revision = job->range.revision,
        .thread = KVDB_THREAD_LOOP,
    };
    int err = mvcc_check_revision(*a->mvcc, of.revision);
    if (err == 0) {
        *ret_view = mvcc_view_new(*a->mvcc, grpc_call_arena(call), &of);
    }
    return err;
}
