/*
 * 200 tenants, each with a user, a prefix and the load of a small Kubernetes;
 * first alone, and then beside one more that takes all it can get:
 *   tenants HOST:PORT PID SECONDS LABEL
 * A tenant has 50 watches, renews a lease of 5 s every 1.6 s, and five times a
 * second writes 1 kB by a Txn and reads a key. The greedy one lists 100 MB on
 * 50 connections, has 64 puts in flight, and opens watches without end. The
 * server must be empty. It gets a quota of 400 MB for each role, if it has
 * quotas. A run ends early when the server has MEMORY_MAX_KB.
 */
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/rng.h"
#include "meter.h"
#include "proto/limits.pb-c.h"
#include "proto/proto.h"
#include "proto/rpc.pb-c.h"

enum {
    TENANTS = 200,
    WATCHES = 50,
    STEP_MS = 200,
    STEPS_PER_RENEWAL = 8,
    TTL_S = 5,
    VALUE_BYTES = 1000,
    LISTED_KEYS = 2000,
    LISTED_BYTES = 50000,
    LISTERS = 50,
    WRITERS = 64,
    MEMORY_MAX_KB = 2 << 20,
    WARM_MS = 2000,
};

struct tenant {
    char name[16], token[256];
    struct grpc_channel *channel;
    struct grpc_client_call *renewals;
    struct timer *timer;
    uint64_t step_count;
    bool has_lost_lease;
};

static struct {
    const char *address;
    int pid;
    struct loop *loop;
    struct rng rng;
    struct tenant tenants[TENANTS], greedy;
    struct times writes;
    uint64_t measure_ns, end_ns, failed_count, most_kb;
    atomic_ulong list_count, put_count, watch_count;
    uint8_t value[LISTED_BYTES];
} b;

static void skip_message(void *ctx, struct slice message)
{
}

static struct grpc_client_call *
start_call(struct grpc_channel *ch, const struct tenant *t, const char *method,
           const struct grpc_client_handler *h, void *ctx)
{
    const char *metadata[] = {"token", t->token, NULL};
    return grpc_client_start(ch, method, *t->token ? metadata : NULL, 0, h,
                             ctx);
}

static void send_only(struct grpc_client_call *c, const void *request)
{
    grpc_client_send(c, request);
    grpc_client_half_close(c);
}

static ProtobufCBinaryData key_of(const struct tenant *t, const char *rest,
                                  uint64_t number, char text[64])
{
    snprintf(text, 64, "/%s/%s%04lu", t->name, rest, (unsigned long)number);
    return proto_binary(slice_str(text));
}

static void send_watch(struct grpc_client_call *c, ProtobufCBinaryData key)
{
    Pb__WatchCreateRequest create = PB__WATCH_CREATE_REQUEST__INIT;
    Pb__WatchRequest r = PB__WATCH_REQUEST__INIT;
    create.key = key;
    create.prev_kv = true;
    r.request_union_case = PB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    r.create_request = &create;
    grpc_client_send(c, &r.base);
}

/* ---- setting up ---- */

static void keep_token(void *ctx, struct slice message)
{
    struct tenant *t = ctx;
    struct proto_field f;
    while (t && proto_next(&message, &f) > 0) {
        if (f.number == 2) {
            snprintf(t->token, sizeof t->token, "%.*s", (int)f.bytes.size,
                     (const char *)f.bytes.data);
        }
    }
}

static void asked(void *ctx, enum grpc_code code, const char *why)
{
    if (code != GRPC_OK && code != GRPC_UNIMPLEMENTED) {
        bench_fail("setting up: %s", why);
    }
    loop_stop(b.loop);
}

/* Makes one call, and waits for it. */
static void ask(struct tenant *t, const char *method, const void *request)
{
    static const struct grpc_client_handler handler = {keep_token, asked};
    send_only(start_call(t->channel, t, method, &handler,
                         strstr(method, "Authenticate") ? t : NULL),
              request);
    loop_run(b.loop);
}

