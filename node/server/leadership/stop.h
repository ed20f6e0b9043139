/* The orderly stop of a member. */
#ifndef SERVER_STOP_H
#define SERVER_STOP_H

#include "server/member/node.h"

/* From now on SIGTERM and SIGINT abort a start that is waiting, and call
 * node_stop() once n->is_started. */
void node_signals_start(struct node *n);
void node_terminate(struct node *n,
                    int signal_number); /* as that signal does */
/* Transfers the leadership, then node_stop_clients(). */
void node_stop(struct node *n);
/* Ends all client connections, then the loop. */
void node_stop_clients(struct node *n);

/* Restarts the process after a pause in which the last responses are sent. */
void node_restart_soon(struct node *n);

#endif
