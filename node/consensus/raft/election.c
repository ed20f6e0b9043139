/*
 * Elections (dissertation 3.4, 4.2.3, 9.6).
 *
 *              timeout               majority           majority
 *   FOLLOWER ----------> PRE_CANDIDATE ------> CANDIDATE ------> LEADER
 *      ^  '--- TimeoutNow (transfer), no pre-vote ---^              |
 *      '---- a newer term, a leader, a lost vote, no quorum --------'
 *
 * A pre-candidate does not increment its term; its requests carry the next one.
 */
#include <assert.h>
#include <inttypes.h>
#include <string.h>

#include "internal.h"

enum { SKIPPED_TERMS_MAX = 1 << 16 };

static const char transfer_context[] = "CampaignTransfer";

static void raft_election_become(struct raft *r, enum raft_role role)
{
    static const bool allowed[4][4] = {
        /* to:               F     P      C      L */
        [RAFT_FOLLOWER] = {true, true, true, false},
        [RAFT_PRE_CANDIDATE] = {true, true, true, false},
        [RAFT_CANDIDATE] = {true, true, true, true},
        [RAFT_LEADER] = {true, false, false, false},
    };
    static const char *const names[] = {
        [RAFT_FOLLOWER] = "follower",
        [RAFT_PRE_CANDIDATE] = "pre-candidate",
        [RAFT_CANDIDATE] = "candidate",
        [RAFT_LEADER] = "leader",
    };
    assert(allowed[r->role][role]);
    r->role = role;
    raft_note(r, "%" PRIx64 " became %s at term %" PRIu64, r->config.id,
              names[role], r->term);
}

static void set_leader(struct raft *r, uint64_t leader)
{
    uint64_t old = r->leader;
    if (old == leader) {
        return;
    }
    r->leader = leader;
    r->has_recent_term = true;
    if (old == 0) {
        raft_note(r,
                  "raft.node: %" PRIx64 " elected leader %" PRIx64
                  " at term %" PRIu64,
                  r->config.id, leader, r->term);
    } else if (leader == 0) {
        raft_note(r,
                  "raft.node: %" PRIx64 " lost leader %" PRIx64
                  " at term %" PRIu64,
                  r->config.id, old, r->term);
    } else {
        raft_note(r,
                  "raft.node: %" PRIx64 " changed leader from %" PRIx64
                  " to %" PRIx64 " at term %" PRIu64,
                  r->config.id, old, leader, r->term);
    }
}

static void raft_election_draw_timeout(struct raft *r)
{
    r->election_timeout =
        r->config.election_ticks +
        (uint32_t)rng_below(&r->rng, r->config.election_ticks);
}

void raft_set_election_ticks(struct raft *r, uint32_t election_ticks,
                             uint32_t timeout_ticks)
{
    assert(election_ticks > r->config.heartbeat_ticks);
    assert(timeout_ticks == 0 || timeout_ticks >= election_ticks);
    if (election_ticks != r->config.election_ticks) {
        r->config.election_ticks = election_ticks;
        raft_election_draw_timeout(r);
    }
    if (timeout_ticks && r->role == RAFT_FOLLOWER && r->leader) {
        r->election_timeout = timeout_ticks;
    }
}

void raft_suspect_leader(struct raft *r)
{
    if (r->role == RAFT_FOLLOWER && r->leader &&
        r->election_elapsed < r->config.election_ticks) {
        r->election_elapsed = r->config.election_ticks;
    }
}

/* Resets all state that belongs to one term or one election. */
static void raft_election_reset(struct raft *r, uint64_t term)
{
    assert(term >= r->term);
    if (r->term != term) {
        r->term = term;
        r->vote = 0;
    }
    r->election_elapsed = 0;
    r->heartbeat_elapsed = 0;
    raft_election_draw_timeout(r);
    r->transferee = 0;
    r->leaving = false;
    r->is_campaign_deferred = false;
    r->uncommitted_bytes = 0;
    r->pending_conf_index = 0;
    r->term_first_index = 0;
    raft_read_drop_all(r);
    raft_epochs_forget_encoded(r);
    raft_witness_reset(r);
    for (uint32_t i = 0; i < r->peer_count; i++) {
        raft_progress_reset(&r->peers[i], raft_log_last(&r->log) + 1);
        r->peers[i].vote = RAFT_VOTE_NONE;
    }
}

