/*
 * The store thread's side of compaction: finds and deletes old records in
 * bounded steps, see compact.h.
 */
#include <stdlib.h>

#include "base/array.h"
#include "base/err.h"
#include "base/machine.h"
#include "base/mem.h"
#include "compact.h"

/* Deletions in one page cost one copy of the page if they are in the same
 * batch. So a batch is large, which helps if keys have many versions. */
size_t mvcc_compact_batch_max = 65536;

enum {
    BATCH_KEY_BYTES = 4 << 20,
    STEP_ROWS_MAX = 16384, /* rows that are read */
    STEP_ROW_BYTES = 32 << 20,
    KEY_AHEAD_MAX = 4096,
    /* A page counts twice, since its address changes when it is copied. */
    STEP_PAGES_MAX = 4096,
    STEP_DELETIONS_MAX = 10000,
};

struct step {
    struct mvcc_compact_walk *w;
    MDB_txn *txn;
    MDB_cursor *rev;
    MDB_cursor *index;
    const uint8_t *last_place;
    int pages; /* changed pages */
    int deletions;
};

void mvcc_compact_walk_init(struct mvcc_compact_walk *w,
                            const struct mvcc_tables *tables, int64_t from,
                            int64_t revision)
{
    *w = (struct mvcc_compact_walk){
        .tables = tables,
        .revision = revision,
        .next = {from < 0 ? 0 : from, 0},
    };
    arena_init(&w->keys);
}

void mvcc_compact_walk_release(struct mvcc_compact_walk *w)
{
    if (w->tables) {
        arena_release(&w->keys);
    }
    free(w->entries);
    free(w->obsolete);
    *w = (struct mvcc_compact_walk){0};
}

static int compare_revs(struct mvcc_compact_rev a, struct mvcc_compact_rev b)
{
    if (a.main != b.main) {
        return a.main < b.main ? -1 : 1;
    }
    return a.sub < b.sub ? -1 : a.sub > b.sub;
}

static int mvcc_compact_walk_compare_entries(const void *a, const void *b)
{
    const struct mvcc_compact_entry *x = a;
    const struct mvcc_compact_entry *y = b;
    int c = slice_cmp(x->key, y->key);
    return c ? c : compare_revs(x->rev, y->rev);
}

static int compare_obsolete(const void *a, const void *b)
{
    return compare_revs(*(const struct mvcc_compact_rev *)a,
                        *(const struct mvcc_compact_rev *)b);
}

static void add_obsolete(struct mvcc_compact_walk *w, int64_t main,
                         uint64_t sub)
{
    ARRAY_RESERVE(w->obsolete, w->obsolete_capacity, w->obsolete_count + 1,
                  1024);
    w->obsolete[w->obsolete_count++] = (struct mvcc_compact_rev){main, sub};
}

/* Adds a record to the batch. ERR_NOT_FOUND: it is newer than the compaction's
 * revision. */
static int mvcc_compact_walk_read_record(struct mvcc_compact_walk *w,
                                         MDB_val rev, MDB_val row)
{
    const uint8_t *p = rev.mv_data;
    struct mvcc_compact_rev at = {(int64_t)get_be64(p), get_be64(p + 8)};
    if (at.main > w->revision) {
        return ERR_NOT_FOUND;
    }
    bool tombstone;
    struct mvcc_kv kv;
    int err = mvcc_read_row(rev, row, &tombstone, &kv);
    if (err != 0) {
        return err;
    }
    w->next = (struct mvcc_compact_rev){at.main, at.sub + 1};
    if (kv.key.size) {
        w->entries[w->entry_count++] =
            (struct mvcc_compact_entry){arena_slice(&w->keys, kv.key), at};
    }
    return 0;
}

static void begin_batch(struct mvcc_compact_walk *w)
{
    if (w->entries == NULL) {
        w->entries = mem_alloc(mvcc_compact_batch_max * sizeof w->entries[0]);
    }
    arena_reset(&w->keys);
    w->entry_count = w->entry_pos = 0;
    w->obsolete_count = w->obsolete_pos = 0;
    w->obsolete_sorted = false;
    w->is_reading = true;
}

static bool batch_is_full(const struct mvcc_compact_walk *w)
{
    return w->entry_count == mvcc_compact_batch_max ||
           w->keys.used >= BATCH_KEY_BYTES;
}

