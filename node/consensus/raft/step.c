/* Handles a message from another member: first its term (dissertation 3.3),
 * then its type. */
#include <inttypes.h>

#include "base/err.h"
#include "internal.h"

static bool is_from_leader(const struct raft_message *m)
{
    return m->type == RAFT_MSG_APP || m->type == RAFT_MSG_HEARTBEAT ||
           m->type == RAFT_MSG_SNAP;
}

/* Responses count only from members: a removed member must not raise the term
 * of the others. */
static bool is_answer(const struct raft_message *m)
{
    return m->type == RAFT_MSG_APP_RESP || m->type == RAFT_MSG_VOTE_RESP ||
           m->type == RAFT_MSG_PRE_VOTE_RESP ||
           m->type == RAFT_MSG_HEARTBEAT_RESP;
}

/* Vote requests are ignored while the leader is active: the candidate was
 * merely cut off from it (4.2.3). In a leadership transfer, the leader itself
 * has told it to campaign. */
static bool ignored_for_lease(const struct raft *r,
                              const struct raft_message *m)
{
    return (m->type == RAFT_MSG_VOTE || m->type == RAFT_MSG_PRE_VOTE) &&
           !slice_eq_str(bytes_slice(m->context), "CampaignTransfer") &&
           raft_election_in_lease(r);
}

/* Responds with the current term to a message with an older one (dissertation
 * figure 3.1). A leader of an older term steps down by it: this member may be
 * unable to campaign, because its own configuration does not name it yet, and
 * with check_quorum or pre-vote the leader would ignore its vote requests. */
static void answer_stale_term(struct raft *r, const struct raft_message *m)
{
    struct raft_message answer = {.to = m->from, .term = r->term};
    if (m->type == RAFT_MSG_HEARTBEAT || m->type == RAFT_MSG_APP) {
        answer.type = RAFT_MSG_APP_RESP;
        raft_message_send(r, &answer);
    } else if (m->type == RAFT_MSG_PRE_VOTE) {
        answer.type = RAFT_MSG_PRE_VOTE_RESP;
        answer.reject = true;
        raft_message_send(r, &answer);
    } else if (m->type == RAFT_MSG_VOTE) {
        answer.type = RAFT_MSG_VOTE_RESP;
        answer.reject = true;
        raft_message_send(r, &answer);
    }
}

/* Compares the message's term with this member's, and becomes a follower if the
 * message's is newer. False: the message must be ignored. */
static bool check_message_term(struct raft *r, const struct raft_message *m)
{
    if (m->term == 0) {
        return m->type == RAFT_MSG_PROP || m->type == RAFT_MSG_READ_INDEX;
    }
    if (m->term < r->term) {
        RAFT_DEBUG(r,
                   "%" PRIx64 " [term: %" PRIu64
                   "] ignored a message of type %d with lower term from "
                   "%" PRIx64 " [term: %" PRIu64 "]",
                   r->config.id, r->term, (int)m->type, m->from, m->term);
        answer_stale_term(r, m);
        return false;
    }
    if (m->term == r->term) {
        return true;
    }
    if (ignored_for_lease(r, m)) {
        RAFT_DEBUG(r,
                   "%" PRIx64 " [term: %" PRIu64
                   "] ignored a vote request from %" PRIx64 " at term %" PRIu64
                   ": heard from leader %" PRIx64 " %" PRIu32 " ticks ago",
                   r->config.id, r->term, m->from, m->term, r->leader,
                   r->election_elapsed);
        return false;
    }
    /* Pre-vote requests and granted pre-votes carry the candidate's next term,
     * which no member has yet. */
    if (m->type != RAFT_MSG_PRE_VOTE &&
        !(m->type == RAFT_MSG_PRE_VOTE_RESP && !m->reject)) {
        raft_election_become_follower(r, m->term,
                                      is_from_leader(m) ? m->from : 0);
    }
    return true;
}

