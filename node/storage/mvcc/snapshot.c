/*
 * Reads the store as the buckets of an etcd snapshot, in one read transaction.
 * Records that an unfinished flush has already written belong to a later state
 * and are left out.
 */
#include <stdlib.h>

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
    struct kvdb_job job;
    struct mvcc *m;
    void (*ready)(void *ctx, struct mvcc_snapshot *snapshot, int err);
    void *ctx;
    struct snapshot_source source;
    MDB_dbi dbi[BUCKET_COUNT];
    MDB_dbi state_table;
    MDB_txn *txn;
    struct mvcc_state state;
    int bucket; /* position in `buckets`; -1: before the first one */
    MDB_cursor *cursor;
    struct kvdb_ahead ahead;
    uint8_t key[MVCC_SNAPSHOT_TOMBSTONE_SIZE];
    /* See mvcc_snapshot_skip_damaged(). NULL: a damaged record is an error. */
    void (*skipped)(void *ctx, int64_t revision, struct slice encoded);
    void *skipped_ctx;
};

static void close_cursor(struct mvcc_snapshot *snapshot)
{
    if (snapshot->cursor) {
        mdb_cursor_close(snapshot->cursor);
        snapshot->cursor = NULL;
    }
}

static int source_rewind(void *ctx)
{
    struct mvcc_snapshot *snapshot = ctx;
    close_cursor(snapshot);
    snapshot->bucket = -1;
    return 0;
}

static int source_next_bucket(void *ctx, struct slice *ret_name)
{
    struct mvcc_snapshot *snapshot = ctx;
    close_cursor(snapshot);
    if (snapshot->bucket + 1 >= BUCKET_COUNT) {
        return ERR_NOT_FOUND;
    }
    snapshot->bucket++;
    int rc = mdb_cursor_open(snapshot->txn, snapshot->dbi[snapshot->bucket],
                             &snapshot->cursor);
    if (rc == 0) {
        *ret_name = slice_str(buckets[snapshot->bucket].name);
    }
    return kvdb_err(rc);
}

static int revision_record(struct mvcc_snapshot *snapshot, MDB_val rev,
                           MDB_val row, struct slice *ret_key,
                           struct slice *ret_value)
{
    bool tombstone;
    int err = mvcc_check_row(rev, row, &tombstone, ret_value);
    if (err != 0) {
        return err;
    }
    int64_t main = (int64_t)get_be64(rev.mv_data);
    if (main > snapshot->state.revision) {
        return ERR_NOT_FOUND;
    }
    size_t size = mvcc_snapshot_rev_encode(
        main, get_be64((const uint8_t *)rev.mv_data + 8), tombstone,
        snapshot->key);
    *ret_key = slice_of(snapshot->key, size);
    return 0;
}

static bool skip_damaged_record(const struct mvcc_snapshot *snapshot,
                                MDB_val rev, MDB_val row)
{
    if (snapshot->skipped == NULL || rev.mv_size != MVCC_REV_SIZE ||
        row.mv_size < MVCC_ROW_HEADER_SIZE) {
        return false;
    }
    snapshot->skipped(snapshot->skipped_ctx, (int64_t)get_be64(rev.mv_data),
                      slice_from(kvdb_slice(row), MVCC_ROW_HEADER_SIZE));
    return true;
}

static int next_revision(struct mvcc_snapshot *snapshot, MDB_val k, MDB_val v,
                         struct slice *ret_key, struct slice *ret_value)
{
    int err;
    while ((err = revision_record(snapshot, k, v, ret_key, ret_value)) ==
               ERR_CORRUPT &&
           skip_damaged_record(snapshot, k, v)) {
        int rc = mdb_cursor_get(snapshot->cursor, &k, &v, MDB_NEXT);
        if (rc != 0) {
            return kvdb_err(rc);
        }
    }
    return err;
}

static int source_next_record(void *ctx, struct slice *ret_key,
                              struct slice *ret_value)
{
    struct mvcc_snapshot *snapshot = ctx;
    MDB_val k;
    MDB_val v;
    int rc = mdb_cursor_get(snapshot->cursor, &k, &v, MDB_NEXT);
    if (rc != 0) {
        return kvdb_err(rc);
    }
    kvdb_read_ahead(&snapshot->ahead, v.mv_data);
    if (buckets[snapshot->bucket].table == KVDB_REV) {
        return next_revision(snapshot, k, v, ret_key, ret_value);
    }
    *ret_key = kvdb_slice(k);
    *ret_value = kvdb_slice(v);
    return 0;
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
    int err =
        mvcc_state_read(snapshot->txn, snapshot->state_table, &snapshot->state);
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
        .state_table = m->tables.state,
        .bucket = -1,
    };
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

void mvcc_snapshot_close(struct mvcc_snapshot *snapshot)
{
    if (snapshot == NULL) {
        return;
    }
    close_cursor(snapshot);
    if (snapshot->txn) {
        mdb_txn_abort(snapshot->txn);
        kvdb_sweep();
    }
    free(snapshot);
}
