/* The quotas of the store and of prefixes, and the limits of users. */
#ifndef API_QUOTA_INTERNAL_H
#define API_QUOTA_INTERNAL_H

#include "api/call/internal.h"
#include "api/core/compactor.h"

enum {
    API_LEADERLESS_ELECTIONS = 3,
    /* The compaction of footprint.c keeps as much history as Kubernetes does.
     */
    API_HISTORY_KEPT_MS = 5 * 60 * 1000,
    API_ALARM_SIZE_MAX = 3 * (1 + VARINT_SIZE_MAX),
};

/* The sums over all prefixes at the last tick; see footprint.c. */
struct api_footprints {
    int64_t bytes, overhead;
    int64_t unused;   /* the bytes that the quotas have left */
    int64_t churn;    /* the bytes that are borrowed for old revisions */
    bool is_estimate; /* the worst cases of later writes have been added */
};

struct api_quotas {
    struct api *api;
    struct replica_proposal nospace; /* proposal of the NOSPACE alarm */
    bool nospace_busy;
    uint64_t file_bytes; /* the store's size at the last tick */
    uint64_t growing_until_ms;
    struct api_footprints footprints;
    struct api_compactor compactor; /* compacts history above a quota */
    struct api_limit_stats stats;
    uint64_t next_stats_pass; /* `stats` is outdated from this pass on. */
    struct waiter counting;   /* the job of api_space_count() */
    bool is_count_long;       /* The count needs more than one slice. */
};

/* ---- alarm.c ---- */
bool api_alarm_is_raised(const struct api *a, uint64_t member, int32_t type);
/* Encodes the AlarmRequest that raises an alarm; `to` holds
 * API_ALARM_SIZE_MAX. */
struct slice api_alarm_encode(uint64_t member, int32_t type, uint8_t *to);

/* ---- footprint.c ---- */
/* API_OVER_LIMIT: the store has no room for this write in the account. */
int api_footprint_check(struct api *a, const struct quota_account *account,
                        const struct quota_claim *write);
/* The same for another lease of a user who has `count`. */
int api_footprint_check_leases(struct api *a, struct slice user, int64_t count);
/* The leader also compacts the history of prefixes that borrow too much. */
void api_footprint_tick(struct api *a, uint64_t now_ms);

/* ---- limits.c ---- */
api_method api_limits_set, api_limits_list;

/* ---- prefix_quota.c ---- */
/* Only while there are accounts. They check the quotas, and reserve the growth
 * in c->reserved. API_OVER_LIMIT, and errors of the store. */
int api_space_reserve_put(struct api_call *c, const struct proto_put *put);
int api_space_reserve_txn(struct api_call *c, const Pb__TxnRequest *txn);
/* Whether the user may see the use of the account. */
bool api_space_is_visible(const struct api *a, const struct auth_caller *caller,
                          const struct quota_account *account);
/* Begins to count the keys of new accounts, in slices. */
void api_space_count(struct api *a);
void api_space_tick(struct api *a, uint64_t now_ms);

/* ---- store_quota.c ---- */
/* api_store_bytes(), which is also passed to apply. */
uint64_t api_measure_store(struct api *a);
/* 0, or API_NO_SPACE, which may also raise the NOSPACE alarm. */
int api_check_quota(struct api *a, uint64_t cost);
/* Measures the store, and raises the alarm for has_exceeded_quota. */
void api_quota_tick(struct api *a);
void api_quota_stop(struct api *a);

/* ---- user_limits.c ---- */
/* These return 0 or API_OVER_LIMIT. A lease belongs to the user in its entry,
 * so an address with a limit becomes the user of `caller`. */
int api_tenant_check_lease(struct api *a, const struct grpc_call *call,
                           struct auth_caller *caller);
int api_tenant_check_watch(struct api_stream *s);
/* Call after each request of a stream of watches, and at its end. */
void api_tenant_count_watches(struct api_stream *s);
void api_tenant_end_watches(struct api_stream *s);
/* Call when the hub cancels a watch, which it also does without a request. */
void api_tenant_cancel_watch(struct api_stream *s);

#endif
