/*
 * The clients of a cluster that has failures:
 *   clients ENDPOINT,... PROXY SECONDS SEED ADDRESS [mixed]
 * Four clients write, read, swap and count keys, two renew leases, and three
 * compete for a lock; one of each kind uses the proxy. One compacts, and one
 * watches through each endpoint and the proxy. Two use keys as URLs, and the
 * target of a webhook listens at ADDRESS. "mixed": a member that posts nothing
 * may lead. If ETCDCTL_USER is set, the clients log in as "app" or "root".
 * After SECONDS the program waits for the cluster to recover, and checks that
 * all answers are consistent with one history.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/mem.h"
#include "client.h"
#include "proto/rpc.pb-c.h"

enum {
    TALKERS = 12,
    PROXIED = 3, /* the first talkers */
    WATCHERS_MAX = 9,
    CALL_MS = 2000,
    PAUSE_MS = 30,
    HISTORY = 1000, /* revisions that a compaction leaves */
    CALM_S = 90,    /* for leases to end and watches to catch up */
};

static const char *endpoints, *proxy;
static uint64_t end_us;
static struct client *watchers[WATCHERS_MAX];
/* The newest revision to which a client asked to compact. */
static _Atomic int64_t compacted;

uint64_t now_us(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (uint64_t)t.tv_sec * 1000000 + (uint64_t)t.tv_nsec / 1000;
}

void nap(uint64_t ms)
{
    nanosleep(&(struct timespec){.tv_sec = (time_t)(ms / 1000),
                                 .tv_nsec = (long)(ms % 1000) * 1000000},
              NULL);
}

bool is_over(void)
{
    return now_us() >= end_us;
}

const char *authorization(void)
{
    return getenv("ETCDCTL_USER") ? "Authorization: Basic YXBwOnB3" : NULL;
}

static void connect_to(struct client *k, const char *to, const char *user)
{
    struct cofre_config config = {.endpoints = to,
                                  .user = authorization() ? user : NULL,
                                  .password = "pw",
                                  .dial_timeout_ms = CALL_MS / 4,
                                  .call_timeout_ms = CALL_MS};
    if (cofre_open(&config, &k->c) != COFRE_OK) {
        fprintf(stderr, "clients: %s\n", cofre_open_error());
        exit(1);
    }
}

/* ---- keys and values as text ---- */

struct name {
    char text[24];
};

static struct cofre_bytes key_text(struct name *n, uint32_t key)
{
    snprintf(n->text, sizeof n->text, "w/%08" PRIu32, key);
    return COFRE_STR(n->text);
}

static struct cofre_bytes value_text(struct name *n, uint64_t value)
{
    snprintf(n->text, sizeof n->text, "%016" PRIx64, value);
    return COFRE_STR(n->text);
}

static uint64_t number(struct cofre_bytes text, int base)
{
    struct name n = {""};
    memcpy(n.text, text.data,
           text.size < sizeof n.text ? text.size : sizeof n.text - 1);
    return strtoull(n.text, NULL, base);
}

/* ---- calls ---- */

uint64_t new_value(struct client *k)
{
    return ((uint64_t)k->id + 1) << 40 | ++k->writes;
}

/* Records an answered call and frees the reply. */
static void keep(struct client *k, struct call call, int code,
                 struct cofre_reply *r)
{
    if (code != COFRE_OK) {
        k->failures++;
        return;
    }
    call.end_us = now_us();
    call.revision = cofre_reply_header(r).revision;
    k->seen = call.revision;
    const bool is_read = call.is_refused || call.kind == CALL_READ ||
                         call.kind == CALL_STALE || call.kind == CALL_PAST;
    if (is_read && cofre_reply_kv_count(r)) {
        struct cofre_kv kv = cofre_reply_kv(r, 0);
        call.value = number(kv.value, 16);
        call.changed = kv.mod_revision;
    }
    calls_add(&k->calls, call);
    cofre_reply_free(r);
}

