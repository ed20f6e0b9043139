/*
 * The load of a Kubernetes cluster, as its API servers forward it to the
 * store:
 *   kubernetes HOST:PORT PID MACHINES SECONDS LABEL
 * Each kind of call has a rate that is proportional to the number of machines,
 * and each call has a time at which it is due. Latency is measured from that
 * time, so the latency of a stalled server includes all calls that were due
 * during the stall.
 *
 * The store begins with a lease and a node object for each machine, and
 * PODS_EACH pods. Then pods are created, updated twice and deleted.
 */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "kubernetes.h"

enum {
    PODS_EACH = 10,
    PODS_PER_NAMESPACE = 2000,
    /* number of machines that cause one list per second */
    PODS_PER_LIST_S = 10000,
    SPARE_PODS = 10000, /* pods created in advance, for the first deletions */
    UNDER_WAY_MAX = 20000,
    /* one of so many updates is first tried with an outdated revision */
    STALE_EVERY = 100,
    EVENT_TTL_S = 30, /* Kubernetes uses an hour */
    EVENTS_PER_LEASE = 1000,
    LEASE_SHARED_S = 3, /* a lease is used for new events for this long */
    COMPACT_S = 30,     /* Kubernetes uses five minutes */
    LATE_S_MAX = 120,   /* maximum wait for outstanding calls at the end */
};

struct object {
    int64_t revision; /* 0: the object does not exist */
    bool busy;
};

struct load {
    const char *name;
    double each_s; /* calls per second and machine */
    double delay_s;
    /* False: the object's last change is not complete, so try again later. */
    bool (*start)(struct load *l, uint64_t number, uint64_t due_ns);
    uint64_t due, started, done, done_in_time;
    struct times times;
};

static struct {
    struct loop *loop;
    struct grpc_channel *servers[KUBE_SERVERS], *listers[KUBE_SERVERS];
    struct kube_watchers *watchers;
    struct kube_compactor *compactors[KUBE_SERVERS];
    struct meter *meter;
    struct meter_result result;
    uint64_t machines, pods, pod_places, seconds;
    struct object *objects[KUBE_EVENT]; /* by kind; pods are a ring buffer */
    uint64_t filled, fill_started, fill_total;
    uint64_t begin_ns, end_ns;
    uint64_t under_way, puts[KUBE_KINDS], pages, stale;
    uint64_t calls; /* calls answered before the end of the measurement */
    int64_t lease;  /* lease of new events; 0: none yet */
    uint64_t lease_events, lease_ns;
    bool lease_asked;
    bool is_over;
} kube;

/* ---- objects ---- */
static struct object *object_of(enum kube_kind kind, uint64_t number)
{
    uint64_t places = kind == KUBE_POD ? kube.pod_places : kube.machines;
    return &kube.objects[kind][number % places];
}

static void namespace_of(uint64_t pod, char *to, size_t size)
{
    uint64_t namespaces = kube.pods / PODS_PER_NAMESPACE + 1;
    snprintf(to, size, "%sns-%04lu/", kube_prefixes[KUBE_POD],
             (unsigned long)(pod % namespaces));
}

static void name(struct kube_write *w, uint64_t number)
{
    char directory[KUBE_KEY_BYTES_MAX / 2];
    if (w->kind == KUBE_POD) {
        namespace_of(number, directory, sizeof directory);
    } else {
        snprintf(directory, sizeof directory, "%s", kube_prefixes[w->kind]);
    }
    snprintf(w->key, sizeof w->key, "%s%s%010lu", directory,
             w->kind == KUBE_LEASE ? "kube-node-lease/" : "",
             (unsigned long)number);
}

/* ---- what is due ---- */
static void finish(struct load *l, uint64_t due_ns)
{
    uint64_t now_ns = loop_now_ns(kube.loop);
    times_add(&l->times, now_ns - due_ns);
    l->done++;
    l->done_in_time += now_ns <= kube.end_ns;
    kube.under_way--;
}

