/*
 * cofrectl history: prints the past values of a key, or all changes under a
 * prefix, with revision, time and caller. They are read by a watch that starts
 * at an old revision. The watch is complete when a progress notification has
 * the revision that was the newest at the start; a server ignores the request
 * for it while the watch lags, so it is repeated. Old etcd versions respond to
 * it too early. There the watch covers all keys, and is complete when it has
 * delivered the newest revision, which always has a change of some key.
 *
 * Changes are printed in batches, because all members are queried for the
 * callers of each batch.
 */
#include <inttypes.h>
#include <stdlib.h>

#include "base/mem.h"
#include "base/text.h"
#include "cli/core/at.h"
#include "cli/core/who.h"

enum { PROGRESS_MS = 50, BATCH_BYTES = 8 << 20 };

struct change {
    struct slice value;
    bool is_delete;
};

static const struct pflag history_flags[] = {
    {"from-key", PFLAG_BOOL, "false", "show the key and all keys after it"},
    {"prefix", PFLAG_BOOL, "false", "show all keys with this prefix"},
    {"since", PFLAG_STRING, "", "show only changes after this point: " AT_HELP},
    {NULL}};

struct reading {
    struct cli *x;
    const struct revision_times *history;
    struct cofre_bytes first, end;
    int64_t from;      /* first revision to print */
    int64_t compacted; /* oldest revision of the server; 0: unknown */
    const char *cancel_reason_text;
    bool is_over;
    bool watches_all; /* the watch covers all keys */
    uint64_t count;   /* number of printed changes */

    struct who *who;
    struct arena arena; /* memory of the current batch */
    struct change *changes;
    struct who_change *callers; /* keys, revisions and callers of `changes` */
    size_t batch, capacity;
};

static void history_print_json(struct reading *r, const struct who_change *c,
                               const struct change *change)
{
    struct buf out = BUF_INIT(INT32_MAX);
    struct times_span s;
    buf_printf(&out, "%s{\"revision\":%" PRId64, r->count ? ",\n" : "",
               c->revision);
    if (times_of(&r->history->times, c->revision, &s) == 0) {
        buf_printf(&out, ",\"from_s\":%" PRId64 ",\"to_s\":%" PRId64, s.from_s,
                   s.to_s);
    }
    if (c->user.size) {
        buf_append_str(&out, ",\"user\":");
        text_json_string(&out, c->user);
    }
    if (c->address.size) {
        buf_append_str(&out, ",\"address\":");
        text_json_string(&out, c->address);
    }
    buf_printf(&out, ",\"type\":\"%s\",\"key\":\"",
               change->is_delete ? "delete" : "put");
    text_base64(&out, c->key);
    if (!change->is_delete) {
        buf_append_str(&out, "\",\"value\":\"");
        text_base64(&out, change->value);
    }
    buf_append_str(&out, "\"}");
    cli_print_buf(&out);
}

/* Appends `by "ann" from 10.0.0.7`. */
static void append_caller(const struct who_change *c, struct buf *out)
{
    if (c->user.size) {
        buf_append_str(out, "by ");
        text_quote(out, c->user);
        buf_append_str(out, c->address.size ? " " : "  ");
    }
    if (c->address.size) {
        buf_append_str(out, "from ");
        buf_append_slice(out, c->address);
        buf_append_str(out, "  ");
    }
}

static void history_print_text(struct reading *r, const struct who_change *c,
                               const struct change *change)
{
    struct buf out = BUF_INIT(INT32_MAX);
    buf_printf(&out, "%" PRId64 "  ", c->revision);
    size_t before = out.size;
    at_time_text(r->history, c->revision, &out);
    buf_append_str(&out, out.size > before ? "  " : "");
    append_caller(c, &out);
    text_quote(&out, c->key);
    if (change->is_delete) {
        buf_append_str(&out, " deleted");
    } else {
        buf_append_str(&out, " = ");
        text_quote(&out, change->value);
    }
    buf_append_byte(&out, '\n');
    cli_print_buf(&out);
}

static void print_batch(struct reading *r)
{
    if (r->batch && r->count == 0) {
        at_explain_missing_times(r->history);
    }
    who_query(r->who, r->callers, r->batch, &r->arena);
    for (size_t i = 0; i < r->batch; i++) {
        if (r->x->format == CLI_JSON) {
            history_print_json(r, &r->callers[i], &r->changes[i]);
        } else {
            history_print_text(r, &r->callers[i], &r->changes[i]);
        }
        r->count++;
    }
    r->batch = 0;
    arena_reset(&r->arena);
}

