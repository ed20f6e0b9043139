/*
 * Decides whether a cluster continues a history of the repository or begins a
 * new one. README.md has the rules.
 */
#ifndef CLIENT_BACKUP_HISTORY_H
#define CLIENT_BACKUP_HISTORY_H

#include "recovery.h"
#include "source.h"

enum backup_history_relation {
    BACKUP_HISTORY_SAME,
    BACKUP_HISTORY_UNKNOWN, /* neither the mark nor the change can be compared
                             */
    BACKUP_HISTORY_OTHER,
};

/* Compares the cluster with the stored state that ends at `revision` and has
 * `label`. If the cluster has that revision, its first change is appended to
 * `record` as by source_first_change(). */
int backup_history_compare(struct source *s, const struct source_state *state,
                           int64_t revision, const struct label *label,
                           struct buf *record,
                           enum backup_history_relation *ret, struct buf *why);

/* Completes p->label for a file of cofre 0.1, from its content. ERR_AGAIN:
 * `list` has changed. */
int backup_history_read_label(struct repository *d,
                              struct repository_list *list,
                              struct recovery_point *p, struct buf *why);

/* Returns the history to which a backup of this cluster belongs.
 * `bump_revision` is that of its last restore with --bump-revision; 0: there
 * was none, or it is not known. */
int backup_history_identify(struct repository *d, struct source *s,
                            int64_t bump_revision, uint64_t *ret_history,
                            struct buf *why);

#endif
