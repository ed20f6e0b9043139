/*
 * Proposals of other members that Raft would drop, so that their clients would
 * wait for the request timeout. They have not been appended anywhere, so they
 * may be passed on later. Two kinds wait:
 *   - Those that arrive while leadership changes go to the next leader. One
 *     with a term waits only for the end of a transfer that fails; in a new
 *     term its proposer repeats it.
 *   - Conf changes wait until the leader can accept one.
 * Each has one deadline from its arrival on, since an entry must not take
 * effect after its client was told that the request has timed out.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/bug.h"
#include "internal.h"

enum { HELD_BYTES_MAX = 32 << 20 };

struct held_proposal {
    struct list link;
    uint64_t deadline_ms;
    uint64_t bytes;
    struct raft_message message;
};

static void replica_held_note(struct replica *r, const struct raft_message *m,
                              const char *fate)
{
    if (r->config.raft.has_debug_notes) {
        char text[160];
        snprintf(text, sizeof text, "a proposal from %" PRIx64 " %s", m->from,
                 fate);
        r->callbacks.note(r->callbacks.ctx, true, text);
    }
}

static bool replica_held_lacks_leader(const struct raft_status *now)
{
    return now->leader == 0 || now->transferee != 0;
}

static bool replica_held_has_waiting_change(struct replica *r,
                                            const struct raft_message *m)
{
    for (uint32_t i = 0; i < m->entry_count; i++) {
        if (m->entries[i].type != RAFT_ENTRY_NORMAL &&
            replica_change_waits(r, m->entries[i].data)) {
            return true;
        }
    }
    return false;
}

void replica_held_step(struct replica *r, struct raft_message *m)
{
    const struct raft_status *now = replica_status(r);
    struct list *queue;
    if (replica_held_lacks_leader(now) || now->leader == m->from) {
        queue = &r->held_proposals;
    } else if (replica_held_has_waiting_change(r, m)) {
        queue = &r->held_changes;
    } else {
        raft_step(r->raft, m);
        return;
    }
    uint64_t bytes = raft_entries_bytes(m->entries, m->entry_count) +
                     m->entry_count * sizeof *m->entries +
                     sizeof(struct held_proposal);
    if (r->stopping || r->held_bytes + bytes > HELD_BYTES_MAX) {
        replica_held_note(r, m,
                          r->stopping
                              ? "was dropped: this member is shutting down"
                              : "was dropped: too many proposals are waiting");
        raft_message_release(m);
        return;
    }
    replica_held_note(r, m,
                      queue == &r->held_changes
                          ? "is waiting until a conf change is possible"
                          : "is waiting for the next leader");
    struct held_proposal *p = mem_alloc(sizeof *p);
    p->deadline_ms = queue == &r->held_changes && HAS_BUG(LIFE_NO_DEADLINE)
                         ? UINT64_MAX
                         : r->now_ms + r->config.request_timeout_ms / 2;
    p->bytes = bytes;
    p->message = *m;
    *m = (struct raft_message){0};
    r->held_bytes += bytes;
    list_append(queue, &p->link);
}

/* Handles the proposals of a queue in order, until one has to wait. */
static void replica_held_release_queue(struct replica *r, struct list *queue)
{
    while (!list_empty(queue)) {
        struct held_proposal *p =
            container_of(queue->next, struct held_proposal, link);
        const struct raft_status *now = replica_status(r);
        bool is_outdated = p->message.term && p->message.term != now->term;
        if (r->stopping || r->now_ms >= p->deadline_ms || is_outdated) {
            replica_held_note(r, &p->message,
                              is_outdated ? "was dropped: its term has ended"
                              : r->stopping
                                  ? "was dropped: this member is shutting down"
                                  : "was dropped: its deadline has passed");
            raft_message_release(&p->message);
        } else if (replica_held_lacks_leader(now)) {
            return;
        } else if (now->leader == p->message.from) {
            /* A member rejects messages that name it as their sender. */
            p->message.from = now->id;
            p->message.to = now->leader;
            r->callbacks.send(r->callbacks.ctx, &p->message, 1);
        } else if (!replica_held_has_waiting_change(r, &p->message)) {
            raft_step(r->raft, &p->message);
        } else if (queue == &r->held_changes) {
            return;
        } else { /* the proposals behind it need not wait */
            list_remove(&p->link);
            list_append(&r->held_changes, &p->link);
            continue;
        }
        r->held_bytes -= p->bytes;
        list_remove(&p->link);
        free(p);
    }
}

void replica_held_release(struct replica *r)
{
    replica_held_release_queue(r, &r->held_proposals);
    replica_held_release_queue(r, &r->held_changes);
}
