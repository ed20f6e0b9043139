/* Compares the clusters of two hosts that are expected to belong to one. */
#include "formation/formation.h"

/* A forced recovery of `child` has removed the member that `parent` is of. That
 * member learns it from its peers, and joins again. */
static bool formation_was_left_behind(const struct formation_report *parent,
                                      const struct formation_report *child)
{
    return lineage_descends_from(&child->lineage, parent->lineage.history.id) &&
           members_is_removed(&child->members, parent->member_id);
}

static bool formation_is_separate(const struct formation_report *a,
                                  const struct formation_report *b)
{
    if (a->members.cluster_id != b->members.cluster_id) {
        return true;
    }
    if (history_differs(&a->lineage.history, &b->lineage.history)) {
        return !formation_was_left_behind(a, b) &&
               !formation_was_left_behind(b, a);
    }
    /* Ids derive from URLs, so hosts that were first known as "localhost" have
     * equal ones. */
    return a->member_id == b->member_id && a->volume != b->volume;
}

enum formation_relation formation_compare(const struct formation_report *own,
                                          const struct formation_report *other)
{
    if (other->state != FORMATION_MEMBER || other->process == own->process ||
        other->process == 0 || other->members.count == 0 ||
        own->members.count == 0) {
        return FORMATION_SAME;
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
    /* Two foundings by the same hosts: only one with a majority can add the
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
