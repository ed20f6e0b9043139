/* The limits of control groups, read from imitated files. */
#include "../test.h"

#include <stdio.h>
#include <string.h>

#include "base/machine.h"

static const char *const *files; /* path, content ..., NULL */

FILE *__wrap_fopen(const char *path, const char *mode);
FILE *__wrap_fopen(const char *path, const char *mode)
{
    for (const char *const *f = files; *f; f += 2) {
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

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_limits_of_ancestors_apply),
        cmocka_unit_test(memory_high_is_a_limit),
        cmocka_unit_test(version_1_ignores_the_groups_of_other_controllers),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
