/* Finds the clients whose unread output keeps others waiting. */
#include "slow_reader.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "memory.h"

void output_usage_report(struct memory_budget *b, struct output_usage *c)
{
    size_t bytes = c->is_held_back ? 0 : c->bytes;
    int64_t more = (int64_t)bytes - (int64_t)c->reported;
    int64_t own = (int64_t)(c->bytes - c->shared) - (int64_t)c->reported_own;
    bool is_small = llabs(more) < ADMIT_OUTPUT_REPORT_BYTES &&
                    llabs(own) < ADMIT_OUTPUT_REPORT_BYTES;
    if (b == NULL || (is_small && (c->bytes || !(more | own)))) {
        return;
    }
    assert(c->shared <= c->bytes);
    b->holders += (uint32_t)((bytes > 0) - (c->reported > 0));
    b->queued += more;
    memory_count(b, MEMORY_OUTPUT, own);
    c->reported = bytes;
    c->reported_own = c->bytes - c->shared;
}

static void slow_reader_time(uint32_t *duration_ms, bool lasts)
{
    *duration_ms = lasts ? *duration_ms + ADMIT_READER_CHECK_MS : 0;
}

bool slow_reader_must_close(const struct memory_budget *b,
                            struct output_usage *c, uint64_t read)
{
    uint32_t holders = b->holders, waits = b->waits;
    bool is_awaited = waits != c->waits_before;
    bool is_slow = is_awaited && read - c->read_before_slow <
                                     c->reported / (ADMIT_READER_DRAIN_MS /
                                                    ADMIT_READER_SLOW_MS);
    slow_reader_time(&c->stalled_ms, c->reported && read == c->read_before);
    slow_reader_time(&c->slow_ms, is_slow);
    slow_reader_time(&c->hard_ms,
                     c->reported && memory_pressure(b) == PRESSURE_HARD);
    c->waits_before = waits;
    c->read_before = read;
    c->read_before_slow = is_slow ? c->read_before_slow : read;

    /* Under hard pressure, stalled clients go first, even with less than the
     * average. At the first check, the response may just have come. */
    int64_t scaled = (int64_t)c->reported * holders;
    if (c->hard_ms && c->stalled_ms > ADMIT_READER_CHECK_MS) {
        return ADMIT_READER_HARD_DIVISOR * scaled >= b->queued;
    }
    /* Shared events raise the average of `queued` without taking memory. */
    int64_t unshared = b->bytes[MEMORY_OUTPUT];
    bool is_large =
        scaled >= b->queued ||
        (unshared > b->unit && (int64_t)c->reported_own * holders >= unshared);
    bool is_needed =
        is_awaited ||
        memory_for_responses(b) < memory_margin(b, MEMORY_LARGE_REQUEST, true);
    return is_large && is_needed &&
           (c->stalled_ms >= ADMIT_READER_STALL_MS ||
            c->hard_ms > ADMIT_READER_HARD_MS ||
            c->slow_ms >= ADMIT_READER_SLOW_MS);
}

void slow_reader_log(struct memory_budget *b, const char *client, size_t bytes)
{
    char cause[100];
    snprintf(cause, sizeof cause,
             "other requests need the memory of its %zu unread bytes", bytes);
    memory_refuse(b, REFUSAL_SLOW_READER, slice_str(client), cause);
}
