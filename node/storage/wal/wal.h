/*
 * The write-ahead log: everything that Raft must find again after a crash.
 * Records, chained by CRC-32C, go into preallocated segment files; codec.h
 * describes the format. One writer thread appends the batches that the loop
 * submits, and calls fdatasync once for all that have arrived since the
 * previous call (group commit). Under load it delays the next group, so that
 * one sync serves more entries. Small groups bypass the page cache (direct.h),
 * and all but the smallest are compressed (compress.h).
 *
 * On the path of a Put: replica -> wal_entry() ... wal_submit() on the loop
 * thread -> writer thread: write, fdatasync -> `notify` -> the loop reads
 * wal_durable(). The loop never waits for the disk.
 *
 * A write that a crash interrupted (a torn write) is truncated at open. An
 * invalid record with valid ones after it is never skipped: wal_open() returns
 * ERR_CORRUPT, and wal_error_text() names file and offset. A failed write or
 * fdatasync is final: the writer calls `fatal` and writes nothing more.
 * fdatasync is not retried, because the kernel may have dropped the dirty
 * pages.
 */
#ifndef WAL_WAL_H
#define WAL_WAL_H

#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"

struct wal;

struct wal_config {
    const char *dir;        /* created with mode 0700 when missing */
    uint64_t segment_bytes; /* 0: 64,000,000 */
    bool no_fsync;          /* --unsafe-no-fsync */
    bool no_thread;         /* no writer thread: the caller runs wal_run() */
    /* Both callbacks run on the writer thread, or in wal_run(). */
    void (*notify)(void *ctx); /* wal_durable() has advanced; may be NULL */
    /* Called at most once, after a failed write or sync; from then on nothing
     * becomes durable. `err` is ERR_IO or ERR_NO_SPACE; `text` is for the
     * operator and borrowed for the call. */
    void (*fatal)(void *ctx, int err, const char *text);
    void *ctx;
};

/* The member that owns the log. Each segment's header has it. */
struct wal_identity {
    uint64_t member_id;
    uint64_t cluster_id;
};

/* Called by wal_open() on the calling thread, in log order. An entry replaces
 * an earlier one of the same index and all entries after that one. Segments are
 * deleted whole, so entries older than the last snapshot may remain, and a
 * snapshot may be older than every entry; the `conf` of a snapshot says whether
 * it replaces the entries before it (enum wal_mark). An error of a callback
 * ends the replay and is returned. Any callback may be NULL. */
struct wal_replay {
    int (*entry)(void *ctx, uint64_t term, uint64_t index, uint32_t type,
                 struct slice data);
    int (*hard_state)(void *ctx, uint64_t term, uint64_t vote, uint64_t commit);
    int (*snapshot)(void *ctx, uint64_t index, uint64_t term,
                    struct slice conf);
    void *ctx;
};

struct wal_stats {
    uint64_t fsync_count;
    uint64_t fsync_ns_total;
    uint64_t fsync_ns_last;
    uint64_t write_ns_last;
    uint64_t bytes_written;
    uint64_t segment_count;
    bool has_deleted; /* A segment was deleted since the log was opened. */
    /* Size of the torn write that wal_open() truncated: from the end of the
     * last valid frame to the last byte that is not zero. */
    uint64_t torn_bytes_cut;
};

/* 1 if `dir` holds a log, 0 if not; ERR_IO if the directory cannot be read. */
int wal_exists(const char *dir);
bool wal_is_locked(const char *dir); /* by a process that has it open */

/* Creates a log atomically: the first segment is written under a temporary
 * name, synced and renamed. ERR_EXISTS, ERR_IO, ERR_NO_SPACE. */
int wal_create(const struct wal_config *config,
               const struct wal_identity *identity, struct wal **ret_wal);

/* Locks the directory, replays the log and truncates a torn write at its end.
 * ERR_BUSY: another process has the log open; ERR_NOT_FOUND: no log in the
 * directory; ERR_UNSUPPORTED: written by a newer version; ERR_CORRUPT, ERR_IO,
 * or a callback's error. *ret_identity is also set on failure; it is all zeros
 * if no header could be read. */
int wal_open(const struct wal_config *config, const struct wal_replay *replay,
             struct wal_identity *ret_identity, struct wal **ret_wal);

/* The reason for this thread's last error: path, offset and advice for the
 * operator. Never NULL. */
const char *wal_error_text(void);

/* Waits until everything submitted is written, then closes. NULL is fine. */
void wal_close(struct wal *w);

/* Loop thread: wal_entry(), wal_hard_state() and wal_snapshot() append a record
 * to the open batch. `data` is copied. */
void wal_entry(struct wal *w, uint64_t term, uint64_t index, uint32_t type,
               struct slice data);
void wal_hard_state(struct wal *w, uint64_t term, uint64_t vote,
                    uint64_t commit);
/* The first byte of a snapshot record's `conf`. The log itself does not
 * interpret it. */
enum wal_mark {
    WAL_MARK_FLUSH = 'F', /* the store was flushed up to the index */
    /* The store was installed from a leader's snapshot: it replaces all entries
     * before this record. */
    WAL_MARK_INSTALL = 'I',
};
/* Records that the store durably holds the effects of all entries up to
 * `index`. */
void wal_snapshot(struct wal *w, uint64_t index, uint64_t term,
                  struct slice conf);

/* Closes the open batch and submits it to the writer thread. Returns the
 * batch's sequence number, ascending from 1: the batch is durable when
 * wal_durable() >= that number. With `sync` false, the batch is kept until a
 * later one has to be synced; that suffices for a record that has only a new
 * commit index. */
uint64_t wal_submit(struct wal *w, bool sync);
uint64_t wal_durable(struct wal *w);
/* Any thread: blocks until all batches that were submitted with `sync` before
 * this call are durable. After a failed write it never returns. */
void wal_wait(struct wal *w);

/* Allows the writer thread to delete segments whose entries are all older than
 * both `index` and the index of the last wal_snapshot(). The segment that is
 * being written is never deleted. */
void wal_release(struct wal *w, uint64_t index);

/* The number of the first frame that is not durable yet. */
uint64_t wal_frame_end(struct wal *w);
/* Verifies the log in `dir` without changing it, on any thread, while the
 * writer runs. `frame_end` is an earlier result of wal_frame_end(). The frames
 * before it no longer change, so each of them must be valid unless its segment
 * was released; later ones are not read. ERR_CORRUPT: the log is damaged;
 * ERR_IO: it could not be verified. wal_error_text() has the details. */
int wal_check(const char *dir, uint64_t frame_end);
/* Starts a new segment. Its header repeats the hard state, so a damaged older
 * segment can be deleted as soon as the store holds its entries and
 * wal_release() was called for them. */
void wal_rotate(struct wal *w);

/* Any thread. A log that a version without compression has created keeps its
 * format, so that this version can still open it. */
bool wal_keeps_old_format(struct wal *w);
/* Ends that: the next frame begins a segment in the new format. */
void wal_leave_old_format(struct wal *w);

/* With no_thread, for the simulator: writes everything that was submitted so
 * far. */
void wal_run(struct wal *w);

void wal_get_stats(struct wal *w, struct wal_stats *ret_stats);

#endif
