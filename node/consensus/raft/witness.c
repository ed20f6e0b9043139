/*
 * A witness: Raft for two members, or another even number, that survives the
 * failure of half of them (etcd-io/raft#133 describes the idea; `make model`
 * checks the algorithm exhaustively for two). The witness is a voter beside the
 * members, so that a majority of 2 + 1 is two. It stores the last vote, and one
 * record for each term in which it completed a majority: the replication set,
 * the members that have all entries of this majority.
 *
 * Leader. As long as the members alone have a majority, the witness has no
 * part. When a single vote is missing for an election timeout, the leader
 * records the members that still respond as the replication set of its term.
 * From then on an entry is committed when the whole set has it; the witness
 * gets no further request. A term has at most one record. When the members
 * alone have a majority again that keeps up, the leader begins a
 * new term by an election, in which the witness again has no part.
 *
 * Candidate. It requests the witness's vote only when it alone is missing. The
 * witness grants it if no entry that was committed with its help can be
 * missing:
 *   - the candidate's last entry is of a later term than the record, or
 *   - it is of the same term, and all members that have voted for the candidate
 *     are in the recorded replication set.
 * It also rejects a candidate that lacks the last entry that a leader has
 * reported as committed. That is not needed while disks keep their data, but
 * stops a member whose log was reverted to an older copy.
 *
 * The published algorithm numbers the replication sets of a term (subterms) and
 * stores this number in each entry. Here a new set needs a new term, so the
 * term does what the subterm does there, and entries keep etcd's format. The
 * price is an election when a member returns, and that a set cannot follow a
 * further failure: with four members, the two of the set are needed until a
 * third one has caught up.
 *
 * Why a leader of term U has every entry that was committed in a term T < U.
 * With a majority of members on either side, both majorities share a member, as
 * in Raft. Otherwise let the commit or the election have been completed by the
 * witness. A set has exactly the members that are missing for a majority, which
 * is at least half of all members, so it shares a member with each majority of
 * members. If both were completed by the witness, its vote for U came after the
 * record of T, since it rejects records of terms below that of its vote. Then
 * either the voters are the recorded set itself, or the candidate's last entry
 * is of a term between T and U, whose leader had the entry by induction.
 */
#include <inttypes.h>
#include <string.h>

#include "internal.h"

enum {
    /* Ticks in which members respond before the witness gets a request. */
    WITNESS_DELAY_TICKS = 2,
};

/* ---- the witness's rules ---- */

static bool witness_set_has(const struct raft_witness_state *s, uint64_t id)
{
    for (uint32_t i = 0; i < s->set_count; i++) {
        if (s->set[i] == id) {
            return true;
        }
    }
    return false;
}

static bool witness_set_contains(const struct raft_witness_state *s,
                                 const struct raft_witness_request *rq)
{
    for (uint32_t i = 0; i < rq->member_count; i++) {
        if (!witness_set_has(s, rq->members[i])) {
            return HAS_BUG(WITNESS_SET_IGNORED);
        }
    }
    return true;
}

static enum raft_witness_answer
witness_decide_vote(struct raft_witness_state *s,
                    const struct raft_witness_request *rq)
{
    bool lacks_committed =
        rq->log_term < s->commit_term ||
        (rq->log_term == s->commit_term && rq->index < s->commit_index);
    if (lacks_committed || rq->log_term < s->set_term ||
        (rq->log_term == s->set_term && s->set_term != 0 &&
         !witness_set_contains(s, rq))) {
        return RAFT_WITNESS_OLD_LOG;
    }
    if (rq->kind == RAFT_WITNESS_VOTE) {
        s->term = rq->term;
        s->vote = rq->from;
    }
    return RAFT_WITNESS_GRANTED;
}

static enum raft_witness_answer
witness_decide_record(struct raft_witness_state *s,
                      const struct raft_witness_request *rq)
{
    if (s->set_term == rq->term) { /* this term's record never changes */
        if (s->set_count != rq->member_count || !witness_set_contains(s, rq)) {
            return RAFT_WITNESS_OLD_LOG;
        }
        s->set_index = rq->index > s->set_index ? rq->index : s->set_index;
        return RAFT_WITNESS_GRANTED;
    }
    s->vote = s->term == rq->term ? s->vote : rq->from;
    s->term = rq->term;
    s->set_term = rq->term;
    s->set_count = rq->member_count;
    s->set_index = rq->index;
    s->set_time_s = 0;
    memset(s->set, 0, sizeof s->set);
    memcpy(s->set, rq->members, rq->member_count * sizeof s->set[0]);
    return RAFT_WITNESS_GRANTED;
}

