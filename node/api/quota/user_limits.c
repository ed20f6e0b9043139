/* The limits on the number of a tenant's leases and watches. */
#include "internal.h"

/* ---- leases ---- */

int api_tenant_check_lease(struct api *a, const struct grpc_call *call,
                           struct auth_caller *caller)
{
    bool is_user = auth_is_on(a->auth);
    struct slice user = is_user ? caller->user : grpc_call_address(call);
    const struct limit_user *u = limits_of_user(a->limits, user);
    const struct api_tenant *t = api_tenant_find(a, user, is_user);
    if (u == NULL || (is_user && auth_check_admin(a->auth, caller) == 0)) {
        return 0;
    }
    int64_t limit = api_tenant_limits(a, user, is_user).leases;
    if (limit) {
        caller->user = user;
    }
    int64_t count = u->lease_count + (t ? t->writes.lease_count : 0);
    return limit && count >= limit
               ? api_tenant_refuse(a, API_LIMIT_LEASES, user, limit)
               : api_footprint_check_leases(a, user, count);
}

/* ---- watches ---- */

static void api_tenant_set_watches(struct api_stream *s, int64_t count)
{
    s->counted.tenant->watch_count += count - s->counted.watch_count;
    s->counted.watch_count = count;
}

void api_tenant_count_watches(struct api_stream *s)
{
    struct watch_stream_stats stats;
    uint64_t looks = 0;
    if (s->counted.tenant) {
        watch_stream_get_stats(s->state, &looks, &stats);
        api_tenant_set_watches(s, (int64_t)stats.watcher_count);
    }
}

void api_tenant_cancel_watch(struct api_stream *s)
{
    if (s->counted.tenant) {
        api_tenant_set_watches(s, s->counted.watch_count - 1);
    }
}

int api_tenant_check_watch(struct api_stream *s)
{
    struct api *a = s->api;
    if (s->counted.tenant == NULL) {
        s->counted.tenant = api_tenant_of(a, s->call);
        if (s->counted.tenant == NULL) {
            return API_OVER_LIMIT;
        }
        s->counted.tenant->stream_count++;
    }
    const struct api_tenant *t = s->counted.tenant;
    int64_t limit = api_tenant_limits(a, t->name, t->is_user).watches;
    return limit && t->watch_count >= limit
               ? api_tenant_refuse(a, API_LIMIT_WATCHES, t->name, limit)
               : 0;
}

void api_tenant_end_watches(struct api_stream *s)
{
    if (s->counted.tenant) {
        api_tenant_set_watches(s, 0);
        s->counted.tenant->stream_count--;
        s->counted.tenant = NULL;
    }
}
