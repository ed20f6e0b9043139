/*
 * The system calls that make the log durable, in a table so that tests can make
 * them fail.
 */
#ifndef WAL_IO_H
#define WAL_IO_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>
#include <sys/uio.h>

#include "base/slice.h"

/* The size of a block of the file system, and the largest one of a sector. */
enum { WAL_IO_BLOCK_SIZE = 4096 };

struct wal_io {
    ssize_t (*pwritev)(int fd, const struct iovec *iov, int count,
                       off_t offset);
    int (*fdatasync)(int fd);
    int (*fallocate)(int fd, off_t offset, off_t size); /* returns an errno */
    int (*drop_cache)(int fd);
    /* The unit for direct writes to the file, a power of two up to
     * WAL_IO_BLOCK_SIZE; 0: they save nothing on its file system. */
    uint32_t (*sector_bytes)(int fd);
    int (*set_direct)(int fd, bool is_on); /* O_DIRECT; 0 or -1 */
};

/* &wal_io_system, unless a test has replaced it before it opens a log. */
extern const struct wal_io *wal_io;
extern const struct wal_io wal_io_system;

/* ERR_NO_SPACE for a full disk, quota or size limit, else ERR_IO. */
int wal_io_error(int errno_value);

/* Writes all bytes, even after short writes; `iov` is modified. ERR_NO_SPACE,
 * ERR_IO, errno set. */
int wal_io_write(int fd, struct iovec *iov, int count, uint64_t offset);

/* Extends the file to `size` bytes and allocates their blocks. ERR_NO_SPACE,
 * ERR_IO, errno set. */
int wal_io_reserve(int fd, uint64_t size);

/* ERR_IO, ERR_NO_SPACE, errno set. Never called again after a failure. */
int wal_io_sync(int fd);

/* Calls file_settle() with this table's functions. ERR_IO, errno set. */
int wal_io_settle(int fd);

#endif
