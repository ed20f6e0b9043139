/* Quotas, where the order of calls and the time matter. */
#include "../test.h"
#include "base/rng.h"
#include "fakes.h"

static uint8_t zeros[1500];

static void set_quota(const char *prefix, int64_t bytes)
{
    struct grpc_call c;
    Pblim__SetRequest r = PBLIM__SET_REQUEST__INIT;
    r.prefix = data_of(prefix);
    r.max_bytes = bytes;
    call_init(&c, "/cofre.Limits/Set");
    call_pb(&c, &r);
    commit_all();
    expect(&c, GRPC_OK, "");
    call_end(&c);
}

static const struct quota_account *account_of(const char *prefix)
{
    return quota_get(fake.api->book, slice_str(prefix));
}

static void begin_put(struct grpc_call *c, const char *key, size_t size)
{
    Pb__PutRequest p = PB__PUT_REQUEST__INIT;
    p.key = data_of(key);
    p.value = (ProtobufCBinaryData){size, zeros};
    call_init(c, "/etcdserverpb.KV/Put");
    call_pb(c, &p);
}

static enum grpc_code put(const char *key, size_t size)
{
    struct grpc_call c;
    begin_put(&c, key, size);
    commit_all();
    assert_true(c.finished);
    call_end(&c);
    return c.code;
}

static void writes_in_flight_count_until_they_end(void **state)
{
    struct grpc_call first, second;
    set_quota("a", 1000);
    begin_put(&first, "a1", 598);
    begin_put(&second, "a2", 399);
    expect(&second, GRPC_RESOURCE_EXHAUSTED,
           "cofre: the quota of \"a\" is exceeded: its limit is 1000 bytes, "
           "600 are in use, and the write adds 401");
    call_end(&second);
    fail_proposals(ERR_DROPPED);
    call_end(&first);
    assert_int_equal(put("a2", 998), GRPC_OK);
    assert_int_equal(account_of("a")->reserved.bytes, 0);
}

static void concurrent_puts_through_one_member_stay_below_it(void **state)
{
    enum { CALLS = 8, LIMIT = 6000 };
    struct grpc_call calls[CALLS];
    struct rng r = {test_env_number("SEED", 1)};
    int refused = 0, accepted = 0;
    set_quota("a", LIMIT);
    set_quota("a1", LIMIT / 3);
    for (int round = 0; round < 500; round++) {
        for (int i = 0; i < CALLS; i++) {
            char key[] = {'a', (char)('0' + rng_below(&r, 3)), (char)('0' + i),
                          0};
            begin_put(&calls[i], key, rng_below(&r, 700));
        }
        commit_all();
        for (int i = 0; i < CALLS; i++) {
            refused += calls[i].code == GRPC_RESOURCE_EXHAUSTED;
            accepted += calls[i].code == GRPC_OK;
            call_end(&calls[i]);
        }
        assert_in_range(account_of("a")->used.bytes, 0, LIMIT);
        assert_in_range(account_of("a1")->used.bytes, 0, LIMIT / 3);
    }
    assert_int_equal(refused + accepted, 500 * CALLS);
    assert_true(refused > 500 && accepted > 500);
}

/* Deletes `old`, or all from it on if it is `key`, and puts `key` unless it is
 * NULL. */
static void begin_rename(struct grpc_call *c, const char *old, const char *key,
                         size_t size)
{
    Pb__DeleteRangeRequest d = PB__DELETE_RANGE_REQUEST__INIT;
    Pb__PutRequest p = PB__PUT_REQUEST__INIT;
    Pb__RequestOp first = PB__REQUEST_OP__INIT, second = first;
    Pb__RequestOp *ops[] = {&first, &second};
    Pb__TxnRequest txn = PB__TXN_REQUEST__INIT;
    d.key = data_of(old);
    d.range_end = (ProtobufCBinaryData){key == old, zeros};
    first.request_case = PB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE;
    first.request_delete_range = &d;
    p.key = data_of(key ? key : "");
    p.value = (ProtobufCBinaryData){size, zeros};
    second.request_case = PB__REQUEST_OP__REQUEST_REQUEST_PUT;
    second.request_put = &p;
    txn.success = ops;
    txn.n_success = key ? 2 : 1;
    call_init(c, "/etcdserverpb.KV/Txn");
    call_pb(c, &txn);
}

