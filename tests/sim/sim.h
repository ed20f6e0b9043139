/*
 * The deterministic simulator: complete members (Raft, replica, log, apply,
 * store, lessor, watch hub and server's callbacks, as shipped) run with a
 * simulated clock, network and disk, all driven by one seed. Only the parts
 * behind server's callbacks are replaced: loop, peers and clients (outside.c).
 * The model observes members through their interfaces alone.
 *
 * Each process runs one seed. A member that ends its process (log_fatal, an
 * assertion) ends the run, which counts as a failure.
 */
#ifndef SIM_SIM_H
#define SIM_SIM_H

#include <setjmp.h>

#include "apply/apply.h"
#include "base/mem.h"
#include "base/rng.h"
#include "formation/formation.h"
#include "server/member/node.h"
#include "server/membership/membership.h"
#include "server/start/boot.h"

enum {
    SIM_MEMBERS_MAX = 12, /* including removed members */
    SIM_TICK_MS = 10,
    SIM_ELECTION_TICKS = 10,
    SIM_TIME_DIVISOR = 100 / SIM_TICK_MS, /* a real tick has 100 ms */
    SIM_KEYS = 20,
    SIM_WATCHERS = 6,
    SIM_OPS_WAITING_MAX = 24,
    SIM_TXN_PUTS_MAX = 3,
    SIM_PREFIXES = 5,
    SIM_PEOPLE = 4, /* number of user names, and of role names */
};

/* Probabilities and limits of the injected faults. Each run draws them from its
 * seed. */
struct sim_weather {
    uint32_t drop_permille;
    uint32_t duplicate_permille;
    uint32_t delay_max_ms;
    bool in_order; /* each link delivers in order, like a TCP stream */
    uint32_t write_delay_max_ms;
    uint32_t pass_permille;  /* replica_pass(), per millisecond */
    uint32_t store_permille; /* step of the store thread, per millisecond */
    uint32_t crash_permille; /* per tick, as are cut_ to transfer_permille */
    uint32_t voter_permille; /* crash of a member that has just stored a vote */
    uint32_t cut_permille;
    uint32_t stop_permille;
    uint32_t freeze_permille;
    uint32_t conf_permille;
    uint32_t transfer_permille;
    uint32_t write_permille; /* per millisecond */
    uint32_t read_permille;
    uint32_t sync_fails_permille;
    uint32_t flush_permille;     /* per tick and member */
    uint32_t full_permille;      /* full disk, per tick */
    uint32_t jump_permille;      /* clock jump, per tick */
    uint32_t old_store_permille; /* start with an outdated store, per start */
};

struct sim_member;

/* The handles that server's callbacks use: each refers to its member. */
struct loop {
    struct sim_member *member;
};
struct peers {
    struct sim_member *member;
};
struct api {
    struct sim_member *member;
};
struct peer_request { /* a received snapshot, and its sender */
    uint32_t from;
    uint32_t from_life;
    uint32_t to;
};

/* A host before its node has data, see form.c. */
struct sim_host {
    bool waits;
    struct formation state;
    struct formation_volumes
        stored; /* bootstrap_members, as stored on the volume */
    uint64_t volume;
    uint64_t process; /* 0: the host has not arrived yet */
    uint64_t due;     /* next round */
};

struct sim_undo;
struct sim_ghost;

struct sim_member {
    struct node node;
    struct config config;
    struct loop loop;
    struct peers peers;
    struct api api;
    /* The callbacks of server/. The simulator installs wrappers, which call
     * these. */
    struct replica_callbacks callbacks;
    struct sim_host host;
    uint32_t place;
    uint64_t id;
    char *dir;
    char *url;
    const struct members
        *bootstrap_members;      /* NULL: the member was added later */
    struct members joined;       /* member list received when it was added */
    struct node_feature feature; /* the witness */
    struct witness *witness;     /* NULL: the member does not run */
    char witness_seen[512];      /* content of the witness's file */
    bool exists;
    bool alive;
    bool is_leaving;             /* the member has applied its own removal */
    bool knows[SIM_MEMBERS_MAX]; /* members on which the removal is durable */
    bool is_gone;                /* removed and stopped */
    bool was_repaired; /* the store was missing at a start: it was rebuilt from
                        the log or received from another member */
    bool lacks_store;  /* stays set while the member is down */
    uint64_t log_base; /* same meaning as in struct node_repair */
    uint32_t life;     /* incremented by each start */
    uint64_t next_tick;
    uint64_t write_due; /* 0: no write is pending */
    uint64_t write_us;  /* duration that the pending write reports */
    uint64_t restart_at;
    uint64_t leave_at;
    uint64_t frozen_until;   /* the process is suspended */
    uint64_t full_until;     /* the disk of the log is full */
    uint64_t clock_ahead_ms; /* relative to sim.now */
    uint64_t vote_term;      /* term of the last vote submitted to the log */
    bool has_voted;          /* the vote of vote_term is not durable yet */
    /* index of the last conf change submitted to the log */
    uint64_t last_conf;
    struct raft_status seen;       /* status at the previous invariant check */
    struct peer_request *receives; /* a snapshot that is not answered yet */
    struct sim_undo *undo; /* writes that were not synced, newest first */
    /* sectors lost by a failed sync, which the page cache still shows */
    struct sim_ghost *ghosts;
};

