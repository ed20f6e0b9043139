/* Makes keys and certificates. */
#include <openssl/core_names.h>
#include <openssl/err.h>
#include <openssl/rand.h>
#include <openssl/rsa.h>
#include <stdlib.h>
#include <time.h>

#include "base/clock.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/pem.h"
#include "pki/internal.h"

enum {
    SERIAL_SIZE = 16, /* bytes; RFC 5280, section 4.1.2.2 allows 20 */
    DAYS_MAX = 365 * 1000,
    /* So that machines whose clock is slightly behind accept the
     * certificate. */
    BACKDATED_S = 3600,
};

int pki_fail(struct buf *why, const char *what)
{
    buf_printf(why, "%s: ", what);
    pem_first_error(why);
    return ERR_INVALID;
}

void pki_free(struct pki_pair *p)
{
    if (p) {
        X509_free(p->cert);
        sk_X509_pop_free(p->chain, X509_free);
        EVP_PKEY_free(p->key);
        free(p);
    }
}

/* ---- keys ---- */

/* Copies the restrictions of an RSA-PSS key, which may allow only one
 * digest. */
static void pki_make_copy_pss_parameters(EVP_PKEY_CTX *to, EVP_PKEY *old)
{
    char digest[64];
    int salt = 0;
    if (EVP_PKEY_get_utf8_string_param(old, OSSL_PKEY_PARAM_RSA_DIGEST, digest,
                                       sizeof digest, NULL) == 1) {
        EVP_PKEY_CTX_set_rsa_pss_keygen_md_name(to, digest, NULL);
    }
    if (EVP_PKEY_get_utf8_string_param(old, OSSL_PKEY_PARAM_RSA_MGF1_DIGEST,
                                       digest, sizeof digest, NULL) == 1) {
        EVP_PKEY_CTX_set_rsa_pss_keygen_mgf1_md_name(to, digest);
    }
    if (EVP_PKEY_get_int_param(old, OSSL_PKEY_PARAM_RSA_PSS_SALTLEN, &salt) ==
        1) {
        EVP_PKEY_CTX_set_rsa_pss_keygen_saltlen(to, salt);
    }
}

static EVP_PKEY *new_rsa_key_like(EVP_PKEY *old)
{
    EVP_PKEY *key = NULL;
    EVP_PKEY_CTX *ctx =
        EVP_PKEY_CTX_new_from_name(NULL, EVP_PKEY_get0_type_name(old), NULL);
    EVP_PKEY_keygen_init(ctx);
    EVP_PKEY_CTX_set_rsa_keygen_bits(ctx, EVP_PKEY_get_bits(old));
    if (EVP_PKEY_is_a(old, "RSA-PSS")) {
        pki_make_copy_pss_parameters(ctx, old);
    }
    EVP_PKEY_generate(ctx, &key);
    EVP_PKEY_CTX_free(ctx);
    return key;
}

static EVP_PKEY *new_key_like(EVP_PKEY *old)
{
    char group[64];
    if (EVP_PKEY_is_a(old, "RSA") || EVP_PKEY_is_a(old, "RSA-PSS")) {
        return new_rsa_key_like(old);
    }
    if (EVP_PKEY_get_group_name(old, group, sizeof group, NULL) == 1) {
        return EVP_EC_gen(group);
    }
    return EVP_PKEY_Q_keygen(NULL, NULL, EVP_PKEY_get0_type_name(old));
}

/* The digest for signatures by a key; NULL: the key type has its own. */
static const EVP_MD *pki_make_digest_for(EVP_PKEY *key)
{
    return EVP_PKEY_is_a(key, "RSA") || EVP_PKEY_is_a(key, "EC") ? EVP_sha256()
                                                                 : NULL;
}

/* ---- certificates ---- */

static int pki_make_set_serial(X509 *cert)
{
    uint8_t bytes[SERIAL_SIZE];
    if (RAND_bytes(bytes, sizeof bytes) != 1) {
        return 0;
    }
    /* Positive, and always of the same length. */
    bytes[0] = (bytes[0] & 0x7f) | 0x40;
    BIGNUM *number = BN_bin2bn(bytes, sizeof bytes, NULL);
    bool is_set =
        number && BN_to_ASN1_INTEGER(number, X509_get_serialNumber(cert));
    BN_free(number);
    return is_set;
}

