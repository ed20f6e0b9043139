/* The gRPC client with cofre's gRPC server, over sockets. */
#include "harness.h"

#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/admission/memory.h"
#include "grpc/client.h"

struct answer {
    struct fixture *f;
    struct buf got;
    int messages, statuses;
    enum grpc_code code;
    struct grpc_client_call *call;
    enum grpc_end end;
    char text[300];
    struct grpc_channel *free_on_status;
    struct grpc_client_call *cancel_on_message;
};

static void on_message(void *ctx, struct slice m)
{
    struct answer *a = ctx;
    a->messages++;
    buf_append_slice(&a->got, m);
    if (a->cancel_on_message) {
        grpc_client_cancel(a->cancel_on_message);
    }
}

static void on_status(void *ctx, enum grpc_code code, const char *text)
{
    struct answer *a = ctx;
    a->statuses++;
    a->code = code;
    a->end = a->call ? grpc_client_ended_as(a->call) : GRPC_ANSWERED;
    snprintf(a->text, sizeof a->text, "%s", text);
    grpc_channel_free(a->free_on_status);
}

static const struct grpc_client_handler client_handler = {on_message,
                                                          on_status};

static struct grpc_channel *channel(struct fixture *f)
{
    struct net_address a = {.host = "localhost",
                            .port = listener_port(f->listener)};
    return grpc_channel_new(f->loop, &a, HANG_MS);
}

static struct answer fresh(struct fixture *f)
{
    return (struct answer){.f = f, .got = BUF_INIT(64 << 20)};
}

static struct grpc_client_call *start(struct grpc_channel *ch, const char *path,
                                      struct answer *a, uint64_t deadline_ms)
{
    return grpc_client_start(ch, path, NULL, deadline_ms, &client_handler, a);
}

static void ask(struct grpc_channel *ch, const char *path, struct answer *a,
                const char *text)
{
    a->call = start(ch, path, a, 0);
    grpc_client_send_bytes(a->call, slice_str(text));
    grpc_client_half_close(a->call);
    assert_int_equal(a->statuses, 0);
}

static void asks_and_hears(void **state)
{
    struct fixture *f = *state;
    struct grpc_channel *ch = channel(f);
    for (int i = 0; i < 3; i++) { /* the first one connects */
        struct answer a = fresh(f), b = fresh(f);
        ask(ch, "/t.T/Echo", &a, "hello");
        ask(ch, "/t.T/Fail", &b, "hello");
        WAIT_FOR(f, a.statuses && b.statuses);
        assert_int_equal(a.code, GRPC_OK);
        assert_int_equal(a.messages, 1);
        assert_memory_equal(a.got.data, "hello", 5);
        assert_int_equal(b.code, GRPC_NOT_FOUND);
        assert_string_equal(b.text, "etcdserver: \"100%\" gr\xc3\xbc\xc3\x9f");
        buf_release(&a.got);
    }
    struct grpc_server_stats s;
    grpc_server_get_stats(f->server, &s);
    assert_int_equal(s.connection_count, 2); /* the HTTP/2 client's, and one */
    grpc_channel_free(ch);
}

static void metadata_arrives(void **state)
{
    struct fixture *f = *state;
    struct grpc_channel *ch = channel(f);
    struct answer a = fresh(f);
    const char *const metadata[] = {"token", "secret", NULL};
    struct grpc_client_call *c = grpc_client_start(ch, "/t.T/Hold", metadata,
                                                   60000, &client_handler, &a);
    grpc_client_send_bytes(c, slice_str("m"));
    grpc_client_half_close(c);
    WAIT_FOR(f, f->held);
    assert_true(slice_eq_str(grpc_call_metadata(f->held, "token"), "secret"));
    uint64_t now = loop_now_ns(f->loop);
    assert_true(grpc_call_deadline_ns(f->held) > now + 50000000000);
    assert_true(grpc_call_deadline_ns(f->held) < now + 61000000000);
    grpc_finish(f->held, GRPC_ABORTED, "enough");
    WAIT_FOR(f, a.statuses);
    assert_int_equal(a.code, GRPC_ABORTED);
    grpc_channel_free(ch);
}

/* Only the call itself is refused; the other one on the connection
 * continues. */
