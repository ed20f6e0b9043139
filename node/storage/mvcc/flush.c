/*
 * The loop's side of a flush. It freezes the active delta, decides whether the
 * index is written or stays pending, and submits a job to the store thread
 * (flush_step.c). The job's last commit has the applied index and the staged
 * rows, and makes the flush valid (state.c). Then the loop frees the frozen
 * delta and replaces the pending index.
 */
#include <assert.h>
#include <stdlib.h>

#include "base/admission/memory.h"
#include "base/bug.h"
#include "base/err.h"
#include "base/mem.h"
#include "internal.h"

struct mvcc_flush_limits mvcc_flush_limits = {
    /* A commit has at most 3 MiB of dirty pages (12 with many leased keys),
     * because LMDB never frees their memory. With 1 MiB, a put to a random key
     * costs a tenth more. */
    .pages_max = 768,
    .steps_max = UINT64_MAX,
    /* A flush holds two pending indexes. */
    .pending_bytes_max = 5 << 20,
    .versions_max = 64,
    /* A start reads so many records in about 0.1 s from the page cache. */
    .lag_max = {.records = 200000, .bytes = 128 << 20},
};

struct flush {
    struct kvdb_job job;
    struct mvcc *m;
    struct mvcc_flush_step step;
    struct mvcc_state state;
    bool has_lagged; /* the index lagged before this flush */
};

static int flush_run(struct kvdb_job *job, MDB_txn *txn)
{
    struct flush *f = container_of(job, struct flush, job);
    int err = mvcc_flush_step(&f->step, txn);
    if (err != 0) {
        return err;
    }
    f->state.lag.digest += f->step.digest;
    if (f->step.next_pending == NULL && f->step.delta->rec_count > 0) {
        f->state.lag = (struct mvcc_lag){0};
    }
    bool lags = f->state.lag.records > 0;
    if (lags != f->has_lagged) {
        err = kvdb_mark_lagging_index(f->m->db, txn, lags);
    }
    return err ? err : mvcc_state_write(txn, f->step.tables, &f->state);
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

static void flush_done(struct kvdb_job *job, int err)
{
    struct flush *f = container_of(job, struct flush, job);
    struct mvcc *m = f->m;
    assert(m->frozen == f->step.delta);
    struct mvcc_state state = f->state;
    struct mvcc_pending *pending = f->step.next_pending;
    free(f);
    if (err != 0) {
        mvcc_pending_unref(pending);
        /* The frozen delta stays in memory and readable. No other flush is
         * started. */
        m->flush_err = err;
        notify_waiters(&m->flush_running, err);
        notify_waiters(&m->flush_queued, err);
        return;
    }
    assert(state.revision >= m->durable.revision &&
           state.revision <= m->revision);
    m->durable = state;
    if (pending == m->pending) {
        mvcc_pending_unref(pending);
    } else {
        mvcc_pending_retire(m->pending);
        m->pending = pending;
    }
    if (m->last_delta == m->frozen) {
        m->last_count = 0;
    }
    struct mvcc_delta *frozen = m->frozen;
    m->frozen = NULL;
    mvcc_delta_discard(m, frozen);
    notify_waiters(&m->flush_running, 0);
    mvcc_flush_if_due(m);
}

/* The lag of the index after a flush of the active delta; all zeros if that
 * flush has to write the index. count.c and seal.c need a complete one. */
static struct mvcc_lag mvcc_flush_next_lag(const struct mvcc *m)
{
    const struct mvcc_flush_limits *most = &mvcc_flush_limits;
    struct mvcc_lag lag = m->durable.lag;
    if (m->only_snapshots) {
        return lag;
    }
    if (lag.records == 0) {
        lag = (struct mvcc_lag){.revision = m->durable.revision};
    }
    lag.records += m->active->rec_count;
    lag.bytes += m->active->bytes;
    bool defers = !m->wants_index && m->knows_keys &&
                  !kvdb_is_migrating(m->db) &&
                  mvcc_pending_bytes(m->pending) < most->pending_bytes_max &&
                  lag.records <= most->lag_max.records &&
                  lag.bytes <= most->lag_max.bytes;
    return defers && lag.records ? lag : (struct mvcc_lag){0};
}

static void freeze(struct mvcc *m)
{
    /* A flush has whole transactions, and begins where the last one ended. */
    assert(!m->in_txn && m->frozen == NULL && m->flush_err == 0);
    if (m->observer.flush) {
        m->observer.flush(m->observer.ctx);
    }
    struct mvcc_lag lag = mvcc_flush_next_lag(m);
    m->flush_is_due = m->wants_index = false;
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
        .step = {.tables = &m->tables,
                 .compression = &m->compression,
                 .delta = m->frozen,
                 .pending = m->pending,
                 .defers = lag.records > 0},
        .state = {m->applied_index + HAS_BUG(FLUSH_AHEAD), m->applied_term,
                  m->revision, m->keys, m->knows_keys, lag},
        .has_lagged = m->durable.lag.records > 0,
    };
    kvdb_submit(m->db, &f->job);
}

void mvcc_flush_if_due(struct mvcc *m)
{
    if (m->flush_is_due && !m->in_txn && !m->frozen && !m->flush_err) {
        freeze(m);
    }
}

void mvcc_flush(struct mvcc *m, void (*done)(void *ctx, int err), void *ctx)
{
    m->wants_index = true;
    mvcc_flush_records(m, done, ctx);
}

bool mvcc_index_lags(const struct mvcc *m)
{
    return m->durable.lag.records > 0;
}

void mvcc_flush_records(struct mvcc *m, void (*done)(void *ctx, int err),
                        void *ctx)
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
    m->flush_is_due = true;
    mvcc_flush_if_due(m);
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
    struct mvcc *m;
    uint64_t bytes;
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
    d->m->discarded_bytes -= d->bytes;
    mvcc_delta_unref(d->delta);
    free(d);
}

/* Frees the delta on the store thread, because tens of thousands of calls of
 * free() would delay the loop. */
void mvcc_delta_discard(struct mvcc *m, struct mvcc_delta *delta)
{
    if (delta && atomic_load(&delta->refs) > 1) {
        delta->is_counted = true;
        memory_count(delta->budget, MEMORY_READS, (int64_t)delta->bytes);
    }
    struct discard *d = mem_zalloc(sizeof *d);
    d->delta = delta;
    d->m = m;
    d->bytes = delta ? delta->bytes : 0;
    m->discarded_bytes += d->bytes;
    d->job = (struct kvdb_job){
        .run = discard_run, .done = discard_done, .is_read_only = true};
    kvdb_submit(m->db, &d->job);
}
