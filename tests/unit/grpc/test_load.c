/* Many clients, large messages, slow readers and clients that disappear. */
#include "harness.h"

#include <sys/resource.h>
#include <zlib.h>

#include "base/admission/memory.h"
#include "grpc/internal.h"

static void on_resume(struct grpc_call *c)
{
    fixture->drains++;
    grpc_finish(c, GRPC_OK, NULL);
}

/* The client accepts only 1 of 8 MiB on one stream; the other streams continue,
 * and the shared tail is not copied while it waits. */
static void stalled_stream(void **state)
{
    struct fixture *f = *state;
    struct exchange slow, x;
    begin(f, &slow, "/t.T/Flood");
    message(&slow, 0, "m", 1);
    /* The client stops reading; the kernel buffers far less than 8 MiB. */
    uv_run(loop_uv(f->loop), UV_RUN_NOWAIT);
    conn_pause(f->conn, true);
    WAIT_FOR(f, f->held && grpc_call_queued(f->held) > 4 << 20);
    grpc_call_on_drain(f->held, 1 << 20, on_resume);
    begin(f, &x, "/t.T/Echo");
    message(&x, 0, "hello", 5);
    done(&x);
    spin(f);
    assert_int_equal(f->drains, 0);
    conn_pause(f->conn, false);
    run(f);
    expect_echo(&x, "hello", 5);
    assert_int_equal(f->drains, 1);
    assert_int_equal(slow.body.size, 8 * (5 + 5 + (1 << 20)));
    expect(&slow, 200, 0, "");
}

static void many_streams(void **state)
{
    enum { N = 2000 };
    struct fixture *f = *state;
    struct exchange *x = calloc(N, sizeof *x);
    for (int i = 0; i < N; i++) {
        begin(f, &x[i], "/t.T/Chat");
        message(&x[i], 0, &i, sizeof i);
    }
    WAIT_FOR(f, f->messages == N);
    for (int i = 0; i < N; i++) {
        assert_int_equal(x[i].closed, 0);
        done(&x[i]);
    }
    run(f);
    for (int i = 0; i < N; i++) {
        expect_echo(&x[i], &i, sizeof i);
    }
    free(x);
}

static long resident_kb(void)
{
    struct rusage u;
    getrusage(RUSAGE_SELF, &u);
    return u.ru_maxrss;
}

/* Clients that cancel everything, at every moment of a call's life. */
static void reset_storm(void **state)
{
    struct fixture *f = *state;
    static const char *const paths[] = {"/t.T/Echo", "/t.T/Hold", "/t.T/Chat",
                                        "/t.T/Nope", "/t.T/Flood"};
    long before = 0;
    /* Fewer, since each round waits for other threads. */
    int rounds = io_threads ? 300 : 1500;
    for (int round = 0; round < rounds; round++) {
        struct exchange x[5];
        for (int i = 0; i < 5; i++) {
            begin(f, &x[i], paths[i]);
            message(&x[i], 0, "hello", 5);
        }
        for (int i = 0; i < round % 5; i++) {
            uv_run(loop_uv(f->loop), UV_RUN_NOWAIT);
        }
        for (int i = 0; i < 5; i++) {
            h2_stream_reset(&x[i].h2, NGHTTP2_CANCEL);
        }
        run(f);
        for (int i = 0; i < 5; i++) {
            buf_release(&x[i].body);
        }
        before = round == rounds / 3 ? resident_kb() : before;
    }
    spin(f);
    assert_false(f->lost);
    /* The sanitizer's quarantine holds freed memory back: 256 MiB. */
    assert_true(resident_kb() - before < 400 << 10);
}

/* Holds the stream at every tenth message. */
static void hold_often(struct grpc_call *c, struct slice m)
{
    fixture->held = c;
    if (++fixture->messages % 10 == 0) {
        grpc_call_hold(c);
    }
}

/* The window of a held stream is used up, while others continue; after it every
 * message arrives once. */
