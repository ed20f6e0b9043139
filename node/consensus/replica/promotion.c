/*
 * The evidence for a promotion. The leader's record of a member shows only what
 * the member once had, and heartbeats are acknowledged without a write. So the
 * leader appends a probe, and waits until members acknowledge more of the log
 * than they had before. Any entry counts, so that a learner need not finish a
 * backlog first.
 */
#include "base/bug.h"
#include "base/err.h"
#include "internal.h"

/* An empty entry would make an etcd leader renew all leases. This one is the
 * InternalRaftRequest that etcd logs to list the alarms: an empty `alarm`, and
 * an empty `header`. */
void replica_probe(struct replica *r)
{
    static const uint8_t list_alarms[] = {0x52, 0, 0xa2, 0x06, 0};
    struct bytes *data = bytes_new(sizeof list_alarms);
    memcpy(data->data, list_alarms, sizeof list_alarms);
    raft_propose(r->raft, RAFT_ENTRY_NORMAL, data, 0);
    bytes_unref(data);
}

static bool replica_promotion_has_synced(const struct replica_promotion *p,
                                         const struct raft_progress *now)
{
    for (uint32_t i = 0; i < p->before_count; i++) {
        if (p->before[i].id == now->id) {
            return now->match > p->before[i].match;
        }
    }
    return false;
}

/* ERR_BUSY: the evidence may still arrive. */
static int replica_promotion_judge(const struct replica *r,
                                   const struct replica_promotion *p)
{
    struct raft_progress all[MEMBERS_MAX];
    uint32_t count = raft_get_progress(r->raft, all, MEMBERS_MAX);
    uint32_t voters = 0, synced = 0;
    const struct raft_progress *learner = NULL;
    if (r->stopping) {
        return ERR_CLOSED;
    }
    if (count == 0 || raft_term(r->raft) != p->term) {
        return ERR_AGAIN;
    }
    for (uint32_t i = 0; i < count; i++) {
        learner = all[i].id == p->learner ? &all[i] : learner;
        if (!all[i].is_learner || all[i].id == p->learner) {
            voters++;
            synced += replica_promotion_has_synced(p, &all[i]);
        }
    }
    if (learner == NULL) {
        return ERR_NOT_FOUND;
    }
    if (!learner->is_learner || HAS_BUG(MEMBER_PROMOTION_UNCONFIRMED)) {
        return 0; /* The change is rejected when it is applied. */
    }
    /* A witness is removed first, which needs all voters: see change_gate.c. */
    uint32_t needed =
        raft_conf(r->raft)->witness ? voters : members_quorum(voters);
    if (replica_promotion_has_synced(p, learner) && synced >= needed) {
        return 0;
    }
    return learner->is_silent || r->now_ms >= p->deadline_ms ? ERR_AGAIN
                                                             : ERR_BUSY;
}

void replica_confirm_promotion(struct replica *r, struct replica_promotion *p)
{
    p->term = raft_term(r->raft);
    /* The other half is for the change itself. */
    p->deadline_ms = r->now_ms + r->config.request_timeout_ms / 2;
    p->before_count = raft_get_progress(r->raft, p->before, MEMBERS_MAX);
    int err = replica_promotion_judge(r, p);
    if (err == ERR_BUSY) {
        list_append(&r->promotions, &p->link);
        replica_probe(r);
    } else {
        p->done(p, err);
    }
}

void replica_promotions_serve(struct replica *r)
{
    list_each(link, next, &r->promotions)
    {
        struct replica_promotion *p =
            container_of(link, struct replica_promotion, link);
        int err = replica_promotion_judge(r, p);
        if (err != ERR_BUSY) {
            list_remove(link);
            p->done(p, err);
        }
    }
}
