/* Tunes glibc's malloc, and returns freed memory; see heap.h. */
#include "heap.h"

#include <fcntl.h>
#include <inttypes.h>
#include <malloc.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <unistd.h>

#include "clock.h"
#include "machine.h"
#include "minmax.h"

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
    /* The reserve is for the program's code, the store's pages, and allocations
     * between two measurements. */
    RESERVE_BYTES = 4 << 20,
    RESERVE_DIVISOR = 16,
    /* The kernel is assumed to take at least this much for the process. */
    KERNEL_BYTES_MIN = 4 << 20,
    /* Reading a control group's statistics takes a global lock. */
    CHARGES_VALID_MS = 20,
    /* Below this fraction of the memory, the process is too small to be the
     * cause of a shortage on its machine. */
    SMALL_PROCESS_DIVISOR = 8,
    /* While half of the memory is free, a measurement is valid this long. */
    AMPLE_VALID_MS = 100,
    /* heap_free_bytes() spends at most this fraction of the time trimming. */
    TRIM_TIME_DIVISOR = 20,
};

/* These stay open, because a flood may use all descriptors. */
static int statm_fd = -1, meminfo_fd = -1;
static atomic_int_least64_t free_bytes;
static atomic_uint_least64_t measured_ms; /* 0: `free_bytes` is outdated */
static atomic_uint_least64_t next_trim_ms;
static atomic_uint_least64_t memory_bytes;
static uint32_t heaps = 1;
static atomic_uint_least64_t lowest_bytes; /* resident, since the last trim */
static _Thread_local uint64_t unchecked_bytes;

/* What counts toward the limit of the control group besides this process. */
static struct {
    pthread_mutex_t mutex;
    int fd;
    uint64_t read_ms;
    struct machine_charges others;
} group = {.mutex = PTHREAD_MUTEX_INITIALIZER, .fd = -1};

struct heap_usage {
    uint64_t resident; /* without pages of files, which the kernel can drop */
    uint64_t mapped;   /* what `ulimit -d` counts */
    bool has_files;
};

static struct heap_usage heap_read_usage(void)
{
    char text[160] = "";
    uint64_t resident = 0, of_files = 0, mapped = 0,
             page = machine_page_bytes();
    if (pread(statm_fd, text, sizeof text - 1, 0) > 0) {
        sscanf(text, "%*u %" SCNu64 " %" SCNu64 " %*u %*u %" SCNu64, &resident,
               &of_files, &mapped);
    }
    return (struct heap_usage){(resident - of_files) * page, mapped * page,
                               of_files > 0};
}

bool heap_keep_freed(void)
{
    /* Huge pages would make the untouched parts of buffers resident. */
    prctl(PR_SET_THP_DISABLE, 1, 0, 0, 0);
    mallopt(M_MMAP_THRESHOLD, MAPPED_BYTES_MIN);
    /* With one busy thread, more heaps do not make puts and gets faster. */
    heap_set_limit(machine_memory_bytes());
    statm_fd = open("/proc/self/statm", O_RDONLY | O_CLOEXEC);
    /* The program itself is a file. gVisor does not report that, and counts the
     * whole mapping of the store as resident. */
    if (statm_fd >= 0 && !heap_read_usage().has_files) {
        close(statm_fd);
        statm_fd = -1;
    }
    meminfo_fd = open("/proc/meminfo", O_RDONLY | O_CLOEXEC);
    return heap_is_measured();
}

bool heap_is_measured(void)
{
    return statm_fd >= 0;
}

void heap_set_count(uint32_t count)
{
    uint64_t kept = memory_bytes / KEPT_DIVISOR / count;
    heaps = count;
    mallopt(M_ARENA_MAX, (int)count);
    mallopt(M_TRIM_THRESHOLD,
            kept < KEPT_BYTES_MAX ? (int)kept : KEPT_BYTES_MAX);
}

void heap_set_limit(uint64_t bytes)
{
    memory_bytes = bytes;
    measured_ms = 0;
    heap_set_count(heaps);
    pthread_mutex_lock(&group.mutex);
    if (group.fd >= 0) {
        close(group.fd);
    }
    group.fd = machine_open_charges();
    group.others = (struct machine_charges){0};
    group.read_ms = 0;
    pthread_mutex_unlock(&group.mutex);
}

