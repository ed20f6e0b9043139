/* Connections to the members, and the calls that take turns on them. */
#include "upstream.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/address.h"
#include "base/err.h"
#include "base/log.h"
#include "proto/proto.h"

enum {
    DOWN_MS = 1000, /* how long a failed endpoint is skipped */
    PAUSE_MS_MIN = 20,
    PAUSE_MS_MAX = 500,
    ENDPOINT_NAME_MAX = 300,
    /* An endpoint with this many more open calls than another one is skipped.
       A frozen member would otherwise hold all calls that admission.c allows.
     */
    CALLS_AHEAD_MAX = 4,
};

struct upstream_endpoint {
    struct upstream *upstream;
    struct endpoint place;
    char name[ENDPOINT_NAME_MAX]; /* for the log */
    struct grpc_channel *channel;
    uint64_t down_until_ms;
    uint32_t refs;       /* calls and streams that use it */
    uint32_t call_count; /* those with upstream_request.is_brief */
    bool is_listed;
    struct list in_left;
};

struct upstream {
    struct upstream_config config;
    struct upstream_endpoint *endpoints[UPSTREAM_ENDPOINTS_MAX];
    uint32_t count;
    uint32_t next;
    struct list left;    /* removed endpoints that are still in use */
    struct timer *sweep; /* frees unreferenced endpoints of `left` */
};

struct upstream_call {
    struct upstream *upstream;
    struct upstream_request request;
    struct grpc_client_handler handler;
    void *ctx;
    struct upstream_endpoint *endpoint; /* NULL: between two attempts */
    struct grpc_client_call *rpc;       /* likewise */
    struct grpc_channel *own;           /* is_stream */
    struct timer *pause;
    uint64_t pause_ms;
    uint32_t tried; /* endpoints since the last pause */
    bool was_refused;
    bool has_answer;
};

/* ---- endpoints ---- */

static bool proxy_upstream_needs_tls(const struct upstream *u,
                                     const struct endpoint *e)
{
    return e->has_scheme ? e->kind == ENDPOINT_TLS : u->config.prefers_tls;
}

static struct grpc_channel *channel_new(const struct upstream *u,
                                        const struct endpoint *to)
{
    struct grpc_channel *ch = grpc_channel_new(u->config.loop, &to->address,
                                               u->config.dial_timeout_ms);
    grpc_channel_limit_memory(ch, u->config.budget);
    grpc_channel_keepalive(ch, u->config.keepalive_ms,
                           u->config.keepalive_timeout_ms);
    if (proxy_upstream_needs_tls(u, to)) {
        grpc_channel_use_tls(ch, u->config.tls);
    }
    return ch;
}

static struct upstream_endpoint *endpoint_new(struct upstream *u,
                                              const struct endpoint *to)
{
    struct upstream_endpoint *e = mem_zalloc(sizeof *e);
    e->upstream = u;
    e->place = *to;
    endpoint_text(&to->address, e->name, sizeof e->name);
    list_init(&e->in_left);
    e->channel = channel_new(u, to);
    return e;
}

static void endpoint_free(struct upstream_endpoint *e)
{
    list_remove(&e->in_left);
    grpc_channel_free(e->channel);
    free(e);
}

/* Must not run inside a channel's callback, since it may free that channel. */
static void sweep(void *ctx)
{
    struct upstream *u = ctx;
    list_each(it, safe, &u->left)
    {
        struct upstream_endpoint *e =
            container_of(it, struct upstream_endpoint, in_left);
        if (e->refs == 0) {
            endpoint_free(e);
        }
    }
}

void upstream_unref(struct upstream_endpoint *e)
{
    if (e && --e->refs == 0 && !e->is_listed) {
        timer_start(e->upstream->sweep, 0, 0);
    }
}

static bool proxy_upstream_is_same(const struct upstream *u,
                                   const struct endpoint *a,
                                   const struct endpoint *b)
{
    return a->address.port == b->address.port &&
           address_host_equal(a->address.host, b->address.host) &&
           strcmp(a->address.path, b->address.path) == 0 &&
           proxy_upstream_needs_tls(u, a) == proxy_upstream_needs_tls(u, b);
}

static struct upstream_endpoint *
find_endpoint(struct upstream_endpoint *const *list, uint32_t count,
              const struct endpoint *to)
{
    for (uint32_t i = 0; i < count; i++) {
        if (proxy_upstream_is_same(list[i]->upstream, &list[i]->place, to)) {
            return list[i];
        }
    }
    return NULL;
}

/* Installs the new list, reusing the endpoints of `old` that stay. */
static bool proxy_upstream_put_list(struct upstream *u,
                                    struct upstream_endpoint *const *old,
                                    uint32_t old_count,
                                    const struct endpoint *list, uint32_t count)
{
    bool has_new = false;
    u->count = 0;
    for (uint32_t i = 0; i < count; i++) {
        if (find_endpoint(u->endpoints, u->count, &list[i])) {
            continue;
        }
        struct upstream_endpoint *e = find_endpoint(old, old_count, &list[i]);
        has_new |= e == NULL;
        e = e ? e : endpoint_new(u, &list[i]);
        e->is_listed = true;
        u->endpoints[u->count++] = e;
    }
    return has_new;
}

