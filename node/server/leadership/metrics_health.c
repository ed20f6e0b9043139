/* Metrics of health/. Each member exports the measurements of all members, so
 * that any one of them shows which member is slow. */
#include <inttypes.h>

#include "health.h"
#include "server/member/node.h"

/* One series for each member, see struct health_member. */
static const struct {
    const char *name;
    const char *help;
    size_t offset;
    double per_second;
} figures[] = {
#define FIGURE(field) offsetof(struct health_member, field)
    {"cofre_member_fsync_seconds",
     "Current fsync latency of the member's write-ahead log.",
     FIGURE(fsync_now_us), 1e6},
    {"cofre_member_fsync_median_seconds",
     "Median fsync latency in the last minute.", FIGURE(fsync_median_us), 1e6},
    {"cofre_member_fsync_worst_seconds",
     "Highest fsync latency in the last minute.", FIGURE(fsync_worst_us), 1e6},
    {"cofre_member_stall_worst_seconds",
     "Longest stall of the member's event loop in the last minute.",
     FIGURE(stall_worst_ms), 1e3},
    {"cofre_member_round_trip_median_seconds",
     "Median round-trip time from the leader in the last minute.",
     FIGURE(rtt_median_ms), 1e3},
    {"cofre_member_round_trip_worst_seconds",
     "Longest round trip from the leader in the last minute.",
     FIGURE(rtt_worst_ms), 1e3},
#undef FIGURE
};

/* Labels are in alphabetical order, as etcd's. `cause` may be NULL. */
static void metrics_health_put_series(struct buf *out, const char *name,
                                      const char *cause, const struct member *m,
                                      double value)
{
    buf_printf(out, "%s{", name);
    if (cause) {
        buf_printf(out, "cause=\"%s\",", cause);
    }
    buf_printf(out, "member=\"%" PRIx64 "\",name=\"", m->id);
    metric_label(out, slice_str(m->name));
    buf_printf(out, "\"} %g\n", value);
}

static void metrics_health_put_slow(const struct health *h,
                                    const struct members *ms, struct buf *out)
{
    static const char name[] = "cofre_member_slow_seconds";
    static const char *const causes[HEALTH_CAUSES] = {
        [HEALTH_CAUSE_DISK] = "disk",
        [HEALTH_CAUSE_STALL] = "stall",
        [HEALTH_CAUSE_NETWORK] = "network",
    };
    metric_head(out, "gauge", name,
                "Duration of the fsync, stall or round trip that marks a "
                "member as slow, or 0 if it is not slow for this cause.");
    for (uint32_t i = 0; i < ms->count; i++) {
        uint64_t us;
        enum health_cause cause = health_cause(h, ms->list[i].id, &us);
        for (int k = HEALTH_CAUSE_DISK; k < HEALTH_CAUSES; k++) {
            metrics_health_put_series(out, name, causes[k], &ms->list[i],
                                      k == (int)cause ? (double)us / 1e6 : 0);
        }
    }
}

void node_metrics_health(struct node *n, struct buf *out)
{
    const struct health *h = replica_health(n->replica);
    const struct health_status *now = health_status(h);
    const struct members *ms = node_known_members(n);
    metric_gauge(out, "cofre_heartbeat_interval_seconds",
                 "Heartbeat interval currently in effect.",
                 now->heartbeat_ms / 1e3);
    metric_gauge(out, "cofre_election_timeout_seconds",
                 "Election timeout currently in effect.",
                 now->election_ms / 1e3);
    metric_counter(out, "cofre_leadership_transfers_total",
                   "Number of leadership transfers that this member started "
                   "because of a slow disk or leader priority.",
                   (double)now->transfer_count);
    for (size_t f = 0; f < sizeof figures / sizeof *figures; f++) {
        metric_head(out, "gauge", figures[f].name, figures[f].help);
        for (uint32_t i = 0; i < ms->count; i++) {
            const struct health_member *m = health_member(h, ms->list[i].id);
            uint32_t value;
            if (m) {
                memcpy(&value, (const char *)m + figures[f].offset,
                       sizeof value);
                metrics_health_put_series(out, figures[f].name, NULL,
                                          &ms->list[i],
                                          value / figures[f].per_second);
            }
        }
    }
    metrics_health_put_slow(h, ms, out);
}
