/* Invariants of the lessor, which hold between any two calls. */
#include <assert.h>
#include <stdlib.h>

#include "internal.h"

/* The table of keys and the leases' trees have the same keys, each only once.
 */
static void check_keys(const struct lessor *l, const struct lease *lease)
{
    struct slice *keys;
    size_t count;
    lease_keys(l, lease->id, &keys, &count);
    for (size_t i = 0; i < count; i++) {
        const struct lease_key *k =
            lease_find_key(l, keys[i], table_hash(keys[i]));
        assert(k && k->data == keys[i].data && k->lease == lease);
    }
    free(keys);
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
