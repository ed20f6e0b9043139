/*
 * Streams on which a client sends far more requests than the server answers at
 * a time. The server has to slow the client down and may not end the stream:
 *   bursts URL,...        of the members, each of which gets all bursts
 * Closes with "N passed, M failed".
 */
#include <stdio.h>
#include <stdlib.h>

#include "../lib/channel.h"
#include "base/mem.h"
#include "grpc/grpc.h"
#include "proto/rpc.pb-c.h"

enum {
    LEASES = 10000,
    GRANTS = 1000, /* at a time */
    WATCHES = 200000,
    WAIT_MS = 120000
};

static struct {
    struct loop *loop;
    struct grpc_channel *channel;
    struct timer *guard;
    bool timed_out;
    int granted, passed, failed;
} t;

/* One stream, and what was answered on it. */
struct burst {
    int answered;
    bool has_ended;
    char status[200];
};

static void on_guard(void *ctx)
{
    t.timed_out = true;
}

static void wait_for(const int *count, int wanted, const bool *has_ended)
{
    int seen = -1;
    while (*count < wanted && !t.timed_out && !(has_ended && *has_ended)) {
        if (*count != seen) { /* the limit is for a time without progress */
            seen = *count;
            timer_start(t.guard, WAIT_MS, 0);
        }
        uv_run(loop_uv(t.loop), UV_RUN_ONCE);
    }
    timer_stop(t.guard);
}

static void burst_status(void *ctx, enum grpc_code code, const char *text)
{
    struct burst *b = ctx;
    b->has_ended = true;
    snprintf(b->status, sizeof b->status, ": %s %s", grpc_code_name(code),
             text ? text : "");
}

static void burst_check(const char *url, const char *what, struct burst *b,
                        int wanted)
{
    bool holds = b->answered == wanted;
    printf("%s %s: %d of %d %s%s\n", holds ? "ok    " : "not ok", url,
           b->answered, wanted, what, b->status);
    fflush(stdout);
    t.passed += holds;
    t.failed += !holds;
}

/* ---- leases ---- */

static void grant_message(void *ctx, struct slice message)
{
}

static void grant_status(void *ctx, enum grpc_code code, const char *text)
{
    t.granted += code == GRPC_OK;
}

static void grant_leases(void)
{
    static const struct grpc_client_handler h = {grant_message, grant_status};
    for (int i = 0; i < LEASES; i++) {
        Pb__LeaseGrantRequest q = PB__LEASE_GRANT_REQUEST__INIT;
        q.id = i + 1;
        q.ttl = 3600;
        struct grpc_client_call *c = grpc_client_start(
            t.channel, "/etcdserverpb.Lease/LeaseGrant", NULL, 0, &h, NULL);
        grpc_client_send(c, &q.base);
        grpc_client_half_close(c);
        if ((i + 1) % GRANTS == 0) {
            wait_for(&t.granted, i + 1, NULL);
        }
    }
}

/* Counts answers in the order of the requests, with a TTL. */
static void renewal_message(void *ctx, struct slice message)
{
    struct burst *b = ctx;
    Pb__LeaseKeepAliveResponse *r =
        pb__lease_keep_alive_response__unpack(NULL, message.size, message.data);
    b->answered += r && r->ttl > 0 && r->id == b->answered + 1;
    pb__lease_keep_alive_response__free_unpacked(r, NULL);
}

static void renew(const char *url, int count)
{
    static const struct grpc_client_handler h = {renewal_message, burst_status};
    struct burst b = {0};
    struct grpc_client_call *c = grpc_client_start(
        t.channel, "/etcdserverpb.Lease/LeaseKeepAlive", NULL, 0, &h, &b);
    for (int i = 0; i < count; i++) {
        Pb__LeaseKeepAliveRequest q = PB__LEASE_KEEP_ALIVE_REQUEST__INIT;
        q.id = i + 1;
        grpc_client_send(c, &q.base);
    }
    wait_for(&b.answered, count, &b.has_ended);
    burst_check(url, "leases renewed", &b, count);
    if (!b.has_ended) {
        grpc_client_cancel(c);
    }
}

/* ---- watches ---- */

static void created_message(void *ctx, struct slice message)
{
    struct burst *b = ctx;
    Pb__WatchResponse *r =
        pb__watch_response__unpack(NULL, message.size, message.data);
    b->answered += r && r->created && !r->canceled;
    pb__watch_response__free_unpacked(r, NULL);
}

static void create_watches(const char *url)
{
    static const struct grpc_client_handler h = {created_message, burst_status};
    struct burst b = {0};
    struct grpc_client_call *c = grpc_client_start(
        t.channel, "/etcdserverpb.Watch/Watch", NULL, 0, &h, &b);
    for (int i = 0; i < WATCHES; i++) {
        Pb__WatchRequest q = PB__WATCH_REQUEST__INIT;
        Pb__WatchCreateRequest create = PB__WATCH_CREATE_REQUEST__INIT;
        char key[16];
        create.key.data = (uint8_t *)key;
        create.key.len = (size_t)snprintf(key, sizeof key, "k%d", i % 1000);
        q.request_union_case = PB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
        q.create_request = &create;
        grpc_client_send(c, &q.base);
    }
    wait_for(&b.answered, WATCHES, &b.has_ended);
    burst_check(url, "watches created", &b, WATCHES);
    if (!b.has_ended) {
        grpc_client_cancel(c);
    }
}

int main(int argc, char **argv)
{
    if (argc != 2) {
        fputs("usage: bursts URL,...\n", stderr);
        return 2;
    }
    loop_new(&t.loop);
    t.guard = timer_new(t.loop, on_guard, NULL);
    for (char *one = strtok(argv[1], ","); one; one = strtok(NULL, ",")) {
        struct url url;
        if (url_parse(one, &url) != 0) {
            fprintf(stderr, "not a URL: %s\n", one);
            return 2;
        }
        t.channel = channel_to(t.loop, &url);
        if (t.granted == 0) {
            grant_leases();
        }
        renew(one, LEASES / 2);
        renew(one, LEASES);
        create_watches(one);
        grpc_channel_free(t.channel);
    }
    printf("%d passed, %d failed\n", t.passed, t.failed + t.timed_out);
    return t.failed != 0;
}
