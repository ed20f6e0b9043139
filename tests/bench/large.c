/*
 * Puts incompressible values, each to another key until all keys were used:
 *   large HOST:PORT PID LABEL COUNT BYTES KEYS FIRST [RATE]
 * The keys are k%09d below KEYS, in a pseudo-random order that starts at
 * FIRST. With RATE, so many puts start each second, and latency is measured
 * from the time at which a put was due; otherwise IN_FLIGHT puts are in
 * progress. SIGTERM ends the program early.
 */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/mem.h"
#include "meter.h"
#include "noise.h"
#include "proto/rpc.pb-c.h"

enum {
    IN_FLIGHT = 64,
    STRIDE = 7368787, /* prime, so that every key is visited once */
    TICK_MS = 1,
};

struct call {
    uint64_t due_ns;
};

static struct {
    struct loop *loop;
    struct grpc_channel *channel;
    struct meter *meter;
    struct timer *tick;
    uint64_t begin_ns;
    uint64_t count, started, ended, first, keys, rate;
    size_t value_bytes;
} large;

static volatile sig_atomic_t is_enough;

static void on_signal(int number)
{
    is_enough = 1;
}

static void start_one(uint64_t due_ns);

static void on_message(void *ctx, struct slice message)
{
}

static void on_status(void *ctx, enum grpc_code code, const char *text)
{
    struct call *c = ctx;
    if (code != GRPC_OK) {
        bench_fail("put: %s: %s", grpc_code_name(code), text);
    }
    uint64_t now = loop_now_ns(large.loop);
    meter_add(large.meter, now - c->due_ns);
    free(c);
    if (++large.ended == large.count) {
        loop_stop(large.loop);
    } else if (!large.rate) {
        start_one(now);
    }
}

static void start_one(uint64_t due_ns)
{
    static const struct grpc_client_handler handler = {on_message, on_status};
    if (large.started == large.count || is_enough) {
        return;
    }
    char key[32];
    uint64_t turn = large.first + large.started++;
    int n = snprintf(key, sizeof key, "k%09lu",
                     (unsigned long)(turn * STRIDE % large.keys));
    struct call *c = mem_alloc(sizeof *c);
    c->due_ns = due_ns;
    Pb__PutRequest put = PB__PUT_REQUEST__INIT;
    put.key = (ProtobufCBinaryData){(size_t)n, (uint8_t *)key};
    put.value = bench_noise(large.value_bytes);
    struct grpc_client_call *call = grpc_client_start(
        large.channel, "/etcdserverpb.KV/Put", NULL, 0, &handler, c);
    grpc_client_send(call, &put.base);
    grpc_client_half_close(call);
}

static void on_tick(void *ctx)
{
    uint64_t since = loop_now_ns(large.loop) - large.begin_ns;
    if (is_enough && large.ended == large.started) {
        loop_stop(large.loop);
    }
    while (large.started < large.count && !is_enough &&
           large.started * 1000000000u / large.rate <= since) {
        start_one(large.begin_ns + large.started * 1000000000u / large.rate);
    }
}

int main(int argc, char **argv)
{
    if (argc < 8) {
        fputs("usage: large HOST:PORT PID LABEL COUNT BYTES KEYS FIRST "
              "[RATE]\n",
              stderr);
        return 2;
    }
    large.count = bench_number(argv[4], 1);
    large.value_bytes = bench_number(argv[5], 1);
    large.keys = bench_number(argv[6], 1);
    large.first = bench_number(argv[7], 0);
    large.rate = argc > 8 ? bench_number(argv[8], 1) : 0;
    signal(SIGTERM, on_signal);
    loop_new(&large.loop);
    large.channel = bench_channel(large.loop, argv[1]);
    large.meter = meter_new(large.loop, (int)bench_number(argv[2], 1));
    meter_begin(large.meter);
    large.begin_ns = loop_now_ns(large.loop);
    if (large.rate) {
        large.tick = timer_new(large.loop, on_tick, NULL);
        timer_start(large.tick, TICK_MS, TICK_MS);
    }
    for (int i = 0; i < IN_FLIGHT && !large.rate; i++) {
        start_one(large.begin_ns);
    }
    loop_run(large.loop);
    meter_end(large.meter, argv[3], 1);
    grpc_channel_free(large.channel);
    return 0;
}
