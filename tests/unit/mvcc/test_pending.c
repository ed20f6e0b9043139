/* Rows of the index that stay in memory: when they are written, and what a
 * crash and damage do to them. test_model.c checks reads of them. */
#include "fixture.h"

#include "mvcc/internal.h"

static struct mvcc_flush_limits usual;

static int reset_limits(void **state)
{
    mvcc_flush_limits = usual;
    return 0;
}

static void put_keys(struct fixture *f, int first, int count)
{
    for (int i = first; i < first + count; i++) {
        char key[32];
        snprintf(key, sizeof key, "key-%06d", i);
        fixture_put(f, key, key);
    }
}

static void expect_format(struct fixture *f, const char *name)
{
    struct slice row;
    assert_int_equal(kvdb_get(f->db, KVDB_STATE, slice_str("format"), &row), 0);
    assert_true(slice_eq_str(row, name));
}

/* Earlier versions refuse the store exactly while they would miss rows. */
static void format_follows_the_index(void **state)
{
    struct fixture f;
    fixture_new_as(&f, false, true);
    for (int round = 0; round < 2; round++) {
        put_keys(&f, round * 100, 100);
        assert_int_equal(fixture_flush_records(&f), 0);
        assert_int_equal(fixture_version_count(&f), round * 100);
        expect_format(&f, "cofre-kv 3");
        fixture_reopen(&f);
        assert_int_equal(f.index, round * 100 + 100);
        fixture_expect(&f, "key-000099", "key-000099");
        assert_int_equal(fixture_flush(&f), 0);
        assert_int_equal(fixture_version_count(&f), round * 100 + 100);
        expect_format(&f, "cofre-kv 2");
        assert_false(mvcc_index_lags(f.m));
    }
    fixture_close(&f);
}

/* The number of flushes of 100 new keys each, up to the one that writes the
 * index. */
static int flushes_until_index(void)
{
    struct fixture f;
    int count = 0;
    fixture_new(&f);
    do {
        put_keys(&f, count++ * 100, 100);
        assert_int_equal(fixture_flush_records(&f), 0);
    } while (mvcc_index_lags(f.m) && count < 100);
    assert_int_equal(fixture_version_count(&f), count * 100);
    fixture_close(&f);
    mvcc_flush_limits = usual;
    return count;
}

static void each_limit_writes_the_index(void **state)
{
    mvcc_flush_limits.lag_max.records = 500;
    assert_int_equal(flushes_until_index(), 6);
    mvcc_flush_limits.lag_max.records = 499;
    assert_int_equal(flushes_until_index(), 5);
    mvcc_flush_limits.lag_max.bytes = 100 << 10;
    assert_in_range(flushes_until_index(), 5, 10);
    mvcc_flush_limits.pending_bytes_max = 30 << 10;
    assert_in_range(flushes_until_index(), 8, 13);
}

static void key_with_many_versions_is_written(void **state)
{
    struct fixture f;
    fixture_new(&f);
    put_keys(&f, 0, 1);
    for (uint32_t i = 0; i <= usual.versions_max; i++) {
        assert_int_equal(fixture_version_count(&f), 0);
        fixture_put(&f, "hot", "v");
        assert_int_equal(fixture_flush_records(&f), 0);
    }
    assert_int_equal(fixture_version_count(&f), usual.versions_max + 1);
    /* The start makes them pending again, and no row is written twice. */
    fixture_reopen(&f);
    assert_int_equal(fixture_flush_records(&f), 0);
    assert_false(mvcc_index_lags(f.m));
    assert_int_equal(fixture_version_count(&f), usual.versions_max + 2);
    fixture_close(&f);
}

/* A stop during a flush of records must leave a complete index. */
static void close_completes_a_queued_flush(void **state)
{
    struct fixture f;
    fixture_new_as(&f, true, true);
    put_keys(&f, 0, 10);
    mvcc_flush_records(f.m, NULL, NULL);
    put_keys(&f, 10, 10);
    mvcc_flush(f.m, NULL, NULL);
    fixture_reopen(&f);
    assert_int_equal(fixture_version_count(&f), 20);
    expect_format(&f, "cofre-kv 2");
    fixture_close(&f);
}

