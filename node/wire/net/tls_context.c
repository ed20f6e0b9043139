/* Makes an OpenSSL context from a struct tls_config. */
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "base/log.h"
#include "base/pem.h"
#include "base/trust.h"
#include "net/tls.h"

enum { WHY_MAX = 1024 };

/* ---- protocols and ciphers ---- */

static int protocols_index;

static void tls_context_make_index(void)
{
    protocols_index = SSL_get_ex_new_index(0, NULL, NULL, NULL, NULL);
}

static void net_tls_context_prepare(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, tls_context_make_index);
}

void tls_set_protocols(SSL *ssl, enum net_protocols which)
{
    net_tls_context_prepare();
    SSL_set_ex_data(ssl, protocols_index, (void *)(uintptr_t)which);
}

/* ALPN callback. Prefers h2 to HTTP/1.1 whatever the client's order: proxies
 * that offer both forward gRPC. */
static int tls_context_choose_protocol(SSL *ssl, const unsigned char **ret,
                                       unsigned char *ret_size,
                                       const unsigned char *in,
                                       unsigned int size, void *ctx)
{
    static const unsigned char known[] = "\x02h2\x08http/1.1";
    uintptr_t protocols = (uintptr_t)SSL_get_ex_data(ssl, protocols_index);
    unsigned from = protocols & NET_HTTP2 ? 0 : 3;
    unsigned to = protocols & NET_HTTP1 ? sizeof known - 1 : 3;
    unsigned char *found;
    int rc = SSL_select_next_proto(&found, ret_size, known + from, to - from,
                                   in, size);
    *ret = found;
    return rc == OPENSSL_NPN_NEGOTIATED ? SSL_TLSEXT_ERR_OK
                                        : SSL_TLSEXT_ERR_ALERT_FATAL;
}

static int tls_context_version_of(const char *text, int fallback)
{
    return text == NULL || text[0] == '\0' ? fallback
           : strcmp(text, "TLS1.3") == 0   ? TLS1_3_VERSION
                                           : TLS1_2_VERSION;
}

/* OpenSSL's name for a cipher suite, from the name in Go, which etcd's users
 * know. Two have a shorter name in Go than at IANA. */
static const char *tls_context_cipher_name(const char *name)
{
    static const char *const longer[] = {
        "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305",
        "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305",
    };
    char full[128];
    bool is_short =
        strcmp(name, longer[0]) == 0 || strcmp(name, longer[1]) == 0;
    snprintf(full, sizeof full, "%s%s", name, is_short ? "_SHA256" : "");
    const char *found = OPENSSL_cipher_name(full);
    return strcmp(found, "(NONE)") == 0 ? NULL : found;
}

/* Cipher suites that Go supports, and our build of OpenSSL does not. */
static bool tls_context_is_weak_cipher(const char *name)
{
    return strstr(name, "_WITH_RC4_128_SHA") ||
           strstr(name, "_WITH_3DES_EDE_CBC_SHA");
}

/* The cipher suites of TLS 1.3 are always enabled. */
static bool tls_context_is_of_tls13(const char *name)
{
    return strstr(name, "_WITH_") == NULL;
}

static int tls_context_add_cipher(struct buf *names, const char *name,
                                  struct buf *why)
{
    const char *found = tls_context_cipher_name(name);
    if (tls_context_is_weak_cipher(name)) {
        log_warn("ignoring a cipher suite that is too weak",
                 LOG_STR("cipher-suite", name));
    } else if (found == NULL) {
        buf_printf(why, "unexpected TLS cipher suite \"%s\"", name);
        return ERR_INVALID;
    } else if (!tls_context_is_of_tls13(name)) {
        buf_printf(names, "%s%s", names->size ? ":" : "", found);
    }
    return 0;
}

/* Without a list, all cipher suites with forward secrecy are enabled. A list
 * with none for TLS 1.2 leaves only TLS 1.3. */
