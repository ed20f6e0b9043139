/*
 * The store thread's side of compaction: finds and deletes old records in
 * bounded steps, see compact.h.
 */
#include <stdlib.h>
#include <sys/param.h>

#include "base/array.h"
#include "base/err.h"
#include "base/mem.h"
#include "block_writer.h"
#include "compact.h"
#include "index.h"
#include "index_writer.h"

/* Deletions in one page cost one copy of the page if they are in the same
 * batch. So a batch is large, which helps if keys have many versions. */
size_t mvcc_compact_batch_max = 65536;

enum {
    BATCH_KEY_BYTES = 4 << 20,
    STEP_ROWS_MAX = 16384, /* rows that are read */
    STEP_ROW_BYTES = 32 << 20,
    KEY_AHEAD_MAX = 4096,
    /* The pages that a step replaces cannot be reused until two commits later,
     * and the file grows by as many. So a step is a small share of the store.
     */
    STEP_SHARE = 64,
    STEP_PAGES_MIN = 32,
    STEP_PAGES_MAX = 4096, /* a page can count twice, since its address changes
                              when it is copied */
    STEP_DELETIONS_MAX = 10000,
};

struct step {
    struct mvcc_compact_walk *w;
    MDB_txn *txn;
    struct mvcc_index_writer index; /* only within index_batch() */
    uint64_t bytes; /* size of the pages that finished writers have changed */
    uint64_t pages_max;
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

static int mvcc_compact_walk_compare_entries(const void *a, const void *b)
{
    const struct mvcc_compact_entry *x = a;
    const struct mvcc_compact_entry *y = b;
    int c = slice_cmp(x->key, y->key);
    return c ? c : mvcc_rev_cmp(x->rev, y->rev);
}

static int compare_obsolete(const void *a, const void *b)
{
    return mvcc_rev_cmp(*(const struct mvcc_rev *)a,
                        *(const struct mvcc_rev *)b);
}

static void add_obsolete(struct mvcc_compact_walk *w, int64_t main,
                         uint64_t sub)
{
    ARRAY_RESERVE(w->obsolete, w->obsolete_capacity, w->obsolete_count + 1,
                  1024);
    w->obsolete[w->obsolete_count++] = (struct mvcc_rev){main, sub};
}

/* Adds a record to the batch. ERR_NOT_FOUND: it is newer than the compaction's
 * revision. */
static int mvcc_compact_walk_read_record(struct mvcc_compact_walk *w,
                                         const struct mvcc_records *r)
{
    struct mvcc_stored s;
    int err = mvcc_records_read(r, &s);
    if (err != 0 || s.rev.main > w->revision) {
        return err ? err : ERR_NOT_FOUND;
    }
    w->next = (struct mvcc_rev){s.rev.main, s.rev.sub + 1};
    if (s.kv.key.size) {
        w->entries[w->entry_count++] = (struct mvcc_compact_entry){
            arena_slice(&w->keys, s.kv.key), s.rev, s.tombstone};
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

/* Moves past damage to the next intact record. The damaged ones stay until
 * their keys are written again. ERR_CORRUPT: the damage hides the next row. */
static int mvcc_compact_walk_skip_damage(struct mvcc_records *r)
{
    for (;;) {
        struct mvcc_stored s;
        size_t rows_before = r->row_count;
        if (r->block.count && mvcc_records_read(r, &s) == 0) {
            return 0;
        }
        int err = mvcc_records_next(r);
        if (err && (err != ERR_CORRUPT || r->row_count == rows_before)) {
            return err;
        }
    }
}

/* Reads records into the batch, and sorts it when it is complete. ERR_AGAIN:
 * the step ends before that. */
static int read_batch(struct step *s)
{
    struct mvcc_compact_walk *w = s->w;
    struct mvcc_records r;
    size_t bytes = 0;
    int err = mvcc_records_open(s->txn, w->tables->rev, &r);
    r.reads_ahead = true;
    err = err ? err : mvcc_records_seek(&r, w->next);
    for (int rows = 0;; rows++) {
        if (err == ERR_CORRUPT && r.row_count) {
            err = mvcc_compact_walk_skip_damage(&r);
        }
        if (err || batch_is_full(w)) {
            break;
        }
        if (rows == STEP_ROWS_MAX || bytes >= STEP_ROW_BYTES) {
            err = ERR_AGAIN;
            break;
        }
        err = mvcc_compact_walk_read_record(w, &r);
        bytes += err ? 0 : mvcc_records_bytes(&r).size;
        err = err ? err : mvcc_records_next(&r);
    }
    mvcc_records_close(&r);
    w->read_all = err == ERR_NOT_FOUND;
    if (err && err != ERR_NOT_FOUND) {
        return err;
    }
    qsort(w->entries, w->entry_count, sizeof w->entries[0],
          mvcc_compact_walk_compare_entries);
    w->is_reading = false;
    return 0;
}

/* `pages`: those of the writer that is at work. */
static bool mvcc_compact_walk_step_is_full(const struct step *s,
                                           const struct mvcc_pages *pages)
{
    return (s->bytes + pages->bytes) / MVCC_PAGE_SIZE >= s->pages_max ||
           s->deletions >= STEP_DELETIONS_MAX;
}

/* Matches the records of one key in the batch with its versions in the index. A
 * record without a version is a leftover of an interrupted compaction. */
struct match {
    const struct mvcc_compact_entry *next;
    const struct mvcc_compact_entry *end;
};

static void match_up_to(struct mvcc_compact_walk *w, struct match *t,
                        struct mvcc_rev rev)
{
    while (t->next < t->end) {
        int c = mvcc_rev_cmp(t->next->rev, rev);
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
                               struct mvcc_rev at, int ahead)
{
    return at.main > w->revision || ahead >= KEY_AHEAD_MAX ||
           w->obsolete_count >= 4 * mvcc_compact_batch_max;
}

/* Deletes a key's versions from the oldest on, up to `kept`, exclusive. NULL:
 * all are deleted. */
static int delete_versions(struct step *s, const struct mvcc_row_key *row,
                           struct match *t, const struct mvcc_rev *kept)
{
    struct mvcc_rev last = t->end[-1].rev; /* the batch's last one */
    for (int ahead = 0;;) {
        struct mvcc_version v;
        int err = mvcc_index_writer_oldest(&s->index, &v);
        if (err == ERR_NOT_FOUND) {
            return mvcc_longkey_drop(s->txn, s->w->tables->long_key, row);
        }
        if (err != 0) {
            return err;
        }
        struct mvcc_rev at = {v.main, v.sub};
        if (mvcc_rev_cmp(at, last) > 0 &&
            is_for_later_batch(s->w, at, ahead++)) {
            return 0;
        }
        match_up_to(s->w, t, at);
        if (kept && mvcc_rev_cmp(at, *kept) == 0) {
            return 0;
        }
        s->deletions++;
        err = mvcc_index_writer_remove(&s->index);
        if (err != 0) {
            return err;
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
    err = err ? err : mvcc_index_writer_select(&s->index, row.val);
    err = err ? err : mvcc_index_writer_at(&s->index, w->revision, &kept);
    if (err == 0) {
        bool drop = kept.tombstone && kept.main < w->revision;
        struct mvcc_rev rev = {kept.main, kept.sub};
        err = delete_versions(s, &row, &t, drop ? NULL : &rev);
    } else if (err == ERR_NOT_FOUND && !t.end[-1].tombstone &&
               !w->has_checked_index) {
        /* Either a crash has left the record and a later batch has its
         * tombstone, or it is a current value whose key is hidden by damage. */
        w->has_checked_index = true;
        err = mvcc_index_check_rows(s->txn, w->tables->index);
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
    int err = mvcc_index_writer_begin(&s->index, s->txn, w->tables);
    while (err == 0 && w->entry_pos < w->entry_count) {
        if (mvcc_compact_walk_step_is_full(s, &s->index.out.pages)) {
            err = ERR_AGAIN;
            break;
        }
        size_t end = w->entry_pos + 1;
        while (end < w->entry_count &&
               slice_eq(w->entries[end].key, w->entries[w->entry_pos].key)) {
            end++;
        }
        err = mvcc_compact_walk_index_key(s, w->entry_pos, end);
        w->entry_pos = end;
    }
    err = mvcc_index_writer_end(&s->index, err);
    s->bytes += s->index.out.pages.bytes;
    return err;
}

static int delete_records(struct step *s)
{
    struct mvcc_compact_walk *w = s->w;
    struct mvcc_block_writer writer;
    if (!w->obsolete_sorted && w->obsolete_count) {
        qsort(w->obsolete, w->obsolete_count, sizeof w->obsolete[0],
              compare_obsolete);
        w->obsolete_sorted = true;
    }
    int err = mvcc_block_writer_begin(&writer, s->txn, w->tables, false);
    while (err == 0 && w->obsolete_pos < w->obsolete_count) {
        if (mvcc_compact_walk_step_is_full(s, &writer.pages)) {
            err = ERR_AGAIN;
            break;
        }
        err = mvcc_block_writer_remove(&writer, w->obsolete[w->obsolete_pos++]);
        s->deletions += err == 0;
        w->deleted += err == 0;
        err = err == ERR_NOT_FOUND
                  ? 0
                  : err; /* `obsolete` may have a record twice */
    }
    err = mvcc_block_writer_end(&writer, err);
    s->bytes += writer.pages.bytes;
    return err;
}

int mvcc_compact_step(struct mvcc_compact_walk *w, MDB_txn *txn)
{
    MDB_stat stat;
    int rc = mdb_stat(txn, w->tables->rev, &stat);
    if (rc != 0) {
        return kvdb_err(rc);
    }
    uint64_t share = (stat.ms_leaf_pages + stat.ms_overflow_pages) / STEP_SHARE;
    struct step s = {.w = w,
                     .txn = txn,
                     .pages_max =
                         MIN(MAX(share, STEP_PAGES_MIN), STEP_PAGES_MAX)};
    for (;;) {
        int err = w->is_reading ? read_batch(&s) : 0;
        err = err ? err : index_batch(&s);
        err = err ? err : delete_records(&s);
        if (err != 0 || w->read_all) {
            return err;
        }
        begin_batch(w);
    }
}
