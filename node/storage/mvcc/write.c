/* Puts, deletions and the transaction around them. The apply module calls these
 * functions for each entry. */
#include <assert.h>
#include <stdlib.h>

#include "base/buf.h"
#include "base/mem.h"
#include "internal.h"

enum {
    DELETE_BATCH = 256, /* keys that are looked up before they are deleted */
};

void mvcc_ops_begin(struct mvcc *m)
{
    m->op_count = 0;
}

void mvcc_ops_end(struct mvcc *m)
{
    m->stats.txn_total += m->op_count > 1;
    m->op_count = 0;
}

void mvcc_note_range(struct mvcc *m)
{
    m->op_count++;
    m->stats.range_total++;
}

void mvcc_begin(struct mvcc *m)
{
    assert(!m->in_txn);
    mvcc_ops_begin(m);
    m->in_txn = true;
    m->txn_changes = 0;
    m->unreadable_revision = 0;
    m->txn_first = m->active->rec_count;
    m->last_count = 0;
}

int64_t mvcc_txn_revision(const struct mvcc *m)
{
    return mvcc_read_revision(m);
}

bool mvcc_txn_changed(const struct mvcc *m)
{
    return m->in_txn && m->txn_changes > 0;
}

/* Sets the record's revision and appends it to the delta, which takes over its
 * reference. */
static void mvcc_write_append(struct mvcc *m, struct mvcc_rec *rec,
                              struct slice key, const struct mvcc_stat *prev)
{
    assert(m->in_txn && m->view_txn == NULL);
    rec->main = m->revision + 1;
    rec->sub = m->txn_changes++;
    rec->key_size = (uint32_t)key.size;
    rec->prev_leased = prev && prev->lease != 0;
    m->work += MVCC_ROW_WORK + rec->record->size;
    /* mvcc_delta_lower() and the flush rely on the order of revisions. */
    assert(m->active->rec_count == 0 || m->active->revision <= rec->main);
    mvcc_delta_append(m->active, rec);
}

int mvcc_put(struct mvcc *m, struct slice key, struct slice value,
             int64_t lease, const struct mvcc_stat *prev)
{
    assert(m->in_txn && key.size > 0);
    if (m->observer.find) {
        int err = mvcc_observe_change(m, key, prev, (int64_t)value.size);
        if (err != 0) {
            return err;
        }
    }
    struct mvcc_kv kv = {
        .key = key,
        .value = value,
        .create_revision = prev ? prev->create_revision : m->revision + 1,
        .mod_revision = m->revision + 1,
        .version = prev ? prev->version + 1 : 1,
        .lease = lease,
    };
    mvcc_write_append(m,
                      &(struct mvcc_rec){
                          .record = mvcc_record_new(&kv),
                          .create_revision = kv.create_revision,
                          .version = kv.version,
                          .lease = lease,
                      },
                      key, prev);
    m->keys += prev == NULL;
    m->op_count++;
    m->stats.put_total++;
    m->stats.put_bytes += key.size + value.size;
    return 0;
}

static void delete_one(struct mvcc *m, struct slice key,
                       const struct mvcc_stat *stat)
{
    mvcc_write_append(
        m,
        &(struct mvcc_rec){
            .record = mvcc_record_new_tombstone(key, m->revision + 1),
            .tombstone = 1,
        },
        key, stat);
    m->keys--;
}

struct deletion {
    struct mvcc *m;
    struct mvcc_range range;
    bool values;
    void (*deleted)(void *ctx, const struct mvcc_kv *kv);
    void *ctx;
    int64_t count;
};

struct batch {
    struct deletion *deletion;
    size_t count;
    struct {
        struct slice key; /* in `keys` if it may come from a pack */
        struct mvcc_stat stat;
    } found[DELETE_BATCH];
    size_t keys_size;
    uint8_t keys[];
};

static bool mvcc_write_add_to_batch(void *ctx, const struct mvcc_found *found)
{
    struct batch *b = ctx;
    struct slice key = found->kv.key;
    assert(b->count < DELETE_BATCH);
    if (b->deletion->range.end.size && key.size <= MVCC_PACKED_KEY_SIZE_MAX) {
        key.data = memcpy(b->keys + b->keys_size, key.data, key.size);
        b->keys_size += key.size;
    }
    b->found[b->count].key = key;
    b->found[b->count++].stat = found->stat;
    if (b->deletion->deleted) {
        b->deletion->deleted(b->deletion->ctx, &found->kv);
    }
    return true;
}

