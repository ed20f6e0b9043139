/* The list of peers and their timers. Sends each message over a stream, or with
 * POST while there is none. */
#include "peer/internal.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/log.h"
#include "base/mem.h"

/* Histogram of reception times: the first bucket is 0.1 s, each next one twice
 * that. */
enum { PEER_SNAPSHOT_START_NS = 100000000, PEER_SNAPSHOT_BUCKETS = 10 };

/* ---- a peer ---- */

const struct url *peer_url(const struct peer *p)
{
    return p->url_count ? &p->urls[p->url_at] : NULL;
}

struct peer_client *
peer_connect(struct peer *p, const struct peer_client_events *events, void *ctx)
{
    const struct peer_config *c = &p->peers->config;
    struct url url = *peer_url(p);
    url.tls = url.tls && !c->dials_plaintext;
    struct tls *tls =
        c->callbacks.tls ? c->callbacks.tls(c->callbacks.ctx, &url) : NULL;
    return peer_client_new(p->peers->loop, &url, tls,
                           PEER_DIAL_MS + c->election_timeout_ms, events, ctx);
}

void peer_rotate(struct peer *p, uint32_t tried)
{
    if (p->url_count && p->url_at == tried) {
        p->url_at = (p->url_at + 1) % p->url_count;
    }
}

void peer_activate(struct peer *p)
{
    if (p->is_active || p->is_retired || p->is_remote) {
        return;
    }
    p->is_active = true;
    p->active_since_ms = loop_now_ms(p->peers->loop);
    log_info("peer became active", LOG_ID("peer-id", p->id));
}

/* True while this member reads a stream from the peer. Such a stream ends soon
 * after the peer stops sending heartbeats, whereas a stream to a dead peer may
 * stay open for minutes. */
static bool is_reading_stream(const struct peer *p)
{
    return p->in[PEER_MSGAPP].is_attached || p->in[PEER_MESSAGE].is_attached;
}

void peer_deactivate(struct peer *p, const char *why)
{
    if (!p->is_active || is_reading_stream(p)) {
        return;
    }
    p->is_active = false;
    p->active_since_ms = 0;
    p->lost_count++;
    log_warn("peer became inactive (message send to peer failed)",
             LOG_ID("peer-id", p->id), LOG_STR("error", why));
}

void peer_mark_unreachable(struct peer *p)
{
    p->is_unreachable_due = true;
    peers_later(p->peers);
}

const char *peer_kind_text(enum peer_kind kind)
{
    return kind == PEER_MSGAPP ? "msgapp" : "message";
}

const char *peer_kind_log(enum peer_kind kind)
{
    return kind == PEER_MSGAPP ? "stream MsgApp v2" : "stream Message";
}

struct peer_size_text peer_size_text(uint64_t bytes)
{
    static const char *const units[] = {"B",  "kB", "MB", "GB",
                                        "TB", "PB", "EB"};
    struct peer_size_text t;
    double v = (double)bytes;
    size_t unit = 0;
    while (v >= 1000 && unit + 1 < sizeof units / sizeof *units) {
        v /= 1000;
        unit++;
    }
    snprintf(t.text, sizeof t.text, unit && v < 10 ? "%.1f %s" : "%.0f %s", v,
             units[unit]);
    return t;
}

static void peer_set_urls(struct peer *p, const struct url *urls,
                          uint32_t count)
{
    free(p->urls);
    p->urls = count ? mem_dup(urls, count * sizeof *urls) : NULL;
    p->url_count = count;
    p->url_at = 0;
}

static struct peer *new_peer(struct peers *peers, uint64_t id)
{
    struct peer *p = mem_zalloc(sizeof *p);
    p->peers = peers;
    p->id = id;
    for (int kind = 0; kind < PEER_KINDS; kind++) {
        peer_instream_init(&p->in[kind], p, (enum peer_kind)kind);
    }
    peer_pipeline_init(&p->pipeline, p);
    peer_probe_init(&p->probe, p);
    histogram_init(&p->snapshots.times, PEER_SNAPSHOT_START_NS,
                   PEER_SNAPSHOT_BUCKETS);
    list_append(&peers->list, &p->link);
    return p;
}

/* Closes every connection. The memory is freed later, since a caller further up
 * the stack may still use the peer. */
