/* The store of a member: its file, the revisions in it, and the modules whose
 * state derives from them. It is opened at the start, flushed after entries
 * were applied, replaced by a snapshot, and closed at the stop. Loop thread
 * only. */
#ifndef SERVER_STORE_H
#define SERVER_STORE_H

#include "server/member/node.h"

enum { NODE_FLUSH_TICK_MS = 1000 }; /* between calls of node_flush_tick() */

/* Opens the store, and loads leases and members from it. Logs the error. */
int node_store_open(struct node *n);
void node_store_close(struct node *n);
/* Renames a file of a store. Both names are durable when it returns 0. Logs the
 * error. Any thread. */
int node_store_rename(const struct node *n, const char *from, const char *to);
/* Replaces the open store by the file at `path`. Watchers and calls continue
 * with the new one. After an error the store is unusable. */
int node_store_replace(struct node *n, const char *path);
/* Freezes the delta and commits its records to LMDB, unless it is empty or a
 * flush is running. */
void node_store_flush(struct node *n);
/* The same, together with the pending rows of the index, and after a running
 * flush. */
void node_store_flush_all(struct node *n);
/* The events of flush_rule.h: an entry is about to be applied, a batch of
 * entries was applied, a second has passed. The last two may start a flush. */
void node_flush_add_entry(struct node *n, const struct raft_entry *e);
void node_flush_end_batch(struct node *n);
/* Whether another entry may be applied in this pass. If not, a later pass is
 * certain. */
bool node_store_has_room(struct node *n, bool begins_pass);
void node_flush_tick(struct node *n);
/* Asserts the order of indexes: entries released from the log <= flushed ones,
 * and applied entries <= the commit index. */
void node_store_check(const struct node *n);
/* *ret_target: the version to which the cluster is being downgraded. False: no
 * downgrade is under way. */
bool node_downgrade(void *ctx, const char **ret_target);

/* Blocks until all submitted records are durable. Only for a member that does
 * not serve: at start, and while a snapshot replaces the store. */
void boot_sync_log(struct wal *w);

/* ---- files.c ---- */
struct kvdb_config boot_kvdb_config(struct node *n);
struct wal_config boot_wal_config(struct node *n);
/* The process cannot continue with its store. Returns only if no other store
 * can be had. Any thread. */
void node_note_fatal_damage(struct node *n, const char *what);

/* ---- unreadable.c ---- */
/* Whether the log has every entry, and would rebuild the same store. */
bool node_log_is_complete(const struct node *n);
/* The hook `may_reject` of apply.h. */
bool node_may_reject_entry(void *ctx);

/* ---- copies.c ---- */
/* Reads the member list from its file beside the store. */
void node_copies_read_members(struct node *n, struct members *ret);
/* Reads the epochs from their file. The list is empty if the file is missing.
 */
void node_copies_read_epochs(const struct node *n, struct lineage *ret);
/* Writes the files whose content has changed. */
void node_copies_save(struct node *n);

#endif
