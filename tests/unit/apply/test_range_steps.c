/* A range that is read in steps must have the same result as one read at once,
 * for any size of the steps and with writes between them. */
#include "fixture.h"

enum { KEYS = 40 };

static const char *key_of(int i)
{
    static char key[16];
    snprintf(key, sizeof key, "k%03d", i);
    return key;
}

/* Each key once, even keys a second time; every fifth key is deleted. */
static void fill(struct fixture *f)
{
    fx_open(f);
    for (int i = 0; i < KEYS; i++) {
        fx_put(f, key_of(i), "1", 0);
    }
    for (int i = 0; i < KEYS; i += 2) {
        fx_put(f, key_of(i), "22", 0);
    }
    for (int i = 0; i < KEYS; i += 5) {
        fx_delete(f, key_of(i), "");
    }
}

static const char *stepped(struct fixture *f, const struct proto_range *range,
                           int64_t keys, bool writes)
{
    struct buf body = BUF_INIT(1 << 20), text = BUF_INIT(1 << 20);
    struct apply_range_job job;
    assert_int_equal(apply_range_begin(f->store.mvcc, range, &job), 0);
    for (int round = 1; !job.done; round++) {
        assert_true(round < 10 * KEYS);
        job.pause_sent = job.sent + keys;
        assert_int_equal(apply_range_step(f->store.mvcc, &job, &body), 0);
        assert_int_equal(job.paused, !job.done);
        if (writes && !job.done) {
            fx_put(f, key_of(round % KEYS), "later", 0);
            fx_delete(f, key_of((round * 7) % KEYS), "");
        }
    }
    apply_range_end(&job);
    Pb__RangeResponse *r =
        pb__range_response__unpack(NULL, body.size, body.data);
    assert_non_null(r);
    fx_print_range(&text, r);
    pb__range_response__free_unpacked(r, NULL);
    buf_release(&body);
    return fx_text(&text);
}

#define KEY(k) .key = {(const uint8_t *)(k), sizeof(k) - 1}
#define END(k) .end = {(const uint8_t *)(k), sizeof(k) - 1}
#define ALL .key = {(const uint8_t *)"\0", 1}, .end = {(const uint8_t *)"\0", 1}

static const struct proto_range ranges[] = {
    {ALL},
    {ALL, .limit = 1},
    {ALL, .limit = 7},
    {ALL, .limit = 32}, /* the number of existing keys */
    {ALL, .limit = 31},
    {ALL, .limit = 33},
    {ALL, .limit = -4},
    {ALL, .count_only = true},
    {ALL, .count_only = true, .sort_order = 2},
    {ALL, .keys_only = true, .limit = 3},
    {ALL, .sort_order = 1},
    {ALL, .revision = 20},
    {ALL, .revision = 50, .limit = 20},
    {ALL, .min_mod_revision = 30, .limit = 3},
    {ALL, .max_create_revision = 11},
    {ALL, .max_create_revision = 4, .limit = 1},
    {KEY("k005"), END("k020")},
    {KEY("k020"), END("k005")},
    {KEY("x"), END("y")},
    {KEY("k039"), END("\0")},
};

static void each(struct fixture *f, int64_t keys, bool writes)
{
    for (size_t i = 0; i < sizeof ranges / sizeof *ranges; i++) {
        char want[4096];
        snprintf(want, sizeof want, "%s", fx_range(f, &ranges[i]));
        const char *got = stepped(f, &ranges[i], keys, writes);
        if (strcmp(got, want) != 0) {
            fail_msg("range %zu: got '%s', want '%s'", i, got, want);
        }
    }
}

static void steps_of_all_sizes(void **state)
{
    struct fixture f;
    fill(&f);
    for (int round = 0; round < 2; round++) {
        each(&f, 1, false);
        each(&f, 3, false);
        each(&f, 1000, false);
        store_flush(&f.store);
    }
    fx_stop(&f);
}

static void writes_in_between_are_not_seen(void **state)
{
    struct fixture f;
    fill(&f);
    each(&f, 2, true);
    store_flush(&f.store);
    each(&f, 1, true);
    fx_stop(&f);
}

/* More keys than a step reads, in every order. The order must be that of a
 * stable sort of all keys. */
