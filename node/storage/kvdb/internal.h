/* struct kvdb, and the functions that the files of kvdb share. */
#ifndef KVDB_INTERNAL_H
#define KVDB_INTERNAL_H

#include <pthread.h>
#include <stdatomic.h>

#include "base/list.h"
#include "base/pace.h"
#include "kvdb/kvdb.h"

/* A list of changes of rows in order, encoded as stage.c describes. */
struct kvdb_stage {
    uint8_t *data;
    size_t size;
    size_t capacity;
    size_t last_large; /* offset of the last large row, if `has_large` */
    bool has_large;
};

enum kvdb_change {
    KVDB_CHANGE_PUT,
    KVDB_CHANGE_DEL,       /* deletes all values of a key */
    KVDB_CHANGE_DEL_VALUE, /* deletes one value of a key */
    KVDB_CHANGE_CLEAR,     /* deletes all rows of a table */
};

enum {
    KVDB_RETIRED_MAX = 4, /* replaced files that still have readers */
};

struct kvdb {
    char *path;
    MDB_env *env; /* for the store thread; the loop uses mdb_txn_env(reader) */
    bool no_fsync;
    uint64_t wanted_bytes;
    size_t map_bytes; /* 0 before kvdb_open_files(): it chooses the size */
    bool no_thread;
    MDB_dbi dbi[KVDB_TABLE_COUNT];
    int lock_fd;       /* the file, with a flock() against other processes */
    bool is_migrating; /* the file had an earlier format at start */
    atomic_bool is_packed, is_converting; /* see kvdb_is_packed() */
    bool is_newer; /* the file has a later format, which is unknown here */

    /* loop thread */
    MDB_txn *reader;
    uint64_t reader_commit; /* commit_count when `reader` was renewed */
    uint64_t reader_number; /* incremented at each renewal of `reader` */
    struct kvdb_read_txn
        *read_txns[KVDB_THREADS_MAX]; /* by thread number, or NULL */
    struct kvdb_stage stage;
    uint64_t staged_bytes; /* in `stage` and in submitted jobs */
    uint64_t job_count;    /* submitted jobs that are not done */
    struct kvdb_stats stats;
    uint64_t stats_reader;  /* reader_number of `stats`, + 1; 0: none */
    uint32_t rewrite_count; /* see kvdb_rewrite_begin() */
    struct list defrags;    /* struct defrag; the first one runs */

    /* shared */
    struct mailbox inbox;
    struct mailbox outbox;
    _Atomic uint64_t commit_count;
    _Atomic uint64_t commit_ns_total;
    atomic_bool closing;
    atomic_bool no_defrag;
    /* A transaction on the file of a finished defragmentation; the loop takes
     * it over as `reader`. */
    _Atomic(MDB_txn *) next_reader;

    /* store thread */
    pthread_t thread;
    struct mail *first; /* queue of jobs */
    struct mail **last;
    bool failed;
    struct kvdb_twin *twin; /* new file of a running defragmentation, or NULL */
    struct kvdb_retired {
        MDB_env *env;
        int fd; /* the file's last descriptor */
    } retired[KVDB_RETIRED_MAX];
    uint32_t retired_count;
    void (*notify)(void *ctx);
    void (*before_flush)(void *ctx);
    void (*fatal)(void *ctx, int err, const char *text);
    void *ctx;
};

