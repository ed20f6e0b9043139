/* The current log file, and its rotation. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/file.h"
#include "base/mem.h"
#include "base/thread.h"
#include "internal.h"

enum {
    FILE_MODE = 0600,
    UNROTATED_MODE = 0644, /* without rotation, as in etcd */
    RETRY_S = 10,          /* between attempts to open or rotate a file */
};

struct logfile {
    struct logfile *next; /* in `files` */
    char *path;
    struct logfile_rules rules;
    pthread_mutex_t mutex; /* protects the fields from `fd` to `open_after_s` */
    int fd;                /* -1: not open */
    /* Value of the global `hangups` when the file was opened. */
    unsigned hangups;
    time_t rotate_after_s, open_after_s;
    /* Old files may have to be compressed or deleted. */
    atomic_bool needs_cleanup;
    pthread_t keeper; /* thread started by logfile_tick() */
    bool has_keeper;
    atomic_bool keeper_stop, keeper_done;
};

static struct {
    pthread_mutex_t mutex;
    struct logfile *first;
} files = {PTHREAD_MUTEX_INITIALIZER, NULL};

static atomic_uint hangups;

static void logfile_on_hangup(int number)
{
    atomic_fetch_add(&hangups, 1);
}

void logfile_catch_hangup(void)
{
    struct sigaction action = {.sa_handler = logfile_on_hangup,
                               .sa_flags = SA_RESTART};
    sigemptyset(&action.sa_mask);
    sigaction(SIGHUP, &action, NULL);
}

/* ---- open and close; the mutex is held ---- */

static void logfile_close_fd(struct logfile *f)
{
    if (f->fd >= 0) {
        close(f->fd);
        f->fd = -1;
    }
}

static int logfile_open_with_mode(const char *path, mode_t mode)
{
    /* Without O_NONBLOCK, open() of a FIFO would block until it has a reader.
     */
    return open(
        path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC | O_NOCTTY | O_NONBLOCK,
        mode);
}

static int logfile_open_path(const struct logfile *f)
{
    bool rotates = f->rules.bytes_max != 0, is_made;
    mode_t mode = rotates ? FILE_MODE : UNROTATED_MODE;
    int fd = logfile_open_with_mode(f->path, mode);
    if (fd < 0 && errno == ENOENT && rotates) {
        char *directory = file_directory_of(f->path);
        if (file_make_directory(directory, &is_made) == 0) {
            fd = logfile_open_with_mode(f->path, mode);
        }
        free(directory);
    }
    return fd;
}

/* Opens the file again. 0 or an errno. If that fails, the open descriptor stays
 * in use. */
static int logfile_reopen(struct logfile *f)
{
    unsigned seen = atomic_load(&hangups);
    int fd = logfile_open_path(f), number = errno;
    if (fd < 0) {
        f->open_after_s = clock_unix_s() + RETRY_S;
        return f->fd < 0 ? number : 0;
    }
    logfile_close_fd(f);
    f->fd = fd;
    f->hangups = seen;
    return 0;
}

/* Whether the file must be opened again: after SIGHUP, or when it has been
 * deleted. A deleted file would occupy the disk until the process exits, and
 * nobody could read it. */
static bool logfile_must_reopen(const struct logfile *f, const struct stat *st)
{
    return (f->hangups != atomic_load(&hangups) || st->st_nlink == 0) &&
           clock_unix_s() >= f->open_after_s;
}

/* Opens the file if needed. 0 or an errno. */
static int logfile_prepare(struct logfile *f, struct stat *ret_st)
{
    int number = 0;
    if (f->fd < 0 || fstat(f->fd, ret_st) != 0 ||
        logfile_must_reopen(f, ret_st)) {
        number = logfile_reopen(f);
    }
    return number || fstat(f->fd, ret_st) == 0 ? number : errno;
}

/* ---- rotation ---- */

static bool is_same_day(const struct logfile *f, time_t a, time_t b)
{
    struct tm x, y;
    if (f->rules.local_time) {
        localtime_r(&a, &x);
        localtime_r(&b, &y);
    } else {
        gmtime_r(&a, &x);
        gmtime_r(&b, &y);
    }
    return x.tm_yday == y.tm_yday && x.tm_year == y.tm_year;
}

