/* When a leader appends a conf change. */
#include "proto/proto.h"
#include "rig.h"

/* Raft accepts one membership change at a time, and would replace the next one
 * by an empty entry. */
static void a_conf_change_that_came_too_early_waits(void **state)
{
    struct asked a[2];
    lead_alone();
    for (int i = 0; i < 2; i++) {
        a[i] = (struct asked){.base = {.id = 80 + (uint64_t)i,
                                       .data = bytes_new(8),
                                       .type = RAFT_ENTRY_CONF_CHANGE,
                                       .done = asked_done}};
        put_be64(a[i].base.data->data, a[i].base.id);
        replica_propose(rig.r, &a[i].base);
    }
    pass();
    uint32_t before = rig.apply_count;
    sync_log();
    assert_int_equal(rig.apply_count, before + 1);
    assert_int_equal(a[0].calls, 1);
    assert_int_equal(a[1].calls, 0);
    assert_int_equal(replica_pending(rig.r), 1);
    tick(1);
    sync_log();
    assert_int_equal(a[1].calls, 1);
    assert_int_equal(a[1].err, 0);
    assert_ptr_equal(rig.last_applied, &a[1].base);
    assert_int_equal(replica_pending(rig.r), 0);
    finish();
}

static void step_conf_change(uint64_t id)
{
    struct raft_message m = {
        .type = RAFT_MSG_PROP, .from = OTHER, .to = SELF, .entry_count = 1};
    m.entries = mem_zalloc(sizeof *m.entries);
    m.entries[0] = (struct raft_entry){.type = RAFT_ENTRY_CONF_CHANGE,
                                       .data = bytes_new(8)};
    put_be64(m.entries[0].data->data, id);
    replica_step(rig.r, &m);
}

/* A follower would not learn that the leader has replaced its change by an
 * empty entry. */
static void a_forwarded_conf_change_waits_too(void **state)
{
    lead_alone();
    uint32_t before = rig.conf_change_count;
    for (uint64_t id = 90; id < 93; id++) {
        step_conf_change(id);
    }
    for (uint32_t n = 1; n <= 3; n++) {
        pass();
        sync_log();
        assert_int_equal(rig.conf_change_count, before + n);
    }
    step_conf_change(93);
    step_conf_change(94);
    finish(); /* while a change waits */
}

static void respond(uint64_t from, enum raft_message_type type, uint64_t term)
{
    struct raft_message m = {
        .type = type, .from = from, .to = SELF, .term = term};
    m.index = type == RAFT_MSG_APP_RESP ? replica_status(rig.r)->last_index : 0;
    replica_step(rig.r, &m);
    pass();
    sync_log();
}

/* OTHER works; THIRD is silent, or only answers heartbeats. */
static void check_removal_beside_failed_voter(bool has_heartbeats, int ticks)
{
    start(3);
    while (replica_status(rig.r)->role == RAFT_FOLLOWER) {
        tick(1);
    }
    respond(OTHER, RAFT_MSG_PRE_VOTE_RESP, 2);
    respond(OTHER, RAFT_MSG_VOTE_RESP, 2);
    for (int i = 0; i < ticks; i++) {
        respond(OTHER, RAFT_MSG_APP_RESP, 2);
        respond(has_heartbeats ? THIRD : OTHER, RAFT_MSG_HEARTBEAT_RESP, 2);
        tick(1);
    }
    assert_int_equal(replica_status(rig.r)->role, RAFT_LEADER);
    uint64_t last_index = replica_status(rig.r)->last_index;
    struct asked a = {
        .base = {.id = 80,
                 .data = proto_conf_change(80, RAFT_CONF_REMOVE_NODE, OTHER,
                                           slice_str("")),
                 .type = RAFT_ENTRY_CONF_CHANGE,
                 .done = asked_done}};
    replica_propose(rig.r, &a.base);
    tick(1);
    assert_int_equal(replica_status(rig.r)->last_index, last_index);
    respond(THIRD, RAFT_MSG_APP_RESP, 2);
    tick(1);
    assert_int_equal(replica_status(rig.r)->last_index, last_index + 1);
    finish();
}

static void a_removal_waits_until_a_majority_outlasts_it(void **state)
{
    check_removal_beside_failed_voter(false, 40);
    check_removal_beside_failed_voter(true, 40);
    check_removal_beside_failed_voter(true, 1); /* a new leader */
}

enum { LEARNER = 4, UNDECIDED = 1 };
static struct replica_promotion promotion;
static int promotion_err;

static void on_promotion(struct replica_promotion *p, int err)
{
    promotion_err = err;
}

