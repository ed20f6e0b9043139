#include "pem.h"

#include <errno.h>
#include <openssl/decoder.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <stdlib.h>
#include <string.h>

#include "err.h"
#include "file.h"
#include "text.h"

enum { FILE_SIZE_MAX = 64 << 20 };

void pem_first_error(struct buf *why)
{
    unsigned long code = ERR_get_error();
    const char *text = code ? ERR_reason_error_string(code) : NULL;
    buf_append_str(why, text ? text : "unknown error");
    ERR_clear_error();
}

/* ---- bytes ---- */

/* Removes blanks at the beginning of lines. OpenSSL requires that a block's
 * lines are not indented, as they are after copying from a YAML file. */
static void pem_trim_lines(struct buf *text)
{
    size_t to = 0, line = 0; /* start of the current line */
    for (size_t i = 0; i < text->size; i++) {
        uint8_t c = text->data[i];
        if (to == line && (c == ' ' || c == '\t')) {
            continue;
        }
        text->data[to++] = c;
        line = c == '\n' ? to : line;
    }
    text->size = to;
}

int pem_read_bytes(const char *path, struct buf *ret_bytes, struct buf *why)
{
    int number = file_read(path, ret_bytes);
    if (number) {
        buf_printf(why, "open %s: %s", path,
                   number == ENOENT ? "no such file or directory"
                                    : strerror(number));
        return ERR_INVALID;
    }
    return 0;
}

int pem_load(const char *path, struct buf *ret_text, struct buf *why)
{
    int err = pem_read_bytes(path, ret_text, why);
    if (err == 0) {
        text_drop_byte_order_mark(ret_text);
        if (ret_text->size && ret_text->data[0] != PEM_DER_BEGIN) {
            pem_trim_lines(ret_text);
        }
    }
    return err;
}

static bool pem_has_text(const struct buf *b, const char *text)
{
    return b->size && memmem(b->data, b->size, text, strlen(text)) != NULL;
}

/* Reports a file without the expected content: files may be swapped, or one is
 * incomplete. */
static int pem_refuse(const char *path, const char *what,
                      const struct buf *text, struct buf *why)
{
    buf_printf(why, "%s: no %s found", path, what);
    if (text->size == 0) {
        buf_append_str(why, ": the file is empty");
    } else if (pem_has_text(text, "PRIVATE KEY-----")) {
        buf_append_str(why, ": the file contains a private key");
    } else if (pem_has_text(text, "-----BEGIN CERTIFICATE-----")) {
        buf_append_str(why, ": the file contains a certificate");
    } else {
        buf_append_str(why, ": ");
        pem_first_error(why);
    }
    ERR_clear_error();
    return ERR_INVALID;
}

/* ---- kinds ---- */

static bool pem_is_at_end(void)
{
    bool is_end = ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE;
    if (is_end) {
        ERR_clear_error();
    }
    return is_end;
}

/* How to parse one kind of object: from the next PEM block, or from DER. */
struct kind {
    const char *what;
    void *(*next)(BIO *from);
    void *(*parse)(const unsigned char **at, long size);
    void (*free)(void *one);
};

static int pem_read_list(const struct kind *k, const char *path,
                         OPENSSL_STACK **ret_list, struct buf *why)
{
    struct buf text = BUF_INIT(FILE_SIZE_MAX);
    int err = pem_load(path, &text, why);
    if (err) {
        buf_release(&text);
        return err;
    }
    OPENSSL_STACK *list = OPENSSL_sk_new_null();
    BIO *from = BIO_new_mem_buf(text.data, (int)text.size);
    void *one;
    ERR_clear_error();
    while ((one = k->next(from)) != NULL) {
        OPENSSL_sk_push(list, one);
    }
    bool is_whole = pem_is_at_end();
    const unsigned char *at = text.data;
    if (is_whole && OPENSSL_sk_num(list) == 0 &&
        (one = k->parse(&at, (long)text.size)) != NULL) {
        OPENSSL_sk_push(list, one);
    }
    BIO_free(from);
    if (!is_whole || OPENSSL_sk_num(list) == 0) {
        err = pem_refuse(path, k->what, &text, why);
        OPENSSL_sk_pop_free(list, k->free);
    } else {
        *ret_list = list;
    }
    buf_release(&text);
    return err;
}

