/*
 * Where a bucket of S3 is, and the credentials for it: from
 * "s3://bucket/prefix" and the environment variables of the AWS CLI. Backups
 * and the witness share it, with s3_credentials.h, s3_sign.h and s3_xml.h; each
 * sends its requests with its own HTTP client.
 */
#ifndef BASE_S3_PLACE_H
#define BASE_S3_PLACE_H

#include <stdbool.h>

#include "base/buf.h"
#include "base/s3_credentials.h"

struct s3_place {
    char *base;      /* URL of the bucket, without a slash at the end */
    char *host_base; /* the same with the bucket in the host name, for a server
                        that requires that; "": there is none */
    char *prefix;    /* "" or "a/b/" */
    char *region;
    char *ca_file; /* "": not set */
    struct s3_credentials credentials;
    int64_t clock_offset_s; /* the store's clock minus this machine's */
};

/* ERR_INVALID: `why` has one line of text. */
int s3_place_read(const char *url, struct s3_place *ret, struct buf *why);
void s3_place_release(struct s3_place *p);
/* The Unix time for a signature. */
int64_t s3_place_now(const struct s3_place *p);
/* Learns from a response that the server wants the bucket in the host name, has
 * another time (`date` is its header Date), or finds the key expired. True: the
 * request should be signed and sent again. */
bool s3_place_adapt(struct s3_place *p, int status, struct slice body,
                    const char *date);

/* Returns the value of the first of two environment variables that is set,
 * without surrounding white space. `other` may be NULL. The caller frees it. */
char *s3_place_variable(const char *name, const char *other);
/* Percent-encodes all but unreserved characters, as Signature Version 4 expects
 * it in paths and queries. */
void s3_append_encoded(struct buf *out, const char *text, bool keeps_slash);

#endif
