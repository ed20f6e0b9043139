/* The list of members: its changes, and the removal of this member. Loop thread
 * only. */
#ifndef SERVER_MEMBERSHIP_H
#define SERVER_MEMBERSHIP_H

#include "peer/peer.h"
#include "replica/replica.h"

struct kvdb;
struct node;

/* conf.c: applies a committed membership change. `p`, the proposal that waits
 * for it, may be NULL; its apply_out gets the result of member_change_check().
 */
void node_apply_conf(struct node *n, const struct raft_entry *e,
                     struct replica_proposal *p);
/* Exits when the entry is invalid. The caller releases ret->member.
 */
int node_conf_decode(const struct raft_entry *e, struct member_change *ret);
/* Adds all other members of the list as peers, or updates their URLs. */
void node_put_peers(struct node *n, const struct members *ms);
/* A member publishes its name through the log when it has started. Once it has
 * applied that entry, it has caught up with the cluster: clients may read its
 * store. */
void node_check_joined(struct node *n);
/* Stage the row of a member, and that of Raft's configuration, for the next
 * flush. */
void node_stage_member_row(struct node *n, const struct member *m);
void node_stage_conf_state(struct node *n);
/* Stages the row of each member in the JSON of a v2 store, and keeps the marks
 * of standbys. On the thread that owns `db`. ERR_INVALID: it has no members. */
int node_stage_v2_members(struct kvdb *db, struct slice v2_store);

/* witness.c: the ID of the witness in a store; 0: none. On the thread that owns
 * `db`. */
uint64_t node_witness_row_read(struct kvdb *db);
void node_witness_row_stage(struct kvdb *db, uint64_t id);
/* The callback of the replica. */
void node_witness_ask(void *node, const struct raft_witness_request *rq);
/* In a build that cannot use a witness, these two report that there is one. */
void node_witness_start(struct node *n);
void node_witness_metrics(struct node *n, struct buf *out);
/* A leader that has no feature to reach the witness removes it. */
void node_witness_tick(struct node *n);

/* committed.c: committed entries from a member that cannot lead */
enum { NODE_COMMITTED_BYTES_MAX = 64 << 20 };
/* Whether `id` was removed by an entry whose commit is durable here. */
bool node_is_removal_durable(const struct node *n, uint64_t id);
/* Takes over the contents of `m`, a MSG_APP. ERR_REMOVED: see
 * node_is_removal_durable(); ERR_AGAIN: the entries do not follow the log here;
 * ERR_MISMATCH: not for this member; ERR_PROTOCOL. */
int node_committed_receive(struct node *n, struct raft_message *m);
void node_committed_encode(const struct node *n, const struct raft_message *m,
                           struct buf *out);
void node_committed_answer(struct node *n, struct slice body,
                           struct peer_request *rq);

#endif
