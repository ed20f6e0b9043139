#include "../test.h"

#include <stdint.h>
#include <stdlib.h>

#include "base/admission/memory.h"
#include "base/err.h"
#include "base/rng.h"
#include "h2/h2.h"

struct end {
    struct h2_conn *s;
    struct buf wire; /* bytes to send */
    struct list streams;
    int outputs, pings, goaways;
    bool refuse;
};

struct stream {
    struct h2_stream h2;
    struct list link;
    struct end *end;
    struct buf data;
    int headers, heads, trailers, ends, closes, drains;
    uint32_t code;
};

static struct stream *stream_new(struct end *e)
{
    struct stream *st = calloc(1, sizeof *st);
    h2_stream_init(&st->h2);
    buf_init(&st->data, 64 << 20);
    st->end = e;
    list_append(&e->streams, &st->link);
    return st;
}

static struct h2_stream *on_begin(void *ctx, int32_t id)
{
    struct end *e = ctx;
    return e->refuse ? NULL : &stream_new(e)->h2;
}

static struct stream *of(struct h2_stream *st)
{
    return container_of(st, struct stream, h2);
}

static void on_header(struct h2_stream *st, struct slice n, struct slice v)
{
    of(st)->headers++;
}

static void on_head(struct h2_stream *st, bool is_trailers)
{
    of(st)->heads++;
    of(st)->trailers += is_trailers;
}

static void on_data(struct h2_stream *st, struct slice data)
{
    buf_append_slice(&of(st)->data, data);
}

static void on_end(struct h2_stream *st)
{
    of(st)->ends++;
}

static void on_close(struct h2_stream *st, uint32_t code)
{
    of(st)->closes++;
    of(st)->code = code;
}

static void on_drain(struct h2_stream *st)
{
    of(st)->drains++;
}

static void on_output(void *ctx)
{
    ((struct end *)ctx)->outputs++;
}

static void on_ping(void *ctx, bool is_ack)
{
    ((struct end *)ctx)->pings += is_ack ? 100 : 1;
}

static void on_goaway(void *ctx, uint32_t code, struct slice debug)
{
    ((struct end *)ctx)->goaways++;
}

static const struct h2_events events = {
    on_begin, on_header, on_head,   on_data, on_end,
    on_close, on_drain,  on_output, on_ping, on_goaway,
};

static struct h2_memory memory;
static struct memory_budget budget;

static void end_open(struct end *e, bool is_client)
{
    struct h2_config config = {.is_client = is_client,
                               .concurrent_streams_max = UINT32_MAX,
                               .memory = is_client ? NULL : &memory,
                               .budget = is_client ? NULL : &budget,
                               .events = &events,
                               .ctx = e};
    *e = (struct end){.wire = BUF_INIT(256 << 20)};
    list_init(&e->streams);
    e->s = h2_conn_new(&config);
    assert_true(e->outputs > 0); /* SETTINGS wait to be sent */
}

static void end_close(struct end *e)
{
    h2_conn_free(e->s);
    h2_memory_trim(&memory);
    list_each(it, safe, &e->streams)
    {
        struct stream *st = container_of(it, struct stream, link);
        assert_int_equal(st->closes, 1);
        buf_release(&st->data);
        free(st);
    }
    buf_release(&e->wire);
}

/* Transfers bytes in both directions, in pieces of `piece` bytes, until both
 * sides are idle. */
static void pump(struct end *a, struct end *b, size_t piece)
{
    for (bool moved = true; moved;) {
        moved = false;
        struct end *from = a, *to = b;
        for (int i = 0; i < 2; i++) {
            while (h2_conn_send(from->s, &from->wire, 64 << 10)) {
            }
            struct slice s = buf_slice(&from->wire);
            moved |= s.size > 0;
            while (s.size) {
                size_t n = s.size < piece ? s.size : piece;
                assert_int_equal(h2_conn_recv(to->s, slice_of(s.data, n)), 0);
                s = slice_from(s, n);
            }
            from->wire.size = 0;
            from = b;
            to = a;
        }
    }
}

#define NV(n, v)                                                            \
    {                                                                       \
        (uint8_t *)(uintptr_t)(n), (uint8_t *)(uintptr_t)(v), sizeof n - 1, \
            sizeof v - 1, 0                                                 \
    }
