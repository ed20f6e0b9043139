/*
 * A limit for the memory of responses that clients have not read yet, shared by
 * all connections of a process, on any thread. While it is exceeded, no large
 * read of keys begins or continues, so clients that read get their responses
 * later, and the connections with the largest unread output are closed if their
 * clients read too slowly. A single response may exceed the limit, but all
 * together have a ceiling, at which the one that grows fails.
 *
 * Connections, requests, calls, watches and writes have limits of their own,
 * which add up to more than the memory. So they are counted here too: they
 * lower the ceiling, and nothing large is accepted while the total is full.
 */
#ifndef BASE_UNREAD_H
#define BASE_UNREAD_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "bytes.h"

enum {
    /* A connection reports changes from this size on. */
    UNREAD_REPORT_BYTES = 16 << 10,
    /* Pause before a read that found no room is tried again. */
    UNREAD_RETRY_MS = 5,
    /* Above the limit, connections are checked in this interval, and closed if
     * their clients have read nothing in so many intervals. */
    UNREAD_CHECK_MS = 250,
    UNREAD_CHECKS_MAX = 4,
    /* While others wait for memory, a client must also read this fraction of
     * its responses in so many intervals, which is all of them in a minute. */
    UNREAD_SLOW_DIVISOR = 12,
    UNREAD_SLOW_CHECKS_MAX = 20,
    UNREAD_CEILING_FACTOR = 4, /* the ceiling as a multiple of the limit */
    UNREAD_VIEW_MS = 5000,     /* see `views_expire` */
};

struct unread {
    int64_t max;                 /* bytes; 0: no limit */
    atomic_int_least64_t used;   /* bytes that only one output queue has */
    atomic_int_least64_t shared; /* bytes that were passed to unread_share() */
    atomic_int_least64_t queued; /* the sum of all unread_conn.bytes */
    atomic_int_least64_t begun;  /* bytes of reads that are not complete */
    atomic_int_least64_t others; /* bytes that are not responses */
    atomic_uint_least32_t holders; /* connections with unread output */
    atomic_uint_least32_t waits;   /* counts unread_note_wait() */
    /* A read with a view keeps the store from reusing freed pages. While this
     * is true, such reads must give up their views after UNREAD_VIEW_MS. */
    atomic_bool views_expire;
};

/* Sets the limit to an eighth of the memory of this process. */
void unread_init(struct unread *u);

/* The memory of all unread responses. */
static inline int64_t unread_total(const struct unread *u)
{
    return atomic_load(&u->used) + atomic_load(&u->shared);
}

/* Whether a read may continue. `u` may be NULL here and below. */
static inline bool unread_has_room(const struct unread *u)
{
    return u == NULL || u->max == 0 || unread_total(u) <= u->max;
}

/* Whether another read may begin. */
static inline bool unread_may_begin(const struct unread *u)
{
    return u == NULL || u->max == 0 ||
           unread_total(u) + atomic_load(&u->begun) <= u->max;
}

/* Bytes that are left until the total is half a limit above the ceiling, which
 * is 9/16 of the memory; negative above that. */
static inline int64_t unread_spare(const struct unread *u)
{
    return u == NULL || u->max == 0
               ? INT64_MAX
               : UNREAD_CEILING_FACTOR * u->max + u->max / 2 -
                     atomic_load(&u->others) - unread_total(u) -
                     atomic_load(&u->begun);
}

/* Whether the total is above 5/8 of the memory, or would be with the least room
 * that responses have. */
static inline bool unread_is_full(const struct unread *u)
{
    return u && u->max &&
           (unread_spare(u) < -u->max / 2 ||
            atomic_load(&u->others) > u->max / 2 * 7);
}

/* Whether no event may be sent. This state is brief, because it closes the
 * connections with the most unread output. */
static inline bool unread_is_critical(const struct unread *u)
{
    return !unread_has_room(u) && unread_spare(u) < -u->max / 2;
}

/* Bytes that responses have left below their ceiling; negative above it. The
 * ceiling stays well above the limit, up to which no connection is closed. */
static inline int64_t unread_left(const struct unread *u)
{
    if (u == NULL || u->max == 0) {
        return INT64_MAX;
    }
    int64_t least = u->max / 2 * 3, most = UNREAD_CEILING_FACTOR * u->max;
    int64_t ceiling = most + u->max / 2 - atomic_load(&u->others);
    ceiling = ceiling > most ? most : ceiling < least ? least : ceiling;
    return ceiling - unread_total(u) - atomic_load(&u->begun);
}

/* Whether the responses take more than twice their limit. */
static inline bool unread_is_tight(const struct unread *u)
{
    return u && u->max && unread_total(u) > 2 * u->max;
}

static inline bool unread_views_expire(const struct unread *u)
{
    return u && atomic_load(&u->views_expire);
}

static inline bool unread_view_has_expired(const struct unread *u,
                                           uint64_t age_ms)
{
    return age_ms >= UNREAD_VIEW_MS && unread_views_expire(u);
}

/* Adds what a read holds that is not complete; at its end with a minus sign. */
static inline void unread_count_read(struct unread *u, int64_t bytes)
{
    if (u) {
        atomic_fetch_add(&u->begun, bytes);
    }
}

/* Adds responses that are on their way to a connection inside this process. */
static inline void unread_count_used(struct unread *u, int64_t bytes)
{
    if (u && bytes) {
        atomic_fetch_add(&u->used, bytes);
    }
}

/* Call when `b` enters an output queue. It counts once until it has left all
 * queues, because the slowest reader keeps all of it in memory. */
static inline void unread_share(struct unread *u, struct bytes *b)
{
    if (u && atomic_fetch_add(&b->queues, 1) == 0) {
        atomic_fetch_add(&u->shared, b->size);
    }
}

static inline void unread_unshare(struct unread *u, struct bytes *b)
{
    if (u && atomic_fetch_sub(&b->queues, 1) == 1) {
        atomic_fetch_sub(&u->shared, b->size);
    }
}

/* Adds memory that is not a response; with a minus sign when it is freed. */
static inline void unread_count_others(struct unread *u, int64_t bytes)
{
    if (u && bytes) {
        atomic_fetch_add(&u->others, bytes);
    }
}

/* Call at least every UNREAD_CHECK_MS while a request waits for memory. */
static inline void unread_note_wait(struct unread *u)
{
    if (u) {
        atomic_fetch_add(&u->waits, 1);
    }
}

/* The unread output of one connection. */
struct unread_conn {
    size_t bytes;
    size_t shared; /* the part of `bytes` that unread_share() has counted */
    size_t reported, reported_own;
    /* For unread_is_stalled(): */
    uint64_t read_before, read_before_slow;
    uint32_t stalled, slow, critical, waits_before;
};

/* Reports the connection's bytes if they have changed much. */
void unread_report(struct unread *u, struct unread_conn *c);
/* Call every UNREAD_CHECK_MS while there is no room. `read`: a counter of the
 * bytes that the client has read. True: the connection has at least the average
 * of all, and its client reads too slowly or memory stays critical. In that
 * state, clients that do not read go first, even with half of the average. */
bool unread_is_stalled(const struct unread *u, struct unread_conn *c,
                       uint64_t read);
/* Logs that a connection is closed because of unread_is_stalled(). */
void unread_log_closed(const struct unread *u, const char *client,
                       size_t bytes);

#endif
