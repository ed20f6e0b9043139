/* Proposals, reads and snapshots of one replica. */
#include "rig.h"

struct read {
    struct replica_read base;
    int err;
    int calls;
};

static void read_done(struct replica_read *rd, int err)
{
    struct read *r = container_of(rd, struct read, base);
    r->err = err;
    r->calls++;
}

static void ask_read(struct read *r)
{
    *r = (struct read){.base = {.done = read_done}};
    replica_read(rig.r, &r->base);
}

static void a_proposal_is_answered_when_it_is_durable(void **state)
{
    struct asked a;
    lead_alone();
    ask(&a, 77);
    pass();
    assert_int_equal(a.calls, 0); /* written, but not synced */
    sync_log();
    assert_int_equal(a.calls, 1);
    assert_int_equal(a.err, 0);
    assert_ptr_equal(rig.last_applied, &a.base);
    assert_int_equal(replica_pending(rig.r), 0);
    finish();
}

static void committed_entries_wait_for_room(void **state)
{
    struct asked a[3];
    lead_alone();
    rig.apply_count_max = rig.apply_count + 1;
    for (uint64_t i = 0; i < 3; i++) {
        ask(&a[i], 70 + i);
    }
    pass();
    sync_log();
    pass();
    assert_int_equal(a[0].calls, 1);
    assert_int_equal(a[1].calls, 0);
    rig.apply_count_max = 0;
    pass();
    assert_int_equal(a[1].calls + a[2].calls, 2);
    finish();
}

static void a_cancelled_one_is_applied_and_not_called(void **state)
{
    struct asked a;
    lead_alone();
    ask(&a, 78);
    pass();
    uint32_t before = rig.apply_count;
    replica_propose_cancel(rig.r, &a.base);
    sync_log();
    assert_int_equal(a.calls, 0);
    assert_int_equal(rig.apply_count, before + 1);
    assert_null(rig.last_applied);
    finish();
}

/* The client has canceled the proposal, and another proposal takes over its
 * result. */
static void an_heir_hears_of_what_raft_has(void **state)
{
    struct asked a, successor = {.base = {.done = asked_done}};
    lead_alone();
    ask(&a, 79);
    pass();
    assert_true(replica_propose_leave(rig.r, &a.base, &successor.base));
    assert_int_equal(replica_pending(rig.r), 1);
    sync_log();
    assert_int_equal(a.calls, 0);
    assert_int_equal(successor.calls, 1);
    assert_int_equal(successor.err, 0);
    assert_ptr_equal(rig.last_applied, &successor.base);
    assert_int_equal(replica_pending(rig.r), 0);
    finish();
}

static void without_a_leader_nobody_hears_of_it(void **state)
{
    struct asked a, successor = {.base = {.done = asked_done}};
    start(2);
    ask(&a, 80);
    assert_false(replica_propose_leave(rig.r, &a.base, &successor.base));
    assert_int_equal(replica_pending(rig.r), 0);
    finish();
    assert_int_equal(a.calls + successor.calls, 0);
}

static struct raft_message from_leader(enum raft_message_type type)
{
    return (struct raft_message){
        .type = type, .from = OTHER, .to = SELF, .term = 5};
}

static void without_a_leader_it_waits_and_then_says_so(void **state)
{
    struct asked a;
    struct read rd;
    start(2);
    pass();
    ask(&a, 79);
    ask_read(&rd);
    tick(TIMEOUT_MS / TICK_MS - 1);
    assert_int_equal(a.calls, 0);
    assert_int_equal(rd.calls, 0);
    tick(1);
    assert_int_equal(a.calls, 1);
    assert_int_equal(a.err, ERR_NO_LEADER);
    assert_int_equal(rd.calls, 1);
    assert_int_equal(rd.err, ERR_TIMEOUT);
    finish();
}

static void one_that_waited_is_proposed_to_the_new_leader(void **state)
{
    struct asked a;
    start(1);
    pass();
    ask(&a, 80);
    pass();
    assert_int_equal(a.calls, 0);
    raft_campaign(replica_raft(rig.r));
    pass();
    sync_log();
    sync_log();
    sync_log();
    assert_int_equal(a.calls, 1);
    assert_int_equal(a.err, 0);
    finish();
}

static void follow_other(void)
{
    start(2);
    pass();
    struct raft_message m = from_leader(RAFT_MSG_HEARTBEAT);
    replica_step(rig.r, &m);
    pass();
}

static void
the_window_closes_before_the_queue_to_the_leader_is_full(void **state)
{
    static struct asked a[4096];
    size_t count = 0;
    lead_alone();
    for (; replica_window_is_open(rig.r); count++) {
        assert_true(count < 4000);
        ask(&a[count], 100 + count);
    }
    assert_true(count > 1000);
    pass();
    sync_log();
    assert_true(replica_window_is_open(rig.r));
    finish();
}

