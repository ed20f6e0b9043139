/*
 * Changes this member's peer URLs in the member list after its address or its
 * scheme has changed, and accepts peers without TLS until all members are known
 * by https:// URLs. Also restores what a copy of this member has overwritten.
 */
#include <inttypes.h>
#include <stdlib.h>

#include "base/address.h"
#include "base/err.h"
#include "base/log.h"
#include "base/text.h"
#include "neighbours.h"
#include "server/member/node.h"
#include "server/membership/membership.h"
#include "server/membership/publish.h"
#include "server/peers/fetch.h"

enum { REQUEST_TIMEOUT_MS = 2000, LOG_INTERVAL_MS = 60000 };

static void move_on_changed(void *ctx, int err)
{
    struct node *n = ctx;
    n->host.move.is_under_way = false;
    if (err && err != ERR_CLOSED) {
        log_warn("failed to update this member's peer URLs in the cluster",
                 LOG_ID("local-member-id", n->id), LOG_ERR(err));
    }
}

static void move_propose_urls(struct node *n)
{
    const struct url_list *own = &n->config->initial_advertise_peer_urls;
    const struct member *self = members_find(&n->members, n->id);
    char *urls[CONFIG_URLS_MAX];
    memcpy(urls, own->urls, own->count * sizeof *urls);
    qsort(urls, own->count, sizeof *urls, text_order);
    log_info("this member's address has changed; updating its peer URLs in the "
             "member list",
             LOG_ID("local-member-id", n->id),
             LOG_STR("from", self->peer_urls[0]), LOG_STR("to", own->text));
    api_set_urls(n->api, n->id, urls, own->count, move_on_changed, n);
}

/* The last response decides: the old URL must not lead to another process with
 * this member's data, and other members must accept TLS if the new URL needs
 * it. */
static void move_end_request(struct node *n)
{
    if (--n->host.move.requests_left) {
        return;
    }
    if (n->host.move.is_refused || n->stopping ||
        members_find(&n->members, n->id) == NULL) {
        n->host.move.is_under_way = false;
    } else {
        move_propose_urls(n);
    }
}

static bool move_may_log(struct node *n)
{
    uint64_t *logged_ms = &n->host.move.logged_ms;
    uint64_t now = loop_now_ms(n->loop);
    bool is_due = *logged_ms == 0 || now - *logged_ms >= LOG_INTERVAL_MS;
    *logged_ms = is_due ? now : *logged_ms;
    return is_due;
}

static void move_on_old_url(void *ctx, int err, int status,
                            const char *cluster_id, struct slice body)
{
    struct node *n = ctx;
    struct formation_report r;
    if (err == 0 && status == 200 && formation_report_decode(body, &r) == 0) {
        if (r.member_id == n->id && r.process != n->host.process &&
            r.members.cluster_id == n->cluster_id) {
            n->host.move.is_refused = true;
            if (move_may_log(n)) {
                log_error(
                    "another process is running as this member at its previous "
                    "address",
                    LOG_ID("local-member-id", n->id),
                    LOG_ID("cluster-id", n->cluster_id),
                    LOG_STR("what-to-do", "stop one of the two, delete its "
                                          "data directory, and restart it"));
            }
        }
        formation_report_release(&r);
    }
    move_end_request(n);
}

static void move_on_tls(void *ctx, int err, int status, const char *cluster_id,
                        struct slice body)
{
    struct node *n = ctx;
    n->host.move.is_refused |= err != 0;
    move_end_request(n);
}

static void move_send(struct node *n, const char *text, bool uses_tls,
                      const char *path,
                      void (*done)(void *ctx, int err, int status,
                                   const char *cluster_id, struct slice body))
{
    char *changed = mem_printf("https://%s", url_place(text));
    n->host.move.requests_left += node_get(n, uses_tls ? changed : text, path,
                                           REQUEST_TIMEOUT_MS, done, n);
    free(changed);
}

static bool move_is_plain(const struct member *m)
{
    for (uint32_t i = 0; i < m->peer_url_count; i++) {
        if (strncmp(m->peer_urls[i], "http:", 5) == 0) {
            return true;
        }
    }
    return false;
}

static bool move_has_moved(const struct node *n, const struct member *m)
{
    const struct url_list *own = &n->config->initial_advertise_peer_urls;
    for (uint32_t i = 0; i < own->count; i++) {
        if (!member_has_url(m, own->urls[i])) {
            return true;
        }
    }
    return own->count != m->peer_url_count;
}

/* Members that have exchanged their addresses would wait for each other's URL
 * forever. So each first gives up its own, for one that leads nowhere. */
static void move_release_url(struct node *n)
{
    const struct member *self = members_find(&n->members, n->id);
    char *url = mem_printf("%s://moving-%" PRIx64 ".invalid:2380",
                           move_is_plain(self) ? "http" : "https", n->id);
    if (!member_has_url(self, url)) {
        n->host.move.is_under_way = true;
        api_set_urls(n->api, n->id, &url, 1, move_on_changed, n);
    }
    free(url);
}