void raft_election_become_follower(struct raft *r, uint64_t term,
                                   uint64_t leader)
{
    bool news = r->role != RAFT_FOLLOWER || r->term != term;
    raft_election_reset(r, term);
    if (news) {
        raft_election_become(r, RAFT_FOLLOWER);
    }
    set_leader(r, leader);
}

void raft_election_leader_active(struct raft *r, uint64_t leader)
{
    if (r->role != RAFT_FOLLOWER) {
        raft_election_become_follower(r, r->term, leader);
    }
    r->election_elapsed = 0;
    set_leader(r, leader);
}

/* The leader that has transferred its leadership had the same log as this
 * member, so it is not probed. It may have given up because of a slow disk, and
 * its clients would wait until that disk has synced the probe. */
static void raft_election_resume_predecessor(struct raft *r)
{
    struct raft_peer *p = raft_progress_find(r, r->predecessor);
    if (p && r->predecessor_term + 1 == r->term) {
        p->state = RAFT_REPLICATE;
        p->assumed_match = raft_log_last(&r->log);
    }
}

static void become_leader(struct raft *r)
{
    assert(r->role == RAFT_CANDIDATE && r->vote == r->config.id);
    raft_witness_elected(r);
    raft_election_reset(r, r->term);
    raft_election_become(r, RAFT_LEADER);
    set_leader(r, r->config.id);
    struct raft_peer *self = raft_progress_find(r, r->config.id);
    self->match = r->log.stable;
    self->state = RAFT_REPLICATE;
    self->recent_active = true;
    raft_election_resume_predecessor(r);
    /* The log may contain a conf change of an earlier term that is not applied
     * yet. So no new one is accepted until this term's first entry is applied.
     */
    r->pending_conf_index = raft_log_last(&r->log) + 1;
    r->term_first_index = r->pending_conf_index;
    struct raft_entry first = {.data = raft_epochs_first_entry(r)};
    int err = raft_replication_propose(r, &first, 1);
    assert(err == 0);
}

static void request_votes(struct raft *r, bool pre, bool transfer)
{
    struct raft_message m = {
        .type = pre ? RAFT_MSG_PRE_VOTE : RAFT_MSG_VOTE,
        .term = pre ? r->term + 1 : r->term,
        .index = raft_log_last(&r->log),
        .log_term = raft_log_last_term(&r->log),
    };
    for (uint32_t i = 0; i < r->conf.voter_count; i++) {
        m.to = r->conf.voters[i];
        if (m.to == r->config.id) {
            continue;
        }
        raft_note(r,
                  "%" PRIx64 " [logterm: %" PRIu64 ", index: %" PRIu64
                  "] sent %s request to %" PRIx64 " at term %" PRIu64,
                  r->config.id, m.log_term, m.index,
                  pre ? "MsgPreVote" : "MsgVote", m.to, r->term);
        m.context = transfer ? bytes_copy(slice_str(transfer_context)) : NULL;
        m.lineage = raft_epochs_encode(r, false);
        if (pre) {
            raft_message_send(r, &m);
        } else {
            /* Requests are sent only when this member's vote for itself is
             * durable. Otherwise it could vote for another candidate of the
             * same term after a crash. */
            raft_message_send_persisted(r, &m);
        }
    }
}

/* Entries without an epoch ID are compared by their terms alone. If this log is
 * an older copy, other members may have such entries of the next terms, so the
 * first election after a start avoids them. Term 1 has no leader. */
static uint64_t raft_election_draw_skipped_terms(struct raft *r)
{
    uint64_t last_term = raft_log_last_term(&r->log);
    if (r->has_recent_term || !r->config.has_epochs || last_term <= 1 ||
        r->conf.voter_count < 2 ||
        lineage_epoch_id(&r->log.lineage, last_term)) {
        return 0;
    }
    r->has_recent_term = true;
    return rng_below(&r->rng, SKIPPED_TERMS_MAX);
}

static void raft_election_campaign(struct raft *r, bool transfer)
{
    raft_election_reset(r, r->term + 1 + raft_election_draw_skipped_terms(r));
    set_leader(r, 0);
    raft_election_become(r, RAFT_CANDIDATE);
    r->vote = r->config.id;
    request_votes(r, false, transfer);
    /* raft_election_vote_persisted() counts this member's own vote. */
}

/* Ends the (pre-)election if a majority has granted or rejected it. `name` is
 * the response's type in etcd's log messages. */
