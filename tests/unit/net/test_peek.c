/* Looking at the first bytes of a connection without consuming them. */
#include "listening.h"

static void on_sniff(void *ctx)
{
    struct peer *p = ctx;
    char head[16] = "";
    int n = conn_peek(p->conn, head, sizeof head);
    assert_true(n > 0);
    p->to_send++; /* counts the calls */
    if (n >= 5 && memcmp(head, "OTHER", 5) == 0) {
        p->f->detached_fd = conn_detach_fd(p->conn);
        check(p->f);
    } else if (n >= 5) {
        conn_set_handler(p->conn, &handler, p);
        p->to_send = 0;
    }
}

static const struct conn_handler sniffer = {.on_readable = on_sniff,
                                            .on_closed = on_closed};

static bool first_has_8(struct fixture *f)
{
    return f->served_count && f->served[0].in.size == 8;
}

static bool second_is_detached(struct fixture *f)
{
    return f->detached_fd > 0;
}

static bool two_served(struct fixture *f)
{
    return f->served_count == 2;
}

static void sniffs_without_taking(void **state)
{
    struct fixture *f = *state;
    f->server_handler = &sniffer;
    int a = connect_raw(f), b = connect_raw(f);
    run_until(f, two_served);
    assert_int_equal(write(a, "HEL", 3), 3);
    f->is_done = NULL;
    for (int i = 0; i < 20; i++) {
        uv_run(loop_uv(f->loop), UV_RUN_NOWAIT);
    }
    /* Called once for the same bytes. */
    assert_int_equal(f->served[0].to_send, 1);
    assert_int_equal(write(a, "LOyou", 5), 5);
    run_until(f, first_has_8);
    assert_memory_equal(f->served[0].in.data, "HELLOyou", 8);
    assert_int_equal(write(b, "OTHER", 5), 5);
    run_until(f, second_is_detached);
    f->is_done = NULL;
    uv_run(loop_uv(f->loop), UV_RUN_NOWAIT);
    char text[8] = "";
    assert_int_equal(read(f->detached_fd, text, sizeof text), 5);
    assert_string_equal(text, "OTHER");
    assert_int_equal(f->served[1].closed, 0);
    close(f->detached_fd);
    close(a);
    close(b);
}

/* An incomplete first line followed by the end of the stream. */
static void closes_a_sniffed_connection_that_ends(void **state)
{
    struct fixture *f = *state;
    f->server_handler = &sniffer;
    int fd = connect_raw(f);
    run_until(f, one_served);
    assert_int_equal(write(fd, "HEL", 3), 3);
    shutdown(fd, SHUT_WR);
    run_until(f, all_served_closed);
    assert_int_equal(f->served[0].err, 0);
    assert_true(f->served[0].to_send <= 2);
    close(fd);
}

/* Unix sockets ignore SO_RCVLOWAT. */
static void sniffs_on_unix_paths_without_a_busy_loop(void **state)
{
    struct fixture *f = *state;
    struct listener *li = NULL;
    struct net_address a = {.path = "sniff.sock"};
    f->server_handler = &sniffer;
    assert_int_equal(listener_open(f->loop, &a, on_accepted, f, &li), 0);
    int fd = socket(AF_UNIX, SOCK_STREAM, 0);
    struct sockaddr to = {.sa_family = AF_UNIX, .sa_data = "sniff.sock"};
    assert_int_equal(connect(fd, &to, sizeof to), 0);
    assert_int_equal(write(fd, "HEL", 3), 3);
    run_until(f, one_served);
    f->is_done = NULL;
    uint64_t start = loop_now_ms(f->loop);
    for (int i = 0; i < 1000; i++) {
        uv_run(loop_uv(f->loop), UV_RUN_NOWAIT);
    }
    /* At most one call every 10 ms. */
    uint64_t passed = loop_now_ms(f->loop) - start;
    assert_in_range(f->served[0].to_send, 1, passed / 10 + 2);
    assert_int_equal(write(fd, "LOyou", 5), 5);
    run_until(f, first_has_8);
    close(fd);
    listener_close(li);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(closes_a_sniffed_connection_that_ends),
        TEST(sniffs_on_unix_paths_without_a_busy_loop),
        TEST(sniffs_without_taking),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
