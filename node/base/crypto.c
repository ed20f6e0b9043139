/* Computes hashes with OpenSSL. */
#include "crypto.h"

#include <openssl/evp.h>

#include "log.h"

void crypto_sha1(struct slice data, uint8_t ret_digest[CRYPTO_SHA1_SIZE])
{
    if (EVP_Digest(data.data, data.size, ret_digest, NULL, EVP_sha1(), NULL) !=
        1) {
        log_fatal("OpenSSL does not provide SHA-1");
    }
}

void crypto_sha256(struct slice data, uint8_t ret_digest[CRYPTO_SHA256_SIZE])
{
    if (EVP_Digest(data.data, data.size, ret_digest, NULL, EVP_sha256(),
                   NULL) != 1) {
        log_fatal("OpenSSL does not provide SHA-256");
    }
}
