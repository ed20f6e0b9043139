/* Slow disks, links and witness storage. Each has a steady delay and bursts,
 * which are drawn independently of each other and of all other faults. */
#include "life.h"

enum {
    DOUBLINGS = 13, /* Delays range from 1 ms to 8 seconds. */
    BURST_MS_MAX = 20 * SECOND,
    BURST_PAUSE_MS_MAX = 120 * SECOND,
    DELAYS_MAX = HOSTS_MAX * HOSTS_MAX,
};

static struct delay {
    char *name;
    uint64_t *current_ms;
    uint64_t steady_ms, tolerated_ms;
} delays[DELAYS_MAX];
static uint32_t delay_count;

/* Half of the delays are near the node's timeouts. */
static uint64_t slowness_draw_ms(void)
{
    uint64_t least =
        1u << (life_chance(50) ? life_pick(DOUBLINGS) : 7 + life_pick(5));
    return least + life_pick(least);
}

static void slowness_set(struct delay *d, uint64_t ms)
{
    if (*d->current_ms != ms) {
        life_trace("%s takes %" PRIu64 " ms", d->name, ms);
        *d->current_ms = ms;
    }
}

static void slowness_toggle_burst(void *ctx)
{
    struct delay *d = ctx;
    bool begins = *d->current_ms == d->steady_ms;
    if (!world.is_calm) {
        slowness_set(d, d->steady_ms + (begins ? slowness_draw_ms() : 0));
        life_after(life_pick(begins ? BURST_MS_MAX : BURST_PAUSE_MS_MAX), NULL,
                   slowness_toggle_burst, d);
    }
}

/* What the disks, or the links, of a run have in common. */
struct climate {
    uint32_t steady_percent, burst_percent;
    uint64_t common_ms; /* 0: each has a delay of its own */
    uint64_t tolerated_ms;
};

static struct climate slowness_draw_climate(uint64_t tolerated_ms)
{
    struct climate c = {.tolerated_ms = tolerated_ms};
    c.steady_percent = 50 * (uint32_t)life_pick(3);
    c.burst_percent = life_chance(30) ? 40 : 0;
    c.common_ms = life_chance(50) ? slowness_draw_ms() : 0;
    return c;
}

static void slowness_add(const struct climate *c, char *name, uint64_t *ms)
{
    struct delay *d = &delays[delay_count++];
    *d = (struct delay){name, ms, 0, c->tolerated_ms};
    if (life_chance(c->steady_percent)) {
        d->steady_ms = c->common_ms ? c->common_ms : slowness_draw_ms();
    }
    slowness_set(d, d->steady_ms);
    if (life_chance(c->burst_percent)) {
        life_after(life_pick(BURST_PAUSE_MS_MAX), NULL, slowness_toggle_burst,
                   d);
    }
}

static uint64_t slowness_tolerated_ms(uint64_t adaptive_ms)
{
    return world.adapts_timing ? adaptive_ms : FIXED_TIMING_MS_MAX;
}

static uint64_t slowness_tolerated_sync_ms(void)
{
    return slowness_tolerated_ms(world.has_witness ? WITNESS_SYNC_MS_MAX
                                                   : SYNC_MS_MAX);
}

void slowness_begin(void)
{
    const struct climate disks =
        slowness_draw_climate(slowness_tolerated_sync_ms());
    const struct climate links =
        slowness_draw_climate(slowness_tolerated_ms(ROUND_TRIP_MS_MAX));
    const struct climate share = slowness_draw_climate(UINT64_MAX);
    for (uint32_t i = 0; i < world.host_count; i++) {
        struct host *h = &world.hosts[i];
        slowness_add(&disks, mem_printf("a sync of %s", h->name), &h->sync_ms);
        for (uint32_t k = 0; k < i; k++) {
            slowness_add(
                &links,
                mem_printf("a round trip from %s to h%" PRIu32, h->name, k),
                &h->round_trip_ms[k]);
        }
    }
    if (world.has_witness) {
        slowness_add(&share, mem_strdup("the share"), &world.share_latency_ms);
    }
}

void slowness_end(void)
{
    for (struct delay *d = delays; d < delays + delay_count; d++) {
        slowness_set(d, d->steady_ms <= d->tolerated_ms ? d->steady_ms : 0);
    }
}

bool slowness_is_tolerated(void)
{
    for (const struct delay *d = delays; d < delays + delay_count; d++) {
        if (*d->current_ms > d->tolerated_ms) {
            return false;
        }
    }
    return true;
}

uint64_t slowness_round_trip_ms(const struct host *a, const struct host *b)
{
    return a->round_trip_ms[b->number] + b->round_trip_ms[a->number];
}

bool slowness_tolerates_disk(const struct host *h)
{
    return h->sync_ms <= slowness_tolerated_sync_ms();
}

bool slowness_tolerates_link(const struct host *a, const struct host *b)
{
    return slowness_round_trip_ms(a, b) <=
           slowness_tolerated_ms(ROUND_TRIP_MS_MAX);
}
