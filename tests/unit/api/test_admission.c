/* One tenant's calls neither take all memory nor delay another tenant's. */
#include "../test.h"
#include "fakes.h"
#include "proto/election.pb-c.h"

enum { CALLS = 100, VALUE_BYTES = 1 << 20, LEASED_KEYS = 20000 };

static struct memory_budget budget;
static struct grpc_call calls[CALLS];
static uint8_t zeros[VALUE_BYTES];

static int turns_set_up(void **state)
{
    world_new(state);
    memset(calls, 0, sizeof calls);
    budget = (struct memory_budget){.unit = 8 << 20};
    fake.api->config.budget = &budget;
    mvcc_begin(fake.store.mvcc);
    mvcc_put(fake.store.mvcc, slice_str("e/1"), slice_of(zeros, VALUE_BYTES), 0,
             NULL);
    mvcc_end(fake.store.mvcc, ++fake.index, 1);
    return 0;
}

static int turns_tear_down(void **state)
{
    assert_int_equal(budget.bytes[MEMORY_CALLS], 0);
    return world_free(state);
}

static void send_from(struct grpc_call *c, const char *address,
                      const char *path, const void *request)
{
    call_init(c, path);
    c->address = address;
    c->discards = true;
    if (c->method->kind != GRPC_UNARY) {
        assert_true(api_intercept(fake.api, c));
    }
    call_pb(c, request);
}

static int count_finished(enum grpc_code code)
{
    int count = 0;
    for (int i = 0; i < CALLS; i++) {
        count += calls[i].finished && calls[i].code == code;
    }
    return count;
}

static void end_calls(void)
{
    for (int i = 0; i < CALLS; i++) {
        call_end(&calls[i]);
    }
}

static void check_work_of_list(const char *path, const void *request)
{
    uint64_t before = api_total_work(fake.api);
    send_from(&calls[0], "a", path, request);
    confirm_reads(0);
    assert_true(calls[0].finished && calls[0].code == GRPC_OK);
    assert_true(api_work_since(fake.api, before) >=
                LEASED_KEYS * MVCC_ROW_WORK);
    call_end(&calls[0]);
}

/* Each response has about 1 MB. The second tenant asks last. */
static void check_large_responses(const char *path, const void *request)
{
    enum { OTHERS = 10 };
    budget.bytes[MEMORY_OUTPUT] = budget.unit + 1;
    for (int i = 0; i < CALLS; i++) {
        send_from(&calls[i], i < CALLS - OTHERS ? "a" : "b", path, request);
    }
    confirm_reads(0);
    api_run_scheduler(fake.api);
    assert_in_range(count_finished(GRPC_OK), 2, 8); /* two allowances */

    budget.bytes[MEMORY_OUTPUT] = 0;
    api_run_scheduler(fake.api);
    assert_true(calls[CALLS - 1].finished);
    assert_false(calls[CALLS / 2].finished);
    for (int i = 0; i < CALLS; i++) {
        api_run_scheduler(fake.api);
    }
    assert_int_equal(count_finished(GRPC_OK), CALLS);
    end_calls();
}

static void leaders_wait_for_memory_in_turns(void **state)
{
    Pbe__LeaderRequest q = PBE__LEADER_REQUEST__INIT;
    q.name = data_of("e");
    check_large_responses("/v3electionpb.Election/Leader", &q);
}

static void the_keys_of_a_lease_wait_for_memory_in_turns(void **state)
{
    Pb__LeaseTimeToLiveRequest q = PB__LEASE_TIME_TO_LIVE_REQUEST__INIT;
    q.id = 1;
    q.keys = true;
    assert_int_equal(lease_grant(fake.lessor, 1, 60, 0, &(int64_t){0}), 0);
    for (int i = 0; i < LEASED_KEYS; i++) {
        lease_attach(fake.lessor, 1, slice_of(&i, sizeof i));
    }
    check_large_responses("/etcdserverpb.Lease/LeaseTimeToLive", &q);
    check_work_of_list("/etcdserverpb.Lease/LeaseTimeToLive", &q);
}

static void lists_of_leases_wait_for_memory_in_turns(void **state)
{
    Pb__LeaseLeasesRequest q = PB__LEASE_LEASES_REQUEST__INIT;
    for (int i = 1; i <= LEASED_KEYS; i++) {
        assert_int_equal(lease_grant(fake.lessor, i, 60, 0, &(int64_t){0}), 0);
    }
    check_large_responses("/etcdserverpb.Lease/LeaseLeases", &q);
    check_work_of_list("/etcdserverpb.Lease/LeaseLeases", &q);
}

static void a_renewal_precedes_the_reads_of_its_tenant(void **state)
{
    static const char path[] = "/etcdserverpb.KV/Range";
    Pb__RangeRequest q = PB__RANGE_REQUEST__INIT;
    q.key = data_of("lock");
    q.serializable = true;
    /* While any call is queued, new reads wait for their turn. */
    struct waiter first = {0};
    call_init(&calls[0], path);
    assert_true(api_intercept(fake.api, &calls[0]));
    api_queue_add(&calls[0], QUEUE_READ, &first, NULL);
    for (int i = 1; i < CALLS; i++) {
        call_init(&calls[i], path);
        calls[i].address = "a";
        calls[i].metadata[0] = i == CALLS - 1 ? API_RENEWAL_KEY : NULL;
        calls[i].metadata[1] = "1";
        call_pb(&calls[i], &q);
    }
    list_remove(&first.link);
    assert_true(api_queue_run_next(fake.api, QUEUE_READ));
    assert_int_equal(count_finished(GRPC_OK), 1);
    assert_true(calls[CALLS - 1].finished);
    end_calls();
}

static void open_calls_are_limited_for_each_tenant(void **state)
{
    static const char path[] = "/v3electionpb.Election/Leader";
    struct grpc_call c;
    Pbe__LeaderRequest large = PBE__LEADER_REQUEST__INIT, small = large;
    large.name = (ProtobufCBinaryData){100000, zeros};
    small.name = data_of("e");
    for (int i = 0; i < CALLS; i++) {
        send_from(&calls[i], "a", path, &large);
    }
    assert_in_range(count_finished(GRPC_RESOURCE_EXHAUSTED), 90, 95);
    assert_string_equal(
        calls[CALLS - 1].text,
        "cofre: the in-flight requests of \"a\" use all the memory that is "
        "available to them; send fewer or smaller concurrent requests");
    for (int i = 0; i < CALLS; i++) {
        if (calls[i].finished) {
            call_end(&calls[i]);
            call_init(&calls[i], path);
        }
    }
    send_from(&c, "a", path, &small);
    assert_false(c.finished);
    call_end(&c);
    send_from(&c, "b", path, &large);
    assert_false(c.finished);
    call_end(&c);
    end_calls();
    send_from(&c, "a", path, &large);
    assert_false(c.finished);
    call_end(&c);
}

static void short_of_memory_streams_with_unread_responses_are_held(void **state)
{
    Pb__WatchProgressRequest progress = PB__WATCH_PROGRESS_REQUEST__INIT;
    Pb__WatchRequest watch = PB__WATCH_REQUEST__INIT;
    Pb__LeaseKeepAliveRequest renewal = PB__LEASE_KEEP_ALIVE_REQUEST__INIT;
    watch.request_union_case =
        PB__WATCH_REQUEST__REQUEST_UNION_PROGRESS_REQUEST;
    watch.progress_request = &progress;
    const void *requests[] = {&watch, &renewal};
    const char *paths[] = {"/etcdserverpb.Watch/Watch",
                           "/etcdserverpb.Lease/LeaseKeepAlive"};
    for (int i = 0; i < 2; i++) {
        struct grpc_call c;
        call_init(&c, paths[i]);
        assert_true(api_intercept(fake.api, &c));
        c.queued = ADMIT_WATCH_UNREAD_BYTES + ADMIT_KEEPALIVE_UNREAD_BYTES;
        for (int is_short = 0; is_short < 2; is_short++) {
            budget.bytes[MEMORY_OUTPUT] = budget.unit + is_short;
            call_pb(&c, requests[i]);
            assert_int_equal(c.is_held, is_short);
        }
        c.queued = 0;
        c.resume(&c);
        assert_false(c.is_held);
        call_end(&c);
    }
}

