/*
 * The window: the proposals of this member that are on their way into the log.
 * It closes before they would overflow the 64 MiB of the stream to the leader,
 * the leader's 128 MiB of uncommitted entries, or an etcd leader's queue of
 * 4,096.
 *
 * Nothing reports that a proposal was lost, so a closed window still admits a
 * probe now and then. When an entry is applied, all earlier ones leave the
 * window too.
 */
#include "base/admission/thresholds.h"
#include "internal.h"

bool replica_window_is_open(const struct replica *r)
{
    const struct replica_window *w = &r->window;
    return (w->count < ADMIT_WINDOW_ENTRIES && w->bytes < ADMIT_WINDOW_BYTES) ||
           r->now_ms >= w->entered_ms + ADMIT_WINDOW_PROBE_MS;
}

/* A proposal that times out leaves the window, but stays in the log. So while
 * commits take longer than that, a leader accepts only a small backlog, or the
 * clients' retries would fill its memory. */
void replica_window_tick(struct replica *r)
{
    struct replica_window *w = &r->window;
    if (r->status.role != RAFT_LEADER || r->status.commit >= w->timed_index) {
        w->timed_index = r->status.last_index;
        w->timed_ms = r->now_ms;
    }
    bool is_late = r->now_ms - w->timed_ms >= r->config.request_timeout_ms;
    raft_cap_uncommitted(r->raft, is_late ? ADMIT_LARGE_BYTES : 0);
}

void replica_window_enter(struct replica *r, struct replica_proposal *p)
{
    struct replica_window *w = &r->window;
    p->size = p->data ? (uint32_t)p->data->size : 0;
    list_append(&w->proposals, &p->in_window);
    w->count++;
    w->bytes += p->size;
    w->entered_ms = r->now_ms;
}

void replica_window_leave(struct replica *r, struct replica_proposal *p)
{
    if (!list_empty(&p->in_window)) {
        list_remove(&p->in_window);
        r->window.count--;
        r->window.bytes -= p->size;
    }
}

void replica_window_replace(struct replica_proposal *p,
                            struct replica_proposal *successor)
{
    successor->size = p->size;
    list_init(&successor->in_window);
    if (!list_empty(&p->in_window)) {
        list_append(&p->in_window, &successor->in_window);
        list_remove(&p->in_window);
    }
}

void replica_window_advance(struct replica *r,
                            const struct replica_proposal *applied)
{
    while (!list_empty(&applied->in_window)) {
        replica_window_leave(r,
                             container_of(r->window.proposals.next,
                                          struct replica_proposal, in_window));
    }
}
