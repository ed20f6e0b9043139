/*
 * Reports between members: raftpb's messages carry a pbr.Health. The leader
 * adds one to a single heartbeat of each tick, since linearizable reads cause
 * many more, and a follower to its response to that heartbeat.
 */
#include <stdlib.h>

#include "base/mem.h"
#include "internal.h"
#include "proto/raft.pb-c.h"

/* An entry of pbr.Health.members takes at most 71 bytes. */
enum { REPORT_BYTES_MAX = 16384 };

/* ---- sending ---- */

static Pbr__MemberHealth report_of_member(const struct health_member *m)
{
    Pbr__MemberHealth to = PBR__MEMBER_HEALTH__INIT;
#define REPORT_SET(field) (to.field = m->field, to.has_##field = m->field != 0)
    REPORT_SET(id);
    REPORT_SET(priority);
    REPORT_SET(can_lead);
    REPORT_SET(has_fixed_timing);
    REPORT_SET(is_disk_slow);
    REPORT_SET(fsync_now_us);
    REPORT_SET(fsync_median_us);
    REPORT_SET(fsync_worst_us);
    REPORT_SET(stall_worst_ms);
    REPORT_SET(rtt_median_ms);
    REPORT_SET(rtt_worst_ms);
    REPORT_SET(flush_lag);
#undef REPORT_SET
    return to;
}

/* Completes `report` by this member, and with `has_table` by all others whose
 * reports are recent. */
static struct bytes *report_pack(const struct health *h, Pbr__Health *report,
                                 bool has_table)
{
    Pbr__MemberHealth members[RAFT_MEMBERS_MAX + 1];
    Pbr__MemberHealth *list[RAFT_MEMBERS_MAX + 1];
    size_t count = 0;
    members[count++] = report_of_member(&h->own);
    for (uint32_t i = 0; has_table && i < h->peer_count; i++) {
        if (health_is_current(h, &h->peers[i])) {
            members[count++] = report_of_member(&h->peers[i].report);
        }
    }
    for (size_t i = 0; i < count; i++) {
        list[i] = &members[i];
    }
    report->n_members = count;
    report->members = list;
    struct bytes *packed = bytes_new(pbr__health__get_packed_size(report));
    pbr__health__pack(report, packed->data);
    report->members = NULL;
    return packed;
}

static struct bytes *report_for_heartbeat(struct health *h,
                                          struct health_peer *p)
{
    const struct health_transfer *transfer = &h->leadership.transfer;
    Pbr__Health report = PBR__HEALTH__INIT;
    bool has_table = h->now_ms >= p->table_due_ms;
    report.sent_ms = h->now_ms;
    report.election_ms = h->timing.is_agreed ? h->timing.election_ms : 0;
    report.rank =
        health_timing_may_hurry(h) && h->timing.is_agreed ? p->rank : 0;
    report.has_sent_ms = report.has_election_ms = report.has_rank = true;
    report.replicated_index = raft_replicated_index(h->raft);
    report.has_replicated_index = true;
    report.majority_lag = h->majority.lag;
    report.has_majority_lag = h->majority.lag != 0;
    if (transfer->to == h->own.id) {
        report.reason = transfer->reason;
        report.predecessor = transfer->from;
        report.has_reason = report.has_predecessor = true;
    }
    if (has_table) {
        p->table_due_ms = h->now_ms + HEALTH_SECOND_MS;
    }
    return report_pack(h, &report, has_table);
}

void health_attach(struct health *h, uint64_t now_ms, struct raft_message *m)
{
    const struct health_transfer *transfer = &h->leadership.transfer;
    Pbr__Health report = PBR__HEALTH__INIT;
    if (m->type == RAFT_MSG_HEARTBEAT) {
        struct health_peer *p = health_find(h, m->to);
        if (p && p->sent_tick != h->tick_count) {
            p->sent_tick = h->tick_count;
            health_set_time(h, now_ms);
            m->health = report_for_heartbeat(h, p);
        }
    } else if (m->type == RAFT_MSG_HEARTBEAT_RESP && h->order.sent_ms &&
               m->to == h->order.leader) {
        report.sent_ms = h->order.sent_ms;
        report.has_sent_ms = true;
        h->order.sent_ms = 0;
        m->health = report_pack(h, &report, false);
    } else if (m->type == RAFT_MSG_TIMEOUT_NOW) {
        report.reason = transfer->reason;
        report.has_reason = transfer->to == m->to && transfer->term == m->term;
        m->health = report_pack(h, &report, false);
    }
}

/* ---- receiving ---- */

/* Only the leader knows round-trip times: `has_rtt` is false for a report that
 * a follower has made. */
static void report_read_member(const Pbr__MemberHealth *from, bool has_rtt,
                               struct health_member *to)
{
    to->priority = from->priority;
    to->can_lead = from->can_lead;
    to->has_fixed_timing = from->has_fixed_timing;
    to->is_disk_slow = from->is_disk_slow;
    to->fsync_now_us = from->fsync_now_us;
    to->fsync_median_us = from->fsync_median_us;
    to->fsync_worst_us = from->fsync_worst_us;
    to->stall_worst_ms = from->stall_worst_ms;
    to->flush_lag = from->flush_lag;
    if (has_rtt) {
        to->rtt_median_ms = from->rtt_median_ms;
        to->rtt_worst_ms = from->rtt_worst_ms;
    }
}

