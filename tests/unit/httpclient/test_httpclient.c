/* Requests to a server on the same loop, which sends prepared responses. */
#include "../net/certificates.h"

#include <netinet/in.h>
#include <unistd.h>

#include "base/err.h"
#include "httpclient/internal.h"

enum { MUCH = 5 << 20, RESPONSE_BYTES_MAX = 1000 };

static struct loop *loop;
static struct listener *listener;
static struct httpclient *client;

/* The server: what it has received, and what it sends. */
static struct buf received;
static const char *response;
static size_t awaited; /* it responds after this number of bytes */
static bool closes;    /* after its response */
static struct conn *server_conn;

/* The result of the last call. */
static int status, err;
static struct buf body, cause, location;
static bool is_done;

static void server_on_data(void *ctx, struct slice data)
{
    buf_append_slice(&received, data);
    if (received.size >= awaited) {
        conn_want_flush(server_conn);
    }
}

static bool server_on_flush(void *ctx, struct buf *out)
{
    if (received.size >= awaited && response) {
        buf_append_str(out, response);
        response = NULL;
        if (closes) {
            conn_close(server_conn, true);
        }
    }
    return false;
}

static void server_on_closed(void *ctx, int why)
{
    server_conn = NULL;
}

static void server_accepted(void *ctx, struct conn *c)
{
    static const struct conn_handler handler = {.on_data = server_on_data,
                                                .on_flush = server_on_flush,
                                                .on_closed = server_on_closed};
    server_conn = c;
    conn_set_handler(c, &handler, NULL);
}

static int set_up(void **state)
{
    struct net_address here = {.host = "127.0.0.1"};
    assert_int_equal(loop_new(&loop), 0);
    assert_int_equal(
        listener_open(loop, &here, server_accepted, NULL, &listener), 0);
    client = httpclient_new(loop);
    buf_init(&received, SIZE_MAX);
    buf_init(&body, SIZE_MAX);
    buf_init(&cause, SIZE_MAX);
    buf_init(&location, SIZE_MAX);
    response = "HTTP/1.1 204 No Content\r\n\r\n";
    awaited = 1;
    closes = false;
    return 0;
}

static int tear_down(void **state)
{
    httpclient_free(client);
    listener_close(listener);
    loop_free(loop);
    buf_release(&received);
    buf_release(&body);
    buf_release(&cause);
    buf_release(&location);
    return 0;
}

static void on_done(void *ctx, const struct httpclient_response *r)
{
    assert_false(is_done);
    is_done = true;
    status = r->status;
    err = r->err;
    body.size = cause.size = location.size = 0;
    buf_append_slice(&body, r->body);
    buf_append_str(&cause, r->cause);
    buf_append_str(&location, httpclient_header(r, "LOCATION"));
}

static struct httpclient_request request_to(const char *url)
{
    return (struct httpclient_request){
        .method = "GET",
        .url = url,
        .timeout_ms = HANG_MS,
        .response_bytes_max = RESPONSE_BYTES_MAX,
        .done = on_done,
    };
}

static void await(const struct httpclient_request *r)
{
    is_done = false;
    received.size = 0;
    httpclient_send(client, r);
    assert_false(is_done);
    while (!is_done) {
        uv_run(loop_uv(loop), UV_RUN_ONCE);
    }
}

static char *url_of(const char *scheme, const char *path)
{
    return mem_printf("%s://127.0.0.1:%u%s", scheme, listener_port(listener),
                      path);
}

/* Sends `r` to the server, which responds with `text`. */
static void exchange(struct httpclient_request r, const char *path,
                     const char *text)
{
    char *url = url_of("http", path);
    r.url = url;
    response = text;
    await(&r);
    free(url);
}

static void expect_cause(int wanted, const char *text)
{
    assert_int_equal(err, wanted);
    assert_int_equal(body.size, 0);
    if (!strstr(buf_text(&cause), text)) {
        fail_msg("%s", buf_text(&cause));
    }
}