bool upstream_set(struct upstream *u, const struct endpoint *list,
                  uint32_t count)
{
    struct upstream_endpoint *old[UPSTREAM_ENDPOINTS_MAX];
    uint32_t old_count = u->count;
    assert(count > 0 && count <= UPSTREAM_ENDPOINTS_MAX);
    memcpy(old, u->endpoints, sizeof old);
    for (uint32_t i = 0; i < old_count; i++) {
        old[i]->is_listed = false;
    }
    bool is_other = proxy_upstream_put_list(u, old, old_count, list, count);
    for (uint32_t i = 0; i < old_count; i++) {
        if (!old[i]->is_listed) {
            is_other = true;
            list_append(&u->left, &old[i]->in_left);
            timer_start(u->sweep, 0, 0);
        }
    }
    u->next %= u->count;
    return is_other;
}

/* ERR_INVALID, ERR_TOO_LARGE. */
static int parse_list(const char *endpoints, struct endpoint *list,
                      uint32_t *ret_count, struct buf *why)
{
    uint32_t count = 0;
    struct slice text;
    while (endpoint_next(&endpoints, &text)) {
        bool has_room = count < UPSTREAM_ENDPOINTS_MAX;
        int err = has_room ? endpoint_parse(text, &list[count]) : ERR_TOO_LARGE;
        if (err == 0 && list[count].kind == ENDPOINT_OTHER) {
            err = ERR_INVALID;
        }
        if (err) {
            buf_printf(why, "endpoint \"%.*s\": %s", (int)text.size,
                       (const char *)text.data,
                       has_room ? endpoint_reason(err) : "too many endpoints");
            return err;
        }
        count++;
    }
    *ret_count = count;
    if (count == 0) {
        buf_append_str(why, "no endpoint specified");
        return ERR_INVALID;
    }
    return 0;
}

int upstream_new(const struct upstream_config *config, const char *endpoints,
                 struct upstream **ret_upstream, struct buf *why)
{
    struct endpoint list[UPSTREAM_ENDPOINTS_MAX];
    uint32_t count = 0;
    int err = parse_list(endpoints, list, &count, why);
    if (err) {
        return err;
    }
    struct upstream *u = mem_zalloc(sizeof *u);
    u->config = *config;
    list_init(&u->left);
    u->sweep = timer_new(config->loop, sweep, u);
    upstream_set(u, list, count);
    *ret_upstream = u;
    return 0;
}

void upstream_free(struct upstream *u)
{
    if (u == NULL) {
        return;
    }
    for (uint32_t i = 0; i < u->count; i++) {
        endpoint_free(u->endpoints[i]);
    }
    sweep(u);
    timer_free(u->sweep);
    free(u);
}

bool upstream_url(const struct upstream *u, uint32_t index, struct url *ret_url)
{
    if (index >= u->count) {
        return false;
    }
    const struct endpoint *e = &u->endpoints[index]->place;
    char place[sizeof ret_url->text - 8];
    endpoint_text(&e->address, place, sizeof place);
    *ret_url = (struct url){
        .tls = proxy_upstream_needs_tls(u, e),
        .is_unix = e->address.path[0] != '\0',
        .address = e->address,
    };
    snprintf(ret_url->text, sizeof ret_url->text, "http%s://%s",
             ret_url->tls ? "s" : "", place);
    return true;
}

struct upstream_endpoint *upstream_pick(struct upstream *u)
{
    uint64_t now = loop_now_ms(u->config.loop);
    uint32_t at = u->next;
    const struct upstream_endpoint *best = NULL;
    for (uint32_t i = 0; i < u->count; i++) {
        uint32_t one = (u->next + i) % u->count;
        const struct upstream_endpoint *e = u->endpoints[one];
        if (e->down_until_ms <= now &&
            (!best || e->call_count + CALLS_AHEAD_MAX <= best->call_count)) {
            best = e;
            at = one;
        }
    }
    u->next = (at + 1) % u->count;
    u->endpoints[at]->refs++;
    return u->endpoints[at];
}

uint32_t upstream_count(const struct upstream *u)
{
    return u->count;
}

uint32_t upstream_no_leader_retries(const struct upstream *u)
{
    return u->config.no_leader_retries;
}

struct loop *upstream_loop(const struct upstream *u)
{
    return u->config.loop;
}

const char *upstream_name(const struct upstream_endpoint *e)
{
    return e->name;
}

struct grpc_channel *upstream_channel(struct upstream_endpoint *e)
{
    return e->channel;
}

void upstream_note(struct upstream_endpoint *e, enum grpc_end end,
                   const char *text)
{
    if (end != GRPC_ANSWERED || proto_is_learner_text(text)) {
        e->down_until_ms = loop_now_ms(e->upstream->config.loop) + DOWN_MS;
    } else {
        e->down_until_ms = 0;
    }
}

/* ---- calls ---- */

static void leave_endpoint(struct upstream_call *c)
{
    if (c->endpoint) {
        c->endpoint->call_count -= c->request.is_brief;
    }
    upstream_unref(c->endpoint);
    c->endpoint = NULL;
}

