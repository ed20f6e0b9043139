/* A listener accepts more connections per pass when its loop's passes are long.
 */
#include <arpa/inet.h>
#include <unistd.h>

#include "../test.h"
#include "net/net.h"

enum { CLIENTS = 400, PASS_US = 30000 };

static struct loop *loop;
static struct timer *work;
static int accepted_count, pass_count;
static bool is_port_full;

static void count_accepted(void *ctx, struct conn *c)
{
    conn_set_handler(c, NULL, NULL);
    if (++accepted_count == CLIENTS) {
        loop_stop(loop);
    }
}

static void work_for_a_pass(void *ctx)
{
    usleep(PASS_US);
    if (is_port_full) {
        loop_accept_slowly(loop);
    }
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

static int count_passes(void)
{
    const struct net_address a = {.host = "127.0.0.1"};
    struct listener *li;
    accepted_count = pass_count = 0;
    assert_int_equal(loop_new(&loop), 0);
    assert_int_equal(listener_open(loop, &a, count_accepted, NULL, &li), 0);
    for (int i = 0; i < CLIENTS; i++) {
        connect_and_close(li);
    }
    work = timer_new(loop, work_for_a_pass, NULL);
    timer_start(work, 0, 0);
    loop_run(loop);
    timer_free(work);
    listener_close(li);
    loop_free(loop);
    return pass_count;
}

static void long_passes_do_not_let_the_backlog_grow(void **state)
{
    assert_in_range(count_passes(), 1, 2);
}

static void batches_stay_small_while_a_port_is_full(void **state)
{
    is_port_full = true;
    assert_true(count_passes() >= 6);
    is_port_full = false;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(long_passes_do_not_let_the_backlog_grow),
        cmocka_unit_test(batches_stay_small_while_a_port_is_full),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
