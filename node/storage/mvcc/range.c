/*
 * Reads ranges of keys by merging four sources in key order: the active delta,
 * the frozen delta, the pending index and LMDB's index. If several sources have
 * a key, the first of them that has a version at the revision is used. LMDB may
 * already have versions of the two sources before it.
 */
#include "base/err.h"
#include "internal.h"

enum {
    SOURCE_ACTIVE,
    SOURCE_FROZEN,
    SOURCE_DELTA_COUNT,
};

struct merge {
    struct mvcc *m;
    int64_t revision;
    struct slice end; /* empty: no end */
    bool values;
    bool sizes_only, continues; /* see struct mvcc_range */
    bool has_delta;             /* the deltas have more keys */
    struct mvcc_tree_cursor delta[SOURCE_DELTA_COUNT];
    struct mvcc_pending_row pending; /* `count` is 0 at the end */
    uint32_t pending_next;           /* number of the row after `pending` */
    struct mvcc_index index;
    bool index_at_end;
    struct mvcc_records records; /* opened when a value is needed */
    struct buf expanded;
};

static void pending_step(struct merge *g)
{
    g->pending = g->pending_next < mvcc_pending_count(g->m->pending)
                     ? mvcc_pending_row(g->m->pending, g->pending_next++)
                     : (struct mvcc_pending_row){0};
}

/* A long range is read in many scans, which would each sort the same long keys.
 * So the store keeps the last bucket while its read transaction lasts. A write
 * is not done in slices, so it keeps them all, and sorts none twice. */
static void merge_borrow_bucket(struct merge *g)
{
    struct mvcc *m = g->m;
    if (m->bucket_reader != mvcc_reader_number(m)) {
        m->bucket_reader = mvcc_reader_number(m);
        m->bucket.is_sorted = false;
        mvcc_buckets_release(&m->txn_buckets);
    }
    g->index.bucket = m->bucket;
    g->index.kept = m->in_txn ? &m->txn_buckets : NULL;
    m->bucket = (struct mvcc_bucket){0};
}

static void merge_return_bucket(struct merge *g)
{
    if (g->index.bucket.is_sorted && g->m->bucket.entries == NULL) {
        g->m->bucket = g->index.bucket;
        g->index.bucket = (struct mvcc_bucket){0};
    }
}

static int merge_open(struct merge *g, struct mvcc *m, struct slice key)
{
    mvcc_tree_seek(&m->active->tree, key, &g->delta[SOURCE_ACTIVE]);
    if (m->frozen) {
        mvcc_tree_seek(&m->frozen->tree, key, &g->delta[SOURCE_FROZEN]);
    }
    g->pending_next = mvcc_pending_seek(m->pending, key);
    pending_step(g);
    int err = mvcc_index_open(mvcc_reader(m), m->tables.index,
                              m->tables.long_key, &g->index);
    if (err == 0) {
        g->index.end = g->end;
        merge_borrow_bucket(g);
        err = mvcc_index_seek(&g->index, key);
        g->index.entered_count = g->continues ? 0 : g->index.entered_count;
        if (err == ERR_NOT_FOUND) {
            g->index_at_end = true;
            err = 0;
        }
    }
    return err;
}

static bool smallest_key(struct merge *g, struct slice *ret_key)
{
    bool found = false;
    for (int i = 0; g->has_delta && i < SOURCE_DELTA_COUNT; i++) {
        const struct mvcc_rec *rec = mvcc_tree_at(&g->delta[i]);
        if (rec) {
            struct slice key = mvcc_rec_key(rec);
            if (!found || slice_cmp(key, *ret_key) < 0) {
                *ret_key = key;
                found = true;
            }
        }
    }
    g->has_delta = found;
    if (g->pending.count &&
        (!found || slice_cmp(g->pending.key, *ret_key) < 0)) {
        *ret_key = g->pending.key;
        found = true;
    }
    if (!g->index_at_end && (!found || slice_cmp(g->index.key, *ret_key) < 0)) {
        *ret_key = g->index.key;
        found = true;
    }
    return found && (g->end.size == 0 || slice_cmp(*ret_key, g->end) < 0);
}

static int index_step(struct merge *g)
{
    int err = mvcc_index_next(&g->index);
    if (err == ERR_NOT_FOUND) {
        g->index_at_end = true;
        err = 0;
    }
    return err;
}

