/* The replica's callbacks: they write the log, send to peers, and apply entries
 * to the store. */
#include "apply/apply.h"
#include "base/bug.h"
#include "base/err.h"
#include "base/log.h"
#include "base/table.h"
#include "internal.h"
#include "proto/internal.pb-c.h"
#include "proto/raft.pb-c.h"
#include "server/history/history.h"
#include "server/lifecycle/executor.h"
#include "server/membership/membership.h"
#include "server/membership/versions.h"
#include "server/snapshots/snapshots.h"
#include "server/start/boot.h"
#include "server/store/look_ahead.h"
#include "server/store/store.h"

static uint64_t replica_callbacks_persist(void *ctx,
                                          const struct raft_ready *ready)
{
    struct node *n = ctx;
    for (uint64_t i = 0; i < ready->entry_count; i++) {
        const struct raft_entry *e = &ready->entries[i];
        wal_entry(n->wal, e->term, e->index, e->type, bytes_slice(e->data));
    }
    wal_hard_state(n->wal, ready->hard_state.term,
                   HAS_BUG(VOTE_FORGOTTEN) ? 0 : ready->hard_state.vote,
                   ready->hard_state.commit);
    uint64_t sequence = wal_submit(n->wal, true);
    if (!n->repair.lacks_store) {
        node_look_ahead(n, ready);
    }
    return sequence;
}

/* A proposal that was not sent, because the leader is not connected, can safely
 * be proposed to the next leader. */
static bool replica_callbacks_is_unsent_proposal(struct node *n,
                                                 const struct raft_message *m)
{
    return m->type == RAFT_MSG_PROP && m->from == n->id &&
           !peer_is_active(n->peers, m->to);
}

static void replica_callbacks_send(void *ctx, struct raft_message *messages,
                                   uint32_t count)
{
    struct node *n = ctx;
    uint32_t start = 0;
    for (uint32_t i = 0; i < count; i++) {
        bool is_snapshot = messages[i].type == RAFT_MSG_SNAP;
        if (!is_snapshot &&
            !replica_callbacks_is_unsent_proposal(n, &messages[i])) {
            continue;
        }
        peer_send(n->peers, messages + start, i - start);
        if (is_snapshot) {
            node_snapshot_send(n, &messages[i]);
        } else {
            replica_requeue(n->replica, &messages[i]);
        }
        start = i + 1;
    }
    peer_send(n->peers, messages + start, count - start);
}

static void replica_callbacks_apply_normal(struct node *n,
                                           const struct raft_entry *e,
                                           struct replica_proposal *p)
{
    int err = apply_entry(n->store.apply, e->index, e->term,
                          bytes_slice(e->data), p ? p->out : NULL);
    if (err == ERR_UNSUPPORTED) {
        log_fatal("a log entry has a type that this version does not support; "
                  "upgrade this member",
                  LOG_UINT("index", e->index), LOG_UINT("term", e->term));
    } else if (err) {
        if (err == ERR_CORRUPT) {
            node_note_fatal_damage(n, "a log entry cannot be applied to it");
        }
        log_fatal(
            "cannot apply a log entry to the store; continuing would make this "
            "member inconsistent with the others",
            LOG_UINT("index", e->index), LOG_UINT("term", e->term),
            LOG_ERR(err), LOG_STR("path", n->paths.store),
            LOG_STR("what-to-do", "check the disk. If the store is damaged, "
                                  "restore from a backup, or save the readable "
                                  "keys with: cofrectl store repair DATA-DIR"));
    }
    api_follow_rights(n->api);
    watch_notify(n->store.watch);
}

/* At the first entry of a new leader, every earlier entry is applied. A leader
 * holds an election whenever it stops using the witness, which must not keep
 * abandoned leases alive. */
static void replica_callbacks_start_leases(struct node *n, uint64_t term)
{
    uint64_t now_ms = loop_clock_ms(n->loop);
    if (term == n->reelection_term) {
        lease_resume(n->store.lessor, now_ms, now_ms - n->reelection_ms);
    } else {
        lease_promote(n->store.lessor, now_ms,
                      health_overlap_ms(replica_health(n->replica)));
    }
}

/* An entry that has no request of a client. */
static void replica_callbacks_apply_other(struct node *n,
                                          const struct raft_entry *e,
                                          struct replica_proposal *p)
{
    mvcc_begin(n->store.mvcc);
    if (e->type != RAFT_ENTRY_NORMAL) {
        bool was_member = members_find(&n->members, n->id) != NULL;
        node_apply_conf(n, e, p);
        node_versions_changed(n);
        if (was_member && members_find(&n->members, n->id) == NULL) {
            node_removed_soon(n);
        }
    } else if (replica_status(n->replica)->role == RAFT_LEADER &&
               replica_status(n->replica)->term == e->term &&
               !lease_is_primary(n->store.lessor)) {
        replica_callbacks_start_leases(n, e->term);
    }
    mvcc_end(n->store.mvcc, e->index, e->term);
}

