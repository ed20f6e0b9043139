/*
 * The simulator of a cluster's whole life. Each host runs the node's own
 * server_run() as a coroutine, from the flags to the end of the process:
 * formation, start, replacement, recovery, and the witness in a folder. The
 * linker replaces only the event loop, the connections between members, the
 * clients' ports, the threads of log and store, and some system calls. An
 * operator makes mistakes and follows the manual; checks.c has the invariants.
 *
 * Each process of the simulator runs one seed, and frees no memory.
 */
#ifndef LIFE_LIFE_H
#define LIFE_LIFE_H

#include <inttypes.h>
#include <stdlib.h>
#include <ucontext.h>

#include "base/err.h"
#include "base/rng.h"
#include "member/member.h"
#include "restore/restore.h"
#include "server/member/node.h"

/* Declares the replacement of a function. tests/tests.mk passes each name to
 * the linker's --wrap, and the compiler verifies the type. */
#define REPLACES(name) __typeof__(name) __wrap_##name, __real_##name

enum {
    HOSTS_MAX = 6,
    SHARES_MAX = 2, /* the NAS, and a copy of it */
    WRITES_MAX = 4096,
    HISTORIES_MAX = 64,
    VALUE_SIZE = 16,
    SECOND = 1000,
    FAULT_MS_MAX = 100 * SECOND,
    /* Lower seeds lack the faults from REPAIR on, so that the rare runs that
       tests name stay the same. */
    ALL_FAULTS_SEED = 30000000,
    /* From this seed on, applications use the API, on slow disks and links. */
    APPS_SEED = 40000000,
    /* From this seed on, a second site has standbys instead. */
    SITES_SEED = 50000000,
    FLAGS_MAX = 8,
    /* docs/reference/guarantees.md promises progress up to these delays. */
    SYNC_MS_MAX = 2 * SECOND,
    WITNESS_SYNC_MS_MAX = 1400,
    ROUND_TRIP_MS_MAX = 800,
    FIXED_TIMING_MS_MAX = 300,
};

/* clang-format off */
#define FAULTS(X)                                                             \
    X(CRASH)          /* a process is killed, or its host loses power */      \
    X(CRASH_AT_SYNC)  /* the same within a start; renames get lost */         \
    X(SIGNAL)         /* SIGTERM, also within a start */                      \
    X(CUT)            /* a link, or all links of a host */                    \
    X(DISK_HANGS)                                                             \
    X(LOG_DAMAGED)    /* garbage in a sector, or a misdirected write */       \
    X(LOG_REVERTED)   /* an older copy of the log beside the store */         \
    X(STORE_DAMAGED)  /* a read finds damage, or the file is gone */          \
    X(VOLUME_MISSING) /* on one host or on all; it may return later */        \
    X(VOLUME_REVERTED)                                                        \
    X(VOLUMES_REVERTED) /* all, to snapshots of slightly different times */   \
    X(VOLUME_CLONED)                                                          \
    X(LIST_DIFFERS)   /* a host is started with a list of itself alone */     \
    X(STATIC_FLAGS)   /* the first start is without `auto` */                 \
    X(REINSTALL)                                                              \
    X(RECOVER)        /* --force-new-cluster, although others may run */      \
    X(RESTORE)                                                                \
    X(RESTORE_BY_ETCD) /* etcdutl makes the data directories */               \
    X(MOVE)           /* one host or all get other addresses */               \
    X(REMOVE)         /* member remove */                                     \
    X(SHARE_SLOW)                                                             \
    X(SHARE_DOWN)                                                             \
    X(SHARE_EMPTIED)                                                          \
    X(SHARE_REVERTED)                                                         \
    X(SHARE_COPIED)   /* and only one host is switched to the copy */         \
    X(SHARE_SMB)      /* it has no hard links */                              \
    X(SHARE_UNSET)    /* a host is started without --witness */               \
    X(REPAIR)         /* a flipped bit, and then `store repair` */            \
    X(RETIRED_FORCED) /* --force-new-cluster on a replaced member's volume */
/* clang-format on */
enum fault {
#define FAULT_ENUM(name) FAULT_##name,
    FAULTS(FAULT_ENUM)
#undef FAULT_ENUM
        FAULT_KINDS
};

/* Indexes of world.writes. */
struct write_set {
    uint64_t bits[WRITES_MAX / 64];
};

static inline bool write_set_has(const struct write_set *s, uint32_t i)
{
    return s->bits[i / 64] >> i % 64 & 1;
}

/* The clients' keys in a store. */
struct content {
    int64_t revision;
    uint64_t digest; /* a hash of the keys and their revisions */
    struct write_set keys;
};

