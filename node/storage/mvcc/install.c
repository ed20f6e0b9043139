/*
 * Creates a store file from an etcd snapshot. The records go through deltas and
 * ordinary flushes, so that the index is built by the same code as in a running
 * member. All of it is one job on the calling thread. An unfinished file is
 * deleted, so a single sync at the end is enough.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/err.h"
#include "base/mem.h"
#include "base/pace.h"
#include "base/text.h"
#include "compact.h"

enum {
    NAME_SHOWN_BYTES = 60,
    DELTA_BYTES = 10 << 20,
    STEP_BYTES = 4 << 20, /* rows of small tables in one commit */
};

static const struct {
    const char *name;
    enum kvdb_table table;
} small_buckets[] = {
    {"meta", KVDB_META},
    {"alarm", KVDB_ALARM},
    {"auth", KVDB_AUTH},
    {"authRoles", KVDB_AUTH_ROLES},
    {"authUsers", KVDB_AUTH_USERS},
    {"cluster", KVDB_CLUSTER},
    {"lease", KVDB_LEASE},
    {"members", KVDB_MEMBERS},
    {"members_removed", KVDB_MEMBERS_REMOVED},
};

enum {
    SMALL_BUCKET_COUNT = sizeof small_buckets / sizeof small_buckets[0],
};

enum phase {
    PHASE_TABLES,
    PHASE_FILL,
    PHASE_FLUSH,
    PHASE_STATE,
    PHASE_EXEMPT, /* in a second run of the job */
};

struct install {
    struct kvdb_job job;
    struct kvdb *db;
    struct mvcc_tables tables;
    struct snapshot_reader *reader;
    struct pace pace;
    struct mvcc_install options;
    struct mvcc_compression compression;
    enum phase phase;
    int bucket;
    bool in_bucket;
    struct mvcc_delta *delta;
    struct mvcc_flush_step flush;
    bool snapshot_ended;
    struct mvcc_state state;
    const struct mvcc_restore *restore; /* NULL: mvcc_install() */
    int64_t last_main;                  /* revision of the last record */
    /* If the last record is that of a bump, the revision before it; else 0. */
    int64_t unbumped;
    int64_t compacted; /* revision up to which a restore marks the history as
                          compacted; 0: none */
    uint64_t snapshot_bytes;
    struct kvdb_stats stats; /* the sizes of the complete store */
    int err;
};

/* False for the row of a member that is not in the cluster. The keys of the
 * table are ids in hexadecimal. */
static bool mvcc_install_is_wanted(const struct install *in, struct slice key)
{
    char id[17];
    if (in->options.is_member == NULL ||
        small_buckets[in->bucket].table != KVDB_MEMBERS) {
        return true;
    }
    snprintf(id, sizeof id, "%.*s", (int)key.size, (const char *)key.data);
    return in->options.is_member(in->options.ctx, strtoull(id, NULL, 16));
}

static _Thread_local char refusal[256];

const char *mvcc_refusal_text(void)
{
    return refusal;
}

/* Sets mvcc_refusal_text(). bbolt, the store of etcd, allows keys of 32 KiB, so
 * a snapshot may have longer names than LMDB allows. */
static int refuse_name(const struct install *in, struct slice name)
{
    enum kvdb_table table = small_buckets[in->bucket].table;
    const char *kind = table == KVDB_AUTH_ROLES   ? "role"
                       : table == KVDB_AUTH_USERS ? "user"
                                                  : "row";
    struct buf start = BUF_INIT(sizeof refusal);
    text_quote(&start, slice_of(name.data, NAME_SHOWN_BYTES));
    snprintf(refusal, sizeof refusal,
             "the %s name that starts with %s is %zu bytes long, but the "
             "maximum is %d; replace it with a shorter name",
             kind, buf_text(&start), name.size, KVDB_KEY_SIZE_MAX);
    buf_release(&start);
    return ERR_UNSUPPORTED;
}

static int copy_row(struct install *in, MDB_txn *txn, struct slice key,
                    struct slice value)
{
    if (!mvcc_install_is_wanted(in, key)) {
        return 0;
    }
    if (key.size > KVDB_KEY_SIZE_MAX) {
        return refuse_name(in, key);
    }
    MDB_dbi dbi = kvdb_dbi(in->db, small_buckets[in->bucket].table);
    MDB_val k = {key.size, (void *)(uintptr_t)key.data};
    MDB_val v = {value.size, (void *)(uintptr_t)value.data};
    return kvdb_err(kvdb_row_put(txn, dbi, &k, &v));
}

