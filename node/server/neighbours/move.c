/*
 * Changes this member's peer URLs in the member list after its address or its
 * scheme has changed, and opens or closes its peer port to plaintext as
 * plaintext.h decides. Also restores what a copy of this member has
 * overwritten.
 */
#include <inttypes.h>
#include <stdlib.h>

#include "base/address.h"
#include "base/bug.h"
#include "base/err.h"
#include "base/log.h"
#include "neighbours.h"
#include "server/member/node.h"
#include "server/membership/membership.h"
#include "server/membership/publish.h"
#include "server/peers/fetch.h"
#include "server/peers/plaintext.h"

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

static void move_propose_urls(struct node *n, const struct member *self)
{
    struct member own = plaintext_choose_urls(n->config, self);
    log_info("this member's address has changed; updating its peer URLs in the "
             "member list",
             LOG_ID("local-member-id", n->id),
             LOG_STR("from", self->peer_urls[0]),
             LOG_STR("to", own.peer_urls[0]));
    api_set_urls(n->api, n->id, own.peer_urls, own.peer_url_count,
                 move_on_changed, n);
    member_release(&own);
}

/* The last response decides: the old URL must not lead to another process with
 * this member's data, and other members must accept TLS if the new URL needs
 * it. */
static void move_end_request(struct node *n)
{
    if (--n->host.move.requests_left) {
        return;
    }
    const struct member *self = members_find(&n->members, n->id);
    if (n->host.move.is_refused || !plaintext_may_end(&n->host.move.poll) ||
        n->stopping || self == NULL) {
        n->host.move.is_under_way = false;
    } else {
        move_propose_urls(n, self);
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

/* A request to another member over TLS and, if that fails, at its listed URL.
 */
struct move_probe {
    struct node *node;
    uint64_t id;
    bool is_second;
};

static void move_on_probe(void *ctx, int err, int status,
                          const char *cluster_id, struct slice body)
{
    struct move_probe *p = ctx;
    struct node *n = p->node;
    const struct member *m =
        n->stopping ? NULL : members_find(&n->members, p->id);
    struct url url;
    if (m && !p->is_second && err == 0) {
        n->host.move.poll.tls_voter_count += !m->is_learner;
    } else if (m && !p->is_second && node_member_url(n, m, &url)) {
        p->is_second = true;
        node_fetch(n, &url, "GET", "/version", NULL, (struct slice){NULL, 0},
                   REQUEST_TIMEOUT_MS, move_on_probe, p);
        return;
    } else if (m && (err == 0 || node_connected_ms(n, m->id) ||
                     HAS_BUG(MEMBER_PLAINTEXT_AWAITED))) {
        n->host.move.poll.plain_count++;
        if (move_may_log(n)) {
            log_warn("the peer port accepts plaintext until all running "
                     "members have their certificates",
                     LOG_STR("waiting-for", m->name));
        }
    }
    free(p);
    move_end_request(n);
}

static void move_poll_members(struct node *n)
{
    for (uint32_t i = 0; i < n->members.count; i++) {
        const struct member *m = &n->members.list[i];
        struct url url;
        n->host.move.poll.voter_count += !m->is_learner;
        if (m->id == n->id) {
            n->host.move.poll.tls_voter_count += !m->is_learner;
        } else if (node_member_url(n, m, &url)) {
            const struct move_probe probe = {.node = n, .id = m->id};
            url.tls = true;
            n->host.move.requests_left++;
            node_fetch(n, &url, "GET", "/version", NULL,
                       (struct slice){NULL, 0}, REQUEST_TIMEOUT_MS,
                       move_on_probe, mem_dup(&probe, sizeof probe));
        }
    }
}

static bool move_has_moved(const struct member *self, const struct member *own)
{
    for (uint32_t i = 0; i < own->peer_url_count; i++) {
        if (!member_has_url(self, own->peer_urls[i])) {
            return true;
        }
    }
    return own->peer_url_count != self->peer_url_count;
}

/* Members that have exchanged their addresses would wait for each other's URL
 * forever. So each first gives up its own, for one that leads nowhere. */
static void move_release_url(struct node *n)
{
    const struct member *self = members_find(&n->members, n->id);
    char *url = mem_printf("%s://moving-%" PRIx64 ".invalid:2380",
                           plaintext_is_listed(self) ? "http" : "https", n->id);
    if (!member_has_url(self, url)) {
        n->host.move.is_under_way = true;
        api_set_urls(n->api, n->id, &url, 1, move_on_changed, n);
    }
    free(url);
}

/* A volume that was moved to another member's host cannot get that member's URL
 * while it is listed. */
static bool move_is_url_taken(struct node *n, const char *url)
{
    const struct member *other = NULL;
    for (uint32_t i = 0; i < n->members.count; i++) {
        const struct member *m = &n->members.list[i];
        other = m->id != n->id && member_has_url(m, url) ? m : other;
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
                  LOG_ID("local-member-id", n->id), LOG_STR("peer-url", url),
                  LOG_STR("what-to-do", command));
        free(command);
    }
    return other != NULL;
}

static void move_begin(struct node *n, const struct member *self)
{
    struct member own = plaintext_choose_urls(n->config, self);
    if (!move_is_url_taken(n, own.peer_urls[0])) {
        n->host.move.is_under_way = true;
        n->host.move.is_refused = false;
        n->host.move.poll = (struct plaintext_poll){0};
        n->host.move.requests_left = 1; /* released below */
        if (!address_place_equal(self->peer_urls[0], own.peer_urls[0])) {
            n->host.move.requests_left +=
                node_get(n, self->peer_urls[0], PEER_HOST_PATH,
                         REQUEST_TIMEOUT_MS, move_on_old_url, n);
        }
        if (plaintext_is_listed(self) && !plaintext_is_listed(&own)) {
            move_poll_members(n);
        }
        move_end_request(n);
    }
    member_release(&own);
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

static void move_check_urls(struct node *n, const struct member *self)
{
    struct member own = plaintext_choose_urls(n->config, self);
    if (!move_has_moved(self, &own)) {
        /* Of two copies of a member only one is at the listed URLs, so they do
         * not overwrite each other's name in turn. */
        node_publish_again(n);
    } else if (address_place_equal(self->peer_urls[0], own.peer_urls[0])) {
        move_begin(n, self);
    } else {
        /* The flag may be stale, because etcd ignores it after the first start.
         */
        n->host.move.is_under_way =
            node_get(n, own.peer_urls[0], PEER_HOST_PATH, REQUEST_TIMEOUT_MS,
                     move_on_new_url, n);
    }
    member_release(&own);
}

/* ---- peers without TLS ---- */

static void move_set_plain(struct node *n)
{
    const struct config *c = n->config;
    bool is_accepted = plaintext_is_accepted(c, &n->members, n->id,
                                             n->host.rollback.is_under_way);
    n->certificates.accepts_plaintext = is_accepted;
    if (plaintext_has_listener(c)) {
        return; /* the listeners stay as configured */
    }
    for (uint32_t i = 0; i < c->listen_peer_urls.count; i++) {
        listener_allow_plain(n->listeners.peer[i], is_accepted);
    }
}

void node_move_tick(struct node *n)
{
    const struct member *self = members_find(&n->members, n->id);
    move_set_plain(n);
    if (!n->host.move.is_under_way && self && self->peer_url_count &&
        replica_has_leader(n->replica)) {
        move_check_urls(n, self);
    }
}
