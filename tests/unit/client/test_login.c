/* The library gets a new token when a server refuses the old one: for calls,
 * and for streams that are open for days. */
#include "server.h"

#include <stdatomic.h>

#include "cofre.h"
#include "proto/rpc.pb-c.h"

#define STALE "etcdserver: revision of auth store is old"
#define INVALID "etcdserver: invalid auth token"

static atomic_int serial;       /* tokens with another number are refused */
static atomic_int stale_puts;   /* number of puts still to reject */
static atomic_bool accepts;     /* false: no token is good enough */
static atomic_bool ends_stream; /* a watch is refused by the stream's status */
static atomic_int streams_seen;
static atomic_int late_logins; /* number of logins still to time out */

static bool has_token(struct grpc_call *c)
{
    char wanted[32];
    snprintf(wanted, sizeof wanted, "t%d", atomic_load(&serial));
    return atomic_load(&accepts) &&
           slice_eq_str(grpc_call_metadata(c, "token"), wanted);
}

static void on_login(struct grpc_call *c, struct slice message)
{
    Pb__AuthenticateResponse answer;
    char token[32];
    int late = atomic_fetch_sub(&late_logins, 1);
    if (late > 0) {
        grpc_finish(c, late % 2 ? GRPC_DEADLINE_EXCEEDED : GRPC_UNKNOWN,
                    "context deadline exceeded");
        return;
    }
    pb__authenticate_response__init(&answer);
    snprintf(token, sizeof token, "t%d", atomic_load(&serial));
    answer.token = token;
    grpc_reply(c, &answer.base);
}

static void on_put(struct grpc_call *c, struct slice message)
{
    Pb__PutResponse answer;
    pb__put_response__init(&answer);
    if (atomic_fetch_sub(&stale_puts, 1) > 0) {
        grpc_finish(c, GRPC_INVALID_ARGUMENT, STALE);
    } else {
        grpc_reply(c, &answer.base);
    }
}

/* Sends the event of the revision that the watch begins with. */
static void send_event(struct grpc_call *c, int64_t revision)
{
    Pb__WatchResponse answer;
    Pb__Event event;
    Pb__KeyValue kv;
    Pb__Event *events[] = {&event};
    pb__watch_response__init(&answer);
    pb__event__init(&event);
    pb__key_value__init(&kv);
    kv.mod_revision = revision;
    event.kv = &kv;
    answer.events = events;
    answer.n_events = 1;
    grpc_send(c, &answer.base);
}

/* After each event the token is over and the connection lost, as at a restart.
 */
static void on_watch(struct grpc_call *c, struct slice message)
{
    static char reason[] = "rpc error: code = Unauthenticated desc = " INVALID;
    Pb__WatchRequest *m =
        grpc_unpack(c, &pb__watch_request__descriptor, message);
    Pb__WatchResponse answer;
    atomic_fetch_add(&streams_seen, 1);
    pb__watch_response__init(&answer);
    answer.created = true;
    if (has_token(c)) {
        grpc_send(c, &answer.base);
        send_event(c, m->create_request->start_revision);
        atomic_fetch_add(&serial, 1);
        grpc_finish(c, GRPC_UNAVAILABLE, "etcdserver: server stopped");
    } else if (atomic_load(&ends_stream)) {
        grpc_finish(c, GRPC_UNAUTHENTICATED, INVALID);
    } else {
        answer.watch_id = -1;
        answer.canceled = true;
        answer.cancel_reason = reason;
        grpc_send(c, &answer.base);
    }
}

/* Each answer makes the token invalid for the next renewal. */
static void on_renewal(struct grpc_call *c, struct slice message)
{
    Pb__LeaseKeepAliveResponse answer;
    pb__lease_keep_alive_response__init(&answer);
    answer.id = 1;
    answer.ttl = 1;
    if (!has_token(c)) {
        grpc_finish(c, GRPC_UNAUTHENTICATED, INVALID);
        return;
    }
    grpc_send(c, &answer.base);
    atomic_fetch_add(&serial, 1);
}

static void on_snapshot(struct grpc_call *c, struct slice message)
{
    grpc_finish(c, has_token(c) ? GRPC_OK : GRPC_UNAUTHENTICATED,
                has_token(c) ? NULL : INVALID);
}

static const struct grpc_method methods[] = {
    {.path = "/etcdserverpb.Auth/Authenticate", .on_message = on_login},
    {.path = "/etcdserverpb.KV/Put", .on_message = on_put},
    {.path = "/etcdserverpb.Watch/Watch",
     .kind = GRPC_BIDI_STREAM,
     .on_message = on_watch},
    {.path = "/etcdserverpb.Lease/LeaseKeepAlive",
     .kind = GRPC_BIDI_STREAM,
     .on_message = on_renewal},
    {.path = "/etcdserverpb.Maintenance/Snapshot",
     .kind = GRPC_SERVER_STREAM,
     .on_message = on_snapshot},
};

static int start(void **state)
{
    return server_start(methods, sizeof methods / sizeof *methods);
}

static struct cofre *open_client(const char *user)
{
    struct cofre *c = NULL;
    struct cofre_config config = {
        .endpoints = endpoint, .user = user, .password = "secret"};
    atomic_store(&accepts, true);
    atomic_store(&ends_stream, false);
    atomic_store(&streams_seen, 0);
    assert_int_equal(cofre_open(&config, &c), COFRE_OK);
    return c;
}

