/* Answers of an S3 store, which http_send() in this file simulates. */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "../test.h"
#include "backup/http.h"
#include "backup/repository.h"
#include "backup/s3.h"
#include "base/err.h"

struct reply {
    int status;       /* or ERR_*; 0: end of the list */
    const char *body; /* NULL: an error that is worth a retry */
};

static const char *body; /* body of all responses after those in `replies` */
static void *s3;
static const struct reply *replies; /* the next responses; NULL: none */
static int asked;
static char url[200], headers[1000], sent[100];
static char
    requests[2000];        /* method, query and size of the body, a line each */
static const char *etag;   /* ETag in the response to each part */
static const char *length; /* Content-Length in the response to HEAD */

int http_send(const struct http_request *r, struct buf *answer)
{
    struct reply reply = {200, body};
    if (replies && replies->status) {
        reply = *replies++;
    }
    asked++;
    snprintf(url, sizeof url, "%s", r->url);
    headers[0] = 0;
    for (const char *const *h = r->headers; *h; h++) {
        strcat(strcat(headers, *h), "\n");
    }
    if (r->into) { /* a connection that ends has sent four bytes */
        fprintf(r->into, "%.*s", reply.status == 200 ? 100 : 4,
                reply.body + r->resume_at);
    }
    const char *query = strchr(url, '?');
    size_t at = strlen(requests);
    snprintf(requests + at, sizeof requests - at, "%s %s %d\n", r->method,
             query ? query : "", (int)(r->body_size + r->body.size));
    if (r->header && strcmp(r->wanted, "ETag") == 0) {
        buf_reset(r->header, 100);
        buf_append_str(r->header, etag);
    } else if (r->header && strcmp(r->wanted, "Content-Length") == 0) {
        buf_reset(r->header, 100);
        buf_append_str(r->header, length);
    }
    if (r->body_file) {
        off_t end = ftello(r->body_file) + (off_t)r->body_size;
        sent[fread(sent, 1, sizeof sent - 1, r->body_file)] = 0;
        fseeko(r->body_file, end, SEEK_SET);
    }
    answer->size = 0;
    if (r->into == NULL) {
        buf_append_str(answer,
                       reply.body ? reply.body : "<Code>SlowDown</Code>");
    }
    return reply.status;
}

static int setup(void **state)
{
    struct buf why = BUF_INIT(REPOSITORY_WHY_MAX);
    setenv("AWS_ENDPOINT_URL", "http://localhost:9000", 1);
    setenv("AWS_ACCESS_KEY_ID", "id", 1);
    setenv("AWS_SECRET_ACCESS_KEY", "secret", 1);
    int err = repository_s3_open("s3://bucket/a", &s3, &why);
    if (!err) {
        ((struct s3 *)s3)->pause_us = 1;
    }
    replies = NULL;
    return err;
}

static int teardown(void **state)
{
    repository_s3_driver.close(s3);
    replies = NULL;
    return 0;
}

static void on_name(void *list, const struct repository_file *f)
{
    buf_printf(list, "%s %d\n", f->name, (int)f->size);
}

#define LIST(entries) "<ListBucketResult>" entries "</ListBucketResult>"

/* An incomplete entry must not get the name or size of the next one. */
static void incomplete_entries(void **state)
{
    struct buf names = BUF_INIT(4096), why = BUF_INIT(REPOSITORY_WHY_MAX);
    body = LIST("<Contents><Key>a/1</Key></Contents>"
                "<Contents><Size>2</Size></Contents>"
                "<Contents><Size>3</Size><Key>a/3</Key></Contents>");
    assert_int_equal(repository_s3_driver.list(s3, on_name, &names, &why), 0);
    assert_string_equal(buf_text(&names), "3 3\n");
    static const char *const not_lists[] = {
        "", "<html></html>",
        "<ListBucketResult><Contents><Key>a/4</Key><Size>4</Size></Contents>"};
    for (size_t i = 0; i < 3; i++) {
        body = not_lists[i];
        assert_int_equal(repository_s3_driver.list(s3, on_name, &names, &why),
                         ERR_PROTOCOL);
    }
    buf_release(&names);
    buf_release(&why);
}

