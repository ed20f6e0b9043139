/* One simulated member: starts the modules of a node as server/ does, runs them
 * in steps of a millisecond, and ends the member by a crash, a regular stop or
 * its removal from the cluster. */
#include <inttypes.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/err.h"
#include "kvdb/internal.h"
#include "mvcc/train.h"
#include "server/internal.h"
#include "server/leadership/health.h"
#include "server/membership/membership.h"
#include "server/snapshots/snapshots.h"
#include "server/start/boot.h"
#include "server/store/store.h"
#include "sim.h"
#include "wal/compress.h"

extern const struct feature witness_feature;

struct sim_member *sim_member_of_id(struct sim *s, uint64_t id)
{
    for (uint32_t i = 0; i < s->member_count; i++) {
        if (s->members[i].id == id) {
            return &s->members[i];
        }
    }
    return NULL;
}

struct sim_member *sim_member_random(struct sim *s, struct rng *r)
{
    uint32_t first = (uint32_t)sim_pick(r, s->member_count);
    for (uint32_t i = 0; i < s->member_count; i++) {
        struct sim_member *m = &s->members[(first + i) % s->member_count];
        /* A member without a member list serves no clients. */
        if (m->alive && !m->is_leaving && !m->node.repair.lacks_store &&
            m->node.members.count) {
            return m;
        }
    }
    return NULL;
}

uint64_t sim_member_now(const struct sim *s, const struct sim_member *m)
{
    return s->now + m->clock_ahead_ms;
}

static void configure(struct sim *s, struct sim_member *m)
{
    static const uint64_t keeps[] = {3, 20, 100, 5000};
    m->config = (struct config){
        .name = mem_printf("m%" PRIu32, m->place),
        .data_dir = m->dir,
        .snapshot_count =
            sim_setting("snapshots") % 3 ? CONFIG_SNAPSHOT_COUNT : 40,
        .snapshot_catchup_entries = keeps[sim_setting("kept entries") / 3 % 4],
        .heartbeat_interval_ms = SIM_TICK_MS,
        .election_timeout_ms = SIM_TICK_MS * SIM_ELECTION_TICKS,
        .timing_given =
            sim_setting("fixed timing") % 7 == 0 && m->place % 2 == 0,
        .leader_priority =
            sim_setting("priorities") % 11 < 3 && !s->has_slow_phase
                ? m->place % 3
                : 1,
        .pre_vote = sim_setting("pre-vote") % 3 != 0,
        .max_learners = 2,
        .strict_reconfig_check = sim_setting("strict") % 4 != 0,
    };
}

struct sim_member *sim_member_new(struct sim *s)
{
    struct sim_member *m = &s->members[s->member_count];
    m->place = s->member_count++;
    m->dir = mem_printf("%s/m%" PRIu32, s->dir, m->place);
    m->url = mem_printf("http://h%" PRIu32 ":2380", m->place);
    m->loop.member = m->peers.member = m->api.member = m;
    mkdir(m->dir, 0700);
    configure(s, m);
    return m;
}

static void prepare(struct sim *s, struct sim_member *m)
{
    struct node *n = &m->node;
    *n = (struct node){
        .config = &m->config,
        .loop = &m->loop,
        .peers = &m->peers,
        .api = &m->api,
        .id = m->id,
        .cluster_id = s->cluster_id,
        .joined = m->joined,
        .paths =
            {
                .member = m->dir,
                .wal = mem_printf("%s/wal", m->dir),
                .store = mem_printf("%s/store.mdb", m->dir),
                .blank = mem_printf("%s/store.new.blank.mdb", m->dir),
                .incoming = mem_printf("%s/store.new.mdb", m->dir),
                .snap = m->dir,
            },
    };
    m->seen = (struct raft_status){0};
    m->is_leaving = false; /* set again if the store contains the removal */
    memset(m->knows, 0, sizeof m->knows);
    m->write_due = 0;
    m->has_voted = false;
    m->last_conf = 0;
    m->life++;
    m->alive = true;
    m->next_tick = s->now + 1 + sim_pick(&s->faults, SIM_TICK_MS);
}

/* ---- wrappers of the replica's callbacks ---- */

static struct sim_member *member_of(void *node)
{
    return container_of((struct node *)node, struct sim_member, node);
}

/* Membership changes are made one at a time (dissertation 4.1): a leader
 * appends a change only after it has applied the previous one. */
