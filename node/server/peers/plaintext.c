/* Members whose TLS settings for peers were removed; see plaintext.h. */
#include "plaintext.h"

#include "server/member/node.h"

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

bool node_lacks_peer_tls(const struct node *n)
{
    const struct member *self = members_find(&n->members, n->id);
    return self && plaintext_is_configured(n->config) &&
           plaintext_has_tls(self->peer_urls, self->peer_url_count);
}
