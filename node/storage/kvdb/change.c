/*
 * All changes of rows are made here. While a defragmentation copies the store,
 * changes of rows that it has already copied are recorded, and repeated in the
 * new file after the commit. It copies the other rows later, with their
 * changes.
 */
#include <stdlib.h>

#include "base/err.h"
#include "internal.h"

enum {
    KEPT_BYTES = 1 << 20, /* memory that is kept for the next step's changes */
};

static enum kvdb_table table_of(const struct kvdb *db, MDB_dbi dbi)
{
    int table = 0;
    while (db->dbi[table] != dbi) {
        table++;
    }
    return (enum kvdb_table)table;
}

static bool is_row_copied(const struct kvdb_copied *p, enum kvdb_change change,
                          enum kvdb_table table, struct slice key,
                          struct slice value)
{
    if (p->is_complete || change == KVDB_CHANGE_CLEAR) {
        return true;
    }
    int c = slice_cmp(key, slice_of(p->key, p->key_size));
    return c == 0 && kvdb_is_multi(table) && change != KVDB_CHANGE_DEL
               ? slice_cmp(value, slice_of(p->value, p->value_size)) <= 0
               : c <= 0;
}

/* The transaction's store if it is being defragmented, else NULL. */
static struct kvdb *store_with_twin(MDB_txn *txn)
{
    struct kvdb *db = mdb_env_get_userctx(mdb_txn_env(txn));
    return db && db->twin ? db : NULL;
}

static void record_change(MDB_txn *txn, enum kvdb_change change, MDB_dbi dbi,
                          const MDB_val *key, const MDB_val *value)
{
    struct kvdb *db = store_with_twin(txn);
    if (db == NULL) {
        return;
    }
    enum kvdb_table table = table_of(db, dbi);
    struct slice k = key ? kvdb_slice(*key) : (struct slice){0};
    struct slice v = value ? kvdb_slice(*value) : (struct slice){0};
    if (is_row_copied(&db->twin->copied[table], change, table, k, v)) {
        kvdb_stage_add(&db->twin->changes, change, table, k, v);
    }
}

/* Changes are recorded before LMDB has accepted them. If it does not, either
 * the step fails and they are discarded, or a row to delete did not exist. */
int kvdb_row_put(MDB_txn *txn, MDB_dbi table, MDB_val *key, MDB_val *value)
{
    record_change(txn, KVDB_CHANGE_PUT, table, key, value);
    return mdb_put(txn, table, key, value, 0);
}

int kvdb_row_del(MDB_txn *txn, MDB_dbi table, MDB_val *key, MDB_val *value)
{
    record_change(txn, value ? KVDB_CHANGE_DEL_VALUE : KVDB_CHANGE_DEL, table,
                  key, value);
    return mdb_del(txn, table, key, value);
}

int kvdb_table_clear(MDB_txn *txn, MDB_dbi table)
{
    record_change(txn, KVDB_CHANGE_CLEAR, table, NULL, NULL);
    return mdb_drop(txn, table, 0);
}

/* The change cannot be recorded, because the caller writes the value later.
 * That is not necessary either, since the row is after all copied ones. The
 * exception is a table whose last rows were copied and then deleted: then the
 * new file is given up (`err`). */
int kvdb_row_append(MDB_cursor *cursor, MDB_val *key, MDB_val *value)
{
    int rc = mdb_cursor_put(cursor, key, value, MDB_APPEND | MDB_RESERVE);
    struct kvdb *db = rc == 0 ? store_with_twin(mdb_cursor_txn(cursor)) : NULL;
    if (db) {
        enum kvdb_table table = table_of(db, mdb_cursor_dbi(cursor));
        if (is_row_copied(&db->twin->copied[table], KVDB_CHANGE_PUT, table,
                          kvdb_slice(*key), (struct slice){0})) {
            db->twin->err = ERR_BUSY;
        }
        db->twin->bytes_to_copy += 2 * (key->mv_size + value->mv_size);
    }
    return rc;
}

static void record_put(MDB_cursor *cursor, const MDB_val *key,
                       const MDB_val *value)
{
    record_change(mdb_cursor_txn(cursor), KVDB_CHANGE_PUT,
                  mdb_cursor_dbi(cursor), key, value);
}

static void record_del(MDB_cursor *cursor)
{
    MDB_txn *txn = mdb_cursor_txn(cursor);
    MDB_dbi dbi = mdb_cursor_dbi(cursor);
    struct kvdb *db = store_with_twin(txn);
    MDB_val k, v;
    if (db && mdb_cursor_get(cursor, &k, &v, MDB_GET_CURRENT) == 0) {
        bool is_multi = kvdb_is_multi(table_of(db, dbi));
        record_change(txn, is_multi ? KVDB_CHANGE_DEL_VALUE : KVDB_CHANGE_DEL,
                      dbi, &k, is_multi ? &v : NULL);
    }
}

int kvdb_cursor_put(MDB_cursor *cursor, MDB_val *key, MDB_val *value)
{
    record_put(cursor, key, value);
    return mdb_cursor_put(cursor, key, value, 0);
}

int kvdb_cursor_put_new(MDB_cursor *cursor, MDB_val *key, MDB_val *value)
{
    record_put(cursor, key, value);
    return mdb_cursor_put(cursor, key, value, MDB_NOOVERWRITE);
}

int kvdb_cursor_replace(MDB_cursor *cursor, MDB_val *key, MDB_val *value)
{
    record_del(cursor);
    record_put(cursor, key, value);
    return mdb_cursor_put(cursor, key, value, MDB_CURRENT);
}

int kvdb_cursor_del(MDB_cursor *cursor)
{
    record_del(cursor);
    return mdb_cursor_del(cursor, 0);
}

/* ---- the new file ---- */
static int write_changes(struct kvdb_twin *t)
{
    MDB_txn *txn;
    int rc = mdb_txn_begin(t->to.env, NULL, 0, &txn);
    if (rc != 0) {
        return kvdb_err(rc);
    }
    int err = kvdb_stage_write(&t->to, &t->changes, txn);
    if (err) {
        mdb_txn_abort(txn);
        return err;
    }
    return kvdb_err(mdb_txn_commit(txn));
}

void kvdb_twin_apply_changes(struct kvdb_twin *t, bool is_committed)
{
    struct kvdb_stage *s = &t->changes;
    if (s->size && is_committed && t->err == 0) {
        t->err = write_changes(t);
    }
    s->size = 0;
    if (s->capacity > KEPT_BYTES) {
        free(s->data);
        *s = (struct kvdb_stage){0};
    }
}
