/* The limit of connections over HTTP/1.1, tested with real sockets. */
#include "../test.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "admin/port.h"
#include "base/admission/memory.h"
#include "base/mem.h"
#include "net/net.h"

enum { PLACES = 3, SPARE_PLACES = 128 };

/* Number of close() calls with a descriptor that was not open. Another thread
 * may already use this number, so each of them could close a wrong file. */
static int strays;
int close(int fd)
{
    int ok = (int)syscall(SYS_close, fd);
    if (ok != 0 && errno == EBADF) {
        __atomic_add_fetch(&strays, 1, __ATOMIC_SEQ_CST);
    }
    return ok;
}

struct fixture {
    struct loop *loop;
    struct admin *admin;
    struct admin_request *held[PLACES];
    int held_count;
    uint64_t started_ms;
    struct memory_budget budget;
};

static void route(void *ctx, struct admin_request *rq, const char *method,
                  const char *path)
{
    struct fixture *f = ctx;
    if (strcmp(path, "/held") == 0) {
        f->held[f->held_count++] = rq;
    } else {
        admin_answer(rq, 200, "text/plain", slice_str(path));
    }
}

static bool may_last(void *ctx, const struct admin_head *head, const char *path)
{
    return true;
}

static void ignore(void *ctx)
{
}

static int piece_count;

static bool no_body_is_too_large(void *ctx, const char *path, uint64_t size)
{
    return false;
}

static void *start_call(void *ctx, const struct admin_head *head,
                        const char *path, const struct admin_api_handler *h,
                        void *handler_ctx)
{
    return handler_ctx;
}

static void count_piece(void *call, struct slice data)
{
    piece_count++;
}

static uint64_t client_of(void *call)
{
    return 1;
}

static void start_with(struct fixture *f, uint64_t memory_bytes)
{
    *f = (struct fixture){0};
    static const struct admin_api api = {.prefix = "/v3/",
                                         .raw_prefix = "/kv/",
                                         .may_last = may_last,
                                         .is_too_large = no_body_is_too_large,
                                         .start = start_call,
                                         .body = count_piece,
                                         .client_of = client_of,
                                         .cancel = ignore,
                                         .tick = ignore,
                                         .stop = ignore};
    assert_int_equal(loop_new(&f->loop), 0);
    f->started_ms = loop_clock_ms(f->loop);
    struct admin_config config = {.callbacks = {.route = route, .ctx = f},
                                  .loop = f->loop,
                                  .api = &api,
                                  .budget = &f->budget,
                                  .host_whitelist = "*",
                                  .memory_bytes = memory_bytes};
    assert_int_equal(admin_new(&config, &f->admin), 0);
}

static void start(struct fixture *f)
{
    start_with(f, PLACES * ADMIN_MEMORY_PER_CONNECTION);
}

static void stop(struct fixture *f)
{
    admin_free(f->admin);
    loop_free(f->loop);
}

static void turn(struct fixture *f)
{
    uv_run(loop_uv(f->loop), UV_RUN_NOWAIT);
    assert_true(loop_clock_ms(f->loop) - f->started_ms < HANG_MS);
}

static int connect_to(struct fixture *f)
{
    int fds[2];
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, fds), 0);
    admin_accept(f->admin, conn_adopt(f->loop, fds[1]));
    return fds[0];
}

static void ask(int fd, const char *method, const char *path)
{
    char text[200];
    int n = snprintf(text, sizeof text, "%s %s HTTP/1.1\r\nHost: h\r\n\r\n",
                     method, path);
    assert_int_equal(write(fd, text, (size_t)n), n);
}

/* Reads until the text contains `end`, or, with NULL, until the connection is
 * closed. */
static void hear(struct fixture *f, int fd, const char *end, char *text,
                 size_t room)
{
    size_t size = 0;
    text[0] = '\0';
    while (end == NULL || strstr(text, end) == NULL) {
        turn(f);
        if (poll(&(struct pollfd){fd, POLLIN, 0}, 1, 1) <= 0) {
            continue;
        }
        ssize_t n = read(fd, text + size, room - size - 1);
        if (n <= 0) {
            assert_null(end);
            return;
        }
        size += (size_t)n;
        text[size] = '\0';
    }
}

