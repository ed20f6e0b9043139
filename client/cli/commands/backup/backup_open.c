/* Turns an argument that names backups into a plain snapshot. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <sys/stat.h>
#include <unistd.h>

#include "backup.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/file.h"
#include "cli/core/progress.h"

_Noreturn void backup_refuse(const struct buf *why)
{
    cli_exit(CLI_EXIT_ERROR, "%.*s", (int)why->size, (const char *)why->data);
}

struct at backup_read_at(const char *text)
{
    time_t now = clock_unix_s();
    struct at at = at_read(text, now);
    at_resolve_age(&at, now);
    return at;
}

void backup_open_unnamed(struct scratch_unnamed *u, const char *directory)
{
    struct buf why = BUF_INIT(REPOSITORY_WHY_MAX);
    if (scratch_unnamed_open(u, directory, &why) != 0) {
        backup_refuse(&why);
    }
}

/* ---- places ---- */

/* An existing directory is treated as one, whatever its name. */
static bool backup_names_history(const char *where, uint64_t *ret)
{
    const char *name = basename(where);
    size_t size = strlen(RECOVERY_HISTORY_PREFIX);
    return strncmp(name, RECOVERY_HISTORY_PREFIX, size) == 0 &&
           label_history_parse(name + size, ret) && access(where, F_OK) != 0;
}

const char *backup_directory_of(struct cli *x, const char *where)
{
    struct repository_backup b;
    uint64_t history;
    return repository_parse_name(basename(where), &b) ||
                   backup_names_history(where, &history)
               ? cli_directory_of(x, where)
               : where;
}

bool backup_is_file(const char *where)
{
    struct stat st;
    return stat(where, &st) == 0 && S_ISREG(st.st_mode);
}

void backup_place_open(struct cli *x, const char *where,
                       struct backup_place *ret)
{
    struct buf why = BUF_INIT(REPOSITORY_WHY_MAX);
    uint64_t history;
    *ret = (struct backup_place){0};
    repository_parse_name(basename(where), &ret->backup);
    if (repository_open(backup_directory_of(x, where), false, &ret->repository,
                        &why) != 0) {
        backup_refuse(&why);
    }
    repository_set_keys(ret->repository, NULL, backup_identities(x));
    if (backup_names_history(where, &history)) {
        repository_select(ret->repository, history);
    }
}

/* ---- a state of a repository ---- */

static void backup_print_skipped(const char *why)
{
    fprintf(stderr,
            "Warning: %s. All keys are present, but leases without keys and "
            "the compact revision may be out of date.\n",
            why);
}

/* A running backup save may remove files after the repository was listed; then
 * the state is chosen again. `list` is the last listing. */
static int backup_copy_state(struct repository *d, const struct at *at,
                             struct recovery_options options, FILE *into,
                             struct repository_list *list,
                             struct recovery_point *ret, struct buf *why)
{
    options.skipped = backup_print_skipped;
    int err = repository_list(d, list, why);
    while (!err && (err = recovery_find(d, list, at, ret, why)) == 0) {
        struct buf ignored = BUF_INIT(REPOSITORY_WHY_MAX);
        struct repository_list now;
        err = recovery_fetch(d, list, ret, options, into, why);
        bool is_listed =
            err == ERR_NOT_FOUND && repository_list(d, &now, &ignored) == 0;
        buf_release(&ignored);
        if (!is_listed) {
            break;
        }
        repository_list_release(list);
        *list = now;
        if (!repository_has_backup(list->all, list->count, ret->base.name)) {
            buf_reset(why, why->max);
            rewind(into);
            err = ftruncate(fileno(into), 0) == 0 ? 0 : ERR_IO;
        }
    }
    return err;
}

static void backup_print_doubts(const struct recovery_point *p)
{
    if (p->revision_latest > p->revision) {
        fprintf(stderr,
                "Revisions %" PRId64 " to %" PRId64
                " may have been written before or after that time; they are "
                "not included.\n",
                p->revision + 1, p->revision_latest);
    }
    if (p->unreachable_revision) {
        fprintf(stderr,
                "Warning: revisions %" PRId64 " to %" PRId64
                " cannot be restored because a required file is missing.\n",
                p->revision + 1, p->unreachable_revision);
    }
}

