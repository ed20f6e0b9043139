/*
 * The load of the last 15 minutes, for visitors of the console: requests per
 * second, the time of a linearizable read, and that of a sync of the log. It is
 * kept in memory only.
 */
#include <math.h>
#include <stdlib.h>

#include "base/clock.h"
#include "internal.h"

enum {
    STEP_MS = 5000,
    RECENT_SAMPLES = 15 * 60 * 1000 / STEP_MS,
};

enum recent_value { REQUESTS, READ_MS, SYNC_MS, RECENT_VALUES };

struct recent {
    /* A ring. NAN: there was no measurement. */
    float samples[RECENT_SAMPLES][RECENT_VALUES];
    uint32_t next, count;
    uint64_t sampled_ms; /* time of the last sample; 0: none */
    struct node_activity before;
    struct replica_read read;
    bool is_reading;
    uint64_t read_began_ns;
    float read_ms; /* NAN: none since the last sample */
};

static void recent_read_done(struct replica_read *rd, int err)
{
    struct recent *r = container_of(rd, struct recent, read);
    r->is_reading = false;
    if (err == 0) {
        r->read_ms = (float)(clock_now_ns() - r->read_began_ns) / 1e6F;
    }
}

static void recent_add_sample(struct node *n, struct recent *r, uint64_t now_ms)
{
    struct node_activity now = node_activity(n);
    if (r->sampled_ms) {
        float *to = r->samples[r->next];
        uint64_t syncs = now.syncs - r->before.syncs;
        to[REQUESTS] = (float)(now.requests - r->before.requests) * 1000 /
                       (float)(now_ms - r->sampled_ms);
        to[READ_MS] = r->read_ms;
        to[SYNC_MS] = syncs ? (float)(now.sync_ns - r->before.sync_ns) / 1e6F /
                                  (float)syncs
                            : NAN;
        r->next = (r->next + 1) % RECENT_SAMPLES;
        r->count += r->count < RECENT_SAMPLES;
    }
    r->before = now;
    r->sampled_ms = now_ms;
    r->read_ms = NAN;
}

struct recent *recent_new(void)
{
    return mem_zalloc(sizeof(struct recent));
}

void recent_tick(struct recent *r, struct node *n)
{
    uint64_t now_ms = loop_now_ms(node_loop(n));
    if (node_is_stopping(n) ||
        (r->sampled_ms && now_ms < r->sampled_ms + STEP_MS)) {
        return;
    }
    recent_add_sample(n, r, now_ms);
    if (!r->is_reading) {
        r->is_reading = true;
        r->read_began_ns = clock_now_ns();
        r->read.done = recent_read_done;
        replica_read(node_replica(n), &r->read);
    }
}

void recent_json(const struct recent *r, struct buf *out)
{
    static const char *const names[] = {"requests", "read_ms", "sync_ms"};
    buf_printf(out, "{\"step_ms\":%d", STEP_MS);
    for (int value = 0; value < RECENT_VALUES; value++) {
        buf_printf(out, ",\"%s\":[", names[value]);
        for (uint32_t i = 0; i < r->count; i++) {
            uint32_t at =
                (r->next + RECENT_SAMPLES - r->count + i) % RECENT_SAMPLES;
            float sample = r->samples[at][value];
            buf_printf(out, isnan(sample) ? "%snull" : "%s%.3g", i ? "," : "",
                       (double)sample);
        }
        buf_append_byte(out, ']');
    }
    buf_append_str(out, "}\n");
}