static int64_t read_key(struct client *k, uint32_t key, enum call_kind kind)
{
    struct name n;
    struct cofre_reply *r = NULL;
    struct call call = {.kind = kind, .key = key, .start_us = now_us()};
    if (kind == CALL_PAST) {
        const int64_t oldest = compacted + 1;
        if (k->seen <= oldest) {
            return -1;
        }
        const uint64_t count = (uint64_t)(k->seen - oldest);
        call.at = oldest + (int64_t)rng_below(&k->rng, count);
    }
    int code =
        cofre_get(k->c, key_text(&n, key),
                  &(struct cofre_get_options){
                      .serializable = kind == CALL_STALE, .revision = call.at},
                  &r);
    size_t before = k->calls.count;
    keep(k, call, code, r);
    return k->calls.count > before ? k->calls.items[before].changed : -1;
}

bool write_key(struct client *k, uint32_t key, int64_t lease)
{
    struct name n, v;
    struct cofre_reply *r = NULL;
    struct call call = {.kind = CALL_PUT,
                        .key = key,
                        .value = new_value(k),
                        .start_us = now_us()};
    int code = cofre_put(k->c, key_text(&n, key), value_text(&v, call.value),
                         &(struct cofre_put_options){.lease = lease}, &r);
    keep(k, call, code, r);
    return code == COFRE_OK;
}

static void remove_key(struct client *k, uint32_t key)
{
    struct name n;
    struct cofre_reply *r = NULL;
    int64_t deleted = 0;
    struct call call = {.key = key, .start_us = now_us()};
    int code = cofre_delete(k->c, key_text(&n, key), NULL, &deleted, &r);
    call.kind = deleted ? CALL_PUT : CALL_READ;
    keep(k, call, code, r);
}

static void swap_key(struct client *k, uint32_t key)
{
    struct name n, v;
    struct cofre_reply *r = NULL;
    bool is_done = false;
    int64_t expected =
        read_key(k, key, rng_below(&k->rng, 2) ? CALL_STALE : CALL_READ);
    if (expected < 0) {
        return;
    }
    struct call call = {.kind = CALL_SWAP,
                        .key = key,
                        .value = new_value(k),
                        .expected = expected,
                        .start_us = now_us()};
    struct cofre_txn *t = cofre_txn_new();
    cofre_txn_if_number(t, key_text(&n, key), COFRE_TARGET_MOD_REVISION,
                        COFRE_EQUAL, expected);
    cofre_txn_put(t, true, key_text(&n, key), value_text(&v, call.value), 0);
    cofre_txn_get(t, false, key_text(&n, key), (struct cofre_bytes){0});
    int code = cofre_txn_commit(k->c, t, &is_done, &r);
    cofre_txn_free(t);
    if (!is_done) {
        call.is_refused = true;
        call.value = 0;
    }
    keep(k, call, code, r);
}

static void count_keys(struct client *k)
{
    struct cofre_reply *r = NULL;
    struct call call = {.kind = CALL_COUNT, .start_us = now_us()};
    int code = cofre_get(
        k->c, COFRE_STR("w/"),
        &(struct cofre_get_options){.prefix = true, .keys_only = true}, &r);
    call.count = code == COFRE_OK ? cofre_reply_kv_count(r) : 0;
    keep(k, call, code, r);
}

static void *client(void *ctx)
{
    struct client *k = ctx;
    while (!is_over()) {
        uint32_t hot = (uint32_t)rng_below(&k->rng, HOT);
        uint32_t any = (uint32_t)rng_below(&k->rng, KEYS);
        switch (rng_below(&k->rng, 11)) {
        case 0:
        case 1:
            write_key(k, hot, 0);
            break;
        case 2:
        case 3:
            read_key(k, hot, CALL_READ);
            break;
        case 4:
            read_key(k, hot, CALL_STALE);
            break;
        case 9:
            read_key(k, hot, CALL_PAST);
            break;
        case 5:
        case 6:
            swap_key(k, hot);
            break;
        case 7:
            write_key(k, any, 0);
            break;
        case 8:
            remove_key(k, any);
            break;
        default:
            count_keys(k);
        }
        nap(PAUSE_MS);
    }
    return NULL;
}

/* ---- compaction, up to a revision that all watchers have received ---- */

