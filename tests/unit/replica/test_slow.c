/* Slow disks, stalls and distant sites: what the replicas and their health/
 * modules do together. All times are simulated. */
#include "site.h"

enum { SEEDS = 20, SECOND = 1000, MINUTE = 60 * SECOND };

static const uint64_t forever = UINT64_MAX;

static struct host *follower_of(const struct host *leader)
{
    return host_of(leader->id % HOSTS + 1);
}

static const struct health_status *status_of(const struct host *h)
{
    return health_status(replica_health(h->replica));
}

static void assert_election_ms(uint32_t ms)
{
    for (int i = 0; i < HOSTS; i++) {
        assert_int_equal(status_of(&site.hosts[i])->election_ms, ms);
    }
}

static void assert_no_election_for(uint64_t ms)
{
    struct host *leader = site_leader();
    uint64_t term = replica_term(leader->replica);
    site_run(ms);
    assert_ptr_equal(site_leader(), leader);
    for (int i = 0; i < HOSTS; i++) {
        assert_int_equal(replica_term(site.hosts[i].replica), term);
    }
}

static const char *name_of(void *ctx, uint64_t id)
{
    static const char *const names[] = {"", "host1", "host2", "host3"};
    return names[id];
}

/* All members have the same text about `slow`. */
static void assert_described(const struct host *slow, const char *want)
{
    for (int i = 0; i < HOSTS; i++) {
        struct buf text = BUF_INIT(1024);
        health_describe(replica_health(site.hosts[i].replica), slow->id,
                        name_of, NULL, &text);
        assert_string_equal(buf_text(&text), want);
        buf_release(&text);
    }
}

/* Starts a cluster that the member with this id leads, by a draw of seeds. */
static struct host *start_led_by(uint64_t id, void (*prepare)(void))
{
    for (uint64_t seed = 1;; seed++) {
        site_init(seed);
        if (prepare) {
            prepare();
        }
        if (site_start()->id == id) {
            return host_of(id);
        }
        site_end();
    }
}

static void forget_puts(void)
{
    site.puts_done = site.puts_failed = site.put_ms_worst = 0;
}

/* ---- timeouts ---- */

static void a_rack_replaces_a_dead_leader_within_500_ms(void **state)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        site_init(seed);
        struct host *leader = site_start();
        site_run(25 * SECOND);
        assert_election_ms(1000);
        assert_no_election_for(20 * SECOND + seed * 7);
        assert_election_ms(250);
        leader->frozen_until_ms = forever;
        assert_in_range(site_run_until_replaced(leader, MINUTE), 200, 499);
        assert_in_range(
            health_overlap_ms(replica_health(site_leader()->replica)), 1450,
            2000);
        site_run(SECOND);
        assert_int_equal(status_of(site_leader())->election_ms, 1000);
        site_end();
    }
}

static void closed_connections_start_an_election_and_extend_leases(void **state)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        site_init(seed);
        struct host *leader = site_start();
        site_run(2 * SECOND + seed * 7);
        leader->frozen_until_ms = forever;
        site_run(1);
        for (int i = 0; i < HOSTS; i++) {
            health_leader_disconnected(replica_health(site.hosts[i].replica));
        }
        uint64_t ms = site_run_until_replaced(leader, MINUTE);
        assert_in_range(ms, 0, 499);
        /* The old leader may run, and renew leases, for two timeouts after its
         * last heartbeat, which was at most a tick ago. */
        assert_true(
            ms + health_overlap_ms(replica_health(site_leader()->replica)) >=
            1900);
        site_end();
    }
}

static void one_closed_connection_starts_no_election(void **state)
{
    site_init(1);
    struct host *leader = site_start();
    site_run(2 * SECOND);
    for (int i = 0; i < 100; i++) {
        health_leader_disconnected(
            replica_health(follower_of(leader)->replica));
        assert_no_election_for(137);
    }
    site_end();
}

static void distant_sites_get_longer_timeouts(void **state)
{
    site_init(1);
    site.delay_ms = 74;
    site_start();
    assert_no_election_for(2 * MINUTE);
    assert_election_ms(1500);
    assert_int_equal(status_of(site.hosts)->heartbeat_ms, 150);
    site_end();
}

static void a_lossy_link_causes_no_election_in_an_hour(void **state)
{
    site_init(1);
    site.delay_ms = 40;
    site.loss_percent = 5;
    site.put_period_ms = 500;
    struct host *leader = site_start();
    assert_no_election_for(60 * MINUTE);
    uint64_t timeout_ms = status_of(leader)->election_ms;
    leader->frozen_until_ms = forever;
    assert_in_range(site_run_until_replaced(leader, MINUTE), 0, 2 * timeout_ms);
    site_end();
}

