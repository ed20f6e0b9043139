/* Rows of member/README.md that the model in tests/member does not reach. */
#include <stdio.h>
#include <string.h>

#include "../test.h"
#include "member/member.h"

enum { SELF = 1, CLUSTER = 9, HISTORY = 70, RECOVERED = 71, LATE_MS = 60000 };

static struct lifecycle state;
static struct formation_report own;
static struct member_host hosts[3];
static struct member_view view;
static struct member_decision decision;

/* The members are pod-0, which is SELF, to pod-(count - 1). */
static void make_report(struct formation_report *r, uint64_t id, uint32_t count)
{
    formation_report_release(r);
    *r = (struct formation_report){.state = FORMATION_MEMBER,
                                   .member_id = id,
                                   .members.cluster_id = CLUSTER,
                                   .lineage.history.id = HISTORY,
                                   .was_written = true,
                                   .has_log_end = true};
    for (uint32_t i = 0; i < count; i++) {
        char name[16];
        snprintf(name, sizeof name, "pod-%u", i);
        members_put(&r->members, &(struct member){.id = i + 1, .name = name});
    }
}

/* The other hosts are down. */
static void begin(uint32_t count)
{
    state = (struct lifecycle){.history.id = HISTORY};
    make_report(&own, SELF, count);
    view = (struct member_view){.state = &state,
                                .own = &own,
                                .hosts = hosts,
                                .host_count = count - 1,
                                .has_joined = true,
                                .is_listed = true,
                                .may_propose = true};
    for (uint32_t i = 0; i + 1 < count; i++) {
        formation_report_release(&hosts[i].report);
        hosts[i] = (struct member_host){.name = "host",
                                        .listed_id = i + 2,
                                        .contact = MEMBER_SILENT,
                                        .failure_count = 2};
    }
}

static struct member_host *run(uint64_t id)
{
    struct member_host *h = &hosts[id - 2];
    make_report(&h->report, id, own.members.count);
    h->contact = MEMBER_REPORTED;
    h->has_log_end = true;
    return h;
}

static enum member_action decide(void)
{
    buf_release(&decision.text);
    member_decide(&view, &decision);
    return decision.action;
}

static void recover_on(struct member_host *h, uint64_t history_id, uint64_t id)
{
    make_report(&h->report, id, 0);
    members_put(&h->report.members, &(struct member){.id = id, .name = ""});
    h->report.lineage.history.id = history_id;
    lineage_begin(&h->report.lineage,
                  &(struct epoch){.id = 5, .recovered_from = HISTORY});
    h->contact = MEMBER_REPORTED;
}

/* Once the retired host's cluster has replaced that host, its members no longer
 * show that it is retired. */
static void rejected_recovery_stays_rejected_after_a_restart(void **unused)
{
    struct buf file = BUF_INIT(SIZE_MAX);
    begin(3);
    members_remove(&own.members, 3);
    recover_on(&hosts[0], RECOVERED, 3);
    assert_int_equal(decide(), MEMBER_REJECT_RECOVERY);
    state.rejected_history_id = decision.id;
    lifecycle_encode(&state, &file);
    assert_int_equal(lifecycle_decode(buf_slice(&file), &state), 0);
    buf_release(&file);

    recover_on(&hosts[0], RECOVERED, 4);
    assert_int_equal(decide(), MEMBER_WAIT);
    recover_on(&hosts[0], RECOVERED + 1, 4);
    assert_int_equal(decide(), MEMBER_STOP_LEFT_BEHIND);
}

static void peers_are_asked_before_the_data_is_given_up(void **unused)
{
    begin(3);
    recover_on(&hosts[0], RECOVERED, 2);
    hosts[1].contact = MEMBER_UNKNOWN;
    assert_int_equal(decide(), MEMBER_WAIT);
    assert_true(decision.needs_reports);
    members_remove(&run(3)->report.members, 2);
    assert_int_equal(decide(), MEMBER_REJECT_RECOVERY);
}

