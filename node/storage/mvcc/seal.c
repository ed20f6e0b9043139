/*
 * Migrates the index from format 1 to format 2, in which rows have a checksum
 * (`check` in record.h). The store thread does that in the background, in small
 * steps. After a restart the job starts over and skips migrated rows.
 */
#include <stdlib.h>

#include "base/err.h"
#include "base/mem.h"
#include "internal.h"

enum {
    STEP_ROWS_MAX = 20000,  /* rows that are read */
    STEP_SEALED_MAX = 4000, /* rows that are changed */
};

struct seal {
    struct kvdb_job job;
    struct mvcc *m;
    MDB_dbi index;
    /* store thread */
    uint8_t next[KVDB_KEY_SIZE_MAX]; /* first key of the next step */
    size_t next_size;                /* 0: begin with the first key */
};

/* *ret_sealed: the row had no checksum and has got one. */
static int seal_row(MDB_cursor *cursor, MDB_val key, MDB_val data,
                    bool *ret_sealed)
{
    struct mvcc_version decoded;
    uint8_t version[MVCC_VERSION_SIZE];
    int err = mvcc_version_decode(kvdb_slice(key), kvdb_slice(data), &decoded);
    if (err != 0) {
        return err;
    }
    memcpy(version, data.mv_data, sizeof version);
    *ret_sealed = mvcc_version_seal(kvdb_slice(key), version);
    MDB_val sealed = {sizeof version, version};
    return *ret_sealed ? kvdb_err(kvdb_cursor_replace(cursor, &key, &sealed))
                       : 0;
}

/* A step ends between two keys, never between two versions of a key, so the
 * next one can continue by key. */
static int seal_some(struct seal *s, MDB_cursor *cursor)
{
    MDB_val key = {s->next_size, s->next};
    MDB_val data;
    int sealed_count = 0;
    int rc = mdb_cursor_get(cursor, &key, &data,
                            s->next_size ? MDB_SET_RANGE : MDB_FIRST);
    for (int rows = 0; rc == 0; rows++) {
        if (!slice_eq(slice_of(s->next, s->next_size), kvdb_slice(key))) {
            memcpy(s->next, key.mv_data, key.mv_size);
            s->next_size = key.mv_size;
            if (rows >= STEP_ROWS_MAX || sealed_count >= STEP_SEALED_MAX) {
                return ERR_AGAIN;
            }
        }
        bool sealed =
            false; /* a conversion may have made packs in the meantime */
        int err = mvcc_is_pack(data) ? 0 : seal_row(cursor, key, data, &sealed);
        if (err != 0) {
            return err;
        }
        sealed_count += sealed;
        rc = mdb_cursor_get(cursor, &key, &data, MDB_NEXT);
    }
    return rc == MDB_NOTFOUND ? 0 : kvdb_err(rc);
}

static int mvcc_seal_run(struct kvdb_job *job, MDB_txn *txn)
{
    struct seal *s = container_of(job, struct seal, job);
    MDB_cursor *cursor;
    if (atomic_load(&s->m->stopping)) {
        return ERR_CANCELED;
    }
    int err = kvdb_err(mdb_cursor_open(txn, s->index, &cursor));
    if (err == 0) {
        err = seal_some(s, cursor);
        mdb_cursor_close(cursor);
    }
    return err ? err : kvdb_finish_migration(s->m->db, txn);
}

static void mvcc_seal_done(struct kvdb_job *job, int err)
{
    free(container_of(job, struct seal, job));
}

void mvcc_seal_index(struct mvcc *m)
{
    struct seal *s = mem_zalloc(sizeof *s);
    s->job = (struct kvdb_job){.run = mvcc_seal_run, .done = mvcc_seal_done};
    s->m = m;
    s->index = m->tables.index;
    kvdb_submit(m->db, &s->job);
}
