/*
 * The members of struct wal, grouped by the thread that owns them. The loop
 * encodes records into a batch. Batches go to the writer thread through `inbox`
 * and come back empty, to be used again, through `returned`.
 */
#ifndef WAL_INTERNAL_H
#define WAL_INTERNAL_H

#include <stdatomic.h>

#include "base/mailbox.h"
#include "wal/codec.h"
#include "wal/compress.h"
#include "wal/direct.h"
#include "wal/segment.h"
#include "wal/wal.h"

enum {
    WAL_GROUP_BATCHES_MAX = 256,      /* buffers in one write */
    WAL_SPARE_BATCHES_MAX = 4,        /* empty batches kept for reuse */
    WAL_SPARE_BYTES_MAX = 128 * 1024, /* capacity that a spare batch keeps */
    WAL_BATCH_BYTES_MAX = 64 * 1024 * 1024, /* a larger batch is split */
    WAL_UNSYNCED_BYTES_MAX = 64 * 1024,     /* kept for the next sync */
};

/* A message to the writer thread: records, wal_release() or wal_rotate(). */
struct wal_batch {
    struct mail mail;
    struct buf records;
    struct wal_state state_before; /* state before the first record */
    struct wal_state state_after;  /* state after the last record */
    uint64_t number; /* sequence number that wal_submit() returned */
    bool has_conf;   /* `conf` is that of the last snapshot record */
    struct buf conf;
    bool releases; /* wal_release(): no records, only release_index */
    uint64_t release_index;
    bool rotates; /* wal_rotate(): no records */
};

struct wal_writer {
    struct wal_segments segments; /* the last one is being written */
    int fd;
    uint64_t end;        /* offset of the next frame */
    uint64_t file_bytes; /* size of the segment that is being written */
    /* The bytes that compression has saved in this segment. They count towards
     * its size, so that a start has no more to replay than without it. */
    uint64_t saved_bytes;
    bool is_plain; /* the header of this segment forbids compression */
    struct wal_compressor compressor;
    struct wal_direct direct;
    int next_fd; /* preallocated next segment, or -1 */
    uint64_t next_bytes;
    bool prepare_failed; /* preallocation failed; retried when it is needed */
    uint64_t frame_number;
    struct wal_state state;
    struct buf conf; /* conf of the last snapshot record */
    uint64_t release_index;
    bool must_sync_dir; /* a segment was deleted; the directory is not synced */
    bool failed;
};

struct wal {
    /* Fixed before the writer starts. */
    struct wal_config config;
    struct wal_identity identity;
    char *dir;
    int dir_fd;
    int lock_fd;

    /* Loop thread. */
    struct wal_batch *building;
    struct mail *spare;
    struct wal_state state;
    uint64_t submitted;

    struct wal_writer writer; /* the writer thread's, once it runs */

    /* Shared. */
    struct mailbox inbox;
    struct mailbox returned;
    atomic_bool keeps_old_format; /* see wal_keeps_old_format() */
    atomic_uint spare_count;      /* batches in `returned` and `spare` */
    atomic_uint_fast64_t posted;  /* number of the last batch in `inbox` */
    atomic_uint_fast64_t durable;
    atomic_uint_fast64_t frame_end; /* a copy of writer.frame_number */
    atomic_uint_fast64_t fsync_count;
    atomic_uint_fast64_t fsync_ns_total;
    atomic_uint_fast64_t fsync_ns_last;
    atomic_uint_fast64_t write_ns_last;
    atomic_uint_fast64_t bytes_written;
    atomic_uint_fast64_t segment_count;
    atomic_bool has_deleted;
    uint64_t torn_bytes_cut; /* fixed at open */
    pthread_t thread;
    bool running;
};

/* Sets wal_error_text() and returns `err`. */
int wal_fail(int err, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Replays every segment of w->writer.segments, truncates a torn write at the
 * end, and initializes w->writer for appending. ERR_CORRUPT, ERR_IO,
 * ERR_UNSUPPORTED, or the error of a callback. */
int wal_replay_segments(struct wal *w, const struct wal_replay *replay);

/* wal_check() for the segments in w->writer.segments. */
int wal_verify_segments(struct wal *w, uint64_t frame_end);

/* Prepares w->writer for frames, after its `fd` has become another segment. */
void wal_writer_use_segment(struct wal *w);
/* The writer thread's body. */
void *wal_writer_main(void *w);
/* Writes these batches, then deletes and prepares segments as needed. */
void wal_writer_run(struct wal *w, struct mail *first);

void wal_batch_free(struct wal_batch *b);
void wal_batches_free(struct mail *first);

/* Loop thread: sends the open batch, if there is one, to the writer thread. */
void wal_post(struct wal *w);

#endif
