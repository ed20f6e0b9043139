/*
 * Replays the log at start, and verifies it while the node runs. codec.h has
 * the rules by which a frame is valid, torn or damaged. A torn frame is
 * truncated; damage is an error and is never skipped, because it was durable
 * once.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/bug.h"
#include "base/endian.h"
#include "base/err.h"
#include "base/file.h"
#include "wal/cursor.h"
#include "wal/internal.h"
#include "wal/io.h"

#define WHAT_TO_DO                                                            \
    ". Check the disk; then remove this member from the cluster, delete its " \
    "data directory and let it join again, or restore from a snapshot"

struct replayer {
    struct wal *w;
    const struct wal_replay *to;
    struct wal_cursor cursor;
    struct wal_expander expander;
    uint64_t sequence; /* number of the segment that is being read */
    char name[WAL_SEGMENT_NAME_SIZE];
    uint64_t frame_number; /* number that the next frame must have */
    struct wal_state state;
    bool is_read_only;  /* wal_check(): repairs nothing */
    uint64_t frame_end; /* wal_check() reads only frames with lower numbers */
};

struct found {
    struct wal_frame frame;
    bool has_head;        /* `frame` is set: rule 1 of codec.h holds */
    const uint8_t *bytes; /* head, body, trailer */
    struct slice records; /* the body, expanded if it is compressed */
    uint64_t invalid_at;  /* offset of the first invalid part */
    const char *why;      /* the reason, for the operator; NULL: valid */
};

enum verdict {
    FRAME_VALID,
    FRAME_ABSENT, /* only zeros, or the file's end */
    FRAME_INVALID,
};

/* For wal_check(), a sector that the disk cannot read is damage, and a segment
 * that is gone was released by the writer. */
static int io_error(const struct replayer *r)
{
    int err = !r->is_read_only  ? ERR_IO
              : errno == EIO    ? ERR_CORRUPT
              : errno == ENOENT ? ERR_NOT_FOUND
                                : ERR_IO;
    return wal_fail(err, "cannot read %s/%s: %s", r->w->dir, r->name,
                    strerror(errno));
}

/* A running member repairs its log without an operator. */
static const char *wal_replay_advice(const struct replayer *r)
{
    return r->is_read_only ? "" : WHAT_TO_DO;
}

static int corrupt(const struct replayer *r, uint64_t offset, const char *why,
                   const char *where)
{
    return wal_fail(ERR_CORRUPT,
                    "%s/%s is damaged at offset %" PRIu64 ": %s%s%s", r->w->dir,
                    r->name, offset, why, where, wal_replay_advice(r));
}

static int set_invalid(struct found *f, uint64_t at, const char *why)
{
    f->invalid_at = at;
    f->why = why;
    return FRAME_INVALID;
}

/* The offset in the file for a position in the records of the frame at `at`. */
static uint64_t wal_replay_offset(const struct found *f, uint64_t at,
                                  size_t done)
{
    return at + WAL_FRAME_SIZE + (f->frame.plain_size ? 0 : done);
}

/* Checks the body and the trailer of the frame at `at`, and sets f->records. */
static int check_frame_records(struct replayer *r, uint64_t at, struct found *f)
{
    f->records = slice_of(f->bytes + WAL_FRAME_SIZE, f->frame.size);
    if (f->frame.plain_size &&
        wal_expand(&r->expander, f->records, f->frame.plain_size, &f->records) <
            0) {
        return set_invalid(f, at + WAL_FRAME_SIZE,
                           "a compressed record does not match its checksum");
    }
    uint32_t chain = r->state.chain;
    for (size_t done = 0, size; done < f->records.size; done += size) {
        struct wal_record record;
        if (wal_record_decode(slice_from(f->records, done),
                              HAS_BUG(TORN_TAKEN) ? NULL : &chain, &record,
                              &size) < 0) {
            return set_invalid(f, wal_replay_offset(f, at, done),
                               "a record does not match its checksum");
        }
    }
    size_t end = WAL_FRAME_SIZE + (size_t)f->frame.size;
    if (memcmp(f->bytes + end, wal_trailer, WAL_TRAILER_SIZE) != 0) {
        return set_invalid(f, at + end, "a frame has no valid trailer");
    }
    return FRAME_VALID;
}

