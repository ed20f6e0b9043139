/* Nested Txns in quotas, and the space and the expiry of what no quota counts.
 */
#include "../apply/txns.h"
#include "../test.h"
#include "base/rng.h"
#include "fakes.h"

static char padding[4201];

/* A text of this size. */
static const char *sized(size_t size)
{
    return padding + sizeof padding - 1 - size;
}

static int space_set_up(void **state)
{
    memset(padding, 'x', sizeof padding - 1);
    arena_init(&tx_arena);
    return world_new(state);
}

static int space_tear_down(void **state)
{
    arena_release(&tx_arena);
    return world_free(state);
}

static enum grpc_code ask(const char *path, const void *request)
{
    struct grpc_call c;
    call_init(&c, path);
    call_pb(&c, request);
    commit_all();
    assert_true(c.finished);
    call_end(&c);
    return c.code;
}

static const struct quota_account *limit_prefix(const char *prefix,
                                                int64_t bytes)
{
    Pblim__SetRequest r = PBLIM__SET_REQUEST__INIT;
    r.prefix = data_of(prefix);
    r.max_bytes = bytes;
    assert_int_equal(ask("/cofre.Limits/Set", &r), GRPC_OK);
    return quota_get(fake.api->book, slice_str(prefix));
}

/* The first branch runs if `holds`. NULL is no operation. */
static Pb__TxnRequest *either(bool holds, Pb__RequestOp *first,
                              Pb__RequestOp *also, Pb__RequestOp *other)
{
    Pb__TxnRequest *txn = arena_alloc(&tx_arena, sizeof *txn);
    Pb__RequestOp **ops = arena_alloc(&tx_arena, 3 * sizeof *ops);
    pb__txn_request__init(txn);
    txn->compare = arena_alloc(&tx_arena, sizeof *txn->compare);
    txn->compare[txn->n_compare++] =
        cmp(PB__COMPARE__COMPARE_TARGET__VERSION, "none",
            PB__COMPARE__COMPARE_RESULT__EQUAL, !holds);
    ops[0] = first;
    ops[1] = also;
    ops[2] = other;
    txn->success = ops;
    txn->n_success = also ? 2 : 1;
    txn->failure = ops + 2;
    txn->n_failure = other != NULL;
    return txn;
}

static enum grpc_code write_ops(Pb__RequestOp *first, Pb__RequestOp *also)
{
    return ask("/etcdserverpb.KV/Txn", either(true, first, also, NULL));
}

static void nested_txns_that_fit_are_accepted(void **state)
{
    const struct quota_account *account = limit_prefix("a", 100);
    Pb__RequestOp *full = put("a1", sized(98));
    assert_int_equal(write_ops(nested(either(false, full, NULL, full)), NULL),
                     GRPC_OK);
    assert_int_equal(write_ops(nested(either(true, del("a1", ""),
                                             put("a2", sized(98)), NULL)),
                               NULL),
                     GRPC_OK);
    /* The second deletion overlaps the first, and frees the space. */
    Pb__RequestOp *rename =
        nested(either(true, del("a2", "a3"), put("a3", sized(98)), NULL));
    assert_int_equal(write_ops(del("a2x", ""), rename), GRPC_OK);
    assert_int_equal(account->used.bytes, 100);
    /* The space of a key that shrinks and is then deleted is freed once. */
    Pb__RequestOp *shrink = put("a3", "");
    rename = nested(either(true, del("a3", ""), put("a4", sized(99)), NULL));
    assert_int_equal(
        write_ops(nested(either(true, shrink, NULL, shrink)), rename),
        GRPC_RESOURCE_EXHAUSTED);
    /* This deletion may not run. */
    assert_int_equal(
        write_ops(nested(either(false, del("a3", ""), NULL, NULL)), full),
        GRPC_RESOURCE_EXHAUSTED);
}

static void concurrent_txns_that_shrink_a_full_prefix_are_accepted(void **state)
{
    struct grpc_call first;
    limit_prefix("a", 100);
    assert_int_equal(write_ops(put("a1", sized(48)), put("a2", sized(48))),
                     GRPC_OK);
    call_init(&first, "/etcdserverpb.KV/Txn");
    call_pb(&first, either(true, del("a1", ""), put("a3", ""), NULL));
    assert_int_equal(write_ops(del("a2", ""), put("a4", "")), GRPC_OK);
    assert_int_equal(first.code, GRPC_OK);
    call_end(&first);
}

