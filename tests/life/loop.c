/* The event loop of net/net.h on the simulator's events, and the ports of
 * clients, which stay closed. */
#include "life.h"
#include "server/listeners/listen.h"
#include "server/start/boot.h"

enum { POOL_MS_MAX = 20 };

REPLACES(loop_new);
int __wrap_loop_new(struct loop **ret_loop)
{
    *ret_loop = &world.running->loop;
    return 0;
}

struct waker {
    struct process *process;
    void (*fire)(void *ctx);
    void *ctx;
    bool is_woken;
};

static bool loop_fire_wakers(struct process *p)
{
    bool has_fired = false;
    for (uint32_t i = 0; i < p->waker_count; i++) {
        struct waker *w = p->wakers[i];
        if (w->is_woken) {
            w->is_woken = false;
            has_fired = true;
            w->fire(w->ctx);
        }
    }
    return has_fired;
}

/* One event is one pass. The store's jobs run between the passes. */
REPLACES(loop_run);
void __wrap_loop_run(struct loop *l)
{
    struct process *p = l->process;
    for (;;) {
        bool has_work;
        do {
            has_work = loop_fire_wakers(p);
            list_each(it, next, &p->hooks)
            {
                struct pass_hook *h = container_of(it, struct pass_hook, link);
                h->run(h);
            }
            has_work |= disk_run_store(p);
        } while (has_work && !p->stops_loop);
        if (p->stops_loop) {
            p->stops_loop = false;
            return;
        }
        coroutine_yield();
        p->inbox->run(p->inbox->ctx);
    }
}

REPLACES(loop_stop);
void __wrap_loop_stop(struct loop *l)
{
    l->process->stops_loop = true;
}

REPLACES(loop_add_hook);
void __wrap_loop_add_hook(struct loop *l, struct pass_hook *h)
{
    list_append(&l->process->hooks, &h->link);
}

REPLACES(loop_now_ms);
uint64_t __wrap_loop_now_ms(const struct loop *l)
{
    return world.now_ms;
}

REPLACES(loop_clock_ms);
uint64_t __wrap_loop_clock_ms(const struct loop *l)
{
    return world.now_ms;
}

REPLACES(loop_now_ns);
uint64_t __wrap_loop_now_ns(const struct loop *l)
{
    return world.now_ms * 1000000;
}

REPLACES(loop_pass_ns);
uint64_t __wrap_loop_pass_ns(struct loop *l)
{
    return world.now_ms * 1000000;
}

/* ---- wakers and signals ---- */

REPLACES(waker_new);
struct waker *__wrap_waker_new(struct loop *l, void (*fire)(void *ctx),
                               void *ctx)
{
    struct waker *w = mem_alloc(sizeof *w);
    *w = (struct waker){l->process, fire, ctx, false};
    return l->process->wakers[l->process->waker_count++] = w;
}

static void loop_do_nothing(void *ctx)
{
}

REPLACES(waker_wake);
void __wrap_waker_wake(struct waker *w)
{
    if (w && !w->is_woken) {
        w->is_woken = true;
        life_after(0, w->process, loop_do_nothing, NULL);
    }
}

REPLACES(loop_catch_signals);
void __wrap_loop_catch_signals(struct waker *w)
{
    world.running->signal_waker = w;
}

REPLACES(loop_caught_signal);
int __wrap_loop_caught_signal(void)
{
    return world.running->signal;
}

REPLACES(loop_exit_by_signal);
int __wrap_loop_exit_by_signal(int number)
{
    return 0;
}

/* ---- timers ---- */

struct timer {
    struct process *process;
    void (*fire)(void *ctx);
    void *ctx;
    uint64_t repeat_ms;
    struct timer_setting *setting; /* NULL: stopped */
};

/* The argument of the event, which cannot be taken back. */
struct timer_setting {
    struct timer *timer;
};

REPLACES(timer_new);
struct timer *__wrap_timer_new(struct loop *l, void (*fire)(void *ctx),
                               void *ctx)
{
    struct timer *t = mem_alloc(sizeof *t);
    *t = (struct timer){l->process, fire, ctx, 0, NULL};
    return t;
}

static void timer_on_due(void *ctx)
{
    struct timer_setting *s = ctx;
    struct timer *t = s->timer;
    if (t->setting != s) {
        free(s);
        return;
    }
    if (t->repeat_ms) {
        life_after(t->repeat_ms, t->process, timer_on_due, s);
    } else {
        t->setting = NULL;
        free(s);
    }
    t->fire(t->ctx);
}

REPLACES(timer_start);
void __wrap_timer_start(struct timer *t, uint64_t after_ms, uint64_t repeat_ms)
{
    t->repeat_ms = repeat_ms;
    t->setting = mem_alloc(sizeof *t->setting);
    t->setting->timer = t;
    life_after(after_ms ? after_ms : 1, t->process, timer_on_due, t->setting);
}

REPLACES(timer_stop);
void __wrap_timer_stop(struct timer *t)
{
    t->setting = NULL;
}

REPLACES(timer_free);
void __wrap_timer_free(struct timer *t)
{
    if (t) {
        t->setting = NULL;
    }
}

/* ---- the pool ---- */

/* The work is done at once, because a stop waits for it without the loop. */
REPLACES(loop_offload);
void __wrap_loop_offload(struct loop *l, void (*work)(void *ctx),
                         void (*done)(void *ctx), void *ctx)
{
    work(ctx);
    life_after(1 + life_pick(POOL_MS_MAX), l->process, done, ctx);
}

REPLACES(loop_offload_bulk);
void __wrap_loop_offload_bulk(struct loop *l, void (*work)(void *ctx),
                              void (*done)(void *ctx), void *ctx)
{
    __wrap_loop_offload(l, work, done, ctx);
}

REPLACES(loop_offload_heavy);
void __wrap_loop_offload_heavy(struct loop *l, void (*work)(void *ctx),
                               void (*done)(void *ctx), void *ctx)
{
    __wrap_loop_offload(l, work, done, ctx);
}

/* ---- turns of requests ---- */

REPLACES(loop_count_request);
void __wrap_loop_count_request(struct loop *l, size_t bytes)
{
}

static void loop_give_turn(void *ctx)
{
    struct list *turns = ctx;
    if (!list_empty(turns)) {
        struct waiter *t = container_of(turns->next, struct waiter, link);
        list_remove(&t->link);
        t->run(t);
    }
}

REPLACES(loop_await_turn);
void __wrap_loop_await_turn(struct loop *l, struct waiter *t, uint64_t client)
{
    list_append(&l->process->turns, &t->link);
    life_after(0, l->process, loop_give_turn, &l->process->turns);
}

/* ---- ports ---- */

REPLACES(node_listen);
int __wrap_node_listen(struct node *n)
{
    world.running->listens = true;
    return 0;
}

REPLACES(node_listen_for_peers);
int __wrap_node_listen_for_peers(struct node *n)
{
    return __wrap_node_listen(n);
}

REPLACES(node_unlisten);
void __wrap_node_unlisten(struct node *n)
{
    world.running->listens = false;
}

REPLACES(node_log_listeners);
void __wrap_node_log_listeners(struct node *n)
{
}

REPLACES(listener_text);
const char *__wrap_listener_text(const struct listener *li)
{
    return "";
}

REPLACES(admin_tick);
void __wrap_admin_tick(struct admin *a, uint64_t now_ms)
{
}

REPLACES(admin_is_busy);
bool __wrap_admin_is_busy(const struct admin *a)
{
    return false;
}
