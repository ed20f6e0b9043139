/*
 * Fills a store with the objects of a Kubernetes cluster, or lists its pods:
 *   objects HOST:PORT PID fill PODS
 *   objects HOST:PORT PID list LABEL
 * With 20,000 pods, which `list` needs, each namespace has 1,000. They are
 * written in turns with those of the others, so that a list reads records from
 * all over the store.
 */
#include <stdio.h>
#include <string.h>

#include "kubernetes.h"

enum { NAMESPACES = 20, PODS = 1000 * NAMESPACES, IN_FLIGHT = 64, LISTS = 300 };

/* The objects that are written for every 20 pods. */
static const uint8_t shares[KUBE_ALL_KINDS] = {
    [KUBE_LEASE] = 10, [KUBE_NODE] = 1,       [KUBE_POD] = 20,
    [KUBE_EVENT] = 30, [KUBE_DEPLOYMENT] = 4, [KUBE_CONFIG_MAP] = 5,
    [KUBE_SECRET] = 5, [KUBE_CUSTOM] = 5,
};

static struct {
    struct loop *loop;
    struct grpc_channel *channel;
    struct meter *meter;
    uint64_t written[KUBE_ALL_KINDS], round, in_flight, lists, pods;
} all;

static void write_next(struct kube_write *done, int64_t revision)
{
    all.in_flight -= done != NULL;
    for (; all.round <= all.pods / shares[KUBE_POD]; all.round++) {
        for (enum kube_kind kind = 0; kind < KUBE_ALL_KINDS; kind++) {
            if (all.written[kind] < all.round * shares[kind]) {
                struct kube_write w = {.kind = kind, .done = write_next};
                unsigned number = (unsigned)all.written[kind]++;
                snprintf(w.key, sizeof w.key, "%steam-%02u/app-%08x",
                         kube_prefixes[kind], number % NAMESPACES,
                         number * 2654435761u);
                all.in_flight++;
                kube_write(all.loop, all.channel, &w);
                return;
            }
        }
    }
    if (all.in_flight == 0) {
        loop_stop(all.loop);
    }
}

static void list_next(struct kube_list *done)
{
    struct kube_list l = {.done = list_next, .due_ns = loop_now_ns(all.loop)};
    if (done && done->rows != PODS / NAMESPACES) {
        bench_fail("a list of %lu pods", (unsigned long)done->rows);
    }
    if (done) {
        meter_add(all.meter, l.due_ns - done->due_ns);
    }
    if (all.lists == LISTS) {
        loop_stop(all.loop);
        return;
    }
    snprintf(l.prefix, sizeof l.prefix, "%steam-%02u/", kube_prefixes[KUBE_POD],
             (unsigned)(all.lists++ % NAMESPACES));
    kube_list(all.loop, all.channel, &l);
}

int main(int argc, char **argv)
{
    bool lists = argc == 5 && strcmp(argv[3], "list") == 0;
    if (!lists && (argc != 5 || strcmp(argv[3], "fill") != 0)) {
        fputs("usage: objects HOST:PORT PID fill PODS | list LABEL\n", stderr);
        return 2;
    }
    all.pods = lists ? PODS : bench_number(argv[4], 1);
    loop_new(&all.loop);
    all.channel = bench_channel(all.loop, argv[1]);
    all.meter = meter_new(all.loop, (int)bench_number(argv[2], 1));
    meter_begin(all.meter);
    for (int i = 0; i < IN_FLIGHT && !lists; i++) {
        write_next(NULL, 0);
    }
    if (lists) {
        list_next(NULL);
    }
    loop_run(all.loop);
    if (lists) {
        meter_end(all.meter, argv[4], 1);
    }
    grpc_channel_free(all.channel);
    return 0;
}
