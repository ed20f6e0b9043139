/*
 * Decides when the delta is flushed to LMDB. Pure; the server calls it on the
 * loop thread, and zeroes the struct when a flush begins.
 *
 * The log has every change, so durability needs no flush. Each flush
 * rewrites LMDB's branch pages and syncs twice, so few large flushes write less
 * than many small ones. It is delayed until one of these holds:
 *
 *   size    The delta has reached its limit of memory (mvcc_wants_flush()).
 *   replay  A restart would need FLUSH_REPLAY_MS_MAX to apply the entries
 *           again. That also limits the log if entries change no key.
 *   idle    No entry was applied for FLUSH_IDLE_S. The memory of the delta and
 *           of the pending index is freed, and the store records the last
 *           commit index, which the log gets only together with the next entry.
 *   age     The oldest entry was applied FLUSH_AGE_S_MAX ago. That limits the
 *           lag of the reported size, and what a lone member loses with
 *           its log.
 */
#ifndef FLUSH_RULE_FLUSH_RULE_H
#define FLUSH_RULE_FLUSH_RULE_H

#include <stdbool.h>
#include <stdint.h>

enum {
    /* Half of the 0.5 s that a restart may take; the rest is for reading the
     * log, opening the store and rebuilding the pending index. */
    FLUSH_REPLAY_MS_MAX = 250,
    FLUSH_IDLE_S = 5,
    FLUSH_AGE_S_MAX = 60,
    FLUSH_URGENT_AGE_S_MAX = 5,
    /* Bytes of the delta count as old after one to two of these periods. */
    FLUSH_PERIOD_S = 3,
};

struct flush_rule {
    uint64_t replay_us; /* estimate for all finished batches; 0: none */
    uint64_t batch_us;  /* estimate for the open batch; 0: none is open */
    uint64_t batch_began_ms;
    uint32_t age_s;        /* ticks since the first entry */
    uint32_t idle_s;       /* ticks since the last entry or flush */
    uint64_t period_bytes; /* size of the delta when this period began */
    uint64_t old_bytes;    /* its size one period before that */
};

/* Counts an entry of `size` bytes that is about to be applied. The clock is
 * read only for the first entry of a batch. */
void flush_rule_add_entry(struct flush_rule *r, uint64_t size,
                          uint64_t (*clock_ms)(void *ctx), void *ctx);
/* Ends the batch of entries, if one is open. True: a flush is due because of
 * the time of a replay. */
bool flush_rule_end_batch(struct flush_rule *r, uint64_t now_ms);
/* To be called each second. `is_urgent`: something waits for the store to have
 * the applied entries. True: a flush is due. */
bool flush_rule_tick(struct flush_rule *r, uint64_t delta_bytes,
                     bool is_urgent);
/* Whether the member is idle, so that a flush should write the index, too. */
bool flush_rule_is_idle(const struct flush_rule *r);

#endif
