#include "metrics.h"

#include <inttypes.h>
#include <microhttpd.h>
#include <pthread.h>
#include <stdio.h>

#include "base/buf.h"
#include "base/clock.h"
#include "base/err.h"

/* A store that hangs causes an error only after minutes of retries. */
enum { STEP_MS_MAX = 30 * 1000 };
/* An election or a restart of the node interrupts the changes for less. */
enum { INTERRUPTION_MS_MAX = 10 * 1000 };

static const char hang_text[] =
    "the backup storage or the cluster is not responding";

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct backup_metrics current;
static time_t followed_until; /* 0: without --follow */

static bool fails[BACKUP_PARTS];
static uint64_t step_began_ms; /* 0: no changes are being stored */

static struct metrics_failure {
    uint64_t since_ms; /* 0: there is none */
    char error[sizeof((struct backup_news *)NULL)->error];
} failures[BACKUP_PARTS];
static struct backup_news progress; /* without the error */
static bool waits;

static bool metrics_hangs(void)
{
    return step_began_ms && clock_rough_ms() - step_began_ms > STEP_MS_MAX;
}

void backup_health_set(enum backup_part part, bool works)
{
    pthread_mutex_lock(&lock);
    fails[part] = !works;
    failures[part].since_ms = works ? 0 : failures[part].since_ms;
    step_began_ms = part == BACKUP_PART_CHANGES ? 0 : step_began_ms;
    pthread_mutex_unlock(&lock);
}

void backup_health_fail(enum backup_part part, const char *error)
{
    struct metrics_failure *f = &failures[part];
    backup_health_set(part, false);
    pthread_mutex_lock(&lock);
    f->since_ms = f->since_ms ? f->since_ms : clock_rough_ms();
    snprintf(f->error, sizeof f->error, "%s", error);
    pthread_mutex_unlock(&lock);
}

void backup_health_set_waiting(bool is_waiting)
{
    pthread_mutex_lock(&lock);
    waits = is_waiting;
    pthread_mutex_unlock(&lock);
}

void backup_health_begin_saving(void)
{
    pthread_mutex_lock(&lock);
    progress.is_saving = true;
    pthread_mutex_unlock(&lock);
}

void backup_health_end_saving(int64_t revision)
{
    pthread_mutex_lock(&lock);
    progress.is_saving = false;
    if (revision) {
        progress.stored_count++;
        progress.stored_revision = revision;
        progress.works = true;
    }
    pthread_mutex_unlock(&lock);
}

void backup_health_confirm(void)
{
    pthread_mutex_lock(&lock);
    progress.works = true;
    pthread_mutex_unlock(&lock);
}

void backup_health_read(struct backup_news *ret)
{
    pthread_mutex_lock(&lock);
    *ret = progress;
    const char *error = metrics_hangs() ? hang_text : "";
    for (int part = 0; part < BACKUP_PARTS; part++) {
        const struct metrics_failure *f = &failures[part];
        uint64_t ms = clock_rough_ms() - f->since_ms;
        ret->works &= f->since_ms == 0;
        if (f->since_ms && ret->failing_ms == 0 &&
            (part == BACKUP_PART_FULL || ms > INTERRUPTION_MS_MAX)) {
            error = f->error;
            ret->failing_ms = ms;
        }
    }
    ret->works &= *error == '\0';
    snprintf(ret->error, sizeof ret->error, "%s", error);
    pthread_mutex_unlock(&lock);
}

void backup_health_begin_step(void)
{
    pthread_mutex_lock(&lock);
    step_began_ms = clock_rough_ms();
    pthread_mutex_unlock(&lock);
}

void backup_metrics_set(const struct backup_metrics *m)
{
    pthread_mutex_lock(&lock);
    current = *m;
    pthread_mutex_unlock(&lock);
}

void backup_metrics_follow(time_t until)
{
    pthread_mutex_lock(&lock);
    followed_until = until;
    pthread_mutex_unlock(&lock);
}