static void a_stalled_follower_rejoins_and_is_named(void **state)
{
    struct host *leader = start_led_by(1, NULL), *stalled = host_of(2);
    site_run(MINUTE);
    assert_election_ms(250);
    stalled->frozen_until_ms = stalled->tick_due_ms + SECOND;
    assert_no_election_for(5 * SECOND);
    assert_described(
        stalled, "host2: the event loop stalled for 1.0 s in the last minute");
    assert_described(leader, "");
    assert_described(host_of(3), "");
    /* The same stall of the leader would not cause an election now. */
    assert_election_ms(1000);
    assert_no_election_for(9 * MINUTE);
    assert_described(stalled, "");
    assert_election_ms(1000);
    assert_no_election_for(13 * MINUTE);
    assert_election_ms(250);
    site_end();
}

static void a_late_response_is_attributed_to_the_network(void **state)
{
    struct host *leader = start_led_by(1, NULL);
    site_run(10 * SECOND);
    site_run(leader->tick_due_ms - site.now_ms - 1);
    site.delay_ms = 700;
    site_run(1);
    site.delay_ms = 0;
    site_run(5 * SECOND);
    assert_described(host_of(2), "host2: a round trip from the leader took 701 "
                                 "ms in the last minute, usually 1 ms");
    site_end();
}

/* Both remaining disks are needed for the election, and the default timeout is
 * shorter than a sync of one of them. */
static void an_election_waits_for_a_slow_disk(void **state)
{
    site_init(1);
    struct host *leader = site_start();
    follower_of(leader)->sync_ms = 2200;
    site_run(MINUTE);
    assert_election_ms(5000);
    leader->frozen_until_ms = forever;
    assert_in_range(site_run_until_replaced(leader, MINUTE), 0, 10 * SECOND);
    site_end();
}

static void make_host_3_an_etcd(void)
{
    host_of(3)->is_etcd = true;
}

static void fix_timing_of_host_3(void)
{
    host_of(3)->health.adapts_timing = false;
}

static void members_that_cannot_follow_keep_the_defaults(void **state)
{
    const struct {
        void (*prepare)(void);
        enum health_obstacle obstacle;
    } cases[] = {{make_host_3_an_etcd, HEALTH_OBSTACLE_NO_REPORTS},
                 {fix_timing_of_host_3, HEALTH_OBSTACLE_FIXED_TIMING}};
    for (int i = 0; i < 2; i++) {
        for (uint64_t leader = 1; leader <= 3; leader += 2) {
            start_led_by(leader, cases[i].prepare);
            assert_no_election_for(MINUTE);
            assert_election_ms(1000);
            const struct health_status *now = status_of(host_of(1));
            assert_int_equal(now->obstacles, 1u << cases[i].obstacle);
            assert_int_equal(now->obstacle_members[cases[i].obstacle], 3);
            site_end();
        }
    }
}

/* ---- disks ---- */

static void a_slow_follower_delays_no_put_not_even_its_own(void **state)
{
    start_led_by(1, NULL);
    site_run(SECOND);
    site.put_period_ms = 5;
    host_of(2)->sync_ms = 500;
    forget_puts();
    assert_no_election_for(MINUTE);
    assert_in_range(site.puts_done, 11990, 12010);
    assert_in_range(site.put_ms_worst, 1, 10);
    assert_described(host_of(2), "host2: fsync takes 500 ms, host1: 2 ms");
    host_of(2)->sync_ms = 2;
    site_run(15 * SECOND);
    assert_described(host_of(2), "");
    site_end();
}

static void a_slow_leader_hands_over_and_delays_no_put(void **state)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        site_init(seed);
        site.put_period_ms = 1;
        struct host *leader = site_start();
        site_run(3 * SECOND + seed);
        forget_puts();
        leader->sync_ms = 500;
        assert_in_range(site_run_until_replaced(leader, MINUTE), 2000, 3000);
        assert_no_election_for(3 * SECOND);
        site.put_period_ms = 0;
        site_run(8 * SECOND);
        assert_int_equal(site.puts_failed, 0);
        assert_in_range(site.put_ms_worst, 1, 25);
        site_end();
    }
}

static void the_move_is_described_on_all_members(void **state)
{
    struct host *leader = start_led_by(2, NULL);
    site_run(SECOND);
    leader->sync_ms = 430;
    site_run(5 * SECOND);
    assert_described(
        leader,
        "host2: fsync takes 430 ms, host1: 2 ms; leadership moved to host1");
    site_end();
}