static int tls_context_use_ciphers(SSL_CTX *ctx, const char *list,
                                   struct buf *why)
{
    struct buf names = BUF_INIT(WHY_MAX);
    struct slice one;
    int err = 0;
    bool is_given = false;
    while (err == 0 && endpoint_next(&list, &one)) {
        char *name = mem_printf("%.*s", (int)one.size, (const char *)one.data);
        err = tls_context_add_cipher(&names, name, why);
        is_given = true;
        free(name);
    }
    bool has_none = is_given && names.size == 0;
    if (err == 0 && has_none &&
        SSL_CTX_get_max_proto_version(ctx) == TLS1_2_VERSION) {
        buf_append_str(why, "none of the cipher suites supports TLS1.2");
        err = ERR_INVALID;
    } else if (err == 0 && has_none) {
        SSL_CTX_set_min_proto_version(ctx, TLS1_3_VERSION);
    } else if (err == 0 &&
               SSL_CTX_set_cipher_list(ctx, is_given ? buf_text(&names)
                                                     : "DEFAULT:!kRSA") != 1) {
        pem_first_error(why);
        err = ERR_INVALID;
    }
    buf_release(&names);
    return err;
}

/* Session ticket callback: a session is not resumed after the client's
 * certificate has expired. */
static SSL_TICKET_RETURN
tls_context_on_ticket(SSL *ssl, SSL_SESSION *session, const unsigned char *name,
                      size_t size, SSL_TICKET_STATUS status, void *ctx)
{
    const X509 *cert = session ? SSL_SESSION_get0_peer(session) : NULL;
    bool has_ended =
        cert && X509_cmp_current_time(X509_get0_notAfter(cert)) <= 0;
    switch (status) {
    case SSL_TICKET_SUCCESS:
        return has_ended ? SSL_TICKET_RETURN_IGNORE_RENEW
                         : SSL_TICKET_RETURN_USE;
    case SSL_TICKET_SUCCESS_RENEW:
        return has_ended ? SSL_TICKET_RETURN_IGNORE_RENEW
                         : SSL_TICKET_RETURN_USE_RENEW;
    default:
        return SSL_TICKET_RETURN_IGNORE_RENEW;
    }
}

/* Sessions between members are not resumed, so that each new connection is
 * fully verified; members rarely reconnect. */
