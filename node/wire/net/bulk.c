/*
 * Threads with a lower priority than those that serve requests: one group for
 * large transfers, such as store snapshots, and one for long computations, such
 * as password hashes, so that a login does not wait for a snapshot. Each group
 * starts with its first job.
 */
#include <stdlib.h>

#include "base/mem.h"
#include "base/thread.h"
#include "net/internal.h"

/* Two, so that a long job does not delay the ones after it. */
enum { THREADS = 2 };

struct bulk_job {
    struct bulk_job *next;
    void (*work)(void *ctx);
    void (*done)(void *ctx);
    void *ctx;
};

struct bulk_queue {
    struct bulk_job *first;
    struct bulk_job **last;
};

struct net_bulk {
    pthread_mutex_t mutex;
    pthread_cond_t filled;
    struct bulk_queue waiting;
    struct bulk_queue worked;
    bool stopped;
    struct waker *waker;
    pthread_t threads[THREADS];
};

static void net_bulk_queue_put(struct bulk_queue *q, struct bulk_job *job)
{
    job->next = NULL;
    if (q->first == NULL) {
        q->last = &q->first;
    }
    *q->last = job;
    q->last = &job->next;
}

static struct bulk_job *net_bulk_queue_take(struct bulk_queue *q)
{
    struct bulk_job *job = q->first;
    if (job) {
        q->first = job->next;
    }
    return job;
}

static void *net_bulk_run(void *ctx)
{
    struct net_bulk *b = ctx;
    thread_lower_priority();
    pthread_mutex_lock(&b->mutex);
    for (;;) {
        struct bulk_job *job = net_bulk_queue_take(&b->waiting);
        if (job) {
            pthread_mutex_unlock(&b->mutex);
            job->work(job->ctx);
            pthread_mutex_lock(&b->mutex);
            net_bulk_queue_put(&b->worked, job);
            waker_wake(b->waker);
        } else if (b->stopped) {
            break;
        } else {
            pthread_cond_wait(&b->filled, &b->mutex);
        }
    }
    pthread_mutex_unlock(&b->mutex);
    return NULL;
}

static void net_bulk_on_worked(void *ctx)
{
    struct net_bulk *b = ctx;
    for (;;) {
        pthread_mutex_lock(&b->mutex);
        struct bulk_job *job = net_bulk_queue_take(&b->worked);
        pthread_mutex_unlock(&b->mutex);
        if (job == NULL) {
            return;
        }
        job->done(job->ctx);
        free(job);
    }
}

static struct net_bulk *net_bulk_start(struct loop *l, const char *name)
{
    struct net_bulk *b = mem_zalloc(sizeof *b);
    pthread_mutex_init(&b->mutex, NULL);
    pthread_cond_init(&b->filled, NULL);
    b->waker = waker_new(l, net_bulk_on_worked, b);
    for (int i = 0; i < THREADS; i++) {
        if (thread_start(&b->threads[i], name, net_bulk_run, b) != 0) {
            abort(); /* as when memory runs out */
        }
    }
    return b;
}

static void net_bulk_add(struct net_bulk *b, void (*work)(void *ctx),
                         void (*done)(void *ctx), void *ctx)
{
    struct bulk_job *job = mem_zalloc(sizeof *job);
    job->work = work;
    job->done = done;
    job->ctx = ctx;
    pthread_mutex_lock(&b->mutex);
    net_bulk_queue_put(&b->waiting, job);
    pthread_mutex_unlock(&b->mutex);
    pthread_cond_signal(&b->filled);
}

void loop_offload_bulk(struct loop *l, void (*work)(void *ctx),
                       void (*done)(void *ctx), void *ctx)
{
    l->bulk = l->bulk ? l->bulk : net_bulk_start(l, "bulk");
    net_bulk_add(l->bulk, work, done, ctx);
}

void loop_offload_heavy(struct loop *l, void (*work)(void *ctx),
                        void (*done)(void *ctx), void *ctx)
{
    l->heavy = l->heavy ? l->heavy : net_bulk_start(l, "heavy");
    net_bulk_add(l->heavy, work, done, ctx);
}

/* Completes all jobs and calls their `done`, as libuv does with the pool's. */
void net_bulk_free(struct net_bulk *b)
{
    if (b == NULL) {
        return;
    }
    pthread_mutex_lock(&b->mutex);
    b->stopped = true;
    pthread_mutex_unlock(&b->mutex);
    pthread_cond_broadcast(&b->filled);
    for (int i = 0; i < THREADS; i++) {
        pthread_join(b->threads[i], NULL);
    }
    net_bulk_on_worked(b);
    waker_free(b->waker);
    pthread_cond_destroy(&b->filled);
    pthread_mutex_destroy(&b->mutex);
    free(b);
}
