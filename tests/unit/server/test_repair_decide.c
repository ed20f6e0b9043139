/* When a damaged store is set aside, and when it is taken back. */
#include "../test.h"

#include "server/repair/repair_decide.h"

#define DECIDE(...) repair_decide(&(struct repair_damaged){__VA_ARGS__})
#define PUTS_BACK(...) \
    repair_decide_put_back(&(struct repair_waiting){__VA_ARGS__})

static void a_store_is_set_aside_only_for_a_replacement(void **state)
{
    assert_int_equal(DECIDE(.others_have_quorum = true), REPAIR_AWAIT_SOURCE);
    assert_int_equal(DECIDE(.peer_has_store = true), REPAIR_AWAIT_QUORUM);
    assert_int_equal(DECIDE(.others_have_quorum = true, .peer_has_store = true),
                     REPAIR_SET_ASIDE);
    assert_int_equal(
        DECIDE(.others_have_quorum = true, .log_is_complete = true),
        REPAIR_SET_ASIDE);
}

static void a_member_that_stays_alone_takes_its_store_back(void **state)
{
    assert_false(PUTS_BACK(.is_sole_voter = true, .alone_ms = 4999));
    assert_true(PUTS_BACK(.is_sole_voter = true, .alone_ms = 5000));
    assert_false(PUTS_BACK(.waited_ms = 90000, .alone_ms = 59999));
    assert_true(PUTS_BACK(.alone_ms = 60000));
    assert_false(PUTS_BACK(.alone_ms = 60000, .store_differs = true));
}

static void connected_members_must_deny_twice(void **state)
{
    struct repair_waiting w = {
        .peer_count = 2, .connected_count = 2, .denial_count = 3};
    assert_false(repair_decide_put_back(&w));
    w.denial_count = 4;
    assert_true(repair_decide_put_back(&w));
    w.connected_count = 1;
    assert_false(repair_decide_put_back(&w));
    w.waited_ms = 60000;
    assert_true(repair_decide_put_back(&w));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_store_is_set_aside_only_for_a_replacement),
        cmocka_unit_test(a_member_that_stays_alone_takes_its_store_back),
        cmocka_unit_test(connected_members_must_deny_twice),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
