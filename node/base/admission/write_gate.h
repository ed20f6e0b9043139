/*
 * Decides whether a client's write may be proposed now. A committed entry
 * cannot be rejected, and a leader cannot stop applying. So this is the only
 * point at which writes can wait for the loop, the log, a disk or memory.
 */
#ifndef BASE_ADMISSION_WRITE_GATE_H
#define BASE_ADMISSION_WRITE_GATE_H

#include "memory.h"

/* The state of the member. Work is in the unit of mvcc_work(). */
struct write_gate {
    uint64_t limit; /* --max-write-work-bytes */
    uint64_t work;  /* proposed and not applied */
    /* These are 0 unless the store of this member, or of one that the cluster
     * depends on, is behind. They then change with each flush. */
    uint64_t own_flush_lag, peer_flush_lag;
};

/* The writes of one tenant. */
struct write_load {
    uint64_t work;                /* proposed and not applied */
    uint64_t lag_work, lag_bytes; /* admitted during the lagging flush */
};

struct write_cost {
    uint64_t work, memory;
    enum memory_verdict fits; /* whether all members have the memory */
    bool is_late;             /* See ADMIT_LAG_LATE_DIVISOR. */
};

enum write_verdict {
    WRITE_ADMIT,
    WRITE_WAIT, /* for earlier writes; the tenant's later ones wait too */
    WRITE_HOLD, /* for a flush or memory; lighter ones may pass */
    WRITE_REJECT,
};

static inline bool write_gate_lags(const struct write_gate *g)
{
    return g->own_flush_lag || g->peer_flush_lag;
}

/* Whether a write may reserve its worst case instead of being weighed. */
static inline bool write_gate_is_open(const struct write_gate *g,
                                      uint64_t worst_work)
{
    return !write_gate_lags(g) &&
           g->work + worst_work <= g->limit / ADMIT_WRITE_UNWEIGHED_DIVISOR;
}

enum write_verdict write_gate_check(const struct write_gate *g,
                                    const struct memory_budget *b,
                                    const struct write_load *tenant,
                                    const struct write_cost *cost);

/* While `peer_flush_lag` is set, counts an entry of any kind. False: the tenant
 * has proposed too much during this flush, and the entry must be rejected. */
bool write_gate_admit_entry(const struct write_gate *g,
                            const struct memory_budget *b,
                            struct write_load *tenant, uint64_t bytes);

/* Whether this member's unflushed changes have reached their limit. */
bool write_gate_store_lags(const struct memory_budget *b, bool is_flushing);

#endif
