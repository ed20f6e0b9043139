/* Functions that the files of restore share. */
#ifndef RESTORE_INTERNAL_H
#define RESTORE_INTERNAL_H

#include <sys/stat.h>

#include "base/slice.h"
#include "mvcc/mvcc.h"
#include "replica/replica.h"
#include "restore/restore.h"
#include "wal/wal.h"

/* ---- status.c ---- */
/* stat(2) with errors for the user. ERR_NOT_FOUND, ERR_INVALID (a directory),
 * ERR_IO. */
int restore_find_file(const char *snapshot, struct stat *ret_file);
struct restore_count {
    int64_t compacted; /* revision of the last finished compaction; -1: none */
    int64_t live;      /* number of existing keys */
    bool empty_key;    /* there is a record without a key (mvcc_restore()) */
    int64_t empty_key_revision;
};
/* To be called for each record of a snapshot in order. ERR_CORRUPT. */
int restore_count_record(struct restore_count *c, struct slice rev,
                         struct slice kv, int64_t *ret_revision);

/* ---- extend.c ---- */
struct snapshot_reader;
struct snapshot_source;
/* Writes the source with its SHA-256 to the empty file `fd`. Errors of the
 * source are reported as those of `snapshot`. */
int restore_write(const char *snapshot, const struct snapshot_source *source,
                  int fd);
/* The TTL with which the lease in this row was granted. */
int64_t restore_lease_ttl(struct slice row);
/* Opens the snapshot as *reader, from which `source` reads, and writes that
 * source with its SHA-256 to the empty file `fd`. */
int restore_rewrite(const char *snapshot, struct snapshot_reader **reader,
                    const struct snapshot_source *source, int fd);

/* ---- question.c ---- */
int restore_count_keys(const char *snapshot, const char *scratch,
                       int64_t *ret_count);

/* ---- offline.c ---- */
struct kvdb;
struct mvcc;
struct restore_store {
    struct kvdb *db;
    struct mvcc *mvcc;
};
/* Opens a store without fsync; `only_snapshots` is that of struct mvcc_config.
 * ERR_BUSY, ERR_CORRUPT, ERR_IO. */
int restore_store_open(const char *path, bool only_snapshots,
                       struct restore_store *ret_store);
void restore_store_close(struct restore_store *s); /* may be all zeros */
/* Whether the file is the store of a member and not a snapshot. */
bool restore_is_store(const char *path);
/* Copies the last committed state of a store, whose member may be running. */
int restore_copy_store(const char *from, const char *to);

/* ---- repair.c ---- */
int restore_sync_all(const char *directory);

/* ---- repair_replay.c ---- */
/* False: no entry was applied. Those that remain are left to repair_tail.c. */
bool restore_replay(const char *copy, const char *store, uint64_t store_index);

/* ---- repair_tail.c ---- */
struct restore_tail {
    void (*report)(void *ctx, const struct restore_lost *);
    void *ctx;
    struct slice *lost; /* The caller owns the keys, and frees the array. */
    size_t lost_count, lost_capacity;
    const struct restore_check *check;
    bool has_diverged; /* An entry so far may have a different result now. */
    bool adds_member;
};
/* Notes a key whose current value is lost; empty: the key is unknown. */
void restore_tail_add_loss(struct restore_tail *t, struct slice key);
/* Reports the keys whose last writes are uncertain. Errors of wal_open(). */
int restore_tail_read(struct restore_tail *t, const char *copy,
                      const struct restore_check *check);

/* ---- repair_history.c ---- */
/* A snapshot lacks the epochs, which show what another branch has written. */
int restore_copy_epochs(const char *old_path, const char *fresh_path);
/* Keeps the next start from continuing the member's history. */
int restore_end_history(const char *copy, int64_t revision, bool has_peers);

/* ---- check.c ---- */
/* Replays the log of a copied data directory, and truncates a torn write.
 * Errors of wal_open(); wal_error_text() has the details. */
int restore_read_log(const char *dir, const struct wal_replay *replay,
                     struct wal_identity *ret_who, struct wal_stats *ret_stats);
/* Opens a snapshot of the store, which must be closed before it. NULL: the
 * store is damaged. */
struct mvcc_snapshot *restore_open_snapshot(const struct restore_store *s);

#endif
