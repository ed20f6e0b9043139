/*
 * Counts each client's requests that wait in the gateway, for conversion or in
 * a queue of key_queue.c, and the bodies of those requests. The requests occupy
 * connections of the port, but have no gRPC call, so no limit of their user
 * counts them.
 */
#include "internal.h"

/* Complete bodies up to these totals are never evicted. The second total is
 * below the reserve that small incomplete requests need. */
enum { CLIENT_PINNED_BYTES = 1 << 20, ALL_PINNED_BYTES = 8 << 20 };
/* The limit on connections is enough to bound bodies up to this size. */
enum { TINY_BODY_BYTES = 1 << 10 };

bool gateway_may_wait(struct gateway_call *c)
{
    const struct gateway_config *config = &c->gateway->config;
    uint64_t max = config->waiting_max ? config->waiting_max(config->ctx) : 0;
    return max == 0 ||
           tally_get(&c->gateway->waiting, gateway_hash_client(c)) < max;
}

void gateway_wait_begin(struct gateway_call *c)
{
    tally_set(&c->gateway->waiting, &c->waiting, gateway_hash_client(c), 1);
}

void gateway_wait_end(struct gateway_call *c)
{
    if (c->waiting.amount) {
        tally_set(&c->gateway->waiting, &c->waiting, 0, 0);
    }
}

bool gateway_pin_body(struct gateway_call *c)
{
    struct gateway *g = c->gateway;
    size_t bytes = c->body.size;
    gateway_unpin_body(c);
    if (bytes <= TINY_BODY_BYTES) {
        return true;
    }
    if (g->pinned.sum + bytes > ALL_PINNED_BYTES ||
        tally_get(&g->pinned, gateway_hash_client(c)) + bytes >
            CLIENT_PINNED_BYTES) {
        return false;
    }
    tally_set(&g->pinned, &c->pinned, gateway_hash_client(c), bytes);
    return true;
}

void gateway_unpin_body(struct gateway_call *c)
{
    if (c->pinned.amount) {
        tally_set(&c->gateway->pinned, &c->pinned, 0, 0);
    }
}
