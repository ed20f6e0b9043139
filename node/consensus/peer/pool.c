/* Keeps idle connections for peer_fetch(), so that requests need no new TLS
 * handshake. */
#include <stdlib.h>

#include "base/err.h"
#include "base/mem.h"
#include "peer/internal.h"

struct pooled {
    struct list link;
    struct peer_client *client;
};

static void peer_pool_forget(struct pooled *p)
{
    list_remove(&p->link);
    free(p);
}

/* An idle connection has no request that a response could belong to. */
static int peer_pool_on_head(void *ctx, const struct http1 *http)
{
    return ERR_INVALID;
}

static void peer_pool_on_closed(void *ctx, int err)
{
    peer_pool_forget(ctx);
}

void peer_pool_init(struct peer_pool *pool)
{
    list_init(&pool->idle);
}

void peer_pool_put(struct peer_pool *pool, struct peer_client *c)
{
    static const struct peer_client_events events = {
        .head = peer_pool_on_head, .closed = peer_pool_on_closed};
    struct pooled *p = mem_alloc(sizeof *p);
    p->client = c;
    /* The newest connection is taken first, so that the others can expire. */
    list_insert(&pool->idle, 0, &p->link);
    peer_client_hand_over(c, &events, p);
    peer_client_limit(c, PEER_POST_IDLE_MS);
}

struct peer_client *peer_pool_take(struct peer_pool *pool,
                                   const struct url *url)
{
    list_each(it, safe, &pool->idle)
    {
        struct pooled *p = container_of(it, struct pooled, link);
        struct peer_client *c = p->client;
        const struct url *to = peer_client_url(c);
        if (to->tls == url->tls && strcmp(to->text, url->text) == 0) {
            peer_pool_forget(p);
            peer_client_limit(c, 0);
            return c;
        }
    }
    return NULL;
}

void peer_pool_close(struct peer_pool *pool)
{
    list_each(it, safe, &pool->idle)
    {
        struct pooled *p = container_of(it, struct pooled, link);
        peer_client_close(p->client);
        peer_pool_forget(p);
    }
}
