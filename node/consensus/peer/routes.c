/* Routes and checks requests to the peer port. Order and messages of the checks
 * are etcd's, since its members depend on them. */
#include "peer/server.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/text.h"

#define STREAM_PREFIX "/raft/stream/"

static const struct {
    const char *path;
    bool is_prefix;
    enum peer_route route;
    const char *method; /* NULL: any */
    const char *allow;  /* the field Allow of a 405 response; NULL: none */
} routes[] = {
    {"/raft", false, ROUTE_RAFT, "POST", "POST"},
    {STREAM_PREFIX, true, ROUTE_STREAM, "GET", "GET"},
    {"/raft/snapshot", false, ROUTE_SNAPSHOT, "POST", "POST"},
    {"/raft/probing", false, ROUTE_PROBING, NULL, NULL},
    {"/raft/", true, ROUTE_NONE, NULL, NULL},
    {"/members", false, ROUTE_MEMBERS, "GET", "GET"},
    {"/members/hashkv", false, ROUTE_OTHER, "GET", "GET"},
    {"/members/promote/", true, ROUTE_OTHER, "POST", "POST"},
    {"/version", false, ROUTE_VERSION, "GET", "GET"},
    {"/leases", false, ROUTE_OTHER, "POST", NULL},
    {"/leases/internal", false, ROUTE_OTHER, "POST", NULL},
    {"/downgrade/enabled", false, ROUTE_OTHER, "GET", "GET"},
    {PEER_ENTRIES_PATH, false, ROUTE_ENTRIES, "POST", "POST"},
    {"/", true, ROUTE_OTHER, NULL, NULL},
};

static char *path_of(struct peer_server *s)
{
    return (char *)s->http.target.data;
}

/* ---- common checks for /raft paths ---- */

/* A missing field counts as 2.0.0. */
static struct version version_field(const struct peer_server *s,
                                    const char *name)
{
    return version_series(version_parse(http1_has_field(&s->http, name)
                                            ? http1_field(&s->http, name)
                                            : "2.0.0"));
}

static bool is_compatible(const struct peer_server *s)
{
    struct version server = version_field(s, "X-Server-Version");
    struct version least = version_field(s, "X-Min-Cluster-Version");
    return !version_is_less(server, version_parse(PEER_MIN_CLUSTER_VERSION)) &&
           version_is_known(least) &&
           !version_is_less(version_parse(ETCD_VERSION), least);
}

static bool is_of_cluster(const struct peer_server *s)
{
    return strcmp(http1_field(&s->http, "X-Etcd-Cluster-ID"),
                  s->peers->cluster_text) == 0;
}

static bool parse_id(const char *text, uint64_t *ret)
{
    return text_parse_u64(text, 16, ret) == 0;
}

/* False: the sender has another history, and the response has been sent. */
static bool check_history(struct peer_server *s)
{
    uint64_t from = 0;
    parse_id(http1_field(&s->http, PEER_FROM_FIELD), &from);
    enum peer_history history =
        peers_compare_history(s->peers, from, &s->http, false);
    if (history == PEER_HISTORY_LEFT_BEHIND) {
        peer_server_text(s, 410, "removed member", false);
    } else if (history == PEER_HISTORY_OTHER) {
        peer_server_text(s, 412, "history ID mismatch", false);
    }
    return history == PEER_HISTORY_SAME;
}

/* False: the sender has an incompatible version or belongs to another cluster,
 * and the response has been sent. */
static bool check_sender(struct peer_server *s)
{
    if (!is_compatible(s)) {
        peer_server_text(s, 412, "incompatible version", false);
        return false;
    }
    if (!is_of_cluster(s)) {
        peer_server_text(s, 412, "cluster ID mismatch", false);
        return false;
    }
    return check_history(s);
}

/* The sender is alive: reconnects soon if it is a known peer, and otherwise
 * stores its address for responses. Returns its id; 0: invalid. */
static uint64_t note_sender(struct peer_server *s)
{
    uint64_t from = 0;
    if (!parse_id(http1_field(&s->http, PEER_FROM_FIELD), &from)) {
        return 0;
    }
    peers_note_versions(s->peers, from, &s->http);
    struct peer *p = peers_find(s->peers, from);
    if (p && !p->is_remote) {
        peer_instream_redial_soon(&p->in[PEER_MSGAPP]);
        peer_instream_redial_soon(&p->in[PEER_MESSAGE]);
    } else {
        peers_add_remote(s->peers, from, http1_field(&s->http, "X-PeerURLs"));
    }
    return from;
}

/* ---- streams ---- */

