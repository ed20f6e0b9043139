/*
 * Connects hooks/ with the store, the HTTP client and Raft. Before each POST
 * the member confirms by a read index that it still leads, so that an old
 * leader does not post old changes after the new leader has posted newer ones.
 */
#include "hooks/hooks.h"

#include <stdlib.h>
#include <time.h>

#include "auth/auth.h"
#include "base/err.h"
#include "base/http_date.h"
#include "base/log.h"
#include "base/text.h"
#include "hooks.h"
#include "httpclient/httpclient.h"
#include "server/history/history.h"
#include "server/internal.h"

enum {
    POST_TIMEOUT_MS = 15000,
    RESPONSE_BYTES_MAX = 64 << 10, /* the body is not used */
};

struct node_hooks {
    struct node *node;
    struct hooks *hooks;
    struct httpclient *client;
    struct timer *soon;
    struct list posts;
    uint64_t term; /* in which the hooks were started */
};

struct hooks_transfer {
    struct node_hooks *all;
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
    int64_t until_s, now_s = time(NULL);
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
    char *cause =
        mem_printf("%s%s", r->cause,
                   r->err == ERR_DENIED
                       ? " by this node; --webhook-targets=any would allow them"
                       : "");
    const struct hooks_result result = {
        .status = r->status,
        .cause = cause,
        .is_unsent = !r->was_connected,
        .location = httpclient_header(r, "Location"),
        .retry_after_ms = hooks_retry_after_ms(r),
    };
    log_debug("a post of a webhook has ended", LOG_INT("status", r->status),
              LOG_STR("error", cause),
              LOG_UINT("retry-after-ms", result.retry_after_ms));
    hooks_posted(hook, &result);
    free(cause);
}

static bool hooks_is_leading(const struct node_hooks *all)
{
    const struct raft_status *s = replica_status(all->node->replica);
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
        replica_read(n->replica, &t->read);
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
        .allows = strcmp(n->config->webhook_targets, "any") == 0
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
    struct node_hooks *all = ctx;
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
    replica_read(all->node->replica, &t->read);
}

static void hooks_on_cancel(void *ctx, struct hook *hook)
{
    struct node_hooks *all = ctx;
    list_each(it, next, &all->posts)
    {
        struct hooks_transfer *t =
            container_of(it, struct hooks_transfer, link);
        if (t->hook != hook) {
            continue;
        }
        if (t->is_reading) {
            replica_read_cancel(all->node->replica, &t->read);
        }
        httpclient_cancel(t->call);
        hooks_transfer_free(t);
    }
}

static void hooks_on_save(void *ctx, struct slice txn)
{
    struct node_hooks *all = ctx;
    api_propose_txn(all->node->api, txn);
}

static bool hooks_on_secret(void *ctx, struct slice key,
                            struct slice *ret_secret)
{
    struct node_hooks *all = ctx;
    return auth_get_secret(apply_auth(all->node->store.apply), key,
                           ret_secret) == 0;
}

static void hooks_on_wake(void *ctx)
{
    struct node_hooks *all = ctx;
    timer_start(all->soon, 0, 0);
}

static void hooks_on_catch_up(void *ctx)
{
    struct node_hooks *all = ctx;
    api_resume_watches(all->node->api);
}

static void hooks_on_report(void *ctx, const char *name, const char *error)
{
    if (error) {
        log_warn("changes cannot be posted to the target of a webhook; they "
                 "are posted again until it accepts them",
                 LOG_STR("hook", name), LOG_STR("error", error));
    } else {
        log_info("the target of a webhook accepts changes again",
                 LOG_STR("hook", name));
    }
}

static void hooks_on_omitted(void *ctx, const char *name, int64_t revision)
{
    log_warn("the target of a webhook refuses a value as too large; the change "
             "was posted without it",
             LOG_STR("hook", name), LOG_INT("revision", revision));
}

static uint32_t hooks_on_mark(void *ctx, int64_t revision)
{
    const struct node_hooks *all = ctx;
    return node_revision_mark(all->node, revision);
}

/* ---- driving ---- */

void node_hooks_tick(struct node *n)
{
    struct node_hooks *all = n->hooks;
    if (!all) {
        return;
    }
    uint64_t now = loop_now_ms(n->loop);
    if (!hooks_is_leading(all) || n->stopping) {
        hooks_run(all->hooks, NULL, now, time(NULL));
        all->term = replica_term(n->replica);
    }
    if (hooks_is_leading(all) && !n->stopping) {
        hooks_run(all->hooks, n->store.mvcc, now, time(NULL));
    }
}

static void hooks_on_timer(void *ctx)
{
    struct node_hooks *all = ctx;
    node_hooks_tick(all->node);
}

void node_hooks_start(struct node *n)
{
    if (strcmp(n->config->webhook_targets, "none") == 0) {
        return;
    }
    struct node_hooks *all = mem_zalloc(sizeof *all);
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
    all->node = n;
    list_init(&all->posts);
    all->hooks = hooks_new(n->store.watch, &callbacks);
    all->client = httpclient_new(n->loop);
    all->soon = timer_new(n->loop, hooks_on_timer, all);
    n->hooks = all;
}

void node_hooks_stop(struct node *n)
{
    if (n->hooks) {
        hooks_free(n->hooks->hooks);
        httpclient_free(n->hooks->client);
        timer_free(n->hooks->soon);
        free(n->hooks);
        n->hooks = NULL;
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

void node_metrics_hooks(struct node *n, struct buf *out)
{
    static const struct {
        const char *kind, *name, *help;
    } metrics[] = {
        {"gauge", HOOKS_METRIC,
         "Revisions since the last one that the webhook's target has."},
        {"gauge", "cofre_hook_failing",
         "1 if the last POST to the webhook's target failed."},
        {"counter", "cofre_hook_posts_total",
         "POSTs that the webhook's target has accepted."},
        {"counter", "cofre_hook_failures_total",
         "POSTs that have failed, and will be repeated."},
    };
    for (int i = 0; n->hooks && i < 4; i++) {
        struct hooks_metric m = {out, metrics[i].name, i};
        struct buf lines = BUF_INIT(HOOKS_MAX * 256);
        m.out = &lines;
        hooks_each(n->hooks->hooks, hooks_put_metric, &m);
        if (lines.size) {
            node_metric(out, metrics[i].kind, metrics[i].name, metrics[i].help);
            buf_append_slice(out, buf_slice(&lines));
        }
        buf_release(&lines);
    }
}
