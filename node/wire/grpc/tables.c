/*
 * Limits the cost of nghttp2's tables of streams. They never shrink, so a
 * connection keeps the memory of its largest burst of calls until it is closed.
 * And a client can choose stream IDs that collide, which makes each of its
 * frames walk the whole table.
 */
#include "base/log.h"
#include "grpc/relay.h"

enum {
    TABLE_BYTES_PER_STREAM = 48,
    /* A smaller table is part of GRPC_CONNECTION_BYTES. */
    COUNTED_STREAMS_MIN = 512,
    /* With a larger table, a full read could take over 100 ms. */
    SLOW_STREAMS_MIN = 2048,
    /* One client's tables may use this fraction of the limit for unread
     * responses, which is 1/32 of the memory. */
    LIMIT_DIVISOR = 4,
};

void grpc_call_set_conn_owner(const struct grpc_call *c, const void *owner)
{
    struct grpc_peer *p = grpc_call_peer(c);
    if (p) {
        atomic_store(&p->owner, owner);
    }
}

static size_t grpc_tables_bytes_of_client(const struct grpc_conn *gc)
{
    const void *owner = atomic_load(&gc->peer->owner);
    size_t bytes = 0;
    list_each(it, next, &gc->server->conns)
    {
        const struct grpc_conn *other =
            container_of(it, struct grpc_conn, link);
        if (other->table_bytes && atomic_load(&other->peer->owner) == owner &&
            (owner || slice_eq(other->peer->address, gc->peer->address))) {
            bytes += other->table_bytes;
        }
    }
    return bytes;
}

bool grpc_tables_count(struct grpc_conn *gc)
{
    const struct grpc_server *s = gc->server;
    uint32_t streams = h2_conn_stream_count_peak(gc->h2);
    size_t bytes = (size_t)(streams - streams % COUNTED_STREAMS_MIN) *
                   TABLE_BYTES_PER_STREAM;
    struct unread *u = s->config.unread;
    if (bytes == gc->table_bytes) {
        return true;
    }
    unread_count_others(u, (int64_t)(bytes - gc->table_bytes));
    gc->table_bytes = bytes;
    if (streams >= SLOW_STREAMS_MIN) {
        conn_read_little(gc->conn);
    }
    /* Each thread sees only its own connections. */
    uint32_t threads = s->front ? s->front->relay->count : 1;
    size_t total = grpc_tables_bytes_of_client(gc);
    if (u == NULL || u->max == 0 || total == bytes ||
        total <= (size_t)u->max / LIMIT_DIVISOR / threads) {
        return true;
    }
    log_warn("closing a connection because its client has made bursts of "
             "thousands of concurrent calls on too many connections",
             LOG_STR("client", conn_remote(gc->conn)));
    return false;
}
