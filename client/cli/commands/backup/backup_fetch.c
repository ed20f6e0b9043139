/* backup fetch and prove, and host restorable: they read one state of a
 * repository. */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/param.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#include "backup.h"
#include "backup/recovery.h"
#include "backup/scratch.h"
#include "base/err.h"
#include "base/file.h"
#include "base/mem.h"
#include "base/revision_clock.h"

#define AT_FLAG                                                  \
    {                                                            \
        "at", PFLAG_STRING, "",                                  \
            "restore to this point (requires backups made with " \
            "--follow): " AT_HELP                                \
    }

static const struct pflag fetch_flags[] = {
    {"prefix", PFLAG_STRING, "",
     "fetch only the keys with this prefix and their leases, without users"},
    AT_FLAG,
    BACKUP_IDENTITY_FLAG,
    {NULL}};
static const struct pflag restorable_flags[] = {
    AT_FLAG,
    {"bump", PFLAG_BOOL, "false",
     "print the --bump-revision that raises this state above all revisions "
     "that clients may have seen"},
    BACKUP_IDENTITY_FLAG,
    {NULL}};
static const struct pflag prove_flags[] = {BACKUP_IDENTITY_FLAG, {NULL}};

/* ---- fetch ---- */

/* Returns the path for the fetched file. fetch renames the complete file to
 * this path, which would replace a device or a pipe. */
static const char *backup_fetch_target(struct cli *x, const char *path,
                                       const char *name)
{
    struct stat st;
    if (stat(path, &st) != 0 || S_ISREG(st.st_mode)) {
        return path;
    }
    if (!S_ISDIR(st.st_mode)) {
        cli_exit(CLI_EXIT_INVALID_INPUT, "%s is neither a file nor a directory",
                 path);
    }
    return arena_printf(&x->flags.arena, "%s/%s", path, name);
}

static bool backup_fetch_note_key(void *ctx, const struct restore_key *key)
{
    *(bool *)ctx = true;
    return false;
}

/* An empty part is valid, but usually means that the prefix is mistyped. */
static void backup_fetch_warn_of_empty(struct cli *x, const char *path,
                                       const char *prefix)
{
    bool has_key = false;
    void *end = arena_alloc(&x->flags.arena, strlen(prefix));
    struct backup_range range = {
        .where = path,
        .at = "",
        .first = slice_str(prefix),
        .end = slice_of(end, cofre_prefix_end(COFRE_STR(prefix), end)),
        .visit = backup_fetch_note_key,
        .ctx = &has_key};
    backup_read_range(x, &range);
    if (!has_key) {
        fprintf(stderr, "Warning: the backup has no keys under %s.\n",
                cli_quoted(&x->flags.arena, range.first));
    }
}

static void backup_fetch_state(struct cli *x, const char *where, FILE *into,
                               struct backup_state *ret)
{
    const char *prefix = pflag_text(&x->flags, "prefix");
    const char *at = pflag_text(&x->flags, "at");
    struct scratch_unnamed whole;
    if (!pflag_given(&x->flags, "prefix")) {
        backup_copy(x, where, at, (struct recovery_options){0}, into, ret);
        return;
    }
    if (!*prefix) {
        cli_exit(CLI_EXIT_BAD_ARGS, "--prefix must not be empty");
    }
    backup_open_unnamed(&whole, scratch_place());
    backup_copy(x, where, at, (struct recovery_options){0}, whole.file, ret);
    if (restore_extract(whole.path, slice_str(prefix), fileno(into)) != 0) {
        cli_exit(CLI_EXIT_ERROR, "%s", restore_error_text());
    }
    scratch_unnamed_close(&whole);
    ret->text =
        arena_printf(&x->flags.arena, "%s of %s",
                     cli_quoted(&x->flags.arena, slice_str(prefix)), ret->text);
}

/* In a repository, the fetched file would replace a backup or count as another
 * history. */
static void backup_fetch_check_target(const char *target)
{
    struct buf why = BUF_INIT(REPOSITORY_WHY_MAX);
    struct repository *d = NULL;
    struct repository_list list = {0};
    struct stat st;
    if (stat(target, &st) == 0 && S_ISDIR(st.st_mode) &&
        repository_open(target, false, &d, &why) == 0) {
        if (repository_list(d, &list, &why) == 0 && list.count &&
            !repository_lacks_sum(d, list.all[0].name)) {
            cli_exit(CLI_EXIT_BAD_ARGS,
                     "%s contains backups; fetch into a different directory, "
                     "or specify a file name",
                     target);
        }
        repository_list_release(&list);
        repository_close(d);
    }
    buf_release(&why);
}

