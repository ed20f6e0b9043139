/* Read transactions that the loop begins for other threads. Each thread has
 * one, which its readers share by a reference count. */
#include <stdlib.h>

#include "base/mem.h"
#include "internal.h"

/* For all stores of the process, because a transaction can outlive its kvdb. */
static atomic_uint open_count;

struct kvdb_read_txn *kvdb_read_txn_ref(struct kvdb *db, uint32_t thread)
{
    if (thread >= KVDB_THREADS_MAX) {
        return NULL;
    }
    struct kvdb_read_txn *l = db->read_txns[thread];
    if (l == NULL) {
        MDB_txn *txn;
        bool is_io_thread = thread < KVDB_THREAD_SCRUB;
        if ((is_io_thread && open_count >= KVDB_READERS_MAX / 4 * 3) ||
            mdb_txn_begin(mdb_txn_env(db->reader), NULL, MDB_RDONLY, &txn)) {
            return NULL;
        }
        open_count++;
        l = mem_alloc(sizeof *l);
        l->txn = txn;
        l->cursor = NULL;
        memcpy(l->dbi, db->dbi, sizeof l->dbi);
        atomic_init(&l->refs, 1); /* db->read_txns holds this reference */
        db->read_txns[thread] = l;
    }
    atomic_fetch_add_explicit(&l->refs, 1, memory_order_relaxed);
    return l;
}

void kvdb_read_txn_unref(struct kvdb_read_txn *l)
{
    if (l &&
        atomic_fetch_sub_explicit(&l->refs, 1, memory_order_acq_rel) == 1) {
        if (l->cursor) {
            mdb_cursor_close(l->cursor);
        }
        mdb_txn_abort(l->txn);
        open_count--;
        free(l);
        kvdb_sweep();
    }
}

void kvdb_read_txns_renew(struct kvdb *db)
{
    for (uint32_t i = 0; i < KVDB_THREADS_MAX; i++) {
        kvdb_read_txn_unref(db->read_txns[i]);
        db->read_txns[i] = NULL;
    }
}