static void ask_large(struct asked *a, uint64_t id, size_t size)
{
    *a = (struct asked){
        .base = {.id = id, .data = bytes_new(size), .done = asked_done}};
    memset(a->base.data->data, 0, size);
    replica_propose(rig.r, &a->base);
    pass();
}

/* Keeps the window full for 20 s, while `rate` bytes commit per second. Returns
 * the largest number of bytes that were pending. */
static uint64_t largest_backlog(size_t size, uint64_t rate)
{
    static struct asked a[4096];
    uint64_t count = 0, largest = 0;
    lead_alone();
    uint64_t first = rig.written;
    for (uint64_t ms = TICK_MS; ms <= 20000; ms += TICK_MS) {
        for (; replica_window_is_open(rig.r); count++) {
            assert_true(count < 4096);
            ask_large(&a[count], 100 + count, size);
        }
        if (replica_pending(rig.r) * size > largest) {
            largest = replica_pending(rig.r) * size;
        }
        replica_persisted(rig.r, first + ms * rate / 1000 / size);
        health_synced(replica_health(rig.r), rig.now_ms, 1000);
        tick(1);
    }
    assert_true(count >= 20 * rate / size);
    for (uint64_t i = 0; i < count; i++) {
        assert_int_equal(a[i].err, 0);
    }
    finish();
    return largest;
}

static void the_window_holds_about_two_seconds_of_commits(void **state)
{
    assert_in_range(largest_backlog(100000, 500000), 500000, 1200000);
    assert_in_range(largest_backlog(100000, 4000000), 4000000, 8000000);
    assert_in_range(largest_backlog(1500000, 2000000), 1500000, 6000000);
}

static void a_slow_disk_takes_a_burst_in_one_round(void **state)
{
    struct asked a[20];
    lead_alone();
    for (int i = 0; i < 1000 / TICK_MS; i++) {
        health_synced(replica_health(rig.r), rig.now_ms, 1000000);
        tick(1);
    }
    for (uint64_t i = 0; i < 20; i++) {
        assert_true(replica_window_is_open(rig.r));
        ask_large(&a[i], 100 + i, 1 << 20);
    }
    finish();
}

static void a_probe_opens_a_window_that_is_full_of_lost_entries(void **state)
{
    struct asked lost, probe, successor = {.base = {.done = asked_done}};
    follow_other();
    sync_log();
    ask_large(&lost, 81, 32 << 20);
    assert_true(replica_propose_leave(rig.r, &lost.base, &successor.base));
    tick(1);
    assert_false(replica_window_is_open(rig.r));
    tick(9);
    assert_true(replica_window_is_open(rig.r));
    ask(&probe, 82);
    assert_false(replica_window_is_open(rig.r));

    struct raft_message m = from_leader(RAFT_MSG_APP);
    m.commit = m.entry_count = 1;
    m.entries = mem_zalloc(sizeof *m.entries);
    m.entries[0] = (struct raft_entry){
        .term = 5, .index = 1, .data = bytes_ref(probe.base.data)};
    replica_step(rig.r, &m);
    pass();
    sync_log();
    assert_int_equal(probe.calls, 1);
    assert_int_equal(successor.calls, 0);
    assert_true(replica_window_is_open(rig.r));
    finish();
}

static uint64_t last_index_after_a_large_proposal(struct asked *a, uint64_t id)
{
    ask_large(a, id, 3 << 20);
    return replica_status(rig.r)->last_index;
}

static void retries_do_not_fill_the_log_while_nothing_commits(void **state)
{
    struct asked a[3], small;
    lead_alone();
    uint64_t last = last_index_after_a_large_proposal(&a[0], 60);
    tick(TIMEOUT_MS / TICK_MS + 1);
    assert_int_equal(a[0].err, ERR_TIMEOUT);
    assert_int_equal(last_index_after_a_large_proposal(&a[1], 61), last);
    ask(&small, 62);
    pass();
    assert_int_equal(replica_status(rig.r)->last_index, last + 1);

    sync_log();
    tick(1);
    assert_int_equal(last_index_after_a_large_proposal(&a[2], 63), last + 3);
    finish();
}

static void
a_deferred_proposal_waits_for_admission_or_its_deadline(void **state)
{
    struct asked a[2];
    lead_alone();
    for (uint64_t i = 0; i < 2; i++) {
        ask_init(&a[i], 90 + i);
        a[i].base.is_deferred = true;
        replica_propose(rig.r, &a[i].base);
    }
    tick(TIMEOUT_MS / TICK_MS - 1);
    sync_log();
    assert_int_equal(a[0].calls + a[1].calls, 0);
    replica_propose_admit(rig.r, &a[0].base);
    tick(2);
    assert_int_equal(a[1].err, ERR_AGAIN);
    assert_int_equal(a[0].calls, 0);
    sync_log();
    assert_int_equal(a[0].calls, 1);
    assert_int_equal(a[0].err, 0);
    assert_true(replica_window_is_open(rig.r));
    finish();
}

