/* The callbacks of `admin`: health, metrics and status for HTTP clients. */
#include <stdlib.h>

#include "base/err.h"
#include "base/machine.h"
#include "internal.h"
#include "proto/proto.h"
#include "server/leadership/health.h"
#include "server/listeners/certificates.h"
#include "server/membership/membership.h"
#include "server/metrics/metrics.h"
#include "server/repair/repair.h"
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
    return m && m->is_learner && !m->is_standby;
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
    void **handle;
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
    if (error == NULL && p->node->initial_auth &&
        !auth_is_on(node_auth(p->node))) {
        error = "authentication is not enabled yet";
    }
    *p->handle = NULL;
    p->done(p->ctx, error);
    free(p);
}

static void admin_callbacks_probe(void *ctx, bool linearizable, void **ret_read,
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
    p->handle = ret_read;
    *ret_read = p;
    replica_read(n->replica, &p->base);
}

static void admin_callbacks_cancel_probe(void *ctx, void *read)
{
    struct probe *p = read;
    replica_read_cancel(p->node->replica, &p->base);
    free(p);
}

static void admin_callbacks_metrics(void *ctx, struct buf *out)
{
    struct node *n = ctx;
    node_metrics(n, out);
    node_metrics_health(n, out);
    node_metrics_repair(n, out);
    node_metrics_certificates(n, out);
    node_findings_metrics(n, out);
    node_witness_metrics(n, out);
    NODE_EACH_FEATURE(f, n, metrics) {
        f->is->metrics(f->state, out);
    }
}

static bool admin_callbacks_serve(void *ctx, struct admin_request *rq,
                                  const char *method, const char *path)
{
    const struct node *n = ctx;
    NODE_EACH_FEATURE(f, n, serve_http) {
        if (f->is->serve_http(f->state, rq, method, path)) {
            return true;
        }
    }
    return false;
}

int node_admin_start(struct node *n)
{
    const struct config *c = n->config;
    struct admin_config ac = {
        .loop = n->loop,
        .callbacks =
            {
                .has_leader = admin_callbacks_has_leader,
                .is_repairing = admin_callbacks_lacks_store,
                .is_learner = admin_callbacks_is_learner,
                .explain_readiness = node_findings_explain_readiness,
                .alarm_no_space = admin_callbacks_has_nospace_alarm,
                .alarm_corrupt = admin_callbacks_has_corrupt_alarm,
                .read = admin_callbacks_probe,
                .cancel_read = admin_callbacks_cancel_probe,
                .version_json = node_version_json,
                .metrics = admin_callbacks_metrics,
                .vars_json = node_vars_json,
                .serve = admin_callbacks_serve,
                .ctx = n,
            },
        .budget = &n->budget,
        .memory_bytes = machine_memory_bytes(),
        .cors = c->cors,
        .host_whitelist = c->host_whitelist,
        .has_metrics_port = c->listen_metrics_urls.count > 0,
    };
    NODE_EACH_FEATURE(f, n, http_api) {
        ac.api = f->is->http_api(f->state);
    }
    return admin_new(&ac, &n->admin);
}
