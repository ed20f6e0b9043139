/*
 * Latency of puts while other clients read large ranges:
 *   beside HOST:PORT PID KIND READERS KEYS SECONDS LABEL
 * The store must have been filled by `load ... ordered`: KEYS keys k%09d. One
 * client makes one put at a time, with pauses of 2 ms. Each reader has its own
 * connection and reads all keys repeatedly. KIND:
 *   nothing   no readers, for comparison
 *   list      a Range
 *   backward  a Range in descending order
 *   stream    a RangeStream
 *   txn       a read-only Txn with one Range
 *   watch     a watch from revision 1 on, until it has received all keys
 *   prev      the same with prev_kv
 * Prints the number of puts, their p50, p99 and maximum latency, the CPU share
 * of the loop thread, and the number of complete reads. Each reader checks the
 * number of keys that it receives.
 */
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "meter.h"
#include "noise.h"
#include "proto/proto.h"
#include "proto/rpc.pb-c.h"

enum { VALUE_BYTES = 256, PAUSE_MS = 2 };

struct kind {
    const char *name;
    const char *path;
    void (*ask)(struct grpc_client_call *c);
    uint32_t rows; /* the field of a response that occurs once for each key */
};

struct reader {
    struct grpc_channel *channel;
    struct grpc_client_call *call;
    struct timer *again; /* NULL for a watch, which does not end */
    uint64_t seen;
};

static struct {
    const char *address;
    const struct kind *kind;
    struct loop *loop; /* the loop of the readers */
    uint64_t readers, keys;
    uint64_t reads; /* number of complete reads */
} beside;

static struct {
    struct loop *loop;
    struct grpc_channel *channel;
    struct timer *pause;
    struct times times;
    uint64_t started_ns, end_ns;
} writer;

static uint8_t first[] = "k", end[] = "l";

/* ---- the readers ---- */
static Pb__RangeRequest everything(void)
{
    Pb__RangeRequest r = PB__RANGE_REQUEST__INIT;
    r.key = (ProtobufCBinaryData){1, first};
    r.range_end = (ProtobufCBinaryData){1, end};
    return r;
}

static void ask_range(struct grpc_client_call *c)
{
    Pb__RangeRequest r = everything();
    r.sort_order = strcmp(beside.kind->name, "backward") == 0
                       ? PB__RANGE_REQUEST__SORT_ORDER__DESCEND
                       : PB__RANGE_REQUEST__SORT_ORDER__NONE;
    grpc_client_send(c, &r.base);
}

static void ask_txn(struct grpc_client_call *c)
{
    Pb__RangeRequest r = everything();
    Pb__RequestOp op = PB__REQUEST_OP__INIT, *ops = &op;
    op.request_case = PB__REQUEST_OP__REQUEST_REQUEST_RANGE;
    op.request_range = &r;
    Pb__TxnRequest txn = PB__TXN_REQUEST__INIT;
    txn.n_success = 1;
    txn.success = &ops;
    grpc_client_send(c, &txn.base);
}

static void ask_watch(struct grpc_client_call *c)
{
    Pb__WatchCreateRequest create = PB__WATCH_CREATE_REQUEST__INIT;
    create.key = (ProtobufCBinaryData){1, first};
    create.range_end = (ProtobufCBinaryData){1, end};
    create.start_revision = 1;
    create.prev_kv = strcmp(beside.kind->name, "prev") == 0;
    Pb__WatchRequest r = PB__WATCH_REQUEST__INIT;
    r.request_union_case = PB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    r.create_request = &create;
    grpc_client_send(c, &r.base);
}

static const struct kind kinds[] = {
    {"nothing", NULL, NULL, 0},
    {"list", "/etcdserverpb.KV/Range", ask_range, 2},
    {"backward", "/etcdserverpb.KV/Range", ask_range, 2},
    {"stream", "/etcdserverpb.KV/RangeStream", ask_range, 2},
    {"txn", "/etcdserverpb.KV/Txn", ask_txn, 2},
    {"watch", "/etcdserverpb.Watch/Watch", ask_watch, 11},
    {"prev", "/etcdserverpb.Watch/Watch", ask_watch, 11},
};

static void read_again(void *ctx);

/* RangeStream and Txn have their rows inside of RangeResponses. */
static uint64_t rows_in(struct slice message, int depth)
{
    struct proto_field f;
    uint64_t count = 0;
    while (proto_next(&message, &f) > 0) {
        bool is_inner = depth && f.wire == PROTO_BYTES;
        count += is_inner ? rows_in(f.bytes, depth - 1)
                          : depth == 0 && f.number == beside.kind->rows;
    }
    return count;
}

