/*
 * Verifies the store in the background, a slice at a time, so that damage is
 * found before a client reads it. Each record must match its checksum, and the
 * index must refer to it, which verifies the pages of the index, too.
 */
#include <inttypes.h>

#include "base/err.h"
#include "internal.h"

enum { ROW_BYTES = 64 }; /* estimate of a record's cost besides its size */

int mvcc_scrub_begin(struct mvcc *m, struct mvcc_scrub *s)
{
    s->reader = kvdb_read_txn_ref(m->db, KVDB_THREAD_SCRUB);
    if (s->reader == NULL) {
        return ERR_BUSY;
    }
    /* Outside these revisions the index may lack records: an interrupted
     * compaction leaves some that it has removed from the index, a running
     * flush writes the index last, and pending rows are only in memory. */
    s->revision_after = m->compact_revision;
    s->revision_last =
        mvcc_index_lags(m) ? m->durable.lag.revision : m->durable.revision;
    s->is_packed = kvdb_is_packed(m->db) && !kvdb_is_converting(m->db);
    return 0;
}

void mvcc_scrub_end(struct mvcc_scrub *s)
{
    kvdb_read_txn_unref(s->reader);
    s->reader = NULL;
}

static bool mvcc_scrub_is_same(const struct mvcc_version *v,
                               const struct mvcc_kv *kv, bool tombstone)
{
    return v->tombstone == tombstone &&
           (tombstone || (v->create_revision == kv->create_revision &&
                          v->version == kv->version && v->lease == kv->lease));
}

static int check_index(const struct mvcc_scrub *s, struct mvcc_index *index,
                       const struct mvcc_stored *stored)
{
    const struct mvcc_kv *kv = &stored->kv;
    struct mvcc_version v;
    int64_t main = stored->rev.main;
    uint64_t sub = stored->rev.sub;
    if (kv->key.size == 0 || main <= s->revision_after ||
        main > s->revision_last) {
        return 0;
    }
    int err = mvcc_index_find(index, kv->key, main, &v);
    if (err == ERR_NOT_FOUND || (err == 0 && v.main != main)) {
        return kvdb_note_damage(
            NULL, "the index is missing revision %" PRId64 " of a key", main);
    }
    /* If one transaction has changed a key several times, the index returns the
     * last version. */
    bool is_wrong =
        v.sub < sub ||
        (v.sub == sub && !mvcc_scrub_is_same(&v, kv, stored->tombstone));
    return err == 0 && is_wrong
               ? kvdb_note_damage(
                     NULL,
                     "the index has the wrong version for revision %" PRId64,
                     main)
               : err;
}

struct scrub_slice {
    struct mvcc_scrub *scrub;
    struct mvcc_records records;
    struct mvcc_index index;
    uint64_t bytes;
};

static int mvcc_scrub_read_rows(void *ctx)
{
    struct scrub_slice *r = ctx;
    struct mvcc_scrub *s = r->scrub;
    int err = mvcc_records_seek(&r->records, mvcc_rev_decode(s->next));
    for (uint64_t done = 0; err == 0 && done < r->bytes;) {
        struct mvcc_stored stored;
        done += mvcc_records_bytes(&r->records).size + ROW_BYTES;
        err = mvcc_records_read(&r->records, &stored);
        err = err ? err : check_index(s, &r->index, &stored);
        err = err ? err : mvcc_records_next(&r->records);
    }
    /* If a damaged entry gave the next position, records could be skipped. */
    struct mvcc_stored next;
    err = err ? err : mvcc_records_read(&r->records, &next);
    if (err == 0) {
        mvcc_rev_encode(next.rev.main, next.rev.sub, s->next);
    }
    return err;
}

static int mvcc_scrub_count_rows(void *ctx)
{
    return mvcc_records_check_count(ctx);
}

/* What the slices of records do not cover. */
static int mvcc_scrub_finish(const struct mvcc_scrub *s)
{
    MDB_txn *txn = s->reader->txn;
    struct mvcc_records all = {0};
    int err = kvdb_read_txn_check(s->reader);
    err = err ? err : mvcc_dictionaries_check(txn, s->reader->dbi[KVDB_STATE]);
    if (err == 0 && s->is_packed) {
        err = mvcc_records_open(txn, s->reader->dbi[KVDB_REV], &all);
        err = err ? err : kvdb_try(mvcc_scrub_count_rows, &all);
        mvcc_records_close(&all);
    }
    return err ? err : ERR_NOT_FOUND;
}

int mvcc_scrub_read(struct mvcc_scrub *s, uint64_t bytes)
{
    struct scrub_slice r = {.scrub = s, .bytes = bytes};
    MDB_txn *txn = s->reader->txn;
    const MDB_dbi *dbi = s->reader->dbi;
    int err = mvcc_records_open(txn, dbi[KVDB_REV], &r.records);
    if (err) {
        return err;
    }
    err = mvcc_index_open(txn, dbi[KVDB_INDEX], dbi[KVDB_LONG_KEY], &r.index);
    err = err ? err : kvdb_try(mvcc_scrub_read_rows, &r);
    mvcc_index_close(&r.index);
    mvcc_records_close(&r.records);
    if (err == ERR_NOT_FOUND) {
        err = mvcc_scrub_finish(s);
    }
    if (err) {
        memset(s->next, 0, sizeof s->next);
    }
    return err;
}

static int mvcc_scrub_walk_index(void *ctx)
{
    const struct mvcc *m = ctx;
    return mvcc_index_check_rows(kvdb_reader(m->db), m->tables.index);
}

int mvcc_check_index(struct mvcc *m)
{
    return kvdb_try(mvcc_scrub_walk_index, m);
}
