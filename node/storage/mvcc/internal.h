/* struct mvcc, and the functions that the files of mvcc share. */
#ifndef MVCC_INTERNAL_H
#define MVCC_INTERNAL_H

#include <stdatomic.h>

#include "base/list.h"
#include "delta.h"
#include "index.h"
#include "mvcc/mvcc.h"
#include "pending.h"
#include "train.h"

/* A callback that waits for a flush or a compaction. */
struct mvcc_waiter {
    struct list link;
    void (*done)(void *ctx, int err);
    void *ctx;
};

/* The records whose rows LMDB's index may lack. */
struct mvcc_lag {
    int64_t revision; /* the lag has all records above this revision */
    uint64_t records; /* number of these records; 0: the index is complete */
    uint64_t bytes;   /* size of these records in the deltas */
    uint32_t digest;  /* sum of their mvcc_rec_digest() */
};

/*
 * The state that the rows on disk belong to, in rows of KVDB_STATE (numbers
 * are big endian, the CRC-32C covers all before it):
 *
 *   "mvcc"  index 8 | term 8 | revision 8 | [lag] | crc 4
 *   lag     revision 8 | records 8 | bytes 8; only while the index lags, which
 *           makes the file one of format 3
 *   "keys"  index 8 | number of keys 8 | is that number known? 1 | crc 4
 *   "lag"   digest 8; written only while the index lags
 *
 * Earlier versions write only the first row. So "keys" is valid only if its
 * index is that of "mvcc", and a wrong digest alone is no sign of damage.
 */
struct mvcc_state {
    uint64_t index;
    uint64_t term;
    int64_t revision;
    int64_t keys; /* number of existing keys, see count.c */
    bool knows_keys;
    struct mvcc_lag lag;
};

struct mvcc_compaction;
struct mvcc_hash_job;

struct mvcc {
    struct kvdb *db;
    MDB_txn *view_txn; /* a view's read transaction; NULL: not a view */
    struct mvcc_tables tables;
    uint64_t flush_bytes; /* see struct mvcc_config */
    bool only_snapshots;  /* see struct mvcc_config */
    int64_t unreadable_revision;

    /* time_slice.c */
    uint64_t work, sorting_work; /* see mvcc_work() */
    uint64_t skipped;            /* see mvcc_skipping_work() */
    uint64_t (*now_ms)(void);
    uint64_t slice_start_ms;   /* start of the time slice */
    uint64_t slice_start_work; /* mvcc_work() at that time */
    uint64_t slice_bytes;      /* bytes read since the clock was last read */
    bool is_slice_late;        /* the time slice is used up */
    /* The previous slice ended by time, so pages probably come from the disk,
     * and reads ask the kernel for the next ones (kvdb_read_ahead()). */
    bool reads_ahead;
    /* Set by mvcc_close(); long jobs then end with ERR_CANCELED. */
    atomic_bool stopping;

    int64_t revision;
    int64_t compact_revision;
    uint64_t applied_index;
    uint64_t applied_term;
    struct mvcc_state durable;
    int64_t keys; /* see struct mvcc_state */
    bool knows_keys;

    struct mvcc_delta *active;
    struct mvcc_delta *frozen; /* NULL: no flush runs */
    struct mvcc_pending *pending;

    struct mvcc_observer observer; /* all zeros: none */

    uint32_t op_count; /* since mvcc_ops_begin() */

    /* the open transaction */
    bool in_txn;
    uint32_t txn_changes;
    size_t txn_first; /* its first record's position in `active` */

    /* the records of the last closed transaction, for mvcc_get_event() */
    struct mvcc_delta *last_delta;
    size_t last_first;
    uint32_t last_count;

    uint64_t discarded_bytes; /* deltas that the store thread is freeing */

