/* Episodes in which several loads continue at the same time, while root
 * compacts. Reads that wait can then keep old states of the store alive. */
#include <stdio.h>

#include "greedy.h"

enum {
    READERS_MAX = 3,
    LISTS_MAX = 400,
    COMPACTION_PAUSE_MS = 500,
    PAUSES_PER_FAULT = 6,
};

struct load {
    const char *name;
    struct volley volley;
    uint64_t request_bytes; /* an upper bound; 0: that of a put */
};

static const struct load writers[] = {
    {"fills", {KV "Txn", encode_fill}, REQUEST_BYTES_MAX},
    {"rewrites", {KV "Txn", encode_rewrite}, REQUEST_BYTES_MAX},
    {"puts", {KV "Put", encode_put}},
};

static const struct load denied_puts = {
    "denied-puts", {KV "Put", encode_denied_put, .is_denied = true}};

static const struct load readers[] = {
    {"ranges", {KV "Range", encode_scan}, 100},
    {"streams", {KV "RangeStream", encode_stream_scan}, 100},
    {"scanning-txns", {KV "Txn", encode_scanning_txn}, 5000},
    {"reading-txns", {KV "Txn", encode_reading_txn}, REQUEST_BYTES_MAX},
    {"watches", {WATCH, encode_crowded_watch, .watch_count = 1}, 100000},
    {"observers", {ELECTION "Observe", encode_leader}, ELECTION_BYTES_MAX / 4},
    {"searches", {"/cofre.Keys/List", encode_key_list}},
};

/* Starts a volley that replaces each call when it ends. */
static void mix_start(struct volley *v, struct rng *r, const struct load *l,
                      uint64_t window, enum reader reader)
{
    uint64_t bytes =
        l->request_bytes ? l->request_bytes : span_bytes() + data.value_bytes;
    *v = l->volley;
    v->count = UINT64_MAX;
    v->window = at_most(window, SENT_BYTES_MAX / (1 + READERS_MAX) / bytes);
    v->reader = reader;
    v->connection_count = at_most(v->window, PICK(r, 2, 16, 100));
    v->is_uniform = PICK(r, 0, 1);
    printf("    %lu %s at a time\n", v->window, l->name);
    volley_start(v, r);
}

static void mix_stop_loop(void *ctx)
{
    loop_stop(greedy.loop);
}

/* `compacted`: no later revision is compacted. Returns its new value. */
static uint64_t mix_compact_for(uint64_t duration_ms, uint64_t compacted)
{
    struct buf b = BUF_INIT(SIZE_MAX);
    struct timer *pause = timer_new(greedy.loop, mix_stop_loop, NULL);
    uint64_t end_ms = loop_clock_ms(greedy.loop) + duration_ms;
    while (loop_clock_ms(greedy.loop) < end_ms) {
        timer_start(pause, COMPACTION_PAUSE_MS, 0);
        loop_run(greedy.loop);
        cluster_risk_fault(PAUSES_PER_FAULT);
        uint64_t revision = quiet_revision();
        if (revision > compacted) {
            compacted = revision;
            proto_add_u64(&b, COMPACTION_REQUEST_REVISION, compacted);
            user_ask(&root, KV "Compact", &b);
        }
    }
    timer_free(pause);
    return compacted;
}

/* Lets the volleys run, and then a little longer next to the quiet tenant.
 * Returns the successes of the first volley. */
static uint64_t mix_sustain(struct volley *volleys, uint64_t count,
                            uint64_t duration_ms, uint64_t compacted)
{
    compacted = mix_compact_for(duration_ms, compacted);
    quiet_set_resting(false);
    mix_compact_for(3000, compacted);
    for (uint64_t i = 0; i < count; i++) {
        volley_abandon(&volleys[i]);
    }
    return volleys[0].succeeded;
}

uint64_t mix_run(struct rng *r)
{
    struct volley volleys[1 + READERS_MAX];
    struct volley outliers = {KV "Put", encode_long_key, .window = 1,
                              .count = PICK(r, 1, 8)};
    volley_start(&outliers, r);
    volley_finish(&outliers);

    uint64_t compacted = quiet_await_round();
    quiet_set_resting(PICK(r, 0, 1, 1));
    struct wire lists[LISTS_MAX];
    uint64_t list_count = PICK(r, 0, 0, 20, LISTS_MAX);
    for (uint64_t i = 0; i < list_count; i++) {
        lists[i] = http_ask(&greedy,
                            i % 2 ? "/kv/" GREEDY_PREFIX "?recurse"
                                  : "/kv/" GREEDY_PREFIX "?recurse&values",
                            "");
    }
    mix_start(&volleys[0], r,
              &writers[rng_below(r, sizeof writers / sizeof *writers)],
              PICK(r, 2, 16, 200), READS_PROMPTLY);
    uint64_t count = 2 + rng_below(r, READERS_MAX);
    for (uint64_t i = 1; i < count; i++) {
        const struct load *l =
            &readers[rng_below(r, sizeof readers / sizeof *readers)];
        uint64_t window = PICK(r, 16, 400, 400, 4000);
        mix_start(&volleys[i], r, l, window,
                  PICK(r, READS_PROMPTLY, READS_PROMPTLY, READS_SLOWLY,
                       READS_NOTHING));
    }
    uint64_t succeeded = mix_sustain(
        volleys, count, PICK(r, 6000, 6000, 15000, 45000), compacted);
    for (uint64_t i = 0; i < list_count; i++) {
        wire_close(lists[i]);
    }
    return succeeded;
}

uint64_t mix_run_writers(struct rng *r)
{
    struct volley volleys[2];
    uint64_t count = PICK(r, 1, 2), compacted = quiet_await_round();
    quiet_set_resting(PICK(r, 0, 1, 1));
    for (uint64_t i = 0; i < count; i++) {
        const struct load *l =
            i ? &denied_puts
              : &writers[rng_below(r, sizeof writers / sizeof *writers)];
        mix_start(&volleys[i], r, l, PICK(r, 16, 200, 4000), READS_PROMPTLY);
    }
    return mix_sustain(volleys, count, PICK(r, 3000, 10000, 20000), compacted);
}
