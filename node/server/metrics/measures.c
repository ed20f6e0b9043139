/* Measures the member's work for /metrics, see measures.h. */
#include "measures.h"

#include <stdlib.h>

#include "base/clock.h"
#include "base/log.h"
#include "metrics.h"
#include "proto/internal.pb-c.h"
#include "proto/proto.h"

enum {
    SECOND_NS = 1000000000,
    MS_NS = 1000000,
};

static struct histogram *measures_new_histogram(uint64_t start_ns,
                                                uint32_t buckets)
{
    struct histogram *h = mem_alloc(sizeof *h);
    histogram_init(h, start_ns, buckets);
    return h;
}

/* ---- applied entries ---- */

/* Index of the entry's field in the descriptor of InternalRaftRequest, which
 * has its name. */
static uint32_t measures_place_of(struct node_measures *m, uint32_t field)
{
    const ProtobufCMessageDescriptor *d =
        &pb__internal_raft_request__descriptor;
    if (field != m->last.field) { /* most entries are of the same kind */
        const ProtobufCFieldDescriptor *f =
            protobuf_c_message_descriptor_get_field(d, field);
        m->last.field = field;
        m->last.place = f ? (uint32_t)(f - d->fields) : MEASURES_OPS_MAX;
    }
    return m->last.place;
}

/* The TTL is the first field of a LeaseGrantRequest. */
static void measures_note_ttl(struct node_measures *m, struct slice grant)
{
    struct proto_field ttl;
    if (proto_next(&grant, &ttl) > 0 && ttl.number == LEASE_GRANT_REQUEST_TTL &&
        ttl.wire == PROTO_VARINT) {
        histogram_observe(&m->lease_ttls, ttl.value * SECOND_NS);
    }
}

static void measures_note_entry(struct node_measures *m,
                                const struct raft_entry *e,
                                const struct replica_proposal *p)
{
    struct slice content;
    uint32_t field = apply_kind(bytes_slice(e->data), &content);
    uint32_t place = field ? measures_place_of(m, field) : MEASURES_OPS_MAX;
    if (place >= MEASURES_OPS_MAX) {
        return;
    }
    bool failed = p && p->out && ((const struct apply_out *)p->out)->err;
    m->pass.count++;
    m->pass.counts[failed][place]++;
    m->pass.touched[failed] |= UINT64_C(1) << place;
    if (field == ENTRY_LEASE_GRANT) {
        measures_note_ttl(m, content);
    }
}

static void measures_apply(void *ctx, const struct raft_entry *e,
                           struct replica_proposal *p)
{
    struct node *n = ctx;
    struct node_measures *m = n->metrics.measures;
    if (m->pass.began_ns == 0) {
        m->pass.began_ns = loop_now_ns(n->loop);
    }
    api_applying(n->api, e, p);
    int64_t compacted = mvcc_compact_revision(n->store.mvcc);
    m->callbacks.apply(ctx, e, p);
    if (mvcc_compact_revision(n->store.mvcc) > compacted) {
        m->compaction.revision = mvcc_compact_revision(n->store.mvcc);
        m->compaction.began_ns = loop_now_ns(n->loop);
        log_debug("compacting the store",
                  LOG_INT("compact-revision", m->compaction.revision));
    }
    if (e->type == RAFT_ENTRY_NORMAL && e->data) {
        measures_note_entry(m, e, p);
    }
}

static uint64_t measures_persist(void *ctx, const struct raft_ready *ready)
{
    struct node *n = ctx;
    uint64_t sequence = n->metrics.measures->callbacks.persist(ctx, ready);
    node_log_written(n, ready, sequence);
    return sequence;
}