void backup_copy(struct cli *x, const char *where, const char *at,
                 struct recovery_options options, FILE *into,
                 struct backup_state *ret)
{
    struct buf why = BUF_INIT(REPOSITORY_WHY_MAX);
    struct arena *a = &x->flags.arena;
    struct repository_list list = {0};
    struct backup_place place;
    struct at time = *at ? backup_read_at(at) : (struct at){0};
    struct repository_backup unused;
    if (*at && (backup_is_file(where) ||
                repository_parse_name(basename(where), &unused))) {
        cli_exit(CLI_EXIT_BAD_ARGS, "--at requires a backup directory or "
                                    "s3://bucket/prefix, not a single backup");
    }
    backup_place_open(x, where, &place);
    struct repository *d = place.repository;
    const struct repository_backup *named = &place.backup;
    *ret = (struct backup_state){.point = {.revision = named->revision,
                                           .base = *named,
                                           .time = named->time},
                                 .where = where};
    const struct recovery_point *p = &ret->point;
    cli_progress_begin(x, "fetching the backup", 0);
    cli_progress_watch_file(fileno(into));
    int err = named->name[0]
                  ? repository_fetch(d, named->name, into, &why)
                  : backup_copy_state(d, *at ? &time : NULL, options, into,
                                      &list, &ret->point, &why);
    cli_progress_end();
    if (!err && options.ret_hashed && !options.ret_hashed->has_hash) {
        err = repository_fetch_observation(d, p->base.name, options.ret_hashed,
                                           &why);
        err = err == ERR_NOT_FOUND ? 0 : err;
    }
    if (err) {
        backup_refuse(&why);
    }
    backup_print_doubts(p);
    if (list.count &&
        list.all[0].label.history != list.all[list.count - 1].label.history) {
        ret->where = arena_printf(a, "%s/" RECOVERY_HISTORY_PREFIX "%s",
                                  repository_text(d),
                                  label_history_text(p->label.history).text);
    }
    ret->text = p->revision == p->base.revision
                    ? arena_printf(a, "%s/%s", repository_text(d), p->base.name)
                    : arena_printf(a, "revision %" PRId64 " of %s", p->revision,
                                   ret->where);
    ret->when = p->time
                    ? arena_printf(a, "revision %" PRId64 " (%s)", p->revision,
                                   backup_time_text(p->time).text)
                    : arena_printf(a, "revision %" PRId64, p->revision);
    buf_release(&why);
    repository_list_release(&list);
    repository_close(d);
}

/* ---- a single file ---- */

/* Copies standard input or a pipe, because a snapshot is read more than once.
 * Returns the descriptor of the copy. */
static int backup_copy_stream(const char *file, const char *directory,
                              struct scratch_unnamed *ret)
{
    uint8_t block[64 << 10];
    int fd = strcmp(file, "-") == 0 ? STDIN_FILENO
                                    : open(file, O_RDONLY | O_CLOEXEC);
    if (fd >= 0 && isatty(fd)) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "standard input is a terminal, not a snapshot");
    }
    scratch_guard(false);
    backup_open_unnamed(ret, directory);
    ssize_t size = -1;
    while (fd >= 0 && (size = read(fd, block, sizeof block)) > 0) {
        if (file_write(fileno(ret->file), slice_of(block, (size_t)size)) != 0) {
            cli_exit(CLI_EXIT_IO,
                     "cannot write a temporary file in %s (TMPDIR): %s",
                     directory, strerror(errno));
        }
    }
    if (size < 0) {
        cli_exit(CLI_EXIT_IO, "%s: %s", file, strerror(errno));
    }
    return fileno(ret->file);
}

static bool backup_is_stream(const char *file)
{
    struct stat st;
    return stat(file, &st) == 0 ? S_ISFIFO(st.st_mode) : strcmp(file, "-") == 0;
}

const char *backup_decode(struct cli *x, const char *file,
                          const char *directory)
{
    struct buf why = BUF_INIT(REPOSITORY_WHY_MAX);
    struct scratch_unnamed copy = {0}, plain = {0};
    /* Those who read the path report why it cannot be opened. */
    int fd = backup_is_stream(file) ? backup_copy_stream(file, directory, &copy)
             : backup_is_file(file) ? open(file, O_RDONLY | O_CLOEXEC)
                                    : -1;
    if (fd < 0) {
        return file;
    }
    if (codec_is_encoded(fd)) {
        scratch_guard(false);
        backup_open_unnamed(&plain, directory);
        if (codec_decode_file(backup_identities(x), file, fd,
                              fileno(plain.file), &why) != 0) {
            backup_refuse(&why);
        }
    }
    const char *foreign =
        codec_describe_foreign(plain.file ? fileno(plain.file) : fd);
    if (foreign) {
        cli_exit(CLI_EXIT_ERROR, "%s is not a snapshot: it is %s", file,
                 foreign);
    }
    if (copy.file == NULL) {
        close(fd);
    } else if (plain.file) {
        scratch_unnamed_close(&copy);
    }
    return arena_strdup(&x->flags.arena, plain.file  ? plain.path
                                         : copy.file ? copy.path
                                                     : file);
}
