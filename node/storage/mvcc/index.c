/* Reads KVDB_INDEX in LMDB for ranges, look-ups, compactions and hashes. */
#include "index.h"

#include <stdlib.h>

#include "base/array.h"
#include "base/err.h"
#include "base/mem.h"

enum { PAGE_SIZE_MIN = 4096 };

int mvcc_index_open(MDB_txn *txn, MDB_dbi index, MDB_dbi long_key,
                    struct mvcc_index *ret_index)
{
    MDB_cursor *cursor;
    int rc = mdb_cursor_open(txn, index, &cursor);
    if (rc == 0) {
        *ret_index = (struct mvcc_index){
            .txn = txn,
            .long_key = long_key,
            .cursor = cursor,
        };
    }
    return kvdb_err(rc);
}

void mvcc_index_close(struct mvcc_index *x)
{
    if (x->cursor) {
        mdb_cursor_close(x->cursor);
    }
    free(x->bucket.entries);
    *x = (struct mvcc_index){0};
}

static int mvcc_index_compare_entries(const void *a, const void *b)
{
    const struct mvcc_index_entry *x = a;
    const struct mvcc_index_entry *y = b;
    return slice_cmp(slice_from(x->key, MVCC_SHORT_KEY_SIZE_MAX),
                     slice_from(y->key, MVCC_SHORT_KEY_SIZE_MAX));
}

static int add_to_bucket(struct mvcc_index *x, MDB_val row)
{
    MDB_val whole;
    int rc = mdb_get(x->txn, x->long_key, &row, &whole);
    if (rc == MDB_NOTFOUND) {
        return kvdb_note_damage(
            row.mv_data,
            "a key in the index is missing from the list of long keys");
    }
    if (rc != 0) {
        return kvdb_err(rc);
    }
    if (whole.mv_size <= MVCC_SHORT_KEY_SIZE_MAX) {
        return kvdb_note_damage(row.mv_data, "a long key is truncated");
    }
    ARRAY_RESERVE(x->bucket.entries, x->bucket.capacity, x->bucket.count + 1,
                  8);
    x->bucket.entries[x->bucket.count++] =
        (struct mvcc_index_entry){kvdb_slice(row), kvdb_slice(whole)};
    return 0;
}

/* Collects and sorts the keys of a bucket. The cursor is at `row`, the first
 * row of the bucket that is needed. */
static int collect_bucket(struct mvcc_index *x, MDB_val row)
{
    struct slice prefix = slice_of(row.mv_data, MVCC_SHORT_KEY_SIZE_MAX);
    int rc = 0;
    x->bucket.count = 0;
    x->bucket.is_sorted = false;
    while (rc == 0 && row.mv_size == MVCC_LONG_ROW_SIZE &&
           slice_starts(kvdb_slice(row), prefix)) {
        int err = add_to_bucket(x, row);
        if (err != 0) {
            return err;
        }
        MDB_val data;
        rc = mdb_cursor_get(x->cursor, &row, &data, MDB_NEXT_NODUP);
    }
    if (rc != 0 && rc != MDB_NOTFOUND) {
        return kvdb_err(rc);
    }
    qsort(x->bucket.entries, x->bucket.count, sizeof x->bucket.entries[0],
          mvcc_index_compare_entries);
    x->bucket.is_sorted = true;
    x->sorted_count += x->bucket.count;
    return 0;
}

struct mvcc_kept_bucket {
    struct table_link link;
    struct mvcc_kept_bucket *next;
    struct mvcc_bucket bucket; /* all zeros while a cursor has it */
};

void mvcc_buckets_release(struct mvcc_buckets *all)
{
    for (struct mvcc_kept_bucket *k; (k = all->first) != NULL; free(k)) {
        all->first = k->next;
        free(k->bucket.entries);
    }
    table_release(&all->table);
    *all = (struct mvcc_buckets){0};
}

static bool mvcc_bucket_has_row(const struct mvcc_bucket *b, const void *row)
{
    return b->is_sorted &&
           memcmp(b->entries[0].row.data, row, MVCC_SHORT_KEY_SIZE_MAX) == 0;
}

