/*
 * The multi-version store: revisions, key index, ranges, compaction. An
 * applied entry changes the delta, which is in memory. Reads merge the
 * active delta, the frozen delta that the store thread is committing, the
 * pending rows of the index, and LMDB. All functions are called on the loop
 * thread, except where noted.
 *
 * On the path of a Put: apply -> mvcc_begin, mvcc_stat, mvcc_put, mvcc_end
 * (from here on the response may be sent) -> watch reads the events -> later
 * mvcc_flush() commits the delta to LMDB together with the applied index.
 *
 * A revision is a pair (main, sub). Each transaction that changes something
 * raises the store's main revision by one; sub numbers its changes from 0. An
 * empty store is at main revision 1. A record is an encoded
 * mvccpb.KeyValue, with the same bytes as etcd's, so that HashKV agrees. The
 * record of a deletion, a tombstone, has only the key.
 */
#ifndef MVCC_MVCC_H
#define MVCC_MVCC_H

#include <stdbool.h>
#include <stdint.h>

#include "base/arena.h"
#include "base/buf.h"
#include "base/bytes.h"
#include "base/slice.h"
#include "kvdb/kvdb.h"
#include "snapshot/snapshot.h"

struct memory_budget;

struct mvcc;

/* A key and its value. Borrowed: one that is passed to a callback is valid
 * during that call, and one that is returned until the next read, write, flush
 * or kvdb_poll(). */
struct mvcc_kv {
    struct slice key;
    struct slice value;
    int64_t create_revision;
    int64_t mod_revision;
    int64_t version;
    int64_t lease;
    struct slice encoded; /* the KeyValue message */
    /* False: value and encoded stay valid as long as the view or read
     * transaction. */
    bool is_expanded;
};

/* A key's newest version as the index has it, without the value. */
struct mvcc_stat {
    int64_t create_revision;
    int64_t mod_revision;
    int64_t sub;
    int64_t version;
    int64_t lease;
};

struct mvcc_config {
    struct kvdb *db;
    /* Size of the delta at which mvcc_wants_flush() asks for a flush; 0: 5 MiB.
     */
    uint64_t flush_bytes;
    /* For a repair: omits mvcc_recover(), which damage can make fail, and
     * resumes no background work. Nothing may be written, and reads of keys may
     * miss recent changes. */
    bool only_snapshots;
    /* For a temporary copy or an offline tool: no defragmentation or migration
     * is resumed. A compaction is, because hashes and the count of records
     * depend on it. */
    bool is_copy;
    /* Clock for mvcc_time_slice_is_over(); NULL: a time slice never ends. */
    uint64_t (*now_ms)(void);
};

/* Reads revision, compact revision and applied index, and after a crash rolls
 * back an interrupted flush and rebuilds the pending index. No table is scanned
 * as a whole. An interrupted compaction is resumed in the background.
 * ERR_CORRUPT, ERR_IO. */
int mvcc_open(const struct mvcc_config *config, struct mvcc **ret_mvcc);
/* The rollback and the rebuild of mvcc_open(), for a store that was opened with
 * only_snapshots. It may then be written to. After an error it must be closed.
 * ERR_CORRUPT, ERR_IO. */
int mvcc_recover(struct mvcc *m);
/* Reads the whole index, because a write to a damaged one can crash LMDB. The
 * store must be closed after ERR_CORRUPT. */
int mvcc_check_index(struct mvcc *m);
/* Completes the flushes that were requested, and waits for running jobs
 * (kvdb_drain()); other callbacks get ERR_CANCELED. Snapshots must be closed
 * before the kvdb. */
void mvcc_close(struct mvcc *m);

int64_t mvcc_revision(const struct mvcc *m);
int64_t mvcc_compact_revision(const struct mvcc *m); /* -1: none yet */