static enum grpc_code put_on_follower(bool misses_deletion)
{
    struct grpc_call c;
    fake.status.role = RAFT_FOLLOWER;
    call_init(&c, "/etcdserverpb.KV/Txn");
    call_pb(&c, either(true, put("a2", sized(98)), NULL, NULL));
    commit_all();
    assert_false(c.finished);
    if (misses_deletion) {
        assert_int_equal(write_ops(del("a1", ""), NULL), GRPC_OK);
    }
    confirm_reads(0);
    commit_all();
    assert_true(c.finished);
    call_end(&c);
    return c.code;
}

static void a_follower_catches_up_before_it_refuses(void **state)
{
    limit_prefix("a", 100);
    assert_int_equal(write_ops(put("a1", sized(98)), NULL), GRPC_OK);
    assert_int_equal(put_on_follower(false), GRPC_RESOURCE_EXHAUSTED);
    assert_int_equal(put_on_follower(true), GRPC_OK);
    assert_int_equal(fake.api->refused_counts[API_LIMIT_BYTES], 1);
}

static Pb__RequestOp *random_op(struct rng *r, int depth)
{
    const char *key = arena_printf(&tx_arena, "a%d", (int)rng_below(r, 8));
    const char *end =
        arena_printf(&tx_arena, "a%c", key[1] + (int)rng_below(r, 3));
    switch (rng_below(r, depth ? 6 : 4)) {
    case 0: {
        Pb__RequestOp *op = del(key, rng_below(r, 2) ? end : "");
        if (rng_below(r, 8) == 0) {
            op->request_delete_range->range_end = proto_binary(slice_of("", 1));
        }
        return op;
    }
    case 1:
    case 2:
    case 3:
        return put(key, sized(rng_below(r, 2) ? 98 : 48));
    default: {
        bool holds = rng_below(r, 2);
        Pb__RequestOp *first = random_op(r, depth - 1);
        Pb__RequestOp *also = random_op(r, depth - 1);
        return nested(either(holds, first, also, random_op(r, depth - 1)));
    }
    }
}

static void concurrent_nested_txns_stay_below_the_quota(void **state)
{
    enum { CALLS = 3, LIMIT = 400 };
    struct grpc_call calls[CALLS];
    struct rng r = {test_env_number("SEED", 1)};
    const struct quota_account *account = limit_prefix("a", LIMIT);
    int refused = 0, accepted = 0;
    fake.api->config.txn_ops_max = 128;
    for (int round = 0; round < 3000; round++) {
        int count = 1 + (int)rng_below(&r, CALLS);
        for (int i = 0; i < count; i++) {
            Pb__RequestOp *first = random_op(&r, 2);
            call_init(&calls[i], "/etcdserverpb.KV/Txn");
            call_pb(&calls[i], either(true, first, random_op(&r, 2), NULL));
        }
        commit_all();
        for (int i = 0; i < count; i++) {
            refused += calls[i].code == GRPC_RESOURCE_EXHAUSTED;
            accepted += calls[i].code == GRPC_OK;
            call_end(&calls[i]);
        }
        assert_in_range(account->used.bytes, 0, LIMIT);
        assert_int_equal(account->reserved_key_space, 0);
    }
    assert_true(refused > 300 && accepted > 300);
}

static void
long_keys_that_are_put_at_once_and_deleted_raise_no_alarm(void **state)
{
    enum { QUOTA = 8 << 20, CALLS = 4000 };
    struct grpc_call *calls = mem_alloc(CALLS * sizeof *calls);
    struct rng r = {test_env_number("SEED", 1)};
    fake.api->config.quota_bytes = QUOTA;
    const struct quota_account *account = limit_prefix("a", QUOTA / 3);
    for (int i = 0; i < CALLS; i++) {
        const char *key =
            arena_printf(&tx_arena, "a%08x%s",
                         (unsigned)rng_below(&r, INT32_MAX), sized(501));
        call_init(&calls[i], "/etcdserverpb.KV/Put");
        call_pb(&calls[i], put(key, "")->request_put);
    }
    commit_all();
    for (int i = 0; i < CALLS; i++) {
        call_end(&calls[i]);
    }
    free(calls);
    assert_true(account->used.keys > CALLS / 8);
    store_flush(&fake.store);
    assert_int_equal(write_ops(del("a", "b"), NULL), GRPC_OK);
    store_flush(&fake.store);
    assert_int_equal(write_ops(put("other", ""), NULL), GRPC_OK);
}

