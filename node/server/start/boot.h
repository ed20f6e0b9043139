/* What the actions of a start use to open files and to ask other hosts. */
#ifndef SERVER_BOOT_H
#define SERVER_BOOT_H

#include "server/store/boot_log.h"

/* Called when it is known whether the member has a store. */
typedef void boot_get_callbacks(struct node *n, struct replica_callbacks *ret);

/* boot_replica.c: flushes the store, then closes store and log. */
void node_storage_close(struct node *n);

/* settings.c: logs the configuration and the listeners at start */
void node_log_settings(const struct node *n, bool is_initialized);
void node_log_listeners(struct node *n);

/* boot.c: the steps of a start that open files. They log their errors. */
bool boot_is_automatic(const struct node *n); /* --initial-cluster-state=auto */
/* Lets the features replace --initial-cluster. */
int boot_discover(struct node *n);
/* Creates the log of a new member, as --initial-cluster and its state say. If
 * `first_members` is not empty, it replaces that list. */
int boot_create_log(struct node *n, const struct members *first_members,
                    struct boot_log *log);
/* Sets the member's ids as far as the log has them. Errors of wal_open() are
 * not logged; ERR_INVALID is. */
int boot_open_log(struct node *n, struct boot_log *log);
/* For the empty log of a new cluster's interrupted first start. ERR_MISMATCH,
 * which is not logged: the settings no longer describe that cluster. */
int boot_finish_first_start(struct node *n, struct boot_log *log);
int boot_refuse_first_start(const struct node *n);
/* Whether --initial-cluster-state is `existing`. */
bool boot_is_joining(const struct node *n);
int boot_start_replica(struct node *n, struct boot_log *log,
                       boot_get_callbacks *get_callbacks);
/* ERR_INVALID: the data directory contains etcd's files. Logs the error. */
int boot_check_not_etcd(const struct node *n);

/* boot_replica.c */
/* Writes one conf change entry for each member of a new cluster; they are the
 * same on all members. */
void boot_first_entries(struct wal *w, const struct members *ms,
                        struct boot_log *log);
/* From the configuration. `seed`: for random election timeouts. */
void boot_replica_config(const struct node *n, uint64_t seed,
                         struct replica_config *ret);
/* For a log that is_behind_store: records the store's index as that of a
 * snapshot, so that the next entries follow it. The caller syncs the log. */
void boot_record_store(struct node *n, struct boot_log *log);
/* Creates n->replica from the log and the open store. Logs the error. */
int boot_replica(struct node *n, struct boot_log *log,
                 const struct replica_config *config,
                 const struct replica_callbacks *callbacks);

/* boot_lost.c */
/* For a start without data: ERR_EXISTS when another member lists this one as
 * started before. A member that lost its disk must not vote again in a term in
 * which it may have voted. */
int boot_check_lost(struct node *n, const struct members *ms);
/* Whether a member list has client URLs for member `id`, which it publishes at
 * its first start. */
bool boot_lists_client_urls(struct slice json, uint64_t id);

/* boot_ask.c */
/* Runs the loop until loop_stop(). SIGTERM and SIGINT terminate the process. */
void boot_run_loop(struct node *n);
struct boot_response {
    int status; /* HTTP status; 0: no response */
    uint64_t cluster_id;
    struct buf body; /* released by the caller, also on failure */
};
/* Sends an HTTP request to a peer URL and runs the loop until the response.
 * `json`: the body, or NULL. Errors of peer_fetch(); ERR_UNAVAILABLE: the
 * status is not 200. */
int boot_fetch(struct node *n, const char *at, const char *method,
               const char *path, const char *json, struct boot_response *ret);

/* boot_join.c */
/* Gets from the other members the ids of the cluster and of this member, which
 * is `self` in `own`, and their member list, which becomes n->joined. */
int boot_join(struct node *n, const struct members *own,
              const struct member *self);
int boot_check_learners(const struct node *n, int64_t count);
/* Asks the member at this peer URL whether its store fits into this node's
 * quota; true if it does not tell. Otherwise sets `why`. */
bool boot_fits_quota(struct node *n, const char *url, struct buf *why);

#endif
