#include "place.h"

#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/bug.h"
#include "base/err.h"
#include "base/file.h"
#include "base/mem.h"
#include "datadir.h"
#include "etcd_log.h"

enum { NAME_BYTES = 100 };

static bool restore_place_exists(const char *path)
{
    return access(path, F_OK) == 0;
}

static int restore_place_move(const char *from, const char *to)
{
    return rename(from, to) == 0
               ? 0
               : restore_fail(ERR_IO, "cannot rename %s to %s: %s", from, to,
                              strerror(errno));
}

/* As restore_place_move(), but a missing file is no error: it was moved before
 * a crash. */
static int move_in(const char *from_dir, const char *to_dir, const char *name)
{
    char *from = mem_printf("%s/%s", from_dir, name);
    char *to = mem_printf("%s/%s", to_dir, name);
    int err = restore_place_exists(from) ? restore_place_move(from, to) : 0;
    free(from);
    free(to);
    return err;
}

static bool is_link(const char *path)
{
    struct stat st;
    return lstat(path, &st) == 0 && S_ISLNK(st.st_mode);
}

static bool is_other_disk(const char *path)
{
    struct stat here, above;
    char *up = mem_printf("%s/..", path);
    bool is_other = stat(path, &here) == 0 && stat(up, &above) == 0 &&
                    here.st_dev != above.st_dev;
    free(up);
    return is_other;
}

/* Before Linux 5.8, statx() does not report mount points, and those that are
 * bind mounts from the same disk cannot be detected. */
static bool is_mount(const char *path)
{
    struct statx x;
    bool knows = statx(AT_FDCWD, path, 0, STATX_BASIC_STATS, &x) == 0 &&
                 x.stx_attributes_mask & STATX_ATTR_MOUNT_ROOT;
    return knows ? x.stx_attributes & STATX_ATTR_MOUNT_ROOT
                 : is_other_disk(path);
}

static bool must_stay(const char *path)
{
    return is_link(path) || is_mount(path);
}

void place_init(struct place *p, const char *data_dir, const char *wal_dir)
{
    *p = (struct place){
        .data_dir = data_dir,
        .member = mem_printf("%s/member", data_dir),
    };
    p->log = wal_dir[0] ? mem_strdup(wal_dir) : mem_printf("%s/wal", p->member);
    p->is_log_outside = wal_dir[0] || must_stay(p->log);
    p->moves_files = p->is_log_outside || must_stay(p->member);
    p->part =
        mem_printf(p->moves_files ? "%s/cofre.part" : "%s.part", p->member);
    p->new = mem_printf(p->moves_files ? "%s/cofre.new" : "%s.new", p->member);
    p->part_log = p->moves_files ? mem_printf("%s/cofre.part", p->log)
                                 : mem_printf("%s/wal", p->part);
}

void place_release(struct place *p)
{
    free(p->member);
    free(p->log);
    free(p->part);
    free(p->part_log);
    free(p->new);
}

void place_abandon(struct place *p)
{
    file_remove_tree(p->part_log);
    file_remove_tree(p->part);
}

static int place_check_writable(const char *directory)
{
    return access(directory, W_OK) == 0
               ? 0
               : restore_fail(ERR_IO, "cannot write to %s: %s", directory,
                              strerror(errno));
}

int place_check(const struct place *p)
{
    char *snap = mem_printf("%s/snap", p->member);
    int err = is_mount(snap)
                  ? restore_fail(ERR_UNSUPPORTED,
                                 "%s is a mount point; mount its disk "
                                 "elsewhere and copy its files here",
                                 snap)
                  : 0;
    free(snap);
    err = err ? err
              : place_check_writable(p->moves_files ? p->member : p->data_dir);
    return err || !p->is_log_outside ? err : place_check_writable(p->log);
}

int place_begin(struct place *p)
{
    bool made;
    int err = place_check(p);
    file_remove_tree(p->new); /* a directory or, if moves_files, a file */
    place_abandon(p);
    return err ? err : restore_directory_make(p->part, &made);
}

/* ---- renaming directories ---- */

static int rename_new_directory(struct place *p)
{
    int err = restore_place_move(p->new, p->member);
    return err ? err : restore_directory_sync(p->data_dir);
}

