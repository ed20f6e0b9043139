/* TLS between a listener and a dial on the same loop, with certificates made by
 * the openssl command. */
#include "certificates.h"

#include <errno.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/admission/memory.h"
#include "base/err.h"
#include "net/tls.h"

enum { MUCH = 5 << 20, ROUNDS_MAX = 1000000 };

static struct loop *loop;
static struct tls *server, *client;
static struct listener *listener;

/* One side of a connection: the bytes to send, and those received. */
struct side {
    struct conn *conn;
    size_t to_send;
    size_t heard;
    bool is_right; /* all received bytes were correct */
    int closed;    /* 0: open; 1: closed in order; else the error */
    bool is_tls;
    int err;
};
static struct side near, far;

static uint8_t byte_at(size_t place)
{
    return (uint8_t)(place * 31 + place / 251);
}

static void on_data(void *ctx, struct slice data)
{
    struct side *s = ctx;
    for (size_t i = 0; i < data.size; i++) {
        s->is_right &= data.data[i] == byte_at(s->heard + i);
    }
    s->heard += data.size;
    /* Reading pauses from time to time. */
    if (s->heard % 7 == 0) {
        conn_pause(s->conn, true);
    }
}

static bool on_flush(void *ctx, struct buf *out)
{
    struct side *s = ctx;
    size_t sent = MUCH - s->to_send;
    for (size_t i = 0; i < 100000 && s->to_send; i++, s->to_send--) {
        buf_append_byte(out, byte_at(sent + i));
    }
    return s->to_send > 0;
}

static void on_closed(void *ctx, int err)
{
    struct side *s = ctx;
    s->closed = err ? err : 1;
    s->conn = NULL;
}

static void begin(struct side *s, struct conn *c)
{
    static const struct conn_handler handler = {
        .on_data = on_data, .on_flush = on_flush, .on_closed = on_closed};
    s->conn = c;
    s->is_right = true;
    conn_set_handler(c, &handler, s);
    conn_want_flush(c);
}

static void accepted(void *ctx, struct conn *c)
{
    far.is_tls = conn_is_tls(c);
    assert_true(!far.is_tls || conn_has_h2(c));
    begin(&far, c);
}

static void dialed(void *ctx, struct conn *c, int err)
{
    near.err = err ? err : 1;
    if (c) {
        begin(&near, c);
    }
}

static void make(const char *name, const char *san)
{
    char *options =
        mem_printf("-subj /CN=%s -addext subjectAltName=%s", name, san);
    make_own(name, options);
    free(options);
}

static int set_up(void **state)
{
    near = far = (struct side){0};
    make("server", "IP:127.0.0.1");
    server = tls_of(&(struct tls_config){.is_server = true,
                                         .cert_file = "server.pem",
                                         .key_file = "server.key"});
    client = tls_of(&(struct tls_config){.ca_file = "server.pem"});
    assert_int_equal(loop_new(&loop), 0);
    struct net_address here = {.host = "127.0.0.1"};
    assert_int_equal(listener_open(loop, &here, accepted, NULL, &listener), 0);
    listener_use_tls(listener, server);
    return 0;
}

static int tear_down(void **state)
{
    listener_close(listener);
    loop_free(loop);
    tls_unref(server);
    tls_unref(client);
    return 0;
}

static struct dial *dial(void)
{
    struct net_address to = {.host = "127.0.0.1",
                             .port = listener_port(listener)};
    near.err = 0;
    return net_dial_tls(loop, &to, client, HANG_MS, dialed, NULL);
}

static void turn_until(const int *what)
{
    for (int i = 0; i < ROUNDS_MAX && !*(const volatile int *)what; i++) {
        uv_run(loop_uv(loop), UV_RUN_ONCE);
    }
    assert_true(*what);
}

/* The server completes the handshake last. */
static void await_far(void)
{
    while (far.conn == NULL) {
        uv_run(loop_uv(loop), UV_RUN_ONCE);
    }
}

static void test_much_goes_both_ways(void **state)
{
    near.to_send = far.to_send = MUCH;
    dial();
    turn_until(&near.err);
    assert_int_equal(near.err, 1);
    await_far();
    for (int i = 0; i < ROUNDS_MAX && (near.heard < MUCH || far.heard < MUCH);
         i++) {
        uv_run(loop_uv(loop), UV_RUN_NOWAIT);
        if (i % 3 == 0) {
            conn_pause(near.conn, false);
            conn_pause(far.conn, false);
        }
    }
    assert_int_equal(near.heard, MUCH);
    assert_int_equal(far.heard, MUCH);
    assert_true(near.is_right && far.is_right);
    /* The peer sees an orderly close as such. */
    conn_close(near.conn, true);
    turn_until(&far.closed);
    assert_int_equal(far.closed, 1);
}