static void a_silent_issuer_costs_one_attempt_while_the_key_works(void **state)
{
    struct buf names = BUF_INIT(4096), why = BUF_INIT(REPOSITORY_WHY_MAX);
    struct s3_credentials *c = &((struct s3 *)s3)->place.credentials;
    c->source = S3_SOURCE_CONTAINER;
    c->token_file = strdup("");
    c->request.method = "GET";
    c->request.url = strdup("http://localhost:9000/key");
    c->renew_s = 0;
    body = LIST("");
    asked = 0;
    replies = (const struct reply[]){{ERR_CLOSED, "closed"}, {0}};
    assert_int_equal(repository_s3_driver.list(s3, on_name, &names, &why), 0);
    assert_int_equal(asked, 2);
}

/* The first backup was made while the clock was ahead. */
static void order_of_backups(void **state)
{
    static const char *const lists[] = {
        LIST("<Contents><Key>a/cofre-20261224T130000Z-7.db</Key>"
             "<LastModified>2026-12-24T12:00:00.000Z</LastModified>"
             "<Size>1</Size></Contents>"
             "<Contents><Key>a/cofre-20261224T123000Z-9.db</Key>"
             "<LastModified>2026-12-24T12:30:01.000Z</LastModified>"
             "<Size>1</Size></Contents>"),
        /* a store without times */
        LIST("<Contents><Key>a/cofre-29991224T130000Z-7.db</Key>"
             "<Size>1</Size></Contents>"
             "<Contents><Key>a/cofre-20201224T123000Z-9.db</Key>"
             "<Size>1</Size></Contents>")};
    struct buf why = BUF_INIT(REPOSITORY_WHY_MAX);
    struct repository_list list;
    struct repository *repository;
    assert_int_equal(repository_open("s3://bucket/a", false, &repository, &why),
                     0);
    for (size_t i = 0; i < 2; i++) {
        body = lists[i];
        assert_int_equal(repository_list(repository, &list, &why), 0);
        assert_int_equal(list.count, 2);
        assert_int_equal(list.all[1].revision, 9);
        repository_list_release(&list);
    }
    repository_close(repository);
    buf_release(&why);
}

static int put_hello(struct buf *why)
{
    FILE *f = fopen("backup", "we");
    fputs("hello", f);
    fclose(f);
    asked = 0;
    buf_reset(why, SIZE_MAX);
    int err = repository_s3_driver.put(s3, "x.db", "backup", why);
    unlink("backup");
    return err;
}

/* After an error that may pass, the whole file is sent again. */
static void retries(void **state)
{
    static const struct reply passing[] = {
        {503, NULL},
        {500, ""},
        {429, ""},
        {400, "<Error><Code>RequestTimeout</Code></Error>"},
        {ERR_CLOSED, "reset"},
        {ERR_UNAVAILABLE, "refused"},
        {200, "<Error><Code>InternalError</Code></Error>"},
        {0}};
    struct buf why = BUF_INIT(REPOSITORY_WHY_MAX);
    body = LIST("");
    replies = passing;
    assert_int_equal(put_hello(&why), 0);
    assert_int_equal(asked, 8);
    assert_string_equal(sent, "hello");
    /* `printf hello | openssl md5 -binary | base64` */
    assert_non_null(strstr(headers, "content-md5: XUFAKrxLKna5cZ2REBfFkg==\n"));
    buf_release(&why);
}

static void final_errors(void **state)
{
    static const struct reply busy = {503, NULL};
    const struct reply always_busy[] = {busy, busy, busy, busy, busy,
                                        busy, busy, busy, busy, {0}};
    struct buf why = BUF_INIT(REPOSITORY_WHY_MAX);
    /* A wrong address is reported at once. */
    replies = (const struct reply[]){{ERR_UNAVAILABLE, "refused"}, {0}};
    assert_int_equal(put_hello(&why), ERR_UNAVAILABLE);
    assert_int_equal(asked, 1);
    replies = (const struct reply[]){
        {403, "<Error><Code>AccessDenied</Code></Error>"}, {0}};
    assert_int_equal(put_hello(&why), ERR_DENIED);
    assert_int_equal(asked, 1);
    replies = always_busy;
    assert_int_equal(put_hello(&why), ERR_REFUSED);
    assert_int_equal(asked, 8);
    assert_non_null(strstr(buf_text(&why), "SlowDown"));
    /* Google Cloud Storage: already deleted */
    replies = (const struct reply[]){{404, ""}, {0}};
    buf_reset(&why, SIZE_MAX);
    assert_int_equal(repository_s3_driver.remove(s3, "x.db", &why), 0);
    assert_int_equal(why.size, 0);
    buf_release(&why);
}