static void held_stream(void **state)
{
    enum { N = 400, SIZE = 10000 };
    struct fixture *f = *state;
    static const uint8_t word[SIZE];
    struct exchange x, other;
    custom = hold_often;
    begin(f, &x, "/t.T/CustomStream");
    for (int i = 0; i < N; i++) {
        message(&x, 0, word, SIZE);
    }
    done(&x);
    WAIT_FOR(f, f->messages == 10);
    spin(f);
    assert_in_range(x.h2.queued, N * SIZE - 3 * H2_STREAM_WINDOW_BYTES,
                    N * SIZE - 1);
    begin(f, &other, "/t.T/Echo");
    message(&other, 0, "hello", 5);
    done(&other);
    WAIT_FOR(f, other.closed);
    expect_echo(&other, "hello", 5);
    assert_int_equal(f->messages, 10 + 1);
    f->messages--;
    while (f->messages < N) {
        int before = f->messages;
        grpc_call_resume(f->held);
        WAIT_FOR(f, f->messages == before + 10);
    }
    assert_false(x.closed);
    grpc_call_resume(f->held);
    run(f);
    assert_int_equal(f->messages, N);
    expect(&x, 200, 0, "");
}

static void hold_always(struct grpc_call *c, struct slice m)
{
    assert_int_equal(m.data[0], (uint8_t)fixture->messages++);
    fixture->held = c;
    grpc_call_hold(c);
}

/* Copying the rest after each message would take quadratic time. */
static void held_messages_stay_in_place(void **state)
{
    enum { N = 1000, BYTES = GRPC_PREFIX_BYTES + 1 };
    struct fixture *f = *state;
    struct exchange x;
    int moves = 0;
    custom = hold_always;
    begin(f, &x, "/t.T/CustomStream");
    for (int i = 0; i < N; i++) {
        message(&x, 0, &(uint8_t){(uint8_t)i}, 1);
    }
    done(&x);
    WAIT_FOR(f, f->held && f->held->held.size == (N - 1) * BYTES);
    for (int i = 1; i < N; i++) {
        size_t before = f->held->held.size;
        grpc_call_resume(f->held);
        WAIT_FOR(f, f->messages == i + 1);
        moves += f->held->held.size != before;
    }
    assert_in_range(moves, 1, 20);
    grpc_call_resume(f->held);
    run(f);
    expect(&x, 200, 0, "");
}

static void hold_at_first(struct grpc_call *c, struct slice m)
{
    assert_int_equal(m.data[0], (uint8_t)fixture->messages);
    if (fixture->messages++ == 0) {
        fixture->held = c;
        grpc_call_hold(c);
    }
}

static void hold_at_first_and_take_long(struct grpc_call *c, struct slice m)
{
    hold_at_first(c, m);
    usleep(1000);
}

static void expect_several_passes(struct fixture *f, int count)
{
    struct exchange x;
    begin(f, &x, "/t.T/CustomStream");
    for (int i = 0; i < count; i++) {
        message(&x, 0, &(uint8_t){(uint8_t)i}, 1);
    }
    done(&x);
    WAIT_FOR(f, f->held && x.h2.queued == 0);
    spin(f);
    grpc_call_resume(f->held);
    for (int before = 1; before < count; before = f->messages) {
        WAIT_FOR(f, f->messages > before);
        assert_in_range(f->messages - before, 1, count / 2);
    }
    run(f);
    expect(&x, 200, 0, "");
}

static void a_resumed_stream_is_delivered_over_several_passes(void **state)
{
    custom = hold_at_first;
    expect_several_passes(*state, 60000);
}

static void
slow_resumed_messages_are_delivered_over_several_passes(void **state)
{
    custom = hold_at_first_and_take_long;
    expect_several_passes(*state, 200);
}

static void evict_nothing(struct grpc_partial *p)
{
}

/* Returns once the server has buffered the stream's `count` small messages. */
static void fill_paused_stream(struct fixture *f, struct exchange *x, int count)
{
    custom = hold_at_first;
    begin(f, x, "/t.T/CustomStream");
    for (int i = 0; i < count; i++) {
        message(x, 0, &(uint8_t){(uint8_t)i}, 1);
    }
    done(x);
    WAIT_FOR(f, x->closed || (f->held && f->held->is_half_closed));
}

static void partial_requests_do_not_displace_a_paused_stream(void **state)
{
    enum { N = 20000, SIZE = 20000, MOST = 200 };
    struct fixture *f = *state;
    struct grpc_server *s = f->server;
    struct grpc_partial flood[MOST] = {0};
    struct exchange x;
    s->partial_bytes_max = 100 * SIZE;
    fill_paused_stream(f, &x, N);
    for (int i = 0; i < MOST; i++) {
        grpc_server_count_partial(s, &flood[i], SIZE, evict_nothing);
    }
    grpc_partial_evict(s);
    for (int i = 0; i < MOST; i++) {
        grpc_server_count_partial(s, &flood[i], 0, NULL);
    }
    grpc_call_resume(f->held);
    run(f);
    expect(&x, 200, 0, "");
    assert_int_equal(f->messages, N);
}

