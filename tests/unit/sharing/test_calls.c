/* Which calls wait for the share of their tenant. */
#include "../test.h"
#define TESTED_FEATURE sharing_feature
#include "../api/fake_node.h"
#include "base/admission/memory.h"

static uint8_t zeros[1500];

uint64_t __wrap_loop_now_ms(const struct loop *l);
uint64_t __wrap_loop_now_ms(const struct loop *l)
{
    return fake.now_ms;
}

static void pass(uint64_t ms)
{
    tick(ms);
    sharing_feature.tick(node.state);
}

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

static double always_busy(void *ctx)
{
    return 1;
}

/* Returns whether the call is held. */
static bool intercept(struct grpc_call *c, const char *path,
                      const char *address)
{
    call_init(c, path);
    c->address = address;
    c->message = slice_of(zeros, sizeof zeros);
    assert_true(api_intercept(fake.api, c));
    return c->is_held;
}

static bool is_held(const char *path, const char *address)
{
    struct grpc_call c;
    bool result = intercept(&c, path, address);
    assert_int_equal(c.refs, result);
    if (result) {
        c.over = true;
        pass(0);
    }
    buf_release(&c.sent);
    arena_release(&c.arena);
    return result;
}

static void only_the_work_of_the_greedy_client_waits(void **state)
{
    static const char put_path[] = "/etcdserverpb.KV/Put";
    struct grpc_call waits, expires;
    fake.api->config.callbacks.busy_part = always_busy;
    /* Without any limit nothing waits. */
    for (int i = 0; i < 100000; i++) {
        assert_false(is_held(put_path, i < 10 ? "10.0.0.2" : "10.0.0.1"));
        if (i < 20) {
            pass(100);
        }
    }
    set_quota("z", 1);
    for (int i = 0; i < 10; i++) {
        assert_false(is_held(put_path, "10.0.0.1"));
        assert_false(is_held(put_path, "10.0.0.2"));
        pass(100);
    }
    for (int i = 0; !is_held(put_path, "10.0.0.1"); i++) {
        assert_true(i < 100000);
    }
    assert_false(is_held(put_path, "10.0.0.2"));
    assert_false(is_held("/etcdserverpb.KV/Range", "10.0.0.1"));
    assert_false(is_held("/etcdserverpb.Maintenance/Status", "10.0.0.1"));
    assert_false(is_held("/grpc.health.v1.Health/Check", "10.0.0.1"));
    assert_false(is_held("/etcdserverpb.Auth/Authenticate", "10.0.0.1"));
    assert_true(is_held("/etcdserverpb.Auth/RoleGet", "10.0.0.1"));
    assert_false(is_held("/etcdserverpb.Maintenance/Alarm", "10.0.0.1"));
    assert_true(intercept(&waits, put_path, "10.0.0.1"));
    pass(10);
    assert_false(waits.is_held || waits.finished);
    call_end(&waits);

    /* Calls that are released together grow when they are decoded. */
    static struct memory_budget budget = {.unit = 1 << 20};
    while (!is_held(put_path, "10.0.0.1")) {
    }
    struct grpc_call grows;
    assert_true(intercept(&grows, put_path, "10.0.0.1"));
    assert_true(intercept(&waits, put_path, "10.0.0.1"));
    arena_alloc(&grows.arena, 2 << 20);
    fake.api->config.budget = &budget;
    api_grown(&grows);
    pass(100);
    assert_int_equal(waits.code, GRPC_RESOURCE_EXHAUSTED);
    call_end(&grows);
    call_end(&waits);
    fake.api->config.budget = NULL;

    while (!is_held(put_path, "10.0.0.1")) {
    }
    assert_true(intercept(&expires, put_path, "10.0.0.1"));
    pass(fake.api->config.request_timeout_ms + 1);
    expect(&expires, 2, "etcdserver: too many requests");
    call_end(&expires);
}

static void activate_two_clients(void)
{
    fake.api->config.callbacks.busy_part = always_busy;
    set_quota("z", 1);
    for (int i = 0; i < 10; i++) {
        assert_false(is_held("/etcdserverpb.KV/Put", "10.0.0.1"));
        assert_false(is_held("/etcdserverpb.KV/Put", "10.0.0.2"));
        pass(100);
    }
}

static void a_renewal_does_not_wait_behind_reads(void **state)
{
    static const char path[] = "/etcdserverpb.KV/Range";
    struct grpc_call c;
    activate_two_clients();
    for (int i = 0; !is_held(path, "10.0.0.1"); i++) {
        assert_true(i < 100000);
    }
    call_init(&c, path);
    c.address = "10.0.0.1";
    c.metadata[0] = "cofre-renewal";
    c.metadata[1] = "1";
    assert_true(api_intercept(fake.api, &c));
    assert_false(c.is_held);
    arena_release(&c.arena);
}

static void lists_of_leases_count_as_open_ranges(void **state)
{
    static const char path[] = "/etcdserverpb.Lease/LeaseLeases";
    enum { OPEN = 4 }; /* This many fit while their cost is unknown. */
    struct grpc_call open[OPEN];
    activate_two_clients();
    for (int i = 0; i < OPEN; i++) {
        assert_false(intercept(&open[i], path, "10.0.0.1"));
    }
    assert_true(is_held(path, "10.0.0.1"));
    for (int i = 0; i < OPEN; i++) {
        call_end(&open[i]);
    }
}

static void ranges_that_do_no_work_stop_counting(void **state)
{
    static const char path[] = "/etcdserverpb.Lease/LeaseLeases";
    enum { OPEN = 4 };
    struct grpc_call open[OPEN], next;
    struct api_meter meter = {0};
    activate_two_clients();
    for (int i = 0; i < OPEN; i++) {
        assert_false(intercept(&open[i], path, "10.0.0.1"));
    }
    open[0].meter = &meter;
    assert_true(intercept(&next, path, "10.0.0.1"));
    for (int i = 0; i < 5; i++) {
        meter.busy_ns++;
        pass(100);
        assert_true(next.is_held);
    }
    pass(100);
    assert_false(next.is_held || next.finished);
    call_end(&next);
    for (int i = 0; i < OPEN; i++) {
        call_end(&open[i]);
    }
}

static void calls_that_wait_for_others_are_not_open_ranges(void **state)
{
    static const char *const paths[] = {RPC_PATH(KV, RangeStream),
                                        RPC_PATH(Times, History)};
    enum { CALLS = 20 };
    static struct grpc_call calls[CALLS];
    activate_two_clients();
    for (int i = 0; i < CALLS; i++) {
        assert_false(intercept(&calls[i], paths[i % 2], "10.0.0.1"));
    }
    for (int i = 0; i < CALLS; i++) {
        call_end(&calls[i]);
    }
}

int main(void)
{
    static const struct api_rpc rpcs[] = {
        {.name = "Times/History",
         .method = {.path = RPC_PATH(Times, History), .kind = GRPC_UNARY}},
        {0}};
    rpcs_of_other_features = rpcs;
    const struct CMUnitTest tests[] = {
        FEATURE_TEST(only_the_work_of_the_greedy_client_waits),
        FEATURE_TEST(a_renewal_does_not_wait_behind_reads),
        FEATURE_TEST(lists_of_leases_count_as_open_ranges),
        FEATURE_TEST(ranges_that_do_no_work_stop_counting),
        FEATURE_TEST(calls_that_wait_for_others_are_not_open_ranges),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
