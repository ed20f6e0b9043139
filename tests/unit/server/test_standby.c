/* The lag that a standby reports after a restart. */
#include "../test.h"

#include "base/file.h"
#include "server/member/node.h"
#include "server/survey/state.h"

enum { NOW_MS = 50000 };

__typeof__(clock_gettime) __wrap_clock_gettime;
int __wrap_clock_gettime(clockid_t clock, struct timespec *ret)
{
    *ret = (struct timespec){.tv_sec = 1003, .tv_nsec = 999000000};
    return 0;
}

__typeof__(loop_now_ms) __wrap_loop_now_ms;
uint64_t __wrap_loop_now_ms(const struct loop *l)
{
    return NOW_MS;
}

/* A takeover may lose only the writes that are newer than the reported lag. */
static void restart_late_in_a_second_does_not_shorten_the_lag(void **state)
{
    static struct node_survey survey;
    static struct node n = {.survey = &survey, .paths.member = "."};
    assert_int_equal(file_put("standby", slice_str("1000")), 0);
    standby_start(&n);
    assert_true(survey.lag.is_known);
    assert_in_range(NOW_MS - survey.lag.current_ms, 3999, 4999);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(restart_late_in_a_second_does_not_shorten_the_lag),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
