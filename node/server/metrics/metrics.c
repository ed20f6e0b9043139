/* The /metrics page, in Prometheus' text format. */
#include <inttypes.h>
#include <stdio.h>

#include "base/log.h"
#include "metrics.h"
#include "server/member/node.h"

static void metrics_put_raft(struct node *n, struct buf *out)
{
    const struct raft_status *now = replica_status(n->replica);
    struct replica_stats failed;
    replica_get_stats(n->replica, &failed);
    metric_gauge(out, "etcd_server_has_leader",
                 "Whether this member knows a leader.", now->leader != 0);
    metric_gauge(out, "etcd_server_is_leader", "Whether this member leads.",
                 now->role == RAFT_LEADER);
    metric_gauge(out, "etcd_server_is_learner",
                 "Whether this member is a learner.", now->is_learner);
    metric_counter(out, "etcd_server_leader_changes_seen_total",
                   "Changes of leader seen since the start.",
                   (double)n->leader_changes);
    metric_gauge(out, "etcd_server_proposals_committed_total",
                 "Highest committed index.", (double)now->commit);
    metric_gauge(out, "etcd_server_proposals_applied_total",
                 "Highest applied index.", (double)now->applied);
    metric_gauge(out, "etcd_server_proposals_pending",
                 "Proposals that wait for their commit.",
                 replica_pending(n->replica));
    metric_counter(out, "etcd_server_proposals_failed_total",
                   "Proposals that failed.", (double)failed.proposals_failed);
    metric_counter(out, "etcd_server_read_indexes_failed_total",
                   "Read indexes that failed.", (double)failed.reads_failed);
    metric_head(out, "gauge", "etcd_server_id", "The member's id, as a label.");
    buf_printf(out, "etcd_server_id{server_id=\"%" PRIx64 "\"} 1\n", n->id);
    metric_head(
        out, "gauge", "cofre_data_directory_info",
        "Random ID of the data directory, as a label; 0 if it has none.");
    buf_printf(out, "cofre_data_directory_info{id=\"%" PRIx64 "\"} 1\n",
               n->state.volume);
    metric_head(out, "gauge", "etcd_server_version",
                "The API version served, as a label.");
    buf_printf(out,
               "etcd_server_version{server_version=\"" ETCD_VERSION "\"} 1\n");
    metric_head(out, "gauge", "cofre_build_info",
                "Version and commit of cofre, as labels.");
    buf_printf(out,
               "cofre_build_info{commit=\"%s\",version=\"" COFRE_VERSION
               "\"} 1\n",
               config_commit);
    if (n->cluster_version) {
        metric_head(out, "gauge", "etcd_cluster_version",
                    "The cluster version, as a label.");
        buf_printf(out, "etcd_cluster_version{cluster_version=\"%.3s\"} 1\n",
                   n->cluster_version);
    }
}