/* Puts new keys under eight prefixes until each is refused. */
static void fill_prefixes(int64_t limit, size_t key_bytes, size_t value_bytes)
{
    static const char *const prefixes[] = {"a", "b", "c", "d",
                                           "e", "f", "g", "h"};
    struct rng r = {test_env_number("SEED", 1)};
    for (int i = 0; i < 8; i++) {
        limit_prefix(prefixes[i], limit);
    }
    for (unsigned i = 0, full = 0; full != 0xff; i = (i + 1) % 8) {
        const char *key =
            arena_printf(&tx_arena, "%s%08x%s", prefixes[i],
                         (unsigned)rng_below(&r, INT32_MAX), sized(key_bytes));
        if (write_ops(put(key, sized(value_bytes)), NULL) != GRPC_OK) {
            full |= 1U << i;
        }
        if (mvcc_wants_flush(*fake.api->mvcc, 0)) {
            store_flush(&fake.store);
        }
    }
    store_flush(&fake.store);
}

static void fill_and_delete(int64_t divisor)
{
    enum { QUOTA = 64 << 20 };
    fake.api->config.quota_bytes = QUOTA;
    fill_prefixes(QUOTA / divisor, 480, 0);
    tick(1);
    assert_in_range(api_store_bytes_needed(fake.api), QUOTA / 5 * 4, QUOTA);
    for (char first[] = "a", end[] = "b"; *first <= 'h'; ++*first, ++*end) {
        assert_int_equal(write_ops(del(first, end), NULL), GRPC_OK);
        store_flush(&fake.store);
    }
    assert_int_equal(write_ops(put("other", ""), NULL), GRPC_OK);
}

static void prefixes_that_borrow_leave_room_for_deleting_all_keys(void **state)
{
    fill_and_delete(26);
}

static void overcommitted_quotas_leave_room_for_deleting_all_keys(void **state)
{
    fill_and_delete(4);
}

/* A value of this size takes two pages, so the flush doubles the delta. */
static void a_small_store_keeps_room_for_a_flush(void **state)
{
    enum { QUOTA = 16 << 20 };
    fake.api->config.quota_bytes = QUOTA;
    fake.api->config.request_bytes_max = 10000;
    fill_prefixes(QUOTA / 4, 0, 4200);
    assert_in_range(api_store_bytes(fake.api), QUOTA / 2, QUOTA);
}

static void with_a_quota_a_full_store_raises_no_alarm(void **state)
{
    limit_prefix("a", 1000);
    fake.api->config.quota_bytes = 500;
    assert_int_equal(write_ops(put("a1", sized(900)), NULL),
                     GRPC_RESOURCE_EXHAUSTED);
    assert_int_equal(write_ops(put("other", sized(900)), NULL),
                     GRPC_RESOURCE_EXHAUSTED);
    fake.api->config.quota_bytes = 1 << 20;
    assert_int_equal(write_ops(put("a1", sized(900)), NULL), GRPC_OK);
}

/* After each flush, the server tells apply the size of the whole file. */
static void with_a_quota_a_large_file_fails_no_applied_write(void **state)
{
    struct grpc_call c;
    limit_prefix("a", 1000);
    call_init(&c, "/etcdserverpb.KV/Put");
    call_pb(&c, put("a1", "")->request_put);
    apply_set_store_bytes(fake.api->config.apply, UINT64_MAX / 2);
    commit_all();
    assert_true(c.finished && c.code == GRPC_OK);
    call_end(&c);
}

