/* Reading files in all common formats. */
#include <openssl/pem.h>
#include <openssl/pkcs12.h>
#include <stdio.h>
#include <stdlib.h>

#include "../test.h"
#include "base/err.h"
#include "base/mem.h"
#include "pki/internal.h"

static struct pki_pair *root, *leaf;

static int make_pairs(void **state)
{
    struct pki_request r = {
        .common_name = "ca", .days = 9, .uses = PKI_FOR_SIGNING};
    struct buf why = BUF_INIT(1024);
    int err = pki_make(&r, NULL, &root, &why);
    r.common_name = "leaf";
    r.uses = PKI_FOR_SERVERS;
    return err ? err : pki_make(&r, root, &leaf, &why);
}

static int free_pairs(void **state)
{
    pki_free(root);
    pki_free(leaf);
    return 0;
}

/* ---- writing ---- */

static void write_text(const void *data, size_t size)
{
    FILE *f = fopen("file", "w");
    assert_non_null(f);
    assert_int_equal(fwrite(data, 1, size, f), size);
    assert_int_equal(fclose(f), 0);
}

/* The certificate as PEM, which each test changes like an editor or a copy
 * would. */
static char *pem_of(const X509 *cert)
{
    BIO *out = BIO_new(BIO_s_mem());
    char *data;
    PEM_write_bio_X509(out, cert);
    long size = BIO_get_mem_data(out, &data);
    char *text = mem_printf("%.*s", (int)size, data);
    BIO_free(out);
    return text;
}

static char *replace_each(const char *text, char old, const char *with)
{
    struct buf out = BUF_INIT(1 << 20);
    size_t size;
    for (; *text; text++) {
        if (*text == old) {
            buf_append_str(&out, with);
        } else {
            buf_append_byte(&out, (uint8_t)*text);
        }
    }
    buf_append_byte(&out, 0);
    return (char *)buf_detach(&out, &size);
}

/* ---- reading ---- */

static void check_leaf(void)
{
    struct buf why = BUF_INIT(1024);
    struct pki_pair *p = NULL;
    if (pki_read("file", &p, &why) != 0) {
        fail_msg("%.*s", (int)why.size, (char *)why.data);
    }
    assert_non_null(p->cert);
    assert_int_equal(X509_cmp(p->cert, leaf->cert), 0);
    pki_free(p);
}

static void refuses(const char *text)
{
    struct buf why = BUF_INIT(1024);
    struct pki_pair *p = NULL;
    assert_int_equal(pki_read("file", &p, &why), ERR_INVALID);
    buf_append_byte(&why, 0);
    assert_null(p);
    assert_non_null(strstr((char *)why.data, text));
    buf_release(&why);
}

static void text_from_windows(void **state)
{
    char *pem = pem_of(leaf->cert), *crlf = replace_each(pem, '\n', "\r\n");
    char *marked = mem_printf("\xef\xbb\xbf%s", crlf);
    write_text(marked, strlen(marked));
    check_leaf();
    /* UTF-16, as a redirection in PowerShell writes it. */
    size_t size = strlen(crlf);
    char *wide = mem_zalloc(2 + 2 * size);
    memcpy(wide, "\xff\xfe", 2);
    for (size_t i = 0; i < size; i++) {
        wide[2 + 2 * i] = crlf[i];
    }
    write_text(wide, 2 + 2 * size);
    check_leaf();
    free(wide);
    free(marked);
    free(crlf);
    free(pem);
}

static void text_around_and_indented(void **state)
{
    char *pem = pem_of(leaf->cert),
         *shifted = replace_each(pem, '\n', " \n\t ");
    char *text =
        mem_printf("Bag Attributes: f\xc3\xbcr n1\n  %s\nthe end", shifted);
    write_text(text, strlen(text));
    check_leaf();
    free(text);
    free(shifted);
    free(pem);
}

static void der(void **state)
{
    unsigned char *data = NULL;
    int size = i2d_X509(leaf->cert, &data);
    write_text(data, (size_t)size);
    check_leaf();
    OPENSSL_free(data);
    data = NULL;
    size = i2d_PrivateKey(leaf->key, &data); /* the traditional format */
    write_text(data, (size_t)size);
    struct buf why = BUF_INIT(1024);
    struct pki_pair *key = NULL;
    assert_int_equal(pki_read("file", &key, &why), 0);
    assert_true(pki_is_key_of(key, leaf));
    assert_false(pki_is_key_of(key, root));
    pki_free(key);
    OPENSSL_free(data);
}

static void a_chain_in_the_wrong_order_with_the_key_between(void **state)
{
    char *first = pem_of(root->cert), *last = pem_of(leaf->cert);
    BIO *out = BIO_new(BIO_s_mem());
    char *data;
    BIO_puts(out, first);
    PEM_write_bio_PrivateKey_traditional(out, leaf->key, NULL, NULL, 0, NULL,
                                         NULL);
    BIO_puts(out, last);
    long size = BIO_get_mem_data(out, &data);
    write_text(data, (size_t)size);
    check_leaf();
    BIO_free(out);
    char *text = mem_printf("%s%s", first, last);
    write_text(text, strlen(text));
    check_leaf();
    free(text);
    free(first);
    free(last);
}

static void write_locked_key(const EVP_CIPHER *cipher, bool is_old_form)
{
    static unsigned char secret[] = "secret";
    BIO *out = BIO_new_file("file", "w");
    int rc = is_old_form ? PEM_write_bio_PrivateKey_traditional(
                               out, leaf->key, cipher, secret, 6, NULL, NULL)
                         : PEM_write_bio_PrivateKey(out, leaf->key, cipher,
                                                    secret, 6, NULL, NULL);
    assert_int_equal(rc, 1);
    BIO_free(out);
}

static void what_cannot_be_used_says_why(void **state)
{
    write_text("", 0);
    refuses("file contains neither a certificate nor a private key");
    write_locked_key(EVP_aes_128_cbc(), false);
    refuses("is password-protected");
    write_locked_key(EVP_aes_128_cbc(), true);
    refuses("openssl pkey -in file -out NEW");
    char *pem = pem_of(leaf->cert);
    write_text(pem, strlen(pem) / 2);
    refuses("damaged");
    free(pem);
    PKCS12 *archive =
        PKCS12_create("x", "n1", leaf->key, leaf->cert, NULL, 0, 0, 0, 0, 0);
    BIO *out = BIO_new_file("file", "w");
    i2d_PKCS12_bio(out, archive);
    BIO_free(out);
    PKCS12_free(archive);
    refuses("PKCS#12");
    struct buf why = BUF_INIT(1024);
    struct pki_pair *p = NULL;
    assert_int_equal(pki_read("nowhere", &p, &why), ERR_INVALID);
    assert_int_equal(pki_read(".", &p, &why), ERR_INVALID);
    assert_int_equal(pki_read("/dev/zero", &p, &why), ERR_INVALID);
    buf_release(&why);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(text_from_windows),
        cmocka_unit_test(text_around_and_indented),
        cmocka_unit_test(der),
        cmocka_unit_test(a_chain_in_the_wrong_order_with_the_key_between),
        cmocka_unit_test(what_cannot_be_used_says_why),
    };
    return cmocka_run_group_tests(tests, make_pairs, free_pairs);
}