/* A volume that was moved to another member's host cannot get that member's URL
 * while it is listed. */
static bool move_is_url_taken(struct node *n)
{
    const struct url_list *own = &n->config->initial_advertise_peer_urls;
    const struct member *other = NULL;
    for (uint32_t i = 0; i < n->members.count; i++) {
        const struct member *m = &n->members.list[i];
        other = m->id != n->id && member_has_url(m, own->urls[0]) ? m : other;
    }
    char *const *urls;
    if (other && node_member_urls(n, other, &urls) &&
        urls != other->peer_urls) {
        move_release_url(n);
    } else if (other && move_may_log(n)) {
        char *command = mem_printf("if that member's data is permanently lost, "
                                   "run: cofrectl member remove %" PRIx64,
                                   other->id);
        log_error("this member is running at another member's peer URL",
                  LOG_ID("local-member-id", n->id),
                  LOG_STR("peer-url", own->urls[0]),
                  LOG_STR("what-to-do", command));
        free(command);
    }
    return other != NULL;
}

static void move_begin(struct node *n, const struct member *self)
{
    const struct url_list *own = &n->config->initial_advertise_peer_urls;
    if (move_is_url_taken(n)) {
        return;
    }
    n->host.move.is_under_way = true;
    n->host.move.is_refused = false;
    n->host.move.requests_left = 1; /* released below */
    if (!address_place_equal(self->peer_urls[0], own->urls[0])) {
        move_send(n, self->peer_urls[0], false, PEER_HOST_PATH,
                  move_on_old_url);
    }
    bool needs_tls =
        move_is_plain(self) && strncmp(own->urls[0], "https:", 6) == 0;
    for (uint32_t i = 0; needs_tls && i < n->members.count; i++) {
        const struct member *m = &n->members.list[i];
        struct url url;
        if (m != self && node_member_url(n, m, &url)) {
            move_send(n, url.text, true, "/version", move_on_tls);
        }
    }
    move_end_request(n);
}

static void move_on_new_url(void *ctx, int err, int status,
                            const char *cluster_id, struct slice body)
{
    struct node *n = ctx;
    const struct member *self = members_find(&n->members, n->id);
    struct formation_report r;
    bool is_own = false;
    n->host.move.is_under_way = false;
    if (n->stopping || self == NULL || self->peer_url_count == 0) {
        return;
    }
    if (err == 0 && status == 200 && formation_report_decode(body, &r) == 0) {
        is_own = r.process == n->host.process;
        formation_report_release(&r);
    }
    if (is_own) {
        move_begin(n, self);
    } else if (move_may_log(n)) {
        log_warn(
            "--initial-advertise-peer-urls does not reach this node; keeping "
            "the URL in the member list",
            LOG_STR("advertised", n->config->initial_advertise_peer_urls.text),
            LOG_STR("listed", self->peer_urls[0]),
            LOG_STR("what-to-do",
                    "correct the flag; if only other hosts can reach that URL, "
                    "set it with cofrectl member update"));
    }
}

static void move_check_urls(struct node *n)
{
    const struct url_list *own = &n->config->initial_advertise_peer_urls;
    const struct member *self = members_find(&n->members, n->id);
    if (n->host.move.is_under_way || self == NULL ||
        self->peer_url_count == 0 || !replica_has_leader(n->replica)) {
        return;
    }
    /* Of two copies of a member only one is at the listed URLs, so they do not
     * overwrite each other's name in turn. */
    if (!move_has_moved(n, self)) {
        node_publish_again(n);
        return;
    }
    /* The flag may be stale, because etcd ignores it after the first start. */
    if (address_place_equal(self->peer_urls[0], own->urls[0])) {
        move_begin(n, self);
    } else {
        n->host.move.is_under_way =
            node_get(n, own->urls[0], PEER_HOST_PATH, REQUEST_TIMEOUT_MS,
                     move_on_new_url, n);
    }
}

/* ---- peers without TLS ---- */

/* Until every member is known by an https:// URL, some may still connect
 * without TLS. The URL of a member that has never started may be a typo. */
static void move_set_plain(struct node *n)
{
    bool is_plain = false;
    for (uint32_t i = 0; i < n->members.count; i++) {
        const struct member *m = &n->members.list[i];
        is_plain |=
            m->name[0] && move_is_plain(m) && !n->config->member_cert_auth;
    }
    n->certificates.accepts_plaintext = is_plain;
    const struct url_list *urls = &n->config->listen_peer_urls;
    for (uint32_t i = 0; i < urls->count; i++) {
        if (strncmp(urls->urls[i], "http:", 5) == 0) {
            return; /* the configuration decides */
        }
    }
    for (uint32_t i = 0; i < urls->count; i++) {
        listener_allow_plain(n->listeners.peer[i], is_plain);
    }
}

void node_move_tick(struct node *n)
{
    move_set_plain(n);
    move_check_urls(n);
}
