/* Retry rules and request metadata; synchronous calls. */
#include "base/version.h"
#include "client.h"
#include "proto/proto.h"

static bool call_may_find_voter(const struct cofre *c, const char *text,
                                size_t *refusals)
{
    return proto_is_learner_text(text) &&
           (!refusals || ++*refusals < c->endpoint_count);
}

bool client_may_try_next(const struct cofre *c, enum grpc_end end,
                         const char *text, size_t *refusals)
{
    return end == GRPC_NEVER_SENT || end == GRPC_REFUSED ||
           call_may_find_voter(c, text, refusals);
}

bool client_may_resume(const struct cofre *c, int code, const char *text,
                       size_t *refusals)
{
    return code == GRPC_UNAVAILABLE || code == GRPC_INTERNAL ||
           code == GRPC_OK || call_may_find_voter(c, text, refusals);
}

bool client_is_read(const char *path)
{
    static const char *const reads[] = {
        RPC_PATH(KV, Range),           RPC_PATH(Lease, LeaseTimeToLive),
        RPC_PATH(Lease, LeaseLeases),  RPC_PATH(Cluster, MemberList),
        RPC_PATH(Maintenance, Status), RPC_PATH(Maintenance, HashKV),
        RPC_PATH(Auth, AuthStatus),    RPC_PATH(Auth, UserGet),
        RPC_PATH(Auth, UserList),      RPC_PATH(Auth, RoleGet),
        RPC_PATH(Auth, RoleList),      CLIENT_AUTHENTICATE,
    };
    for (size_t i = 0; i < sizeof reads / sizeof *reads; i++) {
        if (strcmp(path, reads[i]) == 0) {
            return true;
        }
    }
    return false;
}

size_t client_metadata(const struct cofre *c, bool require_leader,
                       const char *ret_metadata[CLIENT_METADATA_COUNT])
{
    size_t n = 0;
    ret_metadata[n++] = "client-api-version";
    ret_metadata[n++] = ETCD_SERIES;
    if (c->token) {
        ret_metadata[n++] = "token";
        ret_metadata[n++] = c->token;
    }
    if (require_leader && !c->streams_without_leader) {
        ret_metadata[n++] = "hasleader";
        ret_metadata[n++] = "true";
    }
    ret_metadata[n] = NULL;
    return n;
}

/* ---- synchronous calls ---- */

void client_on_waited(void *ctx, const struct cofre_result *r)
{
    struct client_wait *w = ctx;
    w->is_done = true;
    w->reply = cofre_reply_keep(r->reply);
    client_error(w->client, r->code, r->text);
    loop_stop(w->client->loop);
}

int client_wait(struct client_wait *w, struct cofre_task *t,
                struct cofre_reply **ret_reply)
{
    struct cofre *c = w->client;
    c->run_depth++;
    while (t && !w->is_done) {
        loop_run(c->loop);
    }
    c->run_depth--;
    client_wake(c);
    if (c->error_code == COFRE_OK && w->reply) {
        client_reply_give(w->reply, ret_reply);
    }
    return c->error_code;
}

struct cofre_task *cofre_call_async(struct cofre *c, const char *path,
                                    const ProtobufCMessage *request,
                                    const ProtobufCMessageDescriptor *answer,
                                    cofre_on_done *on_done, void *ctx)
{
    const struct client_method method = {
        .path = path,
        .answer = answer,
        .timeout_ms = c->call_timeout_ms,
        .on_done = on_done,
        .ctx = ctx,
    };
    return client_start(c, &method, request);
}

int cofre_call(struct cofre *c, const char *path,
               const ProtobufCMessage *request,
               const ProtobufCMessageDescriptor *answer,
               struct cofre_reply **ret_reply)
{
    struct client_wait w = {.client = c};
    return client_wait(
        &w, cofre_call_async(c, path, request, answer, client_on_waited, &w),
        ret_reply);
}

/* ---- streams ---- */

struct cofre_task *
cofre_stream_async(struct cofre *c, const char *path,
                   const ProtobufCMessage *request, bool half_close, bool timed,
                   const ProtobufCMessageDescriptor *answer,
                   bool (*on_message)(void *ctx, const ProtobufCMessage *m),
                   void *message_ctx, cofre_on_done *on_done, void *ctx)
{
    const struct client_method method = {
        .path = path,
        .answer = answer,
        .stays_open = !half_close,
        .timeout_ms = timed ? c->call_timeout_ms : 0,
        .on_message = on_message,
        .message_ctx = message_ctx,
        .on_done = on_done,
        .ctx = ctx,
    };
    return client_start(c, &method, request);
}

int cofre_stream(struct cofre *c, const char *path,
                 const ProtobufCMessage *request, bool half_close, bool timed,
                 const ProtobufCMessageDescriptor *answer,
                 bool (*on_message)(void *ctx, const ProtobufCMessage *m),
                 void *ctx)
{
    struct client_wait w = {.client = c};
    return client_wait(&w,
                       cofre_stream_async(c, path, request, half_close, timed,
                                          answer, on_message, ctx,
                                          client_on_waited, &w),
                       NULL);
}