struct process;

struct host {
    uint32_t number;
    char *name, *address, *url;
    char *dir;               /* the data directory */
    struct process *process; /* NULL: none runs */
    uint64_t start_ms;       /* the supervisor starts the next process then */
    uint64_t hangs_until_ms; /* the disk completes no write */
    uint64_t sync_ms;
    uint64_t round_trip_ms[HOSTS_MAX]; /* to the hosts with lower numbers */
    /* Settings of the next start. */
    bool is_static, is_alone, forces, lacks_witness, has_standby_flag;
    bool is_lost;  /* It is not started. */
    uint32_t site; /* 0 or 1 */
    uint32_t share;
    uint32_t syncs_until_crash, syncs_until_signal; /* 0: never */
    char *hidden; /* a volume that is not mounted; NULL: none */
    uint64_t hidden_ms;
    uint64_t reverted_ms; /* when it last got an older copy of its volume */
    /* The history that it was in when it got an older log, and the time of that
     * log; NULL: it has got none. */
    struct known_history *old_log_history;
    uint64_t old_log_ms;
    bool has_refused;           /* its last start has ended with an error */
    uint64_t recovered_witness; /* configured at its last recovery */
    uint32_t copies;            /* names the folders of this host */
    /* The writes that its volume has had as committed, since a fault or the
     * operator has last replaced files there. */
    struct write_set held;
    uint64_t replaced_ms;
    bool is_member; /* its node was last seen as a member that has joined */
};

struct event;

struct coroutine {
    ucontext_t beginning;
    void (*run)(void);
    bool has_run;
    void *registers[5]; /* of __builtin_setjmp() */
    const void *stack;
    size_t stack_bytes;
};

struct loop {
    struct process *process;
};

struct process {
    struct host *host;
    bool is_alive;
    uint64_t began_ms;
    struct coroutine coroutine;
    struct config config;
    struct loop loop;
    struct event *inbox;
    struct waker *wakers[8];
    uint32_t waker_count;
    struct list hooks, turns;
    bool stops_loop;
    struct waker *signal_waker, *request_waker;
    int signal;
    uint64_t signal_ms;
    struct node *node;   /* from the end of the start to the stop; else NULL */
    struct peers *peers; /* NULL: the peer port is closed */
    bool listens;
    struct wal *wal;
    bool is_writing; /* a write of the log is scheduled */
    /* Sequence numbers of the log: the last one that needs a sync, the last one
     * in the running sync, and in the previous sync if another had to follow.
     */
    uint64_t submitted, syncing, synced;
    uint64_t sync_began_ms, sync_took_ms;
    uint64_t commit_count, store_busy_until_ms;
    uint64_t installed_ms; /* when it last installed a snapshot */
    struct kvdb *db;
    struct kvdb_damage damage;  /* `what` is empty if there is none */
    struct renaming *renamings; /* not synced yet, newest first */
    char *created; /* the last file that this process has put on the share */
    uint32_t share;
    struct process *read_confirmer; /* the sender of the last read index */
    struct content content;         /* see branches_content() */
    uint64_t refresh;               /* the survey that the verdict waits for */
    uint64_t wrong_verdict_ms;     /* since when it is too good; 0: it is not */
    uint64_t wrong_verdict_causes; /* see progress_digest_causes() */
};

/* What the checks know of one history. */
struct known_history {
    uint64_t id;
    struct applied {
        int64_t revision; /* 0: the slot is free */
        uint64_t epoch;
        uint64_t digest;      /* a hash of the entry and of all keys */
    } applied[WRITES_MAX];    /* a hash table */
    uint64_t acknowledged_ms; /* of the last write */
    uint64_t healthy_ms;      /* since when it has had a healthy majority;
                                 UINT64_MAX: it has none */
    /* A member has lost acknowledged entries without being able to know, so the
     * history may have two branches. */
    bool may_branch;
    uint64_t lossy_since_ms; /* later writes may be lost then */
    uint64_t forgotten_ms;   /* when a member has last lost some */
    /* A member or the witness exists twice, and votes independently. */
    bool has_twins;
    uint64_t revoked_ms; /* a recovery must have revoked its witness by then */
    uint64_t revoked_witness;
};

struct write {
    struct replica_proposal proposal;
    struct apply_out out;
    struct process *process;
    uint64_t sent_ms, acknowledged_ms;
    struct known_history *history; /* that has acknowledged it; NULL: none */
    uint64_t member_id;            /* that has acknowledged it */
    uint64_t epoch;
    int64_t revision;
    bool is_durable;  /* in the log of that member */
    bool is_appended; /* a removal: some log has its entry */
};

