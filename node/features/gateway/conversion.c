/*
 * Limits the JSON that one pass of the loop converts. That happens before the
 * server knows the call, so its limits for tenants cannot bound this work.
 * Bodies above the limit wait, and their clients take turns. A client is known
 * by the hash of its user, or of its address if it has none.
 */
#include "base/address.h"
#include "base/admission/memory.h"
#include "internal.h"

/* A client can repeat a metadata key. As in the API, only the first value
 * counts. */
static const char *gateway_conversion_find(const struct gateway_call *c,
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
static const char *gateway_conversion_token(const struct gateway_call *c)
{
    const char *token = gateway_conversion_find(c, "token");
    return token[0] ? token : gateway_conversion_find(c, "authorization");
}

/* The user of the token; a proxy knows only the token. Empty: there is none. */
static struct slice gateway_conversion_user(const struct gateway_call *c)
{
    const struct gateway_config *config = &c->gateway->config;
    const char *token = gateway_conversion_token(c);
    return config->user_of && token[0] ? config->user_of(config->ctx, token)
                                       : slice_str(token);
}

uint64_t gateway_hash_caller(const struct gateway_call *c)
{
    struct slice user = gateway_conversion_user(c);
    return table_hash(user.size ? user
                                : slice_str(gateway_conversion_token(c)));
}

uint64_t gateway_hash_client(struct gateway_call *c)
{
    if (c->client == 0) {
        const char *client = gateway_conversion_find(c, GRPC_CLIENT_KEY);
        struct slice user = gateway_conversion_user(c);
        c->client = table_hash(
            user.size ? user : address_strip_port(slice_str(client)));
    }
    return c->client;
}

const char *gateway_admit_wait(struct gateway_call *c)
{
    struct memory_budget *b = c->gateway->config.budget;
    uint64_t owner = gateway_hash_client(c);
    account_hold(b, &c->queued, owner, MEMORY_HTTP_QUEUED,
                 ADMIT_HTTP_QUEUED_BYTES);
    return b && b->has_limits &&
                   account_bytes(b, owner, MEMORY_HTTP_QUEUED) >
                       (uint64_t)b->unit / ADMIT_HTTP_QUEUED_DIVISOR
               ? gateway_refuse(c, REFUSAL_LIMIT, PROTO_TOO_MANY_REQUESTS_TEXT)
               : NULL;
}

static void gateway_conversion_spend(struct gateway_conversion *t, size_t bytes)
{
    if (t->spent_bytes == 0) {
        timer_start(t->timer, 0, 0);
    }
    t->spent_bytes += bytes;
}

/* A stream is counted message by message instead. */
static void gateway_conversion_count_body(struct gateway_call *c)
{
    if (!gateway_takes_many(c)) {
        gateway_conversion_spend(&c->gateway->conversion, c->body.size);
    }
}

static void gateway_conversion_on_pass(void *ctx)
{
    struct gateway *g = ctx;
    struct gateway_conversion *t = &g->conversion;
    struct waiter *w;
    t->spent_bytes = 0;
    while (t->spent_bytes < ADMIT_JSON_PASS_REQUEST_BYTES &&
           (w = fair_queue_take(&t->queue, loop_now_ms(g->config.loop)))) {
        struct gateway_call *c = container_of(w, struct gateway_call, waiter);
        fair_queue_end_turn(&t->queue);
        account_release(&c->queued, MEMORY_HTTP_QUEUED);
        gateway_conversion_count_body(c);
        gateway_convert(c);
    }
}

/* A new call with a short body never waits, nor does a stream's first tiny
 * message in a pass, such as a lease renewal. */
static bool gateway_conversion_is_free(struct gateway_call *c)
{
    return gateway_takes_many(c) && c->was_sent
               ? c->body.size <= ADMIT_JSON_FREE_MESSAGE_BYTES &&
                     c->pass_ns != loop_pass_ns(c->gateway->config.loop)
               : c->body.size <= ADMIT_JSON_FREE_BODY_BYTES;
}

bool gateway_conversion_count(struct gateway_call *c, size_t bytes)
{
    struct gateway_conversion *t = &c->gateway->conversion;
    if (bytes) {
        c->pass_ns = loop_pass_ns(c->gateway->config.loop);
        gateway_conversion_spend(t, bytes > ADMIT_JSON_MESSAGE_MIN_BYTES
                                        ? bytes
                                        : ADMIT_JSON_MESSAGE_MIN_BYTES);
    }
    return t->spent_bytes < ADMIT_JSON_PASS_REQUEST_BYTES;
}

void gateway_conversion_wait(struct gateway_call *c)
{
    struct gateway_conversion *t = &c->gateway->conversion;
    fair_queue_add(&t->queue, gateway_hash_client(c), &c->waiter,
                   loop_now_ms(c->gateway->config.loop));
    timer_start(t->timer, 0, 0);
    c->handler->hold(c->ctx, true);
}

bool gateway_conversion_take(struct gateway_call *c, const char **ret_error)
{
    struct gateway_conversion *t = &c->gateway->conversion;
    if (!list_empty(&c->waiter.link)) {
        return false;
    }
    if (c->body.size == 0 || gateway_conversion_is_free(c)) {
        return true;
    }
    if (!fair_queue_is_idle(&t->queue) ||
        t->spent_bytes >= ADMIT_JSON_PASS_REQUEST_BYTES) {
        if (c->was_sent || !(*ret_error = gateway_admit_wait(c))) {
            gateway_conversion_wait(c);
        }
        return false;
    }
    gateway_conversion_count_body(c);
    return true;
}

void gateway_conversion_init(struct gateway *g)
{
    fair_queue_init(&g->conversion.queue, QUEUE_HTTP_REQUEST);
    g->conversion.timer =
        timer_new(g->config.loop, gateway_conversion_on_pass, g);
}
