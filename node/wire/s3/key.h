/* A key for S3, and the formats in which its sources deliver it. The functions
 * return ERR_INVALID with one line of text in `why`, which has no secret. */
#ifndef S3_KEY_H
#define S3_KEY_H

#include <time.h>

#include "s3/profile.h"

struct s3_key {
    char *id, *secret; /* NULL: there is no key yet */
    char *token;       /* "": none */
    time_t expiration; /* 0: none is stated */
};

void s3_key_release(struct s3_key *k);
/* ERR_NOT_FOUND: they are not set, and `why` is unchanged. */
int s3_key_from_variables(struct s3_key *ret, struct buf *why);
int s3_key_from_profile(const struct s3_profile *p, struct s3_key *ret,
                        struct buf *why);
int s3_key_parse_sts(struct slice response, struct s3_key *ret,
                     struct buf *why);
int s3_key_parse_container(struct slice response, struct s3_key *ret,
                           struct buf *why);

#endif
