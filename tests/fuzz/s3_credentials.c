/* The files of a profile, and the responses of STS and of a container's agent.
 * A key can be sent in headers, and a refusal has a reason. */
#include "fuzz.h"
#include "s3/key.h"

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
    struct buf why = BUF_INIT(1024);
    struct s3_profile p = {.name = (char[]){"default"},
                           .config.text = BUF_INIT(SIZE_MAX)};
    buf_append_slice(&p.config.text, input);
    check(s3_key_from_profile(&p, &key, &why), &key, &why);
    free(s3_profile_endpoint(&p, "s3"));
    buf_release(&p.config.text);
    check(s3_key_parse_sts(input, &key, &why), &key, &why);
    check(s3_key_parse_container(input, &key, &why), &key, &why);
}

const struct fuzz_target fuzz_target = {
    .run = run, .edges_per_byte = 3000, .heap_per_byte = 1000};
