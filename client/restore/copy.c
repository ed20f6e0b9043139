/* Copies the data directory of a stopped member. Holes in files stay holes. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/err.h"
#include "base/file.h"
#include "base/mem.h"
#include "internal.h"

enum { DEPTH_MAX = 3, BLOCK = 512 };

static int restore_copy_fail(const char *path)
{
    int number = errno;
    return restore_fail(number == ENOSPC || number == EDQUOT ? ERR_NO_SPACE
                        : number == ENOENT                   ? ERR_NOT_FOUND
                                                             : ERR_IO,
                        "%s: %s", path, strerror(number));
}

static int restore_copy_part(int from, int to, off_t at, off_t end)
{
    static uint8_t block[1 << 20];
    while (at < end) {
        size_t size =
            end - at < (off_t)sizeof block ? (size_t)(end - at) : sizeof block;
        ssize_t n = pread(from, block, size, at);
        if (n <= 0 || pwrite(to, block, (size_t)n, at) != n) {
            return n == 0 ? 0 : -1;
        }
        at += n;
    }
    return 0;
}

static int copy_data(int from, int to, off_t size)
{
    for (off_t at = 0; at < size;) {
        off_t data = lseek(from, at, SEEK_DATA);
        if (data < 0) {
            return errno == ENXIO ? ftruncate(to, size) : -1;
        }
        off_t hole = lseek(from, data, SEEK_HOLE);
        if (hole < 0 || restore_copy_part(from, to, data, hole) != 0) {
            return -1;
        }
        at = hole;
    }
    return ftruncate(to, size);
}

/* Whether a running member has locked the file: cofre locks wal/lock, etcd
 * locks snap/db. */
static bool is_locked(int fd, const char *name)
{
    return (strcmp(name, "lock") == 0 || strcmp(name, "db") == 0) &&
           flock(fd, LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK;
}

static int copy_file(const char *from, const char *to, const char *name)
{
    struct stat st;
    int in = open(from, O_RDONLY | O_CLOEXEC);
    if (in < 0 || fstat(in, &st) != 0) {
        return restore_copy_fail(from);
    }
    if (is_locked(in, name)) {
        close(in);
        return restore_fail(
            ERR_BUSY, "the data directory is in use by a running member; stop "
                      "the member first, or check a copy of the directory");
    }
    int out = open(to, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    int err = out < 0 || copy_data(in, out, st.st_size) != 0
                  ? restore_copy_fail(to)
                  : 0;
    if (out >= 0 && close(out) != 0 && !err) {
        err = restore_copy_fail(to);
    }
    close(in);
    return err;
}

static int copy_directory(const char *from, const char *to, int depth)
{
    struct dirent *e;
    struct stat st;
    int err = 0;
    DIR *dir = opendir(from);
    if (!dir || (mkdir(to, 0700) != 0 && errno != EEXIST)) {
        err = restore_copy_fail(dir ? to : from);
    }
    while (!err && (e = readdir(dir))) {
        char *source = mem_printf("%s/%s", from, e->d_name);
        char *target = mem_printf("%s/%s", to, e->d_name);
        bool is_above = e->d_name[0] == '.';
        if (!is_above && stat(source, &st) != 0) {
            err = restore_copy_fail(source);
        } else if (!is_above && S_ISREG(st.st_mode)) {
            err = copy_file(source, target, e->d_name);
        } else if (!is_above && S_ISDIR(st.st_mode) && depth < DEPTH_MAX) {
            err = copy_directory(source, target, depth + 1);
        }
        free(source);
        free(target);
    }
    if (dir) {
        closedir(dir);
    }
    return err;
}

/* The disk space in bytes that the directory's files use. */
static uint64_t disk_usage(const char *directory, int depth)
{
    struct dirent *e;
    struct stat st;
    uint64_t sum = 0;
    DIR *dir = opendir(directory);
    while (dir && (e = readdir(dir))) {
        char *path = mem_printf("%s/%s", directory, e->d_name);
        if (e->d_name[0] != '.' && stat(path, &st) == 0) {
            sum += S_ISDIR(st.st_mode) && depth < DEPTH_MAX
                       ? disk_usage(path, depth + 1)
                       : (uint64_t)st.st_blocks * BLOCK;
        }
        free(path);
    }
    if (dir) {
        closedir(dir);
    }
    return sum;
}

static int remove_directory(const char *path)
{
    return file_remove_tree(path) == 0 ? 0 : restore_copy_fail(path);
}

/* Besides member/, the data directory may have a link through which --wal-dir
 * reaches the log. */
static int copy_links(const char *from, const char *to)
{
    struct dirent *e;
    DIR *dir = opendir(from);
    int err = dir ? 0 : restore_copy_fail(from);
    while (!err && (e = readdir(dir))) {
        char target[PATH_MAX] = "";
        char *link = mem_printf("%s/%s", to, e->d_name);
        if (readlinkat(dirfd(dir), e->d_name, target, sizeof target - 1) > 0 &&
            symlink(target, link) != 0 && errno != EEXIST) {
            err = restore_copy_fail(link);
        }
        free(link);
    }
    if (dir) {
        closedir(dir);
    }
    return err;
}

int restore_place_log(const char *data_dir, const char *wal_dir,
                      const char *copy)
{
    char data[PATH_MAX], wal[PATH_MAX];
    if (!realpath(data_dir, data) || !realpath(wal_dir, wal)) {
        return restore_copy_fail(wal_dir);
    }
    char *log = mem_printf("%s/member/wal", copy);
    size_t size = strlen(data);
    int err = 0;
    if (strncmp(wal, data, size) != 0 || wal[size] != '/') {
        err = remove_directory(log);
    } else if (strcmp(wal + size, "/member/wal") != 0) {
        char *place = mem_printf("%s%s", copy, wal + size);
        err = remove_directory(place);
        if (err == 0 && (file_make_directory(place, &(bool){false}) != 0 ||
                         rename(log, place) != 0)) {
            err = restore_copy_fail(place);
        }
        free(place);
    }
    free(log);
    err = err ? err : copy_links(data, copy);
    return err ? err : restore_sync_all(copy);
}

int restore_copy_member(const char *data_dir, const char *wal_dir,
                        const char *to)
{
    char *member = mem_printf("%s/member", data_dir);
    char *target = mem_printf("%s/member", to);
    char *log = mem_printf("%s/member/wal", to);
    bool has_own_log = wal_dir && *wal_dir;
    int err = access(member, F_OK) == 0 ? 0 : restore_copy_fail(member);
    uint64_t needed =
        disk_usage(member, 0) + (has_own_log ? disk_usage(wal_dir, 0) : 0);
    err = err ? err : restore_directory_check_room(to, needed);
    err = err ? err : copy_directory(member, target, 0);
    if (!err && has_own_log) {
        /* An older repair may have left a stale copy there. */
        err = remove_directory(log);
        err = err ? err : copy_directory(wal_dir, log, 0);
    }
    free(member);
    free(target);
    free(log);
    return err;
}
