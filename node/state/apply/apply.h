/*
 * Applies committed entries to the store, with an identical result on every
 * member, and encodes the response if a client of this member waits for it.
 *
 * On the path of a Put: replica's callbacks.apply -> apply_entry -> mvcc_begin,
 * mvcc_put, lease_attach, mvcc_end -> (server) watch_notify -> api's done.
 *
 * Responses are encoded without generated structs, since most of their bytes
 * are only copied: apply_out.body gets the fields after the header, with
 * KeyValues copied as they are stored. api adds the header.
 *
 * Pure: effects outside the store, and the clock, are in struct apply_hooks.
 * Loop thread only.
 */
#ifndef APPLY_APPLY_H
#define APPLY_APPLY_H

#include <stdbool.h>
#include <stdint.h>

#include "auth/auth.h"
#include "base/buf.h"
#include "base/slice.h"
#include "base/version.h"
#include "kvdb/kvdb.h"
#include "lease/lease.h"
#include "limit/limit.h"
#include "mvcc/mvcc.h"
#include "proto/internal.pb-c.h"
#include "proto/membership.pb-c.h"
#include "proto/proto.h"
#include "proto/rpc.pb-c.h"

struct apply;

enum {
    /* Limit on the depth of nested Txns; checked before any recursion. */
    APPLY_TXN_DEPTH_MAX = 500,
    /* Largest response that gRPC can send. */
    APPLY_BODY_BYTES_MAX = INT32_MAX,
    /* Size that the quota assumes for a put, in addition to key and value, and
       for a lease. */
    APPLY_COST_PUT = 256,
    APPLY_COST_LEASE = 64,
};

/* Called while an entry is applied that has an effect outside the store. */
struct apply_hooks {
    void (*cluster_version_set)(void *ctx, const char *version);
    void (*member_attributes_set)(void *ctx, uint64_t member_id,
                                  const Pbm__Attributes *attributes);
    void (*downgrade_set)(void *ctx, bool enabled, const char *version);
    /* Returns the current monotonic time. Only entries that start a lease or a
     * token need it. */
    uint64_t (*clock_ms)(void *ctx);
    void *ctx;
    /* Whether the current entry, whose effect depends on damaged data, may be
     * rejected; may be NULL. */
    bool (*may_reject)(void *ctx);
};

struct apply_config {
    /* Indirect, because a snapshot replaces the store. */
    struct mvcc *const *mvcc;
    struct kvdb *const *db;
    struct lessor *lessor;
    struct auth_tokens tokens; /* apply takes them over */
    uint64_t quota_bytes;      /* limit on the store's size; 0: none */
    struct apply_hooks hooks;
};

/* The response to a proposal. The proposer calls apply_out_init() before
 * proposing, and apply_out_release() afterwards. */
struct apply_out {
    /* The error for the client: ERR_LEASE_NOT_FOUND, ERR_KEY_NOT_FOUND,
     * ERR_COMPACTED, ERR_FUTURE, ERR_NO_SPACE (quota or NOSPACE alarm),
     * ERR_CORRUPT (CORRUPT alarm), ERR_EXISTS (lease), ERR_TOO_LARGE (lease
     * TTL, response), ERR_UNSUPPORTED, and the errors of auth_check_*(),
     * auth_apply() and limits_set(). */
    int err;
    int64_t revision;  /* for the header */
    bool has_changed;  /* the entry has created this revision */
    struct slice user; /* user of the proposal; valid until `done` returns */
    struct buf body;   /* the response's fields after the header */
    /* The keys that were deleted with a lease, each as field 1, up to the
     * buffer's maximum size. That is 0 unless the proposer sets it. */
    struct buf lost_keys;
    uint64_t lost_count; /* number of keys deleted with the lease */
    /* Only for compactions; may be NULL. Called when the old records have been
     * deleted, but not when `err` is set. `out` must stay valid until then. */
    void (*compacted)(struct apply_out *out, int err);
};

void apply_out_init(struct apply_out *out);
void apply_out_release(struct apply_out *out);

