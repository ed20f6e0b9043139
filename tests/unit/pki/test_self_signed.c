/* The self-signed certificate of a node. */
#include <fcntl.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "../test.h"
#include "base/err.h"
#include "pki/pki.h"

static const char *const hosts[] = {"localhost", "127.0.0.1", "[::1]",
                                    "127.0.0.1"};

static int make(const char *dir, bool also_for_clients, char *ret_why)
{
    struct buf why = BUF_INIT(1024);
    int err = pki_self_signed(dir, hosts, 4, 2, also_for_clients, &why);
    snprintf(ret_why, 1024, "%.*s", (int)why.size, (const char *)why.data);
    buf_release(&why);
    return err;
}

static void must_make(const char *dir, bool also_for_clients)
{
    char why[1024];
    if (make(dir, also_for_clients, why) != 0) {
        fail_msg("%s", why);
    }
}

static X509 *read_cert(const char *path)
{
    FILE *f = fopen(path, "r");
    assert_non_null(f);
    X509 *cert = PEM_read_X509(f, NULL, NULL, NULL);
    assert_non_null(cert);
    fclose(f);
    return cert;
}

static EVP_PKEY *read_key(const char *path)
{
    FILE *f = fopen(path, "r");
    assert_non_null(f);
    EVP_PKEY *key = PEM_read_PrivateKey(f, NULL, NULL, NULL);
    assert_non_null(key);
    fclose(f);
    return key;
}

static void check_pair(const char *cert_path, const char *key_path)
{
    X509 *cert = read_cert(cert_path);
    EVP_PKEY *key = read_key(key_path);
    assert_int_equal(X509_check_private_key(cert, key), 1);
    EVP_PKEY_free(key);
    X509_free(cert);
}

static mode_t mode_of(const char *path)
{
    struct stat st;
    assert_int_equal(stat(path, &st), 0);
    return st.st_mode & 07777;
}

static void holds_the_names(void **state)
{
    must_make("names/deep", false);
    X509 *cert = read_cert("names/deep/cert.pem");
    GENERAL_NAMES *names =
        X509_get_ext_d2i(cert, NID_subject_alt_name, NULL, NULL);
    assert_int_equal(sk_GENERAL_NAME_num(names), 3); /* each once */
    GENERAL_NAMES_free(names);
    assert_int_equal(X509_check_host(cert, "localhost", 0, 0, NULL), 1);
    assert_int_equal(X509_check_ip_asc(cert, "127.0.0.1", 0), 1);
    assert_int_equal(X509_check_ip_asc(cert, "::1", 0), 1);
    assert_int_equal(X509_check_host(cert, "example.com", 0, 0, NULL), 0);
    X509_free(cert);
    check_pair("names/deep/cert.pem", "names/deep/key.pem");
}

static void is_for_clients_only_when_asked(void **state)
{
    must_make("server", false);
    must_make("both", true);
    X509 *server = read_cert("server/cert.pem"),
         *both = read_cert("both/cert.pem");
    assert_int_equal(X509_get_extended_key_usage(server), XKU_SSL_SERVER);
    assert_int_equal(X509_get_extended_key_usage(both),
                     XKU_SSL_SERVER | XKU_SSL_CLIENT);
    X509_free(server);
    X509_free(both);
}

static void lasts_as_many_years_as_asked(void **state)
{
    int days, seconds;
    must_make("years", false);
    X509 *cert = read_cert("years/cert.pem");
    assert_int_equal(
        ASN1_TIME_diff(&days, &seconds, NULL, X509_get0_notAfter(cert)), 1);
    assert_in_range(days, 729, 730);
    X509_free(cert);
}

static void key_is_the_owners_alone(void **state)
{
    mode_t before = umask(0);
    must_make("modes", false);
    umask(before);
    assert_int_equal(mode_of("modes"), 0700);
    assert_int_equal(mode_of("modes/key.pem"), 0600);
    assert_int_equal(mode_of("modes/cert.pem"), 0644);
}

static void keeps_a_pair(void **state)
{
    struct stat before, after;
    must_make("kept", false);
    assert_int_equal(stat("kept/key.pem", &before), 0);
    must_make("kept", true);
    assert_int_equal(stat("kept/key.pem", &after), 0);
    assert_true(before.st_ino == after.st_ino);
    check_pair("kept/cert.pem", "kept/key.pem");
}

static void replaces_half_a_pair(void **state)
{
    static const char *const halves[] = {"half/key.pem", "half/cert.pem"};
    for (int i = 0; i < 2; i++) {
        must_make("half", false);
        assert_int_equal(unlink(halves[i]), 0);
        must_make("half", false);
        check_pair("half/cert.pem", "half/key.pem");
    }
}

static void refuses_with_a_reason(void **state)
{
    static const char *const bad[] = {"no host"};
    struct buf why = BUF_INIT(1024);
    assert_int_equal(pki_self_signed("bad", bad, 1, 1, false, &why),
                     ERR_INVALID);
    assert_true(slice_starts(
        buf_slice(&why),
        slice_str("\"no host\" is not a valid host name or IP address")));
    assert_int_equal(pki_self_signed("bad", hosts, 1, 0, false, &why),
                     ERR_INVALID);
    assert_int_equal(pki_self_signed("bad", hosts, 1, UINT32_MAX, false, &why),
                     ERR_INVALID);
    assert_int_not_equal(access("bad", F_OK), 0);
    buf_release(&why);
    close(open("file", O_CREAT | O_WRONLY, 0600));
    char text[1024];
    assert_int_equal(make("file", false, text), ERR_IO);
    assert_string_equal(text,
                        "cannot create the directory file: Not a directory");
}

static void test_a_pair_that_ends_gets_more_time(void **state)
{
    static const int days[] = {29, -1, 40};
    for (int i = 0; i < 3; i++) {
        struct stat before, after;
        int left_days = 0, left_s = 0;
        char command[400];
        snprintf(command, sizeof command,
                 "mkdir -p old && openssl req -newkey ec -pkeyopt "
                 "ec_paramgen_curve:P-521 -nodes -keyout old/key.pem -out "
                 "old/csr -subj /O=etcd 2>/dev/null && openssl x509 -req -in "
                 "old/csr -signkey old/key.pem -days %d -out old/cert.pem "
                 "2>/dev/null",
                 days[i]);
        assert_int_equal(system(command), 0);
        assert_int_equal(stat("old/key.pem", &before), 0);
        must_make("old", false);
        assert_int_equal(stat("old/key.pem", &after), 0);
        assert_int_equal(before.st_ino, after.st_ino);
        check_pair("old/cert.pem", "old/key.pem");
        X509 *cert = read_cert("old/cert.pem");
        ASN1_TIME_diff(&left_days, &left_s, NULL, X509_get0_notAfter(cert));
        assert_in_range(left_days, days[i] == 40 ? 39 : 729, 730);
        assert_true(days[i] != 40 || left_days < 41);
        X509_free(cert);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(holds_the_names),
        cmocka_unit_test(is_for_clients_only_when_asked),
        cmocka_unit_test(lasts_as_many_years_as_asked),
        cmocka_unit_test(key_is_the_owners_alone),
        cmocka_unit_test(keeps_a_pair),
        cmocka_unit_test(replaces_half_a_pair),
        cmocka_unit_test(refuses_with_a_reason),
        cmocka_unit_test(test_a_pair_that_ends_gets_more_time),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
