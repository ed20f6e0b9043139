/* Posts changes of keys to webhooks. Loop thread only. */
#ifndef SERVER_HOOKS_H
#define SERVER_HOOKS_H

#include "base/buf.h"

struct node;

/* node_hooks_tick() runs every heartbeat
 * interval. */
void node_hooks_start(struct node *n);
void node_hooks_tick(struct node *n);
void node_hooks_stop(struct node *n);
void node_metrics_hooks(struct node *n, struct buf *out);

#endif
