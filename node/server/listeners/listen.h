/* The ports of a member. Loop thread only. */
#ifndef SERVER_LISTEN_H
#define SERVER_LISTEN_H

#include "config/config.h"
#include "net/net.h"

struct node;

int node_listen(struct node *n);
int node_listen_for_peers(struct node *n); /* the peer URLs alone */
void node_unlisten(struct node *n);

#endif
