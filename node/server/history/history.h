/*
 * This member's place in the cluster's lineage (lineage/lineage.h). Loop thread
 * only.
 *
 * Members send their history with each connection and request, and reject those
 * of another one. A member gets its id in one of these ways, and keeps it in
 * its state:
 *   - Bootstrap members with --initial-cluster-state=auto derive it from their
 * volumes, and the members of a restore from their snapshot.
 *   - A forced recovery, and the only member of a cluster, draw it.
 *   - Otherwise a leader proposes one, once it knows that there is none.
 *   - A member without one adopts that of a member with which it replicates.
 */
#ifndef SERVER_HISTORY_H
#define SERVER_HISTORY_H

#include "api/call.h"
#include "features/feature.h"

struct kvdb;
struct node;

/* ---- epochs.c: the lineage of the store ---- */

/* Reads the lineage of a store that was just opened. */
void node_lineage_load(struct node *n);
/* On the thread that owns `db`. */
void node_lineage_stage(struct kvdb *db, struct slice encoded);
/* Call it before an entry is applied. True: the entry only begins an epoch. */
bool node_lineage_apply(struct node *n, const struct raft_entry *e);
/* Whether the store was restored, and no leader has added to it since. */
bool node_is_as_restored(struct node *n);

/* ---- history.c: the id of the history ---- */

/* Before the first connection: a restored member makes its id. */
void node_history_start(struct node *n);
/* Every heartbeat interval: a member without an id adopts or proposes one. */
void node_history_tick(struct node *n);
void node_history_stop(struct node *n); /* after replica_stop() */
/* An entry of the log has the id of `h`. */
void node_history_applied(struct node *n, const struct history *h);
/* The history that a member has sent last; its id is 0 if there is none. */
struct history node_history_of_member(struct node *n, uint64_t id);
/* Writes the id to the store, for backups, if the member has one. */
void node_history_stage(struct node *n);
/* Names a member whose data does not fit this one's; NULL: none is known. */
const char *node_history_trouble(struct node *n);

/* The callbacks of `peer`. */
const char *node_history_text(void *node);
enum peer_history node_history_compare(void *node, uint64_t from,
                                       const char *text, bool is_accepted);

/* list_times.c: the state of these RPCs is the node. */
extern const struct api_rpc node_history_rpcs[];

#endif
