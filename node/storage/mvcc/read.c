/*
 * Revisions and reads of single keys, from the deltas first and then from LMDB.
 */
#include <inttypes.h>

#include "base/err.h"
#include "internal.h"

enum { EXPANDED_KEPT_BYTES = 64 << 10 }; /* from one look-up to the next */

int64_t mvcc_revision(const struct mvcc *m)
{
    return m->revision;
}

int64_t mvcc_compact_revision(const struct mvcc *m)
{
    return m->compact_revision;
}

int64_t mvcc_read_revision(const struct mvcc *m)
{
    return m->revision + (m->in_txn && m->txn_changes > 0);
}

int mvcc_check_revision(const struct mvcc *m, int64_t revision)
{
    if (revision > mvcc_read_revision(m)) {
        return ERR_FUTURE;
    }
    return revision < m->compact_revision ? ERR_COMPACTED : 0;
}

uint64_t mvcc_reader_number(const struct mvcc *m)
{
    return m->view_txn ? 0 : kvdb_reader_number(m->db);
}

/* Keeps one cursor, and moves it to each new read transaction. */
int mvcc_point(struct mvcc *m, struct mvcc_index **ret_index)
{
    MDB_txn *txn = mvcc_reader(m);
    uint64_t number = mvcc_reader_number(m);
    int err = 0;
    if (m->point.cursor == NULL) {
        err = mvcc_index_open(txn, m->tables.index, m->tables.long_key,
                              &m->point);
    } else if (number != m->point_reader) {
        err = kvdb_err(mdb_cursor_renew(txn, m->point.cursor));
        m->point.txn = txn;
    }
    m->point_reader = number;
    *ret_index = &m->point;
    return err;
}

static int mvcc_read_point_records(struct mvcc *m)
{
    struct mvcc_records *r = &m->point_records;
    uint64_t number = mvcc_reader_number(m), before = m->point_records_reader;
    m->point_records_reader = number;
    r->block.count = 0;
    return r->cursor == NULL
               ? mvcc_records_open(mvcc_reader(m), m->tables.rev, r)
           : number != before
               ? kvdb_err(mdb_cursor_renew(mvcc_reader(m), r->cursor))
               : 0;
}

int mvcc_load(struct mvcc *m, struct mvcc_records *records, struct slice key,
              const struct mvcc_version *v, struct buf *expanded,
              struct mvcc_kv *ret_kv)
{
    struct mvcc_stored stored;
    int err = mvcc_records_find(records, mvcc_rev_of(v));
    if (err == 0 && records->reads_ahead) {
        kvdb_read_whole(kvdb_val(mvcc_records_bytes(records)));
    }
    err = err ? err : mvcc_records_read(records, &stored);
    if (err == 0 && !slice_eq(stored.kv.key, key)) {
        err = kvdb_note_damage(stored.kv.encoded.data,
                               "the index and the record of revision %" PRId64
                               " have different keys",
                               v->main);
    }
    if (err == 0 && expanded == NULL) {
        *ret_kv = mvcc_expand_sizes(&stored);
        return 0;
    }
    err = err ? err
              : mvcc_expand(mvcc_reader(m), &m->tables, &stored, expanded,
                            ret_kv);
    if (err == ERR_CORRUPT) {
        m->unreadable_revision = v->main;
    }
    return err;
}

int64_t mvcc_unreadable_revision(const struct mvcc *m)
{
    return m->unreadable_revision;
}

void mvcc_stat_of(const struct mvcc_version *v, struct mvcc_stat *ret_stat)
{
    *ret_stat = (struct mvcc_stat){
        .create_revision = v->create_revision,
        .mod_revision = v->main,
        .sub = v->sub,
        .version = v->version,
        .lease = v->lease,
    };
}

int mvcc_rec_kv(const struct mvcc_rec *rec, struct mvcc_kv *ret_kv)
{
    return mvcc_record_decode(bytes_slice(rec->record), ret_kv);
}

/* The key's newest record up to `revision` in the deltas, or NULL. */
static struct mvcc_rec *find_rec(struct mvcc *m, struct slice key,
                                 int64_t revision)
{
    struct mvcc_rec *rec =
        m->active ? mvcc_delta_find(m->active, key, revision, &m->skipped)
                  : NULL;
    if (rec == NULL && m->frozen) {
        rec =
            m->view_txn
                ? mvcc_delta_find_shared(m->frozen, key, revision, &m->skipped)
                : mvcc_delta_find(m->frozen, key, revision, &m->skipped);
    }
    return rec;
}

