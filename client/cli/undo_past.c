/* undo --from: reads the past state of a range from a repository of backups. */
#include <stdlib.h>

#include "backup.h"
#include "backup/scratch.h"
#include "base/array.h"
#include "base/mem.h"
#include "restore/restore.h"
#include "undo.h"

static struct cofre_bytes undo_past_keep(struct undo *u, struct slice s)
{
    struct slice kept = arena_slice(&u->arena, s);
    return (struct cofre_bytes){kept.data, kept.size};
}

static bool undo_past_add(void *ctx, const struct restore_key *k)
{
    struct undo *u = ctx;
    ARRAY_RESERVE(u->past, u->past_capacity, u->past_count + 1, 256);
    u->past[u->past_count++] =
        (struct cofre_kv){.key = undo_past_keep(u, k->key),
                          .value = undo_past_keep(u, k->value),
                          .lease = k->lease};
    return true;
}

void undo_read_past(struct undo *u)
{
    struct backup_state state;
    struct scratch_unnamed copy;
    struct buf why = BUF_INIT(REPOSITORY_WHY_MAX);
    scratch_guard(false);
    backup_open_unnamed(&copy, scratch_place());
    backup_copy(u->x, u->repository, pflag_text(&u->x->flags, "at"), copy.file,
                &state);
    u->revision = state.point.revision;
    /* The printed command has a revision, which several histories may have. */
    u->repository = state.where;
    char *folder = scratch_folder_make(&why);
    if (!folder) {
        backup_refuse(&why);
    }
    if (restore_read_range(
            copy.path, folder, slice_of(u->first.data, u->first.size),
            slice_of(u->end.data, u->end.size), undo_past_add, u) != 0) {
        cli_exit(CLI_EXIT_ERROR, "%s", restore_error_text());
    }
    scratch_remove(folder);
    scratch_unnamed_close(&copy);
}
