/* Watches of slow clients, and leases over time and changes of the leader. */
#include "fakes.h"

static void stream_begin(struct grpc_call *c, const char *path)
{
    call_init(c, path);
    assert_true(api_intercept(fake.api, c));
}

static void put(const char *key, const char *value)
{
    struct grpc_call c;
    call_init(&c, "/etcdserverpb.KV/Put");
    Pb__PutRequest p = PB__PUT_REQUEST__INIT;
    p.key = data_of(key);
    p.value = data_of(value);
    call_pb(&c, &p);
    commit();
    expect(&c, GRPC_OK, "");
    call_end(&c);
}

static void check_events(const struct grpc_call *c, uint32_t n,
                         int64_t revision, size_t count)
{
    Pb__WatchResponse *r = call_answer(c, n, &pb__watch_response__descriptor);
    assert_int_equal(r->header->revision, revision);
    assert_int_equal(r->n_events, count);
    FREE(r);
}

static void create(struct grpc_call *c, Pb__WatchCreateRequest *create)
{
    Pb__WatchRequest r = PB__WATCH_REQUEST__INIT;
    r.request_union_case = PB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    r.create_request = create;
    call_pb(c, &r);
}

static void slow_watch_stream(void **state)
{
    struct grpc_call c;
    stream_begin(&c, "/etcdserverpb.Watch/Watch");
    Pb__WatchCreateRequest q = PB__WATCH_CREATE_REQUEST__INIT;
    q.key = data_of("a");
    create(&c, &q);
    c.queued = API_WATCH_QUEUE_BYTES;
    put("a", "1");
    assert_null(c.resume);
    c.queued++;
    put("a", "2");
    assert_non_null(c.resume);
    put("a", "3");
    put("a", "4");
    assert_int_equal(c.count, 3);
    c.queued = 0;
    c.resume(&c);
    api_run_scheduler(fake.api);
    assert_int_equal(c.count, 4);
    check_events(&c, 3, 5, 2);
    put("a", "5");
    check_events(&c, 4, 6, 1);
    call_end(&c);
    struct watch_stats stats;
    watch_get_stats(fake.hub, &stats);
    assert_int_equal(stats.stream_count + stats.watcher_count, 0);
}

static bool is_watch_created(struct grpc_call *c, uint8_t first, size_t size)
{
    uint8_t key[2 * WATCH_SHORT_BYTES_MAX] = {first};
    Pb__WatchCreateRequest q = PB__WATCH_CREATE_REQUEST__INIT;
    q.key = (ProtobufCBinaryData){size, key};
    create(c, &q);
    Pb__WatchResponse *r =
        call_answer(c, c->count - 1, &pb__watch_response__descriptor);
    bool is_created = !r->canceled;
    assert_true(is_created ||
                strstr(r->cancel_reason, "1/16 of the node's memory"));
    FREE(r);
    return is_created;
}

static void long_keys_of_watches_have_a_limit(void **state)
{
    enum { LONG = WATCH_SHORT_BYTES_MAX + 1 };
    static struct memory_budget budget = {.unit = 4 * LONG};
    fake.api->config.budget = &budget;
    for (int round = 0; round < 2; round++) {
        struct grpc_call c;
        stream_begin(&c, "/etcdserverpb.Watch/Watch");
        assert_true(is_watch_created(&c, 'a', LONG));
        assert_false(is_watch_created(&c, 'b', LONG + 1));
        assert_true(is_watch_created(&c, 'b', LONG));
        assert_false(is_watch_created(&c, 'c', LONG));
        assert_true(is_watch_created(&c, 'c', LONG - 1));
        call_end(&c);
    }
}

/* Clients that do not read their answers are stopped by flow control, and
 * continue when they have read them. */
static void unread_answers(void **state)
{
    struct grpc_call c;
    stream_begin(&c, "/etcdserverpb.Watch/Watch");
    c.queued = API_WATCH_QUEUE_BYTES + 1;
    c.discards = true;
    Pb__WatchCreateRequest q = PB__WATCH_CREATE_REQUEST__INIT;
    q.start_revision = -1;
    for (int i = 0; i <= API_WATCH_UNREAD_MAX; i++) {
        assert_false(c.is_held);
        create(&c, &q);
    }
    assert_true(c.is_held);
    c.queued = 0;
    c.resume(&c);
    assert_false(c.is_held || c.finished);
    call_end(&c);

    stream_begin(&c, "/etcdserverpb.Lease/LeaseKeepAlive");
    Pb__LeaseKeepAliveRequest k = PB__LEASE_KEEP_ALIVE_REQUEST__INIT;
    c.queued = API_KEEPALIVE_UNREAD_BYTES;
    call_pb(&c, &k);
    assert_false(c.is_held);
    c.queued++;
    call_pb(&c, &k);
    assert_true(c.is_held);
    c.queued = 0;
    c.resume(&c);
    assert_false(c.is_held || c.finished);
    call_end(&c);
}