static bool logfile_must_rotate(const struct logfile *f, const struct stat *st,
                                size_t line_size)
{
    time_t now = clock_unix_s();
    if (f->rules.bytes_max == 0 || !S_ISREG(st->st_mode) || st->st_size == 0 ||
        now < f->rotate_after_s) {
        return false;
    }
    return (uint64_t)st->st_size + line_size > f->rules.bytes_max ||
           (f->rules.daily && !is_same_day(f, now, st->st_mtime));
}

/* Returns an unused name for the rotated file. */
static char *logfile_unused_name(const struct logfile *f)
{
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    int64_t ms = (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
    char *name = logfile_old_name(f->path, ms, f->rules.local_time);
    while (access(name, F_OK) == 0) {
        free(name);
        name = logfile_old_name(f->path, ++ms, f->rules.local_time);
    }
    return name;
}

/* Rotates the file. If that fails, lines are still appended to the current
 * one. */
static void logfile_rotate(struct logfile *f, const struct stat *st)
{
    struct stat there;
    char *name = logfile_unused_name(f);
    f->rotate_after_s = clock_unix_s() + RETRY_S;
    bool is_ours = stat(f->path, &there) == 0 && there.st_ino == st->st_ino &&
                   there.st_dev == st->st_dev;
    /* If it is not ours, another program has renamed it and will send
     * SIGHUP. */
    if (!is_ours || rename(f->path, name) == 0) {
        int fd = logfile_open_with_mode(f->path, st->st_mode & 0777);
        if (fd >= 0) {
            if (is_ours && file_set_owner(fd, st->st_uid, st->st_gid) == 0) {
                fchmod(fd, st->st_mode & 0777);
            }
            logfile_close_fd(f);
            f->fd = fd;
            f->rotate_after_s = 0;
            atomic_store(&f->needs_cleanup, true);
        } else if (is_ours) {
            rename(name, f->path);
        }
    }
    free(name);
}

/* ---- writing ---- */

/* Size of the complete lines in the first `max` bytes. */
static size_t logfile_complete_lines(struct slice lines, size_t max)
{
    size_t size = lines.size < max ? lines.size : max;
    const uint8_t *end = size ? memrchr(lines.data, '\n', size) : NULL;
    return end ? (size_t)(end + 1 - lines.data) : 0;
}

static size_t logfile_first_line(struct slice lines)
{
    const uint8_t *end = memchr(lines.data, '\n', lines.size);
    return end ? (size_t)(end + 1 - lines.data) : lines.size;
}

/* Removes a partial line, which a full disk has left, and returns the remaining
 * size. */
static size_t logfile_truncate_partial_line(const struct logfile *f,
                                            struct slice lines, size_t written)
{
    size_t whole = logfile_complete_lines(lines, written);
    struct stat st;
    if (whole < written && fstat(f->fd, &st) == 0 && S_ISREG(st.st_mode) &&
        ftruncate(f->fd, st.st_size - (off_t)(written - whole)) == 0) {
        return whole;
    }
    return written;
}

/* Writes lines. 0 or an errno; *ret_written is valid in both cases. */
static int logfile_file_append(struct logfile *f, struct slice lines,
                               size_t *ret_written)
{
    size_t written = 0;
    int err = 0;
    while (written < lines.size && err == 0) {
        ssize_t n = write(f->fd, lines.data + written, lines.size - written);
        if (n >= 0) {
            written += (size_t)n;
        } else if (errno != EINTR) {
            err = errno;
        }
    }
    *ret_written =
        err ? logfile_truncate_partial_line(f, lines, written) : written;
    if (err == EPIPE || err == EIO || err == ESTALE) {
        /* The next write opens it again: a FIFO may have a new reader. */
        logfile_close_fd(f);
    }
    return err;
}

/* Size of the lines that fit into the file, or that a pipe takes atomically. */
static size_t logfile_next_part(const struct logfile *f, const struct stat *st,
                                struct slice lines)
{
    size_t first = logfile_first_line(lines), most = lines.size, size;
    if (!S_ISREG(st->st_mode)) {
        most = PIPE_BUF;
    } else if (f->rules.bytes_max) {
        uint64_t used = (uint64_t)st->st_size;
        most = used < f->rules.bytes_max ? f->rules.bytes_max - used : 0;
    }
    size = logfile_complete_lines(lines, most);
    return size ? size : first;
}

size_t logfile_write(struct logfile *f, struct slice lines)
{
    size_t done = 0;
    int err = 0;
    pthread_mutex_lock(&f->mutex);
    while (done < lines.size && err == 0) {
        struct slice rest = slice_from(lines, done);
        struct stat st;
        size_t written = 0;
        err = logfile_prepare(f, &st);
        if (err == 0 && logfile_must_rotate(f, &st, logfile_first_line(rest))) {
            logfile_rotate(f, &st);
            err = logfile_prepare(f, &st);
        }
        if (err == 0) {
            rest.size = logfile_next_part(f, &st, rest);
            err = logfile_file_append(f, rest, &written);
            done += written;
        }
    }
    pthread_mutex_unlock(&f->mutex);
    errno = err;
    return done;
}

/* ---- creation and destruction ---- */

struct logfile *logfile_new(const char *path, const struct logfile_rules *rules)
{
    struct logfile *f = mem_zalloc(sizeof *f);
    f->path = mem_strdup(path);
    f->rules = *rules;
    f->fd = -1;
    atomic_store(&f->needs_cleanup, rules->bytes_max != 0);
    pthread_mutex_init(&f->mutex, NULL);
    pthread_mutex_lock(&files.mutex);
    f->next = files.first;
    files.first = f;
    pthread_mutex_unlock(&files.mutex);
    return f;
}

int logfile_open(struct logfile *f)
{
    struct stat st;
    pthread_mutex_lock(&f->mutex);
    int err = logfile_prepare(f, &st);
    pthread_mutex_unlock(&f->mutex);
    return err;
}

static bool logfile_is_denied(const struct logfile *f)
{
    char *probe = mem_printf("%s.XXXXXX", f->path);
    int fd =
        f->rules.bytes_max ? mkostemp(probe, O_CLOEXEC) : logfile_open_path(f);
    bool is_denied = fd < 0 && errno == EACCES;
    if (fd >= 0) {
        close(fd);
    }
    if (fd >= 0 && f->rules.bytes_max) {
        unlink(probe);
    }
    free(probe);
    return is_denied;
}

const char *logfile_find_inaccessible(void)
{
    const struct logfile *f = files.first;
    while (f && !logfile_is_denied(f)) {
        f = f->next;
    }
    return f ? f->path : NULL;
}

/* The keeper thread: opens the file after SIGHUP, so that it exists
 * immediately, and cleans up old files. */
static void *logfile_file_keep(void *ctx)
{
    struct logfile *f = ctx;
    struct timespec now;
    thread_lower_priority();
    logfile_open(f);
    if (atomic_exchange(&f->needs_cleanup, false)) {
        clock_gettime(CLOCK_REALTIME, &now);
        logfile_tidy(f->path, &f->rules, (int64_t)now.tv_sec * 1000,
                     &f->keeper_stop);
    }
    atomic_store(&f->keeper_done, true);
    return NULL;
}

static void logfile_join_keeper(struct logfile *f)
{
    if (f->has_keeper) {
        pthread_join(f->keeper, NULL);
        f->has_keeper = false;
    }
}

/* Whether a keeper thread is needed. A writer may hold the mutex while the disk
 * blocks, so this does not wait for it. */
static bool logfile_needs_keeper(struct logfile *f)
{
    bool is_old = false;
    if (pthread_mutex_trylock(&f->mutex) == 0) {
        is_old = f->hangups != atomic_load(&hangups) &&
                 clock_unix_s() >= f->open_after_s;
        pthread_mutex_unlock(&f->mutex);
    }
    return is_old || atomic_load(&f->needs_cleanup);
}

void logfile_tick(void)
{
    pthread_mutex_lock(&files.mutex);
    for (struct logfile *f = files.first; f; f = f->next) {
        if (f->has_keeper && atomic_load(&f->keeper_done)) {
            logfile_join_keeper(f);
        }
        if (!f->has_keeper && logfile_needs_keeper(f)) {
            atomic_store(&f->keeper_done, false);
            f->has_keeper = thread_start(&f->keeper, "log keeper",
                                         logfile_file_keep, f) == 0;
        }
    }
    pthread_mutex_unlock(&files.mutex);
}

void logfile_free(struct logfile *f)
{
    if (f == NULL) {
        return;
    }
    pthread_mutex_lock(&files.mutex);
    struct logfile **at = &files.first;
    while (*at != f) {
        at = &(*at)->next;
    }
    *at = f->next;
    pthread_mutex_unlock(&files.mutex);
    atomic_store(&f->keeper_stop, true);
    logfile_join_keeper(f);
    logfile_close_fd(f);
    pthread_mutex_destroy(&f->mutex);
    free(f->path);
    free(f);
}
