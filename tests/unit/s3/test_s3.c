/* Signatures and credentials for S3. backup/s3.bats has a server that
 * verifies signatures. */
#include "../test.h"
#include "base/err.h"
#include "s3/place.h"
#include "s3/xml.h"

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

static struct s3_place place;
static struct buf why = BUF_INIT(4096);

static void write_file(const char *path, const char *text)
{
    FILE *f = fopen(path, "w");
    assert_true(f && fputs(text, f) >= 0 && fclose(f) == 0);
}

/* These tests send no request. */
static int configure(const char *credentials, const char *config)
{
    s3_place_release(&place);
    buf_reset(&why, why.max);
    write_file("credentials", credentials);
    write_file("config", config);
    setenv("AWS_SHARED_CREDENTIALS_FILE", "credentials", 1);
    setenv("AWS_CONFIG_FILE", "config", 1);
    return s3_place_read("s3://b/p", &place, &why);
}

static int clean(void **state)
{
    s3_place_release(&place);
    buf_release(&why);
    return clearenv();
}

static const char some_key[] =
    "[default]\naws_access_key_id=id\naws_secret_access_key=s\n";

static void profiles(void **state)
{
    static const char file[] = "\xef\xbb\xbf[default] ; mine\r\n"
                               "# aws_access_key_id = old\r\n"
                               "AWS_ACCESS_KEY_ID = \"id\"\r\n"
                               "aws_session_token =\r\n"
                               "  aws_secret_access_key=s#/x+y= # from May\r\n"
                               "\r\n"
                               "[ half ]\r\n"
                               "aws_secret_access_key = t\r\n";
    static const char config[] =
        "[default]\nregion = eu-west-1\naws_access_key_id = loses\n"
        "[profile sso]\nsso_session = work\n";
    assert_int_equal(configure(file, config), 0);
    assert_string_equal(place.credentials.key.id, "id");
    assert_string_equal(place.credentials.key.secret, "s#/x+y=");
    assert_string_equal(place.credentials.key.token, "");
    assert_string_equal(place.base, "https://b.s3.eu-west-1.amazonaws.com");
    static const char *const wrong[][2] = {
        {"half", "aws_access_key_id is missing"},
        {"none", "profile [none] not found"},
        {"sso", "uses sso_session"}};
    for (size_t i = 0; i < 3; i++) {
        setenv("AWS_PROFILE", wrong[i][0], 1);
        assert_int_equal(configure(file, config), ERR_INVALID);
        assert_non_null(strstr(buf_text(&why), wrong[i][1]));
    }
}

static void endpoints(void **state)
{
    static const char *const rows[][2] = {
        {"[default]\nendpoint_url: http://a\n", "http://a/b"},
        {"[default]\ns3 =\n  endpoint_url = http://a\n  addressing_style = "
         "virtual\nendpoint_url = http://c\n",
         "http://b.a"},
        {"[services x]\nsts =\n  endpoint_url = http://c\ns3 =\n  endpoint_url "
         "= http://a\n"
         "[profile default]\nservices = x\nendpoint_url = http://c\n",
         "http://a/b"},
        {"[default]\nsqs =\n  endpoint_url = http://c\n  region = c\n[profile "
         "other]\nendpoint_url = http://c\n",
         "https://b.s3.us-east-1.amazonaws.com"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        assert_int_equal(configure(some_key, rows[i][0]), 0);
        assert_string_equal(place.base, rows[i][1]);
    }
    setenv("AWS_ENDPOINT_URL", "http://d", 1);
    assert_int_equal(configure(some_key, rows[1][0]), 0);
    assert_string_equal(place.base, "http://d/b");
    s3_place_release(&place);
    setenv("AWS_CONFIG_FILE", ".", 1);
    assert_int_equal(s3_place_read("s3://b/p", &place, &why), 0);
    unsetenv("AWS_ENDPOINT_URL");
    setenv("AWS_ACCESS_KEY_ID", "id", 1);
    setenv("AWS_SECRET_ACCESS_KEY", "s", 1);
    setenv("AWS_PROFILE", "mistyped", 1);
    assert_int_equal(configure("", ""), 0);
    assert_int_equal(configure("", rows[0][0]), ERR_INVALID);
}

static void a_redirect_names_the_region(void **state)
{
    struct s3_response r = {301, slice_str(""), "", "sa-east-1"};
    assert_int_equal(configure(some_key, ""), 0);
    assert_true(s3_place_adapt(&place, &r));
    assert_string_equal(place.base, "https://b.s3.sa-east-1.amazonaws.com");
    assert_false(s3_place_adapt(&place, &r));
    r.region = "example.org/";
    assert_false(s3_place_adapt(&place, &r));
}

static void a_token_needs_tls_on_other_hosts(void **state)
{
    static const char *const urls[] = {"http://192.0.2.1/",
                                       "http://127.0.0.1:80@192.0.2.1/",
                                       "http://127.0.0.1.example.org/"};
    for (size_t i = 0; i < 3; i++) {
        setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", urls[i], 1);
        assert_int_equal(configure("[default]\n", ""), ERR_INVALID);
        assert_non_null(strstr(buf_text(&why), "must use https://"));
    }
}

static void keys_are_renewed_before_they_expire(void **state)
{
    static const char response[] =
        "{\"AccessKeyId\":\"id\",\"SecretAccessKey\":\"s\",\"Expiration\":"
        "\"2030-01-01T02:00:00.5+02:00\"}";
    static const int64_t rows[][2] = {{21600, 21300}, {100, 50}, {-5, 30}};
    const time_t expiration = 1893456000;
    struct s3_credentials *c = &place.credentials;
    setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", "http://[::1]:1/key", 1);
    assert_int_equal(configure("[default]\n", ""), 0);
    assert_int_equal(s3_credentials_renew(c, 0, &why), ERR_AGAIN);
    for (size_t i = 0; i < 3; i++) {
        struct timespec before, after;
        clock_gettime(CLOCK_BOOTTIME, &before);
        assert_int_equal(s3_credentials_take(c, expiration - rows[i][0], 200,
                                             slice_str(response), &why),
                         0);
        clock_gettime(CLOCK_BOOTTIME, &after);
        assert_in_range(c->renew_s - rows[i][1], before.tv_sec, after.tv_sec);
    }
}

static void xml(void **state)
{
    struct s3_xml x;
    s3_xml_parse(
        slice_str(
            " \n<?xml version='1.0'?><s3:A xmlns:s3='x'><!-- <Key>no</Key> -->"
            "<s3:Key a='b'>&#x41;&amp;<![CDATA[<Key>]]></s3:Key></s3:A>"),
        &x);
    assert_true(x.is_well_formed);
    assert_string_equal(s3_xml_text(x.document, "Key"), "A&<Key>");
    s3_xml_release(&x);
    s3_xml_parse(slice_str("<!DOCTYPE A [<!ENTITY e 'x'>]><A>&e;</A>"), &x);
    assert_false(x.is_well_formed);
    s3_xml_release(&x);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(signature),
        cmocka_unit_test(xml),
        cmocka_unit_test_setup_teardown(profiles, clean, clean),
        cmocka_unit_test_setup_teardown(endpoints, clean, clean),
        cmocka_unit_test_setup_teardown(a_redirect_names_the_region, clean,
                                        clean),
        cmocka_unit_test_setup_teardown(a_token_needs_tls_on_other_hosts, clean,
                                        clean),
        cmocka_unit_test_setup_teardown(keys_are_renewed_before_they_expire,
                                        clean, clean),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
