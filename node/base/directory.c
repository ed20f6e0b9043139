/* Creates and removes directories. */
#include <errno.h>
#include <ftw.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "file.h"
#include "mem.h"

char *file_directory_of(const char *path)
{
    char *copy = mem_strdup(path);
    char *directory = mem_strdup(dirname(copy));
    free(copy);
    return directory;
}

/* The target of a symbolic link if it does not exist yet, as on a new volume;
 * NULL: not such a link. */
static char *file_missing_link_target(const char *path)
{
    struct stat st;
    char target[PATH_MAX];
    ssize_t size = readlink(path, target, sizeof target - 1);
    if (size <= 0 || stat(path, &st) == 0 || errno != ENOENT) {
        return NULL;
    }
    target[size] = '\0';
    if (target[0] == '/') {
        return mem_strdup(target);
    }
    char *parent = file_directory_of(path);
    char *whole = mem_printf("%s/%s", parent, target);
    free(parent);
    return whole;
}

static int file_make_one_directory(const char *path, bool *ret_made)
{
    if (mkdir(path, 0700) != 0) {
        return -1;
    }
    *ret_made = true;
    return file_sync_name(path);
}

static int file_make_directory_and_parent(const char *path, bool *ret_made)
{
    bool is_parent_made;
    char *parent = file_directory_of(path);
    int rc = strcmp(parent, path) == 0 ||
                     file_make_directory(parent, &is_parent_made) != 0
                 ? -1
                 : file_make_one_directory(path, ret_made);
    free(parent);
    return rc;
}

int file_make_directory(const char *path, bool *ret_made)
{
    struct stat st;
    char *target = file_missing_link_target(path);
    *ret_made = false;
    if (target) {
        int rc = file_make_directory(target, ret_made);
        free(target);
        return rc;
    }
    if (file_make_one_directory(path, ret_made) == 0) {
        return 0;
    }
    if (errno == ENOENT && !*ret_made) {
        return file_make_directory_and_parent(path, ret_made);
    }
    if (errno == EEXIST && stat(path, &st) == 0) {
        errno = ENOTDIR;
        return S_ISDIR(st.st_mode) ? 0 : -1;
    }
    return -1;
}

static int file_remove_entry(const char *path, const struct stat *st, int kind,
                             struct FTW *at)
{
    /* Anything that remains makes the removal of the top directory fail. */
    return remove(path) != 0 && at->level == 0 ? -1 : 0;
}

int file_remove_tree(const char *path)
{
    enum { OPEN_DIRECTORIES_MAX = 16 };
    return nftw(path, file_remove_entry, OPEN_DIRECTORIES_MAX,
                FTW_DEPTH | FTW_PHYS) == 0 ||
                   errno == ENOENT
               ? 0
               : -1;
}
