/* The store's list of epochs. It is a row of the store, so it is flushed with
 * the entries that it describes. */
#include "base/crc32c.h"
#include "base/rng.h"
#include "history.h"
#include "limit/limit.h"
#include "server/member/node.h"

/* A restored store begins in this term, which never has a leader. */
enum { RESTORE_TERM = 1 };

const struct lineage *node_lineage(struct node *n)
{
    struct lineage *l = &n->store.lineage;
    l->history = n->state.history;
    if (n->store.mvcc) { /* NULL while a snapshot is being installed */
        l->index = mvcc_applied_index(n->store.mvcc);
        l->revision = mvcc_revision(n->store.mvcc);
    }
    return l;
}

bool node_is_as_restored(struct node *n)
{
    const struct lineage *l = node_lineage(n);
    return l->count == 1 && l->epochs[0].term == RESTORE_TERM &&
           l->epochs[0].id;
}

static int epochs_hash_key(void *ctx, struct slice key, struct slice value)
{
    uint32_t *crc = ctx;
    *crc = crc32c(*crc, key.data, key.size);
    return 0;
}

static int epochs_hash_row(void *ctx, struct slice key, struct slice value)
{
    epochs_hash_key(ctx, key, value);
    return epochs_hash_key(ctx, value, key);
}

static int epochs_hash_limit(void *ctx, struct slice key, struct slice value)
{
    return slice_starts(key, slice_str(LIMIT_ROWS))
               ? epochs_hash_row(ctx, key, value)
               : 0;
}

/* All members that were restored from one snapshot derive the same id. It
 * covers all that changes without a revision, and that the effect of an entry
 * depends on. */
static uint64_t epochs_restore_id(const struct node *n)
{
    uint32_t crc = 0;
    kvdb_each(n->store.db, KVDB_AUTH, epochs_hash_row, &crc);
    kvdb_each(n->store.db, KVDB_ALARM, epochs_hash_key, &crc);
    kvdb_each(n->store.db, KVDB_META, epochs_hash_limit, &crc);
    kvdb_each(n->store.db, KVDB_AUTH_USERS, epochs_hash_row, &crc);
    kvdb_each(n->store.db, KVDB_AUTH_ROLES, epochs_hash_row, &crc);
    kvdb_each(n->store.db, KVDB_LEASE, epochs_hash_key, &crc);
    struct rng mixer = {n->state.history.parent ^ crc};
    mixer.state = rng_next(&mixer) ^ (uint64_t)n->state.restored_revision;
    return rng_next(&mixer) | 1;
}

void node_lineage_load(struct node *n)
{
    struct lineage *l = &n->store.lineage;
    const struct mvcc *m = n->store.mvcc;
    struct slice row = {0};
    kvdb_get(n->store.db, KVDB_STATE, slice_str(LINEAGE_ROW), &row);
    lineage_decode(row, l);
    if (n->state.restored_revision && mvcc_applied_term(m) == RESTORE_TERM) {
        l->count = 0;
        lineage_begin(l,
                      &(struct epoch){epochs_restore_id(n), RESTORE_TERM, 1});
    }
    lineage_end_at(l, mvcc_applied_index(m), mvcc_applied_term(m),
                   mvcc_revision(m));
}

void node_lineage_stage(struct kvdb *db, struct slice encoded)
{
    kvdb_stage_put(db, KVDB_STATE, slice_str(LINEAGE_ROW), encoded);
}

bool node_lineage_apply(struct node *n, const struct raft_entry *e)
{
    if (e->term == mvcc_applied_term(n->store.mvcc)) {
        return false;
    }
    struct epoch epoch = {.term = e->term,
                          .index = e->index,
                          .revision = mvcc_revision(n->store.mvcc)};
    bool has_id = epoch_entry_decode(bytes_slice(e->data), &epoch);
    struct lineage *l = &n->store.lineage;
    lineage_begin(l, &epoch);
    struct bytes *row = lineage_encode(l);
    node_lineage_stage(n->store.db, bytes_slice(row));
    bytes_unref(row);
    return has_id;
}
