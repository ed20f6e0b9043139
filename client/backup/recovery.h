/*
 * Point-in-time recovery: reconstructs the store's state at any second from the
 * newest full backup before it and the change files since (changes.h).
 */
#ifndef CLIENT_BACKUP_RECOVERY_H
#define CLIENT_BACKUP_RECOVERY_H

#include "base/at_parse.h"
#include "repository.h"

/* In the place of a backup's name, this and label_history_text() select a
 * history. */
#define RECOVERY_HISTORY_PREFIX "history-"

/* A recovery window: the state of each second in it can be reconstructed. */
struct recovery_window {
    struct label label; /* of its last file */
    time_t chain;
    time_t from, until;
    int64_t first, last;  /* revisions that can be reconstructed */
    int64_t first_change; /* the first revision in its files */
};

/* Returns the repository's recovery windows, oldest first; the caller frees the
 * array. */
struct recovery_window *recovery_windows(const struct repository_list *list,
                                         size_t *ret_count);

/* True if the window's states can be reconstructed from this backup: it is of
 * the same history, and the revision after it is in a change file. */
bool recovery_is_base(const struct repository_backup *b,
                      const struct recovery_window *w);
/* End of the recovery window that contains this backup; 0: none, only the
 * backup's own state is available. */
time_t recovery_until(const struct recovery_window *all, size_t count,
                      const struct repository_backup *b);

struct recovery_point {
    int64_t revision;        /* the revision to reconstruct */
    int64_t revision_latest; /* revisions up to this one may also have been made
                                before the requested second: times have a
                                resolution of spans */
    struct repository_backup base; /* the full backup to start from */
    time_t chain; /* of the changes after it; 0: none are needed */
    time_t time;  /* the store had this state then; 0: unknown */
    /* Its history. Only in the last state of a history, the rest of the label
     * is that of the state. */
    struct label label;
    bool is_last; /* it was found as the last state of its history */
    /* Only in a last state: changes up to this revision are stored, but a file
     * before them is missing; 0: no. */
    int64_t unreachable_revision;
};

/* Returns the last state of each history, in the order in which they began; the
 * caller frees the array. */
struct recovery_point *recovery_last_states(const struct repository_list *list,
                                            size_t *ret_count);
/* True if no key was ever written. */
bool recovery_is_empty(const struct recovery_point *p);

/* A running backup save --follow replaces change files by joined ones. The
 * functions below then read the repository again, and update `list`. */

/* Finds the state at the beginning of a second, or after a revision; with `at`
 * NULL the last state. README.md says which history is taken. ERR_MISMATCH:
 * that is ambiguous, and `why` names the histories. ERR_NOT_FOUND: `why` has
 * the available recovery windows. ERR_CORRUPT, ERR_DENIED, ERR_IO. */
int recovery_find(struct repository *d, struct repository_list *list,
                  const struct at *at, struct recovery_point *ret,
                  struct buf *why);

struct recovery_options {
    /* Drops all old versions, not only those that the cluster had dropped. */
    bool compacts_all;
    /* Not NULL: only observations with a hash count, so that the result can be
     * compared with the last one. That is returned here, if there is one, and
     * the caller releases it. */
    struct observation *ret_hashed;
    /* Gets the error of a file that was skipped, because only observations were
     * needed from it. May be NULL. */
    void (*skipped)(const char *why);
};
/* Writes a full backup of this state to the open file, with the compaction and
 * the leases of the last observation up to its revision and before its time.
 * Leases that keys have are always kept.
 * ERR_NOT_FOUND: m->base, or changes after it, are not in the repository.
 * ERR_CORRUPT, ERR_IO, ERR_NO_SPACE.
 */
int recovery_fetch(struct repository *d, struct repository_list *list,
                   const struct recovery_point *m,
                   struct recovery_options options, FILE *into,
                   struct buf *why);

/* Like repository_fetch_changes(). ERR_AGAIN: the change file has been replaced
 * since the repository was read, and `list` is updated. */
int recovery_fetch_changes(struct repository *d, struct repository_list *list,
                           const struct change_file *p, struct buf *plain,
                           struct buf *why);

#endif
