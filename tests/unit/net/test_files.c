#include <arpa/inet.h>
#include <netinet/in.h>
#include <sys/resource.h>
#include <unistd.h>

#include "../test.h"
#include "base/err.h"
#include "base/log.h"
#include "net/net.h"

/* A low limit of file descriptors, so that the tests reach it. */
enum { LIMIT = 256, STEPS_MAX = 2000 };

static struct loop *loop;
static struct listener *listener;
static int accepted, steps;

static void on_accepted(void *ctx, struct conn *c)
{
    accepted++;
    conn_set_handler(c, NULL, NULL);
}

static int set_limit(rlim_t limit)
{
    struct rlimit r;
    getrlimit(RLIMIT_NOFILE, &r);
    r.rlim_cur = limit;
    return setrlimit(RLIMIT_NOFILE, &r);
}

static int setup(void **state)
{
    log_setup(LOG_LEVEL_FATAL, LOG_JSON, STDERR_FILENO);
    accepted = 0;
    assert_int_equal(set_limit(LIMIT), 0);
    assert_int_equal(loop_new(&loop), 0);
    const struct net_address a = {.host = "127.0.0.1"};
    return listener_open(loop, &a, on_accepted, NULL, &listener);
}

static int teardown(void **state)
{
    listener_close(listener);
    loop_free(loop);
    return 0;
}

static int client(void)
{
    struct sockaddr_in to = {.sin_family = AF_INET,
                             .sin_port = htons(listener_port(listener)),
                             .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    assert_true(fd >= 0);
    assert_int_equal(connect(fd, (struct sockaddr *)&to, sizeof to), 0);
    return fd;
}

static void on_step(void *ctx)
{
    int want = *(int *)ctx;
    if (accepted == want || ++steps == STEPS_MAX) {
        loop_stop(loop);
    }
}

/* Runs the loop until `want` connections were accepted. */
static void wait_accepted(int want)
{
    struct timer *t = timer_new(loop, on_step, &want);
    steps = 0;
    timer_start(t, 1, 5);
    loop_run(loop);
    timer_free(t);
    assert_int_equal(accepted, want);
}

static void run_a_while(int ms)
{
    int never = -1;
    struct timer *t = timer_new(loop, on_step, &never);
    steps = STEPS_MAX - 1;
    timer_start(t, (uint64_t)ms, 0);
    loop_run(loop);
    timer_free(t);
}

static void the_reserve_is_not_for_clients(void **state)
{
    char byte;
    int first = client();
    wait_accepted(1);
    int held[LIMIT], count = 0;
    while (count == 0 || held[count - 1] < LIMIT / 2 - 1) {
        held[count++] = dup(first);
    }
    int late = client();
    run_a_while(20);
    assert_int_equal(accepted, 1);
    assert_true(recv(late, &byte, 1, 0) <= 0); /* closed, not kept waiting */
    /* Connections from members may use more descriptors. */
    listener_reserve(listener, NET_FILES_RESERVED_PEERS);
    int peer = client();
    wait_accepted(2);
    while (count) {
        close(held[--count]);
    }
    listener_reserve(listener, NET_FILES_RESERVED);
    int again = client();
    wait_accepted(3);
    close(again);
    close(peer);
    close(late);
    close(first);
}

/* accept(2) fails, as when other processes use the last descriptor of the
 * system. */
static void accepting_goes_on_when_there_are_files_again(void **state)
{
    int first = client();
    assert_int_equal(set_limit(3), 0);
    run_a_while(20);
    assert_int_equal(accepted, 0);
    assert_int_equal(set_limit(LIMIT), 0);
    wait_accepted(1);
    close(first);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(the_reserve_is_not_for_clients),
        TEST(accepting_goes_on_when_there_are_files_again),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
