/*
 * Queues that take turns, one for each client that has waiting items. An item
 * leaves its queue with list_remove().
 */
#ifndef BASE_ROTA_H
#define BASE_ROTA_H

#include "list.h"
#include "table.h"

struct rota {
    struct list queues; /* the first one has the next turn */
    struct table by_client;
};

void rota_init(struct rota *r);
/* All items must have left. */
void rota_release(struct rota *r);
/* `client` must be a hash, which alone identifies the queue. */
void rota_add(struct rota *r, uint64_t client, struct list *item);
/* Returns the items of the client whose turn it is; NULL: nothing waits. The
 * list is valid until the next call. */
struct list *rota_next(struct rota *r);

/* May be false after the last item has left, until rota_next() returns NULL. */
static inline bool rota_is_idle(const struct rota *r)
{
    return list_empty(&r->queues);
}

#endif
