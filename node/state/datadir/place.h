/*
 * Replaces the files of an etcd member by those of cofre, atomically with
 * regard to crashes: the new files are written under temporary names, and once
 * they are complete and synced, a start after a crash finishes the replacement.
 *
 * Usually whole directories are renamed:
 *
 *   member.part/                     store and log while they are written
 *   member.new/                      the same directory when it is complete
 *   etcd-<version>-<time>/member/    etcd's files
 *   member/                          first etcd's files, then ours
 *
 * A mount point cannot be renamed, and a log on its own disk has to stay there.
 * Then the files inside the directories are moved:
 *
 *   member/cofre.part/, <log>/cofre.part/    store and log while written
 *   member/cofre.new                         a file that marks them as complete
 *   member/etcd-<version>-<time>/,
 *   <log>/etcd-<version>-<time>/             etcd's files
 */
#ifndef DATADIR_PLACE_H
#define DATADIR_PLACE_H

#include <stdbool.h>

struct place {
    const char *data_dir;
    char *member;
    char *log;
    bool moves_files; /* files are moved, because directories cannot be renamed
                       */
    bool is_log_outside; /* the log is outside the member's directory */
    char *part;          /* temporary directory for the store */
    char *part_log;      /* temporary directory for the log */
    char *new;
};

/* `wal_dir` is "" if the log is inside member/. */
void place_init(struct place *p, const char *data_dir, const char *wal_dir);
void place_release(struct place *p);
/* Whether the files can be replaced. ERR_UNSUPPORTED, ERR_IO. */
int place_check(const struct place *p);
/* Deletes the incomplete files of interrupted starts, and creates `part`. */
int place_begin(struct place *p);
/* Deletes the temporary directories. */
void place_abandon(struct place *p);
/* Replaces etcd's files, which are moved to the directory `aside`. The new ones
 * must be complete and synced. */
int place_replace(struct place *p, const char *aside);
/* Finishes a place_replace() that a crash has interrupted after etcd's store
 * was moved. */
int place_finish(struct place *p);

#endif
