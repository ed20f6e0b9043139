/*
 * The LMDB environment: its tables, the store thread, which is the only writer,
 * and the loop's read transaction. kvdb does not interpret rows; mvcc and the
 * other owners of tables define their format. Each commit is synced.
 *
 * Small tables (leases, members, alarms ...) have exactly the rows of the
 * bucket of the same name in an etcd snapshot, so that a snapshot is a copy of
 * them. Their owners read them once at start, keep them in memory, and stage
 * changes here. Staged rows are committed in the same LMDB transaction as the
 * delta that is frozen at that time, together with the applied index.
 *
 * Consequences of LMDB's design:
 *
 * - After a failed sync LMDB would continue to write, so kvdb stops it
 *   (`fatal`).
 * - Pages that a read transaction can see are not reused, so the loop's read
 *   transaction is renewed after each commit.
 * - The map cannot grow while transactions are open, so it reserves an address
 *   range far larger than the file will ever be.
 * - LMDB has no checksums, so mvcc's rows have their own.
 */
#ifndef KVDB_KVDB_H
#define KVDB_KVDB_H

#include <lmdb.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/mailbox.h"
#include "base/slice.h"

enum kvdb_table {
    KVDB_REV,       /* mvcc: revision -> record */
    KVDB_INDEX,     /* mvcc: key -> its revisions */
    KVDB_LONG_KEY,  /* mvcc: keys too long for LMDB */
    KVDB_LEASE_KEY, /* mvcc: (lease, revision) of keys under a lease */
    KVDB_STATE,     /* applied index, identity, format of the file ... */
    KVDB_META, /* this one and the following: buckets of an etcd snapshot */
    KVDB_LEASE,
    KVDB_ALARM,
    KVDB_AUTH,
    KVDB_AUTH_USERS,
    KVDB_AUTH_ROLES,
    KVDB_MEMBERS,
    KVDB_MEMBERS_REMOVED,
    KVDB_CLUSTER,
    KVDB_TABLE_COUNT,
};

struct kvdb;
struct kvdb_stage;

struct kvdb_config {
    /* Path of the data file; LMDB's lock file is `path`-lock. */
    const char *path;
    /* The size to which the store should be able to grow even if the address
     * space is limited; 0: a third of that limit. */
    uint64_t wanted_bytes;
    bool no_fsync;
    bool no_thread;   /* no store thread: the caller runs kvdb_run() */
    bool is_unpacked; /* a new file gets the old format, see kvdb_is_packed() */
    /* Called on the store thread after each step of a job, so that the loop
     * calls kvdb_poll(). */
    void (*notify)(void *ctx);
    /* Called on the store thread before the first step of a job with staged
     * rows, which is a flush. It may block. May be NULL. */
    void (*before_flush)(void *ctx);
    /* Called on the store thread after a failed write or sync, and on any
     * thread after a failed assertion of LMDB. Nothing is written from then on.
     * `text` is for the operator. */
    void (*fatal)(void *ctx, int err, const char *text);
    void *ctx;
};

/* Opens the store; creates the file if it is missing. ERR_CORRUPT (not a store
 * of cofre), ERR_UNSUPPORTED (of a newer version), ERR_IO, ERR_NO_SPACE,
 * ERR_BUSY (another process has it open); kvdb_error_text() has the details. */
int kvdb_open(const struct kvdb_config *config, struct kvdb **ret_db);
const char *kvdb_error_text(void);
/* Whether the file may have rows of an earlier format. Their owner rewrites
 * them and calls kvdb_finish_migration() in the transaction of the last one. */
bool kvdb_is_migrating(const struct kvdb *db);
int kvdb_finish_migration(const struct kvdb *db, MDB_txn *txn);
/* Any thread: whether the file has format 4, in which mvcc may pack and
 * compress its rows. An older file keeps its format, so that its version can
 * still open it, until kvdb_begin_conversion(). kvdb_is_converting() holds from
 * then until kvdb_finish_conversion(), even after a restart. */
bool kvdb_is_packed(const struct kvdb *db);
bool kvdb_is_converting(const struct kvdb *db);
int kvdb_begin_conversion(struct kvdb *db, MDB_txn *txn);
int kvdb_finish_conversion(struct kvdb *db, MDB_txn *txn);
/* Records whether KVDB_INDEX lacks rows of durable records, so that versions
 * which would miss these rows reject the file. Not during a migration. */
int kvdb_mark_lagging_index(const struct kvdb *db, MDB_txn *txn, bool lags);
/* Waits for the running step; unfinished jobs end with ERR_CANCELED. Open read
 * transactions of other threads stay valid, even after the file is replaced.
 * NULL is fine. */
