/*
 * Applies committed membership changes to the member list, its rows in the
 * store, the peers and Raft's configuration. An invalid change (unknown member,
 * URL in use ...) has no effect, on all members alike.
 */
#include <inttypes.h>
#include <stdlib.h>

#include "base/err.h"
#include "base/log.h"
#include "membership.h"
#include "proto/proto.h"
#include "server/history/history.h"
#include "server/member/node.h"
#include "server/peers/fetch.h"

void node_check_joined(struct node *n)
{
    const struct member *self = members_find(&n->members, n->id);
    if (!n->has_joined && self && (self->name[0] || self->client_url_count)) {
        n->has_joined = true;
        api_set_joined(n->api);
    }
}

enum { ROW_KEY_BYTES = 17 };

static struct slice conf_row_key(uint64_t id, char text[ROW_KEY_BYTES])
{
    snprintf(text, ROW_KEY_BYTES, "%" PRIx64, id);
    return slice_str(text);
}

static void conf_stage_row(struct kvdb *db, const struct member *m)
{
    struct buf json = BUF_INIT(1 << 20);
    char key[ROW_KEY_BYTES];
    member_to_json(m, true, &json);
    kvdb_stage_put(db, KVDB_MEMBERS, conf_row_key(m->id, key),
                   buf_slice(&json));
    buf_release(&json);
}

void node_stage_member_row(struct node *n, const struct member *m)
{
    conf_stage_row(n->store.db, m);
}

static bool conf_row_is_standby(struct kvdb *db, uint64_t id)
{
    char key[ROW_KEY_BYTES];
    struct slice row;
    struct member m = {0};
    bool is_standby =
        kvdb_get(db, KVDB_MEMBERS, conf_row_key(id, key), &row) == 0 &&
        member_from_json(row, &m, NULL) == 0 && m.is_standby;
    member_release(&m);
    return is_standby;
}

int node_stage_v2_members(struct kvdb *db, struct slice v2_store)
{
    struct members ms;
    bool has_keys;
    int err = members_from_v2(v2_store, &ms, &has_keys);
    if (err) {
        return err;
    }
    for (uint32_t i = 0; i < ms.count; i++) {
        struct member *m = &ms.list[i];
        m->is_standby = m->is_learner && conf_row_is_standby(db, m->id);
        conf_stage_row(db, m);
    }
    members_release(&ms);
    return 0;
}

static void conf_state_ids(struct buf *json, const char *name,
                           const uint64_t *ids, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        buf_printf(json, "%s%" PRIu64, i ? "," : name, ids[i]);
    }
    buf_append_str(json, count ? "]," : "");
}

/* cofre does not read this row; etcd's tools expect it in a snapshot. */
void node_stage_conf_state(struct node *n)
{
    struct raft_conf_state conf;
    struct buf json = BUF_INIT(1 << 20);
    node_conf_of_members(n, &conf);
    buf_append_byte(&json, '{');
    conf_state_ids(&json, "\"voters\":[", conf.voters, conf.voter_count);
    conf_state_ids(&json, "\"learners\":[", conf.learners, conf.learner_count);
    buf_append_str(&json, "\"auto_leave\":false}");
    kvdb_stage_put(n->store.db, KVDB_META, slice_str("confState"),
                   buf_slice(&json));
    node_witness_row_stage(n->store.db, conf.witness);
    buf_release(&json);
}

static char *conf_join(char *const *urls, uint32_t count)
{
    struct buf b = BUF_INIT(1 << 20);
    for (uint32_t i = 0; i < count; i++) {
        buf_printf(&b, "%s%s", i ? "," : "", urls[i]);
    }
    return buf_detach_text(&b);
}

static void conf_put_peer(struct node *n, const struct member *m)
{
    char *const *urls;
    uint32_t count = node_member_urls(n, m, &urls);
    if (n->peers && m->id != n->id) {
        peers_put(n->peers, m->id, urls, count);
    }
}

void node_put_peers(struct node *n, const struct members *ms)
{
    for (uint32_t i = 0; i < ms->count; i++) {
        conf_put_peer(n, &ms->list[i]);
    }
}

static void conf_log_change(const struct node *n, const struct member_change *c)
{
    static const char *const names[] = {
        [RAFT_CONF_ADD_NODE] = "ConfChangeAddNode",
        [RAFT_CONF_REMOVE_NODE] = "ConfChangeRemoveNode",
        [RAFT_CONF_UPDATE_NODE] = "ConfChangeUpdateNode",
        [RAFT_CONF_ADD_LEARNER] = "ConfChangeAddLearnerNode",
    };
    log_info("applied a configuration change through raft",
             LOG_ID("local-member-id", n->id),
             LOG_STR("raft-conf-change", names[c->type]),
             LOG_ID("raft-conf-change-node-id", c->member.id));
}

