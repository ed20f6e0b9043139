/*
 * A committed entry cannot be rejected, so the memory that it needs must be
 * available before it is proposed, and must not be taken by responses when it
 * is applied.
 */
#include "internal.h"

enum memory_verdict api_memory_request(struct api *a, uint64_t bytes)
{
    return memory_request(a->config.budget, bytes,
                          (int64_t)mvcc_flushing_bytes(*a->mvcc));
}

uint64_t api_entry_memory_max(const struct api *a)
{
    const struct memory_budget *budget = a->config.budget;
    if (budget == NULL || budget->measure == NULL) {
        return 0;
    }
    /* Asking for most of the memory makes a large process return what it has
     * freed. */
    int64_t bytes = budget->measure(ADMIT_ENTRY_MEASURE_UNITS * budget->unit) +
                    memory_unread(budget) + budget->bytes[MEMORY_READS] +
                    (int64_t)mvcc_flushing_bytes(*a->mvcc);
    /* Watches and connections leave a unit, including the reserve. */
    return (uint64_t)(bytes > budget->unit ? bytes : budget->unit);
}

enum memory_verdict api_memory_ask_peers(const struct api *a, uint64_t bytes,
                                         uint64_t *refresh)
{
    const struct api_callbacks *c = &a->config.callbacks;
    /* A member of the same size always has room for a unit. */
    if (c->peer_entry_memory == NULL ||
        (bytes <= a->config.memory_bytes / ADMIT_MEMORY_UNITS &&
         bytes <= c->peer_entry_memory(c->ctx, NULL))) {
        return MEMORY_FITS;
    }
    uint64_t most = c->peer_entry_memory(c->ctx, refresh);
    return most == 0       ? MEMORY_WAIT
           : bytes <= most ? MEMORY_FITS
                           : MEMORY_TOO_LARGE;
}

void api_memory_promise(struct api *a, int64_t bytes)
{
    struct api_writes *all = a->writes;
    all->memory += (uint64_t)bytes;
    if (a->config.budget) {
        /* The next entry may be one of this member's writes. */
        a->config.budget->promised =
            (int64_t)(all->memory > all->next.memory ? all->memory
                                                     : all->next.memory);
    }
}

/* All members hold all leases, also after a restart, so this counts their size
 * instead of measuring what is free here. An expiry needs memory too. */
int api_memory_check_leases(const struct api *a)
{
    const struct lessor *l = a->config.lessor;
    uint64_t memory = a->config.memory_bytes;
    uint64_t write_path = memory / ADMIT_LEASE_WRITE_PATH_DIVISOR;
    uint64_t limit = memory - memory / ADMIT_LEASE_REQUESTS_DIVISOR -
                     (write_path < ADMIT_LEASE_WRITE_PATH_BYTES
                          ? write_path
                          : ADMIT_LEASE_WRITE_PATH_BYTES);
    uint64_t bytes = lease_memory_bytes(l) +
                     apply_revocation_memory(a->config.apply, lease_largest(l));
    return memory && bytes > limit ? API_LEASES_TOO_LARGE : 0;
}

static uint64_t api_memory_of_next_entry(struct api *a)
{
    uint64_t index = mvcc_applied_index(*a->mvcc) + 1;
    if (index == a->writes->next.index) {
        return a->writes->next.memory;
    }
    const struct raft_entry *e = replica_entry_at(a->config.replica, index);
    if (e == NULL || e->type != RAFT_ENTRY_NORMAL) {
        return 0;
    }
    a->writes->next.index = index;
    return apply_entry_memory(a->config.apply, bytes_slice(e->data));
}

/* Another member has admitted the entry, or a lease has expired, without regard
 * to the responses here. If the promise exceeds the free memory, the
 * connections that hold them are closed within about a second. The entry also
 * waits for the flush of earlier ones, which were admitted against the same
 * free memory. */
bool api_can_apply(struct api *a)
{
    const struct memory_budget *budget = a->config.budget;
    if (budget == NULL || budget->unit == 0 || *a->mvcc == NULL) {
        return true;
    }
    bool must_flush =
        budget->measure && mvcc_delta_bytes(*a->mvcc) > (uint64_t)budget->unit;
    bool is_at_risk = must_flush || memory_unread(budget) > budget->unit;
    if (!is_at_risk && a->writes->next.index == 0) {
        return true;
    }
    a->writes->next.memory = is_at_risk ? api_memory_of_next_entry(a) : 0;
    a->writes->next.index = is_at_risk ? a->writes->next.index : 0;
    api_memory_promise(a, 0);
    return a->writes->next.memory <= ADMIT_UNCHECKED_BYTES ||
           (memory_pressure(budget) != PRESSURE_HARD &&
            (!must_flush ||
             memory_reclaim(budget, budget->unit) >= budget->unit));
}
