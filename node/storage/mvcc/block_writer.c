/* Gathers records, cuts them into blocks and writes these; see block_writer.h.
 */
#include "block_writer.h"

#include <assert.h>
#include <stdlib.h>

#include "base/array.h"
#include "base/err.h"
#include "compress.h"

enum {
    /* Removing one record rewrites its block, which limits the size. A larger
     * record is a block by itself. */
    BLOCK_BYTES_MAX = 32 << 10,
    GATHERED_BYTES_MAX = 4 * BLOCK_BYTES_MAX,
    WASTE_DIVISOR = 16, /* a block may leave this part of its pages empty */
    PAGE_HEAD_SIZE = 16,
    NODE_HEAD_SIZE = 10, /* LMDB adds these bytes to each row */
};

int mvcc_block_writer_begin(struct mvcc_block_writer *w, MDB_txn *txn,
                            const struct mvcc_tables *tables, bool appends)
{
    MDB_stat stat;
    mdb_env_stat(mdb_txn_env(txn), &stat);
    *w = (struct mvcc_block_writer){.tables = tables,
                                    .txn = txn,
                                    .appends = appends,
                                    .is_packed = kvdb_is_packed(tables->db),
                                    .page_bytes = stat.ms_psize,
                                    .bytes = BUF_INIT(SIZE_MAX),
                                    .row = BUF_INIT(SIZE_MAX),
                                    .copy = BUF_INIT(SIZE_MAX)};
    return kvdb_err(mdb_cursor_open(txn, tables->rev, &w->cursor));
}

/* ---- cutting ---- */

/* The layout of a block of the gathered records from `first` on. */
struct cut {
    size_t first, count;
    uint64_t sub_bits; /* all sub revisions, combined by OR */
    size_t main_width, sub_width;
    size_t size;
};

static size_t mvcc_block_width_of(uint64_t number)
{
    return number ? (size_t)(71 - __builtin_clzll(number)) / 8 : 0;
}

/* With `number` equal to `count`, the end of all records. */
static size_t mvcc_block_start_of(const struct mvcc_block_writer *w,
                                  size_t number)
{
    return number < w->count ? w->gathered[number].start : w->bytes.size;
}

static struct cut mvcc_block_extend(const struct mvcc_block_writer *w,
                                    struct cut c)
{
    const struct mvcc_gathered *first = &w->gathered[c.first];
    struct mvcc_rev last = first[c.count++].rev;
    c.sub_bits |= last.sub;
    c.main_width = mvcc_block_width_of((uint64_t)(last.main - first->rev.main));
    c.sub_width = mvcc_block_width_of(c.sub_bits);
    c.size = MVCC_BLOCK_HEAD_SIZE +
             c.count * (c.main_width + c.sub_width + MVCC_BLOCK_OFFSET_SIZE) +
             mvcc_block_start_of(w, c.first + c.count) - first->start;
    return c;
}

/* The bytes of LMDB's pages that a row with a value of this size occupies.
 * Small rows share a page, and one larger than half a page has its own pages.
 */
static size_t mvcc_block_occupies(const struct mvcc_block_writer *w,
                                  size_t size)
{
    size_t page = w->page_bytes, room = page - PAGE_HEAD_SIZE;
    size_t node = NODE_HEAD_SIZE + MVCC_REV_SIZE + size;
    return node <= room / 2 ? page / (room / node)
                            : (PAGE_HEAD_SIZE + size + page - 1) & ~(page - 1);
}

/* The shortest block that wastes little, among those that end because the next
 * record would begin a page; if there is none, the one that wastes least. */
static struct cut mvcc_block_choose(const struct mvcc_block_writer *w,
                                    size_t first)
{
    struct cut best = {0},
               c = mvcc_block_extend(w, (struct cut){.first = first});
    size_t best_room = 0;
    for (;;) {
        bool is_last = first + c.count == w->count;
        struct cut longer = is_last ? c : mvcc_block_extend(w, c);
        is_last = is_last || longer.size > BLOCK_BYTES_MAX - PAGE_HEAD_SIZE;
        size_t end_of_page =
            (PAGE_HEAD_SIZE + c.size - 1) | (w->page_bytes - 1);
        if (is_last || PAGE_HEAD_SIZE + longer.size - 1 > end_of_page) {
            size_t room = mvcc_block_occupies(w, c.size);
            if (room - c.size <= room / WASTE_DIVISOR) {
                return c;
            }
            if (c.size * best_room >= best.size * room) {
                best = c;
                best_room = room;
            }
        }
        if (is_last) {
            return best;
        }
        c = longer;
    }
}

