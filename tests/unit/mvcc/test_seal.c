/* A store of format 1, whose index has no checksums: they are added. */
#include "fixture.h"
#include "mvcc/internal.h"

enum { KEYS = 9000, CHECK_AT = 20 };

static MDB_txn *begin(struct fixture *f, unsigned flags)
{
    MDB_txn *txn;
    MDB_env *env = mdb_txn_env(kvdb_reader(f->db));
    assert_int_equal(mdb_txn_begin(env, NULL, flags, &txn), 0);
    return txn;
}

/* Counts the rows of the index with and without a checksum. */
static void count(struct fixture *f, int *ret_sealed, int *ret_open)
{
    MDB_txn *txn = begin(f, MDB_RDONLY);
    MDB_cursor *at;
    MDB_val k, v;
    *ret_sealed = *ret_open = 0;
    assert_int_equal(mdb_cursor_open(txn, kvdb_dbi(f->db, KVDB_INDEX), &at), 0);
    while (mdb_cursor_get(at, &k, &v, MDB_NEXT) == 0) {
        const uint8_t *check = (const uint8_t *)v.mv_data + CHECK_AT;
        *(check[0] || check[1] ? ret_sealed : ret_open) += 1;
    }
    mdb_cursor_close(at);
    mdb_txn_abort(txn);
}

/* Removes the checksums, so that the store has format 1. */
static void make_old(struct fixture *f)
{
    MDB_txn *txn = begin(f, 0);
    MDB_cursor *at;
    MDB_val k, v;
    assert_int_equal(mdb_cursor_open(txn, kvdb_dbi(f->db, KVDB_INDEX), &at), 0);
    while (mdb_cursor_get(at, &k, &v, MDB_NEXT) == 0) {
        uint8_t version[MVCC_VERSION_SIZE];
        memcpy(version, v.mv_data, sizeof version);
        version[CHECK_AT] = version[CHECK_AT + 1] = 0;
        v = (MDB_val){sizeof version, version};
        assert_int_equal(mdb_cursor_put(at, &k, &v, MDB_CURRENT), 0);
    }
    mdb_cursor_close(at);
    k = (MDB_val){6, (void *)(uintptr_t) "format"};
    v = (MDB_val){10, (void *)(uintptr_t) "cofre-kv 1"};
    assert_int_equal(mdb_put(txn, kvdb_dbi(f->db, KVDB_STATE), &k, &v, 0), 0);
    assert_int_equal(mdb_txn_commit(txn), 0);
}

static void fill(struct fixture *f)
{
    char key[600];
    for (int i = 0; i < KEYS; i++) {
        snprintf(key, sizeof key, "key-%05d", i);
        fixture_put(f, key, "1");
    }
    for (int i = 0; i < 200; i++) { /* enough versions for pages of their own */
        fixture_put(f, "key-00007", "again");
        fixture_put(f, "key-00008", "again");
    }
    fixture_delete(f, "key-00009");
    snprintf(key, sizeof key, "%0599d", 7);
    fixture_put(f, key, "long");
    assert_int_equal(fixture_flush(f), 0);
}

static void expect_all(struct fixture *f)
{
    struct mvcc_stat stat;
    assert_int_equal(mvcc_stat(f->m, slice_str("key-00007"), &stat), 0);
    assert_int_equal(stat.version, 201);
    fixture_expect(f, "key-00006", "1");
    fixture_expect(f, "key-00008", "again");
    fixture_expect(f, "key-00009", NULL);
    int64_t keys;
    const struct mvcc_range all = {
        .key = slice_of("\0", 1), .end = slice_of("\0", 1), .count_only = true};
    assert_int_equal(mvcc_range(f->m, &all, NULL, NULL, &keys), 0);
    assert_int_equal(keys, KEYS);
}

static void test_migrated(void **state)
{
    struct fixture f;
    int sealed, open, rows;
    fixture_new_as(&f, true, true);
    fill(&f);
    count(&f, &rows, &open);
    assert_int_equal(open, 0);
    assert_int_equal(rows, KEYS + 400 + 2);
    make_old(&f);

    fixture_reopen(&f);
    assert_true(kvdb_is_migrating(f.db));
    expect_all(&f);
    assert_true(kvdb_run(f.db)); /* runs one step before the store is closed */
    count(&f, &sealed, &open);
    assert_true(sealed > 0 && open > 0);

    fixture_reopen(&f);
    assert_true(kvdb_is_migrating(f.db));
    expect_all(&f);
    fixture_put(&f, "key-00006", "1");
    assert_int_equal(fixture_flush(&f), 0);
    kvdb_drain(f.db);
    count(&f, &sealed, &open);
    assert_int_equal(open, 0);
    assert_int_equal(sealed, rows + 1);

    fixture_reopen(&f);
    assert_false(kvdb_is_migrating(f.db));
    expect_all(&f);
    fixture_close(&f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_migrated),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