struct change {
    struct load *load;
    struct object *object;
};

static void changed(struct kube_write *w, int64_t revision)
{
    struct change *c = w->ctx;
    if (c->object) {
        c->object->busy = false;
        c->object->revision = w->deletes ? 0 : revision;
    }
    kube.puts[w->kind] += !w->deletes;
    kube_watch_answered(kube.watchers, revision);
    finish(c->load, w->due_ns);
    free(c);
}

static void change(struct load *l, struct object *o, struct kube_write *w,
                   uint64_t number)
{
    struct change *c = mem_zalloc(sizeof *c);
    c->load = l;
    c->object = o;
    w->done = changed;
    w->ctx = c;
    if (o) {
        o->busy = true;
        w->revision = o->revision;
        w->is_stale = o->revision && number % STALE_EVERY == 1;
        kube.stale += w->is_stale;
    }
    name(w, number);
    kube_write(kube.loop, kube.servers[number % KUBE_SERVERS], w);
}

static bool update(struct load *l, enum kube_kind kind, uint64_t number,
                   uint64_t due_ns)
{
    struct object *o = object_of(kind, number);
    if (o->busy || !o->revision) {
        return false;
    }
    uint64_t named = kind == KUBE_POD ? number : number % kube.machines;
    change(l, o, &(struct kube_write){.kind = kind, .due_ns = due_ns}, named);
    return true;
}

static bool renew_lease(struct load *l, uint64_t number, uint64_t due_ns)
{
    return update(l, KUBE_LEASE, number, due_ns);
}

static bool update_node(struct load *l, uint64_t number, uint64_t due_ns)
{
    return update(l, KUBE_NODE, number, due_ns);
}

static bool update_pod(struct load *l, uint64_t number, uint64_t due_ns)
{
    return update(l, KUBE_POD, kube.pods + number, due_ns);
}

static bool create_pod(struct load *l, uint64_t number, uint64_t due_ns)
{
    uint64_t pod = kube.pods + number;
    struct object *o = object_of(KUBE_POD, pod);
    if (o->busy || o->revision) {
        return false;
    }
    change(l, o, &(struct kube_write){.kind = KUBE_POD, .due_ns = due_ns}, pod);
    return true;
}

static bool delete_pod(struct load *l, uint64_t number, uint64_t due_ns)
{
    struct object *o = object_of(KUBE_POD, number);
    if (o->busy || !o->revision) {
        return false;
    }
    struct kube_write w = {.kind = KUBE_POD, .due_ns = due_ns, .deletes = true};
    change(l, o, &w, number);
    return true;
}

static void on_lease(void *ctx, int64_t id)
{
    kube.lease = id;
    kube.lease_events = 0;
    kube.lease_ns = loop_now_ns(kube.loop);
    kube.lease_asked = false;
}

/* Several events share a lease, as in Kubernetes. */
static bool create_event(struct load *l, uint64_t number, uint64_t due_ns)
{
    uint64_t old_ns = loop_now_ns(kube.loop) - kube.lease_ns;
    if (!kube.lease || kube.lease_events == EVENTS_PER_LEASE ||
        old_ns > LEASE_SHARED_S * 1000000000ull) {
        if (!kube.lease_asked) {
            kube.lease_asked = true;
            kube_grant(kube.servers[0], EVENT_TTL_S + LEASE_SHARED_S, on_lease,
                       NULL);
        }
        return false;
    }
    kube.lease_events++;
    struct kube_write w = {
        .kind = KUBE_EVENT, .due_ns = due_ns, .lease = kube.lease};
    change(l, NULL, &w, number);
    return true;
}

static void on_list(struct kube_list *list)
{
    kube.pages += list->pages;
    finish(list->ctx, list->due_ns);
}