static void short_or_shared_slowness_moves_nothing(void **state)
{
    site_init(1);
    struct host *leader = site_start();
    for (int i = 0; i < 20; i++) {
        leader->sync_ms = 500;
        assert_no_election_for(600);
        leader->sync_ms = 2;
        assert_no_election_for(2 * SECOND);
    }
    for (int i = 0; i < HOSTS; i++) {
        site.hosts[i].sync_ms = 60;
    }
    leader->sync_ms = 200;
    assert_no_election_for(MINUTE);
    site_end();
}

static void the_rest_period_grows(void **state)
{
    site_init(1);
    struct host *leader = site_start();
    uint64_t led_ms[5];
    for (int i = 0; i < 5; i++) {
        leader->sync_ms = 500;
        led_ms[i] = site_run_until_replaced(leader, 10 * MINUTE);
        leader->sync_ms = 2;
        leader = site_leader();
    }
    for (int i = 1; i < 5; i++) {
        uint64_t rest_ms = (uint64_t)5 * SECOND << i;
        assert_in_range(led_ms[i], rest_ms, rest_ms + SECOND);
    }
    site_end();
}

static void unsynced_entries_are_applied_up_to_a_limit(void **state)
{
    struct host *slow = follower_of(start_led_by(1, NULL));
    site_run(SECOND);
    site.put_period_ms = 1;
    slow->sync_ms = forever / 2;
    uint64_t synced = replica_status(slow->replica)->applied;
    site_run(30 * SECOND);
    uint64_t limit = (128 << 10) / (8 + sizeof(struct raft_entry));
    assert_in_range(replica_status(slow->replica)->applied - synced, limit - 10,
                    limit + 10);
    assert_true(raft_log_lags(replica_raft(slow->replica)));
    slow->sync_ms = 2;
    site_run(SECOND);
    assert_false(raft_log_lags(replica_raft(slow->replica)));
    assert_true(replica_status(slow->replica)->applied > synced + 20000);
    site_end();
}

/* ---- priorities and operators ---- */

static void prefer_host_3(void)
{
    host_of(3)->health.priority = 10;
}

static void the_highest_priority_leads_even_with_a_slow_disk(void **state)
{
    struct host *first = start_led_by(1, prefer_host_3);
    assert_in_range(site_run_until_replaced(first, MINUTE), 2000, 3000);
    assert_int_equal(site_leader()->id, 3);
    host_of(3)->sync_ms = 500;
    assert_no_election_for(2 * MINUTE);
    site_end();
}

/* The preferred member is reachable for 20 s of each half minute. */
static void a_flapping_favourite_leads_ever_less_often(void **state)
{
    struct host *first = start_led_by(1, prefer_host_3);
    uint64_t term = 0;
    site.put_period_ms = 1000;
    for (int i = 0; i < 40; i++) {
        term = i == 20 ? replica_term(first->replica) : term;
        site_run(20 * SECOND);
        host_of(3)->frozen_until_ms = site.now_ms + 10 * SECOND;
        site_run(10 * SECOND);
    }
    assert_in_range(replica_term(first->replica) - term, 0, 2);
    site_end();
}

static void a_member_that_stops_gets_no_leadership(void **state)
{
    start_led_by(1, prefer_host_3);
    health_resign(replica_health(host_of(3)->replica));
    assert_no_election_for(MINUTE);
    site_end();
}

static void exclude_all(void)
{
    for (int i = 0; i < HOSTS; i++) {
        site.hosts[i].health.priority = 0;
    }
}

static void priorities_that_exclude_all_count_as_equal(void **state)
{
    struct host *leader = start_led_by(1, exclude_all);
    assert_no_election_for(MINUTE);
    assert_int_equal(status_of(leader)->obstacles,
                     1u << HEALTH_OBSTACLE_NO_PRIORITY);
    leader->sync_ms = 500;
    assert_in_range(site_run_until_replaced(leader, MINUTE), 0, 3000);
    site_end();
}

static void move_leader_holds_for_an_hour(void **state)
{
    struct host *leader = start_led_by(3, prefer_host_3);
    site.put_period_ms = 1000;
    site_run(SECOND);
    replica_move_leader(leader->replica, 1);
    site_run(SECOND);
    assert_int_equal(site_leader()->id, 1);
    host_of(1)->sync_ms = 500;
    assert_no_election_for(59 * MINUTE);
    site_run(2 * MINUTE);
    assert_int_equal(site_leader()->id, 3);
    site_end();
}

