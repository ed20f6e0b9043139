/* How many connections a listener accepts in a pass of its loop. */
#include <arpa/inet.h>
#include <unistd.h>

#include "../test.h"
#include "net/net.h"

enum { CLIENTS = 400, PASS_US = 30000 };

static struct loop *loop;
static struct timer *work;
static int accepted_count, pass_count;

static void on_accepted(void *ctx, struct conn *c)
{
    conn_set_handler(c, NULL, NULL);
    if (++accepted_count == CLIENTS) {
        loop_stop(loop);
    }
}

static void work_for_a_pass(void *ctx)
{
    usleep(PASS_US);
    pass_count += accepted_count > 0 && accepted_count < CLIENTS;
    timer_start(work, 0, 0);
}

static void connect_and_close(const struct listener *li)
{
    struct sockaddr_in to = {.sin_family = AF_INET,
                             .sin_port = htons(listener_port(li)),
                             .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(connect(fd, (struct sockaddr *)&to, sizeof to), 0);
    close(fd);
}

static void long_passes_do_not_let_the_backlog_grow(void **state)
{
    const struct net_address a = {.host = "127.0.0.1"};
    struct listener *li;
    assert_int_equal(loop_new(&loop), 0);
    assert_int_equal(listener_open(loop, &a, on_accepted, NULL, &li), 0);
    for (int i = 0; i < CLIENTS; i++) {
        connect_and_close(li);
    }
    work = timer_new(loop, work_for_a_pass, NULL);
    timer_start(work, 0, 0);
    loop_run(loop);
    assert_in_range(pass_count, 1, 2);
    timer_free(work);
    listener_close(li);
    loop_free(loop);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(long_passes_do_not_let_the_backlog_grow),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