/* Copies rows of the current bucket. ERR_NOT_FOUND: the bucket is complete or,
 * except for `meta`, missing. ERR_AGAIN: the step is complete. */
static int copy_bucket(struct install *in, MDB_txn *txn, size_t *bytes)
{
    if (!in->in_bucket) {
        int err =
            snapshot_reader_bucket(in->reader, small_buckets[in->bucket].name);
        if (err != 0) {
            return err == ERR_NOT_FOUND && in->bucket == 0 ? ERR_CORRUPT : err;
        }
        in->in_bucket = true;
    }
    for (;;) {
        struct slice key;
        struct slice value;
        int err = snapshot_reader_next(in->reader, &key, &value);
        if (err == 0) {
            err = copy_row(in, txn, key, value);
        }
        if (err != 0) {
            return err;
        }
        *bytes += key.size + value.size + 64;
        if (*bytes >= STEP_BYTES) {
            return ERR_AGAIN;
        }
    }
}

static int copy_tables(struct install *in, MDB_txn *txn)
{
    size_t bytes = 0;
    while (in->bucket < SMALL_BUCKET_COUNT) {
        int err = copy_bucket(in, txn, &bytes);
        if (err != ERR_NOT_FOUND) {
            return err;
        }
        in->bucket++;
        in->in_bucket = false;
    }
    int err = snapshot_reader_bucket(in->reader, "key");
    in->snapshot_ended = err == ERR_NOT_FOUND;
    in->phase = PHASE_FILL;
    return in->snapshot_ended ? 0 : err;
}

/* Checks that a record agrees with its revision, and has the canonical
 * encoding, on which hashes depend. */
static int check_record(const struct mvcc_kv *kv, int64_t main, bool tombstone)
{
    if (kv->key.size == 0) {
        /* raise_revision() of an earlier restore has added it */
        return kv->encoded.size == 0 ? 0 : ERR_CORRUPT;
    }
    struct slice key = mvcc_record_key(kv->encoded.data, kv->key.size);
    if (key.data != kv->key.data) {
        return ERR_CORRUPT;
    }
    if (tombstone) {
        struct slice stored =
            mvcc_record_stored(kv->encoded, kv->key.size, true);
        return stored.size == kv->encoded.size ? 0 : ERR_CORRUPT;
    }
    return kv->mod_revision == main && kv->create_revision > 0 &&
                   kv->create_revision <= main && kv->version > 0 &&
                   kv->version >> MVCC_VERSION_BITS == 0
               ? 0
               : ERR_CORRUPT;
}

static int mvcc_install_add_record(struct install *in, struct slice rev,
                                   struct slice encoded)
{
    int64_t main;
    uint64_t sub;
    bool tombstone;
    struct mvcc_kv kv;
    int err = mvcc_snapshot_rev_decode(rev, &main, &sub, &tombstone);
    if (err == 0) {
        err = mvcc_record_decode(encoded, &kv);
    }
    if (err == 0) {
        err = check_record(&kv, main, tombstone);
    }
    if (err != 0) {
        return err;
    }
    mvcc_delta_append(in->delta, &(struct mvcc_rec){
                                     .record = bytes_copy(encoded),
                                     .main = main,
                                     .create_revision = kv.create_revision,
                                     .version = kv.version,
                                     .lease = kv.lease,
                                     .sub = (uint32_t)sub,
                                     .key_size = (uint32_t)kv.key.size,
                                     .tombstone = tombstone,
                                     .prev_leased = tombstone || kv.version > 1,
                                 });
    in->unbumped = kv.key.size ? 0 : in->last_main ? in->last_main : 1;
    in->last_main = main;
    if (main > in->state.revision) {
        in->state.revision = main;
    }
    return 0;
}

/* Adds a record without a key after the last one, as `etcdutl snapshot restore
 * --bump-revision` does, so that hashes agree. All new revisions are then above
 * those that clients of the old cluster may have seen after the snapshot was
 * made. */