/* Reads records into the batch, and sorts it when it is complete. ERR_AGAIN:
 * the step ends before that. */
static int read_batch(struct step *s)
{
    struct mvcc_compact_walk *w = s->w;
    uint8_t at[MVCC_REV_SIZE];
    mvcc_rev_encode(w->next.main, w->next.sub, at);
    MDB_val k = {sizeof at, at};
    MDB_val v;
    int err = 0;
    size_t bytes = 0;
    int rc = mdb_cursor_get(s->rev, &k, &v, MDB_SET_RANGE);
    for (int rows = 0; rc == 0 && !batch_is_full(w); rows++) {
        if (rows == STEP_ROWS_MAX || bytes >= STEP_ROW_BYTES) {
            return ERR_AGAIN;
        }
        bytes += v.mv_size;
        kvdb_read_ahead(&w->ahead, v.mv_data);
        err = mvcc_compact_walk_read_record(w, k, v);
        if (err != 0) {
            break;
        }
        rc = mdb_cursor_get(s->rev, &k, &v, MDB_NEXT);
    }
    w->read_all = rc == MDB_NOTFOUND || err == ERR_NOT_FOUND;
    if (err == 0 && rc != MDB_NOTFOUND) {
        err = kvdb_err(rc);
    }
    if (err && err != ERR_NOT_FOUND) {
        return err;
    }
    qsort(w->entries, w->entry_count, sizeof w->entries[0],
          mvcc_compact_walk_compare_entries);
    w->is_reading = false;
    return 0;
}

static void mvcc_compact_walk_note_page(struct step *s, const void *place)
{
    const uint8_t *p = place;
    if (s->last_place == NULL || p < s->last_place ||
        p >= s->last_place + machine_page_bytes()) {
        s->pages++;
        s->last_place = p;
    }
    s->deletions++;
}

static bool mvcc_compact_walk_step_is_full(const struct step *s)
{
    return s->pages >= STEP_PAGES_MAX || s->deletions >= STEP_DELETIONS_MAX;
}

/* Matches the records of one key in the batch with its versions in the index. A
 * record without a version is a leftover of an interrupted compaction. */
struct match {
    const struct mvcc_compact_entry *next;
    const struct mvcc_compact_entry *end;
};

static void match_up_to(struct mvcc_compact_walk *w, struct match *t,
                        struct mvcc_compact_rev rev)
{
    while (t->next < t->end) {
        int c = compare_revs(t->next->rev, rev);
        if (c > 0) {
            return;
        }
        if (c < 0) {
            add_obsolete(w, t->next->rev.main, t->next->rev.sub);
        }
        t->next++;
    }
}

/* A key's versions that belong to a later batch are deleted with this one,
 * because the key's pages are then copied only once. True: this version is left
 * to the later batch, so that the step and the list `obsolete` stay bounded. */
static bool is_for_later_batch(const struct mvcc_compact_walk *w,
                               struct mvcc_compact_rev at, int ahead)
{
    return at.main > w->revision || ahead >= KEY_AHEAD_MAX ||
           w->obsolete_count >= 4 * mvcc_compact_batch_max;
}

/* Deletes a key's versions from the oldest on, up to `kept`, exclusive. NULL:
 * all are deleted. */
static int delete_versions(struct step *s, const struct mvcc_row_key *row,
                           struct match *t, const struct mvcc_compact_rev *kept)
{
    struct mvcc_compact_rev last = t->end[-1].rev; /* the batch's last one */
    for (int ahead = 0;;) {
        MDB_val k = row->val;
        MDB_val d;
        struct mvcc_version v;
        int rc = mdb_cursor_get(s->index, &k, &d, MDB_SET_KEY);
        if (rc == MDB_NOTFOUND) {
            return mvcc_longkey_drop(s->txn, s->w->tables->long_key, row);
        }
        int err =
            rc ? kvdb_err(rc)
               : mvcc_version_decode(kvdb_slice(row->val), kvdb_slice(d), &v);
        if (err != 0) {
            return err;
        }
        struct mvcc_compact_rev at = {v.main, v.sub};
        if (compare_revs(at, last) > 0 &&
            is_for_later_batch(s->w, at, ahead++)) {
            return 0;
        }
        match_up_to(s->w, t, at);
        if (kept && compare_revs(at, *kept) == 0) {
            return 0;
        }
        mvcc_compact_walk_note_page(s, k.mv_data);
        rc = kvdb_cursor_del(s->index);
        if (rc != 0) {
            return kvdb_err(rc);
        }
        add_obsolete(s->w, v.main, v.sub);
    }
}

