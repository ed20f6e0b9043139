/* The running member: state and functions that the files of server/ share. */
#ifndef SERVER_INTERNAL_H
#define SERVER_INTERNAL_H

#include "admin/admin.h"
#include "api/api.h"
#include "base/histogram.h"
#include "base/unread.h"
#include "certificates.h"
#include "config/config.h"
#include "fetch.h"
#include "flush_rule.h"
#include "grpc/grpc.h"
#include "health.h"
#include "history.h"
#include "load/load.h"
#include "net/net.h"
#include "peer/peer.h"
#include "replica/replica.h"
#include "server.h"
#include "server/survey/survey.h"
#include "state.h"
#include "wal/wal.h"
#include "witness.h"

enum {
    /* Raft's log in memory: entries beyond those that followers need, and with
       those that a follower needs to catch up. */
    NODE_LOG_BYTES_MAX = 32 << 20,
    NODE_LOG_BYTES_WAITED_MAX = 256 << 20,
    NODE_UNSTABLE_BYTES_MAX = 32 << 20,     /* for applied, unsynced entries */
    NODE_UNCOMMITTED_BYTES_MAX = 128 << 20, /* for uncommitted proposals */
    NODE_FLUSH_TICK_MS = 1000,    /* between calls of node_flush_tick() */
    NODE_TRIM_INTERVAL_MS = 2000, /* between checks for memory to free */

    /* At most this many of the pool's four threads prefetch. */
    NODE_PREFETCHERS = 3,
    NODE_METHODS_MAX = 64,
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
    char *times;       /* <member>/times: the time of each revision */
    char *callers;     /* <member>/callers: the client of each change */
    char *witness;     /* <member>/witness: see witness_seen.c */
    char *member_list; /* <member>/members: peers that can send a store */
    char *state;       /* <member>/state: see state.h */
    char *early_state; /* <data-dir>/state: the same before <member> exists */
};

/* Repair of a damaged store: see mend.h. */
struct node_repair {
    bool lacks_store;      /* this member votes, but serves no clients */
    bool log_is_complete;  /* at start: every entry since index 1, and usable to
                              rebuild the store */
    bool has_damaged_file; /* paths.damaged exists */
    /* Last index flushed to the damaged store. The repair is complete when the
     * new store has reached it. */
    uint64_t damaged_index;
    int64_t repaired_s;        /* Unix time; 0: not since the start */
    const char *logged_action; /* in the last "the store is damaged" */
    bool has_no_source; /* no peer had a store, so the damaged one is served */
    /* The rest is used only while lacks_store. */
    uint64_t log_base;  /* index before the log's first entry: the minimum index
                           of a snapshot */
    uint64_t source_id; /* peer that got the last request */
    struct timer *timer;
    bool is_requesting;
    uint32_t next_source; /* modulo their number */
    /* Consecutive answers 404 and 410. */
    uint32_t peers_without_support;
    uint32_t peers_without_store;
    uint64_t started_ms;
    uint64_t next_request_ms, next_log_ms, rejects_until_ms;
    uint64_t expected_bytes; /* size of the sender's store, about that of the
                                snapshot; 0: unknown */
    char state[96];          /* text returned by node_repair_state() */
};

/* Replacement of this member after its log was damaged: see replace.h. */
struct node_replace {
    bool is_requesting;
    uint64_t next_request_ms;
};

/* Identity and neighbours of this host; see formation/formation.h. */
struct node_host {
    uint64_t process;     /* random, new at each start */
    bool log_was_written; /* at start, the log had writes that were not applied
                             yet */
    /* NULL without --initial-cluster-state=auto. */
    struct node_neighbours *neighbours;
};

struct version_number {
    uint32_t major, minor;
};

enum { NODE_LATENCY_BUCKETS = 11, NODE_API_VERSIONS_MAX = 16 };

struct method_counts {
    uint64_t started;
    uint64_t handled[17]; /* by gRPC status code */
    /* The rest is counted only with --metrics=extensive. */
    uint64_t latency[NODE_LATENCY_BUCKETS + 1];
    uint64_t latency_ns_sum;
};

