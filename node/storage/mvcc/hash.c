/*
 * The hash by which members compare their stores (HashKV): CRC-32C over the
 * bucket's name and all records up to the requested revision, in order, encoded
 * as in a snapshot. Records that a compaction may or may not have deleted yet
 * are left out.
 *
 * The job waits for running compactions. It reads in steps over one read
 * transaction, so that flushes run between them.
 */
#include <stdlib.h>

#include "base/crc32c.h"
#include "base/err.h"
#include "base/mem.h"
#include "internal.h"

enum {
    STEP_RECORDS_MAX = 4000,
    STEP_BYTES = 32 << 20,
};

struct mvcc_hash_job {
    struct list link;
    struct kvdb_job job;
    struct mvcc *m;
    struct mvcc_tables tables;
    int64_t revision;
    int64_t compact_revision;
    bool has_revision;      /* the request had a revision, so a kept hash can be
                               returned */
    bool is_for_compaction; /* made by a compaction, so it is kept */
    void (*done)(void *ctx, int err, const struct mvcc_hash *hash);
    void *ctx;
    void (*kept)(void *ctx, int err);
    /* store thread */
    MDB_txn *txn;
    struct mvcc_records records;
    struct buf expanded;
    struct mvcc_index index;
    /* etcd's `keep` set: the versions that are visible at the revision. The
     * hash leaves out records up to compact_revision that are not in the set,
     * unless the set is empty. */
    bool keep_known; /* `keep_empty` is valid */
    bool keep_empty;
    uint32_t crc;
};

static int open_reader(struct mvcc_hash_job *h, MDB_env *env)
{
    int err = kvdb_err(mdb_txn_begin(env, NULL, MDB_RDONLY, &h->txn));
    err = err ? err : mvcc_records_open(h->txn, h->tables.rev, &h->records);
    h->records.reads_ahead = true;
    if (err == 0) {
        err = mvcc_index_open(h->txn, h->tables.index, h->tables.long_key,
                              &h->index);
    }
    h->crc = crc32c(0, "key", 3);
    h->keep_known = h->compact_revision < 0;
    return err;
}

static void close_reader(struct mvcc_hash_job *h)
{
    mvcc_index_close(&h->index);
    mvcc_records_close(&h->records);
    buf_release(&h->expanded);
    if (h->txn) {
        mdb_txn_abort(h->txn);
    }
    h->txn = NULL;
}

/* Finds out whether any key exists at the revision, and sets keep_known and
 * keep_empty. Returns ERR_AGAIN, or an error. */
static int find_visible_key(struct mvcc_hash_job *h)
{
    int err = h->index.key.size ? 0 : mvcc_index_seek(&h->index, h->index.key);
    for (int i = 0; err == 0 && i < STEP_RECORDS_MAX; i++) {
        struct mvcc_version v;
        err = mvcc_index_at(&h->index, h->revision, &v);
        /* A compaction keeps a tombstone of its own revision. */
        if (err == 0 &&
            (!v.tombstone || (h->is_for_compaction && v.main == h->revision))) {
            h->keep_known = true;
            return ERR_AGAIN;
        }
        if (err == 0 || err == ERR_NOT_FOUND) {
            err = mvcc_index_next(&h->index);
        }
    }
    if (err == ERR_NOT_FOUND) {
        h->keep_known = true;
        h->keep_empty = true;
        err = 0;
    }
    return err == 0 ? ERR_AGAIN : err;
}

/* Whether the record is the visible version of its key at the revision. */
static int is_visible(struct mvcc_hash_job *h, const struct mvcc_stored *s,
                      bool *ret_kept)
{
    struct mvcc_version v;
    if (s->kv.key.size == 0) {
        *ret_kept = true;
        return 0;
    }
    int err = mvcc_index_find(&h->index, s->kv.key, h->revision, &v);
    *ret_kept =
        err == 0 && mvcc_rev_cmp(mvcc_rev_of(&v), s->rev) == 0 && !v.tombstone;
    /* A crash may have left a record without an index entry; see compact.h. */
    return err == ERR_NOT_FOUND ? 0 : err;
}

/* Adds the bytes that it has hashed to *bytes. */
static int hash_record(struct mvcc_hash_job *h, size_t *bytes)
{
    struct mvcc_stored s;
    int err = mvcc_records_read(&h->records, &s);
    if (err != 0) {
        return err;
    }
    bool hashed = !(s.tombstone && s.rev.main == h->compact_revision);
    if (hashed && s.rev.main <= h->compact_revision && !h->keep_empty) {
        err = is_visible(h, &s, &hashed);
    }
    if (err || !hashed) {
        return err;
    }
    uint8_t key[MVCC_SNAPSHOT_TOMBSTONE_SIZE];
    size_t size =
        mvcc_snapshot_rev_encode(s.rev.main, s.rev.sub, s.tombstone, key);
    h->crc = crc32c(h->crc, key, size);
    *bytes += mvcc_plain_bytes(&s);
    return mvcc_add_to_crc(h->txn, &h->tables, &s, &h->expanded, &h->crc);
}

static int hash_records(struct mvcc_hash_job *h)
{
    size_t bytes = 0;
    for (int i = 0; i < STEP_RECORDS_MAX && bytes < STEP_BYTES; i++) {
        int err = mvcc_records_next(&h->records);
        if (err || mvcc_records_is_after(&h->records, h->revision, &err)) {
            return err == ERR_NOT_FOUND ? 0 : err;
        }
        err = hash_record(h, &bytes);
        if (err != 0) {
            return err;
        }
    }
    return ERR_AGAIN;
}

