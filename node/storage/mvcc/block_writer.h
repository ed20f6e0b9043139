/*
 * Changes KVDB_REV within one write transaction, in ascending order of
 * revision. Records are gathered and then cut into blocks (block.h) that waste
 * little of their last page. A block with a record to remove is taken out of
 * the table, and its other records are gathered with those of its neighbours.
 * In a store of the old format each record is a row.
 */
#ifndef MVCC_BLOCK_WRITER_H
#define MVCC_BLOCK_WRITER_H

#include "block.h"
#include "tables.h"

struct mvcc_block_writer {
    const struct mvcc_tables *tables;
    MDB_txn *txn;
    MDB_cursor *cursor;
    bool appends;   /* all records are newer than those in the table */
    bool is_packed; /* false: the store has the old format */
    size_t page_bytes;
    struct mvcc_pages pages;
    int64_t plain_change; /* for kvdb_add_plain_bytes() */

    /* The records that are not in the table yet. */
    struct buf bytes;
    struct mvcc_gathered {
        struct mvcc_rev rev;
        size_t start; /* offset in `bytes` */
    } * gathered;
    size_t count, capacity;
    struct buf row; /* a block that is being encoded */

    /* The last block that was taken, and its first record that is neither kept
     * nor dropped. */
    struct mvcc_block taken;
    uint32_t next;
    struct buf copy; /* the bytes of `taken` */
};

/* The caller has to call mvcc_block_writer_end() even after a failure. */
int mvcc_block_writer_begin(struct mvcc_block_writer *w, MDB_txn *txn,
                            const struct mvcc_tables *tables, bool appends);
/* Writes what is gathered, unless `err` is a failure; ERR_AGAIN is none.
 * Returns its own error, or else `err`. */
int mvcc_block_writer_end(struct mvcc_block_writer *w, int err);

/* ERR_EXISTS: with `appends`, the table has this revision or a later one. */
int mvcc_block_writer_add(struct mvcc_block_writer *w,
                          const struct mvcc_stored *s);
/* ERR_NOT_FOUND: there is no such record. */
int mvcc_block_writer_remove(struct mvcc_block_writer *w, struct mvcc_rev rev);

/* Takes the block that has the first record at or after `rev`. Its records
 * stay, unless the caller drops them one by one, and perhaps adds them again.
 * ERR_NOT_FOUND, ERR_CORRUPT. */
int mvcc_block_writer_take(struct mvcc_block_writer *w, struct mvcc_rev rev);
void mvcc_block_writer_drop_next(struct mvcc_block_writer *w);

#endif
