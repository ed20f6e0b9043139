/* cofre-recover --join. The node keeps its files, and the other cluster may not
 * be reachable yet, so missing evidence leads to a warning instead of a
 * refusal. */
#include "internal.h"

/* Longer than a request to a host. */
enum { ABANDON_WAIT_MS = 5000 };

bool member_decide_abandon(const struct member_view *v,
                           struct member_decision *d)
{
    bool has_other_data = false, has_unknown = false;
    EACH_HOST(h, v) {
        has_unknown |= h->contact == MEMBER_UNKNOWN;
        has_other_data |= h->contact == MEMBER_OPAQUE ||
                          (h->contact == MEMBER_REPORTED &&
                           h->report.state == FORMATION_MEMBER);
    }
    if (!has_other_data && has_unknown && v->request_ms < ABANDON_WAIT_MS) {
        return false;
    }
    if (!has_other_data && v->start == NULL) {
        buf_append_str(&d->text,
                       "Warning: no other host with data has responded. "
                       "This node may have the only copy.\n");
    }
    return member_choose(
        d, v->request.is_confirmed ? MEMBER_ABANDON : MEMBER_GRANT, 0, NULL);
}
