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

static void add_result(struct survey_jobs *j, int64_t at_ms, const char *error,
                       bool is_repeated, int64_t now_ms)
{
    char text[16];
    Pbf__BackupJobs news = PBF__BACKUP_JOBS__INIT;
    snprintf(text, sizeof text, "%s", error);
    news.error = text;
    news.is_repeated = is_repeated;
    *(*error ? &news.failed_ms : &news.worked_ms) = at_ms;
    survey_jobs_add(j, &news, now_ms);
}

static void an_error_lasts_until_a_later_success(void **state)
{
    struct survey_jobs j = {0};
    add_result(&j, 2000, "denied", false, 2000);
    add_result(&j, 1000, "", false, 3000);
    assert_string_equal(j.error, "denied");
    add_result(&j, 3000, "", false, 3000);
    add_result(&j, 2000, "denied", false, 4000); /* from another member */
    assert_string_equal(j.error, "");
    add_result(&j, 5000, "full", true, 5000);
    add_result(&j, 6000, "", false, 6000);
    assert_string_equal(j.error, "full");
    add_result(&j, 5001 + SURVEY_REPEAT_MS, "", false, 30000);
    assert_string_equal(j.error, "");
    add_result(&j, INT64_MAX, "", false, 40000);
    add_result(&j, 41000, "denied", false, 41000);
    assert_string_equal(j.error, "denied");
}

static void a_lock_has_one_holder_across_terms(void **state)
{
    struct survey_locks l = {0};
    survey_locks_enter_term(&l, 1, false, 1000);
    assert_true(survey_locks_take(&l, 7, 1, false, 1000));
    assert_false(survey_locks_take(&l, 7, 2, false, 1000));
    assert_true(survey_locks_take(&l, 8, 2, false, 1000));
    assert_true(survey_locks_take(&l, 7, 1, true, 9000));
    assert_false(survey_locks_take(&l, 7, 2, false, 8999 + SURVEY_LOCK_MS));
    assert_true(survey_locks_take(&l, 7, 2, false, 9000 + SURVEY_LOCK_MS));
    assert_false(survey_locks_take(&l, 7, 1, true, 9000 + SURVEY_LOCK_MS));
    survey_locks_enter_term(&l, 2, true, 20000);
    assert_false(survey_locks_take(&l, 7, 1, false, 20000));
    assert_true(survey_locks_take(&l, 7, 2, true, 21000));
    assert_true(survey_locks_take(&l, 8, 1, false, 20000 + SURVEY_LOCK_MS));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(growth_is_that_of_the_last_hour),
        cmocka_unit_test(the_newest_backups_are_kept_once),
        cmocka_unit_test(an_error_lasts_until_a_later_success),
        cmocka_unit_test(a_lock_has_one_holder_across_terms),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
