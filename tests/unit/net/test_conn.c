#include "listening.h"

static void on_dialed(void *ctx, struct conn *c, int err)
{
    struct fixture *f = ctx;
    f->dialed++;
    f->dial_err = err;
    f->client = (struct peer){.f = f, .conn = c, .in = BUF_INIT(64 << 20)};
    if (c) {
        conn_set_handler(c, &handler, &f->client);
    }
    check(f);
}

static bool is_connected(struct fixture *f)
{
    return f->dialed && (f->dial_err || f->served_count);
}

static void dial(struct fixture *f, const char *host, uint16_t port)
{
    struct net_address a = {.port = port};
    strcpy(a.host, host);
    f->dialed = 0;
    f->dial = net_dial(f->loop, &a, HANG_MS, on_dialed, f);
    assert_int_equal(f->dialed, 0);
    run_until(f, is_connected);
}

static bool client_has_8m(struct fixture *f)
{
    return f->client.in.size == 8 << 20;
}

/* Sends more than any socket buffer holds to a reader that sleeps at first. */
static void sends_more_than_fits(void **state)
{
    struct fixture *f = *state;
    dial(f, "localhost", listener_port(f->listener));
    assert_int_equal(f->dial_err, 0);
    assert_memory_equal(conn_remote(f->client.conn), "127.0.0.1:", 10);
    assert_memory_equal(conn_remote(f->served[0].conn), "127.0.0.1:", 10);
    conn_pause(f->client.conn, true);
    f->served[0].to_send = 8 << 20;
    conn_want_flush(f->served[0].conn);
    f->is_done = NULL;
    uv_run(loop_uv(f->loop), UV_RUN_NOWAIT);
    uv_run(loop_uv(f->loop), UV_RUN_NOWAIT);
    conn_pause(f->client.conn, false);
    run_until(f, client_has_8m);
    assert_int_equal(conn_backlog(f->served[0].conn), 0);
}

enum { NUMBERS = 1 << 20 };

/* A sender of consecutive numbers, and the other end of its socket. */
struct numbers {
    struct conn *conn;
    int reader_fd;
    uint32_t next;
    struct buf received;
};

static void read_numbers(struct numbers *n)
{
    uint8_t bytes[4096];
    ssize_t size;
    while ((size = recv(n->reader_fd, bytes, sizeof bytes, MSG_DONTWAIT)) > 0) {
        buf_append(&n->received, bytes, (size_t)size);
    }
}

/* Asks for the next flush as HTTP/2 does when a stream has drained. The reader
 * empties the socket in the meantime. */
static bool flush_numbers(void *ctx, struct buf *out)
{
    struct numbers *n = ctx;
    read_numbers(n);
    for (; n->next < NUMBERS && out->size < NET_FLUSH_BYTES; n->next++) {
        buf_append(out, &n->next, sizeof n->next);
    }
    if (n->next < NUMBERS) {
        conn_want_flush(n->conn);
    }
    return false;
}

static void output_does_not_overtake_the_backlog(void **state)
{
    static const struct conn_handler h = {.on_flush = flush_numbers};
    struct fixture *f = *state;
    int fds[2], room = NET_FLUSH_BYTES / 8;
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, fds), 0);
    setsockopt(fds[0], SOL_SOCKET, SO_SNDBUF, &room, sizeof room);
    struct numbers n = {.conn = conn_adopt(f->loop, fds[0]),
                        .reader_fd = fds[1],
                        .received = BUF_INIT(64 << 20)};
    conn_set_handler(n.conn, &h, &n);
    conn_want_flush(n.conn);
    while (n.next < NUMBERS || conn_backlog(n.conn)) {
        uv_run(loop_uv(f->loop), UV_RUN_NOWAIT);
        read_numbers(&n);
    }
    conn_set_handler(n.conn, NULL, NULL);
    assert_int_equal(n.received.size, NUMBERS * sizeof n.next);
    for (uint32_t i = 0, number; i < NUMBERS; i++) {
        memcpy(&number, n.received.data + i * sizeof number, sizeof number);
        assert_int_equal(number, i);
    }
    buf_release(&n.received);
    close(n.reader_fd);
}

static uint64_t most_waited_ms;