static void metrics_append(struct buf *out, const char *name, const char *kind,
                           const char *help, int64_t value)
{
    buf_printf(out, "# HELP %s %s\n# TYPE %s %s\n%s %" PRId64 "\n", name, help,
               name, kind, name, value);
}

static void metrics_write_all(struct buf *out)
{
    pthread_mutex_lock(&lock);
    struct backup_metrics m = current;
    time_t until = followed_until;
    pthread_mutex_unlock(&lock);
    metrics_append(out, "cofre_backup_interval_seconds", "gauge",
                   "Interval between backups.", m.every_s);
    metrics_append(out, "cofre_backup_newest_timestamp_seconds", "gauge",
                   "Time of the latest backup, or 0 if there is none.",
                   m.newest_s);
    metrics_append(out, "cofre_backup_newest_size_bytes", "gauge",
                   "Size of the latest backup.", m.newest_bytes);
    metrics_append(out, "cofre_backup_newest_revision", "gauge",
                   "Revision of the latest backup.", m.newest_revision);
    metrics_append(out, "cofre_backup_failures_total", "counter",
                   "Number of failed backups since the process started.",
                   (int64_t)m.failures);
    metrics_append(
        out, "cofre_backup_followed_timestamp_seconds", "gauge",
        "With --follow, the time up to which all changes have been backed up.",
        until);
}

static enum MHD_Result metrics_answer(void *ctx, struct MHD_Connection *c,
                                      const char *path, const char *method,
                                      const char *version, const char *upload,
                                      size_t *upload_size, void **state)
{
    struct buf out = BUF_INIT(1 << 14);
    unsigned status = MHD_HTTP_OK;
    /* libmicrohttpd calls first when the headers have arrived, and again at the
     * end of the request, when a response may be queued. */
    if (!*state) {
        *state = &lock; /* any pointer: it marks the request as begun */
        return MHD_YES;
    }
    if (strcmp(path, "/metrics") == 0) {
        metrics_write_all(&out);
    } else if (strcmp(path, "/health") == 0) {
        pthread_mutex_lock(&lock);
        bool hangs = metrics_hangs();
        bool works = waits || (!fails[BACKUP_PART_FULL] &&
                               !fails[BACKUP_PART_CHANGES] && !hangs);
        pthread_mutex_unlock(&lock);
        buf_printf(
            &out, "%s\n",
            works   ? "ok"
            : hangs ? hang_text
                    : "backups are failing; see the job's log for the cause");
        status = works ? MHD_HTTP_OK : MHD_HTTP_SERVICE_UNAVAILABLE;
    } else {
        buf_append_str(&out, "metrics are at /metrics\n");
        status = MHD_HTTP_NOT_FOUND;
    }
    struct MHD_Response *r = MHD_create_response_from_buffer(
        out.size, out.data, MHD_RESPMEM_MUST_COPY);
    MHD_add_response_header(r, "Content-Type", "text/plain; version=0.0.4");
    enum MHD_Result result = MHD_queue_response(c, status, r);
    MHD_destroy_response(r);
    buf_release(&out);
    return result;
}

int backup_metrics_serve(uint16_t port)
{
    enum { CONNECTIONS_MAX = 16, IDLE_S = 30 };
    static const unsigned families[] = {MHD_USE_DUAL_STACK, 0};
    for (size_t i = 0; i < sizeof families / sizeof *families; i++) {
        if (MHD_start_daemon(
                MHD_USE_INTERNAL_POLLING_THREAD | families[i], port, NULL, NULL,
                metrics_answer, NULL, MHD_OPTION_CONNECTION_LIMIT,
                (unsigned)CONNECTIONS_MAX, MHD_OPTION_CONNECTION_TIMEOUT,
                (unsigned)IDLE_S, MHD_OPTION_END)) {
            return 0;
        }
    }
    return ERR_IO;
}
