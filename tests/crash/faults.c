/*
 * Replaces the file operations of a node (linked with --wrap) and lets one of
 * them fail. Variables:
 *
 *   COFRE_FAULT=KIND:K      operation K of those that KIND applies to; unset:
 *                           none fails
 *   COFRE_FAULT_ROOT=DIR    only operations below this folder count
 *   COFRE_FAULT_CALLS=FILE  gets a letter for each operation
 *
 * Segments of the log are small here, so that a short run makes many.
 */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#include "faults.h"
#include "mvcc/train.h"
#include "wal/compress.h"
#include "wal/wal.h"

/* The names that the linker gives to wrapped functions. */
int __real_openat(int dir, const char *path, int flags, ...);
int __wrap_open(const char *path, int flags, ...);
int __wrap_openat(int dir, const char *path, int flags, ...);
int __wrap___openat_2(int dir, const char *path, int flags);
ssize_t __real_write(int fd, const void *data, size_t size);
ssize_t __wrap_write(int fd, const void *data, size_t size);
ssize_t __real_pwrite(int fd, const void *data, size_t size, off_t at);
ssize_t __wrap_pwrite(int fd, const void *data, size_t size, off_t at);
ssize_t __real_pwritev(int fd, const struct iovec *iov, int count, off_t at);
ssize_t __wrap_pwritev(int fd, const struct iovec *iov, int count, off_t at);
int __real_wal_open(const struct wal_config *config,
                    const struct wal_replay *replay,
                    struct wal_identity *ret_who, struct wal **ret_wal);
int __wrap_wal_open(const struct wal_config *config,
                    const struct wal_replay *replay,
                    struct wal_identity *ret_who, struct wal **ret_wal);
int __real_wal_create(const struct wal_config *config,
                      const struct wal_identity *who, struct wal **ret_wal);
int __wrap_wal_create(const struct wal_config *config,
                      const struct wal_identity *who, struct wal **ret_wal);

static const struct fault_kind *fault;
static unsigned fault_at;
static const char *root;
static struct fault_calls *calls;
static atomic_uint candidates;

