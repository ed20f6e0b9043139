/*
 * Credentials for S3, from the first of these that is configured, as in
 * Amazon's tools:
 *
 *   1. AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, with AWS_SESSION_TOKEN
 *   2. AWS_WEB_IDENTITY_TOKEN_FILE and AWS_ROLE_ARN: STS exchanges the token
 *      for a temporary key (AssumeRoleWithWebIdentity)
 *   3. the key or the web identity of a profile
 *   4. AWS_CONTAINER_CREDENTIALS_FULL_URI or _RELATIVE_URI, as set by EKS Pod
 *      Identity and by ECS
 *
 * An instance metadata service is never queried. The caller sends the requests
 * for keys. After an error `why` has one line of text, without a secret.
 */
#ifndef S3_CREDENTIALS_H
#define S3_CREDENTIALS_H

#include <stdbool.h>

#include "base/buf.h"
#include "s3/key.h"

/* The maximum size of a request for a key, and of its response. */
enum { S3_KEY_BYTES_MAX = 128 << 10 };

enum s3_source {
    S3_SOURCE_VARIABLES,
    S3_SOURCE_PROFILE,
    S3_SOURCE_WEB_IDENTITY,
    S3_SOURCE_CONTAINER,
};

struct s3_key_request {
    const char *method;
    char *url;
    char *header; /* "Name: value"; NULL: none */
    struct buf body;
    bool is_direct; /* no proxy may see it */
};

struct s3_credentials {
    struct s3_key key;
    enum s3_source source;
    char *token_file;     /* read for each request; "" or NULL: none */
    char *role, *session; /* Only a web identity has these. */
    struct s3_key_request request;
    int64_t renew_s; /* by CLOCK_BOOTTIME */
};

/* ERR_INVALID; ERR_NOT_FOUND: none is configured, and `why` is not set.
 * `sts_url` applies unless a setting names another. */
int s3_credentials_find(const struct s3_profile *profile, const char *sts_url,
                        struct s3_credentials *ret, struct buf *why);
void s3_credentials_release(struct s3_credentials *c);

/* To be called before each request; `now` is the store's time. ERR_AGAIN: the
 * caller sends c->request and calls s3_credentials_take(). These two return
 * ERR_DENIED only if there is no key to continue with. */
int s3_credentials_renew(struct s3_credentials *c, time_t now, struct buf *why);
/* `status` 0: there is no response, and `body` is the cause. */
int s3_credentials_take(struct s3_credentials *c, time_t now, int status,
                        struct slice body, struct buf *why);
/* The store has rejected the key. False: the source has no other one. */
bool s3_credentials_expire(struct s3_credentials *c);

#endif
