/* Amazon's Signature Version 4 for S3 (docs.aws.amazon.com, "Create a signed
 * AWS API request"). */
#ifndef S3_SIGN_H
#define S3_SIGN_H

#include "s3/key.h"

enum { S3_SHA256_HEX_SIZE = 65, S3_SIGNED_HEADERS_MAX = 7 };

struct s3_signed {
    const struct s3_key *key;
    const char *region;
    const char *method;
    const char *host; /* value of the header Host */
    /* Path and query in canonical form: all but unreserved characters are
     * percent-encoded, and the parameters are sorted and have a "=". */
    const char *target;
    const char *sha256;        /* the body's hash in hexadecimal */
    const char *md5;           /* the body's hash in base64; NULL: none */
    const char *sse, *kms_key; /* server-side encryption; NULL: none is sent */
    int64_t unix_s;
};

void s3_sha256(struct slice bytes, char ret_hex[S3_SHA256_HEX_SIZE]);
/* Writes the headers, "Name: value", and returns their number. The caller frees
 * them. */
size_t s3_sign(const struct s3_signed *rq,
               char *ret_headers[S3_SIGNED_HEADERS_MAX]);

#endif
