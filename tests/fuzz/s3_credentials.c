/* A credentials file, and a response of STS. A key can be sent in headers, and
 * a refusal has a reason. */
#include "base/s3_credentials.h"
#include "fuzz.h"

static void check(int err, struct s3_key *key, struct buf *why)
{
    CHECK(err ? why->size > 0
              : *key->id && !strpbrk(key->id, " \r\n") &&
                    !strpbrk(key->token, " \r\n"));
    s3_key_release(key);
    buf_release(why);
}

static void run(struct slice input)
{
    struct s3_key key = {0};
    struct buf why = BUF_INIT(1024), other_why = BUF_INIT(1024);
    check(s3_key_parse_profile(input, "default", &key, &why), &key, &why);
    check(s3_key_parse_sts(input, &key, &other_why), &key, &other_why);
}

const struct fuzz_target fuzz_target = {
    .run = run, .edges_per_byte = 1000, .heap_per_byte = 1000};
