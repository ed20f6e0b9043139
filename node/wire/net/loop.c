/* The event loop: passes, hooks, timers and the pool. */
#include <stdlib.h>

#include "base/err.h"
#include "net/lookup.h"
#include "net/tls.h"

/* ---- timers ---- */

struct timer {
    uv_timer_t uv;
    struct list link; /* in `loop->soon` */
    struct loop *loop;
    uint64_t repeat_ms;
    void (*fire)(void *ctx);
    void *ctx;
};

struct timer *timer_new(struct loop *l, void (*fire)(void *ctx), void *ctx)
{
    struct timer *t = mem_zalloc(sizeof *t);
    uv_timer_init(&l->uv, &t->uv);
    list_init(&t->link);
    t->loop = l;
    t->fire = fire;
    t->ctx = ctx;
    return t;
}

static void net_loop_on_timer(uv_timer_t *h)
{
    struct timer *t = container_of(h, struct timer, uv);
    t->fire(t->ctx);
}

static void net_loop_on_idle(uv_idle_t *h)
{
}

/* Timers without a delay go through `soon`: libuv would run one that restarts
 * itself again and again without polling the sockets. */
void timer_start(struct timer *t, uint64_t after_ms, uint64_t repeat_ms)
{
    timer_stop(t);
    if (after_ms) {
        uv_timer_start(&t->uv, net_loop_on_timer, after_ms, repeat_ms);
    } else {
        t->repeat_ms = repeat_ms;
        list_append(&t->loop->soon, &t->link);
        uv_idle_start(&t->loop->idle, net_loop_on_idle);
    }
}

void timer_stop(struct timer *t)
{
    list_remove(&t->link);
    uv_timer_stop(&t->uv);
}

/* Timers that these callbacks start run after the next poll. */
static void net_loop_run_immediate_timers(struct loop *l)
{
    struct list now;
    list_init(&now);
    list_move_all(&now, &l->soon);
    while (!list_empty(&now)) {
        struct timer *t = container_of(now.next, struct timer, link);
        list_remove(&t->link);
        if (t->repeat_ms) {
            uv_timer_start(&t->uv, net_loop_on_timer, t->repeat_ms,
                           t->repeat_ms);
        }
        t->fire(t->ctx);
    }
}

static void net_loop_free_timer(uv_handle_t *h)
{
    free(container_of((uv_timer_t *)h, struct timer, uv));
}

void timer_free(struct timer *t)
{
    if (t) {
        list_remove(&t->link);
        uv_close((uv_handle_t *)&t->uv, net_loop_free_timer);
    }
}

/* ---- passes ---- */

static bool net_loop_run_pass(struct loop *l)
{
    list_each(it, safe, &l->hooks)
    {
        struct pass_hook *h = container_of(it, struct pass_hook, link);
        h->run(h);
    }
    bool again = net_conn_pass(l);
    l->pass_ns = 0; /* the next call reads the clock again */
    return again;
}

static void net_loop_on_check(uv_check_t *h)
{
    net_input_serve(h->data);
    net_wakers_run(h->data);
    net_loop_run_immediate_timers(h->data);
    net_loop_run_pass(h->data);
}

/* Runs the pass once more before the loop sleeps. Callbacks that ran after the
 * hooks may have queued work for them; then the poll must not block. */
static void net_loop_on_prepare(uv_prepare_t *h)
{
    struct loop *l = h->data;
    bool again = net_loop_run_pass(l);
    l->is_crowded = !list_empty(&l->dirty) || !list_empty(&l->soon) ||
                    (!fair_queue_is_idle(&l->input) && !l->holds_requests);
    l->read_bytes = l->flushed_bytes = 0;
    l->read_ms = 0;
    again |= l->is_crowded || !list_empty(&l->closed);
    if (again || !net_wakers_sleep(l)) {
        uv_idle_start(&l->idle, net_loop_on_idle);
    } else {
        uv_idle_stop(&l->idle);
    }
}

static void net_loop_on_reap(void *ctx)
{
    net_conn_reap(ctx);
}

