/*
 * Writes small frames with as few bytes for the device as possible, on the
 * writer thread. The file's content is the same as with ordinary writes.
 *
 * A synced write of 500 bytes through the page cache costs a page of 4 KiB. If
 * it is the first one in a preallocated block, the file system also has to
 * record that the block is in use, which takes a commit of its journal: 12 KiB
 * or more, and another wait for the device. So while frames are small,
 *
 * - they bypass the page cache (O_DIRECT), and only the sectors that they touch
 *   are written;
 * - zeros are written ahead of them, so that one commit of the journal serves
 *   WAL_DIRECT_ZEROS_BYTES of the log.
 *
 * Large frames go through the page cache, because the zeros would double their
 * cost, and a restart finds them there.
 */
#ifndef WAL_DIRECT_H
#define WAL_DIRECT_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/uio.h>

enum {
    WAL_DIRECT_MEAN_BYTES_MAX = 4096,       /* mean size of small frames */
    WAL_DIRECT_FRAME_BYTES_MAX = 32 * 1024, /* size of a single one */
    WAL_DIRECT_ZEROS_BYTES = 128 * 1024,
};

/* All zeros: every frame goes through the page cache. */
struct wal_direct {
    uint32_t sector_bytes; /* 0: direct writes are not used */
    uint64_t mean_bytes;   /* moving average of the size of frames */
    /* The segment is open with O_DIRECT, and `buffer` begins with the bytes of
     * the log's last sector, if that is incomplete. */
    bool is_on;
    uint8_t *buffer;     /* aligned; allocated at the first use */
    uint64_t zeroed_end; /* offset up to which the segment was written */
};

/* To be called for each segment before its first frame is written. */
void wal_direct_begin_segment(struct wal_direct *d, int fd);
void wal_direct_release(struct wal_direct *d);

/* Appends a frame at `end` to the segment of `file_bytes`, directly or through
 * the page cache. Does not sync; `iov` may be modified. ERR_NO_SPACE, ERR_IO,
 * errno set. */
int wal_direct_append(struct wal_direct *d, int fd, uint64_t file_bytes,
                      struct iovec *iov, int count, uint64_t end);

#endif
