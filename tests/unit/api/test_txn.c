/* Large read-only transactions. */
#include "../apply/txns.h"
#include "fakes.h"

static int begin(void **state)
{
    arena_init(&tx_arena);
    return world_new(state);
}

static int end(void **state)
{
    arena_release(&tx_arena);
    return world_free(state);
}

/* Makes a read-only Txn and runs all its slices. `thread`: the I/O thread that
 * reads the ranges, 0: the loop. */
static void read_txn(struct grpc_call *c, Pb__TxnRequest *txn, int thread)
{
    call_init(c, "/etcdserverpb.KV/Txn");
    c->thread = thread;
    call_pb(c, txn);
    confirm_reads(0);
    for (int i = 0; !c->finished && !c->work; i++) {
        assert_true(i < 1000);
        api_run_scheduler(fake.api);
    }
    while (c->work && !c->work(c, c->work_ctx)) {
    }
    assert_true(c->finished);
}

static void put_many(int count, size_t size)
{
    for (int i = 0; i < count; i++) {
        char key[16], value[400] = "";
        snprintf(key, sizeof key, "m%05d", i);
        snprintf(value, sizeof value, "%0*d", (int)size, i % 97);
        struct mvcc *m = fake.store.mvcc;
        mvcc_begin(m);
        assert_int_equal(mvcc_put(m, slice_str(key), slice_str(value), 0, NULL),
                         0);
        mvcc_end(m, ++fake.index, 1);
    }
}

static void check_long(const Pb__RangeResponse *r, size_t count, bool backward)
{
    assert_int_equal(r->n_kvs, count);
    assert_int_equal(r->count, count);
    for (size_t i = 0; i < count; i++) {
        char key[16];
        snprintf(key, sizeof key, "m%05zu", backward ? count - 1 - i : i);
        assert_memory_equal(r->kvs[i]->key.data, key, 6);
    }
}

/* Short ranges before, between and after long ones, on the loop and on an I/O
 * thread, with writes between the slices. */
static void long_reads(void **state)
{
    enum { KEYS = 5000 };
    put_many(KEYS, 300);
    store_flush(&fake.store);
    for (int thread = 0; thread < 3; thread++) {
        Pb__RequestOp *back = get("m", "n", 0);
        back->request_range->sort_order =
            PB__RANGE_REQUEST__SORT_ORDER__DESCEND;
        struct grpc_call c;
        int64_t revision = mvcc_revision(fake.store.mvcc);
        call_init(&c, "/etcdserverpb.KV/Txn");
        c.thread = thread;
        call_pb(&c, TXN(IF(cmp(VERSION, "m", EQ, 0)),
                        DO(get("m00001", "", 0), get("m", "n", 0), back,
                           get("m00002", "", 0)),
                        DO()));
        confirm_reads(0);
        assert_false(c.finished);
        assert_int_equal(c.work != NULL, thread > 0);
        for (int i = 0; !c.finished; i++) {
            assert_true(i < 1000);
            put_many(1, 1); /* a later revision than that of the Txn */
            if (i % 5 == 0) {
                store_flush(&fake.store);
            }
            if (c.work) {
                c.work(&c, c.work_ctx);
            } else {
                api_run_scheduler(fake.api);
            }
        }
        expect(&c, GRPC_OK, "");
        Pb__TxnResponse *r = call_answer(&c, 0, &pb__txn_response__descriptor);
        check_header(r->header, revision);
        assert_true(r->succeeded);
        assert_int_equal(r->n_responses, 4);
        assert_int_equal(r->responses[0]->response_range->n_kvs, 1);
        check_long(r->responses[1]->response_range, KEYS, false);
        check_long(r->responses[2]->response_range, KEYS, true);
        assert_int_equal(r->responses[2]->response_range->header->revision,
                         revision);
        assert_int_equal(r->responses[3]->response_range->n_kvs, 1);
        FREE(r);
        call_end(&c);
    }
}

