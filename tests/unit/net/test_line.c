/* Connections whose requests cost more than one pass may read. */
#include "../test.h"

#include <sys/socket.h>
#include <unistd.h>

#include "net/net.h"

enum { SENDERS = 16, COSTLY_BYTES = 17 << 20, COSTLY_US = 65000 };

static struct loop *loop;
static struct sender {
    struct conn *conn;
    int fd, read_count;
} senders[SENDERS];
static int reads_in_pass;

static void sender_on_data(void *ctx, struct slice data)
{
    reads_in_pass++;
    ((struct sender *)ctx)->read_count++;
    if (data.data[0] == 't') {
        usleep(COSTLY_US);
    }
    loop_count_request(loop, data.data[0] == 'x' ? COSTLY_BYTES : 0);
}

static bool sender_on_flush(void *ctx, struct buf *out)
{
    buf_append_byte(out, 'r');
    return false;
}

static int line_set_up(void **state)
{
    static const struct conn_handler h = {.on_data = sender_on_data,
                                          .on_flush = sender_on_flush,
                                          .has_requests = true};
    assert_int_equal(loop_new(&loop), 0);
    for (int i = 0; i < SENDERS; i++) {
        int fds[2];
        assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, fds), 0);
        senders[i] = (struct sender){conn_adopt(loop, fds[0]), fds[1]};
        conn_set_handler(senders[i].conn, &h, &senders[i]);
    }
    return 0;
}

static int line_tear_down(void **state)
{
    for (int i = 0; i < SENDERS; i++) {
        close(senders[i].fd);
    }
    loop_free(loop);
    return 0;
}

static void send_costly_requests(int first)
{
    for (int i = first; i < SENDERS; i++) {
        assert_int_equal(write(senders[i].fd, "x", 1), 1);
    }
}

static int reads_of_a_pass(void)
{
    reads_in_pass = 0;
    uv_run(loop_uv(loop), UV_RUN_NOWAIT);
    return reads_in_pass;
}

static void costly_connections_take_turns(void **state)
{
    for (int pass = 0; pass < 4 * SENDERS; pass++) {
        bool holds = pass % 4 == 3;
        send_costly_requests(0);
        loop_hold_requests(loop, holds);
        assert_int_equal(reads_of_a_pass(), holds ? 0 : 2);
    }
    for (int i = 0; i < SENDERS; i++) {
        assert_true(senders[i].read_count >= 3);
    }
}

static void
a_client_does_not_wait_behind_the_connections_of_another(void **state)
{
    conn_set_client(senders[0].conn, 1);
    for (int pass = 0; pass < 4 * SENDERS; pass++) {
        send_costly_requests(0);
        reads_of_a_pass();
    }
    assert_true(senders[0].read_count >= 2 * SENDERS);
}

/* A slower machine reads even fewer in a pass. */
static void reads_that_take_long_end_the_pass(void **state)
{
    for (int i = 0; i < 6; i++) {
        assert_int_equal(write(senders[i].fd, "t", 1), 1);
    }
    for (int total = 0; total < 6; total += reads_in_pass) {
        assert_in_range(reads_of_a_pass(), 1, 2);
    }
}

static void a_short_request_passes_costly_connections(void **state)
{
    for (int pass = 0; pass < 2 * SENDERS; pass++) {
        send_costly_requests(1);
        reads_of_a_pass();
    }
    assert_int_equal(write(senders[0].fd, "s", 1), 1);
    reads_of_a_pass();
    reads_of_a_pass();
    assert_int_equal(senders[0].read_count, 1);
}

static void requests_of_broken_connections_are_dropped(void **state)
{
    int total = 0;
    send_costly_requests(0);
    for (int i = 0; i < SENDERS; i++) {
        shutdown(senders[i].fd, SHUT_RD); /* The next flush fails. */
        conn_want_flush(senders[i].conn);
    }
    for (int pass = 0; pass < SENDERS; pass++) {
        total += reads_of_a_pass();
    }
    /* The first pass reads before it flushes. */
    assert_in_range(total, 0, 2);
}

int main(void)
{
#define TEST(name) \
    cmocka_unit_test_setup_teardown(name, line_set_up, line_tear_down)
    const struct CMUnitTest tests[] = {
        TEST(costly_connections_take_turns),
        TEST(a_client_does_not_wait_behind_the_connections_of_another),
        TEST(reads_that_take_long_end_the_pass),
        TEST(a_short_request_passes_costly_connections),
        TEST(requests_of_broken_connections_are_dropped),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