/* A follower forwards some requests at a time, answers them in order, and stops
 * a client that has too many without an answer. */
static void forwarded_renewals(void **state)
{
    struct grpc_call c;
    Pb__LeaseKeepAliveRequest k = PB__LEASE_KEEP_ALIVE_REQUEST__INIT;
    lease_demote(fake.lessor);
    fake.status.role = RAFT_FOLLOWER;
    stream_begin(&c, "/etcdserverpb.Lease/LeaseKeepAlive");
    call_pb(&c, &k);
    call_pb(&c, &k);
    fake_renewed(1, 0, 20);
    assert_int_equal(c.count, 0);
    fake_renewed(0, 0, 10);
    assert_int_equal(c.count, 2);
    c.discards = true;
    for (int i = 0; i < API_KEEPALIVE_QUEUE_MAX; i++) {
        assert_false(c.is_held);
        call_pb(&c, &k);
    }
    assert_true(c.is_held);
    assert_int_equal(fake.forwarded_count, 2 + API_KEEPALIVE_FORWARDS_MAX);
    for (int i = 2; i < fake.forwarded_count; i++) {
        fake_renewed(i, 0, 1);
    }
    assert_int_equal(fake.forwarded_count, 2 + API_KEEPALIVE_QUEUE_MAX);
    assert_false(c.is_held || c.finished);
    call_end(&c);
}

/* ---- leases ---- */
static void grant(int64_t id, int64_t ttl)
{
    struct grpc_call c;
    call_init(&c, "/etcdserverpb.Lease/LeaseGrant");
    Pb__LeaseGrantRequest q = PB__LEASE_GRANT_REQUEST__INIT;
    q.id = id;
    q.ttl = ttl;
    call_pb(&c, &q);
    commit();
    expect(&c, GRPC_OK, "");
    call_end(&c);
}

static void keep(struct grpc_call *c, int64_t id)
{
    Pb__LeaseKeepAliveRequest q = PB__LEASE_KEEP_ALIVE_REQUEST__INIT;
    q.id = id;
    call_pb(c, &q);
}

static void kept(const struct grpc_call *c, uint32_t n, int64_t id, int64_t ttl)
{
    Pb__LeaseKeepAliveResponse *r =
        call_answer(c, n, &pb__lease_keep_alive_response__descriptor);
    assert_int_equal(r->id, id);
    assert_int_equal(r->ttl, ttl);
    assert_int_equal(r->header->member_id, 7);
    FREE(r);
}

static void keepalive_leader(void **state)
{
    struct grpc_call c;
    tick(0);
    grant(5, 60);
    grant(6, 2);
    stream_begin(&c, "/etcdserverpb.Lease/LeaseKeepAlive");
    keep(&c, 5);
    keep(&c, 0);
    keep(&c, 77);
    assert_int_equal(c.count, 0); /* does a majority follow us? */
    assert_int_equal(count_of(&fake.reads), 1);
    confirm_reads(0);
    kept(&c, 0, 5, 60);
    kept(&c, 1, 0, 0);
    kept(&c, 2, 77, 0);
    /* unknown, but the log is ahead: it may be granted in there */
    fake.status.commit++;
    keep(&c, 78);
    keep(&c, 5);
    confirm_reads(0);
    assert_int_equal(c.count, 3);
    tick(500);
    assert_int_equal(c.count, 3);
    fake.status.applied++;
    api_applied(fake.api);
    api_run_scheduler(fake.api);
    confirm_reads(0);
    kept(&c, 3, 78, 0);
    kept(&c, 4, 5, 60);
    /* expired: answered when the revocation is applied */
    fake.now_ms += 5000;
    fake.api->tick_ms = fake.now_ms;
    keep(&c, 6);
    confirm_reads(0);
    assert_int_equal(c.count, 5);
    tick(100);
    assert_int_equal(count_of(&fake.proposals), 1);
    commit_all();
    kept(&c, 5, 6, 0);
    assert_false(lease_exists(fake.lessor, 6));
    c.method->on_half_close(&c);
    assert_true(c.finished);
    assert_int_equal(c.code, GRPC_OK);
    call_end(&c);
}