static void put_small_keys(const char *prefix, int count)
{
    mvcc_begin(fake.store.mvcc);
    for (int i = 0; i < count; i++) {
        char key[32];
        snprintf(key, sizeof key, "%s%d", prefix, i);
        mvcc_put(fake.store.mvcc, slice_str(key), slice_str("v"), 0, NULL);
    }
    mvcc_end(fake.store.mvcc, ++fake.index, 1);
}

/* The shortage never ends, and each call ends once it has its response. */
static void check_served_in_a_shortage(const char *path, const void *request,
                                       int64_t used, bool is_over_http)
{
    enum { COUNT = 20, STEP_MS = 100 };
    int served = 0;
    budget.bytes[MEMORY_OUTPUT] = used;
    for (int i = 0; i < COUNT; i++) {
        send_from(&calls[i], "b", path, request);
        calls[i].is_local = is_over_http;
    }
    confirm_reads(0);
    bool has_ended[COUNT] = {0};
    for (int pass = 0; pass < 1000 && served < COUNT; pass++) {
        tick(STEP_MS);
        api_run_scheduler(fake.api);
        for (int i = 0; i < COUNT; i++) {
            if (calls[i].finished && !has_ended[i]) {
                assert_int_equal(calls[i].code, GRPC_OK);
                call_end(&calls[i]);
                has_ended[i] = true;
                served++;
            }
        }
    }
    assert_int_equal(served, COUNT);
}

static void a_client_that_reads_is_served_during_a_shortage(void **state)
{
    Pb__RangeRequest q = PB__RANGE_REQUEST__INIT;
    const int64_t above_ceiling = 4 * budget.unit + 1;
    q.key = data_of("e/1");
    check_served_in_a_shortage("/etcdserverpb.KV/Range", &q, budget.unit + 1,
                               false);
    check_served_in_a_shortage("/etcdserverpb.KV/Range", &q, above_ceiling,
                               true);
}

static void sorted_ranges_and_streams_are_served_during_a_shortage(void **state)
{
    Pb__RangeRequest q = PB__RANGE_REQUEST__INIT;
    put_small_keys("s/", 3 * APPLY_STEP_KEYS);
    q.key = data_of("s/");
    q.range_end = data_of("s0");
    check_served_in_a_shortage("/etcdserverpb.KV/RangeStream", &q,
                               budget.unit + 1, false);
    q.sort_target = PB__RANGE_REQUEST__SORT_TARGET__CREATE;
    q.sort_order = PB__RANGE_REQUEST__SORT_ORDER__ASCEND;
    q.limit = 1;
    check_served_in_a_shortage("/etcdserverpb.KV/Range", &q, budget.unit + 1,
                               false);
}

static void short_lists_over_http_do_not_use_up_the_allowance(void **state)
{
    Pb__RangeRequest q = PB__RANGE_REQUEST__INIT;
    put_small_keys("s/", 3);
    q.key = data_of("s/");
    q.range_end = data_of("s0");
    q.serializable = true;
    budget.bytes[MEMORY_OUTPUT] = 2 * budget.unit + 1;
    for (int i = 0; i < 10; i++) {
        send_from(&calls[i], "b", "/etcdserverpb.KV/RangeStream", &q);
        calls[i].is_local = true;
        for (int pass = 0; pass < 10 && !calls[i].finished; pass++) {
            api_run_scheduler(fake.api);
        }
        assert_true(calls[i].finished);
        call_end(&calls[i]);
    }
}

static void unread_http_responses_delay_only_their_tenant(void **state)
{
    struct memory_holder unread = {0};
    Pb__RangeRequest q = PB__RANGE_REQUEST__INIT;
    q.key = data_of("e/1");
    budget.bytes[MEMORY_OUTPUT] = 3 * budget.unit;
    account_hold(&budget, &unread, table_hash(slice_str("a")),
                 MEMORY_HTTP_OUTPUT, 3 * (uint64_t)budget.unit);
    for (int i = 0; i < 2; i++) {
        send_from(&calls[i], i ? "b" : "a", "/etcdserverpb.KV/Range", &q);
        calls[i].is_local = true;
    }
    confirm_reads(0);
    api_run_scheduler(fake.api);
    assert_true(!calls[0].finished && calls[1].finished);
    account_release(&unread, MEMORY_HTTP_OUTPUT);
    api_run_scheduler(fake.api);
    api_run_scheduler(fake.api);
    assert_int_equal(count_finished(GRPC_OK), 2);
    call_end(&calls[0]);
    call_end(&calls[1]);
}

/* The read has begun, on the loop or on an I/O thread, when memory gets short
 * and stays so. */
static void check_begun_read(const char *path, int thread)
{
    struct grpc_call c;
    Pb__RangeRequest q = PB__RANGE_REQUEST__INIT;
    q.key = data_of("s/");
    q.range_end = data_of("s0");
    q.serializable = true;
    budget.bytes[MEMORY_OUTPUT] = 0;
    call_init(&c, path);
    c.thread = thread;
    c.discards = true;
    assert_true(c.method->kind == GRPC_UNARY || api_intercept(fake.api, &c));
    call_pb(&c, &q);
    assert_true(thread == 0 || !c.work(&c, c.work_ctx));
    assert_false(c.finished);
    budget.bytes[MEMORY_OUTPUT] = budget.unit + 1;
    if (thread) {
        c.must_yield = GRPC_MAY_RETURN;
        assert_true(c.work(&c, c.work_ctx));
        c.work = NULL;
        c.returned ? c.returned(&c, c.work_ctx) : c.resume(&c);
    }
    for (int pass = 0; pass < 1000 && !c.finished; pass++) {
        api_run_scheduler(fake.api);
    }
    assert_true(c.finished && c.code == GRPC_OK && c.work == NULL);
    call_end(&c);
}

static void small_reads_that_have_begun_go_on_during_a_shortage(void **state)
{
    put_small_keys("s/", 10 * APPLY_STEP_KEYS);
    for (int thread = 0; thread < 2; thread++) {
        check_begun_read("/etcdserverpb.KV/Range", thread);
        check_begun_read("/etcdserverpb.KV/RangeStream", thread);
    }
}

static void views_of_unflushed_keys_count_as_memory_and_work(void **state)
{
    enum { KEYS = 20000 };
    int handed_over = 0;
    Pb__RangeRequest q = PB__RANGE_REQUEST__INIT;
    put_small_keys("s/", KEYS);
    q.key = data_of("s/");
    q.range_end = data_of("s0");
    q.serializable = q.count_only = true;
    uint64_t work = mvcc_work(fake.store.mvcc);
    for (int i = 0; i < CALLS; i++) {
        call_init(&calls[i], "/etcdserverpb.KV/Range");
        calls[i].thread = 1;
        call_pb(&calls[i], &q);
        assert_true(mvcc_work(fake.store.mvcc) - work > KEYS * 50);
        handed_over += calls[i].work != NULL;
    }
    assert_in_range(handed_over, 1, budget.unit / (KEYS * 50));
    for (int i = 0; i < CALLS; i++) {
        while (calls[i].work && !calls[i].work(&calls[i], calls[i].work_ctx)) {
        }
    }
    end_calls();
    assert_int_equal(budget.bytes[MEMORY_READS], 0);
}

