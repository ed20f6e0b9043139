/* Describes certificates for users. */
#include <arpa/inet.h>
#include <openssl/err.h>
#include <time.h>

#include "pki/internal.h"

enum { DAY_S = 24 * 3600, LINE_MAX_SIZE = 4096 };

/* ---- properties ---- */

bool pki_has_cert(const struct pki_pair *p)
{
    return p->cert != NULL;
}

bool pki_has_key(const struct pki_pair *p)
{
    return p->key != NULL;
}

bool pki_is_ca(const struct pki_pair *p)
{
    return X509_check_ca(p->cert) > 0;
}

bool pki_has_hosts(const struct pki_pair *p)
{
    return X509_get_ext_by_NID(p->cert, NID_subject_alt_name, -1) >= 0;
}

bool pki_is_key_of(const struct pki_pair *key, const struct pki_pair *cert)
{
    bool is_its = X509_check_private_key(cert->cert, key->key) == 1;
    ERR_clear_error();
    return is_its;
}

bool pki_is_signed_by(const struct pki_pair *p, const struct pki_pair *ca)
{
    bool is_signed = X509_NAME_cmp(X509_get_issuer_name(p->cert),
                                   X509_get_subject_name(ca->cert)) == 0 &&
                     X509_verify(p->cert, X509_get0_pubkey(ca->cert)) == 1;
    ERR_clear_error();
    return is_signed;
}

bool pki_names_ca(const struct pki_pair *p, const struct pki_pair *ca)
{
    int result = X509_check_issued(ca->cert, p->cert);
    return result != X509_V_ERR_AKID_SKID_MISMATCH &&
           result != X509_V_ERR_AKID_ISSUER_SERIAL_MISMATCH;
}

static int64_t seconds_until(const ASN1_TIME *t)
{
    int days = 0, seconds = 0;
    ASN1_TIME_diff(&days, &seconds, NULL, t);
    return (int64_t)days * DAY_S + seconds;
}

int64_t pki_seconds_left(const struct pki_pair *p)
{
    return seconds_until(X509_get0_notAfter(p->cert));
}

/* ---- descriptions ---- */

static void pki_describe_add_time(struct buf *out, const ASN1_TIME *t)
{
    struct tm tm = {0};
    char text[64];
    ASN1_TIME_to_tm(t, &tm);
    strftime(text, sizeof text, "%Y-%m-%d %H:%M UTC", &tm);
    buf_append_str(out, text);
}

static void pki_describe_add_days(struct buf *out, int64_t seconds)
{
    int64_t days = seconds / DAY_S;
    if (days == 0) {
        buf_append_str(out, "less than a day");
    } else {
        buf_printf(out, "%lld day%s", (long long)days, days == 1 ? "" : "s");
    }
}

static void pki_describe_add_bio(struct buf *out, BIO *bio)
{
    char *text = NULL;
    long size = BIO_get_mem_data(bio, &text);
    buf_append(out, text, (size_t)size);
    BIO_free(bio);
}

/* Appends "CN=root, O=people", with characters escaped that could disturb a
 * terminal. */
static void pki_describe_add_subject(struct buf *out, const X509_NAME *name)
{
    BIO *bio = BIO_new(BIO_s_mem());
    X509_NAME_print_ex(bio, name, 0,
                       (XN_FLAG_ONELINE & ~(unsigned long)XN_FLAG_SPC_EQ) &
                           ~(unsigned long)ASN1_STRFLGS_ESC_MSB);
    if (BIO_pending(bio) == 0) {
        BIO_puts(bio, "(empty name)");
    }
    pki_describe_add_bio(out, bio);
}

static void pki_describe_add_name(struct buf *out, GENERAL_NAME *name)
{
    int type;
    const ASN1_STRING *value = GENERAL_NAME_get0_value(name, &type);
    char address[INET6_ADDRSTRLEN];
    int size = type == GEN_IPADD ? ASN1_STRING_length(value) : 0;
    if (size == 4 || size == 16) {
        inet_ntop(size == 4 ? AF_INET : AF_INET6, ASN1_STRING_get0_data(value),
                  address, sizeof address);
        buf_append_str(out, address);
        return;
    }
    BIO *bio = BIO_new(BIO_s_mem());
    if (type == GEN_DNS) {
        ASN1_STRING_print_ex(bio, value, ASN1_STRFLGS_ESC_CTRL);
    } else {
        GENERAL_NAME_print(bio, name);
    }
    pki_describe_add_bio(out, bio);
}

