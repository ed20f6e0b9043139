/*
 * Keeps a lease alive over a LeaseKeepAlive stream, with a request every third
 * of its TTL. If the stream fails, another one is opened to the next endpoint,
 * for as long as the lease is guaranteed to exist.
 *
 * The leader restarts the TTL when it receives a request, and its response may
 * be delayed. The client therefore counts the TTL from the moment it sent the
 * request: the holder of a lock learns that it lost the lock before another
 * client can acquire it.
 */
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "client.h"
#include "proto/proto.h"

enum {
    RETRY_MS = 500,
    FIRST_ANSWER_MS = 1000,
    UNANSWERED_MAX = 4, /* the stream is then considered lost */
};

struct cofre_keeper {
    struct cofre *client;
    int64_t id;
    struct grpc_client_call *call; /* NULL: no stream is open */
    struct timer *timer;
    int unanswered; /* requests on this stream without a response */
    uint64_t sent_ns[UNANSWERED_MAX]; /* when each was sent, oldest first */
    bool was_accepted;
    size_t refusals; /* by learners, before the first response */
    struct client_login login;
    uint64_t end_ns; /* the lease is guaranteed to exist until then */
    bool is_over;
    bool keeps_running; /* the lease's end does not stop cofre_run() */
    bool is_expiry_rechecked;
    void (*on_answer)(void *ctx, const ProtobufCMessage *m, int64_t ttl_s);
    void (*on_over)(void *ctx, int code, const char *text);
    void *ctx;
};

static void keeper_end(struct cofre_keeper *k, int code, const char *text)
{
    if (k->is_over) {
        return;
    }
    k->is_over = true;
    timer_stop(k->timer);
    if (!k->keeps_running) {
        cofre_stop(k->client);
    }
    if (k->on_over) {
        k->on_over(k->ctx, code, text);
    }
}

/* Runs keeper_renew() after `ms`, or at k->end_ns if that is earlier. */
static void keeper_schedule(struct cofre_keeper *k, uint64_t ms)
{
    uint64_t now_ns = loop_now_ns(k->client->loop);
    uint64_t left_ms = k->end_ns > now_ns ? (k->end_ns - now_ns) / 1000000 : 0;
    timer_start(k->timer, ms < left_ms ? ms : left_ms, 0);
}

static void keeper_message(void *ctx, struct slice message)
{
    struct cofre_keeper *k = ctx;
    struct cofre *c = k->client; /* the callback may free the keeper */
    struct arena arena;
    client_enter(c);
    arena_init(&arena);
    ProtobufCAllocator allocator = grpc_arena_allocator(&arena);
    Pb__LeaseKeepAliveResponse *m = pb__lease_keep_alive_response__unpack(
        &allocator, message.size, message.data);
    if (!m) {
        keeper_end(k, COFRE_INTERNAL, "cannot decode a response");
    } else if (m->ttl <= 0) {
        keeper_end(k, COFRE_NOT_FOUND, PROTO_LEASE_NOT_FOUND_TEXT);
    } else if (!k->is_over) {
        uint64_t ttl_ms = (uint64_t)m->ttl * 1000;
        if (k->unanswered > 0) { /* responses arrive in the order of requests */
            k->end_ns = k->sent_ns[0] + ttl_ms * 1000000;
            k->unanswered--;
            memmove(k->sent_ns, k->sent_ns + 1,
                    (size_t)k->unanswered * sizeof k->sent_ns[0]);
        }
        k->was_accepted = true;
        k->is_expiry_rechecked = false;
        k->login.login_count = 0;
        keeper_schedule(k, ttl_ms / 3);
        if (k->on_answer) {
            k->on_answer(k->ctx, &m->base, m->ttl);
        }
    }
    arena_release(&arena);
    client_leave(c);
}

static void keeper_use_next_endpoint(struct cofre_keeper *k)
{
    struct cofre *c = k->client;
    c->current = (c->current + 1) % c->endpoint_count;
    k->unanswered = 0;
}

static void keeper_resume(struct cofre_keeper *k, int code, const char *text)
{
    if (!client_may_resume(k->client, code, text,
                           k->was_accepted ? NULL : &k->refusals)) {
        keeper_end(k, code, text);
    } else if (!k->is_over) {
        keeper_use_next_endpoint(k);
        /* A server that restarts refuses connections immediately while others
         * are available: all endpoints are tried within RETRY_MS. */
        keeper_schedule(k, RETRY_MS / k->client->endpoint_count);
    }
}

static void keeper_status(void *ctx, enum grpc_code code, const char *text)
{
    struct cofre_keeper *k = ctx;
    struct cofre *c = k->client;
    client_enter(c);
    k->call = NULL;
    if (k->is_over || !client_login_renew(&k->login, text)) {
        keeper_resume(k, (int)code, text);
    } else {
        k->unanswered = 0;
        /* Only the lease's expiry is scheduled; the end of the login schedules
         * the next request. */
        keeper_schedule(k, UINT64_MAX);
    }
    client_leave(c);
}

