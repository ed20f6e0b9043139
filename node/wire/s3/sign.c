#include "s3/sign.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <stdlib.h>

#include "base/mem.h"
#include "base/text.h"

enum { SHA256_SIZE = 32, DAY_SIZE = 8, REQUEST_MAX = 256 << 10 };

void s3_sha256(struct slice bytes, char ret_hex[S3_SHA256_HEX_SIZE])
{
    uint8_t sum[SHA256_SIZE] = {0};
    EVP_Digest(bytes.size ? (const void *)bytes.data : "", bytes.size, sum,
               NULL, EVP_sha256(), NULL);
    text_hex(sum, sizeof sum, ret_hex);
}

/* Each text is authenticated with the result of the previous one. */
static void s3_signature(const struct s3_signed *rq, const char *stamp,
                         const char *text, char ret_hex[S3_SHA256_HEX_SIZE])
{
    const struct slice texts[] = {slice_of(stamp, DAY_SIZE),
                                  slice_str(rq->region), slice_str("s3"),
                                  slice_str("aws4_request"), slice_str(text)};
    uint8_t sums[2][SHA256_SIZE] = {{0}};
    char *first = mem_printf("AWS4%s", rq->key->secret);
    struct slice key = slice_str(first);
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        HMAC(EVP_sha256(), key.data, (int)key.size, texts[i].data,
             texts[i].size, sums[i % 2], NULL);
        key = slice_of(sums[i % 2], SHA256_SIZE);
    }
    text_hex(key.data, key.size, ret_hex);
    free(first);
}

size_t s3_sign(const struct s3_signed *rq,
               char *ret_headers[S3_SIGNED_HEADERS_MAX])
{
    char stamp[TEXT_STAMP_SIZE], hash[S3_SHA256_HEX_SIZE],
        signature[S3_SHA256_HEX_SIZE];
    /* In the order of their names. */
    const struct {
        const char *name, *value;
    } headers[] = {
        {"content-md5", rq->md5},
        {"host", rq->host},
        {"x-amz-content-sha256", rq->sha256},
        {"x-amz-date", stamp},
        {"x-amz-security-token", *rq->key->token ? rq->key->token : NULL},
        {"x-amz-server-side-encryption", rq->sse},
        {"x-amz-server-side-encryption-aws-kms-key-id", rq->kms_key},
    };
    struct buf request = BUF_INIT(REQUEST_MAX), names = BUF_INIT(256);
    size_t path_size = strcspn(rq->target, "?"), count = 1;
    text_stamp((time_t)rq->unix_s, stamp);
    buf_printf(&request, "%s\n%.*s\n%s\n", rq->method, (int)path_size,
               rq->target,
               rq->target + path_size + (rq->target[path_size] == '?'));
    for (size_t i = 0; i < sizeof headers / sizeof *headers; i++) {
        if (!headers[i].value) {
            continue;
        }
        buf_printf(&request, "%s:%s\n", headers[i].name, headers[i].value);
        buf_printf(&names, "%s%s", names.size ? ";" : "", headers[i].name);
        if (strcmp(headers[i].name, "host") != 0) { /* the client sends it */
            ret_headers[count++] =
                mem_printf("%s: %s", headers[i].name, headers[i].value);
        }
    }
    buf_printf(&request, "\n%s\n%s", buf_text(&names), rq->sha256);
    s3_sha256(buf_slice(&request), hash);
    char *scope =
        mem_printf("%.*s/%s/s3/aws4_request", DAY_SIZE, stamp, rq->region);
    char *text = mem_printf("AWS4-HMAC-SHA256\n%s\n%s\n%s", stamp, scope, hash);
    s3_signature(rq, stamp, text, signature);
    ret_headers[0] =
        mem_printf("Authorization: AWS4-HMAC-SHA256 Credential=%s/%s, "
                   "SignedHeaders=%s, Signature=%s",
                   rq->key->id, scope, buf_text(&names), signature);
    free(scope);
    free(text);
    buf_release(&request);
    buf_release(&names);
    return count;
}
