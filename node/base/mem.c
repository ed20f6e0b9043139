/* Allocates memory, or terminates the process when there is none. */
#include "mem.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "heap.h"

void *mem_check(void *p)
{
    if (p == NULL) {
        fputs("cofre: out of memory\n", stderr);
        abort();
    }
    return p;
}

/* Returns the size to request from malloc. */
static inline size_t mem_announce(size_t size)
{
    if (size >= HEAP_COUNTED_BYTES_MIN) {
        heap_count(size);
    }
    return size ? size : 1;
}

void *mem_alloc(size_t size)
{
    return mem_check(malloc(mem_announce(size)));
}

void *mem_zalloc(size_t size)
{
    return mem_check(calloc(1, mem_announce(size)));
}

void *mem_realloc(void *old, size_t size)
{
    size = mem_announce(size);
    return mem_check(size < HEAP_HUGE_BYTES ? realloc(old, size)
                                            : heap_resize(old, size));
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