/* Calls by the version in the client's metadata. */
struct client_version_counts {
    char version[24];
    uint64_t unary, stream;
};

struct node {
    struct config *config;
    struct node_paths paths;
    struct loop *loop;
    uint64_t id;
    uint64_t cluster_id;
    struct lifecycle state;
    struct node_history *history; /* NULL: before its first use */

    uint32_t io_threads;
    struct wal *wal;
    uint64_t log_commit; /* commit index of the log at start */
    struct waker *wal_waker;
    struct kvdb *db;
    struct waker *db_waker;
    struct mvcc *mvcc;
    struct lessor *lessor;
    struct watch_hub *watch;
    struct apply *apply;
    struct api *api;
    struct load *load; /* NULL: --note-load=false */
    struct members members;
    /* Index of the last change of `members` since the start: that of the entry,
     * or of the installed snapshot. */
    uint64_t conf_index;
    /* Last entry that raised the revision, see boot_force.c. Members that join
     * get a snapshot instead of it, because an etcd would not raise its. */
    uint64_t raised_index;
    struct members joined;  /* from peers, until the log names members */
    bool has_joined;        /* see node_check_joined() */
    char *cluster_version;  /* NULL: not decided yet */
    char *downgrade_target; /* NULL: no downgrade is under way */
    struct replica *replica;
    struct pass_hook pass;
    struct timer *tick;
    struct timer *flush_timer;
    struct timer *trim_timer;
    struct node_trim {
        bool is_busy;
        uint32_t busy_ticks;   /* consecutive */
        uint64_t work_seen;    /* memory_work_count() at the last tick */
        uint64_t work_trimmed; /* the same at the last trim */
    } trim;
    struct node_look_ahead {
        uint32_t left_ticks;       /* 0: inactive */
        uint32_t next;             /* prefetcher, modulo their number */
        uint64_t page_faults;      /* major ones, at the last tick */
        uint64_t pool_page_faults; /* those on the pool's threads */
        struct node_prefetcher {
            struct node *node;
            bool is_busy;
            /* Keys, each after its size as a varint. */
            struct buf queued;
            struct buf keys; /* in use by the pool's thread */
            struct arena arena;
            struct mvcc_view *view;
            uint64_t page_faults;
        } prefetchers[NODE_PREFETCHERS];
    } look_ahead;
    struct node_space {
        struct timer *timer;  /* NULL: --free-space-check-time is 0 */
        struct timer *pause;  /* between two slices of a defragmentation */
        uint32_t skip_checks; /* left to skip after a failure */
        uint64_t used_bytes;  /* at the last check */
        uint64_t file_bytes;  /* before the defragmentation under way */
    } space;

    struct grpc_server *grpc;
    struct unread unread; /* limits the responses that clients have not read */
    struct admin_http2 pages;
    struct peers *peers;
    struct gateway *gateway; /* NULL: --enable-grpc-gateway=false */
    struct admin *admin;
    /* NULL: no certificate is configured */
    struct tls *client_tls;
    struct tls *peer_tls; /* for peer listeners */
    struct tls *dial_tls; /* client side; created at the first use */
    bool is_discovered;   /* by SRV records, at this start */
    struct timer *certificate_timer;
    struct auth_tokens tokens; /* moved to `apply` when that is created */
    struct listener *client_listeners[CONFIG_URLS_MAX];
    struct listener *http_listeners[CONFIG_URLS_MAX];
    struct listener *metrics_listeners[CONFIG_URLS_MAX];
    struct listener *peer_listeners[CONFIG_URLS_MAX];

