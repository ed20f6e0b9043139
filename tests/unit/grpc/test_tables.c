/* The memory that bursts of calls leave in a client's connections. */
#include "harness.h"

#include "grpc/internal.h"

/* The limit has room for the tables of two bursts. */
enum { BURST = 1100, TABLE_BYTES = 1024 * 48, UNREAD_MAX = 10 * TABLE_BYTES };

static const void *next_owner;

static void set_owner(struct grpc_call *c, struct slice m)
{
    grpc_call_set_conn_owner(c, next_owner);
    m_echo(c, m);
}

static void idle_connection_on_data(void *ctx, struct slice data)
{
}

static void log_in_as(struct fixture *f, const void *owner)
{
    struct exchange x;
    next_owner = owner;
    if (owner) {
        begin(f, &x, "/t.T/Custom");
        message(&x, 0, "m", 1);
        done(&x);
        run(f);
        expect_echo(&x, "m", 1);
    }
}

/* Makes a burst of calls on a new connection, and leaves it open. Returns the
 * number of such connections that the server has kept. */
static uint64_t burst_between(struct fixture *f, const void *owner_before,
                              const void *owner_after)
{
    static const struct conn_handler idle = {.on_data =
                                                 idle_connection_on_data};
    struct exchange *x = calloc(BURST, sizeof *x);
    struct grpc_server_stats stats;
    log_in_as(f, owner_before);
    for (int i = 0; i < BURST; i++) {
        begin(f, &x[i], "/t.T/Chat");
    }
    done(&x[BURST - 1]);
    WAIT_FOR(f, x[BURST - 1].closed);
    assert_false(f->lost);
    for (int i = 0; i < BURST - 1; i++) {
        h2_stream_reset(&x[i].h2, NGHTTP2_CANCEL);
    }
    run(f);
    log_in_as(f, owner_after);
    spin(f);
    grpc_server_get_stats(f->server, &stats);
    h2_conn_free(f->h2);
    conn_set_handler(f->conn, &idle, NULL);
    f->conn = NULL;
    free(x);
    connect_bare(f);
    return stats.connection_count;
}

static void each_client_has_its_own_limit(void **state)
{
    static const char first, second, third;
    const void *const owners[][2] = {
        {&first, NULL}, {NULL, &second}, {&third, NULL}, {NULL, NULL}};
    custom = set_owner;
    for (size_t i = 0; i < sizeof owners / sizeof *owners; i++) {
        for (size_t n = 1; n <= 4; n++) {
            assert_int_equal(burst_between(*state, owners[i][0], owners[i][1]),
                             2 * i + (n < 2 ? n : 2));
        }
    }
    assert_int_equal(memory_unread(server_budget), 0);
}

int main(void)
{
    static struct memory_budget budget = {.share = UNREAD_MAX};
    const struct CMUnitTest tests[] = {TEST(each_client_has_its_own_limit)};
    server_budget = &budget;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
