/*
 * The owners of the last LOAD_OWNERS leases that were granted or renewed
 * through this member.
 */
#include <stdlib.h>

#include "base/mem.h"
#include "base/table.h"
#include "internal.h"

enum { PROBES_MAX = 8, CLIENT_MAX = 47 };

struct owner {
    int64_t lease; /* 0: unused */
    uint8_t size;
    char client[CLIENT_MAX]; /* possibly truncated */
};

struct load_owners {
    uint32_t next_victim; /* round-robin choice of the entry to replace */
    struct owner places[LOAD_OWNERS];
};

static struct owner *load_owners_place_of(struct load_owners *o, int64_t lease)
{
    uint64_t first = table_hash_u64((uint64_t)lease, 0) >> 20;
    struct owner *free_place = NULL;
    for (uint32_t i = 0; i < PROBES_MAX; i++) {
        struct owner *p = &o->places[(first + i) % LOAD_OWNERS];
        if (p->lease == lease) {
            return p;
        }
        free_place = free_place || p->lease ? free_place : p;
    }
    return free_place ? free_place
                      : &o->places[(first + o->next_victim++ % PROBES_MAX) %
                                   LOAD_OWNERS];
}

void load_own(struct load *l, int64_t lease, struct slice client)
{
    struct load_owners **o = load_owners_of(l);
    *o = *o ? *o : mem_zalloc(sizeof **o);
    struct owner *p = load_owners_place_of(*o, lease);
    p->lease = lease;
    p->size = (uint8_t)(client.size < CLIENT_MAX ? client.size : CLIENT_MAX);
    if (p->size) {
        memcpy(p->client, client.data, p->size);
    }
}

static int load_owners_by_client(const void *a, const void *b)
{
    const struct owner *x = *(struct owner *const *)a;
    const struct owner *y = *(struct owner *const *)b;
    int order =
        memcmp(x->client, y->client, x->size < y->size ? x->size : y->size);
    return order ? order : x->size - y->size;
}

uint32_t load_leases(struct load *l, bool (*exists)(void *ctx, int64_t lease),
                     void *ctx, struct load_owner *ret_owners)
{
    struct load_owners *o = *load_owners_of(l);
    uint32_t known = 0, count = 0;
    struct owner **list = mem_alloc(LOAD_OWNERS * sizeof(struct owner *));
    for (uint32_t i = 0; o && i < LOAD_OWNERS; i++) {
        struct owner *p = &o->places[i];
        p->lease = p->lease && exists(ctx, p->lease) ? p->lease : 0;
        if (p->lease) {
            list[known++] = p;
        }
    }
    qsort(list, known, sizeof *list, load_owners_by_client);
    for (uint32_t i = 0; i < known; i++) {
        if (i == 0 || load_owners_by_client(&list[i - 1], &list[i]) != 0) {
            ret_owners[count++] = (struct load_owner){
                .client = slice_of(list[i]->client, list[i]->size)};
        }
        ret_owners[count - 1].leases++;
    }
    free(list);
    return count;
}
