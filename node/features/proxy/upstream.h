/*
 * The members behind the proxy: one connection to each, used in turn unless
 * its calls pile up. A call that reached no member is sent to the next one; an
 * idempotent call even when its connection was lost.
 *
 * The list of endpoints may change (upstream_set()). New calls use only the new
 * list. Calls at a removed endpoint stay there, since its member may still
 * respond. A bidirectional stream moves when its connection ends; its owner
 * then resumes it without a gap. The connection is closed when no call or
 * stream uses it.
 */
#ifndef PROXY_UPSTREAM_H
#define PROXY_UPSTREAM_H

#include "grpc/grpc.h"

enum { UPSTREAM_ENDPOINTS_MAX = 64 };

struct upstream;
struct upstream_call;

struct upstream_config {
    struct loop *loop;
    struct memory_budget *budget; /* NULL: responses may have any size */
    uint64_t dial_timeout_ms;
    uint64_t keepalive_ms; /* 0: no keepalive pings */
    uint64_t keepalive_timeout_ms;
    /* How many "no leader" errors are retried while a lost bidirectional stream
     * is opened again, before its clients get one. */
    uint32_t no_leader_retries;
    struct tls *tls;  /* for endpoints that need it; must outlive this */
    bool prefers_tls; /* also for endpoints without a scheme */
};

/* `endpoints`: comma-separated, host:port, http://host:port or
 * https://host:port. ERR_INVALID, ERR_TOO_LARGE, with the reason in `why`. */
int upstream_new(const struct upstream_config *config, const char *endpoints,
                 struct upstream **ret_upstream, struct buf *why);
/* No call may be open. */
void upstream_free(struct upstream *u);

/* Replaces the endpoints: `count` from 1 to UPSTREAM_ENDPOINTS_MAX, copied. An
 * endpoint that stays keeps its connection; one that is named twice counts
 * once. Returns whether any came or left. */
bool upstream_set(struct upstream *u, const struct endpoint *list,
                  uint32_t count);

/* The URL of an endpoint. False: there are fewer. */
bool upstream_url(const struct upstream *u, uint32_t index,
                  struct url *ret_url);

struct upstream_request {
    const char *path;
    const char *const *metadata; /* name, value ..., NULL; must last */
    struct slice message;        /* must last until status or cancel */
    uint64_t deadline_ns; /* on the clock of loop_now_ns(); 0: no deadline */
    /* Wait while no member can be reached, instead of failing. */
    bool waits_for_member;
    bool is_idempotent; /* may be sent again after the connection was lost */
    bool is_brief;      /* unlike a Lock, it waits for no other client */
    bool is_stream;     /* many responses, only as fast as the client reads */
};

/* Starts a call with a single request. The handler gets the responses and,
 * once, the status, always after this has returned. */
struct upstream_call *upstream_start(struct upstream *u,
                                     const struct upstream_request *request,
                                     const struct grpc_client_handler *h,
                                     void *ctx);
/* For calls with is_stream: stops or resumes reading. */
void upstream_pause(struct upstream_call *c, bool paused);
/* on_status will not be called. */
void upstream_cancel(struct upstream_call *c);

uint32_t upstream_count(const struct upstream *u); /* endpoints, at least 1 */
/* Returns upstream_config.no_leader_retries. */
uint32_t upstream_no_leader_retries(const struct upstream *u);
struct loop *upstream_loop(const struct upstream *u);
/* For bidirectional streams: upstream_pick() returns the next endpoint in turn,
 * with a reference for the caller, upstream_channel() its connection;
 * upstream_note() reports how a stream there ended. */
struct upstream_endpoint *upstream_pick(struct upstream *u);
const char *upstream_name(const struct upstream_endpoint *e);
void upstream_unref(struct upstream_endpoint *e); /* NULL is fine */
struct grpc_channel *upstream_channel(struct upstream_endpoint *e);
void upstream_note(struct upstream_endpoint *e, enum grpc_end end,
                   const char *text);

#endif