static void run_fetch(struct cli *x, int argc, char **argv)
{
    struct backup_state state;
    struct buf why = BUF_INIT(REPOSITORY_WHY_MAX);
    int fd = -1;
    at_check(pflag_text(&x->flags, "at"));
    if (argc != 2) {
        cli_refuse_usage(x, "backup fetch requires two arguments: the backup "
                            "location and an output file");
    }
    cli_begin_local(x, CLI_TEXT_ONLY);
    if (strcmp(argv[1], "-") == 0) {
        cli_exit(
            CLI_EXIT_BAD_ARGS,
            "backup fetch cannot write to standard output; specify a file");
    }
    backup_protect_file(x, argv[1]);
    scratch_guard(false);
    backup_fetch_check_target(argv[1]);
    const char *path = backup_fetch_target(x, argv[1], "");
    char *part = scratch_file_make(cli_directory_of(x, path), &fd, &why);
    if (!part) {
        backup_refuse(&why);
    }
    FILE *into = fdopen(fd, "w+");
    if (!into) {
        cli_exit(CLI_EXIT_IO, "%s: %s", part, strerror(errno));
    }
    backup_fetch_state(x, argv[0], into, &state);
    struct repository_backup b = state.point.base;
    b.is_compressed = b.is_encrypted = false;
    if (state.point.revision != b.revision) {
        b = (struct repository_backup){
            .revision = state.point.revision,
            .time = state.point.time ? state.point.time : b.time};
    }
    repository_make_name(&b);
    /* In a directory, a part must not pass for a backup of the whole store. */
    path = backup_fetch_target(
        x, argv[1],
        arena_printf(&x->flags.arena, "%s%s",
                     pflag_given(&x->flags, "prefix") ? "part-" : "", b.name));
    if (fsync(fileno(into)) != 0 || rename(part, path) != 0 ||
        file_sync_name(path) != 0) {
        cli_exit(CLI_EXIT_ERROR, "%s: %s", path, strerror(errno));
    }
    fclose(into);
    scratch_remove(part);
    if (pflag_given(&x->flags, "prefix")) {
        backup_fetch_warn_of_empty(x, path, pflag_text(&x->flags, "prefix"));
    }
    printf("Fetched %s as %s\nState: %s\n", state.text, path, state.when);
}

/* ---- prove ---- */

static void backup_fetch_print_comparison(const struct observation *o,
                                          const struct backup_facts *f)
{
    if (f->uncompared_reason) {
        printf("Not compared with the cluster: %s\n", f->uncompared_reason);
        return;
    }
    printf("Compared with the cluster: the same hash at revision %" PRId64
           ", and its %zu leases\n",
           o->revision, o->lease_count);
    if (o->revision < f->revision) {
        printf("Not compared with the cluster: revisions %" PRId64
               " to %" PRId64 ", which came after that hash\n",
               o->revision + 1, f->revision);
    }
}

/* The backup has to reach `revision`. */
static void backup_fetch_prove(struct cli *x, const char *name,
                               const char *path, int64_t revision,
                               const struct observation *observed)
{
    struct backup_facts f;
    struct buf why = BUF_INIT(REPOSITORY_WHY_MAX);
    char *whole = path[0] == '/' ? mem_strdup(path) : realpath(path, NULL);
    int err = ERR_IO;
    if (whole) {
        err = backup_prove(x, whole, observed, &f, &why);
    } else {
        buf_append_str(&why, strerror(errno));
    }
    free(whole);
    if (!err && f.revision < revision && revision > 1) {
        buf_printf(&why, "its content ends at revision %" PRId64, f.revision);
        err = ERR_CORRUPT;
    }
    if (err) {
        bool is_undecided =
            err == ERR_IO || err == ERR_NO_SPACE || err == ERR_TIMEOUT;
        cli_exit(CLI_EXIT_ERROR, "%s %s: %.*s", name,
                 is_undecided ? "could not be verified" : "is damaged",
                 (int)why.size, (const char *)why.data);
    }
    printf("Proved %s: a node started on it and has its revision %" PRId64 ", ",
           name, f.revision);
    if (f.is_counted) {
        printf("its %" PRId64 " keys ", f.key_count);
    }
    printf("and its hash %" PRIx32 "%s\n", f.hash,
           f.is_counted ? "" : " (with --user root it also counts the keys)");
    backup_fetch_print_comparison(observed, &f);
}

