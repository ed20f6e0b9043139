/* Values for the load programs that do not compress, so that no server gains
 * from repeated bytes. */
#ifndef BENCH_NOISE_H
#define BENCH_NOISE_H

#include <protobuf-c/protobuf-c.h>

#include "base/mem.h"
#include "base/rng.h"

/* The next bytes of a pool that is far larger than a compressor's window.
 * `size` is at most 16 MiB. */
static inline ProtobufCBinaryData bench_noise(size_t size)
{
    enum { WORDS = 2 << 20 };
    static uint64_t *pool;
    static size_t at;
    if (pool == NULL) {
        struct rng rng = {1};
        pool = mem_alloc(WORDS * sizeof *pool);
        for (size_t i = 0; i < WORDS; i++) {
            pool[i] = rng_next(&rng);
        }
    }
    at = (at + size > WORDS * sizeof *pool ? 0 : at) + size;
    return (ProtobufCBinaryData){size, (uint8_t *)pool + at - size};
}

#endif
