/*
 * Counts the memory of a process by kind, and decides what has to wait or fail
 * for lack of it. README.md has the rules. Any thread may call these functions.
 * A budget that is NULL limits nothing.
 */
#ifndef BASE_ADMISSION_MEMORY_H
#define BASE_ADMISSION_MEMORY_H

#include <pthread.h>
#include <stdatomic.h>

#include "account.h"
#include "base/bytes.h"
#include "base/refusal.h"
#include "base/table.h"
#include "thresholds.h"

struct memory_budget {
    /* The memory unit in bytes; see ADMIT_MEMORY_UNITS. 0: no limit. */
    atomic_int_least64_t unit;
    /* See heap_free_bytes(). If this is NULL, the free memory is estimated from
     * `bytes`, and the process is strict. */
    int64_t (*measure)(int64_t wanted);
    void (*trim)(void); /* returns freed memory to the system; may be NULL */
    uint64_t (*clock_ms)(void); /* may be NULL */
    atomic_bool has_limits;     /* The operator has set a limit. */
    /* A read with a view keeps the store from reusing freed pages. While this
     * is set, it must give the view up after ADMIT_VIEW_MS. */
    atomic_bool views_expire;

    atomic_int_least64_t bytes[MEMORY_KINDS];
    /* Admitted writes will allocate this much when they are applied. */
    atomic_int_least64_t promised;
    /* The announced size of the large requests that may arrive now. */
    atomic_int_least64_t uploads;
    /* The largest allocation that waits in memory_request(). */
    atomic_int_least64_t requested;
    atomic_uint_least64_t requested_until_ms;
    atomic_uint_least32_t waits; /* counts memory_note_wait() */

    atomic_int_least64_t queued;      /* the sum of all output_usage.reported */
    atomic_uint_least32_t holders;    /* connections with unread output */
    atomic_uint_least32_t allowances; /* tenants that use theirs */
    pthread_mutex_t accounts_mutex;
    struct table accounts;
    struct refusals refusals;
};

/* ---- counting ---- */

/* Adds memory without an owner, or subtracts it if `bytes` is negative. */
static inline void memory_count(struct memory_budget *b, enum memory_kind kind,
                                int64_t bytes)
{
    if (b && bytes) {
        atomic_fetch_add(&b->bytes[kind], bytes);
    }
}

/* Call when `data` enters an output queue. It counts once until it has left all
 * queues, because the slowest reader keeps all of it in memory. */
static inline void memory_count_shared(struct memory_budget *b,
                                       struct bytes *data)
{
    if (b && atomic_fetch_add(&data->queues, 1) == 0) {
        atomic_fetch_add(&b->bytes[MEMORY_SHARED_OUTPUT], data->size);
    }
}

static inline void memory_uncount_shared(struct memory_budget *b,
                                         struct bytes *data)
{
    if (b && atomic_fetch_sub(&data->queues, 1) == 1) {
        atomic_fetch_sub(&b->bytes[MEMORY_SHARED_OUTPUT], data->size);
    }
}

/* The responses that clients have not read. `b` must not be NULL. */
static inline int64_t memory_unread(const struct memory_budget *b)
{
    return b->bytes[MEMORY_OUTPUT] + b->bytes[MEMORY_SHARED_OUTPUT];
}

/* All kinds together. The store counts only up to a unit, because a slow flush
 * alone must not make requests fail. `b` must not be NULL. */
int64_t memory_counted(const struct memory_budget *b);
/* Whether that has reached ADMIT_FULL_UNITS. */
bool memory_is_full(const struct memory_budget *b);

/* ---- what is left ---- */

/* Whether budgets hold even while memory is free. */
static inline bool memory_is_strict(const struct memory_budget *b)
{
    return b == NULL || b->measure == NULL || b->has_limits;
}

/* The free memory, less what is promised; it may be negative. */
int64_t memory_available(const struct memory_budget *b);
/* The same, but before it reports less than `wanted`, it returns freed memory
 * to the system, which takes milliseconds. */
int64_t memory_reclaim(const struct memory_budget *b, int64_t wanted);
/* How much further all responses may grow; it may be negative. */
int64_t memory_for_responses(const struct memory_budget *b);
/* The same for one of so many tenants. A few can share the heap's reserve, but
 * a crowd has to stop before the pressure gets hard. */
int64_t memory_headroom(const struct memory_budget *b, uint64_t tenants);
/* The responses that each tenant may have while no read is admitted. */
uint64_t memory_allowance(const struct memory_budget *b);
/* The limit for `uploads`, which keeps them from being rejected. */
int64_t memory_uploads_max(const struct memory_budget *b);

/* ---- decisions ---- */

enum memory_pressure {
    PRESSURE_NONE,
    /* Large responses wait for earlier ones to be read. */
    PRESSURE_SOFT,
    /* Events wait too. This is brief, because it closes connections. */
    PRESSURE_HARD,
};
enum memory_pressure memory_pressure_of(const struct memory_budget *b,
                                        int64_t responses);
static inline enum memory_pressure
memory_pressure(const struct memory_budget *b)
{
    uint64_t unread = b ? (uint64_t)memory_unread(b) : 0;
    return b && unread * ADMIT_RESPONSE_RESERVE_DIVISOR > (uint64_t)b->unit
               ? memory_pressure_of(b, (int64_t)unread)
               : PRESSURE_NONE;
}
/* Whether another large read may begin: the unfinished ones are within a unit,
 * and would cause no pressure if they were sent now. */
bool memory_admits_read(const struct memory_budget *b);

enum memory_use {
    MEMORY_SMALL_REQUEST,
    MEMORY_LARGE_REQUEST,
    MEMORY_LASTING, /* The node cannot take it back, as with a watch. */
};
/* The memory that must stay free when this use grows. */
int64_t memory_margin(const struct memory_budget *b, enum memory_use use,
                      bool is_in_budget);
/* Whether something that already takes `used` bytes may grow. */
bool memory_allows(struct memory_budget *b, enum memory_use use, uint64_t used,
                   bool is_in_budget);

/* Whether this much can be allocated now. */
static inline bool memory_fits(const struct memory_budget *b, uint64_t bytes)
{
    return bytes <= ADMIT_UNCHECKED_BYTES ||
           memory_reclaim(b, (int64_t)bytes) >= (int64_t)bytes;
}

enum memory_verdict { MEMORY_FITS, MEMORY_WAIT, MEMORY_TOO_LARGE };
/* The same for a caller that can wait until responses are read and writes are
 * applied. `freed_soon` is added to the memory that this will free. After
 * MEMORY_WAIT, ask again within ADMIT_MEMORY_CLAIM_MS; new reads leave the
 * memory alone in the meantime. Loop thread only. */
enum memory_verdict memory_request(struct memory_budget *b, uint64_t bytes,
                                   int64_t freed_soon);

/* Call at least every ADMIT_READER_CHECK_MS while a request waits for memory.
 */
static inline void memory_note_wait(struct memory_budget *b)
{
    if (b) {
        atomic_fetch_add(&b->waits, 1);
    }
}

/* Calls refusal_record(). */
void memory_refuse(struct memory_budget *b, enum refusal_reason reason,
                   struct slice client, const char *cause);

static inline bool memory_views_expire(const struct memory_budget *b)
{
    return b && b->views_expire;
}

static inline bool memory_view_has_expired(const struct memory_budget *b,
                                           uint64_t age_ms)
{
    return age_ms >= ADMIT_VIEW_MS && memory_views_expire(b);
}

#endif
