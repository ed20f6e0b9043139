/*
 * Limits the JSON that one pass of the loop converts. That happens before the
 * server knows the call, so its limits for tenants cannot bound this work.
 * Bodies above the limit wait, and their clients take turns. A client is known
 * by the hash of its user, or of its address if it has none.
 */
#include "base/address.h"
#include "base/table.h"
#include "internal.h"

enum {
    PASS_BYTES = 256 << 10,
    /* A call that has not begun never waits with this much, nor does a running
       stream with this much in a pass. */
    FREE_BODY_BYTES = 2 << 10,
    FREE_STREAM_BYTES = 256,
    MESSAGE_BYTES = 128, /* A stream's message counts as its size plus this. */
};

/* A client can repeat a metadata key. As in the API, only the first value
 * counts. */
static const char *gateway_turns_find(const struct gateway_call *c,
                                      const char *name)
{
    for (const char **it = c->metadata.list; it && *it; it += 2) {
        if (strcmp(it[0], name) == 0) {
            return it[1];
        }
    }
    return "";
}

/* As in the API, the `token` entry takes precedence. Basic authentication sets
 * that entry after the login. */
static const char *gateway_turns_token(const struct gateway_call *c)
{
    const char *token = gateway_turns_find(c, "token");
    return token[0] ? token : gateway_turns_find(c, "authorization");
}

/* The user of the token; a proxy knows only the token. Empty: there is none. */
static struct slice gateway_turns_user(const struct gateway_call *c)
{
    const struct gateway_config *config = &c->gateway->config;
    const char *token = gateway_turns_token(c);
    return config->user_of && token[0] ? config->user_of(config->ctx, token)
                                       : slice_str(token);
}

uint64_t gateway_hash_caller(const struct gateway_call *c)
{
    struct slice user = gateway_turns_user(c);
    return table_hash(user.size ? user : slice_str(gateway_turns_token(c)));
}

uint64_t gateway_hash_client(struct gateway_call *c)
{
    if (c->client == 0) {
        const char *client = gateway_turns_find(c, GRPC_CLIENT_KEY);
        struct slice user = gateway_turns_user(c);
        c->client = table_hash(
            user.size ? user : address_strip_port(slice_str(client)));
    }
    return c->client;
}

static void gateway_turns_spend(struct gateway_turns *t, size_t bytes)
{
    if (t->spent_bytes == 0) {
        timer_start(t->timer, 0, 0);
    }
    t->spent_bytes += bytes;
}

/* A stream is counted message by message instead. */
static void gateway_turns_count_body(struct gateway_call *c)
{
    if (!gateway_takes_many(c)) {
        gateway_turns_spend(&c->gateway->turns, c->body.size);
    }
}

static void gateway_turns_on_pass(void *ctx)
{
    struct gateway_turns *t = ctx;
    t->spent_bytes = 0;
    while (t->waiting_count && t->spent_bytes < PASS_BYTES) {
        struct gateway_call *c = container_of(rota_next(&t->queues)->next,
                                              struct gateway_call, in_turns);
        gateway_turns_count_body(c);
        gateway_turns_leave(c);
        gateway_convert(c);
    }
}

static uint64_t gateway_turns_pass_bytes(struct gateway_call *c)
{
    uint64_t pass_ns = loop_pass_ns(c->gateway->config.loop);
    c->pass_bytes = c->pass_ns == pass_ns ? c->pass_bytes : 0;
    c->pass_ns = pass_ns;
    return c->pass_bytes;
}

static bool gateway_turns_is_free(struct gateway_call *c)
{
    return gateway_takes_many(c) && c->was_sent
               ? gateway_turns_pass_bytes(c) + c->body.size <= FREE_STREAM_BYTES
               : c->body.size <= FREE_BODY_BYTES;
}

bool gateway_turns_count(struct gateway_call *c, size_t bytes)
{
    struct gateway_turns *t = &c->gateway->turns;
    size_t cost = bytes ? bytes + MESSAGE_BYTES : 0;
    c->pass_bytes = gateway_turns_pass_bytes(c) + cost;
    if (c->pass_bytes <= FREE_STREAM_BYTES) {
        return true;
    }
    gateway_turns_spend(t, cost);
    return t->spent_bytes < PASS_BYTES;
}

void gateway_turns_wait(struct gateway_call *c)
{
    struct gateway_turns *t = &c->gateway->turns;
    rota_add(&t->queues, gateway_hash_client(c), &c->in_turns);
    t->waiting_count++;
    gateway_wait_begin(c);
    timer_start(t->timer, 0, 0);
    c->handler->hold(c->ctx, true);
}

bool gateway_turns_is_full(struct gateway_call *c)
{
    return !c->was_sent && list_empty(&c->in_turns) &&
           !gateway_turns_is_free(c) && !gateway_may_wait(c);
}

bool gateway_turns_take(struct gateway_call *c)
{
    struct gateway_turns *t = &c->gateway->turns;
    if (!list_empty(&c->in_turns)) {
        return false;
    }
    if (c->body.size == 0 || gateway_turns_is_free(c)) {
        return true;
    }
    if (t->waiting_count || t->spent_bytes >= PASS_BYTES) {
        gateway_turns_wait(c);
        return false;
    }
    gateway_turns_count_body(c);
    return true;
}

void gateway_turns_leave(struct gateway_call *c)
{
    c->gateway->turns.waiting_count -= !list_empty(&c->in_turns);
    list_remove(&c->in_turns);
    gateway_wait_end(c);
}

void gateway_turns_init(struct gateway_turns *t, struct loop *l)
{
    rota_init(&t->queues);
    t->timer = timer_new(l, gateway_turns_on_pass, t);
}
