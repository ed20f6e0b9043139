/*
 * A member that was removed sends the entry of its removal to the remaining
 * voters until a majority has it, because they may need its vote until then:
 * see committed.c.
 */
#include <stdlib.h>

#include "executor.h"
#include "server/history/history.h"
#include "server/membership/membership.h"
#include "server/peers/fetch.h"

enum {
    POLL_MS = 250,
    REQUEST_TIMEOUT_MS = 2000,
    /* minimum time, in which a removed leader can transfer the leadership */
    WAIT_MS = 1000,
    WAIT_MS_MAX = 30000,
};

struct node_removal {
    struct timer *timer;
    uint64_t since_ms;
    bool is_confirmed; /* see node_removal_confirm() */
    bool is_settled;
    struct node_removal_peer {
        struct node *node;
        uint64_t id;
        bool is_informing, is_informed;
    } peers[MEMBERS_MAX];
};

static void removed_on_answer(void *ctx, int err, int status,
                              const char *cluster_id, struct slice body)
{
    struct node_removal_peer *other = ctx;
    other->is_informing = false;
    /* 404: etcd or an earlier version, without support for this. */
    other->is_informed = err == 0 && (status == 410 || status == 404);
}

static void removed_send_entries(struct node *n,
                                 struct node_removal_peer *other)
{
    struct raft *raft = replica_raft(n->replica);
    const struct member *to = members_find(&n->members, other->id);
    struct raft_message m;
    struct url url;
    if (!node_member_url(n, to, &url) ||
        !raft_give_committed(raft, replica_status(n->replica)->commit, &m)) {
        return;
    }
    struct buf body = BUF_INIT(NODE_COMMITTED_BYTES_MAX);
    m.to = other->id;
    node_committed_encode(n, &m, &body);
    raft_message_release(&m);
    other->is_informing = true;
    node_fetch(n, &url, "POST", PEER_ENTRIES_PATH, "application/octet-stream",
               buf_slice(&body), REQUEST_TIMEOUT_MS, removed_on_answer, other);
    buf_release(&body);
}

/* Requests that are under way refer to the removal, so it stays until the last
 * one has ended. */
static void removed_cancel(struct node *n)
{
    for (uint32_t i = 0; i < MEMBERS_MAX; i++) {
        if (n->removal->peers[i].is_informing) {
            return;
        }
    }
    timer_free(n->removal->timer);
    free(n->removal);
    n->removal = NULL;
}

static void removed_poll(void *ctx)
{
    struct node *n = ctx;
    struct node_removal *r = n->removal;
    uint32_t voters = 0, knowing = 0;
    if (n->stopping) {
        return;
    }
    /* The member that reported the removal may be on a branch that has lost its
     * majority, so a member that hears a leader waits for a confirmation. A
     * member that cannot campaign never forgets its last leader. */
    bool has_entry = members_is_removed(&n->members, n->id);
    if (!has_entry && !r->is_confirmed && replica_hears_leader(n->replica)) {
        removed_cancel(n);
        return;
    }
    for (uint32_t i = 0; i < n->members.count; i++) {
        const struct member *m = &n->members.list[i];
        struct node_removal_peer *other = &r->peers[i];
        if (m->is_learner || m->id == n->id || m->peer_url_count == 0) {
            continue;
        }
        if (other->id != m->id && !other->is_informing) {
            *other = (struct node_removal_peer){.node = n, .id = m->id};
        }
        voters++;
        knowing += other->is_informed;
        if (!other->is_informed && !other->is_informing) {
            removed_send_entries(n, other);
        }
    }
    uint64_t waited_ms = loop_now_ms(n->loop) - r->since_ms;
    /* The leader that has confirmed the removal informs the others itself. */
    bool is_known = voters == 0 || knowing >= members_quorum(voters) ||
                    (!has_entry && r->is_confirmed);
    /* The last good store may be the one that is being sent. */
    r->is_settled =
        n->snapshots.sending == 0 &&
        (waited_ms >= WAIT_MS_MAX || (waited_ms >= WAIT_MS && is_known));
}

enum member_removal node_removal_state(const struct node *n)
{
    const struct node_removal *r = n->removal;
    return r == NULL       ? MEMBER_NOT_REMOVED
           : r->is_settled ? MEMBER_REMOVAL_SETTLED
           : r->is_confirmed || members_is_removed(&n->members, n->id)
               ? MEMBER_REMOVAL_CONFIRMED
               : MEMBER_REMOVAL_REPORTED;
}

void node_removed_soon(struct node *n)
{
    if (n->removal == NULL) {
        n->removal = mem_zalloc(sizeof *n->removal);
        n->removal->since_ms = loop_now_ms(n->loop);
        n->removal->timer = timer_new(n->loop, removed_poll, n);
        timer_start(n->removal->timer, POLL_MS, POLL_MS);
    }
}

void node_removal_confirm(struct node *n)
{
    node_removed_soon(n);
    n->removal->is_confirmed = true;
}

/* Only the members of its own history can use this member's vote and entries.
 * After a forced recovery, the members that were left behind may be a majority
 * of their old configuration, and could go on acknowledging writes. */
void node_removal_reported(void *ctx, const char *history_text)
{
    struct node *n = ctx;
    struct history other = {0};
    history_decode(history_text, &other);
    if (members_is_removed(&n->members, n->id)
            ? !history_differs(&n->state.history, &other)
            : other.id && other.id == node_history_id(n)) {
        node_removed_soon(n);
        node_lifecycle_told(n, MEMBER_TOLD_REMOVED);
    } else if (history_differs(&n->state.history, &other)) {
        node_lifecycle_told(n, MEMBER_TOLD_HISTORY_ENDED);
    } else {
        node_lifecycle_told(n, other.id ? MEMBER_TOLD_LEFT_BEHIND
                                        : MEMBER_TOLD_REMOVED_BY_ETCD);
    }
}
