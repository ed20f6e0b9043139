/*
 * The window: the proposals of this member that are on their way into the log.
 * It closes before they would overflow the 64 MiB of the stream to the leader,
 * the leader's 128 MiB of uncommitted entries, or an etcd leader's queue of
 * 4,096.
 *
 * Nothing can pass an entry that is in the log, so a backlog has to wait in the
 * fair queue instead. The window therefore holds only about what was applied in
 * the last quarter of a request timeout, its period. It doubles with each round
 * that fills it, like TCP's.
 *
 * Nothing reports that a proposal was lost, so a closed window still admits a
 * probe now and then. When an entry is applied, all earlier ones leave the
 * window too.
 */
#include "base/admission/thresholds.h"
#include "base/minmax.h"
#include "internal.h"

bool replica_window_is_open(const struct replica *r)
{
    const struct replica_window *w = &r->window;
    return (w->count < ADMIT_WINDOW_ENTRIES && w->bytes < w->bytes_max) ||
           r->now_ms >= w->entered_ms + ADMIT_WINDOW_PROBE_MS;
}

/* With slow disks or distant members, the rounds that a window needs to grow
 * would take too long, so it stays larger. A round trip counts less than a
 * sync, because the queue of a narrow link lengthens it too. */
void replica_window_resize(struct replica *r)
{
    struct replica_window *w = &r->window;
    const struct raft_conf_state *conf = raft_conf(r->raft);
    uint64_t period_ms =
        r->config.request_timeout_ms / ADMIT_WINDOW_PERIOD_DIVISOR;
    uint64_t least = ADMIT_WINDOW_MIN_BYTES;
    for (uint32_t i = 0; i < conf->voter_count; i++) {
        const struct health_member *m =
            health_member(r->health, conf->voters[i]);
        uint64_t ms = m ? m->fsync_now_us / 1000 +
                              m->rtt_median_ms / ADMIT_WINDOW_RTT_DIVISOR
                        : 0;
        least = max_u64(least,
                        ms * ADMIT_WINDOW_BYTES / ADMIT_WINDOW_FULL_DELAY_MS);
    }
    uint64_t kept =
        w->bytes_max * period_ms / (period_ms + r->now_ms - w->resized_ms);
    w->bytes_max = min_u64(max_u64(kept, least), ADMIT_WINDOW_BYTES);
    w->resized_ms = r->now_ms;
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
    raft_cap_uncommitted(r->raft, is_late ? ADMIT_LATE_UNCOMMITTED_BYTES : 0);
    replica_window_resize(r);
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
    r->window.bytes_max =
        min_u64(r->window.bytes_max + applied->size, ADMIT_WINDOW_BYTES);
    while (!list_empty(&applied->in_window)) {
        replica_window_leave(r,
                             container_of(r->window.proposals.next,
                                          struct replica_proposal, in_window));
    }
}
