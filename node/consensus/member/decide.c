/* The order of the rules, and those that apply without a command. */
#include <assert.h>

#include "base/bug.h"
#include "internal.h"

enum {
    TEXT_BYTES_MAX = 64 << 10,
    /* An election may explain a shorter time without a leader. */
    STRANDED_MS = 5000,
    /* A member without a store waits for several elections. */
    STORELESS_MS = 20000,
};

/* ---- what Raft and the connections show ---- */

static bool member_decide_log(const struct member_view *v,
                              struct member_decision *d)
{
    if (v->superseded_by) {
        return member_choose(d, MEMBER_SUPERSEDE, v->superseded_by, NULL);
    }
    if (v->has_lost_entries) {
        return member_choose(d, MEMBER_REPLACE_SELF, 0, NULL);
    }
    if (v->told == MEMBER_TOLD_LEFT_BEHIND) {
        return member_choose(d, MEMBER_STOP_LEFT_BEHIND, 0, NULL);
    }
    return (v->removal == MEMBER_REMOVAL_SETTLED ||
            v->told == MEMBER_TOLD_REMOVED_BY_ETCD) &&
           member_choose(d, MEMBER_STOP_REMOVED, 0, NULL);
}

/* ---- a recovery on another host ---- */

/* Whether the member of `own` shows that the recovery on `h` is a mistake: the
 * cluster has removed that host, or the host runs a copy of this member. */
static bool member_objects(const struct formation_report *own,
                           const struct member_host *h)
{
    return (formation_has_retired(&own->members, &h->report.members) &&
            !HAS_BUG(LIFE_RETIRED_BELIEVED)) ||
           (h->listed_id == 0 && own->member_id == h->report.member_id);
}

/* The state has room for one rejected history, which it keeps while a host
 * reports it. */
static bool member_sees_rejected(const struct member_view *v)
{
    EACH_HOST(h, v) {
        if (v->state->rejected_history_id &&
            h->report.lineage.history.id == v->state->rejected_history_id) {
            return true;
        }
    }
    return false;
}

/* A standby that the recovery has kept needs no new copy, unless it has writes
 * that the recovered cluster lacks. */
static enum member_action member_after_recovery(const struct member_view *v,
                                                const struct member_host *h)
{
    const struct member *kept =
        members_find(&h->report.members, v->own->member_id);
    if (kept == NULL || !kept->is_standby || HAS_BUG(MEMBER_STANDBY_DROPPED)) {
        return MEMBER_STOP_LEFT_BEHIND;
    }
    enum lineage_relation relation =
        lineage_compare(&v->own->lineage, &h->report.lineage).relation;
    return relation == LINEAGE_ANCESTOR || relation == LINEAGE_SAME
               ? MEMBER_FOLLOW
               : MEMBER_SUPERSEDE;
}

/* This member may have missed the removal of the recovered host, so it asks its
 * peers first. It does not wait for the rest once a majority has not objected,
 * because that majority could accept writes. */
static bool member_decide_fencing(const struct member_view *v,
                                  const struct member_host *recovered,
                                  struct member_decision *d)
{
    const struct members *ms = &v->own->members;
    bool is_mistake = member_objects(v->own, recovered), has_unknown = false;
    uint32_t heard = 0;
    EACH_LISTED(m, ms) {
        const struct member_host *running = member_find_running(v, m->id);
        const struct member_host *listed = member_find_listed(v, m->id);
        is_mistake |= running && member_objects(&running->report, recovered);
        has_unknown |= !running && listed && listed->contact == MEMBER_UNKNOWN;
        heard += !m->is_learner && (running || m->id == v->own->member_id);
    }
    if (is_mistake) {
        uint64_t history_id = recovered->report.lineage.history.id;
        return history_id && !member_sees_rejected(v) &&
               member_choose(d, MEMBER_REJECT_RECOVERY, history_id, recovered);
    }
    /* At a new address, the host may have a copy of a member that still runs.
     */
    bool may_be_copy = recovered->listed_id == 0 &&
                       members_find(ms, recovered->report.member_id);
    if (has_unknown &&
        (heard < members_quorum(members_count_voters(ms)) || may_be_copy)) {
        d->needs_reports = true;
        return false;
    }
    return member_choose(d, member_after_recovery(v, recovered),
                         recovered->report.member_id, recovered);
}

/* ---- another branch of this history ---- */