static struct slice history_keep(struct reading *r, struct cofre_bytes bytes)
{
    return arena_slice(&r->arena, slice_of(bytes.data, bytes.size));
}

static void add_change(struct reading *r, const struct cofre_kv *kv,
                       bool is_delete)
{
    if (r->batch == r->capacity) {
        r->capacity = r->capacity ? 2 * r->capacity : WHO_CHANGES_MAX;
        r->changes = mem_realloc(r->changes, r->capacity * sizeof *r->changes);
        r->callers = mem_realloc(r->callers, r->capacity * sizeof *r->callers);
    }
    r->changes[r->batch] =
        (struct change){history_keep(r, kv->value), is_delete};
    r->callers[r->batch++] = (struct who_change){
        .key = history_keep(r, kv->key), .revision = kv->mod_revision};
}

static bool history_has_key(const struct reading *r, struct cofre_bytes key)
{
    struct slice k = slice_of(key.data, key.size);
    struct slice end = slice_of(r->end.data, r->end.size);
    int order = slice_cmp(k, slice_of(r->first.data, r->first.size));
    bool has_no_end = end.size == 1 && *(const char *)end.data == 0;
    return end.size == 0 ? order == 0
                         : order >= 0 && (has_no_end || slice_cmp(k, end) < 0);
}

static void history_on_news(void *ctx, const struct cofre_watch_news *n)
{
    struct reading *r = ctx;
    if (n->canceled) {
        /* With a reason, the revision exists but is too large to be sent. */
        bool has_reason = n->cancel_reason && n->cancel_reason[0];
        r->compacted = has_reason ? 0 : n->compact_revision;
        r->cancel_reason_text = arena_strdup(
            &r->x->flags.arena, n->cancel_reason ? n->cancel_reason : "");
        cofre_stop(r->x->client);
    }
    for (size_t i = 0; i < n->event_count; i++) {
        struct cofre_event e = cofre_watch_event(n, i);
        if (e.kv.mod_revision <= r->history->revision &&
            (!r->watches_all || history_has_key(r, e.kv.key))) {
            add_change(r, &e.kv, e.is_delete);
        }
        r->is_over |=
            r->watches_all && e.kv.mod_revision >= r->history->revision;
    }
    if (r->batch >= WHO_CHANGES_MAX || r->arena.used > BATCH_BYTES) {
        cofre_stop(r->x->client);
    }
    if (!n->canceled && (n->progress || n->event_count) &&
        n->header.revision >= r->history->revision) {
        r->is_over = n->progress || r->is_over;
        cofre_stop(r->x->client);
    }
}

/* Adds the value that a single key had at the first readable revision, whose
 * own change may be compacted. */
static void add_first(struct reading *r)
{
    struct cofre_reply *reply = NULL;
    struct cofre_get_options options = {.revision = r->from};
    if (r->end.size || r->from > r->history->revision ||
        cofre_get(r->x->client, r->first, &options, &reply) != COFRE_OK) {
        return; /* the watch will report the error */
    }
    if (cofre_reply_kv_count(reply)) {
        struct cofre_kv kv = cofre_reply_kv(reply, 0);
        if (kv.mod_revision < r->from) {
            add_change(r, &kv, false);
        }
    }
    cofre_reply_free(reply);
}

/* With r->watches_all: the change of the newest revision may be compacted, so
 * that no event would end the watch. What is left of it is then read from the
 * store. */
static bool read_compacted_newest(struct reading *r)
{
    struct cofre *c = r->x->client;
    struct cofre_reply *reply = NULL;
    struct cofre_get_options before = {.revision = r->from - 1,
                                       .keys_only = true};
    struct cofre_get_options newest = {.revision = r->from,
                                       .range_end = r->end};
    if (!r->watches_all || r->from < r->history->revision || r->from <= 1 ||
        cofre_get(c, r->first, &before, NULL) != COFRE_OUT_OF_RANGE) {
        return false;
    }
    if (cofre_get(c, r->first, &newest, &reply) != COFRE_OK) {
        cli_exit(CLI_EXIT_ERROR, "%s", cli_error_text(c, &r->x->flags.arena));
    }
    for (size_t i = 0; i < cofre_reply_kv_count(reply); i++) {
        struct cofre_kv kv = cofre_reply_kv(reply, i);
        if (kv.mod_revision == r->from) {
            add_change(r, &kv, false);
        }
    }
    cofre_reply_free(reply);
    return true;
}

