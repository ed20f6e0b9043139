/*
 * Proposals of other members that arrive while leadership changes. Raft would
 * drop them, and their clients would wait for the request timeout. They have
 * not been appended anywhere, so they may go to the next leader. A proposal
 * with a term waits only for the end of a transfer that fails; in a new term
 * its proposer repeats it.
 */
#include <stdlib.h>

#include "internal.h"

enum { HELD_BYTES_MAX = 32 << 20 };

struct held_proposal {
    struct list link;
    uint64_t deadline_ms;
    uint64_t bytes;
    struct raft_message message;
};

static bool replica_held_must_wait(const struct raft_status *now)
{
    return now->leader == 0 || now->transferee != 0;
}

bool replica_held_add(struct replica *r, struct raft_message *m)
{
    const struct raft_status *now = replica_status(r);
    if (!replica_held_must_wait(now) && now->leader != m->from) {
        return false;
    }
    uint64_t bytes = raft_entries_bytes(m->entries, m->entry_count) +
                     m->entry_count * sizeof *m->entries +
                     sizeof(struct held_proposal);
    if (r->stopping || r->held_bytes + bytes > HELD_BYTES_MAX) {
        return false;
    }
    struct held_proposal *p = mem_alloc(sizeof *p);
    /* An entry should not take effect long after its client has given up. */
    p->deadline_ms = r->now_ms + r->config.request_timeout_ms / 2;
    p->bytes = bytes;
    p->message = *m;
    *m = (struct raft_message){0};
    r->held_bytes += bytes;
    list_append(&r->held_proposals, &p->link);
    return true;
}

void replica_held_release(struct replica *r)
{
    while (!list_empty(&r->held_proposals)) {
        struct held_proposal *p =
            container_of(r->held_proposals.next, struct held_proposal, link);
        const struct raft_status *now = replica_status(r);
        bool is_outdated = p->message.term && p->message.term != now->term;
        if (r->stopping || r->now_ms >= p->deadline_ms || is_outdated) {
            raft_message_release(&p->message);
        } else if (replica_held_must_wait(now)) {
            return;
        } else if (now->leader == p->message.from) {
            /* A member refuses messages that name it as their sender. */
            p->message.from = now->id;
            p->message.to = now->leader;
            r->callbacks.send(r->callbacks.ctx, &p->message, 1);
        } else {
            replica_step_proposal(r, &p->message);
        }
        r->held_bytes -= p->bytes;
        list_remove(&p->link);
        free(p);
    }
}
