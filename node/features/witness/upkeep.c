/*
 * The leader's part of the witness: it adds or removes the witness, which is a
 * change of the configuration like any other. The leader adds it when the
 * number of voters is even, and all of them respond and have found it in their
 * storage. The leader removes it when their number is odd, when no voter finds
 * its state, when a voter uses a copy of the storage, or when its state is
 * obsolete because all members were restored from an earlier time. The witness
 * never counts towards a majority before the change is applied.
 */
#include <stdlib.h>

#include "base/bug.h"
#include "base/err.h"
#include "base/log.h"
#include "base/table.h"
#include "member.h"

static void witness_on_applied(struct replica_proposal *p, int err)
{
    struct witness_member *w = container_of(p, struct witness_member, proposal);
    w->is_proposing = false;
}

static void witness_propose(struct witness_member *w, uint64_t id)
{
    w->proposal.done = witness_on_applied;
    /* After a failure the next upkeep tries again. */
    w->is_proposing = node_propose_witness(w->node, id, &w->proposal);
}

void witness_note_creation(struct witness_member *w, const char *error)
{
    free(w->creation_error);
    w->creation_error = error ? mem_strdup(error) : NULL;
    if (error == NULL) {
        w->creation = (struct witness_schedule){0};
    }
    witness_log(w);
}

const struct witness_stamp *witness_new_stamp(struct witness_member *w,
                                              uint64_t id)
{
    struct node *n = w->node;
    const struct raft_status *now = replica_status(node_replica(n));
    w->activity = WITNESS_STAMPING;
    w->stamp_term = now->term;
    w->stamp = (struct witness_stamp){
        .id = id,
        .nonce = node_random(),
        .history_id = node_history_id(n),
        .commit_term = raft_term_at(replica_raft(node_replica(n)), now->commit),
        .commit_index = now->commit,
    };
    return &w->stamp;
}

static void witness_begin_verifying(struct witness_member *w, bool is_search)
{
    w->activity = WITNESS_VERIFYING;
    witness_verify_begin(w, &w->stamp, is_search);
}

/* If another voter has the state, the storage of this leader is the wrong one,
 * such as the folder below a share that is not mounted. */
static void witness_end_search(struct witness_member *w,
                               enum witness_verify_result result)
{
    w->is_elsewhere = result == WITNESS_VERIFY_COPY;
    if (!w->is_elsewhere && result != WITNESS_VERIFY_SILENT) {
        w->lost_id = w->stamp.id;
        w->next_ms = 0;
    }
    witness_log(w);
}

void witness_continue_verifying(struct witness_member *w)
{
    static const char *const causes[] = {
        [WITNESS_VERIFY_COPY] = "uses a copy of the storage; all members "
                                "must use the same one",
        [WITNESS_VERIFY_MISSING] =
            "reports that its state is missing; do all members, and no other "
            "cluster, use the same storage?",
        [WITNESS_VERIFY_UNSUPPORTED] = "is an etcd, or an older version of "
                                       "cofre, and does not support it",
    };
    struct node *n = w->node;
    uint64_t id;
    /* A voter reads one nonce at a time, so a deposed leader would disturb its
     * successor. */
    if (replica_status(node_replica(n))->role != RAFT_LEADER) {
        w->activity = WITNESS_IDLE;
        return;
    }
    enum witness_verify_result result = witness_verify_poll(w, &id);
    const struct member *m = members_find(node_members(n), id);
    bool is_new = w->stamp.id != node_members(n)->witness;
    if (result == WITNESS_VERIFY_PENDING) {
        return;
    }
    w->activity = WITNESS_IDLE;
    if (w->verify.is_search) {
        witness_end_search(w, result);
        return;
    }
    if (result == WITNESS_VERIFY_SAME) {
        w->verified_id = is_new ? w->stamp.id : 0;
        w->next_ms = 0;
        witness_note_creation(w, NULL);
        return;
    }
    witness_schedule_retry(is_new ? &w->creation : &w->check);
    w->copied_id = result == WITNESS_VERIFY_COPY ? w->stamp.id : 0;
    if (m && result != WITNESS_VERIFY_SILENT) {
        char *error = mem_printf(
            "%s %s", m->name[0] ? m->name : m->peer_urls[0], causes[result]);
        witness_note_creation(w, error);
        free(error);
    }
}

