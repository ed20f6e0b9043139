/* What a member publishes through the log: its name, its client URLs and the
 * cluster version. Loop thread only. */
#ifndef SERVER_PUBLISH_H
#define SERVER_PUBLISH_H

#include <stdbool.h>
#include <stdint.h>

struct node;

struct version_number {
    uint32_t major, minor;
};

/* publish.c: proposes this member's name and URLs, and the cluster version */
void node_publish_start(struct node *n);
/* Call every heartbeat: publishes as soon as the other members are known to
 * accept it. */
void node_publish_check(struct node *n);
/* `least`: the lowest version of all members that have responded. */
void node_publish_checked(struct node *n, struct version_number least);
void node_publish_stop(struct node *n);
/* A snapshot was installed. It may cover the entry with this member's name,
 * which is then never applied here. */
void node_publish_installed(struct node *n);
/* Restores the name and the client URLs if a copy of this member has published
 * its own. */
void node_publish_again(struct node *n);
/* The leader proposes a cluster version, unless one is under way. */
void node_publish_version(struct node *n, struct version_number to);
void node_set_cluster_version(struct node *n, const char *version);
void node_ready(struct node *n);

/* cluster_version.c */
void node_version_start(struct node *n);
void node_version_stop(struct node *n);
void node_version_leader(struct node *n); /* this member became leader */
/* Queries the versions of all members, for node_publish_checked(). */
void node_version_query(struct node *n);
/* "3.7.1" -> major and minor; ERR_INVALID. NULL is invalid. */
int version_parse(const char *text, struct version_number *ret);
bool version_is_less(struct version_number a, struct version_number b);
/* `least`: the lowest version among the members that responded; `all_known`:
 * all have responded; `current`: the cluster version, NULL: none yet. True: set
 * it to *ret. */
bool version_decide(struct version_number least, bool all_known,
                    const char *current, struct version_number *ret);

#endif
