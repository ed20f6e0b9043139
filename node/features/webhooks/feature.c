/*
 * Connects webhooks.h with the store, the HTTP client and Raft. Before each
 * POST the member confirms by a read index that it is still the leader, so that
 * an old leader does not post old changes after the new leader has posted newer
 * ones.
 */
#include <stdlib.h>

#include "base/clock.h"
#include "base/err.h"
#include "base/http_date.h"
#include "base/log.h"
#include "base/metric.h"
#include "base/text.h"
#include "features/feature.h"
#include "httpclient/httpclient.h"
#include "webhooks.h"

enum {
    POST_TIMEOUT_MS = 15000,
    RESPONSE_BYTES_MAX = 64 << 10, /* the body is not used */
};

struct webhooks_state {
    struct node *node;
    struct hooks *hooks; /* NULL: they are off */
    struct httpclient *client;
    struct timer *soon;
    struct list posts;
    uint64_t term; /* in which the hooks were started */
};

struct hooks_transfer {
    struct webhooks_state *all;
    struct list link; /* in `posts` */
    struct hook *hook;
    struct replica_read read;
    bool is_reading; /* waits for the read index */
    struct httpclient_call *call;
    char *url;
    char *headers[HOOKS_HEADERS_MAX];
    struct slice body;
};

static void hooks_transfer_free(struct hooks_transfer *t)
{
    list_remove(&t->link);
    for (int i = 0; t->headers[i]; i++) {
        free(t->headers[i]);
    }
    free(t->url);
    free(t);
}

static bool hooks_allows_public(void *ctx, const struct sockaddr *address)
{
    return httpclient_is_public(address);
}

/* A date refers to the target's clock, which its header Date shows. */
static uint64_t hooks_retry_after_ms(const struct httpclient_response *r)
{
    uint64_t seconds = 0;
    const char *text = httpclient_header(r, "Retry-After");
    int64_t until_s, now_s = clock_unix_s();
    if (http_date_parse(text, &until_s)) {
        http_date_parse(httpclient_header(r, "Date"), &now_s);
        seconds = until_s > now_s ? (uint64_t)(until_s - now_s) : 0;
    } else {
        text_parse_u64(text, 10, &seconds);
    }
    return seconds < HOOKS_RETRY_AFTER_MS_MAX / 1000
               ? seconds * 1000
               : (uint64_t)HOOKS_RETRY_AFTER_MS_MAX;
}

static void hooks_on_response(void *ctx, const struct httpclient_response *r)
{
    struct hooks_transfer *t = ctx;
    struct hook *hook = t->hook;
    hooks_transfer_free(t);
    char *cause = mem_printf(
        "%s%s", r->cause,
        r->err == ERR_DENIED
            ? " by this node; set --webhook-targets=any to allow them"
            : "");
    const struct hooks_result result = {
        .status = r->status,
        .cause = cause,
        .is_unsent = !r->was_connected,
        .location = httpclient_header(r, "Location"),
        .retry_after_ms = hooks_retry_after_ms(r),
    };
    log_debug("webhook request finished", LOG_INT("status", r->status),
              LOG_STR("error", cause),
              LOG_UINT("retry-after-ms", result.retry_after_ms));
    hooks_posted(hook, &result);
    free(cause);
}

static bool hooks_is_leading(const struct webhooks_state *all)
{
    const struct raft_status *s = replica_status(node_replica(all->node));
    return s->role == RAFT_LEADER && s->term == all->term;
}

static void hooks_on_read_index(struct replica_read *read, int err)
{
    struct hooks_transfer *t = container_of(read, struct hooks_transfer, read);
    struct node *n = t->all->node;
    t->is_reading = false;
    /* Without a majority nothing is posted. A read also fails in the pass in
     * which this member has become the leader. */
    if (err && err != ERR_CLOSED) {
        t->is_reading = true;
        replica_read(node_replica(n), &t->read);
        return;
    }
    if (err || !hooks_is_leading(t->all)) {
        return; /* the next tick cancels this POST */
    }
    const struct httpclient_request request = {
        .method = "POST",
        .url = t->url,
        .headers = (const char *const *)t->headers,
        .body = t->body,
        .timeout_ms = POST_TIMEOUT_MS,
        .response_bytes_max = RESPONSE_BYTES_MAX,
        .allows =
            strcmp(config_text(node_config(n), "webhook-targets"), "any") == 0
                ? NULL
                : hooks_allows_public,
        .done = hooks_on_response,
        .ctx = t,
    };
    t->call = httpclient_send(t->all->client, &request);
}

/* ---- callbacks ---- */

static void hooks_on_post(void *ctx, struct hook *hook,
                          const struct hooks_post *post)
{
    struct webhooks_state *all = ctx;
    struct hooks_transfer *t = mem_zalloc(sizeof *t);
    t->all = all;
    t->hook = hook;
    t->url = mem_strdup(post->url);
    t->body = post->body;
    for (int i = 0; post->headers[i]; i++) {
        t->headers[i] = mem_strdup(post->headers[i]);
    }
    list_append(&all->posts, &t->link);
    t->read.done = hooks_on_read_index;
    t->is_reading = true;
    replica_read(node_replica(all->node), &t->read);
}

static void hooks_on_cancel(void *ctx, struct hook *hook)
{
    struct webhooks_state *all = ctx;
    list_each(it, next, &all->posts)
    {
        struct hooks_transfer *t =
            container_of(it, struct hooks_transfer, link);
        if (t->hook != hook) {
            continue;
        }
        if (t->is_reading) {
            replica_read_cancel(node_replica(all->node), &t->read);
        }
        httpclient_cancel(t->call);
        hooks_transfer_free(t);
    }
}

