#include <stdlib.h>
#include <time.h>

#include "../test.h"
#include "base/at_parse.h"
#include "base/err.h"

/* 2026-12-24 13:05:30 UTC, an hour later in the zone of the test. */
enum { NOW = 1798117530 };

static int setup(void **state)
{
    setenv("TZ", "XYZ-1", 1);
    tzset();
    return 0;
}

static void check(const char *text, enum at_kind kind, int64_t number)
{
    struct at at;
    const char *reason;
    assert_int_equal(at_parse(text, NOW, &at, &reason), 0);
    assert_int_equal(at.kind, kind);
    assert_int_equal(at.number, number);
}

static void revisions_and_ages(void **state)
{
    check("1", AT_REVISION, 1);
    check("9000000000000000000", AT_REVISION, 9000000000000000000);
    check("0s", AT_AGE, 0);
    check("90s", AT_AGE, 90);
    check("10m", AT_AGE, 600);
    check("1h30m", AT_AGE, 5400);
    check("2d", AT_AGE, 172800);
}

static void as_people_type_and_copy_them(void **state)
{
    check(" 5\n", AT_REVISION, 5);
    check("1,234,567", AT_REVISION, 1234567);
    check("1.234.567", AT_REVISION, 1234567);
    check("12 345", AT_REVISION, 12345);
    check("12\u202f345\u202f678", AT_REVISION, 12345678);
    check("10 min", AT_AGE, 600);
    check("1 hour 30 minutes", AT_AGE, 5400);
    check("2 days ago", AT_AGE, 172800);
    check("1w", AT_AGE, 604800);
    check("-2h", AT_AGE, 7200);
    check("yesterday", AT_AGE, 86400);
    check("2026-12-24 14:05:30 XYZ", AT_TIME, NOW);
    check("2026-12-24 13:05:30 UTC", AT_TIME, NOW);
    check("2026-12-24 15:05:30 +0200", AT_TIME, NOW);
    check("2026-12-24T13:05:30.123456Z", AT_TIME, NOW);
}

static void check_refusal(const char *text, const char *expected)
{
    struct at at;
    const char *reason;
    assert_int_equal(at_parse(text, NOW, &at, &reason), ERR_INVALID);
    assert_non_null(strstr(reason, expected));
}

/* Clocks go to summer time and back at 1:00 UTC, on the last Sundays of March
 * and October. */
static void days_on_which_clocks_change(void **state)
{
    setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3", 1);
    tzset();
    check_refusal("2026-12-24", "no time of day");
    check("2026-03-29 01:59", AT_TIME, 1774745940);
    check_refusal("2026-03-29 02:30", "does not exist");
    check("2026-03-29 03:00", AT_TIME, 1774746000);
    check("2026-07-01 12:00", AT_TIME, 1782900000);
    check_refusal("2026-10-25 02:30", "is ambiguous");
    check("2026-10-25 02:30 CEST", AT_TIME, 1792888200);
    check("2026-10-25 02:30 CET", AT_TIME, 1792891800);
    check("2026-10-25 02:30 +01:00", AT_TIME, 1792891800);
    check("2026-10-25 03:00", AT_TIME, 1792893600);
    setup(state);
}

static void times_of_day_and_dates(void **state)
{
    check("14:05", AT_TIME, NOW - 30);
    check("14:05:30", AT_TIME, NOW);
    check("13:05Z", AT_TIME, NOW - 30);
    check("2026-12-24 14:05", AT_TIME, NOW - 30);
    check("2026-12-24T14:05:30", AT_TIME, NOW);
    check("2026-12-24T13:05:30Z", AT_TIME, NOW);
    check("2026-12-24T15:35:30+02:30", AT_TIME, NOW);
    check("2026-12-23 14:05:30", AT_TIME, NOW - 86400);
}

static void bad_ones(void **state)
{
    static const char *const texts[] = {"",
                                        "0",
                                        "-1",
                                        "+5",
                                        "1,23",
                                        "1234,567",
                                        "1,234.567",
                                        "1,234,",
                                        ",234",
                                        "ago",
                                        "5 ago",
                                        "10 minits",
                                        "9300000000000000000",
                                        "99999999999999999999",
                                        "m",
                                        "10m5",
                                        "10x",
                                        "9999999999d",
                                        "25:00",
                                        "14:05 tomorrow",
                                        "2026-06-31 10:00",
                                        "2026-12-24T13:05:30ZZ",
                                        "1950-01-01 10:00"};
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        struct at at = {AT_AGE, -7};
        const char *reason;
        assert_int_equal(at_parse(texts[i], NOW, &at, &reason), ERR_INVALID);
        assert_non_null(strstr(reason, "is not a valid point in time"));
        assert_int_equal(at.number, -7);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(revisions_and_ages),
        cmocka_unit_test(as_people_type_and_copy_them),
        cmocka_unit_test(times_of_day_and_dates),
        cmocka_unit_test(days_on_which_clocks_change),
        cmocka_unit_test(bad_ones),
    };
    return cmocka_run_group_tests(tests, setup, NULL);
}
