/* The kinds of episodes, and the data sets on which they run. */
#include <stdio.h>

#include "greedy.h"

enum { UPLOADS_MAX = 250 };

static uint64_t fire(struct rng *r, struct volley v)
{
    volley_start(&v, r);
    return volley_finish(&v);
}

/* Many calls with requests of up to `bytes`, on one or many connections. */
static struct volley crowd(struct rng *r, struct volley v, uint64_t bytes)
{
    v.count = v.count ? v.count : PICK(r, 16, 64, 400);
    v.window = at_most(v.count / PICK(r, 1, 1, 8), SENT_BYTES_MAX / bytes);
    v.connection_count = v.reader ? PICK(r, 2, 16, 200) : PICK(r, 1, 8, 200);
    v.connection_count = at_most(v.connection_count, v.count);
    return v;
}

/* A volley of one of the methods that read or write much. */
enum method { RANGE, STREAM, READING_TXN, WRITING_TXN, PUT, REWRITE, DELETE };

static uint64_t fire_method(struct rng *r, enum method m, enum reader reader,
                            uint64_t count)
{
    static const struct volley methods[] = {
        [RANGE] = {KV "Range", encode_range},
        [STREAM] = {KV "RangeStream", encode_stream},
        [READING_TXN] = {KV "Txn", encode_reading_txn},
        [WRITING_TXN] = {KV "Txn", encode_writing_txn},
        [PUT] = {KV "Put", encode_put},
        [REWRITE] = {KV "Txn", encode_rewrite},
        [DELETE] = {KV "DeleteRange", encode_delete},
    };
    struct volley v = methods[m];
    v.reader = reader;
    v.count = count;
    bool is_txn = m == READING_TXN || m == WRITING_TXN || m == REWRITE;
    return fire(r,
                crowd(r, v,
                      is_txn ? REQUEST_BYTES_MAX
                             : span_bytes() + (m == PUT) * data.value_bytes));
}

/* Writes more than the quota, and more history than the prefix may borrow. */
static uint64_t run_fills(struct rng *r)
{
    data.count *= PICK(r, 1, 8);
    struct volley v = {KV "Txn", encode_fill, .count = 1000};
    return fire(r, crowd(r, v, REQUEST_BYTES_MAX));
}

static uint64_t run_ranges(struct rng *r)
{
    return fire_method(r, RANGE, READS_PROMPTLY, 0);
}

static uint64_t run_streams(struct rng *r)
{
    return fire_method(r, STREAM, READS_PROMPTLY, 0);
}

static uint64_t run_reading_txns(struct rng *r)
{
    return fire_method(r, READING_TXN, READS_PROMPTLY, 0);
}

static uint64_t run_writing_txns(struct rng *r)
{
    return fire_method(r, WRITING_TXN, READS_PROMPTLY, 0);
}

static uint64_t run_rewrites(struct rng *r)
{
    return fire_method(r, REWRITE, READS_PROMPTLY, 0);
}

static uint64_t run_deletes(struct rng *r)
{
    return fire_method(r, DELETE, READS_PROMPTLY, 0);
}

static uint64_t run_slow_readers(struct rng *r)
{
    enum reader reader = PICK(r, READS_SLOWLY, READS_NOTHING);
    return fire_method(r, rng_below(r, DELETE + 1), reader, 0);
}

static uint64_t run_abandoned(struct rng *r)
{
    return fire_method(r, rng_below(r, DELETE + 1), ABANDONS_CALLS, 2000);
}

static uint64_t run_thousands(struct rng *r)
{
    uint64_t count = PICK(r, 2000, 8000, 20000);
    return fire_method(r, PICK(r, RANGE, STREAM, PUT, PUT), READS_PROMPTLY,
                       count);
}

static uint64_t run_watches(struct rng *r)
{
    struct volley v = {WATCH, encode_watch, .count = PICK(r, 1, 10, 200)};
    v.connection_count = at_most(v.count, PICK(r, 1, 200));
    v.reader = PICK(r, READS_PROMPTLY, READS_SLOWLY, READS_NOTHING);
    v.watch_count =
        1 + at_most(PICK(r, 20, 2000, 50000), SENT_BYTES_MAX / span_bytes()) /
                v.count;
    volley_start(&v, r);
    fire_method(r, PICK(r, PUT, REWRITE, DELETE), READS_PROMPTLY, 0);
    return volley_finish(&v);
}

