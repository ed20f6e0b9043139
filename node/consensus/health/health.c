/* Life cycle and tick, the list of peers, and this member's own measurements.
 */
#include <stdlib.h>

#include "base/mem.h"
#include "internal.h"

enum {
    /* A slow disk counts as fast again after this time without an exception. */
    DISK_RECOVERY_MS = 10000,
    /* A follower gets the reports of other followers once a second. */
    REPORT_AGE_MS_MAX = 5000,
    /* A voter that acknowledges no entry for this long is of no use for the
     * quorum, even if it responds to heartbeats. */
    UNACKNOWLEDGED_MS = 1000,
    /* With fewer seconds, the median would be that of a single stall. */
    RTT_SECONDS_MIN = 3,
};

struct health *health_new(const struct health_config *config, struct raft *raft,
                          uint32_t tick_ms, uint32_t election_ticks)
{
    struct raft_status now;
    struct health *h = mem_zalloc(sizeof *h);
    raft_get_status(raft, &now);
    h->config = *config;
    h->config.time_divisor += config->time_divisor == 0;
    h->raft = raft;
    h->own = (struct health_member){
        .id = now.id,
        .priority = config->priority,
        .can_lead = config->can_lead,
        .has_fixed_timing = !config->adapts_timing,
    };
    health_timing_init(h, tick_ms, election_ticks);
    return h;
}

void health_free(struct health *h)
{
    for (uint32_t i = 0; i < h->peer_count; i++) {
        free(h->peers[i].rtt);
    }
    free(h->peers);
    free(h);
}

const struct health_status *health_status(const struct health *h)
{
    return &h->status;
}

void health_add_obstacle(struct health *h, enum health_obstacle obstacle,
                         uint64_t id)
{
    h->status.obstacles |= 1u << obstacle;
    h->status.obstacle_members[obstacle] = id;
}

void health_resign(struct health *h)
{
    h->own.can_lead = false;
}

/* ---- peers ---- */

struct health_peer *health_find(const struct health *h, uint64_t id)
{
    for (uint32_t i = 0; i < h->peer_count; i++) {
        if (h->peers[i].report.id == id) {
            return &h->peers[i];
        }
    }
    return NULL;
}

bool health_is_current(const struct health *h, const struct health_peer *p)
{
    return p->has_report &&
           (p->is_new || h->now_ms - p->reported_ms <= REPORT_AGE_MS_MAX);
}

const struct health_member *health_member(const struct health *h, uint64_t id)
{
    const struct health_peer *p = health_find(h, id);
    if (id == h->own.id) {
        return &h->own;
    }
    return p && health_is_current(h, p) ? &p->report : NULL;
}

/* Makes h->peers the other members of Raft's configuration. */
static void health_follow_conf(struct health *h)
{
    const struct raft_conf_state *conf = raft_conf(h->raft);
    uint64_t ids[RAFT_MEMBERS_MAX];
    uint32_t count = 0, known = 0;
    for (uint32_t i = 0; i < conf->voter_count + conf->learner_count; i++) {
        uint64_t id = i < conf->voter_count
                          ? conf->voters[i]
                          : conf->learners[i - conf->voter_count];
        if (id != h->own.id) {
            ids[count++] = id;
            known += health_find(h, id) != NULL;
        }
    }
    if (known == count && count == h->peer_count) {
        return;
    }
    struct health_peer *peers = mem_zalloc((count + 1) * sizeof *peers);
    for (uint32_t i = 0; i < count; i++) {
        struct health_peer *old = health_find(h, ids[i]);
        if (old) {
            peers[i] = *old;
            old->rtt = NULL; /* moved */
        }
        peers[i].report.id = ids[i];
    }
    for (uint32_t i = 0; i < h->peer_count; i++) {
        free(h->peers[i].rtt);
    }
    free(h->peers);
    h->peers = peers;
    h->peer_count = count;
}

static void health_follow_leader(struct health *h,
                                 const struct raft_status *now)
{
    if (now->leader == 0 || now->leader == h->leader) {
        return;
    }
    health_leadership_changed(h, now);
    h->leader = now->leader;
    h->leader_since_ms = h->now_ms;
    h->unreported_ticks = 0;
    h->own.rtt_median_ms = h->own.rtt_worst_ms = 0;
    for (uint32_t i = 0; i < h->peer_count; i++) {
        struct health_peer *p = &h->peers[i];
        free(p->rtt);
        p->rtt = NULL;
        p->report.rtt_median_ms = p->report.rtt_worst_ms = 0;
        p->table_due_ms = p->fit_ms = 0;
        p->unreported_ticks = p->rank = 0;
    }
}

/* ---- own measurements ---- */

void health_set_time(struct health *h, uint64_t caller_ms)
{
    /* One more than the caller's time, so that 0 can mean "never". */
    h->now_ms = caller_ms * h->config.time_divisor + 1;
    if (h->tick_due_ms && h->now_ms > h->tick_due_ms) {
        health_series_add(&h->stalls, h->now_ms, h->now_ms - h->tick_due_ms);
    }
}

void health_synced(struct health *h, uint64_t now_ms, uint64_t took_us)
{
    uint64_t us = took_us * h->config.time_divisor;
    uint32_t *last = h->last_fsyncs_us;
    health_set_time(h, now_ms);
    health_series_add(&h->fsyncs, h->now_ms, us);
    last[2] = last[1];
    last[1] = last[0];
    last[0] = us < UINT32_MAX ? (uint32_t)us : UINT32_MAX;
    h->writing_ms = 0;
    h->was_writing = false;
}