static void prove_copy(struct cli *x, const char *where, const char *at,
                       struct backup_state *ret)
{
    struct scratch_unnamed copy;
    struct observation observed = {0};
    backup_open_unnamed(&copy, scratch_place());
    backup_copy(x, where, at,
                (struct recovery_options){.ret_hashed = &observed}, copy.file,
                ret);
    backup_fetch_prove(x, ret->text, copy.path, ret->point.revision, &observed);
    observation_release(&observed);
    scratch_unnamed_close(&copy);
}

/* Tests a random second of the newest recovery window, if there is one. */
static void prove_random_second(struct cli *x, const char *where)
{
    struct repository_list list;
    struct backup_place place;
    struct backup_state state;
    struct buf why = BUF_INIT(REPOSITORY_WHY_MAX);
    size_t count;
    backup_place_open(x, where, &place);
    if (repository_list(place.repository, &list, &why) != 0) {
        backup_refuse(&why);
    }
    struct recovery_window *all = recovery_windows(&list, &count);
    if (count && !place.backup.name[0] &&
        all[count - 1].until >= all[count - 1].from) {
        const struct recovery_window *w = &all[count - 1];
        uint64_t number = 0;
        /* if this fails, `number` stays 0, which is valid too */
        (void)!getrandom(&number, sizeof number, 0);
        struct backup_time_text at = backup_time_text(
            w->from + (int64_t)(number % (uint64_t)(w->until - w->from + 1)));
        printf("Drawn: %s\n", at.text);
        prove_copy(x, where, at.text, &state);
    }
    free(all);
    repository_list_release(&list);
    repository_close(place.repository);
}

static void run_prove(struct cli *x, int argc, char **argv)
{
    struct backup_state state;
    if (argc != 1) {
        cli_refuse_usage(x, "backup prove requires one argument: a backup "
                            "location, a backup in it, or a file");
    }
    cli_begin_local(x, CLI_TEXT_ONLY);
    scratch_guard(false);
    struct repository_backup b;
    if (backup_is_file(argv[0]) &&
        !repository_parse_name(basename(argv[0]), &b)) {
        backup_fetch_prove(x, argv[0],
                           backup_decode(x, argv[0], scratch_place()), 0,
                           &(struct observation){0});
        return;
    }
    prove_copy(x, argv[0], "", &state);
    if (state.point.unreachable_revision) {
        cli_exit(CLI_EXIT_ERROR,
                 "%s: a change file after revision %" PRId64
                 " is missing; take a new backup",
                 argv[0], state.point.revision);
    }
    prove_random_second(x, state.where);
}

/* ---- restorable: for the start scripts ---- */

enum { EXIT_AMBIGUOUS = 7, EXIT_ABSENT = 8 };

/* Returns the highest revision of all histories, at least `least`. */
static int64_t backup_highest_revision(struct cli *x, const char *where,
                                       int64_t least)
{
    struct buf why = BUF_INIT(REPOSITORY_WHY_MAX);
    struct backup_place place;
    struct repository_list list;
    backup_place_open(x, backup_directory_of(x, where), &place);
    if (repository_list(place.repository, &list, &why) != 0) {
        backup_refuse(&why);
    }
    for (size_t i = 0; i < list.count; i++) {
        least = MAX(least, list.all[i].revision);
    }
    for (size_t i = 0; i < list.change_count; i++) {
        least = MAX(least, list.changes[i].last);
    }
    repository_list_release(&list);
    repository_close(place.repository);
    return least;
}

static void backup_print_bump(struct cli *x, const char *where,
                              int64_t revision)
{
    struct repository_backup b;
    int64_t highest =
        backup_is_file(where) && !repository_parse_name(basename(where), &b)
            ? revision
            : backup_highest_revision(x, where, revision);
    int64_t target = revision_clock_now();
    if (target <= highest) {
        target =
            MIN(highest, INT64_MAX - REVISIONS_LOST_MAX) + REVISIONS_LOST_MAX;
        fprintf(stderr,
                "Warning: the backups go up to revision %" PRId64
                ", which is ahead of this host's clock; if an earlier restore "
                "was never backed up, its clients may miss changes\n",
                highest);
    }
    printf("%" PRId64 "\n", target - revision);
}

