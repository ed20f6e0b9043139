/*
 * The cluster version is the lowest version (major and minor) of all members.
 * The leader requests /version from each member at the start of its term and
 * every few seconds, until the cluster has the leader's own version. It sets
 * the cluster version through Raft when there is none yet, or when it can be
 * raised; it is never lowered. While a member does not respond, the first
 * version is 3.0, and a later one stays.
 */
#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>

#include "base/err.h"
#include "publish.h"
#include "server/member/node.h"
#include "server/peers/fetch.h"

enum { PERIOD_MS = 4000, QUERY_TIMEOUT_MS = 2000 };

struct version_query {
    struct node_cluster_version *round;
    struct peer_exchange *exchange; /* NULL: the response has been sent */
};

struct node_cluster_version {
    struct node *node;
    struct timer *timer;
    struct version_query queries[MEMBERS_MAX];
    uint32_t query_count, waiting;
    bool again; /* repeat: this member has become leader during the round */
    struct version_number least;
    bool all_known;
};

static const struct version_number lowest = {3, 0};

static bool cluster_version_leads(const struct node *n)
{
    return !n->stopping && replica_status(n->replica)->role == RAFT_LEADER;
}

int version_parse(const char *text, struct version_number *ret)
{
    uint32_t major, minor, patch;
    char more;
    if (text == NULL || sscanf(text, "%" SCNu32 ".%" SCNu32 ".%" SCNu32 "%c",
                               &major, &minor, &patch, &more) < 3) {
        return ERR_INVALID;
    }
    *ret = (struct version_number){major, minor};
    return 0;
}

bool version_is_less(struct version_number a, struct version_number b)
{
    return a.major < b.major || (a.major == b.major && a.minor < b.minor);
}

bool version_decide(struct version_number least, bool all_known,
                    const char *current, struct version_number *ret)
{
    struct version_number now;
    if (!all_known) {
        least = lowest;
    }
    *ret = least;
    if (current == NULL) {
        return true;
    }
    return all_known && version_parse(current, &now) == 0 &&
           version_is_less(now, least);
}

static void cluster_version_begin(struct node_cluster_version *v);

static void cluster_version_finish(struct node_cluster_version *v)
{
    struct node *n = v->node;
    struct version_number to;
    bool again = v->again;
    v->query_count = 0;
    node_publish_checked(n, v->least);
    if (cluster_version_leads(n) &&
        version_decide(v->least, v->all_known, n->cluster_version, &to)) {
        node_publish_version(n, to);
    }
    if (again) {
        cluster_version_begin(v);
    }
}

static int cluster_version_read_version(struct slice body,
                                        struct version_number *ret)
{
    json_t *root = json_loadb((const char *)body.data, body.size, 0, NULL);
    int err = version_parse(
        json_string_value(json_object_get(root, "etcdserver")), ret);
    json_decref(root);
    return err;
}

static void cluster_version_answered(void *ctx, int err, int status,
                                     const char *cluster_id, struct slice body)
{
    struct version_query *q = ctx;
    struct node_cluster_version *v = q->round;
    struct version_number theirs;
    q->exchange = NULL;
    if (err || status != 200 || cluster_version_read_version(body, &theirs)) {
        v->all_known = false;
    } else if (version_is_less(theirs, v->least)) {
        v->least = theirs;
    }
    if (--v->waiting == 0) {
        cluster_version_finish(v);
    }
}

static void cluster_version_query_member(struct node_cluster_version *v,
                                         const struct member *m)
{
    struct url url;
    if (!node_member_url(v->node, m, &url)) {
        v->all_known = false;
        return;
    }
    struct version_query *q = &v->queries[v->query_count++];
    v->waiting++;
    q->round = v;
    q->exchange =
        node_fetch(v->node, &url, "GET", "/version", NULL, slice_of(NULL, 0),
                   QUERY_TIMEOUT_MS, cluster_version_answered, q);
}

static void cluster_version_begin(struct node_cluster_version *v)
{
    const struct members *ms = &v->node->members;
    v->again = false;
    v->all_known = true;
    version_parse(ETCD_VERSION, &v->least);
    for (uint32_t i = 0; i < ms->count; i++) {
        if (ms->list[i].id != v->node->id) {
            cluster_version_query_member(v, &ms->list[i]);
        }
    }
    if (v->waiting == 0) {
        cluster_version_finish(v);
    }
}

static void cluster_version_on_timer(void *ctx)
{
    struct node_cluster_version *v = ctx;
    struct version_number now, own;
    bool is_highest = version_parse(v->node->cluster_version, &now) == 0 &&
                      version_parse(ETCD_VERSION, &own) == 0 &&
                      !version_is_less(now, own);
    if (v->waiting == 0 && !is_highest && cluster_version_leads(v->node)) {
        cluster_version_begin(v);
    }
}

void node_version_query(struct node *n)
{
    if (n->version->waiting == 0) {
        cluster_version_begin(n->version);
    }
}

void node_version_leader(struct node *n)
{
    struct node_cluster_version *v = n->version;
    if (v == NULL) {
        return;
    }
    if (v->waiting) {
        /* responses to requests sent as a follower are not used */
        v->again = true;
    } else {
        timer_start(v->timer, 0, PERIOD_MS);
    }
}

void node_version_start(struct node *n)
{
    struct node_cluster_version *v = mem_zalloc(sizeof *v);
    v->node = n;
    v->timer = timer_new(n->loop, cluster_version_on_timer, v);
    timer_start(v->timer, PERIOD_MS, PERIOD_MS);
    n->version = v;
}

void node_version_stop(struct node *n)
{
    struct node_cluster_version *v = n->version;
    if (v == NULL) {
        return;
    }
    for (uint32_t i = 0; i < v->query_count; i++) {
        peer_fetch_cancel(v->queries[i].exchange);
    }
    timer_free(v->timer);
    free(v);
    n->version = NULL;
}