struct world {
    uint64_t seed;
    bool verbose;
    struct rng rng;
    uint64_t now_ms;
    uint64_t hash; /* of the trace */
    char *dir;
    struct host hosts[HOSTS_MAX];
    uint32_t host_count;
    struct process *running; /* NULL: the simulator itself */
    bool cut[HOSTS_MAX][HOSTS_MAX];
    uint32_t kinds;       /* bits of the faults that this run may have */
    uint32_t occurred;    /* the set of the faults that have occurred */
    uint64_t fault_ms;    /* when a process was last killed */
    uint32_t aimed_kills; /* see faults_aim_at_single_voter() */
    bool is_calm;         /* the faults have ended */
    /* So many data are gone or apart that only a command can help. */
    bool needs_operator;
    bool has_witness, adapts_timing, has_apps, has_sites;
    uint32_t main_site;
    bool is_wan_down; /* the link between the sites */
    bool is_moving;   /* Both sites may have voters. */
    uint64_t memory_bytes;
    char *flags[FLAGS_MAX]; /* for all nodes; NULL ends them */
    uint32_t address_count;
    uint64_t share_latency_ms, share_down_until_ms;
    bool has_lost_share; /* the witness's state was deleted or reverted */
    bool has_restored;
    bool has_recovered;          /* from a host that was not retired */
    struct write_set unsalvaged; /* A repair has listed these as lost. */
    uint64_t share_copied_ms;
    uint64_t copy_unseen_ms; /* see checks_copy(); 0: there is no such copy */
    struct write writes[WRITES_MAX];
    uint32_t write_count;
    struct known_history *histories[HISTORIES_MAX];
    uint32_t history_count;
};

extern struct world world;

/* world.c */
uint64_t life_pick(uint64_t count); /* a random number below `count` */
bool life_chance(uint32_t percent);
uint32_t life_kind_count(void);
bool life_has(enum fault kind); /* whether this run may have the fault */
void life_note(enum fault kind);
/* Adds an event to the run's hash, and prints it when verbose. */
void life_trace(const char *format, ...) __attribute__((format(printf, 1, 2)));
_Noreturn void life_fail(const char *format, ...)
    __attribute__((format(printf, 1, 2)));
struct event {
    struct event *next; /* in an inbox */
    uint64_t due_ms, order;
    struct process *process;
    void (*run)(void *ctx);
    void *ctx;
};
/* Calls `run` after `delay_ms`: on the loop of `p` if that is still alive, or
 * outside of all processes if `p` is NULL. */
void life_after(uint64_t delay_ms, struct process *p, void (*run)(void *ctx),
                void *ctx);
void life_run_until(uint64_t until_ms);
void life_run(void);

/* coroutine.c */
void coroutine_init(struct coroutine *c, void (*run)(void));
void coroutine_resume(struct coroutine *to);
void coroutine_yield(void);

/* slowness.c */
void slowness_begin(void);
void slowness_end(void); /* Steady delays remain if they are tolerated. */
uint64_t slowness_round_trip_ms(const struct host *a, const struct host *b);
bool slowness_is_tolerated(void); /* on all disks and links */
bool slowness_tolerates_disk(const struct host *h);
bool slowness_tolerates_link(const struct host *a, const struct host *b);

/* sites.c */
void sites_draw(void);
void sites_run(void);
bool sites_is_standby(const struct host *h); /* as the operator intends it */
uint32_t sites_count_main(void);

/* site_checks.c */
void site_checks_begin(void);
void site_checks_allow_recovery(void);
void site_checks_takeover(struct host *h); /* before each attempt */
void site_checks_settled(void);            /* when all hosts have their roles */

/* apps/ */
void apps_run(void);
void liveness_update(
    void); /* A fault may end before the next periodic check. */
void apps_disconnect(const struct process *p); /* The process has ended. */
void apps_note_entry(const struct node *n, uint64_t index, bool has_changes);

/* process.c */
void process_supervise(void *ctx); /* starts the processes that are due */
/* Continues the coroutine until it waits or ends. */
void process_resume(struct process *p);
/* The running process ends; the next one starts after `pause_ms`. */
_Noreturn void process_end(const char *how, uint64_t pause_ms);
/* Kills the host's process, if there is one; the next one starts after
 * `pause_ms`. */
void host_kill(struct host *h, uint64_t pause_ms);
void host_signal(struct host *h);
/* The node of a host if it has a store and does not stop; otherwise NULL. */
struct node *host_node(const struct host *h);

