/* The witness of --witness as a part of the running member: its requests, its
 * place in the configuration, and what operators see of it. Loop thread only.
 */
#ifndef SERVER_WITNESS_H
#define SERVER_WITNESS_H

#include "replica/replica.h"

struct node;

/* Key of the witness's id, in hexadecimal, in KVDB_META; absent without one. */
#define NODE_WITNESS_ROW "cofreWitness"

struct node_witness_support {
    uint64_t ids[MEMBERS_MAX]; /* voters that support a witness */
    uint32_t count;
    uint64_t requested; /* the voter that is being queried; 0: none */
    uint64_t lacking;   /* a voter that does not support it; 0: none */
};

/* witness.c: node_witness_tick() runs every heartbeat interval. */
int node_witness_start(struct node *n);
void node_witness_tick(struct node *n, uint64_t now_ms);
void node_witness_stop(struct node *n); /* after replica_stop() */
/* Why the next failure would stop writes; NULL: it would not. */
const char *node_witness_trouble(struct node *n);
/* Whether --witness is set and the number of voters is even. */
bool node_witness_is_needed(const struct node *n);
/* Whether the witness could replace a member now. Only if --witness is set. */
bool node_witness_is_available(const struct node *n);
/* The callback of the replica. */
void node_witness_ask(void *ctx, const struct raft_witness_request *rq);

/* witness_seen.c: keeps the newest state of the witness that this member has
 * seen in a file, so that it refuses an older copy also after a restart. */
struct witness;
void node_witness_seen_open(struct node *n, struct witness *storage);
void node_witness_seen_save(struct node *n);
/* Does nothing if the file was not opened. */
void node_witness_seen_close(struct node *n);

/* witness_support.c: whether all other voters can use a witness. Sends a query
 * if that is unknown, and returns false until all have confirmed it. */
#define NODE_WITNESS_PATH "/cofre/witness"
bool node_witness_is_supported(struct node *n);

#endif
