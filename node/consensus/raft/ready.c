/*
 * raft_ready() returns work for the caller; raft_persisted() and raft_applied()
 * report its completion.
 *
 * Writes become durable in the order of their readies, so a ring with the last
 * index of each write is enough to interpret a report. When the log is
 * truncated while entries are being written, the write counts only up to the
 * truncation: a later write overwrites the rest on the disk. The rest must not
 * become stable even if an entry with the same index and term is appended
 * again.
 */
#include <assert.h>
#include <stdlib.h>

#include "internal.h"

/* The caller copies a ready's committed entries, and may pause after the first.
 */
enum { COMMITTED_MAX = 8192 };

static struct raft_write *write_at(const struct raft *r, uint32_t i)
{
    assert(i < r->write_count);
    return &r->writes[(r->write_head + i) % r->write_capacity];
}

static void push_write(struct raft *r, uint64_t index, uint64_t bytes)
{
    if (r->write_count == r->write_capacity) {
        uint32_t capacity = r->write_capacity ? r->write_capacity * 2 : 8;
        struct raft_write *grown = mem_alloc(capacity * sizeof *grown);
        for (uint32_t i = 0; i < r->write_count; i++) {
            grown[i] = *write_at(r, i);
        }
        free(r->writes);
        r->writes = grown;
        r->write_head = 0;
        r->write_capacity = capacity;
    }
    r->write_count++;
    *write_at(r, r->write_count - 1) = (struct raft_write){
        .index = index,
        .term = r->term,
        .commit = r->synced_hard_state.commit,
        .bytes = bytes,
    };
    r->write_bytes += bytes;
}

void raft_ready_truncated(struct raft *r, uint64_t index)
{
    for (uint32_t i = 0; i < r->write_count; i++) {
        struct raft_write *w = write_at(r, i);
        if (w->index >= index) {
            w->index = index ? index - 1 : 0;
        }
    }
}

bool raft_log_lags(const struct raft *r)
{
    const struct raft_log *l = &r->log;
    return l->stable < l->commit &&
           (l->last_conf_index > l->stable ||
            r->write_bytes >= r->config.unstable_bytes_max);
}

/* The index up to which entries may be applied. Entries wait until they are
 * durable on this member in three cases. After a conf change: a crash must not
 * undo a configuration by which majorities were counted. After a snapshot: the
 * caller writes and applies them only when it has installed the snapshot. When
 * the disk is far behind: the memory for unwritten effects is limited. */
static uint64_t appliable(const struct raft *r)
{
    const struct raft_log *l = &r->log;
    if (r->is_apply_paused) {
        return l->applying;
    }
    bool waits_for_disk = r->incoming.index != 0 || raft_log_lags(r);
    uint64_t index =
        waits_for_disk && l->stable < l->commit ? l->stable : l->commit;
    return index > l->applying ? index : l->applying;
}

static bool raft_ready_hard_state_differs(const struct raft *r,
                                          const struct raft_hard_state *h)
{
    return h->term != r->term || h->vote != r->vote ||
           h->commit != r->log.commit;
}

static bool vote_differs(const struct raft *r)
{
    return r->ready_hard_state.term != r->term ||
           r->ready_hard_state.vote != r->vote;
}

bool raft_has_ready(const struct raft *r)
{
    const struct raft_log *l = &r->log;
    return r->flush || r->incoming_new || r->state_count > 0 ||
           r->out[r->filling].count > 0 ||
           r->out_persist[r->filling].count > 0 ||
           l->persisting < raft_log_last(l) || appliable(r) > l->applying ||
           raft_ready_hard_state_differs(r, &r->ready_hard_state) ||
           raft_read_flushable(r) || r->witness.is_new;
}

static void hand_out_messages(struct raft *r, struct raft_ready *ready)
{
    uint32_t returned = r->filling;
    ready->messages = r->out[returned].items;
    ready->message_count = r->out[returned].count;
    ready->after_persist = r->out_persist[returned].items;
    ready->after_persist_count = r->out_persist[returned].count;
    ready->reads = r->states[returned];
    ready->read_count = r->state_count;
    r->filling = 1 - returned;
    r->out[r->filling].count = 0;
    r->out_persist[r->filling].count = 0;
    r->state_count = 0;
}

static void hand_out_entries(struct raft *r, struct raft_ready *ready)
{
    struct raft_log *l = &r->log;
    assert(l->persisting <= raft_log_last(l));
    ready->entry_count = raft_log_last(l) - l->persisting;
    if (ready->entry_count) {
        ready->entries = raft_log_at(l, l->persisting + 1);
        l->persisting = raft_log_last(l);
    }
    uint64_t count = appliable(r) - l->applying;
    ready->committed_count = count < COMMITTED_MAX ? count : COMMITTED_MAX;
    if (ready->committed_count) {
        ready->committed = raft_log_at(l, l->applying + 1);
        l->applying += ready->committed_count;
    }
}

static bool conf_change_committed(const struct raft *r)
{
    uint64_t index = r->log.last_conf_index;
    return index > r->synced_hard_state.commit && index <= r->log.commit &&
           !HAS_BUG(CONF_COMMIT_LOST);
}

/* When only the commit index has changed, the caller may skip the write; the
 * next necessary write includes it. A committed conf change must be written:
 * after a crash, a member without it would count majorities in the old
 * configuration, and might need the vote of a removed member. */
