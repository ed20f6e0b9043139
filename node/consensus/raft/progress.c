/*
 * The leader's replication progress for one follower, with flow control.
 *
 *            accepted                 rejected, unreachable
 *   PROBE --------------> REPLICATE -----------------------> PROBE
 *     |                                                        ^
 *     '- needs a snapshot -> SNAPSHOT -- arrived or failed ----'
 *
 * PROBE: one MSG_APP at a time; the next one follows the response to it or to
 * a heartbeat. REPLICATE: up to inflight_max unanswered MSG_APP, with up to
 * inflight_bytes_max. SNAPSHOT: no MSG_APP until the snapshot has arrived or
 * failed.
 */
#include <assert.h>
#include <stdlib.h>

#include "internal.h"

void raft_progress_init(struct raft_peer *p, uint64_t id, bool is_learner,
                        uint64_t next)
{
    *p = (struct raft_peer){.id = id,
                            .is_learner = is_learner,
                            .recent_active = true,
                            .must_send = true,
                            .next = next};
}

void raft_progress_release(struct raft_peer *p)
{
    free(p->inflight);
    p->inflight = NULL;
}

static void move_to(struct raft_peer *p, enum raft_progress_state state)
{
    p->state = state;
    p->paused = false;
    p->pending_snapshot = 0;
    p->inflight_head = 0;
    p->inflight_count = 0;
    p->inflight_bytes = 0;
    p->assumed_match = 0;
    p->sent_commit = 0;
}

void raft_progress_reset(struct raft_peer *p, uint64_t next)
{
    move_to(p, RAFT_PROBE);
    p->match = 0;
    p->next = next;
    p->recent_active = false;
    p->was_active = false;
    p->must_send = false;
    p->read_acked = 0;
}

void raft_progress_to_probe(struct raft_peer *p)
{
    uint64_t likely =
        p->state == RAFT_SNAPSHOT ? p->pending_snapshot : p->assumed_match;
    move_to(p, RAFT_PROBE);
    p->next = (p->match > likely ? p->match : likely) + 1;
}

void raft_progress_to_replicate(struct raft_peer *p)
{
    assert(p->state != RAFT_REPLICATE);
    move_to(p, RAFT_REPLICATE);
    p->next = p->match + 1;
}

void raft_progress_to_snapshot(struct raft_peer *p, uint64_t index)
{
    assert(p->state != RAFT_SNAPSHOT && index > 0);
    move_to(p, RAFT_SNAPSHOT);
    p->pending_snapshot = index;
}

bool raft_progress_blocked(const struct raft *r, const struct raft_peer *p)
{
    uint64_t bytes_max = r->config.inflight_bytes_max;
    switch (p->state) {
    case RAFT_PROBE:
        return p->paused;
    case RAFT_REPLICATE:
        return p->inflight_count >= r->config.inflight_max ||
               (bytes_max && p->inflight_bytes >= bytes_max);
    case RAFT_SNAPSHOT:
        break;
    }
    return true;
}

void raft_progress_sent(const struct raft *r, struct raft_peer *p,
                        const struct raft_message *m)
{
    uint32_t capacity = r->config.inflight_max;
    p->must_send = false;
    if (p->state == RAFT_PROBE) {
        p->paused = true;
        return;
    }
    assert(p->state == RAFT_REPLICATE);
    if (m->entry_count == 0) {
        return;
    }
    assert(p->inflight_count < capacity);
    if (p->inflight == NULL) {
        p->inflight = mem_alloc(capacity * sizeof *p->inflight);
    }
    struct raft_inflight sent = {
        .last = m->index + m->entry_count,
        .bytes = raft_entries_bytes(m->entries, m->entry_count),
    };
    p->inflight[(p->inflight_head + p->inflight_count++) % capacity] = sent;
    p->inflight_bytes += sent.bytes;
    p->next = sent.last + 1;
}

bool raft_progress_accepted(const struct raft *r, struct raft_peer *p,
                            uint64_t index)
{
    bool news = index > p->match;
    if (news) {
        p->match = index;
        p->stalled_ticks = 0;
        p->paused = false;
    }
    if (p->next <= index) {
        p->next = index + 1;
    }
    while (p->inflight_count && p->inflight[p->inflight_head].last <= index) {
        p->inflight_bytes -= p->inflight[p->inflight_head].bytes;
        p->inflight_head = (p->inflight_head + 1) % r->config.inflight_max;
        p->inflight_count--;
    }
    return news || (index == p->match && p->state == RAFT_PROBE);
}

bool raft_progress_rejected(struct raft_peer *p, uint64_t index, uint64_t hint)
{
    if (p->state == RAFT_REPLICATE) {
        if (index <= p->match) {
            return false; /* stale */
        }
        p->next = p->match + 1;
        return true;
    }
    if (p->next - 1 != index) {
        return false; /* stale: not the response to the current probe */
    }
    uint64_t next = index < hint + 1 ? index : hint + 1;
    p->next = next > p->match ? next : p->match + 1;
    p->paused = false;
    return true;
}

/* In the election that ends a record, the witness may vote before a slow member
 * has even received the request. That member has just passed a probe, and gets
 * the time to sync its vote and the first entry. */
static bool raft_progress_is_rejoining(const struct raft *r,
                                       const struct raft_peer *p)
{
    return r->term == r->renewed_term && p->match == 0;
}

bool raft_progress_is_stalled(const struct raft *r, const struct raft_peer *p)
{
    uint32_t syncs = raft_progress_is_rejoining(r, p) ? 2 : 1;
    return r->stall_ticks != 0 && p->stalled_ticks >= syncs * r->stall_ticks;
}

/* Heartbeats are acknowledged without a write, so a member whose disk hangs
 * still responds. Without a witness the leader could do nothing about it. */
bool raft_progress_has_failed(const struct raft *r, const struct raft_peer *p)
{
    bool is_awaited = raft_progress_is_rejoining(r, p) &&
                      p->silent_ticks < r->stall_ticks &&
                      !HAS_BUG(LIFE_SLOW_VOTER_FAILS);
    return (p->silent_ticks >= r->config.election_ticks && !is_awaited) ||
           (r->conf.witness != 0 && raft_progress_is_stalled(r, p) &&
            !HAS_BUG(LIFE_STALL_IGNORED));
}

struct raft_peer *raft_progress_find(const struct raft *r, uint64_t id)
{
    for (uint32_t i = 0; i < r->peer_count; i++) {
        if (r->peers[i].id == id) {
            return &r->peers[i];
        }
    }
    return NULL;
}
