/* Freed memory and the limit of the process. These tests use glibc's allocator
 * instead of the sanitizer's, and measure the real resident size. */
#include "../test.h"

#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>

#include "base/heap.h"
#include "base/machine.h"
#include "base/mem.h"

enum { MIB = 1 << 20, MEMORY_MIB = 256, BLOCKS_MAX = 200 };

void *__libc_malloc(size_t size);
void __libc_free(void *p);
int __libc_mallopt(int option, int value);
int __real_malloc_trim(size_t pad);

static int trim_count;

void *__wrap_malloc(size_t size);
void *__wrap_malloc(size_t size)
{
    return __libc_malloc(size);
}

int __wrap_mallopt(int option, int value);
int __wrap_mallopt(int option, int value)
{
    return __libc_mallopt(option, value);
}

int __wrap_malloc_trim(size_t pad);
int __wrap_malloc_trim(size_t pad)
{
    trim_count++;
    return __real_malloc_trim(pad);
}

uint64_t __wrap_machine_memory_bytes(void);
uint64_t __wrap_machine_memory_bytes(void)
{
    return (uint64_t)MEMORY_MIB * MIB;
}

static struct machine_charges charges;

int __wrap_machine_open_charges(void);
int __wrap_machine_open_charges(void)
{
    return open("/dev/null", O_RDONLY);
}

struct machine_charges __wrap_machine_read_charges(int fd);
struct machine_charges __wrap_machine_read_charges(int fd)
{
    return charges;
}

static uint64_t resident_mib(void)
{
    uint64_t resident, of_files;
    FILE *f = fopen("/proc/self/statm", "re");
    assert_int_equal(fscanf(f, "%*u %lu %lu", &resident, &of_files), 2);
    fclose(f);
    return (resident - of_files) * machine_page_bytes() / MIB;
}

static void *use_mib(size_t count)
{
    return memset(mem_alloc(count * MIB), 1, count * MIB);
}

/* Uses `count` MiB and frees them. Returns a block behind them, which keeps
 * free() from shrinking the heap. */
static void *leave_hole(size_t count)
{
    void *blocks[BLOCKS_MAX];
    for (size_t i = 0; i < count; i++) {
        blocks[i] = use_mib(1);
    }
    void *last = use_mib(1);
    for (size_t i = 0; i < count; i++) {
        __libc_free(blocks[i]);
    }
    return last;
}

static int begin_without_freed_memory(void **state)
{
    heap_trim();
    trim_count = 0;
    return 0;
}

static void freed_memory_is_kept_far_from_the_limit(void **state)
{
    uint64_t before = resident_mib();
    void *last = leave_hole(40), *large = use_mib(60);
    assert_int_equal(trim_count, 0);
    assert_in_range(resident_mib(), before + 100, MEMORY_MIB);
    __libc_free(large);
    __libc_free(last);
}

static void freed_memory_makes_room_for_a_large_block(void **state)
{
    void *last = leave_hole(120), *large = use_mib(150);
    assert_in_range(resident_mib(), 150, MEMORY_MIB * 3 / 4);
    __libc_free(large);
    __libc_free(last);
}

static void memory_in_use_is_not_trimmed_again_and_again(void **state)
{
    void *large = use_mib(200);
    for (int i = 0; i < 200; i++) {
        __libc_free(use_mib(1));
    }
    assert_in_range(trim_count, 1, 2);
    __libc_free(large);
}

static void *use_own_heap(void *ctx)
{
    __libc_free(leave_hole(50));
    return NULL;
}

static void the_heap_of_another_thread_shrinks(void **state)
{
    pthread_t thread;
    uint64_t before = resident_mib();
    assert_int_equal(pthread_create(&thread, NULL, use_own_heap, NULL), 0);
    pthread_join(thread, NULL);
    heap_trim();
    assert_true(resident_mib() < before + MEMORY_MIB / 16);
}

static int64_t free_mib_with(uint64_t processes_mib, uint64_t kernel_mib)
{
    charges = (struct machine_charges){processes_mib * MIB, kernel_mib * MIB};
    heap_set_limit((uint64_t)MEMORY_MIB * MIB);
    return heap_free_bytes(0) / MIB;
}

static void plausible_charges_of_the_group_are_not_free(void **state)
{
    void *large = use_mib(MEMORY_MIB / 4);
    int64_t alone = free_mib_with(0, 0);
    uint64_t own = resident_mib();
    assert_in_range(alone - free_mib_with(own, 54), 48, 52);
    assert_in_range(alone - free_mib_with(own + 30, 0), 28, 32);
    assert_in_range(free_mib_with(own, 1 << 30), alone - 2, alone + 2);
    free_mib_with(0, 0);
    __libc_free(large);
}

int main(void)
{
    if (!heap_keep_freed()) {
        return 1;
    }
    heap_set_count(4);
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(plausible_charges_of_the_group_are_not_free,
                               begin_without_freed_memory),
        cmocka_unit_test_setup(freed_memory_is_kept_far_from_the_limit,
                               begin_without_freed_memory),
        cmocka_unit_test_setup(freed_memory_makes_room_for_a_large_block,
                               begin_without_freed_memory),
        cmocka_unit_test_setup(memory_in_use_is_not_trimmed_again_and_again,
                               begin_without_freed_memory),
        cmocka_unit_test_setup(the_heap_of_another_thread_shrinks,
                               begin_without_freed_memory),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
