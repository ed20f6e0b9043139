/* Applies the rules of base/admission to the calls of each tenant. A tenant is
 * a user or, for a call without one, an IP address. */
#ifndef API_ADMISSION_INTERNAL_H
#define API_ADMISSION_INTERNAL_H

#include "api/core/internal.h"
#include "base/admission/write_gate.h"

struct api_tenant {
    struct slice name;
    bool is_user;
    /* One for the table, and one for each connection, which an I/O thread may
     * release. */
    atomic_uint refs;
    uint32_t stream_count; /* streams of watches */
    int64_t watch_count;
    uint32_t renewal_count;          /* unanswered, on all streams */
    uint64_t call_count, call_bytes; /* see charge.c */
    struct memory_holder calls;      /* follows `call_bytes` in steps */
    uint32_t slot_count;             /* of all kinds */
    struct {
        /* These describe the writes that are proposed and not applied. `added`
         * is the sum of apply_shape.added, and `largest` is its highest value
         * since no write was pending. */
        struct write_load load;
        uint64_t added, largest;
        uint64_t leased;  /* the sum of apply_shape.leased */
        struct list held; /* These wait for a flush or memory, oldest first. */
        int64_t lease_count; /* proposed grants */
    } writes;
    uint64_t response_bytes; /* the used part of its allowance */
    struct table_link link;
    struct list in_all;
};

struct api_tenants {
    struct table by_name; /* The hash is the owner in queues and accounts. */
    struct list all;
    uint64_t limits_revision; /* at the last check for shares */
    bool has_warned_of_shares;
    uint64_t sweep_ms; /* idle tenants are freed at this time */
    /* A bit for each RPC whose calls do not count for their connection. */
    uint64_t free_rpcs;
};

/* What a proposal has reserved: its work, and its growth in each account. */
struct api_reserved {
    struct api_tenant *tenant; /* NULL: nothing is reserved */
    uint64_t work, added, leased;
    uint64_t memory, response_bytes; /* 0 unless the write was weighed */
    int64_t space; /* the most bytes that it adds to the store under quotas */
    bool is_lease;
    uint32_t count;
    struct api_growth {
        struct quota_account *account;
        struct quota_claim claim;
    } first, *others; /* `others` is on the heap */
};

struct api_writes {
    struct api *api;
    struct write_gate gate;
    /* These are sums of api_reserved over all tenants. */
    uint64_t memory;
    int64_t space;
    bool has_flushed; /* The held writes may try again. */
    bool is_running;  /* `job` is scheduled */
    struct waiter job;
    /* The next committed entry, if api_can_apply() has weighed it. */
    struct {
        uint64_t index, memory;
    } next;
};

struct api_passes {
    struct api *api;
    uint64_t count;
    struct pass_hook hook;
    uint64_t spent; /* the sum of api_pass_spend() */
    /* All work up to the start of the pass, and up to its last entry. */
    uint64_t began, reads_began;
    uint64_t work_max; /* the most in one pass */
    bool is_short;     /* an allowance has not sufficed */
};

/* A job of api_read_in_slices(). */
struct api_long_read {
    struct waiter waiter;
    /* Called when the read would have to wait for memory. True: it has joined
     * another queue, to continue within its tenant's allowance. */
    bool (*ration)(struct waiter *w);
    uint64_t view_ms; /* when the read took its view; 0: it has none */
};

struct api_scheduler {
    struct fair_queue queues[QUEUE_INPUT];
    uint32_t slot_counts[QUEUE_INPUT];
    /* The jobs of api_run_in_slices(). Streams that wait to pass watchers to an
     * I/O thread are in `offloads`: there may be thousands, and writes must not
     * wait for them. */
    struct fair_queue slices, offloads;
    struct timer *retry_timer; /* runs while reads wait for memory */
    enum api_saturation saturation;
    uint64_t next_slice_ms; /* for long reads, while they are paced */
};

/* ---- allowance.c ---- */
/* Whether the call may get a response of this size now. It then counts for the
 * tenant, in place of the call's earlier size. */
bool api_allowance_take(struct grpc_call *call, uint64_t bytes);
/* The same for a read that holds more than its size shows, or whose size
 * varies. It takes more than half of the allowance, so a tenant has one at a
 * time. */
bool api_allowance_take_half(struct grpc_call *call, uint64_t bytes);
/* Returns the allowance of a call that got no more, and tells what it has to
 * wait for: the tenant's own responses, or the end of the shortage. */
enum queue_kind api_allowance_give_back(struct grpc_call *call);
/* Whether half of the tenant's allowance is free. */
bool api_allowance_has_half(const struct api *a, const struct api_tenant *t);
void api_allowance_release(struct api *a, const struct grpc_charge *charge);

/* ---- charge.c ---- */
/* Charges a tenant for a new call until it is released. API_OVER_LIMIT. */
int api_charge_begin(struct grpc_call *call, struct api_tenant *t);
static inline struct api_tenant *api_charged_tenant(struct grpc_call *call)
{
    return grpc_call_charge(call)->account;
}

/* ---- flush_lag.c ---- */
/* `lags`: the unflushed changes of this member have reached their limit. */
void api_lag_set_own(struct api *a, bool lags);

