/*
 * The loop around Raft: passes the work of each raft_ready() to the callbacks,
 * which persist, send and apply.
 */
#include "replica.h"

#include <assert.h>
#include <stdlib.h>

#include "base/err.h"
#include "base/minmax.h"
#include "internal.h"

int replica_new(const struct replica_config *config,
                const struct raft_restore *restore,
                const struct replica_callbacks *callbacks,
                struct replica **ret_replica)
{
    struct replica *r = mem_zalloc(sizeof *r);
    int err = raft_new(&config->raft, restore, &r->raft);
    if (err) {
        free(r);
        return err;
    }
    r->config = *config;
    r->callbacks = *callbacks;
    r->health = health_new(&config->health, r->raft, (uint32_t)config->tick_ms,
                           config->raft.election_ticks);
    list_init(&r->proposals);
    list_init(&r->window.proposals);
    list_init(&r->batches);
    list_init(&r->new_reads);
    list_init(&r->persists);
    list_init(&r->held_changes);
    list_init(&r->held_proposals);
    list_init(&r->promotions);
    /* Responses to requests from before a restart must not match new ones. */
    r->next_request = config->raft.seed << 20;
    raft_get_status(r->raft, &r->status);
    replica_window_resize(r);
    *ret_replica = r;
    return 0;
}

/* The entries of a ready are valid only until the next call into Raft, and the
 * callbacks make such calls. So they get copies with references of their own.
 */
static struct raft_entry *entries_copy(const struct raft_entry *entries,
                                       uint64_t count)
{
    struct raft_entry *copy = mem_alloc(count * sizeof *copy);
    for (uint64_t i = 0; i < count; i++) {
        copy[i] = entries[i];
        bytes_ref(copy[i].data);
    }
    return copy;
}

static void entries_free(struct raft_entry *entries, uint64_t count)
{
    for (uint64_t i = 0; i < count; i++) {
        bytes_unref(entries[i].data);
    }
    free(entries);
}

void replica_free(struct replica *r)
{
    if (r == NULL) {
        return;
    }
    replica_stop(r);
    while (!list_empty(&r->persists)) {
        struct persist *p =
            container_of(r->persists.next, struct persist, link);
        list_remove(&p->link);
        for (uint32_t i = 0; i < p->message_count; i++) {
            raft_message_release(&p->messages[i]);
        }
        free(p);
    }
    if (r->installing) {
        for (uint32_t i = 0; i < r->held.after_persist_count; i++) {
            raft_message_release(&r->held.after_persist[i]);
        }
        entries_free((struct raft_entry *)(uintptr_t)r->held.entries,
                     r->held.entry_count);
        free(r->held.after_persist);
    }
    idmap_release(&r->by_id);
    health_free(r->health);
    raft_free(r->raft);
    free(r);
}

void replica_stop(struct replica *r)
{
    r->stopping = true;
    replica_promotions_serve(r);
    replica_proposals_close(r);
    replica_held_release(r);
    replica_reads_fail(r, ERR_CLOSED);
}

static void note_changes(struct replica *r)
{
    struct raft_status before = r->status;
    bool is_debug;
    for (char *text; (text = raft_take_note(r->raft, &is_debug)); free(text)) {
        r->callbacks.note(r->callbacks.ctx, is_debug, text);
    }
    raft_get_status(r->raft, &r->status);
    const struct raft_status *now = &r->status;
    if (before.leader == now->leader && before.role == now->role &&
        before.term == now->term && before.is_learner == now->is_learner) {
        return;
    }
    if (now->leader == 0 && before.leader != 0) {
        r->leaderless_since_ms = r->now_ms ? r->now_ms : 1;
    } else if (now->leader != 0) {
        r->leaderless_since_ms = 0;
    }
    if (now->leader != 0 && r->last_leader != 0 &&
        now->leader != r->last_leader) {
        replica_reads_fail(r, ERR_LEADER_CHANGED);
    }
    if (now->leader != 0 && now->leader != before.leader) {
        replica_reads_repeat(r);
        replica_proposals_retry(r);
    }
    r->last_leader = now->leader ? now->leader : r->last_leader;
    r->callbacks.changed(r->callbacks.ctx, &before, now);
}

/* A member is taken back if a sync and a round trip are well below a stall. The
 * probe may also have to wait for the sync before its own. */
static uint32_t replica_probe_ms(struct replica *r, uint32_t stall_ms)
{
    const struct raft_conf_state *conf = raft_conf(r->raft);
    uint32_t prompt_ms = stall_ms / 4 * 3, wait_ms = 0;
    for (uint32_t i = 0; conf->witness && i < conf->voter_count; i++) {
        const struct health_member *m =
            health_member(r->health, conf->voters[i]);
        if (m && m->id != r->status.id &&
            m->fsync_now_us / 1000 + m->rtt_median_ms <= prompt_ms) {
            wait_ms = max_u64(wait_ms, m->fsync_now_us / 1000);
        }
    }
    return prompt_ms + wait_ms;
}

/* A write may wait for two syncs, so a stall is less than half of the request
 * timeout, which depends on the configured election timeout. It is longer if
 * the leader is slow too, because the witness would gain nothing. */