    struct buf expanded; /* the last value that a look-up has decompressed */
    /* a cursor for look-ups of single keys in LMDB */
    struct mvcc_index point;
    uint64_t point_reader; /* kvdb_reader_number() of its transaction */
    struct mvcc_records point_records; /* the same for their records */
    uint64_t point_records_reader;
    /* the long keys that the last scan has sorted, and their transaction */
    struct mvcc_bucket bucket;
    struct mvcc_buckets txn_buckets; /* the earlier ones of the open write */
    uint64_t bucket_reader;

    struct list flush_running; /* struct mvcc_waiter of the running flush */
    struct list flush_queued;  /* struct mvcc_waiter of the next flush */
    bool flush_is_due;         /* another flush follows */
    bool wants_index;          /* the next flush has to write the index */
    int flush_err;             /* a flush failed: no other one is started */

    struct list compactions;    /* struct mvcc_compaction; the first one runs */
    int64_t compacted_revision; /* last finished compaction; -1: none */
    bool has_compacted; /* the last walk ran in this process, and to its end */
    struct list hashes; /* struct mvcc_hash_job that wait for compactions */
    struct mvcc_hash kept[MVCC_HASHES_KEPT]; /* newest first */
    uint32_t kept_count;

    struct list snapshots; /* struct mvcc_snapshot; they may outlive this */
    struct list repacks;   /* struct mvcc_repack; the first one runs */
    struct mvcc_compression compression; /* store thread */

    struct mvcc_stats stats;
    _Atomic uint64_t compacted_total;
};

/* read.c */
/* The read transaction for all reads of LMDB. */
static inline MDB_txn *mvcc_reader(const struct mvcc *m)
{
    return m->view_txn ? m->view_txn : kvdb_reader(m->db);
}
/* Changes whenever mvcc_reader() is another transaction. */
uint64_t mvcc_reader_number(const struct mvcc *m);
/* The cursor for look-ups of single keys, moved to the current read
 * transaction. */
int mvcc_point(struct mvcc *m, struct mvcc_index **ret_index);
/* Reads the record to which the index has led from `key`, and verifies that it
 * is one of this key. The result is borrowed from the transaction or from
 * `expanded`; if that is NULL, it has only the value's size. ERR_CORRUPT. */
int mvcc_load(struct mvcc *m, struct mvcc_records *records, struct slice key,
              const struct mvcc_version *v, struct buf *expanded,
              struct mvcc_kv *ret_kv);
/* The newest revision that reads see: in a transaction with changes, that of
 * the transaction. */
int64_t mvcc_read_revision(const struct mvcc *m);
void mvcc_stat_of(const struct mvcc_version *v, struct mvcc_stat *ret_stat);
/* Decodes a record of the delta. */
int mvcc_rec_kv(const struct mvcc_rec *rec, struct mvcc_kv *ret_kv);

/* history.c: the first revision in the deltas, from which on LMDB may lack
 * records. */
int64_t mvcc_first_in_delta(const struct mvcc *m);

/* range.c: as mvcc_range(), but `visit` also gets the stat of each key. Without
 * `values`, `kv` has only what is in the index. `stat.sub` may be 0 for a
 * single key, whose record does not have it. A key longer than
 * MVCC_PACKED_KEY_SIZE_MAX stays valid after the call, until the next flush. */
struct mvcc_found {
    struct mvcc_kv kv;
    struct mvcc_stat stat;
};
int mvcc_scan(struct mvcc *m, const struct mvcc_range *range, bool values,
              bool (*visit)(void *ctx, const struct mvcc_found *found),
              void *ctx, int64_t *ret_count);

/* observe.c: only while there is an observer. `prev` NULL: the key is new. */
int mvcc_observe_change(struct mvcc *m, struct slice key,
                        const struct mvcc_stat *prev, int64_t new_size);

