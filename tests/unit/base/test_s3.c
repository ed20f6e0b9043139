/* Signatures and credentials for S3. backup/s3.bats has a server that
 * verifies signatures. */
#include "../test.h"
#include "base/err.h"
#include "base/s3_sign.h"

/* The expected signature was computed with another implementation of the
 * published algorithm. */
static void signature(void **state)
{
    char *headers[S3_SIGNED_HEADERS_MAX], sum[S3_SHA256_HEX_SIZE];
    const struct s3_signed rq = {
        .key =
            &(struct s3_key){(char[]){"id"}, (char[]){"secret"}, (char[]){""}},
        .region = "us-east-1",
        .method = "GET",
        .host = "bucket.s3.us-east-1.amazonaws.com",
        .target = "/a/b",
        .sha256 = sum,
        .unix_s = 1766500000,
    };
    s3_sha256(slice_str(""), sum);
    assert_int_equal(s3_sign(&rq, headers), 3);
    assert_string_equal(
        headers[0],
        "Authorization: AWS4-HMAC-SHA256 "
        "Credential=id/20251223/us-east-1/s3/aws4_request, "
        "SignedHeaders=host;x-amz-content-sha256;x-amz-date, "
        "Signature="
        "1a243fe36c3d385aaedac45bb1ebfc02508f778cacad7c8724eb947109ac8b08");
    for (size_t i = 0; i < 3; i++) {
        free(headers[i]);
    }
}

static void profiles(void **state)
{
    static const char file[] = "\xef\xbb\xbf[default] ; mine\r\n"
                               "# aws_access_key_id = old\r\n"
                               "AWS_ACCESS_KEY_ID = \"id\"\r\n"
                               "  aws_secret_access_key=s#/x+y= # from May\r\n"
                               "\r\n"
                               "[ sso ]\r\n"
                               "aws_session_token = t\r\n";
    struct buf why = BUF_INIT(1024);
    struct s3_key key;
    assert_int_equal(
        s3_key_parse_profile(slice_str(file), "default", &key, &why), 0);
    assert_string_equal(key.id, "id");
    assert_string_equal(key.secret, "s#/x+y=");
    assert_string_equal(key.token, "");
    s3_key_release(&key);
    assert_int_equal(s3_key_parse_profile(slice_str(file), "sso", &key, &why),
                     ERR_INVALID);
    assert_string_equal(buf_text(&why), "aws_access_key_id is missing");
    buf_release(&why);
    assert_int_equal(s3_key_parse_profile(slice_str(file), "none", &key, &why),
                     ERR_INVALID);
    assert_string_equal(buf_text(&why), "there is no profile [none]");
    buf_release(&why);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(signature),
                                       cmocka_unit_test(profiles)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
