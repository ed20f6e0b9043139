/* Reads a range of keys from a repository of backups, or from one file. */
#include <inttypes.h>

#include "backup.h"
#include "base/err.h"
#include "snapshot/snapshot.h"

/* Returns the revision of the snapshot. */
static int64_t backup_range_read_snapshot(const struct backup_range *r,
                                          const char *path)
{
    struct buf why = BUF_INIT(REPOSITORY_WHY_MAX);
    int64_t revision = 0;
    char *directory = scratch_directory_make(&why);
    if (!directory) {
        backup_refuse(&why);
    }
    if (restore_read_range(path, directory, r->first, r->end, r->visit, r->ctx,
                           &revision) != 0) {
        cli_exit(CLI_EXIT_ERROR, "%s", restore_error_text());
    }
    scratch_remove(directory);
    return revision;
}

/* A file has one state, which --at may only confirm. */
static int64_t backup_range_read_file(struct cli *x,
                                      const struct backup_range *r)
{
    uint8_t expected[SNAPSHOT_HASH_SIZE], actual[SNAPSHOT_HASH_SIZE];
    const char *path = backup_decode(x, r->where, scratch_place());
    struct repository_backup named;
    int err = snapshot_check_hash(path, expected, actual);
    /* A copy of a store has no checksum, but every backup has one. */
    if (err == ERR_CORRUPT ||
        (err == ERR_NOT_FOUND &&
         repository_parse_name(basename(r->where), &named))) {
        cli_exit(CLI_EXIT_ERROR, "%s does not match its checksum", r->where);
    }
    if (err == ERR_NOT_FOUND) {
        fprintf(
            stderr,
            "Warning: %s has no checksum, so corruption may go undetected.\n",
            r->where);
    }
    int64_t revision = backup_range_read_snapshot(r, path);
    if (*r->at &&
        strcmp(r->at, arena_printf(&x->flags.arena, "%" PRId64, revision))) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "%s contains only the state at revision %" PRId64
                 "; omit --at",
                 r->where, revision);
    }
    return revision;
}

int64_t backup_read_range(struct cli *x, struct backup_range *r)
{
    struct backup_state state;
    struct scratch_unnamed copy;
    scratch_guard(false);
    if (backup_is_file(r->where)) {
        return backup_range_read_file(x, r);
    }
    backup_open_unnamed(&copy, scratch_place());
    backup_copy(x, r->where, r->at, (struct recovery_options){0}, copy.file,
                &state);
    r->where = state.where;
    backup_range_read_snapshot(r, copy.path);
    scratch_unnamed_close(&copy);
    return state.point.revision;
}
