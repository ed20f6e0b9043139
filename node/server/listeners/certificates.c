/*
 * The member's certificates for clients and peers: from files, or self-signed
 * (--auto-tls, --peer-auto-tls). Logs a warning before one expires.
 */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/log.h"
#include "certificates.h"
#include "pki/pki.h"
#include "server/member/node.h"

enum {
    HOSTS_MAX = 2 * CONFIG_URLS_MAX,
    DAY_S = 24 * 3600,
    WARNING_DAYS = 30,
};

/* ---- self-signed certificates ---- */

/* Host names for a certificate: clients check the advertised ones, while etcd
 * uses only those of the listeners. */
static uint32_t certificates_list_hosts(const struct url_list *const lists[2],
                                        struct url urls[HOSTS_MAX],
                                        const char *ret_hosts[HOSTS_MAX])
{
    uint32_t count = 0;
    for (int i = 0; i < 2; i++) {
        for (uint32_t k = 0; k < lists[i]->count; k++) {
            struct url *u = &urls[count];
            if (url_parse(lists[i]->urls[k], u) == 0 && !u->is_unix &&
                u->address.host[0]) {
                ret_hosts[count++] = u->address.host;
            }
        }
    }
    return count;
}

/* Creates or renews a self-signed certificate, and sets its files. */
static int certificates_make_own(const struct config *c, bool is_peer,
                                 struct tls_config *ret_files, struct buf *why)
{
    struct url urls[HOSTS_MAX];
    const char *hosts[HOSTS_MAX];
    const struct url_list *const lists[2] = {
        is_peer ? &c->listen_peer_urls : &c->listen_client_urls,
        is_peer ? &c->initial_advertise_peer_urls : &c->advertise_client_urls};
    uint32_t count = certificates_list_hosts(lists, urls, hosts);
    char *dir =
        mem_printf("%s/fixtures/%s", c->data_dir, is_peer ? "peer" : "client");
    int err = c->is_dry_run
                  ? 0
                  : pki_self_signed(dir, hosts, count,
                                    (uint32_t)c->self_signed_cert_validity,
                                    is_peer, why);
    ret_files->cert_file = mem_printf("%s/cert.pem", dir);
    ret_files->key_file = mem_printf("%s/key.pem", dir);
    free(dir);
    return err;
}

static void certificates_release_own(struct tls_config *files)
{
    free((void *)(uintptr_t)files->cert_file);
    free((void *)(uintptr_t)files->key_file);
}

/* ---- TLS settings ---- */

static void certificates_log_error(const struct node *n, const char *flags,
                                   const struct buf *why)
{
    log_error("cannot use the TLS certificates",
              LOG_SLICE("error", buf_slice(why)), LOG_STR("flags", flags),
              LOG_STR("name", n->config->name), LOG_UINT("user-id", geteuid()));
}

static bool certificates_has_certificate(const struct config_tls *t)
{
    return t->cert_file[0] || t->key_file[0];
}

/* Whether the certificate is self-signed. */
static bool certificates_is_own(const struct config_tls *t)
{
    return t->auto_tls && !certificates_has_certificate(t);
}

static int certificates_read_client_side(struct node *n, struct buf *why)
{
    const struct config *c = n->config;
    const struct config_tls *t = &c->client_tls;
    bool own = certificates_is_own(t);
    struct tls_config tc = {
        .is_server = true,
        .cert_file = t->cert_file,
        .key_file = t->key_file,
        .ciphers = c->cipher_suites,
        .min_version = c->tls_min_version,
        .max_version = c->tls_max_version,
    };
    if (!own) {
        tc.ca_file = t->trusted_ca_file;
        tc.revoked_file = t->crl_file;
        tc.allowed_names = t->allowed_hostname;
        tc.requires_certificate = t->client_cert_auth || t->trusted_ca_file[0];
        if (c->member_cert_auth) {
            tc.ca_file = c->peer_tls.trusted_ca_file;
            tc.revoked_file =
                t->crl_file[0] ? t->crl_file : c->peer_tls.crl_file;
            tc.member_names = c->peer_tls.allowed_hostname;
            tc.member_common_names = c->peer_tls.allowed_cn;
        }
        return certificates_has_certificate(t)
                   ? tls_new(&tc, &n->certificates.client, why)
                   : 0;
    }
    int err = certificates_make_own(c, false, &tc, why);
    err = err ? err : tls_new(&tc, &n->certificates.client, why);
    certificates_release_own(&tc);
    return err;
}

/* The names in --initial-cluster, separated by commas. A client certificate
 * with such a name is a member's, unless its CA also certifies users: then the
 * list is empty. The caller frees it. */