static void on_data_slowly(void *ctx, struct slice data)
{
    struct peer *p = ctx;
    uint64_t waited_ms = conn_waited_ms(p->conn);
    most_waited_ms = waited_ms > most_waited_ms ? waited_ms : most_waited_ms;
    usleep(30000);
    on_data(ctx, data);
}

static bool server_has_16m(struct fixture *f)
{
    return f->served[0].in.size == 16 << 20;
}

/* Sends faster than the reader reads, which knows how long the bytes have
 * waited. */
static void knows_how_long_requests_wait(void **state)
{
    static const struct conn_handler slow = {.on_data = on_data_slowly,
                                             .on_flush = on_flush,
                                             .on_closed = on_closed,
                                             .has_requests = true};
    struct fixture *f = *state;
    f->server_handler = &slow;
    dial(f, "127.0.0.1", listener_port(f->listener));
    uint64_t begin_ms = loop_clock_ms(f->loop);
    f->client.to_send = 16 << 20;
    conn_want_flush(f->client.conn);
    run_until(f, server_has_16m);
    assert_true(most_waited_ms > 0);
    assert_true(most_waited_ms <= loop_clock_ms(f->loop) - begin_ms);
}

static bool client_is_closed(struct fixture *f)
{
    return f->client.closed;
}

static void drains_before_it_closes(void **state)
{
    struct fixture *f = *state;
    dial(f, "127.0.0.1", listener_port(f->listener));
    f->served[0].to_send = 3 << 20;
    conn_close(f->served[0].conn, true);
    assert_int_equal(f->served[0].closed, 0);
    run_until(f, client_is_closed);
    assert_int_equal(f->client.in.size, 3 << 20);
    assert_int_equal(f->client.err, 0);
    assert_int_equal(f->served[0].closed, 1);
    assert_int_equal(f->served[0].err, ERR_CLOSED);
}

static void stop(void *ctx)
{
    loop_stop(ctx);
}

static void run_for(struct fixture *f, uint64_t ms)
{
    struct timer *t = timer_new(f->loop, stop, f->loop);
    timer_start(t, ms, 0);
    loop_run(f->loop);
    timer_free(t);
}

/* Over a slow connection, sending the output takes longer than a silent peer is
 * tolerated. */
static bool flush_endlessly(void *ctx, struct buf *out)
{
    static const uint8_t zeros[NET_FLUSH_BYTES];
    buf_append(out, zeros, conn_flush_bytes(ctx));
    return true;
}

static void many_full_sockets_keep_little_output(void **state)
{
    enum { COUNT = 300 };
    static const struct conn_handler h = {.on_flush = flush_endlessly};
    struct fixture *f = *state;
    struct conn *conns[COUNT];
    int fds[COUNT][2], room = 4096;
    for (int i = 0; i < COUNT; i++) {
        assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, fds[i]), 0);
        setsockopt(fds[i][0], SOL_SOCKET, SO_SNDBUF, &room, sizeof room);
        conns[i] = conn_adopt(f->loop, fds[i][0]);
        conn_set_handler(conns[i], &h, conns[i]);
        conn_want_flush(conns[i]);
    }
    size_t total = 0;
    for (int i = 0; i < COUNT; i++) {
        while (conn_backlog(conns[i]) == 0) {
            uv_run(loop_uv(f->loop), UV_RUN_NOWAIT);
        }
        total += conn_backlog(conns[i]);
    }
    assert_in_range(total, 1, 12 << 20);
    for (int i = 0; i < COUNT; i++) {
        close(fds[i][1]);
        conn_set_handler(conns[i], NULL, NULL);
        conn_close(conns[i], false);
    }
    struct conn *other = conn_adopt(f->loop, socket(AF_UNIX, SOCK_STREAM, 0));
    run_for(f, 1);
    assert_int_equal(conn_flush_bytes(other), NET_FLUSH_BYTES);
}

struct trickle {
    int reader_fd;
    uint64_t end_ms;
    struct loop *loop;
    bool is_over, is_closed;
};

static bool flush_a_byte(void *ctx, struct buf *out)
{
    struct trickle *t = ctx;
    usleep(20000);
    (void)!recv(t->reader_fd, &(char){0}, 1, MSG_DONTWAIT);
    buf_append_byte(out, 'x');
    t->is_over = loop_now_ms(t->loop) > t->end_ms;
    return !t->is_over;
}

