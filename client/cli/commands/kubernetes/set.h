/*
 * Translates the state of a StatefulSet into the view of the planner of
 * `cluster apply`, which decides the steps. Pure.
 */
#ifndef CLIENT_CLI_KUBERNETES_SET_H
#define CLIENT_CLI_KUBERNETES_SET_H

#include "cli/commands/apply/plan.h"

/* The chart's Role names this many pods and claims. */
enum { SET_PODS_MAX = 16 };
/* The time that a pod may need to be scheduled, start and join. */
enum { SET_JOIN_S = 120 };

struct set_pod {
    /* From Kubernetes. */
    bool exists, is_terminating;
    bool runs;        /* the node's container */
    bool has_crashed; /* that container has been restarted */
    bool is_ready;
    bool is_outdated;
    bool is_new; /* created less than SET_JOIN_S ago */

    /* From the cluster, with SET_ANSWERED. */
    enum plan_role role;
    bool is_healthy;
};

enum set_contact {
    SET_NO_QUORUM,
    SET_ANSWERED, /* a node has listed the members */
    /* No node can be asked, so a ready pod counts as a healthy voter. */
    SET_READINESS_ONLY,
};

struct set_state {
    size_t replicas; /* of the StatefulSet; at least 1 */
    size_t wanted;   /* at most that many */
    size_t recorded; /* pods that may be members; at least `replicas` */
    bool may_restart;
    bool has_claims;                   /* the data outlasts a pod */
    struct set_pod pods[SET_PODS_MAX]; /* by ordinal */

    enum set_contact contact;
    bool is_split, has_witness;
    /* Voters that are not pods of this set, such as those at the main site. */
    size_t other_voters, other_voters_down;
};

void set_make_view(const struct set_state *s, struct plan_view *ret);
/* The ordinal of the pod that a step is about. */
size_t set_ordinal_of(const struct plan_step *step);

#endif