static void start_rebuilds_several_batches(void **state)
{
    enum { KEYS = 70000 };
    struct fixture f;
    int64_t count;
    fixture_new(&f);
    put_keys(&f, 0, KEYS);
    fixture_delete(&f, "key-000001");
    fixture_put(&f, "key-000002", "new");
    assert_int_equal(fixture_flush_records(&f), 0);
    fixture_reopen(&f);
    assert_int_equal(fixture_version_count(&f), 0);
    fixture_expect(&f, "key-000001", NULL);
    fixture_expect(&f, "key-000002", "new");
    struct mvcc_range all = {
        .key = slice_str("k"), .end = slice_str("l"), .count_only = true};
    assert_int_equal(mvcc_range(f.m, &all, NULL, NULL, &count), 0);
    assert_int_equal(count, KEYS - 1);
    fixture_close(&f);
}

struct loss {
    struct kvdb_job job;
    MDB_dbi table;
    int64_t revision;
};

static int lose_record(struct kvdb_job *job, MDB_txn *txn)
{
    struct loss *l = container_of(job, struct loss, job);
    uint8_t rev[MVCC_REV_SIZE];
    mvcc_rev_encode(l->revision, 0, rev);
    return kvdb_err(mdb_del(txn, l->table, &(MDB_val){sizeof rev, rev}, NULL));
}

static void record_is_lost(struct kvdb_job *job, int err)
{
    assert_int_equal(err, 0);
}

static void on_snapshot(void *ctx, struct mvcc_snapshot *snapshot, int err)
{
    *(int *)ctx = err;
    mvcc_snapshot_close(snapshot);
}

/* Without the check the key would have its older value. A repair can still
 * read the other records, and leaves the lag as it is. */
static void missing_record_is_damage(void **state)
{
    struct fixture f;
    fixture_new_as(&f, false, true);
    fixture_put(&f, "key", "old");
    assert_int_equal(fixture_flush(&f), 0);
    fixture_put(&f, "key", "new");
    struct loss l = {.job = {.run = lose_record, .done = record_is_lost},
                     .table = kvdb_dbi(f.db, KVDB_REV),
                     .revision = mvcc_revision(f.m)};
    put_keys(&f, 0, 10);
    assert_int_equal(fixture_flush_records(&f), 0);
    kvdb_submit(f.db, &l.job);
    mvcc_close(f.m);
    struct mvcc_config config = {.db = f.db, .only_snapshots = true};
    assert_int_equal(mvcc_open(&config, &f.m), 0);
    int err = 1;
    mvcc_snapshot_open(f.m, on_snapshot, &err);
    kvdb_drain(f.db);
    assert_int_equal(err, 0);
    mvcc_close(f.m);
    config.only_snapshots = false;
    assert_int_equal(mvcc_open(&config, &f.m), ERR_CORRUPT);
    assert_non_null(strstr(kvdb_damage()->what, "10 records after revision 2"));
    kvdb_close(f.db);
}

/* XORs `count` bytes of the record of a revision, from `at` on. */
struct flip {
    struct kvdb_job job;
    MDB_dbi table;
    int64_t revision;
    size_t at, count;
    size_t size; /* result: the size of the record */
};

static int flip_row(struct kvdb_job *job, MDB_txn *txn)
{
    struct flip *l = container_of(job, struct flip, job);
    uint8_t rev[MVCC_REV_SIZE], row[128];
    MDB_val k = {sizeof rev, rev};
    struct mvcc_records r;
    assert_int_equal(mvcc_records_open(txn, l->table, &r), 0);
    assert_int_equal(mvcc_records_find(&r, (struct mvcc_rev){l->revision, 0}),
                     0);
    mvcc_records_close(&r);
    mvcc_rev_encode(r.block.last.main, r.block.last.sub, rev);
    l->size = mvcc_records_bytes(&r).size;
    memcpy(row, r.block.value.data, r.block.value.size);
    uint8_t *record = row + (mvcc_records_bytes(&r).data - r.block.value.data);
    for (size_t i = l->at; i < l->at + l->count; i++) {
        record[i] ^= (uint8_t)(1 + 37 * i % 255);
    }
    return kvdb_err(
        mdb_put(txn, l->table, &k, &(MDB_val){r.block.value.size, row}, 0));
}

