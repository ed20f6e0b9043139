/* Answers in several parts must be complete and in order. */
#include <malloc.h>

#include "fakes.h"

enum { LARGE_KEYS = 700, LARGE_BYTES = 2000 };

static void fill(void)
{
    static char value[LARGE_BYTES];
    mvcc_begin(fake.store.mvcc);
    for (int i = 0; i < LARGE_KEYS; i++) {
        char key[16];
        snprintf(key, sizeof key, "k%06d", i);
        memset(value, 'a' + i % 26, sizeof value);
        assert_int_equal(mvcc_put(fake.store.mvcc, slice_str(key),
                                  slice_of(value, sizeof value), 0, NULL),
                         0);
    }
    mvcc_end(fake.store.mvcc, ++fake.index, 1);
}

static void begin(struct grpc_call *c)
{
    call_init(c, "/etcdserverpb.KV/Range");
    Pb__RangeRequest q = PB__RANGE_REQUEST__INIT;
    q.key = data_of("k");
    q.range_end = data_of("l");
    q.serializable = true;
    call_pb(c, &q);
    assert_false(c->finished);
}

static void finish(struct grpc_call *c)
{
    while (!c->finished) {
        assert_false(
            fair_queue_is_idle(&fake.api->scheduler->queues[QUEUE_SLICE]));
        api_run_scheduler(fake.api);
    }
}

static void check(struct grpc_call *c, int64_t revision)
{
    assert_true(c->finished);
    assert_int_equal(c->code, GRPC_OK);
    assert_int_equal(c->count, 1);
    Pb__RangeResponse *r = call_answer(c, 0, &pb__range_response__descriptor);
    check_header(r->header, revision);
    assert_int_equal(r->count, LARGE_KEYS);
    assert_int_equal(r->n_kvs, LARGE_KEYS);
    for (int i = 0; i < LARGE_KEYS; i++) {
        const Pb__KeyValue *kv = r->kvs[i];
        assert_int_equal(kv->value.len, LARGE_BYTES);
        assert_int_equal(kv->value.data[0], 'a' + i % 26);
        assert_int_equal(kv->value.data[LARGE_BYTES - 1], 'a' + i % 26);
    }
    FREE(r);
}

_Static_assert((size_t)LARGE_KEYS *LARGE_BYTES > 2 * API_SLICE_BYTES + 4096,
               "more than two slices");

static void one_after_the_other(void **state)
{
    fill();
    struct grpc_call first, second;
    begin(&first);
    begin(&second);
    while (!first.finished) {
        assert_false(second.finished);
        api_run_scheduler(fake.api);
    }
    assert_false(second.finished);
    check(&first, 2);
    finish(&second);
    check(&second, 2);
    call_end(&first);
    call_end(&second);
}

static void a_client_that_leaves(void **state)
{
    fill();
    struct grpc_call c;
    begin(&c);
    call_end(&c);
    assert_true(fair_queue_is_idle(&fake.api->scheduler->queues[QUEUE_SLICE]));
}

/* After a compaction the range starts again, and the answer has no data of the
 * first attempt. */
static void begins_anew(void **state)
{
    fill();
    struct grpc_call c;
    begin(&c);
    mvcc_begin(fake.store.mvcc);
    assert_int_equal(
        mvcc_put(fake.store.mvcc, slice_str("other"), slice_str("v"), 0, NULL),
        0);
    mvcc_end(fake.store.mvcc, ++fake.index, 1);
    mvcc_begin(fake.store.mvcc);
    assert_int_equal(mvcc_compact(fake.store.mvcc, 3, NULL, NULL), 0);
    mvcc_end(fake.store.mvcc, ++fake.index, 1);
    finish(&c);
    check(&c, 3);
    call_end(&c);
}