static void retire_peer(struct peer *p)
{
    p->is_retired = true;
    p->is_active = false;
    for (int kind = 0; kind < PEER_KINDS; kind++) {
        peer_instream_close(&p->in[kind]);
        if (p->out[kind]) {
            peer_outstream_end(p->out[kind], true);
        }
    }
    peer_pipeline_close(p);
    peer_probe_close(&p->probe);
    list_remove(&p->link);
    list_append(&p->peers->retired, &p->link);
}

static void free_peer(struct peer *p)
{
    list_remove(&p->link);
    for (int kind = 0; kind < PEER_KINDS; kind++) {
        if (p->in[kind].has_reader) {
            peer_frame_reader_release(&p->in[kind].reader);
        }
    }
    free(p->urls);
    free(p);
}

static void free_retired(struct peers *peers)
{
    list_each(it, safe, &peers->retired)
    {
        free_peer(container_of(it, struct peer, link));
    }
}

/* ---- the timers ---- */

static void peers_on_tick(void *ctx)
{
    struct peers *peers = ctx;
    uint64_t now_ms = loop_now_ms(peers->loop);
    list_each(it, safe, &peers->list)
    {
        struct peer *p = container_of(it, struct peer, link);
        for (int kind = 0; kind < PEER_KINDS; kind++) {
            if (p->out[kind]) {
                peer_outstream_tick(p->out[kind], now_ms);
            }
            peer_instream_tick(&p->in[kind], now_ms);
        }
        peer_pipeline_tick(p, now_ms);
        peer_probe_tick(&p->probe, now_ms);
    }
    list_each(it, safe, &peers->servers)
    {
        peer_server_tick(peer_server_of(it), now_ms);
    }
}

/* Copies the ids first, since the callback may add or remove peers. */
static void report_unreachable(struct peers *peers)
{
    uint64_t ids[RAFT_MEMBERS_MAX + PEER_REMOTES_MAX];
    uint32_t count = 0;
    list_each(it, safe, &peers->list)
    {
        struct peer *p = container_of(it, struct peer, link);
        if (p->is_unreachable_due && count < sizeof ids / sizeof *ids) {
            p->is_unreachable_due = false;
            ids[count++] = p->id;
        }
    }
    for (uint32_t i = 0; i < count; i++) {
        peers->config.callbacks.unreachable(peers->config.callbacks.ctx,
                                            ids[i]);
    }
}

static void peers_on_later(void *ctx)
{
    struct peers *peers = ctx;
    free_retired(peers);
    report_unreachable(peers);
    peer_snapshot_out_reap(peers);
}

void peers_later(struct peers *peers)
{
    timer_start(peers->later, 0, 0);
}

/* ---- life cycle ---- */

struct peers *peers_new(const struct peer_config *config)
{
    struct peers *peers = mem_zalloc(sizeof *peers);
    peers->loop = config->loop;
    peers->config = *config;
    peers->config.own_urls = mem_strdup(config->own_urls);
    peers->config.snapshot_dir = mem_strdup(config->snapshot_dir);
    snprintf(peers->cluster_text, sizeof peers->cluster_text, "%" PRIx64,
             config->cluster_id);
    list_init(&peers->list);
    list_init(&peers->retired);
    list_init(&peers->servers);
    list_init(&peers->snapshots_out);
    peers->rng.state = loop_now_ns(peers->loop) ^ config->self;
    peers->tick = timer_new(peers->loop, peers_on_tick, peers);
    peers->later = timer_new(peers->loop, peers_on_later, peers);
    timer_start(peers->tick, PEER_TICK_MS, PEER_TICK_MS);
    peer_snapshot_in_sweep(peers->config.snapshot_dir);
    return peers;
}

void peers_free(struct peers *peers)
{
    if (!peers) {
        return;
    }
    peer_snapshot_out_orphan(peers);
    list_each(it, safe, &peers->list)
    {
        retire_peer(container_of(it, struct peer, link));
    }
    free_retired(peers);
    list_each(it, safe, &peers->servers)
    {
        peer_server_orphan(peer_server_of(it));
    }
    timer_free(peers->tick);
    timer_free(peers->later);
    free((void *)(uintptr_t)peers->config.own_urls);
    free((void *)(uintptr_t)peers->config.snapshot_dir);
    free(peers);
}

/* ---- adding and removing peers ---- */

struct peer *peers_find(struct peers *peers, uint64_t id)
{
    list_each(it, safe, &peers->list)
    {
        struct peer *p = container_of(it, struct peer, link);
        if (p->id == id) {
            return p;
        }
    }
    return NULL;
}

