/* Limits of memory and processors; see machine.h. */
#include "machine.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "minmax.h"

enum { GROUP_PATH_MAX = 4096 };
/* More than any memory, and safe to add up. */
#define CHARGE_BYTES_MAX (UINT64_C(1) << 56)

/* A file that could not be opened for this reason may still have a limit. */
static _Thread_local bool lacks_descriptors;

static FILE *machine_open(const char *path)
{
    FILE *f = fopen(path, "re");
    lacks_descriptors |= f == NULL && (errno == EMFILE || errno == ENFILE);
    return f;
}

/* Reads up to two numbers from a file of a control group, and returns how many.
 * A missing file, or "max", has none. */
static int machine_read_numbers(const char *directory, const char *path,
                                const char *name, int64_t ret[2])
{
    char full[GROUP_PATH_MAX + 100];
    snprintf(full, sizeof full, "%s%s/%s", directory, path, name);
    FILE *f = machine_open(full);
    int count = f ? fscanf(f, "%" SCNd64 " %" SCNd64, &ret[0], &ret[1]) : 0;
    if (f) {
        fclose(f);
    }
    return count > 0 ? count : 0;
}

/* Processors that a control group may use, rounded up; UINT64_MAX: no limit. */
static uint64_t machine_group_cpus(const char *path)
{
    int64_t quota_period_us[2] = {0, 0}; /* the two numbers of cpu.max */
    if (machine_read_numbers("/sys/fs/cgroup", path, "cpu.max",
                             quota_period_us) < 2) {
        static const char directory[] = "/sys/fs/cgroup/cpu"; /* version 1 */
        int64_t period[2] = {0, 0};
        machine_read_numbers(directory, path, "cpu.cfs_quota_us",
                             quota_period_us);
        machine_read_numbers(directory, path, "cpu.cfs_period_us", period);
        quota_period_us[1] = period[0];
    }
    bool has_quota = quota_period_us[0] > 0 && quota_period_us[1] > 0;
    return has_quota
               ? (uint64_t)((quota_period_us[0] + quota_period_us[1] - 1) /
                            quota_period_us[1])
               : UINT64_MAX;
}

/* Bytes of memory that a control group may use; UINT64_MAX: no limit. */
static uint64_t machine_group_memory(const char *path)
{
    /* Above memory.high, the kernel throttles a process to a standstill. */
    static const char *const files[][2] = {
        {"/sys/fs/cgroup", "memory.max"},
        {"/sys/fs/cgroup", "memory.high"},
        {"/sys/fs/cgroup/memory", "memory.limit_in_bytes"}, /* version 1 */
    };
    uint64_t lowest = UINT64_MAX;
    for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
        int64_t bytes[2] = {0, 0};
        machine_read_numbers(files[i][0], path, files[i][1], bytes);
        if (bytes[0] > 0 && (uint64_t)bytes[0] < lowest) {
            lowest = (uint64_t)bytes[0];
        }
    }
    return lowest;
}

struct machine_limit {
    uint64_t value;
    char group[GROUP_PATH_MAX];
};

/* The lowest limit of this process's control groups and their ancestors. A
 * container sees its own group as the root; the group of a systemd service has
 * a path. */
static struct machine_limit
machine_lowest_limit(uint64_t (*limit_of)(const char *path),
                     const char *controller)
{
    struct machine_limit lowest = {.value = limit_of("")};
    char line[GROUP_PATH_MAX];
    FILE *f = machine_open("/proc/self/cgroup");
    while (f && fgets(line, sizeof line, f)) {
        char *path = strchr(line, '/');
        line[strcspn(line, "\n")] = '\0';
        /* In version 1, each controller has a hierarchy of its own. */
        const char *name = strstr(line, controller);
        bool applies =
            path && (strncmp(line, "0::", 3) == 0 || (name && name < path));
        for (; applies && *path; *strrchr(path, '/') = '\0') {
            uint64_t limit = limit_of(path);
            if (limit < lowest.value) {
                lowest.value = limit;
                snprintf(lowest.group, sizeof lowest.group, "%s", path);
            }
        }
    }
    if (f) {
        fclose(f);
    }
    return lowest;
}

