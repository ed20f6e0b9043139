/*
 * A profile of Amazon's tools: the section of AWS_PROFILE, or "default", in
 * AWS_SHARED_CREDENTIALS_FILE or ~/.aws/credentials, and in AWS_CONFIG_FILE or
 * ~/.aws/config. A setting in the first file overrides one in the second.
 */
#ifndef S3_PROFILE_H
#define S3_PROFILE_H

#include <stdbool.h>

#include "base/buf.h"

struct s3_profile {
    char *name;
    bool is_named; /* by a variable, so that it must exist */
    struct s3_profile_file {
        char *path;
        struct buf text;
    } credentials, config;
    char *error; /* why the credentials cannot be read; NULL: no error */
};

void s3_profile_read(struct s3_profile *ret);
void s3_profile_release(struct s3_profile *p);
bool s3_profile_exists(const struct s3_profile *p);
/* These return "" for a setting that is absent; the caller frees the text.
 * "s3.addressing_style" names a setting that is indented below "s3 =". */
char *s3_profile_get(const struct s3_profile *p, const char *setting);
/* `service` is "s3" or "sts". */
char *s3_profile_endpoint(const struct s3_profile *p, const char *service);

/* Without white space at both ends. */
struct slice s3_trim(struct slice s);

#endif