static bool peer_has_same_urls(const struct peer *p, const struct url *urls,
                               uint32_t count)
{
    bool same = p->url_count == count;
    for (uint32_t i = 0; same && i < count; i++) {
        same = strcmp(p->urls[i].text, urls[i].text) == 0;
    }
    return same;
}

void peers_put(struct peers *peers, uint64_t id, char *const *urls,
               uint32_t url_count)
{
    if (id == peers->config.self || id == 0) {
        return;
    }
    struct url parsed[PEER_URLS_MAX];
    uint32_t count = 0;
    for (uint32_t i = 0; i < url_count && count < PEER_URLS_MAX; i++) {
        if (url_parse(urls[i], &parsed[count]) == 0) {
            count++;
        } else {
            log_warn("peer URL is not usable", LOG_ID("peer-id", id),
                     LOG_STR("url", urls[i]));
        }
    }
    struct peer *p = peers_find(peers, id);
    bool is_new = !p;
    if (is_new) {
        p = new_peer(peers, id);
    }
    bool was_remote = p->is_remote;
    p->is_remote = false;
    if (is_new || !peer_has_same_urls(p, parsed, count)) {
        peer_set_urls(p, parsed, count);
        peer_instream_redial_soon(&p->in[PEER_MSGAPP]);
        peer_instream_redial_soon(&p->in[PEER_MESSAGE]);
    }
    if (is_new || was_remote) {
        log_info("added remote peer",
                 LOG_ID("local-member-id", peers->config.self),
                 LOG_ID("remote-peer-id", id));
        peer_instream_tick(&p->in[PEER_MSGAPP], loop_now_ms(peers->loop));
        peer_instream_tick(&p->in[PEER_MESSAGE], loop_now_ms(peers->loop));
    }
}

void peers_remove(struct peers *peers, uint64_t id)
{
    struct peer *p = peers_find(peers, id);
    if (!p) {
        return;
    }
    log_info("removed remote peer",
             LOG_ID("local-member-id", peers->config.self),
             LOG_ID("removed-remote-peer-id", id));
    peer_snapshot_out_cancel(peers, id);
    retire_peer(p);
    peers_later(peers);
}

static uint32_t count_remotes(const struct peers *peers)
{
    uint32_t count = 0;
    list_each(it, safe, &peers->list)
    {
        count += container_of(it, struct peer, link)->is_remote;
    }
    return count;
}

void peers_add_remote(struct peers *peers, uint64_t id, const char *urls)
{
    struct url parsed[PEER_URLS_MAX];
    uint32_t count = 0;
    while (*urls && count < PEER_URLS_MAX) {
        char one[sizeof parsed->text];
        size_t size = strcspn(urls, ",");
        if (size < sizeof one) {
            memcpy(one, urls, size);
            one[size] = 0;
            count += url_parse(one, &parsed[count]) == 0;
        }
        urls += size + (urls[size] == ',');
    }
    struct peer *p = peers_find(peers, id);
    if (!count || id == 0 || id == peers->config.self ||
        (p ? !p->is_remote : count_remotes(peers) == PEER_REMOTES_MAX)) {
        return;
    }
    p = p ? p : new_peer(peers, id);
    p->is_remote = true;
    if (!peer_has_same_urls(p, parsed, count)) {
        peer_set_urls(p, parsed, count);
    }
}

/* ---- messages ---- */

/* The context of a heartbeat response is the 8-byte number of a read request.
 * An etcd leader panics if it is shorter. */
static bool has_short_context(const struct raft_message *m)
{
    return m->type == RAFT_MSG_HEARTBEAT_RESP && m->context &&
           m->context->size < 8;
}

bool peers_take(struct peers *peers, struct raft_message *m)
{
    if (m->to != peers->config.self || !raft_message_is_remote(m->type) ||
        m->type == RAFT_MSG_SNAP || has_short_context(m)) {
        peers->refused_messages++;
        raft_message_release(m);
        return false;
    }
    peers->config.callbacks.message(peers->config.callbacks.ctx, m);
    return true;
}

/* MSG_APP has a stream of its own, so that a large one does not delay
 * heartbeats. Without a stream, messages are sent with POST. */
static bool send_one(struct peer *p, struct raft_message *m)
{
    struct peer_outstream *s = NULL;
    if (m->type == RAFT_MSG_APP) {
        s = p->out[PEER_MSGAPP];
    }
    if (!s) {
        s = p->out[PEER_MESSAGE];
    }
    if (s) {
        return peer_outstream_send(s, m);
    }
    bool sent = peer_pipeline_send(p, m);
    if (sent) {
        raft_message_release(m);
    }
    return sent;
}

