/* The member's side of health/, see health.c. */
#ifndef SERVER_HEALTH_H
#define SERVER_HEALTH_H

#include "replica/replica.h"

struct node;

/* Call it after each replica_tick(). */
void node_health_tick(struct node *n);
/* metrics_health.c */
void node_metrics_health(struct node *n, struct buf *out);

#endif
