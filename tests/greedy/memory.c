/* Watches the node's memory, as a container's limit does. Pages of files do not
 * count, because the kernel can drop them. */
#include <stdatomic.h>
#include <stdio.h>
#include <unistd.h>

#include "base/machine.h"
#include "base/thread.h"
#include "greedy.h"

enum { MEMORY_BYTES_MAX = 512 << 20, SAMPLE_US = 2000 };

static char path[64];
static atomic_ulong peak_bytes;

static void *memory_run(void *ctx)
{
    for (;; usleep(SAMPLE_US)) {
        uint64_t resident, of_files;
        FILE *f = fopen(path, "re");
        if (f == NULL || fscanf(f, "%*u %lu %lu", &resident, &of_files) != 2) {
            greedy_fail("the node has exited");
        }
        fclose(f);
        uint64_t bytes = (resident - of_files) * machine_page_bytes();
        if (bytes > MEMORY_BYTES_MAX) {
            greedy_fail("the node uses %lu MiB of memory", bytes >> 20);
        }
        peak_bytes = bytes > peak_bytes ? bytes : peak_bytes;
    }
    return NULL;
}

void memory_watch(const char *process_id)
{
    pthread_t thread;
    snprintf(path, sizeof path, "/proc/%s/statm", process_id);
    if (thread_start(&thread, "memory", memory_run, NULL) != 0) {
        greedy_fail("cannot start a thread");
    }
}

uint64_t memory_take_peak(void)
{
    return atomic_exchange(&peak_bytes, 0);
}
