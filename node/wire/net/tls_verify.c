/*
 * Checks of the peer's certificate: that it has a valid chain (base/trust.h)
 * with no revoked certificate, and an allowed name. Whether it matches the
 * peer's address is checked after the handshake (tls_address.c).
 */
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/trust.h"
#include "net/tls.h"

struct tls_rules {
    STACK_OF(X509_CRL) * revoked;
    char *names; /* comma-separated; "": any */
    char *common_names;
    char *domain; /* client: alternative name of the server; "": none */
    char *member_names, *member_common_names;
    char *exempt_common_names;
    bool checks_address, rejects_clients, is_revocable;
};

/* ---- data attached to OpenSSL's objects ---- */

static void tls_verify_free_rules(void *parent, void *rules,
                                  CRYPTO_EX_DATA *data, int index, long argl,
                                  void *argp)
{
    struct tls_rules *r = rules;
    if (r) {
        sk_X509_CRL_pop_free(r->revoked, X509_CRL_free);
        free(r->names);
        free(r->common_names);
        free(r->domain);
        free(r->member_names);
        free(r->member_common_names);
        free(r->exempt_common_names);
        free(r);
    }
}

static int rules_index, why_index;

static void net_tls_verify_make_indexes(void)
{
    rules_index =
        SSL_CTX_get_ex_new_index(0, NULL, NULL, NULL, tls_verify_free_rules);
    why_index = SSL_get_ex_new_index(0, NULL, NULL, NULL, NULL);
}

void tls_set_reason_buffer(SSL *ssl, struct buf *why)
{
    SSL_set_ex_data(ssl, why_index, why);
}

/* ---- revocation ---- */

/* Compares only the serial number, as etcd does. */
static bool tls_verify_has_serial(const struct tls_rules *r,
                                  const ASN1_INTEGER *serial)
{
    for (int i = 0; i < sk_X509_CRL_num(r->revoked); i++) {
        X509_REVOKED *entry = NULL;
        if (X509_CRL_get0_by_serial(sk_X509_CRL_value(r->revoked, i), &entry,
                                    serial) == 1) {
            return true;
        }
    }
    return false;
}

static bool tls_verify_is_revoked(const void *rules, X509 *cert)
{
    return tls_verify_has_serial(rules, X509_get0_serialNumber(cert));
}

/* Stores the serial numbers of the chain that can be revoked, in DER. They go
 * into the session's ticket, because a resumed session has no chain. */
static bool tls_verify_note_serials(SSL *ssl, STACK_OF(X509) * chain)
{
    struct buf serials = BUF_INIT(SIZE_MAX);
    bool is_noted = true;
    for (int i = 0; is_noted && i < sk_X509_num(chain); i++) {
        X509 *cert = sk_X509_value(chain, i);
        if (trust_is_revocable(cert, i)) {
            unsigned char *der = NULL;
            int size = i2d_ASN1_INTEGER(X509_get0_serialNumber(cert), &der);
            is_noted = size > 0;
            buf_append(&serials, der, is_noted ? (size_t)size : 0);
            OPENSSL_free(der);
        }
    }
    is_noted = is_noted &&
               SSL_SESSION_set1_ticket_appdata(SSL_get_session(ssl),
                                               serials.data, serials.size) == 1;
    buf_release(&serials);
    return is_noted;
}

bool tls_has_revoked(SSL_CTX *ctx, const SSL *ssl)
{
    const struct tls_rules *r = SSL_CTX_get_ex_data(ctx, rules_index);
    void *serials = NULL;
    size_t size = 0;
    SSL_SESSION_get0_ticket_appdata(SSL_get_session(ssl), &serials, &size);
    const unsigned char *at = serials, *end = size ? at + size : at;
    bool has = false;
    for (ASN1_INTEGER *serial;
         !has && at != end &&
         (serial = d2i_ASN1_INTEGER(NULL, &at, end - at));) {
        has = tls_verify_has_serial(r, serial);
        ASN1_INTEGER_free(serial);
    }
    return has;
}

/* ---- allowed names ---- */

enum { NAME_SIZE_MAX = 64 << 10 };