/* Users and roles change while the call is on its way. A client with a
 * certificate has no token to renew, and sends the call again. */
static void test_calls_with_old_rights(void **state)
{
    static const char *const users[] = {"ann", NULL};
    for (int i = 0; i < 2; i++) {
        struct cofre *c = open_client(users[i]);
        atomic_store(&stale_puts, 3);
        assert_int_equal(
            cofre_put(c, COFRE_STR("a"), COFRE_STR("1"), NULL, NULL), COFRE_OK);
        atomic_store(&stale_puts, 1000); /* not for ever */
        assert_int_equal(
            cofre_put(c, COFRE_STR("a"), COFRE_STR("1"), NULL, NULL),
            COFRE_INVALID_ARGUMENT);
        assert_string_equal(cofre_error_text(c), STALE);
        atomic_store(&stale_puts, 0);
        cofre_close(c);
    }
}

enum { EVENT_COUNT = 5, FIRST_REVISION = 20 };

struct seen {
    struct cofre *client;
    int64_t count;
    bool is_canceled;
};

static void on_news(void *ctx, const struct cofre_watch_news *n)
{
    struct seen *s = ctx;
    s->is_canceled |= n->canceled;
    for (size_t i = 0; i < n->event_count; i++) {
        assert_int_equal(cofre_watch_event(n, i).kv.mod_revision,
                         FIRST_REVISION + s->count++);
    }
    if (s->count == EVENT_COUNT || n->canceled) {
        cofre_stop(s->client);
    }
}

static void watch_through_restarts(bool by_status, int late_count)
{
    struct seen seen = {.client = open_client("ann")};
    struct cofre_watch_options options = {.start_revision = FIRST_REVISION};
    struct cofre_watcher *w = cofre_watcher_new(seen.client, on_news, &seen);
    atomic_store(&ends_stream, by_status);
    assert_int_equal(cofre_watch_add(w, COFRE_STR("k"), &options), COFRE_OK);
    atomic_store(&late_logins, late_count);
    assert_int_equal(cofre_run(seen.client), COFRE_OK);
    assert_int_equal(seen.count, EVENT_COUNT);
    assert_false(seen.is_canceled);
    cofre_watcher_free(w);
    cofre_close(seen.client);
}

static void test_watch_logs_in_again(void **state)
{
    watch_through_restarts(false, 0);
    watch_through_restarts(true, 0);
}

static void test_watch_outlasts_logins_that_time_out(void **state)
{
    watch_through_restarts(false, 6);
}

/* A new token that is refused, too, is the end, and the caller learns why. */
static void test_watch_gives_up(void **state)
{
    struct seen seen = {.client = open_client("ann")};
    struct cofre_watcher *w = cofre_watcher_new(seen.client, on_news, &seen);
    atomic_store(&accepts, false);
    assert_int_equal(cofre_watch_add(w, COFRE_STR("k"), NULL), COFRE_OK);
    assert_int_equal(cofre_run(seen.client), COFRE_OK);
    assert_true(seen.is_canceled);
    assert_in_range(atomic_load(&streams_seen), 2, 10);
    cofre_watcher_free(w);
    cofre_close(seen.client);
}

static void on_answer(void *ctx, const struct ProtobufCMessage *m,
                      int64_t ttl_s)
{
    struct seen *s = ctx;
    if (++s->count == EVENT_COUNT) {
        cofre_stop(s->client);
    }
}

static void on_over(void *ctx, int code, const char *text)
{
    fail_msg("%s", text);
}

static void test_keeper_logs_in_again(void **state)
{
    struct seen seen = {.client = open_client("ann")};
    assert_int_equal(cofre_login(seen.client), COFRE_OK);
    struct cofre_keeper *k =
        cofre_keeper_new(seen.client, 1, 10, on_answer, on_over, &seen);
    assert_int_equal(cofre_run(seen.client), COFRE_OK);
    assert_int_equal(seen.count, EVENT_COUNT);
    cofre_keeper_free(k);
    cofre_close(seen.client);
}

static bool any(void *ctx, const struct ProtobufCMessage *m)
{
    return true;
}

static void test_stream_logs_in_again(void **state)
{
    struct cofre *c = open_client("ann");
    Pb__SnapshotRequest request;
    pb__snapshot_request__init(&request);
    assert_int_equal(cofre_login(c), COFRE_OK);
    atomic_fetch_add(&serial, 1);
    assert_int_equal(
        cofre_stream(c, "/etcdserverpb.Maintenance/Snapshot", &request.base,
                     true, true, &pb__snapshot_response__descriptor, any, NULL),
        COFRE_OK);
    cofre_close(c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_calls_with_old_rights),
        cmocka_unit_test(test_watch_logs_in_again),
        cmocka_unit_test(test_watch_gives_up),
        cmocka_unit_test(test_keeper_logs_in_again),
        cmocka_unit_test(test_stream_logs_in_again),
        cmocka_unit_test(test_watch_outlasts_logins_that_time_out),
    };
    return cmocka_run_group_tests(tests, start, stop);
}
