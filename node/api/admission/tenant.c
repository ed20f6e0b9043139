/* The tenants that this member serves, their limits, and their connections. */
#include <stdlib.h>

#include "base/log.h"
#include "base/text.h"
#include "internal.h"

/* ---- the table ---- */

static void api_tenant_unref(struct api_tenant *t)
{
    if (atomic_fetch_sub(&t->refs, 1) == 1) {
        free(t);
    }
}

bool api_is_strict(const struct api *a)
{
    return memory_is_strict(a->config.budget);
}

void api_tenants_follow_limits(struct api *a)
{
    struct memory_budget *budget = a->config.budget;
    bool has_limits = a->config.has_write_limit || limits_exist(a->limits);
    if (budget && budget->has_limits != has_limits) {
        budget->has_limits = has_limits;
    }
}

/* A cluster without limits may have one user who needs all memory. */
static int64_t api_tenant_default(const struct api *a, int64_t count,
                                  uint64_t memory_each)
{
    int64_t affordable = (int64_t)(a->config.memory_bytes / memory_each);
    return !limits_exist(a->limits)           ? 0
           : affordable && affordable < count ? affordable
                                              : count;
}

struct limit_numbers api_tenant_limits(const struct api *a, struct slice name,
                                       bool is_user)
{
    const struct auth_caller caller = {.user = name};
    const struct limit_user *u = limits_of_user(a->limits, name);
    struct limit_numbers n = u ? u->numbers : (struct limit_numbers){0};
    if (is_user && auth_check_admin(a->auth, &caller) == 0) {
        return (struct limit_numbers){0};
    }
    if (is_user) {
        n.watches = n.watches ? n.watches
                              : api_tenant_default(a, LIMIT_WATCHES_DEFAULT,
                                                   ADMIT_PER_WATCH_BYTES);
        n.leases = n.leases ? n.leases
                            : api_tenant_default(a, LIMIT_LEASES_DEFAULT,
                                                 ADMIT_PER_LEASE_BYTES);
        n.connections = n.connections
                            ? n.connections
                            : api_tenant_default(a, LIMIT_CONNECTIONS_DEFAULT,
                                                 ADMIT_PER_CONNECTION_BYTES);
    }
    n.watches = n.watches == QUOTA_NONE ? 0 : n.watches;
    n.leases = n.leases == QUOTA_NONE ? 0 : n.leases;
    n.connections = n.connections == QUOTA_NONE ? 0 : n.connections;
    return n;
}

struct api_tenant *api_tenant_find(const struct api *a, struct slice name,
                                   bool is_user)
{
    for (struct table_link *l =
             table_find(&a->tenants->by_name, table_hash(name));
         l; l = table_next(l)) {
        struct api_tenant *t = container_of(l, struct api_tenant, link);
        if (t->is_user == is_user && slice_eq(t->name, name)) {
            return t;
        }
    }
    return NULL;
}

struct api_tenant *api_tenant_get(struct api *a, struct slice name,
                                  bool is_user)
{
    struct api_tenant *t = api_tenant_find(a, name, is_user);
    if (t == NULL) {
        t = mem_zalloc(sizeof *t + name.size);
        proto_copy((uint8_t *)(t + 1), name);
        t->name = slice_of(t + 1, name.size);
        t->is_user = is_user;
        atomic_init(&t->refs, 1);
        list_init(&t->writes.held);
        table_add(&a->tenants->by_name, &t->link, table_hash(name));
        list_append(&a->tenants->all, &t->in_all);
    }
    return t;
}

struct api_tenant *api_tenant_of_caller(struct api *a,
                                        const struct grpc_call *call)
{
    struct auth_caller caller;
    bool is_user = api_get_caller(a, call, &caller) == 0 && caller.user.size;
    return api_tenant_get(a, is_user ? caller.user : grpc_call_address(call),
                          is_user);
}

void api_tenants_init(struct api *a)
{
    struct api_tenants *all = a->tenants;
    api_tenants_follow_limits(a);
    list_init(&all->all);
    for (uint32_t i = 0; i < a->method_count; i++) {
        struct slice path = slice_str(a->methods[i].path);
        if (slice_starts(path, slice_str(RPC_OF_Health)) ||
            slice_starts(path, slice_str(RPC_OF_Limits)) ||
            slice_eq_str(path, RPC_PATH(Auth, Authenticate))) {
            all->free_rpcs |= UINT64_C(1) << i;
        }
    }
}

void api_tenants_release(struct api *a)
{
    list_each(it, next, &a->tenants->all)
    {
        struct api_tenant *t = container_of(it, struct api_tenant, in_all);
        account_release(&t->calls, MEMORY_CALLS);
        api_tenant_unref(t);
    }
    table_release(&a->tenants->by_name);
}

static void api_tenant_find_share(void *ctx, const struct limit_user *u)
{
    *(bool *)ctx |= u->numbers.share_percent || u->numbers.share_weight;
}

