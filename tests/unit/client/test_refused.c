/* Calls while no server responds at the endpoints. */
#include "refusing.h"

#include <openssl/crypto.h>
#include <pthread.h>
#include <unistd.h>

#include "cofre.h"

struct failures {
    int count;
    struct cofre_failure last;
    char text[256];
};

static void on_failed(void *ctx, const struct cofre_failure *f)
{
    struct failures *all = ctx;
    all->count++;
    all->last = *f;
    snprintf(all->text, sizeof all->text, "%s", f->text);
}

static struct cofre *open_client(const char *endpoints, const char *user,
                                 struct failures *failures)
{
    struct cofre *c = NULL;
    struct cofre_config config = {
        .endpoints = endpoints,
        .dial_timeout_ms = HANG_MS,
        .call_timeout_ms = HANG_MS,
        .user = user,
        .password = "secret",
        .on_failed = on_failed,
        .ctx = failures,
    };
    assert_int_equal(cofre_open(&config, &c), COFRE_OK);
    return c;
}

static int start(void **state)
{
    /* The threads that run handshakes end after OpenSSL's cleanup would. */
    OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, NULL);
    bind_refusing();
    return 0;
}

static void test_nobody_there(void **state)
{
    struct failures failures = {0};
    struct cofre *c = open_client(refusing, NULL, &failures);
    cofre_set_call_timeout(c, 200);
    assert_int_equal(cofre_put(c, COFRE_STR("a"), COFRE_STR("1"), NULL, NULL),
                     COFRE_DEADLINE_EXCEEDED);
    char text[200];
    snprintf(text, sizeof text,
             "context deadline exceeded: cannot reach %s: connection refused",
             refusing);
    assert_string_equal(cofre_error_text(c), text);
    assert_string_equal(cofre_retry_reason(c), strstr(text, "cannot reach"));
    assert_int_equal(failures.count, 1);
    assert_false(failures.last.connected);
    snprintf(text, sizeof text,
             "latest balancer error: connection error: desc = \"transport: "
             "Error while dialing: dial tcp %s: connect: connection refused\"",
             refusing);
    assert_string_equal(failures.text, text);
    cofre_close(c);
}

/* Without a timeout these calls would wait for a server. */
static void test_a_refused_connection_ends_calls_if_wanted(void **state)
{
    struct failures failures = {0};
    char list[200], text[200];
    snprintf(list, sizeof list, "%s,http://%s", refusing, refusing);
    snprintf(text, sizeof text, "cannot reach http://%s: connection refused",
             refusing);
    struct cofre *c = open_client(list, NULL, &failures);
    cofre_fail_when_refused(c);
    assert_int_equal(cofre_put(c, COFRE_STR("a"), COFRE_STR("1"), NULL, NULL),
                     COFRE_UNAVAILABLE);
    assert_string_equal(cofre_error_text(c), text);
    cofre_close(c);
}

/* As etcd's client does. */
static void test_nobody_there_for_etcdctl(void **state)
{
    struct failures failures = {0};
    struct cofre *c = open_client(refusing, NULL, &failures);
    cofre_imitate_etcd(c);
    cofre_set_call_timeout(c, 100);
    assert_int_equal(cofre_put(c, COFRE_STR("a"), COFRE_STR("1"), NULL, NULL),
                     COFRE_DEADLINE_EXCEEDED);
    assert_string_equal(cofre_error_text(c), "context deadline exceeded");
    cofre_close(c);
}

/* The second endpoint accepts connections, but never sends its SETTINGS. */
static void test_a_deadline_while_connecting_keeps_the_cause(void **state)
{
    struct failures failures = {0};
    char silent[sizeof refusing], list[200];
    assert_int_equal(listen(bind_refusing(), 1), 0);
    strcpy(silent, refusing);
    bind_refusing();
    snprintf(list, sizeof list, "%s,%s", refusing, silent);
    struct cofre *c = open_client(list, NULL, &failures);
    cofre_imitate_etcd(c);
    cofre_set_call_timeout(c, 300);
    assert_int_equal(cofre_put(c, COFRE_STR("a"), COFRE_STR("1"), NULL, NULL),
                     COFRE_DEADLINE_EXCEEDED);
    assert_non_null(strstr(failures.text, "connection refused"));
    assert_false(failures.last.connected);
    cofre_close(c);
}

/* Closes connections without a response, and rejects a TLS handshake as a
 * server without TLS does. After two handshakes, it stops listening. */
static void *close_connections(void *ctx)
{
    static const char response[] = "HTTP/1.1 400 Bad Request\r\n\r\n";
    enum { TLS_HANDSHAKE = 22 };
    int listener = *(int *)ctx, fd;
    char bytes[4096];
    for (int handshakes = 0;
         handshakes < 2 && (fd = accept(listener, NULL, NULL)) >= 0;) {
        if (read(fd, bytes, sizeof bytes) > 0 && bytes[0] == TLS_HANDSHAKE) {
            send(fd, response, sizeof response - 1, MSG_NOSIGNAL);
            handshakes++;
        }
        shutdown(fd, SHUT_WR);
        while (read(fd, bytes, sizeof bytes) > 0) {
        }
        close(fd);
    }
    shutdown(listener, SHUT_RDWR);
    return NULL;
}

static void test_a_stopping_server_is_not_said_to_need_tls(void **state)
{
    struct failures failures = {0};
    pthread_t server;
    int listener = bind_refusing();
    assert_int_equal(listen(listener, 8), 0);
    assert_int_equal(
        pthread_create(&server, NULL, close_connections, &listener), 0);
    struct cofre *c = open_client(refusing, NULL, &failures);
    cofre_fail_when_refused(c);
    assert_int_not_equal(
        cofre_put(c, COFRE_STR("a"), COFRE_STR("1"), NULL, NULL), COFRE_OK);
    char text[200];
    snprintf(text, sizeof text, "cannot reach %s: connection refused",
             refusing);
    assert_string_equal(cofre_retry_reason(c), text);
    cofre_close(c);
    assert_int_equal(pthread_join(server, NULL), 0);
    close(listener);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_nobody_there),
        cmocka_unit_test(test_nobody_there_for_etcdctl),
        cmocka_unit_test(test_a_deadline_while_connecting_keeps_the_cause),
        cmocka_unit_test(test_a_refused_connection_ends_calls_if_wanted),
        cmocka_unit_test(test_a_stopping_server_is_not_said_to_need_tls),
    };
    return cmocka_run_group_tests(tests, start, NULL);
}