static void concurrent_renames_and_overwrites_stay_below_it(void **state)
{
    enum { CALLS = 6, KEYS = 16, LIMIT = 500 };
    struct grpc_call calls[CALLS];
    struct rng r = {test_env_number("SEED", 1)};
    int refused = 0;
    set_quota("a", LIMIT);
    for (int round = 0; round < 1000; round++) {
        for (int i = 0; i < CALLS; i++) {
            uint64_t from = rng_below(&r, KEYS), kind = rng_below(&r, 8);
            uint64_t to = (from + 1 + rng_below(&r, KEYS - 1)) % KEYS;
            const char old[] = {'a', (char)('a' + from), 0};
            const char key[] = {'a', (char)('a' + to), 0};
            size_t size = rng_below(&r, 4) ? 98 : 48;
            if (kind < 4) {
                begin_put(&calls[i], key, size);
            } else {
                begin_rename(&calls[i], old, kind == 4 ? NULL : key, size);
            }
        }
        commit_all();
        for (int i = 0; i < CALLS; i++) {
            refused += calls[i].code != GRPC_OK;
            call_end(&calls[i]);
        }
        assert_in_range(account_of("a")->used.bytes, 0, LIMIT);
    }
    assert_in_range(refused, 500, 1000 * CALLS - 1000);
}

static void a_full_prefix_takes_overwrites_and_one_rename(void **state)
{
    struct grpc_call first, second;
    set_quota("a", 200);
    assert_int_equal(put("a1", 98), GRPC_OK);
    assert_int_equal(put("a2", 98), GRPC_OK);
    for (int renames = 0; renames <= 1; renames++) {
        if (renames) {
            begin_rename(&first, "a1", "a3", 98);
        } else {
            begin_put(&first, "a1", 98);
        }
        begin_put(&second, "a1", 98);
        commit_all();
        assert_int_equal(first.code, GRPC_OK);
        assert_int_equal(second.code,
                         renames ? GRPC_RESOURCE_EXHAUSTED : GRPC_OK);
        call_end(&first);
        call_end(&second);
    }
    assert_non_null(strstr(second.text, "try again"));
}

static void a_key_that_is_deleted_and_put_frees_its_space_once(void **state)
{
    const char *key = "a1";
    set_quota("a", 100);
    assert_int_equal(put(key, 98), GRPC_OK);
    for (size_t size = 98; size <= 99; size++) {
        struct grpc_call c;
        begin_rename(&c, key, key, size);
        commit_all();
        assert_int_equal(c.code,
                         size == 98 ? GRPC_OK : GRPC_RESOURCE_EXHAUSTED);
        call_end(&c);
    }
}

/* The branch that would not run counts too, and so does a nested Txn. */
static void each_branch_of_a_txn_has_to_fit(void **state)
{
    Pb__PutRequest p = PB__PUT_REQUEST__INIT;
    Pb__RequestOp op = PB__REQUEST_OP__INIT, *ops = &op;
    Pb__RequestOp nested = PB__REQUEST_OP__INIT, *nested_ops = &nested;
    Pb__TxnRequest inner = PB__TXN_REQUEST__INIT, outer = inner;
    p.key = data_of("a1");
    p.value.data = zeros;
    op.request_case = PB__REQUEST_OP__REQUEST_REQUEST_PUT;
    op.request_put = &p;
    inner.n_failure = outer.n_success = 1;
    inner.failure = &ops;
    nested.request_case = PB__REQUEST_OP__REQUEST_REQUEST_TXN;
    nested.request_txn = &inner;
    outer.success = &nested_ops;
    set_quota("a", 100);
    for (int i = 0; i < 4; i++) {
        struct grpc_call c;
        p.value.len = i % 2 ? 99 : 98;
        call_init(&c, "/etcdserverpb.KV/Txn");
        call_pb(&c, i < 2 ? &inner : &outer);
        commit_all();
        assert_int_equal(c.code, i % 2 ? GRPC_RESOURCE_EXHAUSTED : GRPC_OK);
        call_end(&c);
    }
}

