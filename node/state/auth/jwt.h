/*
 * Signed tokens (JWT, RFC 7519). Their claims are the user's name, the revision
 * of auth at login, and the expiry. Every member that has the key can verify
 * them, even after a restart.
 */
#ifndef AUTH_JWT_H
#define AUTH_JWT_H

#include <stdbool.h>
#include <stdint.h>

#include "auth/auth.h"

struct jwt_config {
    const char *method; /* "RS256" and others, see jwt_key.c */
    /* Files in PEM or DER. For HS256 and its variants, the private one contains
     * the secret itself. NULL or empty: none. With only a public key, tokens
     * can be verified but not signed. */
    const char *public_key_file;
    const char *private_key_file;
    uint64_t ttl_s;
};

/* ERR_INVALID, with the cause in `why`. */
int jwt_new(const struct jwt_config *config, struct jwt **ret_jwt,
            struct buf *why);
/* Verifies a token, and caches the result. *ret_user is valid until the next
 * call. ERR_BAD_TOKEN: malformed, wrong signature, expired, not valid yet,
 * or provisional and older than `auth_revision`. */
int jwt_check(struct jwt *j, struct slice token, uint64_t now_s,
              uint64_t auth_revision, struct slice *ret_user,
              uint64_t *ret_revision);

#endif
