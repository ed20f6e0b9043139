/*
 * The system calls that make the log durable, for the writer thread and the
 * replay.
 */
#include "wal/io.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "base/err.h"
#include "base/file.h"

/* Only ext4 and XFS are known to overwrite sectors in place. The unit is the
 * device's physical sector: for a smaller write the device would read the rest
 * first, and write as much. */
static uint32_t wal_io_sector_bytes(int fd)
{
    struct statfs fs;
    struct stat st;
    if (fstatfs(fd, &fs) < 0 || fstat(fd, &st) < 0 ||
        (fs.f_type != EXT4_SUPER_MAGIC && fs.f_type != XFS_SUPER_MAGIC)) {
        return 0;
    }
    /* A partition has the queue of its parent. */
    static const char *const queues[] = {"queue", "../queue"};
    unsigned long bytes = 0;
    for (size_t i = 0; i < 2 && bytes == 0; i++) {
        char path[96];
        struct buf text = BUF_INIT(4096);
        snprintf(path, sizeof path,
                 "/sys/dev/block/%u:%u/%s/physical_block_size",
                 major(st.st_dev), minor(st.st_dev), queues[i]);
        if (file_read(path, &text) == 0) {
            bytes = strtoul(buf_text(&text), NULL, 10);
        }
        buf_release(&text);
    }
    return bytes && WAL_IO_BLOCK_SIZE % bytes == 0 ? (uint32_t)bytes
                                                   : WAL_IO_BLOCK_SIZE;
}

static int wal_io_set_direct(int fd, bool is_on)
{
    int flags = fcntl(fd, F_GETFL);
    return flags < 0 ? -1
                     : fcntl(fd, F_SETFL,
                             is_on ? flags | O_DIRECT : flags & ~O_DIRECT);
}

const struct wal_io wal_io_system = {
    .pwritev = pwritev,
    .fdatasync = fdatasync,
    .fallocate = posix_fallocate,
    .drop_cache = file_drop_cache,
    .sector_bytes = wal_io_sector_bytes,
    .set_direct = wal_io_set_direct,
};

const struct wal_io *wal_io = &wal_io_system;

int wal_io_error(int errno_value)
{
    switch (errno_value) {
    case ENOSPC:
    case EDQUOT:
    case EFBIG:
        return ERR_NO_SPACE;
    default:
        return ERR_IO;
    }
}

static void wal_io_skip(struct iovec **iov, int *count, size_t size)
{
    while (*count > 0 && size >= (*iov)->iov_len) {
        size -= (*iov)->iov_len;
        (*iov)++;
        (*count)--;
    }
    if (*count > 0) {
        (*iov)->iov_base = (char *)(*iov)->iov_base + size;
        (*iov)->iov_len -= size;
    }
}

int wal_io_write(int fd, struct iovec *iov, int count, uint64_t offset)
{
    wal_io_skip(&iov, &count, 0);
    while (count > 0) {
        ssize_t n = wal_io->pwritev(fd, iov, count, (off_t)offset);
        if (n < 0 && errno == EINTR) {
            continue;
        }
        if (n <= 0) {
            errno = n == 0 ? EIO : errno;
            return wal_io_error(errno);
        }
        offset += (uint64_t)n;
        wal_io_skip(&iov, &count, (size_t)n);
    }
    return 0;
}

int wal_io_reserve(int fd, uint64_t size)
{
    int failed;
    do {
        failed = wal_io->fallocate(fd, 0, (off_t)size);
    } while (failed == EINTR);
    if (failed) {
        errno = failed;
        return wal_io_error(failed);
    }
    return 0;
}

int wal_io_sync(int fd)
{
    return wal_io->fdatasync(fd) == 0 ? 0 : wal_io_error(errno);
}

int wal_io_settle(int fd)
{
    return file_settle(fd, wal_io->fdatasync, wal_io->drop_cache) == 0 ? 0
                                                                       : ERR_IO;
}