static const nghttp2_nv request[] = {NV(":method", "POST"), NV(":path", "/x"),
                                     NV("a", "b")};
static const nghttp2_nv response[] = {NV(":status", "200")};
static const nghttp2_nv trailer[] = {NV("grpc-status", "0")};

static struct stream *ask(struct end *c, size_t body, bool end)
{
    struct stream *st = stream_new(c);
    if (body) {
        struct h2_chunk *k = h2_chunk_new(NULL, body);
        memset(k->data, 'q', body);
        h2_stream_write(&st->h2, k);
    }
    if (end) {
        h2_stream_end(&st->h2, NULL, 0);
    }
    assert_int_equal(h2_stream_request(&st->h2, c->s, request, 3), 0);
    return st;
}

static struct stream *last(struct end *e)
{
    return container_of(e->streams.prev, struct stream, link);
}

static void answer(struct stream *st, size_t head, struct bytes *tail, bool end)
{
    struct h2_chunk *k = h2_chunk_new(NULL, head);
    memset(k->data, 'h', head);
    if (tail) {
        h2_chunk_set_tail(k, tail, &budget);
    }
    if (!st->h2.is_responded) {
        h2_stream_respond(&st->h2, response, 1, false);
    }
    h2_stream_write(&st->h2, k);
    if (end) {
        h2_stream_end(&st->h2, trailer, 1);
    }
}

static void exchange(size_t piece)
{
    struct end c, s;
    end_open(&c, true);
    end_open(&s, false);
    struct stream *q = ask(&c, 100, true);
    pump(&c, &s, piece);
    struct stream *a = last(&s);
    assert_int_equal(a->headers, 3);
    assert_int_equal(a->heads, 1);
    assert_int_equal(a->data.size, 100);
    assert_int_equal(a->ends, 1);
    struct bytes *tail = bytes_copy(slice_of("tail", 4));
    answer(a, 7, tail, true);
    pump(&s, &c, piece);
    assert_int_equal(q->data.size, 11);
    assert_memory_equal(q->data.data, "hhhhhhhtail", 11);
    assert_int_equal(q->trailers, 1);
    assert_int_equal(q->closes, 1);
    assert_int_equal(a->closes, 1);
    assert_int_equal(a->code, NGHTTP2_NO_ERROR);
    assert_int_equal(atomic_load(&tail->refs), 1);
    bytes_unref(tail);
    end_close(&c);
    end_close(&s);
}

static void frames_may_be_cut_anywhere(void **state)
{
    for (size_t piece = 1; piece < 40; piece++) {
        exchange(piece);
    }
    exchange(1 << 20);
}

static int receive_ping(struct end *e, const char data[8])
{
    uint8_t frame[17] = {0, 0, 8, NGHTTP2_PING};
    memcpy(frame + 9, data, 8);
    return h2_conn_recv(e->s, slice_of(frame, sizeof frame));
}

static void bandwidth_ping_waits_for_enough_output(void **state)
{
    enum { ACK = 100 }; /* see on_ping() */
    static const char bandwidth[8] = {2, 4, 16, 16, 9, 14, 7, 7};
    struct end c, s;
    end_open(&c, true);
    end_open(&s, false);
    ask(&c, 0, true);
    pump(&c, &s, SIZE_MAX);
    assert_int_equal(receive_ping(&s, bandwidth), 0);
    answer(last(&s), 1000, NULL, false);
    pump(&s, &c, SIZE_MAX);
    assert_true(h2_conn_holds_ping(s.s));
    assert_int_equal(c.pings, 0);
    /* The answer does not wait for another PING or for more data. */
    answer(last(&s), 40000, NULL, false);
    pump(&s, &c, SIZE_MAX);
    assert_int_equal(c.pings, ACK);

    receive_ping(&s, bandwidth);
    h2_conn_answer_ping(s.s);
    pump(&s, &c, SIZE_MAX);
    assert_int_equal(c.pings, 2 * ACK);

    /* Any other PING is answered immediately, after the held one. */
    receive_ping(&s, bandwidth);
    receive_ping(&s, "liveness");
    pump(&s, &c, SIZE_MAX);
    assert_int_equal(c.pings, 4 * ACK);

    int err = 0;
    for (int i = 0; i < 20000 && err == 0; i++) {
        err = receive_ping(&s, bandwidth);
    }
    assert_int_equal(err, ERR_PROTOCOL);
    end_close(&c);
    end_close(&s);
}