static void see_changes(struct sim *s, struct sim_member *m,
                        const struct raft_ready *ready)
{
    struct raft_status now = *replica_status(m->node.replica);
    for (uint64_t i = 0; i < ready->entry_count; i++) {
        const struct raft_entry *e = &ready->entries[i];
        if (e->index <= m->last_conf) {
            m->last_conf = 0; /* the entry was overwritten */
        }
        if (e->type == RAFT_ENTRY_NORMAL) {
            continue;
        }
        if (now.role == RAFT_LEADER && e->term == now.term &&
            m->last_conf > now.applied) {
            sim_fail(s,
                     "m%" PRIu32 " takes a change at %" PRIu64
                     " and has not applied the one at %" PRIu64,
                     m->place, e->index, m->last_conf);
        }
        m->last_conf = e->index;
    }
}

static uint64_t persist(void *ctx, const struct raft_ready *ready)
{
    struct sim_member *m = member_of(ctx);
    struct sim *s = sim_world();
    sim_model_see_log(s, m, ready->entries, ready->entry_count);
    see_changes(s, m, ready);
    const struct raft_hard_state *hard = &ready->hard_state;
    if (hard->vote && hard->vote != m->id && hard->term != m->vote_term) {
        m->vote_term = hard->term;
        m->has_voted = true;
    }
    if (m->write_due == 0) {
        uint32_t delay = s->is_calm ? 2 : s->weather.write_delay_max_ms;
        uint64_t ms = sim_pick(&s->disk, delay) + sim_slow_sync_ms(s, m);
        m->write_due = s->now + 1 + ms;
        m->write_us = 1 + 1000 * (s->is_calm ? sim_slow_sync_ms(s, m) : ms);
    }
    return m->callbacks.persist(m->callbacks.ctx, ready);
}

static void apply(void *ctx, const struct raft_entry *e,
                  struct replica_proposal *p)
{
    struct sim_member *m = member_of(ctx);
    struct sim *s = sim_world();
    sim_model_apply(s, m, e);
    if (s->failure[0]) {
        return;
    }
    m->callbacks.apply(m->callbacks.ctx, e, p);
    lease_check(m->node.store.lessor); /* a later entry may hide a violation */
    sim_model_applied(s, m, e);
}

/* The store of a simulated member is never short of memory, so in some runs it
 * pretends to be. */
static bool may_apply(void *ctx, bool begins_pass)
{
    struct sim_member *m = member_of(ctx);
    struct sim *s = sim_world();
    bool pauses = sim_setting("pauses") % 23 == 1 && !s->is_calm &&
                  sim_chance(&s->disk, begins_pass ? 500 : 200);
    return m->callbacks.may_apply(m->callbacks.ctx, begins_pass) && !pauses;
}

static void install(void *ctx, const struct raft_snapshot_meta *meta)
{
    struct sim_member *m = member_of(ctx);
    sim_trace(sim_world(), "m%" PRIu32 " takes a snapshot of %" PRIu64,
              m->place, meta->index);
    m->callbacks.install(m->callbacks.ctx, meta);
}

static void note(void *ctx, bool is_debug, const char *text)
{
    struct sim_member *m = member_of(ctx);
    sim_trace(sim_world(), "m%" PRIu32 " %s", m->place, text);
}

/* ---- start ---- */

static struct wal_config log_config(struct node *n)
{
    return (struct wal_config){
        .dir = n->paths.wal,
        .segment_bytes = 4096u << sim_setting("segment") % 5,
        .no_thread = true,
        .fatal = boot_kvdb_config(n).fatal,
        .ctx = n,
    };
}

static int open_log(struct node *n, struct boot_log *log)
{
    /* Training takes long, so few runs have dictionaries. */
    wal_compress_after_bytes = sim_setting("compression") % 3 ? UINT64_MAX : 0;
    mvcc_train_bytes_min =
        sim_setting("training") % 16 == 5 ? 4000 : SIZE_MAX / 2;
    struct wal_config wc = log_config(n);
    struct wal_identity who = {n->id, n->cluster_id};
    struct wal_replay replay;
    if (!wal_exists(n->paths.wal)) {
        return wal_create(&wc, &who, &n->wal);
    }
    boot_log_replay(log, &replay);
    return wal_open(&wc, &replay, &who, &n->wal);
}

