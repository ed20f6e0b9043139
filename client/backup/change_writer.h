/*
 * Collects the changes of a store and writes them to a repository in change
 * files (changes.h), one every few seconds. Every ten minutes, or earlier if
 * they are large, the small change files are replaced by a joined one. A
 * repository that does not allow removing change files keeps the small ones: it
 * would have each change twice.
 */
#ifndef CLIENT_BACKUP_CHANGE_WRITER_H
#define CLIENT_BACKUP_CHANGE_WRITER_H

#include "base/idmap.h"
#include "cofre.h"
#include "housekeeping.h"
#include "proto/kv.pb-c.h"
#include "repository.h"

struct change_writer {
    struct repository *repository;
    time_t chain; /* Unix time of its full backup */
    time_t until; /* all changes before this second are stored */
    int64_t last; /* all changes up to this revision are stored */

    struct buf changes;  /* collected since then, encoded */
    int64_t newest;      /* revision of the last collected change */
    uint32_t newest_sub; /* number of changes in that revision */
    /* Each file stores the leases of all its changes. */
    int64_t *leases;
    size_t lease_count, lease_room;
    struct idmap known_leases; /* It has the IDs in `leases`. */

    /* The observations since the last file with changes, as records. Each empty
     * change file repeats them, because the next file replaces it. */
    struct buf observations;

    /* History and ID for the names of the files; set by the caller. */
    struct label label;
    /* The first change of revision `newest`, as label.h takes it. The caller
     * sets it after change_writer_begin(). */
    struct buf newest_change;

    struct buf joined;   /* unencrypted content of the small change files since
                            the last join */
    size_t joined_plain; /* its uncompressed size in bytes */
    int64_t joined_first;
    struct label joined_label;
    time_t joined_at;                 /* time of the last join */
    struct change_file_list small;    /* the next join replaces them */
    struct housekeeping housekeeping; /* the caller runs it */
    /* the empty change file that the next file replaces; the name "": none */
    struct change_file empty_file;
    time_t removes_from; /* the repository has rejected the removal of a change
                            file; change files are joined and removed again from
                            this time on */
    bool has_stored;     /* any file, of any chain */
    bool is_new;         /* a change file is due even without a change */
};

void change_writer_init(struct change_writer *p, struct repository *d);
void change_writer_release(struct change_writer *p);
/* Starts or continues a chain after revision `last`, and discards collected
 * changes. If the caller then sets p->is_new, the next change_writer_store()
 * writes a change file even without a change, so that a restarted process finds
 * the chain. */
void change_writer_begin(struct change_writer *p, time_t chain, time_t until,
                         int64_t last);

/* Collects an event. Events up to revision p->last are in the repository
 * already and are ignored. */
void change_writer_take(struct change_writer *p, const Pb__Event *event);
/* Adds an observation to the next change file. May join the small ones. */
void change_writer_observe(struct change_writer *p,
                           const struct observation *o);
/* True if the collected changes exceed the size of a change file and should be
 * stored immediately. */
bool change_writer_are_many(const struct change_writer *p);
/* Stores the collected changes, which must include all changes before second
 * `until`. `times` has the times of the revisions from p->last on, `ttl_s` the
 * TTLs of p->leases. Without changes it writes an empty change file every 30
 * seconds. May be called again after an error. */
int change_writer_store(struct change_writer *p, time_t until,
                        const struct times *times, const int64_t *ttl_s,
                        struct buf *why);

#endif
