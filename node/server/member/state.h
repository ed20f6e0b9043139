/*
 * The state of the data directory (lifecycle/lifecycle.h) in its file. The file
 * is in the member's directory, so that it moves and disappears with the data.
 * While a host has no such directory, it is in the data directory itself.
 * Functions log their errors. Unless noted, they block and are for the loop
 * thread only.
 */
#ifndef SERVER_STATE_H
#define SERVER_STATE_H

#include "lifecycle/lifecycle.h"

struct node;

/* Sets n->state. */
int node_state_read(struct node *n);
/* The same, and moves marker files into the state's file. */
int node_state_load(struct node *n);
/* Writes n->state, with n->adopted_history if that is set. ERR_IO; a failure to
 * write an adopted history is fatal. */
int node_state_save(const struct node *n);
/* The same on a thread of the pool, for a member that goes on serving. Then
 * calls `done` on the loop, unless it is NULL. */
void node_state_save_async(struct node *n, void (*done)(struct node *n));
/* Completes the writes that were requested so far. Any thread may call it. */
void node_state_wait(const struct node *n);
/* Changes the phase and writes the state; after an error it is unchanged. */
int node_state_enter(struct node *n, enum lifecycle_phase phase);

/* state_markers.c: adds to n->state what older versions have recorded in marker
 * files. False: there are none. */
bool node_markers_read(struct node *n);
void node_markers_delete(const struct node *n);

#endif