static void an_outer_quota_of_keys_hides_no_inner_quota(void **state)
{
    Pblim__SetRequest r = PBLIM__SET_REQUEST__INIT;
    r.prefix = data_of("t");
    r.max_keys = 10;
    assert_int_equal(ask("/cofre.Limits/Set", &r), GRPC_OK);
    limit_prefix("ta", 1000);
    limit_prefix("tab", 100);
    tick(1);
    assert_int_equal(fake.api->quotas->footprints.unused, 1000);
}

static void unflushed_keys_count_no_more_than_flushed_ones(void **state)
{
    char key[40];
    for (int i = 0; i < 5000; i++) {
        snprintf(key, sizeof key, "%036d", i);
        assert_int_equal(write_ops(put(key, "12345678"), NULL), GRPC_OK);
    }
    uint64_t unflushed = api_store_bytes(fake.api);
    store_flush(&fake.store);
    uint64_t flushed = api_store_bytes(fake.api);
    assert_in_range(unflushed, flushed / 2, flushed);
}

static bool views_expire_at(uint64_t quota_bytes)
{
    struct memory_budget budget = {0};
    fake.api->config.quota_bytes = quota_bytes;
    fake.api->config.budget = &budget;
    api_quota_tick(fake.api);
    fake.api->config.budget = NULL;
    return budget.views_expire;
}

static void with_a_quota_many_free_pages_make_views_expire(void **state)
{
    struct kvdb_stats stats;
    for (int i = 0; i < 3; i++) {
        assert_int_equal(write_ops(put("other", ""), NULL), GRPC_OK);
        store_flush(&fake.store);
    }
    kvdb_get_stats(fake.store.db, &stats);
    uint64_t free_bytes = stats.file_bytes - stats.used_bytes;
    assert_false(views_expire_at(free_bytes * 3));
    fake.api->config.quota_bytes = 1 << 20;
    limit_prefix("a", 1000);
    assert_true(views_expire_at(free_bytes * 3));
    assert_false(views_expire_at(free_bytes * 5));
}

static void with_a_quota_free_pages_do_not_count(void **state)
{
    enum { QUOTA = 16 << 20 };
    Pb__CompactionRequest compaction = PB__COMPACTION_REQUEST__INIT;
    fake.api->config.quota_bytes = QUOTA;
    fake.api->config.request_bytes_max = 10000;
    while (api_store_bytes(fake.api) < QUOTA / 16 * 15) {
        assert_int_equal(write_ops(put("other", sized(4000)), NULL), GRPC_OK);
        if (mvcc_delta_bytes(*fake.api->mvcc) > QUOTA / 32) {
            store_flush(&fake.store);
        }
    }
    limit_prefix("a", 1000);
    assert_int_equal(write_ops(put("a1", ""), NULL), GRPC_RESOURCE_EXHAUSTED);
    compaction.revision = mvcc_revision(*fake.api->mvcc);
    assert_int_equal(ask("/etcdserverpb.KV/Compact", &compaction), GRPC_OK);
    kvdb_drain(fake.store.db);
    assert_int_equal(write_ops(put("a1", ""), NULL), GRPC_OK);
}

static void many_churning_prefixes_leave_room_for_a_quota(void **state)
{
    enum { QUOTA = 64 << 20, VALUE_BYTES = 3000 };
    enum { CHURNERS = 60 };
    const uint64_t all = (UINT64_C(1) << CHURNERS) - 1;
    const char *churners[CHURNERS];
    fake.api->config.quota_bytes = QUOTA;
    fake.api->config.request_bytes_max = 10000;
    const struct quota_account *quiet = limit_prefix("q", QUOTA / 4);
    for (int i = 0; i < CHURNERS; i++) {
        churners[i] = arena_printf(&tx_arena, "c%02d", i);
        limit_prefix(churners[i], 10000);
    }
    for (uint64_t i = 0, full = 0; quiet->used.bytes < QUOTA / 40 * 9; i++) {
        const char *key = full == all ? arena_printf(&tx_arena, "q%08lu", i)
                                      : churners[i % CHURNERS];
        if (write_ops(put(key, sized(VALUE_BYTES)), NULL) != GRPC_OK) {
            assert_int_not_equal(full, all);
            full |= UINT64_C(1) << i % CHURNERS;
        }
        if (i % 200 == 0) {
            store_flush(&fake.store);
            tick(1);
        }
    }
}

