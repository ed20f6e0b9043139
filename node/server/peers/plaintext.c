/* When members communicate without TLS; see plaintext.h. */
#include "plaintext.h"

#include <stdlib.h>

#include "base/address.h"
#include "base/bug.h"
#include "base/text.h"
#include "findings/findings.h"
#include "server/member/node.h"

static bool plaintext_has_http(char *const *urls, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        if (strncmp(urls[i], "http:", 5) == 0) {
            return true;
        }
    }
    return false;
}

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

bool plaintext_is_listed(const struct member *m)
{
    return plaintext_has_http(m->peer_urls, m->peer_url_count);
}

bool plaintext_has_listener(const struct config *c)
{
    return plaintext_has_http(c->listen_peer_urls.urls,
                              c->listen_peer_urls.count);
}

void plaintext_watch_rollback(struct plaintext_rollback *r,
                              const struct survey_view *view)
{
    const struct plaintext_rollback before = *r;
    *r = (struct plaintext_rollback){0};
    for (uint32_t i = 0; i < view->member_count; i++) {
        const struct survey_member *m = &view->members[i];
        bool has_tls = strncmp(m->peer_url, "https:", 6) == 0;
        bool had_tls = has_tls;
        for (uint32_t k = 0; k < before.tls_count; k++) {
            had_tls |= before.tls_ids[k] == m->id;
        }
        if (had_tls) {
            r->tls_ids[r->tls_count++] = m->id;
            r->is_under_way |=
                !has_tls && m->report && m->report->allows_plaintext;
        }
    }
}

bool plaintext_is_accepted(const struct config *c, const struct members *ms,
                           uint64_t id, bool is_rollback)
{
    bool is_accepted = is_rollback;
    bool follows = c->peer_allow_plaintext || HAS_BUG(MEMBER_PLAINTEXT_SHARED);
    for (uint32_t i = 0; i < ms->count; i++) {
        const struct member *m = &ms->list[i];
        /* The URL of a member that has never started may be a typo. */
        is_accepted |=
            plaintext_is_listed(m) && (m->id == id || (follows && m->name[0]));
    }
    return is_accepted && !c->member_cert_auth;
}

static bool plaintext_may_publish(const struct config *c,
                                  const struct member *self)
{
    const struct url_list *listen = &c->listen_peer_urls;
    if (!plaintext_has_listener(c) &&
        plaintext_has_tls(listen->urls, listen->count)) {
        return false;
    }
    return c->peer_allow_plaintext || plaintext_is_listed(self) ||
           !plaintext_has_tls(self->peer_urls, self->peer_url_count);
}

struct member plaintext_choose_urls(const struct config *c,
                                    const struct member *self)
{
    const struct url_list *own = &c->initial_advertise_peer_urls;
    bool may_publish =
        plaintext_may_publish(c, self) || HAS_BUG(MEMBER_PLAINTEXT_PUBLISHED);
    struct member m = {.peer_urls = mem_alloc(own->count * sizeof(char *))};
    for (uint32_t i = 0; i < own->count; i++) {
        if (may_publish || !plaintext_has_http(&own->urls[i], 1)) {
            m.peer_urls[m.peer_url_count++] = mem_strdup(own->urls[i]);
        } else if (!plaintext_has_tls(own->urls, own->count)) {
            m.peer_urls[m.peer_url_count++] =
                mem_printf("https://%s", address_after_scheme(own->urls[i]));
        }
    }
    qsort(m.peer_urls, m.peer_url_count, sizeof(char *), text_order);
    return m;
}

bool plaintext_may_end(const struct plaintext_poll *poll)
{
    /* Half of the voters may have a quorum with the witness. */
    return poll->plain_count == 0 &&
           poll->tls_voter_count * 2 >= poll->voter_count;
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
