/* With COFRE_AS_MEMBER=true, the node's ETCD_ variables supply the TLS flags
 * that are not set. */
#include <stdlib.h>

#include "base/text.h"
#include "cli/cli.h"
#include "pki/pki.h"

static const char *as_member_text(const char *variable)
{
    const char *value = getenv(variable);
    return value ? value : "";
}

static bool as_member_is_true(const char *variable)
{
    bool value = false;
    return text_parse_bool(slice_str(as_member_text(variable)), &value) == 0 &&
           value;
}

static void as_member_set(struct cli *x, const char *flag, const char *value)
{
    if (value[0]) {
        cli_flag_set(x, pflag_find(&x->flags, flag), value);
    }
}

void cli_as_member_apply(struct cli *x)
{
    if (!as_member_is_true("COFRE_AS_MEMBER") ||
        strncmp(pflag_text(&x->flags, "endpoints"), "http://",
                strlen("http://")) == 0) {
        return;
    }
    const struct pki_member m = {
        .cert_file = as_member_text("ETCD_CERT_FILE"),
        .key_file = as_member_text("ETCD_KEY_FILE"),
        .ca_file = as_member_text("ETCD_TRUSTED_CA_FILE"),
        .peer_cert_file = as_member_text("ETCD_PEER_CERT_FILE"),
        .peer_key_file = as_member_text("ETCD_PEER_KEY_FILE"),
        .peer_ca_file = as_member_text("ETCD_PEER_TRUSTED_CA_FILE"),
        .auto_tls = as_member_is_true("ETCD_AUTO_TLS"),
        .member_cert_auth = as_member_is_true("ETCD_MEMBER_CERT_AUTH")};
    const struct pki_client c = pki_member_as_client(&m);
    if (!*pflag_text(&x->flags, "cacert") &&
        !pflag_given(&x->flags, "insecure-skip-tls-verify")) {
        as_member_set(x, "cacert", c.ca_file);
        as_member_set(x, "insecure-skip-tls-verify",
                      c.skips_verify ? "true" : "");
    }
    /* Otherwise no certificate is needed, and this user may be unable to read
     * the key. */
    if (!*pflag_text(&x->flags, "cert") &&
        (m.ca_file[0] || m.member_cert_auth)) {
        as_member_set(x, "cert", c.cert_file);
        as_member_set(x, "key", c.key_file);
    }
}