/* The password is the name. */
static void add_tenant(struct tenant *t, const char *name)
{
    char first[32], end[32];
    Pb__AuthUserAddRequest user = PB__AUTH_USER_ADD_REQUEST__INIT;
    Pb__AuthRoleAddRequest role = PB__AUTH_ROLE_ADD_REQUEST__INIT;
    Pb__AuthRoleGrantPermissionRequest grant =
        PB__AUTH_ROLE_GRANT_PERMISSION_REQUEST__INIT;
    Pb__AuthUserGrantRoleRequest link = PB__AUTH_USER_GRANT_ROLE_REQUEST__INIT;
    Pb__Permission permission = PB__PERMISSION__INIT;
    snprintf(t->name, sizeof t->name, "%s", name);
    snprintf(first, sizeof first, "/%s/", name);
    snprintf(end, sizeof end, "/%s0", name);
    t->channel = bench_channel(b.loop, b.address);
    user.name = user.password = role.name = grant.name = link.user = link.role =
        t->name;
    permission.permtype = PB__PERMISSION__TYPE__READWRITE;
    permission.key = proto_binary(slice_str(first));
    permission.range_end = proto_binary(slice_str(end));
    grant.perm = &permission;
    ask(t, "/etcdserverpb.Auth/UserAdd", &user);
    ask(t, "/etcdserverpb.Auth/RoleAdd", &role);
    ask(t, "/etcdserverpb.Auth/RoleGrantPermission", &grant);
    ask(t, "/etcdserverpb.Auth/UserGrantRole", &link);
}

static void log_in(struct tenant *t)
{
    Pb__AuthenticateRequest r = PB__AUTHENTICATE_REQUEST__INIT;
    r.name = r.password = t->name;
    ask(t, "/etcdserverpb.Auth/Authenticate", &r);
}

static void set_up(void)
{
    static struct tenant root;
    char text[64];
    Pblim__SetRequest quota = PBLIM__SET_REQUEST__INIT;
    Pb__AuthEnableRequest enable = PB__AUTH_ENABLE_REQUEST__INIT;
    Pb__PutRequest put = PB__PUT_REQUEST__INIT;
    add_tenant(&root, "root");
    add_tenant(&b.greedy, "greedy");
    for (int i = 0; i < TENANTS; i++) {
        snprintf(text, sizeof text, "tenant-%d", i);
        add_tenant(&b.tenants[i], text);
    }
    quota.each_role = true;
    quota.max_bytes = 400000000;
    ask(&root, "/cofre.Limits/Set", &quota);
    put.value = (ProtobufCBinaryData){LISTED_BYTES, b.value};
    for (uint64_t i = 0; i < LISTED_KEYS; i++) {
        put.key = key_of(&b.greedy, "listed/", i, text);
        ask(&root, "/etcdserverpb.KV/Put", &put);
    }
    ask(&root, "/etcdserverpb.Auth/AuthEnable", &enable);
    log_in(&b.greedy);
    for (int i = 0; i < TENANTS; i++) {
        log_in(&b.tenants[i]);
    }
}

/* ---- the small tenants ---- */

static void stream_ended(void *ctx, enum grpc_code code, const char *why)
{
    bench_fail("a stream has ended: %s", why);
}

static void renewed(void *ctx, struct slice message)
{
    struct tenant *t = ctx;
    struct proto_field f;
    bool has_ttl = false;
    while (proto_next(&message, &f) > 0) {
        has_ttl |= f.number == 3 && (int64_t)f.value > 0;
    }
    t->has_lost_lease |= !has_ttl;
}

/* `ctx`: NULL, or the time at which a write was sent. */
static void answered(void *ctx, enum grpc_code code, const char *why)
{
    uint64_t *sent_ns = ctx;
    b.failed_count += code != GRPC_OK;
    if (sent_ns && *sent_ns > b.measure_ns) {
        times_add(&b.writes, loop_now_ns(b.loop) - *sent_ns);
    }
    free(sent_ns);
}

