/* Snapshots of the store that members send each other. Loop thread only. */
#ifndef SERVER_SNAPSHOTS_H
#define SERVER_SNAPSHOTS_H

#include "base/list.h"
#include "peer/peer.h"
#include "server/member/node.h"

struct node;

/* snapshot_in.c: store snapshots from peers */
void node_snapshot_arrived(void *ctx, struct raft_message *m, const char *path,
                           uint64_t bytes, struct peer_request *rq);
void node_snapshot_install(struct node *n,
                           const struct raft_snapshot_meta *meta);
/* At start: completes an installation that a crash interrupted. */
int node_snapshot_finish(struct node *n, uint64_t snapshot_index);
/* snapshot_out.c: store snapshots to peers */
void node_snapshot_send(struct node *n, struct raft_message *m);
/* snapshot_retry.c: call these when a snapshot for peer `id` is begun, and when
 * it was sent or has failed. A failure is reported to Raft after a back-off. */
void node_snapshot_begins(struct node *n, uint64_t id);
void node_snapshot_sent(struct node *n, uint64_t id, bool ok);
void node_snapshot_retries_end(struct node *n);

/* offer.c: registers the present state of the store as Raft's snapshot, and
 * compacts Raft's log up to the first entry that a follower still needs. */
void node_offer_snapshot(struct node *n);

#endif
