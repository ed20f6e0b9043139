/* Changes of the list of endpoints during calls and streams. */
#include "server.h"

static const struct grpc_method methods[] = {
    {.path = "/t.T/Echo", .kind = GRPC_UNARY},
    {.path = "/t.T/Hold", .kind = GRPC_UNARY},
    {.path = "/t.T/Flow", .kind = GRPC_SERVER_STREAM},
};

static struct upstream *upstream;
static struct grpc_call *held;

static void answer(struct server *s, struct grpc_call *call,
                   struct slice message)
{
    const struct grpc_method *m = grpc_call_method(call);
    if (strcmp(m->path, "/t.T/Hold") == 0) {
        held = call;
        return;
    }
    grpc_send_bytes(call, slice_str(s == &servers[0] ? "0" : "1"), NULL);
    if (m->kind == GRPC_UNARY) {
        grpc_finish(call, GRPC_OK, NULL);
    } else {
        held = call;
    }
}

static int setup(void **state)
{
    serve = answer;
    servers_open(methods, sizeof methods / sizeof *methods);
    upstream = upstream_to_first();
    return 0;
}

static int teardown(void **state)
{
    upstream_free(upstream);
    servers_close();
    return 0;
}

/* ---- calls ---- */

struct caller {
    struct upstream_call *call;
    char from[8]; /* indices of the servers that have answered */
    int messages;
    int statuses;
    enum grpc_code code;
    const struct endpoint *set_on_status;
};

static void on_message(void *ctx, struct slice message)
{
    struct caller *c = ctx;
    c->from[c->messages++] = (char)message.data[0];
}

static void on_status(void *ctx, enum grpc_code code, const char *text)
{
    struct caller *c = ctx;
    c->statuses++;
    c->code = code;
    if (c->set_on_status) {
        upstream_set(upstream, c->set_on_status, 1);
    }
}

static void start(struct caller *c, const char *path, bool is_stream)
{
    static const struct grpc_client_handler handler = {on_message, on_status};
    static const char *const no_metadata[] = {NULL};
    struct upstream_request ask = {.path = path,
                                   .metadata = no_metadata,
                                   .message = slice_of("", 0),
                                   .is_brief = !strcmp(path, "/t.T/Echo"),
                                   .is_stream = is_stream};
    *c = (struct caller){0};
    c->call = upstream_start(upstream, &ask, &handler, c);
}

/* Makes a call and returns the index of the server that answers. */
static char echo(void)
{
    struct caller c;
    start(&c, "/t.T/Echo", false);
    WAIT_FOR(c.statuses);
    assert_int_equal(c.code, GRPC_OK);
    return c.from[0];
}

static void set_only(int server)
{
    assert_true(upstream_set(upstream, &servers[server].endpoint, 1));
}

static void answer_on_second(struct server *s, struct grpc_call *call,
                             struct slice message)
{
    if (s == &servers[1]) {
        answer(s, call, message);
    } else {
        held = call;
    }
}

static void test_silent_member_gets_few_calls(void **state)
{
    struct caller c[40];
    const struct endpoint both[] = {servers[0].endpoint, servers[1].endpoint};
    int unanswered = 0;
    serve = answer_on_second;
    upstream_set(upstream, both, 2);
    for (int i = 0; i < 40; i++) {
        held = NULL;
        start(&c[i], "/t.T/Echo", false);
        WAIT_FOR(c[i].statuses || held);
    }
    for (int i = 0; i < 40; i++) {
        if (c[i].statuses == 0) {
            unanswered++;
            upstream_cancel(c[i].call);
        }
    }
    held = NULL;
    assert_in_range(unanswered, 1, 4);
}

static void test_waiting_calls_do_not_divert_others(void **state)
{
    struct caller c[10];
    const struct endpoint both[] = {servers[0].endpoint, servers[1].endpoint};
    for (int i = 0; i < 10; i++) {
        held = NULL;
        start(&c[i], "/t.T/Hold", false);
        WAIT_FOR(held);
    }
    upstream_set(upstream, both, 2);
    assert_int_not_equal(echo(), echo());
    for (int i = 0; i < 10; i++) {
        upstream_cancel(c[i].call);
    }
    held = NULL;
}

static void test_call_under_way_stays(void **state)
{
    struct caller c;
    assert_int_equal(echo(), '0');
    start(&c, "/t.T/Hold", false);
    WAIT_FOR(held);
    set_only(1);
    assert_int_equal(echo(), '1');
    assert_int_equal(echo(), '1');
    assert_int_equal(c.statuses, 0);
    grpc_send_bytes(held, slice_str("0"), NULL);
    grpc_finish(held, GRPC_OK, NULL);
    held = NULL;
    WAIT_FOR(c.statuses);
    assert_int_equal(c.code, GRPC_OK);
    assert_int_equal(c.from[0], '0');
    /* the removed server has no connections left */
    WAIT_FOR(connections_of(&servers[0]) == 0);
    assert_int_equal(echo(), '1');
}

