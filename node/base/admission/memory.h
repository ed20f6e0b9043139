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
#ifndef BASE_ADMISSION_MEMORY_H
#define BASE_ADMISSION_MEMORY_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/bytes.h"
#include "base/refusal.h"
#include "thresholds.h"

enum {
    UNREAD_CHECKS_MAX = 4,
    UNREAD_SLOW_DIVISOR = 12,
    UNREAD_SLOW_CHECKS_MAX = 20,
    UNREAD_CEILING_FACTOR = 4,
    UNREAD_GRANTED_DIVISOR = 4,
};

struct memory_budget {
    /* An eighth of the memory: the budget for unread responses, and the unit of
     * the other thresholds. 0: nothing is limited. */
    int64_t share;
    /* heap_free_bytes(). NULL: the memory cannot be measured, so the process is
     * always strict. */
    int64_t (*measure)(int64_t wanted);
    atomic_bool has_limits; /* The operator has set a limit. */
    /* Admitted writes will allocate this much when they are applied. */
    atomic_int_least64_t promised;
    /* The announced size of the large requests that may arrive now. */
    atomic_int_least64_t uploads;
    /* The largest allocation that waits in memory_request(). */
    atomic_int_least64_t requested;
    atomic_uint_least64_t requested_until_ms;
    struct refusals refusals;
    atomic_int_least64_t used; /* bytes that only one output queue has */
    atomic_int_least64_t
        shared; /* bytes that were passed to memory_count_shared() */
    atomic_int_least64_t queued;   /* the sum of all output_usage.reported */
    atomic_int_least64_t begun;    /* bytes of reads that are not complete */
    atomic_int_least64_t others;   /* bytes that are not responses */
    atomic_uint_least32_t holders; /* connections with unread output */
    atomic_uint_least32_t waits;   /* counts memory_note_wait() */
    /* A read with a view keeps the store from reusing freed pages. While this
     * is true, such reads must give up their views after ADMIT_PATIENCE_MS. */
    atomic_bool views_expire;
};

/* Sets the limit to an eighth of the memory of this process. */
void process_budget_init(struct memory_budget *u);

/* The memory of all unread responses. */
static inline int64_t memory_unread(const struct memory_budget *u)
{
    return atomic_load(&u->used) + atomic_load(&u->shared);
}

/* `u` may be NULL here and below. */
static inline bool memory_is_strict(const struct memory_budget *u)
{
    return u == NULL || u->measure == NULL || u->has_limits;
}

/* Whether a read may continue. */
bool unread_has_room(const struct memory_budget *u);
/* Whether another read may begin. */
bool memory_admits_read(const struct memory_budget *u);
/* Bytes that are left for all uses; negative if there are none. */
int64_t unread_spare(const struct memory_budget *u);
/* The same for responses. */
int64_t memory_for_responses(const struct memory_budget *u);
/* Whether nothing large may be accepted. */
bool unread_is_full(const struct memory_budget *u);
/* Whether no event may be sent. This state is brief, because it closes the
 * connections with the most unread output. */
bool unread_is_critical(const struct memory_budget *u);
/* Whether responses are well beyond the point at which reads wait. */
bool unread_is_tight(const struct memory_budget *u);

enum memory_use {
    MEMORY_SMALL_REQUEST,
    MEMORY_LARGE_REQUEST,
    MEMORY_LASTING, /* The node cannot take it back, as with a watch. */
};
/* Whether something that already takes `used` bytes may grow. Beyond its
 * budget, it must leave more memory free, and never grows in a strict process.
 */
bool memory_allows(struct memory_budget *u, enum memory_use use, uint64_t used,
                   bool is_in_budget);

/* The limit for `uploads`, which keeps them from being rejected. */
int64_t memory_uploads_max(const struct memory_budget *u);

/* The free memory, regardless of budgets. Before it reports less than `wanted`,
 * it returns freed memory to the system, which takes milliseconds. */
