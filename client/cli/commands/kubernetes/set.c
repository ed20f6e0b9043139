#include "set.h"

/* With this many votes, one is not needed for a quorum. */
enum { SPARE_VOTERS_MIN = 3 };

/* The planner takes equal steps in the order of its hosts, and a StatefulSet
 * can only give up its highest pod. */
static size_t set_reverse(size_t index)
{
    return SET_PODS_MAX - 1 - index;
}

size_t set_ordinal_of(const struct plan_step *step)
{
    return set_reverse(step->host);
}

static enum plan_role set_role_of(const struct set_state *s, size_t ordinal)
{
    const struct set_pod *p = &s->pods[ordinal];
    switch (s->contact) {
    case SET_ANSWERED:
        return p->role;
    case SET_READINESS_ONLY:
        return p->is_ready && ordinal < s->replicas ? ROLE_VOTER : ROLE_NONE;
    default:
        return ROLE_NONE;
    }
}

/* Whether a pod that is no member is the next to be taken out of the set, or
 * out of the record. One that still exists could yet join. */
static bool set_is_next_to_go(const struct set_state *s, size_t ordinal)
{
    return ordinal + 1 == s->replicas ||
           (ordinal + 1 == s->recorded && !s->pods[ordinal].exists);
}

static size_t set_count_votes(const struct set_state *s)
{
    size_t votes = s->other_voters + s->has_witness;
    for (size_t i = 0; i < SET_PODS_MAX; i++) {
        votes += set_role_of(s, i) == ROLE_VOTER;
    }
    return votes;
}

/* Whether each pod that has been given the new template runs with it. */
static bool set_template_starts(const struct set_state *s)
{
    for (const struct set_pod *p = s->pods; p < s->pods + s->wanted; p++) {
        if (!p->exists || p->is_terminating ||
            (!p->is_outdated && (!p->runs || p->has_crashed))) {
            return false;
        }
    }
    return true;
}

/* Without a quorum no pod is ready, whether or not its template works. */
static bool set_may_restart_without_quorum(const struct set_state *s,
                                           const struct set_pod *p)
{
    bool may_have_only_copy = !s->has_claims && p->runs;
    bool is_broken = p->has_crashed && !p->runs;
    return !may_have_only_copy && (is_broken || set_template_starts(s));
}

static bool set_may_restart(const struct set_state *s, const struct set_pod *p)
{
    bool has_spare = set_count_votes(s) >= SPARE_VOTERS_MIN;
    if (s->contact == SET_NO_QUORUM) {
        return set_may_restart_without_quorum(s, p);
    }
    /* A new pod could be the second of two voters by the time that it stops. */
    if (!p->is_ready) {
        return has_spare || !p->is_new;
    }
    /* Pods that Kubernetes is already deleting leave by themselves, which
     * invalidates the verdict on a restart. And until the record is up to date,
     * an interruption would look like a quorum that the scale-down has cost. */
    for (size_t i = s->replicas; i < s->recorded; i++) {
        if (s->pods[i].is_ready || !has_spare) {
            return false;
        }
    }
    return true;
}

/* The planner stops such a member without asking. One that runs may vote even
 * though it is not healthy, for example just after its promotion. */
static bool set_is_down(const struct set_state *s, const struct set_pod *p)
{
    if (s->contact != SET_ANSWERED || !p->role || p->is_healthy ||
        p->is_ready) {
        return false;
    }
    size_t healthy = s->other_voters - s->other_voters_down + s->has_witness;
    for (size_t i = 0; i < SET_PODS_MAX; i++) {
        healthy += s->pods[i].role == ROLE_VOTER && s->pods[i].is_healthy;
    }
    return !p->runs || healthy >= members_quorum((uint32_t)set_count_votes(s));
}

/* Fewer than three voters cannot survive a template that does not work, so the
 * surplus ones stay until it has reached all others. */
static bool set_is_wanted(const struct set_state *s, size_t ordinal)
{
    bool has_restarts = false;
    for (size_t i = 0; i < s->wanted; i++) {
        has_restarts |= s->may_restart && s->pods[i].is_outdated;
    }
    return ordinal < s->wanted ||
           (has_restarts && ordinal < SPARE_VOTERS_MIN &&
            ordinal < s->replicas && set_role_of(s, ordinal) == ROLE_VOTER);
}

static struct plan_host set_make_host(const struct set_state *s, size_t ordinal)
{
    const struct set_pod *p = &s->pods[ordinal];
    struct plan_host h = {
        .role = set_role_of(s, ordinal),
        .is_reachable = true,
        .is_installed = ordinal < s->replicas,
        .has_data = ordinal < s->recorded,
        /* Kubernetes starts the set's pods, and they join by themselves. */
        .runs = p->exists || ordinal < s->replicas,
        .serves = p->is_ready && !p->is_terminating,
    };
    /* Only an operator promotes a standby. */
    h.wanted = !set_is_wanted(s, ordinal) ? ROLE_NONE
               : h.role == ROLE_STANDBY   ? ROLE_STANDBY
                                          : ROLE_VOTER;
    h.is_down = set_is_down(s, p);
    h.is_revoked = !h.wanted && !h.role && !set_is_next_to_go(s, ordinal);
    h.is_outdated = s->may_restart && p->is_outdated && !p->is_terminating &&
                    set_may_restart(s, p);
    return h;
}

void set_make_view(const struct set_state *s, struct plan_view *ret)
{
    *ret = (struct plan_view){.has_quorum = s->contact != SET_NO_QUORUM,
                              .is_split = s->is_split,
                              .has_existed = true};
    while (ret->count < SET_PODS_MAX) {
        ret->hosts[ret->count] = set_make_host(s, set_reverse(ret->count));
        ret->count++;
    }
    for (size_t i = 0; i < s->other_voters && ret->count < MEMBERS_MAX; i++) {
        ret->hosts[ret->count++] =
            (struct plan_host){.wanted = ROLE_VOTER,
                               .role = ROLE_VOTER,
                               .is_reachable = true,
                               .has_data = true,
                               .runs = true,
                               .serves = true,
                               .is_down = i < s->other_voters_down};
    }
    bool all_serve = true;
    for (const struct plan_host *h = ret->hosts; h < ret->hosts + ret->count;
         h++) {
        all_serve &= h->role != ROLE_VOTER || (h->serves && !h->is_down);
    }
    /* Without a quorum there is nothing to interrupt, and a cluster without a
     * spare voter could otherwise never be upgraded. */
    ret->allows_downtime = !ret->has_quorum ||
                           (set_count_votes(s) < SPARE_VOTERS_MIN && all_serve);
}