static void metrics_put_store(struct node *n, struct buf *out)
{
    struct kvdb_stats db;
    struct mvcc_stats kv;
    struct lease_stats leases;
    kvdb_get_stats(n->store.db, &db);
    mvcc_get_stats(n->store.mvcc, &kv);
    lease_get_stats(n->store.lessor, &leases);
    metric_gauge(out, "etcd_server_quota_backend_bytes",
                 "Size that the store may reach.",
                 (double)n->config->quota_backend_bytes);
    metric_gauge(out, "etcd_mvcc_db_total_size_in_bytes",
                 "Size that the quota limits: that of the store's file, or of "
                 "its uncompressed data if that is larger.",
                 (double)db.size_bytes);
    metric_gauge(out, "etcd_mvcc_db_total_size_in_use_in_bytes",
                 "The same size without free pages.",
                 (double)db.size_in_use_bytes);
    metric_gauge(out, "cofre_store_file_bytes",
                 "Size of the store's file on disk.", (double)db.file_bytes);
    metric_gauge(out, "cofre_store_compression_enabled",
                 "Whether the store is compressed; 0 while it uses the format "
                 "of an earlier version, until defragmentation converts it.",
                 kvdb_is_packed(n->store.db));
    metric_counter(out, "etcd_mvcc_put_total", "Puts.", (double)kv.put_total);
    metric_counter(out, "etcd_mvcc_delete_total",
                   "Deletions, each of one key or a range.",
                   (double)kv.delete_total);
    metric_counter(out, "etcd_mvcc_range_total", "Ranges read.",
                   (double)kv.range_total);
    metric_counter(out, "etcd_mvcc_txn_total",
                   "Transactions of more than one operation.",
                   (double)kv.txn_total);
    if (kv.keys >= 0) {
        metric_gauge(out, "etcd_debugging_mvcc_keys_total", "Keys that exist.",
                     (double)kv.keys);
    }
    metric_gauge(out, "etcd_debugging_mvcc_current_revision",
                 "Current revision of the store.",
                 (double)mvcc_revision(n->store.mvcc));
    metric_gauge(out, "etcd_debugging_mvcc_compact_revision",
                 "Revision that history begins at.",
                 (double)mvcc_compact_revision(n->store.mvcc));
    metric_gauge(out, "etcd_debugging_auth_revision",
                 "Revision of users and roles.",
                 (double)auth_revision(apply_auth(n->store.apply)));
    metric_counter(out, "etcd_debugging_lease_granted_total", "Leases granted.",
                   (double)leases.granted_total);
    metric_counter(out, "etcd_debugging_lease_revoked_total", "Leases revoked.",
                   (double)leases.revoked_total);
    metric_counter(out, "etcd_debugging_lease_renewed_total", "Leases renewed.",
                   (double)leases.renewed_total);
    struct watch_stats watch;
    watch_get_stats(n->store.watch, &watch);
    metric_gauge(out, "etcd_debugging_mvcc_watch_stream_total",
                 "Watch streams.", (double)watch.stream_count);
    metric_gauge(out, "etcd_debugging_mvcc_watcher_total", "Watchers.",
                 (double)watch.watcher_count);
    metric_gauge(out, "etcd_debugging_mvcc_slow_watcher_total",
                 "Watchers that are behind.", (double)watch.unsynced_count);
    metric_counter(out, "etcd_debugging_mvcc_events_total",
                   "Events sent to watchers.", (double)watch.events_total);
    metric_counter(out, "etcd_debugging_mvcc_db_compaction_keys_total",
                   "Revisions removed by compaction.",
                   (double)kv.compacted_total);
    metric_gauge(
        out, "cofre_delta_bytes",
        "Size of the applied changes that have not been written to LMDB yet.",
        (double)mvcc_delta_bytes(n->store.mvcc));
    metric_counter(
        out, "cofre_requests_refused_total",
        "Number of requests rejected with a 'too many requests' error.",
        (double)api_refused_count(n->api));
    metric_gauge(out, "cofre_unread_response_bytes",
                 "Memory used by responses that clients have not read yet.",
                 (double)memory_unread(&n->budget));
    metric_counter(
        out, "cofre_log_lines_dropped_total",
        "Number of log lines dropped because an output did not accept them.",
        (double)log_dropped());
    metric_gauge(out, "cofre_raft_last_log_term",
                 "Term of the last entry of the Raft log.",
                 (double)replica_status(n->replica)->last_term);
    metric_gauge(out, "cofre_raft_last_log_index",
                 "Index of the last entry of the Raft log.",
                 (double)replica_status(n->replica)->last_index);
    metric_gauge(out, "cofre_raft_log_bytes",
                 "Size of the Raft log entries held in memory.",
                 (double)raft_log_bytes(replica_raft(n->replica)));
}

static void put_disk(struct node *n, struct buf *out)
{
    struct wal_stats wal;
    wal_get_stats(n->wal, &wal);
    histogram_print(
        &n->metrics.wal_fsync, "etcd_disk_wal_fsync_duration_seconds",
        "Time of the log's fdatasync, sampled once a loop pass.", out);
    histogram_print(
        &n->metrics.wal_write, "etcd_disk_wal_write_duration_seconds",
        "Time of writing to the log, sampled once a loop pass.", out);
    histogram_print(&n->metrics.backend_commit,
                    "etcd_disk_backend_commit_duration_seconds",
                    "Time of a commit to LMDB.", out);
    metric_counter(out, "cofre_wal_fsync_total",
                   "Number of fdatasync calls on the write-ahead log.",
                   (double)wal.fsync_count);
    metric_gauge(out, "etcd_disk_wal_write_bytes_total",
                 "Bytes written to the log.", (double)wal.bytes_written);
}