static void too_much_metadata_stays_here(void **state)
{
    struct fixture *f = *state;
    struct grpc_channel *ch = channel(f);
    static char large[100000];
    memset(large, 'z', sizeof large - 1);
    const char *const metadata[] = {"token", large, NULL};
    struct answer held = fresh(f);
    ask(ch, "/t.T/Hold", &held, "x");
    WAIT_FOR(f, f->held);
    for (int i = 0; i < 2; i++) {
        struct answer a = fresh(f), b = fresh(f);
        struct grpc_client_call *c = grpc_client_start(
            ch, "/t.T/Echo", metadata, i * 60000, &client_handler, &a);
        grpc_client_send_bytes(c, slice_str("m"));
        grpc_client_half_close(c);
        assert_int_equal(a.statuses, 0);
        ask(ch, "/t.T/Echo", &b, "hello");
        WAIT_FOR(f, a.statuses && b.statuses);
        assert_int_equal(a.code, GRPC_INTERNAL);
        assert_string_equal(a.text,
                            "header list size to send violates the maximum "
                            "size (65536 bytes) set by server");
        assert_int_equal(b.code, GRPC_OK);
        buf_release(&b.got);
    }
    grpc_finish(f->held, GRPC_ABORTED, "enough");
    WAIT_FOR(f, held.statuses);
    assert_int_equal(held.code, GRPC_ABORTED);
    grpc_channel_free(ch);
}

static void streams_both_ways(void **state)
{
    struct fixture *f = *state;
    struct grpc_channel *ch = channel(f);
    struct answer a = fresh(f), b = fresh(f);
    struct grpc_client_call *c = start(ch, "/t.T/Chat", &a, 0);
    grpc_client_send_bytes(c, slice_str("one"));
    WAIT_FOR(f, a.messages == 1);
    grpc_client_send_bytes(c, slice_str("two"));
    WAIT_FOR(f, a.messages == 2);
    grpc_client_half_close(c);
    WAIT_FOR(f, a.statuses);
    assert_int_equal(a.code, GRPC_OK);
    assert_memory_equal(a.got.data, "onetwo", 6);
    buf_release(&a.got);
    c = start(ch, "/t.T/Watch", &b, 0);
    b.cancel_on_message = c;
    grpc_client_send_bytes(c, slice_str("x"));
    int ended = f->ended;
    WAIT_FOR(f, f->ended > ended);
    assert_int_equal(b.messages, 1);
    assert_int_equal(b.statuses, 0); /* canceled: on_status is not called */
    buf_release(&b.got);
    grpc_channel_free(ch);
}

static void large_answers_flow(void **state)
{
    struct fixture *f = *state;
    struct grpc_channel *ch = channel(f);
    struct answer a = fresh(f);
    struct grpc_client_call *c = start(ch, "/t.T/Flood", &a, 0);
    grpc_client_send_bytes(c, slice_str("x"));
    WAIT_FOR(f, a.messages == 8);
    assert_int_equal(a.got.size, 8 * ((1 << 20) + 5));
    grpc_finish(f->held, GRPC_OK, NULL);
    WAIT_FOR(f, a.statuses);
    buf_release(&a.got);
    grpc_channel_free(ch);
}

static void own_deadline(void **state)
{
    struct fixture *f = *state;
    struct grpc_channel *ch = channel(f);
    /* On a busy machine the first deadlines may expire before the server has
     * received the call. */
    for (uint64_t ms = 30; f->ended == 0; ms *= 2) {
        struct answer a = fresh(f);
        struct grpc_client_call *c = start(ch, "/t.T/Hold", &a, ms);
        grpc_client_send_bytes(c, slice_str("x"));
        WAIT_FOR(f, a.statuses);
        assert_int_equal(a.code, GRPC_DEADLINE_EXCEEDED);
        spin(f);
    }
    grpc_channel_free(ch);
}

/* The loop is late, and sees the server's reset before its own timer. */
static void a_reset_at_the_deadline(void **state)
{
    enum { DEADLINE_MS = 200 };
    struct fixture *f = *state;
    struct grpc_channel *ch = channel(f);
    struct answer a = fresh(f);
    struct grpc_client_call *c = start(ch, "/t.T/Hold", &a, DEADLINE_MS);
    grpc_client_send_bytes(c, slice_str("x"));
    WAIT_FOR(f, f->held || a.statuses);
    if (a.statuses == 0) {
        usleep(DEADLINE_MS * 1000);
        timer_stop(c->deadline);
    }
    WAIT_FOR(f, a.statuses);
    assert_int_equal(a.code, GRPC_DEADLINE_EXCEEDED);
    spin(f);
    grpc_channel_free(ch);
}