/* Exchanges the cursor's bucket for the kept one of `row`, if there is one. */
static void mvcc_index_swap_bucket(struct mvcc_index *x, MDB_val row)
{
    struct mvcc_buckets *all = x->kept;
    struct mvcc_bucket left = x->bucket;
    struct mvcc_kept_bucket *k = NULL;
    struct table_link *it =
        table_find(&all->table,
                   table_hash(slice_of(row.mv_data, MVCC_SHORT_KEY_SIZE_MAX)));
    for (; it && k == NULL; it = table_next(it)) {
        k = container_of(it, struct mvcc_kept_bucket, link);
        k = mvcc_bucket_has_row(&k->bucket, row.mv_data) ? k : NULL;
    }
    x->bucket = (struct mvcc_bucket){0};
    if (k) {
        x->bucket = k->bucket;
        k->bucket = (struct mvcc_bucket){0};
        table_remove(&all->table, &k->link);
    }
    if (!left.is_sorted || left.count == 1) {
        free(left.entries);
        return;
    }
    if (k == NULL) {
        k = mem_alloc(sizeof *k);
        k->next = all->first;
        all->first = k;
    }
    k->bucket = left;
    table_add(&all->table, &k->link,
              table_hash(
                  slice_of(left.entries[0].row.data, MVCC_SHORT_KEY_SIZE_MAX)));
}

static int enter_bucket(struct mvcc_index *x, MDB_val row)
{
    if (x->kept && !mvcc_bucket_has_row(&x->bucket, row.mv_data)) {
        mvcc_index_swap_bucket(x, row);
    }
    bool is_known = mvcc_bucket_has_row(&x->bucket, row.mv_data);
    int err = is_known ? 0 : collect_bucket(x, row);
    if (err == 0) {
        x->entered_count += x->bucket.count;
        x->bucket_pos = 0;
        x->in_bucket = true;
        x->key = x->bucket.entries[0].key;
    }
    return err;
}

/* Verifies the row before or after the position of a missing row. */
static int check_neighbour(MDB_val row, MDB_val data, bool is_in_order)
{
    struct mvcc_version v;
    struct mvcc_pack pack;
    if (!is_in_order || !kvdb_is_in_place(row.mv_data)) {
        return kvdb_note_damage(row.mv_data, "the index keys are out of order");
    }
    return mvcc_is_pack(data)
               ? mvcc_pack_open(row, data, &pack)
               : mvcc_version_decode(kvdb_slice(row), kvdb_slice(data), &v);
}

/* Checks that `row` is missing in the index, and not hidden by a damaged page,
 * for example by a changed key that leads the search to another page. Damage
 * mostly shows in the rows before and after the missing one: they have a wrong
 * checksum or the wrong order. `rc` is the result of MDB_SET_RANGE for `row`,
 * and `next` the row that it has found if `rc` is 0. *ret_moved: the cursor is
 * now at the row before the missing one. */
static int mvcc_index_check_gap(MDB_cursor *cursor, MDB_val row, int rc,
                                MDB_val next, MDB_val next_data,
                                bool *ret_moved)
{
    if (rc != 0 && rc != MDB_NOTFOUND) {
        return kvdb_err(rc);
    }
    if (rc == 0) {
        bool is_after = slice_cmp(kvdb_slice(row), kvdb_slice(next)) < 0;
        int err = check_neighbour(next, next_data, is_after);
        if (err != 0) {
            return err;
        }
    }
    MDB_val last, data;
    rc = mdb_cursor_get(cursor, &last, &data, rc ? MDB_LAST : MDB_PREV_NODUP);
    *ret_moved = rc == 0;
    if (rc != 0) {
        return rc == MDB_NOTFOUND ? 0 : kvdb_err(rc);
    }
    bool is_before = slice_cmp(kvdb_slice(last), kvdb_slice(row)) < 0;
    return check_neighbour(last, data, is_before);
}

int mvcc_index_check_rows(MDB_txn *txn, MDB_dbi index)
{
    MDB_cursor *cursor;
    MDB_stat stat;
    MDB_val row, data;
    struct slice before = slice_of("", 0);
    size_t count = 0;
    int rc = mdb_stat(txn, index, &stat);
    rc = rc ? rc : mdb_cursor_open(txn, index, &cursor);
    if (rc != 0) {
        return kvdb_err(rc);
    }
    while ((rc = mdb_cursor_get(cursor, &row, &data, MDB_NEXT)) == 0) {
        int order = slice_cmp(before, kvdb_slice(row));
        if (order > 0 || (order == 0 && mvcc_is_pack(data))) {
            break;
        }
        before = kvdb_slice(row);
        count++;
    }
    mdb_cursor_close(cursor);
    return rc == MDB_NOTFOUND && count == stat.ms_entries
               ? 0
               : kvdb_note_damage(
                     NULL, "rows of the index are missing or out of order");
}

/* Whether both addresses are certainly in one page, whatever its size is. */
static bool is_near(const uint8_t *a, const uint8_t *b)
{
    return ((uintptr_t)a ^ (uintptr_t)b) < PAGE_SIZE_MIN;
}

static void mvcc_index_decode_key(struct mvcc_index *x)
{
    x->key = mvcc_pack_key(&x->pack, x->keys[x->key.data == x->keys[0]]);
}

