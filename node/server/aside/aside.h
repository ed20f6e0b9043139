/*
 * Data that a member gives up without a command: after its removal, when it is
 * replaced, and when a leader has superseded its log. The data may hold the
 * only copy of acknowledged writes, so its lineage is recorded beside it. Once
 * the member has caught up again, it compares that record with the cluster's
 * lineage, and reports the revisions that the cluster lacks. Nothing is deleted
 * before that. Only lifecycle/ calls the functions that move or delete files.
 * Loop thread only.
 *
 *   member/former       the record of the store and log in member/
 *   member/former.moved the same after a replacement has moved them, to
 *                       store.damaged.mdb and wal/damaged/
 *   member.removed-TIME/former           a record that is not compared yet
 *   member.removed-TIME/missing-writes   the result, as long as it is reported
 */
#ifndef SERVER_ASIDE_H
#define SERVER_ASIDE_H

#include <stdbool.h>

struct members;
struct node;

/* All functions that return a number log their error, and return ERR_IO. */

/* Records the lineage of the running member. `with_log`: writes that are not
 * known to be committed count, too, since another branch may have acknowledged
 * them. */
int node_aside_record(struct node *n, bool with_log);
/* The same at a start, from the closed store, unless there is a record. */
int node_aside_record_store(struct node *n);
/* Moves the files of a replacement that are not compared yet to a directory
 * member.removed-TIME, where the comparison still finds them later. */
int node_aside_keep_replaced(struct node *n);
/* Moves the log to wal/damaged/ and the store to store.damaged.mdb. `keeps`:
 * they move on to a directory member.removed-TIME, whatever they hold. */
int node_aside_move(struct node *n, bool keeps);
/* Reads the member list of data that was moved aside. The list is empty if
 * there is no such data, or if this host has caught up with a cluster since. */
void node_aside_read_members(const struct node *n, struct members *ret);

/* Every NODE_UPKEEP_INTERVAL_MS: compares the records when the member has
 * caught up. */
void node_aside_tick(struct node *n);
/* Whether the files of a replacement are compared, and may be deleted. */
bool node_aside_is_compared(const struct node *n);
/* Renames the member's directories, so that the host has no data any more. Logs
 * `why` with the new path. */
int node_aside_directory(struct node *n, const char *why);
/* Moves the member of another data directory into this one, which has none. */
int node_aside_take(const struct node *n, const char *data_dir);
/* Deletes wal/damaged/. False: there was none. */
bool node_aside_delete_log(const struct node *n);
/* The writes that a directory holds and the cluster lacks, and in *ret_path
 * that directory; NULL: there is none. */
const char *node_aside_missing(const struct node *n, const char **ret_path);
/* The member continues with its data, so a record of them no longer holds. */
void node_aside_start(struct node *n);
void node_aside_stop(struct node *n);

#endif
