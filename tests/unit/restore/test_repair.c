/* Damage to LMDB's own structures, followed by a compaction and a repair. */
#include <fcntl.h>
#include <sys/stat.h>

#include "../mvcc/fixture.h"

#include "base/file.h"
#include "base/rng.h"
#include "lifecycle/lifecycle.h"
#include "restore/restore.h"
#include "wal/wal.h"

enum {
    KEYS = 2000, /* Their blocks need several leaf pages. */
    VALUE_BYTES = 950,
    /* Offsets in a page of LMDB. */
    COUNT_AT =
        12, /* the number of overflow pages, or the end of the pointers */
    CONTENT_AT = 16,
};

static struct fixture f;
static bool is_listed[KEYS], is_deleted[KEYS];
static size_t page_size;

static const char *key_of(int number)
{
    static char key[32];
    snprintf(key, sizeof key, "key-%04d", number);
    return key;
}

static void put_key(int number)
{
    uint8_t value[VALUE_BYTES];
    struct rng rng = {(uint64_t)number};
    for (size_t i = 0; i < sizeof value; i++) {
        value[i] = (uint8_t)rng_next(&rng);
    }
    mvcc_begin(f.m);
    fixture_put_one(&f, slice_str(key_of(number)),
                    slice_of(value, sizeof value), 0);
    mvcc_end(f.m, ++f.index, 1);
}

static int fill_store(void **state)
{
    memset(is_listed, 0, sizeof is_listed);
    memset(is_deleted, 0, sizeof is_deleted);
    fixture_new_stepped(&f);
    for (int i = 0; i < KEYS; i++) {
        put_key(i);
    }
    return fixture_flush(&f);
}

/* ---- damage ---- */

static uint64_t offset_of(const void *address)
{
    uint64_t offset;
    assert_true(kvdb_find_place(address, &offset));
    return offset;
}

static void overwrite(uint64_t offset, const void *bytes, size_t size)
{
    int fd = open(FIXTURE_PATH, O_RDWR | O_CLOEXEC);
    assert_int_equal(pwrite(fd, bytes, size, (off_t)offset), size);
    close(fd);
}

static void zero_page(const void *address)
{
    void *zeros = mem_zalloc(page_size);
    overwrite(offset_of(address) / page_size * page_size, zeros, page_size);
    free(zeros);
}

struct row {
    const uint8_t *key, *value;
};

static struct row row_from(enum kvdb_table table, struct slice key)
{
    MDB_cursor *cursor;
    MDB_val k = kvdb_val(key), v;
    assert_int_equal(
        mdb_cursor_open(kvdb_reader(f.db), kvdb_dbi(f.db, table), &cursor), 0);
    assert_int_equal(mdb_cursor_get(cursor, &k, &v, MDB_SET_RANGE), 0);
    mdb_cursor_close(cursor);
    return (struct row){k.mv_data, v.mv_data};
}

static struct row block_of(int number)
{
    uint8_t key[MVCC_REV_SIZE];
    mvcc_rev_encode(number + 2, 0, key);
    return row_from(KVDB_REV, slice_of(key, sizeof key));
}

/* Deletes the last key of the block, and compacts its tombstone too. */
static int delete_and_compact(struct row block)
{
    int number = (int)mvcc_rev_decode(block.key).main - 2;
    is_deleted[number] = true;
    fixture_delete(&f, key_of(number));
    fixture_put(&f, "later", "1");
    return fixture_compact(&f, mvcc_revision(f.m));
}

/* ---- the repair ---- */

static void note_lost(void *ctx, const struct restore_lost *l)
{
    for (int i = 0; i < KEYS; i++) {
        is_listed[i] |= slice_eq_str(l->key, key_of(i));
    }
}

static void move_to_member(void)
{
    fixture_close(&f);
    assert_int_equal(rename(FIXTURE_PATH, "member/store.mdb"), 0);
}

/* Returns the number of lost keys, which must be exactly the listed ones. */
static int repair(void)
{
    bool has_peers;
    int lost = 0;
    uint64_t index = f.index;
    move_to_member();
    assert_int_equal(restore_repair(".", note_lost, NULL, &has_peers), 0);
    assert_int_equal(rename("member/store.mdb", FIXTURE_PATH), 0);
    fixture_open(&f);
    assert_int_equal(f.index, index);
    for (int i = 0; i < KEYS; i++) {
        struct mvcc_kv kv;
        bool exists = mvcc_get(f.m, slice_str(key_of(i)), &kv) == 0;
        assert_int_equal(is_listed[i], exists == is_deleted[i]);
        lost += is_listed[i];
    }
    fixture_close(&f);
    return lost;
}

static void leaf_page_costs_only_its_keys(void **state)
{
    static const int numbers[] = {0, KEYS / 2, KEYS - 1};
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++) {
        assert_int_equal(fill_store(state), 0);
        const uint8_t *leaf = block_of(numbers[i]).key;
        int count = 0;
        for (int n = 0; n < KEYS; n++) {
            count += offset_of(block_of(n).key) / page_size ==
                     offset_of(leaf) / page_size;
        }
        zero_page(leaf);
        assert_int_equal(repair(), count);
    }
}

static void compaction_leaves_a_destroyed_block_to_the_repair(void **state)
{
    zero_page(block_of(100).value);
    assert_int_equal(delete_and_compact(block_of(100)), 0);
    assert_in_range(repair(), 1, 40);
}

