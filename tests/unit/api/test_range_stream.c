/* RangeStream with concurrent writes, slow clients and several I/O threads. */
#include "fakes.h"

enum { VALUE_BYTES = 100 };

/* the I/O thread of new connections, as in struct grpc_call */
static int thread;

static void fill(int count)
{
    static char value[VALUE_BYTES];
    for (int i = 0; i < count; i++) {
        char key[16];
        snprintf(key, sizeof key, "k%05d", i);
        mvcc_begin(fake.store.mvcc);
        assert_int_equal(mvcc_put(fake.store.mvcc, slice_str(key),
                                  slice_of(value, sizeof value), 0, NULL),
                         0);
        mvcc_end(fake.store.mvcc, ++fake.index, 1);
    }
}

static void put_one(const char *key)
{
    mvcc_begin(fake.store.mvcc);
    assert_int_equal(
        mvcc_put(fake.store.mvcc, slice_str(key), slice_str("x"), 0, NULL), 0);
    mvcc_end(fake.store.mvcc, ++fake.index, 1);
}

static void compact_all(void)
{
    int64_t revision = mvcc_revision(fake.store.mvcc);
    mvcc_begin(fake.store.mvcc);
    assert_int_equal(mvcc_compact(fake.store.mvcc, revision, NULL, NULL), 0);
    mvcc_end(fake.store.mvcc, ++fake.index, 1);
}

static Pb__RangeRequest all(void)
{
    Pb__RangeRequest q = PB__RANGE_REQUEST__INIT;
    q.key = data_of("k");
    q.range_end = data_of("l");
    q.serializable = true;
    return q;
}

/* Runs one slice on the I/O thread. */
static void run_work(struct grpc_call *c)
{
    bool (*work)(struct grpc_call * c, void *ctx) = c->work;
    if (work(c, c->work_ctx)) {
        void (*returned)(struct grpc_call * c, void *ctx) = c->returned;
        c->work = NULL;
        c->returned = NULL;
        if (returned) {
            returned(c, c->work_ctx);
        }
    }
}

static void run_slices(struct grpc_call *c)
{
    while (c->work ||
           !fair_queue_is_idle(&fake.api->scheduler->queues[QUEUE_SLICE])) {
        assert_false(c->finished);
        if (c->work) {
            run_work(c);
        } else {
            api_run_scheduler(fake.api);
        }
    }
}

static void begin(struct grpc_call *c, const Pb__RangeRequest *q)
{
    call_init(c, "/etcdserverpb.KV/RangeStream");
    assert_true(api_intercept(fake.api, c));
    c->thread = thread;
    call_pb(c, q);
    while (c->work && c->count == 0) {
        run_work(c);
    }
}

static size_t kv_count(const struct grpc_call *c, uint32_t n)
{
    Pb__RangeStreamResponse *r =
        call_answer(c, n, &pb__range_stream_response__descriptor);
    const Pb__RangeResponse *rr = r->range_response;
    size_t count = rr->n_kvs;
    bool last = n + 1 == c->count && c->finished;
    assert_int_equal(rr->header != NULL, last);
    if (!last) {
        assert_false(rr->more);
        assert_int_equal(rr->count, 0);
    }
    FREE(r);
    return count;
}

static void check_last(const struct grpc_call *c, int64_t revision,
                       int64_t count, bool more)
{
    assert_true(c->finished);
    assert_int_equal(c->code, GRPC_OK);
    Pb__RangeStreamResponse *r =
        call_answer(c, c->count - 1, &pb__range_stream_response__descriptor);
    check_header(r->range_response->header, revision);
    assert_int_equal(r->range_response->count, count);
    assert_int_equal(r->range_response->more, more);
    FREE(r);
}

/* Checks that the stream had every key exactly once. */
static void check_all(const struct grpc_call *c, int keys)
{
    size_t sum = 0;
    for (uint32_t i = 0; i < c->count; i++) {
        sum += kv_count(c, i);
    }
    assert_int_equal(sum, keys);
    check_last(c, keys + 1, keys, false);
}