static void take_step(void *ctx)
{
    static const struct grpc_client_handler handler = {skip_message, answered};
    struct tenant *t = ctx;
    char text[64];
    Pb__PutRequest put = PB__PUT_REQUEST__INIT;
    Pb__RequestOp op = PB__REQUEST_OP__INIT, *ops = &op;
    Pb__TxnRequest txn = PB__TXN_REQUEST__INIT;
    Pb__RangeRequest get = PB__RANGE_REQUEST__INIT;
    Pb__LeaseKeepAliveRequest renewal = PB__LEASE_KEEP_ALIVE_REQUEST__INIT;
    put.key = get.key = key_of(t, "", rng_below(&b.rng, WATCHES), text);
    put.value = (ProtobufCBinaryData){VALUE_BYTES, b.value};
    op.request_case = PB__REQUEST_OP__REQUEST_REQUEST_PUT;
    op.request_put = &put;
    txn.n_success = 1;
    txn.success = &ops;
    uint64_t now_ns = loop_now_ns(b.loop);
    send_only(start_call(t->channel, t, "/etcdserverpb.KV/Txn", &handler,
                         mem_dup(&now_ns, sizeof now_ns)),
              &txn);
    send_only(
        start_call(t->channel, t, "/etcdserverpb.KV/Range", &handler, NULL),
        &get);
    renewal.id = 1 + (t - b.tenants);
    if (t->step_count++ % STEPS_PER_RENEWAL == 0) {
        grpc_client_send(t->renewals, &renewal.base);
    }
    timer_start(t->timer, STEP_MS / 2 + rng_below(&b.rng, STEP_MS), 0);
}

static void start_tenant(struct tenant *t)
{
    static const struct grpc_client_handler events = {skip_message,
                                                      stream_ended};
    static const struct grpc_client_handler renewals = {renewed, stream_ended};
    char text[64];
    Pb__LeaseGrantRequest grant = PB__LEASE_GRANT_REQUEST__INIT;
    grant.id = 1 + (t - b.tenants);
    grant.ttl = TTL_S;
    ask(t, "/etcdserverpb.Lease/LeaseGrant", &grant);
    t->renewals = start_call(
        t->channel, t, "/etcdserverpb.Lease/LeaseKeepAlive", &renewals, t);
    struct grpc_client_call *watches =
        start_call(t->channel, t, "/etcdserverpb.Watch/Watch", &events, t);
    for (uint64_t i = 0; i < WATCHES; i++) {
        send_watch(watches, key_of(t, "", i, text));
    }
    t->timer = timer_new(b.loop, take_step, t);
    timer_start(t->timer, rng_below(&b.rng, STEP_MS), 0);
}

/* ---- the greedy tenant, which repeats each call whatever its result ---- */

static void list_again(void *channel, enum grpc_code code, const char *why)
{
    static const struct grpc_client_handler handler = {skip_message,
                                                       list_again};
    char first[64], end[64];
    Pb__RangeRequest r = PB__RANGE_REQUEST__INIT;
    r.key = key_of(&b.greedy, "listed/", 0, first);
    r.range_end = key_of(&b.greedy, "listed/", LISTED_KEYS, end);
    b.list_count += code == GRPC_OK;
    send_only(start_call(channel, &b.greedy, "/etcdserverpb.KV/Range", &handler,
                         channel),
              &r);
}

static void put_again(void *channel, enum grpc_code code, const char *why)
{
    static const struct grpc_client_handler handler = {skip_message, put_again};
    char text[64];
    Pb__PutRequest r = PB__PUT_REQUEST__INIT;
    b.put_count += code == GRPC_OK;
    r.key = key_of(&b.greedy, "written/", b.put_count % 1000, text);
    r.value = (ProtobufCBinaryData){VALUE_BYTES, b.value};
    send_only(start_call(channel, &b.greedy, "/etcdserverpb.KV/Put", &handler,
                         channel),
              &r);
}

