/* The work of writes, and reads and writes while memory is short. */
#include "../apply/txns.h"
#include "../test.h"
#include "base/rng.h"
#include "fakes.h"

enum { KEYS = 5000, VALUE_BYTES = 300, ROW = MVCC_ROW_WORK };

static struct memory_budget budget;

static int writes_set_up(void **state)
{
    static const uint8_t value[VALUE_BYTES];
    arena_init(&tx_arena);
    world_new(state);
    budget = (struct memory_budget){.unit = 8 << 20};
    fake.api->config.budget = &budget;
    for (int i = 0; i < KEYS; i++) {
        struct slice key = slice_str(arena_printf(&tx_arena, "m%04d", i));
        mvcc_begin(fake.store.mvcc);
        mvcc_put(fake.store.mvcc, key, slice_of(value, sizeof value), 0, NULL);
        mvcc_end(fake.store.mvcc, ++fake.index, 1);
    }
    return 0;
}

static int writes_tear_down(void **state)
{
    assert_int_equal(fake.api->writes->gate.work, 0);
    assert_true(!fair_queue_peek(&fake.api->scheduler->queues[QUEUE_WRITE]));
    arena_release(&tx_arena);
    return world_free(state);
}

/* Runs the slices, and applies nothing. */
static void weigh(void)
{
    for (int i = 0; fake.api->writes->is_running; i++) {
        uint64_t before = mvcc_work(fake.store.mvcc);
        assert_true(i < 1000);
        api_run_scheduler(fake.api);
        assert_in_range(mvcc_work(fake.store.mvcc) - before, 0, 3 << 20);
    }
}

static void apply_all_writes(void)
{
    for (weigh(); !list_empty(&fake.proposals); weigh()) {
        commit();
    }
}

static void send_ops(struct grpc_call *c, const char *address,
                     Pb__RequestOp **ops, size_t count)
{
    Pb__TxnRequest txn = PB__TXN_REQUEST__INIT;
    txn.success = ops;
    txn.n_success = count;
    call_init(c, "/etcdserverpb.KV/Txn");
    c->address = address;
    call_pb(c, &txn);
}

#define SEND(c, address, ...)                              \
    send_ops(c, address, (Pb__RequestOp *[]){__VA_ARGS__}, \
             sizeof(Pb__RequestOp *[]){__VA_ARGS__} / sizeof(void *))

static void expect_and_end(struct grpc_call *c, enum grpc_code code)
{
    assert_true(c->finished);
    assert_int_equal(c->code, code);
    call_end(c);
}

static void too_much_work_is_rejected_before_it_is_proposed(void **state)
{
    struct grpc_call c;
    fake.api->writes->gate.limit = KEYS * (ROW + VALUE_BYTES) * 3 / 2;
    int64_t revision = mvcc_revision(fake.store.mvcc);
    SEND(&c, "a", put("x", "1"), get("m", "n", 0), get("m", "n", 0));
    apply_all_writes();
    assert_non_null(strstr(c.text, "--max-write-work-bytes"));
    expect_and_end(&c, GRPC_RESOURCE_EXHAUSTED);
    assert_int_equal(mvcc_revision(fake.store.mvcc), revision);

    SEND(&c, "a", put("x", "1"), get("m", "n", 0));
    apply_all_writes();
    expect_and_end(&c, GRPC_OK);

    /* Beyond a limit, keys are only counted. */
    Pb__RequestOp *page = get("m", "n", 0);
    page->request_range->limit = 10;
    SEND(&c, "a", put("x", "1"), page, page);
    apply_all_writes();
    expect_and_end(&c, GRPC_OK);

    /* Deleted keys keep their values at an earlier revision. */
    SEND(&c, "a", del("m", "n"));
    apply_all_writes();
    expect_and_end(&c, GRPC_OK);
    Pb__RequestOp *past = get("m", "n", revision);
    SEND(&c, "a", put("x", "1"), past, past);
    apply_all_writes();
    expect_and_end(&c, GRPC_RESOURCE_EXHAUSTED);
}

static void heavy_writes_take_turns_and_light_ones_pass(void **state)
{
    struct grpc_call first, second, behind, gone, light, late;
    fake.api->writes->gate.limit = KEYS * (ROW + VALUE_BYTES) * 5 / 4;
    SEND(&first, "a", put("x", "1"), get("m", "n", 0));
    SEND(&second, "a", put("x", "2"), get("m", "n", 0));
    SEND(&gone, "a", put("x", "3"));
    SEND(&behind, "a", put("x", "4"));
    SEND(&late, "c", put("z", "1"), get("m", "n", 0));
    SEND(&light, "b", del("y", "z"));
    weigh();
    assert_int_equal(count_of(&fake.proposals), 2);
    call_end(&gone);
    commit();
    expect_and_end(&first, GRPC_OK);
    expect_and_end(&light, GRPC_OK);
    weigh();
    assert_false(second.finished || behind.finished || late.finished);

    /* Whichever still waits gives up in time. */
    tick(fake.api->config.request_timeout_ms + 1);
    weigh();
    assert_true(second.finished != late.finished);
    assert_string_equal(second.finished ? second.text : late.text,
                        "etcdserver: too many requests");
    apply_all_writes();
    expect_and_end(&behind, GRPC_OK);
    call_end(&second);
    call_end(&late);
}