int64_t memory_reclaim(const struct memory_budget *u, int64_t wanted);
/* Whether this much can be allocated now. */
static inline bool memory_fits(const struct memory_budget *u, uint64_t bytes)
{
    return bytes <= ADMIT_LARGE_BYTES ||
           memory_reclaim(u, (int64_t)bytes) >= (int64_t)bytes;
}

enum memory_verdict { MEMORY_FITS, MEMORY_WAIT, MEMORY_TOO_LARGE };
/* The same for a caller that can wait until responses are read and writes are
 * applied. `freed_soon` is added to the memory that this will free. After
 * MEMORY_WAIT, ask again within ADMIT_CHECK_MS; new reads leave the memory
 * alone in the meantime. Loop thread only. */
enum memory_verdict memory_request(struct memory_budget *u, uint64_t bytes,
                                   int64_t freed_soon);

/* Calls refusal_record(). */
void memory_refuse(struct memory_budget *u, enum refusal_reason reason,
                   struct slice client, const char *cause);

static inline bool memory_views_expire(const struct memory_budget *u)
{
    return u && atomic_load(&u->views_expire);
}

static inline bool memory_view_has_expired(const struct memory_budget *u,
                                           uint64_t age_ms)
{
    return age_ms >= ADMIT_PATIENCE_MS && memory_views_expire(u);
}

/* Adds what a read holds that is not complete; at its end with a minus sign. */
static inline void unread_count_read(struct memory_budget *u, int64_t bytes)
{
    if (u) {
        atomic_fetch_add(&u->begun, bytes);
    }
}

/* Adds responses that are on their way to a connection inside this process. */
static inline void unread_count_used(struct memory_budget *u, int64_t bytes)
{
    if (u && bytes) {
        atomic_fetch_add(&u->used, bytes);
    }
}

/* Call when `b` enters an output queue. It counts once until it has left all
 * queues, because the slowest reader keeps all of it in memory. */
static inline void memory_count_shared(struct memory_budget *u, struct bytes *b)
{
    if (u && atomic_fetch_add(&b->queues, 1) == 0) {
        atomic_fetch_add(&u->shared, b->size);
    }
}

static inline void memory_uncount_shared(struct memory_budget *u,
                                         struct bytes *b)
{
    if (u && atomic_fetch_sub(&b->queues, 1) == 1) {
        atomic_fetch_sub(&u->shared, b->size);
    }
}

/* Adds memory that is not a response; with a minus sign when it is freed. */
static inline void unread_count_others(struct memory_budget *u, int64_t bytes)
{
    if (u && bytes) {
        atomic_fetch_add(&u->others, bytes);
    }
}

/* Call at least every ADMIT_CHECK_MS while a request waits for memory. */
static inline void memory_note_wait(struct memory_budget *u)
{
    if (u) {
        atomic_fetch_add(&u->waits, 1);
    }
}

/* The unread output of one connection. */
struct output_usage {
    size_t bytes;
    size_t
        shared; /* the part of `bytes` that memory_count_shared() has counted */
    /* The output waits for the server, not for the client. It cannot be freed
     * by closing the connection, so it does not count toward the average. */
    bool is_held_back;
    size_t reported, reported_own;
    /* For slow_reader_must_close(): */
    uint64_t read_before, read_before_slow;
    uint32_t stalled, slow, critical, waits_before;
};

/* Reports the connection's bytes if they have changed much. */
void output_usage_report(struct memory_budget *u, struct output_usage *c);
/* Call every ADMIT_CHECK_MS while there is no room. `read`: a counter of the
 * bytes that the client has read. True: others need the memory, the connection
 * has at least the average of all, and its client reads too slowly or memory
 * stays critical. In that state, clients that do not read go first, even with
 * half of the average. */
bool slow_reader_must_close(const struct memory_budget *u,
                            struct output_usage *c, uint64_t read);
/* Logs that a connection is closed because of slow_reader_must_close(). */
void slow_reader_log(struct memory_budget *u, const char *client, size_t bytes);

#endif
