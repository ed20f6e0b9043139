/*
 * Log lines that users' scripts wait for at a start: the configuration and the
 * listeners, with etcd's field names and formats.
 */
#include <stdlib.h>

#include "base/log.h"
#include "base/text.h"
#include "base/version.h"
#include "boot.h"
#include "server/member/node.h"

enum { LIST_MAX = 64 << 10 };

/* Appends a comma-separated list as a JSON array. */
static void settings_put_list(struct buf *out, const char *text)
{
    char *copy = mem_strdup(text), *rest = copy;
    buf_append_byte(out, '[');
    for (char *item; *text && (item = strsep(&rest, ",")) != NULL;) {
        if (item != copy) {
            buf_append_byte(out, ',');
        }
        text_json_string(out, slice_str(item));
    }
    buf_append(out, "]", 2);
    free(copy);
}

static void settings_put_urls(struct buf *out, const struct url_list *l)
{
    buf_append_byte(out, '[');
    for (uint32_t i = 0; i < l->count; i++) {
        if (i) {
            buf_append_byte(out, ',');
        }
        text_json_string(out, slice_str(l->urls[i]));
    }
    buf_append(out, "]", 2);
}

enum {
    ADVERTISED_PEER,
    LISTEN_PEER,
    ADVERTISED_CLIENT,
    LISTEN_CLIENT,
    LISTEN_METRICS,
    CORS,
    HOSTS,
    LISTS,
};

static void settings_fill_lists(const struct config *c, struct buf lists[LISTS])
{
    const struct url_list *const urls[] = {
        &c->initial_advertise_peer_urls, &c->listen_peer_urls,
        &c->advertise_client_urls, &c->listen_client_urls,
        &c->listen_metrics_urls};
    for (int i = 0; i < LISTS; i++) {
        buf_init(&lists[i], LIST_MAX);
    }
    for (int i = 0; i < CORS; i++) {
        settings_put_urls(&lists[i], urls[i]);
    }
    settings_put_list(&lists[CORS], c->cors);
    settings_put_list(&lists[HOSTS], c->host_whitelist);
}

static void settings_release_lists(struct buf lists[LISTS])
{
    for (int i = 0; i < LISTS; i++) {
        buf_release(&lists[i]);
    }
}

#define LOG_LIST(key, which) LOG_RAW(key, (const char *)lists[which].data)
#define LOG_MS(key, ms) LOG_DURATION(key, (ms)*1000000)

void node_log_settings(const struct node *n, bool is_initialized)
{
    const struct config *c = n->config;
    struct buf lists[LISTS], gates = BUF_INIT(LIST_MAX);
    settings_fill_lists(c, lists);
    config_gates_text(c->gates, &gates);
    int64_t retention_ns = c->compact_period_ms
                               ? (int64_t)c->compact_period_ms * 1000000
                               : c->compact_revisions;
    log_info(
        "starting an etcd server", LOG_STR("etcd-version", ETCD_VERSION),
        LOG_STR("cofre-version", COFRE_VERSION),
        LOG_STR("cofre-commit", config_commit),
        LOG_BOOL("member-initialized", is_initialized),
        LOG_STR("name", c->name), LOG_STR("data-dir", c->data_dir),
        LOG_STR("wal-dir", c->wal_dir),
        LOG_STR("wal-dir-dedicated", c->wal_dir),
        LOG_STR("member-dir", n->paths.member),
        LOG_BOOL("force-new-cluster", c->force_new_cluster),
        LOG_MS("heartbeat-interval", c->heartbeat_interval_ms),
        LOG_MS("election-timeout", c->election_timeout_ms),
        LOG_BOOL("initial-election-tick-advance",
                 c->initial_election_tick_advance),
        LOG_UINT("snapshot-count", c->snapshot_count),
        LOG_UINT("snapshot-catchup-entries", c->snapshot_catchup_entries),
        LOG_LIST("initial-advertise-peer-urls", ADVERTISED_PEER),
        LOG_LIST("listen-peer-urls", LISTEN_PEER),
        LOG_LIST("advertise-client-urls", ADVERTISED_CLIENT),
        LOG_LIST("listen-client-urls", LISTEN_CLIENT),
        LOG_LIST("listen-metrics-urls", LISTEN_METRICS), LOG_LIST("cors", CORS),
        LOG_LIST("host-whitelist", HOSTS),
        LOG_STR("initial-cluster", is_initialized ? "" : c->initial_cluster),
        LOG_STR("initial-cluster-state", c->initial_cluster_state),
        LOG_STR("initial-cluster-token",
                is_initialized ? "" : c->initial_cluster_token),
        LOG_INT("quota-backend-bytes", c->quota_backend_bytes),
        LOG_UINT("max-request-bytes", c->max_request_bytes),
        LOG_UINT("max-concurrent-streams", c->max_concurrent_streams),
        LOG_BOOL("pre-vote", c->pre_vote),
        LOG_SLICE("feature-gates", buf_slice(&gates)),
        LOG_BOOL("initial-corrupt-check",
                 (c->gates & GATE_INITIAL_CORRUPT_CHECK) != 0),
        LOG_DURATION("corrupt-check-time-interval", c->corrupt_check_time_ns),
        LOG_DURATION("compact-check-time-interval",
                     c->compact_hash_check_time_ns),
        LOG_STR("auto-compaction-mode", c->auto_compaction_mode),
        LOG_DURATION("auto-compaction-retention", retention_ns),
        LOG_DURATION("auto-compaction-interval", retention_ns),
        LOG_INT("max-learners", c->max_learners),
        /* The flag has no effect, so the default is always in force. */
        LOG_STR("v2-deprecation", config_default("v2-deprecation")));
    buf_release(&gates);
    settings_release_lists(lists);
}

void node_log_listeners(struct node *n)
{
    struct buf lists[LISTS];
    settings_fill_lists(n->config, lists);
    log_info("now serving peer/client/metrics",
             LOG_ID("local-member-id", n->id),
             LOG_LIST("initial-advertise-peer-urls", ADVERTISED_PEER),
             LOG_LIST("listen-peer-urls", LISTEN_PEER),
             LOG_LIST("advertise-client-urls", ADVERTISED_CLIENT),
             LOG_LIST("listen-client-urls", LISTEN_CLIENT),
             LOG_LIST("listen-metrics-urls", LISTEN_METRICS));
    settings_release_lists(lists);
    for (uint32_t i = 0; i < n->config->listen_peer_urls.count; i++) {
        log_info("serving peer traffic",
                 LOG_STR("address", listener_text(n->listeners.peer[i])));
    }
}
