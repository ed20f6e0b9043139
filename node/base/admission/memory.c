/* Decides what has to wait or fail for lack of memory; see memory.h. */
#include "memory.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/heap.h"
#include "base/machine.h"

/* More than any memory, and safe to add to. */
#define UNLIMITED (INT64_MAX / 4)

void process_budget_init(struct memory_budget *u)
{
    *u = (struct memory_budget){.share = (int64_t)(machine_memory_bytes() / 8),
                                .measure = heap_is_measured() ? heap_free_bytes
                                                              : NULL};
}

/* ---- levels ---- */

static bool unread_is_off(const struct memory_budget *u)
{
    return u == NULL || u->share == 0;
}

static int64_t unread_min(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

static int64_t unread_granted(const struct memory_budget *u)
{
    return u->share / UNREAD_GRANTED_DIVISOR;
}

/* Includes the responses that are still being built. */
static int64_t unread_responses(const struct memory_budget *u)
{
    return memory_unread(u) + u->begun;
}

static int64_t unread_measure(const struct memory_budget *u, int64_t wanted)
{
    int64_t promised = u->promised;
    return u->measure ? u->measure(wanted + promised) - promised : UNLIMITED;
}

static bool unread_has_free(const struct memory_budget *u, int64_t bytes)
{
    return unread_measure(u, bytes) >= bytes;
}

/* What a strict process has left of its total budget, 9/16 of the memory. */
static int64_t unread_budget_left(const struct memory_budget *u)
{
    return UNREAD_CEILING_FACTOR * u->share + u->share / 2 - u->others -
           unread_responses(u);
}

/* The free memory that responses of this size must leave. Beyond their budget,
 * it has to last until slow readers are disconnected. */
static int64_t unread_margin(const struct memory_budget *u, int64_t responses)
{
    return responses > u->share ? 2 * u->share : responses;
}

static int64_t unread_requested(const struct memory_budget *u)
{
    return u->requested && clock_rough_ms() < u->requested_until_ms
               ? u->requested
               : 0;
}

/* Not inlined, so that the check for each watch event needs no stack frame. */
static __attribute__((noinline)) bool
unread_allows_total(const struct memory_budget *u, int64_t total)
{
    return (total <= u->share || !memory_is_strict(u)) &&
           unread_has_free(u, unread_margin(u, total) + unread_requested(u));
}

bool unread_has_room(const struct memory_budget *u)
{
    int64_t total = u ? memory_unread(u) : 0;
    return total == 0 || u->share == 0 || total <= unread_granted(u) ||
           unread_allows_total(u, total);
}

bool memory_admits_read(const struct memory_budget *u)
{
    int64_t all = u ? unread_responses(u) : 0;
    if (all == 0 || u->share == 0 || all <= unread_granted(u)) {
        return true;
    }
    return (memory_is_strict(u) ? all : u->begun) <= u->share &&
           unread_has_free(u, unread_margin(u, all) + unread_requested(u));
}

int64_t unread_spare(const struct memory_budget *u)
{
    return unread_is_off(u)
               ? UNLIMITED
               : unread_min(unread_measure(u, u->share),
                            memory_is_strict(u) ? unread_budget_left(u)
                                                : UNLIMITED);
}

int64_t memory_for_responses(const struct memory_budget *u)
{
    if (unread_is_off(u)) {
        return UNLIMITED;
    }
    int64_t all = unread_responses(u), left = unread_measure(u, u->share);
    left = left > unread_granted(u) - all ? left : unread_granted(u) - all;
    if (!memory_is_strict(u)) {
        return left;
    }
    /* The ceiling stays well above `max`, up to which no connection is closed.
     */
    int64_t least = u->share / 2 * 3, most = UNREAD_CEILING_FACTOR * u->share;
    int64_t ceiling = unread_min(most + u->share / 2 - u->others, most);
    return unread_min(left, (ceiling < least ? least : ceiling) - all);
}

bool unread_is_full(const struct memory_budget *u)
{
    if (unread_is_off(u)) {
        return false;
    }
    /* The total is above 5/8 of the memory, or would be with the lowest
     * ceiling. */
    bool is_over_budget =
        unread_budget_left(u) < -u->share / 2 || u->others > u->share / 2 * 7;
    return (is_over_budget && memory_is_strict(u)) ||
           !unread_has_free(u, u->share / 4);
}

bool unread_is_critical(const struct memory_budget *u)
{
    return !unread_has_room(u) &&
           (u->measure ? !unread_has_free(u, 0)
                       : unread_budget_left(u) < -u->share / 2);
}

bool unread_is_tight(const struct memory_budget *u)
{
    return !unread_has_room(u) && (memory_unread(u) > 2 * u->share ||
                                   !unread_has_free(u, u->share / 2));
}

/* ---- allocations ---- */

bool memory_allows(struct memory_budget *u, enum memory_use use, uint64_t used,
                   bool is_in_budget)
{
    /* The free memory that each use must leave, in quarters of `max`: beyond
     * its budget, and within it. Large requests leave room for their own copies
     * in the log and the delta, and for the entries of other members. */
    static const int margins[][2] = {
        [MEMORY_SMALL_REQUEST] = {1, 0},
        [MEMORY_LARGE_REQUEST] = {12, 1},
        [MEMORY_LASTING] = {2, 2},
    };
    /* A use below this fraction of `max` is not the cause of a shortage. */
    enum { MINOR_DIVISOR = 8 };
    /* The log and a flush do not shrink with the memory. */
    enum { WRITE_PATH_BYTES_MIN = 64 << 20 };
    if (!is_in_budget && memory_is_strict(u)) {
        return false;
    }
    if (unread_is_off(u) || used <= (uint64_t)u->share / MINOR_DIVISOR) {
        return true;
    }
    int64_t margin = u->share / 4 * margins[use][is_in_budget];
    if (use == MEMORY_LARGE_REQUEST && !is_in_budget &&
        margin < WRITE_PATH_BYTES_MIN) {
        margin = unread_min(WRITE_PATH_BYTES_MIN, 4 * u->share);
    }
    int64_t left = unread_measure(u, margin + u->share);
    /* Stalled readers give up their memory before this has to fail. */
    if (left < margin + u->share) {
        memory_note_wait(u);
    }
    return left >= margin;
}

int64_t memory_uploads_max(const struct memory_budget *u)
{
    /* This is the largest margin of memory_allows(). A request is copied twice.
     */
    int64_t spare = (unread_measure(u, u->share) - 4 * u->share) / 3;
    return spare > u->share / 2 ? spare : u->share / 2;
}

int64_t memory_reclaim(const struct memory_budget *u, int64_t wanted)
{
    if (unread_is_off(u) || u->measure == NULL) {
        return unread_spare(u);
    }
    if (!unread_has_free(u, wanted)) {
        heap_trim();
    }
    return unread_measure(u, wanted);
}

enum memory_verdict memory_request(struct memory_budget *u, uint64_t bytes,
                                   int64_t freed_soon)
{
    int64_t wanted = (int64_t)bytes;
    if (bytes <= ADMIT_LARGE_BYTES || unread_is_off(u) ||
        (u->measure ? unread_has_free(u, wanted) : memory_fits(u, bytes))) {
        return MEMORY_FITS;
    }
    int64_t responses = unread_responses(u);
    freed_soon += u->promised + (responses > unread_granted(u) ? responses : 0);
    int64_t least = wanted - (freed_soon > 0 ? freed_soon : 0);
    if (memory_reclaim(u, least) < least) {
        return MEMORY_TOO_LARGE;
    }
    if (wanted >= unread_requested(u)) {
        u->requested = wanted;
        u->requested_until_ms = clock_rough_ms() + 2 * ADMIT_CHECK_MS;
    }
    memory_note_wait(u);
    return MEMORY_WAIT;
}

void memory_refuse(struct memory_budget *u, enum refusal_reason reason,
                   struct slice client, const char *cause)
{
    if (u) {
        refusal_record(&u->refusals, clock_rough_ms(), reason, client, cause);
    }
}

/* ---- connections ---- */

void output_usage_report(struct memory_budget *u, struct output_usage *c)
{
    size_t bytes = c->is_held_back ? 0 : c->bytes;
    int64_t more = (int64_t)bytes - (int64_t)c->reported;
    int64_t own = (int64_t)(c->bytes - c->shared) - (int64_t)c->reported_own;
    bool is_small =
        llabs(more) < ADMIT_SMALL_BYTES && llabs(own) < ADMIT_SMALL_BYTES;
    if (u == NULL || (is_small && (c->bytes || !(more | own)))) {
        return;
    }
    if (bytes && c->reported == 0) {
        atomic_fetch_add(&u->holders, 1);
    } else if (bytes == 0 && c->reported) {
        atomic_fetch_sub(&u->holders, 1);
    }
    atomic_fetch_add(&u->used, own);
    atomic_fetch_add(&u->queued, more);
    c->reported = bytes;
    c->reported_own = c->bytes - c->shared;
}

bool slow_reader_must_close(const struct memory_budget *u,
                            struct output_usage *c, uint64_t read)
{
    uint32_t holders = atomic_load(&u->holders);
    bool is_reading = c->reported == 0 || read != c->read_before;
    c->read_before = read;
    c->stalled = is_reading ? 0 : c->stalled + 1;
    uint32_t waits = atomic_load(&u->waits);
    bool is_awaited = waits != c->waits_before;
    bool is_slow = is_awaited && read - c->read_before_slow <
                                     c->reported / UNREAD_SLOW_DIVISOR;
    c->waits_before = waits;
    c->read_before_slow = is_slow ? c->read_before_slow : read;
    c->slow = is_slow ? c->slow + 1 : 0;
    c->critical = c->reported && unread_is_critical(u) ? c->critical + 1 : 0;
    int64_t sum = (int64_t)c->reported * holders, all = atomic_load(&u->queued);
    /* At the first check without progress, the response may just have come. */
    if (c->critical && c->stalled > 1) {
        return 2 * sum >= all;
    }
    /* Shared events raise the average of `queued` without taking memory. */
    int64_t used = atomic_load(&u->used);
    bool is_large = sum >= all || (used > u->share &&
                                   (int64_t)c->reported_own * holders >= used);
    bool is_needed =
        is_awaited || memory_for_responses(u) <= 0 || unread_is_full(u);
    return is_large && is_needed &&
           (c->stalled >= UNREAD_CHECKS_MAX ||
            c->critical > UNREAD_CHECKS_MAX ||
            c->slow >= UNREAD_SLOW_CHECKS_MAX);
}

void slow_reader_log(struct memory_budget *u, const char *client, size_t bytes)
{
    char cause[100];
    snprintf(cause, sizeof cause,
             "other requests need the memory of its %zu unread bytes", bytes);
    memory_refuse(u, REFUSAL_SLOW_READER, slice_str(client), cause);
}
