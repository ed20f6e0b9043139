/*
 * The lessor manages leases, the keys attached to them and, on the leader,
 * their expiry. Pure: the time is an argument, in monotonic milliseconds, and
 * rows are staged in kvdb with the entry that changed them. Callers round the
 * time down, so a lease expires only in the millisecond after its end.
 *
 * On the path of a Put: apply -> mvcc_put -> lease_detach, lease_attach. Grant,
 * revoke and checkpoint take effect when their entry is applied, on every
 * member. Only the leader's lessor, which etcd calls the primary one, renews
 * leases and lets them expire.
 *
 * Loop thread only.
 */
#ifndef LEASE_LEASE_H
#define LEASE_LEASE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"
#include "kvdb/kvdb.h"

struct lessor;

enum {
    /* With at least this many leases, a new leader spreads their expiries. */
    LEASE_SPREAD_FROM = 1000,
    /* Most expiries in one second, when they are spread. */
    LEASE_SPREAD_PER_SECOND = 750,
    LEASE_CHECKPOINT_S = 300, /* interval between checkpoints of a lease */
    /* Slots of the map that one call of lease_checkpoints_due() examines. */
    LEASE_CHECKPOINT_LOOKS = 20000,
};
#define LEASE_TTL_MAX INT64_C(9000000000) /* seconds */

struct lessor_config {
    struct kvdb *db;   /* NULL: nothing is stored (tests) */
    int64_t ttl_min_s; /* shorter TTLs are raised to this */
    /* lease_expired() returns an expired lease again after this time if it has
     * not been revoked. */
    uint64_t retry_ms;
};

struct lessor *lease_new(const struct lessor_config *config);
void lease_free(struct lessor *l); /* NULL is fine */

/* Replaces all leases by those in `db`, at start and after a snapshot was
 * installed. The caller then adds their keys with lease_attach_row().
 * ERR_CORRUPT: a malformed row; ERR_IO. */
int lease_load(struct lessor *l, struct kvdb *db);
/* A callback for mvcc_each_leased(); ctx is the lessor. A key whose lease no
 * longer exists stays without a lease. */
void lease_attach_row(void *ctx, int64_t lease, struct slice key);

/* ---- when entries are applied ---- */
/* *ret_ttl_s is the granted TTL, at least ttl_min_s. ERR_TOO_LARGE: it exceeds
 * LEASE_TTL_MAX; ERR_EXISTS: the id is in use; ERR_LEASE_NOT_FOUND: the id is
 * 0. */
int lease_grant(struct lessor *l, int64_t id, int64_t ttl_s, uint64_t now_ms,
                int64_t *ret_ttl_s);
/* Removes the lease and detaches its keys; apply deletes the keys themselves.
 * ERR_LEASE_NOT_FOUND. */
int lease_revoke(struct lessor *l, int64_t id);
/* Sets the remaining TTL with which the next leader starts; 0: the whole TTL.
 * An unknown lease is ignored, as in etcd. */
void lease_checkpoint(struct lessor *l, int64_t id, int64_t remaining_s);
bool lease_exists(const struct lessor *l, int64_t id);
/* Attaches a key, after detaching it from its old lease: a key has at most one.
 * ERR_LEASE_NOT_FOUND. */
int lease_attach(struct lessor *l, int64_t id, struct slice key);
/* Does nothing when the key is not attached to that lease. */
void lease_detach(struct lessor *l, int64_t id, struct slice key);
/* The attached keys in ascending order. The caller frees the array with free();
 * its slices are valid until the next attach, detach or revoke.
 * ERR_LEASE_NOT_FOUND. */
int lease_keys(const struct lessor *l, int64_t id, struct slice **ret_keys,
               size_t *ret_count);
/* Finds the first attached key that is not before `from`. False: there is none,
 * or no such lease. The key is valid as those of lease_keys() are. */
