/* Certificates that a CA signs, and their renewal. */
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "../test.h"
#include "base/err.h"
#include "pki/internal.h"

enum { DAY_S = 24 * 3600 };

static void must(int err, struct buf *why)
{
    if (err) {
        fail_msg("%s: %.*s", err_name(err), (int)why->size, (char *)why->data);
    }
    buf_release(why);
}

static struct pki_pair *make(const char *name, unsigned uses, uint32_t days,
                             const struct pki_pair *ca)
{
    static const char *const hosts[] = {"localhost", "*.cofre.ns.svc"};
    const struct pki_request r = {.common_name = name,
                                  .hosts = hosts,
                                  .host_count = 2,
                                  .days = days,
                                  .uses = uses};
    struct buf why = BUF_INIT(1024);
    struct pki_pair *p = NULL;
    must(pki_make(&r, ca, &p, &why), &why);
    return p;
}

/* Verifies a certificate like a client that trusts only `root`. */
static int verify(const struct pki_pair *root, const struct pki_pair *p,
                  int purpose)
{
    X509_STORE *store = X509_STORE_new();
    X509_STORE_CTX *ctx = X509_STORE_CTX_new();
    X509_STORE_add_cert(store, root->cert);
    assert_int_equal(X509_STORE_CTX_init(ctx, store, p->cert, p->chain), 1);
    X509_STORE_CTX_set_purpose(ctx, purpose);
    X509_verify_cert(ctx);
    int error = X509_STORE_CTX_get_error(ctx);
    X509_STORE_CTX_free(ctx);
    X509_STORE_free(store);
    return error;
}

static void a_ca_signs_what_its_users_accept(void **state)
{
    struct pki_pair *ca = make("a CA", PKI_FOR_SIGNING, 10, NULL);
    struct pki_pair *both =
        make("n1", PKI_FOR_SERVERS | PKI_FOR_CLIENTS, 5, ca);
    struct pki_pair *client = make("root", PKI_FOR_CLIENTS, 5, ca);
    assert_int_equal(verify(ca, both, X509_PURPOSE_SSL_SERVER), X509_V_OK);
    assert_int_equal(verify(ca, both, X509_PURPOSE_SSL_CLIENT), X509_V_OK);
    assert_int_equal(verify(ca, client, X509_PURPOSE_SSL_CLIENT), X509_V_OK);
    assert_int_not_equal(verify(ca, client, X509_PURPOSE_SSL_SERVER),
                         X509_V_OK);
    assert_true(pki_is_signed_by(both, ca));
    assert_false(pki_is_signed_by(ca, both));
    assert_int_equal(
        X509_check_host(both->cert, "cofre-0.cofre.ns.svc", 0, 0, NULL), 1);
    assert_int_not_equal(ASN1_INTEGER_cmp(X509_get0_serialNumber(both->cert),
                                          X509_get0_serialNumber(client->cert)),
                         0);
    pki_free(client);
    pki_free(both);
    pki_free(ca);
}

/* easy-rsa's certificates refer to their CA by its serial number. */
static void a_renewed_ca_is_the_one_that_is_named(void **state)
{
    struct pki_pair *ca = make("ca", PKI_FOR_SIGNING, 10, NULL), *p = NULL;
    struct buf why = BUF_INIT(1024);
    must(pki_save(ca, "ca.pem", "ca.key", &why), &why);
    assert_int_equal(
        system("openssl req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes "
               "-keyout n.key -out n.csr -subj /CN=n 2>/dev/null && "
               "echo authorityKeyIdentifier=keyid,issuer:always >ext && "
               "openssl x509 -req -in n.csr -CA ca.pem -CAkey ca.key "
               "-CAcreateserial -extfile ext -out n.pem 2>/dev/null"),
        0);
    must(pki_read("n.pem", &p, &why), &why);
    must(pki_renew(ca, NULL, 20, false, &why), &why);
    assert_int_equal(verify(ca, p, X509_PURPOSE_SSL_CLIENT), X509_V_OK);
    assert_true(pki_names_ca(p, ca));
    /* Another program may have renewed it. */
    ASN1_INTEGER_set(X509_get_serialNumber(ca->cert), 7);
    assert_false(pki_names_ca(p, ca));
    pki_free(p);
    pki_free(ca);
}