static int open_replica(struct sim *s, struct sim_member *m,
                        struct boot_log *log)
{
    struct replica_config rc;
    boot_replica_config(&m->node, sim_pick(&s->faults, UINT32_MAX), &rc);
    uint64_t unstable = sim_setting("unstable") % 19;
    uint64_t accepted = sim_setting("accepted") % 23;
    rc.raft.message_bytes_max = 64u << sim_setting("message size") % 9;
    rc.raft.inflight_max = 1 + (uint32_t)(sim_setting("in flight") % 17);
    rc.raft.check_quorum =
        sim_setting("check quorum") % 5 != 0; /* safety does not depend on it */
    rc.raft.inflight_bytes_max = sim_setting("bytes in flight") % 13 ? 0 : 2000;
    rc.raft.unstable_bytes_max =
        unstable < 3 ? unstable * 1000 : rc.raft.unstable_bytes_max;
    rc.raft.entry_overhead_bytes = sim_setting("overhead") % 3 * 20;
    rc.raft.log_bytes_reserve = sim_setting("reserve") % 2 * 1000;
    rc.raft.log_bytes_accepted_max = accepted < 4 ? accepted * 500 : 0;
    /* Every third member behaves as an etcd. */
    rc.raft.has_epochs = m->place % 3 != 2;
    rc.health.time_divisor = SIM_TIME_DIVISOR;
    rc.request_timeout_ms = 1500;
    node_replica_callbacks(&m->node, &m->callbacks);
    struct replica_callbacks callbacks = m->callbacks;
    callbacks.persist = persist;
    callbacks.apply = m->node.repair.lacks_store ? callbacks.apply : apply;
    callbacks.may_apply = may_apply;
    callbacks.install = install;
    callbacks.note = note;
    return boot_replica(&m->node, log, &rc, &callbacks);
}

static int boot(struct sim *s, struct sim_member *m)
{
    struct node *n = &m->node;
    const struct members *all = m->bootstrap_members;
    struct boot_log log;
    bool has_store = access(n->paths.store, F_OK) == 0 && !m->was_repaired;
    boot_log_init(&log,
                  has_store ? n->config->snapshot_catchup_entries : UINT64_MAX,
                  has_store ? NODE_LOG_BYTES_MAX : NODE_LOG_BYTES_WAITED_MAX);
    int err = open_log(n, &log);
    if (err == 0 && all && boot_log_is_empty(&log)) {
        boot_first_entries(n->wal, all, &log);
    }
    if (err == 0) {
        err = node_snapshot_finish(n, log.installed);
    }
    if (err == 0) {
        sim_damage_choose(s, m, &log);
        err = node_store_open(n);
    }
    if (err == 0 && boot_log_has_gap(&log, n)) {
        sim_trace(s, "m%" PRIu32 " has a store that ends before its log begins",
                  m->place);
        unlink(n->paths.store);
        longjmp(s->process, 1);
    }
    if (err == 0 && boot_log_is_short(&log, n)) {
        sim_fail(s, "m%" PRIu32 " has a store that is ahead of its log",
                 m->place);
    }
    if (err == 0) {
        err = open_replica(s, m, &log);
    }
    boot_log_release(&log);
    return err;
}

static void begin(struct sim *s, struct sim_member *m)
{
    struct node *n = &m->node;
    struct watch_config wc = {.mvcc = &n->store.mvcc,
                              .response_bytes_max = 1 << 20};
    n->store.watch = watch_new(&wc);
    sim_trace(s, "m%" PRIu32 " starts at %" PRIu64, m->place,
              mvcc_applied_index(n->store.mvcc));
    sim_model_compare(s, m);
    replica_pass(n->replica, sim_member_now(s, m));
    node_offer_snapshot(n);
    struct node **witness = mem_zalloc(witness_feature.state_bytes);
    *witness = n;
    m->feature = (struct node_feature){&witness_feature, witness};
    n->features = &m->feature;
    n->feature_count = 1;
    witness_feature.start(witness);
    node_start_role(n);
}

static void start(struct sim *s, struct sim_member *m)
{
    uint64_t failures = s->sync_failures;
    if (m->life > 0) {
        sim_damage_store(s, m);
    }
    prepare(s, m);
    s->running = m;
    if (setjmp(s->process) != 0) {
        sim_member_crash(s, m);
        return;
    }
    int err = boot(s, m);
    if (err == 0) {
        begin(s, m);
        s->running = NULL;
    } else if (s->sync_failures != failures) {
        sim_member_crash(s, m);
    } else {
        sim_fail(s, "m%" PRIu32 " does not start: %s; %s", m->place,
                 err_text(err), wal_error_text());
    }
}

void sim_member_bootstrap(struct sim *s, struct sim_member *m,
                          const struct members *all)
{
    m->exists = true;
    m->bootstrap_members = all;
    start(s, m);
}

