/* Reading and refusing certificate files. */
#include "certificates.h"

#include <stdio.h>

#include "base/err.h"
#include "base/pem.h"
#include "net/tls.h"

/* ---- a client whose certificate must name no user ---- */

static const struct tls_config nobody = {
    .cert_file = "own.pem", .key_file = "own.key", .refuses_common_name = true};

static void is_refused(const char *name)
{
    struct tls *t = NULL;
    struct buf why = BUF_INIT(1000);
    assert_int_equal(tls_new(&nobody, &t, &why), ERR_INVALID);
    char *text = mem_printf("Common Name (%s)", name);
    assert_non_null(strstr(buf_text(&why), text));
    free(text);
    buf_release(&why);
}

static void test_the_name_is_that_of_the_certificate_in_force(void **state)
{
    make_own("other", "-subj /O=nobody");
    make_own("own", "-subj /CN=root");
    run("cat other.pem own.pem >both.pem && mv both.pem own.pem");
    is_refused("root");
}

static void test_a_name_is_read_in_each_of_its_forms(void **state)
{
    /* PrintableString, T61String, BMPString, UTF8String */
    static const unsigned masks[] = {0x2, 0x4, 0x800, 0x2000};
    for (size_t i = 0; i < sizeof masks / sizeof *masks; i++) {
        char *text = mem_printf("printf '[req]\\ndistinguished_name=n\\n"
                                "string_mask=MASK:%u\\n[n]\\n' >form.cnf",
                                masks[i]);
        run(text);
        free(text);
        make_own("own", "-config form.cnf -subj /CN=root");
        is_refused("root");
    }
}

/* ---- ciphers ---- */

static void test_ciphers_that_only_go_has_are_left_out(void **state)
{
    static const struct {
        const char *list, *max;
        int err;
    } rows[] = {
        {"TLS_RSA_WITH_RC4_128_SHA,TLS_RSA_WITH_AES_128_GCM_SHA256", "TLS1.2"},
        {"TLS_ECDHE_RSA_WITH_3DES_EDE_CBC_SHA", ""},
        {"TLS_AES_128_GCM_SHA256", ""},
        {"TLS_AES_128_GCM_SHA256", "TLS1.2", ERR_INVALID},
        {"TLS_RSA_WITH_AES", "", ERR_INVALID},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct tls *t = NULL;
        struct buf why = BUF_INIT(1000);
        const struct tls_config c = {.ciphers = rows[i].list,
                                     .max_version = rows[i].max};
        if (tls_new(&c, &t, &why) != rows[i].err) {
            fail_msg("%s: %s", rows[i].list, buf_text(&why));
        }
        tls_unref(t);
        buf_release(&why);
    }
}

/* ---- names ---- */

static void test_a_star_is_a_whole_label(void **state)
{
    static const struct {
        const char *name;
        bool fits;
    } rows[] = {
        {"etcd_1.example.com", true}, {"N1.Example.COM", true},
        {"n1.example.com.", true},    {"x.local", true},
        {"a.b.example.com", false},   {"example.com", false},
        {".example.com", false},      {"n1.example.org", false},
        {"part1.example.net", false}, {"192.0.2.1", true},
        {"192.0.2.2", false},         {"", false},
        {"absolute.example.", true},
    };
    STACK_OF(X509) *certs = NULL;
    struct buf why = BUF_INIT(1000);
    make_own("own", "-subj /CN=example.com -addext subjectAltName="
                    "DNS:*.example.com,DNS:*.local,DNS:part*.example.net,"
                    "DNS:absolute.example.,IP:192.0.2.1");
    assert_int_equal(pem_read_certificates("own.pem", &certs, &why), 0);
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        if (tls_has_name(sk_X509_value(certs, 0), rows[i].name) !=
            rows[i].fits) {
            fail_msg("%s", rows[i].name);
        }
    }
    sk_X509_pop_free(certs, X509_free);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_name_is_that_of_the_certificate_in_force),
        cmocka_unit_test(test_a_name_is_read_in_each_of_its_forms),
        cmocka_unit_test(test_ciphers_that_only_go_has_are_left_out),
        cmocka_unit_test(test_a_star_is_a_whole_label),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
