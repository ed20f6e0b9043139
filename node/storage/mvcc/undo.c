/*
 * Rolls back, at start, a flush that a crash interrupted, from the newest
 * record on. The records are the undo log: a flush commits them before the
 * index rows that refer to them.
 */
#include <assert.h>

#include "base/err.h"
#include "block_writer.h"
#include "index_writer.h"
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
                         struct mvcc_index_writer *index,
                         struct mvcc_row_key *row)
{
    struct mvcc_version v;
    int err = mvcc_index_writer_at(index, INT64_MAX, &v);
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
                      struct mvcc_index_writer *index,
                      const struct mvcc_stored *s)
{
    struct mvcc_row_key row;
    struct mvcc_version v;
    int err = mvcc_longkey_find(txn, t->long_key, s->kv.key, &row);
    err = err ? err : mvcc_index_writer_select(index, row.val);
    err = err ? err : mvcc_index_writer_at(index, INT64_MAX, &v);
    if (err == ERR_NOT_FOUND ||
        (err == 0 && mvcc_rev_cmp(mvcc_rev_of(&v), s->rev) != 0)) {
        return 0; /* the interrupted flush had not written this row */
    }
    err = err ? err : mvcc_index_writer_remove(index);
    if (err == 0 && v.lease) {
        uint8_t lease_row[MVCC_LEASE_KEY_SIZE];
        mvcc_lease_key_encode(v.lease, v.main, v.sub, lease_row);
        MDB_val k = {sizeof lease_row, lease_row};
        err = kvdb_err(
            not_found_is_fine(kvdb_row_del(txn, t->lease_key, &k, NULL)));
    }
    return err ? err : restore_older(txn, t, index, &row);
}

/* Deletes the index rows of the records after u->revision in the last block,
 * and then these records, whose number it adds to *count. ERR_NOT_FOUND: it has
 * none. */
static int undo_block(struct undo *u, MDB_txn *txn,
                      struct mvcc_index_writer *index,
                      const struct mvcc_block *b, int *count)
{
    struct mvcc_block_writer w;
    uint32_t first = b->count;
    int err = b->last.main > u->revision ? 0 : ERR_NOT_FOUND;
    while (err == 0 && first > 0 &&
           mvcc_block_rev(b, first - 1).main > u->revision) {
        struct mvcc_stored s;
        first--;
        err = mvcc_stored_decode(mvcc_block_rev(b, first),
                                 mvcc_block_record(b, first), &s);
        if (err == 0 && s.kv.key.size) {
            err = undo_index(txn, u->tables, index, &s);
        }
    }
    if (err || first == b->count) {
        return err ? err
                   : kvdb_note_damage(b->value.data,
                                      "the records are out of order");
    }
    *count += (int)(b->count - first);
    struct mvcc_rev from = mvcc_block_rev(b, first);
    err = mvcc_block_writer_begin(&w, txn, u->tables, false);
    err = err ? err : mvcc_block_writer_remove(&w, from);
    while (err == 0 && w.next < w.taken.count) {
        mvcc_block_writer_drop_next(&w);
    }
    return mvcc_block_writer_end(&w, err == ERR_NOT_FOUND ? ERR_CORRUPT : err);
}

static int undo_run(struct kvdb_job *job, MDB_txn *txn)
{
    struct undo *u = container_of(job, struct undo, job);
    struct mvcc_index_writer index;
    struct mvcc_records r = {0};
    int err = mvcc_index_writer_begin(&index, txn, u->tables);
    err = err ? err : mvcc_records_open(txn, u->tables->rev, &r);
    for (int count = 0; err == 0;) {
        err = count < STEP_RECS ? mvcc_records_last(&r) : ERR_AGAIN;
        err = err ? err : undo_block(u, txn, &index, &r.block, &count);
    }
    mvcc_records_close(&r);
    return mvcc_index_writer_end(&index, err == ERR_NOT_FOUND ? 0 : err);
}

static void undo_done(struct kvdb_job *job, int err)
{
    container_of(job, struct undo, job)->err = err;
}

int mvcc_undo(struct mvcc *m)
{
    assert(m->frozen == NULL);
    struct mvcc_records r;
    int err = mvcc_records_open(kvdb_reader(m->db), m->tables.rev, &r);
    err = err ? err : mvcc_records_last(&r);
    mvcc_records_close(&r);
    /* A damaged block that needs no rollback is left to the reads. */
    if (r.rev.main > 0 ? r.rev.main <= m->durable.revision
                       : err == ERR_NOT_FOUND) {
        return 0;
    }
    if (err != 0) {
        return err;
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
