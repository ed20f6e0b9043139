/*
 * --force-new-cluster: the other members are permanently lost, and this member
 * continues as the only voter, with its ids and its whole log.  Uncommitted
 * entries are kept, too: the log does not always have the newest commit index,
 * so any of them may have been committed and acknowledged. The removed members
 * may have more, so a new history begins, and their witness is revoked.
 */
#include <unistd.h>

#include "base/bug.h"
#include "base/err.h"
#include "base/log.h"
#include "base/revision_clock.h"
#include "internal.h"
#include "proto/proto.h"
#include "server/history/history.h"
#include "server/member/state.h"
#include "server/membership/membership.h"
#include "server/store/store.h"

static int force_fail(const struct node *n, const char *what, const char *why)
{
    log_error("bootstrap failed", LOG_STR("error", what),
              LOG_ID("local-member-id", n->id), LOG_STR("what-to-do", why));
    return ERR_INVALID;
}

static bool force_is_own_removal(const struct node *n,
                                 const struct raft_entry *e)
{
    struct member_change c;
    if (e->type == RAFT_ENTRY_NORMAL || node_conf_decode(e, &c) != 0) {
        return false;
    }
    bool is_own = c.type == RAFT_CONF_REMOVE_NODE && c.member.id == n->id;
    member_release(&c.member);
    return is_own;
}

/* Empties the entries after `commit` that would remove this member. Returns the
 * position of the first one in log->entries, or log->count. */
static uint64_t force_cancel_removals(const struct node *n,
                                      struct boot_log *log, uint64_t commit)
{
    uint64_t first = log->count;
    for (uint64_t i = log->count; i-- > log->first;) {
        struct raft_entry *e = &log->entries[i];
        if (e->index > commit && force_is_own_removal(n, e)) {
            log->bytes -= e->data->size;
            bytes_unref(e->data);
            *e = (struct raft_entry){.term = e->term, .index = e->index};
            first = i;
        }
    }
    return first;
}

/* The members after all entries of the log have been applied. */
static int force_final_members(const struct node *n, const struct boot_log *log,
                               struct members *ret)
{
    struct members ms = {.cluster_id = n->cluster_id,
                         .witness = n->members.witness};
    uint64_t applied = mvcc_durable_index(n->store.mvcc);
    int err = 0;
    for (uint32_t i = 0; i < n->members.count; i++) {
        members_put(&ms, &n->members.list[i]);
    }
    for (uint32_t i = 0; i < n->members.removed_count; i++) {
        members_remove(&ms, n->members.removed[i]);
    }
    for (uint64_t i = log->first; err == 0 && i < log->count; i++) {
        const struct raft_entry *e = &log->entries[i];
        struct member_change c;
        if (e->index <= applied || e->type == RAFT_ENTRY_NORMAL) {
            continue;
        }
        err = node_conf_decode(e, &c);
        if (err == 0) {
            if (member_change_check(&ms, &c, n->config->max_learners) == 0) {
                member_change_apply(&ms, &c);
            }
            member_release(&c.member);
        }
    }
    *ret = ms;
    return err;
}

/* Takes over `data`. */
static int force_append_entry(struct node *n, struct boot_log *log,
                              enum raft_entry_type type, struct bytes *data)
{
    struct raft_restore now;
    int err = boot_log_restore(log, n, &now);
    if (err == 0) {
        uint64_t index = now.snapshot.index + now.entry_count + 1;
        wal_entry(n->wal, log->hard.term, index, type, bytes_slice(data));
        err = boot_log_append(log, log->hard.term, index, type,
                              bytes_slice(data));
    }
    bytes_unref(data);
    return err;
}

static int force_append(struct node *n, struct boot_log *log, int type,
                        uint64_t id, struct slice context)
{
    return force_append_entry(n, log, RAFT_ENTRY_CONF_CHANGE,
                              proto_conf_change(0, type, id, context));
}

/* The removed members may have other entries at the following indexes. A
 * standby may also have missed many elections, and Patroni ignores a member
 * whose term is lower than one that it has seen. */
static int force_begin_epoch(struct node *n, struct boot_log *log,
                             bool is_standby, uint64_t recovered_from)
{
    enum { STANDBY_SKIPPED_TERMS = 10000 };
    uint64_t term = log->hard.term > n->state.superseded_term
                        ? log->hard.term
                        : n->state.superseded_term;
    log->hard.term = term + 1 + (is_standby ? STANDBY_SKIPPED_TERMS : 0);
    log->hard.vote = n->id;
    wal_hard_state(n->wal, log->hard.term, log->hard.vote, log->hard.commit);
    return force_append_entry(
        n, log, RAFT_ENTRY_NORMAL,
        epoch_entry_encode(node_random() | 1, recovered_from));
}

/* The log may have the entries of an earlier recovery that the store lacks. */
static long long force_skip(const struct node *n, const struct boot_log *log)
{
    int64_t revision = mvcc_revision(n->store.mvcc);
    for (uint64_t i = log->first; i < log->count; i++) {
        const struct raft_entry *e = &log->entries[i];
        struct member_change c;
        if (e->index > mvcc_durable_index(n->store.mvcc) &&
            e->type != RAFT_ENTRY_NORMAL && node_conf_decode(e, &c) == 0) {
            revision += c.raise_revision;
            member_release(&c.member);
        }
    }
    return revision_clock_skip(revision);
}

/* Standbys remain members through cofre-recover, and keep their copies. The
 * flag alone is also used for drills and on salvaged data, which must not
 * replace those copies. */
static bool force_removes(const struct node *n, const struct member *m)
{
    bool keeps_standbys = n->state.recovers && !n->state.store_differs;
    return m->id != n->id && !(m->is_standby && keeps_standbys);
}