enum raft_witness_answer
raft_witness_decide(struct raft_witness_state *s,
                    const struct raft_witness_request *rq)
{
    if (s->id != rq->witness) {
        return s->revoked == rq->witness ? RAFT_WITNESS_REVOKED
                                         : RAFT_WITNESS_MISSING;
    }
    if (rq->term < s->term && !HAS_BUG(WITNESS_TERM_IGNORED)) {
        return RAFT_WITNESS_OLD_TERM;
    }
    if (rq->kind == RAFT_WITNESS_RECORD) {
        return witness_decide_record(s, rq);
    }
    if (rq->term == s->term && s->vote != 0 && s->vote != rq->from) {
        return RAFT_WITNESS_OLD_TERM;
    }
    return witness_decide_vote(s, rq);
}

/* ---- requests ---- */

void raft_witness_reset(struct raft *r)
{
    if (!HAS_BUG(WITNESS_KEPT) || !r->witness.has_record) {
        r->witness = (struct raft_witness){0};
    }
}

/* Whether the leader has lacked a quorum for two election timeouts. */
static bool witness_is_overdue(const struct raft *r)
{
    return r->witness.lacking_ticks >= 2 * r->config.election_ticks;
}

static void witness_request(struct raft *r, enum raft_witness_kind kind)
{
    struct raft_witness_request *rq = &r->witness.request;
    *rq = (struct raft_witness_request){
        .kind = kind,
        .witness = r->conf.witness,
        .from = r->config.id,
        .term = r->term + (kind == RAFT_WITNESS_PRE_VOTE),
        .log_term =
            kind == RAFT_WITNESS_RECORD ? 0 : raft_log_last_term(&r->log),
        .index = raft_log_last(&r->log),
    };
    for (uint32_t i = 0; i < r->peer_count; i++) {
        const struct raft_peer *p = &r->peers[i];
        bool is_in = kind == RAFT_WITNESS_RECORD
                         ? !raft_progress_has_failed(r, p)
                         : p->vote == RAFT_VOTE_GRANTED;
        if (is_in && !p->is_learner) {
            rq->members[rq->member_count++] = p->id;
        }
    }
    r->witness.is_waiting = true;
    r->witness.is_new = true;
    /* A leader that cannot commit must step down in spite of retries. */
    r->witness.answer_ticks =
        witness_is_overdue(r) || HAS_BUG(LIFE_VOTE_DISCARDED) ? 0
                                                              : r->answer_ticks;
}

static bool witness_same_vote(const struct raft_witness_request *a,
                              const struct raft_witness_request *b)
{
    return a->witness == b->witness && a->log_term == b->log_term &&
           a->index == b->index && a->member_count == b->member_count &&
           memcmp(a->members, b->members,
                  a->member_count * sizeof a->members[0]) == 0;
}

/* Requests the vote if it is the only one that is missing. A rejection because
 * of the log is final, so that a member that waits for another one causes no
 * load on the storage. */
static void witness_request_vote(struct raft *r)
{
    uint32_t granted, rejected;
    const struct raft_peer *self = raft_progress_find(r, r->config.id);
    raft_quorum_vote(r, &granted, &rejected);
    if (self == NULL || self->vote != RAFT_VOTE_GRANTED || rejected > 0 ||
        granted + 1 != raft_quorum_size(r) ||
        (r->conf.voter_count > 1 &&
         r->election_elapsed < WITNESS_DELAY_TICKS)) {
        return;
    }
    witness_request(r, r->role == RAFT_PRE_CANDIDATE ? RAFT_WITNESS_PRE_VOTE
                                                     : RAFT_WITNESS_VOTE);
    if (r->witness_refused.term != 0 &&
        witness_same_vote(&r->witness.request, &r->witness_refused)) {
        r->witness.is_new = false; /* stays unanswered in this election */
        r->witness.answer_ticks = 0;
    }
}

/* ---- the leader ---- */

/* A member that has voted later than the witness counts as failed, except in
 * the election that ends a record. There it was responding a moment ago, and
 * one with a slow disk would cause a record and an election again and again. */
void raft_witness_elected(struct raft *r)
{
    bool has_vote =
        r->witness.vote == RAFT_VOTE_GRANTED &&
        (r->term != r->renewed_term || HAS_BUG(LIFE_SLOW_VOTER_FAILS));
    for (uint32_t i = 0; i < r->peer_count; i++) {
        struct raft_peer *p = &r->peers[i];
        bool is_silent = has_vote && p->vote != RAFT_VOTE_GRANTED;
        p->silent_ticks = is_silent ? r->config.election_ticks : 0;
        p->stalled_ticks = is_silent ? r->stall_ticks : 0;
    }
}

