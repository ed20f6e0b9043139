/*
 * --initial-cluster-state=auto, while the node runs.
 *
 * Changes this member's peer URLs in the member list after its address or its
 * scheme has changed, and accepts peers without TLS until all members are known
 * by https:// URLs.
 *
 * Finds expected hosts that belong to a cluster of their own. If only one of
 * the two clusters was ever written to, the other one gives way: its node
 * restarts, sets its data aside, and joins. Otherwise nothing is changed, and
 * the log names both clusters.
 */
#include <inttypes.h>
#include <stdlib.h>
#include <time.h>

#include "base/err.h"
#include "base/log.h"
#include "base/text.h"
#include "server/history/history.h"
#include "server/internal.h"
#include "server/membership/membership.h"
#include "server/notes/times.h"
#include "server/peers/fetch.h"
#include "server/start/boot.h"
#include "server/start/state.h"

enum {
    TICK_MS = 1000,
    REQUEST_TIMEOUT_MS = 2000,
    /* Hosts that do not answer get a request every tick in the first minute,
       then every POLL_MS. */
    POLL_SOON_MS = 60000,
    POLL_MS = 15000,
    LOG_INTERVAL_MS = 60000,
    WHY_MAX = 512,
};

struct neighbour {
    struct node *node;
    const struct member *host; /* an element of `expected` */
    bool is_asked;
    enum formation_relation relation; /* result of the last comparison */
    uint64_t logged_ms;
};

struct node_neighbours {
    struct timer *timer;
    struct members expected; /* --initial-cluster */
    struct neighbour list[MEMBERS_MAX];
    char trouble[WHY_MAX]; /* see node_neighbours_trouble() */
    uint64_t began_ms, polled_ms;
    /* The change of this member's own URLs. */
    struct {
        bool is_under_way;
        uint32_t requests_left;
        bool is_refused; /* an answer forbids the change */
        uint64_t logged_ms;
    } move;
};

/* ---- the report of this host ---- */

bool node_was_written(const struct node *n)
{
    return n->store.mvcc == NULL || n->host.log_was_written ||
           mvcc_revision(n->store.mvcc) > 1 ||
           auth_revision(apply_auth(n->store.apply)) > 1;
}

/* The list of members is borrowed. */
static struct formation_report neighbours_own_report(struct node *n)
{
    const struct times *t = node_times(n);
    struct times_span last = {0};
    if (t && times_revision(t)) {
        times_of(t, times_revision(t), &last);
    }
    struct formation_report r = {
        .state = FORMATION_MEMBER,
        .process = n->host.process,
        .volume = n->state.volume,
        .founders = n->state.founders,
        .member_id = n->id,
        .knows_histories = true,
        .history = n->state.history,
        .members = *node_known_members(n),
        .has_leader = replica_has_leader(n->replica),
        .was_written = node_was_written(n),
        .revision = n->store.mvcc ? mvcc_revision(n->store.mvcc) : 0,
        .restored_revision = n->state.restored_revision,
        .changed_s = last.to_s,
    };
    r.members.cluster_id = n->cluster_id;
    return r;
}

void node_host_answer(struct node *n, struct peer_request *rq)
{
    struct buf json = BUF_INIT(SIZE_MAX);
    const struct formation_report r = neighbours_own_report(n);
    formation_report_encode(&r, &json);
    peer_answer(rq, 200, "application/json", buf_slice(&json));
    buf_release(&json);
}

/* ---- separate clusters ---- */

static void neighbours_log_conflict(const struct neighbour *o,
                                    const struct formation_report *r)
{
    const struct node *n = o->node;
    char changed[32] = "not known";
    time_t at = r->changed_s;
    struct tm t;
    if (at) {
        strftime(changed, sizeof changed, "%Y-%m-%dT%H:%M:%SZ",
                 gmtime_r(&at, &t));
    }
    log_error("an expected host belongs to a separate cluster, and both "
              "clusters have data",
              LOG_STR("host", o->host->name),
              LOG_ID("its-cluster-id", r->members.cluster_id),
              LOG_ID("its-history-id", r->history.id),
              LOG_INT("its-revision", r->revision),
              LOG_STR("its-last-change", changed),
              LOG_ID("cluster-id", n->cluster_id),
              LOG_ID("history-id", node_history_id(n)),
              LOG_INT("revision", mvcc_revision(n->store.mvcc)),
              LOG_STR("what-to-do",
                      "on each host whose data are to give way, run: "
                      "cofre-recover --join"));
}