static void one_failed_request_does_not_make_a_host_lost(void **unused)
{
    begin(3);
    view.request.kind = MEMBER_RECOVER;
    hosts[0].failure_count = 1;
    assert_int_equal(decide(), MEMBER_WAIT);
    hosts[0].failure_count = 2;
    assert_int_equal(decide(), MEMBER_GRANT);
}

static void member_that_is_still_joining_is_not_recovered(void **unused)
{
    begin(3);
    view.request.kind = MEMBER_RECOVER;
    view.request_ms = LATE_MS;
    view.is_listed = false;
    assert_int_equal(decide(), MEMBER_REFUSE);
    members_find(&own.members, 2)->is_learner = true;
    run(2)->report.last_index = 1;
    assert_int_equal(decide(), MEMBER_REFUSE);
    assert_non_null(strstr(buf_text(&decision.text), "pod-1 has more recent"));
}

static void older_member_is_compared_but_need_not_pledge(void **unused)
{
    begin(4);
    view.request =
        (struct member_request){MEMBER_RECOVER, .is_confirmed = true};
    view.request_ms = LATE_MS;
    own.survivor = SELF;
    run(2);
    assert_int_equal(decide(), MEMBER_REFUSE);
    hosts[0].report.has_log_end = false;
    assert_int_equal(decide(), MEMBER_FORCE);
    hosts[0].report.last_index = 1;
    assert_int_equal(decide(), MEMBER_REFUSE);
    assert_non_null(strstr(buf_text(&decision.text), "more recent data"));
}

static void pods_leave_from_the_highest_number(void **unused)
{
    begin(3);
    own.has_leader = true;
    view.request = (struct member_request){MEMBER_LEAVE, .set = "pod"};
    assert_int_equal(decide(), MEMBER_REMOVE);
    assert_int_equal(decision.id, 3);
    hosts[1].contact = MEMBER_UNKNOWN;
    assert_int_equal(decide(), MEMBER_WAIT);
    run(3);
    assert_int_equal(decide(), MEMBER_REFUSE);
    view.request.set[0] = '\0';
    assert_int_equal(decide(), MEMBER_REMOVE);
    assert_int_equal(decision.id, SELF);
    view.is_leader = true;
    assert_int_equal(decide(), MEMBER_TRANSFER);
    assert_int_equal(decision.id, 3);
}

static void standbys_are_promoted_only_without_voters_elsewhere(void **unused)
{
    begin(3);
    view.is_leader = own.has_leader = own.has_other_site =
        hosts[0].is_own_site = true;
    members_find(&own.members, 2)->is_learner = true;
    members_find(&own.members, 2)->is_standby = true;
    assert_int_equal(decide(), MEMBER_WAIT);
    members_remove(&own.members, 3);
    assert_int_equal(decide(), MEMBER_PROMOTE);
    hosts[0].is_own_site = false;
    assert_int_equal(decide(), MEMBER_WAIT);
}

static void standby_that_missed_a_takeover_becomes_a_voter(void **unused)
{
    begin(2);
    own.has_leader = hosts[0].is_expected = true;
    members_find(&own.members, SELF)->is_learner = true;
    members_find(&own.members, SELF)->is_standby = true;
    assert_int_equal(decide(), MEMBER_WAIT);
    own.lineage.history.parent = HISTORY - 1;
    lineage_begin(&own.lineage, &(struct epoch){.recovered_from = HISTORY - 1});
    assert_int_equal(decide(), MEMBER_PROMOTE);
    own.has_other_site = true;
    assert_int_equal(decide(), MEMBER_WAIT);
}