/* Returns true if a renewal may pass the proposals once they are committed. */
static bool passes_proposals(int64_t id)
{
    struct grpc_call c;
    stream_begin(&c, "/etcdserverpb.Lease/LeaseKeepAlive");
    keep(&c, id);
    struct replica_read *rd =
        container_of(fake.reads.next, struct replica_read, link);
    bool passes = rd->may_pass(rd, fake.index + count_of(&fake.proposals));
    call_end(&c);
    return passes;
}

static void check_first_renewals_pass(int64_t settled, int64_t revoked)
{
    struct grpc_call c;
    stream_begin(&c, "/etcdserverpb.Lease/LeaseKeepAlive");
    keep(&c, settled);
    keep(&c, settled);
    keep(&c, revoked);
    while (!list_empty(&fake.reads)) {
        struct replica_read *rd =
            container_of(fake.reads.next, struct replica_read, link);
        if (!rd->may_pass(rd, fake.index + count_of(&fake.proposals))) {
            break;
        }
        list_remove(&rd->link);
        rd->done(rd, 0);
    }
    assert_int_equal(c.count, 2);
    call_end(&c);
}

static void begin_revoke(struct grpc_call *c, int64_t id)
{
    Pb__LeaseRevokeRequest q = PB__LEASE_REVOKE_REQUEST__INIT;
    q.id = id;
    call_init(c, "/etcdserverpb.Lease/LeaseRevoke");
    call_pb(c, &q);
    api_run_scheduler(fake.api);
}

static void a_renewal_waits_only_for_entries_that_change_its_lease(void **state)
{
    struct grpc_call revocations[2];
    tick(0);
    grant(5, 60);
    grant(6, 60);
    grant(7, 1000);
    begin_revoke(&revocations[0], 5);
    assert_int_equal(count_of(&fake.proposals), 1);
    assert_false(passes_proposals(5));
    assert_true(passes_proposals(6));
    assert_false(passes_proposals(8)); /* Its grant may be unapplied. */
    check_first_renewals_pass(6, 5);
    begin_revoke(&revocations[1], 6);
    assert_false(passes_proposals(6));
    assert_true(passes_proposals(7));
    commit_all();
    call_end(&revocations[0]);
    call_end(&revocations[1]);

    grant(5, 500);
    fake.api->config.lease_checkpoints = true;
    tick(400000);
    assert_int_equal(count_of(&fake.proposals), 1);
    assert_true(passes_proposals(5));
    assert_false(passes_proposals(7));
    commit_all();
    tick(0);
    assert_int_equal(fake.api->leases->unapplied.leases.capacity, 0);
}

/* Ticks until the lease has expired. Returns how long that took. */
static uint64_t tick_until_expired(int64_t id, void (*each_tick)(void))
{
    uint64_t began_ms = fake.now_ms;
    while (!lease_has_expired(fake.lessor, id, fake.now_ms)) {
        assert_true(fake.now_ms - began_ms < 60000);
        each_tick();
        tick(100);
    }
    return fake.now_ms - began_ms;
}

static void stand_still(void)
{
}

static void stay_five_ticks_behind(void)
{
    fake.status.applied = ++fake.status.commit - 5;
}

static void a_waiting_renewal_does_not_lose_its_lease(void **state)
{
    struct grpc_call c;
    tick(0);
    grant(5, 2);
    grant(6, 2);
    fake.status.commit++;
    stream_begin(&c, "/etcdserverpb.Lease/LeaseKeepAlive");
    keep(&c, 5);
    for (int i = 0; i < 40; i++) {
        tick(100);
    }
    fake.status.applied++;
    tick(100);
    confirm_reads(0);
    kept(&c, 0, 5, 2);
    assert_in_range(tick_until_expired(6, stand_still), 500, 1000);
    call_end(&c);
}

