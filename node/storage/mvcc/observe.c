/* Reports changes, with the sizes of the old and the new value, to the store's
 * observer. */
#include <sys/param.h>

#include "base/err.h"
#include "internal.h"

void mvcc_observe(struct mvcc *m, const struct mvcc_observer *observer)
{
    m->observer = observer ? *observer : (struct mvcc_observer){0};
}

/* Reads the size from LMDB, at the cost of a row however large the value is. So
 * the checksum is only verified for a small compressed record, in which damage
 * is likely to hit the size. False: the record is not the expected one. */
static bool mvcc_observe_peek(struct mvcc *m, struct slice key,
                              const struct mvcc_stat *stat, int64_t *ret_size)
{
    struct mvcc_rev rev = {stat->mod_revision, (uint64_t)stat->sub};
    struct mvcc_records r;
    struct mvcc_stored s;
    bool is_found = mvcc_records_open(mvcc_reader(m), m->tables.rev, &r) == 0 &&
                    mvcc_records_seek(&r, rev) == 0 &&
                    mvcc_rev_cmp(r.rev, rev) == 0 &&
                    mvcc_stored_peek(rev, mvcc_records_bytes(&r), &s) &&
                    s.kv.mod_revision == rev.main && slice_eq(s.kv.key, key) &&
                    (!s.is_compressed || s.kv.encoded.size > MVCC_PAGE_SIZE ||
                     mvcc_records_read(&r, &s) == 0);
    mvcc_records_close(&r);
    if (is_found) {
        *ret_size = (int64_t)mvcc_value_size_of(&s);
    }
    return is_found;
}

static int mvcc_observe_value_size(struct mvcc *m, struct slice key,
                                   const struct mvcc_stat *stat,
                                   int64_t *ret_size)
{
    if (stat->mod_revision < mvcc_first_in_delta(m) &&
        mvcc_observe_peek(m, key, stat, ret_size)) {
        return 0;
    }
    /* An ordinary read needs no `sub`, and reports any damage. */
    struct mvcc_kv kv;
    int err =
        mvcc_get_at(m, key, MAX(stat->mod_revision, m->compact_revision), &kv);
    if (err == 0) {
        *ret_size = (int64_t)kv.value.size;
    }
    return err;
}

int mvcc_value_size(struct mvcc *m, struct slice key, int64_t *ret_size)
{
    return mvcc_value_size_at(m, key, mvcc_read_revision(m), ret_size);
}

int mvcc_value_size_at(struct mvcc *m, struct slice key, int64_t revision,
                       int64_t *ret_size)
{
    struct mvcc_stat stat;
    uint64_t work =
        m->work + MVCC_ROW_WORK; /* the value's bytes are not read */
    int err = mvcc_change_at(m, key, revision, &stat);
    if (err == 0) {
        err = stat.version ? mvcc_observe_value_size(m, key, &stat, ret_size)
                           : ERR_KEY_NOT_FOUND;
    }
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