static enum grpc_code put_with_lease_of(int64_t lease, int number)
{
    struct grpc_call c;
    Pb__RequestOp *op =
        put(arena_printf(&tx_arena, "%d/%d", (int)lease, number), "");
    op->request_put->lease = lease;
    SEND(&c, "a", op);
    apply_all_writes();
    assert_true(c.finished);
    call_end(&c);
    return c.code;
}

static void leases_stay_small_enough_to_be_revoked(void **state)
{
    enum { LIMIT = 100000, LEASES = 4 };
    struct grpc_call calls[2];
    fake.api->writes->gate.limit = LIMIT;
    for (int64_t id = 1, ttl_s; id <= LEASES; id++) {
        int count = 0;
        assert_int_equal(lease_grant(fake.lessor, id, 10, fake.now_ms, &ttl_s),
                         0);
        while (put_with_lease_of(id, count) == GRPC_OK) {
            assert_in_range(++count, 0, LIMIT / ROW / 2);
        }
        assert_true(count > LIMIT / ROW / 3);
    }
    for (int i = 0; i < 2; i++) {
        Pb__LeaseRevokeRequest r = PB__LEASE_REVOKE_REQUEST__INIT;
        r.id = 1 + i;
        call_init(&calls[i], "/etcdserverpb.Lease/LeaseRevoke");
        call_pb(&calls[i], &r);
    }
    weigh();
    assert_int_equal(count_of(&fake.proposals), 1);
    apply_all_writes();
    expect_and_end(&calls[0], GRPC_OK);
    expect_and_end(&calls[1], GRPC_OK);
    tick(11000);
    assert_int_equal(count_of(&fake.proposals), 1);
    commit_all();
    assert_int_equal(lease_count(fake.lessor), 0);
}

static void pending_puts_count_for_a_lease_without_keys(void **state)
{
    enum { LIMIT = 100000, COUNT = LIMIT / ROW * 3 / 4 };
    static struct grpc_call calls[COUNT];
    int64_t ttl_s;
    fake.api->writes->gate.limit = LIMIT;
    assert_int_equal(lease_grant(fake.lessor, 1, 10, fake.now_ms, &ttl_s), 0);
    for (int i = 0; i < COUNT; i++) {
        Pb__RequestOp *op = put(arena_printf(&tx_arena, "%d", i), "");
        op->request_put->lease = 1;
        SEND(&calls[i], "a", op);
    }
    apply_all_writes();
    assert_in_range(apply_revocation_work(fake.api->config.apply, 1), LIMIT / 2,
                    LIMIT);
    for (int i = 0; i < COUNT; i++) {
        call_end(&calls[i]);
    }
}

static void pending_puts_without_a_lease_count_for_none(void **state)
{
    enum { LIMIT = 100000, COUNT = LIMIT / ROW * 3 / 4 };
    static struct grpc_call calls[COUNT + 1];
    int64_t ttl_s;
    fake.api->writes->gate.limit = LIMIT;
    assert_int_equal(lease_grant(fake.lessor, 1, 10, fake.now_ms, &ttl_s), 0);
    for (int i = 0; i <= COUNT; i++) {
        Pb__RequestOp *op = put(arena_printf(&tx_arena, "%d", i), "");
        op->request_put->lease = i % 10 == 0;
        SEND(&calls[i], "a", op);
    }
    apply_all_writes();
    for (int i = 0; i <= COUNT; i++) {
        expect_and_end(&calls[i], GRPC_OK);
    }
}

static Pb__RequestOp *random_op(struct rng *r, int place)
{
    /* Puts and deletions of one Txn must not overlap. */
    uint64_t at = 1000 * (uint64_t)place + rng_below(r, 8);
    char *key = arena_printf(&tx_arena, "m%04u", (unsigned)at);
    char *far = arena_printf(&tx_arena, "m%04u",
                             (unsigned)(at + 1 + rng_below(r, 900)));
    char *value = arena_printf(&tx_arena, "%*d", (int)rng_below(r, 400), 1);
    switch (rng_below(r, 8)) {
    case 0:
        return get("m", "n", 0);
    case 1:
        return get(key, far, 0);
    case 2:
        return get(key, "", 0);
    case 3:
        return del(key, rng_below(r, 20) ? "" : far);
    case 4:
        return put_same(key);
    case 5:
        return put(
            arena_printf(&tx_arena, "%s/%u", key, (unsigned)rng_below(r, 999)),
            value);
    default:
        return put(key, value);
    }
}

