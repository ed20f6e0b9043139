/*
 * Which member should lead. The leader transfers its leadership to a follower
 * that has been fit for HEALTH_SUSTAINED_MS, in this order of precedence:
 *
 *   1. its own disk has not responded for HEALTH_STUCK_MS: to any follower;
 *   2. writes on all members have waited as long for one flush of its store or
 *      log: to any follower, even one that sends no reports;
 *   3. an operator has chosen this leader within PIN_MS: to none;
 *   4. to a follower with a higher priority, unless that one's disk is slow;
 *   5. its own disk is slow: to a follower with the same priority whose disk is
 *      GAIN times as fast.
 *
 * Each member counts the changes of the leader that it sees, whatever their
 * cause. A leader rests after a change, and the rest period doubles with each
 * one. So a problem that follows the leadership causes ever fewer transfers.
 */
#include "base/bug.h"
#include "internal.h"

enum {
    GAIN = 4,
    PIN_MS = 3600000,
    REST_MS_MIN = 10000,
    REST_DOUBLINGS_MAX = 6,
    /* After this time without a change, one change is forgotten. It is longer
     * than the longest rest period, which otherwise would not last. */
    FORGET_MS = 900000,
    /* A follower is up to date if it has all entries that were committed this
     * many ticks ago, or twice as many. A tick is at least a round trip. */
    LAG_TICKS = 2,
};

/* ---- the rest period ---- */

static uint32_t leadership_recent_changes(const struct health *h)
{
    const struct health_leadership *l = &h->leadership;
    uint64_t forgotten = (h->now_ms - l->changed_ms) / FORGET_MS;
    return forgotten < l->change_count ? l->change_count - (uint32_t)forgotten
                                       : 0;
}

static void leadership_count_change(struct health *h)
{
    uint32_t count = leadership_recent_changes(h);
    h->leadership.change_count = count + (count <= REST_DOUBLINGS_MAX);
    h->leadership.changed_ms = h->now_ms;
}

uint64_t health_leadership_rest_ms(const struct health *h)
{
    uint32_t count = leadership_recent_changes(h);
    return count ? (uint64_t)REST_MS_MIN << (count - 1) : 0;
}

void health_leadership_changed(struct health *h, const struct raft_status *now)
{
    struct health_leadership *l = &h->leadership;
    bool is_transfer =
        l->transfer.to == now->leader && l->transfer.term + 1 == now->term;
    /* leadership_transfer() has counted the transfers that it began. */
    bool is_counted = is_transfer && l->transfer.from == now->id &&
                      l->transfer.reason != HEALTH_REASON_OPERATOR;
    if (h->leader != 0 && !is_counted) {
        leadership_count_change(h);
    }
    bool is_pinned = is_transfer && now->leader == now->id &&
                     l->transfer.reason == HEALTH_REASON_OPERATOR;
    l->pinned_until_ms = is_pinned ? h->now_ms + PIN_MS : 0;
    l->commits[0] = l->commits[1] = now->commit;
    if (!is_transfer) {
        l->transfer = (struct health_transfer){0};
    }
}

void health_operator_moves(struct health *h, uint64_t to)
{
    if (to == h->own.id) {
        h->leadership.pinned_until_ms = h->now_ms + PIN_MS;
        return;
    }
    h->leadership.transfer = (struct health_transfer){
        .from = h->own.id,
        .to = to,
        .term = raft_term(h->raft),
        .reason = HEALTH_REASON_OPERATOR,
    };
}

/* ---- the order of succession ---- */

/* Whether the follower could take over without delaying writes. */
static bool leadership_is_fit(const struct health *h,
                              const struct health_peer *p,
                              const struct raft_progress *progress)
{
    bool is_up_to_date = progress->state == RAFT_REPLICATE &&
                         progress->match >= h->leadership.commits[1];
    bool is_able = health_is_current(h, p) && p->report.can_lead &&
                   p->report.flush_lag == 0;
    /* Nothing is known about an etcd member's disk, so it is a last resort. */
    bool is_last_resort = !p->has_report && h->own.flush_lag;
    return (is_able || is_last_resort) && !progress->is_silent &&
           (is_up_to_date || HAS_BUG(MOVE_TO_LAGGING));
}

uint64_t health_fsync_us(const struct health_member *m)
{
    return m->fsync_now_us > m->fsync_median_us ? m->fsync_now_us
                                                : m->fsync_median_us;
}

/* Whether `a` is a better leader than `b`. Latencies count in steps of 10 ms,
 * so that noise does not change the order. */
static bool leadership_precedes(const struct health_peer *a,
                                const struct health_peer *b)
{
    const struct health_peer *both[] = {a, b};
    uint64_t keys[2][6];
    for (int i = 0; i < 2; i++) {
        const struct health_member *m = &both[i]->report;
        keys[i][0] = both[i]->fit_ms == 0;
        keys[i][1] = m->is_disk_slow;
        keys[i][2] = UINT32_MAX - m->priority;
        keys[i][3] = m->stall_worst_ms >= HEALTH_STALL_SLOW_MS;
        keys[i][4] = (health_fsync_us(m) / 1000 + m->rtt_median_ms) / 10;
        keys[i][5] = m->id;
    }
    int at = 0;
    while (at < 5 && keys[0][at] == keys[1][at]) {
        at++;
    }
    return keys[0][at] < keys[1][at];
}