static void test_same_endpoint_keeps_its_connection(void **state)
{
    struct endpoint both[] = {servers[1].endpoint, servers[0].endpoint,
                              servers[1].endpoint};
    assert_int_equal(echo(), '0');
    assert_true(upstream_set(upstream, both, 3));
    assert_false(upstream_set(upstream, both, 2)); /* the list is the same */
    char first = echo(), second = echo();
    /* the servers answer in turn */
    assert_int_equal(first + second, '0' + '1');
    assert_int_equal(echo(), first);
    assert_false(upstream_set(upstream, both, 3));
    echo();
    echo();
    assert_int_equal(servers[0].accepted, 1);
    assert_int_equal(servers[1].accepted, 1);
    struct url url;
    assert_true(upstream_url(upstream, 0, &url));
    assert_string_equal(url.address.host, "127.0.0.1");
    assert_int_equal(url.address.port, servers[1].endpoint.address.port);
    assert_false(upstream_url(upstream, 2, &url));
}

/* The list changes in the callback of a call to the endpoint that is removed,
 * and changes back. */
static void test_changed_by_an_answer(void **state)
{
    struct caller c;
    for (int i = 0; i < 4; i++) {
        start(&c, "/t.T/Echo", false);
        c.set_on_status = &servers[(i + 1) % 2].endpoint;
        WAIT_FOR(c.statuses);
        assert_int_equal(c.from[0], '0' + i % 2);
    }
    WAIT_FOR(connections_of(&servers[1]) == 0);
}

static void test_stream_of_answers_stays(void **state)
{
    struct caller c;
    start(&c, "/t.T/Flow", true);
    WAIT_FOR(c.messages == 1);
    set_only(1);
    assert_int_equal(echo(), '1');
    grpc_send_bytes(held, slice_str("0"), NULL);
    WAIT_FOR(c.messages == 2);
    grpc_finish(held, GRPC_OK, NULL);
    held = NULL;
    WAIT_FOR(c.statuses);
    assert_int_equal(c.code, GRPC_OK);
    assert_string_equal(c.from, "00");
}

static void test_cancelled_on_the_way(void **state)
{
    struct caller c;
    start(&c, "/t.T/Hold", false);
    WAIT_FOR(held);
    held = NULL;
    set_only(1);
    upstream_cancel(c.call);
    WAIT_FOR(connections_of(&servers[0]) == 0);
    assert_int_equal(echo(), '1');
}

/* ---- the list as text ---- */

static void reads_as(const char *endpoints, bool prefers_tls, const char *url)
{
    struct upstream_config config = {
        .loop = loop, .dial_timeout_ms = HANG_MS, .prefers_tls = prefers_tls};
    struct upstream *u = NULL;
    struct buf why = BUF_INIT(4096);
    struct url first;
    struct tls_config none = {0};
    assert_int_equal(tls_new(&none, &config.tls, &why), 0);
    assert_int_equal(upstream_new(&config, endpoints, &u, &why), 0);
    assert_true(upstream_url(u, 0, &first));
    assert_string_equal(first.text, url);
    assert_int_equal(first.tls, strncmp(url, "https", 5) == 0);
    upstream_free(u);
    tls_unref(config.tls);
    buf_release(&why);
}

static void test_parse(void **state)
{
    struct upstream_config config = {.loop = loop, .dial_timeout_ms = HANG_MS};
    struct upstream *u = NULL;
    struct buf why = BUF_INIT(4096);
    reads_as(" HTTP://:2/x ,", false, "http://localhost:2");
    reads_as("a:1", false, "http://a:1");
    reads_as("a:1", true, "https://a:1");
    reads_as("http://a:1", true, "http://a:1");
    reads_as("https://a:1", false, "https://a:1");
    assert_int_equal(upstream_new(&config, "a:1,ftp://h:1", &u, &why),
                     ERR_INVALID);
    assert_true(slice_eq_str(buf_slice(&why),
                             "endpoint \"ftp://h:1\": expected host:port"));
    assert_int_equal(upstream_new(&config, "h", &u, &why), ERR_INVALID);
    assert_int_equal(upstream_new(&config, ",", &u, &why), ERR_INVALID);
    buf_release(&why);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(test_silent_member_gets_few_calls),
        TEST(test_waiting_calls_do_not_divert_others),
        TEST(test_call_under_way_stays),
        TEST(test_same_endpoint_keeps_its_connection),
        TEST(test_changed_by_an_answer),
        TEST(test_stream_of_answers_stays),
        TEST(test_cancelled_on_the_way),
        TEST(test_parse),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