static void hand_out_hard_state(struct raft *r, struct raft_ready *ready)
{
    ready->must_sync = ready->entry_count > 0 || ready->snapshot ||
                       vote_differs(r) || conf_change_committed(r);
    ready->hard_state = (struct raft_hard_state){
        .term = r->term, .vote = r->vote, .commit = r->log.commit};
    ready->hard_state_changed = raft_ready_hard_state_differs(
        r, ready->must_sync ? &r->synced_hard_state : &r->ready_hard_state);
    r->ready_hard_state = ready->hard_state;
    if (ready->must_sync) {
        r->synced_hard_state = ready->hard_state;
    }
}

void raft_ready(struct raft *r, struct raft_ready *ret_ready)
{
    struct raft_ready ready = {0};
    raft_read_flush(r);
    if (r->flush) {
        raft_replication_flush(r);
    }
    if (r->incoming_new) {
        r->incoming_new = false;
        r->ready_snapshot = r->incoming;
        ready.snapshot = &r->ready_snapshot;
    }
    hand_out_entries(r, &ready);
    hand_out_hard_state(r, &ready);
    hand_out_messages(r, &ready);
    if (r->witness.is_new) {
        r->witness.is_new = false;
        r->ready_witness = r->witness.request;
        ready.witness = &r->ready_witness;
    }
    if (ready.hard_state_changed || ready.entry_count || ready.snapshot ||
        ready.after_persist_count) {
        uint64_t bytes = raft_entries_bytes(ready.entries, ready.entry_count) +
                         ready.entry_count * sizeof *ready.entries;
        push_write(r,
                   ready.entry_count ? r->log.persisting
                   : ready.snapshot  ? ready.snapshot->index
                                     : 0,
                   bytes);
    }
    *ret_ready = ready;
}

void raft_persisted(struct raft *r, uint64_t index, uint64_t term)
{
    struct raft_log *l = &r->log;
    assert(r->write_count > 0);
    struct raft_write w = *write_at(r, 0);
    assert(index >= w.index && (index != 0 || w.index == 0));
    (void)term;
    r->write_head = (r->write_head + 1) % r->write_capacity;
    r->write_count--;
    assert(r->write_bytes >= w.bytes);
    r->write_bytes -= w.bytes;
    assert(w.index <= raft_log_last(l));
    if (w.index > l->stable) {
        l->stable = w.index;
    }
    if (w.term == r->term) {
        raft_election_vote_persisted(r);
    }
    if (w.commit > r->durable_commit) {
        r->durable_commit = w.commit;
    }
    struct raft_peer *self = raft_progress_find(r, r->config.id);
    if (r->role == RAFT_LEADER && self && self->match < l->stable) {
        self->match = l->stable;
        raft_replication_commit(r);
    }
}

/* A follower that receives a snapshot needs the entries after it next. */
uint64_t raft_waited_for(const struct raft *r)
{
    uint64_t least = UINT64_MAX;
    for (uint32_t i = 0; r->role == RAFT_LEADER && i < r->peer_count; i++) {
        const struct raft_peer *p = &r->peers[i];
        if (p->id == r->config.id || !(p->recent_active || p->was_active)) {
            continue;
        }
        uint64_t index = p->state == RAFT_SNAPSHOT ? p->pending_snapshot
                         : p->state == RAFT_PROBE  ? p->next - 1
                         : p->match                ? p->match
                                                   : p->assumed_match;
        least = index < least ? index : least;
    }
    return least;
}

uint64_t raft_replicated_index(const struct raft *r)
{
    uint64_t least = raft_log_last(&r->log);
    for (uint32_t i = 0; i < r->peer_count; i++) {
        const struct raft_peer *p = &r->peers[i];
        least = p->id != r->config.id && p->match < least ? p->match : least;
    }
    return least;
}

/* Drops entries up to `end`, oldest first, until at most `bytes_max` remain. */
static void shrink_log(struct raft *r, uint64_t bytes_max, uint64_t end)
{
    struct raft_log *l = &r->log;
    uint64_t bytes = raft_log_memory(r);
    uint64_t drop = l->base_index;
    while (bytes > bytes_max && drop < end) {
        const struct bytes *data = raft_log_at(l, ++drop)->data;
        bytes -= (data ? data->size : 0) + r->config.entry_overhead_bytes;
    }
    if (drop > l->base_index) {
        raft_log_compact(l, drop);
    }
}

static void raft_trim_log(struct raft *r)
{
    uint64_t kept = raft_capped(r->config.log_bytes_max, r->log_bytes_cap / 2);
    if (kept == 0 || raft_log_memory(r) <= kept || r->incoming.index) {
        return;
    }
    uint64_t index = r->log.applied, waited_for = raft_waited_for(r);
    shrink_log(r, kept, waited_for < index ? waited_for : index);
    shrink_log(r, raft_capped(r->config.log_bytes_waited_max, r->log_bytes_cap),
               index);
}

void raft_applied(struct raft *r, uint64_t index)
{
    struct raft_log *l = &r->log;
    assert(index <= l->applying);
    if (index <= l->applied) {
        return;
    }
    l->applied = index;
    raft_election_applied(r);
    if (r->incoming.index && index >= r->incoming.index) {
        r->incoming.index = 0;
    }
    raft_trim_log(r);
}

void raft_cap_log(struct raft *r, uint64_t bytes)
{
    r->log_bytes_cap = bytes;
    raft_trim_log(r);
}

void raft_pause_apply(struct raft *r, bool is_paused)
{
    r->is_apply_paused = is_paused;
    if (is_paused && r->incoming.index == 0) {
        r->log.applying = r->log.applied;
    }
}

void raft_compact(struct raft *r, uint64_t index)
{
    uint64_t applied = r->log.applied;
    if (r->incoming.index == 0) {
        raft_log_compact(&r->log, index < applied ? index : applied);
    }
}