static bool tls_verify_has_common_name(X509 *cert, const char *name)
{
    struct buf own = BUF_INIT(NAME_SIZE_MAX);
    tls_common_name(cert, &own);
    bool is_same = slice_eq_str(buf_slice(&own), name);
    buf_release(&own);
    return is_same;
}

static bool tls_verify_has_one_of(X509 *cert, const char *list,
                                  bool (*has)(X509 *cert, const char *name))
{
    struct slice one;
    bool found = false;
    while (!found && endpoint_next(&list, &one)) {
        char *name = mem_printf("%.*s", (int)one.size, (const char *)one.data);
        found = has(cert, name);
        free(name);
    }
    return found;
}

static bool tls_verify_is_on_lists(const struct tls_rules *r, X509 *cert,
                                   struct buf *why)
{
    char subject[256] = "";
    if ((!r->names[0] || tls_verify_has_one_of(cert, r->names, tls_has_name)) &&
        (!r->common_names[0] ||
         tls_verify_has_one_of(cert, r->common_names,
                               tls_verify_has_common_name))) {
        return true;
    }
    X509_NAME_oneline(X509_get_subject_name(cert), subject, sizeof subject);
    buf_printf(why, "client certificate authentication failed: \"%s\", for ",
               subject);
    tls_append_names(cert, why);
    buf_printf(why, ", has none of the allowed names (%s%s)", r->names,
               r->common_names);
    return false;
}

/* Whether the certificate is itself in the CA file, and needs no name. The
 * chart opts in, because it cannot know the names in its Secret. */
static bool tls_verify_is_pinned(X509_STORE_CTX *store)
{
    const char *setting = getenv("COFRE_TLS_PINNED");
    return setting && strcmp(setting, "true") == 0 &&
           sk_X509_num(X509_STORE_CTX_get0_chain(store)) == 1;
}

/* Checks that a server has the host name or IP address that was dialed. A
 * server's own session has neither. */
static bool tls_verify_has_host(SSL *ssl, const struct tls_rules *r,
                                X509_STORE_CTX *store)
{
    X509 *cert = X509_STORE_CTX_get0_cert(store);
    const char *host = X509_VERIFY_PARAM_get0_host(SSL_get0_param(ssl), 0);
    char *address = X509_VERIFY_PARAM_get1_ip_asc(SSL_get0_param(ssl));
    bool is_good = (address ? X509_check_ip_asc(cert, address, 0) == 1
                            : !host || tls_has_name(cert, host)) ||
                   (r->domain[0] && tls_has_name(cert, r->domain)) ||
                   tls_verify_is_pinned(store);
    if (!is_good) {
        X509_STORE_CTX_set_error(store, address ? X509_V_ERR_IP_ADDRESS_MISMATCH
                                                : X509_V_ERR_HOSTNAME_MISMATCH);
    }
    OPENSSL_free(address);
    return is_good;
}

/* ---- members and clients ---- */

static bool tls_verify_is_for_servers(X509 *cert)
{
    return X509_get_extended_key_usage(cert) & (XKU_ANYEKU | XKU_SSL_SERVER);
}

/* Without any, a certificate passes the check of its address from anywhere. */
static bool tls_has_hosts(X509 *cert)
{
    GENERAL_NAMES *names =
        X509_get_ext_d2i(cert, NID_subject_alt_name, NULL, NULL);
    bool found = false;
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
        int type = sk_GENERAL_NAME_value(names, i)->type;
        found |= type == GEN_DNS || type == GEN_IPADD;
    }
    GENERAL_NAMES_free(names);
    return found;
}

static bool tls_verify_is_rejected_client(const struct tls_rules *r, X509 *cert,
                                          struct buf *why)
{
    if (!r->rejects_clients || tls_verify_is_for_servers(cert) ||
        (r->checks_address && tls_has_hosts(cert)) ||
        tls_verify_has_one_of(cert, r->exempt_common_names,
                              tls_verify_has_common_name)) {
        return false;
    }
    buf_append_str(why, "the remote certificate was rejected: it was issued "
                        "for a client; if it belongs to a member, list the "
                        "members' names in --peer-cert-allowed-cn");
    return true;
}

