/* An I/O thread does not run far ahead of the server's thread. */
#include <pthread.h>

#include "base/admission/memory.h"
#include "harness.h"

enum { MESSAGES = 64, REQUEST_BYTES = 1 << 20, STALL_US = 500000 };

static atomic_bool has_finished;
static int count, in_pass, most_in_pass;
static struct timer *next_pass;

static void reset_count(void *ctx)
{
    in_pass = 0;
}

static void count_request(struct grpc_call *c, struct slice m)
{
    if (count++ == 0) {
        usleep(STALL_US);
    }
    in_pass++;
    most_in_pass = in_pass > most_in_pass ? in_pass : most_in_pass;
    timer_start(next_pass, 0, 0);
}

static void sender_on_message(void *ctx, struct slice message)
{
}

static void sender_on_status(void *ctx, enum grpc_code code, const char *text)
{
    has_finished = true;
    loop_stop(ctx);
}

/* The sender has its own thread, so it continues while the server stalls. */
static void *sender_run(void *address)
{
    static const struct grpc_client_handler handler = {sender_on_message,
                                                       sender_on_status};
    static const uint8_t request[REQUEST_BYTES];
    struct loop *l;
    loop_new(&l);
    struct grpc_channel *ch = grpc_channel_new(l, address, HANG_MS);
    struct grpc_client_call *c =
        grpc_client_start(ch, "/t.T/CustomStream", NULL, HANG_MS, &handler, l);
    for (int i = 0; i < MESSAGES; i++) {
        grpc_client_send_bytes(c, slice_of(request, sizeof request));
    }
    grpc_client_half_close(c);
    loop_run(l);
    grpc_channel_free(ch);
    loop_free(l);
    return NULL;
}

static void one_pass_receives_few_large_requests(void **state)
{
    struct fixture *f = *state;
    struct net_address a = {.host = "127.0.0.1",
                            .port = listener_port(f->listener)};
    pthread_t sender;
    custom = count_request;
    next_pass = timer_new(f->loop, reset_count, NULL);
    assert_int_equal(pthread_create(&sender, NULL, sender_run, &a), 0);
    while (!has_finished) {
        spin(f);
    }
    pthread_join(sender, NULL);
    timer_free(next_pass);
    assert_int_equal(count, MESSAGES);
    assert_in_range(most_in_pass, 1, MESSAGES * 3 / 4);
}

static void hold_once_and_lag(struct grpc_call *c, struct slice m)
{
    if (count++ == 0) {
        fixture->held = c;
        grpc_call_hold(c);
    } else if (count % 1000 == 0) {
        usleep(2000);
    }
}

static void count_status(void *ctx, enum grpc_code code, const char *text)
{
    assert_int_equal(code, GRPC_OK);
    --*(int *)ctx;
}

static void echo_on_each(struct fixture *f, struct grpc_channel **channels,
                         int n)
{
    static const struct grpc_client_handler handler = {sender_on_message,
                                                       count_status};
    int open_count = n;
    for (int i = 0; i < n; i++) {
        struct grpc_client_call *c = grpc_client_start(
            channels[i], "/t.T/Echo", NULL, HANG_MS, &handler, &open_count);
        grpc_client_send_bytes(c, slice_str("m"));
        grpc_client_half_close(c);
    }
    WAIT_FOR(f, open_count == 0);
}

