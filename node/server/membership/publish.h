/* What a member publishes through the log: its name, its client URLs and the
 * cluster version. Loop thread only. */
#ifndef SERVER_PUBLISH_H
#define SERVER_PUBLISH_H

#include "base/version.h"

struct node;

/* Proposes this member's name and URLs, and the cluster version */
void node_publish_start(struct node *n);
/* Call every heartbeat: publishes as soon as the other members are known to
 * accept it. */
void node_publish_check(struct node *n);
/* `least`: the lowest version of all members that have responded. */
void node_publish_checked(struct node *n, struct version least);
void node_publish_stop(struct node *n);
/* A snapshot was installed. It may cover the entry with this member's name,
 * which is then never applied here. */
void node_publish_installed(struct node *n);
/* Restores the name and the client URLs if a copy of this member has published
 * its own. */
void node_publish_again(struct node *n);
/* Proposes a cluster version, unless one is under way. */
void node_publish_version(struct node *n, struct version to);
void node_set_cluster_version(struct node *n, const char *version);
void node_ready(struct node *n);

#endif
