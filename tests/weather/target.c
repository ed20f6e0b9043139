/*
 * The target of a webhook for all keys. It refuses large bodies, fails some
 * requests before and some after it has processed them, and drops a POST whose
 * id it has seen, as receivers do.
 */
#include <arpa/inet.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/mem.h"
#include "client.h"
#include "http1/http1.h"

enum { BODY_BYTES_MAX = 4096, FAILURE_ONE_IN = 400 };

static struct {
    pthread_mutex_t mutex; /* guards `deliveries` */
    struct deliveries deliveries;
    atomic_bool has_last;
    int listener;
    struct rng rng;
    json_t *ids; /* the IDs of the processed POSTs */
} target = {.mutex = PTHREAD_MUTEX_INITIALIZER};

struct post {
    struct http1 http;
    struct buf body;
    bool is_complete;
};

static int on_head(void *ctx)
{
    return 0;
}

static int on_body(void *ctx, struct slice bytes)
{
    return buf_append_slice(&((struct post *)ctx)->body, bytes);
}

static int on_complete(void *ctx)
{
    ((struct post *)ctx)->is_complete = true;
    return 0;
}

static int64_t integer(const json_t *o, const char *name)
{
    return json_integer_value(json_object_get(o, name));
}

static void process(const char *id, const json_t *body)
{
    const json_t *gap = json_object_get(body, "gap"), *e;
    const char *state = strstr(id, "-keys-");
    struct delivery d = {.kind = state ? DELIVERY_KEY : DELIVERY_CHANGE,
                         .position =
                             state ? atoll(state + strlen("-keys-")) : 0};
    bool has_last = false;
    size_t i;
    pthread_mutex_lock(&target.mutex);
    if (gap) {
        deliveries_add(&target.deliveries,
                       (struct delivery){.kind = DELIVERY_GAP,
                                         .position = integer(gap, "after")});
    }
    json_array_foreach(json_object_get(body, "events"), i, e)
    {
        const char *key = json_string_value(json_object_get(e, "key"));
        const char *value = json_string_value(json_object_get(e, "value"));
        d.event =
            (struct event){.revision = integer(e, "revision"),
                           .key = (uint32_t)atol(key + strlen("w/")),
                           .value = value ? strtoull(value, NULL, 16) : 0};
        deliveries_add(&target.deliveries, d);
        has_last |= d.event.key == LAST;
    }
    if (state && !json_object_get(body, "more")) {
        d.kind = DELIVERY_KEYS_END;
        deliveries_add(&target.deliveries, d);
    }
    pthread_mutex_unlock(&target.mutex);
    target.has_last |= has_last;
}

/* Returns the status of the response. */
static int accept_post(struct post *p)
{
    const char *id = http1_field(&p->http, "webhook-id");
    uint64_t luck = rng_below(&target.rng, FAILURE_ONE_IN);
    if (p->body.size > BODY_BYTES_MAX || luck == 0) {
        return luck ? 413 : 503;
    }
    if (!json_object_get(target.ids, id)) {
        json_t *body = json_loadb((char *)p->body.data, p->body.size, 0, NULL);
        process(id, body);
        json_decref(body);
        json_object_set_new(target.ids, id, json_true());
    }
    return luck == 1 ? 500 : 204;
}

static void *serve(void *ctx)
{
    static const struct http1_events events = {on_head, on_body, on_complete};
    for (;;) {
        struct post p = {.body = BUF_INIT(SIZE_MAX)};
        char bytes[16 << 10];
        ssize_t n;
        size_t used;
        int fd = accept(target.listener, NULL, NULL);
        /* The sender may be frozen. */
        setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &(struct timeval){1, 0},
                   sizeof(struct timeval));
        http1_init(&p.http, true, &events, &p);
        while (!p.is_complete && (n = read(fd, bytes, sizeof bytes)) > 0 &&
               http1_read(&p.http, slice_of(bytes, (size_t)n), &used) == 0) {
        }
        if (p.is_complete) {
            n = snprintf(bytes, sizeof bytes,
                         "HTTP/1.1 %d -\r\nContent-Length: 0\r\n\r\n",
                         accept_post(&p));
            send(fd, bytes, (size_t)n, MSG_NOSIGNAL);
        }
        close(fd);
        http1_release(&p.http);
        buf_release(&p.body);
    }
    return NULL;
}

void target_begin(struct client *k, const char *address)
{
    struct sockaddr_in in = {.sin_family = AF_INET};
    socklen_t size = sizeof in;
    pthread_t thread;
    target.rng = k->rng;
    target.ids = json_object();
    target.listener = socket(AF_INET, SOCK_STREAM, 0);
    if (inet_pton(AF_INET, address, &in.sin_addr) != 1 ||
        bind(target.listener, (struct sockaddr *)&in, size) != 0 ||
        listen(target.listener, 16) != 0 ||
        getsockname(target.listener, (struct sockaddr *)&in, &size) != 0 ||
        pthread_create(&thread, NULL, serve, NULL) != 0) {
        perror("clients: the target of the webhook");
        exit(1);
    }
    char *hook = mem_printf("{\"prefix\":\"w/\",\"url\":\"http://%s:%u/\"}",
                            address, ntohs(in.sin_port));
    while (!is_over() && cofre_put(k->c, COFRE_STR("cofre/hooks/w"),
                                   COFRE_STR(hook), NULL, NULL) != COFRE_OK) {
        nap(100);
    }
    free(hook);
}

struct deliveries target_end(uint64_t until_us)
{
    while (!target.has_last && now_us() < until_us) {
        nap(100);
    }
    pthread_mutex_lock(
        &target.mutex); /* never unlocked, so that the copy stays valid */
    return target.deliveries;
}
