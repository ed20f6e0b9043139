/* Hash functions that several modules use. */
#ifndef BASE_CRYPTO_H
#define BASE_CRYPTO_H

#include <stdint.h>

#include "slice.h"

enum { CRYPTO_SHA1_SIZE = 20, CRYPTO_SHA256_SIZE = 32 };

/* Computes SHA-1, for IDs; not for security. The process exits if OpenSSL lacks
 * it. */
void crypto_sha1(struct slice data, uint8_t ret_digest[CRYPTO_SHA1_SIZE]);
/* Computes SHA-256. The process exits if OpenSSL lacks it. */
void crypto_sha256(struct slice data, uint8_t ret_digest[CRYPTO_SHA256_SIZE]);

#endif