/* ---- reading ---- */
/*
 * A long read is done in slices, between which the thread does other work. A
 * slice is limited in keys and bytes by its caller, and in time here, because a
 * row that must come from the disk takes up to a thousand times as long as one
 * in memory.
 */
void mvcc_time_slice_begin(struct mvcc *m);
/* To be called after each key; `bytes` is the size of its value, or 0 if that
 * was not read. True if the time slice is used up, or has done 16 MiB of work.
 */
bool mvcc_time_slice_is_over(struct mvcc *m, size_t bytes);

/* The work that this thread has done on the store since it was opened: the
 * bytes of keys and values that it has read or written, and MVCC_ROW_WORK for
 * each row, which is about its cost in time, and in memory if it changes. */
enum { MVCC_ROW_WORK = 256 };
uint64_t mvcc_work(const struct mvcc *m);
/* The work of sorting long keys with the same beginning, which a range does
 * however few of them it needs. Unlike mvcc_work(), it counts them even if they
 * happened to be sorted already. */
uint64_t mvcc_sorting_work(const struct mvcc *m);
/* The part of it for reads at old revisions, which pass each newer version of a
 * key that is still in memory. */
enum { MVCC_SKIP_WORK = 16 };
uint64_t mvcc_skipping_work(const struct mvcc *m);

struct mvcc_range {
    struct slice key;
    struct slice end; /* empty: one key; "\0": all >= key */
    /* <= 0: newest, including the open transaction's changes. */
    int64_t revision;
    int64_t limit;  /* keys passed to `visit`; <= 0: all */
    bool keys_only; /* reads only the index; value and encoded are empty */
    /* Expands no value: value and encoded have their sizes, and must not be
     * read. */
    bool sizes_only;
    bool count_only; /* `visit` is not called */
    /* An earlier scan has stopped before `key`, and has counted the long keys
     * there in mvcc_sorting_work(). */
    bool continues;
    /* Called with the ctx of `visit` for each key in the range that does not
     * exist at the revision (deleted, or created later); false ends the scan.
     * NULL: these keys are ignored. */
    bool (*skip)(void *ctx, struct slice key);
};
/* Calls `visit` in key order until it returns false. *ret_count is the number
 * of keys in the range at the revision, regardless of the limit; with NULL, the
 * scan ends at the limit. ERR_COMPACTED, ERR_FUTURE, ERR_CORRUPT (a record's
 * checksum), ERR_IO. */
int mvcc_range(struct mvcc *m, const struct mvcc_range *range,
               bool (*visit)(void *ctx, const struct mvcc_kv *kv), void *ctx,
               int64_t *ret_count);
/* The newest value of a key. ERR_KEY_NOT_FOUND. */
int mvcc_get(struct mvcc *m, struct slice key, struct mvcc_kv *ret_kv);
/* The value of a key at a revision, for a watcher's prev_kv. ERR_KEY_NOT_FOUND,
 * ERR_COMPACTED. */
int mvcc_get_at(struct mvcc *m, struct slice key, int64_t revision,
                struct mvcc_kv *ret_kv);
int mvcc_stat(struct mvcc *m, struct slice key, struct mvcc_stat *ret_stat);
/* The last change of a key up to a revision; a deletion has version 0.
 * ERR_KEY_NOT_FOUND: there is none, or it is compacted. ERR_COMPACTED and
 * ERR_FUTURE as in mvcc_check_revision(). */
int mvcc_change_at(struct mvcc *m, struct slice key, int64_t revision,
                   struct mvcc_stat *ret_change);
/* 0 when the store can be read at `revision`; ERR_COMPACTED or ERR_FUTURE. */
int mvcc_check_revision(const struct mvcc *m, int64_t revision);

/* A view is the content of some ranges at one revision. It can be read by
 * another thread, or by this one while the store changes. */