bool mvcc_in_delta(struct mvcc *m, struct slice key, int64_t revision)
{
    return find_rec(m, key, revision) != NULL;
}

/* As mvcc_index_find(), with the pending index before that of LMDB. */
static int find_indexed(struct mvcc *m, struct slice key, int64_t revision,
                        struct mvcc_version *ret_version)
{
    if (mvcc_pending_find(m->pending, key, revision, &m->skipped,
                          ret_version)) {
        return 0;
    }
    struct mvcc_index *x;
    int err = mvcc_point(m, &x);
    return err ? err : mvcc_index_find(x, key, revision, ret_version);
}

static int find_version(struct mvcc *m, struct slice key, int64_t revision,
                        struct mvcc_version *ret_version)
{
    int err = find_indexed(m, key, revision, ret_version);
    if (err == 0 && ret_version->tombstone) {
        err = ERR_NOT_FOUND;
    }
    return err == ERR_NOT_FOUND ? ERR_KEY_NOT_FOUND : err;
}

static int mvcc_read_get(struct mvcc *m, struct slice key, int64_t revision,
                         struct mvcc_kv *ret_kv)
{
    if (key.size == 0) {
        return ERR_KEY_NOT_FOUND;
    }
    struct mvcc_rec *rec = find_rec(m, key, revision);
    struct mvcc_version v;
    int err;
    if (rec) {
        err = rec->tombstone ? ERR_KEY_NOT_FOUND : mvcc_rec_kv(rec, ret_kv);
    } else {
        if (m->expanded.capacity > EXPANDED_KEPT_BYTES) {
            buf_release(&m->expanded);
        }
        err = find_version(m, key, revision, &v);
        err = err ? err : mvcc_read_point_records(m);
        err = err ? err
                  : mvcc_load(m, &m->point_records, key, &v, &m->expanded,
                              ret_kv);
    }
    m->work += err ? 0 : ret_kv->encoded.size;
    return err;
}

int mvcc_get(struct mvcc *m, struct slice key, struct mvcc_kv *ret_kv)
{
    mvcc_note_range(m);
    return mvcc_read_get(m, key, INT64_MAX, ret_kv);
}

int mvcc_get_at(struct mvcc *m, struct slice key, int64_t revision,
                struct mvcc_kv *ret_kv)
{
    int err = mvcc_check_revision(m, revision);
    return err ? err : mvcc_read_get(m, key, revision, ret_kv);
}

int mvcc_stat(struct mvcc *m, struct slice key, struct mvcc_stat *ret_stat)
{
    if (key.size == 0) {
        return ERR_KEY_NOT_FOUND;
    }
    struct mvcc_version v;
    struct mvcc_rec *rec = find_rec(m, key, INT64_MAX);
    if (rec) {
        if (rec->tombstone) {
            return ERR_KEY_NOT_FOUND;
        }
        mvcc_rec_version(rec, &v);
    } else {
        int err = find_version(m, key, INT64_MAX, &v);
        if (err != 0) {
            return err;
        }
    }
    mvcc_stat_of(&v, ret_stat);
    return 0;
}

int mvcc_change_at(struct mvcc *m, struct slice key, int64_t revision,
                   struct mvcc_stat *ret_change)
{
    int err = mvcc_check_revision(m, revision);
    if (err || key.size == 0) {
        return err ? err : ERR_KEY_NOT_FOUND;
    }
    m->work += MVCC_ROW_WORK + key.size;
    struct mvcc_version v;
    struct mvcc_rec *rec = find_rec(m, key, revision);
    if (rec) {
        mvcc_rec_version(rec, &v);
    } else {
        err = find_indexed(m, key, revision, &v);
    }
    /* Compaction deletes a tombstone of its own revision only later. */
    if (err == ERR_NOT_FOUND ||
        (err == 0 && v.tombstone && v.main <= m->compact_revision)) {
        return ERR_KEY_NOT_FOUND;
    }
    if (err == 0) {
        mvcc_stat_of(&v, ret_change);
        ret_change->version = v.tombstone ? 0 : v.version;
    }
    return err;
}