bool lease_seek_key(const struct lessor *l, int64_t id, struct slice from,
                    struct slice *ret_key);
/* The size of the attached keys, plus `each` for each of them; 0 if there is no
 * such lease. */
uint64_t lease_key_bytes(const struct lessor *l, int64_t id, uint64_t each);
bool lease_has_key(const struct lessor *l, int64_t id, struct slice key);
/* The memory of all leases and their keys. */
uint64_t lease_memory_bytes(const struct lessor *l);
/* The lease with the most keys; 0: none. It may miss a lease that has not grown
 * since a larger one lost its keys. */
int64_t lease_largest(const struct lessor *l);

/* ---- leader ---- */
/* This member became leader: each lease expires after extend_ms plus its TTL,
 * or the remaining TTL of its last checkpoint. */
void lease_promote(struct lessor *l, uint64_t now_ms, uint64_t extend_ms);
void lease_demote(struct lessor *l);
/* Replaces lease_promote() if no other member has led since lease_demote(),
 * `paused_ms` ago. Each lease keeps the time that it had left. */
void lease_resume(struct lessor *l, uint64_t now_ms, uint64_t paused_ms);
/* Leases expire this long after their TTL has ended, and can be renewed until
 * then. A lease that has expired stays so. */
void lease_set_grace(struct lessor *l, uint64_t now_ms, uint64_t grace_ms);
bool lease_is_primary(const struct lessor *l);
/* Restarts the TTL. ERR_NOT_LEADER; ERR_LEASE_NOT_FOUND; ERR_AGAIN: the lease
 * has expired and is about to be revoked. *ret_checkpoint: the last checkpoint
 * recorded a shorter remaining TTL, so the caller must propose a checkpoint of
 * 0. */
int lease_renew(struct lessor *l, int64_t id, uint64_t now_ms,
                int64_t *ret_ttl_s, bool *ret_checkpoint);
/* Writes up to `capacity` ids of expired leases and returns their number; 0
 * when not primary. An id is not returned again before retry_ms have passed. */
size_t lease_expired(struct lessor *l, uint64_t now_ms, int64_t *ret_ids,
                     size_t capacity);
/* Whether this lessor is primary, and the lease exists and has expired. */
bool lease_has_expired(const struct lessor *l, int64_t id, uint64_t now_ms);

/* A checkpoint: the remaining TTL of a lease. It is recorded in the log, so
 * that a new leader does not restart the whole TTL. */
struct lease_remainder {
    int64_t id;
    int64_t remaining_s;
};
/* Writes up to `capacity` leases that are due for a checkpoint, and returns
 * their number; 0 when not primary. A lease is due when its remaining TTL is
 * more than LEASE_CHECKPOINT_S, and at least LEASE_CHECKPOINT_S less than the
 * recorded one. Each call examines LEASE_CHECKPOINT_LOOKS slots of the map, and
 * the next call continues after them. */
size_t lease_checkpoints_due(struct lessor *l, uint64_t now_ms,
                             struct lease_remainder *ret, size_t capacity);

/* ---- queries ---- */
struct lease_info {
    int64_t ttl_s;       /* the granted TTL */
    int64_t remaining_s; /* rounded down; equal to ttl_s when not primary */
};
int lease_get(const struct lessor *l, int64_t id, uint64_t now_ms,
              struct lease_info *ret_info);
/* Returns the number of leases, and their ids in an array that the caller frees
 * with free(): by expiry when primary, else ascending. */
size_t lease_list(const struct lessor *l, int64_t **ret_ids);
size_t lease_count(const struct lessor *l);

struct lease_stats {
    uint64_t granted_total, revoked_total, renewed_total, expired_total;
};
void lease_get_stats(const struct lessor *l, struct lease_stats *ret_stats);

/* Asserts the invariants of the lessor. Its cost grows with the number of
 * leases and keys, so only tests and the simulator call it. */
void lease_check(const struct lessor *l);

#endif