/* Returns an enum verdict, or ERR_IO. */
static int read_frame(struct replayer *r, uint64_t at, struct found *f)
{
    *f = (struct found){0};
    uint64_t rest = r->cursor.file_bytes - at;
    if (rest < WAL_FRAME_SIZE) {
        return FRAME_ABSENT;
    }
    if (wal_cursor_need(&r->cursor, at, WAL_FRAME_SIZE, &f->bytes) < 0) {
        return io_error(r);
    }
    const struct wal_position position = {r->w->identity.member_id, r->sequence,
                                          at};
    if (wal_frame_decode(f->bytes, &position, &f->frame) < 0) {
        return slice_is_zero(slice_of(f->bytes, WAL_FRAME_SIZE))
                   ? FRAME_ABSENT
                   : set_invalid(f, at,
                                 "a frame header does not match its checksum");
    }
    f->has_head = true;
    if (f->frame.number != r->frame_number ||
        f->frame.chain != r->state.chain) {
        return set_invalid(f, at, "a frame does not follow the one before it");
    }
    uint64_t size = (uint64_t)WAL_FRAME_SIZE + f->frame.size + WAL_TRAILER_SIZE;
    if (size > rest) {
        return set_invalid(f, at, "the file ends in the middle of a frame");
    }
    if (wal_cursor_need(&r->cursor, at, (size_t)size, &f->bytes) < 0) {
        return io_error(r);
    }
    return check_frame_records(r, at, f);
}

static int wal_replay_record(const struct replayer *r,
                             const struct wal_record *record)
{
    const struct wal_replay *to = r->to;
    switch (record->type) {
    case WAL_ENTRY:
        return !to->entry ? 0
                          : to->entry(to->ctx, record->term, record->index,
                                      record->entry_type, record->data);
    case WAL_HARD_STATE:
        return !to->hard_state ? 0
                               : to->hard_state(to->ctx, record->term,
                                                record->vote, record->commit);
    case WAL_SNAPSHOT:
        return !to->snapshot ? 0
                             : to->snapshot(to->ctx, record->index,
                                            record->term, record->data);
    }
    return ERR_CORRUPT;
}

/* Passes the records of a valid frame to the callbacks. The whole frame was
 * checked before, so no callback sees a part of a damaged one. */
static int wal_replay_frame(struct replayer *r, uint64_t at,
                            const struct found *f)
{
    size_t done = 0;
    while (done < f->records.size) {
        struct wal_record record;
        size_t size;
        int err = wal_record_decode(slice_from(f->records, done), NULL, &record,
                                    &size);
        if (err == 0) {
            r->state.chain = get_le32(f->records.data + done);
            wal_state_add(&r->state, &record);
            err = wal_replay_record(r, &record);
        }
        if (err < 0) {
            return wal_fail(err,
                            "the record at offset %" PRIu64
                            " of %s/%s was rejected: %s",
                            wal_replay_offset(f, at, done), r->w->dir, r->name,
                            err_text(err));
        }
        if (record.type == WAL_SNAPSHOT) {
            buf_reset(&r->w->writer.conf, 0);
            err = buf_append_slice(&r->w->writer.conf, record.data);
            if (err < 0) {
                return corrupt(r, wal_replay_offset(f, at, done),
                               "a snapshot record is too large", "");
            }
        }
        done += size;
    }
    if (f->records.size > f->frame.size) {
        r->w->writer.saved_bytes += f->records.size - f->frame.size;
    }
    r->frame_number++;
    return 0;
}

/* Whether there is a valid frame head after `at` with a higher number than the
 * expected frame's: 1, 0, or ERR_IO. */