static bool parse_kind(const char *text, size_t size, enum peer_kind *ret_kind)
{
    for (int kind = 0; kind < PEER_KINDS; kind++) {
        const char *name = peer_kind_text((enum peer_kind)kind);
        if (strlen(name) == size && memcmp(name, text, size) == 0) {
            *ret_kind = (enum peer_kind)kind;
            return true;
        }
    }
    return false;
}

static void start_stream(struct peer_server *s)
{
    const char *rest = path_of(s) + strlen(STREAM_PREFIX);
    const char *slash = strrchr(rest, '/');
    enum peer_kind kind;
    uint64_t from, to;
    if (!slash || !parse_kind(rest, (size_t)(slash - rest), &kind)) {
        peer_server_text(s, 404, "invalid path", false);
        return;
    }
    if (!parse_id(slash + 1, &from)) {
        peer_server_text(s, 404, "invalid from", false);
        return;
    }
    const struct peer_callbacks *callbacks = &s->peers->config.callbacks;
    if (callbacks->is_removed(callbacks->ctx, from)) {
        peer_server_text(s, 410, "removed member", false);
        return;
    }
    struct peer *p = peers_find(s->peers, from);
    if (!p || p->is_remote) {
        peers_add_remote(s->peers, from, http1_field(&s->http, "X-PeerURLs"));
        peer_server_text(s, 404, "error sender not found", false);
        return;
    }
    if (!parse_id(http1_field(&s->http, "X-Raft-To"), &to) ||
        to != s->peers->config.self) {
        peer_server_text(s, 412, "to field mismatch", false);
        return;
    }
    peer_instream_redial_soon(&p->in[PEER_MSGAPP]);
    peer_instream_redial_soon(&p->in[PEER_MESSAGE]);
    peer_outstream_attach(p, kind, s, s->conn);
}

/* ---- POST /raft ---- */

static void finish_raft(struct peer_server *s)
{
    struct raft_message m;
    if (peer_decode_message(buf_slice(&s->body), &m) != 0) {
        peer_server_text(s, 400, "error unmarshalling raft message", false);
        return;
    }
    struct peers *peers = s->peers;
    const struct peer_callbacks *callbacks = &peers->config.callbacks;
    struct peer *p = peers_find(peers, m.from);
    if (p) {
        p->received_bytes += s->body.size;
    }
    if (m.to != peers->config.self || m.type == RAFT_MSG_SNAP ||
        callbacks->is_removed(callbacks->ctx, m.from)) {
        peers->refused_messages++;
        raft_message_release(&m);
        peer_server_text(s, 500, "error processing raft message", true);
        return;
    }
    peers_take(peers, &m);
    peer_server_answer(s, 204, NULL, slice_of(NULL, 0));
}

/* ---- POST /raft/snapshot ---- */

static void start_snapshot(struct peer_server *s, uint64_t sender)
{
    if (s->peers->snapshots_in == PEER_SNAPSHOTS_IN_MAX) {
        peer_server_text(s, 503, "too many concurrent snapshots", true);
        return;
    }
    bool has_hash =
        strcmp(http1_field(&s->http, PEER_HASH_FIELD), PEER_HASH_SHA256) == 0;
    s->snapshot = peer_snapshot_in_new(s->peers, s, s->conn, sender, has_hash);
}

/* ---- other paths ---- */

static void answer_probing(struct peer_server *s)
{
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    struct tm t;
    gmtime_r(&now.tv_sec, &t);
    char second[32], fraction[16];
    strftime(second, sizeof second, "%Y-%m-%dT%H:%M:%S", &t);
    snprintf(fraction, sizeof fraction, ".%09ld", now.tv_nsec);
    for (size_t n = strlen(fraction); n && strchr("0.", fraction[n - 1]);) {
        fraction[--n] = 0;
        if (n == 0) {
            break;
        }
    }
    struct buf body = BUF_INIT(128);
    buf_printf(&body, "{\"OK\":true,\"Now\":\"%s%sZ\"}\n", second, fraction);
    peer_server_answer(s, 200, "text/plain; charset=utf-8", buf_slice(&body));
    buf_release(&body);
}

static void answer_json(struct peer_server *s,
                        void (*make)(void *ctx, struct buf *out))
{
    struct buf body = BUF_INIT(PEER_BODY_BYTES_MAX);
    make(s->peers->config.callbacks.ctx, &body);
    peer_server_answer(s, 200, "application/json", buf_slice(&body));
    buf_release(&body);
}

