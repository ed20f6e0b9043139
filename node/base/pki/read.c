/* Reads certificates and keys from files in all common formats. */
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/pkcs12.h>
#include <stdlib.h>

#include "base/err.h"
#include "base/mem.h"
#include "base/pem.h"
#include "base/text.h"
#include "pki/internal.h"

enum { FILE_SIZE_MAX = 4 << 20 };

/* The content of a file. */
struct found {
    STACK_OF(X509) * certs;
    EVP_PKEY *key;
    bool is_der;
    /* Why a part cannot be used, with a remedy; NULL: all can. */
    const char *problem;
    const char *other; /* name of a block of another type */
};

#define LOCKED                                                               \
    "the key is password-protected; remove the password with: openssl pkey " \
    "-in %s -out NEW"
#define OTHER_P12                                                       \
    "this is a PKCS#12 archive; convert it with: openssl pkcs12 -in %s" \
    " -nodes -out NEW"
#define OTHER_REQUEST \
    "%s is a certificate signing request; have a CA sign it first"
#define OTHER_CRL "%s is a certificate revocation list"
#define OTHER_PKCS7                                                          \
    "this is a PKCS#7 archive; convert it with: openssl pkcs7 -print_certs " \
    "-in"                                                                    \
    " %s -out NEW"
#define DAMAGED "%s contains a damaged block; copy the file again"
#define NOTHING "%s contains neither a certificate nor a private key"

/* ---- blocks ---- */

static bool pki_read_take_cert(struct found *f, const uint8_t *data, long size)
{
    X509 *cert = d2i_X509_AUX(NULL, &data, size);
    return cert && sk_X509_push(f->certs, cert);
}

/* Keeps the first key of the file. */
static bool pki_read_take_key(struct found *f, const uint8_t *data, long size)
{
    EVP_PKEY *key = d2i_AutoPrivateKey(NULL, &data, size);
    if (f->key == NULL) {
        f->key = key;
    } else {
        EVP_PKEY_free(key);
    }
    return key != NULL;
}

static void pki_read_take_block(struct found *f, const char *name,
                                const char *header, const uint8_t *data,
                                long size)
{
    bool is_whole = true;
    if (strcmp(name, "ENCRYPTED PRIVATE KEY") == 0 ||
        strstr(header, "ENCRYPTED")) {
        f->problem = LOCKED;
    } else if (text_ends_with(name, "PRIVATE KEY")) {
        is_whole = pki_read_take_key(f, data, size);
    } else if (text_ends_with(name, "CERTIFICATE")) {
        is_whole = pki_read_take_cert(f, data, size);
    } else if (text_ends_with(name, "CERTIFICATE REQUEST")) {
        f->other = OTHER_REQUEST;
    } else if (strcmp(name, PEM_STRING_X509_CRL) == 0) {
        f->other = OTHER_CRL;
    } else if (strcmp(name, PEM_STRING_PKCS7) == 0) {
        f->other = OTHER_PKCS7;
    }
    if (!is_whole) {
        f->problem = DAMAGED;
    }
}

static void pki_read_take_pem(struct found *f, const struct buf *text)
{
    char *name, *header;
    uint8_t *data;
    long size;
    BIO *in = BIO_new_mem_buf(text->data, (int)text->size);
    while (PEM_read_bio(in, &name, &header, &data, &size) == 1) {
        pki_read_take_block(f, name, header, data, size);
        OPENSSL_free(name);
        OPENSSL_free(header);
        OPENSSL_clear_free(data, (size_t)size);
    }
    if (ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE) {
        f->problem = DAMAGED;
    }
    BIO_free(in);
}

static void pki_read_take_der(struct found *f, const uint8_t *data, long size)
{
    const uint8_t *at = data;
    PKCS12 *archive = NULL;
    f->is_der = true;
    if (!pki_read_take_cert(f, data, size) &&
        !pki_read_take_key(f, data, size) &&
        (archive = d2i_PKCS12(NULL, &at, size)) != NULL) {
        f->other = OTHER_P12;
    }
    PKCS12_free(archive);
}

/* ---- order ---- */

/* Finds the first certificate of the chain: that of the key, else the first one
 * that has signed none of the others. */