static void put_peers(struct node *n, struct buf *out)
{
    struct peer_stats stats[MEMBERS_MAX];
    uint32_t count = peer_get_stats(n->peers, stats, MEMBERS_MAX);
    metric_head(out, "counter", "etcd_network_peer_sent_bytes_total",
                "Bytes sent to a peer.");
    for (uint32_t i = 0; i < count; i++) {
        buf_printf(out,
                   "etcd_network_peer_sent_bytes_total{To=\"%" PRIx64
                   "\"} %" PRIu64 "\n",
                   stats[i].id, stats[i].sent_bytes);
    }
    metric_head(out, "counter", "etcd_network_peer_received_bytes_total",
                "Bytes received from a peer.");
    for (uint32_t i = 0; i < count; i++) {
        buf_printf(out,
                   "etcd_network_peer_received_bytes_total{From=\"%" PRIx64
                   "\"} %" PRIu64 "\n",
                   stats[i].id, stats[i].received_bytes);
    }
    metric_head(out, "counter", "etcd_network_peer_sent_failures_total",
                "Messages that could not be sent to a peer.");
    for (uint32_t i = 0; i < count; i++) {
        buf_printf(out,
                   "etcd_network_peer_sent_failures_total{To=\"%" PRIx64
                   "\"} %" PRIu64 "\n",
                   stats[i].id, stats[i].sent_failures);
    }
    metric_head(out, "histogram", "etcd_network_peer_round_trip_time_seconds",
                "Round-trip time of a probe to a peer.");
    for (uint32_t i = 0; i < count; i++) {
        char to[32];
        snprintf(to, sizeof to, "To=\"%" PRIx64 "\"", stats[i].id);
        histogram_print_series(
            stats[i].rtt, "etcd_network_peer_round_trip_time_seconds", to, out);
    }
    metric_head(out, "gauge", "etcd_network_known_peers",
                "Peers that this member knows, itself among them.");
    buf_printf(out,
               "etcd_network_known_peers{Local=\"%" PRIx64
               "\",Remote=\"%" PRIx64 "\"} 1\n",
               n->id, n->id);
    for (uint32_t i = 0; i < count; i++) {
        buf_printf(out,
                   "etcd_network_known_peers{Local=\"%" PRIx64
                   "\",Remote=\"%" PRIx64 "\"} 1\n",
                   n->id, stats[i].id);
    }
    metric_head(out, "gauge", "etcd_network_active_peers",
                "Peers that this member hears.");
    for (uint32_t i = 0; i < count; i++) {
        buf_printf(out,
                   "etcd_network_active_peers{Local=\"%" PRIx64
                   "\",Remote=\"%" PRIx64 "\"} %d\n",
                   n->id, stats[i].id, stats[i].active);
    }
}

static void put_lost(struct node *n, struct buf *out)
{
    static const char name[] = "etcd_network_disconnected_peers_total";
    struct peer_stats stats[MEMBERS_MAX];
    uint32_t count = peer_get_stats(n->peers, stats, MEMBERS_MAX);
    metric_head(out, "counter", name, "Times that a peer was lost.");
    for (uint32_t i = 0; i < count; i++) {
        if (stats[i].lost_count) {
            buf_printf(out,
                       "%s{Local=\"%" PRIx64 "\",Remote=\"%" PRIx64
                       "\"} %" PRIu64 "\n",
                       name, n->id, stats[i].id, stats[i].lost_count);
        }
    }
}

