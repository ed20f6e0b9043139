/*
 * Start, event loop and end of a member. Order of the start: log and store,
 * services, peers, listeners. After the loop has ended (stop.c): peers, store,
 * log.
 */

#include "audit.h"
#include "base/bug.h"
#include "base/err.h"
#include "base/log.h"
#include "server/repair/corruption.h"
#include "server/repair/mend.h"
#include "server/repair/replace.h"
#include "server/start/boot.h"
#include "server/start/restart.h"

/* ---- the loop's callbacks ---- */

static void on_pass(struct pass_hook *h)
{
    struct node *n = container_of(h, struct node, pass);
    if (n->replica && !(n->restarts && n->repair.lacks_store)) {
        node_replace_check(n);
        replica_pass(n->replica, loop_now_ms(n->loop));
        node_repair_check(n);
    }
}

static void run_on_tick(void *ctx)
{
    struct node *n = ctx;
    uint64_t now = loop_now_ms(n->loop);
    const struct health_status *timing =
        health_status(replica_health(n->replica));
    uint32_t interval_ms = timing->heartbeat_ms;
    node_measure_tick(n);
    node_look_ahead_tick(n);
    replica_tick(n->replica, now);
    if (timing->heartbeat_ms != interval_ms) {
        timer_start(n->tick, timing->heartbeat_ms, timing->heartbeat_ms);
    }
    node_health_tick(n);
    node_witness_tick(n, now);
    if (!n->repair.lacks_store) {
        api_tick(n->api, now);
        node_times_tick(n);
        node_callers_tick(n);
        node_hooks_tick(n);
        node_recent_tick(n, now);
        node_publish_check(n);
        node_history_tick(n, now);
    }
    admin_tick(n->admin, now);
    logfile_tick();
}

static void run_on_flush_timer(void *ctx)
{
    node_flush_tick(ctx);
}

static void run_on_trim_timer(void *ctx)
{
    struct node *n = ctx;
    if (n->db && n->mvcc) { /* NULL while a snapshot is being installed */
        node_trim_memory(n);
        node_repair_tick(n);
        node_replace_request_promotion(n);
    }
}

static void on_wal(void *ctx)
{
    struct node *n = ctx;
    struct wal_stats stats;
    wal_get_stats(n->wal, &stats);
    histogram_observe(&n->wal_fsync, stats.fsync_ns_last);
    histogram_observe(&n->wal_write, stats.write_ns_last);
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
    if (n->db == NULL) {
        return;
    }
    kvdb_poll(n->db);
    if (n->db == NULL) {
        return; /* closed by a callback of kvdb_poll() */
    }
    struct kvdb_stats *seen = &n->db_seen, now;
    kvdb_get_stats(n->db, &now);
    uint64_t count = now.commit_count - seen->commit_count;
    for (uint64_t i = 0; i < count; i++) {
        histogram_observe(&n->backend_commit,
                          (now.commit_ns_total - seen->commit_ns_total) /
                              count);
    }
    *seen = now;
    node_measure_store(n);
}

/* ---- start and end ---- */

static void run_start_timers(struct node *n)
{
    uint64_t tick = n->config->heartbeat_interval_ms;
    n->pass.run = on_pass;
    loop_add_hook(n->loop, &n->pass);
    node_look_ahead_new(n);
    n->tick = timer_new(n->loop, run_on_tick, n);
    timer_start(n->tick, tick, tick);
    n->flush_timer = timer_new(n->loop, run_on_flush_timer, n);
    timer_start(n->flush_timer, NODE_FLUSH_TICK_MS, NODE_FLUSH_TICK_MS);
    n->trim_timer = timer_new(n->loop, run_on_trim_timer, n);
    timer_start(n->trim_timer, NODE_TRIM_INTERVAL_MS, NODE_TRIM_INTERVAL_MS);
    node_space_start(n);
    node_start_role(n);
}

static int run_serve(struct node *n)
{
    int err = node_listen(n);
    if (err == 0 && n->repair.lacks_store) {
        run_start_timers(n);
        node_repair_request_start(n);
        /* Do not wait for the end of the repair, which may take longer than
         * systemd's start timeout. */
        net_notify_ready();
    } else if (err == 0) {
        node_log_listeners(n);
        node_version_start(n);
        run_start_timers(n);
        node_publish_start(n);
        node_corruption_start(n);
        node_repair_tick(n);
        node_scrub_start(n);
        node_hooks_start(n);
        node_neighbours_start(n);
        node_restored_start(n);
    }
    return err;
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

static int run_read_auth_token(struct node *n)
{
    struct buf why = BUF_INIT(CONFIG_WHY_MAX);
    int err = auth_tokens_parse(n->config->auth_token, &n->tokens, &why);
    n->tokens.ttl_ms = n->config->auth_token_ttl_s * 1000;
    n->tokens.bcrypt_cost = (uint32_t)n->config->bcrypt_cost;
    if (err) {
        log_error("failed to create token provider",
                  LOG_STR("error", "auth: invalid auth options"),
                  LOG_SLICE("cause", buf_slice(&why)),
                  LOG_STR("flag", "--auth-token"));
    }
    buf_release(&why);
    return err;
}

static int server_start(struct node *n)
{
    n->wal_waker = waker_new(n->loop, on_wal, n);
    n->db_waker = waker_new(n->loop, on_db, n);
    histogram_init(&n->wal_fsync, 1000000, 14);
    histogram_init(&n->wal_write, 1000000, 14);
    histogram_init(&n->backend_commit, 1000000, 14);
    node_measures_new(n);
    int err = node_read_certificates(n);
    err = err ? err : run_read_auth_token(n);
    node_signals_start(n);
    err = err ? err : node_boot(n);
    if (err) {
        return err;
    }
    if (!n->repair.lacks_store) {
        node_defragment_first(n);
        node_times_open(n);
        node_callers_open(n);
    }
    err = node_services_start(n);
    if (err) {
        return err;
    }
    node_peers_start(n);
    node_survey_start(n);
    err = node_witness_start(n);
    err = err ? err : node_admin_start(n);
    if (err) {
        return err;
    }
    /* A signal that has arrived meanwhile stops the member in the first pass.
     */
    n->is_started = true;
    if (HAS_BUG(LIFE_SIGNAL_LOST)) {
        n->signal = loop_caught_signal();
    }
    node_corruption_new(n);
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

static void run_close(struct node *n)
{
    node_corruption_stop(n);
    node_survey_stop(n);
    node_neighbours_stop(n);
    node_restored_stop(n);
    node_version_stop(n);
    if (n->replica) {
        replica_stop(n->replica);
    }
    node_hooks_stop(n);
    node_witness_stop(n);
    node_history_stop(n);
    node_times_close(n);
    node_audit_close(n);
    node_callers_close(n);
    node_recent_free(n);
    node_publish_stop(n);
    node_unlisten(n);
    node_release_certificates(n);
    jwt_unref(n->tokens.jwt);
    admin_free(n->admin);
    n->admin = NULL;
    gateway_free(n->gateway);
    n->gateway = NULL;
    /* Joins the I/O threads: none may run while the process exits. */
    grpc_server_free(n->grpc);
    n->grpc = NULL;
    if (n->peers) {
        peers_free(n->peers);
        n->peers = NULL;
    }
    node_snapshot_retries_end(n);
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
    list_init(&n.snapshot_retries);
    mem_keep_freed();
    log_detach();
    if (loop_new(&n.loop) != 0) {
        log_error("cannot create the event loop");
        return 1;
    }
    int err = server_start(&n);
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