/* Reads alarms, users, roles and limits from the store. ERR_CORRUPT, ERR_IO. */
int apply_new(const struct apply_config *config, struct apply **ret_apply);
/* Close the store first, because its flushes write the use of quotas. NULL is
 * fine. */
void apply_free(struct apply *a);
/* Reads alarms, users, roles and limits again after a snapshot has replaced the
 * store. */
int apply_load(struct apply *a);
/* The users and roles; apply owns them. */
struct auth *apply_auth(const struct apply *a);
/* The limits of tenants; apply owns them. */
struct limits *apply_limits(const struct apply *a);
/* Sets the size of the store, which is compared with the quota. */
void apply_set_store_bytes(struct apply *a, uint64_t bytes);

/*
 * Applies one normal entry. `out` is NULL if no client of this member waits for
 * the response. An error for the client is stored in out->err, and the result
 * is 0. After any other result the member must stop, or its store would diverge
 * from the others. ERR_UNSUPPORTED: unknown kind of entry; ERR_CORRUPT: the
 * entry is malformed or the store is damaged; ERR_IO.
 */
int apply_entry(struct apply *a, uint64_t index, uint64_t term,
                struct slice data, struct apply_out *out);
/* Applies an entry that does not change the store: an empty one or a conf
 * change. */
void apply_nothing(struct apply *a, uint64_t index, uint64_t term);
/* The kind of a normal entry, such as ENTRY_PUT, and its message; 0: none. */
uint32_t apply_kind(struct slice data, struct slice *ret_message);
/* Calls `found` for the keys that a normal entry will look up. Those in nested
 * Txns are omitted. */
void apply_each_key(const struct apply *a, struct slice data,
                    void (*found)(void *ctx, struct slice key), void *ctx);
/* Calls `found` for the leases that a normal entry may revoke or shorten. */
void apply_each_lease(struct slice data,
                      void (*found)(void *ctx, int64_t lease), void *ctx);
/* The request id inside a normal entry; 0: none. */
uint64_t apply_request_id(struct slice data);

/* ---- quirks.c: how older releases of etcd differ from 3.7 ---- */

enum apply_quirk {
    /* A permission may have an empty key, or an end before its key. */
    QUIRK_ANY_PERMISSION_RANGE = 1 << 0,
    /* Even root needs the current auth revision to revoke a lease with keys. */
    QUIRK_REVOKE_CHECKS_ROOT = 1 << 1,
    /* Status needs no user. */
    QUIRK_OPEN_STATUS = 1 << 2,
    /* Nor do the lease calls, the lists of members and alarms, and Compact. */
    QUIRK_OPEN_CALLS = 1 << 3,
    /* A nested Txn needs no permissions. */
    QUIRK_NESTED_UNCHECKED = 1 << 4,
    /* A put in a Txn needs no permissions for its lease, or for prev_kv. */
    QUIRK_TXN_LEASE_UNCHECKED = 1 << 5,
    QUIRK_TXN_PREV_KV_UNCHECKED = 1 << 6,
    /* A NOSPACE alarm does not stop the puts of a nested Txn. */
    QUIRK_NESTED_WITHOUT_COST = 1 << 7,
    /* During an alarm, no entry needs permissions. */
    QUIRK_ALARM_ENDS_CHECKS = 1 << 8,
    /* Members other than the proposer drop the ranges of the outermost Txn, so
     * neither their permissions nor their revisions reject it there. cofre
     * applies such a Txn as the proposer does, which has told the client. */
    QUIRK_TXN_RANGES_DROPPED = 1 << 9,
    /* An explicitly empty range_end selects all following keys, and a field
     * with the wrong wire type crashes the member. etcd encodes each request
     * again, so its own entries contain neither. */
    QUIRK_OLD_DECODER = 1 << 10,
};
uint32_t apply_quirks_of(struct version etcd);
/* Adopts the quirks of the release `etcd`, which may be unknown, if the cluster
 * version is inherited. Otherwise there are none. */
void apply_follow_etcd(struct apply *a, struct version cluster,
                       struct version etcd);
