/*
 * The part of start and stop that needs no directory, flag or thread, so that
 * the simulator runs it unchanged: writes the first entries of a new log,
 * checks that log and store belong together, creates the replica from both, and
 * writes the last hard state.
 */
#include "base/bug.h"
#include "base/endian.h"
#include "base/log.h"
#include "boot.h"
#include "proto/proto.h"
#include "server/membership/membership.h"
#include "server/store/store.h"

void boot_first_entries(struct wal *w, const struct members *ms,
                        struct boot_log *log)
{
    for (uint32_t i = 0; i < ms->count; i++) {
        const struct member *m = &ms->list[i];
        struct buf json = BUF_INIT(1 << 20);
        member_to_json(m, true, &json);
        struct bytes *data =
            proto_conf_change(0, RAFT_CONF_ADD_NODE, m->id, buf_slice(&json));
        buf_release(&json);
        wal_entry(w, 1, i + 1, RAFT_ENTRY_CONF_CHANGE, bytes_slice(data));
        boot_log_append(log, 1, i + 1, RAFT_ENTRY_CONF_CHANGE,
                        bytes_slice(data));
        bytes_unref(data);
    }
    log->hard = (struct raft_hard_state){.term = 1, .commit = ms->count};
    wal_hard_state(w, 1, 0, ms->count);
    boot_sync_log(w);
}

void boot_replica_config(const struct node *n, uint64_t seed,
                         struct replica_config *ret)
{
    const struct config *c = n->config;
    *ret = (struct replica_config){
        .raft =
            {
                .id = n->id,
                .election_ticks = (uint32_t)(c->election_timeout_ms /
                                             c->heartbeat_interval_ms),
                .heartbeat_ticks = 1,
                .pre_vote = c->pre_vote,
                .check_quorum = true,
                .message_bytes_max = 1 << 20,
                /* A follower whose syncs take a second still gets every entry
                 * immediately. */
                .inflight_max = 4096,
                .inflight_bytes_max = 512 << 20,
                .unstable_bytes_max = NODE_UNSTABLE_BYTES_MAX,
                .uncommitted_bytes_max = NODE_UNCOMMITTED_BYTES_MAX,
                .log_bytes_max = NODE_LOG_BYTES_MAX,
                .log_bytes_waited_max = NODE_LOG_BYTES_WAITED_MAX,
                .has_epochs = true,
                .log_term_min = n->state.superseded_term,
                .seed = seed,
                .has_debug_notes =
                    log_enabled(LOG_LEVEL_DEBUG, "/consensus/raft/"),
            },
        .health =
            {
                .priority = (uint32_t)c->leader_priority,
                .can_lead = !n->repair.lacks_store,
                /* Without pre-vote, a single late follower deposes the leader.
                 */
                .adapts_timing = !c->timing_given && c->pre_vote,
            },
        .tick_ms = c->heartbeat_interval_ms,
        .request_timeout_ms = config_request_timeout_ms(c),
        .is_strict = c->strict_reconfig_check,
    };
}

void boot_record_store(struct node *n, struct boot_log *log)
{
    const uint8_t mark = BOOT_MARK_INSTALL;
    if (log->hard.term < log->base_term) {
        log->hard = (struct raft_hard_state){.term = log->base_term};
    }
    log->hard.commit = log->base_index;
    wal_snapshot(n->wal, log->base_index, log->base_term, slice_of(&mark, 1));
    wal_hard_state(n->wal, log->hard.term, log->hard.vote, log->hard.commit);
    log->is_behind_store = false;
}

int boot_replica(struct node *n, struct boot_log *log,
                 const struct replica_config *config,
                 const struct replica_callbacks *callbacks)
{
    struct raft_restore restore;
    int err = boot_log_restore(log, n, &restore);
    if (err) {
        return boot_refuse(
            "the write-ahead log does not match the store", n->paths.wal,
            n->config->wal_dir[0]
                ? "check that the disks for --data-dir and --wal-dir are "
                  "mounted; if one is lost, empty both directories, and the "
                  "cluster will replace this member"
                : "restore this member from a snapshot, or remove it and add "
                  "it again with an empty data directory");
    }
    if (log->is_behind_store) {
        boot_record_store(n, log);
        boot_sync_log(n->wal);
    } else if (log->hard.commit < restore.hard.commit) {
        /* Entries that the store has are committed, even beyond the commit
         * index in the log. The log must record that as well: if the store were
         * lost, the commit of a member's removal might be forgotten with it. */
        wal_hard_state(n->wal, restore.hard.term, restore.hard.vote,
                       restore.hard.commit);
        boot_sync_log(n->wal);
    }
    n->log_commit = restore.hard.commit;
    n->store.replay_end = restore.snapshot.index + restore.entry_count;
    n->raised_index = boot_log_raised_index(log, restore.applied);
    err = replica_new(config, &restore, callbacks, &n->replica);
    if (err) {
        return boot_refuse("the write-ahead log is inconsistent", n->paths.wal,
                           "restore this member from a snapshot");
    }
    return 0;
}

void node_storage_close(struct node *n)
{
    uint64_t commit = n->log_commit;
    if (n->store.mvcc && n->replica) {
        uint64_t applied = mvcc_applied_index(n->store.mvcc);
        /* A start that failed may have applied nothing yet. */
        commit = applied > commit ? applied : commit;
        /* Other restarts are for a repair, which replaces the store. A member
         * that yields must find at its start that its entries left no data. */
        if (!n->restarts || n->state.phase == LIFECYCLE_YIELDING) {
            node_store_flush_all(n);
        }
    }
    node_store_close(n);
    if (n->wal && n->replica) {
        /* Raft's commit index may cover entries that are in memory only, and
         * the log must not record a commit index above its last entry. */
        const struct raft_status *now = replica_status(n->replica);
        wal_hard_state(n->wal, now->term, now->vote,
                       HAS_BUG(STOP_PROMISES) ? now->commit : commit);
        wal_submit(n->wal, true);
    }
    wal_close(n->wal);
    n->wal = NULL;
}
