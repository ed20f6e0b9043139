/*
 * --initial-cluster-state=auto, while the node runs.
 *
 * Finds expected hosts that belong to a cluster of their own. If only one of
 * the two clusters was ever written to, the other one is abandoned: its node
 * restarts, moves its data aside, and joins. Otherwise nothing is changed, and
 * the log names both clusters.
 *
 * Also finds members at addresses that are not in the member list, so that they
 * can elect the leader which they need to correct the list.
 */
#include <stdlib.h>
#include <time.h>

#include "base/address.h"
#include "base/err.h"
#include "base/log.h"
#include "limit/limit.h"
#include "neighbours.h"
#include "server/departure/departure.h"
#include "server/history/history.h"
#include "server/leadership/stop.h"
#include "server/member/node.h"
#include "server/member/state.h"
#include "server/membership/membership.h"
#include "server/peers/fetch.h"

enum {
    TICK_MS = 1000,
    REQUEST_TIMEOUT_MS = 2000,
    /* Hosts that do not respond get a request every tick in the first minute,
       then every POLL_MS. */
    POLL_SOON_MS = 60000,
    POLL_MS = 15000,
    LOG_INTERVAL_MS = 60000,
    WHY_MAX = 512,
};

struct neighbour {
    struct node *node;
    const struct member *host; /* an element of `expected` */
    bool is_self, is_asked;
    /* The host's cluster has a leader, and has never listed this member. */
    bool is_stranger;
    /* A request to the host has ended, successfully or not. */
    bool is_known;
    /* The host has reported writes of this member's cluster. */
    bool has_own_writes;
    enum formation_relation relation; /* result of the last comparison */
    uint64_t member_id; /* of this cluster, as last seen there; 0: none */
    uint64_t logged_ms;
};

struct node_neighbours {
    struct timer *timer;
    struct members expected; /* see node_expected_hosts() */
    struct neighbour list[MEMBERS_MAX];
    char trouble[WHY_MAX]; /* see node_neighbours_trouble() */
    uint64_t began_ms, polled_ms;
};

int node_expected_hosts(const struct config *c, struct members *ret,
                        const char **ret_why)
{
    int err = members_parse(c->initial_cluster, c->initial_cluster_token, ret,
                            ret_why);
    for (uint32_t i = 0; err == 0 && i < ret->count; i++) {
        ret->list[i].is_standby = c->standby_of.count > 0;
    }
    for (uint32_t i = 0; err == 0 && i < c->standby_of.count; i++) {
        char *url = c->standby_of.urls[i];
        const struct member host = {
            .id = member_id_of(&url, 1, c->initial_cluster_token),
            .name = url,
            .peer_urls = &url,
            .peer_url_count = 1};
        const struct member *listed = formation_find_host(ret, &host);
        if (listed) {
            members_find(ret, listed->id)->is_standby = false;
        } else if (ret->count < MEMBERS_MAX) {
            members_put(ret, &host);
        } else {
            members_release(ret);
            *ret_why = "has too many members";
            err = ERR_INVALID;
        }
    }
    return err;
}

/* ---- the report of this host ---- */

bool node_was_written(const struct node *n)
{
    return n->store.mvcc == NULL || n->repair.lacks_store ||
           mvcc_applied_index(n->store.mvcc) < n->host.last_write_index ||
           mvcc_revision(n->store.mvcc) > 1 ||
           auth_revision(apply_auth(n->store.apply)) > 1 ||
           limits_revision(apply_limits(n->store.apply)) > 0;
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
        .bootstrap_members = n->state.bootstrap_members,
        .member_id = n->id,
        .lineage = *node_lineage(n),
        .members = *node_known_members(n),
        .has_leader = node_leader_is_current(n),
        .was_written = node_was_written(n),
        .changed_s = last.to_s,
        .has_other_site = n->config->standby_of.count > 0,
        .token = n->config->initial_cluster_token,
        .store_bytes = n->store.mvcc && !n->repair.lacks_store
                           ? api_store_bytes_needed(n->api)
                           : 0,
        .has_log_end = true,
        .last_term = replica_status(n->replica)->last_term,
        .last_index = replica_status(n->replica)->last_index,
        .lacks_store = n->repair.lacks_store,
        .has_witness = n->members.witness != 0,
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
    struct node *n = o->node;
    char changed[32] = "unknown";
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
              LOG_ID("its-history-id", r->lineage.history.id),
              LOG_INT("its-revision", r->lineage.revision),
              LOG_STR("its-last-change", changed),
              LOG_ID("cluster-id", n->cluster_id),
              LOG_ID("history-id", node_history_id(n)),
              LOG_INT("revision", mvcc_revision(n->store.mvcc)),
              LOG_INT("last-common-revision",
                      lineage_compare(node_lineage(n), &r->lineage).revision),
              LOG_STR("what-to-do",
                      "choose the cluster to keep; on each host of the "
                      "other cluster, run: cofre-recover --join"));
}

