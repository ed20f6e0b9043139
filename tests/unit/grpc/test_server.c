#include "harness.h"

static void unary(void **state)
{
    struct fixture *f = *state;
    struct exchange x, y;
    begin(f, &x, "/t.T/Echo");
    message(&x, 0, "hello", 5);
    done(&x);
    begin(f, &y, "/t.T/Echo");
    message(&y, 0, "", 0); /* an empty message still has its prefix */
    done(&y);
    run(f);
    expect_echo(&x, "hello", 5);
    expect_echo(&y, "", 0);
    assert_string_equal(x.type, "application/grpc");
    begin(f, &x, "/t.T/Fail");
    message(&x, 0, "hello", 5);
    done(&x);
    run(f);
    assert_true(x.was_trailers_only);
    assert_int_equal(x.heads, 1);
    expect(&x, 200, 5, "etcdserver: \"100%25\" gr%C3%BC%C3%9F");
    assert_int_equal(f->ended, 3);
    assert_int_equal(f->handled, 3);
    assert_int_equal(f->handled_code, GRPC_NOT_FOUND);
    struct grpc_server_stats s;
    grpc_server_get_stats(f->server, &s);
    assert_int_equal(s.messages_received, 3);
    assert_int_equal(s.messages_sent, 2);
    assert_int_equal(s.bytes_sent, 5);
    assert_int_equal(s.connection_count, 1);
}

/* A message with one byte in each DATA frame, and a call that is answered
 * before its request is complete. */
static void messages_in_pieces(void **state)
{
    struct fixture *f = *state;
    struct exchange x;
    const uint8_t wire[] = {0, 0, 0, 0, 3, 'a', 'b', 'c'};
    begin(f, &x, "/t.T/Echo");
    for (size_t i = 0; i < sizeof wire; i++) {
        body(&x, wire + i, 1);
        spin(f);
    }
    run(f); /* never half-closed: answered, then RST(NO_ERROR) */
    expect_echo(&x, "abc", 3);
    /* A second message on a unary call is ignored. */
    begin(f, &x, "/t.T/Echo");
    message(&x, 0, "one", 3);
    message(&x, 0, "two", 3);
    done(&x);
    run(f);
    expect_echo(&x, "one", 3);
    assert_int_equal(f->messages, 2);
}

static void streams(void **state)
{
    struct fixture *f = *state;
    struct exchange x;
    begin(f, &x, "/t.T/Chat");
    spin(f);
    assert_int_equal(x.heads, 0); /* headers only with the first message */
    message(&x, 0, "one", 3);
    spin(f);
    assert_int_equal(x.body.size, 8);
    message(&x, 0, "two", 3);
    message(&x, 0, "three", 5);
    done(&x);
    run(f);
    assert_int_equal(x.body.size, 8 + 8 + 10);
    assert_int_equal(f->ended, 1);
    expect(&x, 200, 0, "");
    begin(f, &x, "/t.T/Chat"); /* ended without a message: that is OK, too */
    done(&x);
    run(f);
    assert_true(x.was_trailers_only);
    expect(&x, 200, 0, "");
    /* Watch: a client's END_STREAM does not end it; its reset does. */
    begin(f, &x, "/t.T/Watch");
    message(&x, 0, "one", 3);
    done(&x);
    spin(f);
    assert_non_null(f->held);
    grpc_send_bytes(f->held, slice_of("event", 5), NULL);
    spin(f);
    assert_int_equal(x.body.size, 8 + 10);
    h2_stream_reset(&x.h2, NGHTTP2_CANCEL);
    run(f);
    spin(f);
    assert_null(f->held);
    assert_int_equal(f->ended, 3);
    assert_int_equal(f->handled_code, GRPC_CANCELED);
    buf_release(&x.body);
}

static void deadlines(void **state)
{
    struct fixture *f = *state;
    struct exchange x;
    static const char *const headers[] = {
        ":method",   "POST", ":authority",   "t",   ":path",
        "/t.T/Hold", TYPE,   "grpc-timeout", "50m", NULL};
    uint64_t start = loop_now_ns(f->loop);
    begin_with(f, &x, headers);
    message(&x, 0, "keep me", 7);
    done(&x);
    run(f);
    uint64_t took = loop_now_ns(f->loop) - start;
    assert_true(took >= 50000000);
    assert_int_equal(x.heads, 0);
    assert_int_equal(x.code, NGHTTP2_CANCEL);
    assert_int_equal(f->handled_code, GRPC_DEADLINE_EXCEEDED);
    assert_int_equal(f->ended, 1);
}