struct mvcc_span {
    struct slice key;
    struct slice end; /* as in struct mvcc_range */
};
struct mvcc_view_config {
    const struct mvcc_span *spans;
    size_t span_count;
    int64_t revision;
    uint32_t thread; /* number of the reading thread, see kvdb_read_txn_ref() */
    /* Not NULL: the view may end before the end of its only span, to keep the
     * copy small. This buffer then gets the key at which the next view has to
     * begin; it stays empty if the view is complete. */
    struct buf *resume_key;
    /* Counts the flushed changes and replaced pending indexes that only views
     * still keep; may be NULL. */
    struct memory_budget *budget;
};
struct mvcc_view;
/* Whether the delta has a version of the key at the revision, so that no page
 * has to be read. */
bool mvcc_in_delta(struct mvcc *m, struct slice key, int64_t revision);
/* Allocates the view in the arena, or without one on the heap. NULL if the loop
 * has to read the ranges itself: a single key that is in the delta, more than
 * 50,000 changes in the delta, no read transaction for the thread, or a view
 * for another thread while memory is short. */
struct mvcc_view *mvcc_view_new(struct mvcc *m, struct arena *arena,
                                const struct mvcc_view_config *config);
/* A view for mvcc_history() and mvcc_get_at(). It has only what is in LMDB;
 * mvcc_revision() of the view is its last revision. NULL if there is no read
 * transaction for the thread, or memory is short. `unread` may be NULL. */
struct mvcc_view *mvcc_view_of_history(struct mvcc *m, struct arena *arena,
                                       uint32_t thread,
                                       struct memory_budget *budget);
/* On the reading thread: the store to pass to mvcc_range() and other reads. */
struct mvcc *mvcc_view_store(struct mvcc_view *v);
/* The memory of the view's copies of unflushed changes, and of the buffers of
 * its reads. NULL is fine. */
uint64_t mvcc_view_bytes(const struct mvcc_view *v);
/* On the loop thread: the same store, of which only the revisions may be read,
 * by mvcc_revision() and mvcc_compact_revision(). */
struct mvcc *mvcc_view_peek(struct mvcc_view *v);
/* On the reading thread, or on the loop if the view was never passed on. NULL
 * is fine. */
void mvcc_view_free(struct mvcc_view *v);

/* ---- writing: one Raft entry between mvcc_begin() and mvcc_end() ---- */
void mvcc_begin(struct mvcc *m);
/* The revision of the last record that was found damaged since mvcc_begin(); 0:
 * none. */
int64_t mvcc_unreadable_revision(const struct mvcc *m);
/* The revision that reads in the open transaction see: that of mvcc_begin(), or
 * one more after the first change. */
int64_t mvcc_txn_revision(const struct mvcc *m);
bool mvcc_txn_changed(const struct mvcc *m);
/* `prev` is what mvcc_stat() has just returned for the key; NULL for a new
 * key. */
int mvcc_put(struct mvcc *m, struct slice key, struct slice value,
             int64_t lease, const struct mvcc_stat *prev);
/* Deletes every key of the range in ascending order, each with its own sub
 * revision. `deleted` (may be NULL) is called for each key before it is
 * deleted; the value is read only if `values` is set. */
int mvcc_delete_range(struct mvcc *m, struct slice key, struct slice end,
                      bool values,
                      void (*deleted)(void *ctx, const struct mvcc_kv *kv),
                      void *ctx, int64_t *ret_count);
/* Closes the transaction; the revision advances if anything changed. Call it
 * for every entry, also for one that changes nothing, so that the applied index
 * advances. */
void mvcc_end(struct mvcc *m, uint64_t raft_index, uint64_t raft_term);

