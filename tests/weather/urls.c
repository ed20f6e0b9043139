/* Clients of keys as URLs. Each request goes to a random member; an etcd
 * answers 404. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/mem.h"
#include "client.h"
#include "httpclient/httpclient.h"
#include "net/net.h"

enum {
    TTL_S = 5,
    HOLD_MS = 300,
    PAUSE_MS = 60,
    REQUEST_MS = 2000,
    LOCK_MS = 8000, /* longer than the lock's lifetime */
};

struct session {
    struct client *k;
    struct loop *loop;
    struct httpclient *http;
    /* The last response: */
    int status; /* 0: none */
    int64_t etag;
    char body[64];
};

static void on_response(void *ctx, const struct httpclient_response *r)
{
    struct session *s = ctx;
    const char *etag = httpclient_header(r, "ETag");
    s->status = r->err ? 0 : r->status;
    s->etag = *etag ? strtoll(etag + 1, NULL, 10) : 0;
    snprintf(s->body, sizeof s->body, "%.*s", (int)r->body.size,
             r->body.size ? (const char *)r->body.data : "");
    s->body[strcspn(s->body, "\n")] = '\0';
    loop_stop(s->loop);
}

/* Takes over `path`. `header` may be NULL. Returns the status. */
static int request(struct session *s, const char *method, char *path,
                   const char *header, const char *body)
{
    size_t member = rng_below(&s->k->rng, cofre_endpoint_count(s->k->c));
    char *url =
        mem_printf("http://%s%s", cofre_endpoint(s->k->c, member), path);
    const char *const headers[] = {header, authorization(), NULL};
    const struct httpclient_request r = {
        .method = method,
        .url = url,
        .headers = header ? headers : headers + 1,
        .body = slice_str(body),
        .timeout_ms = strstr(path, "?lock") ? LOCK_MS : REQUEST_MS,
        .response_bytes_max = 4096,
        .done = on_response,
        .ctx = s,
    };
    httpclient_send(s->http, &r);
    loop_run(s->loop);
    s->k->failures += s->status == 0 || s->status >= 500;
    free(url);
    free(path);
    return s->status;
}

static char *path_of(uint32_t key, const char *query)
{
    return mem_printf("/kv/w/%08" PRIu32 "%s", key, query);
}

static void record(struct session *s, struct call call)
{
    call.end_us = now_us();
    call.revision = s->etag;
    calls_add(&s->k->calls, call);
}

/* A value has its own revision as ETag and not the store's, so it is checked as
 * a read of the past. */
static void swap(struct session *s)
{
    uint32_t key = (uint32_t)rng_below(&s->k->rng, HOT);
    uint64_t start_us = now_us();
    char header[64] = "If-None-Match: *", value[24];
    int64_t expected = 0;
    if (request(s, "GET", path_of(key, ""), NULL, "") == 200) {
        expected = s->etag;
        record(s, (struct call){.kind = CALL_PAST,
                                .key = key,
                                .value = strtoull(s->body, NULL, 16),
                                .changed = expected,
                                .at = expected,
                                .start_us = start_us});
        snprintf(header, sizeof header, "If-Match: \"%" PRId64 "\"", expected);
    }
    struct call call = {.kind = CALL_SWAP,
                        .key = key,
                        .value = new_value(s->k),
                        .expected = expected,
                        .start_us = now_us()};
    snprintf(value, sizeof value, "%016" PRIx64, call.value);
    if (request(s, "PUT", path_of(key, ""), header, value) == 204) {
        record(s, call);
    }
}

static void increment(struct session *s)
{
    struct call call = {
        .kind = CALL_INCREMENT, .key = COUNTER, .start_us = now_us()};
    int status = request(s, "POST", path_of(COUNTER, "?increment"), NULL, "");
    if (status == 200) {
        call.value = strtoull(s->body, NULL, 16);
        record(s, call);
    } else if (status == 409) {
        printf("an increment was refused: %s\n", s->body);
        exit(1);
    }
}

/* Competes with the clients of gRPC. The time of the grant is unknown here, so
 * the lifetime is counted from a renewal. */
static void hold(struct session *s)
{
    const char *wait = rng_below(&s->k->rng, 2) ? "true" : "false";
    if (request(s, "POST",
                mem_printf("/kv/lock?lock&ttl=%d&wait=%s", TTL_S, wait), NULL,
                "") != 200) {
        return;
    }
    char *path = mem_strdup(s->body);
    struct call call = {.kind = CALL_LOCK, .start_us = now_us()};
    const uint64_t until_us = call.start_us + TTL_S * 1000000ULL;
    if (request(s, "POST", mem_printf("%s?renew", path), NULL, "") == 204) {
        nap(rng_below(&s->k->rng, HOLD_MS));
        call.end_us = now_us() < until_us ? now_us() : until_us;
        calls_add(&s->k->calls, call);
    }
    for (int i = 0;
         i < 5 && request(s, "DELETE", mem_strdup(path), NULL, "") != 204;
         i++) {
    }
    free(path);
}

static void repeat(struct client *k, void (*act)(struct session *s))
{
    struct session s = {.k = k};
    if (loop_new(&s.loop) != 0) {
        perror("clients");
        exit(1);
    }
    s.http = httpclient_new(s.loop);
    while (!is_over()) {
        act(&s);
        nap(PAUSE_MS);
    }
    httpclient_free(s.http);
    loop_free(s.loop);
}

static void change(struct session *s)
{
    (rng_below(&s->k->rng, 3) ? increment : swap)(s);
}

void *url_writer(void *ctx)
{
    repeat(ctx, change);
    return NULL;
}

void *url_locker(void *ctx)
{
    repeat(ctx, hold);
    return NULL;
}
