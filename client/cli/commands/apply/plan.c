#include "plan.h"

#define EACH_HOST(h, v)                                                       \
    for (const struct plan_host *h = (v)->hosts; h < (v)->hosts + (v)->count; \
         h++)

struct planner {
    const struct plan_view *view;
    struct plan *plan;
    /* Keeps every step that changes the members or stops one from running. */
    enum plan_obstacle gate;
};

static void plan_add(struct planner *p, enum plan_action action,
                     const struct plan_host *h, enum plan_obstacle obstacle)
{
    p->plan->steps[p->plan->count++] = (struct plan_step){
        action, h ? (size_t)(h - p->view->hosts) : 0, obstacle};
}

/* Adds a step that waits for all earlier ones. */
static void plan_add_last(struct planner *p, enum plan_action action,
                          const struct plan_host *h,
                          enum plan_obstacle obstacle)
{
    plan_add(p, action, h,
             p->gate          ? p->gate
             : p->plan->count ? PLAN_EARLIER_STEP
                              : obstacle);
}

static bool plan_is_leaving(const struct plan_host *h)
{
    return h->wanted == ROLE_NONE && !h->is_revoked;
}

/* A member learns of other hosts from the cluster, and needs no list. */
static bool plan_needs_restart(const struct plan_host *h)
{
    return h->runs && (h->is_outdated || (h->has_old_list && !h->serves &&
                                          (!h->has_data || !h->role)));
}

static bool plan_must_be_launched(const struct plan_host *h)
{
    return h->wanted && h->is_reachable && !h->has_data &&
           (!h->runs || plan_needs_restart(h));
}

/* It has all that it needs, and is still starting or joining. */
static bool plan_is_pending(const struct plan_host *h)
{
    return h->wanted && h->runs && !plan_needs_restart(h) &&
           (!h->serves || h->role < ROLE_STANDBY);
}

static void plan_add_pending(struct planner *p)
{
    EACH_HOST(h, p->view) {
        if (plan_is_pending(h)) {
            plan_add(p, PLAN_AWAIT, h, PLAN_NOT_SERVING);
        }
    }
}

/* ---- no host has data ---- */

static void plan_creation(struct planner *p)
{
    const struct plan_view *v = p->view;
    EACH_HOST(h, v) {
        if (h->wanted && !h->is_reachable) {
            p->plan->refusal = PLAN_UNSEEN;
            return;
        }
    }
    if (v->has_existed && !v->restores) {
        p->plan->refusal = PLAN_DATA_LOST;
        return;
    }
    /* The others would wait for these hosts. */
    EACH_HOST(h, v) {
        if (plan_is_leaving(h)) {
            plan_add_last(p, h->is_installed ? PLAN_RETIRE : PLAN_REVOKE, h, 0);
        }
    }
    EACH_HOST(h, v) {
        if (h->wanted == ROLE_VOTER && plan_must_be_launched(h)) {
            plan_add_last(p, PLAN_CREATE, h, 0);
        } else if (h->runs && h->needs_files) {
            plan_add_last(p, PLAN_UPDATE, h, 0);
        }
    }
    plan_add_pending(p);
    EACH_HOST(h, v) {
        if (h->wanted == ROLE_STANDBY && plan_must_be_launched(h)) {
            plan_add(p, PLAN_JOIN, h, PLAN_EARLIER_STEP);
        }
    }
}

/* ---- the cluster exists ---- */

/* Two operators cannot both hold the locks of a majority. */
static enum plan_obstacle plan_gate(const struct plan_view *v)
{
    uint32_t voters = 0, reached = 0;
    EACH_HOST(h, v) {
        voters += h->role == ROLE_VOTER;
        reached += h->role == ROLE_VOTER && h->is_reachable;
    }
    return !v->has_quorum                     ? PLAN_NO_QUORUM
           : reached < members_quorum(voters) ? PLAN_MINORITY
                                              : PLAN_READY;
}

/* These steps take nothing away, so they need no quorum. */
static void plan_upkeep(struct planner *p)
{
    const struct plan_view *v = p->view;
    bool may_be_rejected = false; /* the new certificates */
    EACH_HOST(h, v) {
        may_be_rejected |= h->has_data && !h->serves && !h->needs_certificate &&
                           plan_is_pending(h);
    }
    EACH_HOST(h, v) {
        if (h->runs && h->needs_files && !h->has_left) {
            plan_add(p, PLAN_UPDATE, h,
                     may_be_rejected && h->serves && h->needs_certificate
                         ? PLAN_EARLIER_STEP
                         : 0);
        }
    }
    EACH_HOST(h, v) {
        if (h->has_data && !h->runs && !h->has_left &&
            (h->wanted || !v->has_quorum)) {
            plan_add(p, PLAN_START, h, 0);
        }
    }
    if (v->recovers && !v->has_quorum) {
        plan_add(p, PLAN_RECOVER, NULL, p->plan->count ? PLAN_EARLIER_STEP : 0);
    }
    if (v->users_differ) {
        plan_add(p, PLAN_USERS, NULL, 0);
    }
}

/* Broken hosts come first, so that a corrected setting repairs them, and so
 * that a dead member does not keep the cluster from adding one. */
