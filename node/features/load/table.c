/* The table of the heaviest names: hash chains and a min-heap, see
 * internal.h. */
#include <stdlib.h>

#include "base/mem.h"
#include "base/table.h"
#include "internal.h"

void load_table_init(struct load_table *t, uint32_t capacity)
{
    *t = (struct load_table){
        .capacity = capacity,
        .slots = mem_alloc(capacity * sizeof *t->slots),
        .heap = mem_alloc(capacity * sizeof *t->heap),
        .chains = mem_alloc(2 * capacity * sizeof *t->chains),
    };
    load_table_clear(t);
}

void load_table_release(struct load_table *t)
{
    free(t->slots);
    free(t->heap);
    free(t->chains);
}

void load_table_clear(struct load_table *t)
{
    t->count = 0;
    memset(t->chains, 0xff, 2 * t->capacity * sizeof *t->chains);
}

void load_sums_add(struct load_sums *to, const struct load_sums *sums)
{
    to->requests += sums->requests;
    to->events += sums->events;
    to->bytes_in += sums->bytes_in;
    to->bytes_out += sums->bytes_out;
    to->busy_ns += sums->busy_ns;
}

/* ---- names ---- */

uint64_t load_name_hash(struct slice name)
{
    return table_hash(name);
}

static uint16_t *load_table_chain(const struct load_table *t, uint64_t hash)
{
    return &t->chains[(hash >> 32) % (2 * t->capacity)];
}

static size_t kept_size(size_t size)
{
    return size < LOAD_TEXT_MAX ? size : LOAD_TEXT_MAX;
}

static bool load_table_is_name(const struct load_slot *s, struct slice name,
                               uint64_t hash)
{
    return s->hash == hash && s->size == name.size &&
           (name.size == 0 ||
            memcmp(s->text, name.data, kept_size(name.size)) == 0);
}

const struct load_slot *load_table_find(const struct load_table *t,
                                        struct slice name, uint64_t hash)
{
    uint16_t i = *load_table_chain(t, hash);
    while (i != LOAD_NONE && !load_table_is_name(&t->slots[i], name, hash)) {
        i = t->slots[i].next;
    }
    return i == LOAD_NONE ? NULL : &t->slots[i];
}

static void load_table_unlink_slot(struct load_table *t, uint16_t slot)
{
    uint16_t *at = load_table_chain(t, t->slots[slot].hash);
    while (*at != slot) {
        at = &t->slots[*at].next;
    }
    *at = t->slots[slot].next;
}

static void load_table_init_slot(struct load_table *t, uint16_t slot,
                                 struct slice name, uint64_t hash,
                                 uint64_t missed)
{
    struct load_slot *s = &t->slots[slot];
    uint16_t *chain = load_table_chain(t, hash);
    s->hash = hash;
    s->next = *chain;
    s->size = (uint32_t)name.size;
    s->sums = (struct load_sums){0};
    s->samples = 0;
    s->missed = missed;
    if (name.size) {
        memcpy(s->text, name.data, kept_size(name.size));
    }
    *chain = slot;
}

/* ---- the heap ---- */

static void load_table_put(struct load_table *t, uint32_t at,
                           struct load_place p)
{
    t->heap[at] = p;
    t->slots[p.slot].place = (uint16_t)at;
}

/* Restores the heap after the weight of this entry has increased. */
static void load_heap_sift_down(struct load_table *t, uint32_t at)
{
    struct load_place p = t->heap[at];
    for (uint32_t child; (child = 2 * at + 1) < t->count; at = child) {
        child += child + 1 < t->count &&
                 t->heap[child + 1].weight < t->heap[child].weight;
        if (t->heap[child].weight >= p.weight) {
            break;
        }
        load_table_put(t, at, t->heap[child]);
    }
    load_table_put(t, at, p);
}

static void load_heap_sift_up(struct load_table *t, uint32_t at)
{
    struct load_place p = t->heap[at];
    while (at && t->heap[(at - 1) / 2].weight > p.weight) {
        load_table_put(t, at, t->heap[(at - 1) / 2]);
        at = (at - 1) / 2;
    }
    load_table_put(t, at, p);
}

uint64_t load_table_least(const struct load_table *t)
{
    return t->count == t->capacity ? t->heap[0].weight : 0;
}

static uint16_t load_table_new_slot(struct load_table *t, struct slice name,
                                    uint64_t hash)
{
    if (t->count == t->capacity) {
        uint16_t lightest = t->heap[0].slot;
        load_table_unlink_slot(t, lightest);
        load_table_init_slot(t, lightest, name, hash, t->heap[0].weight);
        return lightest;
    }
    uint16_t fresh = (uint16_t)t->count++;
    load_table_init_slot(t, fresh, name, hash, 0);
    t->heap[fresh] = (struct load_place){.slot = fresh};
    load_heap_sift_up(t, fresh);
    return fresh;
}

void load_table_add(struct load_table *t, struct slice name, uint64_t weight,
                    const struct load_sums *sums, bool is_sample)
{
    uint64_t hash = load_name_hash(name);
    const struct load_slot *found = load_table_find(t, name, hash);
    struct load_slot *s = &t->slots[found ? (uint16_t)(found - t->slots)
                                          : load_table_new_slot(t, name, hash)];
    load_sums_add(&s->sums, sums);
    s->samples += is_sample;
    t->heap[s->place].weight += weight;
    load_heap_sift_down(t, s->place);
}