static void on_message(void *ctx, struct slice message)
{
    struct reader *r = ctx;
    const char *name = beside.kind->name;
    int depth = strcmp(name, "stream") == 0 ? 1 : strcmp(name, "txn") ? 0 : 2;
    r->seen += rows_in(message, depth);
    if (r->again && r->seen >= beside.keys) {
        timer_start(r->again, 0, 0);
    }
}

static void end_watch(void *ctx)
{
    struct reader *r = ctx;
    grpc_client_cancel(r->call);
    beside.reads++;
    read_again(r);
}

static void on_status(void *ctx, enum grpc_code code, const char *why)
{
    struct reader *r = ctx;
    if (code != GRPC_OK || r->seen != beside.keys) {
        bench_fail("%s: %s: %s, %lu keys", beside.kind->name,
                   grpc_code_name(code), why, (unsigned long)r->seen);
    }
    beside.reads++;
    read_again(r);
}

static void read_again(void *ctx)
{
    static const struct grpc_client_handler handler = {on_message, on_status};
    struct reader *r = ctx;
    r->seen = 0;
    r->call =
        grpc_client_start(r->channel, beside.kind->path, NULL, 0, &handler, r);
    beside.kind->ask(r->call);
    if (r->again == NULL) {
        grpc_client_half_close(r->call);
    }
}

static void *read_all(void *ctx)
{
    struct reader *all = mem_zalloc(beside.readers * sizeof *all);
    loop_new(&beside.loop);
    for (uint64_t i = 0; i < beside.readers; i++) {
        all[i].channel = bench_channel(beside.loop, beside.address);
        if (beside.kind->ask == ask_watch) {
            all[i].again = timer_new(beside.loop, end_watch, &all[i]);
        }
        read_again(&all[i]);
    }
    loop_run(beside.loop);
    return NULL;
}

/* ---- the writer ---- */
static void put_message(void *ctx, struct slice message)
{
}

static void put_status(void *ctx, enum grpc_code code, const char *why)
{
    uint64_t now = loop_now_ns(writer.loop);
    if (code != GRPC_OK) {
        bench_fail("put: %s: %s", grpc_code_name(code), why);
    }
    times_add(&writer.times, now - writer.started_ns);
    if (now > writer.end_ns) {
        loop_stop(writer.loop);
    } else {
        timer_start(writer.pause, PAUSE_MS, 0);
    }
}

static void put(void *ctx)
{
    static const struct grpc_client_handler handler = {put_message, put_status};
    static uint8_t key[] = "beside";
    Pb__PutRequest p = PB__PUT_REQUEST__INIT;
    p.key = (ProtobufCBinaryData){sizeof key - 1, key};
    p.value = bench_noise(VALUE_BYTES);
    writer.started_ns = loop_now_ns(writer.loop);
    struct grpc_client_call *c = grpc_client_start(
        writer.channel, "/etcdserverpb.KV/Put", NULL, 0, &handler, NULL);
    grpc_client_send(c, &p.base);
    grpc_client_half_close(c);
}

static void write_for(int pid, uint64_t seconds, const char *label)
{
    loop_new(&writer.loop);
    writer.channel = bench_channel(writer.loop, beside.address);
    writer.pause = timer_new(writer.loop, put, NULL);
    uint64_t busy = bench_thread_ns(pid), began = loop_now_ns(writer.loop);
    writer.end_ns = began + seconds * 1000000000u;
    put(NULL);
    loop_run(writer.loop);
    double took = (double)(loop_now_ns(writer.loop) - began);
    printf("%-38s %10zu %9.2f %9.2f %9.2f %8.1f %6lu\n", label,
           writer.times.count, times_percentile_ms(&writer.times, 50),
           times_percentile_ms(&writer.times, 99),
           times_percentile_ms(&writer.times, 100),
           (double)(bench_thread_ns(pid) - busy) / took * 100,
           (unsigned long)beside.reads);
}

int main(int argc, char **argv)
{
    if (argc != 8) {
        fputs("usage: beside HOST:PORT PID KIND READERS KEYS SECONDS LABEL\n",
              stderr);
        return 2;
    }
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
        if (strcmp(kinds[i].name, argv[3]) == 0) {
            beside.kind = &kinds[i];
        }
    }
    if (beside.kind == NULL) {
        bench_fail("no kind %s", argv[3]);
    }
    beside.address = argv[1];
    beside.readers = bench_number(argv[4], 0);
    beside.keys = bench_number(argv[5], 1);
    pthread_t thread;
    if (beside.kind->ask &&
        pthread_create(&thread, NULL, read_all, NULL) != 0) {
        bench_fail("no thread");
    }
    write_for((int)bench_number(argv[2], 1), bench_number(argv[6], 1), argv[7]);
    fflush(stdout);
    _exit(0); /* the readers' thread is still running */
}
