/* The threads and the memory of the process. */
#ifndef SERVER_RESOURCES_H
#define SERVER_RESOURCES_H

#include <stdbool.h>

struct node;

/* threads.c */
/* Sets n->io_threads. False: the system allows fewer threads than a start
 * needs; that has been logged. */
bool node_has_threads(struct node *n);
/* memory.c: every NODE_UPKEEP_INTERVAL_MS. */
void node_trim_memory(struct node *n);
/* Shortens the log in memory while memory is short; at every tick. */
void node_fit_log(struct node *n);

#endif