/* On the wire a deadline has eight digits at most. */
static void long_deadlines(void **state)
{
    static const uint64_t deadlines_ms[] = {99999999, 100000000, 99999999001,
                                            9223372036854};
    struct fixture *f = *state;
    struct grpc_channel *ch = channel(f);
    for (size_t i = 0; i < 4; i++) {
        struct answer a = fresh(f);
        f->held = NULL;
        struct grpc_client_call *c =
            start(ch, "/t.T/Hold", &a, deadlines_ms[i]);
        grpc_client_send_bytes(c, slice_str("x"));
        WAIT_FOR(f, f->held || a.statuses);
        assert_int_equal(a.statuses, 0);
        uint64_t left_ms =
            (grpc_call_deadline_ns(f->held) - loop_now_ns(f->loop)) / 1000000;
        assert_true(left_ms > deadlines_ms[i] - deadlines_ms[i] / 1000);
        grpc_finish(f->held, GRPC_ABORTED, "enough");
        WAIT_FOR(f, a.statuses);
        assert_int_equal(a.code, GRPC_ABORTED);
    }
    grpc_channel_free(ch);
}

static void nobody_there(void **state)
{
    struct fixture *f = *state;
    struct grpc_channel *ch = channel(f);
    struct answer a = fresh(f), b = fresh(f);
    listener_close(f->listener);
    f->listener = NULL;
    ask(ch, "/t.T/Echo", &a, "hello");
    ask(ch, "/t.T/Echo", &b, "hello");
    b.free_on_status = ch;
    WAIT_FOR(f, b.statuses);
    assert_int_equal(a.statuses, 1);
    assert_int_equal(a.code, GRPC_UNAVAILABLE);
    assert_int_equal(a.end, GRPC_NEVER_SENT);
    assert_non_null(strstr(a.text, "connection refused"));
}

/* The connection is lost during two calls; the next call gets a new one. */
static void connects_again(void **state)
{
    struct fixture *f = *state;
    struct grpc_channel *ch = channel(f);
    struct answer a = fresh(f), b = fresh(f), c = fresh(f);
    ask(ch, "/t.T/Hold", &a, "x");
    ask(ch, "/t.T/Watch", &b, "x");
    WAIT_FOR(f, f->messages == 2);
    grpc_server_free(f->server); /* without GOAWAY */
    WAIT_FOR(f, a.statuses && b.statuses);
    assert_int_equal(a.code, GRPC_UNAVAILABLE);
    assert_int_equal(b.code, GRPC_UNAVAILABLE);
    assert_int_equal(a.end, GRPC_LOST);
    assert_int_equal(b.end, GRPC_LOST);
    struct grpc_server_config config = {
        .message_bytes_max = MESSAGE_MAX,
        .concurrent_streams_max = UINT32_MAX,
        .methods = methods,
        .method_count = sizeof methods / sizeof *methods,
    };
    f->server = grpc_server_new(f->loop, &config);
    ask(ch, "/t.T/Echo", &c, "again");
    WAIT_FOR(f, c.statuses);
    assert_int_equal(c.code, GRPC_OK);
    buf_release(&b.got);
    buf_release(&c.got);
    grpc_channel_free(ch);
}

/* A proxy's answer can be the status of its own call to a member. */
static void tells_how_a_call_behind_a_proxy_ended(void **state)
{
    static const struct {
        enum grpc_code code;
        const char *text;
        enum grpc_end end;
    } rows[] = {
        {GRPC_UNAVAILABLE, "connection error: desc = \"x\"", GRPC_NEVER_SENT},
        {GRPC_UNAVAILABLE,
         "stream terminated by RST_STREAM with error code: REFUSED_STREAM",
         GRPC_REFUSED},
        {GRPC_UNAVAILABLE, "error reading from server: EOF", GRPC_LOST},
        {GRPC_UNAVAILABLE, "etcdserver: no leader", GRPC_ANSWERED},
        {GRPC_INTERNAL, "connection error: desc = \"x\"", GRPC_ANSWERED},
    };
    struct fixture *f = *state;
    struct grpc_channel *ch = channel(f);
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct answer a = fresh(f);
        f->held = NULL;
        ask(ch, "/t.T/Hold", &a, "x");
        WAIT_FOR(f, f->held);
        grpc_finish(f->held, rows[i].code, rows[i].text);
        WAIT_FOR(f, a.statuses);
        assert_int_equal(a.code, rows[i].code);
        assert_int_equal(a.end, rows[i].end);
    }
    grpc_channel_free(ch);
}

