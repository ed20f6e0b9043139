/* Sets of states, by their 64-bit hashes. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#include "base/mem.h"
#include "model.h"

struct visited_slot {
    uint64_t hash; /* 0: free */
    uint64_t value;
};

enum {
    CHUNK_SLOTS = 1 << 17,
    CHUNK_SIZE = CHUNK_SLOTS * sizeof(struct visited_slot)
};

/* Both halves of the product, so that each bit of a factor affects most bits.
 */
static uint64_t visited_mix(uint64_t a, uint64_t b)
{
    __uint128_t product = (__uint128_t)(a ^ UINT64_C(0x9e3779b97f4a7c15)) *
                          (b ^ UINT64_C(0xbf58476d1ce4e5b9));
    return (uint64_t)product ^ (uint64_t)(product >> 64);
}

uint64_t visited_hash(uint64_t seed, const void *state, size_t size)
{
    uint64_t words[2], hash = seed;
    assert(size >= sizeof words);
    const char *last = (const char *)state + size - sizeof words;
    for (const char *at = state; at < last; at += sizeof words) {
        memcpy(words, at, sizeof words);
        hash = visited_mix(words[0], words[1] ^ hash);
    }
    memcpy(words, last, sizeof words);
    hash = visited_mix(words[0], words[1] ^ hash);
    return visited_mix(hash, 0) | 1;
}

void *visited_map(size_t size)
{
    void *table = mmap(NULL, size, PROT_READ | PROT_WRITE,
                       MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    mem_check(table == MAP_FAILED ? NULL : table);
    /* With small pages, nearly every lookup would miss the TLB. */
    madvise(table, size, MADV_HUGEPAGE);
    return table;
}

/* The slots are in the order of the hashes, apart from collisions. */
static uint64_t visited_find_start(const struct visited *v, uint64_t hash)
{
    return (uint64_t)((__uint128_t)hash * v->capacity >> 64);
}

static uint64_t visited_next(const struct visited *v, uint64_t at)
{
    return at + 1 < v->capacity ? at + 1 : 0;
}

/* The old table is released as the new one fills, so that the two together need
 * no more memory than the new one. */
static void visited_grow(struct visited *v)
{
    const struct visited old = *v;
    uint64_t chunks = old.capacity / CHUNK_SLOTS * 3 / 2 + 1;
    *v = (struct visited){visited_map(chunks * CHUNK_SIZE),
                          chunks * CHUNK_SLOTS, old.count};
    for (uint64_t first = 0; first < old.capacity; first += CHUNK_SLOTS) {
        struct visited_slot *chunk = &old.slots[first];
        for (uint32_t i = 0; i < CHUNK_SLOTS; i++) {
            if (chunk[i].hash == 0) {
                continue;
            }
            uint64_t at = visited_find_start(v, chunk[i].hash);
            while (v->slots[at].hash) {
                at = visited_next(v, at);
            }
            v->slots[at] = chunk[i];
        }
        munmap(chunk, CHUNK_SIZE);
    }
}

bool visited_add(struct visited *v, uint64_t hash, uint64_t rank)
{
    if (v->count * 4 >= v->capacity * 3) {
        visited_grow(v);
    }
    struct visited_slot *covered = NULL;
    uint64_t at = visited_find_start(v, hash);
    for (; v->slots[at].hash; at = visited_next(v, at)) {
        struct visited_slot *s = &v->slots[at];
        if (s->hash == hash && (rank & ~s->value) == 0) {
            return false;
        }
        if (s->hash == hash && (s->value & ~rank) == 0) {
            covered = s;
        }
    }
    v->count += covered == NULL;
    *(covered ? covered : &v->slots[at]) = (struct visited_slot){hash, rank};
    return true;
}

/* Uses the table as a map. The value of a new hash is 0. */
static uint64_t *visited_find(struct visited *v, uint64_t hash)
{
    if (v->count * 4 >= v->capacity * 3) {
        visited_grow(v);
    }
    uint64_t at = visited_find_start(v, hash);
    while (v->slots[at].hash && v->slots[at].hash != hash) {
        at = visited_next(v, at);
    }
    if (v->slots[at].hash == 0) {
        v->slots[at].hash = hash;
        v->count++;
    }
    return &v->slots[at].value;
}

void visited_prefetch(const struct visited *v, uint64_t hash)
{
    if (v->capacity) {
        __builtin_prefetch(&v->slots[visited_find_start(v, hash)]);
    }
}

void visited_clear(struct visited *v)
{
    if (v->capacity) {
        munmap(v->slots, v->capacity * sizeof *v->slots);
    }
    *v = (struct visited){0};
}

/* ---- the graph ---- */

/* Makes room for one more element. The capacity is a power of two. */
static void *graph_extend(void *array, uint32_t count, size_t element_size)
{
    assert(count < UINT32_MAX);
    return count & (count - 1)
               ? array
               : mem_check(realloc(array, (count ? 2 * (size_t)count : 1) *
                                              element_size));
}

uint32_t graph_find(struct graph *g, uint64_t hash)
{
    uint64_t *number = visited_find(&g->numbers, hash);
    if (*number == 0) {
        g->nodes = graph_extend(g->nodes, g->node_count, sizeof *g->nodes);
        g->nodes[g->node_count++] = (struct node){0};
        *number = g->node_count;
    }
    return (uint32_t)*number - 1;
}

void graph_add_edge(struct graph *g, uint32_t from, struct step step,
                    uint32_t to)
{
    if (g->nodes[from].edge_count++ == 0) {
        g->nodes[from].first_edge = g->edge_count;
    }
    g->edges = graph_extend(g->edges, g->edge_count, sizeof *g->edges);
    g->edges[g->edge_count++] = (struct edge){step, to};
}

/* Nodes with close numbers tend to have the same marks, so 64 of them share a
 * slot. */
bool graph_mark(struct graph *g, uint32_t node, uint64_t mark)
{
    uint64_t bit = UINT64_C(1) << node % 64;
    uint64_t *bits = visited_find(&g->marks, visited_mix(mark, node / 64) | 1);
    bool is_new = !(*bits & bit);
    *bits |= bit;
    return is_new;
}

void graph_clear(struct graph *g)
{
    free(g->nodes);
    free(g->edges);
    visited_clear(&g->numbers);
    visited_clear(&g->marks);
    *g = (struct graph){0};
}
