/* Decodes the blocks of KVDB_REV and moves through them; block.h has the
 * format. */
#include "block.h"

#include <inttypes.h>

#include "base/crc32c.h"
#include "base/err.h"

/* ---- a block ---- */

static size_t mvcc_block_entry_size(const struct mvcc_block *b)
{
    return (size_t)b->main_width + b->sub_width + MVCC_BLOCK_OFFSET_SIZE;
}

/* With `number` equal to `count`, the end of the entries. */
static size_t mvcc_block_entry_at(const struct mvcc_block *b, uint32_t number)
{
    return MVCC_BLOCK_HEAD_SIZE + number * mvcc_block_entry_size(b);
}

int mvcc_block_open(MDB_val key, MDB_val value, struct mvcc_block *ret_block)
{
    if (key.mv_size != MVCC_REV_SIZE) {
        return kvdb_note_damage(key.mv_data,
                                "a record has an invalid revision");
    }
    const uint8_t *p = value.mv_data;
    struct mvcc_block b = {.value = kvdb_slice(value),
                           .last = mvcc_rev_decode(key.mv_data),
                           .count = 1,
                           .is_single = true};
    if (value.mv_size >= MVCC_BLOCK_HEAD_SIZE &&
        p[MVCC_FLAGS_AT] == MVCC_BLOCK_MARK) {
        b.count = get_be16(p);
        b.main_width = p[2];
        b.sub_width = p[3];
        b.is_single = false;
        if (b.count == 0 || b.main_width > sizeof b.last.main ||
            b.sub_width > sizeof b.last.sub ||
            mvcc_block_entry_at(&b, b.count) > value.mv_size) {
            return kvdb_note_damage(
                p,
                "the block of records up to revision %" PRId64
                " has an invalid header",
                b.last.main);
        }
    }
    *ret_block = b;
    return 0;
}

static inline uint64_t mvcc_block_number(const uint8_t *p, size_t width)
{
    uint64_t number = 0;
    for (size_t i = 0; i < width; i++) {
        number = number << 8 | p[i];
    }
    return number;
}

struct mvcc_rev mvcc_block_rev(const struct mvcc_block *b, uint32_t number)
{
    if (b->is_single) {
        return b->last;
    }
    const uint8_t *p = b->value.data + mvcc_block_entry_at(b, number);
    return (struct mvcc_rev){
        (int64_t)((uint64_t)b->last.main - mvcc_block_number(p, b->main_width)),
        mvcc_block_number(p + b->main_width, b->sub_width)};
}

struct slice mvcc_block_record(const struct mvcc_block *b, uint32_t number)
{
    if (b->is_single) {
        return b->value;
    }
    const uint8_t *offset = b->value.data + mvcc_block_entry_at(b, number + 1) -
                            MVCC_BLOCK_OFFSET_SIZE;
    size_t start = get_be16(offset);
    size_t end = number + 1 < b->count
                     ? get_be16(offset + mvcc_block_entry_size(b))
                     : b->value.size;
    return start <= end && end <= b->value.size
               ? slice_of(b->value.data + start, end - start)
               : slice_of(offset, 0);
}