static void neighbours_give_way(struct neighbour *o)
{
    struct node *n = o->node;
    log_warn("this node was started apart from an expected host, and its "
             "cluster has no data: restarts to join that of the host",
             LOG_STR("host", o->host->name),
             LOG_ID("cluster-id", n->cluster_id));
    if (node_state_enter(n, LIFECYCLE_YIELDING) == 0) {
        n->restarts = true;
        node_stop(n);
    }
}

const char *node_neighbours_trouble(struct node *n)
{
    struct node_neighbours *all = n->host.neighbours;
    for (uint32_t i = 0; all && i < all->expected.count; i++) {
        enum formation_relation relation = all->list[i].relation;
        if (relation == FORMATION_CONFLICT || relation == FORMATION_COPY) {
            snprintf(all->trouble, sizeof all->trouble,
                     relation == FORMATION_COPY
                         ? "%s runs with a copy of this node's data"
                         : "%s forms a separate cluster, which has data, too",
                     all->list[i].host->name);
            return all->trouble;
        }
    }
    return NULL;
}

bool node_neighbours_lack(const struct node *n, const struct member *m)
{
    const struct node_neighbours *all = n->host.neighbours;
    for (uint32_t i = 0; all && i < all->expected.count; i++) {
        const struct member *host = &all->expected.list[i];
        if (strcmp(host->name, m->name) == 0 ||
            member_has_url(m, host->peer_urls[0])) {
            return false;
        }
    }
    return all && all->expected.count;
}

static void neighbours_compare(struct neighbour *o,
                               const struct formation_report *r)
{
    struct node *n = o->node;
    const struct formation_report own = neighbours_own_report(n);
    uint64_t now = loop_now_ms(n->loop);
    enum formation_relation before = o->relation;
    o->relation = formation_compare(&own, r);
    if (o->relation == FORMATION_YIELDS) {
        neighbours_give_way(o);
    } else if ((o->relation == FORMATION_CONFLICT ||
                o->relation == FORMATION_COPY) &&
               (o->relation != before ||
                now - o->logged_ms >= LOG_INTERVAL_MS)) {
        o->logged_ms = now;
        if (o->relation == FORMATION_COPY) {
            log_error("an expected host runs with a copy of this node's data",
                      LOG_STR("host", o->host->name),
                      LOG_ID("local-member-id", o->node->id),
                      LOG_ID("cluster-id", o->node->cluster_id),
                      LOG_STR("what-to-do",
                              "stop one of the two, delete its data "
                              "directory, and start it again"));
        } else {
            neighbours_log_conflict(o, r);
        }
    }
}

static void neighbours_answered(void *ctx, int err, int status,
                                const char *cluster_id, struct slice body)
{
    struct neighbour *o = ctx;
    struct formation_report r;
    o->is_asked = false;
    if (err || status != 200 || o->node->stopping ||
        formation_report_decode(body, &r) != 0) {
        return;
    }
    neighbours_compare(o, &r);
    formation_report_release(&r);
}

/* A connected member of this cluster needs no request. */
static bool neighbours_is_member(struct node *n, const struct member *host)
{
    for (uint32_t i = 0; i < n->members.count; i++) {
        const struct member *m = &n->members.list[i];
        for (uint32_t k = 0; k < m->peer_url_count; k++) {
            if (strcmp(url_place(m->peer_urls[k]),
                       url_place(host->peer_urls[0])) == 0) {
                return m->id == n->id || node_connected_ms(n, m->id);
            }
        }
    }
    return false;
}

static void neighbours_poll(struct node *n)
{
    struct node_neighbours *all = n->host.neighbours;
    uint64_t now = loop_now_ms(n->loop);
    if (now - all->began_ms >= POLL_SOON_MS && now - all->polled_ms < POLL_MS) {
        return;
    }
    all->polled_ms = now;
    for (uint32_t i = 0; i < all->expected.count; i++) {
        struct neighbour *o = &all->list[i];
        if (!o->is_asked && strcmp(o->host->name, n->config->name) != 0 &&
            !neighbours_is_member(n, o->host)) {
            o->is_asked = node_get(n, o->host->peer_urls[0], NODE_HOST_PATH,
                                   REQUEST_TIMEOUT_MS, neighbours_answered, o);
        }
    }
}