static void a_resumed_stream_does_not_starve_connections(void **state)
{
    enum { CHANNELS = 60, BUFFERED = 150000 };
    struct fixture *f = *state;
    struct net_address a = {.host = "127.0.0.1",
                            .port = listener_port(f->listener)};
    struct grpc_channel *channels[CHANNELS];
    struct exchange x, last;
    for (int i = 0; i < CHANNELS; i++) {
        channels[i] = grpc_channel_new(f->loop, &a, HANG_MS);
    }
    count = 0;
    custom = hold_once_and_lag;
    begin(f, &x, "/t.T/CustomStream");
    message(&x, 0, "m", 1);
    WAIT_FOR(f, f->held);
    /* The I/O thread pauses the stream before it sends these responses. */
    echo_on_each(f, channels, CHANNELS);
    for (int i = 0; i < BUFFERED; i++) {
        message(&x, 0, "m", 1);
    }
    done(&x);
    WAIT_FOR(f, x.h2.queued == 0);
    /* This call arrives after the I/O thread has buffered all messages. */
    int calls_before = f->messages;
    begin(f, &last, "/t.T/Echo");
    message(&last, 0, "m", 1);
    done(&last);
    WAIT_FOR(f, f->messages > calls_before);
    grpc_call_resume(f->held);
    WAIT_FOR(f, count > 1);
    echo_on_each(f, channels, CHANNELS);
    assert_in_range(count, 1, BUFFERED / 2);
    run(f);
    assert_int_equal(count, 1 + BUFFERED);
    expect_echo(&last, "m", 1);
    for (int i = 0; i < CHANNELS; i++) {
        grpc_channel_free(channels[i]);
    }
}

/* A call is charged to its tenant while the server's thread keeps it. */
static void many_unsent_responses_keep_their_calls(void **state)
{
    enum { ROUND = 200, MOST = 100 * ROUND };
    static const uint8_t word[2000];
    struct fixture *f = *state;
    struct exchange *x = calloc(MOST, sizeof *x);
    int sent = 0;
    spin(f);
    conn_pause(f->conn, true);
    while (f->server->call_count < 2 * ROUND) {
        assert_true(sent < MOST);
        for (int i = 0; i < ROUND; i++, sent++) {
            begin(f, &x[sent], "/t.T/Echo");
            message(&x[sent], 0, word, sizeof word);
            done(&x[sent]);
        }
        WAIT_FOR(f, f->messages == sent);
        spin(f);
    }
    conn_pause(f->conn, false);
    run(f);
    WAIT_FOR(f, f->server->call_count == 0);
    for (int i = 0; i < sent; i++) {
        expect_echo(&x[i], word, sizeof word);
    }
    free(x);
}

static void send_large_request(struct fixture *f, struct exchange *x)
{
    static const uint8_t request[REQUEST_BYTES];
    begin(f, x, "/t.T/Hold");
    message(x, 0, request, sizeof request);
    done(x);
}

/* The request is charged to its tenant, so it must not count twice. */
static void a_waiting_request_does_not_count_as_partial(void **state)
{
    struct fixture *f = *state;
    struct exchange waiting, later;
    send_large_request(f, &waiting);
    begin(f, &later, "/t.T/Fail");
    WAIT_FOR(f, f->messages == 1);
    message(&later, 0, "m", 1);
    done(&later);
    WAIT_FOR(f, later.closed);
    assert_in_range(server_budget->bytes[MEMORY_INPUT], 0, REQUEST_BYTES / 2);
    grpc_finish(f->held, GRPC_CANCELED, NULL);
    run(f);
}

/* Nobody is charged for the request, and its call may wait for the socket. */
static void a_rejected_request_is_freed_before_its_call(void **state)
{
    struct fixture *f = *state;
    struct exchange x;
    f->refuse = f->hold = true;
    send_large_request(f, &x);
    run(f);
    assert_in_range(f->held->front->reader.body.capacity, 0, 1 << 10);
    grpc_call_unref(f->held);
}

static void charge_much(struct grpc_call *c, struct slice m)
{
    grpc_call_charge(c)->bytes = REQUEST_BYTES;
}

