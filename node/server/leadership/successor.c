#include "successor.h"

static bool successor_was_returned(const struct successors *s, uint64_t id)
{
    for (uint32_t i = 0; i < s->returned_count; i++) {
        if (s->returned[i] == id) {
            return true;
        }
    }
    return false;
}

uint64_t successor_next(struct successors *s, const struct raft_progress *all,
                        uint32_t count)
{
    const struct raft_progress *best = NULL;
    for (uint32_t i = 0; i < count; i++) {
        const struct raft_progress *p = &all[i];
        if (p->id != s->self && !p->is_learner &&
            !successor_was_returned(s, p->id) &&
            s->is_connected(s->ctx, p->id) &&
            (best == NULL || p->id == s->preferred ||
             (best->id != s->preferred && p->match > best->match))) {
            best = p;
        }
    }
    if (best == NULL || s->returned_count == MEMBERS_MAX) {
        return 0;
    }
    s->returned[s->returned_count++] = best->id;
    return best->id;
}
