/*
 * Slows down bursts of large requests with HTTP/2 flow control. An *upload* is
 * a request that exceeds the initial window of its stream. Its client keeps the
 * rest until the node has room, and widens the window.
 */
#include "base/admission/memory.h"
#include "grpc/internal.h"

uint32_t grpc_upload_window(const struct grpc_server *s)
{
    const struct memory_budget *budget = s->config.budget;
    if (budget == NULL || budget->measure == NULL ||
        budget->unit / ADMIT_UPLOAD_WINDOWS > H2_STREAM_WINDOW_BYTES) {
        return H2_STREAM_WINDOW_BYTES;
    }
    uint32_t bytes = (uint32_t)(budget->unit / ADMIT_UPLOAD_WINDOWS);
    return bytes > ADMIT_UPLOAD_WINDOW_MIN_BYTES
               ? bytes
               : ADMIT_UPLOAD_WINDOW_MIN_BYTES;
}

void grpc_upload_forget(struct grpc_call *c)
{
    struct grpc_server *s = c->server;
    if (c->upload == GRPC_UPLOAD_WAITING) {
        s->uploads.waiting_bytes -= grpc_upload_window(s);
        list_remove(&c->upload_link);
    } else if (c->upload == GRPC_UPLOAD_RESERVED) {
        s->config.budget->uploads -= c->reader.length;
        list_remove(&c->upload_link);
    }
    c->upload = GRPC_UPLOAD_UNLIMITED;
}

static void grpc_upload_admit(struct grpc_call *c)
{
    struct grpc_server *s = c->server;
    grpc_upload_forget(c);
    c->upload = GRPC_UPLOAD_RESERVED;
    c->upload_ms = loop_now_ms(s->loop);
    s->config.budget->uploads += c->reader.length;
    list_append(&s->uploads.reserved, &c->upload_link);
    h2_stream_pause(&c->stream, false);
    h2_stream_widen(&c->stream);
}

/* A connection without a reservation may exceed the limit, so that one client's
 * burst does not delay the others. */
void grpc_upload_on_timer(void *server)
{
    struct grpc_server *s = server;
    struct grpc_uploads *all = &s->uploads;
    const struct memory_budget *budget = s->config.budget;
    all->round++;
    list_each(it, next, &all->reserved)
    {
        struct grpc_call *c = container_of(it, struct grpc_call, upload_link);
        if (loop_now_ms(s->loop) - c->upload_ms >=
            (c->has_message ? ADMIT_UPLOAD_RESERVATION_MS
                            : ADMIT_UPLOAD_ARRIVAL_MS)) {
            grpc_upload_forget(c);
        } else {
            c->conn->upload_round = all->round;
        }
    }
    int64_t limit = memory_uploads_max(budget);
    list_each(it, next, &all->waiting)
    {
        struct grpc_call *c = container_of(it, struct grpc_call, upload_link);
        bool is_first = c->conn->upload_round != all->round;
        if (budget->uploads <
            limit +
                (is_first ? budget->unit / ADMIT_UPLOAD_RESERVE_DIVISOR : 0)) {
            c->conn->upload_round = all->round;
            grpc_upload_admit(c);
        }
    }
    if (!list_empty(&all->waiting)) {
        timer_start(all->timer, ADMIT_MEMORY_RETRY_MS, 0);
    } else if (!list_empty(&all->reserved)) {
        timer_start(all->timer, ADMIT_UPLOAD_CHECK_MS, 0);
    }
}

void grpc_upload_check(struct grpc_call *c)
{
    struct grpc_server *s = c->server;
    if (c->upload != GRPC_UPLOAD_NONE || c->conn == NULL || c->is_finished) {
        return;
    }
    bool is_single =
        !c->page && c->method && c->method->kind != GRPC_BIDI_STREAM;
    uint32_t window = grpc_upload_window(s);
    if (is_single && (!c->reader.is_in_body || c->reader.length <= window)) {
        return;
    }
    /* Budgets protect tenants from each other, which a common queue would not.
     */
    if (!is_single || memory_is_strict(s->config.budget)) {
        c->upload = GRPC_UPLOAD_UNLIMITED;
        h2_stream_widen(&c->stream);
        return;
    }
    if (list_empty(&s->uploads.waiting)) {
        timer_start(s->uploads.timer, 0, 0);
    }
    c->upload = GRPC_UPLOAD_WAITING;
    s->uploads.waiting_bytes += window;
    list_append(&s->uploads.waiting, &c->upload_link);
    h2_stream_pause(&c->stream, true);
}