/* ---- the URLs of this member ---- */

static void neighbours_moved(void *ctx, int err)
{
    struct node *n = ctx;
    if (n->host.neighbours == NULL) {
        return;
    }
    n->host.neighbours->move.is_under_way = false;
    if (err && err != ERR_CLOSED) {
        log_warn("the cluster has not changed the peer URLs of this member",
                 LOG_ID("local-member-id", n->id), LOG_ERR(err));
    }
}

static void neighbours_propose_urls(struct node *n)
{
    const struct url_list *own = &n->config->initial_advertise_peer_urls;
    const struct member *self = members_find(&n->members, n->id);
    char *urls[CONFIG_URLS_MAX];
    memcpy(urls, own->urls, own->count * sizeof *urls);
    qsort(urls, own->count, sizeof *urls, text_order);
    log_info("this member has moved; changes its peer URLs in the member list",
             LOG_ID("local-member-id", n->id),
             LOG_STR("from", self->peer_urls[0]), LOG_STR("to", own->text));
    api_set_urls(n->api, n->id, urls, own->count, neighbours_moved, n);
}

/* The last answer decides: the old URL must not lead to another process with
 * this member's data, and other members must accept TLS if the new URL needs
 * it. */
static void neighbours_end_request(struct node *n)
{
    struct node_neighbours *all = n->host.neighbours;
    if (--all->move.requests_left) {
        return;
    }
    if (all->move.is_refused || n->stopping ||
        members_find(&n->members, n->id) == NULL) {
        all->move.is_under_way = false;
    } else {
        neighbours_propose_urls(n);
    }
}

static bool neighbours_may_log_move(struct node *n)
{
    uint64_t *logged_ms = &n->host.neighbours->move.logged_ms;
    uint64_t now = loop_now_ms(n->loop);
    bool is_due = *logged_ms == 0 || now - *logged_ms >= LOG_INTERVAL_MS;
    *logged_ms = is_due ? now : *logged_ms;
    return is_due;
}

static void neighbours_on_old_url(void *ctx, int err, int status,
                                  const char *cluster_id, struct slice body)
{
    struct node *n = ctx;
    struct node_neighbours *all = n->host.neighbours;
    struct formation_report r;
    if (err == 0 && status == 200 && formation_report_decode(body, &r) == 0) {
        if (r.member_id == n->id && r.process != n->host.process &&
            r.members.cluster_id == n->cluster_id) {
            all->move.is_refused = true;
            if (neighbours_may_log_move(n)) {
                log_error(
                    "another process runs as this member at its former address",
                    LOG_ID("local-member-id", n->id),
                    LOG_ID("cluster-id", n->cluster_id),
                    LOG_STR("what-to-do",
                            "stop one of the two, delete its data directory, "
                            "and start it again"));
            }
        }
        formation_report_release(&r);
    }
    neighbours_end_request(n);
}

static void neighbours_on_tls(void *ctx, int err, int status,
                              const char *cluster_id, struct slice body)
{
    struct node *n = ctx;
    n->host.neighbours->move.is_refused |= err != 0;
    neighbours_end_request(n);
}

static void neighbours_send(struct node *n, const char *text, bool uses_tls,
                            const char *path,
                            void (*done)(void *ctx, int err, int status,
                                         const char *cluster_id,
                                         struct slice body))
{
    char *changed = mem_printf("https://%s", url_place(text));
    n->host.neighbours->move.requests_left += node_get(
        n, uses_tls ? changed : text, path, REQUEST_TIMEOUT_MS, done, n);
    free(changed);
}

static bool neighbours_is_plain(const struct member *m)
{
    for (uint32_t i = 0; i < m->peer_url_count; i++) {
        if (strncmp(m->peer_urls[i], "http:", 5) == 0) {
            return true;
        }
    }
    return false;
}

static bool neighbours_has_moved(const struct node *n, const struct member *m)
{
    const struct url_list *own = &n->config->initial_advertise_peer_urls;
    for (uint32_t i = 0; i < own->count; i++) {
        if (!member_has_url(m, own->urls[i])) {
            return true;
        }
    }
    return own->count != m->peer_url_count;
}

