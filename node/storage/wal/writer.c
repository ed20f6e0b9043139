/*
 * The writer thread: writes all queued batches as one frame, calls fdatasync
 * once, and reports the batches as durable. It also creates new segments and
 * deletes old ones. After a failed write or sync it writes nothing more.
 */
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/bug.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/file.h"
#include "base/mem.h"
#include "base/release.h"
#include "wal/internal.h"
#include "wal/io.h"

/* The batches of one frame. */
struct group {
    struct wal_batch *batches[WAL_GROUP_BATCHES_MAX];
    int count;
    size_t bytes;      /* size of all records */
    size_t body_bytes; /* their size in the frame, once that is written */
};

static size_t frame_bytes(size_t records_bytes)
{
    return WAL_FRAME_SIZE + records_bytes + WAL_TRAILER_SIZE;
}

/* Marks the file, so that the next start reads it from the disk and not from
 * the page cache. A file system that rejects the mark has to be mounted again,
 * which drops the page cache, too. */
static void distrust(int fd)
{
    if (fd >= 0) {
        file_distrust(fd);
    }
}

/* Reports a failed system call, whose errno must still be set, to
 * config.fatal(). From then on the writer drops all batches. */
static void wal_writer_fail(struct wal *w, int err, const char *what)
{
    assert(err < 0 && w->writer.segments.count > 0);
    char name[WAL_SEGMENT_NAME_SIZE];
    struct wal_segments *s = &w->writer.segments;
    wal_segment_name(name, &s->items[s->count - 1]);
    char *text =
        err == ERR_NO_SPACE
            ? mem_printf("disk full: %s in the log directory %s failed at "
                         "segment %s: %s; free up space on that disk and "
                         "restart the node; no acknowledged write is lost",
                         what, w->dir, name, strerror(errno))
            : mem_printf(
                  "%s in the log directory %s failed at segment %s: %s; the "
                  "disk may be failing: check it before you restart the node",
                  what, w->dir, name, strerror(errno));
    distrust(w->writer.fd);
    distrust(w->writer.next_fd);
    w->writer.failed = true;
    w->config.fatal(w->config.ctx, err, text);
    free(text);
}

/* --- segments --- */

static int prepare_segment(struct wal *w, uint64_t bytes)
{
    assert(w->writer.next_fd < 0);
    struct wal_writer *wr = &w->writer;
    int err = wal_segment_prepare(w->dir_fd, bytes, &wr->next_fd);
    if (err == 0) {
        wr->next_bytes = bytes;
    }
    wr->prepare_failed = err < 0;
    return err;
}

/* Prepares a segment that has room for `need` bytes after its header. */
static int prepare_for(struct wal *w, uint64_t need)
{
    struct wal_writer *wr = &w->writer;
    uint64_t bytes = wal_header_size(wr->conf.size) + need;
    if (bytes < w->config.segment_bytes) {
        bytes = w->config.segment_bytes;
    }
    if (wr->next_fd < 0) {
        return prepare_segment(w, bytes);
    }
    if (wr->next_bytes < bytes) {
        int err = wal_io_reserve(wr->next_fd, bytes);
        if (err < 0) {
            return err;
        }
        wr->next_bytes = bytes;
    }
    return 0;
}

/* Without syncs the page cache joins small frames, which is cheaper still. */
void wal_writer_use_segment(struct wal *w)
{
    if (!w->config.no_fsync) {
        wal_direct_begin_segment(&w->writer.direct, w->writer.fd);
    }
}

static int switch_segment(struct wal *w, uint64_t need)
{
    assert(!w->writer.failed);
    struct wal_writer *wr = &w->writer;
    int err = prepare_for(w, need);
    if (err < 0) {
        wal_writer_fail(w, err, "reserving space for the next segment");
        return err;
    }
    const struct wal_header header = {
        .is_plain = wal_keeps_old_format(w),
        .identity = w->identity,
        .sequence = wr->segments.items[wr->segments.count - 1].sequence + 1,
        .frame_number = wr->frame_number,
        .state = wr->state,
        .conf = buf_slice(&wr->conf),
    };
    uint64_t end;
    err = wal_segment_begin(w->dir_fd, wr->next_fd, &header, w->config.no_fsync,
                            &end);
    if (err < 0) {
        wal_writer_fail(w, err, "starting the next segment");
        return err;
    }
    close(wr->fd);
    wr->fd = wr->next_fd;
    wr->next_fd = -1;
    wr->end = end;
    assert(end + need <= wr->next_bytes);
    wr->file_bytes = wr->next_bytes;
    wr->saved_bytes = 0;
    wr->is_plain = header.is_plain;
    wr->compressor.has_stream = false;
    wal_writer_use_segment(w);
    wal_segments_add(
        &wr->segments,
        (struct wal_segment){header.sequence, header.state.last_index + 1});
    atomic_store(&w->segment_count, wr->segments.count);
    wr->must_sync_dir = false; /* wal_segment_begin() has done so */
    return 0;
}

