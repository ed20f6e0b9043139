/* Calls that are rejected before their handler runs, and the Health service. */
#include "fakes.h"

static void stream_begin(struct grpc_call *c, const char *path)
{
    call_init(c, path);
    assert_true(api_intercept(fake.api, c));
}

static void late_calls_are_refused(void **state)
{
    static const struct {
        const char *path;
        uint64_t waited_ms, left_ms; /* 0: no deadline */
        bool passes;
    } rows[] = {
        {"/etcdserverpb.KV/Put", 0, 0, true},
        {"/etcdserverpb.KV/Put", 3500, 0, true}, /* half of 7000 */
        {"/etcdserverpb.KV/Put", 3501, 0, false},
        {"/etcdserverpb.KV/Range", 3501, 60000, false},
        {"/etcdserverpb.KV/Range", 1000, 2000, true},
        {"/etcdserverpb.KV/Txn", 1001, 2000, false},
        {"/etcdserverpb.Lease/LeaseGrant", 60000, 0, true},
        {"/etcdserverpb.Maintenance/Status", 60000, 0, true},
    };
    uint64_t refused = api_refused_count(fake.api);
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct grpc_call c;
        call_init(&c, rows[i].path);
        c.waited_ms = rows[i].waited_ms;
        c.deadline_ns =
            rows[i].left_ms
                ? (api_clock_ms(fake.api) + rows[i].left_ms) * 1000000
                : 0;
        assert_int_equal(api_intercept(fake.api, &c), rows[i].passes);
        assert_string_equal(
            c.text, rows[i].passes ? "" : "etcdserver: too many requests");
        refused += !rows[i].passes;
        buf_release(&c.sent);
        arena_release(&c.arena);
    }
    assert_int_equal(api_refused_count(fake.api), refused);
}

/* A learner without a leader refuses calls with the error for learners. */
static void a_learner_without_a_leader(void **state)
{
    struct grpc_call c;
    fake.status.is_learner = true;
    fake.has_leader = false;
    call_init(&c, "/etcdserverpb.KV/Put");
    c.metadata[0] = "hasleader";
    c.metadata[1] = "true";
    assert_false(api_intercept(fake.api, &c));
    expect(&c, 9, "etcdserver: rpc not supported for learner");
    buf_release(&c.sent);
    arena_release(&c.arena);
}

static void leaderless_streams_end(void **state)
{
    struct grpc_call c, plain;
    call_init(&c, "/etcdserverpb.Watch/Watch");
    c.metadata[0] = "hasleader";
    c.metadata[1] = "true";
    assert_true(api_intercept(fake.api, &c));
    stream_begin(&plain, "/etcdserverpb.Watch/Watch");
    fake.leaderless_ms = 2999;
    tick(100);
    assert_false(c.finished);
    fake.leaderless_ms = 3000;
    tick(100);
    assert_true(c.finished);
    assert_int_equal(c.code, 14);
    assert_string_equal(c.text, "etcdserver: no leader");
    assert_false(plain.finished);
    call_end(&c);
    call_end(&plain);
}

/* A map entry in protobuf has its key field even if the key is empty. */
static void health_list(void **state)
{
    struct grpc_call c;
    static const uint8_t list[] = {0x0a, 6, 0x0a, 0, 0x12, 2, 0x08, 1};
    call_init(&c, "/grpc.health.v1.Health/List");
    call_message(&c, (struct slice){NULL, 0});
    assert_true(slice_eq(call_sent(&c, 0), slice_of(list, sizeof list)));
    call_end(&c);
}

static void change_auth(const char *path, const void *request)
{
    struct grpc_call c;
    call_init(&c, path);
    call_pb(&c, request);
    commit_all();
    expect(&c, GRPC_OK, "");
    call_end(&c);
}

/* The leader may hold the token's entry back until this member has synced the
 * previous ones. */
static void a_slow_member_waits_longer_for_the_entry_of_a_token(void **state)
{
    static const struct {
        uint32_t sync_ms, wait_ms;
    } rows[] = {{0, 1000}, {800, 2600}, {2000, 3500}, {3501, 1000}};
    Pb__AuthUserAddRequest user = PB__AUTH_USER_ADD_REQUEST__INIT;
    Pb__AuthUserGrantRoleRequest grant = PB__AUTH_USER_GRANT_ROLE_REQUEST__INIT;
    Pb__AuthEnableRequest enable = PB__AUTH_ENABLE_REQUEST__INIT;
    char root[] = "root";
    fake.api->config.bcrypt_cost = 4;
    user.name = user.password = grant.user = grant.role = root;
    change_auth("/etcdserverpb.Auth/UserAdd", &user);
    change_auth("/etcdserverpb.Auth/UserGrantRole", &grant);
    change_auth("/etcdserverpb.Auth/AuthEnable", &enable);
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct grpc_call c;
        fake.sync_ms = rows[i].sync_ms;
        tick(0);
        call_init(&c, "/etcdserverpb.KV/Range");
        c.metadata[0] = "token";
        c.metadata[1] = "abcdefghijklmnop.100";
        assert_true(api_intercept(fake.api, &c) && c.is_held);
        tick(rows[i].wait_ms - 1);
        assert_false(c.finished);
        tick(1);
        expect(&c, GRPC_UNAUTHENTICATED, "etcdserver: invalid auth token");
        call_end(&c);
    }
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, world_new, world_free)
    const struct CMUnitTest tests[] = {
        TEST(late_calls_are_refused),
        TEST(a_learner_without_a_leader),
        TEST(leaderless_streams_end),
        TEST(health_list),
        TEST(a_slow_member_waits_longer_for_the_entry_of_a_token),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