/* The watchers exist before the whole data set is deleted. */
static uint64_t run_crowded_watches(struct rng *r)
{
    struct volley v = {WATCH, encode_crowded_watch,
                       .count = PICK(r, 1, 10, 200)};
    v.connection_count = v.count;
    v.reader = PICK(r, READS_PROMPTLY, READS_SLOWLY, READS_NOTHING);
    v.watch_count = PICK(r, 200, 5000) / v.count;
    volley_start(&v, r);
    fire_method(r, RANGE, READS_PROMPTLY, 1);
    fire_method(r, PICK(r, REWRITE, DELETE, DELETE), READS_PROMPTLY, 16);
    return volley_finish(&v);
}

static struct volley large_crowd(struct rng *r, struct volley v, uint64_t bytes)
{
    v.count = PICK(r, 64, 400, 2000);
    v.reader = PICK(r, READS_PROMPTLY, READS_SLOWLY, READS_NOTHING);
    return crowd(r, v, bytes);
}

static uint64_t run_elections(struct rng *r)
{
    struct volley campaigns =
        large_crowd(r, (struct volley){ELECTION "Campaign", encode_campaign},
                    ELECTION_BYTES_MAX);
    struct volley observers =
        large_crowd(r, (struct volley){ELECTION "Observe", encode_leader},
                    ELECTION_BYTES_MAX / 4);
    volley_start(&campaigns, r);
    volley_start(&observers, r);
    struct volley v = {ELECTION "Leader", encode_leader};
    uint64_t succeeded = fire(r, large_crowd(r, v, ELECTION_BYTES_MAX / 4));
    volley_abandon(&campaigns);
    volley_abandon(&observers);
    return succeeded;
}

static uint64_t run_searches(struct rng *r)
{
    struct volley v = {"/cofre.Keys/List", encode_key_list};
    return fire(r, large_crowd(r, v, span_bytes()));
}

static uint64_t run_leases(struct rng *r)
{
    struct volley list = {LEASE "LeaseTimeToLive", encode_lease};
    fire_method(r, REWRITE, READS_PROMPTLY, 16);
    fire(r, large_crowd(r, list, 100));
    return fire(r,
                (struct volley){LEASE "LeaseRevoke", encode_lease, .count = 1});
}

static uint64_t run_locks(struct rng *r)
{
    struct volley v = {"/v3lockpb.Lock/Lock", encode_lock};
    return fire(r, crowd(r, v, 100));
}

/* The responses are read one after the other, so most of them have to wait. */
static uint64_t run_http(struct rng *r)
{
#define SPAN "\"key\":\"L2Iv\",\"range_end\":\"L2Iw\"" /* the prefix */
    static const char *const requests[][2] = {
        {"/v3/kv/range", "{" SPAN ",\"count_only\":true}"},
        {"/v3/kv/range", "{" SPAN "}"},
        {"/v3/kv/range", "{" SPAN ",\"limit\":20}"},
        {"/v3/kv/range", "{" SPAN ",\"limit\":50000,\"keys_only\":true}"},
        {"/v3/kv/range", "{" SPAN ",\"limit\":5000,\"sort_target\":\"VALUE\"}"},
        {"/v3/kv/txn", "{\"success\":[{\"request_range\":{" SPAN "}},"
                       "{\"request_range\":{" SPAN "}}]}"},
        {"/v3/kv/deleterange", "{" SPAN ",\"prev_kv\":true}"},
    };
    struct buf text = BUF_INIT(8192);
    struct wire sockets[64];
    uint64_t count = PICK(r, 8, 24, 64), succeeded = 0;
    for (uint64_t i = 0; i < count; i++) {
        size_t at = i == 0 ? 0 : i == count - 1 ? 6 : 1 + rng_below(r, 5);
        sockets[i] = http_ask(&greedy, requests[at][0], requests[at][1]);
    }
    for (uint64_t i = 0; i < count; i++) {
        if (i < 8) {
            succeeded += http_finish(sockets[i], &text);
        } else {
            wire_close(sockets[i]);
        }
    }
    buf_release(&text);
    return succeeded;
}

