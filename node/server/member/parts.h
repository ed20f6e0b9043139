/* The state of other directories that struct node embeds. It is defined here,
 * so that no header of this directory depends on theirs. */
#ifndef SERVER_PARTS_H
#define SERVER_PARTS_H

#include "base/histogram.h"
#include "checkpoints.h"
#include "features/feature.h"
#include "flush_rule/flush_rule.h"
#include "kvdb/kvdb.h"
#include "lease/lease.h"

/* ---- leadership/ ---- */

/* The health of the cluster at the previous tick. */
struct node_health {
    uint64_t connected_leader; /* 0: none, or this member leads */
    uint32_t election_ms;      /* 0: before the first tick */
    uint32_t obstacles;        /* bit set of the logged obstacles */
    uint64_t transfer_count;
    struct node_slow_member {
        uint64_t id;
        enum health_cause cause;
    } slow[MEMBERS_MAX];
    uint32_t slow_count;
};

/* ---- listeners/ ---- */

struct node_certificates {
    bool accepts_plaintext; /* on the peer port, during a switch */
    bool shares_ca;         /* The peer port trusts a CA of the clients. */
    /* NULL: no certificate is configured */
    struct tls *client;
    struct tls *peer;   /* the peer listeners use this context */
    struct tls *dial;   /* client side; created at the first use */
    bool is_discovered; /* SRV records have named the members at this start */
    struct timer *timer;
};

/* By the index of their URL in the configuration; NULL: closed. */
struct node_listeners {
    struct listener *client[CONFIG_URLS_MAX];
    struct listener *http[CONFIG_URLS_MAX];
    struct listener *metrics[CONFIG_URLS_MAX];
    struct listener *peer[CONFIG_URLS_MAX];
};

/* ---- metrics/ ---- */

enum { NODE_LATENCY_BUCKETS = 11, NODE_API_VERSIONS_MAX = 16 };

struct method_counts {
    uint64_t started;
    uint64_t handled[17]; /* the index is the gRPC status code */
    /* The rest is counted only with --metrics=extensive. */
    uint64_t latency[NODE_LATENCY_BUCKETS + 1];
    uint64_t latency_ns_sum;
};

/* Calls by the version in the client's metadata. */
struct client_version_counts {
    char version[24];
    uint64_t unary, stream;
};

struct node_metrics {
    struct histogram wal_fsync;
    struct histogram wal_write;
    struct histogram backend_commit;
    const struct grpc_method *methods;
    uint32_t method_count;
    struct method_counts *method_counts; /* indexed like `methods` */
    bool is_extensive;                   /* --metrics=extensive */
    struct client_version_counts client_versions[NODE_API_VERSIONS_MAX];
    struct node_measures *measures;
};

/* ---- neighbours/ ---- */

/* The responses of the members to a member that wants an https:// URL. */
struct plaintext_poll {
    uint32_t voter_count;     /* in the member list */
    uint32_t tls_voter_count; /* have responded over TLS; with this member */
    uint32_t plain_count;     /* members that run, but not with TLS */
};

/* See plaintext_watch_rollback(). */
struct plaintext_rollback {
    uint64_t
        tls_ids[MEMBERS_MAX]; /* were listed with https:// since the start */
    uint32_t tls_count;
    bool is_under_way;
};

/* Identity and neighbours of this host; see formation/formation.h. */
struct node_host {
    uint64_t process; /* random, new at each start */
    /* The last entry of the log at the start that may have written data. It
     * counts as data until it is applied. */
    uint64_t last_write_index;
    /* NULL without --initial-cluster-state=auto. */
    struct node_neighbours *neighbours;
    /* For each expected host, the member that runs there although the member
     * list does not say so; id 0: none. */
    struct node_found {
        uint64_t id;
        char *url;
    } found[MEMBERS_MAX];
    uint64_t witness_probe_ms; /* see node_witness_probe_ms() */
    struct plaintext_rollback rollback;
    /* The change of this member's own URLs. */
    struct {
        bool is_under_way;
        uint32_t requests_left;
        bool is_refused; /* a response forbids the change */
        struct plaintext_poll poll;
        uint64_t logged_ms;
    } move;
};