/* The limit applies to the sum of all parts. */
static void too_large_together(void **state)
{
    struct api_parts parts = {.size = APPLY_BODY_BYTES_MAX - 10};
    struct buf body = BUF_INIT(APPLY_BODY_BYTES_MAX);
    api_body_begin(&body);
    assert_int_equal(buf_append_str(&body, "0123456789"), 0);
    assert_int_equal(api_parts_add(&parts, &body), 0);
    api_parts_release(&parts);
    parts.size = APPLY_BODY_BYTES_MAX - 10;
    assert_int_equal(buf_append_str(&body, "0123456789a"), 0);
    assert_int_equal(api_parts_add(&parts, &body), ERR_TOO_LARGE);
    api_parts_release(&parts);
    buf_release(&body);
}

static void begin_handover(struct grpc_call *c, const char *key,
                           const char *end)
{
    call_init(c, "/etcdserverpb.KV/Range");
    c->thread = 3;
    Pb__RangeRequest q = PB__RANGE_REQUEST__INIT;
    q.key = data_of(key);
    q.range_end = data_of(end);
    q.serializable = true;
    call_pb(c, &q);
}

static void put_one(const char *key, const char *value)
{
    struct mvcc *m = fake.store.mvcc;
    struct mvcc_stat old;
    mvcc_begin(m);
    bool is_old = mvcc_stat(m, slice_str(key), &old) == 0;
    assert_int_equal(
        mvcc_put(m, slice_str(key), slice_str(value), 0, is_old ? &old : NULL),
        0);
    mvcc_end(m, ++fake.index, 1);
}

/* The I/O thread of the connection answers with the state of the store at the
 * time of the hand-over, also if that was not flushed. */
static void another_thread_answers(void **state)
{
    struct grpc_call c;
    fill();
    for (int flushed = 0; flushed < 2; flushed++) {
        begin_handover(&c, "k", "l");
        assert_non_null(c.work);
        put_one("k000001", "newer");
        store_flush(&fake.store);
        while (!c.work(&c, c.work_ctx)) {
            assert_false(c.finished);
        }
        if (flushed == 0) {
            check(&c, 2);
        }
        assert_true(c.finished);
        call_end(&c);
    }
}

/* A single key in the delta is answered by the loop. */
static void one_key_in_memory(void **state)
{
    struct grpc_call c;
    put_one("a", "1");
    begin_handover(&c, "a", "");
    assert_null(c.work);
    expect(&c, GRPC_OK, "");
    call_end(&c);
    store_flush(&fake.store);
    begin_handover(&c, "a", "");
    assert_non_null(c.work);
    assert_true(c.work(&c, c.work_ctx));
    expect(&c, GRPC_OK, "");
    Pb__RangeResponse *r = call_answer(&c, 0, &pb__range_response__descriptor);
    check_header(r->header, 2);
    assert_int_equal(r->n_kvs, 1);
    assert_memory_equal(r->kvs[0]->value.data, "1", 1);
    FREE(r);
    call_end(&c);
}

/* If the client cancels the call, the I/O thread only releases the view. */
static void its_client_leaves(void **state)
{
    struct grpc_call c;
    fill();
    begin_handover(&c, "k", "l");
    assert_false(c.work(&c, c.work_ctx));
    c.over = true;
    assert_true(c.work(&c, c.work_ctx));
    assert_int_equal(c.count, 0);
    c.over = false;
    call_end(&c);
}

/* Only a part's size counts as unread, and not its capacity. */
static void a_small_part_has_no_spare_capacity(void **state)
{
    static const uint8_t content[14000];
    struct buf body = BUF_INIT(SIZE_MAX);
    api_body_begin(&body);
    buf_append(&body, content, sizeof content);
    struct bytes *part = api_body_detach(&body);
    assert_int_equal(malloc_usable_size(part), API_BODY_ROOM + sizeof content);
    bytes_unref(part);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, world_new, world_free)
    const struct CMUnitTest tests[] = {
        TEST(one_after_the_other),
        TEST(a_client_that_leaves),
        TEST(begins_anew),
        TEST(too_large_together),
        TEST(another_thread_answers),
        TEST(one_key_in_memory),
        TEST(its_client_leaves),
        TEST(a_small_part_has_no_spare_capacity),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
