#include "copy_leases.h"

#include <unistd.h>

enum { RETRY_US = 250000 };

/* True: the call has to be made again. */
static bool copy_leases_must_retry(struct copy_leases *l, struct cofre *c,
                                   int code)
{
    if (code == COFRE_UNAVAILABLE || code == COFRE_DEADLINE_EXCEEDED) {
        usleep(RETRY_US);
        return true;
    }
    if (code != COFRE_OK) {
        cli_exit(CLI_EXIT_ERROR, "%s", cli_error_text(c, &l->x->flags.arena));
    }
    return false;
}

/* 0: the lease does not exist. */
static int64_t copy_leases_granted_ttl(struct copy_leases *l, struct cofre *c,
                                       int64_t id)
{
    int64_t left_s = -1, granted_s = 0;
    while (copy_leases_must_retry(
        l, c, cofre_lease_time_to_live(c, id, &left_s, &granted_s))) {
    }
    return left_s < 0 ? 0 : granted_s;
}

/* A lease keeps its id, so that its client can renew it after a move. False:
 * the destination has a lease with this id. */
static bool copy_leases_grant(struct copy_leases *l, struct copy_lease *lease)
{
    int code;
    do {
        code =
            cofre_lease_grant(l->to, lease->ttl_s, lease->id, &lease->id, NULL);
    } while (code != COFRE_FAILED_PRECONDITION &&
             copy_leases_must_retry(l, l->to, code));
    return code == COFRE_OK;
}

/* An existing lease with the same id and TTL is taken for that of an earlier
 * copy, or for the source's own one. */
int64_t copy_leases_use(struct copy_leases *l, int64_t source_id)
{
    struct copy_lease *lease = idmap_get(&l->by_source, (uint64_t)source_id);
    if (lease == NULL) {
        lease = arena_zalloc(&l->x->flags.arena, sizeof *lease);
        idmap_put(&l->by_source, (uint64_t)source_id, lease);
        lease->ttl_s = copy_leases_granted_ttl(l, l->x->client, source_id);
        lease->id = lease->ttl_s ? source_id : 0;
        if (lease->id && !copy_leases_grant(l, lease) &&
            copy_leases_granted_ttl(l, l->to, source_id) != lease->ttl_s) {
            lease->id = 0;
            if (!copy_leases_grant(l, lease)) {
                cli_exit(CLI_EXIT_ERROR, "%s", cofre_error_text(l->to));
            }
        }
    }
    if (lease->id && !lease->is_in_batch) {
        lease->is_in_batch = true;
        lease->next_in_batch = l->batch;
        l->batch = lease;
    }
    return lease->id;
}

bool copy_leases_revive(struct copy_leases *l)
{
    bool has_revived = false;
    for (struct copy_lease *it = l->batch; it; it = it->next_in_batch) {
        has_revived |= copy_leases_grant(l, it);
    }
    return has_revived;
}

void copy_leases_end_batch(struct copy_leases *l)
{
    for (; l->batch; l->batch = l->batch->next_in_batch) {
        l->batch->is_in_batch = false;
    }
}
