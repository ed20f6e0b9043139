/* Chooses the interval of group.h. */
#include "group.h"

#include <stdbool.h>

#include "replica.h"

enum {
    /* The interval is a multiple of a round's duration, so that it adds little
     * latency on fast hardware. On a slow disk groups are large without it. */
    INTERVAL_ROUNDS = 6,
    INTERVAL_MS_MAX = 3,
    GROUP_ENTRIES_MAX = 64, /* a larger group saves hardly more */
    QUIET_MS = 100,         /* after such a pause the load may be another one */
    LONE_ROUNDS_MAX = 8,    /* so many rounds of one entry end the interval */
    BACKOFF_MS_MIN = 500,
    BACKOFF_MS_MAX = 10000,
};

uint64_t replica_group_sample_entries = 128;

static void replica_group_decide(struct replica_group *g, uint64_t now_ms)
{
    const struct replica_group_sample *s = &g->sample;
    /* Independent requests arrive at the same rate while a round is uncommitted
     * as at other times. A third of that rate allows for chance. */
    bool is_independent = s->busy_entries > 0 && 3 * s->busy_entries * s->ms >=
                                                     s->entries * s->busy_ms;
    if (g->interval_ms && is_independent) {
        g->backoff_ms /= 2;
    } else if (g->interval_ms) {
        g->failed_ms = now_ms;
        g->backoff_ms = 2 * g->backoff_ms + BACKOFF_MS_MIN;
        if (g->backoff_ms > BACKOFF_MS_MAX) {
            g->backoff_ms = BACKOFF_MS_MAX;
        }
    }
    uint64_t ms = (INTERVAL_ROUNDS * s->busy_ms + s->rounds / 2) / s->rounds;
    if (!is_independent || now_ms < g->failed_ms + g->backoff_ms) {
        ms = 0;
    }
    g->interval_ms = ms < INTERVAL_MS_MAX ? (uint32_t)ms : INTERVAL_MS_MAX;
    g->lone_rounds = 0;
    g->sample = (struct replica_group_sample){0};
}

uint32_t replica_group_step(struct replica_group *g, uint64_t now_ms,
                            uint64_t last_index, uint64_t commit)
{
    struct replica_group_sample *s = &g->sample;
    if (now_ms - g->released_ms > QUIET_MS || last_index < g->seen_index) {
        g->interval_ms = 0;
        *s = (struct replica_group_sample){0};
    } else {
        uint64_t ms = now_ms - g->seen_ms, entries = last_index - g->seen_index;
        bool was_busy = g->seen_commit < g->released_index;
        s->ms += ms;
        s->entries += entries;
        s->busy_ms += was_busy ? ms : 0;
        s->busy_entries += was_busy ? entries : 0;
    }
    g->seen_ms = now_ms;
    g->seen_index = last_index;
    g->seen_commit = commit;
    if (last_index == g->released_index) {
        return 0;
    }
    uint64_t due_ms = g->released_ms + g->interval_ms;
    if (now_ms < due_ms && last_index - g->released_index < GROUP_ENTRIES_MAX) {
        return (uint32_t)(due_ms - now_ms);
    }
    g->lone_rounds =
        last_index == g->released_index + 1 ? g->lone_rounds + 1 : 0;
    g->released_index = last_index;
    g->released_ms = now_ms;
    s->rounds++;
    if (s->entries >= replica_group_sample_entries) {
        replica_group_decide(g, now_ms);
    }
    if (g->lone_rounds >= LONE_ROUNDS_MAX) {
        g->interval_ms = 0;
    }
    return 0;
}
