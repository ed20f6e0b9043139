/*
 * Repair of a damaged store.
 *
 *   A read finds damage, an unreadable page stops the process, or a start
 *   cannot open the store
 *     -> the file is renamed; a leader transfers its leadership; the process
 *        restarts
 *     -> if the log has every entry since index 1, they are applied again
 *     -> otherwise the member keeps its log and its vote, serves no
 *        clients, and requests a snapshot from another member
 *     -> the snapshot becomes the store, and the process restarts
 *
 * member_decide() chooses these steps, and lifecycle/execute_store.c executes
 * them.
 *
 * For Raft, a member without a store is an ordinary follower, since its log is
 * complete: it acknowledges entries and votes, but never leads. So a repair
 * does not cost the cluster its majority, and several members can be repaired
 * at a time.
 */
#ifndef SERVER_REPAIR_H
#define SERVER_REPAIR_H

#include <inttypes.h>

#include "lineage/lineage.h"
#include "member/member.h"
#include "peer/peer.h"
#include "replica/replica.h"

struct kvdb_damage;
struct node;

/* ---- repair.c ---- */
void node_repair_pass(struct node *n); /* after each pass */
/* Appends the metrics of repairs. */
void node_metrics_repair(struct node *n, struct buf *out);
/* NULL: none is known. */
const struct kvdb_damage *node_repair_damage(const struct node *n);
/* Logs the damage, unless the last message had the same `what_follows`. */
void node_repair_log_damage(struct node *n, const char *what_follows);

/* POST without a body, from the leader: the data of this member differ from
 * those of a majority. */
#define NODE_DIFFERS_PATH "/cofre/differs"
void node_repair_diverged(struct node *n);

/* ---- repair_snapshot.c ---- */
#define NODE_SNAPSHOT_PATH "/cofre/image"
/* Sends requests to the other members in turn, until one has sent a snapshot.
 * Calls `before_request` each time, which may restart the process instead. */
void node_repair_request_start(
    struct node *n,
    void (*before_request)(struct node *n,
                           const struct member_store_requests *so_far));
/* True: rejected `m`, an append to this member, and released it. */
bool node_repair_rejects(struct node *n, struct raft_message *m);
/* Whether a snapshot is being received or installed, for whatever reason.
 * *ret_bytes, unless NULL, becomes the size of the part that has arrived. */
bool node_repair_receives_snapshot(const struct node *n, uint64_t *ret_bytes);
/* The share of the new store that has arrived; 0: none, or its size is not
 * known. */
uint32_t node_repair_percent(const struct node *n);
/* State of the repair as a line of text; NULL: the store is not damaged. */
const char *node_repair_state(struct node *n);

/* ---- repair_source.c ---- */
/* Texts of responses to NODE_SNAPSHOT_PATH: the size of the sender's store; and
 * the commit index of a member that has not applied enough entries. */
#define NODE_SNAPSHOT_COMING "it is coming: %" PRIu64
#define NODE_SNAPSHOT_BEHIND \
    "this member is behind; its commit index is %" PRIu64
/* Sends a snapshot to member `to`, which has no store and whose log begins
 * after `index`. ERR_CORRUPT: the store here is missing or damaged;
 * ERR_NOT_FOUND: `to` was removed; ERR_AGAIN: `index` is not applied here yet;
 * ERR_CLOSED: this member is stopping. */
int node_snapshot_request(struct node *n, uint64_t to, uint64_t index);
/* The same for an HTTP request. */
void node_snapshot_answer(struct node *n, struct slice body,
                          struct peer_request *rq);

/* scrub.c: verifies the store in the background every --store-scrub-period. */
void node_scrub_start(struct node *n);

#endif
