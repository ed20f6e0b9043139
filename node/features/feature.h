/*
 * The only way from a feature into a member; README.md explains how to write
 * one. A feature exports a struct feature, through which the member calls it.
 * It calls the functions below, those of api/call.h, and the public functions
 * of the modules that these return. Loop thread only.
 */
#ifndef FEATURES_FEATURE_H
#define FEATURES_FEATURE_H

#include "admin/admin.h"
#include "api/call.h"
#include "config/config.h"
#include "lineage/lineage.h"
#include "peer/peer.h"
#include "proto/report.pb-c.h"
#include "replica/replica.h"
#include "times/times.h"

struct node;

/* ---- from the member to a feature ---- */

/* `cofre NAME ...` runs another program than a member. */
struct feature_command {
    const char *name; /* NULL ends a table */
    /* argv[0] is the name. Returns the exit status. */
    int (*run)(int argc, char **argv);
};

/* A path on the peer port. The handler calls peer_answer() once. */
struct feature_peer_route {
    const char *path; /* NULL ends a table */
    bool is_post;
    void (*answer)(void *state, struct slice body, struct peer_request *rq);
};

/* Each member may be NULL or 0. */
struct feature {
    /* The member allocates the state, zeroed, and passes it to the functions
     * below. It begins with a `struct node *`, which the member sets. 0: the
     * feature has only commands. */
    size_t state_bytes;
    const struct feature_command *commands;
    const char *usage; /* the lines of --help for the commands */
    const struct api_rpc *rpcs;
    const struct feature_peer_route *peer_routes;

    /* The life cycle, in this order. `open` and `start` log their errors. */
    /* Checks the feature's flags. ERR_INVALID, with the reason in `why`. */
    int (*configure)(struct config *c, struct buf *why);
    /* Before the member reads its data directory. Only the configuration and
     * the loop exist. */
    int (*open)(void *state);
    /* When a new member needs --initial-cluster. The feature may replace that
     * and its token in the configuration. */
    int (*find_members)(void *state, struct config *c);
    /* When all modules exist, before entries are applied and ports opened. */
    int (*start)(void *state);
    void (*tick)(void *state); /* every heartbeat interval */
    /* Before clients can write under a new leader. It must not propose. */
    void (*leader_changed)(void *state);
    /* After the loop has ended, even if `open` or `start` has not run. */
    void (*close)(void *state);

    /* A request on the client port that admin_api does not take. True: the
     * feature responds to it, now or later. */
    bool (*serve_http)(void *state, struct admin_request *rq,
                       const char *method, const char *path);
    void (*metrics)(void *state, struct buf *out);
    /* Adds to the report that this member sends to the others. */
    void (*report)(void *state, Pbf__Report *r, struct arena *arena);

    /* Only one feature may have each of these. */
    /* The API with bodies and streams on the client port; NULL: it is off. */
    const struct admin_api *(*http_api)(void *state);
    const struct times *(*times)(void *state); /* see node_times() */
    /* Passes Raft's request to the witness, and the response to
     * replica_witness_answered(). */
    void (*ask_witness)(void *state, const struct raft_witness_request *rq);
};

/* The Makefile generates this list from ALL_FEATURES. */
struct feature_entry {
    const char *name; /* NULL ends the list */
    /* NAME_feature; NULL: this build leaves it out. */
    const struct feature *feature;
    /* NAME_flags of config/feature_flags.c. NULL: there are none. */
    const struct flag *flags;
};
extern const struct feature_entry feature_list[];

/* ---- the member and its modules ---- */

const struct config *node_config(const struct node *n);
struct loop *node_loop(const struct node *n);
uint64_t node_id(const struct node *n);
const char *node_directory(const struct node *n); /* <data-dir>/member */
bool node_is_stopping(const struct node *n);
/* False: the store is being repaired, and an empty one stands in for it until
 * the process restarts. */
bool node_has_store(const struct node *n);

struct replica *node_replica(const struct node *n);
const struct members *node_members(const struct node *n);
/* A snapshot from the leader replaces the store, so do not keep this pointer.
 */
