/*
 * Raft supersedes a branch by the messages of the other branch's leader. These
 * never arrive if the two branches disagree about the members: the leader does
 * not know this member, or one of the two has removed the other. So a member
 * asks the others for their lineage when it stays without a leader, and when it
 * is told of a removal that its own log lacks.
 */
#include "departure.h"
#include "server/member/node.h"
#include "server/membership/membership.h"
#include "server/peers/fetch.h"
#include "server/repair/replace.h"

enum { LEADERLESS_MS = 5000, POLL_MS = 5000, REQUEST_TIMEOUT_MS = 2000 };
/* After a longer pause of its process, a member may still believe in a leader
 * for so many election timeouts, which Raft counts in ticks. */
enum { PAUSE_MS = 3000, DOUBTED_TIMEOUTS = 3 };

static bool stranded_was_paused(struct node *n)
{
    return n->host.tick_ms && loop_now_ms(n->loop) - n->host.tick_ms > PAUSE_MS;
}

bool node_leader_is_current(struct node *n)
{
    return raft_hears_leader(replica_raft(n->replica)) &&
           !stranded_was_paused(n) &&
           loop_now_ms(n->loop) >= n->host.leader_doubted_ms;
}

static bool stranded_is_leaderless(struct node *n)
{
    return replica_leaderless_ms(n->replica) >= LEADERLESS_MS;
}

void node_stranded_compare(struct node *n, const struct formation_report *r,
                           bool is_unlisted)
{
    const struct lineage *theirs = &r->lineage;
    if (n->stopping || n->repair.lacks_store || n->store.mvcc == NULL ||
        r->state != FORMATION_MEMBER ||
        r->members.cluster_id != n->cluster_id) {
        return;
    }
    bool is_removed = members_is_removed(&r->members, n->id);
    if (history_differs(&n->state.history, &theirs->history)) {
        if (formation_has_left_behind(theirs, &r->members, node_history_id(n),
                                      n->id)) {
            node_fencing_begin(n, r, is_unlisted);
        }
    } else if (!r->has_leader || !(is_removed || stranded_is_leaderless(n))) {
        return;
    } else if (lineage_compare(node_lineage(n), theirs).relation !=
               LINEAGE_DIVERGED) {
        if (is_removed) {
            node_removal_confirmed(n);
        }
    } else if (members_find(&r->members, n->id) == NULL) {
        node_removed(n, true);
    } else {
        node_replace_superseded(n, r->member_id,
                                theirs->epochs[theirs->count - 1].term,
                                &r->members);
    }
}

static void stranded_on_response(void *ctx, int err, int status,
                                 const char *cluster_id, struct slice body)
{
    struct formation_report r;
    if (err == 0 && status == 200 && formation_report_decode(body, &r) == 0) {
        node_stranded_compare(ctx, &r, false);
        formation_report_release(&r);
    }
}

void node_stranded_ask(struct node *n)
{
    for (uint32_t i = 0; i < n->members.count; i++) {
        const struct member *m = &n->members.list[i];
        struct url url;
        if (m->id != n->id && node_member_url(n, m, &url)) {
            node_fetch(n, &url, "GET", PEER_HOST_PATH, NULL, slice_of(NULL, 0),
                       REQUEST_TIMEOUT_MS, stranded_on_response, n);
        }
    }
}

/* A replaced member may be running at its successor's address. Without a store
 * this member cannot recognize it, so it stays for as long as it has a leader.
 */
void node_stranded_rejected(struct node *n)
{
    enum { STORELESS_MS = 20000 }; /* enough for several elections */
    if (n->repair.lacks_store) {
        if (replica_leaderless_ms(n->replica) >= STORELESS_MS) {
            node_removed(n, true);
        }
    } else {
        node_fencing_begin(n, NULL, false);
    }
}

void node_stranded_tick(struct node *n)
{
    struct node_host *h = &n->host;
    uint64_t now = loop_now_ms(n->loop);
    if (stranded_was_paused(n)) {
        h->leader_doubted_ms =
            now + DOUBTED_TIMEOUTS * n->config->election_timeout_ms;
    }
    h->tick_ms = now;
    if (!n->stopping && stranded_is_leaderless(n) &&
        now - h->stranded_poll_ms >= POLL_MS) {
        h->stranded_poll_ms = now;
        node_stranded_ask(n);
    }
}
