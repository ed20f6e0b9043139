/* Revisions whose events take much of the memory. */
#include "hub.h"
#include "proto/rpc.pb-c.h"

enum { MIB = 1 << 20, VALUE_BYTES = 100000 };

static struct unread unread;
static int64_t free_bytes;

static int64_t measure(int64_t wanted)
{
    return free_bytes - unread_total(&unread);
}

/* Writes the keys as revision 2. */
static void fill(int count, size_t value_size, int64_t free_mib)
{
    static uint8_t value[VALUE_BYTES];
    unread = (struct unread){.max = 8 * MIB, .measure = measure};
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
    f.hub = watch_new(&(struct watch_config){
        .mvcc = &f.store.mvcc, .work_max = MIB, .unread = &unread});
    f.stream = watch_stream_new(f.hub, 0, emit, NULL);
}

static void watch_all(bool prev_kv)
{
    create((struct watch_create){
        .key = S("k"), .end = S("l"), .prev_kv = prev_kv});
}

static void settle(void)
{
    for (int ticks = 0; ticks < 3; ticks++) {
        for (int passes = 0; catch_up(); passes++) {
            assert_true(passes < 10);
        }
        watch_check(f.hub);
        watch_tick(f.hub, 0);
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
    assert_int_equal(unread.refusals.counts[REFUSAL_WATCH], 1);
}

static void watchers_share_all_previous_values(void **state)
{
    fill(200, VALUE_BYTES, 24);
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
    fill(200, VALUE_BYTES, 24);
    watch_all(true);
    unread_count_used(&unread, 10 * MIB);
    delete_all();
    assert_int_equal(f.count, 0);
    assert_true(unread.waits > 0);
    unread_count_used(&unread, -10 * MIB);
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
    fill(200, VALUE_BYTES, 24);
    watch_stream_expect_json(f.stream);
    watch_all(true);
    delete_all();
    expect_relist();
}

static void too_many_events_do_not_affect_the_watcher_of_one_key(void **state)
{
    fill(80000, 0, 0);
    watch_all(false);
    create((struct watch_create){.key = S("k079999")});
    delete_all();
    expect("1@3 0 1");
    expect_relist();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(watchers_share_all_previous_values),
        TEST(a_watcher_waits_for_memory_that_responses_hold),
        TEST(values_that_never_fit_make_only_their_watcher_list_again),
        TEST(json_needs_room_for_its_copies),
        TEST(too_many_events_do_not_affect_the_watcher_of_one_key),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
