/*
 * Holds a call's messages back from its method. A stream buffers what still
 * arrives, up to its flow-control window. That can be hundreds of thousands of
 * messages, so after a resume they are delivered over several passes, and
 * clients take turns.
 */
#include "base/clock.h"
#include "grpc/relay.h"

enum {
    MESSAGE_BYTES = 256, /* A message counts as its inflated size plus this. */
    TURN_BYTES = 64 << 10,
    PASS_BYTES = 1 << 20,
    /* Time is limited too, because a small message can be slow to inflate. */
    TURN_MS = 5,
    PASS_MS = 20,
};

struct hold_budget {
    uint64_t end_bytes, end_ms;
};

static uint64_t grpc_hold_delivered_bytes(const struct grpc_server *s)
{
    return s->stats.bytes_received + MESSAGE_BYTES * s->stats.messages_received;
}

static struct hold_budget grpc_hold_budget(const struct grpc_server *s,
                                           uint64_t bytes, uint64_t ms)
{
    return (struct hold_budget){grpc_hold_delivered_bytes(s) + bytes,
                                clock_rough_ms() + ms};
}

static bool grpc_hold_is_spent(const struct grpc_server *s,
                               struct hold_budget b)
{
    return grpc_hold_delivered_bytes(s) >= b.end_bytes ||
           clock_rough_ms() >= b.end_ms;
}

/* Stops or resumes the flow of a stream's messages at its source. */
static void grpc_hold_pause(struct grpc_call *c, bool paused)
{
    c->is_paused = paused;
    if (c->front) {
        grpc_back_pause(c, paused);
    } else {
        h2_stream_pause(&c->stream, paused);
    }
    /* An incomplete message moves to the other budget, and has to fit there. */
    if (!grpc_call_count_partial(c) && grpc_reader_is_cut(&c->reader)) {
        grpc_receive_refuse(c);
    }
}

void grpc_call_hold(struct grpc_call *c)
{
    c->is_held = true;
    if (c->method->kind == GRPC_BIDI_STREAM) {
        c->held.max = SIZE_MAX;
        grpc_hold_pause(c, true);
    }
}

void grpc_hold_forget(struct grpc_call *c)
{
    if (c->is_queued) {
        c->is_queued = false;
        list_remove(&c->resumed_link);
    }
}

static void grpc_hold_enqueue(struct grpc_call *c)
{
    struct grpc_server *s = c->server;
    if (!c->is_queued && !s->is_freed) {
        c->is_queued = true;
        rota_add(&s->resumed, grpc_buffered_client_of(c), &c->resumed_link);
        timer_start(s->resume_timer, 0, 0);
    }
}

/* Lets the client continue once all buffered messages are delivered. */
static void grpc_hold_continue(struct grpc_call *c)
{
    if (c->is_held || c->is_finished || !c->is_paused) {
        return;
    }
    if (c->held.size) {
        grpc_hold_enqueue(c);
        return;
    }
    grpc_hold_pause(c, false);
    if (c->is_half_closed) {
        c->is_half_closed = false;
        grpc_receive_end(&c->stream);
    }
}

void grpc_call_resume(struct grpc_call *c)
{
    if (!c->is_held) {
        return;
    }
    c->is_held = false;
    if (c->method->kind == GRPC_BIDI_STREAM) {
        grpc_hold_continue(c);
    } else if (!c->is_finished) {
        c->message = c->held_message;
        c->message_is_lasting = true;
        grpc_receive_give(c);
    }
}

static void grpc_hold_take_turn(struct grpc_call *c)
{
    if (c->is_finished) {
        return;
    }
    struct hold_budget turn = grpc_hold_budget(c->server, TURN_BYTES, TURN_MS);
    struct slice rest = slice_from(buf_slice(&c->held), c->held_at);
    for (bool has_time = true; has_time && rest.size && !c->is_held;
         has_time = !grpc_hold_is_spent(c->server, turn)) {
        grpc_receive_next(c, &rest);
        rest.size = c->is_finished ? 0 : rest.size;
    }
    c->held_at = c->held.size - rest.size;
    if (rest.size == 0) {
        buf_release(&c->held);
        c->held_at = 0;
    } else if (c->held_at >= rest.size) {
        /* Moving the rest after each turn would take quadratic time. */
        buf_consume(&c->held, c->held_at);
        c->held_at = 0;
    }
    grpc_receive_check_room(c);
    grpc_hold_continue(c);
}

void grpc_hold_serve(void *server)
{
    struct grpc_server *s = server;
    struct hold_budget pass = grpc_hold_budget(s, PASS_BYTES, PASS_MS);
    /* grpc_front_take() starts the timer again. */
    if (s->front && grpc_front_is_ahead(s->front)) {
        return;
    }
    for (struct list *queue; (queue = rota_next(&s->resumed));) {
        struct grpc_call *c = grpc_call_ref(
            container_of(queue->next, struct grpc_call, resumed_link));
        grpc_hold_forget(c);
        grpc_hold_take_turn(c);
        grpc_call_unref(c);
        if (grpc_hold_is_spent(s, pass)) {
            timer_start(s->resume_timer, 0, 0);
            return;
        }
    }
}

void grpc_hold_release(struct grpc_server *s)
{
    for (struct list *queue; (queue = rota_next(&s->resumed));) {
        grpc_hold_forget(
            container_of(queue->next, struct grpc_call, resumed_link));
    }
    rota_release(&s->resumed);
    timer_free(s->resume_timer);
}
