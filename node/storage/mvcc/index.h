/*
 * Reads KVDB_INDEX in the order of whole keys. The rows of short keys are in
 * that order already. Long keys with the same first 500 bytes are collected and
 * sorted when the cursor reaches the first of them, unless they are the last
 * ones that it has sorted.
 */
#ifndef MVCC_INDEX_H
#define MVCC_INDEX_H

#include "base/table.h"
#include "longkey.h"
#include "pack.h"

struct mvcc_index_entry {
    struct slice row; /* key in KVDB_INDEX */
    struct slice key;
};

/* Borrows from one read transaction. */
struct mvcc_bucket {
    struct mvcc_index_entry *entries;
    size_t count, capacity;
    bool is_sorted; /* it has all its keys, in their order */
};

/* Sorted buckets by their first 500 bytes. All zeros: none. */
struct mvcc_buckets {
    struct table table;
    struct mvcc_kept_bucket *first;
};
void mvcc_buckets_release(struct mvcc_buckets *all);

struct mvcc_index {
    MDB_txn *txn;
    MDB_dbi long_key;
    MDB_cursor *cursor;
    /* The key at the cursor. One from a pack is in `keys`, and stays valid for
     * one more move; others are borrowed from the transaction. */
    struct slice key;
    uint8_t keys[2][MVCC_PACKED_KEY_SIZE_MAX];
    MDB_val row, first; /* LMDB's row and its first value; unset in a bucket */
    struct mvcc_pack pack; /* `versions` is empty unless the row is a pack */
    bool has_passed;       /* the last seek has passed an entry of that pack */
    const uint8_t *place;  /* last row; kvdb_is_in_place() held for its page */
    /* The last bucket of long keys; the cursor is in it if `in_bucket`. */
    struct mvcc_bucket bucket;
    size_t bucket_pos;
    bool in_bucket;
    /* Empty, or the caller needs no key from this one on. The cursor then stops
     * at the first row of a bucket beyond it, without sorting the bucket. */
    struct slice end;
    /* Keeps the buckets that the cursor leaves. NULL: they are dropped. */
    struct mvcc_buckets *kept;
    uint64_t sorted_count;  /* keys of all buckets that were sorted */
    uint64_t entered_count; /* also counts keys of cached buckets */
};

int mvcc_index_open(MDB_txn *txn, MDB_dbi index, MDB_dbi long_key,
                    struct mvcc_index *ret_index);
void mvcc_index_close(struct mvcc_index *x);

/* Moves to the first key >= `key`; ERR_NOT_FOUND at the end. */
int mvcc_index_seek(struct mvcc_index *x, struct slice key);
int mvcc_index_next(struct mvcc_index *x);
/* The newest version, with main <= revision, of the key at the cursor.
 * ERR_NOT_FOUND. */
int mvcc_index_at(struct mvcc_index *x, int64_t revision,
                  struct mvcc_version *ret_version);

/* Looks one key up, independently of the cursor's position. */
int mvcc_index_find(struct mvcc_index *x, struct slice key, int64_t revision,
                    struct mvcc_version *ret_version);

/* Finds the newest version with main <= revision of the key `row`, and moves
 * the cursor, which is one of KVDB_INDEX, to it or to its pack. ERR_NOT_FOUND.
 */
int mvcc_index_row(MDB_cursor *cursor, MDB_val row, int64_t revision,
                   struct mvcc_version *ret_version);

/* Reads all rows to verify that no damaged page hides any. ERR_CORRUPT. */
int mvcc_index_check_rows(MDB_txn *txn, MDB_dbi index);

#endif