static int raise_revision(struct install *in, MDB_txn *txn)
{
    int64_t by = in->restore ? in->restore->bump_revision : 0;
    if (by <= 0) {
        return 0;
    }
    /* A forced recovery raises the revision by a compaction alone. */
    int64_t last;
    int err =
        mvcc_compact_read(txn, in->tables.meta, MVCC_ROW_SCHEDULED, &last);
    if (err != 0) {
        return err;
    }
    last = last > in->last_main ? last : in->last_main;
    if (by > INT64_MAX - last) {
        return ERR_TOO_LARGE;
    }
    struct mvcc_rec rec = {
        .record = bytes_new(0),
        .main = last + by,
    };
    mvcc_delta_append(in->delta, &rec);
    in->compacted = rec.main;
    in->unbumped = last ? last : 1;
    if (rec.main > in->state.revision) {
        in->state.revision = rec.main;
    }
    return 0;
}

static int fill_delta(struct install *in, MDB_txn *txn)
{
    in->delta = mvcc_delta_new();
    while (!in->snapshot_ended && in->delta->bytes < DELTA_BYTES) {
        struct slice key;
        struct slice value;
        int err = snapshot_reader_next(in->reader, &key, &value);
        if (err == ERR_NOT_FOUND) {
            in->snapshot_ended = true;
        } else if (err == 0) {
            err = mvcc_install_add_record(in, key, value);
        }
        if (err != 0 && !in->snapshot_ended) {
            return err;
        }
    }
    if (in->snapshot_ended) {
        int err = raise_revision(in, txn);
        if (err != 0) {
            return err;
        }
    }
    in->flush = (struct mvcc_flush_step){.tables = &in->tables,
                                         .compression = &in->compression,
                                         .delta = in->delta};
    in->phase = PHASE_FLUSH;
    return 0;
}

static int mvcc_install_flush(struct install *in, MDB_txn *txn)
{
    int err = mvcc_flush_step(&in->flush, txn);
    if (err == 0) {
        mvcc_delta_unref(in->delta);
        in->delta = NULL;
        in->phase = in->snapshot_ended ? PHASE_STATE : PHASE_FILL;
    }
    return err;
}

static int meta_u64(struct install *in, MDB_txn *txn, const char *row,
                    uint64_t *ret_number)
{
    MDB_val k = {strlen(row), (void *)(uintptr_t)row};
    MDB_val v;
    int rc = mdb_get(txn, in->tables.meta, &k, &v);
    *ret_number = 0;
    if (rc != 0) {
        return rc == MDB_NOTFOUND ? 0 : kvdb_err(rc);
    }
    if (v.mv_size != 8) {
        return ERR_CORRUPT;
    }
    *ret_number = get_be64(v.mv_data);
    return 0;
}

/* Marks everything up to the raised revision as compacted, by a scheduled
 * compaction that mvcc_open() resumes. */
static int mark_compacted(struct install *in, MDB_txn *txn)
{
    uint8_t revision[MVCC_SNAPSHOT_TOMBSTONE_SIZE];
    size_t size = mvcc_snapshot_rev_encode(in->compacted, 0, false, revision);
    MDB_val k = {sizeof MVCC_ROW_SCHEDULED - 1,
                 (void *)(uintptr_t)MVCC_ROW_SCHEDULED};
    MDB_val v = {size, revision};
    return kvdb_err(kvdb_row_put(txn, in->tables.meta, &k, &v));
}

static int write_state(struct install *in, MDB_txn *txn)
{
    if (in->restore) {
        in->state.index = in->restore->index;
        in->state.term = in->restore->term;
        int err = in->compacted ? mark_compacted(in, txn) : 0;
        return err ? err : mvcc_state_write(txn, &in->tables, &in->state);
    }
    int err = meta_u64(in, txn, "consistent_index", &in->state.index);
    if (err == 0) {
        err = meta_u64(in, txn, "term", &in->state.term);
    }
    if (err == 0 && in->state.index < in->options.least_index) {
        err = ERR_CORRUPT;
    }
    return err ? err : mvcc_state_write(txn, &in->tables, &in->state);
}

/* Starts the writeback of what the previous steps have committed, see
 * base/pace.h. */
static int keep_pace(struct install *in, MDB_txn *txn)
{
    int fd;
    int rc = mdb_env_get_fd(mdb_txn_env(txn), &fd);
    return kvdb_err(rc == 0 && pace_file(&in->pace, fd) != 0 ? errno : rc);
}

