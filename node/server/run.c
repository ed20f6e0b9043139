/* The start of a member, the callbacks of its event loop, and its end. */
#include "base/bug.h"
#include "base/err.h"
#include "base/heap.h"
#include "base/log.h"
#include "internal.h"
#include "logfile/logfile.h"
#include "server.h"
#include "server/history/history.h"
#include "server/leadership/health.h"
#include "server/leadership/stop.h"
#include "server/lifecycle/executor.h"
#include "server/listeners/certificates.h"
#include "server/listeners/listen.h"
#include "server/member/resources.h"
#include "server/member/state.h"
#include "server/membership/membership.h"
#include "server/membership/publish.h"
#include "server/membership/versions.h"
#include "server/metrics/metrics.h"
#include "server/neighbours/neighbours.h"
#include "server/process/restart.h"
#include "server/repair/corruption.h"
#include "server/repair/repair.h"
#include "server/snapshots/snapshots.h"
#include "server/start/boot.h"
#include "server/start/initial_auth.h"
#include "server/start/root_password.h"
#include "server/store/look_ahead.h"
#include "server/store/space.h"
#include "server/store/store.h"
#include "server/survey/survey.h"

/* ---- the loop's callbacks ---- */

static void on_pass(struct pass_hook *h)
{
    struct node *n = container_of(h, struct node, pass);
    if (n->replica && !(n->restarts && n->repair.lacks_store)) {
        node_lifecycle_pass(n);
        replica_pass(n->replica, loop_now_ms(n->loop));
        node_repair_pass(n);
    }
}

static void run_tick_replica(struct node *n)
{
    const struct health_status *timing =
        health_status(replica_health(n->replica));
    uint32_t interval_ms = timing->heartbeat_ms;
    replica_tick(n->replica, loop_now_ms(n->loop));
    if (timing->heartbeat_ms != interval_ms) {
        timer_start(n->tick, timing->heartbeat_ms, timing->heartbeat_ms);
    }
}

/* See health_member.flush_lag. */
static uint64_t run_flush_lag(const struct node *n)
{
    const struct raft *raft = replica_raft(n->replica);
    if (api_flush_lag(n->api)) {
        return api_flush_lag(n->api);
    }
    if (raft_log_lags(raft)) {
        return replica_status(n->replica)->durable_index + 1;
    }
    return raft_log_is_full(raft) ? mvcc_durable_index(n->store.mvcc) + 1 : 0;
}

static void run_exchange_flush_lags(struct node *n)
{
    struct health *h = replica_health(n->replica);
    health_set_flush_lag(h, run_flush_lag(n));
    api_set_peer_flush_lag(n->api, health_peer_flush_lag(h));
}

static void run_on_tick(void *ctx)
{
    struct node *n = ctx;
    uint64_t now_ms = loop_now_ms(n->loop);
    bool has_store = !n->repair.lacks_store;
    /* Before Raft's tick, which may change the heartbeat interval. */
    node_measure_tick(n);
    node_look_ahead_tick(n);
    if (has_store) {
        run_exchange_flush_lags(n);
        node_fit_log(n);
    }
    run_tick_replica(n);
    node_health_tick(n);
    node_witness_tick(n);
    node_standby_tick(n);
    NODE_EACH_FEATURE(f, n, tick) {
        f->is->tick(f->state);
    }
    node_initial_auth_step(n);
    if (has_store) {
        api_tick(n->api, now_ms);
        node_publish_check(n);
    }
    node_history_tick(n);
    admin_tick(n->admin, now_ms);
    node_lifecycle_tick(n);
    if (has_store) {
        node_corruption_tick(n);
        node_root_password_tick(n);
    }
    logfile_tick();
}

static void run_on_flush_timer(void *ctx)
{
    node_flush_tick(ctx);
}

/* The work that is too slow or too rare for each heartbeat. */
static void run_on_upkeep_timer(void *ctx)
{
    struct node *n = ctx;
    node_follow_memory_limit(n);
    if (n->store.db == NULL || n->store.mvcc == NULL) {
        return; /* a snapshot is being installed */
    }
    node_trim_memory(n);
    node_lifecycle_upkeep(n);
}

