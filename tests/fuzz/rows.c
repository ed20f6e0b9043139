/*
 * A row of the store: a block of records, or a pack of the index. A search must
 * find what a walk finds, and an expanded value has the size that its frame
 * states.
 */
#include "base/crc32c.h"
#include "fuzz.h"
#include "mvcc/compress.h"
#include "mvcc/pack.h"

static const struct mvcc_rev last_rev = {1000, 1};
static const char last_key[] = "/registry/pods/web-9";

static int open_block(struct slice input, struct mvcc_block *ret_block)
{
    uint8_t key[MVCC_REV_SIZE];
    mvcc_rev_encode(last_rev.main, last_rev.sub, key);
    return mvcc_block_open((MDB_val){sizeof key, key}, kvdb_val(input),
                           ret_block);
}

static void read_block(struct slice input)
{
    static const struct mvcc_tables no_tables;
    struct mvcc_block b = {0};
    struct buf expanded = BUF_INIT(SIZE_MAX);
    open_block(input, &b);
    for (uint32_t i = 0; i < b.count; i++) {
        struct mvcc_rev rev = mvcc_block_rev(&b, i);
        struct mvcc_stored s;
        struct mvcc_kv kv, again;
        CHECK(mvcc_block_search(&b, rev) <= b.count);
        if (mvcc_stored_decode(rev, mvcc_block_record(&b, i), &s) != 0 ||
            ZSTD_getDictID_fromFrame(s.kv.value.data, s.kv.value.size) ||
            mvcc_expand(NULL, &no_tables, &s, &expanded, &kv) != 0) {
            continue;
        }
        CHECK(kv.value.size == mvcc_value_size_of(&s));
        CHECK(kv.value.size <= input.size ||
              kv.value.size <= MVCC_COMPRESS_SIZE_MAX);
        if (kv.value.size && s.kv.value.data[-1]) {
            CHECK(mvcc_record_decode(kv.encoded, &again) == 0);
            CHECK(slice_eq(kv.value, again.value) &&
                  slice_eq(s.kv.key, again.key));
        }
    }
    buf_release(&expanded);
}

static void read_pack(struct slice input)
{
    struct mvcc_pack first;
    if (mvcc_pack_open(kvdb_val(slice_str(last_key)), kvdb_val(input),
                       &first) != 0) {
        return;
    }
    struct mvcc_pack at = first;
    do {
        uint8_t key[MVCC_PACKED_KEY_SIZE_MAX], other[MVCC_PACKED_KEY_SIZE_MAX];
        struct mvcc_pack found = first;
        struct mvcc_version v;
        struct slice wanted = mvcc_pack_key(&at, key);
        CHECK(wanted.size > 0);
        CHECK(!mvcc_pack_seek(&found, wanted) ||
              slice_eq(mvcc_pack_key(&found, other), wanted));
        CHECK(mvcc_pack_at(&at, 500, &v) != 0 || v.main <= 500);
    } while (mvcc_pack_next(&at));
}

static void run(struct slice input)
{
    read_block(input);
    read_pack(input);
}

static size_t repair(uint8_t *data, size_t size, size_t room)
{
    struct mvcc_block b = {0};
    if (size <= MVCC_FLAGS_AT) {
        return size;
    }
    if (data[MVCC_FLAGS_AT] != MVCC_BLOCK_MARK) {
        put_le32(data, crc32c_of_two(slice_str(last_key),
                                     slice_of(data + 4, size - 4)));
        return size;
    }
    open_block(slice_of(data, size), &b);
    for (uint32_t i = 0; i < b.count; i++) {
        struct slice record = mvcc_block_record(&b, i);
        struct mvcc_rev rev = mvcc_block_rev(&b, i);
        uint8_t key[MVCC_REV_SIZE];
        mvcc_rev_encode(rev.main, rev.sub, key);
        if (record.size >= MVCC_RECORD_HEAD_SIZE) {
            put_le32(data + (record.data - data),
                     crc32c(crc32c(0, key, sizeof key), record.data + 4,
                            record.size - 4));
        }
    }
    return size;
}

/* ---- seeds ---- */

static int seed_row(void *ctx, struct slice key, struct slice value)
{
    fuzz_seed(ctx, value);
    return 0;
}

static void seeds(void)
{
    static const char *const keys[] = {"/registry/pods/a", "/registry/pods/a",
                                       "/registry/pods/web-1", last_key};
    char path[300], value[300];
    struct kvdb *db;
    struct mvcc *m;
    snprintf(path, sizeof path, "%s/store", fuzz_directory());
    CHECK(kvdb_open(&(struct kvdb_config){.path = path, .no_thread = true},
                    &db) == 0);
    CHECK(mvcc_open(&(struct mvcc_config){.db = db}, &m) == 0);
    mvcc_begin(m);
    mvcc_raise_revision(m, last_rev.main - 3);
    mvcc_end(m, 1, 1);
    memset(value, 'v', sizeof value);
    for (size_t i = 0; i < 4; i++) {
        struct mvcc_stat stat;
        if (i % 2 == 0) {
            mvcc_begin(m);
        }
        int err = mvcc_stat(m, slice_str(keys[i]), &stat);
        CHECK(mvcc_put(m, slice_str(keys[i]),
                       slice_of(value, i % 2 ? sizeof value : i), (int64_t)i,
                       err ? NULL : &stat) == 0);
        if (i % 2) {
            mvcc_end(m, 2 + i, 1);
        }
    }
    mvcc_flush(m, NULL, NULL);
    kvdb_drain(db);
    kvdb_each(db, KVDB_REV, seed_row, "block");
    kvdb_each(db, KVDB_INDEX, seed_row, "pack");
    mvcc_close(m);
    kvdb_close(db);
}

const struct fuzz_target fuzz_target = {
    .run = run, .seeds = seeds, .repair = repair};