#define FAILURE(code, message) \
    "<Error><Code>" code "</Code><Message>" message "</Message></Error>"

/* Each error is retried, or reported with its remedy. ERR_DENIED tells the
 * callers that they need not try to delete again. */
static void errors_of_providers(void **state)
{
    static const struct {
        struct reply reply;
        int err; /* 0: the request is retried */
        const char *text;
    } rows[] = {
        /* Amazon S3 */
        {{404, FAILURE("NoSuchBucket", "")}, ERR_REFUSED, "create the bucket"},
        {{403, FAILURE("AccessDenied", "")},
         ERR_DENIED,
         "the access key needs"},
        {{403, FAILURE("InvalidPayer", "")}, ERR_REFUSED, "provider"},
        {{400, FAILURE("InvalidPart", "")},
         ERR_REFUSED,
         "run the backup again"},
        {{400, FAILURE("KeyTooLongError", "")}, ERR_REFUSED, "s3:// URL"},
        {{400, FAILURE("KMS.DisabledException", "")}, ERR_REFUSED, "KMS_KEY"},
        {{307, FAILURE("Redirect", "")}, ERR_REFUSED, "AWS_REGION"},
        {{501, FAILURE("NotImplemented", "")}, ERR_UNSUPPORTED, "COFRE_S3_"},
        /* MinIO */
        {{400, FAILURE("InvalidRequest", "It is WORM protected")},
         ERR_DENIED,
         "--keep-for"},
        {{400, FAILURE("InvalidRequest", "")}, ERR_REFUSED, "s3:// URL"},
        {{499, FAILURE("ClientDisconnected", "")}, 0, ""},
        /* Ceph */
        {{409, FAILURE("ConcurrentModification", "")}, 0, ""},
        {{403, FAILURE("QuotaExceeded", "")}, ERR_REFUSED, "quota"},
        /* Google Cloud Storage */
        {{403, FAILURE("ObjectUnderActiveHold", "")},
         ERR_DENIED,
         "release the hold"},
        {{400, FAILURE("CloudKmsDisabledKey", "")}, ERR_REFUSED, "KMS key"},
        {{400, FAILURE("UserProjectMissing", "")},
         ERR_REFUSED,
         "Requester Pays"},
        {{400, "<Error><Message>No.</Message><Details>a\nb</Details></Error>"},
         ERR_REFUSED,
         "No. a b"},
        /* Cloudflare R2 */
        {{400, FAILURE("ClientDisconnect", "")}, 0, ""},
        /* Backblaze B2 */
        {{403, FAILURE("AccessDenied", "storage cap exceeded")},
         ERR_REFUSED,
         "raise the account's cap"},
        /* a proxy, another service, or an unknown code */
        {{400, ""}, ERR_REFUSED, "no S3 error code"},
        {{403, "<html></html>"}, ERR_DENIED, "no S3 error code"},
        {{413, "<html></html>"}, ERR_REFUSED, "smaller COFRE_S3_PART_MIB"},
        {{404, FAILURE("XAdminUserNotFound", "")},
         ERR_REFUSED,
         "the access key"},
        {{507, ""}, ERR_REFUSED, "the object store is full"},
        {{403, FAILURE("Unknown", "")}, ERR_DENIED, "permissions"},
    };
    struct buf why = BUF_INIT(REPOSITORY_WHY_MAX);
    int wrong_count = 0;
    body = "";
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        const struct reply once[] = {rows[i].reply, {0}};
        replies = once;
        asked = 0;
        requests[0] = 0;
        buf_reset(&why, why.max);
        int err = repository_s3_driver.remove(s3, "x.db", &why);
        if (err != rows[i].err || asked != (err ? 1 : 2) ||
            !strstr(buf_text(&why), rows[i].text)) {
            print_error("row %zu: %d, %s\n", i, err, buf_text(&why));
            wrong_count++;
        }
    }
    buf_release(&why);
    assert_int_equal(wrong_count, 0);
}