static void the_reservation_covers_the_work(void **state)
{
    enum { CALLS = 8, OPS = 4 };
    struct rng r = {test_env_number("SEED", 1)};
    struct grpc_call calls[CALLS];
    for (int round = 0; round < 40; round++) {
        for (int i = 0; i < CALLS; i++) {
            Pb__RequestOp *ops[OPS];
            for (int k = 0; k < OPS; k++) {
                ops[k] = k ? random_op(&r, k) : put("x", "1");
            }
            send_ops(&calls[i], "a", ops, 1 + rng_below(&r, OPS));
        }
        weigh();
        assert_int_equal(count_of(&fake.proposals), CALLS);
        uint64_t reserved = fake.api->writes->gate.work;
        uint64_t before = mvcc_work(fake.store.mvcc);
        commit();
        assert_in_range(mvcc_work(fake.store.mvcc) - before, 1, reserved);
        for (int i = 0; i < CALLS; i++) {
            call_end(&calls[i]);
        }
    }
}

static void read_range(struct grpc_call *c, const char *address,
                       const char *end)
{
    Pb__RangeRequest q = PB__RANGE_REQUEST__INIT;
    q.key = data_of("m0000");
    q.range_end = data_of(end);
    q.serializable = true;
    call_init(c, "/etcdserverpb.KV/Range");
    c->address = address;
    call_pb(c, &q);
}

static void short_of_memory_only_large_responses_wait(void **state)
{
    struct grpc_call c, list, write;
    budget.bytes[MEMORY_OUTPUT] = budget.unit + 1;
    SEND(&list, "a", get("m", "n", 0), get("m", "n", 0), get("m", "n", 0));
    confirm_reads(0);
    api_run_scheduler(fake.api);
    SEND(&write, "a", put("x", "1"), get("m", "n", 0), get("m", "n", 0),
         get("m", "n", 0));
    apply_all_writes();
    /* Responses count until they are read. */
    static struct grpc_call open[100];
    int count = 0;
    for (bool is_served = true; is_served; count++) {
        assert_in_range(count, 0, 99);
        read_range(&open[count], "a", "m0200");
        is_served = open[count].finished;
    }
    assert_true(count > 20);
    while (count--) {
        call_end(&open[count]);
    }
    for (int i = 0; i < 200; i++) {
        read_range(&c, "a", "m0200");
        expect_and_end(&c, GRPC_OK);
    }
    read_range(&c, "a", "");
    expect_and_end(&c, GRPC_OK);

    /* Another tenant has its allowance even above the ceiling. */
    budget.bytes[MEMORY_OUTPUT] = 4 * budget.unit + 1;
    read_range(&c, "b", "m0200");
    expect_and_end(&c, GRPC_OK);
    SEND(&c, "b", put("x", "1"), get("m0000", "", 0));
    apply_all_writes();
    expect_and_end(&c, GRPC_OK);
    assert_false(list.finished || write.finished);

    budget.bytes[MEMORY_OUTPUT] = 0;
    api_pass_end(&fake.api->passes->hook);
    tick(100);
    apply_all_writes();
    for (int i = 0; !list.finished && i < 1000; i++) {
        api_run_scheduler(fake.api);
    }
    expect_and_end(&list, GRPC_OK);
    expect_and_end(&write, GRPC_OK);
}

static void short_of_memory_long_reads_with_small_responses_end(void **state)
{
    struct grpc_call c;
    budget.bytes[MEMORY_OUTPUT] = budget.unit + 1;
    for (int64_t revision = 0; revision <= 2 * KEYS; revision += 2 * KEYS) {
        Pb__RequestOp *count = get("m", "n", revision);
        count->request_range->count_only = true;
        SEND(&c, "a", count, count, count);
        confirm_reads(0);
        api_run_scheduler(fake.api);
        expect_and_end(&c, revision ? GRPC_OUT_OF_RANGE : GRPC_OK);
    }
}

static void heavy_revocations_wait_and_are_not_rejected(void **state)
{
    enum { LEASES = 10 };
    struct grpc_call calls[LEASES];
    fake.api->writes->gate.limit = 4 * (KEYS / LEASES) * ROW;
    for (int i = 0; i < KEYS; i++) {
        lease_grant(fake.lessor, 1 + i % LEASES, 60, 0, &(int64_t){0});
        lease_attach(fake.lessor, 1 + i % LEASES,
                     slice_str(arena_printf(&tx_arena, "m%04d", i)));
    }
    Pb__LeaseRevokeRequest q = PB__LEASE_REVOKE_REQUEST__INIT;
    for (q.id = 1; q.id <= LEASES; q.id++) {
        call_init(&calls[q.id - 1], "/etcdserverpb.Lease/LeaseRevoke");
        call_pb(&calls[q.id - 1], &q);
    }
    apply_all_writes();
    for (int i = 0; i < LEASES; i++) {
        expect_and_end(&calls[i], GRPC_OK);
    }
}

