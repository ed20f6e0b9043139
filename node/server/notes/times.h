/* The time of each revision, in a file beside the store. Loop thread only. */
#ifndef SERVER_TIMES_H
#define SERVER_TIMES_H

#include "gateway/gateway.h"
#include "times/times.h"

struct node;

/* times.c: node_times_tick() runs every heartbeat
 * interval. */
int node_times_open(struct node *n);
void node_times_tick(struct node *n);
void node_times_close(struct node *n); /* after replica_stop() */
/* NULL: the member has no store yet. */
const struct times *node_times(void *node);
/* moments.c: the times of revisions for requests of keys as URLs. */
extern const struct gateway_times node_gateway_times;

#endif