/* Sets kvdb_error_text() and returns `err`. */
int kvdb_fail(int err, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* The text of this thread's last error of LMDB if `err` was derived from it,
 * else the text of `err`. */
const char *kvdb_reason(int err);

void kvdb_stage_add(struct kvdb_stage *s, enum kvdb_change change,
                    enum kvdb_table table, struct slice key,
                    struct slice value);
/* Returns the staged rows, which the caller has to free, and begins a new
 * stage. */
struct kvdb_stage *kvdb_stage_detach(struct kvdb *db);
/* Store thread: applies the changes in `txn`. Errors as of kvdb_err(). */
int kvdb_stage_write(struct kvdb *db, const struct kvdb_stage *stage,
                     MDB_txn *txn);
void kvdb_stage_free(struct kvdb_stage *stage);

/* open.c: opens the file of a zeroed struct with `path` set and `lock_fd` -1.
 * The caller has to call kvdb_close_files() even after a failure. */
int kvdb_open_files(struct kvdb *db, bool no_fsync);
/* The address range to reserve for a store, within the limit of the process. */
size_t kvdb_map_bytes(const char *path, uint64_t wanted_bytes);
void kvdb_close_files(struct kvdb *db);
/* Tells damage.c the address of the store's map. */
void kvdb_find_map(struct kvdb *db, MDB_txn *reader);

/* compare.c: as memcmp(), and a key sorts before those that it is a prefix of.
 */
int kvdb_compare_keys(const MDB_val *wanted, const MDB_val *stored);
/* The same without prefetching, for a table of blocks, which has few pages of
 * keys. */
int kvdb_compare_revisions(const MDB_val *wanted, const MDB_val *stored);

/* damage.c: finds the address of the map, which has `row`, a row that `txn` has
 * read. */
void kvdb_note_map(MDB_txn *txn, const void *row);
/* Before an environment is closed, since its addresses may then be reused. */
void kvdb_forget_map(MDB_env *env);
/* Called for a failed assertion of LMDB. Leaves kvdb_try() if this thread is in
 * it; otherwise returns. */
void kvdb_try_abort(const char *text);

/* read.c: the sizes of the file and of its pages in use. */
void kvdb_measure(MDB_txn *txn, uint64_t *ret_file_bytes,
                  uint64_t *ret_used_bytes);
/* Verifies LMDB's list of tables. ERR_CORRUPT. */
int kvdb_check_tables(MDB_txn *txn);

/* Whether a key can have several values (MDB_DUPSORT). */
static inline bool kvdb_is_multi(enum kvdb_table table)
{
    return table == KVDB_INDEX;
}

/* twin.c: the new file of a defragmentation, and the state of the copy. Owned
 * by the store thread while that runs. */
struct kvdb_twin {
    struct kvdb *from;
    struct kvdb to; /* only path, env, dbi, lock_fd and reader are used */
    /* For each table, the last row that was copied. */
    struct kvdb_copied {
        bool is_complete;            /* all rows were copied */
        size_t key_size, value_size; /* key_size 0: no row was copied */
        uint8_t key[KVDB_KEY_SIZE_MAX];
        uint8_t value[KVDB_KEY_SIZE_MAX]; /* only if kvdb_is_multi() */
    } copied[KVDB_TABLE_COUNT];
    struct kvdb_ahead ahead;
    uint32_t tables_copied; /* number of tables that are copied */
    struct pace pace;
    /* Changes by the running step of rows that were already copied. */
    struct kvdb_stage changes;
    /* Bytes to copy before the next pause. Each append adds twice its size, or
     * the copy of a growing store would never end. */
    uint64_t bytes_to_copy;
    int err; /* not 0: the new file lacks a change and cannot be used */
};
/* Size of the rows in a slice; tests lower it. */
extern size_t kvdb_slice_bytes;
/* Creates the new file. ERR_NO_SPACE: the disk has not enough space for the
 * copy; ERR_IO ... The caller has to call kvdb_twin_free() even after a
 * failure. */
int kvdb_twin_new(struct kvdb *db, struct kvdb_twin **ret_twin);
/* Copies the next slice. ERR_AGAIN: more slices follow. 0: the new file is
 * synced and equals the old one, until a row is changed. */
int kvdb_twin_copy_slice(struct kvdb_twin *t);
/* Closes and deletes the new file, unless `is_placed`: it has replaced the old
 * one. NULL is fine. */
void kvdb_twin_free(struct kvdb_twin *t, bool is_placed);
/* Deletes the new file of a defragmentation that a crash interrupted. */
void kvdb_twin_delete_leftover(const char *path);

/* change.c: called after a step: applies its changes to the new file if the
 * step was committed, and discards them if it was aborted. */
void kvdb_twin_apply_changes(struct kvdb_twin *t, bool is_committed);

/* defrag.c: cancels the running defragmentation, also a paused one, before the
 * store is closed. */
void kvdb_defrag_close(struct kvdb *db);
/* Store thread: closes the replaced files that have no reader left. */
void kvdb_close_retired(struct kvdb *db);
/* Loop thread: makes the store thread do that. */
void kvdb_close_retired_soon(struct kvdb *db);

/* share.c: locks the directory of the store at `path`, see there. ERR_BUSY,
 * ERR_IO. */
int kvdb_directory_lock(const char *path, int *ret_fd);
void kvdb_directory_unlock(int fd);

/* read_txn.c: gives later references a new read transaction, after the loop's
 * was renewed. */
void kvdb_read_txns_renew(struct kvdb *db);

/* replaced.c: whether the environment has an open read transaction. */
bool kvdb_is_read(MDB_env *env);
/* Closes the environment now or, if it has readers, in a later kvdb_sweep(). */
void kvdb_close_env(MDB_env *env, const char *path);

/* store.c */
/* Store thread: calls `fatal` and prevents further writes. */
void kvdb_store_fail(struct kvdb *db, int err, const char *what,
                     const char *why);
int kvdb_store_start(struct kvdb *db);
/* Ends the store thread, and calls `done` of all jobs. */
void kvdb_store_stop(struct kvdb *db);

#endif
