/*
 * cofre-leave: removes this member from its cluster. The pods of a StatefulSet
 * leave in the order in which Kubernetes removes them, the highest number
 * first, so that the remaining members are those that Kubernetes keeps. The
 * leader checks that each removal leaves a working quorum.
 */
#include <string.h>

#include "base/text.h"
#include "internal.h"

/* Long enough for an election, and for new connections to count as healthy. */
enum { DEADLINE_MS = 20000, TRANSFER_MS = 3000 };

/* The number in a member's name SET-NUMBER; -1: it is not of this set. */
static int64_t leave_ordinal(const struct member *m, const char *set)
{
    size_t size = strlen(set);
    uint64_t number;
    return size && strncmp(m->name, set, size) == 0 && m->name[size] == '-' &&
                   text_parse_u64(m->name + size + 1, 10, &number) == 0 &&
                   number <= INT32_MAX
               ? (int64_t)number
               : -1;
}

/* The member whose turn it is. */
static const struct member *leave_find_next(const struct member_view *v,
                                            const struct member *self)
{
    const struct member *next = self;
    EACH_LISTED(m, &v->own->members) {
        if (leave_ordinal(m, v->request.set) >
            leave_ordinal(next, v->request.set)) {
            next = m;
        }
    }
    return next;
}

/* A running voter that remains; 0: none. */
static uint64_t leave_find_successor(const struct member_view *v)
{
    const struct member_request *rq = &v->request;
    EACH_LISTED(m, &v->own->members) {
        const struct member_host *h = member_find_listed(v, m->id);
        int64_t ordinal = leave_ordinal(m, rq->set);
        if (!m->is_learner && h && h->contact >= MEMBER_OPAQUE &&
            (!rq->set[0] || (ordinal >= 0 && ordinal < rq->replicas))) {
            return m->id;
        }
    }
    return 0;
}

/* `absent`: a pod that had to leave first; NULL: none. */
static void leave_explain_deadline(const struct member_view *v,
                                   const struct member *absent, struct buf *why)
{
    if (!v->own->has_leader) {
        buf_append_str(why, MEMBER_LEADERLESS_TEXT);
        return;
    }
    buf_append_str(why, "the cluster rejected the removal: ");
    if (absent) {
        buf_printf(why, "%s also has to leave, but is not responding, and ",
                   absent->name);
    }
    buf_append_str(why, "the remaining members would have no working quorum; "
                        "start or remove those that are down first");
}

bool member_decide_leave(const struct member_view *v, struct member_decision *d)
{
    const struct members *ms = &v->own->members;
    const struct member *self = members_find(ms, v->own->member_id);
    if (v->removal >= MEMBER_REMOVAL_CONFIRMED) {
        return member_choose(d, MEMBER_GRANT, 0, NULL);
    }
    if (self == NULL || ms->count == 1) {
        buf_append_str(&d->text, self ? "this is the only node in its cluster"
                                      : "this node has not joined its cluster");
        return member_choose(d, MEMBER_REFUSE, 0, NULL);
    }
    if (!self->is_learner && members_count_voters(ms) == 1) {
        buf_append_str(&d->text, "this is the only voter in its cluster; "
                                 "promote another member first");
        return member_choose(d, MEMBER_REFUSE, 0, NULL);
    }
    const struct member *next = leave_find_next(v, self);
    const struct member_host *h = member_find_listed(v, next->id);
    /* A pod that is down cannot leave by itself. */
    bool is_turn = next == self || (h && member_is_down(h));
    if (!is_turn && (h == NULL || h->contact >= MEMBER_OPAQUE)) {
        buf_printf(&d->text, "%s has not left yet", next->name);
        return member_choose(d, MEMBER_REFUSE, 0, NULL);
    }
    if (v->request_ms >= DEADLINE_MS && v->may_propose) {
        leave_explain_deadline(v, next == self ? NULL : next, &d->text);
        return member_choose(d, MEMBER_REFUSE, 0, NULL);
    }
    if (!is_turn || !v->may_propose || !v->own->has_leader) {
        return false;
    }
    /* A transfer avoids an election. */
    if (v->is_leader && next == self && v->request_ms < TRANSFER_MS) {
        uint64_t successor = leave_find_successor(v);
        return successor && member_choose(d, MEMBER_TRANSFER, successor, NULL);
    }
    return member_choose(d, MEMBER_REMOVE, next->id, NULL);
}
