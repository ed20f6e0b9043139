/* The limit for unread responses. */
#include "unread.h"

#include <stdlib.h>

#include "log.h"
#include "machine.h"

void unread_init(struct unread *u)
{
    *u = (struct unread){.max = (int64_t)(machine_memory_bytes() / 8)};
}

void unread_report(struct unread *u, struct unread_conn *c)
{
    int64_t more = (int64_t)c->bytes - (int64_t)c->reported;
    int64_t own = (int64_t)(c->bytes - c->shared) - (int64_t)c->reported_own;
    bool is_small =
        llabs(more) < UNREAD_REPORT_BYTES && llabs(own) < UNREAD_REPORT_BYTES;
    if (u == NULL || (is_small && (c->bytes || !c->reported))) {
        return;
    }
    if (c->reported == 0) {
        atomic_fetch_add(&u->holders, 1);
    } else if (c->bytes == 0) {
        atomic_fetch_sub(&u->holders, 1);
    }
    atomic_fetch_add(&u->used, own);
    atomic_fetch_add(&u->queued, more);
    c->reported = c->bytes;
    c->reported_own = c->bytes - c->shared;
}

bool unread_is_stalled(const struct unread *u, struct unread_conn *c,
                       uint64_t read)
{
    uint32_t holders = atomic_load(&u->holders);
    bool is_reading = c->reported == 0 || read != c->read_before;
    c->read_before = read;
    c->stalled = is_reading ? 0 : c->stalled + 1;
    uint32_t waits = atomic_load(&u->waits);
    bool is_slow =
        waits != c->waits_before &&
        read - c->read_before_slow < c->reported / UNREAD_SLOW_DIVISOR;
    c->waits_before = waits;
    c->read_before_slow = is_slow ? c->read_before_slow : read;
    c->slow = is_slow ? c->slow + 1 : 0;
    c->critical = c->reported && unread_is_critical(u) ? c->critical + 1 : 0;
    int64_t sum = (int64_t)c->reported * holders, all = atomic_load(&u->queued);
    /* At the first check without progress, the response may just have come. */
    if (c->critical && c->stalled > 1) {
        return 2 * sum >= all;
    }
    /* Streams that wait for memory may raise the average of `queued` with
     * events that they share, and are never closed for it. */
    int64_t used = atomic_load(&u->used);
    bool is_large = sum >= all || (used > u->max &&
                                   (int64_t)c->reported_own * holders >= used);
    return is_large && (c->stalled >= UNREAD_CHECKS_MAX ||
                        c->critical > UNREAD_CHECKS_MAX ||
                        c->slow >= UNREAD_SLOW_CHECKS_MAX);
}

void unread_log_closed(const struct unread *u, const char *client, size_t bytes)
{
    log_warn(
        "closing the connection of a client that reads its responses too "
        "slowly, because the total size of unread responses exceeds the limit",
        LOG_STR("client", client), LOG_UINT("unread-bytes", bytes),
        LOG_INT("limit", u->max));
}
