/* store repair: copies all intact records of a damaged store. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "backup/scratch.h"
#include "base/err.h"
#include "base/text.h"
#include "cli/cli.h"
#include "cli/commands/cluster/apart.h"
#include "restore/restore.h"
#include "store.h"

static const struct pflag repair_flags[] = {
    {"to", PFLAG_STRING, "",
     "new data directory (default: the original name with \".repaired\" "
     "appended)"},
    {"wal-dir", PFLAG_STRING, "",
     "directory of the write-ahead log, if it is not in the data directory"},
    {NULL}};

struct repaired {
    int err;
    uint64_t lost;
    bool has_peers;
    char why[1024];
};

static void print_lost(void *ctx, const struct restore_lost *l)
{
    struct buf key = BUF_INIT(SIZE_MAX);
    if (l->is_uncertain) {
        text_quote(&key, l->key);
        printf("uncertain: a recent conditional write to %s may have a "
               "different result\n",
               buf_text(&key));
        buf_release(&key);
        return;
    }
    ++*(uint64_t *)ctx;
    if (l->revision) {
        printf("lost: revision %" PRId64, l->revision);
    } else {
        printf("lost: records of unknown revisions");
    }
    if (l->key.size) {
        text_quote(&key, l->key);
        printf(" of the key %s", buf_text(&key));
    }
    if (l->now > l->revision) {
        printf("; its current value is intact");
    } else if (l->now) {
        printf("; it reverts to its value at revision %" PRId64, l->now);
    } else if (l->key.size) {
        printf("; the key no longer exists");
    }
    putchar('\n');
    buf_release(&key);
}

static void store_repair_copy(const char *directory, void *result)
{
    struct repaired *r = result;
    r->err = restore_repair(directory, print_lost, &r->lost, &r->has_peers);
    snprintf(r->why, sizeof r->why, "%s", r->err ? restore_error_text() : "");
}

/* The parent directory. The copy is made there, so that rename() works: it
 * needs the same file system. */
static char *store_repair_parent(struct cli *x, const char *path)
{
    const char *slash = strrchr(path, '/');
    return slash == path ? arena_strdup(&x->flags.arena, "/")
           : slash ? arena_printf(&x->flags.arena, "%.*s", (int)(slash - path),
                                  path)
                   : arena_strdup(&x->flags.arena, ".");
}

static char *without_slashes(struct cli *x, const char *path)
{
    size_t size = strlen(path);
    while (size > 1 && path[size - 1] == '/') {
        size--;
    }
    return arena_printf(&x->flags.arena, "%.*s", (int)size, path);
}

static char *target_of(struct cli *x, const char *from)
{
    const char *given = pflag_text(&x->flags, "to");
    char *to = *given ? without_slashes(x, given)
                      : arena_printf(&x->flags.arena, "%s.repaired",
                                     without_slashes(x, from));
    if (access(to, F_OK) == 0) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "%s already exists; specify a new directory with --to", to);
    }
    return to;
}

static void run_repair(struct cli *x, int argc, char **argv)
{
    struct repaired r = {0};
    struct buf why = BUF_INIT(1 << 16);
    if (argc != 1) {
        cli_refuse_usage(
            x, "store repair requires one argument: a data directory");
    }
    cli_begin_local(x, CLI_SIMPLE);
    const char *to = target_of(x, argv[0]);
    scratch_guard(false);
    char *copy = scratch_directory_make_in(store_repair_parent(x, to), &why);
    if (!copy) {
        cli_exit(CLI_EXIT_ERROR, "%s", buf_text(&why));
    }
    if (restore_copy_member(argv[0], pflag_text(&x->flags, "wal-dir"), copy) !=
        0) {
        cli_exit(CLI_EXIT_ERROR, "%s", restore_error_text());
    }
    if (!apart_run(store_repair_copy, copy, &r, sizeof r)) {
        cli_exit(CLI_EXIT_ERROR,
                 "the store's own pages are damaged, and reading them crashes "
                 "the process; restore a backup");
    }
    if (r.err) {
        cli_exit(CLI_EXIT_ERROR, "cannot repair the store: %s; %s",
                 store_name_directory(x, r.why, copy, argv[0]),
                 r.err == ERR_NO_SPACE
                     ? "free up space, or choose another disk with --to"
                     : "restore a backup");
    }
    const char *wal_dir = pflag_text(&x->flags, "wal-dir");
    if (*wal_dir && restore_place_log(argv[0], wal_dir, copy) != 0) {
        cli_exit(CLI_EXIT_ERROR, "%s", restore_error_text());
    }
    if (rename(copy, to) != 0) {
        cli_exit(CLI_EXIT_ERROR, "%s: %s", to, strerror(errno));
    }
    scratch_remove(copy);
    printf("%" PRIu64 " record%s lost; %s has the others.%s\n", r.lost,
           r.lost == 1 ? " is" : "s are", to,
           r.has_peers ? "" : " Start the member on it.");
    if (*wal_dir) {
        puts("The member still needs its --wal-dir.");
    }
    if (r.has_peers) {
        puts("The cluster has other members. If one of them has an intact "
             "store, start this member on its original directory, and nothing "
             "is lost.\n"
             "Otherwise, stop all members, start this one once on the new "
             "directory with --force-new-cluster, and then start the others.");
    } else if (r.lost) {
        puts("The start bumps its revision, so that clients will read all keys "
             "again.");
    }
    buf_release(&why);
}

const struct cli_command store_repair = {
    .name = "repair",
    .arguments = "[options] <data directory>",
    .summary =
        "Salvages the readable data in a damaged store and lists what is lost",
    .details =
        "Copies the data directory of a stopped member and rebuilds the store "
        "in the copy from\nevery record that has a valid checksum. The "
        "original directory is not modified.\nA member of a multi-node cluster "
        "does not need this: it gets a new store from its peers.",
    .flags = repair_flags,
    .parent = &cli_store,
    .run = run_repair,
};
