/* HTTP requests to other members and hosts. Each names this member and its
 * history, so that a host with other data does not act on it. */
#include <inttypes.h>

#include "fetch.h"
#include "plaintext.h"
#include "server/history/history.h"
#include "server/internal.h"

char *node_found_url(const struct node *n, uint64_t id)
{
    for (uint32_t i = 0; i < MEMBERS_MAX; i++) {
        if (n->host.found[i].id == id) {
            return n->host.found[i].url;
        }
    }
    return NULL;
}

bool node_member_url(const struct node *n, const struct member *m,
                     struct url *ret)
{
    if (m == NULL || m->peer_url_count == 0) {
        return false;
    }
    const char *found = node_found_url(n, m->id);
    return url_parse(found ? found : m->peer_urls[0], ret) == 0;
}

struct peer_exchange *node_fetch(struct node *n, const struct url *url,
                                 const char *method, const char *path,
                                 const char *content_type, struct slice body,
                                 uint64_t timeout_ms, node_fetch_done *done,
                                 void *ctx)
{
    char from[24];
    struct url to = *url;
    to.tls = to.tls && !node_dials_plaintext(n);
    struct peer_exchange *x =
        peer_fetch(n->loop, &to, node_dial_tls(n, &to), method, path,
                   content_type, body, timeout_ms, done, ctx);
    snprintf(from, sizeof from, "%" PRIx64, n->id);
    peer_fetch_field(x, PEER_FROM_FIELD, from);
    peer_fetch_field(x, PEER_HISTORY_FIELD, node_history_text(n));
    return x;
}

bool node_get(struct node *n, const char *peer_url, const char *path,
              uint64_t timeout_ms, node_fetch_done *done, void *ctx)
{
    struct url url;
    if (url_parse(peer_url, &url) != 0) {
        return false;
    }
    node_fetch(n, &url, "GET", path, NULL, (struct slice){NULL, 0}, timeout_ms,
               done, ctx);
    return true;
}
