/*
 * Checks the store's quota before a request is proposed. As in etcd, it counts
 * the whole file, but never less than the uncompressed records, and a request
 * that does not fit raises the NOSPACE alarm through the log, for all members.
 *
 * A member whose quota is smaller than that of the others only rejects its own
 * clients' requests, since the cluster is not full.
 *
 * The whole file and the alarm would let one tenant stop all others until an
 * operator steps in. So while any prefix has a quota, free pages do not count,
 * and the request only fails. Long reads then must not keep many of those pages
 * from being reused.
 */
#include "base/bug.h"
#include "internal.h"

enum { GROWING_MS = 60000 }; /* the file counts as growing for so long */

static bool api_quota_has_tenants(const struct api *a)
{
    return a->book->count > 0;
}

static void alarm_done(struct replica_proposal *p, int err)
{
    container_of(p, struct api_quotas, nospace)->nospace_busy = false;
}

static void raise_alarm(struct api *a)
{
    uint8_t message[API_ALARM_SIZE_MAX];
    uint64_t self = a->config.member_id;
    if (a->quotas->nospace_busy || api_quota_has_tenants(a) ||
        api_alarm_is_raised(a, self, PB__ALARM_TYPE__NOSPACE)) {
        return;
    }
    const struct api_callbacks *callbacks = &a->config.callbacks;
    int err =
        callbacks->check_quota ? callbacks->check_quota(callbacks->ctx) : 0;
    if (err && !HAS_BUG(MEMBER_QUOTA_SHARED)) {
        a->calls->has_exceeded_quota = err == ERR_AGAIN; /* at the next tick */
        return;
    }
    a->quotas->nospace_busy = true;
    if (api_propose_own(
            a, &a->quotas->nospace, ENTRY_ALARM,
            api_alarm_encode(self, PB__ALARM_TYPE__NOSPACE, message),
            alarm_done)) {
        a->quotas->nospace_busy = false;
    }
}

/* A file that grows although half of it is free cannot reuse its pages, because
 * a snapshot still reads them. */
uint64_t api_store_bytes(const struct api *a)
{
    struct kvdb_stats stats;
    kvdb_get_stats(*a->db, &stats);
    uint64_t free_bytes = stats.filled_free_bytes;
    uint64_t most = api_now_ms(a) < a->quotas->growing_until_ms
                        ? stats.filled_bytes / 2
                        : stats.filled_bytes;
    if (!api_quota_has_tenants(a) ||
        stats.file_bytes > stats.map_bytes / 4 * 3) {
        most = 0;
    }
    return stats.filled_bytes - (free_bytes < most ? free_bytes : most) +
           mvcc_delta_plain_bytes(*a->mvcc);
}

uint64_t api_measure_store(struct api *a)
{
    uint64_t bytes = api_store_bytes(a);
    apply_set_store_bytes(a->config.apply, bytes);
    return bytes;
}

void api_quota_tick(struct api *a)
{
    struct kvdb_stats stats;
    kvdb_get_stats(*a->db, &stats);
    if (a->quotas->file_bytes && stats.file_bytes > a->quotas->file_bytes) {
        a->quotas->growing_until_ms = api_now_ms(a) + GROWING_MS;
    }
    a->quotas->file_bytes = stats.file_bytes;
    if (a->config.budget) {
        atomic_store(&a->config.budget->views_expire,
                     api_quota_has_tenants(a) && a->config.quota_bytes &&
                         stats.file_bytes - stats.used_bytes >
                             a->config.quota_bytes / 4);
    }
    api_measure_store(a);
    if (a->calls->has_exceeded_quota) {
        a->calls->has_exceeded_quota = false;
        raise_alarm(a);
    }
}

int api_check_quota(struct api *a, uint64_t cost)
{
    if (a->config.quota_bytes == 0 || cost == 0 ||
        api_measure_store(a) + cost < a->config.quota_bytes) {
        return 0;
    }
    raise_alarm(a);
    return API_NO_SPACE;
}

void api_quota_stop(struct api *a)
{
    api_compactor_release(&a->quotas->compactor);
    if (a->quotas->nospace_busy) {
        replica_propose_cancel(a->config.replica, &a->quotas->nospace);
    }
}