static void sorted_in_steps(void **state)
{
    enum { MANY = 9001 };
    struct fixture f;
    fx_open(&f);
    for (int i = 0; i < MANY; i++) {
        char key[16], value[16];
        snprintf(key, sizeof key, "k%05d", i);
        snprintf(value, sizeof value, "%04d", i * 7919 % 1000);
        fx_put(&f, key, value, 0);
    }
    store_flush(&f.store);
    for (int i = 0; i < 12; i++) {
        struct proto_range range = {ALL,
                                    .sort_target = i % 3 == 0   ? 0
                                                   : i % 3 == 1 ? 4
                                                                : 3,
                                    .sort_order = i % 2 || i % 3 == 0 ? 2 : 1,
                                    .limit = i < 6 ? 0 : 5000,
                                    .keys_only = i % 4 == 3};
        struct buf body = BUF_INIT(4 << 20);
        assert_int_equal(apply_range(f.apply, &range, &body), 0);
        Pb__RangeResponse *r =
            pb__range_response__unpack(NULL, body.size, body.data);
        assert_int_equal(r->n_kvs, range.limit ? range.limit : MANY);
        assert_int_equal(r->count, MANY);
        assert_int_equal(r->more, range.limit != 0);
        for (size_t n = 1; n < r->n_kvs; n++) {
            int a, b; /* numbers in the names of the keys */
            assert_int_equal(
                sscanf((char *)r->kvs[n - 1]->key.data, "k%5d", &a), 1);
            assert_int_equal(sscanf((char *)r->kvs[n]->key.data, "k%5d", &b),
                             1);
            int by_value = a * 7919 % 1000 - b * 7919 % 1000;
            int order = range.sort_target == 4 && by_value ? by_value : a - b;
            bool is_tie = range.sort_target == 4 && by_value == 0;
            assert_true(range.sort_order == 2 && !is_tie ? order > 0
                                                         : order < 0);
        }
        pb__range_response__free_unpacked(r, NULL);
        buf_release(&body);
    }
    fx_stop(&f);
}

static void sort_with_a_limit_holds_few_values(void **state)
{
    enum { MANY = 2000, VALUE_BYTES = 20000 };
    static char value[VALUE_BYTES];
    const struct proto_range range = {ALL, .sort_target = 4, .sort_order = 1,
                                      .limit = 3, .keys_only = true};
    struct buf body = BUF_INIT(1 << 20);
    struct apply_range_job job;
    struct fixture f;
    fx_open(&f);
    for (int i = 0; i < MANY; i++) {
        snprintf(value, sizeof value, "%04d%0*d", (i + 1000) % MANY,
                 VALUE_BYTES - 10, 0);
        fx_put(&f, key_of(i), value, 0);
    }
    store_flush(&f.store);
    store_look_ms = 2;
    assert_int_equal(apply_range_begin(f.store.mvcc, &range, &job), 0);
    while (!job.done) {
        assert_int_equal(apply_range_step(f.store.mvcc, &job, &body), 0);
        assert_in_range(apply_range_held_bytes(&job), 0,
                        MANY * VALUE_BYTES / 10);
    }
    store_look_ms = 0;
    apply_range_end(&job);
    Pb__RangeResponse *r =
        pb__range_response__unpack(NULL, body.size, body.data);
    assert_true(r->n_kvs == 3 && r->more && r->count == MANY);
    assert_memory_equal(r->kvs[0]->key.data, "k1000", 5);
    assert_memory_equal(r->kvs[2]->key.data, "k1002", 5);
    pb__range_response__free_unpacked(r, NULL);
    buf_release(&body);
    fx_stop(&f);
}

/* The step's time is over after the large value. */
static void sorted_single_key_has_no_next_key(void **state)
{
    static char value[200000];
    const struct proto_range range = {KEY("k"), .sort_target = 4,
                                      .sort_order = 1};
    struct buf body = BUF_INIT(1 << 20);
    struct apply_range_job job;
    struct fixture f;
    Pb__PutRequest next = PB__PUT_REQUEST__INIT;
    Pb__InternalRaftRequest request = PB__INTERNAL_RAFT_REQUEST__INIT;
    fx_open(&f);
    memset(value, 'v', sizeof value - 1);
    fx_put(&f, "k", value, 0);
    next.key = proto_binary(slice_of("k", 2));
    request.put = &next;
    assert_int_equal(fx_run(&f, &request), 0);
    store_look_ms = 10;
    assert_int_equal(apply_range_begin(f.store.mvcc, &range, &job), 0);
    while (!job.done) {
        assert_int_equal(apply_range_step(f.store.mvcc, &job, &body), 0);
    }
    store_look_ms = 0;
    assert_int_equal(job.count, 1);
    apply_range_end(&job);
    buf_release(&body);
    fx_stop(&f);
}

static void refused_and_cut_off(void **state)
{
    struct fixture f;
    fill(&f);
    struct apply_range_job job;
    struct proto_range all = {ALL, .revision = 1000};
    assert_int_equal(apply_range_begin(f.store.mvcc, &all, &job), ERR_FUTURE);
    all.revision = 10;
    struct buf body = BUF_INIT(1 << 20);
    assert_int_equal(apply_range_begin(f.store.mvcc, &all, &job), 0);
    job.pause_sent = 2;
    assert_int_equal(apply_range_step(f.store.mvcc, &job, &body), 0);
    assert_true(job.paused);
    int64_t revision = mvcc_revision(f.store.mvcc);
    mvcc_begin(f.store.mvcc);
    assert_int_equal(mvcc_compact(f.store.mvcc, revision, NULL, NULL), 0);
    mvcc_end(f.store.mvcc, ++f.index, 1);
    assert_int_equal(apply_range_step(f.store.mvcc, &job, &body),
                     ERR_COMPACTED);
    apply_range_end(&job);
    assert_int_equal(apply_range_begin(f.store.mvcc, &all, &job),
                     ERR_COMPACTED);
    buf_release(&body);
    fx_stop(&f);
}