static void test_a_request_arrives_as_it_was_written(void **state)
{
    struct httpclient_request r = request_to(NULL);
    r.method = "POST";
    r.headers = (const char *const[]){"X-One: 1", "X-Two: b c", NULL};
    r.body = slice_str("hello");
    exchange(r, "/a b/%2F?q=\"x\"#part",
             "HTTP/1.1 201 Created\r\nContent-Length: 2\r\n\r\nok");
    char *wanted = mem_printf("POST /a%%20b/%%2F?q=%%22x%%22 HTTP/1.1\r\n"
                              "Host: 127.0.0.1:%u\r\n"
                              "X-One: 1\r\nX-Two: b c\r\n"
                              "Content-Length: 5\r\n"
                              "Connection: close\r\n\r\nhello",
                              listener_port(listener));
    assert_string_equal(buf_text(&received), wanted);
    free(wanted);
    assert_int_equal(err, 0);
    assert_int_equal(status, 201);
    assert_string_equal(buf_text(&body), "ok");
    assert_string_equal(buf_text(&cause), "");
}

static void test_each_framing_of_a_response_is_read(void **state)
{
    const struct httpclient_request r = request_to(NULL);
    exchange(r, "",
             "HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n"
             "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"
             "3\r\nabc\r\n2\r\nde\r\n0\r\n\r\n");
    assert_int_equal(status, 200);
    assert_string_equal(buf_text(&body), "abcde");
    closes = true;
    exchange(r, "/", "HTTP/1.0 200 OK\r\n\r\nuntil the end");
    assert_int_equal(status, 200);
    assert_string_equal(buf_text(&body), "until the end");
    closes = false;
    struct httpclient_request head = r;
    head.method = "HEAD";
    exchange(head, "/", "HTTP/1.1 200 OK\r\nContent-Length: 100\r\n\r\n");
    assert_int_equal(status, 200);
    assert_int_equal(body.size, 0);
}

static void test_a_redirect_is_returned_not_followed(void **state)
{
    exchange(request_to(NULL), "/",
             "HTTP/1.1 302 Found\r\nLocation: http://127.0.0.1:1/\r\n"
             "Content-Length: 0\r\n\r\n");
    assert_int_equal(err, 0);
    assert_int_equal(status, 302);
    assert_string_equal(buf_text(&location), "http://127.0.0.1:1/");
}

static void test_a_large_body_is_sent_whole(void **state)
{
    struct httpclient_request r = request_to(NULL);
    uint8_t *data = mem_alloc(MUCH);
    for (size_t i = 0; i < MUCH; i++) {
        data[i] = (uint8_t)(i * 31 + i / 251);
    }
    r.method = "PUT";
    r.body = slice_of(data, MUCH);
    awaited = MUCH;
    exchange(r, "/part", "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n");
    assert_int_equal(status, 200);
    while (memcmp(received.data + received.size - 4, data + MUCH - 4, 4) != 0) {
        uv_run(loop_uv(loop), UV_RUN_ONCE);
    }
    assert_memory_equal(received.data + received.size - MUCH, data, MUCH);
    free(data);
}

static void test_failures_have_a_cause(void **state)
{
    struct httpclient_request r = request_to(NULL);
    closes = true;
    exchange(r, "/secret", "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nhalf");
    expect_cause(ERR_CLOSED, "closed the connection");
    assert_int_equal(status, 200);
    assert_null(strstr(buf_text(&cause), "secret"));
    exchange(r, "/", "220 mail.example.com ESMTP\r\n");
    expect_cause(ERR_PROTOCOL, "not HTTP/1.1");
    closes = false;
    r.response_bytes_max = 3;
    exchange(r, "/", "HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\nfour");
    expect_cause(ERR_TOO_LARGE, "larger than 3 bytes");
    r.response_bytes_max = 4;
    exchange(r, "/", "HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\nfour");
    assert_int_equal(status, 200);
    r.timeout_ms = 20;
    exchange(r, "/", NULL);
    expect_cause(ERR_TIMEOUT, "no complete response within 20 ms");
    r.timeout_ms = HANG_MS;
    r.headers = (const char *const[]){"X-One: 1\r\nX-Two: 2", NULL};
    exchange(r, "/", NULL);
    expect_cause(ERR_INVALID, "line break");
}

static void test_a_port_without_a_listener_refuses(void **state)
{
    /* The test owns the port: it is bound, but does not listen. */
    struct sockaddr_in in = {.sin_family = AF_INET,
                             .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof in;
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_int_equal(bind(fd, (struct sockaddr *)&in, size), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&in, &size), 0);
    char *url = mem_printf("http://127.0.0.1:%u/", ntohs(in.sin_port));
    const struct httpclient_request r = request_to(url);
    await(&r);
    expect_cause(ERR_REFUSED, "connection refused");
    close(fd);
    free(url);
}