static void freeing_tells_what_is_open(void **state)
{
    struct fixture *f = *state;
    struct grpc_channel *ch = channel(f);
    struct answer a = fresh(f), b = fresh(f);
    ask(ch, "/t.T/Hold", &a, "x");
    WAIT_FOR(f, f->messages == 1);
    ask(ch, "/t.T/Hold", &b, "x");
    grpc_channel_free(ch);
    assert_int_equal(a.statuses, 1);
    assert_int_equal(b.statuses, 1);
    assert_int_equal(a.code, GRPC_CANCELED);
    ch = channel(f); /* the same while the channel is connecting */
    a = fresh(f);
    ask(ch, "/t.T/Hold", &a, "x");
    grpc_channel_free(ch);
    assert_int_equal(a.statuses, 1);
    WAIT_FOR(f, f->ended == 1);
}

static void pause_all(void *ctx)
{
    const struct grpc_server *s = ctx;
    list_each(it, safe, &s->conns)
    {
        conn_pause(container_of(it, struct grpc_conn, link)->conn, true);
    }
}

/* Stops the server's reading from all connections. */
static void fall_silent(struct fixture *f)
{
    pause_all(f->server);
    for (uint32_t i = 0; i < io_threads; i++) {
        const struct grpc_front *front = &f->server->relay->fronts[i];
        loop_call(front->loop, pause_all, front->server);
    }
}

/* The kernel keeps the connection open, but the server does not read any
 * more. */
static void silence_is_noticed(void **state)
{
    struct fixture *f = *state;
    struct grpc_channel *ch = channel(f);
    struct answer a = fresh(f), b = fresh(f);
    grpc_channel_keepalive(ch, 100, 100);
    ask(ch, "/t.T/Hold", &a, "x");
    WAIT_FOR(f, f->messages == 1);
    /* An answer to the PING is enough: a call without messages stays open. */
    uint64_t end_ms = loop_now_ms(f->loop) + 250;
    WAIT_FOR(f, loop_now_ms(f->loop) >= end_ms);
    assert_int_equal(a.statuses, 0);
    fall_silent(f);
    WAIT_FOR(f, a.statuses);
    assert_int_equal(a.code, GRPC_UNAVAILABLE);
    /* The next call uses a new connection. */
    ask(ch, "/t.T/Echo", &b, "again");
    WAIT_FOR(f, b.statuses);
    assert_int_equal(b.code, GRPC_OK);
    buf_release(&b.got);
    grpc_channel_free(ch);
}

/* A server that is stopping may send both frames before the client reads. */
static void a_goaway_with_the_settings_fails_waiting_calls(void **state)
{
    static const char frames[] = "\0\0\0\4\0\0\0\0\0"
                                 "\0\0\10\7\0\0\0\0\0\0\0\0\0\0\0\0\0";
    struct fixture *f = *state;
    struct sockaddr_in at = {.sin_family = AF_INET,
                             .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof at;
    int listener = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0), fd = -1;
    assert_int_equal(bind(listener, (struct sockaddr *)&at, size), 0);
    assert_int_equal(listen(listener, 1), 0);
    assert_int_equal(getsockname(listener, (struct sockaddr *)&at, &size), 0);
    struct net_address to = {.host = "127.0.0.1", .port = ntohs(at.sin_port)};
    struct grpc_channel *ch = grpc_channel_new(f->loop, &to, HANG_MS);
    struct answer a = fresh(f);
    ask(ch, "/t.T/Echo", &a, "x");
    WAIT_FOR(f, fd >= 0 || (fd = accept(listener, NULL, NULL)) >= 0);
    assert_int_equal(write(fd, frames, sizeof frames - 1), sizeof frames - 1);
    WAIT_FOR(f, a.statuses);
    assert_int_equal(a.code, GRPC_UNAVAILABLE);
    assert_int_equal(a.end, GRPC_NEVER_SENT);
    grpc_channel_free(ch);
    close(fd);
    close(listener);
}

