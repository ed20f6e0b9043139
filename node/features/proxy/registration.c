/*
 * Keeps the proxy registered under the resolver prefix: sends the requests that
 * session.c decides on.
 */
#include "registration.h"

#include <stdlib.h>

#include "base/log.h"
#include "proto/proto.h"
#include "registry.h"
#include "session.h"

enum { REQUEST_BYTES_MAX = 64 << 10 };

struct registration {
    struct registration_config config;
    struct loop *loop;
    struct session session;
    struct timer *timer;
    struct buf key; /* with the namespace's prefix */
    struct buf value;
    /* The request in flight. */
    struct upstream_call *call; /* NULL: none */
    enum session_step step;
    uint64_t asked_ms;
    struct buf request;
    bool has_answer;
    int64_t answer_lease;
    int64_t answer_ttl_s;
    /* Set by registration_leave(); NULL: stay registered. */
    void (*left)(void *ctx);
    void *left_ctx;
};

/* ---- requests ---- */

static void proxy_registration_make_request(struct registration *r)
{
    const struct session *s = &r->session;
    buf_reset(&r->request, REQUEST_BYTES_MAX);
    if (r->step == SESSION_GRANT) {
        proto_add_u64(&r->request, LEASE_GRANT_REQUEST_TTL,
                      (uint64_t)r->config.ttl_s);
    } else if (r->step == SESSION_PUT) {
        proto_add_bytes(&r->request, PUT_REQUEST_KEY, buf_slice(&r->key));
        proto_add_bytes(&r->request, PUT_REQUEST_VALUE, buf_slice(&r->value));
        proto_add_u64(&r->request, PUT_REQUEST_LEASE, (uint64_t)s->lease);
    } else {
        proto_add_u64(&r->request, LEASE_KEEP_ALIVE_REQUEST_ID,
                      (uint64_t)s->lease);
    }
}

/* LeaseGrantResponse and LeaseKeepAliveResponse alike. */
static void proxy_registration_on_message(void *ctx, struct slice message)
{
    struct registration *r = ctx;
    struct proto_field f;
    r->has_answer = true;
    r->answer_lease = r->answer_ttl_s = 0;
    while (proto_next(&message, &f) > 0) {
        if (f.number == LEASE_GRANT_RESPONSE_ID && f.wire == PROTO_VARINT) {
            r->answer_lease = (int64_t)f.value;
        } else if (f.number == LEASE_GRANT_RESPONSE_TTL &&
                   f.wire == PROTO_VARINT) {
            r->answer_ttl_s = (int64_t)f.value;
        }
    }
}

static void proxy_registration_ask(
    struct registration *r, const char *path, uint64_t wait_ms, bool waits,
    void (*on_status)(void *ctx, enum grpc_code code, const char *text))
{
    static const char *const no_metadata[] = {NULL};
    struct grpc_client_handler handler = {proxy_registration_on_message,
                                          on_status};
    struct upstream_request a = {
        .path = path,
        .metadata = no_metadata,
        .message = buf_slice(&r->request),
        .deadline_ns = loop_now_ns(r->loop) + wait_ms * UINT64_C(1000000),
        .waits_for_member = waits,
        .is_idempotent = r->step != SESSION_GRANT,
    };
    r->has_answer = false;
    r->asked_ms = loop_now_ms(r->loop);
    r->call = upstream_start(r->config.upstream, &a, &handler, r);
}

/* ---- the session's steps ---- */

/* Checks the text as well, since another proxy may have changed the code. */
static bool is_lease_gone(enum grpc_code code, const char *text)
{
    return code == GRPC_NOT_FOUND ||
           strcmp(text, PROTO_LEASE_NOT_FOUND_TEXT) == 0;
}

static void registration_next_step(void *ctx);