uint32_t apply_quirks(const struct apply *a);

/* ---- reads, called by api between entries ---- */

/*
 * A Range that is executed in steps, so that a long one does not delay other
 * requests. All steps read the revision at which the Range began. A sorted
 * Range, in any order but by ascending key, first reads all keys and then adds
 * them to the response.
 */
struct apply_range_job {
    /* The caller owns key and end, which must stay valid until the end. */
    struct proto_range range;
    struct buf from; /* key at which the next step begins; empty: first step */
    int64_t count;   /* RangeResponse.count so far */
    int64_t sent;    /* keys added to the response so far */
    bool more;       /* RangeResponse.more */
    bool done;       /* the response is complete */
    /* A step ends and sets `paused` when the response has reached one of these
     * limits and there are further keys to add. 0: no limit. */
    int64_t pause_sent;
    size_t pause_bytes;
    /* An unsorted Range also pauses before a key that might make the response
     * larger than this. 0: no limit. */
    size_t room_bytes;
    bool paused;
    /* The Range lists a directory, whose name is as long as the end of the
     * range. Each subdirectory is returned as one key that ends with a slash,
     * and its keys are skipped. The Range must have an end, and no limit, order
     * or filter. */
    bool is_listing;
    /* The current store contains only keys before this one; empty: all keys. A
     * step that reaches it sets `is_short`, and the next step must get a store
     * that continues from there. */
    struct slice until;
    bool is_short;
    /* For a sorted Range: keys and values in the store stay valid from one step
     * to the next. If the first step cannot finish the Range, it sets this, and
     * the caller must then guarantee it. */
    bool is_store_pinned;
    struct apply_order *order; /* keys that a sorted Range has read so far */
    int64_t seen;              /* keys that the last step has examined */
};
enum {
    APPLY_STEP_KEYS = 2000,       /* most keys that a step reads */
    APPLY_STEP_COUNTS = 20000,    /* most keys, if it only counts them */
    APPLY_STEP_BYTES = 112 << 10, /* a step ends after adding this many bytes */
    APPLY_STEP_WORK = APPLY_STEP_KEYS * MVCC_ROW_WORK,
};
/* Begins a Range. After an error, ERR_COMPACTED or ERR_FUTURE,
 * apply_range_end() must not be called. */
int apply_range_begin(struct mvcc *m, const struct proto_range *range,
                      struct apply_range_job *ret_job);
/* Executes the next step, which appends fields of the RangeResponse to `body`;
 * to be called until job->done. ERR_COMPACTED: the revision was compacted after
 * the Range began; ERR_TOO_LARGE: the response exceeds APPLY_BODY_BYTES_MAX;
 * ERR_CORRUPT; ERR_IO. */
int apply_range_step(struct mvcc *m, struct apply_range_job *job,
                     struct buf *body);
/* The memory that a Range holds between two steps. */
size_t apply_range_held_bytes(const struct apply_range_job *job);
void apply_range_end(struct apply_range_job *job);
/* Executes a whole Range. */
int apply_range(struct apply *a, const struct proto_range *range,
                struct buf *body);
/* Evaluates the comparisons of a Txn, without those of nested ones, in steps as
 * above. */
struct apply_compare_job {
    int64_t revision; /* 0: the current one */
    size_t at;        /* index of the current comparison */
    struct buf from;  /* key at which its next step begins */
    bool any;         /* it has found a key */
    bool holds;       /* all comparisons evaluated so far hold */
    bool done;
};
void apply_compare_begin(struct apply_compare_job *job, int64_t revision);
int apply_compare_step(struct mvcc *m, const Pb__TxnRequest *txn,
                       struct apply_compare_job *job);
void apply_compare_end(struct apply_compare_job *job);
/* Checks that the caller may execute all operations of a Txn, in both branches
 * and in nested ones. Errors are those of auth_check_keys(). */
int apply_check_txn(struct apply *a, const struct auth_caller *who,
                    const Pb__TxnRequest *txn);
/* The same without the leases, whose keys may change before the Txn is applied.
 * A Txn that fails this check will be rejected. */