static void flushed_changes_count_while_a_view_keeps_them(void **state)
{
    struct grpc_call c;
    Pb__RangeRequest q = PB__RANGE_REQUEST__INIT;
    q.key = data_of("e/");
    q.range_end = data_of("e0");
    q.serializable = q.count_only = true;
    call_init(&c, "/etcdserverpb.KV/Range");
    c.thread = 1;
    call_pb(&c, &q);
    assert_in_range(budget.bytes[MEMORY_READS], 0, 1000);
    store_flush(&fake.store);
    assert_true(budget.bytes[MEMORY_READS] > VALUE_BYTES);
    while (!c.work(&c, c.work_ctx)) {
    }
    call_end(&c);
    kvdb_drain(fake.store.db);
    assert_int_equal(budget.bytes[MEMORY_READS], 0);
}

static Pb__RangeRequest small_keys(void)
{
    Pb__RangeRequest q = PB__RANGE_REQUEST__INIT;
    q.key = data_of("s/");
    q.range_end = data_of("s0");
    q.serializable = true;
    return q;
}

static void a_view_of_many_ranges_examines_few_keys(void **state)
{
    enum { KEYS = 40000, RANGES = 100 };
    struct grpc_call c;
    Pb__RangeRequest q = small_keys();
    Pb__RequestOp op = PB__REQUEST_OP__INIT, *ops[RANGES];
    Pb__TxnRequest txn = PB__TXN_REQUEST__INIT;
    q.revision = mvcc_revision(fake.store.mvcc);
    put_small_keys("s/", KEYS);
    op.request_case = PB__REQUEST_OP__REQUEST_REQUEST_RANGE;
    op.request_range = &q;
    for (int i = 0; i < RANGES; i++) {
        ops[i] = &op;
    }
    txn.success = ops;
    txn.n_success = fake.api->config.txn_ops_max = RANGES;
    uint64_t work = mvcc_work(fake.store.mvcc);
    call_init(&c, "/etcdserverpb.KV/Txn");
    c.thread = 1;
    call_pb(&c, &txn);
    assert_in_range(mvcc_work(fake.store.mvcc) - work, 1, 32 << 20);
    call_end(&c);
}

static bool spend_a_pass(struct waiter *w)
{
    api_pass_spend(fake.api, ADMIT_PASS_READ_WORK);
    return true;
}

static bool spend_nothing(struct waiter *w)
{
    return true;
}

static void a_turn_has_room_for_many_small_reads(void **state)
{
    struct waiter heavy[3], light[CALLS];
    for (int i = 0; i < 3 + CALLS; i++) {
        struct waiter *w = i < 3 ? &heavy[i] : &light[i - 3];
        list_init(&w->link);
        api_queue_add_as(fake.api, i < 3, QUEUE_READ, w,
                         i < 3 ? spend_a_pass : spend_nothing);
    }
    for (int i = 0; i < 1 + CALLS; i++) {
        assert_true(api_queue_run_next(fake.api, QUEUE_READ));
    }
    assert_true(list_empty(&light[CALLS - 1].link));
    assert_false(list_empty(&heavy[1].link));
    api_queues_run(fake.api);
}

static void reads_that_waited_for_memory_leave_time_for_others(void **state)
{
    struct waiter heavy, light[CALLS];
    /* Only a node with a loop limits its passes. */
    assert_int_equal(loop_new(&fake.api->config.loop), 0);
    list_init(&heavy.link);
    api_queue_add_as(fake.api, 0, QUEUE_MEMORY, &heavy, spend_a_pass);
    for (int i = 0; i < CALLS; i++) {
        list_init(&light[i].link);
        api_queue_add_as(fake.api, 0, QUEUE_READ, &light[i], spend_nothing);
    }
    assert_false(api_queues_run(fake.api));
    loop_free(fake.api->config.loop);
    fake.api->config.loop = NULL;
}

static void flush_records(void)
{
    int done = 0;
    mvcc_flush_records(fake.store.mvcc, store_flushed, &done);
    store_wait(&fake.store, &done);
}

static void a_replaced_pending_index_counts_while_a_view_keeps_it(void **state)
{
    enum { KEYS = 5000 };
    struct grpc_call c;
    Pb__RangeRequest q = small_keys();
    put_small_keys("s/", KEYS);
    flush_records();
    q.count_only = true;
    call_init(&c, "/etcdserverpb.KV/Range");
    c.thread = 1;
    call_pb(&c, &q);
    assert_int_equal(budget.bytes[MEMORY_READS], 0);
    put_small_keys("t/", 1);
    flush_records();
    assert_true(budget.bytes[MEMORY_READS] > KEYS * 10);
    while (!c.work(&c, c.work_ctx)) {
    }
    call_end(&c);
    assert_int_equal(budget.bytes[MEMORY_READS], 0);
}

static void a_large_read_does_not_hold_up_another_tenant(void **state)
{
    struct grpc_call large, small;
    Pb__RangeRequest q = small_keys();
    put_small_keys("s/", 20 * APPLY_STEP_KEYS);
    send_from(&large, "a", "/etcdserverpb.KV/Range", &q);
    q.range_end = data_of("s/13");
    send_from(&small, "b", "/etcdserverpb.KV/Range", &q);
    assert_false(small.finished);
    budget.bytes[MEMORY_READS] += budget.unit;
    while (!small.finished && !large.finished) {
        api_run_scheduler(fake.api);
    }
    budget.bytes[MEMORY_READS] -= budget.unit;
    assert_false(large.finished);
    assert_int_equal(small.code, GRPC_OK);
    call_end(&large);
    call_end(&small);
}

/* The values under "l" exceed the smallest allowance. */
static void put_large_values(void)
{
    enum { VALUES = 6 };
    mvcc_begin(fake.store.mvcc);
    for (uint8_t i = 0; i < VALUES; i++) {
        mvcc_put(fake.store.mvcc, slice_of((uint8_t[]){'l', i}, 2),
                 slice_of(zeros, VALUE_BYTES), 0, NULL);
    }
    mvcc_end(fake.store.mvcc, ++fake.index, 1);
}

static bool take_the_free_memory(struct waiter *w)
{
    budget.bytes[MEMORY_READS] += budget.unit + 1;
    return true;
}

/* The read of tenant "a" exceeds its allowance, and the reads of "b" make
 * memory short again as soon as there is room. */
static void a_read_that_has_waited_for_memory_gets_it_first(void **state)
{
    struct grpc_call large, first;
    struct waiter other;
    Pb__RangeRequest q = small_keys();
    put_large_values();
    put_small_keys("s/", 20 * APPLY_STEP_KEYS);
    send_from(&first, "b", "/etcdserverpb.KV/Range", &q);
    q.key = data_of("l");
    q.range_end = data_of("m");
    budget.bytes[MEMORY_READS] += budget.unit + 1;
    send_from(&large, "a", "/etcdserverpb.KV/Range", &q);
    while (api_queue_run_next(fake.api, QUEUE_READ)) {
    }
    assert_true(api_queues_need_memory(fake.api));

    budget.bytes[MEMORY_READS] -= budget.unit + 1;
    list_init(&other.link);
    api_queue_add(&first, QUEUE_READ, &other, take_the_free_memory);
    for (int i = 0; i < CALLS; i++) {
        api_run_scheduler(fake.api);
    }
    budget.bytes[MEMORY_READS] -= budget.unit + 1;
    assert_true(large.finished);
    assert_int_equal(large.code, GRPC_OK);
    call_end(&large);
    call_end(&first);
}

static const char stream_path[] = "/etcdserverpb.KV/RangeStream";

/* Large reads take all of the allowance of tenant "a", and more of them wait.
 */
static void use_up_the_allowance(void)
{
    Pb__RangeRequest q = PB__RANGE_REQUEST__INIT;
    q.serializable = true;
    q.key = data_of("e/1");
    budget.bytes[MEMORY_OUTPUT] = budget.unit + 1;
    for (int i = 0; i < CALLS - 1; i++) {
        send_from(&calls[i], "a", "/etcdserverpb.KV/Range", &q);
    }
    send_from(&calls[CALLS - 1], "a", stream_path, &q);
}

