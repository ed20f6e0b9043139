/* Prefetches pages of the store, see look_ahead.c. Loop thread only. */
#ifndef SERVER_LOOK_AHEAD_H
#define SERVER_LOOK_AHEAD_H

#include "base/arena.h"
#include "base/buf.h"
#include "mvcc/mvcc.h"
#include "raft/raft.h"

struct node;

void node_look_ahead_new(struct node *n);
void node_look_ahead_tick(struct node *n);
/* Reads ahead the keys of entries that are being written to the log. */
void node_look_ahead(struct node *n, const struct raft_ready *ready);

#endif