static void an_incomplete_message_must_fit_when_its_stream_pauses(void **state)
{
    static const uint8_t beginning[1000] = {0, 0, 0, 0xff, 0xff};
    struct fixture *f = *state;
    struct exchange x;
    begin(f, &x, "/t.T/Chat");
    message(&x, 0, "m", 1);
    body(&x, beginning, sizeof beginning);
    WAIT_FOR(f, f->held && grpc_reader_is_cut(&f->held->reader));
    static struct memory_budget budget = {.unit = 1 << 20};
    struct memory_budget *before = f->server->config.budget;
    struct memory_holder other = {0};
    account_hold(&budget, &other, grpc_call_owner(f->held), MEMORY_WAITING,
                 2 << 20);
    f->server->config.budget = &budget;
    grpc_call_hold(f->held);
    f->server->config.budget = before;
    account_release(&other, MEMORY_WAITING);
    assert_int_equal(budget.bytes[MEMORY_WAITING], 0);
    run(f);
    assert_int_equal(x.grpc_status, GRPC_RESOURCE_EXHAUSTED);
    buf_release(&x.body);
}

static uint32_t connection_count(const struct fixture *f)
{
    struct grpc_server_stats s;
    grpc_server_get_stats(f->server, &s);
    return s.connection_count;
}

/* Connections that are lost while megabytes are queued. */
static void lost_while_flushing(void **state)
{
    struct fixture *f = *state;
    for (int i = 0; i < 30; i++) {
        struct exchange x[3];
        for (int j = 0; j < 3; j++) {
            begin(f, &x[j], j ? "/t.T/Flood" : "/t.T/Hold");
            message(&x[j], 0, "m", 1);
        }
        for (int j = 0; j < i % 6; j++) {
            uv_run(loop_uv(f->loop), UV_RUN_NOWAIT);
        }
        conn_close(f->conn, false);
        WAIT_FOR(f, f->lost);
        assert_int_equal(f->open, 0);
        for (int j = 0; j < 3; j++) {
            buf_release(&x[j].body);
        }
        connect_bare(f);
    }
    WAIT_FOR(f, connection_count(f) == 1);
}

/* The server stops reading from a client that sends requests without reading
 * the answers. When the client reads again, it gets all of them. */
static void unread_answers_are_bounded(void **state)
{
    enum { N = 60000 };
    struct fixture *f = *state;
    struct exchange *x = calloc(N, sizeof *x);
    static const uint8_t word[200];
    spin(f);
    conn_pause(f->conn, true);
    for (int i = 0; i < N; i++) {
        begin(f, &x[i], "/t.T/Echo");
        message(&x[i], 0, word, sizeof word);
        done(&x[i]);
    }
    WAIT_FOR(f, f->messages >= 1000);
    int before = -1;
    for (int quiet = 0; quiet < 50; quiet++) {
        before = f->messages;
        spin(f);
        quiet = before == f->messages ? quiet : 0;
    }
    assert_in_range(f->messages, 1000, N - 10000);
    conn_pause(f->conn, false);
    run(f);
    assert_int_equal(f->messages, N);
    for (int i = 0; i < N; i++) {
        expect_echo(&x[i], word, sizeof word);
    }
    free(x);
}

/* Many messages, none complete. */
static void partial_messages_are_bounded(void **state)
{
    enum { N = 80 };
    struct fixture *f = *state;
    struct exchange x[N];
    uint8_t *big = calloc(1, MESSAGE_MAX);
    put_be32(big + 1, MESSAGE_MAX);
    for (int i = 0; i < N; i++) {
        begin(f, &x[i], "/t.T/Echo");
        body(&x[i], big, MESSAGE_MAX);
    }
    int refused = 0;
    timer_start(f->guard, HANG_MS, 0);
    while (refused == 0 && !f->timed_out) {
        uv_run(loop_uv(f->loop), UV_RUN_ONCE);
        for (int i = 0; i < N; i++) {
            refused += x[i].grpc_status == GRPC_RESOURCE_EXHAUSTED;
        }
    }
    spin(f);
    assert_false(f->timed_out);
    assert_true(refused >= 1);
    assert_string_equal(x[0].message, ""); /* the first client goes on */
    for (int i = 0; i < N; i++) {
        h2_stream_reset(&x[i].h2, NGHTTP2_CANCEL);
    }
    run(f);
    begin(f, &x[0], "/t.T/Echo"); /* and the memory is free again */
    message(&x[0], 0, big, MESSAGE_MAX);
    done(&x[0]);
    run(f);
    expect_echo(&x[0], big, MESSAGE_MAX);
    free(big);
}

