/* When the delta is flushed. The clock is a variable. */
#include "../test.h"
#include "flush_rule/flush_rule.h"

static uint64_t now_ms;

static uint64_t read_clock(void *ctx)
{
    return now_ms;
}

/* Applies a batch of one entry. True: a flush is due. */
static bool apply_batch(struct flush_rule *r, uint64_t size, uint64_t took_ms)
{
    flush_rule_add_entry(r, size, read_clock, NULL);
    now_ms += took_ms;
    return flush_rule_end_batch(r, now_ms);
}

static uint64_t batches_until_flush(uint64_t size, uint64_t took_ms)
{
    struct flush_rule r = {0};
    uint64_t count = 1;
    while (!apply_batch(&r, size, took_ms)) {
        count++;
    }
    /* It stays due, because another flush may have been running. */
    assert_true(flush_rule_tick(&r, 0, false));
    return count;
}

/* With one entry each second. */
static uint32_t seconds_until_flush(bool is_urgent)
{
    struct flush_rule r = {0};
    uint32_t seconds = 0;
    do {
        assert_false(apply_batch(&r, 100, 0));
        seconds++;
    } while (!flush_rule_tick(&r, 0, is_urgent));
    return seconds;
}

static void nothing_without_entries(void **state)
{
    struct flush_rule r = {0};
    for (int i = 0; i < 2 * FLUSH_AGE_S_MAX; i++) {
        now_ms += 1000;
        assert_false(flush_rule_end_batch(&r, now_ms));
        assert_false(flush_rule_tick(&r, 0, true));
    }
}

static void steady_writes_wait_for_the_age(void **state)
{
    assert_int_equal(seconds_until_flush(false), FLUSH_AGE_S_MAX);
    assert_int_equal(seconds_until_flush(true), FLUSH_URGENT_AGE_S_MAX);
}

static void idle_member_flushes(void **state)
{
    struct flush_rule r = {0};
    for (int round = 0; round < 3; round++) {
        apply_batch(&r, 0, 0);
        for (int i = 1; i < FLUSH_IDLE_S; i++) {
            assert_false(flush_rule_tick(&r, 0, false));
        }
    }
    assert_true(flush_rule_tick(&r, 0, false));
}

/* The pending index is written even if a flush has had the last entry. */
static void member_is_idle_after_a_flush(void **state)
{
    struct flush_rule r = {0};
    for (int i = 0; i < FLUSH_IDLE_S; i++) {
        assert_false(flush_rule_is_idle(&r));
        flush_rule_tick(&r, 0, false);
    }
    assert_true(flush_rule_is_idle(&r));
    apply_batch(&r, 0, 0);
    assert_false(flush_rule_is_idle(&r));
}

static void replay_is_limited(void **state)
{
    assert_in_range(batches_until_flush(0, 0), 50000, 100000);
    assert_in_range(batches_until_flush(1 << 20, 0), 32, 64);
    assert_int_equal(batches_until_flush(100, 50), FLUSH_REPLAY_MS_MAX / 50);
    /* A thread that is preempted for a moment causes no flush. */
    assert_int_equal(batches_until_flush(100, 3), batches_until_flush(100, 0));
}

static void batch_is_timed_from_its_first_entry(void **state)
{
    struct flush_rule r = {0};
    flush_rule_add_entry(&r, 10, read_clock, NULL);
    now_ms += FLUSH_REPLAY_MS_MAX;
    assert_true(apply_batch(&r, 10, 0));
}

static void bytes_become_old(void **state)
{
    struct flush_rule r = {0};
    for (uint64_t s = 1; s < FLUSH_AGE_S_MAX; s++) {
        apply_batch(&r, 100, 0);
        flush_rule_tick(&r, s * 1000, false);
        if (s < 2 * FLUSH_PERIOD_S) {
            assert_int_equal(r.old_bytes, 0);
        } else {
            assert_in_range(s - r.old_bytes / 1000, FLUSH_PERIOD_S,
                            2 * FLUSH_PERIOD_S);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(nothing_without_entries),
        cmocka_unit_test(steady_writes_wait_for_the_age),
        cmocka_unit_test(idle_member_flushes),
        cmocka_unit_test(member_is_idle_after_a_flush),
        cmocka_unit_test(replay_is_limited),
        cmocka_unit_test(batch_is_timed_from_its_first_entry),
        cmocka_unit_test(bytes_become_old),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
