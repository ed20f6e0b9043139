/* Checks the quota before a request is proposed. A request that does not fit
 * raises the NOSPACE alarm through the log, for all members. */
#include "internal.h"

static void alarm_done(struct replica_proposal *p, int err)
{
    container_of(p, struct api, nospace)->nospace_busy = false;
}

static void raise_alarm(struct api *a)
{
    uint8_t message[API_ALARM_SIZE_MAX];
    uint64_t self = a->config.member_id;
    if (a->nospace_busy ||
        api_alarm_is_raised(a, self, PB__ALARM_TYPE__NOSPACE)) {
        return;
    }
    a->nospace_busy = true;
    if (api_propose_own(
            a, &a->nospace, ENTRY_ALARM,
            api_alarm_encode(self, PB__ALARM_TYPE__NOSPACE, message),
            alarm_done)) {
        a->nospace_busy = false;
    }
}

/* etcd counts the whole file. With quotas of prefixes, free pages do not count
 * up to half of the file: tenants can neither foresee nor remove them. */
uint64_t api_store_bytes(const struct api *a)
{
    struct kvdb_stats stats;
    kvdb_get_stats(*a->db, &stats);
    uint64_t free_bytes = stats.file_bytes - stats.used_bytes;
    bool may_double = stats.map_bytes / 3 >= a->config.quota_bytes;
    uint64_t most =
        a->tenants.book->count && may_double ? stats.filled_bytes / 2 : 0;
    return stats.filled_bytes - (free_bytes < most ? free_bytes : most) +
           mvcc_delta_bytes(*a->mvcc);
}

uint64_t api_measure_store(struct api *a)
{
    uint64_t bytes = api_store_bytes(a);
    apply_set_store_bytes(a->config.apply, bytes);
    return bytes;
}

void api_quota_tick(struct api *a)
{
    api_measure_store(a);
    if (a->has_exceeded_quota) {
        a->has_exceeded_quota = false;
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
