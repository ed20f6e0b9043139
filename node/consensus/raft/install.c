/* InstallSnapshot (dissertation 5.3). Raft handles only the index, term and
 * configuration of a snapshot; the store's contents are sent separately. */
#include <assert.h>
#include <inttypes.h>

#include "internal.h"

bool raft_install_send(struct raft *r, struct raft_peer *p)
{
    assert(r->role == RAFT_LEADER && p->id != r->config.id);
    const struct raft_snapshot_meta *s = &r->snapshot;
    /* The log in memory must continue the snapshot, and its configuration must
     * contain the follower; otherwise the follower would need another snapshot
     * immediately. */
    if (!p->recent_active || s->index == 0 || s->index < r->log.base_index ||
        !raft_membership_has(&s->conf, p->id)) {
        return false;
    }
    struct raft_message m = {
        .type = RAFT_MSG_SNAP,
        .to = p->id,
        .term = r->term,
        .snapshot = mem_dup(s, sizeof *s),
        .lineage = raft_epochs_encode(r, false),
    };
    RAFT_DEBUG(
        r,
        "%" PRIx64 " [firstindex: %" PRIu64 "] sent snapshot[index: %" PRIu64
        ", term: %" PRIu64 "] to %" PRIx64 ", which needs entry %" PRIu64,
        r->config.id, r->log.base_index + 1, s->index, s->term, p->id, p->next);
    raft_progress_to_snapshot(p, s->index);
    raft_message_send(r, &m);
    return true;
}

/* True when the snapshot's index is higher than the commit index, and its
 * configuration is valid and contains this member. */
static bool snapshot_is_usable(const struct raft *r,
                               const struct raft_snapshot_meta *s)
{
    return (s->index > r->log.commit || HAS_BUG(SNAPSHOT_OVER_NEWER)) &&
           raft_membership_valid(&s->conf) &&
           raft_membership_has(&s->conf, r->config.id);
}

static bool raft_install_is_in_log(const struct raft *r,
                                   const struct raft_snapshot_meta *s,
                                   uint64_t common)
{
    return r->incoming.index == 0 && s->index <= common &&
           raft_log_matches(&r->log, s->index, s->term);
}

bool raft_wants_snapshot(const struct raft *r, const struct raft_message *m)
{
    const struct raft_conflict c = raft_epochs_compare(r, m);
    return m->snapshot && m->term >= r->term && !c.is_committed_here &&
           snapshot_is_usable(r, m->snapshot) &&
           !raft_install_is_in_log(r, m->snapshot, c.common);
}

/* True when the snapshot must be installed. If the log already contains the
 * snapshot's last entry, it only advances the commit index. */
static bool raft_install_is_needed(struct raft *r,
                                   const struct raft_snapshot_meta *s,
                                   uint64_t common)
{
    if (!snapshot_is_usable(r, s)) {
        return false;
    }
    if (raft_install_is_in_log(r, s, common)) {
        raft_replication_commit_to(r, s->index);
        return false;
    }
    return true;
}

void raft_install_receive(struct raft *r, const struct raft_message *m,
                          uint64_t common)
{
    raft_election_leader_active(r, m->from);
    if (m->snapshot == NULL) {
        return;
    }
    const struct raft_snapshot_meta *s = m->snapshot;
    if (raft_install_is_needed(r, s, common)) {
        raft_epochs_install(r, m);
        raft_ready_truncated(r, 0);
        r->incoming = *s;
        r->incoming_new = true;
        r->snapshot = (struct raft_snapshot_meta){0};
        raft_membership_switch(r, &s->conf);
    }
    struct raft_message answer = {
        .type = RAFT_MSG_APP_RESP,
        .to = m->from,
        .term = r->term,
        .index = r->log.commit,
    };
    raft_message_send_persisted(r, &answer);
}

uint64_t raft_incoming(const struct raft *r)
{
    return r->incoming.index;
}

void raft_report_snapshot(struct raft *r, uint64_t id, bool ok)
{
    struct raft_peer *p = raft_progress_find(r, id);
    if (r->role != RAFT_LEADER || p == NULL || p->state != RAFT_SNAPSHOT) {
        return;
    }
    if (!ok) {
        p->pending_snapshot = 0;
    }
    raft_progress_to_probe(p);
    /* Probing resumes with the follower's next response, to the snapshot or to
     * a heartbeat. */
    p->paused = true;
}

/* Called often, so `flush` is set only when a follower waits for a snapshot. */
void raft_set_snapshot(struct raft *r, const struct raft_snapshot_meta *meta)
{
    r->snapshot = *meta;
    for (uint32_t i = 0; i < r->peer_count && r->role == RAFT_LEADER; i++) {
        const struct raft_peer *p = &r->peers[i];
        r->flush |= p->id != r->config.id && p->next <= r->log.base_index &&
                    p->state != RAFT_SNAPSHOT;
    }
}