static void a_pending_txn_reserves_only_its_largest_branch(void **state)
{
    struct grpc_call pending;
    fake.api->config.quota_bytes = 1 << 20;
    fake.api->config.request_bytes_max = 1 << 20;
    fake.api->config.txn_ops_max = 128;
    limit_prefix("a", 1000);
    limit_prefix("b", 1000);
    Pb__RequestOp *op = put("a1", "");
    for (int depth = 0; depth < 12; depth++) {
        op = nested(either(true, op, NULL, op));
    }
    call_init(&pending, "/etcdserverpb.KV/Txn");
    call_pb(&pending, either(true, op, NULL, NULL));
    assert_false(pending.finished);
    assert_int_equal(write_ops(put("b1", "v"), NULL), GRPC_OK);
    assert_int_equal(pending.code, GRPC_OK);
    call_end(&pending);
    assert_int_equal(fake.api->writes->space, 0);
}

static void the_check_of_a_full_quota_reads_no_values(void **state)
{
    fake.api->config.request_bytes_max = 10000;
    limit_prefix("a", 4002);
    assert_int_equal(write_ops(put("a1", sized(4000)), NULL), GRPC_OK);
    store_flush(&fake.store);
    uint64_t before = mvcc_work(fake.store.mvcc);
    assert_int_equal(write_ops(del("a1", ""), put("a2", sized(4001))),
                     GRPC_RESOURCE_EXHAUSTED);
    assert_in_range(mvcc_work(fake.store.mvcc) - before, 1, 3999);
}

/* ---- leases ---- */

static void grant_to(const char *user, int64_t id, int64_t ttl_s)
{
    assert_int_equal(lease_grant(fake.lessor, id, ttl_s, fake.now_ms, &ttl_s),
                     0);
    limits_lease_granted(fake.api->limits, id, slice_str(user));
}

/* With authentication off every user counts as root, who has no limits. */
static void enable_users(void)
{
    Pb__AuthUserAddRequest user = PB__AUTH_USER_ADD_REQUEST__INIT;
    Pb__AuthUserGrantRoleRequest grant = PB__AUTH_USER_GRANT_ROLE_REQUEST__INIT;
    Pb__AuthEnableRequest enable = PB__AUTH_ENABLE_REQUEST__INIT;
    char root[] = "root";
    fake.api->config.bcrypt_cost = 4;
    user.name = user.password = grant.user = grant.role = root;
    assert_int_equal(ask("/etcdserverpb.Auth/UserAdd", &user), GRPC_OK);
    assert_int_equal(ask("/etcdserverpb.Auth/UserGrantRole", &grant), GRPC_OK);
    assert_int_equal(ask("/etcdserverpb.Auth/AuthEnable", &enable), GRPC_OK);
}

static int check_lease(const char *user)
{
    struct auth_caller who = {.user = slice_str(user)};
    return api_tenant_check_lease(fake.api, NULL, &who);
}

static void leases_cannot_fill_the_store(void **state)
{
    enum { QUOTA = 2 << 20 };
    int64_t count = 0;
    fake.api->config.quota_bytes = QUOTA;
    limit_prefix("a", 1000);
    Pblim__SetRequest unlimited = PBLIM__SET_REQUEST__INIT;
    unlimited.user = data_of("ann");
    unlimited.max_leases = QUOTA_NONE;
    assert_int_equal(ask("/cofre.Limits/Set", &unlimited), GRPC_OK);
    enable_users();
    while (check_lease("ann") == 0) {
        grant_to("ann", ++count, 60);
        assert_true(count < QUOTA / 100);
    }
    store_flush(&fake.store);
    assert_true(count > 2000);
    assert_in_range(api_store_bytes(fake.api), 0, QUOTA / 4 * 3);
    grant_to("bob", ++count, 60);
    assert_int_equal(check_lease("bob"), 0);
}