static void keeper_login_done(void *ctx, int code, const char *text)
{
    struct cofre_keeper *k = ctx;
    if (code == COFRE_OK) {
        keeper_schedule(k, 0);
    } else {
        keeper_resume(k, code, text);
    }
}

static void keeper_open_stream(struct cofre_keeper *k)
{
    static const struct grpc_client_handler handler = {
        .on_message = keeper_message,
        .on_status = keeper_status,
    };
    const char *metadata[CLIENT_METADATA_COUNT];
    client_metadata(k->client, true, metadata);
    k->login.token_serial = k->client->token_serial;
    k->call = grpc_client_start(client_channel(k->client, k->client->current),
                                RPC_PATH(Lease, LeaseKeepAlive), metadata, 0,
                                &handler, k);
}

/* Sends a keep-alive request, and schedules another one in case no response
 * arrives. */
static void keeper_renew(void *ctx)
{
    struct cofre_keeper *k = ctx;
    Pb__LeaseKeepAliveRequest request = PB__LEASE_KEEP_ALIVE_REQUEST__INIT;
    uint64_t now_ns = loop_now_ns(k->client->loop);
    k->client->is_due = true;
    if (now_ns + 1000000 > k->end_ns) { /* less than a timer's resolution */
        if (k->unanswered > 0 && !k->is_expiry_rechecked) {
            /* The process may have been suspended while a response arrived; the
             * loop's next pass reads it. */
            k->is_expiry_rechecked = true;
            timer_start(k->timer, 1, 0);
            return;
        }
        keeper_end(k, COFRE_DEADLINE_EXCEEDED, "the lease has expired");
        return;
    }
    request.id = k->id;
    if (k->call && k->unanswered >= UNANSWERED_MAX) {
        grpc_client_cancel(k->call);
        k->call = NULL;
        keeper_use_next_endpoint(k);
    }
    if (!k->call) {
        keeper_open_stream(k);
    }
    k->sent_ns[k->unanswered++] = now_ns;
    grpc_client_send(k->call, &request.base);
    keeper_schedule(k, RETRY_MS);
}

static struct cofre_keeper *lib_keeper_new(
    struct cofre *c, int64_t id, uint64_t end_ns,
    void (*on_answer)(void *ctx, const ProtobufCMessage *m, int64_t ttl_s),
    void (*on_over)(void *ctx, int code, const char *text), void *ctx)
{
    struct cofre_keeper *k = mem_zalloc(sizeof *k);
    k->client = c;
    k->id = id;
    k->on_answer = on_answer;
    k->on_over = on_over;
    k->ctx = ctx;
    k->login = (struct client_login){
        .client = c, .on_done = keeper_login_done, .ctx = k};
    k->end_ns = end_ns;
    k->timer = timer_new(c->loop, keeper_renew, k);
    uv_update_time(loop_uv(c->loop));
    client_wake(c);
    keeper_renew(k);
    return k;
}

struct cofre_keeper *
cofre_keeper_new(struct cofre *c, int64_t id, int64_t ttl_s,
                 void (*on_answer)(void *ctx, const struct ProtobufCMessage *m,
                                   int64_t ttl_s),
                 void (*on_over)(void *ctx, int code, const char *text),
                 void *ctx)
{
    uint64_t first_ms = ttl_s > 0 ? (uint64_t)ttl_s * 1000
                                  : c->dial_timeout_ms + FIRST_ANSWER_MS;
    return lib_keeper_new(c, id, loop_now_ns(c->loop) + first_ms * 1000000,
                          on_answer, on_over, ctx);
}

struct cofre_keeper *
client_keeper_new(struct cofre *c, int64_t id, int64_t ttl_s, uint64_t sent_ns,
                  void (*on_over)(void *ctx, int code, const char *text),
                  void *ctx)
{
    struct cofre_keeper *k = lib_keeper_new(
        c, id, sent_ns + (uint64_t)ttl_s * 1000000000, NULL, on_over, ctx);
    k->keeps_running = true;
    return k;
}

uint64_t client_keeper_left_ms(const struct cofre_keeper *k)
{
    uint64_t now_ns = loop_now_ns(k->client->loop);
    return k->is_over || now_ns >= k->end_ns ? 0
                                             : (k->end_ns - now_ns) / 1000000;
}

void cofre_keeper_free(struct cofre_keeper *k)
{
    if (!k || client_is_forked(k->client)) {
        return;
    }
    client_wake(k->client);
    if (k->call) {
        grpc_client_cancel(k->call);
    }
    client_login_cancel(&k->login);
    timer_free(k->timer);
    free(k);
}
