/* The witness of --witness as a part of the running member: its requests, its
 * place in the configuration, and what operators see of it. Loop thread only.
 */
#ifndef SERVER_WITNESS_H
#define SERVER_WITNESS_H

#include "findings/findings.h"
#include "replica/replica.h"

struct kvdb;
struct node;
struct peer_request;
struct witness;
struct witness_stamp;

enum witness_verify_result {
    WITNESS_VERIFY_PENDING,
    WITNESS_VERIFY_SAME,        /* all voters have read the nonce */
    WITNESS_VERIFY_COPY,        /* one has this witness with another nonce */
    WITNESS_VERIFY_MISSING,     /* one has not found this witness */
    WITNESS_VERIFY_UNSUPPORTED, /* one is an etcd, or an older cofre */
    WITNESS_VERIFY_SILENT,      /* one has not answered */
};

/* witness.c: node_witness_tick() runs every heartbeat interval. */
int node_witness_start(struct node *n);
void node_witness_tick(struct node *n);
void node_witness_stop(struct node *n); /* after replica_stop() */
/* Sets the witness's fields of the member's report. */
void node_witness_report(struct node *n, Pbf__Report *r, struct arena *arena);
/* Whether --witness is set and the number of voters is even. */
bool node_witness_is_needed(const struct node *n);
/* Whether the witness could replace a member now. Only if --witness is set. */
bool node_witness_is_available(const struct node *n);
struct witness *node_witness_storage(struct node *n); /* NULL: it is not set */
/* The callback of the replica. */
void node_witness_ask(void *ctx, const struct raft_witness_request *rq);

/* witness_row.c: the ID of the witness in a store; 0: none. On the thread that
 * owns `db`. */
uint64_t node_witness_row_read(struct kvdb *db);
void node_witness_row_stage(struct kvdb *db, uint64_t id);

/* witness_seen.c: keeps the newest state of the witness that this member has
 * seen in a file, so that it refuses an older copy also after a restart. */
void node_witness_seen_open(struct node *n, struct witness *storage);
void node_witness_seen_save(struct node *n);
/* Does nothing if the file was not opened. */
void node_witness_seen_close(struct node *n);

/* witness_verify.c: whether all voters use the same storage. */
#define NODE_WITNESS_PATH "/cofre/witness"
/* The leader has stored `stamp`. With `is_search` it has not found the witness
 * instead; the result is then SAME if no voter finds it, and COPY if one does.
 */
void node_witness_verify_begin(struct node *n,
                               const struct witness_stamp *stamp,
                               bool is_search);
/* Continues the verification; every heartbeat interval. *ret_member: the voter
 * that the result is about. */
enum witness_verify_result node_witness_verify_poll(struct node *n,
                                                    uint64_t *ret_member);
/* Whether a voter has connected since the last verification began. It may have
 * been restarted with another storage. */
bool node_witness_verify_is_due(struct node *n);
/* The leader's request, and the result of each check of the storage. */
void node_witness_verify_answer(struct node *n, struct slice body,
                                struct peer_request *rq);
void node_witness_verify_checked(struct node *n,
                                 const struct raft_witness_state *state);

#endif
