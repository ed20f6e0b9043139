/*
 * CRC-32C (Castagnoli), as in iSCSI, etcd's WAL and etcd's HashKV. Start with
 * crc32c(0, ...), and pass the result to the next call to continue.
 */
#ifndef BASE_CRC32C_H
#define BASE_CRC32C_H

#include <stddef.h>
#include <stdint.h>

#include "base/slice.h"

uint32_t crc32c(uint32_t crc, const void *data, size_t size);
/* The checksum of two pieces in a row, from the checksums of each. */
uint32_t crc32c_combine(uint32_t first, uint32_t second, uint32_t second_size);
/* XOR of the checksums of both. For short slices this takes half the time of
 * two calls. */
uint32_t crc32c_of_two(struct slice a, struct slice b);
/* `difference` is the XOR of the expected checksum of `data` and its actual
 * one. Changes the first byte that alone can explain the difference, if there
 * is one. That is a guess: other damage can cause the same difference. */
void crc32c_correct_byte(uint32_t difference, uint8_t *data, size_t size);

#endif
