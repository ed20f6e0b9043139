/* Answers the paths of a member. */
#include "base/err.h"
#include "base/text.h"
#include "internal.h"

static void route_read_query(struct admin_request *rq)
{
    const char *query = strchr(rq->head.target, '?');
    struct buf item = BUF_INIT(SIZE_MAX);
    for (; query; query = strchr(query + 1, '&')) {
        item.size = 0;
        text_percent_decode(&item,
                            slice_of(query + 1, strcspn(query + 1, "&")));
        char *value = arena_strdup(&rq->arena, buf_text(&item));
        const char *name = strsep(&value, "=");
        if (strcmp(name, "verbose") == 0) {
            rq->verbose = true;
        } else if (strcmp(name, "member") == 0) {
            rq->member = value;
        } else if (strcmp(name, "serializable") == 0) {
            rq->serializable = value && strcmp(value, "true") == 0;
        } else if (strcmp(name, "exclude") == 0 && value &&
                   rq->exclude_count < ADMIN_EXCLUDES_MAX) {
            rq->excludes[rq->exclude_count++] = value;
        }
    }
    buf_release(&item);
}

static const char *route_token(const struct admin_request *rq)
{
    const char *token = admin_header(rq, "Authorization");
    return token ? token : "";
}

static void answer_version(struct admin_request *rq)
{
    struct buf b = BUF_INIT(ADMIN_BODY_MAX);
    rq->admin->callbacks.version_json(rq->admin->callbacks.ctx, &b);
    admin_answer(rq, 200, "application/json", buf_slice(&b));
    buf_release(&b);
}

static void answer_metrics(struct admin_request *rq)
{
    struct buf b = BUF_INIT(ADMIN_BODY_MAX);
    rq->admin->callbacks.metrics(rq->admin->callbacks.ctx, &b);
    admin_answer(rq, 200,
                 "text/plain; version=0.0.4; charset=utf-8; "
                 "escaping=underscores",
                 buf_slice(&b));
    buf_release(&b);
}

static void answer_vars(struct admin_request *rq)
{
    struct buf b = BUF_INIT(ADMIN_BODY_MAX);
    rq->admin->callbacks.vars_json(rq->admin->callbacks.ctx, &b);
    admin_answer(rq, 200, "application/json; charset=utf-8", buf_slice(&b));
    buf_release(&b);
}

static void answer_recent(struct admin_request *rq)
{
    struct buf b = BUF_INIT(ADMIN_BODY_MAX);
    rq->admin->callbacks.recent_json(rq->admin->callbacks.ctx, &b);
    admin_answer(rq, 200, "application/json", buf_slice(&b));
    buf_release(&b);
}

static void answer_requests(struct admin_request *rq)
{
    struct buf b = BUF_INIT(ADMIN_BODY_MAX);
    const struct admin_callbacks *callbacks = &rq->admin->callbacks;
    rq->no_sniff = true;
    if (callbacks->requests_json(callbacks->ctx, route_token(rq), &b)) {
        admin_answer(rq, 200, "application/json; charset=utf-8", buf_slice(&b));
    } else {
        admin_answer(rq, 403, ADMIN_TEXT,
                     slice_str("only root may see the requests: send the token "
                               "of /v3/auth/authenticate as Authorization\n"));
    }
    buf_release(&b);
}

/* Answers /version, /debug/vars and other paths that allow GET only.
 * False: another path. */
static bool route_get_only(struct admin_request *rq)
{
    bool has_page = rq->admin->config.page != ADMIN_PAGE_OFF;
    const struct {
        const char *path;
        void (*answer)(struct admin_request *rq);
    } routes[] = {
        {"/version", answer_version},
        {"/debug/vars", answer_vars},
        {ADMIN_RECENT_PATH, has_page ? answer_recent : NULL},
        {"/debug/requests",
         rq->admin->callbacks.requests_json ? answer_requests : NULL},
    };
    for (size_t i = 0; i < sizeof routes / sizeof *routes; i++) {
        if (rq->head.is_metrics_only || routes[i].answer == NULL ||
            strcmp(rq->path, routes[i].path) != 0) {
            continue;
        }
        if (strcmp(rq->head.method, "GET") != 0) {
            rq->no_sniff = true;
            admin_answer(rq, 405, ADMIN_TEXT,
                         slice_str("Method Not Allowed\n"));
        } else {
            routes[i].answer(rq);
        }
        return true;
    }
    return false;
}

static void member_answered(void *ctx, int status, struct slice json)
{
    admin_answer(ctx, status, "application/json", json);
}

static void route_member_status(struct admin_request *rq)
{
    const struct admin_callbacks *callbacks = &rq->admin->callbacks;
    uint64_t id = 0;
    if (rq->member == NULL || text_parse_u64(rq->member, 10, &id) != 0) {
        admin_answer(rq, 400, ADMIN_TEXT, slice_str("which member?\n"));
    } else {
        callbacks->member_status(callbacks->ctx, route_token(rq), id,
                                 member_answered, rq);
    }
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
        why = "cofre does not serve etcd's v2 API; configure the client for "
              "the v3 API, as with etcd3: in Patroni or ETCDCTL_API=3";
    } else if (route_is_under(rq->path, "/raft") ||
               route_is_under(rq->path, "/members")) {
        why =
            "this is not a peer port; members must use each other's peer URLs";
    } else if (rq->head.is_metrics_only && route_is_under(rq->path, "/v3")) {
        why = "this port serves only metrics and health; use a client URL of "
              "the member";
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
    } else if (rq->admin->config.page && !rq->head.is_metrics_only &&
               strcmp(rq->path, ADMIN_MEMBER_PATH) == 0) {
        route_member_status(rq);
    } else if (!route_get_only(rq) && !admin_checks_route(rq)) {
        route_not_found(rq);
    }
}
