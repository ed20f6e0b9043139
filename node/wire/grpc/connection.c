/* What the services know about clients: the address and state of each
 * connection, and how busy the server's threads are. */
#include <stdio.h>
#include <stdlib.h>

#include "base/address.h"
#include "base/table.h"
#include "grpc/local.h"
#include "grpc/relay.h"

/* ---- peers ---- */

static struct grpc_server *grpc_connection_owner(struct grpc_server *s)
{
    return s->front ? s->front->owner : s;
}

void grpc_peer_open(struct grpc_conn *gc)
{
    struct grpc_server *owner = grpc_connection_owner(gc->server);
    struct grpc_peer *p = mem_zalloc(sizeof *p);
    p->refs = 1; /* reference of the connection */
    p->accepted_ms = loop_now_ms(gc->server->loop);
    snprintf(p->remote, sizeof p->remote, "%s", conn_remote(gc->conn));
    p->address = address_strip_port(slice_str(p->remote));
    buf_init(&p->name, GRPC_COMMON_NAME_MAX);
    p->has_name = conn_common_name(gc->conn, &p->name);
    atomic_init(&p->client, table_hash(p->address));
    gc->peer = p;
    grpc_peer_change_client(gc);
    pthread_mutex_lock(&owner->peers_mutex);
    list_append(&owner->peers, &p->link);
    pthread_mutex_unlock(&owner->peers_mutex);
}

void grpc_peer_change_client(struct grpc_conn *gc)
{
    gc->client = atomic_load(&gc->peer->client);
    conn_set_client(gc->conn, gc->client);
}

void grpc_peer_close(struct grpc_conn *gc)
{
    struct grpc_server *owner = grpc_connection_owner(gc->server);
    pthread_mutex_lock(&owner->peers_mutex);
    list_remove(&gc->peer->link);
    pthread_mutex_unlock(&owner->peers_mutex);
    grpc_peer_unref(gc->peer);
}

void grpc_peer_unref(struct grpc_peer *p)
{
    if (p && --p->refs == 0) {
        if (p->state) {
            p->state->release(p->state);
        }
        buf_release(&p->name);
        free(p);
    }
}

struct grpc_peer *grpc_call_peer(const struct grpc_call *c)
{
    return c->front ? c->peer : c->conn ? c->conn->peer : NULL;
}

void grpc_call_each_conn(const struct grpc_call *c,
                         void (*visit)(void *ctx,
                                       const struct grpc_conn_info *info),
                         void *ctx)
{
    struct grpc_server *s = c->server;
    uint64_t now_ms = loop_now_ms(s->loop);
    pthread_mutex_lock(&s->peers_mutex);
    list_each(it, next, &s->peers)
    {
        const struct grpc_peer *p = container_of(it, struct grpc_peer, link);
        /* The clock of an I/O thread may be ahead of this one's. */
        uint64_t age_ms = now_ms > p->accepted_ms ? now_ms - p->accepted_ms : 0;
        visit(ctx, &(struct grpc_conn_info){p->remote, buf_slice(&p->name),
                                            age_ms, p->state});
    }
    pthread_mutex_unlock(&s->peers_mutex);
}

struct grpc_conn_state **grpc_call_conn_state(const struct grpc_call *c)
{
    struct grpc_peer *p = grpc_call_peer(c);
    if (p) {
        return &p->state;
    }
    return c->front == NULL && c->local ? grpc_local_conn_state(c->local)
                                        : NULL;
}

void grpc_call_set_conn_owner(const struct grpc_call *c, uint64_t owner)
{
    struct grpc_peer *p = grpc_call_peer(c);
    if (p) {
        atomic_store(&p->client, owner);
    }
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