static void test_malformed_urls_are_refused_with_the_reason(void **state)
{
    static const struct {
        const char *url, *why;
    } rows[] = {
        {"http://h", NULL},
        {"HTTPS://h:8443/a?b", NULL},
        {"http://[::1]:80/", NULL},
        {"http://h:/", NULL},
        {"", "does not start with"},
        {"h/path", "does not start with"},
        {"ftp://h/", "does not start with"},
        {"http:///path", "no host"},
        {"http://:80/", "no host"},
        {"http://h:0/", "port"},
        {"http://h:65536/", "port"},
        {"http://h:x/", "port"},
        {"http://[::1/", "bracket"},
        {"http://[::1]80/", "between the host and the port"},
        {"http://me:word@h/", "user name"},
        {"http://b\xc3\xbc"
         "cher.example/",
         "xn--"},
        {"http://a b/", "invalid character"},
        {"http://h/a\r\nX: y", "control character"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        const char *why = httpclient_check_url(rows[i].url);
        if (!why != !rows[i].why || (why && !strstr(why, rows[i].why))) {
            fail_msg("%s: %s", rows[i].url, why ? why : "accepted");
        }
    }
    char *url = mem_zalloc(HTTPCLIENT_URL_BYTES_MAX + 2);
    memset(url, '"', HTTPCLIENT_URL_BYTES_MAX);
    memcpy(url, "http://h/", 9);
    assert_null(httpclient_check_url(url));
    url[HTTPCLIENT_URL_BYTES_MAX] = 'x';
    assert_non_null(httpclient_check_url(url));
    free(url);
    const struct httpclient_request r = request_to("nonsense");
    await(&r);
    expect_cause(ERR_INVALID, "does not start with");
}

static bool allows_none(void *ctx, const struct sockaddr *address)
{
    struct sockaddr_in in;
    memcpy(&in, address, sizeof in);
    assert_int_equal(ntohs(in.sin_port), listener_port(listener));
    return false;
}

static bool allows_public(void *ctx, const struct sockaddr *address)
{
    return httpclient_is_public(address);
}

static void test_an_address_that_is_not_allowed_is_never_connected(void **state)
{
    struct httpclient_request r = request_to(NULL);
    r.allows = allows_none;
    exchange(r, "/", NULL);
    expect_cause(ERR_DENIED, "connections to the address 127.0.0.1:");
    /* The addresses of a name are checked as well. */
    char *url = mem_printf("http://localhost:%u/", listener_port(listener));
    r.url = url;
    r.allows = NULL;
    response = "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n";
    await(&r);
    assert_int_equal(status, 200);
    r.allows = allows_public;
    await(&r);
    expect_cause(ERR_DENIED, "are not allowed");
    free(url);
}

static void test_cancelled_calls_do_not_report(void **state)
{
    char *url = url_of("http", "/");
    const struct httpclient_request r = request_to(url);
    is_done = false;
    httpclient_cancel(httpclient_send(client, &r));
    struct httpclient_call *call = httpclient_send(client, &r);
    response = NULL;
    while (received.size == 0) {
        uv_run(loop_uv(loop), UV_RUN_ONCE);
    }
    httpclient_cancel(call);
    httpclient_send(client, &r);
    httpclient_free(client);
    client = NULL;
    while (server_conn) {
        uv_run(loop_uv(loop), UV_RUN_ONCE);
    }
    assert_false(is_done);
    free(url);
}

static void test_a_certificate_needs_an_authority_of_the_system(void **state)
{
    make_own("server", "-subj /CN=server -addext subjectAltName=IP:127.0.0.1");
    struct tls *tls = tls_of(&(struct tls_config){.is_server = true,
                                                  .cert_file = "server.pem",
                                                  .key_file = "server.key"});
    listener_use_tls(listener, tls);
    char *url = url_of("https", "/");
    const struct httpclient_request r = request_to(url);
    await(&r);
    expect_cause(ERR_TLS, "certificate");
    httpclient_free(client);
    client = httpclient_new(loop);
    setenv("SSL_CERT_FILE", "server.pem", 1);
    await(&r);
    assert_string_equal(buf_text(&cause), "");
    assert_int_equal(status, 204);
    unsetenv("SSL_CERT_FILE");
    free(url);
    tls_unref(tls);
}

static void test_lines_may_end_in_a_bare_line_feed(void **state)
{
    exchange(request_to(NULL), "/",
             "HTTP/1.1 103 Early Hints\n\nHTTP/1.1 200 OK\nLocation: /a\r\n"
             "Content-Length: 3\n\na\nb");
    assert_string_equal(buf_text(&cause), "");
    assert_int_equal(status, 200);
    assert_string_equal(buf_text(&location), "/a");
    assert_string_equal(buf_text(&body), "a\nb");
}

static bool refuses_all(void *ctx, const struct sockaddr *address)
{
    return false;
}

/* The server of this test is the proxy. */
static void test_a_refusal_of_the_proxy_is_no_response(void **state)
{
    char *url =
        mem_printf("http://ann:p%%40ss@127.0.0.1:%u/", listener_port(listener));
    unsetenv("no_proxy");
    unsetenv("NO_PROXY");
    setenv("HTTPS_PROXY", url, 1);
    httpclient_free(client);
    client = httpclient_new(loop);
    unsetenv("HTTPS_PROXY");
    struct httpclient_request r = request_to("https://target.test/secret");
    r.allows = refuses_all;
    response = "HTTP/1.1 407 No\r\nContent-Length: 2\r\n\r\nno";
    await(&r);
    assert_string_equal(buf_text(&received),
                        "CONNECT target.test:443 HTTP/1.1\r\n"
                        "Host: target.test:443\r\n"
                        "Proxy-Authorization: Basic YW5uOnBAc3M=\r\n\r\n");
    assert_int_equal(status, 0);
    expect_cause(ERR_REFUSED, "connection refused with status 407");
    r.url = "https://0xc0.0.2.1/";
    await(&r);
    expect_cause(ERR_DENIED, "192.0.2.1");
    assert_int_equal(received.size, 0);
    free(url);
}

static void test_no_proxy_names_domains_addresses_and_blocks(void **state)
{
    static const struct {
        const char *list;
        struct net_address address;
        bool is_direct;
    } all[] = {
        {"", {"a.test", 443}, false},
        {"", {"localhost", 443}, true},
        {"", {"127.0.0.9", 443}, true},
        {"", {"::1", 443}, true},
        {"*", {"a.test", 443}, true},
        {"x, A.test", {"b.a.test.", 443}, true},
        {".a.test", {"a.test", 443}, true},
        {"*.a.test", {"b.a.test", 443}, true},
        {"a.test", {"ba.test", 443}, false},
        {"a.test:443", {"a.test", 443}, true},
        {"a.test:444", {"a.test", 443}, false},
        {"192.0.2.0/25", {"192.0.2.127", 443}, true},
        {"192.0.2.0/25", {"192.0.2.128", 443}, false},
        {"192.0.2.0/33,2.1", {"192.0.2.1", 443}, false},
        {"2001:db8::/32", {"2001:db8::5", 443}, true},
        {"[2001:db8::5]:443", {"2001:db8::5", 443}, true},
    };
    for (size_t i = 0; i < sizeof all / sizeof *all; i++) {
        if (httpclient_is_direct(all[i].list, &all[i].address) !=
            all[i].is_direct) {
            fail_msg("%s: %s", all[i].list, all[i].address.host);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
#define TEST(t) cmocka_unit_test_setup_teardown(t, set_up, tear_down)
        TEST(test_a_request_arrives_as_it_was_written),
        TEST(test_each_framing_of_a_response_is_read),
        TEST(test_a_redirect_is_returned_not_followed),
        TEST(test_a_large_body_is_sent_whole),
        TEST(test_failures_have_a_cause),
        TEST(test_a_port_without_a_listener_refuses),
        TEST(test_malformed_urls_are_refused_with_the_reason),
        TEST(test_an_address_that_is_not_allowed_is_never_connected),
        TEST(test_lines_may_end_in_a_bare_line_feed),
        TEST(test_a_refusal_of_the_proxy_is_no_response),
        TEST(test_no_proxy_names_domains_addresses_and_blocks),
        TEST(test_cancelled_calls_do_not_report),
        TEST(test_a_certificate_needs_an_authority_of_the_system),
    };
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    uv_library_shutdown(); /* ends the pool, whose threads hold memory of
                              OpenSSL */
    return failed;
}
