/* The time at which the library reports that a renewed lease may have expired.
 */
#include "server.h"

#include <stdatomic.h>

#include "cofre_recipes.h"
#include "lib/client.h"
#include "proto/rpc.pb-c.h"

static atomic_int renewals_seen;
static struct timer *answer_later;

/* The first renewal is answered after a second, the others never. */
static void answer_renewal(void *ctx)
{
    Pb__LeaseKeepAliveResponse answer;
    pb__lease_keep_alive_response__init(&answer);
    answer.id = 1;
    answer.ttl = 2;
    grpc_send(ctx, &answer.base);
    timer_free(answer_later);
}

static void on_renewal(struct grpc_call *c, struct slice message)
{
    if (atomic_fetch_add(&renewals_seen, 1) == 0) {
        answer_later = timer_new(server_loop, answer_renewal, c);
        timer_start(answer_later, 1000, 0);
    }
}

static atomic_int granted_ttl_s = 2, revocations_seen;

/* The first one is lost. */
static void on_revocation(struct grpc_call *c, struct slice message)
{
    Pb__LeaseRevokeResponse answer;
    pb__lease_revoke_response__init(&answer);
    if (atomic_fetch_add(&revocations_seen, 1) > 0) {
        grpc_reply(c, &answer.base);
    }
}

/* The lease is granted at once, and the answer comes after a second. */
static void answer_grant(void *ctx)
{
    Pb__LeaseGrantResponse answer;
    pb__lease_grant_response__init(&answer);
    answer.id = 1;
    answer.ttl = granted_ttl_s;
    grpc_reply(ctx, &answer.base);
    timer_free(answer_later);
}

static void on_grant(struct grpc_call *c, struct slice message)
{
    answer_later = timer_new(server_loop, answer_grant, c);
    timer_start(answer_later, 1000, 0);
}

static const struct grpc_method methods[] = {
    {.path = "/etcdserverpb.Lease/LeaseGrant",
     .kind = GRPC_UNARY,
     .on_message = on_grant},
    {.path = "/etcdserverpb.Lease/LeaseRevoke",
     .kind = GRPC_UNARY,
     .on_message = on_revocation},
    {.path = "/etcdserverpb.Lease/LeaseKeepAlive",
     .kind = GRPC_BIDI_STREAM,
     .on_message = on_renewal},
};

static int start(void **state)
{
    return server_start(methods, sizeof methods / sizeof *methods);
}

struct renewed {
    struct cofre *client;
    struct timer *others;
    uint64_t from_ns;
    bool is_over, has_waited;
};

/* The cluster may end the lease 2 s after the request, and give the lock to
 * another client. */
static void on_renewed(void *ctx, const struct ProtobufCMessage *m,
                       int64_t ttl_s)
{
    struct renewed *r = ctx;
    uv_update_time(loop_uv(r->client->loop));
    uint64_t passed_ms =
        (loop_now_ns(r->client->loop) - r->from_ns) / 1000000 - 100;
    timer_start(r->others,
                passed_ms < (uint64_t)ttl_s * 1000
                    ? (uint64_t)ttl_s * 1000 - passed_ms
                    : 0,
                0);
}

static void on_over(void *ctx, int code, const char *text)
{
    struct renewed *r = ctx;
    assert_int_equal(code, COFRE_DEADLINE_EXCEEDED);
    r->is_over = true;
}

static void others_may(void *ctx)
{
    struct renewed *r = ctx;
    /* After a suspension both timers fire in one pass, and the keeper takes
     * another pass to look for a response. */
    if (!r->has_waited) {
        r->has_waited = true;
        timer_start(r->others, 10, 0);
        return;
    }
    assert_true(r->is_over);
    cofre_stop(r->client);
}

/* One loop runs both timers, in the order of their times. */
static void test_a_lost_lease_is_told_before_others_have_it(void **state)
{
    struct renewed r = {0};
    struct cofre_config config = {.endpoints = endpoint};
    assert_int_equal(cofre_open(&config, &r.client), COFRE_OK);
    r.others = timer_new(r.client->loop, others_may, &r);
    struct cofre_keeper *k =
        cofre_keeper_new(r.client, 1, 60, on_renewed, on_over, &r);
    r.from_ns = loop_now_ns(r.client->loop);
    cofre_run(r.client);
    cofre_run(r.client); /* the first ended when the lease did */
    assert_true(r.is_over);
    cofre_keeper_free(k);
    timer_free(r.others);
    cofre_close(r.client);
}

static void on_state(void *ctx, int code, const char *text)
{
    cofre_stop(ctx);
}

/* After the test above: no renewal is answered any more. */
static void test_a_lease_is_as_old_as_the_request_for_it(void **state)
{
    struct cofre *c;
    struct cofre_config config = {.endpoints = endpoint};
    assert_int_equal(cofre_open(&config, &c), COFRE_OK);
    struct cofre_session *s = cofre_session_new(c, 2, on_state, c);
    cofre_run(c);
    assert_true(cofre_session_left_ms(s) <= 1000);
    cofre_session_free(s);
    cofre_close(c);
}

/* Else others would wait for a lock until the lease ends. */
static void test_a_lease_is_given_back_by_another_try(void **state)
{
    struct cofre *c;
    struct cofre_config config = {.endpoints = endpoint};
    revocations_seen = 0;
    granted_ttl_s = 60;
    assert_int_equal(cofre_open(&config, &c), COFRE_OK);
    struct cofre_session *s = cofre_session_new(c, 60, on_state, c);
    cofre_run(c);
    cofre_session_free(s);
    for (int i = 0; i < 3000 && revocations_seen < 2; i++) {
        cofre_run_for(c, 10);
    }
    assert_int_equal(revocations_seen, 2);
    cofre_close(c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_lost_lease_is_told_before_others_have_it),
        cmocka_unit_test(test_a_lease_is_as_old_as_the_request_for_it),
        cmocka_unit_test(test_a_lease_is_given_back_by_another_try),
    };
    return cmocka_run_group_tests(tests, start, stop);
}
