/* Maps keys that are too long for LMDB to row keys, see longkey.h. */
#include "longkey.h"

#include <stdbool.h>

#include "base/crypto.h"
#include "base/endian.h"
#include "base/err.h"
#include "kvdb/kvdb.h"

uint64_t mvcc_longkey_hash_mask = UINT64_MAX;

static uint64_t mvcc_longkey_hash(struct slice key)
{
    uint8_t digest[CRYPTO_SHA256_SIZE];
    crypto_sha256(key, digest);
    return get_be64(digest) & mvcc_longkey_hash_mask;
}

static uint64_t mvcc_longkey_old_hash(struct slice key)
{
    uint64_t h = 0xcbf29ce484222325u;
    for (size_t i = 0; i < key.size; i++) {
        h = (h ^ key.data[i]) * 0x100000001b3u;
    }
    return h & mvcc_longkey_hash_mask;
}

static void set_id(struct mvcc_row_key *row, uint64_t id)
{
    put_be64(row->data + MVCC_SHORT_KEY_SIZE_MAX, id);
}

static uint64_t get_id(const struct mvcc_row_key *row)
{
    return get_be64(row->data + MVCC_SHORT_KEY_SIZE_MAX);
}

/* ERR_NOT_FOUND leaves the first unused id in `row`. */
static int mvcc_longkey_probe(MDB_txn *txn, MDB_dbi table, struct slice key,
                              uint64_t id, struct mvcc_row_key *row)
{
    for (;; id++) {
        MDB_val whole;
        set_id(row, id);
        int rc = mdb_get(txn, table, &row->val, &whole);
        if (rc != 0 || slice_eq(key, kvdb_slice(whole))) {
            return kvdb_err(rc);
        }
    }
}

int mvcc_longkey_find(MDB_txn *txn, MDB_dbi table, struct slice key,
                      struct mvcc_row_key *ret_row)
{
    if (key.size <= MVCC_SHORT_KEY_SIZE_MAX) {
        ret_row->val = kvdb_val(key);
        return 0;
    }
    memcpy(ret_row->data, key.data, MVCC_SHORT_KEY_SIZE_MAX);
    ret_row->val = (MDB_val){MVCC_LONG_ROW_SIZE, ret_row->data};
    int err =
        mvcc_longkey_probe(txn, table, key, mvcc_longkey_hash(key), ret_row);
    return err == ERR_NOT_FOUND
               ? mvcc_longkey_probe(txn, table, key, mvcc_longkey_old_hash(key),
                                    ret_row)
               : err;
}

int mvcc_longkey_add(MDB_txn *txn, const struct mvcc_tables *t,
                     struct slice key, struct mvcc_row_key *ret_row)
{
    int err = mvcc_longkey_find(txn, t->long_key, key, ret_row);
    if (err == ERR_NOT_FOUND && kvdb_is_packed(t->db)) {
        err = mvcc_longkey_probe(txn, t->long_key, key, mvcc_longkey_hash(key),
                                 ret_row);
    }
    if (err == ERR_NOT_FOUND) {
        MDB_val whole = kvdb_val(key);
        err = kvdb_err(kvdb_row_put(txn, t->long_key, &ret_row->val, &whole));
    }
    return err;
}

int mvcc_longkey_drop(MDB_txn *txn, MDB_dbi table,
                      const struct mvcc_row_key *row)
{
    if (row->val.mv_size != MVCC_LONG_ROW_SIZE) {
        return 0;
    }
    struct mvcc_row_key next = *row;
    MDB_val obsolete = {MVCC_LONG_ROW_SIZE, next.data};
    MDB_val found;
    set_id(&next, get_id(row) + 1);
    int rc = mdb_get(txn, table, &obsolete, &found);
    set_id(&next, get_id(row));
    if (rc == 0) {
        MDB_val nothing = {0, NULL};
        rc = kvdb_row_put(txn, table, &obsolete, &nothing);
    } else if (rc == MDB_NOTFOUND) {
        rc = kvdb_row_del(txn, table, &obsolete, NULL);
    }
    return kvdb_err(rc);
}