static void what_signs_itself_names_no_other_key(void **state)
{
    struct pki_pair *ca = make("ca", PKI_FOR_SIGNING, 10, NULL);
    assert_int_equal(
        X509_get_ext_by_NID(ca->cert, NID_authority_key_identifier, -1), -1);
    pki_free(ca);
}

static void describe_rules(EVP_PKEY *key, struct buf *out)
{
    BIO *text = BIO_new(BIO_s_mem());
    char *data = NULL;
    EVP_PKEY_print_public(text, key, 0, NULL);
    long size = BIO_get_mem_data(text, &data);
    const char *rules = memmem(data, (size_t)size, "PSS", 3);
    assert_non_null(rules);
    buf_append(out, rules, (size_t)(data + size - rules));
    BIO_free(text);
}

static void a_new_pss_key_has_the_old_ones_rules(void **state)
{
    static const char *const rules[] = {
        "", "-pkeyopt rsa_pss_keygen_md:sha384 "
            "-pkeyopt rsa_pss_keygen_mgf1_md:sha384 "
            "-pkeyopt rsa_pss_keygen_saltlen:48"};
    for (int i = 0; i < 2; i++) {
        struct pki_pair *p = NULL;
        struct buf why = BUF_INIT(1024), before = BUF_INIT(1000),
                   after = BUF_INIT(1000);
        char command[500];
        snprintf(command, sizeof command,
                 "openssl req -x509 -newkey rsa-pss -pkeyopt "
                 "rsa_keygen_bits:1024 %s -nodes -keyout k.key -out k.pem "
                 "-subj /CN=k 2>/dev/null",
                 rules[i]);
        assert_int_equal(system(command), 0);
        must(pki_read_both("k.pem", "k.key", &p, &why), &why);
        describe_rules(p->key, &before);
        must(pki_renew(p, NULL, 20, true, &why), &why);
        describe_rules(p->key, &after);
        assert_string_equal(buf_text(&before), buf_text(&after));
        assert_true(pki_is_signed_by(p, p));
        buf_release(&before);
        buf_release(&after);
        pki_free(p);
    }
}

static void nothing_outlives_its_ca(void **state)
{
    struct pki_pair *ca = make("ca", PKI_FOR_SIGNING, 10, NULL);
    struct pki_pair *p = make("n1", PKI_FOR_SERVERS, 365, ca);
    assert_int_equal(ASN1_TIME_compare(X509_get0_notAfter(ca->cert),
                                       X509_get0_notAfter(p->cert)),
                     0);
    pki_free(p);
    const struct pki_request r = {.days = 1, .uses = PKI_FOR_SERVERS};
    struct buf why = BUF_INIT(1024);
    X509_gmtime_adj(X509_getm_notAfter(ca->cert), -1);
    assert_int_equal(pki_make(&r, ca, &p, &why), ERR_INVALID);
    assert_true(slice_eq_str(buf_slice(&why),
                             "the CA certificate has expired; renew it first"));
    buf_release(&why);
    pki_free(ca);
}

static void who_knows_the_root_accepts_what_a_ca_below_it_signed(void **state)
{
    struct pki_pair *root = make("root CA", PKI_FOR_SIGNING, 10, NULL);
    struct pki_pair *below = make("CA below", PKI_FOR_SIGNING, 10, root);
    struct pki_pair *p = make("n1", PKI_FOR_SERVERS, 5, below);
    assert_int_equal(sk_X509_num(p->chain), 1);
    assert_int_equal(verify(root, p, X509_PURPOSE_SSL_SERVER), X509_V_OK);
    pki_free(p);
    pki_free(below);
    pki_free(root);
}