static void conf_log_removed(const struct node *n, const struct member *m)
{
    char *urls = conf_join(m->peer_urls, m->peer_url_count);
    log_info("removed member", LOG_ID("cluster-id", n->cluster_id),
             LOG_ID("local-member-id", n->id),
             LOG_ID("removed-remote-peer-id", m->id),
             LOG_STR("removed-remote-peer-urls", urls),
             LOG_BOOL("removed-remote-peer-is-learner", m->is_learner));
    free(urls);
}

static void conf_drop(struct node *n, uint64_t id)
{
    char key[ROW_KEY_BYTES];
    kvdb_stage_del(n->store.db, KVDB_MEMBERS, conf_row_key(id, key));
    kvdb_stage_put(n->store.db, KVDB_MEMBERS_REMOVED, conf_row_key(id, key),
                   slice_str("removed"));
    conf_log_removed(n, members_find(&n->members, id));
    if (n->peers && id != n->id) {
        peers_remove(n->peers, id);
    }
}

static void conf_change(struct node *n, const struct member_change *c)
{
    uint64_t id = c->member.id;
    bool is_new = members_find(&n->members, id) == NULL;
    if (c->type == RAFT_CONF_REMOVE_NODE) {
        conf_drop(n, id);
        member_change_apply(&n->members, c);
        return;
    }
    member_change_apply(&n->members, c);
    const struct member *m = members_find(&n->members, id);
    node_stage_member_row(n, m);
    conf_put_peer(n, m);
    if (is_new) {
        char *urls = conf_join(m->peer_urls, m->peer_url_count);
        log_info("added member", LOG_ID("cluster-id", n->cluster_id),
                 LOG_ID("local-member-id", n->id),
                 LOG_ID("added-peer-id", m->id),
                 LOG_STR("added-peer-peer-urls", urls),
                 LOG_BOOL("added-peer-is-learner", m->is_learner));
        free(urls);
    } else if (c->promote) {
        log_info("promote member", LOG_ID("cluster-id", n->cluster_id),
                 LOG_ID("local-member-id", n->id),
                 LOG_ID("promoted-member-id", id));
    } else {
        char *urls = conf_join(m->peer_urls, m->peer_url_count);
        log_info("updated member", LOG_ID("cluster-id", n->cluster_id),
                 LOG_ID("local-member-id", n->id),
                 LOG_ID("updated-remote-peer-id", m->id),
                 LOG_STR("updated-remote-peer-urls", urls),
                 LOG_BOOL("updated-remote-peer-is-learner", m->is_learner));
        free(urls);
    }
}

/* An invalid entry makes the process exit, because other members may have been
 * able to apply it. */
int node_conf_decode(const struct raft_entry *e, struct member_change *ret)
{
    int err = e->type == RAFT_ENTRY_CONF_CHANGE
                  ? member_change_decode(bytes_slice(e->data), ret)
                  : ERR_CORRUPT;
    if (err) {
        log_fatal("a log entry is not a valid membership change",
                  LOG_UINT("index", e->index), LOG_INT("kind", e->type));
    }
    return err;
}

void node_apply_conf(struct node *n, const struct raft_entry *e,
                     struct replica_proposal *p)
{
    struct member_change c;
    struct raft_conf_state conf;
    if (node_conf_decode(e, &c) != 0) {
        return;
    }
    int err = member_change_check(&n->members, &c, n->config->max_learners);
    if (err == 0) {
        n->conf_index = e->index;
        conf_change(n, &c);
        node_stage_conf_state(n);
        struct history history;
        if (history_decode(c.history, &history) == 0) {
            node_history_applied(n, &history);
        }
        if (c.raise_revision) {
            n->raised_index = e->index;
            mvcc_raise_revision(n->store.mvcc, c.raise_revision);
        }
    }
    replica_conf_applied(n->replica, c.type, err ? 0 : c.member.id, &conf);
    replica_witness_applied(n->replica, n->members.witness);
    if (err == 0) {
        conf_log_change(n, &c);
    }
    if (p && p->out) {
        ((struct apply_out *)p->out)->err = err;
    }
    member_release(&c.member);
}