/* ---- repair/ ---- */

struct member_store_requests;

struct node_repair {
    bool lacks_store;      /* this member votes, but serves no clients */
    bool log_is_complete;  /* at start: every entry since index 1, and usable to
                              rebuild the store */
    bool has_damaged_file; /* paths.damaged exists */
    /* Last index flushed to the damaged store. The repair is complete when the
     * new store has reached it. */
    uint64_t damaged_index;
    int64_t repaired_s;        /* Unix time; 0: not since the start */
    const char *logged_action; /* the last message "the store is damaged" has
                                  named this action */
    bool is_put_back; /* no peer sent a store, so the damaged one is served */
    /* Restarts without the store; NULL: there is no source for another one. */
    void (*_Atomic on_fatal_damage)(struct node *n, const char *what);
    bool was_denied; /* the peers responded that they have none either */
    bool
        log_is_damaged; /* old segments are damaged; scrub.c will delete them */
    struct node_corruption *corruption;
    struct checkpoints checkpoints;
    struct node_scrub *scrub;
    struct node_copy *members_copy, *epochs_copy;
    /* The lineage of a lost store, from the file `epochs`; otherwise empty. */
    struct lineage lineage;
    /* The rest is used only while lacks_store. */
    uint64_t log_base;  /* index before the log's first entry: the minimum index
                           of a snapshot */
    uint64_t source_id; /* peer that got the last request */
    struct timer *timer;
    void (*before_request)(struct node *n,
                           const struct member_store_requests *so_far);
    bool is_requesting;
    uint32_t next_source; /* modulo their number */
    /* Consecutive 404 and 410 responses. */
    uint32_t peers_without_support;
    uint32_t peers_without_store;
    uint64_t started_ms;
    uint64_t connected_ms; /* a peer was last connected at this time */
    uint64_t next_request_ms, next_log_ms, rejects_until_ms;
    uint64_t expected_bytes; /* size of the sender's store, about that of the
                                snapshot; 0: unknown */
    char state[96];          /* text returned by node_repair_state() */
};

/* ---- snapshots/ ---- */

struct node_snapshots {
    struct node_install *install; /* NULL: no snapshot is being installed */
    uint32_t sending;             /* this many snapshots are being sent */
    struct list retries;          /* see snapshot_retry.c */
};

/* ---- store/ ---- */

/* At most this many of the pool's four threads prefetch. */
enum { NODE_PREFETCHERS = 3 };

struct node_look_ahead {
    uint32_t left_ticks;       /* 0: inactive */
    uint32_t next;             /* prefetcher, modulo their number */
    uint64_t page_faults;      /* major ones, at the last tick */
    uint64_t pool_page_faults; /* page faults of the pool's threads */
    struct node_prefetcher {
        struct node *node;
        bool is_busy;
        /* Keys, each after its size as a varint. */
        struct buf queued;
        struct buf keys; /* the pool's thread reads these keys */
        struct arena arena;
        struct mvcc_view *view;
        uint64_t page_faults;
    } prefetchers[NODE_PREFETCHERS];
};

/* The waits for the running flush; see node_store_has_room(). */
struct store_flush_wait {
    uint64_t until_ms;    /* 0: entries are being applied */
    uint64_t extra_bytes; /* Timeouts have raised the limit by this much. */
};

struct store {
    /* NULL while the store is closed. A replacement changes both, so modules
     * keep the addresses of these members, and no copies. */
    struct kvdb *db;
    struct mvcc *mvcc;
    struct lineage lineage; /* see node_lineage() */
    /* These outlast a replacement. */
    struct lessor *lessor;
    struct watch_hub *watch;
    struct apply *apply;

    struct auth_tokens tokens; /* moved to `apply` when that is created */
    struct waker *waker;       /* a job of the store thread has ended */
    struct kvdb_stats seen;    /* at the last node_measure_store() */
    struct flush_rule flush_rule;
    bool flushing;
    struct store_flush_wait flush_wait;
    uint64_t pass_began_work; /* mvcc_work() before the entries of this pass */
    uint64_t replay_end;      /* the log's last index at the start */
    uint64_t wal_released;    /* entries up to this index may be deleted */
};

#endif
