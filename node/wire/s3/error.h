/* The errors of S3 stores and of STS, and their remedies. */
#ifndef S3_ERROR_H
#define S3_ERROR_H

#include <stdbool.h>

#include "base/buf.h"

enum { S3_REGION_SIZE = 64 };

/* Texts are truncated; "": the response has none. */
struct s3_error {
    bool is_present; /* the body has an element Error */
    char code[101];
    char message[1001];
    char region[S3_REGION_SIZE]; /* the bucket's region */
};

struct s3_error s3_error_parse(struct slice body);
bool s3_error_is(struct slice body, const char *code);
/* Whether the object or the upload does not exist. Some stores also respond
 * with 404 to an unknown user. */
bool s3_error_is_missing(int status, const struct s3_error *e);
/* Whether the key is valid, but may not do this. */
bool s3_error_is_denial(int status, const struct s3_error *e);
/* Appends status, code and message. */
void s3_error_append(struct buf *out, int status, const struct s3_error *e);
/* Appends the remedy in parentheses: that of the code, or else one for the
 * status. */
void s3_error_append_remedy(struct buf *out, int status,
                            const struct s3_error *e);
/* Appends the remedy for an error of STS, if one is known. */
void s3_error_append_sts_remedy(struct buf *out, const struct s3_error *e);

#endif
