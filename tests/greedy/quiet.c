/* The quiet tenant: the small requests of a Kubernetes and a lock, one after
 * the other, and sometimes many reads at once. Each must succeed, and each read
 * must return the latest write. It has its own thread, so that it reads its
 * responses while the generator is busy. */
#include <pthread.h>
#include <stdatomic.h>
#include <unistd.h>

#include "greedy.h"

enum {
    KEYS = 50,
    VALUE_BYTES = 1000,
    PAUSE_US = 5000,
    TTL_S = 3600,
    BURST_READS = 200,
    ROUNDS_PER_BURST = 8
};

static struct user quiet;
static atomic_ulong round_count, written_revision, watched_revision;
static atomic_bool must_rest, is_resting;

/* Real time depends on the machine, so these are reported and not checked. */
static atomic_ulong slowest_call_ms, slowest_round_ms;

static void quiet_note_time(atomic_ulong *slowest_ms, uint64_t began_ms)
{
    uint64_t took_ms = loop_clock_ms(quiet.loop) - began_ms;
    if (took_ms > *slowest_ms) {
        *slowest_ms = took_ms;
    }
}

static struct slice quiet_ask(const char *path, struct buf *request)
{
    uint64_t began_ms = loop_clock_ms(quiet.loop);
    struct slice response = user_ask(&quiet, path, request);
    quiet_note_time(&slowest_call_ms, began_ms);
    return response;
}

void quiet_report(void)
{
    enum { GOAL_DEADLINE_MS = 5000, GOAL_TTL_MS = 10000 };
    uint64_t call_ms = atomic_exchange(&slowest_call_ms, 0),
             round_ms = atomic_exchange(&slowest_round_ms, 0);
    printf("    quiet tenant: slowest call %lu ms (%s 5 s), longest gap "
           "between renewals %lu ms (%s 10 s)\n",
           call_ms, call_ms <= GOAL_DEADLINE_MS ? "within" : "OVER", round_ms,
           round_ms <= GOAL_TTL_MS ? "within" : "OVER");
}

static void quiet_on_events(void *ctx, struct slice message)
{
    struct proto_field f;
    while (proto_next(&message, &f) > 0) {
        if (f.number == WATCH_RESPONSE_CANCELED) {
            greedy_fail("the quiet tenant's watch was canceled");
        }
        if (f.number == WATCH_RESPONSE_EVENTS) {
            struct slice kv = field_of(f.bytes, EVENT_KV).bytes;
            watched_revision = field_of(kv, KEY_VALUE_MOD_REVISION).value;
        }
    }
}

static void quiet_on_watch_end(void *ctx, enum grpc_code code, const char *why)
{
    greedy_fail("the quiet tenant's watch has ended: %s", why);
}

static void quiet_add_prefix(struct buf *b)
{
    proto_add_bytes(b, RANGE_REQUEST_KEY, slice_str(QUIET_PREFIX));
    proto_add_bytes(b, RANGE_REQUEST_RANGE_END, slice_str("/a0"));
}

static void quiet_watch(uint64_t revision)
{
    static const struct grpc_client_handler handler = {quiet_on_events,
                                                       quiet_on_watch_end};
    const char *metadata[] = {"token", quiet.token, NULL};
    struct buf b = BUF_INIT(SIZE_MAX);
    size_t mark;
    proto_begin(&b, WATCH_REQUEST_CREATE_REQUEST, &mark);
    quiet_add_prefix(&b);
    proto_add_u64(&b, WATCH_CREATE_REQUEST_START_REVISION, revision);
    proto_add_u64(&b, WATCH_CREATE_REQUEST_PREV_KV, 1);
    proto_end(&b, mark);
    grpc_client_send_bytes(
        grpc_client_start(quiet.channel, WATCH, metadata, 0, &handler, NULL),
        buf_slice(&b));
    buf_release(&b);
}