static size_t flip(struct fixture *f, int64_t revision, size_t at, size_t count)
{
    struct flip l = {.job = {.run = flip_row, .done = record_is_lost},
                     .table = kvdb_dbi(f->db, KVDB_REV),
                     .revision = revision,
                     .at = at,
                     .count = count};
    kvdb_submit(f->db, &l.job);
    kvdb_drain(f->db);
    return l.size;
}

enum { BAD_REVISION = 4, GONE_REVISION = 5, BAD_LEASE = 77 };

/* The index has only the old versions of "bad" and "gone". The lag spans two
 * flushes. */
static void lag_behind_changes(struct fixture *f)
{
    fixture_new(f);
    fixture_put(f, "bad", "old");
    fixture_put(f, "gone", "old");
    assert_int_equal(fixture_flush(f), 0);
    mvcc_begin(f->m);
    fixture_put_one(f, slice_str("bad"), slice_str("a new value"), BAD_LEASE);
    mvcc_end(f->m, ++f->index, 1);
    assert_int_equal(fixture_flush_records(f), 0);
    fixture_delete(f, "gone");
    fixture_put(f, "good", "v");
    assert_int_equal(fixture_flush_records(f), 0);
}

static int restart(struct fixture *f)
{
    mvcc_close(f->m);
    f->m = NULL;
    return mvcc_open(&(struct mvcc_config){.db = f->db}, &f->m);
}

static void note_lease(void *ctx, int64_t lease, struct slice key)
{
    assert_true(slice_eq_str(key, "bad"));
    *(int64_t *)ctx = lease;
}

static void only_bad_is_unreadable(struct fixture *f)
{
    struct mvcc_kv kv;
    struct mvcc_range all = {
        .key = slice_of("", 1), .end = slice_of("", 1), .count_only = true};
    int64_t count, lease = 0;
    assert_int_equal(restart(f), 0);
    assert_int_equal(mvcc_get(f->m, slice_str("bad"), &kv), ERR_CORRUPT);
    fixture_expect(f, "good", "v");
    fixture_expect(f, "gone", NULL);
    assert_int_equal(mvcc_range(f->m, &all, NULL, NULL, &count), 0);
    assert_int_equal(count, 2);
    assert_int_equal(mvcc_each_leased(f->m, note_lease, &lease), 0);
    assert_int_equal(lease, BAD_LEASE);
}

static void any_damaged_byte_costs_one_key(void **state)
{
    struct fixture f;
    lag_behind_changes(&f);
    size_t size = flip(&f, BAD_REVISION, 0, 0);
    size_t gone_size = flip(&f, GONE_REVISION, 0, 0);
    for (size_t at = 0; at < size; at++) {
        flip(&f, BAD_REVISION, at, 1);
        flip(&f, GONE_REVISION, at % gone_size, 1);
        only_bad_is_unreadable(&f);
        flip(&f, BAD_REVISION, at, 1);
        flip(&f, GONE_REVISION, at % gone_size, 1);
    }
    fixture_close(&f);
}

static void damaged_value_costs_one_key(void **state)
{
    struct fixture f;
    lag_behind_changes(&f);
    flip(&f, BAD_REVISION, flip(&f, BAD_REVISION, 0, 0) - 12, 10);
    only_bad_is_unreadable(&f);
    assert_int_equal(fixture_flush(&f), 0); /* as an orderly stop does */
    only_bad_is_unreadable(&f);
    fixture_close(&f);
}

/* Any key could have an older value than its last one. */
static void unknown_key_prevents_the_start(void **state)
{
    struct fixture f;
    lag_behind_changes(&f);
    flip(&f, BAD_REVISION, MVCC_RECORD_HEAD_SIZE + 2, 3);
    assert_int_equal(restart(&f), ERR_CORRUPT);
    fixture_close(&f);
}

int main(void)
{
    usual = mvcc_flush_limits;
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(format_follows_the_index),
        cmocka_unit_test_teardown(each_limit_writes_the_index, reset_limits),
        cmocka_unit_test(key_with_many_versions_is_written),
        cmocka_unit_test(close_completes_a_queued_flush),
        cmocka_unit_test(start_rebuilds_several_batches),
        cmocka_unit_test(missing_record_is_damage),
        cmocka_unit_test(any_damaged_byte_costs_one_key),
        cmocka_unit_test(damaged_value_costs_one_key),
        cmocka_unit_test(unknown_key_prevents_the_start),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