/* net.c */
struct host *net_host_of(const char *url); /* NULL: none has it */
void net_give_address(struct host *h);     /* one that no host has had */
bool net_is_up(const struct host *a, const struct host *b);

/* disk.c */
void disk_copy(const char *from, const char *to);
void disk_remove(const char *path);
void disk_lose_renames(struct process *p); /* at a power failure */
/* Changes a sector of the host's log that valid records follow. False: the log
 * is too short. */
bool disk_damage_log(const struct host *h);
void disk_use(void);
bool disk_run_store(struct process *p); /* true: it has done a step */

/* share.c */
char *share_path(uint32_t number);
bool share_read(uint32_t number, struct raft_witness_state *ret);

/* faults.c, volumes.c, salvage.c and retired.c. True: the fault has occurred.
 */
#define FAULT_DECLARATION(name) bool fault_##name(struct host *h);
FAULTS(FAULT_DECLARATION)
#undef FAULT_DECLARATION

/* faults.c */
struct host *faults_pick_host(void);
char *faults_new_path(struct host *h);
void faults_delete_store(struct host *h); /* its process must have ended */
void faults_begin(void);
void faults_end(void);

/* salvage.c */
void salvage_check(struct process *p); /* at a linearizable read */

/* operator.c */
/* Restarts the host with --force-new-cluster. */
void operator_force(struct host *h);
/* Runs cofre-recover --yes or cofre-leave, and waits for its result. */
bool operator_request(struct host *h, enum member_request_kind kind);
void operator_wipe(struct host *h, uint64_t pause_ms);
void operator_remove(struct host *through, uint64_t id);
void operator_back_up(struct host *h);
bool operator_restore(bool is_by_etcd); /* false: there is no backup */
/* After the faults: follows the manual until all hosts are one cluster. */
void operator_repair(void);
bool operator_sees_one_cluster(void);
/* The leader that has the most hosts as members; NULL: there is none. */
struct host *operator_find_leader(void);

/* etcdutl.c */
/* Makes the data directory that `etcdutl snapshot restore` of etcd 3.5 would.
 */
void etcdutl_restore(const struct restore_options *o);

/* clients.c */
void clients_begin(void);
void clients_write_everywhere(void);
struct write *clients_new_write(struct process *p);
/* Proposes `rq`; its id is the number of the write. */
void clients_propose(struct write *w, Pb__InternalRaftRequest *rq,
                     void (*done)(struct replica_proposal *p, int err));
/* The value of a put, which can be found in files; returns its size. */
size_t clients_value(uint64_t id, char ret[VALUE_SIZE]);
struct write *clients_write_of(uint64_t request_id); /* NULL: not a client's */

/* locks.c */
void locks_begin(void);

/* checks.c */
struct known_history *
checks_history(const struct node *n); /* NULL: it has no id */
void checks_begin(void);

/* branches.c */
/* A member of `l` forgets what it has stored after `since_ms`. */
void branches_allow(struct known_history *l, uint64_t since_ms);
void branches_note_entry(struct slice data); /* a log appends it */
uint64_t branches_began_ms(uint64_t epoch);  /* 0: no log has had it */
/* Returns the ID of the epoch of the last applied entry. */
uint64_t branches_epoch(struct node *n);
/* Whether the branch of `n` must have what `l` has acknowledged in `epoch`. */
bool branches_must_have(struct node *n, const struct known_history *l,
                        uint64_t epoch, uint64_t acknowledged_ms);
uint32_t branches_number_of(struct slice key); /* an index of world.writes */
/* For each write its revision in the store; 0: it is not there. */
int64_t *branches_read_keys(const struct node *n);
/* Reads the store only if it has changed otherwise than by an entry. */
const struct content *branches_content(struct process *p);
/* A linearizable read that began at `began_ms` may be served by `p` now. */
void branches_check_read(struct process *p, uint64_t began_ms);
void branches_begin(void);

/* aside.c */
void aside_note_durable(struct process *p); /* updates host.held */
void aside_forget(struct host *h); /* files of its volume are replaced */
void aside_check(void);            /* when all hosts are one cluster again */

/* progress.c */
bool progress_is_healthy(const struct host *h);
bool progress_is_linked(const struct host *a, const struct host *b);
bool progress_has_majority(const struct host *h, uint32_t failed);
/* The healthy voters that agree with the node of `of` on the configuration, and
 * have links to each other; that node is the first. `failed` has a bit for each
 * host that does not count. */
uint32_t progress_find_voters(const struct host *of, uint32_t failed,
                              struct node **ret);
void progress_check(struct known_history *l);
void progress_begin(void);

#endif