size_t machine_page_bytes(void)
{
    return (size_t)sysconf(_SC_PAGESIZE);
}

static uint64_t machine_memory_without_groups(void)
{
    static atomic_uint_least64_t data_bytes; /* 0: not read yet */
    struct rlimit data;
    /* `ulimit -d` counts address space. One live block keeps the heap at its
     * largest size, and large blocks are mapped in addition to that. */
    if (data_bytes == 0) {
        data_bytes =
            getrlimit(RLIMIT_DATA, &data) == 0 ? data.rlim_cur / 2 : UINT64_MAX;
    }
    return min_u64((uint64_t)sysconf(_SC_PHYS_PAGES) * machine_page_bytes(),
                   data_bytes);
}

uint64_t machine_memory_bytes(void)
{
    static atomic_uint_least64_t last_bytes;
    lacks_descriptors = false;
    uint64_t bytes =
        min_u64(machine_lowest_limit(machine_group_memory, "memory").value,
                machine_memory_without_groups());
    if (!lacks_descriptors || last_bytes == 0) {
        last_bytes = bytes;
    }
    return last_bytes;
}

int machine_open_charges(void)
{
    static const char *const directories[] = {
        "/sys/fs/cgroup", "/sys/fs/cgroup/memory", /* version 1 */
    };
    const struct machine_limit limit =
        machine_lowest_limit(machine_group_memory, "memory");
    int fd = -1;
    bool applies = limit.value <= machine_memory_without_groups();
    for (size_t i = 0; applies && fd < 0 && i < 2; i++) {
        char path[GROUP_PATH_MAX + 100];
        snprintf(path, sizeof path, "%s%s/memory.stat", directories[i],
                 limit.group);
        fd = open(path, O_RDONLY | O_CLOEXEC);
    }
    return fd;
}

/* The number in the line `name` of memory.stat; 0 if there is none. */
static uint64_t machine_charge(const char *text, const char *name)
{
    char start[32];
    int size = snprintf(start, sizeof start, "\n%s ", name);
    const char *line = strstr(text, start);
    return line ? min_u64(strtoull(line + size, NULL, 10), CHARGE_BYTES_MAX)
                : 0;
}

/* Version 1 does not charge sockets to the limit, and reports the kernel's
 * memory only together with caches that it can drop. */
struct machine_charges machine_read_charges(int fd)
{
    char text[4096] = "\n";
    if (pread(fd, text + 1, sizeof text - 2, 0) <= 0) {
        return (struct machine_charges){0};
    }
    return (struct machine_charges){
        .processes =
            machine_charge(text, "anon") + machine_charge(text, "total_rss"),
        .kernel = machine_charge(text, "sock") +
                  machine_charge(text, "kernel_stack") +
                  machine_charge(text, "pagetables") +
                  machine_charge(text, "slab_unreclaimable"),
    };
}

uint64_t machine_cpu_limit(void)
{
    return machine_lowest_limit(machine_group_cpus, "cpu").value;
}

double machine_start_time_s(pid_t process)
{
    char text[1024] = "";
    double seconds = 0;
    unsigned long long ticks = 0, boot = 0;
    char path[40];
    snprintf(path, sizeof path, "/proc/%ld/stat", (long)process);
    FILE *f = fopen(path, "re");
    if (f) {
        size_t n = fread(text, 1, sizeof text - 1, f);
        text[n] = '\0';
        fclose(f);
    }
    const char *p = strrchr(text, ')');
    for (int field = 2; p && field < 22; field++) {
        p = strchr(p + 1, ' ');
    }
    f = fopen("/proc/stat", "re");
    while (f && fgets(text + 512, 512, f)) {
        if (sscanf(text + 512, "btime %llu", &boot) == 1) {
            break;
        }
    }
    if (f) {
        fclose(f);
    }
    if (p && sscanf(p, "%llu", &ticks) == 1) {
        seconds = (double)boot + (double)ticks / (double)sysconf(_SC_CLK_TCK);
    }
    return seconds;
}
