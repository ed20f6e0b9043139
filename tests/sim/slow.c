/*
 * A phase before the faults of some runs, in which leadership has a reason to
 * move. The disk of every leader becomes slow, so no transfer is a lasting
 * gain. One follower reports the best measurements, but gets no entries.
 */
#include <inttypes.h>

#include "sim.h"

enum {
    /* A minute for health/, whose rest periods then allow three transfers. */
    PHASE_MS = 60000 / SIM_TIME_DIVISOR,
    TRANSFERS_MAX = 3,
    SLOW_SYNC_MS = 500 / SIM_TIME_DIVISOR,
    /* The lagging member gets entries until then, so that it has figures. */
    FAULTS_FROM_MS = 3000 / SIM_TIME_DIVISOR,
};

static bool slow_has_faults(const struct sim *s)
{
    return s->slow.began_ms && s->now >= s->slow.began_ms + FAULTS_FROM_MS;
}

uint32_t sim_slow_sync_ms(const struct sim *s, const struct sim_member *m)
{
    return slow_has_faults(s) && m->seen.role == RAFT_LEADER ? SLOW_SYNC_MS : 0;
}

bool sim_slow_drops(const struct sim *s, const struct raft_message *m)
{
    return slow_has_faults(s) && m->to == s->slow.lagging &&
           m->type == RAFT_MSG_APP;
}

/* The follower with the lowest id wins each tie in the order of succession. */
static void slow_begin(struct sim *s)
{
    uint64_t leader = 0, lowest = UINT64_MAX;
    for (uint32_t i = 0; i < s->member_count; i++) {
        const struct sim_member *m = &s->members[i];
        if (!m->alive || m->seen.leader == 0) {
            return;
        }
        leader = m->seen.leader;
        lowest = m->id != leader && m->id < lowest ? m->id : lowest;
    }
    s->slow = (struct sim_slow){.began_ms = s->now, .lagging = lowest};
    sim_trace(s, "slow disks; %" PRIx64 " lags", lowest);
}

bool sim_slow_step(struct sim *s)
{
    uint64_t transfers = 0;
    if (s->slow.began_ms == 0) {
        slow_begin(s);
        return true;
    }
    for (uint32_t i = 0; i < s->member_count; i++) {
        struct sim_member *m = &s->members[i];
        transfers +=
            health_status(replica_health(m->node.replica))->transfer_count;
        if (m->seen.transferee == s->slow.lagging) {
            sim_fail(s,
                     "m%" PRIu32
                     " transfers its leadership to a member that lags",
                     i);
        }
    }
    if (transfers > TRANSFERS_MAX) {
        sim_fail(s, "leadership was transferred %" PRIu64 " times in a minute",
                 transfers);
    }
    if (s->now < s->slow.began_ms + PHASE_MS) {
        return true;
    }
    if (transfers == 0) {
        sim_fail(s, "the leader with the slow disk has kept its leadership");
    }
    s->slow = (struct sim_slow){0};
    return false;
}
