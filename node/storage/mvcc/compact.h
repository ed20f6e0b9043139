/*
 * The store thread's side of a compaction to a revision R. Only keys that
 * changed since the previous compaction can have old versions, so the walk
 * reads the records from that compaction's revision on (inclusive, because a
 * tombstone at that revision was kept) to R. For each key that it finds, it
 * deletes every version below the newest one <= R, and that one too if it is a
 * tombstone below R.
 *
 * The walk works in batches, so that a page is written once for many deletions:
 * it reads records in order of revision, sorts their keys, deletes the versions
 * from the index in that order, then the records in order of revision. A crash
 * in between leaves records without an index entry, which may be of any age. So
 * the first walk after a start reads all records, and deletes those, too.
 */
#ifndef MVCC_COMPACT_H
#define MVCC_COMPACT_H

#include "base/arena.h"
#include "internal.h"

/* Maximum number of records in a batch; tests lower it. */
extern size_t mvcc_compact_batch_max;

struct mvcc_compact_entry {
    struct slice key;
    struct mvcc_rev rev;
    bool tombstone;
};

struct mvcc_compact_walk {
    const struct mvcc_tables *tables;
    bool has_checked_index;
    int64_t revision;
    struct mvcc_rev next; /* next record to read */
    bool is_reading;      /* the batch is not complete */
    bool read_all;        /* this batch is the last one */
    struct arena keys;
    struct mvcc_compact_entry *entries; /* the batch, sorted by key and rev */
    size_t entry_count;
    size_t entry_pos; /* next entry whose index rows are to be deleted */
    struct mvcc_rev *obsolete; /* records to delete */
    size_t obsolete_count;
    size_t obsolete_capacity;
    size_t obsolete_pos;
    bool obsolete_sorted;
    uint64_t deleted; /* number of deleted records */
};

/* `from`: the last finished compaction's revision; -1: all records are read. */
void mvcc_compact_walk_init(struct mvcc_compact_walk *w,
                            const struct mvcc_tables *tables, int64_t from,
                            int64_t revision);
void mvcc_compact_walk_release(struct mvcc_compact_walk *w);
/* Does a bounded part of the work; ERR_AGAIN if more is left. */
int mvcc_compact_step(struct mvcc_compact_walk *w, MDB_txn *txn);

#endif