static void test_a_changed_certificate_is_taken_a_bad_one_not(void **state)
{
    dial();
    turn_until(&near.err);
    assert_int_equal(near.err, 1);
    /* The client reads its changed file, too. */
    make("server", "IP:127.0.0.1,DNS:again");
    dial();
    turn_until(&near.err);
    assert_int_equal(near.err, 1);
    FILE *file = fopen("server.key", "w");
    fputs("half a fi", file);
    fclose(file);
    dial();
    turn_until(&near.err);
    assert_int_equal(near.err, 1);
}

static void test_a_stranger_is_refused(void **state)
{
    make("stranger", "IP:127.0.0.1");
    tls_unref(client);
    client = tls_of(&(struct tls_config){.ca_file = "stranger.pem"});
    dial();
    turn_until(&near.err);
    assert_int_equal(near.err, ERR_TLS);
    assert_non_null(strstr(net_tls_reason(), "self-signed certificate"));
    make("server", "IP:127.0.0.2,DNS:localhost");
    tls_unref(client);
    client = tls_of(&(struct tls_config){.ca_file = "server.pem"});
    dial();
    turn_until(&near.err);
    assert_int_equal(near.err, ERR_TLS);
    assert_non_null(strstr(net_tls_reason(), "IP address mismatch"));
}

/* Its certificate file gets a common name while it runs: the old certificate
 * stays in use. */
static void test_a_client_that_is_nobody_stays_so(void **state)
{
    struct buf name = BUF_INIT(100);
    make_own("client", "-subj /O=people");
    run("cp client.pem trusted.pem");
    tls_unref(server);
    server = tls_of(&(struct tls_config){.is_server = true,
                                         .cert_file = "server.pem",
                                         .key_file = "server.key",
                                         .ca_file = "trusted.pem",
                                         .requires_certificate = true});
    listener_use_tls(listener, server);
    tls_unref(client);
    client = tls_of(&(struct tls_config){.ca_file = "server.pem",
                                         .cert_file = "client.pem",
                                         .key_file = "client.key",
                                         .refuses_common_name = true});
    make_own("client", "-subj /CN=root");
    dial();
    turn_until(&near.err);
    assert_int_equal(near.err, 1);
    await_far();
    assert_true(conn_common_name(far.conn, &name));
    assert_int_equal(name.size, 0);
    buf_release(&name);
}

/* Each handshake may be running on the pool. */
static void test_handshakes_can_be_given_up(void **state)
{
    for (int i = 0; i < 20; i++) {
        struct dial *d = dial();
        for (int rounds = 0; rounds < i && !near.err; rounds++) {
            uv_run(loop_uv(loop), UV_RUN_NOWAIT);
        }
        if (!near.err) {
            net_dial_cancel(d);
        }
    }
}

/* Detected by the first byte. */
static void test_a_port_may_take_both(void **state)
{
    struct net_address to = {.host = "127.0.0.1",
                             .port = listener_port(listener)};
    listener_allow_plain(listener, true);
    dial();
    turn_until(&near.err);
    assert_int_equal(near.err, 1);
    await_far();
    assert_true(far.is_tls);
    far = near = (struct side){.to_send = 10};
    net_dial(loop, &to, HANG_MS, dialed, NULL);
    turn_until(&near.err);
    assert_int_equal(near.err, 1);
    await_far();
    assert_false(far.is_tls);
    while (far.heard < 10) {
        uv_run(loop_uv(loop), UV_RUN_ONCE);
    }
}

/* The client offers only h2. */
static void test_a_port_agrees_on_what_it_speaks(void **state)
{
    listener_set_protocols(listener, NET_HTTP1);
    dial();
    turn_until(&near.err);
    assert_int_equal(near.err, ERR_TLS);
    assert_non_null(strstr(net_tls_reason(), "no application protocol"));
    listener_set_protocols(listener, NET_HTTP2);
    dial();
    turn_until(&near.err);
    assert_int_equal(near.err, 1);
}

