/*
 * Reads the store as the buckets of an etcd snapshot, in one read transaction.
 * Records that an unfinished flush has already written belong to a later state
 * and are left out.
 */
#include <stdlib.h>
#include <sys/param.h>

#include "base/err.h"
#include "base/mem.h"
#include "internal.h"

/* In the order of a snapshot, which is that of the names. */
static const struct {
    const char *name;
    enum kvdb_table table;
} buckets[] = {
    {"alarm", KVDB_ALARM},
    {"auth", KVDB_AUTH},
    {"authRoles", KVDB_AUTH_ROLES},
    {"authUsers", KVDB_AUTH_USERS},
    {"cluster", KVDB_CLUSTER},
    {"key", KVDB_REV},
    {"lease", KVDB_LEASE},
    {"members", KVDB_MEMBERS},
    {"members_removed", KVDB_MEMBERS_REMOVED},
    {"meta", KVDB_META},
};

enum {
    BUCKET_COUNT = sizeof buckets / sizeof buckets[0],
};

struct mvcc_snapshot {
    struct list link;    /* in m->snapshots, while both are open */
    uint64_t file_bytes; /* the size of the store's file when it was opened */
    struct kvdb_job job;
    struct mvcc *m;
    void (*ready)(void *ctx, struct mvcc_snapshot *snapshot, int err);
    void *ctx;
    struct snapshot_source source;
    MDB_dbi dbi[BUCKET_COUNT];
    struct mvcc_tables tables;
    MDB_txn *txn;
    struct mvcc_state state;
    int bucket; /* position in `buckets`; -1: before the first one */
    /* In other buckets than that of the records, only its cursor is used. */
    struct mvcc_records records;
    struct buf expanded;
    uint8_t key[MVCC_SNAPSHOT_TOMBSTONE_SIZE];
    /* See mvcc_snapshot_skip_damaged(). NULL: a damaged record is an error. */
    void (*skipped)(void *ctx, int64_t revision, struct slice encoded);
    void *skipped_ctx;
    struct mvcc_rev least; /* A salvage has passed all records before it. */
    int64_t jumped; /* the revision at which it last continued after a page */
};

static int source_rewind(void *ctx)
{
    struct mvcc_snapshot *snapshot = ctx;
    mvcc_records_close(&snapshot->records);
    snapshot->bucket = -1;
    return 0;
}

static int mvcc_snapshot_open_bucket(struct mvcc_snapshot *snapshot)
{
    int err = mvcc_records_open(snapshot->txn, snapshot->dbi[snapshot->bucket],
                                &snapshot->records);
    snapshot->records.reads_ahead = true;
    snapshot->records.recovers_heads = snapshot->skipped != NULL;
    return err;
}

static int source_next_bucket(void *ctx, struct slice *ret_name)
{
    struct mvcc_snapshot *snapshot = ctx;
    mvcc_records_close(&snapshot->records);
    if (snapshot->bucket + 1 >= BUCKET_COUNT) {
        return ERR_NOT_FOUND;
    }
    snapshot->bucket++;
    snapshot->least = (struct mvcc_rev){0, 0};
    snapshot->jumped = 0;
    int err = mvcc_snapshot_open_bucket(snapshot);
    if (err == 0) {
        *ret_name = slice_str(buckets[snapshot->bucket].name);
    }
    return err;
}

static int revision_record(struct mvcc_snapshot *snapshot,
                           struct slice *ret_key, struct slice *ret_value)
{
    struct mvcc_stored s;
    struct mvcc_kv kv;
    int err = mvcc_records_read(&snapshot->records, &s);
    if (err == 0 && s.rev.main > snapshot->state.revision) {
        return ERR_NOT_FOUND;
    }
    err = err ? err
              : mvcc_expand(snapshot->txn, &snapshot->tables, &s,
                            &snapshot->expanded, &kv);
    if (err == 0) {
        *ret_key =
            slice_of(snapshot->key,
                     mvcc_snapshot_rev_encode(s.rev.main, s.rev.sub,
                                              s.tombstone, snapshot->key));
        *ret_value = kv.encoded;
    }
    return err;
}

static int next_revision(struct mvcc_snapshot *snapshot, struct slice *ret_key,
                         struct slice *ret_value)
{
    int err = mvcc_records_next(&snapshot->records);
    err = err ? err : revision_record(snapshot, ret_key, ret_value);
    if (err != ERR_NOT_FOUND) {
        return err;
    }
    err = mvcc_records_check_count(&snapshot->records);
    return err ? err : ERR_NOT_FOUND;
}

/* ---- salvage: reading past damage ---- */

