/* The rule of flush_rule.h. */
#include "flush_rule.h"

enum {
    /* The time to read, verify and apply an ordinary entry at a start. */
    REPLAY_ENTRY_US = 4,
    REPLAY_BYTES_PER_US = 256,
    /* A shorter batch is not measured: its time is mostly that of cold caches
     * and of other threads, which a replay in one go does not have. */
    SLOW_BATCH_MS = 10,
};

void flush_rule_add_entry(struct flush_rule *r, uint64_t size,
                          uint64_t (*clock_ms)(void *ctx), void *ctx)
{
    if (r->batch_us == 0) {
        r->batch_began_ms = clock_ms(ctx);
    }
    r->batch_us += REPLAY_ENTRY_US + size / REPLAY_BYTES_PER_US;
    r->idle_s = 0;
}

static bool flush_rule_replay_is_long(const struct flush_rule *r)
{
    return r->replay_us >= FLUSH_REPLAY_MS_MAX * 1000;
}

/* A small entry can be expensive, such as a Txn that compares a large range. A
 * slow batch therefore counts with the time that it has taken. */
bool flush_rule_end_batch(struct flush_rule *r, uint64_t now_ms)
{
    if (r->batch_us) {
        uint64_t took_ms = now_ms - r->batch_began_ms;
        bool is_slow = took_ms >= SLOW_BATCH_MS && took_ms * 1000 > r->batch_us;
        r->replay_us += is_slow ? took_ms * 1000 : r->batch_us;
        r->batch_us = 0;
    }
    return flush_rule_replay_is_long(r);
}

bool flush_rule_is_idle(const struct flush_rule *r)
{
    return r->idle_s >= FLUSH_IDLE_S;
}

bool flush_rule_tick(struct flush_rule *r, uint64_t delta_bytes, bool is_urgent)
{
    r->idle_s++;
    if (r->replay_us == 0) {
        return false;
    }
    r->age_s++;
    if (r->age_s % FLUSH_PERIOD_S == 0) {
        r->old_bytes = r->period_bytes;
        r->period_bytes = delta_bytes;
    }
    return flush_rule_replay_is_long(r) || flush_rule_is_idle(r) ||
           r->age_s >= (is_urgent ? FLUSH_URGENT_AGE_S_MAX : FLUSH_AGE_S_MAX);
}
