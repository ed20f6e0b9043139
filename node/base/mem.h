/*
 * Memory allocation. Sizes from the network or a file are checked against a
 * limit before memory is allocated. After that, running out of memory aborts
 * the process, so no caller checks for NULL.
 */
#ifndef BASE_MEM_H
#define BASE_MEM_H

#include <stddef.h>
#include <stdint.h>

/* For the result of a library's allocation: returns `p`, or aborts if it is
 * NULL. */
void *mem_check(void *p);
void *mem_alloc(size_t size);
void *mem_zalloc(size_t size);
void *mem_realloc(void *old, size_t size);
void *mem_dup(const void *data, size_t size);
char *mem_strdup(const char *text);
/* Formats into allocated memory, which the caller frees with free(). */
char *mem_printf(const char *format, ...) __attribute__((format(printf, 1, 2)));

#define container_of(ptr, type, member) \
    ((type *)((char *)(ptr)-offsetof(type, member)))

#endif
