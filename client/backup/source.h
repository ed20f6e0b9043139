/*
 * The cluster, as far as backups need it. All requests of this module
 * pass this interface, so that the model test can replace it.
 *
 * Functions block, and return 0 or ERR_*. After ERR_UNAVAILABLE `why` has the
 * client's error.
 */
#ifndef CLIENT_BACKUP_SOURCE_H
#define CLIENT_BACKUP_SOURCE_H

#include "base/buf.h"
#include "cofre.h"
#include "lineage/lineage.h"
#include "observation.h"
#include "proto/kv.pb-c.h"
#include "times/times.h"

struct source;

/* Takes over the client, whose call timeout is `timeout_ms`. */
struct source *source_new(struct cofre *c, uint64_t timeout_ms);
void source_free(struct source *s);

struct source_state {
    int64_t now_s; /* the server's clock; for etcd, the local one */
    /* Read linearizably: it has all writes acknowledged before `now_s`. */
    int64_t revision;
    /* Reaches at least `revision`, unless a proxy has chosen a lagging member.
     * etcd has none. */
    struct lineage lineage;
};
int source_query(struct source *s, struct source_state *ret, struct buf *why);
/* A number that increases with each change of users, roles and limits, and when
 * authentication is enabled or disabled. 0: etcd 3.4, which has none. */
int source_users(struct source *s, uint64_t *ret_version, struct buf *why);
/* Computes the version that source_users() returns. Enabling authentication
 * does not raise the auth revision, and disabling it does. */
static inline uint64_t source_users_version(uint64_t auth_revision,
                                            bool is_auth_enabled,
                                            uint64_t limits_revision)
{
    return 2 * (auth_revision + limits_revision) + is_auth_enabled;
}
/* Whether the cluster comes from an older etcd, and is not finalized yet. */
int source_is_inherited(struct source *s, bool *ret_is_inherited,
                        struct buf *why);
/* The times of the revisions after `after`; none for etcd. The first span
 * begins at 0 if the member does not know them. The caller releases *ret after
 * success. */
int source_times(struct source *s, int64_t after, struct times *ret,
                 struct buf *why);
/* Replaces each TTL of 0 by the one with which the lease was granted, unless
 * the lease no longer exists. */
int source_lease_ttls(struct source *s, struct restore_lease *leases,
                      size_t count, struct buf *why);
/* Appends the first change of a revision as label.h takes it: a record of
 * changes.h, LABEL_NO_RECORD, or nothing if the revision is compacted. */
int source_first_change(struct source *s, int64_t revision, struct buf *record,
                        struct buf *why);
int source_snapshot(struct source *s, int fd, struct buf *why);

/* ---- parts of an observation ----
 * The cluster has reached `revision`, and the responses come from a member that
 * has reached it, too. */

/* Sets the hash in `o`, and both revisions to those that it depends on. It is
 * the hash of `revision`, or with `is_newest` of the member's newest one. */
int source_hash(struct source *s, int64_t revision, bool is_newest,
                struct observation *o, uint64_t *ret_store_bytes,
                struct buf *why);
/* Sets the leases in `o`, which has none, without their TTLs. */
int source_leases(struct source *s, int64_t revision, struct observation *o,
                  struct buf *why);
/* Raises *compact_revision to that of the cluster, at most to `revision`. */
int source_compact_revision(struct source *s, int64_t revision,
                            int64_t *compact_revision, struct buf *why);

/* ---- the watch on all keys ----
 * It does not resume after a lost connection, because another cluster may
 * respond then. Once it has ended, the functions that wait return ERR_COMPACTED
 * or ERR_UNAVAILABLE. */

/* Starts the watch, or replaces it. `on_event` is called only during the two
 * functions that wait; if it returns false, the wait ends. ERR_COMPACTED. */
int source_watch(struct source *s, int64_t from_revision,
                 bool (*on_event)(void *ctx, const Pb__Event *event), void *ctx,
                 struct buf *why);
void source_unwatch(struct source *s);
int source_collect(struct source *s, int64_t duration_ms, struct buf *why);
/* Waits until all events up to `revision` are delivered, at most `limit_ms`.
 * If they are not, and requests have moved to another member, the watch ends.
 */
int source_await(struct source *s, int64_t revision, int64_t limit_ms,
                 bool *ret_is_delivered, struct buf *why);

#endif
