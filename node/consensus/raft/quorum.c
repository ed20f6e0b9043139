/* Majority decisions of the voters: commit index, read round, election,
 * activity. Learners never count. */
#include <assert.h>

#include "internal.h"

uint32_t raft_quorum_size(const struct raft *r)
{
    return (r->conf.voter_count + (r->conf.witness != 0)) / 2 + 1;
}

/* The largest value v such that a majority of the voters has at least v.
 * `values` has one for each of r->peers. */
static uint64_t majority_value(const struct raft *r, const uint64_t *values)
{
    assert(r->peer_count <= RAFT_MEMBERS_MAX);
    uint64_t sorted[RAFT_MEMBERS_MAX]; /* descending */
    uint32_t count = 0;
    for (uint32_t i = 0; i < r->peer_count; i++) {
        if (r->peers[i].is_learner && !HAS_BUG(LEARNER_COUNTS)) {
            continue;
        }
        uint32_t at = count++;
        for (; at > 0 && sorted[at - 1] < values[i]; at--) {
            sorted[at] = sorted[at - 1];
        }
        sorted[at] = values[i];
    }
    uint32_t size =
        HAS_BUG(LEARNER_COUNTS) ? count / 2 + 1 : raft_quorum_size(r);
    uint64_t of_members = count >= size ? sorted[size - 1] : 0;
    uint64_t with_witness = raft_witness_value(r, values);
    return of_members > with_witness ? of_members : with_witness;
}

uint64_t raft_quorum_match(const struct raft *r)
{
    uint64_t values[RAFT_MEMBERS_MAX];
    for (uint32_t i = 0; i < r->peer_count; i++) {
        values[i] = r->peers[i].match;
    }
    return majority_value(r, values);
}

uint64_t raft_quorum_read(const struct raft *r)
{
    uint64_t values[RAFT_MEMBERS_MAX];
    for (uint32_t i = 0; i < r->peer_count; i++) {
        const struct raft_peer *p = &r->peers[i];
        values[i] = p->id == r->config.id ? r->read_round : p->read_acked;
    }
    return majority_value(r, values);
}

bool raft_quorum_with(const struct raft *r, uint64_t id)
{
    uint64_t values[RAFT_MEMBERS_MAX];
    for (uint32_t i = 0; i < r->peer_count; i++) {
        values[i] = r->peers[i].id == r->config.id || r->peers[i].id == id;
    }
    return majority_value(r, values) != 0 || HAS_BUG(READ_ANY_PAIR);
}

enum raft_vote raft_quorum_vote(const struct raft *r, uint32_t *ret_granted,
                                uint32_t *ret_rejected)
{
    uint32_t granted = 0;
    uint32_t rejected = 0;
    for (uint32_t i = 0; i < r->peer_count; i++) {
        if (!r->peers[i].is_learner) {
            granted += r->peers[i].vote == RAFT_VOTE_GRANTED;
            rejected += r->peers[i].vote == RAFT_VOTE_REJECTED;
        }
    }
    *ret_granted = granted;
    *ret_rejected = rejected;
    uint32_t need = raft_quorum_size(r);
    if (granted + (r->witness.vote == RAFT_VOTE_GRANTED) >= need) {
        return RAFT_VOTE_GRANTED;
    }
    /* After a rejection the witness gets no request: the member that has
     * rejected this candidate is the better one. */
    return rejected > 0 && r->conf.voter_count - rejected < need
               ? RAFT_VOTE_REJECTED
               : RAFT_VOTE_NONE;
}

bool raft_quorum_active(const struct raft *r)
{
    uint32_t active = 0;
    for (uint32_t i = 0; i < r->peer_count; i++) {
        const struct raft_peer *p = &r->peers[i];
        active += !p->is_learner && (p->recent_active || p->id == r->config.id);
    }
    return active >= raft_quorum_size(r) || raft_witness_is_active(r);
}