struct mvcc *node_mvcc(const struct node *n);
struct watch_hub *node_watch(const struct node *n);
struct lessor *node_lessor(const struct node *n);
struct auth *node_auth(const struct node *n);
const struct limits *node_limits(const struct node *n);
struct api *node_api(const struct node *n);
struct grpc_server *node_grpc(const struct node *n);
struct memory_budget *node_memory_budget(struct node *n);

/* Up to the last applied entry; valid until the next one is applied. */
const struct lineage *node_lineage(struct node *n);
/* 0: the cluster has none yet. */
uint64_t node_history_id(const struct node *n);
/* The time of each revision up to the current one, borrowed until the next
 * tick. NULL: they are not recorded. */
const struct times *node_times(struct node *n);

/* Appends this member's StatusResponse as JSON. */
void node_status_json(struct node *n, struct buf *out);
#define NODE_STATUS_PATH "/cofre/status" /* the same on the peer port */

struct node_activity {
    uint64_t requests, syncs, sync_ns; /* sums since the start */
};
struct node_activity node_activity(const struct node *n);

/* ---- other members ---- */

/* Sends an HTTP request to the member's peer port; see peer_fetch(). NULL: `m`
 * is NULL or has no valid URL, and `done` is not called. */
struct peer_exchange *node_ask_member(struct node *n, const struct member *m,
                                      const char *method, const char *path,
                                      const char *content_type,
                                      struct slice body, uint64_t timeout_ms,
                                      peer_fetch_done *done, void *ctx);
/* The age of the connection to a member; 0: there is none. */
uint64_t node_connected_ms(const struct node *n, uint64_t id);
/* Appends why a member is slow; nothing if it is not. */
void node_health_describe(struct node *n, uint64_t id, struct buf *out);

/* ---- the witness in Raft's configuration ---- */

/* On the leader: whether all voters respond, as a change needs. */
bool node_voters_respond(const struct node *n);
/* Proposes to set the witness, or with ID 0 to remove it. The caller has set
 * p->done. False: this member does not lead, or the change has to wait. */
bool node_propose_witness(struct node *n, uint64_t id,
                          struct replica_proposal *p);
/* The witness that a forced recovery has left behind, and that has to be
 * revoked; 0: none. */
uint64_t node_former_witness(const struct node *n);
/* When a client has last asked for a fresh check of the witness; 0: never. */
uint64_t node_witness_probe_ms(const struct node *n);
void node_forget_former_witness(struct node *n);

/* ---- during `open` and `find_members`, and in commands ---- */

/* Logs why the node cannot start, the path concerned and what to do. Returns
 * ERR_INVALID. */
int boot_refuse(const char *what, const char *path, const char *why);
/* The data directory was written by another program, so the member has to
 * publish its attributes again. */
void boot_note_conversion(struct node *n);
/* These two run the loop. SIGTERM and SIGINT terminate the process while they
 * run. */
void boot_pause(struct node *n, uint64_t ms);
struct boot_client {
    const char *user; /* NAME or NAME:PASSWORD; "": none */
    const char *password;
    struct tls_config tls;
    /* These can only lengthen the default timeouts. */
    int64_t dial_timeout_ms, call_timeout_ms;
};
/* Calls a method of another cluster, or of this one's members, as a client.
 * NULL: `why` has the reason. */
ProtobufCMessage *boot_call(struct node *n, const struct boot_client *client,
                            const struct net_address *to, bool uses_tls,
                            const char *path, const ProtobufCMessage *request,
                            const ProtobufCMessageDescriptor *type,
                            struct buf *why);

/* If the process runs as root, changes it to the user that COFRE_USER names,
 * and gives that user the two directories, which may be NULL. With
 * `may_need_root` it keeps root's access to files and to ports below 1024. Call
 * it before any thread starts. */
void process_drop_privileges(const char *data_dir, const char *wal_dir,
                             bool may_need_root);
/* Checks a member's flags, configuration file and certificates as a start
 * would, and then calls `check`. Logs the errors, changes nothing, and returns
 * the exit status. */
int node_check_settings(int argc, char **argv,
                        int (*check)(const struct config *c));
/* Never returns 0. */
uint64_t node_random(void);

#endif
