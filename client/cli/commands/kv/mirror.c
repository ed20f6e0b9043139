/*
 * make-mirror copies all keys with a prefix at one revision to another cluster,
 * and then every change, one transaction per revision; copy exits after the
 * first part. With --prune, stale keys are deleted between the two parts.
 * Source and destination have separate clients. The watch's callback writes to
 * the destination synchronously, so that a slow destination throttles the
 * watch.
 */
#include <inttypes.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/mem.h"
#include "cli/cli.h"
#include "cli/core/destination.h"
#include "cli/core/progress.h"
#include "cli/core/scan.h"
#include "copy_leases.h"
#include "hookdef/hookdef.h"
#include "mirror_prune.h"
#include "proto/proto.h"

enum {
    BATCH_FULL_BYTES = 512 << 10,
    /* This is below the default of --max-request-bytes. */
    BATCH_BYTES_MAX = 1500000,
    REPORT_S = 30,
    RETRY_US = 250000,
    COMMIT_TIMEOUT_MS = 5000, /* for a batch's first attempt */
};

struct mirror {
    struct cli *x;
    const char *command;
    struct cofre *to;
    const char *prefix;
    const char *to_prefix;
    int64_t ops_max;
    struct cofre_txn *batch; /* NULL: empty */
    int64_t batch_ops;
    size_t batch_bytes;
    int64_t batch_revision;
    struct copy_leases *leases; /* NULL: keys are written without leases */
    const char *error;
    char last_failure[1024]; /* last printed error of the destination */
    _Atomic int64_t total;
};

static void *mirror_print_totals(void *ctx)
{
    struct mirror *m = ctx;
    for (;;) {
        sleep(REPORT_S);
        printf("%" PRId64 "\n", atomic_load(&m->total));
        fflush(stdout);
    }
    return NULL;
}

/* True if a batch may be sent again: the destination has not executed it, or
 * may have, in which case repeating it changes nothing. */
static bool mirror_is_transient(int code)
{
    return code == COFRE_UNAVAILABLE || code == COFRE_DEADLINE_EXCEEDED;
}

/* make-mirror retries without limit, so it prints each new reason once. */
static void mirror_report_failure(void *ctx, const struct cofre_failure *f)
{
    struct mirror *m = ctx;
    if (strcmp(m->last_failure, f->text) != 0) {
        snprintf(m->last_failure, sizeof m->last_failure, "%s", f->text);
        fprintf(stderr, "%s: destination %s: %s\n", m->command, f->target,
                f->text);
    }
}

static void send_batch(struct mirror *m)
{
    if (!m->batch) {
        return;
    }
    bool succeeded;
    int code;
    uint64_t timeout_ms = COMMIT_TIMEOUT_MS;
    cofre_set_call_timeout(m->to, timeout_ms);
    while ((code = cofre_txn_commit(m->to, m->batch, &succeeded, NULL)) !=
           COFRE_OK) {
        if (!mirror_is_transient(code)) {
            const char *text = cli_error_text(m->to, &m->x->flags.arena);
            if (code == COFRE_NOT_FOUND && m->leases &&
                copy_leases_revive(m->leases)) {
                continue;
            }
            cli_exit(CLI_EXIT_ERROR, "%s", text);
        }
        usleep(RETRY_US);
        timeout_ms *= 2; /* the network may be slow */
        cofre_set_call_timeout(m->to, timeout_ms);
    }
    cofre_txn_free(m->batch);
    m->batch = NULL;
    if (m->leases) {
        copy_leases_end_batch(m->leases);
    }
    atomic_fetch_add(&m->total, m->batch_ops);
    cli_progress_add((uint64_t)m->batch_ops);
    m->batch_ops = 0;
    m->batch_bytes = 0;
}

