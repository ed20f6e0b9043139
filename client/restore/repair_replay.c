/*
 * Applies the rest of the log to a damaged store before records are dropped
 * from it. The index still has their revisions, so most entries get their
 * original results. A forced recovery follows, which would commit all entries
 * anyway.
 */
#include <stdlib.h>

#include "apply/apply.h"
#include "base/array.h"
#include "base/err.h"
#include "internal.h"
#include "wal/wal.h"

struct replay {
    uint64_t base; /* the store's index */
    struct raft_entry *entries;
    size_t count, capacity;
};

static void replay_truncate(struct replay *r, uint64_t last)
{
    while (r->count && r->base + r->count > last) {
        bytes_unref(r->entries[--r->count].data);
    }
}

/* Collects the entries up to the first one that needs a server or starts
 * background work. */
static int replay_on_entry(void *ctx, uint64_t term, uint64_t index,
                           uint32_t type, struct slice data)
{
    struct replay *r = ctx;
    struct slice message;
    replay_truncate(r, index - 1);
    if (index != r->base + r->count + 1 || type != RAFT_ENTRY_NORMAL) {
        return 0;
    }
    uint32_t kind = apply_kind(data, &message);
    if (kind != ENTRY_COMPACTION && kind != ENTRY_DOWNGRADE_INFO_SET) {
        ARRAY_RESERVE(r->entries, r->capacity, r->count + 1, 64);
        r->entries[r->count++] = (struct raft_entry){
            .term = term, .index = index, .data = bytes_copy(data)};
    }
    return 0;
}

static int replay_on_snapshot(void *ctx, uint64_t index, uint64_t term,
                              struct slice mark)
{
    if (mark.size && mark.data[0] == WAL_MARK_INSTALL) {
        replay_truncate(ctx, 0);
    }
    return 0;
}

/* A member publishes its attributes and version again when it starts, and
 * tokens do not outlive it. */
static int replay_apply(const struct restore_store *s, struct apply *a,
                        struct lineage *l, const struct raft_entry *e)
{
    struct slice data = bytes_slice(e->data), message;
    bool is_empty = apply_kind(data, &message) == ENTRY_AUTHENTICATE;
    if (e->term != mvcc_applied_term(s->mvcc)) {
        struct epoch epoch = {.term = e->term,
                              .index = e->index,
                              .revision = mvcc_revision(s->mvcc)};
        is_empty |= epoch_entry_decode(data, &epoch);
        lineage_begin(l, &epoch);
        struct bytes *row = lineage_encode(l);
        kvdb_stage_put(s->db, KVDB_STATE, slice_str(LINEAGE_ROW),
                       bytes_slice(row));
        bytes_unref(row);
    }
    return apply_entry(a, e->index, e->term, is_empty ? slice_str("") : data,
                       NULL);
}

/* Leases get their deadlines when the member starts. */
static uint64_t replay_clock_ms(void *ctx)
{
    return 0;
}

/* Returns how many entries can be applied. They are stored only if that is all
 * of them, because a failed one may be partly applied. */
static size_t replay_try(const struct replay *r, const char *path)
{
    struct restore_store s;
    struct apply *a = NULL;
    struct lineage lineage;
    struct slice row = {0};
    size_t count = 0;
    if (restore_store_open(path, true, &s) != 0) {
        return 0;
    }
    struct lessor *lessor =
        lease_new(&(struct lessor_config){.db = s.db, .ttl_min_s = 2});
    const struct apply_config config = {.mvcc = &s.mvcc,
                                        .db = &s.db,
                                        .lessor = lessor,
                                        .hooks.clock_ms = replay_clock_ms};
    if (mvcc_check_index(s.mvcc) == 0 && mvcc_recover(s.mvcc) == 0 &&
        lease_load(lessor, s.db) == 0 &&
        mvcc_each_leased(s.mvcc, lease_attach_row, lessor) == 0 &&
        apply_new(&config, &a) == 0) {
        kvdb_get(s.db, KVDB_STATE, slice_str(LINEAGE_ROW), &row);
        lineage_decode(row, &lineage);
        lineage_end_at(&lineage, r->base, mvcc_applied_term(s.mvcc),
                       mvcc_revision(s.mvcc));
        while (count < r->count &&
               replay_apply(&s, a, &lineage, &r->entries[count]) == 0) {
            count++;
        }
    }
    if (count == r->count) {
        mvcc_flush(s.mvcc, NULL, NULL);
    }
    restore_store_close(&s);
    apply_free(a);
    lease_free(lessor);
    return count;
}

bool restore_replay(const char *copy, const char *store, uint64_t store_index)
{
    struct replay r = {.base = store_index};
    const struct wal_replay callbacks = {
        .entry = replay_on_entry, .snapshot = replay_on_snapshot, .ctx = &r};
    char *log = mem_printf("%s/member/wal", copy);
    struct wal_identity who;
    struct wal_stats stats;
    bool has_applied = false;
    int err = restore_read_log(log, &callbacks, &who, &stats);
    while (err == 0 && r.count && !has_applied) {
        size_t count = replay_try(&r, store);
        has_applied = count == r.count;
        replay_truncate(&r, r.base + count);
    }
    replay_truncate(&r, 0);
    free(r.entries);
    free(log);
    return has_applied;
}
