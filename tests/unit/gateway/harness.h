/* A gateway with a small gRPC server, for tests of calls over HTTP. */
#ifndef GATEWAY_TEST_HARNESS_H
#define GATEWAY_TEST_HARNESS_H

#include "../test.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/err.h"
#include "base/mem.h"
#include "gateway/gateway.h"
#include "proto/rpc.pb-c.h"

enum { MESSAGE_MAX = 4096, FLOOD_MESSAGES = 2000 };

struct fixture {
    struct loop *loop;
    struct grpc_server *server;
    struct gateway *gateway;
    struct timer *guard;
    struct grpc_call *held;
    int ends;      /* ended calls of the server */
    int half_ends; /* streams that the client has half-closed */
    int flooded;   /* messages sent by the flood so far */
    char metadata[256];
    char address[64]; /* the client's address as seen by the server */
    uint64_t deadline_ns;
};

static struct fixture *fixture;

struct answer {
    bool is_held;
    struct gateway_call *call;
    int status;
    bool is_stream;
    int heads, ends;
    char headers[512];
    struct buf body;
};

/* ---- the server ---- */

static void note_metadata(struct grpc_call *c)
{
    static const char *const keys[] = {
        "authorization", "grpcgateway-accept", "grpcgateway-authorization",
        "x-y",           API_RENEWAL_KEY,      "te",
        "host"};
    struct slice address = grpc_call_address(c);
    snprintf(fixture->address, sizeof fixture->address, "%.*s",
             (int)address.size, (const char *)address.data);
    fixture->metadata[0] = '\0';
    size_t n = 0;
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) {
        struct slice v = grpc_call_metadata(c, keys[i]);
        if (v.data) {
            n += (size_t)snprintf(fixture->metadata + n,
                                  sizeof fixture->metadata - n, "%s=%.*s;",
                                  keys[i], (int)v.size, (const char *)v.data);
        }
    }
}

/* Returns the key in a key-value pair, and its length as the count. */
static void m_range(struct grpc_call *c, struct slice m)
{
    note_metadata(c);
    fixture->deadline_ns = grpc_call_deadline_ns(c);
    Pb__RangeRequest *rq = grpc_unpack(c, &pb__range_request__descriptor, m);
    if (rq == NULL) {
        return;
    }
    Pb__KeyValue kv = PB__KEY_VALUE__INIT;
    Pb__KeyValue *kvs[] = {&kv};
    Pb__RangeResponse r = PB__RANGE_RESPONSE__INIT;
    kv.key = rq->key;
    r.n_kvs = 1;
    r.kvs = kvs;
    r.count = (int64_t)rq->key.len;
    grpc_reply(c, &r.base);
}

static void m_put(struct grpc_call *c, struct slice m)
{
    grpc_finish(c, (enum grpc_code)m.data[m.size - 1], "as \"you\" said");
}

/* Keeps the call, which the test may answer. */
static void m_delete(struct grpc_call *c, struct slice m)
{
    fixture->held = c;
}

static void m_watch(struct grpc_call *c, struct slice m)
{
    fixture->held = c;
    Pb__WatchResponse r = PB__WATCH_RESPONSE__INIT;
    r.created = true;
    r.watch_id = (int64_t)m.size;
    grpc_send(c, &r.base);
}

static void m_watch_half(struct grpc_call *c)
{
    fixture->half_ends++;
}

static void m_keep_alive(struct grpc_call *c, struct slice m)
{
    Pb__LeaseKeepAliveResponse r = PB__LEASE_KEEP_ALIVE_RESPONSE__INIT;
    r.ttl = 5;
    grpc_send(c, &r.base);
}

static void m_keep_alive_half(struct grpc_call *c)
{
    grpc_finish(c, GRPC_OK, NULL);
}

static void flood(struct grpc_call *c)
{
    uint8_t blob[8192] = {0};
    Pb__SnapshotResponse r = PB__SNAPSHOT_RESPONSE__INIT;
    r.blob = (ProtobufCBinaryData){sizeof blob, blob};
    while (fixture->flooded < FLOOD_MESSAGES) {
        grpc_send(c, &r.base);
        fixture->flooded++;
        if (grpc_call_queued(c) > 65536) {
            grpc_call_on_drain(c, 32768, flood);
            return;
        }
    }
    grpc_finish(c, GRPC_OK, NULL);
}

static void m_snapshot(struct grpc_call *c, struct slice m)
{
    flood(c);
}

