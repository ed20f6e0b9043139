/* Totals for each client. */
#include "../test.h"

#include "base/tally.h"

static void each_client_has_the_sum_of_its_parts(void **state)
{
    struct tally t = {0};
    struct tally_part a = {0}, b = {0}, other = {0};
    assert_int_equal(tally_set(&t, &a, 1, 10), 10);
    assert_int_equal(tally_set(&t, &other, 2, 7), 7);
    assert_int_equal(tally_set(&t, &b, 1, 5), 15);
    assert_int_equal(tally_set(&t, &a, 1, 3), 8);
    assert_int_equal(t.sum, 15);
    assert_int_equal(tally_set(&t, &a, 1, 0), 5);
    assert_int_equal(tally_set(&t, &b, 1, 0), 0);
    assert_int_equal(tally_get(&t, 1), 0);
    assert_int_equal(tally_get(&t, 2), 7);
    assert_int_equal(tally_set(&t, &other, 2, 0), 0);
    assert_int_equal(t.by_client.count, 0);
    tally_release(&t);
}

static void a_part_keeps_its_client_until_it_is_empty(void **state)
{
    struct tally t = {0};
    struct tally_part p = {0};
    tally_set(&t, &p, 1, 10);
    tally_set(&t, &p, 2, 20);
    assert_int_equal(tally_get(&t, 1), 20);
    assert_int_equal(tally_get(&t, 2), 0);
    tally_set(&t, &p, 2, 0);
    tally_set(&t, &p, 2, 30);
    assert_int_equal(tally_get(&t, 1), 0);
    assert_int_equal(tally_get(&t, 2), 30);
    tally_set(&t, &p, 2, 0);
    tally_release(&t);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_client_has_the_sum_of_its_parts),
        cmocka_unit_test(a_part_keeps_its_client_until_it_is_empty),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