static void the_leases_of_many_users_leave_room_for_a_quota(void **state)
{
    enum { QUOTA = 16 << 20, USERS = 12 };
    const char *users[USERS];
    int64_t count = 0;
    fake.api->config.quota_bytes = QUOTA;
    const struct quota_account *quiet = limit_prefix("q", QUOTA / 4);
    for (int i = 0; i < USERS; i++) {
        users[i] = arena_printf(&tx_arena, "u%02d", i);
        limit_prefix(users[i], 1000);
    }
    enable_users();
    for (int i = 0; i < USERS; i++) {
        tick(1);
        while (check_lease(users[i]) == 0) {
            grant_to(users[i], ++count, 60);
            if (count % 1000 == 0) {
                store_flush(&fake.store);
            }
        }
    }
    store_flush(&fake.store);
    const struct quota_claim all = {.worst = {QUOTA / 5, 1}};
    assert_int_equal(api_footprint_check(fake.api, quiet, &all), 0);
}

static void with_limits_the_default_counts_follow_the_memory(void **state)
{
    fake.api->config.memory_bytes = 512 << 20;
    limit_prefix("a", 1000);
    enable_users();
    struct limit_numbers n =
        api_tenant_limits(fake.api, slice_str("ann"), true);
    assert_int_equal(n.watches, 32768);
    assert_int_equal(n.leases, 262144);
    assert_int_equal(n.connections, 2048);
    fake.api->config.memory_bytes *= 4;
    n = api_tenant_limits(fake.api, slice_str("ann"), true);
    assert_int_equal(n.watches, LIMIT_WATCHES_DEFAULT);
    assert_int_equal(n.leases, LIMIT_LEASES_DEFAULT);
}

static void owners_of_expired_leases_take_turns(void **state)
{
    enum { MANY = 10 * API_REVOKES_PER_TICK };
    for (int id = 1; id <= MANY; id++) {
        grant_to("ann", id, 2);
    }
    grant_to("bob", MANY + 1, 3);
    for (int i = 0; i < 2; i++) {
        tick(i ? 1000 : 2001);
        commit_all();
    }
    assert_false(lease_exists(fake.lessor, MANY + 1));

    /* A new term restarts the TTLs of those that still wait. */
    size_t left = lease_count(fake.lessor);
    assert_int_equal(left, MANY + 1 - 2 * API_REVOKES_PER_TICK);
    lease_promote(fake.lessor, fake.now_ms, 0);
    tick(1000);
    commit_all();
    assert_int_equal(lease_count(fake.lessor), left);
    for (int i = 0; i < 20; i++) {
        tick(1000);
        commit_all();
    }
    assert_int_equal(lease_count(fake.lessor), 0);
}

int main(void)
{
#define TEST(name) \
    cmocka_unit_test_setup_teardown(name, space_set_up, space_tear_down)
    const struct CMUnitTest tests[] = {
        TEST(nested_txns_that_fit_are_accepted),
        TEST(concurrent_txns_that_shrink_a_full_prefix_are_accepted),
        TEST(a_follower_catches_up_before_it_refuses),
        TEST(concurrent_nested_txns_stay_below_the_quota),
        TEST(long_keys_that_are_put_at_once_and_deleted_raise_no_alarm),
        TEST(prefixes_that_borrow_leave_room_for_deleting_all_keys),
        TEST(overcommitted_quotas_leave_room_for_deleting_all_keys),
        TEST(a_small_store_keeps_room_for_a_flush),
        TEST(with_a_quota_a_full_store_raises_no_alarm),
        TEST(with_a_quota_a_large_file_fails_no_applied_write),
        TEST(an_outer_quota_of_keys_hides_no_inner_quota),
        TEST(unflushed_keys_count_no_more_than_flushed_ones),
        TEST(with_a_quota_many_free_pages_make_views_expire),
        TEST(with_a_quota_free_pages_do_not_count),
        TEST(many_churning_prefixes_leave_room_for_a_quota),
        TEST(a_pending_txn_reserves_only_its_largest_branch),
        TEST(the_check_of_a_full_quota_reads_no_values),
        TEST(leases_cannot_fill_the_store),
        TEST(the_leases_of_many_users_leave_room_for_a_quota),
        TEST(with_limits_the_default_counts_follow_the_memory),
        TEST(owners_of_expired_leases_take_turns),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
