/*
 * Heartbeat interval and election timeout. The leader chooses the timeout from
 * `timeouts_ms` and sends it with its heartbeats; the interval follows from it.
 * It chooses the shortest timeout that covers all of these:
 *
 *   - 10 round trips, and 2 syncs, of each follower that an election needs;
 *   - 3 times the worst stall or round trip of the last 10 to 20 minutes, up to
 *     the default or 20 round trips: a longer delay is a failure;
 *   - the default, until the leader has led for SETTLE_MS and its rest period.
 *     So each needless election delays the return to a short timeout further.
 *
 * Followers do not draw their timeouts: they campaign in the leader's order of
 * succession, so votes are not split and the best member is first. A member
 * without a leader uses at least the default, and random timeouts. It
 * has no reports, so it doubles its timeout when elections keep failing.
 */
#include "base/bug.h"
#include "base/minmax.h"
#include "internal.h"

enum {
    DEFAULT_ELECTION_MS = 1000,
    HEARTBEAT_MS_MIN = 50,
    SETTLE_MS = 30000,
    LOWER_AFTER_MS = 10000,
    PEAK_PERIOD_MS = 600000,
    /* A member that is active for so many ticks without a report sends none. */
    UNREPORTED_TICKS = 50,
    /* The vote request of one rank reaches the next one after 1.5 round trips,
     * each at most a tick, and the ticks of two members differ by up to one. */
    RANK_TICKS = 3,
};

static const uint32_t timeouts_ms[] = {250, 500, 1000, 1500, 2000, 3000, 5000};
enum { TIMEOUT_COUNT = sizeof timeouts_ms / sizeof *timeouts_ms };

/* The least timeout of at least `ms`, or the highest one. */
static uint32_t timing_round_up(uint64_t ms)
{
    uint32_t i = 0;
    while (i + 1 < TIMEOUT_COUNT && timeouts_ms[i] < ms) {
        i++;
    }
    return timeouts_ms[i];
}

void health_timing_init(struct health *h, uint32_t tick_ms,
                        uint32_t election_ticks)
{
    h->status.heartbeat_ms = tick_ms;
    h->status.election_ms = tick_ms * election_ticks;
    h->timing.election_ms = h->status.election_ms * h->config.time_divisor;
}

/* Fewer than three voters cannot elect a leader without the old one, and a
 * witness needs time for its storage. */
bool health_timing_may_hurry(const struct health *h)
{
    const struct raft_conf_state *conf = raft_conf(h->raft);
    return conf->voter_count >= 3 && conf->witness == 0;
}

/* Followers keep the peaks, too, since each may become the leader. */
static void timing_note_peaks(struct health *h)
{
    struct health_timing *t = &h->timing;
    uint64_t period = h->now_ms / PEAK_PERIOD_MS;
    if (period != t->peak_period) {
        t->peaks_ms[1] = period == t->peak_period + 1 ? t->peaks_ms[0] : 0;
        t->peaks_ms[0] = 0;
        t->peak_period = period;
    }
    const struct raft_conf_state *conf = raft_conf(h->raft);
    for (uint32_t i = 0; i < conf->voter_count; i++) {
        const struct health_member *m = health_member(h, conf->voters[i]);
        if (m) {
            uint64_t worst = max_u64(m->stall_worst_ms, m->rtt_worst_ms);
            t->peaks_ms[0] = (uint32_t)max_u64(t->peaks_ms[0], worst);
        }
    }
}

/* Whether all voters follow this leader's timing. A voter that is down counts
 * by its last report. */