/* ---- writing ---- */

static uint8_t *mvcc_block_put_number(uint8_t *to, uint64_t number,
                                      size_t width)
{
    while (width--) {
        *to++ = (uint8_t)(number >> 8 * width);
    }
    return to;
}

static void mvcc_block_encode(const struct mvcc_block_writer *w, struct cut c,
                              uint8_t *to)
{
    const struct mvcc_gathered *g = &w->gathered[c.first];
    size_t bytes = mvcc_block_start_of(w, c.first + c.count) - g->start;
    put_be16(to, (uint16_t)c.count);
    to[2] = (uint8_t)c.main_width;
    to[3] = (uint8_t)c.sub_width;
    to[MVCC_FLAGS_AT] = MVCC_BLOCK_MARK;
    to += MVCC_BLOCK_HEAD_SIZE;
    for (size_t i = 0; i < c.count; i++) {
        to = mvcc_block_put_number(
            to, (uint64_t)(g[c.count - 1].rev.main - g[i].rev.main),
            c.main_width);
        to = mvcc_block_put_number(to, g[i].rev.sub, c.sub_width);
        put_be16(to, (uint16_t)(c.size - bytes + g[i].start - g->start));
        to += MVCC_BLOCK_OFFSET_SIZE;
    }
    memcpy(to, w->bytes.data + g->start, bytes);
}

static int mvcc_block_write(struct mvcc_block_writer *w, struct cut c)
{
    uint8_t key[MVCC_REV_SIZE];
    struct mvcc_rev last = w->gathered[c.first + c.count - 1].rev;
    mvcc_rev_encode(last.main, last.sub, key);
    MDB_val k = {sizeof key, key}, v = {c.size, NULL};
    w->pages.bytes += mvcc_block_occupies(w, c.size);
    if (w->appends) {
        int rc = kvdb_row_append(w->cursor, &k, &v);
        if (rc == 0) {
            mvcc_block_encode(w, c, v.mv_data);
        }
        return kvdb_err(rc);
    }
    buf_reserve(&w->row, c.size);
    mvcc_block_encode(w, c, v.mv_data = w->row.data);
    return kvdb_err(kvdb_cursor_put(w->cursor, &k, &v));
}

/* Writes blocks until at most `kept_bytes` are left, which then have the next
 * records to choose a cut from. */
static int mvcc_block_write_gathered(struct mvcc_block_writer *w,
                                     size_t kept_bytes)
{
    size_t first = 0;
    while (w->bytes.size - mvcc_block_start_of(w, first) > kept_bytes) {
        struct cut c = mvcc_block_choose(w, first);
        int err = mvcc_block_write(w, c);
        if (err) {
            return err;
        }
        first += c.count;
    }
    size_t written = mvcc_block_start_of(w, first);
    buf_consume(&w->bytes, written);
    w->count -= first;
    for (size_t i = 0; i < w->count; i++) {
        w->gathered[i] = w->gathered[first + i];
        w->gathered[i].start -= written;
    }
    return 0;
}

/* Returns the place for the record's bytes. */
static uint8_t *mvcc_block_gather(struct mvcc_block_writer *w,
                                  struct mvcc_rev rev, size_t size)
{
    assert(w->count == 0 ||
           mvcc_rev_cmp(w->gathered[w->count - 1].rev, rev) < 0);
    ARRAY_RESERVE(w->gathered, w->capacity, w->count + 1, 256);
    w->gathered[w->count++] = (struct mvcc_gathered){rev, w->bytes.size};
    buf_reserve(&w->bytes, size);
    w->bytes.size += size;
    return w->bytes.data + w->bytes.size - size;
}

static int mvcc_block_write_if_due(struct mvcc_block_writer *w)
{
    return w->bytes.size > GATHERED_BYTES_MAX
               ? mvcc_block_write_gathered(w, BLOCK_BYTES_MAX)
               : 0;
}

