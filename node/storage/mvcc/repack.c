/*
 * The defragmentation that an operator requests. Before kvdb copies the file,
 * the store thread rewrites rows in place, in steps between its other work:
 *
 *   wait for compactions -> train a dictionary -> rewrite the records with it
 *           -> delete the old dictionaries -> pack the index -> copy
 *
 * One dictionary cannot hold many kinds of values. So wherever the rewrite
 * makes records larger, another one is trained for the records that follow.
 *
 * A dictionary consists of pieces of values, so this is what removes deleted
 * ones from the disk. It also converts a store of the old format. Old and new
 * rows can be mixed, so a crash may interrupt any step; the next start then
 * begins again.
 */
#include <stdlib.h>
#include <sys/param.h>

#include "base/err.h"
#include "base/mem.h"
#include "block_writer.h"
#include "index_writer.h"
#include "internal.h"

enum {
    /* Limits of one step, besides that of its changed pages. */
    STEP_ROWS_MAX = 16384,
    STEP_PLAIN_BYTES = 16 << 20,
    STEP_ROOM_BYTES = 16 << 20, /* free disk space that it needs */
    /* The growth of the records that pays for both copies of a dictionary. */
    GROWTH_BYTES = 2 * MVCC_DICTIONARY_SIZE_MAX,
};

/* In KVDB_STATE from the first step until after the copy, which removes the
 * free pages that the rewrite has added. */
#define UNFINISHED_KEY "defragmenting"

enum repack_phase { REPACK_BEGIN, REPACK_RECORDS, REPACK_INDEX, REPACK_COPIED };

struct mvcc_repack {
    struct list link;
    struct kvdb_job job;
    struct mvcc *m;
    void (*done)(void *ctx, int err);
    void *ctx;
    int64_t compact_revision; /* the compaction to wait for */
    bool is_running;
    uint64_t used_bytes; /* the copy needs this much disk space */
    /* store thread */
    enum repack_phase phase;
    bool has_dictionary;            /* the new one is not "none" */
    struct mvcc_dictionaries fresh; /* those that this job has trained */
    int64_t growth_bytes; /* what the rewrite has added to the last records */
    int64_t growth_bytes_max;   /* beyond this, a dictionary is trained */
    struct mvcc_rev next, last; /* the records that are left to rewrite */
    struct buf position;        /* see mvcc_index_writer_repack() */
    int err;                    /* why the job has canceled itself */
};

/* ---- the store thread's part ---- */

static int mvcc_repack_begin(struct mvcc_repack *r, MDB_txn *txn)
{
    struct mvcc *m = r->m;
    struct mvcc_records records;
    int err = mvcc_records_open(txn, m->tables.rev, &records);
    err = err ? err : mvcc_records_last(&records);
    r->last = records.rev;
    mvcc_records_close(&records);
    if (err && err != ERR_NOT_FOUND) {
        return err;
    }
    err = mvcc_train_anew(txn, &m->tables, &m->compression, &r->has_dictionary);
    err = err ? err : mvcc_dictionaries_read(txn, m->tables.state, &r->fresh);
    r->fresh.oldest = r->fresh.newest;
    r->growth_bytes_max = GROWTH_BYTES;
    if (err == 0 && !kvdb_is_packed(m->db)) {
        err = kvdb_begin_conversion(m->db, txn);
    }
    MDB_val key = kvdb_val(slice_str(UNFINISHED_KEY)), nothing = {0};
    err = err ? err
              : kvdb_err(kvdb_row_put(txn, m->tables.state, &key, &nothing));
    m->compression.is_replacing = true;
    r->phase = REPACK_RECORDS;
    return err ? err : ERR_AGAIN;
}

/* Whether the block has the old format or a compressed record. Without a new
 * dictionary, others gain nothing from a rewrite. */
static bool mvcc_repack_wants(const struct mvcc_block *b)
{
    for (uint32_t i = 0; !b->is_single && i < b->count; i++) {
        struct slice record = mvcc_block_record(b, i);
        if (record.size < MVCC_RECORD_HEAD_SIZE ||
            record.data[MVCC_FLAGS_AT] & MVCC_FLAG_COMPRESSED) {
            return true;
        }
    }
    return b->is_single;
}

static bool mvcc_repack_needs_dictionary(const struct mvcc_repack *r)
{
    return r->growth_bytes > r->growth_bytes_max &&
           r->fresh.newest - r->fresh.oldest < MVCC_DICTIONARIES_MAX;
}

