/*
 * Counts each client's requests that wait in the gateway, for conversion or in
 * a queue of key_queue.c. They occupy connections of the port, but have no gRPC
 * call, so no limit of their user counts them.
 */
#include <stdlib.h>

#include "internal.h"

struct gateway_waiting {
    struct table_link by_client;
    uint32_t count;
};

static struct gateway_waiting *gateway_waiting_find(struct gateway_call *c)
{
    struct table_link *found =
        table_find(&c->gateway->waiting, gateway_hash_client(c));
    return found ? container_of(found, struct gateway_waiting, by_client)
                 : NULL;
}

bool gateway_may_wait(struct gateway_call *c)
{
    const struct gateway_config *config = &c->gateway->config;
    uint64_t max = config->waiting_max ? config->waiting_max(config->ctx) : 0;
    const struct gateway_waiting *w = max ? gateway_waiting_find(c) : NULL;
    return w == NULL || w->count < max;
}

void gateway_wait_begin(struct gateway_call *c)
{
    struct gateway_waiting *w = gateway_waiting_find(c);
    if (w == NULL) {
        w = mem_zalloc(sizeof *w);
        table_add(&c->gateway->waiting, &w->by_client, gateway_hash_client(c));
    }
    w->count++;
    c->waiting = w;
}

void gateway_wait_end(struct gateway_call *c)
{
    struct gateway_waiting *w = c->waiting;
    c->waiting = NULL;
    if (w && --w->count == 0) {
        table_remove(&c->gateway->waiting, &w->by_client);
        free(w);
    }
}
