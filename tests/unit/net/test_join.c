/* Joined connections, whose ends are plain sockets of the test. */
#include "../test.h"

#include <sys/socket.h>
#include <unistd.h>

#include "net/net.h"

enum { ROUNDS_MAX = 100000, ANSWER = 40000 };

static struct loop *loop;

/* Makes a connection of the loop, and returns the test's end. */
static int end_of(struct conn **ret_conn)
{
    int fds[2];
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds),
                     0);
    *ret_conn = conn_adopt(loop, fds[1]);
    assert_non_null(*ret_conn);
    return fds[0];
}

static void set_up(int *ret_client, int *ret_server)
{
    struct conn *a, *b;
    assert_int_equal(loop_new(&loop), 0);
    *ret_client = end_of(&a);
    *ret_server = end_of(&b);
    conn_join(a, b);
}

/* Reads up to the end of the stream while the loop runs. Returns the number of
 * bytes. */
static size_t read_all(int fd)
{
    char room[5000];
    size_t size = 0;
    for (int i = 0; i < ROUNDS_MAX; i++) {
        ssize_t n = read(fd, room, sizeof room);
        if (n == 0) {
            return size;
        }
        size += n > 0 ? (size_t)n : 0;
        uv_run(loop_uv(loop), UV_RUN_NOWAIT);
    }
    fail_msg("no end of it after %zu bytes", size);
    return 0;
}

/* The server answers and closes before it has read the request, which causes a
 * reset. */
static void test_an_answer_before_a_reset_arrives(void **state)
{
    int client, server;
    char answer[ANSWER] = "";
    set_up(&client, &server);
    assert_int_equal(write(client, "request", 7), 7);
    char first;
    while (recv(server, &first, 1, MSG_PEEK) != 1) {
        uv_run(loop_uv(loop), UV_RUN_NOWAIT);
    }
    assert_int_equal(write(server, answer, ANSWER), ANSWER);
    close(server);
    assert_int_equal(write(client, "more", 4), 4); /* causes the reset */
    assert_int_equal(read_all(client), ANSWER);
    close(client);
    loop_free(loop);
}

/* Buffered bytes are delivered, however slowly they are read. */
static void test_a_slow_reader_gets_all(void **state)
{
    int client, server;
    static char answer[(256 << 10) + 50000];
    size_t sent = 0;
    set_up(&client, &server);
    /* The minimum, so that most bytes are buffered between the sockets. */
    int small = 1;
    setsockopt(client, SOL_SOCKET, SO_RCVBUF, &small, sizeof small);
    while (sent < sizeof answer) {
        ssize_t n = write(server, answer, sizeof answer - sent);
        sent += n > 0 ? (size_t)n : 0;
        uv_run(loop_uv(loop), UV_RUN_NOWAIT);
    }
    close(server);
    /* The loop's clock is past all timeouts of a close. */
    uint64_t start_ms = loop_now_ms(loop);
    while (loop_now_ms(loop) < start_ms + NET_DRAIN_MS + 500) {
        uv_run(loop_uv(loop), UV_RUN_NOWAIT);
        usleep(10000);
    }
    assert_int_equal(read_all(client), sent);
    close(client);
    loop_free(loop);
}

static void test_many_stalled_joins_buffer_little(void **state)
{
    enum { COUNT = 200, ROUNDS = 100 };
    static const char data[200 << 10];
    int clients[COUNT], servers[COUNT];
    assert_int_equal(loop_new(&loop), 0);
    for (int i = 0; i < COUNT; i++) {
        struct conn *a, *b;
        clients[i] = end_of(&a);
        servers[i] = end_of(&b);
        conn_join(a, b);
    }
    size_t before = __sanitizer_get_current_allocated_bytes();
    for (int round = 0; round < ROUNDS; round++) {
        for (int i = 0; i < COUNT; i++) {
            (void)!write(clients[i], data, sizeof data);
        }
        uv_run(loop_uv(loop), UV_RUN_NOWAIT);
    }
    assert_in_range(__sanitizer_get_current_allocated_bytes() - before, 1 << 20,
                    32 << 20);
    for (int i = 0; i < COUNT; i++) {
        close(clients[i]);
        close(servers[i]);
    }
    loop_free(loop);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_an_answer_before_a_reset_arrives),
        cmocka_unit_test(test_a_slow_reader_gets_all),
        cmocka_unit_test(test_many_stalled_joins_buffer_little),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
