/*
 * Measurements for /metrics that no other module has. They are made on the loop
 * thread, so they are cheap: one or two counters for each entry and call, and
 * two readings of the clock for all entries that a pass applies.
 */
#ifndef SERVER_MEASURES_H
#define SERVER_MEASURES_H

#include "base/histogram.h"
#include "server/member/node.h"

enum { MEASURES_OPS_MAX = 64 };

/* Snapshots sent to one member. */
struct snapshot_traffic {
    uint64_t id;       /* 0: unused */
    uint64_t began_ns; /* start of the one under way; 0: none */
    uint64_t sent, failed;
    struct histogram sending;
};

/* ---- log_times.c ---- */
struct node_log_times;
void node_log_written(struct node *n, const struct raft_ready *ready,
                      uint64_t sequence);

struct node_measures {
    struct replica_callbacks callbacks; /* the measured ones */
    struct {
        uint64_t began_ns; /* 0: nothing was applied in this pass */
        uint32_t count;
        uint64_t touched[2]; /* bit i: counts[][i] is not 0 */
        uint32_t counts[2][MEASURES_OPS_MAX];
    } pass;
    struct {
        uint32_t field, place;
    } last; /* result of measures_place_of() */
    /* Indexed by [has failed][kind of entry or call]; NULL: none so far. */
    struct histogram *applies[2][MEASURES_OPS_MAX];
    struct histogram *requests[2][API_RPCS_MAX];
    struct histogram *jobs[API_RPCS_MAX]; /* NULL: not a job of the store */
    uint32_t range_method;
    struct histogram ranges[2];
    uint64_t slow_applies;
    struct node_log_times *log_times; /* NULL: no entry written yet */
    struct histogram lease_ttls;
    struct {
        int64_t revision; /* revision of the running compaction; 0: none */
        uint64_t began_ns;
        int64_t last_s; /* Unix time of the last end */
        struct histogram times_ms;
    } compaction;
    uint64_t late_heartbeats;
    uint64_t ticked_ms;
    uint64_t snapshot_arrived_ns;
    struct histogram snapshot_saves;
    struct snapshot_traffic snapshots[MEMBERS_MAX];
    uint64_t pages; /* requests for /metrics */
};

#endif
