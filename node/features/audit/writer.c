/* The thread that writes the lines. While writing fails, it keeps its lines,
 * and the loop collects new ones. */
#include <errno.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/log.h"
#include "base/thread.h"
#include "internal.h"

enum {
    KEEP_BYTES = 1 << 20, /* buffer size kept between writes */
    SLOW_WAIT_MS = 20,    /* before retrying when the reader is slow */
    SLOW_WAITS_MAX = 250, /* retries before a warning is logged */
    LAST_WAITS_MAX = 50,  /* retries while the process is stopping */
    WAIT_MS = 500,        /* before retrying after another error */
    STOP_S = 5,
};

/* Waits; false: the process is stopping. */
static bool audit_writer_pause(struct audit_writer *w, long ms)
{
    struct timespec until = thread_deadline(CLOCK_MONOTONIC, ms);
    pthread_mutex_lock(&w->mutex);
    int err = 0;
    while (!w->is_stopping && err == 0) {
        err = pthread_cond_timedwait(&w->changed, &w->mutex, &until);
    }
    bool is_running = !w->is_stopping;
    pthread_mutex_unlock(&w->mutex);
    return is_running;
}

static void audit_writer_log_failure(struct audit_writer *w, int number)
{
    if (!w->is_failing) {
        w->is_failing = true;
        log_warn("cannot write the audit log; buffering lines in memory until "
                 "the buffer is full",
                 LOG_STR("audit-log", w->place),
                 LOG_STR("error", number == ENXIO || number == EPIPE
                                      ? "the pipe has no reader"
                                  : number == EAGAIN ? "the reader is too slow"
                                                     : strerror(number)));
    }
}

static void audit_writer_log_success(struct audit_writer *w)
{
    if (w->is_failing) {
        w->is_failing = false;
        log_info("resumed writing the audit log",
                 LOG_STR("audit-log", w->place));
    }
}

static void audit_writer_log_lost(const struct audit_writer *w,
                                  struct slice rest)
{
    uint64_t count = 0;
    for (size_t i = 0; i < rest.size; i++) {
        count += rest.data[i] == '\n';
    }
    log_warn("audit log lines were lost", LOG_STR("audit-log", w->place),
             LOG_UINT("lines", count));
}

static void write_lines(struct audit_writer *w)
{
    struct slice rest = buf_slice(&w->lines);
    int slow = 0;
    while (rest.size) {
        size_t done = audit_output_write(&w->output, rest);
        int number = errno;
        rest = slice_from(rest, done);
        if (rest.size == 0) {
            audit_writer_log_success(w);
            break;
        }
        bool is_slow = number == EAGAIN;
        slow = is_slow && done == 0 ? slow + 1 : 0;
        if (!is_slow || slow > SLOW_WAITS_MAX) {
            audit_writer_log_failure(w, number);
        }
        if (!audit_writer_pause(w, is_slow ? SLOW_WAIT_MS : WAIT_MS)) {
            if (is_slow && slow < LAST_WAITS_MAX) {
                usleep(SLOW_WAIT_MS * 1000);
                continue;
            }
            audit_writer_log_lost(w, rest);
            break;
        }
    }
    buf_reset(&w->lines, KEEP_BYTES);
}

static void *audit_writer_run(void *ctx)
{
    struct audit_writer *w = ctx;
    pthread_mutex_lock(&w->mutex);
    while (!w->is_stopping || atomic_load(&w->is_busy)) {
        if (!atomic_load(&w->is_busy)) {
            pthread_cond_wait(&w->changed, &w->mutex);
            continue;
        }
        pthread_mutex_unlock(&w->mutex);
        write_lines(w);
        pthread_mutex_lock(&w->mutex);
        atomic_store(&w->is_busy, false);
    }
    pthread_mutex_unlock(&w->mutex);
    buf_release(&w->lines);
    w->lines = w->last;
    write_lines(w);
    return NULL;
}

/* Whether an error may be temporary; a wrong path is not. */
static bool audit_is_temporary(int number)
{
    static const int passing[] = {ENOSPC, EDQUOT, EIO,    ENXIO,
                                  EMFILE, ENFILE, EAGAIN, ECONNREFUSED};
    for (size_t i = 0; i < sizeof passing / sizeof *passing; i++) {
        if (passing[i] == number) {
            return true;
        }
    }
    return number == 0;
}

int audit_writer_start(struct audit_writer *w, const char *place,
                       const struct logfile_rules *rules)
{
    *w = (struct audit_writer){.place = place};
    buf_init(&w->lines, SIZE_MAX);
    int number = audit_output_open(&w->output, place, rules);
    if (!audit_is_temporary(number)) {
        audit_output_close(&w->output);
        return number;
    }
    pthread_mutex_init(&w->mutex, NULL);
    thread_cond_init(&w->changed);
    number = thread_start(&w->thread, "audit log", audit_writer_run, w);
    if (number) {
        audit_output_close(&w->output);
    }
    return number;
}

bool audit_writer_give(struct audit_writer *w, struct buf *lines)
{
    if (atomic_load(&w->is_busy)) {
        return false;
    }
    struct buf empty = w->lines;
    w->lines = *lines;
    *lines = empty;
    pthread_mutex_lock(&w->mutex);
    atomic_store(&w->is_busy, true);
    pthread_cond_signal(&w->changed);
    pthread_mutex_unlock(&w->mutex);
    return true;
}

bool audit_writer_stop(struct audit_writer *w, struct buf *last)
{
    struct timespec until = thread_deadline(CLOCK_REALTIME, STOP_S * 1000L);
    pthread_mutex_lock(&w->mutex);
    w->last = *last;
    buf_init(last, last->max);
    w->is_stopping = true;
    pthread_cond_signal(&w->changed);
    pthread_mutex_unlock(&w->mutex);
    if (pthread_timedjoin_np(w->thread, NULL, &until) != 0) {
        log_warn("audit log lines were lost because a write is blocked",
                 LOG_STR("audit-log", w->place));
        return false;
    }
    audit_output_close(&w->output);
    buf_release(&w->lines);
    pthread_mutex_destroy(&w->mutex);
    pthread_cond_destroy(&w->changed);
    return true;
}
