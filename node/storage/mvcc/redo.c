/*
 * Rebuilds the pending index at a start after a crash, from the records that
 * the index of LMDB may lack. It only reads. Some of these versions may be in
 * LMDB's index already; writing them again changes nothing.
 *
 * A damaged record gets its version in the index like any other, so that reads
 * of its key fail and do not return an older value. Its key and version are
 * guessed from the damaged bytes, and the digest of the lag confirms the guess.
 */
#include <inttypes.h>
#include <stdlib.h>

#include "base/err.h"
#include "internal.h"

enum { BATCH_BYTES = 4 << 20 };

struct redo {
    struct mvcc *m;
    MDB_cursor *revs;
    struct mvcc_delta *batch; /* has keys without values */
    uint64_t records;         /* number of records read so far */
    uint32_t digest;          /* of these records */
    uint8_t *guessed; /* a copy of the last damaged row; NULL: there is none */
};

static void mvcc_redo_merge_batch(struct redo *r)
{
    struct mvcc_pending *old = r->m->pending;
    struct mvcc_pending *next = mvcc_pending_begin(old, r->batch);
    struct mvcc_pending_merge g;
    mvcc_pending_merge_init(&g, old, r->batch);
    while (mvcc_pending_merge_next(&g)) {
        mvcc_pending_add(next, &g);
    }
    r->m->pending = mvcc_pending_end(next);
    mvcc_pending_unref(old);
    mvcc_delta_unref(r->batch);
    r->batch = mvcc_delta_new();
}

/* A record that a damaged page hides would leave its key with an older value.
 * So the records must ascend, and their number must be the stored one. */
static int mvcc_redo_read_records(void *ctx)
{
    struct redo *r = ctx;
    struct mvcc_lag *lag = &r->m->durable.lag;
    struct kvdb_ahead ahead = {0};
    uint8_t least[MVCC_REV_SIZE];
    mvcc_rev_encode(lag->revision + 1, 0, least);
    MDB_val k = {sizeof least, least}, v;
    int rc = mdb_cursor_get(r->revs, &k, &v, MDB_SET_RANGE);
    for (; rc == 0 && r->records <= lag->records;
         rc = mdb_cursor_get(r->revs, &k, &v, MDB_NEXT)) {
        bool tombstone;
        struct mvcc_kv kv;
        kvdb_read_ahead(&ahead, v.mv_data);
        int err = mvcc_read_row(k, v, &tombstone, &kv);
        if (err) {
            free(r->guessed);
            r->guessed = mem_dup(v.mv_data, v.mv_size);
            err = mvcc_row_guess(kvdb_slice(k), r->guessed, v.mv_size,
                                 &tombstone, &kv);
        }
        if (err) {
            return err;
        }
        if (memcmp(k.mv_data, least, sizeof least) < 0) {
            return kvdb_note_damage(k.mv_data, "the records are not in order");
        }
        struct mvcc_rec rec = {
            .record = mvcc_record_new(&(struct mvcc_kv){.key = kv.key}),
            .main = (int64_t)get_be64(k.mv_data),
            .sub = (uint32_t)get_be64((const uint8_t *)k.mv_data + 8),
            .create_revision = kv.create_revision,
            .version = kv.version,
            .lease = kv.lease,
            .key_size = (uint32_t)kv.key.size,
            .tombstone = tombstone,
            .prev_leased = true,
        };
        mvcc_rev_encode(rec.main, rec.sub + 1, least);
        mvcc_delta_append(r->batch, &rec);
        r->digest += mvcc_rec_digest(&rec);
        r->records++;
        if (r->batch->bytes >= BATCH_BYTES) {
            mvcc_redo_merge_batch(r);
        }
    }
    if (rc != 0 && rc != MDB_NOTFOUND) {
        return kvdb_err(rc);
    }
    if (r->records != lag->records) {
        return kvdb_note_damage(NULL,
                                "there are %" PRIu64
                                " records after revision %" PRId64
                                " instead of %" PRIu64,
                                r->records, lag->revision, lag->records);
    }
    if (r->guessed && r->digest != lag->digest) {
        return ERR_CORRUPT;
    }
    lag->digest = r->digest; /* an earlier version may have left a wrong one */
    mvcc_redo_merge_batch(r);
    return 0;
}

int mvcc_redo(struct mvcc *m)
{
    struct redo r = {.m = m};
    int rc = mdb_cursor_open(kvdb_reader(m->db), m->tables.rev, &r.revs);
    if (rc != 0) {
        return kvdb_err(rc);
    }
    r.batch = mvcc_delta_new();
    int err = kvdb_try(mvcc_redo_read_records, &r);
    mvcc_delta_unref(r.batch);
    free(r.guessed);
    mdb_cursor_close(r.revs);
    /* A key may now have any number of pending versions, which makes reads of
     * its old ones slow. */
    m->wants_index = true;
    return err;
}