/* These proposals fail without a leader, are not forwarded, and are not
 * retried. */
static void what_only_a_leader_may_say_waits_for_no_other(void **state)
{
    struct asked a, b;
    start(1);
    pass();
    ask_init(&a, 83);
    assert_int_equal(replica_propose_leading(rig.r, &a.base), ERR_NOT_LEADER);
    raft_campaign(replica_raft(rig.r));
    pass();
    sync_log();
    sync_log();
    assert_int_equal(replica_status(rig.r)->role, RAFT_LEADER);
    ask_init(&b, 84);
    assert_int_equal(replica_propose_leading(rig.r, &b.base), 0);
    pass();
    sync_log();
    assert_int_equal(b.calls, 1);
    assert_int_equal(b.err, 0);
    finish();
    follow_other();
    assert_int_equal(replica_status(rig.r)->leader, OTHER);
    ask_init(&b, 85);
    assert_int_equal(replica_propose_leading(rig.r, &b.base), ERR_NOT_LEADER);
    pass();
    tick(TIMEOUT_MS / TICK_MS);
    assert_int_equal(a.calls + b.calls, 0);
    for (uint32_t i = 0; i < rig.sent_count; i++) {
        assert_int_not_equal(rig.sent[i], RAFT_MSG_PROP);
    }
    finish();
}

static void answer_read_index(uint64_t index)
{
    pass();
    struct raft_message answer = from_leader(RAFT_MSG_READ_INDEX_RESP);
    answer.index = index;
    answer.entry_count = 1;
    answer.entries = mem_zalloc(sizeof *answer.entries);
    answer.entries[0].data = bytes_ref(rig.read_index);
    replica_step(rig.r, &answer);
    pass();
}

static void a_read_waits_until_it_is_applied(void **state)
{
    struct read rd;
    lead_alone();
    ask_read(&rd);
    pass();
    assert_int_equal(rd.calls, 1);
    assert_int_equal(rd.err, 0);
    finish();
}

static void a_read_waits_for_the_first_leader(void **state)
{
    struct read rd;
    start(1);
    ask_read(&rd);
    for (int i = 0; i < 30 && rd.calls == 0; i++) {
        tick(1);
        sync_log();
    }
    assert_int_equal(rd.calls, 1);
    assert_int_equal(rd.err, 0);
    finish();
}

static void asks_again(struct replica_read *rd, int err)
{
    struct read *r = container_of(rd, struct read, base);
    r->err = err;
    r->calls++;
    if (err == ERR_LEADER_CHANGED) {
        replica_read(rig.r, rd);
    }
}

/* Two reads, one of which was already sent to the leader. */
static void a_read_that_fails_may_ask_again(void **state)
{
    struct read a = {.base = {.done = asks_again}}, b = a;
    start(2);
    pass();
    struct raft_message m = from_leader(RAFT_MSG_HEARTBEAT);
    replica_step(rig.r, &m);
    replica_read(rig.r, &a.base);
    pass();
    m = from_leader(RAFT_MSG_HEARTBEAT);
    m.from = THIRD;
    m.term++;
    replica_step(rig.r, &m);
    replica_read(rig.r, &b.base);
    pass();
    assert_int_equal(a.calls + b.calls, 2);
    tick(TIMEOUT_MS / TICK_MS);
    assert_int_equal(a.calls + b.calls, 4);
    assert_int_equal(a.err, ERR_TIMEOUT);
    finish();
}

static void stopping_answers_everyone(void **state)
{
    struct asked a, late;
    struct read rd;
    start(2);
    pass();
    ask(&a, 81);
    ask_read(&rd);
    replica_stop(rig.r);
    ask(&late, 82);
    assert_int_equal(a.err, ERR_CLOSED);
    assert_int_equal(rd.err, ERR_CLOSED);
    assert_int_equal(late.err, ERR_CLOSED);
    assert_int_equal(a.calls + rd.calls + late.calls, 3);
    finish();
}

static bool acknowledged(uint64_t index)
{
    for (uint32_t i = 0; i < rig.sent_count; i++) {
        if (rig.sent[i] == RAFT_MSG_APP_RESP && rig.sent_index[i] == index) {
            return true;
        }
    }
    return false;
}

