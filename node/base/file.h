/*
 * Files on a disk that may fail. After a failed sync the kernel marks pages as
 * clean although they are not on the disk: they can still be read, and a power
 * failure loses them. The process that sees the failure marks the file and
 * ends; the next process that opens the file reads it from the disk. Functions
 * set errno.
 */
#ifndef BASE_FILE_H
#define BASE_FILE_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "base/buf.h"

/* Writes all bytes. 0 or -1. */
int file_write(int fd, struct slice bytes);

/* Whether the file system of `path` has space for `bytes` and for the next
 * segments of the log, without which a node exits. False with errno 0: it has
 * not. */
bool file_has_room(const char *path, uint64_t bytes);

/* Replaces the file at `path` atomically and durably. 0 or an errno. */
int file_put(const char *path, struct slice bytes);

/* Creates an empty file, unless it exists, as a marker. 0 or an errno. */
int file_mark(const char *path);

/* Appends the content of the file at `path` to a buffer. 0 or an errno; EFBIG:
 * more than the buffer's maximum. */
int file_read(const char *path, struct buf *to);
/* The same for an open file or a pipe, from its position to its end. */
int file_read_rest(int fd, struct buf *to);

/* Creates a directory and its missing parents, for this user alone, and syncs
 * their directory entries. If `path` is a symbolic link to a missing directory,
 * that one is created. Returns 0 (*ret_made is false if the directory exists)
 * or -1. */
int file_make_directory(const char *path, bool *ret_made);

/* Removes a file or a directory with its contents, if it exists. Continues
 * after an error, and does not follow symbolic links. 0 or -1. */
int file_remove_tree(const char *path);

/* The directory that contains a file or directory. The caller frees the path.
 */
char *file_directory_of(const char *path);

/* Syncs a directory's entries: files that were created, renamed or removed in
 * it. 0 or -1. */
int file_sync_directory(const char *path);

/* The same for the directory of the file at `path`. */
int file_sync_name(const char *path);

/* As fchown(2), but without that call if nothing would change, because a
 * hardened unit may forbid it. */
int file_set_owner(int fd, uid_t user, gid_t group);

/* Marks a file after a failed sync or write. The mark is the sticky bit, which
 * has no meaning for a file: it is in the inode, and lives as long as the pages
 * that it warns of. 0 or -1. */
int file_distrust(int fd);

/* Ensures that everything that is read from a file of an earlier process is on
 * the disk; call it before the first read. `sync` and `drop` are fdatasync and
 * file_drop_cache, or a test's replacements. Returns 0, or -1: with EBUSY if
 * another process keeps pages of a marked file in memory. */
int file_settle(int fd, int (*sync)(int fd), int (*drop)(int fd));

/* Advice to the operator after EBUSY. */
#define FILE_SETTLE_HELP                                                \
    "stop other programs that have the file open, or unmount its file " \
    "system and mount it again"

/* Removes the pages of the file from the page cache, until those that remain
 * are the same as on the disk. It reads the whole file. 0 or -1. */
int file_drop_cache(int fd);

#endif
