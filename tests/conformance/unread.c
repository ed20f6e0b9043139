/*
 * Clients that request far more than the server's memory and never read it:
 *   unread URL
 * Meanwhile another client has to be served. Closes with "N passed, M failed".
 */
#include <fcntl.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "../lib/channel.h"
#include "base/mem.h"
#include "grpc/grpc.h"
#include "proto/rpc.pb-c.h"

enum {
    VALUE_BYTES = 1 << 20,
    CLIENTS = 3,
    RANGES = 500,       /* number of ranges of each client */
    JSON_CLIENTS = 400, /* with one range each */
    JSON_ROUNDS = 2,    /* ranges of the value in one JSON response */
    WAIT_MS = 300000,   /* ends a test that hangs */
    GETS = 5,           /* number of gets of the client that reads */
};

static struct {
    struct loop *loop;
    struct grpc_channel *channel; /* used by the client that reads */
    struct timer *guard;
    bool timed_out;
    int answered, refused;
    int passed, failed;
} t;

static void on_guard(void *ctx)
{
    t.timed_out = true;
}

static void unread_message(void *ctx, struct slice message)
{
}

static void unread_status(void *ctx, enum grpc_code code, const char *text)
{
}

static void served_status(void *ctx, enum grpc_code code, const char *text)
{
    t.answered += code == GRPC_OK;
    t.refused += code != GRPC_OK;
    if (code != GRPC_OK) {
        printf("       %s\n", text ? text : grpc_code_name(code));
    }
}

static void call(struct grpc_channel *ch, const char *path,
                 const ProtobufCMessage *request,
                 const struct grpc_client_handler *h)
{
    struct grpc_client_call *c = grpc_client_start(ch, path, NULL, 0, h, NULL);
    grpc_client_send(c, request);
    grpc_client_half_close(c);
}

static void range(struct grpc_channel *ch, const char *path,
                  const struct grpc_client_handler *h)
{
    Pb__RangeRequest q = PB__RANGE_REQUEST__INIT;
    q.key.data = (uint8_t *)(uintptr_t) "big";
    q.key.len = 3;
    call(ch, path, &q.base, h);
}

/* One call after the other. */
static void check_service(const char *after)
{
    static const struct grpc_client_handler h = {unread_message, served_status};
    static uint8_t value[VALUE_BYTES];
    t.answered = t.refused = 0;
    timer_start(t.guard, WAIT_MS, 0);
    for (int i = 0; i < GETS && !t.timed_out; i++) {
        Pb__PutRequest put = PB__PUT_REQUEST__INIT;
        put.key.data = (uint8_t *)(uintptr_t) "big";
        put.key.len = 3;
        put.value.data = value;
        put.value.len = VALUE_BYTES;
        call(t.channel, "/etcdserverpb.KV/Put", &put.base, &h);
        range(t.channel, "/etcdserverpb.KV/Range", &h);
        while (t.answered + t.refused < 2 * (i + 1) && !t.timed_out) {
            uv_run(loop_uv(t.loop), UV_RUN_ONCE);
        }
    }
    timer_stop(t.guard);
    bool holds = t.answered == 2 * GETS;
    printf("%s another client is served %s\n", holds ? "ok    " : "not ok",
           after);
    if (!holds) {
        printf("       %d of %d calls answered, %d refused\n", t.answered,
               2 * GETS, t.refused);
    }
    fflush(stdout);
    t.passed += holds;
    t.failed += !holds;
}

static void over_grpc(const struct url *url, const char *path,
                      const char *after)
{
    static const struct grpc_client_handler h = {unread_message, unread_status};
    struct grpc_channel *clients[CLIENTS];
    for (int i = 0; i < CLIENTS; i++) {
        clients[i] = channel_to(t.loop, url);
        for (int k = 0; k < RANGES; k++) {
            range(clients[i], path, &h);
        }
        /* The requests are sent, and nothing is read. */
        grpc_channel_pause(clients[i], true);
    }
    check_service(after);
    for (int i = 0; i < CLIENTS; i++) {
        grpc_channel_free(clients[i]);
    }
}

static void over_json(const struct url *url)
{
    static const char request[] =
        "POST /v3/kv/txn HTTP/1.1\r\nHost: x\r\nContent-Length: %zu\r\n\r\n%s";
    static const char get[] = "{\"requestRange\":{\"key\":\"Ymln\"}}";
    struct sockaddr_in to = {.sin_family = AF_INET,
                             .sin_port = htons((uint16_t)url->address.port),
                             .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    struct buf body = BUF_INIT(4096);
    int fds[JSON_CLIENTS];
    buf_append_str(&body, "{\"success\":[");
    for (int i = 0; i < JSON_ROUNDS; i++) {
        buf_printf(&body, "%s%s", i ? "," : "", get);
    }
    buf_append_str(&body, "]}");
    size_t size = body.size;
    for (int i = 0; i < JSON_CLIENTS; i++) {
        fds[i] = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
        if (connect(fds[i], (struct sockaddr *)&to, sizeof to) == 0) {
            dprintf(fds[i], request, size, buf_text(&body));
        }
    }
    buf_release(&body);
    check_service("while clients do not read their JSON");
    for (int i = 0; i < JSON_CLIENTS; i++) {
        close(fds[i]);
    }
}

int main(int argc, char **argv)
{
    struct url url;
    if (argc != 2 || url_parse(argv[1], &url) != 0) {
        fputs("usage: unread URL\n", stderr);
        return 2;
    }
    loop_new(&t.loop);
    t.guard = timer_new(t.loop, on_guard, NULL);
    t.channel = channel_to(t.loop, &url);
    check_service("at first");
    over_grpc(&url, "/etcdserverpb.KV/Range",
              "while clients do not read their ranges");
    over_grpc(&url, "/etcdserverpb.KV/RangeStream",
              "while clients do not read their streams");
    over_json(&url);
    printf("%d passed, %d failed\n", t.passed, t.failed);
    return t.failed != 0;
}