static int replace_directories(struct place *p, const char *aside)
{
    bool made;
    char *directory = mem_printf("%s/%s", p->data_dir, aside);
    int err = restore_place_move(p->part, p->new);
    err = err ? err : restore_directory_sync(p->data_dir);
    err = err ? err : restore_directory_make(directory, &made);
    err = err ? err : move_in(p->data_dir, directory, "member");
    err = err ? err : restore_directory_sync(directory);
    free(directory);
    return err ? err : rename_new_directory(p);
}

/* ---- moving files ---- */

/* Selects the files of etcd's log. After a crash, some of ours may be in the
 * same directory. */
static bool is_etcd_log_file(const char *dir, const char *name)
{
    size_t digits = strspn(name, "0123456789");
    return (digits && strcmp(name + digits, ".tmp") == 0) ||
           etcd_log_is_file(dir, name);
}

static bool is_not_dot(const char *dir, const char *name)
{
    return strcmp(name, ".") != 0 && strcmp(name, "..") != 0;
}

static int restore_place_move_all(const char *from, const char *to,
                                  bool (*wants)(const char *dir,
                                                const char *name))
{
    struct dirent **files;
    int count = scandir(from, &files, NULL, alphasort);
    int err = 0;
    for (int i = 0; i < count; i++) {
        if (err == 0 && wants(from, files[i]->d_name)) {
            err = move_in(from, to, files[i]->d_name);
        }
        free(files[i]);
    }
    if (count >= 0) {
        free(files);
    }
    return err ? err : restore_directory_sync(to);
}

/* Moves etcd's files to a directory that has the structure of member/, except
 * for a log on its own disk. */
static int set_files_aside(struct place *p, const char *aside)
{
    bool made;
    char *directory = mem_printf("%s/%s", p->member, aside);
    char *log = p->is_log_outside ? mem_printf("%s/%s", p->log, aside)
                                  : mem_printf("%s/wal", directory);
    int err = restore_directory_make(directory, &made);
    err = err ? err : restore_directory_make(log, &made);
    err = err ? err : move_in(p->member, directory, "snap");
    err = err ? err : restore_directory_sync(directory);
    err = err ? err : restore_place_move_all(p->log, log, is_etcd_log_file);
    free(directory);
    free(log);
    return err;
}

static int replace_files(struct place *p, const char *aside)
{
    int err = set_files_aside(p, aside);
    if (err == 0 && restore_place_exists(p->part_log)) {
        err = restore_place_move_all(p->part_log, p->log, is_not_dot);
    }
    /* Beside a restored store are the files that begin its new history. */
    err = err ? err
          : HAS_BUG(MEMBER_RESTORE_FORGOTTEN)
              ? move_in(p->part, p->member, "store.mdb")
              : restore_place_move_all(p->part, p->member, is_not_dot);
    if (err == 0) {
        place_abandon(p); /* the temporary directories are empty now */
        unlink(p->new);
        err = restore_directory_sync(p->member);
    }
    return err;
}

/* Writes the file that marks the new files as complete. Its content is the name
 * of the directory for etcd's files. */
static int mark_complete(struct place *p, const char *aside)
{
    char *part = mem_printf("%s/new", p->part);
    int fd = open(part, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    ssize_t size = (ssize_t)strlen(aside);
    int err =
        fd >= 0 && write(fd, aside, (size_t)size) == size && fsync(fd) == 0
            ? 0
            : restore_fail(ERR_IO, "%s: %s", part, strerror(errno));
    if (fd >= 0) {
        close(fd);
    }
    err = err ? err : restore_directory_sync(p->log);
    err = err ? err : restore_place_move(part, p->new);
    free(part);
    return err ? err : restore_directory_sync(p->member);
}

int place_replace(struct place *p, const char *aside)
{
    int err = restore_directory_sync(p->part);
    if (err == 0 && p->moves_files) {
        err = mark_complete(p, aside);
        return err ? err : replace_files(p, aside);
    }
    return err ? err : replace_directories(p, aside);
}

int place_finish(struct place *p)
{
    char aside[NAME_BYTES] = "";
    if (!p->moves_files) {
        return !restore_place_exists(p->member) && restore_place_exists(p->new)
                   ? rename_new_directory(p)
                   : 0;
    }
    int fd = open(p->new, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return 0;
    }
    ssize_t size = read(fd, aside, sizeof aside - 1);
    close(fd);
    return size > 0 && strchr(aside, '/') == NULL
               ? replace_files(p, aside)
               : restore_fail(ERR_CORRUPT, "%s is damaged", p->new);
}