static void take_all_places(struct fixture *f, int fds[PLACES])
{
    for (int i = 0; i < PLACES; i++) {
        fds[i] = connect_to(f);
        ask(fds[i], "GET", "/held");
        while (f->held_count <= i) {
            turn(f);
        }
    }
}

static void test_health_has_room_when_all_places_are_taken(void **state)
{
    struct fixture f;
    char text[1000];
    int fds[PLACES];
    start(&f);
    take_all_places(&f, fds);
    /* each connection is closed and returns its place */
    for (int i = 0; i < 2 * SPARE_PLACES; i++) {
        int fd = connect_to(&f);
        ask(fd, "GET", "/health");
        hear(&f, fd, NULL, text, sizeof text);
        assert_non_null(strstr(text, "HTTP/1.1 200 "));
        assert_non_null(strstr(text, "Connection: close"));
        assert_non_null(strstr(text, "\r\n\r\n/health"));
        close(fd);
    }
    int fd = connect_to(&f);
    ask(fd, "GET", "/v3/watch");
    hear(&f, fd, NULL, text, sizeof text);
    assert_non_null(strstr(text, "HTTP/1.1 503 "));
    assert_non_null(strstr(text, "too many connections"));
    close(fd);
    /* Connections within the limit stay open after a request. */
    admin_answer(f.held[0], 200, "text/plain", slice_str("first"));
    hear(&f, fds[0], "first", text, sizeof text);
    assert_null(strstr(text, "Connection: close"));
    ask(fds[0], "GET", "/again");
    hear(&f, fds[0], "\r\n\r\n/again", text, sizeof text);
    for (int i = 0; i < PLACES; i++) {
        close(fds[i]);
    }
    stop(&f);
}

/* Silent connections use all places, and further ones displace the oldest spare
 * ones. Each must be closed exactly once. */
static void test_a_displaced_connection_is_closed_once(void **state)
{
    struct fixture f;
    enum { MORE = 20, ALL = PLACES + SPARE_PLACES + MORE };
    int fds[ALL];
    char text[1000];
    start(&f);
    for (int i = 0; i < PLACES + SPARE_PLACES; i++) {
        fds[i] = connect_to(&f);
    }
    strays = 0;
    for (int i = PLACES + SPARE_PLACES; i < ALL; i++) {
        fds[i] = connect_to(&f);
        hear(&f, fds[i - SPARE_PLACES], NULL, text, sizeof text);
        assert_string_equal(text, "");
    }
    ask(fds[ALL - 1], "GET", "/health");
    hear(&f, fds[ALL - 1], NULL, text, sizeof text);
    assert_non_null(strstr(text, "HTTP/1.1 200 "));
    assert_int_equal(strays, 0);
    for (int i = 0; i < ALL; i++) {
        close(fds[i]);
    }
    stop(&f);
}

static void test_connections_are_divided_among_daemons(void **state)
{
    enum { ALL = ADMIN_DAEMON_CONNECTIONS + 2 };
    struct fixture f;
    struct rlimit files;
    int fds[ALL];
    char text[300];
    getrlimit(RLIMIT_NOFILE, &files);
    files.rlim_cur = 4 * ALL;
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &files), 0);
    start_with(&f, UINT64_C(64) << 30);
    for (int i = 0; i < ALL; i++) {
        fds[i] = connect_to(&f);
    }
    while (f.admin->client->connections < ALL) {
        turn(&f);
    }
    const struct admin_daemon *first = f.admin->client->daemons;
    assert_int_equal(first->connections, ADMIN_DAEMON_CONNECTIONS);
    assert_int_equal(first->next->connections, 2);
    ask(fds[ALL - 1], "GET", "/held");
    while (f.held_count == 0) {
        turn(&f);
    }
    admin_answer(f.held[0], 200, "text/plain", slice_str("resumed"));
    hear(&f, fds[ALL - 1], "resumed", text, sizeof text);
    for (int i = 0; i < ALL; i++) {
        close(fds[i]);
    }
    stop(&f);
}

/* Returns the status of the response to a request with a header of this size.
 */