static void run_passes(void)
{
    for (int i = 0; i < 2 * CALLS; i++) {
        api_run_scheduler(fake.api);
    }
}

static void run_range_stream(struct grpc_call *c, const Pb__RangeRequest *q)
{
    call_init(c, stream_path);
    c->address = "a";
    assert_true(api_intercept(fake.api, c));
    call_pb(c, q);
    run_passes();
}

static void check_small_stream(const Pb__RangeRequest *q)
{
    struct grpc_call c;
    run_range_stream(&c, q);
    assert_false(calls[CALLS - 1].finished);
    assert_true(c.finished);
    assert_int_equal(c.code, GRPC_OK);
    assert_in_range(c.sent.size, ADMIT_SMALL_RESPONSE_BYTES * 3 / 4,
                    ADMIT_SMALL_RESPONSE_BYTES);
    call_end(&c);
}

static void a_small_stream_does_not_wait_for_the_allowance(void **state)
{
    Pb__RangeRequest q = small_keys();
    put_small_keys("s/", 800);
    q.revision = mvcc_revision(fake.store.mvcc);
    use_up_the_allowance();
    check_small_stream(&q);
    q.sort_target = PB__RANGE_REQUEST__SORT_TARGET__MOD;
    check_small_stream(&q);
    /* It takes several slices to skip the keys of later revisions. */
    q.sort_target = PB__RANGE_REQUEST__SORT_TARGET__KEY;
    put_small_keys("s/x", 5 * APPLY_STEP_KEYS);
    check_small_stream(&q);
    end_calls();
}

static int count_streamed_keys(const struct grpc_call *c)
{
    int count = 0;
    struct slice all = buf_slice(&c->sent);
    for (struct proto_field part, f; proto_next(&all, &part) > 0;) {
        while (proto_next(&part.bytes, &f) > 0) {
            count += f.number == RANGE_RESPONSE_KVS;
        }
    }
    return count;
}

static void check_large_stream(const Pb__RangeRequest *q, int key_count,
                               size_t early_bytes_min)
{
    struct grpc_call c;
    use_up_the_allowance();
    run_range_stream(&c, q);
    assert_false(c.finished);
    assert_in_range(c.sent.size, early_bytes_min, ADMIT_SMALL_RESPONSE_BYTES);
    /* No connection could be closed to free what a waiting stream holds. */
    assert_int_equal(budget.bytes[MEMORY_READS] + budget.bytes[MEMORY_OUTPUT],
                     budget.unit + 1);
    budget.bytes[MEMORY_OUTPUT] = 0;
    run_passes();
    assert_true(c.finished && c.code == GRPC_OK);
    assert_int_equal(count_streamed_keys(&c), key_count);
    assert_true(q->limit >= 0 || c.count == 1);
    call_end(&c);
    end_calls();
}

/* A list under /kv/ needs only the first keys of each subdirectory. */
static void a_large_stream_sends_its_beginning_and_then_waits(void **state)
{
    enum { KEYS = APPLY_STEP_KEYS - 1 };
    Pb__RangeRequest q = small_keys();
    put_small_keys("s/", KEYS);
    check_large_stream(&q, KEYS, ADMIT_SMALL_RESPONSE_BYTES / 2);
    q.limit = -1;
    check_large_stream(&q, KEYS, 0);
    q.limit = 0;
    q.sort_target = PB__RANGE_REQUEST__SORT_TARGET__MOD;
    check_large_stream(&q, KEYS, 0);
    put_small_keys("s/x", KEYS);
    check_large_stream(&q, 2 * KEYS, 0);
    q = small_keys();
    q.key = data_of("e/1");
    q.range_end.len = 0;
    check_large_stream(&q, 1, 0);
}

static void a_sorted_stream_gets_the_memory_that_it_waited_for(void **state)
{
    struct grpc_call c;
    Pb__RangeRequest q = small_keys();
    q.key = data_of("l");
    q.range_end = data_of("m");
    q.sort_target = PB__RANGE_REQUEST__SORT_TARGET__MOD;
    put_large_values();
    budget.bytes[MEMORY_OUTPUT] = 3 * budget.unit;
    send_from(&c, "a", stream_path, &q);
    budget.bytes[MEMORY_OUTPUT] = 0;
    run_passes();
    assert_true(c.finished);
    assert_int_equal(c.code, GRPC_OK);
    call_end(&c);
}

/* Each read has its only key after one slice, and then counts the others. */
static void check_unfinished_small_reads(const char *path)
{
    enum { READS = 5, BYTES = 15000 };
    Pb__RangeRequest q = small_keys();
    q.limit = 1;
    mvcc_begin(fake.store.mvcc);
    mvcc_put(fake.store.mvcc, slice_str("s/"), slice_of(zeros, BYTES), 0, NULL);
    mvcc_end(fake.store.mvcc, ++fake.index, 1);
    budget.bytes[MEMORY_OUTPUT] = budget.unit + 1;
    for (int i = 0; i < READS; i++) {
        send_from(&calls[i], "a", path, &q);
    }
    for (int i = 0; i < READS; i++) {
        assert_true(api_queue_run_next(fake.api, QUEUE_READ));
    }
    assert_int_equal(count_finished(GRPC_OK), 0);
    assert_int_equal(budget.bytes[MEMORY_READS], 0);
    assert_true(api_charged_tenant(&calls[0])->call_bytes >= READS * BYTES);
    while (api_queue_run_next(fake.api, QUEUE_READ)) {
    }
    assert_int_equal(count_finished(GRPC_OK), READS);
    for (int i = 0; i < READS; i++) {
        call_end(&calls[i]);
    }
    memset(calls, 0, sizeof calls);
}

static void unfinished_small_reads_are_charged_to_their_tenant(void **state)
{
    put_small_keys("s/", 3 * APPLY_STEP_COUNTS);
    check_unfinished_small_reads("/etcdserverpb.KV/Range");
    check_unfinished_small_reads(stream_path);
}

static void short_of_memory_streams_take_no_views(void **state)
{
    Pb__RangeRequest q = small_keys();
    put_small_keys("s/", 100);
    for (int i = 0; i < CALLS; i++) {
        call_init(&calls[i], "/etcdserverpb.KV/RangeStream");
        calls[i].thread = 1;
        calls[i].queued = API_STREAM_QUEUE_BYTES + 1;
        assert_true(api_intercept(fake.api, &calls[i]));
        call_pb(&calls[i], &q);
        api_run_scheduler(fake.api);
        while (!calls[i].work(&calls[i], calls[i].work_ctx)) {
        }
        calls[i].work = NULL;
        calls[i].returned(&calls[i], calls[i].work_ctx);
    }
    budget.bytes[MEMORY_READS] += budget.unit + 1;
    for (int i = 0; i < CALLS; i++) {
        calls[i].queued = 0;
        calls[i].resume(&calls[i]);
    }
    for (int pass = 0; count_finished(GRPC_OK) < CALLS; pass++) {
        assert_true(pass < 10 * CALLS);
        api_run_scheduler(fake.api);
    }
    budget.bytes[MEMORY_READS] -= budget.unit + 1;
    end_calls();
}

static void a_stream_that_waits_for_its_client_counts_as_unread(void **state)
{
    struct grpc_call c;
    Pb__RangeRequest q = small_keys();
    put_small_keys("s/", 100);
    call_init(&c, "/etcdserverpb.KV/RangeStream");
    c.queued = API_STREAM_QUEUE_BYTES + 1;
    assert_true(api_intercept(fake.api, &c));
    call_pb(&c, &q);
    api_run_scheduler(fake.api);
    assert_non_null(c.resume);
    assert_int_equal(budget.bytes[MEMORY_READS], 0);
    assert_true(budget.bytes[MEMORY_OUTPUT] > 0);
    call_end(&c);
    assert_int_equal(budget.bytes[MEMORY_OUTPUT], 0);
    assert_int_equal(budget.bytes[MEMORY_READS], 0);
}

