/* Lock and Election: cases that depend on timing, and failures of the log. */
#include "fakes.h"
#include "proto/election.pb-c.h"
#include "proto/lock.pb-c.h"

static void grant(int64_t id)
{
    int64_t ttl;
    assert_int_equal(lease_grant(fake.lessor, id, 60, fake.now_ms, &ttl), 0);
}

static bool has_jobs(void)
{
    return !fair_queue_is_idle(&fake.api->scheduler->slices) ||
           !fair_queue_is_idle(&fake.api->scheduler->queues[QUEUE_READ]);
}

/* Runs until no proposal, read or job is left. */
static void settle(void)
{
    do {
        commit();
        confirm_reads(0);
        while (has_jobs()) {
            api_run_scheduler(fake.api);
        }
        if (watch_wants_catch_up(fake.hub)) {
            api_run_scheduler(fake.api);
        }
    } while (!list_empty(&fake.proposals) || !list_empty(&fake.reads) ||
             has_jobs());
}

static bool has_key(const char *key)
{
    struct mvcc_stat stat;
    return mvcc_stat(fake.store.mvcc, slice_str(key), &stat) == 0;
}

static void delete_key(const char *key)
{
    struct grpc_call c;
    call_init(&c, "/etcdserverpb.KV/DeleteRange");
    Pb__DeleteRangeRequest d = PB__DELETE_RANGE_REQUEST__INIT;
    d.key = data_of(key);
    call_pb(&c, &d);
    commit();
    call_end(&c);
}

static void failed(const struct grpc_call *c, enum grpc_code code,
                   const char *text)
{
    assert_true(c->finished);
    assert_string_equal(c->text, text);
    assert_int_equal(c->code, code);
}

/* ---- Lock ---- */
static void lock_begin(struct grpc_call *c, const char *name, int64_t lease)
{
    call_init(c, "/v3lockpb.Lock/Lock");
    Pbl__LockRequest q = PBL__LOCK_REQUEST__INIT;
    q.name = data_of(name);
    q.lease = lease;
    call_pb(c, &q);
    settle();
}

/* Applies the Txn of a Lock, which then waits for its turn. */
static void lock_until_its_turn(struct grpc_call *c)
{
    Pbl__LockRequest q = PBL__LOCK_REQUEST__INIT;
    q.name = data_of("l");
    q.lease = 1;
    call_init(c, "/v3lockpb.Lock/Lock");
    call_pb(c, &q);
    while (list_empty(&fake.proposals)) {
        api_run_scheduler(fake.api);
    }
    commit();
}

static void a_lock_keeps_no_value_while_it_waits_for_its_turn(void **state)
{
    struct grpc_call first, again;
    grant(1);
    lock_begin(&first, "l", 1);
    lock_until_its_turn(&again);
    assert_false(again.finished);
    assert_int_equal(api_call_of(&again)->out.body.capacity, 0);
    settle();
    expect(&again, GRPC_OK, "");
    call_end(&first);
    call_end(&again);
}

static void cancel_lock_before_its_turn(void)
{
    struct grpc_call c;
    lock_until_its_turn(&c);
    assert_true(has_key("l/1") && !c.finished);
    call_end(&c);
    settle();
}

static void a_lock_canceled_before_its_turn_deletes_only_a_new_key(void **state)
{
    struct grpc_call holder;
    grant(1);
    cancel_lock_before_its_turn();
    assert_false(has_key("l/1"));
    lock_begin(&holder, "l", 1);
    call_end(&holder);
    cancel_lock_before_its_turn();
    assert_true(has_key("l/1"));
}

static void a_late_cancellation_does_not_delete_the_key_of_a_retry(void **state)
{
    struct grpc_call earlier, canceled, retry;
    struct list delayed;
    grant(1);
    grant(2);
    lock_begin(&earlier, "l", 1);
    lock_begin(&canceled, "l", 2);
    call_end(&canceled);
    assert_int_equal(count_of(&fake.proposals), 1);
    list_init(&delayed);
    list_move_all(&delayed, &fake.proposals);
    delete_key("l/1");
    lock_begin(&retry, "l", 2);
    expect(&retry, GRPC_OK, "");
    list_move_all(&fake.proposals, &delayed);
    settle();
    assert_true(has_key("l/2"));
    call_end(&earlier);
    call_end(&retry);
}

