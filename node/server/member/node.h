/* The running member, and the functions of this directory that all others need.
 */
#ifndef SERVER_NODE_H
#define SERVER_NODE_H

#include "api/api.h"
#include "base/admission/memory.h"
#include "base/metric.h"
#include "base/version.h"
#include "features/feature.h"
#include "lifecycle/lifecycle.h"
#include "parts.h"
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

/* Paths of the member's files and directories. */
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
    char *auth_marker; /* <member>/auth-enabled: see initial_auth.h */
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
    struct state_writer *state_writer;
    /* This becomes state.history once it is on the disk. Id 0: none waits. */
    struct history adopted_history;
    uint32_t io_threads;

    /* Log, store and Raft. */
    struct wal *wal;
    uint64_t log_commit; /* commit index of the log at start */
    struct waker *wal_waker;
    struct store store;
    struct replica *replica;
    uint64_t leader_changes;
    /* The last election that this member has begun while it was the leader. */
    uint64_t reelection_term, reelection_ms;
    struct node_raft_notes {
        uint64_t hashes[64]; /* notes since the last change of term or leader */
        uint32_t count;
    } raft_notes;

    /* The cluster, according to the applied entries. */
    struct members members;
    /* Index of the last change of `members` since the start: that of the entry,
     * or of the installed snapshot. */
    uint64_t conf_index;
    /* Last entry that raised the revision, see execute_force.c. Members that
     * join get a snapshot instead of it, because an etcd member would not raise
     * its own. */
    uint64_t raised_index;
    struct members joined; /* from peers, until the log names members */
    bool has_joined;       /* see node_check_joined() */
    bool has_taken_over;   /* this start has converted an etcd data directory */
    char *cluster_version; /* NULL: not decided yet */
    struct version followed_version; /* see membership/versions.h */
    char *downgrade_target;          /* NULL: no downgrade is under way */

    /* The services for clients, see api_callbacks.c and admin_callbacks.c. */
    struct api *api;
    struct grpc_server *grpc;
    struct memory_budget budget;
    struct admin_http2 pages;
    struct admin *admin;
    uint64_t request_ids; /* counter in the lower 48 bits of an id */
    uint64_t request_prefix;

    /* The connections to other members, see peer_callbacks.c. */
    struct peers *peers;
    struct peer_pool forward_pool;       /* see peers/forward.c */
    bool has_other_cluster[MEMBERS_MAX]; /* by index in `members` */
    bool was_accepted; /* a peer with the same cluster id has connected */

    /* The loop, see run.c and leadership/stop.c. */
    struct pass_hook pass;
    struct timer *tick;
    uint64_t started_ms; /* on the loop's clock */
    bool is_started;     /* a signal stops the member in order */
    bool stopping;
    bool restarts; /* the process executes itself again after the stop */
    int exit_status;
    int signal;

    /* The state of the other directories: private behind a pointer, or in
     * parts.h.
     */
    struct node_aside *aside; /* NULL: before the start */
    struct node_certificates certificates;
    struct node_health health;
    struct node_history *history; /* NULL: before its first use */
    struct node_host host;
    struct node_lifecycle *lifecycle; /* NULL: it does not serve yet */
    struct node_observer *observer;   /* as `lifecycle` */
    struct node_listeners listeners;
    struct node_look_ahead look_ahead;
    struct node_metrics metrics;
    struct node_initial_auth *initial_auth; /* NULL: clients need not wait */
    struct node_publish *publish;
    struct node_removal *removal; /* NULL: this member was not removed */
    struct node_repair repair;
    struct node_root_password *root_password; /* NULL: no reset is requested */
    struct node_snapshots snapshots;
    struct node_space *space; /* NULL: --free-space-check-time is 0 */
    struct node_survey *survey;
    struct node_trim *trim;      /* NULL: before its first use */
    uint64_t short_log_until_ms; /* see node_fit_log() */
    struct node_versions *versions;
    struct replica_proposal witness_removal;
    bool is_removing_witness;

    struct node_feature *features; /* the built features, in opening order */
    uint32_t feature_count;
};

/* member_list.c */
/* The members according to the log; until it has named any, those received from
 * peers. */
const struct members *node_known_members(const struct node *n);
void node_conf_of_members(const struct node *n, struct raft_conf_state *ret);
/* Proposes member_change_setting_json(); the caller has set p->done. False:
 * this member does not lead, or the change has to wait. */
bool node_propose_setting(struct node *n, const char *key, const char *value,
                          struct replica_proposal *p);
/* The same list as JSON. */
void node_members_json(void *ctx, struct buf *out);

/* request_ids.c */
void node_seed_request_ids(struct node *n);
uint64_t node_next_request_id(struct node *n);

/* directories.c */
void boot_name_paths(struct node *n);
int boot_make_directories(struct node *n); /* logs the error */

#endif