enum { SHARED_COUNT = 20 };

static void send_each_twice(struct grpc_call *c, struct slice m)
{
    for (int i = 0; i < SHARED_COUNT; i++) {
        struct bytes *b = bytes_new(1 << 20);
        memset(b->data, 's', b->size);
        grpc_send_bytes(c, slice_of("1", 1), b);
        grpc_send_bytes(c, slice_of("2", 1), b);
        bytes_unref(b);
    }
    grpc_finish(c, GRPC_OK, NULL);
}

static void shared_answers_do_not_wait_for_their_own_memory(void **state)
{
    static struct memory_budget budget = {.unit = 4 << 20};
    struct fixture *f = *state;
    if (io_threads) {
        return; /* they must not see the limit change */
    }
    struct answer a = fresh(f);
    struct grpc_channel *ch = grpc_channel_new_local(f->loop, f->server);
    f->server->config.budget = &budget;
    custom = send_each_twice;
    ask(ch, "/t.T/CustomStream", &a, "");
    WAIT_FOR(f, a.statuses);
    assert_int_equal(a.messages, 2 * SHARED_COUNT);
    grpc_channel_free(ch);
    buf_release(&a.got);
}

static struct bytes *shared_answer;

static void send_shared(struct grpc_call *c, struct slice message)
{
    grpc_send_bytes(c, slice_of("1", 1), shared_answer);
    grpc_finish(c, GRPC_OK, NULL);
}

static void a_shared_answer_counts_until_its_last_reader_has_it(void **state)
{
    enum { READERS = 4, SIZE = 1 << 20 };
    static struct memory_budget budget = {.unit = 64 * SIZE};
    struct fixture *f = *state;
    struct grpc_channel *channels[READERS];
    struct answer answers[READERS];
    if (io_threads) {
        return; /* they must not see the limit change */
    }
    f->server->config.budget = &budget;
    custom = send_shared;
    shared_answer = bytes_new(SIZE);
    memset(shared_answer->data, 0, SIZE);
    for (int i = 0; i < READERS; i++) {
        answers[i] = fresh(f);
        channels[i] = grpc_channel_new_local(f->loop, f->server);
        grpc_channel_pause(channels[i], true);
        ask(channels[i], "/t.T/CustomStream", &answers[i], "");
    }
    WAIT_FOR(f, shared_answer->refs == 1 + READERS);
    for (int i = 0; i < READERS; i++) {
        assert_in_range(memory_unread(&budget), SIZE, SIZE + 1000);
        grpc_channel_pause(channels[i], false);
        WAIT_FOR(f, answers[i].statuses);
        grpc_channel_free(channels[i]);
        buf_release(&answers[i].got);
    }
    assert_int_equal(memory_unread(&budget), 0);
    bytes_unref(shared_answer);
}

static void expect_shared_answer(struct fixture *f,
                                 struct memory_budget *budget, size_t size)
{
    struct answer a = fresh(f);
    struct grpc_channel *ch = grpc_channel_new_local(f->loop, f->server);
    f->server->config.budget = budget;
    custom = send_shared;
    shared_answer = bytes_new(size);
    memset(shared_answer->data, 0, size);
    ask(ch, "/t.T/CustomStream", &a, "");
    WAIT_FOR(f, a.statuses);
    assert_int_equal(a.messages, 1);
    grpc_channel_free(ch);
    buf_release(&a.got);
    bytes_unref(shared_answer);
}

static void copies_do_not_wait_while_no_connection_would_be_closed(void **state)
{
    enum { MAX = 64 << 20 };
    static struct memory_budget budget = {.unit = MAX,
                                          .bytes[MEMORY_INPUT] = 3 * MAX};
    if (io_threads) {
        return; /* they must not see the limit change */
    }
    budget.bytes[MEMORY_OUTPUT] = MAX / 4 * 3;
    expect_shared_answer(*state, &budget, 1 << 20);
}

enum { STREAMS = 64 };

/* The last call belongs to a tenant of its own. */
static void send_shared_as_tenant(struct grpc_call *c, struct slice m)
{
    int index = fixture->messages++;
    grpc_call_charge(c)->owner = index == STREAMS - 1;
    grpc_send_bytes(c, slice_of("1", 1), shared_answer);
}

