/* Number of I/O threads: --io-threads, within the limits of the machine or the
 * container. */
#include <sys/stat.h>

#include "base/log.h"
#include "base/machine.h"
#include "base/thread.h"
#include "resources.h"
#include "server/member/node.h"

enum {
    /* with more, the loop thread, which owns the state, is the bottleneck */
    IO_THREADS_MAX = 64,
    /* Other threads that a start needs; ARCHITECTURE.md lists them. */
    THREADS_FIRST = 8,
    /* started later for snapshots, passwords, logs and names */
    THREADS_LATER = 8,
};

/* Reads of such a store wait for the disk. Without I/O threads the loop thread
 * does them, which blocks all clients. */
static bool threads_store_exceeds_memory(const struct node *n)
{
    struct stat store;
    return stat(n->paths.store, &store) == 0 &&
           (uint64_t)store.st_size > machine_memory_bytes() / 2;
}

static uint32_t threads_io_count(const struct node *n)
{
    const struct config *c = n->config;
    uint64_t cores = uv_available_parallelism(), most = machine_cpu_limit();
    cores = most < cores ? most : cores;
    if (c->io_threads == 0 && cores <= 2 && threads_store_exceeds_memory(n)) {
        log_info("the store is larger than half of memory; serving connections "
                 "on dedicated I/O threads",
                 LOG_UINT("io-threads", 2));
        return 2;
    }
    uint64_t wanted = c->io_threads ? c->io_threads : cores - 1;
    uint64_t limit = cores < IO_THREADS_MAX ? cores : IO_THREADS_MAX;
    if (c->io_threads > limit) {
        log_warn("--io-threads exceeds the number of CPUs",
                 LOG_UINT("io-threads", c->io_threads),
                 LOG_UINT("processors", cores), LOG_UINT("used", limit));
    }
    wanted = wanted < limit ? wanted : limit;
    return wanted ? (uint32_t)wanted : 1;
}

#define RAISE_LIMIT \
    "raise the container's limit (pids) or the user's limit (ulimit -u)"

/* The process exits when it cannot start a thread, so test the limit before
 * anything is written. */
bool node_has_threads(struct node *n)
{
    n->io_threads = threads_io_count(n);
    uint32_t first = n->io_threads + THREADS_FIRST;
    uint32_t all = first + THREADS_LATER;
    uint32_t got = thread_try(all);
    if (got < first) {
        log_error("the thread limit for this process is too low; " RAISE_LIMIT,
                  LOG_UINT("allowed", got + 1), LOG_UINT("needed", all + 1));
        return false;
    }
    if (got < all) {
        log_warn("the thread limit for this process is so low that it may exit "
                 "later; " RAISE_LIMIT,
                 LOG_UINT("allowed", got + 1), LOG_UINT("needed", all + 1));
    }
    return true;
}