static void trickle_on_closed(void *ctx, int err)
{
    ((struct trickle *)ctx)->is_closed = true;
}

static void drains_for_as_long_as_the_socket_takes_output(void **state)
{
    static const struct conn_handler h = {.on_flush = flush_a_byte,
                                          .on_closed = trickle_on_closed};
    struct fixture *f = *state;
    int fds[2];
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, fds), 0);
    struct trickle t = {fds[1], loop_clock_ms(f->loop) + NET_DRAIN_MS * 2,
                        f->loop};
    struct conn *c = conn_adopt(f->loop, fds[0]);
    conn_set_handler(c, &h, &t);
    conn_close(c, true);
    while (!t.is_closed) {
        uv_run(loop_uv(f->loop), UV_RUN_ONCE);
    }
    assert_true(t.is_over);
    close(fds[1]);
}

static void drains_to_a_slow_reader(void **state)
{
    enum { PAUSE_MS = 500, PIECE_SIZE = 2 << 20 };
    struct fixture *f = *state;
    dial(f, "127.0.0.1", listener_port(f->listener));
    f->is_done = NULL;
    f->served[0].to_send = (NET_DRAIN_MS / PAUSE_MS + 4) * PIECE_SIZE;
    size_t all = f->served[0].to_send;
    conn_close(f->served[0].conn, true);
    for (size_t wanted = 0; wanted < all; wanted += PIECE_SIZE) {
        conn_pause(f->client.conn, true);
        run_for(f, PAUSE_MS);
        assert_int_equal(f->client.closed, 0);
        conn_pause(f->client.conn, false);
        while (f->client.in.size <= wanted && !f->client.closed) {
            uv_run(loop_uv(f->loop), UV_RUN_ONCE);
        }
    }
    if (!f->client.closed) {
        run_until(f, client_is_closed);
    }
    assert_int_equal(f->client.in.size, all);
}

static bool sixteen_served(struct fixture *f)
{
    return f->served_count == 16;
}

/* All connections are readable in the same pass, and the first to read closes
 * the others. */
static void closes_others_in_the_same_pass(void **state)
{
    struct fixture *f = *state;
    int fds[16];
    for (int i = 0; i < 16; i++) {
        fds[i] = connect_raw(f);
    }
    run_until(f, sixteen_served);
    f->close_all_on_data = true;
    for (int i = 0; i < 16; i++) {
        assert_int_equal(write(fds[i], "hello", 5), 5);
        conn_want_flush(f->served[i].conn);
        f->served[i].to_send = 100;
    }
    run_until(f, all_served_closed);
    size_t got = 0;
    for (int i = 0; i < 16; i++) {
        assert_int_equal(f->served[i].closed, 1);
        got += f->served[i].in.size;
        close(fds[i]);
    }
    assert_int_equal(got, 5); /* only the first connection read */
}

/* Sends `size` bytes and immediately a reset. */
static void say_and_reset(int fd, size_t size)
{
    struct linger at_once = {.l_onoff = 1};
    char *text = calloc(1, size);
    assert_int_equal(write(fd, text, size), size);
    setsockopt(fd, SOL_SOCKET, SO_LINGER, &at_once, sizeof at_once);
    close(fd);
    free(text);
}

enum { LAST_WORDS = 60000 };

static void reads_what_came_before_a_reset(void **state)
{
    struct fixture *f = *state;
    int fd = connect_raw(f);
    run_until(f, one_served);
    say_and_reset(fd, LAST_WORDS);
    run_until(f, all_served_closed);
    assert_int_equal(f->served[0].in.size, LAST_WORDS);
    assert_int_equal(f->served[0].closed, 1);
    assert_int_equal(f->served[0].err, ERR_IO);
}

/* A send fails because of the reset while reading is paused. */
static void reads_it_after_a_failed_send_and_a_pause(void **state)
{
    struct fixture *f = *state;
    struct peer *p = &f->served[0];
    int fd = connect_raw(f);
    run_until(f, one_served);
    conn_pause(p->conn, true);
    say_and_reset(fd, LAST_WORDS);
    p->to_send = 3 * NET_FLUSH_BYTES;
    conn_want_flush(p->conn);
    f->is_done = NULL;
    for (int i = 0; i < 20; i++) {
        uv_run(loop_uv(f->loop), UV_RUN_NOWAIT);
    }
    /* on_flush was called, and its output dropped. */
    assert_int_equal(p->to_send, 0);
    assert_int_equal(p->closed, 0);
    conn_pause(p->conn, false);
    run_until(f, all_served_closed);
    assert_int_equal(p->in.size, LAST_WORDS);
    assert_int_equal(p->err, ERR_IO);
}