static void errors_of_sts(void **state)
{
    static const struct {
        struct reply reply;
        int attempts;
        const char *text;
    } rows[] = {
        {{400, FAILURE("IDPCommunicationError", "")}, 4, "can reach"},
        {{400, FAILURE("Throttling", "")}, 4, "try again later"},
        {{400, FAILURE("ExpiredTokenException", "")}, 1, "TOKEN_FILE"},
        {{400, FAILURE("InvalidIdentityToken", "")}, 4, "audience"},
        {{403, FAILURE("IDPRejectedClaim", "")}, 1, "TOKEN_FILE"},
        {{403, FAILURE("RegionDisabledException", "")}, 1, "activate STS"},
        {{403, FAILURE("AccessDenied", "")}, 1, "trust policy"},
    };
    struct buf why = BUF_INIT(REPOSITORY_WHY_MAX);
    int wrong_count = 0;
    struct s3_credentials *c = &((struct s3 *)s3)->place.credentials;
    c->source = S3_SOURCE_WEB_IDENTITY;
    c->token_file = strdup("");
    c->role = strdup("role");
    c->session = strdup("");
    c->request.method = "POST";
    c->request.url = strdup("http://localhost:9000/sts");
    s3_credentials_expire(c);
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        const struct reply r = rows[i].reply, always[] = {r, r, r, r, {0}};
        replies = always;
        asked = 0;
        requests[0] = 0;
        buf_reset(&why, why.max);
        if (repository_s3_driver.remove(s3, "x.db", &why) != ERR_DENIED ||
            asked != rows[i].attempts ||
            !strstr(buf_text(&why), rows[i].text)) {
            print_error("row %zu: %d attempts, %s\n", i, asked, buf_text(&why));
            wrong_count++;
        }
    }
    buf_release(&why);
    assert_int_equal(wrong_count, 0);
}

static int put_in_parts(struct buf *why)
{
    FILE *f = fopen("backup", "we");
    assert_int_equal(ftruncate(fileno(f), 11 << 20), 0);
    fclose(f);
    requests[0] = 0;
    buf_reset(why, SIZE_MAX);
    int err = repository_s3_driver.put(s3, "x.db", "backup", why);
    unlink("backup");
    return err;
}

/* A multipart upload that fails is aborted, because its parts are billed. */
static void parts(void **state)
{
    static const char all[] = "POST ?uploads= 0\n"
                              "PUT ?partNumber=1&uploadId=a%2Fb 5242880\n"
                              "PUT ?partNumber=2&uploadId=a%2Fb 5242880\n"
                              "PUT ?partNumber=3&uploadId=a%2Fb 1048576\n"
                              "POST ?uploadId=a%2Fb 216\n";
    static const struct reply begun = {200, "<UploadId>a/b</UploadId>"};
    static const struct reply part = {200, ""};
    struct buf why = BUF_INIT(REPOSITORY_WHY_MAX);
    char with_end[sizeof all + 100];
    snprintf(with_end, sizeof with_end, "%sDELETE ?uploadId=a%%2Fb 0\n", all);
    body = LIST("");
    etag = "\"x\"";
    replies = (const struct reply[]){begun, {0}};
    assert_int_equal(put_in_parts(&why), 0);
    assert_string_equal(requests, all);
    replies = (const struct reply[]){
        begun,
        part,
        part,
        part,
        {200, "<Error><Message>no &amp; no</Message></Error>"},
        {0}};
    assert_int_equal(put_in_parts(&why), ERR_REFUSED);
    assert_non_null(strstr(buf_text(&why), "no & no"));
    assert_string_equal(requests, with_end);
    etag = "";
    replies = (const struct reply[]){begun, {0}};
    assert_int_equal(put_in_parts(&why), ERR_REFUSED);
    assert_non_null(strstr(buf_text(&why), "did not return an ETag"));
    assert_non_null(strstr(requests, "DELETE"));
    /* The store has no multipart uploads. */
    replies = (const struct reply[]){{501, ""}, {0}};
    assert_int_equal(put_in_parts(&why), 0);
    assert_string_equal(requests, "POST ?uploads= 0\nPUT  11534336\n");
    buf_release(&why);
}