/* The context of the last of the `left` removals: the removed members may have
 * acknowledged entries that this one does not have, so clients may have seen
 * higher revisions. */
static int force_remove_others(struct node *n, struct boot_log *log,
                               const struct members *ms, uint32_t left)
{
    char json[64];
    snprintf(json, sizeof json, "{\"" MEMBER_CHANGE_RAISE "\":%lld}",
             force_skip(n, log));
    int err = 0;
    for (uint32_t i = 0; err == 0 && i < ms->count; i++) {
        if (force_removes(n, &ms->list[i])) {
            err = force_append(n, log, RAFT_CONF_REMOVE_NODE, ms->list[i].id,
                               slice_str(--left ? "" : json));
        }
    }
    return err;
}

static int force_set(struct node *n, struct boot_log *log,
                     const struct member *self, const char *key,
                     const char *value)
{
    struct buf json = BUF_INIT(1 << 20);
    member_change_setting_json(self, key, value, &json);
    int err =
        force_append(n, log, RAFT_CONF_UPDATE_NODE, n->id, buf_slice(&json));
    buf_release(&json);
    return err;
}

/* The state comes before the entries, so that they never belong to the old
 * history; a start after a crash finds the phase, and completes them. */
static int force_begin_history(struct node *n, const struct members *ms)
{
    struct lifecycle *s = &n->state;
    if (s->phase == LIFECYCLE_FORCING) {
        return 0;
    }
    /* Entries after the store may be common, too, but are not applied yet. */
    lifecycle_begin_history(s, node_random(), mvcc_revision(n->store.mvcc));
    if (ms->witness && !HAS_BUG(LIFE_WITNESS_UNREVOKED)) {
        s->revoked_witness = ms->witness;
    }
    node_history_stage(n);
    return node_state_enter(n, LIFECYCLE_FORCING);
}

/* The entries from position `changed` on differ from those on disk. */
static int force_rewrite(struct node *n, struct boot_log *log,
                         const struct members *ms, uint64_t changed)
{
    const struct member *self = members_find(ms, n->id);
    if (self == NULL) {
        return force_fail(
            n,
            members_is_removed(ms, n->id)
                ? "this member has been permanently removed from "
                  "its cluster"
                : "this member has no information about its cluster yet",
            "start another member with --force-new-cluster, or restore from a "
            "snapshot");
    }
    /* `store repair` leaves one of these phases if it has lost records. */
    bool may_lack_writes = n->state.phase == LIFECYCLE_FORCING ||
                           n->state.phase == LIFECYCLE_SALVAGED ||
                           n->state.phase == LIFECYCLE_OUTDATED ||
                           n->state.phase == LIFECYCLE_REQUESTED;
    int err = force_begin_history(n, ms);
    for (uint64_t i = changed; err == 0 && i < log->count; i++) {
        const struct raft_entry *e = &log->entries[i];
        wal_entry(n->wal, e->term, e->index, e->type, bytes_slice(e->data));
    }
    bool has_lost_entries = log->is_behind_store;
    if (err == 0 && has_lost_entries) {
        boot_record_store(n, log);
    }
    /* The members of the history before the last recovery must stop, too. */
    uint64_t earlier = n->state.followed_from;
    if (err == 0 && earlier &&
        !lineage_is_recovered_from(node_lineage(n), earlier)) {
        err = force_begin_epoch(n, log, false, earlier);
    }
    err = err ? err
              : force_begin_epoch(n, log, self->is_standby,
                                  n->state.history.parent);
    if (err == 0 && self->is_learner) {
        /* First, because the cluster must always have a voter. */
        char json[96];
        snprintf(json, sizeof json,
                 "{\"id\":%llu,\"peerURLs\":null,\"isPromote\":true}",
                 (unsigned long long)n->id);
        err = force_append(n, log, RAFT_CONF_ADD_NODE, n->id, slice_str(json));
    }
    uint32_t removal_count = 0;
    for (uint32_t i = 0; i < ms->count; i++) {
        removal_count += force_removes(n, &ms->list[i]);
    }
    if (err == 0 && removal_count) {
        err = force_remove_others(n, log, ms, removal_count);
    } else if (err == 0 &&
               (has_lost_entries || may_lack_writes || ms->count > 1)) {
        char by[24];
        snprintf(by, sizeof by, "%lld", force_skip(n, log));
        err = force_set(n, log, self, MEMBER_CHANGE_RAISE, by);
    }
    if (err == 0 && removal_count == 0 && ms->witness) {
        err = force_set(n, log, self, MEMBER_CHANGE_WITNESS, "0");
    }
    if (err) {
        return err;
    }
    if (log->first < log->count) {
        log->hard.commit = log->entries[log->count - 1].index;
    }
    wal_hard_state(n->wal, log->hard.term, log->hard.vote, log->hard.commit);
    boot_sync_log(n->wal);
    n->state.recovers = false;
    return node_state_enter(n, LIFECYCLE_NORMAL);
}

int execute_begin_history(struct node *n, struct boot_log *log)
{
    struct members ms;
    struct raft_restore now;
    int err = boot_log_restore(log, n, &now);
    if (err) {
        return force_fail(n, "the write-ahead log does not match the store",
                          "restore from a snapshot");
    }
    if (log->hard.term < now.hard.term) {
        log->hard.term = now.hard.term;
    }
    log_warn("forcing a new cluster with this member as its only voter",
             LOG_ID("local-member-id", n->id),
             LOG_ID("cluster-id", n->cluster_id));
    uint64_t changed = force_cancel_removals(n, log, now.hard.commit);
    err = force_final_members(n, log, &ms);
    if (err == 0) {
        err = force_rewrite(n, log, &ms, changed);
    }
    members_release(&ms);
    return err;
}
