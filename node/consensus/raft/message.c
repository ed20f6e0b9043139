/* Queues outgoing messages until raft_ready() hands them out. */
#include <assert.h>
#include <stdlib.h>

#include "base/array.h"
#include "internal.h"

void raft_message_release(struct raft_message *m)
{
    for (uint32_t i = 0; i < m->entry_count; i++) {
        bytes_unref(m->entries[i].data);
    }
    free(m->entries);
    bytes_unref(m->context);
    bytes_unref(m->health);
    bytes_unref(m->lineage);
    bytes_unref(m->snapshot_data);
    free(m->snapshot);
    m->entry_count = 0;
    m->entries = NULL;
    m->context = NULL;
    m->health = NULL;
    m->lineage = NULL;
    m->snapshot = NULL;
    m->snapshot_data = NULL;
}

static void raft_message_push(struct raft *r, struct raft_messages *q,
                              const struct raft_message *m)
{
    assert(m->to != 0 && m->to != r->config.id);
    ARRAY_RESERVE(q->items, q->capacity, q->count + 1, 8);
    struct raft_message *copy = &q->items[q->count++];
    *copy = *m;
    if (copy->from == 0) {
        copy->from = r->config.id;
    }
}

void raft_message_send(struct raft *r, const struct raft_message *m)
{
    raft_message_push(r, &r->out[r->filling], m);
}

void raft_message_forward(struct raft *r, struct raft_message *m)
{
    struct raft_message on = *m;
    on.to = r->leader;
    raft_message_send(r, &on);
    *m = (struct raft_message){0};
}

/* Acknowledgements are cumulative: if the last queued message is one to the
 * same leader, its index is raised and `m` need not be queued. */
static bool merge_acknowledgement(struct raft_messages *q,
                                  const struct raft_message *m)
{
    struct raft_message *last = q->count ? &q->items[q->count - 1] : NULL;
    if (last == NULL || m->type != RAFT_MSG_APP_RESP || last->type != m->type ||
        last->to != m->to || last->term != m->term) {
        return false;
    }
    if (last->index < m->index) {
        last->index = m->index;
    }
    return true;
}

void raft_message_send_persisted(struct raft *r, const struct raft_message *m)
{
    struct raft_messages *q = &r->out_persist[r->filling];
    if (HAS_BUG(EARLY_ACK)) {
        q = &r->out[r->filling];
    }
    if (!merge_acknowledgement(q, m)) {
        raft_message_push(r, q, m);
    }
}

void raft_message_queue_release(struct raft_messages *q)
{
    for (uint32_t i = 0; i < q->count; i++) {
        raft_message_release(&q->items[i]);
    }
    free(q->items);
    *q = (struct raft_messages){0};
}

bool raft_message_is_remote(enum raft_message_type type)
{
    switch (type) {
    case RAFT_MSG_PROP:
    case RAFT_MSG_APP:
    case RAFT_MSG_APP_RESP:
    case RAFT_MSG_VOTE:
    case RAFT_MSG_VOTE_RESP:
    case RAFT_MSG_SNAP:
    case RAFT_MSG_HEARTBEAT:
    case RAFT_MSG_HEARTBEAT_RESP:
    case RAFT_MSG_TRANSFER_LEADER:
    case RAFT_MSG_TIMEOUT_NOW:
    case RAFT_MSG_READ_INDEX:
    case RAFT_MSG_READ_INDEX_RESP:
    case RAFT_MSG_PRE_VOTE:
    case RAFT_MSG_PRE_VOTE_RESP:
        return true;
    case RAFT_MSG_HUP:
    case RAFT_MSG_BEAT:
    case RAFT_MSG_UNREACHABLE:
    case RAFT_MSG_SNAP_STATUS:
    case RAFT_MSG_CHECK_QUORUM:
        break;
    }
    return false;
}
