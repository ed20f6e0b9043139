/*
 * Invariants that hold between any two calls. A violation aborts the process
 * before it can reach the log, the store or another member.
 */
#include <assert.h>

#include "internal.h"

static void raft_check_log(const struct raft *r)
{
    const struct raft_log *l = &r->log;
    uint64_t last = raft_log_last(l);
    assert(l->head + l->count <= l->capacity);
    assert(l->base_index <= l->applying || l->count == 0);
    /* Entries that are not applied leave memory only when a snapshot replaces
     * them. */
    assert(l->base_index <= l->applied || r->incoming.index);
    assert(l->applied <= l->applying);
    assert(l->applying <= l->commit && l->applying <= l->persisting);
    assert(l->applying <= l->stable || r->config.unstable_bytes_max);
    assert(l->commit <= last);
    assert(l->stable <= l->persisting && l->persisting <= last);
    assert(l->base_term <= raft_log_last_term(l));
    assert(raft_log_last_term(l) <= r->term);
}

/* Term and commit index never fall below the persisted ones, and a persisted
 * vote does not change within its term. */
static void raft_check_hard_state(const struct raft *r)
{
    const struct raft_hard_state *last = &r->ready_hard_state;
    assert(last->term <= r->term);
    assert(last->term < r->term || last->vote == 0 || last->vote == r->vote);
    assert(last->commit <= r->log.commit);
}

static void check_role(const struct raft *r)
{
    bool is_own = r->vote == r->config.id;
    switch (r->role) {
    case RAFT_FOLLOWER:
        assert(r->leader != r->config.id);
        break;
    case RAFT_PRE_CANDIDATE:
        assert(r->leader == 0);
        break;
    case RAFT_CANDIDATE:
        assert(is_own && r->leader == 0);
        break;
    case RAFT_LEADER:
        assert(is_own && r->leader == r->config.id);
        /* A leader appends an empty entry of its term when it is elected, and
         * from then on only entries of this term. */
        assert(raft_log_last_term(&r->log) == r->term);
        assert(r->term_first_index &&
               r->pending_conf_index >= r->term_first_index);
        assert(r->leaving || raft_membership_votes(&r->conf, r->config.id));
        break;
    }
}

static void check_follower(const struct raft *r, const struct raft_peer *p)
{
    uint64_t last = raft_log_last(&r->log);
    assert(p->match < p->next && p->next <= last + 1);
    assert(p->inflight_count <= r->config.inflight_max);
    assert(p->state == RAFT_REPLICATE || p->inflight_count == 0);
    assert((p->state == RAFT_SNAPSHOT) == (p->pending_snapshot != 0));
    assert(p->read_acked <= r->read_round);
}

static void check_progress(const struct raft *r)
{
    for (uint32_t i = 0; i < r->peer_count; i++) {
        const struct raft_peer *p = &r->peers[i];
        if (p->id == r->config.id) {
            /* A leader counts only its durable entries towards a majority. */
            assert(p->match <= r->log.stable);
        } else {
            check_follower(r, p);
        }
    }
}

void raft_check(const struct raft *r)
{
    raft_check_log(r);
    raft_check_hard_state(r);
    check_role(r);
    if (r->role == RAFT_LEADER) {
        check_progress(r);
    }
    assert(r->reads_without_round <= r->read_count);
}

void raft_check_entries(const struct raft *r)
{
    const struct raft_log *l = &r->log;
    uint64_t term = l->base_term, bytes = 0;
    for (uint64_t i = l->base_index + 1; i <= raft_log_last(l); i++) {
        const struct raft_entry *e = raft_log_at(l, i);
        assert(e->index == i && e->term >= term);
        assert(e->type == RAFT_ENTRY_NORMAL || i <= l->commit ||
               i <= l->last_conf_index);
        term = e->term;
        bytes += raft_entries_bytes(e, 1);
    }
    assert(bytes == l->bytes);
}
