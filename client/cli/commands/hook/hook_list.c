/*
 * cofrectl hook list: the leader stores the revision that the target of a hook
 * has, and the last error, every few seconds. Its metrics have a newer
 * revision, if it is one of the endpoints. The changes since then are counted
 * by a watch, which is complete when a progress notification has the present
 * revision.
 */
#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>
#include <time.h>

#include "base/text.h"
#include "cli/cli.h"
#include "hookdef/hookdef.h"

enum { PROGRESS_MS = 50, COUNT_MAX = 10000 };

struct hook_view {
    struct cli *x;
    const char *name;
    json_t *row, *progress; /* NULL: there is none */
    int64_t revision;       /* the store's revision */
    int64_t delivered;
    uint64_t behind; /* changes that the target does not have */
    bool is_compacted, is_over;
};

static void hook_list_on_news(void *ctx, const struct cofre_watch_news *n)
{
    struct hook_view *v = ctx;
    struct slice own = slice_str(HOOKS_PREFIX);
    for (size_t i = 0; i < n->event_count; i++) {
        struct cofre_event e = cofre_watch_event(n, i);
        v->behind += e.kv.mod_revision <= v->revision &&
                     !slice_starts(slice_of(e.kv.key.data, e.kv.key.size), own);
    }
    v->is_compacted |= n->canceled;
    v->is_over |= n->canceled || v->behind >= COUNT_MAX ||
                  (n->progress && n->header.revision >= v->revision);
    if (v->is_over) {
        cofre_stop(v->x->client);
    }
}

static void hook_list_count(struct hook_view *v)
{
    struct cofre *c = v->x->client;
    struct buf prefix = BUF_INIT(SIZE_MAX);
    json_t *text = json_object_get(v->row, "prefix");
    const char *base64 =
        json_string_value(json_object_get(v->row, "prefix_base64"));
    if (base64) {
        text_parse_base64(slice_str(base64), &prefix);
    } else {
        buf_append(&prefix, json_string_value(text), json_string_length(text));
    }
    struct cofre_bytes first = {prefix.data, prefix.size};
    struct cofre_watch_options options = {.prefix = true,
                                          .start_revision = v->delivered + 1};
    struct cofre_watcher *w = cofre_watcher_new(c, hook_list_on_news, v);
    int code = cofre_watch_add(w, first, &options);
    while (code == COFRE_OK && !v->is_over) {
        cofre_watch_progress(w);
        code = cofre_run_for(c, PROGRESS_MS);
    }
    cofre_watcher_free(w);
    buf_release(&prefix);
    if (code != COFRE_OK) {
        cli_exit(CLI_EXIT_ERROR, "%s", cli_error_text(c, &v->x->flags.arena));
    }
}

static void hook_list_put_behind(const struct hook_view *v, struct buf *out)
{
    if (v->is_compacted) {
        buf_append_str(out, "behind the last compaction");
    } else if (v->behind >= COUNT_MAX) {
        buf_printf(out, "at least %d changes behind", COUNT_MAX);
    } else if (v->behind) {
        buf_printf(out, "%" PRIu64 " %s behind", v->behind,
                   v->behind == 1 ? "change" : "changes");
    } else {
        buf_append_str(out, "up to date");
    }
}

static void hook_list_put_text(const struct hook_view *v, struct buf *out)
{
    const char *prefix = json_string_value(json_object_get(v->row, "prefix"));
    const char *url = json_string_value(json_object_get(v->row, "url"));
    const char *error =
        json_string_value(json_object_get(v->progress, "error"));
    time_t since = json_integer_value(json_object_get(v->progress, "since"));
    buf_printf(out, "%s  ", v->name);
    text_quote(out, slice_str(prefix ? prefix : "(binary)"));
    buf_append_str(out, "  ");
    cli_put_escaped(out, slice_str(url ? url : "(no URL)"));
    buf_append_str(out, "  ");
    hook_list_put_behind(v, out);
    if (error) {
        char text[64] = "";
        struct tm tm;
        strftime(text, sizeof text, "%Y-%m-%d %H:%M:%S %Z",
                 localtime_r(&since, &tm));
        buf_printf(out, "; failing since %s: ", text);
        cli_put_escaped(out, slice_str(error));
    }
    buf_append_byte(out, '\n');
}

static void hook_list_put_json(const struct hook_view *v, struct buf *out)
{
    json_t *o = json_object();
    json_object_set_new(o, "name", json_string(v->name));
    json_object_update(o, v->row);
    json_object_set_new(o, "delivered", json_integer(v->delivered));
    json_object_set_new(o, "behind",
                        v->is_compacted ? json_null()
                                        : json_integer((json_int_t)v->behind));
    json_object_update_missing(o, v->progress);
    json_object_del(o, "revision");
    char *text = json_dumps(o, JSON_COMPACT);
    buf_append_str(out, out->size > 1 ? "," : "");
    buf_append_str(out, text);
    free(text);
    json_decref(o);
}

