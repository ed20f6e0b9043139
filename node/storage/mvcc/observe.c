/* Reports changes, with the sizes of the old and the new value, to the store's
 * observer. */
#include "base/err.h"
#include "internal.h"

void mvcc_observe(struct mvcc *m, const struct mvcc_observer *observer)
{
    m->observer = observer ? *observer : (struct mvcc_observer){0};
}

/* The record's checksum is not verified, so that the deletion of a large range
 * does not read all pages of its values. */
static int mvcc_observe_value_size(struct mvcc *m, struct slice key,
                                   const struct mvcc_stat *stat,
                                   int64_t *ret_size)
{
    struct mvcc_kv kv;
    int err;
    if (stat->mod_revision >= mvcc_first_in_delta(m)) {
        err = mvcc_get_at(m, key, mvcc_read_revision(m), &kv);
    } else {
        uint8_t rev[MVCC_REV_SIZE];
        mvcc_rev_encode(stat->mod_revision, (uint64_t)stat->sub, rev);
        MDB_val k = {sizeof rev, rev}, row;
        bool is_plausible =
            mdb_get(mvcc_reader(m), m->tables.rev, &k, &row) == 0 &&
            row.mv_size >= MVCC_ROW_HEADER_SIZE &&
            mvcc_record_decode(
                slice_from(kvdb_slice(row), MVCC_ROW_HEADER_SIZE), &kv) == 0 &&
            kv.mod_revision == stat->mod_revision && slice_eq(kv.key, key);
        /* An ordinary read needs no `sub`, and reports any damage. */
        err =
            is_plausible ? 0 : mvcc_get_at(m, key, mvcc_read_revision(m), &kv);
    }
    if (err == 0) {
        *ret_size = (int64_t)kv.value.size;
    }
    return err;
}

int mvcc_value_size(struct mvcc *m, struct slice key, int64_t *ret_size)
{
    struct mvcc_stat stat;
    uint64_t work =
        m->work + MVCC_ROW_WORK; /* the value's bytes are not read */
    int err = mvcc_stat(m, key, &stat);
    err = err ? err : mvcc_observe_value_size(m, key, &stat, ret_size);
    m->work = work;
    return err;
}

int mvcc_observe_change(struct mvcc *m, struct slice key,
                        const struct mvcc_stat *prev, int64_t new_size)
{
    int64_t old_size = MVCC_NO_VALUE;
    void *found = m->observer.find(m->observer.ctx, key);
    int err =
        found && prev ? mvcc_observe_value_size(m, key, prev, &old_size) : 0;
    if (found && err == 0) {
        m->observer.change(m->observer.ctx, found, key, old_size, new_size);
    }
    return err;
}
