/*
 * cofre.Findings/List, the findings in a status, and the refusal of Auth calls
 * that a member could not apply. The server collects the members' reports.
 */
#include "auth/auth.h"
#include "base/err.h"
#include "internal.h"
#include "proto/proto.h"

struct findings_call {
    struct api_wait wait;
    struct api *api;
    struct grpc_call *call;
    uint64_t refresh;
};

static bool api_findings_poll(struct api_wait *w)
{
    struct findings_call *q = container_of(w, struct findings_call, wait);
    const struct api_callbacks *callbacks = &q->api->config.callbacks;
    if (grpc_call_alive(q->call)) {
        Pbf__ListResponse *r = callbacks->findings(callbacks->ctx, q->refresh,
                                                   grpc_call_arena(q->call));
        if (r == NULL) {
            return false;
        }
        Pb__ResponseHeader header;
        api_header_pb(q->api, mvcc_revision(*q->api->mvcc), &header);
        r->header = &header;
        grpc_reply(q->call, &r->base);
    }
    grpc_call_unref(q->call);
    return true;
}

void api_findings_list(struct grpc_call *call, struct slice message)
{
    struct api *a = api_of(call);
    const struct api_callbacks *callbacks = &a->config.callbacks;
    const Pbf__ListRequest *request = (const Pbf__ListRequest *)grpc_unpack(
        call, &pbf__list_request__descriptor, message);
    if (request == NULL) {
        return;
    }
    if (callbacks->findings == NULL) {
        grpc_finish(call, GRPC_UNIMPLEMENTED, "this member has no findings");
        return;
    }
    struct findings_call *q = arena_zalloc(grpc_call_arena(call), sizeof *q);
    q->api = a;
    q->call = grpc_call_ref(call);
    if (!request->is_cached) {
        q->refresh = callbacks->refresh_reports(callbacks->ctx);
    }
    if (!api_findings_poll(&q->wait)) {
        api_wait_for(a, &q->wait, api_findings_poll);
    }
}

char *api_findings_status_error(const struct api *a, struct arena *arena)
{
    const struct api_callbacks *callbacks = &a->config.callbacks;
    const Pbf__ListResponse *list =
        callbacks->findings ? callbacks->findings(callbacks->ctx, 0, arena)
                            : NULL;
    for (size_t i = 0; list && i < list->n_findings; i++) {
        const Pbf__Finding *f = list->findings[i];
        if (f->member_id == a->config.member_id &&
            finding_rows[finding_kind_of(f)].is_status_error) {
            return arena_printf(arena, "%s; %s", f->cause, f->consequence);
        }
    }
    return NULL;
}

/* Once a cluster has a user or a role, all its members have applied an entry of
 * the Auth service. */
int api_check_users(struct api *a, const struct grpc_call *call,
                    struct buf *ret_why)
{
    const struct api_callbacks *callbacks = &a->config.callbacks;
    const char *path = grpc_call_method(call)->path;
    if (callbacks->check_users == NULL ||
        auth_revision(apply_auth(a->config.apply)) > 1) {
        return 0;
    }
    bool adds = strcmp(path, RPC_PATH(Auth, UserAdd)) == 0 ||
                strcmp(path, RPC_PATH(Auth, RoleAdd)) == 0;
    return callbacks->check_users(callbacks->ctx, adds, ret_why);
}
