/* Invariants that hold between any two calls: revisions ascend from LMDB over
 * the frozen to the active delta. */
#include <assert.h>

#include "internal.h"

/* Asserts that the delta's revisions are above `after`, and returns its last
 * one, or `after` if it is empty. */
static int64_t check_delta(const struct mvcc_delta *d, int64_t after)
{
    if (d == NULL || d->rec_count == 0) {
        return after;
    }
    int64_t last = mvcc_delta_rec(d, d->rec_count - 1)->main;
    assert(after < mvcc_delta_rec(d, 0)->main);
    assert(mvcc_delta_rec(d, 0)->main <= last);
    return last;
}

void mvcc_check(const struct mvcc *m)
{
    assert(m->durable.index <= m->applied_index);
    assert(m->durable.term <= m->applied_term);
    assert(m->durable.revision <= m->revision);
    assert(m->pending == NULL || mvcc_index_lags(m));
    assert(m->compacted_revision <= m->compact_revision);
    assert(m->compact_revision <= m->revision);
    int64_t frozen = check_delta(m->frozen, m->durable.revision);
    int64_t last = check_delta(m->active, frozen);
    assert(last <= m->revision + m->in_txn);
}

static void mvcc_check_delta_records(const struct mvcc_delta *d)
{
    for (size_t i = 0; d && i < d->rec_count; i++) {
        const struct mvcc_rec *rec = mvcc_delta_rec(d, i);
        const struct mvcc_rec *before = i ? mvcc_delta_rec(d, i - 1) : NULL;
        bool is_first = before == NULL || before->main < rec->main;
        assert(is_first
                   ? rec->sub == 0
                   : before->main == rec->main && rec->sub == before->sub + 1);
        if (rec->prev) {
            assert(slice_eq(mvcc_rec_key(rec->prev), mvcc_rec_key(rec)));
            assert(rec->tombstone ? !rec->prev->tombstone
                                  : rec->version == rec->prev->version + 1);
        }
    }
}

void mvcc_check_records(const struct mvcc *m)
{
    mvcc_check_delta_records(m->frozen);
    mvcc_check_delta_records(m->active);
}
