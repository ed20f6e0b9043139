/*
 * Enables authentication before the first client is served, for --auth-file and
 * COFRE_ROOT_PASSWORD. Calls wait in the meantime.
 *
 *   read index -> look for markers -> read index -> plan the changes ->
 *   propose them one by one -> enable
 *
 * The entries name no user, so the state machine rejects them once
 * authentication is on. Any number of members can therefore do this at the same
 * time, and a late or repeated entry cannot undo an operator's change.
 *
 * `member/auth-enabled` records that --auth-file has taken effect. The file is
 * then never applied again, even if an operator disables authentication.
 * Members report the marker, so that it outlasts the loss of a disk.
 */
#ifndef SERVER_INITIAL_AUTH_H
#define SERVER_INITIAL_AUTH_H

struct node;

/* Checks the settings, before the node joins a cluster. Logs the error. */
int node_initial_auth_load(struct node *n);
/* Call it before the ports open, and then at every tick. */
void node_initial_auth_step(struct node *n);
void node_initial_auth_free(struct node *n);

#endif
