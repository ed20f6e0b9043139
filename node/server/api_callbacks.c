/*
 * Creates the gRPC services and their server, and has the callbacks of both.
 */
#include "base/heap.h"
#include "base/log.h"
#include "base/machine.h"
#include "base/mem.h"
#include "base/process_budget.h"
#include "internal.h"
#include "server/history/history.h"
#include "server/membership/membership.h"
#include "server/membership/versions.h"
#include "server/metrics/metrics.h"
#include "server/neighbours/neighbours.h"
#include "server/peers/forward.h"
#include "server/store/store.h"
#include "server/survey/survey.h"

static uint64_t api_callbacks_next_request_id(void *ctx)
{
    return node_next_request_id(ctx);
}

static const char *api_callbacks_cluster_version(void *ctx)
{
    struct node *n = ctx;
    return n->cluster_version;
}

static double api_callbacks_busy_part(void *ctx)
{
    const struct node *n = ctx;
    return n->grpc ? grpc_server_busy_part(n->grpc) : 0;
}

static uint64_t api_callbacks_connected_ms(void *ctx, uint64_t id)
{
    return node_connected_ms(ctx, id);
}

static void on_rpc_started(void *ctx, const struct grpc_method *m)
{
    struct node *n = ctx;
    n->metrics.method_counts[m - n->metrics.methods].started++;
}

static void api_callbacks_warn_slow(struct node *n,
                                    const struct grpc_call *call,
                                    uint64_t took_ns)
{
    enum { KEY_BYTES_MAX = 512 };
    struct api_slow s;
    api_explain_slow(n->api, call, took_ns, &s);
    s.key.size = s.key.size < KEY_BYTES_MAX ? s.key.size : KEY_BYTES_MAX;
    log_warn("request stats", LOG_DURATION("time spent", took_ns),
             LOG_STR("response type", grpc_call_method(call)->path),
             LOG_SLICE("client", s.client), LOG_SLICE("key", s.key),
             LOG_DURATION("queue", s.queue_ms * 1000000),
             LOG_DURATION("log-sync", s.log_ms * 1000000),
             LOG_DURATION("majority", s.majority_ms * 1000000),
             LOG_DURATION("apply", s.apply_ms * 1000000),
             LOG_DURATION("store", s.store_ms * 1000000),
             LOG_DURATION("client-reading", s.client_ms * 1000000));
}

static void on_rpc_handled(void *ctx, struct grpc_call *call,
                           enum grpc_code code, uint64_t took_ns)
{
    struct node *n = ctx;
    const struct grpc_method *m = grpc_call_method(call);
    api_ended(n->api, call, code);
    node_count_handled(n, m, code, took_ns);
    node_measure_call(n, (uint32_t)(m - n->metrics.methods), code != GRPC_OK,
                      took_ns);
    if (m->kind == GRPC_UNARY &&
        (int64_t)took_ns > n->config->warning_unary_request_duration_ns) {
        api_callbacks_warn_slow(n, call, took_ns);
    }
}

static void on_rpc_grown(void *ctx, struct grpc_call *call)
{
    api_grown(call);
}

static void on_rpc_released(void *ctx, const struct grpc_charge *charge)
{
    const struct node *n = ctx;
    api_released(n->api, charge);
}

static bool on_intercept(void *ctx, struct grpc_call *call)
{
    struct node *n = ctx;
    node_count_client(n, call);
    return api_intercept(n->api, call);
}

static int api_callbacks_start_io_threads(struct node *n)
{
    uint32_t threads = n->io_threads;
    if (threads == 1) {
        return 0;
    }
    /* one for each I/O thread, the loop, and all other threads */
    heap_set_count(threads + 2);
    int err = grpc_server_spread(n->grpc, threads);
    if (err) {
        log_error("cannot start the I/O threads",
                  LOG_UINT("io-threads", threads));
    }
    return err;
}

static bool api_callbacks_is_separate(void *ctx)
{
    struct node *n = ctx;
    return !replica_has_leader(n->replica) &&
           (node_history_trouble(n) || node_neighbours_trouble(n));
}

static uint64_t api_callbacks_write_work_max(const struct config *c,
                                             uint64_t memory_bytes)
{
    const uint64_t most = ADMIT_WRITE_LIMIT_MAX_WORK;
    uint64_t part = memory_bytes / ADMIT_WRITE_LIMIT_DIVISOR;
    uint64_t derived = part < most ? part : most;
    uint64_t least = ADMIT_WRITE_LIMIT_REQUEST_FACTOR * c->max_request_bytes;
    return c->max_write_work_bytes ? c->max_write_work_bytes
           : derived > least       ? derived
                                   : least;
}

void node_follow_memory_limit(struct node *n)
{
    uint64_t bytes = process_budget_refresh(&n->budget);
    if (bytes && n->admin) {
        api_set_memory(n->api, bytes,
                       api_callbacks_write_work_max(n->config, bytes));
        admin_set_memory(n->admin, bytes);
    }
}