static void a_leader_that_stays_behind_expires_leases(void **state)
{
    tick(0);
    grant(5, 2);
    grant(6, 20);
    fake.status.commit += 5;
    assert_in_range(tick_until_expired(5, stay_five_ticks_behind), 2400, 3100);
    uint64_t ms = tick_until_expired(6, stand_still);
    assert_in_range(ms - fake.api->config.request_timeout_ms, 17000, 18000);
}

/* The seconds that a lease has left when another leader takes over. */
static int64_t left_at_next_leader(int64_t id)
{
    struct lease_info info;
    lease_demote(fake.lessor);
    lease_promote(fake.lessor, fake.now_ms, 0);
    assert_int_equal(lease_get(fake.lessor, id, fake.now_ms, &info), 0);
    return info.remaining_s;
}

/* The remainder goes through the log. A renewal resets it, and is answered only
 * when a new leader would know that. */
static void checkpoints_go_through_the_log(void **state)
{
    struct grpc_call c;
    fake.api->config.lease_checkpoints = true;
    tick(0);
    grant(5, 1000);
    grant(6, 1000);
    tick(400000);
    assert_int_equal(count_of(&fake.proposals), 1); /* both in one */
    tick(1000);
    assert_int_equal(count_of(&fake.proposals), 1);
    commit_all();
    assert_int_equal(left_at_next_leader(5), 600);
    stream_begin(&c, "/etcdserverpb.Lease/LeaseKeepAlive");
    keep(&c, 5);
    keep(&c, 6);
    confirm_reads(0);
    assert_int_equal(count_of(&fake.proposals), 1);
    assert_int_equal(c.count, 0);
    commit_all();
    kept(&c, 0, 5, 1000);
    confirm_reads(0);
    commit_all();
    kept(&c, 1, 6, 1000);
    assert_int_equal(left_at_next_leader(5), 1000);
    assert_int_equal(left_at_next_leader(6), 1000);
    call_end(&c);
    /* Without the gate nothing is said. */
    fake.api->config.lease_checkpoints = false;
    tick(400000);
    assert_int_equal(count_of(&fake.proposals), 0);
}

static void renewed_while_a_checkpoint_is_under_way(void **state)
{
    struct grpc_call c;
    fake.api->config.lease_checkpoints = true;
    tick(0);
    grant(5, 1000);
    tick(400000);
    assert_int_equal(count_of(&fake.proposals), 1);
    /* A short lease is never part of a checkpoint. */
    int64_t ttl_s;
    assert_int_equal(lease_grant(fake.lessor, 6, 60, fake.now_ms, &ttl_s), 0);
    stream_begin(&c, "/etcdserverpb.Lease/LeaseKeepAlive");
    keep(&c, 6);
    keep(&c, 5);
    confirm_reads(0);
    assert_int_equal(c.count, 1);
    commit_all();
    assert_int_equal(left_at_next_leader(5), 1000);
    call_end(&c);
}

static void keepalive_wait_is_bounded(void **state)
{
    struct grpc_call c;
    tick(0);
    stream_begin(&c, "/etcdserverpb.Lease/LeaseKeepAlive");
    fake.status.commit++;
    keep(&c, 78);
    confirm_reads(0);
    tick(999);
    assert_false(c.finished);
    tick(1);
    assert_int_equal(c.code, 14);
    assert_string_equal(c.text,
                        "etcdserver: request timed out, waiting for the "
                        "applied index took too long");
    call_end(&c);
}

/* It thinks that it leads, and does not any more. */
static void keepalive_deposed(void **state)
{
    struct grpc_call c;
    tick(0);
    grant(5, 60);
    stream_begin(&c, "/etcdserverpb.Lease/LeaseKeepAlive");
    keep(&c, 5);
    keep(&c, 6);
    confirm_reads(ERR_LEADER_CHANGED); /* and the lessor hears of it then */
    lease_demote(fake.lessor);
    fake.status.role = RAFT_FOLLOWER;
    fake.status.leader = 8;
    api_run_scheduler(fake.api);
    assert_int_equal(fake.forwarded_count, 2);
    assert_int_equal(c.count, 0);
    /* This member leads again before the second answer, which is therefore
     * none: it renews the lease itself. */
    fake.status.role = RAFT_LEADER;
    lease_promote(fake.lessor, fake.now_ms, 0);
    fake_renewed(0, 0, 44);
    kept(&c, 0, 5, 44);
    fake_renewed(1, ERR_LEADER_CHANGED, 0);
    assert_int_equal(c.count, 1);
    confirm_reads(ERR_TIMEOUT);
    assert_int_equal(c.code, 14);
    assert_string_equal(c.text, "etcdserver: request timed out");
    call_end(&c);
    /* another one led for a moment, and it is us again */
    stream_begin(&c, "/etcdserverpb.Lease/LeaseKeepAlive");
    keep(&c, 5);
    confirm_reads(ERR_LEADER_CHANGED);
    api_run_scheduler(fake.api);
    assert_int_equal(count_of(&fake.reads), 1);
    confirm_reads(0);
    kept(&c, 0, 5, 60);
    call_end(&c);
    /* one that leaves while we ask */
    stream_begin(&c, "/etcdserverpb.Lease/LeaseKeepAlive");
    keep(&c, 5);
    call_end(&c);
    assert_int_equal(count_of(&fake.reads), 0);
}

