/*
 * Describes why a handshake failed so that a user can repair it: which side
 * rejected what, and what a certificate lacks.
 */
#include <arpa/inet.h>
#include <errno.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "base/clock.h"
#include "base/err.h"
#include "base/pem.h"
#include "net/tls.h"

/* ---- a rejected certificate ---- */

static void tls_reason_time_text(const ASN1_TIME *t, char *ret_text,
                                 size_t room)
{
    struct tm tm = {0};
    ASN1_TIME_to_tm(t, &tm);
    strftime(ret_text, room, "%Y-%m-%d %H:%M:%S UTC", &tm);
}

static void net_tls_reason_append_time(const char *what, const ASN1_TIME *t,
                                       struct buf *why)
{
    char then[40], now[40];
    ASN1_TIME *clock = ASN1_TIME_set(NULL, clock_unix_s());
    tls_reason_time_text(t, then, sizeof then);
    tls_reason_time_text(clock, now, sizeof now);
    ASN1_TIME_free(clock);
    buf_printf(why, " (%s %s, and the current time on this host is %s)", what,
               then, now);
}

static void tls_reason_append_name(const GENERAL_NAME *name, struct buf *out)
{
    if (name->type == GEN_DNS) {
        const ASN1_STRING *text = name->d.dNSName;
        buf_printf(out, "%.*s", ASN1_STRING_length(text),
                   (const char *)ASN1_STRING_get0_data(text));
    } else if (name->type == GEN_IPADD) {
        const ASN1_STRING *bytes = name->d.iPAddress;
        char text[INET6_ADDRSTRLEN] = "?";
        int size = ASN1_STRING_length(bytes);
        inet_ntop(size == 4 ? AF_INET : AF_INET6, ASN1_STRING_get0_data(bytes),
                  text, sizeof text);
        buf_append_str(out, text);
    }
}

void tls_append_names(const X509 *cert, struct buf *out)
{
    GENERAL_NAMES *names =
        X509_get_ext_d2i(cert, NID_subject_alt_name, NULL, NULL);
    size_t before = out->size;
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
        buf_append_str(out, out->size > before ? ", " : "");
        tls_reason_append_name(sk_GENERAL_NAME_value(names, i), out);
    }
    buf_append_str(out, out->size > before ? "" : "no names");
    GENERAL_NAMES_free(names);
}

static void tls_reason_append_wanted(SSL *ssl, const X509 *cert,
                                     struct buf *why)
{
    X509_VERIFY_PARAM *rules = SSL_get0_param(ssl);
    char *address = X509_VERIFY_PARAM_get1_ip_asc(rules);
    const char *host = X509_VERIFY_PARAM_get0_host(rules, 0);
    buf_append_str(why, " (it is for ");
    tls_append_names(cert, why);
    buf_printf(why, ", not for %s)",
               address ? address
               : host  ? host
                       : "this host");
    OPENSSL_free(address);
}

/* Appends OpenSSL's error text and the data that explains it. */
void tls_explain(SSL *ssl, X509_STORE_CTX *store, struct buf *why)
{
    int number = X509_STORE_CTX_get_error(store);
    const X509 *cert = X509_STORE_CTX_get_current_cert(store);
    buf_printf(why, "the remote certificate was rejected: %s",
               X509_verify_cert_error_string(number));
    switch (number) {
    case X509_V_ERR_CERT_HAS_EXPIRED:
        net_tls_reason_append_time("it expired at", X509_get0_notAfter(cert),
                                   why);
        break;
    case X509_V_ERR_CERT_NOT_YET_VALID:
        net_tls_reason_append_time("it is valid from",
                                   X509_get0_notBefore(cert), why);
        break;
    case X509_V_ERR_HOSTNAME_MISMATCH:
    case X509_V_ERR_IP_ADDRESS_MISMATCH:
        tls_reason_append_wanted(ssl, cert, why);
        break;
    case X509_V_ERR_CERT_REVOKED: {
        BIGNUM *serial = ASN1_INTEGER_to_BN(X509_get0_serialNumber(cert), NULL);
        char *text = BN_bn2hex(serial);
        buf_printf(why, " (serial %s)", text);
        OPENSSL_free(text);
        BN_free(serial);
        break;
    }
    case X509_V_ERR_INVALID_PURPOSE:
        buf_printf(why, " (its extended key usage does not include %s)",
                   SSL_is_server(ssl) ? "clientAuth" : "serverAuth");
        break;
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
    case X509_V_ERR_CERT_SIGNATURE_FAILURE: {
        char issuer[256] = "";
        X509_NAME_oneline(X509_get_issuer_name(cert), issuer, sizeof issuer);
        buf_printf(why, " (it is signed by \"%s\")", issuer);
        break;
    }
    default:
        break;
    }
}

/* ---- any other failure ---- */

static _Thread_local char last_reason[512];

void tls_store_reason(const char *why)
{
    snprintf(last_reason, sizeof last_reason, "%s", why);
}

const char *net_tls_reason(void)
{
    return last_reason;
}

const char *net_err_text(int err)
{
    return err == ERR_TLS ? last_reason : err_text(err);
}

/* Describes an alert from the peer. */
static void tls_reason_append_alert(int alert, struct buf *why)
{
    const char *text = SSL_alert_desc_string_long(alert);
    switch (alert) {
    case TLS13_AD_CERTIFICATE_REQUIRED:
        buf_append_str(why, "the remote side requires a client certificate, "
                            "but none was provided");
        break;
    case SSL_AD_BAD_CERTIFICATE:
    case SSL_AD_UNSUPPORTED_CERTIFICATE:
    case SSL_AD_CERTIFICATE_REVOKED:
    case SSL_AD_CERTIFICATE_EXPIRED:
    case SSL_AD_CERTIFICATE_UNKNOWN:
    case SSL_AD_UNKNOWN_CA:
        buf_printf(why, "the remote side rejected our certificate: %s", text);
        break;
    case SSL_AD_NO_APPLICATION_PROTOCOL:
        buf_append_str(
            why, "no application protocol in common; check the port, because "
                 "peer, client and metrics URLs are not interchangeable");
        break;
    default:
        buf_printf(why, "the remote side aborted the handshake: %s", text);
    }
}

void tls_reason(int result, struct buf *why)
{
    unsigned long code = ERR_peek_error();
    int reason = ERR_GET_REASON(code);
    if (code == 0) {
        const char *more =
            result == SSL_ERROR_SYSCALL && errno ? strerror(errno) : "";
        buf_printf(why,
                   "the remote side hung up during the handshake%s%s; check "
                   "that it uses TLS",
                   *more ? ": " : "", more);
    } else if (ERR_GET_LIB(code) == ERR_LIB_SSL &&
               reason > SSL_AD_REASON_OFFSET) {
        tls_reason_append_alert(reason - SSL_AD_REASON_OFFSET, why);
    } else if (reason == SSL_R_HTTP_REQUEST ||
               reason == SSL_R_WRONG_VERSION_NUMBER) {
        buf_append_str(why, "the remote side does not speak TLS (one side uses "
                            "http:// and the other https://)");
    } else if (reason == SSL_R_NO_APPLICATION_PROTOCOL) {
        tls_reason_append_alert(SSL_AD_NO_APPLICATION_PROTOCOL, why);
    } else {
        pem_first_error(why);
    }
    ERR_clear_error();
}
