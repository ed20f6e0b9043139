/* Episodes in which many connections send the same script at the same time. */
#include <nghttp2/nghttp2.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/endian.h"
#include "base/mem.h"
#include "greedy.h"

enum {
    FLOOD_BYTES_MAX = 1000 << 20,
    SCRIPT_BYTES_MAX = 16 << 20,
    FLOOD_MS = 2000,
    /* When connections take turns, each one sends for this long. */
    TURN_MS = 15,
    TURNS_MAX = 600,
    IDLE_MS = 700,
    PART_BYTES = 64 << 10,
    VALUE_BYTES_MAX = 100000,
    SMALL_VALUE_BYTES = 800,
    /* Either number of events exceeds the 1 MiB that a watch stream queues. */
    LARGE_EVENTS = 15,
    SMALL_EVENTS = 1500,
    /* On a slow disk, each event takes up to a second. */
    EVENTS_MS_MAX = 30000,
    /* This much of the responses is kept to check that they are successes. */
    BEGINNING_BYTES = 512,
};

struct flooder {
    struct wire wire;
    size_t sent, received;
    uint8_t beginning[BEGINNING_BYTES];
};

static void flooder_read(struct flooder *f)
{
    uint8_t part[PART_BYTES];
    ssize_t n = wire_read(f->wire, part, sizeof part);
    size_t size = n > 0 ? at_most((size_t)n, BEGINNING_BYTES - f->received) : 0;
    memcpy(f->beginning + f->received, part, size);
    f->received += size;
}

/* Returns whether anything was sent. */
static bool flooder_write(struct flooder *f, struct slice script)
{
    size_t size = at_most(script.size - f->sent, PART_BYTES);
    ssize_t n =
        size ? wire_write(f->wire, slice_of(script.data + f->sent, size)) : 0;
    f->sent = n < 0 ? script.size : f->sent + (size_t)n;
    return n > 0;
}

/* The node may reject requests, but must not take them for malformed. */
static bool flooder_has_succeeded(const struct flooder *f,
                                  enum protocol protocol)
{
    enum { HEAD_BYTES = 9 };
    struct slice text = slice_of(f->beginning, f->received);
    if (protocol != HTTP2) {
        if (slice_starts(text, slice_str("HTTP/1.1 400")) ||
            slice_starts(text, slice_str("HTTP/1.1 401"))) {
            greedy_fail("a script was not accepted as valid: %.*s",
                        (int)text.size, text.data);
        }
        return slice_starts(
            text,
            slice_str(protocol == WEBSOCKET ? "HTTP/1.1 101" : "HTTP/1.1 200"));
    }
    for (size_t at = 0; at + HEAD_BYTES + 8 <= text.size;) {
        const uint8_t *frame = text.data + at;
        uint32_t error = get_be32(frame + HEAD_BYTES + 4);
        if (frame[3] == NGHTTP2_GOAWAY &&
            (error == NGHTTP2_PROTOCOL_ERROR ||
             error == NGHTTP2_FLOW_CONTROL_ERROR ||
             error == NGHTTP2_COMPRESSION_ERROR)) {
            greedy_fail("a script was not accepted as valid: %s",
                        nghttp2_http2_strerror(error));
        }
        if (frame[3] == NGHTTP2_HEADERS &&
            !(frame[4] & NGHTTP2_FLAG_END_STREAM)) {
            return true;
        }
        at += HEAD_BYTES + (get_be32(frame) >> 8);
    }
    return false;
}

/* A client sends its requests once the node has responded to its opening. */
static void flooder_open(struct flooder *f, const struct script *s,
                         enum protocol protocol)
{
    f->wire = wire_open(&greedy, protocol == HTTP2, s->is_blocked);
    f->sent = s->opening_bytes;
    if (f->sent) {
        wire_send(f->wire, slice_of(s->bytes.data, f->sent));
        flooder_read(f);
    }
    if (protocol == HTTP2) {
        const uint8_t ack[9] = {0, 0, 0, NGHTTP2_SETTINGS, NGHTTP2_FLAG_ACK};
        wire_send(f->wire, slice_of(ack, sizeof ack));
    }
    wire_never_block(f->wire);
    if (s->is_paused) {
        /* The unread messages can inflate to a terabyte, and would keep the
         * node busy during later episodes. */
        wire_never_linger(f->wire);
    }
}

/* Continues until nothing could be sent for `idle_ms`. The first `reader_count`
 * connections read while they send. */
static void flood_send(struct flooder *all, uint64_t count,
                       uint64_t reader_count, struct slice script,
                       uint64_t duration_ms, uint64_t idle_ms)
{
    uint64_t now_ms = loop_clock_ms(greedy.loop), sent_ms = now_ms;
    uint64_t end_ms = now_ms + duration_ms;
    while (now_ms < end_ms && now_ms < sent_ms + idle_ms) {
        bool has_sent = false;
        for (uint64_t i = 0; i < count; i++) {
            has_sent |= flooder_write(&all[i], script);
            if (i < reader_count) {
                flooder_read(&all[i]);
            }
        }
        usleep(has_sent ? 0 : 500);
        now_ms = loop_clock_ms(greedy.loop);
        sent_ms = has_sent ? now_ms : sent_ms;
    }
}

