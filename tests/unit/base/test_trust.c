/* Which certificates are trusted by files of various origins. */
#include "../test.h"

#include <openssl/pem.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/mem.h"
#include "base/pem.h"
#include "base/trust.h"

static void shell(const char *command)
{
    if (system(command) != 0) {
        fail_msg("%s", command);
    }
}

/* Older tools write no key identifiers. */
#define NO_IDS "\\nsubjectKeyIdentifier=none\\nauthorityKeyIdentifier=none"
#define LEAF "basicConstraints=CA:FALSE" NO_IDS
#define MIDDLE "basicConstraints=critical,CA:TRUE" NO_IDS

static void make_ca(const char *file, const char *name)
{
    char *command = mem_printf(
        "printf "
        "'[req]\\ndistinguished_name=n\\nx509_extensions=x\\n[n]\\n[x]"
        "\\n" MIDDLE "\\n' >ca.cnf && "
        "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes "
        "-keyout %s.key -out %s.pem -subj /CN=%s -days 30 -config ca.cnf "
        "2>/dev/null",
        file, file, name);
    shell(command);
    free(command);
}

static void make_named(const char *file, const char *name, const char *ca,
                       const char *extension)
{
    char *command = mem_printf(
        "openssl req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes "
        "-keyout %s.key -out %s.csr -subj /CN=%s 2>/dev/null && "
        "printf '%s\\n' >%s.ext && openssl x509 -req -in %s.csr -CA %s.pem "
        "-CAkey %s.key -CAcreateserial -extfile %s.ext -days 20 -out %s.pem "
        "2>/dev/null",
        file, file, name, extension, file, file, ca, ca, file, file);
    shell(command);
    free(command);
}

static void make_signed(const char *file, const char *ca, const char *extension)
{
    make_named(file, file, ca, extension);
}

/* Makes another certificate with the name, key and extensions of `like`. */
static void make_version(const char *file, const char *like, const char *ca,
                         int days)
{
    char *command = mem_printf(
        "openssl x509 -req -in %s.csr -CA %s.pem -CAkey %s.key -CAcreateserial "
        "-extfile %s.ext -days %d -out %s.pem 2>/dev/null",
        like, ca, ca, like, days, file);
    shell(command);
    free(command);
}

static X509 *read_one(const char *path)
{
    FILE *file = fopen(path, "r");
    assert_non_null(file);
    X509 *cert = PEM_read_X509(file, NULL, NULL, NULL);
    fclose(file);
    return cert;
}

static const char *revoked_file; /* NULL: none */

static bool is_revoked(const void *ctx, X509 *cert)
{
    X509 *revoked = revoked_file ? read_one(revoked_file) : NULL;
    bool is_same = revoked && X509_cmp(revoked, cert) == 0;
    X509_free(revoked);
    return is_same;
}

/* Whether FILE.pem is trusted by the certificates of another file, if it is
 * sent with those of a third one, or NULL. */
static bool is_trusted(const char *file, const char *by, const char *with)
{
    SSL_CTX *ctx = SSL_CTX_new(TLS_client_method());
    STACK_OF(X509) *others = NULL;
    struct buf why = BUF_INIT(1000);
    char *path = mem_printf("%s.pem", file);
    X509 *cert = read_one(path);
    assert_int_equal(SSL_CTX_load_verify_file(ctx, by), 1);
    assert_true(!with || pem_read_certificates(with, &others, &why) == 0);
    X509_STORE_CTX *store = X509_STORE_CTX_new();
    X509_STORE_CTX_init(store, SSL_CTX_get_cert_store(ctx), cert, others);
    bool is_good = trust_verify(store, false, is_revoked, NULL);
    X509_STORE_CTX_free(store);
    sk_X509_pop_free(others, X509_free);
    X509_free(cert);
    SSL_CTX_free(ctx);
    free(path);
    return is_good;
}