static void neighbours_give_way(struct neighbour *o)
{
    struct node *n = o->node;
    log_warn(
        "this node was bootstrapped separately from an expected host, and its "
        "own cluster has no data; restarting to join that host's cluster",
        LOG_STR("host", o->host->name), LOG_ID("cluster-id", n->cluster_id));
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
            snprintf(
                all->trouble, sizeof all->trouble,
                relation == FORMATION_COPY
                    ? "%s is running with a copy of this node's data"
                    : "%s belongs to a separate cluster that also has data",
                all->list[i].host->name);
            return all->trouble;
        }
    }
    return NULL;
}

bool node_neighbours_have_copy(const struct node *n)
{
    const struct node_neighbours *all = n->host.neighbours;
    for (uint32_t i = 0; all && i < all->expected.count; i++) {
        if (all->list[i].relation == FORMATION_COPY) {
            return true;
        }
    }
    return false;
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
    const struct node_neighbours *all = n->host.neighbours;
    struct formation_report own = neighbours_own_report(n);
    uint64_t now = loop_now_ms(n->loop);
    bool knows_all = true;
    /* This member may have missed the first writes of its cluster. */
    for (uint32_t i = 0; i < all->expected.count; i++) {
        const struct neighbour *other = &all->list[i];
        own.was_written |= other != o && other->has_own_writes;
        knows_all &= other->is_known || other->is_self;
    }
    enum formation_relation before = o->relation;
    uint64_t history_id = r->lineage.history.id;
    o->relation = history_id && history_id == n->state.rejected_history_id
                      ? FORMATION_CONFLICT
                      : formation_compare(&own, r);
    if (o->relation == FORMATION_YIELDS && knows_all) {
        neighbours_give_way(o);
    } else if ((o->relation == FORMATION_CONFLICT ||
                o->relation == FORMATION_COPY) &&
               (o->relation != before ||
                now - o->logged_ms >= LOG_INTERVAL_MS)) {
        o->logged_ms = now;
        if (o->relation == FORMATION_COPY) {
            log_error(
                "an expected host is running with a copy of this node's data",
                LOG_STR("host", o->host->name),
                LOG_ID("local-member-id", o->node->id),
                LOG_ID("cluster-id", o->node->cluster_id),
                LOG_STR("what-to-do", "stop one of the two, delete its data "
                                      "directory, and restart it"));
        } else {
            neighbours_log_conflict(o, r);
        }
    }
}

static bool neighbours_is_listed_at(const struct member *m,
                                    const struct member *host)
{
    for (uint32_t i = 0; i < m->peer_url_count; i++) {
        if (address_place_equal(m->peer_urls[i], host->peer_urls[0])) {
            return true;
        }
    }
    return false;
}

/* Whether the host runs a member that is listed with another address, or that
 * was added after the last change that this member knows. */
static bool neighbours_is_unlisted(const struct neighbour *o)
{
    const struct members *known = &o->node->members;
    const struct member *m = members_find(known, o->member_id);
    return m ? !neighbours_is_listed_at(m, o->host)
             : o->member_id && !members_is_removed(known, o->member_id);
}

/* Whether another host runs the same member, and has the better claim: it is
 * listed, or was found first. This one then has a copy. */
static bool neighbours_is_copy(const struct neighbour *o)
{
    const struct node_host *h = &o->node->host;
    for (uint32_t i = 0; i < h->neighbours->expected.count; i++) {
        const struct neighbour *other = &h->neighbours->list[i];
        if (other != o && other->member_id == o->member_id &&
            (!neighbours_is_unlisted(other) ||
             h->found[i].id == o->member_id)) {
            return true;
        }
    }
    return false;
}

/* An unknown member may be the leader, which cannot reach this member after a
 * move unless this member connects to it. */
static void neighbours_connect(struct node *n)
{
    node_put_peers(n, &n->members);
    for (uint32_t i = 0; i < MEMBERS_MAX; i++) {
        const struct node_found *found = &n->host.found[i];
        if (found->id && !members_find(&n->members, found->id)) {
            peers_put(n->peers, found->id, &found->url, 1);
        }
    }
}