static void flood_put_single_key(size_t value_bytes)
{
    static const uint8_t value[VALUE_BYTES_MAX];
    struct buf b = BUF_INIT(SIZE_MAX);
    proto_add_bytes(&b, PUT_REQUEST_KEY, slice_str(SINGLE_KEY));
    proto_add_bytes(&b, PUT_REQUEST_VALUE, slice_of(value, value_bytes));
    user_ask(&root, KV "Put", &b);
}

/* Sends events that the watchers do not read: many small ones, or enough large
 * ones to pause their streams. */
static void flood_send_events(struct rng *r)
{
    bool is_large = PICK(r, 0, 1);
    printf("    after %s events\n", is_large ? "large" : "small");
    int count = is_large ? LARGE_EVENTS : SMALL_EVENTS;
    uint64_t end_ms = loop_clock_ms(greedy.loop) + EVENTS_MS_MAX;
    for (int i = 0; i < count && loop_clock_ms(greedy.loop) < end_ms; i++) {
        flood_put_single_key(is_large ? VALUE_BYTES_MAX : SMALL_VALUE_BYTES);
    }
}

/* All connections read, so the node resumes their streams together. A
 * connection that is still in the middle of its script first completes it. */
static void flood_resume(struct flooder *all, uint64_t count, struct script *s)
{
    script_open_windows(&s->bytes);
    flood_send(all, count, count, buf_slice(&s->bytes), FLOOD_MS, FLOOD_MS);
    quiet_await_round();
}

/* Frees the script. Returns the number of connections whose first response is a
 * success. */
static uint64_t flood_run(struct script *s, struct rng *r,
                          enum protocol protocol, uint64_t count,
                          uint64_t reader_count, bool takes_turns)
{
    uint64_t succeeded = 0;
    printf("    on %lu connections%s, of which %lu read\n", count,
           takes_turns ? " in turn" : "", reader_count);
    struct flooder *all = mem_zalloc(count * sizeof *all);
    for (uint64_t i = 0; i < count; i++) {
        flooder_open(&all[i], s, protocol);
    }
    if (s->is_paused) {
        flood_send_events(r);
    }
    struct slice script = buf_slice(&s->bytes);
    for (uint64_t i = 0; takes_turns && i < at_most(count, TURNS_MAX); i++) {
        flood_send(&all[i], 1, i < reader_count, script, TURN_MS, TURN_MS / 2);
    }
    flood_send(all, count, reader_count, script, FLOOD_MS, IDLE_MS);
    quiet_await_round();
    if (s->is_paused) {
        flood_resume(all, count, s);
    }
    for (uint64_t i = 0; i < count; i++) {
        flooder_read(&all[i]);
        succeeded += flooder_has_succeeded(&all[i], protocol);
        wire_close(all[i].wire);
    }
    free(all);
    buf_release(&s->bytes);
    return succeeded;
}

static uint64_t flood_with_protocol(struct rng *r, enum protocol protocol)
{
    /* These counts are just below the connection limit of the user or port. */
    uint64_t most = protocol != HTTP1 ? 1900 : greedy.uses_tls ? 2600 : 3900;
    uint64_t count = PICK(r, 1, 8, 100, 600, most);
    /* One at a time, each connection gets all that a tenant may use. */
    bool takes_turns = PICK(r, 0, 0, 1);
    flood_put_single_key(PICK(r, 4000, 15000, 65000, VALUE_BYTES_MAX));
    /* The first connection always reads. */
    uint64_t reader_count = PICK(r, 1, 1, count);
    struct script s;
    script_draw(&s, r, protocol,
                at_most(FLOOD_BYTES_MAX / count, SCRIPT_BYTES_MAX));
    return flood_run(&s, r, protocol, count, reader_count, takes_turns);
}

uint64_t flood_behind_full_sockets(struct rng *r)
{
    struct script s;
    flood_put_single_key(VALUE_BYTES_MAX);
    script_draw_blocked(&s, r);
    return flood_run(&s, r, HTTP2, PICK(r, 60, 300, 300), 1, PICK(r, 0, 1));
}

uint64_t flood_with_paused_streams(struct rng *r)
{
    struct script s;
    uint64_t count = PICK(r, 8, 60, 300, 1500);
    /* The script cannot wait for the node to extend the connection's window. */
    script_draw_paused(
        &s, r, at_most(FLOOD_BYTES_MAX / count, SCRIPT_BYTES_MAX - PART_BYTES));
    return flood_run(&s, r, HTTP2, count, 1, PICK(r, 0, 0, 1));
}

uint64_t flood_with_json_watches(struct rng *r)
{
    struct script s;
    greedy.uses_tls = true; /* The gateway serves HTTP/2 only over TLS. */
    script_draw_json_watches(&s, r);
    flood_put_single_key(VALUE_BYTES_MAX);
    return flood_run(&s, r, HTTP2, PICK(r, 600, 1950, 1950), 1, false);
}

uint64_t flood_with_http1(struct rng *r)
{
    return flood_with_protocol(r, HTTP1);
}

uint64_t flood_with_http2(struct rng *r)
{
    return flood_with_protocol(r, HTTP2);
}

uint64_t flood_with_websockets(struct rng *r)
{
    return flood_with_protocol(r, WEBSOCKET);
}
