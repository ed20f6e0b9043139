/*
 * Holds a call's messages back from its method. A stream buffers what still
 * arrives, up to its flow-control window. That can be hundreds of thousands of
 * messages, so after a resume they wait in line with the connections' requests.
 */
#include "grpc/relay.h"

/* A message counts toward the limit of a pass as its inflated size plus this,
 * so a pass delivers at most 8,192 messages. */
enum { MESSAGE_BYTES = 4 << 10 };

static bool grpc_hold_take_turn(struct waiter *t);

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
        list_remove(&c->turn.link);
    }
}

static void grpc_hold_enqueue(struct grpc_call *c)
{
    if (!c->is_queued) {
        c->is_queued = true;
        c->turn.run = grpc_hold_take_turn;
        loop_await_turn(c->server->loop, &c->turn, grpc_call_owner(c));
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

static void grpc_hold_deliver_one(struct grpc_call *c)
{
    struct slice rest = slice_from(buf_slice(&c->held), c->held_at);
    struct grpc_server *s = c->server;
    uint64_t bytes_before = s->stats.bytes_received;
    grpc_receive_next(c, &rest);
    loop_count_request(s->loop,
                       MESSAGE_BYTES + s->stats.bytes_received - bytes_before);
    if (c->is_finished || rest.size == 0) {
        buf_release(&c->held);
        c->held_at = 0;
        return;
    }
    c->held_at = c->held.size - rest.size;
    /* Moving the rest after each message would take quadratic time. */
    if (c->held_at >= rest.size) {
        buf_consume(&c->held, c->held_at);
        c->held_at = 0;
    }
}

static bool grpc_hold_take_turn(struct waiter *t)
{
    struct grpc_call *c = container_of(t, struct grpc_call, turn);
    c->is_queued = false;
    if (c->is_finished || c->is_held) {
        return true;
    }
    grpc_call_ref(c);
    grpc_hold_deliver_one(c);
    grpc_receive_check_room(c);
    grpc_hold_continue(c);
    if (c->server->front) {
        grpc_front_check(c->server->front);
    }
    grpc_call_unref(c);
    return true;
}
