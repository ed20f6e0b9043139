/*
 * Sends GET /raft/probing every 4 s over one connection, to measure the
 * round-trip time and to detect a peer that does not respond.
 */
#include "base/crc32c.h"
#include "base/err.h"
#include "base/log.h"
#include "peer/internal.h"

enum { PEER_RTT_START_NS = 100000, PEER_RTT_BUCKETS = 16 };

static const struct peer_client_events events;

void peer_probe_init(struct peer_probe *b, struct peer *p)
{
    b->peer = p;
    histogram_init(&b->rtt, PEER_RTT_START_NS, PEER_RTT_BUCKETS);
}

static void peer_probe_send(struct peer_probe *b)
{
    const struct peers *peers = b->peer->peers;
    b->status = 0;
    b->mix_up = NULL;
    b->sent_ns = loop_now_ns(peers->loop);
    peer_client_start_request(b->client, "GET", "/raft/probing");
    buf_append_str(peer_client_out(b->client), "\r\n");
    peer_client_flush(b->client);
    peer_client_limit(b->client, peers->config.read_timeout_ms);
}

static void peer_probe_finish(struct peer_probe *b, const char *why)
{
    /* A peer that was down may come up with the wrong scheme or certificate. */
    uint32_t reason = why ? crc32c(0, why, strlen(why)) : 0;
    b->is_pending = false;
    if (!why) {
        b->rtt_ns = loop_now_ns(b->peer->peers->loop) - b->sent_ns;
        histogram_observe(&b->rtt, b->rtt_ns);
    } else if (reason != b->logged_reason) {
        log_warn("prober detected unhealthy status",
                 LOG_STR("round-tripper-name", "ROUND_TRIPPER_RAFT_MESSAGE"),
                 LOG_ID("remote-peer-id", b->peer->id),
                 LOG_DURATION("rtt", b->rtt_ns), LOG_STR("error", why));
    }
    b->logged_reason = reason;
}

static void peer_probe_on_connected(void *ctx)
{
    peer_probe_send(ctx);
}

static int peer_probe_on_head(void *ctx, const struct http1 *http)
{
    struct peer_probe *b = ctx;
    b->status = http1_status(http);
    return b->is_pending ? 0 : ERR_PROTOCOL;
}

static int peer_probe_on_body(void *ctx, struct slice bytes)
{
    struct peer_probe *b = ctx;
    b->mix_up = b->mix_up ? b->mix_up : peer_explain_response(b->status, bytes);
    return 0;
}

static int peer_probe_on_complete(void *ctx, bool keeps_alive)
{
    struct peer_probe *b = ctx;
    peer_client_limit(b->client, 0);
    if (!keeps_alive) {
        peer_client_close(b->client);
        b->client = NULL;
    }
    peer_probe_finish(b, b->status == 200 ? NULL
                         : b->mix_up      ? b->mix_up
                                          : http1_reason(b->status));
    return 0;
}

static void peer_probe_on_closed(void *ctx, int err)
{
    struct peer_probe *b = ctx;
    b->client = NULL;
    if (b->is_pending) {
        peer_rotate(b->peer, b->url_at);
        peer_probe_finish(b, err == ERR_PROTOCOL
                                 ? "the response is not HTTP/1.1; is this the "
                                   "member's peer port?"
                             : err ? net_err_text(err)
                                   : "unexpected EOF");
    }
}

static const struct peer_client_events events = {
    .connected = peer_probe_on_connected,
    .head = peer_probe_on_head,
    .body = peer_probe_on_body,
    .complete = peer_probe_on_complete,
    .closed = peer_probe_on_closed,
};

void peer_probe_tick(struct peer_probe *b, uint64_t now_ms)
{
    struct peer *p = b->peer;
    if (b->is_pending || p->is_remote || !peer_url(p) || now_ms < b->due_ms) {
        return;
    }
    b->due_ms = now_ms + PEER_PROBE_MS;
    b->is_pending = true;
    if (b->client) {
        peer_probe_send(b);
        return;
    }
    b->url_at = p->url_at;
    b->client = peer_connect(p, &events, b);
}

void peer_probe_close(struct peer_probe *b)
{
    peer_client_close(b->client);
    b->client = NULL;
    b->is_pending = false;
}