static void small_messages_have_a_reserve(void **state)
{
    enum { SIZE = 60000 }; /* several frames */
    static const uint8_t value[SIZE];
    struct fixture *f = *state;
    struct exchange x;
    f->server->partial_bytes_max = SIZE - 1000;
    begin(f, &x, "/t.T/Echo");
    message(&x, 0, value, SIZE);
    done(&x);
    run(f);
    expect_echo(&x, value, SIZE);
}

static void old_unfinished_messages_give_up_the_reserve(void **state)
{
    enum { SIZE = 20000, STALLED = 40 };
    static uint8_t value[SIZE];
    struct fixture *f = *state;
    struct exchange stalled[STALLED], x;
    f->server->partial_bytes_max = 20 * SIZE;
    put_be32(value + 1, SIZE);
    for (int i = 0; i < STALLED; i++) {
        begin(f, &stalled[i], "/t.T/Echo");
        body(&stalled[i], value, SIZE);
        spin(f);
    }
    WAIT_FOR(f, stalled[0].grpc_status == GRPC_RESOURCE_EXHAUSTED);
    begin(f, &x, "/t.T/Echo");
    message(&x, 0, value, SIZE);
    done(&x);
    WAIT_FOR(f, x.grpc_status == GRPC_OK);
    for (int i = 0; i < STALLED; i++) {
        h2_stream_reset(&stalled[i].h2, NGHTTP2_CANCEL);
    }
    run(f);
    expect_echo(&x, value, SIZE);
}

static void
one_large_request_may_arrive_however_full_the_memory_is(void **state)
{
    enum { SIZE = 1 << 20 };
    struct fixture *f = *state;
    struct grpc_server *s = f->server;
    struct memory_budget *before = s->config.budget,
                         budget = {.unit = 8 * SIZE};
    struct grpc_partial large[2] = {0};
    s->config.budget = &budget;
    s->partial_bytes_max = 8 * SIZE;
    memory_count(&budget, MEMORY_CONNECTIONS, 5 * budget.unit);
    assert_true(grpc_server_count_partial(s, &large[0], SIZE, evict_nothing));
    assert_false(grpc_server_count_partial(s, &large[1], SIZE, evict_nothing));
    grpc_server_count_partial(s, &large[0], 0, NULL);
    grpc_server_count_partial(s, &large[1], 0, NULL);
    s->config.budget = before;
}

/* A large JSON body cannot be evicted while it waits for its conversion. */
static void waiting_bodies_leave_the_reserve_when_memory_fills(void **state)
{
    enum { SIZE = 50000, MOST = 100 };
    struct grpc_server *s = ((struct fixture *)*state)->server;
    struct memory_budget *before = s->config.budget,
                         budget = {.unit = MOST * SIZE / 2};
    struct grpc_partial waiting = {0}, small = {0};
    s->config.budget = &budget;
    s->partial_bytes_max = MOST * SIZE;
    assert_true(grpc_server_count_partial(s, &waiting, MOST * SIZE, NULL));
    memory_count(&budget, MEMORY_CONNECTIONS, 4 * budget.unit);
    assert_true(grpc_server_count_partial(s, &small, SIZE, evict_nothing));
    grpc_partial_evict(s);
    assert_int_equal(small.bytes, SIZE);
    grpc_server_count_partial(s, &small, 0, NULL);
    grpc_server_count_partial(s, &waiting, 0, NULL);
    assert_int_equal(s->partial_bytes, 0);
    s->config.budget = before;
}

