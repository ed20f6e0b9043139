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
};

static int source_rewind(void *ctx)
{
    struct mvcc_snapshot *snapshot = ctx;
    mvcc_records_close(&snapshot->records);
    snapshot->bucket = -1;
    return 0;
}

static int source_next_bucket(void *ctx, struct slice *ret_name)
{
    struct mvcc_snapshot *snapshot = ctx;
    mvcc_records_close(&snapshot->records);
    if (snapshot->bucket + 1 >= BUCKET_COUNT) {
        return ERR_NOT_FOUND;
    }
    snapshot->bucket++;
    int err = mvcc_records_open(snapshot->txn, snapshot->dbi[snapshot->bucket],
                                &snapshot->records);
    snapshot->records.reads_ahead = true;
    snapshot->records.recovers_heads = snapshot->skipped != NULL;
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
    struct mvcc_records *r = &snapshot->records;
    for (;;) {
        struct mvcc_rev before = r->rev;
        struct slice damaged = {0};
        int err = mvcc_records_next(r);
        if (err == 0) {
            err = revision_record(snapshot, ret_key, ret_value);
            damaged = mvcc_records_bytes(r);
        } else if (mvcc_rev_cmp(before, r->rev) == 0) {
            return err; /* the end, or damage that hides the next row */
        }
        if (err != ERR_CORRUPT || snapshot->skipped == NULL) {
            return err;
        }
        snapshot->skipped(snapshot->skipped_ctx, r->rev.main,
                          damaged.size > MVCC_RECORD_HEAD_SIZE
                              ? slice_from(damaged, MVCC_RECORD_HEAD_SIZE)
                              : slice_of(NULL, 0));
    }
}

static int mvcc_snapshot_end_revisions(struct mvcc_snapshot *snapshot)
{
    int err = mvcc_records_check_count(&snapshot->records);
    if (err == ERR_CORRUPT && snapshot->skipped) {
        snapshot->skipped(snapshot->skipped_ctx, 0, slice_of(NULL, 0));
        err = 0;
    }
    return err ? err : ERR_NOT_FOUND;
}

static int source_next_record(void *ctx, struct slice *ret_key,
                              struct slice *ret_value)
{
    struct mvcc_snapshot *snapshot = ctx;
    if (buckets[snapshot->bucket].table == KVDB_REV) {
        int err = next_revision(snapshot, ret_key, ret_value);
        return err == ERR_NOT_FOUND ? mvcc_snapshot_end_revisions(snapshot)
                                    : err;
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