void kvdb_close(struct kvdb *db);
/* Commits the staged rows, closes the store, which has this path, and deletes
 * its lock file. Returns the error of the commit. */
int kvdb_close_edited(struct kvdb *db, const char *path);
/* Renames the store `from` to `path`, and so replaces the one there, which this
 * process must have closed. Both are in one directory, which the caller has to
 * sync. ERR_IO, ERR_NO_SPACE, ERR_BUSY. */
int kvdb_replace(const char *from, const char *path);
/* Copies the last committed state of a store, whose member may be running, to a
 * new file without free pages. ERR_BUSY, ERR_CORRUPT, ERR_IO, ERR_NO_SPACE;
 * kvdb_error_text() has the details. */
int kvdb_copy(const char *from, const char *to);
/* On any thread: closes the files of closed stores that have no read
 * transaction left, and returns the number of those that have one. To be called
 * after the end of a transaction that may have outlived its store. */
uint32_t kvdb_sweep(void);

/* ---- loop thread: staging rows of the small tables ----
 * A key must have 1 to KVDB_KEY_SIZE_MAX bytes. */
enum {
    KVDB_KEY_SIZE_MAX = 511,
};
void kvdb_stage_put(struct kvdb *db, enum kvdb_table table, struct slice key,
                    struct slice value);
void kvdb_stage_del(struct kvdb *db, enum kvdb_table table, struct slice key);
/* Empties the table, including rows staged before this call. */
void kvdb_stage_clear(struct kvdb *db, enum kvdb_table table);

/* Loop thread: reads a committed row; staged changes are not visible. The value
 * is borrowed until the next kvdb_poll(). ERR_NOT_FOUND. */
int kvdb_get(struct kvdb *db, enum kvdb_table table, struct slice key,
             struct slice *ret_value);
/* Calls `row` for each row in key order until it returns non-zero, and returns
 * that. */
int kvdb_each(struct kvdb *db, enum kvdb_table table,
              int (*row)(void *ctx, struct slice key, struct slice value),
              void *ctx);
/* The loop's read transaction, renewed by kvdb_poll() after a commit. */
MDB_txn *kvdb_reader(struct kvdb *db);
/* A number that ascends with each renewal of the loop's read transaction. It
 * identifies the transaction, whose address and id may repeat after the file is
 * replaced. */
uint64_t kvdb_reader_number(const struct kvdb *db);
MDB_dbi kvdb_dbi(struct kvdb *db, enum kvdb_table table);

/* A read transaction that the loop begins for another thread. Each thread has a
 * number below KVDB_THREADS_MAX; I/O threads have those from 0. */
enum {
    KVDB_THREAD_SCRUB = 64, /* the job that verifies the store */
    KVDB_THREAD_LOOP = 65,  /* the loop, for reads that outlast kvdb_poll() */
    KVDB_THREAD_AHEAD = 66, /* 66 to 68: look-ups before entries are applied */
    KVDB_THREADS_MAX = 69,
    KVDB_READERS_MAX = 256, /* LMDB's slots for read transactions */
};
struct kvdb_read_txn {
    MDB_txn *txn;
    MDB_cursor *cursor; /* cached by the thread for its next read, or NULL */
    atomic_uint refs;
    MDB_dbi dbi[KVDB_TABLE_COUNT];
};
/* Loop thread. The transaction sees at least what the loop's own sees.
 * References for one thread share it until kvdb_poll() has seen a commit. NULL:
 * the number is too high, or no reader slot is left. I/O threads leave a
 * quarter of the slots to others. */
struct kvdb_read_txn *kvdb_read_txn_ref(struct kvdb *db, uint32_t thread);
void kvdb_read_txn_unref(
    struct kvdb_read_txn *l); /* any thread; NULL is fine */
/* Verifies all tables except KVDB_REV and KVDB_INDEX, which have checksums.
 * ERR_CORRUPT: see kvdb_damage(). */
int kvdb_read_txn_check(const struct kvdb_read_txn *l);

/* ---- ahead.c: read-ahead for table scans ----
 * A job that reads a table in order calls kvdb_read_ahead() with the address of
 * each row's value. The struct starts as all zeros. */
struct kvdb_ahead {
    uintptr_t page; /* address of the last row's page */
    uintptr_t end;  /* the kernel was asked for the pages up to here */
    size_t window;  /* bytes to ask for next */
    uint32_t steps; /* moves to a near following page without interruption */
};
void kvdb_read_ahead(struct kvdb_ahead *a, const void *row);
/* Asks the kernel for all pages of a large row at once, instead of one page
 * fault after the other. */