static int delete_batch(struct deletion *d, struct batch *b)
{
    b->count = b->keys_size = 0;
    int err =
        mvcc_scan(d->m, &d->range, d->values, mvcc_write_add_to_batch, b, NULL);
    for (size_t i = 0; err == 0 && d->m->observer.find && i < b->count; i++) {
        err = mvcc_observe_change(d->m, b->found[i].key, &b->found[i].stat,
                                  MVCC_NO_VALUE);
    }
    if (err != 0) {
        return err;
    }
    for (size_t i = 0; i < b->count; i++) {
        delete_one(d->m, b->found[i].key, &b->found[i].stat);
    }
    d->count += (int64_t)b->count;
    return 0;
}

static int delete_many(struct deletion *d)
{
    size_t keys_size =
        d->range.end.size ? DELETE_BATCH * MVCC_PACKED_KEY_SIZE_MAX : 0;
    struct batch *b = mem_alloc(sizeof *b + keys_size);
    b->deletion = d;
    struct buf from = BUF_INIT(SIZE_MAX);
    d->range.limit = DELETE_BATCH;
    int err = delete_batch(d, b);
    while (err == 0 && b->count == DELETE_BATCH) {
        /* the smallest key after `last` is `last` with a zero byte appended */
        struct slice last = b->found[b->count - 1].key;
        buf_reset(&from, SIZE_MAX);
        err = buf_append_slice(&from, last);
        if (err == 0) {
            err = buf_append_byte(&from, 0);
        }
        if (err == 0) {
            d->range.key = buf_slice(&from);
            err = delete_batch(d, b);
        }
    }
    buf_release(&from);
    free(b);
    return err;
}

int mvcc_delete_range(struct mvcc *m, struct slice key, struct slice end,
                      bool values,
                      void (*deleted)(void *ctx, const struct mvcc_kv *kv),
                      void *ctx, int64_t *ret_count)
{
    assert(m->in_txn);
    struct deletion d = {
        .m = m,
        .range = {.key = key, .end = end},
        .values = values,
        .deleted = deleted,
        .ctx = ctx,
    };
    m->op_count += 1 + values;
    m->stats.delete_total++;
    m->stats.range_total += values;
    int err = delete_many(&d);
    if (err == 0 && ret_count) {
        *ret_count = d.count;
    }
    return err;
}

void mvcc_end(struct mvcc *m, uint64_t raft_index, uint64_t raft_term)
{
    assert(m->in_txn);
    m->in_txn = false;
    if (m->txn_buckets.first) {
        mvcc_buckets_release(&m->txn_buckets);
    }
    mvcc_ops_end(m);
    if (m->txn_changes) {
        m->revision++;
    }
    m->last_delta = m->active;
    m->last_first = m->txn_first;
    m->last_count = m->txn_changes;
    m->applied_index = raft_index;
    m->applied_term = raft_term;
    m->active->index = raft_index;
    m->active->term = raft_term;
    mvcc_flush_if_due(m);
}

bool mvcc_get_event(const struct mvcc *m, uint32_t sub,
                    struct mvcc_event *ret_event)
{
    if (sub >= m->last_count) {
        return false;
    }
    struct mvcc_rec *rec = mvcc_delta_rec(m->last_delta, m->last_first + sub);
    *ret_event = (struct mvcc_event){
        .tombstone = rec->tombstone,
        .key = mvcc_rec_key(rec),
        .mod_revision = rec->main,
        .sub = rec->sub,
        .create_revision = rec->create_revision,
        .record = rec->record,
    };
    return true;
}

uint64_t mvcc_applied_index(const struct mvcc *m)
{
    return m->applied_index;
}

uint64_t mvcc_applied_term(const struct mvcc *m)
{
    return m->applied_term;
}

uint64_t mvcc_delta_plain_bytes(const struct mvcc *m)
{
    return m->active->plain_bytes + (m->frozen ? m->frozen->plain_bytes : 0);
}

uint64_t mvcc_delta_bytes(const struct mvcc *m)
{
    return m->active->bytes + (m->frozen ? m->frozen->bytes : 0);
}

uint64_t mvcc_flushing_bytes(const struct mvcc *m)
{
    uint64_t bytes = mvcc_delta_bytes(m);
    return m->discarded_bytes + (bytes > 2 * m->flush_bytes ? bytes : 0);
}
