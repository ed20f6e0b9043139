/* undo --from: reads the past state of a range from a repository of backups, or
 * from one file. */
#include <inttypes.h>

#include "backup.h"
#include "backup/scratch.h"
#include "base/err.h"
#include "restore/restore.h"
#include "snapshot/snapshot.h"
#include "undo.h"

static struct cofre_bytes undo_past_keep(struct undo *u, struct slice s)
{
    return (struct cofre_bytes){spool_append(&u->bytes, s.data, s.size),
                                s.size};
}

static bool undo_past_add(void *ctx, const struct restore_key *k)
{
    struct undo *u = ctx;
    const struct undo_past past = {{.key = undo_past_keep(u, k->key),
                                    .value = undo_past_keep(u, k->value),
                                    .lease = k->lease},
                                   k->lease_ttl_s};
    const struct undo_past *kept =
        spool_append(&u->past_list, &past, sizeof past);
    u->past = kept - u->past_count++;
    return true;
}

/* Returns the revision of the snapshot. */
static int64_t undo_past_read_snapshot(struct undo *u, const char *path)
{
    struct buf why = BUF_INIT(REPOSITORY_WHY_MAX);
    int64_t revision = 0;
    char *folder = scratch_folder_make(&why);
    if (!folder) {
        backup_refuse(&why);
    }
    if (restore_read_range(path, folder, slice_of(u->first.data, u->first.size),
                           slice_of(u->end.data, u->end.size), undo_past_add, u,
                           &revision) != 0) {
        cli_exit(CLI_EXIT_ERROR, "%s", restore_error_text());
    }
    scratch_remove(folder);
    return revision;
}

/* A file has one state, which --at may only confirm. */
static void undo_past_read_file(struct undo *u, const char *at)
{
    uint8_t expected[SNAPSHOT_HASH_SIZE], actual[SNAPSHOT_HASH_SIZE];
    const char *path = backup_decode(u->x, u->repository, scratch_place());
    if (snapshot_check_hash(path, expected, actual) == ERR_CORRUPT) {
        cli_exit(CLI_EXIT_ERROR, "%s does not match its checksum",
                 u->repository);
    }
    u->revision = undo_past_read_snapshot(u, path);
    if (*at && strcmp(at, arena_printf(&u->arena, "%" PRId64, u->revision))) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "%s has only the state of revision %" PRId64
                 "; leave --at out",
                 u->repository, u->revision);
    }
}

void undo_read_past(struct undo *u)
{
    struct backup_state state;
    struct scratch_unnamed copy;
    const char *at = pflag_text(&u->x->flags, "at");
    scratch_guard(false);
    if (backup_is_file(u->repository)) {
        undo_past_read_file(u, at);
        return;
    }
    backup_open_unnamed(&copy, scratch_place());
    backup_copy(u->x, u->repository, at, (struct recovery_options){0},
                copy.file, &state);
    u->revision = state.point.revision;
    /* The printed command has a revision, which several histories may have. */
    u->repository = state.where;
    undo_past_read_snapshot(u, copy.path);
    scratch_unnamed_close(&copy);
}