static void renewal_keeps_names_and_key(void **state)
{
    struct pki_pair *ca = make("ca", PKI_FOR_SIGNING, 100, NULL);
    struct pki_pair *p = make("n1", PKI_FOR_SERVERS, 1, ca);
    EVP_PKEY *key = X509_get_pubkey(p->cert);
    struct buf why = BUF_INIT(1024);
    must(pki_renew(p, ca, 50, false, &why), &why);
    assert_in_range(pki_seconds_left(p), 49 * DAY_S, 50 * DAY_S);
    assert_int_equal(X509_check_host(p->cert, "localhost", 0, 0, NULL), 1);
    assert_int_equal(EVP_PKEY_eq(key, X509_get0_pubkey(p->cert)), 1);
    assert_int_equal(verify(ca, p, X509_PURPOSE_SSL_SERVER), X509_V_OK);
    /* Certificates are still valid after their CA is renewed. */
    must(pki_renew(ca, NULL, 200, false, &why), &why);
    assert_in_range(pki_seconds_left(ca), 199 * DAY_S, 200 * DAY_S);
    assert_int_equal(verify(ca, p, X509_PURPOSE_SSL_SERVER), X509_V_OK);
    EVP_PKEY_free(key);
    pki_free(p);
    pki_free(ca);
}

static void a_new_key_is_of_the_same_kind(void **state)
{
    EVP_PKEY *const keys[] = {EVP_RSA_gen(2048), EVP_EC_gen("P-384"),
                              EVP_PKEY_Q_keygen(NULL, NULL, "ED25519")};
    struct pki_pair *ca = make("ca", PKI_FOR_SIGNING, 100, NULL);
    struct buf why = BUF_INIT(1024), before = BUF_INIT(99), after = before;
    for (int i = 0; i < 3; i++) {
        struct pki_pair *p = make("n1", PKI_FOR_SERVERS, 1, ca);
        X509_set_pubkey(p->cert, keys[i]);
        pki_describe_key(p, &before);
        must(pki_renew(p, ca, 1, true, &why), &why);
        pki_describe_key(p, &after);
        assert_true(slice_eq(buf_slice(&before), buf_slice(&after)));
        assert_int_equal(X509_check_private_key(p->cert, p->key), 1);
        assert_int_equal(EVP_PKEY_eq(keys[i], p->key), 0);
        assert_int_equal(verify(ca, p, X509_PURPOSE_SSL_SERVER), X509_V_OK);
        EVP_PKEY_free(keys[i]);
        pki_free(p);
        buf_release(&before);
        buf_release(&after);
    }
    pki_free(ca);
}

static void a_replaced_key_stays_the_owners(void **state)
{
    struct pki_pair *p = make("n1", PKI_FOR_SERVERS, 1, NULL);
    struct buf why = BUF_INIT(1024);
    struct stat st;
    must(pki_save(p, "a.pem", "a.key", &why), &why);
    assert_int_equal(chmod("a.key", 0644), 0);
    assert_int_equal(symlink("a.key", "link"), 0);
    if (geteuid() == 0) {
        assert_int_equal(chown("a.key", 10001, 10001), 0);
    }
    must(pki_save(p, "a.pem", "link", &why), &why);
    assert_int_equal(lstat("link", &st), 0);
    assert_true(S_ISLNK(st.st_mode));
    assert_int_equal(stat("a.key", &st), 0);
    assert_int_equal(st.st_mode & 07777, 0600);
    assert_int_equal(st.st_uid, geteuid() == 0 ? 10001 : geteuid());
    pki_free(p);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_ca_signs_what_its_users_accept),
        cmocka_unit_test(a_renewed_ca_is_the_one_that_is_named),
        cmocka_unit_test(what_signs_itself_names_no_other_key),
        cmocka_unit_test(a_new_pss_key_has_the_old_ones_rules),
        cmocka_unit_test(nothing_outlives_its_ca),
        cmocka_unit_test(who_knows_the_root_accepts_what_a_ca_below_it_signed),
        cmocka_unit_test(renewal_keeps_names_and_key),
        cmocka_unit_test(a_new_key_is_of_the_same_kind),
        cmocka_unit_test(a_replaced_key_stays_the_owners),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
