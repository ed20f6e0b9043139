/* Which member is slow, why, and how slow. */
#include <inttypes.h>

#include "internal.h"

enum health_cause health_cause(const struct health *h, uint64_t id,
                               uint64_t *ret_us)
{
    const struct health_member *m = health_member(h, id);
    const struct health_member *leader = health_member(h, h->leader);
    *ret_us = 0;
    if (m == NULL) {
        return HEALTH_CAUSE_NONE;
    }
    if (m->is_disk_slow) {
        /* A disk counts as slow for some seconds after its last slow sync. */
        *ret_us = m->fsync_now_us >= HEALTH_FSYNC_SLOW_US ? m->fsync_now_us
                                                          : m->fsync_worst_us;
        return HEALTH_CAUSE_DISK;
    }
    if (m->stall_worst_ms >= HEALTH_STALL_SLOW_MS) {
        *ret_us = 1000 * (uint64_t)m->stall_worst_ms;
        return HEALTH_CAUSE_STALL;
    }
    /* Only the leader measures round trips, so without its reports this member
     * would keep the last figures indefinitely. */
    if (leader == NULL) {
        return HEALTH_CAUSE_NONE;
    }
    /* A round trip includes the stalls at both of its ends. */
    uint64_t explained_ms =
        (uint64_t)m->rtt_median_ms + m->stall_worst_ms + leader->stall_worst_ms;
    if (m->rtt_worst_ms >= explained_ms + HEALTH_STALL_SLOW_MS) {
        *ret_us = 1000 * (uint64_t)m->rtt_worst_ms;
        return HEALTH_CAUSE_NETWORK;
    }
    return HEALTH_CAUSE_NONE;
}

static void cause_append_us(struct buf *out, uint64_t us)
{
    if (us < 1000) {
        buf_printf(out, "%.1f ms", (double)us / 1e3);
    } else if (us < 1000000) {
        buf_printf(out, "%" PRIu64 " ms", us / 1000);
    } else {
        buf_printf(out, "%.1f s", (double)us / 1e6);
    }
}

/* The other member with the fastest disk; NULL: none has figures. */
static const struct health_member *cause_fastest_disk(const struct health *h,
                                                      uint64_t except)
{
    const struct raft_conf_state *conf = raft_conf(h->raft);
    const struct health_member *best = NULL;
    for (uint32_t i = 0; i < conf->voter_count; i++) {
        const struct health_member *m = health_member(h, conf->voters[i]);
        if (m && m->id != except && m->fsync_worst_us &&
            (best == NULL || health_fsync_us(m) < health_fsync_us(best))) {
            best = m;
        }
    }
    return best;
}

void health_describe(const struct health *h, uint64_t id,
                     const char *(*name_of)(void *ctx, uint64_t id), void *ctx,
                     struct buf *out)
{
    const struct health_transfer *transfer = &h->leadership.transfer;
    const struct health_member *m = health_member(h, id);
    const struct health_member *fastest = cause_fastest_disk(h, id);
    uint64_t us;
    switch (health_cause(h, id, &us)) {
    case HEALTH_CAUSE_DISK:
        buf_printf(out, "%s: fsync %s ", name_of(ctx, id),
                   us == m->fsync_now_us ? "takes" : "took up to");
        cause_append_us(out, us);
        if (fastest) {
            buf_printf(out, ", %s: ", name_of(ctx, fastest->id));
            cause_append_us(out, health_fsync_us(fastest));
        }
        if (transfer->from == id && transfer->to == h->leader &&
            transfer->reason == HEALTH_REASON_DISK) {
            buf_printf(out, "; leadership moved to %s",
                       name_of(ctx, h->leader));
        }
        break;
    case HEALTH_CAUSE_STALL:
        buf_printf(out, "%s: the event loop stalled for ", name_of(ctx, id));
        cause_append_us(out, us);
        buf_append_str(out, " in the last minute");
        break;
    case HEALTH_CAUSE_NETWORK:
        buf_printf(out, "%s: a round trip from the leader took ",
                   name_of(ctx, id));
        cause_append_us(out, us);
        buf_printf(out, " in the last minute, usually %" PRIu32 " ms",
                   m->rtt_median_ms);
        break;
    case HEALTH_CAUSE_NONE:
    case HEALTH_CAUSES:
        break;
    }
}
