/*
 * Limits what each tenant may write while a disk cannot keep up: that of this
 * member, or of another member that the cluster depends on.
 *
 * Applied writes stay in memory until the store flushes them, and a leader
 * cannot stop applying. So while a flush lags, each tenant may write only a
 * little until that flush ends.
 */
#include "internal.h"

/* A lag that ends or changes means that a flush has ended, so each tenant may
 * write a little more. */
static void api_lag_change(struct api *a, uint64_t *lag, uint64_t value)
{
    if (*lag && *lag != value) {
        list_each(it, safe, &a->tenants.all)
        {
            struct api_tenant *t = container_of(it, struct api_tenant, in_all);
            t->writes.lag_work = t->writes.lag_bytes = 0;
            api_write_requeue(a, t);
        }
        api_write_wake(a);
    }
    *lag = value;
}

void api_lag_set_own(struct api *a, bool lags)
{
    api_lag_change(a, &a->writes.own_flush_lag,
                   lags ? mvcc_durable_index(*a->mvcc) + 1 : 0);
}

uint64_t api_flush_lag(const struct api *a)
{
    return a->writes.own_flush_lag;
}

void api_set_peer_flush_lag(struct api *a, uint64_t lag)
{
    api_lag_change(a, &a->writes.peer_flush_lag, lag);
}

bool api_lag_exists(const struct api *a)
{
    return a->writes.own_flush_lag || a->writes.peer_flush_lag;
}

bool api_lag_allows_work(const struct api *a, const struct api_tenant *t,
                         uint64_t work)
{
    return !api_lag_exists(a) ||
           t->writes.lag_work + work <= api_write_light_work(a);
}

void api_lag_count_work(const struct api *a, struct api_tenant *t,
                        uint64_t work)
{
    t->writes.lag_work += api_lag_exists(a) ? work : 0;
}

/* Entries that store nothing, such as denied writes, also fill the log. Writes
 * that wait for the flush stay below half of this limit, because their work is
 * at least four times their size. */
bool api_lag_admits_entry(struct api_call *c, size_t bytes)
{
    const struct api *a = c->api;
    if (a->writes.peer_flush_lag == 0) {
        return true;
    }
    uint64_t *sum = &api_charged_tenant(c->call)->writes.lag_bytes;
    uint64_t after = *sum + bytes + sizeof(struct raft_entry);
    /* The lagging member has to keep the entries in its memory. */
    uint64_t limit = api_is_strict(a) ? api_write_light_work(a) / 2
                                      : a->config.write_work_max / 4;
    if (after > limit) {
        return false;
    }
    *sum = after;
    return true;
}