/* Moves to the first key >= `from` in the pack at the cursor. */
static int mvcc_index_enter_pack(struct mvcc_index *x, struct slice from)
{
    int err = mvcc_pack_open(x->row, x->first, &x->pack);
    if (err) {
        return err;
    }
    const uint8_t *first = x->pack.versions.data;
    if (from.size) {
        mvcc_pack_seek(&x->pack, from);
    }
    if (x->pack.versions.size == 0) {
        return kvdb_note_damage(x->row.mv_data,
                                "the index keys are out of order");
    }
    x->has_passed = x->pack.versions.data != first;
    mvcc_index_decode_key(x);
    return 0;
}

/* `row` is empty unless `op` is MDB_SET_RANGE. */
static int seek_row(struct mvcc_index *x, MDB_val row, MDB_cursor_op op)
{
    struct slice from = kvdb_slice(row);
    MDB_val data;
    int rc = mdb_cursor_get(x->cursor, &row, &data, op);
    x->in_bucket = x->has_passed = false;
    x->pack.versions.size = 0;
    if (rc != 0) {
        return kvdb_err(rc);
    }
    if (!is_near(row.mv_data, x->place) && !kvdb_is_in_place(row.mv_data)) {
        return kvdb_note_damage(row.mv_data,
                                "an index page is in the wrong location");
    }
    x->place = row.mv_data;
    x->row = row;
    x->first = data;
    if (mvcc_is_pack(data)) {
        return mvcc_index_enter_pack(x, from);
    }
    if (row.mv_size != MVCC_LONG_ROW_SIZE ||
        (x->end.size &&
         slice_cmp(slice_of(row.mv_data, MVCC_SHORT_KEY_SIZE_MAX), x->end) >=
             0)) {
        x->key = kvdb_slice(row);
        return 0;
    }
    return enter_bucket(x, row);
}

static int leave_bucket(struct mvcc_index *x)
{
    uint8_t after[MVCC_LONG_ROW_SIZE + 1];
    memcpy(after, x->bucket.entries[0].row.data, MVCC_SHORT_KEY_SIZE_MAX);
    memset(after + MVCC_SHORT_KEY_SIZE_MAX, 0xff, 8);
    after[MVCC_LONG_ROW_SIZE] = 0;
    return seek_row(x, (MDB_val){sizeof after, after}, MDB_SET_RANGE);
}

static int seek_long(struct mvcc_index *x, struct slice key)
{
    uint8_t first[MVCC_LONG_ROW_SIZE] = {0};
    memcpy(first, key.data, MVCC_SHORT_KEY_SIZE_MAX);
    int err = seek_row(x, (MDB_val){sizeof first, first}, MDB_SET_RANGE);
    if (err || !x->in_bucket) {
        return err;
    }
    size_t end = x->bucket.count;
    while (x->bucket_pos < end) {
        size_t middle = (x->bucket_pos + end) / 2;
        if (slice_cmp(x->bucket.entries[middle].key, key) < 0) {
            x->bucket_pos = middle + 1;
        } else {
            end = middle;
        }
    }
    if (end == x->bucket.count) {
        return leave_bucket(x);
    }
    x->key = x->bucket.entries[end].key;
    return 0;
}

int mvcc_index_seek(struct mvcc_index *x, struct slice key)
{
    if (key.size > MVCC_SHORT_KEY_SIZE_MAX) {
        return seek_long(x, key);
    }
    MDB_val row = {key.size, (void *)(uintptr_t)key.data};
    if (key.size == 0) {
        return seek_row(x, row, MDB_FIRST);
    }
    int err = seek_row(x, row, MDB_SET_RANGE);
    bool is_certain =
        err == 0 && (x->in_bucket || x->has_passed || slice_eq(x->key, key));
    if (is_certain || (err != 0 && err != ERR_NOT_FOUND)) {
        return err;
    }
    bool moved;
    int gap_err = mvcc_index_check_gap(x->cursor, row, err ? MDB_NOTFOUND : 0,
                                       x->row, x->first, &moved);
    if (gap_err || err) {
        return gap_err ? gap_err : err;
    }
    return moved ? seek_row(x, (MDB_val){0}, MDB_NEXT_NODUP) : 0;
}

/* Checks the order of keys, because a page that the disk has written to the
 * wrong position has keys that do not follow the previous ones. */
static int next_row(struct mvcc_index *x)
{
    if (x->pack.versions.size && mvcc_pack_next(&x->pack)) {
        mvcc_index_decode_key(x);
        return 0;
    }
    struct slice before = x->key;
    int err = seek_row(x, (MDB_val){0}, MDB_NEXT_NODUP);
    return err || slice_cmp(before, x->key) < 0
               ? err
               : kvdb_note_damage(x->row.mv_data,
                                  "the index keys are out of order");
}