/* Raft supersedes a branch by the messages of the other branch's leader. These
 * never arrive if the two branches disagree about the members. */
static bool member_decide_branch(const struct member_view *v,
                                 const struct member_host *h,
                                 struct member_decision *d)
{
    const struct formation_report *r = &h->report;
    bool is_removed = members_is_removed(&r->members, v->own->member_id);
    if (h->contact != MEMBER_REPORTED || !member_is_peer(v, r) ||
        !r->has_leader || !(is_removed || v->leaderless_ms >= STRANDED_MS)) {
        return false;
    }
    if (lineage_compare(&v->own->lineage, &r->lineage).relation !=
        LINEAGE_DIVERGED) {
        return is_removed && v->removal < MEMBER_REMOVAL_CONFIRMED &&
               member_choose(d, MEMBER_CONFIRM_REMOVAL, 0, h);
    }
    return member_choose(d,
                         members_find(&r->members, v->own->member_id)
                             ? MEMBER_SUPERSEDE
                             : MEMBER_STOP_LEFT_BEHIND,
                         r->member_id, h);
}

static bool member_decide_history(const struct member_view *v,
                                  struct member_decision *d)
{
    /* Without a store, this member cannot tell whether the host that rejects it
     * was replaced, so it stays for as long as it has a leader. */
    if (v->own->lacks_store) {
        return v->told == MEMBER_TOLD_HISTORY_ENDED &&
               v->leaderless_ms >= STORELESS_MS &&
               member_choose(d, MEMBER_STOP_LEFT_BEHIND, 0, NULL);
    }
    d->needs_reports |= v->leaderless_ms >= STRANDED_MS ||
                        v->removal == MEMBER_REMOVAL_REPORTED;
    EACH_HOST(h, v) {
        if (member_is_recovery(v, h) ? member_decide_fencing(v, h, d)
                                     : member_decide_branch(v, h, d)) {
            return true;
        }
    }
    return false;
}

/* ---- a separate cluster ---- */

/* Whether the host's cluster has a leader, and has never listed this member. */
static bool member_is_stranger(const struct member_view *v,
                               const struct formation_report *r)
{
    return r->state == FORMATION_MEMBER && r->has_leader &&
           !members_find(&r->members, v->own->member_id) &&
           !members_is_removed(&r->members, v->own->member_id);
}

/* Only a cluster that was never written to is given up. A member that is still
 * joining cannot know that of its cluster, but its cluster is gone if all
 * expected hosts are in another one. */
static bool member_decide_yield(const struct member_view *v,
                                struct member_decision *d)
{
    const struct member_host *other = NULL;
    if (v->own->was_written ||
        (!v->has_joined && v->state->phase != LIFECYCLE_LEARNER)) {
        return false;
    }
    EACH_HOST(h, v) {
        if (!h->is_expected) {
            continue;
        }
        if (!h->has_result ||
            (!v->has_joined && !member_is_stranger(v, &h->report))) {
            return false;
        }
        if (h->contact == MEMBER_REPORTED &&
            (!v->has_joined || member_relation(v, h) == FORMATION_YIELDS)) {
            other = h;
        }
    }
    return other && member_choose(d, MEMBER_YIELD, 0, other);
}

/* ---- promotions ---- */

static bool member_decide_join(const struct member_view *v,
                               struct member_decision *d)
{
    const struct member *self =
        members_find(&v->own->members, v->own->member_id);
    if (v->state->phase != LIFECYCLE_LEARNER || self == NULL ||
        v->own->lacks_store) {
        return false;
    }
    bool wants_vote = v->state->is_promoted &&
                      (!self->is_standby || HAS_BUG(LIFE_STANDBY_PROMOTED));
    if (!self->is_learner || (!wants_vote && v->has_flushed)) {
        return v->has_compared && member_choose(d, MEMBER_FINISH_JOIN, 0, NULL);
    }
    return wants_vote && v->own->has_leader && v->may_propose &&
           member_choose(d, MEMBER_PROMOTE, self->id, NULL);
}

/* After a takeover, --standby-of may have been deleted before all standbys are
 * back. Without a recovery, it is more likely to be missing by mistake. */
static bool member_is_near(const struct member_view *v, const struct member *m)
{
    const struct lineage *l = &v->own->lineage;
    const struct member_host *h = member_find_listed(v, m->id);
    return m->id == v->own->member_id ||
           (h && (v->own->has_other_site
                      ? h->is_own_site
                      : h->is_expected && !v->is_leader &&
                            lineage_is_recovered_from(l, l->history.parent)));
}

