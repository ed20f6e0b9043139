/*
 * Keys that are too long for LMDB are replaced by a row key of
 *
 *   first 500 bytes of the key | id 8
 *
 * in KVDB_INDEX, and KVDB_LONG_KEY maps the row key to the whole key. The id is
 * a hash of the key; collisions are resolved by linear probing. The hash is
 * SHA-256, for which no client can choose colliding keys. A store of the old
 * format uses FNV-1a, and its keys keep their ids when it is converted. Keys
 * with the same first 500 bytes form a bucket, in which the order of ids is not
 * that of keys. When a key is deleted and the next id is in use, an empty row
 * stays, so that probing for other keys does not stop there.
 */
#ifndef MVCC_LONGKEY_H
#define MVCC_LONGKEY_H

#include "tables.h"

enum {
    MVCC_SHORT_KEY_SIZE_MAX = 500,
    MVCC_LONG_ROW_SIZE = MVCC_SHORT_KEY_SIZE_MAX + 8,
};

/* A row key with storage for its bytes. */
struct mvcc_row_key {
    uint8_t data[MVCC_LONG_ROW_SIZE];
    MDB_val val; /* points to `data`, or to a short key itself */
};

/* Finds the row key of `key` in KVDB_INDEX. ERR_NOT_FOUND: a long key that has
 * none. */
int mvcc_longkey_find(MDB_txn *txn, MDB_dbi table, struct slice key,
                      struct mvcc_row_key *ret_row);
/* As mvcc_longkey_find(), but adds a row for a long key that has none. */
int mvcc_longkey_add(MDB_txn *txn, const struct mvcc_tables *t,
                     struct slice key, struct mvcc_row_key *ret_row);
/* Removes the row when the key has no version left. */
int mvcc_longkey_drop(MDB_txn *txn, MDB_dbi table,
                      const struct mvcc_row_key *row);

/* All ones, unless a test wants ids to collide. */
extern uint64_t mvcc_longkey_hash_mask;

#endif