static void a_read_ends_when_its_client_cannot_receive_it(void **state)
{
    struct grpc_call c;
    Pb__RangeRequest q = PB__RANGE_REQUEST__INIT;
    q.key = data_of("m");
    q.range_end = data_of("n");
    q.serializable = true;
    uint64_t before = mvcc_work(fake.store.mvcc);
    call_init(&c, "/etcdserverpb.KV/Range");
    c.is_local = true;
    budget.unit = 256 << 10;
    call_pb(&c, &q);
    for (int i = 0; !c.finished && i < 1000; i++) {
        api_run_scheduler(fake.api);
    }
    expect_and_end(&c, GRPC_RESOURCE_EXHAUSTED);
    assert_true(mvcc_work(fake.store.mvcc) - before <
                KEYS * (ROW + VALUE_BYTES) / 2);
}

static void the_position_of_a_read_counts_as_its_memory(void **state)
{
    static char key[1 << 20];
    struct grpc_call c;
    fake.api->config.request_bytes_max = 2 * sizeof key;
    memset(key, 'k', sizeof key - 1);
    for (key[1] = 'a'; key[1] < 'f'; key[1]++) {
        SEND(&c, "a", put(key, ""));
        apply_all_writes();
        expect_and_end(&c, GRPC_OK);
    }
    struct apply_range_job job;
    struct buf body = BUF_INIT(SIZE_MAX);
    const struct proto_range range = {.key = slice_str("k"),
                                      .end = slice_str("l")};
    assert_int_equal(apply_range_begin(fake.store.mvcc, &range, &job), 0);
    assert_int_equal(apply_range_step(fake.store.mvcc, &job, &body), 0);
    assert_true(apply_range_held_bytes(&job) >= sizeof key - 1);
    apply_range_end(&job);
    buf_release(&body);
}

static void a_limit_may_select_the_largest_values(void **state)
{
    enum { LARGE = 10, LARGE_BYTES = 100000 };
    static const uint8_t value[LARGE_BYTES];
    struct grpc_call c;
    mvcc_begin(fake.store.mvcc);
    for (int i = 0; i < 2 * LARGE; i++) {
        mvcc_put(fake.store.mvcc,
                 slice_str(arena_printf(&tx_arena, "k%02d", i)),
                 slice_of(value, i < LARGE ? 1 : LARGE_BYTES), 0, NULL);
    }
    mvcc_end(fake.store.mvcc, ++fake.index, 1);
    fake.api->writes->gate.limit = LARGE * LARGE_BYTES / 2;
    for (int limit = LARGE; limit > 0; limit -= LARGE - 1) {
        Pb__RequestOp *range = get("k", "l", 0);
        range->request_range->limit = limit;
        SEND(&c, "a", del("k00", "k10"), range);
        apply_all_writes();
        expect_and_end(&c, limit == 1 ? GRPC_OK : GRPC_RESOURCE_EXHAUSTED);
    }
}

static const char *long_key(char first, const char *rest)
{
    return arena_printf(&tx_arena, "%c%0510d%s", first, 0, rest);
}

/* A range sorts all long keys with the same beginning, even if it is empty. */
static void put_two_long_buckets(int count)
{
    mvcc_begin(fake.store.mvcc);
    for (int i = 0; i < 2 * count; i++) {
        const char *key =
            long_key("xy"[i % 2], arena_printf(&tx_arena, "%d", i));
        mvcc_put(fake.store.mvcc, slice_str(key), slice_str(""), 0, NULL);
    }
    mvcc_end(fake.store.mvcc, ++fake.index, 1);
    fake.api->config.request_bytes_max = 10000;
}

static void sorting_long_keys_counts_as_work(void **state)
{
    enum { LONG_KEYS = 500 };
    struct grpc_call c;
    put_two_long_buckets(LONG_KEYS);
    store_flush(&fake.store);
    fake.api->writes->gate.limit = LONG_KEYS * ROW * 2;
    SEND(&c, "a", put("a", ""), del("w", "x"), del("x1", "y"));
    apply_all_writes();
    expect_and_end(&c, GRPC_OK);
    assert_int_equal(mvcc_sorting_work(fake.store.mvcc), 0);
    SEND(&c, "a", put("a", ""), get(long_key('x', "a"), "x1", 0),
         get(long_key('y', "a"), "z", 0));
    apply_all_writes();
    expect_and_end(&c, GRPC_RESOURCE_EXHAUSTED);
}

enum { EMPTY_RANGES = 40 };

/* Each of the Txn's ranges has to sort one of two long buckets. */
static void expect_empty_ranges_in_slices(const Pb__TxnRequest *txn)
{
    enum { LONG_KEYS = 1000 };
    struct grpc_call c;
    put_two_long_buckets(LONG_KEYS);
    store_flush(&fake.store);
    fake.api->config.txn_ops_max = EMPTY_RANGES;
    fake.api->config.request_bytes_max = 1 << 20;
    call_init(&c, "/etcdserverpb.KV/Txn");
    uint64_t before = mvcc_work(fake.store.mvcc);
    call_pb(&c, txn);
    assert_false(c.finished);
    for (int i = 0; !c.finished; i++) {
        assert_true(i < 1000);
        api_run_scheduler(fake.api);
        assert_in_range(mvcc_work(fake.store.mvcc) - before, 0,
                        EMPTY_RANGES / 2 * LONG_KEYS * (ROW + 500));
        before = mvcc_work(fake.store.mvcc);
    }
    expect_and_end(&c, GRPC_OK);
}