static int set_up(void **state)
{
    make_ca("old", "ca");
    make_ca("new", "ca");
    make_ca("stranger", "stranger");
    shell("cat old.pem new.pem >both.pem; cat new.pem old.pem >turned.pem");
    make_signed("by-old", "old", LEAF);
    make_signed("by-new", "new", LEAF);
    make_signed("middle", "old", MIDDLE);
    make_signed("leaf", "middle", LEAF);
    make_signed("below-leaf", "leaf", LEAF);
    return 0;
}

static void test_each_certificate_of_the_file_counts(void **state)
{
    assert_true(is_trusted("leaf", "middle.pem", NULL));
    assert_true(is_trusted("leaf", "leaf.pem", NULL));
    assert_true(is_trusted("leaf", "old.pem", "middle.pem"));
    assert_false(is_trusted("leaf", "old.pem", NULL));
    assert_false(is_trusted("leaf", "stranger.pem", "middle.pem"));
    assert_false(is_trusted("below-leaf", "leaf.pem", NULL));
}

static void test_the_ca_that_has_signed_is_found(void **state)
{
    static const char *const files[] = {"both.pem", "turned.pem"};
    for (int i = 0; i < 2; i++) {
        assert_true(is_trusted("by-old", files[i], NULL));
        assert_true(is_trusted("by-new", files[i], NULL));
        assert_true(is_trusted("leaf", files[i], "middle.pem"));
    }
    assert_false(is_trusted("by-old", "new.pem", NULL));
}

/* easy-rsa refers to the CA by its serial number. */
static void test_a_ca_may_have_another_number(void **state)
{
    make_ca("numbered", "numbered");
    make_signed("named", "numbered",
                "authorityKeyIdentifier=keyid,issuer:always");
    shell("openssl x509 -in numbered.pem -signkey numbered.key -set_serial 77 "
          "-days 30 -out renewed.pem 2>/dev/null");
    assert_true(is_trusted("named", "numbered.pem", NULL));
    assert_true(is_trusted("named", "renewed.pem", NULL));
}

/* OpenSSL takes such certificates for self-signed. */
static void test_a_certificate_may_be_named_like_its_ca(void **state)
{
    make_named("namesake", "ca", "old", MIDDLE);
    make_named("lower", "ca", "namesake", LEAF);
    make_named("lowest", "ca", "lower", LEAF);
    shell("cat lower.pem namesake.pem >two.pem");
    assert_true(is_trusted("namesake", "both.pem", NULL));
    assert_true(is_trusted("lower", "old.pem", "namesake.pem"));
    assert_false(is_trusted("lower", "new.pem", "namesake.pem"));
    assert_false(is_trusted("lowest", "old.pem", "two.pem"));
    revoked_file = "namesake.pem";
    assert_false(is_trusted("lower", "old.pem", "namesake.pem"));
    assert_false(is_trusted("lower", "namesake.pem", NULL));
    revoked_file = NULL;
}

static void test_each_chain_is_tried(void **state)
{
    make_version("expired", "middle", "old", -1);
    make_version("crossed", "middle", "stranger", 20);
    shell("cat expired.pem old.pem >stale.pem; "
          "cat expired.pem crossed.pem middle.pem >versions.pem");
    assert_false(is_trusted("leaf", "stale.pem", "expired.pem"));
    assert_true(is_trusted("leaf", "stale.pem", "middle.pem"));
    assert_true(is_trusted("leaf", "old.pem", "versions.pem"));
    assert_true(is_trusted("leaf", "stranger.pem", "versions.pem"));
    revoked_file = "middle.pem";
    assert_false(is_trusted("leaf", "stale.pem", "versions.pem"));
    assert_true(is_trusted("leaf", "stranger.pem", "versions.pem"));
    revoked_file = NULL;
}