static int raft_step_propose(struct raft *r, struct raft_message *m)
{
    if (r->role == RAFT_LEADER) {
        return raft_replication_propose(r, m->entries, m->entry_count);
    }
    /* etcd panics when it has to forward a proposal that has a term. */
    if (r->leader == 0 || r->leader == m->from || m->term != 0) {
        raft_note(
            r, "%" PRIx64 " no leader at term %" PRIu64 "; dropping proposal",
            r->config.id, r->term);
        return ERR_DROPPED;
    }
    raft_message_forward(r, m);
    return 0;
}

static void timeout_now(struct raft *r, const struct raft_message *m)
{
    if (r->role != RAFT_FOLLOWER || m->from != r->leader) {
        return;
    }
    raft_note(r,
              "%" PRIx64 " [term %" PRIu64
              "] received MsgTimeoutNow from %" PRIx64
              " and starts an election to get leadership.",
              r->config.id, r->term, m->from);
    r->predecessor = m->from;
    r->predecessor_term = r->term;
    raft_election_start(r, true);
}

static int raft_step_dispatch(struct raft *r, struct raft_message *m,
                              uint64_t common)
{
    switch (m->type) {
    case RAFT_MSG_PROP:
        return raft_step_propose(r, m);
    case RAFT_MSG_APP:
        return raft_replication_append(r, m, common);
    case RAFT_MSG_APP_RESP:
        raft_replication_answered(r, m);
        break;
    case RAFT_MSG_VOTE:
    case RAFT_MSG_PRE_VOTE:
        raft_election_vote_requested(r, m);
        break;
    case RAFT_MSG_VOTE_RESP:
    case RAFT_MSG_PRE_VOTE_RESP:
        raft_election_vote_answered(r, m);
        break;
    case RAFT_MSG_SNAP:
        raft_install_receive(r, m, common);
        break;
    case RAFT_MSG_HEARTBEAT:
        raft_replication_heartbeat(r, m, common);
        break;
    case RAFT_MSG_HEARTBEAT_RESP:
        raft_replication_heartbeat_answered(r, m);
        break;
    case RAFT_MSG_TRANSFER_LEADER:
        raft_transfer_requested(r, m->from);
        break;
    case RAFT_MSG_TIMEOUT_NOW:
        timeout_now(r, m);
        break;
    case RAFT_MSG_READ_INDEX:
        return raft_read_requested(r, m);
    case RAFT_MSG_READ_INDEX_RESP:
        raft_read_answered(r, m);
        break;
    default:
        return ERR_PROTOCOL;
    }
    return 0;
}

int raft_step(struct raft *r, struct raft_message *m)
{
    int err = 0;
    const struct raft_conflict c = is_from_leader(m) && m->term >= r->term
                                       ? raft_epochs_compare(r, m)
                                       : (struct raft_conflict){UINT64_MAX};
    if (!raft_message_is_remote(m->type) || m->from == 0 ||
        m->from == r->config.id) {
        /* Also a transfer to the member that leads already: `from` of
         * MSG_TRANSFER_LEADER is the transferee. Nothing has to be done. */
        err = ERR_PROTOCOL;
    } else if (c.is_committed_here) {
        raft_epochs_reject_leader(r, m, &c);
    } else if (is_from_leader(m) && r->role == RAFT_LEADER &&
               m->term == r->term) {
        err = ERR_PROTOCOL; /* a second leader in the same term */
    } else if (is_answer(m) && raft_progress_find(r, m->from) == NULL) {
        err = 0; /* from a removed member */
    } else if (check_message_term(r, m)) {
        err = raft_step_dispatch(r, m, c.common);
    }
    if (err == ERR_PROTOCOL) {
        RAFT_DEBUG(r,
                   "%" PRIx64 " [term: %" PRIu64 ", commit: %" PRIu64
                   "] rejected a message of type %d from %" PRIx64
                   " [term: %" PRIu64 ", logterm: %" PRIu64 ", index: %" PRIu64
                   "], which violates the protocol",
                   r->config.id, r->term, r->log.commit, (int)m->type, m->from,
                   m->term, m->log_term, m->index);
    }
    raft_message_release(m);
    return err;
}