/* When all voters are at a standby's site, it becomes a voter, too. The leader
 * also promotes them, in turn, because older versions do not ask. */
static bool member_decide_site(const struct member_view *v,
                               struct member_decision *d)
{
    uint64_t standbys[MEMBERS_MAX];
    uint32_t count = 0;
    if (!v->own->has_leader || !v->has_joined || !v->may_propose) {
        return false;
    }
    EACH_LISTED(m, &v->own->members) {
        bool is_near = member_is_near(v, m);
        if (!m->is_learner && !is_near) {
            return false;
        }
        if (m->is_standby && is_near &&
            (v->is_leader || m->id == v->own->member_id)) {
            standbys[count++] = m->id;
        }
    }
    return count && member_choose(d, MEMBER_PROMOTE,
                                  standbys[v->proposal_count % count], NULL);
}

/* ---- the decision ---- */

static bool member_decide_request(const struct member_view *v,
                                  struct member_decision *d)
{
    d->needs_reports |= v->request.kind != MEMBER_NO_REQUEST;
    return v->request.kind == MEMBER_RECOVER ? member_decide_recovery(v, d)
           : v->request.kind == MEMBER_LEAVE ? member_decide_leave(v, d)
           : v->request.kind == MEMBER_JOIN  ? member_decide_abandon(v, d)
                                             : false;
}

/* Nothing gives up data or quorum on the word of a host that is silent. */
static void member_check_evidence(const struct member_view *v,
                                  const struct member_decision *d)
{
    assert(d->host == NULL || d->host->contact == MEMBER_REPORTED);
    switch (d->action) {
    case MEMBER_SET_ASIDE:
        assert(v->state->phase == LIFECYCLE_ABANDONED ||
               v->state->phase == LIFECYCLE_REMOVED ||
               (v->start->store == MEMBER_FILE_OPEN && !v->start->was_written));
        break;
    case MEMBER_DROP_LOG:
        assert(v->start->is_log_empty && !v->start->has_store_file);
        break;
    case MEMBER_ABANDON:
        assert(v->request.kind == MEMBER_JOIN && v->request.is_confirmed);
        break;
    case MEMBER_STOP_LEFT_BEHIND:
        assert(d->host || v->told != MEMBER_TOLD_NOTHING);
        break;
    case MEMBER_SUPERSEDE:
        assert(d->host || v->superseded_by);
        break;
    case MEMBER_YIELD:
        assert(d->host && !v->own->was_written);
        break;
    case MEMBER_FOLLOW:
        assert(d->host && member_is_recovery(v, d->host));
        break;
    case MEMBER_FORCE:
        assert(v->request.is_confirmed && !v->own->has_leader &&
               !v->own->lacks_store && v->own->survivor == v->own->member_id);
        break;
    case MEMBER_SET_STORE_ASIDE:
        assert(v->store == MEMBER_STORE_DAMAGED);
        break;
    case MEMBER_PUT_STORE_BACK:
        assert(v->start ? v->start->store == MEMBER_FILE_MISSING
                        : v->own->lacks_store);
        break;
    case MEMBER_FINISH_REPAIR:
        assert(v->has_flushed && v->has_compared);
        break;
    case MEMBER_REMOVE:
        assert(v->request.kind == MEMBER_LEAVE);
        break;
    default:
        break;
    }
}

void member_decide(const struct member_view *v, struct member_decision *ret)
{
    /* What the member cannot avoid comes before what it is asked for. */
    static bool (*const rules[])(const struct member_view *,
                                 struct member_decision *) = {
        member_decide_log,    member_decide_history, member_decide_yield,
        member_decide_pledge, member_decide_request, member_decide_join,
        member_decide_site,   member_decide_store,
    };
    *ret = (struct member_decision){.text = BUF_INIT(TEXT_BYTES_MAX)};
    enum lifecycle_phase phase = v->state->phase;
    if (v->start) {
        member_decide_start(v, ret);
    } else if (phase != LIFECYCLE_REMOVED && phase != LIFECYCLE_ABANDONED &&
               !v->state->recovers) {
        for (size_t i = 0; i < sizeof rules / sizeof *rules; i++) {
            if (rules[i](v, ret)) {
                break;
            }
        }
    }
    member_check_evidence(v, ret);
}