static bool list_pods(struct load *l, uint64_t number, uint64_t due_ns)
{
    struct kube_list list = {.done = on_list, .ctx = l, .due_ns = due_ns};
    namespace_of(number, list.prefix, sizeof list.prefix);
    kube_list(kube.loop, kube.listers[number % KUBE_SERVERS], &list);
    return true;
}

static struct load loads[] = {
    {"renewal of a machine's lease", 1.0 / 10, 0, renew_lease},
    {"status of a machine", 1.0 / 300, 0, update_node},
    {"pod created", 1.0 / 50, 0, create_pod},
    {"pod given a machine", 1.0 / 50, 1, update_pod},
    {"pod's status", 1.0 / 50, 2, update_pod},
    {"pod deleted", 1.0 / 50, 0, delete_pod},
    {"event", 1.0 / 20, 0, create_event},
    {"pods of a namespace, in pages", 1.0 / PODS_PER_LIST_S, 0, list_pods},
};
enum { LOADS = sizeof loads / sizeof *loads };

static uint64_t due_ns(const struct load *l, uint64_t number)
{
    double rate = l->each_s * (double)kube.machines;
    return kube.begin_ns +
           (uint64_t)((l->delay_s + (double)number / rate) * 1e9);
}

/* ---- the end ---- */
static void print_seen(const char *what, struct times *t)
{
    printf("%-38s %9s %9.1f %9.2f %9.2f\n", what, "",
           (double)t->count / kube.result.seconds, times_percentile_ms(t, 50),
           times_percentile_ms(t, 99));
}

static void print(const char *label)
{
    printf("%-38s %9s %9s %9s %9s\n", label, "due/s", "done/s", "p50 ms",
           "p99 ms");
    for (struct load *l = loads; l < loads + LOADS; l++) {
        printf("%-38s %9.1f %9.1f %9.2f %9.2f\n", l->name,
               (double)l->due / (double)kube.seconds,
               (double)l->done_in_time / (double)kube.seconds,
               times_percentile_ms(&l->times, 50),
               times_percentile_ms(&l->times, 99));
    }
    print_seen("change, until a watcher has it",
               kube_watch_times(kube.watchers));
    print_seen("the same from its answer on", kube_watch_delays(kube.watchers));
    printf("the server: %.1f us of CPU for each of %lu calls, %.0f %% of a "
           "core, %.0f MiB\n",
           kube.result.cpu_us / (double)kube.calls, (unsigned long)kube.calls,
           kube.result.cpu_us / kube.result.seconds / 1e4,
           kube.result.most_mib);
    if (kube_refused()) {
        printf("%lu calls were refused at first, and sent again\n",
               (unsigned long)kube_refused());
    }
}

/* Whether every watcher has received every put, and, if the run was long
 * enough, events have expired and old revisions were compacted. */
static bool all_seen(void)
{
    for (int kind = 0; kind < KUBE_KINDS; kind++) {
        if (kube_watched(kube.watchers, (enum kube_kind)kind) <
            kube.puts[kind]) {
            return false;
        }
    }
    uint64_t compactions = 0;
    for (int i = 0; i < KUBE_SERVERS; i++) {
        compactions += kube_compactions(kube.compactors[i]);
    }
    return (kube.seconds < 2 * EVENT_TTL_S ||
            kube_watched_deletes(kube.watchers, KUBE_EVENT)) &&
           (kube.seconds < 3 * COMPACT_S || compactions);
}