static void unknown_fields_of_an_alarm_stay_out_of_the_log(void **state)
{
    struct grpc_call c;
    struct buf request = BUF_INIT(2000);
    proto_add_bytes(&request, 9, slice_of(zeros, 1000));
    call_init(&c, "/etcdserverpb.Maintenance/Alarm");
    call_message(&c, buf_slice(&request));
    const struct api_call *call = grpc_call_ctx(&c);
    assert_in_range(call->proposal.data->size, 1, 100);
    commit_all();
    expect(&c, GRPC_OK, "");
    call_end(&c);
    buf_release(&request);
}

static void check_expired_sort(const char *path, int64_t used)
{
    struct grpc_call c;
    Pb__RangeRequest q = small_keys();
    q.sort_target = PB__RANGE_REQUEST__SORT_TARGET__MOD;
    budget.bytes[MEMORY_OUTPUT] = 0;
    send_from(&c, "a", path, &q);
    api_run_scheduler(fake.api);
    tick(ADMIT_VIEW_MS);
    api_run_scheduler(fake.api);
    assert_false(c.finished);
    budget.views_expire = true;
    budget.bytes[MEMORY_OUTPUT] = used;
    api_run_scheduler(fake.api);
    assert_int_equal(c.code, GRPC_RESOURCE_EXHAUSTED);
    assert_non_null(strstr(c.text, "sorted range"));
    call_end(&c);
    budget.views_expire = false;
}

/* Only the first few reads take turns, so a later one may wait for long. */
static void a_view_expires_while_its_read_is_queued(void **state)
{
    struct grpc_call c;
    Pb__RangeRequest q = small_keys();
    put_small_keys("s/", 20 * APPLY_STEP_KEYS);
    tick(1);
    q.sort_target = PB__RANGE_REQUEST__SORT_TARGET__MOD;
    send_from(&c, "a", "/etcdserverpb.KV/Range", &q);
    api_run_scheduler(fake.api);
    q = small_keys();
    send_from(&calls[0], "a", "/etcdserverpb.KV/Range", &q);
    struct fair_queue *reads = &fake.api->scheduler->queues[QUEUE_SLICE];
    struct waiter *sorted = fair_queue_take(reads, 0);
    fair_queue_add(reads, sorted->owner, sorted, 0);
    tick(ADMIT_VIEW_MS);
    budget.unit = 1 << 30;
    budget.views_expire = true;
    api_run_scheduler(fake.api);
    assert_int_equal(c.code, GRPC_RESOURCE_EXHAUSTED);
    assert_false(calls[0].finished);
    call_end(&c);
    call_end(&calls[0]);
}

static void a_sorted_range_fails_when_its_view_expires(void **state)
{
    put_small_keys("s/", 20 * APPLY_STEP_KEYS);
    tick(1);
    for (int i = 0; i < 2; i++) {
        check_expired_sort("/etcdserverpb.KV/Range", i * 2 * budget.unit);
        check_expired_sort("/etcdserverpb.KV/RangeStream", i * 2 * budget.unit);
    }
}

static void the_loop_repeats_a_large_read_whose_view_expires(void **state)
{
    struct grpc_call c;
    Pb__RangeRequest q = small_keys();
    budget.unit = 64 << 20;
    put_small_keys("s/", 200 * APPLY_STEP_KEYS);
    store_flush(&fake.store);
    call_init(&c, "/etcdserverpb.KV/Range");
    c.thread = 1;
    c.discards = true;
    call_pb(&c, &q);
    while (budget.bytes[MEMORY_READS] <= ADMIT_ALLOWANCE_WHOLE_BYTES) {
        assert_false(c.work(&c, c.work_ctx));
    }
    c.must_yield = GRPC_MAY_RETURN;
    assert_false(c.work(&c, c.work_ctx));
    c.must_yield = GRPC_MUST_RETURN;
    assert_true(c.work(&c, c.work_ctx));
    c.resume(&c);
    for (int pass = 0; pass < 1000 && !c.finished; pass++) {
        api_run_scheduler(fake.api);
    }
    assert_true(c.finished && c.code == GRPC_OK);
    call_end(&c);
}

static void long_reads_of_tenants_take_turns(void **state)
{
    Pb__RangeRequest q = PB__RANGE_REQUEST__INIT;
    put_small_keys("s/", 2 * APPLY_STEP_COUNTS + 100);
    q.key = data_of("s/");
    q.range_end = data_of("s0");
    q.serializable = q.count_only = true;
    for (int i = 0; i < CALLS; i++) {
        api_pass_renew(fake.api);
        send_from(&calls[i], i < CALLS - 1 ? "a" : "b",
                  "/etcdserverpb.KV/Range", &q);
    }
    while (!calls[CALLS - 1].finished) {
        api_pass_renew(fake.api);
        api_run_scheduler(fake.api);
    }
    assert_in_range(count_finished(GRPC_OK), 1, CALLS / 2);
    end_calls();
}

static void put_leader(void)
{
    struct grpc_call c;
    Pb__PutRequest q = PB__PUT_REQUEST__INIT;
    q.key = q.value = data_of("e/1");
    send_from(&c, "b", "/etcdserverpb.KV/Put", &q);
    commit_all();
    call_end(&c);
}

static void short_of_memory_an_observer_has_to_read_first(void **state)
{
    struct grpc_call c;
    Pbe__LeaderRequest q = PBE__LEADER_REQUEST__INIT;
    q.name = data_of("e");
    send_from(&c, "a", "/v3electionpb.Election/Observe", &q);
    c.discards = false;
    confirm_reads(0);
    api_run_scheduler(fake.api);
    assert_int_equal(c.count, 1);
    c.queued = 2 * ADMIT_WATCH_UNREAD_BYTES;
    budget.bytes[MEMORY_OUTPUT] = budget.unit + 1;
    put_leader();
    put_leader();
    assert_int_equal(c.count, 2);
    c.queued = 0;
    c.resume(&c);
    api_run_scheduler(fake.api);
    assert_int_equal(c.count, 3);
    call_end(&c);
}

static void txns_with_many_operations_are_decoded_in_turns(void **state)
{
    enum { WIDTH = 64 };
    Pb__RangeRequest range = PB__RANGE_REQUEST__INIT;
    Pb__TxnRequest inner = PB__TXN_REQUEST__INIT, outer = inner;
    Pb__RequestOp get = PB__REQUEST_OP__INIT, nest = get;
    Pb__RequestOp *gets[WIDTH], *nests[WIDTH];
    for (int i = 0; i < WIDTH; i++) {
        gets[i] = &get;
        nests[i] = &nest;
    }
    range.key = data_of("none");
    get.request_case = PB__REQUEST_OP__REQUEST_REQUEST_RANGE;
    get.request_range = &range;
    nest.request_case = PB__REQUEST_OP__REQUEST_REQUEST_TXN;
    nest.request_txn = &inner;
    inner.failure = gets;
    outer.failure = nests;
    inner.n_failure = outer.n_failure = WIDTH;
    fake.api->config.txn_ops_max = 2 * WIDTH;
    fake.api->config.request_bytes_max = VALUE_BYTES;
    /* Only a server with a loop limits the work of a pass. */
    assert_int_equal(loop_new(&fake.api->config.loop), 0);
    for (int i = 0; i < CALLS / 5; i++) {
        send_from(&calls[i], "a", "/etcdserverpb.KV/Txn", &outer);
    }
    assert_in_range(fake.api->passes->spent, ADMIT_PASS_READ_WORK / 2,
                    ADMIT_PASS_READ_WORK / 2 * 3);
    loop_free(fake.api->config.loop);
    fake.api->config.loop = NULL;
    api_run_scheduler(fake.api);
    commit_all();
    /* Decoded, they do not all fit into the tenant's limit. */
    assert_in_range(count_finished(GRPC_OK), 6, CALLS / 5 - 1);
    assert_int_equal(count_finished(GRPC_OK) +
                         count_finished(GRPC_RESOURCE_EXHAUSTED),
                     CALLS / 5);
    for (int i = 0; i < CALLS / 5; i++) {
        call_end(&calls[i]);
    }
}