int loop_new(struct loop **ret_loop)
{
    struct loop *l = mem_zalloc(sizeof *l);
    if (uv_loop_init(&l->uv) != 0) {
        free(l);
        return ERR_IO;
    }
    if (net_wakers_init(l) != 0) {
        uv_loop_close(&l->uv);
        free(l);
        return ERR_IO;
    }
    l->uv.data = l;
    list_init(&l->hooks);
    list_init(&l->soon);
    list_init(&l->conns);
    list_init(&l->dirty);
    fair_queue_init(&l->input, QUEUE_INPUT);
    list_init(&l->closed);
    list_init(&l->leaving);
    list_init(&l->handshakes);
    list_init(&l->silent);
    list_init(&l->queries);
    uv_check_init(&l->uv, &l->check);
    uv_prepare_init(&l->uv, &l->prepare);
    uv_idle_init(&l->uv, &l->idle);
    l->check.data = l->prepare.data = l->idle.data = l;
    uv_check_start(&l->check, net_loop_on_check);
    uv_prepare_start(&l->prepare, net_loop_on_prepare);
    l->reaper = timer_new(l, net_loop_on_reap, l);
    l->calls = net_calls_new(l);
    l->read_buf = mem_alloc(NET_READ_BYTES);
    buf_init(&l->out, NET_OUT_BYTES_MAX);
    *ret_loop = l;
    return 0;
}

static void net_loop_close_left(uv_handle_t *h, void *ctx)
{
    if (!uv_is_closing(h)) {
        uv_close(h, NULL);
    }
}

void loop_free(struct loop *l)
{
    if (!l) {
        return;
    }
    net_calls_free(l->calls);
    net_handshakes_cancel(l);
    net_conn_free_all(l);
    fair_queue_release(&l->input);
    net_bulk_free(l->bulk);
    net_bulk_free(l->heavy);
    net_lookups_free(l->lookups);
    timer_free(l->reaper);
    timer_free(l->revocations);
    net_wakers_free(l);
    uv_close((uv_handle_t *)&l->check, NULL);
    uv_close((uv_handle_t *)&l->prepare, NULL);
    uv_close((uv_handle_t *)&l->idle, NULL);
    /* The remaining handles belong to owners that have not closed them. The
     * owners still free the memory, but an open handle would keep the loop
     * alive. */
    uv_walk(&l->uv, net_loop_close_left, NULL);
    while (uv_loop_close(&l->uv) != 0) {
        uv_run(&l->uv, UV_RUN_DEFAULT); /* runs the close callbacks */
    }
    buf_release(&l->out);
    free(l->confirmed);
    free(l->read_buf);
    free(l);
}

void loop_run(struct loop *l)
{
    l->is_running = true;
    uv_run(&l->uv, UV_RUN_DEFAULT);
    l->is_running = false;
    net_wakers_leave(l);
}

void loop_stop(struct loop *l)
{
    uv_stop(&l->uv);
}

uint64_t loop_now_ms(const struct loop *l)
{
    return uv_now(&l->uv);
}

uint64_t loop_clock_ms(const struct loop *l)
{
    return loop_now_ns(l) / 1000000;
}

uint64_t loop_now_ns(const struct loop *l)
{
    return uv_hrtime();
}

uint64_t loop_pass_ns(struct loop *l)
{
    if (l->pass_ns == 0) {
        l->pass_ns = loop_now_ns(l);
    }
    return l->pass_ns;
}

uint64_t loop_closed_count(const struct loop *l)
{
    return l->ended;
}

uv_loop_t *loop_uv(struct loop *l)
{
    return &l->uv;
}

void loop_add_hook(struct loop *l, struct pass_hook *h)
{
    list_append(&l->hooks, &h->link);
}

/* ---- the pool, for work that blocks ---- */

struct offload {
    uv_work_t uv;
    void (*work)(void *ctx);
    void (*done)(void *ctx);
    void *ctx;
};

static void net_loop_on_work(uv_work_t *req)
{
    struct offload *o = container_of(req, struct offload, uv);
    o->work(o->ctx);
}

static void net_loop_on_worked(uv_work_t *req, int status)
{
    struct offload *o = container_of(req, struct offload, uv);
    o->done(o->ctx);
    free(o);
}

void loop_offload(struct loop *l, void (*work)(void *ctx),
                  void (*done)(void *ctx), void *ctx)
{
    struct offload *o = mem_zalloc(sizeof *o);
    o->work = work;
    o->done = done;
    o->ctx = ctx;
    uv_queue_work(&l->uv, &o->uv, net_loop_on_work, net_loop_on_worked);
}