static void mirror_add_to_batch(struct mirror *m, const struct cofre_kv *kv,
                                bool is_delete)
{
    struct slice source = slice_of(kv->key.data, kv->key.size);
    if (slice_starts(source, slice_str(HOOKS_PREFIX)) &&
        !cli_emulates_etcd(m->x)) {
        return; /* both clusters would post each change */
    }
    size_t cut = strlen(m->prefix), put = strlen(m->to_prefix);
    size_t bytes = put + kv->key.size - cut + kv->value.size;
    if (m->batch_ops >= m->ops_max || m->batch_bytes >= BATCH_FULL_BYTES ||
        m->batch_bytes + bytes > BATCH_BYTES_MAX) {
        send_batch(m);
    }
    int64_t lease = 0;
    if (m->leases && kv->lease &&
        (lease = copy_leases_use(m->leases, kv->lease)) == 0) {
        return;
    }
    /* the key's name in the destination */
    uint8_t *name = mem_alloc(put + kv->key.size - cut + 1);
    memcpy(name, m->to_prefix, put);
    memcpy(name + put, (const uint8_t *)kv->key.data + cut, kv->key.size - cut);
    struct cofre_bytes key = {name, put + kv->key.size - cut};
    if (!m->batch) {
        m->batch = cofre_txn_new();
    }
    if (is_delete) {
        cofre_txn_delete(m->batch, true, key, (struct cofre_bytes){0});
    } else {
        cofre_txn_put(m->batch, true, key, kv->value, lease);
    }
    m->batch_ops++;
    m->batch_bytes += bytes;
    m->batch_revision = kv->mod_revision;
    free(name);
}

/* ---- initial copy ---- */

_Noreturn static void source_failed(struct mirror *m)
{
    cli_exit(CLI_EXIT_ERROR, "%s",
             cli_error_text(m->x->client, &m->x->flags.arena));
}

static void mirror_read_page(struct mirror *m, struct cli_page *page,
                             struct cofre_bytes from, struct cofre_bytes end,
                             int64_t revision)
{
    int code;
    while ((code = cli_page_read(page, m->x->client, from, end, revision)) !=
           COFRE_OK) {
        /* On a terminal a source that refuses connections is reported. */
        bool is_refused = code == COFRE_UNAVAILABLE && revision == 0 &&
                          cli_progress_is_shown(m->x);
        if (!mirror_is_transient(code) || is_refused) {
            source_failed(m);
        }
        usleep(RETRY_US);
    }
}

/* Copies all keys page by page. All pages are read at the revision of the first
 * one, which is returned. */
static int64_t copy_all(struct mirror *m)
{
    struct arena *a = &m->x->flags.arena;
    struct cofre_bytes prefix = COFRE_STR(m->prefix);
    uint8_t *end_bytes = arena_alloc(a, prefix.size + 1);
    struct cofre_bytes end = {end_bytes, cofre_prefix_end(prefix, end_bytes)};
    struct buf from = BUF_INIT(SIZE_MAX);
    int64_t revision = 0;
    struct cli_page page = {0};
    buf_append(&from, prefix.data, prefix.size);
    if (from.size == 0) {
        buf_append_byte(&from, 0);
    }
    cli_progress_begin(m->x, "copying",
                       cli_progress_is_shown(m->x)
                           ? cli_count_keys(m->x->client, m->prefix)
                           : 0);
    do {
        mirror_read_page(m, &page, (struct cofre_bytes){from.data, from.size},
                         end, revision);
        revision = revision ? revision : page.store_revision;
        for (size_t i = 0; i < page.count; i++) {
            mirror_add_to_batch(m, &page.kvs[i], false);
        }
        send_batch(m);
        if (page.has_more) {
            cli_page_next(&page, &from);
        }
    } while (page.has_more);
    cli_page_release(&page);
    cli_progress_end();
    buf_release(&from);
    return revision;
}

static void mirror_delete_stale(void *ctx, struct slice source_key)
{
    const struct cofre_kv kv = {.key = {source_key.data, source_key.size}};
    mirror_add_to_batch(ctx, &kv, true);
}