__attribute__((constructor)) static void begin(void)
{
    const char *file = getenv("COFRE_FAULT_CALLS");
    root = getenv("COFRE_FAULT_ROOT");
    if (!file || !root) {
        return;
    }
    int fd = open(file, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (fd < 0 || ftruncate(fd, sizeof(*calls))) {
        _exit(125);
    }
    calls =
        mmap(NULL, sizeof(*calls), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    close(fd);
    const char *given = getenv("COFRE_FAULT");
    const char *colon = given ? strchr(given, ':') : NULL;
    if (colon) {
        fault = fault_find(given, (size_t)(colon - given));
        fault_at = (unsigned)strtoul(colon + 1, NULL, 10);
    }
}

/* Records the operation. True: it must fail. */
static bool hit(char call)
{
    unsigned at = atomic_fetch_add(&calls->count, 1);
    if (at < sizeof(calls->letters)) {
        calls->letters[at] = call;
    }
    return fault && strchr(fault->calls, call) &&
           atomic_fetch_add(&candidates, 1) + 1 == fault_at;
}

static bool is_file(int fd)
{
    struct stat st;
    return calls && fd > STDERR_FILENO && fstat(fd, &st) == 0 &&
           (S_ISREG(st.st_mode) || S_ISDIR(st.st_mode));
}

static bool is_inside(const char *path)
{
    return calls && (path[0] != '/' || strncmp(path, root, strlen(root)) == 0);
}

static _Noreturn void power_off(void)
{
    kill(getpid(), SIGKILL);
    for (;;) {
        pause();
    }
}

/* The wrapper of an operation that cannot be done in part. */
#define WRAP(call, name, relevant, parameters, arguments) \
    int __real_##name parameters;                         \
    int __wrap_##name parameters;                         \
    int __wrap_##name parameters                          \
    {                                                     \
        if (!(relevant) || !hit(call)) {                  \
            return __real_##name arguments;               \
        }                                                 \
        if (fault->error) {                               \
            errno = fault->error;                         \
            return -1;                                    \
        }                                                 \
        if (fault->part) {                                \
            (void)__real_##name arguments;                \
        }                                                 \
        power_off();                                      \
    }

WRAP(FAULT_SYNC, fdatasync, is_file(fd), (int fd), (fd))
WRAP(FAULT_SYNC, fsync, is_file(fd), (int fd), (fd))
WRAP(FAULT_ROOM, ftruncate, is_file(fd), (int fd, off_t size), (fd, size))
WRAP(FAULT_ROOM, fallocate, is_file(fd),
     (int fd, int mode, off_t at, off_t size), (fd, mode, at, size))
WRAP(FAULT_NAME, rename, is_inside(from), (const char *from, const char *to),
     (from, to))
WRAP(FAULT_NAME, renameat, is_inside(from),
     (int dir, const char *from, int to_dir, const char *to),
     (dir, from, to_dir, to))
WRAP(FAULT_NAME, unlink, is_inside(path), (const char *path), (path))
WRAP(FAULT_NAME, unlinkat, is_inside(path),
     (int dir, const char *path, int flags), (dir, path, flags))
WRAP(FAULT_MAKE, mkdir, is_inside(path), (const char *path, mode_t mode),
     (path, mode))

/* Making a file counts as another kind than opening one, because it needs
 * space. */
static int opened(int dir, const char *path, int flags, mode_t mode)
{
    if (is_inside(path) && hit(flags & O_CREAT ? FAULT_MAKE : FAULT_OPEN)) {
        if (fault->error) {
            errno = fault->error;
            return -1;
        }
        if (fault->part) {
            (void)__real_openat(dir, path, flags, mode);
        }
        power_off();
    }
    return __real_openat(dir, path, flags, mode);
}

#define MODE_OF(flags, mode)         \
    mode_t mode = 0;                 \
    if ((flags)&O_CREAT) {           \
        va_list more;                \
        va_start(more, flags);       \
        mode = va_arg(more, mode_t); \
        va_end(more);                \
    }

int __wrap_open(const char *path, int flags, ...)
{
    MODE_OF(flags, mode)
    return opened(AT_FDCWD, path, flags, mode);
}

int __wrap_openat(int dir, const char *path, int flags, ...)
{
    MODE_OF(flags, mode)
    return opened(dir, path, flags, mode);
}

int __wrap___openat_2(int dir, const char *path, int flags)
{
    return opened(dir, path, flags, 0);
}

/* ---- writes, which can be done in part ---- */

static ssize_t write_half(int fd, const struct iovec *iov, off_t at)
{
    const size_t half = iov[0].iov_len / 2;
    return half ? __real_pwrite(fd, iov[0].iov_base, half, at) : 0;
}

/* True: the fault has replaced the write, whose result is *ret_done. */
static bool spoilt(int fd, const struct iovec *iov, off_t at, ssize_t *ret_done)
{
    if (!is_file(fd) || !hit(FAULT_WRITE)) {
        return false;
    }
    if (fault->error) {
        errno = fault->error;
        *ret_done = -1;
        return true;
    }
    if (fault->part) {
        *ret_done = write_half(fd, iov, at);
    }
    if (fault->ends) {
        power_off();
    }
    return *ret_done > 0;
}

ssize_t __wrap_pwrite(int fd, const void *data, size_t size, off_t at)
{
    ssize_t done = 0;
    struct iovec iov = {(void *)(uintptr_t)data, size};
    return spoilt(fd, &iov, at, &done) ? done
                                       : __real_pwrite(fd, data, size, at);
}

ssize_t __wrap_pwritev(int fd, const struct iovec *iov, int count, off_t at)
{
    ssize_t done = 0;
    return spoilt(fd, iov, at, &done) ? done
                                      : __real_pwritev(fd, iov, count, at);
}

ssize_t __wrap_write(int fd, const void *data, size_t size)
{
    ssize_t done = 0;
    struct iovec iov = {(void *)(uintptr_t)data, size};
    off_t at = is_file(fd) ? lseek(fd, 0, SEEK_CUR) : 0;
    if (!spoilt(fd, &iov, at, &done)) {
        return __real_write(fd, data, size);
    }
    if (done > 0) {
        lseek(fd, done, SEEK_CUR);
    }
    return done;
}

/* ---- the log ---- */

enum { SEGMENT_BYTES = 16384 };

/* Even the little data of a run is compressed, and gets a dictionary. */
static __attribute__((constructor)) void compress_early(void)
{
    wal_compress_after_bytes = 0;
    mvcc_train_bytes_min = 1000;
}

int __wrap_wal_open(const struct wal_config *config,
                    const struct wal_replay *replay,
                    struct wal_identity *ret_who, struct wal **ret_wal)
{
    struct wal_config small = *config;
    small.segment_bytes = SEGMENT_BYTES;
    return __real_wal_open(&small, replay, ret_who, ret_wal);
}

int __wrap_wal_create(const struct wal_config *config,
                      const struct wal_identity *who, struct wal **ret_wal)
{
    struct wal_config small = *config;
    small.segment_bytes = SEGMENT_BYTES;
    return __real_wal_create(&small, who, ret_wal);
}
