/* The limits of control groups, read from imitated files. */
#include "../test.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/machine.h"

/* Path, content ..., NULL. Without a list, no descriptor is free. */
static const char *const *files;

FILE *__wrap_fopen(const char *path, const char *mode);
FILE *__wrap_fopen(const char *path, const char *mode)
{
    errno = files ? ENOENT : EMFILE;
    for (const char *const *f = files; f && *f; f += 2) {
        if (strcmp(f[0], path) == 0) {
            return fmemopen((void *)(uintptr_t)f[1], strlen(f[1]), "r");
        }
    }
    return NULL;
}

#define GROUPS(list, ...)                            \
    files = (const char *const[])                    \
    {                                                \
        "/proc/self/cgroup", list, __VA_ARGS__, NULL \
    }

static void the_limits_of_ancestors_apply(void **state)
{
    GROUPS("0::/a/b/c\n", "/sys/fs/cgroup/a/b/c/memory.max", "max\n",
           "/sys/fs/cgroup/a/b/memory.max", "8192\n",
           "/sys/fs/cgroup/a/memory.max", "4096\n", "/sys/fs/cgroup/a/cpu.max",
           "150000 100000\n");
    assert_int_equal(machine_memory_bytes(), 4096);
    assert_int_equal(machine_cpu_limit(), 2);
}

static void memory_high_is_a_limit(void **state)
{
    GROUPS("0::/\n", "/sys/fs/cgroup/memory.max", "8192\n",
           "/sys/fs/cgroup/memory.high", "4096\n");
    assert_int_equal(machine_memory_bytes(), 4096);
}

static void version_1_ignores_the_groups_of_other_controllers(void **state)
{
    GROUPS("8:pids:/memory\n4:memory:/a/b\n",
           "/sys/fs/cgroup/memory/memory/memory.limit_in_bytes", "4096\n",
           "/sys/fs/cgroup/memory/a/memory.limit_in_bytes", "8192\n");
    assert_int_equal(machine_memory_bytes(), 8192);
}

static void a_lack_of_descriptors_does_not_lift_the_limit(void **state)
{
    GROUPS("0::/\n", "/sys/fs/cgroup/memory.max", "8192\n");
    assert_int_equal(machine_memory_bytes(), 8192);
    files = NULL;
    assert_int_equal(machine_memory_bytes(), 8192);
    GROUPS("0::/\n", "/sys/fs/cgroup/memory.max", "max\n");
    assert_true(machine_memory_bytes() > 8192);
}

static struct machine_charges charges_of(const char *text)
{
    int fd = memfd_create("memory.stat", 0);
    assert_int_equal(write(fd, text, strlen(text)), strlen(text));
    struct machine_charges charges = machine_read_charges(fd);
    close(fd);
    return charges;
}

static void caches_are_not_charges(void **state)
{
    struct machine_charges c = charges_of(
        "anon 1000\nfile 90000\nkernel 50015\nkernel_stack 1\npagetables 2\n"
        "sec_pagetables 0\nsock 4\nanon_thp 700\ninactive_anon 600\n"
        "slab_reclaimable 50000\nslab_unreclaimable 8\n");
    assert_int_equal(c.processes, 1000);
    assert_int_equal(c.kernel, 15);
    c = charges_of("cache 90000\nrss 10\ninactive_anon 5\ntotal_cache 90000\n"
                   "total_rss 1000\ntotal_rss_huge 700\n");
    assert_int_equal(c.processes, 1000);
    assert_int_equal(c.kernel, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_lack_of_descriptors_does_not_lift_the_limit),
        cmocka_unit_test(caches_are_not_charges),
        cmocka_unit_test(the_limits_of_ancestors_apply),
        cmocka_unit_test(memory_high_is_a_limit),
        cmocka_unit_test(version_1_ignores_the_groups_of_other_controllers),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
