/* cofre.Migration/Finalize: raises an inherited cluster version, once every
 * member has just shown that it can run with the new one. */
#include "base/clock.h"
#include "proto/migration.pb-c.h"
#include "proto/proto.h"
#include "publish.h"
#include "server/member/node.h"
#include "versions.h"

struct finalize_call {
    struct grpc_call *call;
    bool is_dry_run;
    uint64_t refresh, deadline_ms;
    Pbmig__FinalizeResponse *response; /* NULL: the reports are missing */
};

static void finalize_add_obstacles(const struct node *n,
                                   struct version_reports reports,
                                   struct arena *arena,
                                   Pbmig__FinalizeResponse *r)
{
    r->obstacles = arena_alloc(arena, (reports.count + 1) * sizeof(char *));
    for (uint32_t i = 0; i < reports.count; i++) {
        struct version server = reports.list[i].server;
        const struct member *m =
            members_find(&n->members, reports.list[i].member_id);
        if (m == NULL ||
            !version_is_less(server, version_parse(ETCD_STORAGE_VERSION))) {
            continue;
        }
        const char *name =
            m->name[0] || m->peer_url_count == 0 ? m->name : m->peer_urls[0];
        r->obstacles[r->n_obstacles++] =
            version_is_known(server)
                ? arena_printf(arena,
                               "member %s runs etcd %s; migrate it first", name,
                               version_format(server).text)
                : arena_printf(arena,
                               "member %s is not responding, and may run an "
                               "older etcd; start or remove it first",
                               name);
    }
}

static void finalize_add_calls(const struct node *n, struct arena *arena,
                               Pbmig__FinalizeResponse *r)
{
    const struct api_tolerated_calls *all = api_tolerated_calls(n->api);
    int64_t now_s = clock_unix_s();
    r->calls = arena_alloc(arena, (all->count + 1) * sizeof *r->calls);
    r->n_calls = all->count;
    r->has_more_calls = all->is_incomplete;
    for (size_t i = 0; i < all->count; i++) {
        const struct api_tolerated *t = &all->list[i];
        Pbmig__Call *c = r->calls[i] = arena_alloc(arena, sizeof *c);
        pbmig__call__init(c);
        c->rpc = arena_strdup(arena, t->rpc);
        c->reason = arena_strdup(arena, t->reason);
        c->user = proto_binary(arena_slice(arena, slice_str(t->user)));
        c->address = proto_binary(arena_slice(arena, slice_str(t->address)));
        c->age_s = now_s > t->last_s ? (uint64_t)(now_s - t->last_s) : 0;
    }
}

static Pbmig__FinalizeResponse *
finalize_describe(const struct node *n, struct version_reports reports,
                  struct arena *arena)
{
    struct version cluster = version_parse(n->cluster_version);
    Pbmig__FinalizeResponse *r = arena_alloc(arena, sizeof *r);
    pbmig__finalize_response__init(r);
    r->cluster_version = arena_strdup(arena, version_format(cluster).text);
    r->uptime_s = (loop_now_ms(n->loop) - n->started_ms) / 1000;
    if (version_is_less(cluster, version_parse(ETCD_STORAGE_VERSION))) {
        finalize_add_obstacles(n, reports, arena, r);
    }
    if (version_is_inherited(cluster)) {
        r->followed_version =
            arena_strdup(arena, version_format(n->followed_version).text);
        finalize_add_calls(n, arena, r);
    }
    return r;
}

static bool finalize_poll(struct api_call *c)
{
    struct finalize_call *f = api_call_data(c);
    struct node *n = api_rpc_state(f->call);
    struct arena *arena = grpc_call_arena(f->call);
    const struct version own = version_parse(ETCD_STORAGE_VERSION);
    struct version_reports reports;
    if (f->response == NULL) {
        if (!node_versions_since(n, f->refresh, &reports)) {
            return false;
        }
        f->response = finalize_describe(n, reports, arena);
        f->deadline_ms =
            loop_now_ms(n->loop) + config_request_timeout_ms(n->config);
    }
    if (f->is_dry_run ||
        !version_is_less(version_parse(n->cluster_version), own)) {
        f->response->header = api_new_header(f->call);
        api_reply(f->call, &f->response->base);
    } else if (f->response->n_obstacles) {
        grpc_finish(
            f->call, GRPC_FAILED_PRECONDITION,
            arena_printf(arena, "cofre: %s", f->response->obstacles[0]));
    } else if (loop_now_ms(n->loop) >= f->deadline_ms) {
        grpc_finish(f->call, GRPC_UNAVAILABLE, "etcdserver: request timed out");
    } else {
        node_publish_version(n, own);
        return false;
    }
    return true;
}

/* After the read index, this member knows all members. */
static void finalize_ask_members(struct api_call *c)
{
    struct finalize_call *f = api_call_data(c);
    f->refresh = node_versions_refresh(api_rpc_state(f->call));
    api_call_poll(c, finalize_poll);
}

static void finalize_serve(struct grpc_call *call, struct slice message)
{
    const Pbmig__FinalizeRequest *request =
        grpc_unpack(call, &pbmig__finalize_request__descriptor, message);
    if (request) {
        struct api_call *c =
            api_call_new_with(call, sizeof(struct finalize_call));
        *(struct finalize_call *)api_call_data(c) =
            (struct finalize_call){call, request->dry_run};
        api_read(c, finalize_ask_members);
    }
}

const struct api_rpc node_migration_rpcs[] = {RPCS_OF_MIGRATION(API_RPC){0}};
