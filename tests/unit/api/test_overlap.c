/* The check for keys that a Txn writes twice, against a direct reading of the
 * rule. */
#include "../apply/txns.h"
#include "../test.h"
#include "base/rng.h"
#include "fakes.h"

enum { NAMES = 40 };

static struct rng rng;

/* One bit for each name. */
struct model {
    uint64_t puts, deletions;
    bool has_duplicate;
};

static const char *name(uint64_t i)
{
    return arena_printf(&tx_arena, "%02d", (int)i);
}

static void model_put(struct model *m, uint64_t puts)
{
    m->has_duplicate |= (puts & (m->puts | m->deletions)) != 0;
    m->puts |= puts;
}

static struct model draw_branch(int depth, Pb__RequestOp **ops)
{
    struct model m = {0}, inner[2];
    for (uint64_t i = rng_below(&rng, 4); i > 0; i--) {
        uint64_t from = rng_below(&rng, NAMES), to = from + rng_below(&rng, 6);
        to -= from > 0; /* some ranges are empty or reversed */
        bool is_single = rng_below(&rng, 2);
        *ops++ = del(name(from), is_single ? "" : name(to));
        for (uint64_t k = from; k < (is_single ? from + 1 : to); k++) {
            m.deletions |= UINT64_C(1) << k;
        }
    }
    for (uint64_t i = depth ? rng_below(&rng, 3) : 0; i > 0; i--) {
        Pb__RequestOp *branches[2][8] = {0};
        inner[0] = draw_branch(depth - 1, branches[0]);
        inner[1] = draw_branch(depth - 1, branches[1]);
        *ops++ = nested(TXN(IF(), branches[0], branches[1]));
        m.has_duplicate |= inner[0].has_duplicate || inner[1].has_duplicate;
        model_put(&m, inner[0].puts | inner[1].puts);
        m.deletions |= inner[0].deletions | inner[1].deletions;
    }
    if (rng_below(&rng, 2)) {
        uint64_t key = rng_below(&rng, NAMES);
        *ops = put(name(key), "v");
        model_put(&m, UINT64_C(1) << key);
    }
    return m;
}

static void the_verdict_equals_the_model(void **state)
{
    enum { RUNS = 20000 };
    int duplicates = 0;
    rng.state = test_env_number("SEED", 1);
    for (int i = 0; i < RUNS; i++) {
        Pb__RequestOp *ops[8] = {0};
        arena_init(&tx_arena);
        struct model m = draw_branch(2, ops);
        assert_int_equal(api_check_overlap(ops, tx_count((void *const *)ops)),
                         m.has_duplicate ? API_DUPLICATE_KEY : 0);
        duplicates += m.has_duplicate;
        arena_release(&tx_arena);
    }
    assert_in_range(duplicates, RUNS / 10, RUNS - RUNS / 10);
}

/* A comparison of all pairs would not end within the time of a test. */
static void many_puts_and_deletions_are_checked(void **state)
{
    enum { COUNT = 600000 };
    arena_init(&tx_arena);
    Pb__RequestOp **ops = arena_alloc(&tx_arena, COUNT * sizeof *ops);
    for (int i = 0; i < COUNT; i++) {
        const char *key = arena_printf(&tx_arena, "%d", i);
        ops[i] = i % 2 ? put(key, "") : del(key, "");
    }
    assert_int_equal(api_check_overlap(ops, COUNT), 0);
    arena_release(&tx_arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_verdict_equals_the_model),
        cmocka_unit_test(many_puts_and_deletions_are_checked),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
