/*
 * A stream that this member opens and reads:
 *   waiting until due_ms -> connecting -> requested -> attached -> waiting ...
 * This member reconnects until the peer is removed.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/err.h"
#include "base/log.h"
#include "peer/internal.h"

void peer_instream_init(struct peer_instream *s, struct peer *p,
                        enum peer_kind kind)
{
    *s = (struct peer_instream){.peer = p, .kind = kind};
}

static void log_change(const struct peer_instream *s, const char *text,
                       enum log_level level, const char *why)
{
    const struct peers *peers = s->peer->peers;
    const char *type = peer_kind_log(s->kind);
    if (level == LOG_LEVEL_INFO) {
        log_info(text, LOG_STR("stream-reader-type", type),
                 LOG_ID("local-member-id", peers->config.self),
                 LOG_ID("remote-peer-id", s->peer->id));
    } else {
        log_warn(text, LOG_STR("stream-reader-type", type),
                 LOG_ID("local-member-id", peers->config.self),
                 LOG_ID("remote-peer-id", s->peer->id), LOG_STR("error", why));
    }
}

/* ---- waiting ---- */

static void schedule_redial(struct peer_instream *s)
{
    struct peers *peers = s->peer->peers;
    if (s->backoff_ms == 0) {
        s->backoff_ms = PEER_REDIAL_MS;
    }
    uint64_t jitter_ms = rng_below(&peers->rng, s->backoff_ms);
    s->due_ms = loop_now_ms(peers->loop) + s->backoff_ms + jitter_ms / 2;
    s->backoff_ms *= 2;
    if (s->backoff_ms > PEER_REDIAL_MS_MAX) {
        s->backoff_ms = PEER_REDIAL_MS_MAX;
    }
}

void peer_instream_redial_soon(struct peer_instream *s)
{
    uint64_t soon = loop_now_ms(s->peer->peers->loop) + PEER_REDIAL_MS;
    s->backoff_ms = 0;
    if (!s->client && s->due_ms > soon) {
        s->due_ms = soon;
    }
}

/* ---- events ---- */

static void peer_stream_in_on_connected(void *ctx)
{
    struct peer_instream *s = ctx;
    const struct peers *peers = s->peer->peers;
    char path[64];
    snprintf(path, sizeof path, "/raft/stream/%s/%" PRIx64,
             peer_kind_text(s->kind), peers->config.self);
    peer_client_start_request(s->client, "GET", path);
    struct buf *out = peer_client_out(s->client);
    peers_put_identity(peers, out);
    buf_printf(out, "X-Raft-To: %" PRIx64 "\r\n\r\n", s->peer->id);
    peer_client_flush(s->client);
    peer_client_limit(s->client, peers->config.read_timeout_ms);
}

static int peer_stream_in_on_message(void *ctx, struct raft_message *m)
{
    struct peer_instream *s = ctx;
    peers_take(s->peer->peers, m);
    /* The callback may have removed the peer. */
    return s->client ? 0 : ERR_CLOSED;
}

static void attach(struct peer_instream *s)
{
    struct peers *peers = s->peer->peers;
    s->is_attached = true;
    s->is_ended = false;
    s->backoff_ms = 0;
    if (s->has_reader) {
        peer_frame_reader_release(&s->reader);
    }
    s->has_reader = true;
    peer_frame_reader_init(&s->reader, s->kind, s->peer->id, peers->config.self,
                           peer_stream_in_on_message, s);
    log_change(s, "established TCP streaming connection with remote peer",
               LOG_LEVEL_INFO, NULL);
    peer_activate(s->peer);
}

static void log_refusal(struct peer_instream *s, int status)
{
    const struct peers *peers = s->peer->peers;
    if (s->status == status) {
        return; /* logged before */
    }
    s->status = status;
    if (status == 404 && !s->has_reader) {
        /* It has not started yet, or has not applied this member's addition. */
        log_info("remote peer does not recognize this member yet",
                 LOG_ID("local-member-id", peers->config.self),
                 LOG_ID("remote-peer-id", s->peer->id));
        return;
    }
    log_warn("remote peer rejected the stream",
             LOG_STR("stream-reader-type", peer_kind_log(s->kind)),
             LOG_ID("local-member-id", peers->config.self),
             LOG_ID("remote-peer-id", s->peer->id), LOG_INT("status", status));
}

static int peer_stream_in_on_head(void *ctx, const struct http1 *http)
{
    struct peer_instream *s = ctx;
    struct peers *peers = s->peer->peers;
    int status = http1_status(http);
    if (status == 200 && peers_compare_history(peers, s->peer->id, http,
                                               true) != PEER_HISTORY_SAME) {
        return ERR_REFUSED;
    }
    if (status == 200) {
        peers_note_versions(peers, s->peer->id, http);
        s->status = 0;
        attach(s);
        return 0;
    }
    log_refusal(s, status);
    if (status == 410) {
        peers->config.callbacks.removed(peers->config.callbacks.ctx,
                                        http1_field(http, PEER_HISTORY_FIELD));
    }
    const char *theirs = http1_field(http, "X-Etcd-Cluster-ID");
    char ours[24];
    snprintf(ours, sizeof ours, "%" PRIx64, peers->config.cluster_id);
    if (status == 412 && theirs[0] && strcmp(theirs, ours) != 0 &&
        peers->config.callbacks.other_cluster) {
        peers->config.callbacks.other_cluster(peers->config.callbacks.ctx,
                                              s->peer->id);
    }
    return ERR_REFUSED;
}

static int peer_stream_in_on_body(void *ctx, struct slice bytes)
{
    struct peer_instream *s = ctx;
    s->peer->received_bytes += bytes.size;
    return peer_frame_read(&s->reader, bytes);
}

static int peer_stream_in_on_complete(void *ctx, bool keeps_alive)
{
    struct peer_instream *s = ctx;
    s->is_ended = s->is_attached && peer_frame_reader_is_idle(&s->reader);
    return ERR_CLOSED;
}

static void peer_stream_in_on_closed(void *ctx, int err)
{
    struct peer_instream *s = ctx;
    const char *why = s->is_ended ? "EOF"
                      : err == 0  ? "unexpected EOF"
                                  : net_err_text(err);
    s->client = NULL;
    if (s->is_attached) {
        s->is_attached = false;
        log_change(s, "lost TCP streaming connection with remote peer",
                   LOG_LEVEL_WARN, why);
    }
    if (!s->is_ended) {
        peer_deactivate(s->peer, why);
        peer_rotate(s->peer, s->url_at);
    }
    s->is_ended = false;
    schedule_redial(s);
}

static const struct peer_client_events events = {
    .connected = peer_stream_in_on_connected,
    .head = peer_stream_in_on_head,
    .body = peer_stream_in_on_body,
    .complete = peer_stream_in_on_complete,
    .closed = peer_stream_in_on_closed,
};

/* ---- called by peers.c ---- */

void peer_instream_tick(struct peer_instream *s, uint64_t now_ms)
{
    struct peer *p = s->peer;
    const struct url *url = peer_url(p);
    if (s->client || p->is_remote || p->is_retired || !url ||
        now_ms < s->due_ms) {
        return;
    }
    s->url_at = p->url_at;
    s->client = peer_connect(p, &events, s);
}

void peer_instream_close(struct peer_instream *s)
{
    peer_client_close(s->client);
    s->client = NULL;
    s->is_attached = false;
}
