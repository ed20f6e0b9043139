/*
 * Reads and writes the applied index and the revision that belong to the rows
 * on disk. A flush may take several commits, and only the last one writes them.
 * Records of a later revision are left from an interrupted flush; undo.c
 * deletes them at start.
 */
#include "base/crc32c.h"
#include "internal.h"

#define STATE_KEY "mvcc"
#define KEYS_KEY "keys"
#define LAG_KEY "lag"
#define ROW_INDEX "consistent_index"
#define ROW_TERM "term"

enum {
    STATE_SIZE = 28,
    LAG_AT = 24,
    LAG_SIZE = 24,
    KEYS_SIZE = 21,
};

static MDB_val val_str(const char *text)
{
    return (MDB_val){strlen(text), (void *)(uintptr_t)text};
}

void mvcc_tables_init(struct mvcc_tables *t, struct kvdb *db)
{
    static _Atomic uint64_t last_serial;
    *t = (struct mvcc_tables){
        .db = db,
        .serial = ++last_serial,
        .rev = kvdb_dbi(db, KVDB_REV),
        .index = kvdb_dbi(db, KVDB_INDEX),
        .long_key = kvdb_dbi(db, KVDB_LONG_KEY),
        .lease_key = kvdb_dbi(db, KVDB_LEASE_KEY),
        .state = kvdb_dbi(db, KVDB_STATE),
        .meta = kvdb_dbi(db, KVDB_META),
    };
}

/* Leaves the number of keys unknown if the row has another index: then an
 * earlier version, which does not update the row, has written to the store. */
static void read_keys(MDB_txn *txn, MDB_dbi table, struct mvcc_state *state)
{
    MDB_val k = val_str(KEYS_KEY);
    MDB_val v;
    if (mdb_get(txn, table, &k, &v) != 0 || v.mv_size != KEYS_SIZE) {
        return;
    }
    const uint8_t *p = v.mv_data;
    if (get_be64(p) == state->index && get_be32(p + 17) == crc32c(0, p, 17)) {
        state->keys = (int64_t)get_be64(p + 8);
        state->knows_keys = p[16];
    }
}

int mvcc_state_read(MDB_txn *txn, MDB_dbi table, struct mvcc_state *ret_state)
{
    MDB_val k = val_str(STATE_KEY);
    MDB_val v;
    int rc = mdb_get(txn, table, &k, &v);
    if (rc != 0) {
        return kvdb_err(rc);
    }
    const uint8_t *p = v.mv_data;
    bool lags = v.mv_size == STATE_SIZE + LAG_SIZE;
    if ((!lags && v.mv_size != STATE_SIZE) ||
        get_be32(p + v.mv_size - 4) != crc32c(0, p, v.mv_size - 4)) {
        return kvdb_note_damage(p, "the store's state does not match its "
                                   "checksum");
    }
    *ret_state = (struct mvcc_state){.index = get_be64(p),
                                     .term = get_be64(p + 8),
                                     .revision = (int64_t)get_be64(p + 16)};
    if (lags) {
        ret_state->lag =
            (struct mvcc_lag){.revision = (int64_t)get_be64(p + LAG_AT),
                              .records = get_be64(p + LAG_AT + 8),
                              .bytes = get_be64(p + LAG_AT + 16)};
        k = val_str(LAG_KEY);
        if (mdb_get(txn, table, &k, &v) == 0 && v.mv_size == sizeof(uint64_t)) {
            ret_state->lag.digest = (uint32_t)get_be64(v.mv_data);
        }
    }
    read_keys(txn, table, ret_state);
    return 0;
}

static int mvcc_state_put_u64(MDB_txn *txn, MDB_dbi table, const char *row,
                              uint64_t number)
{
    uint8_t bytes[8];
    put_be64(bytes, number);
    MDB_val k = val_str(row);
    MDB_val v = {sizeof bytes, bytes};
    return kvdb_row_put(txn, table, &k, &v);
}

static int mvcc_state_write_keys(MDB_txn *txn, MDB_dbi table,
                                 const struct mvcc_state *state)
{
    uint8_t p[KEYS_SIZE];
    put_be64(p, state->index);
    put_be64(p + 8, (uint64_t)state->keys);
    p[16] = state->knows_keys;
    put_be32(p + 17, crc32c(0, p, 17));
    MDB_val k = val_str(KEYS_KEY);
    MDB_val v = {sizeof p, p};
    return kvdb_row_put(txn, table, &k, &v);
}

int mvcc_state_write(MDB_txn *txn, const struct mvcc_tables *t,
                     const struct mvcc_state *state)
{
    uint8_t p[STATE_SIZE + LAG_SIZE];
    size_t size = state->lag.records ? sizeof p : STATE_SIZE;
    put_be64(p, state->index);
    put_be64(p + 8, state->term);
    put_be64(p + 16, (uint64_t)state->revision);
    put_be64(p + LAG_AT, (uint64_t)state->lag.revision);
    put_be64(p + LAG_AT + 8, state->lag.records);
    put_be64(p + LAG_AT + 16, state->lag.bytes);
    put_be32(p + size - 4, crc32c(0, p, size - 4));
    MDB_val k = val_str(STATE_KEY);
    MDB_val v = {size, p};
    int rc = kvdb_row_put(txn, t->state, &k, &v);
    if (rc == 0) {
        rc = mvcc_state_write_keys(txn, t->state, state);
    }
    if (rc == 0 && state->lag.records) {
        rc = mvcc_state_put_u64(txn, t->state, LAG_KEY, state->lag.digest);
    }
    if (rc == 0 && state->index) {
        rc = mvcc_state_put_u64(txn, t->meta, ROW_INDEX, state->index);
    }
    if (rc == 0 && state->term) {
        rc = mvcc_state_put_u64(txn, t->meta, ROW_TERM, state->term);
    }
    return kvdb_err(rc);
}