static void a_key_in_a_loop_cannot_fill_the_store(void **state)
{
    uint64_t quota = fake.api->config.quota_bytes = 4 << 20;
    int count = 0;
    set_quota("a", 10000);
    tick(100);
    while (put("a1", sizeof zeros) == GRPC_OK) {
        assert_in_range(++count, 0, quota / 2 / sizeof zeros);
    }
    assert_true(count > (int)(quota / 8 / sizeof zeros));
    assert_int_equal(put("b1", sizeof zeros), GRPC_OK);
    /* Other tenants keep five minutes of history. */
    for (int s = 0; s < 11 * 60; s++) {
        tick(1000);
        commit_all();
        assert_true(s > 295 || mvcc_compact_revision(fake.store.mvcc) < count);
    }
    assert_true(mvcc_compact_revision(fake.store.mvcc) > count);
    assert_int_equal(put("a1", sizeof zeros), GRPC_OK);
}

static void a_quiet_prefix_borrows_while_a_churning_one_is_stopped(void **state)
{
    fake.api->config.quota_bytes = 4 << 20;
    set_quota("a", 10000);
    set_quota("b", 10000);
    tick(100);
    for (int i = 0; i < 20; i++) {
        assert_int_equal(put("b1", sizeof zeros), GRPC_OK);
    }
    for (int i = 0; put("a1", sizeof zeros) == GRPC_OK; i++) {
        assert_true(i < 2000);
    }
    assert_int_equal(put("b1", sizeof zeros), GRPC_OK);
}

/* The quotas add up to 99 % of the store's, and each key is tiny or large. */
static void quotas_below_that_of_the_store_raise_no_alarm(void **state)
{
    enum { QUOTA = 3 << 20 };
    static const char *const prefixes[] = {"a", "b", "c"};
    struct rng r = {test_env_number("SEED", 1)};
    fake.api->config.quota_bytes = QUOTA;
    for (int i = 0; i < 3; i++) {
        set_quota(prefixes[i], QUOTA / 100 * 33);
    }
    tick(100);
    for (int i = 0; i < 3; i++) {
        char key[16];
        int count = 0;
        do {
            snprintf(key, sizeof key, "%s%08x", prefixes[i],
                     (unsigned)rng_below(&r, INT32_MAX));
            if (++count % 500 == 0) {
                store_flush(&fake.store);
            }
        } while (put(key, i == 0 ? 1 : sizeof zeros) == GRPC_OK);
        assert_true(count > 100 || i == 2);
        assert_false(api_alarm_is_raised(fake.api, 7, PB__ALARM_TYPE__NOSPACE));
    }
    assert_int_equal(put("other", 1), GRPC_OK);
}

static void a_watch_that_the_server_cancels_stops_counting(void **state)
{
    struct grpc_call c;
    Pb__CompactionRequest compaction = PB__COMPACTION_REQUEST__INIT;
    Pb__WatchCreateRequest create = PB__WATCH_CREATE_REQUEST__INIT;
    Pb__WatchRequest watch = PB__WATCH_REQUEST__INIT;
    assert_int_equal(put("a1", 1), GRPC_OK);
    compaction.revision = mvcc_revision(fake.store.mvcc);
    call_init(&c, "/etcdserverpb.KV/Compact");
    call_pb(&c, &compaction);
    commit_all();
    call_end(&c);
    watch.request_union_case = PB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    watch.create_request = &create;
    create.key = data_of("a1");
    call_init(&c, "/etcdserverpb.Watch/Watch");
    assert_true(api_intercept(fake.api, &c));
    call_pb(&c, &watch);
    create.start_revision = 1;
    call_pb(&c, &watch);
    assert_int_equal(api_charged_tenant(&c)->watch_count, 2);
    api_run_scheduler(fake.api);
    assert_int_equal(api_charged_tenant(&c)->watch_count, 1);
    call_end(&c);
}