static void test_no_chain_leads_past_a_distrusted_ca(void **state)
{
    shell("openssl x509 -in middle.pem -addreject serverAuth | "
          "cat - old.pem >distrust.pem");
    assert_true(is_trusted("by-old", "distrust.pem", NULL));
    assert_false(is_trusted("leaf", "distrust.pem", "middle.pem"));
}

static void test_a_wildcard_may_not_cover_an_excluded_host(void **state)
{
    make_signed("limited", "old",
                MIDDLE "\\nnameConstraints=excluded;DNS:db.a.example");
    make_signed("wide", "limited", "subjectAltName=DNS:*.a.example");
    make_signed("beside", "limited", "subjectAltName=DNS:*.b.example");
    assert_false(is_trusted("wide", "old.pem", "limited.pem"));
    assert_true(is_trusted("beside", "old.pem", "limited.pem"));
}

/* Each candidate costs a signature check. */
static void test_the_search_among_many_of_one_name_ends(void **state)
{
    make_ca("twin", "middle");
    shell("for i in $(seq 50); do cat twin.pem; done >half.pem; "
          "cat half.pem middle.pem >some.pem; "
          "cat half.pem half.pem middle.pem >many.pem");
    assert_true(is_trusted("leaf", "old.pem", "some.pem"));
    assert_false(is_trusted("leaf", "old.pem", "many.pem"));
}

static void test_public_cas_are_found_in_each_distribution(void **state)
{
    static const char *const files[] = {"/etc/ssl/certs/ca-certificates.crt",
                                        "/etc/pki/tls/certs/ca-bundle.crt",
                                        "/etc/ssl/ca-bundle.pem",
                                        "/etc/ssl/cert.pem"};
    assert_null(trust_public_file_below("root"));
    for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
        char *command =
            mem_printf("rm -rf root; mkdir -p $(dirname root%s); touch root%s",
                       files[i], files[i]);
        shell(command);
        free(command);
        assert_string_equal(trust_public_file_below("root"), files[i]);
    }
}

/* An administrator may copy a CA into the folder under any name. */
static void test_a_ca_in_the_directory_needs_no_hashed_name(void **state)
{
    shell("rm -rf folder && mkdir folder && echo text >folder/README && "
          "cp old.pem 'folder/our own ca.crt'");
    setenv("SSL_CERT_DIR", "none:folder", 1);
    setenv("SSL_CERT_FILE", "stranger.pem", 1);
    SSL_CTX *ctx = SSL_CTX_new(TLS_client_method());
    trust_public(ctx);
    static const char *const files[] = {"by-old.pem", "by-new.pem"};
    for (int i = 0; i < 2; i++) {
        X509 *cert = read_one(files[i]);
        X509_STORE_CTX *store = X509_STORE_CTX_new();
        X509_STORE_CTX_init(store, SSL_CTX_get_cert_store(ctx), cert, NULL);
        assert_int_equal(trust_verify(store, false, NULL, NULL), i == 0);
        X509_STORE_CTX_free(store);
        X509_free(cert);
    }
    SSL_CTX_free(ctx);
    unsetenv("SSL_CERT_DIR");
    unsetenv("SSL_CERT_FILE");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_each_certificate_of_the_file_counts),
        cmocka_unit_test(test_the_ca_that_has_signed_is_found),
        cmocka_unit_test(test_a_ca_may_have_another_number),
        cmocka_unit_test(test_a_certificate_may_be_named_like_its_ca),
        cmocka_unit_test(test_each_chain_is_tried),
        cmocka_unit_test(test_no_chain_leads_past_a_distrusted_ca),
        cmocka_unit_test(test_a_wildcard_may_not_cover_an_excluded_host),
        cmocka_unit_test(test_the_search_among_many_of_one_name_ends),
        cmocka_unit_test(test_a_ca_in_the_directory_needs_no_hashed_name),
        cmocka_unit_test(test_public_cas_are_found_in_each_distribution),
    };
    return cmocka_run_group_tests(tests, set_up, NULL);
}
