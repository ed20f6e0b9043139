/*
 * Reads the records in KVDB_REV. A row is a block of consecutive records, sized
 * to fill whole pages (block_writer.h). Its key is the revision of the last
 * record. Sizes are in bytes; integers are big endian, except for the crc.
 *
 *   key     main 8 | sub 8
 *   value   count 2 | width of main 1 | width of sub 1 | MVCC_BLOCK_MARK 1 |
 *           count * entry | count * record
 *
 *   entry   main of the key - main | sub | offset of the record in the value 2
 *   record  crc 4 | flags 1 | encoded KeyValue
 *   crc     CRC-32C of main 8, sub 8, flags and KeyValue, little endian
 *   flags   bit 0: tombstone; bit 1: the KeyValue's value is a zstd frame
 *           (compress.h)
 *
 * A read verifies only its own record, whose checksum also reveals a damaged
 * entry. Up to format 3 a row's value is a single record, which is read as a
 * block of one; its flags distinguish it from the mark.
 */
#ifndef MVCC_BLOCK_H
#define MVCC_BLOCK_H

#include "record.h"

enum {
    MVCC_BLOCK_HEAD_SIZE = 5,
    MVCC_BLOCK_MARK = 0xb4,
    MVCC_BLOCK_OFFSET_SIZE = 2,
    MVCC_RECORD_HEAD_SIZE = 5,
    MVCC_FLAGS_AT = 4, /* in a record; a block has its mark there */
    MVCC_FLAG_TOMBSTONE = 1,
    MVCC_FLAG_COMPRESSED = 2,
};

/* A record as it is stored, borrowed from its block. Only the value is
 * compressed, so most jobs need not expand it (mvcc_expand()). */
struct mvcc_stored {
    struct mvcc_rev rev;
    bool tombstone;
    bool is_compressed;
    struct mvcc_kv kv;
};

struct mvcc_block {
    struct slice value; /* the row's whole value */
    struct mvcc_rev last;
    uint32_t count; /* 0: there is no block */
    uint8_t main_width, sub_width;
    bool is_single; /* a row of the old format */
};

/* ERR_CORRUPT, in all functions of this file, is also reported to
 * kvdb_note_damage(). */
int mvcc_block_open(MDB_val key, MDB_val value, struct mvcc_block *ret_block);
/* The same, but a damaged head is derived from the rest of the block. */
int mvcc_block_open_or_recover(MDB_val key, MDB_val value,
                               struct mvcc_block *ret_block);
/* The revision and the bytes of a record, unverified. The bytes are empty if
 * the offsets are invalid. */
struct mvcc_rev mvcc_block_rev(const struct mvcc_block *b, uint32_t number);
struct slice mvcc_block_record(const struct mvcc_block *b, uint32_t number);
/* The number of the first record at or after `rev`; `count` if there is none.
 */
uint32_t mvcc_block_search(const struct mvcc_block *b, struct mvcc_rev rev);

/* Writes MVCC_RECORD_HEAD_SIZE + s->kv.encoded.size bytes to `to`. */
void mvcc_stored_encode(const struct mvcc_stored *s, uint8_t *to);
/* Verifies and decodes a record. ERR_CORRUPT. */
int mvcc_stored_decode(struct mvcc_rev rev, struct slice record,
                       struct mvcc_stored *ret_stored);
/* Decodes without the checksum, and so without reading a large value. False:
 * the bytes are no record. */
bool mvcc_stored_peek(struct mvcc_rev rev, struct slice record,
                      struct mvcc_stored *ret_stored);
/* Corrects a copy of a record with a wrong checksum, in case a single byte is
 * wrong. The result is a guess, which the caller has to confirm. */
void mvcc_stored_correct(struct mvcc_rev rev, uint8_t *record, size_t size);

/* A position in KVDB_REV. The functions that move it return ERR_NOT_FOUND at
 * the end of the table. */
struct mvcc_records {
    MDB_cursor *cursor;
    struct mvcc_block block;
    uint32_t number;     /* the record's position in the block */
    struct mvcc_rev rev; /* the record's revision, or a damaged row's */
    size_t row_count;    /* rows that were entered */
    bool reads_ahead;    /* set by the caller for a long scan */
    bool recovers_heads; /* set for a repair, so that a damaged head loses no
                            record */
    struct kvdb_ahead ahead;
};

int mvcc_records_open(MDB_txn *txn, MDB_dbi table, struct mvcc_records *ret);
/* All zeros is fine. */
void mvcc_records_close(struct mvcc_records *r);
/* Moves within the current block. */
void mvcc_records_move(struct mvcc_records *r, uint32_t number);
/* Moves to the first record at or after `rev`. */
int mvcc_records_seek(struct mvcc_records *r, struct mvcc_rev rev);
/* Moves to the next record; after mvcc_records_open(), to the first. It also
 * continues after a damaged row. */
int mvcc_records_next(struct mvcc_records *r);
int mvcc_records_last(struct mvcc_records *r);
/* Ends a scan that has only used mvcc_records_next(): counts the remaining rows
 * without reading their values, and verifies that no damaged page hides any.
 * ERR_CORRUPT. */
int mvcc_records_check_count(struct mvcc_records *r);
/* Moves to a record that the index refers to, so a missing one is ERR_CORRUPT.
 * Cheapest for one that follows the position. */
int mvcc_records_find(struct mvcc_records *r, struct mvcc_rev rev);

static inline struct slice mvcc_records_bytes(const struct mvcc_records *r)
{
    return mvcc_block_record(&r->block, r->number);
}

static inline int mvcc_records_read(const struct mvcc_records *r,
                                    struct mvcc_stored *ret_stored)
{
    return mvcc_stored_decode(r->rev, mvcc_records_bytes(r), ret_stored);
}

/* Whether the record is newer than `revision`, which ends a scan. A damaged
 * entry must not end it early, so the record is then verified, and *err set if
 * it fails. */
static inline bool mvcc_records_is_after(const struct mvcc_records *r,
                                         int64_t revision, int *err)
{
    struct mvcc_stored stored;
    if (r->rev.main > revision) {
        *err = mvcc_records_read(r, &stored);
    }
    return r->rev.main > revision;
}

#endif
