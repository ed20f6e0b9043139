/* Opens and closes the store, and reads the leased keys at start. */
#include <stdlib.h>

#include "base/bug.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "internal.h"

enum {
    FLUSH_BYTES_DEFAULT = 5 << 20,
};

static int read_state(struct mvcc *m, int64_t *ret_scheduled)
{
    MDB_txn *txn = kvdb_reader(m->db);
    int64_t finished = -1;
    int64_t scheduled = -1;
    int err = mvcc_state_read(txn, m->tables.state, &m->durable);
    if (err == ERR_NOT_FOUND) {
        m->durable = (struct mvcc_state){.revision = 1, .knows_keys = true};
        err = 0;
    }
    if (err == 0) {
        err = mvcc_compact_read(txn, m->tables.meta, MVCC_ROW_SCHEDULED,
                                &scheduled);
    }
    if (err == 0) {
        err = mvcc_compact_read(txn, m->tables.meta, MVCC_ROW_FINISHED,
                                &finished);
    }
    if (err != 0) {
        return err;
    }
    m->applied_index = m->durable.index;
    m->applied_term = m->durable.term;
    m->keys = m->durable.keys;
    m->knows_keys = m->durable.knows_keys;
    m->revision = max_i64(m->durable.revision, max_i64(scheduled, finished));
    m->compacted_revision = finished;
    m->compact_revision = max_i64(scheduled, finished);
    *ret_scheduled = scheduled;
    return 0;
}

static void mvcc_open_release(struct mvcc *m)
{
    mvcc_index_close(&m->point);
    mvcc_records_close(&m->point_records);
    buf_release(&m->expanded);
    free(m->bucket.entries);
    mvcc_buckets_release(&m->txn_buckets);
    mvcc_delta_unref(m->active);
    mvcc_delta_unref(m->frozen);
    mvcc_pending_unref(m->pending);
    free(m);
}

int mvcc_recover(struct mvcc *m)
{
    m->only_snapshots = false;
    int err = mvcc_undo(m);
    return err == 0 && mvcc_index_lags(m) && !HAS_BUG(PENDING_LOST)
               ? mvcc_redo(m)
               : err;
}

static void mvcc_open_resume(struct mvcc *m, int64_t scheduled, bool is_copy)
{
    if (scheduled > m->compacted_revision) {
        mvcc_compact_resume(m, scheduled);
    }
    if (!m->knows_keys) {
        mvcc_count_keys(m);
    }
    if (kvdb_is_migrating(m->db) && !is_copy) {
        mvcc_seal_index(m);
    }
    if (!is_copy) {
        mvcc_repack_open(m);
    }
}

int mvcc_open(const struct mvcc_config *config, struct mvcc **ret_mvcc)
{
    struct mvcc *m = mem_zalloc(sizeof *m);
    m->db = config->db;
    m->flush_bytes =
        config->flush_bytes ? config->flush_bytes : FLUSH_BYTES_DEFAULT;
    m->only_snapshots = config->only_snapshots;
    m->now_ms = config->now_ms;
    m->active = mvcc_delta_new();
    list_init(&m->flush_running);
    list_init(&m->flush_queued);
    list_init(&m->compactions);
    list_init(&m->hashes);
    list_init(&m->repacks);
    list_init(&m->snapshots);
    mvcc_tables_init(&m->tables, m->db);
    int64_t scheduled;
    int err = read_state(m, &scheduled);
    if (err == 0 && !m->only_snapshots) {
        err = mvcc_recover(m);
    }
    if (err != 0) {
        mvcc_open_release(m);
        return err;
    }
    if (!m->only_snapshots) {
        mvcc_open_resume(m, scheduled, config->is_copy);
    }
    *ret_mvcc = m;
    return 0;
}

void mvcc_close(struct mvcc *m)
{
    if (m == NULL) {
        return;
    }
    atomic_store(&m->stopping, true);
    kvdb_drain(m->db);
    list_each(it, safe, &m->flush_queued)
    {
        struct mvcc_waiter *w = container_of(it, struct mvcc_waiter, link);
        list_remove(it);
        if (w->done) {
            w->done(w->ctx, ERR_CANCELED);
        }
        free(w);
    }
    mvcc_compact_close(m);
    mvcc_hash_close(m);
    mvcc_repack_close(m);
    list_remove(&m->snapshots);
    mvcc_open_release(m);
}

struct leased {
    struct mvcc *m;
    void (*attach)(void *ctx, int64_t lease, struct slice key);
    void *ctx;
    struct mvcc_records records;
};

static int attach_row(void *ctx, struct slice row, struct slice nothing)
{
    struct leased *l = ctx;
    struct mvcc_stored s;
    if (row.size != MVCC_LEASE_KEY_SIZE) {
        return ERR_CORRUPT;
    }
    int err = mvcc_records_find(&l->records, mvcc_rev_decode(row.data + 8));
    err = err ? err : mvcc_records_read(&l->records, &s);
    struct mvcc_version newer;
    if (err == 0 && !mvcc_pending_find(l->m->pending, s.kv.key, INT64_MAX,
                                       &l->m->skipped, &newer)) {
        l->attach(l->ctx, (int64_t)get_be64(row.data), s.kv.key);
    }
    return err;
}

static bool attach_found(void *ctx, const struct mvcc_found *found)
{
    const struct leased *l = ctx;
    if (found->stat.lease) {
        l->attach(l->ctx, found->stat.lease, found->kv.key);
    }
    return true;
}

int mvcc_each_leased(struct mvcc *m,
                     void (*attach)(void *ctx, int64_t lease, struct slice key),
                     void *ctx)
{
    for (uint32_t i = 0; i < mvcc_pending_count(m->pending); i++) {
        struct mvcc_pending_row row = mvcc_pending_row(m->pending, i);
        struct mvcc_version newest;
        if (mvcc_pending_take(&row, &newest) && newest.lease) {
            attach(ctx, newest.lease, row.key);
        }
    }
    struct leased l = {m, attach, ctx};
    int err = mvcc_records_open(kvdb_reader(m->db), m->tables.rev, &l.records);
    err = err ? err : kvdb_each(m->db, KVDB_LEASE_KEY, attach_row, &l);
    mvcc_records_close(&l.records);
    if (err != ERR_CORRUPT) {
        return err;
    }
    /* A damaged record does not tell its key. The index has all keys and their
     * leases too, but has to be read as a whole. */
    kvdb_note_damage(NULL, "the keys attached to leases cannot be read");
    const struct mvcc_range all = {.key = slice_of("", 1),
                                   .end = slice_of("", 1)};
    return mvcc_scan(m, &all, false, attach_found, &l, NULL);
}

void mvcc_get_stats(const struct mvcc *m, struct mvcc_stats *ret_stats)
{
    *ret_stats = m->stats;
    ret_stats->compacted_total = atomic_load(&m->compacted_total);
    ret_stats->compacted_revision = m->compacted_revision;
    ret_stats->keys = m->knows_keys ? m->keys : -1;
}