static void finish_other(struct peer_server *s)
{
    if (strcmp(path_of(s), "/members/hashkv") == 0 &&
        *http1_field(&s->http, "X-Etcd-Cluster-ID") && !is_of_cluster(s)) {
        peer_server_text(s, 412, "cluster ID mismatch", false);
        return;
    }
    if (strcmp(path_of(s), PEER_HOST_PATH) != 0 && !check_history(s)) {
        return;
    }
    const struct peer_callbacks *callbacks = &s->peers->config.callbacks;
    callbacks->request(callbacks->ctx, http1_method(&s->http), path_of(s),
                       buf_slice(&s->body), peer_server_defer_answer(s));
}

/* ---- called by server.c ---- */

static void start_raft_path(struct peer_server *s)
{
    if (!check_sender(s)) {
        return;
    }
    if (s->route == ROUTE_STREAM) {
        start_stream(s);
        return;
    }
    uint64_t sender = note_sender(s);
    if (s->route == ROUTE_SNAPSHOT) {
        start_snapshot(s, sender);
    }
}

static void refuse_without_data(struct peer_server *s)
{
    const struct peer_callbacks *callbacks = &s->peers->config.callbacks;
    if (strncmp(path_of(s), "/raft", 5) == 0) {
        callbacks->called(callbacks->ctx, http1_field(&s->http, "X-PeerURLs"));
    }
    peer_server_text(s, 404, "this host has no data yet", false);
}

static bool routes_is_for_clients(const char *path)
{
    static const char *const prefixes[] = {"/v2/",    "/v3",     "/kv/",
                                           "/ui",     "/health", "/livez",
                                           "/readyz", "/metrics"};
    for (size_t i = 0; i < sizeof prefixes / sizeof *prefixes; i++) {
        if (slice_starts(slice_str(path), slice_str(prefixes[i]))) {
            return true;
        }
    }
    return false;
}

void peer_route_head(struct peer_server *s)
{
    if (routes_is_for_clients(path_of(s))) {
        static const char why[] = "404 page not found: this is a peer port; "
                                  "use one of the member's client URLs";
        s->route = ROUTE_NONE;
        net_log_rejected(conn_loop(s->conn), NET_FOR_PEERS,
                         conn_remote(s->conn), why);
        peer_server_text(s, 404, why, false);
        return;
    }
    char *path = path_of(s);
    char *query = strchr(path, '?');
    if (query) {
        *query = 0;
    }
    size_t i = 0;
    while (routes[i].is_prefix
               ? strncmp(path, routes[i].path, strlen(routes[i].path)) != 0
               : strcmp(path, routes[i].path) != 0) {
        if (++i == sizeof routes / sizeof *routes) {
            s->route = ROUTE_NONE; /* the target is "*" or an absolute URL */
            peer_server_text(s, 404, "404 page not found", false);
            return;
        }
    }
    s->route = routes[i].route;
    const char *method = routes[i].method;
    if (method && strcmp(method, http1_method(&s->http)) != 0) {
        s->is_plain = true;
        s->allow = routes[i].allow;
        peer_server_text(s, 405, "Method Not Allowed", false);
        return;
    }
    if (s->peers->config.callbacks.called && s->route != ROUTE_OTHER &&
        s->route != ROUTE_PROBING) {
        refuse_without_data(s);
        return;
    }
    switch (s->route) {
    case ROUTE_STREAM:
    case ROUTE_RAFT:
    case ROUTE_SNAPSHOT:
        start_raft_path(s);
        break;
    case ROUTE_NONE:
        peer_server_text(s, 404, "404 page not found", false);
        break;
    default:
        break;
    }
}

void peer_route_complete(struct peer_server *s)
{
    const struct peer_callbacks *callbacks = &s->peers->config.callbacks;
    switch (s->route) {
    case ROUTE_RAFT:
        finish_raft(s);
        break;
    case ROUTE_SNAPSHOT:
        peer_snapshot_in_end(s->snapshot);
        break;
    case ROUTE_PROBING:
        answer_probing(s);
        break;
    case ROUTE_MEMBERS:
        answer_json(s, callbacks->members_json);
        break;
    case ROUTE_VERSION:
        answer_json(s, callbacks->version_json);
        break;
    case ROUTE_OTHER:
    case ROUTE_ENTRIES:
        finish_other(s);
        break;
    default:
        break;
    }
}

size_t peer_route_body_max(const struct peer_server *s)
{
    return s->route == ROUTE_RAFT || s->route == ROUTE_ENTRIES
               ? PEER_MESSAGE_BYTES_MAX
               : PEER_BODY_BYTES_MAX;
}