static char *certificates_list_members(const struct node *n)
{
    const struct config *c = n->config;
    bool has_own_ca = c->peer_tls.trusted_ca_file[0] &&
                      !n->certificates.shares_ca &&
                      !pki_file_is_signed_by(c->peer_tls.trusted_ca_file,
                                             c->client_tls.trusted_ca_file);
    const char *list = has_own_ca ? c->initial_cluster : "";
    struct buf names = BUF_INIT(SIZE_MAX);
    struct slice entry;
    while (endpoint_next(&list, &entry)) {
        const uint8_t *end = memchr(entry.data, '=', entry.size);
        buf_append(&names, entry.data, end ? (size_t)(end - entry.data) : 0);
        buf_append_byte(&names, ',');
    }
    return buf_detach_text(&names);
}

/* The same settings for both directions, except the check of the address: only
 * the accepting side checks it. */
static int certificates_read_peer_side(struct node *n, struct buf *why)
{
    const struct config *c = n->config;
    const struct config_tls *t = &c->peer_tls;
    bool own = certificates_is_own(t);
    struct tls_config tc = {
        .is_server = true,
        .is_http1 = true,
        .cert_file = t->cert_file,
        .key_file = t->key_file,
        .ciphers = c->cipher_suites,
        .min_version = c->tls_min_version,
        .max_version = c->tls_max_version,
    };
    int err = own ? certificates_make_own(c, true, &tc, why) : 0;
    struct tls_config made = tc;
    char *members = certificates_list_members(n);
    if (!own) {
        tc.ca_file = t->trusted_ca_file;
        tc.revoked_file = t->crl_file;
        tc.allowed_names = t->allowed_hostname;
        tc.allowed_common_names = t->allowed_cn;
        tc.requires_certificate = t->client_cert_auth || t->trusted_ca_file[0];
        tc.checks_address = !t->skip_client_san_verification;
        /* Members that connect with a separate certificate look like clients.
         */
        tc.rejects_clients = !t->client_cert_file[0] && !config_names_peers(c);
        tc.exempt_common_names = members;
    }
    if (err == 0 && tc.cert_file[0] && n->certificates.peer == NULL) {
        err = tls_new(&tc, &n->certificates.peer, why);
    }
    tc.is_server = tc.checks_address = tc.rejects_clients = false;
    tc.skips_verify = own;
    if (c->peer_domain && !t->trusted_ca_file[0]) {
        tc.domain = c->peer_domain;
        tc.requires_domain = n->certificates.is_discovered;
    }
    if (t->client_cert_file[0] || t->client_key_file[0]) {
        tc.cert_file = t->client_cert_file;
        tc.key_file = t->client_key_file;
    }
    err = err ? err : tls_new(&tc, &n->certificates.dial, why);
    if (own) {
        certificates_release_own(&made);
    }
    free(members);
    return err;
}

/* ---- expiry ---- */

enum { CERTIFICATES_MAX = 3 };

static uint32_t certificates_list(struct node *n,
                                  struct node_certificate ret[CERTIFICATES_MAX])
{
    const struct config *c = n->config;
    uint32_t count = 0;
    if (n->certificates.client) {
        ret[count++] = (struct node_certificate){
            certificates_is_own(&c->client_tls) ? "--auto-tls" : "--cert-file",
            tls_expires_s(n->certificates.client)};
    }
    if (n->certificates.peer) {
        ret[count++] = (struct node_certificate){
            certificates_is_own(&c->peer_tls) ? "--peer-auto-tls"
                                              : "--peer-cert-file",
            tls_expires_s(n->certificates.peer)};
    }
    if (n->certificates.dial && c->peer_tls.client_cert_file[0]) {
        ret[count++] = (struct node_certificate){
            "--peer-client-cert-file", tls_expires_s(n->certificates.dial)};
    }
    return count;
}

struct node_certificate node_first_expiry(struct node *n)
{
    struct node_certificate all[CERTIFICATES_MAX], first = {NULL, INT64_MAX};
    for (uint32_t i = certificates_list(n, all); i-- > 0;) {
        first = all[i].expiry_s <= first.expiry_s ? all[i] : first;
    }
    return first;
}

static void certificates_warn_expiry(const struct node_certificate *it)
{
    int64_t left_s = it->expiry_s - clock_unix_s();
    if (left_s >= WARNING_DAYS * (int64_t)DAY_S) {
        return;
    }
    log_warn(
        left_s > 0 ? "a certificate expires soon" : "a certificate has expired",
        LOG_STR("flag", it->flag), LOG_INT("days-left", left_s / DAY_S),
        LOG_STR(
            "what-to-do",
            "replace the certificate file; it is reloaded without a restart"));
}

