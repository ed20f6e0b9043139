/* Decides how much of Raft's log stays in memory, and from where on followers
 * get a snapshot instead. */
#include <sys/param.h>

#include "snapshots.h"

enum {
    /* multiple of snapshot_catchup_entries that is kept for a slow follower */
    LOG_KEPT_FACTOR = 10,
    LOG_SMALL_BYTES = 1 << 20,
};

/* Index up to which Raft's log may be compacted. Entries that the slowest
 * follower needs are kept within bounds, since it may return soon. For a
 * follower that is catching up they are kept up to Raft's limit in bytes:
 * otherwise the entries written while it installs a large snapshot would be
 * gone, and it would need the next snapshot immediately.
 *
 * Entries that all followers have only help members that join, which can get a
 * snapshot instead. So a large log keeps only a tenth of the usual number of
 * them. */
static uint64_t offer_compact_index(struct node *n, uint64_t index)
{
    const struct raft *raft = replica_raft(n->replica);
    uint64_t keep = n->config->snapshot_catchup_entries;
    uint64_t low = index - MIN(index, keep * LOG_KEPT_FACTOR);
    uint64_t end = index - MIN(index, keep), replicated;
    if (health_replicated_index(replica_health(n->replica), &replicated)) {
        replicated = MIN(replicated, index);
        end = raft_log_bytes(raft) > LOG_SMALL_BYTES
                  ? replicated - MIN(replicated, keep / 10)
                  : MIN(replicated, end);
    }
    return MIN(MAX(end, low), raft_waited_for(raft));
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
    } else if (now.first_index == 1 && index &&
               (limits_revision(apply_limits(n->store.apply)) ||
                version_is_inherited(version_parse(n->cluster_version)))) {
        /* A new member then gets a snapshot. It may be an etcd member, which
         * cannot apply the entries that have set limits, or may not follow the
         * release by whose rules the old entries were applied. */
        raft_compact(raft, 1);
    }
}
