/* What a member records over time for its report. */
#include "../test.h"
#include "server/survey/records.h"

enum { HOUR = 3600 };

static void growth_is_that_of_the_last_hour(void **state)
{
    struct survey_trend t = {0};
    uint64_t bytes = 0;
    for (uint64_t s = 1; s <= 3 * HOUR; s++) {
        bytes += s <= HOUR ? 1000 : 10;
        survey_trend_add(&t, 1000 * s, bytes);
        if (s == 200 || s == 600) {
            assert_int_equal(survey_trend_rate(&t, 1000 * s, bytes),
                             s == 200 ? 0 : 1000 * HOUR);
        }
    }
    assert_int_equal(survey_trend_rate(&t, 3000 * HOUR, bytes), 10 * HOUR);
}

static void the_newest_backups_are_kept_once(void **state)
{
    static const int64_t times[] = {30, 10, 50, 20, 40};
    struct survey_backups b = {0};
    for (size_t i = 0; i < 5; i++) {
        assert_true(survey_backups_add(&b, times[i], times[i], 100));
    }
    assert_false(survey_backups_add(&b, 30, 30, 100));
    assert_false(survey_backups_add(&b, 10, 10, 100));
    assert_false(survey_backups_add(&b, 101, 60, 100));
    assert_int_equal(b.count, 4);
    for (uint32_t i = 0; i < b.count; i++) {
        assert_int_equal(b.list[i].time_s, 50 - 10 * i);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(growth_is_that_of_the_last_hour),
        cmocka_unit_test(the_newest_backups_are_kept_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
