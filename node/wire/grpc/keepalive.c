/*
 * Detects client connections whose peer has disappeared without closing them,
 * since a watch would otherwise wait forever. After some time without a
 * received byte a PING is sent; if nothing arrives within the timeout, the
 * connection is closed and its calls end.
 */
#include "grpc/client.h"

static void grpc_keepalive_on_probe(void *ctx)
{
    struct grpc_link *k = ctx;
    uint64_t silent_ms = loop_now_ms(conn_loop(k->conn)) - k->last_read_ms;
    if (k->is_probing) {
        grpc_link_abort(k);
    } else if (silent_ms < k->keepalive_ms) {
        timer_start(k->probe, k->keepalive_ms - silent_ms, 0);
    } else if (h2_conn_stream_count(k->h2) == 0) {
        /* No call is open, and servers reject PINGs without calls. */
        timer_start(k->probe, k->keepalive_ms, 0);
    } else {
        k->is_probing = true;
        h2_conn_ping(k->h2);
        timer_start(k->probe, k->keepalive_timeout_ms, 0);
    }
}

void grpc_keepalive_begin(struct grpc_link *k, const struct grpc_channel *ch)
{
    if (ch->keepalive_ms == 0) {
        return;
    }
    k->keepalive_ms = ch->keepalive_ms;
    k->keepalive_timeout_ms = ch->keepalive_timeout_ms;
    k->last_read_ms = loop_now_ms(ch->loop);
    k->probe = timer_new(ch->loop, grpc_keepalive_on_probe, k);
    timer_start(k->probe, k->keepalive_ms, 0);
}

void grpc_keepalive_on_data(struct grpc_link *k)
{
    if (!k->probe) {
        return;
    }
    k->last_read_ms = loop_now_ms(conn_loop(k->conn));
    if (k->is_probing) {
        k->is_probing = false;
        timer_start(k->probe, k->keepalive_ms, 0);
    }
}
