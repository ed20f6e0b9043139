/* Watches each member's memory, as a container's limit does. Pages of files do
 * not count, because the kernel can drop them. */
#include <stdatomic.h>
#include <stdio.h>
#include <unistd.h>

#include "base/machine.h"
#include "base/thread.h"
#include "greedy.h"

enum { MEMORY_BYTES_MAX = 512 << 20, SAMPLE_US = 2000 };

static atomic_ulong peak_bytes;

static void memory_sample(size_t node)
{
    char path[64];
    uint64_t resident, of_files;
    snprintf(path, sizeof path, "/proc/%d/statm", nodes[node].process_id);
    FILE *f = fopen(path, "re");
    if (f == NULL || fscanf(f, "%*u %lu %lu", &resident, &of_files) != 2) {
        greedy_fail("m%zu has exited", node + 1);
    }
    fclose(f);
    uint64_t bytes = (resident - of_files) * machine_page_bytes();
    if (bytes > MEMORY_BYTES_MAX) {
        greedy_fail("m%zu uses %lu MiB of memory", node + 1, bytes >> 20);
    }
    peak_bytes = bytes > peak_bytes ? bytes : peak_bytes;
}

static void *memory_run(void *ctx)
{
    for (;; usleep(SAMPLE_US)) {
        for (size_t i = 0; i < node_count; i++) {
            memory_sample(i);
        }
    }
    return NULL;
}

void memory_watch(void)
{
    pthread_t thread;
    if (thread_start(&thread, "memory", memory_run, NULL) != 0) {
        greedy_fail("cannot start a thread");
    }
}

uint64_t memory_take_peak(void)
{
    return atomic_exchange(&peak_bytes, 0);
}
