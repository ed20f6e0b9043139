/*
 * The load of the last 15 minutes, for visitors of the console: requests a
 * second, the time of a linearizable read, and that of a sync of the log. It is
 * kept in memory only.
 */
#include <math.h>
#include <stdlib.h>

#include "base/clock.h"
#include "server/internal.h"

enum {
    STEP_MS = 5000,
    RECENT_SAMPLES = 15 * 60 * 1000 / STEP_MS,
};

enum recent_value { REQUESTS, READ_MS, SYNC_MS, RECENT_VALUES };

struct recent_sums {
    uint64_t requests, syncs, sync_ns;
};

struct node_recent {
    /* A ring. NAN: there was no measurement. */
    float samples[RECENT_SAMPLES][RECENT_VALUES];
    uint32_t next, count;
    uint64_t sampled_ms; /* time of the last sample; 0: none */
    struct recent_sums before;
    struct replica_read read;
    bool is_reading;
    uint64_t read_began_ns;
    float read_ms; /* NAN: none since the last sample */
};

static void recent_read_done(struct replica_read *rd, int err)
{
    struct node_recent *r = container_of(rd, struct node_recent, read);
    r->is_reading = false;
    if (err == 0) {
        r->read_ms = (float)(clock_now_ns() - r->read_began_ns) / 1e6F;
    }
}

static void recent_sum(const struct node *n, struct recent_sums *ret)
{
    *ret = (struct recent_sums){.syncs = histogram_count(&n->metrics.wal_fsync),
                                .sync_ns = n->metrics.wal_fsync.sum_ns};
    for (uint32_t i = 0; i < n->metrics.method_count; i++) {
        ret->requests += n->metrics.method_counts[i].started;
    }
}

static void recent_add_sample(struct node *n, struct node_recent *r,
                              uint64_t now_ms)
{
    struct recent_sums now;
    recent_sum(n, &now);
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

void node_recent_tick(struct node *n)
{
    uint64_t now_ms = loop_now_ms(n->loop);
    if (n->metrics.recent == NULL) {
        n->metrics.recent = mem_zalloc(sizeof *n->metrics.recent);
    }
    struct node_recent *r = n->metrics.recent;
    if (n->stopping || (r->sampled_ms && now_ms < r->sampled_ms + STEP_MS)) {
        return;
    }
    recent_add_sample(n, r, now_ms);
    if (!r->is_reading) {
        r->is_reading = true;
        r->read_began_ns = clock_now_ns();
        r->read.done = recent_read_done;
        replica_read(n->replica, &r->read);
    }
}

void node_recent_free(struct node *n)
{
    free(n->metrics.recent);
    n->metrics.recent = NULL;
}

void node_recent_json(void *ctx, struct buf *out)
{
    static const char *const names[] = {"requests", "read_ms", "sync_ms"};
    const struct node *n = ctx;
    const struct node_recent *r = n->metrics.recent;
    buf_printf(out, "{\"step_ms\":%d", STEP_MS);
    for (int value = 0; value < RECENT_VALUES; value++) {
        buf_printf(out, ",\"%s\":[", names[value]);
        for (uint32_t i = 0; r && i < r->count; i++) {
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