/* Learns of changes before they are made, for the accounts of quotas. */
enum { MVCC_NO_VALUE = -1 }; /* the size of a value: the key does not exist */
struct mvcc_observer {
    /* Returns the argument for `change`; NULL: the key is of no interest. */
    void *(*find)(void *ctx, struct slice key);
    void (*change)(void *ctx, void *found, struct slice key, int64_t old_size,
                   int64_t new_size);
    /* A flush begins. Rows that are staged now are committed with it. */
    void (*flush)(void *ctx);
    void *ctx;
};
/* Copies the observer; NULL: there is none from now on. */
void mvcc_observe(struct mvcc *m, const struct mvcc_observer *observer);
/* The size of a key's newest value. ERR_KEY_NOT_FOUND. */
int mvcc_value_size(struct mvcc *m, struct slice key, int64_t *ret_size);
/* The same at a revision. ERR_COMPACTED, ERR_FUTURE. */
int mvcc_value_size_at(struct mvcc *m, struct slice key, int64_t revision,
                       int64_t *ret_size);

/* An event of a closed transaction. */
struct mvcc_event {
    uint32_t sub; /* its position within the revision */
    bool tombstone;
    struct slice key;
    int64_t mod_revision;
    int64_t create_revision; /* 0 for a tombstone */
    /* Encoded KeyValue; a tombstone's has key and mod_revision, as in a DELETE
     * event. */
    struct bytes *record;
};
/* An event of the last closed transaction, borrowed until the next
 * mvcc_begin(). False: the transaction has no more than `sub` events. */
bool mvcc_get_event(const struct mvcc *m, uint32_t sub,
                    struct mvcc_event *ret_event);
/* Calls `visit` for every event from revision `from` on, in order of (main,
 * sub), until it returns false. The record is borrowed for the call; take a
 * reference to keep it. ERR_COMPACTED: `from` is below the compact revision. */
int mvcc_history(struct mvcc *m, int64_t from,
                 bool (*visit)(void *ctx, const struct mvcc_event *event),
                 void *ctx);
/* The same from the event `sub` of that revision, which an earlier call has
 * visited. */
int mvcc_history_resume(struct mvcc *m, int64_t from, uint32_t sub,
                        bool (*visit)(void *ctx,
                                      const struct mvcc_event *event),
                        void *ctx);

/* ---- background ---- */
/* Applied index and term of the last flush: a restart replays the log from
 * here. */
uint64_t mvcc_durable_index(const struct mvcc *m);
uint64_t mvcc_durable_term(const struct mvcc *m);
/* Applied index and term that the last mvcc_end() passed. */
uint64_t mvcc_applied_index(const struct mvcc *m);
uint64_t mvcc_applied_term(const struct mvcc *m);
/* Unflushed changes: the memory that they use, and their size for the quota. */
uint64_t mvcc_delta_bytes(const struct mvcc *m);
/* The memory that flushes will free soon, even if no further write comes. */
uint64_t mvcc_flushing_bytes(const struct mvcc *m);
/* A deleted key takes at most this much in the delta, plus its length. */
enum { MVCC_TOMBSTONE_BYTES = 136 };
uint64_t mvcc_delta_plain_bytes(const struct mvcc *m);
/* True when the delta is large enough for a flush and no flush runs.
 * `old_bytes`, the size that it had some seconds ago, raises the limit up to
 * twice its value: under load a second delta fills during the flush, and a
 * delta that grows slowly can use the memory of both. */
bool mvcc_wants_flush(const struct mvcc *m, uint64_t old_bytes);
/* Freezes the delta and the staged rows and commits them in the background;
 * `done` (may be NULL) runs on the loop when they are durable. A call during a
 * flush starts another one after it; further calls until then share that
 * one. */
void mvcc_flush(struct mvcc *m, void (*done)(void *ctx, int err), void *ctx);
/* As mvcc_flush(), and as durable, but the rows of the index stay in memory
 * until enough of them share its pages (pending.h). */
void mvcc_flush_records(struct mvcc *m, void (*done)(void *ctx, int err),
                        void *ctx);
/* Whether the last flush has left rows of the index in memory. Versions before
 * 0.3 reject such a store; mvcc_flush() ends this state. */