static void comparisons_of_empty_ranges_run_in_slices(void **state)
{
    Pb__Compare *compares[EMPTY_RANGES];
    for (int i = 0; i < EMPTY_RANGES; i++) {
        compares[i] = cmp_to(cmp(VERSION, long_key("xy"[i % 2], "a"), EQ, 0),
                             long_key("xy"[i % 2], "b"));
    }
    Pb__TxnRequest txn = PB__TXN_REQUEST__INIT;
    txn.compare = compares;
    txn.n_compare = EMPTY_RANGES;
    expect_empty_ranges_in_slices(&txn);
}

static void reads_of_empty_ranges_run_in_slices(void **state)
{
    Pb__RequestOp *reads[EMPTY_RANGES];
    for (int i = 0; i < EMPTY_RANGES; i++) {
        reads[i] =
            get(long_key("xy"[i % 2], "a"), long_key("xy"[i % 2], "b"), 0);
        reads[i]->request_range->serializable = true;
    }
    Pb__TxnRequest txn = PB__TXN_REQUEST__INIT;
    txn.success = reads;
    txn.n_success = EMPTY_RANGES;
    expect_empty_ranges_in_slices(&txn);
}

/* Sends one tenant's writes until `heavy` waits for a flush, and checks that
 * another tenant can still write. Returns the written value. */
static const char *write_until_waiting(struct grpc_call *heavy)
{
    enum { LIMIT = 4 << 20, SIZE = 2000 };
    struct grpc_call light;
    const char *value = arena_printf(&tx_arena, "%*d", SIZE, 1);
    fake.api->writes->gate.limit = LIMIT;
    fake.api->config.request_bytes_max = 2 * SIZE;
    for (int i = 0;; i++) {
        assert_in_range(i, 0, LIMIT / 64 / SIZE);
        SEND(heavy, "a", put("a", value));
        apply_all_writes();
        if (!heavy->finished) {
            break;
        }
        expect_and_end(heavy, GRPC_OK);
    }
    SEND(&light, "b", put("b", value));
    apply_all_writes();
    expect_and_end(&light, GRPC_OK);
    assert_false(heavy->finished);
    return value;
}

static void heavy_writers_wait_for_the_flush_of_the_leader(void **state)
{
    struct grpc_call heavy;
    api_set_peer_flush_lag(fake.api, 7);
    write_until_waiting(&heavy);

    /* This member's flushes do not help the leader. */
    store_flush(&fake.store);
    api_pass_end(&fake.api->passes->hook);
    api_set_peer_flush_lag(fake.api, 7);
    apply_all_writes();
    assert_false(heavy.finished);
    assert_int_equal(api_flush_lag(fake.api), 0);

    api_set_peer_flush_lag(fake.api, 8);
    apply_all_writes();
    expect_and_end(&heavy, GRPC_OK);
}

static void an_idle_tenant_gets_no_more_writes_before_a_flush(void **state)
{
    struct grpc_call heavy;
    api_set_peer_flush_lag(fake.api, 7);
    const char *value = write_until_waiting(&heavy);
    call_end(&heavy);
    tick(60000);
    SEND(&heavy, "a", put("a", value));
    apply_all_writes();
    assert_false(heavy.finished);
    call_end(&heavy);
}

static void light_writes_pass_one_that_waits_for_a_flush(void **state)
{
    struct grpc_call heavy, gone, late, light;
    fake.api->writes->gate.limit = 16 * KEYS * ROW;
    api_set_peer_flush_lag(fake.api, 7);
    SEND(&late, "a", del("m", "n"));
    tick(fake.api->config.request_timeout_ms / 2);
    SEND(&gone, "a", del("m", "n"));
    SEND(&heavy, "a", del("m", "n"));
    for (uint64_t lag = 8; lag < 10; lag++) {
        SEND(&light, "a", put("x", "1"));
        apply_all_writes();
        expect_and_end(&light, GRPC_OK);
        api_set_peer_flush_lag(fake.api, lag);
    }
    apply_all_writes();
    assert_false(late.finished || gone.finished || heavy.finished);
    call_end(&gone);

    tick(fake.api->config.request_timeout_ms / 2 + 1);
    assert_string_equal(late.text, "etcdserver: too many requests");
    call_end(&late);
    assert_false(heavy.finished);
    api_set_peer_flush_lag(fake.api, 0);
    apply_all_writes();
    expect_and_end(&heavy, GRPC_OK);
}

