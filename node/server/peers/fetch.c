/* HTTP requests to other members and hosts. Each names this member and its
 * history, so that a host with other data does not act on it. */
#include <inttypes.h>

#include "fetch.h"
#include "plaintext.h"
#include "server/history/history.h"
#include "server/listeners/certificates.h"
#include "server/member/node.h"

uint32_t node_member_urls(const struct node *n, const struct member *m,
                          char *const **ret_urls)
{
    for (uint32_t i = 0; i < MEMBERS_MAX; i++) {
        if (n->host.found[i].id == m->id) {
            *ret_urls = &n->host.found[i].url;
            return 1;
        }
    }
    *ret_urls = m->peer_urls;
    return m->peer_url_count;
}

bool node_member_url(const struct node *n, const struct member *m,
                     struct url *ret)
{
    char *const *urls;
    uint32_t count = m ? node_member_urls(n, m, &urls) : 0;
    const struct url *in_use =
        count > 1 && n->peers ? peer_url_in_use(n->peers, m->id) : NULL;
    if (in_use) {
        *ret = *in_use;
        return true;
    }
    return count && url_parse(urls[0], ret) == 0;
}

struct peer_exchange *node_fetch_with(struct node *n, struct peer_pool *pool,
                                      const struct url *url, const char *method,
                                      const char *path,
                                      const char *content_type,
                                      struct slice body, uint64_t timeout_ms,
                                      peer_fetch_done *done, void *ctx)
{
    char from[24];
    struct url to = *url;
    to.tls = to.tls && !node_dials_plaintext(n);
    struct peer_exchange *x =
        peer_fetch(n->loop, pool, &to, node_dial_tls(n, &to), method, path,
                   content_type, body, timeout_ms, done, ctx);
    snprintf(from, sizeof from, "%" PRIx64, n->id);
    peer_fetch_field(x, PEER_FROM_FIELD, from);
    peer_fetch_field(x, PEER_HISTORY_FIELD, node_history_text(n));
    return x;
}

struct peer_exchange *node_fetch(struct node *n, const struct url *url,
                                 const char *method, const char *path,
                                 const char *content_type, struct slice body,
                                 uint64_t timeout_ms, peer_fetch_done *done,
                                 void *ctx)
{
    return node_fetch_with(n, NULL, url, method, path, content_type, body,
                           timeout_ms, done, ctx);
}

bool node_get(struct node *n, const char *peer_url, const char *path,
              uint64_t timeout_ms, peer_fetch_done *done, void *ctx)
{
    struct url url;
    if (url_parse(peer_url, &url) != 0) {
        return false;
    }
    node_fetch(n, &url, "GET", path, NULL, (struct slice){NULL, 0}, timeout_ms,
               done, ctx);
    return true;
}

struct peer_exchange *node_ask_member(struct node *n, const struct member *m,
                                      const char *method, const char *path,
                                      const char *content_type,
                                      struct slice body, uint64_t timeout_ms,
                                      peer_fetch_done *done, void *ctx)
{
    struct url url;
    return node_member_url(n, m, &url)
               ? node_fetch(n, &url, method, path, content_type, body,
                            timeout_ms, done, ctx)
               : NULL;
}