int apply_check_txn_keys(struct apply *a, const struct auth_caller *who,
                         const Pb__TxnRequest *txn);
int apply_check_delete(struct apply *a, const struct auth_caller *who,
                       const Pb__DeleteRangeRequest *request);
/* Checks that the caller has `right` on all keys of the lease; root always has.
 */
int apply_check_lease(struct apply *a, const struct auth_caller *who,
                      int64_t lease, enum auth_right right);
/* The depth of nested Txns in the encoded message; 1: none is nested. Counts up
 * to APPLY_TXN_DEPTH_MAX + 1. */
uint32_t apply_txn_depth(struct slice message);
void apply_range_of(const Pb__RangeRequest *from, struct proto_range *ret);

/* Bytes that a request may add to the store, for the quota; 0: none. */
uint64_t apply_cost_put(struct slice key, struct slice value);
uint64_t apply_cost_txn(const Pb__TxnRequest *txn);

/* ---- alarms ---- */
struct apply_alarm {
    uint64_t member_id;
    int32_t type; /* Pb__AlarmType, or an unknown one from another member */
};
const struct apply_alarm *apply_alarms(const struct apply *a,
                                       size_t *ret_count);
bool apply_alarm_active(const struct apply *a, int32_t type);

/* ---- the work of a write, in the unit of mvcc_work() ---- */
/* The work is estimated before the write is proposed, since an entry is applied
 * in one step and cannot be rejected then. Both branches of a Txn count. */

struct apply_write {
    /* The request is one of these four. */
    const struct proto_put *put;
    const struct proto_delete *del;
    const Pb__TxnRequest *txn;
    int64_t revoked_lease;
    struct slice message; /* the encoded request */
    /* Leaves out the ranges that take time but little memory, so the work is
     * incomplete. */
    bool is_memory_only;
};

/* What is known about a write without reading the store. */
struct apply_shape {
    uint64_t work;   /* The work of handling the request's own bytes. */
    uint64_t added;  /* The work of reading everything that the write puts. */
    uint64_t memory; /* The bytes for the request, and for a revocation. */
    uint32_t range_count;
    /* How often the write reads or copies the value of a single key. */
    uint32_t value_count;
    uint32_t span_count; /* The number of such keys and of ranges. */
    /* Only the store tells the work: the write has a range, reads an old
     * revision, or returns a value from deeply nested Txns. */
    bool needs_weighing;
    /* The most work of revoking a lease that the write attaches a key to. */
    uint64_t lease_work;
    /* The work that the write's puts add to revoking their leases. */
    uint64_t leased;
};
struct apply_shape apply_shape_of(const struct apply *a,
                                  const struct apply_write *w);
uint64_t apply_revocation_work(const struct apply *a, int64_t lease);
uint64_t apply_revocation_memory(const struct apply *a, int64_t lease);

/* Reads the store in steps, as the write would. */
struct apply_weighing {
    struct apply_span *spans;
    uint32_t count, at;
    struct buf from; /* the next key of spans[at]; empty: its first */
    /* The most spans that have a key in common. A key that is put before the
     * write is applied adds its work so many times. */
    uint32_t depth;
    uint64_t work;  /* The work that the steps have found so far. */
    uint64_t bytes; /* An upper bound of the size of the response. */
    uint64_t
        history_work; /* The part of `work` for keys that no longer exist. */
    uint64_t
        memory; /* The bytes for changes and sorting, without the response. */
};
/* The keys of the write must outlive the weighing. */
void apply_weigh_begin(const struct apply *a, const struct apply_write *w,
                       const struct apply_shape *shape,
                       struct apply_weighing *ret);
/* The weighing is complete when `at` has reached `count`. Errors of
 * mvcc_range(). */
int apply_weigh_step(struct mvcc *m, struct apply_weighing *g);
void apply_weigh_end(struct apply_weighing *g);
/* The memory that the changes of a committed entry will take. This reads its
 * ranges in one step. */
uint64_t apply_entry_memory(const struct apply *a, struct slice data);

#endif