/* The later write has been weighed in part when the earlier write returns. */
static void a_write_that_waited_for_a_flush_counts_for_later_ones(void **state)
{
    enum { LIMIT = 16 * KEYS * ROW, SIZE = LIMIT / 64 };
    struct grpc_call held, later;
    fake.api->writes->gate.limit = LIMIT;
    fake.api->config.request_bytes_max = 2 * SIZE;
    Pb__RequestOp *all = get("m", "n", 0);
    SEND(&later, "a", put("x", "1"), all, all);
    weigh();
    uint64_t alone = fake.api->writes->gate.work;
    commit();
    expect_and_end(&later, GRPC_OK);

    api_set_peer_flush_lag(fake.api, 7);
    SEND(&held, "a", put("m", arena_printf(&tx_arena, "%*d", SIZE, 1)));
    weigh();
    SEND(&later, "a", put("x", "1"), all, all);
    api_run_scheduler(fake.api);
    assert_true(fake.api->writes->is_running);
    api_set_peer_flush_lag(fake.api, 0);
    weigh();
    assert_int_equal(count_of(&fake.proposals), 2);
    /* Both ranges return the held value. */
    assert_true(api_call_of(&later)->reserved.work >= alone + 2 * SIZE);
    commit();
    expect_and_end(&held, GRPC_OK);
    expect_and_end(&later, GRPC_OK);
}

static void send_role_add(struct grpc_call *c, const char *address, char *name)
{
    Pb__AuthRoleAddRequest q = PB__AUTH_ROLE_ADD_REQUEST__INIT;
    q.name = name;
    call_init(c, "/etcdserverpb.Auth/RoleAdd");
    c->address = address;
    call_pb(c, &q);
    apply_all_writes();
}

static void other_entries_are_limited_while_the_leader_lags(void **state)
{
    enum { LIMIT = 4 << 20, SIZE = 500 };
    struct grpc_call c;
    char *name = arena_printf(&tx_arena, "%*d", SIZE, 1);
    fake.api->writes->gate.limit = LIMIT;
    fake.api->config.request_bytes_max = 2 * SIZE;
    api_set_peer_flush_lag(fake.api, 7);
    int count = 0;
    for (bool is_rejected = false; !is_rejected; count++) {
        assert_in_range(count, 0, LIMIT / 128 / SIZE);
        send_role_add(&c, "a", name);
        is_rejected = c.code == GRPC_UNKNOWN;
        call_end(&c);
    }
    assert_true(count > LIMIT / 256 / SIZE);
    send_role_add(&c, "b", name);
    expect_and_end(&c, GRPC_FAILED_PRECONDITION); /* The role exists. */
    api_set_peer_flush_lag(fake.api, 8);
    send_role_add(&c, "a", name);
    expect_and_end(&c, GRPC_FAILED_PRECONDITION);
}

static void heavy_writers_wait_for_a_lagging_flush(void **state)
{
    struct grpc_call heavy;
    budget.unit = (int64_t)mvcc_delta_bytes(fake.store.mvcc);
    api_pass_end(&fake.api->passes->hook);
    const char *value = write_until_waiting(&heavy);

    /* Writes through other members can fill the delta again immediately. */
    store_flush(&fake.store);
    while (mvcc_delta_bytes(fake.store.mvcc) < (uint64_t)budget.unit) {
        mvcc_begin(fake.store.mvcc);
        mvcc_put(fake.store.mvcc, slice_str("c"), slice_str(value), 0, NULL);
        mvcc_end(fake.store.mvcc, ++fake.index, 1);
    }
    api_pass_end(&fake.api->passes->hook);
    apply_all_writes();
    expect_and_end(&heavy, GRPC_OK);
}

/* The short keys take more than one step of the weighing. */
static void long_keys_at_the_end_of_a_range_count(void **state)
{
    enum { LONG_KEYS = 2000 };
    struct grpc_call c;
    put_two_long_buckets(LONG_KEYS);
    store_flush(&fake.store);
    fake.api->writes->gate.limit = KEYS * 2 * (ROW + 5) + LONG_KEYS * ROW;
    SEND(&c, "a", del("a", "b"), del("m", long_key('x', "0")));
    apply_all_writes();
    expect_and_end(&c, GRPC_RESOURCE_EXHAUSTED);
}

/* It may have been weighed while they were still in memory. */
static void a_txn_sorts_long_keys_once(void **state)
{
    enum { LONG_KEYS = 500 };
    struct grpc_call c;
    put_two_long_buckets(LONG_KEYS);
    Pb__RequestOp *x = get(long_key('x', "a"), long_key('x', "b"), 0);
    Pb__RequestOp *y = get(long_key('y', "a"), long_key('y', "b"), 0);
    fake.api->config.txn_ops_max = 10;
    SEND(&c, "a", put("a", ""), x, y, x, y, x, y);
    weigh();
    store_flush(&fake.store);
    uint64_t before = mvcc_work(fake.store.mvcc);
    apply_all_writes();
    expect_and_end(&c, GRPC_OK);
    assert_in_range(mvcc_work(fake.store.mvcc) - before, 1,
                    3 * LONG_KEYS * (ROW + 500));
}