/* Updates the found addresses from the last responses and the member list. */
static void neighbours_locate(struct node *n)
{
    const struct node_neighbours *all = n->host.neighbours;
    bool has_changed = false;
    for (uint32_t i = 0; i < all->expected.count; i++) {
        const struct neighbour *o = &all->list[i];
        struct node_found *found = &n->host.found[i];
        uint64_t id = neighbours_is_unlisted(o) && !neighbours_is_copy(o)
                          ? o->member_id
                          : 0;
        if (found->id == id) {
            continue;
        }
        if (found->id && !members_find(&n->members, found->id)) {
            peers_remove(n->peers, found->id);
        }
        *found = (struct node_found){id, o->host->peer_urls[0]};
        has_changed = true;
        if (id) {
            log_info(
                "found a member at an address that is not in the member list",
                LOG_ID("remote-peer-id", id), LOG_STR("peer-url", found->url));
        }
    }
    if (has_changed) {
        neighbours_connect(n);
    }
}

/* A connection to its member vouches for a host, unless that member may have
 * opened it from another host. */
static bool neighbours_is_settled(const struct neighbour *o)
{
    const struct node_neighbours *all = o->node->host.neighbours;
    for (uint32_t i = 0; i < all->expected.count; i++) {
        if (all->list[i].member_id == o->member_id &&
            neighbours_is_unlisted(&all->list[i])) {
            return false;
        }
    }
    return node_connected_ms(o->node, o->member_id) != 0;
}

/* The cluster that has added this member may have joined another one before
 * this member has caught up. */
static void neighbours_check_orphan(struct neighbour *o,
                                    const struct formation_report *r)
{
    struct node *n = o->node;
    const struct node_neighbours *all = n->host.neighbours;
    bool is_orphan = !n->stopping && n->state.phase == LIFECYCLE_LEARNER &&
                     !node_was_written(n);
    o->is_stranger = r->state == FORMATION_MEMBER && r->has_leader &&
                     !members_find(&r->members, n->id) &&
                     !members_is_removed(&r->members, n->id);
    for (uint32_t i = 0; i < all->expected.count; i++) {
        is_orphan &= all->list[i].is_stranger || all->list[i].is_self;
    }
    if (is_orphan) {
        neighbours_give_way(o);
    }
}

static void neighbours_answered(void *ctx, int err, int status,
                                const char *cluster_id, struct slice body)
{
    struct neighbour *o = ctx;
    struct node *n = o->node;
    struct formation_report r = {0};
    o->is_asked = false;
    if (n->stopping || n->host.neighbours == NULL) {
        return;
    }
    if (err == 0 && status == 200) {
        formation_report_decode(body, &r);
    }
    bool is_unlisted = true;
    for (uint32_t i = 0; i < n->members.count; i++) {
        is_unlisted &= !neighbours_is_listed_at(&n->members.list[i], o->host);
    }
    node_stranded_compare(n, &r, is_unlisted);
    /* A member that is joining cannot know whether its cluster has data. */
    if (n->has_joined) {
        o->is_known = true;
        neighbours_compare(o, &r);
        bool is_member =
            o->relation == FORMATION_SAME &&
            r.members.cluster_id == n->cluster_id &&
            !history_differs(&n->state.history, &r.lineage.history);
        o->member_id = is_member ? r.member_id : 0;
        o->has_own_writes = is_member && r.was_written;
        neighbours_locate(n);
    } else {
        neighbours_check_orphan(o, &r);
    }
    formation_report_release(&r);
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
        if (!o->is_asked && !o->is_self && !neighbours_is_settled(o)) {
            o->is_asked = node_get(n, o->host->peer_urls[0], PEER_HOST_PATH,
                                   REQUEST_TIMEOUT_MS, neighbours_answered, o);
        }
    }
}

/* ---- interface ---- */

static void neighbours_on_tick(void *ctx)
{
    struct node *n = ctx;
    if (n->stopping || n->repair.lacks_store) {
        return;
    }
    node_move_tick(n);
    neighbours_locate(n);
    neighbours_poll(n);
}

void node_neighbours_start(struct node *n)
{
    const struct config *c = n->config;
    const char *why;
    if (strcmp(c->initial_cluster_state, "auto") != 0) {
        return;
    }
    struct node_neighbours *all = mem_zalloc(sizeof *all);
    n->host.neighbours = all;
    if (c->initial_cluster[0] &&
        node_expected_hosts(c, &all->expected, &why) != 0) {
        log_warn("cannot parse --initial-cluster; not checking for hosts that "
                 "were bootstrapped separately",
                 LOG_STR("error", why),
                 LOG_STR("initial-cluster", c->initial_cluster));
    }
    for (uint32_t i = 0; i < all->expected.count; i++) {
        const struct member *host = &all->expected.list[i];
        all->list[i] =
            (struct neighbour){.node = n,
                               .host = host,
                               .is_self = strcmp(host->name, c->name) == 0};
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
        memset(n->host.found, 0, sizeof n->host.found);
        members_release(&all->expected);
        free(all);
        n->host.neighbours = NULL;
    }
}