static void tiny_requests_have_room_until_the_eviction_runs(void **state)
{
    enum { SIZE = 20000, MOST = 200 };
    struct grpc_server *s = ((struct fixture *)*state)->server;
    struct grpc_partial p[MOST] = {0};
    int count = 0;
    s->partial_bytes_max = 100 * SIZE;
    while (grpc_server_count_partial(s, &p[count], SIZE, evict_nothing)) {
        assert_true(++count < MOST);
    }
    assert_true(grpc_server_count_partial(s, &p[count], 10000, evict_nothing));
    assert_true(
        grpc_server_count_partial(s, &p[count + 1], 10000, evict_nothing));
    for (int i = 0; i < MOST; i++) {
        grpc_server_count_partial(s, &p[i], 0, NULL);
    }
}

static void note_stream(struct grpc_call *c, struct slice m)
{
    fixture->held = c;
}

/* No timer runs between the flood and the message, as in a single pass. */
static void an_incomplete_message_evicts_older_ones_immediately(void **state)
{
    enum { SIZE = 10000, MOST = 200 };
    static const uint8_t beginning[] = {0, 0, 0, SIZE >> 8, SIZE & 255, 1};
    struct fixture *f = *state;
    struct grpc_server *s = f->server;
    struct grpc_partial flood[MOST] = {0};
    struct exchange x;
    custom = note_stream;
    begin(f, &x, "/t.T/CustomStream");
    message(&x, 0, "", 0);
    WAIT_FOR(f, f->held);
    struct grpc_call *c = f->held;
    s->partial_bytes_max = 100 * SIZE;
    for (int i = 0; i < MOST; i++) {
        grpc_server_count_partial(s, &flood[i], SIZE, evict_nothing);
    }
    grpc_receive_data(&c->stream, slice_of(beginning, sizeof beginning));
    assert_false(c->is_finished);
    assert_int_equal(flood[0].bytes, 0);
    assert_int_equal(flood[MOST - 1].bytes, SIZE);
    for (int i = 0; i < MOST; i++) {
        grpc_server_count_partial(s, &flood[i], 0, NULL);
    }
    h2_stream_reset(&x.h2, NGHTTP2_CANCEL);
    run(f);
}

static void calls_without_a_message_count_as_unfinished(void **state)
{
    enum { N = 3 * GRPC_FEW_CALLS };
    struct fixture *f = *state;
    struct exchange *x = mem_alloc(N * sizeof *x);
    char text[1000] = {0};
    memset(text, 'x', sizeof text - 1);
    const char *const headers[] = {":method",    "POST", ":scheme", "http",
                                   ":authority", "t",    ":path",   "/t.T/Echo",
                                   TYPE,         "x",    text,      NULL};
    f->server->partial_bytes_max = N * GRPC_IDLE_CALL_BYTES;
    for (int i = 0; i < N; i++) {
        begin_with(f, &x[i], headers);
    }
    WAIT_FOR(f, x[GRPC_FEW_CALLS].grpc_status == GRPC_RESOURCE_EXHAUSTED);
    for (int i = 0; i < N; i++) {
        if (x[i].grpc_status != GRPC_RESOURCE_EXHAUSTED) {
            h2_stream_reset(&x[i].h2, NGHTTP2_CANCEL);
        }
    }
    run(f);
    WAIT_FOR(f, f->server->partial_bytes == 0);
    free(x);
}

static void complete_messages_no_longer_count(void **state)
{
    static const uint8_t value[200000];
    struct fixture *f = *state;
    struct exchange x[2];
    begin(f, &x[0], "/t.T/Chat");
    begin(f, &x[1], "/t.T/Hold");
    for (int i = 0; i < 2; i++) {
        message(&x[i], 0, value, sizeof value);
    }
    WAIT_FOR(f, f->server->stats.messages_received == 2);
    assert_int_equal(f->server->partial_bytes, 0);
    for (int i = 0; i < 2; i++) {
        h2_stream_reset(&x[i].h2, NGHTTP2_CANCEL);
    }
    run(f);
    buf_release(&x[0].body);
}

static void send_large_and_small(struct grpc_call *c, struct slice m)
{
    static const uint8_t value[5 << 20];
    grpc_send_bytes(c, slice_of(value, m.size ? sizeof value : 1000), NULL);
    grpc_finish(c, GRPC_OK, NULL);
}

static const char *const gzip_headers[] = {
    ":method",    "POST", ":scheme", "http",          ":path", "/t.T/Custom",
    ":authority", "x",    TYPE,      "grpc-encoding", "gzip",  NULL};