static int ask_with_header(struct fixture *f, int fd, int size)
{
    char text[1000];
    assert_true(dprintf(fd, "GET /x HTTP/1.1\r\nHost: h\r\nA: %0*d\r\n\r\n",
                        size, 0) > size);
    hear(f, fd, "\r\n\r\n", text, sizeof text);
    return atoi(text + strlen("HTTP/1.1 "));
}

static void test_few_connections_have_room_for_large_heads(void **state)
{
    enum { LARGE = 60000, SMALL = 32 << 10 };
    struct fixture f;
    start_with(&f, 32 << 20);
    uint32_t count = f.admin->client->daemons->connections_max;
    int fds[64];
    assert_in_range(count, 2, 32);
    for (uint32_t i = 0; i < count + 2; i++) {
        fds[i] = connect_to(&f);
    }
    assert_int_equal(ask_with_header(&f, fds[count - 1], LARGE), 200);
    assert_int_equal(ask_with_header(&f, fds[count], SMALL), 200);
    assert_int_equal(ask_with_header(&f, fds[count + 1], LARGE), 431);
    for (uint32_t i = 0; i < count + 2; i++) {
        close(fds[i]);
    }
    stop(&f);
}

static void test_a_short_response_counts_until_it_is_sent(void **state)
{
    static const uint8_t body[60000];
    struct fixture f;
    start(&f);
    int fd = connect_to(&f);
    ask(fd, "GET", "/held");
    while (f.held_count == 0) {
        turn(&f);
    }
    admin_answer(f.held[0], 200, "text/plain", slice_of(body, sizeof body));
    assert_int_equal(memory_unread(&f.budget), sizeof body);
    while (memory_unread(&f.budget) != 0) {
        turn(&f);
    }
    close(fd);
    stop(&f);
}

enum { UPLOADS = 20, PIECES = 4000 };

static void begin_uploads(struct fixture *f, int fds[UPLOADS])
{
    struct buf b = BUF_INIT(SIZE_MAX);
    buf_append_str(&b, "POST /v3/watch HTTP/1.1\r\nHost: h\r\n"
                       "Transfer-Encoding: chunked\r\n\r\n");
    for (int i = 0; i < PIECES; i++) {
        buf_append_str(&b, "1\r\n \r\n");
    }
    piece_count = 0;
    start_with(f, UPLOADS * ADMIN_MEMORY_PER_CONNECTION);
    for (int i = 0; i < UPLOADS; i++) {
        fds[i] = connect_to(f);
        assert_int_equal(write(fds[i], b.data, b.size), b.size);
    }
    buf_release(&b);
}

static void end_uploads(struct fixture *f, const int fds[UPLOADS])
{
    stop(f);
    for (int i = 0; i < UPLOADS; i++) {
        close(fds[i]);
    }
}

static void test_a_pass_reads_few_pieces_of_bodies(void **state)
{
    struct fixture f;
    int fds[UPLOADS];
    begin_uploads(&f, fds);
    while (piece_count < UPLOADS * PIECES) {
        int before = piece_count;
        turn(&f);
        assert_in_range(piece_count - before, 0, UPLOADS * PIECES / 4);
    }
    assert_int_equal(piece_count, UPLOADS * PIECES);
    end_uploads(&f, fds);
}

/* libmicrohttpd aborts if it is stopped with a suspended connection. */
static void test_the_server_stops_while_bodies_wait(void **state)
{
    struct fixture f;
    int fds[UPLOADS];
    begin_uploads(&f, fds);
    while (piece_count == 0 || loop_has_room(f.loop)) {
        turn(&f);
    }
    end_uploads(&f, fds);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_health_has_room_when_all_places_are_taken),
        cmocka_unit_test(test_a_displaced_connection_is_closed_once),
        cmocka_unit_test(test_connections_are_divided_among_daemons),
        cmocka_unit_test(test_few_connections_have_room_for_large_heads),
        cmocka_unit_test(test_a_short_response_counts_until_it_is_sent),
        cmocka_unit_test(test_a_pass_reads_few_pieces_of_bodies),
        cmocka_unit_test(test_the_server_stops_while_bodies_wait),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
