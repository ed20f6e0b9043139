/* Writes certificate revocation lists. */
#include <string.h>
#include <unistd.h>

#include "base/pem.h"
#include "internal.h"

static bool pki_add_revoked(X509_CRL *crl, X509 *cert, ASN1_TIME *now)
{
    X509_REVOKED *entry;
    if (X509_CRL_get0_by_serial(crl, &entry, X509_get0_serialNumber(cert))) {
        return true;
    }
    entry = X509_REVOKED_new();
    bool is_added =
        entry &&
        X509_REVOKED_set_serialNumber(entry, X509_get_serialNumber(cert)) &&
        X509_REVOKED_set_revocationDate(entry, now) &&
        X509_CRL_add0_revoked(crl, entry);
    if (!is_added) {
        X509_REVOKED_free(entry);
    }
    return is_added;
}

/* RFC 5280 requires both extensions (5.2.1 and 5.2.3). */
static bool pki_add_crl_extensions(X509_CRL *crl, STACK_OF(X509_CRL) * old,
                                   X509 *ca)
{
    uint64_t last = 0;
    for (int i = 0; i < sk_X509_CRL_num(old); i++) {
        ASN1_INTEGER *given = X509_CRL_get_ext_d2i(sk_X509_CRL_value(old, i),
                                                   NID_crl_number, NULL, NULL);
        uint64_t number;
        if (given && ASN1_INTEGER_get_uint64(&number, given) && number > last) {
            last = number;
        }
        ASN1_INTEGER_free(given);
    }
    uint8_t digest[SHA_DIGEST_LENGTH];
    const ASN1_OCTET_STRING *id = X509_get0_subject_key_id(ca);
    ASN1_INTEGER *next = ASN1_INTEGER_new();
    AUTHORITY_KEYID authority = {.keyid = ASN1_OCTET_STRING_new()};
    bool is_added =
        next && authority.keyid && ASN1_INTEGER_set_uint64(next, last + 1) &&
        X509_pubkey_digest(ca, EVP_sha1(), digest, NULL) &&
        (id ? ASN1_STRING_copy(authority.keyid, id)
            : ASN1_STRING_set(authority.keyid, digest, sizeof digest)) &&
        X509_CRL_add1_ext_i2d(crl, NID_authority_key_identifier, &authority, 0,
                              0) == 1 &&
        X509_CRL_add1_ext_i2d(crl, NID_crl_number, next, 0, 0) == 1;
    ASN1_INTEGER_free(next);
    ASN1_OCTET_STRING_free(authority.keyid);
    return is_added;
}

/* NULL: OpenSSL has failed. */
static X509_CRL *pki_make_crl(STACK_OF(X509_CRL) * old, STACK_OF(X509) * certs,
                              const struct pki_pair *ca)
{
    X509_CRL *crl = X509_CRL_new();
    ASN1_TIME *now = X509_gmtime_adj(NULL, 0);
    bool is_made =
        crl && now && X509_CRL_set_version(crl, X509_CRL_VERSION_2) &&
        X509_CRL_set_issuer_name(crl, X509_get_subject_name(ca->cert)) &&
        X509_CRL_set1_lastUpdate(crl, now) &&
        X509_CRL_set1_nextUpdate(crl, X509_get0_notAfter(ca->cert)) &&
        pki_add_crl_extensions(crl, old, ca->cert);
    for (int i = 0; i < sk_X509_CRL_num(old); i++) {
        STACK_OF(X509_REVOKED) *entries =
            X509_CRL_get_REVOKED(sk_X509_CRL_value(old, i));
        for (int k = 0; is_made && k < sk_X509_REVOKED_num(entries); k++) {
            X509_REVOKED *copy =
                X509_REVOKED_dup(sk_X509_REVOKED_value(entries, k));
            is_made = copy && X509_CRL_add0_revoked(crl, copy);
        }
    }
    for (int i = 0; is_made && i < sk_X509_num(certs); i++) {
        X509 *cert = sk_X509_value(certs, i);
        is_made = X509_check_ca(cert) || pki_add_revoked(crl, cert, now);
    }
    is_made = is_made && X509_CRL_sign(crl, ca->key, NULL) > 0;
    ASN1_TIME_free(now);
    if (!is_made) {
        X509_CRL_free(crl);
    }
    return is_made ? crl : NULL;
}

int pki_revoke(const char *crl_path, const char *cert_path,
               const struct pki_pair *ca, struct buf *why)
{
    STACK_OF(X509_CRL) *old = NULL;
    STACK_OF(X509) *certs = NULL;
    int err =
        access(crl_path, F_OK) == 0 ? pem_read_revoked(crl_path, &old, why) : 0;
    if (err == 0 && cert_path) {
        err = pem_read_certificates(cert_path, &certs, why);
    }
    if (err == 0) {
        X509_CRL *crl = pki_make_crl(old, certs, ca);
        BIO *out = BIO_new(BIO_s_mem());
        err = crl && i2d_X509_CRL_bio(out, crl)
                  ? pki_save_write_file(crl_path, out, 0644, why)
                  : pki_fail(why, crl_path);
        BIO_free(out);
        X509_CRL_free(crl);
    }
    sk_X509_CRL_pop_free(old, X509_CRL_free);
    sk_X509_pop_free(certs, X509_free);
    return err;
}

int pki_is_revoked(const char *crl_path, const struct pki_pair *p, bool *ret,
                   struct buf *why)
{
    STACK_OF(X509_CRL) *lists = NULL;
    int err = pem_read_revoked(crl_path, &lists, why);
    *ret = false;
    for (int i = 0; i < sk_X509_CRL_num(lists); i++) {
        *ret |= X509_CRL_get0_by_serial(sk_X509_CRL_value(lists, i), NULL,
                                        X509_get0_serialNumber(p->cert)) == 1;
    }
    sk_X509_CRL_pop_free(lists, X509_CRL_free);
    return err;
}