static void count_votes(struct raft *r, const char *name)
{
    uint32_t granted;
    uint32_t rejected;
    enum raft_vote result = raft_quorum_vote(r, &granted, &rejected);
    raft_note(r,
              "%" PRIx64 " has received %" PRIu32 " %s votes and %" PRIu32
              " vote rejections",
              r->config.id, granted, name, rejected);
    if (result == RAFT_VOTE_REJECTED) {
        raft_election_become_follower(r, r->term, 0);
    } else if (result == RAFT_VOTE_GRANTED) {
        if (r->role == RAFT_PRE_CANDIDATE) {
            raft_election_campaign(r, false);
        } else {
            become_leader(r);
        }
    }
}

static void count_own_vote(struct raft *r, const char *name)
{
    assert(r->role == RAFT_PRE_CANDIDATE || r->role == RAFT_CANDIDATE);
    raft_progress_find(r, r->config.id)->vote = RAFT_VOTE_GRANTED;
    count_votes(r, name);
}

void raft_election_witness_voted(struct raft *r)
{
    count_votes(r, r->role == RAFT_PRE_CANDIDATE ? "MsgPreVoteResp"
                                                 : "MsgVoteResp");
}

static void pre_campaign(struct raft *r)
{
    raft_election_reset(r, r->term);
    set_leader(r, 0);
    raft_election_become(r, RAFT_PRE_CANDIDATE);
    request_votes(r, true, false);
    count_own_vote(r, "MsgPreVoteResp");
}

void raft_election_vote_persisted(struct raft *r)
{
    struct raft_peer *self = raft_progress_find(r, r->config.id);
    if (r->role == RAFT_CANDIDATE && self && !self->is_learner &&
        self->vote == RAFT_VOTE_NONE) {
        count_own_vote(r, "MsgVoteResp");
    }
}

static bool promotable(const struct raft *r)
{
    return raft_membership_votes(&r->conf, r->config.id) &&
           r->incoming.index == 0 &&
           raft_log_last_term(&r->log) >= r->config.log_term_min;
}

/* True when a committed conf change is not applied yet. An election must wait
 * for it, since majorities are counted in the applied configuration. */
static bool has_unapplied_conf_change(const struct raft *r)
{
    for (uint64_t i = r->log.applied + 1; i <= r->log.commit; i++) {
        if (raft_log_at(&r->log, i)->type != RAFT_ENTRY_NORMAL) {
            return true;
        }
    }
    return false;
}

void raft_election_start(struct raft *r, bool transfer)
{
    if (r->role == RAFT_LEADER || !promotable(r)) {
        return;
    }
    if (has_unapplied_conf_change(r)) {
        /* A removed leader sends MSG_TIMEOUT_NOW before its removal is applied
         * here, and may not be able to send it again. */
        r->is_campaign_deferred |= transfer;
        return;
    }
    raft_note(r, "%" PRIx64 " is starting a new election at term %" PRIu64,
              r->config.id, r->term);
    if (r->config.pre_vote && !transfer) {
        pre_campaign(r);
    } else {
        raft_election_campaign(r, transfer);
    }
}

void raft_election_renew(struct raft *r)
{
    if (!has_unapplied_conf_change(r)) {
        raft_election_become_follower(r, r->term, 0);
        raft_election_campaign(r, true);
        r->renewed_term = r->term;
    }
}

void raft_election_applied(struct raft *r)
{
    if (r->is_campaign_deferred && !has_unapplied_conf_change(r)) {
        r->is_campaign_deferred = false;
        raft_election_start(r, true);
    }
}

void raft_election_tick(struct raft *r)
{
    r->election_elapsed++;
    if (r->election_elapsed < r->election_timeout || !promotable(r)) {
        return;
    }
    r->election_elapsed = 0;
    if (r->witness.answer_ticks) {
        /* A new election would discard the witness's response. Members that
         * have returned in the meantime may still decide this one. */
        request_votes(r, r->role == RAFT_PRE_CANDIDATE, false);
    } else if (r->leader || r->write_count == 0) {
        /* A member whose disk hangs would win each pre-vote, and its terms
         * would end the elections of the others. It tries only once. */
        raft_election_start(r, false);
    }
}

bool raft_hears_leader(const struct raft *r)
{
    return r->leader != 0 && (r->role == RAFT_LEADER ||
                              r->election_elapsed < r->election_timeout);
}

void raft_forget_silent_leader(struct raft *r)
{
    if (!raft_hears_leader(r)) {
        set_leader(r, 0);
    }
}

