/* The client of each change, in a file beside the store. Loop thread only. */
#ifndef SERVER_CALLERS_H
#define SERVER_CALLERS_H

#include "callers/callers.h"

struct node;

/* node_callers_tick() runs every
 * heartbeat interval. */
int node_callers_open(struct node *n);
void node_callers_tick(struct node *n);
/* Forgets changes after `revision`. Call it when the store ends there and no
 * committed entry is left to apply. */
void node_callers_cut(struct node *n, int64_t revision);
void node_callers_close(struct node *n); /* after replica_stop() */
/* NULL: --note-callers=false */
struct callers *node_callers_list(struct node *n);

#endif
