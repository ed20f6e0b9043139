/*
 * Returns the disk space of a deleted file. A file system may take minutes to
 * free many gigabytes in the last close(), and block other use of the disk
 * in the meantime. So a thread truncates a large file piece by piece, and
 * pauses after each piece for as long as it took.
 */
#ifndef BASE_RELEASE_H
#define BASE_RELEASE_H

/* Takes over the descriptor, which must be writable. */
void release_file(int fd);

/* The same for a file that other processes may be reading: the thread only
 * closes it, and the space is freed immediately when they have closed it, too.
 */
void release_read_file(int fd);

#endif
