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
    struct mvcc_records revs;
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

static int mvcc_redo_read_or_guess(struct redo *r,
                                   struct mvcc_stored *ret_stored)
{
    if (mvcc_records_read(&r->revs, ret_stored) == 0) {
        return 0;
    }
    struct slice damaged = mvcc_records_bytes(&r->revs);
    free(r->guessed);
    r->guessed = mem_dup(damaged.data, damaged.size);
    mvcc_stored_correct(r->revs.rev, r->guessed, damaged.size);
    return mvcc_stored_peek(r->revs.rev, slice_of(r->guessed, damaged.size),
                            ret_stored)
               ? 0
               : ERR_CORRUPT;
}

/* A record that a damaged page hides would leave its key with an older value.
 * So the records must ascend, and their number must be the stored one. */
static int mvcc_redo_read_records(void *ctx)
{
    struct redo *r = ctx;
    struct mvcc_lag *lag = &r->m->durable.lag;
    struct mvcc_rev least = {lag->revision + 1, 0};
    int err = mvcc_records_seek(&r->revs, least);
    for (; err == 0 && r->records <= lag->records;
         err = mvcc_records_next(&r->revs)) {
        struct mvcc_stored s;
        err = mvcc_redo_read_or_guess(r, &s);
        if (err) {
            return err;
        }
        if (mvcc_rev_cmp(s.rev, least) < 0) {
            return kvdb_note_damage(r->revs.block.value.data,
                                    "the records are out of order");
        }
        struct mvcc_rec rec = {
            .record = mvcc_record_new(&(struct mvcc_kv){.key = s.kv.key}),
            .main = s.rev.main,
            .sub = (uint32_t)s.rev.sub,
            .create_revision = s.kv.create_revision,
            .version = s.kv.version,
            .lease = s.kv.lease,
            .key_size = (uint32_t)s.kv.key.size,
            .tombstone = s.tombstone,
            .prev_leased = true,
        };
        least = (struct mvcc_rev){s.rev.main, s.rev.sub + 1};
        mvcc_delta_append(r->batch, &rec);
        r->digest += mvcc_rec_digest(&rec);
        r->records++;
        if (r->batch->bytes >= BATCH_BYTES) {
            mvcc_redo_merge_batch(r);
        }
    }
    if (err != 0 && err != ERR_NOT_FOUND) {
        return err;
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
    int err = mvcc_records_open(kvdb_reader(m->db), m->tables.rev, &r.revs);
    if (err != 0) {
        return err;
    }
    r.revs.reads_ahead = true;
    r.batch = mvcc_delta_new();
    err = kvdb_try(mvcc_redo_read_records, &r);
    mvcc_delta_unref(r.batch);
    free(r.guessed);
    mvcc_records_close(&r.revs);
    /* A key may now have any number of pending versions, which makes reads of
     * its old ones slow. */
    m->wants_index = true;
    return err;
}
