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
        list_each(it, safe, &a->tenants->all)
        {
            struct api_tenant *t = container_of(it, struct api_tenant, in_all);
            t->writes.load.lag_work = t->writes.load.lag_bytes = 0;
            a->writes->has_flushed |= !list_empty(&t->writes.held);
        }
        api_write_wake(a);
    }
    *lag = value;
}

void api_lag_set_own(struct api *a, bool lags)
{
    api_lag_change(a, &a->writes->gate.own_flush_lag,
                   lags ? mvcc_durable_index(*a->mvcc) + 1 : 0);
}

uint64_t api_flush_lag(const struct api *a)
{
    return a->writes->gate.own_flush_lag;
}

void api_set_peer_flush_lag(struct api *a, uint64_t lag)
{
    api_lag_change(a, &a->writes->gate.peer_flush_lag, lag);
}
