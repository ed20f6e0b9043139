/* Queues that take turns; see rota.h. An empty one is freed at its next turn.
 */
#include "rota.h"

#include <assert.h>
#include <stdlib.h>

struct rota_queue {
    struct list link;
    struct table_link by_client;
    struct list items;
};

void rota_init(struct rota *r)
{
    *r = (struct rota){0};
    list_init(&r->queues);
}

void rota_release(struct rota *r)
{
    struct list *items = rota_next(r);
    assert(items == NULL);
    table_release(&r->by_client);
}

void rota_add(struct rota *r, uint64_t client, struct list *item)
{
    struct table_link *found = table_find(&r->by_client, client);
    struct rota_queue *q =
        found ? container_of(found, struct rota_queue, by_client)
              : mem_alloc(sizeof *q);
    if (found == NULL) {
        list_init(&q->items);
        list_append(&r->queues, &q->link);
        table_add(&r->by_client, &q->by_client, client);
    }
    list_append(&q->items, item);
}

struct list *rota_next(struct rota *r)
{
    while (!list_empty(&r->queues)) {
        struct rota_queue *q =
            container_of(r->queues.next, struct rota_queue, link);
        list_remove(&q->link);
        if (!list_empty(&q->items)) {
            list_append(&r->queues, &q->link);
            return &q->items;
        }
        table_remove(&r->by_client, &q->by_client);
        free(q);
    }
    return NULL;
}