static void tick(void *ctx)
{
    uint64_t now_ns = loop_now_ns(kube.loop);
    uint64_t left = 0;
    for (struct load *l = loads; l < loads + LOADS; l++) {
        while (l->started < l->due && kube.under_way < UNDER_WAY_MAX &&
               due_ns(l, l->started) <= now_ns &&
               l->start(l, l->started, due_ns(l, l->started))) {
            l->started++;
            kube.under_way++;
        }
        left += l->due - l->done;
    }
    if (now_ns >= kube.end_ns && !kube.is_over) {
        kube.is_over = true;
        kube.result = meter_stop(kube.meter);
        kube.calls = kube.pages + kube.stale;
        for (struct load *l = loads; l < loads + LOADS; l++) {
            kube.calls += l->start == list_pods ? 0 : l->done;
        }
    }
    if (kube.is_over && left == 0 && all_seen()) {
        loop_stop(kube.loop);
    } else if (now_ns > kube.end_ns + LATE_S_MAX * 1000000000ull) {
        bench_fail("%lu calls, or what watchers should see, are %d s late",
                   (unsigned long)left, LATE_S_MAX);
    }
}

/* ---- the beginning ---- */
static void begin(void)
{
    kube.begin_ns = loop_now_ns(kube.loop);
    kube.end_ns = kube.begin_ns + kube.seconds * 1000000000u;
    for (struct load *l = loads; l < loads + LOADS; l++) {
        while (due_ns(l, l->due) < kube.end_ns) {
            l->due++;
        }
    }
    for (uint64_t i = 0; i < KUBE_SERVERS; i++) {
        kube.compactors[i] = kube_compactor_new(
            kube.loop, kube.servers[i], 1000 * (i + 1), COMPACT_S * 1000);
    }
    meter_begin(kube.meter);
    timer_start(timer_new(kube.loop, tick, NULL), 1, 1);
}

static void fill_one(void);

static void filled(struct kube_write *w, int64_t revision)
{
    ((struct object *)w->ctx)->revision = revision;
    if (++kube.filled == kube.fill_total) {
        loop_stop(kube.loop);
    } else if (kube.fill_started < kube.fill_total) {
        fill_one();
    }
}

static void fill_one(void)
{
    uint64_t number = kube.fill_started++;
    struct kube_write w = {.kind = KUBE_POD, .done = filled};
    if (number < 2 * kube.machines) {
        w.kind = number % 2 ? KUBE_NODE : KUBE_LEASE;
        number /= 2;
    } else {
        number -= 2 * kube.machines;
    }
    w.ctx = object_of(w.kind, number);
    name(&w, number);
    kube_write(kube.loop, kube.servers[number % KUBE_SERVERS], &w);
}

static void fill(void)
{
    kube.fill_total = 2 * kube.machines + kube.pods;
    for (int i = 0; i < 64 && kube.fill_started < kube.fill_total; i++) {
        fill_one();
    }
    loop_run(kube.loop);
}

int main(int argc, char **argv)
{
    if (argc != 6) {
        fputs("usage: kubernetes HOST:PORT PID MACHINES SECONDS LABEL\n",
              stderr);
        return 2;
    }
    kube.machines = bench_number(argv[3], 1);
    kube.seconds = bench_number(argv[4], 1);
    kube.pods = PODS_EACH * kube.machines;
    kube.pod_places = kube.pods + SPARE_PODS;
    kube.objects[KUBE_LEASE] =
        mem_zalloc(kube.machines * sizeof(struct object));
    kube.objects[KUBE_NODE] = mem_zalloc(kube.machines * sizeof(struct object));
    kube.objects[KUBE_POD] =
        mem_zalloc(kube.pod_places * sizeof(struct object));
    loop_new(&kube.loop);
    for (int i = 0; i < KUBE_SERVERS; i++) {
        kube.servers[i] = bench_channel(kube.loop, argv[1]);
        kube.listers[i] = bench_channel(kube.loop, argv[1]);
    }
    fill();
    if (getenv("BENCH_STOP")) { /* the script measures from its SIGCONT on */
        raise(SIGSTOP);
        uv_update_time(loop_uv(kube.loop));
    }
    kube.meter = meter_new(kube.loop, (int)bench_number(argv[2], 1));
    kube.watchers = kube_watch(kube.loop, argv[1], EVENT_TTL_S, begin);
    loop_run(kube.loop);
    print(argv[5]);
    return 0; /* open connections are closed when the process ends */
}
