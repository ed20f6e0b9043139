/*
 * When a member gives up its damaged store, and when it takes it back. A store
 * that still serves its undamaged keys is better than none, so it is set aside
 * only while its replacement is available.
 */
#include "base/bug.h"
#include "internal.h"

enum {
    /* How long a member without a store waits for absent members. With the
     * damaged store it could serve only serializable reads. */
    ABSENT_MS = 60000,
    /* The same for the only voter, whose cluster is down while it waits. */
    ABSENT_SOLE_VOTER_MS = 5000,
};

struct store_peers {
    uint32_t count, connected;
    uint32_t voters, connected_voters;
    uint32_t opaque; /* connected, but too old to report on their stores */
    bool has_unknown;
    const struct member_host *source; /* it can send a store; NULL: none */
};

static struct store_peers store_count_peers(const struct member_view *v)
{
    struct store_peers p = {0};
    EACH_LISTED(m, &v->own->members) {
        const struct member_host *listed = member_find_listed(v, m->id);
        const struct member_host *running = member_find_running(v, m->id);
        bool is_connected = listed && listed->is_connected;
        if (m->id == v->own->member_id) {
            continue;
        }
        p.count++;
        p.voters += !m->is_learner;
        if (!is_connected) {
            continue;
        }
        p.connected++;
        p.connected_voters += !m->is_learner;
        p.has_unknown |= listed->contact == MEMBER_UNKNOWN;
        p.opaque +=
            running ? !running->has_log_end : listed->contact == MEMBER_OPAQUE;
        if (running && running->has_log_end && !running->report.is_unready) {
            p.source = running;
        }
    }
    return p;
}

static bool store_decide_damaged(const struct member_view *v,
                                 struct member_decision *d)
{
    const struct store_peers p = store_count_peers(v);
    uint32_t quorum = members_quorum(members_count_voters(&v->own->members));
    /* The cluster must serve during the restart. With two voters, the other one
     * has to suffice. */
    if (p.connected_voters < quorum && p.connected_voters < p.voters) {
        d->repair_obstacle = "this member will repair its store as soon as a "
                             "majority of the other members is connected";
        return false;
    }
    /* Members without reports may not support a request for a store. They then
     * have to be a quorum: see server/repair/repair_snapshot.c. */
    if (v->can_rebuild || p.source || p.opaque >= quorum ||
        (p.count && HAS_BUG(MEMBER_SOURCE_ASSUMED))) {
        return member_choose(d, MEMBER_SET_STORE_ASIDE, 0, p.source);
    }
    d->needs_reports = true;
    if (!p.has_unknown) {
        d->repair_obstacle =
            "no automatic repair: no other member can send a snapshot; start "
            "one that has an intact store, or save the readable keys and "
            "restore from a backup";
    }
    return false;
}

static bool store_has_no_source(const struct member_view *v)
{
    const struct member_store_requests *r = v->store_requests;
    const struct store_peers p = store_count_peers(v);
    if (p.connected) {
        /* Each has denied twice, and the absent ones may never return. */
        return r->denial_count >= 2 * p.connected &&
               (p.connected == p.count || r->waited_ms >= ABSENT_MS);
    }
    if (p.voters == 0 && members_count_voters(&v->own->members) == 1) {
        return r->alone_ms >= ABSENT_SOLE_VOTER_MS;
    }
    /* The other voters may have found that its data is wrong. */
    return !v->state->store_differs && r->alone_ms >= ABSENT_MS;
}

bool member_decide_store(const struct member_view *v, struct member_decision *d)
{
    if (v->store_requests) {
        return store_has_no_source(v) &&
               member_choose(d, MEMBER_PUT_STORE_BACK, 0, NULL);
    }
    if (v->store == MEMBER_STORE_DAMAGED) {
        return store_decide_damaged(v, d);
    }
    return v->store == MEMBER_STORE_REPLACED && v->has_compared &&
           member_choose(d, MEMBER_FINISH_REPAIR, 0, NULL);
}
