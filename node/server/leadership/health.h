/* The member's side of health/, see health.c. */
#ifndef SERVER_HEALTH_H
#define SERVER_HEALTH_H

#include "replica/replica.h"

struct node;

/* The state at the previous tick. */
struct node_health {
    uint64_t connected_leader; /* 0: none, or this member leads */
    uint32_t election_ms;      /* 0: before the first tick */
    uint32_t obstacles;        /* bit set of the logged obstacles */
    uint64_t transfer_count;
    struct node_slow_member {
        uint64_t id;
        enum health_cause cause;
    } slow[MEMBERS_MAX];
    uint32_t slow_count;
};

/* Call it after each replica_tick(). */
void node_health_tick(struct node *n);
/* metrics_health.c */
void node_metrics_health(struct node *n, struct buf *out);

#endif