int mvcc_index_next(struct mvcc_index *x)
{
    if (!x->in_bucket) {
        return next_row(x);
    }
    if (++x->bucket_pos < x->bucket.count) {
        x->key = x->bucket.entries[x->bucket_pos].key;
        return 0;
    }
    return leave_bucket(x);
}

/* The newest version up to `revision`, which is not the last one. The next
 * version is decoded, too, to verify its checksum: if its revision is damaged,
 * it may be the wanted version. */
static int newest_before(MDB_cursor *cursor, MDB_val row, int64_t revision,
                         struct mvcc_version *ret_version)
{
    uint8_t after[MVCC_VERSION_SIZE] = {0};
    put_be64(after, (uint64_t)revision + 1);
    MDB_val data = {sizeof after, after};
    int err = kvdb_err(mdb_cursor_get(cursor, &row, &data, MDB_GET_BOTH_RANGE));
    if (err == 0) {
        err =
            mvcc_version_decode(kvdb_slice(row), kvdb_slice(data), ret_version);
    }
    if (err == 0) {
        err = kvdb_err(mdb_cursor_get(cursor, &row, &data, MDB_PREV_DUP));
    }
    return err ? err
               : mvcc_version_decode(kvdb_slice(row), kvdb_slice(data),
                                     ret_version);
}

static int last_up_to(MDB_cursor *cursor, MDB_val row, int64_t revision,
                      struct mvcc_version *ret_version)
{
    MDB_val data;
    int rc = mdb_cursor_get(cursor, &row, &data, MDB_LAST_DUP);
    if (rc != 0) {
        return kvdb_err(rc);
    }
    int err =
        mvcc_version_decode(kvdb_slice(row), kvdb_slice(data), ret_version);
    return err == 0 && ret_version->main > revision
               ? newest_before(cursor, row, revision, ret_version)
               : err;
}

int mvcc_index_row(MDB_cursor *cursor, MDB_val row, int64_t revision,
                   struct mvcc_version *ret_version)
{
    MDB_val found = row;
    MDB_val data;
    int rc = mdb_cursor_get(cursor, &found, &data, MDB_SET_RANGE);
    if (rc == 0 && mvcc_is_pack(data)) {
        struct mvcc_pack pack;
        int err = mvcc_pack_open(found, data, &pack);
        if (err) {
            return err;
        }
        const uint8_t *first = pack.versions.data;
        if (mvcc_pack_seek(&pack, kvdb_slice(row))) {
            return mvcc_pack_at(&pack, revision, ret_version);
        }
        /* Two entries of an intact pack enclose the key. */
        if (pack.versions.size && pack.versions.data != first &&
            kvdb_is_in_place(found.mv_data)) {
            return ERR_NOT_FOUND;
        }
    } else if (rc == 0 && slice_eq(kvdb_slice(found), kvdb_slice(row))) {
        return last_up_to(cursor, row, revision, ret_version);
    }
    bool moved;
    int err = mvcc_index_check_gap(cursor, row, rc, found, data, &moved);
    return err ? err : ERR_NOT_FOUND;
}

/* For a key with a single version, which the cursor has read together with the
 * key. */
static int only_version(const struct mvcc_index *x, int64_t revision,
                        struct mvcc_version *ret_version)
{
    int err = mvcc_version_decode(x->key, kvdb_slice(x->first), ret_version);
    return err == 0 && ret_version->main > revision ? ERR_NOT_FOUND : err;
}

int mvcc_index_at(struct mvcc_index *x, int64_t revision,
                  struct mvcc_version *ret_version)
{
    size_t versions;
    if (x->pack.versions.size) {
        return mvcc_pack_at(&x->pack, revision, ret_version);
    }
    if (!x->in_bucket && mdb_cursor_count(x->cursor, &versions) == 0 &&
        versions == 1) {
        return only_version(x, revision, ret_version);
    }
    if (x->in_bucket) {
        struct slice row = x->bucket.entries[x->bucket_pos].row;
        return mvcc_index_row(x->cursor, kvdb_val(row), revision, ret_version);
    }
    return last_up_to(x->cursor, kvdb_val(x->key), revision, ret_version);
}

int mvcc_index_find(struct mvcc_index *x, struct slice key, int64_t revision,
                    struct mvcc_version *ret_version)
{
    struct mvcc_row_key row;
    int err = mvcc_longkey_find(x->txn, x->long_key, key, &row);
    if (err == 0) {
        err = mvcc_index_row(x->cursor, row.val, revision, ret_version);
    }
    return err;
}
