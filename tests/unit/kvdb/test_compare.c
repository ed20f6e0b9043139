/* The order of keys must be LMDB's default, in which existing files are. */
#include "../test.h"

#include "base/rng.h"
#include "kvdb/internal.h"

static int sign(int number)
{
    return (number > 0) - (number < 0);
}

static void order_is_that_of_bytes(void **state)
{
    static const uint8_t alphabet[] = {0, 1, 0x7f, 0x80, 0xff};
    struct rng rng = {1};
    for (int round = 0; round < 100000; round++) {
        uint8_t a[27], b[sizeof a];
        for (size_t i = 0; i < sizeof a; i++) {
            a[i] = alphabet[rng_below(&rng, sizeof alphabet)];
            b[i] = rng_below(&rng, 12)
                       ? a[i]
                       : alphabet[rng_below(&rng, sizeof alphabet)];
        }
        MDB_val x = {rng_below(&rng, sizeof a + 1), a};
        MDB_val y = {rng_below(&rng, sizeof b + 1), b};
        assert_int_equal(sign(kvdb_compare_keys(&x, &y)),
                         sign(slice_cmp(kvdb_slice(x), kvdb_slice(y))));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(order_is_that_of_bytes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
