/* LeaseTimeToLive on a follower whose forwarding slots are all taken. */
#include "../test.h"
#include "fakes.h"

enum { CALLS = 4, SLOTS = ADMIT_FORWARD_SLOTS * 5 / 4 };

static struct grpc_call calls[CALLS];
static struct api_tenant *others;

/* What the leader was asked. */
static struct {
    int single_count, batch_count;
    void (*single_done)(void *ctx, int err, Pb__LeaseTimeToLiveResponse *r);
    void (*batch_done)(void *ctx, const struct lease_info *infos);
    void *single_ctx, *batch_ctx;
    const int64_t *leases;
    size_t lease_count;
} asked;

static const struct lease_info infos[CALLS] = {
    {.ttl_s = 10, .remaining_s = 1},
    {.ttl_s = 20, .remaining_s = 2},
    {.ttl_s = 0, .remaining_s = -1},
    {.ttl_s = 40, .remaining_s = 4},
};

static void ask_single(void *ctx, int64_t lease,
                       void (*done)(void *, int, Pb__LeaseTimeToLiveResponse *),
                       void *done_ctx)
{
    asked.single_count++;
    asked.single_done = done;
    asked.single_ctx = done_ctx;
}

static void ask_batch(void *ctx, const int64_t *leases, size_t count,
                      void (*done)(void *, const struct lease_info *),
                      void *done_ctx)
{
    asked.batch_count++;
    asked.batch_done = done;
    asked.batch_ctx = done_ctx;
    asked.leases = leases;
    asked.lease_count = count;
}

/* Call `i` asks for the lease i + 1. */
static void send_calls(bool keys)
{
    Pb__LeaseTimeToLiveRequest q = PB__LEASE_TIME_TO_LIVE_REQUEST__INIT;
    memset(&asked, 0, sizeof asked);
    lease_demote(fake.lessor);
    fake.status.role = RAFT_FOLLOWER;
    fake.api->config.callbacks.forward_timetolive = ask_single;
    fake.api->config.callbacks.forward_timetolives = ask_batch;
    others = api_tenant_get(fake.api, slice_str("others"), false);
    for (int i = 0; i < SLOTS; i++) {
        api_slot_take(fake.api, others, QUEUE_FORWARD);
    }
    q.keys = keys;
    for (int i = 0; i < CALLS; i++) {
        q.id = i + 1;
        call_init(&calls[i], "/etcdserverpb.Lease/LeaseTimeToLive");
        call_pb(&calls[i], &q);
    }
}

static void free_a_slot(void)
{
    api_slot_release(fake.api, others, QUEUE_FORWARD);
    api_run_scheduler(fake.api);
}

static void answer_single(const struct lease_info *info)
{
    Pb__LeaseTimeToLiveResponse r = PB__LEASE_TIME_TO_LIVE_RESPONSE__INIT;
    r.grantedttl = info->ttl_s;
    r.ttl = info->remaining_s;
    asked.single_done(asked.single_ctx, 0, &r);
    api_run_scheduler(fake.api);
}

/* Checks the responses of the calls from `first` on, and ends them. */
static void expect_responses(int first, size_t key_count)
{
    for (int i = first; i < CALLS; i++) {
        expect(&calls[i], GRPC_OK, "");
        Pb__LeaseTimeToLiveResponse *r =
            pb__lease_time_to_live_response__unpack(NULL, calls[i].sent.size,
                                                    calls[i].sent.data);
        assert_int_equal(r->id, i + 1);
        assert_int_equal(r->grantedttl, infos[i].ttl_s);
        assert_int_equal(r->ttl, infos[i].remaining_s);
        assert_int_equal(r->n_keys, infos[i].ttl_s ? key_count : 0);
        FREE(r);
        call_end(&calls[i]);
    }
}

static void calls_without_a_slot_are_batched(void **state)
{
    send_calls(false);
    call_end(&calls[0]);
    tick(100);
    assert_int_equal(asked.lease_count, CALLS - 1);
    assert_memory_equal(asked.leases, ((int64_t[]){2, 3, 4}),
                        3 * sizeof(int64_t));
    asked.batch_done(asked.batch_ctx, infos + 1);
    free_a_slot();
    assert_int_equal(asked.single_count, 0);
    expect_responses(1, 0);
}

static void a_batch_skips_calls_that_have_ended_or_got_a_slot(void **state)
{
    send_calls(false);
    tick(100);
    call_end(&calls[0]);
    free_a_slot();
    asked.batch_done(asked.batch_ctx, infos);
    assert_false(calls[1].finished);
    answer_single(&infos[1]);
    assert_int_equal(asked.single_count, 1);
    expect_responses(1, 0);
}

static void calls_of_a_rejected_batch_keep_their_places(void **state)
{
    send_calls(false);
    tick(100);
    asked.batch_done(asked.batch_ctx, NULL);
    tick(100);
    assert_int_equal(asked.batch_count, 1);
    free_a_slot();
    for (int i = 0; i < CALLS; i++) {
        answer_single(&infos[i]);
    }
    expect_responses(0, 0);
}

static void batched_calls_list_keys_after_a_read_index(void **state)
{
    int64_t ttl_s;
    send_calls(true);
    tick(100);
    asked.batch_done(asked.batch_ctx, infos);
    assert_false(calls[0].finished);
    for (int i = 0; i < CALLS; i++) {
        const char key[] = {(char)('a' + i), 0};
        assert_int_equal(lease_grant(fake.lessor, i + 1, 60, 0, &ttl_s), 0);
        assert_int_equal(lease_attach(fake.lessor, i + 1, slice_str(key)), 0);
    }
    confirm_reads(0);
    expect_responses(0, 1);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, world_new, world_free)
    const struct CMUnitTest tests[] = {
        TEST(calls_without_a_slot_are_batched),
        TEST(a_batch_skips_calls_that_have_ended_or_got_a_slot),
        TEST(calls_of_a_rejected_batch_keep_their_places),
        TEST(batched_calls_list_keys_after_a_read_index),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