static void stream_waits_for_its_reader(void **state)
{
    fill(100);
    struct grpc_call c;
    Pb__RangeRequest q = all();
    call_init(&c, "/etcdserverpb.KV/RangeStream");
    assert_true(api_intercept(fake.api, &c));
    c.queued = API_STREAM_QUEUE_BYTES + 1;
    call_pb(&c, &q);
    assert_int_equal(c.count, 1);
    assert_true(fair_queue_is_idle(&fake.api->scheduler->queues[QUEUE_SLICE]));
    assert_non_null(c.resume);
    put_one("kk");
    c.resume(&c);
    api_run_scheduler(fake.api);
    assert_int_equal(c.count, 2);
    assert_true(fair_queue_is_idle(&fake.api->scheduler->queues[QUEUE_SLICE]));
    /* The revision is compacted while the client does not read, after data was
     * sent. */
    compact_all();
    c.resume(&c);
    api_run_scheduler(fake.api);
    assert_true(c.finished);
    assert_int_equal(c.code, 11);
    assert_int_equal(c.count, 2);
    call_end(&c);
    /* The client cancels the call during its linearizable read. */
    call_init(&c, "/etcdserverpb.KV/RangeStream");
    assert_true(api_intercept(fake.api, &c));
    q.serializable = false;
    call_pb(&c, &q);
    call_end(&c);
    assert_true(list_empty(&fake.reads));
}

/* The I/O thread reads and sends in rounds during writes. There are so many
 * recent changes that each round has a view of only a part of the range. */
static void offloaded_in_rounds(void **state)
{
    enum { KEYS = 5000 };
    fill(KEYS);
    struct grpc_call c;
    Pb__RangeRequest q = all();
    q.keys_only = true;
    begin(&c, &q);
    int rounds = 0;
    while (!c.finished) {
        bool was_offloaded = c.work != NULL;
        put_one("kzz");
        if (was_offloaded) {
            run_work(&c);
        } else {
            api_run_scheduler(fake.api);
        }
        rounds += was_offloaded && !c.work;
        if (rounds == 2 && was_offloaded) {
            store_flush(&fake.store);
        }
    }
    assert_in_range(rounds, 3, 10);
    check_all(&c, KEYS);
    call_end(&c);
}

/* Replaces the store by another one with the same keys, as after a snapshot
 * from the leader. */
static void replace_store(int keys)
{
    struct test_store old = fake.store;
    store_new(&fake.store);
    fill(keys);
    assert_int_equal(apply_load(fake.apply), 0);
    watch_resync(fake.hub);
    api_store_replaced(fake.api);
    store_close(&old);
}

/* The store is replaced in the middle of a stream. */
static void store_is_replaced(void **state)
{
    enum { KEYS = 5000 };
    for (int sorted = 0; sorted < 2; sorted++) {
        world_free(state);
        world_new(state);
        fill(KEYS);
        struct grpc_call c;
        Pb__RangeRequest q = all();
        q.keys_only = true;
        q.sort_target = sorted ? PB__RANGE_REQUEST__SORT_TARGET__MOD : 0;
        begin(&c, &q);
        replace_store(KEYS);
        put_one("kzz");
        run_slices(&c);
        check_all(&c, KEYS);
        call_end(&c);
    }
}

/* There is no view of the store while the client does not read. */
static void offloaded_to_a_slow_reader(void **state)
{
    fill(100);
    struct grpc_call c;
    Pb__RangeRequest q = all();
    call_init(&c, "/etcdserverpb.KV/RangeStream");
    assert_true(api_intercept(fake.api, &c));
    c.thread = thread;
    c.queued = API_STREAM_QUEUE_BYTES + 1;
    call_pb(&c, &q);
    assert_non_null(c.work);
    run_work(&c);
    assert_int_equal(c.count, 1);
    assert_null(c.work);
    assert_non_null(c.resume);
    assert_true(fair_queue_is_idle(&fake.api->scheduler->queues[QUEUE_SLICE]));
    c.resume(&c);
    api_run_scheduler(fake.api);
    run_work(&c);
    assert_int_equal(c.count, 2);
    put_one("kk");
    compact_all();
    c.resume(&c);
    api_run_scheduler(fake.api);
    assert_int_equal(c.code, 11);
    assert_int_equal(c.count, 2);
    call_end(&c);
}

/* The client cancels the call while the I/O thread works on it. */
static void offloaded_and_gone(void **state)
{
    fill(5000);
    struct grpc_call c;
    Pb__RangeRequest q = all();
    for (int i = 0; i < 2; i++) {
        q.sort_target = i ? PB__RANGE_REQUEST__SORT_TARGET__VALUE : 0;
        begin(&c, &q);
        /* The loop reads a sorted range, and the I/O thread only sends it. */
        assert_int_equal(c.work == NULL, i);
        for (int pass = 0; c.work == NULL; pass++) {
            assert_true(pass < 100);
            api_run_scheduler(fake.api);
        }
        c.over = true;
        c.method->on_end(&c);
        run_work(&c);
        assert_null(c.work);
        assert_true(
            fair_queue_is_idle(&fake.api->scheduler->queues[QUEUE_SLICE]));
        buf_release(&c.sent);
        arena_release(&c.arena);
    }
}