static void a_start_reads_the_use_unless_it_is_outdated(void **state)
{
    struct limits *l = fake.api->limits;
    assert_int_equal(put("a1", 98), GRPC_OK);
    set_quota("a", 1000);
    assert_int_equal(put("a2", 48), GRPC_OK);
    store_flush(&fake.store);
    assert_int_equal(limits_load(l, fake.store.db, fake.store.mvcc), 0);
    assert_true(account_of("a")->is_counted);
    assert_int_equal(account_of("a")->used.bytes, 150);

    /* A program that does not know the rows changes a key. */
    mvcc_observe(fake.store.mvcc, NULL);
    assert_int_equal(put("a3", 8), GRPC_OK);
    store_flush(&fake.store);
    assert_int_equal(limits_load(l, fake.store.db, fake.store.mvcc), 0);
    assert_false(account_of("a")->is_counted);
    commit_all();
    assert_true(account_of("a")->is_counted);
    assert_int_equal(account_of("a")->used.bytes, 160);
}

static void pending_puts_that_keep_their_value_count_as_history(void **state)
{
    enum { CALLS = 1000 };
    struct grpc_call *calls = calloc(CALLS, sizeof *calls);
    Pb__PutRequest p = PB__PUT_REQUEST__INIT;
    p.key = data_of("a1");
    p.ignore_value = true;
    fake.api->config.quota_bytes = 1 << 20;
    set_quota("a", 100000);
    assert_int_equal(put("a1", sizeof zeros), GRPC_OK);
    for (int i = 0; i < CALLS; i++) {
        call_init(&calls[i], "/etcdserverpb.KV/Put");
        call_pb(&calls[i], &p);
    }
    commit_all();
    size_t stored = 0;
    for (int i = 0; i < CALLS; i++) {
        stored += calls[i].code == GRPC_OK ? sizeof zeros : 0;
        call_end(&calls[i]);
    }
    assert_in_range(stored, sizeof zeros, 1 << 20);
    free(calls);
}

/* A scan for each report would let any user stall a node with many quotas. */
static void reports_scan_the_quotas_once_in_a_pass(void **state)
{
    struct api_limit_stats stats;
    set_quota("a", 100);
    api_get_limit_stats(fake.api, &stats);
    assert_int_equal(put("a1", 88), GRPC_OK);
    api_get_limit_stats(fake.api, &stats);
    assert_int_equal(stats.nearly_full_count, 0);
    api_pass_end(&fake.api->passes->hook);
    api_get_limit_stats(fake.api, &stats);
    assert_int_equal(stats.nearly_full_count, 1);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, world_new, world_free)
    const struct CMUnitTest tests[] = {
        TEST(writes_in_flight_count_until_they_end),
        TEST(concurrent_puts_through_one_member_stay_below_it),
        TEST(concurrent_renames_and_overwrites_stay_below_it),
        TEST(a_full_prefix_takes_overwrites_and_one_rename),
        TEST(a_key_that_is_deleted_and_put_frees_its_space_once),
        TEST(each_branch_of_a_txn_has_to_fit),
        TEST(a_key_in_a_loop_cannot_fill_the_store),
        TEST(pending_puts_that_keep_their_value_count_as_history),
        TEST(reports_scan_the_quotas_once_in_a_pass),
        TEST(a_quiet_prefix_borrows_while_a_churning_one_is_stopped),
        TEST(quotas_below_that_of_the_store_raise_no_alarm),
        TEST(a_watch_that_the_server_cancels_stops_counting),
        TEST(a_start_reads_the_use_unless_it_is_outdated),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