static void *pem_next_certificate(BIO *from)
{
    return PEM_read_bio_X509(from, NULL, NULL, NULL);
}

static void *pem_parse_certificate(const unsigned char **at, long size)
{
    return d2i_X509(NULL, at, size);
}

static void pem_free_certificate(void *one)
{
    X509_free(one);
}

int pem_read_certificates(const char *path, STACK_OF(X509) * *ret_list,
                          struct buf *why)
{
    static const struct kind kind = {"certificate", pem_next_certificate,
                                     pem_parse_certificate,
                                     pem_free_certificate};
    return pem_read_list(&kind, path, (OPENSSL_STACK **)ret_list, why);
}

static void *pem_next_revoked(BIO *from)
{
    return PEM_read_bio_X509_CRL(from, NULL, NULL, NULL);
}

static void *pem_parse_revoked(const unsigned char **at, long size)
{
    return d2i_X509_CRL(NULL, at, size);
}

static void pem_free_revoked(void *one)
{
    X509_CRL_free(one);
}

int pem_read_revoked(const char *path, STACK_OF(X509_CRL) * *ret_list,
                     struct buf *why)
{
    static const struct kind kind = {"revocation list", pem_next_revoked,
                                     pem_parse_revoked, pem_free_revoked};
    return pem_read_list(&kind, path, (OPENSSL_STACK **)ret_list, why);
}

static int pem_refuse_password(char *to, int size, int writes, void *ctx)
{
    *(bool *)ctx = true;
    return -1;
}

int pem_read_key(const char *path, EVP_PKEY **ret_key, struct buf *why)
{
    struct buf text = BUF_INIT(FILE_SIZE_MAX);
    int err = pem_load(path, &text, why);
    if (err) {
        buf_release(&text);
        return err;
    }
    bool has_password = false;
    BIO *from = BIO_new_mem_buf(text.data, (int)text.size);
    ERR_clear_error();
    EVP_PKEY *key =
        PEM_read_bio_PrivateKey(from, NULL, pem_refuse_password, &has_password);
    const unsigned char *at = text.data;
    if (key == NULL && !has_password) {
        key = d2i_AutoPrivateKey(NULL, &at, (long)text.size);
    }
    BIO_free(from);
    if (has_password) {
        buf_printf(
            why,
            "%s: the key is password-protected; save it without a password",
            path);
        err = ERR_INVALID;
    } else if (key == NULL) {
        err = pem_refuse(path, "key", &text, why);
    } else {
        *ret_key = key;
    }
    ERR_clear_error();
    if (text.data) {
        OPENSSL_cleanse(text.data, text.size);
    }
    buf_release(&text);
    return err;
}

/* ---- public keys: alone, or in a certificate ---- */

static EVP_PKEY *pem_read_public(const struct buf *text)
{
    const uint8_t *at = text->data;
    BIO *from = BIO_new_mem_buf(text->data, (int)text->size);
    EVP_PKEY *key = PEM_read_bio_PUBKEY(from, NULL, NULL, NULL);
    if (key == NULL) {
        BIO_reset(from);
        X509 *owner = PEM_read_bio_X509(from, NULL, NULL, NULL);
        key = owner ? X509_get_pubkey(owner) : NULL;
        X509_free(owner);
    }
    if (key == NULL) {
        BIO_reset(from);
        OSSL_DECODER_CTX *d = OSSL_DECODER_CTX_new_for_pkey(
            &key, "PEM", "type-specific", "RSA", OSSL_KEYMGMT_SELECT_PUBLIC_KEY,
            NULL, NULL);
        OSSL_DECODER_from_bio(d, from);
        OSSL_DECODER_CTX_free(d);
    }
    BIO_free(from);
    return key ? key : d2i_PUBKEY(NULL, &at, (long)text->size);
}

int pem_read_public_key(const char *path, EVP_PKEY **ret_key, struct buf *why)
{
    struct buf text = BUF_INIT(FILE_SIZE_MAX);
    int err = pem_load(path, &text, why);
    if (err == 0) {
        ERR_clear_error();
        EVP_PKEY *key = pem_read_public(&text);
        if (key) {
            *ret_key = key;
        } else {
            err = pem_refuse(path, "public key", &text, why);
        }
        ERR_clear_error();
    }
    buf_release(&text);
    return err;
}