static void kept_messages_stay(void **state)
{
    struct fixture *f = *state;
    struct exchange x, y;
    begin(f, &x, "/t.T/Hold");
    message(&x, 0, "keep me", 7);
    done(&x);
    spin(f);
    struct grpc_call *c = grpc_call_ref(f->held);
    struct slice kept = f->kept;
    begin(f, &y, "/t.T/Fail");
    message(&y, 0, "xxxxxxxxxxxxxxxxxxxxx", 20);
    done(&y);
    spin(f);
    assert_memory_equal(kept.data, "keep me", 7);
    assert_true(grpc_call_alive(c));
    assert_memory_equal(grpc_call_remote(c), "127.0.0.1:", 10);
    assert_true(slice_eq_str(grpc_call_address(c), "127.0.0.1"));
    conn_close(f->conn, false);
    WAIT_FOR(f, f->ended == 2);
    assert_false(grpc_call_alive(c));
    assert_int_equal(f->ended, 2);
    assert_memory_equal(kept.data, "keep me", 7); /* as long as held */
    grpc_send_bytes(c, slice_of("late", 4), NULL);
    grpc_finish(c, GRPC_OK, NULL);
    grpc_call_unref(c);
}

static void metadata(void **state)
{
    struct fixture *f = *state;
    struct exchange x;
    static const char *const headers[] = {
        ":method", "POST", ":authority", "t",    ":path", "/t.T/Hold", TYPE,
        "token",   "abc",  "hasleader",  "true", "token", "def",       NULL};
    begin_with(f, &x, headers);
    message(&x, 0, "m", 1);
    done(&x);
    spin(f);
    assert_true(slice_eq_str(grpc_call_metadata(f->held, "token"), "abc"));
    assert_true(slice_eq_str(grpc_call_metadata(f->held, "hasleader"), "true"));
    assert_null(grpc_call_metadata(f->held, "authorization").data);
    grpc_finish(f->held, GRPC_UNAVAILABLE, NULL);
    run(f);
    expect(&x, 200, 14, "");
}

static void interceptors_answer(void **state)
{
    struct fixture *f = *state;
    struct exchange x;
    f->refuse = true;
    begin(f, &x, "/t.T/Echo");
    message(&x, 0, "m", 1);
    done(&x);
    run(f);
    expect(&x, 200, 9, "refused");
    begin(f, &x, "/t.T/Chat");
    run(f);
    expect(&x, 200, 9, "refused");
    assert_int_equal(f->ended, 0);
    assert_int_equal(f->handled, 2);
}

/* The method gets the message once, and only after the call is resumed. */
static void held_calls_go_on(void **state)
{
    static const char *const paths[] = {"/t.T/Echo", "/t.T/Chat"};
    struct fixture *f = *state;
    for (int i = 0; i < 2; i++) {
        struct exchange x, other;
        f->hold = true;
        begin(f, &x, paths[i]);
        message(&x, 0, "first", 5);
        spin(f);
        struct grpc_call *c = f->held;
        f->hold = false;
        begin(f, &other, "/t.T/Echo"); /* takes the memory for messages */
        message(&other, 0, "xxxxx", 5);
        done(&other);
        done(&x);
        spin(f);
        expect_echo(&other, "xxxxx", 5);
        assert_int_equal(x.body.size, 0);
        assert_int_equal(f->messages, 2 * i + 1);
        grpc_call_resume(c);
        grpc_call_unref(c);
        run(f);
        assert_int_equal(f->messages, 2 * i + 2);
        expect_echo(&x, "first", 5);
    }
}

static void held_calls_may_end(void **state)
{
    struct fixture *f = *state;
    struct exchange x;
    f->hold = true;
    begin(f, &x, "/t.T/Echo");
    message(&x, 0, "first", 5);
    spin(f);
    struct grpc_call *c = f->held;
    conn_close(f->conn, false);
    WAIT_FOR(f, !grpc_call_alive(c));
    grpc_call_resume(c);
    grpc_call_unref(c);
    assert_int_equal(f->messages, 0);
}

static void pings_too_often(void **state)
{
    struct fixture *f = *state;
    /* With answers in between they are allowed. */
    for (int i = 0; i < 10; i++) {
        struct exchange x;
        begin(f, &x, "/t.T/Echo");
        message(&x, 0, "m", 1);
        done(&x);
        run(f);
        buf_release(&x.body);
        h2_conn_ping(f->h2);
    }
    spin(f);
    assert_int_equal(f->goaways, 0);
    for (int i = 0; i < 4 && !f->goaways; i++) {
        h2_conn_ping(f->h2);
        spin(f);
    }
    WAIT_FOR(f, f->lost);
    assert_string_equal(f->goaway_debug, "too_many_pings");
}

/* Clients send PINGs while they receive data, one at a time, to measure the
 * bandwidth. */
