/* The callbacks of `admin`: health, metrics and status for HTTP clients. */
#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "base/machine.h"
#include "internal.h"
#include "proto/proto.h"
#include "server/history/history.h"
#include "server/notes/times.h"
#include "server/peers/forward.h"
#include "server/survey/survey.h"

static bool admin_callbacks_has_leader(void *ctx)
{
    struct node *n = ctx;
    return replica_has_leader(n->replica);
}

static bool admin_callbacks_is_learner(void *ctx)
{
    struct node *n = ctx;
    const struct member *m = members_find(&n->members, n->id);
    return m && m->is_learner;
}

static bool admin_callbacks_has_nospace_alarm(void *ctx)
{
    struct node *n = ctx;
    return apply_alarm_active(n->store.apply, PB__ALARM_TYPE__NOSPACE);
}

static bool admin_callbacks_has_corrupt_alarm(void *ctx)
{
    struct node *n = ctx;
    return apply_alarm_active(n->store.apply, PB__ALARM_TYPE__CORRUPT);
}

static bool admin_callbacks_lacks_store(void *ctx)
{
    const struct node *n = ctx;
    return n->repair.lacks_store;
}

struct probe {
    struct replica_read base;
    struct node *node;
    void (*done)(void *ctx, const char *error);
    void *ctx;
};

/* Reads one key, which need not exist. NULL: the store is readable; otherwise
 * the error. */
static const char *admin_callbacks_read_store(struct node *n)
{
    struct mvcc_kv kv;
    if (n->repair.lacks_store) {
        return "the store is being repaired";
    }
    int err = mvcc_get(n->store.mvcc, slice_str("health"), &kv);
    return err == 0 || err == ERR_KEY_NOT_FOUND ? NULL : err_text(err);
}

static void admin_callbacks_probe_done(struct replica_read *rd, int err)
{
    struct probe *p = container_of(rd, struct probe, base);
    const char *error = err == 0 ? admin_callbacks_read_store(p->node)
                        : err == ERR_LEADER_CHANGED ? PROTO_LEADER_CHANGED_TEXT
                        : err == ERR_CLOSED         ? PROTO_STOPPED_TEXT
                                                    : PROTO_TIMEOUT_TEXT;
    p->done(p->ctx, error);
    free(p);
}

static void admin_callbacks_probe(void *ctx, bool linearizable,
                                  void (*done)(void *done_ctx,
                                               const char *error),
                                  void *done_ctx)
{
    struct node *n = ctx;
    if (!linearizable) {
        done(done_ctx, admin_callbacks_read_store(n));
        return;
    }
    struct probe *p = mem_zalloc(sizeof *p);
    p->base.done = admin_callbacks_probe_done;
    p->node = n;
    p->done = done;
    p->ctx = done_ctx;
    replica_read(n->replica, &p->base);
}

static bool admin_callbacks_requests_json(void *ctx, const char *token,
                                          struct buf *out)
{
    struct node *n = ctx;
    return api_requests_json(n->api, token, out);
}

static struct slice admin_callbacks_user_of(void *ctx, const char *token)
{
    struct node *n = ctx;
    return api_user_of_token(n->api, token);
}

int node_admin_start(struct node *n)
{
    const struct config *c = n->config;
    struct gateway_config gc = {
        .loop = n->loop,
        .server = n->grpc,
        .message_bytes_max = (uint32_t)config_message_bytes_max(c),
        .times = &node_gateway_times,
        .mark = node_revision_mark,
        .has_revision = node_has_revision,
        .user_of = admin_callbacks_user_of,
        .ctx = n,
    };
    if (c->enable_grpc_gateway && !n->repair.lacks_store) {
        n->gateway = gateway_new(&gc);
    }
    struct admin_config ac = {
        .loop = n->loop,
        .callbacks =
            {
                .has_leader = admin_callbacks_has_leader,
                .is_repairing = admin_callbacks_lacks_store,
                .is_learner = admin_callbacks_is_learner,
                .findings = node_findings_lines,
                .alarm_no_space = admin_callbacks_has_nospace_alarm,
                .alarm_corrupt = admin_callbacks_has_corrupt_alarm,
                .read = admin_callbacks_probe,
                .version_json = node_version_json,
                .metrics = node_metrics,
                .vars_json = node_vars_json,
                .requests_json = n->api ? admin_callbacks_requests_json : NULL,
                .member_status = node_member_status,
                .recent_json = node_recent_json,
                .ctx = n,
            },
        .gateway = n->gateway,
        .unread = &n->unread,
        .memory_bytes = machine_memory_bytes(),
        .cors = c->cors,
        .host_whitelist = c->host_whitelist,
        .has_metrics_port = c->listen_metrics_urls.count > 0,
        .page = strcmp(c->ui, "off") == 0     ? ADMIN_PAGE_OFF
                : strcmp(c->ui, "write") == 0 ? ADMIN_PAGE_WRITES
                                              : ADMIN_PAGE_READS,
    };
    return admin_new(&ac, &n->admin);
}

void node_admin_tick(struct node *n)
{
    admin_tick(n->admin, loop_now_ms(n->loop));
}