bool mvcc_index_lags(const struct mvcc *m);
/* Rejects reads before `revision` from now on and deletes the old records in
 * the background, in small batches, after a flush. `done` (may be NULL) runs
 * when all are deleted. Call it inside a transaction (before mvcc_end()).
 * ERR_COMPACTED (<= the last compaction), ERR_FUTURE. */
int mvcc_compact(struct mvcc *m, int64_t revision,
                 void (*done)(void *ctx, int err), void *ctx);

/* Raises the revision, and compacts all history before it, so that the next
 * revisions are above those of lost entries, and watches that continue after a
 * lost entry end. Between mvcc_begin() and mvcc_end(), without changes. */
void mvcc_raise_revision(struct mvcc *m, int64_t by);

/* As kvdb_defragment(), after it has waited for the compactions requested so
 * far, replaced the compression dictionaries, and converted a store of the old
 * format. `done` may be NULL. */
void mvcc_defragment(struct mvcc *m, void (*done)(void *ctx, int err),
                     void *ctx);

/* Opens a snapshot of the whole store: flushes, then calls `ready` on the loop.
 * The snapshot has its own read transaction; any one thread may read it, and
 * the loop then has to close it. */
struct mvcc_snapshot;
void mvcc_snapshot_open(struct mvcc *m,
                        void (*ready)(void *ctx, struct mvcc_snapshot *snapshot,
                                      int err),
                        void *ctx);
const struct snapshot_source *
mvcc_snapshot_source(struct mvcc_snapshot *snapshot);
/* From now on, reads of the snapshot skip records with a wrong checksum instead
 * of failing. `skipped` is called each time such a record is read, with the
 * damaged bytes, and with revision 0 if damage hides records. Nothing may write
 * to the store in the meantime. */
void mvcc_snapshot_skip_damaged(struct mvcc_snapshot *snapshot,
                                void (*skipped)(void *ctx, int64_t revision,
                                                struct slice encoded),
                                void *ctx);
uint64_t mvcc_snapshot_index(const struct mvcc_snapshot *snapshot);
uint64_t mvcc_snapshot_term(const struct mvcc_snapshot *snapshot);
/* Whether the store's file has grown while a snapshot, which is still open,
 * keeps its free pages from being reused. */
bool mvcc_snapshot_grows_file(struct mvcc *m);
void mvcc_snapshot_close(struct mvcc_snapshot *snapshot);

struct mvcc_install {
    uint64_t least_index; /* the snapshot's consistent index must reach it */
    /* Whether an id is that of a member: stores of etcd up to 3.5 may also list
     * others, which are left out. May be NULL. */
    bool (*is_member)(const void *ctx, uint64_t member_id);
    const void *ctx;
    bool is_unpacked; /* see struct kvdb_config */
    bool spares_log;  /* ERR_NO_SPACE rather than take the space that the log
                         needs */
};
/* Creates a store file at `db_path`, which must not exist yet, from an etcd
 * snapshot. Runs on the calling thread, in bounded memory. Holes are punched
 * into the snapshot file while it is read, so snapshot and store together need
 * the disk space of one. After a failure no store file is left. `options` may
 * be NULL. ERR_CORRUPT, ERR_IO, ERR_NO_SPACE, ERR_EXISTS, ERR_UNSUPPORTED (the
 * name of a user, role ... is longer than KVDB_KEY_SIZE_MAX). */
int mvcc_install(const char *snapshot_path, const char *db_path,
                 const struct mvcc_install *options, uint64_t *ret_index,
                 uint64_t *ret_term);

/* After ERR_UNSUPPORTED on this thread: which name was too long. */
const char *mvcc_refusal_text(void);

struct mvcc_restore {
    uint64_t index;
    uint64_t term;
    int64_t bump_revision;
};
struct mvcc_restored {
    int64_t revision;
    /* The revision before a bump, by this restore or by etcdutl's before it. */
    int64_t unbumped_revision;
};
/* As mvcc_install(), but for a new cluster: applied index and term are those
 * of `restore`, not the snapshot's. `bump_revision` > 0 raises the revision to
 * that much above the snapshot's, and marks all history up to there as
 * compacted. ERR_TOO_LARGE: the revision would exceed 2^63 - 1. */