static int mvcc_salvage_step(void *records)
{
    return mvcc_records_next(records);
}

static int mvcc_salvage_seek(void *records)
{
    struct mvcc_records *r = records;
    return mvcc_records_seek(r, r->rev);
}

/* LMDB rejects every call in a transaction that has met a damaged page. */
static int mvcc_salvage_renew(struct mvcc_snapshot *snapshot)
{
    mvcc_records_close(&snapshot->records);
    mdb_txn_reset(snapshot->txn);
    int err = kvdb_err(mdb_txn_renew(snapshot->txn));
    return err ? err : mvcc_snapshot_open_bucket(snapshot);
}

static int mvcc_salvage_jump(struct mvcc_snapshot *snapshot, int64_t main)
{
    int err = mvcc_salvage_renew(snapshot);
    snapshot->records.rev = (struct mvcc_rev){main, 0};
    return err ? err : kvdb_try(mvcc_salvage_seek, &snapshot->records);
}

/* A cursor cannot step over a damaged page of the tree, but a search for a
 * later revision avoids it. Moves to the first such revision, by doubling the
 * distance and then halving it. ERR_NOT_FOUND: there is none. */
static int mvcc_salvage_pass_page(struct mvcc_snapshot *snapshot)
{
    int64_t bad = MAX(snapshot->least.main, snapshot->jumped);
    int64_t good = snapshot->state.revision + 1;
    for (int64_t step = 1; good - bad > 1; step *= 2) {
        step = MIN(step, (good - bad) / 2);
        int err = mvcc_salvage_jump(snapshot, bad + step);
        if (err == 0 || err == ERR_NOT_FOUND) {
            good = bad + step;
        } else {
            bad += step;
        }
    }
    snapshot->jumped = good;
    if (good <= snapshot->state.revision &&
        mvcc_salvage_jump(snapshot, good) == 0) {
        /* The search finds a page's first block only by its last record. */
        mvcc_records_move(&snapshot->records, 0);
        return 0;
    }
    int err = mvcc_salvage_renew(snapshot);
    return err ? err : ERR_NOT_FOUND;
}

static void mvcc_salvage_report(struct mvcc_snapshot *snapshot,
                                int64_t revision, struct slice record)
{
    snapshot->skipped(snapshot->skipped_ctx, revision,
                      record.size > MVCC_RECORD_HEAD_SIZE
                          ? slice_from(record, MVCC_RECORD_HEAD_SIZE)
                          : slice_of(NULL, 0));
}

/* Moves to the next record of a readable block. */
static int mvcc_salvage_advance(struct mvcc_snapshot *snapshot)
{
    const struct slice unknown = {0};
    struct mvcc_records *r = &snapshot->records;
    for (;;) {
        size_t rows_before = r->row_count;
        struct mvcc_rev before = r->rev;
        int err = kvdb_try(mvcc_salvage_step, r);
        if (err == ERR_NOT_FOUND && mvcc_records_check_count(r) != 0) {
            mvcc_salvage_report(snapshot, 0, unknown);
        }
        if (err == 0 || err == ERR_NOT_FOUND) {
            return err;
        }
        mvcc_salvage_report(
            snapshot, mvcc_rev_cmp(before, r->rev) ? r->rev.main : 0, unknown);
        if (r->row_count == rows_before) {
            return mvcc_salvage_pass_page(snapshot);
        }
    }
}

static int mvcc_salvage_next(struct mvcc_snapshot *snapshot,
                             struct slice *ret_key, struct slice *ret_value)
{
    struct mvcc_records *r = &snapshot->records;
    int err;
    while ((err = mvcc_salvage_advance(snapshot)) == 0) {
        err = revision_record(snapshot, ret_key, ret_value);
        /* A misplaced page has intact records in the wrong order. */
        if (err == 0 && mvcc_rev_cmp(r->rev, snapshot->least) >= 0) {
            snapshot->least = (struct mvcc_rev){r->rev.main, r->rev.sub + 1};
            break;
        }
        if (err != ERR_NOT_FOUND) {
            mvcc_salvage_report(snapshot, r->rev.main, mvcc_records_bytes(r));
        }
    }
    return err;
}

/* ---- the snapshot ---- */

static int source_next_record(void *ctx, struct slice *ret_key,
                              struct slice *ret_value)
{
    struct mvcc_snapshot *snapshot = ctx;
    if (buckets[snapshot->bucket].table == KVDB_REV) {
        return snapshot->skipped
                   ? mvcc_salvage_next(snapshot, ret_key, ret_value)
                   : next_revision(snapshot, ret_key, ret_value);
    }
    MDB_val k, v;
    int rc = mdb_cursor_get(snapshot->records.cursor, &k, &v, MDB_NEXT);
    if (rc == 0) {
        *ret_key = kvdb_slice(k);
        *ret_value = kvdb_slice(v);
    }
    return kvdb_err(rc);
}

