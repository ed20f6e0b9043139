/* Tunes glibc's malloc, and returns freed memory; see heap.h. */
#include "heap.h"

#include <fcntl.h>
#include <inttypes.h>
#include <malloc.h>
#include <stdatomic.h>
#include <stdio.h>
#include <unistd.h>

#include "machine.h"

enum {
    /* Unused memory at the end of one heap. */
    KEPT_BYTES_MAX = 64 << 20,
    /* malloc_trim() returns only the end of the first heap, so the ends of all
     * heaps together may keep only this fraction of the memory. */
    KEPT_DIVISOR = 16,
    /* Larger allocations are mapped, and unmapped by free(). */
    MAPPED_BYTES_MIN = 4 << 20,
    /* A thread checks the resident size each time that it has allocated this
     * fraction of the memory. */
    CHECK_DIVISOR = 128,
    /* If the memory in use is above the threshold, trimming gains little. The
     * process must then grow by this fraction before the next attempt. */
    GROWTH_DIVISOR = 32,
};

static int statm_fd = -1; /* kept open, because a flood may use all files */
static uint64_t memory_bytes;
static atomic_uint_least64_t lowest_bytes; /* resident, since the last trim */
static _Thread_local uint64_t unchecked_bytes;

bool heap_keep_freed(void)
{
    memory_bytes = machine_memory_bytes();
    mallopt(M_MMAP_THRESHOLD, MAPPED_BYTES_MIN);
    /* With one busy thread, more heaps do not make puts and gets faster. */
    heap_set_count(1);
    statm_fd = open("/proc/self/statm", O_RDONLY | O_CLOEXEC);
    return statm_fd >= 0;
}

void heap_set_count(uint32_t count)
{
    uint64_t kept = memory_bytes / KEPT_DIVISOR / count;
    mallopt(M_ARENA_MAX, (int)count);
    mallopt(M_TRIM_THRESHOLD,
            kept < KEPT_BYTES_MAX ? (int)kept : KEPT_BYTES_MAX);
}

/* Pages of files do not count, because the kernel can drop them. */
static uint64_t heap_resident_bytes(void)
{
    char text[160] = "";
    uint64_t resident = 0, of_files = 0;
    if (pread(statm_fd, text, sizeof text - 1, 0) > 0) {
        sscanf(text, "%*u %" SCNu64 " %" SCNu64, &resident, &of_files);
    }
    return (resident - of_files) * machine_page_bytes();
}

void heap_count(size_t size)
{
    if (statm_fd < 0 ||
        (unchecked_bytes += size) < memory_bytes / CHECK_DIVISOR) {
        return;
    }
    unchecked_bytes = 0;
    uint64_t resident = heap_resident_bytes();
    uint64_t lowest = atomic_load(&lowest_bytes);
    /* The budgets of unread.h end at 5/8 of the memory, so a process above 3/4
     * probably holds freed memory. */
    if (resident + size > memory_bytes / 4 * 3 &&
        resident + size > lowest + memory_bytes / GROWTH_DIVISOR) {
        heap_trim();
    } else if (resident < lowest) {
        atomic_store(&lowest_bytes, resident);
    }
}

void heap_trim(void)
{
    malloc_trim(0);
    atomic_store(&lowest_bytes, heap_resident_bytes());
}
