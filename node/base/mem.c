/* Allocates memory, or terminates the process when there is none. */
#include "mem.h"

#include <malloc.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

void *mem_check(void *p)
{
    if (p == NULL) {
        fputs("cofre: out of memory\n", stderr);
        abort();
    }
    return p;
}

void *mem_alloc(size_t size)
{
    return mem_check(malloc(size ? size : 1));
}

void *mem_zalloc(size_t size)
{
    return mem_check(calloc(1, size ? size : 1));
}

void *mem_realloc(void *old, size_t size)
{
    return mem_check(realloc(old, size ? size : 1));
}

void *mem_dup(const void *data, size_t size)
{
    void *copy = mem_alloc(size);
    if (size) {
        memcpy(copy, data, size);
    }
    return copy;
}

char *mem_strdup(const char *text)
{
    return mem_dup(text, strlen(text) + 1);
}

char *mem_printf(const char *format, ...)
{
    char *text = NULL;
    va_list args;
    va_start(args, format);
    int n = vasprintf(&text, format, args);
    va_end(args);
    return n < 0 ? mem_check(NULL) : text;
}

enum {
    /* Unused memory at the heap's end between trims. */
    KEPT_BYTES_MAX = 64 << 20,
    /* Larger allocations are mapped, and unmapped by free(). */
    MAPPED_BYTES_MIN = 4 << 20,
};

void mem_keep_freed(void)
{
    /* One heap for all threads: malloc_trim() does not return the end of other
     * heaps, which may be all of their memory. With one busy thread, puts and
     * gets do not become slower. */
    mallopt(M_ARENA_MAX, 1);
    mallopt(M_TRIM_THRESHOLD, KEPT_BYTES_MAX);
    mallopt(M_MMAP_THRESHOLD, MAPPED_BYTES_MIN);
}

void mem_use_heaps(uint32_t count)
{
    mallopt(M_ARENA_MAX, (int)count);
}

void mem_trim(void)
{
    malloc_trim(0);
}
