/* The hub's budgets of work and memory. */
#include "base/admission/memory.h"
#include "hub.h"

enum { WORK_MAX = 64 << 10, CROWD = 300 };

static struct memory_budget budget;

static void use_budget(void)
{
    watch_stream_free(f.stream);
    watch_free(f.hub);
    f.hub = watch_new(&(struct watch_config){
        .mvcc = &f.store.mvcc, .work_max = WORK_MAX, .budget = &budget});
    f.stream = watch_stream_new(f.hub, 0, emit, NULL);
}

static void put_keys(int count, const char *value)
{
    char key[16];
    for (int i = 0; i < count; i++) {
        snprintf(key, sizeof key, "k%04d", i);
        put(key, value);
    }
}

static void delete_keys(void)
{
    mvcc_begin(f.store.mvcc);
    mvcc_delete_range(f.store.mvcc, slice_str("k"), slice_str("l"), false, NULL,
                      NULL, &(int64_t){0});
    mvcc_end(f.store.mvcc, ++f.index, 1);
    watch_notify(f.hub);
}

static struct watch_stats stats_now(void)
{
    struct watch_stats stats;
    watch_get_stats(f.hub, &stats);
    return stats;
}

/* Each watcher has its own range, so no two share a response. */
static void a_crowd_gets_a_large_revision_in_many_passes(void **state)
{
    enum {
        KEYS = 500,
        PASS_MAX = 2 * WORK_MAX + 9 * KEYS * (WATCH_VISIT_WORK + 20)
    };
    char last[16];
    use_budget();
    put_keys(KEYS, "v");
    for (int i = 0; i < CROWD; i++) {
        snprintf(last, sizeof last, "l%d", i);
        create((struct watch_create){.key = S("k"), .end = slice_str(last)});
    }
    create((struct watch_create){.key = S("a")});
    delete_keys();
    assert_in_range(stats_now().work_total, 1, PASS_MAX);

    /* The budget is used up, but a watcher outside the crowd is not delayed. */
    f.count = 0;
    put("a", "1");
    expect("300@503 0 1");
    create((struct watch_create){.key = S("a"), .start_revision = 503});
    catch_up();
    catch_up();
    bool is_served = false;
    for (int i = 0; i < f.count; i++) {
        is_served |= strcmp(f.said[i], "301@503 0 1") == 0;
    }
    assert_true(is_served);
    for (bool more = true; more;) {
        uint64_t before = stats_now().work_total;
        more = catch_up();
        assert_in_range(stats_now().work_total - before, 0, PASS_MAX);
        watch_check(f.hub);
    }
    assert_int_equal(stats_now().events_total, KEYS * CROWD + 2);
    assert_int_equal(stats_now().unsynced_count, 0);
}

static void previous_values_are_not_copied_for_watchers_that_wait(void **state)
{
    static char value[WORK_MAX];
    char key[16];
    memset(value, 'v', sizeof value - 1);
    use_budget();
    put_keys(CROWD, value);
    for (int i = 0; i < CROWD; i++) {
        snprintf(key, sizeof key, "k%04d", i);
        create((struct watch_create){.key = slice_str(key), .prev_kv = true});
    }
    uint64_t before = mvcc_work(f.store.mvcc);
    delete_keys();
    assert_in_range(mvcc_work(f.store.mvcc) - before, 1,
                    CROWD * sizeof value / 10);
    while (catch_up()) {
    }
    assert_int_equal(stats_now().events_total, CROWD);
}

static void short_of_memory_ordinary_events_are_still_sent(void **state)
{
    static char value[2 * WORK_MAX / 3];
    memset(value, 'v', sizeof value - 1);
    use_budget();
    budget = (struct memory_budget){.unit = 1 << 20,
                                    .bytes[MEMORY_OUTPUT] = 2 << 20};
    create((struct watch_create){.key = S("a")});
    put("a", value);
    create((struct watch_create){.key = S("a"), .start_revision = 1});
    catch_up();
    assert_int_equal(stats_now().events_total, 2);

    /* Under hard pressure they wait, and the passes end. */
    budget.bytes[MEMORY_OUTPUT] = 4 * budget.unit + 1;
    put("a", value);
    catch_up();
    assert_false(catch_up());
    assert_int_equal(stats_now().events_total, 2);
    budget = (struct memory_budget){0};
    while (catch_up()) {
    }
    assert_int_equal(stats_now().events_total, 4);
}

static void
far_above_the_limit_watchers_catch_up_slowly_then_not_at_all(void **state)
{
    static char value[10000];
    memset(value, 'v', sizeof value - 1);
    use_budget();
    for (int i = 0; i < 4; i++) {
        put("a", value);
    }
    budget = (struct memory_budget){.unit = 1 << 20,
                                    .bytes[MEMORY_OUTPUT] = 3 << 20};
    create((struct watch_create){.key = S("a"), .start_revision = 1});
    catch_up();
    assert_int_equal(stats_now().events_total, 1);
    budget.bytes[MEMORY_OUTPUT] = 6 << 20;
    assert_false(catch_up());
    assert_int_equal(stats_now().events_total, 1);
    budget = (struct memory_budget){0};
    while (catch_up()) {
    }
    assert_int_equal(stats_now().events_total, 4);
}

static void while_memory_is_critical_new_events_wait(void **state)
{
    use_budget();
    create((struct watch_create){.key = S("a")});
    budget = (struct memory_budget){.unit = 1 << 20,
                                    .bytes[MEMORY_OUTPUT] = 2 << 20,
                                    .bytes[MEMORY_INPUT] = 4 << 20};
    put("a", "1");
    assert_int_equal(stats_now().events_total, 0);
    budget = (struct memory_budget){0};
    catch_up();
    assert_int_equal(stats_now().events_total, 1);
}

static void a_read_at_the_ceiling_cancels_no_watcher(void **state)
{
    static char value[20000];
    memset(value, 'v', sizeof value - 1);
    use_budget();
    put("a", value);
    put("a", value);
    budget =
        (struct memory_budget){.unit = 1 << 20, .bytes[MEMORY_READS] = 4 << 20};
    create((struct watch_create){.key = S("a"), .start_revision = 1});
    catch_up();
    budget = (struct memory_budget){0};
    while (catch_up()) {
    }
    assert_int_equal(stats_now().events_total, 2);
}

static void matching_a_long_key_counts_as_more_work(void **state)
{
    static char key[32001];
    memset(key, 'k', sizeof key - 1);
    use_budget();
    create((struct watch_create){.key = S("k"), .end = S("l"), .no_put = true});
    put(key, "");
    assert_true(stats_now().work_total > 1000);
}

static void watchers_in_descending_order_catch_up_together(void **state)
{
    int passes = 0;
    put_keys(CROWD, "");
    for (int i = CROWD; i > 0; i--) {
        create((struct watch_create){.key = S("other"), .start_revision = i});
    }
    while (catch_up()) {
        passes++;
    }
    assert_int_equal(stats_now().unsynced_count, 0);
    assert_in_range(passes, 0, 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_crowd_gets_a_large_revision_in_many_passes),

        TEST(short_of_memory_ordinary_events_are_still_sent),
        TEST(previous_values_are_not_copied_for_watchers_that_wait),
        TEST(far_above_the_limit_watchers_catch_up_slowly_then_not_at_all),
        TEST(while_memory_is_critical_new_events_wait),
        TEST(a_read_at_the_ceiling_cancels_no_watcher),
        TEST(matching_a_long_key_counts_as_more_work),
        TEST(watchers_in_descending_order_catch_up_together),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
