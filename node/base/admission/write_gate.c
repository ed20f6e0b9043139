/* The rules of write_gate.h. */
#include "write_gate.h"

#include <assert.h>

/* A late write passes this member's own lag if that leaves enough memory. */
static bool write_gate_excuses_lag(const struct write_gate *g,
                                   const struct memory_budget *b,
                                   const struct write_cost *cost)
{
    return cost->is_late && g->peer_flush_lag == 0 && !memory_is_strict(b) &&
           memory_available(b) >=
               ADMIT_LAG_EXCUSE_UNITS * b->unit + (int64_t)cost->memory;
}

enum write_verdict write_gate_check(const struct write_gate *g,
                                    const struct memory_budget *b,
                                    const struct write_load *tenant,
                                    const struct write_cost *cost)
{
    uint64_t light = g->limit / ADMIT_WRITE_LIGHT_DIVISOR;
    uint64_t lag_work_max = g->limit / ADMIT_LAG_WORK_DIVISOR;
    uint64_t total_max = g->limit + g->limit / ADMIT_WRITE_EXCESS_DIVISOR;
    assert(tenant->work <= g->work);
    if (cost->fits != MEMORY_FITS) {
        return cost->fits == MEMORY_WAIT ? WRITE_HOLD : WRITE_REJECT;
    }
    if (write_gate_lags(g) && tenant->lag_work + cost->work > lag_work_max &&
        !write_gate_excuses_lag(g, b, cost)) {
        return WRITE_HOLD;
    }
    bool fits = cost->work <= g->limit && g->work + cost->work <= total_max;
    return fits || tenant->work + cost->work <= light ? WRITE_ADMIT
                                                      : WRITE_WAIT;
}

/* The lagging member keeps the entries in memory, even those that store
 * nothing. Writes of keys stay below half of this limit, because their work is
 * at least four times their size. */
bool write_gate_admit_entry(const struct write_gate *g,
                            const struct memory_budget *b,
                            struct write_load *tenant, uint64_t bytes)
{
    uint64_t limit =
        g->limit / (memory_is_strict(b) ? ADMIT_LAG_STRICT_ENTRIES_DIVISOR
                                        : ADMIT_LAG_ENTRIES_DIVISOR);
    assert(g->peer_flush_lag);
    bool fits = tenant->lag_bytes + bytes <= limit;
    tenant->lag_bytes += fits ? bytes : 0;
    return fits;
}

bool write_gate_store_lags(const struct memory_budget *b, bool is_flushing)
{
    int64_t bytes = b->bytes[MEMORY_STORE],
            reserve = b->unit / ADMIT_LAG_STORE_DIVISOR;
    return b->unit && (bytes >= b->unit || (is_flushing && bytes >= reserve &&
                                            memory_available(b) < reserve));
}
