/*
 * The format of the log. This file only converts between structs and bytes; it
 * does no I/O.
 *
 * A segment file is preallocated with zeros. It begins with a header, and
 * frames follow without gaps. Integers are little endian, and each part's size
 * is a multiple of 8 bytes.
 *
 * SEGMENT HEADER
 *
 *     0  u8[8]  magic, "cofrewal"
 *     8  u32    version of the format: 2 if frames may be compressed, else 1
 *    12  u32    size of the header, including conf and padding
 *    16  u64    member id
 *    24  u64    cluster id
 *    32  u64    sequence number of the segment
 *    40  u64    first index: all entries in older segments are below it
 *    48  u64    number of the first frame
 *    56  u64    hard state: term
 *    64  u64    hard state: vote
 *    72  u64    hard state: commit
 *    80  u64    index of the last snapshot record
 *    88  u64    term of the last snapshot record
 *    96  u32    size of conf
 *   100  u32    chain: checksum of the last record before this segment
 *   104  u32    zero
 *   108  u32    CRC-32C of the header without this field
 *   112         conf of the last snapshot record, zero padding
 *
 * The header repeats hard state and snapshot, so that a log remains complete
 * when its oldest segments are deleted.
 *
 * FRAME: the records of one write(2) and one fdatasync(2)
 *
 *     0  u32    magic, "fram"
 *     4  u32    size of the body
 *     8  u64    number, which ascends by 1 through all segments
 *    16  u32    zero sectors: how many of the file's sectors of 512 bytes
 *               consist of zeros because the body does
 *    20  u32    chain: checksum of the last record before this frame
 *    24  u32    size of the records if they are compressed, else zero
 *    28  u32    CRC-32C of bytes 0 to 27 and the frame's position
 *    32         body: the records, plain or compressed
 *     .  u8[8]  trailer, a constant without a zero byte
 *
 * COMPRESSED BODY
 *
 *     0  u32    CRC-32C of all that follows
 *     4  u32    size of the data * 2, + 1 if it begins a stream, as the first
 *               one does in each segment and after each restart
 *     8         the next blocks of a zstd stream, zero padding
 *
 * RECORD
 *
 *     0  u32    CRC-32C of all that follows, including padding, seeded with the
 *               checksum of the previous record; this chain runs through frames
 *               and segments
 *     4  u32    length of type and payload, at least 1
 *     8  u8     type (enum wal_type)
 *     9         payload, zero padding
 *
 * A frame is valid if and only if
 *
 * 1. its magic and the checksum at byte 28 are right. The position in that
 *    checksum is member id, segment and offset, so that a copy of a log inside
 *    a value is not taken for frames;
 * 2. its number and its chain follow from the frame before it;
 * 3. a compressed body and every record have the right checksum, and the
 *    trailer follows the body.
 *
 * A reader takes frames up to the first invalid one. The writer begins a frame
 * only when the previous one is durable, so a crash can tear the last frame
 * only. An invalid frame counts as torn if no valid frame follows it and some
 * of its bytes never reached the disk: the file ends inside the frame, the
 * trailer is missing, or more sectors are zero than the frame has counted. A
 * single flipped bit has none of these effects. Every other invalid frame was
 * durable once, and is reported as damage.
 */
#ifndef WAL_CODEC_H
#define WAL_CODEC_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"
#include "wal/wal.h"

enum {
    WAL_VERSION_PLAIN = 1,
    WAL_VERSION = 2,
    WAL_HEADER_SIZE = 112,
    WAL_CONF_SIZE_MAX = 64 * 1024,
    WAL_FRAME_SIZE = 32,
    WAL_TRAILER_SIZE = 8,
    WAL_RECORD_SIZE = 8,
    WAL_SECTOR_SIZE = 512,
};

/* Limit for a record's payload, and for a frame that joins several batches. */
#define WAL_RECORD_SIZE_MAX (1u << 30)

enum wal_type {
    WAL_ENTRY = 1,      /* u32 type, u64 term, u64 index, data */
    WAL_HARD_STATE = 2, /* u64 term, u64 vote, u64 commit */
    WAL_SNAPSHOT = 3,   /* u64 index, u64 term, conf */
};

struct wal_record {
    enum wal_type type;
    uint32_t entry_type;
    uint64_t term;
    uint64_t index;
    uint64_t vote;
    uint64_t commit;
    struct slice data; /* an entry's data, or a snapshot's conf */
};

/* The sum of all records up to one point of the log. */
struct wal_state {
    uint64_t term;
    uint64_t vote;
    uint64_t commit;
    uint64_t last_index;
    uint64_t snapshot_index;
    uint64_t snapshot_term;
    uint32_t chain;
};

struct wal_header {
    bool is_plain; /* WAL_VERSION_PLAIN */
    struct wal_identity identity;
    uint64_t sequence;
    uint64_t frame_number;  /* number of the segment's first frame */
    struct wal_state state; /* state before the first frame */
    struct slice conf;      /* conf of the last snapshot record */
};

struct wal_frame {
    uint32_t size;       /* size of the body in bytes */
    uint32_t plain_size; /* size of the records; 0: they are not compressed */
    uint32_t zero_sectors;
    uint32_t chain;
    uint64_t number;
};

/* The position of a frame. */
struct wal_position {
    uint64_t member_id;
    uint64_t sequence; /* the segment's number */
    uint64_t offset;
};

extern const uint8_t wal_trailer[WAL_TRAILER_SIZE];

/* Appends the record to `b` and updates the chain. ERR_TOO_LARGE. */
int wal_record_encode(struct buf *b, const struct wal_record *record,
                      uint32_t *chain);

/* Decodes the record at the start of `bytes`. ERR_CORRUPT. With `chain` NULL,
 * the checksum is not verified. */
int wal_record_decode(struct slice bytes, uint32_t *chain,
                      struct wal_record *ret_record, size_t *ret_size);

/* Adds a record to the state; the caller updates the chain. */
void wal_state_add(struct wal_state *state, const struct wal_record *record);

void wal_frame_encode(uint8_t to[WAL_FRAME_SIZE], const struct wal_frame *frame,
                      const struct wal_position *position);
/* ERR_CORRUPT: not the head of a frame at this position. */
int wal_frame_decode(const uint8_t from[WAL_FRAME_SIZE],
                     const struct wal_position *position,
                     struct wal_frame *ret_frame);

size_t wal_header_size(size_t conf_size);
void wal_header_encode(struct buf *b, const struct wal_header *header);
/* `conf` points into `bytes`. ERR_CORRUPT, ERR_UNSUPPORTED (a version that
 * this program does not know). */
int wal_header_decode(struct slice bytes, struct wal_header *ret_header,
                      size_t *ret_size);

/* Counts the sectors of zeros in `bytes`, which stand at `offset` in the file.
 * With `parts`, an incomplete sector at either end counts, too. */
uint32_t wal_zero_sectors(struct slice bytes, uint64_t offset, bool parts);

#endif