static void measures_applied(void *ctx)
{
    struct node *n = ctx;
    struct node_measures *m = n->metrics.measures;
    if (m->pass.count) {
        uint64_t each =
            (loop_now_ns(n->loop) - m->pass.began_ns) / m->pass.count;
        for (int failed = 0; failed < 2; failed++) {
            for (; m->pass.touched[failed];
                 m->pass.touched[failed] &= m->pass.touched[failed] - 1) {
                int i = __builtin_ctzll(m->pass.touched[failed]);
                struct histogram **h = &m->applies[failed][i];
                *h = *h ? *h : measures_new_histogram(MS_NS / 10, 20);
                histogram_add(*h, each, m->pass.counts[failed][i]);
                m->pass.counts[failed][i] = 0;
            }
        }
        if (each > (uint64_t)n->config->warning_apply_duration_ns) {
            m->slow_applies += m->pass.count;
            log_warn("apply request took too long", LOG_DURATION("took", each),
                     LOG_DURATION("expected-duration",
                                  n->config->warning_apply_duration_ns),
                     LOG_UINT("requests", m->pass.count));
        }
    }
    m->pass.began_ns = m->pass.count = 0;
    m->callbacks.applied(ctx);
}

/* The snapshot that was received is installed as a durable store. */
static void measures_install(void *ctx, const struct raft_snapshot_meta *meta)
{
    struct node *n = ctx;
    struct node_measures *m = n->metrics.measures;
    if (m->snapshot_arrived_ns) {
        histogram_observe(&m->snapshot_saves,
                          loop_now_ns(n->loop) - m->snapshot_arrived_ns);
        m->snapshot_arrived_ns = 0;
    }
    m->callbacks.install(ctx, meta);
}

void node_measure_callbacks(struct node *n, struct replica_callbacks *callbacks)
{
    n->metrics.measures->callbacks = *callbacks;
    callbacks->persist = measures_persist;
    callbacks->apply = measures_apply;
    callbacks->applied = measures_applied;
    callbacks->install = measures_install;
}

void node_measure_store(struct node *n)
{
    struct kvdb_stats *seen = &n->store.seen, now;
    kvdb_get_stats(n->store.db, &now);
    uint64_t count = now.commit_count - seen->commit_count;
    for (uint64_t i = 0; i < count; i++) {
        histogram_observe(&n->metrics.backend_commit,
                          (now.commit_ns_total - seen->commit_ns_total) /
                              count);
    }
    *seen = now;

    struct node_measures *m = n->metrics.measures;
    struct mvcc_stats store;
    if (m->compaction.revision == 0 || n->store.mvcc == NULL) {
        return;
    }
    mvcc_get_stats(n->store.mvcc, &store);
    if (store.compacted_revision < m->compaction.revision) {
        return;
    }
    uint64_t took_ns = loop_now_ns(n->loop) - m->compaction.began_ns;
    log_debug("compacted the store",
              LOG_INT("compact-revision", m->compaction.revision),
              LOG_DURATION("took", took_ns));
    /* The histogram counts in ms where others count in seconds. */
    histogram_observe(&m->compaction.times_ms, took_ns * 1000);
    m->compaction.last_s = (int64_t)clock_unix_s();
    m->compaction.revision = 0;
}

/* ---- calls ---- */

/* RPCs that run as a job of the store thread. */
static const struct {
    const char *path;
    uint64_t start_ns;
    uint32_t buckets;
} jobs[] = {
    {RPC_PATH(Maintenance, Defragment), 100 * MS_NS, 13},
    {RPC_PATH(Maintenance, Snapshot), 10 * MS_NS, 17},
    {RPC_PATH(Maintenance, Hash), 10 * MS_NS, 15},
    {RPC_PATH(Maintenance, HashKV), 10 * MS_NS, 15},
};

static bool measures_is_request(const char *path)
{
    static const char *const services[] = {
        RPC_OF_KV, RPC_PATH(Lease, LeaseGrant), RPC_PATH(Lease, LeaseRevoke),
        RPC_PATH(Maintenance, Alarm)};
    for (size_t i = 0; i < sizeof services / sizeof *services; i++) {
        if (strncmp(path, services[i], strlen(services[i])) == 0) {
            return true;
        }
    }
    return false;
}

void node_measure_methods(struct node *n)
{
    for (uint32_t i = 0; i < n->metrics.method_count; i++) {
        for (size_t k = 0; k < sizeof jobs / sizeof *jobs; k++) {
            if (strcmp(n->metrics.methods[i].path, jobs[k].path) == 0) {
                n->metrics.measures->jobs[i] =
                    measures_new_histogram(jobs[k].start_ns, jobs[k].buckets);
            }
        }
        if (measures_is_request(n->metrics.methods[i].path) &&
            n->metrics.methods[i].kind == GRPC_UNARY) {
            n->metrics.measures->requests[0][i] =
                measures_new_histogram(MS_NS, 14);
            n->metrics.measures->requests[1][i] =
                measures_new_histogram(MS_NS, 14);
        }
        if (strcmp(n->metrics.methods[i].path, RPC_PATH(KV, Range)) == 0) {
            n->metrics.measures->range_method = i;
        }
    }
}

