/* Life cycle of struct raft, entry points for ticks and proposals, and status.
 */
#include "raft.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/buf.h"
#include "base/err.h"
#include "internal.h"

static bool config_valid(const struct raft_config *c)
{
    return c->id != 0 && c->election_ticks > c->heartbeat_ticks &&
           c->heartbeat_ticks > 0 && c->inflight_max > 0;
}

/* The store knows the epochs from before the log in memory. */
static void raft_restore_lineage(struct raft_log *l,
                                 const struct raft_restore *s)
{
    if (s->lineage == NULL || raft_log_last(l) != s->applied) {
        return;
    }
    l->lineage = *s->lineage;
    l->lineage.history = (struct history){0};
    for (uint32_t i = 0; i < l->lineage.count; i++) {
        l->lineage.epochs[i].revision = 0;
    }
    lineage_end_at(&l->lineage, s->applied, raft_log_last_term(l), 0);
}

static int restore_log(struct raft *r, const struct raft_restore *s)
{
    struct raft_log *l = &r->log;
    uint64_t term = s->snapshot.term;
    raft_log_init(l, s->snapshot.index, term);
    raft_restore_lineage(l, s);
    for (uint64_t i = 0; i < s->entry_count; i++) {
        struct raft_entry e = s->entries[i];
        if (e.index != s->snapshot.index + 1 + i || e.term < term) {
            return ERR_INVALID;
        }
        term = e.term;
        bytes_ref(e.data);
        raft_log_append(l, &e);
        raft_restore_lineage(l, s);
    }
    uint64_t last = raft_log_last(l);
    if (s->applied < s->snapshot.index || s->applied > last ||
        s->hard.commit > last || s->hard.term < term) {
        return ERR_INVALID;
    }
    l->persisting = last;
    l->stable = last;
    l->applied = s->applied;
    l->applying = s->applied;
    /* A change of only the commit index is not always persisted, so the stored
     * one may be lower than the applied index. */
    l->commit = s->applied > s->hard.commit ? s->applied : s->hard.commit;
    r->term = s->hard.term;
    r->vote = s->hard.vote;
    if (r->term < r->config.log_term_min) {
        r->term = r->config.log_term_min;
        r->vote = 0;
    }
    r->ready_hard_state = s->hard;
    r->ready_hard_state.commit = l->commit;
    r->synced_hard_state = s->hard;
    r->durable_commit = s->hard.commit;
    return 0;
}

static void note_start(struct raft *r)
{
    struct buf peers = BUF_INIT(4096);
    for (uint32_t i = 0; i < r->conf.voter_count; i++) {
        buf_printf(&peers, i ? ",%" PRIx64 : "%" PRIx64, r->conf.voters[i]);
    }
    raft_note(r,
              "newRaft %" PRIx64 " [peers: [%.*s], term: %" PRIu64
              ", commit: %" PRIu64 ", applied: %" PRIu64 ", lastindex: %" PRIu64
              ", lastterm: %" PRIu64 "]",
              r->config.id, (int)peers.size,
              peers.data ? (const char *)peers.data : "", r->term,
              r->log.commit, r->log.applied, raft_log_last(&r->log),
              raft_log_last_term(&r->log));
    buf_release(&peers);
}

int raft_new(const struct raft_config *config,
             const struct raft_restore *restore, struct raft **ret_raft)
{
    if (!config_valid(config)) {
        return ERR_INVALID;
    }
    struct raft *r = mem_zalloc(sizeof *r);
    r->config = *config;
    /* Members with equal seeds must not draw equal election timeouts. */
    r->rng.state = config->seed ^ (config->id * 0x9e3779b97f4a7c15u);
    r->epoch_rng.state = ~r->rng.state;
    int err = restore_log(r, restore);
    if (err == 0) {
        err = raft_membership_init(r, &restore->snapshot.conf);
    }
    if (err) {
        raft_free(r);
        return err;
    }
    raft_election_become_follower(r, r->term, 0);
    raft_note(r, "%" PRIx64 " became follower at term %" PRIu64, r->config.id,
              r->term);
    note_start(r);
    *ret_raft = r;
    return 0;
}

void raft_free(struct raft *r)
{
    if (r == NULL) {
        return;
    }
    raft_read_drop_all(r);
    free(r->reads);
    for (uint32_t i = 0; i < r->peer_count; i++) {
        raft_progress_release(&r->peers[i]);
    }
    free(r->peers);
    /* The messages of the last ready belong to the caller. */
    r->out[1 - r->filling].count = 0;
    r->out_persist[1 - r->filling].count = 0;
    for (int i = 0; i < 2; i++) {
        raft_message_queue_release(&r->out[i]);
        raft_message_queue_release(&r->out_persist[i]);
        free(r->states[i]);
    }
    free(r->writes);
    bool is_debug;
    for (char *note; (note = raft_take_note(r, &is_debug));) {
        free(note);
    }
    raft_epochs_forget_encoded(r);
    raft_log_release(&r->log);
    free(r);
}

