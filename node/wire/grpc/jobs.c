/*
 * Work that the server's thread has handed to an I/O thread. Most jobs end in
 * their first slice, so that slice runs as soon as possible. Longer jobs take
 * turns.
 */
#include <stdlib.h>

#include "base/admission/memory.h"
#include "base/clock.h"
#include "grpc/relay.h"

struct job {
    struct waiter waiter;
    struct grpc_call *call;
    bool (*run)(struct grpc_call *c, void *ctx);
    void *ctx;
    uint64_t queued_ms;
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

static void grpc_job_free(struct job *w)
{

    grpc_call_unref(w->call);
    free(w);
}

static bool grpc_job_continue(struct waiter *waiter)
{
    struct job *w = container_of(waiter, struct job, waiter);
    bool has_ended = grpc_job_run(w);
    if (has_ended) {
        grpc_job_free(w);
    }
    return has_ended;
}

void grpc_jobs_begin_burst(struct grpc_front *f)
{
    f->burst_end_ms = clock_rough_ms() + ADMIT_IO_THREAD_BURST_MS;
}

void grpc_jobs_start(const struct relay_answer *a)
{
    struct grpc_front *f = a->call->server->front;
    struct job first = {.call = a->call,
                        .run = a->work,
                        .ctx = a->work_ctx,
                        .waiter.run = grpc_job_continue,
                        .queued_ms = clock_rough_ms(),
                        .is_offloaded = a->is_offloaded};
    bool has_time =
        fair_queue_is_idle(&f->new_jobs) && first.queued_ms < f->burst_end_ms;
    if (has_time && grpc_job_begin(&first)) {
        return; /* the usual case */
    }
    struct job *w = mem_dup(&first, sizeof first);
    grpc_call_ref(w->call);
    fair_queue_add(has_time ? &f->jobs : &f->new_jobs, a->owner, &w->waiter,
                   w->queued_ms);
    timer_start(f->jobs_timer, 0, 0);
}

/* Runs a burst of the first slices that had to wait. */
static void grpc_jobs_begin_new(struct grpc_front *f)
{
    const struct memory_budget *budget = f->server->config.budget;
    struct waiter *next;
    uint64_t now_ms;
    grpc_jobs_begin_burst(f);
    while ((now_ms = clock_rough_ms()) < f->burst_end_ms &&
           (next = fair_queue_take(&f->new_jobs, now_ms))) {
        struct job *w = container_of(next, struct job, waiter);
        if (!memory_view_has_expired(budget, now_ms - w->queued_ms) &&
            grpc_job_begin(w)) {
            grpc_job_free(w);
        } else {
            fair_queue_add(&f->jobs, next->owner, next, now_ms);
        }
        /* A turn lasts until the clock ticks, so it has many short slices. */
        if (clock_rough_ms() != now_ms) {
            fair_queue_end_turn(&f->new_jobs);
        }
    }
}

enum grpc_yield grpc_call_must_yield(const struct grpc_call *c)
{
    return c->must_yield;
}

/* Only the server's thread grants allowances, so it gets back the jobs that
 * would have to wait for memory here. */
static bool grpc_job_give_back(void *first_owner, struct waiter *waiter)
{
    struct job *w = container_of(waiter, struct job, waiter);
    struct grpc_call *c = w->call;
    const struct memory_budget *budget = c->server->config.budget;
    if (memory_view_has_expired(budget, clock_rough_ms() - w->queued_ms)) {
        c->must_yield = GRPC_MUST_RETURN;
    } else if (waiter->owner == *(uint64_t *)first_owner
                   ? memory_pressure(budget) == PRESSURE_NONE
                   : memory_admits_read(budget)) {
        return false;
    } else {
        c->must_yield = GRPC_MAY_RETURN;
    }
    bool has_ended = grpc_job_run(w);
    c->must_yield = GRPC_RUN;
    if (has_ended && !w->is_offloaded && grpc_call_alive(c)) {
        c->was_handed_over = false;
        grpc_front_on_drained(c);
    }
    if (has_ended) {
        grpc_job_free(w);
    }
    return has_ended;
}

void grpc_jobs_on_timer(void *ctx)
{
    struct grpc_front *f = ctx;
    struct memory_budget *budget = f->server->config.budget;
    grpc_jobs_begin_new(f);
    bool may_grow = memory_pressure(budget) == PRESSURE_NONE;
    if (may_grow) {
        fair_queue_run_slice(&f->jobs, !memory_admits_read(budget),
                             clock_rough_ms());
    } else {
        memory_note_wait(budget);
    }
    const struct waiter *first = fair_queue_peek(&f->jobs);
    if (first && (!memory_admits_read(budget) || memory_views_expire(budget))) {
        uint64_t first_owner = first->owner;
        fair_queue_filter(&f->jobs, grpc_job_give_back, &first_owner);
    }
    if (fair_queue_peek(&f->new_jobs)) {
        timer_start(f->jobs_timer, 0, 0);
    } else if (fair_queue_peek(&f->jobs)) {
        timer_start(f->jobs_timer, may_grow ? 0 : ADMIT_MEMORY_RETRY_MS, 0);
    }
}

void grpc_jobs_end(struct grpc_front *f)
{
    while (fair_queue_peek(&f->jobs) || fair_queue_peek(&f->new_jobs)) {
        fair_queue_run_slice(&f->jobs, true, clock_rough_ms());
        fair_queue_run_slice(&f->new_jobs, true, clock_rough_ms());
    }
}