/* All members have the whole log when the promotion begins. */
static void begin_promotion(uint64_t witness)
{
    struct raft_conf_state conf;
    start(3);
    replica_conf_applied(rig.r, RAFT_CONF_ADD_LEARNER, LEARNER, &conf);
    while (replica_status(rig.r)->role == RAFT_FOLLOWER) {
        tick(1);
    }
    respond(OTHER, RAFT_MSG_PRE_VOTE_RESP, 2);
    respond(OTHER, RAFT_MSG_VOTE_RESP, 2);
    for (uint64_t id = OTHER; id <= LEARNER; id++) {
        respond(id, RAFT_MSG_APP_RESP, 2);
    }
    replica_witness_applied(rig.r, witness);
    promotion_err = UNDECIDED;
    promotion =
        (struct replica_promotion){.learner = LEARNER, .done = on_promotion};
    replica_confirm_promotion(rig.r, &promotion);
    pass();
}

static void a_promotion_needs_syncs_of_the_learner_and_a_quorum(void **state)
{
    for (uint64_t witness = 0; witness < 10; witness += 9) {
        begin_promotion(witness);
        respond(LEARNER, RAFT_MSG_APP_RESP, 2);
        assert_int_equal(promotion_err, UNDECIDED);
        respond(OTHER, RAFT_MSG_APP_RESP, 2);
        assert_int_equal(promotion_err, witness ? UNDECIDED : 0);
        finish();
        assert_int_equal(promotion_err, witness ? ERR_CLOSED : 0);
    }
}

/* The learner is cut off, or its disk hangs. */
static void check_promotion_of_failed_learner(bool has_heartbeats, int ticks)
{
    begin_promotion(0);
    for (int i = 0; i < ticks; i++) {
        assert_int_equal(promotion_err, UNDECIDED);
        respond(OTHER, RAFT_MSG_APP_RESP, 2);
        respond(THIRD, RAFT_MSG_APP_RESP, 2);
        respond(has_heartbeats ? LEARNER : OTHER, RAFT_MSG_HEARTBEAT_RESP, 2);
        tick(1);
    }
    assert_int_equal(promotion_err, ERR_AGAIN);
    /* A change that was confirmed before the failure is not appended either. */
    uint64_t last_index = replica_status(rig.r)->last_index;
    struct asked a = {.base = {.id = 80,
                               .data = proto_conf_change(
                                   80, RAFT_CONF_ADD_NODE, LEARNER,
                                   slice_str("{\"id\":4,\"isPromote\":true}")),
                               .type = RAFT_ENTRY_CONF_CHANGE,
                               .done = asked_done}};
    replica_propose(rig.r, &a.base);
    assert_int_equal(replica_status(rig.r)->last_index, last_index);
    finish();
}

static void a_learner_that_does_not_sync_is_not_promoted(void **state)
{
    check_promotion_of_failed_learner(false, 10);
    check_promotion_of_failed_learner(true, TIMEOUT_MS / 2 / TICK_MS);
}

/* OTHER appends the removal of a member and fails, and the witness elects SELF.
 * Returns whether SELF then begins to commit with the witness. */
static bool records_after_inheriting_removal(uint64_t removed)
{
    struct raft_message m = {.type = RAFT_MSG_APP,
                             .from = OTHER,
                             .to = SELF,
                             .term = 1,
                             .entry_count = 1};
    m.entries = mem_zalloc(sizeof *m.entries);
    m.entries[0] =
        (struct raft_entry){.term = 1,
                            .index = 1,
                            .type = RAFT_ENTRY_CONF_CHANGE,
                            .data = proto_conf_change(80, RAFT_CONF_REMOVE_NODE,
                                                      removed, slice_str(""))};
    start(2);
    replica_witness_applied(rig.r, 9);
    replica_step(rig.r, &m);
    bool records = false;
    for (int i = 0; i < 100 && !records; i++) {
        tick(1);
        sync_log();
        const struct raft_witness_request rq = rig.witness;
        rig.witness.witness = 0;
        records = rq.witness && rq.kind == RAFT_WITNESS_RECORD;
        if (rq.witness) {
            replica_witness_answered(rig.r, &rq, RAFT_WITNESS_GRANTED, rq.term);
        }
    }
    assert_true(replica_status(rig.r)->last_index > 1); /* it was elected */
    finish();
    return records;
}

/* The witness would then vote for none of the remaining members. */
static void a_leader_commits_no_own_removal_with_the_witness(void **state)
{
    assert_true(records_after_inheriting_removal(OTHER));
    assert_false(records_after_inheriting_removal(SELF));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_conf_change_that_came_too_early_waits),
        cmocka_unit_test(a_forwarded_conf_change_waits_too),
        cmocka_unit_test(a_removal_waits_until_a_majority_outlasts_it),
        cmocka_unit_test(a_promotion_needs_syncs_of_the_learner_and_a_quorum),
        cmocka_unit_test(a_learner_that_does_not_sync_is_not_promoted),
        cmocka_unit_test(a_leader_commits_no_own_removal_with_the_witness),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
