/* Chooses between direct and ordinary writes for each frame; see direct.h. */
#include "wal/direct.h"

#include <assert.h>
#include <errno.h>
#include <stdalign.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/err.h"
#include "wal/io.h"

enum {
    BLOCK = WAL_IO_BLOCK_SIZE,
    BUFFER_BYTES = WAL_DIRECT_FRAME_BYTES_MAX + 2 * BLOCK,
    ZERO_BLOCKS = WAL_DIRECT_ZEROS_BYTES / BLOCK,
    MEAN_FRAMES = 16, /* a frame has the inverse as its weight in the mean */
};

void wal_direct_begin_segment(struct wal_direct *d, int fd)
{
    d->sector_bytes = wal_io->sector_bytes(fd);
    d->is_on = false;
    d->zeroed_end = 0;
}

void wal_direct_release(struct wal_direct *d)
{
    free(d->buffer);
    *d = (struct wal_direct){0};
}

static uint64_t wal_direct_round_up(uint64_t offset, uint64_t unit)
{
    return (offset + unit - 1) / unit * unit;
}

/* False: nothing has changed, and the page cache has to be used. */
static bool wal_direct_turn_on(struct wal_direct *d, int fd, uint64_t end)
{
    assert(!d->is_on && d->sector_bytes > 0);
    if (d->buffer == NULL) {
        d->buffer = aligned_alloc(BLOCK, BUFFER_BYTES);
    }
    size_t kept = end % d->sector_bytes;
    d->is_on =
        d->buffer &&
        pread(fd, d->buffer, kept, (off_t)(end - kept)) == (ssize_t)kept &&
        wal_io->set_direct(fd, true) == 0;
    return d->is_on;
}

/* The first sector also has the end of the previous frame. Those bytes are
 * written again unchanged, so they survive whether or not the write arrives. */
static int wal_direct_write(struct wal_direct *d, int fd, uint64_t file_bytes,
                            const struct iovec *frame, int count, uint64_t end)
{
    assert(d->is_on && d->sector_bytes <= BLOCK);
    static alignas(BLOCK) uint8_t zeros[BLOCK];
    size_t size = end % d->sector_bytes;
    uint64_t start = end - size;
    for (int i = 0; i < count; i++) {
        memcpy(d->buffer + size, frame[i].iov_base, frame[i].iov_len);
        size += frame[i].iov_len;
    }
    bool extends = start + size > d->zeroed_end;
    uint64_t stop =
        wal_direct_round_up(start + size, extends ? BLOCK : d->sector_bytes);
    assert(stop - start <= BUFFER_BYTES && stop <= file_bytes);
    memset(d->buffer + size, 0, stop - start - size);
    struct iovec iov[1 + ZERO_BLOCKS] = {{d->buffer, stop - start}};
    int used = 1;
    while (extends && used <= ZERO_BLOCKS && stop + BLOCK <= file_bytes) {
        iov[used++] = (struct iovec){zeros, BLOCK};
        stop += BLOCK;
    }
    int err = wal_io_write(fd, iov, used, start);
    if (err == 0) {
        size_t kept = size % d->sector_bytes;
        memmove(d->buffer, d->buffer + size - kept, kept);
        d->zeroed_end = extends ? stop : d->zeroed_end;
    }
    return err;
}

int wal_direct_append(struct wal_direct *d, int fd, uint64_t file_bytes,
                      struct iovec *iov, int count, uint64_t end)
{
    uint64_t size = 0;
    for (int i = 0; i < count; i++) {
        size += iov[i].iov_len;
    }
    d->mean_bytes = (d->mean_bytes * (MEAN_FRAMES - 1) + size) / MEAN_FRAMES;
    /* A change to the page cache makes the kernel read the last block, so
     * switching back needs a clearly smaller mean. */
    uint64_t mean_max = WAL_DIRECT_MEAN_BYTES_MAX * (d->is_on ? 2 : 1);
    bool is_direct = d->sector_bytes && d->mean_bytes <= mean_max &&
                     size <= WAL_DIRECT_FRAME_BYTES_MAX &&
                     wal_direct_round_up(end + size, BLOCK) <= file_bytes;
    if (is_direct) {
        if (d->is_on || wal_direct_turn_on(d, fd, end)) {
            int err = wal_direct_write(d, fd, file_bytes, iov, count, end);
            if (err == 0 || errno != EINVAL) {
                return err;
            }
        }
        /* The file system rejects direct writes, or this alignment. */
        d->sector_bytes = 0;
    }
    if (d->is_on && wal_io->set_direct(fd, false) < 0) {
        return ERR_IO;
    }
    d->is_on = false;
    return wal_io_write(fd, iov, count, end);
}
