/* A set of states, by their 64-bit hashes and their ranks. */
#include <assert.h>
#include <string.h>
#include <sys/mman.h>

#include "base/mem.h"
#include "model.h"

struct visited_slot {
    uint64_t hash; /* 0: free */
    uint64_t rank;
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

static bool visited_insert(struct visited *v, uint64_t hash, uint64_t rank)
{
    struct visited_slot *covered = NULL;
    uint64_t at = visited_find_start(v, hash);
    for (; v->slots[at].hash; at = at + 1 < v->capacity ? at + 1 : 0) {
        struct visited_slot *s = &v->slots[at];
        if (s->hash == hash && (rank & ~s->rank) == 0) {
            return false;
        }
        if (s->hash == hash && (s->rank & ~rank) == 0) {
            covered = s;
        }
    }
    v->count += covered == NULL;
    *(covered ? covered : &v->slots[at]) = (struct visited_slot){hash, rank};
    return true;
}

/* The old table is released as the new one fills, so that the two together need
 * no more memory than the new one. */
static void visited_grow(struct visited *v)
{
    const struct visited old = *v;
    uint64_t chunks = old.capacity / CHUNK_SLOTS * 3 / 2 + 1;
    *v = (struct visited){visited_map(chunks * CHUNK_SIZE),
                          chunks * CHUNK_SLOTS};
    for (uint64_t first = 0; first < old.capacity; first += CHUNK_SLOTS) {
        struct visited_slot *chunk = &old.slots[first];
        for (uint32_t i = 0; i < CHUNK_SLOTS; i++) {
            if (chunk[i].hash) {
                visited_insert(v, chunk[i].hash, chunk[i].rank);
            }
        }
        munmap(chunk, CHUNK_SIZE);
    }
}

bool visited_add(struct visited *v, uint64_t hash, uint64_t rank)
{
    if (v->count * 4 >= v->capacity * 3) {
        visited_grow(v);
    }
    return visited_insert(v, hash, rank);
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
