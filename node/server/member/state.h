/*
 * The state of the data directory (lifecycle/lifecycle.h) in its file. The file
 * is in the member's directory, so that it moves and disappears with the data.
 * While a host has no such directory, it is in the data directory itself.
 * Functions block, and log their errors. Loop thread only.
 */
#ifndef SERVER_STATE_H
#define SERVER_STATE_H

#include "lifecycle/lifecycle.h"

struct node;

/* Sets n->state, and moves marker files into the state's file. */
int node_state_load(struct node *n);
/* Writes n->state. ERR_IO. */
int node_state_save(const struct node *n);
/* Changes the phase and writes the state; after an error it is unchanged. */
int node_state_enter(struct node *n, enum lifecycle_phase phase);

/* state_markers.c: adds to n->state what cofre 0.1 has recorded in marker
 * files, and what cofre-recover --join has ordered. False: there are none. */
bool node_markers_read(struct node *n);
void node_markers_delete(const struct node *n);

#endif