static void connect_both(void)
{
    dial();
    turn_until(&near.err);
    assert_int_equal(near.err, 1);
    await_far();
}

/* The session sends close_notify, and the socket stays open. */
static void test_an_end_right_behind_bytes_is_seen(void **state)
{
    connect_both();
    const uint8_t bytes[] = {byte_at(0), byte_at(1)};
    assert_int_equal(SSL_write(near.conn->ops_ctx, bytes, 2), 2);
    SSL_shutdown(near.conn->ops_ctx);
    for (int i = 0; i < ROUNDS_MAX && !far.closed; i++) {
        uv_run(loop_uv(loop), UV_RUN_NOWAIT);
    }
    assert_int_equal(far.closed, 1);
    assert_int_equal(far.heard, 2);
}

/* The server reads nothing while it streams a response, so pipelined requests
 * fill every buffer. */
static void test_a_server_that_does_not_read_sees_its_client_leave(void **state)
{
    const struct linger reset = {.l_onoff = 1};
    connect_both();
    int plain = conn_detach_fd(conn_decrypt(far.conn, NULL));
    near.to_send = MUCH;
    conn_want_flush(near.conn);
    while (!far.conn->is_paused) {
        uv_run(loop_uv(loop), UV_RUN_ONCE);
    }
    for (int i = 0; i < 100; i++) {
        uv_run(loop_uv(loop), UV_RUN_NOWAIT);
    }
    setsockopt(near.conn->fd, SOL_SOCKET, SO_LINGER, &reset, sizeof reset);
    conn_close(near.conn, false);
    uint64_t end_ms = loop_clock_ms(loop) + HANG_MS;
    while (poll(&(struct pollfd){plain, POLLRDHUP}, 1, 1) == 0) {
        uv_run(loop_uv(loop), UV_RUN_NOWAIT);
        assert_true(loop_clock_ms(loop) < end_ms);
    }
    close(plain);
}

static void test_only_buffered_input_is_counted(void **state)
{
    struct memory_budget budget = {0};
    connect_both();
    int plain = conn_detach_fd(conn_decrypt(far.conn, &budget));
    uv_run(loop_uv(loop), UV_RUN_NOWAIT);
    assert_int_equal(budget.bytes[MEMORY_INPUT], 0);
    near.to_send = MUCH;
    conn_want_flush(near.conn);
    while (!far.conn->is_paused) {
        uv_run(loop_uv(loop), UV_RUN_ONCE);
    }
    assert_in_range(budget.bytes[MEMORY_INPUT], 1, MUCH / 4);
    close(plain);
    turn_until(&near.closed);
    assert_int_equal(budget.bytes[MEMORY_INPUT], 0);
}

/* No later byte arrives to reveal those that a session has read ahead. */
static void test_no_record_stays_in_the_session(void **state)
{
    static uint8_t bytes[NET_READ_BYTES + 2 * TLS_RECORD_BYTES];
    connect_both();
    for (size_t i = 0; i < sizeof bytes; i++) {
        bytes[i] = byte_at(i);
    }
    for (size_t size = 100; size < TLS_RECORD_BYTES; size += size / 2) {
        for (size_t total = sizeof bytes; total > NET_READ_BYTES - 40000;
             total -= 6000) {
            far.heard = 0;
            for (size_t sent = 0; sent < total;) {
                size_t n = total - sent < size ? total - sent : size;
                int taken = SSL_write(near.conn->ops_ctx, bytes + sent, (int)n);
                sent += taken > 0 ? (size_t)taken : 0;
                if (taken <= 0) {
                    conn_pause(far.conn, false);
                    uv_run(loop_uv(loop), UV_RUN_NOWAIT);
                }
            }
            for (int i = 0; i < ROUNDS_MAX && far.heard < total; i++) {
                conn_pause(far.conn, false);
                uv_run(loop_uv(loop), UV_RUN_NOWAIT);
            }
            assert_int_equal(far.heard, total);
        }
    }
    assert_true(far.is_right);
}

