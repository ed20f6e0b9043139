/*
 * Decides when compression is worth an attempt. A failed attempt costs as much
 * as a whole put, so data that does not shrink, such as encrypted values, is
 * only probed at growing intervals. The struct starts as all zeros.
 */
#ifndef BASE_COMPRESS_RULE_H
#define BASE_COMPRESS_RULE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct compress_rule {
    uint64_t pause_bytes; /* input to skip before the next probe */
    uint64_t plain_bytes, stored_bytes; /* sums of the current probe */
    uint32_t pause_factor; /* the next pause as a multiple of its probe */
};

/* Whether to try to compress the next `size` bytes. */
static inline bool compress_rule_allows(struct compress_rule *r, size_t size)
{
    if (r->pause_bytes == 0) {
        return true;
    }
    r->pause_bytes -= size < r->pause_bytes ? size : r->pause_bytes;
    return false;
}

/* Records the result of an attempt. A probe fails unless it saves at least the
 * part 1 / `gain_divisor` of its bytes. The first failed probe causes no pause,
 * because one archive among other values says little about the next ones. */
static inline void compress_rule_note(struct compress_rule *r, size_t plain,
                                      size_t stored, uint32_t gain_divisor)
{
    enum {
        PROBE_BYTES = 16 << 10,
        PAUSE_BYTES_MAX = 32 << 20,
        FACTOR_STEP = 4,
        FACTOR_MAX = 256,
    };
    r->plain_bytes += plain;
    r->stored_bytes += stored;
    if (r->plain_bytes < PROBE_BYTES) {
        return;
    }
    if (r->stored_bytes <= r->plain_bytes - r->plain_bytes / gain_divisor) {
        r->pause_factor = 0;
    } else {
        uint64_t pause = r->plain_bytes * r->pause_factor;
        r->pause_bytes = pause < PAUSE_BYTES_MAX ? pause : PAUSE_BYTES_MAX;
        r->pause_factor = r->pause_factor == 0 ? FACTOR_STEP
                          : r->pause_factor < FACTOR_MAX
                              ? r->pause_factor * FACTOR_STEP
                              : FACTOR_MAX;
    }
    r->plain_bytes = r->stored_bytes = 0;
}

#endif
