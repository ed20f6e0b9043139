/*
 * Measures a server's memory, and decides how much freed memory it keeps.
 * Reusing memory is much cheaper than requesting it from the system again, but
 * freed memory still counts toward a container's limit. So it is returned
 * before the process gets near that limit.
 */
#ifndef BASE_HEAP_H
#define BASE_HEAP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Smaller allocations are not worth passing to heap_count(). */
enum { HEAP_COUNTED_BYTES_MIN = 1 << 10 };

/* Starts to keep freed memory. Call this before any other thread starts.
 * Returns false if the resident size of the process is not known; only
 * heap_trim() returns memory then. */
bool heap_keep_freed(void);
/* Sets the number of malloc's heaps, so that several busy threads do not wait
 * for each other. */
void heap_set_count(uint32_t count);
/* Call when machine_memory_bytes() has changed. */
void heap_set_limit(uint64_t bytes);
/* Call before allocating `size` bytes. Any thread. */
void heap_count(size_t size);
/* realloc() for at least HEAP_HUGE_BYTES, which never has both copies of a huge
 * block in memory. */
enum { HEAP_HUGE_BYTES = 8 << 20 };
void *heap_resize(void *old, size_t size);
/* Returns freed memory to the system. Any thread. */
void heap_trim(void);
/* Whether heap_keep_freed() has succeeded, which heap_free_bytes() needs. */
bool heap_is_measured(void);
/* Bytes that the process can still allocate without using its reserve; negative
 * if it already does. If that is less than `wanted`, freed memory is returned
 * first, unless this has just been done. Any thread. */
int64_t heap_free_bytes(int64_t wanted);

#endif
