/*
 * Read index (dissertation 6.4). The leader records its commit index, sends a
 * round of heartbeats, and serves the read once a majority has responded,
 * which confirms that it still leads. All requests before one raft_ready()
 * share a round. The heartbeats' context is the number of the round, and a
 * response to a later round confirms the earlier ones as well.
 *
 * The round only has to show that a majority was still in the leader's term
 * after the read began: no later leader can then have committed anything before
 * it. A follower's request that carries the term shows this for the follower.
 * So if these two members are a majority, the leader responds without a round.
 */
#include <assert.h>
#include <inttypes.h>
#include <string.h>

#include "base/array.h"
#include "base/endian.h"
#include "base/err.h"
#include "internal.h"

static void push_state(struct raft *r, uint64_t index, uint64_t request)
{
    uint32_t at = r->filling;
    ARRAY_RESERVE(r->states[at], r->state_capacity[at], r->state_count + 1, 8);
    r->states[at][r->state_count++] =
        (struct raft_read_state){.index = index, .request = request};
}

/* Takes over `data` when it returns 0. */
int raft_read_add(struct raft *r, uint64_t from, uint64_t request,
                  struct bytes *data)
{
    assert(r->role == RAFT_LEADER);
    if (r->read_count == RAFT_READS_MAX || r->leaving) {
        return ERR_AGAIN;
    }
    ARRAY_RESERVE(r->reads, r->read_capacity, r->read_count + 1, 8);
    r->reads[r->read_count++] =
        (struct raft_read){.from = from, .request = request, .data = data};
    r->reads_without_round++;
    return 0;
}

static void raft_read_respond(struct raft *r, struct raft_read *rd)
{
    assert(r->role == RAFT_LEADER);
    assert(rd->index <= r->log.commit);
    if (rd->from == r->config.id) {
        push_state(r, rd->index, rd->request);
        return;
    }
    struct raft_message m = {
        .type = RAFT_MSG_READ_INDEX_RESP,
        .to = rd->from,
        .term = r->term,
        .index = rd->index,
        .entry_count = 1,
        .entries = mem_zalloc(sizeof *m.entries),
    };
    m.entries[0].data = rd->data;
    rd->data = NULL;
    raft_message_send(r, &m);
}

static void remove_first(struct raft *r, uint32_t count)
{
    assert(count <= r->read_count);
    for (uint32_t i = 0; i < count; i++) {
        bytes_unref(r->reads[i].data);
    }
    r->read_count -= count;
    if (count && r->read_count) {
        memmove(r->reads, r->reads + count, r->read_count * sizeof *r->reads);
    }
}

void raft_read_drop_all(struct raft *r)
{
    remove_first(r, r->read_count);
    r->reads_without_round = 0;
}

void raft_read_confirm(struct raft *r)
{
    if (r->read_count == r->reads_without_round) {
        return;
    }
    uint64_t confirmed =
        HAS_BUG(READ_ALONE) ? r->read_round : raft_quorum_read(r);
    uint32_t done = 0;
    while (done < r->read_count && r->reads[done].round != 0 &&
           r->reads[done].round <= confirmed) {
        raft_read_respond(r, &r->reads[done]);
        done++;
    }
    remove_first(r, done);
}

/* Until an entry of its own term is committed, a leader's commit index may be
 * lower than that of an earlier leader, whose clients have already seen later
 * writes. */
static bool raft_read_knows_commit(const struct raft *r)
{
    return r->log.commit >= r->term_first_index || HAS_BUG(READ_BEFORE_TERM);
}

bool raft_read_flushable(const struct raft *r)
{
    return r->reads_without_round > 0 && r->role == RAFT_LEADER &&
           raft_read_knows_commit(r);
}

void raft_read_flush(struct raft *r)
{
    if (!raft_read_flushable(r)) {
        return;
    }
    r->read_round++;
    for (uint32_t i = r->read_count - r->reads_without_round; i < r->read_count;
         i++) {
        r->reads[i].round = r->read_round;
        r->reads[i].index = r->log.commit;
    }
    r->reads_without_round = 0;
    raft_read_confirm(r); /* completes immediately if this is the only voter */
    if (r->read_count > 0) {
        raft_replication_send_heartbeats(r);
    }
}

