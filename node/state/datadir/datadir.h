/*
 * Converts the data directory of an etcd member. cofrectl shares the other
 * functions, with which it writes data directories from backups. All block the
 * calling thread and log nothing; restore_error_text() has the reason of a
 * failure.
 */
#ifndef DATADIR_DATADIR_H
#define DATADIR_DATADIR_H

#include "mvcc/mvcc.h"
#include "replica/replica.h"

/* ---- take_over.c: a node that starts on an etcd data directory ---- */
struct restore_taken {
    uint64_t member_id; /* 0: there was no etcd data */
    uint64_t index;     /* applied index of the store */
    size_t entry_count; /* entries of the log after that index */
    char version[32];   /* version of the cluster */
    char aside[80];     /* directory to which etcd's files were moved */
    bool has_v2_keys;   /* keys of the v2 API exist; they stay in `aside` */
};
struct restore_etcd {
    const char *data_dir;
    const char *wal_dir;  /* "": inside the data directory */
    int64_t learners_max; /* the cluster's --max-learners */
};
/* Converts the data directory of etcd 3.4 to 3.7 into that of the same
 * member in cofre. Does nothing if there is no etcd data. ERR_BUSY (etcd is
 * running there), ERR_CORRUPT, ERR_IO, ERR_NO_SPACE, ERR_UNSUPPORTED. */
int restore_take_over(const struct restore_etcd *etcd,
                      struct restore_taken *ret_taken);
/* Reads what restore_take_over() would, and changes nothing; etcd may be
 * running. ERR_NOT_FOUND: there is no etcd data. Otherwise its errors. */
int restore_preview_take_over(const struct restore_etcd *etcd,
                              struct restore_taken *ret_taken);
/* Reads the IDs from etcd's write-ahead log in `log_dir`. ERR_NOT_FOUND,
 * ERR_CORRUPT, ERR_IO. */
int restore_read_etcd_ids(const char *log_dir, uint64_t *ret_cluster_id,
                          uint64_t *ret_member_id);

/* ---- error.c ---- */
/* The reason of this thread's last error; never NULL. */
const char *restore_error_text(void);
/* Sets restore_error_text() and returns `err`. */
int restore_fail(int err, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* As restore_fail(), with the text of the last error of the modules snapshot or
 * mvcc. */
int restore_fail_snapshot(int err, const char *snapshot);

/* ---- members.c ---- */
/* Deletes the witness of the store at `store`, and replaces its members unless
 * `ms` is NULL. */
int restore_write_members(const char *store, const struct members *ms);
/* Makes the store in the directory `member` the first state of a new cluster,
 * and writes the state file. The members stay if `ms` is NULL. */
int restore_begin_history(const char *member, const struct members *ms,
                          const struct mvcc_restored *restored);

/* ---- map.c: maps a whole file into memory ---- */
/* ERR_NOT_FOUND, ERR_IO. */
int restore_map(const char *path, struct slice *ret_file);
void restore_unmap(struct slice file);

/* ---- directory.c ---- */
/* Creates the directory and its missing parents. *ret_made: it did not exist.
 */
int restore_directory_make(const char *path, bool *ret_made);
/* ERR_EXISTS: the directory has an entry other than `but`. A missing directory
 * counts as empty. */
int restore_directory_check_empty(const char *path, const char *but);
/* ERR_NO_SPACE: the directory's disk has less than `needed` bytes free; ERR_IO.
 */
int restore_directory_check_room(const char *path, uint64_t needed);
int restore_directory_sync(const char *path);
/* Syncs the directory that contains `path`. */
int restore_directory_sync_above(const char *path);

#endif
