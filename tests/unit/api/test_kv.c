#include "fakes.h"

static void put_ok(const char *key, const char *value, int64_t revision)
{
    struct grpc_call c;
    call_init(&c, "/etcdserverpb.KV/Put");
    Pb__PutRequest put = PB__PUT_REQUEST__INIT;
    put.key = data_of(key);
    put.value = data_of(value);
    call_pb(&c, &put);
    assert_false(c.finished);
    assert_int_equal(count_of(&fake.proposals), 1);
    commit();
    expect(&c, GRPC_OK, "");
    Pb__PutResponse *r = call_answer(&c, 0, &pb__put_response__descriptor);
    check_header(r->header, revision);
    assert_null(r->prev_kv);
    FREE(r);
    call_end(&c);
}

static void put_entry_is_canonical(void **state)
{
    struct grpc_call c;
    call_init(&c, "/etcdserverpb.KV/Put");
    static const uint8_t message[] = {0x0a, 1, 'k', 0x12, 1, 'v'};
    call_message(&c, slice_of(message, sizeof message));
    struct replica_proposal *p =
        container_of(fake.proposals.next, struct replica_proposal, link);
    static const uint8_t want[] = {0x22, 6,    0x0a, 1, 'k',  0x12, 1,
                                   'v',  0xa2, 0x06, 2, 0x08, 1};
    assert_int_equal(p->data->size, sizeof want);
    assert_memory_equal(p->data->data, want, sizeof want);
    assert_int_equal(p->type, RAFT_ENTRY_NORMAL);
    /* The proposal outlives a canceled call, and so does its reservation. */
    call_end(&c);
    assert_true(fake.api->writes->gate.work > 0);
    fail_proposals(ERR_DROPPED);
    assert_int_equal(fake.api->writes->gate.work, 0);
}

/* The size limit includes the id that the server adds to the request. */
static void put_at_the_limit(void **state)
{
    enum { LIMIT = 2000, AROUND_VALUE = 14 };
    static uint8_t value[LIMIT];
    for (size_t over = 0; over < 2; over++) {
        struct grpc_call c;
        Pb__PutRequest p = PB__PUT_REQUEST__INIT;
        p.key = data_of("k");
        p.value = (ProtobufCBinaryData){LIMIT - AROUND_VALUE + over, value};
        call_init(&c, "/etcdserverpb.KV/Put");
        call_pb(&c, &p);
        if (over) {
            expect(&c, 3, "etcdserver: request is too large");
        } else {
            struct replica_proposal *proposal = container_of(
                fake.proposals.next, struct replica_proposal, link);
            assert_int_equal(proposal->data->size, LIMIT);
        }
        assert_int_equal(count_of(&fake.proposals), !over);
        commit();
        call_end(&c);
    }
}

/* The backlog may consist of another tenant's writes. */
static void a_backlog_rejects_no_write(void **state)
{
    struct grpc_call c;
    Pb__PutRequest p = PB__PUT_REQUEST__INIT;
    p.key = data_of("k");
    fake.status.commit = fake.status.applied + 5001;
    call_init(&c, "/etcdserverpb.KV/Put");
    call_pb(&c, &p);
    assert_false(c.finished);
    call_end(&c);
}

