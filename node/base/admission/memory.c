/* Memory pressure, and the admission of allocations; see memory.h. */
#include "memory.h"
#include "base/minmax.h"

/* More than any memory, and safe to add to. */
#define UNLIMITED (INT64_MAX / 4)

static bool memory_is_unlimited(const struct memory_budget *b)
{
    return b == NULL || b->unit == 0;
}

static uint64_t memory_now_ms(const struct memory_budget *b)
{
    return b->clock_ms ? b->clock_ms() : 0;
}

/* Responses may always use this much. */
static int64_t memory_reserve(const struct memory_budget *b)
{
    return b->unit / ADMIT_RESPONSE_RESERVE_DIVISOR;
}

/* ---- what is left ---- */

static int64_t memory_responses(const struct memory_budget *b)
{
    return memory_unread(b) + b->bytes[MEMORY_READS];
}

int64_t memory_counted(const struct memory_budget *b)
{
    int64_t sum = min_i64(b->bytes[MEMORY_STORE], b->unit);
    for (enum memory_kind kind = 0; kind < MEMORY_STORE; kind++) {
        sum += b->bytes[kind];
    }
    return sum;
}

bool memory_is_full(const struct memory_budget *b)
{
    return b && b->unit && memory_counted(b) >= ADMIT_FULL_UNITS * b->unit;
}

static int64_t memory_measure(const struct memory_budget *b, int64_t wanted)
{
    int64_t promised = b->promised;
    return b->measure ? b->measure(wanted + promised) - promised
                      : ADMIT_ESTIMATED_UNITS * b->unit - memory_counted(b);
}

int64_t memory_available(const struct memory_budget *b)
{
    return memory_is_unlimited(b) ? UNLIMITED : memory_measure(b, b->unit);
}

int64_t memory_reclaim(const struct memory_budget *b, int64_t wanted)
{
    if (memory_is_unlimited(b)) {
        return UNLIMITED;
    }
    if (b->trim && memory_measure(b, wanted) < wanted) {
        b->trim();
    }
    return memory_measure(b, wanted);
}

int64_t memory_for_responses(const struct memory_budget *b)
{
    if (memory_is_unlimited(b)) {
        return UNLIMITED;
    }
    int64_t used = memory_responses(b);
    int64_t left = max_i64(memory_available(b), memory_reserve(b) - used);
    return memory_is_strict(b)
               ? min_i64(left, ADMIT_STRICT_RESPONSE_UNITS * b->unit - used)
               : left;
}

int64_t memory_headroom(const struct memory_budget *b, uint64_t tenants)
{
    int64_t kept = b->unit / ADMIT_HEADROOM_KEPT_DIVISOR,
            left = memory_for_responses(b);
    bool are_few = (int64_t)tenants <=
                   kept / ADMIT_HEADROOM_MIN_BYTES + ADMIT_HEADROOM_FEW_TENANTS;
    return are_few ? max_i64(left, ADMIT_HEADROOM_MIN_BYTES) : left - kept;
}

uint64_t memory_allowance(const struct memory_budget *b)
{
    int64_t left = b ? memory_headroom(b, b->allowances) : UNLIMITED;
    left = max_i64(left, ADMIT_ALLOWANCE_MIN_BYTES);
    return (uint64_t)max_i64(left / ADMIT_ALLOWANCE_DIVISOR,
                             min_i64(left, ADMIT_ALLOWANCE_WHOLE_BYTES));
}

/* Uploads leave the largest margin free, so that none of them is rejected. */
int64_t memory_uploads_max(const struct memory_budget *b)
{
    return max_i64((memory_available(b) - ADMIT_MARGIN_MAX_UNITS * b->unit) /
                       ADMIT_UPLOAD_COPIES,
                   b->unit / ADMIT_UPLOAD_MIN_DIVISOR);
}

/* ---- pressure ---- */

static int64_t memory_requested(const struct memory_budget *b)
{
    return b->requested && memory_now_ms(b) < b->requested_until_ms
               ? b->requested
               : 0;
}

