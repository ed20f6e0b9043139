/*
 * Requests /version from all other members, in rounds, and acts on the
 * responses as version_rules.c decides. Rounds repeat every few seconds until
 * the cluster has this program's own version.
 */
#include "versions.h"

#include <jansson.h>
#include <stdlib.h>

#include "base/file.h"
#include "base/log.h"
#include "publish.h"
#include "server/member/node.h"
#include "server/peers/fetch.h"

enum { PERIOD_MS = 4000, QUERY_TIMEOUT_MS = 2000, FILE_BYTES_MAX = 64 };

struct version_query {
    struct node_versions *versions;
    struct peer_exchange *exchange; /* NULL: it has ended */
};

struct node_versions {
    struct node *node;
    struct timer *timer;
    /* The current or last round, with the same indexes. */
    struct version_query queries[MEMBERS_MAX];
    struct version_report reports[MEMBERS_MAX];
    uint32_t count, waiting;
    /* The last round that has ended. */
    struct version_report ended[MEMBERS_MAX];
    uint32_t ended_count;
    /* Rounds are numbered from 1. */
    uint64_t begun_round, ended_round, wanted_round;
    struct version restored_series; /* unknown: none */
    bool holds_start;               /* see node_versions_open() */
};

static bool versions_is_final(const struct node *n)
{
    return !version_is_less(version_parse(n->cluster_version),
                            version_parse(ETCD_STORAGE_VERSION));
}

static bool versions_leads(const struct node *n)
{
    return !n->stopping && replica_status(n->replica)->role == RAFT_LEADER;
}

/* ---- the followed release ---- */

static char *versions_path(const struct node *n)
{
    return mem_printf("%s/" VERSION_FOLLOWED_FILE, n->paths.member);
}

static void versions_adopt(struct node *n, struct version followed)
{
    n->followed_version = followed;
    apply_follow_etcd(n->store.apply, version_parse(n->cluster_version),
                      followed);
}

/* The file is written on the loop, because the release rarely changes and a
 * restart must replay entries by the rules that they were applied with. */
static void versions_follow(struct node *n, struct version_reports reports)
{
    struct version to = versions_choose_followed(reports, n->followed_version);
    struct version_text text = version_format(to);
    if (versions_is_final(n) ||
        strcmp(text.text, version_format(n->followed_version).text) == 0) {
        return;
    }
    char *path = versions_path(n);
    int number = file_put(path, slice_str(text.text));
    if (number) {
        log_warn("cannot record the etcd release that this member follows",
                 LOG_STR("path", path), LOG_STR("error", strerror(number)));
    }
    free(path);
    versions_adopt(n, to);
    log_info("following the rules of an etcd release until the migration is "
             "finalized",
             LOG_STR("etcd-version", text.text));
}

void node_versions_met(void *node, uint64_t from, struct version server,
                       const struct version *followed)
{
    struct node *n = node;
    /* The second report stands for all other members. */
    const struct version_report reports[] = {
        {.server = server,
         .cluster = version_parse(n->cluster_version),
         .can_follow = followed != NULL,
         .followed = followed ? *followed : (struct version){0}},
        {0}};
    if (members_find(node_known_members(n), from)) {
        versions_follow(n, (struct version_reports){reports, 2});
    }
}

struct version node_versions_followed(void *node)
{
    return ((const struct node *)node)->followed_version;
}

/* ---- rounds ---- */

static void versions_begin(struct node_versions *v);

static void versions_release_start(struct node_versions *v)
{
    if (v->holds_start) {
        v->holds_start = false;
        loop_stop(v->node->loop);
    }
}

static void versions_finish(struct node_versions *v)
{
    struct node *n = v->node;
    struct version_reports reports = {v->ended, v->count};
    memcpy(v->ended, v->reports, v->count * sizeof *v->reports);
    v->ended_count = v->count;
    v->ended_round = v->begun_round;
    versions_follow(n, reports);
    versions_release_start(v);
    node_publish_checked(n, versions_lowest(reports));
    struct version origin = version_is_known(n->followed_version)
                                ? n->followed_version
                                : v->restored_series;
    struct version to =
        versions_decide(reports, version_parse(n->cluster_version), origin);
    if (version_is_known(to) && versions_leads(n)) {
        node_publish_version(n, to);
    }
    if (v->wanted_round > v->ended_round) {
        versions_begin(v);
    }
}