static void *compactor(void *ctx)
{
    struct client *k = ctx;
    while (!is_over()) {
        nap(500 + rng_below(&k->rng, 2000));
        int64_t revision = INT64_MAX;
        for (size_t i = 0; i < WATCHERS_MAX && watchers[i]; i++) {
            int64_t seen = watchers[i]->seen;
            revision = seen < revision ? seen : revision;
        }
        revision -= HISTORY;
        if (revision > compacted) {
            compacted = revision;
            k->failures += cofre_compact(k->c, revision,
                                         rng_below(&k->rng, 2)) != COFRE_OK;
        }
    }
    return NULL;
}

/* ---- watchers ---- */

static void on_news(void *ctx, const struct cofre_watch_news *n)
{
    struct client *k = ctx;
    const uint64_t at_us = now_us();
    if (n->canceled) {
        fprintf(stderr, "clients: the watch at %s was canceled: %s\n",
                cofre_endpoint(k->c, 0),
                n->cancel_reason ? n->cancel_reason : "");
        exit(1);
    }
    for (size_t i = 0; i < n->event_count; i++) {
        struct cofre_event e = cofre_watch_event(n, i);
        struct cofre_bytes key = {(const char *)e.kv.key.data + 2,
                                  e.kv.key.size - 2};
        struct event event = {.revision = e.kv.mod_revision,
                              .key = (uint32_t)number(key, 10),
                              .value = e.is_delete ? 0 : number(e.kv.value, 16),
                              .at_us = at_us};
        events_add(&k->events, event);
        k->seen = event.revision;
        if (event.key == LAST) {
            cofre_stop(k->c);
        }
    }
}

static void *watcher(void *ctx)
{
    struct client *k = ctx;
    struct cofre_watcher *w = cofre_watcher_new(k->c, on_news, k);
    const struct cofre_watch_options options = {
        .prefix = true, .start_revision = k->events.first};
    const uint64_t until_us = end_us + (uint64_t)CALM_S * 1000000;
    while (now_us() < until_us &&
           cofre_watch_add(w, COFRE_STR("w/"), &options) != COFRE_OK) {
        nap(100); /* The first login has failed. */
    }
    const struct events *e = &k->events;
    while (now_us() < until_us &&
           !(e->count && e->items[e->count - 1].key == LAST)) {
        if (cofre_run_for(k->c, 1000) != COFRE_OK) {
            k->failures++;
            nap(100);
        }
    }
    if (!e->count || e->items[e->count - 1].key != LAST) {
        printf("the watcher at %s stopped at revision %" PRId64 ": %s\n",
               cofre_endpoint(k->c, 0), k->seen, cofre_error_text(k->c));
    }
    cofre_watcher_free(w);
    return NULL;
}

static bool on_bare_response(void *ctx, const ProtobufCMessage *m)
{
    const Pb__WatchResponse *r = (const void *)m;
    if (r->canceled && !r->created && !r->compact_revision) {
        printf("the proxy canceled a running watch: %s\n", r->cancel_reason);
        exit(1);
    }
    return !r->canceled && !is_over();
}

/* The library resumes a watch that is canceled because of its token, but etcd's
 * client gives it up. So this watcher reads the stream itself. */
static void *bare_watcher(void *ctx)
{
    struct client *k = ctx;
    Pb__WatchCreateRequest create = PB__WATCH_CREATE_REQUEST__INIT;
    Pb__WatchRequest ask = PB__WATCH_REQUEST__INIT;
    create.key = (ProtobufCBinaryData){2, (uint8_t *)"w/"};
    create.range_end = (ProtobufCBinaryData){2, (uint8_t *)"w0"};
    ask.request_union_case = PB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    ask.create_request = &create;
    while (!is_over()) {
        read_key(k, 0, CALL_READ); /* replaces an outdated token */
        cofre_stream(k->c, "/etcdserverpb.Watch/Watch", &ask.base, false, false,
                     &pb__watch_response__descriptor, on_bare_response, NULL);
        nap(100);
    }
    return NULL;
}

/* ---- all of them ---- */

static struct client *begin(unsigned id, const char *to, uint64_t seed,
                            void *(*run)(void *ctx))
{
    struct client *k = mem_zalloc(sizeof *k);
    k->id = id;
    k->rng.state = seed * 1000 + id;
    k->events.first = 1;
    connect_to(k, to, run == compactor ? "root" : "app");
    if (pthread_create(&k->thread, NULL, run, k) != 0) {
        perror("clients");
        exit(1);
    }
    return k;
}

