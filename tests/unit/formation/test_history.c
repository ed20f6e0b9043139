/* The id of a new history. */
#include "../test.h"
#include "formation/formation.h"

static void bootstrap_members_in_any_order(void **state)
{
    const struct formation_volumes a = {.list = {1, 2, 3}, .count = 3},
                                   b = {.list = {3, 1, 2}, .count = 3},
                                   other = {.list = {1, 2, 4}, .count = 3};
    assert_int_equal(history_id_of_bootstrap_members(&a),
                     history_id_of_bootstrap_members(&b));
    assert_int_not_equal(history_id_of_bootstrap_members(&a),
                         history_id_of_bootstrap_members(&other));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(bootstrap_members_in_any_order),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