/* Prints the changes from r->from on. False: they are compacted, and
 * r->compacted has the oldest readable revision. */
static bool read_changes(struct reading *r)
{
    struct cofre *c = r->x->client;
    struct cofre_bytes zero = {"", 1};
    if (read_compacted_newest(r)) {
        return true;
    }
    struct cofre_watcher *w = cofre_watcher_new(c, history_on_news, r);
    struct cofre_watch_options options = {
        .range_end = r->watches_all ? zero : r->end, .start_revision = r->from};
    int code = cofre_watch_add(w, r->watches_all ? zero : r->first, &options);
    while (code == COFRE_OK && !r->is_over && !r->cancel_reason_text) {
        if (!r->watches_all) {
            cofre_watch_progress(w);
        }
        code = cofre_run_for(c, PROGRESS_MS);
        print_batch(r);
    }
    cofre_watcher_free(w);
    if (code != COFRE_OK) {
        cli_exit(CLI_EXIT_ERROR, "%s", cli_error_text(c, &r->x->flags.arena));
    }
    if (r->cancel_reason_text && r->compacted <= r->from) {
        cli_exit(CLI_EXIT_ERROR, "%s%s", r->cancel_reason_text,
                 r->watches_all ? "; on etcd before 3.4.25 or 3.5.8, history "
                                  "requires permission to read all keys"
                                : "");
    }
    return r->cancel_reason_text == NULL;
}

static bool history_must_watch_all(struct cli *x)
{
    struct cofre_status status;
    if (cofre_status(x->client, &status) != COFRE_OK) {
        cli_exit(CLI_EXIT_ERROR, "%s",
                 cli_error_text(x->client, &x->flags.arena));
    }
    return !cofre_progress_is_exact(status.version);
}

static void run_history(struct cli *x, int argc, char **argv)
{
    struct revision_times h;
    struct reading r = {.x = x, .history = &h};
    ProtobufCBinaryData first, end = {0};
    at_check(pflag_text(&x->flags, "since"));
    if (argc != 1) {
        cli_refuse_usage(x,
                         "history requires a key, or a prefix with --prefix");
    }
    cli_begin(x, CLI_SIMPLE | CLI_JSON);
    cli_set_range(&x->flags, argv[0], NULL, &first, &end);
    r.first = (struct cofre_bytes){first.data, first.len};
    r.end = (struct cofre_bytes){end.data, end.len};
    cli_connect(x, true);
    at_query_history(x, &h);
    const char *since = pflag_text(&x->flags, "since");
    r.from = *since               ? at_revision(x, &h, since) + 1
             : h.compact_revision ? h.compact_revision
                                  : 1;
    r.watches_all = history_must_watch_all(x);
    arena_init(&r.arena);
    r.who = who_new(x);
    printf("%s", x->format == CLI_JSON ? "[" : "");
    if (*pflag_text(&x->flags, "since") == 0) {
        add_first(&r);
    }
    while (r.from <= h.revision && !read_changes(&r)) {
        r.from = r.compacted;
        r.cancel_reason_text = NULL;
        add_first(&r);
    }
    print_batch(&r);
    printf("%s", x->format == CLI_JSON ? "]\n" : "");
    who_free(r.who);
    arena_release(&r.arena);
    free(r.changes);
    free(r.callers);
    times_release(&h.times);
    if (r.count == 0 && x->format != CLI_JSON) {
        cli_exit(CLI_EXIT_ERROR, "no changes since revision %" PRId64,
                 r.from - 1);
    }
}

const struct cli_command cli_history = {
    .name = "history",
    .arguments = "[options] <key>",
    .summary = "Prints the past values of a key, with revisions and times",
    .details =
        "Prints the past values of a key, or the changes to all keys with a "
        "prefix, with\ntheir revisions and times. The history goes back to the "
        "last compaction. If a\nmember recorded the user and address of the "
        "client that made a change, they are\nshown after the time.\n\n  "
        "history app/a\n  history --prefix app/ --since 10m",
    .group = "Key-value commands",
    .flags = history_flags,
    .parent = &cli_root,
    .run = run_history,
};