static bool timing_is_agreed(struct health *h,
                             const struct health_voters *voters)
{
    bool is_agreed = true;
    for (uint32_t i = 0; i < voters->count; i++) {
        struct health_peer *p = health_find(h, voters->list[i].id);
        if (voters->list[i].is_silent) {
            p->unreported_ticks = 0;
        } else if (p->unreported_ticks < UNREPORTED_TICKS) {
            p->unreported_ticks++;
        } else {
            p->has_report = false;
            health_add_obstacle(h, HEALTH_OBSTACLE_NO_REPORTS, p->report.id);
        }
        if (p->has_report && p->report.has_fixed_timing) {
            health_add_obstacle(h, HEALTH_OBSTACLE_FIXED_TIMING, p->report.id);
        }
        is_agreed &= p->has_report && !p->report.has_fixed_timing;
    }
    return is_agreed;
}

/* The timeout that the measurements require; see the top of this file. */
static uint32_t timing_required(const struct health *h,
                                const struct health_voters *voters)
{
    uint32_t needs_ms[RAFT_MEMBERS_MAX], rtt_ms = 0;
    if (voters->count == 0) {
        return DEFAULT_ELECTION_MS;
    }
    for (uint32_t i = 0; i < voters->count; i++) {
        const struct health_member *m = health_member(h, voters->list[i].id);
        needs_ms[i] = 0;
        if (m) {
            uint64_t fsync_us = max_u64(m->fsync_median_us,
                                        m->is_disk_slow ? m->fsync_now_us : 0);
            needs_ms[i] = timing_round_up(
                max_u64(10 * (uint64_t)m->rtt_median_ms, 2 * fsync_us / 1000));
            rtt_ms = (uint32_t)max_u64(rtt_ms, m->rtt_median_ms);
        }
    }
    /* `voters` lacks this leader. Without it, an election needs a majority of
     * the whole cluster from among them, and the fastest ones suffice. */
    uint32_t cluster_size = voters->count + 1;
    uint32_t majority = cluster_size / 2 + 1;
    uint32_t needed = majority < voters->count ? majority : voters->count;
    uint64_t ms = health_nth_least(needs_ms, voters->count, needed - 1);

    uint64_t delay_ms =
        3 * max_u64(h->timing.peaks_ms[0], h->timing.peaks_ms[1]);
    uint64_t delay_ms_max = max_u64(DEFAULT_ELECTION_MS, 20 * (uint64_t)rtt_ms);
    ms = max_u64(ms, delay_ms < delay_ms_max ? delay_ms : delay_ms_max);

    uint64_t settle_ms = max_u64(SETTLE_MS, health_leadership_rest_ms(h));
    if (!health_timing_may_hurry(h) ||
        h->now_ms - h->leader_since_ms < settle_ms) {
        ms = max_u64(ms, DEFAULT_ELECTION_MS);
    }
    return timing_round_up(ms);
}

/* The timeout rises by one step in a tick, so that a follower that misses a
 * report still gets the next heartbeat in time. */
static uint32_t timing_of_leader(struct health *h,
                                 const struct health_voters *voters)
{
    struct health_timing *t = &h->timing;
    t->is_agreed = timing_is_agreed(h, voters);
    if (!t->is_agreed) {
        return DEFAULT_ELECTION_MS;
    }
    uint32_t required = timing_required(h, voters);
    if (required >= t->election_ms) {
        t->lowerable_ms = 0;
        return required > t->election_ms ? timing_round_up(t->election_ms + 1)
                                         : required;
    }
    t->lowerable_ms = t->lowerable_ms ? t->lowerable_ms : h->now_ms;
    return h->now_ms - t->lowerable_ms >= LOWER_AFTER_MS ? required
                                                         : t->election_ms;
}

/* A term begins only after a pre-vote, so a majority is reachable. One term
 * without a leader may be a split vote; after two, the votes are too slow. */
static uint32_t timing_without_leader(struct health *h)
{
    struct health_timing *t = &h->timing;
    bool is_new_term = raft_term(h->raft) != t->term;
    bool backs_off =
        is_new_term && ++t->leaderless_terms > 2 && !HAS_BUG(LIFE_NO_BACKOFF);
    /* A candidate's own vote must be durable before its timeout. */
    uint64_t own_ms = h->own.is_disk_slow ? h->own.fsync_now_us / 500 : 0;
    uint64_t ms = max_u64(t->election_ms << backs_off, own_ms);
    return timing_round_up(max_u64(ms, DEFAULT_ELECTION_MS));
}

