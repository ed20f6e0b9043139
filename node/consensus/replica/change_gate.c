/*
 * When the leader may append a conf change. The member that got the request has
 * checked it, too, but not against the changes that the leader appends before
 * it.
 */
#include "internal.h"

/* A new leader has no evidence of failures yet, so a voter must also have
 * stored an entry of this term. */
static bool replica_voter_works(const struct replica *r,
                                const struct raft_progress *p)
{
    return !p->is_silent && !p->is_stalled &&
           raft_term_at(r->raft, p->match) == raft_term(r->raft);
}

/* Whether it removes a voter, and those that work would then be no majority. */
static bool replica_change_ends_majority(const struct replica *r,
                                         const struct member_change *c)
{
    struct raft_progress all[MEMBERS_MAX];
    uint32_t count = raft_get_progress(r->raft, all, MEMBERS_MAX);
    uint32_t voters = 0, working = 0;
    bool removes_voter = false;
    for (uint32_t i = 0; i < count; i++) {
        if (all[i].is_learner) {
            continue;
        }
        if (c->type == RAFT_CONF_REMOVE_NODE && all[i].id == c->member.id) {
            removes_voter = true;
        } else {
            voters++;
            working += replica_voter_works(r, &all[i]);
        }
    }
    /* Removing the last voter fails when it is applied. */
    return removes_voter && voters > 0 && working < members_quorum(voters);
}

/* A promotion may wait behind another change, and outlast its evidence. */
static bool replica_change_promotes_failed(const struct replica *r,
                                           const struct member_change *c)
{
    struct raft_progress all[MEMBERS_MAX];
    uint32_t count = raft_get_progress(r->raft, all, MEMBERS_MAX);
    for (uint32_t i = 0; c->promote && i < count; i++) {
        if (all[i].id == c->member.id && all[i].is_learner) {
            return all[i].is_silent || all[i].is_stalled;
        }
    }
    return false;
}

/* What a conf change means for a cluster with a witness. */
struct witness_change {
    bool changes_voters;
    bool has_silent_voter;
    bool removes_silent_voter;
    bool
        has_majority; /* the members that respond are one without the witness */
};

static struct witness_change
replica_witness_change(const struct replica *r, const struct member_change *c)
{
    struct raft_progress all[MEMBERS_MAX];
    uint32_t count = raft_get_progress(r->raft, all, MEMBERS_MAX);
    uint32_t voters = 0, silent = 0;
    struct witness_change w = {.changes_voters = c->type == RAFT_CONF_ADD_NODE};
    for (uint32_t i = 0; i < count; i++) {
        bool is_voter = all[i].id == c->member.id && !all[i].is_learner;
        bool is_removed = is_voter && c->type == RAFT_CONF_REMOVE_NODE;
        voters += !all[i].is_learner;
        silent += !all[i].is_learner && all[i].is_silent;
        /* The promotion of a voter is rejected when it is applied. */
        w.changes_voters = is_voter ? is_removed : w.changes_voters;
        w.removes_silent_voter |= is_removed && all[i].is_silent;
    }
    w.has_silent_voter = silent > 0;
    w.has_majority = voters - silent >= members_quorum(voters + 1);
    return w;
}

/*
 * Whether a conf change must wait: for the previous one, for a majority that
 * outlasts it, or because of the witness. With an odd number of voters a
 * witness only adds a dependency, so it is removed before their number changes.
 * If a voter does not respond, the only possible change is to remove this
 * voter, and only while a majority is certain: other voters would not be in the
 * replication set that the witness has recorded.
 */
bool replica_change_waits(struct replica *r, const struct bytes *data)
{
    struct member_change c;
    struct raft_status now;
    bool is_pending = raft_conf_change_pending(r->raft);
    raft_get_status(r->raft, &now);
    if (now.role != RAFT_LEADER ||
        member_change_decode(bytes_slice(data), &c) != 0) {
        return is_pending;
    }
    struct witness_change w = replica_witness_change(r, &c);
    bool ends_majority =
        r->config.is_strict && replica_change_ends_majority(r, &c);
    bool promotes_failed = replica_change_promotes_failed(r, &c);
    member_release(&c.member);
    if (promotes_failed) {
        return true;
    }
    if (raft_conf(r->raft)->witness == 0) {
        return is_pending || ends_majority;
    }
    bool waits = w.changes_voters && !(w.removes_silent_voter &&
                                       (now.uses_witness || w.has_majority));
    r->waits_for_witness |= waits && !w.has_silent_voter && !now.uses_witness;
    /* A host that keeps asking to join must not delay the removal forever. */
    return is_pending || waits ||
           (c.type == RAFT_CONF_ADD_LEARNER && r->witness_wait_ticks);
}

/* A voter that has just failed does not count as silent yet. The witness would
 * help to commit its own removal, and leave the others without a majority. */
bool replica_removes_witness(const struct replica *r)
{
    struct raft_progress all[MEMBERS_MAX];
    uint32_t count = raft_get_progress(r->raft, all, MEMBERS_MAX);
    bool removes = r->witness_wait_ticks > 0;
    for (uint32_t i = 0; i < count; i++) {
        /* One tick is for a response that was under way. */
        removes &= all[i].is_learner ||
                   all[i].silent_ticks + 1 < r->witness_wait_ticks;
    }
    return removes;
}

/* A new leader can inherit its own removal. If it committed that with the
 * witness, the witness would vote for no member that is left. */
bool replica_awaits_own_removal(const struct replica *r)
{
    const struct raft_entry *e = raft_unapplied_change(r->raft);
    struct member_change c;
    if (e == NULL || e->type != RAFT_ENTRY_CONF_CHANGE || e->data == NULL ||
        member_change_decode(bytes_slice(e->data), &c) != 0) {
        return false;
    }
    bool is_own =
        c.type == RAFT_CONF_REMOVE_NODE && c.member.id == r->config.raft.id;
    member_release(&c.member);
    return is_own;
}
