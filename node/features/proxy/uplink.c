/*
 * Streams to members for the hub and the keeper, opened again when they are
 * lost.
 */
#include "uplink.h"

#include <stdlib.h>

#include "base/log.h"
#include "proto/proto.h"
#include "upstream.h"

enum { PAUSE_MS_MIN = 20, PAUSE_MS_MAX = 500, METADATA_MAX = 16 };

static const char no_leader[] = PROTO_NO_LEADER_TEXT;

struct uplink {
    struct upstream *upstream;
    struct arena arena;
    const char *path;
    const char *metadata[METADATA_MAX + 1];
    struct uplink_handler handler;
    void *ctx;
    struct upstream_endpoint *endpoint; /* NULL: not open */
    struct grpc_client_call *rpc;       /* likewise */
    struct timer *timer;
    uint64_t pause_ms; /* before the next attempt */
    bool was_answered; /* at least one response since uplink_open() */
    bool is_served;    /* at least one response since the last attempt */
    /* How many more "no leader" errors are retried before the clients get
     * one. */
    uint32_t no_leader_retries;
};

static void uplink_close(void *uplink)
{
    struct uplink *u = uplink;
    if (u->rpc) {
        grpc_client_cancel(u->rpc);
    }
    upstream_unref(u->endpoint);
    timer_free(u->timer);
    arena_release(&u->arena);
    free(u);
}

static void proxy_uplink_on_message(void *ctx, struct slice message)
{
    struct uplink *u = ctx;
    u->pause_ms = 0;
    u->was_answered = u->is_served = true;
    u->no_leader_retries = upstream_count(u->upstream) - 1;
    u->handler.message(u->ctx, message);
}

/* Whether the error is temporary, so that another endpoint, or later the same
 * one, may serve the stream: a learner will be promoted, and a member that has
 * just started will find the leader. A member that ends a stream which it has
 * served has waited for a leader itself, so after that each other endpoint is
 * tried only once. */
static bool uplink_is_temporary(struct uplink *u, const char *text)
{
    if (proto_is_learner_text(text)) {
        return u->was_answered || upstream_count(u->upstream) > 1;
    }
    if (strcmp(text, no_leader) == 0) {
        bool waits = u->no_leader_retries > 0;
        u->no_leader_retries -= waits;
        return waits;
    }
    if (u->is_served) {
        u->no_leader_retries = upstream_no_leader_retries(u->upstream);
    }
    return false;
}

static void proxy_uplink_on_status(void *ctx, enum grpc_code code,
                                   const char *text)
{
    struct uplink *u = ctx;
    upstream_note(u->endpoint, grpc_client_ended_as(u->rpc), text);
    u->rpc = NULL;
    upstream_unref(u->endpoint);
    u->endpoint = NULL;
    if (uplink_is_temporary(u, text)) {
        code = GRPC_UNAVAILABLE;
        text = "no member is serving the stream yet";
    }
    u->is_served = false;
    bool resumes = u->handler.down(u->ctx, code, text);
    log_debug(resumes ? "a stream to the members was closed and will be resumed"
                      : "a stream to the members was closed",
              LOG_STR("method", u->path), LOG_STR("code", grpc_code_name(code)),
              LOG_STR("error", text),
              LOG_UINT("pause-ms", resumes ? u->pause_ms : 0));
    if (!resumes) {
        uplink_close(u);
        return;
    }
    timer_start(u->timer, u->pause_ms, 0);
    u->pause_ms = u->pause_ms ? 2 * u->pause_ms : PAUSE_MS_MIN;
    u->pause_ms = u->pause_ms < PAUSE_MS_MAX ? u->pause_ms : PAUSE_MS_MAX;
}

static void proxy_uplink_attempt(void *ctx)
{
    static const struct grpc_client_handler handler = {proxy_uplink_on_message,
                                                       proxy_uplink_on_status};
    struct uplink *u = ctx;
    u->endpoint = upstream_pick(u->upstream);
    u->rpc = grpc_client_start(upstream_channel(u->endpoint), u->path,
                               u->metadata, 0, &handler, u);
    log_debug("opening a stream to a member", LOG_STR("method", u->path),
              LOG_STR("endpoint", upstream_name(u->endpoint)));
    u->handler.up(u->ctx);
}

static void *uplink_open(void *ctx, const char *path,
                         const char *const *metadata,
                         const struct uplink_handler *h, void *h_ctx)
{
    struct uplink *u = mem_zalloc(sizeof *u);
    u->upstream = ctx;
    u->path = path;
    u->handler = *h;
    u->ctx = h_ctx;
    u->no_leader_retries = upstream_count(u->upstream) - 1;
    for (size_t i = 0; i < METADATA_MAX && metadata[i]; i++) {
        u->metadata[i] = arena_strdup(&u->arena, metadata[i]);
    }
    u->timer = timer_new(upstream_loop(u->upstream), proxy_uplink_attempt, u);
    timer_start(u->timer, 0, 0);
    return u;
}

static void uplink_send(void *uplink, struct slice message)
{
    struct uplink *u = uplink;
    grpc_client_send_bytes(u->rpc, message);
}

struct uplink_ops uplink_ops_of(struct upstream *u)
{
    return (struct uplink_ops){
        .open = uplink_open,
        .send = uplink_send,
        .close = uplink_close,
        .ctx = u,
    };
}

bool uplink_may_resume(enum grpc_code code, const char *text, bool has_leader)
{
    if (has_leader && strcmp(text, no_leader) == 0) {
        return false;
    }
    return code == GRPC_UNAVAILABLE || code == GRPC_INTERNAL;
}
