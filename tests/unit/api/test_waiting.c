/* Thousands of reads can wait for their next slice or for their clients. So the
 * limits must count what each of them keeps, whatever it has read so far. */
#include "../apply/txns.h"
#include "../test.h"
#include "fakes.h"

enum {
    LARGE_BYTES = 1 << 20,
    SMALL_KEYS = APPLY_STEP_KEYS * 3,
    SLICES_MAX = 8,
    UNCOUNTED_BYTES_MAX = 64 << 10,
};

static struct memory_budget budget;
static char large[LARGE_BYTES];

static void put_row(struct slice key, size_t value_bytes)
{
    mvcc_begin(fake.store.mvcc);
    assert_int_equal(
        mvcc_put(fake.store.mvcc, key, slice_of(large, value_bytes), 0, NULL),
        0);
    mvcc_end(fake.store.mvcc, ++fake.index, 1);
}

static void put_rows(char prefix, int count)
{
    for (int i = 0; i < count; i++) {
        put_row(slice_str(arena_printf(&tx_arena, "%c%04d", prefix, i)), 10);
    }
}

static void put_long_key(const char *start)
{
    memcpy(large, start, strlen(start));
    put_row(slice_of(large, sizeof large), 0);
}

/* The prefix a has large values, b has a long key among short ones, and c has a
 * long key after many that are not flushed. Under d, a stream's first message
 * ends together with a step. */
static int waiting_set_up(void **state)
{
    arena_init(&tx_arena);
    world_new(state);
    budget = (struct memory_budget){.unit = 8 << 20};
    fake.api->config.budget = &budget;
    fake.api->config.request_bytes_max = LARGE_BYTES;
    memset(large, 'x', sizeof large);
    put_row(slice_str("a1"), LARGE_BYTES);
    put_row(slice_str("a2"), LARGE_BYTES);
    put_rows('b', SMALL_KEYS);
    put_long_key("b0009");
    for (int i = 0; i <= API_STREAM_FIRST_KEYS; i++) {
        put_row(slice_str(arena_printf(&tx_arena, "d%02d", i)),
                APPLY_STEP_BYTES / API_STREAM_FIRST_KEYS + 1);
    }
    store_flush(&fake.store);
    put_rows('c', 2000);
    put_long_key("c9999");
    return 0;
}

static int waiting_tear_down(void **state)
{
    arena_release(&tx_arena);
    return world_free(state);
}

static void waiting_run_slice(struct grpc_call *c)
{
    if (c->work == NULL) {
        api_run_scheduler(fake.api);
    } else if (c->work(c, c->work_ctx)) {
        c->work = NULL;
        if (c->returned) {
            c->returned(c, c->work_ctx);
        }
    }
}

static void check_after(int slices, const char *path, const void *request,
                        int thread)
{
    struct grpc_call c;
    call_init(&c, path);
    c.thread = thread;
    c.discards = true;
    assert_true(api_intercept(fake.api, &c));
    call_pb(&c, request);
    for (int i = 0; i < slices; i++) {
        waiting_run_slice(&c);
    }
    int64_t counted = budget.bytes[MEMORY_READS] + budget.bytes[MEMORY_OUTPUT] +
                      (int64_t)c.charge.bytes;
    size_t before = __sanitizer_get_current_allocated_bytes();
    c.over = true;
    while (c.work) {
        waiting_run_slice(&c);
    }
    call_end(&c);
    int64_t kept =
        (int64_t)(before - __sanitizer_get_current_allocated_bytes());
    /* A growing buffer may have twice its size. */
    if (kept > 2 * counted + UNCOUNTED_BYTES_MAX) {
        fail_msg("%s on thread %d keeps %lld bytes after %d slices, and %lld "
                 "are counted",
                 path, thread, (long long)kept, slices, (long long)counted);
    }
    assert_int_equal(budget.bytes[MEMORY_READS] + budget.bytes[MEMORY_OUTPUT],
                     0);
}

static void check_waits(const char *path, const void *request)
{
    for (int i = 0; i < 2 * SLICES_MAX; i++) {
        check_after(i / 2, path, request, i % 2);
    }
}

static void ranges_and_streams_count_what_they_keep(void **state)
{
    static const char *const bounds[] = {"a", "b", "c", "d", "e"};
    for (int i = 0; i < 4 * 3; i++) {
        Pb__RangeRequest q = PB__RANGE_REQUEST__INIT;
        q.key = data_of(bounds[i / 3]);
        q.range_end = data_of(bounds[i / 3 + 1]);
        q.serializable = true;
        q.count_only = i % 3 == 1;
        q.sort_target = i % 3 == 2 ? PB__RANGE_REQUEST__SORT_TARGET__MOD : 0;
        check_waits("/etcdserverpb.KV/Range", &q);
        check_waits("/etcdserverpb.KV/RangeStream", &q);
    }
}

static void a_txn_counts_a_value_that_it_has_filtered_out(void **state)
{
    Pb__RequestOp *ops[] = {get("a1", "", 0), get("b", "c", 0)};
    ops[0]->request_range->max_mod_revision = 1;
    ops[0]->request_range->serializable = true;
    ops[1]->request_range->serializable = true;
    Pb__TxnRequest txn = PB__TXN_REQUEST__INIT;
    txn.success = ops;
    txn.n_success = 2;
    check_waits("/etcdserverpb.KV/Txn", &txn);
}

static void a_slice_counts_few_long_keys(void **state)
{
    enum { KEYS = 64 };
    struct grpc_call c;
    Pb__RangeRequest q = PB__RANGE_REQUEST__INIT;
    q.key = data_of("f");
    q.range_end = data_of("g");
    q.serializable = q.count_only = true;
    for (int i = 0; i < KEYS; i++) {
        put_long_key(arena_printf(&tx_arena, "f%04d", i));
    }
    uint64_t before = mvcc_work(fake.store.mvcc);
    call_init(&c, "/etcdserverpb.KV/Range");
    call_pb(&c, &q);
    assert_in_range(mvcc_work(fake.store.mvcc) - before, 1,
                    KEYS / 3 * LARGE_BYTES);
    call_end(&c);
}

static void the_positions_of_streams_are_limited_for_each_tenant(void **state)
{
    enum { COUNT = 30 };
    struct grpc_call calls[COUNT];
    Pb__RangeRequest q = PB__RANGE_REQUEST__INIT;
    q.key = data_of("b");
    q.range_end = data_of("c");
    q.serializable = true;
    int rejected = 0;
    for (int i = 0; i < COUNT; i++) {
        call_init(&calls[i], "/etcdserverpb.KV/RangeStream");
        calls[i].discards = true;
        calls[i].queued = API_STREAM_QUEUE_BYTES + 1;
        assert_true(api_intercept(fake.api, &calls[i]));
        call_pb(&calls[i], &q);
        /* Without this, later streams would wait for memory. */
        budget.bytes[MEMORY_OUTPUT] -= LARGE_BYTES;
    }
    for (int i = 0; i < COUNT; i++) {
        rejected += calls[i].code == GRPC_RESOURCE_EXHAUSTED;
        call_end(&calls[i]);
    }
    assert_in_range(rejected, COUNT / 2, COUNT - 2);
}

int main(void)
{
#define TEST(name) \
    cmocka_unit_test_setup_teardown(name, waiting_set_up, waiting_tear_down)
    const struct CMUnitTest tests[] = {
        TEST(ranges_and_streams_count_what_they_keep),
        TEST(a_txn_counts_a_value_that_it_has_filtered_out),
        TEST(a_slice_counts_few_long_keys),
        TEST(the_positions_of_streams_are_limited_for_each_tenant),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
