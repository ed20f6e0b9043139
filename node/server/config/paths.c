/* What the settings need that only root may have. */
#include <stdlib.h>
#include <string.h>

#include "internal.h"
#include "net/net.h"

static bool paths_urls_need_root(const struct url_list *l)
{
    for (uint32_t i = 0; i < l->count; i++) {
        struct url u;
        if (config_parse_listen_url(l->urls[i], &u) == 0 &&
            net_address_may_need_root(&u.address)) {
            return true;
        }
    }
    return false;
}

static bool paths_tls_has_files(const struct config_tls *t)
{
    return t->cert_file[0] || t->trusted_ca_file[0] || t->crl_file[0];
}

static bool paths_variables_name_files(void)
{
    static const char *const names[] = {"COFRE_RESTORE", "NOTIFY_SOCKET",
                                        "SSL_CERT_DIR", "SSL_CERT_FILE"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        const char *value = getenv(names[i]);
        if (value && value[0]) {
            return true;
        }
    }
    return false;
}

bool config_may_need_root(const struct config *c)
{
    return c->has_file || c->has_log_file || c->auth_file[0] ||
           c->feature_needs_root || paths_variables_name_files() ||
           strstr(c->auth_token, "key=") ||
           paths_tls_has_files(&c->client_tls) ||
           paths_tls_has_files(&c->peer_tls) ||
           paths_urls_need_root(&c->listen_client_urls) ||
           paths_urls_need_root(&c->listen_client_http_urls) ||
           paths_urls_need_root(&c->listen_metrics_urls) ||
           paths_urls_need_root(&c->listen_peer_urls);
}
