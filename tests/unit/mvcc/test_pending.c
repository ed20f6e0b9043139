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

static size_t index_rows(struct fixture *f)
{
    MDB_stat stat;
    assert_int_equal(
        mdb_stat(kvdb_reader(f->db), kvdb_dbi(f->db, KVDB_INDEX), &stat), 0);
    return stat.ms_entries;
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
    fixture_new(&f);
    for (int round = 0; round < 2; round++) {
        put_keys(&f, round * 100, 100);
        assert_int_equal(fixture_flush_records(&f), 0);
        assert_int_equal(index_rows(&f), round * 100);
        expect_format(&f, "cofre-kv 3");
        fixture_reopen(&f);
        assert_int_equal(f.index, round * 100 + 100);
        fixture_expect(&f, "key-000099", "key-000099");
        assert_int_equal(fixture_flush(&f), 0);
        assert_int_equal(index_rows(&f), round * 100 + 100);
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
    assert_int_equal(index_rows(&f), count * 100);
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
        assert_int_equal(index_rows(&f), 0);
        fixture_put(&f, "hot", "v");
        assert_int_equal(fixture_flush_records(&f), 0);
    }
    assert_int_equal(index_rows(&f), usual.versions_max + 1);
    /* The start makes them pending again, and no row is written twice. */
    fixture_reopen(&f);
    assert_int_equal(fixture_flush_records(&f), 0);
    assert_false(mvcc_index_lags(f.m));
    assert_int_equal(index_rows(&f), usual.versions_max + 2);
    fixture_close(&f);
}

/* A stop during a flush of records must leave a complete index. */
static void close_completes_a_queued_flush(void **state)
{
    struct fixture f;
    fixture_new_stepped(&f);
    put_keys(&f, 0, 10);
    mvcc_flush_records(f.m, NULL, NULL);
    put_keys(&f, 10, 10);
    mvcc_flush(f.m, NULL, NULL);
    fixture_reopen(&f);
    assert_int_equal(index_rows(&f), 20);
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
    assert_int_equal(index_rows(&f), 0);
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
    fixture_new(&f);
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
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