/* A client that has not ended its side gets RST_STREAM after the response. */
static void early_end_is_followed_by_reset(void **state)
{
    struct end c, s;
    end_open(&c, true);
    end_open(&s, false);
    struct stream *q = ask(&c, 10, false);
    pump(&c, &s, 1000);
    answer(last(&s), 5, NULL, true);
    pump(&s, &c, 1000);
    assert_int_equal(q->trailers, 1);
    assert_int_equal(q->closes, 1);
    assert_int_equal(q->code, NGHTTP2_NO_ERROR);
    assert_int_equal(last(&s)->closes, 1);
    /* The same with one header block only. */
    q = ask(&c, 10, false);
    pump(&c, &s, 1000);
    h2_stream_respond(&last(&s)->h2, response, 1, true);
    pump(&s, &c, 1000);
    assert_int_equal(q->heads, 1);
    assert_int_equal(q->closes, 1);
    assert_int_equal(q->code, NGHTTP2_NO_ERROR);
    end_close(&c);
    end_close(&s);
}

/* A client with a window of 1 MiB for each stream blocks one stream, and the
 * other one continues; on_drain is called once. */
static void stalled_stream_blocks_no_other(void **state)
{
    struct end c, s;
    end_open(&c, true);
    end_open(&s, false);
    struct stream *slow = ask(&c, 1, false);
    pump(&c, &s, 1 << 20);
    struct stream *slow_s = last(&s);
    struct stream *fast = ask(&c, 1, false);
    pump(&c, &s, 1 << 20);
    struct stream *fast_s = last(&s);
    /* Everything is sent before the client's WINDOW_UPDATEs arrive: the stream
     * stops at its window. */
    h2_stream_watch_drain(&slow_s->h2, 100);
    answer(slow_s, 3 << 20, NULL, false);
    answer(fast_s, 1000, NULL, false);
    while (h2_conn_send(s.s, &s.wire, 1 << 20)) {
    }
    assert_int_equal(slow_s->h2.queued, (3 << 20) - H2_STREAM_WINDOW_BYTES);
    assert_int_equal(fast_s->h2.queued, 0);
    assert_int_equal(slow_s->drains, 0);
    pump(&s, &c, 1 << 20);
    assert_int_equal(slow->data.size, 3 << 20);
    assert_int_equal(fast->data.size, 1000);
    assert_int_equal(slow_s->drains, 1);
    answer(slow_s, 1000, NULL, false);
    pump(&s, &c, 1 << 20);
    assert_int_equal(slow_s->drains, 1); /* once for each request */
    end_close(&c);
    end_close(&s);
}

static void a_part_of_a_chunk_counts_as_reading(void **state)
{
    struct end c, s;
    end_open(&c, true);
    end_open(&s, false);
    ask(&c, 1, false);
    pump(&c, &s, 1 << 20);
    answer(last(&s), 1 << 20, NULL, false);
    for (int i = 0; i < 2 * ADMIT_READER_STALL_MS / ADMIT_READER_CHECK_MS;
         i++) {
        h2_conn_send(s.s, &s.wire, 1000);
        assert_false(h2_conn_is_stalled(s.s));
    }
    for (int i = 1; i <= ADMIT_READER_STALL_MS / ADMIT_READER_CHECK_MS; i++) {
        memory_note_wait(&budget);
        assert_int_equal(h2_conn_is_stalled(s.s),
                         i == ADMIT_READER_STALL_MS / ADMIT_READER_CHECK_MS);
    }
    end_close(&c);
    end_close(&s);
}

/* Behind a full socket, h2_conn_send() is not called. */
static void small_chunks_count_before_any_is_sent(void **state)
{
    enum { COUNT = 10000, BYTES = 50 };
    struct end c, s;
    end_open(&c, true);
    end_open(&s, false);
    ask(&c, 1, false);
    pump(&c, &s, 1 << 20);
    for (int i = 0; i < COUNT; i++) {
        answer(last(&s), BYTES, NULL, false);
    }
    assert_true(memory_unread(&budget) >= COUNT * BYTES);
    end_close(&c);
    end_close(&s);
    assert_int_equal(memory_unread(&budget), 0);
}