void peer_send(struct peers *peers, struct raft_message *messages,
               uint32_t count)
{
    struct peer *p = NULL;
    for (uint32_t i = 0; i < count; i++) {
        struct raft_message *m = &messages[i];
        if (!p || p->id != m->to) {
            p = peers_find(peers, m->to);
        }
        if (p && send_one(p, m)) {
            continue;
        }
        if (p) {
            p->sent_failures++;
            peer_mark_unreachable(p);
        }
        raft_message_release(m);
    }
}

bool peer_is_active(struct peers *peers, uint64_t id)
{
    const struct peer *p = peers_find(peers, id);
    return p && p->is_active;
}

const struct url *peer_url_in_use(struct peers *peers, uint64_t id)
{
    const struct peer *p = peers_find(peers, id);
    if (p == NULL) {
        return NULL;
    }
    /* The URLs may have changed since the stream was opened. */
    const struct peer_instream *s = &p->in[PEER_MESSAGE];
    return s->is_attached && s->url_at < p->url_count ? &p->urls[s->url_at]
                                                      : peer_url(p);
}

void peers_put_history(const struct peers *peers, struct buf *out)
{
    const struct peer_callbacks *callbacks = &peers->config.callbacks;
    if (callbacks->history) {
        buf_printf(out, PEER_HISTORY_FIELD ": %s\r\n",
                   callbacks->history(callbacks->ctx));
    }
}

enum peer_history peers_compare_history(const struct peers *peers,
                                        uint64_t from, const struct http1 *http,
                                        bool is_accepted)
{
    const struct peer_callbacks *callbacks = &peers->config.callbacks;
    return callbacks->history
               ? callbacks->compare_history(
                     callbacks->ctx, from,
                     http1_field(http, PEER_HISTORY_FIELD), is_accepted)
               : PEER_HISTORY_SAME;
}

void peers_put_followed(const struct peers *peers, struct buf *out)
{
    const struct peer_callbacks *callbacks = &peers->config.callbacks;
    if (callbacks->followed) {
        buf_printf(out, PEER_FOLLOWS_FIELD ": %s\r\n",
                   version_format(callbacks->followed(callbacks->ctx)).text);
    }
}

void peers_note_versions(const struct peers *peers, uint64_t from,
                         const struct http1 *http)
{
    const struct peer_callbacks *callbacks = &peers->config.callbacks;
    struct version followed =
        version_parse(http1_field(http, PEER_FOLLOWS_FIELD));
    if (callbacks->met) {
        callbacks->met(callbacks->ctx, from,
                       version_parse(http1_field(http, "X-Server-Version")),
                       http1_has_field(http, PEER_FOLLOWS_FIELD) ? &followed
                                                                 : NULL);
    }
}

void peers_put_identity(const struct peers *peers, struct buf *out)
{
    buf_printf(out,
               PEER_FROM_FIELD
               ": %" PRIx64 "\r\n"
               "X-Server-Version: " ETCD_VERSION "\r\n"
               "X-Min-Cluster-Version: " PEER_MIN_CLUSTER_VERSION "\r\n"
               "X-Etcd-Cluster-ID: %s\r\n"
               "X-PeerURLs: %s\r\n",
               peers->config.self, peers->cluster_text, peers->config.own_urls);
    peers_put_history(peers, out);
    peers_put_followed(peers, out);
}

uint32_t peer_get_stats(const struct peers *peers, struct peer_stats *ret,
                        uint32_t capacity)
{
    uint32_t count = 0;
    list_each(it, safe, &peers->list)
    {
        struct peer *p = container_of(it, struct peer, link);
        if (p->is_remote) {
            continue;
        }
        if (count < capacity) {
            ret[count] = (struct peer_stats){
                .id = p->id,
                .active = p->is_active,
                .active_since_ms = p->active_since_ms,
                .sent_bytes = p->sent_bytes,
                .received_bytes = p->received_bytes,
                .sent_failures = p->sent_failures,
                .rtt_ns = p->probe.rtt_ns,
                .lost_count = p->lost_count,
                .snapshots_under_way = p->snapshots.under_way,
                .snapshot_bytes = p->snapshots.bytes,
                .snapshots_failed = p->snapshots.failed,
                .snapshots = &p->snapshots.times,
                .rtt = &p->probe.rtt,
            };
        }
        count++;
    }
    return count;
}
