/* Checks the configuration as a whole before the start. */
#include <arpa/inet.h>
#include <inttypes.h>
#include <sys/resource.h>

#include "base/address.h"
#include "base/err.h"
#include "base/log.h"
#include "base/text.h"
#include "internal.h"
#include "net/net.h"

enum { BCRYPT_MIN = 4, BCRYPT_DEFAULT = 10 };

static bool config_verify_is_ip(const char *host)
{
    struct in6_addr a;
    return inet_pton(AF_INET, host, &a) == 1 ||
           inet_pton(AF_INET6, host, &a) == 1;
}

static int config_verify_parse_url(const char *text, struct url *u)
{
    const char *host = url_place(text);
    if (*host == ':') {
        *u = (struct url){0}; /* no host, as in http://:2379 */
        return 0;
    }
    return url_parse(text, u);
}

static int config_verify_check_listen(const struct url_list *l, struct buf *why)
{
    for (uint32_t i = 0; i < l->count; i++) {
        struct url u;
        int err = config_verify_parse_url(l->urls[i], &u);
        if (err) {
            return err;
        }
        if (!u.is_unix && u.address.host[0] &&
            !address_host_equal(u.address.host, "localhost") &&
            !config_verify_is_ip(u.address.host)) {
            buf_printf(why, "expected IP in URL for binding (%s)", l->urls[i]);
            return ERR_INVALID;
        }
    }
    return 0;
}

static int config_verify_check_advertise(const struct url_list *l,
                                         const char *flag, const char *form,
                                         struct buf *why)
{
    for (uint32_t i = 0; i < l->count; i++) {
        struct url u;
        int err = config_verify_parse_url(l->urls[i], &u);
        if (err) {
            return err;
        }
        if (!u.is_unix && u.address.host[0] == '\0') {
            buf_printf(why,
                       "--%s \"%s\" must be %s (unexpected empty host (%s))",
                       flag, l->text, form, l->urls[i]);
            return ERR_INVALID;
        }
    }
    return 0;
}

static int config_verify_check_log(const struct config *c, struct buf *why)
{
    if (strcmp(c->logger, "capnslog") == 0) {
        log_warn("--logger=capnslog has no effect in cofre; see --log-format");
    } else if (strcmp(c->logger, "zap") != 0) {
        buf_printf(why, "unknown logger option \"%s\"", c->logger);
        return ERR_INVALID;
    }
    if (c->log_format[0] && strcmp(c->log_format, "json") != 0 &&
        strcmp(c->log_format, "console") != 0) {
        buf_printf(why,
                   "unknown log format: %s, supported values json, console",
                   c->log_format);
        return ERR_INVALID;
    }
    return 0;
}

static int config_verify_check_times(const struct config *c, struct buf *why)
{
    uint64_t h = c->heartbeat_interval_ms, e = c->election_timeout_ms;
    if (h == 0) {
        buf_append_str(why, "--heartbeat-interval must be >0 (set to 0ms)");
    } else if (e == 0) {
        buf_append_str(why, "--election-timeout must be >0 (set to 0ms)");
    } else if (h > e / 5) {
        buf_printf(why,
                   "--election-timeout[%" PRIu64 "ms] should be at least as "
                   "5 times as --heartbeat-interval[%" PRIu64 "ms]",
                   e, h);
    } else if (e > 50000) {
        buf_printf(why,
                   "--election-timeout[%" PRIu64 "ms] is too long, and "
                   "should be set less than 50000ms",
                   e);
    } else {
        return 0;
    }
    return ERR_INVALID;
}

/* kvdb reserves addresses for the store, and as many for a defragmentation. */
static void config_verify_address_space(const struct config *c)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_AS, &limit) == 0 &&
        limit.rlim_cur / 3 < config_quota_bytes(c)) {
        log_warn("the address space limit is too low for the quota; the node "
                 "may exit before the store reaches its quota",
                 LOG_UINT("limit-bytes", limit.rlim_cur),
                 LOG_STR("what-to-do",
                         "raise ulimit -v to four times "
                         "--quota-backend-bytes, or lower the quota"));
    }
}

static int config_verify_standby(const struct config *c, struct buf *why)
{
    const struct url_list *own = &c->initial_advertise_peer_urls;
    for (uint32_t i = 0; i < c->standby_of.count; i++) {
        for (uint32_t k = 0; k < own->count; k++) {
            if (address_place_equal(c->standby_of.urls[i], own->urls[k])) {
                buf_printf(why,
                           "--standby-of must list only the other site's "
                           "hosts, but %s is this node",
                           own->urls[k]);
                return ERR_INVALID;
            }
        }
    }
    if (c->standby_of.count && !c->force_new_cluster &&
        strcmp(c->initial_cluster_state, "auto") != 0) {
        buf_append_str(why,
                       "--standby-of requires --initial-cluster-state=auto");
        return ERR_INVALID;
    }
    return config_verify_check_advertise(&c->standby_of, "standby-of",
                                         "\"host:port\"", why);
}

