/*
 * Responses made by the I/O thread of the client's connection. The loop checks
 * permissions, chooses the revision and provides a view of the store with the
 * unflushed changes (mvcc_view_new()). The I/O thread reads the view and
 * encodes the response in slices, as the loop does for other calls.
 */
#include "base/clock.h"
#include "internal.h"
#include "proto/proto.h"

enum { FIRST_BYTES = 1000 }; /* enough for most single keys */

/* In the call's memory. */
struct api_handover {
    struct api_ranges ranges;
    struct buf body;
    struct api_meter *meter; /* NULL: not measured */
    size_t head_size;
    uint8_t head[API_HEADER_BYTES_MAX];
};

/* ---- the I/O thread ---- */
static int api_handover_respond(struct grpc_call *call, struct api_handover *w)
{
    struct api_parts *parts = &w->ranges.parts;
    struct slice head = slice_of(w->head, w->head_size);
    struct slice body = slice_from(buf_slice(&w->body), API_BODY_ROOM);
    if (parts->count == 0 && body.size <= API_SMALL_BODY) {
        uint8_t all[API_HEADER_BYTES_MAX + API_SMALL_BODY];
        size_t size = (size_t)(proto_copy(proto_copy(all, head), body) - all);
        grpc_send_bytes(call, slice_of(all, size), NULL);
        grpc_finish(call, GRPC_OK, NULL);
        return 0;
    }
    int err = api_parts_add(parts, &w->body);
    if (err == 0) {
        api_parts_send(parts, call, head);
        grpc_finish(call, GRPC_OK, NULL);
    }
    return err;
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

/* Gives up a read whose view has expired, or that may fit into an allowance;
 * the loop repeats it. */
static bool api_handover_yield(struct api_handover *w, enum grpc_yield yield)
{
    if (yield == GRPC_MAY_RETURN && !api_ranges_are_small(&w->ranges)) {
        return false;
    }
    api_ranges_release(&w->ranges);
    buf_release(&w->body);
    return true;
}

/* The loop ends the call only after this function has returned, so the meter
 * stays valid. */
static bool api_handover_work(struct grpc_call *call, void *ctx)
{
    struct api_handover *w = ctx;
    struct api_ranges *r = &w->ranges;
    if (grpc_call_must_yield(call) && grpc_call_alive(call)) {
        return api_handover_yield(w, grpc_call_must_yield(call));
    }
    struct api_meter *m = grpc_call_alive(call) ? w->meter : NULL;
    uint64_t since_ns = m ? clock_now_ns() : 0;
    if (!r->has_begun) {
        buf_reserve(&w->body, FIRST_BYTES);
    }
    int err = grpc_call_alive(call)
                  ? api_ranges_read_slice(r, mvcc_view_store(r->view))
                  : ERR_CLOSED;
    if (err == 0 && r->at < r->count) {
        err = api_ranges_count(r);
    }
    bool is_over = err || r->at == r->count;
    if (is_over) {
        err = err ? err : api_handover_respond(call, w);
        if (err) { /* not api_fail(): only the loop may access struct api */
            struct api_status status = api_status_of(err);
            if (err == ERR_TOO_LARGE) {
                memory_refuse(r->parts.budget, REFUSAL_MEMORY, slice_str(""),
                              status.text);
            }
            grpc_finish(call, status.code, status.text);
        }
        api_ranges_release(r);
        buf_release(&w->body);
    }
    api_handover_worked(m, since_ns);
    return is_over;
}

/* ---- the loop ---- */
/* A view of all ranges. NULL: they have different revisions, no view is
 * available, or a Txn has only single keys, which the loop reads at less cost
 * than it hands them over. */
static struct mvcc_view *api_handover_new_view(struct api *a,
                                               struct grpc_call *call,
                                               const struct api_ranges *r)
{
    struct arena *arena = grpc_call_arena(call);
    struct mvcc_span *spans = arena_alloc(arena, r->count * sizeof *spans);
    const struct mvcc_view_config of = {
        .spans = spans,
        .span_count = r->count,
        .revision = r->jobs[0].range.revision,
        .thread = (uint32_t)grpc_call_thread(call),
        .budget = a->config.budget,
    };
    bool is_worthwhile = !r->is_txn;
    for (size_t i = 0; i < r->count; i++) {
        const struct proto_range *range = &r->jobs[i].range;
        if (range->revision != of.revision) {
            return NULL;
        }
        spans[i] = (struct mvcc_span){range->key, range->end};
        is_worthwhile |= range->end.size > 0;
    }
    return is_worthwhile ? mvcc_view_new(*a->mvcc, arena, &of) : NULL;
}

bool api_hand_over(struct api *a, struct grpc_call *call, struct api_ranges *r,
                   void (*again)(struct grpc_call *call))
{
    struct mvcc_view *view = grpc_call_thread(call) >= 0 && r->count
                                 ? api_handover_new_view(a, call, r)
                                 : NULL;
    if (view == NULL) {
        return false;
    }
    struct api_handover *w = arena_alloc(grpc_call_arena(call), sizeof *w);
    w->ranges = *r;
    w->ranges.view = view;
    w->ranges.body = &w->body;
    buf_init(&w->body, APPLY_BODY_BYTES_MAX);
    /* The view is counted now, because its first slice may run much later. */
    if (mvcc_view_bytes(view)) {
        api_parts_count(&w->ranges.parts, mvcc_view_bytes(view));
    }
    w->meter = grpc_call_meter(call);
    w->head_size = api_header(a, r->revision, w->head);
    for (size_t i = 0; i < r->count; i++) {
        r->jobs[i].is_store_pinned = true;
    }
    *r = (struct api_ranges){.parts.budget = r->parts.budget,
                             .is_txn = r->is_txn};
    grpc_call_hand_over(call, api_handover_work, again, w);
    return true;
}
