/* undo --from: reads the past state of a range from a repository of backups, or
 * from one file. */
#include "cli/commands/backup/backup.h"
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

void undo_read_past(struct undo *u)
{
    struct backup_range range = {.where = u->repository,
                                 .at = pflag_text(&u->x->flags, "at"),
                                 .first =
                                     slice_of(u->first.data, u->first.size),
                                 .end = slice_of(u->end.data, u->end.size),
                                 .visit = undo_past_add,
                                 .ctx = u};
    u->revision = backup_read_range(u->x, &range);
    /* The printed command has a revision, which several histories may have. */
    u->repository = range.where;
}
