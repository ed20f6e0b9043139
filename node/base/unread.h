/*
 * Decides what has to wait or fail for lack of memory, for all connections of a
 * process, on any thread.
 *
 * The decisions follow the memory that is really free (heap.h). As it runs low,
 * large reads wait for clients to read earlier responses, and clients that keep
 * them waiting are disconnected. Then new watches and connections are rejected,
 * then large requests, and finally small ones.
 *
 * Once the operator has set a limit, the process is *strict*: each use of
 * memory also has a fixed budget, so that one tenant leaves room for the
 * others. The budgets add up to more than the memory, so their total is limited
 * too.
 */
#ifndef BASE_UNREAD_H
#define BASE_UNREAD_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "bytes.h"
#include "refusal.h"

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
    /* Responses may always use this fraction of `max`. */
    UNREAD_GRANTED_DIVISOR = 4,
    /* Smaller allocations fit into the reserve of heap.h, and need no check. */
    UNREAD_LARGE_BYTES = 4 << 20,
};

struct unread {
    /* An eighth of the memory: the budget for unread responses, and the unit of
     * the other thresholds. 0: nothing is limited. */
    int64_t max;
    /* heap_free_bytes(). NULL: the memory cannot be measured, so the process is
     * always strict. */
    int64_t (*measure)(int64_t wanted);
    atomic_bool has_limits; /* The operator has set a limit. */
    /* Admitted writes will allocate this much when they are applied. */
    atomic_int_least64_t promised;
    /* The announced size of the large requests that may arrive now. */
    atomic_int_least64_t uploads;
    /* The largest allocation that waits in unread_request(). */
    atomic_int_least64_t requested;
    atomic_uint_least64_t requested_until_ms;
    struct refusals refusals;
    atomic_int_least64_t used;   /* bytes that only one output queue has */
    atomic_int_least64_t shared; /* bytes that were passed to unread_share() */
    atomic_int_least64_t queued; /* the sum of all unread_conn.reported */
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

/* `u` may be NULL here and below. */
static inline bool unread_is_strict(const struct unread *u)
{
    return u == NULL || u->measure == NULL || u->has_limits;
}

/* Whether a read may continue. */
bool unread_has_room(const struct unread *u);
/* Whether another read may begin. */
bool unread_may_begin(const struct unread *u);
/* Bytes that are left for all uses; negative if there are none. */
int64_t unread_spare(const struct unread *u);
/* The same for responses. */
int64_t unread_left(const struct unread *u);
/* Whether nothing large may be accepted. */
bool unread_is_full(const struct unread *u);
/* Whether no event may be sent. This state is brief, because it closes the
 * connections with the most unread output. */
bool unread_is_critical(const struct unread *u);
/* Whether responses are well beyond the point at which reads wait. */
bool unread_is_tight(const struct unread *u);

enum unread_use {
    UNREAD_SMALL_REQUEST,
    UNREAD_LARGE_REQUEST,
    UNREAD_LASTING, /* The node cannot take it back, as with a watch. */
};
/* Whether something that already takes `used` bytes may grow. Beyond its
 * budget, it must leave more memory free, and never grows in a strict process.
 */
bool unread_allows(struct unread *u, enum unread_use use, uint64_t used,
                   bool is_in_budget);

/* The limit for `uploads`, which keeps them from being rejected. */
int64_t unread_uploads_max(const struct unread *u);

/* The free memory, regardless of budgets. Before it reports less than `wanted`,
 * it returns freed memory to the system, which takes milliseconds. */
int64_t unread_free_bytes(const struct unread *u, int64_t wanted);
/* Whether this much can be allocated now. */
static inline bool unread_fits(const struct unread *u, uint64_t bytes)
{
    return bytes <= UNREAD_LARGE_BYTES ||
           unread_free_bytes(u, (int64_t)bytes) >= (int64_t)bytes;
}

enum unread_verdict { UNREAD_FITS, UNREAD_WAIT, UNREAD_TOO_LARGE };
/* The same for a caller that can wait until responses are read and writes are
 * applied. `freed_soon` is added to the memory that this will free. After
 * UNREAD_WAIT, ask again within UNREAD_CHECK_MS; new reads leave the memory
 * alone in the meantime. Loop thread only. */
enum unread_verdict unread_request(struct unread *u, uint64_t bytes,
                                   int64_t freed_soon);

/* Calls refusal_record(). */
void unread_refuse(struct unread *u, enum refusal_reason reason,
                   struct slice client, const char *cause);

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
    /* The output waits for the server, not for the client. It cannot be freed
     * by closing the connection, so it does not count toward the average. */
    bool is_held_back;
    size_t reported, reported_own;
    /* For unread_is_stalled(): */
    uint64_t read_before, read_before_slow;
    uint32_t stalled, slow, critical, waits_before;
};

/* Reports the connection's bytes if they have changed much. */
void unread_report(struct unread *u, struct unread_conn *c);
/* Call every UNREAD_CHECK_MS while there is no room. `read`: a counter of the
 * bytes that the client has read. True: others need the memory, the connection
 * has at least the average of all, and its client reads too slowly or memory
 * stays critical. In that state, clients that do not read go first, even with
 * half of the average. */
bool unread_is_stalled(const struct unread *u, struct unread_conn *c,
                       uint64_t read);
/* Logs that a connection is closed because of unread_is_stalled(). */
void unread_log_closed(struct unread *u, const char *client, size_t bytes);

#endif
