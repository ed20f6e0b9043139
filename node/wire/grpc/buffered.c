/*
 * Limits the memory of messages that paused streams have buffered. These wait
 * for the node and not for their clients, so unlike partial requests they are
 * never evicted. Above the limit, a stream is rejected if its client has
 * exceeded its allowance.
 */
#include <stdlib.h>

#include "grpc/internal.h"

enum {
    /* The limit is this fraction of that for partial requests. */
    LIMIT_DIVISOR = 4,
    /* A client may still have this much, until the total is twice the limit. */
    ALLOWANCE_BYTES = 4 << 20,
};

struct grpc_buffered {
    struct table_link by_client;
    size_t bytes;
};

uint64_t grpc_buffered_client_of(const struct grpc_call *c)
{
    return table_hash_u64(c->charge.account || c->conn == NULL
                              ? (uintptr_t)c->charge.account
                              : c->conn->client,
                          0);
}

static struct grpc_buffered *grpc_buffered_get(const struct grpc_call *c)
{
    uint64_t client = grpc_buffered_client_of(c);
    struct table_link *found = table_find(&c->server->buffered, client);
    if (found) {
        return container_of(found, struct grpc_buffered, by_client);
    }
    struct grpc_buffered *b = mem_zalloc(sizeof *b);
    table_add(&c->server->buffered, &b->by_client, client);
    return b;
}

static bool grpc_buffered_fits(const struct grpc_server *s,
                               const struct grpc_buffered *b)
{
    size_t limit = s->partial_bytes_max / LIMIT_DIVISOR;
    return b->bytes <= ALLOWANCE_BYTES ? s->buffered_bytes <= 2 * limit
                                       : s->buffered_bytes <= limit &&
                                             !unread_is_full(s->config.unread);
}

bool grpc_buffered_count(struct grpc_call *c, size_t bytes)
{
    struct grpc_server *s = c->server;
    int64_t more = (int64_t)bytes - (int64_t)c->buffered_bytes;
    if (more == 0) {
        return true;
    }
    struct grpc_buffered *b = c->buffered ? c->buffered : grpc_buffered_get(c);
    unread_count_others(s->is_freed ? NULL : s->config.unread, more);
    s->buffered_bytes += (size_t)more;
    b->bytes += (size_t)more;
    c->buffered_bytes = bytes;
    c->buffered = bytes ? b : NULL;
    if (b->bytes == 0) {
        table_remove(&s->buffered, &b->by_client);
        free(b);
        return true;
    }
    return more < 0 || grpc_buffered_fits(s, b);
}