static json_t *hook_list_read(struct cofre_bytes value)
{
    json_t *o = json_loadb(value.data, value.size, 0, NULL);
    if (!json_is_object(o)) {
        json_decref(o);
        o = json_object();
    }
    return o;
}

/* Reads the metrics of the leader's endpoint; "": it is none of them. */
static void hook_list_read_leader(struct cli *x, struct buf *ret)
{
    size_t count;
    char **endpoints = cli_endpoints(x, &count);
    for (size_t i = 0; i < count; i++) {
        ret->size = 0;
        if (cli_read_metrics(x, endpoints[i], ret) == 0 &&
            strstr(buf_text(ret), HOOKS_METRIC)) {
            return;
        }
    }
    ret->size = 0;
}

/* The revision that the target has according to these metrics; below 0:
 * unknown. */
static int64_t hook_list_delivered(struct buf *metrics, const char *name)
{
    char *metric = mem_printf(HOOKS_METRIC "{hook=\"%s\"}", name);
    double behind = cli_metric(buf_text(metrics), metric);
    double revision =
        cli_metric(buf_text(metrics), "etcd_debugging_mvcc_current_revision");
    free(metric);
    return behind < 0 ? -1 : (int64_t)(revision - behind);
}

/* The progress of a hook; an empty object: there is none. */
static json_t *hook_list_find_progress(struct cofre_reply *reply,
                                       const char *name)
{
    char *key = mem_printf(HOOKS_PREFIX "%s" HOOKS_PROGRESS, name);
    json_t *found = NULL;
    for (size_t i = 0; i < cofre_reply_kv_count(reply) && !found; i++) {
        struct cofre_kv kv = cofre_reply_kv(reply, i);
        if (slice_eq_str(slice_of(kv.key.data, kv.key.size), key)) {
            found = hook_list_read(kv.value);
        }
    }
    free(key);
    return found ? found : json_object();
}

static void run_hook_list(struct cli *x, int argc, char **argv)
{
    struct cofre_reply *reply;
    struct buf out = BUF_INIT(SIZE_MAX), metrics = BUF_INIT(CLI_METRICS_MAX);
    if (argc) {
        cli_refuse_usage(x, "hook list takes no arguments");
    }
    cli_begin(x, CLI_SIMPLE | CLI_JSON);
    cli_connect(x, true);
    struct cofre_get_options options = {.prefix = true};
    if (cofre_get(x->client, COFRE_STR(HOOKS_PREFIX), &options, &reply) !=
        COFRE_OK) {
        cli_exit(CLI_EXIT_ERROR, "%s",
                 cli_error_text(x->client, &x->flags.arena));
    }
    if (cofre_reply_kv_count(reply)) {
        hook_list_read_leader(x, &metrics);
    }
    buf_append_str(&out, x->format == CLI_JSON ? "[" : "");
    for (size_t i = 0; i < cofre_reply_kv_count(reply); i++) {
        struct cofre_kv kv = cofre_reply_kv(reply, i);
        struct slice name = slice_from(slice_of(kv.key.data, kv.key.size),
                                       sizeof HOOKS_PREFIX - 1);
        if (!hooks_is_name(name)) {
            continue;
        }
        struct hook_view v = {
            .x = x,
            .name = arena_printf(&x->flags.arena, "%.*s", (int)name.size,
                                 (const char *)name.data),
            .row = hook_list_read(kv.value),
            .revision = cofre_reply_header(reply).revision,
        };
        v.progress = hook_list_find_progress(reply, v.name);
        v.delivered =
            json_integer_value(json_object_get(v.progress, "revision"));
        int64_t others[] = {kv.create_revision,
                            hook_list_delivered(&metrics, v.name)};
        for (int k = 0; k < 2; k++) {
            v.delivered = others[k] > v.delivered ? others[k] : v.delivered;
        }
        if (v.delivered < v.revision) {
            hook_list_count(&v);
        }
        if (x->format == CLI_JSON) {
            hook_list_put_json(&v, &out);
        } else {
            hook_list_put_text(&v, &out);
        }
        json_decref(v.row);
        json_decref(v.progress);
    }
    buf_append_str(&out, x->format == CLI_JSON ? "]\n" : "");
    cli_print_buf(&out);
    buf_release(&metrics);
    cofre_reply_free(reply);
}

const struct cli_command cli_hook_list = {
    .name = "list",
    .summary = "Shows how far behind each hook's target is, and why",
    .parent = &cli_hook,
    .run = run_hook_list,
};
