/* A set of states, by their 64-bit hashes. */
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#include "base/mem.h"
#include "model.h"

enum { HUGE_PAGE_SIZE = 2 << 20 };

static bool visited_insert(struct visited *v, uint64_t hash)
{
    uint64_t at = hash & (v->capacity - 1);
    while (v->slots[at] && v->slots[at] != hash) {
        at = (at + 1) & (v->capacity - 1);
    }
    bool is_new = v->slots[at] == 0;
    v->slots[at] = hash;
    return is_new;
}

static void visited_grow(struct visited *v)
{
    uint64_t *old = v->slots, old_capacity = v->capacity;
    v->capacity =
        old_capacity ? 2 * old_capacity : HUGE_PAGE_SIZE / sizeof *old;
    /* With small pages, nearly every lookup would miss the TLB. */
    size_t size = v->capacity * sizeof *old;
    v->slots = mem_check(aligned_alloc(HUGE_PAGE_SIZE, size));
    madvise(v->slots, size, MADV_HUGEPAGE);
    memset(v->slots, 0, size);
    for (uint64_t i = 0; i < old_capacity; i++) {
        if (old[i]) {
            visited_insert(v, old[i]);
        }
    }
    free(old);
}

/* Both halves of the product, so that every bit of a factor affects most bits.
 */
static uint64_t visited_mix(uint64_t a, uint64_t b)
{
    __uint128_t product = (__uint128_t)(a ^ UINT64_C(0x9e3779b97f4a7c15)) *
                          (b ^ UINT64_C(0xbf58476d1ce4e5b9));
    return (uint64_t)product ^ (uint64_t)(product >> 64);
}

uint64_t visited_hash(const void *state, size_t size)
{
    const char *at = state;
    uint64_t words[2], hash = size;
    for (; size >= sizeof words; size -= sizeof words, at += sizeof words) {
        memcpy(words, at, sizeof words);
        hash = visited_mix(words[0], words[1] ^ hash);
    }
    if (size) {
        memset(words, 0, sizeof words);
        memcpy(words, at, size);
        hash = visited_mix(words[0], words[1] ^ hash);
    }
    return visited_mix(hash, 0) | UINT64_C(1) << 63;
}

void visited_prefetch(const struct visited *v, uint64_t hash)
{
    if (v->capacity) {
        __builtin_prefetch(&v->slots[hash & (v->capacity - 1)]);
    }
}

bool visited_add_hash(struct visited *v, uint64_t hash)
{
    if (v->count * 4 >= v->capacity * 3) {
        visited_grow(v);
    }
    bool is_new = visited_insert(v, hash);
    v->count += is_new;
    return is_new;
}

bool visited_add(struct visited *v, const void *state, size_t size)
{
    return visited_add_hash(v, visited_hash(state, size));
}
