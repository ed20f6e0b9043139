/*
 * Enforces the limits of tenants before a request runs or is proposed. A tenant
 * is a user or, for a call without one, an IP address.
 *
 *   tenant.c   which tenant calls; its connections, watches and leases
 *   space.c    the quotas of prefixes (quota/)
 *   footprint.c  their history and overhead
 *   write.c    reserves the work of its writes
 *   memory.c   the memory that writes and leases will need
 *   lag.c      limits its writes while a disk lags
 *   charge.c   the memory of its open calls
 *   room.c     its responses while memory is short
 *   turns.c    its reads while they wait for time or memory
 *   limits.c   the service cofre.Limits
 */
#ifndef API_TENANTS_H
#define API_TENANTS_H

#include <stdatomic.h>

#include "api.h"
#include "base/admission/write_gate.h"
#include "base/table.h"
#include "compactor.h"
#include "later.h"
#include "limit/limit.h"

struct api_call;
struct api_stream;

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

/* The part of a stream of watches. All zeros until its first request. */
struct api_tenant_stream {
    struct api_tenant *tenant;
    int64_t watch_count; /* this stream's part of the tenant's count */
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
    struct pass_hook hook;
    uint64_t spent; /* the sum of api_room_spend() */
    /* All work up to the start of the pass, and up to its last entry. */
    uint64_t began, reads_began;
    uint64_t work_max; /* the most in one pass */
    bool is_short;     /* an allowance has not sufficed */
};

/* The sums over all prefixes at the last tick; see footprint.c. */
struct api_footprints {
    int64_t bytes, overhead;
    int64_t unused;   /* the bytes that the quotas have left */
    int64_t churn;    /* the bytes that are borrowed for old revisions */
    bool is_estimate; /* the worst cases of later writes have been added */
};

struct api_tenants {
    const struct auth *auth;
    struct limits *limits;
    struct quota_book *book;
    struct api_footprints footprints;
    struct api_limit_stats stats;
    bool has_stats; /* `stats` was computed in this pass of the loop */
    struct table by_name;
    struct list all;
    uint64_t limits_revision; /* at the last check for shares */
    bool has_warned_of_shares;
    uint64_t sweep_ms; /* idle tenants are freed at this time */
    /* A bit for each RPC whose calls do not count for their connection. */
    uint64_t free_rpcs;
    struct api_compactor compactor; /* compacts history above a quota */
    struct buf refusal;             /* the text of the last API_OVER_LIMIT */
    uint64_t refused_counts[API_LIMIT_KINDS];
    enum api_limit_kind last_refusal_kind;
};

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
 * tenant's limit, which a->tenants.refusal explains. */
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
/* Counts a rejection, and returns the buffer for its text. */
struct buf *api_tenant_refusal(struct api *a, enum api_limit_kind kind);
/* A follower may not have applied the deletion that has made room. True: the
 * rejection `err` is withdrawn, and `again` is called after a linearizable
 * read, once for each call. */
bool api_tenant_confirms_refusal(struct api_call *c, int err,
                                 void (*again)(struct api_call *c));
/* Appends a quoted prefix or name, shortened if it is long. */
void api_tenant_quote(struct buf *out, struct slice name);
/* These return 0 or API_OVER_LIMIT. A lease belongs to the user in its entry,
 * so an address with a limit becomes the user of `who`. */
int api_tenant_check_lease(struct api *a, const struct grpc_call *call,
                           struct auth_caller *who);
int api_tenant_check_watch(struct api_stream *s);
/* Call after each request of a stream of watches, and at its end. */
void api_tenant_count_watches(struct api_stream *s);
void api_tenant_end_watches(struct api_stream *s);
/* Call when the hub cancels a watch, which it also does without a request. */
void api_tenant_cancel_watch(struct api_stream *s);

/* ---- write.c ---- */
/* Proposes a write of keys, now or later, or rejects it. A Txn, and a message
 * that is not the call's own, must be in the call's memory. */
void api_write(struct api_call *c, const struct apply_write *w,
               void (*proceed)(struct api_call *c));
/* Only if c->queued is set. */
void api_write_dequeue(struct api_call *c);
/* Counts the call's lease for its tenant until the grant is applied. */
void api_write_reserve_lease(struct api_call *c);
void api_write_release(struct api *a, struct api_reserved *r);
/* Lets the writes that wait try again. */
void api_write_wake(struct api *a);
/* Also resumes held writes, or rejects those that have waited too long. */
void api_write_tick(struct api *a);

/* ---- memory.c ---- */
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

/* ---- lag.c ---- */
/* `lags`: the unflushed changes of this member have reached their limit. */
void api_lag_set_own(struct api *a, bool lags);

