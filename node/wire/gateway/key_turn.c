/* Lets the requests with the same name proceed one after the other, in the
 * order of their arrival. */
#include <stdlib.h>

#include "key.h"

struct key_turn {
    struct table_link link;
    struct list
        requests; /* gateway_key.turn_link; the first one has the turn */
    size_t size;
    uint8_t name[]; /* its kind, followed by the bytes */
};

struct key_turns {
    struct table table;
    struct list ready; /* gateway_key.ready_link: have got the turn */
    struct timer *timer;
};

/* Runs from a timer, since a long queue would otherwise become a recursion. */
static void key_turn_on_timer(void *ctx)
{
    struct key_turns *all = ctx;
    while (!list_empty(&all->ready)) {
        struct gateway_key *k =
            container_of(all->ready.next, struct gateway_key, ready_link);
        list_remove(&k->ready_link);
        if (k->call->early) {
            key_turn_leave(k);
            key_fail(k->call, k->call->early, k->call->early_text);
        } else {
            k->on_turn(k->call);
        }
    }
}

void key_turn_take(struct gateway_call *c, enum key_turn_kind kind,
                   struct slice name, void (*on_turn)(struct gateway_call *c))
{
    struct key_turns *all = c->gateway->turns;
    struct gateway_key *k = c->key;
    uint64_t hash = table_hash(name);
    k->on_turn = on_turn;
    for (struct table_link *it = table_find(&all->table, hash); it;
         it = table_next(it)) {
        struct key_turn *t = container_of(it, struct key_turn, link);
        if (t->name[0] == kind &&
            slice_eq(slice_of(t->name + 1, t->size), name)) {
            k->turn = t;
            list_append(&t->requests, &k->turn_link);
            return;
        }
    }
    k->turn = mem_alloc(sizeof *k->turn + 1 + name.size);
    k->turn->size = name.size;
    k->turn->name[0] = (uint8_t)kind;
    memcpy(k->turn->name + 1, name.data, name.size);
    list_init(&k->turn->requests);
    list_append(&k->turn->requests, &k->turn_link);
    table_add(&all->table, &k->turn->link, hash);
    on_turn(c);
}

void key_turn_leave(struct gateway_key *k)
{
    struct key_turns *all = k->call->gateway->turns;
    struct key_turn *t = k->turn;
    if (t == NULL) {
        return;
    }
    bool was_first = t->requests.next == &k->turn_link;
    k->turn = NULL;
    list_remove(&k->turn_link);
    list_remove(&k->ready_link);
    if (list_empty(&t->requests)) {
        table_remove(&all->table, &t->link);
        free(t);
    } else if (was_first) {
        struct gateway_key *next =
            container_of(t->requests.next, struct gateway_key, turn_link);
        list_append(&all->ready, &next->ready_link);
        timer_start(all->timer, 0, 0);
    }
}

void key_turn_fail_others(struct gateway_key *k, enum grpc_code code,
                          const char *text)
{
    if (k->turn == NULL) {
        return;
    }
    list_each(it, next, &k->turn->requests)
    {
        struct gateway_call *c =
            container_of(it, struct gateway_key, turn_link)->call;
        c->early = code;
        c->early_text = arena_strdup(&c->metadata.arena, text);
    }
}

struct key_turns *gateway_turns_new(struct loop *l)
{
    struct key_turns *all = mem_zalloc(sizeof *all);
    list_init(&all->ready);
    all->timer = timer_new(l, key_turn_on_timer, all);
    return all;
}

void gateway_turns_free(struct key_turns *all)
{
    timer_free(all->timer);
    table_release(&all->table);
    free(all);
}
