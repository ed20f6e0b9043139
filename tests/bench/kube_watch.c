#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "kubernetes.h"
#include "proto/rpc.pb-c.h"

/* number of recent writes whose acknowledgment time is kept */
enum { ANSWERS = 1 << 18 };

struct answer {
    int64_t revision;
    uint64_t ns;
};

struct watcher {
    struct kube_watchers *all;
    enum kube_kind kind;
    int64_t revision; /* revision of its last event */
    uint64_t puts, deletes;
};

struct kube_watchers {
    struct loop *loop;
    int64_t ttl_s;
    void (*ready)(void);
    uint32_t created;
    struct times times, delays;
    struct answer answers[ANSWERS];
    struct watcher each[KUBE_SERVERS][KUBE_KINDS];
};

/* An event must have prev_kv unless it creates the key. */
static void check_before(const struct watcher *w, struct slice pair,
                         struct slice before, bool is_delete)
{
    int64_t revision = kube_number(pair, 3), old = kube_number(before, 3);
    bool is_new = !is_delete && kube_number(pair, 4) == 1;
    if (revision < w->revision || is_new != (old == 0) || old >= revision ||
        (old && !kube_is_whole(kube_field(before, 5)))) {
        struct slice key = kube_field(pair, 1);
        bench_fail("watch: %.*s has revision %ld, before it %ld, after %ld",
                   (int)key.size, key.data, (long)revision, (long)old,
                   (long)w->revision);
    }
}

static struct answer *answer_of(struct kube_watchers *w, int64_t revision)
{
    return &w->answers[revision % ANSWERS];
}

static void take_event(struct watcher *w, struct slice event)
{
    uint64_t now_ns = loop_now_ns(w->all->loop);
    struct slice pair = kube_field(event, 2), before = kube_field(event, 3);
    bool is_delete = kube_number(event, 1) != 0;
    check_before(w, pair, before, is_delete);
    w->revision = kube_number(pair, 3);
    const struct answer *a = answer_of(w->all, w->revision);
    bool is_answered = a->revision == w->revision;
    times_add(&w->all->delays, is_answered ? now_ns - a->ns : 0);
    if (!is_delete) {
        w->puts++;
        times_add(&w->all->times, now_ns - kube_sent_ns(kube_field(pair, 5)));
        return;
    }
    w->deletes++;
    uint64_t age_ns = now_ns - kube_sent_ns(kube_field(before, 5));
    if (w->kind == KUBE_EVENT &&
        age_ns < (uint64_t)w->all->ttl_s * 1000000000u) {
        bench_fail("an event has expired after %.1f s", (double)age_ns / 1e9);
    }
}

static void on_message(void *ctx, struct slice message)
{
    struct watcher *w = ctx;
    struct proto_field f;
    bool is_created = false;
    while (proto_next(&message, &f) > 0) {
        if (f.number == 3) {
            is_created = f.value;
        } else if (f.number == 4) {
            bench_fail("a watch was canceled");
        } else if (f.number == 11) {
            take_event(w, f.bytes);
        }
    }
    if (is_created && ++w->all->created == KUBE_SERVERS * KUBE_KINDS) {
        w->all->ready();
    }
}

static void on_status(void *ctx, enum grpc_code code, const char *why)
{
    bench_fail("watch: %s: %s", grpc_code_name(code), why);
}

static void start(struct watcher *w, struct grpc_channel *channel)
{
    static const struct grpc_client_handler handler = {on_message, on_status};
    static const char *const metadata[] = {"hasleader", "true", NULL};
    const char *prefix = kube_prefixes[w->kind];
    char *end = mem_strdup(prefix);
    end[strlen(end) - 1]++;
    Pb__WatchCreateRequest create = PB__WATCH_CREATE_REQUEST__INIT;
    create.key =
        (ProtobufCBinaryData){strlen(prefix), (uint8_t *)(uintptr_t)prefix};
    create.range_end = (ProtobufCBinaryData){strlen(end), (uint8_t *)end};
    create.prev_kv = create.progress_notify = true;
    Pb__WatchRequest request = PB__WATCH_REQUEST__INIT;
    request.request_union_case =
        PB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    request.create_request = &create;
    grpc_client_send(grpc_client_start(channel, "/etcdserverpb.Watch/Watch",
                                       metadata, 0, &handler, w),
                     &request.base);
    free(end);
}

struct kube_watchers *kube_watch(struct loop *l, const char *address,
                                 int64_t ttl_s, void (*ready)(void))
{
    struct kube_watchers *all = mem_zalloc(sizeof *all);
    all->loop = l;
    all->ttl_s = ttl_s;
    all->ready = ready;
    for (int i = 0; i < KUBE_SERVERS; i++) {
        struct grpc_channel *channel = bench_channel(l, address);
        for (int kind = 0; kind < KUBE_KINDS; kind++) {
            all->each[i][kind] =
                (struct watcher){.all = all, .kind = (enum kube_kind)kind};
            start(&all->each[i][kind], channel);
        }
    }
    return all;
}

uint64_t kube_watched(const struct kube_watchers *w, enum kube_kind kind)
{
    uint64_t fewest = UINT64_MAX;
    for (int i = 0; i < KUBE_SERVERS; i++) {
        uint64_t puts = w->each[i][kind].puts;
        fewest = puts < fewest ? puts : fewest;
    }
    return fewest;
}

uint64_t kube_watched_deletes(const struct kube_watchers *w,
                              enum kube_kind kind)
{
    return w->each[0][kind].deletes;
}

struct times *kube_watch_times(struct kube_watchers *w)
{
    return &w->times;
}

void kube_watch_answered(struct kube_watchers *w, int64_t revision)
{
    *answer_of(w, revision) = (struct answer){revision, loop_now_ns(w->loop)};
}

struct times *kube_watch_delays(struct kube_watchers *w)
{
    return &w->delays;
}
