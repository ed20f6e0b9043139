/* Keeps the list of registered proxies up to date with a range and a watch. */
#include "roster.h"

#include <stdlib.h>

#include "base/err.h"
#include "base/log.h"
#include "proto/proto.h"
#include "uplink.h"

enum { LOAD_MS = 5000, PAUSE_MS_MIN = 1000, PAUSE_MS_MAX = 10000 };

static const char *const no_metadata[] = {NULL};

struct roster {
    struct upstream *upstream;
    struct uplink_ops ops;
    struct registry *registry;
    struct buf key; /* the range, with the namespace's prefix */
    struct buf end;
    struct timer *restart_timer; /* starts another load */
    uint64_t pause_ms;
    struct upstream_call *load; /* NULL: no load in progress */
    struct buf request;
    int err; /* result of decoding the response; ERR_NOT_FOUND: no response yet
              */
    void *uplink;
    bool is_over; /* the watch has ended: ignore further messages */
};

static void restart_later(struct roster *r)
{
    r->is_over = true;
    timer_start(r->restart_timer, r->pause_ms, 0);
    r->pause_ms *= 2;
    r->pause_ms = r->pause_ms < PAUSE_MS_MAX ? r->pause_ms : PAUSE_MS_MAX;
}

/* ---- the watch ---- */

static void proxy_roster_on_up(void *ctx)
{
    struct roster *r = ctx;
    struct buf create = BUF_INIT(UINT32_MAX), message = BUF_INIT(UINT32_MAX);
    if (r->is_over) {
        return;
    }
    proto_add_bytes(&create, WATCH_CREATE_REQUEST_KEY, buf_slice(&r->key));
    proto_add_bytes(&create, WATCH_CREATE_REQUEST_RANGE_END,
                    buf_slice(&r->end));
    proto_add_u64(&create, WATCH_CREATE_REQUEST_START_REVISION,
                  (uint64_t)registry_next(r->registry));
    proto_add_message(&message, WATCH_REQUEST_CREATE_REQUEST,
                      buf_slice(&create));
    r->ops.send(r->uplink, buf_slice(&message));
    buf_release(&create);
    buf_release(&message);
}

static void proxy_roster_on_watch(void *ctx, struct slice message)
{
    struct roster *r = ctx;
    if (r->is_over) {
        return;
    }
    int err = registry_watch(r->registry, message);
    if (err) {
        log_warn("the watch on the registered proxies was closed",
                 LOG_ERR(err));
        restart_later(r);
        return;
    }
    r->pause_ms = PAUSE_MS_MIN;
}

static bool proxy_roster_on_down(void *ctx, enum grpc_code code,
                                 const char *text)
{
    struct roster *r = ctx;
    if (uplink_may_resume(code, text, false)) {
        return true;
    }
    r->uplink = NULL;
    if (!r->is_over) {
        log_warn("the watch on the registered proxies was closed",
                 LOG_STR("error", text));
        restart_later(r);
    }
    return false;
}

static void proxy_roster_watch(struct roster *r)
{
    static const struct uplink_handler handler = {
        proxy_roster_on_up, proxy_roster_on_watch, proxy_roster_on_down};
    r->is_over = false;
    r->uplink = r->ops.open(r->ops.ctx, RPC_PATH(Watch, Watch), no_metadata,
                            &handler, r);
}

/* ---- the load ---- */

static void on_range(void *ctx, struct slice message)
{
    struct roster *r = ctx;
    r->err = registry_load(r->registry, message);
}

static void on_range_status(void *ctx, enum grpc_code code, const char *text)
{
    struct roster *r = ctx;
    r->load = NULL;
    if (code == GRPC_OK && r->err == 0) {
        proxy_roster_watch(r);
        return;
    }
    log_warn("failed to read the registered proxies",
             LOG_STR("error", code != GRPC_OK ? text : err_text(r->err)));
    restart_later(r);
}

static void proxy_roster_load(void *ctx)
{
    static const struct grpc_client_handler handler = {on_range,
                                                       on_range_status};
    struct roster *r = ctx;
    if (r->uplink) {
        r->ops.close(r->uplink);
        r->uplink = NULL;
    }
    struct upstream_request a = {
        .path = RPC_PATH(KV, Range),
        .metadata = no_metadata,
        .message = buf_slice(&r->request),
        .deadline_ns = loop_now_ns(upstream_loop(r->upstream)) +
                       LOAD_MS * UINT64_C(1000000),
        .waits_for_member = true,
        .is_idempotent = true,
    };
    r->err = ERR_NOT_FOUND;
    r->load = upstream_start(r->upstream, &a, &handler, r);
}

/* ---- interface ---- */

struct roster *roster_new(struct upstream *u, const struct name_space *ns,
                          const char *prefix)
{
    struct roster *r = mem_zalloc(sizeof *r);
    r->upstream = u;
    r->ops = uplink_ops_of(u);
    r->registry = registry_new();
    r->pause_ms = PAUSE_MS_MIN;
    /* The range_end of "PREFIX/" is "PREFIX0", since '0' follows '/'. */
    buf_init(&r->key, UINT32_MAX);
    buf_init(&r->end, UINT32_MAX);
    buf_init(&r->request, UINT32_MAX);
    name_space_key(ns, slice_str(prefix), &r->key);
    buf_append_slice(&r->end, buf_slice(&r->key));
    buf_append_byte(&r->key, '/');
    buf_append_byte(&r->end, '/' + 1);
    proto_add_bytes(&r->request, RANGE_REQUEST_KEY, buf_slice(&r->key));
    proto_add_bytes(&r->request, RANGE_REQUEST_RANGE_END, buf_slice(&r->end));
    proto_add_u64(&r->request, RANGE_REQUEST_LIMIT, REGISTRY_COUNT_MAX);
    proto_add_u64(&r->request, RANGE_REQUEST_SERIALIZABLE,
                  true); /* the watch is open */
    r->restart_timer = timer_new(upstream_loop(u), proxy_roster_load, r);
    timer_start(r->restart_timer, 0, 0);
    return r;
}

const struct registry *roster_registry(const struct roster *r)
{
    return r->registry;
}

void roster_free(struct roster *r)
{
    if (r == NULL) {
        return;
    }
    if (r->load) {
        upstream_cancel(r->load);
    }
    if (r->uplink) {
        r->ops.close(r->uplink);
    }
    timer_free(r->restart_timer);
    registry_free(r->registry);
    buf_release(&r->key);
    buf_release(&r->end);
    buf_release(&r->request);
    free(r);
}