void sim_member_start(struct sim *s, struct sim_member *m)
{
    start(s, m);
}

void sim_member_join(struct sim *s, struct sim_member *m,
                     const struct members *others)
{
    m->exists = true;
    for (uint32_t i = 0; i < others->count; i++) {
        members_put(&m->joined, &others->list[i]);
    }
    start(s, m);
}

/* ---- crash, stop and removal ---- */

static void release(struct sim *s, struct sim_member *m)
{
    struct node *n = &m->node;
    if (n->feature_count) {
        witness_feature.close(m->feature.state);
        free(m->feature.state);
    }
    watch_free(n->store.watch);
    lease_free(n->store.lessor);
    apply_free(n->store.apply);
    replica_free(n->replica);
    wal_close(n->wal);
    members_release(&n->members);
    free(n->cluster_version);
    free(n->downgrade_target);
    *n = (struct node){0};
    s->running = NULL;
}

static void leave_others(struct sim *s, struct sim_member *m)
{
    m->node.stopping = true;
    sim_watchers_lost(s, m);
    sim_tasks_drop(s, m);
    if (m->node.replica) {
        replica_stop(m->node.replica);
    }
    if (m->receives) { /* the process ended while it installed the snapshot */
        sim_net_answer(s, m->receives, false);
    }
}

void sim_member_crash(struct sim *s, struct sim_member *m)
{
    struct node *n = &m->node;
    sim_trace(s, "m%" PRIu32 " crashes", m->place);
    s->crashes++;
    s->running = m;
    m->alive = false;
    m->frozen_until = 0;
    /* Some restart before an election timeout has passed. */
    m->restart_at =
        s->now + 1 +
        sim_pick(&s->faults,
                 sim_chance(&s->faults, 500) ? SIM_TICK_MS : 40 * SIM_TICK_MS);
    sim_disk_crash(s, m);
    leave_others(s, m);
    if (n->store.db) {
        kvdb_cancel(n->store.db);
        if (n->store.mvcc) {
            mvcc_close(n->store.mvcc);
        }
        kvdb_close(n->store.db);
    }
    release(s, m);
}

void sim_member_stop(struct sim *s, struct sim_member *m)
{
    s->running = m;
    if (setjmp(s->process) != 0) {
        sim_member_crash(s, m);
        return;
    }
    sim_trace(s, "m%" PRIu32 " stops", m->place);
    leave_others(s, m);
    node_storage_close(&m->node);
    m->alive = false;
    m->restart_at = s->now + 1 + sim_pick(&s->faults, 40 * SIM_TICK_MS);
    sim_disk_forget(m);
    release(s, m);
}

/* False: `to` cannot be reached. *ret_err is its response. */
static bool sim_member_send_commit(struct sim *s, struct sim_member *m,
                                   struct sim_member *to, int *ret_err)
{
    struct replica *r = m->node.replica;
    struct raft_message proof;
    if (!to->alive || to->frozen_until > s->now ||
        !sim_net_is_up(s, m->place, to->place) ||
        !raft_give_committed(replica_raft(r), replica_status(r)->commit,
                             &proof)) {
        return false;
    }
    proof.to = to->id;
    s->running = to;
    *ret_err = node_committed_receive(&to->node, &proof);
    s->running = NULL;
    return true;
}

void sim_member_offer_commit(struct sim *s)
{
    struct sim_member *m = &s->members[sim_pick(&s->net, s->member_count)];
    struct sim_member *to = &s->members[sim_pick(&s->net, s->member_count)];
    int err;
    if (m != to && m->alive && m->node.replica && to->node.replica &&
        members_find(&m->node.members, to->id)) {
        sim_member_send_commit(s, m, to, &err);
    }
}

/* Corresponds to removed.c, which uses HTTP. */
bool sim_member_may_leave(struct sim *s, struct sim_member *m)
{
    struct node *n = &m->node;
    uint32_t voters = 0, knowing = 0;
    for (uint32_t i = 0; i < n->members.count; i++) {
        const struct member *other = &n->members.list[i];
        struct sim_member *to = sim_member_of_id(s, other->id);
        int err;
        if (other->is_learner || to == m) {
            continue;
        }
        if (sim_member_send_commit(s, m, to, &err)) {
            m->knows[to->place] = err == ERR_REMOVED;
        }
        voters++;
        knowing += m->knows[to->place];
    }
    return knowing >= voters / 2 + (voters > 0);
}

/* ---- one step ---- */