static void tls_context_set_server_options(SSL_CTX *ctx, bool is_http1)
{
    static const unsigned char id[] = "cofre";
    net_tls_context_prepare();
    SSL_CTX_set_alpn_select_cb(ctx, tls_context_choose_protocol, NULL);
    SSL_CTX_set_session_id_context(ctx, id, sizeof id - 1);
    SSL_CTX_set_session_cache_mode(ctx, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_session_ticket_cb(ctx, NULL, tls_context_on_ticket, NULL);
    if (is_http1) {
        SSL_CTX_set_options(ctx, SSL_OP_NO_TICKET);
        SSL_CTX_set_num_tickets(ctx, 0);
    }
}

static int tls_context_set_protocol(SSL_CTX *ctx,
                                    const struct tls_config *config,
                                    struct buf *why)
{
    static const unsigned char h2[] = "\x02h2";
    /* As in etcd, RSA keys of 1024 bits are accepted and SHA-1 signatures are
     * not. */
    SSL_CTX_set_security_level(ctx, 1);
    SSL_CTX_set_min_proto_version(
        ctx, tls_context_version_of(config->min_version, TLS1_2_VERSION));
    SSL_CTX_set_max_proto_version(
        ctx, tls_context_version_of(config->max_version, 0));
    SSL_CTX_set_options(ctx, SSL_OP_NO_COMPRESSION | SSL_OP_NO_RENEGOTIATION |
                                 SSL_OP_IGNORE_UNEXPECTED_EOF);
    SSL_CTX_set_mode(ctx, SSL_MODE_ENABLE_PARTIAL_WRITE |
                              SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER |
                              SSL_MODE_RELEASE_BUFFERS);
    if (config->is_server) {
        tls_context_set_server_options(ctx, config->is_http1);
    } else if (!config->is_http1) {
        SSL_CTX_set_alpn_protos(ctx, h2, sizeof h2 - 1);
    }
    return tls_context_use_ciphers(ctx, config->ciphers, why);
}

/* ---- files ---- */

/* Finds the certificate that belongs to the key, and removes it from the chain.
 * It may be anywhere in the file. */
static X509 *tls_context_take_own(STACK_OF(X509) * chain, EVP_PKEY *key)
{
    for (int i = 0; i < sk_X509_num(chain); i++) {
        if (X509_check_private_key(sk_X509_value(chain, i), key) == 1) {
            ERR_clear_error();
            return sk_X509_delete(chain, i);
        }
    }
    ERR_clear_error();
    return NULL;
}

static int tls_context_refuse_common_name(X509 *cert, const char *file,
                                          struct buf *why)
{
    struct buf name = BUF_INIT(WHY_MAX);
    int err = tls_common_name(cert, &name);
    if (err || name.size) {
        buf_printf(why, "cert has non empty Common Name (%.*s): %s",
                   (int)name.size, (const char *)name.data, file);
        err = ERR_INVALID;
    }
    buf_release(&name);
    return err;
}

static int tls_context_use_pair(SSL_CTX *ctx, const char *cert, const char *key,
                                bool refuses_common_name, struct buf *why)
{
    STACK_OF(X509) *chain = NULL;
    EVP_PKEY *own_key = NULL;
    X509 *own = NULL;
    int err = pem_read_certificates(cert, &chain, why);
    if (err == 0) {
        err = pem_read_key(key, &own_key, why);
    }
    if (err == 0 && (own = tls_context_take_own(chain, own_key)) == NULL) {
        buf_printf(why, "the key in %s does not match the certificate in %s",
                   key, cert);
        err = ERR_INVALID;
    }
    if (err == 0 && refuses_common_name) {
        err = tls_context_refuse_common_name(own, cert, why);
    }
    if (err == 0 &&
        SSL_CTX_use_cert_and_key(ctx, own, own_key, chain, 1) != 1) {
        buf_printf(why, "%s: ", cert);
        pem_first_error(why);
        err = ERR_INVALID;
    }
    X509_free(own);
    EVP_PKEY_free(own_key);
    sk_X509_pop_free(chain, X509_free);
    return err;
}

static int tls_context_use_ca(SSL_CTX *ctx, const char *ca, bool is_server,
                              struct buf *why)
{
    STACK_OF(X509) *list = NULL;
    int err = pem_read_certificates(ca, &list, why);
    for (int i = 0; i < sk_X509_num(list); i++) {
        X509_STORE_add_cert(SSL_CTX_get_cert_store(ctx),
                            sk_X509_value(list, i));
        if (is_server) {
            SSL_CTX_add_client_CA(ctx, sk_X509_value(list, i));
        }
    }
    sk_X509_pop_free(list, X509_free);
    return err;
}

/* When a certificate expires, in seconds since 1970. */
static int64_t net_tls_context_end_of(X509 *cert)
{
    struct tm tm = {0};
    return ASN1_TIME_to_tm(X509_get0_notAfter(cert), &tm) == 1 ? timegm(&tm)
                                                               : INT64_MAX;
}

int64_t tls_context_expires_s(SSL_CTX *ctx)
{
    STACK_OF(X509) *chain = NULL;
    X509 *own = SSL_CTX_get0_certificate(ctx);
    int64_t end = own ? net_tls_context_end_of(own) : INT64_MAX;
    SSL_CTX_get0_chain_certs(ctx, &chain);
    for (int i = 0; i < sk_X509_num(chain); i++) {
        int64_t one = net_tls_context_end_of(sk_X509_value(chain, i));
        end = one < end ? one : end;
    }
    return end;
}

SSL_CTX *tls_context(const struct tls_config *c, struct buf *why)
{
    SSL_CTX *ctx =
        SSL_CTX_new(c->is_server ? TLS_server_method() : TLS_client_method());
    STACK_OF(X509_CRL) *revoked = NULL;
    if (ctx == NULL) {
        pem_first_error(why);
        return NULL;
    }
    int err = tls_context_set_protocol(ctx, c, why);
    if (err == 0 && c->cert_file[0]) {
        err = tls_context_use_pair(ctx, c->cert_file, c->key_file,
                                   c->refuses_common_name, why);
    }
    if (err == 0 && c->ca_file[0]) {
        err = tls_context_use_ca(ctx, c->ca_file, c->is_server, why);
    } else if (err == 0 && !c->skips_verify &&
               (!c->is_server || c->requires_certificate)) {
        trust_public(ctx);
    }
    if (err == 0 && c->revoked_file[0]) {
        err = pem_read_revoked(c->revoked_file, &revoked, why);
    }
    if (err) {
        SSL_CTX_free(ctx);
        return NULL;
    }
    tls_use_rules(ctx, c, revoked);
    return ctx;
}