/* The peer has answered, and has closed before it had read everything. */
static void test_bytes_before_a_reset_are_heard(void **state)
{
    connect_both();
    const uint8_t bytes[] = {byte_at(0), byte_at(1), byte_at(2)};
    conn_pause(near.conn, true);
    conn_pause(far.conn, true);
    assert_int_equal(SSL_write(far.conn->ops_ctx, bytes, 3), 3);
    near.to_send = MUCH;
    conn_want_flush(near.conn);
    for (int i = 0; i < 100; i++) {
        uv_run(loop_uv(loop), UV_RUN_NOWAIT);
    }
    assert_true(conn_backlog(near.conn) > 0);
    conn_close(far.conn, false);
    for (int i = 0; i < 100; i++) {
        uv_run(loop_uv(loop), UV_RUN_NOWAIT);
    }
    conn_pause(near.conn, false);
    for (int i = 0; i < ROUNDS_MAX && !near.closed; i++) {
        uv_run(loop_uv(loop), UV_RUN_NOWAIT);
    }
    assert_true(near.closed);
    assert_int_equal(near.heard, 3);
}

/* The socket's buffer is full when the connection is closed. */
static void test_the_end_waits_for_the_socket(void **state)
{
    char rest[65536] = {0};
    size_t sent = 0, got = 0;
    ssize_t n;
    connect_both();
    conn_pause(far.conn, true);
    while ((n = send(near.conn->fd, rest, sizeof rest, MSG_DONTWAIT)) > 0) {
        sent += (size_t)n;
    }
    struct conn *c = near.conn;
    conn_close(c, true);
    for (int i = 0; i < 10; i++) {
        uv_run(loop_uv(loop), UV_RUN_NOWAIT);
    }
    assert_int_equal(c->state, CONN_DRAINING);
    for (int i = 0; i < ROUNDS_MAX && got <= sent; i++) {
        n = recv(far.conn->fd, rest, sizeof rest, MSG_DONTWAIT);
        got += n > 0 ? (size_t)n : 0;
        uv_run(loop_uv(loop), UV_RUN_NOWAIT);
    }
    assert_true(got > sent);
}

static void test_garbage_is_closed(void **state)
{
    struct sockaddr_in to = {.sin_family = AF_INET,
                             .sin_port = htons(listener_port(listener)),
                             .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(connect(fd, (struct sockaddr *)&to, sizeof to), 0);
    assert_int_equal(write(fd, "GET / HTTP/1.1\r\n\r\n", 18), 18);
    char rest[100];
    ssize_t n;
    while ((n = recv(fd, rest, sizeof rest, MSG_DONTWAIT)) != 0 &&
           (n > 0 || errno == EAGAIN)) {
        uv_run(loop_uv(loop), UV_RUN_ONCE);
    }
    close(fd);
    assert_null(far.conn);
}

/* When thousands reconnect at once, each answers late. Dropping them for new
 * ones would let none complete. */
static void test_slow_clients_stay_while_others_complete(void **state)
{
    struct sockaddr_in to = {.sin_family = AF_INET,
                             .sin_port = htons(listener_port(listener)),
                             .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(connect(fd, (struct sockaddr *)&to, sizeof to), 0);
    while (list_empty(&loop->silent)) {
        uv_run(loop_uv(loop), UV_RUN_ONCE);
    }
    usleep((TLS_SILENCE_MS + 50) * 1000);
    connect_both();
    /* The clock stands until the loop runs again. */
    loop->uv.time = loop->handshake_done_ms + TLS_SILENCE_MS - 1;
    if (!list_empty(&loop->silent)) { /* a very busy machine times it out */
        loop->handshake_count += TLS_HANDSHAKES_MAX;
        assert_false(net_handshakes_have_room(loop));
        loop->uv.time++;
        assert_true(net_handshakes_have_room(loop));
        loop->handshake_count -= TLS_HANDSHAKES_MAX;
    }
    close(fd);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_much_goes_both_ways),
        TEST(test_a_changed_certificate_is_taken_a_bad_one_not),
        TEST(test_a_stranger_is_refused),
        TEST(test_a_client_that_is_nobody_stays_so),
        TEST(test_handshakes_can_be_given_up),
        TEST(test_a_port_may_take_both),
        TEST(test_a_port_agrees_on_what_it_speaks),
        TEST(test_an_end_right_behind_bytes_is_seen),
        TEST(test_a_server_that_does_not_read_sees_its_client_leave),
        TEST(test_only_buffered_input_is_counted),
        TEST(test_no_record_stays_in_the_session),
        TEST(test_bytes_before_a_reset_are_heard),
        TEST(test_the_end_waits_for_the_socket),
        TEST(test_garbage_is_closed),
        TEST(test_slow_clients_stay_while_others_complete),
    };
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    uv_library_shutdown(); /* ends the pool, with what OpenSSL keeps there */
    return failed;
}