int config_verify(struct config *c, struct buf *why)
{
    config_secure_defaults(c);
    config_default_host(c);
    config_verify_address_space(c);
    c->gates |= c->old_gates & ~c->named_gates;
    if (strcmp(c->v2_proxy, "on") == 0 ||
        strcmp(c->v2_proxy, "readonly") == 0) {
        buf_printf(
            why,
            "--proxy=%s requires the v2 API, which cofre does not support; use "
            "`cofre grpc-proxy start` or `cofre gateway start`",
            c->v2_proxy);
        return ERR_UNSUPPORTED;
    }
    int err = config_verify_check_log(c, why);
    if (err == 0) {
        err = config_verify_check_listen(&c->listen_peer_urls, why);
    }
    if (err == 0) {
        err = config_verify_check_listen(&c->listen_client_urls, why);
    }
    if (err == 0) {
        err = config_verify_check_listen(&c->listen_client_http_urls, why);
    }
    if (err == 0) {
        err = config_verify_check_listen(&c->listen_metrics_urls, why);
    }
    if (err == 0) {
        err = config_check_tls(c, why);
    }
    if (err == 0) {
        err = config_verify_check_advertise(&c->initial_advertise_peer_urls,
                                            "initial-advertise-peer-urls",
                                            "\"host:port\"", why);
    }
    if (err == 0) {
        err = config_verify_check_advertise(
            &c->advertise_client_urls, "advertise-client-urls",
            "in the format \"host:port\", \"unix:/path/to/socket\" or "
            "\"unixs:/path/to/socket\"",
            why);
    }
    if (err == 0) {
        err = config_verify_check_times(c, why);
    }
    if (err == 0 && c->listen_client_given && !c->advertise_client_given) {
        log_warn("advertise client URLs are not set");
        buf_append_str(why, "--advertise-client-urls is required when "
                            "--listen-client-urls is set explicitly");
        err = ERR_INVALID;
    }
    if (err == 0) {
        err = config_compaction(c, why);
    }
    if (err == 0) {
        err = config_gates_verify(c, why);
    }
    if (err == 0 && c->compact_hash_check_time_ns <= 0) {
        buf_append_str(why, "--compact-hash-check-time must be >0 (set to ");
        text_duration(why, c->compact_hash_check_time_ns);
        buf_append_str(why, ")");
        err = ERR_INVALID;
    }
    if (err == 0 &&
        (c->free_space_disk_share < 1 || c->free_space_disk_share > 100)) {
        buf_printf(why,
                   "--free-space-disk-share must be from 1 to 100 (set to "
                   "%" PRIu64 ")",
                   c->free_space_disk_share);
        err = ERR_INVALID;
    }
    err = err ? err : config_verify_standby(c, why);
    err = err ? err : config_check_features(c, why);
    if (err == 0 && !c->initial_cluster[0] && strpbrk(c->name, ",=")) {
        buf_printf(why,
                   "--name \"%s\" must not contain a comma or \"=\", because "
                   "--initial-cluster is a list of name=url pairs",
                   c->name);
        err = ERR_INVALID;
    }
    if (err == 0 && c->published_client_port > UINT16_MAX) {
        buf_printf(why, "--published-client-port must be at most %d",
                   UINT16_MAX);
        err = ERR_INVALID;
    }
    if (err == 0 && (c->bcrypt_cost < BCRYPT_MIN || c->bcrypt_cost > 31)) {
        log_warn("use default bcrypt cost instead of the invalid given cost",
                 LOG_UINT("min-cost", BCRYPT_MIN), LOG_UINT("max-cost", 31),
                 LOG_UINT("default-cost", BCRYPT_DEFAULT),
                 LOG_UINT("given-cost", c->bcrypt_cost));
        c->bcrypt_cost = BCRYPT_DEFAULT;
    }
    if (err == 0 && c->leader_priority > CONFIG_PRIORITY_MAX) {
        uint64_t given = c->leader_priority;
        text_parse_u64(config_default("leader-priority"), 10,
                       &c->leader_priority);
        log_warn("--leader-priority is out of range; using the default",
                 LOG_UINT("given", given),
                 LOG_UINT("highest", CONFIG_PRIORITY_MAX),
                 LOG_UINT("default", c->leader_priority));
    }
    if (err == 0 && strcmp(c->name, "default") == 0) {
        log_warn("it isn't recommended to use default name, please set a "
                 "value for --name. Note that etcd might run into issue "
                 "when multiple members have the same default name",
                 LOG_STR("name", c->name));
    }
    return err;
}
