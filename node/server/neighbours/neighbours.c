/*
 * --initial-cluster-state=auto, while the node runs. Reports the expected hosts
 * that belong to a separate cluster, or run a copy of this member.
 *
 * Also finds members at addresses that are not in the member list, so that they
 * can elect the leader which they need to correct the list.
 */
#include <stdlib.h>
#include <time.h>

#include "base/address.h"
#include "base/log.h"
#include "neighbours.h"
#include "observe.h"
#include "server/history/history.h"
#include "server/member/node.h"
#include "server/membership/membership.h"

enum {
    TICK_MS = 1000,
    /* Hosts that do not respond get a request every tick in the first minute,
       then every POLL_MS. */
    POLL_SOON_MS = 60000,
    POLL_MS = 15000,
    LOG_INTERVAL_MS = 60000,
    WHY_MAX = 512,
};

struct neighbour {
    struct node *node;
    const struct member *host;        /* an element of the expected hosts */
    enum formation_relation relation; /* result of the last comparison */
    uint64_t member_id; /* of this cluster, as last seen there; 0: none */
    uint64_t logged_ms;
};

struct node_neighbours {
    struct timer *timer;
    struct neighbour list[MEMBERS_MAX]; /* as in node_observer.hosts */
    uint32_t count;
    char trouble[WHY_MAX]; /* see node_neighbours_trouble() */
    uint64_t began_ms, polled_ms;
};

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

const char *node_neighbours_trouble(struct node *n)
{
    struct node_neighbours *all = n->host.neighbours;
    for (uint32_t i = 0; all && i < all->count; i++) {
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
    for (uint32_t i = 0; all && i < all->count; i++) {
        if (all->list[i].relation == FORMATION_COPY) {
            return true;
        }
    }
    return false;
}

bool node_neighbours_lack(const struct node *n, const struct member *m)
{
    const struct members *all = n->observer ? &n->observer->expected : NULL;
    for (uint32_t i = 0; all && i < all->count; i++) {
        const struct member *host = &all->list[i];
        if (strcmp(host->name, m->name) == 0 ||
            member_has_url(m, host->peer_urls[0])) {
            return false;
        }
    }
    return all && all->count;
}

static void neighbours_set_relation(struct neighbour *o,
                                    enum formation_relation relation,
                                    const struct formation_report *r)
{
    uint64_t now = loop_now_ms(o->node->loop);
    bool is_due =
        relation != o->relation || now - o->logged_ms >= LOG_INTERVAL_MS;
    o->relation = relation;
    if (is_due && relation == FORMATION_COPY) {
        o->logged_ms = now;
        log_error("an expected host is running with a copy of this node's data",
                  LOG_STR("host", o->host->name),
                  LOG_ID("local-member-id", o->node->id),
                  LOG_ID("cluster-id", o->node->cluster_id),
                  LOG_STR("what-to-do", "stop one of the two, delete its data "
                                        "directory, and restart it"));
    } else if (is_due && relation == FORMATION_CONFLICT) {
        o->logged_ms = now;
        neighbours_log_conflict(o, r);
    }
}

/* ---- members at other addresses ---- */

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
    for (uint32_t i = 0; i < h->neighbours->count; i++) {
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
    for (uint32_t i = 0; i < all->count; i++) {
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
    for (uint32_t i = 0; i < all->count; i++) {
        if (all->list[i].member_id == o->member_id &&
            neighbours_is_unlisted(&all->list[i])) {
            return false;
        }
    }
    return node_connected_ms(o->node, o->member_id) != 0;
}

void node_neighbours_note(struct node *n, uint32_t index,
                          enum formation_relation relation)
{
    struct node_neighbours *all = n->host.neighbours;
    /* A member that is joining cannot know whether its cluster has data. */
    if (all == NULL || index >= all->count || !n->has_joined) {
        return;
    }
    const struct formation_report *r = &n->observer->hosts[index].report;
    bool is_member = relation == FORMATION_SAME &&
                     r->members.cluster_id == n->cluster_id &&
                     !history_differs(&n->state.history, &r->lineage.history);
    neighbours_set_relation(&all->list[index], relation, r);
    all->list[index].member_id = is_member ? r->member_id : 0;
    neighbours_locate(n);
}

static void neighbours_poll(struct node *n)
{
    struct node_neighbours *all = n->host.neighbours;
    uint64_t now = loop_now_ms(n->loop);
    if (now - all->began_ms >= POLL_SOON_MS && now - all->polled_ms < POLL_MS) {
        return;
    }
    all->polled_ms = now;
    for (uint32_t i = 0; i < all->count; i++) {
        if (!neighbours_is_settled(&all->list[i])) {
            node_observe_ask(n, i);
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
    if (strcmp(n->config->initial_cluster_state, "auto") != 0) {
        return;
    }
    struct node_neighbours *all = mem_zalloc(sizeof *all);
    n->host.neighbours = all;
    all->count = n->observer->expected_count;
    for (uint32_t i = 0; i < all->count; i++) {
        all->list[i] = (struct neighbour){
            .node = n, .host = n->observer->slots[i].expected};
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
        free(all);
        n->host.neighbours = NULL;
    }
}
