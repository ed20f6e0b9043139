/*
 * Calls that etcd 3.7 rejects, but that are served because the release that the
 * cluster comes from served them. Those that expose or destroy data, or that
 * can stop the cluster, are not among them. Each kind of call and its caller
 * are recorded, so that an operator can see whom finalizing would lock out.
 */
#include <stdlib.h>

#include "base/clock.h"
#include "base/log.h"
#include "internal.h"

enum { TOLERATED_MAX = 1000 };

static bool tolerated_is_open(uint32_t quirks, uint32_t rpc, int err)
{
    bool is_anonymous = err == ERR_USER_EMPTY;
    /* etcd does not look at the token of these calls. */
    bool is_any = is_anonymous || err == ERR_BAD_TOKEN ||
                  err == ERR_OLD_RIGHTS || err == ERR_DENIED;
    bool has_open_calls = quirks & QUIRK_OPEN_CALLS;
    switch (rpc) {
    case RPC_Maintenance_Status:
        return quirks & QUIRK_OPEN_STATUS && is_any;
    case RPC_Cluster_MemberList:
    case RPC_Lease_LeaseKeepAlive:
    case RPC_Lease_LeaseTimeToLive:
    case RPC_Lease_LeaseLeases:
        return has_open_calls && is_any;
    /* These methods check the keys of a lease, and changes of alarms. */
    case RPC_Lease_LeaseGrant:
    case RPC_Lease_LeaseRevoke:
    case RPC_Maintenance_Alarm:
        return has_open_calls && is_anonymous;
    /* Kubernetes compacts, and need not be root. */
    case RPC_KV_Compact:
        return has_open_calls && err == ERR_DENIED;
    default:
        return false;
    }
}

static void tolerated_copy(char *to, size_t size, struct slice text)
{
    snprintf(to, size, "%.*s", (int)text.size,
             text.size ? (const char *)text.data : "");
}

static const char *tolerated_reason(int err)
{
    return err == ERR_USER_EMPTY ? "no login"
           : err == ERR_DENIED   ? "no permission"
                                 : "invalid token";
}

static void tolerated_note(struct api *a, const struct grpc_call *call, int err)
{
    struct api_tolerated_calls *all = &a->calls->tolerated;
    struct api_identity who = api_identity_of(call);
    struct api_tolerated now = {.rpc = api_rpc_of(a, call)->name,
                                .reason = tolerated_reason(err),
                                .last_s = clock_unix_s()};
    tolerated_copy(now.user, sizeof now.user, who.user);
    tolerated_copy(now.address, sizeof now.address, who.address);
    for (size_t i = 0; i < all->count; i++) {
        struct api_tolerated *t = &all->list[i];
        if (t->rpc == now.rpc && t->reason == now.reason &&
            strcmp(t->address, now.address) == 0 &&
            strcmp(t->user, now.user) == 0) {
            t->last_s = now.last_s;
            return;
        }
    }
    if (all->count == TOLERATED_MAX) {
        all->is_incomplete = true;
        return;
    }
    all->list = mem_realloc(all->list, (all->count + 1) * sizeof *all->list);
    all->list[all->count++] = now;
    log_warn("served a call that will be rejected once the migration from etcd "
             "is finalized",
             LOG_STR("call", now.rpc), LOG_STR("reason", now.reason),
             LOG_STR("user", now.user), LOG_STR("address", now.address));
}

int api_tolerate(struct api *a, const struct grpc_call *call, int err)
{
    if (err && tolerated_is_open(apply_quirks(a->config.apply),
                                 api_rpc_index(call), err)) {
        tolerated_note(a, call, err);
        return 0;
    }
    return err;
}

const struct api_tolerated_calls *api_tolerated_calls(const struct api *a)
{
    return &a->calls->tolerated;
}