static void compaction_frees_no_pages_of_other_blocks(void **state)
{
    const uint32_t count = 65;
    overwrite(offset_of(block_of(100).value) - CONTENT_AT + COUNT_AT, &count,
              sizeof count);
    assert_int_equal(delete_and_compact(block_of(100)), ERR_CORRUPT);
    assert_int_equal(repair(), 0);
}

static void damaged_head_revives_no_deleted_key(void **state)
{
    overwrite(offset_of(block_of(100).value), "\0\2", 2);
    assert_int_equal(delete_and_compact(block_of(100)), 0);
    assert_int_equal(repair(), 0);
}

static void compaction_keeps_values_that_the_index_hides(void **state)
{
    const uint8_t *key = row_from(KVDB_INDEX, slice_str(key_of(0))).key;
    const uint8_t *at = key - offset_of(key) % page_size + COUNT_AT;
    uint16_t end;
    memcpy(&end, at, sizeof end);
    end -= sizeof end;
    overwrite(offset_of(at), &end, sizeof end);
    assert_int_equal(fixture_compact(&f, mvcc_revision(f.m)), ERR_CORRUPT);
    assert_int_equal(repair(), 0);
}

static void damaged_key_is_named_after_a_crash(void **state)
{
    struct mvcc_kv kv;
    fixture_delete(&f, key_of(7));
    assert_int_equal(fixture_flush(&f), 0);
    put_key(7);
    assert_int_equal(fixture_flush_records(&f), 0);
    assert_true(mvcc_index_lags(f.m));
    assert_int_equal(mvcc_get(f.m, slice_str(key_of(7)), &kv), 0);
    overwrite(offset_of(memchr(kv.encoded.data, '7', kv.encoded.size)), "6", 1);
    assert_int_equal(repair(), 1);
}

static void applied_index_comes_from_the_row_with_a_checksum(void **state)
{
    struct row row = row_from(KVDB_META, slice_str("consistent_index"));
    overwrite(offset_of(row.value) + 5, "\1", 1);
    assert_int_equal(repair(), 0);
}

/* The log still has the lost records, so a store that is rebuilt from it would
 * differ from the repaired one. */
static void lost_records_forbid_a_rebuild_from_the_log(void **state)
{
    struct buf json = BUF_INIT(SIZE_MAX);
    struct lifecycle s;
    unlink("member/" LIFECYCLE_FILE);
    zero_page(block_of(100).key);
    assert_int_not_equal(repair(), 0);
    assert_int_equal(file_read("member/" LIFECYCLE_FILE, &json), 0);
    assert_int_equal(lifecycle_decode(buf_slice(&json), &s), 0);
    assert_true(s.store_differs);
    buf_release(&json);
}

/* Without them, the writes of another branch could not be reported. */
static void epochs_are_kept(void **state)
{
    const struct lineage l = {.index = 1, .count = 1, .epochs[0] = {7, 1, 1}};
    struct bytes *encoded = lineage_encode(&l);
    struct slice row;
    kvdb_stage_put(f.db, KVDB_STATE, slice_str(LINEAGE_ROW),
                   bytes_slice(encoded));
    fixture_put(&f, "later", "1");
    assert_int_equal(fixture_flush(&f), 0);
    assert_int_equal(repair(), 0);
    fixture_open(&f);
    assert_int_equal(kvdb_get(f.db, KVDB_STATE, slice_str(LINEAGE_ROW), &row),
                     0);
    assert_true(slice_eq(row, bytes_slice(encoded)));
    fixture_close(&f);
    bytes_unref(encoded);
}

static void check_resumes_no_defragmentation(void **state)
{
    struct restore_check check;
    struct stat before, after;
    mvcc_defragment(f.m, NULL, NULL);
    assert_true(kvdb_run(f.db));
    kvdb_cancel(f.db);
    move_to_member();
    assert_int_equal(stat("member/store.mdb", &before), 0);
    assert_int_equal(restore_check(".", &check), 0);
    assert_int_equal(stat("member/store.mdb", &after), 0);
    assert_int_equal(before.st_ino, after.st_ino);
}

static int make_log(void **state)
{
    const struct wal_config config = {.dir = "member/wal",
                                      .segment_bytes = 64 << 10,
                                      .no_fsync = true,
                                      .no_thread = true,
                                      .fatal = fixture_fatal,
                                      .ctx = &f};
    struct wal *w;
    mkdir("member", 0700);
    assert_int_equal(wal_create(&config, &(struct wal_identity){1, 2}, &w), 0);
    wal_close(w);
    return 0;
}

int main(void)
{
    page_size = (size_t)sysconf(_SC_PAGESIZE);
    if (page_size != 4096) {
        return 0; /* Blocks have no pages of their own. */
    }
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(
            compaction_leaves_a_destroyed_block_to_the_repair, fill_store),
        cmocka_unit_test_setup(compaction_frees_no_pages_of_other_blocks,
                               fill_store),
        cmocka_unit_test_setup(damaged_head_revives_no_deleted_key, fill_store),
        cmocka_unit_test_setup(compaction_keeps_values_that_the_index_hides,
                               fill_store),
        cmocka_unit_test_setup(damaged_key_is_named_after_a_crash, fill_store),
        cmocka_unit_test_setup(applied_index_comes_from_the_row_with_a_checksum,
                               fill_store),
        cmocka_unit_test_setup(check_resumes_no_defragmentation, fill_store),
        cmocka_unit_test_setup(lost_records_forbid_a_rebuild_from_the_log,
                               fill_store),
        cmocka_unit_test_setup(epochs_are_kept, fill_store),
        cmocka_unit_test(leaf_page_costs_only_its_keys),
    };
    return cmocka_run_group_tests(tests, make_log, NULL);
}
