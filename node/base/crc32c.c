/*
 * CRC-32C for the log, the store and HashKV, with the processor's instruction
 * where there is one.
 */
#include "crc32c.h"

#include <stdbool.h>
#include <string.h>

/* RFC 3720, 12.1: the reflected polynomial. */
#define POLYNOMIAL 0x82f63b78u

static uint32_t table[256];

__attribute__((constructor)) static void crc32c_fill_table(void)
{
    for (uint32_t i = 0; i < 256; i++) {
        uint32_t c = i;
        for (int bit = 0; bit < 8; bit++) {
            c = c & 1 ? (c >> 1) ^ POLYNOMIAL : c >> 1;
        }
        table[i] = c;
    }
}

static uint32_t crc32c_by_table(uint32_t crc, const uint8_t *p, size_t size)
{
    while (size--) {
        crc = table[(crc ^ *p++) & 0xff] ^ (crc >> 8);
    }
    return crc;
}

#if defined(__x86_64__)
#define HAS_INSTRUCTION() __builtin_cpu_supports("sse4.2")
#define WITH_INSTRUCTION __attribute__((target("sse4.2")))
#define ADD_8(crc, word) __builtin_ia32_crc32di(crc, word)
#define ADD_4(crc, word) __builtin_ia32_crc32si((uint32_t)(crc), word)
#define ADD_2(crc, word) __builtin_ia32_crc32hi((uint32_t)(crc), word)
#define ADD_1(crc, byte) __builtin_ia32_crc32qi((uint32_t)(crc), byte)
#elif defined(__aarch64__)
#include <sys/auxv.h>
#define HAS_INSTRUCTION() (getauxval(AT_HWCAP) & HWCAP_CRC32)
#define WITH_INSTRUCTION __attribute__((target("+crc")))
#define ADD_8(crc, word) __builtin_aarch64_crc32cx((uint32_t)(crc), word)
#define ADD_4(crc, word) __builtin_aarch64_crc32cw((uint32_t)(crc), word)
#define ADD_2(crc, word) __builtin_aarch64_crc32ch((uint32_t)(crc), word)
#define ADD_1(crc, byte) __builtin_aarch64_crc32cb((uint32_t)(crc), byte)
#endif

#ifdef WITH_INSTRUCTION
/*
 * The instruction has a latency of three cycles and a throughput of one per
 * cycle, so three lanes are computed in parallel:
 *
 *   | lane a | lane b | lane c |    crc(abc) = over(over(a) ^ b) ^ c
 *
 * where over() appends LANE zero bytes to a checksum, by a table for each of
 * its four bytes.
 */
enum { LANE_LONG = 1024, LANE_SHORT = 128 };

typedef uint32_t over_table[4][256];
static over_table over_long, over_short;

/* Fills a table for over(). A CRC is linear in its bits: 32 entries are
 * computed, and the others are combined from them. */
static void crc32c_fill_over(over_table over, size_t lane)
{
    static const uint8_t zero[LANE_LONG];
    for (int byte = 0; byte < 4; byte++) {
        over[byte][0] = 0;
        for (uint32_t i = 1; i < 256; i++) {
            uint32_t low = i & -i;
            over[byte][i] = i == low
                                ? crc32c_by_table(i << 8 * byte, zero, lane)
                                : over[byte][low] ^ over[byte][i ^ low];
        }
    }
}

static bool has_instruction;

__attribute__((constructor)) static void crc32c_fill_overs(void)
{
    has_instruction = HAS_INSTRUCTION();
    crc32c_fill_table(); /* constructors run in no defined order */
    crc32c_fill_over(over_long, LANE_LONG);
    crc32c_fill_over(over_short, LANE_SHORT);
}

static inline uint64_t crc32c_over(const over_table over, uint64_t crc)
{
    return over[0][crc & 0xff] ^ over[1][crc >> 8 & 0xff] ^
           over[2][crc >> 16 & 0xff] ^ over[3][crc >> 24 & 0xff];
}

static inline uint64_t get_8(const uint8_t *p)
{
    uint64_t v;
    memcpy(&v, p, sizeof v);
    return v;
}

static inline uint32_t get_4(const uint8_t *p)
{
    uint32_t v;
    memcpy(&v, p, sizeof v);
    return v;
}

static inline uint16_t get_2(const uint8_t *p)
{
    uint16_t v;
    memcpy(&v, p, sizeof v);
    return v;
}