static int has_later_frame(struct replayer *r, uint64_t at)
{
    struct wal_cursor *c = &r->cursor;
    at += 8;
    while (c->file_bytes > WAL_FRAME_SIZE &&
           (at = wal_cursor_skip_hole(c, at) & ~(uint64_t)7) <=
               c->file_bytes - WAL_FRAME_SIZE) {
        uint64_t rest = c->file_bytes - at;
        size_t size = rest < WAL_WINDOW_SIZE ? (size_t)rest : WAL_WINDOW_SIZE;
        const uint8_t *p;
        if (wal_cursor_need(c, at, size, &p) < 0) {
            return io_error(r);
        }
        size_t i = 0;
        for (; i + WAL_FRAME_SIZE <= size; i += 8) {
            struct wal_frame frame;
            const struct wal_position position = {r->w->identity.member_id,
                                                  r->sequence, at + i};
            if (wal_frame_decode(p + i, &position, &frame) == 0 &&
                frame.number > r->frame_number) {
                return 1;
            }
        }
        at += i;
    }
    return 0;
}

/* Whether some bytes of the last frame never reached the disk, as codec.h
 * defines it: 1, 0, or ERR_IO. `used` is the end of the last nonzero byte of
 * the file. */
static int is_frame_torn(struct replayer *r, uint64_t at, const struct found *f,
                         uint64_t used)
{
    uint64_t rest = r->cursor.file_bytes - at;
    uint64_t size = WAL_FRAME_SIZE;
    if (f->has_head) {
        size += (uint64_t)f->frame.size + WAL_TRAILER_SIZE;
        if (f->frame.number != r->frame_number ||
            f->frame.chain != r->state.chain) {
            return false; /* an intact head, but not of the expected frame */
        }
    }
    if (size > rest) {
        return true;
    }
    const uint8_t *p;
    if (wal_cursor_need(&r->cursor, at, (size_t)size, &p) < 0) {
        return io_error(r);
    }
    uint32_t zeros = wal_zero_sectors(slice_of(p, (size_t)size), at, true);
    if (f->has_head) {
        return p[size - 1] == 0 || zeros > f->frame.zero_sectors;
    }
    return used <= at + size || zeros > 0;
}

/* Truncates the segment at `at` and preallocates the rest again. */
static int truncate_torn_frame(struct replayer *r, uint64_t at, uint64_t bytes)
{
    struct wal_cursor *c = &r->cursor;
    if (ftruncate(c->fd, (off_t)at) < 0 ||
        (!r->w->config.no_fsync && wal_io_sync(c->fd) < 0)) {
        return wal_fail(
            wal_io_error(errno),
            "cannot truncate the torn write at the end of %s/%s: %s", r->w->dir,
            r->name, strerror(errno));
    }
    /* A full disk is no error here: the writer continues in a new segment, or
     * reports that it cannot create one. */
    uint64_t size = c->file_bytes;
    c->file_bytes = wal_io_reserve(c->fd, size) == 0 ? size : at;
    r->w->torn_bytes_cut += bytes;
    return 0;
}

/* Called for the last segment, which has no valid frame at `at`: decides
 * whether the log ends there regularly, ends with a torn frame, which is
 * truncated, or is damaged. */
static int check_log_end(struct replayer *r, uint64_t at, const struct found *f)
{
    uint64_t used;
    if (wal_cursor_used(&r->cursor, at, &used) < 0) {
        return io_error(r);
    }
    if (used == at && !f->has_head) {
        return 0;
    }
    int later = has_later_frame(r, at);
    if (later < 0) {
        return later;
    }
    uint64_t invalid_at = f->why ? f->invalid_at : at;
    const char *why = f->why ? f->why : "a frame is missing";
    if (later) {
        return corrupt(r, invalid_at, why, ", and valid frames follow");
    }
    int torn = is_frame_torn(r, at, f, used);
    if (torn < 0) {
        return torn;
    }
    if (!torn) {
        return corrupt(r, invalid_at, why,
                       ", although it had been written completely");
    }
    return truncate_torn_frame(r, at, used - at);
}

/* Syncs the segment before it is read, because its entries count as durable
 * from now on. The previous process may have exited before its last sync, or
 * because of a failed one. */
static int settle_segment(const struct replayer *r, int fd)
{
    int err = r->w->config.no_fsync ? 0 : wal_io_settle(fd);
    return err < 0 ? wal_fail(err,
                              "cannot reread %s/%s from disk after a failed "
                              "sync: %s; " FILE_SETTLE_HELP,
                              r->w->dir, r->name, strerror(errno))
                   : 0;
}