static void quiet_add_put(struct buf *b, struct slice key, uint64_t lease)
{
    static const uint8_t value[VALUE_BYTES];
    proto_add_bytes(b, PUT_REQUEST_KEY, key);
    proto_add_bytes(b, PUT_REQUEST_VALUE, slice_of(value, sizeof value));
    proto_add_u64(b, PUT_REQUEST_LEASE, lease);
}

/* Replaces the key if it has this revision, and otherwise reads it. */
static void quiet_swap(struct slice key, uint64_t revision)
{
    struct buf b = BUF_INIT(SIZE_MAX);
    size_t mark;
    proto_begin(&b, TXN_REQUEST_COMPARE, &mark);
    proto_add_u64(&b, COMPARE_TARGET, 2 /* MOD */);
    proto_add_bytes(&b, COMPARE_KEY, key);
    proto_add_u64(&b, COMPARE_MOD_REVISION, revision);
    proto_end(&b, mark);
    struct marks m = op_begin(&b, TXN_REQUEST_SUCCESS, REQUEST_OP_REQUEST_PUT);
    quiet_add_put(&b, key, 0);
    op_end(&b, m);
    m = op_begin(&b, TXN_REQUEST_FAILURE, REQUEST_OP_REQUEST_RANGE);
    proto_add_bytes(&b, RANGE_REQUEST_KEY, key);
    op_end(&b, m);
    struct slice response = quiet_ask(KV "Txn", &b);
    if (!field_of(response, TXN_RESPONSE_SUCCEEDED).value) {
        greedy_fail("the quiet tenant's comparison has failed");
    }
    written_revision = revision_of(response);
}

/* Nobody else takes this lock. */
static void quiet_lock(uint64_t lease)
{
    struct buf b = BUF_INIT(SIZE_MAX);
    proto_add_bytes(&b, LOCK_REQUEST_NAME, slice_str(QUIET_PREFIX "lock"));
    proto_add_u64(&b, LOCK_REQUEST_LEASE, lease);
    struct slice locked = quiet_ask("/v3lockpb.Lock/Lock", &b);
    proto_add_bytes(&b, UNLOCK_REQUEST_KEY,
                    field_of(locked, LOCK_RESPONSE_KEY).bytes);
    quiet_ask("/v3lockpb.Lock/Unlock", &b);
}

/* The newest key in the response must be the one that was written last. */
static void quiet_check_range(struct slice response)
{
    uint64_t newest = 0;
    for (struct proto_field f; proto_next(&response, &f) > 0;) {
        if (f.number == RANGE_RESPONSE_KVS) {
            uint64_t mod = field_of(f.bytes, KEY_VALUE_MOD_REVISION).value;
            newest = mod > newest ? mod : newest;
        }
    }
    if (newest != written_revision) {
        greedy_fail("the quiet tenant wrote revision %lu, but read %lu",
                    (uint64_t)written_revision, newest);
    }
}

static void quiet_on_read(void *ctx, struct slice response)
{
    quiet_check_range(response);
}

static void quiet_on_read_end(void *ctx, enum grpc_code code, const char *why)
{
    int *open_count = ctx;
    if (code != GRPC_OK && !is_leader_change(why)) {
        greedy_fail("a read in the quiet tenant's burst failed with %s: %s",
                    grpc_code_name(code), why);
    }
    if (--*open_count == 0) {
        loop_stop(quiet.loop);
    }
}

static void quiet_burst(struct slice key)
{
    static const struct grpc_client_handler handler = {quiet_on_read,
                                                       quiet_on_read_end};
    const char *metadata[] = {"token", quiet.token, NULL};
    struct buf b = BUF_INIT(SIZE_MAX);
    int open_count = BURST_READS;
    for (int i = 0; i < BURST_READS; i++) {
        b.size = 0;
        if (i % 10 == 0) {
            quiet_add_prefix(&b);
        } else {
            proto_add_bytes(&b, RANGE_REQUEST_KEY, key);
        }
        struct grpc_client_call *c =
            grpc_client_start(quiet.channel, KV "Range", metadata, DEADLINE_MS,
                              &handler, &open_count);
        grpc_client_send_bytes(c, buf_slice(&b));
        grpc_client_half_close(c);
    }
    buf_release(&b);
    loop_run(quiet.loop);
}

