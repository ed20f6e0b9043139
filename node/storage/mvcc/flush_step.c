/*
 * The store thread's side of a flush: writes the records of a delta in order of
 * revision. Then it merges the delta's keys with the pending index in key
 * order, and writes each key's versions either to LMDB's index or to the next
 * pending index. Several commits limit the memory for LMDB's dirty pages.
 */
#include <assert.h>
#include <stdlib.h>

#include "base/array.h"
#include "base/err.h"
#include "block_writer.h"
#include "index_writer.h"
#include "internal.h"

/* Lease rows are written in the order of keys, which is not their own, so each
 * commit copies much of their table. To keep the commits few, its pages count a
 * quarter. */
enum { LEASE_PAGE_BYTES = MVCC_PAGE_SIZE / 4 };

struct step {
    struct mvcc_flush_step *f;
    MDB_txn *txn;
    uint64_t bytes; /* size of the changed pages, except those of `index` */
    uint64_t lease_pages; /* an upper bound of the changed ones */
    struct mvcc_index_writer index;
    struct mvcc_version *versions; /* the versions of one key, newest first */
    size_t versions_capacity;
};

static bool mvcc_flush_step_is_full(const struct step *s)
{
    return mvcc_flush_is_full(s->bytes + s->index.out.pages.bytes);
}

static int append_rec(struct mvcc_block_writer *w, struct mvcc_compressor *c,
                      const struct mvcc_rec *rec)
{
    struct mvcc_stored s = {.rev = {rec->main, rec->sub},
                            .tombstone = rec->tombstone};
    int err =
        mvcc_record_decode(mvcc_record_stored(bytes_slice(rec->record),
                                              rec->key_size, rec->tombstone),
                           &s.kv);
    if (err == 0 && w->is_packed) {
        mvcc_compress(c, &s);
    }
    return err ? err : mvcc_block_writer_add(w, &s);
}

static int append_recs(struct step *s)
{
    struct mvcc_flush_step *f = s->f;
    struct mvcc_compressor c = {s->txn, f->tables->state,
                                &f->compression->rule};
    struct mvcc_block_writer w;
    int err = mvcc_block_writer_begin(&w, s->txn, f->tables, true);
    if (err == 0 && f->next_rec == 0 && w.is_packed) {
        err = mvcc_train_if_due(s->txn, f->tables, f->compression, f->delta);
    }
    while (err == 0 && f->next_rec < f->delta->rec_count) {
        if (mvcc_flush_is_full(w.pages.bytes + w.bytes.size)) {
            err = ERR_AGAIN;
            break;
        }
        const struct mvcc_rec *rec = mvcc_delta_rec(f->delta, f->next_rec++);
        f->digest += mvcc_rec_digest(rec);
        err = append_rec(&w, &c, rec);
    }
    mvcc_compressor_release(&c);
    err = mvcc_block_writer_end(&w, err);
    s->bytes += w.pages.bytes;
    return err;
}

static int lease_row(struct step *s, int64_t lease, int64_t main, uint64_t sub,
                     bool put)
{
    uint8_t row[MVCC_LEASE_KEY_SIZE];
    mvcc_lease_key_encode(lease, main, sub, row);
    MDB_val k = {sizeof row, row};
    MDB_val nothing = {0, NULL};
    MDB_dbi table = s->f->tables->lease_key;
    MDB_stat stat;
    if (mdb_stat(s->txn, table, &stat) != 0 ||
        s->lease_pages <= stat.ms_leaf_pages) {
        s->lease_pages++;
        s->bytes += LEASE_PAGE_BYTES;
    }
    if (put) {
        return kvdb_err(kvdb_row_put(s->txn, table, &k, &nothing));
    }
    int rc = kvdb_row_del(s->txn, table, &k, NULL);
    return rc == MDB_NOTFOUND ? 0 : kvdb_err(rc);
}

/* Deletes the lease row of the version that is the key's newest in LMDB's
 * index. */