static void on_wal(void *ctx)
{
    struct node *n = ctx;
    struct wal_stats stats;
    wal_get_stats(n->wal, &stats);
    histogram_observe(&n->metrics.wal_fsync, stats.fsync_ns_last);
    histogram_observe(&n->metrics.wal_write, stats.write_ns_last);
    if (n->replica) {
        /* A slow disk may block the write instead of the sync. */
        uint64_t ns = stats.fsync_ns_last > stats.write_ns_last
                          ? stats.fsync_ns_last
                          : stats.write_ns_last;
        health_synced(replica_health(n->replica), loop_now_ms(n->loop),
                      ns / 1000 + 1);
        node_log_synced(n, wal_durable(n->wal));
        replica_persisted(n->replica, wal_durable(n->wal));
    }
}

static void on_db(void *ctx)
{
    struct node *n = ctx;
    if (n->store.db == NULL) {
        return;
    }
    kvdb_poll(n->store.db);
    if (n->store.db == NULL) {
        return; /* closed by a callback of kvdb_poll() */
    }
    node_measure_store(n);
    node_space_after_commit(n);
}

/* ---- start and stop ---- */

static void run_start_timers(struct node *n)
{
    uint64_t tick = n->config->heartbeat_interval_ms;
    n->pass.run = on_pass;
    loop_add_hook(n->loop, &n->pass);
    n->tick = timer_new(n->loop, run_on_tick, n);
    timer_start(n->tick, tick, tick);
    timer_start(timer_new(n->loop, run_on_flush_timer, n), NODE_FLUSH_TICK_MS,
                NODE_FLUSH_TICK_MS);
    timer_start(timer_new(n->loop, run_on_upkeep_timer, n),
                NODE_UPKEEP_INTERVAL_MS, NODE_UPKEEP_INTERVAL_MS);
}

/* The second half of run_start(), which may have waited for a comparison with
 * the other members. */
static int run_serve(struct node *n)
{
    bool has_store = !n->repair.lacks_store;
    node_initial_auth_step(n);
    int err = node_listen(n);
    if (err) {
        return err;
    }
    node_lifecycle_start(n);
    node_look_ahead_new(n);
    if (has_store) {
        node_log_listeners(n);
        node_versions_start(n); /* a new leader uses it */
    }
    run_start_timers(n);
    node_space_start(n);
    /* A single voter becomes the leader here, so that its first proposals need
     * no election timeout. */
    node_start_role(n);
    if (has_store) {
        node_publish_start(n);
        node_corruption_start(n);
    }
    if (has_store) {
        node_lifecycle_upkeep(n);
        node_scrub_start(n);
        node_neighbours_start(n);
        node_root_password_start(n);
    } else {
        node_repair_request_start(n, node_lifecycle_lacks_store);
        /* The repair may take longer than systemd's start timeout. */
        net_notify_ready();
    }
    return 0;
}

static void run_first_check_done(struct node *n, int err)
{
    if (n->stopping) {
        return;
    }
    if (err != ERR_CORRUPT) {
        err = run_serve(n);
    }
    if (err) {
        n->exit_status = 1;
        loop_stop(n->loop);
    }
}

int node_read_auth_token(struct node *n)
{
    struct buf why = BUF_INIT(CONFIG_WHY_MAX);
    int err = auth_tokens_parse(n->config->auth_token, &n->store.tokens, &why);
    n->store.tokens.ttl_ms = n->config->auth_token_ttl_s * 1000;
    n->store.tokens.bcrypt_cost = (uint32_t)n->config->bcrypt_cost;
    if (err) {
        log_error("failed to create token provider",
                  LOG_STR("error", "auth: invalid auth options"),
                  LOG_SLICE("cause", buf_slice(&why)),
                  LOG_STR("flag", "--auth-token"));
    }
    buf_release(&why);
    return err;
}

