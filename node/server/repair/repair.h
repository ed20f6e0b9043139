/*
 * Repair of a damaged store.
 *
 *   A read finds damage, an unreadable page stops the process, or a start
 *   cannot open the store
 *     -> the file is renamed; a leader transfers its leadership; the process
 *        restarts
 *     -> if the log has every entry since index 1, they are applied again
 *     -> otherwise the member keeps its log and its vote, serves no
 *        clients, and requests a snapshot from another member
 *     -> the snapshot becomes the store, and the process restarts
 *
 * For Raft, a member without a store is an ordinary follower, since its log is
 * complete: it acknowledges entries and votes, but never leads. So a repair
 * does not cost the cluster its majority, and several members can be repaired
 * at a time.
 */
#ifndef SERVER_REPAIR_H
#define SERVER_REPAIR_H

#include <inttypes.h>

#include "lineage/lineage.h"
#include "peer/peer.h"
#include "replica/replica.h"

struct boot_log;
struct node;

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
    bool has_no_source; /* no peer had a store, so the damaged one is served */
    bool
        log_is_damaged; /* old segments are damaged; scrub.c will delete them */
    /* The promotion after this member was replaced, see replace.h. */
    struct node_promotion {
        bool is_requesting;
        uint64_t next_request_ms;
    } promotion;
    struct node_corruption *corruption;
    struct node_scrub *scrub;
    struct node_copy *members_copy, *epochs_copy;
    /* The lineage of a lost store, from the file `epochs`; otherwise empty. */
    struct lineage lineage;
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

/* ---- repair.c ---- */
/* At start, before the store is opened: if there is none, decides whether it is
 * rebuilt from the log, received from a peer, or the damaged one again. */
void node_repair_choose(struct node *n, struct boot_log *log);
/* When the ports are open. A member without a store begins to request one. */
void node_repair_start(struct node *n);
/* The store is damaged. Renames it and restarts the process
 * immediately. Returns when there is no other source for a store. Any thread.
 */
void node_repair_restart(struct node *n, const char *what);
/* The store that was missing has been installed from a snapshot. */
void node_repair_received(struct node *n);
/* After each pass: begins a repair if a read has found damage. */
void node_repair_check(struct node *n);
/* Every NODE_UPKEEP_INTERVAL_MS: ends a repair whose store is complete. */
void node_repair_tick(struct node *n);
/* Appends the metrics of repairs. */
void node_metrics_repair(struct node *n, struct buf *out);

/* No member can send a store. Restarts the process with the damaged one, which
 * is better than none, and is then used until the process ends. */
void node_repair_keep_damaged(struct node *n);

/* POST without a body, from the leader: the data of this member differ from
 * those of a majority. */
#define NODE_DIFFERS_PATH "/cofre/differs"
void node_repair_diverged(struct node *n);

/* ---- repair_fault.c ---- */
/* From now on, a page of the store that cannot be read restarts the process
 * without the store, if `has_source`. */
void node_fault_handle(const struct node *n, bool has_source);
bool node_fault_has_source(void); /* the last `has_source` */
/* Renames the store, so that the next start finds none. 0 or errno.
 * Async-signal-safe. */
int node_fault_set_aside(void);

/* ---- repair_snapshot.c ---- */
#define NODE_SNAPSHOT_PATH "/cofre/image"
/* Sends requests to the other members in turn, until one has sent a snapshot.
 */
void node_repair_request_start(struct node *n);
/* True: rejected `m`, an append to this member, and released it. */
bool node_repair_rejects(struct node *n, struct raft_message *m);
/* Whether a snapshot is being received or installed, for whatever reason.
 * *ret_bytes, unless NULL, becomes the size of the part that has arrived. */
bool node_repair_receives_snapshot(const struct node *n, uint64_t *ret_bytes);
/* The share of the new store that has arrived; 0: none, or its size is not
 * known. */
uint32_t node_repair_percent(const struct node *n);
/* State of the repair as a line of text; NULL: the store is not damaged. */
const char *node_repair_state(struct node *n);

/* ---- repair_source.c ---- */
/* Texts of answers to NODE_SNAPSHOT_PATH: the size of the sender's store; and
 * the commit index of a member that has not applied enough entries. */
#define NODE_SNAPSHOT_COMING "it is coming: %" PRIu64
#define NODE_SNAPSHOT_BEHIND \
    "this member is behind; its commit index is %" PRIu64
/* Sends a snapshot to member `to`, which has no store and whose log begins
 * after `index`. ERR_CORRUPT: the store here is missing or damaged;
 * ERR_NOT_FOUND: `to` was removed; ERR_AGAIN: `index` is not applied here yet;
 * ERR_CLOSED: this member is stopping. */
int node_snapshot_request(struct node *n, uint64_t to, uint64_t index);
/* The same for an HTTP request. */
void node_snapshot_answer(struct node *n, struct slice body,
                          struct peer_request *rq);

/* ---- copies.c ---- */
/* Reads the member list from its file beside the store. */
void node_copies_read_members(struct node *n, struct members *ret);
/* Reads the epochs from their file. The list is empty if the file is missing.
 */
void node_copies_read_epochs(const struct node *n, struct lineage *ret);
/* Writes the files whose content has changed. */
void node_copies_save(struct node *n);

/* scrub.c: verifies the store in the background every --store-scrub-period. */
void node_scrub_start(struct node *n);

#endif