static void backup_run_restorable(struct cli *x, int argc, char **argv)
{
    struct buf why = BUF_INIT(REPOSITORY_WHY_MAX);
    struct recovery_point p = {0};
    struct restore_status status;
    struct backup_place place;
    struct repository_list list;
    const char *text = pflag_text(&x->flags, "at");
    if (argc != 1) {
        cli_refuse_usage(x, "host restorable requires one argument");
    }
    cli_begin_local(x, CLI_TEXT_ONLY);
    if (backup_is_file(argv[0])) {
        if (restore_status_read(backup_decode(x, argv[0], scratch_place()),
                                scratch_place(), &status) != 0) {
            cli_exit(CLI_EXIT_ERROR, "%s", restore_error_text());
        }
        p.revision = status.store_revision;
    } else if (strncasecmp(argv[0], "s3:", 3) != 0 &&
               access(backup_directory_of(x, argv[0]), F_OK) != 0 &&
               errno == ENOENT) {
        cli_exit(EXIT_ABSENT, "%s: %s", argv[0], strerror(ENOENT));
    } else {
        struct at at = *text ? backup_read_at(text) : (struct at){0};
        backup_place_open(x, argv[0], &place);
        if (repository_list(place.repository, &list, &why) != 0) {
            backup_refuse(&why);
        }
        int err = ERR_NOT_FOUND;
        if (!place.backup.name[0]) {
            err = recovery_find(place.repository, &list, *text ? &at : NULL, &p,
                                &why);
        } else if (repository_has_backup(list.all, list.count,
                                         place.backup.name)) {
            p.revision = place.backup.revision;
            err = 0;
        } else {
            buf_printf(&why, "%s: no such backup", argv[0]);
        }
        if (err) {
            cli_exit(err == ERR_MISMATCH    ? EXIT_AMBIGUOUS
                     : err == ERR_NOT_FOUND ? EXIT_ABSENT
                                            : CLI_EXIT_ERROR,
                     "%s", buf_text(&why));
        }
        repository_list_release(&list);
        repository_close(place.repository);
    }
    if (pflag_bool(&x->flags, "bump")) {
        backup_print_bump(x, argv[0], p.revision);
        return;
    }
    /* The time of an empty store must not compete with that of real data. */
    printf("%" PRId64 " %lld\n", recovery_is_empty(&p) ? 1 : p.revision,
           recovery_is_empty(&p) ? 0 : (long long)p.time);
}

const struct cli_command cli_host_restorable = {
    .name = "restorable",
    .arguments = "[options] <file | directory | s3://bucket/prefix>",
    .summary =
        "Prints the revision and time of the state that would be restored",
    .details = "Prints the revision and Unix time of the state that would be "
               "restored. The exit status\nis 8 if there is none, and 7 if the "
               "choice among several histories is ambiguous.",
    .flags = restorable_flags,
    .parent = &cli_host,
    .run = backup_run_restorable,
};
const struct cli_command cli_backup_fetch = {
    .name = "fetch",
    .arguments = "[options] <directory | s3://bucket/prefix>[/name] <file>",
    .summary = "Fetches the latest state, a named backup, or a point in time",
    .details =
        "Writes the latest stored state, or the named backup, to a plain "
        "snapshot file and\nchecks it. If the backups were made with \"backup "
        "save --follow\", --at selects any\npoint in time, to the second. "
        "Append /history-NAME to choose one of the histories\nshown by "
        "\"backup list\".\n\n  backup fetch /backups newest.db\n  backup fetch "
        "/backups then.db --at 2026-12-24T14:05:30Z\n  backup fetch /backups "
        "team-a.db --prefix /team-a/",
    .flags = fetch_flags,
    .parent = &cli_backup,
    .run = run_fetch,
};
const struct cli_command cli_backup_prove = {
    .name = "prove",
    .arguments = "<directory | s3://bucket/prefix>[/name] | <file>",
    .summary = "Verifies a backup by starting a node from it",
    .details =
        "Verifies a backup. Restores the latest state, or the named backup, "
        "into a temporary\ndirectory and starts an isolated node from it. The "
        "node's revision, keys and hash are\ncompared with the backup, and the "
        "hash and leases with those that the cluster\nreported. The temporary "
        "data is then removed. The exit status is 0 if the backup is\nvalid. "
        "For backups made with --follow, a random point in time is verified as "
        "well.\n\nThe directory is created in TMPDIR, which needs space for "
        "the backup and for a store\nof the same size.",
    .flags = prove_flags,
    .parent = &cli_backup,
    .run = run_prove,
};