/* The lessor is told with the pass, but Raft has stepped down already. */
static void deposed_it_ends_no_lease(void **state)
{
    tick(0);
    grant(5, 2);
    fake.status.role = RAFT_FOLLOWER;
    tick(5000);
    assert_int_equal(count_of(&fake.proposals), 0);
    fake.status.role = RAFT_LEADER;
    tick(20000);
    assert_int_equal(count_of(&fake.proposals), 1);
    commit_all();
    assert_false(lease_exists(fake.lessor, 5));
}

static void keepalive_follower(void **state)
{
    struct grpc_call c;
    lease_demote(fake.lessor);
    fake.status.role = RAFT_FOLLOWER;
    fake.status.leader = 8;
    stream_begin(&c, "/etcdserverpb.Lease/LeaseKeepAlive");
    keep(&c, 5);
    keep(&c, 6);
    assert_int_equal(fake.forwarded_count, 2);
    c.method->on_half_close(&c);
    assert_false(c.finished);
    fake_renewed(0, 0, 44);
    kept(&c, 0, 5, 44);
    fake_renewed(1, ERR_LEASE_NOT_FOUND, 0);
    kept(&c, 1, 6, 0);
    assert_true(c.finished && c.code == GRPC_OK);
    call_end(&c);
    /* the leader does not answer; and a client that leaves meanwhile */
    stream_begin(&c, "/etcdserverpb.Lease/LeaseKeepAlive");
    keep(&c, 5);
    keep(&c, 6);
    fake_renewed(2, ERR_NO_LEADER, 0);
    assert_string_equal(c.text, "etcdserver: no leader");
    assert_int_equal(c.code, 14);
    call_end(&c);
    fake_renewed(3, 0, 44);
    stream_begin(&c, "/etcdserverpb.Lease/LeaseKeepAlive");
    keep(&c, 5);
    keep(&c, 6);
    call_end(&c);
    fake_renewed(4, 0, 44);
    fake_renewed(5, 0, 44);
}

static void expiry_is_paced(void **state)
{
    tick(0);
    for (int64_t i = 1; i <= 40; i++) {
        grant(i, 2);
    }
    tick(2000);
    assert_int_equal(count_of(&fake.proposals), 0);
    tick(1);
    assert_int_equal(count_of(&fake.proposals), API_REVOKES_MAX);
    fail_proposals(ERR_TIMEOUT);
    assert_int_equal(lease_count(fake.lessor), 40);
    tick(100);
    commit_all(); /* each one done starts the next */
    assert_int_equal(lease_count(fake.lessor), API_REVOKES_MAX);
    tick(7000); /* the failed ones again */
    commit_all();
    assert_int_equal(lease_count(fake.lessor), 0);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, world_new, world_free)
    const struct CMUnitTest tests[] = {
        TEST(slow_watch_stream),
        TEST(long_keys_of_watches_have_a_limit),
        TEST(unread_answers),
        TEST(forwarded_renewals),
        TEST(keepalive_leader),
        TEST(a_renewal_waits_only_for_entries_that_change_its_lease),
        TEST(a_waiting_renewal_does_not_lose_its_lease),
        TEST(a_leader_that_stays_behind_expires_leases),
        TEST(keepalive_wait_is_bounded),
        TEST(keepalive_deposed),
        TEST(deposed_it_ends_no_lease),
        TEST(checkpoints_go_through_the_log),
        TEST(renewed_while_a_checkpoint_is_under_way),
        TEST(keepalive_follower),
        TEST(expiry_is_paced),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
