/*
 * Limits the memory of messages that paused streams have buffered. These wait
 * for the node and not for their clients, so unlike partial requests they are
 * never evicted. Above the limit, a stream is rejected if its client has
 * exceeded its allowance.
 */
#include "grpc/internal.h"

enum {
    /* The limit is this fraction of that for partial requests. */
    LIMIT_DIVISOR = 4,
    /* A client may still have this much, until the total is twice the limit. */
    ALLOWANCE_BYTES = 4 << 20,
};

uint64_t grpc_buffered_client_of(const struct grpc_call *c)
{
    return table_hash_u64(c->charge.account || c->conn == NULL
                              ? (uintptr_t)c->charge.account
                              : c->conn->client,
                          0);
}

static bool grpc_buffered_fits(const struct grpc_server *s,
                               uint64_t client_bytes)
{
    size_t limit = s->partial_bytes_max / LIMIT_DIVISOR;
    bool is_small = client_bytes <= ALLOWANCE_BYTES;
    bool is_in_budget = is_small ? s->buffered.sum <= 2 * limit
                                 : s->buffered.sum <= limit &&
                                       !unread_is_full(s->config.budget);
    return memory_allows(s->config.budget,
                         is_small ? MEMORY_SMALL_REQUEST : MEMORY_LARGE_REQUEST,
                         s->buffered.sum, is_in_budget);
}

bool grpc_buffered_count(struct grpc_call *c, size_t bytes)
{
    struct grpc_server *s = c->server;
    int64_t more = (int64_t)bytes - (int64_t)c->buffered.amount;
    if (more == 0) {
        return true;
    }
    unread_count_others(s->is_freed ? NULL : s->config.budget, more);
    uint64_t client_bytes = tally_set(&s->buffered, &c->buffered,
                                      grpc_buffered_client_of(c), bytes);
    return more < 0 || grpc_buffered_fits(s, client_bytes);
}
