/* Serves the paths of a member. */
#include "base/text.h"
#include "internal.h"

/* Decodes the parameter after `at`, a "?" or an "&", into `item`.
 * *ret_value NULL: it has no value. */
static const char *route_decode_parameter(struct buf *item, const char *at,
                                          char **ret_value)
{
    item->size = 0;
    text_percent_decode(item, slice_of(at + 1, strcspn(at + 1, "&")));
    buf_text(item);
    *ret_value = (char *)item->data;
    return strsep(ret_value, "=");
}

const char *admin_parameter(struct admin_request *rq, const char *name)
{
    const char *at = strchr(rq->head.target, '?'), *last = NULL;
    struct buf item = BUF_INIT(SIZE_MAX);
    char *value = NULL;
    for (; at; at = strchr(at + 1, '&')) {
        if (strcmp(route_decode_parameter(&item, at, &value), name) == 0) {
            last = at;
        }
    }
    if (last) {
        route_decode_parameter(&item, last, &value);
    }
    const char *found = last && value ? arena_strdup(&rq->arena, value) : NULL;
    buf_release(&item);
    return found;
}

static void route_read_query(struct admin_request *rq)
{
    const char *at = strchr(rq->head.target, '?');
    struct buf item = BUF_INIT(SIZE_MAX);
    for (char *value; at; at = strchr(at + 1, '&')) {
        const char *name = route_decode_parameter(&item, at, &value);
        if (strcmp(name, "verbose") == 0) {
            rq->verbose = true;
        } else if (strcmp(name, "serializable") == 0) {
            rq->serializable = value && strcmp(value, "true") == 0;
        } else if (strcmp(name, "exclude") == 0 && value &&
                   rq->exclude_count < ADMIN_EXCLUDES_MAX) {
            rq->excludes[rq->exclude_count++] = arena_strdup(&rq->arena, value);
        }
    }
    buf_release(&item);
}

static void answer_version(struct admin_request *rq)
{
    struct buf b = BUF_INIT(ADMIN_BODY_MAX);
    rq->admin->callbacks.version_json(rq->admin->callbacks.ctx, &b);
    admin_answer(rq, 200, "application/json", buf_slice(&b));
    buf_release(&b);
}

/* One pass of the loop may have thousands of requests. All but the first few
 * get the same text. */
static void answer_metrics(struct admin_request *rq)
{
    enum { FRESH_MAX = 8 };
    struct admin *a = rq->admin;
    uint64_t now_ms = loop_now_ms(a->config.loop);
    a->metrics_count = now_ms == a->metrics_ms ? a->metrics_count + 1 : 0;
    a->metrics_ms = now_ms;
    if (a->metrics_count < FRESH_MAX || a->metrics_text.size == 0) {
        a->metrics_text.size = 0;
        a->callbacks.metrics(a->callbacks.ctx, &a->metrics_text);
    }
    admin_answer(rq, 200,
                 "text/plain; version=0.0.4; charset=utf-8; "
                 "escaping=underscores",
                 buf_slice(&a->metrics_text));
}

static void answer_vars(struct admin_request *rq)
{
    struct buf b = BUF_INIT(ADMIN_BODY_MAX);
    rq->admin->callbacks.vars_json(rq->admin->callbacks.ctx, &b);
    admin_answer(rq, 200, "application/json; charset=utf-8", buf_slice(&b));
    buf_release(&b);
}

bool admin_require_get(struct admin_request *rq)
{
    if (strcmp(rq->head.method, "GET") == 0) {
        return true;
    }
    rq->no_sniff = true;
    admin_answer(rq, 405, ADMIN_TEXT, slice_str("Method Not Allowed\n"));
    return false;
}

/* Serves the paths that the port for metrics lacks. False: another path. */
static bool route_client_port(struct admin_request *rq)
{
    const struct admin_callbacks *callbacks = &rq->admin->callbacks;
    void (*answer)(struct admin_request * rq) =
        strcmp(rq->path, "/version") == 0      ? answer_version
        : strcmp(rq->path, "/debug/vars") == 0 ? answer_vars
                                               : NULL;
    if (answer == NULL) {
        return callbacks->serve &&
               callbacks->serve(callbacks->ctx, rq, rq->head.method, rq->path);
    }
    if (admin_require_get(rq)) {
        answer(rq);
    }
    return true;
}

static bool route_is_under(const char *path, const char *top)
{
    size_t size = strlen(top);
    return strncmp(path, top, size) == 0 && (!path[size] || path[size] == '/');
}

static void route_not_found(struct admin_request *rq)
{
    const char *why = NULL;
    if (route_is_under(rq->path, "/v2")) {
        why = "cofre does not support the etcd v2 API; configure the client to "
              "use the v3 API, for example with etcd3: in Patroni or "
              "ETCDCTL_API=3";
    } else if (route_is_under(rq->path, "/raft") ||
               route_is_under(rq->path, "/members")) {
        why =
            "this is not a peer port; members must use each other's peer URLs";
    } else if (rq->head.is_metrics_only && route_is_under(rq->path, "/v3")) {
        why = "this port serves only metrics and health checks; use one of the "
              "member's client URLs";
    }
    if (why) {
        net_log_rejected(rq->admin->config.loop, NET_FOR_CLIENTS,
                         rq->head.remote, why);
    }
    const char *body = arena_printf(&rq->arena, "404 page not found%s%s\n",
                                    why ? ": " : "", why ? why : "");
    rq->no_sniff = true;
    admin_answer(rq, 404, ADMIN_TEXT, slice_str(body));
}

void admin_route(struct admin_request *rq)
{
    const struct admin_callbacks *callbacks = &rq->admin->callbacks;
    route_read_query(rq);
    if (callbacks->route) {
        callbacks->route(callbacks->ctx, rq, rq->head.method, rq->path);
    } else if (strcmp(rq->path, "/metrics") == 0) {
        answer_metrics(rq);
    } else if ((rq->head.is_metrics_only || !route_client_port(rq)) &&
               !admin_checks_route(rq)) {
        route_not_found(rq);
    }
}