static void put_snapshots_from(struct node *n, struct buf *out)
{
    static const char *const names[][3] = {
        {"counter", "etcd_network_snapshot_receive_success",
         "Snapshots received from a member."},
        {"counter", "etcd_network_snapshot_receive_failures",
         "Snapshots from a member that did not arrive whole."},
        {"gauge", "etcd_network_snapshot_receive_inflights_total",
         "Snapshots under way from a member."}};
    static const char times[] =
        "etcd_network_snapshot_receive_total_duration_seconds";
    struct peer_stats stats[MEMBERS_MAX];
    uint32_t count = peer_get_stats(n->peers, stats, MEMBERS_MAX);
    for (int k = 0; k < 3; k++) {
        metric_head(out, names[k][0], names[k][1], names[k][2]);
        for (uint32_t i = 0; i < count; i++) {
            const struct peer_stats *p = &stats[i];
            uint64_t values[] = {histogram_count(p->snapshots),
                                 p->snapshots_failed, p->snapshots_under_way};
            buf_printf(out, "%s{From=\"%" PRIx64 "\"} %" PRIu64 "\n",
                       names[k][1], p->id, values[k]);
        }
    }
    metric_head(out, "histogram", times, "Time of receiving a snapshot.");
    for (uint32_t i = 0; i < count; i++) {
        char from[32];
        snprintf(from, sizeof from, "From=\"%" PRIx64 "\"", stats[i].id);
        if (histogram_count(stats[i].snapshots)) {
            histogram_print_series(stats[i].snapshots, times, from, out);
        }
    }
}

static void put_admin(struct node *n, struct buf *out)
{
    struct admin_stats stats;
    admin_get_stats(n->admin, &stats);
    metric_counter(out, "etcd_server_health_success", "Times /health was well.",
                   (double)stats.health_success);
    metric_counter(out, "etcd_server_health_failures", "Times /health was not.",
                   (double)stats.health_failures);
    metric_head(out, "gauge", "etcd_server_healthcheck",
                "Result of a check, the last time.");
    for (uint32_t i = 0; i < 2 * ADMIN_CHECKS; i++) {
        const struct admin_check_stats *c = &stats.checks[i];
        if (c->type) {
            buf_printf(out,
                       "etcd_server_healthcheck{name=\"%s\",type=\"%s\"} "
                       "%d\n",
                       c->name, c->type, c->is_ok);
        }
    }
    metric_head(out, "counter", "etcd_server_healthchecks_total",
                "Checks made, by result.");
    for (uint32_t i = 0; i < 4 * ADMIN_CHECKS; i++) {
        const struct admin_check_stats *c = &stats.checks[i / 2];
        uint64_t value = i % 2 ? c->errors : c->success;
        if (c->type && value) {
            buf_printf(out,
                       "etcd_server_healthchecks_total{name=\"%s\","
                       "status=\"%s\",type=\"%s\"} %" PRIu64 "\n",
                       c->name, i % 2 ? "error" : "success", c->type, value);
        }
    }
}

/* Metrics that dashboards query, but whose subject does not exist in cofre: the
 * store of API version 2, and the proxy's cache. */
static void put_unused(struct buf *out)
{
    static const char *const gauges[] = {
        "etcd_debugging_store_watchers", "etcd_grpc_proxy_cache_hits_total",
        "etcd_grpc_proxy_cache_keys_total",
        "etcd_grpc_proxy_cache_misses_total",
        "etcd_grpc_proxy_watchers_coalescing_total"};
    static const char *const counters[] = {
        "etcd_debugging_store_expires_total",
        "etcd_debugging_store_watch_requests_total",
        "etcd_grpc_proxy_events_coalescing_total"};
    for (size_t i = 0; i < sizeof gauges / sizeof *gauges; i++) {
        metric_gauge(out, gauges[i], "Not in use.", 0);
    }
    for (size_t i = 0; i < sizeof counters / sizeof *counters; i++) {
        metric_counter(out, counters[i], "Not in use.", 0);
    }
}

struct node_activity node_activity(const struct node *n)
{
    struct node_activity sums = {.syncs =
                                     histogram_count(&n->metrics.wal_fsync),
                                 .sync_ns = n->metrics.wal_fsync.sum_ns};
    for (uint32_t i = 0; i < n->metrics.method_count; i++) {
        sums.requests += n->metrics.method_counts[i].started;
    }
    return sums;
}

void node_metrics(struct node *n, struct buf *out)
{
    metrics_put_raft(n, out);
    metrics_put_store(n, out);
    put_disk(n, out);
    node_metrics_grpc(n, out);
    put_admin(n, out);
    put_unused(out);
    put_peers(n, out);
    put_lost(n, out);
    put_snapshots_from(n, out);
    node_metrics_work(n, out);
    node_metrics_limits(n, out);
    node_metrics_process(n, out);
}
