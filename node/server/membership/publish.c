/*
 * Proposes what the cluster has to know of a member: its name and client URLs
 * after each start, and, on the leader, the cluster version that
 * versions.c decides on. When both are applied here, the member is ready
 * to serve.
 *
 * An etcd 3.4 member crashes when it applies one of these entries. So unless
 * the cluster version excludes such members, their versions are queried first.
 */
#include <stdlib.h>

#include "base/err.h"
#include "base/log.h"
#include "proto/internal.pb-c.h"
#include "publish.h"
#include "server/member/node.h"
#include "versions.h"

struct publication {
    struct replica_proposal base;
    struct node *node;
    bool is_waiting;
};

struct node_publish {
    struct publication attributes;
    struct publication version;
    struct replica_read
        confirmation; /* replaces `attributes` after a takeover */
    bool is_published;
    bool is_ready;    /* published, and the cluster version is known */
    bool is_checking; /* the other members' versions are being queried */
};

/* The first version that can apply all entries of cofre. */
static const struct version first_supported = {3, 5};

static void publish_propose(struct publication *s, Pb__InternalRaftRequest *rq,
                            void (*done)(struct replica_proposal *p, int err))
{
    uint64_t id = node_next_request_id(s->node);
    Pb__RequestHeader header = PB__REQUEST_HEADER__INIT;
    header.id = id;
    rq->header = &header;
    struct bytes *data =
        bytes_new(pb__internal_raft_request__get_packed_size(rq));
    pb__internal_raft_request__pack(rq, data->data);
    s->base = (struct replica_proposal){
        .id = id,
        .data = data,
        .type = RAFT_ENTRY_NORMAL,
        .done = done,
    };
    s->is_waiting = true;
    replica_propose(s->node->replica, &s->base);
}

/* ---- name and client URLs ---- */

static void publish_propose_attributes(struct node *n);

static void published(struct node *n)
{
    n->publish->is_published = true;
    api_set_caught_up(n->api);
    struct buf text = BUF_INIT(64 << 10);
    buf_printf(&text, "{Name:%s ClientURLs:[", n->config->name);
    const struct url_list *urls = &n->config->advertise_client_urls;
    for (uint32_t i = 0; i < urls->count; i++) {
        buf_printf(&text, "%s%s", i ? " " : "", urls->urls[i]);
    }
    buf_append_str(&text, "]}");
    log_info("published local member to cluster through raft",
             LOG_ID("local-member-id", n->id),
             LOG_SLICE("local-member-attributes", buf_slice(&text)),
             LOG_ID("cluster-id", n->cluster_id));
    buf_release(&text);
    node_ready(n);
}

static void publish_attributes_done(struct replica_proposal *p, int err)
{
    struct publication *s = container_of(p, struct publication, base);
    struct node *n = s->node;
    s->is_waiting = false;
    if (err == ERR_CLOSED) {
        return;
    }
    if (err) {
        log_warn("failed to publish local member to cluster through raft",
                 LOG_ID("local-member-id", n->id), LOG_ERR(err));
        publish_propose_attributes(n);
        return;
    }
    published(n);
}

static bool publish_has_attributes(const struct node *n, const struct member *m)
{
    const struct url_list *urls = &n->config->advertise_client_urls;
    bool has = strcmp(m->name, n->config->name) == 0 &&
               m->client_url_count == urls->count;
    for (uint32_t i = 0; has && i < urls->count; i++) {
        has = strcmp(m->client_urls[i], urls->urls[i]) == 0;
    }
    return has;
}

void node_publish_installed(struct node *n)
{
    struct node_publish *p = n->publish;
    const struct member *self = members_find(&n->members, n->id);
    if (p && !p->is_published && self && publish_has_attributes(n, self)) {
        replica_propose_cancel(n->replica, &p->attributes.base);
        p->attributes.is_waiting = false;
        published(n);
    }
}

void node_publish_again(struct node *n)
{
    struct node_publish *p = n->publish;
    const struct member *self = members_find(&n->members, n->id);
    if (p && p->is_published && !p->attributes.is_waiting && self &&
        !publish_has_attributes(n, self)) {
        publish_propose_attributes(n);
    }
}

static void publish_confirmed(struct replica_read *rd, int err)
{
    struct node_publish *p =
        container_of(rd, struct node_publish, confirmation);
    struct node *n = p->attributes.node;
    if (err == 0) {
        node_publish_installed(n);
    }
    if (err != ERR_CLOSED && !p->is_published) {
        publish_propose_attributes(n);
    }
}

