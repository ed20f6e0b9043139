/* What the services need to treat clients fairly: state for each connection,
 * and how busy the server's threads are. */
#include "grpc/relay.h"

/* NULL: the call has no connection. */
static struct grpc_peer *grpc_connection_peer(const struct grpc_call *c)
{
    if (c->front || c->conn == NULL) {
        return c->front ? c->peer : NULL;
    }
    return c->conn->peer ? c->conn->peer : grpc_peer_of(c->conn);
}

struct grpc_conn_state **grpc_call_conn_state(const struct grpc_call *c)
{
    struct grpc_peer *p = grpc_connection_peer(c);
    return p ? &p->state : NULL;
}

void grpc_call_close_conn(struct grpc_call *c)
{
    if (c->front) {
        grpc_back_close_conn(c);
    } else if (c->conn) {
        grpc_server_leave(c->conn, NGHTTP2_NO_ERROR, "too_many_connections");
    }
}

/* ---- idle time ---- */

static void grpc_connection_count_idle(void *server)
{
    const struct grpc_server *s = server;
    uv_loop_configure(loop_uv(s->loop), UV_METRICS_IDLE_TIME);
}

/* The part of `span_ns` in which the loop has not waited for events. */
static double grpc_connection_busy_part(struct loop *l, uint64_t *idle_ns,
                                        uint64_t span_ns)
{
    uint64_t now = uv_metrics_idle_time(loop_uv(l));
    uint64_t idle = now > *idle_ns ? now - *idle_ns : 0;
    *idle_ns = now;
    return idle < span_ns ? 1 - (double)idle / (double)span_ns : 0;
}

/* libuv polls twice for each wait once it counts idle time, so that begins only
 * with the first call. */
double grpc_server_busy_part(struct grpc_server *s)
{
    uint64_t now_ns = loop_now_ns(s->loop);
    uint64_t span_ns = s->measured_ns ? now_ns - s->measured_ns : 0;
    if (s->measured_ns == 0) {
        grpc_connection_count_idle(s);
    }
    double most = grpc_connection_busy_part(s->loop, &s->idle_ns, span_ns);
    for (uint32_t i = 0; s->relay && i < s->relay->count; i++) {
        struct grpc_front *f = &s->relay->fronts[i];
        if (s->measured_ns == 0) {
            loop_call(f->loop, grpc_connection_count_idle, f->server);
        }
        double part = grpc_connection_busy_part(f->loop, &f->idle_ns, span_ns);
        most = part > most ? part : most;
    }
    s->measured_ns = now_ns;
    return most;
}
