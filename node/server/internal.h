/* The functions of the files directly in server/, which compose a member. */
#ifndef SERVER_INTERNAL_H
#define SERVER_INTERNAL_H

#include "server.h"
#include "server/member/node.h"

/* run.c: parses --auth-token, and logs the error. */
int node_read_auth_token(struct node *n);

/* features.c: these call the features in their order, up to the first error. */
int node_features_open(struct node *n);
int node_features_start(struct node *n);
void node_features_close(struct node *n); /* in the reverse order */

/* ---- <module>_callbacks.c: the functions through which a module reaches the
 * rest of the member ---- */
/* replica_callbacks.c */
/* Call it when the entries known to be committed are applied. A single voter
 * campaigns immediately; a member that was removed stops. */
void node_start_role(struct node *n);
void node_replica_callbacks(struct node *n,
                            struct replica_callbacks *ret_callbacks);
/* peer_callbacks.c */
void node_peers_start(struct node *n);
/* api_callbacks.c */
int node_services_start(struct node *n);
void node_follow_memory_limit(struct node *n);
/* admin_callbacks.c */
int node_admin_start(struct node *n);

/* peer_paths.c: HTTP requests between members, other than Raft's messages */
void node_peer_request(void *ctx, const char *method, const char *path,
                       struct slice body, struct peer_request *rq);
void node_version_json(void *ctx, struct buf *out);
#endif
