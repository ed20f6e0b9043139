/* The Lease service, expiry and checkpoints. */
#ifndef API_LEASE_INTERNAL_H
#define API_LEASE_INTERNAL_H

#include "api/kv/internal.h"
#include "base/idmap.h"

enum {
    API_REVOKES_MAX = 16,       /* expired leases revoked at a time */
    API_REVOKES_PER_TICK = 500, /* begun in each API_REVOKE_PERIOD_MS */
    API_REVOKE_PERIOD_MS = 500,
    API_CHECKPOINT_PERIOD_MS = 500,
    API_CHECKPOINTS_MAX = 1000, /* in one entry */
    API_KEEPALIVE_UNREAD_BYTES = 1 << 20,
    /* Unanswered requests of one stream at which the client is stopped; it
     * continues at half of them. */
    API_KEEPALIVE_QUEUE_MAX = 4096,
    /* Requests of one stream that a follower forwards at a time. */
    API_KEEPALIVE_FORWARDS_MAX = 64,
    /* Leases in one request to the leader, whose body is limited to 64 KiB. */
    API_LEASE_BATCH_MAX = 4096,
    /* While a tenant has more unanswered renewals, each of its streams is
     * stopped at two. */
    API_KEEPALIVE_TENANT_MAX = 65536,
    /* A listed lease or key takes this much memory, besides the key itself. */
    API_LEASE_ROW_BYTES = 64,
};

/* An expired lease whose revocation is proposed. */
struct api_revoke {
    struct replica_proposal proposal;
    struct api *api;
    bool busy;
    int64_t lease;
    uint64_t work;
    struct apply_out out; /* deleted keys, for the hooks */
};

/* Holds the leases that the entries up to `searched_index` will change; see
 * unapplied.c. */
struct api_unapplied {
    struct idmap leases;
    uint64_t searched_index;
    /* The search restarts once this entry is applied. It is 0 before a search.
     */
    uint64_t restart_index;
};

/* Measures how long committed entries wait to be applied; see expire.c. */
struct api_grace {
    uint64_t index, index_ms; /* `index` was committed by `index_ms`. */
    uint64_t applied_ms; /* All entries committed by this time are applied. */
    uint64_t period_ms, tick_ms; /* `period_ms` was set at `tick_ms`. */
};

struct api_leases {
    struct api_revoke revokes[API_REVOKES_MAX];
    struct idmap expiries; /* expired leases that wait for a turn, by id */
    uint32_t revoke_budget;
    uint64_t revoke_refill_ms;
    struct replica_proposal checkpoint;
    bool checkpoint_busy;
    uint64_t checkpoint_next_ms;
    struct list resets; /* of checkpoints; renewals wait for them */
    struct idmap resets_by_lease;
    struct list stalled; /* streams with renewals that lack a forwarding slot */
    struct list unasked; /* LeaseTimeToLive calls that lack one */
    struct api_unapplied unapplied;
    struct api_grace grace;
};

/* ---- checkpoint.c ---- */
void api_checkpoint_leases(struct api *a);
void api_checkpoint_stop(struct api *a);

/* ---- expire.c ---- */
void api_expire_adjust_grace(struct api *a);
/* Call after a step that may have blocked the loop, with the work it has done.
 */
void api_expire_excuse_step(struct api *a, uint64_t work);
void api_expire_leases(struct api *a);
void api_expire_stop(struct api *a);

/* ---- keepalive.c ---- */
api_method api_keepalive;
void api_keepalive_half_close(struct grpc_call *call);
void api_keepalive_end(struct grpc_call *call);

/* ---- keepalive_forward.c ---- */
/* Forwards the renewals that wait for a slot in one request. */
void api_keepalive_batch(struct api *a);

/* ---- lease.c ---- */
api_method api_lease_grant, api_lease_revoke, api_lease_leases;
/* Decodes the varint fields 1 and 2 into ret_numbers[1] and [2]. */
int api_lease_decode_numbers(struct slice message, uint64_t ret_numbers[3]);
/* api_propose() for a grant, which counts for its tenant until it is applied.
 */
void api_propose_grant(struct api_call *c, struct slice message,
                       void (*proceed)(struct api_call *c));

/* ---- time_to_live.c ---- */
api_method api_lease_time_to_live;
/* Forwards the calls that wait for a slot in one request. */
void api_time_to_live_batch(struct api *a);

/* ---- unapplied.c ---- */
/* Frees the set of leases if it is outdated. */
void api_unapplied_trim(struct api *a);
void api_unapplied_forget(struct api *a);

#endif
