/*
 * A deterministic cluster of Raft cores for tests. The network delivers in
 * order, its links can be cut, and writes to disk can be delayed. It uses only
 * the public functions of raft/, in the same way as the replica.
 */
#ifndef TEST_RAFT_CLUSTER_H
#define TEST_RAFT_CLUSTER_H

#include "base/buf.h"
#include "base/mem.h"
#include "raft/raft.h"

enum { CLUSTER_MAX = 8 };

/* A write in progress, and the messages that may be sent when it is durable. */
struct cluster_write {
    struct cluster_write *next;
    struct raft_hard_state hard;
    bool has_hard;
    struct raft_entry *entries;
    uint64_t entry_count;
    struct raft_snapshot_meta snapshot; /* index 0: none */
    struct raft_message *messages;
    uint32_t message_count;
    uint64_t index;
    uint64_t term;
};

struct cluster_node {
    uint64_t id;
    struct raft *raft; /* NULL: not running */
    struct raft_config config;
    /* The durable state. */
    struct raft_hard_state hard;
    struct raft_snapshot_meta base;
    struct raft_entry *entries;
    uint64_t entry_count;
    bool disk_held;
    struct cluster_write *writes;
    /* The state machine as text: one line per entry, "-" for an empty one. It
     * survives a crash. */
    struct buf applied;
    uint64_t applied_index;
    uint64_t applied_term;
    struct raft_conf_state conf;
    /* Completed reads. */
    struct raft_read_state reads[16];
    uint32_t read_count;
};

/* A forwarded message keeps its original sender in `message.from`. */
struct cluster_mail {
    uint64_t sender;
    struct raft_message message;
};

struct cluster {
    struct cluster_node nodes[CLUSTER_MAX + 1]; /* by id */
    struct cluster_mail *net;
    uint32_t net_count;
    uint32_t net_capacity;
    bool cut[CLUSTER_MAX + 1][CLUSTER_MAX + 1]; /* [from][to] */
    bool snapshots_lost;
    /* The witness; witness_cut: requests of this member get no response. */
    struct raft_witness_state witness;
    bool witness_cut[CLUSTER_MAX + 1];
    /* Takes the requests to the witness; NULL: they are answered at once. */
    void (*witness_queue)(void *ctx, const struct raft_witness_request *rq);
    void *witness_ctx;
    struct buf *trace; /* delivered messages; NULL: not recorded */
    bool notes;        /* the trace also has the texts that Raft logs */
};

struct cluster *cluster_new(void);
void cluster_free(struct cluster *c);

/* The default configuration. A test may change it before the start. */
struct raft_config cluster_config(uint64_t id);
/* Creates a cluster of the voters 1..voters, and of learners with the following
 * ids. */
void cluster_bootstrap(struct cluster *c, uint32_t voters, uint32_t learners,
                       const struct raft_config *config);
/* Starts a member with an empty disk, which has to be added to the cluster. */
void cluster_start_empty(struct cluster *c, uint64_t id);
/* Crashes the member, which loses all writes that are not durable. */
void cluster_crash(struct cluster *c, uint64_t id);
void cluster_restart(struct cluster *c, uint64_t id);

/* Handles one raft_ready of the member. False: there was none. */
bool cluster_pass(struct cluster *c, uint64_t id);
/* Completes the oldest write of the member. False: there was none. */
bool cluster_write_one(struct cluster *c, uint64_t id);
/* Delivers the oldest message. False: there was none. */
bool cluster_deliver_one(struct cluster *c);
/* Repeats these three functions for all members until nothing is left to do. */
void cluster_settle(struct cluster *c);
/* Ticks one member, or all running ones (id 0), and settles after each tick. */
void cluster_tick(struct cluster *c, uint64_t id, uint32_t ticks);

/* Configures a new witness on all running members; 0 removes the witness. */
void cluster_set_witness(struct cluster *c, uint64_t witness);

void cluster_isolate(struct cluster *c, uint64_t id);
void cluster_heal(struct cluster *c);
void cluster_drop_messages(struct cluster *c);

/* Makes a snapshot of the applied state, for followers that lag behind the log.
 */
void cluster_snapshot(struct cluster *c, uint64_t id);

int cluster_propose(struct cluster *c, uint64_t id, const char *text);
int cluster_propose_conf(struct cluster *c, uint64_t id,
                         enum raft_conf_change_type type, uint64_t node_id);
/* Starts an election at the member, and settles. */
void cluster_elect(struct cluster *c, uint64_t id);

struct raft_status cluster_status(const struct cluster *c, uint64_t id);
const char *cluster_applied(struct cluster *c, uint64_t id);
/* One line without its end: "MSG_APP 1->2 term 3 ...". */
void cluster_print_message(struct buf *b, const struct raft_message *m);
extern const char *const cluster_role_names[];

#endif