void pki_describe_names(const struct pki_pair *p, struct buf *out)
{
    GENERAL_NAMES *names =
        X509_get_ext_d2i(p->cert, NID_subject_alt_name, NULL, NULL);
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
        buf_append_str(out, i ? ", " : "");
        pki_describe_add_name(out, sk_GENERAL_NAME_value(names, i));
    }
    GENERAL_NAMES_free(names);
}

void pki_list_hosts(const struct pki_pair *p, struct buf *out)
{
    GENERAL_NAMES *names =
        X509_get_ext_d2i(p->cert, NID_subject_alt_name, NULL, NULL);
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
        GENERAL_NAME *name = sk_GENERAL_NAME_value(names, i);
        if (name->type == GEN_DNS || name->type == GEN_IPADD) {
            pki_describe_add_name(out, name);
            buf_append_byte(out, '\n');
        }
    }
    GENERAL_NAMES_free(names);
}

void pki_describe_end(const struct pki_pair *p, struct buf *out)
{
    pki_describe_add_time(out, X509_get0_notAfter(p->cert));
}

void pki_describe_key(const struct pki_pair *p, struct buf *out)
{
    EVP_PKEY *key = p->cert ? X509_get0_pubkey(p->cert) : p->key;
    char group[64];
    if (key == NULL) {
        buf_append_str(out, "unknown type");
    } else if (EVP_PKEY_is_a(key, "RSA")) {
        buf_printf(out, "RSA, %d bits", EVP_PKEY_get_bits(key));
    } else if (EVP_PKEY_get_group_name(key, group, sizeof group, NULL) == 1) {
        const char *nist = EC_curve_nid2nist(OBJ_txt2nid(group));
        buf_printf(out, "EC %s", nist ? nist : group);
    } else {
        buf_append_str(out, EVP_PKEY_get0_type_name(key));
    }
}

static const char *pki_describe_uses(const struct pki_pair *p)
{
    uint32_t bits = X509_get_extended_key_usage(p->cert);
    bool server = bits & XKU_SSL_SERVER, client = bits & XKU_SSL_CLIENT;
    if (pki_is_ca(p)) {
        return server && pki_has_hosts(p)
                   ? "signing certificates (it is a CA), and servers"
                   : "signing certificates (it is a CA)";
    }
    return server && client ? "servers and clients"
           : server         ? "servers only; rejected as a client certificate"
           : client         ? "clients only; rejected as a server certificate"
                            : "neither servers nor clients";
}

static void pki_describe_add_time_left(const struct pki_pair *p,
                                       struct buf *out)
{
    int64_t begins = seconds_until(X509_get0_notBefore(p->cert));
    int64_t left = pki_seconds_left(p);
    if (begins > 0) {
        buf_append_str(out, "NOT YET VALID for ");
        pki_describe_add_days(out, begins);
    } else if (left < 0) {
        buf_append_str(out, "EXPIRED for ");
        pki_describe_add_days(out, -left);
    } else {
        pki_describe_add_days(out, left);
        buf_append_str(out, " left");
    }
}

void pki_describe(const struct pki_pair *p, struct buf *out)
{
    buf_append_str(out, "  subject     ");
    pki_describe_add_subject(out, X509_get_subject_name(p->cert));
    if (pki_has_hosts(p)) {
        buf_append_str(out, "\n  host names  ");
        pki_describe_names(p, out);
    } else if (!pki_is_ca(p) &&
               X509_get_extended_key_usage(p->cert) & XKU_SSL_SERVER) {
        buf_append_str(out, "\n  host names  NONE: clients will reject this "
                            "server certificate");
    }
    buf_printf(out, "\n  usage       %s\n  signed by   ", pki_describe_uses(p));
    if (X509_self_signed(p->cert, 0) == 1) {
        buf_append_str(out, "itself");
    } else {
        pki_describe_add_subject(out, X509_get_issuer_name(p->cert));
    }
    for (int i = 0; i < sk_X509_num(p->chain); i++) {
        buf_append_str(out, i ? ", " : "\n  chain       ");
        pki_describe_add_subject(
            out, X509_get_subject_name(sk_X509_value(p->chain, i)));
    }
    buf_append_str(out, "\n  valid from  ");
    pki_describe_add_time(out, X509_get0_notBefore(p->cert));
    buf_append_str(out, "\n  until       ");
    pki_describe_add_time(out, X509_get0_notAfter(p->cert));
    buf_append_str(out, ", ");
    pki_describe_add_time_left(p, out);
    buf_append_byte(out, '\n');
}