    uint64_t request_ids; /* counter in the lower 48 bits of an id */
    uint64_t request_prefix;
    struct flush_rule flush_rule;
    bool flushing;
    bool ready; /* published, and the cluster version is known */
    bool stopping;
    bool restarts; /* the process executes itself again after the stop */
    bool has_other_cluster[MEMBERS_MAX]; /* by index in `members` */
    bool was_accepted; /* a peer with the same cluster id has connected */
    uint32_t snapshots_sending; /* to other members */
    struct node_removal {
        struct timer *timer; /* NULL: this member was not removed */
        uint64_t since_ms;
        struct node_removal_peer {
            struct node *node;
            uint64_t id;
            bool is_informing, is_informed;
        } peers[MEMBERS_MAX];
    } removal;
    int exit_status;
    int signal;
    bool is_started; /* a signal stops the member in order */

    struct node_health health;
    struct node_survey *survey;
    struct node_witness *witness;
    struct node_notes *witness_seen; /* NULL: --witness is not set */
    struct witness_verify witness_verify;
    struct node_publish *publish;
    struct node_cluster_version *version;
    struct node_corruption *corruption;
    struct node_restored *restored; /* NULL: there is nothing to compare */
    struct node_measures *measures;
    struct node_recent *recent; /* NULL: before the first tick */
    struct node_times *times;
    struct node_callers *callers; /* NULL: --note-callers=false */
    struct node_hooks *hooks;     /* NULL: --webhook-targets=none */
    struct node_install *install; /* NULL: no snapshot is being installed */
    struct node_repair repair;
    struct node_replace replace;
    struct node_host host;
    struct node_scrub *scrub;
    struct node_members_file *members_file;
    struct list snapshot_retries;
    uint64_t wal_released; /* entries up to this index may be deleted */
    bool log_is_damaged;   /* in old segments, which scrub.c will delete soon */

    uint64_t leader_changes;
    struct node_raft_notes {
        uint64_t hashes[64]; /* notes since the last change of term or leader */
        uint32_t count;
    } raft_notes;
    struct histogram wal_fsync;
    struct histogram wal_write;
    struct histogram backend_commit;
    struct kvdb_stats db_seen; /* at the last observation */
    struct method_counts *method_counts;
    struct client_version_counts client_versions[NODE_API_VERSIONS_MAX];
    const struct grpc_method *methods;
    uint32_t method_count;
};

/* start.c: opens log and store, and creates the replica, as the configuration
 * says. Logs every error; on failure the process must exit with status 1. */
int node_boot(struct node *n);
/* boot_replica.c: call it when the entries known to be committed are applied. A
 * single voter campaigns immediately; a member that was removed stops. */
void node_start_role(struct node *n);
/* Flushes the store, then closes store and log. */
void node_storage_close(struct node *n);
/* store.c: opens the store and loads leases and members from it; at start, and
 * after a snapshot was installed. */
int node_store_open(struct node *n);
void node_store_close(struct node *n);
/* Freezes the delta and commits it to LMDB, unless it is empty. */
void node_flush(struct node *n);
/* The events of flush_rule.h: an entry is about to be applied, a batch of
 * entries was applied, a second has passed. The last two may start a flush. */
void node_flush_add_entry(struct node *n, const struct raft_entry *e);
void node_flush_end_batch(struct node *n);
void node_flush_tick(struct node *n);
/* Asserts the order of indexes: entries released from the log <= flushed ones,
 * and applied entries <= the commit index. */
void node_store_check(const struct node *n);
/* *ret_target: the version to which the cluster is being downgraded. False: no
 * downgrade is under way. */
bool node_downgrade(void *ctx, const char **ret_target);
/* times.c: the time of each revision. node_times_tick() runs every heartbeat
 * interval. */
void node_times_open(struct node *n);
void node_times_tick(struct node *n);
void node_times_close(struct node *n); /* after replica_stop() */
/* NULL: the member has no store yet. */
const struct times *node_times(void *node);
/* moments.c: the times of revisions for requests of keys as URLs. */
extern const struct gateway_times node_gateway_times;
/* callers.c: the client of each change. node_callers_tick() runs every
 * heartbeat interval. */
void node_callers_open(struct node *n);
void node_callers_tick(struct node *n);
/* Forgets changes after `revision`. Call it when the store ends there and no
 * committed entry is left to apply. */
