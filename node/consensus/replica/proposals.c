/*
 * Pending proposals: those whose entry has not been applied on this member yet.
 * replica.c looks up the proposal of each committed entry.
 */
#include <stdlib.h>

#include "base/bug.h"
#include "base/err.h"
#include "internal.h"

static struct replica_proposal *proposal_of(struct list *link)
{
    return container_of(link, struct replica_proposal, link);
}

static void remove_proposal(struct replica *r, struct replica_proposal *p)
{
    list_remove(&p->link);
    idmap_take(&r->by_id, p->id);
    replica_window_leave(r, p);
    bytes_unref(p->data);
    p->data = NULL;
}

static void finish_proposal(struct replica *r, struct replica_proposal *p,
                            int err)
{
    remove_proposal(r, p);
    p->done(p, err);
}

/* Proposes the entry to Raft. If there is no leader, or a conf change must
 * wait, the proposal stays queued. */
static void try_propose(struct replica *r, struct replica_proposal *p)
{
    if (p->is_deferred || (p->type == RAFT_ENTRY_CONF_CHANGE &&
                           replica_change_waits(r, p->data))) {
        return;
    }
    int err = raft_propose(r->raft, p->type, p->data, p->id);
    p->proposed = err == 0;
    if (p->proposed) {
        p->term = raft_term(r->raft);
    }
    if (p->proposed && p->type != RAFT_ENTRY_NORMAL) {
        struct raft_status now;
        raft_get_status(r->raft, &now);
        p->is_forwarded = now.role != RAFT_LEADER;
    }
}

/* Whether the entry is proposed again if a leader loses it. */
static bool proposal_is_repeatable(const struct replica_proposal *p)
{
    return p->type == RAFT_ENTRY_NORMAL && p->data;
}

static void proposal_forbid_repetition(struct replica_proposal *p)
{
    if (p->type == RAFT_ENTRY_NORMAL) {
        bytes_unref(p->data);
        p->data = NULL;
    }
}

static void replica_proposals_add(struct replica *r, struct replica_proposal *p)
{
    p->started_ms = r->now_ms;
    p->deadline_ms = r->now_ms + r->config.request_timeout_ms;
    p->proposed = false;
    list_init(&p->in_window);
    list_append(&r->proposals, &p->link);
    idmap_put(&r->by_id, p->id, p);
    if (!p->is_deferred) {
        replica_window_enter(r, p);
    }
}

void replica_propose(struct replica *r, struct replica_proposal *p)
{
    replica_proposals_add(r, p);
    if (r->stopping) {
        finish_proposal(r, p, ERR_CLOSED);
        return;
    }
    try_propose(r, p);
}

/* The timeout begins again. Under overload, every proposal would otherwise time
 * out just after its admission, and make room in the window for the next. */
void replica_propose_admit(struct replica *r, struct replica_proposal *p)
{
    list_remove(&p->link);
    idmap_take(&r->by_id, p->id);
    p->is_deferred = false;
    replica_proposals_add(r, p);
    try_propose(r, p);
}

int replica_propose_leading(struct replica *r, struct replica_proposal *p)
{
    struct raft_status now;
    raft_get_status(r->raft, &now);
    replica_proposals_add(r, p);
    if (now.role == RAFT_LEADER && !r->stopping) {
        try_propose(r, p);
    }
    if (!p->proposed) {
        remove_proposal(r, p);
        return ERR_NOT_LEADER;
    }
    proposal_forbid_repetition(p);
    return 0;
}

void replica_propose_cancel(struct replica *r, struct replica_proposal *p)
{
    if (idmap_get(&r->by_id, p->id) == p) {
        remove_proposal(r, p);
    }
}

bool replica_propose_leave(struct replica *r, struct replica_proposal *p,
                           struct replica_proposal *successor)
{
    if (!p->proposed) {
        replica_propose_cancel(r, p);
        return false;
    }
    successor->id = p->id;
    successor->type = p->type;
    successor->term = p->term;
    successor->started_ms = p->started_ms;
    successor->deadline_ms = p->deadline_ms;
    successor->proposed = successor->is_successor = true;
    list_append(&p->link, &successor->link); /* keeps the order by deadline */
    replica_window_replace(p, successor);
    remove_proposal(r, p);
    idmap_put(&r->by_id, successor->id, successor);
    return true;
}

void replica_requeue(struct replica *r, struct raft_message *m)
{
    for (uint32_t i = 0; i < m->entry_count; i++) {
        const struct raft_entry *e = &m->entries[i];
        struct replica_proposal *p =
            idmap_get(&r->by_id, r->callbacks.request_id(r->callbacks.ctx, e));
        /* If the terms differ, the entry was proposed again in the meantime. */
        if (p && proposal_is_repeatable(p) && p->term == m->term) {
            p->proposed = false;
        }
    }
    raft_message_release(m);
}

