/* The phases of a data directory, and the steps of a start. */
#include "lifecycle/lifecycle.h"

#include <assert.h>

#include "base/bug.h"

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
    /* Each phase may also end in NORMAL, LEARNER or FORCING, by
     * LIFECYCLE_RESUME or by an operator's decision. */
    static const uint32_t allowed[LIFECYCLE_PHASES] = {
        [LIFECYCLE_NORMAL] = FINDINGS | TO(REQUESTED),
        /* A host without data is added if its old member is removed. */
        [LIFECYCLE_OUTDATED] = TO(REQUESTED) | TO(REMOVED) | TO(ADDED),
        [LIFECYCLE_REQUESTED] = TO(OUTDATED) | TO(ADDED) | TO(REMOVED),
        [LIFECYCLE_LEARNER] = FINDINGS | TO(REQUESTED),
        [LIFECYCLE_FORCING] = TO(OUTDATED) | TO(REQUESTED) | TO(ADDED),
        [LIFECYCLE_YIELDING] = FINDINGS | TO(REQUESTED),
    };
    const uint32_t always = TO(NORMAL) | TO(LEARNER) | TO(FORCING);
    assert(phase == s->phase || ((allowed[s->phase] | always) >> phase & 1));
    s->phase = phase;
}

/* The votes and acknowledgements in the log are not all that the member has
 * given, so it must not continue as the same member. */
static enum lifecycle_step lifecycle_replace(const struct lifecycle_facts *f)
{
    return f->is_irreplaceable || f->forces ? LIFECYCLE_REFUSE_LOG
                                            : LIFECYCLE_REPLACE;
}

static enum lifecycle_step lifecycle_with_store(const struct lifecycle *s,
                                                const struct lifecycle_facts *f)
{
    if (f->forces || s->phase == LIFECYCLE_FORCING) {
        return LIFECYCLE_FORCE;
    }
    if (f->log == LIFECYCLE_LOG_SHORT && !HAS_BUG(LIFE_SHORT_LOG_SERVED)) {
        return f->is_irreplaceable ? LIFECYCLE_REFUSE_LOG
                                   : LIFECYCLE_MARK_OUTDATED;
    }
    if (s->phase == LIFECYCLE_YIELDING) {
        return f->was_written ? LIFECYCLE_RESUME : LIFECYCLE_SET_ASIDE;
    }
    return LIFECYCLE_SERVE;
}

enum lifecycle_step lifecycle_decide(const struct lifecycle *s,
                                     const struct lifecycle_facts *f)
{
    bool has_data = f->log != LIFECYCLE_LOG_ABSENT || f->has_store_file;
    if ((s->phase == LIFECYCLE_ABANDONED && !f->forces) ||
        (s->phase == LIFECYCLE_REMOVED && f->is_automatic)) {
        return LIFECYCLE_SET_ASIDE;
    }
    if (s->phase == LIFECYCLE_SALVAGED && !f->forces) {
        return LIFECYCLE_REFUSE_SALVAGED;
    }
    /* Members that were left behind may be a majority of their old
     * configuration, and would acknowledge writes again. */
    if (s->phase == LIFECYCLE_REMOVED && s->is_left_behind && !f->forces) {
        return LIFECYCLE_REFUSE_LEFT_BEHIND;
    }
    /* A forced recovery may make a removed node a member again. Otherwise the
     * peers report the removal again. */
    if (s->phase == LIFECYCLE_REMOVED || s->phase == LIFECYCLE_CONTRADICTED) {
        return LIFECYCLE_RESUME;
    }
    if (f->log == LIFECYCLE_LOG_UNREAD) {
        return LIFECYCLE_OPEN_LOG;
    }
    if (s->phase == LIFECYCLE_ADDED) {
        return f->log == LIFECYCLE_LOG_OPEN && f->is_log_empty &&
                       f->log_member_id == s->member_id
                   ? LIFECYCLE_RESUME
                   : LIFECYCLE_BEGIN_LOG;
    }
    if (f->log == LIFECYCLE_LOG_ABSENT) {
        return f->is_automatic && !has_data && !f->is_bootstrap_member
                   ? LIFECYCLE_FORM
                   : LIFECYCLE_CREATE_LOG;
    }
    bool is_outdated =
        s->phase == LIFECYCLE_OUTDATED || s->phase == LIFECYCLE_REQUESTED;
    if (f->log == LIFECYCLE_LOG_DAMAGED || (is_outdated && !f->forces)) {
        return lifecycle_replace(f);
    }
    return f->is_store_open ? lifecycle_with_store(s, f) : LIFECYCLE_OPEN_STORE;
}