/* ---- requests of clients ---- */
enum sim_kind {
    SIM_PUT,
    SIM_DELETE,
    SIM_TXN,
    SIM_COMPACT,
    SIM_GRANT,
    SIM_REVOKE,
    SIM_AUTH,
    SIM_CONF,
    SIM_QUOTA,
};

struct sim_op {
    enum sim_kind kind;
    uint8_t key, end; /* range; end 0: the single key. A Txn deletes the range
                         in its failure branch. */
    uint32_t value;
    int64_t lease;
    int64_t number; /* SIM_GRANT: TTL; SIM_COMPACT: revision; SIM_TXN: the
                       version to compare with; SIM_AUTH: enum change of
                       users.c; SIM_QUOTA: bytes, or 0 to remove it */
    uint32_t put_count;
    uint8_t put_keys[SIM_TXN_PUTS_MAX];
    struct member_change change;

    /* The result that the model expects. */
    uint64_t index; /* 0: not applied yet */
    int err;
    int64_t revision;
    int64_t deleted;
    bool succeeded;

    struct replica_proposal proposal;
    struct apply_out out;
};

/* ---- the model (model.c) ---- */
struct sim_event {
    int64_t revision;
    int64_t create_revision; /* 0: deleted */
    int64_t version;
    int64_t lease;
    uint32_t value;
    uint8_t key;
    int32_t before; /* position of the key's previous event; -1: none */
};

struct sim_lease {
    int64_t id;
    /* Log indexes of the grant and of the revocation; `to` 0: not revoked. */
    uint64_t from, to;
};

/* Kinds of facts: the user exists, the role exists, the user has the role. */
enum sim_truth { SIM_USER, SIM_ROLE, SIM_HAS };
struct sim_fact {
    enum sim_truth what;
    uint8_t a, b;      /* SIM_HAS: the user a has the role b */
    uint64_t from, to; /* log indexes, as in sim_lease */
};

/* The quota of each prefix of quotas.c; 0: none. */
struct sim_quotas {
    int64_t bytes[SIM_PREFIXES];
};

/* The expected state after an entry was applied. */
struct sim_at {
    uint64_t term;
    uint64_t hash; /* hash of the entry's kind and data */
    uint64_t commit_term;
    uint64_t members; /* hash of the member list; 0: not computed yet */
    int64_t revision;
    int64_t compacted;
    uint64_t rights; /* revision of the auth store */
    struct sim_quotas quotas;
};

struct sim_seen_entry {
    uint64_t term;
    uint64_t hash;
};
struct sim_log {
    struct sim_seen_entry *seen;
    uint32_t count;
};

struct sim_model {
    struct sim_at *at; /* by log index; [0]: before the first entry */
    struct sim_log *logs;
    uint64_t applied;
    uint64_t capacity;
    struct sim_event *events;
    int32_t event_count;
    int32_t event_capacity;
    int32_t newest[SIM_KEYS]; /* -1: never written */
    struct sim_lease *leases;
    uint32_t lease_count;
    struct sim_fact *facts;
    uint32_t fact_count;
    uint64_t rights;
    struct sim_quotas quotas;
    int64_t revision;
    int64_t compacted;
    uint64_t leaders[4096]; /* member id of each term's leader; 0: none seen */
};

struct sim;

struct sim_watcher {
    struct sim *sim;
    struct sim_member *member; /* NULL: not created yet */
    struct watch_stream *stream;
    uint8_t key, end;
    int64_t next; /* first revision not received yet */
    bool is_full; /* the client has stopped reading for a while */
    bool is_over; /* the watch was cancelled by a compaction */
};

struct sim_mail {
    uint64_t due;
    uint32_t from;
    uint32_t from_life;
    uint32_t to;
    bool is_snapshot;
    bool is_proposal;
    char *snapshot;
    uint64_t snapshot_bytes;
    uint8_t *bytes;
    size_t size;
};

struct sim_task {
    struct sim_task *next;
    uint64_t due;
    struct sim_member *member;
    uint32_t life;
    void (*work)(void *ctx);
    void (*done)(void *ctx);
    void *ctx;
};

