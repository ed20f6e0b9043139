/* Owners take turns, whatever their waiters cost. */
#include "../test.h"

#include "base/admission/fair_queue.h"
#include "base/admission/thresholds.h"

enum { OWNERS = 5, ITEMS = 64, STEPS = 5000, SEEDS = 20 };

static struct item {
    struct waiter waiter;
    uint64_t added_step;
    int slices_left;
} items[ITEMS];
static struct fair_queue queue;

static int set_up(void **state)
{
    fair_queue_init(&queue, QUEUE_READ);
    for (int i = 0; i < ITEMS; i++) {
        list_init(&items[i].waiter.link);
    }
    return 0;
}

static int tear_down(void **state)
{
    fair_queue_release(&queue);
    return 0;
}

static struct waiter *oldest_of(uint64_t owner)
{
    struct item *oldest = NULL;
    for (struct item *i = items; i < items + ITEMS; i++) {
        if (!list_empty(&i->waiter.link) && i->waiter.owner == owner &&
            (oldest == NULL || i->added_step < oldest->added_step)) {
            oldest = i;
        }
    }
    return oldest ? &oldest->waiter : NULL;
}

static void check_seed(uint64_t seed)
{
    /* The work that the second owner has done while the first has waited. */
    uint64_t passed[OWNERS][OWNERS] = {0};
    for (uint64_t step = 0; step < STEPS; step++) {
        uint64_t random = table_hash_u64(seed, step);
        struct item *i = &items[(random >> 8) % ITEMS];
        struct waiter *w = NULL;
        if (random % 3 == 0) {
            w = fair_queue_peek(&queue);
        } else if (list_empty(&i->waiter.link)) {
            i->added_step = seed * STEPS + step;
            fair_queue_add(&queue, (random >> 16) % OWNERS, &i->waiter, 0);
        } else {
            list_remove(&i->waiter.link);
        }
        uint64_t work = (random >> 24) % ADMIT_TURN_WORK;
        for (uint64_t owner = 0; owner < OWNERS; owner++) {
            assert_int_equal(!fair_queue_of(&queue, owner), !oldest_of(owner));
            assert_false(oldest_of(owner) && fair_queue_is_idle(&queue));
            if (!oldest_of(owner) || (w && w->owner == owner)) {
                memset(passed[owner], 0, sizeof *passed);
            } else if (w) {
                assert_true(passed[owner][w->owner] < ADMIT_TURN_WORK);
                passed[owner][w->owner] += work;
            }
        }
        if (w) {
            assert_ptr_equal(w, oldest_of(w->owner));
            assert_ptr_equal(w, fair_queue_take(&queue, 0));
            fair_queue_charge(&queue, work);
        }
    }
}

static void an_owner_waits_for_one_turn_of_each_other(void **state)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        check_seed(seed);
    }
}

static bool run_slice(struct waiter *w)
{
    return --container_of(w, struct item, waiter)->slices_left == 0;
}

static void add_jobs(int slices)
{
    for (int i = 0; i < ITEMS; i++) {
        items[i].slices_left = slices;
        items[i].waiter.run = run_slice;
        fair_queue_add(&queue, i == ITEMS - 1, &items[i].waiter, 0);
    }
}

static void only_a_few_long_jobs_of_an_owner_are_open(void **state)
{
    add_jobs(100);
    for (int i = 0; i < 300; i++) {
        fair_queue_run_slice(&queue, false, 0);
    }
    assert_int_equal(items[ITEMS - 1].slices_left, 0);
    assert_in_range(items[ADMIT_ALTERNATING_READS - 1].slices_left, 1, 99);
    assert_int_equal(items[ADMIT_ALTERNATING_READS].slices_left, 100);
}

static void an_exclusive_job_finishes_first(void **state)
{
    add_jobs(100);
    for (int i = 0; i < 101; i++) {
        fair_queue_run_slice(&queue, true, 0);
    }
    assert_int_equal(items[0].slices_left, 0);
    assert_int_equal(items[ITEMS - 1].slices_left, 99);
}

static bool is_same(void *ctx, struct waiter *w)
{
    return w == ctx;
}

static void only_first_waiters_are_found(void **state)
{
    struct waiter *second = &items[1].waiter, *last = &items[ITEMS - 1].waiter;
    add_jobs(1);
    assert_null(fair_queue_find(&queue, is_same, second));
    assert_ptr_equal(fair_queue_find(&queue, is_same, last), last);
    fair_queue_promote(&queue, second);
    assert_ptr_equal(fair_queue_find(&queue, is_same, second), second);
    fair_queue_filter(&queue, is_same, second);
    assert_ptr_equal(fair_queue_peek(&queue), &items[0].waiter);
}

static void waits_are_timed_even_after_49_days(void **state)
{
    uint64_t count, total_ms;
    queue.kind = QUEUE_WRITE;
    fair_queue_add(&queue, 0, &items[0].waiter, UINT32_MAX);
    fair_queue_take(&queue, UINT32_MAX + UINT64_C(7));
    fair_queue_get_waits(QUEUE_WRITE, &count, &total_ms);
    assert_int_equal(count, 1);
    assert_int_equal(total_ms, 7);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(an_owner_waits_for_one_turn_of_each_other),
        TEST(only_a_few_long_jobs_of_an_owner_are_open),
        TEST(an_exclusive_job_finishes_first),
        TEST(only_first_waiters_are_found),
        TEST(waits_are_timed_even_after_49_days),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
