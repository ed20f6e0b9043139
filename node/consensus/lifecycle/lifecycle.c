/* The phases of a data directory. */
#include "lifecycle/lifecycle.h"

#include <assert.h>

#define TO(phase) (1u << LIFECYCLE_##phase)
/* What a running member may find. */
#define FINDINGS (TO(OUTDATED) | TO(YIELDING) | TO(REMOVED) | TO(ADDED))

void lifecycle_begin_history(struct lifecycle *s, uint64_t id, int64_t revision)
{
    s->history = (struct history){
        .id = id, .parent = s->history.id, .parting_revision = revision};
    s->is_promoted = false;
    s->survivor = 0;
}

void lifecycle_enter(struct lifecycle *s, enum lifecycle_phase phase)
{
    /* MEMBER_RESUME and an operator's decisions can end any phase. */
    static const uint32_t allowed[LIFECYCLE_PHASES] = {
        [LIFECYCLE_NORMAL] = FINDINGS | TO(REQUESTED),
        /* A host without data is added if its old member is removed. */
        [LIFECYCLE_OUTDATED] = TO(REQUESTED) | TO(REMOVED) | TO(ADDED),
        [LIFECYCLE_REQUESTED] = TO(OUTDATED) | TO(ADDED) | TO(REMOVED),
        [LIFECYCLE_LEARNER] = FINDINGS | TO(REQUESTED),
        [LIFECYCLE_FORCING] = TO(OUTDATED) | TO(REQUESTED) | TO(ADDED),
        [LIFECYCLE_YIELDING] = FINDINGS | TO(REQUESTED),
    };
    const uint32_t always =
        TO(NORMAL) | TO(LEARNER) | TO(FORCING) | TO(ABANDONED);
    assert(phase == s->phase || ((allowed[s->phase] | always) >> phase & 1));
    s->phase = phase;
}