/* Sets the validity period, which ends no later than that of the CA. */
static int pki_make_set_time(X509 *cert, uint32_t days, const X509 *ca,
                             struct buf *why)
{
    time_t now = clock_unix_s();
    if (days == 0 || days > DAYS_MAX) {
        buf_printf(why,
                   "certificate validity must be from 1 to %d days, not %u",
                   DAYS_MAX, days);
        return ERR_INVALID;
    }
    const ASN1_TIME *end = ca ? X509_get0_notAfter(ca) : NULL;
    if (end && X509_cmp_time(end, &now) <= 0) {
        buf_append_str(why, "the CA certificate has expired; renew it first");
        return ERR_INVALID;
    }
    X509_time_adj_ex(X509_getm_notBefore(cert), 0, -BACKDATED_S, &now);
    X509_time_adj_ex(X509_getm_notAfter(cert), (int)days, 0, &now);
    if (end && ASN1_TIME_compare(end, X509_get0_notAfter(cert)) < 0) {
        X509_set1_notAfter(cert, end);
    }
    return 0;
}

static int pki_make_add_text(X509_NAME *name, int nid, const char *text,
                             struct buf *why)
{
    if (text == NULL || text[0] == '\0') {
        return 0;
    }
    if (X509_NAME_add_entry_by_NID(name, nid, MBSTRING_UTF8,
                                   (const unsigned char *)text, -1, -1, 0)) {
        return 0;
    }
    return pki_fail(why, text);
}

static bool pki_make_add_extension(X509 *cert, X509 *issuer, int nid,
                                   const char *value)
{
    X509V3_CTX ctx;
    X509V3_set_ctx(&ctx, issuer, cert, NULL, NULL, 0);
    X509_EXTENSION *e = X509V3_EXT_nconf_nid(NULL, &ctx, nid, value);
    bool is_added = e && X509_add_ext(cert, e, -1);
    X509_EXTENSION_free(e);
    return is_added;
}

static bool pki_make_add_uses(X509 *cert, X509 *issuer, unsigned uses)
{
    bool is_ca = uses & PKI_FOR_SIGNING;
    const char *roles = (uses & PKI_FOR_SERVERS) == 0 ? "clientAuth"
                        : (uses & PKI_FOR_CLIENTS) == 0
                            ? "serverAuth"
                            : "serverAuth,clientAuth";
    return pki_make_add_extension(cert, issuer, NID_basic_constraints,
                                  is_ca ? "critical,CA:TRUE"
                                        : "critical,CA:FALSE") &&
           pki_make_add_extension(
               cert, issuer, NID_key_usage,
               is_ca ? "critical,digitalSignature,keyCertSign,cRLSign"
                     : "critical,digitalSignature,keyEncipherment") &&
           (is_ca ||
            pki_make_add_extension(cert, issuer, NID_ext_key_usage, roles));
}

static int pki_make_add_hosts(X509 *cert, const struct pki_request *r,
                              struct buf *why)
{
    GENERAL_NAMES *names = GENERAL_NAMES_new();
    int err = 0;
    for (uint32_t i = 0; err == 0 && i < r->host_count; i++) {
        err = pki_add_host(names, r->hosts[i], why);
    }
    if (err == 0 && r->host_count &&
        X509_add1_ext_i2d(cert, NID_subject_alt_name, names, 0,
                          X509V3_ADD_DEFAULT) != 1) {
        err = pki_fail(why, "cannot add the host names to the certificate");
    }
    GENERAL_NAMES_free(names);
    return err;
}

/* Writes the content of the request to the certificate. */
static int pki_make_fill(X509 *cert, const struct pki_request *r, X509 *issuer,
                         struct buf *why)
{
    X509_NAME *name = X509_get_subject_name(cert);
    int err =
        pki_make_add_text(name, NID_organizationName, r->organisation, why);
    if (err == 0) {
        err = pki_make_add_text(name, NID_commonName, r->common_name, why);
    }
    if (err == 0 && !pki_make_add_uses(cert, issuer, r->uses)) {
        err = pki_fail(why, "cannot add the key usages to the certificate");
    }
    return err ? err : pki_make_add_hosts(cert, r, why);
}

/* ---- signatures ---- */

static void pki_make_remove_extension(X509 *cert, int nid)
{
    int at;
    while ((at = X509_get_ext_by_NID(cert, nid, -1)) >= 0) {
        X509_EXTENSION_free(X509_delete_ext(cert, at));
    }
}

/* Sets the key identifiers. Certificates refer to their CA's key by its
 * identifier, so a CA that keeps its key keeps the identifier. A self-signed
 * certificate has no authority key identifier. */
static bool pki_make_set_key_ids(X509 *cert, X509 *issuer, bool new_key)
{
    if (new_key) {
        pki_make_remove_extension(cert, NID_subject_key_identifier);
    }
    pki_make_remove_extension(cert, NID_authority_key_identifier);
    return (X509_get_ext_by_NID(cert, NID_subject_key_identifier, -1) >= 0 ||
            pki_make_add_extension(cert, issuer, NID_subject_key_identifier,
                                   "hash")) &&
           (issuer == cert ||
            pki_make_add_extension(cert, issuer, NID_authority_key_identifier,
                                   "keyid"));
}

