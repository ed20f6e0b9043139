/*
 * Measures disks, stalls and round-trip times, exchanges the results between
 * members, and derives two decisions from them: the heartbeat interval and
 * election timeout (timing.c), and which member should lead (leadership.c).
 *
 * Reports travel in heartbeats and their responses. A member that sends none,
 * such as an etcd member, keeps the cluster at the default timing and never
 * gets the leadership by a decision of this module. No member compares its
 * clock with that of another one. Raft's safety depends on none of these
 * decisions.
 *
 * Pure. Its only caller is `replica`, on the loop thread; all times are
 * monotonic.
 */
#ifndef HEALTH_HEALTH_H
#define HEALTH_HEALTH_H

#include "base/buf.h"
#include "raft/raft.h"

struct health_config {
    /* The voter with the highest priority leads. 0: this member leads only
     * while no other one can. */
    uint32_t priority;
    bool can_lead; /* false for a member without a store */
    /* Heartbeat interval and election timeout follow the measurements. The
     * configured ones must then be the defaults. */
    bool adapts_timing;
    /* All periods and thresholds are divided by this, so that the simulator
     * reaches them in short runs. 0 means 1. */
    uint32_t time_divisor;
};

/* The measurements of a member. Medians and worst values are those of the last
 * minute, and 0 if nothing was measured in it. */
struct health_member {
    uint64_t id;
    uint32_t priority;
    bool can_lead;
    bool has_fixed_timing;
    bool is_disk_slow;
    /* Write and fdatasync of the log. The current value includes a sync that
     * has not returned yet. */
    uint32_t fsync_now_us, fsync_median_us, fsync_worst_us;
    uint32_t stall_worst_ms; /* delay of a tick of the event loop */
    /* From the leader's heartbeat to this member's response; 0 for the leader.
     */
    uint32_t rtt_median_ms, rtt_worst_ms;
    /* This is 0 unless the store or the log has reached its limit on changes
     * that are not durable or not applied. It then has another value after
     * each flush. */
    uint64_t flush_lag;
};

enum health_cause {
    HEALTH_CAUSE_NONE,
    HEALTH_CAUSE_DISK,
    HEALTH_CAUSE_STALL,
    HEALTH_CAUSE_NETWORK,
    HEALTH_CAUSES,
};

/* Why leadership was transferred. The numbers are sent to other members. */
enum health_reason {
    HEALTH_REASON_OTHER = 0, /* such as the stop of the leader */
    HEALTH_REASON_OPERATOR = 1,
    HEALTH_REASON_DISK = 2,
    HEALTH_REASON_PRIORITY = 3,
};

/* Why measurements or priorities have no effect. */
enum health_obstacle {
    HEALTH_OBSTACLE_NONE,
    HEALTH_OBSTACLE_NO_REPORTS,   /* a voter runs etcd or an older version of
                                     cofre */
    HEALTH_OBSTACLE_FIXED_TIMING, /* another voter has configured timeouts */
    HEALTH_OBSTACLE_BAD_TIMING,   /* the leader's timeout is out of bounds */
    HEALTH_OBSTACLE_NO_PRIORITY,  /* all voters have priority 0 */
    HEALTH_OBSTACLES,
};

struct health_status {
    uint32_t heartbeat_ms; /* the interval of health_tick() */
    uint32_t election_ms;
    /* Bit set of enum health_obstacle, and for each a member that causes it. */
    uint32_t obstacles;
    uint64_t obstacle_members[HEALTH_OBSTACLES];
    /* Transfers that this member has begun by its own decision; the target and
     * the reason of the last one. */
    uint64_t transfer_count;
    uint64_t transferee;
    enum health_reason transfer_reason;
    /* On the leader, the first member in the order of succession; 0: none. */
    uint64_t successor;
};

struct health;

/* `raft` is borrowed. `tick_ms` and `election_ticks` are the configured timing.
 */
struct health *health_new(const struct health_config *config, struct raft *raft,
                          uint32_t tick_ms, uint32_t election_ticks);
void health_free(struct health *h);

/* Call it before each raft_tick(). It may change Raft's election timeout and
 * begin a transfer. `is_writing`: a write of the log is not durable yet. */
void health_tick(struct health *h, uint64_t now_ms, bool is_writing);
/* A write of the log and its fdatasync have taken this long. */
void health_synced(struct health *h, uint64_t now_ms, uint64_t took_us);
/* Sets this member's `flush_lag`; see struct health_member. */
void health_set_flush_lag(struct health *h, uint64_t flush_lag);
/* The lag of the other members that this member's writers have to wait for: the
 * leader's, because a leader does not stop for its own disk, or that of the
 * followers if no majority is without a lag. 0: none. */
uint64_t health_peer_flush_lag(const struct health *h);
/* Adds a report to an outgoing message if one is due. */
void health_attach(struct health *h, uint64_t now_ms, struct raft_message *m);
/* Reads the report of an incoming message, before raft_step(). An invalid
 * report is ignored. The reports take effect with health_received(), which is
 * called when the current time is known. */
void health_receive(struct health *h, const struct raft_message *m);
void health_received(struct health *h, uint64_t now_ms);

/* The connections to the leader have closed, which is how the end of its
 * process appears. Followers campaign in the order of succession, without
 * waiting for the election timeout. */
void health_leader_disconnected(struct health *h);
/* An operator moves the leadership to `to`, which may be this member. It stays
 * there for an hour, unless that member's disk stops responding. */
void health_operator_moves(struct health *h, uint64_t to);
/* This member is about to stop, so leadership must not move to it. */
void health_resign(struct health *h);

const struct health_status *health_status(const struct health *h);
/* For how long the previous leader may still renew leases, since it has not
 * noticed the loss of its majority yet. At least an election timeout. */
uint64_t health_overlap_ms(const struct health *h);
/* The leader's raft_replicated_index(). False: the leader does not report it.
 */
bool health_replicated_index(const struct health *h, uint64_t *ret_index);
/* The measurements of a member, also of this one; NULL: no recent report. */
const struct health_member *health_member(const struct health *h, uint64_t id);
/* Why the member is slow; the first cause that applies. *ret_us: the duration
 * of the sync, the stall or the round trip, 0 without a cause. */
enum health_cause health_cause(const struct health *h, uint64_t id,
                               uint64_t *ret_us);
/* Appends the cause with its figures, as in "host2: fsync takes 430 ms, host1:
 * 2 ms; leadership moved to host1". Nothing for a member that is not slow. */
void health_describe(const struct health *h, uint64_t id,
                     const char *(*name_of)(void *ctx, uint64_t id), void *ctx,
                     struct buf *out);

#endif
