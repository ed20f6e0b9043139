/* Revisions whose events take much of the memory. */
#include "base/admission/memory.h"
#include "hub.h"
#include "proto/rpc.pb-c.h"

enum { MIB = 1 << 20, VALUE_BYTES = 100000 };

static struct memory_budget budget;
static int64_t free_bytes;

static int64_t measure(int64_t wanted)
{
    return free_bytes - memory_unread(&budget) - budget.bytes[MEMORY_READS];
}

/* Writes the keys as revision 2. */
static void fill(int count, size_t value_size, int64_t free_mib)
{
    static uint8_t value[VALUE_BYTES];
    budget = (struct memory_budget){.unit = 8 * MIB, .measure = measure};
    free_bytes = free_mib * MIB;
    mvcc_begin(f.store.mvcc);
    for (int i = 0; i < count; i++) {
        char key[16];
        snprintf(key, sizeof key, "k%06d", i);
        value[0] = (uint8_t)i;
        mvcc_put(f.store.mvcc, slice_str(key), slice_of(value, value_size), 0,
                 NULL);
    }
    mvcc_end(f.store.mvcc, ++f.index, 1);
    watch_stream_free(f.stream);
    watch_free(f.hub);
    f.hub = watch_new(&(struct watch_config){.mvcc = &f.store.mvcc,
                                             .response_bytes_max = 2 * MIB,
                                             .work_max = 16 * MIB,
                                             .budget = &budget});
    f.stream = watch_stream_new(f.hub, 0, emit, NULL);
}

static void watch_all(bool prev_kv)
{
    create((struct watch_create){
        .key = S("k"), .end = S("l"), .prev_kv = prev_kv});
}

static void settle(void)
{
    for (bool has_more = true; has_more;) {
        uint64_t before = mvcc_work(f.store.mvcc);
        has_more = catch_up();
        assert_in_range(mvcc_work(f.store.mvcc) - before, 0, 6 * MIB);
        watch_check(f.hub);
    }
}

static void delete_all(void)
{
    f.count = 0;
    mvcc_begin(f.store.mvcc);
    mvcc_delete_range(f.store.mvcc, slice_str("k"), slice_str("l"), false, NULL,
                      NULL, NULL);
    mvcc_end(f.store.mvcc, ++f.index, 1);
    watch_notify(f.hub);
    mvcc_flush(f.store.mvcc, NULL, NULL);
    kvdb_drain(f.store.db);
    settle();
}

static void expect_relist(void)
{
    assert_int_equal(f.count, 1);
    assert_non_null(strstr(f.said[0], "0@0 canceled 4 0 cofre: the events"));
    assert_int_equal(budget.refusals.counts[REFUSAL_WATCH], 1);
}

static void watchers_share_all_previous_values(void **state)
{
    fill(200, VALUE_BYTES, 28);
    watch_all(true);
    watch_all(true);
    delete_all();
    expect("0@3 0 200");
    expect("1@3 0 200");
    assert_int_equal(f.distinct, 1);
    Pb__WatchResponse *r =
        pb__watch_response__unpack(NULL, f.last->size, f.last->data);
    assert_int_equal(r->n_events, 200);
    for (size_t i = 0; i < r->n_events; i++) {
        assert_int_equal(r->events[i]->prev_kv->value.len, VALUE_BYTES);
        assert_int_equal(r->events[i]->prev_kv->value.data[0], i);
    }
    pb__watch_response__free_unpacked(r, NULL);
}

static void a_watcher_waits_for_memory_that_responses_hold(void **state)
{
    fill(200, VALUE_BYTES, 28);
    watch_all(true);
    memory_count(&budget, MEMORY_OUTPUT, 10 * MIB);
    delete_all();
    assert_int_equal(f.count, 0);
    assert_true(budget.waits > 0);
    memory_count(&budget, MEMORY_OUTPUT, -10 * MIB);
    settle();
    expect("0@3 0 200");
}

static void
values_that_never_fit_make_only_their_watcher_list_again(void **state)
{
    fill(200, VALUE_BYTES, 16);
    watch_all(true);
    watch_all(false);
    delete_all();
    expect("1@3 0 200");
    expect_relist();
}

static void json_needs_room_for_its_copies(void **state)
{
    fill(200, VALUE_BYTES, 28);
    watch_stream_expect_json(f.stream);
    watch_all(true);
    delete_all();
    expect_relist();
}

static void many_events_do_not_delay_the_watcher_of_one_key(void **state)
{
    fill(150000, 0, 28);
    create((struct watch_create){.key = S("k149999"), .watch_id = 1});
    watch_all(false);
    delete_all();
    expect("0@3 0 150000");
    expect("1@3 0 1");
    create((struct watch_create){
        .key = S("k"), .end = S("l"), .start_revision = 3, .watch_id = 7});
    create((struct watch_create){
        .key = S("k149999"), .start_revision = 3, .watch_id = 8});
    f.count = 0;
    settle();
    expect("8@3 0 1");
    expect("7@3 0 150000");
}

/* Returns while the response is being built from the delta. */
static void begin_fragments(void)
{
    fill(200, VALUE_BYTES, 28);
    create((struct watch_create){.key = S("k000010"),
                                 .end = S("k000190"),
                                 .start_revision = 2,
                                 .fragment = true});
    f.count = 0;
    while (budget.bytes[MEMORY_READS] < 3 * MIB) {
        assert_true(catch_up());
    }
}

static void fragments_continue_across_a_flush(void **state)
{
    begin_fragments();
    put("k000050", "later");
    store_flush(&f.store);
    settle();
    for (int i = 0; i < 8; i++) {
        expect("0@3 fragment 0 20");
    }
    expect("0@3 0 20");
    expect("0@3 0 1");
}

static void canceling_the_watcher_frees_its_response(void **state)
{
    begin_fragments();
    watch_cancel(f.stream, 0);
    settle();
    assert_int_equal(f.count, 1);
    assert_int_equal(budget.bytes[MEMORY_READS], 0);
}

static void a_compaction_ends_the_response(void **state)
{
    begin_fragments();
    put("x", "");
    assert_int_equal(mvcc_compact(f.store.mvcc, 3, NULL, NULL), 0);
    settle();
    expect("0@0 canceled 3 0");
    assert_int_equal(budget.bytes[MEMORY_READS], 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(watchers_share_all_previous_values),
        TEST(a_watcher_waits_for_memory_that_responses_hold),
        TEST(values_that_never_fit_make_only_their_watcher_list_again),
        TEST(json_needs_room_for_its_copies),
        TEST(fragments_continue_across_a_flush),
        TEST(canceling_the_watcher_frees_its_response),
        TEST(a_compaction_ends_the_response),
        TEST(many_events_do_not_delay_the_watcher_of_one_key),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
