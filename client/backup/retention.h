/* Removes old backups and change files. The last state of each history stays.
 */
#ifndef CLIENT_BACKUP_RETENTION_H
#define CLIENT_BACKUP_RETENTION_H

#include "repository.h"

struct retention_rule {
    int64_t keep;   /* number of backups to keep; 0: by time */
    int64_t keep_s; /* age in seconds up to which states are kept */
    time_t now;
    const char *newest; /* name of the backup just made, which is always kept */
    /* With `keep`, the interval of a job that makes additional backups, as
     * --follow does after a change of users. They do not shorten the period of
     * `keep` intervals. Beyond the newest 2 * `keep`, only the first of each
     * interval is kept, if it has the changes that lead to the others. 0: none.
     */
    int64_t every_s;
    /* Called after each removal. True: the others are left for the next call,
     * because the caller has more urgent work. NULL: never. */
    bool (*yields)(void *ctx);
    void *ctx;
};

/* Sets is_expired of backups and change files. If `keep` is 0, all states of
 * the last `keep_s` seconds that can be recovered now remain recoverable; of
 * several backups of a past day, one is kept if they have the same users and
 * the changes between them are complete. Pure. */
void retention_choose(struct repository_list *list,
                      const struct retention_rule *rule);
/* Removes the files that have is_expired set. */
int retention_remove(struct repository *d, const struct repository_list *list,
                     const struct retention_rule *rule, struct buf *why);
/* Lists, chooses and removes; does nothing without `keep` and `keep_s`. */
int retention_apply(struct repository *d, const struct retention_rule *rule,
                    struct buf *why);

#endif
