/*
 * Limits the cost of nghttp2's tables of streams. They never shrink, so a
 * connection keeps the memory of its largest burst of calls until it is closed.
 * And a client can choose stream IDs that collide, which makes each of its
 * frames walk the whole table.
 */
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

static void grpc_tables_set_bytes(struct grpc_conn *gc, size_t bytes)
{
    unread_count_others(gc->server->config.budget,
                        (int64_t)bytes - (int64_t)gc->table_bytes);
    gc->table_bytes = bytes;
}

void grpc_tables_forget(struct grpc_conn *gc)
{
    grpc_tables_set_bytes(gc, 0);
}

/* The newest connections stay, because one that is still counted for its
 * address may belong to a user who is not known yet. */
void grpc_tables_enforce(struct grpc_conn *gc)
{
    const struct grpc_server *s = gc->server;
    const struct memory_budget *u = s->config.budget;
    if (gc->table_bytes == 0 || u == NULL || u->share == 0 ||
        !(memory_is_strict(u) || unread_is_full(u))) {
        return;
    }
    /* Each thread sees only its own connections. */
    uint32_t threads = s->front ? s->front->relay->count : 1;
    size_t most = (size_t)u->share / LIMIT_DIVISOR / threads;
    size_t total = gc->table_bytes;
    for (struct list *it = s->conns.prev; it != &s->conns; it = it->prev) {
        struct grpc_conn *other = container_of(it, struct grpc_conn, link);
        if (other != gc && other->table_bytes && other->client == gc->client &&
            (total += other->table_bytes) > most) {
            memory_refuse(s->config.budget, REFUSAL_CONNECTIONS,
                          slice_str(conn_remote(other->conn)),
                          "its client has made bursts of thousands of "
                          "concurrent calls on too many connections");
            grpc_tables_forget(other);
            conn_close(other->conn, false);
        }
    }
}

void grpc_tables_count(struct grpc_conn *gc)
{
    uint32_t streams = h2_conn_stream_count_peak(gc->h2);
    size_t bytes = (size_t)(streams - streams % COUNTED_STREAMS_MIN) *
                   TABLE_BYTES_PER_STREAM;
    if (bytes == gc->table_bytes) {
        return;
    }
    if (streams >= SLOW_STREAMS_MIN) {
        conn_read_little(gc->conn);
    }
    grpc_tables_set_bytes(gc, bytes);
    grpc_tables_enforce(gc);
}
