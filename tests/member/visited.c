/* A set of states, by their 64-bit hashes. */
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "base/rng.h"
#include "model.h"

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
    v->capacity = old_capacity ? 2 * old_capacity : 1024;
    v->slots = mem_zalloc(v->capacity * sizeof *old);
    for (uint64_t i = 0; i < old_capacity; i++) {
        if (old[i]) {
            visited_insert(v, old[i]);
        }
    }
    free(old);
}

bool visited_add(struct visited *v, const void *state, size_t size)
{
    struct rng mixer = {0};
    for (size_t at = 0; at < size; at += 8) {
        uint64_t word = 0;
        if (size - at >= 8) {
            memcpy(&word, (const char *)state + at, 8);
        } else {
            memcpy(&word, (const char *)state + at, size - at);
        }
        mixer.state = rng_next(&mixer) ^ word;
    }
    if (v->count * 2 >= v->capacity) {
        visited_grow(v);
    }
    bool is_new = visited_insert(v, rng_next(&mixer) | UINT64_C(1) << 63);
    v->count += is_new;
    return is_new;
}