static void store_is_set_aside_only_for_a_replacement(void **unused)
{
    begin(3);
    view.store = MEMBER_STORE_DAMAGED;
    run(2)->is_connected = true;
    assert_int_equal(decide(), MEMBER_WAIT);
    assert_non_null(strstr(decision.repair_obstacle, "majority"));
    run(3)->is_connected = true;
    assert_int_equal(decide(), MEMBER_SET_STORE_ASIDE);
    hosts[0].report.is_unready = true;
    hosts[1].contact = MEMBER_UNKNOWN;
    assert_int_equal(decide(), MEMBER_WAIT);
    assert_true(decision.needs_reports && decision.repair_obstacle == NULL);
    hosts[1].contact = MEMBER_OPAQUE;
    assert_int_equal(decide(), MEMBER_WAIT);
    assert_non_null(strstr(decision.repair_obstacle, "no automatic repair"));
    view.can_rebuild = true;
    assert_int_equal(decide(), MEMBER_SET_STORE_ASIDE);
    view.can_rebuild = false;
    hosts[0].contact = MEMBER_OPAQUE;
    assert_int_equal(decide(), MEMBER_SET_STORE_ASIDE);
}

static bool puts_back(struct member_store_requests so_far)
{
    own.lacks_store = true;
    view.store_requests = &so_far;
    bool result = decide() == MEMBER_PUT_STORE_BACK;
    view.store_requests = NULL;
    return result;
}
#define PUTS_BACK(...) puts_back((struct member_store_requests){__VA_ARGS__})

static void member_that_stays_alone_takes_its_store_back(void **unused)
{
    begin(2);
    assert_false(PUTS_BACK(.waited_ms = 90000, .alone_ms = 59999));
    assert_true(PUTS_BACK(.alone_ms = 60000));
    state.store_differs = true;
    assert_false(PUTS_BACK(.alone_ms = 60000));
    members_find(&own.members, 2)->is_learner = true;
    assert_false(PUTS_BACK(.alone_ms = 4999));
    assert_true(PUTS_BACK(.alone_ms = 5000));
}

static void connected_members_must_deny_a_store_twice(void **unused)
{
    begin(3);
    hosts[0].is_connected = hosts[1].is_connected = true;
    assert_false(PUTS_BACK(.denial_count = 3));
    assert_true(PUTS_BACK(.denial_count = 4));
    hosts[1].is_connected = false;
    assert_false(PUTS_BACK(.denial_count = 4));
    assert_true(PUTS_BACK(.denial_count = 4, .waited_ms = 60000));
}

static void damaged_store_is_deleted_only_after_the_comparison(void **unused)
{
    begin(3);
    view.store = MEMBER_STORE_REPLACED;
    view.has_flushed = true;
    assert_int_equal(decide(), MEMBER_WAIT);
    view.has_compared = true;
    assert_int_equal(decide(), MEMBER_FINISH_REPAIR);
}

/* Its silent peers may have writes that it has missed. */
static void member_without_a_leader_keeps_its_larger_cluster(void **unused)
{
    begin(3);
    own.was_written = false;
    view.leaderless_ms = LATE_MS;
    view.host_count = 1;
    hosts[0].is_expected = hosts[0].has_result = true;
    struct formation_report *other = &run(2)->report;
    make_report(other, 2, 1);
    other->members.cluster_id = CLUSTER + 1;
    other->lineage.history.id = HISTORY + 1;
    other->process = 1;
    other->has_leader = true;
    assert_int_equal(decide(), MEMBER_YIELD);
    other->was_written = false;
    assert_int_equal(decide(), MEMBER_WAIT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(rejected_recovery_stays_rejected_after_a_restart),
        cmocka_unit_test(peers_are_asked_before_the_data_is_given_up),
        cmocka_unit_test(one_failed_request_does_not_make_a_host_lost),
        cmocka_unit_test(member_that_is_still_joining_is_not_recovered),
        cmocka_unit_test(older_member_is_compared_but_need_not_pledge),
        cmocka_unit_test(pods_leave_from_the_highest_number),
        cmocka_unit_test(standbys_are_promoted_only_without_voters_elsewhere),
        cmocka_unit_test(standby_that_missed_a_takeover_becomes_a_voter),
        cmocka_unit_test(store_is_set_aside_only_for_a_replacement),
        cmocka_unit_test(member_that_stays_alone_takes_its_store_back),
        cmocka_unit_test(connected_members_must_deny_a_store_twice),
        cmocka_unit_test(damaged_store_is_deleted_only_after_the_comparison),
        cmocka_unit_test(member_without_a_leader_keeps_its_larger_cluster),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
