/* Keeps a total for each client; see tally.h. */
#include "tally.h"

#include <stdlib.h>

struct tally_total {
    struct table_link by_client;
    uint64_t amount;
};

static struct tally_total *tally_find(const struct tally *t, uint64_t client)
{
    struct table_link *found = table_find(&t->by_client, client);
    return found ? container_of(found, struct tally_total, by_client) : NULL;
}

void tally_release(struct tally *t)
{
    table_release(&t->by_client);
}

uint64_t tally_get(const struct tally *t, uint64_t client)
{
    const struct tally_total *total = tally_find(t, client);
    return total ? total->amount : 0;
}

uint64_t tally_set(struct tally *t, struct tally_part *p, uint64_t client,
                   uint64_t amount)
{
    struct tally_total *total = p->total ? p->total : tally_find(t, client);
    if (total == NULL) {
        total = mem_zalloc(sizeof *total);
        table_add(&t->by_client, &total->by_client, client);
    }
    t->sum += amount - p->amount;
    total->amount += amount - p->amount;
    uint64_t client_sum = total->amount;
    *p = (struct tally_part){amount ? total : NULL, amount};
    if (client_sum == 0) {
        table_remove(&t->by_client, &total->by_client);
        free(total);
    }
    return client_sum;
}
