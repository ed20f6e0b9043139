/*
 * The node's configuration: one flat struct, set from flags, ETCD_* variables
 * or a file, and from the defaults in the table of flags (flag_table.c). It is
 * read and checked once, before any thread starts, and owned by main().
 */
#ifndef CONFIG_CONFIG_H
#define CONFIG_CONFIG_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"
#include "flag.h"

enum {
    CONFIG_URLS_MAX = 16,
    CONFIG_FLAGS_MAX = 200,
    CONFIG_WHY_MAX = 4 << 20, /* an error text may quote a value of 1 MiB */
    CONFIG_SNAPSHOT_COUNT = 10000,
    CONFIG_PRIORITY_MAX = 1000,
};

/* Bits of config.gates that have an effect. */
enum {
    GATE_INITIAL_CORRUPT_CHECK = 1 << 1,
    GATE_COMPACT_HASH_CHECK = 1 << 2,
    GATE_LEASE_CHECKPOINT = 1 << 4,
    GATE_LEASE_CHECKPOINT_PERSIST = 1 << 5,
    GATE_SET_MEMBER_LOCAL_ADDR = 1 << 6,
};

struct net_address;
struct url;

struct url_list {
    char *text; /* as given */
    char *urls[CONFIG_URLS_MAX];
    uint32_t count;
    bool is_default; /* not set by a flag, a variable or the file */
};

/* TLS settings for clients (gRPC, HTTP, metrics), or for peers. File names are
 * "" when not set. */
struct config_tls {
    char *cert_file;
    char *key_file;
    char *client_cert_file; /* for outgoing connections; peers only */
    char *client_key_file;
    bool client_cert_auth;
    char *trusted_ca_file;
    char *crl_file;
    char *allowed_hostname; /* comma-separated, as is allowed_cn */
    char *allowed_cn;       /* peers only */
    bool auto_tls;
    bool skip_client_san_verification; /* peers only */
};

struct config {
    /* Member */
    char *name;
    char *data_dir;
    char *wal_dir;
    uint64_t snapshot_count;
    uint64_t snapshot_catchup_entries;
    uint64_t heartbeat_interval_ms;
    uint64_t election_timeout_ms;
    bool timing_given; /* one of these two is set, so neither adapts */
    uint64_t leader_priority;
    bool initial_election_tick_advance;
    struct url_list listen_peer_urls;
    struct url_list listen_client_urls;
    bool socket_reuse_port;
    uint64_t published_client_port; /* 0: none */
    /* empty: listen_client_urls serve HTTP, too */
    struct url_list listen_client_http_urls;
    int64_t quota_backend_bytes;
    bool quota_given;
    uint64_t max_txn_ops;
    uint64_t max_request_bytes;
    uint64_t max_write_work_bytes; /* 0: derived from the memory */
    uint64_t max_concurrent_streams;
    uint64_t io_threads; /* 0: the number of processors minus one */
    int64_t grpc_keepalive_min_time_ns;
    int64_t grpc_keepalive_interval_ns;
    int64_t grpc_keepalive_timeout_ns;
    int64_t store_scrub_period_ns; /* <= 0: never */
    int64_t raft_read_timeout_ns;
    int64_t raft_write_timeout_ns;
    int64_t discovery_dial_timeout_ns;
    int64_t discovery_request_timeout_ns;
    struct config_tls client_tls;
    struct config_tls peer_tls;
    bool peer_allow_plaintext;
    char *cipher_suites;
    char *tls_min_version; /* "TLS1.2", "TLS1.3" or "" */
    char *tls_max_version;
    uint64_t self_signed_cert_validity; /* years */
    char *auth_file;
    bool member_cert_auth;
    char *auth_token;
    uint64_t bcrypt_cost;
    uint64_t auth_token_ttl_s;
    /* Clustering */
    struct url_list initial_advertise_peer_urls;
    struct url_list advertise_client_urls;
    char *initial_cluster; /* "": boot_discover() sets it */
    struct url_list standby_of;
    char *initial_cluster_state;
    char *initial_cluster_token;
    /* A feature sets these two if it finds the first members. Those that it
     * finds in DNS must have certificates for `peer_domain`; NULL: none. */
    bool finds_members;
    const char *peer_domain;
    char *discovery_v2; /* only a bootstrap rejects it, as etcd reads it only
                           then */
    bool pre_vote;
    /* Monitoring, logging */
    char *metrics;
    struct url_list listen_metrics_urls;
    char *cors;
    char *host_whitelist;
    char *logger;
    char *log_outputs;
    char *log_level;
    char *log_format;
    bool enable_log_rotation;
    char *log_rotation_config_json;
    int64_t warning_unary_request_duration_ns;
    int64_t warning_apply_duration_ns;
    int64_t watch_progress_notify_interval_ns;
    char *auto_compaction_mode;
    char *auto_compaction_retention;
    /* set by config_verify() from mode and retention; 0: not in force */
    uint64_t compact_period_ms;
    int64_t compact_revisions;
    uint32_t gates;
    /* config_verify() adds the gates of old flags to `gates`, except for those
     * that
     * --feature-gates names. */
    uint32_t old_gates, named_gates;
    int64_t corrupt_check_time_ns; /* 0: never */
    int64_t compact_hash_check_time_ns;
    int64_t max_learners;
    uint64_t defrag_threshold_mb;     /* 0: no defragmentation at start */
    int64_t free_space_check_time_ns; /* 0: never */
    uint64_t free_space_disk_share;   /* percent of the time */
    bool strict_reconfig_check;
    bool force_new_cluster;
    bool unsafe_no_fsync;
    bool version;
    char *config_file;
    char *v2_proxy; /* "on" and "readonly" are rejected */
    /* Target of flags that are parsed, but have no effect (FLAG_WARNS). */
    char *ignored_text;
    uint64_t ignored_uint;
    int64_t ignored_int;
    int64_t ignored_duration_ns;
    bool ignored_bool;
    /* The flags of features; see config_text(). */
    union config_value {
        char *text;
        bool is_on;
    } values[CONFIG_FLAGS_MAX];
    bool feature_needs_root; /* see config_may_need_root() */
    /* enum config_origin, by index in flag_table */
    uint8_t origins[CONFIG_FLAGS_MAX];
    bool listen_client_given; /* by a flag or variable */
    bool advertise_client_given;
    bool has_file;         /* the settings are those of a configuration file */
    bool is_dry_run;       /* see config_load_dry_run() */
    bool has_log_file;     /* --log-outputs names a file */
    char *shown_arguments; /* the command line as JSON, without secrets */
};