/* Writes the followers in the order of succession. */
static void leadership_rank(struct health *h,
                            const struct health_voters *voters,
                            struct health_peer **ret_order)
{
    for (uint32_t i = 0; i < voters->count; i++) {
        struct health_peer *p = health_find(h, voters->list[i].id);
        if (!leadership_is_fit(h, p, &voters->list[i])) {
            p->fit_ms = 0;
        } else if (p->fit_ms == 0) {
            p->fit_ms = h->now_ms;
        }
        uint32_t at = i;
        for (; at > 0 && leadership_precedes(p, ret_order[at - 1]); at--) {
            ret_order[at] = ret_order[at - 1];
        }
        ret_order[at] = p;
    }
    for (uint32_t i = 0; i < voters->count; i++) {
        ret_order[i]->rank = i + 1;
    }
}

/* ---- transfers ---- */

/* The reason to transfer the leadership to a fit follower; HEALTH_REASON_OTHER:
 * there is none. A member that has not synced for a minute has no figures, and
 * is not known to be faster. */
static enum health_reason leadership_reason(const struct health *h,
                                            const struct health_member *to)
{
    const struct health_member *own = &h->own;
    uint64_t since_ms = h->now_ms - h->leadership.changed_ms;
    bool is_slow =
        h->slow_since_ms && h->now_ms - h->slow_since_ms >= HEALTH_SUSTAINED_MS;
    bool is_gain = is_slow && to->fsync_worst_us != 0 &&
                   own->fsync_now_us >= GAIN * health_fsync_us(to) +
                                            1000 * (uint64_t)to->rtt_median_ms;
    if (is_gain && own->fsync_now_us >= HEALTH_STUCK_MS * 1000 &&
        (h->leadership.change_count == 0 || since_ms >= REST_MS_MIN)) {
        return HEALTH_REASON_DISK;
    }
    if (since_ms < health_leadership_rest_ms(h) &&
        !HAS_BUG(MOVE_WITHOUT_REST)) {
        return HEALTH_REASON_OTHER;
    }
    if (own->flush_lag && h->now_ms - h->flush_lag_ms >= HEALTH_STUCK_MS) {
        return HEALTH_REASON_DISK;
    }
    if (h->now_ms < h->leadership.pinned_until_ms) {
        return HEALTH_REASON_OTHER;
    }
    if (to->priority > own->priority && (!to->is_disk_slow || is_gain)) {
        return HEALTH_REASON_PRIORITY;
    }
    return is_gain && to->priority == own->priority ? HEALTH_REASON_DISK
                                                    : HEALTH_REASON_OTHER;
}

/* The change is counted now, so that a transfer that fails is followed by a
 * rest period, too: it stops writes for an election timeout. */
static void leadership_transfer(struct health *h, uint64_t to,
                                enum health_reason reason)
{
    leadership_count_change(h);
    h->leadership.transfer = (struct health_transfer){
        .from = h->own.id,
        .to = to,
        .term = raft_term(h->raft),
        .reason = reason,
    };
    h->status.transfer_count++;
    h->status.transferee = to;
    h->status.transfer_reason = reason;
    raft_transfer_leader(h->raft, to);
}

void health_leadership_tick(struct health *h, const struct raft_status *now,
                            const struct health_voters *voters)
{
    struct health_leadership *l = &h->leadership;
    struct health_peer *order[RAFT_MEMBERS_MAX];
    if (h->tick_count % LAG_TICKS == 0) {
        l->commits[1] = l->commits[0];
        l->commits[0] = now->commit;
    }
    leadership_rank(h, voters, order);
    h->status.successor =
        voters->count && order[0]->fit_ms ? order[0]->report.id : 0;

    bool has_priority = h->own.priority != 0;
    for (uint32_t i = 0; i < voters->count; i++) {
        has_priority |= !order[i]->has_report || order[i]->report.priority != 0;
    }
    if (!has_priority) {
        health_add_obstacle(h, HEALTH_OBSTACLE_NO_PRIORITY, h->own.id);
    }

    /* A member that stops, or that has no store, transfers by itself. */
    if (now->transferee || !h->own.can_lead || now->uses_witness) {
        return;
    }
    for (uint32_t i = 0; i < voters->count && order[i]->fit_ms; i++) {
        enum health_reason reason = leadership_reason(h, &order[i]->report);
        if (reason != HEALTH_REASON_OTHER &&
            h->now_ms - order[i]->fit_ms >= HEALTH_SUSTAINED_MS) {
            leadership_transfer(h, order[i]->report.id, reason);
            return;
        }
    }
}
