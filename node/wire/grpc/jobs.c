/*
 * Work that the server's thread has handed to an I/O thread. Most jobs end in
 * their first slice, so that slice runs as soon as possible. Longer jobs take
 * turns.
 */
#include <stdlib.h>

#include "base/clock.h"
#include "grpc/relay.h"

enum {
    WORK_SLICES_IN_ROW = 8, /* slices before the next job runs */
    /* Jobs that take turns. All others have run one slice at most, because an
     * unfinished response holds memory. */
    WORK_OPEN_MAX = 8,
    /* First slices in a row may take this long. */
    BURST_MS = 10,
};

struct job {
    struct list link;
    struct grpc_call *call;
    bool (*run)(struct grpc_call *c, void *ctx);
    void *ctx;
    const void *owner;
    uint64_t queued_ms;
    uint32_t slice_count;
    bool is_offloaded;
    size_t queued; /* bytes added to an offloaded stream */
};

/* Runs a slice of a job. True: the job is complete. */
static bool grpc_job_run(struct job *w)
{
    struct grpc_call *c = w->call;
    size_t before = c->stream.queued;
    c->was_handed_over = true;
    bool has_ended = w->run(c, w->ctx);
    c->was_handed_over = !w->is_offloaded; /* other messages are counted by the
                                              server's thread */
    w->queued += c->stream.queued - before;
    if (has_ended && w->is_offloaded) {
        grpc_front_return_call(c, w->queued);
    }
    return has_ended;
}

/* Runs the first slice, unless it has to wait. True: the job is complete. */
static bool grpc_job_begin(struct job *w)
{
    return (memory_admits_read(w->call->server->config.budget) ||
            !grpc_call_alive(w->call)) &&
           grpc_job_run(w);
}

void grpc_jobs_begin_burst(struct grpc_front *f)
{
    f->burst_end_ms = clock_rough_ms() + BURST_MS;
}

void grpc_jobs_start(const struct relay_answer *a)
{
    struct grpc_front *f = a->call->server->front;
    struct job first = {.call = a->call,
                        .run = a->work,
                        .ctx = a->work_ctx,
                        .owner = a->owner,
                        .queued_ms = clock_rough_ms(),
                        .is_offloaded = a->is_offloaded};
    bool has_time =
        list_empty(&f->new_jobs) && first.queued_ms < f->burst_end_ms;
    if (has_time && grpc_job_begin(&first)) {
        return; /* the usual case */
    }
    struct job *w = mem_dup(&first, sizeof first);
    grpc_call_ref(w->call);
    list_init(&w->link);
    list_append(has_time ? &f->jobs : &f->new_jobs, &w->link);
    timer_start(f->later, 0, 0);
}

static void grpc_job_free(struct job *w)
{
    list_remove(&w->link);
    grpc_call_unref(w->call);
    free(w);
}

static const void *grpc_job_owner_of(struct list *link)
{
    return container_of(link, struct job, link)->owner;
}

/* Runs a burst of the first slices that had to wait. Tenants take turns. */
static void grpc_jobs_begin_new(struct grpc_front *f)
{
    const struct memory_budget *u = f->server->config.budget;
    grpc_jobs_begin_burst(f);
    for (uint64_t now_ms = clock_rough_ms();
         !list_empty(&f->new_jobs) && now_ms < f->burst_end_ms;
         now_ms = clock_rough_ms()) {
        struct job *w = container_of(f->new_jobs.next, struct job, link);
        const void *owner = w->owner;
        if (!memory_view_has_expired(u, now_ms - w->queued_ms) &&
            grpc_job_begin(w)) {
            grpc_job_free(w);
        } else {
            list_remove(&w->link);
            list_append(&f->jobs, &w->link);
        }
        /* A turn lasts until the clock ticks, so it has many short slices. */
        if (clock_rough_ms() != now_ms) {
            list_turn_all(&f->new_jobs, owner, grpc_job_owner_of);
        }
    }
}

/* Runs a slice of the first job. Short of memory, it stays first, so that only
 * one response grows. */
static void grpc_jobs_run_first(struct grpc_front *f)
{
    struct job *w = container_of(f->jobs.next, struct job, link);
    const void *owner = w->owner;
    if (grpc_job_run(w)) {
        grpc_job_free(w);
        list_turn(&f->jobs, owner, grpc_job_owner_of);
    } else if (++w->slice_count >= WORK_SLICES_IN_ROW &&
               memory_admits_read(f->server->config.budget)) {
        w->slice_count = 0;
        list_remove(&w->link);
        list_insert(&f->jobs, WORK_OPEN_MAX - 1, &w->link);
        list_turn(&f->jobs, owner, grpc_job_owner_of);
    }
}

enum grpc_yield grpc_call_must_yield(const struct grpc_call *c)
{
    return c->must_yield;
}

static void grpc_job_yield(struct job *w, enum grpc_yield yield)
{
    struct grpc_call *c = w->call;
    c->must_yield = (uint8_t)yield;
    bool has_ended = grpc_job_run(w);
    c->must_yield = GRPC_RUN;
    if (has_ended && !w->is_offloaded && grpc_call_alive(c)) {
        c->was_handed_over = false;
        grpc_front_on_drained(c);
    }
    if (has_ended) {
        grpc_job_free(w);
    }
}

/* Only the server's thread knows the tenants, which keep some room while memory
 * is short. So it gets back the jobs that would have to wait here: all of them
 * if there is no room, or those of other tenants if only the first may grow. */
static void grpc_jobs_give_back(struct grpc_front *f, bool has_room)
{
    const struct memory_budget *u = f->server->config.budget;
    const void *first = grpc_job_owner_of(f->jobs.next);
    bool is_short = !memory_admits_read(u);
    if (!is_short && !memory_views_expire(u)) {
        return;
    }
    uint64_t now_ms = clock_rough_ms();
    list_each(it, next, &f->jobs)
    {
        struct job *w = container_of(it, struct job, link);
        if (memory_view_has_expired(u, now_ms - w->queued_ms)) {
            grpc_job_yield(w, GRPC_MUST_RETURN);
        } else if (!has_room || (is_short && w->owner != first)) {
            grpc_job_yield(w, GRPC_MAY_RETURN);
        }
    }
}

void grpc_jobs_on_later(void *ctx)
{
    struct grpc_front *f = ctx;
    grpc_jobs_begin_new(f);
    bool has_room = unread_has_room(f->server->config.budget);
    if (!has_room) {
        memory_note_wait(f->server->config.budget);
    } else if (!list_empty(&f->jobs)) {
        grpc_jobs_run_first(f);
    }
    if (!list_empty(&f->jobs)) {
        grpc_jobs_give_back(f, has_room);
    }
    if (!list_empty(&f->new_jobs)) {
        timer_start(f->later, 0, 0);
    } else if (!list_empty(&f->jobs)) {
        timer_start(f->later, has_room ? 0 : ADMIT_RETRY_MS, 0);
    }
}

void grpc_jobs_end(struct grpc_front *f)
{
    list_move_all(&f->jobs, &f->new_jobs);
    while (!list_empty(&f->jobs)) {
        grpc_jobs_run_first(f);
    }
}