void node_callers_cut(struct node *n, int64_t revision);
void node_callers_close(struct node *n); /* after replica_stop() */
/* NULL: --note-callers=false */
struct callers *node_callers_list(struct node *n);
/* hooks.c: posts changes to webhooks. node_hooks_tick() runs every heartbeat
 * interval. */
void node_hooks_start(struct node *n);
void node_hooks_tick(struct node *n);
void node_hooks_stop(struct node *n);
void node_metrics_hooks(struct node *n, struct buf *out);
/* threads.c */
/* Sets n->io_threads. False: the system allows fewer threads than a start
 * needs; that has been logged. */
bool node_has_threads(struct node *n);
/* memory.c: every NODE_TRIM_INTERVAL_MS. */
void node_trim_memory(struct node *n);
/* look_ahead.c */
void node_look_ahead_new(struct node *n);
void node_look_ahead_tick(struct node *n);
/* Reads ahead the keys of entries that are being written to the log. */
void node_look_ahead(struct node *n, const struct raft_ready *ready);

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

/* conf.c: applies a committed membership change. `p`, the proposal that waits
 * for it, may be NULL; its apply_out gets the result of member_change_check().
 */
void node_apply_conf(struct node *n, const struct raft_entry *e,
                     struct replica_proposal *p);
/* Proposes member_change_setting_json(); the caller has set p->done. False:
 * this member does not lead, or the change has to wait. */
bool node_propose_setting(struct node *n, const char *key, const char *value,
                          struct replica_proposal *p);
/* Ends the process when the entry is invalid. The caller releases ret->member.
 */
int node_conf_decode(const struct raft_entry *e, struct member_change *ret);
/* Adds all other members of the list as peers, or updates their URLs. */
void node_put_peers(struct node *n, const struct members *ms);
/* The members according to the log; until it has named any, those received from
 * peers. */
const struct members *node_known_members(const struct node *n);
/* A member publishes its name through the log when it has started. Once it has
 * applied that entry, it has caught up with the cluster: clients may read its
 * store. */
void node_check_joined(struct node *n);
void node_conf_of_members(const struct node *n, struct raft_conf_state *ret);
/* Stage the row of a member, and that of Raft's configuration, for the next
 * flush. */
void node_stage_member_row(struct node *n, const struct member *m);
void node_stage_conf_state(struct node *n);

/* mend.c: the store is damaged. Renames it and restarts the process
 * immediately. Returns when there is no other source for a store. Any thread.
 */
void node_repair_restart(struct node *n, const char *what);
/* The store that was missing has been installed from a snapshot. */
void node_repair_received(struct node *n);

/* scrub.c: verifies the store in the background every --store-scrub-period. */
void node_scrub_start(struct node *n);

/* snapshot_in.c: store snapshots from peers */
void node_snapshot_arrived(void *ctx, struct raft_message *m, const char *path,
                           uint64_t bytes, struct peer_request *rq);
void node_snapshot_install(struct node *n,
                           const struct raft_snapshot_meta *meta);
/* At start: completes an installation that a crash interrupted. */
int node_snapshot_finish(struct node *n, uint64_t snapshot_index);
/* snapshot_out.c: store snapshots to peers */
void node_snapshot_send(struct node *n, struct raft_message *m);
/* snapshot_retry.c: call these when a snapshot for peer `id` is begun, and when
 * it was sent or has failed. A failure is reported to Raft after a back-off. */
void node_snapshot_begins(struct node *n, uint64_t id);
void node_snapshot_sent(struct node *n, uint64_t id, bool ok);
void node_snapshot_retries_end(struct node *n);

/* publish.c: proposes this member's name and URLs, and the cluster version */
void node_publish_start(struct node *n);
/* Call every heartbeat: publishes as soon as the other members are known to
 * accept it. */
void node_publish_check(struct node *n);
/* `least`: the lowest version of all members that have answered. */
void node_publish_checked(struct node *n, struct version_number least);
void node_publish_stop(struct node *n);
/* A snapshot was installed. It may cover the entry with this member's name,
 * which is then never applied here. */
