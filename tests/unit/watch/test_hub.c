/* Contents and order of watch responses, one rule per test. */
#include "base/rng.h"
#include "hub.h"
#include "proto/rpc.pb-c.h"

static void progress_before_the_history_was_told(void **state)
{
    put("a", "1");
    create((struct watch_create){.key = S("a"), .start_revision = 1});
    expect("0@2 created 0 0");
    watch_progress(f.stream);
    assert_int_equal(f.count, 0);
    catch_up();
    expect("0@2 0 1");
    watch_progress(f.stream);
    expect("-1@2 0 0");
}

static void periodic_progress(void **state)
{
    create((struct watch_create){.key = S("a"), .progress_notify = true});
    create((struct watch_create){.key = S("b"), .progress_notify = true});
    create((struct watch_create){.key = S("c")});
    create((struct watch_create){
        .key = S("d"), .progress_notify = true, .start_revision = 9});
    f.count = 0;
    watch_tick(f.hub, 999);
    assert_int_equal(f.count, 0);
    watch_tick(f.hub, 1101); /* the interval plus the maximum jitter */
    expect("0@1 0 0");
    expect("1@1 0 0");
    assert_int_equal(f.count, 0);
    put("a", "1"); /* no notification, because there were events */
    expect("0@2 0 1");
    watch_tick(f.hub, 2300);
    expect("1@2 0 0");
    assert_int_equal(f.count, 0);
    watch_tick(f.hub, 3500);
    expect("0@2 0 0");
    expect("1@2 0 0");
    /* a full stream gets none */
    f.full = true;
    put("a", "2");
    f.count = 0;
    watch_tick(f.hub, 4700);
    watch_tick(f.hub, 5900);
    assert_int_equal(f.count, 0);
    /* its interval has grown, first to 2 and then to 4 seconds */
    watch_tick(f.hub, 7000);
    f.full = false;
    watch_stream_resume(f.stream);
    f.count = 0;
    watch_tick(f.hub, 10900);
    assert_int_equal(f.count, 0);
    watch_tick(f.hub, 11500);
    assert_true(f.count > 0);
    /* and shrinks again while the client keeps up */
    watch_tick(f.hub, 16000);
    watch_tick(f.hub, 18500);
    f.count = 0;
    watch_tick(f.hub, 19700);
    assert_true(f.count > 0);
}

/* The notifications alone fill the stream of a client that does not read. */
static void progress_fills_a_stream(void **state)
{
    create((struct watch_create){.key = S("a"), .progress_notify = true});
    create((struct watch_create){.key = S("b"), .progress_notify = true});
    f.count = 0;
    f.full = true;
    for (uint64_t ms = 1200; ms < 12000; ms += 1200) {
        watch_tick(f.hub, ms);
    }
    expect("0@1 0 0");
    expect("1@1 0 0");
    assert_int_equal(f.count, 0);
}

static void one_encoding_for_all(void **state)
{
    create((struct watch_create){.key = S("a")});
    create((struct watch_create){.key = S("a"), .end = S("c")});
    create(
        (struct watch_create){.key = S("a"), .end = S("c"), .prev_kv = true});
    f.count = 0;
    put("a", "1"); /* with a creation prev_kv has no effect */
    assert_int_equal(f.count, 3);
    assert_int_equal(f.distinct, 1);
    f.distinct = 0;
    put("a", "2");
    assert_int_equal(f.count, 6);
    assert_int_equal(f.distinct, 2);
}

/* A pass reads a limited number of revisions. Watchers that are nearly up to
 * date are not delayed by those that are far behind. */
static void catch_up_in_slices(void **state)
{
    for (int i = 0; i < 2500; i++) {
        put(i % 2 ? "a" : "b", "v");
    }
    create((struct watch_create){.key = S("a"), .start_revision = 1});
    create((struct watch_create){.key = S("b"), .start_revision = 2500});
    create((struct watch_create){.key = S("nothing"), .start_revision = 1});
    f.count = 0;
    assert_true(catch_up());
    expect("0@2501 0 1000");
    assert_int_equal(f.count, 0);
    assert_true(catch_up());
    expect("1@2501 0 1");
    int passes = 2;
    while (catch_up()) {
        passes++;
    }
    expect("0@2501 0 250");
    assert_int_equal(f.count, 0);
    assert_true(passes < 10);
}