/* Two long answers take turns frame by frame. */
static void long_answers_interleave(void **state)
{
    struct end c, s;
    end_open(&c, true);
    end_open(&s, false);
    struct stream *q1 = ask(&c, 1, true), *q2 = ask(&c, 1, true);
    pump(&c, &s, 1 << 20);
    struct stream *a2 = last(&s);
    struct stream *a1 = container_of(a2->link.prev, struct stream, link);
    answer(a1, 600000, NULL, true);
    answer(a2, 600000, NULL, true);
    h2_conn_send(s.s, &s.wire, 300000);
    assert_int_equal(h2_conn_recv(c.s, buf_slice(&s.wire)), 0);
    s.wire.size = 0;
    assert_in_range(q1->data.size, 120000, 200000);
    assert_in_range(q2->data.size, 120000, 200000);
    pump(&s, &c, 1 << 20);
    assert_int_equal(q1->data.size, 600000);
    assert_int_equal(q2->data.size, 600000);
    end_close(&c);
    end_close(&s);
}

static void many_streams(void **state)
{
    struct end c, s;
    end_open(&c, true);
    end_open(&s, false);
    pump(&c, &s, 1 << 20);
    for (int i = 0; i < 2000; i++) {
        ask(&c, 20, false);
    }
    pump(&c, &s, 1 << 20);
    assert_int_equal(h2_conn_stream_count(s.s), 2000);
    list_each(it, safe, &s.streams)
    {
        answer(container_of(it, struct stream, link), 10, NULL, true);
    }
    pump(&s, &c, 1 << 20);
    assert_int_equal(h2_conn_stream_count(s.s), 0);
    assert_int_equal(h2_conn_stream_count(c.s), 0);
    end_close(&c);
    end_close(&s);
}

/* Opens and cancels so many streams at the same time. */
static void leave_a_large_table(struct end *c, struct end *s, int count)
{
    end_open(c, true);
    end_open(s, false);
    pump(c, s, 1 << 20);
    for (int i = 0; i < count; i++) {
        ask(c, 0, false);
    }
    pump(c, s, 1 << 20);
    list_each(it, safe, &c->streams)
    {
        h2_stream_reset(&container_of(it, struct stream, link)->h2,
                        NGHTTP2_CANCEL);
    }
    pump(c, s, 1 << 20);
}

static void rejected_streams_count_toward_the_peak(void **state)
{
    struct end c, s;
    leave_a_large_table(&c, &s, 100);
    assert_int_equal(h2_conn_stream_count_peak(s.s), 100);
    s.refuse = true;
    for (int round = 0; round < 3; round++) {
        for (int i = 0; i < 300; i++) {
            ask(&c, 0, false);
        }
        pump(&c, &s, 1 << 20);
    }
    assert_int_equal(h2_conn_stream_count_peak(s.s), 300);
    end_close(&c);
    end_close(&s);
}

static void frames_that_visit_all_streams_have_a_limit(void **state)
{
    static const struct {
        uint8_t bytes[17];
        size_t size;
    } frames[] = {
        {{0, 0, 6, NGHTTP2_SETTINGS, 0, 0, 0, 0, 0, 0, 4, 0, 1}, 15},
        {{0, 0, 8, NGHTTP2_GOAWAY}, 17},
    };
    for (size_t i = 0; i < sizeof frames / sizeof *frames; i++) {
        struct end c, s;
        struct buf b = BUF_INIT(1 << 20);
        leave_a_large_table(&c, &s, 4096);
        ask(&c, 0, false); /* keeps the connection open after a GOAWAY */
        pump(&c, &s, 1 << 20);
        for (int n = 0; n < 1000; n++) {
            buf_append(&b, frames[i].bytes, frames[i].size);
        }
        for (int n = 0; n < 5; n++) {
            struct slice some = slice_of(b.data, 100 * frames[i].size);
            assert_int_equal(h2_conn_recv(s.s, some), 0);
        }
        assert_int_equal(h2_conn_recv(s.s, buf_slice(&b)), ERR_PROTOCOL);
        buf_release(&b);
        end_close(&c);
        end_close(&s);
    }
}