static void a_disk_that_hangs_overrides_priority_and_operator(void **state)
{
    struct host *leader = start_led_by(3, prefer_host_3);
    site_run(SECOND);
    replica_move_leader(leader->replica, leader->id);
    leader->sync_ms = forever / 2;
    assert_in_range(site_run_until_replaced(leader, MINUTE), 5000, 6000);
    assert_no_election_for(MINUTE);
    site_end();
}

static void set_flush_lag(const struct host *h, uint64_t lag)
{
    health_set_flush_lag(replica_health(h->replica), lag);
}

static void a_store_that_hangs_overrides_priority_and_operator(void **state)
{
    struct host *leader = start_led_by(3, prefer_host_3);
    const struct health *follower = replica_health(host_of(1)->replica);
    site_run(SECOND);
    replica_move_leader(leader->replica, leader->id);
    /* Flushes that end are no reason to move. */
    for (uint64_t lag = 1; lag <= 5; lag++) {
        set_flush_lag(leader, lag);
        assert_no_election_for(4 * SECOND);
        assert_int_equal(health_member(follower, leader->id)->flush_lag, lag);
    }
    set_flush_lag(leader, 6);
    assert_in_range(site_run_until_replaced(leader, MINUTE), 4900, 6000);
    assert_no_election_for(MINUTE);
    /* A member that catches up has no lag for a moment after each flush. */
    for (uint64_t lag = 10; lag < 40; lag++) {
        set_flush_lag(leader, lag % 2 ? lag : 0);
        assert_no_election_for(SECOND / 2);
    }
    set_flush_lag(leader, 0);
    site_run(10 * SECOND);
    assert_ptr_equal(site_leader(), leader);

    for (int i = 0; i < HOSTS; i++) {
        set_flush_lag(&site.hosts[i], 7);
    }
    assert_no_election_for(MINUTE);
    site_end();
}

static uint64_t peer_flush_lag_of(uint64_t id)
{
    site_run(2 * SECOND);
    return health_peer_flush_lag(replica_health(host_of(id)->replica));
}

static void writers_wait_for_the_leader_and_for_a_majority(void **state)
{
    start_led_by(1, NULL);
    set_flush_lag(host_of(2), 10);
    assert_int_equal(peer_flush_lag_of(1), 0);
    assert_int_equal(peer_flush_lag_of(3), 0);

    set_flush_lag(host_of(3), 10);
    uint64_t both = peer_flush_lag_of(1);
    assert_int_not_equal(both, 0);
    set_flush_lag(host_of(3), 11);
    assert_true(peer_flush_lag_of(1) > both);

    set_flush_lag(host_of(3), 0);
    set_flush_lag(host_of(2), 0);
    set_flush_lag(host_of(1), 5);
    assert_int_equal(peer_flush_lag_of(2), 5);
    assert_int_equal(peer_flush_lag_of(1), 0);
    site_end();
}

/* Neither an etcd member nor one that has never been up sends reports. */
static void only_a_member_that_responds_counts_for_the_majority(void **state)
{
    start_led_by(1, make_host_3_an_etcd);
    set_flush_lag(host_of(2), 10);
    assert_int_equal(peer_flush_lag_of(1), 0);
    assert_int_equal(peer_flush_lag_of(2), 0);
    host_of(3)->frozen_until_ms = forever;
    assert_int_not_equal(peer_flush_lag_of(1), 0);
    assert_int_not_equal(peer_flush_lag_of(2), 0);
    set_flush_lag(host_of(2), 0);
    assert_int_equal(peer_flush_lag_of(2), 0);
    site_end();
}

static void limit_log_of_host_2(void)
{
    host_of(2)->log_bytes_accepted_max = 100;
}

static void a_full_follower_accepts_entries_once_it_is_needed(void **state)
{
    enum { FOLLOWER_STOPS, FOLLOWER_DISK_HANGS, LEADER_DISK_HANGS };
    for (int fault = 0; fault <= LEADER_DISK_HANGS; fault++) {
        const struct host *leader = start_led_by(1, limit_log_of_host_2);
        struct host *slow = host_of(2);
        slow->waits_for_flush = true;
        set_flush_lag(slow, 10);
        site_run(3 * SECOND);
        uint64_t commit = replica_status(leader->replica)->commit;
        assert_true(replica_status(slow->replica)->durable_index < commit - 10);
        /* A member whose disk hangs still responds to heartbeats. */
        if (fault == FOLLOWER_STOPS) {
            host_of(3)->frozen_until_ms = forever;
        } else {
            host_of(fault == LEADER_DISK_HANGS ? 1 : 3)->sync_ms = MINUTE;
        }
        site_run(2 * SECOND);
        assert_true(replica_status(leader->replica)->commit > commit + 10);
        site_end();
    }
}