/* *ret_rank is 0 unless the leader's timing is in force. */
static uint32_t timing_of_follower(struct health *h, uint64_t leader,
                                   uint32_t *ret_rank)
{
    const struct health_order *order = &h->order;
    const struct health_member *of_leader = health_member(h, leader);
    *ret_rank = 0;
    if (leader && h->unreported_ticks == UNREPORTED_TICKS) {
        if (order->leader != leader) {
            health_add_obstacle(h, HEALTH_OBSTACLE_NO_REPORTS, leader);
        }
        return DEFAULT_ELECTION_MS;
    }
    h->unreported_ticks = leader ? h->unreported_ticks + 1 : 0;
    if (leader == 0 || order->leader != leader) {
        return timing_without_leader(h);
    }
    if (order->election_ms == 0) {
        if (of_leader && of_leader->has_fixed_timing) {
            health_add_obstacle(h, HEALTH_OBSTACLE_FIXED_TIMING, leader);
        }
        return DEFAULT_ELECTION_MS;
    }
    if (order->election_ms < timeouts_ms[0] ||
        order->election_ms > timeouts_ms[TIMEOUT_COUNT - 1]) {
        health_add_obstacle(h, HEALTH_OBSTACLE_BAD_TIMING, leader);
        return DEFAULT_ELECTION_MS;
    }
    *ret_rank = order->rank <= RAFT_MEMBERS_MAX ? order->rank : 0;
    return order->election_ms;
}

void health_timing_tick(struct health *h, const struct raft_status *now,
                        const struct health_voters *voters)
{
    struct health_timing *t = &h->timing;
    uint32_t rank = 0;
    if (!h->config.adapts_timing) {
        return;
    }
    timing_note_peaks(h);
    if (now->role == RAFT_LEADER) {
        t->election_ms = timing_of_leader(h, voters);
    } else {
        t->is_agreed = false;
        t->lowerable_ms = 0;
        t->election_ms = timing_of_follower(h, now->leader, &rank);
    }
    t->term = now->term;
    t->leaderless_terms = now->leader ? 0 : t->leaderless_terms;
    if (rank) {
        /* A leader steps down at most two election timeouts after the last
         * response of a majority. A leader that stalls counts no ticks, so a
         * timeout below the default does not shorten this time. */
        t->overlap_until_ms = h->order.arrived_ms +
                              2 * max_u64(t->election_ms, DEFAULT_ELECTION_MS);
    }
    t->has_rank = rank != 0;
    uint32_t heartbeat_ms =
        (uint32_t)max_u64(t->election_ms / 10, HEARTBEAT_MS_MIN);
    uint32_t ticks = t->election_ms / heartbeat_ms;
    /* The first rank waits one tick more than the timeout, because the others
     * refuse to vote before theirs has passed. */
    raft_set_election_ticks(h->raft, ticks,
                            rank ? ticks + 1 + RANK_TICKS * (rank - 1) : 0);
    h->status.heartbeat_ms = heartbeat_ms / h->config.time_divisor;
    h->status.election_ms = t->election_ms / h->config.time_divisor;
}

void health_leader_disconnected(struct health *h)
{
    if (h->timing.has_rank) {
        raft_suspect_leader(h->raft);
    }
}

uint64_t health_overlap_ms(const struct health *h)
{
    const struct health_transfer *transfer = &h->leadership.transfer;
    bool has_resigned =
        transfer->to == h->own.id && transfer->term + 1 == raft_term(h->raft);
    uint64_t until_ms = has_resigned ? 0 : h->timing.overlap_until_ms;
    uint64_t left_ms = until_ms > h->now_ms ? until_ms - h->now_ms : 0;
    return max_u64(left_ms / h->config.time_divisor, h->status.election_ms);
}