/* The response to the completion was lost: the upload no longer exists, and the
 * object does. */
static void completed_without_response(void **state)
{
    static const struct reply part = {200, ""};
    const struct reply lost[] = {{200, "<UploadId>a</UploadId>"},
                                 part,
                                 part,
                                 part,
                                 {ERR_CLOSED, "reset"},
                                 {404, "<Code>NoSuchUpload</Code>"},
                                 {0}};
    struct buf why = BUF_INIT(REPOSITORY_WHY_MAX);
    body = LIST("");
    etag = "\"x\"";
    length = "11534336";
    replies = lost;
    assert_int_equal(put_in_parts(&why), 0);
    assert_int_equal(why.size, 0);
    assert_non_null(strstr(requests, "HEAD  0\n"));
    length = "7"; /* another object */
    replies = lost;
    assert_int_equal(put_in_parts(&why), ERR_NOT_FOUND);
    assert_non_null(strstr(buf_text(&why), "NoSuchUpload"));
    buf_release(&why);
}

/* The network fails for minutes when most parts are stored. */
static void long_outage(void **state)
{
    enum { ATTEMPTS = 14 };
    struct reply outage[ATTEMPTS + 3] = {{200, "<UploadId>a</UploadId>"},
                                         {200, ""}};
    struct buf why = BUF_INIT(REPOSITORY_WHY_MAX);
    for (int i = 0; i < ATTEMPTS; i++) {
        outage[i + 2] = (struct reply){ERR_UNAVAILABLE, "refused"};
    }
    body = LIST("");
    etag = "\"x\"";
    replies = outage;
    assert_int_equal(put_in_parts(&why), 0);
    buf_release(&why);
}

/* Some stores accept only 1,000 parts. */
static void many_parts(void **state)
{
    struct buf why = BUF_INIT(REPOSITORY_WHY_MAX);
    ((struct s3 *)s3)->part_size = 1 << 10;
    body = LIST("");
    etag = "\"x\"";
    asked = 0;
    replies = (const struct reply[]){{200, "<UploadId>a</UploadId>"}, {0}};
    assert_int_equal(put_in_parts(&why), 0);
    assert_in_range(asked, 900, 1002);
    buf_release(&why);
}

/* A download that was interrupted requests only the rest. */
static void resumed_download(void **state)
{
    struct buf why = BUF_INIT(REPOSITORY_WHY_MAX);
    char text[16] = "";
    FILE *into = fmemopen(text, sizeof text, "w");
    assert_non_null(into);
    body = "0123456789";
    replies = (const struct reply[]){{ERR_CLOSED, body}, {0}};
    asked = 0;
    assert_int_equal(repository_s3_driver.get(s3, "x.db", into, &why), 0);
    assert_int_equal(asked, 2);
    fclose(into);
    assert_string_equal(text, body);
    buf_release(&why);
}

static int setup_parts(void **state)
{
    setenv("COFRE_S3_PART_MIB", "5", 1);
    int err = setup(state);
    unsetenv("COFRE_S3_PART_MIB");
    return err;
}

static void url_of(const char *endpoint, const char *region, const char *style,
                   const char *want)
{
    struct buf why = BUF_INIT(REPOSITORY_WHY_MAX);
    void *store;
    setenv("AWS_ENDPOINT_URL", endpoint, 1);
    setenv("AWS_REGION", region, 1);
    setenv("COFRE_S3_STYLE", style, 1);
    assert_int_equal(repository_s3_open("s3://b/p", &store, &why), 0);
    assert_int_equal(repository_s3_driver.remove(store, "x", &why), 0);
    assert_string_equal(url, want);
    repository_s3_driver.close(store);
    setenv("COFRE_S3_STYLE", "virtual", 1);
    assert_int_equal(repository_s3_open("s3://b/p", &store, &why), ERR_INVALID);
    assert_non_null(strstr(buf_text(&why), "COFRE_S3_STYLE"));
    buf_release(&why);
    unsetenv("COFRE_S3_STYLE");
    unsetenv("AWS_REGION");
}

