/*
 * Counts the keys of a store that lacks their number, because an earlier
 * version has written it or because it was made from a snapshot.
 *
 * Until then m->keys only counts changes, and each flush stores its present
 * value. The job counts the keys of one committed state; the difference to the
 * value stored with that state is what m->keys lacks.
 */
#include <stdlib.h>

#include "base/err.h"
#include "base/mem.h"
#include "internal.h"

enum {
    STEP_KEYS_MAX = 4000,
};

struct count {
    struct kvdb_job job;
    struct mvcc *m;
    struct mvcc_tables tables;
    /* store thread */
    MDB_txn *txn;
    struct mvcc_index index;
    struct mvcc_state state; /* the committed state that is being counted */
    int64_t keys;
};

static int mvcc_count_begin(struct count *c, MDB_env *env)
{
    int err = kvdb_err(mdb_txn_begin(env, NULL, MDB_RDONLY, &c->txn));
    if (err == 0) {
        err = mvcc_state_read(c->txn, c->tables.state, &c->state);
    }
    if (err == 0) {
        err = mvcc_index_open(c->txn, c->tables.index, c->tables.long_key,
                              &c->index);
    }
    return err ? err : mvcc_index_seek(&c->index, (struct slice){NULL, 0});
}

static void mvcc_count_end(struct count *c)
{
    mvcc_index_close(&c->index);
    if (c->txn) {
        mdb_txn_abort(c->txn);
    }
    c->txn = NULL;
}

/* Reads at the state's revision, because an unfinished flush may have written
 * newer versions. */
static int count_some(struct count *c)
{
    int err = 0;
    for (int i = 0; err == 0 && i < STEP_KEYS_MAX; i++) {
        struct mvcc_version v;
        err = mvcc_index_at(&c->index, c->state.revision, &v);
        c->keys += err == 0 && !v.tombstone;
        if (err == 0 || err == ERR_NOT_FOUND) {
            err = mvcc_index_next(&c->index);
        }
    }
    return err ? err : ERR_AGAIN;
}

static int mvcc_count_run(struct kvdb_job *job, MDB_txn *txn)
{
    struct count *c = container_of(job, struct count, job);
    int err = 0;
    if (atomic_load(&c->m->stopping)) {
        err = ERR_CANCELED;
    } else if (c->txn == NULL) {
        err = mvcc_count_begin(c, mdb_txn_env(txn));
    }
    if (err == 0) {
        err = count_some(c);
    }
    if (err != ERR_AGAIN) {
        mvcc_count_end(c);
    }
    return err == ERR_NOT_FOUND ? 0 : err; /* the end of the index */
}

/* After an error the number stays unknown. The error is not logged here,
 * because reads of the damaged key report it. */
static void mvcc_count_done(struct kvdb_job *job, int err)
{
    struct count *c = container_of(job, struct count, job);
    /* The transaction is still open if the job was canceled between steps. */
    mvcc_count_end(c);
    if (err == 0) {
        c->m->keys += c->keys - c->state.keys;
        c->m->knows_keys = true;
    }
    free(c);
}

static void mvcc_count_submit(void *ctx, int err)
{
    struct mvcc *m = ctx;
    if (err != 0) {
        return;
    }
    struct count *c = mem_zalloc(sizeof *c);
    *c = (struct count){
        .job = {.run = mvcc_count_run,
                .done = mvcc_count_done,
                .is_read_only = true},
        .m = m,
        .tables = m->tables,
    };
    kvdb_submit(m->db, &c->job);
}

void mvcc_count_keys(struct mvcc *m)
{
    if (mvcc_index_lags(m)) { /* the job reads only LMDB's index */
        mvcc_flush(m, mvcc_count_submit, m);
    } else {
        mvcc_count_submit(m, 0);
    }
}