void raft_tick(struct raft *r)
{
    if (r->role == RAFT_LEADER) {
        raft_replication_tick(r);
    } else {
        raft_election_tick(r);
    }
    raft_witness_tick(r);
}

void raft_campaign(struct raft *r)
{
    raft_election_start(r, false);
}

int raft_propose(struct raft *r, enum raft_entry_type type, struct bytes *data,
                 uint64_t cookie)
{
    struct raft_entry e = {.type = type, .data = data, .cookie = cookie};
    if (r->role == RAFT_LEADER) {
        bytes_ref(data);
        int err = raft_replication_propose(r, &e, 1);
        if (err) {
            bytes_unref(data);
        }
        return err;
    }
    if (r->leader == 0) {
        return ERR_DROPPED;
    }
    e.cookie = 0;
    bytes_ref(data);
    struct raft_message m = {
        .type = RAFT_MSG_PROP,
        .to = r->leader,
        .term = type == RAFT_ENTRY_NORMAL && !HAS_BUG(PROPOSAL_ANY_TERM)
                    ? r->term
                    : 0,
        .entry_count = 1,
        .entries = mem_dup(&e, sizeof e),
    };
    raft_message_send(r, &m);
    return 0;
}

void raft_report_unreachable(struct raft *r, uint64_t id)
{
    struct raft_peer *p = raft_progress_find(r, id);
    if (r->role == RAFT_LEADER && p && p->state == RAFT_REPLICATE &&
        id != r->config.id) {
        raft_progress_to_probe(p);
        /* Probing resumes with the next heartbeat response. */
        p->paused = true;
    }
}

void raft_get_status(const struct raft *r, struct raft_status *ret_status)
{
    ret_status->id = r->config.id;
    ret_status->leader = r->leader;
    ret_status->term = r->term;
    ret_status->vote = r->vote;
    ret_status->commit = r->log.commit;
    ret_status->durable_commit = r->durable_commit;
    ret_status->durable_index = r->log.stable;
    ret_status->applied = r->log.applied;
    ret_status->last_index = raft_log_last(&r->log);
    ret_status->last_term = raft_log_last_term(&r->log);
    ret_status->first_index = r->log.base_index + 1;
    ret_status->role = r->role;
    ret_status->transferee = r->transferee;
    ret_status->is_learner = raft_is_learner(r);
    ret_status->lost_index = r->lost_index;
    ret_status->conflict_count = r->conflict_count;
    ret_status->conflict_member = r->conflict_member;
    ret_status->superseded_by = r->superseded_by;
    ret_status->superseded_term = r->superseded_term;
    ret_status->uses_witness = r->witness.has_record;
    ret_status->waits_for_newer =
        r->leader == 0 && r->witness_refused.term != 0 &&
        r->witness_refused.log_term == raft_log_last_term(&r->log) &&
        r->witness_refused.index == raft_log_last(&r->log);
}

bool raft_is_learner(const struct raft *r)
{
    return raft_membership_learns(&r->conf, r->config.id);
}

uint64_t raft_term(const struct raft *r)
{
    return r->term;
}

uint32_t raft_get_progress(const struct raft *r, struct raft_progress *ret,
                           uint32_t capacity)
{
    if (r->role != RAFT_LEADER) {
        return 0;
    }
    for (uint32_t i = 0; i < r->peer_count && i < capacity; i++) {
        const struct raft_peer *p = &r->peers[i];
        ret[i] = (struct raft_progress){
            .id = p->id,
            .match = p->match,
            .next =
                p->id == r->config.id ? raft_log_last(&r->log) + 1 : p->next,
            .pending_snapshot =
                p->state == RAFT_SNAPSHOT ? p->pending_snapshot : 0,
            .state = p->state,
            .recent_active = p->recent_active || p->id == r->config.id,
            .silent_ticks = p->silent_ticks,
            .stalled_ticks = p->stalled_ticks,
            .is_silent = raft_progress_has_failed(r, p),
            .is_stalled = raft_progress_is_stalled(r, p),
            .is_learner = p->is_learner,
        };
    }
    return r->peer_count;
}

const struct raft_conf_state *raft_conf(const struct raft *r)
{
    return &r->conf;
}

uint64_t raft_term_at(const struct raft *r, uint64_t index)
{
    uint64_t term;
    return raft_log_term(&r->log, index, &term) ? term : 0;
}

const struct raft_entry *raft_entry_at(const struct raft *r, uint64_t index)
{
    return index > r->log.base_index && index <= raft_log_last(&r->log)
               ? raft_log_at(&r->log, index)
               : NULL;
}

uint64_t raft_log_bytes(const struct raft *r)
{
    return r->log.bytes;
}