static int drop_old_lease(struct step *s)
{
    struct mvcc_version v;
    int err = mvcc_index_writer_at(&s->index, INT64_MAX, &v);
    if (err != 0) {
        return err == ERR_NOT_FOUND ? 0 : err;
    }
    return v.lease && !v.tombstone ? lease_row(s, v.lease, v.main, v.sub, false)
                                   : 0;
}

static int put_versions(struct step *s)
{
    const struct mvcc_pending_merge *g = &s->f->keys;
    struct mvcc_pending_row older = g->row;
    size_t count = 0;
    ARRAY_RESERVE(s->versions, s->versions_capacity, g->count, 64);
    for (const struct mvcc_rec *rec = g->newest; rec; rec = rec->prev) {
        mvcc_rec_version(rec, &s->versions[count++]);
    }
    while (older.count) {
        mvcc_pending_take(&older, &s->versions[count++]);
    }
    assert(count == g->count);
    int err = 0;
    while (err == 0 && count > 0) {
        err = mvcc_index_writer_add(&s->index, &s->versions[--count]);
    }
    return err;
}

/* Writes all versions of the merge's present key in one transaction, so that
 * KVDB_LEASE_KEY always agrees with KVDB_INDEX. */
static int mvcc_flush_index_key(struct step *s)
{
    const struct mvcc_pending_merge *g = &s->f->keys;
    struct mvcc_row_key row;
    int err = mvcc_longkey_add(s->txn, s->f->tables, g->key, &row);
    err = err ? err : mvcc_index_writer_select(&s->index, row.val);
    if (err == 0 && g->prev_leased) {
        err = drop_old_lease(s);
    }
    if (err == 0) {
        err = put_versions(s);
    }
    if (err != 0) {
        return err;
    }
    const struct mvcc_version *newest = &s->versions[0];
    if (row.val.mv_size == MVCC_LONG_ROW_SIZE) {
        s->bytes += g->key.size;
    }
    return newest->lease && !newest->tombstone
               ? lease_row(s, newest->lease, newest->main, newest->sub, true)
               : 0;
}

static int index_keys(struct step *s)
{
    struct mvcc_flush_step *f = s->f;
    /* undo.c needs the records before the index rows that refer to them. */
    assert(f->next_rec == f->delta->rec_count);
    if (!f->in_index) {
        f->in_index = true;
        mvcc_pending_merge_init(&f->keys, f->pending, f->delta);
        if (f->defers) {
            f->next_pending = mvcc_pending_begin(f->pending, f->delta);
        }
    }
    while (!mvcc_flush_step_is_full(s)) {
        if (!mvcc_pending_merge_next(&f->keys)) {
            f->next_pending = mvcc_pending_end(f->next_pending);
            return 0;
        }
        if (f->defers && f->keys.count <= mvcc_flush_limits.versions_max) {
            mvcc_pending_add(f->next_pending, &f->keys);
            continue;
        }
        int err = mvcc_flush_index_key(s);
        if (err != 0) {
            return err;
        }
    }
    return ERR_AGAIN;
}

int mvcc_flush_step(struct mvcc_flush_step *f, MDB_txn *txn)
{
    if (f->delta->rec_count == 0 && (f->defers || f->pending == NULL)) {
        f->next_pending = mvcc_pending_ref(f->pending);
        return 0;
    }
    if (f->steps++ >= mvcc_flush_limits.steps_max) {
        return ERR_CANCELED;
    }
    struct step s = {.f = f, .txn = txn};
    int err = f->in_index ? 0 : append_recs(&s);
    if (err == 0) {
        err = mvcc_index_writer_begin(&s.index, txn, f->tables);
        err = mvcc_index_writer_end(&s.index, err ? err : index_keys(&s));
    }
    free(s.versions);
    /* ERR_EXISTS: LMDB has the revision already, but its state is older. */
    return err == ERR_EXISTS ? ERR_CORRUPT : err;
}
