/*
 * Responses of an S3 store: a page of a list, or an error. Names must not
 * contain a folder; the URL of the next page must
 * be valid for signing; an error must become a line of text.
 */
#include "backup/s3.h"
#include "backup/http.h"
#include "backup/repository.h"
#include "base/err.h"
#include "fuzz.h"

enum { NAMES_MAX = 1 << 20 };

static struct slice answer_body;
static int answer_status;
static int requests;

/* Replaces the function that uses libcurl. */
int http_send(const struct http_request *r, struct buf *answer)
{
    static const char legal[] =
        "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
        "abcdefghijklmnopqrstuvwxyz0123456789-_.~%:/?&=";
    CHECK(strspn(r->url, legal) == strlen(r->url));
    answer->size = 0;
    buf_append_slice(answer, requests++ == 0
                                 ? answer_body
                                 : slice_str("<ListBucketResult/>"));
    return requests == 1 ? answer_status : 200;
}

static void on_name(void *ctx, const struct repository_file *f)
{
    const char *name = f->name;
    struct repository_backup b;
    CHECK(strchr(name, '/') == NULL);
    if (repository_parse_name(name, &b)) {
        CHECK(strcmp(b.name, name) == 0);
    }
    *(size_t *)ctx += strlen(name);
}

static void run(struct slice input)
{
    static void *s3;
    struct buf why = BUF_INIT(REPOSITORY_WHY_MAX);
    size_t bytes = 0;
    if (s3 == NULL) {
        setenv("AWS_ENDPOINT_URL", "http://localhost:9000", 1);
        setenv("AWS_ACCESS_KEY_ID", "id", 1);
        setenv("AWS_SECRET_ACCESS_KEY", "secret", 1);
        CHECK(repository_s3_open("s3://bucket/a b", &s3, &why) == 0);
        ((struct s3 *)s3)->pause_us = 0;
    }
    answer_body = input;
    answer_status = 200;
    requests = 0;
    /* A response with status 200 may contain an error. A request is repeated
     * after some errors, and then succeeds. */
    int err = repository_s3_driver.list(s3, on_name, &bytes, &why);
    CHECK(err == 0 ? why.size == 0 : why.size > 0);
    /* A character of Latin-1 or UTF-16 grows in UTF-8. */
    CHECK(requests <= 2 && bytes <= 2 * input.size);
    answer_status = 403;
    requests = 0;
    buf_reset(&why, why.max);
    err = repository_s3_driver.list(s3, on_name, &bytes, &why);
    CHECK(err == 0 ? requests == 2 : requests == 1 && why.size > 0);
    buf_release(&why);
}

/* The memory with which OpenSSL starts is no cost of an input. */
__attribute__((constructor)) static void start_openssl(void)
{
    run(slice_str(""));
}

const struct fuzz_target fuzz_target = {
    .run = run, .edges_per_byte = 1000, .heap_per_byte = 1000};