enum { STREAM_RENEWALS = 10 };

/* The streams of one tenant need more than all slots. */
static void renew_on_follower(void)
{
    Pb__LeaseKeepAliveRequest k = PB__LEASE_KEEP_ALIVE_REQUEST__INIT;
    lease_demote(fake.lessor);
    fake.status.role = RAFT_FOLLOWER;
    for (int i = 0; i < CALLS; i++) {
        call_init(&calls[i], "/etcdserverpb.Lease/LeaseKeepAlive");
        assert_true(api_intercept(fake.api, &calls[i]));
        for (int n = 0; n < STREAM_RENEWALS; n++) {
            k.id++;
            call_pb(&calls[i], &k);
        }
    }
    api_run_scheduler(fake.api);
    assert_int_equal(fake.forwarded_count, ADMIT_FORWARD_SLOTS);
    tick(100);
    assert_int_equal(fake.batch.count,
                     CALLS * STREAM_RENEWALS - ADMIT_FORWARD_SLOTS);
}

static void answer_single_renewals(void)
{
    for (int i = 0; i < fake.forwarded_count; i++) {
        fake_renewed(i, 0, 1);
        api_run_scheduler(fake.api);
    }
}

/* The leader renews all but one, and one stream ends in the meantime. */
static void renewals_without_a_slot_are_batched(void **state)
{
    static int64_t ttls_s[CALLS * STREAM_RENEWALS];
    const int64_t skipped = (CALLS - 2) * STREAM_RENEWALS + 3;
    renew_on_follower();
    for (size_t i = 0; i < fake.batch.count; i++) {
        ttls_s[i] = fake.batch.leases[i] != skipped;
    }
    call_end(&calls[CALLS - 1]);
    fake.batch.done(fake.batch.ctx, ttls_s);
    assert_int_equal(calls[CALLS - 3].count, STREAM_RENEWALS);
    assert_int_equal(calls[CALLS - 2].count, 2);
    answer_single_renewals();
    assert_int_equal(fake.forwarded_count, ADMIT_FORWARD_SLOTS + 1);
    assert_int_equal(fake.forwarded, skipped);
    for (int i = 0; i < CALLS - 1; i++) {
        assert_int_equal(calls[i].count, STREAM_RENEWALS);
        call_end(&calls[i]);
    }
}

static void renewals_of_a_rejected_batch_wait_for_slots(void **state)
{
    renew_on_follower();
    fake.batch.done(fake.batch.ctx, NULL);
    fake.batch.count = 0;
    tick(100);
    assert_int_equal(fake.batch.count, 0);
    assert_int_equal(fake.forwarded_count, ADMIT_FORWARD_SLOTS);
    answer_single_renewals();
    for (int i = 0; i < CALLS; i++) {
        assert_int_equal(calls[i].count, STREAM_RENEWALS);
    }
    end_calls();
}

static void forwarded_renewals_take_turns(void **state)
{
    Pb__LeaseKeepAliveRequest k = PB__LEASE_KEEP_ALIVE_REQUEST__INIT;
    lease_demote(fake.lessor);
    fake.status.role = RAFT_FOLLOWER;
    for (int i = 0; i < CALLS; i++) {
        call_init(&calls[i], "/etcdserverpb.Lease/LeaseKeepAlive");
        calls[i].address = i < CALLS - 1 ? "a" : "b";
        assert_true(api_intercept(fake.api, &calls[i]));
        for (k.id = i; k.id < i + 10; k.id++) {
            call_pb(&calls[i], &k);
        }
    }
    /* The second tenant does not wait for the first one's slots. */
    api_run_scheduler(fake.api);
    assert_int_equal(fake.forwarded_count, ADMIT_FORWARD_SLOTS + 4);
    assert_int_equal(fake.forwarded, CALLS - 1 + 3);
    for (int i = 0; i < fake.forwarded_count; i++) {
        fake_renewed(i, 0, 1);
        api_run_scheduler(fake.api);
        assert_true(i != 5 || fake.forwarded == CALLS - 1 + 4);
        assert_in_range(fake.forwarded_count - i - 1, 0,
                        ADMIT_FORWARD_SLOTS + 4);
    }
    for (int i = 0; i < CALLS; i++) {
        assert_int_equal(calls[i].count, 10);
    }
    end_calls();
}

static struct {
    int count;
    void (*done)(void *ctx, int err, struct slice response);
    void *ctx[CALLS];
} lookups;

static void hold_lookup(void *ctx, struct slice key,
                        void (*done)(void *, int, struct slice), void *done_ctx)
{
    lookups.done = done;
    lookups.ctx[lookups.count++] = done_ctx;
}

static void lookups_at_a_frozen_leader_leave_slots_for_renewals(void **state)
{
    Pb__RangeRequest q = PB__RANGE_REQUEST__INIT;
    q.key = data_of("lock");
    q.keys_only = true;
    fake.status.role = RAFT_FOLLOWER;
    fake.api->config.callbacks.forward_key_lease = hold_lookup;
    for (int i = 0; i < CALLS; i++) {
        call_init(&calls[i], "/etcdserverpb.KV/Range");
        calls[i].metadata[0] = API_RENEWAL_KEY;
        calls[i].metadata[1] = "1";
        call_pb(&calls[i], &q);
    }
    api_tick(fake.api, fake.api->tick_ms + 1000);
    assert_int_equal(lookups.count, ADMIT_LEASE_LOOKUP_SLOTS);
    for (int i = 0; i < lookups.count; i++) {
        lookups.done(lookups.ctx[i], ERR_TIMEOUT, slice_str(""));
    }
    end_calls();
}

static void unanswered_renewals_are_limited_for_each_tenant(void **state)
{
    Pb__LeaseKeepAliveRequest k = PB__LEASE_KEEP_ALIVE_REQUEST__INIT;
    int sent[CALLS] = {0}, sum = 0;
    for (int i = 0; i < CALLS; i++) {
        call_init(&calls[i], "/etcdserverpb.Lease/LeaseKeepAlive");
        calls[i].address = i < CALLS - 1 ? "a" : "b";
        calls[i].discards = true;
        assert_true(api_intercept(fake.api, &calls[i]));
        for (; !calls[i].is_held; sent[i]++, sum++) {
            call_pb(&calls[i], &k);
        }
    }
    assert_int_equal(sent[CALLS - 1], API_KEEPALIVE_QUEUE_MAX);
    assert_in_range(sum - sent[CALLS - 1], API_KEEPALIVE_TENANT_MAX,
                    API_KEEPALIVE_TENANT_MAX + 2 * CALLS);
    confirm_reads(0);
    for (int i = 0; i < CALLS; i++) {
        assert_false(calls[i].is_held);
    }
    assert_int_equal(api_charged_tenant(&calls[0])->renewal_count, 0);
    end_calls();
}

/* The requests that were passed to other members, in order. */
static struct {
    void *contexts[CALLS];
    int count;
    void (*on_ttl)(void *ctx, int err, Pb__LeaseTimeToLiveResponse *r);
} passed;

static void pass_ttl(void *ctx, int64_t lease,
                     void (*done)(void *, int, Pb__LeaseTimeToLiveResponse *),
                     void *done_ctx)
{
    passed.on_ttl = done;
    passed.contexts[passed.count++] = done_ctx;
}

enum { FREE_SLOTS = 2 };

