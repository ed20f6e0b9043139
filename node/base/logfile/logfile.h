/*
 * Log files with rotation, for the log itself and for the audit log. A full
 * file is rotated: it is renamed with the time in its name, as lumberjack does,
 * and a new file takes its place. A short-lived thread compresses and deletes
 * old files.
 *
 * Other programs may rotate the file as well: by renaming it and sending
 * SIGHUP, by copying and truncating it, or by deleting it.
 *
 * Thread-safe. The functions return failures and log nothing, since the log is
 * written through them.
 */
#ifndef LOGFILE_LOGFILE_H
#define LOGFILE_LOGFILE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"

struct logfile_rules {
    uint64_t bytes_max;   /* size at which a file is rotated; 0: never */
    uint64_t days_max;    /* age at which old files are deleted; 0: never */
    uint64_t backups_max; /* number of old files to keep; 0: all */
    bool local_time;      /* local time in names; false: UTC */
    bool compress;
    bool daily; /* also rotates at the first line of a new day */
};

/* Parses lumberjack's JSON: maxsize (MiB), maxage (days), maxbackups,
 * localtime, compress. ERR_INVALID: `why` gets etcd's error text. */
int logfile_rules_parse(const char *json, struct logfile_rules *ret,
                        struct buf *why);

struct logfile;
/* Makes a log file without opening it. With rotation, missing directories are
 * created when it is opened. */
struct logfile *logfile_new(const char *path,
                            const struct logfile_rules *rules);
/* Opens the file. 0 or an errno; the next write tries again. ENXIO: a FIFO
 * without a reader. */
int logfile_open(struct logfile *f);
/* Appends lines and returns the number of written bytes; if it is less than
 * all, errno has the reason. Except in a pipe, the written part ends with a
 * complete line. EAGAIN: the reader of a pipe is slow. */
size_t logfile_write(struct logfile *f, struct slice lines);
void logfile_free(struct logfile *f); /* NULL is fine */

/* Installs a handler for SIGHUP, after which all files are opened again. */
void logfile_catch_hangup(void);
/* Call it periodically, on a thread that must not block. It starts threads that
 * reopen files and clean up old ones, if needed. */
void logfile_tick(void);

/* The path of a file that the process may not rotate or open again; NULL: none.
 * Only before other threads start. */
const char *logfile_find_inaccessible(void);

#endif