/* The charge must stay for as long as the I/O thread keeps the request. */
static void an_expired_call_lasts_until_its_reset_is_sent(void **state)
{
    enum { MOST = 20 };
    static const char *const headers[] = {
        ":method",     "POST", ":authority",   "t",   ":path",
        "/t.T/Custom", TYPE,   "grpc-timeout", "50m", NULL};
    struct fixture *f = *state;
    struct exchange floods[MOST], expiring[MOST];
    int sent = 0;
    custom = charge_much;
    spin(f);
    conn_pause(f->conn, true);
    /* Each flood stays open, and fills more of the socket. */
    while (f->server->call_count == (uint32_t)sent) {
        assert_true(sent < MOST);
        begin(f, &floods[sent], "/t.T/Flood");
        message(&floods[sent], 0, "m", 1);
        begin_with(f, &expiring[sent], headers);
        message(&expiring[sent], 0, "m", 1);
        sent++;
        WAIT_FOR(f, f->ended == sent);
        spin(f);
    }
    assert_int_equal(f->handled_code, GRPC_DEADLINE_EXCEEDED);
    for (int i = 0; i < sent; i++) {
        h2_stream_reset(&floods[i].h2, NGHTTP2_CANCEL);
    }
    conn_pause(f->conn, false);
    run(f);
    WAIT_FOR(f, f->server->call_count == 0);
    for (int i = 0; i < sent; i++) {
        buf_release(&floods[i].body);
    }
}

static void the_charge_of_a_call_includes_its_metadata(void **state)
{
    char trace[3000] = "";
    const char *const headers[] = {
        ":method",   "POST", ":authority", "t",   ":path",
        "/t.T/Hold", TYPE,   "trace",      trace, NULL};
    struct fixture *f = *state;
    struct exchange x;
    memset(trace, 't', sizeof trace - 1);
    begin_with(f, &x, headers);
    message(&x, 0, "m", 1);
    WAIT_FOR(f, f->held);
    assert_true(grpc_call_charge(f->held)->relay_bytes >= sizeof trace);
    grpc_finish(f->held, GRPC_CANCELED, NULL);
    run(f);
}

static size_t unsent_frames(struct fixture *f)
{
    spin(f);
    struct list *conns = &f->server->relay->fronts[0].server->conns;
    return h2_conn_frame_count(
        container_of(conns->next, struct grpc_conn, link)->h2);
}

static void statuses_after_the_last_read_count_as_unread(void **state)
{
    enum { ROUND = 100, MOST = 20 * ROUND };
    struct fixture *f = *state;
    struct exchange *x = calloc(MOST, sizeof *x);
    int sent = 0, handled = 0;
    spin(f);
    conn_pause(f->conn, true);
    while (unsent_frames(f) < ROUND / 2) {
        assert_true(sent < MOST);
        for (int i = 0; i < ROUND; i++, sent++) {
            begin(f, &x[sent], i ? "/t.T/Fail" : "/t.T/Flood");
            message(&x[sent], 0, "m", 1);
            done(&x[sent]);
        }
        handled += ROUND - 1;
        WAIT_FOR(f, f->handled == handled);
    }
    assert_true((size_t)server_budget->bytes[MEMORY_OUTPUT] +
                    ADMIT_OUTPUT_REPORT_BYTES >=
                unsent_frames(f) * ADMIT_UNSENT_FRAME_BYTES);
    conn_close(f->conn, false);
    run(f);
    for (int i = 0; i < sent; i++) {
        buf_release(&x[i].body);
    }
    free(x);
}

int main(void)
{
    static struct memory_budget budget;
    const struct CMUnitTest tests[] = {
        TEST(one_pass_receives_few_large_requests),
        TEST(a_resumed_stream_does_not_starve_connections),
        TEST(many_unsent_responses_keep_their_calls),
        TEST(a_waiting_request_does_not_count_as_partial),
        TEST(a_rejected_request_is_freed_before_its_call),
        TEST(an_expired_call_lasts_until_its_reset_is_sent),
        TEST(the_charge_of_a_call_includes_its_metadata),
        TEST(statuses_after_the_last_read_count_as_unread),
    };
    server_budget = &budget;
    io_threads = 1;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
