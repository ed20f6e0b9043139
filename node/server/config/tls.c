/* Checks the TLS flags. certificates.c reads the files. */
#include <stdlib.h>

#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "internal.h"
#include "net/net.h"

/* 2 for "TLS1.2"; 0: not set; -1: invalid. */
static int config_tls_minor_of(const char *version)
{
    return version[0] == '\0'               ? 0
           : strcmp(version, "TLS1.2") == 0 ? 2
           : strcmp(version, "TLS1.3") == 0 ? 3
                                            : -1;
}

static int config_tls_check_versions(const struct config *c, struct buf *why)
{
    const char *min_text = c->tls_min_version, *max_text = c->tls_max_version;
    int min = config_tls_minor_of(min_text),
        max = config_tls_minor_of(max_text);
    if (min < 0 || max < 0) {
        buf_printf(why,
                   "unexpected TLS version \"%s\" (must be one of: TLS1.2, "
                   "TLS1.3)",
                   min < 0 ? min_text : max_text);
    } else if (max && min > max) {
        buf_printf(why, "min version (%s) is greater than max version (%s)",
                   min_text, max_text);
    } else if (min == 3 && c->cipher_suites[0]) {
        buf_append_str(why, "cipher suites cannot be configured when only "
                            "TLS1.3 is enabled");
    } else {
        return 0;
    }
    return ERR_INVALID;
}

static bool config_tls_is_tls_url(const char *text)
{
    struct url u;
    return url_parse(text, &u) == 0 && u.tls;
}

static bool config_tls_has_certificate(const struct config_tls *t)
{
    return t->cert_file[0] || t->key_file[0];
}

/* Whether any TLS setting is given for this side. */
static bool config_tls_is_configured(const struct config_tls *t)
{
    bool is_restricted = t->trusted_ca_file[0] || t->crl_file[0] ||
                         t->allowed_hostname[0] ||
                         (t->allowed_cn && t->allowed_cn[0]);
    return config_tls_has_certificate(t) || t->auto_tls ||
           t->client_cert_auth || is_restricted;
}

static void config_tls_secure_url(struct url_list *l)
{
    struct buf why = BUF_INIT(CONFIG_WHY_MAX);
    char *text = mem_printf("https%s", l->text + strlen("http"));
    struct url_list secure;
    if (config_parse_urls(text, &secure, &why) == 0) {
        url_list_release(l);
        *l = secure;
    }
    free(text);
    buf_release(&why);
}

/*
 * etcd serves its default URLs, http://localhost:2379 and :2380, without TLS,
 * even if certificates are configured. In cofre, a side with any TLS setting is
 * served without TLS only if its URL is given explicitly as http://. If there
 * is no certificate for the default URL, config_check_tls() prevents the start.
 */
void config_secure_defaults(struct config *c)
{
    if (c->listen_client_urls.is_default &&
        config_tls_is_configured(&c->client_tls)) {
        config_tls_secure_url(&c->listen_client_urls);
        if (c->advertise_client_urls.is_default) {
            config_tls_secure_url(&c->advertise_client_urls);
        }
        log_warn("TLS is configured, so the default client URL uses TLS; to "
                 "listen without TLS, set --listen-client-urls",
                 LOG_STR("client-url", c->listen_client_urls.urls[0]));
    }
    if (c->listen_peer_urls.is_default &&
        config_tls_is_configured(&c->peer_tls)) {
        config_tls_secure_url(&c->listen_peer_urls);
        /* An explicit --initial-cluster has this member's URL, and both must
         * agree. */
        if (c->initial_advertise_peer_urls.is_default &&
            !c->initial_cluster[0]) {
            config_tls_secure_url(&c->initial_advertise_peer_urls);
        }
        log_warn("TLS is configured, so the default peer URL uses TLS; to "
                 "listen without TLS, set --listen-peer-urls",
                 LOG_STR("peer-url", c->listen_peer_urls.urls[0]));
    }
}

/* The first two messages for each side are etcd's. */
static void config_tls_warn_plain(const struct config_tls *t, const char *url,
                                  bool is_peer)
{
    const char *key = is_peer ? "peer-url" : "client-url";
    if (config_tls_has_certificate(t) || t->auto_tls) {
        log_warn(is_peer ? "scheme is HTTP while key and cert files are "
                           "present; ignoring key and cert files"
                         : "scheme is http or unix while key and cert files "
                           "are present; ignoring key and cert files",
                 LOG_STR(key, url));
    }
    if (t->client_cert_auth) {
        log_warn(is_peer ? "scheme is HTTP while --peer-client-cert-auth is "
                           "enabled; ignoring client cert auth for this URL"
                         : "scheme is http or unix while --client-cert-auth "
                           "is enabled; ignoring client cert auth for this URL",
                 LOG_STR(key, url));
    }
    if (config_tls_is_configured(t) && !config_tls_has_certificate(t) &&
        !t->auto_tls && !t->client_cert_auth) {
        log_warn("URL scheme does not use TLS; ignoring all TLS settings for "
                 "this URL",
                 LOG_STR(key, url));
    }
}