void node_publish_installed(struct node *n);
/* The leader proposes a cluster version, unless one is under way. */
void node_publish_version(struct node *n, struct version_number to);
void node_set_cluster_version(struct node *n, const char *version);
void node_ready(struct node *n);

/* cluster_version.c */
void node_version_start(struct node *n);
void node_version_stop(struct node *n);
void node_version_leader(struct node *n); /* this member became leader */
/* Queries the versions of all members, for node_publish_checked(). */
void node_version_query(struct node *n);
/* "3.7.1" -> major and minor; ERR_INVALID. NULL is invalid. */
int version_parse(const char *text, struct version_number *ret);
bool version_is_less(struct version_number a, struct version_number b);
/* `least`: the lowest version among the members that answered; `all_known`: all
 * have answered; `current`: the cluster version, NULL: none yet. True: set it
 * to *ret. */
bool version_decide(struct version_number least, bool all_known,
                    const char *current, struct version_number *ret);

/* peer_paths.c: HTTP requests between members, other than Raft's messages */
void node_peer_request(void *ctx, const char *method, const char *path,
                       struct slice body, struct peer_request *rq);
/* Answers another member with a line of text. */
static inline void node_answer(struct peer_request *rq, int status,
                               const char *text)
{
    peer_answer(rq, status, "text/plain; charset=utf-8", slice_str(text));
}
void node_members_json(void *ctx, struct buf *out);
void node_version_json(void *ctx, struct buf *out);
/* Age of the connection to a peer; 0: not connected. */
uint64_t node_connected_ms(void *ctx, uint64_t id);
/* member_status.c */
#define NODE_STATUS_PATH "/cofre/status"
void node_status_answer(struct node *n, struct peer_request *rq);
/* The callback of `admin`. */
void node_member_status(void *ctx, const char *token, uint64_t id,
                        void (*done)(void *done_ctx, int status,
                                     struct slice json),
                        void *done_ctx);
/* query_history.c */
#define NODE_HISTORY_PATH "/cofre/history"
void node_history_answer(struct node *n, struct slice body,
                         struct peer_request *rq);
/* The callback of `api`. */
void node_query_history(void *ctx, const ProtobufCMessage *request,
                        void (*done)(void *done_ctx, struct slice answers),
                        void *done_ctx);
/* recent.c: every heartbeat interval */
void node_recent_tick(struct node *n, uint64_t now_ms);
void node_recent_free(struct node *n); /* after replica_stop() */
/* The callback of `admin`. */
void node_recent_json(void *ctx, struct buf *out);
/* neighbours.c: the expected hosts that are not members of this cluster */
#define NODE_HOST_PATH PEER_HOST_PATH
void node_host_answer(struct node *n, struct peer_request *rq);
void node_neighbours_start(struct node *n);
void node_neighbours_stop(struct node *n);
/* A host that belongs to a separate cluster, or has a copy of the data; NULL:
 * none is known. */
const char *node_neighbours_trouble(struct node *n);
/* Whether there is a list of hosts, and it lacks the member. */
bool node_neighbours_lack(const struct node *n, const struct member *m);
/* Whether the store or the log has keys, users or roles. */
bool node_was_written(const struct node *n);
/* forward.c: forwards lease calls and promotions to the leader */
void node_forward_promote(void *ctx, uint64_t member, const char *token,
                          void (*done)(void *done_ctx, int err),
                          void *done_ctx);
void node_forward_keepalive(void *ctx, int64_t lease,
                            void (*done)(void *done_ctx, int err, int64_t ttl),
                            void *done_ctx);
void node_forward_timetolive(void *ctx, int64_t lease, bool keys,
                             void (*done)(void *done_ctx, int err,
                                          Pb__LeaseTimeToLiveResponse *r),
                             void *done_ctx);