static void proxy_registration_on_status(void *ctx, enum grpc_code code,
                                         const char *text)
{
    struct registration *r = ctx;
    struct session *s = &r->session;
    r->call = NULL;
    if (r->step == SESSION_RENEW && r->has_answer) {
        /* The response counts, whatever the status of the stream. */
        session_renewed(s, r->answer_ttl_s, r->asked_ms);
    } else if (code != GRPC_OK || !r->has_answer) {
        text = code != GRPC_OK ? text : "no response";
        if (r->step != SESSION_RENEW) {
            log_warn("failed to create a session", LOG_STR("error", text));
        }
        session_failed(s, is_lease_gone(code, text), loop_now_ms(r->loop));
    } else if (r->step == SESSION_GRANT) {
        session_granted(s, r->answer_lease, r->answer_ttl_s, r->asked_ms);
    } else {
        session_put_done(s);
        log_info("registered session with lease",
                 LOG_STR("addr", r->config.address),
                 LOG_INT("lease-ttl", r->config.ttl_s));
    }
    registration_next_step(r);
}

static void registration_next_step(void *ctx)
{
    static const char *const paths[] = {
        [SESSION_GRANT] = RPC_PATH(Lease, LeaseGrant),
        [SESSION_PUT] = RPC_PATH(KV, Put),
        [SESSION_RENEW] = RPC_PATH(Lease, LeaseKeepAlive),
    };
    struct registration *r = ctx;
    uint64_t now_ms = loop_now_ms(r->loop);
    r->step = session_next(&r->session, now_ms);
    if (r->step == SESSION_LOST) {
        log_warn("session expired; possible network partition or server "
                 "restart");
        log_warn("creating a new session to rejoin");
        r->step = session_next(&r->session, now_ms);
    }
    if (r->step == SESSION_WAIT) {
        uint64_t due_ms = session_due_ms(&r->session);
        timer_start(r->timer, due_ms > now_ms ? due_ms - now_ms : 0, 0);
        return;
    }
    proxy_registration_make_request(r);
    proxy_registration_ask(r, paths[r->step], session_timeout_ms(&r->session),
                           true, proxy_registration_on_status);
}

/* ---- the end ---- */

static void registration_on_left(void *ctx, enum grpc_code code,
                                 const char *text)
{
    struct registration *r = ctx;
    r->call = NULL;
    if (code != GRPC_OK) {
        log_warn(
            "could not revoke the registration; it will expire with its lease",
            LOG_STR("error", text));
    }
    r->left(r->left_ctx);
}

bool registration_leave(struct registration *r, void (*left)(void *ctx),
                        void *ctx)
{
    if (r == NULL) {
        return false;
    }
    if (r->call) {
        upstream_cancel(r->call);
        r->call = NULL;
    }
    timer_stop(r->timer);
    if (r->session.lease == 0) {
        return false;
    }
    r->left = left;
    r->left_ctx = ctx;
    r->step = SESSION_WAIT;
    proxy_registration_make_request(r);
    proxy_registration_ask(r, RPC_PATH(Lease, LeaseRevoke),
                           REGISTRATION_LEAVE_MS, false, registration_on_left);
    return true;
}

/* ---- interface ---- */

struct registration *registration_new(const struct registration_config *c)
{
    struct registration *r = mem_zalloc(sizeof *r);
    r->config = *c;
    r->loop = upstream_loop(c->upstream);
    buf_init(&r->key, UINT32_MAX);
    buf_init(&r->value, UINT32_MAX);
    buf_init(&r->request, UINT32_MAX);
    name_space_key(c->name_space, slice_str(c->prefix), &r->key);
    buf_append_str(&r->key, "/");
    buf_append_str(&r->key, c->address);
    registry_value(c->address, c->name, &r->value);
    r->timer = timer_new(r->loop, registration_next_step, r);
    timer_start(r->timer, 0, 0);
    return r;
}

void registration_free(struct registration *r)
{
    if (r == NULL) {
        return;
    }
    if (r->call) {
        upstream_cancel(r->call);
    }
    timer_free(r->timer);
    buf_release(&r->key);
    buf_release(&r->value);
    buf_release(&r->request);
    free(r);
}