/* Watchers of the same keys share one encoding, unless their filters differ. */
static void one_history_for_all(void **state)
{
    for (int i = 0; i < 10; i++) {
        put("a", "v");
    }
    for (int i = 0; i < 20; i++) {
        create((struct watch_create){
            .key = S("a"), .start_revision = 1, .prev_kv = i >= 10});
    }
    create((struct watch_create){
        .key = S("a"), .start_revision = 1, .no_put = true});
    create((struct watch_create){.key = S("a"), .start_revision = 5});
    f.count = f.distinct = 0;
    assert_false(catch_up());
    assert_int_equal(f.count, 21);
    assert_int_equal(f.distinct, 3);
    expect("0@11 0 10");
    assert_string_equal(f.said[19], "21@11 0 7");
}

/* With many watchers a pass reads fewer revisions, and all watchers receive all
 * events. */
static void many_catch_up(void **state)
{
    enum { WATCHERS = 1500, PUTS = 300 };
    for (int i = 0; i < PUTS; i++) {
        put("a", "v");
    }
    for (int i = 0; i < WATCHERS; i++) {
        create((struct watch_create){.key = S("a"), .start_revision = 1});
    }
    int seen = 0;
    bool more = true;
    while (more) {
        f.count = 0;
        more = catch_up();
        int events = 0;
        for (int i = 0; i < f.count; i++) {
            int count;
            assert_int_equal(sscanf(f.said[i], "%*d@%*d 0 %d", &count), 1);
            events += count;
        }
        assert_in_range(events, 1, WATCH_PASS_PAIRS_MAX + WATCHERS);
        seen += events;
    }
    assert_int_equal(seen, WATCHERS * PUTS);
}

/* Blocked streams are skipped and do not delay others. */
static void full_streams_catch_up_later(void **state)
{
    put("a", "v");
    put("a", "v");
    f.full = true;
    create((struct watch_create){.key = S("a"), .start_revision = 1});
    create((struct watch_create){.key = S("a"), .start_revision = 1});
    catch_up();
    f.full = false;
    struct watch_stream *other = watch_stream_new(f.hub, 0, emit, NULL);
    struct watch_create c = {.key = S("a"), .start_revision = 1, .watch_id = 7};
    watch_create(other, &c);
    f.count = 0;
    assert_false(catch_up());
    expect("7@3 0 2");
    assert_int_equal(f.count, 0);
    watch_stream_resume(f.stream);
    assert_false(catch_up());
    expect("1@3 0 2");
    watch_stream_free(other);
}

static void fragments(void **state)
{
    static char value[100];
    memset(value, 'x', sizeof value - 1);
    create(
        (struct watch_create){.key = S("a"), .end = S("\0"), .fragment = true});
    create((struct watch_create){.key = S("a"), .end = S("\0")});
    f.count = 0;
    mvcc_begin(f.store.mvcc);
    for (int i = 0; i < 5; i++) {
        mvcc_put(f.store.mvcc, slice_str((char[]){(char)('a' + i), 0}),
                 slice_str(value), 0, NULL);
    }
    mvcc_end(f.store.mvcc, ++f.index, 1);
    f.full = true; /* all fragments of a response are sent anyway */
    watch_notify(f.hub);
    expect("0@2 fragment 0 2");
    expect("0@2 fragment 0 2");
    expect("0@2 0 1");
    assert_int_equal(f.count, 0);
    f.full = false;
    watch_stream_resume(f.stream);
    catch_up();
    expect("1@2 0 5");
}

