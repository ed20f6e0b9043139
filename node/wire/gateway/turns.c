/*
 * Limits the JSON that one pass of the loop converts. That happens before the
 * server knows the call, so its limits for tenants cannot bound this work.
 * Bodies above the limit wait, and their clients take turns. A client is known
 * by the hash of its token, or of its address if it has none.
 */
#include "base/table.h"
#include "internal.h"

enum {
    SMALL_BODY_BYTES = 2 << 10, /* such a body never waits */
    PASS_BYTES = 256 << 10,
};

static struct list *gateway_turns_queue_of(const struct gateway_call *c)
{
    struct slice token = {NULL, 0}, address = {NULL, 0};
    for (const char **it = c->metadata.list; it && *it; it += 2) {
        if (strcmp(it[0], "authorization") == 0) {
            token = slice_str(it[1]);
        } else if (strcmp(it[0], GRPC_CLIENT_KEY) == 0) {
            const char *port = strrchr(it[1], ':');
            address = slice_of(it[1], port ? (size_t)(port - it[1]) : 0);
        }
    }
    uint64_t hash = table_hash(token.size ? token : address);
    return &c->gateway->turns.queues[hash % GATEWAY_TURN_QUEUES];
}

static void gateway_turns_on_pass(void *ctx)
{
    struct gateway_turns *t = ctx;
    t->spent_bytes = 0;
    while (t->waiting_count && t->spent_bytes < PASS_BYTES) {
        struct list *queue = &t->queues[t->next++ % GATEWAY_TURN_QUEUES];
        if (!list_empty(queue)) {
            struct gateway_call *c =
                container_of(queue->next, struct gateway_call, in_turns);
            t->spent_bytes += c->body.size;
            gateway_turns_leave(c);
            gateway_convert(c);
        }
    }
    if (t->spent_bytes) {
        timer_start(t->timer, 0, 0);
    }
}

bool gateway_turns_take(struct gateway_call *c)
{
    struct gateway_turns *t = &c->gateway->turns;
    if (!list_empty(&c->in_turns)) {
        return false;
    }
    if (c->body.size <= SMALL_BODY_BYTES) {
        return true;
    }
    if (t->spent_bytes == 0) {
        timer_start(t->timer, 0, 0);
    }
    if (t->waiting_count == 0 && t->spent_bytes < PASS_BYTES) {
        t->spent_bytes += c->body.size;
        return true;
    }
    list_append(gateway_turns_queue_of(c), &c->in_turns);
    t->waiting_count++;
    return false;
}

void gateway_turns_leave(struct gateway_call *c)
{
    c->gateway->turns.waiting_count -= !list_empty(&c->in_turns);
    list_remove(&c->in_turns);
}

void gateway_turns_init(struct gateway_turns *t, struct loop *l)
{
    for (int i = 0; i < GATEWAY_TURN_QUEUES; i++) {
        list_init(&t->queues[i]);
    }
    t->timer = timer_new(l, gateway_turns_on_pass, t);
}
