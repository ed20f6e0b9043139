/*
 * Compresses the values of records with zstd, each by itself so that a read
 * expands no other one. A dictionary of typical content makes that effective
 * and fast. Each member trains its own (train.h), so compressed bytes are never
 * hashed, compared or sent.
 *
 * The frame of a large value may be followed by a skippable frame, which zstd
 * ignores, with the CRC-32C of the plain value. HashKV then need not expand it.
 *
 * Dictionaries are rows of KVDB_STATE, and never change. A frame names its
 * dictionary by id; new values use the one with the highest. Each is stored
 * twice, because all its records would be lost with it.
 *
 *   key    "dictionary" | id 4, big endian | number of the copy 1
 *   value  CRC-32C of id and dictionary 4 | dictionary, or nothing for "none"
 */
#ifndef MVCC_COMPRESS_H
#define MVCC_COMPRESS_H

#include <zstd.h>

#include "base/compress_rule.h"
#include "block.h"
#include "tables.h"

enum {
    /* Other values stay plain. The maximum bounds what a read allocates. */
    MVCC_COMPRESS_SIZE_MIN = 64,
    MVCC_COMPRESS_SIZE_MAX = 16 << 20,
    /* From this size on, the frame with the CRC adds at most 1.2%. */
    MVCC_LARGE_VALUE_SIZE = 1024,
    /* A negative level omits the Huffman coding of literals. Kubernetes objects
     * get a seventh larger, and lists of them a seventh faster. */
    MVCC_COMPRESS_LEVEL = -1,
    /* For values that the first level does not shrink, such as base64. */
    MVCC_COMPRESS_LEVEL_SECOND = 1,
    MVCC_GAIN_DIVISOR = 8, /* a gain below this part is not worth the CPU */
    MVCC_DICTIONARY_SIZE_MAX = 110 << 10,
    MVCC_DICTIONARIES_MAX = 16, /* between two defragmentations */
};

static inline bool mvcc_compress_gains(size_t plain, size_t stored)
{
    return stored <= plain - plain / MVCC_GAIN_DIVISOR;
}

/* ---- reading, on any thread ---- */

/* The size of the record's plain value, without expanding it. */
size_t mvcc_value_size_of(const struct mvcc_stored *s);
/* The id of the dictionary that the record needs; 0: none. */
uint32_t mvcc_dictionary_of(const struct mvcc_stored *s);
/* The bytes that the record takes in a full page of an etcd snapshot. */
size_t mvcc_plain_bytes(const struct mvcc_stored *s);
/* The plain KeyValue of a verified record. It is borrowed from the record or,
 * if that is compressed, from `to`. ERR_CORRUPT. */
int mvcc_expand(MDB_txn *txn, const struct mvcc_tables *t,
                const struct mvcc_stored *s, struct buf *to,
                struct mvcc_kv *ret_kv);

/* The same with only the sizes of value and encoded. */
struct mvcc_kv mvcc_expand_sizes(const struct mvcc_stored *s);
/* Continues *crc over the encoding of the plain KeyValue. ERR_CORRUPT. */
int mvcc_add_to_crc(MDB_txn *txn, const struct mvcc_tables *t,
                    const struct mvcc_stored *s, struct buf *scratch,
                    uint32_t *crc);

/* ---- dictionaries ---- */

struct mvcc_dictionaries {
    uint32_t oldest, newest; /* ids; both 0 if there is none */
};
int mvcc_dictionaries_read(MDB_txn *txn, MDB_dbi state,
                           struct mvcc_dictionaries *ret);
/* Returns an intact copy, borrowed from the transaction, or joined in `scratch`
 * from the parts of two damaged ones. ERR_CORRUPT. */
int mvcc_dictionary_get(MDB_txn *txn, MDB_dbi state, uint32_t id,
                        struct buf *scratch, struct slice *ret_dictionary);
/* Verifies all copies. ERR_CORRUPT. */
int mvcc_dictionaries_check(MDB_txn *txn, MDB_dbi state);
/* Stores a dictionary as the newest, and writes its id into it. An empty one
 * makes new values use none. */
int mvcc_dictionary_add(MDB_txn *txn, MDB_dbi state, uint8_t *dictionary,
                        size_t size);
/* Deletes those with an id below `kept`. */
int mvcc_dictionaries_prune(MDB_txn *txn, MDB_dbi state, uint32_t kept);

/* ---- writing, within one transaction of the store thread ---- */

/* The caller sets the first three members and zeroes the others. zstd's memory
 * is allocated at the first attempt. */
struct mvcc_compressor {
    MDB_txn *txn;
    MDB_dbi state;
    struct compress_rule *rule;
    ZSTD_CCtx *zstd;
    ZSTD_CDict *dictionary; /* NULL: none */
    struct buf frame, record;
    /* The small value that `frame` was made from. A repetition reuses the
     * frame, because setting zstd up costs half as much as a whole put. */
    uint8_t previous[MVCC_LARGE_VALUE_SIZE];
    size_t previous_size;
};

/* False for values of the wrong size, and for those that Kubernetes has
 * encrypted. */
bool mvcc_may_compress(struct slice value);
/* Compresses the value of a plain record if that is worthwhile. The record then
 * borrows from `c` until the next call. */
void mvcc_compress(struct mvcc_compressor *c, struct mvcc_stored *s);
void mvcc_compressor_release(struct mvcc_compressor *c);

#endif