static void publish_propose_attributes(struct node *n)
{
    /* Any new entry makes the files that etcd has left an outdated copy of this
     * member. A read proves just as well that the member has caught up. */
    const struct member *self = members_find(&n->members, n->id);
    if (n->has_taken_over && self && publish_has_attributes(n, self)) {
        n->publish->confirmation.done = publish_confirmed;
        replica_read(n->replica, &n->publish->confirmation);
        return;
    }
    const struct url_list *urls = &n->config->advertise_client_urls;
    Pbm__Attributes attributes = PBM__ATTRIBUTES__INIT;
    char *list[CONFIG_URLS_MAX];
    for (uint32_t i = 0; i < urls->count; i++) {
        list[i] = urls->urls[i];
    }
    attributes.name = n->config->name;
    attributes.client_urls = list;
    attributes.n_client_urls = urls->count;
    Pbm__ClusterMemberAttrSetRequest set =
        PBM__CLUSTER_MEMBER_ATTR_SET_REQUEST__INIT;
    set.member_id = n->id;
    set.member_attributes = &attributes;
    Pb__InternalRaftRequest rq = PB__INTERNAL_RAFT_REQUEST__INIT;
    rq.cluster_member_attr_set = &set;
    publish_propose(&n->publish->attributes, &rq, publish_attributes_done);
}

/* ---- cluster version ---- */

static void publish_version_done(struct replica_proposal *p, int err)
{
    container_of(p, struct publication, base)->is_waiting = false;
}

void node_publish_version(struct node *n, struct version to)
{
    struct node_publish *p = n->publish;
    if (p == NULL || p->version.is_waiting) {
        return;
    }
    struct version_text text = version_format(to);
    Pbm__ClusterVersionSetRequest set = PBM__CLUSTER_VERSION_SET_REQUEST__INIT;
    set.ver = text.text;
    Pb__InternalRaftRequest rq = PB__INTERNAL_RAFT_REQUEST__INIT;
    rq.cluster_version_set = &set;
    publish_propose(&p->version, &rq, publish_version_done);
}

/* Exits if the cluster version is newer than this program, which
 * could misinterpret the messages of the other members. */
static void publish_check_version(const struct node *n, const char *version)
{
    if (version_is_less(version_parse(ETCD_VERSION),
                        version_series(version_parse(version)))) {
        log_fatal("invalid downgrade; server version is lower than determined "
                  "cluster version",
                  LOG_ID("local-member-id", n->id),
                  LOG_STR("current-server-version", ETCD_VERSION),
                  LOG_STR("determined-cluster-version", version));
    }
}

void node_set_cluster_version(struct node *n, const char *version)
{
    publish_check_version(n, version);
    if (n->cluster_version == NULL) {
        log_info("set initial cluster version",
                 LOG_ID("cluster-id", n->cluster_id),
                 LOG_ID("local-member-id", n->id),
                 LOG_STR("cluster-version", version));
    } else if (strcmp(n->cluster_version, version) != 0) {
        log_info("updated cluster version", LOG_ID("cluster-id", n->cluster_id),
                 LOG_ID("local-member-id", n->id),
                 LOG_STR("from", n->cluster_version), LOG_STR("to", version));
    }
    free(n->cluster_version);
    n->cluster_version = mem_strdup(version);
    if (n->publish) {
        node_ready(n);
    }
}

void node_publish_start(struct node *n)
{
    n->publish = mem_zalloc(sizeof *n->publish);
    n->publish->attributes.node = n;
    n->publish->version.node = n;
    n->publish->is_checking = true;
    node_publish_check(n);
}

void node_publish_check(struct node *n)
{
    struct node_publish *p = n->publish;
    if (p == NULL || !p->is_checking) {
        return;
    }
    if (!version_is_less(version_parse(n->cluster_version), first_supported)) {
        p->is_checking = false;
        publish_propose_attributes(n);
    } else if (members_find(&n->members, n->id)) {
        node_versions_refresh(n);
    }
}

void node_publish_checked(struct node *n, struct version least)
{
    struct node_publish *p = n->publish;
    if (p == NULL || !p->is_checking || n->stopping ||
        members_find(&n->members, n->id) == NULL) {
        return;
    }
    p->is_checking = false;
    if (version_is_less(least, first_supported)) {
        log_fatal("this cluster has members running etcd older than 3.5, which "
                  "would crash on this member's first log entry; stop all "
                  "members, then start them all with cofre",
                  LOG_ID("local-member-id", n->id),
                  LOG_UINT("lowest-major", least.major),
                  LOG_UINT("lowest-minor", least.minor));
    }
    publish_propose_attributes(n);
}

void node_publish_stop(struct node *n)
{
    free(n->publish);
    n->publish = NULL;
}

void node_ready(struct node *n)
{
    if (n->publish->is_ready || n->stopping || n->cluster_version == NULL ||
        !n->publish->is_published) {
        return;
    }
    n->publish->is_ready = true;
    log_info("enabled capabilities for version",
             LOG_STR("cluster-version", ETCD_SERIES));
    const struct url_list *urls = &n->config->listen_client_urls;
    for (uint32_t i = 0; i < urls->count; i++) {
        log_info("ready to serve client requests");
    }
    for (uint32_t i = 0; i < urls->count; i++) {
        struct url url;
        bool is_tls = url_parse(urls->urls[i], &url) == 0 && url.tls;
        log_info(is_tls ? "serving client traffic securely"
                        : "serving client traffic insecurely; this is strongly "
                          "discouraged!",
                 LOG_STR("traffic", "grpc+http"),
                 LOG_STR("address", listener_text(n->listeners.client[i])));
    }
    net_notify_ready();
}