/* Waits until all leases have expired, then writes the last key. */
static bool come_to_rest(struct client *k)
{
    const uint64_t until_us = now_us() + (uint64_t)CALM_S * 1000000;
    struct name from, to;
    while (now_us() < until_us) {
        struct cofre_reply *r = NULL;
        int code = cofre_get(
            k->c, key_text(&from, KEYS),
            &(struct cofre_get_options){.range_end = key_text(&to, LAST)}, &r);
        bool is_calm = code == COFRE_OK && cofre_reply_kv_count(r) == 0;
        if (code == COFRE_OK) {
            cofre_reply_free(r);
        }
        if (is_calm && write_key(k, LAST, 0)) {
            return true;
        }
        nap(200);
    }
    return false;
}

/* One through each endpoint, and one through the proxy. */
static void begin_watchers(void)
{
    char *list = mem_printf("%s,%s", endpoints, proxy), *rest = list, *one;
    for (size_t i = 0; i < WATCHERS_MAX && (one = strsep(&rest, ",")); i++) {
        watchers[i] = begin(100, one, 0, watcher);
    }
    free(list);
}

static void add_watcher(struct history *h, struct events seen)
{
    h->watchers =
        mem_realloc(h->watchers, (h->watcher_count + 1) * sizeof *h->watchers);
    h->watchers[h->watcher_count++] = seen;
}

static void add_calls(struct calls *to, const struct client *k)
{
    for (size_t i = 0; i < k->calls.count; i++) {
        calls_add(to, k->calls.items[i]);
    }
}

int main(int argc, char **argv)
{
    if (argc < 6) {
        fputs(
            "usage: clients ENDPOINT,... PROXY SECONDS SEED ADDRESS [mixed]\n",
            stderr);
        return 2;
    }
    endpoints = argv[1];
    proxy = argv[2];
    end_us = now_us() + strtoull(argv[3], NULL, 10) * 1000000;
    const uint64_t seed = strtoull(argv[4], NULL, 10);
    struct client last = {.id = TALKERS, .rng.state = seed};
    connect_to(&last, endpoints, "root");
    target_begin(&last, argv[5]);
    begin_watchers();
    begin(100, proxy, 0, bare_watcher);
    static void *(*const roles[TALKERS])(void *ctx) = {
        client, locker, lessee, client,    client,     client,
        locker, locker, lessee, compactor, url_writer, url_locker};
    struct client *talkers[TALKERS];
    for (unsigned i = 0; i < TALKERS; i++) {
        talkers[i] = begin(i, i < PROXIED ? proxy : endpoints, seed, roles[i]);
    }
    struct history h = {.key_count = COUNTER + 1,
                        .is_all_delivered = argc == 6};
    uint64_t failures = 0;
    for (unsigned i = 0; i < TALKERS; i++) {
        pthread_join(talkers[i]->thread, NULL);
        add_calls(&h.calls, talkers[i]);
        failures += talkers[i]->failures;
    }
    last.events.first = compacted + 1;
    if (!come_to_rest(&last)) {
        puts("the cluster did not come to rest");
        return 1;
    }
    add_calls(&h.calls, &last);
    for (size_t i = 0; i < WATCHERS_MAX && watchers[i]; i++) {
        pthread_join(watchers[i]->thread, NULL);
        add_watcher(&h, watchers[i]->events);
    }
    watcher(&last);
    add_watcher(&h, last.events);
    h.deliveries =
        target_end(h.is_all_delivered ? now_us() + CALM_S * 1000000ULL : 0);
    char *wrong = history_check(&h);
    printf("%zu calls answered, %" PRIu64
           " not, %zu changes, %zu posted, compacted to %" PRId64 ": %s\n",
           h.calls.count, failures, h.watchers[0].count, h.deliveries.count,
           compacted, wrong ? wrong : "one history");
    if (wrong) {
        return 1;
    }
    return history_check_blind(&h) == 0 ? 0 : 1;
}
