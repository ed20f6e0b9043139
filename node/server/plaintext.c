/* Members whose TLS settings for peers were removed; see plaintext.h. */
#include "plaintext.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/log.h"
#include "internal.h"

static bool plaintext_has_tls(char *const *urls, uint32_t count)
{
    struct url url;
    for (uint32_t i = 0; i < count; i++) {
        if (url_parse(urls[i], &url) == 0 && url.tls) {
            return true;
        }
    }
    return false;
}

static bool plaintext_is_configured(const struct config *c)
{
    const struct url_list *own = &c->initial_advertise_peer_urls;
    const struct url_list *listen = &c->listen_peer_urls;
    return !plaintext_has_tls(own->urls, own->count) &&
           !plaintext_has_tls(listen->urls, listen->count);
}

bool node_dials_plaintext(const struct node *n)
{
    return n->config->peer_allow_plaintext &&
           plaintext_is_configured(n->config);
}

bool node_log_missing_tls(const struct node *n)
{
    const struct member *self = members_find(&n->members, n->id);
    if (self == NULL || !plaintext_is_configured(n->config) ||
        !plaintext_has_tls(self->peer_urls, self->peer_url_count)) {
        return false;
    }
    char *remedy =
        n->config->peer_allow_plaintext
            ? mem_printf("start the other members without TLS, too; or, while "
                         "they have a leader, run on one of them: cofrectl "
                         "member update %" PRIx64 " --peer-urls=%s",
                         n->id, n->config->initial_advertise_peer_urls.text)
            : mem_strdup("restore its TLS settings; or, to turn TLS off, start "
                         "each member with ETCD_PEER_ALLOW_PLAINTEXT=true");
    log_warn("this member has no leader, because the cluster uses TLS between "
             "members, and this one was started without it",
             LOG_STR("listed-peer-url", self->peer_urls[0]),
             LOG_STR("what-to-do", remedy));
    free(remedy);
    return true;
}
