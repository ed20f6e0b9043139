/* The identity of this host, and the expected hosts that are not members of its
 * cluster. Loop thread only. */
#ifndef SERVER_NEIGHBOURS_H
#define SERVER_NEIGHBOURS_H

#include "formation/formation.h"

struct config;
struct node;

/* The hosts of --initial-cluster and --standby-of; see formation.expected. The
 * errors are those of members_parse(). */
int node_expected_hosts(const struct config *c, struct members *ret,
                        const char **ret_why);
void node_neighbours_start(struct node *n); /* after node_observe_start() */
void node_neighbours_stop(struct node *n);
/* The observer has a new result for the host at `index`. */
void node_neighbours_note(struct node *n, uint32_t index,
                          enum formation_relation relation);
/* A host that belongs to a separate cluster, or has a copy of the data; NULL:
 * none is known. */
const char *node_neighbours_trouble(struct node *n);
/* Whether another host runs with a copy of this member's data. */
bool node_neighbours_have_copy(const struct node *n);
/* Whether there is a list of hosts, and it lacks the member. */
bool node_neighbours_lack(const struct node *n, const struct member *m);
/* Whether the store or the log has keys, users or roles. */
bool node_was_written(const struct node *n);

/* move.c: every second. */
void node_move_tick(struct node *n);

#endif