int mvcc_restore(const char *snapshot_path, const char *db_path,
                 const struct mvcc_restore *restore, struct mvcc_restored *ret);

struct mvcc_hash {
    uint32_t hash;
    int64_t compact_revision;
    int64_t hash_revision;
};
/* Computes the CRC-32C over the history up to `revision`, as etcd's HashKV
 * defines it; revision 0: the current one. `done` runs on the loop, perhaps
 * before this function returns. Each compaction computes the hash of its
 * revision before it deletes anything; the last MVCC_HASHES_KEPT of these are
 * kept, and returned for their revisions. ERR_COMPACTED and ERR_FUTURE are
 * returned without a call of `done`. */
int mvcc_hash_kv(struct mvcc *m, int64_t revision,
                 void (*done)(void *ctx, int err, const struct mvcc_hash *hash),
                 void *ctx);

/* Copies the hashes that compactions have computed since the start, newest
 * first. Returns their number, at most `capacity`. */
enum { MVCC_HASHES_KEPT = 10 };
uint32_t mvcc_kept_hashes(const struct mvcc *m, struct mvcc_hash *ret,
                          uint32_t capacity);

/* The position of a scrub, which reads the whole store in slices to verify it.
 * All zeros: at the beginning. */
struct mvcc_scrub {
    uint8_t next[16]; /* key in KVDB_REV of the next record */
    /* valid during one slice */
    struct kvdb_read_txn *reader;
    /* Every record with a revision above `revision_after`, up to and including
     * `revision_last`, must be in the index. */
    int64_t revision_after, revision_last;
    bool
        is_packed; /* the store has so few rows that one slice can count them */
};
/* Loop thread, before each slice. ERR_BUSY: no read transaction is available.
 */
int mvcc_scrub_begin(struct mvcc *m, struct mvcc_scrub *s);
/* On any thread: verifies a slice of about `bytes` bytes. ERR_NOT_FOUND: that
 * was the last slice, and the next one begins again; ERR_CORRUPT: see
 * kvdb_damage(). */
int mvcc_scrub_read(struct mvcc_scrub *s, uint64_t bytes);
/* Any thread, after each slice. */
void mvcc_scrub_end(struct mvcc_scrub *s);

/* For the start: calls `attach` for each key that has a lease; in a damaged
 * store possibly twice. */
int mvcc_each_leased(struct mvcc *m,
                     void (*attach)(void *ctx, int64_t lease, struct slice key),
                     void *ctx);

/* For the statistics: several operations between mvcc_ops_begin() and
 * mvcc_ops_end() count as one transaction. mvcc_begin() and mvcc_end() call
 * these functions, too. */
void mvcc_ops_begin(struct mvcc *m);
void mvcc_ops_end(struct mvcc *m);
/* Counts a Range request. mvcc_range() does not, because one request may need
 * several calls. */
void mvcc_note_range(struct mvcc *m);

struct mvcc_stats {
    /* Operations, regardless of their number of keys; txn_total: see
     * mvcc_ops_begin(). */
    uint64_t put_total, delete_total, range_total, txn_total;
    uint64_t compacted_total;
    uint64_t put_bytes;         /* keys and values */
    int64_t compacted_revision; /* last finished compaction; -1: none */
    int64_t keys; /* number of existing keys; -1: not counted yet */
};
/* Asserts the invariants between deltas, LMDB and revisions. Cheap. */
void mvcc_check(const struct mvcc *m);
/* Checks each record in memory, which takes too long outside of tests. */
void mvcc_check_records(const struct mvcc *m);
void mvcc_get_stats(const struct mvcc *m, struct mvcc_stats *ret_stats);

#endif