static void tells_why_a_dial_failed(void **state)
{
    struct fixture *f = *state;
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    struct sockaddr_in in = {.sin_family = AF_INET,
                             .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof in;
    assert_int_equal(bind(fd, (struct sockaddr *)&in, size), 0);
    getsockname(fd, (struct sockaddr *)&in, &size);
    dial(f, "127.0.0.1", ntohs(in.sin_port)); /* bound, but not listening */
    assert_int_equal(f->dial_err, ERR_REFUSED);
    close(fd);
    dial(f, "no-such-host.invalid", 1);
    assert_int_equal(f->dial_err, ERR_NOT_FOUND);
}

static void cancels_a_dial(void **state)
{
    struct fixture *f = *state;
    struct net_address a = {.host = "localhost", .port = 1};
    f->dialed = 0;
    net_dial_cancel(net_dial(f->loop, &a, 1000, on_dialed, f));
    strcpy(a.host, "127.0.0.1");
    net_dial_cancel(net_dial(f->loop, &a, 1000, on_dialed, f));
    f->is_done = NULL;
    for (int i = 0; i < 10; i++) {
        uv_run(loop_uv(f->loop), UV_RUN_NOWAIT);
        usleep(1000);
    }
    assert_int_equal(f->dialed, 0);
}

static void refuses_a_taken_port(void **state)
{
    struct fixture *f = *state;
    struct listener *li = NULL;
    struct net_address a = {.host = "127.0.0.1",
                            .port = listener_port(f->listener)};
    assert_int_equal(listener_open(f->loop, &a, on_accepted, f, &li), ERR_BUSY);
    strcpy(a.host, "192.0.2.1");
    assert_int_equal(listener_open(f->loop, &a, on_accepted, f, &li),
                     ERR_INVALID);
    strcpy(a.host, "no-such-host.invalid");
    assert_int_equal(listener_open(f->loop, &a, on_accepted, f, &li),
                     ERR_INVALID);
}

static bool is_second_connected(struct fixture *f)
{
    return f->dialed && f->served_count == 2;
}

static void listens_on_unix_paths(void **state)
{
    struct fixture *f = *state;
    struct listener *li = NULL, *other = NULL;
    struct net_address a = {.path = "cofre.sock"};
    /* The socket file of a process that has died. */
    int fd = socket(AF_UNIX, SOCK_STREAM, 0);
    struct sockaddr dead = {.sa_family = AF_UNIX, .sa_data = "cofre.sock"};
    assert_int_equal(bind(fd, &dead, sizeof dead), 0);
    close(fd);
    assert_int_equal(listener_open(f->loop, &a, on_accepted, f, &li), 0);
    assert_int_equal(listener_open(f->loop, &a, on_accepted, f, &other),
                     ERR_BUSY);
    /* The first connection only tested whether a process listens. */
    f->dial = net_dial(f->loop, &a, HANG_MS, on_dialed, f);
    run_until(f, is_second_connected);
    assert_int_equal(f->dial_err, 0);
    assert_string_equal(conn_remote(f->served[1].conn), "@");
    listener_close(li);
    assert_int_equal(access("cofre.sock", F_OK), -1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(sends_more_than_fits),
        TEST(output_does_not_overtake_the_backlog),
        TEST(knows_how_long_requests_wait),
        TEST(drains_before_it_closes),
        TEST(many_full_sockets_keep_little_output),
        TEST(drains_for_as_long_as_the_socket_takes_output),
        TEST(drains_to_a_slow_reader),
        TEST(closes_others_in_the_same_pass),
        TEST(tells_why_a_dial_failed),
        TEST(cancels_a_dial),
        TEST(refuses_a_taken_port),
        TEST(listens_on_unix_paths),
        TEST(reads_what_came_before_a_reset),
        TEST(reads_it_after_a_failed_send_and_a_pause),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
