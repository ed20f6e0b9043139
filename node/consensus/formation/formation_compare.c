/* Compares the clusters of two hosts that are expected to belong to one. */
#include "formation/formation.h"

bool formation_has_left_behind(const struct lineage *l,
                               const struct members *ms, uint64_t history_id,
                               uint64_t member_id)
{
    /* A recovery ends the old history for all: also for members that its log
     * did not have yet, and for an earlier copy of the recovered one. Older
     * versions record only the parent, which a restore has, too. */
    return lineage_is_recovered_from(l, history_id) ||
           (history_id && l->history.parent == history_id &&
            members_is_removed(ms, member_id));
}

bool formation_has_retired(const struct members *own,
                           const struct members *theirs)
{
    for (uint32_t i = 0; i < theirs->count; i++) {
        if (!theirs->list[i].is_standby &&
            members_is_removed(own, theirs->list[i].id)) {
            return true;
        }
    }
    return false;
}

static bool formation_supersedes(const struct formation_report *a,
                                 const struct formation_report *b)
{
    return formation_has_left_behind(&a->lineage, &a->members,
                                     b->lineage.history.id, b->member_id) &&
           !formation_has_retired(&b->members, &a->members);
}

static bool formation_is_separate(const struct formation_report *a,
                                  const struct formation_report *b)
{
    if (a->members.cluster_id != b->members.cluster_id) {
        return true;
    }
    if (history_differs(&a->lineage.history, &b->lineage.history)) {
        /* A member that was left behind learns it from its peers. */
        return !formation_supersedes(a, b) && !formation_supersedes(b, a);
    }
    /* Ids derive from URLs, so hosts that were first known as "localhost" have
     * equal ones. */
    return a->member_id == b->member_id && a->volume != b->volume;
}

/* Whether `other` has a leader although it was left behind, or on a
 * different branch from the leader of `own`. It may know none of the hosts that
 * could tell it so. */
static bool formation_serves_apart(const struct formation_report *own,
                                   const struct formation_report *other)
{
    if (!other->has_leader ||
        own->members.cluster_id != other->members.cluster_id) {
        return false;
    }
    if (history_differs(&own->lineage.history, &other->lineage.history)) {
        return formation_has_left_behind(&own->lineage, &own->members,
                                         other->lineage.history.id,
                                         other->member_id);
    }
    return own->has_leader &&
           lineage_compare(&own->lineage, &other->lineage).relation ==
               LINEAGE_DIVERGED;
}

enum formation_relation formation_compare(const struct formation_report *own,
                                          const struct formation_report *other)
{
    if (other->state != FORMATION_MEMBER || other->process == own->process ||
        other->process == 0 || other->members.count == 0 ||
        own->members.count == 0) {
        return FORMATION_SAME;
    }
    if (formation_serves_apart(own, other)) {
        return FORMATION_CONFLICT;
    }
    if (!formation_is_separate(own, other)) {
        return own->member_id == other->member_id ? FORMATION_COPY
                                                  : FORMATION_SAME;
    }
    if (own->was_written || other->was_written) {
        return own->was_written && other->was_written ? FORMATION_CONFLICT
               : own->was_written                     ? FORMATION_STAYS
                                                      : FORMATION_YIELDS;
    }
    /* Two bootstraps by the same hosts: only one with a majority can add the
     * hosts of the other. */
    if (own->members.cluster_id == other->members.cluster_id &&
        own->members.count > 1 && !(own->has_leader && other->has_leader)) {
        return other->has_leader ? FORMATION_YIELDS : FORMATION_STAYS;
    }
    /* Both are empty: any order will do that all hosts of both clusters agree
     * on. */
    bool yields = own->members.count != other->members.count
                      ? own->members.count < other->members.count
                  : own->members.cluster_id != other->members.cluster_id
                      ? own->members.cluster_id > other->members.cluster_id
                  : own->lineage.history.id && other->lineage.history.id
                      ? own->lineage.history.id > other->lineage.history.id
                      : own->volume > other->volume;
    return yields ? FORMATION_YIELDS : FORMATION_STAYS;
}