static int mvcc_compact_walk_index_key(struct step *s, size_t first, size_t end)
{
    struct mvcc_compact_walk *w = s->w;
    struct match t = {w->entries + first, w->entries + end};
    struct mvcc_row_key row;
    struct mvcc_version kept;
    int err = mvcc_longkey_find(s->txn, w->tables->long_key, t.next->key, &row);
    if (err == 0) {
        err = mvcc_index_row(s->index, row.val, w->revision, &kept);
    }
    if (err == 0) {
        bool drop = kept.tombstone && kept.main < w->revision;
        struct mvcc_compact_rev rev = {kept.main, kept.sub};
        err = delete_versions(s, &row, &t, drop ? NULL : &rev);
    }
    if (err == 0 || err == ERR_NOT_FOUND) {
        for (; t.next < t.end; t.next++) {
            add_obsolete(w, t.next->rev.main, t.next->rev.sub);
        }
        err = 0;
    }
    return err;
}

static int index_batch(struct step *s)
{
    struct mvcc_compact_walk *w = s->w;
    while (w->entry_pos < w->entry_count) {
        if (mvcc_compact_walk_step_is_full(s)) {
            return ERR_AGAIN;
        }
        size_t end = w->entry_pos + 1;
        while (end < w->entry_count &&
               slice_eq(w->entries[end].key, w->entries[w->entry_pos].key)) {
            end++;
        }
        int err = mvcc_compact_walk_index_key(s, w->entry_pos, end);
        if (err != 0) {
            return err;
        }
        w->entry_pos = end;
    }
    return 0;
}

static int delete_record(struct step *s, struct mvcc_compact_rev rev)
{
    uint8_t bytes[MVCC_REV_SIZE];
    mvcc_rev_encode(rev.main, rev.sub, bytes);
    MDB_val k = {sizeof bytes, bytes};
    MDB_val v;
    int rc = mdb_cursor_get(s->rev, &k, &v, MDB_SET_KEY);
    if (rc == MDB_NOTFOUND) {
        return 0; /* `obsolete` may have a record twice */
    }
    if (rc == 0) {
        mvcc_compact_walk_note_page(s, k.mv_data);
        rc = kvdb_cursor_del(s->rev);
        s->w->deleted++;
    }
    return kvdb_err(rc);
}

static int delete_records(struct step *s)
{
    struct mvcc_compact_walk *w = s->w;
    if (!w->obsolete_sorted && w->obsolete_count) {
        qsort(w->obsolete, w->obsolete_count, sizeof w->obsolete[0],
              compare_obsolete);
        w->obsolete_sorted = true;
    }
    while (w->obsolete_pos < w->obsolete_count) {
        if (mvcc_compact_walk_step_is_full(s)) {
            return ERR_AGAIN;
        }
        int err = delete_record(s, w->obsolete[w->obsolete_pos]);
        if (err != 0) {
            return err;
        }
        w->obsolete_pos++;
    }
    return 0;
}

static int mvcc_compact_walk_run(struct step *s)
{
    struct mvcc_compact_walk *w = s->w;
    for (;;) {
        int err = w->is_reading ? read_batch(s) : 0;
        if (err == 0) {
            err = index_batch(s);
        }
        if (err == 0) {
            err = delete_records(s);
        }
        if (err != 0 || w->read_all) {
            return err;
        }
        begin_batch(w);
    }
}

int mvcc_compact_step(struct mvcc_compact_walk *w, MDB_txn *txn)
{
    struct step s = {.w = w, .txn = txn};
    int err = kvdb_err(mdb_cursor_open(txn, w->tables->rev, &s.rev));
    if (err == 0) {
        err = kvdb_err(mdb_cursor_open(txn, w->tables->index, &s.index));
    }
    if (err == 0) {
        err = mvcc_compact_walk_run(&s);
    }
    if (s.index) {
        mdb_cursor_close(s.index);
    }
    if (s.rev) {
        mdb_cursor_close(s.rev);
    }
    return err;
}