struct bytes *raft_read_context(const struct raft *r)
{
    if (r->read_count == r->reads_without_round) {
        return NULL;
    }
    struct bytes *context = bytes_new(sizeof r->read_round);
    put_le64(context->data, r->read_round);
    return context;
}

void raft_read_heartbeat_answered(struct raft *r, const struct raft_message *m)
{
    if (m->context == NULL || m->context->size < sizeof(uint64_t)) {
        return;
    }
    struct raft_peer *p = raft_progress_find(r, m->from);
    uint64_t round = get_le64(m->context->data);
    if (round <= p->read_acked || round > r->read_round) {
        return;
    }
    p->read_acked = round;
    raft_read_confirm(r);
}

/* After volumes were reverted, a term can have a leader on each branch. The
 * follower is on this one if it has the term's first entry. */
static bool raft_read_needs_no_round(const struct raft *r,
                                     const struct raft_message *m,
                                     const struct raft_peer *p)
{
    return m->term == r->term && p->match >= r->term_first_index &&
           !r->leaving && raft_read_knows_commit(r) &&
           raft_quorum_with(r, p->id);
}

/* MSG_READ_INDEX from a follower. A member that does not lead forwards it. */
int raft_read_requested(struct raft *r, struct raft_message *m)
{
    if (r->role == RAFT_LEADER) {
        if (m->entry_count != 1) {
            return ERR_PROTOCOL;
        }
        /* Only a member can show that it is on this leader's branch. */
        const struct raft_peer *p = raft_progress_find(r, m->from);
        if (p == NULL) {
            return ERR_DROPPED;
        }
        if (raft_read_needs_no_round(r, m, p)) {
            raft_read_respond(
                r, &(struct raft_read){.index = r->log.commit,
                                       .from = m->from,
                                       .data = bytes_ref(m->entries[0].data)});
            return 0;
        }
        int err = raft_read_add(r, m->from, 0, m->entries[0].data);
        if (err == 0) {
            m->entries[0].data = NULL;
        }
        return err;
    }
    /* etcd panics when it has to forward a request that has a term. */
    if (r->leader == 0 || r->leader == m->from || m->term != 0) {
        raft_note(r,
                  "%" PRIx64 " no leader at term %" PRIu64
                  "; dropping index reading msg",
                  r->config.id, r->term);
        return ERR_DROPPED;
    }
    raft_message_forward(r, m);
    return 0;
}

int raft_read_index(struct raft *r, uint64_t request)
{
    if (r->role == RAFT_LEADER) {
        return raft_read_add(r, r->config.id, request, NULL);
    }
    if (r->leader == 0) {
        return ERR_NO_LEADER;
    }
    struct raft_message m = {
        .type = RAFT_MSG_READ_INDEX,
        .to = r->leader,
        /* An etcd leader, which writes no epoch, expects no term. */
        .term = lineage_epoch_id(&r->log.lineage, r->term) ? r->term : 0,
        .entry_count = 1,
        .entries = mem_zalloc(sizeof *m.entries),
    };
    m.entries[0].data = bytes_new(sizeof request);
    put_be64(m.entries[0].data->data, request);
    raft_message_send(r, &m);
    return 0;
}

/* The context is the request number that raft_read_index() has sent. */
void raft_read_answered(struct raft *r, const struct raft_message *m)
{
    if (m->entry_count != 1 || m->entries[0].data == NULL ||
        m->entries[0].data->size != sizeof(uint64_t)) {
        return;
    }
    /* A read index is an entry of the leader's term. If the entries committed
     * here reach it and end in an earlier term, they are not the leader's. */
    if (m->index <= r->log.commit && raft_term_at(r, r->log.commit) < r->term &&
        !HAS_BUG(LIFE_CONTRADICTION_IGNORED) && !HAS_BUG(READ_BEFORE_TERM)) {
        return;
    }
    push_state(r, m->index, get_be64(m->entries[0].data->data));
}