void kvdb_read_whole(MDB_val row);

/* ---- change.c: changing rows ----
 * Rows must be changed by these functions and not by LMDB's, because a
 * defragmentation repeats the changes in the new file. They return LMDB's
 * codes. */
int kvdb_row_put(MDB_txn *txn, MDB_dbi table, MDB_val *key, MDB_val *value);
/* Deletes one value of the key or, with `value` NULL, all. */
int kvdb_row_del(MDB_txn *txn, MDB_dbi table, MDB_val *key, MDB_val *value);
/* Appends a row whose key is above all others. The caller then writes
 * value->mv_size bytes to value->mv_data. */
int kvdb_row_append(MDB_cursor *cursor, MDB_val *key, MDB_val *value);
int kvdb_cursor_put(MDB_cursor *cursor, MDB_val *key, MDB_val *value);
/* The same for a key that must not exist; MDB_KEYEXIST. */
int kvdb_cursor_put_new(MDB_cursor *cursor, MDB_val *key, MDB_val *value);
/* Replaces the value of the cursor's row by one with the same position in the
 * sort order. */
int kvdb_cursor_replace(MDB_cursor *cursor, MDB_val *key, MDB_val *value);
int kvdb_cursor_del(MDB_cursor *cursor);
int kvdb_table_clear(MDB_txn *txn, MDB_dbi table);

/* ---- jobs of the store thread, one after the other ---- */
struct kvdb_job {
    struct mail mail; /* private to kvdb */
    /* Runs one step of the job on the store thread, in a write transaction.
     *
     * 0             the job is done; the transaction is committed and synced
     * ERR_AGAIN     the same, but another step follows; other jobs may run in
     *               between
     * ERR_CANCELED  the transaction is aborted and the job ends
     * other errors  as ERR_CANCELED, but `fatal` is called, and all later write
     *               jobs end with ERR_IO */
    int (*run)(struct kvdb_job *job, MDB_txn *txn);
    /* Called on the loop thread by kvdb_poll(), with the error of the last
     * `run` or of the commit. */
    void (*done)(struct kvdb_job *job, int err);
    /* `run` gets a read transaction, and its errors are not fatal. */
    bool is_read_only;
    /* ERR_CORRUPT ends only this job, and is reported by kvdb_damage(). */
    bool is_optional;
    bool no_txn; /* `run` gets NULL instead of a transaction */
    /* The rows staged up to kvdb_submit() are written in the transaction of the
     * last step, after `run`. The steps have priority over those of other long
     * jobs. */
    bool staged;
    struct kvdb_stage *stage; /* private to kvdb */
    int err;                  /* private to kvdb */
    bool is_long, has_begun;  /* private to kvdb */
};
void kvdb_submit(struct kvdb *db, struct kvdb_job *job);
/* Loop thread: renews the loop's read transaction if anything was committed,
 * then calls `done` of the finished jobs. */
void kvdb_poll(struct kvdb *db);
/* Loop thread: blocks until every submitted job is done, and calls their
 * `done`. */
void kvdb_drain(struct kvdb *db);

/* With no_thread, for the simulator: runs one step of the first job; false if
 * there is none. */
bool kvdb_run(struct kvdb *db);
/* Ends every job with ERR_CANCELED before its next step, as a crash would. */
void kvdb_cancel(struct kvdb *db);

/* ---- size.c ---- */
struct kvdb_stats {
    /* As of the last commit that kvdb_poll() has seen. */
    uint64_t file_bytes;
    uint64_t used_bytes; /* file_bytes without free pages */
    /* The same two sizes as clients see them: without the index, as in etcd,
     * and never less than the records take uncompressed, so that the quota also
     * bounds a snapshot. */
    uint64_t size_bytes, size_in_use_bytes;
    /* What the quota limits: size_bytes without the size of an empty store and
     * without some of the free pages. */
    uint64_t filled_bytes;
    uint64_t filled_free_bytes; /* the part of it that is due to free pages */
    uint64_t map_bytes;         /* the file cannot grow beyond this */
    uint64_t commit_count;
    uint64_t commit_ns_total;
    uint64_t staged_bytes;
};
void kvdb_get_stats(struct kvdb *db, struct kvdb_stats *ret_stats);
/* Store thread: changes the size that the packed records take uncompressed. */
int kvdb_add_plain_bytes(const struct kvdb *db, MDB_txn *txn, int64_t change);
/* Store thread, for a store that was made from a snapshot of `source_bytes`:
 * the bytes by which it is larger, as with long keys, do not count towards
 * size_bytes. So what fitted the quota before still does. */