/* The second tenant asks last. */
static void check_passed_requests(const char *path, const void *request)
{
    memset(&passed, 0, sizeof passed);
    for (int i = 0; i < CALLS; i++) {
        send_from(&calls[i], i < CALLS - 1 ? "a" : "b", path, request);
    }
    confirm_reads(0);
    for (int i = 0; i < CALLS; i++) {
        assert_in_range(passed.count - i, 1, FREE_SLOTS);
        passed.on_ttl(passed.contexts[i], ERR_LEASE_NOT_FOUND, NULL);
        api_run_scheduler(fake.api);
    }
    assert_ptr_equal(passed.contexts[FREE_SLOTS + 1],
                     grpc_call_ctx(&calls[CALLS - 1]));
    assert_int_equal(count_finished(GRPC_OK), CALLS);
    end_calls();
}

static void forwarded_times_to_live_take_turns(void **state)
{
    Pb__LeaseTimeToLiveRequest q = PB__LEASE_TIME_TO_LIVE_REQUEST__INIT;
    lease_demote(fake.lessor);
    fake.status.role = RAFT_FOLLOWER;
    fake.api->config.callbacks.forward_timetolive = pass_ttl;
    struct api_tenant *others = api_tenant_get(fake.api, slice_str("c"), false);
    for (int i = 0; i < ADMIT_FORWARD_SLOTS * 5 / 4 - FREE_SLOTS; i++) {
        api_slot_take(fake.api, others, QUEUE_FORWARD);
    }
    check_passed_requests("/etcdserverpb.Lease/LeaseTimeToLive", &q);
}

/* The leader's list could be far larger than a lagging follower expects. */
static void a_follower_lists_the_keys_of_a_lease_itself(void **state)
{
    struct grpc_call c;
    int64_t ttl_s;
    Pb__LeaseTimeToLiveRequest q = PB__LEASE_TIME_TO_LIVE_REQUEST__INIT;
    Pb__LeaseTimeToLiveResponse r = PB__LEASE_TIME_TO_LIVE_RESPONSE__INIT;
    lease_demote(fake.lessor);
    fake.status.role = RAFT_FOLLOWER;
    fake.api->config.callbacks.forward_timetolive = pass_ttl;
    q.id = r.id = 7;
    q.keys = true;
    r.ttl = r.grantedttl = 60;
    passed.count = 0;
    call_init(&c, "/etcdserverpb.Lease/LeaseTimeToLive");
    call_pb(&c, &q);
    passed.on_ttl(passed.contexts[0], 0, &r);
    assert_false(c.finished);
    assert_int_equal(lease_grant(fake.lessor, 7, 60, 0, &ttl_s), 0);
    assert_int_equal(lease_attach(fake.lessor, 7, slice_str("attached")), 0);
    confirm_reads(0);
    expect(&c, GRPC_OK, "");
    assert_non_null(memmem(c.sent.data, c.sent.size, "attached", 8));
    call_end(&c);
}

static void a_deposed_leader_asks_its_successor_about_a_lease(void **state)
{
    struct grpc_call c;
    Pb__LeaseTimeToLiveRequest q = PB__LEASE_TIME_TO_LIVE_REQUEST__INIT;
    Pb__LeaseTimeToLiveResponse r = PB__LEASE_TIME_TO_LIVE_RESPONSE__INIT;
    fake.api->config.callbacks.forward_timetolive = pass_ttl;
    q.id = r.id = 7;
    r.ttl = r.grantedttl = 60;
    passed.count = 0;
    call_init(&c, "/etcdserverpb.Lease/LeaseTimeToLive");
    call_pb(&c, &q);
    assert_false(c.finished);
    fake.status.role = RAFT_FOLLOWER;
    confirm_reads(ERR_LEADER_CHANGED);
    lease_demote(fake.lessor);
    api_run_scheduler(fake.api);
    assert_int_equal(passed.count, 1);
    passed.on_ttl(passed.contexts[0], 0, &r);
    Pb__LeaseTimeToLiveResponse *got =
        call_answer(&c, 0, &pb__lease_time_to_live_response__descriptor);
    assert_int_equal(got->ttl, 60);
    FREE(got);
    call_end(&c);
}

static void change_auth(const char *path, const void *request)
{
    struct grpc_call c;
    send_from(&c, "a", path, request);
    commit_all();
    assert_true(c.finished && c.code == GRPC_OK);
    call_end(&c);
}

static void enable_root_and_quiet(void)
{
    Pb__AuthUserAddRequest user = PB__AUTH_USER_ADD_REQUEST__INIT;
    Pb__AuthUserGrantRoleRequest grant = PB__AUTH_USER_GRANT_ROLE_REQUEST__INIT;
    Pb__AuthEnableRequest enable = PB__AUTH_ENABLE_REQUEST__INIT;
    char root[] = "root", quiet[] = "quiet";
    fake.api->config.bcrypt_cost = 4;
    user.name = user.password = quiet;
    change_auth("/etcdserverpb.Auth/UserAdd", &user);
    user.name = user.password = grant.user = grant.role = root;
    change_auth("/etcdserverpb.Auth/UserAdd", &user);
    change_auth("/etcdserverpb.Auth/UserGrantRole", &grant);
    change_auth("/etcdserverpb.Auth/AuthEnable", &enable);
}

static void ask_as_root(const char *path, const void *request)
{
    struct grpc_call c;
    call_init(&c, path);
    c.common_name = "root";
    call_pb(&c, request);
    commit_all();
    expect(&c, GRPC_OK, "");
    call_end(&c);
}

static void a_stream_sends_no_keys_after_permissions_change(void **state)
{
    struct grpc_call c;
    char role[] = "late";
    Pb__AuthRoleAddRequest add = PB__AUTH_ROLE_ADD_REQUEST__INIT;
    Pb__RangeRequest q = small_keys();
    add.name = role;
    fake.api->config.knows_by_certificate = true;
    put_small_keys("s/", 100);
    enable_root_and_quiet();
    call_init(&c, stream_path);
    c.common_name = "root";
    c.queued = API_STREAM_QUEUE_BYTES + 1;
    assert_true(api_intercept(fake.api, &c));
    call_pb(&c, &q);
    ask_as_root("/etcdserverpb.Auth/RoleAdd", &add);
    c.queued = 0;
    c.resume(&c);
    run_passes();
    assert_true(c.finished);
    assert_string_equal(c.text, PROTO_OLD_RIGHTS_TEXT);
    assert_int_equal(c.count, 1);
    call_end(&c);
}

/* A new auth revision makes the node identify the connection's user again. */
static uint64_t owner_after_call(struct grpc_conn_state **conn,
                                 const char *user)
{
    static int role_count;
    struct grpc_call c;
    char role[16];
    Pb__AuthRoleAddRequest add = PB__AUTH_ROLE_ADD_REQUEST__INIT;
    snprintf(add.name = role, sizeof role, "r%d", role_count++);
    ask_as_root("/etcdserverpb.Auth/RoleAdd", &add);
    call_init(&c, "/etcdserverpb.KV/Range");
    c.conn = conn;
    c.common_name = user;
    assert_true(api_intercept(fake.api, &c));
    uint64_t owner = c.conn_owner;
    call_end(&c);
    assert_int_not_equal(owner, 0);
    return owner;
}

static void switch_auth(struct grpc_conn_state **conn, const char *path,
                        const void *request)
{
    ask_as_root(path, request);
    owner_after_call(conn, "quiet");
}

static void a_connection_keeps_its_owner_when_auth_is_off_and_on(void **state)
{
    Pb__AuthDisableRequest disable = PB__AUTH_DISABLE_REQUEST__INIT;
    Pb__AuthEnableRequest enable = PB__AUTH_ENABLE_REQUEST__INIT;
    struct grpc_conn_state *conn = NULL;
    fake.api->config.knows_by_certificate = true;
    enable_root_and_quiet();
    uint64_t quiet = owner_after_call(&conn, "quiet");
    switch_auth(&conn, "/etcdserverpb.Auth/AuthDisable", &disable);
    switch_auth(&conn, "/etcdserverpb.Auth/AuthEnable", &enable);
    assert_int_equal(owner_after_call(&conn, "quiet"), quiet);
    conn->release(conn);
}

