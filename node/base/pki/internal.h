/* Private to pki. */
#ifndef PKI_INTERNAL_H
#define PKI_INTERNAL_H

#include <openssl/evp.h>
#include <openssl/x509v3.h>

#include "pki/pki.h"

struct pki_pair {
    X509 *cert;
    STACK_OF(X509) * chain; /* NULL: none */
    EVP_PKEY *key;          /* NULL: missing */
    bool cert_is_der;       /* its file is DER, and stays so */
    bool key_is_der;
};

/* Appends "what: " and OpenSSL's first error, which is the cause of the others,
 * and returns ERR_INVALID. */
int pki_fail(struct buf *why, const char *what);

/* ---- save.c ---- */
/* If `path` is a symbolic link, its target is replaced. ERR_IO. */
int pki_save_write_file(const char *path, BIO *content, mode_t mode,
                        struct buf *why);

/* ---- names.c ---- */
/* Appends a host to a certificate's alternative names, unless it is there.
 * ERR_INVALID. */
int pki_add_host(GENERAL_NAMES *names, const char *host, struct buf *why);

#endif
