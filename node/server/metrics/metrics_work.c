/* The metrics of the member's work, measured by measures.c. */
#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>

#include "measures.h"
#include "metrics.h"
#include "proto/internal.pb-c.h"

enum { LABELS_SIZE = 160 };

static const char maintenance[] = RPC_OF_Maintenance;

/* Index of the RPC with this path and name; n->metrics.method_count: none. */
static uint32_t metrics_work_method_of(const struct node *n, const char *path,
                                       const char *name)
{
    size_t size = strlen(path);
    uint32_t i = 0;
    while (i < n->metrics.method_count &&
           (strncmp(n->metrics.methods[i].path, path, size) ||
            strcmp(n->metrics.methods[i].path + size, name))) {
        i++;
    }
    return i;
}

/* ---- entries ---- */

/* "LeaseGrant" for "lease_grant". */
static void metrics_work_camel(const char *name, char to[LABELS_SIZE])
{
    size_t size = 0;
    for (bool first = true; *name; name++) {
        if (*name != '_') {
            to[size++] =
                (char)(first ? toupper((unsigned char)*name) : (int)*name);
        }
        first = *name == '_';
    }
    to[size] = '\0';
}

static void put_applies(struct node *n, struct buf *out)
{
    static const char name[] = "etcd_server_apply_duration_seconds";
    const ProtobufCMessageDescriptor *d =
        &pb__internal_raft_request__descriptor;
    metric_head(out, "histogram", name,
                "Time of applying an entry: the mean of those of a pass.");
    for (uint32_t i = 0; i < d->n_fields && i < MEASURES_OPS_MAX; i++) {
        for (int failed = 0; failed < 2; failed++) {
            struct histogram *h = n->metrics.measures->applies[failed][i];
            char op[LABELS_SIZE], labels[2 * LABELS_SIZE];
            metrics_work_camel(d->fields[i].name, op);
            snprintf(labels, sizeof labels,
                     "op=\"%s\",success=\"%s\",version=\"v3\"", op,
                     failed ? "false" : "true");
            if (h) {
                histogram_print_series(h, name, labels, out);
            }
        }
    }
    metric_counter(out, "etcd_server_slow_apply_total",
                   "Entries that took longer than --warning-apply-duration.",
                   (double)n->metrics.measures->slow_applies);
}

/* ---- calls ---- */

static void put_requests(struct node *n, struct buf *out)
{
    static const char name[] = "etcd_server_request_duration_seconds";
    static const char ranges[] = "etcd_server_range_duration_seconds";
    metric_head(out, "histogram", name, "Time of a request, by its type.");
    for (uint32_t i = 0; i < 2 * n->metrics.method_count; i++) {
        struct histogram *h = n->metrics.measures->requests[i % 2][i / 2];
        const char *type = strrchr(n->metrics.methods[i / 2].path, '/') + 1;
        char labels[LABELS_SIZE];
        snprintf(labels, sizeof labels, "success=\"%s\",type=\"%s\"",
                 i % 2 ? "false" : "true",
                 strcmp(type, "Compact") == 0 ? "Compaction" : type);
        if (h && histogram_count(h)) {
            histogram_print_series(h, name, labels, out);
        }
    }
    metric_head(out, "histogram", ranges, "Time of a Range.");
    for (int failed = 0; failed < 2; failed++) {
        struct histogram *h = &n->metrics.measures->ranges[failed];
        if (histogram_count(h)) {
            histogram_print_series(
                h, ranges, failed ? "success=\"false\"" : "success=\"true\"",
                out);
        }
    }
}

static void put_jobs(struct node *n, struct buf *out)
{
    static const struct {
        const char *method, *name, *help;
    } jobs[] = {
        {"Defragment", "etcd_disk_backend_defrag_duration_seconds",
         "Time of a Defragment."},
        {"Snapshot", "etcd_disk_backend_snapshot_duration_seconds",
         "Time of sending a client the store's snapshot."},
        {"Hash", "etcd_mvcc_hash_duration_seconds",
         "Time of hashing the whole store."},
        {"HashKV", "etcd_mvcc_hash_rev_duration_seconds",
         "Time of hashing the history up to a revision."},
    };
    for (size_t i = 0; i < sizeof jobs / sizeof *jobs; i++) {
        uint32_t at = metrics_work_method_of(n, maintenance, jobs[i].method);
        histogram_print(n->metrics.measures->jobs[at], jobs[i].name,
                        jobs[i].help, out);
    }
    const struct method_counts *c =
        &n->metrics.method_counts[metrics_work_method_of(n, maintenance,
                                                         "Defragment")];
    uint64_t handled = 0;
    for (int code = 0; code < 17; code++) {
        handled += c->handled[code];
    }
    metric_gauge(out, "etcd_disk_defrag_inflight",
                 "Whether the store is being defragmented.",
                 c->started > handled);
    c = &n->metrics.method_counts[metrics_work_method_of(n, RPC_OF_Cluster,
                                                         "MemberPromote")];
    metric_counter(out, "etcd_server_learner_promote_successes",
                   "Learners promoted by this member.",
                   (double)c->handled[GRPC_OK]);
}

/* ---- the store ---- */