/* Renews self-signed certificates that expire soon. */
static void certificates_renew_own(void *ctx)
{
    const struct node *n = ctx;
    const struct config *c = n->config;
    for (int is_peer = 0; is_peer < 2; is_peer++) {
        struct buf why = BUF_INIT(CONFIG_WHY_MAX);
        struct tls_config files = {0};
        bool is_used = is_peer ? n->certificates.peer : n->certificates.client;
        if (is_used &&
            certificates_is_own(is_peer ? &c->peer_tls : &c->client_tls)) {
            if (certificates_make_own(c, is_peer, &files, &why) != 0) {
                certificates_log_error(
                    n, is_peer ? "--peer-auto-tls" : "--auto-tls", &why);
            }
            certificates_release_own(&files);
        }
        buf_release(&why);
    }
}

static void certificates_on_renewed(void *ctx)
{
    struct node_certificate all[CERTIFICATES_MAX];
    uint32_t count = certificates_list(ctx, all);
    for (uint32_t i = 0; i < count; i++) {
        certificates_warn_expiry(&all[i]);
    }
}

static void certificates_on_day(void *ctx)
{
    struct node *n = ctx;
    loop_offload(n->loop, certificates_renew_own, certificates_on_renewed, n);
}

static void certificates_put_expiry(struct buf *out, struct tls *t,
                                    const char *side)
{
    if (t) {
        buf_printf(out,
                   "cofre_certificate_expiry_timestamp_seconds{side=\"%s\"} "
                   "%" PRId64 "\n",
                   side, tls_expires_s(t));
    }
}

void node_metrics_certificates(struct node *n, struct buf *out)
{
    if (n->certificates.client || n->certificates.peer) {
        metric_head(out, "gauge", "cofre_certificate_expiry_timestamp_seconds",
                    "Expiry time of the member's certificate, in seconds since "
                    "the Unix epoch.");
        certificates_put_expiry(out, n->certificates.client, "client");
        certificates_put_expiry(out, n->certificates.peer, "peer");
    }
}

/* ---- interface ---- */

static bool certificates_are_needed(const struct url_list *l)
{
    struct url u;
    for (uint32_t i = 0; i < l->count; i++) {
        if (url_parse(l->urls[i], &u) == 0 && u.tls) {
            return true;
        }
    }
    return false;
}

int node_read_certificates(struct node *n)
{
    const struct config *c = n->config;
    struct buf why = BUF_INIT(CONFIG_WHY_MAX);
    const char *flags = "--cert-file, --key-file, --trusted-ca-file, "
                        "--client-crl-file, --auto-tls";
    n->certificates.shares_ca = pki_file_is_signed_by(
        c->client_tls.trusted_ca_file, c->peer_tls.trusted_ca_file);
    int err = certificates_read_client_side(n, &why);
    if (err == 0 && (certificates_has_certificate(&c->peer_tls) ||
                     certificates_are_needed(&c->listen_peer_urls))) {
        flags = "--peer-cert-file, --peer-key-file, --peer-trusted-ca-file, "
                "--peer-crl-file, --peer-auto-tls";
        err = certificates_read_peer_side(n, &why);
    }
    if (err) {
        certificates_log_error(n, flags, &why);
    }
    buf_release(&why);
    n->certificates.timer = timer_new(n->loop, certificates_on_day, n);
    timer_start(n->certificates.timer, 0, DAY_S * UINT64_C(1000));
    return err;
}

/* Read at the first use, because a member without a certificate may have peers
 * with one. */
struct tls *node_dial_tls(void *ctx, const struct url *url)
{
    struct node *n = ctx;
    struct buf why = BUF_INIT(CONFIG_WHY_MAX);
    if (url->tls && n->certificates.dial == NULL &&
        certificates_read_peer_side(n, &why) != 0) {
        certificates_log_error(n, "--peer-trusted-ca-file, --peer-crl-file",
                               &why);
    }
    buf_release(&why);
    return url->tls ? n->certificates.dial : NULL;
}

/* From now on, peers must have a certificate for the domain of the SRV records:
 * a forged record could name any host with a certificate of a public CA. Peers
 * that the log names may use their own host names. */
void node_tls_for_discovered(struct node *n)
{
    n->certificates.is_discovered = true;
    tls_unref(n->certificates.dial);
    n->certificates.dial = NULL; /* created again at the next use */
}

void node_release_certificates(struct node *n)
{
    timer_free(n->certificates.timer);
    tls_unref(n->certificates.client);
    tls_unref(n->certificates.peer);
    tls_unref(n->certificates.dial);
}