static void m_authenticate(struct grpc_call *c, struct slice m)
{
    Pb__AuthenticateResponse r = PB__AUTHENTICATE_RESPONSE__INIT;
    char token[] = "token";
    r.token = token;
    grpc_reply(c, &r.base);
}

static void m_end(struct grpc_call *c)
{
    fixture->ends++;
    if (fixture->held == c) {
        fixture->held = NULL;
    }
}

static const struct grpc_method methods[] = {
    {"/etcdserverpb.Auth/Authenticate", GRPC_UNARY, m_authenticate, NULL, m_end,
     NULL},
    {"/etcdserverpb.KV/Range", GRPC_UNARY, m_range, NULL, m_end, NULL},
    {"/etcdserverpb.KV/Put", GRPC_UNARY, m_put, NULL, m_end, NULL},
    {"/etcdserverpb.KV/DeleteRange", GRPC_UNARY, m_delete, NULL, m_end, NULL},
    {"/etcdserverpb.Watch/Watch", GRPC_BIDI_STREAM, m_watch, m_watch_half,
     m_end, NULL},
    {"/etcdserverpb.Lease/LeaseKeepAlive", GRPC_BIDI_STREAM, m_keep_alive,
     m_keep_alive_half, m_end, NULL},
    {"/etcdserverpb.Maintenance/Snapshot", GRPC_SERVER_STREAM, m_snapshot, NULL,
     m_end, NULL},
};

/* ---- the answers ---- */

static void on_head(void *ctx, int status, const char *const *headers,
                    bool is_stream)
{
    struct answer *a = ctx;
    a->heads++;
    a->status = status;
    a->is_stream = is_stream;
    size_t n = 0;
    for (size_t i = 0; headers[i]; i += 2) {
        n += (size_t)snprintf(a->headers + n, sizeof a->headers - n, "%s: %s\n",
                              headers[i], headers[i + 1]);
    }
}

static void on_body(void *ctx, struct slice data)
{
    struct answer *a = ctx;
    assert_int_equal(a->heads, 1);
    buf_append_slice(&a->body, data);
}

static void on_end(void *ctx, bool is_complete)
{
    struct answer *a = ctx;
    a->ends++;
    a->call = NULL;
    uv_stop(loop_uv(fixture->loop));
}

static void on_hold(void *ctx, bool is_held)
{
    ((struct answer *)ctx)->is_held = is_held;
}

static const struct admin_api_handler handler = {on_head, on_body, on_end,
                                                 on_hold};

/* ---- the tests' tools ---- */

static void on_guard(void *ctx)
{
    fail_msg("nothing happens");
}

static void turn(void)
{
    uv_run(loop_uv(fixture->loop), UV_RUN_ONCE);
}

static const char *const no_headers[] = {NULL};

static void begin(struct answer *a, const char *method, const char *path,
                  const char *const *headers)
{
    *a = (struct answer){.body = BUF_INIT(64 << 20)};
    a->call = gateway_start(fixture->gateway, method, path, "192.0.2.1:1",
                            headers, &handler, a);
}

/* Sends a complete request. Returns the response's body with a terminating
 * zero. */
static const char *ask(struct answer *a, const char *path, const char *text,
                       const char *const *headers)
{
    begin(a, "POST", path, headers);
    gateway_body(a->call, slice_str(text));
    gateway_body_end(a->call);
    while (a->ends == 0) {
        turn();
    }
    assert_int_equal(a->heads, 1);
    assert_int_equal(a->ends, 1);
    buf_append_byte(&a->body, 0);
    return (const char *)a->body.data;
}

static void done(struct answer *a)
{
    buf_release(&a->body);
}

static int setup(void **state)
{
    struct fixture *f = mem_zalloc(sizeof *f);
    fixture = f;
    assert_int_equal(loop_new(&f->loop), 0);
    f->guard = timer_new(f->loop, on_guard, NULL);
    timer_start(f->guard, HANG_MS, 0);
    struct grpc_server_config sc = {
        .message_bytes_max = MESSAGE_MAX,
        .concurrent_streams_max = UINT32_MAX,
        .methods = methods,
        .method_count = sizeof methods / sizeof *methods,
    };
    f->server = grpc_server_new(f->loop, &sc);
    struct gateway_config gc = {
        .loop = f->loop, .server = f->server, .message_bytes_max = MESSAGE_MAX};
    f->gateway = gateway_new(&gc);
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = fixture;
    gateway_free(f->gateway);
    grpc_server_free(f->server);
    timer_free(f->guard);
    loop_free(f->loop);
    free(f);
    return 0;
}

#define T(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

#endif