/* HPACK repeats each header in one byte. */
static void expanded_headers_have_a_limit_per_read(void **state)
{
    static uint8_t value[3000];
    nghttp2_nv headers[22] = {NV(":method", "POST"), NV(":path", "/x")};
    memset(value, 'x', sizeof value);
    for (int i = 2; i < 22; i++) {
        headers[i] = (nghttp2_nv){value, value, 1, sizeof value};
    }
    for (int count = 500; count <= 2000; count *= 4) {
        struct end c, s;
        leave_a_large_table(&c, &s, 0);
        for (int i = 0; i < count; i++) {
            h2_stream_request(&stream_new(&c)->h2, c.s, headers, 22);
        }
        while (h2_conn_send(c.s, &c.wire, 64 << 10)) {
        }
        assert_int_equal(h2_conn_recv(s.s, buf_slice(&c.wire)),
                         count == 500 ? 0 : ERR_PROTOCOL);
        end_close(&c);
        end_close(&s);
    }
}

/* Common clients reset every call, so no limit may close the connection. */
static void resets_are_no_crime(void **state)
{
    struct end c, s;
    end_open(&c, true);
    end_open(&s, false);
    for (int i = 0; i < 5000; i++) {
        struct stream *q = ask(&c, 5, false);
        pump(&c, &s, 1 << 20);
        answer(last(&s), 50, NULL, false);
        h2_stream_reset(&q->h2, NGHTTP2_CANCEL);
        assert_int_equal(q->closes, 0); /* not from inside */
        pump(&c, &s, 1 << 20);
        assert_int_equal(q->closes, 1);
        assert_int_equal(last(&s)->code, NGHTTP2_CANCEL);
        assert_null(last(&s)->h2.first);
    }
    assert_false(h2_conn_is_over(s.s));
    end_close(&c);
    end_close(&s);
}

static void refusing_and_going(void **state)
{
    struct end c, s;
    end_open(&c, true);
    end_open(&s, false);
    s.refuse = true;
    struct stream *q = ask(&c, 1, true);
    pump(&c, &s, 1 << 20);
    assert_int_equal(q->code, NGHTTP2_REFUSED_STREAM);
    s.refuse = false;
    q = ask(&c, 1, true);
    pump(&c, &s, 1 << 20);
    h2_conn_ping(c.s);
    h2_conn_goaway(s.s, NGHTTP2_NO_ERROR, "bye");
    pump(&s, &c, 1 << 20);
    assert_int_equal(c.pings, 100);
    assert_int_equal(s.pings, 1);
    assert_int_equal(c.goaways, 1);
    assert_int_equal(q->closes, 0);
    struct stream late;
    h2_stream_init(&late.h2);
    assert_int_equal(h2_stream_request(&late.h2, c.s, request, 3),
                     ERR_UNAVAILABLE);
    answer(last(&s), 1, NULL, true);
    pump(&s, &c, 1 << 20);
    assert_int_equal(q->trailers, 1);
    assert_true(h2_conn_is_over(s.s));
    end_close(&c);
    end_close(&s);
}

/* One header, indexed and repeated: few bytes on the wire, and much memory. */
static void heads_have_a_limit(void **state)
{
    enum { VALUE = 3900, EACH = VALUE + 1 + 32 };
    static char fill[VALUE];
    static nghttp2_nv nv[300];
    memset(fill, 'v', sizeof fill);
    for (size_t i = 0; i < 300; i++) {
        nv[i] = (nghttp2_nv){(uint8_t *)(uintptr_t) "x",
                             (uint8_t *)(uintptr_t)fill, 1, VALUE, 0};
    }
    struct end c, s;
    end_open(&c, true);
    end_open(&s, false);
    size_t most = H2_HEAD_BYTES_MAX / EACH;
    struct stream *q = stream_new(&c);
    assert_int_equal(h2_stream_request(&q->h2, c.s, nv, most), 0);
    pump(&c, &s, 1 << 20);
    assert_int_equal(last(&s)->headers, most);
    assert_int_equal(q->closes, 0);
    q = stream_new(&c);
    assert_int_equal(h2_stream_request(&q->h2, c.s, nv, most + 1), 0);
    pump(&c, &s, 1 << 20);
    assert_int_equal(last(&s)->headers, most);
    assert_int_equal(q->closes, 1);
    assert_int_equal(q->code, NGHTTP2_FRAME_SIZE_ERROR);
    end_close(&c);
    end_close(&s);
}