/* state.c */
void mvcc_tables_init(struct mvcc_tables *t, struct kvdb *db);
/* ERR_NOT_FOUND in a new store. */
int mvcc_state_read(MDB_txn *txn, MDB_dbi table, struct mvcc_state *ret_state);
/* Also writes index and term to KVDB_META, where an etcd snapshot has them. */
int mvcc_state_write(MDB_txn *txn, const struct mvcc_tables *t,
                     const struct mvcc_state *state);

/* count.c: counts the keys in the background. */
void mvcc_count_keys(struct mvcc *m);

/* seal.c: migrates the index of a store of format 1 in the background. */
void mvcc_seal_index(struct mvcc *m);

/* undo.c: rolls back a flush that a crash interrupted. Blocks until that is
 * done. */
int mvcc_undo(struct mvcc *m);

/* redo.c: rebuilds the pending index. ERR_CORRUPT: a record is missing, or
 * damaged so that its key is not known. */
int mvcc_redo(struct mvcc *m);

/* flush_step.c */
struct mvcc_flush_step {
    const struct mvcc_tables *tables;
    struct mvcc_compression *compression;
    const struct mvcc_delta *delta;
    struct mvcc_pending *pending; /* borrowed; older than the delta */
    bool defers; /* keys with few versions go to `next_pending`, not to LMDB */
    /* The caller owns the next pending index, even after an error. */
    struct mvcc_pending *next_pending;
    size_t next_rec; /* next record for KVDB_REV */
    uint32_t digest; /* of the records before it, as in struct mvcc_lag */
    uint64_t steps;
    bool in_index; /* KVDB_REV is complete */
    struct mvcc_pending_merge keys;
};
/* Writes a bounded part of a delta; ERR_AGAIN when more is left. */
int mvcc_flush_step(struct mvcc_flush_step *f, MDB_txn *txn);

/* flush.c; tests lower these limits. */
struct mvcc_flush_limits {
    uint64_t pages_max; /* dirty pages of 4 KiB in one commit */
    uint64_t steps_max; /* commits of a flush, which then is canceled */
    /* A flush writes the index once the pending one has this size. */
    uint64_t pending_bytes_max;
    /* The pending versions of one key. They are searched one by one, and so
     * many are worth a page. */
    uint32_t versions_max;
    struct mvcc_lag lag_max; /* limits the time of a start after a crash */
};
extern struct mvcc_flush_limits mvcc_flush_limits;
/* Whether a commit that changes so many bytes of pages has reached its limit.
 */
static inline bool mvcc_flush_is_full(uint64_t bytes)
{
    return bytes / MVCC_PAGE_SIZE >= mvcc_flush_limits.pages_max;
}
void mvcc_flush_if_due(struct mvcc *m);
/* Frees the delta on the store thread. */
void mvcc_delta_discard(struct mvcc *m, struct mvcc_delta *d);

/* compact.c */
#define MVCC_ROW_SCHEDULED "scheduledCompactRev"
#define MVCC_ROW_FINISHED "finishedCompactRev"
void mvcc_compact_resume(struct mvcc *m, int64_t revision);
int mvcc_compact_read(MDB_txn *txn, MDB_dbi meta, const char *row,
                      int64_t *ret_revision);
void mvcc_compact_close(struct mvcc *m);

/* repack.c: starts a defragmentation that has waited for a compaction. */
void mvcc_repack_resume(struct mvcc *m);
/* Starts a defragmentation if the last one was interrupted. */
void mvcc_repack_open(struct mvcc *m);
void mvcc_repack_close(struct mvcc *m);

/* hash.c: starts the jobs that have waited for the end of compactions. */
void mvcc_hash_resume(struct mvcc *m);
/* Computes and keeps the hash for a compaction to `revision`, before it deletes
 * anything. `compacted` is the revision of the previous compaction. */
void mvcc_hash_of_compaction(struct mvcc *m, int64_t revision,
                             int64_t compacted,
                             void (*done)(void *ctx, int err), void *ctx);
void mvcc_hash_close(struct mvcc *m);

#endif