int kvdb_exempt_excess(const struct kvdb *db, MDB_txn *txn,
                       const struct kvdb_stats *now, uint64_t source_bytes);
/* Loop thread: between these calls, which may nest, free pages do not count
 * towards the sizes, because a defragmentation is about to remove them. Its
 * rewrite of the rows adds many. */
void kvdb_rewrite_begin(struct kvdb *db);
void kvdb_rewrite_end(struct kvdb *db);
/* Any thread: 0 if the disk has room for `bytes`; ERR_NO_SPACE, ERR_IO. */
int kvdb_check_room(const struct kvdb *db, uint64_t bytes);

/* ---- defrag.c ---- */
/* Copies all rows to a new file, which has no free pages and then replaces the
 * old one. Reads and writes continue: other jobs run between the slices of the
 * copy. `done` runs on the loop. After a failure the old file remains in use:
 * ERR_NO_SPACE (also when the disk would be nearly full), ERR_IO, ERR_BUSY (too
 * many replaced files are still being read), ERR_CANCELED (kvdb closes),
 * ERR_CORRUPT. */
void kvdb_defragment(struct kvdb *db, void (*done)(void *ctx, int err),
                     void *ctx);
/* As kvdb_defragment(), but with low priority. After a slice it calls `pause`
 * on the loop, with the duration of the slice, and waits for
 * kvdb_defragment_next(). There is no pause until it has copied twice as many
 * bytes as were appended to the store in the meantime, or the copy of a growing
 * store would never end. A call of kvdb_defragment() ends it with ERR_CANCELED.
 */
void kvdb_defragment_slowly(struct kvdb *db,
                            void (*pause)(void *ctx, uint64_t busy_ns),
                            void (*done)(void *ctx, int err), void *ctx);
/* Ends the pause, if there is one. */
void kvdb_defragment_next(struct kvdb *db);
/* Whether a defragmentation of either kind is running, paused or queued. */
bool kvdb_is_defragmenting(const struct kvdb *db);
/* Ends a running defragmentation, and every later one, with ERR_CANCELED, so
 * that kvdb_close() need not wait for it. */
void kvdb_defragment_stop(struct kvdb *db);

/* ---- damage.c: any thread ---- */
/* The first damage that was found in the store of this process. */
struct kvdb_damage {
    char what[200];
    bool has_offset;
    uint64_t offset; /* offset in the file */
};
/* Records damage, unless some was recorded before, and returns ERR_CORRUPT.
 * `place` is the address of the damaged bytes; NULL: unknown. */
int kvdb_note_damage(const void *place, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* NULL: no damage was found since the start. */
const struct kvdb_damage *kvdb_damage(void);
/* Whether the address is in the map of the store's file, including the part
 * beyond the file's end. May be called by a signal handler. */
bool kvdb_find_place(const void *address, uint64_t *ret_offset);
/* Whether the row's page is at its own offset in the file. A disk may have
 * written it to a wrong one. Also true if that is unknown, as for pages that a
 * transaction is changing. Not for rows larger than half a page. */
bool kvdb_is_in_place(const void *row);
/* To be called before a row is deleted. If its value has pages of its own, LMDB
 * frees whichever pages their header names, even those of other rows. Not for
 * rows that are overwritten, which may have spare pages. ERR_CORRUPT. */
int kvdb_check_large_row(MDB_val value);

/* Calls `read`, in which a failed assertion of LMDB, caused by a damaged page,
 * returns ERR_CORRUPT instead of terminating the process. `read` must not write
 * to the store. longjmp() may leave it, so the caller has to close the cursors.
 */
int kvdb_try(int (*read)(void *ctx), void *ctx);
/* Makes kvdb_try() also survive SIGSEGV and SIGBUS. Only for a short-lived
 * process that reads a store that is known to be damaged. */
void kvdb_try_catch_faults(void);

/* ---- store.c ---- */
/* Whether this thread is in a write transaction. There LMDB trusts the pages
 * that it copies, so a damaged one can crash the process. May be called by a
 * signal handler. */
bool kvdb_is_writing(void);

/* ---- values and errors of LMDB ---- */

static inline struct slice kvdb_slice(MDB_val v)
{
    return slice_of(v.mv_data, v.mv_size);
}

static inline MDB_val kvdb_val(struct slice s)
{
    return (MDB_val){s.size, (void *)(uintptr_t)s.data};
}

/* The ERR_* for an LMDB code (MDB_MAP_FULL, ENOSPC -> ERR_NO_SPACE ...). */
int kvdb_err(int lmdb_code);

#endif
