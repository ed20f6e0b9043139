/*
 * Temporary files and directories of a command. They are removed when the
 * process exits, even after SIGHUP, SIGINT or SIGTERM: a thread waits for these
 * signals, because removing directories is not async-signal-safe. After SIGKILL
 * or a crash a child process removes them. If that is killed, too, the next
 * command that creates a temporary file in the same directory removes
 * directories immediately, and files after a day.
 */
#ifndef CLIENT_BACKUP_SCRATCH_H
#define CLIENT_BACKUP_SCRATCH_H

#include <stdio.h>
#include <sys/types.h>

#include "base/buf.h"

/* Starts the thread that handles these signals; call it before any other thread
 * starts. `is_service`: SIGTERM is a normal shutdown with exit status 0.
 * Further calls do nothing. */
void scratch_guard(bool is_service);

/* Returns $TMPDIR, or /tmp if it is not set. */
const char *scratch_place(void);

/* Create an empty file or directory in `folder`, or a directory in
 * scratch_place(), that only this user can read. Return its absolute path;
 * NULL: `why` has the reason. At most SCRATCH_MAX may exist at a time. */
enum { SCRATCH_MAX = 8 };
char *scratch_file_make(const char *directory, int *ret_fd, struct buf *why);
char *scratch_directory_make(struct buf *why);
char *scratch_directory_make_in(const char *directory, struct buf *why);
/* Removes the file or directory, if it still exists, and frees the path. */
void scratch_remove(char *path);

/* A temporary file without a name, which nothing can leave behind. It is for
 * the plain content of encrypted backups. */
struct scratch_unnamed {
    FILE *file;    /* NULL: not open */
    char path[32]; /* opens the file again, in this process */
};
/* ERR_IO: `why` has the reason. */
int scratch_unnamed_open(struct scratch_unnamed *u, const char *directory,
                         struct buf *why);
void scratch_unnamed_close(struct scratch_unnamed *u);

/* Sets the child process to kill after a signal, before the files are removed;
 * 0: none. */
void scratch_child(pid_t pid);
/* Sets a function to call after a signal, before the process exits; NULL: none.
 * It runs in another thread than the caller's, and must not use this module. */
void scratch_at_signal(void (*act)(void *ctx), void *ctx);
/* For a child process before exec(): unblocks the signals that scratch_guard()
 * has blocked. */
void scratch_free_signals(void);

#endif