struct config_feature {
    const char *name;
    bool is_built;
    const struct flag *flags; /* FLAG_STRING or FLAG_BOOL; may be NULL */
    const char *usage;        /* lines for --help; may be NULL */
    int (*check)(struct config *c, struct buf *why); /* may be NULL */
};
/* Call it once for each feature, before config_load(). */
void config_add_feature(const struct config_feature *feature);
/* The value of a feature's flag, which must exist. */
const char *config_text(const struct config *c, const char *flag);
bool config_is_on(const struct config *c, const char *flag);
/* Checks that the value of a feature's flag is one of `words`, as in "a, b".
 * ERR_INVALID, with the reason in `why`. */
int config_check_word(const struct config *c, const char *flag,
                      const char *words, struct buf *why);
/* The name of the i-th flag that is_shared; NULL: there are fewer. */
const char *config_shared_flag(size_t i);

enum config_action {
    CONFIG_RUN,
    CONFIG_EXIT, /* exit with *ret_status; all output was printed */
};

/*
 * Reads arguments and environment in the documented order and writes the
 * documented lines to standard output, standard error and the log.
 * *ret_status is the exit code for CONFIG_EXIT.
 */
enum config_action config_load(int argc, char **argv, struct config *c,
                               int *ret_status);
/* The same, but the log stays on standard error, and no file is created. */
enum config_action config_load_dry_run(int argc, char **argv, struct config *c,
                                       int *ret_status);
void config_release(struct config *c);

/* Timeout of a request that needs a majority; it allows for an election. */
static inline uint64_t config_request_timeout_ms(const struct config *c)
{
    return 5000 + 2 * c->election_timeout_ms;
}

/* Limit of a gRPC message: like etcd, --max-request-bytes plus 512 KiB. */
static inline uint64_t config_message_bytes_max(const struct config *c)
{
    return c->max_request_bytes + 524288;
}

/* Limit of the store's size; 0: none. */
static inline uint64_t config_quota_bytes(const struct config *c)
{
    return c->quota_backend_bytes > 0 ? (uint64_t)c->quota_backend_bytes : 0;
}

/* The commit of this build; "unknown": it was built without git. */
extern const char config_commit[];

/* The default of a flag, as text. The flag must exist. */
const char *config_default(const char *flag);

/* Checks --initial-cluster and replaces it by its normal form, which must be
 * the same on all members: name=url, without white space. ERR_INVALID. */
int config_check_cluster(struct config *c, struct buf *why);

/* NAME=URL,NAME=URL of this member, as in --initial-cluster; the caller frees
 * it. */
char *config_own_entry(const struct config *c);

/* As url_parse(), but "http://:2379" stands for all addresses. */
int config_parse_listen_url(const char *text, struct url *ret);

/* Whether a setting names a file outside the data directory, or a privileged
 * port. */
bool config_may_need_root(const struct config *c);

/* Appends the enabled feature gates as "A=true,B=true". */
void config_gates_text(uint32_t gates, struct buf *out);
/* Name and stage of the i-th gate that has an effect. False: there are fewer.
 */
bool config_gate_at(uint32_t i, const char **ret_name, const char **ret_stage);
bool config_gate_is_on(uint32_t gates, uint32_t i);
/* The address from which to connect to peers, which it logs: with
 * SetMemberLocalAddr, the first advertised IP address that is not loopback, as
 * in etcd. An empty host: the kernel chooses. */
struct net_address config_peer_source(const struct config *c);

/* Whether peers need a particular name in their certificates. */
static inline bool config_names_peers(const struct config *c)
{
    return c->peer_tls.allowed_cn[0] || c->peer_tls.allowed_hostname[0];
}

/* Whether a client's certificate identifies a user. */
static inline bool config_has_certificate_users(const struct config *c)
{
    return c->client_tls.client_cert_auth || c->member_cert_auth;
}

/* ---- for a program that is not a node, and accepts the flags of all features
 * ---- */
struct config_setting {
    const char *name, *value;
};
/* NULL: there is no such flag. */
const struct flag *config_find_flag(const char *name);
/* ERR_INVALID: `why` has the reason, and *ret_index the setting. */
int config_check_settings(const struct config_setting *list, size_t count,
                          size_t *ret_index, struct buf *why);
/* Whether a plain scalar of YAML means null. */
bool config_yaml_is_null(const char *text);

#endif