static void passing_newer_versions_counts_as_work(void **state)
{
    enum { VERSIONS = 2000 };
    struct grpc_call c;
    Pb__RequestOp *old = get("m0000", "", mvcc_revision(fake.store.mvcc));
    for (int i = 0; i < VERSIONS; i++) {
        SEND(&c, "a", put("m0000", ""));
        apply_all_writes();
        expect_and_end(&c, GRPC_OK);
    }
    fake.api->writes->gate.limit = 2 * VERSIONS * MVCC_SKIP_WORK;
    SEND(&c, "a", put("x", ""), old);
    apply_all_writes();
    expect_and_end(&c, GRPC_OK);
    SEND(&c, "a", put("x", ""), old, old);
    apply_all_writes();
    expect_and_end(&c, GRPC_RESOURCE_EXHAUSTED);
}

static void nesting_a_response_counts_as_work(void **state)
{
    struct grpc_call c;
    Pb__TxnRequest levels[20];
    Pb__RequestOp *ops[21] = {get("m", "n", 0)};
    fake.api->config.txn_ops_max = 128;
    fake.api->writes->gate.limit = KEYS * (ROW + VALUE_BYTES) * 3 / 2;
    for (int i = 0; i < 20; i++) {
        pb__txn_request__init(&levels[i]);
        levels[i].success = &ops[i];
        levels[i].n_success = 1;
        ops[i + 1] = nested(&levels[i]);
    }
    SEND(&c, "a", ops[1]);
    apply_all_writes();
    expect_and_end(&c, GRPC_OK);
    SEND(&c, "a", ops[20]);
    apply_all_writes();
    expect_and_end(&c, GRPC_RESOURCE_EXHAUSTED);
}

/* ---- without limits ---- */

enum { MIB = 1 << 20, MANY_KEYS = 40000 }; /* deleting them takes 5.4 MiB */

static int64_t free_bytes;

static int64_t measure(int64_t wanted)
{
    return free_bytes - memory_unread(&budget);
}

static void fill_without_limits(int64_t free_mib)
{
    budget.measure = measure;
    free_bytes = free_mib * MIB;
    fake.api->writes->gate.limit = MIB;
    mvcc_begin(fake.store.mvcc);
    for (int i = 0; i < MANY_KEYS; i++) {
        mvcc_put(fake.store.mvcc,
                 slice_str(arena_printf(&tx_arena, "k%05d", i)), slice_str(""),
                 0, NULL);
    }
    mvcc_end(fake.store.mvcc, ++fake.index, 1);
}

static void send_and_expect(Pb__RequestOp *op, enum grpc_code code)
{
    struct grpc_call c;
    SEND(&c, "a", put("x", "1"), op);
    apply_all_writes();
    expect_and_end(&c, code);
}

static void a_deletion_is_limited_only_by_free_memory(void **state)
{
    fill_without_limits(5);
    send_and_expect(del("k", "l"), GRPC_RESOURCE_EXHAUSTED);
    assert_int_equal(budget.refusals.counts[REFUSAL_MEMORY], 1);
    free_bytes = 6 * MIB;
    send_and_expect(del("k", "l"), GRPC_OK);
    assert_int_equal(budget.promised, 0);
}

static void light_writes_pass_a_deletion_that_waits_for_memory(void **state)
{
    struct grpc_call c;
    fill_without_limits(8);
    memory_count(&budget, MEMORY_OUTPUT, 4 * MIB);
    SEND(&c, "a", del("k", "l"));
    send_and_expect(put("y", "1"), GRPC_OK);
    assert_false(c.finished);
    memory_count(&budget, MEMORY_OUTPUT, -4 * MIB);
    tick(100);
    apply_all_writes();
    expect_and_end(&c, GRPC_OK);
}

static void a_committed_deletion_waits_for_earlier_changes(void **state)
{
    struct grpc_call c;
    fill_without_limits(40);
    SEND(&c, "a", del("k", "l"));
    while (list_empty(&fake.proposals)) {
        api_run_scheduler(fake.api);
    }
    fake.status.applied = mvcc_applied_index(fake.store.mvcc);
    budget.unit = MIB;
    assert_true(api_can_apply(fake.api));
    free_bytes = 5 * MIB;
    assert_false(api_can_apply(fake.api));
    store_flush(&fake.store);
    assert_true(api_can_apply(fake.api));
    free_bytes = 40 * MIB;
    apply_all_writes();
    expect_and_end(&c, GRPC_OK);
}

static uint64_t reported_bytes;

static uint64_t peer_memory(void *ctx, uint64_t *refresh)
{
    return refresh ? reported_bytes : UINT64_MAX;
}

static void a_large_deletion_must_fit_on_all_members(void **state)
{
    struct grpc_call c;
    fill_without_limits(40);
    fake.api->config.memory_bytes = 32 * MIB;
    fake.api->config.callbacks.peer_entry_memory = peer_memory;
    SEND(&c, "a", del("k", "l"));
    apply_all_writes();
    assert_false(c.finished);
    reported_bytes = 5 * MIB;
    tick(100);
    apply_all_writes();
    expect_and_end(&c, GRPC_RESOURCE_EXHAUSTED);
    reported_bytes = 6 * MIB;
    send_and_expect(del("k", "l"), GRPC_OK);
}