void heap_count(size_t size)
{
    if (statm_fd < 0 ||
        (unchecked_bytes += size) < memory_bytes / CHECK_DIVISOR) {
        return;
    }
    unchecked_bytes = 0;
    measured_ms = 0;
    uint64_t resident = heap_read_usage().resident;
    uint64_t lowest = atomic_load(&lowest_bytes);
    if (resident + size > memory_bytes / 4 * 3 &&
        resident + size > lowest + memory_bytes / GROWTH_DIVISOR) {
        heap_trim();
    } else if (resident < lowest) {
        atomic_store(&lowest_bytes, resident);
    }
}

void *heap_resize(void *old, size_t size)
{
    enum { STEP_BYTES = 1 << 20 };
    size_t old_size = malloc_usable_size(old), page = machine_page_bytes();
    /* Only a block with a mapping of its own ends with a page. realloc() moves
     * such a block without copying it. */
    bool is_mapped = ((uintptr_t)old + old_size) % page == 0;
    if (old_size < HEAP_HUGE_BYTES || size <= old_size || is_mapped) {
        return realloc(old, size);
    }
    uint8_t *from = old, *to = malloc(size);
    if (to == NULL) {
        return NULL;
    }
    size_t at = page - (uintptr_t)from % page;
    memcpy(to, from, at);
    for (; old_size - at >= STEP_BYTES; at += STEP_BYTES) {
        memcpy(to + at, from + at, STEP_BYTES);
        madvise(from + at, STEP_BYTES, MADV_DONTNEED);
    }
    memcpy(to + at, from + at, old_size - at);
    free(old);
    return to;
}

void heap_trim(void)
{
    malloc_trim(0);
    atomic_store(&lowest_bytes, heap_read_usage().resident);
    measured_ms = 0;
}

/* What the other processes of the machine have left; INT64_MAX: unknown. */
static int64_t heap_available_bytes(void)
{
    char text[256] = "";
    int64_t kib;
    const char *line = pread(meminfo_fd, text, sizeof text - 1, 0) > 0
                           ? strstr(text, "MemAvailable:")
                           : NULL;
    return line && sscanf(line, "%*s %" SCNd64, &kib) == 1 ? kib * 1024
                                                           : INT64_MAX;
}

static struct machine_charges heap_other_charges(uint64_t resident)
{
    uint64_t now_ms = clock_rough_ms();
    pthread_mutex_lock(&group.mutex);
    if (group.fd >= 0 && now_ms >= group.read_ms + CHARGES_VALID_MS) {
        struct machine_charges c = machine_read_charges(group.fd);
        /* The kernel lets sockets exceed the limit, but not by this much. */
        if (c.processes + c.kernel > 2 * memory_bytes) {
            c = (struct machine_charges){0};
        }
        /* Another thread may have grown the process in the meantime. */
        resident = max_u64(resident, heap_read_usage().resident);
        c.processes -= min_u64(c.processes, resident);
        group.others = c;
        group.read_ms = now_ms;
    }
    struct machine_charges others = group.others;
    pthread_mutex_unlock(&group.mutex);
    return others;
}

static int64_t heap_measure_free(void)
{
    struct heap_usage used = heap_read_usage();
    struct machine_charges others = heap_other_charges(used.resident);
    struct rlimit data;
    int64_t left = (int64_t)memory_bytes - (int64_t)used.resident -
                   max_i64((int64_t)others.kernel - KERNEL_BYTES_MIN, 0);
    if (used.resident > memory_bytes / SMALL_PROCESS_DIVISOR) {
        left =
            min_i64(left - (int64_t)others.processes, heap_available_bytes());
    }
    /* Idle connections map much more than they touch. */
    if (used.mapped > memory_bytes && getrlimit(RLIMIT_DATA, &data) == 0 &&
        data.rlim_cur < INT64_MAX) {
        int64_t unmapped = (int64_t)data.rlim_cur - (int64_t)used.mapped;
        left = unmapped < left ? unmapped : left;
    }
    return left - KERNEL_BYTES_MIN - RESERVE_BYTES -
           (int64_t)(memory_bytes / RESERVE_DIVISOR);
}

int64_t heap_free_bytes(int64_t wanted)
{
    uint64_t now_ms = clock_rough_ms();
    int64_t left = free_bytes;
    bool is_ample = left > wanted + (int64_t)(memory_bytes / 2);
    if (now_ms > measured_ms + (is_ample ? AMPLE_VALID_MS : 0)) {
        free_bytes = left = heap_measure_free();
        measured_ms = now_ms;
    }
    if (left < wanted && now_ms > next_trim_ms) {
        uint64_t began_ns = clock_now_ns();
        heap_trim();
        next_trim_ms =
            now_ms + (clock_now_ns() - began_ns) * TRIM_TIME_DIVISOR / 1000000;
        free_bytes = left = heap_measure_free();
    }
    return left;
}
