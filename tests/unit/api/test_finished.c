/* A call stays open until its client has read the response. In the meantime, a
 * finished read must keep no memory except that response. */
#include "../apply/txns.h"
#include "../test.h"
#include "fakes.h"

enum {
    KEYS = APPLY_STEP_KEYS + 100, /* a range of all needs two slices */
    VALUE_BYTES = 200,
    KEPT_BYTES_MAX = 32 << 10, /* the call's arena, with a decoded Txn */
};

static struct memory_budget budget;

static int finished_set_up(void **state)
{
    static const uint8_t value[VALUE_BYTES];
    arena_init(&tx_arena);
    world_new(state);
    budget = (struct memory_budget){.unit = 8 << 20};
    fake.api->config.budget = &budget;
    fake.api->config.txn_ops_max = 128;
    fake.api->config.request_bytes_max = 1 << 20;
    mvcc_begin(fake.store.mvcc);
    for (int i = 0; i < KEYS; i++) {
        struct slice key = slice_str(arena_printf(&tx_arena, "m%04d", i));
        mvcc_put(fake.store.mvcc, key, slice_of(value, sizeof value), 0, NULL);
    }
    mvcc_end(fake.store.mvcc, ++fake.index, 1);
    store_flush(&fake.store);
    kvdb_drain(fake.store.db);
    return 0;
}

static int finished_tear_down(void **state)
{
    arena_release(&tx_arena);
    return world_free(state);
}

static Pb__RangeRequest all_keys(void)
{
    Pb__RangeRequest q = PB__RANGE_REQUEST__INIT;
    q.key = data_of("m");
    q.range_end = data_of("n");
    q.serializable = true;
    return q;
}

static void expect_little_kept(struct grpc_call *c, const void *request,
                               enum grpc_code code)
{
    assert_true(api_intercept(fake.api, c));
    call_pb(c, request);
    for (int i = 0; !c->finished; i++) {
        assert_true(i < 10000);
        api_run_scheduler(fake.api);
    }
    assert_int_equal(c->code, code);
    assert_int_equal(budget.bytes[MEMORY_READS], 0);
    buf_release(&c->sent);
    size_t before = __sanitizer_get_current_allocated_bytes();
    call_end(c);
    assert_in_range(before - __sanitizer_get_current_allocated_bytes(), 0,
                    KEPT_BYTES_MAX);
}

static void a_failed_range(void **state)
{
    struct grpc_call c;
    Pb__RangeRequest q = all_keys();
    call_init(&c, "/etcdserverpb.KV/Range");
    c.is_local = true;
    budget.unit = 256 << 10;
    expect_little_kept(&c, &q, GRPC_RESOURCE_EXHAUSTED);
}

static void a_long_range_with_a_short_response(void **state)
{
    struct grpc_call c;
    Pb__RangeRequest q = all_keys();
    q.min_mod_revision = INT32_MAX;
    assert_int_equal(buf_reserve(&fake.api->scratch, 4 * KEPT_BYTES_MAX), 0);
    call_init(&c, "/etcdserverpb.KV/Range");
    expect_little_kept(&c, &q, GRPC_OK);
}

static void a_sorted_stream(void **state)
{
    struct grpc_call c;
    Pb__RangeRequest q = all_keys();
    q.sort_target = PB__RANGE_REQUEST__SORT_TARGET__MOD;
    call_init(&c, "/etcdserverpb.KV/RangeStream");
    expect_little_kept(&c, &q, GRPC_OK);
}

static void a_txn_of_sorted_ranges(void **state)
{
    enum { COUNT = 32 };
    struct grpc_call c;
    Pb__RequestOp *last = get("m", "n", 0), *ops[COUNT];
    last->request_range->serializable = true;
    last->request_range->limit = 1;
    last->request_range->sort_order = PB__RANGE_REQUEST__SORT_ORDER__DESCEND;
    for (int i = 0; i < COUNT; i++) {
        ops[i] = last;
    }
    Pb__TxnRequest txn = PB__TXN_REQUEST__INIT;
    txn.success = ops;
    txn.n_success = COUNT;
    call_init(&c, "/etcdserverpb.KV/Txn");
    expect_little_kept(&c, &txn, GRPC_OK);
}

static void a_range_that_its_thread_keeps_giving_back(void **state)
{
    struct grpc_call c;
    Pb__RangeRequest q = all_keys();
    call_init(&c, "/etcdserverpb.KV/Range");
    c.thread = 1;
    c.must_yield = GRPC_MAY_RETURN;
    assert_true(api_intercept(fake.api, &c));
    call_pb(&c, &q);
    assert_non_null(c.work);
    for (int i = 0; i < 100 && !c.finished; i++) {
        if (c.work) {
            assert_true(c.work(&c, c.work_ctx));
            c.work = NULL;
            c.resume(&c);
        }
        api_run_scheduler(fake.api);
    }
    assert_in_range(c.arena.used, 0, KEPT_BYTES_MAX);
    expect(&c, GRPC_OK, "");
    call_end(&c);
}

/* Returns the memory of an idle watch that has read all old events. */
static size_t bytes_of_caught_up_watch(int thread)
{
    struct grpc_call c;
    Pb__WatchCreateRequest q = PB__WATCH_CREATE_REQUEST__INIT;
    Pb__WatchRequest r = PB__WATCH_REQUEST__INIT;
    q.key = data_of("w");
    q.start_revision = 1;
    r.request_union_case = PB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    r.create_request = &q;
    call_init(&c, "/etcdserverpb.Watch/Watch");
    c.thread = thread;
    c.discards = true;
    assert_true(api_intercept(fake.api, &c));
    call_pb(&c, &r);
    int round_count = 0;
    for (int i = 0; i < 100; i++) {
        api_run_scheduler(fake.api);
        if (c.work) {
            while (!c.work(&c, c.work_ctx)) {
            }
            c.work = NULL;
            c.returned(&c, c.work_ctx);
            round_count++;
        }
    }
    assert_int_equal(round_count > 0, thread > 0);
    size_t before = __sanitizer_get_current_allocated_bytes();
    call_end(&c);
    return before - __sanitizer_get_current_allocated_bytes();
}

static void a_watch_that_its_thread_has_brought_up_to_date(void **state)
{
    enum { REVISIONS = 3000, BOOKKEEPING_BYTES_MAX = 1 << 10 };
    for (int i = 0; i < REVISIONS; i++) {
        mvcc_begin(fake.store.mvcc);
        mvcc_put(fake.store.mvcc, slice_str("w"), slice_str("v"), 0, NULL);
        mvcc_end(fake.store.mvcc, ++fake.index, 1);
    }
    store_flush(&fake.store);
    kvdb_drain(fake.store.db);
    size_t on_loop = bytes_of_caught_up_watch(0);
    assert_in_range(bytes_of_caught_up_watch(1), 0,
                    on_loop + BOOKKEEPING_BYTES_MAX);
}

int main(void)
{
#define TEST(name) \
    cmocka_unit_test_setup_teardown(name, finished_set_up, finished_tear_down)
    const struct CMUnitTest tests[] = {
        TEST(a_failed_range),
        TEST(a_long_range_with_a_short_response),
        TEST(a_sorted_stream),
        TEST(a_txn_of_sorted_ranges),
        TEST(a_range_that_its_thread_keeps_giving_back),
        TEST(a_watch_that_its_thread_has_brought_up_to_date),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