static void hooks_on_save(void *ctx, struct slice txn)
{
    struct webhooks_state *all = ctx;
    api_propose_txn(node_api(all->node), txn);
}

static bool hooks_on_secret(void *ctx, struct slice key,
                            struct slice *ret_secret)
{
    struct webhooks_state *all = ctx;
    return auth_get_secret(node_auth(all->node), key, ret_secret) == 0;
}

static void hooks_on_wake(void *ctx)
{
    struct webhooks_state *all = ctx;
    timer_start(all->soon, 0, 0);
}

static void hooks_on_catch_up(void *ctx)
{
    struct webhooks_state *all = ctx;
    api_resume_watches(node_api(all->node));
}

static void hooks_on_report(void *ctx, const char *name, const char *error)
{
    if (error) {
        log_warn("cannot post changes to the webhook target; retrying until it "
                 "accepts them",
                 LOG_STR("hook", name), LOG_STR("error", error));
    } else {
        log_info("the webhook target is accepting changes again",
                 LOG_STR("hook", name));
    }
}

static void hooks_on_omitted(void *ctx, const char *name, int64_t revision)
{
    log_warn("the webhook target rejected a value as too large; the change was "
             "posted without the value",
             LOG_STR("hook", name), LOG_INT("revision", revision));
}

static uint32_t hooks_on_mark(void *ctx, int64_t revision)
{
    const struct webhooks_state *all = ctx;
    return lineage_mark(node_lineage(all->node), revision);
}

/* ---- driving ---- */

static void webhooks_tick(void *state)
{
    struct webhooks_state *all = state;
    struct node *n = all->node;
    if (all->hooks == NULL) {
        return;
    }
    uint64_t now = loop_now_ms(node_loop(n));
    if (!hooks_is_leading(all) || node_is_stopping(n)) {
        hooks_run(all->hooks, NULL, now, clock_unix_s());
        all->term = replica_term(node_replica(n));
    }
    if (hooks_is_leading(all) && !node_is_stopping(n)) {
        hooks_run(all->hooks, node_mvcc(n), now, clock_unix_s());
    }
}

static int webhooks_start(void *state)
{
    struct webhooks_state *all = state;
    struct node *n = all->node;
    api_use_reserved_keys(node_api(n));
    if (!node_has_store(n) ||
        strcmp(config_text(node_config(n), "webhook-targets"), "none") == 0) {
        return 0;
    }
    const struct hooks_callbacks callbacks = {
        .post = hooks_on_post,
        .cancel = hooks_on_cancel,
        .save = hooks_on_save,
        .secret = hooks_on_secret,
        .wake = hooks_on_wake,
        .catch_up = hooks_on_catch_up,
        .report = hooks_on_report,
        .report_omitted = hooks_on_omitted,
        .mark = hooks_on_mark,
        .ctx = all,
    };
    list_init(&all->posts);
    all->hooks = hooks_new(node_watch(n), &callbacks);
    all->client = httpclient_new(node_loop(n));
    all->soon = timer_new(node_loop(n), webhooks_tick, all);
    return 0;
}

static void webhooks_close(void *state)
{
    struct webhooks_state *all = state;
    if (all->client) {
        hooks_free(all->hooks);
        httpclient_free(all->client);
        timer_free(all->soon);
    }
}

/* ---- metrics ---- */

struct hooks_metric {
    struct buf *out;
    const char *name;
    int which;
};

static void hooks_put_metric(void *ctx, const struct hooks_stats *s)
{
    const struct hooks_metric *m = ctx;
    const double values[] = {(double)s->behind, s->is_failing, (double)s->posts,
                             (double)s->failures};
    buf_printf(m->out, "%s{hook=\"%s\"} %.17g\n", m->name, s->name,
               values[m->which]);
}

static void webhooks_metrics(void *state, struct buf *out)
{
    const struct webhooks_state *all = state;
    static const struct {
        const char *kind, *name, *help;
    } metrics[] = {
        {"gauge", HOOKS_METRIC,
         "Number of revisions since the last one delivered to the webhook's "
         "target."},
        {"gauge", "cofre_hook_failing",
         "1 if the last POST to the webhook's target failed."},
        {"counter", "cofre_hook_posts_total",
         "Total number of POSTs accepted by the webhook's target."},
        {"counter", "cofre_hook_failures_total",
         "Total number of POSTs that failed. Failed POSTs are retried."},
    };
    for (int i = 0; all->hooks && i < 4; i++) {
        struct hooks_metric m = {out, metrics[i].name, i};
        struct buf lines = BUF_INIT(HOOKS_MAX * 256);
        m.out = &lines;
        hooks_each(all->hooks, hooks_put_metric, &m);
        if (lines.size) {
            metric_head(out, metrics[i].kind, metrics[i].name, metrics[i].help);
            buf_append_slice(out, buf_slice(&lines));
        }
        buf_release(&lines);
    }
}

static int webhooks_configure(struct config *c, struct buf *why)
{
    return config_check_word(c, "webhook-targets", "public, any, none", why);
}

const struct feature webhooks_feature = {
    .state_bytes = sizeof(struct webhooks_state),
    .configure = webhooks_configure,
    .start = webhooks_start,
    .tick = webhooks_tick,
    .close = webhooks_close,
    .metrics = webhooks_metrics,
};