/* Compressing a large response would occupy the thread for too long. */
static void only_small_responses_are_compressed(void **state)
{
    struct fixture *f = *state;
    custom = send_large_and_small;
    for (size_t is_large = 0; is_large < 2; is_large++) {
        struct exchange x;
        begin_with(f, &x, gzip_headers);
        message(&x, 0, "x", is_large);
        done(&x);
        run(f);
        assert_int_equal(x.body.data[0], !is_large);
        assert_int_equal(get_be32(x.body.data + 1) + 5, x.body.size);
        expect(&x, 200, 0, "");
    }
}

static void expect_only_the_message(struct grpc_call *c, struct slice m)
{
    assert_int_equal(c->reader.body.capacity + c->copy.capacity, m.size);
    grpc_send_bytes(c, m, NULL);
    grpc_finish(c, GRPC_OK, NULL);
}

static void a_call_keeps_only_the_inflated_message(void **state)
{
    static uint8_t text[40000], packed[2 * sizeof text];
    static const size_t sizes[] = {0, 10, sizeof text};
    struct fixture *f = *state;
    custom = expect_only_the_message;
    for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
        struct exchange x;
        z_stream z = {.next_in = text,
                      .avail_in = (uInt)sizes[i],
                      .next_out = packed,
                      .avail_out = sizeof packed};
        deflateInit2(&z, Z_NO_COMPRESSION, Z_DEFLATED, 15 + 16, 8,
                     Z_DEFAULT_STRATEGY);
        assert_int_equal(deflate(&z, Z_FINISH), Z_STREAM_END);
        deflateEnd(&z);
        begin_with(f, &x, gzip_headers);
        message(&x, 1, packed, z.total_out);
        done(&x);
        run(f);
        expect(&x, 200, 0, "");
    }
}

/* The requests are small enough to arrive in one pass of the loop. */
static void highly_compressed_requests_are_rationed(void **state)
{
    enum { N = 24 };
    static const uint8_t zeros[MESSAGE_MAX - 10];
    const char *const headers[] = {
        ":method",    "POST", ":scheme", "http",          ":path", "/t.T/Fail",
        ":authority", "x",    TYPE,      "grpc-encoding", "gzip",  NULL};
    struct fixture *f = *state;
    struct exchange x[N];
    uint8_t packed[4096];
    z_stream z = {.next_in = (Bytef *)(uintptr_t)zeros,
                  .avail_in = sizeof zeros,
                  .next_out = packed,
                  .avail_out = sizeof packed};
    deflateInit2(&z, Z_BEST_COMPRESSION, Z_DEFLATED, 15 + 16, 8,
                 Z_DEFAULT_STRATEGY);
    assert_int_equal(deflate(&z, Z_FINISH), Z_STREAM_END);
    deflateEnd(&z);
    spin(f);
    for (int i = 0; i < N; i++) {
        begin_with(f, &x[i], headers);
        message(&x[i], 1, packed, z.total_out);
        done(&x[i]);
    }
    run(f);
    assert_string_not_equal(x[0].message, x[N - 1].message);
    assert_string_equal(x[N - 1].message,
                        "grpc: too many highly compressed messages at once");
    for (int i = 0; i < N; i++) {
        buf_release(&x[i].body);
    }
}

/* A few bytes on the wire: HPACK repeats an earlier value by its index. */
static void long_heads_are_bounded(void **state)
{
    enum { N = 3000, FIELDS = 18, VALUE_SIZE = 3500 };
    struct fixture *f = *state;
    struct exchange *x = calloc(N, sizeof *x);
    char value[VALUE_SIZE + 1] = "";
    const char *headers[2 * FIELDS + 12] = {BASE, TYPE};
    memset(value, 'v', VALUE_SIZE);
    for (int i = 0; i < FIELDS; i++) {
        headers[10 + 2 * i] = "x";
        headers[11 + 2 * i] = value;
    }
    int refused = 0;
    for (int i = 0; i < N; i++) {
        begin_with(f, &x[i], headers);
        if (i % 100 == 99) {
            spin(f);
        }
    }
    for (int i = 0; i < N; i++) {
        refused += x[i].closed && x[i].code == NGHTTP2_ENHANCE_YOUR_CALM;
    }
    assert_in_range(refused, N / 10, N - N / 10);
    assert_int_equal(x[0].closed, 0); /* the first client goes on */
    for (int i = 0; i < N; i++) {
        h2_stream_reset(&x[i].h2, NGHTTP2_CANCEL);
    }
    run(f);
    begin_with(f, &x[0], headers); /* and the memory is free again */
    message(&x[0], 0, "hello", 5);
    done(&x[0]);
    run(f);
    expect_echo(&x[0], "hello", 5);
    free(x);
}