static void plan_repairs(struct planner *p)
{
    const struct plan_view *v = p->view;
    EACH_HOST(h, v) {
        if (plan_is_leaving(h) && h->role && h->is_down) {
            plan_add(p, PLAN_REMOVE, h, p->gate);
        } else if (h->wanted && h->has_left && h->has_data) {
            plan_add(p, PLAN_RETIRE, h,
                     p->gate   ? p->gate
                     : h->role ? PLAN_STILL_UP
                               : 0);
        } else if (h->wanted && h->has_data && plan_needs_restart(h) &&
                   !h->serves &&
                   (v->allows_downtime ||
                    (v->has_quorum && (h->is_down || h->role != ROLE_VOTER)))) {
            plan_add(p, PLAN_REPAIR, h, 0);
        }
    }
}

static bool plan_has_step(const struct planner *p, enum plan_action action,
                          const struct plan_host *h)
{
    for (size_t i = 0; i < p->plan->count; i++) {
        const struct plan_step *s = &p->plan->steps[i];
        if (s->action == action && &p->view->hosts[s->host] == h) {
            return true;
        }
    }
    return false;
}

/* Hosts without data form a cluster of their own if they list no voter. */
static void plan_additions(struct planner *p)
{
    const struct plan_view *v = p->view;
    bool lists_voter = false;
    EACH_HOST(h, v) {
        if (h->wanted == ROLE_VOTER && h->role == ROLE_STANDBY && h->serves) {
            plan_add(p, PLAN_PROMOTE, h, p->gate);
        }
        lists_voter |= h->role == ROLE_VOTER && h->wanted != ROLE_STANDBY;
    }
    plan_add_pending(p);
    /* Members that have lost their data precede new voters and standbys. */
    for (int turn = 0; turn < 3; turn++) {
        EACH_HOST(h, v) {
            int own = h->role == ROLE_VOTER     ? 0
                      : h->wanted == ROLE_VOTER ? 1
                                                : 2;
            if (own == turn && plan_must_be_launched(h)) {
                plan_add_last(p, PLAN_JOIN, h,
                              lists_voter ? 0 : PLAN_NO_VOTER_LISTED);
            }
        }
    }
}

/* A node that does not serve goes first, because no other one could stop. */
static void plan_restarts(struct planner *p)
{
    const struct plan_view *v = p->view;
    for (int serves = 0; serves < 2; serves++) {
        EACH_HOST(h, v) {
            if (!h->wanted || !h->has_data || h->serves != serves ||
                !plan_needs_restart(h) || plan_has_step(p, PLAN_REPAIR, h)) {
                continue;
            }
            bool is_free =
                v->allows_downtime || (v->has_quorum && h->role != ROLE_VOTER);
            plan_add_last(p, is_free ? PLAN_REPAIR : PLAN_RESTART, h,
                          !is_free && v->has_no_spare ? PLAN_NO_SPARE : 0);
        }
    }
}

static void plan_departures(struct planner *p)
{
    const struct plan_view *v = p->view;
    enum plan_obstacle unreplaced = PLAN_READY;
    EACH_HOST(h, v) {
        if (h->wanted == ROLE_VOTER && (h->role != ROLE_VOTER || h->is_down)) {
            unreplaced = PLAN_NO_REPLACEMENT;
        }
    }
    /* A removal is finished before the next one begins. */
    EACH_HOST(h, v) {
        if (plan_is_leaving(h) && !h->role) {
            plan_add(p, h->is_installed ? PLAN_RETIRE : PLAN_REVOKE, h,
                     p->gate);
        }
    }
    EACH_HOST(h, v) {
        if (h->wanted == ROLE_STANDBY && h->role == ROLE_VOTER) {
            plan_add_last(p, PLAN_DEMOTE, h, unreplaced);
        } else if (plan_is_leaving(h) && h->role && !h->is_down) {
            /* A removed node that keeps running would join again. */
            plan_add_last(p, PLAN_LEAVE, h,
                          !h->runs                ? PLAN_STILL_UP
                          : h->role == ROLE_VOTER ? unreplaced
                                                  : 0);
        }
    }
}

void plan_make(const struct plan_view *v, struct plan *ret)
{
    struct planner p = {v, ret, PLAN_READY};
    bool has_data = false;
    ret->count = 0;
    ret->refusal = v->is_split ? PLAN_SPLIT : PLAN_READY;
    EACH_HOST(h, v) {
        has_data |= h->has_data && !h->has_left;
        ret->refusal = h->is_foreign ? PLAN_FOREIGN : ret->refusal;
    }
    if (ret->refusal) {
        return;
    }
    if (!has_data) {
        plan_creation(&p);
        return;
    }
    p.gate = plan_gate(v);
    plan_upkeep(&p);
    plan_repairs(&p);
    plan_additions(&p);
    plan_restarts(&p);
    plan_departures(&p);
}

const struct plan_step *plan_next(const struct plan *p)
{
    for (size_t i = 0; i < p->count; i++) {
        if (p->steps[i].obstacle == PLAN_READY) {
            return &p->steps[i];
        }
    }
    return NULL;
}
