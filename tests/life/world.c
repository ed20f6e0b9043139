/* The clock, the queue of events, and the course of one run. */
#include <stdarg.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/table.h"
#include "life.h"

enum { STORM_MS_MIN = 60 * SECOND, STORM_MS_MAX = 240 * SECOND };

struct world world;

uint64_t life_pick(uint64_t count)
{
    return rng_below(&world.rng, count ? count : 1);
}

bool life_chance(uint32_t percent)
{
    return life_pick(100) < percent;
}

uint32_t life_kind_count(void)
{
    return world.seed < ALL_FAULTS_SEED ? FAULT_REPAIR : FAULT_KINDS;
}

bool life_has(enum fault kind)
{
    return world.kinds >> kind & 1;
}

void life_note(enum fault kind)
{
    world.occurred |= 1u << kind;
}

void life_trace(const char *format, ...)
{
    char text[1024];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    world.hash =
        table_hash_u64(world.hash ^ world.now_ms, table_hash(slice_str(text)));
    if (world.verbose) {
        printf("%8.3f %s\n", (double)world.now_ms / SECOND, text);
    }
}

void life_fail(const char *format, ...)
{
    va_list args;
    printf("seed %" PRIu64 " FAILED at %.3f s: ", world.seed,
           (double)world.now_ms / SECOND);
    va_start(args, format);
    vprintf(format, args);
    va_end(args);
    printf("\n");
    fflush(stdout);
    world.running = NULL;
    _exit(1);
}

/* ---- events: a binary heap by time, and by order of creation ---- */

static struct event **heap;
static size_t heap_count, heap_capacity;

static bool event_is_before(const struct event *a, const struct event *b)
{
    return a->due_ms != b->due_ms ? a->due_ms < b->due_ms : a->order < b->order;
}

void life_after(uint64_t delay_ms, struct process *p, void (*run)(void *ctx),
                void *ctx)
{
    static uint64_t order;
    struct event *e = mem_alloc(sizeof *e);
    *e = (struct event){NULL, world.now_ms + delay_ms, order++, p, run, ctx};
    if (heap_count == heap_capacity) {
        heap_capacity = heap_capacity ? 2 * heap_capacity : 256;
        heap = mem_realloc(heap, heap_capacity * sizeof(struct event *));
    }
    size_t at = heap_count++;
    for (; at > 0 && event_is_before(e, heap[(at - 1) / 2]);
         at = (at - 1) / 2) {
        heap[at] = heap[(at - 1) / 2];
    }
    heap[at] = e;
}

static struct event *event_take_first(void)
{
    struct event *first = heap[0], *last = heap[--heap_count];
    size_t at = 0;
    for (size_t child; (child = 2 * at + 1) < heap_count; at = child) {
        child += child + 1 < heap_count &&
                 event_is_before(heap[child + 1], heap[child]);
        if (!event_is_before(heap[child], last)) {
            break;
        }
        heap[at] = heap[child];
    }
    heap[at] = last;
    return first;
}

void life_run_until(uint64_t until_ms)
{
    while (heap_count && heap[0]->due_ms <= until_ms) {
        struct event *e = event_take_first();
        world.now_ms = e->due_ms;
        if (e->process && e->process->is_alive) {
            e->process->inbox = e;
            process_resume(e->process);
        } else if (e->process == NULL) {
            e->run(e->ctx);
        }
        free(e);
    }
    world.now_ms = until_ms;
}

/* ---- a run ---- */

/* Few kinds in a run let each of them go on undisturbed; many let them meet. */
static void life_draw_kinds(void)
{
    uint32_t percent = 10 + (uint32_t)life_pick(35);
    for (uint32_t kind = 0; kind < life_kind_count(); kind++) {
        world.kinds |= (uint32_t)life_chance(percent) << kind;
    }
    /* The ledger has one history, so no fault may lose acknowledged writes. */
    if (world.has_apps) {
        world.kinds &= 1u << FAULT_CRASH | 1u << FAULT_CRASH_AT_SYNC |
                       1u << FAULT_SIGNAL | 1u << FAULT_CUT |
                       1u << FAULT_DISK_HANGS | 1u << FAULT_STORE_DAMAGED |
                       1u << FAULT_REMOVE | 1u << FAULT_SHARE_DOWN |
                       1u << FAULT_SHARE_SMB;
    }
    /* sites.c adds the faults that lose data, on the hosts that may have them.
     */
    if (world.has_sites) {
        world.kinds &= (1u << FAULT_LOG_DAMAGED) - 1;
    }
}

void life_run(void)
{
    static const uint32_t counts[] = {1, 2, 2, 2, 2, 3, 3, 3, 4, 5};
    world.rng.state = table_hash_u64(1, world.seed);
    world.now_ms = SECOND;
    world.has_sites = world.seed >= SITES_SEED;
    if (world.host_count == 0) {
        world.host_count = counts[life_pick(sizeof counts / sizeof *counts)];
    }
    world.has_witness = world.host_count % 2 == 0;
    world.has_apps = world.seed >= APPS_SEED && !world.has_sites;
    world.adapts_timing = life_chance(world.has_apps ? 80 : 10);
    world.memory_bytes = UINT64_C(8) << 30;
    world.share_latency_ms = 5;
    if (world.has_sites) {
        sites_draw();
    }
    if (world.kinds == 0) {
        life_draw_kinds();
    }
    disk_use();
    for (uint32_t i = 0; i < world.host_count; i++) {
        struct host *h = &world.hosts[i];
        h->number = i;
        h->name = mem_printf("h%" PRIu32, i);
        h->dir = mem_printf("%s/h%" PRIu32, world.dir, i);
        h->start_ms = world.now_ms + life_pick(3 * SECOND);
        net_give_address(h);
    }
    faults_begin();
    if (world.has_apps) {
        apps_run();
        return;
    }
    process_supervise(NULL);
    clients_begin();
    locks_begin();
    checks_begin();
    if (world.has_sites) {
        sites_run();
        return;
    }
    life_run_until(STORM_MS_MIN + life_pick(STORM_MS_MAX - STORM_MS_MIN));
    faults_end();
    operator_repair();
}