static void defragmented(void *ctx, int err)
{
    struct sim *s = sim_world();
    if (err && err != ERR_CANCELED) {
        sim_fail(s, "a defragmentation failed: %s", err_name(err));
    }
    s->defrags += err == 0;
}

static void pause_begins(void *ctx, uint64_t busy_ns)
{
}

/* The rate depends on the seed: from no defragmentation at all to one every 33
 * ticks. */
static void defragment(struct sim *s, const struct store *store)
{
    struct kvdb *db = store->db;
    static const uint32_t permille[] = {0, 2, 8, 30};
    if (sim_chance(&s->upkeep, permille[sim_setting("flushes") % 4])) {
        kvdb_slice_bytes = 1 + sim_pick(&s->upkeep, 10000);
        if (sim_chance(&s->upkeep, 500)) {
            mvcc_defragment(store->mvcc, defragmented, NULL);
        } else if (!kvdb_is_defragmenting(db)) {
            kvdb_defragment_slowly(db, pause_begins, defragmented, NULL);
        }
    }
    kvdb_defragment_next(db);
}

static void tick(struct sim *s, struct sim_member *m)
{
    struct node *n = &m->node;
    /* The clocks of the members run at slightly different rates. */
    uint64_t drift = sim_pick(&s->faults, 3);
    replica_tick(n->replica, sim_member_now(s, m));
    m->next_tick = s->now - 1 + drift +
                   health_status(replica_health(n->replica))->heartbeat_ms;
    node_health_tick(n);
    witness_feature.tick(m->feature.state);
    watch_tick(n->store.watch, sim_member_now(s, m));
    if (n->repair.lacks_store) {
        sim_damage_request_store(s, m);
        return;
    }
    if (lease_is_primary(n->store.lessor)) {
        sim_client_expire(s, m);
    }
    if (sim_chance(&s->disk, s->weather.flush_permille)) {
        node_store_flush(n);
    }
    defragment(s, &n->store);
    if (sim_chance(&s->disk, 20)) {
        sim_model_compare(s, m);
    }
}

static void write_log(struct sim *s, struct sim_member *m)
{
    m->write_due = 0;
    wal_run(m->node.wal);
    health_synced(replica_health(m->node.replica), sim_member_now(s, m),
                  m->write_us);
    replica_persisted(m->node.replica, wal_durable(m->node.wal));
    if (m->has_voted && !s->is_calm &&
        sim_chance(&s->faults, s->weather.voter_permille)) {
        /* Crash after the vote was sent: the vote must survive the restart. */
        longjmp(s->process, 1);
    }
    m->has_voted = false;
}

static void step(struct sim *s, struct sim_member *m)
{
    struct node *n = &m->node;
    uint32_t always = 1000;
    if (m->next_tick <= s->now) {
        tick(s, m);
    }
    if (m->write_due && m->write_due <= s->now) {
        write_log(s, m);
    }
    if (sim_chance(&s->disk, s->is_calm ? always : s->weather.store_permille)) {
        kvdb_run(n->store.db);
        kvdb_poll(n->store.db);
    }
    if (sim_chance(&s->disk, s->is_calm ? always : s->weather.pass_permille)) {
        replica_pass(n->replica, sim_member_now(s, m));
    }
    if (watch_wants_catch_up(n->store.watch) && sim_chance(&s->disk, 300)) {
        int err;
        watch_catch_up(n->store.watch, &err);
        if (err) {
            sim_fail(s, "m%" PRIu32 ": history: %s", m->place, err_name(err));
        }
    }
}

/* A violated invariant ends the run here, before the member sends anything. */
static void check(const struct sim_member *m)
{
    node_store_check(&m->node);
    lease_check(m->node.store.lessor);
    watch_check(m->node.store.watch);
    mvcc_check_records(m->node.store.mvcc);
    raft_check_entries(replica_raft(m->node.replica));
}

void sim_member_step(struct sim *s, struct sim_member *m)
{
    s->running = m;
    if (setjmp(s->process) != 0) {
        sim_member_crash(s, m);
        return;
    }
    step(s, m);
    if (!s->failure[0]) {
        check(m);
        const struct raft_status *now = replica_status(m->node.replica);
        if (now->lost_index) {
            sim_fail(s,
                     "m%" PRIu32 " has acknowledged %" PRIu64
                     ", and its log ends at %" PRIu64,
                     m->place, now->lost_index, now->last_index);
        }
        sim_model_see_status(s, m);
    }
    s->running = NULL;
}