static void watch_again(void *ctx, struct slice message)
{
    struct grpc_client_call **call = ctx;
    char text[64];
    send_watch(*call, key_of(&b.greedy, "watched/", ++b.watch_count, text));
}

/* It shares a core with the measuring thread. With a higher nice value alone,
 * Linux would let it finish its time slice first. */
static void *be_greedy(void *ctx)
{
    static const struct grpc_client_handler events = {watch_again,
                                                      stream_ended};
    struct loop *l;
    pthread_setschedparam(pthread_self(), SCHED_IDLE, &(struct sched_param){0});
    loop_new(&l);
    struct grpc_channel *writes = bench_channel(l, b.address);
    struct grpc_client_call *watches =
        start_call(bench_channel(l, b.address), &b.greedy,
                   "/etcdserverpb.Watch/Watch", &events, &watches);
    for (int i = 0; i < WRITERS; i++) {
        put_again(writes, GRPC_UNKNOWN, NULL);
        watch_again(&watches, (struct slice){NULL, 0});
    }
    for (int i = 0; i < LISTERS; i++) {
        list_again(bench_channel(l, b.address), GRPC_UNKNOWN, NULL);
    }
    loop_run(l);
    return NULL;
}

/* ---- the rows ---- */

static void check_end(void *ctx)
{
    uint64_t kb = bench_anonymous_kb(b.pid);
    b.most_kb = kb > b.most_kb ? kb : b.most_kb;
    if (kb > MEMORY_MAX_KB || loop_now_ns(b.loop) > b.end_ns) {
        loop_stop(b.loop);
    }
}

static void measure(const char *label, const char *row, uint64_t seconds)
{
    int lost = 0;
    uint64_t began_ns = loop_now_ns(b.loop);
    b.measure_ns = began_ns + WARM_MS * UINT64_C(1000000);
    b.end_ns = b.measure_ns + seconds * 1000000000;
    b.writes.count = b.failed_count = b.most_kb = 0;
    loop_run(b.loop);
    for (int i = 0; i < TENANTS; i++) {
        lost += b.tenants[i].has_lost_lease;
    }
    printf("%-6s %-14s %7zu %7.2f %7.2f %6lu %7d %5lu %6lu %8lu %8lu\n", label,
           row, b.writes.count, times_percentile_ms(&b.writes, 50),
           times_percentile_ms(&b.writes, 99), (unsigned long)b.failed_count,
           lost, (unsigned long)b.most_kb / 1024, b.list_count, b.put_count,
           b.watch_count);
    if (b.most_kb > MEMORY_MAX_KB) {
        printf("%s was stopped after %.1f s, because of its memory\n", label,
               (double)(loop_now_ns(b.loop) - began_ns) / 1e9);
    }
    fflush(stdout);
}

int main(int argc, char **argv)
{
    pthread_t thread;
    if (argc != 5) {
        fputs("usage: tenants HOST:PORT PID SECONDS LABEL\n", stderr);
        return 2;
    }
    b.address = argv[1];
    b.pid = (int)bench_number(argv[2], 1);
    uint64_t seconds = bench_number(argv[3], 1);
    loop_new(&b.loop);
    set_up();
    for (int i = 0; i < TENANTS; i++) {
        start_tenant(&b.tenants[i]);
    }
    timer_start(timer_new(b.loop, check_end, NULL), 50, 50);
    measure(argv[4], "alone", seconds);
    if (pthread_create(&thread, NULL, be_greedy, NULL) != 0) {
        bench_fail("no thread");
    }
    measure(argv[4], "beside greedy", seconds);
    _exit(0); /* the greedy tenant's thread is still running */
}
