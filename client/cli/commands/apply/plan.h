/*
 * The planner of `cluster apply`: from what the hosts have just reported, it
 * lists the steps that remain. The caller takes the first one without an
 * obstacle, observes again, and plans again, so an interrupted run needs no
 * record. The node still decides whether a member may stop, leave or be
 * promoted. Pure.
 */
#ifndef CLIENT_CLI_APPLY_PLAN_H
#define CLIENT_CLI_APPLY_PLAN_H

#include "replica/replica.h"

enum plan_role { ROLE_NONE, ROLE_LEARNER, ROLE_STANDBY, ROLE_VOTER };

struct plan_host {
    enum plan_role wanted; /* ROLE_NONE: the file no longer lists it */
    bool is_revoked;       /* its removal is complete */

    /* From the host. The others are false if it is not reachable. */
    bool is_reachable;
    bool is_foreign;   /* it rejects this cluster's files */
    bool is_installed; /* it has a key of this cluster */
    bool has_data, has_left;
    bool runs;
    bool serves;            /* it has served a linearizable read */
    bool needs_files;       /* that take effect without a restart */
    bool needs_certificate; /* they replace its certificate or its CAs */
    bool is_outdated;       /* it runs with another version or other settings */
    bool has_old_list;      /* it has started with another list of hosts */

    /* From the cluster, if it has a quorum. */
    enum plan_role role;
    bool is_down;
};

struct plan_view {
    struct plan_host hosts[MEMBERS_MAX];
    size_t count;
    bool has_quorum;
    bool is_split;     /* two hosts serve different clusters */
    bool has_no_spare; /* all voters are up, and each is needed for a quorum */
    bool users_differ;
    bool has_existed; /* a host has had data at some time */
    bool restores, recovers, allows_downtime; /* the operator asks for these */
};

enum plan_action {
    PLAN_UPDATE,  /* installs files */
    PLAN_START,   /* a stopped node with data */
    PLAN_CREATE,  /* (re)starts a node without data, for a new cluster */
    PLAN_JOIN,    /* the same, for a cluster that exists */
    PLAN_REPAIR,  /* restarts a node that the quorum does not depend on */
    PLAN_RESTART, /* if the cluster says that a node may stop */
    PLAN_PROMOTE,
    PLAN_DEMOTE,
    PLAN_LEAVE,
    PLAN_REMOVE, /* a member that is down */
    PLAN_RETIRE, /* stops a former member, and sets its data aside */
    PLAN_REVOKE,
    PLAN_AWAIT, /* always has an obstacle */
    /* These have no host. */
    PLAN_USERS,
    PLAN_RECOVER,
    PLAN_ACTIONS,
};

enum plan_obstacle {
    PLAN_READY,
    PLAN_EARLIER_STEP,
    PLAN_NOT_SERVING,
    PLAN_NO_QUORUM,
    PLAN_STILL_UP,
    /* Waiting does not help with the following ones. */
    PLAN_MINORITY,
    PLAN_NO_VOTER_LISTED,
    PLAN_NO_REPLACEMENT,
    PLAN_NO_SPARE,
    /* With these, the plan has no steps. */
    PLAN_FOREIGN,
    PLAN_SPLIT,
    PLAN_UNSEEN,
    PLAN_DATA_LOST,
    PLAN_OBSTACLES,
};

struct plan_step {
    enum plan_action action;
    size_t host; /* an index */
    enum plan_obstacle obstacle;
};

struct plan {
    enum plan_obstacle refusal; /* PLAN_READY: there is none */
    struct plan_step steps[8 * MEMBERS_MAX];
    size_t count;
};

void plan_make(const struct plan_view *v, struct plan *ret);
/* NULL: each step has an obstacle. */
const struct plan_step *plan_next(const struct plan *p);

#endif