static int hash_run(struct kvdb_job *job, MDB_txn *txn)
{
    struct mvcc_hash_job *h = container_of(job, struct mvcc_hash_job, job);
    int err = 0;
    if (atomic_load(&h->m->stopping)) {
        err = ERR_CANCELED;
    } else if (h->txn == NULL) {
        err = open_reader(h, mdb_txn_env(txn));
    }
    if (err == 0) {
        err = h->keep_known ? hash_records(h) : find_visible_key(h);
    }
    if (err != ERR_AGAIN) {
        close_reader(h);
    }
    return err;
}

uint32_t mvcc_kept_hashes(const struct mvcc *m, struct mvcc_hash *ret,
                          uint32_t capacity)
{
    uint32_t count = m->kept_count < capacity ? m->kept_count : capacity;
    memcpy(ret, m->kept, count * sizeof *ret);
    return count;
}

static const struct mvcc_hash *kept_hash_of(const struct mvcc *m,
                                            int64_t revision)
{
    for (uint32_t i = 0; i < m->kept_count; i++) {
        if (m->kept[i].hash_revision == revision) {
            return &m->kept[i];
        }
    }
    return NULL;
}

static void finish_hash(struct mvcc_hash_job *h, int err)
{
    struct mvcc_hash hash = {h->crc, h->compact_revision, h->revision};
    list_remove(&h->link);
    if (!h->is_for_compaction) {
        h->done(h->ctx, err, err == 0 ? &hash : NULL);
    } else {
        if (err == 0) {
            struct mvcc *m = h->m; /* the newest hash is the first */
            uint32_t count = m->kept_count < MVCC_HASHES_KEPT
                                 ? m->kept_count
                                 : MVCC_HASHES_KEPT - 1;
            memmove(&m->kept[1], &m->kept[0], count * sizeof m->kept[0]);
            m->kept[0] = hash;
            m->kept_count = count + 1;
        }
        h->kept(h->ctx, err);
    }
    free(h);
}

static void hash_done(struct kvdb_job *job, int err)
{
    struct mvcc_hash_job *h = container_of(job, struct mvcc_hash_job, job);
    close_reader(h); /* still open if the job was canceled between two steps */
    finish_hash(h, err);
}

static void start_hash(struct mvcc_hash_job *h)
{
    struct mvcc *m = h->m;
    list_remove(&h->link);
    const struct mvcc_hash *kept =
        h->has_revision ? kept_hash_of(m, h->revision) : NULL;
    if (kept) {
        h->crc = kept->hash;
        h->compact_revision = kept->compact_revision;
        finish_hash(h, 0);
        return;
    }
    if (h->revision < m->compact_revision) {
        finish_hash(h, ERR_COMPACTED);
        return;
    }
    h->compact_revision = m->compact_revision;
    kvdb_submit(m->db, &h->job);
}

void mvcc_hash_resume(struct mvcc *m)
{
    list_each(it, safe, &m->hashes)
    {
        start_hash(container_of(it, struct mvcc_hash_job, link));
    }
}

static void hash_flushed(void *ctx, int err)
{
    struct mvcc_hash_job *h = ctx;
    if (err != 0) {
        finish_hash(h, err);
    } else if (list_empty(&h->m->compactions)) {
        start_hash(h);
    } else {
        list_append(&h->m->hashes, &h->link);
    }
}

int mvcc_hash_kv(struct mvcc *m, int64_t revision,
                 void (*done)(void *ctx, int err, const struct mvcc_hash *hash),
                 void *ctx)
{
    bool has_revision = revision > 0;
    const struct mvcc_hash *kept =
        has_revision ? kept_hash_of(m, revision) : NULL;
    if (kept) {
        struct mvcc_hash hash = *kept;
        done(ctx, 0, &hash);
        return 0;
    }
    if (!has_revision) {
        revision = m->revision;
    }
    int err = mvcc_check_revision(m, revision);
    if (err != 0) {
        return err;
    }
    struct mvcc_hash_job *h = mem_zalloc(sizeof *h);
    *h = (struct mvcc_hash_job){
        .job = {.run = hash_run, .done = hash_done, .is_read_only = true},
        .m = m,
        .tables = m->tables,
        .revision = revision,
        .has_revision = has_revision,
        .done = done,
        .ctx = ctx,
    };
    list_init(&h->link);
    mvcc_flush(m, hash_flushed, h);
    return 0;
}

void mvcc_hash_of_compaction(struct mvcc *m, int64_t revision,
                             int64_t compacted,
                             void (*done)(void *ctx, int err), void *ctx)
{
    struct mvcc_hash_job *h = mem_zalloc(sizeof *h);
    *h = (struct mvcc_hash_job){
        .job = {.run = hash_run, .done = hash_done, .is_read_only = true},
        .m = m,
        .tables = m->tables,
        .revision = revision,
        .compact_revision = compacted,
        .is_for_compaction = true,
        .kept = done,
        .ctx = ctx,
    };
    list_init(&h->link);
    kvdb_submit(m->db, &h->job);
}

void mvcc_hash_close(struct mvcc *m)
{
    list_each(it, safe, &m->hashes)
    {
        finish_hash(container_of(it, struct mvcc_hash_job, link), ERR_CANCELED);
    }
}
