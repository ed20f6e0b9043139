/*
 * Where a bucket of S3 is, and the credentials for it: from
 * "s3://bucket/prefix", and the environment variables and the profile of the
 * AWS CLI.
 */
#ifndef S3_PLACE_H
#define S3_PLACE_H

#include <stdbool.h>

#include "base/buf.h"
#include "s3/credentials.h"
#include "s3/error.h"
#include "s3/sign.h"

struct s3_place {
    char *base;      /* URL of the bucket, without a slash at the end */
    char *host_base; /* the same with the bucket in the host name, for a server
                        that requires that; "": there is none */
    char *prefix;    /* "" or "a/b/" */
    char *bucket;
    char *region;
    bool is_amazon; /* no endpoint is set, so `base` depends on the region */
    char *ca_file, *sse, *kms_key; /* "": not set */
    bool has_fresh_key; /* the last response has made it replace the key */
    struct s3_credentials credentials;
    int64_t clock_offset_s; /* the store's clock minus this machine's */
};

/* ERR_INVALID: `why` has one line of text. */
int s3_place_read(const char *url, struct s3_place *ret, struct buf *why);
void s3_place_release(struct s3_place *p);
/* The Unix time for a signature. */
int64_t s3_place_now(const struct s3_place *p);
/* s3_sign() with the key, region, time and encryption of the place. */
size_t s3_place_sign(const struct s3_place *p, struct s3_signed rq,
                     char *ret_headers[S3_SIGNED_HEADERS_MAX]);

struct s3_response {
    int status;
    struct slice body;
    /* The headers Date and x-amz-bucket-region; "": there is none. */
    const char *date, *region;
};
/* Learns from a response that the server has another time or region, wants the
 * bucket in the host name, or no longer accepts the key. True: the request
 * should be signed and sent again. */
bool s3_place_adapt(struct s3_place *p, const struct s3_response *r);

/* Returns the value of the first of two environment variables that is set,
 * without surrounding white space. `other` may be NULL. The caller frees it. */
char *s3_place_variable(const char *name, const char *other);
/* Percent-encodes all but unreserved characters, as Signature Version 4 expects
 * it in paths and queries. */
void s3_append_encoded(struct buf *out, const char *text, bool keeps_slash);

#endif
