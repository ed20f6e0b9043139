#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "kubernetes.h"
#include "proto/rpc.pb-c.h"

/* ---- reading answers ---- */
struct slice kube_field(struct slice message, uint32_t number)
{
    struct proto_field f;
    while (proto_next(&message, &f) > 0) {
        if (f.number == number && f.wire == PROTO_BYTES) {
            return f.bytes;
        }
    }
    return slice_of(NULL, 0);
}

int64_t kube_number(struct slice message, uint32_t number)
{
    struct proto_field f;
    while (proto_next(&message, &f) > 0) {
        if (f.number == number && f.wire == PROTO_VARINT) {
            return (int64_t)f.value;
        }
    }
    return 0;
}

int64_t kube_revision(struct slice answer)
{
    return kube_number(kube_field(answer, 1), 3);
}

static ProtobufCBinaryData text(const char *s)
{
    return (ProtobufCBinaryData){strlen(s), (uint8_t *)(uintptr_t)s};
}

static struct grpc_client_call *start(struct grpc_channel *channel,
                                      const char *path,
                                      const struct grpc_client_handler *handler,
                                      void *ctx,
                                      const ProtobufCMessage *message)
{
    struct grpc_client_call *c =
        grpc_client_start(channel, path, NULL, 0, handler, ctx);
    grpc_client_send(c, message);
    grpc_client_half_close(c);
    return c;
}

static void expect_ok(const char *what, bool answered, enum grpc_code code,
                      const char *why)
{
    if (code != GRPC_OK || !answered) {
        bench_fail("%s: %s: %s", what, grpc_code_name(code), why);
    }
}

/* ---- calls that the server refuses because there are too many ---- */
enum { RETRY_MS = 200 };

static uint64_t refused;

uint64_t kube_refused(void)
{
    return refused;
}

struct retry {
    struct timer *timer;
    void (*send)(void *ctx);
    void *ctx;
};

static void on_retry(void *ctx)
{
    struct retry r = *(struct retry *)ctx;
    timer_free(r.timer);
    free(ctx);
    r.send(r.ctx);
}

/* Sends the call again later if the server had too many requests. False: it
 * failed for another reason, or succeeded. */
static bool try_later(struct loop *l, enum grpc_code code, const char *why,
                      void (*send)(void *ctx), void *ctx)
{
    if (code == GRPC_OK || !strstr(why, "too many requests")) {
        return false;
    }
    struct retry *r = mem_zalloc(sizeof *r);
    *r = (struct retry){timer_new(l, on_retry, r), send, ctx};
    timer_start(r->timer, RETRY_MS, 0);
    refused++;
    return true;
}

/* ---- writes ---- */
static void send_write(void *ctx);

static void write_message(void *ctx, struct slice answer)
{
    struct kube_write *w = ctx;
    w->answered = true;
    if (kube_number(answer, 2)) {
        w->revision = kube_revision(answer);
        w->believed = 0;
        return;
    }
    /* The key-value pair in the RangeResponse of the first ResponseOp. */
    struct slice pair = kube_field(kube_field(kube_field(answer, 3), 1), 2);
    w->believed = kube_number(pair, 3);
    if (!w->is_stale || w->believed != w->revision ||
        !kube_is_whole(kube_field(pair, 5))) {
        bench_fail("%s: revision %ld instead of %ld", w->key, (long)w->believed,
                   (long)w->revision);
    }
    w->is_stale = false;
}

static void write_status(void *ctx, enum grpc_code code, const char *why)
{
    struct kube_write *w = ctx;
    if (try_later(w->loop, code, why, send_write, w)) {
        return;
    }
    expect_ok(w->key, w->answered, code, why);
    if (w->believed) {
        send_write(w);
        return;
    }
    if (w->is_stale) {
        bench_fail("%s: written with an old revision", w->key);
    }
    w->done(w, w->revision);
    free(w);
}

static void send_write(void *ctx)
{
    struct kube_write *w = ctx;
    static const struct grpc_client_handler handler = {write_message,
                                                       write_status};
    Pb__Compare compare = PB__COMPARE__INIT, *compares[] = {&compare};
    compare.key = text(w->key);
    compare.target = PB__COMPARE__COMPARE_TARGET__MOD;
    compare.target_union_case = PB__COMPARE__TARGET_UNION_MOD_REVISION;
    compare.mod_revision = w->believed;
    Pb__PutRequest put = PB__PUT_REQUEST__INIT;
    put.key = compare.key;
    put.value = kube_value(w->kind, w->key, loop_now_ns(w->loop));
    put.lease = w->lease;
    Pb__DeleteRangeRequest del = PB__DELETE_RANGE_REQUEST__INIT;
    del.key = compare.key;
    Pb__RangeRequest get = PB__RANGE_REQUEST__INIT;
    get.key = compare.key;
    Pb__RequestOp yes = PB__REQUEST_OP__INIT, *success[] = {&yes};
    Pb__RequestOp no = PB__REQUEST_OP__INIT, *failure[] = {&no};
    if (w->deletes) {
        yes.request_case = PB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE;
        yes.request_delete_range = &del;
    } else {
        yes.request_case = PB__REQUEST_OP__REQUEST_REQUEST_PUT;
        yes.request_put = &put;
    }
    no.request_case = PB__REQUEST_OP__REQUEST_REQUEST_RANGE;
    no.request_range = &get;
    Pb__TxnRequest txn = PB__TXN_REQUEST__INIT;
    txn.n_compare = txn.n_success = 1;
    txn.compare = compares;
    txn.success = success;
    txn.n_failure = w->revision != 0; /* a creation has no failure branch */
    txn.failure = failure;
    w->answered = false;
    start(w->channel, "/etcdserverpb.KV/Txn", &handler, w, &txn.base);
}

