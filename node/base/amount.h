/* Reads sizes, counts and shares as people write them. */
#ifndef BASE_AMOUNT_H
#define BASE_AMOUNT_H

#include <stdint.h>

#define AMOUNT_NO_LIMIT INT64_MAX

/* These return a number from 1 to 2^56, or AMOUNT_NO_LIMIT for "none" and
 * "unlimited". ERR_INVALID; ERR_TOO_LARGE. */
/* "400MB", "1.5 GiB", "400m", "400Mi", or bytes without a unit. */
int amount_parse_size(const char *text, int64_t *ret_bytes);
/* "100000", "100,000", "100_000", "100k" or "1.5M". */
int amount_parse_count(const char *text, int64_t *ret_count);

/* "10%" or "2x"; "none" is "1x". The other result is 0. ERR_INVALID. */
int amount_parse_share(const char *text, int64_t *ret_percent,
                       int64_t *ret_weight);

#endif
