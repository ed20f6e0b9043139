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
#include "internal.h"

enum {
    STEP_PAGE_SIZE = 4096,
    /* LMDB moves the versions of a key with more of them to separate pages. */
    INLINE_VERSIONS_MAX = 40,
};

struct step {
    struct mvcc_flush_step *f;
    MDB_txn *txn;
    uint64_t bytes;        /* size of the pages that records were appended to */
    uint64_t pages;        /* number of changed pages of the index */
    const uint8_t *lowest; /* range of row addresses in the last such page */
    const uint8_t *highest;
    MDB_cursor *rev;
    MDB_cursor *index;
    struct mvcc_version *versions; /* the versions of one key, newest first */
    size_t versions_capacity;
};

static bool mvcc_flush_step_is_full(const struct step *s)
{
    return s->pages + s->bytes / STEP_PAGE_SIZE >= mvcc_flush_limits.pages_max;
}

/* The share of its pages that a row of this size uses: rows are not split, and
 * one larger than half a page has its own pages. */
static uint64_t page_share(size_t row)
{
    enum { ROOM = STEP_PAGE_SIZE - 16 };
    return row <= ROOM / 2
               ? STEP_PAGE_SIZE / (ROOM / row)
               : (row + STEP_PAGE_SIZE - 1) / STEP_PAGE_SIZE * STEP_PAGE_SIZE;
}

static int append_rec(struct step *s, const struct mvcc_rec *rec)
{
    uint8_t rev[MVCC_REV_SIZE];
    mvcc_rev_encode(rec->main, rec->sub, rev);
    struct slice stored = mvcc_record_stored(bytes_slice(rec->record),
                                             rec->key_size, rec->tombstone);
    MDB_val k = {sizeof rev, rev};
    MDB_val v = {MVCC_ROW_HEADER_SIZE + stored.size, NULL};
    int rc = kvdb_row_append(s->rev, &k, &v);
    if (rc != 0) {
        return kvdb_err(rc);
    }
    mvcc_row_encode(rev, rec->tombstone, stored, v.mv_data);
    s->f->digest += mvcc_rec_digest(rec);
    s->bytes += page_share(k.mv_size + v.mv_size + 2 * sizeof(uint64_t));
    return 0;
}

static int append_recs(struct step *s)
{
    struct mvcc_flush_step *f = s->f;
    while (f->next_rec < f->delta->rec_count) {
        if (mvcc_flush_step_is_full(s)) {
            return ERR_AGAIN;
        }
        int err = append_rec(s, mvcc_delta_rec(f->delta, f->next_rec));
        if (err != 0) {
            return err;
        }
        f->next_rec++;
    }
    return 0;
}

static int lease_row(struct step *s, int64_t lease, int64_t main, uint64_t sub,
                     bool put)
{
    uint8_t row[MVCC_LEASE_KEY_SIZE];
    mvcc_lease_key_encode(lease, main, sub, row);
    MDB_val k = {sizeof row, row};
    MDB_val nothing = {0, NULL};
    MDB_dbi table = s->f->tables->lease_key;
    s->pages++;
    if (put) {
        return kvdb_err(kvdb_row_put(s->txn, table, &k, &nothing));
    }
    int rc = kvdb_row_del(s->txn, table, &k, NULL);
    return rc == MDB_NOTFOUND ? 0 : kvdb_err(rc);
}

/* Deletes the lease row of the version that is the key's newest in LMDB's
 * index. */
static int drop_old_lease(struct step *s, MDB_val row)
{
    struct mvcc_version v;
    int err = mvcc_index_row(s->index, row, INT64_MAX, &v);
    if (err != 0) {
        return err == ERR_NOT_FOUND ? 0 : err;
    }
    return v.lease && !v.tombstone ? lease_row(s, v.lease, v.main, v.sub, false)
                                   : 0;
}

static bool is_same_page(struct step *s, const uint8_t *place)
{
    const uint8_t *low = place < s->lowest ? place : s->lowest;
    const uint8_t *high = place > s->highest ? place : s->highest;
    if (s->lowest == NULL || high - low >= STEP_PAGE_SIZE) {
        return false;
    }
    s->lowest = low;
    s->highest = high;
    return true;
}

/* Counts the page of the cursor's row, unless the last row was in the same
 * page. LMDB does not tell the page, but the rows of one are less than a page's
 * size apart. */
static void mvcc_flush_note_page(struct step *s, const MDB_val *row,
                                 int64_t version)
{
    MDB_val k = *row;
    MDB_val v;
    if (mdb_cursor_get(s->index, &k, &v, MDB_GET_CURRENT) != 0) {
        s->pages++;
        return;
    }
    const uint8_t *place = k.mv_data;
    if (!is_same_page(s, place)) {
        s->pages++;
        s->lowest = s->highest = place;
    }
    if (version > INLINE_VERSIONS_MAX) {
        s->pages += 2;
    }
}

static int put_versions(struct step *s, MDB_val row)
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
    while (count > 0) {
        uint8_t bytes[MVCC_VERSION_SIZE];
        mvcc_version_encode(kvdb_slice(row), &s->versions[--count], bytes);
        MDB_val v = {sizeof bytes, bytes};
        int rc = kvdb_cursor_put(s->index, &row, &v);
        if (rc != 0) {
            return kvdb_err(rc);
        }
    }
    return 0;
}

/* Writes all versions of the merge's present key in one transaction, so that
 * KVDB_LEASE_KEY always agrees with KVDB_INDEX. */
static int mvcc_flush_index_key(struct step *s)
{
    const struct mvcc_pending_merge *g = &s->f->keys;
    struct mvcc_row_key row;
    int err = mvcc_longkey_add(s->txn, s->f->tables->long_key, g->key, &row);
    if (err == 0 && g->prev_leased) {
        err = drop_old_lease(s, row.val);
    }
    if (err == 0) {
        err = put_versions(s, row.val);
    }
    if (err != 0) {
        return err;
    }
    const struct mvcc_version *newest = &s->versions[0];
    mvcc_flush_note_page(s, &row.val, newest->version);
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
    int err = kvdb_err(mdb_cursor_open(txn, f->tables->rev, &s.rev));
    if (err == 0) {
        err = kvdb_err(mdb_cursor_open(txn, f->tables->index, &s.index));
    }
    if (err == 0) {
        err = append_recs(&s);
    }
    if (err == 0) {
        err = index_keys(&s);
    }
    if (s.index) {
        mdb_cursor_close(s.index);
    }
    if (s.rev) {
        mdb_cursor_close(s.rev);
    }
    free(s.versions);
    /* ERR_EXISTS: LMDB has the revision already, but its state is older. */
    return err == ERR_EXISTS ? ERR_CORRUPT : err;
}