static void store_replaced(void **state)
{
    put("a", "1");
    create((struct watch_create){.key = S("a")});
    create((struct watch_create){.key = S("a"), .start_revision = 6});
    f.count = 0;
    /* The store is replaced by a snapshot with later revisions of the same
     * history. */
    struct test_store old = f.store;
    store_new(&f.store);
    for (int i = 0; i < 3; i++) {
        struct mvcc_stat stat;
        mvcc_begin(f.store.mvcc);
        int err = mvcc_stat(f.store.mvcc, slice_str("a"), &stat);
        mvcc_put(f.store.mvcc, slice_str("a"), slice_str("x"), 0,
                 err ? NULL : &stat);
        mvcc_end(f.store.mvcc, ++f.index, 1);
    }
    store_close(&old);
    watch_resync(f.hub);
    assert_true(watch_wants_catch_up(f.hub));
    while (catch_up()) {
    }
    expect("0@4 0 2");
    watch_check(f.hub);
    /* no progress, because the other watcher has not begun */
    watch_progress(f.stream);
    assert_int_equal(f.count, 0);
    put("a", "5");
    expect("0@5 0 1");
    put("a", "6");
    expect("1@6 0 1");
    expect("0@6 0 1");
    assert_int_equal(f.count, 0);
}

/* Many overlapping ranges; the result is compared with a check of each range.
 */
static void many_ranges(void **state)
{
    enum { RANGES = 400 };
    struct rng rng = {5};
    static struct {
        uint8_t from, to; /* to 0: no end; to == from: the key alone */
        bool gone;
    } ranges[RANGES];
    for (int i = 0; i < RANGES; i++) {
        uint8_t from = (uint8_t)(1 + rng_below(&rng, 200));
        uint8_t to = (uint8_t)(from + rng_below(&rng, 50));
        ranges[i].from = from;
        ranges[i].to = rng_below(&rng, 10) ? to : 0;
        uint8_t none = 0;
        create((struct watch_create){
            .key = {&from, 1},
            .end = {ranges[i].to ? &to : &none, to != from},
            .watch_id = i + 1});
        if (to == from) {
            ranges[i].to = from;
        }
        f.count = 0;
    }
    for (int round = 0; round < 600; round++) {
        int i = (int)rng_below(&rng, RANGES);
        if (round % 3 == 0 && !ranges[i].gone) {
            ranges[i].gone = true;
            watch_cancel(f.stream, i + 1);
        }
        f.count = 0;
        uint8_t key = (uint8_t)(1 + rng_below(&rng, 255));
        put((char[]){(char)key, 0}, "");
        int want = 0;
        for (int k = 0; k < RANGES; k++) {
            bool one = ranges[k].to == ranges[k].from;
            want += !ranges[k].gone && key >= ranges[k].from &&
                    (one ? key == ranges[k].from
                         : ranges[k].to == 0 || key < ranges[k].to);
        }
        assert_int_equal(f.count, want);
    }
}

/* If many streams are behind, the hub reads the history once for all of them,
 * instead of one I/O thread for each. */
static void few_are_offloaded_and_many_stay_together(void **state)
{
    enum { OTHERS = WATCH_OFFLOAD_STREAMS_MAX + 1 };
    struct watch_stream *others[OTHERS];
    struct arena arena;
    arena_init(&arena);
    for (int i = 0; i < 30; i++) {
        put("a", "1");
    }
    store_flush(&f.store);
    create((struct watch_create){.key = S("a"), .start_revision = 2});
    struct mvcc_view *view =
        mvcc_view_of_history(f.store.mvcc, &arena, 0, NULL);
    for (int i = 0; i <= OTHERS; i++) {
        struct watch_offload *offload =
            watch_offload_new(f.stream, mvcc_view_store(view), 1, emit, NULL);
        assert_int_equal(offload != NULL, i < OTHERS);
        if (offload) {
            watch_offload_end(offload);
        }
        if (i < OTHERS) {
            others[i] = watch_stream_new(f.hub, 0, emit, NULL);
            watch_create(others[i], &(struct watch_create){
                                        .key = S("a"), .start_revision = 2});
        }
    }
    mvcc_view_free(view);
    arena_release(&arena);
    for (int i = 0; i < OTHERS; i++) {
        watch_stream_free(others[i]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(progress_before_the_history_was_told),
        TEST(periodic_progress),
        TEST(progress_fills_a_stream),
        TEST(one_encoding_for_all),
        TEST(catch_up_in_slices),
        TEST(one_history_for_all),
        TEST(many_catch_up),
        TEST(full_streams_catch_up_later),
        TEST(fragments),
        TEST(store_replaced),
        TEST(many_ranges),
        TEST(few_are_offloaded_and_many_stay_together),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