bool raft_election_in_lease(const struct raft *r)
{
    return r->config.check_quorum && r->leader != 0 &&
           r->election_elapsed < r->config.election_ticks;
}

static void answer_vote(struct raft *r, const struct raft_message *m,
                        bool granted)
{
    assert(!granted || m->type == RAFT_MSG_PRE_VOTE || r->vote == m->from);
    bool pre = m->type == RAFT_MSG_PRE_VOTE;
    struct raft_message answer = {
        .type = pre ? RAFT_MSG_PRE_VOTE_RESP : RAFT_MSG_VOTE_RESP,
        .to = m->from,
        .term = granted ? m->term : r->term,
        .reject = !granted,
    };
    if (pre) {
        raft_message_send(r, &answer);
    } else {
        raft_message_send_persisted(r, &answer);
    }
}

static void note_vote(struct raft *r, const struct raft_message *m,
                      bool can_vote, bool granted)
{
    const char *name = m->type == RAFT_MSG_PRE_VOTE ? "MsgPreVote" : "MsgVote";
    const char *reason =
        granted    ? ""
        : can_vote ? ": its log is older"
        : r->vote  ? ": this member has already voted for another candidate"
                   : ": there is a leader";
    raft_note_debug(
        r,
        "%" PRIx64 " [logterm: %" PRIu64 ", index: %" PRIu64 ", vote: %" PRIx64
        "] %s %s for %" PRIx64 " [logterm: %" PRIu64 ", index: %" PRIu64
        "] at term %" PRIu64 "%s",
        r->config.id, raft_log_last_term(&r->log), raft_log_last(&r->log),
        r->vote, granted ? "cast" : "rejected", name, m->from, m->log_term,
        m->index, r->term, reason);
}

/* Whether the candidate lacks only entries that are neither durable here nor
 * known to be committed. */
static bool raft_election_lacks_only_unstable(const struct raft_log *l,
                                              const struct raft_message *m)
{
    return m->index >= l->stable && m->index >= l->commit &&
           m->index < raft_log_last(l) &&
           raft_log_matches(l, m->index, m->log_term);
}

void raft_election_vote_requested(struct raft *r, const struct raft_message *m)
{
    bool pre = m->type == RAFT_MSG_PRE_VOTE;
    bool can_vote = r->vote == m->from || (r->vote == 0 && r->leader == 0) ||
                    (pre && m->term > r->term) || HAS_BUG(VOTE_TWICE);
    bool granted = can_vote && m->log_term >= r->config.log_term_min &&
                   raft_log_up_to_date(&r->log, m->index, m->log_term);
    /* A candidate of another branch gets no response. A rejection would keep it
     * from asking the witness, which can decide between the two. */
    const struct raft_conflict c = raft_epochs_compare(r, m);
    if (c.is_committed_here && (granted || c.is_committed_there)) {
        raft_epochs_note_conflict(r, m);
        return;
    }
    /* For the same reason a pre-vote is not rejected because of unstable
     * entries. If the disk hangs, this member cannot become the leader. */
    if (pre && r->conf.witness &&
        raft_election_lacks_only_unstable(&r->log, m)) {
        return;
    }
    granted |= can_vote && HAS_BUG(VOTE_FOR_OLDER);
    if (r->config.has_debug_notes) {
        note_vote(r, m, can_vote, granted);
    }
    if (granted && !pre) {
        r->election_elapsed = 0;
        r->vote = m->from;
    }
    answer_vote(r, m, granted);
}

void raft_election_vote_answered(struct raft *r, const struct raft_message *m)
{
    bool pre = m->type == RAFT_MSG_PRE_VOTE_RESP;
    struct raft_peer *p = raft_progress_find(r, m->from);
    if (p == NULL || r->role != (pre ? RAFT_PRE_CANDIDATE : RAFT_CANDIDATE) ||
        p->vote != RAFT_VOTE_NONE) {
        return;
    }
    if (pre && !m->reject && m->term != r->term + 1) {
        return; /* response to an earlier pre-election */
    }
    const char *name = pre ? "MsgPreVoteResp" : "MsgVoteResp";
    raft_note(r, "%" PRIx64 " received %s%s from %" PRIx64 " at term %" PRIu64,
              r->config.id, name, m->reject ? " rejection" : "", m->from,
              r->term);
    p->vote = m->reject ? RAFT_VOTE_REJECTED : RAFT_VOTE_GRANTED;
    count_votes(r, name);
}