int node_services_start(struct node *n)
{
    uint64_t memory_bytes = machine_memory_bytes();
    node_seed_request_ids(n);
    process_budget_init(&n->budget, memory_bytes);
    struct watch_config wc = {
        .mvcc = &n->store.mvcc,
        .response_bytes_max = config_message_bytes_max(n->config),
        .work_max = ADMIT_PASS_WATCH_WORK,
        .budget = &n->budget,
        .progress_interval_ms =
            (uint64_t)n->config->watch_progress_notify_interval_ns / 1000000,
        .seed = loop_now_ns(n->loop),
    };
    n->store.watch = watch_new(&wc);
    struct api_config ac = {
        .loop = n->loop,
        .replica = n->replica,
        .members = &n->members,
        .mvcc = &n->store.mvcc,
        .db = &n->store.db,
        .lessor = n->store.lessor,
        .watch = n->store.watch,
        .apply = n->store.apply,
        .member_id = n->id,
        .quota_bytes = config_quota_bytes(n->config),
        .request_bytes_max = (uint32_t)n->config->max_request_bytes,
        .txn_ops_max = (uint32_t)n->config->max_txn_ops,
        .write_work_max = api_callbacks_write_work_max(n->config, memory_bytes),
        .has_write_limit = n->config->max_write_work_bytes > 0,
        .memory_bytes = memory_bytes,
        .election_timeout_ms = n->config->election_timeout_ms,
        .request_timeout_ms = config_request_timeout_ms(n->config),
        .strict_reconfig = n->config->strict_reconfig_check,
        .learners_max = n->config->max_learners,
        .bcrypt_cost = (uint32_t)n->config->bcrypt_cost,
        .knows_by_certificate = config_has_certificate_users(n->config),
        .lease_checkpoints = n->config->gates & GATE_LEASE_CHECKPOINT,
        .compact_period_ms = n->config->compact_period_ms,
        .compact_revisions = n->config->compact_revisions,
        .budget = &n->budget,
        .callbacks = {.forward_keepalive = node_forward_keepalive,
                      .forward_keepalives = node_forward_keepalives,
                      .forward_timetolive = node_forward_timetolive,
                      .forward_timetolives = node_forward_timetolives,
                      .forward_key_lease = node_forward_key_lease,
                      .forward_promote = node_forward_promote,
                      .connected_ms = api_callbacks_connected_ms,
                      .status_error = node_findings_status_error,
                      .find_etcd = node_survey_find_etcd,
                      .check_users = node_survey_check_users,
                      .check_limits = node_survey_check_limits,
                      .check_standbys = node_survey_check_standbys,
                      .is_cut_off = node_standby_is_cut_off,
                      .share_login = node_share_login,
                      .is_separate = api_callbacks_is_separate,
                      .peer_entry_memory = node_survey_entry_memory,
                      .check_quota = node_survey_check_quota,
                      .busy_part = api_callbacks_busy_part,
                      .backed_up = node_backups_note_snapshot,
                      .next_request_id = api_callbacks_next_request_id,
                      .cluster_version = api_callbacks_cluster_version,
                      .downgrade = node_downgrade,
                      .log_times = node_log_times,
                      .ctx = n},
    };
    n->api = api_new(&ac);
    api_add_rpcs(n->api, node_history_rpcs, n);
    api_add_rpcs(n->api, node_findings_rpcs, n);
    api_add_rpcs(n->api, node_migration_rpcs, n);
    api_add_rpcs(n->api, node_backups_rpcs, n);
    NODE_EACH_FEATURE(f, n, rpcs) {
        api_add_rpcs(n->api, f->is->rpcs, f->state);
    }
    node_check_joined(n);
    n->metrics.methods = api_methods(n->api, &n->metrics.method_count);
    n->metrics.method_counts =
        mem_zalloc(n->metrics.method_count * sizeof *n->metrics.method_counts);
    node_measure_methods(n);
    struct grpc_server_config gc = {
        .message_bytes_max = (uint32_t)config_message_bytes_max(n->config),
        .concurrent_streams_max = (uint32_t)n->config->max_concurrent_streams,
        .budget = &n->budget,
        .keepalive_min_time_ms =
            (uint64_t)n->config->grpc_keepalive_min_time_ns / 1000000,
        .keepalive_interval_ms =
            (uint64_t)n->config->grpc_keepalive_interval_ns / 1000000,
        .keepalive_timeout_ms =
            (uint64_t)n->config->grpc_keepalive_timeout_ns / 1000000,
        .methods = n->metrics.methods,
        .method_count = n->metrics.method_count,
        .on_started = on_rpc_started,
        .on_handled = on_rpc_handled,
        .on_grown = on_rpc_grown,
        .on_released = on_rpc_released,
        .intercept = on_intercept,
        .ctx = n,
        /* With --listen-client-http-urls, the client ports serve gRPC only. */
        .pages =
            n->config->listen_client_http_urls.count ? NULL : &n->pages.handler,
    };
    admin_http2_init(&n->pages, n->loop, &n->admin);
    n->grpc = grpc_server_new(n->loop, &gc);
    return api_callbacks_start_io_threads(n);
}
