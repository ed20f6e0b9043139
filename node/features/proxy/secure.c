/* Reads the certificates of the proxy's sides, see secure.h. */
#include "secure.h"

#include <stdlib.h>

#include "base/err.h"
#include "base/log.h"
#include "pki/pki.h"

enum { WHY_MAX = 4096 };

static bool proxy_secure_is_given(const struct tls_config *c)
{
    return c->cert_file[0] || c->key_file[0] || c->ca_file[0];
}

/* ---- towards the members ---- */

/* A member with --client-cert-auth authenticates the common name of the proxy's
 * certificate as a user, and every client without a token would act as that
 * user. */
static int open_members(struct secure *s, const struct tls_config *given,
                        struct buf *why)
{
    struct tls_config c = *given;
    c.refuses_common_name = true;
    s->prefers_tls = proxy_secure_is_given(given) || given->skips_verify;
    int err = tls_new(&c, &s->members, why);
    c.is_http1 = true;
    return err ? err : tls_new(&c, &s->members_pages, why);
}

/* ---- towards the clients ---- */

/* Clients check the advertised name; etcd's own certificate has that of the
 * listener. */
static int make_certificate(const struct proxy_config *c, const char *folder,
                            struct buf *why)
{
    const char *const hosts[] = {c->listen.host, c->advertise_url.address.host};
    return pki_self_signed(folder, hosts, hosts[1][0] ? 2 : 1,
                           c->certificate_years, false, why);
}

static int refuse_without_pair(const char *listen, struct buf *why)
{
    buf_printf(why,
               "cannot listen on TLS for %s: KeyFile and CertFile are not "
               "presented (--cert-file and --key-file, or --auto-tls)",
               listen);
    return ERR_INVALID;
}

static int proxy_secure_open_listener(struct secure *s,
                                      const struct proxy_config *c,
                                      const struct tls_config *files,
                                      struct buf *why)
{
    /* The connection goes to the proxy itself, so the name is not checked. */
    const struct tls_config advertised = {.cert_file = files->cert_file,
                                          .key_file = files->key_file,
                                          .skips_verify = true};
    /* A revocation list also requires TLS. */
    bool is_plain = !proxy_secure_is_given(files) && !files->revoked_file[0];
    int err = 0;
    if (!is_plain && !files->cert_file[0] && !files->key_file[0]) {
        return refuse_without_pair(c->listen_text, why);
    }
    if (is_plain && c->has_metrics && c->metrics.tls) {
        return refuse_without_pair(url_place(c->metrics.text), why);
    }
    if (!is_plain) {
        err = tls_new(files, &s->listener, why);
    }
    bool needs_tls = c->advertise_has_scheme ? c->advertise_url.tls : !is_plain;
    return err || !needs_tls ? err : tls_new(&advertised, &s->advertised, why);
}

static char *own_folder(const struct proxy_config *c)
{
    return mem_printf("%s/fixtures/proxy", c->data_dir);
}

static bool has_own(const struct proxy_config *c)
{
    return c->makes_certificate && !proxy_secure_is_given(&c->listener_tls);
}

static int open_own_side(struct secure *s, const struct proxy_config *c,
                         struct buf *why)
{
    struct tls_config files = c->listener_tls;
    if (!has_own(c)) {
        return proxy_secure_open_listener(s, c, &files, why);
    }
    char *folder = own_folder(c);
    char *cert = mem_printf("%s/cert.pem", folder);
    char *key = mem_printf("%s/key.pem", folder);
    files.cert_file = cert;
    files.key_file = key;
    int err = make_certificate(c, folder, why);
    if (err == 0) {
        err = proxy_secure_open_listener(s, c, &files, why);
    }
    free(folder);
    free(cert);
    free(key);
    return err;
}

/* ---- interface ---- */

int secure_open(struct secure *s, const struct proxy_config *c)
{
    struct buf why = BUF_INIT(WHY_MAX);
    int err = open_own_side(s, c, &why);
    const char *what = "failed to create TLS listener";
    if (err == 0) {
        err = open_members(s, &c->members_tls, &why);
        what = "cannot use the certificates for the members";
    }
    if (err) {
        log_error(what, LOG_SLICE("error", buf_slice(&why)));
    }
    buf_release(&why);
    return err;
}

void secure_renew(const struct proxy_config *c)
{
    if (has_own(c)) {
        struct buf why = BUF_INIT(WHY_MAX);
        char *folder = own_folder(c);
        if (make_certificate(c, folder, &why) != 0) {
            log_error("cannot renew the certificate of --auto-tls",
                      LOG_SLICE("error", buf_slice(&why)));
        }
        free(folder);
        buf_release(&why);
    }
}

void secure_close(struct secure *s)
{
    tls_unref(s->members);
    tls_unref(s->members_pages);
    tls_unref(s->listener);
    tls_unref(s->advertised);
}
