/* store check: tests whether a node would start on a data directory, and prints
 * its content. */
#include <inttypes.h>
#include <stdlib.h>

#include "backup/scratch.h"
#include "base/err.h"
#include "base/text.h"
#include "cli/cli.h"
#include "cli/commands/cluster/apart.h"
#include "restore/restore.h"
#include "store.h"

static const struct pflag check_flags[] = {
    {"wal-dir", PFLAG_STRING, "",
     "directory of the write-ahead log, if it is not in the data directory"},
    {NULL}};

/* Result of the check, from the child process. */
struct finding {
    int err;
    struct restore_check check;
    char why[1024];
};

static void store_check_copy(const char *copy, void *result)
{
    struct finding *f = result;
    f->err = restore_check(copy, &f->check);
    snprintf(f->why, sizeof f->why, "%s", f->err ? restore_error_text() : "");
}

char *store_name_directory(struct cli *x, const char *why, const char *copy,
                           const char *directory)
{
    const char *at = strstr(why, copy);
    return at ? arena_printf(&x->flags.arena, "%.*s%s%s", (int)(at - why), why,
                             directory, at + strlen(copy))
              : arena_strdup(&x->flags.arena, why);
}

static void store_print_json(const struct restore_check *c)
{
    printf("{\"etcd\":%s,\"version\":\"%s\",\"member_id\":%" PRIu64
           ",\"cluster_id\":%" PRIu64 ",\"members\":%u,\"users\":%u"
           ",\"revision\":%" PRId64 ",\"keys\":%" PRId64 ",\"bytes\":%" PRIu64
           ",\"store_index\":%" PRIu64 ",\"log_index\":%" PRIu64
           ",\"term\":%" PRIu64 ",\"torn_bytes\":%" PRIu64 "}\n",
           c->is_etcd ? "true" : "false", c->version, c->member_id,
           c->cluster_id, c->member_count, c->user_count, c->revision,
           c->key_count, c->store_bytes, c->store_index, c->log_last, c->term,
           c->torn_bytes);
}

static void store_print_text(const struct restore_check *c)
{
    struct buf size = BUF_INIT(64);
    text_bytes(&size, c->store_bytes);
    printf("member %" PRIx64 " of cluster %" PRIx64
           ": %u member%s, %u user%s\n",
           c->member_id, c->cluster_id, c->member_count,
           c->member_count == 1 ? "" : "s", c->user_count,
           c->user_count == 1 ? "" : "s");
    printf("revision %" PRId64 ", %" PRId64 " keys, %s", c->revision,
           c->key_count, buf_text(&size));
    if (c->log_last > c->store_index) {
        printf("; %" PRIu64 " later entries come from the log",
               c->log_last - c->store_index);
    }
    putchar('\n');
    buf_release(&size);
    if (c->torn_bytes) {
        printf("The last %" PRIu64 " bytes of the log are an incomplete write, "
               "which will be truncated at startup.\n",
               c->torn_bytes);
    }
    if (c->is_etcd) {
        printf("This data directory was created by etcd %s. cofre would start "
               "from it as the same member, and move etcd's files aside.\n",
               c->version);
    } else {
        puts("A start would work.");
    }
}

static void run_check(struct cli *x, int argc, char **argv)
{
    struct finding f = {0};
    struct buf why = BUF_INIT(1 << 16);
    if (argc != 1) {
        cli_refuse_usage(x,
                         "store check requires one argument: a data directory");
    }
    cli_begin_local(x, CLI_SIMPLE | CLI_JSON);
    scratch_guard(false);
    char *copy = scratch_directory_make(&why);
    if (!copy) {
        cli_exit(CLI_EXIT_ERROR, "%s", buf_text(&why));
    }
    int err =
        restore_copy_member(argv[0], pflag_text(&x->flags, "wal-dir"), copy);
    if (err) {
        cli_exit(CLI_EXIT_ERROR, "%s%s", restore_error_text(),
                 err == ERR_NO_SPACE ? "; set TMPDIR to a different directory"
                                     : "");
    }
    bool is_answered = apart_run(store_check_copy, copy, &f, sizeof f);
    const char *reason = store_name_directory(x, f.why, copy, argv[0]);
    scratch_remove(copy);
    if (!is_answered) {
        cli_exit(CLI_EXIT_ERROR, "the member would fail to start: the store is "
                                 "damaged, and reading it crashes the process");
    }
    if (f.err) {
        cli_exit(CLI_EXIT_ERROR, "the member would fail to start: %s", reason);
    }
    if (x->format == CLI_JSON) {
        store_print_json(&f.check);
    } else {
        store_print_text(&f.check);
    }
    buf_release(&why);
}

static const struct cli_command check = {
    .name = "check",
    .arguments = "[options] <data directory>",
    .summary = "Checks whether a stopped member could start from its data",
    .details = "Copies the data directory of a stopped member to TMPDIR, opens "
               "it as a node does at\nstartup, and reads every record. etcd "
               "data directories are also supported. The\noriginal is not "
               "modified. The exit status is 0 if the member could start.",
    .flags = check_flags,
    .parent = &cli_store,
    .run = run_check,
};

const struct cli_command cli_store = {
    .name = "store",
    .summary = "Checks or repairs the data directory of a stopped member",
    .group = "Cluster maintenance commands",
    .parent = &cli_root,
    .children =
        (const struct cli_command *const[]){&check, &store_repair, NULL}};