/* Like copy_all(), but the destination ends up with no other keys under its
 * prefix. Nothing is deleted unless the copy has succeeded. */
static int64_t mirror_copy_and_prune(struct mirror *m)
{
    const struct mirror_prune prune = {.x = m->x,
                                       .source = {m->x->client, m->prefix},
                                       .destination = {m->to, m->to_prefix},
                                       .on_stale = mirror_delete_stale,
                                       .ctx = m};
    if (cli_progress_is_shown(m->x)) {
        /* On a terminal a source that refuses connections is reported. */
        destination_check(m->x, m->x->client);
    }
    mirror_prune_check(&prune);
    int64_t revision = copy_all(m);
    uint64_t count = mirror_prune_run(&prune, revision);
    send_batch(m);
    fprintf(stderr, "%s: pruned %" PRIu64 " key%s\n", m->command, count,
            count == 1 ? "" : "s");
    return revision;
}

/* ---- changes ---- */

static void mirror_on_news(void *ctx, const struct cofre_watch_news *n)
{
    struct mirror *m = ctx;
    if (n->canceled) {
        m->error = arena_strdup(&m->x->flags.arena, n->compact_revision
                                                        ? PROTO_COMPACTED_TEXT
                                                        : n->cancel_reason);
        cofre_stop(m->x->client);
        return;
    }
    for (size_t i = 0; i < n->event_count; i++) {
        struct cofre_event e = cofre_watch_event(n, i);
        if (m->batch && e.kv.mod_revision > m->batch_revision) {
            send_batch(m);
        }
        mirror_add_to_batch(m, &e.kv, e.is_delete);
    }
    send_batch(m);
}

static void mirror_follow(struct mirror *m, int64_t from)
{
    struct cofre *c = m->x->client;
    struct cofre_watch_options options = {.prefix = true,
                                          .start_revision = from};
    struct cofre_watcher *w = cofre_watcher_new(c, mirror_on_news, m);
    int code = cofre_watch_add(w, COFRE_STR(m->prefix), &options);
    if (code == COFRE_OK) {
        code = cofre_run(c);
    }
    cofre_watcher_free(w);
    if (code != COFRE_OK) {
        source_failed(m);
    }
}

/* Reads the flags that both commands have, and connects to both clusters. */
static void mirror_open(struct mirror *m, struct cli *x, const char *prefix,
                        const char *destination)
{
    struct pflag_set *f = &x->flags;
    bool no_prefix = pflag_bool(f, "no-dest-prefix");
    if (no_prefix && *pflag_text(f, "dest-prefix")) {
        cli_exit(CLI_EXIT_BAD_ARGS, "`--dest-prefix` and `--no-dest-prefix` "
                                    "cannot be set at the same time, choose "
                                    "one");
    }
    m->x = x;
    m->prefix = prefix;
    m->to_prefix = no_prefix ? ""
                   : *pflag_text(f, "dest-prefix")
                       ? pflag_text(f, "dest-prefix")
                       : m->prefix;
    m->ops_max = pflag_int(f, "max-txn-ops");
    if (m->ops_max < 1) {
        cli_exit(CLI_EXIT_BAD_ARGS, "--max-txn-ops must be at least 1");
    }
    cli_begin(x, CLI_TEXT_ONLY);
    m->to = destination_open(
        x, (struct cofre_config){.endpoints = destination,
                                 .on_failed = mirror_report_failure,
                                 .ctx = m});
    cli_connect(x, false);
}

static void run_make_mirror(struct cli *x, int argc, char **argv)
{
    static struct mirror m = {.command = "make-mirror"};
    pthread_t reporter;
    if (argc != 1) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "make-mirror takes one destination argument");
    }
    int64_t from = pflag_int(&x->flags, "rev");
    bool prunes = pflag_bool(&x->flags, "prune");
    if (prunes && from > 0) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "--prune requires the initial copy, which --rev skips; use "
                 "only one of them");
    }
    mirror_open(&m, x, pflag_text(&x->flags, "prefix"), argv[0]);
    pthread_create(&reporter, NULL, mirror_print_totals, &m);
    if (from <= 0) {
        from = (prunes ? mirror_copy_and_prune(&m) : copy_all(&m)) + 1;
    }
    mirror_follow(&m, from);
    cli_exit(CLI_EXIT_ERROR, "%s", m.error);
}