static int config_tls_check_clients(const struct config_tls *t,
                                    const struct url_list *l, struct buf *why)
{
    for (uint32_t i = 0; i < l->count; i++) {
        if (!config_tls_is_tls_url(l->urls[i])) {
            config_tls_warn_plain(t, l->urls[i], false);
        } else if (!config_tls_has_certificate(t) && !t->auto_tls) {
            buf_printf(why,
                       "TLS key/cert (--cert-file, --key-file) must be "
                       "provided for client url %s with HTTPS scheme",
                       l->urls[i]);
            return ERR_INVALID;
        }
    }
    return 0;
}

static int config_tls_check_metrics(const struct config_tls *t,
                                    const struct url_list *l, struct buf *why)
{
    for (uint32_t i = 0; i < l->count; i++) {
        if (config_tls_is_tls_url(l->urls[i]) &&
            !config_tls_has_certificate(t) && !t->auto_tls) {
            buf_append_str(why, "client TLS key/cert (--cert-file, --key-file) "
                                "must be provided for metrics secure url");
            return ERR_INVALID;
        }
    }
    return 0;
}

static int config_tls_check_peers(const struct config_tls *t,
                                  const struct url_list *l, struct buf *why)
{
    if (t->allowed_cn[0] && t->allowed_hostname[0]) {
        buf_printf(why,
                   "AllowedCN and AllowedHostname are mutually exclusive "
                   "(cn=\"%s\", hostname=\"%s\")",
                   t->allowed_cn, t->allowed_hostname);
        return ERR_INVALID;
    }
    for (uint32_t i = 0; i < l->count; i++) {
        if (!config_tls_is_tls_url(l->urls[i])) {
            config_tls_warn_plain(t, l->urls[i], true);
        } else if (!config_tls_has_certificate(t) && !t->auto_tls) {
            buf_printf(why,
                       "cannot listen on TLS for %s: KeyFile and CertFile are "
                       "not presented (--peer-cert-file and --peer-key-file, "
                       "or --peer-auto-tls)",
                       url_place(l->urls[i]));
            return ERR_INVALID;
        }
    }
    return 0;
}

static bool config_tls_differ(const char *a, const char *b)
{
    return a[0] && b[0] && strcmp(a, b) != 0;
}

/* The client port must not take anyone for a member whom the peer port would
 * reject by CA, name or revocation. */
static int config_tls_check_member_auth(const struct config *c, struct buf *why)
{
    const struct config_tls *client = &c->client_tls, *peer = &c->peer_tls;
    const char *missing =
        !client->cert_file[0]       ? "--cert-file"
        : !peer->trusted_ca_file[0] ? "--peer-trusted-ca-file"
        : !config_names_peers(c)
            ? "--peer-cert-allowed-hostname or --peer-cert-allowed-cn"
        : config_tls_differ(client->trusted_ca_file, peer->trusted_ca_file)
            ? "the same path in --trusted-ca-file and --peer-trusted-ca-file"
        : config_tls_differ(client->crl_file, peer->crl_file)
            ? "the same path in --client-crl-file and --peer-crl-file"
            : NULL;
    if (missing) {
        buf_printf(why, "--member-cert-auth requires %s", missing);
    }
    return missing ? ERR_INVALID : 0;
}

int config_check_tls(const struct config *c, struct buf *why)
{
    int err = config_tls_check_versions(c, why);
    if (err == 0 && c->member_cert_auth) {
        err = config_tls_check_member_auth(c, why);
    }
    if (err == 0) {
        err = config_tls_check_peers(&c->peer_tls, &c->listen_peer_urls, why);
    }
    if (err == 0) {
        err = config_tls_check_clients(&c->client_tls, &c->listen_client_urls,
                                       why);
    }
    if (err == 0) {
        err = config_tls_check_clients(&c->client_tls,
                                       &c->listen_client_http_urls, why);
    }
    return err ? err
               : config_tls_check_metrics(&c->client_tls,
                                          &c->listen_metrics_urls, why);
}