static int open_segment(struct replayer *r, bool last)
{
    bool repairs = last && !r->is_read_only;
    int fd = openat(r->w->dir_fd, r->name,
                    (repairs ? O_RDWR : O_RDONLY) | O_CLOEXEC);
    int err = fd >= 0 && repairs ? settle_segment(r, fd) : 0;
    if (fd >= 0 && r->is_read_only && !last) {
        /* Verifies the disk, not the page cache. */
        posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
    }
    if (err < 0) {
        close(fd);
        return err;
    }
    struct stat st;
    if (fd < 0 || fstat(fd, &st) < 0) {
        err = io_error(r);
        if (fd >= 0) {
            close(fd);
        }
        return err;
    }
    wal_cursor_set(&r->cursor, fd, (uint64_t)st.st_size);
    return 0;
}

static int wal_replay_read_header(struct replayer *r,
                                  struct wal_header *ret_header,
                                  size_t *ret_size)
{
    struct wal_cursor *c = &r->cursor;
    size_t size = wal_header_size(WAL_CONF_SIZE_MAX);
    if (c->file_bytes < size) {
        size = (size_t)c->file_bytes;
    }
    const uint8_t *p = NULL;
    if (size && wal_cursor_need(c, 0, size, &p) < 0) {
        return io_error(r);
    }
    int err = wal_header_decode(slice_of(p, size), ret_header, ret_size);
    if (err == ERR_UNSUPPORTED) {
        return wal_fail(err,
                        "%s/%s was written by a newer version of cofre; start "
                        "that version instead",
                        r->w->dir, r->name);
    }
    if (err < 0) {
        return corrupt(r, 0, "the file does not start with a cofre log header",
                       "");
    }
    return 0;
}

/* The header of the first segment has the last hard state and snapshot record
 * of the segments that were deleted before it. */
static int replay_first_header(struct replayer *r, const struct wal_header *h)
{
    struct wal *w = r->w;
    w->identity = h->identity;
    r->state = h->state;
    r->frame_number = h->frame_number;
    int err = buf_append_slice(&w->writer.conf, h->conf);
    if (err == 0 && r->to->hard_state &&
        (h->state.term || h->state.vote || h->state.commit)) {
        err = r->to->hard_state(r->to->ctx, h->state.term, h->state.vote,
                                h->state.commit);
    }
    /* Segments are deleted only when a snapshot record covers their entries. If
     * the snapshot record in the header does not cover them, a later one in
     * this log does. */
    if (err == 0 && r->to->snapshot && h->state.snapshot_index &&
        h->state.snapshot_index >= h->state.last_index) {
        err = r->to->snapshot(r->to->ctx, h->state.snapshot_index,
                              h->state.snapshot_term, h->conf);
    }
    return err < 0 ? wal_fail(err, "the header of %s/%s was rejected: %s",
                              w->dir, r->name, err_text(err))
                   : 0;
}

static int check_header(struct replayer *r, const struct wal_header *h,
                        const struct wal_segment *segment, bool first)
{
    const struct wal_identity *mine = &r->w->identity;
    if (h->sequence != segment->sequence ||
        h->state.last_index + 1 != segment->first_index) {
        return corrupt(r, 0, "the header does not match the file name", "");
    }
    if (first) {
        return replay_first_header(r, h);
    }
    if (h->identity.member_id != mine->member_id ||
        h->identity.cluster_id != mine->cluster_id) {
        return corrupt(r, 0, "the header belongs to another member", "");
    }
    if (h->frame_number != r->frame_number ||
        h->state.chain != r->state.chain) {
        return corrupt(
            r, 0, "records are missing at the end of the previous segment", "");
    }
    return 0;
}