static void run_copy(struct cli *x, int argc, char **argv)
{
    static struct mirror m = {.command = "copy"};
    if (argc != 2) {
        cli_refuse_usage(
            x, "copy requires a prefix (\"\" for all keys) and a destination");
    }
    mirror_open(&m, x, argv[0], argv[1]);
    /* Later failures are retried without limit, as make-mirror does. */
    destination_check(x, x->client);
    cofre_set_call_timeout(x->client, 0);
    destination_check(x, m.to);
    struct copy_leases leases = {.x = x, .to = m.to};
    m.leases = pflag_bool(&x->flags, "no-leases") ? NULL : &leases;
    int64_t revision = copy_all(&m);
    m.leases = NULL;
    idmap_release(&leases.by_source);
    cofre_close(m.to);
    printf("%" PRId64 " keys copied, as at revision %" PRId64 "\n",
           atomic_load(&m.total), revision);
}

/* clang-format off */
#define MIRROR_FLAGS                                                           \
    DESTINATION_FLAGS,                                                         \
    {"dest-prefix", PFLAG_STRING, "",                                          \
     "prefix to use in the destination instead of the source prefix"}, \
    {"max-txn-ops", PFLAG_INT, "128", \
     "maximum number of operations per transaction"}, \
    {"no-dest-prefix", PFLAG_BOOL, "false", "write the keys without the prefix"}
/* clang-format on */

static const struct pflag mirror_flags[] = {
    {"prefix", PFLAG_STRING, "", "copy only keys with this prefix"},
    {"prune", PFLAG_BOOL, "false",
     "after the initial copy, delete the keys under the destination prefix "
     "that the source does not have"},
    {"rev", PFLAG_INT, "0",
     "start with the changes at this revision (0: copy everything first)"},
    MIRROR_FLAGS,
    {NULL}};
static const struct pflag copy_flags[] = {
    {"no-leases", PFLAG_BOOL, "false",
     "write the keys without their leases, so that they do not expire"},
    MIRROR_FLAGS,
    {NULL}};

const struct cli_command cli_make_mirror = {
    .name = "make-mirror",
    .arguments = "[options] <destination>",
    .summary =
        "Copies a cluster's keys to another cluster and keeps them in sync",
    .details =
        "Copies the keys with a prefix to another cluster, and then each "
        "change to them.\nKeys that were deleted while the mirror was not "
        "running stay in the destination,\nunless you use --prune. It deletes "
        "every key under the destination prefix that the\nsource does not "
        "have, whoever wrote it, except for webhooks. Without --prefix or\n"
        "--dest-prefix, or with --no-dest-prefix, that is the whole "
        "destination.\n\n"
        "  make-mirror --prefix app/ other:2379\n"
        "  make-mirror --prefix app/ --prune other:2379",
    .group = "Utility commands",
    .flags = mirror_flags,
    .parent = &cli_root,
    .run = run_make_mirror,
};
const struct cli_command cli_copy = {
    .name = "copy",
    .arguments = "[options] <prefix> <destination>",
    .summary = "Copies the keys with a prefix to another cluster",
    .details = "Copies the keys with this prefix, all from the same revision, "
               "to another cluster and\nexits. Other keys in the destination "
               "are kept. Leases are granted in the destination\nwith the same "
               "IDs and their full TTL.\n\n  copy app/ other:2379\n  copy app/ "
               "other:2379 --dest-prefix old/",
    .group = "Utility commands",
    .flags = copy_flags,
    .parent = &cli_root,
    .run = run_copy,
};
