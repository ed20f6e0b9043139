/*
 * A line on standard error while a long operation runs: a bar, or how much has
 * been done. It is only shown on a terminal, and not by etcdctl. It appears
 * after a second, and disappears at the end. A thread draws it, since the
 * operation may wait in a system call. There is one line at a time.
 */
#ifndef CLIENT_CLI_PROGRESS_H
#define CLIENT_CLI_PROGRESS_H

#include "cli/cli.h"

/* False: nothing will be shown, so the caller need not count. */
bool cli_progress_is_shown(const struct cli *x);
/* `total` 0: unknown; the line then has `what`, such as "defragmenting", and
 * the time. */
void cli_progress_begin(const struct cli *x, const char *what, uint64_t total);
/* Adds to what has been done, in the unit of `total`. */
void cli_progress_add(uint64_t count);
/* The operation writes this file, whose size is shown. */
void cli_progress_watch_file(int fd);
/* Removes the line; cli_exit() calls it, too. */
void cli_progress_end(void);

#endif
