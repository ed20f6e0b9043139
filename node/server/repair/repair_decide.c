/* The rules for a damaged store. See repair_decide.h. */
#include "repair_decide.h"

enum repair_action repair_decide(const struct repair_damaged *d)
{
    if (!d->others_have_quorum) {
        return REPAIR_AWAIT_QUORUM;
    }
    return d->log_is_complete || d->peer_has_store ? REPAIR_SET_ASIDE
                                                   : REPAIR_AWAIT_SOURCE;
}

bool repair_decide_put_back(const struct repair_waiting *w)
{
    if (w->connected_count) {
        /* Each has denied twice, and the absent ones may never return. */
        return w->denial_count >= 2 * w->connected_count &&
               (w->connected_count >= w->peer_count ||
                w->waited_ms >= REPAIR_ABSENT_MS);
    }
    if (w->is_sole_voter) {
        return w->alone_ms >= REPAIR_ABSENT_SOLE_VOTER_MS;
    }
    /* The other voters may have found that its data is wrong. */
    return !w->store_differs && w->alone_ms >= REPAIR_ABSENT_MS;
}