static int pki_read_find_first(const struct found *f)
{
    int count = sk_X509_num(f->certs);
    for (int i = 0; f->key && i < count; i++) {
        if (X509_check_private_key(sk_X509_value(f->certs, i), f->key) == 1) {
            return i;
        }
    }
    for (int i = 0; i < count; i++) {
        bool has_signed = false;
        for (int k = 0; k < count; k++) {
            has_signed =
                has_signed ||
                (k != i && X509_check_issued(sk_X509_value(f->certs, i),
                                             sk_X509_value(f->certs, k)) == 0);
        }
        if (!has_signed) {
            return i;
        }
    }
    return 0;
}

/* Orders the chain: each certificate is followed by its issuer, and the last
 * one by unrelated ones. */
static void pki_read_order_chain(struct pki_pair *p, const struct found *f)
{
    X509 *last = sk_X509_delete(f->certs, pki_read_find_first(f));
    p->cert = last;
    p->chain = sk_X509_new_null();
    while (sk_X509_num(f->certs) > 0) {
        int next = 0;
        for (int i = 0; i < sk_X509_num(f->certs); i++) {
            if (X509_check_issued(sk_X509_value(f->certs, i), last) == 0) {
                next = i;
                break;
            }
        }
        last = sk_X509_delete(f->certs, next);
        sk_X509_push(p->chain, last);
    }
}

/* ---- public functions ---- */

/* The format string is one of the texts above. */
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral"
static int pki_read_refuse(const char *path, const char *remedy,
                           struct buf *why)
{
    if (remedy[0] != '%') {
        buf_printf(why, "%s: ", path);
    }
    buf_printf(why, remedy, path);
    return ERR_INVALID;
}
#pragma GCC diagnostic pop

static bool pki_read_is_empty(const struct found *f)
{
    return sk_X509_num(f->certs) == 0 && f->key == NULL;
}

static int pki_read_look(const char *path, const struct buf *file,
                         struct found *f, struct buf *why)
{
    if (file->size && file->data[0] == PEM_DER_BEGIN) {
        pki_read_take_der(f, file->data, (long)file->size);
    }
    if (pki_read_is_empty(f) && !f->other) {
        pki_read_take_pem(f, file);
    }
    ERR_clear_error();
    if (f->problem) {
        return pki_read_refuse(path, f->problem, why);
    }
    return !pki_read_is_empty(f)
               ? 0
               : pki_read_refuse(path, f->other ? f->other : NOTHING, why);
}

int pki_read(const char *path, struct pki_pair **ret_pair, struct buf *why)
{
    struct buf file = BUF_INIT(FILE_SIZE_MAX);
    struct found f = {.certs = sk_X509_new_null()};
    int err = pem_load(path, &file, why);
    if (err == 0) {
        err = pki_read_look(path, &file, &f, why);
    }
    if (err == 0) {
        struct pki_pair *p = *ret_pair = mem_zalloc(sizeof *p);
        p->key = f.key;
        p->cert_is_der = p->key_is_der = f.is_der;
        f.key = NULL;
        if (sk_X509_num(f.certs) > 0) {
            pki_read_order_chain(p, &f);
        }
    }
    EVP_PKEY_free(f.key);
    sk_X509_pop_free(f.certs, X509_free);
    if (file.data) {
        OPENSSL_cleanse(file.data, file.size);
    }
    buf_release(&file);
    return err;
}

int pki_read_both(const char *cert_path, const char *key_path,
                  struct pki_pair **ret_pair, struct buf *why)
{
    struct pki_pair *cert = NULL, *key = NULL;
    int err = pki_read(cert_path, &cert, why);
    if (err == 0) {
        err = pki_read(key_path, &key, why);
    }
    if (err == 0 && !pki_has_cert(cert)) {
        buf_printf(why, "%s does not contain a certificate", cert_path);
        err = ERR_INVALID;
    } else if (err == 0 && !pki_has_key(key)) {
        buf_printf(why, "%s does not contain a private key", key_path);
        err = ERR_INVALID;
    } else if (err == 0 && !pki_is_key_of(key, cert)) {
        buf_printf(why, "the key in %s does not match the certificate in %s",
                   key_path, cert_path);
        err = ERR_INVALID;
    }
    if (err) {
        pki_free(cert);
    } else {
        EVP_PKEY_free(cert->key);
        cert->key = key->key;
        cert->key_is_der = key->key_is_der;
        key->key = NULL;
        *ret_pair = cert;
    }
    pki_free(key);
    return err;
}