/* Preallocates the next segment when the current one is half full, so that no
 * Put waits for it. A failure is not fatal yet, since the current segment has
 * room left. */
static void prepare_ahead(struct wal *w)
{
    struct wal_writer *wr = &w->writer;
    if (wr->next_fd < 0 && !wr->prepare_failed &&
        wr->end + wr->saved_bytes > wr->file_bytes / 2) {
        prepare_segment(w, w->config.segment_bytes);
    }
}

/* Deletes the segment's name. Another thread frees its blocks, because that
 * takes longer than most syncs. The content is left alone: a command that
 * inspects the log of a running member may be reading it. */
static bool delete_segment(struct wal *w, const struct wal_segment *segment)
{
    char name[WAL_SEGMENT_NAME_SIZE];
    wal_segment_name(name, segment);
    int fd = openat(w->dir_fd, name, O_RDONLY | O_CLOEXEC);
    bool is_removed = unlinkat(w->dir_fd, name, 0) == 0 || errno == ENOENT;
    if (fd >= 0) {
        release_read_file(fd);
    }
    return is_removed;
}

/* Deletes segments from the oldest on. Each deletion is durable before the next
 * one, so that a crash leaves no gap in the log. */
static void delete_released(struct wal *w)
{
    assert(!w->writer.failed);
    struct wal_writer *wr = &w->writer;
    uint64_t limit = wr->release_index < wr->state.snapshot_index
                         ? wr->release_index
                         : wr->state.snapshot_index;
    while (wr->segments.count > 1 &&
           wr->segments.items[1].first_index <= limit) {
        if (wr->must_sync_dir &&
            wal_directory_sync(w->dir_fd, w->config.no_fsync) < 0) {
            wal_writer_fail(w, ERR_IO, "removing an old segment");
            return;
        }
        if (!delete_segment(w, &wr->segments.items[0])) {
            return; /* retried after the next frame */
        }
        wr->must_sync_dir = true;
        wal_segments_drop_first(&wr->segments);
        atomic_store(&w->has_deleted, true);
        atomic_store(&w->segment_count, wr->segments.count);
    }
}

/* --- frames --- */

static int timed_write(struct wal *w, struct iovec *iov, int count)
{
    struct wal_writer *wr = &w->writer;
    uint64_t began_ns = clock_now_ns();
    int err = wal_direct_append(&wr->direct, wr->fd, wr->file_bytes, iov, count,
                                wr->end);
    int saved = errno;
    atomic_store(&w->write_ns_last, clock_now_ns() - began_ns);
    errno = saved;
    return err;
}

/* A direct write waits for the device, which otherwise the sync does. So its
 * time counts as that of the sync, by which operators judge a disk. */
static int timed_sync(struct wal *w)
{
    if (w->config.no_fsync || HAS_BUG(NO_SYNC)) {
        return 0;
    }
    uint64_t began_ns = clock_now_ns();
    int err = wal_io_sync(w->writer.fd);
    int saved = errno;
    uint64_t ns = clock_now_ns() - began_ns;
    if (w->writer.direct.is_on) {
        ns += atomic_load(&w->write_ns_last);
    }
    atomic_fetch_add(&w->fsync_count, 1);
    atomic_fetch_add(&w->fsync_ns_total, ns);
    atomic_store(&w->fsync_ns_last, ns);
    errno = saved;
    return err;
}

