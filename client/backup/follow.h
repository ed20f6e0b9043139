/*
 * backup save --follow: watches all keys of the cluster and stores the changes
 * every few seconds. It continues the newest chain of the repository
 * (changes.h) if the cluster verifiably continues its history. Otherwise it
 * asks for a full backup, which starts a new chain. It also asks for one when
 * users, roles or limits have changed, since no watch reports those.
 *
 * One thread calls these functions; follow_thread.h runs them alongside the
 * full backups.
 */
#ifndef CLIENT_BACKUP_FOLLOW_H
#define CLIENT_BACKUP_FOLLOW_H

#include "observer.h"
#include "save.h"

enum { FOLLOW_INTERVAL_MS = 2000 }; /* between two change files */

struct follow {
    /* Why a full backup is needed; NULL: none is. */
    const char *backup_reason;
    bool has_chain;         /* false with a `backup_reason`: steps do nothing */
    int64_t start_revision; /* this process follows the chain after it */
    struct change_writer writer; /* the caller runs its housekeeping */
    struct observer observer;    /* the caller runs its steps */

    /* Private. */
    struct source *source;
    bool is_watching;
    size_t steps_until_audit;
    uint64_t backup_count; /* an audit that began before the last one is void */
    /* For revision writer.newest, until writer.newest_change is known. */
    struct label start_label;
    /* The last revision whose mark is known, and that mark. */
    int64_t marked_revision;
    uint32_t mark;
    struct lineage lineage; /* the cluster's at the last query; zeroed: none */
    uint64_t users;         /* their version in the newest backup */
    bool is_inherited;      /* the last result of source_is_inherited() */
    /* The times of the changes as far as they are known without the server:
     * they were made before they arrived, and after writer.until. etcd does
     * not record times. */
    struct times arrivals;
};

/* `observed` is a second connection to the cluster, for the observer. */
void follow_init(struct follow *f, struct repository *d, struct source *s,
                 struct source *observed);
void follow_release(struct follow *f);
/* Collects changes for one interval, and stores them. Changes that could not be
 * stored are kept for the next step. */
int follow_step(struct follow *f, struct buf *why);
/* To be called after each full backup of the same job. */
void follow_on_backup(struct follow *f, const struct save_result *r);

#endif