static void add_witness(void)
{
    site.witness = 99;
}

/* The follower's log then fills, and the witness takes its place. */
static void with_a_witness_writers_stop_waiting_for_a_hung_store(void **state)
{
    for (int has_witness = 0; has_witness <= 1; has_witness++) {
        start_led_by(1, has_witness ? add_witness : NULL);
        set_flush_lag(host_of(2), 10);
        set_flush_lag(host_of(3), 10);
        assert_int_not_equal(peer_flush_lag_of(1), 0);
        site_run(5 * SECOND);
        assert_int_equal(peer_flush_lag_of(1) == 0, has_witness);
        assert_int_equal(peer_flush_lag_of(2) == 0, has_witness);
        set_flush_lag(host_of(2), 11);
        assert_int_not_equal(peer_flush_lag_of(1), 0);
        site_end();
    }
}

static void a_slow_leader_does_not_hand_over_to_an_etcd(void **state)
{
    struct host *leader = start_led_by(1, make_host_3_an_etcd);
    site_run(SECOND);
    leader->sync_ms = host_of(2)->sync_ms = 500;
    assert_no_election_for(MINUTE);
    site_end();
}

static void make_followers_etcds(void)
{
    host_of(2)->is_etcd = host_of(3)->is_etcd = true;
}

static void a_leader_that_stops_applying_hands_over_to_an_etcd(void **state)
{
    struct host *leader = start_led_by(1, make_followers_etcds);
    site_run(MINUTE);
    set_flush_lag(leader, 1);
    assert_in_range(site_run_until_replaced(leader, MINUTE), 4900, 6000);
    site_end();
}

static int read_result;

static void on_read(struct replica_read *rd, int err)
{
    read_result = err;
}

static void a_read_accepts_a_response_that_arrives_after_its_retry(void **state)
{
    site_init(1);
    site.delay_ms = 300;
    struct host *follower = host_of(site_start()->id % HOSTS + 1);
    struct replica_read rd = {.done = on_read};
    site_run(MINUTE);
    assert_ptr_not_equal(follower, site_leader());
    read_result = 1;
    replica_read(follower->replica, &rd);
    site_run(5 * site.delay_ms);
    assert_int_equal(read_result, 0);
    site_end();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_rack_replaces_a_dead_leader_within_500_ms),
        cmocka_unit_test(
            closed_connections_start_an_election_and_extend_leases),
        cmocka_unit_test(one_closed_connection_starts_no_election),
        cmocka_unit_test(distant_sites_get_longer_timeouts),
        cmocka_unit_test(a_lossy_link_causes_no_election_in_an_hour),
        cmocka_unit_test(a_stalled_follower_rejoins_and_is_named),
        cmocka_unit_test(a_late_response_is_attributed_to_the_network),
        cmocka_unit_test(an_election_waits_for_a_slow_disk),
        cmocka_unit_test(members_that_cannot_follow_keep_the_defaults),
        cmocka_unit_test(a_slow_follower_delays_no_put_not_even_its_own),
        cmocka_unit_test(a_slow_leader_hands_over_and_delays_no_put),
        cmocka_unit_test(the_move_is_described_on_all_members),
        cmocka_unit_test(short_or_shared_slowness_moves_nothing),
        cmocka_unit_test(the_rest_period_grows),
        cmocka_unit_test(unsynced_entries_are_applied_up_to_a_limit),
        cmocka_unit_test(the_highest_priority_leads_even_with_a_slow_disk),
        cmocka_unit_test(a_flapping_favourite_leads_ever_less_often),
        cmocka_unit_test(a_member_that_stops_gets_no_leadership),
        cmocka_unit_test(priorities_that_exclude_all_count_as_equal),
        cmocka_unit_test(move_leader_holds_for_an_hour),
        cmocka_unit_test(a_disk_that_hangs_overrides_priority_and_operator),
        cmocka_unit_test(writers_wait_for_the_leader_and_for_a_majority),
        cmocka_unit_test(only_a_member_that_responds_counts_for_the_majority),
        cmocka_unit_test(with_a_witness_writers_stop_waiting_for_a_hung_store),
        cmocka_unit_test(a_full_follower_accepts_entries_once_it_is_needed),
        cmocka_unit_test(a_store_that_hangs_overrides_priority_and_operator),
        cmocka_unit_test(a_slow_leader_does_not_hand_over_to_an_etcd),
        cmocka_unit_test(a_leader_that_stops_applying_hands_over_to_an_etcd),
        cmocka_unit_test(
            a_read_accepts_a_response_that_arrives_after_its_retry),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