/* The storage of the cluster's witness, see witness.c. */
struct sim_witness {
    char *bytes; /* newest version; NULL: nothing is stored */
    uint64_t version;
    char *older;          /* an earlier version, as a backup would have it */
    uint64_t record_term; /* the highest term of a record so far */
    struct sim_storage *storages; /* one for each running member */
    uint64_t unreachable_until;
    uint64_t requests;
    bool is_kept; /* the state must not get lost any more, see witness_may_go()
                   */
};

/* See slow.c. */
struct sim_slow {
    uint64_t began_ms; /* 0: the phase is not under way */
    uint64_t lagging;  /* id of the member that gets no entries */
};

struct sim {
    uint64_t seed;
    struct rng net, disk, clients, faults;
    /* Defragmentation has its own generator, so that its draws do not change
     * the other sequences of a seed. */
    struct rng upkeep;
    struct rng hosts;  /* the same for the formation of the cluster */
    struct rng shares; /* the same for the witness */
    bool has_witness;
    struct sim_witness witness;
    bool has_slow_phase;
    struct sim_slow slow;
    struct sim_weather weather;
    uint32_t no_faults; /* SIM_NO_* bits: kinds of faults that are disabled */
    uint64_t storm_ms;  /* duration of the phase with faults */
    uint64_t now;       /* simulated time in milliseconds */
    bool is_calm;       /* the phase without faults has begun */
    bool verbose;
    uint64_t hash;     /* hash of the run's trace */
    char failure[400]; /* empty: none yet */
    char *dir;
    struct sim_member members[SIM_MEMBERS_MAX];
    uint32_t member_count;
    uint64_t cluster_id;
    struct members bootstrap_members;
    struct sim_member *running; /* the member whose code is running */
    jmp_buf process;            /* longjmp() target when its process ends */
    struct sim_mail *mail;
    uint32_t mail_count, mail_capacity;
    uint64_t snapshot_count;
    bool cut[SIM_MEMBERS_MAX][SIM_MEMBERS_MAX];
    uint64_t link_due[SIM_MEMBERS_MAX][SIM_MEMBERS_MAX];
    uint64_t heal_at;
    struct sim_task *tasks;
    struct sim_op **ops;
    uint64_t op_count, op_capacity;
    uint32_t waiting;
    uint64_t floor; /* log index that a new linearizable read must reflect at
                       least */
    struct sim_model model;
    struct sim_watcher watchers[SIM_WATCHERS];
    /* Counters for the summary. */
    uint64_t acked, reads, confs, installs, defrags, crashes, elections, events,
        sync_failures, expiries, lost_stores, repaired;
};

enum {
    SIM_NO_CRASH = 1,
    SIM_NO_CUT = 2,
    SIM_NO_LOSS = 4,
    SIM_NO_CONF = 8,
    SIM_NO_DISK = 16,
    SIM_NO_TRANSFER = 32,
    SIM_NO_COMPACT = 64,
    SIM_NO_LEASE = 128,
    SIM_NO_FAULTS_COUNT = 8,
};