static void quiet_list_over_http(void)
{
    struct buf text = BUF_INIT(8192);
    if (!http_finish(http_ask(&quiet, "/kv/" QUIET_PREFIX, ""), &text) &&
        !is_leader_change(buf_text(&text))) {
        greedy_fail("the quiet tenant's HTTP list failed: %s", buf_text(&text));
    }
    buf_release(&text);
}

static void *quiet_run(void *ctx)
{
    struct buf b = BUF_INIT(SIZE_MAX);
    struct loop *l;
    loop_new(&l);
    user_log_in(&quiet, l, node_count > 1 ? QUIET_NODE : 0, "quiet");
    proto_add_u64(&b, LEASE_GRANT_REQUEST_TTL, TTL_S);
    struct slice granted = quiet_ask(LEASE "LeaseGrant", &b);
    uint64_t lease = field_of(granted, LEASE_GRANT_RESPONSE_ID).value;
    quiet_watch(revision_of(granted) + 1);
    for (;; round_count++) {
        do {
            is_resting = must_rest;
            usleep(PAUSE_US);
        } while (is_resting);
        uint64_t began_ms = loop_clock_ms(l);
        char name[] = QUIET_PREFIX "A";
        name[sizeof name - 2] += round_count % KEYS;
        struct slice key = slice_str(name);
        quiet_add_put(&b, key, lease);
        quiet_swap(key, revision_of(quiet_ask(KV "Put", &b)));
        proto_add_bytes(&b, RANGE_REQUEST_KEY, key);
        quiet_check_range(quiet_ask(KV "Range", &b));
        quiet_add_prefix(&b);
        quiet_check_range(quiet_ask(KV "Range", &b));
        if (round_count % ROUNDS_PER_BURST == 0) {
            uint64_t burst_ms = loop_clock_ms(l);
            quiet_burst(key);
            quiet_list_over_http();
            quiet_note_time(&slowest_call_ms, burst_ms);
        }
        quiet_add_prefix(&b);
        quiet_ask(KV "RangeStream", &b);
        quiet_lock(lease);
        proto_add_u64(&b, LEASE_TIME_TO_LIVE_REQUEST_ID, lease);
        proto_add_u64(&b, LEASE_TIME_TO_LIVE_REQUEST_KEYS, 1);
        quiet_ask(LEASE "LeaseTimeToLive", &b);
        proto_add_u64(&b, LEASE_KEEP_ALIVE_REQUEST_ID, lease);
        struct slice renewed = quiet_ask(LEASE "LeaseKeepAlive", &b);
        if (field_of(renewed, LEASE_KEEP_ALIVE_RESPONSE_TTL).value != TTL_S) {
            greedy_fail("the quiet tenant has lost its lease");
        }
        quiet_note_time(&slowest_round_ms, began_ms);
    }
    return NULL;
}

void quiet_start(void)
{
    pthread_t thread;
    if (pthread_create(&thread, NULL, quiet_run, NULL) != 0) {
        greedy_fail("cannot start a thread");
    }
}

uint64_t quiet_await_round(void)
{
    for (uint64_t goal = round_count + 2; round_count < goal;) {
        usleep(1000);
    }
    uint64_t revision = written_revision;
    for (int waited_ms = 0; watched_revision < revision; waited_ms++) {
        if (waited_ms > DEADLINE_MS) {
            greedy_fail("the quiet tenant's watch receives no events");
        }
        usleep(1000);
    }
    return revision;
}

void quiet_set_resting(bool rests)
{
    for (must_rest = rests; is_resting != rests;) {
        usleep(1000);
    }
}

uint64_t quiet_revision(void)
{
    struct buf b = BUF_INIT(0);
    /* A watch that has no events to read is not affected by compactions. */
    return is_resting ? revision_of(user_ask(&root, MAINTENANCE "Status", &b))
                      : watched_revision;
}
