/*
 * Builds the view, and executes what member_decide() returns. Nothing else in
 * the node changes its phase, its history or its pledge, or moves its data.
 * Loop thread only.
 */
#ifndef SERVER_EXECUTOR_H
#define SERVER_EXECUTOR_H

#include "member/member.h"
#include "server/start/boot.h"

/* execute_start.c: opens log and store, and creates the replica, as the
 * configuration says. Logs every error; on failure the process must exit with
 * status 1. */
int node_boot(struct node *n, boot_get_callbacks *get_callbacks);

/* execute_inherit.c: moves the member in `orphan_dir` to `data_dir`.
 * ERR_NOT_FOUND: the rules do not allow it. */
int node_inherit(char *data_dir, char *orphan_dir, bool is_dry_run);

/* execute_store.c: when the ports are open, and then every
 * NODE_UPKEEP_INTERVAL_MS. */
void node_lifecycle_upkeep(struct node *n);

/* execute.c */
void node_lifecycle_start(struct node *n);
void node_lifecycle_stop(struct node *n);
/* Before each pass: acts immediately if the log or the store is unusable. */
void node_lifecycle_pass(struct node *n);
void node_lifecycle_tick(struct node *n); /* every heartbeat interval */
void node_lifecycle_told(struct node *n, enum member_told told);
/* The callback of node_repair_request_start(). */
void node_lifecycle_lacks_store(struct node *n,
                                const struct member_store_requests *so_far);
/* Handles GET PEER_HOST_PATH, whose body may be a claim. */
void node_host_answer(struct node *n, struct slice body,
                      struct peer_request *rq);

/* removed.c */
/* This member was removed, or a peer says so. It stops as soon as a majority of
 * the remaining voters has the removal. */
void node_removed_soon(struct node *n);
/* The same after a member with a leader has reported it. */
void node_removal_confirm(struct node *n);
enum member_removal node_removal_state(const struct node *n);
/* The callback `removed` of `peer`. */
void node_removal_reported(void *node, const char *history_text);

/* requests.c: see MEMBER_REQUEST_FILE. */
/* From now on SIGURG wakes `w`; NULL: it is ignored again. */
void node_requests_listen(struct waker *w);
/* Reads and deletes the request. False: there is none, or it has to wait until
 * the member runs. */
bool node_request_take(const struct node *n, struct member_request *ret);
void node_request_respond(const struct node *n, const struct member_request *rq,
                          bool is_granted, struct slice text);
/* Blocks for up to two seconds until the command has exited. In a container,
 * the exit of the node would kill it. */
void node_request_await_exit(const struct node *n);
/* Describes how old the copy of this standby is. The caller frees the text. */
char *node_describe_copy_age(struct node *n);

#endif