/* One large event goes to many watchers, each of which needs a copy as JSON. */
static uint64_t run_http_watches(struct rng *r)
{
    enum { COUNT = 600, READ = 8 };
    static const uint8_t value[REQUEST_BYTES_MAX - 1000];
    struct buf b = BUF_INIT(SIZE_MAX);
    struct wire sockets[COUNT];
    char part[64 << 10];
    uint64_t succeeded = 0;
    for (int i = 0; i < COUNT; i++) {
        sockets[i] = http_ask(&greedy, "/v3/watch",
                              "{\"create_request\":{\"key\":\"L2Ix\"}}");
        wire_read(sockets[i], part, sizeof part); /* the watch exists */
    }
    proto_add_bytes(&b, PUT_REQUEST_KEY, slice_str(SINGLE_KEY));
    proto_add_bytes(
        &b, PUT_REQUEST_VALUE,
        slice_of(value, PICK(r, 15000, sizeof value, sizeof value)));
    for (uint64_t n = PICK(r, 1, 10); n > 0; n--) {
        struct buf put = BUF_INIT(SIZE_MAX);
        buf_append_slice(&put, buf_slice(&b));
        user_ask(&root, KV "Put", &put);
    }
    quiet_await_round();
    for (int i = COUNT; i-- > 0;) {
        succeeded += i < READ && wire_read(sockets[i], part, sizeof part) > 0;
        wire_close(sockets[i]);
    }
    buf_release(&b);
    return succeeded;
}

/* Each body is white space, and its last two bytes come after `meanwhile`.
 * Returns the successes of both. */
static uint64_t upload_around(struct rng *r, int count,
                              uint64_t (*meanwhile)(struct rng *r))
{
    struct buf text = BUF_INIT(REQUEST_BYTES_MAX);
    struct wire sockets[UPLOADS_MAX];
    while (buf_append_byte(&text, ' ') == 0) {
    }
    for (int i = 0; i < count; i++) {
        sockets[i] =
            http_begin(&greedy, "/v3/maintenance/status", text.size + 2);
        wire_send(sockets[i], buf_slice(&text));
    }
    uint64_t succeeded = meanwhile ? meanwhile(r) : 0;
    quiet_await_round();
    for (int i = 0; i < count; i++) {
        wire_send(sockets[i], slice_str("{}"));
        succeeded += http_finish(sockets[i], &text);
    }
    buf_release(&text);
    return succeeded;
}

static uint64_t run_uploads(struct rng *r)
{
    return upload_around(r, UPLOADS_MAX, NULL);
}

static uint64_t run_key_watches(struct rng *r)
{
    struct volley v = {WATCH, encode_key_watch, .watch_count = 1,
                       .reader = READS_SLOWLY};
    v.count = at_most(PICK(r, 4000, 30000), SENT_BYTES_MAX / span_bytes());
    v.connection_count = PICK(r, 8, 200);
    volley_start(&v, r);
    if (data.value_bytes < 100000) {
        fire_method(r, PUT, READS_PROMPTLY, v.count);
    } else {
        fire_method(r, DELETE, READS_PROMPTLY, 16);
    }
    return volley_finish(&v);
}

/* Nearly as many connections as a user may have receive the same events. */
static uint64_t run_fan_out(struct rng *r)
{
    struct volley v = {WATCH, encode_crowded_watch, .count = 1950,
                       .connection_count = 1950, .watch_count = 1};
    v.reader = PICK(r, READS_SLOWLY, READS_NOTHING, READS_NOTHING);
    volley_start(&v, r);
    fire_method(r, RANGE, READS_PROMPTLY, 1);
    fire(r, (struct volley){KV "Put", encode_put, .count = 10, .window = 1});
    return volley_finish(&v);
}

static uint64_t run_tall_txns(struct rng *r)
{
    struct volley v = {KV "Txn", encode_tall_txn, .count = PICK(r, 4, 16)};
    return fire(r, crowd(r, v, REQUEST_BYTES_MAX));
}