/* A volume that was moved to another member's host cannot get that member's URL
 * while it is listed. */
static bool neighbours_is_url_taken(struct node *n)
{
    const struct url_list *own = &n->config->initial_advertise_peer_urls;
    const struct member *other = NULL;
    for (uint32_t i = 0; i < n->members.count; i++) {
        const struct member *m = &n->members.list[i];
        other = m->id != n->id && member_has_url(m, own->urls[0]) ? m : other;
    }
    if (other && neighbours_may_log_move(n)) {
        char *command = mem_printf("if its data are gone for good, run: "
                                   "cofrectl member remove %" PRIx64,
                                   other->id);
        log_error("this member runs at the peer URL of another member",
                  LOG_ID("local-member-id", n->id),
                  LOG_STR("peer-url", own->urls[0]),
                  LOG_STR("what-to-do", command));
        free(command);
    }
    return other != NULL;
}

static void neighbours_check_urls(struct node *n)
{
    struct node_neighbours *all = n->host.neighbours;
    const struct url_list *own = &n->config->initial_advertise_peer_urls;
    const struct member *self = members_find(&n->members, n->id);
    if (all->move.is_under_way || self == NULL || self->peer_url_count == 0 ||
        !replica_has_leader(n->replica) || !neighbours_has_moved(n, self) ||
        neighbours_is_url_taken(n)) {
        return;
    }
    all->move.is_under_way = true;
    all->move.is_refused = false;
    all->move.requests_left = 1; /* released below */
    if (strcmp(url_place(self->peer_urls[0]), url_place(own->urls[0])) != 0) {
        neighbours_send(n, self->peer_urls[0], false, NODE_HOST_PATH,
                        neighbours_on_old_url);
    }
    bool needs_tls =
        neighbours_is_plain(self) && strncmp(own->urls[0], "https:", 6) == 0;
    for (uint32_t i = 0; needs_tls && i < n->members.count; i++) {
        const struct member *m = &n->members.list[i];
        if (m != self && m->peer_url_count) {
            neighbours_send(n, m->peer_urls[0], true, "/version",
                            neighbours_on_tls);
        }
    }
    neighbours_end_request(n);
}

/* ---- peers without TLS ---- */

/* Until every member is known by an https:// URL, some may still connect
 * without TLS. */
static void neighbours_set_plain(struct node *n)
{
    bool is_plain = false;
    for (uint32_t i = 0; i < n->members.count; i++) {
        is_plain |= neighbours_is_plain(&n->members.list[i]);
    }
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

/* ---- interface ---- */

static void neighbours_on_tick(void *ctx)
{
    struct node *n = ctx;
    if (n->stopping || n->repair.lacks_store) {
        return;
    }
    neighbours_set_plain(n);
    neighbours_check_urls(n);
    /* A member that is joining cannot know whether its cluster has data. */
    if (n->has_joined) {
        neighbours_poll(n);
    }
}

void node_neighbours_start(struct node *n)
{
    const struct config *c = n->config;
    const char *why;
    if (!boot_is_automatic(n)) {
        return;
    }
    struct node_neighbours *all = mem_zalloc(sizeof *all);
    n->host.neighbours = all;
    if (c->initial_cluster[0] &&
        members_parse(c->initial_cluster, c->initial_cluster_token,
                      &all->expected, &why) != 0) {
        log_warn("--initial-cluster cannot be read; does not look for hosts "
                 "that were started apart",
                 LOG_STR("error", why),
                 LOG_STR("initial-cluster", c->initial_cluster));
    }
    for (uint32_t i = 0; i < all->expected.count; i++) {
        all->list[i] =
            (struct neighbour){.node = n, .host = &all->expected.list[i]};
    }
    all->began_ms = loop_now_ms(n->loop);
    all->timer = timer_new(n->loop, neighbours_on_tick, n);
    timer_start(all->timer, 0, TICK_MS);
}

void node_neighbours_stop(struct node *n)
{
    struct node_neighbours *all = n->host.neighbours;
    if (all) {
        timer_free(all->timer);
        members_release(&all->expected);
        free(all);
        n->host.neighbours = NULL;
    }
}
