/*
 * Writes a delta to LMDB. The loop freezes the active delta and submits a job
 * to the store thread, which writes the records in order of revision, then the
 * index in order of key, then the applied index and the staged rows. Several
 * commits limit the memory for LMDB's dirty pages. Only the last one makes the
 * flush valid (state.c); then the loop frees the frozen delta.
 */
#include <stdlib.h>

#include "base/array.h"
#include "base/bug.h"
#include "base/err.h"
#include "base/mem.h"
#include "internal.h"

enum {
    STEP_PAGE_SIZE = 4096,
    /* LMDB moves the versions of a key with more of them to separate pages. */
    INLINE_VERSIONS_MAX = 40,
    /* The wanted number of changed records for each changed page of the index;
     * see adapt_flush_size(). */
    RECORDS_PER_PAGE = 8,
};

/* A commit has at most 3 MiB of dirty pages, because LMDB never frees their
 * memory. With 1 MiB, a put to a random key costs a tenth more. */
struct mvcc_flush_limits mvcc_flush_limits = {
    .pages_max = 768,
    .steps_max = UINT64_MAX,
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
    /* the delta's versions of one key, newest first */
    struct mvcc_rec **chain;
    size_t chain_capacity;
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

/* Deletes the lease row of the version that was the key's newest before this
 * delta. */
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

static int put_versions(struct step *s, MDB_val row, size_t count)
{
    while (count > 0) {
        struct mvcc_version version;
        uint8_t bytes[MVCC_VERSION_SIZE];
        mvcc_rec_version(s->chain[--count], &version);
        mvcc_version_encode(kvdb_slice(row), &version, bytes);
        MDB_val v = {sizeof bytes, bytes};
        int rc = kvdb_cursor_put(s->index, &row, &v);
        if (rc != 0) {
            return kvdb_err(rc);
        }
    }
    return 0;
}

static size_t collect_chain(struct step *s, struct mvcc_rec *newest)
{
    size_t count = 0;
    for (struct mvcc_rec *rec = newest; rec; rec = rec->prev) {
        ARRAY_RESERVE(s->chain, s->chain_capacity, count + 1, 64);
        s->chain[count++] = rec;
    }
    return count;
}

static int mvcc_flush_index_key(struct step *s, struct mvcc_rec *newest)
{
    struct mvcc_row_key row;
    struct slice key = mvcc_rec_key(newest);
    int err = mvcc_longkey_add(s->txn, s->f->tables->long_key, key, &row);
    size_t count = collect_chain(s, newest);
    if (err == 0 && s->chain[count - 1]->prev_leased) {
        err = drop_old_lease(s, row.val);
    }
    if (err == 0) {
        err = put_versions(s, row.val, count);
    }
    if (err == 0) {
        mvcc_flush_note_page(s, &row.val, newest->version);
        if (row.val.mv_size == MVCC_LONG_ROW_SIZE) {
            s->bytes += key.size;
        }
    }
    if (err == 0 && newest->lease && !newest->tombstone) {
        err = lease_row(s, newest->lease, newest->main, newest->sub, true);
    }
    return err;
}

static int index_keys(struct step *s)
{
    struct mvcc_flush_step *f = s->f;
    if (!f->in_index) {
        f->in_index = true;
        mvcc_tree_seek(&f->delta->tree, (struct slice){0}, &f->next_key);
    }
    struct mvcc_rec *newest;
    while ((newest = mvcc_tree_at(&f->next_key)) != NULL) {
        if (mvcc_flush_step_is_full(s)) {
            return ERR_AGAIN;
        }
        int err = mvcc_flush_index_key(s, newest);
        if (err != 0) {
            return err;
        }
        mvcc_tree_next(&f->next_key);
    }
    return 0;
}

int mvcc_flush_step(struct mvcc_flush_step *f, MDB_txn *txn)
{
    if (f->delta->rec_count == 0) {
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
    free(s.chain);
    f->index_pages += s.pages;
    /* ERR_EXISTS: LMDB has the revision already, but its state is older. */
    return err == ERR_EXISTS ? ERR_CORRUPT : err;
}

/* ---- the loop's side ---- */

struct flush {
    struct kvdb_job job;
    struct mvcc *m;
    struct mvcc_flush_step step;
    struct mvcc_state state;
};

static int flush_run(struct kvdb_job *job, MDB_txn *txn)
{
    struct flush *f = container_of(job, struct flush, job);
    int err = mvcc_flush_step(&f->step, txn);
    if (err == 0) {
        err = mvcc_state_write(txn, f->step.tables, &f->state);
    }
    return err;
}

static void notify_waiters(struct list *waiters, int err)
{
    struct list now;
    list_init(&now);
    list_each(it, safe, waiters)
    {
        list_remove(it);
        list_append(&now, it);
    }
    list_each(it2, safe2, &now)
    {
        struct mvcc_waiter *w = container_of(it2, struct mvcc_waiter, link);
        list_remove(it2);
        if (w->done) {
            w->done(w->ctx, err);
        }
        free(w);
    }
}

/* Adapts the size limit of the delta to the workload. A flush copies and writes
 * each changed page of the index once, regardless of how many of its rows
 * change. If the changed keys are spread over many pages, a large delta halves
 * the work of a put; otherwise it only uses memory. A small delta is not
 * representative and is ignored. */
static void adapt_flush_size(struct mvcc *m, const struct mvcc_flush_step *f)
{
    uint64_t min = m->flush_bytes_max / 2;
    if (f->delta->rec_count == 0 || f->delta->bytes < min / 2) {
        return;
    }
    uint64_t wanted = f->index_pages * RECORDS_PER_PAGE *
                      (f->delta->bytes / f->delta->rec_count);
    m->flush_bytes = wanted < min                  ? min
                     : wanted < m->flush_bytes_max ? wanted
                                                   : m->flush_bytes_max;
}

static void flush_done(struct kvdb_job *job, int err)
{
    struct flush *f = container_of(job, struct flush, job);
    struct mvcc *m = f->m;
    struct mvcc_state state = f->state;
    if (err == 0) {
        adapt_flush_size(m, &f->step);
    }
    free(f);
    if (err != 0) {
        /* The frozen delta stays in memory and readable. No other flush is
         * started. */
        m->flush_err = err;
        notify_waiters(&m->flush_running, err);
        notify_waiters(&m->flush_queued, err);
        return;
    }
    m->durable = state;
    if (m->last_delta == m->frozen) {
        m->last_count = 0;
    }
    struct mvcc_delta *frozen = m->frozen;
    m->frozen = NULL;
    mvcc_delta_discard(m, frozen);
    notify_waiters(&m->flush_running, 0);
    mvcc_flush_if_pending(m);
}

static void freeze(struct mvcc *m)
{
    m->flush_pending = false;
    m->frozen = m->active;
    m->active = mvcc_delta_new();
    list_each(it, safe, &m->flush_queued)
    {
        list_remove(it);
        list_append(&m->flush_running, it);
    }
    struct flush *f = mem_zalloc(sizeof *f);
    *f = (struct flush){
        .job = {.run = flush_run, .done = flush_done, .staged = true},
        .m = m,
        .step = {.tables = &m->tables, .delta = m->frozen},
        .state = {m->applied_index + HAS_BUG(FLUSH_AHEAD), m->applied_term,
                  m->revision, m->keys, m->knows_keys},
    };
    kvdb_submit(m->db, &f->job);
}

void mvcc_flush_if_pending(struct mvcc *m)
{
    if (m->flush_pending && !m->in_txn && !m->frozen && !m->flush_err &&
        !atomic_load(&m->stopping)) {
        freeze(m);
    }
}

void mvcc_flush(struct mvcc *m, void (*done)(void *ctx, int err), void *ctx)
{
    if (m->flush_err || atomic_load(&m->stopping)) {
        if (done) {
            done(ctx, m->flush_err ? m->flush_err : ERR_CANCELED);
        }
        return;
    }
    struct mvcc_waiter *w = mem_alloc(sizeof *w);
    *w = (struct mvcc_waiter){.done = done, .ctx = ctx};
    list_append(&m->flush_queued, &w->link);
    m->flush_pending = true;
    mvcc_flush_if_pending(m);
}

bool mvcc_wants_flush(const struct mvcc *m, uint64_t old_bytes)
{
    uint64_t extra = old_bytes < m->flush_bytes ? old_bytes : m->flush_bytes;
    return m->frozen == NULL && m->active->bytes >= m->flush_bytes + extra;
}

uint64_t mvcc_durable_index(const struct mvcc *m)
{
    return m->durable.index;
}

uint64_t mvcc_durable_term(const struct mvcc *m)
{
    return m->durable.term;
}

struct discard {
    struct kvdb_job job;
    struct mvcc_delta *delta;
};

static int discard_run(struct kvdb_job *job, MDB_txn *txn)
{
    struct discard *d = container_of(job, struct discard, job);
    mvcc_delta_unref(d->delta);
    d->delta = NULL;
    return 0;
}

static void discard_done(struct kvdb_job *job, int err)
{
    struct discard *d = container_of(job, struct discard, job);
    mvcc_delta_unref(d->delta);
    free(d);
}

/* Frees the delta on the store thread, because tens of thousands of calls of
 * free() would delay the loop. */
void mvcc_delta_discard(struct mvcc *m, struct mvcc_delta *delta)
{
    struct discard *d = mem_zalloc(sizeof *d);
    d->delta = delta;
    d->job = (struct kvdb_job){
        .run = discard_run, .done = discard_done, .is_read_only = true};
    kvdb_submit(m->db, &d->job);
}
