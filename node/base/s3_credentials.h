/*
 * Credentials for S3, from the first of these that is configured, as in
 * Amazon's tools:
 *
 *   1. AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, with AWS_SESSION_TOKEN
 *   2. AWS_WEB_IDENTITY_TOKEN_FILE and AWS_ROLE_ARN: the token is exchanged for
 * a temporary key by STS (AssumeRoleWithWebIdentity)
 *   3. the profile AWS_PROFILE, or "default", of AWS_SHARED_CREDENTIALS_FILE or
 * ~/.aws/credentials
 *
 * An instance metadata service is never queried. Files are read again at
 * intervals, since their content is rotated. The caller sends the request to
 * STS. After an error `why` has one line of text, without a secret.
 */
#ifndef BASE_S3_CREDENTIALS_H
#define BASE_S3_CREDENTIALS_H

#include <stdbool.h>

#include "base/buf.h"

#define S3_STS_CONTENT_TYPE "Content-Type: application/x-www-form-urlencoded"
enum { S3_STS_BYTES_MAX = 128 << 10 }; /* of its request and its response */

struct s3_key {
    char *id, *secret; /* NULL: there is no key yet */
    char *token;       /* "": none */
};
void s3_key_release(struct s3_key *k);
/* Finds a profile in the content of a credentials file. ERR_INVALID. */
int s3_key_parse_profile(struct slice text, const char *profile,
                         struct s3_key *ret, struct buf *why);
/* Reads the response of STS. ERR_INVALID. */
int s3_key_parse_sts(struct slice response, struct s3_key *ret,
                     struct buf *why);

struct s3_credentials {
    struct s3_key key;
    char *file;    /* of the token or the profiles; NULL: the key is fixed */
    char *profile; /* NULL: none is used */
    char *role, *session, *sts_url; /* NULL: no web identity is used */
    int64_t renew_s;                /* by CLOCK_BOOTTIME */
};

/* ERR_INVALID; ERR_NOT_FOUND: none is configured, and `why` is not set.
 * `domain` is that of Amazon's endpoints in the region. */
int s3_credentials_find(const char *region, const char *domain,
                        struct s3_credentials *ret, struct buf *why);
void s3_credentials_release(struct s3_credentials *c);

/* To be called before each request. If it fills `form`, the caller posts that
 * to c->sts_url and calls s3_credentials_take(). These two return ERR_DENIED
 * only if there is no key to go on with. */
int s3_credentials_renew(struct s3_credentials *c, struct buf *form,
                         struct buf *why);
/* `status` 0: there is no response, and `body` is the cause. */
int s3_credentials_take(struct s3_credentials *c, int status, struct slice body,
                        struct buf *why);
/* The store has refused the key as expired. False: no other one can be had. */
bool s3_credentials_expire(struct s3_credentials *c);

#endif