static int mvcc_block_append_single(struct mvcc_block_writer *w,
                                    const struct mvcc_stored *s)
{
    assert(w->appends && !s->is_compressed);
    uint8_t key[MVCC_REV_SIZE];
    mvcc_rev_encode(s->rev.main, s->rev.sub, key);
    MDB_val k = {sizeof key, key};
    MDB_val v = {MVCC_RECORD_HEAD_SIZE + s->kv.encoded.size, NULL};
    w->pages.bytes += mvcc_block_occupies(w, v.mv_size);
    int rc = kvdb_row_append(w->cursor, &k, &v);
    if (rc == 0) {
        mvcc_stored_encode(s, v.mv_data);
    }
    return kvdb_err(rc);
}

int mvcc_block_writer_add(struct mvcc_block_writer *w,
                          const struct mvcc_stored *s)
{
    if (!w->is_packed) {
        return mvcc_block_append_single(w, s);
    }
    mvcc_stored_encode(
        s, mvcc_block_gather(w, s->rev,
                             MVCC_RECORD_HEAD_SIZE + s->kv.encoded.size));
    w->plain_change += (int64_t)mvcc_plain_bytes(s);
    return mvcc_block_write_if_due(w);
}

/* ---- removing ---- */

/* What a record adds to the store's plain size; 0 if that cannot be told. */
static int64_t mvcc_block_plain_bytes(const struct mvcc_block *b,
                                      uint32_t number)
{
    struct mvcc_stored s;
    return mvcc_stored_peek(b->last, mvcc_block_record(b, number), &s)
               ? (int64_t)mvcc_plain_bytes(&s)
               : 0;
}

void mvcc_block_writer_drop_next(struct mvcc_block_writer *w)
{
    assert(w->next < w->taken.count);
    if (!w->taken.is_single) {
        w->plain_change -= mvcc_block_plain_bytes(&w->taken, w->next);
    }
    w->next++;
}

/* Records are moved with their checksums and without verifying them, so that a
 * damaged one stays detectable and does not stop a compaction. */
static int mvcc_block_keep_until(struct mvcc_block_writer *w, uint32_t end)
{
    for (; w->next < end; w->next++) {
        assert(w->is_packed);
        struct slice record = mvcc_block_record(&w->taken, w->next);
        memcpy(mvcc_block_gather(w, mvcc_block_rev(&w->taken, w->next),
                                 record.size),
               record.data, record.size);
        if (w->taken.is_single) {
            w->plain_change += mvcc_block_plain_bytes(&w->taken, 0);
        }
    }
    return mvcc_block_write_if_due(w);
}

static int mvcc_block_seek(struct mvcc_block_writer *w, struct mvcc_rev rev,
                           struct mvcc_block *ret_block)
{
    uint8_t key[MVCC_REV_SIZE];
    mvcc_rev_encode(rev.main, rev.sub, key);
    MDB_val k = {sizeof key, key}, v;
    int err = kvdb_err(mdb_cursor_get(w->cursor, &k, &v, MDB_SET_RANGE));
    return err            ? err
           : w->is_packed ? mvcc_block_open_or_recover(k, v, ret_block)
                          : mvcc_block_open(k, v, ret_block);
}

/* The records get new rows, so wrong entries would bring the table out of
 * order. `floor` is below all records of the block. */
static int mvcc_block_check_entries(const struct mvcc_block *b,
                                    struct mvcc_rev floor)
{
    bool is_sound = true;
    for (uint32_t i = 0; is_sound && i < b->count; i++) {
        struct mvcc_rev rev = mvcc_block_rev(b, i);
        is_sound = mvcc_rev_cmp(floor, rev) < 0 &&
                   mvcc_block_record(b, i).size >= MVCC_RECORD_HEAD_SIZE;
        floor = rev;
    }
    return is_sound && mvcc_rev_cmp(floor, b->last) == 0
               ? 0
               : kvdb_note_damage(b->value.data,
                                  "the records are out of order");
}

/* Takes `b`, which LMDB's cursor is at. A block must not span a row that stays
 * in the table, so if one precedes `b`, the gathered records are written first.
 */