static void the_log_fails(void **state)
{
    Pbl__LockRequest q = PBL__LOCK_REQUEST__INIT;
    /* 0: Lock grants a lease first */
    for (q.lease = 0; q.lease < 2; q.lease++) {
        struct grpc_call c;
        call_init(&c, "/v3lockpb.Lock/Lock");
        call_pb(&c, &q);
        fail_proposals(ERR_TIMEOUT);
        failed(&c, 2, "etcdserver: request timed out");
        call_end(&c);
    }
}

/* A waiting client whose turn has come leaves the queue if its last read fails.
 */
static void the_read_after_the_wait_fails(void **state)
{
    struct grpc_call a, b;
    grant(1);
    grant(2);
    lock_begin(&a, "r", 1);
    lock_begin(&b, "r", 2);
    delete_key("r/1");
    api_run_scheduler(fake.api);
    confirm_reads(ERR_TIMEOUT);
    failed(&b, 2, "etcdserver: request timed out");
    call_end(&b);
    call_end(&a);
    settle();
    assert_false(has_key("r/2"));
    struct watch_stats stats;
    watch_get_stats(fake.hub, &stats);
    assert_int_equal(stats.stream_count, 0);
}

static void a_canceled_lock_leaves_before_deferred_writes(void **state)
{
    struct grpc_call holder, waiter, puts[2];
    Pb__PutRequest put = PB__PUT_REQUEST__INIT;
    put.key = data_of("k");
    grant(1);
    grant(2);
    lock_begin(&holder, "r", 1);
    lock_begin(&waiter, "r", 2);
    fake.window = 1;
    for (int i = 0; i < 2; i++) {
        call_init(&puts[i], "/etcdserverpb.KV/Put");
        call_pb(&puts[i], &put);
    }
    call_end(&waiter);
    commit();
    assert_false(has_key("r/2"));
    assert_false(puts[1].finished);
    call_end(&holder);
    call_end(&puts[0]);
    call_end(&puts[1]);
}

/* Entries are applied between the creation of the key and the search for an
 * older one. */
static void the_queue_changes_before_the_first_search(void **state)
{
    Pbl__LockRequest q = PBL__LOCK_REQUEST__INIT;
    q.name = data_of("r");
    q.lease = 2;
    grant(1);
    grant(2);
    for (int keeps_key = 0; keeps_key < 2; keeps_key++) {
        struct grpc_call a, b;
        lock_begin(&a, "r", 1);
        call_init(&b, "/v3lockpb.Lock/Lock");
        call_pb(&b, &q);
        commit();
        delete_key(keeps_key ? "other" : "r/2");
        delete_key("r/1");
        settle();
        if (keeps_key) {
            Pbl__LockResponse *r =
                call_answer(&b, 0, &pbl__lock_response__descriptor);
            check_header(r->header, mvcc_revision(fake.store.mvcc));
            FREE(r);
        } else {
            assert_true(b.finished && b.code != GRPC_OK);
        }
        call_end(&a);
        call_end(&b);
    }
}

/* The search reads all keys under the name in one step. */
static void a_name_with_too_many_keys_is_rejected(void **state)
{
    struct grpc_call c;
    char key[16];
    mvcc_begin(fake.store.mvcc);
    for (int i = 0; i < 1000; i++) {
        snprintf(key, sizeof key, "r/k%d", i);
        mvcc_put(fake.store.mvcc, slice_str(key), slice_str("v"), 0, NULL);
    }
    mvcc_end(fake.store.mvcc, ++fake.index, 1);
    grant(1);
    fake.api->writes->gate.limit = 200 * MVCC_ROW_WORK;
    uint64_t before = mvcc_work(fake.store.mvcc);
    lock_begin(&c, "r", 1);
    assert_int_equal(c.code, GRPC_RESOURCE_EXHAUSTED);
    assert_in_range(mvcc_work(fake.store.mvcc) - before, 0,
                    300 * MVCC_ROW_WORK);
    call_end(&c);
    settle();
    assert_false(has_key("r/1"));
}

/* ---- Election ---- */
static void campaign_begin(struct grpc_call *c, int64_t lease,
                           const char *value)
{
    call_init(c, "/v3electionpb.Election/Campaign");
    Pbe__CampaignRequest q = PBE__CAMPAIGN_REQUEST__INIT;
    q.name = data_of("e");
    q.lease = lease;
    q.value = data_of(value);
    call_pb(c, &q);
    settle();
}

/* The other candidate's key is deleted first, but this one's own deletion is
 * already in the log. */