bool conn_common_name(const struct conn *c, struct buf *ret_name)
{
    X509 *cert = conn_is_tls(c) ? SSL_get0_peer_certificate(c->ops_ctx) : NULL;
    if (cert == NULL) {
        return false;
    }
    const struct tls_rules *r =
        SSL_CTX_get_ex_data(SSL_get_SSL_CTX(c->ops_ctx), rules_index);
    size_t start = ret_name->size;
    tls_common_name(cert, ret_name);
    /* A proxy presents a certificate without a common name to be nobody. */
    if (ret_name->size > start && tls_verify_is_for_servers(cert) &&
        (tls_verify_has_one_of(cert, r->member_names, tls_has_name) ||
         tls_verify_has_one_of(cert, r->member_common_names,
                               tls_verify_has_common_name))) {
        ret_name->size = start;
        buf_append_str(ret_name, "root");
    }
    return true;
}

/* ---- public functions ---- */

static int tls_verify_peer(X509_STORE_CTX *store, const struct tls_rules *r)
{
    SSL *ssl =
        X509_STORE_CTX_get_ex_data(store, SSL_get_ex_data_X509_STORE_CTX_idx());
    struct buf *why = SSL_get_ex_data(ssl, why_index);
    X509 *cert = X509_STORE_CTX_get0_cert(store);
    if (SSL_get_verify_mode(ssl) == SSL_VERIFY_NONE) {
        return 1;
    }
    if (!trust_verify(store, SSL_is_server(ssl), tls_verify_is_revoked, r) ||
        !tls_verify_has_host(ssl, r, store)) {
        tls_explain(ssl, store, why);
        return 0;
    }
    if (tls_verify_is_rejected_client(r, cert, why)) {
        X509_STORE_CTX_set_error(store, X509_V_ERR_INVALID_PURPOSE);
        return 0;
    }
    if (!tls_verify_is_on_lists(r, cert, why)) {
        X509_STORE_CTX_set_error(store, X509_V_ERR_HOSTNAME_MISMATCH);
        return 0;
    }
    if (r->is_revocable &&
        !tls_verify_note_serials(ssl, X509_STORE_CTX_get0_chain(store))) {
        X509_STORE_CTX_set_error(store, X509_V_ERR_OUT_OF_MEM);
        return 0;
    }
    return 1;
}

/* OpenSSL calls this instead of its own verification. An error that remained in
 * its queue would fail a handshake that then has to wait for more input. */
static int net_tls_verify_callback(X509_STORE_CTX *store, void *rules)
{
    ERR_set_mark();
    int is_good = tls_verify_peer(store, rules);
    ERR_pop_to_mark();
    return is_good;
}

bool tls_checks_address(const SSL *ssl)
{
    const struct tls_rules *r =
        SSL_CTX_get_ex_data(SSL_get_SSL_CTX(ssl), rules_index);
    return r->checks_address;
}

void tls_use_rules(SSL_CTX *ctx, const struct tls_config *config,
                   STACK_OF(X509_CRL) * revoked)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, net_tls_verify_make_indexes);
    struct tls_rules *r = mem_zalloc(sizeof *r);
    r->revoked = revoked;
    r->is_revocable = config->revoked_file[0];
    r->names = mem_strdup(config->allowed_names);
    r->common_names = mem_strdup(config->allowed_common_names);
    r->domain = mem_strdup(config->domain);
    r->checks_address = config->checks_address;
    r->rejects_clients = config->rejects_clients;
    r->exempt_common_names = mem_strdup(config->exempt_common_names);
    r->member_names = mem_strdup(config->member_names);
    r->member_common_names = mem_strdup(config->member_common_names);
    SSL_CTX_set_ex_data(ctx, rules_index, r);
    bool verifies = config->is_server
                        ? r->member_names[0] || r->member_common_names[0]
                        : !config->skips_verify;
    int mode = config->is_server && config->requires_certificate
                   ? SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT
               : verifies ? SSL_VERIFY_PEER
                          : SSL_VERIFY_NONE;
    SSL_CTX_set_verify(ctx, mode, NULL);
    SSL_CTX_set_cert_verify_callback(ctx, net_tls_verify_callback, r);
}