static int run_start(struct node *n)
{
    n->wal_waker = waker_new(n->loop, on_wal, n);
    n->store.waker = waker_new(n->loop, on_db, n);
    node_measures_new(n);
    int err = node_read_certificates(n);
    err = err ? err : node_read_auth_token(n);
    err = err ? err : node_initial_auth_load(n);
    node_signals_start(n);
    /* A feature may convert the data directory, so it comes first. */
    err = err ? err : node_features_open(n);
    err = err ? err : node_boot(n, node_replica_callbacks);
    if (err == 0 && !n->repair.lacks_store) {
        err = node_defragment_first(n);
    }
    if (err == 0 && node_versions_open(n)) {
        boot_run_loop(n);
    }
    err = err ? err : node_services_start(n);
    if (err) {
        return err;
    }
    node_peers_start(n);
    node_survey_start(n);
    node_witness_start(n);
    /* Features use all of the above, and may add an API to the HTTP server. */
    err = node_features_start(n);
    err = err ? err : node_admin_start(n);
    if (err == 0 && !n->repair.lacks_store) {
        err = node_corruption_new(n);
    }
    if (err) {
        return err;
    }
    /* A signal that has arrived in the meantime stops the member in the first
     * pass.
     */
    n->is_started = true;
    n->started_ms = loop_now_ms(n->loop);
    if (HAS_BUG(LIFE_SIGNAL_LOST)) {
        n->signal = loop_caught_signal();
    }
    /* Apply the entries known to be committed: the first entries of a new
     * member name the members. */
    replica_pass(n->replica, loop_now_ms(n->loop));
    node_offer_snapshot(n);
    if (n->config->gates & GATE_INITIAL_CORRUPT_CHECK &&
        !n->repair.lacks_store) {
        node_corruption_first(n, run_first_check_done);
        return 0;
    }
    return run_serve(n);
}

/* After the loop has ended, or after any failed step of run_start(). */
static void run_close(struct node *n)
{
    /* These cancel their requests to other members and their reads. */
    node_corruption_stop(n);
    node_neighbours_stop(n);
    node_lifecycle_stop(n);
    node_versions_stop(n);
    /* This fails all proposals and reads, whose owners must still exist. */
    if (n->replica) {
        replica_stop(n->replica);
    }
    node_history_stop(n);
    node_root_password_stop(n);
    node_initial_auth_free(n);
    node_publish_stop(n);
    node_unlisten(n);
    /* HTTP requests refer to the features, and these to the gRPC server. */
    admin_free(n->admin);
    n->admin = NULL;
    if (n->api) {
        api_remove_hooks(n->api);
    }
    node_features_close(n);
    /* Joins the I/O threads, none of which may run while the process exits. */
    grpc_server_free(n->grpc);
    n->grpc = NULL;
    node_survey_stop(n);
    node_release_certificates(n);
    jwt_unref(n->store.tokens.jwt);
    peer_pool_close(&n->forward_pool);
    if (n->peers) {
        peers_free(n->peers);
        n->peers = NULL;
    }
    node_snapshot_retries_end(n);
    node_state_wait(n);
    node_storage_close(n);
    node_corruption_free(n);
    log_info("closed etcd server", LOG_STR("name", n->config->name),
             LOG_STR("data-dir", n->config->data_dir));
}

int server_run(struct config *c)
{
    struct node n = {.config = c};
    /* The member needs NET_FILES_RESERVED descriptors for itself. */
    if (net_files_max() <= NET_FILES_RESERVED) {
        log_fatal("file descriptor limit of etcd process is too low; please "
                  "set higher",
                  LOG_UINT("limit", net_files_max()),
                  LOG_INT("recommended-limit", NET_FILES_RESERVED));
    }
    boot_name_paths(&n);
    if (!node_has_threads(&n)) {
        return 1;
    }
    restart_prepare();
    list_init(&n.snapshots.retries);
    peer_pool_init(&n.forward_pool);
    if (!heap_keep_freed()) {
        log_warn(
            "/proc/self/statm is missing or incomplete; the node will limit "
            "requests by fixed budgets, and may still exceed its memory limit");
    }
    log_detach();
    if (loop_new(&n.loop) != 0) {
        log_error("cannot create the event loop");
        return 1;
    }
    int err = run_start(&n);
    if (err == 0) {
        loop_run(n.loop);
    } else {
        n.exit_status = 1;
    }
    run_close(&n);
    if (n.restarts && n.signal == 0) {
        log_flush(LOG_FLUSH_MS);
        restart_now();
    }
    return n.signal ? loop_exit_by_signal(n.signal) : n.exit_status;
}
