/*
 * Log matching by epochs (lineage/lineage.h). Leaders and candidates send the
 * lineage of their log with each message. The receiver compares it with its
 * own, and so learns the index after which the two logs differ, even where
 * indexes and terms are equal.
 *
 * A difference after the commit index is an ordinary conflict. One at or before
 * it cannot arise while all members keep their logs: this member then gives no
 * vote to the sender and does not follow it.
 */
#include <inttypes.h>

#include "internal.h"

void raft_add_entropy(struct raft *r, uint64_t random)
{
    r->epoch_rng.state ^= random;
}

struct bytes *raft_epochs_first_entry(struct raft *r)
{
    return r->config.has_epochs
               ? epoch_entry_encode(rng_next(&r->epoch_rng) | 1, 0)
               : NULL;
}

const struct lineage *raft_lineage(const struct raft *r)
{
    return &r->log.lineage;
}

/* ---- sending ---- */

void raft_epochs_forget_encoded(struct raft *r)
{
    bytes_unref(r->all_epochs);
    bytes_unref(r->own_epoch);
    r->all_epochs = r->own_epoch = NULL;
}

/* In a message, the lineage's index is the sender's commit index. */
struct bytes *raft_epochs_encode(const struct raft *r, bool is_last_only)
{
    struct lineage l = r->log.lineage;
    if (!r->config.has_epochs) {
        return NULL;
    }
    if (is_last_only) {
        l.epochs[0] = l.epochs[l.count - 1];
        l.count = 1;
    }
    l.index = r->log.commit;
    return lineage_encode(&l);
}

struct bytes *raft_epochs_for(struct raft *r, const struct raft_peer *p)
{
    /* A follower that has the leader's epoch has all earlier ones, too. */
    bool has_epoch =
        p->match >= r->term_first_index && p->state == RAFT_REPLICATE;
    struct bytes **encoded = has_epoch ? &r->own_epoch : &r->all_epochs;
    if (*encoded == NULL) {
        *encoded = raft_epochs_encode(r, has_epoch);
    }
    return bytes_ref(*encoded);
}

/* ---- receiving ---- */

static void raft_epochs_note_entry(struct lineage *l, uint64_t index,
                                   uint64_t term)
{
    if (index && (l->count == 0 || l->epochs[l->count - 1].term != term)) {
        lineage_begin(l, &(struct epoch){.term = term, .index = index});
    }
    l->index = index;
}

/* A member that has no epochs, or none that are old enough, shows its log only
 * by the entries that it names. */
static void raft_epochs_infer(const struct raft_message *m, struct lineage *l)
{
    l->history = (struct history){0};
    l->index = l->count = 0;
    l->revision = 0;
    if (m->snapshot) {
        raft_epochs_note_entry(l, m->snapshot->index, m->snapshot->term);
    } else if (m->type != RAFT_MSG_HEARTBEAT) {
        raft_epochs_note_entry(l, m->index, m->log_term);
    }
    /* The first entries are the ones that overlap with this member's log. */
    for (uint32_t i = 0; i < m->entry_count && l->count < LINEAGE_EPOCHS_MAX;
         i++) {
        raft_epochs_note_entry(l, m->entries[i].index, m->entries[i].term);
    }
}

struct raft_conflict raft_epochs_compare(const struct raft *r,
                                         const struct raft_message *m)
{
    struct lineage other;
    uint64_t commit = m->snapshot ? m->snapshot->index : m->commit;
    bool has_epochs = r->config.has_epochs && m->lineage &&
                      lineage_decode(bytes_slice(m->lineage), &other) == 0 &&
                      other.count;
    bool has_committed_own = false;
    struct lineage_comparison c = {.relation = LINEAGE_UNKNOWN};
    if (has_epochs) {
        bool is_vote = m->type == RAFT_MSG_VOTE || m->type == RAFT_MSG_PRE_VOTE;
        commit = is_vote ? other.index : commit;
        has_committed_own =
            !is_vote && other.index >= other.epochs[other.count - 1].index;
        other.index = is_vote ? m->index : UINT64_MAX; /* a leader appends */
        c = lineage_compare(&r->log.lineage, &other);
    }
    if (c.relation == LINEAGE_UNKNOWN) {
        has_epochs = false;
        raft_epochs_infer(m, &other);
        c = lineage_compare(&r->log.lineage, &other);
    }
    bool differs = c.relation == LINEAGE_DIVERGED;
    return (struct raft_conflict){
        .common = differs && has_epochs ? c.index : UINT64_MAX,
        .is_committed_here = differs && c.index < r->log.commit &&
                             !HAS_BUG(LIFE_CONTRADICTION_IGNORED),
        .is_committed_there = has_committed_own || commit > c.index,
    };
}

void raft_epochs_note_conflict(struct raft *r, const struct raft_message *m)
{
    r->conflict_count++;
    r->conflict_member = m->from;
    raft_note(r,
              "%" PRIx64 " rejected %" PRIx64
              ", whose log is missing entries that this member has committed",
              r->config.id, m->from);
}

/* Of two branches, the one whose leader has the higher term survives. So two
 * members never both give theirs up for the other's. */
void raft_epochs_reject_leader(struct raft *r, const struct raft_message *m,
                               const struct raft_conflict *c)
{
    raft_epochs_note_conflict(r, m);
    if (!c->is_committed_there) {
        return;
    }
    if (m->term > raft_term_at(r, r->log.commit)) {
        r->superseded_by = m->from;
        r->superseded_term = m->term;
        return;
    }
    /* The term has had two leaders. The next one depends on the majority. */
    raft_election_become_follower(r, m->term + 1, 0);
    raft_message_send(r, &(struct raft_message){.type = RAFT_MSG_APP_RESP,
                                                .to = m->from,
                                                .term = r->term});
}

void raft_epochs_install(struct raft *r, const struct raft_message *m)
{
    lineage_decode(bytes_slice(r->config.has_epochs ? m->lineage : NULL),
                   &r->log.lineage);
    raft_log_restart(&r->log, m->snapshot->index, m->snapshot->term);
}