/* Streams without a message are not charged to anybody. */
static void idle_streams_are_bounded(void **state)
{
    enum { N = 600, ADMITTED = 300 };
    struct fixture *f = *state;
    struct exchange *x = calloc(N, sizeof *x);
    f->server->partial_bytes_max = (ADMITTED - 1) * GRPC_IDLE_CALL_BYTES;
    for (int i = 0; i < N; i++) {
        begin(f, &x[i], "/t.T/Echo");
    }
    WAIT_FOR(f, x[N - 1].closed);
    for (int i = 0; i < N; i++) {
        assert_int_equal(x[i].closed, i >= ADMITTED);
        assert_true(i < ADMITTED || x[i].code == NGHTTP2_REFUSED_STREAM);
        h2_stream_reset(&x[i].h2, NGHTTP2_CANCEL);
    }
    run(f);
    free(x);
}

static int64_t measure_enough(int64_t wanted)
{
    return wanted;
}

static void small_requests_get_half_while_the_memory_is_full(void **state)
{
    enum { SIZE = 50000, MOST = 100 };
    struct grpc_server *s = ((struct fixture *)*state)->server;
    struct memory_budget *before = s->config.budget,
                         budget = {.unit = MOST * SIZE / 2,
                                   .measure = measure_enough,
                                   .has_limits = true};
    struct grpc_partial p[MOST + 1] = {0};
    int count = 0;
    s->config.budget = &budget;
    s->partial_bytes_max = MOST * SIZE;
    memory_count(&budget, MEMORY_CALLS, 4 * budget.unit);
    while (grpc_server_count_partial(s, &p[count], SIZE, evict_nothing)) {
        assert_true(++count < MOST);
    }
    assert_in_range(count, MOST / 2, MOST * 5 / 8);
    assert_true(grpc_server_count_partial(s, &p[MOST], 1000, evict_nothing));
    grpc_partial_evict(s);
    assert_true(!p[0].bytes && p[MOST].bytes);
    assert_true(grpc_server_count_partial(s, &p[0], SIZE, evict_nothing));
    for (int i = 0; i <= MOST; i++) {
        grpc_server_count_partial(s, &p[i], 0, NULL);
    }
    s->config.budget = before;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(stalled_stream),
        TEST(many_streams),
        TEST(held_stream),
        TEST(a_resumed_stream_is_delivered_over_several_passes),
        TEST(held_messages_stay_in_place),
        TEST(reset_storm),
        TEST(lost_while_flushing),
        TEST(unread_answers_are_bounded),
        TEST(only_small_responses_are_compressed),
    };
    /* Takes long, and does not depend on I/O threads. */
    const struct CMUnitTest memory[] = {
        TEST(partial_messages_are_bounded),
        TEST(one_large_request_may_arrive_however_full_the_memory_is),
        TEST(tiny_requests_have_room_until_the_eviction_runs),
        TEST(waiting_bodies_leave_the_reserve_when_memory_fills),
        TEST(slow_resumed_messages_are_delivered_over_several_passes),
        TEST(partial_requests_do_not_displace_a_paused_stream),
        TEST(an_incomplete_message_must_fit_when_its_stream_pauses),
        TEST(idle_streams_are_bounded),
        TEST(small_messages_have_a_reserve),
        TEST(an_incomplete_message_evicts_older_ones_immediately),
        TEST(calls_without_a_message_count_as_unfinished),
        TEST(old_unfinished_messages_give_up_the_reserve),
        TEST(a_call_keeps_only_the_inflated_message),
        TEST(highly_compressed_requests_are_rationed),
        TEST(complete_messages_no_longer_count),
        TEST(long_heads_are_bounded),
        TEST(small_requests_get_half_while_the_memory_is_full),
    };
    int failed = cmocka_run_group_tests(memory, NULL, NULL);
    return failed + RUN_GROUP(tests);
}