static struct version versions_field(const json_t *root, const char *name)
{
    return version_parse(json_string_value(json_object_get(root, name)));
}

static void versions_answered(void *ctx, int err, int status,
                              const char *cluster_id, struct slice body)
{
    struct version_query *q = ctx;
    struct node_versions *v = q->versions;
    struct version_report *r = &v->reports[q - v->queries];
    q->exchange = NULL;
    if (err == 0 && status == 200) {
        json_t *root = json_loadb((const char *)body.data, body.size, 0, NULL);
        r->server = versions_field(root, "etcdserver");
        r->cluster = versions_field(root, "etcdcluster");
        r->can_follow = json_object_get(root, VERSIONS_FOLLOWED_FIELD) != NULL;
        r->followed = versions_field(root, VERSIONS_FOLLOWED_FIELD);
        json_decref(root);
    }
    /* A start does not wait for members that are down. */
    if (v->holds_start && version_is_known(r->cluster)) {
        versions_follow(v->node,
                        (struct version_reports){v->reports, v->count});
        if (version_is_known(v->node->followed_version) ||
            !version_is_inherited(r->cluster)) {
            versions_release_start(v);
        }
    }
    if (--v->waiting == 0) {
        versions_finish(v);
    }
}

static void versions_begin(struct node_versions *v)
{
    struct node *n = v->node;
    const struct members *ms = node_known_members(n);
    v->begun_round++;
    v->count = 0;
    for (uint32_t i = 0; i < ms->count; i++) {
        const struct member *m = &ms->list[i];
        struct url url;
        if (m->id == n->id) {
            continue;
        }
        struct version_query *q = &v->queries[v->count];
        *q = (struct version_query){.versions = v};
        v->reports[v->count++] = (struct version_report){.member_id = m->id};
        if (node_member_url(n, m, &url)) {
            v->waiting++;
            q->exchange =
                node_fetch(n, &url, "GET", "/version", NULL, slice_of(NULL, 0),
                           QUERY_TIMEOUT_MS, versions_answered, q);
        }
    }
    if (v->waiting == 0) {
        versions_finish(v);
    }
}

uint64_t node_versions_refresh(struct node *n)
{
    struct node_versions *v = n->versions;
    uint64_t round = v->wanted_round = v->begun_round + 1;
    if (v->waiting == 0) {
        versions_begin(v);
    }
    return round;
}

bool node_versions_since(const struct node *n, uint64_t refresh,
                         struct version_reports *ret)
{
    const struct node_versions *v = n->versions;
    *ret = (struct version_reports){v->ended, v->ended_count};
    return v->ended_round >= refresh;
}

static void versions_on_timer(void *ctx)
{
    struct node *n = ctx;
    if (!versions_is_final(n) &&
        (versions_leads(n) ||
         version_is_inherited(version_parse(n->cluster_version)))) {
        node_versions_refresh(n);
    }
}

void node_versions_changed(struct node *n)
{
    if (n->versions && n->versions->timer) {
        timer_start(n->versions->timer, 0, PERIOD_MS);
    }
}

/* ---- start and stop ---- */

bool node_versions_open(struct node *n)
{
    struct node_versions *v = n->versions = mem_zalloc(sizeof *v);
    struct buf text = BUF_INIT(FILE_BYTES_MAX);
    char *path = versions_path(n);
    v->node = n;
    if (file_read(path, &text) == 0) {
        versions_adopt(n, version_parse(buf_text(&text)));
        buf_append_str(&text, ".0");
        v->restored_series = version_parse(buf_text(&text));
    }
    free(path);
    buf_release(&text);
    if (!version_is_known(n->followed_version) && !n->repair.lacks_store &&
        version_is_inherited(version_parse(n->cluster_version))) {
        node_versions_refresh(n);
        v->holds_start = v->waiting > 0;
    }
    return v->holds_start;
}

void node_versions_start(struct node *n)
{
    n->versions->timer = timer_new(n->loop, versions_on_timer, n);
    timer_start(n->versions->timer, PERIOD_MS, PERIOD_MS);
}

void node_versions_stop(struct node *n)
{
    struct node_versions *v = n->versions;
    if (v == NULL) {
        return;
    }
    for (uint32_t i = 0; i < v->count; i++) {
        peer_fetch_cancel(v->queries[i].exchange);
    }
    timer_free(v->timer);
    free(v);
    n->versions = NULL;
}