static void pings_for_data_are_welcome(void **state)
{
    struct fixture *f = *state;
    struct exchange x;
    f->pings_on_data = true;
    begin(f, &x, "/t.T/Flood");
    message(&x, 0, "m", 1);
    WAIT_FOR(f, x.body.size == 8 * ((1 << 20) + 10));
    spin(f);
    assert_true(f->pings > 4);
    assert_int_equal(f->goaways, 0);
    assert_non_null(f->held);
    grpc_finish(f->held, GRPC_OK, NULL);
    run(f);
    expect(&x, 200, 0, "");
}

static void client_trailers_are_ignored(void **state)
{
    static const nghttp2_nv nv[] = {
        {(uint8_t *)(uintptr_t) "x", (uint8_t *)(uintptr_t) "y", 1, 1, 0}};
    struct fixture *f = *state;
    struct exchange x;
    begin(f, &x, "/t.T/Chat");
    message(&x, 0, "hello", 5);
    h2_stream_end(&x.h2, nv, 1);
    run(f);
    expect_echo(&x, "hello", 5);
    assert_int_equal(f->goaways, 0);
}

/* A silent client is pinged; one that does not answer is dropped. */
static void silent_clients_are_dropped(void **state)
{
    struct fixture *f = *state;
    struct grpc_server_config config = {
        .message_bytes_max = MESSAGE_MAX,
        .concurrent_streams_max = UINT32_MAX,
        .keepalive_interval_ms = 20,
        .keepalive_timeout_ms = 60,
        .methods = methods,
        .method_count = sizeof methods / sizeof *methods,
    };
    grpc_server_free(f->server);
    WAIT_FOR(f, f->lost);
    f->server = grpc_server_new(f->loop, &config);
    connect_bare(f);
    uint64_t start = loop_now_ms(f->loop);
    WAIT_FOR(f, loop_now_ms(f->loop) > start + 300);
    assert_false(f->lost); /* its connection answers */
    conn_pause(f->conn, true);
    struct grpc_server_stats s;
    do {
        uv_run(loop_uv(f->loop), UV_RUN_ONCE);
        grpc_server_get_stats(f->server, &s);
    } while (s.connection_count && loop_now_ms(f->loop) < start + 10000);
    assert_int_equal(s.connection_count, 0);
}

static void on_drained(void *ctx)
{
    ((struct fixture *)ctx)->drained = true;
}

static void stops_gracefully(void **state)
{
    struct fixture *f = *state;
    struct exchange x, y;
    begin(f, &x, "/t.T/Hold");
    message(&x, 0, "m", 1);
    done(&x);
    begin(f, &y, "/t.T/Watch");
    message(&y, 0, "m", 1);
    spin(f);
    grpc_server_stop(f->server, GRPC_UNAVAILABLE, "etcdserver: stopped",
                     on_drained, f);
    assert_false(f->drained);
    run(f);
    expect(&x, 200, 14, "etcdserver: stopped");
    expect(&y, 200, 14, "etcdserver: stopped");
    assert_string_equal(f->goaway_debug, "graceful_stop");
    WAIT_FOR(f, f->drained);
    assert_int_equal(f->ended, 2);
}

static void told_closed(void *ctx, int err)
{
    *(bool *)ctx = true;
}

static void ignore_data(void *ctx, struct slice data)
{
}

/* A connection that arrives during the stop is closed, and its previous handler
 * is not called. */
static void hangs_up_on_late_ones(void **state)
{
    static const struct conn_handler handler = {.on_data = ignore_data,
                                                .on_closed = told_closed};
    struct fixture *f = *state;
    int fds[2];
    bool looker_told = false, client_told = false;
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds),
                     0);
    struct conn *a = conn_adopt(f->loop, fds[0]),
                *b = conn_adopt(f->loop, fds[1]);
    conn_set_handler(a, &handler, &looker_told);
    conn_set_handler(b, &handler, &client_told);
    grpc_server_stop(f->server, GRPC_UNAVAILABLE, "stopped", on_drained, f);
    grpc_server_accept(f->server, a);
    WAIT_FOR(f, client_told);
    assert_false(looker_told);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(unary),
        TEST(messages_in_pieces),
        TEST(streams),
        TEST(deadlines),
        TEST(kept_messages_stay),
        TEST(metadata),
        TEST(interceptors_answer),
        TEST(held_calls_go_on),
        TEST(held_calls_may_end),
        TEST(pings_too_often),
        TEST(pings_for_data_are_welcome),
        TEST(client_trailers_are_ignored),
        TEST(silent_clients_are_dropped),
        TEST(stops_gracefully),
        TEST(hangs_up_on_late_ones),
    };
    return RUN_GROUP(tests);
}