/* A random number in [0, n). */
uint64_t sim_pick(struct rng *r, uint64_t n);
bool sim_chance(struct rng *r, uint32_t permille);
/* Adds an event to the run's hash, and prints it when verbose. */
void sim_trace(struct sim *s, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Records the first failure, which ends the run. */
void sim_fail(struct sim *s, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* world.c. Returns 0, or 1 with s->failure set. */
int sim_run(struct sim *s);
/* A number that depends only on the seed and the name. */
uint64_t sim_setting(const char *name);
struct sim *sim_world(void); /* the current run */

/* member.c */
/* A random member sends its commit index to another, as a removed one does.
 * Removals alone would rarely meet a conflicting log. */
void sim_member_offer_commit(struct sim *s);
struct sim_member *sim_member_new(struct sim *s);
void sim_member_bootstrap(struct sim *s, struct sim_member *m,
                          const struct members *all);
/* Starts an empty member that was added to the cluster; `others`: the member
 * list of another member. */
void sim_member_join(struct sim *s, struct sim_member *m,
                     const struct members *others);
/* Whether a removed member may stop: the removal is durable on a majority of
 * the remaining voters. */
bool sim_member_may_leave(struct sim *s, struct sim_member *m);
void sim_member_start(struct sim *s, struct sim_member *m);
void sim_member_crash(struct sim *s, struct sim_member *m);
/* Stops the member as SIGTERM does. The caller has already transferred the
 * leadership. */
void sim_member_stop(struct sim *s, struct sim_member *m);
void sim_member_step(struct sim *s, struct sim_member *m);
struct sim_member *sim_member_of_id(struct sim *s, uint64_t id);
struct sim_member *sim_member_random(struct sim *s, struct rng *r);
/* The member's monotonic clock. */
uint64_t sim_member_now(const struct sim *s, const struct sim_member *m);

/* form.c: the bootstrap_members wait for each other and start */
void sim_form_begin(struct sim *s);
void sim_form_step(struct sim *s, struct sim_member *m);

/* damage.c: lost and outdated stores */
void sim_damage_store(struct sim *s, struct sim_member *m);
/* For a member without a store whose log begins after m->log_base: whether
 * another member could send one. If none can and the lost store still exists,
 * puts that back and returns false. */
bool sim_damage_is_mendable(struct sim *s, struct sim_member *m);
void sim_damage_choose(struct sim *s, struct sim_member *m,
                       struct boot_log *log);
void sim_damage_request_store(struct sim *s, struct sim_member *m);
/* Whether any member lacks a store. */
bool sim_damage_is_open(const struct sim *s);

/* outside.c */
void sim_tasks_run(struct sim *s);
void sim_tasks_drop(struct sim *s, struct sim_member *m);

/* witness.c: the storage of the witness, which all members reach */
void sim_witness_step(struct sim *s);

/* slow.c */
/* Checks the transfers of leadership. False: the phase is over. */
bool sim_slow_step(struct sim *s);
/* The duration of the member's next sync; 0: its disk is not slow. */
uint32_t sim_slow_sync_ms(const struct sim *s, const struct sim_member *m);
bool sim_slow_drops(const struct sim *s, const struct raft_message *m);

/* disk.c */
void sim_disk_use(void);
void sim_disk_crash(struct sim *s, struct sim_member *m);
void sim_disk_forget(struct sim_member *m);

/* net.c */
void sim_net_send(struct sim *s, struct sim_member *from,
                  const struct raft_message *m, char *snapshot,
                  uint64_t snapshot_bytes);
void sim_net_answer(struct sim *s, struct peer_request *rq, bool ok);
bool sim_net_is_up(const struct sim *s, uint32_t a, uint32_t b);
void sim_net_step(struct sim *s);
void sim_net_cut(struct sim *s);
void sim_net_heal(struct sim *s);

/* client.c */
void sim_client_step(struct sim *s);
void sim_client_write(struct sim *s, struct sim_member *m);
void sim_client_conf(struct sim *s);
void sim_client_expire(struct sim *s, struct sim_member *m);
struct sim_op *sim_op_of(struct sim *s, uint64_t id);
struct slice sim_key(uint8_t key, char text[8]);
/* SIM_KEYS: not a key of the simulator. */
uint8_t sim_key_number(struct slice key);
/* The value with this number. The caller releases it with bytes_unref(). */
struct bytes *sim_value(uint32_t number);

/* users.c */
void sim_users_draw(struct sim *s, struct sim_op *op);
/* Encodes the operation as a log entry. The caller has set rq->header. */
struct bytes *sim_users_pack(const struct sim_op *op,
                             Pb__InternalRaftRequest *rq);
int sim_users_effect(struct sim_model *o, const struct sim_op *op,
                     uint64_t index);
void sim_users_compare(struct sim *s, const struct sim_member *m,
                       uint64_t index);

/* quotas.c */
/* True: the operation is to change a quota instead, and has its numbers. */
bool sim_quotas_draw(struct sim *s, struct sim_op *op);
struct bytes *sim_quotas_pack(const struct sim_op *op,
                              Pb__InternalRaftRequest *rq);
int sim_quotas_effect(struct sim_model *o, const struct sim_op *op);
void sim_quotas_compare(struct sim *s, struct sim_member *m, uint64_t index);

/* watcher.c */
void sim_watchers_step(struct sim *s);
void sim_watchers_lost(struct sim *s, struct sim_member *m);
bool sim_watchers_done(const struct sim *s);

/* model.c */
void sim_model_init(struct sim_model *o);
/* Checks the entries that a member is about to write to its log. */
void sim_model_see_log(struct sim *s, const struct sim_member *m,
                       const struct raft_entry *entries, uint64_t count);
/* Called before (apply) and after (applied) a member applies an entry. */
void sim_model_apply(struct sim *s, struct sim_member *m,
                     const struct raft_entry *e);
void sim_model_applied(struct sim *s, struct sim_member *m,
                       const struct raft_entry *e);
/* Compares a member's whole store, leases, users and member list with the
 * model. */
void sim_model_compare(struct sim *s, struct sim_member *m);
void sim_model_compare_range(struct sim *s, struct sim_member *m, uint8_t key,
                             uint8_t end, int64_t revision);
void sim_model_see_status(struct sim *s, struct sim_member *m);
/* The key's newest event at or below a revision; NULL: none. */
const struct sim_event *sim_model_get(const struct sim_model *o, uint8_t key,
                                      int64_t revision);
/* Position of the first event in the range, from position `from` on, whose
 * revision is at least `revision`; -1: none. */
int32_t sim_model_next_event(const struct sim_model *o, int32_t from,
                             uint8_t key, uint8_t end, int64_t revision);

#endif
