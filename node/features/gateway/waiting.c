/*
 * Counts each client's requests that wait in the gateway, for conversion or in
 * a queue of key_queue.c. They occupy connections of the port, but have no gRPC
 * call, so no limit of their user counts them.
 */
#include "internal.h"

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