static void replica_set_witness_ticks(struct replica *r)
{
    const struct health_status *timing = health_status(r->health);
    uint32_t divisor = max_u64(r->config.health.time_divisor, 1);
    uint32_t tick_ms = timing->heartbeat_ms * divisor;
    uint32_t configured_ms =
        (uint32_t)r->config.tick_ms * r->config.raft.election_ticks * divisor;
    uint32_t stall_ms = 2 * replica_sync_ms(r);
    if (stall_ms > timing->election_ms * divisor) {
        stall_ms = timing->election_ms * divisor;
    }
    stall_ms = max_u64(stall_ms, max_u64(STALL_MS, configured_ms));
    raft_set_witness_ticks(r->raft, stall_ms / tick_ms,
                           replica_probe_ms(r, stall_ms) / tick_ms,
                           WITNESS_ANSWER_MS / tick_ms);
}

void replica_tick(struct replica *r, uint64_t now_ms)
{
    r->now_ms = now_ms;
    if (r->leaderless_since_ms == 0 && r->status.leader == 0) {
        r->leaderless_since_ms = now_ms ? now_ms : 1;
    }
    health_tick(r->health, now_ms, !list_empty(&r->persists));
    replica_set_witness_ticks(r);
    r->witness_wait_ticks =
        r->waits_for_witness ? r->witness_wait_ticks + 1 : 0;
    r->waits_for_witness = false;
    raft_forbid_record(r->raft, raft_conf(r->raft)->witness &&
                                    replica_awaits_own_removal(r));
    raft_tick(r->raft);
    replica_window_tick(r);
    replica_proposals_retry(r);
    replica_proposals_expire(r);
    replica_reads_expire(r);
}

void replica_step(struct replica *r, struct raft_message *m)
{
    if (m->type != RAFT_MSG_PROP) {
        health_receive(r->health, m);
        raft_step(r->raft, m);
    } else {
        replica_held_step(r, m);
    }
}

/* The write is durable: its messages may be sent. */
static void release_persist(struct replica *r, struct persist *p)
{
    list_remove(&p->link);
    if (p->message_count) {
        r->callbacks.send(r->callbacks.ctx, p->messages, p->message_count);
    }
    raft_persisted(r->raft, p->index, p->term);
    free(p);
}

void replica_persisted(struct replica *r, uint64_t sequence)
{
    while (!list_empty(&r->persists)) {
        struct persist *p =
            container_of(r->persists.next, struct persist, link);
        if (p->sequence > sequence) {
            return;
        }
        release_persist(r, p);
    }
}

/* Writes one ready and queues the messages that must not be sent before it is
 * durable. A ready that changes only the commit index is not written, which
 * saves a write in most passes: after a restart the member learns the commit
 * index again from the leader, or computes it if it is the only voter. */
static void persist_ready(struct replica *r, const struct raft_ready *ready)
{
    bool must_write = ready->must_sync || ready->entry_count;
    /* Raft expects raft_persisted() for each such ready. */
    bool must_report =
        must_write || ready->hard_state_changed || ready->snapshot;
    if (must_write) {
        r->last_sequence = r->callbacks.persist(r->callbacks.ctx, ready);
    }
    if (!must_report && ready->after_persist_count == 0) {
        return;
    }
    uint32_t n = ready->after_persist_count;
    struct persist *p = mem_alloc(sizeof *p + n * sizeof p->messages[0]);
    p->sequence = r->last_sequence;
    p->index = 0;
    p->term = ready->hard_state.term;
    if (ready->entry_count) {
        const struct raft_entry *last = &ready->entries[ready->entry_count - 1];
        p->index = last->index;
        p->term = last->term;
    } else if (ready->snapshot) {
        p->index = ready->snapshot->index;
        p->term = ready->snapshot->term;
    }
    p->message_count = n;
    if (n) {
        memcpy(p->messages, ready->after_persist, n * sizeof p->messages[0]);
    }
    list_append(&r->persists, &p->link);
    if (!must_write && r->persists.next == &p->link) {
        release_persist(r, p); /* no earlier write is pending */
    }
}

static void apply_committed(struct replica *r, const struct raft_entry *entries,
                            uint64_t count)
{
    for (uint64_t i = 0; i < count; i++) {
        struct replica_proposal *p = replica_proposals_take(r, &entries[i]);
        r->callbacks.apply(r->callbacks.ctx, &entries[i], p);
        raft_applied(r->raft, entries[i].index);
        if (entries[i].term != r->applied_term) {
            r->applied_term = entries[i].term;
            replica_proposals_term_applied(r, r->applied_term);
        }
        if (p) {
            p->done(p, 0);
        }
        if (!r->callbacks.may_apply(r->callbacks.ctx, false)) {
            raft_pause_apply(r->raft, true);
            break;
        }
    }
    r->callbacks.applied(r->callbacks.ctx);
}

/* Keeps a ready with a snapshot until the store snapshot is installed. Only
 * then is it written and the snapshot acknowledged. */