/* Finds the version of the next key, and advances all sources that have the
 * key. *ret_rec is NULL if the record is in LMDB. ERR_NOT_FOUND: the key does
 * not exist at the revision. */
static int mvcc_range_take(struct merge *g, struct slice key,
                           struct mvcc_rec **ret_rec,
                           struct mvcc_version *ret_version)
{
    struct mvcc_rec *rec = NULL;
    for (int i = 0; g->has_delta && i < SOURCE_DELTA_COUNT; i++) {
        struct mvcc_rec *newest = mvcc_tree_at(&g->delta[i]);
        if (newest && slice_eq(mvcc_rec_key(newest), key)) {
            if (rec == NULL) {
                rec = mvcc_rec_at(newest, g->revision, &g->m->skipped);
            }
            mvcc_tree_next(&g->delta[i]);
        }
    }
    int err = rec ? 0 : ERR_NOT_FOUND;
    if (g->pending.count && slice_eq(g->pending.key, key)) {
        if (err && mvcc_pending_at(g->pending, g->revision, &g->m->skipped,
                                   ret_version)) {
            err = 0;
        }
        pending_step(g);
    }
    if (!g->index_at_end &&
        (g->index.key.data == key.data || slice_eq(g->index.key, key))) {
        if (err) {
            err = mvcc_index_at(&g->index, g->revision, ret_version);
        }
        int step_err = index_step(g);
        if (step_err != 0) {
            return step_err;
        }
    }
    if (rec) {
        mvcc_rec_version(rec, ret_version);
    }
    *ret_rec = rec;
    return err == 0 && ret_version->tombstone ? ERR_NOT_FOUND : err;
}

static int mvcc_range_load(struct merge *g, struct slice key,
                           const struct mvcc_version *v, struct mvcc_kv *ret_kv)
{
    int err =
        g->records.cursor
            ? 0
            : mvcc_records_open(g->index.txn, g->m->tables.rev, &g->records);
    g->records.reads_ahead = g->m->reads_ahead;
    err = err ? err
              : mvcc_load(g->m, &g->records, key, v,
                          g->sizes_only ? NULL : &g->expanded, ret_kv);
    ret_kv->key = key;
    return err;
}

static int mvcc_range_describe(struct merge *g, struct slice key,
                               const struct mvcc_rec *rec,
                               const struct mvcc_version *v,
                               struct mvcc_found *ret_found)
{
    mvcc_stat_of(v, &ret_found->stat);
    if (g->values && rec) {
        return mvcc_rec_kv(rec, &ret_found->kv);
    }
    if (g->values) {
        return mvcc_range_load(g, key, v, &ret_found->kv);
    }
    ret_found->kv = (struct mvcc_kv){
        .key = key,
        .create_revision = v->create_revision,
        .mod_revision = v->main,
        .version = v->version,
        .lease = v->lease,
    };
    return 0;
}

struct scan {
    int64_t limit; /* INT64_MAX: all */
    bool counts;   /* continue after the limit, to count all keys */
    bool (*visit)(void *ctx, const struct mvcc_found *found);
    bool (*skip)(void *ctx, struct slice key);
    void *ctx;
    void *skip_ctx;
    int64_t count;
};

static int run_merge(struct merge *g, struct scan *s)
{
    bool wanted = s->visit != NULL;
    struct slice key = {0};
    while (smallest_key(g, &key)) {
        struct mvcc_rec *rec;
        struct mvcc_version v;
        g->m->work += MVCC_ROW_WORK + key.size;
        int err = mvcc_range_take(g, key, &rec, &v);
        if (err == ERR_NOT_FOUND) {
            if (s->skip && !s->skip(s->skip_ctx, key)) {
                break;
            }
            continue;
        }
        if (err != 0) {
            return err;
        }
        wanted = wanted && s->count < s->limit;
        if (wanted) {
            struct mvcc_found found;
            err = mvcc_range_describe(g, key, rec, &v, &found);
            if (err != 0) {
                return err;
            }
            g->m->work += found.kv.encoded.size;
            wanted = s->visit(s->ctx, &found);
        }
        s->count++;
        if (!s->counts && (!wanted || s->count >= s->limit)) {
            break;
        }
    }
    return 0;
}

