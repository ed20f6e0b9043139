#include "follow_thread.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

#include "base/mem.h"
#include "base/thread.h"
#include "follow.h"
#include "metrics.h"

struct follow_thread {
    pthread_mutex_t lock;
    pthread_cond_t changed;
    bool needs_backup;
    bool has_backup; /* `backup` is new */
    struct save_result backup;

    struct repository *kept; /* the handle of the housekeeping's thread */

    /* Used by the follower's thread alone, except for the observer and the
     * housekeeping in it. */
    struct follow follow;
    bool is_failure_reported;
    bool is_chain_reported;
    bool is_refusal_reported;
};

bool follow_thread_needs_backup(struct follow_thread *t)
{
    pthread_mutex_lock(&t->lock);
    bool needs_backup = t->needs_backup;
    pthread_mutex_unlock(&t->lock);
    return needs_backup;
}

void follow_thread_pause(struct follow_thread *t, int64_t seconds)
{
    const struct timespec end =
        thread_deadline(CLOCK_MONOTONIC, seconds * 1000);
    pthread_mutex_lock(&t->lock);
    while (!t->needs_backup &&
           pthread_cond_timedwait(&t->changed, &t->lock, &end) == 0) {
    }
    pthread_mutex_unlock(&t->lock);
}

void follow_thread_on_backup(struct follow_thread *t,
                             const struct save_result *r)
{
    pthread_mutex_lock(&t->lock);
    t->needs_backup = false;
    t->has_backup = true;
    t->backup.backup = r->backup;
    buf_reset(&t->backup.change, 0);
    buf_append_slice(&t->backup.change, buf_slice(&r->change));
    pthread_cond_broadcast(&t->changed);
    pthread_mutex_unlock(&t->lock);
}

/* Passes on a request for a full backup, waits for it if there is no chain, and
 * takes a new one. */
static void follow_thread_exchange(struct follow_thread *t)
{
    struct follow *f = &t->follow;
    pthread_mutex_lock(&t->lock);
    if (f->backup_reason && !t->has_backup && !t->needs_backup) {
        printf("A full backup is needed: %s\n", f->backup_reason);
        fflush(stdout);
        t->needs_backup = true;
        pthread_cond_broadcast(&t->changed);
    }
    while (f->backup_reason && !f->has_chain && !t->has_backup) {
        pthread_cond_wait(&t->changed, &t->lock);
    }
    /* Before the repository is read, a backup would start a chain although the
     * last one can continue. */
    if (t->has_backup && (f->has_chain || f->backup_reason)) {
        follow_on_backup(f, &t->backup);
        t->has_backup = false;
        t->is_chain_reported &= !f->writer.is_new;
    }
    pthread_mutex_unlock(&t->lock);
}

static void follow_thread_report_progress(struct follow_thread *t)
{
    const struct follow *f = &t->follow;
    if (t->is_failure_reported) {
        printf("Continuous backup has resumed; changes are stored up to "
               "revision %" PRId64 "\n",
               f->writer.last);
    }
    if (!t->is_chain_reported) {
        printf("Backing up changes after revision %" PRId64
               " every few seconds\n",
               f->start_revision);
    }
    fflush(stdout);
    /* Without the right to delete, which is a protection against attackers, the
     * repository grows until its owner removes old files. */
    if (f->writer.removes_from && !t->is_refusal_reported) {
        fprintf(stderr,
                "%s: the credentials do not allow deleting objects, so changes "
                "will be kept in many small files; add a lifecycle rule to "
                "remove old ones\n",
                repository_text(f->writer.repository));
        t->is_refusal_reported = true;
    }
    t->is_failure_reported = false;
    t->is_chain_reported = true;
    backup_metrics_follow(f->writer.until);
    if (f->writer.has_stored) {
        backup_health_confirm();
    }
}

static void *follow_thread_run(void *ctx)
{
    static const struct timespec pause = {.tv_sec = FOLLOW_INTERVAL_MS / 1000};
    struct follow_thread *t = ctx;
    struct buf why = BUF_INIT(REPOSITORY_WHY_MAX);
    for (;;) {
        buf_reset(&why, why.max);
        backup_health_begin_step();
        int err = follow_step(&t->follow, &why);
        backup_health_set(BACKUP_PART_CHANGES, err == 0);
        if (err) {
            backup_health_fail(BACKUP_PART_CHANGES, buf_text(&why));
            /* The first retry is immediate, since another member may work. */
            if (t->is_failure_reported) {
                nanosleep(&pause, NULL);
            } else {
                fprintf(stderr, "Error: continuous backup is interrupted: %s\n",
                        buf_text(&why));
            }
            t->is_failure_reported = true;
        } else if (t->follow.has_chain) {
            follow_thread_report_progress(t);
        }
        follow_thread_exchange(t);
    }
    return NULL;
}

static void *follow_thread_observe(void *ctx)
{
    struct observer *o = ctx;
    struct buf why = BUF_INIT(REPOSITORY_WHY_MAX);
    for (bool is_reported = false;;) {
        nanosleep(&(struct timespec){.tv_sec = o->pause_s}, NULL);
        buf_reset(&why, why.max);
        int err = observer_step(o, &why);
        if (err && !is_reported) {
            fprintf(
                stderr,
                "Warning: cannot record the cluster's hash and leases: %s\n",
                buf_text(&why));
        }
        is_reported = err || (is_reported && o->hash_wait_s > 0);
    }
    return NULL;
}

static void *follow_thread_keep_house(void *ctx)
{
    struct follow_thread *t = ctx;
    struct housekeeping *h = &t->follow.writer.housekeeping;
    struct buf why = BUF_INIT(REPOSITORY_WHY_MAX);
    for (bool is_reported = false;;) {
        housekeeping_wait(h);
        buf_reset(&why, why.max);
        int err = housekeeping_run(h, t->kept, &why);
        if (err && !is_reported) {
            fprintf(stderr,
                    "Warning: cannot check that the stored changes are "
                    "complete: %s\n",
                    buf_text(&why));
        }
        is_reported = err != 0;
    }
    return NULL;
}

struct follow_thread *follow_thread_start(struct repository *d,
                                          struct repository *kept,
                                          struct source *s,
                                          struct source *observed)
{
    struct follow_thread *t = mem_zalloc(sizeof *t);
    pthread_t thread;
    t->kept = kept;
    buf_init(&t->backup.change, CHANGES_PLAIN_MAX);
    follow_init(&t->follow, d, s, observed);
    pthread_mutex_init(&t->lock, NULL);
    thread_cond_init(&t->changed);
    backup_health_set(BACKUP_PART_CHANGES, false);
    errno = thread_start(&thread, "follow", follow_thread_run, t);
    errno = errno ? errno
                  : thread_start(&thread, "observe", follow_thread_observe,
                                 &t->follow.observer);
    errno = errno ? errno
                  : thread_start(&thread, "housekeeping",
                                 follow_thread_keep_house, t);
    return errno ? NULL : t;
}