static void metrics_work_put_store(struct node *n, struct buf *out)
{
    const struct node_measures *m = n->metrics.measures;
    struct mvcc_stats kv;
    struct lease_stats leases;
    struct replica_stats replica;
    mvcc_get_stats(n->store.mvcc, &kv);
    lease_get_stats(n->store.lessor, &leases);
    replica_get_stats(n->replica, &replica);
    metric_gauge(out, "etcd_debugging_mvcc_total_put_size_in_bytes",
                 "Bytes of the keys and values put.", (double)kv.put_bytes);
    metric_gauge(out, "etcd_debugging_mvcc_db_compaction_last",
                 "When the last compaction ended; 0: none since the start.",
                 (double)m->compaction.last_s);
    histogram_print(
        &n->metrics.measures->compaction.times_ms,
        "etcd_debugging_mvcc_db_compaction_total_duration_milliseconds",
        "Time of a compaction.", out);
    histogram_print(&n->metrics.measures->lease_ttls,
                    "etcd_debugging_lease_ttl_total",
                    "TTLs of the leases granted.", out);
    metric_counter(out, "etcd_debugging_server_lease_expired_total",
                   "Leases that expired on this member as the leader.",
                   (double)leases.expired_total);
    metric_counter(out, "etcd_server_slow_read_indexes_total",
                   "Read indexes that had to be asked for again.",
                   (double)replica.reads_slow);
    metric_counter(out, "etcd_server_heartbeat_send_failures_total",
                   "Heartbeats that this member sent too late as the leader.",
                   (double)m->late_heartbeats);
}

static void put_alarms(struct node *n, struct buf *out)
{
    static const char name[] = "etcd_debugging_server_alarms";
    size_t count;
    const struct apply_alarm *alarms = apply_alarms(n->store.apply, &count);
    metric_head(out, "gauge", name, "Alarms that are active.");
    for (size_t i = 0; i < count; i++) {
        const ProtobufCEnumValue *type = protobuf_c_enum_descriptor_get_value(
            &pb__alarm_type__descriptor, alarms[i].type);
        buf_printf(out, "%s{alarm_type=\"%s\",server_id=\"%" PRIx64 "\"} 1\n",
                   name, type ? type->name : "UNKNOWN", alarms[i].member_id);
    }
}

/* ---- snapshots ---- */

static void put_traffic(struct node *n, struct buf *out, const char *kind,
                        const char *name, const char *help,
                        uint64_t (*value)(const struct snapshot_traffic *t))
{
    metric_head(out, kind, name, help);
    for (uint32_t i = 0; i < MEMBERS_MAX; i++) {
        const struct snapshot_traffic *t = &n->metrics.measures->snapshots[i];
        if (t->id) {
            buf_printf(out, "%s{To=\"%" PRIx64 "\"} %" PRIu64 "\n", name, t->id,
                       value(t));
        }
    }
}

static uint64_t metrics_work_sent(const struct snapshot_traffic *t)
{
    return t->sent;
}

static uint64_t metrics_work_failed(const struct snapshot_traffic *t)
{
    return t->failed;
}

static uint64_t metrics_work_in_flight(const struct snapshot_traffic *t)
{
    return t->began_ns != 0;
}

static void put_snapshots(struct node *n, struct buf *out)
{
    static const char name[] =
        "etcd_network_snapshot_send_total_duration_seconds";
    put_traffic(n, out, "counter", "etcd_network_snapshot_send_success",
                "Snapshots sent to a member.", metrics_work_sent);
    put_traffic(n, out, "counter", "etcd_network_snapshot_send_failures",
                "Snapshots that did not reach a member.", metrics_work_failed);
    put_traffic(n, out, "gauge", "etcd_network_snapshot_send_inflights_total",
                "Snapshots under way to a member.", metrics_work_in_flight);
    metric_head(out, "histogram", name,
                "Time of making and sending a member a snapshot.");
    for (uint32_t i = 0; i < MEMBERS_MAX; i++) {
        struct snapshot_traffic *t = &n->metrics.measures->snapshots[i];
        char to[32];
        snprintf(to, sizeof to, "To=\"%" PRIx64 "\"", t->id);
        if (t->sent) {
            histogram_print_series(&t->sending, name, to, out);
        }
    }
    histogram_print(&n->metrics.measures->snapshot_saves,
                    "etcd_snap_db_save_total_duration_seconds",
                    "Time of making a store, on the disk, of a snapshot that "
                    "was received.",
                    out);
    metric_gauge(out, "etcd_server_snapshot_apply_in_progress_total",
                 "Whether a received snapshot is taking the store's place.",
                 n->snapshots.install != NULL);
}

static void put_gates(struct node *n, struct buf *out)
{
    static const char name[] = "etcd_server_feature_enabled";
    const char *gate, *stage;
    metric_head(out, "gauge", name, "Whether a feature gate is on.");
    for (uint32_t i = 0; config_gate_at(i, &gate, &stage); i++) {
        buf_printf(out, "%s{name=\"%s\",stage=\"%s\"} %d\n", name, gate, stage,
                   config_gate_is_on(n->config->gates, i));
    }
}

void node_metrics_work(struct node *n, struct buf *out)
{
    put_applies(n, out);
    put_requests(n, out);
    put_jobs(n, out);
    metrics_work_put_store(n, out);
    put_alarms(n, out);
    put_snapshots(n, out);
    put_gates(n, out);
}