/* With `may_be_torn`, the log may end with a frame that a crash interrupted. */
static int read_frames(struct replayer *r, uint64_t at, bool may_be_torn,
                       uint64_t *ret_end)
{
    int err = 0;
    while (err == 0 && !(r->is_read_only && r->frame_number >= r->frame_end)) {
        struct found f;
        int verdict = read_frame(r, at, &f);
        if (verdict != FRAME_VALID) {
            /* If frames are missing at the end of this segment, the header of
             * the next one does not match (check_header()). */
            err = verdict < 0   ? verdict
                  : may_be_torn ? check_log_end(r, at, &f)
                  : verdict == FRAME_INVALID
                      ? corrupt(r, f.invalid_at, f.why, "")
                      : 0;
            break;
        }
        err = wal_replay_frame(r, at, &f);
        at += (uint64_t)WAL_FRAME_SIZE + f.frame.size + WAL_TRAILER_SIZE;
    }
    if (err == 0) {
        *ret_end = at;
    }
    return err;
}

static int replay_segment(struct replayer *r, size_t i, bool first)
{
    struct wal_writer *wr = &r->w->writer;
    const struct wal_segment *segment = &wr->segments.items[i];
    bool last = i + 1 == wr->segments.count;
    bool continues = last && !r->is_read_only;
    wal_segment_name(r->name, segment);
    if (!first && segment->sequence != r->sequence + 1) {
        return wal_fail(ERR_CORRUPT, "the segment before %s/%s is missing%s",
                        r->w->dir, r->name, wal_replay_advice(r));
    }
    r->sequence = segment->sequence;
    int err = open_segment(r, last);
    if (err < 0) {
        return err;
    }
    struct wal_header header;
    size_t size;
    err = wal_replay_read_header(r, &header, &size);
    if (err == 0) {
        err = check_header(r, &header, segment, first);
    }
    if (err == 0) {
        wr->is_plain = header.is_plain;
        wr->saved_bytes = 0;
        err = read_frames(r, size, continues, &wr->end);
    }
    if (err == 0 && continues) {
        wr->fd = r->cursor.fd;
        wr->file_bytes = r->cursor.file_bytes;
    } else {
        close(r->cursor.fd);
    }
    return err;
}

/* Segments may be missing at the front only if the last snapshot record covers
 * their entries. */
static int check_front(const struct replayer *r)
{
    const struct wal_segment *first = &r->w->writer.segments.items[0];
    if (first->first_index > r->state.snapshot_index + 1) {
        return wal_fail(ERR_CORRUPT,
                        "segments before %016" PRIx64 " are "
                        "missing in %s" WHAT_TO_DO,
                        first->sequence, r->w->dir);
    }
    return 0;
}

int wal_replay_segments(struct wal *w, const struct wal_replay *replay)
{
    struct replayer r = {.w = w, .to = replay, .cursor.fd = -1};
    int err = 0;
    for (size_t i = 0; err == 0 && i < w->writer.segments.count; i++) {
        err = replay_segment(&r, i, i == 0);
    }
    if (err == 0) {
        err = check_front(&r);
    }
    wal_cursor_release(&r.cursor);
    wal_expander_release(&r.expander);
    atomic_store(&w->keeps_old_format, w->writer.is_plain);
    w->writer.state = r.state;
    w->writer.frame_number = r.frame_number;
    return err;
}

/* ---- verifying, while the writer appends ---- */

int wal_verify_segments(struct wal *w, uint64_t frame_end)
{
    static const struct wal_replay ignore_all = {0};
    struct replayer r = {.w = w,
                         .to = &ignore_all,
                         .cursor.fd = -1,
                         .is_read_only = true,
                         .frame_end = frame_end};
    /* The writer releases the oldest segments first, so the log begins again
     * after one that is gone. */
    int err = ERR_NOT_FOUND;
    for (size_t i = 0; i < w->writer.segments.count; i++) {
        err = replay_segment(&r, i, err == ERR_NOT_FOUND);
        if (err != ERR_NOT_FOUND && (err || r.frame_number >= frame_end)) {
            break;
        }
    }
    wal_cursor_release(&r.cursor);
    wal_expander_release(&r.expander);
    if (err == 0 && r.frame_number < frame_end) {
        return corrupt(&r, w->writer.end, "a frame is missing", "");
    }
    return err == ERR_NOT_FOUND ? 0 : err;
}
