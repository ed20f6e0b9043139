/*
 * Finds the leases that committed entries will change once they are applied.
 * Another member may have acknowledged such a change already, so their renewals
 * have to wait. All other leases can be renewed while the leader waits for its
 * disk, and would otherwise expire.
 */
#include "internal.h"

static void api_unapplied_add(void *ctx, int64_t lease)
{
    struct api_unapplied *u = ctx;
    if (lease != 0) {
        idmap_put(&u->leases, (uint64_t)lease, u);
    }
}

void api_unapplied_forget(struct api *a)
{
    idmap_release(&a->leases->unapplied.leases);
    a->leases->unapplied = (struct api_unapplied){0};
}

/* Starting over at `restart_index` bounds the set, and searches no entry more
 * than twice. */
void api_unapplied_trim(struct api *a)
{
    if (!lease_is_primary(a->config.lessor) ||
        mvcc_applied_index(*a->mvcc) >= a->leases->unapplied.restart_index) {
        api_unapplied_forget(a);
    }
}

bool api_lease_is_settled(struct api *a, int64_t lease, uint64_t index)
{
    struct api_unapplied *u = &a->leases->unapplied;
    if (!lease_is_primary(a->config.lessor) ||
        !lease_exists(a->config.lessor, lease)) {
        return false;
    }
    api_unapplied_trim(a);
    if (u->restart_index == 0) {
        u->searched_index = mvcc_applied_index(*a->mvcc);
        u->restart_index = index;
    }
    for (; u->searched_index < index; u->searched_index++) {
        const struct raft_entry *e =
            replica_entry_at(a->config.replica, u->searched_index + 1);
        if (e == NULL) {
            return false;
        }
        if (e->type == RAFT_ENTRY_NORMAL && e->data) {
            apply_each_lease(bytes_slice(e->data), api_unapplied_add, u);
        }
    }
    return idmap_get(&u->leases, (uint64_t)lease) == NULL;
}
