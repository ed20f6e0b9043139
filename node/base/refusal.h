/*
 * Records the requests, watches and connections that a server rejects or ends
 * to protect itself, for its log, its metrics and a finding. Any thread.
 */
#ifndef BASE_REFUSAL_H
#define BASE_REFUSAL_H

#include <stdatomic.h>

#include "buf.h"

enum refusal_reason {
    REFUSAL_MEMORY,
    REFUSAL_LIMIT, /* The operator has configured a quota or limit. */
    REFUSAL_OVERLOAD,
    REFUSAL_CONNECTIONS,
    REFUSAL_SLOW_READER,
    REFUSAL_WATCH,
    REFUSAL_REASONS,
};

enum {
    REFUSAL_LOG_MS = 5000, /* Each reason is logged once in this time. */
    /* A series of refusals ends after this time without one. */
    REFUSAL_SERIES_MS = 3 * 60 * 1000,
};

struct refusals {
    atomic_uint_least64_t counts[REFUSAL_REASONS];
    atomic_uint_least64_t next_log_ms[REFUSAL_REASONS];
    atomic_uint_least64_t series_count, series_end_ms;
};

/* `client` is an address, or empty if that is not known. */
void refusal_record(struct refusals *r, uint64_t now_ms,
                    enum refusal_reason reason, struct slice client,
                    const char *cause);
/* The length of the current series; 0: the last one has ended. */
uint64_t refusal_recent_count(const struct refusals *r, uint64_t now_ms);
void refusal_write_metric(const struct refusals *r, struct buf *out);

#endif
