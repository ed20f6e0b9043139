/* Ends a server's calls whose deadline has passed. */
#include "grpc/relay.h"

static void grpc_deadline_arm(struct grpc_server *s)
{
    uint64_t next = wheel_next_ms(&s->wheel);
    uint64_t now = loop_now_ms(s->loop);
    s->wheel_armed_ms = 0;
    if (next != UINT64_MAX) {
        s->wheel_armed_ms = next;
        timer_start(s->wheel_timer, next > now ? next - now : 0, 0);
    }
}

void grpc_deadline_set(struct grpc_call *c, uint64_t timeout_ns)
{
    struct grpc_server *s = c->server;
    c->deadline_ns = loop_now_ns(s->loop) + timeout_ns;
    /* Rounded up, because a client whose own deadline has not passed yet would
     * report the reset as a cancellation. */
    wheel_add(&s->wheel, &c->deadline, (c->deadline_ns + 999999) / 1000000);
    if (!s->wheel_armed_ms || c->deadline.at_ms < s->wheel_armed_ms) {
        grpc_deadline_arm(s);
    }
}

/* Ends a call without trailers, as grpc-go does: the client has the same
 * deadline. */
static void grpc_deadline_expire(struct grpc_call *c)
{
    grpc_call_ref(c);
    grpc_call_settle(c, GRPC_DEADLINE_EXCEEDED);
    h2_stream_reset(&c->stream, NGHTTP2_CANCEL);
    if (c->server->front) {
        grpc_front_expire(c);
    } else {
        grpc_call_end(c);
    }
    grpc_call_unref(c);
}

void grpc_deadline_fire(void *ctx)
{
    struct grpc_server *s = ctx;
    uint64_t now = loop_now_ms(s->loop);
    struct wheel_node *n;
    while ((n = wheel_expire(&s->wheel, now))) {
        grpc_deadline_expire(container_of(n, struct grpc_call, deadline));
    }
    grpc_deadline_arm(s);
}