/* committed.c: committed entries from a member that cannot lead */
enum { NODE_COMMITTED_BYTES_MAX = 64 << 20 };
/* Whether `id` was removed by an entry whose commit is durable here. */
bool node_is_removal_durable(const struct node *n, uint64_t id);
/* Takes over the contents of `m`, a MSG_APP. ERR_REMOVED: see
 * node_is_removal_durable(); ERR_AGAIN: the entries do not follow the log here;
 * ERR_MISMATCH: not for this member; ERR_PROTOCOL. */
int node_committed_receive(struct node *n, struct raft_message *m);
void node_committed_encode(const struct node *n, const struct raft_message *m,
                           struct buf *out);
void node_committed_answer(struct node *n, struct slice body,
                           struct peer_request *rq);

/* removed.c: this member was removed from the cluster: logs that and stops */
void node_removed(void *ctx);
/* The same, as soon as a majority of the remaining voters has the removal. */
void node_removed_soon(struct node *n);
/* stop.c: from now on SIGTERM and SIGINT end a start that waits, and call
 * node_stop() once n->is_started. */
void node_signals_start(struct node *n);
/* Transfers the leadership, then node_stop_clients(). */
void node_stop(struct node *n);
/* Ends all client connections, then the loop. */
void node_stop_clients(struct node *n);

/* measures.c: measurements for /metrics. node_measure_callbacks() wraps the
 * replica's callbacks; the other functions are called at each event. */
void node_measures_new(struct node *n);
void node_measure_callbacks(struct node *n,
                            struct replica_callbacks *callbacks);
void node_measure_methods(struct node *n);
void node_measure_call(struct node *n, uint32_t method, bool failed,
                       uint64_t took_ns);
void node_measure_store(struct node *n); /* at the end of a job */
void node_measure_tick(struct node *n);
uint64_t node_turn_ms(void); /* clock that bounds the slices of long reads */
/* A snapshot for a peer was begun, was sent; one from a peer was received. */
void node_measure_snapshot(struct node *n, uint64_t id);
void node_measure_snapshot_sent(struct node *n, uint64_t id, bool ok);
void node_measure_snapshot_arrived(struct node *n);
/* log_times.c: the log is durable up to this write. */
void node_log_synced(struct node *n, uint64_t sequence);
/* The callback of `api`. */
void node_log_times(void *ctx, uint64_t index, uint64_t *ret_written_ms,
                    uint64_t *ret_synced_ms);
/* metrics.c: node_metric() writes the HELP and TYPE lines; the others write a
 * whole metric with one series. */
void node_metric(struct buf *out, const char *kind, const char *name,
                 const char *help);
void node_metric_label(struct buf *out, struct slice value);
void node_gauge(struct buf *out, const char *name, const char *help,
                double value);
void node_counter(struct buf *out, const char *name, const char *help,
                  double value);
/* metrics_work.c */
void node_metrics_work(struct node *n, struct buf *out);
/* metrics_load.c */
void node_metrics_load(struct node *n, struct buf *out);
/* metrics_process.c */
void node_metrics_process(struct node *n, struct buf *out);
uint64_t node_resident_bytes(void);

/* settings.c: logs the configuration and the listeners at start */
void node_log_settings(const struct node *n, bool is_initialized);
void node_log_listeners(const struct node *n);
/* Defragments the store in the background if
 * --bootstrap-defrag-threshold-megabytes asks for it. */
void node_defragment_first(struct node *n);

/* space.c: defragments the store whenever most of its file is free. */
void node_space_start(struct node *n);

/* listen.c */
int node_listen(struct node *n);
int node_listen_for_peers(struct node *n); /* the peer URLs alone */
void node_unlisten(struct node *n);
/* metrics.c */
void node_metrics(void *ctx, struct buf *out);
/* metrics_grpc.c */
void node_count_handled(struct node *n, const struct grpc_method *m,
                        enum grpc_code code, uint64_t took_ns);
void node_count_client(struct node *n, const struct grpc_call *call);
void node_metrics_grpc(struct node *n, struct buf *out);
/* vars.c */
void node_vars_json(void *ctx, struct buf *out);

#endif