static int write_frame(struct wal *w, struct group *g, bool compresses)
{
    struct wal_writer *wr = &w->writer;
    /* A failed sync is never retried, and nothing may follow its frame. */
    assert(!wr->failed);
    assert(g->count > 0 && g->count <= WAL_GROUP_BATCHES_MAX);
    assert(g->bytes <= UINT32_MAX);
    struct iovec iov[WAL_GROUP_BATCHES_MAX + 2];
    uint8_t head[WAL_FRAME_SIZE];
    uint8_t trailer[WAL_TRAILER_SIZE];
    int parts = g->count;
    for (int i = 0; i < parts; i++) {
        struct buf *records = &g->batches[i]->records;
        iov[i + 1] = (struct iovec){records->data, records->size};
    }
    if (compresses) {
        struct slice body =
            wal_compress(&wr->compressor, iov + 1, parts, g->bytes);
        iov[1] = (struct iovec){(void *)(uintptr_t)body.data, body.size};
        parts = 1;
    }
    uint32_t zeros = 0;
    g->body_bytes = 0;
    for (int i = 1; i <= parts; i++) {
        zeros +=
            wal_zero_sectors(slice_of(iov[i].iov_base, iov[i].iov_len),
                             wr->end + WAL_FRAME_SIZE + g->body_bytes, false);
        g->body_bytes += iov[i].iov_len;
    }
    assert(wr->end + frame_bytes(g->body_bytes) <= wr->file_bytes);
    wal_frame_encode(
        head,
        &(struct wal_frame){.size = (uint32_t)g->body_bytes,
                            .plain_size = compresses ? (uint32_t)g->bytes : 0,
                            .number = wr->frame_number,
                            .zero_sectors = zeros,
                            .chain = wr->state.chain},
        &(struct wal_position){
            w->identity.member_id,
            wr->segments.items[wr->segments.count - 1].sequence, wr->end});
    memcpy(trailer, wal_trailer, sizeof trailer);
    iov[0] = (struct iovec){head, sizeof head};
    iov[parts + 1] = (struct iovec){trailer, sizeof trailer};
    int err = timed_write(w, iov, parts + 2);
    if (err < 0) {
        wal_writer_fail(w, err, "write");
        return err;
    }
    err = timed_sync(w);
    if (err < 0) {
        wal_writer_fail(w, err, "fdatasync");
    }
    return err;
}

static void wal_writer_advance(struct wal *w, const struct group *g)
{
    struct wal_writer *wr = &w->writer;
    /* Batches become durable in the order of their submission. */
    assert(atomic_load(&w->durable) <= g->batches[g->count - 1]->number);
    wr->end += frame_bytes(g->body_bytes);
    wr->saved_bytes += g->bytes > g->body_bytes ? g->bytes - g->body_bytes : 0;
    atomic_store(&w->frame_end, ++wr->frame_number);
    wr->state = g->batches[g->count - 1]->state_after;
    for (int i = 0; i < g->count; i++) {
        struct wal_batch *b = g->batches[i];
        if (b->has_conf) {
            buf_reset(&wr->conf, 0);
            buf_append_slice(&wr->conf, buf_slice(&b->conf));
        }
    }
    atomic_fetch_add(&w->bytes_written, frame_bytes(g->body_bytes));
    atomic_store_explicit(&w->durable, g->batches[g->count - 1]->number,
                          memory_order_release);
}

static void wal_writer_recycle(struct wal *w, struct wal_batch *b)
{
    buf_reset(&b->records, WAL_SPARE_BYTES_MAX);
    buf_reset(&b->conf, 0);
    if (atomic_load(&w->spare_count) < WAL_SPARE_BATCHES_MAX) {
        atomic_fetch_add(&w->spare_count, 1);
        mailbox_post(&w->returned, &b->mail);
    } else {
        wal_batch_free(b);
    }
}

static void wal_writer_flush(struct wal *w, struct group *g)
{
    if (g->count == 0) {
        return;
    }
    struct wal_writer *wr = &w->writer;
    uint64_t need = frame_bytes(g->bytes);
    /* The header of the last segment decides the format after a restart. */
    bool changes_format = wr->is_plain && !wal_keeps_old_format(w);
    if (!wr->failed &&
        (changes_format || wr->end + wr->saved_bytes + need > wr->file_bytes)) {
        switch_segment(w, need);
    }
    bool compresses =
        !wr->is_plain && wal_compress_wants(&wr->compressor, g->bytes) &&
        wr->end + frame_bytes(wal_compress_bound(g->bytes)) <= wr->file_bytes;
    if (!wr->failed && write_frame(w, g, compresses) == 0) {
        wal_writer_advance(w, g);
        if (w->config.notify) {
            w->config.notify(w->config.ctx);
        }
    }
    for (int i = 0; i < g->count; i++) {
        wal_writer_recycle(w, g->batches[i]);
    }
    g->count = 0;
    g->bytes = 0;
}