/* A normal entry is appended in the term of its proposal or not at all (see
 * raft_propose()), and terms never decrease in the log. So the pending entries
 * of earlier terms are lost, and repeating them cannot apply one twice. */
void replica_proposals_term_applied(struct replica *r, uint64_t term)
{
    list_each(link, next, &r->proposals)
    {
        struct replica_proposal *p = proposal_of(link);
        if (proposal_is_repeatable(p) && p->proposed && p->term < term) {
            try_propose(r, p);
        }
    }
}

void replica_proposals_retry(struct replica *r)
{
    list_each(link, next, &r->proposals)
    {
        struct replica_proposal *p = proposal_of(link);
        if (!p->proposed) {
            try_propose(r, p);
        }
    }
}

void replica_proposals_expire(struct replica *r)
{
    while (!list_empty(&r->proposals)) {
        struct replica_proposal *p = proposal_of(r->proposals.next);
        if (p->deadline_ms > r->now_ms) {
            return;
        }
        r->stats.proposals_failed += !p->is_successor;
        finish_proposal(r, p,
                        p->proposed ? ERR_TIMEOUT
                        : p->is_deferred && replica_has_leader(r)
                            ? ERR_AGAIN
                            : ERR_NO_LEADER);
    }
}

/* This member has now applied every entry that was committed when the read
 * began. */
static void on_barrier_read(struct replica_read *rd, int err)
{
    struct replica *r = container_of(rd, struct replica, barrier_read);
    uint64_t begun_ms = r->barrier_ms;
    r->barrier_ms = 0;
    list_each(link, next, &r->proposals)
    {
        struct replica_proposal *p = proposal_of(link);
        if (err == 0 && p->proposed && p->started_ms < begun_ms) {
            r->stats.proposals_failed += !p->is_successor;
            finish_proposal(r, p, ERR_TIMEOUT);
        }
    }
}

/* A snapshot was installed. The entries that it contains are never applied
 * here, so their proposers would wait for the whole request timeout. A
 * linearizable read finds these proposals: they are older than the read and
 * still pending after it. They end with ERR_TIMEOUT, since their result is
 * unknown, and for the same reason they are not proposed again. */
void replica_proposals_snapshot_installed(struct replica *r)
{
    list_each(link, next, &r->proposals)
    {
        struct replica_proposal *p = proposal_of(link);
        if (p->proposed && !HAS_BUG(PROPOSAL_AFTER_SNAPSHOT)) {
            proposal_forbid_repetition(p);
        }
    }
    if (r->barrier_ms == 0 && !list_empty(&r->proposals)) {
        r->barrier_ms = r->now_ms;
        r->barrier_read = (struct replica_read){.done = on_barrier_read};
        replica_read(r, &r->barrier_read);
    }
}

/* Handles an empty entry. An etcd leader replaces a conf change by an
 * empty entry while another one is pending, and the entry does not show which
 * member proposed the change. So this member proposes all its forwarded changes
 * again at the next tick, if they are idempotent. The first entry of a term is
 * always empty and does not count. */
static void retry_emptied_conf_changes(struct replica *r,
                                       const struct raft_entry *e)
{
    if (e->term != r->applied_term) {
        return;
    }
    list_each(link, next, &r->proposals)
    {
        struct replica_proposal *p = proposal_of(link);
        if (p->type == RAFT_ENTRY_CONF_CHANGE && p->is_forwarded &&
            p->repeats) {
            p->proposed = false;
        }
    }
}

/* Removes and returns the proposal of this committed entry, or NULL. The caller
 * calls callbacks.apply and done(). Proposals are found by request id and not
 * by pointer, since a cancelled proposal may have been freed. */
struct replica_proposal *replica_proposals_take(struct replica *r,
                                                const struct raft_entry *e)
{
    if (r->by_id.count == 0) {
        return NULL;
    }
    if (e->type == RAFT_ENTRY_NORMAL && e->data == NULL) {
        retry_emptied_conf_changes(r, e);
        return NULL;
    }
    uint64_t id =
        e->cookie ? e->cookie : r->callbacks.request_id(r->callbacks.ctx, e);
    struct replica_proposal *p = idmap_get(&r->by_id, id);
    if (p) {
        replica_window_advance(r, p);
        remove_proposal(r, p);
    }
    return p;
}

void replica_proposals_close(struct replica *r)
{
    while (!list_empty(&r->proposals)) {
        finish_proposal(r, proposal_of(r->proposals.next), ERR_CLOSED);
    }
}

void replica_get_stats(const struct replica *r, struct replica_stats *ret)
{
    *ret = r->stats;
}

uint32_t replica_pending(const struct replica *r)
{
    return (uint32_t)r->by_id.count;
}
