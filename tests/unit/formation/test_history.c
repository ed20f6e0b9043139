/* The relation of two histories. */
#include "../test.h"
#include "formation/formation.h"

static void relations(void **state)
{
    static const struct {
        struct history own, other;
        enum history_relation relation, inverse;
    } rows[] = {
        {{1, 0, 0}, {1, 0, 0}, HISTORY_SAME, HISTORY_SAME},
        {{1, 0, 0}, {0, 0, 0}, HISTORY_SAME, HISTORY_SAME},
        {{1, 0, 0}, {2, 0, 0}, HISTORY_UNRELATED, HISTORY_UNRELATED},
        {{2, 1, 9}, {1, 0, 0}, HISTORY_PARENT, HISTORY_CHILD},
        {{2, 1, 9}, {3, 1, 9}, HISTORY_UNRELATED, HISTORY_UNRELATED},
        /* A restored member that has no id yet. */
        {{0, 1, 9}, {1, 0, 0}, HISTORY_PARENT, HISTORY_CHILD},
        {{0, 1, 9}, {2, 1, 9}, HISTORY_SAME, HISTORY_SAME},
        {{0, 1, 9}, {0, 0, 0}, HISTORY_SAME, HISTORY_SAME},
        {{0, 1, 9}, {0, 1, 8}, HISTORY_SAME, HISTORY_SAME},
        {{0, 1, 9}, {2, 1, 8}, HISTORY_UNRELATED, HISTORY_UNRELATED},
        {{0, 1, 9}, {0, 4, 9}, HISTORY_UNRELATED, HISTORY_UNRELATED},
        /* Its snapshot is older than the id of the other member. */
        {{0, 0, 9}, {1, 0, 0}, HISTORY_UNRELATED, HISTORY_UNRELATED},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        assert_int_equal(history_compare(&rows[i].own, &rows[i].other),
                         rows[i].relation);
        assert_int_equal(history_compare(&rows[i].other, &rows[i].own),
                         rows[i].inverse);
    }
}

static void founders_in_any_order(void **state)
{
    const struct formation_volumes a = {.list = {1, 2, 3}, .count = 3},
                                   b = {.list = {3, 1, 2}, .count = 3},
                                   other = {.list = {1, 2, 4}, .count = 3};
    assert_int_equal(history_id_of_founders(&a), history_id_of_founders(&b));
    assert_int_not_equal(history_id_of_founders(&a),
                         history_id_of_founders(&other));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(relations),
        cmocka_unit_test(founders_in_any_order),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
