/* Chooses the endpoint for the next client. */
#include "pool.h"

#include <stdio.h>
#include <string.h>

#include "base/err.h"

_Static_assert((int)POOL_COUNT_MAX >= (int)SRV_RECORDS_MAX, "all records fit");

int pool_parse(struct pool *p, const char *endpoints, char *bad, size_t room)
{
    struct slice text;
    while (endpoint_next(&endpoints, &text)) {
        struct endpoint to;
        int err = p->count == POOL_COUNT_MAX ? ERR_TOO_LARGE
                                             : endpoint_parse(text, &to);
        if (err) {
            snprintf(bad, room, "%.*s", (int)text.size,
                     (const char *)text.data);
            return err;
        }
        struct pool_endpoint *e = &p->list[p->count++];
        e->address = to.address;
        endpoint_text(&to.address, e->text, sizeof e->text);
    }
    return p->count ? 0 : ERR_NOT_FOUND;
}

void pool_take_records(struct pool *p, const struct srv_list *l)
{
    for (uint32_t i = 0; i < l->count; i++) {
        const struct srv_record *r = &l->list[i];
        struct pool_endpoint *e = &p->list[p->count++];
        snprintf(e->address.host, sizeof e->address.host, "%s", r->target);
        e->address.port = r->port;
        snprintf(e->text, sizeof e->text, "%s:%u", r->target, r->port);
        e->priority = r->priority;
        e->weight = r->weight;
    }
}

/* The candidates for the next client. */
struct best {
    uint32_t count;  /* active endpoints with the lowest priority; 0: none */
    uint32_t light;  /* how many of them have weight 0 */
    uint64_t weight; /* sum of their weights */
    uint16_t priority;
};

static struct best find_best(const struct pool *p)
{
    struct best b = {.count = 0};
    for (uint32_t i = 0; i < p->count; i++) {
        const struct pool_endpoint *e = &p->list[i];
        if (e->is_inactive || (b.count && e->priority > b.priority)) {
            continue;
        }
        if (b.count == 0 || e->priority < b.priority) {
            b = (struct best){.priority = e->priority};
        }
        b.count++;
        b.light += e->weight == 0;
        b.weight += e->weight;
    }
    return b;
}

/* The next active endpoint in turn; `only`: among the candidates of weight
 * 0. */
static struct pool_endpoint *in_turn(struct pool *p, const struct best *only)
{
    for (uint32_t i = 0; i < p->count; i++) {
        struct pool_endpoint *e = &p->list[(p->next + i) % p->count];
        bool fits = !only || (e->priority == only->priority && e->weight == 0);
        if (!e->is_inactive && fits) {
            p->next = (p->next + i + 1) % p->count;
            return e;
        }
    }
    return NULL;
}

static struct pool_endpoint *tcpproxy_pool_by_weight(struct pool *p,
                                                     const struct best *b)
{
    uint64_t number = rng_below(&p->rng, b->weight);
    for (uint32_t i = 0; i < p->count; i++) {
        struct pool_endpoint *e = &p->list[i];
        if (e->is_inactive || e->priority != b->priority) {
            continue;
        }
        if (number < e->weight) {
            return e;
        }
        number -= e->weight;
    }
    return NULL;
}

struct pool_endpoint *pool_next(struct pool *p)
{
    struct best b = find_best(p);
    if (b.weight == 0) {
        return in_turn(p, NULL);
    }
    if (b.light && rng_below(&p->rng, 100) == 0) {
        return in_turn(p, &b);
    }
    return tcpproxy_pool_by_weight(p, &b);
}