/* Whether all members that respond have the term's first entry. Without it,
 * none of them could become the next leader after a record of this term. */
static bool witness_may_record(const struct raft *r)
{
    for (uint32_t i = 0; i < r->peer_count; i++) {
        const struct raft_peer *p = &r->peers[i];
        if (!p->is_learner && !raft_progress_has_failed(r, p) &&
            p->match < r->term_first_index) {
            return false;
        }
    }
    return true;
}

/* Counts the voters that respond and have the log up to `index`. */
static uint32_t witness_count_active(const struct raft *r, uint64_t index)
{
    uint32_t active = 0;
    for (uint32_t i = 0; i < r->peer_count; i++) {
        const struct raft_peer *p = &r->peers[i];
        active += !p->is_learner && !raft_progress_has_failed(r, p) &&
                  p->match >= index;
    }
    return active;
}

/* Ends the record when a majority of the members has responded for an election
 * timeout, and has stored an empty entry in time. A
 * slower majority would soon cause another record and election. */
static void witness_probe(struct raft *r)
{
    struct raft_witness *w = &r->witness;
    w->probe_ticks++;
    if (witness_count_active(r, w->probe_index) < raft_quorum_size(r)) {
        bool is_late = r->probe_ticks && w->probe_ticks >= r->probe_ticks &&
                       !HAS_BUG(LIFE_SLOW_MEMBER_RETURNS);
        w->is_probing &= !is_late && w->lacking_ticks == 0;
    } else if (!w->is_probing) {
        w->is_probing =
            raft_replication_propose(r, &(struct raft_entry){0}, 1) == 0;
        w->probe_index = raft_log_last(&r->log);
        w->probe_ticks = 0;
    } else if (w->probe_ticks >= r->config.election_ticks && !r->transferee &&
               !r->leaving) {
        raft_election_renew(r);
    }
}

static void witness_lead(struct raft *r)
{
    struct raft_witness *w = &r->witness;
    uint32_t active = witness_count_active(r, 0), need = raft_quorum_size(r);
    w->lacking_ticks = active < need ? w->lacking_ticks + 1 : 0;
    if (w->has_record) {
        witness_probe(r);
    } else if (!w->is_waiting && active + 1 == need && w->pause_ticks == 0 &&
               !r->is_record_forbidden && witness_may_record(r)) {
        witness_request(r, RAFT_WITNESS_RECORD);
    }
}

void raft_set_witness_ticks(struct raft *r, uint32_t stall_ticks,
                            uint32_t probe_ticks, uint32_t answer_ticks)
{
    r->stall_ticks = stall_ticks;
    r->probe_ticks = probe_ticks;
    r->answer_ticks = answer_ticks;
}

void raft_forbid_record(struct raft *r, bool is_forbidden)
{
    r->is_record_forbidden = is_forbidden;
}

void raft_witness_tick(struct raft *r)
{
    struct raft_witness *w = &r->witness;
    if (r->conf.witness == 0) {
        return;
    }
    w->pause_ticks -= w->pause_ticks > 0;
    w->answer_ticks -= w->answer_ticks > 0;
    if (r->role == RAFT_LEADER) {
        witness_lead(r);
    } else if (r->role != RAFT_FOLLOWER && !w->is_waiting &&
               w->vote == RAFT_VOTE_NONE) {
        witness_request_vote(r);
    }
}

uint64_t raft_witness_value(const struct raft *r, const uint64_t *values)
{
    const struct raft_witness *w = &r->witness;
    if (!w->has_record && !HAS_BUG(WITNESS_NOT_INFORMED)) {
        return 0;
    }
    uint64_t least = UINT64_MAX;
    uint32_t found = 0;
    for (uint32_t i = 0; i < r->peer_count; i++) {
        for (uint32_t j = 0; j < w->request.member_count; j++) {
            if (r->peers[i].id == w->request.members[j]) {
                least = values[i] < least ? values[i] : least;
                found++;
            }
        }
    }
    /* A member of the set may have been removed from the configuration. */
    return found && found + 1 >= raft_quorum_size(r) ? least : 0;
}

/* After a record, no other member can stand in for one of its set. */
static bool witness_set_is_active(const struct raft *r)
{
    uint64_t values[RAFT_MEMBERS_MAX];
    for (uint32_t i = 0; i < r->peer_count; i++) {
        values[i] = !raft_progress_has_failed(r, &r->peers[i]);
    }
    return raft_witness_value(r, values) != 0;
}

