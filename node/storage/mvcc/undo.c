/*
 * Rolls back, at start, a flush that a crash interrupted, from the newest
 * record on. The records are the undo log: a flush commits them before the
 * index rows that refer to them.
 */
#include <assert.h>

#include "base/err.h"
#include "internal.h"

enum {
    STEP_RECS = 500,
};

struct undo {
    struct kvdb_job job;
    const struct mvcc_tables *tables;
    int64_t revision;
    int err;
};

static int not_found_is_fine(int rc)
{
    return rc == MDB_NOTFOUND ? 0 : rc;
}

/* After the deletion of a key's newest version: restores the lease row of the
 * previous one, or removes the row of a long key that has none. */
static int restore_older(MDB_txn *txn, const struct mvcc_tables *t,
                         MDB_cursor *index, struct mvcc_row_key *row)
{
    struct mvcc_version v;
    int err = mvcc_index_row(index, row->val, INT64_MAX, &v);
    if (err == ERR_NOT_FOUND) {
        return mvcc_longkey_drop(txn, t->long_key, row);
    }
    if (err != 0 || v.lease == 0 || v.tombstone) {
        return err;
    }
    uint8_t lease_row[MVCC_LEASE_KEY_SIZE];
    mvcc_lease_key_encode(v.lease, v.main, v.sub, lease_row);
    MDB_val k = {sizeof lease_row, lease_row};
    MDB_val nothing = {0, NULL};
    return kvdb_err(kvdb_row_put(txn, t->lease_key, &k, &nothing));
}

static int undo_index(MDB_txn *txn, const struct mvcc_tables *t,
                      MDB_cursor *index, const struct mvcc_kv *kv, int64_t main,
                      uint64_t sub)
{
    struct mvcc_row_key row;
    int err = mvcc_longkey_find(txn, t->long_key, kv->key, &row);
    if (err != 0) {
        return err == ERR_NOT_FOUND ? 0 : err;
    }
    struct mvcc_version v;
    err = mvcc_index_row(index, row.val, INT64_MAX, &v);
    if (err == ERR_NOT_FOUND || (err == 0 && v.main != main) ||
        (err == 0 && v.sub != sub)) {
        return 0; /* the interrupted flush had not written this row */
    }
    if (err == 0) {
        err = kvdb_err(kvdb_cursor_del(index));
    }
    if (err == 0 && v.lease) {
        uint8_t lease_row[MVCC_LEASE_KEY_SIZE];
        mvcc_lease_key_encode(v.lease, main, sub, lease_row);
        MDB_val k = {sizeof lease_row, lease_row};
        err = kvdb_err(
            not_found_is_fine(kvdb_row_del(txn, t->lease_key, &k, NULL)));
    }
    return err ? err : restore_older(txn, t, index, &row);
}

/* Deletes the newest record and its index row. ERR_NOT_FOUND: no record is
 * newer than the last complete flush. */
static int undo_newest(struct undo *u, MDB_txn *txn, MDB_cursor *rev,
                       MDB_cursor *index)
{
    MDB_val k;
    MDB_val v;
    int rc = mdb_cursor_get(rev, &k, &v, MDB_LAST);
    if (rc != 0) {
        return kvdb_err(rc);
    }
    if (k.mv_size != MVCC_REV_SIZE) {
        return ERR_CORRUPT;
    }
    int64_t main = (int64_t)get_be64(k.mv_data);
    uint64_t sub = get_be64((const uint8_t *)k.mv_data + 8);
    if (main <= u->revision) {
        return ERR_NOT_FOUND;
    }
    bool tombstone;
    struct mvcc_kv kv;
    int err = mvcc_read_row(k, v, &tombstone, &kv);
    if (err == 0 && kv.key.size) {
        err = undo_index(txn, u->tables, index, &kv, main, sub);
    }
    return err ? err : kvdb_err(kvdb_cursor_del(rev));
}

static int undo_run(struct kvdb_job *job, MDB_txn *txn)
{
    struct undo *u = container_of(job, struct undo, job);
    MDB_cursor *rev;
    MDB_cursor *index;
    int rc = mdb_cursor_open(txn, u->tables->rev, &rev);
    if (rc != 0) {
        return kvdb_err(rc);
    }
    rc = mdb_cursor_open(txn, u->tables->index, &index);
    if (rc != 0) {
        mdb_cursor_close(rev);
        return kvdb_err(rc);
    }
    int err = 0;
    for (int i = 0; err == 0 && i < STEP_RECS; i++) {
        err = undo_newest(u, txn, rev, index);
    }
    mdb_cursor_close(rev);
    mdb_cursor_close(index);
    if (err == 0) {
        return ERR_AGAIN;
    }
    return err == ERR_NOT_FOUND ? 0 : err;
}

static void undo_done(struct kvdb_job *job, int err)
{
    container_of(job, struct undo, job)->err = err;
}

int mvcc_undo(struct mvcc *m)
{
    assert(m->frozen == NULL);
    MDB_cursor *rev;
    MDB_val k;
    MDB_val v;
    int rc = mdb_cursor_open(kvdb_reader(m->db), m->tables.rev, &rev);
    if (rc == 0) {
        rc = mdb_cursor_get(rev, &k, &v, MDB_LAST);
        mdb_cursor_close(rev);
    }
    if (rc != 0) {
        return kvdb_err(not_found_is_fine(rc));
    }
    if (k.mv_size == MVCC_REV_SIZE &&
        (int64_t)get_be64(k.mv_data) <= m->durable.revision) {
        return 0;
    }
    struct undo u = {
        .job = {.run = undo_run, .done = undo_done},
        .tables = &m->tables,
        .revision = m->durable.revision,
    };
    kvdb_submit(m->db, &u.job);
    kvdb_drain(m->db);
    return u.err;
}