/* ---- charge.c ---- */
/* Charges a tenant for a new call until it is released. API_OVER_LIMIT. */
int api_charge_begin(struct grpc_call *call, struct api_tenant *t);
struct api_tenant *api_charged_tenant(struct grpc_call *call);

/* ---- turns.c ---- */
/* Whether a read may begin now, without waiting for its turn. */
bool api_turn_is_free(const struct api *a);
/* Calls `begin` once in a later pass, unless `w` is removed from its list. It
 * may propose. */
void api_turn_await(struct grpc_call *call, enum queue_kind need,
                    struct waiter *w, bool (*begin)(struct waiter *w));
/* The same in the queue of a given owner. */
void api_turn_await_as(struct api *a, uint64_t owner, enum queue_kind need,
                       struct waiter *w, bool (*begin)(struct waiter *w));
/* Calls `begin` of the next tenant's first waiter. Returns false if none waits.
 */
bool api_turn_give(struct api *a, enum queue_kind need);
/* Passes c->proposal to the replica, deferred until the tenant's turn if the
 * window is closed. */
void api_call_propose_in_turn(struct api_call *c);
/* Call when the window may have opened. */
void api_turns_wake_proposals(struct api *a);
/* Whether a slot may be taken now, without waiting for a turn. */
bool api_slot_is_free(const struct api *a, const struct api_tenant *t,
                      enum queue_kind need);
/* Takes a slot that is free, or for which the caller has got its turn. */
void api_slot_take(struct api *a, struct api_tenant *t, enum queue_kind need);
void api_slot_release(struct api *a, struct api_tenant *t,
                      enum queue_kind need);
/* Begins the reads that this pass has room for. True: more wait for time. */
bool api_turns_give(struct api *a);
bool api_turns_need_memory(struct api *a);
/* api_turn_await() for a unary call. */
void api_call_await(struct api_call *c, enum queue_kind need,
                    void (*proceed)(struct api_call *c));
/* Calls `proceed` now, or when it is the call's turn to take a slot. */
void api_call_await_slot(struct api_call *c, enum queue_kind need,
                         void (*proceed)(struct api_call *c));

/* ---- room.c ---- */
/* Counts work that is not done by the store or the watch hub. */
void api_room_spend(struct api *a, uint64_t work);
/* Whether this pass of the loop has time for another read. */
bool api_room_in_pass(const struct api *a);
/* All work so far, and the part of it since an earlier result. */
uint64_t api_room_work(const struct api *a);
uint64_t api_room_work_since(const struct api *a, uint64_t before);
/* Whether the call may get a response of this size now. It then counts for the
 * tenant, in place of the call's earlier size. */
bool api_room_take(struct grpc_call *call, uint64_t bytes);
/* The same for a read that holds more than its size shows, or whose size
 * varies. It takes more than half of the allowance, so a tenant has one at a
 * time. */
bool api_room_take_alone(struct grpc_call *call, uint64_t bytes);
/* Gives back the room of a call that got no more, and tells what it has to wait
 * for: the tenant's own responses, or the end of the shortage. */
enum queue_kind api_room_need(struct grpc_call *call);
/* Whether half of the tenant's allowance is free. */
bool api_room_has_half(const struct api *a, const struct api_tenant *t);
void api_room_release(struct api *a, const struct grpc_charge *charge);
/* Call after entries were applied, whose work must not starve the reads. */
void api_room_renew(struct api *a);
void api_room_end_pass(struct pass_hook *h);

/* ---- footprint.c ---- */
/* API_OVER_LIMIT: the store has no room for this write in the account. */
int api_footprint_check(struct api *a, const struct quota_account *account,
                        const struct quota_claim *write);
/* The same for another lease of a user who has `count`. */
int api_footprint_check_leases(struct api *a, struct slice user, int64_t count);
/* The leader also compacts the history of prefixes that borrow too much. */
void api_footprint_tick(struct api *a, uint64_t now_ms);

/* ---- space.c ---- */
/* Only while there are accounts. They check the quotas, and reserve the growth
 * in c->reserved. API_OVER_LIMIT, and errors of the store. */
int api_space_reserve_put(struct api_call *c, const struct proto_put *put);
int api_space_reserve_txn(struct api_call *c, const Pb__TxnRequest *txn);
void api_space_release(struct api *a, struct api_reserved *r);
/* Whether the user may see the use of the account. */
bool api_space_is_visible(const struct api *a, const struct auth_caller *who,
                          const struct quota_account *account);
/* Begins to count the keys of new accounts, in slices. */
void api_space_count(struct api *a);
void api_space_tick(struct api *a, uint64_t now_ms);

#endif