void node_measure_call(struct node *n, uint32_t method, bool failed,
                       uint64_t took_ns)
{
    struct node_measures *m = n->metrics.measures;
    if (m->requests[failed][method]) {
        histogram_observe(m->requests[failed][method], took_ns);
    } else if (m->jobs[method] && !failed) {
        histogram_observe(m->jobs[method], took_ns);
    }
    if (method == m->range_method) {
        histogram_observe(&m->ranges[failed], took_ns);
    }
}

uint64_t node_time_slice_ms(void)
{
    return clock_rough_ms();
}

/* ---- the leader's clock ---- */

void node_measure_tick(struct node *n)
{
    struct node_measures *m = n->metrics.measures;
    uint64_t now = loop_now_ms(n->loop);
    uint64_t interval = health_status(replica_health(n->replica))->heartbeat_ms;
    /* An interval below the configured one does not make a delay count as a
     * failure. */
    if (interval < n->config->heartbeat_interval_ms) {
        interval = n->config->heartbeat_interval_ms;
    }
    uint64_t expected = 2 * interval;
    uint64_t passed = now - m->ticked_ms;
    bool leads = replica_status(n->replica)->role == RAFT_LEADER;
    if (m->ticked_ms && leads && passed > expected && n->members.count > 1) {
        m->late_heartbeats += n->members.count - 1;
        log_warn(
            "leader failed to send out heartbeat on time; took too long, "
            "leader is overloaded likely from slow disk",
            LOG_DURATION("heartbeat-interval", interval * MS_NS),
            LOG_DURATION("expected-duration", expected * MS_NS),
            LOG_DURATION("exceeded-duration", (passed - expected) * MS_NS));
    }
    m->ticked_ms = now;
}

/* ---- snapshots ---- */

static struct snapshot_traffic *measures_traffic_of(struct node *n, uint64_t id)
{
    struct snapshot_traffic *all = n->metrics.measures->snapshots,
                            *place = &all[0];
    for (uint32_t i = 0; i < MEMBERS_MAX; i++) {
        if (all[i].id == id) {
            return &all[i];
        }
        place = place->id && all[i].id == 0 ? &all[i] : place;
    }
    *place = (struct snapshot_traffic){.id = id};
    histogram_init(&place->sending, SECOND_NS / 10, 10);
    return place;
}

void node_measure_snapshot(struct node *n, uint64_t id)
{
    measures_traffic_of(n, id)->began_ns = loop_now_ns(n->loop);
}

void node_measure_snapshot_sent(struct node *n, uint64_t id, bool ok)
{
    struct snapshot_traffic *t = measures_traffic_of(n, id);
    t->sent += ok;
    t->failed += !ok;
    if (ok && t->began_ns) {
        histogram_observe(&t->sending, loop_now_ns(n->loop) - t->began_ns);
    }
    t->began_ns = 0;
}

void node_measure_snapshot_arrived(struct node *n)
{
    n->metrics.measures->snapshot_arrived_ns = loop_now_ns(n->loop);
}

/* ---- */

void node_measures_new(struct node *n)
{
    struct node_measures *m = mem_zalloc(sizeof *m);
    histogram_init(&m->lease_ttls, SECOND_NS, 24);
    histogram_init(&m->compaction.times_ms, UINT64_C(100) * SECOND_NS, 14);
    histogram_init(&m->snapshot_saves, SECOND_NS / 10, 10);
    histogram_init(&m->ranges[0], MS_NS / 10, 20);
    histogram_init(&m->ranges[1], MS_NS / 10, 20);
    n->metrics.measures = m;
    histogram_init(&n->metrics.wal_fsync, 1000000, 14);
    histogram_init(&n->metrics.wal_write, 1000000, 14);
    histogram_init(&n->metrics.backend_commit, 1000000, 14);
    n->metrics.is_extensive = strcmp(n->config->metrics, "extensive") == 0;
}