uint32_t mvcc_block_search(const struct mvcc_block *b, struct mvcc_rev rev)
{
    uint32_t low = 0, high = b->count;
    while (low < high) {
        uint32_t middle = (low + high) / 2;
        if (mvcc_rev_cmp(mvcc_block_rev(b, middle), rev) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

/* ---- a record ---- */

static uint32_t mvcc_stored_crc(struct mvcc_rev rev, struct slice record)
{
    uint8_t key[MVCC_REV_SIZE];
    mvcc_rev_encode(rev.main, rev.sub, key);
    return crc32c(crc32c(0, key, sizeof key), record.data + MVCC_FLAGS_AT,
                  record.size - MVCC_FLAGS_AT);
}

static bool mvcc_stored_is_intact(struct mvcc_rev rev, struct slice record)
{
    return record.size >= MVCC_RECORD_HEAD_SIZE &&
           get_le32(record.data) == mvcc_stored_crc(rev, record);
}

void mvcc_stored_encode(const struct mvcc_stored *s, uint8_t *to)
{
    struct slice encoded = s->kv.encoded;
    to[MVCC_FLAGS_AT] = (s->tombstone ? MVCC_FLAG_TOMBSTONE : 0) |
                        (s->is_compressed ? MVCC_FLAG_COMPRESSED : 0);
    if (encoded.size) {
        memcpy(to + MVCC_RECORD_HEAD_SIZE, encoded.data, encoded.size);
    }
    put_le32(to, mvcc_stored_crc(s->rev, slice_of(to, MVCC_RECORD_HEAD_SIZE +
                                                          encoded.size)));
}

bool mvcc_stored_peek(struct mvcc_rev rev, struct slice record,
                      struct mvcc_stored *ret_stored)
{
    if (record.size < MVCC_RECORD_HEAD_SIZE ||
        record.data[MVCC_FLAGS_AT] > MVCC_FLAG_COMPRESSED ||
        mvcc_record_decode(slice_from(record, MVCC_RECORD_HEAD_SIZE),
                           &ret_stored->kv) != 0) {
        return false;
    }
    ret_stored->rev = rev;
    ret_stored->tombstone = record.data[MVCC_FLAGS_AT] & MVCC_FLAG_TOMBSTONE;
    ret_stored->is_compressed =
        record.data[MVCC_FLAGS_AT] & MVCC_FLAG_COMPRESSED;
    return true;
}

int mvcc_stored_decode(struct mvcc_rev rev, struct slice record,
                       struct mvcc_stored *ret_stored)
{
    if (mvcc_stored_is_intact(rev, record) &&
        mvcc_stored_peek(rev, record, ret_stored)) {
        return 0;
    }
    return kvdb_note_damage(record.data,
                            "the record of revision %" PRId64
                            " does not match its checksum",
                            rev.main);
}

void mvcc_stored_correct(struct mvcc_rev rev, uint8_t *record, size_t size)
{
    if (size >= MVCC_RECORD_HEAD_SIZE) {
        crc32c_correct_byte(get_le32(record) ^
                                mvcc_stored_crc(rev, slice_of(record, size)),
                            record + MVCC_FLAGS_AT, size - MVCC_FLAGS_AT);
    }
}

static bool mvcc_block_has_intact(const struct mvcc_block *b, uint32_t number)
{
    return mvcc_stored_is_intact(mvcc_block_rev(b, number),
                                 mvcc_block_record(b, number));
}

/* Finds the count and the widths without the head: the first record begins
 * where the entries end, and only the right layout gives the first and the last
 * record their checksums. False: the damage is elsewhere, or this is a row of
 * the old format. */
static bool mvcc_block_recover(MDB_val key, MDB_val value,
                               struct mvcc_block *ret_block)
{
    enum { WIDTHS = sizeof(uint64_t) + 1 };
    for (int i = 0; key.mv_size == MVCC_REV_SIZE && i < WIDTHS * WIDTHS; i++) {
        struct mvcc_block b = {.value = kvdb_slice(value),
                               .last = mvcc_rev_decode(key.mv_data),
                               .main_width = (uint8_t)(i / WIDTHS),
                               .sub_width = (uint8_t)(i % WIDTHS)};
        size_t second = mvcc_block_entry_at(&b, 1);
        size_t end =
            second <= value.mv_size
                ? get_be16(b.value.data + second - MVCC_BLOCK_OFFSET_SIZE)
                : 0;
        if (end < second || end > value.mv_size) {
            continue;
        }
        b.count = (uint32_t)((end - MVCC_BLOCK_HEAD_SIZE) /
                             mvcc_block_entry_size(&b));
        if (mvcc_block_entry_at(&b, b.count) == end &&
            mvcc_block_has_intact(&b, 0) &&
            mvcc_block_has_intact(&b, b.count - 1)) {
            *ret_block = b;
            return true;
        }
    }
    return false;
}

int mvcc_block_open_or_recover(MDB_val key, MDB_val value,
                               struct mvcc_block *ret_block)
{
    struct mvcc_block *b = ret_block;
    int err = mvcc_block_open(key, value, b);
    bool is_plausible = err == 0 && !b->is_single &&
                        mvcc_block_record(b, 0).data ==
                            b->value.data + mvcc_block_entry_at(b, b->count);
    return is_plausible || mvcc_block_recover(key, value, b) ? 0 : err;
}

/* ---- the table ---- */

int mvcc_records_open(MDB_txn *txn, MDB_dbi table, struct mvcc_records *ret)
{
    *ret = (struct mvcc_records){0};
    return kvdb_err(mdb_cursor_open(txn, table, &ret->cursor));
}

void mvcc_records_close(struct mvcc_records *r)
{
    if (r->cursor) {
        mdb_cursor_close(r->cursor);
        r->cursor = NULL;
    }
}

void mvcc_records_move(struct mvcc_records *r, uint32_t number)
{
    r->number = number;
    r->rev = mvcc_block_rev(&r->block, number);
}

/* Moves LMDB's cursor, and opens the block at its new position. */
static int mvcc_records_enter(struct mvcc_records *r, MDB_cursor_op op,
                              struct mvcc_rev wanted)
{
    uint8_t key[MVCC_REV_SIZE];
    mvcc_rev_encode(wanted.main, wanted.sub, key);
    MDB_val k = {sizeof key, key}, v;
    r->block.count = 0;
    int rc = mdb_cursor_get(r->cursor, &k, &v, op);
    if (rc != 0) {
        return kvdb_err(rc);
    }
    r->row_count++;
    if (r->reads_ahead) {
        kvdb_read_ahead(&r->ahead, v.mv_data);
    }
    if (r->recovers_heads && mvcc_block_recover(k, v, &r->block)) {
        return 0;
    }
    int err = mvcc_block_open(k, v, &r->block);
    if (err && k.mv_size == MVCC_REV_SIZE) {
        r->rev = mvcc_rev_decode(k.mv_data);
    }
    return err;
}

/* A damaged entry could make the search skip a record. The search then ends
 * next to that entry, so the record before the result is verified. */
int mvcc_records_seek(struct mvcc_records *r, struct mvcc_rev rev)
{
    struct mvcc_stored before;
    int err = mvcc_records_enter(r, MDB_SET_RANGE, rev);
    if (err) {
        return err;
    }
    uint32_t number = mvcc_block_search(&r->block, rev);
    if (number == r->block.count) {
        return kvdb_note_damage(r->block.value.data,
                                "the records are out of order");
    }
    if (number > 0 &&
        mvcc_rev_cmp(mvcc_block_rev(&r->block, number), rev) != 0) {
        mvcc_records_move(r, number - 1);
        err = mvcc_records_read(r, &before);
    }
    mvcc_records_move(r, number);
    return err;
}

int mvcc_records_next(struct mvcc_records *r)
{
    bool has_more = r->number + 1 < r->block.count;
    int err = has_more ? 0 : mvcc_records_enter(r, MDB_NEXT, r->rev);
    if (err == 0) {
        mvcc_records_move(r, has_more ? r->number + 1 : 0);
    }
    return err;
}

int mvcc_records_check_count(struct mvcc_records *r)
{
    MDB_val key;
    MDB_stat stat;
    int rc;
    r->block.count = 0;
    while ((rc = mdb_cursor_get(r->cursor, &key, NULL, MDB_NEXT)) == 0) {
        r->row_count++;
    }
    if (rc == MDB_NOTFOUND) {
        rc = mdb_stat(mdb_cursor_txn(r->cursor), mdb_cursor_dbi(r->cursor),
                      &stat);
    }
    return rc == 0 && r->row_count != stat.ms_entries
               ? kvdb_note_damage(
                     NULL, "the record table has %zu rows instead of %zu",
                     r->row_count, stat.ms_entries)
               : kvdb_err(rc);
}

int mvcc_records_last(struct mvcc_records *r)
{
    int err = mvcc_records_enter(r, MDB_LAST, r->rev);
    if (err == 0) {
        r->number = r->block.count - 1;
        r->rev = r->block.last;
    }
    return err;
}

int mvcc_records_find(struct mvcc_records *r, struct mvcc_rev rev)
{
    bool is_near = r->block.count && rev.main >= r->rev.main &&
                   rev.main - 1 <= r->rev.main;
    if (is_near && mvcc_records_next(r) == 0 &&
        mvcc_rev_cmp(r->rev, rev) == 0) {
        return 0;
    }
    int err = mvcc_records_enter(r, MDB_SET_RANGE, rev);
    /* Until a compaction most blocks have one record for each revision. */
    uint64_t back = (uint64_t)r->block.last.main - (uint64_t)rev.main;
    if (err == 0 && back < r->block.count) {
        mvcc_records_move(r, r->block.count - 1 - (uint32_t)back);
        if (mvcc_rev_cmp(r->rev, rev) == 0) {
            return 0;
        }
    }
    if (err == 0) {
        uint32_t number = mvcc_block_search(&r->block, rev);
        mvcc_records_move(r, number < r->block.count ? number : 0);
    }
    return err == ERR_NOT_FOUND || (err == 0 && mvcc_rev_cmp(r->rev, rev) != 0)
               ? kvdb_note_damage(NULL,
                                  "the index refers to revision %" PRId64
                                  ", whose record is missing",
                                  rev.main)
               : err;
}
