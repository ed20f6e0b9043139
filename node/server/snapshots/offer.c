/* Decides how much of Raft's log stays in memory, and from where on followers
 * get a snapshot instead. */
#include "snapshots.h"

enum {
    /* multiple of snapshot_catchup_entries that is kept for a slow follower */
    LOG_KEPT_FACTOR = 10,
    LOG_ALONE_BYTES = 1 << 20,
};

/* Number of applied entries to keep for members that join. A single member
 * keeps a tenth of them once they take more than LOG_ALONE_BYTES, since a
 * member that joins can get a snapshot. */
static uint64_t offer_entries_kept(struct node *n)
{
    const struct raft *raft = replica_raft(n->replica);
    const struct raft_conf_state *conf = raft_conf(raft);
    uint64_t keep = n->config->snapshot_catchup_entries;
    bool alone = conf->voter_count + conf->learner_count == 1;
    return alone && raft_log_bytes(raft) > LOG_ALONE_BYTES ? keep / 10 : keep;
}

/* Index up to which Raft's log may be compacted. Entries that the slowest
 * follower needs are kept within bounds, since it may return soon. For a
 * follower that is catching up they are kept up to Raft's limit in bytes:
 * otherwise the entries written while it installs a large snapshot would be
 * gone, and it would need the next snapshot immediately. */
static uint64_t offer_compact_index(struct node *n, uint64_t index)
{
    uint64_t keep = offer_entries_kept(n);
    uint64_t most = keep * LOG_KEPT_FACTOR;
    uint64_t low = index > most ? index - most : 0;
    uint64_t high = index > keep ? index - keep : 0;
    const struct raft *raft = replica_raft(n->replica);
    uint64_t slowest = raft_waited_for(raft, true);
    uint64_t needed = slowest < high ? slowest : high;
    uint64_t end = needed > low ? needed : low;
    uint64_t waited_for = raft_waited_for(raft, false);
    return end < waited_for ? end : waited_for;
}

/* A snapshot of the present state is always registered, so that a follower
 * never waits for one. */
void node_offer_snapshot(struct node *n)
{
    struct raft *raft = replica_raft(n->replica);
    uint64_t index = mvcc_applied_index(n->store.mvcc);
    struct raft_snapshot_meta meta = {
        .index = index,
        .term = mvcc_applied_term(n->store.mvcc),
        .conf = *raft_conf(raft),
    };
    raft_set_snapshot(raft, &meta);
    struct raft_status now;
    raft_get_status(raft, &now);
    uint64_t slack = n->config->snapshot_catchup_entries / 10;
    uint64_t end = offer_compact_index(n, index);
    if (now.first_index <= n->raised_index) {
        raft_compact(raft, n->raised_index);
    } else if (end > now.first_index + slack) {
        raft_compact(raft, end);
    } else if (now.first_index == 1 &&
               limits_revision(apply_limits(n->store.apply))) {
        /* A new member then gets a snapshot. It may be an etcd member, which
         * cannot apply the entries that have set limits. */
        raft_compact(raft, 1);
    }
}
