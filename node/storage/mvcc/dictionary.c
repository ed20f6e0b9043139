/* The rows of zstd's dictionaries; compress.h has their format. */
#include <stdlib.h>

#include "base/crc32c.h"
#include "base/err.h"
#include "base/mem.h"
#include "compress.h"

#define PREFIX "dictionary"

enum {
    PREFIX_SIZE = sizeof PREFIX - 1,
    ID_SIZE = 4,
    KEY_SIZE = PREFIX_SIZE + ID_SIZE + 1,
    CRC_SIZE = 4,
    COPIES = 2,
    ZSTD_ID_AT = 4, /* in a dictionary, after the magic number */
};

static MDB_val mvcc_dictionary_key(uint32_t id, int copy, uint8_t to[KEY_SIZE])
{
    memcpy(to, PREFIX, PREFIX_SIZE);
    put_be32(to + PREFIX_SIZE, id);
    to[KEY_SIZE - 1] = (uint8_t)copy;
    return (MDB_val){KEY_SIZE, to};
}

static uint32_t mvcc_dictionary_crc(uint32_t id, struct slice dictionary)
{
    uint8_t bytes[ID_SIZE];
    put_be32(bytes, id);
    return crc32c(crc32c(0, bytes, sizeof bytes), dictionary.data,
                  dictionary.size);
}

static int mvcc_dictionary_get_copy(MDB_txn *txn, MDB_dbi state, uint32_t id,
                                    int copy, struct slice *ret_dictionary)
{
    uint8_t key[KEY_SIZE];
    MDB_val k = mvcc_dictionary_key(id, copy, key), v = {0};
    if (mdb_get(txn, state, &k, &v) != 0 || v.mv_size < CRC_SIZE ||
        v.mv_size > CRC_SIZE + MVCC_DICTIONARY_SIZE_MAX ||
        get_le32(v.mv_data) !=
            mvcc_dictionary_crc(id, slice_from(kvdb_slice(v), CRC_SIZE))) {
        return kvdb_note_damage(v.mv_data,
                                "a compression dictionary is missing or does "
                                "not match its checksum");
    }
    *ret_dictionary = slice_from(kvdb_slice(v), CRC_SIZE);
    return 0;
}

/* The copies are usually adjacent in the file, so one damaged region can hit
 * the end of one and the start of the other. */
static int mvcc_dictionary_join(MDB_txn *txn, MDB_dbi state, uint32_t id,
                                struct buf *row, struct slice *ret_dictionary)
{
    enum { PARTS = 8 };
    MDB_val v[COPIES];
    for (int copy = 0; copy < COPIES; copy++) {
        uint8_t key[KEY_SIZE];
        MDB_val k = mvcc_dictionary_key(id, copy, key);
        if (mdb_get(txn, state, &k, &v[copy]) != 0 ||
            v[copy].mv_size != v[0].mv_size || v[0].mv_size < CRC_SIZE ||
            v[0].mv_size > CRC_SIZE + MVCC_DICTIONARY_SIZE_MAX) {
            return ERR_CORRUPT;
        }
    }
    for (size_t i = COPIES; i < COPIES * PARTS; i++) {
        size_t cut = v[0].mv_size * (i / COPIES) / PARTS;
        row->size = 0;
        buf_append(row, v[i % COPIES].mv_data, cut);
        buf_append_slice(row, slice_from(kvdb_slice(v[(i + 1) % COPIES]), cut));
        struct slice joined = slice_from(buf_slice(row), CRC_SIZE);
        if (get_le32(row->data) == mvcc_dictionary_crc(id, joined)) {
            *ret_dictionary = joined;
            return 0;
        }
    }
    return ERR_CORRUPT;
}

int mvcc_dictionary_get(MDB_txn *txn, MDB_dbi state, uint32_t id,
                        struct buf *scratch, struct slice *ret_dictionary)
{
    int err = ERR_CORRUPT;
    for (int copy = 0; err && copy < COPIES; copy++) {
        err = mvcc_dictionary_get_copy(txn, state, id, copy, ret_dictionary);
    }
    return err ? mvcc_dictionary_join(txn, state, id, scratch, ret_dictionary)
               : 0;
}