static void proposal_failures(void **state)
{
    static const struct {
        int err;
        enum grpc_code code;
        const char *text;
    } rows[] = {
        {ERR_NO_LEADER, 4, "context deadline exceeded"},
        {ERR_TIMEOUT, 14, "etcdserver: request timed out"},
        {ERR_CLOSED, 14, "etcdserver: server stopped"},
        {ERR_DROPPED, 2, "raft proposal dropped"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct grpc_call c;
        call_init(&c, "/etcdserverpb.KV/DeleteRange");
        Pb__DeleteRangeRequest d = PB__DELETE_RANGE_REQUEST__INIT;
        d.key = data_of("k");
        call_pb(&c, &d);
        fail_proposals(rows[i].err);
        expect(&c, rows[i].code, rows[i].text);
        call_end(&c);
    }
}

static void read_index_fails(void **state)
{
    struct grpc_call c;
    Pb__RangeRequest q = PB__RANGE_REQUEST__INIT;
    q.key = data_of("a");
    call_init(&c, "/etcdserverpb.KV/Range");
    call_pb(&c, &q);
    confirm_reads(ERR_LEADER_CHANGED);
    expect(&c, 14, "etcdserver: leader changed");
    call_end(&c);
    call_init(&c, "/etcdserverpb.KV/Range");
    call_pb(&c, &q);
    call_end(&c); /* the client cancels the call, which removes the read */
    assert_true(list_empty(&fake.reads));
}

static void steps(struct grpc_call *c, int *ret_steps)
{
    for (*ret_steps = 0; !c->finished && *ret_steps < 1000; ++*ret_steps) {
        /* Writes between two slices must not be visible. */
        mvcc_begin(fake.store.mvcc);
        assert_int_equal(mvcc_put(fake.store.mvcc, slice_str("k000000x"),
                                  slice_str("new"), 0, NULL),
                         0);
        mvcc_end(fake.store.mvcc, ++fake.index, 1);
        api_run_scheduler(fake.api);
    }
}

/* A long range is read in slices, all at the same revision. */
_Static_assert(3 * APPLY_STEP_KEYS + 500 < APPLY_STEP_COUNTS,
               "what the row with a limit of 1 expects");
static void range_in_slices(void **state)
{
    enum { COUNT = 3 * APPLY_STEP_KEYS + 500 };
    mvcc_begin(fake.store.mvcc);
    for (int i = 0; i < COUNT; i++) {
        char key[16];
        snprintf(key, sizeof key, "k%06d", i);
        assert_int_equal(
            mvcc_put(fake.store.mvcc, slice_str(key), slice_str("v"), 0, NULL),
            0);
    }
    mvcc_end(fake.store.mvcc, ++fake.index, 1);
    static const struct {
        int64_t limit, max_mod;
        bool keys_only, serializable;
        int want_kvs, want_steps_min;
        bool want_more;
    } rows[] = {
        {0, 0, false, true, COUNT, 3, false},
        {0, 0, false, false, COUNT, 3, false},
        {0, 0, true, true, COUNT, 3, false},
        {COUNT, 0, false, true, COUNT, 3, false},
        {COUNT - 1, 0, false, true, COUNT - 1, 3, true},
        /* returns one key and counts the others */
        {1, 0, false, true, 1, 0, true},
        {0, 1, false, true, 0, 3, false},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct grpc_call c;
        call_init(&c, "/etcdserverpb.KV/Range");
        Pb__RangeRequest q = PB__RANGE_REQUEST__INIT;
        q.key = data_of("k");
        q.range_end = data_of("l");
        q.limit = rows[i].limit;
        q.max_mod_revision = rows[i].max_mod;
        q.keys_only = rows[i].keys_only;
        q.serializable = rows[i].serializable;
        q.revision = 2;
        call_pb(&c, &q);
        confirm_reads(0);
        int64_t revision = mvcc_revision(fake.store.mvcc);
        int taken;
        steps(&c, &taken);
        assert_true(taken >= rows[i].want_steps_min);
        expect(&c, GRPC_OK, "");
        Pb__RangeResponse *r =
            call_answer(&c, 0, &pb__range_response__descriptor);
        check_header(r->header, revision);
        assert_int_equal(r->count, COUNT);
        assert_int_equal(r->more, rows[i].want_more);
        assert_int_equal(r->n_kvs, rows[i].want_kvs);
        for (size_t k = 0; k < r->n_kvs; k++) {
            char key[16];
            snprintf(key, sizeof key, "k%06d", (int)k);
            assert_memory_equal(r->kvs[k]->key.data, key, 7);
            assert_int_equal(r->kvs[k]->value.len, !rows[i].keys_only);
        }
        FREE(r);
        call_end(&c);
    }
    /* The revision is compacted, or the client cancels the call, between two
     * slices. */
    for (int leaves = 0; leaves < 2; leaves++) {
        struct grpc_call c;
        call_init(&c, "/etcdserverpb.KV/Range");
        Pb__RangeRequest q = PB__RANGE_REQUEST__INIT;
        q.key = data_of("k");
        q.range_end = data_of("l");
        q.revision = mvcc_revision(fake.store.mvcc) - !leaves;
        q.serializable = true;
        call_pb(&c, &q);
        api_run_scheduler(fake.api);
        assert_false(c.finished);
        if (!leaves) {
            mvcc_begin(fake.store.mvcc);
            assert_int_equal(
                mvcc_compact(fake.store.mvcc, q.revision + 1, NULL, NULL), 0);
            mvcc_end(fake.store.mvcc, ++fake.index, 1);
            api_run_scheduler(fake.api);
            expect(&c, 11,
                   "etcdserver: mvcc: required revision has been compacted");
        }
        call_end(&c);
        assert_true(
            fair_queue_is_idle(&fake.api->scheduler->queues[QUEUE_SLICE]));
    }
}

/* A compaction between two slices: a range at the newest revision starts again,
 * and one at an old revision fails. */
static void range_newest_and_compaction(void **state)
{
    enum { COUNT = APPLY_STEP_KEYS + 500 };
    mvcc_begin(fake.store.mvcc);
    for (int i = 0; i < COUNT; i++) {
        char key[16];
        snprintf(key, sizeof key, "k%06d", i);
        assert_int_equal(
            mvcc_put(fake.store.mvcc, slice_str(key), slice_str("v"), 0, NULL),
            0);
    }
    mvcc_end(fake.store.mvcc, ++fake.index, 1);
    struct grpc_call c;
    call_init(&c, "/etcdserverpb.KV/Range");
    Pb__RangeRequest q = PB__RANGE_REQUEST__INIT;
    q.key = data_of("k");
    q.range_end = data_of("l");
    q.serializable = true;
    call_pb(&c, &q);
    assert_false(c.finished);
    put_ok("kk", "new", 3);
    mvcc_begin(fake.store.mvcc);
    assert_int_equal(mvcc_compact(fake.store.mvcc, 3, NULL, NULL), 0);
    mvcc_end(fake.store.mvcc, ++fake.index, 1);
    /* The header must have the revision of the keys, also if a write comes
     * between the slice that fails and the new start. */
    api_run_scheduler(fake.api);
    mvcc_begin(fake.store.mvcc);
    assert_int_equal(
        mvcc_put(fake.store.mvcc, slice_str("kz"), slice_str("v"), 0, NULL), 0);
    mvcc_end(fake.store.mvcc, ++fake.index, 1);
    while (!fair_queue_is_idle(&fake.api->scheduler->queues[QUEUE_SLICE])) {
        api_run_scheduler(fake.api);
    }
    expect(&c, GRPC_OK, "");
    Pb__RangeResponse *r = call_answer(&c, 0, &pb__range_response__descriptor);
    check_header(r->header, 4);
    assert_int_equal(r->n_kvs, COUNT + 2);
    assert_int_equal(r->count, COUNT + 2);
    FREE(r);
    call_end(&c);
}

static void quota_first(void **state)
{
    struct grpc_call c;
    /* the usage of an empty store counts as 0 */
    fake.api->config.quota_bytes = 1;
    call_init(&c, "/etcdserverpb.KV/Put");
    /* without a key, which would be error 3 */
    Pb__PutRequest p = PB__PUT_REQUEST__INIT;
    tick(100);
    call_pb(&c, &p);
    expect(&c, 8, "etcdserver: mvcc: database space exceeded");
    call_end(&c);
    /* One alarm is proposed, not one for each refused put. */
    call_init(&c, "/etcdserverpb.KV/Put");
    call_pb(&c, &p);
    assert_int_equal(count_of(&fake.proposals), 1);
    call_end(&c);
    commit();
    assert_true(apply_alarm_active(fake.apply, PB__ALARM_TYPE__NOSPACE));
    size_t count;
    assert_int_equal(apply_alarms(fake.apply, &count)->member_id, 7);
    /* No alarm is proposed while it is active. */
    call_init(&c, "/etcdserverpb.KV/Put");
    call_pb(&c, &p);
    assert_true(list_empty(&fake.proposals));
    call_end(&c);
}

static int quota_verdict;

static int check_quota(void *ctx)
{
    return quota_verdict;
}

static void smaller_quota_raises_no_alarm(void **state)
{
    struct grpc_call c;
    Pb__PutRequest p = PB__PUT_REQUEST__INIT;
    fake.api->config.quota_bytes = 1;
    fake.api->config.callbacks.check_quota = check_quota;
    for (int is_smaller = 1; is_smaller >= 0; is_smaller--) {
        quota_verdict = ERR_AGAIN;
        call_init(&c, "/etcdserverpb.KV/Put");
        call_pb(&c, &p);
        expect(&c, 8, "etcdserver: mvcc: database space exceeded");
        call_end(&c);
        assert_true(list_empty(&fake.proposals));
        quota_verdict = is_smaller ? ERR_MISMATCH : 0;
        tick(100);
        assert_int_equal(count_of(&fake.proposals), !is_smaller);
    }
    commit();
}

/* The store may grow between the admission of a put and its entry. */
static void quota_at_apply(void **state)
{
    struct grpc_call c;
    Pb__PutRequest p = PB__PUT_REQUEST__INIT;
    p.key = data_of("a");
    call_init(&c, "/etcdserverpb.KV/Put");
    call_pb(&c, &p);
    apply_set_store_bytes(fake.apply, fake.api->config.quota_bytes);
    commit_all();
    expect(&c, 8, "etcdserver: mvcc: database space exceeded");
    call_end(&c);
    tick(100);
    commit();
    assert_true(apply_alarm_active(fake.apply, PB__ALARM_TYPE__NOSPACE));
}

/* A physical compaction is answered after the records were deleted from LMDB.
 */
static void compact_physical(void **state)
{
    put_ok("a", "1", 2);
    put_ok("a", "2", 3);
    struct grpc_call c;
    call_init(&c, "/etcdserverpb.KV/Compact");
    Pb__CompactionRequest q = PB__COMPACTION_REQUEST__INIT;
    q.revision = 3;
    q.physical = true;
    call_pb(&c, &q);
    commit();
    assert_false(c.finished);
    for (int i = 0; i < 20000 && !c.finished; i++) {
        kvdb_poll(fake.store.db);
        usleep(200);
    }
    expect(&c, GRPC_OK, "");
    call_end(&c);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, world_new, world_free)
    const struct CMUnitTest tests[] = {
        TEST(put_entry_is_canonical),
        TEST(put_at_the_limit),
        TEST(a_backlog_rejects_no_write),
        TEST(proposal_failures),
        TEST(read_index_fails),
        TEST(range_in_slices),
        TEST(range_newest_and_compaction),
        TEST(quota_first),
        TEST(quota_at_apply),
        TEST(smaller_quota_raises_no_alarm),
        TEST(compact_physical),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
