#include "../test.h"
#include "server/leadership/successor.h"

static bool is_connected(void *ctx, uint64_t id)
{
    const uint64_t *down = ctx;
    return id != *down;
}

/* 5 was stopped a moment ago: its log is equal, and Raft still takes it for
 * active. 4 does not vote. */
static void connected_ones_in_turn(void **state)
{
    const struct raft_progress all[] = {
        {.id = 1, .match = 9, .recent_active = true},
        {.id = 2, .match = 7, .recent_active = true},
        {.id = 3, .match = 9, .recent_active = true},
        {.id = 4, .match = 9, .recent_active = true, .is_learner = true},
        {.id = 5, .match = 9, .recent_active = true},
    };
    uint64_t down = 5;
    struct successors s = {
        .self = 1, .is_connected = is_connected, .ctx = &down};
    assert_int_equal(successor_next(&s, all, 5), 3);
    assert_int_equal(successor_next(&s, all, 5), 2);
    assert_int_equal(successor_next(&s, all, 5), 0);

    s.returned_count = 0;
    s.preferred = 2;
    assert_int_equal(successor_next(&s, all, 5), 2);
    assert_int_equal(successor_next(&s, all, 5), 3);

    s.returned_count = 0;
    s.preferred = down;
    assert_int_equal(successor_next(&s, all, 5), 3);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(connected_ones_in_turn),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