static void report_read_members(struct health *h, const Pbr__Health *report,
                                const struct raft_message *m)
{
    bool is_from_leader = m->type != RAFT_MSG_HEARTBEAT_RESP;
    for (size_t i = 0; i < report->n_members; i++) {
        const Pbr__MemberHealth *it = report->members[i];
        struct health_peer *p = health_find(h, it->id);
        if (p && (is_from_leader || it->id == m->from)) {
            report_read_member(it, is_from_leader, &p->report);
            p->has_report = p->is_new = true;
        } else if (it->id == h->own.id && is_from_leader) {
            h->own.rtt_median_ms = it->rtt_median_ms;
            h->own.rtt_worst_ms = it->rtt_worst_ms;
        }
    }
}

static enum health_reason report_reason(const Pbr__Health *report)
{
    return report->reason <= HEALTH_REASON_PRIORITY
               ? (enum health_reason)report->reason
               : HEALTH_REASON_OTHER;
}

static void report_read(struct health *h, const Pbr__Health *report,
                        const struct raft_message *m)
{
    struct health_peer *p = health_find(h, m->from);
    report_read_members(h, report, m);
    h->has_news = true;
    if (m->type == RAFT_MSG_HEARTBEAT) {
        /* Of several heartbeats in one pass the first has waited longest. */
        bool is_waiting = h->order.leader == m->from && h->order.sent_ms;
        h->order = (struct health_order){
            .leader = m->from,
            .is_new = true,
            .sent_ms = is_waiting ? h->order.sent_ms : report->sent_ms,
            .election_ms = report->election_ms,
            .rank = report->rank,
            .has_replicated_index = report->has_replicated_index,
            .replicated_index = report->replicated_index,
            .majority_lag = report->majority_lag,
        };
        if (report->predecessor && h->leadership.transfer.term < m->term) {
            h->leadership.transfer = (struct health_transfer){
                .from = report->predecessor,
                .to = m->from,
                .term = m->term - 1,
                .reason = report_reason(report),
            };
        }
    } else if (m->type == RAFT_MSG_TIMEOUT_NOW) {
        h->leadership.transfer.reason = report_reason(report);
    } else if (p && p->echo_ms == 0 && m->term == raft_term(h->raft)) {
        /* A response of another term may repeat the clock of an earlier
         * process. Of several responses the first has waited longest. */
        p->echo_ms = report->sent_ms;
    }
}

void health_receive(struct health *h, const struct raft_message *m)
{
    bool may_report = m->type == RAFT_MSG_HEARTBEAT ||
                      m->type == RAFT_MSG_HEARTBEAT_RESP ||
                      m->type == RAFT_MSG_TIMEOUT_NOW;
    if (!may_report || m->term < raft_term(h->raft)) {
        return;
    }
    if (m->type == RAFT_MSG_TIMEOUT_NOW) {
        /* A leader without reports gives no reason, so an operator may have
         * asked for the transfer. */
        h->leadership.transfer = (struct health_transfer){
            .from = m->from,
            .to = h->own.id,
            .term = m->term,
            .reason = HEALTH_REASON_OPERATOR,
        };
    }
    if (m->health == NULL || m->health->size > REPORT_BYTES_MAX) {
        return;
    }
    Pbr__Health *report =
        pbr__health__unpack(NULL, m->health->size, m->health->data);
    if (report) {
        report_read(h, report, m);
        pbr__health__free_unpacked(report, NULL);
    }
}

void health_received(struct health *h, uint64_t now_ms)
{
    if (!h->has_news) {
        return;
    }
    h->has_news = false;
    health_set_time(h, now_ms);
    if (h->order.is_new) {
        h->order.is_new = false;
        h->order.arrived_ms = h->now_ms;
        h->unreported_ticks = 0;
    }
    for (uint32_t i = 0; i < h->peer_count; i++) {
        struct health_peer *p = &h->peers[i];
        if (p->is_new) {
            p->is_new = false;
            p->reported_ms = h->now_ms;
            p->unreported_ticks = 0;
        }
        if (p->echo_ms && p->echo_ms <= h->now_ms) {
            p->rtt = p->rtt ? p->rtt : mem_zalloc(sizeof *p->rtt);
            health_series_add(p->rtt, h->now_ms, h->now_ms - p->echo_ms);
        }
        p->echo_ms = 0;
    }
}

bool health_replicated_index(const struct health *h, uint64_t *ret_index)
{
    struct raft_status now;
    raft_get_status(h->raft, &now);
    bool leads = now.role == RAFT_LEADER;
    if (!leads &&
        (h->order.leader != now.leader || !h->order.has_replicated_index)) {
        return false;
    }
    *ret_index =
        leads ? raft_replicated_index(h->raft) : h->order.replicated_index;
    return true;
}