/* ---- pass_budget.c ---- */
/* Counts work that is not done by the store or the watch hub. */
void api_pass_spend(struct api *a, uint64_t work);
/* Whether this pass of the loop has time for another read. */
bool api_pass_has_time(const struct api *a);
/* All work so far, and the part of it since an earlier result. */
uint64_t api_total_work(const struct api *a);
uint64_t api_work_since(const struct api *a, uint64_t before);
/* Call after entries were applied, whose work must not starve the reads.
 * Returns that work. */
uint64_t api_pass_renew(struct api *a);
void api_pass_end(struct pass_hook *h);

/* ---- queues.c ---- */
/* Whether a read may begin now, without waiting for its turn. */
bool api_may_read_now(const struct api *a);
/* Calls `begin` once in a later pass, unless `w` is removed from its list. It
 * may propose. */
void api_queue_add(struct grpc_call *call, enum queue_kind need,
                   struct waiter *w, bool (*begin)(struct waiter *w));
/* The same in the queue of a given owner. */
void api_queue_add_as(struct api *a, uint64_t owner, enum queue_kind need,
                      struct waiter *w, bool (*begin)(struct waiter *w));
/* Calls `begin` of the next tenant's first waiter. Returns false if none waits.
 */
bool api_queue_run_next(struct api *a, enum queue_kind need);
/* Call when the window may have opened. */
void api_wake_proposals(struct api *a);
/* Whether a slot may be taken now, without waiting for a turn. */
bool api_slot_is_free(const struct api *a, const struct api_tenant *t,
                      enum queue_kind need);
/* Takes a slot that is free, or for which the caller has got its turn. */
void api_slot_take(struct api *a, struct api_tenant *t, enum queue_kind need);
void api_slot_release(struct api *a, struct api_tenant *t,
                      enum queue_kind need);
/* Begins the reads that this pass has room for. True: more wait for time. */
bool api_queues_run(struct api *a);
bool api_queues_need_memory(struct api *a);
void api_queues_init(struct api *a);
void api_queues_release(struct api *a);

/* ---- reservation.c ---- */
void api_write_release(struct api *a, struct api_reserved *r);
/* Lets the writes that wait try again. */
void api_write_wake(struct api *a);

/* ---- slices.c ---- */
/* Calls `slice` repeatedly, in turn with other jobs, until it returns true. */
void api_run_in_slices(struct api *a, struct waiter *w,
                       bool (*slice)(struct waiter *w));
/* The same for a job that reads keys for a response. It pauses under memory
 * pressure. */
void api_read_in_slices(struct grpc_call *call, struct api_long_read *r,
                        bool (*slice)(struct waiter *w),
                        bool (*ration)(struct waiter *w));
/* If true, the read must fail in its next slice, which it then gets without
 * waiting for its turn or for memory. */
bool api_view_has_expired(const struct api *a, const struct api_long_read *r);
/* Runs a slice of one long read, unless it is paced or waits for memory. While
 * no further read is admitted, the same one continues until it ends. */
void api_continue_long_reads(struct api *a, bool may_grow, bool is_paced);

/* ---- tenant.c ---- */
void api_tenants_init(struct api *a);
void api_tenants_release(struct api *a);
/* Whether fixed budgets of memory and time apply; see base/admission/memory.h.
 */
bool api_is_strict(const struct api *a);
/* Call when the limits may have changed. */
void api_tenants_follow_limits(struct api *a);
void api_tenants_tick(struct api *a, uint64_t now_ms);
/* Valid until the next tick. NULL: the call's connection would exceed the
 * tenant's limit, which a->refusal explains. */
struct api_tenant *api_tenant_of(struct api *a, const struct grpc_call *call);
/* The user of a connection's last call; empty: none. `state` may be NULL. */
struct slice api_connection_user(const struct grpc_conn_state *state);
/* Finds or adds the caller's tenant without counting the call's connection. */
struct api_tenant *api_tenant_of_caller(struct api *a,
                                        const struct grpc_call *call);
/* Finds or adds a tenant. Valid until the next tick. */
struct api_tenant *api_tenant_get(struct api *a, struct slice name,
                                  bool is_user);
/* NULL: the tenant is not known to this member. */
struct api_tenant *api_tenant_find(const struct api *a, struct slice name,
                                   bool is_user);
/* Inside the interceptor: counts the call's connection, and charges the tenant.
 * `is_known`: this member can tell the call's user. False: the call has ended.
 */
bool api_tenant_admit(struct api *a, struct grpc_call *call, bool is_known);

/* ---- write_memory.c ---- */
/* Whether a write that needs this much memory can be proposed. */
enum memory_verdict api_memory_request(struct api *a, uint64_t bytes);
/* Whether the other members can apply changes of this size. *refresh is 0 at
 * first, and is kept while the write waits for their reports. */
enum memory_verdict api_memory_ask_peers(const struct api *a, uint64_t bytes,
                                         uint64_t *refresh);
/* Keeps reads from taking the memory of a proposed write; negative: releases
 * it. */
void api_memory_promise(struct api *a, int64_t bytes);
/* Whether another lease or leased key fits. API_LEASES_TOO_LARGE. */
int api_memory_check_leases(const struct api *a);

#endif