static void where_buckets_are(void **state)
{
    body = LIST("");
    url_of("", "eu-central-1", "",
           "https://b.s3.eu-central-1.amazonaws.com/p/x");
    url_of("", "cn-north-1", "",
           "https://b.s3.cn-north-1.amazonaws.com.cn/p/x");
    url_of("https://s3.example.com:9000/", "", "",
           "https://s3.example.com:9000/b/p/x");
    url_of("https://s3.example.com:9000/", "", "Host",
           "https://b.s3.example.com:9000/p/x");
}

/* Alibaba and Tencent accept the bucket only in the host name. */
static void forbidden_path_style(void **state)
{
    static const struct reply forbidden[] = {
        {403, "<Error><Code>VirtualHostDomainRequired</Code></Error>"}, {0}};
    struct buf why = BUF_INIT(REPOSITORY_WHY_MAX);
    void *store;
    setenv("AWS_ENDPOINT_URL", "https://s3.example.com", 1);
    assert_int_equal(repository_s3_open("s3://b/p", &store, &why), 0);
    body = LIST("");
    for (int i = 0; i < 2; i++) {
        asked = 0;
        replies = i == 0 ? forbidden : NULL;
        assert_int_equal(repository_s3_driver.remove(store, "x", &why), 0);
        assert_string_equal(url, "https://b.s3.example.com/p/x");
        assert_int_equal(asked, 2 - i);
    }
    repository_s3_driver.close(store);
    /* The host name of an address cannot have a bucket. */
    setenv("AWS_ENDPOINT_URL", "https://10.0.0.1", 1);
    assert_int_equal(repository_s3_open("s3://b/p", &store, &why), 0);
    replies = forbidden;
    assert_int_equal(repository_s3_driver.remove(store, "x", &why),
                     ERR_REFUSED);
    assert_non_null(strstr(buf_text(&why), "COFRE_S3_STYLE=host"));
    repository_s3_driver.close(store);
    buf_release(&why);
}

/* Regions outside amazonaws.com. */
static void other_partitions(void **state)
{
    static const char *const regions[] = {"eusc-de-east-1", "us-iso-east-1",
                                          "us-isob-east-1", "eu-isoe-west-1"};
    struct buf why = BUF_INIT(REPOSITORY_WHY_MAX);
    void *store;
    for (size_t i = 0; i < sizeof regions / sizeof *regions; i++) {
        setenv("AWS_REGION", regions[i], 1);
        setenv("AWS_ENDPOINT_URL", "", 1);
        buf_reset(&why, why.max);
        assert_int_equal(repository_s3_open("s3://b", &store, &why),
                         ERR_INVALID);
        assert_non_null(strstr(buf_text(&why), regions[i]));
        assert_non_null(strstr(buf_text(&why), "AWS_ENDPOINT_URL"));
        setenv("AWS_ENDPOINT_URL", "https://s3.example.com", 1);
        assert_int_equal(repository_s3_open("s3://b", &store, &why), 0);
        repository_s3_driver.close(store);
    }
    unsetenv("AWS_REGION");
    buf_release(&why);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(incomplete_entries, setup, teardown),
        cmocka_unit_test_setup_teardown(
            a_silent_issuer_costs_one_attempt_while_the_key_works, setup,
            teardown),
        cmocka_unit_test_setup_teardown(order_of_backups, setup, teardown),
        cmocka_unit_test_setup_teardown(retries, setup, teardown),
        cmocka_unit_test_setup_teardown(final_errors, setup, teardown),
        cmocka_unit_test_setup_teardown(errors_of_providers, setup, teardown),
        cmocka_unit_test_setup_teardown(errors_of_sts, setup, teardown),
        cmocka_unit_test_setup_teardown(parts, setup_parts, teardown),
        cmocka_unit_test_setup_teardown(completed_without_response, setup_parts,
                                        teardown),
        cmocka_unit_test_setup_teardown(long_outage, setup_parts, teardown),
        cmocka_unit_test_setup_teardown(many_parts, setup, teardown),
        cmocka_unit_test_setup_teardown(resumed_download, setup, teardown),
        cmocka_unit_test(where_buckets_are),
        cmocka_unit_test(forbidden_path_style),
        cmocka_unit_test(other_partitions),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
