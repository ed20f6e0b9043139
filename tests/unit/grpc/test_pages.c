/* HTTP/2 requests that are not gRPC calls, on an I/O thread. */
#include <arpa/inet.h>
#include <poll.h>

#include "harness.h"

enum { FRAME_BYTES = 16 << 10, SENT_BYTES_MAX = 96 << 20, QUIET_MS = 300 };

static atomic_size_t body_bytes;

/* The server accepts pages only over TLS. */
bool __wrap_conn_is_tls(const struct conn *c);
bool __wrap_conn_is_tls(const struct conn *c)
{
    return true;
}

static void *page_begin(void *ctx, struct loop *l, struct h2_stream *st,
                        const struct grpc_page_request *rq)
{
    return &body_bytes;
}

static void page_on_data(void *page, struct slice data)
{
    body_bytes += data.size;
}

static void page_ignore(void *page)
{
}

/* Returns a socket on which a POST has begun, and has reached the handler. */
static int begin_upload(struct fixture *f)
{
    static const char start[] =
        "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
        "\0\0\0\4\0\0\0\0\0"                  /* SETTINGS */
        "\0\0\0\4\1\0\0\0\0"                  /* the ACK, for a larger window */
        "\0\0\6\1\4\0\0\0\1\x83\x87\x84\1\1h" /* HEADERS */
        "\0\0\1\0\0\0\0\0\1x";                /* DATA */
    struct sockaddr_in to = {.sin_family = AF_INET,
                             .sin_port = htons(listener_port(f->listener)),
                             .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(connect(fd, (struct sockaddr *)&to, sizeof to), 0);
    assert_int_equal(write(fd, start, sizeof start - 1), sizeof start - 1);
    while (body_bytes == 0) {
        spin(f);
    }
    return fd;
}

static void an_upload_pauses_while_the_loop_is_busy(void **state)
{
    static const uint8_t frame[9 + FRAME_BYTES] = {
        [1] = FRAME_BYTES >> 8, [8] = 1};
    struct fixture *f = *state;
    struct pollfd p = {.fd = begin_upload(f), .events = POLLOUT};
    size_t sent = 0;
    while (sent < SENT_BYTES_MAX && poll(&p, 1, QUIET_MS) == 1) {
        size_t at = sent % sizeof frame;
        ssize_t n = send(p.fd, frame + at, sizeof frame - at, MSG_DONTWAIT);
        assert_true(n > 0);
        sent += (size_t)n;
    }
    assert_in_range(body_bytes, 1, 20 << 20);
    while (body_bytes < sent / sizeof frame * FRAME_BYTES) {
        spin(f);
    }
    close(p.fd);
}

int main(void)
{
    static const struct grpc_pages pages = {
        page_begin, page_on_data, page_ignore, page_ignore, page_ignore};
    const struct CMUnitTest tests[] = {
        TEST(an_upload_pauses_while_the_loop_is_busy),
    };
    io_threads = 1;
    server_pages = &pages;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