/* The limit doubles after each useless training, which bounds their cost. */
static int mvcc_repack_train(struct mvcc_repack *r, MDB_txn *txn)
{
    bool is_better = false;
    int err = mvcc_train_ahead(txn, &r->m->tables, &r->m->compression, r->next,
                               r->fresh.newest, &is_better);
    r->fresh.newest += is_better;
    r->has_dictionary |= is_better;
    r->growth_bytes = 0;
    r->growth_bytes_max = is_better ? GROWTH_BYTES : 2 * r->growth_bytes_max;
    return err ? err : ERR_AGAIN;
}

struct repack_step {
    struct mvcc_records records;
    struct mvcc_block_writer writer;
    struct mvcc_compressor compressor;
    struct buf expanded;
    uint64_t plain_bytes;
};

static int mvcc_repack_block(struct mvcc_repack *r, struct repack_step *s,
                             struct mvcc_rev rev)
{
    struct mvcc_block_writer *w = &s->writer;
    int err = mvcc_block_writer_take(w, rev);
    while (err == 0 && w->next < w->taken.count) {
        struct mvcc_stored old;
        err = mvcc_stored_decode(mvcc_block_rev(&w->taken, w->next),
                                 mvcc_block_record(&w->taken, w->next), &old);
        if (err) {
            break;
        }
        struct mvcc_stored fresh = {.rev = old.rev, .tombstone = old.tombstone};
        err = mvcc_expand(w->txn, w->tables, &old, &s->expanded, &fresh.kv);
        if (err == 0) {
            s->plain_bytes += fresh.kv.encoded.size;
            mvcc_compress(&s->compressor, &fresh);
            int64_t growth =
                (int64_t)fresh.kv.value.size - (int64_t)old.kv.value.size;
            r->growth_bytes = MAX(r->growth_bytes + growth, 0);
            mvcc_block_writer_drop_next(w);
            err = mvcc_block_writer_add(w, &fresh);
        }
    }
    return err;
}

static int mvcc_repack_some_records(struct mvcc_repack *r,
                                    struct repack_step *s)
{
    for (int rows = 0; mvcc_rev_cmp(r->next, r->last) <= 0; rows++) {
        if (rows == STEP_ROWS_MAX || s->plain_bytes >= STEP_PLAIN_BYTES ||
            mvcc_repack_needs_dictionary(r) ||
            mvcc_flush_is_full(s->writer.pages.bytes)) {
            return ERR_AGAIN;
        }
        int err = mvcc_records_seek(&s->records, r->next);
        if (err) {
            return err == ERR_NOT_FOUND ? 0 : err;
        }
        struct mvcc_rev last = s->records.block.last;
        if (r->has_dictionary || mvcc_repack_wants(&s->records.block)) {
            err = mvcc_repack_block(r, s, last);
        } else {
            s->plain_bytes += MIN(s->records.block.value.size, MVCC_PAGE_SIZE);
        }
        if (err) {
            return err;
        }
        r->next = (struct mvcc_rev){last.main, last.sub + 1};
    }
    return 0;
}

static int mvcc_repack_records(struct mvcc_repack *r, MDB_txn *txn)
{
    struct mvcc *m = r->m;
    if (mvcc_repack_needs_dictionary(r)) {
        return mvcc_repack_train(r, txn);
    }
    struct repack_step s = {
        .compressor = {txn, m->tables.state, &m->compression.rule}};
    int err = mvcc_block_writer_begin(&s.writer, txn, &m->tables, false);
    err = err ? err : mvcc_records_open(txn, m->tables.rev, &s.records);
    s.records.reads_ahead = true;
    err = err ? err : mvcc_repack_some_records(r, &s);
    mvcc_records_close(&s.records);
    err = mvcc_block_writer_end(&s.writer, err);
    mvcc_compressor_release(&s.compressor);
    buf_release(&s.expanded);
    if (err == 0) {
        err = mvcc_dictionaries_prune(txn, m->tables.state, r->fresh.oldest);
        r->phase = REPACK_INDEX;
    }
    return err ? err : ERR_AGAIN;
}

static int mvcc_repack_index(struct mvcc_repack *r, MDB_txn *txn)
{
    struct mvcc_index_writer w;
    int err = mvcc_index_writer_begin(&w, txn, &r->m->tables);
    for (int rows = 0; err == 0; rows++) {
        err = rows == STEP_ROWS_MAX || mvcc_flush_is_full(w.out.pages.bytes)
                  ? ERR_AGAIN
                  : mvcc_index_writer_repack(&w, &r->position);
    }
    err = mvcc_index_writer_end(&w, err == ERR_NOT_FOUND ? 0 : err);
    return err ? err : kvdb_finish_conversion(r->m->db, txn);
}