/* Their memory is charged to the address, which other users may share. */
static void among_tenants_the_waiting_logins_of_a_user_are_limited(void **state)
{
    enum { COUNT = 1002 };
    static struct grpc_call logins[COUNT];
    Pb__AuthenticateRequest login = PB__AUTHENTICATE_REQUEST__INIT;
    Pblim__SetRequest quota = PBLIM__SET_REQUEST__INIT;
    char root[] = "root", quiet[] = "quiet";
    budget.unit = 64 << 20;
    quota.prefix = data_of("q");
    quota.max_keys = 1;
    change_auth("/cofre.Limits/Set", &quota);
    enable_root_and_quiet();
    for (int i = 0; i < COUNT; i++) {
        login.name = login.password = i < COUNT - 1 ? root : quiet;
        send_from(&logins[i], "a", "/etcdserverpb.Auth/Authenticate", &login);
    }
    confirm_reads(0);
    for (int i = 0; i < COUNT; i++) {
        assert_int_equal(logins[i].finished, i == COUNT - 2);
        call_end(&logins[i]);
    }
}

static void logins_take_turns_by_user_and_end_with_their_calls(void **state)
{
    Pb__AuthenticateRequest login = PB__AUTHENTICATE_REQUEST__INIT;
    char root[] = "root", quiet[] = "quiet";
    enable_root_and_quiet();
    for (int i = 0; i < CALLS; i++) {
        login.name = login.password = i < CALLS - 1 ? root : quiet;
        send_from(&calls[i], "a", "/etcdserverpb.Auth/Authenticate", &login);
    }
    confirm_reads(0);
    for (int i = 5; i < CALLS - 1; i++) {
        call_end(&calls[i]);
        call_init(&calls[i], "/etcdserverpb.Auth/Authenticate");
    }
    api_run_scheduler(fake.api);
    const struct api_call *last = grpc_call_ctx(&calls[CALLS - 1]);
    assert_ptr_equal(fake.proposals.next->next, &last->proposal.link);
    uint64_t index = fake.index;
    commit();
    assert_int_equal(fake.index - index, 6);
    end_calls();
}

static void
no_response_is_built_once_others_use_the_tenants_memory(void **state)
{
    struct grpc_call first, second;
    Pbe__LeaderRequest q = PBE__LEADER_REQUEST__INIT;
    Pbe__LeaderResponse response = PBE__LEADER_RESPONSE__INIT;
    q.name = data_of("e");
    send_from(&first, "a", "/v3electionpb.Election/Leader", &q);
    send_from(&second, "a", "/v3electionpb.Election/Leader", &q);
    replica_read_cancel(NULL, &api_call_of(&first)->read);
    arena_alloc(grpc_call_arena(&first), 2 * (size_t)budget.unit);
    api_reply(&first, &response.base);
    confirm_reads(0);
    assert_true(second.finished);
    assert_int_equal(second.code, GRPC_RESOURCE_EXHAUSTED);
    call_end(&first);
    call_end(&second);
}

/* The first tenant's calls are large, and it abandons some of them. */
static void proposals_beyond_the_window_take_turns(void **state)
{
    enum { WINDOW = 8, OTHERS = 5, ABANDONED = 20 };
    Pb__PutRequest small = PB__PUT_REQUEST__INIT, large = small;
    small.key = large.key = data_of("k");
    large.value = (ProtobufCBinaryData){VALUE_BYTES / 4, zeros};
    budget.unit *= 8;
    fake.window = WINDOW;
    fake.api->config.request_bytes_max = VALUE_BYTES;
    int64_t revision = mvcc_revision(fake.store.mvcc);
    for (int i = 0; i < CALLS; i++) {
        bool is_other = i >= CALLS - OTHERS;
        send_from(&calls[i], is_other ? "b" : "a", "/etcdserverpb.KV/Put",
                  is_other ? &small : &large);
        if (i < ABANDONED) {
            call_end(&calls[i]);
            call_init(&calls[i], "/etcdserverpb.KV/Put");
        }
    }
    commit();
    assert_int_equal(mvcc_revision(fake.store.mvcc), revision + WINDOW);
    for (int i = 0; i < 2; i++) {
        api_run_scheduler(fake.api);
        commit();
    }
    assert_true(calls[CALLS - 1].finished);
    assert_false(calls[CALLS / 2].finished);
    commit_all();
    assert_int_equal(count_finished(GRPC_OK), CALLS - ABANDONED);
    assert_int_equal(mvcc_revision(fake.store.mvcc),
                     revision + WINDOW + CALLS - ABANDONED);
    end_calls();
}

int main(void)
{
#define TEST(name) \
    cmocka_unit_test_setup_teardown(name, turns_set_up, turns_tear_down)
    const struct CMUnitTest tests[] = {
        TEST(leaders_wait_for_memory_in_turns),
        TEST(the_keys_of_a_lease_wait_for_memory_in_turns),
        TEST(lists_of_leases_wait_for_memory_in_turns),
        TEST(a_renewal_precedes_the_reads_of_its_tenant),
        TEST(a_deposed_leader_asks_its_successor_about_a_lease),
        TEST(open_calls_are_limited_for_each_tenant),
        TEST(no_response_is_built_once_others_use_the_tenants_memory),
        TEST(proposals_beyond_the_window_take_turns),
        TEST(renewals_without_a_slot_are_batched),
        TEST(renewals_of_a_rejected_batch_wait_for_slots),
        TEST(forwarded_renewals_take_turns),
        TEST(lookups_at_a_frozen_leader_leave_slots_for_renewals),
        TEST(unanswered_renewals_are_limited_for_each_tenant),
        TEST(forwarded_times_to_live_take_turns),
        TEST(a_follower_lists_the_keys_of_a_lease_itself),
        TEST(short_of_memory_streams_with_unread_responses_are_held),
        TEST(a_client_that_reads_is_served_during_a_shortage),
        TEST(short_lists_over_http_do_not_use_up_the_allowance),
        TEST(unread_http_responses_delay_only_their_tenant),
        TEST(sorted_ranges_and_streams_are_served_during_a_shortage),
        TEST(small_reads_that_have_begun_go_on_during_a_shortage),
        TEST(views_of_unflushed_keys_count_as_memory_and_work),
        TEST(long_reads_of_tenants_take_turns),
        TEST(flushed_changes_count_while_a_view_keeps_them),
        TEST(a_replaced_pending_index_counts_while_a_view_keeps_it),
        TEST(a_large_read_does_not_hold_up_another_tenant),
        TEST(a_small_stream_does_not_wait_for_the_allowance),
        TEST(a_large_stream_sends_its_beginning_and_then_waits),
        TEST(unfinished_small_reads_are_charged_to_their_tenant),
        TEST(a_stream_sends_no_keys_after_permissions_change),
        TEST(a_read_that_has_waited_for_memory_gets_it_first),
        TEST(reads_that_waited_for_memory_leave_time_for_others),
        TEST(a_sorted_stream_gets_the_memory_that_it_waited_for),
        TEST(short_of_memory_streams_take_no_views),
        TEST(a_stream_that_waits_for_its_client_counts_as_unread),
        TEST(unknown_fields_of_an_alarm_stay_out_of_the_log),
        TEST(a_view_expires_while_its_read_is_queued),
        TEST(a_view_of_many_ranges_examines_few_keys),
        TEST(a_turn_has_room_for_many_small_reads),
        TEST(a_sorted_range_fails_when_its_view_expires),
        TEST(the_loop_repeats_a_large_read_whose_view_expires),
        TEST(short_of_memory_an_observer_has_to_read_first),
        TEST(txns_with_many_operations_are_decoded_in_turns),
        TEST(logins_take_turns_by_user_and_end_with_their_calls),
        TEST(a_connection_keeps_its_owner_when_auth_is_off_and_on),
        TEST(among_tenants_the_waiting_logins_of_a_user_are_limited),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