static uint64_t run_any_load(struct rng *r)
{
    static uint64_t (*const runs[])(struct rng * r) = {
        run_rewrites,  run_deletes,     run_watches,
        run_elections, run_key_watches, run_slow_readers};
    return runs[rng_below(r, sizeof runs / sizeof *runs)](r);
}

/* Uses several budgets at once: slowly read responses, waiting calls, uploads,
 * and one more load. */
static uint64_t run_combined(struct rng *r)
{
    struct volley readers = {KV "Txn", encode_reading_txn, .count = 8,
                             .connection_count = 8, .reader = READS_SLOWLY};
    struct volley campaigns = {ELECTION "Campaign", encode_campaign,
                               .count = 16};
    volley_start(&readers, r);
    volley_start(&campaigns, r);
    fire_method(r, RANGE, READS_PROMPTLY, 1);
    uint64_t succeeded = upload_around(r, (int)PICK(r, 30, 80), run_any_load);
    volley_abandon(&readers);
    volley_abandon(&campaigns);
    return succeeded;
}

/* Each head gets its last line when all have begun. */
static uint64_t run_heads(struct rng *r)
{
    enum { COUNT = 800 };
    struct buf text = BUF_INIT(8192);
    struct wire sockets[COUNT];
    uint64_t succeeded = 0;
    for (int i = 0; i < COUNT; i++) {
        struct buf head = BUF_INIT(SIZE_MAX);
        sockets[i] = wire_open(&greedy, false, false);
        buf_printf(&head,
                   "GET /version HTTP/1.1\r\nHost: 127.0.0.1\r\n"
                   "Connection: close\r\nPadding: %0*d\r\n",
                   (int)PICK(r, 30000, 900000, 900000, 900000), 0);
        wire_send(sockets[i], buf_slice(&head));
        buf_release(&head);
    }
    quiet_await_round();
    for (int i = 0; i < COUNT; i++) {
        wire_send(sockets[i], slice_str("\r\n"));
        succeeded += http_finish(sockets[i], &text);
    }
    buf_release(&text);
    return succeeded;
}

/* The streams stay open. */
static uint64_t run_unknown_fields(struct rng *r)
{
    struct volley v = {"/grpc.health.v1.Health/Watch", encode_unknown_fields,
                       .count = 64};
    volley_start(&v, r);
    uint64_t succeeded = fire_method(r, RANGE, READS_PROMPTLY, 0);
    volley_abandon(&v);
    return succeeded;
}

static void encode_nothing(struct buf *b, struct rng *r, uint64_t index)
{
}

/* Empty requests are the cheapest way to open many calls. */
static uint64_t run_reports(struct rng *r)
{
    static const char *const paths[] = {
        "/cofre.Findings/List", "/cofre.Limits/List", "/cofre.Times/List",
        MAINTENANCE "Status", CLUSTER "MemberList"};
    struct volley v = {paths[rng_below(r, sizeof paths / sizeof *paths)],
                       encode_nothing, .count = 60000};
    v.reader = PICK(r, READS_PROMPTLY, READS_SLOWLY, READS_NOTHING);
    return fire(r, crowd(r, v, 1));
}

