/*
 * Files with certificates, keys and revocation lists. UTF-16 must have the
 * same result as plain text; a pair must have the same description after it is
 * saved and read again; an error must have a text. Our code reads the files,
 * and OpenSSL parses their contents.
 */
#include "base/pem.h"

#include "fuzz.h"
#include "pki/pki.h"

enum { TEXT_MAX = 1 << 20 };

static void check_utf16(struct slice input, const char *path)
{
    if (input.size == 0 || input.data[0] >= 0x80) {
        return; /* the input may begin with a byte order mark */
    }
    struct buf wide = BUF_INIT(TEXT_MAX), why = BUF_INIT(TEXT_MAX);
    struct buf plain = BUF_INIT(TEXT_MAX), same = BUF_INIT(TEXT_MAX);
    buf_append(&wide, "\xff\xfe", 2);
    for (size_t i = 0; i < input.size; i++) {
        buf_append(&wide, (const uint8_t[]){input.data[i], 0}, 2);
    }
    char wide_path[64];
    int fd = fuzz_file(buf_slice(&wide), wide_path);
    CHECK(pem_load(path, &plain, &why) == 0);
    CHECK(pem_load(wide_path, &same, &why) == 0);
    CHECK(slice_eq(buf_slice(&plain), buf_slice(&same)));
    close(fd);
    buf_release(&wide);
    buf_release(&why);
    buf_release(&plain);
    buf_release(&same);
}

static void describe(const struct pki_pair *p, struct buf *out)
{
    if (pki_has_cert(p)) {
        pki_describe(p, out);
        pki_describe_names(p, out);
        pki_describe_end(p, out);
    }
    if (pki_has_key(p)) {
        pki_describe_key(p, out);
    }
}

static void check_saved(const struct pki_pair *p)
{
    struct buf first = BUF_INIT(TEXT_MAX), second = BUF_INIT(TEXT_MAX);
    struct buf why = BUF_INIT(TEXT_MAX);
    struct pki_pair *again;
    char path[300];
    snprintf(path, sizeof path, "%s/pair", fuzz_directory());
    describe(p, &first);
    if (pki_has_cert(p) &&
        pki_save(p, path, pki_has_key(p) ? path : NULL, &why) == 0) {
        CHECK(pki_read(path, &again, &why) == 0);
        describe(again, &second);
        CHECK(slice_eq(buf_slice(&first), buf_slice(&second)));
        pki_free(again);
    }
    buf_release(&first);
    buf_release(&second);
    buf_release(&why);
}

static void run(struct slice input)
{
    struct buf why = BUF_INIT(TEXT_MAX);
    STACK_OF(X509) *certs = NULL;
    STACK_OF(X509_CRL) *revoked = NULL;
    EVP_PKEY *key = NULL, *public = NULL;
    struct pki_pair *pair = NULL;
    char path[64];
    int fd = fuzz_file(input, path);
    check_utf16(input, path);
    int err = pem_read_certificates(path, &certs, &why);
    CHECK(err ? why.size : sk_X509_num(certs) > 0);
    why.size = 0;
    err = pem_read_revoked(path, &revoked, &why);
    CHECK(err ? why.size : sk_X509_CRL_num(revoked) > 0);
    why.size = 0;
    err = pem_read_key(path, &key, &why);
    CHECK(err ? why.size > 0 : key != NULL);
    why.size = 0;
    err = pem_read_public_key(path, &public, &why);
    CHECK(err ? why.size > 0 : public != NULL);
    why.size = 0;
    if (pki_read(path, &pair, &why) == 0) {
        check_saved(pair);
    } else {
        CHECK(why.size);
    }
    sk_X509_pop_free(certs, X509_free);
    sk_X509_CRL_pop_free(revoked, X509_CRL_free);
    EVP_PKEY_free(key);
    EVP_PKEY_free(public);
    pki_free(pair);
    close(fd);
    buf_release(&why);
}

static void seeds(void)
{
    static const char *const hosts[] = {"localhost", "192.0.2.1"};
    const struct pki_request request = {.common_name = "n1",
                                        .hosts = hosts,
                                        .host_count = 2,
                                        .days = 3650,
                                        .uses = PKI_FOR_SERVERS};
    struct buf why = BUF_INIT(TEXT_MAX), file = BUF_INIT(2 << 20);
    struct pki_pair *pair;
    char path[300];
    snprintf(path, sizeof path, "%s/pair", fuzz_directory());
    CHECK(pki_make(&request, NULL, &pair, &why) == 0);
    CHECK(pki_save(pair, path, NULL, &why) == 0);
    fuzz_read(path, &file);
    fuzz_seed("certificate", buf_slice(&file));
    CHECK(pki_save(pair, path, path, &why) == 0);
    fuzz_read(path, &file);
    fuzz_seed("pair", buf_slice(&file));
    STACK_OF(X509) * certs;
    unsigned char *der = NULL;
    CHECK(pem_read_certificates(path, &certs, &why) == 0);
    int size = i2d_X509(sk_X509_value(certs, 0), &der);
    fuzz_seed("der", slice_of(der, (size_t)size));
}

const struct fuzz_target fuzz_target = {.run = run, .seeds = seeds};