/* Whether the batch can be added to the group: a frame has a maximum size and
 * cannot span two segments. */
static bool wal_writer_fits(const struct wal *w, const struct group *g,
                            const struct wal_batch *b)
{
    size_t bytes = g->bytes + b->records.size;
    return bytes < WAL_RECORD_SIZE_MAX &&
           w->writer.end + w->writer.saved_bytes + frame_bytes(bytes) <=
               w->writer.file_bytes;
}

/* More batches than one write can name arrive during a slow sync. They are
 * copied to the end of the last one: with a sync for each
 * WAL_GROUP_BATCHES_MAX of them, the log would fall ever further behind. */
static void wal_writer_add_batch(struct wal *w, struct group *g,
                                 struct wal_batch *b)
{
    assert(!b->releases && !b->rotates);
    g->bytes += b->records.size;
    if (g->count < WAL_GROUP_BATCHES_MAX) {
        g->batches[g->count++] = b;
        return;
    }
    struct wal_batch *last = g->batches[g->count - 1];
    buf_append_slice(&last->records, buf_slice(&b->records));
    last->state_after = b->state_after;
    last->number = b->number;
    if (b->has_conf) {
        last->has_conf = true;
        buf_reset(&last->conf, 0);
        buf_append_slice(&last->conf, buf_slice(&b->conf));
    }
    wal_writer_recycle(w, b);
}

static void wal_writer_write_batches(struct wal *w, struct mail *first)
{
    struct group g = {.count = 0};
    while (first) {
        struct wal_batch *b = container_of(first, struct wal_batch, mail);
        first = first->next;
        if (b->releases) {
            if (w->writer.release_index < b->release_index) {
                w->writer.release_index = b->release_index;
            }
            wal_batch_free(b);
            continue;
        }
        if (b->rotates) {
            wal_writer_flush(w, &g);
            if (!w->writer.failed) {
                switch_segment(w, 0);
            }
            wal_batch_free(b);
            continue;
        }
        if (!wal_writer_fits(w, &g, b)) {
            wal_writer_flush(w, &g);
        }
        wal_writer_add_batch(w, &g, b);
    }
    wal_writer_flush(w, &g);
}

void wal_writer_run(struct wal *w, struct mail *first)
{
    wal_writer_write_batches(w, first);
    if (!w->writer.failed) {
        delete_released(w);
    }
    if (!w->writer.failed) {
        prepare_ahead(w);
    }
}

/* The group-commit delay. A sync takes as much CPU time as some ten puts. So
 * after a group with many entries, which shows load, the writer sleeps for
 * twice the duration of the sync while the next group grows. There is no delay
 * after a slow sync, because groups are large without it, nor after a small
 * group: a few clients that each wait for their response never see it. */
static void wal_writer_delay(struct wal *w, uint64_t last_index)
{
    enum { MANY_ENTRIES = 8, SYNC_AND_DELAY_NS_MAX = 800000 };
    uint64_t sync_ns = atomic_load(&w->fsync_ns_last);
    bool is_large = w->writer.state.last_index > last_index + MANY_ENTRIES;
    if (!is_large || sync_ns == 0 || sync_ns >= SYNC_AND_DELAY_NS_MAX) {
        return;
    }
    uint64_t left_ns = SYNC_AND_DELAY_NS_MAX - sync_ns;
    uint64_t ns = 2 * sync_ns < left_ns ? 2 * sync_ns : left_ns;
    nanosleep(&(struct timespec){.tv_nsec = (long)ns}, NULL);
}

void *wal_writer_main(void *ctx)
{
    struct wal *w = ctx;
    struct mail *first;
    while ((first = mailbox_wait(&w->inbox)) != NULL) {
        uint64_t last_index = w->writer.state.last_index;
        wal_writer_run(w, first);
        wal_writer_delay(w, last_index);
    }
    return NULL;
}