void witness_on_created(void *ctx, uint64_t id, int err)
{
    struct witness_member *w = ctx;
    w->activity = WITNESS_IDLE;
    if (err == 0) {
        w->is_reachable = true;
        witness_begin_verifying(w, false);
        return;
    }
    witness_schedule_retry(&w->creation);
    if (err == ERR_REFUSED) {
        log_warn("the storage has the witness of an earlier or another "
                 "cluster; it will be replaced",
                 LOG_STR("witness", w->place));
    } else {
        const char *error = witness_error(w->storage);
        witness_note_creation(w, error ? error : "no response");
    }
}

/* Ids of witnesses are odd, see witness.c. */
static uint64_t witness_new_id(const struct node *n)
{
    const struct raft_status *now = replica_status(node_replica(n));
    return (HAS_BUG(LIFE_WITNESS_ID_DERIVED)
                ? table_hash_u64(node_id(n), now->term)
                : node_random()) |
           1;
}

/* A leader has every committed entry, so a state that names another one, or a
 * later term, comes from a log that this leader does not continue. */
static bool witness_state_is_foreign(const struct node *n,
                                     const struct raft_witness_state *s)
{
    const struct raft_status *now = replica_status(node_replica(n));
    const struct lineage stamped = {
        .index = s->commit_index,
        .count = s->commit_term != 0,
        .epochs[0] = {.term = s->commit_term, .index = s->commit_index}};
    enum lineage_relation relation =
        lineage_compare(&stamped, raft_lineage(replica_raft(node_replica(n))))
            .relation;
    return s->term > now->term || s->commit_term > now->term ||
           s->commit_index > now->last_index || relation == LINEAGE_DIVERGED;
}

/* A record whose response was lost excludes a voter, too: the leader does not
 * know of it, and so never begins the new term that would end it. */
bool witness_is_obsolete(const struct witness_member *w)
{
    const struct node *n = w->node;
    const struct raft_status *now = replica_status(node_replica(n));
    return now->role == RAFT_LEADER && node_members(n)->witness != 0 &&
           w->stored.id == node_members(n)->witness && node_voters_respond(n) &&
           (witness_state_is_foreign(n, &w->stored) ||
            (w->stored.set_term == now->term && !now->uses_witness));
}

void witness_upkeep(struct witness_member *w, uint64_t now_ms)
{
    struct node *n = w->node;
    bool is_wanted =
        witness_is_needed(w) && !replica_removes_witness(node_replica(n));
    /* A change needs a majority in which the witness may not count. */
    uint64_t verified_id = w->verified_id;
    w->verified_id = 0;
    if (!node_voters_respond(n) || w->is_proposing ||
        raft_conf_change_pending(replica_raft(node_replica(n)))) {
        if (is_wanted != (node_members(n)->witness != 0) && !w->is_proposing) {
            log_debug("the witness is added or removed when all voters respond "
                      "and no other change is pending");
        }
        return;
    }
    bool is_copied = node_members(n)->witness == w->copied_id;
    bool is_lost = w->is_missing && !witness_is_taken(w) &&
                   (node_members(n)->witness == w->lost_id ||
                    witness_is_revoked(w->storage));
    if (node_members(n)->witness != 0 &&
        (!is_wanted || is_lost || is_copied || witness_is_obsolete(w))) {
        log_info(
            !is_wanted || is_copied ? "the witness is removed from the cluster"
            : is_lost ? "the witness has lost its state; it is replaced"
                      : "the witness is ahead of the members; it is replaced",
            LOG_ID("witness-id", node_members(n)->witness));
        witness_propose(w, 0);
    } else if (node_members(n)->witness == 0 && is_wanted && verified_id &&
               w->stamp_term == replica_term(node_replica(n))) {
        witness_propose(w, verified_id);
    } else if (node_members(n)->witness == 0 && is_wanted &&
               w->activity == WITNESS_IDLE && !w->is_revoking &&
               witness_schedule_take(&w->creation, n, now_ms)) {
        witness_create(w->storage, witness_new_stamp(w, witness_new_id(n)),
                       replica_term(node_replica(n)));
    }
}

void witness_on_stamped(void *ctx, int err,
                        const struct raft_witness_state *state)
{
    struct witness_member *w = ctx;
    w->activity = WITNESS_IDLE;
    witness_note_storage(w, err == 0, w->stamp.id, state);
    if (state && state->id == w->stamp.id) {
        witness_begin_verifying(w, false);
    } else if (w->is_missing) {
        witness_begin_verifying(w, true);
    }
}

bool witness_is_unverified(struct witness_member *w)
{
    struct node *n = w->node;
    return w->stamp_term != replica_term(node_replica(n)) ||
           (w->check.failures_in_row == 0 && witness_verify_is_due(w));
}