/* Appends the intermediate CAs, which peers need that trust only the root. A
 * self-signed certificate keeps the chain in its file. */
static void pki_make_copy_chain(struct pki_pair *p,
                                const struct pki_pair *signer)
{
    if (signer == NULL) {
        return;
    }
    sk_X509_pop_free(p->chain, X509_free);
    p->chain = sk_X509_new_null();
    for (int i = -1; i < sk_X509_num(signer->chain); i++) {
        X509 *ca = i < 0 ? signer->cert : sk_X509_value(signer->chain, i);
        if (X509_self_signed(ca, 0) != 1 && X509_up_ref(ca)) {
            sk_X509_push(p->chain, ca);
        }
    }
}

/* Sets what every new or renewed certificate needs: validity period, signature
 * and, with one exception, serial number. */
static int pki_make_sign(struct pki_pair *p, uint32_t days, bool new_key,
                         bool keeps_number, const struct pki_pair *signer,
                         struct buf *why)
{
    X509 *issuer = signer ? signer->cert : p->cert;
    EVP_PKEY *key = signer ? signer->key : p->key;
    int err = pki_make_set_time(p->cert, days, signer ? issuer : NULL, why);
    if (err) {
        return err;
    }
    if (X509_set_version(p->cert, X509_VERSION_3) &&
        (keeps_number || pki_make_set_serial(p->cert)) &&
        X509_set_issuer_name(p->cert, X509_get_subject_name(issuer)) &&
        (!new_key || X509_set_pubkey(p->cert, p->key)) &&
        pki_make_set_key_ids(p->cert, issuer, new_key) &&
        X509_sign(p->cert, key, pki_make_digest_for(key)) > 0) {
        pki_make_copy_chain(p, signer);
        return 0;
    }
    return pki_fail(why, "cannot sign the certificate");
}

int pki_make(const struct pki_request *r, const struct pki_pair *signer,
             struct pki_pair **ret_pair, struct buf *why)
{
    struct pki_pair *p = mem_zalloc(sizeof *p);
    p->cert = X509_new();
    p->key = r->key ? EVP_PKEY_dup(r->key->key) : EVP_EC_gen("P-256");
    int err = p->cert && p->key ? 0 : pki_fail(why, "cannot generate a key");
    if (err == 0) {
        err = pki_make_fill(p->cert, r, signer ? signer->cert : p->cert, why);
    }
    if (err == 0) {
        err = pki_make_sign(p, r->days, true, false, signer, why);
    }
    if (err) {
        pki_free(p);
        return err;
    }
    *ret_pair = p;
    return 0;
}

static int pki_make_verify(const struct pki_pair *p, const struct pki_pair *ca,
                           int purpose, struct buf *why)
{
    X509_STORE *store = X509_STORE_new();
    X509_STORE_CTX *ctx = X509_STORE_CTX_new();
    int err = 0;
    if (!store || !ctx || !X509_STORE_add_cert(store, ca->cert) ||
        !X509_STORE_set_flags(store, X509_V_FLAG_PARTIAL_CHAIN) ||
        !X509_STORE_CTX_init(ctx, store, p->cert, NULL) ||
        !X509_STORE_CTX_set_purpose(ctx, purpose)) {
        err = pki_fail(why, "cannot verify the certificate");
    } else if (X509_verify_cert(ctx) != 1) {
        buf_printf(
            why, "the CA does not permit this certificate for a %s: %s",
            purpose == X509_PURPOSE_SSL_SERVER ? "server" : "client",
            X509_verify_cert_error_string(X509_STORE_CTX_get_error(ctx)));
        err = ERR_INVALID;
    }
    X509_STORE_CTX_free(ctx);
    X509_STORE_free(store);
    ERR_clear_error();
    return err;
}

int pki_check_issued(const struct pki_pair *p, const struct pki_pair *ca,
                     unsigned uses, struct buf *why)
{
    int err = uses & PKI_FOR_SERVERS
                  ? pki_make_verify(p, ca, X509_PURPOSE_SSL_SERVER, why)
                  : 0;
    return !err && uses & PKI_FOR_CLIENTS
               ? pki_make_verify(p, ca, X509_PURPOSE_SSL_CLIENT, why)
               : err;
}

int pki_renew(struct pki_pair *p, const struct pki_pair *signer, uint32_t days,
              bool new_key, struct buf *why)
{
    if (new_key) {
        EVP_PKEY *key = new_key_like(X509_get0_pubkey(p->cert));
        if (key == NULL) {
            return pki_fail(why, "cannot generate a key");
        }
        EVP_PKEY_free(p->key);
        p->key = key;
    }
    /* Certificates may refer to their CA by its serial number. */
    bool keeps_number = !new_key && pki_is_ca(p);
    return pki_make_sign(p, days, new_key, keeps_number, signer, why);
}
