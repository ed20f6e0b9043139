/* Creates, checks, syncs and deletes directories. */
#include <dirent.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>

#include "base/err.h"
#include "base/file.h"
#include "base/mem.h"
#include "datadir.h"

enum { MB = 1000000 };

static int restore_directory_fail_errno(const char *what, const char *path)
{
    return restore_fail(errno == ENOSPC || errno == EDQUOT ? ERR_NO_SPACE
                                                           : ERR_IO,
                        "cannot %s %s: %s", what, path, strerror(errno));
}

int restore_directory_make(const char *path, bool *ret_made)
{
    return file_make_directory(path, ret_made) == 0
               ? 0
               : restore_directory_fail_errno("create the directory", path);
}

int restore_directory_check_empty(const char *path, const char *but)
{
    DIR *d = opendir(path);
    if (d == NULL) {
        return errno == ENOENT ? 0 : ERR_EXISTS;
    }
    int err = 0;
    struct dirent *e;
    while (err == 0 && (e = readdir(d)) != NULL) {
        if (strcmp(e->d_name, ".") != 0 && strcmp(e->d_name, "..") != 0 &&
            strcmp(e->d_name, but) != 0) {
            err = ERR_EXISTS;
        }
    }
    closedir(d);
    return err;
}

int restore_directory_check_room(const char *path, uint64_t needed)
{
    struct statvfs disk;
    if (statvfs(path, &disk) != 0) {
        return restore_directory_fail_errno("check the free space of", path);
    }
    uint64_t room = (uint64_t)disk.f_bavail * disk.f_frsize;
    return room >= needed
               ? 0
               : restore_fail(ERR_NO_SPACE,
                              "%llu MB of free disk space is required for %s, "
                              "but only %llu MB is available",
                              (unsigned long long)(needed + MB - 1) / MB, path,
                              (unsigned long long)room / MB);
}

int restore_directory_sync(const char *path)
{
    return file_sync_directory(path) == 0
               ? 0
               : restore_directory_fail_errno("sync the directory", path);
}

int restore_directory_sync_above(const char *path)
{
    char *parent = file_directory_of(path);
    int err = restore_directory_sync(parent);
    free(parent);
    return err;
}