/* Randomly damaged input causes an error or nothing, but no crash. */
static void garbage_is_survived(void **state)
{
    struct rng r = {42};
    for (int round = 0; round < 500; round++) {
        struct end c, s;
        end_open(&c, true);
        end_open(&s, false);
        for (int i = 0; i < 5; i++) {
            ask(&c, rng_below(&r, 300), rng_below(&r, 2));
        }
        while (h2_conn_send(c.s, &c.wire, 1 << 20)) {
        }
        size_t from = rng_below(&r, 4) ? 24 + 9 : 0;
        for (uint64_t i = rng_below(&r, 20); i > 0; i--) {
            c.wire.data[from + rng_below(&r, c.wire.size - from)] =
                (uint8_t)rng_next(&r);
        }
        int err = h2_conn_recv(s.s, buf_slice(&c.wire));
        assert_true(err == 0 || err == ERR_PROTOCOL);
        while (h2_conn_send(s.s, &s.wire, 1 << 20)) {
        }
        c.wire.size = 0;
        end_close(&c);
        end_close(&s);
    }
}

/* Another connection overwrites the buffer between any two frames, also between
 * HEADERS and CONTINUATION. */
static void frame_buffer_is_shared(void **state)
{
    enum { VALUE_BYTES = 50000, BODY_BYTES = 100000, STREAMS = 3 };
    static uint8_t value[VALUE_BYTES];
    memset(value, '~', sizeof value); /* Huffman coding would be longer */
    const nghttp2_nv head[] = {
        response[0], {(uint8_t *)(uintptr_t) "x", value, 1, sizeof value, 0}};
    struct end c, s;
    struct stream *asked[STREAMS];
    end_open(&c, true);
    end_open(&s, false);
    for (int i = 0; i < STREAMS; i++) {
        asked[i] = ask(&c, 1, true);
        pump(&c, &s, 1 << 20);
    }
    list_each(it, safe, &s.streams)
    {
        struct h2_stream *st = &container_of(it, struct stream, link)->h2;
        struct h2_chunk *k = h2_chunk_new(NULL, BODY_BYTES);
        memset(k->data, 'a', BODY_BYTES);
        h2_stream_respond(st, head, 2, false);
        h2_stream_write(st, k);
        h2_stream_end(st, trailer, 1);
    }
    int frames_in_buffer = 0;
    for (bool more = true; more;) {
        memset(memory.frame, 0xff, sizeof memory.frame);
        more = h2_conn_send(s.s, &s.wire, 1);
        frames_in_buffer += memory.frame[4] != 0xff;
    }
    assert_true(frames_in_buffer > 3 * STREAMS);
    pump(&s, &c, 1 << 20);
    for (int i = 0; i < STREAMS; i++) {
        assert_int_equal(asked[i]->headers, 3);
        assert_int_equal(asked[i]->data.size, BODY_BYTES);
        assert_int_equal(asked[i]->closes, 1);
        assert_int_equal(asked[i]->code, NGHTTP2_NO_ERROR);
    }
    end_close(&c);
    end_close(&s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(frames_may_be_cut_anywhere),
        cmocka_unit_test(bandwidth_ping_waits_for_enough_output),
        cmocka_unit_test(early_end_is_followed_by_reset),
        cmocka_unit_test(stalled_stream_blocks_no_other),
        cmocka_unit_test(small_chunks_count_before_any_is_sent),
        cmocka_unit_test(long_answers_interleave),
        cmocka_unit_test(a_part_of_a_chunk_counts_as_reading),
        cmocka_unit_test(many_streams),
        cmocka_unit_test(expanded_headers_have_a_limit_per_read),
        cmocka_unit_test(rejected_streams_count_toward_the_peak),
        cmocka_unit_test(frames_that_visit_all_streams_have_a_limit),
        cmocka_unit_test(resets_are_no_crime),
        cmocka_unit_test(refusing_and_going),
        cmocka_unit_test(heads_have_a_limit),
        cmocka_unit_test(frame_buffer_is_shared),
        cmocka_unit_test(garbage_is_survived),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
