/*
 * Copies committed entries between two members without a leader. A committed
 * entry never changes (State Machine Safety, dissertation 3.6.3), so it may be
 * taken from any member in any term, and a conflicting entry can never be
 * committed.
 */
#include <inttypes.h>

#include "base/err.h"
#include "internal.h"

int raft_take_committed(struct raft *r, struct raft_message *m)
{
    uint64_t last = m->index + m->entry_count;
    const struct raft_conflict c = raft_epochs_compare(r, m);
    int err =
        raft_replication_is_sound(m) && !c.is_committed_here ? 0 : ERR_PROTOCOL;
    /* If the commit index has advanced beyond m->index in the meantime, a
     * leader is sending entries, and these are not needed. */
    if (err == 0 && last > r->log.commit && m->index >= r->log.commit &&
        r->role != RAFT_LEADER && r->incoming.index == 0) {
        uint64_t term = m->term > r->term ? m->term : r->term;
        bool follows = (m->index <= c.common &&
                        raft_log_matches(&r->log, m->index, m->log_term)) ||
                       (HAS_BUG(COMMITTED_UNMATCHED) &&
                        m->index <= raft_log_last(&r->log));
        /* Entries that do not fit are offered again and again, and must not end
         * an election. */
        if (term > r->term || (follows && r->role != RAFT_FOLLOWER)) {
            raft_election_become_follower(r, term, 0);
        }
        err = follows ? raft_replication_merge(r, m, c.common) : ERR_NOT_FOUND;
        RAFT_DEBUG(r,
                   "%" PRIx64 " received committed entries %" PRIu64
                   " to %" PRIu64 " from %" PRIx64
                   ", which is not the leader%s",
                   r->config.id, m->index + 1, last, m->from,
                   err ? ": they are not contiguous with the local log" : "");
        if (err == 0) {
            raft_replication_commit_to(r, last);
        }
    }
    raft_message_release(m);
    return err;
}

bool raft_give_committed(const struct raft *r, uint64_t after,
                         struct raft_message *ret)
{
    const struct raft_log *l = &r->log;
    uint64_t from = after > l->base_index ? after : l->base_index;
    struct raft_message m = {
        .type = RAFT_MSG_APP, .from = r->config.id, .index = from};
    if (from > l->commit || r->incoming.index ||
        !raft_log_term(l, from, &m.log_term)) {
        return false;
    }
    m.entry_count =
        from < l->commit ? raft_replication_fitting(r, from + 1, l->commit) : 0;
    m.entries = raft_replication_copy(r, from + 1, m.entry_count);
    m.term = m.entry_count ? m.entries[m.entry_count - 1].term : m.log_term;
    m.commit = from + m.entry_count;
    m.lineage = raft_epochs_encode(r, false);
    *ret = m;
    return true;
}