void health_set_flush_lag(struct health *h, uint64_t flush_lag)
{
    if (flush_lag != h->own.flush_lag) {
        h->own.flush_lag = flush_lag;
        h->flush_lag_ms = h->now_ms;
    }
}

/* Only the leader knows which voters respond, including those that send no
 * reports. It does not wait for a silent one, which a witness may replace. */
static void health_follow_lags(struct health *h,
                               const struct health_voters *voters)
{
    uint64_t sum = 0;
    uint32_t ready_count = h->own.fsync_now_us < UNACKNOWLEDGED_MS * 1000;
    for (uint32_t i = 0; i < voters->count; i++) {
        const struct raft_progress *p = &voters->list[i];
        const struct health_member *m = health_member(h, p->id);
        uint64_t lag = m ? m->flush_lag : 0;
        uint64_t stalled_ms =
            (uint64_t)p->stalled_ticks * h->status.heartbeat_ms;
        if (!p->is_silent) {
            sum += lag;
            ready_count += lag == 0 && stalled_ms < UNACKNOWLEDGED_MS;
        }
    }
    sum = ready_count > (voters->count + 1) / 2 ? 0 : sum;
    if (sum != h->majority.sum) {
        h->majority.sum = sum;
        h->majority.changed_ms = h->now_ms;
    }
    /* A follower whose store hangs counts as silent only once its log is full,
     * which takes further writes. */
    bool is_stuck = h->now_ms - h->majority.changed_ms >= HEALTH_STUCK_MS;
    h->majority.lag = is_stuck && raft_conf(h->raft)->witness ? 0 : sum;
}

uint64_t health_peer_flush_lag(const struct health *h)
{
    if (h->leader == h->own.id) {
        return h->majority.lag;
    }
    const struct health_member *leader = health_member(h, h->leader);
    if (leader == NULL || h->order.leader != h->leader) {
        return 0;
    }
    return leader->flush_lag ? leader->flush_lag : h->order.majority_lag;
}

/* A sync that has not returned is timed in ticks, so that a stall of the
 * process is not attributed to the disk. An idle disk is slow only if its last
 * three syncs were. */
static uint32_t health_fsync_now_us(struct health *h, bool is_writing)
{
    const uint32_t *last = h->last_fsyncs_us;
    if (is_writing && h->was_writing && h->writing_ms < UINT32_MAX / 2000) {
        h->writing_ms += h->status.heartbeat_ms * h->config.time_divisor;
    }
    h->was_writing = is_writing;
    if (is_writing) {
        return h->writing_ms * 1000 > last[0] ? h->writing_ms * 1000 : last[0];
    }
    uint32_t least = last[0] < last[1] ? last[0] : last[1];
    least = last[2] < least ? last[2] : least;
    return h->own.fsync_worst_us ? least : 0;
}

static void health_measure_disk(struct health *h, bool is_writing)
{
    h->own.fsync_now_us = health_fsync_now_us(h, is_writing);
    bool is_slow = h->own.fsync_now_us >= HEALTH_FSYNC_SLOW_US;
    uint64_t *since = is_slow ? &h->slow_since_ms : &h->fast_since_ms;
    *(is_slow ? &h->fast_since_ms : &h->slow_since_ms) = 0;
    *since = *since ? *since : h->now_ms;
    if (h->now_ms - *since >=
        (is_slow ? HEALTH_SUSTAINED_MS : DISK_RECOVERY_MS)) {
        h->own.is_disk_slow = is_slow;
    }
}

/* The median round-trip time is that of each second's fastest heartbeat, since
 * the others include retransmissions and the work of both loops. */
static void health_summarize(struct health *h)
{
    struct health_summary fsyncs = health_series_summary(&h->fsyncs, h->now_ms);
    h->own.fsync_median_us = fsyncs.median_mean;
    h->own.fsync_worst_us = fsyncs.worst;
    h->own.stall_worst_ms = health_series_summary(&h->stalls, h->now_ms).worst;
    for (uint32_t i = 0; i < h->peer_count; i++) {
        struct health_peer *p = &h->peers[i];
        if (p->rtt) {
            struct health_summary s = health_series_summary(p->rtt, h->now_ms);
            p->report.rtt_median_ms =
                s.second_count >= RTT_SECONDS_MIN ? s.median_least : 0;
            p->report.rtt_worst_ms = s.worst;
        }
    }
}

void health_tick(struct health *h, uint64_t now_ms, bool is_writing)
{
    struct raft_status now;
    struct health_voters voters;
    health_received(h, now_ms);
    health_set_time(h, now_ms);
    h->tick_count++;
    raft_get_status(h->raft, &now);
    health_follow_conf(h);
    health_follow_leader(h, &now);
    if (h->summarized_s != h->now_ms / HEALTH_SECOND_MS) {
        h->summarized_s = h->now_ms / HEALTH_SECOND_MS;
        health_summarize(h);
    }
    health_measure_disk(h, is_writing);

    uint32_t count = raft_get_progress(h->raft, voters.list, RAFT_MEMBERS_MAX);
    voters.count = 0;
    for (uint32_t i = 0; i < count; i++) {
        if (!voters.list[i].is_learner && voters.list[i].id != now.id) {
            voters.list[voters.count++] = voters.list[i];
        }
    }
    health_follow_lags(h, &voters);
    raft_set_needed(h->raft,
                    h->order.leader == now.leader && h->order.majority_lag);
    h->status.obstacles = 0;
    h->status.successor = 0;
    health_timing_tick(h, &now, &voters);
    if (now.role == RAFT_LEADER) {
        health_leadership_tick(h, &now, &voters);
    }
    h->tick_due_ms =
        h->now_ms + (uint64_t)h->status.heartbeat_ms * h->config.time_divisor;
}
