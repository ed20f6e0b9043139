/* Growth of arrays. */
#include "../test.h"

#include <stdlib.h>

#include "base/array.h"

static void doubles_and_keeps_its_items(void **state)
{
    int *items = NULL;
    uint32_t capacity = 0;
    for (uint32_t i = 0; i < 16; i++) {
        ARRAY_RESERVE(items, capacity, i + 1, 4);
        assert_int_equal(capacity, i < 4 ? 4 : i < 8 ? 8 : 16);
        items[i] = (int)i;
    }
    ARRAY_RESERVE(items, capacity, 100, 4);
    assert_int_equal(capacity, 100);
    items[99] = 0;
    for (int i = 0; i < 16; i++) {
        assert_int_equal(items[i], i);
    }
    free(items);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(doubles_and_keeps_its_items),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