static void a_candidate_without_a_key_never_leads(void **state)
{
    struct grpc_call a, b;
    grant(1);
    grant(2);
    campaign_begin(&a, 1, "one");
    campaign_begin(&b, 2, "two");
    delete_key("e/1");
    api_run_scheduler(fake.api);
    assert_false(list_empty(&fake.reads));
    delete_key("e/2");
    settle();
    failed(&b, 2, "election: not leader");
    call_end(&a);
    call_end(&b);
    /* the keys are gone, so nothing more is proposed */
    assert_true(list_empty(&fake.proposals));
}

static void a_value_may_take_most_of_a_request(void **state)
{
    static char value[1500];
    struct grpc_call c;
    memset(value, 'v', sizeof value - 1);
    fake.api->config.request_bytes_max = 2000;
    grant(1);
    campaign_begin(&c, 1, value);
    expect(&c, GRPC_OK, "");
    call_end(&c);
}

static void observe(struct grpc_call *c)
{
    Pbe__LeaderRequest q = PBE__LEADER_REQUEST__INIT;
    q.name = data_of("e");
    call_init(c, "/v3electionpb.Election/Observe");
    assert_true(api_intercept(fake.api, c));
    call_pb(c, &q);
}

/* The first put after a pause and those that directly follow it are all
 * delivered, each once. */
static void observing_a_burst(void **state)
{
    struct grpc_call o;
    observe(&o);
    settle();
    for (int i = 0; i < 3; i++) {
        mvcc_begin(fake.store.mvcc);
        struct mvcc_stat stat = {2, 1 + i, 0, i, 0};
        mvcc_put(fake.store.mvcc, slice_str("e/5"), slice_str("v"), 0,
                 i ? &stat : NULL);
        mvcc_end(fake.store.mvcc, ++fake.index, 1);
        watch_notify(fake.hub);
    }
    settle();
    assert_int_equal(o.count, 3);
    for (int i = 0; i < 3; i++) {
        Pbe__LeaderResponse *r =
            call_answer(&o, (uint32_t)i, &pbe__leader_response__descriptor);
        check_header(r->header, 2 + i);
        assert_int_equal(r->kv->mod_revision, 2 + i);
        FREE(r);
    }
    call_end(&o);
}

static void observing_a_long_key_needs_room_for_it(void **state)
{
    static struct memory_budget budget = {.unit = 2 << 20};
    static char key[(1 << 20) + 2] = "e/";
    struct grpc_call o;
    memset(key + 2, 'k', sizeof key - 2);
    fake.api->config.budget = &budget;
    mvcc_begin(fake.store.mvcc);
    mvcc_put(fake.store.mvcc, slice_of(key, sizeof key), slice_str(""), 0,
             NULL);
    mvcc_end(fake.store.mvcc, ++fake.index, 1);
    watch_notify(fake.hub);
    observe(&o);
    settle();
    assert_true(o.finished);
    assert_int_equal(o.code, GRPC_RESOURCE_EXHAUSTED);
    call_end(&o);
}

static void an_observer_is_charged_for_the_key_that_it_keeps(void **state)
{
    static char key[100000] = "e/";
    struct grpc_call o;
    observe(&o);
    settle();
    mvcc_begin(fake.store.mvcc);
    mvcc_put(fake.store.mvcc, slice_of(key, sizeof key), slice_str(""), 0,
             NULL);
    mvcc_end(fake.store.mvcc, ++fake.index, 1);
    watch_notify(fake.hub);
    assert_true(o.charge.bytes > sizeof key);
    settle();
    assert_false(o.finished);
    call_end(&o);
}

static void observing_fails(void **state)
{
    struct grpc_call o;
    observe(&o);
    confirm_reads(ERR_TIMEOUT);
    failed(&o, 2, "election: observe closed early");
    call_end(&o);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, world_new, world_free)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(the_log_fails),
        TEST(a_late_cancellation_does_not_delete_the_key_of_a_retry),
        TEST(a_lock_canceled_before_its_turn_deletes_only_a_new_key),
        TEST(a_lock_keeps_no_value_while_it_waits_for_its_turn),
        TEST(the_read_after_the_wait_fails),
        TEST(a_canceled_lock_leaves_before_deferred_writes),
        TEST(a_candidate_without_a_key_never_leads),
        TEST(a_name_with_too_many_keys_is_rejected),
        TEST(the_queue_changes_before_the_first_search),
        TEST(observing_a_burst),
        TEST(observing_a_long_key_needs_room_for_it),
        TEST(observing_fails),
        TEST(a_value_may_take_most_of_a_request),
        TEST(an_observer_is_charged_for_the_key_that_it_keeps),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