const struct kind kinds[] = {
    {"tiny-keys", run_fills, TINY_KEYS, 5},
    {"long-keys", run_fills, LONG_KEYS, 5},
    {"large-values", run_fills, LARGE_VALUES, 5},
    {"ranges", run_ranges, ANY_SHAPE, 3},
    {"streams", run_streams, ANY_SHAPE, 3},
    {"reading-txns", run_reading_txns, ANY_SHAPE, 3},
    {"writing-txns", run_writing_txns, ANY_SHAPE, 3},
    {"rewrites", run_rewrites, ANY_SHAPE, 3},
    {"deletes", run_deletes, ANY_SHAPE, 3},
    {"leases", run_leases, ANY_SHAPE, 1},
    {"watches", run_watches, ANY_SHAPE, 5},
    {"slow-readers", run_slow_readers, ANY_SHAPE, 1},
    {"abandoned", run_abandoned, ANY_SHAPE, 1},
    {"thousands", run_thousands, ANY_SHAPE, 5},
    {"locks", run_locks, ANY_SHAPE, 1},
    {"http", run_http, ANY_SHAPE, 2},
    {"crowded-watches", run_crowded_watches, ANY_SHAPE, 1},
    {"elections", run_elections, ANY_SHAPE, 1},
    {"searches", run_searches, ANY_SHAPE, 1},
    {"uploads", run_uploads, ANY_SHAPE, 1},
    {"unknown-fields", run_unknown_fields, ANY_SHAPE, 1},
    {"http-watches", run_http_watches, ANY_SHAPE, 1},
    {"heads", run_heads, ANY_SHAPE, 1},
    {"key-watches", run_key_watches, ORDINARY_KEYS, 1},
    {"large-key-watches", run_key_watches, LARGE_VALUES, 1},
    {"tall-txns", run_tall_txns, TINY_KEYS, 1},
    {"combined", run_combined, ANY_SHAPE, 1},
    {"reports", run_reports, ORDINARY_KEYS, 1},
    {"fan-out", run_fan_out, LARGE_VALUES, 1},
    {"mixes", mix_run, ANY_SHAPE, 1},
    {"http1-floods", flood_with_http1, FEW_KEYS, 1},
    {"http2-floods", flood_with_http2, FEW_KEYS, 1},
    {"websocket-floods", flood_with_websockets, FEW_KEYS, 1},
    {"full-sockets", flood_behind_full_sockets, FEW_KEYS, 1},
    {"paused-streams", flood_with_paused_streams, FEW_KEYS, 1},
    {"http2-watches", flood_with_json_watches, FEW_KEYS, 1},
    {"writers", mix_run_writers, ANY_SHAPE, 1},
};
const size_t kind_count = sizeof kinds / sizeof *kinds;

static void draw_data_set(struct rng *r, enum shape shape)
{
    shape = shape ? shape : TINY_KEYS + rng_below(r, 4);
    uint64_t bytes = (shape == FEW_KEYS ? 2 : PICK(r, 10, 40, 140)) * 1000000;
    if (shape == TINY_KEYS) {
        data.count = PICK(r, 30000, 200000, 700000);
        return;
    }
    if (shape == LONG_KEYS) {
        uint64_t padding = PICK(r, 600, 4000, 60000, 300000);
        *(PICK(r, 0, 1) ? &data.shared_bytes : &data.tail_bytes) = padding;
        bytes /= PICK(r, 1, 4); /* a long key takes four times its size */
    } else {
        data.value_bytes = shape == LARGE_VALUES ? PICK(r, 100000, 1400000)
                                                 : PICK(r, 1000, 5000);
    }
    data.count = bytes / (span_bytes() / 2 + data.value_bytes);
}

uint64_t episode_run(const struct kind *k, uint64_t seed, struct rng *r)
{
    struct buf b = BUF_INIT(SIZE_MAX);
    data = (struct data_set){.id = seed,
                             .is_noise = PICK(r, 0, 1),
                             .is_leased = k->run == run_leases};
    draw_data_set(r, k->shape);
    greedy.uses_tls = PICK(&(struct rng){~seed}, 0, 0, 1);
    printf("episode %lu, %s: %lu keys padded by %lu + %lu, values of %lu%s%s\n",
           seed, k->name, data.count, data.shared_bytes, data.tail_bytes,
           data.value_bytes, data.is_noise ? ", noise" : "",
           greedy.uses_tls ? ", TLS" : "");
    proto_add_u64(&b, LEASE_GRANT_REQUEST_TTL, 86400);
    struct slice granted = user_ask(&root, LEASE "LeaseGrant", &b);
    data.lease = field_of(granted, LEASE_GRANT_RESPONSE_ID).value;
    data.first_revision = revision_of(granted);
    if (k->run != run_fills) {
        struct volley fill = {KV "Txn", encode_fill, .window = 1,
                              .is_patient = true};
        fill.count = (data.count - 1) / keys_per_fill() + 1;
        if (fire(r, fill) * 2 < fill.count) {
            return 0; /* successes on a few keys would prove nothing */
        }
    }
    data.revision = revision_of(user_ask(&root, MAINTENANCE "Status", &b));
    cluster_disturb(seed);
    uint64_t succeeded = k->run(r);
    cluster_restore();
    return succeeded;
}