static void proxy_upstream_free_call(struct upstream_call *c)
{
    leave_endpoint(c);
    timer_free(c->pause);
    grpc_channel_free(c->own);
    free(c);
}

static void proxy_upstream_end_call(struct upstream_call *c,
                                    enum grpc_code code, const char *text)
{
    struct grpc_client_handler handler = c->handler;
    void *ctx = c->ctx;
    char *copy = mem_strdup(text); /* `text` may belong to the channel */
    proxy_upstream_free_call(c);
    handler.on_status(ctx, code, copy);
    free(copy);
}

/* Milliseconds until the deadline, at least 1; 0: no deadline. */
static uint64_t proxy_upstream_left_ms(const struct upstream_call *c)
{
    if (c->request.deadline_ns == 0) {
        return 0;
    }
    uint64_t now = loop_now_ns(c->upstream->config.loop);
    return c->request.deadline_ns > now + 1000000
               ? (c->request.deadline_ns - now) / 1000000
               : 1;
}

static void attempt_call(void *ctx);

static void proxy_upstream_on_message(void *ctx, struct slice message)
{
    struct upstream_call *c = ctx;
    c->has_answer = true;
    c->handler.on_message(c->ctx, message);
}

/* Must not run inside a channel's callback, since it may free that channel. */
static void attempt_later(struct upstream_call *c)
{
    uint64_t after_ms = 0;
    if (++c->tried >= c->upstream->count) {
        after_ms = c->pause_ms;
        c->tried = 0;
        c->pause_ms *= 2;
        c->pause_ms = c->pause_ms < PAUSE_MS_MAX ? c->pause_ms : PAUSE_MS_MAX;
    }
    uint64_t left = proxy_upstream_left_ms(c);
    timer_start(c->pause, left && left < after_ms ? left : after_ms, 0);
}

static void proxy_upstream_on_status(void *ctx, enum grpc_code code,
                                     const char *text)
{
    struct upstream_call *c = ctx;
    enum grpc_end end = grpc_client_ended_as(c->rpc);
    c->rpc = NULL;
    upstream_note(c->endpoint, end, text);
    leave_endpoint(c);
    bool is_harmless = !c->has_answer && end != GRPC_ANSWERED &&
                       (end != GRPC_LOST || c->request.is_idempotent);
    bool has_other = c->tried + 1 < c->upstream->count;
    /* The member rejected the call unread, for instance by GOAWAY: a new
     * connection to the same member may serve it. */
    has_other |= !c->was_refused && end == GRPC_REFUSED;
    c->was_refused |= end == GRPC_REFUSED;
    if (code != GRPC_OK) {
        log_debug("a call to a member failed",
                  LOG_STR("method", c->request.path),
                  LOG_STR("code", grpc_code_name(code)), LOG_STR("error", text),
                  LOG_UINT("endpoints-tried", c->tried + 1));
    }
    if ((is_harmless && (c->request.waits_for_member || has_other)) ||
        (proto_is_learner_text(text) && has_other)) {
        attempt_later(c);
    } else {
        proxy_upstream_end_call(c, code, text);
    }
}

static void attempt_call(void *ctx)
{
    static const struct grpc_client_handler handler = {
        proxy_upstream_on_message, proxy_upstream_on_status};
    struct upstream_call *c = ctx;
    if (proxy_upstream_left_ms(c) == 1) {
        proxy_upstream_end_call(c, GRPC_DEADLINE_EXCEEDED,
                                "context deadline exceeded");
        return;
    }
    c->endpoint = upstream_pick(c->upstream);
    c->endpoint->call_count += c->request.is_brief;
    struct grpc_channel *ch = c->endpoint->channel;
    if (c->request.is_stream) {
        grpc_channel_free(c->own);
        c->own = channel_new(c->upstream, &c->endpoint->place);
        ch = c->own;
    }
    c->rpc = grpc_client_start(ch, c->request.path, c->request.metadata,
                               proxy_upstream_left_ms(c), &handler, c);
    grpc_client_send_bytes(c->rpc, c->request.message);
    grpc_client_half_close(c->rpc);
}

struct upstream_call *upstream_start(struct upstream *u,
                                     const struct upstream_request *request,
                                     const struct grpc_client_handler *h,
                                     void *ctx)
{
    struct upstream_call *c = mem_zalloc(sizeof *c);
    c->upstream = u;
    c->request = *request;
    c->handler = *h;
    c->ctx = ctx;
    c->pause_ms = PAUSE_MS_MIN;
    c->pause = timer_new(u->config.loop, attempt_call, c);
    if (proxy_upstream_left_ms(c) == 1) {
        /* The deadline has passed; report it after this returns. */
        timer_start(c->pause, 1, 0);
    } else {
        attempt_call(c);
    }
    return c;
}

void upstream_pause(struct upstream_call *c, bool paused)
{
    if (c->own) {
        grpc_channel_pause(c->own, paused);
    }
}

void upstream_cancel(struct upstream_call *c)
{
    if (c->rpc) {
        grpc_client_cancel(c->rpc);
    }
    proxy_upstream_free_call(c);
}
