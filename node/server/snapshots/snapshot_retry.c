/*
 * Back-off after a failed snapshot: the pause doubles with each failure.
 * Creating a snapshot reads the whole store, and the cause of a failure (a full
 * disk, a member that keeps crashing) is seldom gone within a heartbeat
 * interval. The failure is reported to Raft after the pause, and until then
 * Raft sends no other snapshot.
 */
#include <stdlib.h>

#include "server/member/node.h"
#include "server/metrics/metrics.h"
#include "snapshots.h"

enum {
    PAUSE_FIRST_MS = 100,
    PAUSE_DOUBLINGS_MAX = 8, /* 25.6 s */
};

struct node_snapshot_retry {
    struct list link;
    struct node *node;
    uint64_t follower_id;
    uint32_t failures;
    struct timer *pause;
};

static void snapshot_retry_report(void *ctx)
{
    struct node_snapshot_retry *t = ctx;
    raft_report_snapshot(replica_raft(t->node->replica), t->follower_id, false);
}

static struct node_snapshot_retry *snapshot_retry_find(struct node *n,
                                                       uint64_t id)
{
    list_each(it, safe, &n->snapshots.retries)
    {
        struct node_snapshot_retry *t =
            container_of(it, struct node_snapshot_retry, link);
        if (t->follower_id == id) {
            return t;
        }
    }
    return NULL;
}

static void snapshot_retry_forget(struct node_snapshot_retry *t)
{
    list_remove(&t->link);
    timer_free(t->pause);
    free(t);
}

/* After a change of leaders, Raft requests a snapshot without waiting for the
 * report. */
void node_snapshot_begins(struct node *n, uint64_t id)
{
    struct node_snapshot_retry *t = snapshot_retry_find(n, id);
    node_measure_snapshot(n, id);
    if (t) {
        timer_stop(t->pause);
    }
}

void node_snapshot_sent(struct node *n, uint64_t id, bool ok)
{
    struct node_snapshot_retry *t = snapshot_retry_find(n, id);
    if (ok) {
        if (t) {
            snapshot_retry_forget(t);
        }
        raft_report_snapshot(replica_raft(n->replica), id, true);
        return;
    }
    if (t == NULL) {
        t = mem_zalloc(sizeof *t);
        t->node = n;
        t->follower_id = id;
        t->pause = timer_new(n->loop, snapshot_retry_report, t);
        list_append(&n->snapshots.retries, &t->link);
    }
    timer_start(t->pause, (uint64_t)PAUSE_FIRST_MS << t->failures, 0);
    if (t->failures < PAUSE_DOUBLINGS_MAX) {
        t->failures++;
    }
}

void node_snapshot_retries_end(struct node *n)
{
    list_each(it, safe, &n->snapshots.retries)
    {
        snapshot_retry_forget(
            container_of(it, struct node_snapshot_retry, link));
    }
}