/* Calls `visit` for the key of each row, until it fails. */
static int mvcc_dictionaries_each(MDB_txn *txn, MDB_dbi state,
                                  int (*visit)(void *ctx, uint32_t id),
                                  void *ctx)
{
    MDB_cursor *cursor;
    MDB_val k = kvdb_val(slice_str(PREFIX)), v;
    int err = kvdb_err(mdb_cursor_open(txn, state, &cursor));
    if (err) {
        return err;
    }
    for (MDB_cursor_op op = MDB_SET_RANGE; err == 0; op = MDB_NEXT) {
        err = kvdb_err(mdb_cursor_get(cursor, &k, &v, op));
        if (err == 0) {
            err = k.mv_size == KEY_SIZE &&
                          slice_starts(kvdb_slice(k), slice_str(PREFIX))
                      ? visit(ctx, get_be32((const uint8_t *)k.mv_data +
                                            PREFIX_SIZE))
                      : ERR_NOT_FOUND;
        }
    }
    mdb_cursor_close(cursor);
    return err == ERR_NOT_FOUND ? 0 : err;
}

/* Ids have no gaps. */
static int mvcc_dictionaries_note(void *ctx, uint32_t id)
{
    struct mvcc_dictionaries *all = ctx;
    if (id == 0 || (all->newest && id - all->newest > 1)) {
        return kvdb_note_damage(
            NULL, "the compression dictionaries are out of order");
    }
    all->oldest = all->oldest ? all->oldest : id;
    all->newest = id;
    return 0;
}

int mvcc_dictionaries_read(MDB_txn *txn, MDB_dbi state,
                           struct mvcc_dictionaries *ret)
{
    *ret = (struct mvcc_dictionaries){0};
    return mvcc_dictionaries_each(txn, state, mvcc_dictionaries_note, ret);
}

int mvcc_dictionaries_check(MDB_txn *txn, MDB_dbi state)
{
    struct mvcc_dictionaries all;
    struct slice dictionary;
    int err = mvcc_dictionaries_read(txn, state, &all);
    for (uint32_t id = all.oldest; err == 0 && id && id <= all.newest; id++) {
        for (int copy = 0; err == 0 && copy < COPIES; copy++) {
            err = mvcc_dictionary_get_copy(txn, state, id, copy, &dictionary);
        }
    }
    return err;
}

int mvcc_dictionary_add(MDB_txn *txn, MDB_dbi state, uint8_t *dictionary,
                        size_t size)
{
    struct mvcc_dictionaries all;
    int err = mvcc_dictionaries_read(txn, state, &all);
    if (err) {
        return err;
    }
    uint32_t id = all.newest + 1;
    uint8_t key[KEY_SIZE], *row = mem_alloc(CRC_SIZE + size);
    if (size) {
        put_le32(dictionary + ZSTD_ID_AT, id);
        memcpy(row + CRC_SIZE, dictionary, size);
    }
    put_le32(row, mvcc_dictionary_crc(id, slice_of(row + CRC_SIZE, size)));
    for (int copy = 0; err == 0 && copy < COPIES; copy++) {
        MDB_val k = mvcc_dictionary_key(id, copy, key),
                v = {CRC_SIZE + size, row};
        err = kvdb_err(kvdb_row_put(txn, state, &k, &v));
    }
    free(row);
    return err;
}

int mvcc_dictionaries_prune(MDB_txn *txn, MDB_dbi state, uint32_t kept)
{
    struct mvcc_dictionaries all;
    int err = mvcc_dictionaries_read(txn, state, &all);
    for (uint32_t id = all.oldest; err == 0 && id < kept; id++) {
        for (int copy = 0; err == 0 && copy < COPIES; copy++) {
            uint8_t key[KEY_SIZE];
            MDB_val k = mvcc_dictionary_key(id, copy, key);
            int rc = kvdb_row_del(txn, state, &k, NULL);
            err = rc == MDB_NOTFOUND ? 0 : kvdb_err(rc);
        }
    }
    return err;
}
