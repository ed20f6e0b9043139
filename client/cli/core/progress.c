#include "progress.h"
#include "base/text.h"

#include <errno.h>
#include <pthread.h>
#include <stdatomic.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "bar.h"
#include "base/clock.h"
#include "base/thread.h"

enum { FIRST_MS = 1000, REPEAT_MS = 200 };

static struct {
    pthread_mutex_t mutex; /* protects the next three fields */
    pthread_cond_t ended;  /* exists only while the thread does */
    bool is_running;
    bool is_visible;
    pthread_t thread;
    const char *what;
    uint64_t total;
    atomic_uint_least64_t done;
    atomic_int fd; /* -1: none */
    uint64_t begin_ns;
} line = {.mutex = PTHREAD_MUTEX_INITIALIZER};

static void progress_draw(void)
{
    double seconds = (double)(clock_now_ns() - line.begin_ns) / 1e9;
    struct buf text = BUF_INIT(1024);
    struct stat st;
    int fd = atomic_load(&line.fd);
    if (line.total) {
        uint64_t done = atomic_load(&line.done);
        cli_bar_draw(done < line.total ? done : line.total, line.total,
                     seconds);
        return;
    }
    buf_printf(&text, "\r\033[K%s", line.what);
    if (fd >= 0 && fstat(fd, &st) == 0) {
        buf_append_str(&text, ": ");
        text_bytes(&text, (uint64_t)st.st_size);
        buf_append_str(&text, ", ");
        text_bytes(&text, (uint64_t)((double)st.st_size / seconds));
        buf_append_str(&text, "/s");
    }
    buf_printf(&text, ", %.0f s", seconds);
    fwrite(text.data, 1, text.size, stderr);
    buf_release(&text);
}

static void *progress_run(void *ctx)
{
    int64_t wait_ms = FIRST_MS;
    pthread_mutex_lock(&line.mutex);
    while (line.is_running) {
        struct timespec until = thread_deadline(CLOCK_MONOTONIC, wait_ms);
        if (pthread_cond_timedwait(&line.ended, &line.mutex, &until) ==
                ETIMEDOUT &&
            line.is_running) {
            line.is_visible = true;
            progress_draw();
            wait_ms = REPEAT_MS;
        }
    }
    pthread_mutex_unlock(&line.mutex);
    return NULL;
}

bool cli_progress_is_shown(const struct cli *x)
{
    return !cli_emulates_etcd(x) && isatty(STDERR_FILENO);
}

void cli_progress_begin(const struct cli *x, const char *what, uint64_t total)
{
    cli_progress_end();
    if (!cli_progress_is_shown(x)) {
        return;
    }
    line.what = what;
    line.total = total;
    atomic_store(&line.done, 0);
    atomic_store(&line.fd, -1);
    line.begin_ns = clock_now_ns();
    /* The thread would exit if it read is_running before this assignment. */
    pthread_mutex_lock(&line.mutex);
    thread_cond_init(&line.ended);
    line.is_running =
        thread_start(&line.thread, "progress", progress_run, NULL) == 0;
    pthread_mutex_unlock(&line.mutex);
}

void cli_progress_add(uint64_t count)
{
    atomic_fetch_add(&line.done, count);
}

void cli_progress_watch_file(int fd)
{
    atomic_store(&line.fd, fd);
}

void cli_progress_end(void)
{
    pthread_mutex_lock(&line.mutex);
    bool was_running = line.is_running;
    line.is_running = false;
    pthread_mutex_unlock(&line.mutex);
    if (was_running) {
        pthread_cond_signal(&line.ended);
        pthread_join(line.thread, NULL);
        pthread_cond_destroy(&line.ended);
    }
    if (line.is_visible) {
        fputs("\r\033[K", stderr);
        line.is_visible = false;
    }
}