/* A full disk or a damaged row fails the request, and does not stop the member.
 */
static int mvcc_repack_run(struct kvdb_job *job, MDB_txn *txn)
{
    struct mvcc_repack *r = container_of(job, struct mvcc_repack, job);
    struct mvcc *m = r->m;
    if (r->phase == REPACK_COPIED) {
        MDB_val key = kvdb_val(slice_str(UNFINISHED_KEY));
        return kvdb_err(kvdb_row_del(txn, m->tables.state, &key, NULL));
    }
    r->err = atomic_load(&m->stopping)
                 ? ERR_CANCELED
                 : kvdb_check_room(m->db, r->phase == REPACK_BEGIN
                                              ? r->used_bytes
                                              : STEP_ROOM_BYTES);
    int err = r->err                       ? ERR_CANCELED
              : r->phase == REPACK_BEGIN   ? mvcc_repack_begin(r, txn)
              : r->phase == REPACK_RECORDS ? mvcc_repack_records(r, txn)
                                           : mvcc_repack_index(r, txn);
    m->compression.is_replacing = err == ERR_AGAIN;
    return err;
}

/* ---- the loop's part ---- */

static void mvcc_repack_finish(void *ctx, int err)
{
    struct mvcc_repack *r = ctx;
    struct mvcc *m = r->m;
    list_remove(&r->link);
    kvdb_rewrite_end(m->db);
    if (r->done) {
        r->done(r->ctx, err);
    }
    buf_release(&r->position);
    free(r);
    mvcc_repack_resume(m);
}

static void mvcc_repack_copied(void *ctx, int err)
{
    struct mvcc_repack *r = ctx;
    if (err) {
        mvcc_repack_finish(r, err);
    } else {
        r->phase = REPACK_COPIED;
        kvdb_submit(r->m->db, &r->job);
    }
}

static void mvcc_repack_done(struct kvdb_job *job, int err)
{
    struct mvcc_repack *r = container_of(job, struct mvcc_repack, job);
    if (err || r->phase == REPACK_COPIED) {
        mvcc_repack_finish(r, r->err ? r->err : err);
    } else {
        kvdb_defragment(r->m->db, mvcc_repack_copied, r);
    }
}

void mvcc_repack_resume(struct mvcc *m)
{
    if (list_empty(&m->repacks) || atomic_load(&m->stopping)) {
        return;
    }
    struct mvcc_repack *r =
        container_of(m->repacks.next, struct mvcc_repack, link);
    if (!r->is_running && (m->compacted_revision >= r->compact_revision ||
                           list_empty(&m->compactions))) {
        struct kvdb_stats stats;
        kvdb_get_stats(m->db, &stats);
        r->used_bytes = stats.used_bytes;
        r->is_running = true;
        kvdb_submit(m->db, &r->job);
    }
}

void mvcc_defragment(struct mvcc *m, void (*done)(void *ctx, int err),
                     void *ctx)
{
    struct mvcc_repack *r = mem_alloc(sizeof *r);
    *r = (struct mvcc_repack){.job = {.run = mvcc_repack_run,
                                      .done = mvcc_repack_done,
                                      .is_optional = true},
                              .m = m,
                              .done = done,
                              .ctx = ctx,
                              .compact_revision = m->compact_revision,
                              .position = BUF_INIT(KVDB_KEY_SIZE_MAX)};
    if (m->only_snapshots && kvdb_is_migrating(m->db)) {
        mvcc_seal_index(m); /* No start would do it after the conversion. */
    }
    list_append(&m->repacks, &r->link);
    kvdb_rewrite_begin(m->db);
    mvcc_repack_resume(m);
}

void mvcc_repack_open(struct mvcc *m)
{
    MDB_val key = kvdb_val(slice_str(UNFINISHED_KEY)), value;
    if (mdb_get(kvdb_reader(m->db), m->tables.state, &key, &value) == 0) {
        mvcc_defragment(m, NULL, NULL);
    }
}

void mvcc_repack_close(struct mvcc *m)
{
    list_each(it, safe, &m->repacks)
    {
        mvcc_repack_finish(container_of(it, struct mvcc_repack, link),
                           ERR_CANCELED);
    }
}