static void api_tenants_check_shares(struct api *a)
{
    struct api_tenants *all = a->tenants;
    if (API_HAS_HOOK(a, get_delays) || all->has_warned_of_shares ||
        all->limits_revision == limits_revision(a->limits)) {
        return;
    }
    all->limits_revision = limits_revision(a->limits);
    limits_each_user(a->limits, api_tenant_find_share,
                     &all->has_warned_of_shares);
    if (all->has_warned_of_shares) {
        log_warn("the cluster has per-user share limits, which this build of "
                 "cofre does not enforce; all other limits are enforced",
                 LOG_STR("what-to-do", "run the default build on this member"));
    }
}

static bool api_tenant_is_idle(const struct api_tenant *t)
{
    return atomic_load(&t->refs) == 1 && t->call_count == 0 &&
           t->stream_count == 0 && t->writes.load.work == 0 &&
           list_empty(&t->writes.held) && t->writes.lease_count == 0 &&
           t->writes.load.lag_work == 0 && t->writes.load.lag_bytes == 0 &&
           t->slot_count == 0;
}

void api_tenants_tick(struct api *a, uint64_t now_ms)
{
    struct api_tenants *all = a->tenants;
    if (now_ms >= all->sweep_ms) {
        all->sweep_ms = now_ms + ADMIT_TENANT_SWEEP_MS;
        list_each(it, next, &all->all)
        {
            struct api_tenant *t = container_of(it, struct api_tenant, in_all);
            if (api_tenant_is_idle(t) &&
                !fair_queue_of(&a->scheduler->queues[QUEUE_WRITE],
                               t->link.hash)) {
                table_remove(&all->by_name, &t->link);
                list_remove(&t->in_all);
                api_tenant_unref(t);
            }
        }
    }
    api_tenants_check_shares(a);
}

/* ---- connections ---- */

/* The tenant of a connection's last call. While token and auth revision stay
 * the same, the token is not looked up again. This only chooses whose limits
 * apply; it grants no permission. */
struct api_connection {
    struct grpc_conn_state base;
    struct api_tenant *tenant;
    uint64_t auth_revision;
    uint64_t token_hash;
};

static void api_connection_release(struct grpc_conn_state *state)
{
    struct api_connection *c = container_of(state, struct api_connection, base);
    api_tenant_unref(c->tenant);
    free(c);
}

struct slice api_connection_user(const struct grpc_conn_state *state)
{
    const struct api_connection *c = (const struct api_connection *)state;
    return c && c->tenant->is_user ? c->tenant->name : slice_of(NULL, 0);
}

/* A connection that changes its user, as a proxy's does, is counted for the new
 * one without a check, because the calls of others would end with it. */
static struct api_tenant *api_tenant_identify(struct api *a,
                                              const struct grpc_call *call,
                                              struct grpc_conn_state **place,
                                              struct api_connection now)
{
    struct api_tenant *t = api_tenant_of_caller(a, call);
    bool is_user = t->is_user;
    /* A call without a user tells nothing about the next one with the same
     * token: see auth_find_certificate_user(). */
    if (place == NULL || (!is_user && auth_is_on(a->auth))) {
        return t;
    }
    struct api_connection *c = (struct api_connection *)*place;
    if (c == NULL || (c->tenant != t && !c->tenant->is_user)) {
        int64_t limit = api_tenant_limits(a, t->name, is_user).connections;
        if (limit && (int64_t)atomic_load(&t->refs) > limit) {
            api_tenant_refuse(a, API_LIMIT_CONNECTIONS, t->name, limit);
            return NULL;
        }
    }
    atomic_fetch_add(&t->refs, 1);
    if (c) {
        api_tenant_unref(c->tenant);
    } else {
        c = mem_alloc(sizeof *c);
        *place = &c->base;
    }
    *c = now;
    c->base.release = api_connection_release;
    c->tenant = t;
    grpc_call_set_conn_owner(call, t->link.hash);
    return t;
}

struct api_tenant *api_tenant_of(struct api *a, const struct grpc_call *call)
{
    struct grpc_conn_state **place = grpc_call_conn_state(call);
    const struct api_connection *c =
        place ? (const struct api_connection *)*place : NULL;
    uint64_t revision = 0, token_hash = 0;
    if (auth_is_on(a->auth)) {
        revision = auth_revision(a->auth);
        token_hash = table_hash(api_token(call));
    }
    if (c && c->auth_revision == revision && c->token_hash == token_hash) {
        return c->tenant;
    }
    return api_tenant_identify(
        a, call, place,
        (struct api_connection){.auth_revision = revision,
                                .token_hash = token_hash});
}

bool api_tenant_admit(struct api *a, struct grpc_call *call, bool is_known)
{
    bool is_free =
        a->tenants->free_rpcs >> (grpc_call_method(call) - a->methods) & 1;
    struct api_tenant *t = is_free || !is_known ? api_tenant_of_caller(a, call)
                                                : api_tenant_of(a, call);
    if (t == NULL) {
        grpc_call_close_conn(call);
    }
    if (t == NULL || api_charge_begin(call, t) != 0) {
        api_fail(call, API_OVER_LIMIT);
        return false;
    }
    return true;
}

struct api_tenant_name api_tenant_name_of(const struct grpc_call *call)
{
    const struct api_tenant *t = api_tenant_of(api_of(call), call);
    t = t ? t : api_tenant_of_caller(api_of(call), call);
    return (struct api_tenant_name){t->name, t->is_user};
}