bool raft_witness_is_active(const struct raft *r)
{
    return r->conf.witness != 0 &&
           witness_count_active(r, 0) + 1 >= raft_quorum_size(r) &&
           (r->witness.has_record
                ? witness_set_is_active(r)
                : r->witness.answer_ticks || !witness_is_overdue(r));
}

void raft_apply_witness(struct raft *r, uint64_t witness,
                        struct raft_conf_state *ret_conf)
{
    if (witness != r->conf.witness) {
        r->conf.witness = witness;
        raft_witness_reset(r);
        raft_note(r, "%" PRIx64 " switched to witness %" PRIx64, r->config.id,
                  witness);
    }
    if (r->role == RAFT_LEADER) { /* the majority may be smaller now */
        raft_replication_commit(r);
        raft_read_confirm(r);
    }
    *ret_conf = r->conf;
}

/* ---- responses ---- */

static void witness_refused(struct raft *r,
                            const struct raft_witness_request *rq,
                            enum raft_witness_answer answer, uint64_t term)
{
    struct raft_witness *w = &r->witness;
    static const char *const reasons[] = {
        [RAFT_WITNESS_OLD_TERM] = "it has seen a newer term",
        [RAFT_WITNESS_OLD_LOG] = "another member may have newer entries",
        [RAFT_WITNESS_MISSING] = "its state is missing",
        [RAFT_WITNESS_FAILED] = "its storage did not respond",
        [RAFT_WITNESS_REVOKED] = "it was revoked by a forced recovery",
    };
    raft_note(r,
              "%" PRIx64
              " did not obtain a %s from the witness at term %" PRIu64 ": %s",
              r->config.id, rq->kind == RAFT_WITNESS_RECORD ? "record" : "vote",
              rq->term, reasons[answer]);
    if (answer == RAFT_WITNESS_OLD_TERM && term > r->term) {
        raft_election_become_follower(r, term, 0);
        return;
    }
    if ((answer == RAFT_WITNESS_OLD_LOG || answer == RAFT_WITNESS_REVOKED) &&
        rq->kind == RAFT_WITNESS_RECORD) {
        /* The record of this term has another replication set, which only a new
         * term can replace; or it is void. */
        raft_election_become_follower(r, r->term, 0);
        return;
    }
    if (answer == RAFT_WITNESS_OLD_LOG) {
        r->witness_refused = *rq;
    }
    /* A candidate tries again in its next election. */
    w->is_waiting = rq->kind != RAFT_WITNESS_RECORD;
    w->pause_ticks = r->config.election_ticks / 2;
}

void raft_witness_answered(struct raft *r,
                           const struct raft_witness_request *rq,
                           enum raft_witness_answer answer, uint64_t term)
{
    static const enum raft_role roles[] = {
        [RAFT_WITNESS_PRE_VOTE] = RAFT_PRE_CANDIDATE,
        [RAFT_WITNESS_VOTE] = RAFT_CANDIDATE,
        [RAFT_WITNESS_RECORD] = RAFT_LEADER,
    };
    struct raft_witness *w = &r->witness;
    bool is_expected =
        w->is_waiting || (w->has_record && answer == RAFT_WITNESS_REVOKED);
    if (!is_expected || r->role != roles[rq->kind] ||
        rq->term != w->request.term || rq->witness != r->conf.witness) {
        return;
    }
    w->answer_ticks = 0;
    /* After the removal of its other member, a single voter asks the witness
     * only so that the removed member cannot win the witness's vote with the
     * old configuration. A witness without a state votes for nobody. */
    if (answer == RAFT_WITNESS_MISSING && r->conf.voter_count == 1 &&
        !HAS_BUG(LIFE_SINGLE_WAITS)) {
        answer = RAFT_WITNESS_GRANTED;
    }
    if (answer != RAFT_WITNESS_GRANTED) {
        witness_refused(r, rq, answer, term);
        return;
    }
    w->is_waiting = false;
    if (rq->kind != RAFT_WITNESS_RECORD) {
        w->vote = RAFT_VOTE_GRANTED;
        raft_election_witness_voted(r);
        return;
    }
    raft_note(r,
              "%" PRIx64 " is committing with the witness at term %" PRIu64
              ": %" PRIu32 " of %" PRIu32 " members are responding",
              r->config.id, r->term, rq->member_count, r->conf.voter_count);
    w->has_record = true;
    raft_replication_commit(r);
    raft_read_confirm(r);
}
