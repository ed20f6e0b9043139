/* Names of a certificate, compared as in Go. */
#include <openssl/x509v3.h>
#include <string.h>
#include <strings.h>

#include "base/err.h"
#include "net/tls.h"

/* ---- host names ---- */

/* `*` stands for the whole first label. OpenSSL's own function requires two
 * dots after it and does not let it match a label with `_`. */
static bool is_same_name(const ASN1_STRING *own, const char *name)
{
    const char *text = (const char *)ASN1_STRING_get0_data(own);
    size_t size = (size_t)ASN1_STRING_length(own), name_size = strlen(name);
    /* The final dot of an absolute name is optional in the certificate. */
    name_size -= name_size && name[name_size - 1] == '.' && size &&
                 text[size - 1] != '.';
    if (size > 2 && text[0] == '*' && text[1] == '.') {
        size_t label = strcspn(name, ".");
        if (label == 0) {
            return false;
        }
        text++;
        size--;
        name += label;
        name_size -= label;
    }
    return size && size == name_size && strncasecmp(text, name, size) == 0;
}

bool tls_has_name(X509 *cert, const char *name)
{
    if (X509_check_ip_asc(cert, name, 0) == 1) {
        return true;
    }
    bool found = false;
    GENERAL_NAMES *names =
        X509_get_ext_d2i(cert, NID_subject_alt_name, NULL, NULL);
    for (int i = 0; i < sk_GENERAL_NAME_num(names) && !found; i++) {
        const GENERAL_NAME *n = sk_GENERAL_NAME_value(names, i);
        found = n->type == GEN_DNS && is_same_name(n->d.dNSName, name);
    }
    GENERAL_NAMES_free(names);
    return found;
}

/* ---- the subject's name ---- */

/* As in Go, the last common name counts if there are several. */
int tls_common_name(X509 *cert, struct buf *to)
{
    X509_NAME *subject = X509_get_subject_name(cert);
    int at = -1, next;
    while ((next = X509_NAME_get_index_by_NID(subject, NID_commonName, at)) >=
           0) {
        at = next;
    }
    if (at < 0) {
        return 0;
    }
    unsigned char *text = NULL;
    int size = ASN1_STRING_to_UTF8(
        &text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at)));
    int err = size < 0 ? ERR_INVALID : buf_append(to, text, (size_t)size);
    OPENSSL_free(text);
    return err;
}
