/* Lets the requests with the same name proceed one after the other, in the
 * order of their arrival. */
#include <stdlib.h>

#include "key.h"
#include "proto/proto.h"

struct key_queue {
    struct table_link link;
    struct list requests; /* gateway_key.queue_link; the first one is running */
    size_t size;
    uint8_t name[]; /* its kind, followed by the bytes */
};

struct key_queues {
    struct table table;
    struct list ready; /* gateway_key.ready_link: have become the first */
    struct timer *timer;
};

/* Runs from a timer, since a long queue would otherwise become a recursion. */
static void key_queue_on_timer(void *ctx)
{
    struct key_queues *all = ctx;
    while (!list_empty(&all->ready)) {
        struct gateway_key *k =
            container_of(all->ready.next, struct gateway_key, ready_link);
        list_remove(&k->ready_link);
        if (k->call->early) {
            key_queue_leave(k);
            key_fail(k->call, k->call->early, k->call->early_text);
        } else {
            k->on_first(k->call);
        }
    }
}

static void key_queue_wait(struct key_queue *t, struct gateway_call *c)
{
    const char *error = gateway_admit_wait(c);
    if (error) {
        key_fail(c, GRPC_RESOURCE_EXHAUSTED, error);
        return;
    }
    c->key->queue = t;
    list_append(&t->requests, &c->key->queue_link);
}

void key_queue_enter(struct gateway_call *c, enum key_queue_kind kind,
                     struct slice name,
                     void (*on_first)(struct gateway_call *c))
{
    struct key_queues *all = c->gateway->queues;
    struct gateway_key *k = c->key;
    uint64_t hash = table_hash(name);
    k->on_first = on_first;
    for (struct table_link *it = table_find(&all->table, hash); it;
         it = table_next(it)) {
        struct key_queue *t = container_of(it, struct key_queue, link);
        if (t->name[0] == kind &&
            slice_eq(slice_of(t->name + 1, t->size), name)) {
            key_queue_wait(t, c);
            return;
        }
    }
    k->queue = mem_alloc(sizeof *k->queue + 1 + name.size);
    k->queue->size = name.size;
    k->queue->name[0] = (uint8_t)kind;
    memcpy(k->queue->name + 1, name.data, name.size);
    list_init(&k->queue->requests);
    list_append(&k->queue->requests, &k->queue_link);
    table_add(&all->table, &k->queue->link, hash);
    on_first(c);
}

void key_queue_leave(struct gateway_key *k)
{
    struct key_queues *all = k->call->gateway->queues;
    struct key_queue *t = k->queue;
    if (t == NULL) {
        return;
    }
    bool was_first = t->requests.next == &k->queue_link;
    k->queue = NULL;
    account_release(&k->call->queued, MEMORY_HTTP_QUEUED);
    list_remove(&k->queue_link);
    list_remove(&k->ready_link);
    if (list_empty(&t->requests)) {
        table_remove(&all->table, &t->link);
        free(t);
    } else if (was_first) {
        struct gateway_key *next =
            container_of(t->requests.next, struct gateway_key, queue_link);
        list_append(&all->ready, &next->ready_link);
        timer_start(all->timer, 0, 0);
    }
}

void key_queue_fail_others(struct gateway_key *k, enum grpc_code code,
                           const char *text)
{
    if (k->queue == NULL) {
        return;
    }
    list_each(it, next, &k->queue->requests)
    {
        struct gateway_call *c =
            container_of(it, struct gateway_key, queue_link)->call;
        c->early = code;
        c->early_text = arena_strdup(&c->metadata.arena, text);
    }
}

struct key_queues *gateway_queues_new(struct loop *l)
{
    struct key_queues *all = mem_zalloc(sizeof *all);
    list_init(&all->ready);
    all->timer = timer_new(l, key_queue_on_timer, all);
    return all;
}

void gateway_queues_free(struct key_queues *all)
{
    timer_free(all->timer);
    table_release(&all->table);
    free(all);
}