static void tenants_take_turns_copying_the_messages_of_streams(void **state)
{
    struct fixture *f = *state;
    struct answer answers[STREAMS];
    struct grpc_channel *ch = grpc_channel_new_local(f->loop, f->server);
    custom = send_shared_as_tenant;
    f->messages = 0;
    shared_answer = bytes_new(1 << 20);
    memset(shared_answer->data, 0, shared_answer->size);
    for (int i = 0; i < STREAMS; i++) {
        answers[i] = fresh(f);
        grpc_client_send_bytes(start(ch, "/t.T/CustomStream", &answers[i], 0),
                               slice_str(""));
    }
    WAIT_FOR(f, answers[STREAMS - 1].messages);
    assert_int_equal(answers[STREAMS - 2].messages, 0);
    grpc_channel_free(ch);
    for (int i = 0; i < STREAMS; i++) {
        buf_release(&answers[i].got);
    }
    bytes_unref(shared_answer);
}

static void convert_slowly(void *ctx, struct slice message)
{
    usleep(30000);
    ++*(int *)ctx;
}

static void ignore_status(void *ctx, enum grpc_code code, const char *text)
{
}

static void slow_copies_are_spread_over_passes(void **state)
{
    enum { COUNT = 10 };
    static const struct grpc_client_handler handler = {convert_slowly,
                                                       ignore_status};
    struct fixture *f = *state;
    struct grpc_channel *ch = grpc_channel_new_local(f->loop, f->server);
    int count = 0;
    custom = send_shared;
    shared_answer = bytes_new(2000);
    memset(shared_answer->data, 0, shared_answer->size);
    for (int i = 0; i < COUNT; i++) {
        grpc_client_send_bytes(grpc_client_start(ch, "/t.T/CustomStream", NULL,
                                                 0, &handler, &count),
                               slice_str(""));
    }
    WAIT_FOR(f, count > 0);
    assert_true(count < COUNT);
    WAIT_FOR(f, count == COUNT);
    grpc_channel_free(ch);
    bytes_unref(shared_answer);
}

enum { SMALL_COUNT = 50000 };

static void send_many_small(struct grpc_call *c, struct slice m)
{
    for (int i = 0; i < (m.size ? SMALL_COUNT : 1); i++) {
        grpc_send_bytes(c, slice_of("1", 1), NULL);
    }
    grpc_finish(c, GRPC_OK, NULL);
}

static void count_message(void *ctx, struct slice message)
{
    ++*(int *)ctx;
}

/* The single message stands for a lease renewal, which must not wait. */
static void many_small_messages_are_spread_over_passes(void **state)
{
    static const struct grpc_client_handler handler = {count_message,
                                                       ignore_status};
    struct fixture *f = *state;
    struct grpc_channel *ch = grpc_channel_new_local(f->loop, f->server);
    int many = 0, single = 0;
    custom = send_many_small;
    grpc_client_send_bytes(
        grpc_client_start(ch, "/t.T/CustomStream", NULL, 0, &handler, &many),
        slice_str("many"));
    grpc_client_send_bytes(
        grpc_client_start(ch, "/t.T/CustomStream", NULL, 0, &handler, &single),
        slice_str(""));
    WAIT_FOR(f, single == 1);
    assert_in_range(many, 1, SMALL_COUNT - 1);
    WAIT_FOR(f, many == SMALL_COUNT);
    grpc_channel_free(ch);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(asks_and_hears),
        TEST(metadata_arrives),
        TEST(too_much_metadata_stays_here),
        TEST(streams_both_ways),
        TEST(large_answers_flow),
        TEST(own_deadline),
        TEST(a_reset_at_the_deadline),
        TEST(nobody_there),
        TEST(connects_again),
        TEST(tells_how_a_call_behind_a_proxy_ended),
        TEST(freeing_tells_what_is_open),
        TEST(silence_is_noticed),
        TEST(a_goaway_with_the_settings_fails_waiting_calls),
        TEST(long_deadlines),
        TEST(shared_answers_do_not_wait_for_their_own_memory),
        TEST(a_shared_answer_counts_until_its_last_reader_has_it),
        TEST(copies_do_not_wait_while_no_connection_would_be_closed),
        TEST(slow_copies_are_spread_over_passes),
        TEST(many_small_messages_are_spread_over_passes),
        TEST(tenants_take_turns_copying_the_messages_of_streams),
    };
    return RUN_GROUP(tests);
}