static int install_run(struct kvdb_job *job, MDB_txn *txn)
{
    struct install *in = container_of(job, struct install, job);
    int err = keep_pace(in, txn);
    if (err == 0 && in->options.spares_log) {
        err = kvdb_check_room(in->db, 0);
    }
    if (err != 0) {
        return err;
    }
    switch (in->phase) {
    case PHASE_TABLES:
        err = copy_tables(in, txn);
        break;
    case PHASE_FILL:
        err = fill_delta(in, txn);
        if (err == 0) {
            err = mvcc_install_flush(in, txn);
        }
        break;
    case PHASE_FLUSH:
        err = mvcc_install_flush(in, txn);
        break;
    case PHASE_STATE:
        return write_state(in, txn);
    case PHASE_EXEMPT:
        return kvdb_exempt_excess(in->db, txn, &in->stats, in->snapshot_bytes);
    }
    return err == 0 ? ERR_AGAIN : err;
}

static void install_done(struct kvdb_job *job, int err)
{
    container_of(job, struct install, job)->err = err;
}

/* The store is complete even if the disk has no room for a second copy. */
static void install_defragmented(void *ctx, int err)
{
    ((struct install *)ctx)->err = err == ERR_NO_SPACE ? 0 : err;
}

/* A store that is larger than its snapshot could exceed a quota that the
 * original fits. Its free pages are removed, and what is still too much is
 * exempted. */
static void mvcc_install_fit(struct install *in)
{
    enum { SMALL_BYTES = 256 << 10 }; /* an excess that is not worth a copy */
    kvdb_get_stats(in->db, &in->stats);
    if (in->stats.filled_bytes <= in->snapshot_bytes &&
        in->stats.file_bytes <= in->snapshot_bytes + SMALL_BYTES) {
        return;
    }
    kvdb_defragment(in->db, install_defragmented, in);
    kvdb_drain(in->db);
    kvdb_get_stats(in->db, &in->stats);
    if (in->err == 0 && in->stats.filled_bytes > in->snapshot_bytes) {
        in->phase = PHASE_EXEMPT;
        kvdb_submit(in->db, &in->job);
        kvdb_drain(in->db);
    }
}

/* Creates the store as `in` describes, whose results are in `in`, too. */
static int install_snapshot(const char *snapshot_path, const char *db_path,
                            struct install *in)
{
    if (access(db_path, F_OK) == 0) {
        return ERR_EXISTS;
    }
    int err = snapshot_reader_open(snapshot_path, &in->reader);
    if (err != 0) {
        return err;
    }
    in->snapshot_bytes = snapshot_reader_bytes(in->reader);
    if (!in->restore) {
        snapshot_reader_consume(in->reader, snapshot_path);
    }
    struct kvdb *db = NULL;
    struct kvdb_config config = {.path = db_path,
                                 .no_fsync = true,
                                 .no_thread = true,
                                 .is_unpacked = in->options.is_unpacked};
    err = kvdb_open(&config, &db);
    if (err == 0) {
        in->job = (struct kvdb_job){.run = install_run, .done = install_done};
        in->db = db;
        in->state.revision = 1;
        mvcc_tables_init(&in->tables, db);
        kvdb_submit(db, &in->job);
        kvdb_drain(db);
        mvcc_delta_unref(in->delta);
        if (in->err == 0) {
            mvcc_install_fit(in);
        }
        err = in->err;
    }
    if (err == 0) {
        MDB_env *env = mdb_txn_env(kvdb_reader(db));
        err = kvdb_err(mdb_env_sync(env, 1));
    }
    kvdb_close(db);
    snapshot_reader_close(in->reader);
    char *lock_path = mem_printf("%s-lock", db_path);
    unlink(lock_path);
    free(lock_path);
    if (err != 0) {
        unlink(db_path);
    }
    return err;
}

int mvcc_install(const char *snapshot_path, const char *db_path,
                 const struct mvcc_install *options, uint64_t *ret_index,
                 uint64_t *ret_term)
{
    struct install in = {.options =
                             options ? *options : (struct mvcc_install){0}};
    int err = install_snapshot(snapshot_path, db_path, &in);
    if (err == 0) {
        *ret_index = in.state.index;
        *ret_term = in.state.term;
    }
    return err;
}

int mvcc_restore(const char *snapshot_path, const char *db_path,
                 const struct mvcc_restore *restore, struct mvcc_restored *ret)
{
    struct install in = {.restore = restore};
    int err = install_snapshot(snapshot_path, db_path, &in);
    if (err == 0) {
        ret->revision = in.state.revision;
        ret->unbumped_revision = in.unbumped ? in.unbumped : ret->revision;
    }
    return err;
}