/* On the store thread, so no commit is in progress. */
static int snapshot_run(struct kvdb_job *job, MDB_txn *txn)
{
    struct mvcc_snapshot *snapshot =
        container_of(job, struct mvcc_snapshot, job);
    int rc = mdb_txn_begin(mdb_txn_env(txn), NULL, MDB_RDONLY, &snapshot->txn);
    if (rc != 0) {
        snapshot->txn = NULL;
        return kvdb_err(rc);
    }
    int err = mvcc_state_read(snapshot->txn, snapshot->tables.state,
                              &snapshot->state);
    return err == ERR_NOT_FOUND ? ERR_CORRUPT : err;
}

static void finish_snapshot_open(struct mvcc_snapshot *snapshot, int err)
{
    void (*ready)(void *ctx, struct mvcc_snapshot *snapshot, int err) =
        snapshot->ready;
    void *ctx = snapshot->ctx;
    if (err != 0) {
        mvcc_snapshot_close(snapshot);
        snapshot = NULL;
    } else {
        struct kvdb_stats stats;
        kvdb_get_stats(snapshot->m->db, &stats);
        snapshot->file_bytes = stats.file_bytes;
        list_append(&snapshot->m->snapshots, &snapshot->link);
    }
    ready(ctx, snapshot, err);
}

static void snapshot_done(struct kvdb_job *job, int err)
{
    finish_snapshot_open(container_of(job, struct mvcc_snapshot, job), err);
}

static void mvcc_snapshot_flushed(void *ctx, int err)
{
    struct mvcc_snapshot *snapshot = ctx;
    if (err != 0) {
        finish_snapshot_open(snapshot, err);
        return;
    }
    kvdb_submit(snapshot->m->db, &snapshot->job);
}

void mvcc_snapshot_open(struct mvcc *m,
                        void (*ready)(void *ctx, struct mvcc_snapshot *snapshot,
                                      int err),
                        void *ctx)
{
    struct mvcc_snapshot *snapshot = mem_zalloc(sizeof *snapshot);
    *snapshot = (struct mvcc_snapshot){
        .job = {.run = snapshot_run,
                .done = snapshot_done,
                .is_read_only = true},
        .m = m,
        .ready = ready,
        .ctx = ctx,
        .source = {.rewind = source_rewind,
                   .next_bucket = source_next_bucket,
                   .next_record = source_next_record},
        .tables = m->tables,
        .bucket = -1,
    };
    list_init(&snapshot->link);
    snapshot->source.ctx = snapshot;
    for (int i = 0; i < BUCKET_COUNT; i++) {
        snapshot->dbi[i] = kvdb_dbi(m->db, buckets[i].table);
    }
    mvcc_flush_records(m, mvcc_snapshot_flushed, snapshot);
}

const struct snapshot_source *
mvcc_snapshot_source(struct mvcc_snapshot *snapshot)
{
    return &snapshot->source;
}

void mvcc_snapshot_skip_damaged(struct mvcc_snapshot *snapshot,
                                void (*skipped)(void *ctx, int64_t revision,
                                                struct slice encoded),
                                void *ctx)
{
    snapshot->skipped = skipped;
    snapshot->skipped_ctx = ctx;
}

uint64_t mvcc_snapshot_index(const struct mvcc_snapshot *snapshot)
{
    return snapshot->state.index;
}

uint64_t mvcc_snapshot_term(const struct mvcc_snapshot *snapshot)
{
    return snapshot->state.term;
}

bool mvcc_snapshot_grows_file(struct mvcc *m)
{
    list_each(it, safe, &m->snapshots)
    {
        struct mvcc_snapshot *s = container_of(it, struct mvcc_snapshot, link);
        struct kvdb_stats stats;
        kvdb_get_stats(m->db, &stats);
        if (mdb_txn_env(s->txn) == mdb_txn_env(kvdb_reader(m->db)) &&
            stats.file_bytes > s->file_bytes) {
            return true;
        }
    }
    return false;
}

void mvcc_snapshot_close(struct mvcc_snapshot *snapshot)
{
    if (snapshot == NULL) {
        return;
    }
    mvcc_records_close(&snapshot->records);
    list_remove(&snapshot->link);
    buf_release(&snapshot->expanded);
    if (snapshot->txn) {
        mdb_txn_abort(snapshot->txn);
        kvdb_sweep();
    }
    free(snapshot);
}
