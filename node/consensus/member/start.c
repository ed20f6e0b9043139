/* The rules for a node that does not run yet. */
#include "base/bug.h"
#include "internal.h"

/* The votes and acknowledgements in the log are not all that the member has
 * given, so it must not continue as the same member. */
static enum member_action member_start_replace(const struct member_start *f)
{
    return f->is_irreplaceable || f->forces ? MEMBER_FAIL_LOG : MEMBER_REPLACE;
}

static enum member_action member_start_without_log(const struct member_start *f)
{
    if (!f->is_automatic || f->has_store_file || f->is_bootstrap_member) {
        return MEMBER_CREATE_LOG;
    }
    return f->reports ? MEMBER_FORM : MEMBER_ASK_HOSTS;
}

static enum member_action member_start_find_store(const struct member_start *f)
{
    if (f->store != MEMBER_FILE_MISSING) {
        return f->store == MEMBER_FILE_READY ? MEMBER_OPEN_STORE
                                             : MEMBER_CHECK_STORE;
    }
    return f->can_rebuild ? MEMBER_REBUILD_STORE
           : f->has_peers ? MEMBER_REQUEST_STORE
                          : MEMBER_PUT_STORE_BACK;
}

static enum member_action member_start_with_store(const struct lifecycle *s,
                                                  const struct member_start *f)
{
    if (f->forces || s->phase == LIFECYCLE_FORCING) {
        return MEMBER_BEGIN_HISTORY;
    }
    if (f->log == MEMBER_LOG_SHORT && !HAS_BUG(LIFE_SHORT_LOG_SERVED)) {
        return f->is_irreplaceable ? MEMBER_FAIL_LOG : MEMBER_MARK_OUTDATED;
    }
    if (s->phase == LIFECYCLE_YIELDING) {
        return f->was_written ? MEMBER_RESUME : MEMBER_SET_ASIDE;
    }
    return MEMBER_SERVE;
}

static enum member_action member_start_step(const struct lifecycle *s,
                                            const struct member_start *f)
{
    if ((s->phase == LIFECYCLE_ABANDONED && !f->forces) ||
        (s->phase == LIFECYCLE_REMOVED && f->is_automatic)) {
        return MEMBER_SET_ASIDE;
    }
    if (s->phase == LIFECYCLE_SALVAGED && !f->forces) {
        return MEMBER_FAIL_SALVAGED;
    }
    /* Members that were left behind may be a majority of their old
     * configuration, and would acknowledge writes again. */
    if (s->phase == LIFECYCLE_REMOVED && s->is_left_behind && !f->forces) {
        return MEMBER_FAIL_LEFT_BEHIND;
    }
    /* A forced recovery may make a removed node a member again. Otherwise the
     * peers report the removal again. */
    if (s->phase == LIFECYCLE_REMOVED || s->phase == LIFECYCLE_CONTRADICTED) {
        return MEMBER_RESUME;
    }
    if (f->log == MEMBER_LOG_UNREAD) {
        return MEMBER_OPEN_LOG;
    }
    /* Without a store, such a member has promised nothing. */
    if (f->log == MEMBER_LOG_UNFINISHED) {
        return f->is_automatic && !f->has_store_file ? MEMBER_DROP_LOG
                                                     : MEMBER_FAIL_LOG;
    }
    if (s->phase == LIFECYCLE_ADDED) {
        return f->log == MEMBER_LOG_OPEN && f->is_log_empty &&
                       f->log_member_id == s->member_id
                   ? MEMBER_RESUME
                   : MEMBER_BEGIN_LOG;
    }
    if (f->log == MEMBER_LOG_ABSENT) {
        return member_start_without_log(f);
    }
    bool is_outdated =
        s->phase == LIFECYCLE_OUTDATED || s->phase == LIFECYCLE_REQUESTED;
    if (f->log == MEMBER_LOG_DAMAGED || (is_outdated && !f->forces)) {
        return member_start_replace(f);
    }
    return f->store == MEMBER_FILE_OPEN ? member_start_with_store(s, f)
                                        : member_start_find_store(f);
}

/* A name that no longer resolves does not show that a container has stopped,
 * but the lock of its log does. */
static bool member_may_inherit(const struct lifecycle *s,
                               const struct member_start *f)
{
    const struct member_directory *orphan = f->orphan;
    bool has_data = f->has_store_file || f->log != MEMBER_LOG_ABSENT;
    return (!has_data || f->has_left || s->phase == LIFECYCLE_REMOVED) &&
           orphan->has_store_file && !orphan->has_left &&
           orphan->phase != LIFECYCLE_REMOVED && !orphan->is_locked;
}

void member_decide_start(const struct member_view *v, struct member_decision *d)
{
    const struct member_start *f = v->start;
    if (v->request.kind == MEMBER_JOIN) {
        member_decide_abandon(v, d);
    } else if (f->orphan) {
        d->action =
            member_may_inherit(v->state, f) ? MEMBER_INHERIT : MEMBER_WAIT;
    } else {
        d->action = member_start_step(v->state, f);
    }
    if (d->action == MEMBER_FORM) {
        formation_decide(f->formation, f->reports, f->now_ms, &d->formation);
    }
}