static int mvcc_block_take_found(struct mvcc_block_writer *w,
                                 struct mvcc_block b)
{
    MDB_val k, v;
    struct mvcc_rev floor = {-1, 0};
    int rc = mdb_cursor_get(w->cursor, &k, &v, MDB_PREV);
    if (rc == 0 && k.mv_size == MVCC_REV_SIZE) {
        floor = mvcc_rev_decode(k.mv_data);
    } else if (rc != 0 && rc != MDB_NOTFOUND) {
        return kvdb_err(rc);
    }
    struct mvcc_rev gathered = w->count ? w->gathered[w->count - 1].rev : floor;
    bool has_gap = mvcc_rev_cmp(gathered, floor) < 0;
    int err = mvcc_block_check_entries(&b, has_gap ? floor : gathered);
    err = err ? err : kvdb_check_large_row(kvdb_val(b.value));
    if (err) {
        return err;
    }
    w->copy.size = 0;
    buf_append_slice(&w->copy, b.value);
    w->taken = b;
    w->taken.value = buf_slice(&w->copy);
    w->next = 0;
    err = mvcc_block_seek(w, b.last, &b);
    err = err ? err : kvdb_err(kvdb_cursor_del(w->cursor));
    return err == 0 && has_gap ? mvcc_block_write_gathered(w, 0) : err;
}

int mvcc_block_writer_take(struct mvcc_block_writer *w, struct mvcc_rev rev)
{
    struct mvcc_block b;
    int err = mvcc_block_keep_until(w, w->taken.count);
    err = err ? err : mvcc_block_seek(w, rev, &b);
    return err ? err : mvcc_block_take_found(w, b);
}

/* Deletes the row at the cursor, whose only record is not needed. */
static int mvcc_block_delete(struct mvcc_block_writer *w,
                             const struct mvcc_block *b)
{
    struct mvcc_stored s;
    int err = kvdb_check_large_row(kvdb_val(b->value));
    /* A destroyed block looks like a single record, but may have had current
     * values too. It stays, so that a repair reports them. */
    if (b->is_single && (err || w->is_packed) &&
        mvcc_stored_decode(b->last, b->value, &s) != 0) {
        return ERR_NOT_FOUND;
    }
    if (err) {
        return err;
    }
    if (!b->is_single) {
        w->plain_change -= mvcc_block_plain_bytes(b, 0);
    }
    return kvdb_err(kvdb_cursor_del(w->cursor));
}

static bool mvcc_block_has(const struct mvcc_block *b, struct mvcc_rev rev,
                           uint32_t *ret_number)
{
    *ret_number = mvcc_block_search(b, rev);
    return *ret_number < b->count &&
           mvcc_rev_cmp(mvcc_block_rev(b, *ret_number), rev) == 0;
}

int mvcc_block_writer_remove(struct mvcc_block_writer *w, struct mvcc_rev rev)
{
    uint32_t number;
    if (w->taken.count == 0 || mvcc_rev_cmp(w->taken.last, rev) < 0) {
        struct mvcc_block b;
        int err = mvcc_block_keep_until(w, w->taken.count);
        err = err ? err : mvcc_block_seek(w, rev, &b);
        if (err || !mvcc_block_has(&b, rev, &number)) {
            return err ? err : ERR_NOT_FOUND;
        }
        mvcc_pages_note(&w->pages, w->cursor);
        if (b.count == 1) {
            return mvcc_block_delete(w, &b);
        }
        err = mvcc_block_take_found(w, b);
        if (err) {
            return err;
        }
    }
    if (!mvcc_block_has(&w->taken, rev, &number) || number < w->next) {
        return ERR_NOT_FOUND;
    }
    int err = mvcc_block_keep_until(w, number);
    if (err == 0) {
        mvcc_block_writer_drop_next(w);
    }
    return err;
}

int mvcc_block_writer_end(struct mvcc_block_writer *w, int err)
{
    if (err == 0 || err == ERR_AGAIN) {
        int own = mvcc_block_keep_until(w, w->taken.count);
        own = own ? own : mvcc_block_write_gathered(w, 0);
        if (own == 0 && w->plain_change) {
            own = kvdb_add_plain_bytes(w->tables->db, w->txn, w->plain_change);
        }
        err = own ? own : err;
    }
    if (w->cursor) {
        mdb_cursor_close(w->cursor);
    }
    buf_release(&w->bytes);
    buf_release(&w->row);
    buf_release(&w->copy);
    free(w->gathered);
    return err;
}