static int scan_one(struct mvcc *m, const struct mvcc_range *range,
                    int64_t revision, bool values, struct scan *s)
{
    struct mvcc_found found;
    int err;
    m->work += MVCC_ROW_WORK;
    if (!values && revision == mvcc_read_revision(m)) {
        err = mvcc_stat(m, range->key, &found.stat);
        if (err == 0) {
            found.kv = (struct mvcc_kv){
                .key = range->key,
                .create_revision = found.stat.create_revision,
                .mod_revision = found.stat.mod_revision,
                .version = found.stat.version,
                .lease = found.stat.lease,
            };
        }
    } else {
        err = mvcc_get_at(m, range->key, revision, &found.kv);
        if (err == 0) {
            found.kv.key = range->key;
            found.stat = (struct mvcc_stat){
                .create_revision = found.kv.create_revision,
                .mod_revision = found.kv.mod_revision,
                .version = found.kv.version,
                .lease = found.kv.lease,
            };
            if (!values) {
                found.kv.value = found.kv.encoded = (struct slice){0};
            }
        }
    }
    if (err == 0) {
        s->count = 1;
        if (s->visit) {
            s->visit(s->ctx, &found);
        }
    }
    return err == ERR_KEY_NOT_FOUND ? 0 : err;
}

struct scan_many {
    struct merge merge;
    struct slice first;
    struct scan *scan;
};

static int merge_all(void *ctx)
{
    struct scan_many *all = ctx;
    int err = merge_open(&all->merge, all->merge.m, all->first);
    return err ? err : run_merge(&all->merge, all->scan);
}

static int scan_many(struct mvcc *m, const struct mvcc_range *range,
                     int64_t revision, bool values, struct scan *s)
{
    bool open_end = range->end.size == 1 && range->end.data[0] == 0;
    struct scan_many all = {
        .merge = {.m = m,
                  .revision = revision,
                  .end = open_end ? (struct slice){0} : range->end,
                  .values = values,
                  .sizes_only = range->sizes_only,
                  .continues = range->continues,
                  .has_delta = true},
        .first = range->key,
        .scan = s,
    };
    int err = kvdb_try(merge_all, &all);
    mvcc_records_close(&all.merge.records);
    buf_release(&all.merge.expanded);
    uint64_t each = MVCC_ROW_WORK + MVCC_SHORT_KEY_SIZE_MAX;
    m->work += all.merge.index.sorted_count * each;
    m->sorting_work += all.merge.index.entered_count * each;
    merge_return_bucket(&all.merge);
    mvcc_index_close(&all.merge.index);
    return err;
}

static int scan(struct mvcc *m, const struct mvcc_range *range, bool values,
                bool (*visit)(void *ctx, const struct mvcc_found *found),
                void *ctx, void *skip_ctx, int64_t *ret_count)
{
    int64_t revision =
        range->revision > 0 ? range->revision : mvcc_read_revision(m);
    int err = mvcc_check_revision(m, revision);
    if (err != 0) {
        return err;
    }
    struct scan s = {
        .limit = range->limit > 0 ? range->limit : INT64_MAX,
        .counts = ret_count != NULL,
        .visit = range->count_only ? NULL : visit,
        .skip = range->skip,
        .ctx = ctx,
        .skip_ctx = skip_ctx,
    };
    if (range->end.size == 0) {
        err = scan_one(m, range, revision, values, &s);
    } else {
        err = scan_many(m, range, revision, values, &s);
    }
    if (err == 0 && ret_count) {
        *ret_count = s.count;
    }
    return err == ERR_CORRUPT
               ? kvdb_note_damage(NULL, "a range of keys cannot be read")
               : err;
}

int mvcc_scan(struct mvcc *m, const struct mvcc_range *range, bool values,
              bool (*visit)(void *ctx, const struct mvcc_found *found),
              void *ctx, int64_t *ret_count)
{
    return scan(m, range, values, visit, ctx, ctx, ret_count);
}

struct plain_visit {
    bool (*visit)(void *ctx, const struct mvcc_kv *kv);
    void *ctx;
};

static bool visit_kv(void *ctx, const struct mvcc_found *found)
{
    struct plain_visit *p = ctx;
    return p->visit(p->ctx, &found->kv);
}

int mvcc_range(struct mvcc *m, const struct mvcc_range *range,
               bool (*visit)(void *ctx, const struct mvcc_kv *kv), void *ctx,
               int64_t *ret_count)
{
    struct plain_visit p = {visit, ctx};
    return scan(m, range, !range->keys_only, visit ? visit_kv : NULL, &p, ctx,
                ret_count);
}