/* Processes all complete groups of three lanes. */
WITH_INSTRUCTION static inline uint64_t
crc32c_by_lanes(uint64_t a, const uint8_t **bytes, size_t *size, size_t lane,
                const over_table over)
{
    const uint8_t *p = *bytes;
    for (; *size >= 3 * lane; *size -= 3 * lane) {
        uint64_t b = 0, c = 0;
        for (const uint8_t *end = p + lane; p < end; p += 8) {
            a = ADD_8(a, get_8(p));
            b = ADD_8(b, get_8(p + lane));
            c = ADD_8(c, get_8(p + 2 * lane));
        }
        a = crc32c_over(over, a) ^ b;
        a = crc32c_over(over, a) ^ c;
        p += 2 * lane;
    }
    *bytes = p;
    return a;
}

WITH_INSTRUCTION static inline uint32_t
crc32c_by_words(uint64_t wide, const uint8_t *p, size_t size)
{
    for (; size >= 8; size -= 8, p += 8) {
        wide = ADD_8(wide, get_8(p));
    }
    if (size & 4) {
        wide = ADD_4(wide, get_4(p));
        p += 4;
    }
    if (size & 2) {
        wide = ADD_2(wide, get_2(p));
        p += 2;
    }
    return (uint32_t)(size & 1 ? ADD_1(wide, *p) : wide);
}

WITH_INSTRUCTION static uint32_t
crc32c_by_instruction(uint32_t crc, const uint8_t *p, size_t size)
{
    uint64_t wide = crc;
    if (size >= 3 * LANE_SHORT) {
        wide = crc32c_by_lanes(wide, &p, &size, LANE_LONG, over_long);
        wide = crc32c_by_lanes(wide, &p, &size, LANE_SHORT, over_short);
    }
    return crc32c_by_words(wide, p, size);
}

/* Both checksums in one function, so that the processor computes them in
 * parallel. */
WITH_INSTRUCTION static uint32_t crc32c_two_by_instruction(struct slice a,
                                                           struct slice b)
{
    return crc32c_by_words(UINT32_MAX, a.data, a.size) ^
           crc32c_by_words(UINT32_MAX, b.data, b.size);
}
#endif

uint32_t crc32c_of_two(struct slice a, struct slice b)
{
#ifdef WITH_INSTRUCTION
    if (has_instruction) {
        return crc32c_two_by_instruction(a, b);
    }
#endif
    return crc32c(0, a.data, a.size) ^ crc32c(0, b.data, b.size);
}

uint32_t crc32c(uint32_t crc, const void *data, size_t size)
{
    crc = ~crc;
#ifdef WITH_INSTRUCTION
    if (has_instruction) {
        return ~crc32c_by_instruction(crc, data, size);
    }
#endif
    return ~crc32c_by_table(crc, data, size);
}

/* The product of two polynomials, modulo POLYNOMIAL. */
static uint32_t crc32c_multiply(uint32_t a, uint32_t b)
{
    uint32_t product = 0;
    for (; a; a <<= 1) {
        product ^= b & -(a >> 31);
        b = b >> 1 ^ (POLYNOMIAL & -(b & 1));
    }
    return product;
}

/* Multiplying by [i][n] appends n * 256^i zero bytes to a checksum. */
static uint32_t zero_factors[4][256];

__attribute__((constructor)) static void crc32c_fill_zero_factors(void)
{
    const uint32_t one = 1u << 31;
    uint32_t step = one >> 8;
    for (int i = 0; i < 4; i++) {
        uint32_t factor = one;
        for (int n = 0; n < 256; n++) {
            zero_factors[i][n] = factor;
            factor = crc32c_multiply(step, factor);
        }
        step = factor;
    }
}

uint32_t crc32c_combine(uint32_t first, uint32_t second, uint32_t second_size)
{
    for (int i = 0; second_size; i++, second_size >>= 8) {
        first = crc32c_multiply(zero_factors[i][second_size & 0xff], first);
    }
    return first ^ second;
}

/* A CRC is linear, so the difference is the checksum of the error alone. When
 * the register is run backwards to the wrong byte, only that error is left. */
void crc32c_correct_byte(uint32_t difference, uint8_t *data, size_t size)
{
    uint32_t c = difference, error = 0;
    size_t error_at = 0;
    while (size--) {
        for (int bit = 0; bit < 8; bit++) {
            c = c >> 31 ? (c ^ POLYNOMIAL) << 1 | 1 : c << 1;
        }
        if (c <= UINT8_MAX) {
            error = c;
            error_at = size;
        }
    }
    if (error) {
        data[error_at] ^= (uint8_t)error;
    }
}