/* Interrupts the range as RangeStream does between its messages. */
static void pauses(void **state)
{
    struct fixture f;
    fill(&f);
    struct apply_range_job job;
    struct proto_range all = {ALL, .limit = 9};
    struct buf body = BUF_INIT(1 << 20);
    assert_int_equal(apply_range_begin(f.store.mvcc, &all, &job), 0);
    job.pause_sent = 4;
    assert_int_equal(apply_range_step(f.store.mvcc, &job, &body), 0);
    assert_true(job.paused);
    assert_int_equal(job.sent, 4);
    job.pause_sent = 0;
    job.pause_bytes = body.size + 1;
    assert_int_equal(apply_range_step(f.store.mvcc, &job, &body), 0);
    assert_true(job.paused);
    assert_int_equal(job.sent, 5);
    job.pause_bytes = 0;
    job.pause_sent = 9; /* the limit is reached, so only counting remains */
    assert_int_equal(apply_range_step(f.store.mvcc, &job, &body), 0);
    assert_true(job.done);
    assert_false(job.paused);
    assert_true(job.more);
    assert_int_equal(job.sent, 9);
    assert_int_equal(job.count, 32);
    apply_range_end(&job);
    buf_release(&body);
    fx_stop(&f);
}

/* A step also ends after many deleted keys. */
static void deleted_keys_take_steps(void **state)
{
    struct fixture f;
    fx_open(&f);
    for (int i = 0; i < 2 * APPLY_STEP_KEYS + 1; i++) {
        char key[16];
        snprintf(key, sizeof key, "k%06d", i);
        fx_put(&f, key, "1", 0);
    }
    fx_delete(&f, "k", "l");
    fx_put(&f, "kz", "2", 0);
    struct apply_range_job job;
    struct proto_range all = {ALL};
    struct buf body = BUF_INIT(1 << 20);
    assert_int_equal(apply_range_begin(f.store.mvcc, &all, &job), 0);
    int steps = 0;
    for (; !job.done; steps++) {
        assert_int_equal(apply_range_step(f.store.mvcc, &job, &body), 0);
    }
    assert_int_equal(steps, 3);
    assert_int_equal(job.count, 1);
    assert_int_equal(job.sent, 1);
    apply_range_end(&job);
    buf_release(&body);
    fx_stop(&f);
}

/* Runs all steps and returns their number. */
static int step_to_end(struct fixture *f, const struct proto_range *range,
                       struct buf *answer)
{
    struct apply_range_job job;
    int steps = 0;
    buf_reset(answer, 1 << 20);
    assert_int_equal(apply_range_begin(f->store.mvcc, range, &job), 0);
    for (; !job.done; steps++) {
        assert_true(steps < 1000);
        assert_int_equal(apply_range_step(f->store.mvcc, &job, answer), 0);
    }
    apply_range_end(&job);
    return steps;
}

/* A step ends when its time is over, so that reads from a slow disk do not
 * block other calls. */
static void time_ends_a_step(void **state)
{
    static const struct proto_range some[] = {
        {ALL},
        {ALL, .keys_only = true},
        {ALL, .count_only = true},
        {ALL, .sort_order = 2},
        {ALL, .sort_target = 4, .sort_order = 1},
        {ALL, .min_mod_revision = 250},
    };
    struct fixture f;
    struct buf fast = BUF_INIT(1 << 20), slow = BUF_INIT(1 << 20);
    fx_open(&f);
    for (int i = 0; i < 300; i++) {
        char key[16], value[400];
        snprintf(key, sizeof key, "k%03d", i);
        memset(value, 'a' + i % 26, sizeof value - 1);
        value[sizeof value - 1] = '\0';
        fx_put(&f, key, value, 0);
    }
    store_flush(&f.store);
    for (size_t i = 0; i < sizeof some / sizeof *some; i++) {
        int few = step_to_end(&f, &some[i], &fast);
        store_look_ms = 2;
        int many = step_to_end(&f, &some[i], &slow);
        store_look_ms = 0;
        assert_true(slice_eq(buf_slice(&slow), buf_slice(&fast)));
        assert_true(many > few);
        assert_true(many < 150); /* each step reads some keys */
    }
    buf_release(&fast);
    buf_release(&slow);
    fx_stop(&f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(time_ends_a_step),
        cmocka_unit_test(steps_of_all_sizes),
        cmocka_unit_test(writes_in_between_are_not_seen),
        cmocka_unit_test(sorted_in_steps),
        cmocka_unit_test(sorted_single_key_has_no_next_key),
        cmocka_unit_test(sort_with_a_limit_holds_few_values),
        cmocka_unit_test(refused_and_cut_off),
        cmocka_unit_test(pauses),
        cmocka_unit_test(deleted_keys_take_steps),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