enum memory_pressure memory_pressure_of(const struct memory_budget *b,
                                        int64_t responses)
{
    if (b->unit == 0 || responses <= memory_reserve(b)) {
        return PRESSURE_NONE;
    }
    /* The margin has to last until slow readers are disconnected. */
    bool is_over_budget = responses > b->unit;
    int64_t margin =
        (is_over_budget ? ADMIT_PRESSURE_MARGIN_UNITS * b->unit : responses) +
        memory_requested(b);
    int64_t available = memory_measure(b, margin);
    if (available < 0 || (responses > ADMIT_STRICT_RESPONSE_UNITS * b->unit &&
                          memory_is_strict(b))) {
        return PRESSURE_HARD;
    }
    return available < margin || (is_over_budget && memory_is_strict(b))
               ? PRESSURE_SOFT
               : PRESSURE_NONE;
}

bool memory_admits_read(const struct memory_budget *b)
{
    int64_t responses = b ? memory_responses(b) : 0;
    return responses == 0 || b->unit == 0 ||
           (b->bytes[MEMORY_READS] <= b->unit &&
            memory_pressure_of(b, responses) == PRESSURE_NONE);
}

/* ---- allocations ---- */

static int64_t memory_basic_margin(const struct memory_budget *b)
{
    return b->unit / ADMIT_MARGIN_DIVISOR;
}

int64_t memory_margin(const struct memory_budget *b, enum memory_use use,
                      bool is_in_budget)
{
    if (use == MEMORY_LASTING) {
        return ADMIT_LASTING_MARGINS * memory_basic_margin(b);
    }
    if (use == MEMORY_SMALL_REQUEST) {
        return is_in_budget ? 0 : memory_basic_margin(b);
    }
    return is_in_budget ? memory_basic_margin(b)
                        : max_i64(ADMIT_OVER_BUDGET_MARGIN_UNITS * b->unit,
                                  min_i64(ADMIT_OVER_BUDGET_MARGIN_BYTES,
                                          ADMIT_MARGIN_MAX_UNITS * b->unit));
}

bool memory_allows(struct memory_budget *b, enum memory_use use, uint64_t used,
                   bool is_in_budget)
{
    if (!is_in_budget && memory_is_strict(b)) {
        return false;
    }
    if (memory_is_unlimited(b) ||
        used <= (uint64_t)b->unit / ADMIT_LIGHT_USE_DIVISOR) {
        return true;
    }
    int64_t margin = memory_margin(b, use, is_in_budget);
    int64_t available = memory_measure(b, margin + b->unit);
    /* Stalled readers give up their memory before this has to fail. */
    if (available < margin + b->unit) {
        memory_note_wait(b);
    }
    return available >= margin;
}

enum memory_verdict memory_request(struct memory_budget *b, uint64_t bytes,
                                   int64_t freed_soon)
{
    int64_t wanted = (int64_t)bytes;
    if (bytes <= ADMIT_UNCHECKED_BYTES || memory_is_unlimited(b) ||
        memory_measure(b, wanted) >= wanted) {
        return MEMORY_FITS;
    }
    int64_t responses = memory_responses(b);
    freed_soon += b->promised + (responses > memory_reserve(b) ? responses : 0);
    int64_t least = wanted - max_i64(freed_soon, 0);
    if (memory_reclaim(b, least) < least) {
        return MEMORY_TOO_LARGE;
    }
    if (wanted >= memory_requested(b)) {
        b->requested = wanted;
        b->requested_until_ms = memory_now_ms(b) + ADMIT_MEMORY_CLAIM_MS;
    }
    memory_note_wait(b);
    return MEMORY_WAIT;
}

void memory_refuse(struct memory_budget *b, enum refusal_reason reason,
                   struct slice client, const char *cause)
{
    if (b) {
        refusal_record(&b->refusals, memory_now_ms(b), reason, client, cause);
    }
}
