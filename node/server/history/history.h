/*
 * The identity of this member's history (formation/formation.h). Members send
 * it with each connection and request, and refuse those of another history.
 *
 * A member gets it in one of these ways, and keeps it in its state:
 *   - Founders with --initial-cluster-state=auto derive it from their volumes.
 *   - A forced recovery, and the only member of a cluster, draw it.
 *   - Otherwise the leader proposes one, as soon as all members have reported
 *     that they support it and have none. So a cluster with an etcd gets none.
 *   - A member without one adopts that of a member that accepts its stream.
 * Loop thread only.
 */
#ifndef SERVER_HISTORY_H
#define SERVER_HISTORY_H

#include "formation/formation.h"
#include "peer/peer.h"

struct node;

/* 0: the cluster has none yet. */
uint64_t node_history_id(const struct node *n);

/* Before the first connection: a member that was restored alone makes its id,
 * or it could adopt that of a host that is left from an earlier restore. */
void node_history_start(struct node *n);
/* Every heartbeat interval: the leader of a cluster without an id makes one. */
void node_history_tick(struct node *n);
void node_history_stop(struct node *n); /* after replica_stop() */
/* Keeps `h` unless this member has an id already. */
void node_history_adopt(struct node *n, const struct history *h);
/* Writes the id to the store, for backups, if the member has one. */
void node_history_stage(struct node *n);
/* Names a member whose host has another history; NULL: none is known. */
const char *node_history_trouble(struct node *n);

/* The callbacks of `peer`. */
const char *node_history_text(void *node);
enum peer_history node_history_compare(void *node, uint64_t from,
                                       const char *text, bool is_accepted);

#endif
