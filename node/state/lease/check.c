/* Invariants of the lessor, which hold between any two calls. */
#include <assert.h>
#include <search.h>

#include "internal.h"

struct check_walk {
    const struct lessor *lessor;
    const struct lease *lease;
    size_t count;
};

static void check_leased_key(const void *node, VISIT visit, void *ctx)
{
    struct check_walk *w = ctx;
    if (visit == postorder || visit == leaf) {
        const struct lease_key *k = *(struct lease_key *const *)node;
        struct slice key = slice_of(k->data, k->size);
        assert(k->lease == w->lease);
        assert(lease_find_key(w->lessor, key, table_hash(key)) == k);
        w->count++;
    }
}

/* The table of keys and the leases' trees have the same keys, each only once.
 */
static void check_keys(const struct lessor *l, const struct lease *lease)
{
    struct check_walk w = {.lessor = l, .lease = lease};
    twalk_r(lease->keys, check_leased_key, &w);
    assert(w.count == lease->key_count);
}

/* When primary, the lease is in the heap, at a valid position. */
static void lease_check_slot(const struct lessor *l, const struct lease *lease)
{
    if (!l->primary) {
        assert(lease->slot == LEASE_NO_SLOT);
        return;
    }
    size_t slot = (size_t)lease->slot;
    assert(slot < l->heap.count && l->heap.slots[slot] == lease);
    assert(slot == 0 || l->heap.slots[(slot - 1) / 2]->due_ms <= lease->due_ms);
}

void lease_check(const struct lessor *l)
{
    size_t lease_count = 0, key_count = 0;
    for (size_t i = 0; i < l->leases.capacity; i++) {
        const struct idmap_slot *slot = &l->leases.slots[i];
        const struct lease *lease = slot->value;
        if (slot->id) {
            assert((uint64_t)lease->id == slot->id);
            check_keys(l, lease);
            lease_check_slot(l, lease);
            lease_count++;
            key_count += lease->key_count;
        }
    }
    assert(lease_count == l->leases.count);
    assert(l->heap.count == (l->primary ? lease_count : 0));
    assert(l->keys.count == key_count);
}
