/* Derives a client's TLS settings from those of a member. */
#include "base/pem.h"
#include "internal.h"

bool pki_file_is_signed_by(const char *cert_file, const char *ca_file)
{
    STACK_OF(X509) *chain = NULL, *cas = NULL;
    struct buf why = BUF_INIT(SIZE_MAX);
    bool is_signed = false;
    if (cert_file[0] && ca_file[0] &&
        pem_read_certificates(cert_file, &chain, &why) == 0) {
        pem_read_certificates(ca_file, &cas, &why);
    }
    for (int i = 0; i < sk_X509_num(cas); i++) {
        for (int k = 0; k < sk_X509_num(chain); k++) {
            const struct pki_pair ca = {sk_X509_value(cas, i)},
                                  one = {sk_X509_value(chain, k)};
            is_signed |=
                X509_cmp(one.cert, ca.cert) == 0 || pki_is_signed_by(&one, &ca);
        }
    }
    sk_X509_pop_free(chain, X509_free);
    sk_X509_pop_free(cas, X509_free);
    buf_release(&why);
    return is_signed;
}

struct pki_client pki_member_as_client(const struct pki_member *m)
{
    /* The CAs that a member trusts need not have signed its own certificate. */
    const char *ca_file =
        !m->cert_file[0] || pki_file_is_signed_by(m->cert_file, m->ca_file)
            ? m->ca_file
        : pki_file_is_signed_by(m->cert_file, m->peer_ca_file) ? m->peer_ca_file
                                                               : "";
    return (struct pki_client){
        .cert_file = m->member_cert_auth ? m->peer_cert_file : m->cert_file,
        .key_file = m->member_cert_auth ? m->peer_key_file : m->key_file,
        .ca_file = ca_file,
        .skips_verify = m->auto_tls && !m->cert_file[0]};
}