static void replica_callbacks_apply_one(void *ctx, const struct raft_entry *e,
                                        struct replica_proposal *p)
{
    struct node *n = ctx;
    if (e->index <= mvcc_applied_index(n->store.mvcc)) {
        return; /* covered by the snapshot that was just installed */
    }
    node_flush_add_entry(n, e);
    if (!node_lineage_apply(n, e) && e->type == RAFT_ENTRY_NORMAL && e->data) {
        replica_callbacks_apply_normal(n, e, p);
    } else {
        replica_callbacks_apply_other(n, e, p);
    }
    checkpoints_add(&n->repair.checkpoints, e->index,
                    mvcc_revision(n->store.mvcc));
}

static bool replica_callbacks_may_apply(void *ctx, bool begins_pass)
{
    struct node *n = ctx;
    return node_store_has_room(n, begins_pass) && n->adopted_history.id == 0 &&
           (n->api == NULL || api_can_apply(n->api));
}

static void replica_callbacks_applied(void *ctx)
{
    struct node *n = ctx;
    node_check_joined(n);
    api_applied(n->api);
    node_offer_snapshot(n);
    node_flush_end_batch(n);
}

static void replica_callbacks_install(void *ctx,
                                      const struct raft_snapshot_meta *meta)
{
    node_snapshot_install(ctx, meta);
}

static void replica_callbacks_changed(void *ctx,
                                      const struct raft_status *before,
                                      const struct raft_status *now)
{
    struct node *n = ctx;
    if (now->leader != before->leader || now->term != before->term) {
        n->raft_notes.count = 0;
    }
    if (now->leader != before->leader && now->leader != 0) {
        n->leader_changes++;
        NODE_EACH_FEATURE(f, n, leader_changed) {
            f->is->leader_changed(f->state);
        }
    }
    if (now->role == RAFT_CANDIDATE && now->term != before->term) {
        raft_add_entropy(replica_raft(n->replica), node_random());
    }
    if (before->role == RAFT_LEADER && now->role != RAFT_LEADER) {
        if (now->role == RAFT_CANDIDATE && now->term == before->term + 1) {
            n->reelection_term = now->term;
            n->reelection_ms = loop_now_ms(n->loop);
        }
        lease_demote(n->store.lessor);
    }
    if (before->role != RAFT_LEADER && now->role == RAFT_LEADER) {
        node_versions_changed(n);
    }
}

/* Without a majority a member repeats its election every second. */
static bool replica_callbacks_is_repeated(struct node_raft_notes *seen,
                                          const char *text)
{
    uint64_t hash = table_hash(slice_str(text));
    for (uint32_t i = 0; i < seen->count; i++) {
        if (seen->hashes[i] == hash) {
            return true;
        }
    }
    if (seen->count < sizeof seen->hashes / sizeof *seen->hashes) {
        seen->hashes[seen->count++] = hash;
    }
    return false;
}

static void replica_callbacks_note(void *ctx, bool is_debug, const char *text)
{
    struct node *n = ctx;
    if (!is_debug && !replica_callbacks_is_repeated(&n->raft_notes, text)) {
        LOG_AT(LOG_LEVEL_INFO, "raft", text);
    } else if (is_debug || log_enabled(LOG_LEVEL_DEBUG, "/consensus/raft/")) {
        log_write(LOG_LEVEL_DEBUG, "raft", __FILE__, __LINE__, text, NULL, 0);
    }
}

static uint64_t replica_callbacks_request_id(void *ctx,
                                             const struct raft_entry *e)
{
    struct slice data = bytes_slice(e->data);
    uint64_t id = 0;
    if (e->type == RAFT_ENTRY_NORMAL) {
        return apply_request_id(data);
    }
    Pbr__ConfChange *cc = pbr__conf_change__unpack(NULL, data.size, data.data);
    if (cc) {
        id = cc->id;
        pbr__conf_change__free_unpacked(cc, NULL);
    }
    return id;
}

/* ---- callbacks of a member without a store, which applies nothing ---- */

static void replica_callbacks_skip(void *ctx, const struct raft_entry *e,
                                   struct replica_proposal *p)
{
}

static void replica_callbacks_skip_applied(void *ctx)
{
}

static void replica_callbacks_skip_changed(void *ctx,
                                           const struct raft_status *before,
                                           const struct raft_status *now)
{
}

void node_replica_callbacks(struct node *n,
                            struct replica_callbacks *ret_callbacks)
{
    bool has_store = !n->repair.lacks_store;
    *ret_callbacks = (struct replica_callbacks){
        .persist = replica_callbacks_persist,
        .send = replica_callbacks_send,
        .apply =
            has_store ? replica_callbacks_apply_one : replica_callbacks_skip,
        .may_apply = replica_callbacks_may_apply,
        .applied = has_store ? replica_callbacks_applied
                             : replica_callbacks_skip_applied,
        .install = replica_callbacks_install,
        .changed = has_store ? replica_callbacks_changed
                             : replica_callbacks_skip_changed,
        .witness = node_witness_ask,
        .note = replica_callbacks_note,
        .request_id = replica_callbacks_request_id,
        .ctx = n,
    };
}

void node_start_role(struct node *n)
{
    struct raft_conf_state conf;
    node_conf_of_members(n, &conf);
    if (members_is_removed(&n->members, n->id)) {
        node_removed_soon(n);
    }
    if (conf.voter_count == 1 && conf.voters[0] == n->id) {
        raft_campaign(replica_raft(n->replica));
    }
}