static void hold_ready(struct replica *r, const struct raft_ready *ready,
                       const struct raft_snapshot_meta *meta)
{
    r->held = *ready;
    r->held_meta = *meta;
    r->held.snapshot = &r->held_meta;
    r->held.entries = entries_copy(ready->entries, ready->entry_count);
    r->held.after_persist =
        mem_dup(ready->after_persist,
                ready->after_persist_count * sizeof *ready->after_persist);
    r->installing = true;
    r->callbacks.install(r->callbacks.ctx, &r->held_meta);
}

void replica_installed(struct replica *r, const struct raft_snapshot_meta *meta)
{
    struct raft_ready held = r->held;
    assert(r->installing);
    r->installing = false;
    r->held = (struct raft_ready){0};
    raft_applied(r->raft, meta->index);
    persist_ready(r, &held);
    entries_free((struct raft_entry *)(uintptr_t)held.entries,
                 held.entry_count);
    free(held.after_persist);
    replica_proposals_snapshot_installed(r);
}

static void handle_ready(struct replica *r)
{
    struct raft_ready ready;
    raft_check(r->raft);
    raft_ready(r->raft, &ready);
    struct raft_entry *committed =
        entries_copy(ready.committed, ready.committed_count);
    uint64_t count = ready.committed_count;
    if (ready.witness) {
        struct raft_witness_request rq = *ready.witness;
        r->callbacks.witness(r->callbacks.ctx, &rq);
    }
    replica_reads_answered(r, ready.reads, ready.read_count);
    for (uint32_t i = 0; i < ready.message_count; i++) {
        health_attach(r->health, r->now_ms, &ready.messages[i]);
    }
    if (ready.message_count) {
        r->callbacks.send(r->callbacks.ctx, ready.messages,
                          ready.message_count);
    }
    if (ready.snapshot) {
        struct raft_snapshot_meta meta = *ready.snapshot;
        hold_ready(r, &ready, &meta);
    } else {
        persist_ready(r, &ready);
    }
    if (count) {
        apply_committed(r, committed, count);
    }
    entries_free(committed, count);
}

void replica_pass(struct replica *r, uint64_t now_ms)
{
    r->now_ms = now_ms;
    health_received(r->health, now_ms);
    if (!r->installing) {
        raft_pause_apply(r->raft,
                         !r->callbacks.may_apply(r->callbacks.ctx, true));
    }
    replica_promotions_serve(r);
    replica_held_release(r);
    replica_reads_begin(r);
    /* A new leader gets the waiting proposals in the pass that finds it. */
    do {
        while (!r->installing && raft_has_ready(r->raft)) {
            handle_ready(r);
            replica_held_release(r);
            replica_reads_begin(r);
        }
        note_changes(r);
    } while (!r->installing && raft_has_ready(r->raft));
    replica_reads_serve(r);
}

void replica_transfer(struct replica *r, uint64_t to)
{
    raft_transfer_leader(r->raft, to);
}

void replica_move_leader(struct replica *r, uint64_t to)
{
    health_operator_moves(r->health, to);
    raft_transfer_leader(r->raft, to);
}

uint32_t replica_progress(struct replica *r, struct raft_progress *ret,
                          uint32_t capacity)
{
    return raft_get_progress(r->raft, ret, capacity);
}

void replica_conf_applied(struct replica *r, enum raft_conf_change_type type,
                          uint64_t node_id, struct raft_conf_state *ret_conf)
{
    raft_apply_conf_change(r->raft, type, node_id, ret_conf);
}

void replica_witness_applied(struct replica *r, uint64_t witness)
{
    struct raft_conf_state conf;
    raft_apply_witness(r->raft, witness, &conf);
}

void replica_witness_answered(struct replica *r,
                              const struct raft_witness_request *rq,
                              enum raft_witness_answer answer, uint64_t term)
{
    raft_witness_answered(r->raft, rq, answer, term);
}

const struct raft_entry *replica_entry_at(const struct replica *r,
                                          uint64_t index)
{
    return raft_entry_at(r->raft, index);
}

struct raft *replica_raft(struct replica *r)
{
    return r->raft;
}

struct health *replica_health(struct replica *r)
{
    return r->health;
}

const struct raft_status *replica_status(struct replica *r)
{
    raft_get_status(r->raft, &r->current);
    return &r->current;
}

bool replica_is_learner(const struct replica *r)
{
    return raft_is_learner(r->raft);
}

uint64_t replica_term(const struct replica *r)
{
    return raft_term(r->raft);
}

bool replica_hears_leader(const struct replica *r)
{
    return raft_hears_leader(r->raft);
}

bool replica_has_leader(struct replica *r)
{
    struct raft_status now;
    raft_get_status(r->raft, &now);
    return now.leader != 0;
}

uint64_t replica_leaderless_ms(struct replica *r)
{
    return r->leaderless_since_ms && r->now_ms > r->leaderless_since_ms
               ? r->now_ms - r->leaderless_since_ms
               : 0;
}

uint32_t replica_sync_ms(const struct replica *r)
{
    return health_member(r->health, r->status.id)->fsync_now_us / 1000;
}