static void begin_listing(struct grpc_call *c, const Pb__RangeRequest *q)
{
    call_init(c, "/etcdserverpb.KV/RangeStream");
    c->metadata[0] = API_LISTING_KEY;
    c->metadata[1] = "1";
    c->thread = thread;
    assert_true(api_intercept(fake.api, c));
    call_pb(c, q);
    run_slices(c);
    assert_true(c->finished && c->code == GRPC_OK);
}

/* `expected` has each name, followed by a space. */
static void check_listing(const Pb__RangeRequest *q, const char *expected)
{
    struct grpc_call c;
    struct buf names = BUF_INIT(SIZE_MAX);
    begin_listing(&c, q);
    for (uint32_t n = 0; n < c.count; n++) {
        Pb__RangeStreamResponse *r =
            call_answer(&c, n, &pb__range_stream_response__descriptor);
        for (size_t i = 0; i < r->range_response->n_kvs; i++) {
            buf_append_slice(&names,
                             proto_slice(r->range_response->kvs[i]->key));
            buf_append_byte(&names, ' ');
        }
        FREE(r);
    }
    buf_append_byte(&names, 0);
    assert_string_equal((char *)names.data, expected);
    buf_release(&names);
    call_end(&c);
}

static void a_listing_has_one_name_for_each_subdirectory(void **state)
{
    static const char *const keys[] = {"/x",    "d/",      "d//x",  "d/a",
                                       "d/a.b", "d/a/",    "d/a/1", "d/a/2/3",
                                       "d/a0",  "d/b/c/d", "d0"};
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) {
        put_one(keys[i]);
    }
    Pb__RangeRequest q = all();
    q.key = data_of("d/");
    q.range_end = data_of("d0");
    check_listing(&q, "d/ d// d/a d/a.b d/a/ d/a0 d/b/ ");
    q.revision = 5;
    check_listing(&q, "d/ d// d/a ");
    q.revision = 0;
    q.limit = 3; /* A stream with a limit ignores the metadata. */
    check_listing(&q, "d/ d//x d/a ");
    q.limit = 0;
    q.key = q.range_end = (ProtobufCBinaryData){1, (uint8_t *)""};
    check_listing(&q, "/ d/ d0 ");
}

/* There are so many recent changes that views end inside subdirectories. */
static void a_listing_skips_the_keys_of_subdirectories(void **state)
{
    enum { DIRECTORIES = 300, KEYS = 70 };
    struct buf expected = BUF_INIT(SIZE_MAX);
    for (int i = 0; i < DIRECTORIES * KEYS; i++) {
        char key[32];
        snprintf(key, sizeof key, "k%03d/%02d", i / KEYS, i % KEYS);
        put_one(key);
        if (i % KEYS == 0) {
            buf_printf(&expected, "%.5s ", key);
        }
    }
    buf_append_byte(&expected, 0);
    Pb__RangeRequest q = all();
    check_listing(&q, (char *)expected.data);
    store_flush(&fake.store);
    uint64_t before = mvcc_work(fake.store.mvcc);
    check_listing(&q, (char *)expected.data);
    assert_in_range(mvcc_work(fake.store.mvcc) - before, 0,
                    10 * DIRECTORIES * MVCC_ROW_WORK);
    buf_release(&expected);
}

static int begin_offloaded(void **state)
{
    thread = 1;
    return world_new(state);
}

static int end_offloaded(void **state)
{
    thread = 0;
    return world_free(state);
}

int main(void)
{
#define OFFLOADED(name) \
    cmocka_unit_test_setup_teardown(name, begin_offloaded, end_offloaded)
    const struct CMUnitTest tests[] = {
        OFFLOADED(offloaded_in_rounds),
        OFFLOADED(store_is_replaced),
        OFFLOADED(offloaded_to_a_slow_reader),
        OFFLOADED(offloaded_and_gone),
        OFFLOADED(a_listing_skips_the_keys_of_subdirectories),
        cmocka_unit_test_setup_teardown(
            a_listing_skips_the_keys_of_subdirectories, world_new, world_free),
        cmocka_unit_test_setup_teardown(
            a_listing_has_one_name_for_each_subdirectory, world_new,
            world_free),
        cmocka_unit_test_setup_teardown(stream_waits_for_its_reader, world_new,
                                        world_free),
        cmocka_unit_test_setup_teardown(store_is_replaced, world_new,
                                        world_free),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
