/* The running member, and the functions of the files directly in server/, which
 * compose it. Each folder declares its own. */
#ifndef SERVER_INTERNAL_H
#define SERVER_INTERNAL_H

#include "admin/admin.h"
#include "api/api.h"
#include "base/unread.h"
#include "config/config.h"
#include "features/feature.h"
#include "grpc/grpc.h"
#include "lifecycle/lifecycle.h"
#include "net/net.h"
#include "peer/peer.h"
#include "replica/replica.h"
#include "server.h"
#include "server/leadership/health.h"
#include "server/listeners/certificates.h"
#include "server/listeners/listen.h"
#include "server/metrics/metrics.h"
#include "server/neighbours/neighbours.h"
#include "server/repair/repair.h"
#include "server/snapshots/snapshots.h"
#include "server/store/look_ahead.h"
#include "server/store/store.h"
#include "wal/wal.h"

enum {
    /* Raft's log in memory: entries beyond those that followers need, and with
       those that a follower needs to catch up. */
    NODE_LOG_BYTES_MAX = 32 << 20,
    NODE_LOG_BYTES_WAITED_MAX = 256 << 20,
    NODE_UNSTABLE_BYTES_MAX = 32 << 20,     /* for applied, unsynced entries */
    NODE_UNCOMMITTED_BYTES_MAX = 128 << 20, /* for uncommitted proposals */
    NODE_UPKEEP_INTERVAL_MS = 2000,
};

/* Paths of the member's files and folders. */
struct node_paths {
    char *member;  /* <data-dir>/member */
    char *wal;     /* <member>/wal, or --wal-dir */
    char *store;   /* <member>/store.mdb */
    char *damaged; /* <member>/store.damaged.mdb: kept until the store is
                      repaired */
    char *blank; /* <member>/store.new.blank.mdb: empty, open while the store is
                    missing */
    char *incoming;    /* <member>/store.new.mdb: a snapshot being installed */
    char *snap;        /* <member>/snap: snapshots being received */
    char *epochs;      /* <member>/epochs: a copy of the store's lineage */
    char *member_list; /* <member>/members: peers that can send a store */
    char *state;       /* <member>/state: see state.h */
    char *early_state; /* <data-dir>/state: the same before <member> exists */
};

struct node_feature {
    const struct feature *is;
    void *state;
};

/* Visits the features that have this member of struct feature. */
#define NODE_EACH_FEATURE(f, n, member)                              \
    for (uint32_t f##_at = 0; f##_at < (n)->feature_count; f##_at++) \
        for (const struct node_feature *f = &(n)->features[f##_at];  \
             f && f->is->member; f = NULL)

/* A running member. The loop thread owns it. */
struct node {
    struct config *config;
    struct node_paths paths;
    struct loop *loop;
    uint64_t id;
    uint64_t cluster_id;
    struct lifecycle state;
    uint32_t io_threads;

    /* Log, store and Raft. */
    struct wal *wal;
    uint64_t log_commit; /* commit index of the log at start */
    struct waker *wal_waker;
    struct store store;
    struct replica *replica;
    uint64_t leader_changes;
    struct node_raft_notes {
        uint64_t hashes[64]; /* notes since the last change of term or leader */
        uint32_t count;
    } raft_notes;

    /* The cluster, according to the applied entries. */
    struct members members;
    /* Index of the last change of `members` since the start: that of the entry,
     * or of the installed snapshot. */
    uint64_t conf_index;
    /* Last entry that raised the revision, see boot_force.c. Members that join
     * get a snapshot instead of it, because an etcd would not raise its. */
    uint64_t raised_index;
    struct members joined; /* from peers, until the log names members */
    bool has_joined;       /* see node_check_joined() */
    bool has_taken_over;   /* this start has converted an etcd data directory */
    char *cluster_version; /* NULL: not decided yet */
    char *downgrade_target; /* NULL: no downgrade is under way */

    /* The services for clients, see api_callbacks.c and admin_callbacks.c. */
    struct api *api;
    struct grpc_server *grpc;
    struct unread unread; /* limits the responses that clients have not read */
    struct admin_http2 pages;
    struct admin *admin;
    uint64_t request_ids; /* counter in the lower 48 bits of an id */
    uint64_t request_prefix;

    /* The connections to other members, see peer_callbacks.c. */
    struct peers *peers;
    bool has_other_cluster[MEMBERS_MAX]; /* by index in `members` */
    bool was_accepted; /* a peer with the same cluster id has connected */

    /* The loop, see run.c and stop.c. */
    struct pass_hook pass;
    struct timer *tick;
    bool is_started; /* a signal stops the member in order */
    bool stopping;
    bool restarts; /* the process executes itself again after the stop */
    int exit_status;
    int signal;

    /* The parts of the core. Each defines its state in its own folder, and
     * keeps it private unless other folders read it. */
    struct node_aside *aside; /* NULL: before the start */
    struct node_certificates certificates;
    struct node_health health;
    struct node_history *history; /* NULL: before its first use */
    struct node_host host;
    struct node_listeners listeners;
    struct node_look_ahead look_ahead;
    struct node_metrics metrics;
    struct node_publish *publish;
    struct node_removal *removal; /* NULL: this member was not removed */
    struct node_repair repair;
    struct node_root_password *root_password; /* NULL: no reset is requested */
    struct node_snapshots snapshots;
    struct node_space *space; /* NULL: --free-space-check-time is 0 */
    struct node_survey *survey;
    struct node_trim *trim; /* NULL: before its first use */
    struct node_cluster_version *version;
    struct replica_proposal witness_removal;
    bool is_removing_witness;

    struct node_feature *features; /* those of this build, in their order */
    uint32_t feature_count;
};

/* features.c: these call the features in their order, up to the first error. */
int node_features_open(struct node *n);
int node_features_start(struct node *n);
void node_features_close(struct node *n); /* in the reverse order */

/* ---- <module>_callbacks.c: the functions through which a module reaches the
 * rest of the member ---- */
/* replica_callbacks.c */
void node_replica_callbacks(struct node *n,
                            struct replica_callbacks *ret_callbacks);
/* Registers the present state of the store as Raft's snapshot, and compacts
 * Raft's log up to the first entry that a follower still needs. */
void node_offer_snapshot(struct node *n);
/* peer_callbacks.c */
void node_peers_start(struct node *n);
/* api_callbacks.c */
int node_services_start(struct node *n);
uint64_t node_next_request_id(struct node *n);
/* admin_callbacks.c */
int node_admin_start(struct node *n);

/* peer_paths.c: HTTP requests between members, other than Raft's messages */
void node_peer_request(void *ctx, const char *method, const char *path,
                       struct slice body, struct peer_request *rq);
void node_members_json(void *ctx, struct buf *out);
void node_version_json(void *ctx, struct buf *out);
/* stop.c: from now on SIGTERM and SIGINT end a start that waits, and call
 * node_stop() once n->is_started. */
void node_signals_start(struct node *n);
/* Transfers the leadership, then node_stop_clients(). */
void node_stop(struct node *n);
/* Ends all client connections, then the loop. */
void node_stop_clients(struct node *n);

#endif
