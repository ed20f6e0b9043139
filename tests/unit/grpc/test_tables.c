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

static void drop_data(void *ctx, struct slice data)
{
}

/* Makes a burst of calls on a new connection, and leaves it open. Returns
 * whether the server has kept it. */
static bool burst_is_accepted(struct fixture *f, const void *owner)
{
    static const struct conn_handler idle = {.on_data = drop_data};
    struct exchange *x = calloc(BURST + 1, sizeof *x);
    next_owner = owner;
    begin(f, &x[BURST], "/t.T/Custom");
    message(&x[BURST], 0, "m", 1);
    done(&x[BURST]);
    run(f);
    expect_echo(&x[BURST], "m", 1);
    for (int i = 0; i < BURST; i++) {
        begin(f, &x[i], "/t.T/Chat");
    }
    done(&x[BURST - 1]);
    WAIT_FOR(f, x[BURST - 1].closed);
    bool is_kept = !f->lost;
    if (is_kept) {
        for (int i = 0; i < BURST - 1; i++) {
            h2_stream_reset(&x[i].h2, NGHTTP2_CANCEL);
        }
        run(f);
        spin(f);
        h2_conn_free(f->h2);
        conn_set_handler(f->conn, &idle, NULL);
        f->conn = NULL;
    }
    free(x);
    connect_bare(f);
    return is_kept;
}

static void each_client_has_its_own_limit(void **state)
{
    struct fixture *f = *state;
    static const char greedy, quiet;
    const void *const owners[] = {&greedy, NULL, &quiet};
    custom = set_owner;
    for (size_t i = 0; i < sizeof owners / sizeof *owners; i++) {
        assert_true(burst_is_accepted(f, owners[i]));
        assert_true(burst_is_accepted(f, owners[i]));
        assert_false(burst_is_accepted(f, owners[i]));
    }
    assert_int_equal(unread_total(server_unread), 0);
}

int main(void)
{
    static struct unread unread = {.max = UNREAD_MAX};
    const struct CMUnitTest tests[] = {TEST(each_client_has_its_own_limit)};
    server_unread = &unread;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
