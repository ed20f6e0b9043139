/* The flags of the features. Every build has all of them, so that it can reject
 * those of an omitted feature by name. features/list.sh finds each NAME_flags.
 */
#include "internal.h"

const struct flag audit_flags[] = {
    {"audit-log", "",
     "where to log each change and each rejected request: a file, stdout or "
     "syslog",
     .type = FLAG_STRING, .group = FLAGS_LOG},
    {"audit-log-methods", "",
     "audit only these methods, such as KV/Put,Auth; if empty, audit all "
     "methods",
     .type = FLAG_STRING, .group = FLAGS_LOG, .is_list = true},
    {"audit-log-prefix", "",
     "audit only the key and lease requests that involve these prefixes "
     "(comma-separated)",
     .type = FLAG_STRING, .group = FLAGS_LOG, .is_list = true},
    {"audit-log-rotation-config-json", "{\"maxsize\": 100, \"maxbackups\": 10}",
     "audit log rotation settings, in the format of --log-rotation-config-json",
     .type = FLAG_STRING, .group = FLAGS_LOG},
    {0},
};

const struct flag console_flags[] = {
    {"ui", "read",
     "web console under /ui/ on the client port: read (read-only), write "
     "(allows changes), or off",
     .type = FLAG_STRING, .group = FLAGS_LISTEN, .off = "off"},
    {0},
};

const struct flag discovery_flags[] = {
    {"discovery-token", "",
     "token that identifies the new cluster in the discovery service",
     .type = FLAG_STRING, .group = FLAGS_CLUSTER},
    {"discovery-endpoints", "",
     "endpoints of the discovery service: another cluster through which the "
     "initial members find each other",
     .type = FLAG_STRING, .group = FLAGS_CLUSTER, .is_list = true},
    {"discovery-insecure-transport", "true",
     "connect to --discovery-endpoints without TLS", .type = FLAG_BOOL,
     .group = FLAGS_CLUSTER},
    {"discovery-insecure-skip-tls-verify", "false",
     "do not verify the certificates of --discovery-endpoints",
     .type = FLAG_BOOL, .group = FLAGS_CLUSTER},
    {"discovery-cert", "", "client certificate for --discovery-endpoints",
     .type = FLAG_STRING, .group = FLAGS_CLUSTER},
    {"discovery-key", "", "private key for --discovery-cert",
     .type = FLAG_STRING, .group = FLAGS_CLUSTER},
    {"discovery-cacert", "",
     "CA certificate used to verify --discovery-endpoints", .type = FLAG_STRING,
     .group = FLAGS_CLUSTER},
    {"discovery-user", "", "user name for --discovery-endpoints",
     .type = FLAG_STRING, .group = FLAGS_CLUSTER},
    {"discovery-password", "", "password for --discovery-user",
     .type = FLAG_STRING, .group = FLAGS_CLUSTER, .is_secret = true},
    {"discovery-srv", "",
     "DNS domain whose SRV records list the initial members",
     .type = FLAG_STRING, .group = FLAGS_CLUSTER},
    {"discovery-srv-name", "",
     "suffix of the service name in these SRV records", .type = FLAG_STRING,
     .group = FLAGS_CLUSTER},
    {0},
};

const struct flag gateway_flags[] = {
    {"enable-grpc-gateway", "true", "serve the API as JSON under /v3/",
     .type = FLAG_BOOL, .group = FLAGS_LISTEN, .off = "false"},
    {0},
};

const struct flag load_flags[] = {
    {"note-load", "true",
     "track the load by client, prefix and key, for cofrectl top",
     .type = FLAG_BOOL, .group = FLAGS_MEMBER, .off = "false"},
    {0},
};

const struct flag takeover_flags[] = {
    {"take-over", "allow",
     "whether to take over an existing etcd data directory: allow or refuse",
     .type = FLAG_STRING, .group = FLAGS_MEMBER, .off = "refuse"},
    {0},
};

const struct flag timeline_flags[] = {
    {"note-callers", "true",
     "record the user and address of each client that makes a change",
     .type = FLAG_BOOL, .group = FLAGS_MEMBER, .off = "false",
     .deletes = "callers"},
    {0},
};

const struct flag webhooks_flags[] = {
    {"webhook-targets", "public",
     "addresses that webhooks may post to: public, any (including loopback, "
     "link-local and private addresses), or none",
     .type = FLAG_STRING, .group = FLAGS_LIMITS, .is_shared = true,
     .off = "none"},
    {0},
};

const struct flag witness_flags[] = {
    {"witness", "",
     "storage that stands in for a third member in a two-member cluster: a "
     "shared directory, s3://BUCKET/NAME, or https://HOST:2379/KEY",
     .type = FLAG_STRING, .group = FLAGS_CLUSTER},
    {0},
};

const struct flag *const config_feature_flags[] = {
    audit_flags,    console_flags,  discovery_flags, gateway_flags, load_flags,
    takeover_flags, timeline_flags, webhooks_flags,  witness_flags, NULL};