/* After a compaction between two slices the Txn starts again. */
static void long_reads_begin_again(void **state)
{
    put_many(5000, 300);
    struct grpc_call c;
    call_init(&c, "/etcdserverpb.KV/Txn");
    call_pb(&c, TXN(IF(), DO(get("m", "n", 0)), DO()));
    confirm_reads(0);
    assert_false(c.finished);
    put_many(1, 10);
    struct mvcc *m = fake.store.mvcc;
    int64_t revision = mvcc_revision(m);
    mvcc_begin(m);
    assert_int_equal(mvcc_compact(m, revision, NULL, NULL), 0);
    mvcc_end(m, ++fake.index, 1);
    while (!c.finished) {
        api_run_scheduler(fake.api);
    }
    expect(&c, GRPC_OK, "");
    Pb__TxnResponse *r = call_answer(&c, 0, &pb__txn_response__descriptor);
    check_header(r->header, revision);
    check_long(r->responses[0]->response_range, 5000, false);
    FREE(r);
    call_end(&c);
    /* The client cancels the call between two slices, on the loop or on an I/O
     * thread. */
    for (int thread = 0; thread < 2; thread++) {
        call_init(&c, "/etcdserverpb.KV/Txn");
        c.thread = thread;
        call_pb(&c, TXN(IF(), DO(get("m", "n", 0)), DO()));
        confirm_reads(0);
        api_run_scheduler(fake.api);
        c.over = true;
        while (c.work && !c.work(&c, c.work_ctx)) {
        }
        call_end(&c);
    }
    assert_true(fair_queue_is_idle(&fake.api->scheduler->queues[QUEUE_SLICE]));
}

/* Comparisons of ranges are made in slices, too. Errors are returned before
 * anything is read. */
static void long_compares(void **state)
{
    put_many(5000, 10);
    for (int thread = 0; thread < 2; thread++) {
        struct grpc_call c;
        Pb__Compare *all = cmp_to(cmp(VERSION, "m", EQ, 1), "n");
        read_txn(&c, TXN(IF(all), DO(get("m00000", "", 0)), DO()), thread);
        Pb__TxnResponse *r = call_answer(&c, 0, &pb__txn_response__descriptor);
        assert_true(r->succeeded);
        FREE(r);
        call_end(&c);
        read_txn(&c, TXN(IF(), DO(get("m", "n", 0), get("m", "", 99999)), DO()),
                 thread);
        expect(&c, 11,
               "etcdserver: mvcc: required revision is a future "
               "revision");
        call_end(&c);
    }
    struct mvcc_stats before, after;
    mvcc_get_stats(fake.store.mvcc, &before);
    struct grpc_call c;
    read_txn(&c, TXN(IF(cmp(VERSION, "a", EQ, 0)), DO(get("a", "", 0)), DO()),
             0);
    call_end(&c);
    mvcc_get_stats(fake.store.mvcc, &after);
    assert_int_equal(after.range_total - before.range_total, 2);
    assert_int_equal(after.txn_total - before.txn_total, 1);
}

/* Lists 8 MB, on the loop, on an I/O thread and in a Txn that writes. */
static void responses_have_a_ceiling(void **state)
{
    static struct memory_budget budget;
    Pb__RangeRequest all = PB__RANGE_REQUEST__INIT;
    Pb__PutRequest put = PB__PUT_REQUEST__INIT;
    Pb__RequestOp list = PB__REQUEST_OP__INIT, write = list;
    Pb__RequestOp *ops[] = {&list, &list, &list, &write};
    Pb__TxnRequest txn = PB__TXN_REQUEST__INIT;
    all.key = put.key = data_of("m");
    all.range_end = data_of("n");
    list.request_case = PB__REQUEST_OP__REQUEST_REQUEST_RANGE;
    list.request_range = &all;
    write.request_case = PB__REQUEST_OP__REQUEST_REQUEST_PUT;
    write.request_put = &put;
    txn.success = ops;
    put_many(7000, 360);
    store_flush(&fake.store);
    fake.api->config.budget = &budget;
    for (int i = 0; i < 6; i++) {
        struct grpc_call c;
        bool fits = i >= 3, writes = i % 3 == 2;
        int64_t revision = mvcc_revision(fake.store.mvcc);
        budget.unit = fits ? 8 << 20 : 768 << 10;
        txn.n_success = 3 + writes;
        if (writes) {
            call_init(&c, "/etcdserverpb.KV/Txn");
            call_pb(&c, &txn);
            commit_all();
            assert_int_equal(((struct api_call *)c.ctx)->out.body.capacity, 0);
        } else {
            read_txn(&c, &txn, i % 3);
        }
        assert_int_equal(c.code, fits ? GRPC_OK : GRPC_RESOURCE_EXHAUSTED);
        assert_int_equal(mvcc_revision(fake.store.mvcc),
                         revision + (writes && fits));
        call_end(&c);
        assert_int_equal(budget.bytes[MEMORY_READS], 0);
    }
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)
    const struct CMUnitTest tests[] = {
        TEST(long_reads),
        TEST(long_reads_begin_again),
        TEST(long_compares),
        TEST(responses_have_a_ceiling),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
