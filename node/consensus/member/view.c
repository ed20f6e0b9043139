/* Questions about the view that several rules ask. */
#include "internal.h"

/* A busy host may miss one request. */
enum { DOWN_FAILURES = 2 };

bool member_is_peer(const struct member_view *v,
                    const struct formation_report *r)
{
    return r->state == FORMATION_MEMBER &&
           r->members.cluster_id == v->own->members.cluster_id &&
           !history_differs(&v->state->history, &r->lineage.history);
}

bool member_is_recovery(const struct member_view *v,
                        const struct member_host *h)
{
    const struct formation_report *r = &h->report;
    uint64_t history_id = r->lineage.history.id;
    return h->contact == MEMBER_REPORTED && r->state == FORMATION_MEMBER &&
           r->members.cluster_id == v->own->members.cluster_id &&
           !member_is_peer(v, r) &&
           (history_id == 0 || history_id != v->state->rejected_history_id) &&
           formation_has_left_behind(&r->lineage, &r->members,
                                     v->state->history.id, v->own->member_id);
}

const struct member_host *member_find_running(const struct member_view *v,
                                              uint64_t id)
{
    EACH_HOST(h, v) {
        if (h->contact == MEMBER_REPORTED && member_is_peer(v, &h->report) &&
            h->report.member_id == id) {
            return h;
        }
    }
    return NULL;
}

const struct member_host *member_find_listed(const struct member_view *v,
                                             uint64_t id)
{
    EACH_HOST(h, v) {
        if (h->listed_id == id) {
            return h;
        }
    }
    return NULL;
}

bool member_is_down(const struct member_host *h)
{
    return h->contact == MEMBER_SILENT && h->failure_count >= DOWN_FAILURES;
}

bool member_choose(struct member_decision *d, enum member_action action,
                   uint64_t id, const struct member_host *evidence)
{
    d->action = action;
    d->id = id;
    d->host = evidence;
    return true;
}

enum formation_relation member_relation(const struct member_view *v,
                                        const struct member_host *h)
{
    uint64_t history_id = h->report.lineage.history.id;
    if (history_id && history_id == v->state->rejected_history_id) {
        return FORMATION_CONFLICT;
    }
    /* This member may have missed the first writes of its cluster. */
    struct formation_report own = *v->own;
    EACH_HOST(other, v) {
        own.was_written |= other != h && member_is_peer(v, &other->report) &&
                           other->report.was_written;
    }
    return formation_compare(&own, &h->report);
}
