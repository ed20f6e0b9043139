/*
 * Writes files, syncs directories, and ensures after a failed sync that reads
 * come from the disk; for the log and the store.
 */
#include "base/file.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "base/bug.h"
#include "base/mem.h"
#include "base/minmax.h"

enum {
    READ_SIZE = 64 << 10,
    DROP_TRIES = 50,
    DROP_PAUSE_US = 20 * 1000,
    WINDOW_BYTES = 1 << 20,
    DIRECT_ALIGNMENT = 64 << 10, /* the largest block size */
    /* Free space for the log: two segments or, on a small disk, a twentieth of
     * the disk. */
    LOG_ROOM_BYTES = 128 << 20,
    LOG_ROOM_SHARE = 20,
};

int file_write(int fd, struct slice bytes)
{
    while (bytes.size) {
        ssize_t size = write(fd, bytes.data, bytes.size);
        if (size < 0 && errno != EINTR) {
            return -1;
        }
        bytes = slice_from(bytes, size > 0 ? (size_t)size : 0);
    }
    return 0;
}

bool file_has_room(const char *path, uint64_t bytes)
{
    struct statvfs disk;
    if (statvfs(path, &disk) != 0) {
        return false;
    }
    errno = 0;
    uint64_t kept = (uint64_t)disk.f_blocks * disk.f_frsize / LOG_ROOM_SHARE;
    if (kept > LOG_ROOM_BYTES) {
        kept = LOG_ROOM_BYTES;
    }
    return (uint64_t)disk.f_bavail * disk.f_frsize >= bytes + kept;
}

int file_put(const char *path, struct slice bytes)
{
    char *fresh = mem_printf("%s.new", path);
    int fd = open(fresh, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    bool is_put = fd >= 0 && file_write(fd, bytes) == 0 && fdatasync(fd) == 0 &&
                  rename(fresh, path) == 0 && file_sync_name(path) == 0;
    int number = is_put ? 0 : errno;
    if (fd >= 0) {
        close(fd);
    }
    free(fresh);
    return number;
}

int file_mark(const char *path)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    int number = fd < 0 ? errno : 0;
    if (fd >= 0) {
        close(fd);
    }
    return number;
}

int file_read_rest(int fd, struct buf *to)
{
    ssize_t n = 1;
    while (n > 0) {
        size_t room = to->max - to->size;
        size_t size = room < READ_SIZE ? room : READ_SIZE;
        if (size == 0 || buf_reserve(to, size) != 0) {
            return EFBIG;
        }
        n = read(fd, to->data + to->size, size);
        to->size += n > 0 ? (size_t)n : 0;
    }
    return n < 0 ? errno : 0;
}

int file_read(const char *path, struct buf *to)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    int number = fd < 0 ? errno : file_read_rest(fd, to);
    if (fd >= 0) {
        close(fd);
    }
    return number;
}

int file_sync_directory(const char *path)
{
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) {
        return -1;
    }
    int rc = fsync(fd);
    int saved = errno;
    close(fd);
    errno = saved;
    return rc;
}

int file_sync_name(const char *path)
{
    char *directory = file_directory_of(path);
    int rc = file_sync_directory(directory);
    int saved = errno;
    free(directory);
    errno = saved;
    return rc;
}

int file_set_owner(int fd, uid_t user, gid_t group)
{
    struct stat st;
    return fstat(fd, &st) == 0 && st.st_uid == user && st.st_gid == group
               ? 0
               : fchown(fd, user, group);
}

int file_distrust(int fd)
{
    struct stat st;
    return fstat(fd, &st) < 0 ? -1 : fchmod(fd, st.st_mode | S_ISVTX);
}

static ssize_t file_read_directly(int fd, uint8_t *to, off_t at)
{
    int flags = fcntl(fd, F_GETFL);
    if (fcntl(fd, F_SETFL, flags | O_DIRECT) != 0) {
        return -1;
    }
    ssize_t size = pread(fd, to, WINDOW_BYTES, at);
    int saved = errno;
    fcntl(fd, F_SETFL, flags);
    errno = saved;
    return size;
}

/* The first window from `at` on in which the page cache has something that the
 * disk lacks; -1: none. mincore(2) would be faster, but systemd's filters
 * forbid it. */
static off_t file_find_stale(int fd, off_t at)
{
    struct stat st = {0};
    uint8_t *memory = mem_alloc(2 * WINDOW_BYTES + DIRECT_ALIGNMENT);
    uint8_t *disk = memory + -(uintptr_t)memory % DIRECT_ALIGNMENT;
    uint8_t *cache = disk + WINDOW_BYTES;
    for (fstat(fd, &st); at < st.st_size; at += WINDOW_BYTES) {
        ssize_t size = file_read_directly(fd, disk, at);
        if (size < 0 && errno == EINVAL) {
            at = st.st_size; /* The file system has no direct I/O. */
            break;
        }
        /* Of a damaged window, the cache returns the part before the damage. */
        ssize_t cached = pread(fd, cache, WINDOW_BYTES, at);
        if (size < 0 ? cached == min_i64(st.st_size - at, WINDOW_BYTES)
                     : cached != size || memcmp(disk, cache, (size_t)size)) {
            break;
        }
    }
    free(memory);
    return at < st.st_size ? at : -1;
}

/* On these file systems the page cache is the storage itself. */
static bool file_is_in_memory(int fd)
{
    struct statfs fs;
    return fstatfs(fd, &fs) == 0 &&
           (fs.f_type == TMPFS_MAGIC || fs.f_type == RAMFS_MAGIC);
}

/* The kernel treats the request as advice and skips pages that are in use at
 * the moment, so the result is checked. */
int file_drop_cache(int fd)
{
    off_t at = 0;
    for (int i = 0; !file_is_in_memory(fd); i++) {
        if (i == DROP_TRIES) {
            errno = EBUSY;
            return -1;
        }
        posix_fadvise(fd, at, 0, POSIX_FADV_DONTNEED);
        at = file_find_stale(fd, at);
        if (at < 0) {
            break;
        }
        usleep(DROP_PAUSE_US);
    }
    return 0;
}

/* A failed sync in this function breaks no guarantee: the earlier process
 * exited before it could report these pages as durable. Only the content of the
 * disk counts. */
int file_settle(int fd, int (*sync)(int fd), int (*drop)(int fd))
{
    bool is_synced = sync(fd) == 0;
    struct stat st;
    if (fstat(fd, &st) < 0) {
        return -1;
    }
    bool is_marked = st.st_mode & S_ISVTX;
    if ((is_synced && !is_marked) || HAS_BUG(CACHE_BELIEVED)) {
        return 0;
    }
    if (drop(fd) < 0) {
        return -1;
    }
    return is_marked ? fchmod(fd, st.st_mode & ~(mode_t)S_ISVTX) : 0;
}
