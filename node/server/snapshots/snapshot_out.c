/*
 * Sends a store snapshot to a follower that needs entries no longer in memory.
 * It has the present state of the store, which may be newer than the snapshot
 * that Raft requested.
 */
#include <stdlib.h>
#include <string.h>

#include "base/bug.h"
#include "base/version.h"
#include "server/history/history.h"
#include "server/member/node.h"
#include "server/membership/membership.h"
#include "snapshots.h"

struct snapshot_sending {
    struct node *node;
    struct raft_message message;
    struct mvcc_snapshot *snapshot;
    uint64_t bytes;
    int err;
};

static void snapshot_sending_free(struct snapshot_sending *s)
{
    s->node->snapshots.sending--;
    free(s);
}

static void snapshot_out_give_up(struct snapshot_sending *s)
{
    node_snapshot_sent(s->node, s->message.to, false);
    raft_message_release(&s->message);
    if (s->snapshot) {
        mvcc_snapshot_close(s->snapshot);
    }
    snapshot_sending_free(s);
}

static void snapshot_out_closed(void *ctx)
{
    struct snapshot_sending *s = ctx;
    mvcc_snapshot_close(s->snapshot);
    snapshot_sending_free(s);
}

static void snapshot_out_measure(void *ctx)
{
    struct snapshot_sending *s = ctx;
    s->err = snapshot_measure(mvcc_snapshot_source(s->snapshot), &s->bytes);
}

static void snapshot_out_measured(void *ctx)
{
    struct snapshot_sending *s = ctx;
    if (s->err || s->node->stopping) {
        snapshot_out_give_up(s);
        return;
    }
    peer_send_snapshot(s->node->peers, &s->message,
                       mvcc_snapshot_source(s->snapshot), s->bytes,
                       snapshot_out_closed, s);
}

/* etcd 3.5 and 3.6 panic on a snapshot without a v2 store, and again at every
 * start. They cannot be members once the cluster has cofre's own version. */
static bool snapshot_out_needs_v2(const struct node *n)
{
    return n->cluster_version &&
           strcmp(n->cluster_version, ETCD_SERIES ".0") != 0;
}

static void snapshot_ready(void *ctx, struct mvcc_snapshot *snapshot, int err)
{
    struct snapshot_sending *s = ctx;
    s->snapshot = err ? NULL : snapshot;
    if (err || s->node->stopping) {
        snapshot_out_give_up(s);
        return;
    }
    if (mvcc_snapshot_index(snapshot) < s->node->conf_index &&
        !HAS_BUG(SNAPSHOT_OLD_CONF)) {
        /* The members have changed since the snapshot was opened, and the
         * configuration sent with it must match it: open a newer one. */
        mvcc_snapshot_close(snapshot);
        s->snapshot = NULL;
        mvcc_snapshot_open(s->node->store.mvcc, snapshot_ready, s);
        return;
    }
    struct raft_snapshot_meta *meta = s->message.snapshot;
    meta->index = mvcc_snapshot_index(snapshot);
    meta->term = mvcc_snapshot_term(snapshot);
    /* Raft's own lineage in the message has no revisions. */
    s->message.context = lineage_encode(node_lineage(s->node));
    if (!HAS_BUG(SNAPSHOT_OLD_CONF)) {
        /* From the store's members, not from Raft: while this member installs a
         * snapshot, Raft already has the configuration of that one. */
        node_conf_of_members(s->node, &meta->conf);
    }
    /* etcd panics on a ConfState with a witness, and can only be a learner in
     * such a cluster. cofre finds the witness in the store. */
    const struct member *to = members_find(&s->node->members, s->message.to);
    if (to && to->is_learner) {
        meta->conf.witness = 0;
    }
    if (snapshot_out_needs_v2(s->node)) {
        s->message.snapshot_data =
            members_to_v2(&s->node->members, s->node->cluster_version);
    }
    loop_offload_bulk(s->node->loop, snapshot_out_measure,
                      snapshot_out_measured, s);
}

void node_snapshot_send(struct node *n, struct raft_message *m)
{
    struct snapshot_sending *s = mem_zalloc(sizeof *s);
    node_snapshot_begins(n, m->to);
    n->snapshots.sending++;
    s->node = n;
    s->message = *m;
    *m = (struct raft_message){0};
    mvcc_snapshot_open(n->store.mvcc, snapshot_ready, s);
}