static void an_append_is_acknowledged_only_when_synced(void **state)
{
    start(2);
    pass();
    struct raft_message m = from_leader(RAFT_MSG_APP);
    m.entry_count = 1;
    m.entries = mem_zalloc(sizeof *m.entries);
    m.entries[0] = (struct raft_entry){.term = 5, .index = 1};
    replica_step(rig.r, &m);
    pass();
    assert_false(acknowledged(1));
    sync_log();
    assert_true(acknowledged(1));
    finish();
}

static void step_snapshot(uint64_t index)
{
    struct raft_message m = from_leader(RAFT_MSG_SNAP);
    m.snapshot = mem_zalloc(sizeof *m.snapshot);
    *m.snapshot = (struct raft_snapshot_meta){
        .index = index,
        .term = 5,
        .conf = {.voter_count = 2, .voters = {SELF, OTHER}}};
    replica_step(rig.r, &m);
    pass();
}

static void an_snapshot_is_acknowledged_only_when_installed(void **state)
{
    start(2);
    pass();
    step_snapshot(50);
    sync_log();
    tick(2);
    assert_int_equal(rig.installing.index, 50);
    assert_false(acknowledged(50));
    rig.applied_index = 50;
    replica_installed(rig.r, &rig.installing);
    pass();
    sync_log();
    assert_true(acknowledged(50));
    finish();
}

/* The entry is part of a snapshot, so this member does not apply it. */
static void a_proposal_in_a_snapshot_is_answered(void **state)
{
    struct asked before, after;
    start(2);
    pass();
    struct raft_message m = from_leader(RAFT_MSG_HEARTBEAT);
    replica_step(rig.r, &m);
    pass();
    ask(&before, 86);
    tick(1);
    step_snapshot(50);
    tick(1);
    rig.applied_index = 50;
    replica_installed(rig.r, &rig.installing);
    ask(&after, 87);
    pass();
    assert_int_equal(before.calls, 0);
    answer_read_index(50);
    assert_int_equal(before.calls, 1);
    assert_int_equal(before.err, ERR_TIMEOUT);
    assert_int_equal(after.calls, 0);
    finish();
}

static bool passes_below_100(struct replica_read *rd, uint64_t index)
{
    return index < 100;
}

static void an_early_read_needs_its_index_but_not_the_entries(void **state)
{
    struct read plain, early = {.base = {.done = read_done}}, late = early;
    start(2);
    pass();
    struct raft_message m = from_leader(RAFT_MSG_HEARTBEAT);
    replica_step(rig.r, &m);
    pass();
    ask_read(&plain);
    replica_read_early(rig.r, &early.base, passes_below_100);
    pass();
    assert_int_equal(early.calls, 0);
    answer_read_index(50);
    assert_int_equal(early.calls, 1);
    assert_int_equal(early.err, 0);
    replica_read_early(rig.r, &late.base, passes_below_100);
    answer_read_index(100);
    assert_int_equal(plain.calls + late.calls, 0);
    m = from_leader(RAFT_MSG_HEARTBEAT);
    m.from = THIRD;
    m.term++;
    replica_step(rig.r, &m);
    pass();
    assert_int_equal(late.err, ERR_LEADER_CHANGED);
    assert_int_equal(plain.calls, 0);
    finish();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_proposal_is_answered_when_it_is_durable),
        cmocka_unit_test(a_read_waits_for_the_first_leader),
        cmocka_unit_test(committed_entries_wait_for_room),
        cmocka_unit_test(a_cancelled_one_is_applied_and_not_called),
        cmocka_unit_test(an_heir_hears_of_what_raft_has),
        cmocka_unit_test(without_a_leader_nobody_hears_of_it),
        cmocka_unit_test(without_a_leader_it_waits_and_then_says_so),
        cmocka_unit_test(one_that_waited_is_proposed_to_the_new_leader),
        cmocka_unit_test(
            the_window_closes_before_the_queue_to_the_leader_is_full),
        cmocka_unit_test(the_window_holds_about_two_seconds_of_commits),
        cmocka_unit_test(a_slow_disk_takes_a_burst_in_one_round),
        cmocka_unit_test(a_probe_opens_a_window_that_is_full_of_lost_entries),
        cmocka_unit_test(retries_do_not_fill_the_log_while_nothing_commits),
        cmocka_unit_test(
            a_deferred_proposal_waits_for_admission_or_its_deadline),
        cmocka_unit_test(what_only_a_leader_may_say_waits_for_no_other),
        cmocka_unit_test(a_read_waits_until_it_is_applied),
        cmocka_unit_test(an_early_read_needs_its_index_but_not_the_entries),
        cmocka_unit_test(a_read_that_fails_may_ask_again),
        cmocka_unit_test(stopping_answers_everyone),
        cmocka_unit_test(an_append_is_acknowledged_only_when_synced),
        cmocka_unit_test(an_snapshot_is_acknowledged_only_when_installed),
        cmocka_unit_test(a_proposal_in_a_snapshot_is_answered),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
