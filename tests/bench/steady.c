/*
 * Sends puts at a fixed rate to all members in turn, whether or not earlier
 * ones are answered, so that a stall counts for every put that it delays.
 *   steady HOST:PORT,HOST:PORT,... PUTS_A_SECOND SECONDS
 * Prints the number of puts, how many of them failed, and p50, p99 and the
 * longest latency in ms. A failed put counts with its time, too.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/mem.h"
#include "meter.h"
#include "proto/rpc.pb-c.h"

enum { MEMBERS = 16, KEYS = 1000, VALUE_BYTES = 256, TIMEOUT_MS = 10000 };

static struct {
    struct loop *loop;
    struct grpc_channel *channels[MEMBERS];
    uint64_t channel_count;
    uint64_t began_ns, rate, total, sent, failed;
    struct times times;
} steady;

static void steady_on_message(void *ctx, struct slice message)
{
}

static void steady_on_status(void *ctx, enum grpc_code code, const char *text)
{
    uint64_t *sent_ns = ctx;
    steady.failed += code != GRPC_OK;
    times_add(&steady.times, clock_now_ns() - *sent_ns);
    free(sent_ns);
    if (steady.times.count == steady.total) {
        loop_stop(steady.loop);
    }
}

static void steady_send_due(void *ctx)
{
    static const struct grpc_client_handler handler = {steady_on_message,
                                                       steady_on_status};
    static uint8_t value[VALUE_BYTES];
    uint64_t now_ns = clock_now_ns();
    uint64_t due = (now_ns - steady.began_ns) / 1000 * steady.rate / 1000000;
    for (; steady.sent < due && steady.sent < steady.total; steady.sent++) {
        char key[32];
        int size =
            snprintf(key, sizeof key, "steady/%d", (int)(steady.sent % KEYS));
        Pb__PutRequest rq = PB__PUT_REQUEST__INIT;
        rq.key = (ProtobufCBinaryData){(size_t)size, (uint8_t *)key};
        rq.value = (ProtobufCBinaryData){sizeof value, value};
        struct grpc_client_call *c = grpc_client_start(
            steady.channels[steady.sent % steady.channel_count],
            "/etcdserverpb.KV/Put", NULL, TIMEOUT_MS, &handler,
            mem_dup(&now_ns, sizeof now_ns));
        grpc_client_send(c, &rq.base);
        grpc_client_half_close(c);
    }
}

int main(int argc, char **argv)
{
    if (argc != 4) {
        bench_fail("usage: steady HOST:PORT,... PUTS_A_SECOND SECONDS");
    }
    loop_new(&steady.loop);
    for (char *rest, *it = strtok_r(argv[1], ",", &rest);
         it && steady.channel_count < MEMBERS;
         it = strtok_r(NULL, ",", &rest)) {
        steady.channels[steady.channel_count++] =
            bench_channel(steady.loop, it);
    }
    steady.rate = bench_number(argv[2], 1);
    steady.total = steady.rate * bench_number(argv[3], 1);
    steady.began_ns = clock_now_ns();
    uint64_t period_ms = steady.rate < 1000 ? 1000 / steady.rate : 1;
    timer_start(timer_new(steady.loop, steady_send_due, NULL), 0, period_ms);
    loop_run(steady.loop);
    printf("%zu puts, %lu failed, p50 %.1f ms, p99 %.1f ms, longest %.1f ms\n",
           steady.times.count, (unsigned long)steady.failed,
           times_percentile_ms(&steady.times, 50),
           times_percentile_ms(&steady.times, 99),
           times_percentile_ms(&steady.times, 100));
    return 0;
}