static void a_slow_flush_only_delays_a_write_that_fits(void **state)
{
    struct grpc_call c;
    fill_without_limits(40);
    api_lag_set_own(fake.api, true);
    SEND(&c, "a", del("k", "l"));
    apply_all_writes();
    assert_false(c.finished);
    tick(fake.api->config.request_timeout_ms / 2);
    apply_all_writes();
    expect_and_end(&c, GRPC_OK);
}

static void history_stops_no_lock_even_with_a_limit(void **state)
{
    struct grpc_call c;
    fill_without_limits(40);
    send_and_expect(del("k", "l"), GRPC_OK);
    fake.api->config.has_write_limit = true;
    api_tenants_follow_limits(fake.api);
    Pb__RequestOp *first = get("k", "l", 0);
    first->request_range->limit = 1;
    SEND(&c, "a", put("x", "1"), first, first);
    apply_all_writes();
    expect_and_end(&c, GRPC_OK);
    SEND(&c, "a", put("x", "1"), first, first, first);
    apply_all_writes();
    expect_and_end(&c, GRPC_RESOURCE_EXHAUSTED);
}

static void leased_keys_that_fill_the_memory_can_still_be_updated(void **state)
{
    int64_t ttl_s;
    assert_int_equal(lease_grant(fake.lessor, 1, 10, fake.now_ms, &ttl_s), 0);
    Pb__RequestOp *old = put("old", ""), *new = put("new", "");
    old->request_put->lease = new->request_put->lease = 1;
    fake.api->config.memory_bytes = 600;
    send_and_expect(old, GRPC_OK);
    send_and_expect(new, GRPC_RESOURCE_EXHAUSTED);
    send_and_expect(old, GRPC_OK);
    send_and_expect(del("o", "p"), GRPC_OK);
    send_and_expect(new, GRPC_OK);
}

static void the_time_of_a_long_step_does_not_expire_leases(void **state)
{
    int64_t ttl_s;
    lease_promote(fake.lessor, fake.now_ms, 0);
    assert_int_equal(lease_grant(fake.lessor, 1, 5, fake.now_ms, &ttl_s), 0);
    tick(1000);
    fake.api->tick_ms = fake.now_ms += 6000;
    api_pass_spend(fake.api, 1 << 30);
    api_applied(fake.api);
    tick(100);
    assert_false(lease_has_expired(fake.lessor, 1, fake.now_ms));
    assert_true(lease_has_expired(fake.lessor, 1, fake.now_ms + 4000));
}

int main(void)
{
#define TEST(name) \
    cmocka_unit_test_setup_teardown(name, writes_set_up, writes_tear_down)
    const struct CMUnitTest tests[] = {
        TEST(too_much_work_is_rejected_before_it_is_proposed),
        TEST(heavy_writes_take_turns_and_light_ones_pass),
        TEST(leases_stay_small_enough_to_be_revoked),
        TEST(pending_puts_count_for_a_lease_without_keys),
        TEST(pending_puts_without_a_lease_count_for_none),
        TEST(the_reservation_covers_the_work),
        TEST(short_of_memory_long_reads_with_small_responses_end),
        TEST(heavy_revocations_wait_and_are_not_rejected),
        TEST(the_position_of_a_read_counts_as_its_memory),
        TEST(a_limit_may_select_the_largest_values),
        TEST(sorting_long_keys_counts_as_work),
        TEST(comparisons_of_empty_ranges_run_in_slices),
        TEST(reads_of_empty_ranges_run_in_slices),
        TEST(heavy_writers_wait_for_a_lagging_flush),
        TEST(an_idle_tenant_gets_no_more_writes_before_a_flush),
        TEST(light_writes_pass_one_that_waits_for_a_flush),
        TEST(a_write_that_waited_for_a_flush_counts_for_later_ones),
        TEST(other_entries_are_limited_while_the_leader_lags),
        TEST(heavy_writers_wait_for_the_flush_of_the_leader),
        TEST(long_keys_at_the_end_of_a_range_count),
        TEST(a_txn_sorts_long_keys_once),
        TEST(passing_newer_versions_counts_as_work),
        TEST(nesting_a_response_counts_as_work),
        TEST(a_read_ends_when_its_client_cannot_receive_it),
        TEST(short_of_memory_only_large_responses_wait),
        TEST(a_deletion_is_limited_only_by_free_memory),
        TEST(light_writes_pass_a_deletion_that_waits_for_memory),
        TEST(a_large_deletion_must_fit_on_all_members),
        TEST(a_committed_deletion_waits_for_earlier_changes),
        TEST(a_slow_flush_only_delays_a_write_that_fits),
        TEST(history_stops_no_lock_even_with_a_limit),
        TEST(leased_keys_that_fill_the_memory_can_still_be_updated),
        TEST(the_time_of_a_long_step_does_not_expire_leases),

    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
