/* Counts and logs refusals; see refusal.h. */
#include "refusal.h"

#include <inttypes.h>

#include "log.h"
#include "metric.h"

static const struct {
    const char *label, *message;
} refusal_texts[REFUSAL_REASONS] = {
    [REFUSAL_MEMORY] = {"memory", "rejected a request for lack of memory"},
    [REFUSAL_LIMIT] = {"limit", "rejected a request that exceeds a limit"},
    [REFUSAL_OVERLOAD] = {"overload", "rejected a request because of overload"},
    [REFUSAL_CONNECTIONS] = {"connections",
                             "rejected or closed a client connection"},
    [REFUSAL_SLOW_READER] = {"slow_reader",
                             "closing the connection of a client that reads "
                             "its responses too slowly"},
    [REFUSAL_WATCH] = {"watch", "canceled a watch"},
};

void refusal_record(struct refusals *r, uint64_t now_ms,
                    enum refusal_reason reason, struct slice client,
                    const char *cause)
{
    uint64_t count = ++r->counts[reason], due_ms = r->next_log_ms[reason];
    if (atomic_exchange(&r->series_end_ms, now_ms + REFUSAL_SERIES_MS) <=
        now_ms) {
        r->series_count = 0;
    }
    r->series_count++;
    if (now_ms >= due_ms &&
        atomic_compare_exchange_strong(&r->next_log_ms[reason], &due_ms,
                                       now_ms + REFUSAL_LOG_MS)) {
        log_warn(refusal_texts[reason].message, LOG_STR("cause", cause),
                 LOG_SLICE("client", client), LOG_UINT("total", count));
    }
}

uint64_t refusal_recent_count(const struct refusals *r, uint64_t now_ms)
{
    return now_ms < r->series_end_ms ? r->series_count : 0;
}

void refusal_write_metric(const struct refusals *r, struct buf *out)
{
    metric_head(out, "counter", "cofre_refusals_total",
                "Number of requests, watches and connections that were "
                "rejected or ended to protect the server, by reason.");
    for (int i = 0; i < REFUSAL_REASONS; i++) {
        buf_printf(out, "cofre_refusals_total{reason=\"%s\"} %" PRIu64 "\n",
                   refusal_texts[i].label, (uint64_t)r->counts[i]);
    }
}
