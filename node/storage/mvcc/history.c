/* Reads past events for watchers that have to catch up: first from LMDB, then
 * from the deltas. */
#include "base/err.h"
#include "internal.h"

struct history {
    struct mvcc *m;
    bool (*visit)(void *ctx, const struct mvcc_event *event);
    void *ctx;
    struct buf expanded;
    bool ended;
    uint32_t first_sub; /* earlier events of the first revision are skipped */
};

/* Passes the record at the cursor to `visit` as an event with a copy of it. */
static int visit_row(struct history *h, const struct mvcc_records *r)
{
    struct mvcc_stored stored;
    struct mvcc_kv kv;
    if (r->reads_ahead) {
        kvdb_read_whole(kvdb_val(mvcc_records_bytes(r)));
    }
    int err = mvcc_records_read(r, &stored);
    err = err ? err
              : mvcc_expand(mvcc_reader(h->m), &h->m->tables, &stored,
                            &h->expanded, &kv);
    if (err != 0 || kv.key.size == 0) {
        return err;
    }
    bool tombstone = stored.tombstone;
    int64_t main = stored.rev.main;
    struct bytes *record = tombstone ? mvcc_record_new_tombstone(kv.key, main)
                                     : bytes_copy(kv.encoded);
    struct mvcc_event event = {
        .tombstone = tombstone,
        .key = mvcc_record_key(record->data, kv.key.size),
        .mod_revision = main,
        .sub = (uint32_t)stored.rev.sub,
        .create_revision = kv.create_revision,
        .record = record,
    };
    h->ended = !h->visit(h->ctx, &event);
    bytes_unref(record);
    return 0;
}

/* Visits the revisions from `from` to `until`, exclusive, in LMDB. Later ones
 * are read from the deltas, even if a flush has written some already. */
static int visit_rows(struct history *h, int64_t from, int64_t until)
{
    struct mvcc_records r;
    int err = mvcc_records_open(mvcc_reader(h->m), h->m->tables.rev, &r);
    r.reads_ahead = h->m->reads_ahead;
    err = err ? err
              : mvcc_records_seek(&r, (struct mvcc_rev){from, h->first_sub});
    while (err == 0 && !h->ended &&
           !mvcc_records_is_after(&r, until - 1, &err)) {
        err = visit_row(h, &r);
        err = err || h->ended ? err : mvcc_records_next(&r);
    }
    mvcc_records_close(&r);
    buf_release(&h->expanded);
    return err == ERR_NOT_FOUND ? 0 : err;
}

static void visit_delta(struct history *h, const struct mvcc_delta *d,
                        int64_t from)
{
    size_t i = mvcc_delta_lower(d, from);
    if (i < d->rec_count && mvcc_delta_rec(d, i)->main == from) {
        i += h->first_sub;
    }
    for (; !h->ended && i < d->rec_count; i++) {
        struct mvcc_rec *rec = mvcc_delta_rec(d, i);
        struct mvcc_event event = {
            .tombstone = rec->tombstone,
            .key = mvcc_rec_key(rec),
            .mod_revision = rec->main,
            .sub = rec->sub,
            .create_revision = rec->create_revision,
            .record = rec->record,
        };
        h->ended = !h->visit(h->ctx, &event);
    }
}

int64_t mvcc_first_in_delta(const struct mvcc *m)
{
    const struct mvcc_delta *oldest = m->frozen ? m->frozen : m->active;
    if (oldest->rec_count == 0) {
        oldest = m->active;
    }
    return oldest->rec_count ? mvcc_delta_rec(oldest, 0)->main
                             : m->revision + 1;
}

int mvcc_history(struct mvcc *m, int64_t from,
                 bool (*visit)(void *ctx, const struct mvcc_event *event),
                 void *ctx)
{
    return mvcc_history_resume(m, from, 0, visit, ctx);
}

int mvcc_history_resume(struct mvcc *m, int64_t from, uint32_t sub,
                        bool (*visit)(void *ctx,
                                      const struct mvcc_event *event),
                        void *ctx)
{
    if (from < m->compact_revision) {
        return ERR_COMPACTED;
    }
    struct history h = {.m = m, .visit = visit, .ctx = ctx, .first_sub = sub};
    int64_t until = mvcc_first_in_delta(m);
    int err = 0;
    if (from < until) {
        err = visit_rows(&h, from < 0 ? 0 : from, until);
    }
    if (err == 0 && m->frozen) {
        visit_delta(&h, m->frozen, from);
    }
    if (err == 0) {
        visit_delta(&h, m->active, from);
    }
    return err;
}