void kube_write(struct loop *l, struct grpc_channel *channel,
                const struct kube_write *w)
{
    struct kube_write *copy = mem_dup(w, sizeof *w);
    copy->loop = l;
    copy->channel = channel;
    copy->believed = w->revision - w->is_stale;
    send_write(copy);
}

/* ---- lists ---- */
static void send_page(void *ctx);

static void page_message(void *ctx, struct slice answer)
{
    struct kube_list *l = ctx;
    struct proto_field f;
    uint64_t rows = 0, count = 0;
    bool is_first = !l->revision;
    if (is_first) {
        l->revision = kube_revision(answer);
    }
    l->answered = true;
    l->has_more = false;
    while (proto_next(&answer, &f) > 0) {
        if (f.number == 2) {
            struct slice key = kube_field(f.bytes, 1);
            struct slice value = kube_field(f.bytes, 5);
            if (key.size >= sizeof l->last || !kube_is_whole(value) ||
                slice_cmp(slice_of(l->last, strlen(l->last)), key) >= 0) {
                bench_fail("list: key %.*s after %s, a value of %zu bytes",
                           (int)key.size, key.data, l->last, value.size);
            }
            memcpy(l->last, key.data, key.size);
            l->last[key.size] = 0;
            rows++;
        } else if (f.number == 3) {
            l->has_more = f.value;
        } else if (f.number == 4) {
            count = f.value;
        }
    }
    l->pages++;
    if (is_first) {
        l->count = count;
    }
    if (count != l->count - l->rows || l->has_more != (count > rows)) {
        bench_fail("list %s: %lu rows of %lu after %lu of %lu", l->prefix,
                   (unsigned long)rows, (unsigned long)count,
                   (unsigned long)l->rows, (unsigned long)l->count);
    }
    l->rows += rows;
}

static void page_status(void *ctx, enum grpc_code code, const char *why)
{
    struct kube_list *l = ctx;
    if (try_later(l->loop, code, why, send_page, l)) {
        return;
    }
    if (code == GRPC_OUT_OF_RANGE && l->revision) {
        /* The revision was compacted during the list, so the list starts again,
         * as in the clients of Kubernetes. */
        l->revision = 0;
        l->rows = 0;
        l->last[0] = 0;
        send_page(l);
        return;
    }
    expect_ok(l->prefix, l->answered, code, why);
    if (l->has_more) {
        send_page(l);
        return;
    }
    if (l->rows != l->count) {
        bench_fail("list %s: %lu rows instead of %lu", l->prefix,
                   (unsigned long)l->rows, (unsigned long)l->count);
    }
    l->done(l);
    free(l);
}

static void send_page(void *ctx)
{
    struct kube_list *l = ctx;
    static const struct grpc_client_handler handler = {page_message,
                                                       page_status};
    char end[KUBE_KEY_BYTES_MAX];
    memcpy(end, l->prefix, sizeof end);
    end[strlen(end) - 1]++;
    Pb__RangeRequest r = PB__RANGE_REQUEST__INIT;
    r.key = text(l->revision ? l->last : l->prefix);
    /* continue after the last key, by appending a zero byte */
    r.key.len += l->revision != 0;
    r.range_end = text(end);
    r.limit = KUBE_PAGE_ROWS;
    r.revision = l->revision;
    l->answered = false;
    start(l->channel, "/etcdserverpb.KV/Range", &handler, l, &r.base);
}

void kube_list(struct loop *loop, struct grpc_channel *channel,
               const struct kube_list *l)
{
    struct kube_list *copy = mem_dup(l, sizeof *l);
    copy->loop = loop;
    copy->channel = channel;
    send_page(copy);
}

/* ---- leases ---- */
struct grant {
    void (*done)(void *ctx, int64_t id);
    void *ctx;
    int64_t id;
};

static void grant_message(void *ctx, struct slice answer)
{
    struct grant *g = ctx;
    g->id = kube_number(answer, 2);
}

static void grant_status(void *ctx, enum grpc_code code, const char *why)
{
    struct grant *g = ctx;
    expect_ok("lease", g->id != 0, code, why);
    g->done(g->ctx, g->id);
    free(g);
}

void kube_grant(struct grpc_channel *channel, int64_t ttl_s,
                void (*done)(void *ctx, int64_t id), void *ctx)
{
    static const struct grpc_client_handler handler = {grant_message,
                                                       grant_status};
    struct grant *g = mem_zalloc(sizeof *g);
    g->done = done;
    g->ctx = ctx;
    Pb__LeaseGrantRequest request = PB__LEASE_GRANT_REQUEST__INIT;
    request.ttl = ttl_s;
    start(channel, "/etcdserverpb.Lease/LeaseGrant", &handler, g,
          &request.base);
}
